/* storage/gc/gc_private.h - inside of gc: gc.c (task, garbage, expiry), gc_purge.c,
 * gc_group.c, gc_repair.c, gc_orphan.c, gc_stray.c, gc_pieces.c, gc_share.c. */
#ifndef STORAGE_GC_PRIVATE_H
#define STORAGE_GC_PRIVATE_H

#include "storage/gc/gc.h"
#include "storage/row/row_client_private.h"

enum { GC_CALL_MS = 10000 /* Deadline of one row's work. */, GC_SHARDS_A_TICK = 256 };
enum { GC_DOOMED_MS = 5000, GC_DOOMED_MAX = 8 * GC_ORPHAN_BATCH };

/* Where the work on a time index goes on. */
struct gc_cursor {
    struct row_key next;      /* Size 0: from the start ... */
    int64_t        at;        /* ... not before, */
    bool           failed;    /* since some entries could not be done. */
};

/* Where a walk over a device's shards goes on. */
struct gc_walk {
    uint8_t next[SHARD_ID_BYTES];
    int64_t at;               /* Not before. */
};

struct gc_device {
    struct device *device;
    struct gc_cursor expiry, tombs;
    struct gc_walk repair, pieces;
    uint8_t        garbage_next[80];            /* Where the next batch begins. */
    size_t         garbage_next_size;
    bool           garbage_failed;
    int64_t        garbage_at, orphan_at;       /* Not before. */
    uint8_t        orphan_next[BLOB_ID_BYTES];
    uint32_t       orphans;                     /* Deleted in this walk. */
    bool           orphan_partial;              /* This walk began at 'orphan_open', ... */
    uint8_t        orphan_open[BLOB_ID_BYTES];  /* ... the first blob that the walk before could not decide, or its end. */
    bool           orphan_undecided;            /* This walk has met such a blob. */
    uint32_t       orphan_batches;              /* Full ones, of this walk. */
    int64_t        orphan_all_at;               /* From then on the next walk looks at all blobs. */
    bool           orphan_loaded;               /* 'orphan_next', from the index. */
    bool           orphan_again;                /* The next walk is due as soon as answers have settled. */
    struct { uint8_t id[BLOB_ID_BYTES]; int64_t at; } doomed[GC_DOOMED_MAX];   /* Orphans, until a read that has just begun has pinned them. */
    uint32_t       doomed_first, doomed_count;
    int64_t        stray_at;
    struct row_key stray_next;                  /* Size 0: from the start. */
    uint32_t       stray_turn;                  /* Walks so far: which replica asks. */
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

/* The one that gc_new() returns has no device itself. It has another for each, with its own task, so that a slow drive holds up no other. */
struct gc {
    struct gc_options o;
    struct env       *env;
    struct gc_device  device;
    struct gc        *of_device[GC_DEVICES_MAX];
    uint32_t          count;
    struct ring      *ring[RING_SET_MAX + 1];   /* By replicas: as this round met them first. */
    bool              running, stopping;
    uint64_t          orphan_batch;
    struct gc_writer  writer[GC_WRITERS_MAX];
    struct task      *task, *closer;
};

static inline int64_t gc_deadline(const struct gc *gc) { return env_now(gc->env) + GC_CALL_MS * NS_PER_MS; }
uint64_t gc_wall_ms(const struct gc *gc);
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

/* The next batch of entries that are due in an index by time: 'kind' and a big-endian time up to 'until'. Each call goes on where the
 * last one ended, so that entries that can't be done now do not keep the others waiting; after the last one it begins
 * again, a little later if the caller set cursor->failed. */
WAITS int gc_due(struct gc *gc, struct device *device, struct gc_cursor *cursor, uint8_t kind, uint64_t until,
                 struct arena *arena, struct gc_entry **ret_entries, uint32_t *ret_count);

/* Visits the next batch of a device's shards; after the last one the walk rests. A visit that returns true has more to do: it ends the
 * batch, and is the first of the next. */
typedef bool gc_visit_fn(struct gc *gc, struct gc_device *d, const uint8_t *id, uint32_t replicas);
WAITS void gc_walk_shards(struct gc *gc, struct gc_device *d, struct gc_walk *walk, int64_t rest_ns, gc_visit_fn *visit);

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

WAITS void gc_purge(struct gc *gc, struct gc_device *d);
WAITS void gc_repair(struct gc *gc, struct gc_device *d);
WAITS void gc_orphans(struct gc *gc, struct gc_device *d);
WAITS void gc_strays(struct gc *gc, struct gc_device *d);
WAITS void gc_pieces(struct gc *gc, struct gc_device *d);
/* Whether the value has the blob among its extents. */
bool gc_names(const Rs__RowValue *value, struct slice blob);

#endif
