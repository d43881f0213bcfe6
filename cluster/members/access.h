/* cluster/members/access.h - what other nodes may do at this one: docs/operations/trust.md.
 *
 * A peer has the roles that both its certificate and its record name. access.c says which calls a role may
 * make, and access_keys.c which records of the control store it may read and write. What neither lists is refused.
 * Nodes of a static configuration have no records, and trust each other fully. */
#ifndef CLUSTER_MEMBERS_ACCESS_H
#define CLUSTER_MEMBERS_ACCESS_H

#include "base/rpc_tcp.h"
#include "cluster/cluster.h"
#include "cluster/control_keys.h"
#include "proto/cluster.pb-c.h"

enum { NODE_ANY = NODE_CONTROL | NODE_STORAGE | NODE_PROXY | NODE_COMPUTE };

/* A node's record as the control store has it now. Borrowed for ever. */
void access_note(struct cloud *cloud, const Rs__ClusterNode *record);
/* Also of a node that left; NULL: not known. */
const Rs__ClusterNode *access_record(const struct cloud *cloud, uint32_t node);
/* Of the node that calls under this id. */
const Rs__ClusterNode *access_caller(const struct cloud *cloud, uint32_t rpc_id);

typedef void (*access_stream)(void *cloud, struct conn *conn, uint32_t node,
                              const struct rpc_credential *credential, const uint8_t tag[16]);
/* Makes an end of RPC check its peers. 'options' are for its transport, and get 'stream' only where peers are checked. */
void access_guard(struct cloud *cloud, struct rpc *rpc, access_stream stream,
                  struct rpc_tcp_options *options);

/* The roles of a peer that says that it is 'rpc_id'. -E_FORBIDDEN; -E_UNAVAILABLE: its record has not come yet. */
int access_roles(const struct cloud *cloud, uint32_t rpc_id, const struct rpc_credential *credential,
                 uint32_t *ret_roles, struct error *err);

/* For nova_options.host_of and nova_host_options.peer_is. */
const char *access_host_of(void *cloud, uint32_t rpc_id);
bool access_peer_is(void *cloud, const struct conn *peer, const char *host);

enum {
    METHOD_TOP = 55, /* Of proxies, by other nodes (admin/node_ask.c). */
    /* Whose report names projects, volumes and buckets. A compute host knows only of its own servers. */
    TOP_TENANT_ROLES = NODE_CONTROL | NODE_PROXY | NODE_STORAGE
};

#endif
