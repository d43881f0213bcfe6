/* storage/device/kv_rocks_private.h - shared by the files kv_rocks*.c. */
#ifndef STORAGE_KV_ROCKS_PRIVATE_H
#define STORAGE_KV_ROCKS_PRIVATE_H

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>

#include "base/schedule/io_queue.h"
#include "storage/device/kv_view.h"

enum { APART_BYTES = 1024 }; /* Values from this size on go into blob files. */
enum {
    REPAIR_IDLE_TRIES = 2, /* Of a call that meets damage although nothing is found to repair. */
    /* Tables that get their parity files while a flush or close waits, and in a background step. */
    PROTECT_QUICK_BYTES = 32 * 1024 * 1024,
    PROTECT_STEP_BYTES = 512 * 1024 * 1024
};

enum { BOTTOMMOST_FORCE_OPTIMIZED = 3 }; /* rocksdb::BottommostLevelCompaction */

/* How well such values compress. */
struct samples {
    uint32_t values, taken;
    uint32_t bytes, packed_bytes;
};

/* Lookups that the block cache cannot answer. */
struct lookups {
    struct lookup *first, *last; /* Waiting for a worker. */
    uint32_t waiting;
    uint32_t running;   /* Workers. */
    int64_t usual_ns;   /* Of one lookup there: a moving average. */
    uint32_t misses[2]; /* Calls of kv_read() in a row that needed one, by their count of keys. */
};

struct deleted_keys {
    struct deleted_chunk *first, *last;
    uint64_t missing; /* The sequence number of the last write whose keys found no memory; 0: none. */
};

/* Long runs of deleted keys that scans have met since the last compaction for their sake. */
struct skipped {
    pthread_mutex_t lock;
    uint64_t steps, longest;
    uint8_t from[KV_KEY_MAX + 1], to[KV_KEY_MAX + 1]; /* Of the longest. */
    size_t from_size, to_size;
    struct waitq *compactor; /* On the loop; may be NULL. */
};

struct rocks {
    struct kv kv;
    struct io_queue *queue; /* Of its drive; may be NULL. */
    rocksdb_t *db;          /* NULL: it could not be opened again. */
    rocksdb_options_t *options;
    rocksdb_readoptions_t *read_memory, *read;
    rocksdb_writeoptions_t *write_now, *write;
    rocksdb_writebatch_t *batch; /* Reused; belongs to the write that runs now. */
    bool slow;                   /* A write is on a worker, or the index is being opened again. */
    struct waitq slow_q;
    struct lookups lookups;
    struct samples samples;
    struct deleted_keys deleted;
    struct skipped skipped;
    bool copied_values; /* A step has read blob files since the index was opened. */
    bool value_damaged; /* It failed on one, and the caller of kv_reclaim() does not know yet. */
    bool plain_blobs;   /* New blob files are not compressed. */
    uint64_t warmed_bytes;
    uint64_t file_bytes;     /* Of a full blob file. */
    uint64_t deletions_kept; /* By the last compaction for their sake. */
    int64_t shrunk;          /* Since the last kv_reclaim(). */
    bool gathering;          /* Compactions are off until a later kv_reclaim(). */
    atomic_bool stopping;
    bool read_only, reopening;
    uint8_t checked_kinds[2]; /* See kv_options. */
    uint32_t users;           /* Calls between rocks_enter() and rocks_leave(). */
    struct waitq unused_q;
    pthread_mutex_t protecting, repairing;
    _Atomic uint32_t repaired; /* Sectors. */
    uint32_t repaired_logged, repaired_at_reopen;
    uint32_t reopened; /* Attempts. */
    char path[ENV_PATH_MAX];
};

/* The code for an error of RocksDB, which is freed; 0 for NULL. */
int rocks_code(char *text, struct error *err);
/* Between the two, 'db' stays the same. */
WAITS int rocks_enter(struct rocks *r);
void rocks_leave(struct rocks *r);
/* Runs a job on a worker, between the two. */
WAITS int rocks_work(struct rocks *r, work_fn fn, void *arg);
/* kv_read() if 'likely', else kv_get(). */
WAITS int rocks_look_up(struct rocks *r, const struct slice *key, uint32_t count, bool likely,
                        struct arena *arena, struct slice *ret_value);
WAITS int rocks_view(struct kv *kv, kv_viewer viewer, void *arg);
void rocks_sample(struct samples *samples, struct slice value);
WAITS int rocks_reclaim(struct kv *kv, bool urgent, uint64_t free_bytes);
WAITS void rocks_warm(struct kv *kv, uint64_t bytes);
void rocks_release_warmth(struct rocks *r);
WAITS void rocks_stop(struct kv *kv);
void rocks_sweep_options(
    const struct rocks *r); /* On a worker, after RocksDB has tried to save its options. */

/* --- Unflushed deletions (kv_rocks_deleted.c). On the loop, or on the worker that opens the index again. --- */

void rocks_deleted_note(struct rocks *r, const struct kv_batch *batch); /* After writing it. */
void rocks_deleted_trim(struct rocks *r);
/* A key may come twice, or have been written again. Ends at the first error. */
int rocks_deleted_visit(const struct rocks *r, int (*visit)(void *arg, struct slice key), void *arg);
void rocks_deleted_rewritten(struct rocks *r); /* They are in the memtable of a new 'db'. */
void rocks_deleted_free(struct rocks *r);

/* --- Deleted keys in the way of scans (kv_rocks_skipped.c). --- */

/* On a worker: as rocks_iterate(), for a range that begins with many of them. */
rocksdb_iterator_t *rocks_iterate_past_deleted(struct rocks *r, rocksdb_readoptions_t *options,
                                               struct slice from, struct slice to, bool reverse);
/* On the loop, after a scan: wakes the compactor if a compaction is due. */
void rocks_announce_skipped(struct rocks *r);

/* --- Damaged tables (kv_rocks_repair.c). On a worker, except for the first. --- */

bool rocks_is_damage(const char *error);
bool rocks_is_value_damage(
    const char *error); /* Of a single value in a blob file, which its owner restores. */
/* Gives about so many bytes of tables the parity files that they lack. */
void rocks_protect(struct rocks *r, uint64_t bytes);
/* Repairs what the error, if any, complains of. True: it is freed, and the call is worth repeating. '*io_tries' begins at 0. */
bool rocks_repair(struct rocks *r, char **io_error, uint32_t *io_tries);
rocksdb_t *rocks_open_repairing(struct rocks *r, bool read_only, char **ret_error);
/* After a write was refused with this error, which is freed. Keeps the content. Nobody else may use 'db' meanwhile. */
int rocks_reopen(struct rocks *r, char *error);

/* --- Damaged values (kv_rocks_unreadable.c). --- */

static inline bool rocks_is_checked(const struct rocks *r, struct slice key)
{
    return key.size && key.data[0] && memchr(r->checked_kinds, key.data[0], sizeof r->checked_kinds);
}
/* On a worker: at the first key of [from, to), or the last. 'options' gets the bounds, which must outlive it. */
rocksdb_iterator_t *rocks_iterate(struct rocks *r, rocksdb_readoptions_t *options, struct slice from,
                                  struct slice to, bool reverse);
/* The key at which that would be, if its value is damaged; else empty. */
struct slice rocks_find_unreadable(struct rocks *r, rocksdb_readoptions_t *options, struct slice from,
                                   struct slice to, bool reverse, uint8_t key[KV_KEY_MAX + 1]);

#endif
