/* storage/row/row_store.c - the replica of rows on one device: queue and committer.
 * See row_store.h, docs/design/row-protocol.md and docs/formats/rows.md.
 *
 * The committer is the only task that changes the index. It takes what is
 * queued, judges it in order, makes the decided changes durable by one journal
 * append, applies them to the index, and only then answers anything of that
 * batch: also a refusal, since it may rest on a change of the same batch. */
#include "storage/row/row_store.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/attention.h"
#include "base/bytes.h"
#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/schedule/io_queue.h"
#include "base/log.h"
#include "storage/device/mutant.h"
#include "storage/row/row_accept_log.h"
#include "storage/row/row_store_private.h"

COUNTER(row_accepts, "Row values accepted by replicas here.");
COUNTER(row_refusals, "Accepts and promises that replicas here refused for a higher ballot.");
COUNTER(row_commits, "Batches that replicas here made durable.");
COUNTER(row_conflicting_digest, "Accepts refused because the same ballot came with another value: corruption.");
COUNTER(row_fenced, "Accepts and promises refused because their ballot was too far ahead of the clock.");
COUNTER(row_overload, "Row operations refused because a device's queue was full.");
COUNTER(row_purged, "Tombstones dropped here.");

/* --- Shards. --- */

static struct shard_state *cache_set(struct row_store *store, const uint8_t *id)
{
    return store->cache[(size_t)XXH3_64bits(id, SHARD_ID_BYTES) % SHARD_CACHE_SETS];
}

struct shard_state *shard_cache_find(struct row_store *store, const uint8_t *id)
{
    struct shard_state *set = cache_set(store, id);

    for (int i = 0; i < SHARD_CACHE_WAYS; i++)
        if (set[i].used && memcmp(set[i].id, id, SHARD_ID_BYTES) == 0)
            return &set[i];
    return NULL;
}

void shard_cache_put(struct row_store *store, const struct shard_state *state)
{
    struct shard_state *set = cache_set(store, state->id), *slot = shard_cache_find(store, state->id);

    for (int i = 0; i < SHARD_CACHE_WAYS && !slot; i++)
        if (!set[i].used)
            slot = &set[i];
    if (!slot)
        slot = &set[store->way_next++ % SHARD_CACHE_WAYS];
    *slot = *state;
    slot->used = true;
}

WAITS static int shard_fetch(struct row_store *store, struct shard_state *state, struct arena *arena)
{
    struct row_key  key;
    struct row_head head;
    struct slice    bytes, k = row_key_make(&key, ROW_KEY_SHARD, state->id, SLICE_NONE);
    int             rc = kv_get(store->device->kv, k, arena, &bytes);

    if (rc && rc != -ENOENT)
        return rc;
    if (rc == 0 && shard_record_decode(k, bytes, &state->record))
        state->damage |= SHARD_DAMAGED_RECORD;
    k = row_key_make(&key, ROW_KEY_HEAD, state->id, SLICE_NONE);
    rc = kv_get(store->device->kv, k, arena, &bytes);
    if (rc == 0 && row_head_decode(k, bytes, &head))
        state->damage |= SHARD_DAMAGED_CONFIG;
    if (state->damage)
        row_damage_note(store, state->id, SLICE_NONE);
    if (rc || state->damage & SHARD_DAMAGED_CONFIG)
        return rc == -ENOENT ? 0 : rc;
    state->config = head.accepted;
    state->config_flags = head.flags | (head.size ? ROW_FLAG_SEALED : 0);
    return 0;
}

/* Caches what it loads only if nothing was committed meanwhile; the committer itself
 * always puts the shards that it changed. */
WAITS int shard_load(struct row_store *store, const uint8_t *id, struct shard_state *ret_state)
{
    const struct shard_state *cached = shard_cache_find(store, id);
    struct shard_state        state = { .used = true, .record.uncounted_1 = 1 };
    uint64_t                  commits = store->commits;
    struct arena              arena;
    int                       rc;

    if (cached) {
        *ret_state = *cached;
        return 0;
    }
    memcpy(state.id, id, SHARD_ID_BYTES);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = shard_fetch(store, &state, &arena);
    if (rc == 0)
        rc = row_shelves_read(store, &state, &arena);
    arena_done(&arena);
    if (rc == 0)
        rc = row_voted_read_shard(store, &state);
    if (rc)
        return rc;
    if (commits == store->commits)
        shard_cache_put(store, &state);
    *ret_state = state;
    return 0;
}

int shard_check_config(const struct shard_state *state, struct ballot config, bool placed)
{
    int order = ballot_compare(state->config, config);

    if (state->damage)
        return -ENODEV;
    if (mutant(MUTANT_PIECE_BLIND) && state->config_flags & (ROW_FLAG_DIVIDED | ROW_FLAG_COPY))
        return order < 0 ? -E_BEHIND : 0;
    if (!placed && state->config_flags & (ROW_FLAG_DIVIDED | ROW_FLAG_COPY))
        return -E_STALE;
    if (ballot_is_zero(config) || order == 0)
        return 0;
    return order > 0 ? -E_STALE : -E_BEHIND;
}

WAITS int shard_admit(struct row_store *store, const uint8_t *id, struct ballot config, bool placed, struct shard_state *ret_state)
{
    int rc = shard_load(store, id, ret_state);

    return rc ? rc : shard_check_config(ret_state, config, placed);
}

/* --- Queueing. --- */

bool row_store_enter(struct row_store *store)
{
    if (store->closing)
        return false;
    store->users++;
    return true;
}

void row_store_leave(struct row_store *store)
{
    store->users--;
    if (store->closer)
        task_unpark(store->closer);
}

void row_store_gate_shelves(struct row_store *store, bool (*allowed)(void *ctx), void *ctx)
{
    store->shelves_allowed = allowed;
    store->shelves_ctx = ctx;
}

bool row_store_may_shelve(struct row_store *store)
{
    if (!store->shelving && store->shelves_allowed && !mutant(MUTANT_SHELVE_NEVER))
        store->shelving = store->shelves_allowed(store->shelves_ctx);
    return store->shelving;
}

static size_t op_bytes(const struct row_op *op)
{
    return sizeof *op + op->name.size + op->meta.size + op->data.size;
}

static int queue_put(struct row_store *store, struct row_op *op)
{
    if (store->failed || store->closing || !store->running)
        return store->failed ? -E_DEVICE : -E_CLOSED;
    if (store->queued >= ROW_QUEUE_MAX || store->queued_bytes + op_bytes(op) > ROW_QUEUE_BYTES) {
        counter_inc(row_overload);
        return -E_OVERLOAD;
    }
    op->next = NULL;
    op->task = task_self();
    op->flow = task_flow();
    op->done = false;
    if (store->last)
        store->last->next = op;
    else
        store->first = op;
    store->last = op;
    store->queued++;
    store->queued_bytes += op_bytes(op);
    waitq_wake_one(&store->wake);
    return 0;
}

WAITS int row_store_submit(struct row_store *store, struct row_op *op)
{
    return row_store_submit_all(store, op, 1);
}

WAITS int row_store_submit_all(struct row_store *store, struct row_op *ops, uint32_t count)
{
    uint32_t queued = 0;
    int      rc = 0;

    while (queued < count && (rc = queue_put(store, &ops[queued])) == 0)
        queued++;
    for (uint32_t i = 0; i < queued; i++) {
        while (!ops[i].done)
            task_park_shielded();
        rc = rc ? rc : ops[i].code;
    }
    return rc;
}

WAITS int row_store_close_history(struct row_store *store, const uint8_t *shard, struct slice name, struct ballot replacing,
                                  struct ballot *ret_promised)
{
    /* By the committer, since a promise may be on its way to the index. */
    struct row_op op = { .kind = ROW_OP_LOOK, .shard = shard, .name = name };
    int           rc;

    if (!row_store_enter(store))
        return -E_CLOSED;
    row_history_close(&store->history, replacing);
    rc = row_store_submit(store, &op);
    row_store_leave(store);
    *ret_promised = ballot_is_zero(op.head.accepted) ? op.head.accepted : op.head.promised;
    return rc;
}

static struct row_op *queue_take(struct row_store *store)
{
    struct row_op *op = store->first;

    if (!op)
        return NULL;
    store->first = op->next;
    if (!store->first)
        store->last = NULL;
    store->queued--;
    store->queued_bytes -= op_bytes(op);
    return op;
}

static void op_answer(struct row_op *op)
{
    struct task *task = op->task;

    op->done = true;   /* From here on 'op' is its owner's. */
    task_unpark(task);
}

/* --- Judging. --- */

static void store_fail(struct row_store *store, int code, const char *why)
{
    if (store->failed)
        return;
    store->failed = code;
    if (code != -ECANCELED)
        device_fail(store->device, code, why);
}

/* A row or shard could not be loaded: memory is trouble of the moment; anything else means that
 * this replica does not know what it promised and accepted, so it must not take part any more. */
static int load_failed(struct row_store *store, int code)
{
    if (code == -ENOMEM || code == -E_OVERLOAD)
        return -E_OVERLOAD;
    store_fail(store, code, "a row could not be read");
    return -E_DEVICE;
}

struct commit {
    struct row_batch batch;
    struct row_view *adopt[RING_SET_MAX + 1];   /* Owned by who submitted it, who waits. */
    struct row_op   *ops[ROW_BATCH_OPS];
    struct slice     records[ROW_BATCH_OPS];
    uint16_t         op_of_record[ROW_BATCH_OPS];
    uint32_t         count, records_count;
    size_t           bytes;
    bool             unjournaled;   /* The batch has changes without a record. */
};

/* Decides a change: into the batch and onto the list of journal records. */
static int decide(struct commit *c, struct batch_shard *shard, struct batch_row *row, const struct row_journal *record)
{
    size_t   size = row_journal_size(record);
    uint8_t *bytes = arena_alloc(&c->batch.arena, size);
    int      rc;

    if (!bytes)
        return -E_OVERLOAD;
    row_journal_encode(record, bytes);
    rc = row_batch_apply(&c->batch, shard, row, record);
    if (rc)
        return rc == -ENOMEM ? -E_OVERLOAD : rc;
    c->op_of_record[c->records_count] = (uint16_t)c->count;
    c->records[c->records_count++] = slice_of(bytes, size);
    return 0;
}

/* Deleting or discarding a volume changes its rows first. That adds no entry, so it may use most of the released ballast. */
static bool has_room_for(const struct device *device, const struct row_op *op, struct slice name)
{
    enum { KEPT_BYTES = 3 * 1024 * 1024 };
    bool internal = name.size > 0 && name.data[0] == 0;

    if (op->data.size)
        return !device->full;
    return !device->exhausted || (internal && op->existed && device->free_bytes >= KEPT_BYTES);
}

/* What an only replica accepts is chosen. */
static bool shelves_at_once(struct row_store *store, const struct row_op *op)
{
    const struct row_view *view = store->view[1];
    bool alone = op->replicas == 1 && (!view || (!ring_moving(view->ring) && ring_width(view->ring) == 1));

    return (alone || mutant(MUTANT_SHELVE_UNCHOSEN)) &&
           row_shelf_for(op->name, op->flags, op->meta.size, op->data.size) != ROW_SHELF_NONE && row_store_may_shelve(store);
}

static int judge_accept(struct commit *c, struct row_op *op, struct batch_shard *shard, struct batch_row *row)
{
    struct row_acceptor acceptor = row_batch_acceptor(row);
    bool                copied = row->name.size == 0 && (op->flags & ROW_FLAG_COPY);
    struct device      *device = c->batch.store->device;
    struct row_journal  record = { .kind = ROW_JOURNAL_ACCEPT, .replicas = op->replicas, .name = row->name,
                                   .ballot = op->ballot, .digest = op->digest, .flags = op->flags, .size = op->size,
                                   .expires_s = op->expires_s, .meta = op->meta, .data = op->data };

    op->existed = row_head_live(&row->head);
    if (copied || op->install)   /* No register, but what the root has: the newest counts, and it is never purged. */
        acceptor.promised = acceptor.floor = (struct ballot) { 0 };
    switch (row_judge_accept(&acceptor, op->ballot, op->digest)) {
    case ROW_YES_AGAIN: return 0;
    case ROW_DAMAGED:
        counter_inc(row_conflicting_digest);
        attention_raise(ATTENTION_DRIVE_RECORDS, device->path, "it was sent other contents for a write that it has");
        log_error("row.conflicting_digest", "device=%u ballot=%llu.%u", device->id,
                  (unsigned long long)op->ballot.time, op->ballot.node);
        return -E_CORRUPT;
    case ROW_NO:
        counter_inc(row_refusals);
        return -E_OUTBID;
    case ROW_YES: break;
    }
    /* Deletions pass: what late writes have left in a dead container goes. */
    if (row->name.size && !op->repair && !(op->flags & ROW_FLAG_TOMBSTONE) &&
        (shard->state.config_flags & (ROW_FLAG_SEALED | ROW_FLAG_TOMBSTONE)))
        return -E_GONE;
    /* A full device still takes deletions, which make room, and what reads need to settle. Rows without data may use some
     * of the reserve: deleting a volume, a version or an upload writes one first. A deletion may also have to end a cut. */
    if (!has_room_for(device, op, row->name) && !op->repair && !(op->flags & (ROW_FLAG_TOMBSTONE | ROW_FLAG_DIVIDED)))
        return -ENOSPC;
    if (device->exhausted && op->data.size)
        return -ENOSPC;
    counter_inc(row_accepts);
    if (mutant(MUTANT_ACK_BEFORE_SYNC)) {   /* The mutant's answer frees the request too early. */
        record.meta = arena_dup(&c->batch.arena, op->meta);
        record.data = arena_dup(&c->batch.arena, op->data);
    }
    memcpy(record.shard, op->shard, SHARD_ID_BYTES);
    if (shelves_at_once(c->batch.store, op))
        record.flags |= ROW_JOURNAL_CHOSEN;
    row->keep = op->keep;
    if (op->install)
        record.flags |= ROW_JOURNAL_INSTALLED;
    else
        row_history_add(&c->batch.store->history, &(struct row_history_entry) { .key = row->hash, .ballot = op->ballot,
                        .parent = op->parent, .has_parent = op->has_parent, .replaced = acceptor.accepted });
    bool stored = op->same_data && !c->batch.store->damage.first && !row->damaged && !row->data_set &&
                  row->head.data_size == op->data.size && row->head.digest.data == op->digest.data;
    int  rc = decide(c, shard, row, &record);
    if (rc == 0)
        row->data_stored = stored;
    return rc;
}

WAITS static int judge_prepare(struct commit *c, struct row_op *op, struct batch_shard *shard, struct batch_row *row)
{
    struct row_acceptor acceptor = row_batch_acceptor(row);
    struct row_journal  record = { .kind = ROW_JOURNAL_PROMISE, .replicas = op->replicas, .name = row->name,
                                   .ballot = op->ballot };
    int                 rc;

    if (row->name.size == 0 && (row->head.flags & ROW_FLAG_COPY))
        return -E_CONFLICT;   /* Only the root's configuration can be proposed to. */
    if (row_judge_prepare(&acceptor, op->ballot) != ROW_YES) {
        counter_inc(row_refusals);
        return -E_OUTBID;
    }
    memcpy(record.shard, op->shard, SHARD_ID_BYTES);
    if (!op->arena) {
        op->head.accepted = row->head.accepted;
        return decide(c, shard, row, &record);
    }
    /* The value goes out with the promise: copied, since the batch ends before the answer is sent. */
    rc = op->meta_only ? 0 : row_batch_data(&c->batch, row, op->arena, &op->value_data);
    if (row_is_damage(rc))
        return row_damage_note(c->batch.store, op->shard, row->name);
    if (rc)
        return load_failed(c->batch.store, rc);
    op->head = row->head;
    op->head.meta = arena_dup(op->arena, row->head.meta);
    if (!op->head.meta.data)
        return -E_OVERLOAD;
    if (!ballot_is_zero(op->since))
        row_history_tell(&c->batch.store->history, row->hash, &acceptor, op->since, op->arena, op->promise);
    return decide(c, shard, row, &record);
}

static int judge_drop(struct commit *c, struct row_op *op, struct batch_shard *shard, struct batch_row *row)
{
    struct row_acceptor acceptor = row_batch_acceptor(row);
    struct row_journal  record = { .kind = ROW_JOURNAL_DROP, .replicas = op->replicas, .name = row->name,
                                   .ballot = op->ballot };

    if (!row_judge_drop(&acceptor, row->head.flags & ROW_FLAG_TOMBSTONE, op->ballot))
        return 0;   /* Something newer is there: nothing to purge, and no failure. */
    counter_inc(row_purged);
    memcpy(record.shard, op->shard, SHARD_ID_BYTES);
    return decide(c, shard, row, &record);
}

/* The next of two steps that remove a row which has only the promise op->ballot. A floor that high refuses all that the promise did. */
static int judge_retire(struct commit *c, struct row_op *op, struct batch_shard *shard, struct batch_row *row)
{
    bool               covered = ballot_compare(shard->state.record.floor, op->ballot) >= 0;
    struct row_journal record = { .kind = ROW_JOURNAL_FLOOR, .ballot = op->ballot };

    if (!ballot_is_zero(row->head.accepted) || ballot_compare(row->head.promised, op->ballot) != 0 || shard->state.record.replicas == 0)
        return 0;
    memcpy(record.shard, op->shard, SHARD_ID_BYTES);
    if (!covered)
        return decide(c, shard, NULL, &record);
    record.kind = ROW_JOURNAL_DROP;
    record.name = row->name;
    return decide(c, shard, row, &record);
}

/* From here on nothing is judged under an older epoch. What was, is in the index before anything is answered under this
 * one. */
static int judge_adopt(struct commit *c, struct row_op *op)
{
    struct row_journal record = { .kind = ROW_JOURNAL_EPOCH, .replicas = op->view->replicas,
                                  .ballot = { .time = op->view->epoch } };
    uint64_t           now = c->batch.store->epoch[record.replicas];

    if (op->view->epoch < now)
        return -E_STALE;
    c->adopt[record.replicas] = op->view;
    return op->view->epoch == now ? 0 : decide(c, NULL, NULL, &record);
}

static int judge_trim(struct commit *c, const struct row_op *op)
{
    struct row_journal record = { .kind = ROW_JOURNAL_TRIM_LOG, .name = op->name };

    memcpy(record.shard, op->shard, SHARD_ID_BYTES);
    return decide(c, NULL, NULL, &record);
}

static int judge_forget(struct commit *c, struct row_op *op, struct batch_shard *shard, struct batch_row *row)
{
    struct row_journal record = { .kind = row ? ROW_JOURNAL_FORGET : ROW_JOURNAL_FORGET_SHARD, .name = op->name };

    memcpy(record.shard, op->shard, SHARD_ID_BYTES);
    return decide(c, shard, row, &record);
}

/* That a ballot is chosen holds under every ring and configuration. */
WAITS static int judge_shelve(struct commit *c, struct row_op *op, struct batch_shard *shard)
{
    struct batch_row *row;

    if (!row_store_may_shelve(c->batch.store))
        return 0;
    int rc = row_batch_row(&c->batch, shard, op->name, &row);
    if (rc)
        return load_failed(c->batch.store, rc);
    if (row->damaged || ballot_compare(row->head.accepted, op->ballot) != 0)
        return 0;
    row_batch_shelve(&c->batch, row);
    c->unjournaled = c->unjournaled || row->dirty;
    return 0;
}

WAITS static int judge_damaged(struct commit *c, struct row_op *op, struct batch_shard *shard)
{
    struct row_journal record = { .kind = 0 };
    struct batch_row  *row = NULL;
    int                rc = row_damage_judge(&c->batch, op, shard, &record, &row);

    if (rc)
        return load_failed(c->batch.store, rc);
    c->unjournaled = c->unjournaled || shard->dirty;
    return record.kind ? decide(c, shard, row, &record) : 0;
}

static int check_epoch(const struct commit *c, const struct row_op *op)
{
    const struct row_store *store = c->batch.store;

    if (!store->device->rings || op->kind >= ROW_OP_FORGET)
        return 0;
    return row_epoch_check(c->adopt[op->replicas] ? c->adopt[op->replicas] : store->view[op->replicas], op->shard, op->epoch);
}

/* The refusal of a duplicate names its ballot. It could overtake the answer to the first copy, and the writer would take the write for lost. */
WAITS static bool repeats_accept(struct commit *c, const struct row_op *op, struct batch_shard *shard)
{
    struct batch_row *row;

    return op->kind == ROW_OP_ACCEPT && !op->repair && row_batch_row(&c->batch, shard, op->name, &row) == 0 &&
           ballot_compare(row->head.accepted, op->ballot) == 0 && row_digest_equal(row->head.digest, op->digest);
}

WAITS static int judge(struct commit *c, struct row_op *op)
{
    struct row_store   *store = c->batch.store;
    struct batch_shard *shard;
    struct batch_row   *row;
    struct row_acceptor acceptor;
    int                 rc;

    if (op->kind == ROW_OP_ADOPT)
        return judge_adopt(c, op);
    if (op->kind == ROW_OP_TRIM_LOG)
        return judge_trim(c, op);
    rc = check_epoch(c, op);
    if (rc)
        return rc;
    /* No clock may decide: replicas whose clocks differ would split the vote. Writers outbid a ballot that is ahead. */
    bool ahead = hlc_observe(store->device->hlc, op->ballot.time) != 0;
    if (op->ballot.time >= HLC_MAX || (ahead && mutant(MUTANT_BALLOT_FENCED))) {
        counter_inc(row_fenced);
        return -E_FENCED;
    }
    rc = row_batch_shard(&c->batch, op->shard, &shard);
    if (rc)
        return load_failed(store, rc);
    if (shard->state.damage & SHARD_DAMAGED_RECORD && op->replicas) {   /* The record said which ring it is on. */
        row_damage_rebuild_shard(&c->batch, shard, op->replicas);
        c->unjournaled = true;
    }
    if (shard->state.damage & SHARD_DAMAGED_RECORD && op->kind != ROW_OP_FORGET && op->kind != ROW_OP_FORGET_SHARD)
        return -ENODEV;
    if (op->kind == ROW_OP_EXAMINE || op->kind == ROW_OP_RESTORE)
        return judge_damaged(c, op, shard);
    if (op->kind == ROW_OP_TALLY)
        return row_surplus_step(store, op->shard, op->name);
    if (op->kind == ROW_OP_SHELVE)
        return judge_shelve(c, op, shard);
    if (op->kind == ROW_OP_RAISE) {
        struct row_journal record = { .kind = ROW_JOURNAL_FLOOR, .ballot = op->ballot, .replicas = op->replicas };
        if (ballot_compare(shard->state.record.floor, op->ballot) >= 0)
            return 0;
        memcpy(record.shard, op->shard, SHARD_ID_BYTES);
        return decide(c, shard, NULL, &record);
    }
    if (op->kind == ROW_OP_RECOUNT) {   /* Not journaled: after a crash it is counted again. */
        shard->dirty = shard->dirty || shard->state.record.replicas != 0;
        c->unjournaled = true;
        shard->state.record.uncounted_1 = (uint32_t)op->size + 1;
        return 0;
    }
    if (op->kind == ROW_OP_FORGET_SHARD)   /* A row that came meanwhile would stay behind, and not be counted any more. */
        return shard->state.record.hash && !op->repair ? -EAGAIN : judge_forget(c, op, shard, NULL);
    rc = shard_check_config(&shard->state, op->config, !op->unplaced || op->name.size == 0);
    if (rc == -E_STALE && repeats_accept(c, op, shard))
        op->highest = op->ballot;
    if (rc && !(rc == -ENODEV && op->kind == ROW_OP_FORGET && ballot_is_zero(op->config)))   /* All of it goes. */
        return rc;
    rc = row_batch_row(&c->batch, shard, op->name, &row);
    if (rc)
        return load_failed(store, rc);
    if (row->damaged && !row_damage_allows(store, &shard->state, op))
        return -ENODEV;
    if (op->kind == ROW_OP_ACCEPT)
        rc = judge_accept(c, op, shard, row);
    else if (op->kind == ROW_OP_PREPARE)
        rc = judge_prepare(c, op, shard, row);
    else if (op->kind == ROW_OP_FORGET)
        rc = judge_forget(c, op, shard, row);
    else if (op->kind == ROW_OP_RETIRE)
        rc = judge_retire(c, op, shard, row);
    else if (op->kind == ROW_OP_LOOK)
        op->head = (struct row_head) { .promised = row->head.promised, .accepted = row->head.accepted };
    else
        rc = judge_drop(c, op, shard, row);
    acceptor = row_batch_acceptor(row);
    op->highest = row_highest(&acceptor);
    if (rc == -E_OUTBID && !op->repair)
        row_contention_note(&store->contention, store->env, row->hash);
    op->contended = row_contention_has(&store->contention, store->env, row->hash);
    return rc;
}

static void answer_all(struct commit *c, int code)
{
    struct row_store *store = c->batch.store;

    for (uint32_t i = 0; i <= RING_SET_MAX; i++)
        if (c->adopt[i] && code == 0) {
            row_view_unref(store->view[i]);
            store->view[i] = row_view_ref(c->adopt[i]);
            waitq_wake_all(&store->adopted);
        }
    memset(c->adopt, 0, sizeof c->adopt);
    for (uint32_t i = 0; i < c->count; i++) {
        if (code)
            c->ops[i]->code = code;
        op_answer(c->ops[i]);
    }
    c->count = 0;
}

WAITS static void flush_task(void *arg)
{
    struct row_store *store = arg;
    uint64_t          lsn = store->applied;
    int               rc = kv_flush(store->device->kv);

    if (rc == 0)
        journal_trim(store->journal, lsn);
    else if (rc != -ENOSPC)   /* The journal keeps it, and the next commit tries again. */
        store_fail(store, rc, "the index could not be flushed");
    store->flushing = false;
    if (store->closer)
        task_unpark(store->closer);
}

static void flush_maybe(struct row_store *store)
{
    if (store->flushing || journal_bytes_untrimmed(store->journal) * 2 < journal_bytes_total(store->journal))
        return;
    store->flushing = env_spawn(store->env, "row-flush", flush_task, store) == 0;
}

WAITS static void commit_batch(struct commit *c)
{
    struct row_store *store = c->batch.store;
    uint64_t          lsn;
    int               rc;

    if (c->records_count == 0) {
        rc = c->unjournaled ? row_batch_write(&c->batch, store->applied) : 0;
        answer_all(c, rc ? -E_DEVICE : 0);
        if (rc)
            store_fail(store, rc, "the index could not be written");
        return;
    }
    if (mutant(MUTANT_ACK_BEFORE_SYNC))
        answer_all(c, 0);
    struct flow flow = FLOW_SYSTEM;
    for (uint32_t i = 0; i < c->count; i++)
        flow = io_commit_flow(flow, c->ops[i]->flow);
    task_set_flow(flow);
    rc = journal_append(store->journal, c->records, c->records_count, &lsn);
    task_set_flow(FLOW_SYSTEM);
    for (uint32_t i = 0; rc == 0 && c->count > 1 && i < c->records_count; i++)
        flow_share_write(store->env, flow, c->ops[c->op_of_record[i]]->flow, c->records[i].size, i == 0);
    if (rc == -ENOSPC) {
        answer_all(c, rc);   /* Nothing was written: the batch is forgotten. */
        return;
    }
    if (rc) {
        answer_all(c, -E_DEVICE);   /* Unknown: it may be replayed. */
        store_fail(store, rc, "the journal could not be written");
        return;
    }
    rc = row_batch_write(&c->batch, lsn);
    if (rc) {
        answer_all(c, -E_DEVICE);
        store_fail(store, rc, "the index could not be written");
        return;
    }
    counter_inc(row_commits);
    device_space_used(store->device, c->bytes);
    answer_all(c, 0);
    flush_maybe(store);
}

/* Judges what is queued, up to the limits of a batch. */
WAITS static void gather(struct commit *c)
{
    struct row_store *store = c->batch.store;
    struct row_op    *op;

    /* One append must fit a segment of the journal. */
    uint64_t half = journal_segment_bytes(store->journal) / 2, bytes_max = half < ROW_BATCH_BYTES ? half : ROW_BATCH_BYTES;
    while (c->count < ROW_BATCH_OPS && c->bytes < bytes_max && c->batch.arena.used < ROW_BATCH_ARENA / 4 &&
           (op = queue_take(store))) {
        c->bytes += op_bytes(op);
        op->code = judge(c, op);
        c->ops[c->count++] = op;
        if (store->failed)
            break;
    }
}

WAITS static void committer_task(void *arg)
{
    struct row_store *store = arg;
    struct commit    *c = calloc(1, sizeof *c);
    struct row_op    *op;

    if (!c)
        store_fail(store, -ENOMEM, "no memory for the committer");
    while (c && !store->failed) {
        while (!store->first && !store->closing && !store->failed)
            if (waitq_wait(&store->wake, TASK_FOREVER))
                store_fail(store, -ECANCELED, "");
        if (store->failed || !store->first)
            break;
        c->count = c->records_count = 0;
        memset(c->adopt, 0, sizeof c->adopt);
        c->bytes = 0;
        c->unjournaled = false;
        row_batch_init(&c->batch, store);
        gather(c);
        if (store->failed)
            answer_all(c, -E_DEVICE);
        else
            commit_batch(c);
        row_batch_done(&c->batch);
    }
    store->running = false;
    while ((op = queue_take(store))) {
        op->code = store->failed ? -E_DEVICE : -E_CLOSED;
        op_answer(op);
    }
    free(c);
    if (store->closer)
        task_unpark(store->closer);
}

/* --- Opening and closing. --- */

WAITS static int read_applied(struct row_store *store, struct error *err)
{
    uint8_t      kind = ROW_KEY_APPLIED;
    struct slice value;
    struct arena arena;
    int          rc;

    arena_init(&arena, ARENA_BLOCK_BYTES);
    rc = kv_get(store->device->kv, slice_of(&kind, 1), &arena, &value);
    if (rc == 0 && value.size != 9)
        rc = error_set(err, -E_CORRUPT, "the index of device %u has a damaged position", store->device->id);
    else if (rc == 0 && value.data[0] != ROW_FORMAT_PLAIN && value.data[0] != ROW_FORMAT_SHELVES)
        rc = error_set(err, -E_TOO_NEW, "the index of device %u is of format %u", store->device->id, value.data[0]);
    else if (rc == 0) {
        store->applied = get_u64le(value.data + 1);
        store->shelving = value.data[0] == ROW_FORMAT_SHELVES;
    } else if (rc == -ENOENT)
        rc = 0;
    else
        error_set(err, rc, "the index of device %u can't be read: %s", store->device->id, error_text(rc));
    arena_done(&arena);
    return rc;
}

WAITS int row_store_open(struct device *device, const struct journal_options *journal, struct row_memory *memory,
                         struct row_store **ret_store, struct error *err)
{
    struct row_store      *store = calloc(1, sizeof *store);
    int                    rc;

    if (!store || !(store->kv_batch = kv_batch_new())) {
        free(store);
        return error_set(err, -ENOMEM, "no memory for the rows of device %u", device->id);
    }
    store->device = device;
    store->env = device->env;
    store->opened = (uint64_t)env_wall(device->env);
    row_cache_init(&store->rows, memory);
    rc = read_applied(store, err);
    if (rc == 0)
        rc = row_epochs_read(store);
    if (rc == 0)
        rc = row_voted_read(store);
    if (rc == 0)
        rc = accept_log_open(store);
    if (rc == 0)
        rc = row_store_replay(store, journal, err);
    if (rc == 0) {
        store->running = true;
        rc = env_spawn(store->env, "row-committer", committer_task, store);
    }
    if (rc) {
        if (err && !err->code)
            error_set(err, rc, "the rows of device %u can't be opened: %s", device->id, error_text(rc));
        journal_close(store->journal);
        kv_batch_free(store->kv_batch);
        row_cache_clear(&store->rows);
        while (store->damage.first)
            row_damage_forget(store, store->damage.first);
        free(store);
        return rc;
    }
    *ret_store = store;
    return 0;
}

WAITS struct row_store *row_store_close(struct row_store *store)
{
    if (!store)
        return NULL;
    store->closing = true;
    store->closer = task_self();
    waitq_wake_all(&store->wake);
    waitq_wake_all(&store->adopted);
    while (store->running || store->flushing || store->users)
        task_park_shielded();   /* They use the store until their end. */
    if (!store->failed && kv_flush(store->device->kv) == 0)
        journal_trim(store->journal, store->applied);
    journal_close(store->journal);
    kv_batch_free(store->kv_batch);
    row_cache_clear(&store->rows);
    row_change_logs_free(store->changes);
    row_change_logs_free(store->exports);
    free(store->tallies);
    while (store->damage.first)
        row_damage_forget(store, store->damage.first);
    for (uint32_t i = 0; i <= RING_SET_MAX; i++)
        row_view_unref(store->view[i]);
    free(store);
    return NULL;
}
