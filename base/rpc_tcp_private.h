/* base/rpc_tcp_private.h - what rpc_tcp.c and rpc_tcp_link.c share. Nobody else includes this. */
#ifndef BASE_RPC_TCP_PRIVATE_H
#define BASE_RPC_TCP_PRIVATE_H

#include "base/loops.h"
#include "base/release.h"
#include "base/rpc_private.h"
#include "base/rpc_tcp.h"

struct link;

/* The two connections of a pair, before they carry frames. The second one is for bulk frames. */
struct tcp_pair {
    uint64_t id;      /* In both hellos. */
    uint32_t release; /* Of the peer. */
    struct conn *conn;
    struct conn *bulk_conn; /* NULL at the accepting side, which gets it by tcp_link_join(). */
    struct rpc_credential credential, bulk_credential;
};

struct tcp_peer {
    struct rpc_tcp *tcp;
    uint32_t node, lane; /* Not 0: a lane that the node opened. */
    bool has_address, complained;
    uint32_t release; /* As its last hello said. */
    char address[CONN_ADDRESS_MAX];
    struct link *made, *accepted;
};

/* So that rpc_tcp_close() finds the tasks; on their stacks. */
struct tcp_task {
    struct tcp_task *next, *prev;
    struct task *task;
};

struct rpc_tcp {
    struct rpc *rpc;
    struct env *env;
    uint64_t cluster_id;
    struct rpc_tcp_options options;
    struct rpc_tcp *first; /* Of a data loop: the control loop's. Else NULL. */
    uint32_t lane;         /* Of the connections that it makes. */
    uint32_t lanes_made;
    struct rpc_tcp *others[LOOPS_MAX]; /* Of the first: those of the data loops. */
    uint32_t others_count;
    struct listener *listener; /* Freed by the task that accepts. */
    uint16_t port;
    struct tcp_peer **peers; /* By node id and lane. */
    uint32_t peers_count, peers_capacity;
    struct tcp_task *tasks;
    uint32_t refs;     /* Tasks (also those yet to start) and the owner. */
    uint32_t greeting; /* Accepted connections that have not said hello. */
    bool closed;
};

static inline int64_t tcp_in_ms(struct rpc_tcp *tcp, int64_t ms)
{
    return env_now(tcp->env) + ms * NS_PER_MS;
}

static inline uint32_t tcp_cluster_version(const struct rpc_tcp *tcp)
{
    return tcp->options.cluster_version ? *tcp->options.cluster_version : 0;
}

int tcp_spawn(struct rpc_tcp *tcp, const char *name, task_fn fn, void *arg);
void tcp_task_enter(struct rpc_tcp *tcp, struct tcp_task *self);
void tcp_task_leave(struct rpc_tcp *tcp, struct tcp_task *self);

/* Serves the connections until one of them breaks. Takes them over. */
WAITS int tcp_link_run(struct tcp_peer *peer, const struct tcp_pair *pair, bool made);
/* Gives a link (may be NULL) its bulk connection, or closes the connection if it is of another pair. */
void tcp_link_join(struct link *link, uint64_t pair_id, struct conn *conn,
                   const struct rpc_credential *credential);
int tcp_link_push(struct link *link, const struct rpc_frame *frame);
void tcp_link_shut(struct link *link);

#endif
