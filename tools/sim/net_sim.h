/* tools/sim/net_sim.h - the network between simulated nodes: carries rpc frames, late,
 * twice, out of order, or not at all. On a link with a rate, frames queue by class and project. */
#ifndef SIM_NET_SIM_H
#define SIM_NET_SIM_H

#include "base/rpc.h"
#include "tools/sim/sim.h"

enum { NET_NODES_MAX = 64 };

struct net_sim;

struct net_direction {           /* Of a link. */
    bool               busy;
    struct fair_queue *waiting;  /* NULL until something has to wait. */
};

struct net_port {                /* One node's access to the network. */
    struct net_sim *net;
    uint32_t        node;        /* 1..NET_NODES_MAX - 1 */
    struct rpc     *rpc;         /* NULL: the node is down. */
    uint64_t        life;        /* Counts restarts. */
    uint64_t        bytes_per_s; /* Of its link, in each direction; 0: no limit. */
    struct net_direction out, in;
    uint64_t        payload_in;  /* Bytes of payload that were sent to it. */
    bool            loses_payloads;   /* Only frames without a payload reach it, as with a wrong MTU. */
};

struct net_sim {
    struct sim     *sim;
    struct net_port port[NET_NODES_MAX];
    bool            cut[NET_NODES_MAX][NET_NODES_MAX];   /* [from][to]: frames vanish. */
    uint32_t        distance_us[NET_NODES_MAX][NET_NODES_MAX];   /* [from][to]: adds to each frame's way. */
    uint64_t        payload[NET_NODES_MAX][NET_NODES_MAX];       /* [from][to]: bytes that were sent. */
    uint32_t        drop_ppm, duplicate_ppm, late_ppm;
    uint32_t        late_ms_max;
    uint64_t        sent;
};

void net_sim_init(struct net_sim *net, struct sim *sim);
/* The node is up with this rpc, whose transport it becomes; NULL: it is down. */
void net_sim_plug(struct net_sim *net, uint32_t node, struct rpc *rpc);
/* The connection of the two breaks: their calls in flight fail, and frames on the way are lost by chance. */
void net_sim_break(struct net_sim *net, uint32_t a, uint32_t b);
void net_sim_heal(struct net_sim *net);   /* No cuts and no more faults. */

#endif
