/* proxy/block/disk/commit.c - from writes to the journals, and from there into the map.
 *
 *   a batch:  FILLING -- full, or the one before is through --> on its way -- on all journals --> in the map, acknowledged
 *
 * One batch is on its way at a time, and what comes meanwhile gathers in the next: the slower the devices, the larger the
 * batches. The order of batches is the order in which writes take effect, here and after a crash. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_batches, "Batches that virtual disks appended to their journals.");
COUNTER(disk_failures, "Open disks that can't go on: taken over elsewhere, or out of memory.");

void disk_fail(struct disk *disk, int code, const char *why)
{
    if (disk->failed)
        return;
    disk->failed = code;
    if (code != -ECANCELED && !(disk->background && code == -E_FENCED)) {
        char name[2 * DISK_ID_BYTES + 1];

        counter_inc(disk_failures);
        if (code == -E_FENCED)
            log_info("disk.taken", "disk=%s epoch=%llu", disk_name(&disk->id, name), (unsigned long long)disk->head.epoch);
        else
            log_error("disk.failed", "disk=%s why=\"%s\" code=%s", disk_name(&disk->id, name), why, error_name(code));
    }
    waitq_wake_all(&disk->commit_q);
    waitq_wake_all(&disk->pack_q);
    waitq_wake_all(&disk->packed_q);
    for (struct disk_watch *w = disk->watches; w; w = w->next)
        w->changed(w->ctx, code);
}

/* --- Filling. --- */

struct batch *batch_get(struct disk *disk, uint32_t blocks, uint32_t record_bytes)
{
    struct batch *b = disk->batch_last;
    struct draft *draft = draft_room(disk, blocks, record_bytes);

    if (!draft || draft_grow(disk, draft, draft->blocks + blocks))
        return NULL;
    if (!b || b->closed || b->draft != draft || b->blocks + blocks > disk->service->o.limits.batch_blocks ||
        b->records.size + disk->notes.size + record_bytes > BATCH_RECORD_BYTES) {
        if (b)
            b->closed = true;
        b = calloc(1, sizeof *b);
        if (!b)
            return NULL;
        b->draft = draft;
        b->first = draft->blocks;
        b->records.limit = 2 * BATCH_RECORD_BYTES;
        b->refs = 1;
        wait_group_add(&b->done, 1);
        draft->uncommitted++;
        *(disk->batch_last ? &disk->batch_last->next : &disk->batch_first) = b;
        disk->batch_last = b;
    }
    if (disk->notes.size) {   /* Groups begun since: they are named before anything in them. */
        text_add(&b->records, text_slice(&disk->notes));
        draft->record_bytes += (uint32_t)disk->notes.size;
        disk->notes.size = 0;
    }
    draft->record_bytes += record_bytes;
    return b;
}

struct batch *batch_special(struct disk *disk, uint32_t record_bytes, void (*fill)(struct disk *disk, struct batch *batch, void *ctx),
                            void *ctx)
{
    struct batch *b;

    if (disk->batch_last)
        disk->batch_last->closed = true;
    b = batch_get(disk, 0, record_bytes);
    if (b) {
        b->closed = true;
        b->fill = fill;
        b->ctx = ctx;
    }
    return b;
}

static void batch_unref(struct batch *b)
{
    if (--b->refs > 0)
        return;
    text_done(&b->records);
    free(b);
}

static void batch_ends(struct disk *disk, int rc)
{
    struct batch *b = disk->batch_first;

    disk->batch_first = b->next;
    if (!b->next)
        disk->batch_last = NULL;
    b->draft->uncommitted--;
    if (b->abandoned) {
        disk->space.abandoned--;
        disk->written_seq = rc ? UINT64_MAX : disk->seq;
    } else {
        b->rc = rc;
        wait_group_done(&b->done);
    }
    batch_unref(b);
}

/* The first batch may be on some journals already, so none is withdrawn. As after any failed write, the blocks may be old or new. */
void commit_note_no_space(struct disk *disk)
{
    if (!disk->space.journal_refused_at)
        disk->space.journal_refused_at = env_now(disk->service->env);
    (void)clean_tick(disk);
    waitq_wake_all(&disk->committed_q);
    if (!space_waited_enough(disk))
        return;
    if (space_journal_may_use_reserve(disk) && !disk->space.journal_uses_reserve)
        return;   /* A discard came since the last try began. */
    for (struct batch *b = disk->batch_first; b; b = b->next) {
        if (b->abandoned)
            continue;
        b->abandoned = b->closed = true;
        b->fill = NULL;
        b->rc = -ENOSPC;
        disk->space.abandoned++;
        wait_group_done(&b->done);
    }
}

static void batches_fail(struct disk *disk)
{
    while (disk->batch_first)
        batch_ends(disk, disk->failed ? disk->failed : -ECANCELED);
}

WAITS int batch_wait(struct disk *disk, struct batch *b, struct error *err)
{
    int rc;

    b->refs++;
    b->interactive |= task_flow().flow_class == FLOW_INTERACTIVE;
    if (disk->deaf)
        batches_fail(disk);
    waitq_wake_one(&disk->commit_q);
    /* Also when the caller was cancelled: who writes these blocks next must see what became of it. */
    wait_group_wait_shielded(&b->done);
    rc = b->rc;
    batch_unref(b);
    if (rc == -ENOSPC)
        return space_refuse(err);
    return rc ? error_set(err, rc, "the write did not reach the journals: %s", error_text(rc)) : 0;
}

/* --- Taking effect. --- */

static int apply_one(struct disk *disk, const struct record *r, uint64_t seq)
{
    struct segment *s;

    switch (r->kind) {
    case RECORD_AT:
        if (place_block(r->place) == 0 && table_segment(&disk->table, place_segment(r->place)).leaf == SEGMENT_RUN) {
            s = table_change(&disk->table, place_segment(r->place));
            if (!s)
                return -ENOMEM;
            s->leaf = (uint32_t)(r->first / NODE_SPOTS);
        }
        return delta_put(&disk->map.now, r->first, (uint32_t)r->count, r->place, r->sums);
    case RECORD_ZERO:
        return map_zero(&disk->map, r->first, r->count, r->place);
    case RECORD_SEGMENT:
        return table_add_segment(&disk->table, &r->segment, seq, r->segment.indexed ? SEGMENT_INDEXED : SEGMENT_RUN);
    case RECORD_GROUP:
        return table_add_group(&disk->table, &r->group);
    }
    return -E_CORRUPT;
}

int disk_apply(struct disk *disk, struct slice records, uint64_t seq)
{
    struct bytes_reader reader;
    struct record       r;
    int                 rc;

    bytes_reader_init(&reader, records);
    while ((rc = record_next(&reader, &r)) == 1) {
        rc = apply_one(disk, &r, seq);
        if (rc)
            break;
    }
    return rc;
}

int history_add(struct disk *disk, struct slice records, uint64_t seq, uint64_t draft)
{
    if (disk->marks == disk->marks_capacity) {
        uint32_t     n = disk->marks_capacity ? disk->marks_capacity * 2 : 256;
        struct mark *more = realloc(disk->mark, n * sizeof *more);

        if (!more)
            return -ENOMEM;
        disk->mark = more;
        disk->marks_capacity = n;
    }
    text_add(&disk->history, records);
    disk->mark[disk->marks++] = (struct mark) { seq, draft, disk->history.size };
    return disk->history.failed ? -ENOMEM : 0;
}

/* --- The task. --- */

WAITS static int commit(struct disk *disk, struct batch *b)
{
    uint64_t seq = disk->seq + 1;
    int      rc;

    if (b->fill)
        b->fill(disk, b, b->ctx);
    /* The records of large writes travel as quickly as small writes, since the next batch waits for them. Without a
     * project, they give drives no reason to hold other bulk work back. */
    struct flow flow = task_flow();
    if (!b->interactive && b->blocks == 0)
        task_set_flow(FLOW_SYSTEM);
    rc = b->records.failed ? -ENOMEM : journals_append(disk, b, seq);
    task_set_flow(flow);
    disk->space.journal_refused_at = 0;

    if (rc == 0) {
        counter_inc(disk_batches);
        wear_charge_batch(disk, b);
        rc = disk_apply(disk, text_slice(&b->records), seq);
        if (rc == 0)
            rc = history_add(disk, text_slice(&b->records), seq, b->draft->number);
    }
    if (rc)
        disk_fail(disk, rc, "a batch can't be committed");
    else
        disk->seq = seq;
    return rc;
}

/* Exactly here: what a checkpoint covers is in drafts up to that one, and nothing else is. */
static void freeze_if_due(struct disk *disk)
{
    if (!disk->freezing || (disk->batch_first && disk->batch_first->draft->number <= disk->freeze_draft))
        return;
    disk->map.frozen = disk->map.now;
    disk->map.now = (struct delta) { 0 };
    disk->map.merged = 0;
    disk->frozen_seq = disk->seq;
    disk->freezing = false;
    waitq_wake_all(&disk->committed_q);
}

/* For an idle disk. This node may learn a moment before or after the witness that the room's drives are back. */
static bool may_regain_room(const struct disk *disk, int64_t *io_look_at)
{
    uint16_t devices[DISK_JOURNALS_MAX];

    if (!journals_lack_a_room(disk))
        return false;
    *io_look_at = env_now(disk->service->env) + NS_PER_S;
    return journals_choose(disk, NULL, 0, devices) >= journals_min(disk);
}

WAITS void commit_task(void *arg)
{
    struct disk *disk = arg;

    task_set_job(FLOW_JOB_NONE, FLOW_INTERACTIVE);
    for (;;) {
        struct batch *b = disk->batch_first;
        int64_t       until = TASK_FOREVER;
        uint32_t      unwanted;

        if (disk->failed)
            break;
        task_charge_like(disk->payer);
        int64_t settle_at = clean_tick(disk);
        freeze_if_due(disk);
        if (!b)
            waitq_wake_all(&disk->committed_q);
        if (!b && disk->ending)
            break;
        if (!b && disk->state == DISK_OPEN && ((unwanted = journals_unwanted(disk)) || may_regain_room(disk, &until))) {
            int rc = journals_renew(disk, unwanted, 0);
            if (rc == -ENOSPC && waitq_wait(&disk->commit_q, env_now(disk->service->env) + NS_PER_S) != -ECANCELED)
                continue;
            if (rc)
                disk_fail(disk, rc, "its journals can't move");
            continue;
        }
        if (!b || holds_stop(disk, b, &until)) {
            until = settle_at < until ? settle_at : until;
            if (waitq_wait(&disk->commit_q, until) == -ECANCELED)
                disk_fail(disk, -ECANCELED, "cancelled");
            continue;
        }
        b->closed = true;
        batch_ends(disk, commit(disk, b));
        if (disk->draft_first->sealed)
            waitq_wake_all(&disk->pack_q);
    }
    disk->deaf = true;
    batches_fail(disk);
    waitq_wake_all(&disk->committed_q);
    disk_task_kept_ends(disk);
}
