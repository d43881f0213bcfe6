/* See rows_queue.h. */
#include "tools/sim/rows_queue.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "storage/row/row_notice.h"
#include "tools/sim/rows.h"

enum {
    CLIENT_NODE = 1,
    STEP_MS = 8000,
    RUN_S = 600,
    BACKLOG = 100, /* Rows before the first deletion. The replica goes after half of them. */
    PAGE_MAX = 8,
    /* Each of three replicas may have two batches of loose rows, on which they may differ. */
    SPARE_ROWS = 4 * 2 * ROW_NOTICE_ROWS + 3 * (PAGE_MAX + 1)
};

struct queue {
    uint32_t head, tail; /* The live rows. */
};

static struct queue *queue_of(struct run *run)
{
    return run_workload(run, sizeof(struct queue));
}

void rows_queue_free(struct run *run)
{
    free(run->workload);
}

static struct slice name_of(uint32_t number, char name[32])
{
    return slice_of(name, (size_t)snprintf(name, 32, "job-%06u/file", number));
}

static int64_t deadline_of(struct life *life)
{
    return env_now(&life->env.env) + STEP_MS * NS_PER_MS;
}

/* A value that is neither counted nor a tombstone stands for a delete marker. */
WAITS static void write_row(struct run *run, struct life *life, uint32_t number, bool counted, bool tombstone)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct shard shard;
    char name[32];

    value.counted = counted;
    value.tombstone = tombstone;
    rows_shard(run, &shard);
    int rc =
        row_write(life->rows, &shard, name_of(number, name), &value, deadline_of(life), NULL, NULL, NULL);
    if (rc)
        sim_fail(&run->cluster.sim, "with a quorum up, a write ended with %s", error_name(rc));
    run->ok++;
}

static void judge_page(struct run *run, const struct row_range *range, const struct row_page *page,
                       int64_t rows_read)
{
    const struct queue *q = queue_of(run);
    uint32_t live = q->tail - q->head;

    if (page->count != (live < range->limit ? live : range->limit))
        sim_fail(&run->cluster.sim, "a page has %u of %u rows", page->count, live);
    for (uint32_t i = 0; i < page->count; i++) {
        char name[32];

        if (!slice_starts(name_of(range->reverse ? q->tail - 1 - i : q->head + i, name),
                          page->entries[i].name))
            sim_fail(&run->cluster.sim, "a page has '%.*s' out of place", SLICE_ARG(page->entries[i].name));
    }
    if (rows_read > 3 * page->count + SPARE_ROWS)
        sim_fail(&run->cluster.sim, "a page of %u rows has read %lld, after %u deletions", page->count,
                 (long long)rows_read, q->head);
}

static int64_t rows_read(void)
{
    return counter_value("row_scan_listed") + counter_value("row_list_resolved");
}

WAITS static int list_first_page(struct run *run, struct life *life)
{
    struct row_range range = {.limit = 1 + (uint32_t)rng_below(run_rng(run), PAGE_MAX)};
    int64_t before = rows_read();
    struct row_page page;
    struct shard shard;
    struct arena arena;

    range.reverse = rng_chance(run_rng(run), 1, 4);
    if (rng_chance(run_rng(run), 1, 2))
        range.delimiter = SLICE("/");
    rows_shard(run, &shard);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = row_list(life->rows, &shard, &range, deadline_of(life), &arena, &page, NULL);
    if (rc == 0)
        judge_page(run, &range, &page, rows_read() - before);
    arena_done(&arena);
    return rc;
}

WAITS void rows_queue_step(struct run *run, struct life *life, uint32_t client)
{
    struct queue *q = queue_of(run);

    (void)client;
    if (life->node->id != CLIENT_NODE) {
        run->steps_left++;
        task_sleep(NS_PER_S);
        return;
    }
    write_row(run, life, q->tail++, true, false);
    if (q->tail < BACKLOG)
        return;
    int rc = list_first_page(run, life);
    if (rc)
        sim_fail(&run->cluster.sim, "with a quorum up, a listing ended with %s", error_name(rc));
    for (int i = 0; i < 2 && q->head < q->tail; i++)
        write_row(run, life, q->head++, false, rng_chance(run_rng(run), 1, 2));
}

WAITS int rows_queue_verify(struct run *run, struct life *life, uint32_t key)
{
    (void)key;
    return list_first_page(run, life);
}

void rows_queue_script(struct run *run)
{
    struct sim *sim = &run->cluster.sim;
    int64_t end = sim->now + RUN_S * NS_PER_S;

    while (!sim_failed(sim) && sim->now < end && run->steps_left > 0 && queue_of(run)->tail < BACKLOG / 2)
        sim_run_until(sim, sim->now + NS_PER_MS);
    cluster_kill(&run->cluster, CLIENT_NODE + 1 + (uint32_t)rng_below(&sim->rng, 2), false);
    while (!sim_failed(sim) && sim->now < end && run->steps_left > 0)
        sim_run_until(sim, sim->now + 50 * NS_PER_MS);
}
