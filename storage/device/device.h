/* storage/device/device.h - one drive: a directory with an identity, a journal, an
 * index and volume files.
 *
 *   DIR/device.id      identity (cluster, device uuid, format); checksummed
 *   DIR/journal/       rows' write-ahead log           (storage/device/journal.h)
 *   DIR/index/         RocksDB without WAL             (storage/device/kv.h)
 *   DIR/volumes/       blobs, append-only              (storage/blob/volume.h)
 *   DIR/disks/         logs of virtual disks, if any   (storage/disk_log/disk_log.h)
 *   DIR/ballast        space for emergencies           (storage/device/device_space.c)
 *
 *   STARTING -- replayed, scanned --> IN_SERVICE -- fault, or directory gone --> FAILED (final until restart)
 *                                       ^   |
 *                         answers again |   v  no answer for DEVICE_HANG_MS
 *                                        HUNG
 *
 * A failed write, sync or checksum of the device's own structures, or the
 * disappearance of its directory, takes it out of service with one error line;
 * nothing is retried on dirty pages.
 *
 * As free space falls, writes stop in stages, so that deletes always have room:
 *   below the reserve   'full': no new blobs, and no rows with inline data; the journal of virtual
 *                       disks grows only for discards, and for the batches before them
 *   below a half of it  blobs that were begun stop, too
 *   below a quarter     'exhausted': only tombstones, and rows without data that other replicas have */
#ifndef STORAGE_DEVICE_H
#define STORAGE_DEVICE_H

#include "base/hlc.h"
#include "base/rpc.h"
#include "storage/device/journal.h"
#include "storage/device/kv.h"

struct row_memory;
struct row_rings;

enum device_state { DEVICE_STARTING, DEVICE_IN_SERVICE, DEVICE_FAILED, DEVICE_HUNG };
enum {
    DEVICE_CHECK_MS = 1000,     /* How often identity and free space are looked at. */
    DEVICE_PROBE_MS = 5000,     /* How often a test write is made. */
    DEVICE_HANG_MS = 10000,     /* A system call that takes longer takes the device out of service. */
    DEVICE_WAITING_MAX = 1024   /* Operations of one class that wait for its I/O queue; further requests get -E_OVERLOAD. */
};

struct device_options {
    uint16_t                 id;            /* As in the rings. */
    const char              *path;
    uint64_t                 cluster_id;
    const struct kv_backend *backend;       /* NULL: kv_rocks. */
    uint64_t                 journal_segment_bytes;   /* 0: default. */
    uint32_t                 journal_segments;
    uint64_t                 disk_segment_bytes;      /* The same for the journal of virtual disks. */
    uint32_t                 disk_segments;
    uint64_t                 volume_bytes;  /* Size of a volume file; 0: 1 GiB. */
    uint32_t                 drives;        /* Of the process, which share its memory budget; 0: one. */
    struct row_memory       *row_memory;    /* Where hot rows are kept, shared by devices; NULL: its own, smaller. */
    struct row_rings        *rings;         /* Index rings whose epochs requests are held to; NULL: they are not. */
    uint64_t                 reserve_bytes; /* Kept free for the index and the journals; 0: device_default_reserve(). */
};

struct row_store;
struct blob_store;
struct disk_log;

struct device {
    struct env        *env;
    struct hlc        *hlc;
    uint16_t           id;
    char               path[ENV_PATH_MAX];
    _Atomic enum device_state state;              /* Any loop may read the atomic members. */
    char               failure[ERROR_TEXT_MAX];   /* Why it is out of service. */
    _Atomic bool       full;                      /* Below the reserve: accepts answer -ENOSPC. */
    bool               exhausted;                 /* Below a quarter of it. */
    _Atomic uint64_t   free_bytes, total_bytes;
    _Atomic uint64_t   gc_backlog;                /* Entries that garbage collection is late with, ... */
    _Atomic uint32_t   gc_growing;                /* ... and a bit for each kind of them that keeps growing (storage/gc/gc.h). */
    uint64_t           reserve_bytes;
    int64_t            short_until;               /* See device_space_short(). */
    struct file       *ballast;                   /* NULL: there was no room for it yet. */
    uint64_t           ballast_bytes;
    struct io_queue   *queue;
    struct rpc        *rpc;                       /* That serves it; borrowed, may be NULL. */
    struct kv         *kv;
    struct row_rings  *rings;                     /* Borrowed; may be NULL. */
    struct row_store  *rows;
    struct blob_store *blobs;
    struct disk_log   *disk_log;
    uint8_t            uuid[16];
    bool               counted;                   /* What the gauges include of this device. */
    uint64_t           counted_free;
    void              *private_;                  /* device.c's. */
};

/* Creates the structures when the directory is empty (or missing); otherwise
 * checks the identity, replays and scans. Starts the device's tasks. */
WAITS int device_open(struct env *env, struct hlc *hlc, const struct device_options *options,
                      struct device **ret_device, struct error *err);
/* Whose drive is mounted there? -ENOENT: nobody's; -E_CORRUPT, -E_TOO_NEW. */
WAITS int device_identify(struct env *env, const char *directory, uint64_t *ret_cluster, uint16_t *ret_id);
WAITS struct device *device_close(struct device *device);   /* Flushes, so that the next start is quick. */
/* Takes the device out of service, once; 'why' goes to the log. */
void device_fail(struct device *device, int code, const char *why);
void device_update_gauges(struct device *device);   /* After a change of 'state' or 'free_bytes'. */

/* --- Free space (device_space.c). --- */
uint64_t  device_default_reserve(uint64_t total_bytes);   /* 5%, within 32 to 256 MiB; at most a quarter. */
uint64_t  device_room(uint64_t free_bytes, uint64_t reserve_bytes);   /* What it takes before it is full, or stays so. */
WAITS int device_space_refresh(struct device *device);    /* Updates 'free_bytes', 'full' and 'exhausted'. */
WAITS int device_space_check(struct device *device);      /* That, and releases or restores the ballast. */
void      device_space_used(struct device *device, uint64_t bytes);   /* Counts a write until the next refresh. */
WAITS int device_probe(struct device *device);            /* A small synced write. */
/* Is it nearly full, or was it lately? Then every dead byte counts. */
static inline bool device_space_short(const struct device *device)
{
    return device->full || env_now(device->env) < device->short_until;
}

/* --- The storage role of a node: its devices, served over RPC (proto/storage.proto, storage/node/service.c). --- */
struct storage_service;
int  storage_service_new(struct rpc *rpc, struct hlc *hlc, struct storage_service **ret_service);
struct blob_directory;
/* It then waits for no drive that is out of service, when it passes a chunk on. Borrows the directory. */
void storage_service_follow(struct storage_service *service, const struct blob_directory *directory);
/* Makes it the service of a further loop, and its rpc an end of the first one's: calls go to the loop that has their device. */
void storage_service_join(struct storage_service *service, struct storage_service *first);
/* On the control loop, whichever has the device. Borrowed. -E_LIMIT, -EEXIST. */
int  storage_service_add(struct storage_service *service, struct device *device);
void storage_service_remove(struct storage_service *service, struct device *device);   /* Likewise. */
struct device *storage_service_device(struct storage_service *service, uint16_t id);   /* NULL: not on this loop. */
const struct device *storage_service_anywhere(const struct storage_service *service, uint16_t id);   /* NULL: not in this process. */
int32_t storage_request_device(const struct rpc_request *request);   /* The device that it is for; -1: none. */
struct storage_service *storage_service_free(struct storage_service *service);

/* RPC method numbers of the storage role. */
enum storage_method {
    METHOD_ROW_READ = 1, METHOD_ROW_ACCEPT, METHOD_ROW_PREPARE, METHOD_ROW_RANGE, METHOD_ROW_PURGE,
    METHOD_SHARD_STATS, METHOD_ROW_SHARDS, METHOD_ROW_TURN,
    METHOD_ROW_PROBE, METHOD_ROW_STEP, METHOD_RECLAIM,   /* storage/node/bulk_service.c */
    METHOD_LOST_LIST = 12,           /* admin/lost.c */
    METHOD_BLOB_WRITE = 16, METHOD_BLOB_SYNC, METHOD_BLOB_READ, METHOD_BLOB_DELETE, METHOD_BLOB_STAT,
    METHOD_BLOB_FLOOR, METHOD_BLOB_HAVE, METHOD_BLOB_FORWARD, METHOD_BLOB_PIN,
    METHOD_DEVICE_STATUS = 32, METHOD_NODE_STATUS, METHOD_HEALING_STATUS,   /* Not of devices: cluster/cluster_nodes.c, cluster/drives/healing.c. */
    METHOD_PUBLIC_CLAIM = 38,        /* cluster/public_vote.h */
    METHOD_PROXY_FAILURES = 39,      /* admin/health/health_requests.c */
    METHOD_DISK_LOG_OPEN = 40, METHOD_DISK_LOG_APPEND, METHOD_DISK_LOG_READ, METHOD_DISK_LOG_TRIM, METHOD_DISK_LOG_DROP,
    METHOD_DISK_ASK = 48,            /* Of processes that may have a virtual disk open (proxy/block). */
    METHOD_SEGMENTS_NEEDED = 52,     /* Of proxies, by storage nodes (admin/segments_needed.c). */
    METHOD_POLICY_USE = 54,          /* By proxies (admin/policy_use.c). */
    METHOD_SERVER_ASK = 56,          /* Of hosts of servers (compute/server/tell.c). */
    METHOD_HOST_STEP,                /* Of proxies, by compute hosts that are none (compute/server/life/delegate.c). */
    METHOD_HOST_VOUCH,               /* Between compute hosts (compute/server/life/lease.c). */
    METHOD_SHARE_FREEZE,             /* Of hosts of shares (compute/share/disks.c). */
    METHOD_NODE_CERTIFY = 60,        /* cluster/members/certificates.h */
    METHOD_NODE_CALL = 62,           /* admin/api/node_calls.c */
    /* A new method needs a line in cluster/members/access.c, which says who may call it. */
    METHOD_CONTROL_FIRST = 64, METHOD_IDENTITY_FIRST = 96
};

#endif
