/* base/buf.c - pools of aligned data blocks, by power-of-two size.
 *
 * Small blocks come from the heap, and each thread keeps those that it freed: no lock.
 * Large ones are cut, under a lock, from slabs of 2 MiB, each one huge page where the
 * kernel has them: a disk then gets a block in one piece, not as hundreds of
 * pages to be looked up, pinned and listed one by one, and a block that is used
 * anew costs no page faults. A slab serves one size until all of it is free. */
#include "base/buf.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "base/budget.h"
#include "base/loops.h"
#include "base/sanitize.h"

enum {
    BUF_CLASSES = 10,                    /* 4 KiB << 9 is BUF_SIZE_MAX. */
    SLAB_BYTES = BUF_SIZE_MAX,
    SLAB_CLASS = 4,                      /* The first that is cut from slabs: 64 KiB. */
    SLAB_BUFS_MAX = 32,
#if defined(__SANITIZE_ADDRESS__)
    HEAP_CLASSES = BUF_CLASSES,          /* All from the heap, and freed at once, so that stale pointers are found. */
    HEAP_POOLED_MAX = 0,
#else
    HEAP_CLASSES = SLAB_CLASS,
    HEAP_POOLED_MAX = 16 * 1024 * 1024,  /* Free bytes kept over all classes of the heap, ... */
#endif
    UNTOLD_MAX = 256 * 1024,             /* A thread's share of the totals is added in such steps. */
    DATA_LOOP_PART = 8,                  /* Of HEAP_POOLED_MAX, since there are many. */
    SLABS_FREE_MAX = 64                  /* ... and slabs that are wholly free. */
};
static_assert(HEAP_POOLED_MAX + SLABS_FREE_MAX * SLAB_BYTES <= BUF_POOLED_MAX, "what is kept is what the header says");
static_assert(BUF_ALIGN << (BUF_CLASSES - 1) == BUF_SIZE_MAX, "the largest class is the largest buffer");
static_assert((BUF_ALIGN << SLAB_CLASS) * SLAB_BUFS_MAX == SLAB_BYTES, "a slab has room for its smallest buffers");

/* While in a pool, 'data' stays with its header and the header's 'refs' is 0. */
struct pooled {
    struct buf     buf;
    struct pooled *next;
};

struct slab {
    struct buf   buf[SLAB_BUFS_MAX];   /* First: found from a buffer by its index. */
    uint8_t     *base;                 /* SLAB_BYTES-aligned. */
    uint32_t     free;                 /* Bit per buffer. */
    uint32_t     all;                  /* 'free' when all are. */
    struct slab *prev, *next;          /* Among those of its class with free buffers, or the free ones. */
};

static _Thread_local struct {
    struct pooled *first[HEAP_CLASSES];
    uint32_t       count[HEAP_CLASSES];
    uint32_t       low[HEAP_CLASSES];     /* Least count since buf_trim_unused(): so many were not needed. */
    size_t         heap_pooled_bytes;
    int64_t        live_untold, pooled_untold;   /* Bytes that 'heap_told' does not have yet. */
} pools;

static struct {
    _Atomic int64_t live, pooled;
} heap_told;

static struct {
    pthread_mutex_t lock;                 /* A leaf. */
    struct slab   *partial[BUF_CLASSES];  /* Some buffers free, some not. */
    struct slab   *slab_free;             /* Singly linked: the last one used first. */
    uint32_t       slabs_free, slabs_low;
    size_t         slab_bytes;            /* Of all slabs. */
    size_t         slab_live_bytes;
} slabs = { .lock = PTHREAD_MUTEX_INITIALIZER };

static uint32_t class_of(size_t capacity)
{
    if (capacity <= BUF_ALIGN)
        return 0;
    return 64 - (uint32_t)__builtin_clzll((capacity - 1) / BUF_ALIGN);
}

/* --- Small buffers: the heap. --- */

static void heap_count(int64_t live, int64_t pooled, bool now)
{
    pools.heap_pooled_bytes += (size_t)pooled;
    pools.live_untold += live;
    pools.pooled_untold += pooled;
    if (!now && llabs(pools.live_untold) + llabs(pools.pooled_untold) < UNTOLD_MAX)
        return;
    heap_told.live += pools.live_untold;
    heap_told.pooled += pools.pooled_untold;
    pools.live_untold = pools.pooled_untold = 0;
}

static struct buf *heap_new(uint32_t class_index)
{
    size_t         bytes = (size_t)BUF_ALIGN << class_index;
    struct pooled *p = pools.first[class_index];

    if (p) {
        pools.first[class_index] = p->next;
        heap_count(0, -(int64_t)bytes, false);
        if (--pools.count[class_index] < pools.low[class_index])
            pools.low[class_index] = pools.count[class_index];
    } else {
        p = malloc(sizeof *p);
        if (!p)
            return NULL;
        p->buf = (struct buf) { .class_index = class_index, .capacity = bytes, .data = aligned_alloc(BUF_ALIGN, bytes) };
        if (!p->buf.data) {
            free(p);
            return NULL;
        }
    }
    p->next = NULL;
    heap_count((int64_t)bytes, 0, false);
    return &p->buf;
}

static void pooled_free(struct pooled *p)
{
    free(p->buf.data);
    free(p);
}

static void heap_put(struct buf *buf)
{
    struct pooled *p = (struct pooled *)buf;

    heap_count(-(int64_t)buf->capacity, 0, false);
    if (pools.heap_pooled_bytes + buf->capacity > (size_t)HEAP_POOLED_MAX / (task_loop() ? DATA_LOOP_PART : 1)) {
        pooled_free(p);
        return;
    }
    p->next = pools.first[buf->class_index];
    pools.first[buf->class_index] = p;
    pools.count[buf->class_index]++;
    heap_count(0, (int64_t)buf->capacity, false);
}

static void heap_trim(uint32_t i, uint32_t drop)
{
    for (; drop > 0; drop--) {
        struct pooled *p = pools.first[i];
        pools.first[i] = p->next;
        pools.count[i]--;
        heap_count(0, -(int64_t)p->buf.capacity, false);
        pooled_free(p);
    }
    pools.low[i] = pools.count[i];
}

/* --- Large buffers: slabs. --- */

static uint8_t *slab_map(void)
{
    uint8_t *p = mmap(NULL, 2 * (size_t)SLAB_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
                      -1, 0);
    if (p == MAP_FAILED)
        return NULL;
    size_t before = -(uintptr_t)p % SLAB_BYTES;

    if (before)
        munmap(p, before);
    munmap(p + before + SLAB_BYTES, SLAB_BYTES - before);
    p += before;
    madvise(p, SLAB_BYTES, MADV_HUGEPAGE);   /* Where it can't be, small pages do as well. */
    return p;
}

static void slab_unmap(struct slab *s)
{
    munmap(s->base, SLAB_BYTES);
    slabs.slab_bytes -= SLAB_BYTES;
    free(s);
}

static struct slab *slab_new(void)
{
    struct slab *s = slabs.slab_free;

    if (s) {
        slabs.slab_free = s->next;
        if (--slabs.slabs_free < slabs.slabs_low)
            slabs.slabs_low = slabs.slabs_free;
        return s;
    }
    s = malloc(sizeof *s);
    if (!s)
        return NULL;
    s->base = slab_map();
    if (!s->base) {
        free(s);
        return NULL;
    }
    slabs.slab_bytes += SLAB_BYTES;
    return s;
}

static void partial_add(struct slab *s, uint32_t class_index)
{
    s->prev = NULL;
    s->next = slabs.partial[class_index];
    if (s->next)
        s->next->prev = s;
    slabs.partial[class_index] = s;
}

static void partial_remove(struct slab *s, uint32_t class_index)
{
    *(s->prev ? &s->prev->next : &slabs.partial[class_index]) = s->next;
    if (s->next)
        s->next->prev = s->prev;
}

/* Makes a free slab one of a class. */
static void slab_cut(struct slab *s, uint32_t class_index)
{
    size_t   bytes = (size_t)BUF_ALIGN << class_index;
    uint32_t count = (uint32_t)(SLAB_BYTES / bytes);

    for (uint32_t i = 0; i < count; i++)
        s->buf[i] = (struct buf) { .class_index = class_index, .capacity = bytes, .data = s->base + i * bytes };
    s->all = s->free = (uint32_t)((UINT64_C(1) << count) - 1);
    partial_add(s, class_index);
}

static struct buf *slab_buf_new(uint32_t class_index)
{
    struct slab *s = slabs.partial[class_index];

    if (!s) {
        s = slab_new();
        if (!s)
            return NULL;
        slab_cut(s, class_index);
    }
    uint32_t i = (uint32_t)__builtin_ctz(s->free);
    s->free &= ~(UINT32_C(1) << i);
    if (s->free == 0)
        partial_remove(s, class_index);
    slabs.slab_live_bytes += s->buf[i].capacity;
    return &s->buf[i];
}

static void slab_buf_put(struct buf *buf)
{
    uint32_t     i = (uint32_t)((uintptr_t)buf->data % SLAB_BYTES / buf->capacity);
    struct slab *s = (struct slab *)(buf - i);

    slabs.slab_live_bytes -= buf->capacity;
    if (s->free == 0)
        partial_add(s, buf->class_index);
    s->free |= UINT32_C(1) << i;
    if (s->free != s->all)
        return;
    partial_remove(s, buf->class_index);
    if (slabs.slabs_free >= SLABS_FREE_MAX || slabs.slabs_free >= budget_share(BUDGET_FREE_BUFFERS) / SLAB_BYTES) {
        slab_unmap(s);
        return;
    }
    s->next = slabs.slab_free;
    slabs.slab_free = s;
    slabs.slabs_free++;
}

static void slab_trim(uint32_t drop)
{
    for (; drop > 0; drop--) {
        struct slab *s = slabs.slab_free;
        slabs.slab_free = s->next;
        slabs.slabs_free--;
        slab_unmap(s);
    }
    slabs.slabs_low = slabs.slabs_free;
}

/* --- The interface. --- */

struct buf *buf_new(size_t capacity)
{
    if (capacity > BUF_SIZE_MAX)
        return NULL;
    uint32_t    class_index = class_of(capacity);
    struct buf *buf;

    if (class_index < HEAP_CLASSES) {
        buf = heap_new(class_index);
    } else {
        pthread_mutex_lock(&slabs.lock);
        buf = slab_buf_new(class_index);
        pthread_mutex_unlock(&slabs.lock);
    }
    if (buf)
        atomic_store_explicit(&buf->refs, 1, memory_order_relaxed);
    return buf;
}

struct buf *buf_ref(struct buf *buf)
{
    uint32_t before = atomic_fetch_add_explicit(&buf->refs, 1, memory_order_relaxed);

    assert(before > 0 && before < UINT32_MAX);
    (void)before;
    return buf;
}

struct buf *buf_unref(struct buf *buf)
{
    if (!buf)
        return NULL;
    uint32_t before = atomic_fetch_sub_explicit(&buf->refs, 1, memory_order_acq_rel);
    assert(before > 0);
    if (before > 1)
        return NULL;
    if (buf->class_index < HEAP_CLASSES) {
        heap_put(buf);
        return NULL;
    }
    pthread_mutex_lock(&slabs.lock);
    slab_buf_put(buf);
    pthread_mutex_unlock(&slabs.lock);
    return NULL;
}

size_t buf_live_bytes(void)
{
    heap_count(0, 0, true);
    pthread_mutex_lock(&slabs.lock);
    int64_t bytes = heap_told.live + (int64_t)slabs.slab_live_bytes;
    pthread_mutex_unlock(&slabs.lock);
    return bytes > 0 ? (size_t)bytes : 0;   /* One thread may have told of freeing what another has not told of yet. */
}

size_t buf_pooled_bytes(void)
{
    heap_count(0, 0, true);
    pthread_mutex_lock(&slabs.lock);
    size_t bytes = (size_t)heap_told.pooled + slabs.slab_bytes - slabs.slab_live_bytes;
    pthread_mutex_unlock(&slabs.lock);
    return bytes;
}

void buf_trim(void)
{
    for (uint32_t i = 0; i < HEAP_CLASSES; i++)
        heap_trim(i, pools.count[i]);
    heap_count(0, 0, true);
    pthread_mutex_lock(&slabs.lock);
    slab_trim(slabs.slabs_free);
    pthread_mutex_unlock(&slabs.lock);
}

void buf_trim_unused(bool shared)
{
    for (uint32_t i = 0; i < HEAP_CLASSES; i++)
        heap_trim(i, pools.low[i]);
    heap_count(0, 0, true);
    if (!shared)
        return;
    pthread_mutex_lock(&slabs.lock);
    slab_trim(slabs.slabs_low);
    pthread_mutex_unlock(&slabs.lock);
}
