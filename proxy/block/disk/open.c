/* proxy/block/disk/open.c - taking a disk over, and finding its content again.
 *
 *   the next epoch in the head -> the journals refuse older ones -> the last checkpoint and the indexes since -> what the
 *   journals have beyond them goes into drafts, as if it were written anew -> open
 *
 * So the same code that writes also recovers, and a disk that was killed again meanwhile recovers the same. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/mutant.h"
#include "proxy/block/disk/private.h"
#include "storage/device/mutant.h"

COUNTER(disk_opens, "Disks opened for writing.");
COUNTER(disk_recoveries, "Of these, disks whose last writer had not closed them.");
COUNTER(disk_batches_replayed, "Batches found in journals when disks were opened.");

/* --- What a view says. --- */

WAITS static int view_read(struct disk *disk, const struct passage *p, struct buf **ret_buf, struct error *err)
{
    int rc = passage_read(disk, p, ret_buf, err);

    if (rc)
        disk->unreadable = *p;
    return rc;
}

WAITS static int index_load(struct disk *disk, const struct passage *p, struct buf **ret_buf, struct index_view *ret_view,
                            struct error *err)
{
    int rc = view_read(disk, p, ret_buf, err);

    if (rc)
        return rc;
    rc = index_decode(slice_of((*ret_buf)->data, p->size), ret_view);
    if (rc) {
        buf_unref(*ret_buf);
        error_set(err, rc, "an index of the disk can't be read: %s", error_text(rc));
    }
    return rc;
}

static bool names_own_group(const struct passage *index, struct slice records)
{
    struct bytes_reader reader;
    struct record       r;

    bytes_reader_init(&reader, records);
    return record_next(&reader, &r) == 1 && r.kind == RECORD_GROUP && r.group.number == index->segment / GROUP_SEGMENTS;
}

WAITS static int index_apply(struct disk *disk, const struct passage *p, const struct index_view *index, struct error *err)
{
    struct segment_about about = { .number = p->segment, .blocks = p->blocks, .packed = p->packed, .k = p->k };
    int                  rc = disk_apply(disk, index->records, p->seq);

    if (rc == 0 && disk->table.lender && !names_own_group(p, index->records))   /* Only the view's own table tells whether it needs repair. */
        rc = -E_CORRUPT;
    if (rc == 0 && !table_group(&disk->table, p->segment / GROUP_SEGMENTS))
        rc = group_recover(disk, p, err);
    if (rc == 0)
        rc = table_add_segment(&disk->table, &about, p->seq, SEGMENT_INDEXED);
    if (rc == 0)
        rc = indexes_add(disk, p);
    if (rc == 0)
        index_copies_add(disk, p, index);
    return rc ? error_set(err, rc, "an index of the disk can't be applied: %s", error_text(rc)) : 0;
}

/* A segment that has a piece of the checkpoint: the table was written before it was complete. */
static int base_add(struct disk *disk, const struct passage *p)
{
    struct segment_about about = { .number = p->segment, .blocks = p->blocks, .k = p->k };
    struct passage      *more = realloc(disk->base, (disk->bases + 1) * sizeof *more);
    int                  rc = more ? table_add_segment(&disk->table, &about, 0, SEGMENT_MAP) : -ENOMEM;

    disk->base = more ? more : disk->base;
    if (rc == 0) {
        if (table_segment(&disk->table, p->segment).blocks != p->blocks) {
            struct segment *s = table_change(&disk->table, p->segment);

            if (!s)
                return -ENOMEM;
            s->blocks = p->blocks;
        }
        table_set_base(&disk->table, p->segment, true);
        disk->base[disk->bases++] = *p;
    }
    return rc;
}

WAITS static int apply_read_page(struct disk *disk, void *ctx, const struct passage *page, struct slice bytes, struct error *err)
{
    int rc = table_decode(&disk->table, bytes);

    (void)ctx;
    (void)page;
    (void)err;
    pressure_tables(disk->service);   /* The cache makes room as the table grows. */
    return rc ? rc : task_yield();    /* One read may bring hundreds of pages. */
}

WAITS static int table_load(struct disk *disk, struct slice pages, struct error *err)
{
    int rc = disk->table.lender ? 0 : passages_apply(disk, pages, 0, apply_read_page, NULL, err);

    for (size_t at = 0; at < pages.size && rc == 0; at += PASSAGE_BYTES) {   /* Only now all groups are known. */
        struct passage p;

        rc = passage_decode(slice_of(pages.data + at, PASSAGE_BYTES), &p);
        if (rc == 0)
            rc = base_add(disk, &p);
    }
    return rc;
}

WAITS static int checkpoint_load(struct disk *disk, const struct passage *checkpoint, struct error *err)
{
    struct roots_view view;
    struct buf       *buf;
    int               rc = view_read(disk, checkpoint, &buf, err);

    if (rc)
        return rc;
    rc = roots_decode(slice_of(buf->data, checkpoint->size), &view);
    disk->map.patched = rc == 0 && view.patched;
    if (rc == 0)
        rc = map_roots(&disk->map, view.roots.size / ROOT_BYTES * MAP_ROOT_BYTES);
    for (size_t i = 0; rc == 0 && i < view.roots.size / ROOT_BYTES; i++) {
        disk->map.ref[i] = get_u64le(view.roots.data + i * ROOT_BYTES);
        disk->map.sum[i] = get_u32le(view.roots.data + i * ROOT_BYTES + 8);
    }
    if (rc == 0)
        rc = table_load(disk, view.pages, err);
    if (rc == 0)
        rc = base_add(disk, checkpoint);
    if (rc == 0)
        table_settle(&disk->table, 0);
    buf_unref(buf);
    return rc ? error_set(err, rc, "the disk's checkpoint can't be read: %s", error_text(rc)) : 0;
}

/* The listed indexes that are still to be applied. */
struct index_list {
    struct slice passages;
    uint64_t     first_seq;
};

WAITS static int apply_copied_index(struct disk *disk, const struct passage *p, struct slice copies, struct error *err)
{
    struct index_view index = { 0 };
    struct buf       *original = NULL;
    int               rc = index_copy_find(copies, p->checksum, &index.records) ? 0 : index_load(disk, p, &original, &index, err);

    if (rc)
        return rc;
    rc = index_apply(disk, p, &index, err);
    buf_unref(original);
    return rc;
}

/* The copied indexes before 'p' were not read, and go first. */
WAITS static int apply_up_to(struct disk *disk, struct index_list *list, const struct passage *p, const struct index_view *index,
                             struct error *err)
{
    while (list->passages.size > 0) {
        struct passage next;
        int            rc = passage_decode(slice_of(list->passages.data, PASSAGE_BYTES), &next);

        if (rc)
            return rc;
        list->passages = slice_from(list->passages, PASSAGE_BYTES);
        if (next.seq < list->first_seq)
            continue;
        if (!next.copied)
            break;
        rc = apply_copied_index(disk, &next, index->copies, err);
        if (rc)
            return rc;
    }
    return index_apply(disk, p, index, err);
}

WAITS static int apply_read_index(struct disk *disk, void *list, const struct passage *p, struct slice bytes, struct error *err)
{
    struct index_view index;
    int               rc = index_decode(bytes, &index);

    if (rc)
        return error_set(err, rc, "the disk's index in segment %llu can't be read: %s", (unsigned long long)p->segment, error_text(rc));
    return apply_up_to(disk, list, p, &index, err);
}

/* The view's last index, after those that it lists. */
WAITS static int apply_indexes(struct disk *disk, const struct view *view, const struct index_view *last, struct error *err)
{
    struct index_list list = { last->earlier, view->checkpoint.seq + 1 };
    int               rc = passages_apply(disk, list.passages, list.first_seq, apply_read_index, &list, err);

    return rc ? rc : apply_up_to(disk, &list, &view->index, last, err);
}

WAITS int view_load(struct disk *disk, const struct view *view, struct error *err)
{
    struct index_view index;
    struct buf       *last;
    int               rc = map_roots(&disk->map, view->size);

    disk->seq = view->seq;
    if (rc == 0 && passage_is(&view->checkpoint))
        rc = checkpoint_load(disk, &view->checkpoint, err);
    if (rc || !passage_is(&view->index) || view->index.seq <= view->checkpoint.seq)
        return rc;   /* What the checkpoint covers may be gone. */
    rc = index_load(disk, &view->index, &last, &index, err);
    if (rc)
        return rc;
    rc = apply_indexes(disk, view, &index, err);
    buf_unref(last);
    return rc;
}

/* --- From one view to a later one. --- */

static bool same_passage(const struct passage *a, const struct passage *b)
{
    if (!passage_is(a) || !passage_is(b))
        return passage_is(a) == passage_is(b);
    return a->segment == b->segment && a->offset == b->offset && a->checksum == b->checksum && a->seq == b->seq;
}

/* Takes the indexes that the disk has applied off the list. False: the list does not begin with them. */
static bool skip_applied(const struct disk *disk, struct slice *io_list)
{
    for (uint32_t matched = 0; matched < disk->indexes; *io_list = slice_from(*io_list, PASSAGE_BYTES)) {
        struct passage p;

        if (io_list->size == 0 || passage_decode(slice_of(io_list->data, PASSAGE_BYTES), &p) != 0)
            return false;
        if (p.seq > disk->head.view.checkpoint.seq && !same_passage(&p, &disk->index[matched++]))
            return false;
    }
    return true;
}

WAITS int view_advance(struct disk *disk, const struct view *later, bool *ret_advanced, struct error *err)
{
    const struct view *view = &disk->head.view;
    struct index_view  index;
    struct buf        *last;

    *ret_advanced = false;
    if (!same_passage(&view->checkpoint, &later->checkpoint) || view->size != later->size)
        return 0;
    *ret_advanced = same_passage(&view->index, &later->index);
    if (*ret_advanced || !passage_is(&later->index) || later->index.seq <= later->checkpoint.seq)
        return 0;
    int rc = index_load(disk, &later->index, &last, &index, err);
    if (rc)
        return rc;
    *ret_advanced = skip_applied(disk, &index.earlier);
    if (*ret_advanced) {
        disk->head.view = *later;
        rc = apply_indexes(disk, later, &index, err);
    }
    buf_unref(last);
    return rc;
}

/* --- What the journals have beyond it. --- */

/* The records with the places that their blocks have now. */
static int move_records(const struct batch_about *about, uint64_t place, struct text *to)
{
    struct bytes_reader reader;
    struct record       r;
    int                 rc;

    bytes_reader_init(&reader, about->records);
    for (;;) {
        size_t from = reader.at;

        rc = record_next(&reader, &r);
        if (rc != 1)
            return to->failed ? -ENOMEM : rc;
        if (r.kind == RECORD_AT && r.place >= about->place && r.place < about->place + about->blocks) {
            if (r.place + r.count > about->place + about->blocks)
                return -E_CORRUPT;
            record_put_at(to, r.first, (uint32_t)r.count, place + (r.place - about->place), r.sums);
        } else {
            text_add(to, slice_of(reader.data + from, reader.at - from));
        }
    }
}

static bool batch_good(const struct batch_about *about, struct slice blocks)
{
    struct bytes_reader reader;
    struct record       r;

    bytes_reader_init(&reader, about->records);
    while (record_next(&reader, &r) == 1) {
        uint64_t at = r.place - about->place;

        for (uint32_t i = 0; r.kind == RECORD_AT && i < r.count && r.place >= about->place && at + i < about->blocks; i++)
            if (block_sum(blocks.data + (at + i) * BLOCK_BYTES) != get_u32le(r.sums + i * sizeof(uint32_t)))
                return false;
    }
    return true;
}

static int replay(void *ctx, uint64_t seq, struct slice bytes)
{
    struct disk       *disk = ctx;
    struct batch_about about;
    struct text        records = { .limit = 4 * BATCH_RECORD_BYTES };
    struct slice       blocks;
    struct draft      *draft;
    int                rc = batch_decode(bytes, &about, &blocks);

    if (rc == 0 && !batch_good(&about, blocks))
        rc = -E_CORRUPT;
    if (rc)
        return rc;
    draft = draft_room(disk, about.blocks, (uint32_t)about.records.size);
    if (!draft || draft_grow(disk, draft, draft->blocks + about.blocks))
        return -ENOMEM;
    if (disk->notes.size) {
        text_add(&records, text_slice(&disk->notes));
        disk->notes.size = 0;
    }
    for (uint32_t i = 0; i < about.blocks; i++)
        memcpy(draft_block(draft, draft->blocks + i), blocks.data + (size_t)i * BLOCK_BYTES, BLOCK_BYTES);
    if (!named_mutant("replay-skipped"))
        rc = move_records(&about, place_make(draft->number, draft->blocks), &records);
    draft->blocks += about.blocks;
    draft->record_bytes += (uint32_t)records.size;
    if (rc == 0)
        rc = disk_apply(disk, text_slice(&records), seq);
    if (rc == 0)
        rc = history_add(disk, text_slice(&records), seq, draft->number);
    text_done(&records);
    if (rc == 0) {
        disk->seq = seq;
        disk->usage.unordered += about.blocks;
        clean_count_replayed(disk, about.records);
        counter_inc(disk_batches_replayed);
    }
    return rc;
}

/* The drive of a journal that gave no answer and may return; RING_NONE if there is none. */
static uint16_t awaited_drive(const struct disk *disk, uint32_t good)
{
    const struct disk_service *s = disk->service;
    const struct ring         *ring = s->o.index_ring(s->o.index_ring_ctx, s->replicas);

    for (uint32_t i = 0; i < disk->head.journals; i++)
        if (!(good >> i & 1) && (!ring || ring_device(ring, disk->head.journal[i])))
            return disk->head.journal[i];
    return RING_NONE;
}

/* Old writers are out; what they left is in. '*ret_lost': bits of journals that can't go on as they are. */
WAITS static int recover(struct disk *disk, uint32_t *ret_lost, struct error *err)
{
    struct disk_log_state states[DISK_JOURNALS_MAX] = { 0 };
    const struct head    *head = &disk->head;
    uint64_t              last = disk->seq;
    uint32_t              good;
    int                   rc = journals_open(disk, head->journal, head->journals, states, &good);

    if (rc || good == 0)
        return error_set(err, rc ? rc : -E_UNAVAILABLE, "%s", rc == -E_FENCED ? "the disk was opened elsewhere at the same time"
                         : "none of the devices with the disk's journal answers");
    for (uint32_t i = 0; i < head->journals; i++)
        if ((good >> i & 1) && states[i].last > last)
            last = states[i].last;
    uint16_t awaited = last < head->shown_seq ? awaited_drive(disk, good) : RING_NONE;
    if (awaited != RING_NONE)
        return error_set(err, -E_UNAVAILABLE, "drive %u may have the end of the disk's journal; bring the drive back or replace it", awaited);
    if (head->shown_seq && last > head->shown_seq)
        last = head->shown_seq > disk->seq ? head->shown_seq : disk->seq;
    /* Any of them has everything that was acknowledged. */
    for (uint32_t i = 0; i < head->journals && disk->seq < last; i++)
        if ((good >> i & 1) && states[i].last >= last)
            rc = journals_read(disk, head->journal[i], &disk->seq, last, replay, disk, err);
    if (disk->seq < last)
        return rc ? rc : error_set(err, -E_CORRUPT, "the disk's journal ends too early");
    *ret_lost = 0;
    for (uint32_t i = 0; i < head->journals; i++)
        if (!(good >> i & 1) || states[i].last > last)
            *ret_lost |= UINT32_C(1) << i;
        else if (states[i].last != last)
            disk->journals.anew = true;
    /* Groups begun on the way are in no journal yet; what is written next may be in them. */
    for (uint32_t i = 0; i < disk->table.count; i++)
        if (disk->table.group[i]->about.epoch == head->epoch)
            record_put_group(&disk->notes, &disk->table.group[i]->about);
    return 0;
}

/* --- Opening. --- */

struct take {
    uint32_t        node;
    struct journals journals;       /* For a disk that has none. */
    bool            recovers;
    bool            background;     /* Then only in ... */
    uint64_t        epoch;          /* ... this epoch. */
    bool            yields;         /* To another node that has come since that epoch. */
};

static int take_over(void *ctx, bool exists, struct head *head, struct error *err)
{
    struct take *t = ctx;

    if (!exists || head->dying || head->forming)
        return error_set(err, -ENOENT, "there is no such disk");
    if (t->background && head->epoch != t->epoch)
        return error_set(err, -EBUSY, "the disk is in use");
    if (t->yields && head->epoch != t->epoch && head->owner && head->owner != t->node)
        return error_set(err, -EBUSY, "the disk is in use");
    if (head->owner && head->journals)   /* Until they are replayed. */
        head->written_seq = UINT64_MAX;
    head->epoch += !mutant(MUTANT_DISK_UNFENCED);
    head->owner = t->background ? 0 : t->node;
    t->recovers = head->journals > 0;
    /* The last writer may have begun groups that only his journals know, or nobody: their numbers are not given again. */
    head->next_group += GROUPS_AHEAD_MAX;
    if (!t->recovers) {
        head->view.seq += SEQ_JUMP;
        head->shown_seq = 0;
        memcpy(head->journal, t->journals.device, sizeof head->journal);
        head->journals = t->journals.count;
    }
    return 0;
}

/* A batch that was never acknowledged may be in some journals only. On full drives it can't be stored before reads show
 * it, so the head tells later writers to show the same. Renewing the journals ends that, and precedes any new batch. */
static int note_shown(void *disk, bool exists, struct head *head, struct error *err)
{
    (void)exists;
    (void)err;
    head->shown_seq = ((const struct disk *)disk)->seq;
    return 0;
}

WAITS static int start_writing(struct disk *disk, bool recovers, struct error *err)
{
    struct disk_log_state states[DISK_JOURNALS_MAX];
    uint32_t              good = 0, lost = 0;
    int                   rc;

    memcpy(disk->journals.device, disk->head.journal, sizeof disk->head.journal);
    disk->journals.count = disk->head.journals;
    if (recovers) {
        counter_inc(disk_recoveries);
        rc = recover(disk, &lost, err);
    } else {
        disk->journals.anew = true;
        rc = journals_open(disk, disk->head.journal, disk->head.journals, states, &good);
        lost = ~good & ((UINT32_C(1) << disk->head.journals) - 1);
        if (rc)
            error_set(err, rc, "the disk's journals can't be opened: %s", error_text(rc));
    }
    if (rc == 0)
        rc = disk_task_keep(disk, "disk-commit", commit_task, disk);
    if (rc == 0)
        rc = disk_task_keep(disk, "disk-pack", pack_task, disk);
    if (rc)
        return rc;
    if (lost || disk->head.shown_seq || (disk->journals.anew && disk->marks > 0)) {
        rc = journals_renew(disk, lost, -E_UNAVAILABLE);
        disk->journals.must_renew = rc == -ENOSPC;   /* It can be read and cleaned meanwhile. */
        disk->journals.lost = lost;
        if (rc && rc != -ENOSPC)
            return error_set(err, rc, "the disk's journals can't go on: %s", error_text(rc));
    }
    if (disk->journals.must_renew && disk->head.shown_seq != disk->seq)
        return own_head_update(disk, note_shown, disk, disk_call_deadline(disk->service), err);
    return 0;
}

WAITS static int start_writer(struct disk *disk, int64_t deadline, struct error *err)
{
    struct disk_service *s = disk->service;
    struct take          take = { .node = s->env->node_id, .background = disk->background, .epoch = disk->head.epoch,
                                  .yields = disk->yields };
    int64_t              begun = env_now(s->env);
    char                 name[2 * DISK_ID_BYTES + 1];
    int                  rc;

    take.journals.count = journals_choose(disk, NULL, 0, take.journals.device);
    if (take.journals.count < journals_min(disk))
        return error_set(err, -E_UNAVAILABLE, "too few devices are in service for a disk's journals");
    rc = disk_head_change(s, &disk->shard, take_over, &take, deadline, &disk->head, err);
    if (rc == 0)
        rc = view_load(disk, &disk->head.view, err);
    if (rc)
        return rc;
    disk->next_group = disk->head.next_group;
    disk->usage = disk->head.usage;
    disk->written_seq = disk->head.written_seq;
    release_start(disk, take.recovers);
    rc = start_writing(disk, take.recovers, err);
    if (rc == 0 && disk->written_seq > disk->seq)
        disk->written_seq = disk->seq;
    if (rc == 0 && !disk->background) {
        counter_inc(disk_opens);
        log_info("disk.open", "disk=%s epoch=%llu recovered=%d ms=%lld", disk_name(&disk->id, name),
                 (unsigned long long)disk->head.epoch, take.recovers, (long long)((env_now(s->env) - begun) / NS_PER_MS));
    }
    return rc;
}

/* As it is now: with what the journals have, which stays in memory. A writer, if there is one, goes on. */
WAITS static int start_reader(struct disk *disk, int64_t deadline, struct error *err)
{
    uint32_t lost;
    int      rc = disk_head_read(disk->service, &disk->shard, deadline, &disk->head, err);

    if (rc == 0 && (disk->head.dying || disk->head.forming) && !(disk->inspected && disk->of_snapshot))
        rc = error_set(err, -ENOENT, "there is no such disk");
    if (rc == 0 && disk->of_snapshot) {
        if (snapshot_at(&disk->head, &disk->snapshot) < 0)
            return error_set(err, -ENOENT, "there is no such snapshot");
        disk->head.journals = 0;
        rc = snapshot_read(disk->service, &disk->shard, &disk->snapshot, deadline, &disk->head.view, NULL, err);
    }
    if (rc == 0)
        rc = view_load(disk, &disk->head.view, err);
    disk->view_loaded = rc == 0;
    disk->next_group = disk->head.next_group + GROUPS_AHEAD_MAX;   /* For what stays in memory. */
    disk->head.next_group = disk->next_group;
    if (rc == 0 && disk->head.journals)
        rc = recover(disk, &lost, err);
    return rc;
}

WAITS int disk_start(struct disk *disk, int64_t deadline, struct error *err)
{
    int rc = disk->read_only ? start_reader(disk, deadline, err) : start_writer(disk, deadline, err);

    pressure_tables(disk->service);
    return rc;
}
