/* storage/disk_log/disk_log_tend.c - the segments of the journal of disks: made before they are needed, won back when little of them is, given
 * back when many are free.
 *
 * The journal goes round, so one old batch of an idle disk holds everything behind it. When the journal is larger than what is
 * needed of it explains, the oldest segment's live batches are copied to the end. A round then copies 'live' bytes once for
 * COPY_RATIO times as many that were written. */
#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "storage/disk_log/disk_log_private.h"

COUNTER(disk_log_copied_bytes, "Bytes of virtual disks' batches copied forward in journals, so that older segments became free.");

enum {
    COPY_RATIO = 3,
    ANCHOR_BYTES = 128,                           /* What each disk needs of the journal beside its batches, about. */
    COPY_OPS = 64, COPY_BYTES = 256 * 1024,       /* In one append: others wait for it. */
    SEGMENTS_SPARE = 4                            /* So few left: a quarter of garbage is enough. */
};

/* --- What is to be done. --- */

static bool copy_wanted(const struct disk_log *log)
{
    uint64_t used = (log->life_newest - log->life_oldest) * journal_segment_bytes(log->journal),
             wanted = log->options.segments * journal_segment_bytes(log->journal),
             live = log->bytes + (uint64_t)log->count * ANCHOR_BYTES;

    /* On a nearly full drive the journal can't grow to the size that is wanted: a new segment would reach into the reserve. */
    bool grows = !log->device->full &&
                 device_room(log->device->free_bytes, log->device->reserve_bytes) >= 2 * (uint64_t)journal_segment_bytes(log->journal);
    if (used == 0 || (used <= wanted && grows))
        return false;
    return (used > wanted && used - wanted > COPY_RATIO * live) ||
           (journal_segments_left(log->journal, grows) < SEGMENTS_SPARE && used / 5 * 4 > live);
}

/* Segments that nobody needs are free only once a record says so. Mostly the next batch does, but it may never come, or be
 * refused because no segment is free. */
static bool mark_wanted(const struct disk_log *log)
{
    uint32_t unmarked = log->life_oldest - log->life_marked;

    return log->count && (unmarked >= log->options.segments ||
                          (unmarked && journal_segments_left(log->journal, false) == 0));
}

/* --- Copying. --- */

/* One append's worth, of as many disks as there are: each append takes a block at least. */
struct copier {
    struct disk_log     *log;
    uint32_t             life;                    /* What is emptied. */
    uint32_t             bucket;                  /* How far it is. */
    uint32_t             count, copies;           /* Operations; the first 'copies' of them have a payload. */
    size_t               bytes;
    struct dlog_op       op[COPY_OPS];
    struct journal_place place[COPY_OPS];
    struct buf_part      part[COPY_OPS];
    uint8_t              id[COPY_OPS][DISK_ID_BYTES];
    struct dlog_op       before;                  /* The first one of the last time. */
    uint8_t              before_id[DISK_ID_BYTES];
};

static bool full(const struct copier *c)
{
    return c->count == COPY_OPS || c->bytes >= COPY_BYTES;
}

static void add(struct copier *c, const struct dlog *disk, enum dlog_op_kind kind, uint64_t last, const struct journal_place *place)
{
    memcpy(c->id[c->count], disk->id, DISK_ID_BYTES);
    c->op[c->count] = (struct dlog_op) { .kind = kind, .id = c->id[c->count], .last = last, .place = *place };
    c->count++;
}

/* Entries first, then anchors. False: nothing in the segment is needed any more. */
static bool collect(struct copier *c)
{
    c->count = c->copies = 0;
    c->bytes = 0;
    for (; c->bucket < DISK_BUCKETS; c->bucket++) {
        for (const struct dlog *disk = c->log->bucket[c->bucket]; disk; disk = disk->next) {
            for (uint32_t i = disk->begin; i < disk->end && !full(c); i++)
                if (disk->entries[i].place.life == c->life) {
                    add(c, disk, DLOG_OP_COPY, disk->entries[i].last, &disk->entries[i].place);
                    c->bytes += disk->entries[i].place.bytes;
                }
            if (!full(c) && disk->anchor.life == c->life)
                add(c, disk, DLOG_OP_ANCHOR, 0, &disk->anchor);
        }
        if (full(c))
            break;   /* There may be more in this one. */
    }
    return c->count > 0;
}

/* As they lie in the segment, so that neighbours are read at once; what has no payload last. */
static int by_place(const void *a, const void *b)
{
    const struct dlog_op *x = a, *y = b;

    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    return (x->place.offset > y->place.offset) - (x->place.offset < y->place.offset);
}

WAITS static int read_all(struct copier *c)
{
    int rc = 0;

    qsort(c->op, c->count, sizeof c->op[0], by_place);
    for (uint32_t i = 0; i < c->count && c->op[i].kind == DLOG_OP_COPY; i++)
        c->place[i] = c->op[i].place;
    while (rc == 0 && c->copies < c->count && c->op[c->copies].kind == DLOG_OP_COPY) {
        uint32_t from = c->copies, n = 0;

        for (uint32_t i = from; i < c->count && c->op[i].kind == DLOG_OP_COPY; i++)
            n++;
        rc = journal_read(c->log->journal, &c->place[from], n, &c->part[from], &n);
        for (uint32_t i = from; i < from + n && rc == 0; i++, c->copies++) {
            c->part[i].offset += DISK_RECORD_HEADER_BYTES;
            c->part[i].size -= DISK_RECORD_HEADER_BYTES;
            c->op[i].parts = &c->part[i];
            c->op[i].part_count = 1;
            c->op[i].bytes = c->part[i].size;
            counter_add(disk_log_copied_bytes, c->part[i].size);
        }
    }
    return rc;
}

/* Hands over all operations at once, so that they share an append, and waits for them. */
WAITS static int commit_all(struct copier *c)
{
    int rc = 0;

    if (c->log->failed || c->log->closing || !c->log->running)
        return -E_CLOSED;
    for (uint32_t i = 0; i < c->count; i++)
        dlog_enqueue(c->log, &c->op[i]);
    for (uint32_t i = 0; i < c->count; i++) {
        int code = dlog_wait(&c->op[i]);

        rc = rc ? rc : code;
    }
    return rc;
}

/* The same is found again after it was copied: something needed can't be moved. */
static bool stuck(struct copier *c)
{
    bool same = c->before.id && c->op[0].kind == c->before.kind && c->op[0].last == c->before.last &&
                memcmp(c->id[0], c->before_id, DISK_ID_BYTES) == 0;

    c->before = c->op[0];
    memcpy(c->before_id, c->id[0], DISK_ID_BYTES);
    return same;
}

/* Moves what is needed of the oldest segment to the end of the journal. */
WAITS static int copy_oldest(struct disk_log *log)
{
    struct copier *c = calloc(1, sizeof *c);
    int            rc = c ? 0 : -ENOMEM;

    if (!c)
        return rc;
    c->log = log;
    c->life = log->life_oldest;
    while (rc == 0 && collect(c)) {
        rc = stuck(c) ? -E_CORRUPT : read_all(c);
        if (rc == 0)
            rc = commit_all(c);
        for (uint32_t i = 0; i < c->copies; i++)
            buf_unref(c->part[i].buf);
    }
    free(c);
    return rc == -E_STALE ? -E_OVERLOAD : rc;   /* Trimmed meanwhile: another time. */
}

/* Writes some disk's state again. */
WAITS static int mark(struct disk_log *log)
{
    struct dlog_op op = { .kind = DLOG_OP_ANCHOR };
    uint8_t        id[DISK_ID_BYTES];
    uint32_t       i = 0;

    while (i < DISK_BUCKETS && !log->bucket[i])
        i++;
    if (i == DISK_BUCKETS || log->closing || !log->running)
        return -E_CLOSED;
    memcpy(id, log->bucket[i]->id, sizeof id);
    op.id = id;
    op.place = log->bucket[i]->anchor;
    dlog_enqueue(log, &op);
    return dlog_wait(&op);
}

/* --- The task. --- */

WAITS static void tend_task(void *arg)
{
    struct disk_log *log = arg;
    int              rc = 0;

    task_set_flow(FLOW_SYSTEM);
    while (rc == 0 && !log->failed && !log->closing) {
        dlog_applied(log);
        if (mark_wanted(log))
            rc = mark(log);
        else if (journal_wants_resize(log->journal, !log->device->full))
            rc = journal_resize(log->journal);
        else if (copy_wanted(log))
            rc = copy_oldest(log);
        else
            break;
    }
    switch (rc) {
    case 0: case -ENOSPC: case -ENOMEM: case -E_OVERLOAD: case -E_CLOSED: case -E_DEVICE:
        break;   /* Tried again after the next commit, if there is one. */
    default:
        dlog_fail(log, rc, "the journal of disks could not be tended");
    }
    log->tending = false;
    if (log->closer)
        task_unpark(log->closer);
}

void dlog_tend(struct disk_log *log)
{
    if (log->tending || log->failed || log->closing || !log->journal)
        return;
    dlog_applied(log);
    if (!mark_wanted(log) && !copy_wanted(log) && !journal_wants_resize(log->journal, !log->device->full))
        return;
    log->tending = env_spawn(log->env, "disk-tend", tend_task, log) == 0;
}
