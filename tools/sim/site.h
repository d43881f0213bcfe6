/* tools/sim/site.h - whole nodes in one process: the real members, failure detector, rebuild, readiness, vote and health.
 *
 * Node 1 has only the control store, and stands for the majority of an etcd. The others have the storage and proxy
 * roles. Each node has a scheduler of its own, so that it can freeze. Called from outside of tasks, unless said otherwise. */
#ifndef SIM_SITE_H
#define SIM_SITE_H

#include "admin/services.h"
#include "tools/sim/env_sim.h"
#include "tools/sim/net_sim.h"
#include "tools/sim/site_machine.h"

enum { SITE_STORE = 1, SITE_FIRST = 2, SITE_NODES_MAX = 6, SITE_DRIVES_MAX = 12 /* Of a node. */ };

/* One life of a node. */
struct site_process {
    struct env_sim env; /* First. */
    struct site_node *node;
    struct cloud_plan plan;
    struct cloud cloud;
    struct site_host host;
};

struct site_node {
    struct site *site;
    uint32_t id, drives;
    struct sim_loop *loop;
    struct drive *disk;
    struct site_process *process; /* NULL: down. */
    struct task_group buriers;
    int64_t wall_ahead, drift_ppm;
    struct site_machine machine;
    int64_t address_until; /* Its kernel has the public address, also while no process runs. */
};

struct site_shape {
    uint32_t nodes; /* With node 1. */
    const char *policies;
    bool compute;                        /* The storage nodes are compute hosts too. */
    uint32_t drives[SITE_NODES_MAX + 1]; /* By node. */
    uint32_t zone[SITE_NODES_MAX + 1];   /* By node. A witness comes last, and has only the storage role. */
};

/* The nodes from SITE_FIRST to this one have the proxy role. */
static inline uint32_t site_last_proxy(const struct site_shape *shape)
{
    return shape->nodes - (shape->zone[shape->nodes] == RING_WITNESS_ZONE);
}

struct site {
    struct sim sim;
    struct net_sim net;
    struct site_shape shape;
    struct hardware hardware;
    struct site_node node[SITE_NODES_MAX + 1]; /* By ID. */
    struct cloud_upcalls upcalls;
    struct site_server server[SITE_SERVERS];
    bool formed; /* The store has the members' records. */
    uint32_t dying;
    void (*ready)(struct site_process *process); /* In the task that has started it. */
    void (*kernel_changed)(struct site *site);   /* A machine's routers or its gate. May be NULL. */
};

static inline struct site_process *site_process_of(struct env *env)
{
    return (struct site_process *)env_sim_of(env);
}

void site_init(struct site *site, uint64_t seed, const struct site_shape *shape, bool verbose);
void site_done(struct site *site);

void site_start(struct site *site, uint32_t node);                /* A node that is down. */
void site_kill(struct site *site, uint32_t node, bool power_cut); /* A node that is not. */
void site_heal_network(struct site *site);
void site_freeze(struct site *site, uint32_t node, bool frozen);
void site_set_clock(struct site *site, uint32_t node, int64_t ahead_ns, int64_t drift_ppm);
/* Does its process serve, and run? */
bool site_serves(const struct site *site, uint32_t node);
uint32_t site_address_holder(const struct site *site); /* 0: nobody has the public address. */

/* Runs 'fn' as a task of a node that serves, and the world meanwhile. -ETIMEDOUT fails the run. */
int site_call(struct site *site, uint32_t node, int (*fn)(struct cloud *cloud, void *arg), void *arg);

#endif
