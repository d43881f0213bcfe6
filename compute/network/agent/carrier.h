/* compute/network/agent/carrier.h - which of this host's physical networks have lost their link. */
#ifndef COMPUTE_NETWORK_AGENT_CARRIER_H
#define COMPUTE_NETWORK_AGENT_CARRIER_H

#include "base/env.h"
#include "compute/network/agent/want.h"

enum {
    CARRIERS_MAX = 32,
    CARRIER_NAME_MAX = 256,
    ANNOUNCE_FAILURES_MAX = 600 /* Five minutes, after which switches have forgotten the old link. */
};

struct carrier {
    char network[CARRIER_NAME_MAX], interface[NETWORK_NIC_MAX];
    bool seen;         /* It has had a link. */
    uint32_t missed;   /* Looks in a row that found none. */
    uint32_t unsteady; /* Looks with a link that must still follow its return. */
};

struct carriers {
    struct carrier carrier[CARRIERS_MAX];
    uint32_t count;
    uint64_t bonds;         /* A hash of the links that the machine's bonds use. */
    uint32_t announcements; /* Looks that still have to tell the switches of a change of those. */
    uint32_t failures;      /* Announcements since that change that could not be sent. */
};

void carriers_init(struct carriers *carriers,
                   const char *physical); /* "public=eth1 storage=eth2", or NULL. */
/* Until it is cancelled. It calls 'announce' a few times after a bond has changed to another link.
 * A call that returns false does not count, up to ANNOUNCE_FAILURES_MAX times. */
typedef WAITS bool (*carriers_announce_fn)(void *ctx);
WAITS void carriers_run(struct env *env, struct carriers *carriers, carriers_announce_fn announce, void *ctx);
bool carrier_is_down(const struct carrier *carrier);     /* What depends on it should leave. */
bool carrier_is_unsteady(const struct carrier *carrier); /* Nothing should come. */

#endif
