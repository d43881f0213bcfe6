/* proxy/block/disk/pack.c - what was committed goes into segments, and the head says so; then the journals can forget it.
 *
 * A segment of small writes ends with an *index*: the records of all changes since the index before it, whether their blocks are
 * in this segment or elsewhere. The head names the last index, and that one names the others since the last checkpoint: with
 * them and the journals' rest everything is known. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_segments_failed, "Tries to store a segment that failed and are repeated.");

enum { AGAIN_MS = 100 };

/* --- The index. --- */

static struct buf **chunks_of(struct draft *draft)
{
    return draft->packed[0] ? draft->packed : draft->chunk;
}

/* Completes a draft. What is written again under the same id is the same. */
WAITS static int draft_finish(struct disk *disk, struct draft *draft)
{
    struct text     text = { .limit = UINT32_MAX };
    struct buf_part parts[DRAFT_CHUNKS];
    uint32_t        marks = 0, bytes = draft->blocks * BLOCK_BYTES;
    uint64_t        border;
    int             rc;

    if (passage_is(&draft->index))   /* Only devices may have come or gone since. */
        return draft->written ? 0 : segment_fit(disk, chunks_of(draft), &draft->index);
    chunk_parts(draft->chunk, bytes, parts);
    rc = disk->head.compress ? segment_compress(disk, parts, draft->blocks, draft->packed, &bytes) : -E_LIMIT;
    if (rc && rc != -E_LIMIT)
        return rc;
    border = holds_border(disk, draft->number);
    while (marks < disk->marks && disk->mark[marks].draft <= border)
        marks++;
    index_begin_next(disk, &text, bytes, GROUP_BYTES + (marks ? disk->mark[marks - 1].end : 0));
    /* The batch that names the segment's own group may come later than those of this index, or never. */
    record_put_group(&text, &table_group(&disk->table, draft->number / GROUP_SEGMENTS)->about);
    if (marks)
        text_add(&text, slice_of(disk->history.data, disk->mark[marks - 1].end));
    rc = text.failed ? -ENOMEM : segment_close(disk, draft->number, chunks_of(draft), bytes, text_slice(&text), &draft->index);
    struct index_view view;
    if (rc == 0 && index_decode(text_slice(&text), &view) == 0)
        index_copies_add(disk, &draft->index, &view);
    text_done(&text);
    if (rc)
        return rc;
    draft->index.packed = draft->packed[0] ? (uint16_t)draft->blocks : 0;
    draft->index.seq = marks ? disk->mark[marks - 1].seq : disk->head.view.seq;
    draft->marks = marks;
    return 0;
}

/* --- The head. --- */

struct naming_index {
    const struct disk *disk;
    struct passage     index;        /* Its own copy: a checkpoint may come first, and disk->index has no index any more that it covers. */
};

static int name_index(void *ctx, bool exists, struct head *head, struct error *err)
{
    const struct naming_index *n = ctx;

    (void)exists;
    (void)err;
    head->view.index = n->index;
    head->view.seq = head->view.index.seq;
    if (head->next_group < n->disk->next_group)
        head->next_group = n->disk->next_group;
    return 0;
}

/* The first 'marks' batches of the history are in an index. */
static void history_drop(struct disk *disk, uint32_t marks)
{
    size_t end = marks ? disk->mark[marks - 1].end : 0;

    memmove(disk->history.data, disk->history.data + end, disk->history.size - end);
    disk->history.size -= end;
    disk->marks -= marks;
    memmove(disk->mark, disk->mark + marks, disk->marks * sizeof *disk->mark);
    for (uint32_t i = 0; i < disk->marks; i++)
        disk->mark[i].end -= end;
}

int indexes_add(struct disk *disk, const struct passage *index)
{
    if (disk->indexes == disk->indexes_capacity) {
        uint32_t        n = disk->indexes_capacity ? disk->indexes_capacity * 2 : 16;
        struct passage *more = realloc(disk->index, n * sizeof *more);

        if (!more)
            return -ENOMEM;
        disk->index = more;
        disk->indexes_capacity = n;
    }
    disk->index[disk->indexes++] = *index;
    return 0;
}

/* The last batch with blocks in the draft. Its index may end before: some are on their way yet, or come after a hold. */
static uint64_t last_batch(const struct disk *disk, const struct draft *draft)
{
    uint64_t last = draft->index.seq, seq = disk->seq;

    for (uint32_t i = 0; i < disk->marks; i++)
        if (disk->mark[i].draft == draft->number && disk->mark[i].seq > last)
            last = disk->mark[i].seq;
    for (const struct batch *b = disk->batch_first; b; b = b->next)
        last = ++seq > last && b->draft == draft ? seq : last;
    return last;
}

WAITS static int draft_store(struct disk *disk, struct draft *draft)
{
    struct segment_about about;
    int                  rc = draft_finish(disk, draft);

    draft_count(disk, draft);
    if (rc)
        return rc;
    about = (struct segment_about) { .number = draft->number, .blocks = draft->index.blocks, .packed = draft->index.packed,
                                     .k = draft->index.k };
    if (!draft->written) {
        about.use_reserve = space_pack_may_use_reserve(disk);
        rc = segment_store_chunks(disk, &about, chunks_of(draft), NULL);
        if (rc == 0)
            rc = table_add_segment(&disk->table, &about, draft->index.seq, SEGMENT_INDEXED);
        if (rc == 0)
            table_expect(&disk->table, about.number, last_batch(disk, draft));
        if (rc == 0)
            rc = indexes_add(disk, &draft->index);
        if (rc)
            return rc;
        draft->written = true;
        wear_note_packed(disk, draft);
    }
    struct naming_index naming = { disk, draft->index };
    rc = own_head_update(disk, name_index, &naming, env_now(disk->service->env) + CALL_MS * NS_PER_MS, NULL);
    if (rc)
        return rc;
    history_drop(disk, draft->marks);
    draft->stored = true;
    holds_look(disk);
    checkpoint_if_due(disk);
    waitq_wake_all(&disk->packed_q);
    return 0;
}

/* --- The task. --- */

/* The next draft that can be stored; those that are done go. */
static struct draft *next_draft(struct disk *disk)
{
    struct draft *next;

    for (struct draft *draft = disk->draft_first; draft; draft = next) {
        next = draft->next;
        if (draft->sealed && draft->uncommitted == 0 && (draft->stored || (draft->blocks == 0 && disk->marks == 0))) {
            clean_count_stored(disk, draft);
            draft_free(disk, draft);
            waitq_wake_all(&disk->packed_q);
        } else if (!draft->stored) {
            return draft->sealed && (draft->uncommitted == 0 || (disk->pack_now && disk->marks > 0)) ? draft : NULL;
        }
    }
    return NULL;
}

WAITS void pack_task(void *arg)
{
    struct disk *disk = arg;
    int          rc = 0;

    task_set_job(FLOW_JOB_NONE, FLOW_BULK);
    while (!disk->failed) {
        struct draft *draft = next_draft(disk);

        task_charge_like(disk->payer);
        holds_look(disk);
        if (draft) {
            rc = draft_store(disk, draft);
            disk->space.pack_refused = rc == -ENOSPC;
            if (rc == -ENOSPC) {
                clean_if_due(disk);
                disk->space.refusals++;
                waitq_wake_all(&disk->packed_q);
            }
            if (rc == -E_FENCED || rc == -ECANCELED)
                disk_fail(disk, rc, "a segment can't be stored");
            else if (rc) {
                counter_inc(disk_segments_failed);
                if (task_sleep(AGAIN_MS * NS_PER_MS))
                    disk_fail(disk, -ECANCELED, "cancelled");
            }
        } else if (disk->ending) {
            break;
        } else if (waitq_wait(&disk->pack_q, TASK_FOREVER)) {
            disk_fail(disk, -ECANCELED, "cancelled");
        }
    }
    waitq_wake_all(&disk->packed_q);
    disk_task_kept_ends(disk);
}

WAITS int disk_pack(struct disk *disk, bool now)
{
    uint64_t target = disk->seq, refusals = disk->space.refusals;
    int      rc = 0;

    while (rc == 0 && !disk->failed && disk->head.view.seq < target) {
        if (disk->space.refusals > refusals + 1)   /* The second try may have used the reserve. */
            return -ENOSPC;
        if (!disk->draft_last || disk->draft_last->stored)
            if (!draft_room(disk, 0, 0))   /* To carry the index. */
                return -ENOMEM;
        draft_seal(disk);
        disk->pack_now += now;
        waitq_wake_all(&disk->pack_q);
        rc = waitq_wait(&disk->packed_q, TASK_FOREVER);
        disk->pack_now -= now;
    }
    return disk->failed ? disk->failed : rc;
}
