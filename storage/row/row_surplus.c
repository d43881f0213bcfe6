/* storage/row/row_surplus.c - see row_surplus.h. */
#include "storage/row/row_surplus.h"

#include <stdlib.h>

#include "storage/row/row_store_private.h"

/* The sums of the rows with keys in [begin, next). */
struct tally {
    struct row_key begin; /* Size 0: the slot is free. */
    struct row_key next;  /* Size 0: up to the end of the shard. */
    struct shard_record sums;
    uint64_t used;
};

struct row_tallies {
    uint64_t uses;
    uint32_t count;
    struct tally tally[ROW_TALLIES_MAX];
};

static struct slice key_slice(const struct row_key *key)
{
    return slice_of(key->bytes, key->size);
}

/* Valid until the next wait, except in the committer. */
static struct tally *find_tally(struct row_tallies *tallies, const uint8_t *shard, struct slice end)
{
    struct row_key key;
    struct slice begin = row_key_make(&key, ROW_KEY_HEAD, shard, end);

    for (uint32_t i = 0; tallies && i < tallies->count; i++) {
        if (slice_equal(key_slice(&tallies->tally[i].begin), begin)) {
            tallies->tally[i].used = ++tallies->uses;
            return &tallies->tally[i];
        }
    }
    return NULL;
}

static struct tally *start_tally(struct row_tallies *tallies, const uint8_t *shard, struct slice end)
{
    struct tally *tally = tallies->tally;

    if (tallies->count < ROW_TALLIES_MAX)
        tallies->count++;
    for (uint32_t i = 1; i < tallies->count; i++)
        if (tallies->tally[i].used < tally->used)
            tally = &tallies->tally[i];
    row_key_make(&tally->begin, ROW_KEY_HEAD, shard, end);
    tally->next = tally->begin;
    tally->sums = (struct shard_record){.uncounted_1 = 1};
    tally->used = ++tallies->uses;
    return tally;
}

static bool has_counted(const struct tally *tally, struct slice key)
{
    return tally->next.size == 0 || slice_compare(key, key_slice(&tally->next)) < 0;
}

/* Filled on a worker thread. */
struct step {
    struct shard_record sums;
    struct row_key next;
    uint32_t rows;
};

static bool count_row(void *arg, struct slice key, struct slice value)
{
    struct step *step = arg;
    struct row_head head;

    if (step->rows++ >= ROW_TALLY_ROWS && key.size <= ROW_KEY_MAX) {
        slice_put(step->next.bytes, key);
        step->next.size = key.size;
        return false;
    }
    if (row_head_decode(key, value, &head) == 0)
        shard_record_count(&step->sums, &head, slice_from(key, 1 + SHARD_ID_BYTES), 1);
    return true;
}

int row_surplus_step(struct row_store *store, const uint8_t *shard, struct slice end)
{
    if (!store->tallies && !(store->tallies = calloc(1, sizeof *store->tallies)))
        return -E_OVERLOAD;
    struct tally *tally = find_tally(store->tallies, shard, end);
    if (!tally)
        tally = start_tally(store->tallies, shard, end);
    if (tally->next.size == 0)
        return 0;
    struct step step = {.sums = tally->sums};
    struct row_key last;
    struct slice to = row_key_after(&last, slice_of(tally->begin.bytes, 1 + SHARD_ID_BYTES));
    int rc = row_heads_scan(store->device->kv, key_slice(&tally->next), to, count_row, &step);
    if (rc)
        return rc;
    tally->sums = step.sums;
    tally->next = step.next;
    return 0;
}

static void follow_shard(struct tally *tally, const struct row_batch *batch, const struct batch_shard *shard)
{
    if (shard->recount || shard->gone) { /* What a damaged row added is not known. */
        tally->begin.size = tally->used = 0;
        return;
    }
    for (const struct batch_row *row = batch->dirty; row; row = row->next_dirty) {
        if (row->shard != shard || slice_compare(row->key, key_slice(&tally->begin)) < 0 ||
            !has_counted(tally, row->key))
            continue;
        shard_record_count(&tally->sums, &row->before, row->name, -1);
        shard_record_count(&tally->sums, &row->head, row->name, 1);
    }
}

void row_surplus_follow(const struct row_batch *batch)
{
    struct row_tallies *tallies = batch->store->tallies;

    for (uint32_t i = 0; tallies && i < tallies->count; i++) {
        struct tally *tally = &tallies->tally[i];

        for (const struct batch_shard *shard = batch->shards; shard && tally->begin.size; shard = shard->next)
            if (memcmp(shard->state.id, tally->begin.bytes + 1, SHARD_ID_BYTES) == 0)
                follow_shard(tally, batch, shard);
    }
}

int row_surplus_count(struct row_store *store, const uint8_t *shard, struct slice end, struct slice upto)
{
    int64_t until = env_now(store->env) + ROW_TALLY_WAIT_MS * NS_PER_MS;
    struct row_key key;
    int rc = 0;

    row_key_make(&key, ROW_KEY_HEAD, shard, upto);
    while (rc == 0 && env_now(store->env) < until) {
        const struct tally *tally = find_tally(store->tallies, shard, end);

        if (tally && (upto.size ? has_counted(tally, key_slice(&key)) : tally->next.size == 0))
            break;
        rc = row_store_submit(store, &(struct row_op){.kind = ROW_OP_TALLY, .shard = shard, .name = end});
    }
    return rc;
}

bool row_surplus_omit(struct row_store *store, const uint8_t *shard, struct slice end,
                      struct shard_record *io_record)
{
    const struct tally *tally = find_tally(store->tallies, shard, end);

    if (!tally)
        return true;
    io_record->count -= tally->sums.count;
    io_record->bytes -= tally->sums.bytes;
    io_record->hash ^= tally->sums.hash;
    if (io_record->uncounted_1 >= tally->sums.uncounted_1)
        io_record->uncounted_1 -= tally->sums.uncounted_1 - 1;
    return tally->next.size || tally->sums.hash;
}
