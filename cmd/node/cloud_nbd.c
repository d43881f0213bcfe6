/* cmd/node/cloud_nbd.c - the NBD server of a proxy: where it listens, and who may come in.
 *
 * Over TCP a client shows a certificate of 'nbd-ca', or a credential in the export's name, or on the loopback of some clouds nothing. Without a CA
 * the port is open to this machine only, unless the operator says otherwise. A guest gets the disks of its own server and no others. */
#include <stdio.h>
#include <string.h>
#include <sys/un.h>

#include "base/attention.h"
#include "base/log.h"
#include "cluster/members/access.h"
#include "cluster/readiness.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_relay.h"
#include "control/barrier.h"
#include "proxy/block/api/shares.h"

enum { LOOK_MS = 50, HOST_TEXT_MAX = 256, RECHECK_MS = 1000, CATCH_UP_MS = 10000 };

static int load_tls(struct cloud *cloud, struct nbd_options *options, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    struct tls_options       tls = { .cert_file = plan->tls_cert, .key_file = plan->tls_key, .ca_file = plan->nbd_ca };

    options->tls = cloud->process->tls;   /* Offered. */
    if (!plan->nbd_ca)
        return 0;
    int rc = tls_new_server(&tls, &cloud->process->nbd_tls, err);
    options->tls = cloud->process->nbd_tls;
    options->tls_required = true;
    return rc;
}

bool cloud_nbd_credentials_chosen(const struct cloud *cloud)
{
    if (cloud->plan->nbd_access != NBD_AS_CLUSTER)
        return cloud->plan->nbd_access == NBD_CREDENTIALS;
    return cloud->members->settings && cloud->members->settings->nbd_credentials && !cloud->plan->nbd_ca;
}

static bool is_loopback(const char *host)
{
    return (strncmp(host, "127.", 4) == 0 && !host[strspn(host, "0123456789.")]) || strcmp(host, "::1") == 0 || strcmp(host, "localhost") == 0;
}

bool cloud_nbd_credentials(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;

    return cloud_nbd_credentials_chosen(cloud) ||
           (plan->nbd_access == NBD_AS_CLUSTER && !plan->nbd_ca && plan->nbd_listen && !is_loopback(plan->nbd_listen));
}

int cloud_nbd_guest(struct cloud *cloud, const struct conn *conn, char ret_server[UUID_TEXT_MAX], struct error *err)
{
    int64_t deadline = env_now(cloud->env) + NBD_HANDSHAKE_MS * NS_PER_MS;
    pid_t   pid;
    uid_t   uid;

    /* Guests that outlived the last process come back before the hypervisor has started. */
    while (cloud->plan->compute && !cloud->ready && !nova_host_accelerator(cloud->services->nova) && env_now(cloud->env) < deadline)
        if (task_sleep(LOOK_MS * NS_PER_MS) != 0)
            return -ECANCELED;
    if (!conn_peer_process(conn, &pid, &uid) || nova_guest_of_process(cloud->services->nova, pid, uid, ret_server) != 0)
        return error_set(err, -EACCES, "this socket is for the node's own user and for its guests");
    return 0;
}

/* Volumes, and servers' own disks. */
WAITS static int find_disk(struct cloud *cloud, struct slice id, struct nbd_export *ret, struct error *err)
{
    int rc = cinder_find(cloud->services->cinder, id, ret, err);

    return rc == -ENOENT && cloud->services->nova ? nova_find_disk(cloud->services->nova, id, ret, err) : rc;
}

/* Only a host that is no proxy keeps the name in its node's record up to date with its configuration. */
static const char *name_of_host(struct cloud *cloud, const Rs__ClusterNode *node, const char *server, char out[HOST_TEXT_MAX])
{
    const char *name = node && (node->roles & NODE_PROXY) ? nova_host_on_node(cloud->services->nova, server, node->id) : NULL;

    if (name && snprintf(out, HOST_TEXT_MAX, "%s", name) < HOST_TEXT_MAX)
        return out;
    return node ? node->compute_name : cloud_host_name(cloud);
}

/* Only a share's own host gets its disk. */
WAITS static int find_for_share(struct cloud *cloud, const struct nbd_client *client, const char *share, struct slice placement,
                                struct nbd_export *ret, struct error *err)
{
    uint32_t node = client->way == NBD_BY_HOST ? cloud_node_of(client->node) : cloud->plan->node_id;

    if (!cloud->services->manila)
        return cloud->stopping ? -ECANCELED : -EAGAIN;
    int rc = manila_check_host(cloud->services->manila, share, node, placement, err);
    return rc ? rc : cinder_find_share(cloud->services->cinder, share, ret, err);
}

WAITS static int find_for_guest(struct cloud *cloud, const struct nbd_client *client, struct slice export, struct nbd_export *ret, struct error *err)
{
    struct slice           placement = export, id = slice_cut(&placement, NBD_CREDENTIAL_MARK);
    const Rs__ClusterNode *host = client->way == NBD_BY_HOST ? access_caller(cloud, client->node) : NULL;
    char                   server[UUID_TEXT_MAX], name[HOST_TEXT_MAX];
    bool                   late = false;
    int                    rc = 0;

    if (!cloud->services->nova && cloud->stopping)
        return -ECANCELED;
    if (!cloud->services->nova || (client->way == NBD_BY_HOST && (!host || host->left)))
        return -EACCES;
    if (host || client->guest)
        uuid_text(client->server, server);
    else
        rc = cloud_nbd_guest(cloud, client->conn, server, err);
    if (rc == 0 && slice_equal(id, slice_str(server)))   /* No server has the ID of a disk. */
        return find_for_share(cloud, client, server, placement, ret, err);
    if (rc == 0)
        rc = nova_guest_disk(cloud->services->nova, name_of_host(cloud, host, server, name), server, id, &late, err);
    if (rc == 0)
        rc = find_disk(cloud, id, ret, err);
    ret->late = late;
    return rc;
}

/* A client that does not know of its reconnection must not take the disk back from another proxy. */
WAITS static int check_not_taken(struct cloud *cloud, const struct nbd_export *export, struct error *err)
{
    struct disk_info info;
    int              rc = disk_info(cloud->services->disks, &export->disk, env_now(cloud->env) + NBD_HANDSHAKE_MS * NS_PER_MS, &info, err);

    if (rc == 0 && info.owner && cloud_node_of(info.owner) != cloud->plan->node_id)
        return error_set(err, -EAGAIN, "the disk was opened elsewhere");   /* Perhaps only for a snapshot. */
    return rc;
}

static int check_name(struct cloud *cloud, const struct nbd_client *client, struct slice name, bool *ret_read_only, struct error *err)
{
    if (client->way != NBD_BY_TCP || cinder_name_holds(cloud->services->cinder, name, client->resumed, ret_read_only))
        return 0;
    return error_set(err, -EACCES, "use the export name from the connection info of an attachment that still exists");
}

static bool is_current(const struct cloud *cloud)
{
    return !cloud->barrier || readiness_current(cloud);
}

/* A name may just have been made or ended through another proxy. What is known here counts only while the control store is
 * down for all proxies: else an ended name could take the volume from its next attachment. */
WAITS static int catch_up(struct cloud *cloud, struct error *err)
{
    const struct readiness *r = cloud->readiness;
    int64_t                 since = env_now(cloud->env), deadline = since + CATCH_UP_MS * NS_PER_MS;
    int                     rc = -ETIMEDOUT;

    if (!cloud->barrier)
        return 0;
    while (rc == -ETIMEDOUT && !r->behind && env_now(cloud->env) < deadline) {
        if (r->outage > barrier_passed(cloud->barrier))
            return 0;
        rc = barrier_wait(cloud->barrier, since, env_now(cloud->env) + BARRIER_PATIENCE_MS * NS_PER_MS);
    }
    return rc ? error_set(err, -EAGAIN, "this proxy does not reach the control store; use another") : 0;
}

WAITS static int find(void *ctx, const struct nbd_client *client, struct slice name, struct nbd_export *ret, struct error *err)
{
    struct cloud *cloud = ctx;
    struct slice  credential = name, id = slice_cut(&credential, NBD_CREDENTIAL_MARK);
    bool          read_only = false;

    if (client->way == NBD_BY_HOST || client->guest || (client->way == NBD_BY_SOCKET && !conn_is_own(client->conn)))
        return find_for_guest(cloud, client, name, ret, err);
    int rc = client->way == NBD_BY_TCP && !client->resumed && cloud_nbd_credentials(cloud) ? catch_up(cloud, err) : 0;
    if (rc == 0)
        rc = check_name(cloud, client, name, &read_only, err);
    if (rc == 0)
        rc = find_disk(cloud, id, ret, err);
    if (rc)
        return rc;
    ret->read_only |= read_only;
    if (client->resumed && !ret->multiattach && !ret->read_only)
        rc = check_not_taken(cloud, ret, err);
    if (rc == 0 && ret->multiattach) {
        char server[UUID_TEXT_MAX];

        if (client->way == NBD_BY_TCP)   /* It takes the volume from nobody. */
            return check_name(cloud, client, name, &read_only, err);
        if (cloud->services->nova && !client->relayed && cloud_nbd_guest(cloud, client->conn, server, NULL) == 0)   /* A guest that runs as root. */
            return find_for_guest(cloud, client, id, ret, err);
    }
    if (rc == 0 && cloud->services->nova)
        rc = nova_disk_turn(cloud->services->nova, ret, err);
    return rc ? rc : check_name(cloud, client, name, &read_only, err);   /* A detach during the waits has missed this connection. */
}

/* A name also ends without a change of its volume: with its user's access, or with the upgrade of the last node. */
static int recheck_names(void *ctx)
{
    struct cloud *cloud = ctx;

    if (cloud->services->cinder && is_current(cloud))
        cinder_end_void_connections(cloud->services->cinder);
    return 0;
}

void cloud_nbd_stream(void *ctx, struct conn *conn, uint32_t node, const struct rpc_credential *credential, const uint8_t tag[16])
{
    struct cloud     *cloud = ctx;
    struct nbd_client client = { .way = NBD_BY_HOST, .node = node };
    uint32_t          roles = 0;

    memcpy(client.server, tag, sizeof client.server);
    if (cloud->services->nbd && !cloud->stopping && cloud->plan->stored && !credential->expired &&
        access_roles(cloud, node, credential, &roles, NULL) == 0 && (roles & NODE_COMPUTE))
        nbd_adopt(cloud->services->nbd, conn, &client);
    else
        conn_free(conn);
}

WAITS static int names(void *ctx, struct arena *arena, struct slice **ret_names, uint32_t *ret_count)
{
    return cinder_names(((struct cloud *)ctx)->services->cinder, arena, ret_names, ret_count);
}

static void adopt(struct cloud *cloud, struct conn *conn, const struct nbd_client *client)
{
    nbd_adopt(cloud->services->nbd, conn, client);
}

int cloud_nbd_start(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    const char              *listen = plan->nbd_listen ? plan->nbd_listen : plan->nbd_ca ? plan->listen : "127.0.0.1";
    struct nbd_options       options = { .env = cloud->env, .disks = cloud->services->disks, .find_for = find, .list = names,
                                         .divert = cloud_relay_divert, .ctx = cloud };
    char                     tcp[CONN_ADDRESS_MAX], path[sizeof((struct sockaddr_un *)0)->sun_path];

    int rc = load_tls(cloud, &options, err);
    if (rc != 0)
        return rc;
    snprintf(tcp, sizeof tcp, strchr(listen, ':') ? "[%s]:%u" : "%s:%u", listen, cloud_port(plan, RANK_NBD));
    options.tcp = tcp;
    if ((size_t)snprintf(path, sizeof path, "%s/nbd.sock", plan->data) < sizeof path)
        options.unix_path = path;
    else
        log_warn("nbd.no_socket", "why=\"the name of the data directory is too long for a unix socket\"");
    if (!options.unix_path)
        attention_raise(ATTENTION_SOCKET_PATH, "", "");
    rc = nbd_start(&options, &cloud->services->nbd, err);
    if (rc == 0)
        cinder_set_nbd(cloud->services->cinder, cloud->services->nbd);
    if (rc == 0 && cloud_nbd_credentials(cloud) && cloud_every(cloud, "nbd.recheck", recheck_names, RECHECK_MS, 0) != 0)
        return error_set(err, -ENOMEM, "no memory");
    return rc ? rc : cloud_relay_start(cloud, adopt, err);
}
