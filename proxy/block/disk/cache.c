/* proxy/block/disk/cache.c - see cache.h. */
#include "proxy/block/disk/cache.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/counter.h"

COUNTER(disk_cache_hits, "Blocks of virtual disks that were read from memory.");
COUNTER(disk_cache_dropped, "Blocks in memory whose checksum was wrong: the machine's memory is to be suspected.");
GAUGE(disk_cache_bytes, "Memory of the blocks in the read cache of virtual disks.");

enum {
    CHUNK_BLOCKS = 256,              /* Allocated at a time. */
    WORTH_BLOCKS = 16,               /* Fewer in the middle of others are fetched with them. */
    NEW_SHARE = 4,                   /* Of the cache: one of so many parts is for what is new. */
    NONE = 0                         /* Entries are numbered from 1. */
};

struct entry {
    uint8_t  blob[BLOB_ID_BYTES];
    uint32_t hash_next;
    uint32_t newer, older;           /* In its queue. */
    uint16_t block;
    uint8_t  hot;                    /* Which queue. */
    bool     ahead, touched;
    bool     gone;                   /* Nobody finds it any more. */
};

struct queue {
    uint32_t newest, oldest, count;
};

struct block_cache {
    pthread_mutex_t lock;            /* A leaf. Held for the copy of one block at the most. */
    struct entry *entry;             /* [0] is not used. */
    uint8_t     **chunk;
    uint32_t     *bucket;
    uint32_t     *ghost;             /* As many as buckets: fingerprints of blocks that left after one read. */
    uint32_t      buckets, count, limit, limit_max;
    struct queue  queue[2];          /* What is new; what was asked for again. */
};

struct block_cache *block_cache_new(uint64_t bytes_max)
{
    struct block_cache *c = calloc(1, sizeof *c);

    if (!c)
        return NULL;
    c->lock = (pthread_mutex_t)PTHREAD_ADAPTIVE_MUTEX_INITIALIZER_NP;
    c->limit = (uint32_t)(bytes_max / BLOCK_BYTES < CHUNK_BLOCKS ? CHUNK_BLOCKS : bytes_max / BLOCK_BYTES < UINT32_MAX / 4
                          ? bytes_max / BLOCK_BYTES : UINT32_MAX / 4);
    c->limit_max = c->limit;
    for (c->buckets = 1; c->buckets < c->limit; c->buckets *= 2)
        ;
    c->entry = calloc(c->limit + 1, sizeof *c->entry);
    c->chunk = calloc(c->limit / CHUNK_BLOCKS + 1, sizeof *c->chunk);
    c->bucket = calloc(c->buckets, sizeof *c->bucket);
    c->ghost = calloc(c->buckets, sizeof *c->ghost);
    return c->entry && c->chunk && c->bucket && c->ghost ? c : block_cache_free(c);
}

struct block_cache *block_cache_free(struct block_cache *c)
{
    for (uint32_t i = 0; c && c->chunk && i <= c->limit_max / CHUNK_BLOCKS; i++)
        free(c->chunk[i]);
    if (c) {
        counter_add(disk_cache_bytes, -(int64_t)c->count * BLOCK_BYTES);
        free(c->ghost);
        free(c->entry);
        free(c->chunk);
        free(c->bucket);
    }
    free(c);
    return NULL;
}

/* --- Finding. --- */

static uint8_t *data_of(const struct block_cache *c, uint32_t i)
{
    return c->chunk[(i - 1) / CHUNK_BLOCKS] + (size_t)((i - 1) % CHUNK_BLOCKS) * BLOCK_BYTES;
}

static uint64_t hash_of(const uint8_t blob[BLOB_ID_BYTES], uint32_t block)
{
    uint64_t mix = (get_u64be(blob) + ((uint64_t)block << 32 | block)) * UINT64_C(0x9E3779B97F4A7C15) ^ get_u64le(blob + 8);

    return mix * UINT64_C(0xC2B2AE3D27D4EB4F);
}

/* Where the number of the entry is, or would be. */
static uint32_t *place_of(const struct block_cache *c, const uint8_t blob[BLOB_ID_BYTES], uint32_t block)
{
    uint32_t *at = &c->bucket[hash_of(blob, block) >> 32 & (c->buckets - 1)];

    while (*at && (c->entry[*at].block != block || memcmp(c->entry[*at].blob, blob, BLOB_ID_BYTES)))
        at = &c->entry[*at].hash_next;
    return at;
}

/* --- Ghosts. They decide only the queue of a block, so one that is mistaken or overwritten does no harm. --- */

static uint32_t *ghost_of(const struct block_cache *c, const struct entry *e, uint32_t *ret_print)
{
    uint64_t hash = hash_of(e->blob, e->block);

    *ret_print = (uint32_t)(hash ^ hash >> 32) | 1;
    return &c->ghost[hash >> 32 & (c->buckets - 1)];
}

static void ghost_add(struct block_cache *c, const struct entry *e)
{
    uint32_t print, *ghost = ghost_of(c, e, &print);

    *ghost = print;
}

static bool ghost_take(struct block_cache *c, const struct entry *e)
{
    uint32_t print, *ghost = ghost_of(c, e, &print);

    if (*ghost != print)
        return false;
    *ghost = 0;
    return true;
}

/* --- Queues. --- */

static void enter(struct block_cache *c, uint32_t i, uint8_t hot)
{
    struct queue *q = &c->queue[hot];
    struct entry *e = &c->entry[i];

    e->hot = hot;
    e->newer = NONE;
    e->older = q->newest;
    *(q->newest ? &c->entry[q->newest].newer : &q->oldest) = i;
    q->newest = i;
    q->count++;
}

static void leave(struct block_cache *c, uint32_t i)
{
    struct entry *e = &c->entry[i];
    struct queue *q = &c->queue[e->hot];

    *(e->newer ? &c->entry[e->newer].older : &q->newest) = e->older;
    *(e->older ? &c->entry[e->older].newer : &q->oldest) = e->newer;
    q->count--;
}

/* An entry to be filled, in no queue. NONE: no memory. */
static uint32_t take(struct block_cache *c)
{
    if (c->count < c->limit) {
        uint8_t **chunk = &c->chunk[c->count / CHUNK_BLOCKS];

        if (!*chunk)
            *chunk = malloc((size_t)CHUNK_BLOCKS * BLOCK_BYTES);
        if (!*chunk)
            return NONE;
        counter_add(disk_cache_bytes, BLOCK_BYTES);
        return ++c->count;
    }
    for (;;) {
        struct queue *fresh = &c->queue[0];
        uint32_t      i = fresh->count > c->limit / NEW_SHARE || c->queue[1].count == 0 ? fresh->oldest : c->queue[1].oldest;
        struct entry *e = &c->entry[i];

        leave(c, i);
        if (!e->touched) {
            if (!e->gone)
                *place_of(c, e->blob, e->block) = e->hash_next;
            if (!e->hot && !e->ahead)
                ghost_add(c, e);
            return i;
        }
        e->touched = false;
        enter(c, i, 1);
    }
}

/* The entry with the highest number goes, whatever it has: only whole chunks can be freed. */
static void drop_last(struct block_cache *c)
{
    struct entry *e = &c->entry[c->count];

    leave(c, c->count);
    if (!e->gone)
        *place_of(c, e->blob, e->block) = e->hash_next;
    counter_add(disk_cache_bytes, -BLOCK_BYTES);
    if (--c->count % CHUNK_BLOCKS == 0) {
        free(c->chunk[c->count / CHUNK_BLOCKS]);
        c->chunk[c->count / CHUNK_BLOCKS] = NULL;
    }
}

/* --- The interface. --- */

void block_cache_resize(struct block_cache *c, uint64_t bytes)
{
    uint64_t blocks = bytes / BLOCK_BYTES < CHUNK_BLOCKS ? CHUNK_BLOCKS : bytes / BLOCK_BYTES;

    pthread_mutex_lock(&c->lock);
    c->limit = blocks < c->limit_max ? (uint32_t)(blocks / CHUNK_BLOCKS * CHUNK_BLOCKS) : c->limit_max;
    while (c->count > c->limit)
        drop_last(c);
    pthread_mutex_unlock(&c->lock);
}

uint64_t block_cache_bytes(struct block_cache *c)
{
    pthread_mutex_lock(&c->lock);
    uint64_t blocks = c->count;
    pthread_mutex_unlock(&c->lock);
    return blocks * BLOCK_BYTES;
}

static void put_block(struct block_cache *c, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, const uint8_t *data, bool ahead)
{
    uint32_t  i = *place_of(c, blob, block) ? NONE : take(c);
    uint32_t *at;

    if (i == NONE)
        return;
    memcpy(data_of(c, i), data, BLOCK_BYTES);
    at = place_of(c, blob, block);
    c->entry[i] = (struct entry) { .hash_next = *at, .block = (uint16_t)block, .ahead = ahead };
    memcpy(c->entry[i].blob, blob, BLOB_ID_BYTES);
    *at = i;
    enter(c, i, ghost_take(c, &c->entry[i]));
}

void block_cache_put(struct block_cache *c, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t count, const uint8_t *data, bool ahead)
{
    for (; count > 0; count--, block++, data += BLOCK_BYTES) {
        pthread_mutex_lock(&c->lock);
        put_block(c, blob, block, data, ahead);
        pthread_mutex_unlock(&c->lock);
    }
}

static uint32_t has(struct block_cache *c, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t count)
{
    uint32_t n = 0;

    pthread_mutex_lock(&c->lock);
    while (n < count && n < CHUNK_BLOCKS && *place_of(c, blob, block + n))
        n++;
    pthread_mutex_unlock(&c->lock);
    return n;
}

uint32_t block_cache_lacks(struct block_cache *c, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t count)
{
    uint32_t n = 1, there = 0;

    pthread_mutex_lock(&c->lock);
    for (; n < count && there < WORTH_BLOCKS; n++)
        there = *place_of(c, blob, block + n) ? there + 1 : 0;
    pthread_mutex_unlock(&c->lock);
    return there == WORTH_BLOCKS ? n - there : n;
}

/* False: another loop has pushed it out. */
static bool copy_block(struct block_cache *c, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint8_t *to)
{
    pthread_mutex_lock(&c->lock);
    uint32_t i = *place_of(c, blob, block);
    if (i != NONE) {
        memcpy(to, data_of(c, i), BLOCK_BYTES);
        c->entry[i].touched = !c->entry[i].ahead;
        c->entry[i].ahead = false;
    }
    pthread_mutex_unlock(&c->lock);
    return i != NONE;
}

static void drop_damaged(struct block_cache *c, const uint8_t blob[BLOB_ID_BYTES], uint32_t block)
{
    pthread_mutex_lock(&c->lock);
    uint32_t *at = place_of(c, blob, block);
    if (*at != NONE) {
        struct entry *e = &c->entry[*at];

        *at = e->hash_next;
        e->gone = true;
        e->touched = false;
    }
    pthread_mutex_unlock(&c->lock);
    counter_inc(disk_cache_dropped);
}

uint32_t block_cache_get(struct block_cache *c, const uint8_t blob[BLOB_ID_BYTES], uint32_t block, uint32_t count, const uint32_t *sums,
                   struct buf_part *ret_part)
{
    uint32_t    n = has(c, blob, block, count);
    struct buf *buf = n == count || n >= WORTH_BLOCKS ? buf_new((size_t)n * BLOCK_BYTES) : NULL;

    if (!buf)
        return 0;
    for (uint32_t i = 0; i < n; i++) {
        uint8_t *to = buf->data + (size_t)i * BLOCK_BYTES;

        if (!copy_block(c, blob, block + i, to)) {
            n = i;
        } else if (block_sum(to) != sums[i]) {
            drop_damaged(c, blob, block + i);
            n = i;
        }
    }
    counter_add(disk_cache_hits, n);
    if (n == 0) {
        buf_unref(buf);
        return 0;
    }
    *ret_part = (struct buf_part) { buf, 0, n * BLOCK_BYTES };
    return n;
}
