/* tools/sim/cluster.h - a whole cluster of the real code in one process.
 *
 * Each node has a disk with one device and lives again and again: a life is an
 * env, an rpc, a storage service, clients of rows and blobs, and (when asked
 * for) an object service. Killing a node ends its life in the middle of
 * everything; starting it opens the device anew. Called from outside of tasks,
 * between runs of the world, unless said otherwise. */
#ifndef SIM_CLUSTER_H
#define SIM_CLUSTER_H

#include "base/hlc.h"
#include "control/cluster_time.h"
#include "proxy/block/disk/disk.h"
#include "ring/builder.h"
#include "tools/sim/env_sim.h"
#include "tools/sim/history.h"
#include "tools/sim/net_sim.h"
#include "storage/blob/blob.h"
#include "storage/device/device.h"
#include "storage/row/row.h"
#include "storage/row/row_cache.h"

enum {
    CLUSTER_NODES_MAX = 16,
    CLUSTER_POLICIES_MAX = 4,
    MOTION_RINGS_MAX = 64,   /* Of one policy, in one run. */
    CLUSTER_ID = 0x51AB
};

struct cluster;
struct object_service;
struct gc;
struct row_mover;
struct mend;
struct scrub;
struct control;

/* What an event loop of a node has for itself. */
struct life_loop {
    struct rpc             *rpc;
    struct storage_service *service;
    struct row_client      *rows;
    struct blob_client     *blobs;
};
/* The first has the network, the control store and virtual disks' calls; the second the clients; the last the device. */
enum { LIFE_LOOPS_MAX = 3 };

/* One life of a node. */
struct life {
    struct env_sim          env;
    struct cluster_node    *node;
    uint32_t                number;    /* Of the node's lives. */
    struct hlc              hlc;
    struct cluster_time     time;      /* With the option 'cluster_time'. */
    struct life_loop        loop[LIFE_LOOPS_MAX];
    uint32_t                loops;
    struct life_loop       *front, *drive;
    struct rpc             *rpc;       /* The first loop's. */
    struct storage_service *service;   /* The drive's. */
    struct row_memory       row_memory;
    struct device          *device;    /* NULL until it is open. */
    struct row_client      *rows;      /* The front's, like the next. */
    struct blob_client     *blobs;
    struct blob_directory   directory;
    struct object_service  *objects;
    struct disk_service    *disks;
    struct gc              *gc;
    struct mend            *mend;
    struct scrub           *scrub;
    struct control         *control;
    struct row_rings       *rings;     /* NULL: the rings stay as they are. */
    struct row_mover       *mover;
    bool                    away[CLUSTER_NODES_MAX + 1];   /* By node: its device did not answer lately. */
    uint64_t                free_bytes[CLUSTER_NODES_MAX + 1], total_bytes[CLUSTER_NODES_MAX + 1];   /* Likewise: what it said last. */
    uint32_t                ring[CLUSTER_POLICIES_MAX];    /* By policy: the newest that it knows; see tools/sim/motion.h. */
    bool                    up;        /* The device is open, clients may run here. */
    bool                    broken;    /* The device can't be opened. */
};

struct cluster_node {
    struct cluster *cluster;
    uint32_t        id;          /* 1.. ; also the device's id. */
    struct drive    *disk;
    struct life    *life;        /* NULL: down. */
    int64_t         wall_ahead, drift_ppm;
    int64_t         last_known;  /* Cluster time, as its last life stored it. */
    struct disk_faults faults;
    uint32_t        lives;
    uint32_t        machine, weight;   /* In a cluster of random shape; else 0. */
    bool            ssd;
};

struct cluster_options {
    uint32_t nodes;
    uint8_t  row_replicas;            /* Of the rows workload: 3 or 5. */
    uint32_t regions;                 /* Nodes are in so many, in turn; 0: in one. */
    const char *policies[CLUSTER_POLICIES_MAX];   /* None: replicated-3, and with six nodes ec-4-2. */
    bool     control;                 /* With a control store, on node 1. */
    bool     cluster_time;            /* Nodes agree on a time, and rows expire in half an hour; else each believes its clock. */
    bool     objects;                 /* With blobs and the object service. */
    bool     disks;                   /* With virtual disks; needs 'objects'. */
    bool     to_scale;                /* Their limits are a thirty-second of the real ones. */
    bool     aged;                    /* Their limits suit a disk of some MiB that is never at rest. */
    bool     timed;                   /* The script chooses the hardware. Limits are the product's, and no loop stalls. */
    uint64_t disk_bytes;
    bool     uneven;                  /* Until healing, drives are smaller, each of its own size and fill level. */
    bool     hosts;                   /* Drives are in three to five machines: tools/sim/hosts.h. */
    bool     shaped;                  /* Drives are in machines of random sizes, and an outage ends the run: tools/sim/outage.h. */
    uint64_t journal_segment_bytes;   /* Small: segments are recycled often. */
    uint32_t journal_segments;
    uint64_t volume_bytes;
    uint32_t gc_ms;                   /* Background work runs with ages about this short; 0: it does not. */
    uint32_t moves_ms;                /* Mean pause between changes of the index ring; 0: it stays. */
    bool     classes;                 /* Rings change because drives change their class: tools/sim/classes.h. */
    bool     grows;                   /* Rings that change get more partitions, too. */
    bool     widens;                  /* The rows' ring begins with one replica, and gains more as it changes. */
    bool     no_scans;                /* Repair scans only when a ring changes, as if devices were huge. */
    uint32_t scrub_s;                 /* Blobs are read once in this time; 0: they are not. */
    uint32_t piece_rows;              /* Shards with more rows are divided; 0: none are. */
    uint32_t piece_requests_s;        /* And those that are asked more often. */
    uint32_t purge_ms;                /* Age at which tombstones are purged; 0: gc_ms. */
};

/* The rings that a policy had, one after the other. */
struct motion {
    struct builder *builder;
    struct ring    *ring[MOTION_RINGS_MAX];
    int64_t         at[MOTION_RINGS_MAX];
    uint32_t        rings;
};

struct cluster {
    struct sim             sim;
    struct net_sim         net;
    struct cluster_options options;
    uint64_t               seed;
    struct hardware        hardware;
    struct cluster_node    node[CLUSTER_NODES_MAX + 1];   /* By id. */
    struct ring           *index3, *index5;   /* The newest. */
    struct ring           *replaced3, *replaced5;   /* What virtual disks see instead: tools/sim/disks_replace.h. */
    struct ring          **old_rings;         /* tools/sim/moves.c */
    uint32_t               old_rings_count;
    uint64_t               whole[CLUSTER_NODES_MAX + 1];   /* By device: the epoch in which it said so last. */
    bool                   moving, moves_stop;
    bool                   several_loops;     /* Each life has two or three. */
    bool                   repair_paused;     /* In the lives that begin. */
    bool                   no_turns;          /* Writers of a row do not queue, so that they collide more often. */
    struct policy          policy[CLUSTER_POLICIES_MAX];
    struct ring           *policy_ring[CLUSTER_POLICIES_MAX];   /* The first one of each. */
    struct motion          motion[CLUSTER_POLICIES_MAX];
    uint32_t               policies;
    struct disk_limits     disk_limits;
    struct task_group      group;      /* Tasks of no node: those that bury the dead. */
    uint32_t               dying;
    /* Called in a task of a node that has come up: starts its clients. */
    void (*started)(struct cluster_node *node, void *arg);
    void                  *started_arg;
};

static inline uint32_t cluster_region(const struct cluster *cluster, uint32_t node)
{
    return cluster->options.regions ? 1 + node % cluster->options.regions : 1;
}

void cluster_init(struct cluster *cluster, uint64_t seed, const struct cluster_options *options, bool verbose);
void cluster_done(struct cluster *cluster);

void cluster_start(struct cluster *cluster, uint32_t node);               /* A node that is down. */
void cluster_kill(struct cluster *cluster, uint32_t node, bool power_cut); /* A node that is not. */
void cluster_set_clock(struct cluster *cluster, uint32_t node, int64_t ahead_ns, int64_t drift_ppm);
void cluster_pause_repair(struct cluster *cluster, bool paused);   /* All nodes are up. A walk follows the pause. Also in tasks. */
/* Ends every fault: network, clocks, slow and failing disks; starts what is down
 * and restarts nodes whose device is out of service. */
void cluster_heal(struct cluster *cluster);
bool cluster_is_hard_disk(void *life, uint16_t device);
uint32_t cluster_up(const struct cluster *cluster);   /* Nodes with an open device in service. */
/* Shards of which the devices in service hold different rows; negative: it can't be told. */
WAITS int cluster_unequal(struct cluster *cluster);

#endif
