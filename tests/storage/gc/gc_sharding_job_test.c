/* A split that cannot go on is named with its bucket, until it succeeds. */
#include "base/progress.h"
#include "proto/object.pb-c.h"
#include "storage/gc/gc_sharding_job.h"
#include "tests/lib/cases.h"
#include "tests/storage/gc/gc_fixture.h"

enum { LIMIT_ROWS = 10, JOBS_MAX = 2 * CLUSTER_DEVICES_MAX };

static struct gc_piece_limits give_limits(void *ctx)
{
    (void)ctx;
    return (struct gc_piece_limits){.rows = LIMIT_ROWS};
}

static void create_bucket(struct row_cluster *c)
{
    Rs__ContainerConfig config = RS__CONTAINER_CONFIG__INIT;
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    uint8_t packed[64];

    config.account = pb_data(SLICE("AUTH_p"));
    config.name = pb_data(SLICE("photos"));
    value.meta = pb_data(slice_of(packed, rs__container_config__pack(&config, packed)));
    assert_int_equal(
        row_write(c->client, &c->shard, SLICE_NONE, &value, row_cluster_soon(c), NULL, NULL, NULL), 0);
    row_cluster_quiet(c);
}

static bool find_stalled(struct row_cluster *c, struct stalled_job *ret)
{
    static struct stalled_job jobs[JOBS_MAX];

    for (uint32_t i = progress_list_stalled(c->env, 0, jobs, JOBS_MAX); i-- > 0;) {
        if (strcmp(jobs[i].job, "sharding") == 0) {
            *ret = jobs[i];
            return true;
        }
    }
    return false;
}

static void split__is_named_until_its_replicas_are_back(struct row_cluster *c)
{
    struct stalled_job job;
    struct fixture f;

    progress_forget_failed(c->env);
    setup(&f, c);
    create_bucket(c);
    for (int i = 0; i <= LIMIT_ROWS; i++)
        assert_int_equal(put(c, (char[]){(char)('z' - i), 0}, "x", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    for (uint32_t i = 0; i < c->devices; i++)
        f.gc->worker[i * GC_JOBS + GC_SHARDS]->o.piece_limits = give_limits;
    row_cluster_down(row_cluster_holder(c, 1));
    row_cluster_down(row_cluster_holder(c, 2));
    later(&f, 2 * PROGRESS_FUTILE_MAX);
    assert_true(find_stalled(c, &job));
    assert_string_equal(job.detail.action, "split");
    assert_string_equal(job.detail.account, "AUTH_p");
    assert_string_equal(job.detail.container, "photos");
    assert_int_equal(job.detail.rows_expected, LIMIT_ROWS / 2);

    row_cluster_up(row_cluster_holder(c, 1));
    row_cluster_up(row_cluster_holder(c, 2));
    later(&f, 2);
    assert_int_equal(progress_list_described(c->env, &job, 1), 0);
    teardown(&f);
}

static bool stalls(struct row_cluster *c, struct sharding_job job, int rc)
{
    struct stalled_job seen;

    progress_forget_failed(c->env);
    job.env = c->env;
    job.device = c->device[0];
    job.piece = c->shard.id;
    for (int i = 0; i < PROGRESS_FUTILE_MAX; i++) {
        sharding_job_begin(&job);
        sharding_job_end(&job, rc);
    }
    return find_stalled(c, &seen);
}

static void waiting__is_a_stall_only_far_above_the_limit(struct row_cluster *c)
{
    static const int waits[] = {-EAGAIN, -E_STALE, -E_LIMIT};

    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++) {
        assert_false(stalls(c, (struct sharding_job){.overdue = false}, waits[i]));
        assert_true(stalls(c, (struct sharding_job){.overdue = true}, waits[i]));
    }
    assert_false(stalls(c, (struct sharding_job){.merge = true}, -E_UNAVAILABLE));
    assert_true(stalls(c, (struct sharding_job){.merge = true}, -ENOSPC));

    struct stalled_job seen;
    sharding_job_drop(&(struct sharding_job){.env = c->env, .device = c->device[0], .piece = c->shard.id});
    assert_false(find_stalled(c, &seen));
}

int main(void)
{
    const struct CMUnitTest tests[] = {ROW_CASE(split__is_named_until_its_replicas_are_back, 3),
                                       ROW_CASE(waiting__is_a_stall_only_far_above_the_limit, 3)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
