/* storage/row/row_cut_keep.c - what a writer does for a cut before it changes a row. See row_cut.h. */
#include <assert.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/log.h"
#include "storage/device/mutant.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_pieces.h"

COUNTER(row_kept, "Rows that were copied for a cut before their first change.");
COUNTER(row_cuts_broken, "Cuts that a writer ended because it could not keep its row.");

enum { KEEP_TRIES = 32, KEEP_PAUSE_MS = 10 }; /* The pauses grow, and add up to 5 s. */

/* --- Names. --- */

bool row_cut_covers(struct slice name)
{
    if (name.size == 0 || name.size > ROW_NAME_MAX - ROW_KEPT_HEAD_BYTES)
        return false;
    return !row_hidden(name) || slice_starts(name, ROW_VERSION_PREFIX);
}

struct slice row_kept_name(uint8_t bytes[ROW_NAME_MAX], uint64_t cut, struct slice name)
{
    assert(name.size <= ROW_NAME_MAX - ROW_KEPT_HEAD_BYTES);
    if (name.size)
        memmove(bytes + ROW_KEPT_HEAD_BYTES, name.data, name.size);
    put_u64be(slice_put(bytes, ROW_KEPT_PREFIX), cut);
    return slice_of(bytes, ROW_KEPT_HEAD_BYTES + name.size);
}

uint64_t row_kept_cut(struct slice name)
{
    const struct slice prefix = ROW_KEPT_PREFIX;

    if (name.size <= ROW_KEPT_HEAD_BYTES || !slice_starts(name, prefix))
        return 0;
    return get_u64be(name.data + prefix.size);
}

struct slice row_kept_origin(struct slice name)
{
    return row_kept_cut(name) ? slice_from(name, ROW_KEPT_HEAD_BYTES) : name;
}

int row_cut_find(struct row_client *client, const struct shard *shard, int64_t deadline, uint64_t *ret_cut)
{
    struct row_division *division = NULL;

    if (!row_division_may_be_evicted(client, shard)) {
        *ret_cut = row_cut_of(row_division_peek(client, shard));
        return 0;
    }
    struct shard root = {.ring = shard->ring};
    memcpy(root.id, shard->id, SHARD_ID_BYTES);
    int rc = row_division_read(client, &root, deadline, &division);
    *ret_cut = rc ? 0 : row_cut_of(division->map);
    row_division_unref(division);
    return rc == -ENOENT ? 0 : rc;
}

/* --- Keeping a row. --- */

struct keeping {
    struct row_client *client;
    struct shard root;
    uint64_t cut;
    struct slice name;
    struct row_state row;
    struct ballot found; /* Of the value that the cut has. */
};

static int note_kept(struct keeping *k, const Rs__RowValue *value)
{
    if (!value->kept)
        return -E_CORRUPT;
    k->found = (struct ballot){value->kept->time, value->kept->node};
    return 0;
}

/* The first copy wins. Its row was read before any writer could go on, so no write behind the cut is in it. */
static int decide_keep(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                       struct error *err)
{
    struct keeping *k = ctx;
    const Rs__ShardPieces *map = row_division_peek(k->client, &k->root);

    (void)err;
    if (map && row_cut_of(map) != k->cut)
        return -E_CONDITION;
    if (now->exists)
        return note_kept(k, now->value) ? -E_CORRUPT : -E_CONDITION;
    Rs__RowValue *value = record_new(arena, &rs__row_value__descriptor);
    Rs__KeptRow *kept = record_new(arena, &rs__kept_row__descriptor);
    if (!value || !kept)
        return -ENOMEM;
    kept->existed = k->row.exists;
    kept->time = k->row.ballot.time;
    kept->node = k->row.ballot.node;
    if (k->row.exists) {
        *value = *k->row.value;
        kept->size = value->size;
        kept->counted = value->counted;
        kept->expires_s = value->expires_s;
        value->size = value->expires_s = 0;
        value->counted = false;
    }
    value->kept = kept;
    *ret_value = value;
    return note_kept(k, value);
}

WAITS static int try_keep(struct keeping *k, int64_t deadline, struct arena *arena)
{
    uint8_t bytes[ROW_NAME_MAX];
    struct slice name = row_kept_name(bytes, k->cut, k->name);
    struct row_state kept;
    int rc = row_read(k->client, &k->root, name, ROW_META, deadline, arena, &kept, NULL);

    if (rc || kept.exists)
        return rc ? rc : note_kept(k, kept.value);
    rc = row_read(k->client, &k->root, k->name, ROW_FULL, deadline, arena, &k->row, NULL);
    if (rc)
        return rc;
    rc = row_replace(k->client, &k->root, name, decide_keep, k, false, deadline, arena, NULL);
    counter_add(row_kept, rc == 0);
    return rc == -E_CONDITION ? 0 : rc;
}

static bool is_lasting(int rc)
{
    return rc == -ENOSPC || rc == -E_LIMIT || rc == -E_GONE || rc == -E_CORRUPT || rc == -ECANCELED;
}

/* Takes half of the time at most. The rest is for ending the cut, and for the write. */
WAITS static int keep_row(struct keeping *k, int64_t deadline)
{
    int64_t now = env_now(k->client->env), until = now + (deadline - now) / 2;

    for (int64_t tries = 1;; tries++) {
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = try_keep(k, until, &arena);
        arena_done(&arena);
        int64_t pause = tries * KEEP_PAUSE_MS * NS_PER_MS;
        if (rc == 0 || is_lasting(rc) || tries == KEEP_TRIES || env_now(k->client->env) + pause >= until)
            return rc;
        if (task_sleep(pause))
            return -ECANCELED;
    }
}

/* 'sent' is the ballot of a write that a replica may have accepted before the writer knew of the cut, or zero.
 * Nobody can tell whether that write began before the cut's moment, so the cut must not have it. */
WAITS static int keep_or_end(struct keeping *k, struct ballot sent, int64_t deadline)
{
    int rc = keep_row(k, deadline);
    bool early = !ballot_is_zero(sent);

    if (rc == 0 && (!early || ballot_compare(k->found, sent) < 0))
        return 0;
    if (rc == -ECANCELED)
        return rc;
    const char *why = rc ? error_text(rc) : "a write raced with its start";
    rc = row_cut_end(k->client, &k->root, k->cut, deadline);
    if (rc == 0) {
        counter_inc(row_cuts_broken);
        log_info("row.cut_broken", "why=\"%s\"", why);
    }
    return rc;
}

/* Afterwards the cut '*ret_cut' allows the change. While a cut is armed, each writer asks the root whether it has
 * been taken: so it is taken at one moment for all writers and all pieces. */
WAITS static int prepare_change(const struct row_target *target, struct ballot sent, int64_t deadline,
                                uint64_t *ret_cut)
{
    struct keeping k = {.client = target->client, .root = *target->asked, .name = target->name};
    const Rs__ShardPieces *map = row_division_peek(k.client, &k.root);
    struct row_division *division = NULL;

    k.root.config = (struct ballot){0};
    if (!map || (map->cut_state == RS__CUT_STATE__CUT_ARMED && !mutant(MUTANT_CUT_UNASKED))) {
        int rc = row_division_read(k.client, &k.root, deadline, &division);
        if (rc)
            return rc;
        map = division->map;
    }
    bool taken = map->cut_state == RS__CUT_STATE__CUT_TAKEN;
    *ret_cut = k.cut = map->cut;
    memcpy(k.root.id, map->root.data, SHARD_ID_BYTES);
    row_division_unref(division);
    return taken ? keep_or_end(&k, sent, deadline) : 0;
}

int row_target_find_writable(struct row_target *target, struct row_client *client, const struct shard *shard,
                             struct slice name, struct shard *place, int64_t deadline, struct error *err)
{
    uint64_t prepared = 0;

    for (int tries = 0; tries < ROW_TRIES_MAX; tries++) {
        int rc = row_target_find(target, client, shard, name, place, deadline, err);

        if (rc || target->cut == 0 || target->cut == prepared || !row_cut_covers(name))
            return rc;
        rc = prepare_change(target, (struct ballot){0}, deadline, &prepared);
        if (rc == -ECANCELED)
            return rc;
        if (rc)
            break;
    }
    return error_set(err, -E_UNAVAILABLE, "the row could not be kept for a backup");
}

int row_target_mind_cut(const struct row_target *target, uint64_t prepared, int64_t deadline)
{
    if (target->cut == 0 || target->cut == prepared || !row_cut_covers(target->name))
        return 0;
    return prepare_change(target, target->unpromised, deadline, &prepared);
}

bool row_target_refresh_writable(struct row_target *target, int64_t deadline)
{
    uint64_t prepared = target->cut;
    bool same = row_target_refresh(target, deadline);

    if (ballot_is_zero(target->unpromised) || !target->asked || !row_cut_covers(target->name))
        return same;
    uint64_t cut = 0;
    if (row_cut_find(target->client, target->asked, deadline, &cut))
        return false;
    if (cut == 0 || cut == prepared)
        return same;
    return prepare_change(target, target->unpromised, deadline, &prepared) == 0 && same;
}
