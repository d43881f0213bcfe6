/* A replica's reads of one row. They go to the index directly, which holds only what is durable. */
#include "storage/device/mutant.h"
#include "storage/row/row_store_private.h"

enum { READ_TRIES = 5 };

/* False: not in memory (or not with its data). */
static bool read_cached(struct row_store *store, struct slice key, uint32_t want, struct arena *arena,
                        struct row_found *found)
{
    /* While the index changes another reader may have seen the new row there: it is the judge then. */
    const struct cached_row *row = store->writing ? NULL : row_cache_get(&store->rows, key);

    if (!row || (want == ROW_FULL && !row->has_data))
        return false;
    found->head = row->head;
    if (want)
        found->head.meta = arena_dup(arena, row->head.meta);
    if (want == ROW_FULL && row->data.size)
        found->data = arena_dup(arena, row->data);
    return (!want || found->head.meta.data) && (found->data.data || want != ROW_FULL || !row->data.size);
}

/* After the heads were found to lack the row. 'unshelved' is the store's from before that lookup. */
WAITS static int read_shelved(struct row_store *store, struct slice key, uint64_t unshelved,
                              struct arena *arena, struct slice *ret_value)
{
    /* A commit publishes a shard's first use of a shelf only when it is done. */
    const struct shard_state *state = store->writing ? NULL : shard_cache_find(store, key.data + 1);
    enum row_shelf shelf;

    if (!store->shelving)
        return -ENOENT;
    int rc =
        row_shelves_get(store->device->kv, key, state ? state->shelves : UINT8_MAX, arena, ret_value, &shelf);
    if (rc == -ENOENT && (unshelved % 2 || unshelved != store->unshelved))
        return row_heads_get(store->device->kv, key, arena, ret_value);
    return rc;
}

WAITS static int read_once(struct row_store *store, const uint8_t *shard, struct slice name, uint32_t want,
                           struct arena *arena, struct row_found *found)
{
    uint64_t commits = store->commits, unshelved = store->unshelved;
    struct row_key key, data_key;
    struct slice value[2] = {SLICE_NONE, SLICE_NONE}, k = row_key_make(&key, ROW_KEY_HEAD, shard, name);
    int rc;

    found->head = (struct row_head){0};
    found->data = SLICE_NONE;
    if (read_cached(store, k, want, arena, found))
        return 0;
    found->data = SLICE_NONE;
    struct slice keys[2] = {k, want == ROW_FULL ? row_key_make(&data_key, ROW_KEY_DATA, shard, name)
                                                : SLICE_NONE};
    rc = kv_read(store->device->kv, keys, want == ROW_FULL ? 2 : 1, arena, value);
    bool among_heads =
        rc != -ENOENT; /* The cache has no shelved rows: the committer could not tell where they are. */
    if (!among_heads)
        rc = read_shelved(store, k, unshelved, arena, &value[0]);
    if (rc == -ENOENT && commits == store->commits && !store->writing)
        row_cache_put(&store->rows, k, &found->head,
                      NULL); /* Versioned writes read first: the committer looks next. */
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    rc = row_head_decode(k, value[0], &found->head);
    if (rc)
        return rc;
    if (want == ROW_FULL && found->head.data_size) {
        found->data = value[1];
        if (found->data.size != found->head.data_size ||
            row_digest_of(SLICE_NONE, found->data).data != found->head.digest.data)
            return -EAGAIN;
    }
    if (among_heads && commits == store->commits && !store->writing)
        row_cache_put(&store->rows, k, &found->head, want == ROW_FULL ? &found->data : NULL);
    return 0;
}

WAITS int row_store_read(struct row_store *store, const uint8_t *shard, struct slice name, uint32_t want,
                         struct ballot config, bool placed, struct arena *arena, struct row_found *ret_found)
{
    struct shard_state state;
    int rc = shard_admit(store, shard, config, placed || name.size == 0, &state);

    if (rc)
        return rc;
    /* Head and data are two lookups: a commit may come between. Damage is what stays. */
    for (int tries = 0; tries < READ_TRIES; tries++) {
        rc = read_once(store, shard, name, want, arena, ret_found);
        if (rc != -EAGAIN)
            break;
        rc = task_sleep(tries * NS_PER_MS);
        if (rc)
            return rc;
        rc = -EAGAIN;
    }
    if (rc == 0 && name.size && ballot_is_zero(ret_found->head.accepted))
        rc = shard_admit(store, shard, config, placed, &state);
    if (mutant(MUTANT_DAMAGED_ROW_VOTES) && row_is_damage(rc) && row_damage_note(store, shard, name))
        rc = 0;
    if (rc == -EAGAIN || row_is_damage(rc))
        return row_damage_note(store, shard, name);
    if (rc)
        return rc;
    ret_found->highest =
        ballot_max(ballot_max(ret_found->head.promised, ret_found->head.accepted), state.record.floor);
    return 0;
}
