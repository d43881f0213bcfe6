/* proxy/block/disk/loops.c - the disk services of a process, one for each event loop.
 *
 * A disk's ID decides its loop, so any loop can tell where the disk is, and two never open it at once. The services
 * share the read cache and the memory limits. */
#include <assert.h>
#include <stdlib.h>

#include "base/budget.h"
#include "base/hash.h"
#include "proxy/block/disk/private.h"

struct disk_service *disk_service_for(struct disk_service *s, const struct disk_id *id)
{
    const struct disk_service *first = s->first;

    return first->home[XXH3_64bits(id->bytes, DISK_ID_BYTES) % first->homes];
}

struct env *disk_service_env(const struct disk_service *s)
{
    return s->env;
}

int disk_on_each_loop(struct disk_service *first, int (*fn)(struct disk_service *s, const void *arg),
                      const void *arg)
{
    struct task_visit visit;
    int rc = 0;

    assert(first->first == first);
    for (uint32_t i = 0; i < first->o.loop_count && rc == 0; i++) {
        task_visit(&visit, first->home[i]->env);
        rc = fn(first->home[i], arg);
        task_visit_end(&visit);
    }
    return rc ? rc : fn(first, arg);
}

/* --- Beginning. --- */

static struct disk_limits limits_of(const struct disk_limits *given)
{
    return (struct disk_limits){
        .batch_blocks = given->batch_blocks ? given->batch_blocks : BATCH_BLOCKS,
        .draft_blocks = given->draft_blocks ? given->draft_blocks : DRAFT_BLOCKS,
        .direct_blocks = given->direct_blocks ? given->direct_blocks : DIRECT_BLOCKS,
        .map_blocks = given->map_blocks ? given->map_blocks : SEGMENT_BLOCKS,
        .pending_bytes = given->pending_bytes ? given->pending_bytes : PENDING_BYTES,
        .indexes = given->indexes ? given->indexes : INDEXES_MAX,
        .delta_bytes = given->delta_bytes ? given->delta_bytes : DELTA_BYTES,
        .fresh_blocks = given->fresh_blocks ? given->fresh_blocks : FRESH_BLOCKS,
        .dead_blocks = given->dead_blocks ? given->dead_blocks : DEAD_BLOCKS,
        .scan_bytes = given->scan_bytes ? given->scan_bytes : SCAN_BYTES,
        .settle_ms = given->settle_ms ? given->settle_ms : SETTLE_MS,
        .nodes_bytes = given->nodes_bytes ? given->nodes_bytes : budget_share(BUDGET_DISK_MAPS),
        .table_page_bytes = given->table_page_bytes ? given->table_page_bytes : TABLE_PAGE_BYTES,
        .buffers_bytes = given->buffers_bytes ? given->buffers_bytes : budget_share(BUDGET_DISK_WRITES),
        .changes_bytes = given->changes_bytes ? given->changes_bytes : budget_share(BUDGET_DISK_CHANGES),
    };
}

static void free_one(struct disk_service *s)
{
    if (!s)
        return;
    needs_cache_free(s->needs);
    free(s->forwards);
    bundle_cache_free(s->bundles);
    nodes_free(s->nodes);
    block_cache_free(s->cache);
    buf_unref(s->zeros);
    free(s);
}

static void free_all(struct disk_service *first)
{
    for (uint32_t i = 0; first && i < first->o.loop_count; i++)
        free_one(first->home[i]);
    free_one(first);
}

/* 'first' is NULL for the first. NULL: no memory. */
static struct disk_service *new_one(const struct disk_service_options *options, struct disk_service *first,
                                    uint8_t replicas)
{
    struct disk_service *s = calloc(1, sizeof *s);

    if (!s)
        return NULL;
    s->nodes = nodes_new(options->limits.nodes_bytes);
    s->zeros = buf_new((size_t)WINDOW_BLOCKS * BLOCK_BYTES);
    s->cache = first ? NULL : block_cache_new(options->cache_bytes);
    if (!s->nodes || !s->zeros || (!first && !s->cache)) {
        free_one(s);
        return NULL;
    }
    memset(s->zeros->data, 0, s->zeros->capacity);
    s->o = *options;
    s->o.loops = NULL;
    s->first = first ? first : s;
    s->env = options->env;
    s->replicas = replicas;
    s->flight_wait_ms = FLIGHT_WAIT_MS;
    s->homes = options->loop_count ? options->loop_count : 1;
    task_group_init(&s->watchdog, s->env->sched);
    credit_init(&s->moving,
                options->limits.buffers_bytes / 4 / s->homes + (uint64_t)SEGMENT_BLOCKS * BLOCK_BYTES,
                UINT32_MAX);
    return s;
}

static struct disk_service *new_all(const struct disk_service_options *given, uint8_t replicas)
{
    struct disk_service_options options = *given;
    uint64_t share = budget_share(BUDGET_DISK_CACHE);

    options.limits = limits_of(&given->limits);
    options.cache_bytes = given->cache_bytes ? given->cache_bytes : share;
    struct disk_service *first = new_one(&options, NULL, replicas);
    if (!first)
        return NULL;
    first->cache_room = options.cache_bytes;
    first->cache_share = options.cache_bytes > share ? options.cache_bytes : share;
    first->home[0] = first;
    for (uint32_t i = 0; i < given->loop_count; i++) {
        options.env = given->loops[i].env;
        options.rpc = given->loops[i].rpc;
        options.rows = given->loops[i].rows;
        options.blobs = given->loops[i].blobs;
        first->home[i] = new_one(&options, first, replicas);
        if (!first->home[i]) {
            free_all(first);
            return NULL;
        }
    }
    return first;
}

static int serve_calls(struct disk_service *s, const void *arg)
{
    (void)arg;
    manage_register(s);
    return 0;
}

int disk_service_new(const struct disk_service_options *options, struct disk_service **ret_service,
                     struct error *err)
{
    uint8_t widest = 0;

    assert(options->loop_count <= LOOPS_MAX);
    for (int replicas = 1; replicas <= ROW_RING_MAX; replicas++)
        if (options->index_ring(options->index_ring_ctx, (uint8_t)replicas))
            widest = (uint8_t)replicas;
    if (widest == 0)
        return error_set(err, -E_UNAVAILABLE, "virtual disks need an index ring");
    struct disk_service *first = new_all(options, widest);
    if (!first)
        return error_set(err, -ENOMEM, "no memory for virtual disks");
    disk_on_each_loop(first, serve_calls, NULL);
    *ret_service = first;
    return 0;
}

/* --- Changes of rings. --- */

static int wake_committers(struct disk_service *s, const void *arg)
{
    (void)arg;
    for (struct disk *disk = s->disks; disk; disk = disk->next)
        waitq_wake_one(&disk->commit_q);
    return 0;
}

void disk_rings_changed(struct disk_service *s)
{
    if (!s || s->ending)
        return;
    wait_group_add(&s->asked, 1); /* The services outlive this. */
    disk_on_each_loop(s, wake_committers, NULL);
    wait_group_done(&s->asked);
}

/* --- Ending. Each step is done on all loops before the next, since a call may be on its way between two. --- */

static int begin_stop(struct disk_service *s, const void *arg)
{
    (void)arg;
    if (!s->stopping)
        disk_service_watch_closes(s);
    s->stopping = true;
    return 0;
}

void disk_service_stopping(struct disk_service *s)
{
    if (s)
        disk_on_each_loop(s, begin_stop, NULL);
}

static int set_cut_off(struct disk_service *s, const void *deadline)
{
    s->cut_off_at = *(const int64_t *)deadline;
    return 0;
}

void disk_service_cut_off(struct disk_service *s, int64_t deadline)
{
    if (s)
        disk_on_each_loop(s, set_cut_off, &deadline);
}

WAITS static int end_calls(struct disk_service *s, const void *arg)
{
    (void)arg;
    s->stopping = true;
    manage_stop(s);
    return 0;
}

WAITS static int close_disks(struct disk_service *s, const void *arg)
{
    (void)arg;
    disk_service_close_all(s);
    return 0;
}

struct disk_service *disk_service_free(struct disk_service *s)
{
    if (!s)
        return NULL;
    s->ending = s->stopping = true;
    disk_on_each_loop(s, end_calls, NULL);
    disk_on_each_loop(s, close_disks, NULL);
    free_all(s);
    return NULL;
}
