/* storage/blob/blob_runs.c - bounds the memory of the chunks that blob_gather.c and blob_ahead.c keep, and its time. */
#include "base/budget.h"
#include "storage/blob/blob_store_private.h"

enum { TICK_MS = 1000 };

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

/* Runs only save seeks, so they stop when the windows of transfers begin to shrink. */
bool store_has_run_bytes(const struct blob_store *store, uint32_t bytes)
{
    return !store->closing && store->run_bytes + bytes <= RUN_BYTES_MAX && budget_window(bytes) == bytes;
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
    store->run_bytes += bytes;
    return true;
}
