/* base/rpc_tcp.h - carries rpc frames over TCP, optionally with mutual TLS.
 *
 * One outgoing connection to each peer that has an address, kept up with
 * back-off; incoming ones are accepted from any node of the cluster. Frames to a
 * node use the connection that the lower id made, else the other one: so a node
 * without an address of its own can call, and gets its answers. Kernel env only.
 * When a connection breaks, all calls in flight to its node fail (-E_CLOSED).
 *
 * Those are the control loop's. A data loop opens a lane to each node that it calls: a
 * connection of its own, which carries its requests and their replies.
 *
 * Each of these connections has a second one beside it for bulk frames (base/rpc_order.h). */
#ifndef BASE_RPC_TCP_H
#define BASE_RPC_TCP_H

#include "base/conn.h"
#include "base/rpc.h"

enum {
    RPC_TCP_PEERS_MAX = 4096,
    RPC_TCP_LANES_MAX = 64,                     /* Of one data loop; its calls to further nodes are relayed. */
    RPC_TCP_GREETING_MAX = 256,                 /* Accepted, no hello yet; more are closed. */
    RPC_TCP_QUEUE_FRAMES = 16384,               /* Waiting to be written to a peer, in each class; more: -E_OVERLOAD. */
    RPC_TCP_QUEUE_BYTES = 4 * RPC_INFLIGHT_BYTES,   /* The bulk queue holds requests and replies of two classes. */
    RPC_TCP_BACKOFF_MIN_MS = 100,
    RPC_TCP_BACKOFF_MAX_MS = 5000,
    RPC_TCP_CONNECT_MS = 5000,                  /* Connect, TLS and hello together. */
    RPC_TCP_PING_MS = 5000,                     /* A quiet connection says so. */
    RPC_TCP_SILENCE_MS = 15000,                 /* Without any byte: the peer is gone. */
    RPC_TCP_WRITE_MS = 30000                    /* Without the peer taking any byte. */
};

struct rpc_tcp;

/* A stream is a connection that leaves RPC after the hello. Its tag says what it is for. */
enum { RPC_STREAM_TAG_BYTES = 16 };

struct rpc_tcp_options {
    const char *listen;                  /* "ADDR:PORT"; NULL: only outgoing connections. */
    struct tls *server_tls, *client_tls; /* Borrowed; NULL: plain TCP. */
    /* May the peer, which says that it is 'node', have this connection? NULL: anybody may. Must not wait. */
    int (*admit)(void *ctx, struct conn *conn, uint32_t node, struct rpc_credential *ret);
    /* Takes the connection of a stream over. NULL: streams are refused. Must not wait. */
    void (*stream)(void *ctx, struct conn *conn, uint32_t node, const struct rpc_credential *credential,
                   const uint8_t tag[RPC_STREAM_TAG_BYTES]);
    void *ctx;
    /* Borrowed. Peers of a release that this version does not admit (base/release.h) are refused. NULL: none is stored. */
    const _Atomic uint32_t *cluster_version;
};

/* Sets itself as the transport of 'rpc' and starts listening. */
int rpc_tcp_new(struct rpc *rpc, uint64_t cluster_id, const struct rpc_tcp_options *options,
                struct rpc_tcp **ret_tcp, struct error *err);
/* The transport of a data loop's end (rpc_join()). On the control loop, before its next wait after rpc_tcp_new(). All of
 * them are closed after loops_halt(). -ENOMEM. */
int rpc_tcp_join(struct rpc *rpc, struct rpc_tcp *first, struct rpc_tcp **ret_tcp);
uint16_t rpc_tcp_port(const struct rpc_tcp *tcp);   /* 0 when it does not listen. */
/* From now on connects to the node, "IP:PORT". -EEXIST, -E_LIMIT, -ENOMEM, -ECANCELED. */
int rpc_tcp_add_peer(struct rpc_tcp *tcp, uint32_t node, const char *address);
/* The same for a node that may be known by another address, whose connection then ends. No -EEXIST. */
int rpc_tcp_set_peer(struct rpc_tcp *tcp, uint32_t node, const char *address);
bool rpc_tcp_connected(const struct rpc_tcp *tcp, uint32_t node);
bool rpc_tcp_has_older_peer(const struct rpc_tcp *tcp);   /* Is a node of the previous release connected? */
/* The connection is the caller's. */
WAITS int rpc_tcp_stream(struct rpc_tcp *tcp, uint32_t node, const uint8_t tag[RPC_STREAM_TAG_BYTES], struct conn **ret_conn,
                         struct error *err);
/* The same from a process that has no transport: it speaks for the node of 'rpc', and leaves that node's connections alone. */
WAITS int rpc_tcp_stream_alone(struct rpc *rpc, uint64_t cluster_id, struct tls *tls, uint32_t node, const char *address,
                               const uint8_t tag[RPC_STREAM_TAG_BYTES], struct conn **ret_conn, struct error *err);

/* Ends connections and tasks; the rpc has no transport afterwards. Before rpc_free(). Accepts NULL. */
struct rpc_tcp *rpc_tcp_close(struct rpc_tcp *tcp);

#endif
