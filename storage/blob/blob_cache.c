/* See blob_cache.h. */
#include "storage/blob/blob_cache.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "base/budget.h"
#include "base/counter.h"
#include "base/hash.h"

COUNTER(object_cache_hits, "Segments of objects, of up to 1 MiB each, that were read from memory.");
COUNTER(object_cache_misses, "Segments of cacheable objects that were read from drives.");
COUNTER(object_cache_dropped, "Cached segments whose checksum was wrong: suspect the machine's memory.");
GAUGE(object_cache_bytes, "Memory of the read cache of objects.");

enum {
    BYTES_PER_BUCKET = 64 * 1024,
    BUCKETS_MAX = 1 << 22,
    SPARED_MAX = 64,  /* For one eviction, which bounds how long the lock is held. */
    GROWTH_TIMES = 16 /* Of a segment's size, when it is read again: others will be too. */
};

static_assert((uint64_t)POLICY_FRAGMENTS_MAX * BUF_SIZE_MAX <= BLOB_CACHE_FIRST_BYTES, "any segment fits");

struct entry {
    LIST_ENTRY(entry) in_bucket;
    TAILQ_ENTRY(entry) in_clock;
    struct blob_cache_key key;
    bool touched;
    bool credited; /* A hit has grown the cache. A hot segment must not do that at each round of the clock. */
    uint64_t checksum;
    uint32_t length, chunk, parts;
    uint32_t bytes; /* Of its buffers. */
    struct buf_part part[];
};

LIST_HEAD(entries, entry);

struct bucket {
    struct entries entries;
    uint64_t evicted; /* The hash of the key that was evicted from it last. */
};

struct blob_cache {
    pthread_mutex_t lock; /* A leaf: buffers are released outside it. */
    uint64_t bytes, limit;
    uint64_t allowance;        /* What rereads have justified; it may exceed 'limit'. */
    TAILQ_HEAD(, entry) clock; /* Oldest first. */
    uint32_t buckets;
    struct bucket bucket[];
};

struct blob_cache *blob_cache_new(uint64_t bytes_max)
{
    uint32_t buckets = 1;

    while (buckets < bytes_max / BYTES_PER_BUCKET && buckets < BUCKETS_MAX)
        buckets *= 2;
    struct blob_cache *cache = calloc(1, sizeof *cache + buckets * sizeof cache->bucket[0]);
    if (!cache)
        return NULL;
    pthread_mutex_init(&cache->lock, NULL);
    TAILQ_INIT(&cache->clock);
    cache->buckets = buckets;
    cache->allowance = BLOB_CACHE_FIRST_BYTES;
    return cache;
}

struct blob_cache *blob_cache_free(struct blob_cache *cache)
{
    if (!cache)
        return NULL;
    blob_cache_set_limit(cache, 0);
    pthread_mutex_destroy(&cache->lock);
    free(cache);
    return NULL;
}

/* --- With the lock held. --- */

static uint64_t hash_of(const struct blob_cache_key *key)
{
    return XXH3_64bits(key, sizeof *key);
}

static struct bucket *bucket_of(struct blob_cache *cache, const struct blob_cache_key *key)
{
    return &cache->bucket[hash_of(key) & (cache->buckets - 1)];
}

static struct entry *find(struct blob_cache *cache, const struct blob_cache_key *key)
{
    struct entry *e = LIST_FIRST(&bucket_of(cache, key)->entries);

    while (e && memcmp(&e->key, key, sizeof *key) != 0)
        e = LIST_NEXT(e, in_bucket);
    return e;
}

static void account(struct blob_cache *cache, int64_t bytes)
{
    cache->bytes += (uint64_t)bytes;
    budget_add_cached(bytes);
    counter_add(object_cache_bytes, bytes);
}

static void take_out(struct blob_cache *cache, struct entry *e, struct entries *gone)
{
    LIST_REMOVE(e, in_bucket);
    TAILQ_REMOVE(&cache->clock, e, in_clock);
    account(cache, -(int64_t)e->bytes);
    LIST_INSERT_HEAD(gone, e, in_bucket);
}

static void shrink_to(struct blob_cache *cache, uint64_t bytes, struct entries *gone)
{
    for (uint32_t spared = 0; cache->bytes > bytes;) {
        struct entry *e = TAILQ_FIRST(&cache->clock);

        assert(e);
        if (!e->touched || spared == SPARED_MAX) {
            bucket_of(cache, &e->key)->evicted = hash_of(&e->key);
            take_out(cache, e, gone);
            continue;
        }
        spared++;
        e->touched = false;
        TAILQ_REMOVE(&cache->clock, e, in_clock);
        TAILQ_INSERT_TAIL(&cache->clock, e, in_clock);
    }
}

static void note_reread(struct blob_cache *cache, const struct entry *e)
{
    if (cache->allowance < cache->limit)
        cache->allowance += (uint64_t)GROWTH_TIMES * e->bytes;
}

static void insert(struct blob_cache *cache, struct entry *e, struct entries *gone)
{
    struct bucket *bucket = bucket_of(cache, &e->key);

    if (bucket->evicted == hash_of(&e->key))
        note_reread(cache, e);
    uint64_t room = cache->allowance < cache->limit ? cache->allowance : cache->limit;

    assert(e->bytes <= room);
    shrink_to(cache, room - e->bytes, gone);
    LIST_INSERT_HEAD(&bucket->entries, e, in_bucket);
    TAILQ_INSERT_TAIL(&cache->clock, e, in_clock);
    account(cache, e->bytes);
}

/* --- The interface. --- */

static void release(struct entries *gone)
{
    for (struct entry *e = LIST_FIRST(gone), *next; e; e = next) {
        next = LIST_NEXT(e, in_bucket);
        for (uint32_t i = 0; i < e->parts; i++)
            buf_unref(e->part[i].buf);
        free(e);
    }
}

void blob_cache_set_limit(struct blob_cache *cache, uint64_t bytes)
{
    struct entries gone = {0};

    pthread_mutex_lock(&cache->lock);
    cache->limit = bytes;
    shrink_to(cache, bytes, &gone);
    pthread_mutex_unlock(&cache->lock);
    release(&gone);
}

bool blob_cache_get(struct blob_cache *cache, const struct blob_cache_key *key, struct blob_cached *ret)
{
    pthread_mutex_lock(&cache->lock);
    struct entry *e = find(cache, key);
    if (e) {
        if (!e->credited)
            note_reread(cache, e);
        e->touched = e->credited = true;
        ret->checksum = e->checksum;
        ret->length = e->length;
        ret->chunk = e->chunk;
        ret->parts = e->parts;
        for (uint32_t i = 0; i < e->parts; i++) {
            ret->part[i] = e->part[i];
            buf_ref(e->part[i].buf);
        }
    }
    pthread_mutex_unlock(&cache->lock);
    counter_add(object_cache_hits, e != NULL);
    counter_add(object_cache_misses, e == NULL);
    return e != NULL;
}

static struct entry *entry_new(const struct blob_cache_key *key, const struct blob_cached *value)
{
    struct entry *e = malloc(sizeof *e + value->parts * sizeof e->part[0]);

    if (!e)
        return NULL;
    *e = (struct entry){.key = *key,
                        .checksum = value->checksum,
                        .length = value->length,
                        .chunk = value->chunk,
                        .parts = value->parts};
    for (uint32_t i = 0; i < e->parts; i++) {
        e->part[i] = value->part[i];
        e->bytes += (uint32_t)buf_ref(e->part[i].buf)->capacity;
    }
    return e;
}

void blob_cache_put(struct blob_cache *cache, const struct blob_cache_key *key,
                    const struct blob_cached *value)
{
    struct entries gone = {0};

    assert(value->parts > 0 && value->parts <= POLICY_FRAGMENTS_MAX);
    struct entry *e = entry_new(key, value);
    if (!e)
        return;
    pthread_mutex_lock(&cache->lock);
    if (e->bytes > cache->limit) {
        LIST_INSERT_HEAD(&gone, e, in_bucket);
    } else if (find(cache, key)) { /* Two readers have missed it at the same time. */
        note_reread(cache, e);
        LIST_INSERT_HEAD(&gone, e, in_bucket);
    } else {
        insert(cache, e, &gone);
    }
    pthread_mutex_unlock(&cache->lock);
    release(&gone);
}

void blob_cache_drop(struct blob_cache *cache, const struct blob_cache_key *key)
{
    struct entries gone = {0};

    pthread_mutex_lock(&cache->lock);
    struct entry *e = find(cache, key);
    if (e)
        take_out(cache, e, &gone);
    pthread_mutex_unlock(&cache->lock);
    release(&gone);
    counter_inc(object_cache_dropped);
}
