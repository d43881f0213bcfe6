/* storage/gc/gc_private.h - what the files of storage/gc share. */
#ifndef STORAGE_GC_PRIVATE_H
#define STORAGE_GC_PRIVATE_H

#include "base/schedule/flow.h"
#include "storage/blob/blob_delete.h"
#include "storage/gc/gc_walk.h"
#include "storage/gc/gc.h"
#include "storage/row/row_sync.h"

enum { GC_CALL_MS = 10000 /* Deadline of one row's work. */, GC_SHARDS_A_TICK = 256 };
enum { GC_DOOMED_MS = 5000, GC_DOOMED_MAX = 512 * GC_ORPHAN_BATCH };
enum { GC_REPORTED_MAX = 512 * GC_ORPHAN_BATCH, GC_REPORTED_TRIES = 4 };   /* Past either, the walk finds the blob. */

struct gc_reported {
    uint8_t  id[BLOB_ID_BYTES];
    int64_t  at;
    uint32_t tries;
};
enum { GC_REST_MIN_US = 500, GC_TREND_SAMPLES = 12, GC_KEY_DEFERRED = 'w' };

/* Each has a task of its own on every device, so that none holds up another. The first ones have a backlog: as in gc_backlog_names. */
enum gc_job { GC_EXPIRY, GC_GARBAGE, GC_DEFERRED, GC_PURGE, GC_REPAIR, GC_SHARDS, GC_ORPHANS, GC_BACKLOG, GC_JOBS };

/* Where the work on an index goes on (gc_queue.c). */
struct gc_queue {
    struct row_key next;                  /* Size 0: between two passes. */
    uint64_t       from_ms, before_ms;    /* The times of the entries that this pass takes. */
    bool           full;
    int64_t        next_at, full_at;      /* No pass before, and no full one. */
    int64_t        vain_ns;               /* Of this pass, spent on entries that it left alone. */
    uint64_t       failures;
    uint64_t       front, front_before;   /* Hash of the first entry that another replica is late with: in this full pass, and the last. */
};

/* The last counts of one backlog, the oldest first. */
struct gc_trend {
    uint64_t sample[GC_TREND_SAMPLES];
    uint32_t samples;
    bool     growing;
    bool     hurried;
    uint64_t calm_level;   /* At which that ends. */
};

struct gc_doomed {
    uint8_t id[BLOB_ID_BYTES];
    int64_t at;
};

/* Where a walk over a device's shards goes on. */
struct gc_walk {
    uint8_t next[SHARD_ID_BYTES];
    int64_t at;               /* Not before. */
    uint8_t pass;             /* Counts on, and wraps. */
};

/* What repair remembers of a shard whose replicas are not level, or not all there (gc_repair.c). */
enum { GC_LAGGING_SHARDS = 256, GC_LOG_ENTRIES_MIN = 1000 * 1000 };
struct gc_lag {
    uint8_t  id[SHARD_ID_BYTES];
    int64_t  until;           /* From then on the slot is free. */
    uint64_t lives;           /* Of the replicas that this is about. */
    struct row_sync_cursor cursor;
    uint64_t difference;      /* Between their hashes, ... */
    uint32_t sightings;       /* ... and in how many passes it was the same. */
    uint32_t rest;            /* Passes until a gap in the logs earns another walk. */
};
struct gc_spared {
    uint8_t  id[SHARD_ID_BYTES];
    uint64_t lives;           /* As in the comparison before that walk. */
    uint32_t passes;          /* That leave it alone. 0: a free slot. */
};

/* A piece whose split or merge has failed (gc_pieces.c). */
enum { GC_PAUSES = 16 };
struct gc_pause {
    uint8_t  id[SHARD_ID_BYTES];
    uint32_t failures;
    int64_t  until;
};

struct gc_device {
    struct device *device;
    struct gc_queue queue;
    struct gc_walk repair;
    struct gc_lag  lag[GC_LAGGING_SHARDS];
    uint64_t       pass_began_ms, changed_ms;   /* By the wall clock: this pass of repair, and the one before. */
    bool           compared_logs;               /* The one before could use accept logs. */
    uint8_t        failing[SHARD_ID_BYTES];     /* The shard whose failed repairs health hears of, ... */
    int64_t        failing_until;               /* ... up to this time. */
    int64_t        count_at, orphan_at;         /* Not before. */
    uint8_t        orphan_next[BLOB_ID_BYTES];
    uint32_t       orphans;                     /* Deleted in this walk. */
    bool           orphan_partial;              /* This walk began at 'orphan_open', ... */
    uint8_t        orphan_open[BLOB_ID_BYTES];  /* ... the first blob that the walk before could not decide, or its end. */
    bool           orphan_undecided;            /* This walk has met such a blob. */
    uint32_t       orphan_batches;              /* Full ones, of this walk. */
    int64_t        orphan_all_at;               /* From then on the next walk looks at all blobs. */
    bool           orphan_loaded;               /* 'orphan_next', from the index. */
    bool           orphan_again;                /* The next walk is due as soon as answers have settled. */
    struct gc_doomed *doomed;                   /* GC_DOOMED_MAX orphans, until a read that has just begun has pinned them. */
    uint32_t       doomed_first, doomed_count;
    struct gc_reported *reported;               /* GC_REPORTED_MAX blobs that repair found unnamed, in the order of their turns. */
    uint32_t       reported_first, reported_count;
    int64_t        reported_ask_at;             /* Their writer, not before. */
    int64_t        stray_at;
    struct row_key stray_next;                  /* Size 0: from the start. */
    uint32_t       stray_turn;                  /* Walks so far: which replica asks. */
    struct gc_focus focus;
    struct gc_pause pause[GC_PAUSES];
    bool           sharding;                    /* This pass has met a move, or a split that awaits its turn: the next pass follows at once. */
};

/* What a node said of its blobs' writers. An answer counts once it is as old as the settle time. */
struct gc_writer {
    uint32_t          node;                     /* 0: a free slot. */
    bool              answers;
    struct blob_floor settled, newer;
    int64_t           newer_at;
    uint64_t          batch;                    /* Asked in this batch. */
};
enum { GC_WRITERS_MAX = 1024 };

/* The one that gc_new() returns has no device itself. It has a worker for each job on each device, so that a slow drive holds up no other. */
struct gc {
    struct gc_options o;
    bool            (*is_ring_limited)(void *ctx);   /* NULL: never. */
    uint64_t          log_entries_min;          /* An accept log is kept up to this length, also of a smaller shard. */
    struct env       *env;
    struct gc_device  device;
    enum gc_job       job;
    struct gc        *drive;                    /* The first worker of its device, ... */
    struct gc_trend   trend[GC_BACKLOG_KINDS];  /* ... which keeps these for all. */
    struct blob_deleter deleter;
    struct gc        *worker[GC_DEVICES_MAX * GC_JOBS];
    uint32_t          count;
    struct ring      *ring[RING_SET_MAX + 1];   /* By replicas: as this round met them first. */
    bool              running, stopping;
    uint64_t          orphan_batch;
    struct gc_writer  writer[GC_WRITERS_MAX];
    struct task      *task, *closer;
};

static inline int64_t gc_deadline(const struct gc *gc) { return env_now(gc->env) + GC_CALL_MS * NS_PER_MS; }
uint64_t gc_wall_ms(const struct gc *gc);
/* The one place where the clock says what is due: whatever dates from before the result is at least that old. 0: nothing is. */
uint64_t gc_due_before(const struct gc *gc, uint64_t age_ms);
/* What has been due for longer than this is backlog. */
static inline uint32_t gc_slack_ms(const struct gc *gc) { return gc->o.grace_ms / 5 * 2 + 2 * GC_TICK_MS; }
bool     gc_hurried(const struct gc *gc);   /* Space is short or its backlog rises, so it is bulk work. */
bool     gc_device_up(const struct gc *gc, uint16_t device);
/* Calls fn(arg, 0 .. count - 1), up to 'width' at a time; fewer when cancelled. */
typedef void gc_each_fn(void *arg, uint32_t at);
WAITS void gc_each(struct gc *gc, uint32_t count, uint32_t width, gc_each_fn *fn, void *arg);
void     gc_forget_rings(struct gc *gc);
/* The shard with its ring, which lasts until gc_forget_rings(); false: the ring is not known now. */
bool gc_shard(struct gc *gc, const uint8_t *id, uint32_t replicas, struct shard *ret_shard);
/* As gc_shard(), for work on just these replicas. When the shard is in pieces, that goes by its configuration, and '*ret_division' tells which
 * rows are theirs: a reference; else NULL. 'fresh': the configuration is read, not remembered. */
struct row_division;
WAITS int gc_place(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas, bool fresh, struct shard *ret_place,
                   struct row_division **ret_division);
/* As gc_shard(), but of a piece the shard that it belongs to: the rooms above know no other. -EAGAIN: it can't be told now. */
WAITS int gc_root(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas, struct shard *ret_root);
/* The device's place among the shard's replicas; ROW_REPLICAS_MAX: it holds none (any more). */
uint8_t gc_slot(const struct shard *shard, uint16_t device);

/* Copies up to 'limit' index entries of [from, to) for work that waits. */
struct gc_entry {
    struct slice key, value;
};
WAITS int gc_entries(struct device *device, struct slice from, struct slice to, uint32_t limit, struct arena *arena,
                     struct gc_entry **ret_entries, uint32_t *ret_count);

/* An entry of the garbage, expiry or tombstone index. */
struct gc_item {
    struct slice  key, name;
    struct slice  extent;     /* Of garbage; packed. */
    uint8_t       shard[SHARD_ID_BYTES];
    uint32_t      replicas;
    struct ballot ballot;
    uint64_t      since_ms;   /* Due when this is gc_queue_age_ms() ago. */
    bool          done;
};
bool     gc_item_decode(enum gc_job job, struct slice key, struct slice value, struct gc_item *ret_item);
uint64_t gc_queue_age_ms(const struct gc *gc, enum gc_job job);
/* Keys among which are all entries with times in [from_ms, before_ms). */
void     gc_queue_range(enum gc_job job, uint64_t from_ms, uint64_t before_ms, struct row_key *ret_from, struct row_key *ret_to);
/* Gets up to GC_BATCH entries, and marks those that are done. */
typedef void gc_work_fn(struct gc *gc, struct gc_item *items, uint32_t count);
typedef void gc_single_fn(struct gc *gc, struct gc_item *item);
/* Works on the next entries that are due and this device's. Returns whether the pass goes on. */
WAITS bool gc_queue_step(struct gc *gc, gc_work_fn *work);
WAITS void gc_by_shard(struct gc *gc, struct gc_item *items, uint32_t count, gc_work_fn *work);   /* Sorts them; a call for each shard. */
WAITS void gc_singly(struct gc *gc, struct gc_item *items, uint32_t count, gc_single_fn *work);   /* For each that is not done. */

/* Notes the drives that have not confirmed the deletion. */
int  gc_defer(struct kv_batch *batch, const struct blob_deletion *deletion);
void gc_trend_add(struct gc_trend *trend, uint64_t backlog);
void gc_backlog_withdraw(struct gc *gc);   /* From the gauges. */

/* A visit that returns true has more to do: it ends the batch, and is the first of the next. */
typedef bool gc_visit_fn(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas);
/* Visits the next batch of the shards that a split or merge may concern; after the last one the walk rests (gc_walk.c). The caller has
 * entered the drive's rows. */
WAITS void gc_walk_active(struct gc *gc, struct gc_device *d, int64_t rest_ns, gc_visit_fn *visit);

/* Has a shard with so many live rows and this newest write been without any for longer than tombstones stay? */
bool gc_shard_is_dormant(const struct gc *gc, uint64_t rows, uint64_t newest_time);
WAITS int gc_shard_record(struct device *device, const uint8_t *id, struct shard_record *ret_record);
/* Erases the rows of a group that no row names. 0: there are none any more. */
WAITS int  gc_group(struct gc *gc, const struct shard *shard, const Rs__Extent *extent);

/* Is the writer of this blob or token gone, and does no row name it? False also when that can't be proved now. */
WAITS bool gc_is_orphan(struct gc *gc, const uint8_t *id, const struct blob_owner *owner);

/* Asked after the row 'owner' was found not to name the blob. */
WAITS int gc_blob_shared(struct gc *gc, struct slice owner, const Rs__Extent *extent, bool *ret_shared);
/* No row names this token any more. */
WAITS int gc_holder_leaves(struct gc *gc, const Rs__Extent *holder);
/* Removes the holders of a share row that are orphans. */
WAITS int gc_sweep_holders(struct gc *gc, const struct shard *shard, struct slice name);

/* One step of a job. True: there is more to do at once. */
WAITS bool gc_expiry(struct gc *gc);
WAITS bool gc_garbage(struct gc *gc);
WAITS bool gc_deferred(struct gc *gc);
WAITS bool gc_purge(struct gc *gc);
WAITS bool gc_backlog(struct gc *gc);
WAITS void gc_repair(struct gc *gc, struct gc_device *d);
WAITS bool gc_orphans(struct gc *gc, struct gc_device *d);
WAITS void gc_strays(struct gc *gc, struct gc_device *d);
WAITS void gc_pieces(struct gc *gc, struct gc_device *d);
/* In the shard's 'turn', level replicas have their logs looked at too, also those that the first may not know of. */
WAITS void gc_repair_shard(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas, bool turn);
/* Bits: the replicas whose differences are left to the mover. */
uint32_t gc_find_limited(const struct gc *gc, const struct row_target *target);
/* Whether the value has the blob among its extents. */
bool gc_names(const Rs__RowValue *value, struct slice blob);

/* How long a rebuild may wait for garbage that repair has found. It stays below MEND_STALLED_S. */
static inline int64_t gc_garbage_wait(const struct gc *gc)
{
    return NS_PER_MS * 2 * gc->o.orphan_settle_ms;
}

#endif
