/* storage/device/kv_rocks_private.h - shared by kv_rocks.c, kv_rocks_get.c and kv_rocks_tend.c. */
#ifndef STORAGE_KV_ROCKS_PRIVATE_H
#define STORAGE_KV_ROCKS_PRIVATE_H

#include <rocksdb/c.h>
#include <stdatomic.h>

#include "base/io_queue.h"
#include "storage/device/kv.h"

enum { APART_BYTES = 1024 }; /* Values from this size on go into blob files. */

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

struct rocks {
    struct kv kv;
    struct io_queue *queue; /* Of its drive; may be NULL. */
    rocksdb_t *db;
    rocksdb_options_t *options;
    rocksdb_readoptions_t *read_memory, *read;
    rocksdb_writeoptions_t *write_now, *write;
    rocksdb_writebatch_t *batch; /* Reused; belongs to the write that runs now. */
    bool slow;                   /* A write is on a worker. */
    struct waitq slow_q;
    struct lookups lookups;
    struct samples samples;
    bool plain_blobs;        /* New blob files are not compressed. */
    uint64_t file_bytes;     /* Of a full blob file. */
    uint64_t deletions_kept; /* By the last compaction for their sake. */
    atomic_bool stopping;
    char path[ENV_PATH_MAX];
};

/* The code for an error of RocksDB, which is freed; 0 for NULL. */
int rocks_code(char *text, struct error *err);
/* kv_read() if 'likely', else kv_get(). */
WAITS int rocks_look_up(struct rocks *r, const struct slice *key, uint32_t count, bool likely,
                        struct arena *arena, struct slice *ret_value);
void rocks_sample(struct samples *samples, struct slice value);
WAITS int rocks_reclaim(struct kv *kv, bool urgent, uint64_t free_bytes);
WAITS void rocks_warm(struct kv *kv, uint64_t bytes);
WAITS void rocks_stop(struct kv *kv);

#endif
