/* The settings for how clients name and reach a cloud: trusted proxies and public URLs. */
#include <stdio.h>
#include <string.h>

#include "base/http/url.h"
#include "cluster/cloud.h"

int cloud_add_trusted_proxy(struct cloud_plan *plan, const char *text, struct error *err)
{
    int rc = http_proxies_add(&plan->proxies, text);

    if (rc == -E_LIMIT)
        return error_set(err, rc, "more than %d trusted-proxy ranges", HTTP_PROXIES_MAX);
    return rc ? error_set(err, rc, "trusted-proxy '%.100s' is not an IP address or a CIDR block", text) : 0;
}

/* "https://host[:port]", perhaps with a slash behind it, which is dropped. */
static int read_origin(const char *url, char out[CLOUD_URL_MAX], bool *ret_port, struct error *err)
{
    size_t scheme = strncmp(url, "https://", 8) == 0 ? 8 : strncmp(url, "http://", 7) == 0 ? 7 : 0;
    struct slice host = slice_of(url + scheme, strcspn(url + scheme, "/"));
    const char *rest = url + scheme + host.size;
    struct url_origin origin;

    if (!scheme || !host.size || !http_host_valid(host) || !url_read_origin(url, &origin) ||
        origin.port == 0 || rest[-1] == ':' || scheme + host.size + sizeof ":65535" > CLOUD_URL_MAX ||
        (rest[0] && rest[1]))
        return error_set(err, -E_SYNTAX, "public-url '%.100s' is not http[s]://HOST[:PORT] without a path",
                         url);
    snprintf(out, CLOUD_URL_MAX, "%.*s", (int)(rest - url), url);
    *ret_port = origin.has_port;
    return 0;
}

int cloud_add_public_url(struct cloud_plan *plan, const char *text, struct error *err)
{
    size_t name = strcspn(text, "=:");
    bool has_port = false;

    if (text[name] != '=') {
        int rc = read_origin(text, plan->public_base, &has_port, err);
        if (rc == 0 && has_port)
            return error_set(err, -E_SYNTAX, "public-url with a port needs a service, as in object=%.100s",
                             text);
        return rc;
    }
    for (unsigned rank = 0; rank < RANKS; rank++)
        if (service_ports[rank].public_url &&
            slice_equal(slice_str(service_ports[rank].name), slice_of(text, name)))
            return read_origin(text + name + 1, plan->public_url[rank], &has_port, err);
    return error_set(err, -E_SYNTAX,
                     "public-url: there is no service '%.*s'; see docs/operations/reverse-proxy.md",
                     (int)(name < 100 ? name : 100), text);
}

void cloud_finish_public_urls(struct cloud_plan *plan)
{
    for (unsigned rank = 0; rank < RANKS && plan->public_base[0]; rank++)
        if (service_ports[rank].public_url && !plan->public_url[rank][0])
            snprintf(plan->public_url[rank], CLOUD_URL_MAX, "%.*s:%u", (int)(CLOUD_URL_MAX - sizeof ":65535"),
                     plan->public_base, cloud_port(plan, rank));
}

const char *cloud_public_url(const struct cloud_plan *plan, unsigned rank)
{
    return plan->public_url[rank][0] ? plan->public_url[rank] : NULL;
}
