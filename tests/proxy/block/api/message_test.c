/* Messages of the volume service: a project has so many, and the oldest make room. */
#include <stdio.h>
#include <stdlib.h>

#include "base/env_kernel.h"
#include "proxy/block/api/message.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

static void follow(void *arg) { mirror_follow(arg); }

static uint32_t count(const struct mirror *mirror, const char *project)
{
    const struct mirror_record *r = NULL;
    uint32_t                    n = 0;

    while ((r = mirror_owned(mirror, MESSAGE, project, r)) != NULL)
        n++;
    return n;
}

static void add(struct mirror *mirror, const char *project, int i)
{
    struct arena arena;
    char         id[16];

    snprintf(id, sizeof id, "%d", i);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    txn_begin(txn, mirror, &arena);
    cinder_message_add(txn, &(struct cinder_message) { project, "req-1", "VOLUME", id, MESSAGE_SCHEDULE, DETAIL_NO_BACKEND });
    assert_int_equal(txn_commit(txn), 0);
    arena_done(&arena);
}

static void at_the_limit(struct mirror *mirror)
{
    add(mirror, "other", 0);
    for (int i = 0; i < CINDER_MESSAGES_MAX; i++)
        add(mirror, "busy", i);
    assert_int_equal(count(mirror, "busy"), CINDER_MESSAGES_MAX);
    add(mirror, "busy", CINDER_MESSAGES_MAX);
    assert_int_equal(count(mirror, "busy"), CINDER_MESSAGES_MAX);
    assert_int_equal(count(mirror, "other"), 1);
    for (const struct mirror_record *r = NULL; (r = mirror_owned(mirror, MESSAGE, "busy", r)) != NULL;)
        assert_string_not_equal(MIRROR_MESSAGE(r, Rs__CinderMessage)->resource_uuid, "0");
}

static void run(struct env *env, void *arg)
{
    struct mirror_kind kinds[CINDER_KINDS];
    struct control    *control;
    struct mirror      mirror;
    struct task_group  tasks;
    char               dir[] = "/tmp/message_test.XXXXXX";

    (void)arg;
    for (int i = 0; i < CINDER_KINDS; i++)
        kinds[i] = (struct mirror_kind) { i == MESSAGE ? "message/" : "none/", &rs__cinder_message__descriptor, "project_id", NULL };
    assert_non_null(mkdtemp(dir));
    assert_int_equal(control_open_embedded(env, dir, NULL, &control, NULL), 0);
    assert_int_equal(mirror_init(&mirror, env, control, "cinder/", kinds, CINDER_KINDS), 0);
    assert_int_equal(mirror_load(&mirror), 0);
    task_group_init(&tasks, env->sched);
    assert_int_equal(task_spawn(env->sched, &tasks, "follow", follow, &mirror), 0);
    at_the_limit(&mirror);
    task_group_close(&tasks);
    mirror_done(&mirror);
    control_close(control);
    test_remove_tree(dir);
}

static void message__oldest_makes_room(void **state)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 2, .node_id = 1 };

    (void)state;
    assert_int_equal(kernel_main(&options, run, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(message__oldest_makes_room) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
