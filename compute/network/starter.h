/* compute/network/starter.h - the network "private" and its router, with which `ringstack dev` starts.
 *
 * The record "claim/starter" names both: its holder is the network, its owner the router ("" until that
 * exists). The record outlives them, so what a user deletes stays deleted. */
#ifndef COMPUTE_NETWORK_STARTER_H
#define COMPUTE_NETWORK_STARTER_H

#include "compute/network/private.h"

/* Adds the network and its subnet to the transaction that creates a new cloud's external network. */
void starter_put_network(const struct neutron *neutron, struct txn *txn, int64_t now_us);
/* Creates the router, unless an earlier start did. */
WAITS int starter_finish(struct neutron *neutron, struct error *err);

bool starter_is_network(const struct mirror *mirror, const char *network_id);
const char *starter_router(const struct mirror *mirror); /* Its id; "": none. */
/* The starter router gets no host until a guest is behind it, so an idle cloud leaves the machine alone. */
bool starter_router_idle(const struct mirror *mirror, const char *router_id);
/* How many records of a kind the project was given unasked; they use none of its quota. */
int64_t starter_count(const struct mirror *mirror, int kind, const char *project);
/* Renames the unused starter network when a user creates a "private" too: clients refuse ambiguous names. */
void starter_yield_name(struct rest_call *call, const char *new_name);

#endif
