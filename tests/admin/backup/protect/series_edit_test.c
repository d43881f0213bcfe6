/* A job's change of a bucket's record is computed again if the bucket's plan changes before the commit lands.
 * Otherwise the end of a backup would erase the wish of a `protect now` that the job has not seen. */
#include <stdlib.h>

#include "admin/backup/protect/protection_private.h"
#include "base/env_kernel.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

#define PROJECT "project"

static const struct mirror_kind kinds[] = {
    [PLAN] = {"plan/", &rs__protection_plan__descriptor, NULL, NULL},
    [PROTECTED_ACCOUNT] = {"account/", &rs__protected_account__descriptor, NULL, NULL},
    [PROTECTED_BUCKET] = {"bucket/", &rs__protected_bucket__descriptor, NULL, NULL},
};
static struct protection protection;
static struct arena arena;
static const char *overtaking_plan; /* Gets a request just before the next commit. */
static int64_t last_request;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker gives these names. */
WAITS int __real_txn_commit(struct txn *txn);
WAITS int __wrap_txn_commit(struct txn *txn);
void __wrap_series_job_fence(const struct series_job *job, struct txn *txn);
int64_t __wrap_job_lock_held_until(const struct job_lock *lock);

WAITS static void store(enum protection_kind kind, const char *id, const ProtobufCMessage *record)
{
    struct txn txn;

    txn_begin(&txn, &protection.mirror, &arena);
    txn_set(&txn, kind, id, record);
    assert_int_equal(__real_txn_commit(&txn), 0);
}

WAITS static void request_backup(const char *plan_id)
{
    Rs__ProtectionPlan plan = RS__PROTECTION_PLAN__INIT;

    plan.id = (char *)plan_id;
    plan.target = "far";
    plan.requested_at = ++last_request;
    store(PLAN, plan_id, &plan.base);
}

int __wrap_txn_commit(struct txn *txn)
{
    if (overtaking_plan)
        request_backup(overtaking_plan);
    overtaking_plan = NULL;
    return __real_txn_commit(txn);
}

void __wrap_series_job_fence(const struct series_job *job, struct txn *txn)
{
    (void)job;
    (void)txn;
}

int64_t __wrap_job_lock_held_until(const struct job_lock *lock)
{
    (void)lock;
    return INT64_MAX;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static bool note_request(struct protection *pr, void *record, const void *arg, struct arena *unused)
{
    Rs__ProtectedBucket *b = record;

    (void)arg;
    (void)unused;
    b->wanted_at = protection_plan(pr, b->project_id)->requested_at;
    b->saved_at++;
    return true;
}

static void follow(void *mirror)
{
    mirror_follow(mirror);
}

WAITS static void overtake_edits(void)
{
    /* The cloud's plan changes, the project gets a plan of its own, and that plan changes. */
    const char *const plans[] = {CLOUD_PLAN, PROJECT, PROJECT};
    const struct series_job job = {.pr = &protection, .lock.name = "series"};
    Rs__ProtectedBucket bucket = RS__PROTECTED_BUCKET__INIT;

    bucket.id = "series";
    bucket.project_id = PROJECT;
    store(PROTECTED_BUCKET, bucket.id, &bucket.base);
    request_backup(CLOUD_PLAN);
    for (size_t i = 0; i < sizeof plans / sizeof *plans; i++) {
        overtaking_plan = plans[i];
        assert_int_equal(series_job_edit(&job, note_request, NULL), 0);
        assert_null(overtaking_plan);
        const struct mirror_record *record = mirror_get(&protection.mirror, PROTECTED_BUCKET, bucket.id);
        assert_int_equal(PROTECTED_BUCKET_OF(record)->wanted_at, last_request);
    }
}

static void run_in_loop(struct env *env, void *directory)
{
    static struct cloud cloud;
    struct task_group tasks;
    struct error err;

    cloud.env = env;
    protection.cloud = &cloud;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(control_open_embedded(env, directory, NULL, &cloud.control, &err), 0);
    assert_int_equal(
        mirror_init(&protection.mirror, env, cloud.control, "test/", kinds, sizeof kinds / sizeof *kinds), 0);
    assert_int_equal(mirror_load(&protection.mirror), 0);
    task_group_init(&tasks, env->sched);
    assert_int_equal(task_spawn(env->sched, &tasks, "follow", follow, &protection.mirror), 0);
    overtake_edits();
    task_group_close(&tasks);
    mirror_done(&protection.mirror);
    control_close(cloud.control);
    arena_done(&arena);
}

static void edit__sees_a_request_that_overtakes_its_commit(void **state)
{
    struct kernel_options options = {.cpu_threads = 1, .io_threads = 2, .node_id = 1};
    char directory[] = "/tmp/ringstack-test-XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(directory));
    assert_int_equal(kernel_main(&options, run_in_loop, directory), 0);
    test_remove_tree(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(edit__sees_a_request_that_overtakes_its_commit)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
