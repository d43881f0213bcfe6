/* What the network service knows of a guest's ways to the physical networks, for health. */
#ifndef COMPUTE_NETWORK_WAY_OUT_H
#define COMPUTE_NETWORK_WAY_OUT_H

#include <stdbool.h>
#include <stddef.h>

struct neutron;

enum { WAYS_OUT_MAX = 8 };

/* Its texts are borrowed until the next wait. */
struct way_out {
    const char *router;    /* NULL: the guest's own network is a physical one. */
    const char *host;      /* Of the router, or of the guest. "": the router has none. */
    const char *lost_link; /* The physical network, if that host has no link to it; else NULL. */
};

/* The first ways of a guest on that network and host. A router that is stopped or has no gateway is none. */
size_t neutron_ways_out(struct neutron *neutron, const char *network_id, const char *host,
                        struct way_out out[WAYS_OUT_MAX]);
/* Does either host say that it gets no echo from the other? */
bool neutron_hosts_are_apart(struct neutron *neutron, const char *a, const char *b);

#endif
