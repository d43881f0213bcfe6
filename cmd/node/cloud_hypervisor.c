/* cmd/node/cloud_hypervisor.c - a compute host that is no proxy. It has no keys and no way to the drives.
 *
 *     QEMU --nbd.sock--> this process --TLS, with the server's id--> a proxy --> drives
 *
 * This process finds out whose guest has connected and passes the bytes on. The proxy checks that the server is on this
 * host and has that disk. */
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/log.h"
#include "cluster/members/access.h"
#include "cluster/members/certificates.h"
#include "cluster/rooms.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_relay.h"

enum { LOOK_MS = 500, RETRY_MS = 100 };

struct forward {
    struct forward *next;
    struct cloud *cloud;
    struct conn *guest, *proxy;
    uint32_t node;
    char server[UUID_TEXT_MAX];
};

static struct {
    struct listener *listener;
    struct task_group tasks;
    struct periodic watch;
    struct forward *all;
    uint32_t count;
} forwarder;

/* --- Proxies. --- */

static bool is_proxy(const struct cloud *cloud, uint32_t place)
{
    const Rs__ClusterNode *record = cloud->plan->nodes[place].record;

    return record && !record->left && (record->roles & NODE_PROXY) && cloud->detector->view[place].up;
}

/* By rendezvous hashing: servers spread over the proxies, and both hosts of a migration choose the same. */
static uint32_t proxy_for(void *ctx, const char *server_id)
{
    const struct cloud *cloud = ctx;
    uint64_t highest = 0;
    uint32_t chosen = 0;

    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const struct node_view *view = &cloud->detector->view[i];
        uint32_t node = cloud->plan->nodes[i].id;
        uint64_t score = XXH3_64bits_withSeed(server_id, strlen(server_id), node);

        if (is_proxy(cloud, i) && view->ready && (view->roles & NODE_PROXY) &&
            rpc_tcp_connected(cloud->tcp, node) && score >= highest) {
            highest = score;
            chosen = node;
        }
    }
    return chosen;
}

/* --- Guests' connections. --- */

/* A guest stands still while it waits for a disk, which is better than the error that a refusal would be. */
WAITS static int connect_proxy(struct forward *f, struct error *err)
{
    struct cloud *cloud = f->cloud;
    int64_t deadline = env_now(cloud->env) + NBD_HANDSHAKE_MS * NS_PER_MS;
    uint8_t tag[RPC_STREAM_TAG_BYTES];
    int rc;

    uuid_parse(slice_str(f->server), tag);
    do {
        f->node = proxy_for(cloud, f->server);
        rc = f->node ? rpc_tcp_stream(cloud->tcp, f->node, tag, &f->proxy, err)
                     : error_set(err, -E_UNAVAILABLE, "no proxy is up");
    } while (rc && env_now(cloud->env) < deadline && task_sleep(RETRY_MS * NS_PER_MS) == 0);
    return rc;
}

WAITS static void splice_to_proxy(struct forward *f)
{
    struct error err = {0};
    int rc = f->server[0] ? 0 : cloud_nbd_guest(f->cloud, f->guest, f->server, &err);

    if (rc == 0)
        rc = connect_proxy(f, &err);
    if (rc == 0)
        conn_splice(f->cloud->env, f->guest, f->proxy, 0);
    else if (!task_cancelled())
        log_warn("nbd.not_forwarded", "server=%s why=\"%s\"", f->server, err.text);
}

WAITS static void forward(void *arg)
{
    struct forward *f = arg, **at = &forwarder.all;
    struct nbd_client client = {.way = NBD_BY_SOCKET, .conn = f->guest};

    if (f->server[0] || !cloud_relay_divert(f->cloud, &client))
        splice_to_proxy(f);
    while (*at != f)
        at = &(*at)->next;
    *at = f->next;
    forwarder.count--;
    conn_free(f->guest);
    conn_free(f->proxy);
    free(f);
}

static void adopt(struct cloud *cloud, struct conn *conn, const struct nbd_client *client)
{
    struct forward *f = forwarder.count < NBD_CONNECTIONS_MAX ? calloc(1, sizeof *f) : NULL;

    if (!f || task_spawn(task_sched(), &forwarder.tasks, "nbd.forward", forward, f) != 0) {
        conn_free(conn);
        free(f);
        return;
    }
    *f = (struct forward){.next = forwarder.all, .cloud = cloud, .guest = conn};
    if (client->guest)
        uuid_text(client->server, f->server);
    forwarder.all = f;
    forwarder.count++;
}

WAITS static void accept_guests(void *cloud)
{
    struct conn *conn;

    while (listener_accept(forwarder.listener, &conn) == 0)
        adopt(cloud, conn, &(struct nbd_client){.way = NBD_BY_SOCKET});
}

static void cut(const struct forward *f)
{
    conn_shutdown(f->guest);
    conn_shutdown(f->proxy);
}

/* A proxy that has lost power closes nothing. The relay connects again, and gets another. */
static int watch_proxies(void *arg)
{
    const struct cloud *cloud = arg;

    for (const struct forward *f = forwarder.all; f; f = f->next)
        for (uint32_t i = 0; f->proxy && i < cloud->plan->node_count; i++)
            if (cloud->plan->nodes[i].id == f->node && !is_proxy(cloud, i))
                cut(f);
    return 0;
}

void cloud_hypervisor_reconnect(void *cloud, const char *server_id)
{
    (void)cloud;
    for (const struct forward *f = forwarder.all; f; f = f->next)
        if (f->proxy && strcmp(f->server, server_id) == 0)
            cut(f);
}

/* --- Beginning and end. --- */

/* Others go by the name in the node's record, and the configuration may have another. */
WAITS static int record_name(struct cloud *cloud, struct error *err)
{
    const char *name = cloud_host_name(cloud);
    bool asked = false;

    while (strcmp(access_record(cloud, cloud->plan->node_id)->compute_name, name) != 0) {
        int rc = asked ? 0 : certificates_change(cloud, 0, NULL, name, err);

        if (rc && rc != -E_UNAVAILABLE && rc != -E_CONDITION)
            return rc;
        asked = rc == 0;
        if ((rc = task_sleep(LOOK_MS * NS_PER_MS)) != 0)
            return rc;
    }
    return 0;
}

static int start_forwarder(struct cloud *cloud, struct error *err)
{
    char address[ENV_PATH_MAX + 32];

    snprintf(address, sizeof address, "unix:%s/nbd.sock", cloud->plan->data);
    int rc = listener_new(cloud->env, address, &forwarder.listener, err);
    if (rc)
        return rc;
    task_group_init(&forwarder.tasks, cloud->env->sched);
    rc = task_spawn(cloud->env->sched, &forwarder.tasks, "nbd.accept", accept_guests, cloud);
    return rc ? rc : cloud_job(cloud, &forwarder.watch, "nbd.proxies", watch_proxies, cloud, LOOK_MS, 0);
}

int cloud_hypervisor_start(struct cloud *cloud, struct error *err)
{
    struct nova_options options = {.env = cloud->env,
                                   .control = cloud->control,
                                   .rpc = cloud->rpc,
                                   .proxy_for = proxy_for,
                                   .zone_of = rooms_zone_of,
                                   .rooms = &cloud->rooms->known,
                                   .ctx = cloud};
    int rc = record_name(cloud, err);

    if (rc == 0)
        rc = cloud_networks_start(cloud, err);
    options.neutron = cloud->services->neutron;
    if (rc == 0)
        rc = nova_start(&options, &cloud->services->nova, err);
    if (rc)
        return rc;
    rc = start_forwarder(cloud, err);
    if (rc == 0)
        rc = cloud_relay_start(cloud, adopt, err);
    return rc ? rc : cloud_compute_start(cloud, err);
}

void cloud_hypervisor_stop(struct cloud *cloud)
{
    (void)cloud;
    if (!forwarder.listener)
        return;
    periodic_stop(&forwarder.watch);
    task_group_close(&forwarder.tasks);
    forwarder.listener = listener_free(forwarder.listener);
}
