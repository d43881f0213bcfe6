/* tools/sim/site_run.h - a run on whole nodes: faults, an operator, clients, and what must hold meanwhile. */
#ifndef SIM_SITE_RUN_H
#define SIM_SITE_RUN_H

#include "tools/sim/scenario.h"
#include "tools/sim/site.h"

enum { SITE_OBJECTS_MAX = 256 };

struct site_object {
    uint32_t size;
    bool acknowledged;
};

/* A time in which other nodes may have taken a node for down. */
struct trouble {
    int64_t since, until; /* 'until' 0: it lasts. */
};

struct site_run {
    struct site site; /* First. */
    const struct scenario *scenario;
    struct site_object object[SITE_OBJECTS_MAX]; /* Each is written once. */
    uint32_t objects;
    uint64_t ok, failed, kills;
    int64_t changed_at; /* When a fault last began or ended. */
    int64_t thawed_at;  /* Of any node. What it had decided before it froze may be written then. */

    uint32_t rebuild_after_s, rebuild_max_percent;
    struct {
        struct trouble trouble;
        int64_t long_trouble_until; /* The end of the last one that lasted for the delay. */
        int64_t thawed_at, drives_up_at;
        int64_t maintenance_since; /* 0: it is not in maintenance. */
    } node[SITE_NODES_MAX + 1];
    uint64_t marked_out[POLICIES_MAX + CLOUD_INDEX_RINGS_MAX]; /* By ring: a bit for each drive. */
};

static inline struct site_run *site_run_of(const struct cloud *cloud)
{
    return (struct site_run *)((const struct site_process *)env_sim_of(cloud->env))->node->site;
}

/* site_run.c */
void site_run(const struct scenario *scenario, uint64_t seed, uint32_t steps, bool verbose,
              struct sim_result *ret_result);

/* site_clients.c. Each function takes the node's cloud, and runs as one of its tasks. */
WAITS int site_make_containers(struct cloud *cloud, void *unused);
WAITS void site_writer(void *cloud);
/* Fails the run if health is no ERROR after an object has been unreadable for 30 s. */
WAITS void site_reader(void *cloud);
/* The acknowledged ones among the first '*count'. */
WAITS int site_read_all(struct cloud *cloud, void *count);

#endif
