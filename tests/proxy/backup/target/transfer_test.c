/* Goal: steps stay within the memory bound, in the order of their ranks, and no job or target holds up another.
 * Method: jobs whose steps wait until the test lets them end, and counts of the steps that run. */
#include <stdlib.h>

#include "base/env_kernel.h"
#include "proxy/object/crypt_keys.h"
#include "proxy/backup/target/registry.h"
#include "proxy/backup/target/transfer.h"
#include "proxy/backup/target/turn.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

enum { MIB = 1024 * 1024, STEP_BYTES = 4 * MIB, JOBS_MAX = 16, ROUNDS = 20 };

struct job {
    struct flow flow;
    struct target_pool *pool;
    struct waitq steps;
    uint32_t running;
    int step_rc, rc;
    struct error err;
    const char *target;
    uint64_t bytes;
    uint32_t turns;
};

static struct {
    struct env *env;
    struct crypt_keys *keys;
    struct targets *targets;
    struct task_group tasks;
    struct job jobs[JOBS_MAX];
    uint32_t count, running;
} f;

WAITS static int step(void *arg, struct error *err)
{
    struct job *job = arg;

    job->running++;
    f.running++;
    assert_compare((uint64_t)f.running * STEP_BYTES, <=, TRANSFER_MEMORY_BYTES);
    int rc = waitq_wait(&job->steps, TASK_FOREVER);
    job->running--;
    f.running--;
    return rc == 0 && job->step_rc ? error_set(err, job->step_rc, "the step failed") : rc;
}

WAITS static void run_job(void *arg)
{
    struct job *job = arg;
    struct transfer transfer;
    int rc = 0;

    task_set_flow(job->flow);
    transfer_init(&transfer, f.env, job->pool);
    while (rc == 0)
        rc = transfer_start(&transfer, STEP_BYTES, step, job, &job->err);
    job->rc = transfer_finish(&transfer, rc, &job->err);
    target_pool_free(job->pool);
}

WAITS static void settle(void)
{
    while (sched_ready(f.env->sched))
        task_yield();
}

WAITS static struct job *start(const char *target, enum flow_job kind, uint32_t project)
{
    struct job *job = &f.jobs[f.count++];

    job->flow = (struct flow){.project = project, .flow_class = FLOW_BULK, .job = (uint8_t)kind};
    job->pool = target_pool_new(f.targets, f.env, target);
    assert_int_equal(task_spawn(f.env->sched, &f.tasks, "job", run_job, job), 0);
    settle();
    return job;
}

/* Lets the steps of the jobs from 'first' on end, one at a time. */
WAITS static void advance(struct job *first)
{
    for (uint32_t round = 0; round < ROUNDS; round++)
        for (struct job *job = first; job < f.jobs + f.count; job++)
            for (uint32_t left = job->running; left; left--) {
                waitq_wake_one(&job->steps);
                settle();
            }
}

WAITS static void add_target(char *name, uint64_t bytes_per_s)
{
    struct target_settings settings = {.record = RS__TARGET__INIT, .secret = "secret"};

    settings.record.name = settings.record.bucket = name;
    settings.record.endpoint = "http://127.0.0.1:1"; /* No step sends a request. */
    settings.record.region = "r";
    settings.record.access_key = "id";
    settings.record.bytes_per_s = bytes_per_s;
    assert_int_equal(target_store(f.targets, &settings, 0, NULL), 0);
}

WAITS static void run_case(struct env *env, void *test)
{
    char dir[] = "/tmp/transfer_test.XXXXXX";
    struct control *control = NULL;

    memset(&f, 0, sizeof f);
    f.env = env;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(control_open_embedded(env, dir, NULL, &control, NULL), 0);
    assert_int_equal(crypt_keys_open(env, control, &f.keys, NULL), 0);
    assert_int_equal(targets_open(env, control, f.keys, &f.targets, NULL), 0);
    add_target("far", 0);
    add_target("other", 0);
    add_target("limited", MIB);
    task_group_init(&f.tasks, env->sched);
    ((void (*)(void))test)();
    task_group_close(&f.tasks);
    assert_true(f.running == 0 && f.targets->claimed_bytes == 0 && f.targets->claims == NULL);
    control_close(control);
    test_remove_tree(dir);
}

static void run_in_loop(void **state)
{
    assert_int_equal(
        kernel_main(&(struct kernel_options){.cpu_threads = 1, .io_threads = 1}, run_case, *state), 0);
    targets_free(f.targets);
    crypt_keys_close(f.keys);
}

WAITS static void higher_ranks_get_more_and_none_starves(void)
{
    struct job *check = start("far", FLOW_JOB_VERIFICATION, 1), *backup = start("far", FLOW_JOB_BACKUP, 1);

    advance(check);
    assert_compare(backup->running * STEP_BYTES, >=, 64 * MIB);
    assert_compare(backup->running, >=, 4 * check->running);
    struct job *restore = start("far", FLOW_JOB_RESTORE, 1);
    assert_compare(restore->running * STEP_BYTES, >=, 32 * MIB);
    advance(check);
    assert_compare(restore->running, >=, 4 * backup->running);
    assert_true(backup->running > 0 && check->running > 0);
}

WAITS static void a_hung_target_leaves_room(void)
{
    start("far", FLOW_JOB_BACKUP, 1);
    start("far", FLOW_JOB_RESTORE, 1);
    advance(f.jobs);
    struct job *other = start("other", FLOW_JOB_BACKUP, 1);
    advance(other);
    assert_compare(other->running * STEP_BYTES, >=, 24 * MIB);
}

WAITS static void a_hung_job_leaves_a_step_to_others_of_its_lane(void)
{
    advance(start("far", FLOW_JOB_RESTORE, 1));
    struct job *other = start("far", FLOW_JOB_RESTORE, 1);
    advance(other);
    assert_int_equal(other->running, 1);
}

WAITS static void projects_share_equally(void)
{
    for (int i = 0; i < 4; i++)
        start("far", FLOW_JOB_RESTORE, 1);
    struct job *single = start("far", FLOW_JOB_RESTORE, 2);
    advance(f.jobs);
    assert_in_range(single->running, f.running / 2 - 1, f.running / 2 + 1);
}

WAITS static void a_limit_keeps_the_queue_short_and_a_new_job_starts(void)
{
    advance(start("limited", FLOW_JOB_RESTORE, 1));
    assert_int_equal(f.running, 1);
    assert_int_equal(start("limited", FLOW_JOB_RESTORE, 1)->running, 1);
}

WAITS static void a_restore_beside_guests_begins_small_and_grows(void)
{
    const struct target_pool pool = {.targets = f.targets, .name = "far"};

    transfer_expect_guests(&pool);
    struct job *fill = start("far", FLOW_JOB_RESTORE, 1);
    assert_int_equal(fill->running, 2);
    advance(fill);
    transfer_expect_guests(&pool);
    assert_compare(fill->running * STEP_BYTES, >=, 64 * MIB);
    assert_compare(target_link_of(f.targets, "far")->lanes[RANK_RESTORE].window, >=, 64 * MIB);
}

WAITS static void the_first_failure_ends_the_transfer(void)
{
    struct job *job = start("far", FLOW_JOB_BACKUP, 1);

    job->step_rc = -E_CORRUPT;
    waitq_wake_one(&job->steps);
    settle();
    assert_int_equal(job->running, 0);
    assert_int_equal(job->rc, -E_CORRUPT);
    assert_string_equal(job->err.text, "the step failed");
}

WAITS static void take_turns(void *arg)
{
    struct job *job = arg;
    struct target_turn turn;

    task_set_flow(job->flow);
    for (int rc = target_turn_take(&turn, f.targets, job->target, job->bytes); rc == 0;) {
        job->turns++;
        rc = waitq_wait(&f.jobs[0].steps, TASK_FOREVER);
        if (rc == 0)
            rc = target_turn_pass(&turn);
    }
    target_turn_end(&turn);
}

WAITS static struct job *queue(const char *target, enum flow_job kind, uint32_t project, uint64_t bytes)
{
    struct job *job = &f.jobs[f.count++];

    *job = (struct job){.flow = {.project = project, .flow_class = FLOW_BULK, .job = (uint8_t)kind},
                        .target = target,
                        .bytes = bytes};
    assert_int_equal(task_spawn(f.env->sched, &f.tasks, "job", take_turns, job), 0);
    settle();
    return job;
}

WAITS static void only_jobs_of_one_target_rank_and_size_wait_for_each_other(void)
{
    while (queue("far", FLOW_JOB_BACKUP, 1, TURN_LARGE_BYTES)->turns)
        assert_compare(f.count, <, JOBS_MAX / 2);
    assert_int_equal(queue("other", FLOW_JOB_BACKUP, 1, TURN_LARGE_BYTES)->turns, 1);
    assert_int_equal(queue("far", FLOW_JOB_RESTORE, 1, TURN_LARGE_BYTES)->turns, 1);
    assert_int_equal(queue("far", FLOW_JOB_BACKUP, 1, TURN_LARGE_BYTES / 2)->turns, 1);
}

WAITS static void projects_and_their_jobs_take_turns(void)
{
    enum { CROWD = 10, TURNS = 700 };
    uint32_t of_crowd = 0;

    for (uint32_t i = 0; i < JOBS_MAX; i++)
        queue("far", FLOW_JOB_BACKUP, i < CROWD ? 1 : i, TURN_LARGE_BYTES);
    for (uint32_t i = 0; i < TURNS; i++) {
        waitq_wake_one(&f.jobs[0].steps);
        settle();
    }
    for (uint32_t i = 0; i < CROWD; i++) {
        assert_in_range(f.jobs[i].turns, 9, 12);
        of_crowd += f.jobs[i].turns;
    }
    for (uint32_t i = CROWD; i < JOBS_MAX; i++)
        assert_in_range(f.jobs[i].turns, of_crowd - 5, of_crowd + 5);
}

/* Two readers that book a hundredth of the limit as soon as they may, for 100 seconds. */
static void share_limit(enum target_rank high, enum target_rank low)
{
    struct target_pace pace = {0};
    int64_t due[2] = {0};
    uint32_t pieces[2] = {0};

    for (int who = 0; due[who] < 100 * NS_PER_S; who = due[1] < due[0]) {
        due[who] = target_pace_book(&pace, who ? low : high, 100000, 1000, due[who]);
        pieces[who]++;
    }
    assert_in_range(pieces[0] + pieces[1], 9900, 10100);
    assert_in_range(pieces[1], 1000, 1500);
}

static void ranks_share_a_limit(void **state)
{
    (void)state;
    share_limit(RANK_GUEST, RANK_RESTORE);
    share_limit(RANK_RESTORE, RANK_BACKUP);
    share_limit(RANK_BACKUP, RANK_VERIFICATION);
}

static void only_a_new_limit_drops_the_bookings(void **state)
{
    struct target_pace pace = {0};

    (void)state;
    for (uint64_t limit = 1024; limit <= MIB; limit *= 32)
        for (int64_t turn = 0; turn < 300; turn += 100) {
            target_pace_follow(&pace, limit);
            assert_int_equal(target_pace_book(&pace, RANK_RESTORE, limit, 100 * limit, 0), turn * NS_PER_S);
        }
}

#define IN_LOOP(test) ((struct CMUnitTest){#test, run_in_loop, NULL, NULL, (void *)(test)})

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_LOOP(higher_ranks_get_more_and_none_starves),
        IN_LOOP(a_hung_target_leaves_room),
        IN_LOOP(a_hung_job_leaves_a_step_to_others_of_its_lane),
        IN_LOOP(projects_share_equally),
        IN_LOOP(a_limit_keeps_the_queue_short_and_a_new_job_starts),
        IN_LOOP(a_restore_beside_guests_begins_small_and_grows),
        IN_LOOP(the_first_failure_ends_the_transfer),
        IN_LOOP(only_jobs_of_one_target_rank_and_size_wait_for_each_other),
        IN_LOOP(projects_and_their_jobs_take_turns),
        cmocka_unit_test(ranks_share_a_limit),
        cmocka_unit_test(only_a_new_limit_drops_the_bookings),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
