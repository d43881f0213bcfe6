/* tools/sim/rows_cuts.c - see rows_cuts.h. A cut must have every write that was acknowledged before the cut was
 * taken, and no acknowledged write that began afterwards. */
#include "tools/sim/rows_cuts.h"

#include <assert.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "base/text.h"
#include "storage/row/row_cut.h"
#include "tools/sim/rows.h"

COUNTER(sim_cuts_judged, "Simulator: cuts that were read to their end and compared with the history.");

enum { KEYS_MAX = 64, STEP_MS = 3000, PAUSE_MS = 300, TURN_MS = 10000 };

struct cuts {
    int64_t busy_until; /* The client that has the turn may be killed. */
};

struct picture {
    uint64_t before, after; /* The cut's moment lies between these places of the history. */
    uint64_t value[KEYS_MAX];
};

static int64_t step_deadline(struct life *life)
{
    return env_now(&life->env.env) + STEP_MS * NS_PER_MS;
}

WAITS static int pause_randomly(struct run *run)
{
    return task_sleep((int64_t)rng_below(run_rng(run), PAUSE_MS) * NS_PER_MS);
}

static bool may_have_written(const struct history_op *op, uint32_t key)
{
    return op->key == key && op->kind != HISTORY_READ &&
           (op->outcome == HISTORY_OK || op->outcome == HISTORY_OPEN);
}

/* Can the key have had its value at some place from 'from' to the cut's moment? */
static bool is_explained(const struct history *history, const struct picture *picture, uint32_t key,
                         uint64_t from)
{
    const struct history_op *end = history->ops + history->count;
    uint64_t replaced = 0; /* What ended before this place was overwritten. */

    for (const struct history_op *op = history->ops; op < end; op++)
        if (may_have_written(op, key) && op->outcome == HISTORY_OK && op->end < from && op->begin > replaced)
            replaced = op->begin;
    for (const struct history_op *op = history->ops; op < end; op++)
        if (may_have_written(op, key) && op->value == picture->value[key] &&
            (op->outcome == HISTORY_OPEN || (op->end > replaced && op->begin < picture->after)))
            return true;
    return picture->value[key] == 0 && replaced == 0;
}

static void judge_picture(struct run *run, const struct picture *picture)
{
    const struct history *history = &run->history;
    uint64_t from = picture->before;

    for (const struct history_op *op = history->ops; op < history->ops + history->count; op++)
        if (op->kind != HISTORY_READ && op->outcome == HISTORY_OK && op->value &&
            op->value == picture->value[op->key] && op->begin > from)
            from = op->begin;
    for (uint32_t key = 0; key < run->scenario->keys; key++)
        if (!is_explained(history, picture, key, from))
            sim_fail(&run->cluster.sim, "a cut has value %llu of key %u, which is of another moment",
                     (unsigned long long)picture->value[key], key);
    counter_inc(sim_cuts_judged);
}

WAITS static int read_picture(struct run *run, struct life *life, const struct shard *shard, uint64_t cut,
                              struct arena *arena, struct picture *picture)
{
    struct row_range range = {.prefix = SLICE("key-"), .uncounted = true};
    struct row_page page = {.more = true};
    int rc = 0;

    while (rc == 0 && page.more && (rc = pause_randomly(run)) == 0) {
        range.limit = 1 + (uint32_t)rng_below(run_rng(run), run->scenario->keys);
        rc = row_cut_list(life->rows, shard, cut, &range, step_deadline(life), arena, &page, NULL);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++) {
            struct row_state row = {.exists = true, .value = page.entries[i].value};
            uint64_t key = KEYS_MAX;

            range.after = page.entries[i].name;
            (void)slice_u64(slice_from(range.after, range.prefix.size), &key);
            assert(key < KEYS_MAX && picture->value[key] == 0);
            if (rng_chance(run_rng(run), 1, 4))
                rc = row_cut_read(life->rows, shard, cut, range.after, ROW_FULL, step_deadline(life), arena,
                                  &row, NULL);
            picture->value[key] = rc == 0 && row.exists ? get_u64le(row.value->meta.data) : 0;
        }
    }
    return rc ? rc : row_cut_check(life->rows, shard, cut, step_deadline(life));
}

WAITS static void take_cut(struct run *run, struct life *life, struct arena *arena)
{
    struct picture picture = {0};
    struct slice config;
    struct shard shard;
    uint64_t cut = 0;

    rows_shard(run, &shard);
    if (row_cut_arm(life->rows, &shard, step_deadline(life), &cut))
        return;
    if (rng_chance(run_rng(run), 1, 2) && pause_randomly(run))
        return;
    picture.before = run->history.order;
    int rc = row_cut_take(life->rows, &shard, cut, step_deadline(life), arena, &config);
    picture.after = run->history.order;
    sim_note(&run->cluster.sim, "cut %llu is taken: %s", (unsigned long long)cut, error_name(rc));
    if (rc == 0 && read_picture(run, life, &shard, cut, arena, &picture) == 0)
        judge_picture(run, &picture);
    if (rng_chance(run_rng(run), 3, 4) && row_cut_end(life->rows, &shard, cut, step_deadline(life)) == 0)
        (void)row_cut_sweep(life->rows, &shard, step_deadline(life));
}

void rows_cuts_step(struct run *run, struct life *life, uint32_t client)
{
    struct cuts *cuts = run_workload(run, sizeof *cuts);
    struct arena arena;

    if (run->cluster.sim.now < cuts->busy_until || rng_chance(run_rng(run), 7, 8)) {
        rows_step(run, life, client);
        return;
    }
    cuts->busy_until = run->cluster.sim.now + TURN_MS * NS_PER_MS;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    take_cut(run, life, &arena);
    arena_done(&arena);
    cuts->busy_until = 0;
}

void rows_cuts_free(struct run *run)
{
    free(run->workload);
}
