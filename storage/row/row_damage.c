/* storage/row/row_damage.c - see row_damage.h. */
#include "storage/row/row_damage.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/hex.h"
#include "base/log.h"
#include "storage/device/device_errors.h"
#include "storage/row/row_store_private.h"

COUNTER(row_damage_found, "Metadata records that failed their checksum.");
GAUGE(row_damaged, "Damaged metadata records that wait to be restored from their replicas.");

enum { VOTED_BYTES = 8 + 4 + 8, STALE_MAX = 4, LOGGED_NAME_MAX = 256 };
static const uint8_t voted_key = ROW_KEY_VOTED;

/* --- The list. --- */

static struct slice name_of(const struct row_damaged *entry)
{
    return slice_of(entry->name, entry->name_size);
}

int row_damage_note(struct row_store *store, const uint8_t *shard, struct slice name)
{
    struct row_damage *damage = &store->damage;
    char shard_text[2 * SHARD_ID_BYTES + 1], name_text[LOGGED_NAME_MAX];

    for (const struct row_damaged *entry = damage->first; entry; entry = entry->next)
        if (memcmp(entry->shard, shard, SHARD_ID_BYTES) == 0 && slice_equal(name_of(entry), name))
            return -ENODEV;
    if (damage->found == ROW_DAMAGE_MAX) {
        device_fail(store->device, -E_CORRUPT, "too many metadata records are damaged");
        return -ENODEV;
    }
    struct row_damaged *entry = malloc(sizeof *entry + name.size);
    if (!entry)
        return -ENODEV; /* It is found again. */
    *entry = (struct row_damaged){.next = damage->first, .name_size = name.size};
    memcpy(entry->shard, shard, SHARD_ID_BYTES);
    if (name.size)
        memcpy(entry->name, name.data, name.size);
    damage->first = entry;
    damage->found++;
    counter_inc(row_damage_found);
    device_errors_add(store->device->id, DEVICE_ERROR_CHECKSUM, 1);
    counter_add(row_damaged, 1);
    hex_encode(shard_text, shard, SHARD_ID_BYTES);
    log_escape(name_text, sizeof name_text, entry->name, name.size);
    log_warn("row.damaged", "device=%u shard=%s name=\"%s\"", store->device->id, shard_text, name_text);
    return -ENODEV;
}

void row_damage_forget(struct row_store *store, struct row_damaged *entry)
{
    struct row_damaged **at = &store->damage.first;

    while (*at != entry)
        at = &(*at)->next;
    *at = entry->next;
    free(entry);
    counter_add(row_damaged, -1);
}

/* --- Entries of the time indexes. Their keys have the time of the lost value, so they must be searched. --- */

struct timed {
    const struct row_damaged *row;
    uint32_t count;
    struct {
        uint8_t kind;
        uint64_t time;
        struct ballot ballot;
    } entry[STALE_MAX];
};

static bool find_timed(void *arg, struct slice key, struct slice value)
{
    struct timed *timed = arg;

    if (key.size < 9 + SHARD_ID_BYTES || value.size != 12 ||
        memcmp(key.data + 9, timed->row->shard, SHARD_ID_BYTES) != 0 ||
        !slice_equal(slice_from(key, 9 + SHARD_ID_BYTES), name_of(timed->row)))
        return true;
    timed->entry[timed->count].kind = key.data[0];
    timed->entry[timed->count].time = get_u64be(key.data + 1);
    timed->entry[timed->count].ballot = (struct ballot){get_u64le(value.data), get_u32le(value.data + 8)};
    return ++timed->count < STALE_MAX;
}

WAITS int row_damage_tidy(struct row_store *store, const struct row_damaged *entry)
{
    static const uint8_t ranges[][2] = {{ROW_KEY_TOMB, ROW_KEY_TOMB + 1},
                                        {ROW_KEY_EXPIRY, ROW_KEY_EXPIRY + 1}};
    struct row_op look = {.kind = ROW_OP_LOOK, .shard = entry->shard, .name = name_of(entry)};
    struct timed timed = {.row = entry};
    struct kv *kv = store->device->kv;
    int rc = 0;

    for (int i = 0; i < 2 && rc == 0 && timed.count < STALE_MAX; i++)
        rc = kv_scan(kv, slice_of(&ranges[i][0], 1), slice_of(&ranges[i][1], 1), false, find_timed, &timed);
    if (rc || timed.count == 0)
        return rc;
    rc = row_store_submit(store, &look);
    struct kv_batch *batch = rc ? NULL : kv_batch_new();
    if (!batch)
        return rc ? rc : -ENOMEM;
    for (uint32_t i = 0; i < timed.count && rc == 0; i++) {
        struct row_key key;

        if (ballot_compare(timed.entry[i].ballot, look.head.accepted) != 0)
            rc = kv_batch_delete(
                batch, row_key_time(&key, timed.entry[i].kind, timed.entry[i].time, entry->shard, look.name));
    }
    if (rc == 0)
        rc = kv_write(kv, batch);
    kv_batch_free(batch);
    return rc;
}

/* --- The highest vote. --- */

void row_voted_note(struct row_store *store, struct batch_shard *shard, struct ballot ballot)
{
    if (ballot_compare(ballot, row_voted(store, &shard->state)) <= 0)
        return;
    if (!hlc_is_ahead(store->env, ballot.time)) {
        store->voted = ballot;
        return;
    }
    shard->state.voted_ahead = ballot;
    shard->dirty = true;
}

struct ballot row_voted(const struct row_store *store, const struct shard_state *shard)
{
    return ballot_max(store->voted, shard->voted_ahead);
}

WAITS static int read_vote(struct row_store *store, struct slice key, struct ballot *ret_vote)
{
    struct arena arena;
    struct slice value;

    arena_init(&arena, ARENA_BLOCK_BYTES);
    int rc = kv_get(store->device->kv, key, &arena, &value);
    if (rc == 0 && value.size == VOTED_BYTES && XXH3_64bits(value.data, 12) == get_u64le(value.data + 12))
        *ret_vote = (struct ballot){get_u64le(value.data), get_u32le(value.data + 8)};
    arena_done(&arena);
    return rc == -ENOENT ? 0 : rc;
}

WAITS int row_voted_read(struct row_store *store)
{
    return read_vote(store, slice_of(&voted_key, 1), &store->voted);
}

WAITS int row_voted_read_shard(struct row_store *store, struct shard_state *shard)
{
    struct row_key key;

    return read_vote(store, row_key_make(&key, ROW_KEY_VOTED, shard->id, SLICE_NONE), &shard->voted_ahead);
}

static int write_vote(struct kv_batch *kv, struct slice key, struct ballot vote)
{
    uint8_t value[VOTED_BYTES];

    put_u64le(value, vote.time);
    put_u32le(value + 8, vote.node);
    put_u64le(value + 12, XXH3_64bits(value, 12));
    return kv_batch_put(kv, key, slice_of(value, sizeof value));
}

int row_voted_write(const struct row_batch *batch)
{
    struct kv_batch *kv = batch->store->kv_batch;
    int rc = write_vote(kv, slice_of(&voted_key, 1), batch->store->voted);

    for (const struct batch_shard *shard = batch->shards; shard && rc == 0; shard = shard->next) {
        struct row_key bytes;
        struct slice key = row_key_make(&bytes, ROW_KEY_VOTED, shard->state.id, SLICE_NONE);

        if (shard->gone)
            rc = kv_batch_delete(kv, key);
        else if (shard->dirty && !ballot_is_zero(shard->state.voted_ahead))
            rc = write_vote(kv, key, shard->state.voted_ahead);
    }
    return rc;
}

/* --- Shards. --- */

void row_damage_rebuild_shard(struct row_batch *batch, struct batch_shard *shard, uint32_t replicas)
{
    assert(shard->state.damage & SHARD_DAMAGED_RECORD);
    /* A floor that is too high only makes old rows travel under a new ballot. */
    shard->state.record =
        (struct shard_record){.floor = row_voted(batch->store, &shard->state), .replicas = replicas};
    shard->state.damage &= (uint8_t)~SHARD_DAMAGED_RECORD;
    shard->dirty = shard->recount = true;
}

/* Stands for a damaged row in the hash, so that its shard does not pass for empty or for equal to another. */
static void toggle_damaged(struct shard_record *record, struct slice key)
{
    record->hash ^= XXH3_64bits(key.data, key.size);
}

static bool count_head(void *arg, struct slice key, struct slice value)
{
    struct shard_record *record = arg;
    struct row_head head;

    /* Another damaged row is left out, and counted when it is restored in turn. */
    if (row_head_decode(key, value, &head) == 0) {
        shard_record_count(record, &head, slice_from(key, 1 + SHARD_ID_BYTES), 1);
        if (!(head.flags & ROW_FLAG_DIVIDED))
            record->newest = ballot_max(record->newest, head.accepted);
    } else {
        toggle_damaged(record, key);
    }
    return true;
}

WAITS int row_damage_recount(struct row_batch *batch, struct batch_shard *shard)
{
    struct shard_record *record = &shard->state.record;
    struct row_key first, last;
    struct slice from = row_key_make(&first, ROW_KEY_HEAD, shard->state.id, SLICE_NONE);

    record->count = record->bytes = 0;
    record->hash = 0;
    record->uncounted_1 = 1;
    int rc = row_heads_scan(batch->store->device->kv, from, row_key_after(&last, from), count_head, record);
    /* Rows of the batch may have rotted since they were loaded, so the index is asked what the scan saw. */
    for (struct batch_row *row = batch->dirty; row && rc == 0; row = row->next_dirty) {
        struct row_head stored;
        struct slice bytes;

        if (row->shard != shard)
            continue;
        rc = kv_get(batch->store->device->kv, row_key_on(&first, row->shelf_before, row->key), &batch->arena,
                    &bytes);
        if (rc == 0 && row_head_decode(row->key, bytes, &stored) == 0)
            shard_record_count(record, &stored, row->name, -1);
        else if (rc == 0)
            toggle_damaged(record, row->key);
        shard_record_count(record, &row->head, row->name, 1);
        rc = rc == -ENOENT ? 0 : rc;
    }
    /* It may have a head that the scan left out, which a later write would then subtract. */
    row_cache_clear(&batch->store->rows);
    return rc;
}

/* --- Restoring. --- */

bool row_damage_allows(const struct row_store *store, const struct shard_state *shard,
                       const struct row_op *op)
{
    if (op->kind == ROW_OP_FORGET)
        return true;
    /* An only replica has nobody to ask. A ballot above all its votes is accepted whatever they were. */
    bool alone = op->replicas == 1 && (!store->view[1] || ring_held_width(store->view[1]->ring) == 1);
    return op->kind == ROW_OP_ACCEPT && alone && ballot_compare(op->ballot, row_voted(store, shard)) > 0;
}

WAITS static int examine(struct row_batch *batch, struct batch_row *row, enum row_harm *ret_harm)
{
    struct slice data;
    int rc = row->damaged ? 0 : row_batch_data(batch, row, &batch->arena, &data);

    if (rc && !row_is_damage(rc))
        return rc;
    *ret_harm = rc ? ROW_HARM_DATA : ROW_HARM_NONE;
    if (row->damaged)
        *ret_harm = ROW_HARM_HEAD;
    return 0;
}

WAITS int row_damage_judge(struct row_batch *batch, struct row_op *op, struct batch_shard *shard,
                           struct row_journal *record, struct batch_row **ret_row)
{
    struct row_store *store = batch->store;
    enum row_harm harm = ROW_HARM_NONE;
    struct batch_row *row = NULL;
    struct row_key key;

    row_cache_drop(&store->rows, row_key_make(&key, ROW_KEY_HEAD, op->shard, op->name));
    int rc = row_batch_row(batch, shard, op->name, &row);
    if (rc == 0)
        rc = examine(batch, row, &harm);
    if (rc)
        return rc;
    struct row_acceptor acceptor = row_batch_acceptor(row);
    if (op->kind == ROW_OP_EXAMINE) {
        op->harm = harm;
        op->replicas = shard->state.record.replicas;
        /* A drive that release 0.2 wrote has no highest vote yet. */
        op->highest = ballot_max(ballot_max(row_voted(store, &shard->state), shard->state.record.newest),
                                 row_highest(&acceptor));
        /* The cached record may be whole while the stored one is not. */
        shard->dirty = shard->dirty || (op->name.size == 0 && op->replicas != 0);
        return 0;
    }
    /* With its head intact the row went on taking votes, which the fence must be above. */
    if (harm == ROW_HARM_NONE || harm != op->harm || ballot_compare(acceptor.promised, op->since) > 0) {
        op->harm = ROW_HARM_NONE;
        return 0;
    }
    *record = (struct row_journal){.kind = ballot_is_zero(op->ballot) ? ROW_JOURNAL_DROP : ROW_JOURNAL_ACCEPT,
                                   .replicas = op->replicas,
                                   .name = row->name,
                                   .ballot = op->ballot,
                                   .digest = op->digest,
                                   .flags = op->flags,
                                   .size = op->size,
                                   .expires_s = op->expires_s,
                                   .meta = op->meta,
                                   .data = op->data};
    memcpy(record->shard, op->shard, SHARD_ID_BYTES);
    /* A vote that is taken back is as good as lost. */
    row->damaged = row->damaged || ballot_compare(op->ballot, acceptor.accepted) < 0;
    *ret_row = row;
    return 0;
}

/* --- Ring changes. --- */

static bool is_member(const struct row_view *view, const uint8_t *shard, uint16_t device)
{
    struct ring_set set;

    ring_lookup(view->ring, ring_partition(view->ring, slice_of(shard, SHARD_ID_BYTES)), &set);
    for (uint8_t i = 0; i < set.count; i++)
        if (set.device[i] == device || set.joining[i] == device)
            return true;
    return false;
}

WAITS int row_damage_is_leftover(struct row_store *store, const uint8_t *shard, uint32_t replicas, bool *ret)
{
    struct shard_state state;
    int rc = shard_load(store, shard, &state);

    if (rc)
        return rc;
    *ret = true;
    if (!(state.damage & SHARD_DAMAGED_RECORD)) { /* Cached, or rebuilt meanwhile. */
        *ret = state.record.replicas == replicas;
        return 0;
    }
    for (uint32_t other = 1; other <= RING_SET_MAX; other++) {
        const struct row_view *known = row_rings_view(store->device->rings, other),
                              *served = store->view[other];

        if (other != replicas && ((known && is_member(known, shard, store->device->id)) ||
                                  (served && is_member(served, shard, store->device->id))))
            return -E_UNSURE;
    }
    return 0;
}
