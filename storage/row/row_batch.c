/* storage/row/row_batch.c - what one commit changes: rows, their shards' counts and
 * hashes, garbage and time indexes, collected in memory and then written to the
 * index as one atomic batch. Only the committer (and replay, before it runs)
 * uses batches, so what a batch has loaded cannot change under it. */
#include <assert.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "storage/device/kv_rocks.h"
#include "storage/row/row_accept_log.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_store_private.h"

void row_batch_init(struct row_batch *batch, struct row_store *store)
{
    *batch = (struct row_batch) { .store = store };
    arena_init(&batch->arena, ROW_BATCH_ARENA);
}

void row_batch_done(struct row_batch *batch)
{
    arena_done(&batch->arena);
}

WAITS int row_batch_shard(struct row_batch *batch, const uint8_t *id, struct batch_shard **ret_shard)
{
    struct batch_shard *shard;
    int                 rc;

    for (shard = batch->shards; shard; shard = shard->next)
        if (memcmp(shard->state.id, id, SHARD_ID_BYTES) == 0) {
            *ret_shard = shard;
            return 0;
        }
    shard = arena_new(&batch->arena, struct batch_shard);
    if (!shard)
        return -ENOMEM;
    rc = shard_load(batch->store, id, &shard->state);
    if (rc)
        return rc;
    shard->next = batch->shards;
    batch->shards = shard;
    *ret_shard = shard;
    return 0;
}

WAITS int row_batch_row(struct row_batch *batch, struct batch_shard *shard, struct slice name,
                        struct batch_row **ret_row)
{
    struct row_key    key;
    struct slice      bytes, k = row_key_make(&key, ROW_KEY_HEAD, shard->state.id, name);
    uint64_t          hash = XXH3_64bits(k.data, k.size);
    uint32_t          at = (uint32_t)hash % BATCH_BUCKETS;
    struct batch_row *row;
    const struct cached_row *cached;
    int               rc;

    for (row = batch->bucket[at]; row; row = row->next)
        if (slice_equal(row->key, k)) {
            *ret_row = row;
            return 0;
        }
    row = arena_new(&batch->arena, struct batch_row);
    k = arena_dup(&batch->arena, k);
    if (!row || !k.data)
        return -ENOMEM;
    cached = row_cache_get(&batch->store->rows, k);
    if (cached) {
        row->head = cached->head;
        row->head.meta = arena_dup(&batch->arena, cached->head.meta);
        if (!row->head.meta.data)
            return -ENOMEM;
        row->stored = true;
    } else {
        rc = kv_get(batch->store->device->kv, k, &batch->arena, &bytes);
        if (rc == -ENOENT)
            rc = row_shelves_get(batch->store->device->kv, k, shard->state.shelves, &batch->arena, &bytes, &row->shelf);
        if (rc && rc != -ENOENT)
            return rc;
        row->stored = rc == 0;
        row->damaged = row->stored && row_head_decode(k, bytes, &row->head) != 0;
    }
    row->before = row->head;
    row->shelf_before = row->shelf;
    if (row->damaged) {
        row->before.data_size = 1;   /* It may have had some. */
        row_damage_note(batch->store, shard->state.id, name);
    }
    row->key = k;
    row->hash = hash;
    row->name = slice_from(k, 1 + SHARD_ID_BYTES);
    row->shard = shard;
    row->next = batch->bucket[at];
    batch->bucket[at] = row;
    *ret_row = row;
    return 0;
}

struct row_acceptor row_batch_acceptor(const struct batch_row *row)
{
    return (struct row_acceptor) { .promised = row->head.promised, .accepted = row->head.accepted,
                                   .floor = row->shard->state.record.floor, .digest = row->head.digest };
}

/* --- Changing. --- */

static bool names_blob(const Rs__RowValue *value, const ProtobufCBinaryData *blob)
{
    for (size_t i = 0; value && i < value->n_extents; i++)
        if (value->extents[i]->blob.len == blob->len && memcmp(value->extents[i]->blob.data, blob->data, blob->len) == 0)
            return true;
    return false;
}

/* Kept rows are stored without the flag. */
static bool may_have_extents(struct slice name, uint8_t flags)
{
    return (flags & ROW_FLAG_EXTENTS) || row_kept_cut(name);
}

/* The blobs of the value that goes, unless the one that comes names them too, become garbage
 * entries; whether they really are garbage is asked of a quorum before anything is deleted. The entries of a
 * kept row name its origin, which may still have the same blobs. */
static int note_garbage(struct row_batch *batch, const struct batch_row *row, const struct row_journal *next)
{
    Rs__RowValue *old, *new_ = NULL;

    old = row_unpack(&rs__row_value__descriptor, row->head.meta, &batch->arena);
    if (next->kind == ROW_JOURNAL_ACCEPT && may_have_extents(row->name, next->flags)) {
        new_ = row_unpack(&rs__row_value__descriptor, next->meta, &batch->arena);
        if (!new_)
            return 0;   /* Never collect what can't be judged. */
    }
    for (size_t i = 0; old && i < old->n_extents; i++) {
        const Rs__Extent     *extent = old->extents[i];
        struct garbage_record record = { .replicas = row->shard->state.record.replicas, .name = row_kept_origin(row->name),
                                         .ballot = next->ballot };
        size_t                size = rs__extent__get_packed_size(extent);
        struct batch_garbage *g = arena_new(&batch->arena, struct batch_garbage);
        uint8_t              *packed = arena_alloc(&batch->arena, size), *bytes, *key;

        if (extent->blob.len == 0 || extent->blob.len > 64 || names_blob(new_, &extent->blob) ||
            (extent->own && next->kind == ROW_JOURNAL_ACCEPT && !(next->flags & ROW_FLAG_TOMBSTONE)))
            continue;
        key = arena_alloc(&batch->arena, extent->blob.len + 12);
        if (!g || !packed || !key)
            return -ENOMEM;
        rs__extent__pack(extent, packed);
        memcpy(record.shard, row->shard->state.id, SHARD_ID_BYTES);
        record.extent = slice_of(packed, size);
        bytes = arena_alloc(&batch->arena, garbage_record_size(&record));
        if (!bytes)
            return -ENOMEM;
        garbage_record_encode(&record, bytes);
        g->record = slice_of(bytes, garbage_record_size(&record));
        /* With the ballot: collecting one entry does not remove another one of the same blob, made meanwhile. */
        memcpy(key, extent->blob.data, extent->blob.len);
        put_u64be(key + extent->blob.len, next->ballot.time);
        put_u32be(key + extent->blob.len + 8, next->ballot.node);
        g->blob = slice_of(key, extent->blob.len + 12);
        g->next = batch->garbage;
        batch->garbage = g;
    }
    return 0;
}

static void mark_dirty(struct row_batch *batch, struct batch_row *row)
{
    row->shard->dirty = true;
    if (row->dirty)
        return;
    row->dirty = true;
    *(batch->dirty_last ? &batch->dirty_last->next_dirty : &batch->dirty) = row;
    batch->dirty_last = row;
}

static void note_config(struct batch_row *row)
{
    struct shard_state *state = &row->shard->state;

    if (row->name.size)
        return;
    state->damage &= (uint8_t)~SHARD_DAMAGED_CONFIG;
    state->config = row->head.accepted;
    state->config_flags = row->head.flags | (row->head.size ? ROW_FLAG_SEALED : 0);
}

void row_batch_shelve(struct row_batch *batch, struct batch_row *row)
{
    enum row_shelf shelf = row_shelf_of(row->name, &row->head);

    if (shelf == row->shelf)
        return;
    batch->store->shelving = true;   /* A replay comes before the gate. */
    row->shelf = shelf;
    row->shard->new_shelf = row->shard->new_shelf || !(row->shard->state.shelves >> shelf & 1);
    row->shard->state.shelves |= (uint8_t)(1 << shelf);
    mark_dirty(batch, row);
}

int row_batch_apply(struct row_batch *batch, struct batch_shard *shard, struct batch_row *row,
                    const struct row_journal *record)
{
    int rc;

    if (record->kind == ROW_JOURNAL_TRIM_LOG)   /* Its sender has done it. */
        return 0;
    if (record->kind == ROW_JOURNAL_EPOCH) {
        if (record->replicas > RING_SET_MAX)
            return -E_CORRUPT;
        batch->epoch[record->replicas] = record->ballot.time;
        return 0;
    }
    if (record->kind == ROW_JOURNAL_FORGET_SHARD) {
        struct shard_state fresh = { .used = true, .record.uncounted_1 = 1 };

        memcpy(fresh.id, shard->state.id, SHARD_ID_BYTES);
        shard->state = fresh;
        shard->dirty = shard->gone = true;
        return 0;
    }
    if (shard->state.damage & SHARD_DAMAGED_RECORD && record->replicas)
        row_damage_rebuild_shard(batch, shard, record->replicas);
    row_voted_note(batch->store, shard, record->ballot);
    shard->gone = false;
    if (record->replicas)
        shard->state.record.replicas = record->replicas;
    if (record->kind == ROW_JOURNAL_FLOOR) {
        shard->state.record.floor = ballot_max(shard->state.record.floor, record->ballot);
        shard->dirty = true;
        return 0;
    }
    if (record->kind == ROW_JOURNAL_PROMISE) {
        if (row->damaged)
            return 0;   /* In a replay. The row stays as it is until it is restored. */
        row->head.promised = ballot_max(row->head.promised, record->ballot);
        row->dropped = false;
        mark_dirty(batch, row);
        return 0;
    }
    if (may_have_extents(row->name, row->head.flags) && record->kind != ROW_JOURNAL_FORGET && !(record->flags & ROW_JOURNAL_INSTALLED)) {
        rc = note_garbage(batch, row, record);
        if (rc)
            return rc;
    }
    shard_record_count(&shard->state.record, &row->head, row->name, -1);
    row->data_stored = false;
    row->shelf = ROW_SHELF_NONE;
    if (record->kind != ROW_JOURNAL_ACCEPT) {
        row->head = (struct row_head) { 0 };
        row->dropped = true;
        row->data_set = true;
        row->data = SLICE_NONE;
    } else {
        row->head = (struct row_head) {
            .promised = ballot_max(row->head.promised, record->ballot), .accepted = record->ballot,
            .digest = record->digest, .flags = record->flags & (uint8_t)~(ROW_JOURNAL_CHOSEN | ROW_JOURNAL_INSTALLED), .size = record->size,
            .expires_s = record->expires_s, .data_size = (uint32_t)record->data.size, .meta = record->meta,
        };
        row->dropped = false;
        row->data_set = true;
        row->data = record->data;
        if (!(record->flags & ROW_FLAG_DIVIDED))   /* Else each backup's cut would look like a change. */
            shard->state.record.newest = ballot_max(shard->state.record.newest, record->ballot);
    }
    if (row->damaged && record->kind != ROW_JOURNAL_FORGET) {
        row->head.promised = row_voted(batch->store, &shard->state);   /* At least the promise that was lost. */
        row->dropped = false;
    }
    shard->recount = shard->recount || row->damaged;
    row->damaged = false;
    shard_record_count(&shard->state.record, &row->head, row->name, 1);
    note_config(row);
    mark_dirty(batch, row);
    if (record->kind == ROW_JOURNAL_ACCEPT && record->flags & ROW_JOURNAL_CHOSEN)
        row_batch_shelve(batch, row);
    return 0;
}

WAITS int row_batch_data(struct row_batch *batch, const struct batch_row *row, struct arena *arena,
                         struct slice *ret_data)
{
    struct row_key key;
    struct slice   data = row->data;
    int            rc;

    if (row->head.data_size == 0) {
        *ret_data = SLICE_NONE;
        return 0;
    }
    if (row->data_set) {
        data = arena_dup(arena, data);
    } else {
        rc = kv_get(batch->store->device->kv, row_key_make(&key, ROW_KEY_DATA, row->shard->state.id, row->name), arena,
                    &data);
        if (rc)
            return rc == -ENOENT ? -E_CORRUPT : rc;
    }
    if (!data.data)
        return -ENOMEM;
    if (data.size != row->head.data_size || row_digest_of(SLICE_NONE, data).data != row->head.digest.data)
        return -E_CORRUPT;
    *ret_data = data;
    return 0;
}

/* --- Writing. --- */

static int put_ballot_at(struct kv_batch *kv, struct slice key, struct ballot ballot)
{
    uint8_t bytes[12];

    put_u64le(bytes, ballot.time);
    put_u32le(bytes + 8, ballot.node);
    return kv_batch_put(kv, key, slice_of(bytes, sizeof bytes));
}

static bool is_tombstone(const struct row_head *head)
{
    return !ballot_is_zero(head->accepted) && (head->flags & ROW_FLAG_TOMBSTONE);
}

/* Entries of the time indexes follow the row; 'sign' false removes those of 'head'. */
static int write_times(struct kv_batch *kv, const struct batch_row *row, const struct row_head *head, bool put)
{
    struct row_key key;
    struct slice   k;
    int            rc = 0;

    if (row_head_live(head) && head->expires_s) {
        k = row_key_time(&key, ROW_KEY_EXPIRY, head->expires_s, row->shard->state.id, row->name);
        rc = put ? put_ballot_at(kv, k, head->accepted) : kv_batch_delete(kv, k);
    }
    if (rc == 0 && is_tombstone(head)) {
        k = row_key_time(&key, ROW_KEY_TOMB, hlc_ms(head->accepted.time), row->shard->state.id, row->name);
        rc = put ? put_ballot_at(kv, k, head->accepted) : kv_batch_delete(kv, k);
    }
    return rc;
}

static int write_row_data(struct row_batch *batch, const struct batch_row *row)
{
    struct kv_batch *kv = batch->store->kv_batch;
    struct row_key   key;
    struct slice     k;

    if (!row->data_set || row->data_stored || (row->data.size == 0 && row->before.data_size == 0))
        return 0;
    kv_rocks_note_shrunk(batch->store->device->kv, (int64_t)row->before.data_size - (int64_t)row->data.size);
    k = row_key_make(&key, ROW_KEY_DATA, row->shard->state.id, row->name);
    return row->data.size ? kv_batch_put(kv, k, row->data) : kv_batch_delete(kv, k);
}

static int write_row_times(struct row_batch *batch, const struct batch_row *row, bool put)
{
    if (ballot_compare(row->before.accepted, row->head.accepted) == 0)
        return 0;
    return write_times(batch->store->kv_batch, row, put ? &row->head : &row->before, put);
}

static int delete_old_head(struct kv_batch *kv, const struct batch_row *row)
{
    struct row_key key;

    if (!row->stored || (!row->dropped && row->shelf == row->shelf_before))
        return 0;
    return kv_batch_delete(kv, row_key_on(&key, row->shelf_before, row->key));
}

static int write_row_head(struct row_batch *batch, const struct batch_row *row)
{
    struct kv_batch *kv = batch->store->kv_batch;
    struct row_key   key;
    uint8_t         *bytes;

    if (row->dropped)
        return 0;
    bytes = arena_alloc(&batch->arena, row_head_size(&row->head));
    if (!bytes)
        return -ENOMEM;
    row_head_encode(&row->head, row->key, bytes);
    return kv_batch_put(kv, row_key_on(&key, row->shelf, row->key), slice_of(bytes, row_head_size(&row->head)));
}

/* The bits and their complement. A damaged value stands for all shelves. */
WAITS int row_shelves_read(struct row_store *store, struct shard_state *state, struct arena *arena)
{
    struct row_key key;
    struct slice   value, k = row_key_make(&key, (enum row_key_kind)ROW_KEY_SHELVES, state->id, SLICE_NONE);
    int            rc = store->shelving ? kv_get(store->device->kv, k, arena, &value) : -ENOENT;

    if (rc == 0)
        state->shelves = value.size == 2 && (value.data[0] ^ value.data[1]) == UINT8_MAX ? value.data[0] : UINT8_MAX;
    return rc == -ENOENT ? 0 : rc;
}

static int write_shelves(struct kv_batch *kv, const struct batch_shard *shard)
{
    struct row_key key;
    struct slice   k = row_key_make(&key, (enum row_key_kind)ROW_KEY_SHELVES, shard->state.id, SLICE_NONE);
    uint8_t        value[2] = { shard->state.shelves, (uint8_t)~shard->state.shelves };

    if (shard->gone)
        return kv_batch_delete(kv, k);
    return shard->new_shelf ? kv_batch_put(kv, k, slice_of(value, sizeof value)) : 0;
}

static int write_shard(struct kv_batch *kv, const struct batch_shard *shard)
{
    struct row_key key;
    struct slice   k = row_key_make(&key, ROW_KEY_SHARD, shard->state.id, SLICE_NONE);
    uint8_t        bytes[SHARD_RECORD_BYTES];

    if (shard->gone)
        return kv_batch_delete(kv, k);
    if (shard->state.damage & SHARD_DAMAGED_RECORD)   /* Its rows are being forgotten, and it goes last. */
        return 0;
    shard_record_encode(&shard->state.record, k, bytes);
    return kv_batch_put(kv, k, slice_of(bytes, sizeof bytes));
}

static int write_epochs(const struct row_batch *batch, struct kv_batch *kv)
{
    int rc = 0;

    for (uint8_t i = 0; i <= RING_SET_MAX && rc == 0; i++) {
        uint8_t key[2] = { ROW_KEY_EPOCH, i }, value[8];

        put_u64le(value, batch->epoch[i]);
        if (batch->epoch[i])
            rc = kv_batch_put(kv, slice_of(key, sizeof key), slice_of(value, sizeof value));
    }
    return rc;
}

/* A new tombstone is seldom read before it is purged, except to be shelved. */
static enum row_keep keep_of(const struct row_store *store, const struct batch_row *row)
{
    if (!store->running || (row->data_set && is_tombstone(&row->head) && !store->shelving))
        return ROW_KEEP_NOTHING;
    return row->keep ? ROW_KEEP_DATA : ROW_KEEP_HEAD;
}

/* A promise changes no value, and neither does the purge of a tombstone. */
static void log_changes(const struct row_batch *batch)
{
    for (const struct batch_row *row = batch->dirty; row; row = row->next_dirty) {
        if (!row->data_set || (row->dropped && is_tombstone(&row->before)))
            continue;
        row_change_log_add(batch->store->exports, row->shard->state.id, row->name);
        if (batch->store->changes && row_cut_covers(row->name))
            row_change_log_add(batch->store->changes, row->shard->state.id, row->name);
    }
}

WAITS int row_store_await_logs(struct row_store *store, int64_t deadline)
{
    for (uint64_t commits = store->commits; store->writing && store->commits == commits;)
        if (env_now(store->env) >= deadline || task_sleep(NS_PER_MS))
            return -E_UNAVAILABLE;
    return 0;
}

static void note_loose(struct row_store *store, const struct batch_row *row)
{
    const struct shard_state *shard = &row->shard->state;
    bool was = row->shelf_before == ROW_SHELF_NONE && row_shelf_of(row->name, &row->before) != ROW_SHELF_NONE;
    bool is = row->shelf == ROW_SHELF_NONE && row_shelf_of(row->name, &row->head) != ROW_SHELF_NONE;

    if (was && !is)
        row_loose_remove(&store->loose, shard->id);
    if (is && !was)
        row_loose_add(&store->loose, shard->id, row->name, (uint64_t)shard->record.count + shard->record.uncounted_1, env_now(store->env));
}

WAITS int row_batch_write(struct row_batch *batch, uint64_t lsn)
{
    struct row_store *store = batch->store;
    struct kv_batch  *kv = store->kv_batch;
    uint8_t           applied[9] = { store->shelving ? ROW_FORMAT_SHELVES : ROW_FORMAT_PLAIN }, kind = ROW_KEY_APPLIED;
    struct row_key    key;
    bool              unshelves = false;
    int               rc = 0;

    for (struct batch_shard *shard = batch->shards; shard && rc == 0; shard = shard->next)
        if (shard->recount && !shard->gone)
            rc = row_damage_recount(batch, shard);
    kv_batch_clear(kv);
    /* One kind of key at a time: neighbours in the index are written one after the other, which it does faster. */
    for (struct batch_row *row = batch->dirty; row && rc == 0; row = row->next_dirty)
        rc = write_row_data(batch, row);
    for (struct batch_row *row = batch->dirty; row && rc == 0; row = row->next_dirty)
        rc = write_row_times(batch, row, false);
    for (struct batch_row *row = batch->dirty; row && rc == 0; row = row->next_dirty)
        rc = write_row_times(batch, row, true);
    for (struct batch_row *row = batch->dirty; row && rc == 0; row = row->next_dirty)
        rc = delete_old_head(kv, row);
    for (struct batch_row *row = batch->dirty; row && rc == 0; row = row->next_dirty)
        rc = write_row_head(batch, row);
    for (struct batch_shard *shard = batch->shards; shard && rc == 0; shard = shard->next)
        if (shard->dirty)
            rc = write_shard(kv, shard);
    for (struct batch_shard *shard = batch->shards; shard && rc == 0; shard = shard->next)
        rc = write_shelves(kv, shard);
    for (struct batch_garbage *g = batch->garbage; g && rc == 0; g = g->next)
        rc = kv_batch_put(kv, row_key_make(&key, ROW_KEY_GARBAGE, NULL, g->blob), g->record);
    put_u64le(applied + 1, lsn);
    if (rc == 0)
        rc = accept_log_write(batch, lsn);
    if (rc == 0)
        rc = write_epochs(batch, kv);
    if (rc == 0)
        rc = row_voted_write(batch);
    if (rc == 0)
        rc = kv_batch_put(kv, slice_of(&kind, 1), slice_of(applied, sizeof applied));
    for (struct batch_row *row = batch->dirty; row; row = row->next_dirty) {
        unshelves |= row->shelf_before != ROW_SHELF_NONE && row->shelf != row->shelf_before && !row->dropped;
        note_loose(store, row);
    }
    store->writing = true;
    store->unshelved += unshelves;
    if (rc == 0)
        rc = kv_write(store->device->kv, kv);
    store->unshelved += unshelves;
    store->writing = false;
    log_changes(batch);
    if (rc)
        return rc;
    store->applied = lsn;
    store->commits++;
    row_surplus_follow(batch);
    for (const struct batch_shard *shard = batch->shards; shard; shard = shard->next)
        if (shard->dirty)
            store->slot_commit[shard_slot(shard->state.id)] = store->commits;
    for (uint32_t i = 0; i <= RING_SET_MAX; i++)
        if (batch->epoch[i])
            store->epoch[i] = batch->epoch[i];
    for (struct batch_row *row = batch->dirty; row; row = row->next_dirty)
        if (row->dropped || row->shelf != ROW_SHELF_NONE)
            row_cache_drop(&store->rows, row->key);
        else
            row_cache_update(&store->rows, row->key, &row->head, row->data_set, row->data, keep_of(store, row));
    for (struct batch_shard *shard = batch->shards; shard; shard = shard->next)
        if (shard->dirty)
            shard_cache_put(store, &shard->state);
    return 0;
}
