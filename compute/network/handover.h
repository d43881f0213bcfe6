/* Moves a router or a load balancer so that two hosts never answer for its addresses.
 *
 * Unless its host is known to have stopped it, a move takes two transactions. The first empties the record's 'host'
 * and names that host in 'leaves'. The host then stops it, and says so in its heartbeat. The second names the new host. */
#ifndef COMPUTE_NETWORK_HANDOVER_H
#define COMPUTE_NETWORK_HANDOVER_H

#include "compute/network/private.h"

enum {
    /* A host that is cut off from most others has stopped what fails over so long after its last heartbeat. */
    HANDOVER_SILENT_MS = 2500,
    HANDOVER_TRIES_MAX = 4 /* At once, when a heartbeat crosses the transaction. */
};

struct handover {
    const struct mirror_record *record;
    char **host, **leaves; /* In the copy that replaces the record. */
    bool ha;               /* A host that is cut off stops it. */
};

/* Takes the next step towards the host 'target' in the copy, and makes 'txn' depend on what allowed that step.
 * -EAGAIN: the old host may still have it. A heartbeat changes that. */
int handover_step(const struct neutron *neutron, struct txn *txn, const struct handover *what,
                  const char *target);
/* For a request that chooses a host: makes 'txn' fail if that host stops first. Returns 'target', which may be "". */
const char *handover_hold(struct txn *txn, const char *target);
/* Runs a transaction of handover_step() for an agent, and again at once when a heartbeat has crossed it. */
typedef WAITS int (*handover_move_fn)(void *ctx, const char *key, struct arena *arena);
WAITS int handover_run(handover_move_fn move, void *ctx, const char *key, struct arena *arena);
/* The last revision of the records that wait for this host to stop them; 0: none does. */
uint64_t handover_awaited(const struct mirror *mirror, const char *host);

#endif
