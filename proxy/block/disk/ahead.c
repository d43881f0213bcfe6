/* proxy/block/disk/ahead.c - what will probably be read soon is fetched into the cache.
 *
 * Reads that follow each other make a stream. From its third read on more and more is fetched ahead of it, while half of what was
 * fetched before is still to be read. Large reads need none of this: who makes them makes several at once. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_blocks_ahead, "Blocks of virtual disks that were read before anybody asked for them.");

enum {
    AHEAD_MIN = 32, AHEAD_MAX = 256,          /* Blocks at a time. */
    AHEAD_READ_MAX = 64,                      /* Reads of more are large. */
    READS_ALONE = 2,                          /* Of a stream, before anything is read ahead. */
    SLACK_READS = 8                           /* Several that are made at once come in any order. */
};

struct ahead {
    struct ahead  *next;                      /* In disk->aheads. */
    struct disk   *disk;
    struct stream *stream;                    /* NULL: somebody asked for it. */
    uint64_t       first, end;                /* What is still to come. */
};

/* --- Fetching. --- */

static void ends(struct ahead *a)
{
    struct disk   *disk = a->disk;
    struct ahead **at = &disk->aheads;

    while (*at != a)
        at = &(*at)->next;
    *at = a->next;
    if (a->stream)
        a->stream->busy = false;
    waitq_wake_all(&disk->ahead_q);
    free(a);
    disk_task_ends(disk);
}

WAITS static void ahead_task(void *arg)
{
    struct ahead *a = arg;
    struct disk  *disk = a->disk;
    struct arena  arena;

    task_set_job(FLOW_JOB_NONE, FLOW_INTERACTIVE);   /* A client's read may wait for it. */
    task_set_flow(flow_of_transfer(task_flow(), AHEAD_MAX * BLOCK_BYTES));
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (a->first < a->end && !disk->failed && !disk->stopping) {
        uint32_t         n = a->end - a->first < AHEAD_MAX ? (uint32_t)(a->end - a->first) : AHEAD_MAX, count;
        struct buf_part *parts;

        if (blocks_read(disk, a->first, n, KEEP_AHEAD, &arena, &parts, &count, NULL))
            break;
        for (uint32_t i = 0; i < count; i++)
            buf_unref(parts[i].buf);
        arena_reset(&arena);
        counter_add(disk_blocks_ahead, n);
        a->first += n;
        waitq_wake_all(&disk->ahead_q);
    }
    arena_done(&arena);
    ends(a);
}

static int fetch(struct disk *disk, struct stream *stream, uint64_t first, uint64_t end)
{
    struct ahead *a = malloc(sizeof *a);

    if (!a)
        return -ENOMEM;
    *a = (struct ahead) { disk->aheads, disk, stream, first, end };
    if (disk_task_begin(disk, "disk-ahead", ahead_task, a)) {
        free(a);
        return -ENOMEM;
    }
    disk->aheads = a;
    return 0;
}

WAITS void disk_prefetch(struct disk *disk, uint64_t offset, uint32_t size)
{
    struct task_visit visit;

    task_visit(&visit, disk->service->env);
    if (!disk->share && size <= disk->service->first->cache_room / 8 && disk_range_check(disk, offset, size, NULL) == 0)
        fetch(disk, NULL, offset / BLOCK_BYTES, (offset + size + BLOCK_BYTES - 1) / BLOCK_BYTES);
    task_visit_end(&visit);
}

/* --- Streams. --- */

/* The one that the read belongs to, or the oldest one, begun anew. NULL: all others are busy. */
static struct stream *stream_of(struct disk *disk, uint64_t first, uint32_t count)
{
    uint64_t       slack = (uint64_t)count * SLACK_READS;
    struct stream *oldest = NULL;

    for (uint32_t i = 0; i < STREAMS_MAX; i++) {
        struct stream *s = &disk->streams[i];

        if (s->reads > 0 && first <= s->next + slack && s->next <= first + slack)
            return s;
        if (!s->busy && (!oldest || s->used < oldest->used))
            oldest = s;
    }
    if (oldest)
        *oldest = (struct stream) { .next = first };
    return oldest;
}

static void stream_read(struct disk *disk, uint64_t first, uint32_t count)
{
    uint64_t       blocks = (disk->head.view.size + BLOCK_BYTES - 1) / BLOCK_BYTES, begin, end;
    struct stream *s = stream_of(disk, first, count);

    if (!s)
        return;
    s->used = ++disk->stream_time;
    if (s->next < first + count)
        s->next = first + count;
    begin = s->end > s->next ? s->end : s->next;
    if (++s->reads <= READS_ALONE || s->busy || begin - s->next > s->window / 2)
        return;
    s->window = s->window ? s->window * 2 < AHEAD_MAX ? s->window * 2 : AHEAD_MAX : AHEAD_MIN;
    end = begin + s->window < blocks ? begin + s->window : blocks;
    if (end > begin && fetch(disk, s, begin, end) == 0) {
        s->end = end;
        s->busy = true;
    }
}

static bool comes(const struct disk *disk, uint64_t first, uint32_t count)
{
    for (const struct ahead *a = disk->aheads; a; a = a->next)
        if (a->first < first + count && first < a->end)
            return true;
    return false;
}

WAITS void ahead_look(struct disk *disk, uint64_t first, uint32_t count)
{
    if (count <= AHEAD_READ_MAX)
        stream_read(disk, first, count);
    while (comes(disk, first, count) && waitq_wait(&disk->ahead_q, TASK_FOREVER) == 0)
        ;
}
