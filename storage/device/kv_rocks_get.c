/* storage/device/kv_rocks_get.c - lookups in a RocksDB index.
 *
 * What the memtables and the block cache can answer is answered on the loop; the rest needs a worker. Waking one
 * costs more than a lookup in the page cache, so while lookups are quick they gather and share a worker. Once they
 * wait for the drive, each gets its own. */
#include <time.h>

#include "base/counter.h"
#include "storage/device/kv_rocks_private.h"

COUNTER(kv_get_slow, "Index lookups that had to read from disk.");
COUNTER(kv_get_shared, "Of these, lookups that went along with another one's worker.");

enum {
    SHARED_MAX = 16,        /* Lookups of one worker. */
    SHARED_NS = 500 * 1000, /* What they may take together, going by the last ones. */
    SAMPLE_NS_MAX = 4 * SHARED_NS,
    AVERAGE_OVER = 8,
    MISSES_MAX = 4, /* After so many reads in a row that needed a worker, ... */
    PROBE_EVERY = 8 /* ... only one in so many is tried on the loop first. */
};

/* Keys that are looked up in order, until one is missing. */
struct lookup {
    struct lookup *next;
    struct rocks *rocks;
    struct task *owner;
    const struct slice *key;
    rocksdb_pinnableslice_t *value[2];
    uint32_t found, count;
    char *error;
    int64_t took_ns;
    bool called, done;
    bool unreadable; /* The first key's value is damaged, and its owner will notice. */
    int rc;
};

static rocksdb_pinnableslice_t *get_next(struct lookup *l, const rocksdb_readoptions_t *options)
{
    struct slice key = l->key[l->found];

    return rocksdb_get_pinned(l->rocks->db, options, (const char *)key.data, key.size, &l->error);
}

static int take_error(struct lookup *l)
{
    l->unreadable = l->found == 0 && rocks_is_checked(l->rocks, l->key[0]) && rocks_is_value_damage(l->error);
    int rc = rocks_code(l->error, NULL);

    l->error = NULL;
    return rc;
}

/* Without touching a disk; -EAGAIN: only the disk knows. A table that RocksDB has not open (it opens few at a start,
 * and keeps a limited number) may hold the key: then it claims to have found it, with an empty value. */
static int look_in_memory(struct lookup *l)
{
    while (l->found < l->count) {
        rocksdb_pinnableslice_t *value = get_next(l, l->rocks->read_memory);
        size_t size;

        if (!value)
            return take_error(l);
        rocksdb_pinnableslice_value(value, &size);
        if (size == 0) {
            rocksdb_pinnableslice_destroy(value);
            return -EAGAIN;
        }
        l->value[l->found++] = value;
    }
    return 0;
}

static int64_t clock_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

static void look_on_disk(void *first)
{
    for (struct lookup *l = first; l; l = l->next) {
        int64_t begun = clock_ns();
        uint32_t tries = 0;

        do {
            while (l->found < l->count && (l->value[l->found] = get_next(l, l->rocks->read)))
                l->found++;
        } while (rocks_repair(l->rocks, &l->error, &tries));
        l->took_ns = clock_ns() - begun;
    }
}

static uint32_t share_size(const struct lookups *q)
{
    int64_t size = SHARED_NS / (q->usual_ns + 1);

    return size < 1 ? 1 : size > SHARED_MAX ? SHARED_MAX : (uint32_t)size;
}

static bool worker_due(const struct lookups *q)
{
    return q->running == 0 || q->waiting >= share_size(q);
}

static void call_first(struct lookups *q)
{
    if (!q->first || !worker_due(q) ||
        q->first->called) /* A second wake-up would be kept for its task's next wait. */
        return;
    q->first->called = true;
    task_unpark(q->first->owner);
}

WAITS static void run_waiting(struct lookup *first)
{
    struct rocks *r = first->rocks;
    struct lookups *q = &r->lookups;
    struct lookup *last = first;

    q->waiting--;
    for (uint32_t n = share_size(q); n > 1 && last->next; n--) {
        last = last->next;
        q->waiting--;
    }
    q->first = last->next;
    last->next = NULL;
    q->running++;
    call_first(q);
    struct flow own = task_flow();
    if (last != first && own.flow_class != FLOW_INTERACTIVE) /* A client's lookup may be among the others. */
        task_set_flow(FLOW_SYSTEM);
    int rc = io_queue_work(r->kv.env, r->queue, look_on_disk, first);
    task_set_flow(own);
    q->running--;
    for (struct lookup *l = first; l; l = l->next) {
        q->usual_ns +=
            ((l->took_ns < SAMPLE_NS_MAX ? l->took_ns : SAMPLE_NS_MAX) - q->usual_ns) / AVERAGE_OVER;
        l->rc = rc;
        l->done = true;
        if (l != first) {
            counter_inc(kv_get_shared);
            task_unpark(l->owner);
        }
    }
    call_first(q);
}

WAITS static void wait_for_worker(struct lookups *q, struct lookup *l)
{
    *(q->first ? &q->last->next : &q->first) = l;
    q->last = l;
    q->waiting++;
    if (q->first != l)
        call_first(q);
    while (!l->done) {
        l->called = false;
        if (q->first == l && worker_due(q))
            run_waiting(l);
        else
            task_park_shielded();
    }
}

WAITS static int look_up(struct lookup *l, bool likely)
{
    struct lookups *q = &l->rocks->lookups;
    uint32_t *misses = &q->misses[l->count - 1];
    int rc = likely && *misses >= MISSES_MAX && *misses % PROBE_EVERY ? -EAGAIN : look_in_memory(l);

    if (likely)
        *misses = rc == -EAGAIN ? *misses + 1 : 0;
    if (rc != -EAGAIN)
        return rc;
    counter_inc(kv_get_slow);
    wait_for_worker(q, l);
    /* The task that it went along with may have been cancelled. */
    if (l->rc == -ECANCELED && !l->error) {
        l->next = NULL;
        l->rc = io_queue_work(l->rocks->kv.env, l->rocks->queue, look_on_disk, l);
    }
    rc = take_error(l);
    return l->rc ? l->rc : rc;
}

WAITS int rocks_look_up(struct rocks *r, const struct slice *key, uint32_t count, bool likely,
                        struct arena *arena, struct slice *ret_value)
{
    struct lookup l = {.rocks = r, .owner = task_self(), .key = key, .count = count};
    int rc = look_up(&l, likely);

    if (l.unreadable) {
        ret_value[0] = SLICE("");
        return 0;
    }
    if (rc == 0 && l.found == 0)
        return -ENOENT;
    for (uint32_t i = 0; i < l.found; i++) {
        size_t size;
        const char *data = rocksdb_pinnableslice_value(l.value[i], &size);

        if (rc == 0) {
            ret_value[i] = arena_dup(arena, slice_of(data, size));
            rc = ret_value[i].data ? 0 : -ENOMEM;
        }
        rocksdb_pinnableslice_destroy(l.value[i]);
    }
    return rc;
}
