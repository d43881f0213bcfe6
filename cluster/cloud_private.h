/* cluster/cloud_private.h - the state of a process, and the functions on its plan, loops and rings. */
#ifndef CLUSTER_CLOUD_PRIVATE_H
#define CLUSTER_CLOUD_PRIVATE_H

#include <limits.h>

#include "base/hlc.h"
#include "base/loops.h"
#include "base/rpc.h"
#include "base/text.h"
#include "base/uuid.h"
#include "cluster/cloud.h"
#include "cluster/cluster.h"
#include "cluster/suspicion.h"
#include "cluster/public_vote.h"
#include "compute/image/glance.h"
#include "compute/network/agent/agent.h"
#include "compute/network/neutron.h"
#include "compute/server/nova.h"
#include "control/store.h"
#include "identity/identity.h"
#include "proxy/block/api/cinder.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/kms/kms.h"
#include "proxy/object/object.h"
#include "ring/ring.h"
#include "storage/blob/blob.h"
#include "storage/device/device.h"
#include "storage/gc/gc.h"
#include "storage/repair/mend.h"
#include "storage/device/pace.h"
#include "storage/row/row.h"
#include "storage/row/row_cache.h"
#include "storage/row/row_rings.h"
#include "storage/repair/quorum.h"
#include "storage/repair/scrub.h"

enum { CLOUD_INDEX_RINGS_MAX = 8 };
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
    struct control          *control;
    struct control          *etcd_store;     /* The same, if it is etcd and asked directly; or what gateway.c serves to this node itself. */
    const struct Rs__ClusterNode *members[NODE_ID_MAX + 1];   /* By id: access.h. */
    uint32_t                 last_member;    /* The highest of those ids. */
    const struct Rs__ClusterDevice *drive_records[RING_NONE + 1];   /* By id, also of drives that left: roster.h. */
    uint16_t                 last_in_slot[RING_NONE + 1];           /* By cloud_slot(): the newest replacement; 0: none. */
    uint32_t                 departures;     /* Of members in the plan. */
    bool                     members_known;  /* They were read. */
    struct rpc_credential    credential;     /* Of this node's certificate. */
    uint32_t                 next_roles;     /* That it has at its next start. */
    const char              *public_ca;      /* The cluster's CA file, if that has signed the certificate of the public APIs. */
    char                     public_address[IP_TEXT_MAX];      /* Of the cluster; "": none. */
    char                     certified_address[IP_TEXT_MAX];   /* The last one that was found in that certificate. */
    struct public_vote       public_vote;
    struct rpc_tcp          *tcp;            /* NULL in a cloud of one process. */
    struct rpc              *seat;           /* Of a proxy's successor: answers who calls the node. cloud_restart.c */
    struct rpc_tcp          *seat_tcp;

    /* Rings, the newest: borrowed until the next wait. */
    struct ring *object_ring[POLICIES_MAX];  /* By policy index. */
    struct {
        uint8_t      replicas;
        struct ring *ring;
    } index_ring[CLOUD_INDEX_RINGS_MAX];
    uint32_t     index_rings;
    struct row_rings *rings;                 /* The index rings, for rows. */

    struct storage_service *service;
    struct device          *device[CLOUD_DEVICES_MAX];   /* By place in the plan; NULL: elsewhere, or not opened. */
    struct cloud_loop      *device_loop[CLOUD_DEVICES_MAX];   /* Likewise: the one that it belongs to. */
    _Atomic bool            up[65536];                   /* By device id: in service as far as known here. */
    struct suspicion        suspicion;
    bool                    strict_writes;               /* As the blob client was told. */
    _Atomic bool            full[65536];                 /* Likewise: it takes no new data. */
    _Atomic uint64_t        free_bytes[65536], total_bytes[65536];   /* Likewise; 0: it has not told. */
    _Atomic bool            hard_disk[65536];            /* Likewise: drive_classes.h. */
    struct {
        uint64_t free_bytes, total_bytes, blob_bytes;
        uint64_t index_bytes;                            /* 0: its node does not tell. */
        uint64_t gc_backlog;                             /* These two as in struct device. */
        uint32_t gc_growing;
        uint64_t file_system;                            /* Also of devices here: file_system.h. */
        char     detected_class[DRIVE_CLASS_BYTES];      /* Likewise: drive_detect.h. */
    }                       room[CLOUD_DEVICES_MAX];     /* Of devices elsewhere, by place in the plan. */
    char                    out[CLOUD_DEVICES_MAX][ERROR_TEXT_MAX];   /* Why a device is not in service; "": it is, or nobody said. */
    struct disk_maintenance *disk_maintenance;           /* NULL: this node serves no virtual disks. */
    _Atomic bool            all_upgraded;                /* Every node was seen with NODE_LARGE_CHANGES, by any process. */
    struct node_view        view[CLOUD_NODES_MAX];       /* By place in the plan. */
    struct node_certificate certificate;                 /* The first to expire. */
    int64_t                 started_ms;                  /* By the wall clock. */

    struct wait_group      healing;                       /* What an operator says of mending and scrubbing is followed: healing.h. */
    struct task           *healing_task[3];
    struct quorum_loss     unavailable;                   /* As this node's devices counted last. */
    bool                   healing_ends, healing_known;
    bool                   declared_lost[65536];          /* By device id: recover.h. */
    uint64_t               repair_start, scrub_start;
    int                    replace_said;                  /* Why a new drive is not in the rings, as it was logged. */
    struct row_mover      *mover[CLOUD_DEVICES_MAX];      /* By place in the plan. */
    struct steward        *steward;
    struct task           *judge;                         /* Looks whether blobs have followed; cloud_motion.c. */
    struct task           *rebuilder;                     /* rebuild.h */
    struct wait_group      motion;
    bool                   motion_ends;
    int64_t                operable_since;                /* By env_now(). */
    _Atomic bool           moves_paused;                  /* By an operator... */
    _Atomic uint64_t       moves_limit;                   /* ...who wants no more bytes a second copied to a device; 0: he said nothing. */
    uint64_t               moves_step;    /* Of weights, in one round; 0: all at once. */

    struct row_client     *rows;
    struct blob_client    *blobs;
    struct blob_cache     *object_cache;
    struct blob_directory  directory;
    struct barrier        *barrier;       /* Of a proxy in a cluster; else NULL. */
    struct identity       *identity;
    struct object_service *objects;
    struct event_queues   *events;        /* On proxies and storage nodes. */
    struct disk_service   *disks;
    struct nbd_server     *nbd;
    struct crypt_keys     *object_keys;   /* Of the proxy: master keys of encrypted objects. */
    struct kms            *kms;           /* Of the proxy. */
    struct targets        *targets;       /* Likewise. */
    struct http_server    *http[RANKS];   /* NULL: this process has no such server. */
    struct http_server    *operator_;     /* operator.h */
    struct http_server    *admin_api;     /* Reached through the dashboard's port. */
    struct health         *health;
    struct http_server    *join;          /* cluster_join.c */
    struct tls            *join_tls;
    pid_t                  etcd;          /* This node's member; 0: none. */
    bool                   operable;      /* Devices and rings are there. */
    bool                   storage_seen;
    bool                   watching;      /* Other nodes are asked how they are. */
    int                  (*drive_added)(struct cloud *cloud, uint32_t place);   /* Told of a drive that this node gets while it serves. */
    uint32_t               machines;      /* The first rings wait for so many. */
    struct cinder         *cinder;        /* Of the proxy. */
    struct glance         *glance;        /* Likewise. */
    struct neutron        *neutron;
    struct network_agent  *network_agent;   /* NULL: this host makes no networks. */
    char                   host[HOST_NAME_MAX + 1];   /* Of agents: this machine's name. */
    char                   tunnel_ip[IP_TEXT_MAX];    /* "": this is the only host. */
    struct error           no_compute;      /* Why servers cannot run here. */
    bool                   compute_stopping;
    atomic_bool            force_stop;      /* A second signal came: guests are not waited for. */
    const struct Rs__ClusterSettings *settings;   /* NULL: members are not stored. */
    struct nova           *nova;
    struct recovery       *recovery;
    const char            *metadata_secret;
    struct placement      *placement;
    struct octavia        *octavia;
    struct barbican       *barbican;
    struct s3             *s3;              /* NULL: no proxy role. */
    struct aws            *aws;             /* Likewise. */
    struct tls            *tls;
    struct tls            *nbd_tls;       /* With certificates of clients; NULL: none are asked for. */
    struct tls            *rpc_server_tls, *rpc_client_tls;   /* Between nodes; NULL: plain TCP. */
    char                  *admin_password, *demo_password;   /* Of a fresh cloud; NULL once users exist. */
    struct arena           arena;
    bool                   ready, stopping;
    atomic_bool            alone;         /* A proxy that reaches neither the control store nor most storage nodes: readiness.h. */
    atomic_bool            behind;        /* One that does not reach the store while others do. */
    bool                   restarting, succeeded;   /* SIGUSR2 came; the next process serves. */
    bool                   again;         /* This one becomes the next when it has ended in order. */
    int                    status;
};

/* Ids from here on are those of successors (cloud_restart.c). Ids of rows' clients are below 1 << 20. */
enum { TWIN_FIRST = 1 << 19 };

/* cloud_plan.c */
const char *cloud_node_address(const struct cloud_plan *plan, uint32_t id);   /* Of its RPC; NULL: not known. */
uint32_t   cloud_node_of(uint32_t rpc_id);
const char *cloud_host_name(struct cloud *cloud);
const struct cloud_device *cloud_find_device(const struct cloud *cloud, uint16_t id);   /* In the plan; NULL: none has that id. */
bool cloud_drive_gone(const struct cloud *cloud, uint16_t id);   /* Was it removed or replaced? Also if it is not in the plan. */
/* A text file in the data directory, mode 0600, replaced whole. */
WAITS int cloud_write_file(struct cloud *cloud, const char *name, const char *text, struct error *err);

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
};
/* The rings that are loaded, by number: object rings, then index rings. False behind the last. */
bool cloud_ring_at(const struct cloud *cloud, uint32_t number, struct named_ring *ret);
/* As rings list it; its name is made in 'name'. */
enum { DEVICE_NAME_BYTES = 16 };
struct ring_device cloud_ring_device(const struct cloud_device *device, char name[DEVICE_NAME_BYTES]);
uint8_t cloud_part_power_max(unsigned replicas);   /* Of a ring that fits one transaction while all its partitions move. */
enum { CLOUD_PART_POWER_MAX = 20 };                /* Of one that is stored in pieces. */

/* Records of the control store below a prefix: each as it is, then each change, for as long as the process runs. */
struct following {
    struct cloud *cloud;
    const char   *prefix;
    void        (*anew)(struct cloud *cloud);   /* All records are about to come; what is not among them is gone. May be NULL. */
    void        (*take)(struct cloud *cloud, const struct control_entry *entry, bool deleted);
};
int cloud_follow(struct following *following);   /* Borrowed for ever. */

#endif
