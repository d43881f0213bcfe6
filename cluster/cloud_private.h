/* cluster/cloud_private.h - the state of a process, and the functions on its plan, loops and rings. */
#ifndef CLUSTER_CLOUD_PRIVATE_H
#define CLUSTER_CLOUD_PRIVATE_H

#include "base/hlc.h"
#include "base/loops.h"
#include "base/periodic.h"
#include "base/rpc.h"
#include "base/text.h"
#include "base/uuid.h"
#include "cluster/cloud.h"
#include "cluster/cluster.h"
#include "cluster/detector.h"
#include "cluster/file_system.h"
#include "cluster/member_table.h"
#include "cluster/own_drives.h"
#include "cluster/public_vote.h"
#include "cluster/readiness.h"
#include "cluster/ring_table.h"
#include "control/store.h"
#include "storage/blob/blob.h"
#include "storage/device/pace.h"
#include "storage/disk_log/disk_log.h"
#include "storage/gc/gc.h"
#include "storage/repair/mend.h"
#include "storage/repair/quorum.h"
#include "storage/repair/scrub.h"
#include "storage/row/row.h"
#include "storage/row/row_cache.h"
#include "storage/row/row_rings.h"

#define CLOUD_REGION "RegionOne"

/* What each event loop has for itself; only its own tasks use it. cloud_loops.c */
struct cloud_loop {
    struct cloud           *cloud;
    struct env             *env;
    struct rpc             *rpc;
    struct rpc_tcp         *lanes;        /* Of a data loop in a cluster. */
    struct storage_service *service;
    struct row_rings       *rings;        /* The index rings, for rows. */
    struct row_client      *rows;
    struct blob_client     *blobs;
    struct event_queues    *events;       /* On proxies and storage nodes. */
    struct object_service  *objects;
    struct dialects        *dialects;     /* cloud_objects.c */
    struct row_memory       row_memory;   /* Hot rows of its devices. */
    struct gc              *gc;           /* Background work of its devices: rows, garbage; ... */
    struct mend            *mend;         /* ... fragments of blobs that are missing or misplaced; ... */
    struct scrub           *scrub;        /* ... reading all of them. */
    uint32_t                drives;       /* Given to it. The control loop's to use. */
};

/* What the cluster needs of the services above it. */
struct cloud_upcalls {
    int (*start_background)(struct cloud_loop *loop, void *unused);   /* Makes its gc, mend and scrub. */
    int (*drive_added)(struct cloud *cloud, uint32_t place);          /* This node gets a drive while it serves. */
    WAITS void (*index_ring_changed)(struct cloud *cloud);            /* Or a room has gone out, or come in. */
    /* Both as in proxy/block/disk/disk.h. */
    WAITS int (*find_journals)(struct row_client *rows, const struct shard *shard, int64_t deadline, struct disk_journal_set *ret_set);
    WAITS int (*needs_journal)(struct row_client *rows, const struct shard *shard, uint16_t device, int64_t deadline, bool *ret_needed);
    const char *credentials_prefix;   /* Of the control store's users and keys. */

    /* What looks at the machine, and the simulator replaces: file_system.h and drive_detect.h. */
    WAITS int (*find_mount)(struct env *env, const char *path, enum mount_state *ret_state);
    WAITS uint64_t (*file_system_id)(struct env *env, const char *path);
    WAITS const char *(*detect_class)(struct env *env, const char *path);
    void (*tune_drive)(struct device_options *options);   /* May be NULL. */
};

/* The control loop's. Data loops read the plan, the members and their features, the rings and what is known of devices, so
 * those change only after task_exclusive(). Members that struct cloud_loop has too are those of loop[0]. */
struct cloud {
    struct loops            *loops;
    struct cloud_loop        loop[LOOPS_MAX];
    uint32_t                 loop_count;
    const struct cloud_plan *plan;
    struct cloud_plan       *growing;        /* The same, for cluster_members.c. */
    struct env              *env;
    struct hlc               hlc;
    uint64_t                 cluster_id;
    struct rpc              *rpc;
    struct rpc_tcp          *tcp;            /* NULL in a cloud of one process. */
    struct control          *control;
    struct barrier          *barrier;        /* Of a proxy in a cluster; else NULL. */
    struct row_client       *rows;
    struct blob_client      *blobs;
    struct blob_directory    directory;
    const struct cloud_upcalls *upcalls;
    struct arena             arena;          /* Lives as long as the process. */
    bool                     operable;       /* Devices and rings are there, ... */
    int64_t                  operable_since; /* ... by env_now(). */
    bool                     ready, stopping;

    /* The parts. Those of this folder are there after cloud_init(), the others after their folder's own. */
    struct member_table     *members;
    struct own_certificates *certificates;
    struct etcd_access      *etcd;
    struct detector         *detector;
    struct ring_table       *rings;
    struct own_drives       *drives;
    struct followed_classes *classes;
    struct survey_cache     *survey;
    struct cluster_clock    *clock;
    struct readiness        *readiness;
    struct cloud_rooms      *rooms;
    struct credential_lease *lease;
    struct public_address   *address;
    struct healing          *healing;
    struct rebalance        *rebalance;
    struct services         *services;
    struct process          *process;        /* NULL in the simulator. */
};

/* cloud_parts.c. 'cloud' is zeros. It is freed when no task is left, also after a failure. */
int  cloud_init(struct cloud *cloud, struct cloud_plan *plan, const struct cloud_upcalls *upcalls);
void cloud_done(struct cloud *cloud);
/* Zeros that live as long as the process. NULL: no memory. */
void *cloud_alloc(struct cloud *cloud, size_t size);
/* Flags of a job: its first run has no pause before it; no run begins once the process begins to stop. */
enum { RUN_AT_ONCE = 1, RUN_UNTIL_STOP = 2 };
/* periodic_start() in the cloud's env. */
int cloud_job(struct cloud *cloud, struct periodic *periodic, const char *name, WAITS int (*run)(void *ctx), void *ctx, int32_t interval_ms,
              unsigned flags);
/* A job that nobody waits for. It gets the cloud as its context, and ends when the process begins to stop. */
int cloud_every(struct cloud *cloud, const char *name, WAITS int (*run)(void *cloud), int32_t interval_ms, unsigned flags);
static inline bool cloud_on_control_loop(const struct cloud *cloud) { return task_sched() == cloud->env->sched; }
static inline int cloud_store_error(struct error *err, int rc) { return error_set(err, rc, "control store: %s", error_text(rc)); }
static inline int64_t cloud_wall_s(const struct cloud *cloud) { return env_wall(cloud->env) / NS_PER_S; }
static inline int64_t cloud_deadline(const struct cloud *cloud, int64_t ms) { return env_now(cloud->env) + ms * NS_PER_MS; }

/* Ids from here on are those of successors (cloud_restart.c). Ids of rows' clients are below 1 << 20. */
enum { TWIN_FIRST = 1 << 19 };

/* cloud_plan.c */
const char *cloud_node_address(const struct cloud_plan *plan, uint32_t id);   /* Of its RPC; NULL: not known. */
uint32_t   cloud_node_of(uint32_t rpc_id);
const struct node_view *cloud_node_view(const struct cloud *cloud, uint32_t id);   /* The failure detector's; NULL: not in the plan. */
uint32_t   cloud_drive_count(const struct cloud_plan *plan, uint32_t node);   /* Without those that have left. */
const char *cloud_host_name(struct cloud *cloud);
const struct cloud_device *cloud_find_device(const struct cloud *cloud, uint16_t id);   /* In the plan; NULL: none has that id. */
bool cloud_drive_gone(const struct cloud *cloud, uint16_t id);   /* Was it removed or replaced? Also if it is not in the plan. */
/* A text file in the data directory, mode 0600, replaced whole. */
WAITS int cloud_write_file(struct cloud *cloud, const char *name, const char *text, struct error *err);
enum { CLOUD_FILE_BYTES_MAX = 16 * 1024 * 1024 };
WAITS int cloud_read_file(const struct cloud *cloud, const char *name, uint8_t **ret_bytes, size_t *ret_size);   /* To free(). */

/* cluster_nodes.c: the failure detector. */
/* Asks its node now whether it is in service. One that does not answer counts as down. */
WAITS bool cloud_device_ask(struct cloud *cloud, const struct cloud_device *device);
int        cloud_devices_watch(struct cloud *cloud);
int        cloud_devices_watch_node(struct cloud *cloud, uint32_t place);   /* One that came later. */
const char *cloud_device_failure(const struct cloud *cloud, uint32_t place);   /* Why it is out, until the next wait; "": not known. */

/* cloud_loops.c, in the order of the start. */
int        cloud_loops_new(struct cloud *cloud, struct error *err);
int        cloud_loops_serve(struct cloud *cloud);   /* Their ends of the RPC, and storage services. */
int        cloud_loops_connect(struct cloud *cloud);
void       cloud_loops_free(struct cloud *cloud);    /* What they have; after loops_halt(). */
/* Runs fn(loop, arg) on each loop in turn, the control loop first, until one fails. */
WAITS int  cloud_on_loops(struct cloud *cloud, int (*fn)(struct cloud_loop *loop, void *arg), void *arg);
struct cloud_loop *cloud_loop_for_drive(struct cloud *cloud);
const struct ring *cloud_loop_index_ring(void *loop, uint8_t replicas);

/* cloud_rings.c: reads the rings from the control store, after the control role made those that are missing, and follows them. */
WAITS int cloud_rings_load(struct cloud *cloud, struct error *err);
void      cloud_rings_done(struct cloud *cloud);
const struct ring *cloud_index_ring(void *cloud, uint8_t replicas);
const struct ring *cloud_first_index_ring(void *cloud, uint8_t replicas);   /* NULL also for one that came with an added policy. */
/* Loads the rings of a policy that was added, and appends it to the plan. */
WAITS int cloud_rings_add_policy(struct cloud *cloud, const struct policy *policy, struct error *err);
struct builder;
struct ring_recipe {
    char     name[96];
    unsigned replicas;
    uint64_t seed;
    bool     index;
};
struct ring_recipe cloud_ring_recipe(const struct policy *policy, bool index);
/* The file of a new ring, to free(): of the devices of 'like', or with NULL of the plan's. */
int cloud_ring_make(const struct cloud_plan *plan, const struct builder *like, const struct ring_recipe *recipe, uint8_t **ret_data,
                    size_t *ret_size, struct error *err);
struct named_ring {
    char         name[96];
    struct ring *ring;     /* Borrowed until the next wait. */
    uint8_t      losses;   /* Replicas that a partition can do without. */
    bool         empty;    /* Of a removed policy. */
    bool         index;    /* Of rows, not of blobs. */
};
/* The rings that are loaded, by number: object rings, then index rings. False behind the last. */
bool cloud_ring_at(const struct cloud *cloud, uint32_t number, struct named_ring *ret);
/* As rings list it; its name is made in 'name'. */
enum { DEVICE_NAME_BYTES = 16 };
struct ring_device cloud_ring_device(const struct cloud_device *device, char name[DEVICE_NAME_BYTES]);
enum { CLOUD_PART_POWER_MAX = 20 };                /* Of one that is stored in pieces. */

/* Records of the control store below a prefix: each as it is, then each change, for as long as the process runs. */
struct following {
    struct cloud *cloud;
    const char   *prefix;
    void        (*anew)(struct cloud *cloud);   /* All records are about to come; what is not among them is gone. May be NULL. */
    void        (*take)(struct cloud *cloud, const struct control_entry *entry, bool deleted);
};
int cloud_follow(struct following following);

#endif
