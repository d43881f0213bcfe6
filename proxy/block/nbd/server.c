/* proxy/block/nbd/server.c - listening, the list of connections, stopping. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/budget.h"
#include "base/counter.h"
#include "base/schedule/fair_share.h"
#include "base/log.h"
#include "proxy/block/nbd/private.h"
#include "proxy/block/nbd/relay.h"

GAUGE(nbd_connections_open, "NBD connections open now.");
COUNTER(nbd_connections_refused, "NBD connections closed at once because there were too many.");

enum {
    ACCEPT_PAUSE_MS = 10,
    SHARE_RATIO = 15,    /* A project that is alone gets 960 connections. */
    RESUMES_MS = 5000,   /* A stop waits so long for the handshakes of resumed clients. */
    RESUMES_LOOK_MS = 10,
    REPLIES_MS = 500     /* A stop waits so long for a relayed client to take its replies. */
};

/* --- Connections. --- */

void nbd_connection_free(struct nbd_connection *c)
{
    struct nbd_server *server = c->server;

    LIST_REMOVE(c, in_server);
    server->connection_count--;
    counter_add(nbd_connections_open, -1);
    nbd_input_done(&c->in);
    conn_free(c->conn);
    free(c);
    wait_group_done(&server->live);   /* The last: the server may be freed from here on. */
}

int nbd_take_share(struct nbd_connection *c, struct error *err)
{
    uint32_t project = task_flow().project, held = 0, used = 0;

    if (project == c->project)
        return 0;
    for (const struct nbd_connection *other = LIST_FIRST(&c->server->connections); other; other = LIST_NEXT(other, in_server)) {
        used += other->project != 0;
        held += other->project == project;
    }
    if (!c->client.resumed && !fair_share_admits(held, used, NBD_CONNECTIONS_MAX, SHARE_RATIO)) {
        counter_inc(nbd_connections_refused);
        return error_set(err, -EBUSY, "the project has too many NBD connections to this node");
    }
    c->project = project;
    return 0;
}

/* TCP clients that have named no export share like one project. The oldest gives way, because a new one may be anybody's. */
static void evict_stranger(struct nbd_server *server)
{
    struct nbd_connection *oldest = NULL;
    uint32_t               held = 0;

    for (struct nbd_connection *c = LIST_FIRST(&server->connections); c; c = LIST_NEXT(c, in_server)) {
        if (c->loop || c->project || c->evicted || c->client.way != NBD_BY_TCP || c->client.resumed)
            continue;
        held++;
        oldest = c;
    }
    if (!oldest || fair_share_admits(held, server->connection_count, NBD_CONNECTIONS_MAX, SHARE_RATIO))
        return;
    oldest->evicted = true;
    counter_inc(nbd_connections_refused);
    conn_shutdown(oldest->conn);
}

void nbd_adopt(struct nbd_server *server, struct conn *conn, const struct nbd_client *client)
{
    struct nbd_connection *c = NULL;

    evict_stranger(server);
    if (!server->stopping && server->connection_count < NBD_CONNECTIONS_MAX)
        c = calloc(1, sizeof *c);
    if (!c) {
        counter_inc(nbd_connections_refused);
        conn_free(conn);
        return;
    }
    conn_widen(conn, NBD_SOCKET_BYTES);
    c->server = server;
    c->env = server->env;
    c->conn = c->in.conn = conn;
    c->client = *client;
    c->client.conn = conn;
    c->resuming = client->resumed && !client->guest;
    if (!client->relayed)
        conn_peer(conn, c->client.peer, sizeof c->client.peer);
    if (client->secured)
        nbd_handshake_secured(&c->shake);
    c->shake.may_list = client->way == NBD_BY_SOCKET && !client->guest && server->options.list && conn_is_own(c->conn);   /* Hypervisors come here, too. */
    c->shake.has_tls = server->options.tls != NULL && !conn_is_tls(conn);
    c->shake.needs_tls = server->options.tls_required && client->way == NBD_BY_TCP;
    LIST_INSERT_HEAD(&server->connections, c, in_server);
    server->connection_count++;
    counter_add(nbd_connections_open, 1);
    wait_group_add(&server->live, 1);
    if (env_spawn(server->env, "nbd.connection", nbd_connection_run, c) != 0)
        nbd_connection_free(c);
}

WAITS static void accept_run(void *arg)
{
    struct nbd_door   *door = arg;
    struct nbd_server *server = door->server;

    door->task = task_self();
    while (!server->stopping) {
        struct conn *conn;
        int          rc = listener_accept(door->listener, &conn);

        if (rc == 0) {
            nbd_adopt(server, conn, &(struct nbd_client) { .way = door->local ? NBD_BY_SOCKET : NBD_BY_TCP });
        } else if (rc == -ECANCELED) {
            break;
        } else {
            log_warn("nbd.accept", "rc=%s", error_name(rc));
            if (task_sleep(ACCEPT_PAUSE_MS * NS_PER_MS) != 0)
                break;
        }
    }
    door->listener = listener_free(door->listener);
    door->task = NULL;
    wait_group_done(&server->live);
}

/* --- The server. --- */

static int door_open(struct nbd_server *server, struct nbd_door *door, const char *address, bool local, struct error *err)
{
    *door = (struct nbd_door) { .server = server, .local = local };
    int rc = listener_new(server->env, address, &door->listener, err);
    if (rc != 0)
        return rc;
    rc = env_spawn(server->env, "nbd.accept", accept_run, door);
    if (rc != 0) {
        door->listener = listener_free(door->listener);
        return error_set(err, rc, "cannot start the accepting task");
    }
    wait_group_add(&server->live, 1);
    return 0;
}

int nbd_start(const struct nbd_options *options, struct nbd_server **ret_server, struct error *err)
{
    struct nbd_server *server = calloc(1, sizeof *server);
    char               address[ENV_PATH_MAX];
    int                rc = 0;

    if (!server)
        return error_set(err, -ENOMEM, "no memory");
    assert((options->find || options->find_for) && (options->tls || !options->tls_required));
    server->env = options->env;
    server->options = *options;
    if (server->options.handshake_ms == 0)
        server->options.handshake_ms = NBD_HANDSHAKE_MS;
    if (server->options.transfer_ms == 0)
        server->options.transfer_ms = NBD_TRANSFER_MS;
    server->large.available = budget_share(BUDGET_NBD) / 4 + DISK_REQUEST_MAX;
    server->journals.available = NBD_RELAYED_LARGE_BYTES;
    server->large_env = disk_service_env(disk_service_for(options->disks, &(struct disk_id) { 0 }));
    if (options->unix_path) {
        snprintf(address, sizeof address, "unix:%s", options->unix_path);
        rc = door_open(server, &server->local, address, true, err);
    }
    if (rc == 0 && options->tcp)
        rc = door_open(server, &server->tcp, options->tcp, false, err);
    if (rc != 0) {
        nbd_stop(server, 0);
        return rc;
    }
    *ret_server = server;
    return 0;
}

uint16_t nbd_port(const struct nbd_server *server)
{
    return server->tcp.listener ? listener_port(server->tcp.listener) : 0;
}

static void close_doors(struct nbd_server *server)
{
    if (server->tcp.task)
        task_cancel(server->tcp.task);
    if (server->local.task)
        task_cancel(server->local.task);
}

static bool has_resumes(const struct nbd_server *server)
{
    for (struct nbd_connection *c = LIST_FIRST(&server->connections); c; c = LIST_NEXT(c, in_server))
        if (c->resuming)
            return true;
    return false;
}

/* A resumed client's handshake begins an epoch. A relay that is not told of that epoch takes it for another writer's,
 * and drops the client. */
WAITS static void await_resumes(struct nbd_server *server, int64_t deadline)
{
    int64_t end = env_now(server->env) + RESUMES_MS * NS_PER_MS;

    while (has_resumes(server) && env_now(server->env) < (end < deadline ? end : deadline)) {
        close_doors(server);
        if (task_sleep(RESUMES_LOOK_MS * NS_PER_MS) != 0)
            return;
    }
}

static void leave_replies_to_relay(struct nbd_connection *c)
{
    if (c->client.relayed && (c->done || c->sends_backlog))
        nbd_connection_cut(c);
}

/* All clients wait for the next process, so one that takes no replies must not delay it. The relay resumes that client too. */
WAITS static int drain(struct nbd_server *server, int64_t deadline)
{
    for (;;) {
        int64_t look = env_now(server->env) + REPLIES_MS * NS_PER_MS;
        int     rc = wait_group_wait(&server->live, look < deadline ? look : deadline);

        if (rc != -ETIMEDOUT || look >= deadline)
            return rc;
        nbd_each_moved(server, leave_replies_to_relay);
    }
}

struct nbd_server *nbd_stop(struct nbd_server *server, int64_t deadline)
{
    if (!server)
        return NULL;
    await_resumes(server, deadline);
    server->stopping = true;
    close_doors(server);
    for (struct nbd_connection *c = LIST_FIRST(&server->connections); c; c = LIST_NEXT(c, in_server))
        if (!c->loop)
            nbd_connection_end(c);
    nbd_each_moved(server, nbd_connection_end);
    if (drain(server, deadline) != 0) {
        for (struct nbd_connection *c = LIST_FIRST(&server->connections); c; c = LIST_NEXT(c, in_server)) {
            if (c->task)
                task_cancel(c->task);
            if (!c->loop)
                nbd_connection_cut(c);
        }
        nbd_each_moved(server, nbd_connection_cut);
        wait_group_wait_shielded(&server->live);
    }
    nbd_loops_free(server);
    free(server);
    return NULL;
}
