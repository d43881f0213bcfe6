/* tools/sim/rows_damage.c - see rows_damage.h. */
#include "tools/sim/rows_damage.h"

#include <assert.h>

#include "base/counter.h"
#include "storage/row/row_store_private.h"
#include "tools/sim/rows.h"

COUNTER(sim_records_spoiled, "Simulator: records of an index overwritten with junk.");

/* A uniform choice among the keys of a scan. */
struct pick {
    struct rng rng;
    uint32_t seen;
    struct row_key key;
};

static bool pick_key(void *arg, struct slice key, struct slice value)
{
    struct pick *pick = arg;

    (void)value;
    if (rng_below(&pick->rng, ++pick->seen) == 0) {
        memcpy(pick->key.bytes, key.data, key.size);
        pick->key.size = key.size;
    }
    return true;
}

WAITS static void spoil_one(struct run *run, struct device *device)
{
    static const uint8_t kinds[] = {ROW_KEY_HEAD,        ROW_KEY_HEAD, ROW_KEY_HEAD, ROW_KEY_HEAD,
                                    ROW_KEY_FIRST_SHELF, ROW_KEY_DATA, ROW_KEY_SHARD};
    uint8_t first = kinds[rng_below(run_rng(run), sizeof kinds)], end = first + 1, junk[ROW_HEAD_BYTES];
    struct pick pick = {.rng = *run_rng(run)};
    struct kv_batch *batch = kv_batch_new();
    struct row_store *store = device->rows;
    uint64_t commits = store->commits;

    assert(batch);
    memset(junk, (int)rng_below(run_rng(run), 3), sizeof junk); /* Also with a newer format byte. */
    /* After a commit the key may be gone, and rot does not bring keys back. */
    if (kv_scan(device->kv, slice_of(&first, 1), slice_of(&end, 1), false, pick_key, &pick) == 0 &&
        pick.seen && commits == store->commits && !store->writing) {
        struct slice key = slice_of(pick.key.bytes, pick.key.size);

        sim_note(&run->cluster.sim, "node %u: record %c '%.*s' rots", device->id, first,
                 SLICE_ARG(slice_from(key, 1 + SHARD_ID_BYTES)));
        if (kv_batch_put(batch, key, slice_of(junk, sizeof junk)) == 0 && kv_write(device->kv, batch) == 0)
            counter_inc(sim_records_spoiled);
        if (rng_chance(run_rng(run), 3, 4)) {
            row_cache_clear(&store->rows);
            memset(store->cache, 0, sizeof store->cache);
        }
    }
    kv_batch_free(batch);
}

WAITS void rows_damage_step(struct run *run, struct life *life, uint32_t client)
{
    if (life->device->state == DEVICE_FAILED && !task_cancelled())
        sim_fail(&run->cluster.sim, "node %u left service: %s", life->node->id, life->device->failure);
    if (life->node->id == run->weak && rng_chance(run_rng(run), 1, 4))
        spoil_one(run, life->device);
    rows_step(run, life, client);
}

/* --- What is left. --- */

enum { SHARDS_MAX = 256 };

struct audit {
    uint8_t id[SHARDS_MAX][SHARD_ID_BYTES];
    struct shard_record sum[SHARDS_MAX];
    uint32_t shards;
    int wrong;
};

static struct shard_record *sum_of(struct audit *audit, const uint8_t *id)
{
    uint32_t at = 0;

    while (at < audit->shards && memcmp(audit->id[at], id, SHARD_ID_BYTES) != 0)
        at++;
    assert(at < SHARDS_MAX);
    memcpy(audit->id[at], id, SHARD_ID_BYTES);
    audit->shards += at == audit->shards;
    return &audit->sum[at];
}

/* Heads come before shard records. */
static bool audit_record(void *arg, struct slice key, struct slice value)
{
    struct audit *audit = arg;
    struct shard_record *sum = sum_of(audit, key.data + 1), record;
    struct row_head head;
    struct row_key bytes;

    if (key.data[0] == ROW_KEY_SHARD)
        audit->wrong += shard_record_decode(key, value, &record) || record.hash != sum->hash ||
                        record.count != sum->count || record.bytes != sum->bytes;
    else if (row_head_decode(row_key_on(&bytes, ROW_SHELF_NONE, key), value, &head))
        audit->wrong++;
    else
        shard_record_count(sum, &head, slice_from(key, 1 + SHARD_ID_BYTES), 1);
    return true;
}

WAITS int rows_damage_left(struct run *run, struct life *life)
{
    const struct device *device = run->cluster.node[run->weak].life->device;
    uint8_t first = ROW_KEY_FIRST_SHELF, end = ROW_KEY_SHARD + 1;
    struct audit audit = {.shards = 0};

    (void)life;
    int rc = kv_scan(device->kv, slice_of(&first, 1), slice_of(&end, 1), false, audit_record, &audit);
    return rc ? rc : audit.wrong + (device->rows->damage.first != NULL);
}
