/* storage/row/row_cut.c - the states of a cut, each a conditional write of the range map. See row_cut.h. */
#include "storage/row/row_cut.h"

#include "base/counter.h"
#include "base/schedule/flow.h"
#include "storage/row/row_bulk.h"
#include "storage/row/row_pieces.h"

COUNTER(row_cuts_taken, "Cuts of containers that were taken for backups.");
COUNTER(row_kept_erased, "Rows that a cut had kept and that were erased after its end.");

enum { CHANGE_TRIES = 4 };
enum {
    FULL_KEPT_ROWS = 1000,              /* On a full drive, a cut may keep so many rows that existed, */
    FULL_KEPT_BYTES = 64 * 1024 * 1024, /* of so many bytes, */
    FULL_KEPT_NAMES = 50000             /* among so many kept rows in all. */
};

struct change {
    const uint8_t *root;
    uint64_t cut; /* A result when the cut is armed. */
    Rs__CutState state;
    uint64_t until_s;
    struct slice config; /* A result. */
};

static int check_active(const Rs__ShardPieces *map, uint64_t cut)
{
    if (map->cut != cut)
        return -E_CONFLICT;
    return row_cut_of(map) ? 0 : -ESTALE;
}

static int check_change(const struct change *change, const Rs__ShardPieces *map, bool sealed)
{
    if (change->state == RS__CUT_STATE__CUT_NONE)
        return map->cut == change->cut && map->cut_state == RS__CUT_STATE__CUT_ENDED ? 0 : -E_CONFLICT;
    if (sealed && change->state != RS__CUT_STATE__CUT_ENDED)
        return -E_GONE;
    return change->state == RS__CUT_STATE__CUT_ARMED ? 0 : check_active(map, change->cut);
}

static int decide_change(void *ctx, const struct row_state *now, struct arena *arena,
                         Rs__RowValue **ret_value, struct error *err)
{
    struct change *change = ctx;

    (void)err;
    if (!now->exists)
        return -E_GONE;
    Rs__ShardPieces *map = pieces_copy(now->value->pieces, change->root, arena);
    if (!map)
        return -ENOMEM;
    int rc = check_change(change, map, now->value->size != 0);
    if (rc)
        return rc;
    if (change->state == RS__CUT_STATE__CUT_ARMED)
        change->cut = ++map->cut;
    map->cut_state = change->state;
    map->cut_until_s = row_cut_of(map) ? change->until_s : 0;
    change->config = pb_slice(now->value->meta);
    *ret_value = pieces_config(now, map, arena);
    return *ret_value ? 0 : -ENOMEM;
}

static struct shard unchecked(const struct shard *root)
{
    struct shard shard = {.ring = root->ring};

    memcpy(shard.id, root->id, SHARD_ID_BYTES);
    return shard;
}

WAITS static int propose_change(struct row_client *client, const struct shard *root, struct change *change,
                                int64_t deadline, struct arena *arena)
{
    struct shard shard = unchecked(root);
    struct row_target target;
    int rc = row_target_init(&target, client, &shard, SLICE_NONE, NULL);

    change->root = root->id;
    change->until_s = (uint64_t)(env_wall(client->env) / NS_PER_S) + ROW_CUT_LEASE_S;
    if (rc)
        return rc;
    return row_propose(&target, decide_change, change, (struct ballot){0}, deadline, arena, NULL, NULL, NULL);
}

/* For the changes that may be repeated. */
WAITS static int apply_change(struct row_client *client, const struct shard *root, struct change *change,
                              int64_t deadline)
{
    struct arena arena;
    int rc = -E_UNSURE;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct flow former = task_set_class(FLOW_INTERACTIVE); /* Writers wait for a new configuration. */
    for (int tries = 0; rc == -E_UNSURE && tries < CHANGE_TRIES; tries++)
        rc = propose_change(client, root, change, deadline, &arena);
    task_set_flow(former);
    arena_done(&arena);
    return rc;
}

int row_cut_arm(struct row_client *client, const struct shard *root, int64_t deadline, uint64_t *ret_cut)
{
    struct change change = {.state = RS__CUT_STATE__CUT_ARMED};
    int rc = apply_change(client, root, &change, deadline);

    if (rc)
        return rc;
    rc = row_division_announce(client, root, deadline);
    if (rc) {
        (void)row_cut_end(client, root, change.cut, env_now(client->env) + ROW_CUT_STEP_MS * NS_PER_MS);
        return rc;
    }
    *ret_cut = change.cut;
    return 0;
}

int row_cut_take(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline,
                 struct arena *arena, struct slice *ret_config)
{
    struct change change = {.cut = cut, .state = RS__CUT_STATE__CUT_TAKEN};
    int rc = propose_change(client, root, &change, deadline, arena);

    if (rc) /* A second try could return a later configuration than the cut's. */
        return rc == -E_UNSURE ? -ESTALE : rc;
    counter_inc(row_cuts_taken);
    *ret_config = change.config;
    return 0;
}

int row_cut_renew(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline)
{
    struct change change = {.cut = cut, .state = RS__CUT_STATE__CUT_TAKEN};

    return apply_change(client, root, &change, deadline);
}

int row_cut_check(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline)
{
    struct shard shard = unchecked(root);
    struct row_division *division = NULL;
    int rc = row_division_read(client, &shard, deadline, &division);

    if (rc == 0)
        rc = check_active(division->map, cut);
    row_division_unref(division);
    return rc;
}

int row_cut_end(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline)
{
    struct change change = {.cut = cut, .state = RS__CUT_STATE__CUT_ENDED};
    int rc = apply_change(client, root, &change, deadline);

    return rc == -ESTALE || rc == -E_CONFLICT ? 0 : rc;
}

bool row_cut_holds_much(struct row_client *client, const struct shard *root, uint64_t cut, int64_t deadline)
{
    uint8_t prefix[ROW_NAME_MAX], after[ROW_NAME_MAX];
    struct row_range range = {
        .prefix = row_kept_name(prefix, cut, SLICE_NONE), .uncounted = true, .limit = FULL_KEPT_ROWS};
    struct row_page page = {.more = true};
    uint64_t names = 0, rows = 0, bytes = 0;
    struct arena arena;
    bool much = false;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (!much && page.more) {
        arena_reset(&arena);
        if (row_list(client, root, &range, deadline, &arena, &page, NULL) || page.count == 0)
            break;
        for (uint32_t i = 0; i < page.count; i++) {
            const Rs__KeptRow *kept = page.entries[i].value->kept;

            rows += kept && kept->existed;
            bytes += kept ? kept->size : 0;
        }
        names += page.count;
        much = rows > FULL_KEPT_ROWS || bytes > FULL_KEPT_BYTES || names > FULL_KEPT_NAMES;
        struct slice last = page.entries[page.count - 1].name;
        slice_put(after, last);
        range.after = slice_of(after, last.size);
    }
    arena_done(&arena);
    return much;
}

/* --- After the end. --- */

static int64_t step_deadline(const struct row_client *client)
{
    return env_now(client->env) + ROW_CUT_STEP_MS * NS_PER_MS;
}

WAITS static int erase_page(struct row_client *client, const struct shard *shard, const struct row_page *page)
{
    Rs__RowValue tombstone = RS__ROW_VALUE__INIT;
    struct row_at rows[ROW_BULK_MAX];
    int rc = 0;

    tombstone.tombstone = true;
    for (uint32_t i = 0; i < page->count; i++)
        rows[i] = (struct row_at){.name = page->entries[i].name, .ballot = page->entries[i].ballot};
    row_erase_many(client, shard, rows, page->count, step_deadline(client));
    for (uint32_t i = 0; rc == 0 && i < page->count; i++) {
        if (!rows[i].done)
            rc = row_write(client, shard, rows[i].name, &tombstone, step_deadline(client), NULL, NULL, NULL);
        counter_add(row_kept_erased, rc == 0);
    }
    return rc;
}

WAITS static int erase_before(struct row_client *client, const struct shard *shard, uint64_t cut,
                              int64_t until)
{
    uint8_t after[ROW_NAME_MAX], before[ROW_NAME_MAX];
    struct row_range range = {.prefix = ROW_KEPT_PREFIX,
                              .before = row_kept_name(before, cut, SLICE_NONE),
                              .uncounted = true,
                              .limit = ROW_BULK_MAX};
    struct row_page page;
    struct arena arena;
    int rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (rc == 0) {
        arena_reset(&arena);
        rc = row_list(client, shard, &range, step_deadline(client), &arena, &page, NULL);
        if (rc == 0)
            rc = erase_page(client, shard, &page);
        if (rc || !page.more)
            break;
        struct slice last = page.entries[page.count - 1].name;
        slice_put(after, last);
        range.after = slice_of(after, last.size);
        if (env_now(client->env) >= until)
            rc = -EAGAIN;
    }
    arena_done(&arena);
    return rc;
}

int row_cut_sweep(struct row_client *client, const struct shard *root, int64_t until)
{
    struct shard shard = unchecked(root);
    struct row_division *division = NULL;
    int rc = row_division_read(client, &shard, step_deadline(client), &division);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    struct change change = {.cut = division->map->cut, .state = RS__CUT_STATE__CUT_NONE};
    rc = erase_before(client, &shard, row_cut_of(division->map) ? change.cut : change.cut + 1, until);
    if (rc == 0 && division->map->cut_state == RS__CUT_STATE__CUT_ENDED)
        rc = apply_change(client, root, &change, step_deadline(client));
    row_division_unref(division);
    return rc == -E_CONFLICT ? 0 : rc;
}
