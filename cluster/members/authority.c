/* cluster/members/authority.c - see authority.h. Each change replaces one file, so a crash leaves none half done. */
#include "cluster/members/authority.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/conn_members.h"
#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/members/certificates.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/ring_file.h"

#define KEY_END "-----END PRIVATE KEY-----\n"
#define CERTIFICATES "secrets-replacement/"

enum { PATH_BYTES = ENV_PATH_MAX + 32, HANDSHAKES_MS = 10000, CERTIFICATES_ARENA_MAX = 64 * 1024 * 1024 };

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

    assert(first.size + strlen(second) > 0); /* An empty file would end the node's trust, or its key. */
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

    assert(authority_is_replaceable(cloud->plan));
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

    assert(ca[0]); /* Any text would seem to have it. */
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

int authority_publish(struct cloud *cloud, const char *ca, struct error *err)
{
    char key[sizeof CERTIFICATES + 16], *cert = NULL;
    struct control_entry entry;
    struct arena arena;
    int rc = certificates_read(cloud->plan->data, "node.pem", &cert, err);

    if (rc)
        return rc;
    snprintf(key, sizeof key, CERTIFICATES "%u", cloud->plan->node_id);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (!ca_has_signed(ca, cert))
        rc = -EAGAIN;
    else if (control_get(cloud->control, slice_str(key), &arena, &entry) != 0 || !slice_is(entry.value, cert))
        rc = control_put(cloud->control, slice_str(key), slice_str(cert), NULL);
    arena_done(&arena);
    free(cert);
    return rc ? error_set(err, rc, "it cannot store its new certificate: %s", error_text(rc)) : 0;
}

struct sifting {
    const char *ca;
    const char **certs; /* As the members have published them. */
    uint32_t cert_count;
    struct ca_holder *holders; /* Of those that the CA has signed. */
    uint32_t holder_count, ended;
};

/* A renewal keeps the node's key, and the handshake has shown that the peer has it. The old CA's holder can name any
 * node in a certificate, but lacks that node's key. So no connection between members has to end. */
static bool is_of_member(const void *ctx, struct x509_st *peer, bool is_rpc)
{
    const struct sifting *s = ctx;
    struct ca_holder shown;

    (void)is_rpc;
    if (!ca_holder_of_x509(peer, &shown))
        return false;
    for (const struct ca_holder *h = s->holders; h < s->holders + s->holder_count; h++)
        if ((shown.node == h->node || !shown.node) && memcmp(shown.key, h->key, sizeof shown.key) == 0)
            return true;
    return ca_has_signed_x509(s->ca, peer);
}

/* On a worker, since it checks a signature for each member. */
static void sift(void *arg)
{
    struct sifting *s = arg;

    for (uint32_t i = 0; i < s->cert_count; i++)
        s->holder_count += ca_holder_of(s->ca, s->certs[i], &s->holders[s->holder_count]);
    s->ended = conn_members_sift(is_of_member, s);
}

WAITS static int read_certificates(struct cloud *cloud, struct arena *arena, struct sifting *s)
{
    struct control_entry *entries;
    uint64_t revision;
    int rc = control_prefix(cloud->control, SLICE(CERTIFICATES), arena, &entries, &s->cert_count, &revision);

    if (rc)
        return rc;
    s->certs = arena_array(arena, const char *, s->cert_count + 1);
    s->holders = arena_array(arena, struct ca_holder, s->cert_count + 1);
    if (!s->certs || !s->holders)
        return -ENOMEM;
    for (uint32_t i = 0; i < s->cert_count; i++)
        if ((s->certs[i] = arena_str(arena, entries[i].value)) == NULL)
            return -ENOMEM;
    return 0;
}

int authority_end_connections(struct cloud *cloud, const char *ca, struct error *err)
{
    struct sifting s = {.ca = ca};
    struct arena arena;
    int waited = conn_members_await_handshakes(cloud->env, env_now(cloud->env) + HANDSHAKES_MS * NS_PER_MS);

    arena_init(&arena, CERTIFICATES_ARENA_MAX);
    int rc = read_certificates(cloud, &arena, &s);
    if (rc == 0)
        rc = env_work(cloud->env, WORK_CPU, sift, &s);
    arena_done(&arena);
    if (s.ended)
        log_warn("node.connections_ended", "count=%u why=\"only the old CA vouches for their peers\"",
                 s.ended);
    if (rc)
        return error_set(err, rc, "it cannot check its open connections: %s", error_text(rc));
    return waited ? error_set(err, waited, "a connection to it stays in its TLS handshake") : 0;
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
