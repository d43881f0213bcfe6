/* tests/compute/placement/claim_test.c - resources of hosts are taken and given back, on a real control store. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env_kernel.h"
#include "base/log.h"
#include "compute/placement/claim.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

enum { PROVIDER, CONSUMER, KINDS };
static const struct mirror_kind     kinds[KINDS] = { [PROVIDER] = PLACEMENT_KIND_PROVIDER, [CONSUMER] = PLACEMENT_KIND_CONSUMER };
static const struct placement_kinds own = { PROVIDER, CONSUMER };

struct fixture {
    struct env       *env;
    struct control   *control;
    struct mirror     mirror;
    struct task_group tasks;
    struct arena      arena;
};

static void follow(void *arg) { mirror_follow(arg); }

static void run_task(struct env *env, void *test)
{
    struct fixture f = { .env = env };
    struct error   err = { 0 };
    char           dir[] = "/tmp/claim_test.XXXXXX";

    assert_non_null(mkdtemp(dir));
    arena_init(&f.arena, 256 * 1024 * 1024);
    assert_int_equal(control_open_embedded(env, dir, NULL, &f.control, &err), 0);
    assert_int_equal(mirror_init(&f.mirror, env, f.control, "nova/", kinds, KINDS), 0);
    assert_int_equal(mirror_load(&f.mirror), 0);
    task_group_init(&f.tasks, env->sched);
    assert_int_equal(task_spawn(env->sched, &f.tasks, "follow", follow, &f.mirror), 0);
    (*(void (**)(struct fixture *))test)(&f);
    task_group_close(&f.tasks);
    mirror_done(&f.mirror);
    control_close(f.control);
    arena_done(&f.arena);
    test_remove_tree(dir);
}

static void run_in_loop(void **state)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 2, .node_id = 1 };
    assert_int_equal(kernel_main(&options, run_task, *state), 0);
}

static struct txn *begin(struct fixture *f)
{
    struct txn *txn = arena_new(&f->arena, struct txn);
    assert_non_null(txn);
    txn_begin(txn, &f->mirror, &f->arena);
    return txn;
}

/* 4 processors, each for two; and 1024 MiB without the 24 that the host needs, in steps of 4. */
static void add_host(struct fixture *f, const char *id)
{
    Rs__PlacementProvider  host = RS__PLACEMENT_PROVIDER__INIT;
    Rs__PlacementInventory cpu = RS__PLACEMENT_INVENTORY__INIT, ram = cpu, *both[] = { &cpu, &ram };
    struct txn            *txn = begin(f);

    cpu.resource_class = "VCPU";
    cpu.total = cpu.max_unit = 4;
    cpu.min_unit = cpu.step_size = 1;
    cpu.allocation_ratio = 2;
    ram.resource_class = "MEMORY_MB";
    ram.total = ram.max_unit = 1024;
    ram.reserved = 24;
    ram.min_unit = ram.step_size = 4;
    ram.allocation_ratio = 1;
    host.id = (char *)(uintptr_t)id;
    host.inventories = both;
    host.n_inventories = 2;
    txn_set(txn, PROVIDER, id, &host.base);
    assert_int_equal(txn_commit(txn), 0);
}

static const Rs__PlacementProvider *host(struct fixture *f, const char *id)
{
    return MIRROR_MESSAGE(mirror_get(&f->mirror, PROVIDER, id), Rs__PlacementProvider);
}

static int take(struct txn *txn, const char *provider, const char *consumer, int64_t cpus, int64_t ram)
{
    const struct placement_need needs[] = { { "VCPU", cpus }, { "MEMORY_MB", ram }, { "DISK_GB", 0 } };
    return placement_take(txn, own, provider, consumer, "project", "user", needs, 3, 1000);
}

static void assert_used(struct fixture *f, const char *id, int64_t cpus, int64_t ram)
{
    assert_int_equal(placement_used(host(f, id), "VCPU"), cpus);
    assert_int_equal(placement_used(host(f, id), "MEMORY_MB"), ram);
}

static void take__replaces_what_the_consumer_had(struct fixture *f)
{
    struct txn *txn;

    add_host(f, "a");
    add_host(f, "b");
    assert_int_equal(take(txn = begin(f), "a", "server", 3, 512), 0);
    assert_int_equal(txn_commit(txn), 0);
    assert_used(f, "a", 3, 512);
    assert_int_equal(host(f, "a")->generation, 1);

    assert_int_equal(take(txn = begin(f), "a", "server", 4, 600), 0);   /* More than what is free beside its own. */
    assert_int_equal(txn_commit(txn), 0);
    assert_used(f, "a", 4, 600);

    assert_int_equal(take(txn = begin(f), "b", "server", 1, 4), 0);
    assert_int_equal(txn_commit(txn), 0);
    assert_used(f, "a", 0, 0);
    assert_used(f, "b", 1, 4);
    assert_int_equal(MIRROR_MESSAGE(mirror_get(&f->mirror, CONSUMER, "server"), Rs__PlacementConsumer)->generation, 3);

    assert_int_equal(placement_give_back(txn = begin(f), own, "server", 1000), 0);
    assert_int_equal(placement_give_back(txn, own, "unknown", 1000), 0);
    assert_int_equal(txn_commit(txn), 0);
    assert_used(f, "b", 0, 0);
    assert_null(mirror_get(&f->mirror, CONSUMER, "server"));
}

static void take__refuses_what_does_not_fit(struct fixture *f)
{
    struct txn *txn;

    add_host(f, "a");
    assert_int_equal(take(begin(f), "none", "x", 1, 4), -ENOENT);
    assert_int_equal(take(begin(f), "a", "x", 5, 4), -ENOSPC);      /* More than one may have. */
    assert_int_equal(take(begin(f), "a", "x", 1, 6), -ENOSPC);      /* No multiple of 4. */
    assert_int_equal(take(begin(f), "a", "x", 1, 1004), -ENOSPC);   /* 24 are the host's. */
    assert_int_equal(take(begin(f), "a", "x", 1, 1000), 0);
    const struct placement_need disk = { "DISK_GB", 1 }, all[] = { { "VCPU", 4 }, { "MEMORY_MB", 1000 } };
    assert_int_equal(placement_take(begin(f), own, "a", "x", "p", "u", &disk, 1, 1), -ENOSPC);   /* It has none. */
    assert_true(placement_fits(host(f, "a"), all, 2));
    assert_false(placement_fits(host(f, "a"), &disk, 1));

    /* In one transaction the second sees what the first took. */
    assert_int_equal(take(txn = begin(f), "a", "x", 4, 500), 0);
    assert_int_equal(take(txn, "a", "y", 4, 500), 0);
    assert_int_equal(take(txn, "a", "z", 1, 4), -ENOSPC);
    assert_int_equal(placement_give_back(txn, own, "y", 1), 0);
    assert_int_equal(take(txn, "a", "z", 1, 4), 0);
    assert_int_equal(txn_commit(txn), 0);
    assert_used(f, "a", 5, 504);
    assert_null(mirror_get(&f->mirror, CONSUMER, "y"));
}

/* --- Many at a time. --- */

struct racer {
    struct fixture *f;
    char            name[16];
    int             got, repeated;
};

static void race(void *arg)
{
    struct racer *r = arg;
    int           rc;

    do {
        struct txn *txn = begin(r->f);
        rc = take(txn, "a", r->name, 3, 100);
        if (rc == 0)
            rc = txn_commit(txn);
        r->repeated += rc == -E_CONDITION;
    } while (rc == -E_CONDITION);
    r->got = rc;
}

static void take__of_many_at_once_never_overbooks(struct fixture *f)
{
    enum { RACERS = 12 };
    struct racer      racers[RACERS];
    struct task_group tasks;
    int               got = 0, repeated = 0;

    add_host(f, "a");
    task_group_init(&tasks, f->env->sched);
    for (int i = 0; i < RACERS; i++) {
        racers[i] = (struct racer) { .f = f };
        snprintf(racers[i].name, sizeof racers[i].name, "server-%d", i);
        assert_int_equal(task_spawn(f->env->sched, &tasks, "race", race, &racers[i]), 0);
    }
    assert_int_equal(task_group_wait(&tasks, TASK_FOREVER), 0);
    task_group_close(&tasks);
    for (int i = 0; i < RACERS; i++) {
        assert_true(racers[i].got == 0 || racers[i].got == -ENOSPC);
        got += racers[i].got == 0;
        repeated += racers[i].repeated;
    }
    assert_int_equal(got, 2);        /* 8 processors, 3 each. */
    assert_true(repeated > 0);       /* They did meet. */
    assert_used(f, "a", 6, 200);
}

typedef void (*test_fn)(struct fixture *);
#define TEST(test) { #test, run_in_loop, NULL, NULL, &(test_fn) { test } }

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(take__replaces_what_the_consumer_had),
        TEST(take__refuses_what_does_not_fit),
        TEST(take__of_many_at_once_never_overbooks),
    };

    log_set_debug("");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
