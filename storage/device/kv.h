/* storage/device/kv.h - an ordered map of bytes that is only an index.
 *
 * The truth lies in journals and volume files; the map may forget. Contract,
 * kept by RocksDB without WAL (storage/device/kv_rocks.c) and by the simulator
 * (tools/sim/kv_sim.c): batches are atomic and ordered; after a crash the content is
 * that of some prefix of the batches written, at least up to the last completed
 * kv_flush(). Readers see every batch whose kv_write() was called before. */
#ifndef STORAGE_KV_H
#define STORAGE_KV_H

#include "base/arena.h"
#include "base/env.h"

enum {
    KV_KEY_MAX = 4096,
    KV_VALUE_MAX = 1024 * 1024,
    KV_BATCH_BYTES_MAX = 16 * 1024 * 1024
};

struct kv;
struct kv_batch;

struct kv_options {
    size_t write_buffer_bytes;   /* Memtable; 0: the default (16 MiB). Compactions need about 16 times as much free space. */
    bool   values_apart;         /* Large values are written once, not by every compaction. Then call kv_reclaim() regularly. */
    uint8_t checked_kinds[2];    /* A damaged value reads as empty if its key begins with one of these: its reader can tell. 0: none. */
    bool   read_only;            /* For inspection: nothing is created, locked or written. */
};

/* Return false to stop the scan. Slices are borrowed for the call. May run on a
 * worker thread: touches only 'arg'. */
typedef bool (*kv_visit)(void *arg, struct slice key, struct slice value);

/* Keys in [from, to); empty 'to': no end. 'arg' is the visit's. */
struct kv_range {
    struct slice from, to;
    void        *arg;
};

struct kv_backend {
    const char *name;
    WAITS int (*open)(struct env *env, const char *path, const struct kv_options *options, struct kv **ret_kv,
                      struct error *err);
    WAITS void (*close)(struct kv *kv);
    WAITS int (*get)(struct kv *kv, struct slice key, struct arena *arena, struct slice *ret_value);
    WAITS int (*write)(struct kv *kv, struct kv_batch *batch);
    WAITS int (*scan)(struct kv *kv, struct slice from, struct slice to, bool reverse, kv_visit visit, void *arg);
    WAITS int (*flush)(struct kv *kv);
    /* May be NULL: then scan() is called for each. */
    WAITS int (*scan_ranges)(struct kv *kv, const struct kv_range *range, uint32_t count, kv_visit visit);
    /* May be NULL: then get() is called for each. */
    WAITS int (*read)(struct kv *kv, const struct slice *key, uint32_t count, struct arena *arena, struct slice *ret_value);
    WAITS int (*reclaim)(struct kv *kv, bool urgent, uint64_t free_bytes);   /* May be NULL, like the following. */
    WAITS void (*warm)(struct kv *kv, uint64_t bytes);
    WAITS void (*stop)(struct kv *kv);
};
struct kv {
    const struct kv_backend *backend;
    struct env              *env;
    _Atomic uint64_t         stored_bytes;   /* On the drive, as kv_reclaim() last saw it. 0: not known. */
};

extern const struct kv_backend kv_rocks;

/* Opens or creates below 'path'. -E_CORRUPT when it can't be read: the caller
 * may remove it and rebuild. */
WAITS int kv_open(const struct kv_backend *backend, struct env *env, const char *path,
                  const struct kv_options *options, struct kv **ret_kv, struct error *err);
WAITS void kv_close(struct kv *kv);   /* Accepts NULL. */
/* -ENOENT; -ENOMEM when the arena is full; -EIO and -E_CORRUPT take the device out of service. */
WAITS int kv_get(struct kv *kv, struct slice key, struct arena *arena, struct slice *ret_value);
/* The same for a key that is likely to exist, and with 'count' 2 also for its companion, in at most one hop to a worker. If only the
 * companion is missing, its value's 'data' is NULL. A write may come between the two lookups. */
WAITS int kv_read(struct kv *kv, const struct slice *key, uint32_t count, struct arena *arena, struct slice *ret_value);
/* Applies and clears the batch. Not durable before kv_flush(). */
WAITS int kv_write(struct kv *kv, struct kv_batch *batch);
/* Keys in [from, to), ascending, or descending when reverse; empty 'to': no end. A consistent snapshot. */
WAITS int kv_scan(struct kv *kv, struct slice from, struct slice to, bool reverse, kv_visit visit, void *arg);
/* Range by range in the order given: one hop to a worker for all. The visit's return ends the range at hand, not the others. */
WAITS int kv_scan_ranges(struct kv *kv, const struct kv_range *range, uint32_t count, kv_visit visit);
/* The same of the keys that begin with each prefix. Prefixes are not empty, and up to KV_PREFIX_MAX bytes long. */
enum { KV_PREFIX_MAX = 64 };
WAITS int kv_scan_each(struct kv *kv, const struct slice *prefix, uint32_t count, kv_visit visit, void *arg);
WAITS int kv_flush(struct kv *kv);
/* One step of freeing the space of replaced values, if there is enough of it, within the drive's 'free_bytes'. 'urgent': little is
 * enough, and deleted keys do not wait for later writes. May take minutes. One caller at a time.
 * -E_CORRUPT: an earlier step met a damaged value. The index works, but steps fail until that value is replaced. */
WAITS int kv_reclaim(struct kv *kv, bool urgent, uint64_t free_bytes);
/* After opening: reads up to so many bytes of keys and small values into the page cache, in order rather than by a seek each. */
WAITS void kv_warm(struct kv *kv, uint64_t bytes);
WAITS void kv_stop(struct kv *kv);   /* Before closing: cuts these two short. Accepts NULL. */

/* Batches: one representation for all backends, so that the simulator and tests can look inside. */
struct kv_batch *kv_batch_new(void);
struct kv_batch *kv_batch_free(struct kv_batch *batch);
int    kv_batch_put(struct kv_batch *batch, struct slice key, struct slice value);   /* Copies. -ENOMEM, -E_LIMIT. */
int    kv_batch_delete(struct kv_batch *batch, struct slice key);
void   kv_batch_clear(struct kv_batch *batch);
size_t kv_batch_count(const struct kv_batch *batch);
/* The i-th change, in order; value.data NULL means delete. */
void   kv_batch_entry(const struct kv_batch *batch, size_t i, bool *ret_delete, struct slice *ret_key,
                      struct slice *ret_value);

#endif
