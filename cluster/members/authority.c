/* cluster/members/authority.c - see authority.h. Each change replaces one file, so a crash leaves none half done. */
#include "cluster/members/authority.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/rpc_tcp_sift.h"
#include "cluster/cloud_private.h"
#include "cluster/members/certificates.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/ring_file.h"

#define KEY_END "-----END PRIVATE KEY-----\n"

enum { PATH_BYTES = ENV_PATH_MAX + 32, RECONNECT_MS = 3 * RPC_TCP_BACKOFF_MIN_MS };

bool authority_is_replaceable(const struct cloud_plan *plan)
{
    return plan->stored && plan->rpc_ca && (!plan->etcd.members || plan->etcd_own);
}

/* --- Files. --- */

static char *path_of(const struct cloud *cloud, const char *name, char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/tls/%s", cloud->plan->data, name);
    return out;
}

static int write_pems(const struct cloud *cloud, const char *name, struct slice first, const char *second,
                      struct error *err)
{
    char path[PATH_BYTES], *text = malloc(CA_PEM_MAX);

    if (!text)
        return error_set(err, -ENOMEM, "no memory");
    int rc = snprintf(text, CA_PEM_MAX, "%.*s%s", SLICE_ARG(first), second) < CA_PEM_MAX
                 ? ring_file_write_secret(path_of(cloud, name, path), slice_str(text), err)
                 : error_set(err, -E_LIMIT, "tls/%s would be too large", name);
    explicit_bzero(text, CA_PEM_MAX);
    free(text);
    return rc;
}

static struct slice first_key(const char *keys)
{
    const char *end = strstr(keys, KEY_END);

    return end ? slice_of(keys, (size_t)(end - keys) + strlen(KEY_END)) : slice_str(keys);
}

static bool is_file(const struct cloud *cloud, const char *name, const char *configured)
{
    char path[PATH_BYTES];
    struct stat a, b;

    return lstat(path_of(cloud, name, path), &a) == 0 && stat(configured, &b) == 0 && a.st_ino == b.st_ino &&
           a.st_dev == b.st_dev;
}

static bool is_signed(const struct cloud *cloud, const char *name, const char *ca)
{
    char *cert = NULL;
    bool good =
        certificates_read(cloud->plan->data, name, &cert, &(struct error){0}) == 0 && ca_has_signed(ca, cert);

    free(cert);
    return good;
}

/* --- The key. --- */

char *authority_key(const struct cloud *cloud, const char *ca)
{
    char *keys = NULL, *found = NULL;

    if (certificates_read(cloud->plan->data, "ca-key.pem", &keys, &(struct error){0}) != 0)
        return NULL;
    for (const char *at = keys; *at && !found; at += first_key(at).size)
        if (ca_key_fits(at, ca))
            found = strndup(at, first_key(at).size);
    free(keys);
    return found;
}

static int keep_second_key(const struct cloud *cloud, const char *key, struct error *err)
{
    char *keys = NULL;
    int rc = certificates_read(cloud->plan->data, "ca-key.pem", &keys, err);

    if (rc == 0)
        rc = write_pems(cloud, "ca-key.pem", first_key(keys), key, err);
    free(keys);
    return rc;
}

/* Clients find an issuer by its name, so each CA has another. */
int authority_make(struct cloud *cloud, char **ret_ca, struct error *err)
{
    char name[CA_NAME_MAX], *key = NULL, *ca = NULL;

    snprintf(name, sizeof name, "ringstack cluster %016" PRIx64, env_random64(cloud->env));
    int rc = ca_make(name, cloud_wall_s(cloud), &key, &ca, err);
    if (rc == 0)
        rc = keep_second_key(cloud, key, err);
    free(key);
    if (rc)
        free(ca);
    else
        *ret_ca = ca;
    return rc;
}

int authority_keep_key(struct cloud *cloud, const char *ca, const char *offered, bool signs,
                       struct error *err)
{
    char *keys = NULL;

    if (!certificates_can_issue(cloud->plan))
        return 0;
    char *key = authority_key(cloud, ca);
    if (!key && !ca_key_fits(offered, ca))
        return error_set(err, -ENOKEY, "it lacks the new CA's key");
    if (!key) {
        int rc = keep_second_key(cloud, offered, err);

        return rc ? rc : error_set(err, -EAGAIN, "it has got the new CA's key");
    }
    int rc = certificates_read(cloud->plan->data, "ca-key.pem", &keys, err);
    if (rc == 0 && signs && strcmp(keys, key) != 0 &&
        (rc = write_pems(cloud, "ca-key.pem", slice_str(key), "", err)) == 0)
        rc = error_set(err, -EAGAIN, "it has begun to sign with the new CA");
    free(keys);
    free(key);
    return rc;
}

/* --- Trust. --- */

int authority_trust(struct cloud *cloud, const char *ca, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    char *trusted = NULL;

    if (!plan->rpc_ca || !is_file(cloud, "ca.pem", plan->rpc_ca) ||
        !is_file(cloud, "node.pem", plan->rpc_cert))
        return error_set(err, -E_CONFLICT,
                         "its [tls] must name tls/ca.pem and tls/node.pem in its data directory");
    int rc = certificates_read(plan->data, "ca.pem", &trusted, err);
    if (rc == 0 && !strstr(trusted, ca) &&
        (rc = write_pems(cloud, "ca.pem", slice_str(ca), trusted, err)) == 0)
        rc = error_set(err, -EAGAIN, "it has begun to trust the new CA");
    free(trusted);
    return rc;
}

int authority_renew(struct cloud *cloud, const char *ca, struct error *err)
{
    char path[PATH_BYTES];
    int rc = 0;

    if (!is_signed(cloud, "node.pem", ca)) {
        rc = certificates_change(cloud, 0, NULL, NULL, err);
        return rc ? rc : error_set(err, -EAGAIN, "it has got a new certificate");
    }
    /* The renewal may have failed to copy it. */
    if (cloud->etcd->pid && (rc = cluster_etcd_renew(cloud, err)) != 0)
        return rc;
    if (access(path_of(cloud, "public.pem", path), F_OK) != 0 || is_signed(cloud, "public.pem", ca))
        return 0;
    if (cloud->certificates->public_ca) {
        rc = certificates_renew_public(cloud, err);
        return rc ? rc : error_set(err, -EAGAIN, "it has got a new certificate for its APIs");
    }
    if (cloud->plan->tls_cert && is_file(cloud, "public.pem", cloud->plan->tls_cert))
        return error_set(err, -E_CONFLICT, "its tls-cert is of the old CA; remove that setting");
    /* The file is unused, but a node that becomes a proxy again would serve it. */
    return unlink(path) == 0 ? 0 : error_set(err, -errno, "cannot remove %.150s", path);
}

int authority_trust_only(struct cloud *cloud, const char *ca, struct error *err)
{
    char *trusted = NULL;
    int rc = certificates_read(cloud->plan->data, "ca.pem", &trusted, err);

    if (rc == 0 && strcmp(trusted, ca) != 0 &&
        (rc = write_pems(cloud, "ca.pem", slice_str(ca), "", err)) == 0)
        rc = error_set(err, -EAGAIN, "it has ended its trust in the old CA");
    free(trusted);
    return rc;
}

/* --- Connections. --- */

static bool peer_is_signed(const void *ca, const struct conn *conn)
{
    return ca_has_signed_x509(ca, conn_peer_certificate(conn));
}

/* One peer at a time, so that the others make a quorum while it connects again. */
int authority_end_connections(struct cloud *cloud, const char *ca, bool may_restart, struct error *err)
{
    if (!cloud->tcp || !rpc_tcp_sift(cloud->tcp, peer_is_signed, ca, may_restart))
        return 0;
    if (!may_restart)
        return error_set(err, -ERESTART, "it has to end connections of the old CA, once all nodes answer");
    int rc = task_sleep(RECONNECT_MS * NS_PER_MS);
    return rc ? rc : error_set(err, -EAGAIN, "it has ended connections of the old CA");
}

/* --- etcd. --- */

static bool etcd_trusts_the_same(const struct cloud *cloud)
{
    char *own = NULL, *loaded = NULL;
    struct error err;
    bool same = certificates_read(cloud->plan->data, "ca.pem", &own, &err) == 0 &&
                certificates_read(cloud->plan->data, "../etcd/ca.pem", &loaded, &err) == 0 &&
                strcmp(own, loaded) == 0;

    free(own);
    free(loaded);
    return same;
}

WAITS static int check_member(struct cloud *cloud, uint32_t node, struct error *err)
{
    struct control_etcd_space status;
    char url[CONTROL_ETCD_URL_MAX];

    cluster_etcd_url(cloud_node_address(cloud->plan, node), ETCD_CLIENT_PORT, url);
    if (control_etcd_space(cloud->control, url, &status) == 0 && status.leader)
        return 0;
    return error_set(err, -EAGAIN, "the etcd member of node %u does not serve", node);
}

int authority_tell_etcd(struct cloud *cloud, bool may_restart, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    int rc = 0;

    if (!plan->etcd_own || !plan->control)
        return 0;
    if (etcd_trusts_the_same(cloud))
        return check_member(cloud, plan->node_id, err);
    if (!may_restart)
        return error_set(err, -ERESTART, "its etcd member has to restart, once all others serve");
    for (uint32_t i = 0; i < plan->node_count && rc == 0; i++) {
        const Rs__ClusterNode *record = plan->nodes[i].record;

        if (record && !record->left && (record->roles & NODE_CONTROL) && record->id != plan->node_id)
            rc = check_member(cloud, record->id, err);
    }
    if (rc)
        return rc;
    log_info("control.etcd", "node=%u why=\"it restarts to read the CAs\"", plan->node_id);
    rc = cluster_etcd_restart(cloud, err);
    return rc ? rc : error_set(err, -EAGAIN, "its etcd member has restarted");
}
