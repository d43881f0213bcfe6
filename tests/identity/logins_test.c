/* An operator's command does not fail because a directory is being read at that moment. */
#include "base/log.h"
#include "identity/external.h"
#include "identity/logins.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

enum { WAIT_S = 60 };

struct reading {
    struct ks *f;
    const char *domain;
    int rc;
};

/* The change with which a reading begins. */
WAITS static void put_directory(void *arg)
{
    struct reading *reading = arg;
    Rs__IdentityDirectory directory = RS__IDENTITY_DIRECTORY__INIT;
    struct txn txn;

    directory.id = (char *)reading->domain;
    directory.interval_s = WAIT_S;
    directory.next_us = (env_wall(reading->f->env) + WAIT_S * NS_PER_S) / NS_PER_US;
    txn_begin(&txn, &reading->f->identity->model, &reading->f->arena);
    txn_set(&txn, MODEL_DIRECTORY, directory.id, &directory.base);
    reading->rc = txn_commit(&txn);
}

static void remove__while_a_reading_begins(struct ks *f)
{
    struct task_group group;
    struct error err;

    assert_int_equal(ks_status(f, f->token, "POST", "/v3/domains", "{\"domain\":{\"name\":\"corp\"}}"), 201);
    struct reading reading = {.f = f, .domain = ks_id(f, "domains", "corp")};
    put_directory(&reading);
    assert_int_equal(reading.rc, 0);

    reading.rc = -EINPROGRESS;
    task_group_init(&group, f->env->sched);
    assert_int_equal(task_spawn(f->env->sched, &group, "reading", put_directory, &reading), 0);
    while (!f->identity->model.flights && reading.rc == -EINPROGRESS)
        task_yield();
    assert_int_equal(reading.rc, -EINPROGRESS);
    int rc = logins_remove(f->identity, "corp", &err);
    assert_int_equal(task_group_wait(&group, env_now(f->env) + WAIT_S * NS_PER_S), 0);
    assert_int_equal(reading.rc, 0);
    assert_int_equal(rc, 0);
    assert_null(model_directory(f->identity, reading.domain));
    assert_int_equal(logins_remove(f->identity, "corp", &err), -ENOENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(remove__while_a_reading_begins),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
