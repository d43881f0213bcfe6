/* Health hears of a compaction that hangs, and of a row-sync that keeps failing while its peers answer. */
#include "base/progress.h"
#include "storage/blob/blob_store_private.h"
#include "tests/storage/gc/gc_fixture.h"

static uint32_t count_stalled(struct fixture *f)
{
    struct stalled_job jobs[2 * CLUSTER_DEVICES_MAX];
    uint32_t found = 0;

    later(f, 2 * PROGRESS_FUTILE_MAX);
    for (uint32_t i = progress_list_stalled(f->c->env, 0, jobs, 2 * CLUSTER_DEVICES_MAX); i-- > 0;)
        found += strcmp(jobs[i].job, "row-sync") == 0;
    return found;
}

static void row_sync__is_stalled_only_if_it_fails_with_all_replicas_present(struct row_cluster *c,
                                                                            struct fixture *f)
{
    struct rpc_method *log = &c->rpc->methods[METHOD_ACCEPT_LOG];
    rpc_handler handler = log->handler;

    row_cluster_down(row_cluster_holder(c, 1));
    assert_int_equal(put(c, "missed", "one", NULL, 0, 0), 0);
    assert_int_equal(count_stalled(f), 0);

    log->handler = NULL;
    row_cluster_up(row_cluster_holder(c, 1));
    row_cluster_down(row_cluster_holder(c, 2));
    assert_int_equal(count_stalled(f), 0);
    row_cluster_up(row_cluster_holder(c, 2));
    assert_int_equal(count_stalled(f), 1);

    log->handler = handler;
    assert_int_equal(count_stalled(f), 0);
}

static bool is_compaction_watched(struct row_cluster *c)
{
    struct stalled_job jobs[2 * CLUSTER_DEVICES_MAX];
    bool found = false;

    for (uint32_t i = progress_list_stalled(c->env, 0, jobs, 2 * CLUSTER_DEVICES_MAX); i-- > 0;)
        found |= strcmp(jobs[i].job, "compaction") == 0 && strcmp(jobs[i].subject, "drive 0") == 0;
    return found;
}

static void release_compaction(void *arg)
{
    struct row_cluster *c = arg;

    assert_true(is_compaction_watched(c));
    index_unlock(c->device[0]->blobs);
}

static void compaction__is_watched_until_it_ends(struct row_cluster *c, struct fixture *f)
{
    struct blob_store *store = c->device[0]->blobs;
    struct arena arena;
    bool done;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int i = 0; i < 4; i++) {
        Rs__Extent **extents;
        uint32_t chunks;
        struct blob_usage before, now;

        blob_store_usage(store, &before);
        write_blob(f, &arena, "owner", &extents);
        for (now = before; now.live_bytes == before.live_bytes; blob_store_usage(store, &now))
            assert_int_equal(task_sleep(NS_PER_MS), 0); /* This drive's copy may be the last. */
        if (i > 0)
            assert_int_equal(blob_store_delete(store, extents[0]->blob.data, &chunks), 0);
    }
    assert_int_equal(store_roll(store), 0);
    assert_int_equal(index_lock(store), 0);
    assert_int_equal(env_spawn(c->env, "health", release_compaction, c), 0);
    assert_int_equal(blob_store_compact(store, &done), 0);
    assert_true(done);
    assert_false(is_compaction_watched(c));
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        GC_CASE(compaction__is_watched_until_it_ends),
        GC_CASE(row_sync__is_stalled_only_if_it_fails_with_all_replicas_present)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
