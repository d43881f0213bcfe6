/* base/rpc_tcp.c - rpc frames over TCP.
 *
 * Tasks: one accepts; one per peer connects and, while connected, reads; one per
 * accepted connection reads (rpc_tcp_link.c). The transport is freed by the last
 * task after rpc_tcp_close(). */
#include "base/rpc_tcp.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/attention.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/conn_probe.h"
#include "base/log.h"
#include "base/rpc_tcp_private.h"

enum {
    HELLO_BYTES = 64,
    HELLO_KIND_AT = 32,            /* 0, or HELLO_STREAM and then a tag. */
    HELLO_STREAM = 1,
    HELLO_LANE = 2,                /* And then its number. */
    HELLO_PAIR_AT = 40,            /* Not in that of a stream. */
    HELLO_BULK_AT = 48,
    VERSION_OF_STREAMS = 1,        /* A stream carries only NBD, and its relay may outlive several upgrades. */
    VERSION_OF_0_5 = 3             /* From 0.6 on, a hello's versions are the numbers of releases. */
};
static const char hello_magic[8] = "RSHELLO";

static void tcp_unref(struct rpc_tcp *tcp)
{
    if (--tcp->refs > 0)
        return;
    for (uint32_t i = 0; i < tcp->peers_count; i++)
        free(tcp->peers[i]);
    free(tcp->peers);
    free(tcp);
}

void tcp_task_enter(struct rpc_tcp *tcp, struct tcp_task *self)
{
    *self = (struct tcp_task) { .next = tcp->tasks, .task = task_self() };
    if (tcp->tasks)
        tcp->tasks->prev = self;
    tcp->tasks = self;
    if (tcp->closed)
        task_cancel(self->task);   /* It was spawned before the close and runs after it. */
}

void tcp_task_leave(struct rpc_tcp *tcp, struct tcp_task *self)
{
    *(self->prev ? &self->prev->next : &tcp->tasks) = self->next;
    if (self->next)
        self->next->prev = self->prev;
    tcp_unref(tcp);
}

int tcp_spawn(struct rpc_tcp *tcp, const char *name, task_fn fn, void *arg)
{
    int rc = env_spawn(tcp->env, name, fn, arg);

    if (rc == 0)
        tcp->refs++;
    return rc;
}

/* --- Peers --- */

static uint32_t peer_index(const struct rpc_tcp *tcp, uint32_t node, uint32_t lane)
{
    uint32_t low = 0, high = tcp->peers_count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (tcp->peers[middle]->node < node || (tcp->peers[middle]->node == node && tcp->peers[middle]->lane < lane))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct tcp_peer *peer_find(const struct rpc_tcp *tcp, uint32_t node, uint32_t lane)
{
    uint32_t at = peer_index(tcp, node, lane);

    return at < tcp->peers_count && tcp->peers[at]->node == node && tcp->peers[at]->lane == lane ? tcp->peers[at] : NULL;
}

static int peer_get(struct rpc_tcp *tcp, uint32_t node, uint32_t lane, struct tcp_peer **ret_peer)
{
    uint32_t         at = peer_index(tcp, node, lane);
    struct tcp_peer *peer = peer_find(tcp, node, lane);

    if (peer) {
        *ret_peer = peer;
        return 0;
    }
    if (tcp->peers_count == RPC_TCP_PEERS_MAX)
        return -E_LIMIT;
    if (tcp->peers_count == tcp->peers_capacity) {
        uint32_t          capacity = tcp->peers_capacity ? tcp->peers_capacity * 2 : 16;
        struct tcp_peer **peers = realloc(tcp->peers, capacity * sizeof *peers);

        if (!peers)
            return -ENOMEM;
        tcp->peers = peers;
        tcp->peers_capacity = capacity;
    }
    peer = calloc(1, sizeof *peer);
    if (!peer)
        return -ENOMEM;
    peer->tcp = tcp;
    peer->node = node;
    peer->lane = lane;
    memmove(&tcp->peers[at + 1], &tcp->peers[at], (tcp->peers_count - at) * sizeof *tcp->peers);
    tcp->peers[at] = peer;
    tcp->peers_count++;
    *ret_peer = peer;
    return 0;
}

static int transport_send(void *ctx, uint32_t node, const struct rpc_frame *frame)
{
    struct tcp_peer *peer = peer_find(ctx, node, frame->lane);

    if (!peer || (!peer->made && !peer->accepted))
        return -E_UNAVAILABLE;
    /* Both prefer the connection that the lower id made: then replies carry the acknowledgements of requests. */
    bool ours = peer->made && (!peer->accepted || rpc_node(((struct rpc_tcp *)ctx)->rpc) < node);
    return tcp_link_push(ours ? peer->made : peer->accepted, frame);
}

/* --- Hello --- */

/* What the other side has said and shown. */
struct hello {
    uint32_t              node, lane, release;
    bool                  stream, bulk;
    uint64_t              pair_id;
    uint8_t               tag[RPC_STREAM_TAG_BYTES];
    struct rpc_credential credential;
};

/* What a connection is opened for. The hello that answers has only 'stream'. */
struct purpose {
    bool           stream;
    const uint8_t *tag;   /* Of a stream. */
    uint64_t       pair_id;
    bool           bulk;
};

static uint32_t lowest_version(const struct rpc_tcp *tcp, struct purpose purpose)
{
    uint32_t oldest = release_oldest(tcp_cluster_version(tcp));

    if (purpose.stream)
        return VERSION_OF_STREAMS;
    return oldest == RELEASE_0_5 ? VERSION_OF_0_5 : oldest;
}

static int admit_release(const struct rpc_tcp *tcp, const struct hello *hello, struct error *err)
{
    char who[32], subject[16];

    snprintf(subject, sizeof subject, "%u", hello->node);
    snprintf(who, sizeof who, "node %u", hello->node);
    int rc = release_admit(tcp_cluster_version(tcp), hello->release, who, err);
    attention_note(ATTENTION_OLD_RELEASE, subject, rc, rc ? err->text : "");
    return rc;
}

static WAITS int hello_write(struct rpc_tcp *tcp, struct conn *conn, uint32_t expected, struct purpose purpose, int64_t deadline)
{
    uint8_t             bytes[HELLO_BYTES] = { 0 };
    struct bytes_writer w;
    struct iovec        iov = { bytes, sizeof bytes };

    bytes_writer_init(&w, bytes, sizeof bytes);
    bytes_put(&w, hello_magic, sizeof hello_magic);
    bytes_put_u32le(&w, lowest_version(tcp, purpose));
    bytes_put_u32le(&w, RELEASE_OWN);
    bytes_put_u64le(&w, tcp->cluster_id);
    bytes_put_u32le(&w, rpc_node(tcp->rpc));
    bytes_put_u32le(&w, expected);
    if (purpose.tag) {
        bytes_put_u32le(&w, HELLO_STREAM);
        bytes_put(&w, purpose.tag, RPC_STREAM_TAG_BYTES);
    } else {
        bytes_put_u32le(&w, tcp->lane ? HELLO_LANE : 0);
        bytes_put_u32le(&w, tcp->lane);
        bytes_put_u64le(&w, purpose.pair_id);
        bytes_put_u32le(&w, purpose.bulk);
    }
    put_u64le(bytes + HELLO_BYTES - 8, XXH3_64bits(bytes, HELLO_BYTES - 8));
    return conn_write(conn, &iov, 1, deadline);
}

static WAITS int hello_read(struct rpc_tcp *tcp, struct conn *conn, int64_t deadline, struct hello *ret)
{
    uint8_t  bytes[HELLO_BYTES];
    size_t   have = 0, n;
    uint32_t node, expected;
    int      rc;

    while (have < sizeof bytes) {
        rc = conn_read(conn, bytes + have, sizeof bytes - have, deadline, &n);
        if (rc == 0 && n == 0)
            return -E_CLOSED;
        if (rc < 0)
            return rc;
        have += n;
    }
    if (memcmp(bytes, hello_magic, sizeof hello_magic) != 0 ||
        get_u64le(bytes + HELLO_BYTES - 8) != XXH3_64bits(bytes, HELLO_BYTES - 8))
        return -E_CORRUPT;
    if (get_u32le(bytes + 8) > RELEASE_OWN)
        return -E_TOO_NEW;
    node = get_u32le(bytes + 24);
    expected = get_u32le(bytes + 28);
    if (get_u64le(bytes + 16) != tcp->cluster_id || node == rpc_node(tcp->rpc) ||
        (expected != 0 && expected != rpc_node(tcp->rpc)))
        return -E_FORBIDDEN;
    *ret = (struct hello) { .node = node, .stream = get_u32le(bytes + HELLO_KIND_AT) == HELLO_STREAM };
    memcpy(ret->tag, bytes + HELLO_KIND_AT + 4, sizeof ret->tag);
    ret->release = get_u32le(bytes + 12) == VERSION_OF_0_5 ? RELEASE_0_5 : get_u32le(bytes + 12);
    ret->lane = get_u32le(bytes + HELLO_KIND_AT) == HELLO_LANE ? get_u32le(ret->tag) : 0;
    if (!ret->stream) {
        ret->pair_id = get_u64le(bytes + HELLO_PAIR_AT);
        ret->bulk = get_u32le(bytes + HELLO_BULK_AT) != 0;
    }
    if (ret->lane >= LOOPS_MAX)
        return -E_LIMIT;
    if (tcp->closed || (ret->stream && !tcp->options.stream))
        return -E_UNAVAILABLE;
    return tcp->options.admit ? tcp->options.admit(tcp->options.ctx, conn, node, &ret->credential) : 0;
}

/* --- Connecting and accepting --- */

static WAITS int peer_connect(struct tcp_peer *peer, struct purpose purpose, struct hello *hello, struct conn **ret_conn, struct error *err)
{
    struct rpc_tcp *tcp = peer->tcp;
    int64_t         deadline = tcp_in_ms(tcp, RPC_TCP_CONNECT_MS);
    struct conn    *conn = NULL;
    char            address[CONN_ADDRESS_MAX];

    memcpy(address, peer->address, sizeof address);   /* It may change during the wait. */
    int rc = conn_connect(tcp->env, address, deadline, &conn, err);
    if (rc < 0)
        return rc;
    if (tcp->options.client_tls)
        rc = conn_start_tls(conn, tcp->options.client_tls, NULL, deadline);
    if (rc == 0)
        rc = hello_write(tcp, conn, peer->node, purpose, deadline);
    if (rc == 0)
        rc = hello_read(tcp, conn, deadline, hello);
    if (rc == 0 && hello->node != peer->node)
        rc = -E_FORBIDDEN;
    if (rc < 0)
        error_set(err, rc, "%s", error_text(rc));
    else if (!purpose.stream)
        rc = admit_release(tcp, hello, err);
    if (rc < 0) {
        conn_free(conn);
        return rc;
    }
    *ret_conn = conn;
    return 0;
}

static WAITS int connect_pair(struct tcp_peer *peer, struct tcp_pair *ret_pair, struct error *err)
{
    struct purpose  purpose = { .pair_id = env_random64(peer->tcp->env) | 1 };
    struct tcp_pair pair = { .id = purpose.pair_id };
    struct hello    hello = { 0 };
    int             rc = peer_connect(peer, purpose, &hello, &pair.conn, err);

    if (rc < 0)
        return rc;
    pair.credential = hello.credential;
    pair.release = hello.release;
    purpose.bulk = true;
    rc = peer_connect(peer, purpose, &hello, &pair.bulk_conn, err);
    if (rc < 0) {
        conn_free(pair.conn);
        return rc;
    }
    pair.bulk_credential = hello.credential;
    *ret_pair = pair;
    return 0;
}

/* Asks the control loop whether the node is there, and for its address. */
static WAITS bool lane_possible(struct tcp_peer *peer)
{
    struct rpc_tcp   *first = peer->tcp->first;
    struct task_visit visit;
    char              address[CONN_ADDRESS_MAX] = "";

    task_visit(&visit, first->env);
    const struct tcp_peer *known = peer_find(first, peer->node, 0);
    if (known && known->made)
        memcpy(address, known->address, sizeof address);
    task_visit_end(&visit);
    memcpy(peer->address, address, sizeof address);
    return address[0] != '\0';
}

static WAITS void connect_task(void *arg)
{
    struct tcp_peer *peer = arg;
    struct rpc_tcp  *tcp = peer->tcp;
    struct tcp_task  self;
    uint64_t         backoff = RPC_TCP_BACKOFF_MIN_MS;

    tcp_task_enter(tcp, &self);
    task_set_trace("");
    task_set_flow(FLOW_SYSTEM);
    while (!task_cancelled()) {
        struct tcp_pair pair;
        struct error    err;
        int64_t         wait;

        if ((!tcp->first || lane_possible(peer)) && connect_pair(peer, &pair, &err) == 0) {
            peer->complained = false;
            backoff = RPC_TCP_BACKOFF_MIN_MS;
            tcp_link_run(peer, &pair, true);
        } else if (!tcp->first && !peer->complained && !task_cancelled()) {
            peer->complained = true;   /* Once; it is tried again all the time. */
            log_warn("rpc.unreachable", "node=%u address=%s why=\"%s\"", peer->node, peer->address, err.text);
        }
        wait = backoff / 2 + backoff_jitter(tcp->env, backoff / 2 + 1);
        backoff = backoff_after(1, backoff, RPC_TCP_BACKOFF_MAX_MS);
        task_sleep(wait * NS_PER_MS);
    }
    tcp_task_leave(tcp, &self);
}

/* A data loop opens its lane to a node when it first has a call for it. */
static bool lane_reaches(void *ctx, uint32_t node)
{
    struct rpc_tcp  *tcp = ctx;
    struct tcp_peer *peer = peer_find(tcp, node, 0);

    if (peer && peer->has_address)
        return peer->made != NULL;
    if (tcp->lanes_made < RPC_TCP_LANES_MAX && peer_get(tcp, node, 0, &peer) == 0) {
        peer->has_address = tcp_spawn(tcp, "rpc-connect", connect_task, peer) == 0;
        tcp->lanes_made += peer->has_address;
    }
    return false;
}

struct accepted {
    struct rpc_tcp *tcp;
    struct conn    *conn;
    struct hello    hello;   /* Of a lane. */
};

/* Takes over the conn. */
static WAITS void serve_accepted(struct tcp_peer *peer, struct conn *conn, const struct hello *hello)
{
    if (hello->bulk)
        tcp_link_join(peer->accepted, hello->pair_id, conn, &hello->credential);
    else
        tcp_link_run(peer, &(struct tcp_pair) { .id = hello->pair_id, .release = hello->release, .conn = conn, .credential = hello->credential }, false);
}

static WAITS void lane_task(void *arg)
{
    struct accepted  a = *(struct accepted *)arg;
    struct tcp_peer *peer;
    struct tcp_task  self;

    free(arg);
    tcp_task_enter(a.tcp, &self);
    if (peer_get(a.tcp, a.hello.node, a.hello.lane, &peer) == 0)
        serve_accepted(peer, a.conn, &a.hello);
    else
        conn_free(a.conn);
    tcp_task_leave(a.tcp, &self);
}

/* Gives a lane that a peer opened to one of the loops; takes over the conn. */
static WAITS void lane_take(struct rpc_tcp *first, struct conn *conn, const struct hello *hello)
{
    uint32_t          loops = first->others_count, turn = hello->node + hello->lane;
    struct rpc_tcp   *tcp = loops ? first->others[turn % loops] : first;
    struct task_visit visit;

    conn_detach(conn);
    task_visit(&visit, tcp->env);
    conn_attach(conn, tcp->env);
    struct accepted *a = malloc(sizeof *a);
    if (a)
        *a = (struct accepted) { tcp, conn, *hello };
    if (!a || tcp_spawn(tcp, "rpc-read", lane_task, a) < 0) {
        conn_free(conn);
        free(a);
    }
    task_visit_end(&visit);
}

static WAITS void accepted_task(void *arg)
{
    struct accepted  a = *(struct accepted *)arg;
    struct rpc_tcp  *tcp = a.tcp;
    int64_t          deadline = tcp_in_ms(tcp, RPC_TCP_CONNECT_MS);
    struct tcp_peer *peer = NULL;
    struct tcp_task  self;
    struct hello     hello = { 0 };
    struct error     err = { 0 };
    int              rc = 0;

    free(arg);
    tcp_task_enter(tcp, &self);
    task_set_trace("");
    task_set_flow(FLOW_SYSTEM);
    if (conn_probe_serve(a.conn, deadline))
        rc = -E_CLOSED;
    else if (tcp->options.server_tls)
        rc = conn_start_tls(a.conn, tcp->options.server_tls, NULL, deadline);
    if (rc == 0)
        rc = hello_read(tcp, a.conn, deadline, &hello);
    if (rc == 0)   /* Also to a node that is too old, so that its own log says why it is refused. */
        rc = hello_write(tcp, a.conn, hello.node, (struct purpose) { .stream = hello.stream }, deadline);
    if (rc == 0 && !hello.stream)
        rc = admit_release(tcp, &hello, &err);
    if (rc == 0 && !hello.stream && !hello.lane)
        rc = peer_get(tcp, hello.node, 0, &peer);
    tcp->greeting--;
    if (rc == 0 && hello.stream) {
        tcp->options.stream(tcp->options.ctx, a.conn, hello.node, &hello.credential, hello.tag);
    } else if (rc == 0 && hello.lane) {
        lane_take(tcp, a.conn, &hello);
    } else if (rc == 0) {
        serve_accepted(peer, a.conn, &hello);
    } else {
        char from[CONN_ADDRESS_MAX];

        conn_peer(a.conn, from, sizeof from);
        if (rc != -ECANCELED && rc != -E_CLOSED)
            log_warn("rpc.refused", "peer=%s code=%s why=\"%s\"", from, error_name(rc), err.text[0] ? err.text : error_text(rc));
        conn_free(a.conn);
    }
    tcp_task_leave(tcp, &self);
}

static WAITS void accept_task(void *arg)
{
    struct rpc_tcp *tcp = arg;
    struct tcp_task self;

    tcp_task_enter(tcp, &self);
    for (;;) {
        struct conn     *conn;
        struct accepted *a;

        if (listener_accept(tcp->listener, &conn) < 0)
            break;
        a = tcp->greeting < RPC_TCP_GREETING_MAX ? malloc(sizeof *a) : NULL;
        if (a)
            *a = (struct accepted) { .tcp = tcp, .conn = conn };
        if (!a || tcp_spawn(tcp, "rpc-read", accepted_task, a) < 0) {
            conn_free(conn);
            free(a);
            continue;
        }
        tcp->greeting++;
    }
    tcp->listener = listener_free(tcp->listener);
    tcp_task_leave(tcp, &self);
}

/* --- The owner's side --- */

int rpc_tcp_new(struct rpc *rpc, uint64_t cluster_id, const struct rpc_tcp_options *options,
                struct rpc_tcp **ret_tcp, struct error *err)
{
    struct rpc_tcp *tcp = calloc(1, sizeof *tcp);
    int             rc = 0;

    if (!tcp)
        return error_set(err, -ENOMEM, "out of memory");
    *tcp = (struct rpc_tcp) {
        .rpc = rpc, .env = rpc_env(rpc), .cluster_id = cluster_id, .refs = 1,
        .options = *options,
    };
    if (options->listen) {
        rc = listener_new(tcp->env, options->listen, &tcp->listener, err);
        if (rc == 0) {
            tcp->port = listener_port(tcp->listener);
            rc = tcp_spawn(tcp, "rpc-accept", accept_task, tcp);
            if (rc < 0) {
                listener_free(tcp->listener);
                error_set(err, rc, "%s", error_text(rc));
            }
        }
    }
    if (rc < 0) {
        free(tcp);
        return rc;
    }
    rpc_set_transport(rpc, &(struct rpc_transport) { .ctx = tcp, .send = transport_send });
    *ret_tcp = tcp;
    return 0;
}

int rpc_tcp_join(struct rpc *rpc, struct rpc_tcp *first, struct rpc_tcp **ret_tcp)
{
    struct rpc_tcp *tcp = calloc(1, sizeof *tcp);

    assert(first->others_count < LOOPS_MAX - 1);
    if (!tcp)
        return -ENOMEM;
    first->others[first->others_count++] = tcp;
    *tcp = (struct rpc_tcp) { .rpc = rpc, .env = rpc_env(rpc), .cluster_id = first->cluster_id, .refs = 1, .options = first->options,
                              .first = first, .lane = first->others_count };
    rpc_set_transport(rpc, &(struct rpc_transport) { tcp, transport_send, lane_reaches });
    *ret_tcp = tcp;
    return 0;
}

uint16_t rpc_tcp_port(const struct rpc_tcp *tcp)
{
    return tcp->port;
}

int rpc_tcp_add_peer(struct rpc_tcp *tcp, uint32_t node, const char *address)
{
    struct tcp_peer *peer;
    int              rc;

    if (strlen(address) >= CONN_ADDRESS_MAX)
        return -E_LIMIT;
    rc = peer_get(tcp, node, 0, &peer);
    if (rc < 0)
        return rc;
    if (peer->has_address)
        return -EEXIST;
    snprintf(peer->address, sizeof peer->address, "%s", address);
    rc = tcp_spawn(tcp, "rpc-connect", connect_task, peer);
    peer->has_address = rc == 0;
    return rc;
}

int rpc_tcp_set_peer(struct rpc_tcp *tcp, uint32_t node, const char *address)
{
    int rc = rpc_tcp_add_peer(tcp, node, address);

    if (rc != -EEXIST)
        return rc;
    struct tcp_peer *peer = peer_find(tcp, node, 0);
    if (strcmp(peer->address, address) == 0)
        return 0;
    snprintf(peer->address, sizeof peer->address, "%s", address);
    peer->complained = false;
    if (peer->made)
        tcp_link_shut(peer->made);
    return 0;
}

bool rpc_tcp_connected(const struct rpc_tcp *tcp, uint32_t node)
{
    const struct tcp_peer *peer = peer_find(tcp, node, 0);

    return peer && (peer->made || peer->accepted);
}

bool rpc_tcp_has_older_peer(const struct rpc_tcp *tcp)
{
    for (uint32_t i = 0; i < tcp->peers_count; i++)
        if ((tcp->peers[i]->made || tcp->peers[i]->accepted) && tcp->peers[i]->release < RELEASE_OWN)
            return true;
    return false;
}

int rpc_tcp_stream(struct rpc_tcp *tcp, uint32_t node, const uint8_t tag[RPC_STREAM_TAG_BYTES], struct conn **ret_conn, struct error *err)
{
    struct tcp_peer *peer = peer_find(tcp, node, 0);
    struct hello     hello;

    if (!peer || !peer->has_address)
        return error_set(err, -E_UNAVAILABLE, "the address of node %u is not known", node);
    return peer_connect(peer, (struct purpose) { .stream = true, .tag = tag }, &hello, ret_conn, err);
}

int rpc_tcp_stream_alone(struct rpc *rpc, uint64_t cluster_id, struct tls *tls, uint32_t node, const char *address,
                         const uint8_t tag[RPC_STREAM_TAG_BYTES], struct conn **ret_conn, struct error *err)
{
    struct rpc_tcp  tcp = { .rpc = rpc, .env = rpc_env(rpc), .cluster_id = cluster_id, .options.client_tls = tls };
    struct tcp_peer peer = { .tcp = &tcp, .node = node };
    struct hello    hello;

    snprintf(peer.address, sizeof peer.address, "%s", address);
    return peer_connect(&peer, (struct purpose) { .stream = true, .tag = tag }, &hello, ret_conn, err);
}

struct rpc_tcp *rpc_tcp_close(struct rpc_tcp *tcp)
{
    if (!tcp)
        return NULL;
    tcp->closed = true;
    rpc_set_transport(tcp->rpc, &(struct rpc_transport) { 0 });
    for (uint32_t i = 0; i < tcp->peers_count; i++) {
        if (tcp->peers[i]->made)
            tcp_link_shut(tcp->peers[i]->made);
        if (tcp->peers[i]->accepted)
            tcp_link_shut(tcp->peers[i]->accepted);
        rpc_peer_lost(tcp->rpc, tcp->peers[i]->node);
    }
    for (struct tcp_task *t = tcp->tasks; t; t = t->next)
        task_cancel(t->task);
    tcp_unref(tcp);
    return NULL;
}
