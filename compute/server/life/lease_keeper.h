/* Keeps a compute host's lease for the whole life of its process, so also while that waits for the control store.
 * See docs/design/fencing.md. */
#ifndef COMPUTE_SERVER_LIFE_LEASE_KEEPER_H
#define COMPUTE_SERVER_LIFE_LEASE_KEEPER_H

#include "base/rpc.h"

struct lease;
struct nova;

struct lease_options {
    struct env *env;
    struct rpc *rpc;
    const char *directory; /* Of its note. Borrowed, like 'netns'. */
    const char *netns;     /* As in network_agent_options. */
    /* Both may be NULL. A node that is not known has the address NULL. */
    const char *(*address_of)(void *ctx, uint32_t node);
    void (*connect)(void *ctx, uint32_t node, const char *address);
    void *ctx;
};

/* Before other nodes can call: they take a node that does not serve pleas for one that cannot testify. */
WAITS int lease_open(const struct lease_options *options, struct lease **ret_lease);
int lease_keep(struct lease *lease);                         /* Once other nodes can be called. */
void nova_use_lease(struct nova *nova, struct lease *lease); /* Without one, a host does not fence itself. */
WAITS struct lease *lease_close(struct lease *lease); /* After nova_stop(). Accepts and returns NULL. */

#endif
