/* tools/sim/site_run.h - a run on whole nodes: faults, an operator, clients, and what must hold meanwhile. */
#ifndef SIM_SITE_RUN_H
#define SIM_SITE_RUN_H

#include "tools/sim/scenario.h"
#include "tools/sim/site.h"

enum { SITE_OBJECTS_MAX = 256, SITE_OBJECTS_BESIDES = 256 /* That the run itself writes. */ };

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
    struct site_object object[SITE_OBJECTS_MAX + SITE_OBJECTS_BESIDES]; /* Each is written once. */
    uint32_t objects;
    uint64_t ok, failed, kills;
    void (*acknowledged)(struct site_run *run, uint32_t node, uint32_t number,
                         int64_t began); /* May be NULL. */
    int64_t changed_at;                  /* When a fault last began or ended. */
    int64_t thawed_at; /* Of any node. What it had decided before it froze may be written then. */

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
void site_run_end(struct site_run *run,
                  struct sim_result *ret_result); /* Frees the run, unless it has failed. */

/* site_clients.c. Each function takes the node's cloud, and runs as one of its tasks. */
WAITS int site_make_containers(struct cloud *cloud, void *unused);
struct site_write {
    uint32_t size;
    bool held; /* While it is true, the last byte waits. */
    uint32_t number;
    int rc;
    bool done;
    struct cloud *cloud;
};
WAITS int site_write(struct cloud *cloud, void *write);
void site_write_begin(struct site *site, uint32_t node,
                      struct site_write *write); /* From outside of tasks. */
WAITS void site_writer(void *cloud);
WAITS int site_look_up(struct cloud *cloud, uint32_t number, struct arena *arena, struct object *ret,
                       struct error *err);
WAITS int site_read(struct cloud *cloud, void *number);
/* Fails the run if health is no ERROR after an object has been unreadable for 30 s. */
WAITS void site_reader(void *cloud);
/* The acknowledged ones among the first '*count'. */
WAITS int site_read_all(struct cloud *cloud, void *count);

#endif
