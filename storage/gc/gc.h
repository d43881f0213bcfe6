/* storage/gc/gc.h - background work of the rows on a node's devices. Each is
 * visible by counters, and safe to kill at any moment.
 *
 *   garbage   blobs (and groups of parts) that a replaced value named: a linearizable read of their
 *             row decides; only what it does not name is deleted, everywhere
 *   expiry    rows whose time has come are handed to the object service
 *   purge     tombstones that every replica holds go, behind a raised floor
 *   repair    shards whose replicas differ are walked, and what a replica
 *             missed while it was away is given to it
 *   orphans   blobs that no row names and none will (their PUT died, or they came
 *             back after a crash, since deletions are not journaled) are found by
 *             walking each device's index: see gc_orphan.c
 *   pieces    shards that are large or busy are divided, and joined when they shrink: see gc_pieces.c
 *   shares    blobs that copies use stay until the last copy is gone: see gc_share.c
 *   strays    rows beside an object's that a writer has left which died: see gc_stray.c */
#ifndef STORAGE_GC_H
#define STORAGE_GC_H

#include "storage/blob/blob.h"
#include "storage/blob/blob_store.h"
#include "storage/device/device.h"

enum {
    GC_TICK_MS = 1000,
    GC_GRACE_MS = 5 * 60 * 1000,        /* A replaced blob stays for readers that began before. */
    GC_GRACE_FULL_MS = 10 * 1000,       /* When the device is full, room comes first. */
    GC_PURGE_AGE_MS = 60 * 60 * 1000,   /* A tombstone younger than this stays: repair has time to spread it. */
    GC_REPAIR_MS = 30 * 1000,           /* Between two comparisons of all shards, and two tries of an entry. */
    GC_ORPHAN_AGE_MS = 60 * 60 * 1000,  /* A blob younger than this is not looked at: most writers are done by then. */
    GC_ORPHAN_SETTLE_MS = 2 * 60 * 1000,   /* A writer's last messages arrive or are lost within this: RPC gives a silent
                                              connection up after 15 s, and a device that answers late has served by then. */
    GC_ORPHAN_PASS_MS = 60 * 60 * 1000, /* Between two walks over a device. */
    GC_ORPHAN_BATCH = 64,               /* Blobs looked at in one step; of old ones, a step in each tick. */
    GC_ORPHAN_YOUNG_MS = 24 * 3600 * 1000,   /* Younger ones are looked at as fast as clients write them. */
    GC_STRAY_AGE_MS = 60 * 60 * 1000,   /* A hidden row that changed since is not looked at: most writers are done by then. */
    GC_STRAY_PASS_MS = 60 * 60 * 1000,  /* Between two walks over a device. */
    GC_STRAY_BATCH = 16,                /* Hidden rows looked at in one tick on one device. */
    GC_PIECE_STEP = 500,                /* Rows that are copied to another piece at a time. */
    GC_BATCH = 256,                     /* Entries that are worked on together. */
    GC_HURRIED_BATCHES = 8,             /* Batches at once when space is short or the backlog rises. */
    GC_WIDTH = 16,                      /* Entries of a batch at once, of those that can't be done in bulk. */
    GC_BACKLOG_KINDS = 4,
    GC_DEVICES_MAX = 256
};

struct gc;

/* What the bits of device->gc_growing stand for. */
extern const char *const gc_backlog_names[GC_BACKLOG_KINDS];

/* What one piece of a shard may have before it is divided. */
struct gc_piece_limits {
    uint64_t rows;         /* 0: nothing is divided or joined now. */
    uint32_t requests_s;   /* At one replica; 0: any number. */
    bool     grows;        /* 'rows' rises once a shard has more pieces than the drives can keep apart. */
};

struct gc_options {
    struct rpc         *rpc;
    struct hlc         *hlc;
    struct row_client  *rows;
    struct blob_client *blobs;    /* NULL: garbage stays. */
    void               *ctx;
    /* The index ring with that many replicas; borrowed until the next wait. NULL: not known now. */
    const struct ring *(*index_ring)(void *ctx, uint32_t replicas);
    /* A row is due: delete it iff its ballot is still this one. NULL: a tombstone is written here. */
    WAITS int (*expire)(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot);
    /* Would 'expire' only write a tombstone, for every row of the shard? Then it sets the configuration that this holds under. NULL: no. */
    WAITS bool (*expires_plainly)(void *ctx, struct shard *io_shard, int64_t deadline);
    /* Does some row name this extent (a blob, or a group)? 'name': the row that named it, or was to. Reads linearizably.
     * For a blob it must ask just the row's 'owner' and then that one's 'heirs', which is what is done in bulk when both are given.
     * NULL: only that row is asked (and a group counts as named). */
    WAITS int (*named)(void *ctx, const struct shard *shard, struct slice name, const Rs__Extent *extent,
                       int64_t deadline, bool *ret_named);
    /* A blob that a row was to name may be named by other rows of the shard later (a version that is no longer
     * current): the names of all of them begin with the prefix written to 'prefix'. 0: there are none. NULL: never.
     * Whoever moves a blob between such rows lets the new one name it before the old one stops. */
    size_t (*heirs)(void *ctx, struct slice name, uint8_t prefix[ROW_NAME_MAX]);
    /* The other way round: the row that the blobs of this one were written for; a part of 'name'. NULL: itself. */
    struct slice (*owner)(void *ctx, struct slice name);
    /* Are this row's blobs written within seconds, and deleted as fast as clients write? A device that was away then
     * returns with many that are garbage. NULL: no row's are. */
    bool (*churns)(struct slice name);
    /* A hidden row that has been the same for stray_age_ms: removes or mends it, if a writer that died has left it so. NULL:
     * they stay. */
    WAITS int (*stray)(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot, int64_t deadline);
    struct gc_piece_limits (*piece_limits)(void *ctx);   /* NULL: shards are never divided. */
    uint32_t            piece_step;   /* 0: GC_PIECE_STEP. */
    uint32_t            grace_ms, purge_age_ms, repair_ms;   /* 0: the defaults above. */
    uint32_t            orphan_age_ms, orphan_settle_ms, orphan_pass_ms, stray_age_ms, stray_pass_ms;   /* As well. */
    bool                manual;   /* No task: gc_run() is called by hand (tests). */
};

int  gc_new(const struct gc_options *options, struct gc **ret_gc);
int  gc_add(struct gc *gc, struct device *device);   /* Borrowed; skipped while out of service. -E_LIMIT, or why its task can't start. */
/* Ends the tasks before the devices are closed. Accepts NULL. */
WAITS struct gc *gc_free(struct gc *gc);

/* Does some row name this blob, whose chunks say that the owner was to? One replica that does is enough. -EAGAIN: none of those
 * that answered does, but others may. -EBUSY: the row churns, and its replicas disagree. An unnamed blob of such a row is
 * collected within minutes. */
WAITS int gc_blob_named(struct gc *gc, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner, bool *ret_named);

/* The same by the newest value among the replicas that answer: one that missed a deletion does not count. */
WAITS int gc_blob_current(struct gc *gc, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner, bool *ret_named);

/* One round of everything that is due, on every device. */
WAITS void gc_run(struct gc *gc);

#endif
