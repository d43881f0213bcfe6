/* What takes the place of the kernel for all network agents of a simulated cluster. 'env' tells the hosts apart.
 * Such agents run no dnsmasq, VPNs or load balancers. */
#ifndef COMPUTE_NETWORK_AGENT_STAND_IN_H
#define COMPUTE_NETWORK_AGENT_STAND_IN_H

#include "base/env.h"
#include "base/ip.h"

struct want;

struct network_stand_in {
    /* Exactly this, and nothing else. 'claimed' is as in struct maker_job. */
    WAITS int (*make)(struct env *env, const struct want *want, uint64_t claimed);
    void (*claim)(struct env *env, const struct want *want, uint64_t after); /* As in announce.h. */
    WAITS int (*set_gate)(struct env *env, int64_t until); /* As in gate.h, like the next. */
    int64_t (*gate_deadline)(struct env *env);
    void (*echo_send)(struct env *env, struct ip to); /* As in echo.h, like the next. */
    bool (*echo_receive)(struct env *env, struct ip *ret_from);
    bool (*has_link)(struct env *env); /* Of its only physical network. */
};

extern const struct network_stand_in *network_stand_in; /* NULL on a machine. */

#endif
