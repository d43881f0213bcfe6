/* storage/blob/blob_runs.c - bounds the memory of the chunks that blob_gather.c and blob_ahead.c keep, and its time. */
#include <assert.h>

#include "base/budget.h"
#include "base/schedule/fair_share.h"
#include "storage/blob/blob_store_private.h"

enum { TICK_MS = 1000, SHARE_RATIO = 4 };

/* Of all drives, because the memory budget is the process's. Any thread. */
static _Atomic uint64_t process_run_bytes[RUN_PROJECT_SLOTS];

/* The store's maintenance cannot do this, because a compaction takes minutes. */
WAITS static void expire_runs(void *arg)
{
    struct blob_store *store = arg;

    task_set_flow(FLOW_SYSTEM);
    while (store->run_bytes && !store->closing && !task_cancelled()) {
        int64_t before = env_now(store->env) - RUN_IDLE_MS * NS_PER_MS;

        store_drop_runs(store, before);
        open_blobs_write_idle(store, before);
        if (!store->closing)
            (void)waitq_wait(&store->close_q, env_now(store->env) + TICK_MS * NS_PER_MS);
    }
    store->expires_runs = false;
    store_task_ends(store);
}

static bool is_within_equal_share(uint32_t slot, uint32_t bytes)
{
    uint64_t total = 0, projects = 0;

    for (uint32_t i = 0; i < RUN_PROJECT_SLOTS; i++) {
        uint64_t held = process_run_bytes[i];

        total += held;
        projects += held || i == slot;
    }
    return (process_run_bytes[slot] + bytes) * projects <= total;
}

/* Runs only save seeks, so they stop when the windows of transfers begin to shrink. A project below its share goes on
 * until the windows are halved: the memory comes back as the other projects' runs end. */
static bool budget_allows(uint32_t slot, uint32_t bytes)
{
    uint64_t window = budget_window(bytes);

    return window == bytes || (window >= bytes / 2 && is_within_equal_share(slot, bytes));
}

bool store_has_run_bytes(const struct blob_store *store, uint32_t bytes)
{
    uint32_t slot = task_flow().project % RUN_PROJECT_SLOTS;

    return !store->closing &&
           fair_share_admits(store->project_run_bytes[slot], (uint32_t)store->run_bytes + bytes,
                             RUN_BYTES_MAX, SHARE_RATIO) &&
           budget_allows(slot, bytes);
}

bool store_take_run_bytes(struct blob_store *store, uint32_t bytes)
{
    if (!store_has_run_bytes(store, bytes))
        return false;
    if (!store->expires_runs) {
        if (env_spawn(store->env, "blob-runs", expire_runs, store))
            return false;
        store->expires_runs = true;
        store->tasks++;
    }
    uint32_t slot = task_flow().project % RUN_PROJECT_SLOTS;
    store->run_bytes += bytes;
    store->project_run_bytes[slot] += bytes;
    process_run_bytes[slot] += bytes;
    return true;
}

void store_give_run_bytes(struct blob_store *store, uint32_t project, uint32_t bytes)
{
    uint32_t slot = project % RUN_PROJECT_SLOTS;

    assert(store->project_run_bytes[slot] >= bytes);
    store->run_bytes -= bytes;
    store->project_run_bytes[slot] -= bytes;
    process_run_bytes[slot] -= bytes;
}
