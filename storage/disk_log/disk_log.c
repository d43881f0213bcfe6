/* storage/disk_log/disk_log.c - the log of a device's disks: queue, committer, life. See storage/disk_log/disk_log.h and docs/formats/disk-log.md.
 *
 * One committer task takes what is queued, judges it in order, makes what it decided durable by one append to the journal,
 * and only then changes what is known of the disks and answers: also a refusal, since it may rest on a change of the same batch. */
#include "storage/device/journal.h"
#include "storage/disk_log/disk_log.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/schedule/io_queue.h"
#include "storage/disk_log/disk_log_private.h"
#include "storage/disk_log/disk_log_share.h"
#include "storage/device/journal_format.h"
#include "storage/row/row_record.h"

COUNTER(disk_log_batches, "Batches of virtual disks that devices here made durable.");
COUNTER(disk_log_commits, "Synced appends that carried them.");
COUNTER(disk_log_fenced, "Requests of writers of virtual disks that devices here refused because a newer writer took over.");
COUNTER(disk_log_overload, "Batches of virtual disks refused because too much was queued or not trimmed.");

static_assert((int)DISK_RECORD_HEADER_BYTES <= (int)JOURNAL_HEAD_BYTES, "replay needs no more than heads");
enum { SEGMENTS_KEPT = 2 /* For opening, dropping and copying; batches must not take the last ones. */ };

/* --- Calls. --- */

void dlog_enqueue(struct disk_log *log, struct dlog_op *op)
{
    op->task = task_self();
    op->flow = task_flow();
    if (log->op_last)
        log->op_last->next = op;
    else
        log->op_first = op;
    log->op_last = op;
    log->queued++;
    log->queued_bytes += op->bytes;
    waitq_wake_one(&log->wake);
}

WAITS int dlog_wait(struct dlog_op *op)
{
    while (!op->done)
        task_park_shielded();
    return op->code;
}

/* Queues and waits until it is durable, or refused. */
WAITS static int submit(struct disk_log *log, struct dlog_op *op)
{
    if (log->failed || log->closing || !log->running)
        return log->failed ? -E_DEVICE : -E_CLOSED;
    if (log->queued >= DISK_QUEUE_MAX || log->queued_bytes + op->bytes > DISK_QUEUE_BYTES) {
        counter_inc(disk_log_overload);
        return -E_OVERLOAD;
    }
    dlog_enqueue(log, op);
    return dlog_wait(op);
}

/* Large batches wait in the drive's queue, so that few of them stand before a small one in the committer's. */
WAITS static int submit_in_turn(struct disk_log *log, struct dlog_op *op)
{
    struct io_ticket turn;

    log->users++;
    int rc = io_queue_enter(log->device->queue, IO_TURN, op->bytes, &turn);
    if (rc == 0) {
        rc = submit(log, op);
        io_queue_leave(&turn);
    }
    if (--log->users == 0 && log->closer)
        task_unpark(log->closer);
    return rc;
}

WAITS int disk_log_open(struct disk_log *log, const uint8_t disk[DISK_ID_BYTES], uint64_t epoch,
                        struct disk_log_state *ret_state)
{
    struct dlog_op op = { .kind = DLOG_OP_OPEN, .id = disk, .epoch = epoch };
    int            rc = epoch ? submit(log, &op) : -EINVAL;

    if (rc == 0 || rc == -E_FENCED)
        *ret_state = op.state;
    return rc;
}

WAITS int disk_log_append(struct disk_log *log, const uint8_t disk[DISK_ID_BYTES], const struct disk_batch *batch)
{
    struct dlog_op op = { .kind = DLOG_OP_APPEND, .id = disk, .epoch = batch->epoch, .previous = batch->previous,
                          .last = batch->last, .trimmed = batch->trimmed, .parts = batch->parts,
                          .part_count = batch->part_count, .use_reserve = batch->use_reserve };
    uint64_t       from = batch->previous == DISK_LOG_ANEW ? batch->trimmed : batch->previous, bytes = 0;

    for (uint32_t i = 0; i < batch->part_count; i++)
        bytes += batch->parts[i].size;
    if (bytes > DISK_BATCH_MAX || batch->last <= from || batch->last - from > UINT32_MAX || batch->last == DISK_LOG_ANEW)
        return -E_LIMIT;
    op.bytes = (uint32_t)bytes;
    return bytes > FLOW_SMALL_BYTES && io_queue_must_share(log->device->queue) ? submit_in_turn(log, &op) : submit(log, &op);
}

WAITS int disk_log_drop(struct disk_log *log, const uint8_t disk[DISK_ID_BYTES], uint64_t epoch)
{
    struct dlog_op op = { .kind = DLOG_OP_DROP, .id = disk, .epoch = epoch };

    return epoch ? submit(log, &op) : -EINVAL;
}

int dlog_present(struct disk_log *log, const uint8_t *id, uint64_t epoch, struct dlog **ret_disk)
{
    struct dlog *disk = dlog_find(log, id);

    if (!disk || disk->epoch == 0)
        return -ENOENT;
    if (disk->dropped)
        return -E_GONE;
    if (epoch != disk->epoch) {
        if (epoch > disk->epoch)
            return -E_BEHIND;
        counter_inc(disk_log_fenced);
        return -E_FENCED;
    }
    *ret_disk = disk;
    return 0;
}

int disk_log_trim(struct disk_log *log, const uint8_t id[DISK_ID_BYTES], uint64_t epoch, uint64_t seq)
{
    struct dlog *disk;
    int          rc = dlog_present(log, id, epoch, &disk);

    if (rc)
        return rc;
    dlog_trim(log, disk, seq);
    dlog_slim(log, disk);
    dlog_tend(log);
    return 0;
}

/* --- Judging. --- */

void dlog_fail(struct disk_log *log, int code, const char *why)
{
    if (log->failed)
        return;
    log->failed = code;
    if (code != -ECANCELED)
        device_fail(log->device, code, why);
}

struct commit {
    struct dlog_op      *ops[DISK_COMMIT_OPS];
    struct journal_entry entries[DISK_COMMIT_OPS];
    uint32_t             count, entry_count;
    size_t               bytes;   /* Of the append. */
    struct dlog_shares   shares;
};

static size_t append_bytes(const struct dlog_op *op)
{
    return (JOURNAL_RECORD_HEADER_BYTES + DISK_RECORD_HEADER_BYTES + (size_t)op->bytes + 7) & ~(size_t)7;
}

/* What is true of the disk once everything before this operation is durable. */
static struct dlog_judged *judged(struct disk_log *log, struct dlog *disk)
{
    struct dlog_judged *j = &disk->judged;

    if (j->commit != log->commit)
        *j = (struct dlog_judged) { .commit = log->commit, .epoch = disk->epoch, .epoch_from = disk->epoch_from,
                                    .last = disk->last, .dropped = disk->dropped };
    return j;
}

static int decide(struct dlog_op *op, enum disk_record_kind kind, uint64_t first, uint64_t last, uint64_t mark)
{
    op->record = (struct disk_record) { .kind = kind, .disk = op->id, .epoch = op->epoch, .first = first, .last = last,
                                        .mark = mark };
    op->write = true;
    return 0;
}

static int judge_open(struct dlog_op *op, struct dlog_judged *j)
{
    if (op->epoch < j->epoch || (j->dropped && op->epoch == j->epoch))
        return j->dropped ? -E_GONE : -E_FENCED;
    if (op->epoch == j->epoch)
        return 0;
    j->last = j->dropped ? 0 : j->last;
    j->epoch = op->epoch;
    j->epoch_from = j->last;
    j->dropped = false;
    return decide(op, DISK_RECORD_STATE, j->anew ? 0 : op->disk->first, j->last, j->last);
}

static int judge_drop(struct dlog_op *op, struct dlog_judged *j)
{
    if (op->epoch < j->epoch)
        return j->dropped ? 0 : -E_FENCED;
    if (j->dropped && op->epoch == j->epoch)
        return 0;
    j->epoch = op->epoch;
    j->last = j->epoch_from = j->bytes = 0;
    j->dropped = j->anew = true;
    return decide(op, DISK_RECORD_DROP, 0, 0, 0);
}

/* A batch too short to hold a block discards data. A batch that stands before a discard must not make the journal grow until
 * the drive is exhausted, because the discard would then be refused. */
static bool may_use_reserve(const struct disk_log *log, const struct dlog_op *op)
{
    const struct device *device = log->device;

    if (device->exhausted)
        return op->bytes < BUF_ALIGN && journal_bytes_left(log->journal) > journal_segment_bytes(log->journal) / 4;
    if (op->bytes < BUF_ALIGN)
        return true;
    if (!op->use_reserve)
        return false;
    if (journal_segments_left(log->journal, false) > 0)
        return true;
    /* In store_reserve(), blobs stop at half of the reserve, and the cleaner at 5/16. Only the cleaner lets the journal shrink again. */
    return device->free_bytes >= device->reserve_bytes / 32 * 15 &&
           device->free_bytes >= device->reserve_bytes / 4 + SEGMENTS_KEPT * journal_segment_bytes(log->journal);
}

static bool has_room_for(const struct disk_log *log, const struct dlog_op *op)
{
    if (log->device->full && may_use_reserve(log, op))
        return journal_segments_left(log->journal, true) >= SEGMENTS_KEPT;
    return journal_segments_left(log->journal, !log->device->full) >= SEGMENTS_KEPT;
}

/* Only what directly follows is taken. What is there already was written by this very writer, if it is behind where its
 * epoch began: then it is the same again, late or repeated. */
static int judge_append(struct disk_log *log, struct dlog_op *op, struct dlog_judged *j)
{
    bool     own = j->last > j->epoch_from, anew = op->previous == DISK_LOG_ANEW && (!own || op->last > j->last);
    uint64_t previous = op->previous == DISK_LOG_ANEW ? op->trimmed : op->previous;
    uint64_t cost = (uint64_t)op->bytes + DISK_BATCH_COST;

    if (j->epoch == 0)
        return -ENOENT;
    if (j->dropped)
        return -E_GONE;
    if (op->epoch != j->epoch)
        return op->epoch > j->epoch ? -E_BEHIND : -E_FENCED;
    dlog_trim(log, op->disk, op->trimmed);
    if (!anew && previous != j->last)
        return op->last <= j->last && previous >= j->epoch_from ? 0 : -E_STALE;
    if (cost + (anew ? 0 : j->bytes + (j->anew ? 0 : op->disk->bytes)) > DISK_UNTRIMMED_MAX)
        return -E_OVERLOAD;
    if (!has_room_for(log, op))
        return log->device->full ? -ENOSPC : -E_OVERLOAD;
    if (dlog_reserve(op->disk, j->entries + 1))
        return -E_OVERLOAD;
    j->entries++;
    if (anew) {
        j->anew = true;
        j->bytes = 0;
        j->epoch_from = previous;
    }
    j->bytes += cost;
    j->last = op->last;
    return decide(op, anew ? DISK_RECORD_ANEW : DISK_RECORD_BATCH, previous, op->last, op->trimmed);
}

/* Copies what is still wanted where it was found. */
static int judge_copy(struct dlog_op *op, const struct dlog_judged *j)
{
    uint32_t                 i = dlog_entry_after(op->disk, op->last - 1);
    const struct dlog_entry *entry = &op->disk->entries[i];

    if (j->anew || i == op->disk->end || entry->last != op->last || entry->place.life != op->place.life ||
        entry->place.offset != op->place.offset)
        return 0;
    op->epoch = j->epoch;
    return decide(op, DISK_RECORD_COPY, entry->last - entry->span, entry->last, 0);
}

/* It was dropped long ago, and nothing of this commit is about it. */
static bool forgettable(const struct disk_log *log, const struct dlog *disk)
{
    return disk->dropped && disk->judged.commit != log->commit &&
           env_now(log->env) - disk->dropped_at > DISK_DROPPED_S * NS_PER_S;
}

/* False: none was old enough. */
static bool forget_dropped(struct disk_log *log)
{
    uint32_t before = log->count;

    for (uint32_t i = 0; i < DISK_BUCKETS; i++)
        for (struct dlog *disk = log->bucket[i], *next; disk; disk = next) {
            next = disk->next;
            if (forgettable(log, disk))
                dlog_remove(log, disk);
        }
    return log->count < before;
}

static int judge_anchor(struct dlog_op *op, const struct dlog_judged *j)
{
    if (op->disk->anchor.life != op->place.life)
        return 0;
    op->epoch = j->epoch;
    if (j->dropped)
        return decide(op, DISK_RECORD_DROP, 0, 0, 0);
    return decide(op, DISK_RECORD_STATE, j->anew ? 0 : op->disk->first, j->last, j->epoch_from);
}

static int judge(struct disk_log *log, struct dlog_op *op)
{
    int rc = 0;

    op->disk = dlog_find(log, op->id);
    if (!op->disk && (op->kind == DLOG_OP_COPY || op->kind == DLOG_OP_ANCHOR))
        return 0;
    if (!op->disk && op->kind == DLOG_OP_APPEND)
        return -ENOENT;
    if (op->disk && op->kind == DLOG_OP_ANCHOR && forgettable(log, op->disk)) {
        dlog_remove(log, op->disk);
        return 0;
    }
    if (!op->disk)
        rc = dlog_add(log, op->id, &op->disk);
    if (rc == -E_LIMIT && forget_dropped(log))
        rc = dlog_add(log, op->id, &op->disk);
    if (rc)
        return rc == -ENOMEM ? -E_OVERLOAD : rc;
    switch (op->kind) {
    case DLOG_OP_OPEN: return judge_open(op, judged(log, op->disk));
    case DLOG_OP_DROP: return judge_drop(op, judged(log, op->disk));
    case DLOG_OP_APPEND: return judge_append(log, op, judged(log, op->disk));
    case DLOG_OP_COPY: return judge_copy(op, judged(log, op->disk));
    case DLOG_OP_ANCHOR: return judge_anchor(op, judged(log, op->disk));
    }
    return -EINVAL;
}

/* --- The journal: made when the first disk comes; the index notes it, so that it can't go missing unseen. --- */

static const uint8_t note_key = ROW_KEY_DISKS;

WAITS static int note_write(struct disk_log *log)
{
    struct kv_batch *batch = kv_batch_new();
    int              rc = batch ? kv_batch_put(batch, slice_of(&note_key, 1), SLICE("1")) : -ENOMEM;

    if (rc == 0)
        rc = kv_write(log->device->kv, batch);
    kv_batch_free(batch);
    return rc;
}

WAITS static int note_read(struct disk_log *log, bool *ret_there)
{
    struct slice value;
    struct arena arena;
    int          rc;

    arena_init(&arena, ARENA_BLOCK_BYTES);
    rc = kv_get(log->device->kv, slice_of(&note_key, 1), &arena, &value);
    arena_done(&arena);
    *ret_there = rc == 0;
    return rc == -ENOENT ? 0 : rc;
}

static uint64_t applied_by(struct slice bytes)
{
    struct disk_record record;

    return disk_record_decode(bytes, &record) ? 0 : record.applied;
}

WAITS static int replay_record(void *ctx, uint64_t lsn, const struct journal_place *place, struct slice bytes)
{
    struct disk_record record;
    int                rc = disk_record_decode(bytes, &record);

    return rc ? rc : dlog_replay(ctx, &record, place, lsn);
}

WAITS static int journal_make(struct disk_log *log, struct error *err)
{
    struct journal *journal;
    int             rc = journal_open(log->env, &log->options, replay_record, log, &journal, err);

    if (rc)
        return rc;
    rc = env_sync_dir(log->env, log->device->path);   /* Its directory's name. */
    if (rc == 0)
        rc = note_write(log);
    if (rc)
        journal_close(journal);
    else
        log->journal = journal;
    return rc;
}

/* --- Committing. --- */

static struct dlog_op *queue_take(struct disk_log *log)
{
    struct dlog_op *op = log->op_first;

    log->op_first = op->next;
    if (!log->op_first)
        log->op_last = NULL;
    log->queued--;
    log->queued_bytes -= op->bytes;
    return op;
}

static void op_answer(struct dlog_op *op)
{
    struct task *task = op->task;

    op->done = true;   /* From here on 'op' is its owner's. */
    task_unpark(task);
}

/* Judges what is queued, up to the limits of an append. Without a journal there is nothing to judge by. */
static void gather(struct disk_log *log, struct commit *c)
{
    size_t max = log->journal ? journal_append_max(log->journal) : 0;

    while (!log->journal && log->op_first && c->count < DISK_COMMIT_OPS)
        c->ops[c->count++] = queue_take(log);
    if (max > DISK_COMMIT_BYTES)
        max = DISK_COMMIT_BYTES;
    uint32_t due = dlog_defer_excess(log, &c->shares);
    while (c->count < DISK_COMMIT_OPS && c->count < due && log->op_first &&
           (c->count == 0 || c->bytes + append_bytes(log->op_first) <= max)) {
        struct dlog_op *op = queue_take(log);

        dlog_charge_share(&c->shares, op);
        op->code = append_bytes(op) > max ? -E_LIMIT : judge(log, op);
        c->ops[c->count++] = op;
        if (op->write)
            c->bytes += append_bytes(op);
    }
}

/* Writes what was decided. */
WAITS static int write_records(struct disk_log *log, struct commit *c)
{
    uint64_t applied = dlog_applied(log), last;
    uint32_t written = 0, oldest = log->life_oldest;
    struct flow flow = FLOW_SYSTEM;
    int      rc;

    for (uint32_t i = 0; i < c->count; i++) {
        struct dlog_op *op = c->ops[i];

        if (!op->write)
            continue;
        flow = io_commit_flow(flow, op->flow);
        op->record.applied = applied;
        disk_record_encode(op->head, &op->record);
        c->entries[c->entry_count++] = (struct journal_entry) {
            .head = slice_of(op->head, sizeof op->head), .parts = op->parts, .part_count = op->part_count,
            .bytes = (uint32_t)sizeof op->head + op->bytes };
    }
    if (c->entry_count == 0)
        return 0;
    task_set_flow(flow);
    rc = journal_append_entries(log->journal, c->entries, c->entry_count, &last);
    task_set_flow(FLOW_SYSTEM);
    if (rc)
        return rc;
    for (uint32_t i = 0; i < c->count && rc == 0; i++) {
        const struct journal_place *place = &c->entries[written].place;

        if (!c->ops[i]->write)
            continue;
        flow_share_write(log->env, flow, c->ops[i]->flow, c->entries[written].bytes, written == 0);
        rc = dlog_life_note(log, place, last - c->entry_count + 1 + written);
        if (rc == 0)
            dlog_apply(log, c->ops[i]->disk, &c->ops[i]->record, place);
        written++;
    }
    journal_trim(log->journal, applied);
    log->life_marked = oldest;
    counter_inc(disk_log_commits);
    return rc;
}

static void answer(struct disk_log *log, struct dlog_op *op, int failure)
{
    struct dlog *disk = dlog_find(log, op->id);

    if (failure)
        op->code = failure;
    if (op->code == 0 && op->write && op->kind == DLOG_OP_APPEND)
        counter_inc(disk_log_batches);
    if (op->code == -E_FENCED)
        counter_inc(disk_log_fenced);
    if (op->code == -E_OVERLOAD)
        counter_inc(disk_log_overload);
    if (disk && disk->epoch == 0)
        disk = dlog_remove(log, disk);   /* It was to be made, and nothing was written. */
    if (disk) {
        op->state = (struct disk_log_state) { disk->epoch, disk->first, disk->last };
        dlog_slim(log, disk);
    }
    op_answer(op);
}

/* The journal can grow through the drive's whole reserve before the next regular look at its free space. */
WAITS static void note_growth(struct disk_log *log)
{
    uint32_t segments = journal_segments(log->journal);
    bool     grew = segments > log->segments_seen;

    log->segments_seen = segments;
    if (grew)
        (void)device_space_refresh(log->device);   /* The device's own check acts on errors. */
}

WAITS static void commit_ops(struct disk_log *log, struct commit *c)
{
    int rc = log->journal ? 0 : journal_make(log, NULL);

    if (rc == 0)
        note_growth(log);
    c->count = c->entry_count = 0;
    c->bytes = 0;
    log->commit++;
    gather(log, c);
    if (rc == 0)
        rc = write_records(log, c);
    if (rc == -ENOMEM || rc == -EMFILE || rc == -ENFILE)
        rc = -E_OVERLOAD;
    if (rc && rc != -ENOSPC && rc != -E_OVERLOAD) {   /* These come before anything is written. */
        dlog_fail(log, rc, "the journal of disks could not be written");
        rc = -E_DEVICE;
    }
    log->commit++;   /* What was judged is true now, or void. */
    for (uint32_t i = 0; i < c->count; i++)
        answer(log, c->ops[i], rc);
    if (rc == 0)
        dlog_tend(log);
}

WAITS static void committer_task(void *arg)
{
    struct disk_log *log = arg;
    struct commit   *c = calloc(1, sizeof *c);

    if (!c)
        dlog_fail(log, -ENOMEM, "no memory for the committer of disks");
    while (c && !log->failed) {
        while (!log->op_first && !log->closing && !log->failed)
            if (waitq_wait(&log->wake, TASK_FOREVER))
                dlog_fail(log, -ECANCELED, "");
        if (log->failed || !log->op_first)
            break;
        commit_ops(log, c);
        dlog_anticipate_batch(log, &c->shares);
    }
    log->running = false;
    while (log->op_first) {
        struct dlog_op *op = queue_take(log);

        op->code = log->failed ? -E_DEVICE : -E_CLOSED;
        op_answer(op);
    }
    free(c);
    if (log->closer)
        task_unpark(log->closer);
}

/* --- Opening and closing. --- */

/* Is there a journal? Its directory may be there without one when its making was interrupted. */
WAITS static int look(struct disk_log *log, bool *ret_there)
{
    struct env_entry *entries = NULL;
    uint32_t          count = 0;
    int               rc = env_list(log->env, log->path, &entries, &count);

    *ret_there = false;
    for (uint32_t i = 0; i < count && rc == 0; i++)
        *ret_there |= strncmp(entries[i].name, "journal-", 8) == 0;
    free(entries);
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int start(struct disk_log *log, struct error *err)
{
    bool there, noted;
    int  rc = look(log, &there);

    if (rc == 0)
        rc = note_read(log, &noted);
    if (rc)
        return error_set(err, rc, "%s can't be read: %s", log->path, error_text(rc));
    if (!there && noted)
        return error_set(err, -E_CORRUPT, "%s is missing: the index says that there was one", log->path);
    if (there) {
        log->replaying = true;
        rc = journal_make(log, err);
        if (rc == 0)
            rc = dlog_replayed(log);
        dlog_applied(log);
        log->life_marked = log->life_oldest;
        log->replaying = false;
    }
    if (rc == 0) {
        log->running = true;
        rc = env_spawn(log->env, "disk-committer", committer_task, log);
        log->running = rc == 0;
    }
    if (rc && err && !err->text[0])
        error_set(err, rc, "%s can't be opened: %s", log->path, error_text(rc));
    return rc;
}

WAITS int disk_log_new(struct device *device, const struct journal_options *journal, struct disk_log **ret_log,
                       struct error *err)
{
    struct disk_log *log = calloc(1, sizeof *log);
    int              rc;

    if (!log || strlen(journal->path) >= sizeof log->path) {
        free(log);
        return error_set(err, log ? -ENAMETOOLONG : -ENOMEM, "the disks of device %u can't be opened", device->id);
    }
    log->device = device;
    log->env = device->env;
    log->options = *journal;
    memcpy(log->path, journal->path, strlen(journal->path) + 1);
    log->options.path = log->path;
    log->options.applied_by = applied_by;
    log->options.heads_only = true;
    log->options.segments = journal->segments ? journal->segments : DISK_SEGMENTS;
    log->options.segments_max = DISK_SEGMENTS_MAX;
    rc = start(log, err);
    if (rc)
        disk_log_free(log);
    else
        *ret_log = log;
    return rc;
}

WAITS struct disk_log *disk_log_free(struct disk_log *log)
{
    if (!log)
        return NULL;
    log->closing = true;
    log->closer = task_self();
    waitq_wake_all(&log->wake);
    while (log->running || log->tending || log->users)
        task_park_shielded();   /* They use the log until their end. */
    journal_close(log->journal);
    dlog_remove_all(log);
    free(log);
    return NULL;
}

WAITS int disk_log_inspect(struct env *env, const char *path, disk_log_visit visit, void *ctx, struct error *err)
{
    struct journal_options options = { .path = path, .applied_by = applied_by, .heads_only = true, .read_only = true };
    struct disk_log       *log = calloc(1, sizeof *log);
    struct journal        *journal = NULL;
    int                    rc;

    if (!log)
        return -ENOMEM;
    log->env = env;
    log->replaying = true;
    rc = journal_open(env, &options, replay_record, log, &journal, err);
    journal_close(rc ? NULL : journal);
    if (rc == 0)
        rc = dlog_replayed(log);
    for (uint32_t i = 0; i < DISK_BUCKETS && rc == 0; i++)
        for (const struct dlog *disk = log->bucket[i]; disk; disk = disk->next) {
            struct disk_log_about about = { .state = { disk->epoch, disk->first, disk->last }, .dropped = disk->dropped,
                                            .batches = disk->end - disk->begin };

            memcpy(about.disk, disk->id, sizeof about.disk);
            about.bytes = disk->bytes - (uint64_t)about.batches * DISK_BATCH_COST;
            visit(ctx, &about);
        }
    dlog_remove_all(log);
    free(log);
    return rc;
}
