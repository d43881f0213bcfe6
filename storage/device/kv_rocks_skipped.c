/* Deleted keys that scans keep stepping over.
 *
 * RocksDB drops them only in a compaction, which a queue that is listed after every deletion would wait long for.
 * Once scans have spent as much on them as a compaction costs, their range gets one. */
#include "base/counter.h"
#include "storage/device/kv_rocks.h"
#include "storage/device/kv_rocks_private.h"

COUNTER(kv_skipped_steps, "Steps that scans took over long runs of deleted keys.");
COUNTER(kv_skipped_compactions, "Compactions of a range whose deleted keys slowed scans down.");

enum {
    BYTES_PER_STEP = 8, /* A compaction costs about one step for so many bytes of a memtable. */
    ROOM_FILES = 32     /* A compaction may need as much free space. */
};

static size_t copy_key(uint8_t to[KV_KEY_MAX + 1], struct slice key)
{
    key.size = key.size <= KV_KEY_MAX ? key.size : KV_KEY_MAX;
    if (key.size)
        memcpy(to, key.data, key.size);
    return key.size;
}

rocksdb_iterator_t *rocks_iterate_past_deleted(struct rocks *r, rocksdb_readoptions_t *options,
                                               struct slice from, struct slice to, bool reverse)
{
    rocksdb_perfcontext_t *perf = rocksdb_perfcontext_create();
    struct skipped *s = &r->skipped;

    rocksdb_set_perf_level(rocksdb_enable_count);
    rocksdb_perfcontext_reset(perf);
    rocksdb_iterator_t *it = rocks_iterate(r, options, from, to, reverse);
    uint64_t steps = rocksdb_perfcontext_metric(perf, rocksdb_internal_key_skipped_count) +
                     rocksdb_perfcontext_metric(perf, rocksdb_internal_delete_skipped_count);
    rocksdb_set_perf_level(rocksdb_disable);
    rocksdb_perfcontext_destroy(perf);
    counter_add(kv_skipped_steps, steps);
    if (rocksdb_iter_valid(it)) {
        struct slice *end = reverse ? &from : &to;

        end->data = (const uint8_t *)rocksdb_iter_key(it, &end->size);
    }
    pthread_mutex_lock(&s->lock);
    s->steps += steps;
    /* The longest run, or a recent one that is nearly as long. */
    s->longest -= s->longest / 16;
    if (steps >= s->longest) {
        s->longest = steps;
        s->from_size = copy_key(s->from, from);
        s->to_size = copy_key(s->to, to);
    }
    pthread_mutex_unlock(&s->lock);
    return it;
}

static bool is_due(struct rocks *r)
{
    pthread_mutex_lock(&r->skipped.lock);
    bool due = r->skipped.steps >= r->file_bytes / BYTES_PER_STEP;
    pthread_mutex_unlock(&r->skipped.lock);
    return due;
}

void kv_rocks_set_compactor(struct kv *kv, struct waitq *compactor)
{
    if (kv->backend == &kv_rocks)
        ((struct rocks *)kv)->skipped.compactor = compactor;
}

void rocks_announce_skipped(struct rocks *r)
{
    if (r->skipped.compactor && is_due(r))
        waitq_wake_one(r->skipped.compactor);
}

static void compact_work(void *arg)
{
    struct rocks *r = arg;
    struct skipped *s = &r->skipped;
    uint8_t from[KV_KEY_MAX + 1], to[KV_KEY_MAX + 1];

    pthread_mutex_lock(&s->lock);
    size_t from_size = copy_key(from, slice_of(s->from, s->from_size));
    size_t to_size = copy_key(to, slice_of(s->to, s->to_size));
    pthread_mutex_unlock(&s->lock);
    counter_inc(kv_skipped_compactions);
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
    /* A table that overlaps no other is only moved down, with its deletions. */
    rocksdb_compactoptions_set_bottommost_level_compaction(options, BOTTOMMOST_FORCE_OPTIMIZED);
    rocksdb_compact_range_opt(r->db, options, (const char *)from, from_size,
                              to_size ? (const char *)to : NULL, to_size);
    rocksdb_compactoptions_destroy(options);
    rocks_protect(r, PROTECT_STEP_BYTES);
}

WAITS void kv_rocks_compact_skipped(struct kv *kv, uint64_t free_bytes)
{
    struct rocks *r = (struct rocks *)kv;

    if (kv->backend != &kv_rocks || !is_due(r))
        return;
    if (free_bytes >= ROOM_FILES * r->file_bytes)
        rocks_work(r, compact_work, r); /* An error shows in the next write. */
    /* The steps during the compaction were over the keys that it has dropped. */
    pthread_mutex_lock(&r->skipped.lock);
    r->skipped.steps = r->skipped.longest = 0;
    pthread_mutex_unlock(&r->skipped.lock);
}
