/* cmd/node/cloud_https.c - see cloud_https.h. */
#include "cmd/node/cloud_https.h"

#include <string.h>

#include "base/attention.h"
#include "base/http/plain.h"
#include "cluster/members/certificates.h"
#include "cluster/version.h"

enum { LOOK_MS = 1000 };

static bool plain_asked;

void cloud_https_allow_plain(void)
{
    plain_asked = true;
}

static bool is_dev(const struct cloud_plan *plan)
{
    return plan->cluster_id == 0;
}

bool cloud_is_exposed(const struct cloud *cloud)
{
    const char *listen = cloud->plan->listen;
    struct ip ip;

    if (cloud->address->ip[0])
        return true;
    if (!ip_parse(listen, &ip))
        return strcmp(listen, "localhost") != 0;
    return ip.version == 4 ? ip.number >> 24 != 127 : ip.number != 1;
}

/* `ringstack dev` records the default at its first start, so that a cloud without a record is one of an earlier release. */
WAITS static int store_dev_choice(struct cloud *cloud, bool plain)
{
    struct control_compare fresh = {.kind = CONTROL_IF_MISSING, .key = SLICE(CREDENTIALS_MADE_KEY)};
    struct control_op put = {
        .kind = CONTROL_PUT,
        .key = SLICE(PLAIN_HTTP_KEY),
        .value = slice_str(http_plain_names[plain ? HTTP_PLAIN_ALLOWED : HTTP_PLAIN_LOOPBACK])};
    int rc = control_txn(cloud->control, &fresh, plain ? 0 : 1, &put, 1, NULL, NULL);

    return rc == -E_CONDITION ? 0 : rc;
}

WAITS static int load_mode(struct cloud *cloud, enum http_plain *ret)
{
    struct control_entry entry;
    int rc = control_get(cloud->control, SLICE(PLAIN_HTTP_KEY), &cloud->arena, &entry);

    if (rc == 0)
        *ret = http_plain_parse(entry.value);
    else if (cloud->members->settings && cloud->members->settings->https)
        *ret = HTTP_PLAIN_REFUSED;
    else
        *ret = HTTP_PLAIN_UNASKED;
    return rc == -ENOENT ? 0 : rc;
}

/* A static configuration without a certificate has only plain HTTP, whatever is stored. */
static void set_mode(const struct cloud *cloud, enum http_plain mode)
{
    bool exposed = cloud_is_exposed(cloud), forced = exposed && !cloud->plan->tls_cert;

    http_plain_set(forced && mode != HTTP_PLAIN_ALLOWED ? HTTP_PLAIN_UNASKED : mode, exposed);
}

int cloud_https_start(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    enum http_plain mode = HTTP_PLAIN_REFUSED;

    if (!plan->proxy)
        return 0;
    int rc = is_dev(plan) ? store_dev_choice(cloud, plain_asked) : 0;
    if (rc == 0 && !plan->tls_cert)
        rc = load_mode(cloud, &mode);
    if (rc)
        return cloud_store_error(err, rc);
    http_plain_set(mode, cloud_is_exposed(cloud));
    if (plan->tls_cert)
        return 0;
    if (!is_dev(plan))
        rc = certificates_public(cloud, !http_plain_serves_all(), err);
    else if (cloud_is_exposed(cloud))
        rc = dev_certificate_issue(cloud, err);
    /* A full data directory stops no node that has a way to serve. */
    if (rc &&
        !(plan->tls_cert && (http_plain_serves_all() || (is_dev(plan) && ca_file_expiry(plan->tls_cert)))))
        return rc;
    *err = (struct error){0};
    set_mode(cloud, mode);
    return 0;
}

const char *cloud_scheme(const struct cloud *cloud)
{
    return cloud->plan->tls_cert && !http_plain_is_usual() ? "https" : "http";
}

/* Before all nodes run 0.6 the advice cannot be followed, and health warns of the mixed releases. */
WAITS static void apply_mode(struct cloud *cloud, enum http_plain mode)
{
    const char *before = cloud_scheme(cloud);

    set_mode(cloud, mode);
    if (http_plain_mode() == HTTP_PLAIN_UNASKED && cloud_is_exposed(cloud) &&
        cluster_at_least(cloud, RELEASE_0_6))
        attention_raise(ATTENTION_PLAIN_HTTP, "", "");
    else
        attention_clear(ATTENTION_PLAIN_HTTP, "");
    if (strcmp(before, cloud_scheme(cloud)) != 0)
        cloud_credentials_secure(cloud);
}

WAITS static void take_choice(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    if (!deleted && slice_is(entry->key, PLAIN_HTTP_KEY))
        apply_mode(cloud, http_plain_parse(entry->value));
}

/* The public address, the cluster's release and the age of a certificate change without a change of the choice. */
WAITS static int look(void *arg)
{
    struct cloud *cloud = arg;
    const struct cloud_plan *plan = cloud->plan;
    struct error err = {0};

    apply_mode(cloud, http_plain_mode());
    if (!is_dev(plan) || !plan->tls_cert ||
        ca_file_expiry(plan->tls_cert) > cloud_wall_s(cloud) + CA_LIFETIME_S / 2)
        return 0;
    return dev_certificate_issue(cloud, &err); /* Health warns of a certificate that is about to expire. */
}

int cloud_https_follow(struct cloud *cloud)
{
    cloud_credentials_secure(cloud);
    if (cloud->plan->tls_cert && !cloud->certificates->public_ca)
        return 0;
    int rc = cloud_follow((struct following){.cloud = cloud, .prefix = PLAIN_HTTP_KEY, .take = take_choice});
    return rc ? rc : cloud_every(cloud, "https", look, LOOK_MS, RUN_AT_ONCE);
}
