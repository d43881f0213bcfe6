/* At a start, applies the journal records that the index has not got. */
#include "base/counter.h"
#include "storage/row/row_accept_log.h"
#include "storage/row/row_store_private.h"

COUNTER(row_replayed, "Journal records applied to an index at start.");

struct replay {
    struct row_store *store;
    struct row_batch batch;
    uint64_t last;
    uint32_t pending;
};

WAITS static int replay_write(struct replay *replay)
{
    int rc = replay->pending ? row_batch_write(&replay->batch, replay->last) : 0;

    row_batch_done(&replay->batch);
    row_batch_init(&replay->batch, replay->store);
    replay->pending = 0;
    return rc;
}

/* The entries that it trims may still be in the batch. */
WAITS static int replay_trim(struct replay *replay, uint64_t lsn, struct slice bytes)
{
    int rc = replay_write(replay);

    replay->last = lsn;
    replay->pending = 1;
    return rc ? rc : accept_log_replay_trim(replay->store, bytes);
}

WAITS static int replay_record(void *ctx, uint64_t lsn, const struct journal_place *place, struct slice bytes)
{
    struct replay *replay = ctx;
    struct batch_shard *shard = NULL;
    struct batch_row *row = NULL;
    struct row_journal record;
    struct slice given = bytes;
    int rc;

    (void)place;
    bytes = arena_dup(&replay->batch.arena, bytes);
    if (!bytes.data)
        return -ENOMEM;
    rc = row_journal_decode(bytes, &record);
    if (rc == 0 && record.kind == ROW_JOURNAL_TRIM_LOG)
        return replay_trim(replay, lsn, given);
    if (rc == 0 && record.kind != ROW_JOURNAL_EPOCH)
        rc = row_batch_shard(&replay->batch, record.shard, &shard);
    if (rc == 0 && shard && record.kind != ROW_JOURNAL_FLOOR && record.kind != ROW_JOURNAL_FORGET_SHARD)
        rc = row_batch_row(&replay->batch, shard, record.name, &row);
    if (rc == 0)
        rc = row_batch_apply(&replay->batch, shard, row, &record);
    if (rc)
        return rc;
    counter_inc(row_replayed);
    if (shard)
        shard->replayed = lsn;
    replay->last = lsn;
    replay->pending++;
    if (replay->pending < ROW_BATCH_OPS && replay->batch.arena.used < ROW_BATCH_BYTES)
        return 0;
    return replay_write(replay);
}

int row_store_replay(struct row_store *store, const struct journal_options *journal, struct error *err)
{
    struct journal_options options = *journal;
    struct replay replay = {.store = store};

    options.applied_lsn = store->applied;
    row_batch_init(&replay.batch, store);
    int rc = journal_open(store->env, &options, replay_record, &replay, &store->journal, err);
    if (rc == 0)
        rc = replay_write(&replay);
    row_batch_done(&replay.batch);
    return rc;
}
