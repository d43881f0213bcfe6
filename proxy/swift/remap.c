/* Domain remap: the host names ACCOUNT.DOMAIN and CONTAINER.ACCOUNT.DOMAIN stand for the start of a path. */
#include <strings.h>

#include "proxy/swift/call.h"

static const char *const account_prefixes[] = {"AUTH", "SERVICE"};

/* What stands before the longest domain that fits, without the dot. Empty: none fits. */
static struct slice host_front(const struct swift *swift, struct slice host)
{
    const uint8_t *colon = host.size ? memrchr(host.data, ':', host.size) : NULL;
    size_t size = colon ? (size_t)(colon - host.data) : host.size;
    struct slice front = SLICE_NONE;

    for (uint32_t i = 0; i < swift->domain_count; i++) {
        size_t domain = strlen(swift->domains[i]);
        if (size < domain + 2 || host.data[size - domain - 1] != '.' ||
            strncasecmp((const char *)host.data + size - domain, swift->domains[i], domain) != 0)
            continue;
        if (!front.size || size - domain - 1 < front.size)
            front = slice_of(host.data, size - domain - 1);
    }
    return front;
}

struct host_names {
    const char *prefix;
    struct slice project, container;
};

/* Browsers send host names in lower case, and DNS has no underscores: "auth-ID" is AUTH_ID. */
static bool parse_host(const struct swift *swift, struct slice host, struct host_names *ret)
{
    struct slice front = host_front(swift, host);
    const uint8_t *dot = front.size ? memrchr(front.data, '.', front.size) : NULL;
    struct slice container = slice_of(front.data, dot ? (size_t)(dot - front.data) : 0);
    struct slice account = dot ? slice_from(front, container.size + 1) : front;

    for (size_t i = 0; i < sizeof account_prefixes / sizeof *account_prefixes; i++) {
        size_t size = strlen(account_prefixes[i]);
        if (account.size > size + 1 &&
            strncasecmp((const char *)account.data, account_prefixes[i], size) == 0 &&
            (account.data[size] == '-' || account.data[size] == '_')) {
            *ret = (struct host_names){account_prefixes[i], slice_from(account, size + 1), container};
            return true;
        }
    }
    return false;
}

bool swift_claims_host(const struct swift *swift, const struct http_request *rq)
{
    struct host_names names;

    return parse_host(swift, rq->host, &names);
}

int remap_path(struct call *c)
{
    struct http_request *rq = c->rq;
    struct host_names names;

    if (!parse_host(c->swift, rq->host, &names) || memchr(rq->path.data, 0, rq->path.size))
        return 0;
    if (names.container.size && memchr(names.container.data, '.', names.container.size)) {
        c->why = "Bad domain in host header";
        return 400;
    }
    const char *path =
        arena_printf(&rq->arena, "/v1/%s_%.*s%s%.*s%.*s", names.prefix, SLICE_ARG(names.project),
                     names.container.size ? "/" : "", SLICE_ARG(names.container), SLICE_ARG(rq->path));
    if (!path)
        return -ENOMEM;
    rq->path = slice_str(path);
    return 0;
}
