/* tests/control/mirror_test.c - records in memory, transactions on them, and agents that make them so. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/env_kernel.h"
#include "base/log.h"
#include "control/agent.h"
#include "control/internal.h"
#include "control/lock.h"
#include "proto/identity.pb-c.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

/* A thing: an IdentityProject, whose 'enabled' says what it wants and 'description' what was done. */
enum { THING, OTHER, TRUST, KINDS };
static const struct mirror_kind kinds[KINDS] = {
    [THING] = { "thing/", &rs__identity_project__descriptor, "domain_id", NULL },
    [OTHER] = { "other/", &rs__identity_role__descriptor, NULL, NULL },
    [TRUST] = { "trust/", &rs__identity_trust__descriptor, NULL, NULL },
};

struct fixture {
    struct env       *env;
    char              dir[64];
    struct control   *control;
    struct mirror     mirror;
    struct task_group tasks;
    struct arena      arena;
};

static void follow(void *arg) { mirror_follow(arg); }

static void open_mirror(struct fixture *f)
{
    assert_int_equal(mirror_init(&f->mirror, f->env, f->control, "test/", kinds, KINDS), 0);
    assert_int_equal(mirror_load(&f->mirror), 0);
    task_group_init(&f->tasks, f->env->sched);
    assert_int_equal(task_spawn(f->env->sched, &f->tasks, "follow", follow, &f->mirror), 0);
}

static void close_mirror(struct fixture *f)
{
    task_group_close(&f->tasks);
    mirror_done(&f->mirror);
}

struct run {
    void (*fn)(struct fixture *f);
};

static void run_task(struct env *env, void *arg)
{
    struct fixture f = { .env = env };
    struct error   err = { 0 };

    snprintf(f.dir, sizeof f.dir, "/tmp/mirror_test.XXXXXX");
    assert_non_null(mkdtemp(f.dir));
    arena_init(&f.arena, 64 * 1024 * 1024);
    assert_int_equal(control_open_embedded(env, f.dir, NULL, &f.control, &err), 0);
    open_mirror(&f);
    ((struct run *)arg)->fn(&f);
    close_mirror(&f);
    control_close(f.control);
    arena_done(&f.arena);
    test_remove_tree(f.dir);
}

static void run_in_loop(void **state)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 2, .node_id = 1 };
    assert_int_equal(kernel_main(&options, run_task, *state), 0);
}

static const Rs__IdentityProject *thing(struct fixture *f, const char *id)
{
    const struct mirror_record *record = mirror_get(&f->mirror, THING, id);
    return record ? MIRROR_MESSAGE(record, Rs__IdentityProject) : NULL;
}

static struct txn *txn(struct fixture *f)
{
    struct txn *t = arena_new(&f->arena, struct txn);
    assert_non_null(t);
    txn_begin(t, &f->mirror, &f->arena);
    return t;
}

static void create(struct fixture *f, const char *id, const char *owner, bool wants)
{
    Rs__IdentityProject record = RS__IDENTITY_PROJECT__INIT;
    struct txn         *t = txn(f);

    record.id = (char *)(uintptr_t)id;
    record.domain_id = (char *)(uintptr_t)owner;
    record.enabled = wants;
    txn_require(t, CONTROL_IF_MISSING, 0, "thing/%s", id);
    txn_put(t, &record.base, "thing/%s", id);
    assert_int_equal(txn_commit(t), 0);
}

/* --- The mirror. --- */

static void mirror__has_what_was_committed(struct fixture *f)
{
    create(f, "a", "x", false);
    create(f, "b", "y", false);
    create(f, "c", "x", false);
    assert_string_equal(thing(f, "b")->domain_id, "y");
    assert_null(thing(f, "d"));
    assert_null(mirror_get(&f->mirror, OTHER, "a"));
    int                         count = 0;
    const struct mirror_record *r = NULL;
    while ((r = mirror_owned(&f->mirror, THING, "x", r)) != NULL)
        count++;
    assert_int_equal(count, 2);

    close_mirror(f);   /* And another process reads the same. */
    open_mirror(f);
    assert_string_equal(thing(f, "c")->domain_id, "x");
    assert_int_equal(f->mirror.count, 3);
}

static void put_trust(struct fixture *f, const char *id, const char *project)
{
    Rs__IdentityTrust trust = RS__IDENTITY_TRUST__INIT;
    struct txn       *t = txn(f);

    trust.project_id = (char *)(uintptr_t)project;
    txn_set(t, TRUST, id, project ? &trust.base : NULL);
    assert_int_equal(txn_commit(t), 0);
}

static void mirror__counts_what_projects_have(struct fixture *f)
{
    put_trust(f, "a", "one");
    put_trust(f, "b", "one");
    put_trust(f, "c", "");
    assert_int_equal(mirror_count(&f->mirror, TRUST, "one"), 2);
    assert_int_equal(mirror_count(&f->mirror, OTHER, "one"), 0);
    put_trust(f, "b", "two");   /* It moves. */
    put_trust(f, "a", "one");   /* It is written anew. */
    assert_int_equal(mirror_count(&f->mirror, TRUST, "one"), 1);
    assert_int_equal(mirror_count(&f->mirror, TRUST, "two"), 1);
    put_trust(f, "a", NULL);
    assert_int_equal(mirror_count(&f->mirror, TRUST, "one"), 0);
    close_mirror(f);
    open_mirror(f);
    assert_int_equal(mirror_count(&f->mirror, TRUST, "two"), 1);
}

static void mirror__skips_what_it_does_not_know(struct fixture *f)
{
    uint64_t revision;

    assert_int_equal(control_put(f->control, SLICE("test/later/1"), SLICE("\xff\xff"), NULL), 0);
    assert_int_equal(control_put(f->control, SLICE("elsewhere"), SLICE("x"), NULL), 0);
    assert_int_equal(control_put(f->control, SLICE("test/later/2"), SLICE(""), &revision), 0);
    assert_int_equal(mirror_wait(&f->mirror, revision), 0);
    assert_int_equal(f->mirror.count, 0);
}

static void txn__refuses_what_changed_and_then_knows_it(struct fixture *f)
{
    create(f, "a", "x", false);
    const struct mirror_record *seen = mirror_get(&f->mirror, THING, "a");
    Rs__IdentityProject        *mine = record_copy(&f->arena, seen->message), other = *mine;
    struct txn                 *late = txn(f);
    uint8_t                     packed[256];

    mine->name = "mine";
    txn_replace(late, seen, &mine->base);
    other.name = "other";   /* Behind the mirror's back: another process. */
    size_t size = protobuf_c_message_pack(&other.base, packed);
    assert_int_equal(control_put(f->control, SLICE("test/thing/a"), slice_of(packed, size), NULL), 0);
    assert_int_equal(txn_commit(late), -E_CONDITION);
    assert_string_equal(thing(f, "a")->name, "other");

    struct txn *again = txn(f);
    txn_replace(again, mirror_get(&f->mirror, THING, "a"), &mine->base);
    assert_int_equal(txn_commit(again), 0);
    assert_string_equal(thing(f, "a")->name, "mine");

    late = txn(f);
    txn_replace(late, mirror_get(&f->mirror, THING, "a"), &mine->base);
    assert_int_equal(control_delete(f->control, SLICE("test/thing/a"), NULL), 0);
    assert_int_equal(txn_commit(late), -E_CONDITION);
    assert_null(thing(f, "a"));
}

static void txn__keeps_its_first_error(struct fixture *f)
{
    Rs__IdentityProject record = RS__IDENTITY_PROJECT__INIT;
    struct txn         *t = txn(f);
    char                name[MIRROR_KEY_MAX + 1];

    memset(name, 'x', MIRROR_KEY_MAX);
    name[MIRROR_KEY_MAX] = '\0';
    txn_put(t, &record.base, "thing/%s", name);
    txn_put(t, &record.base, "thing/ok");
    assert_int_equal(txn_commit(t), -E_LIMIT);
    assert_int_equal(f->mirror.count, 0);
}

/* --- Agents. --- */

struct worker {
    struct fixture *f;
    struct agent   *agent;
    int             failures, calls, now, most;
    bool            hangs;
    struct event    progress;
};

static bool wants(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return MIRROR_MESSAGE(record, Rs__IdentityProject)->enabled;
}

WAITS static int make(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct worker              *w = ctx;
    const struct mirror_record *record = mirror_find(&w->f->mirror, THING, key);
    int                         rc = 0;

    w->calls++;
    event_set(&w->progress);
    if (record == NULL)
        return 0;
    w->now++;
    w->most = w->now > w->most ? w->now : w->most;
    if (w->hangs)
        rc = task_sleep(3600 * NS_PER_S);
    else
        rc = task_yield();
    w->now--;
    if (rc)
        return rc;
    if (w->failures > 0) {
        w->failures--;
        return error_set(err, -E_UNAVAILABLE, "try %u", tries);
    }
    record = mirror_find(&w->f->mirror, THING, key);
    Rs__IdentityProject *done = record_copy(arena, record->message);
    struct txn          *t = arena_new(arena, struct txn);
    txn_begin(t, &w->f->mirror, arena);
    done->enabled = false;
    done->description = "done";
    agent_fence(w->agent, t);
    txn_replace(t, record, &done->base);
    return txn_commit(t);
}

static void start(struct fixture *f, struct worker *w, bool alone)
{
    struct agent_options options = { .mirror = &f->mirror, .name = "things", .kind = THING, .alone = alone, .at_once = 3,
                                     .wants = wants, .make = make, .ctx = w };
    w->f = f;
    assert_int_equal(agent_start(&options, &w->agent), 0);
}

static void until_done(struct fixture *f, const char *id)
{
    while (strcmp(thing(f, id)->description, "done") != 0)
        assert_int_equal(waitq_wait(&f->mirror.moved, env_now(f->env) + 20 * NS_PER_S), 0);
}

static void agent__makes_what_is_there_and_what_comes(struct fixture *f)
{
    struct worker w = { 0 };
    char          id[8];

    create(f, "first", "x", true);
    create(f, "idle", "x", false);
    start(f, &w, true);
    until_done(f, "first");
    for (int i = 0; i < 20; i++) {
        snprintf(id, sizeof id, "%d", i);
        create(f, id, "x", true);
    }
    for (int i = 0; i < 20; i++) {
        snprintf(id, sizeof id, "%d", i);
        until_done(f, id);
    }
    assert_int_equal(w.calls, 21);
    assert_in_range(w.most, 1, 3);
    assert_string_equal(thing(f, "idle")->description, "");
    agent_stop(w.agent);
}

static void agent__one_owner_holds_up_no_other(struct fixture *f)
{
    struct worker w = { .hangs = true };
    char          id[8];

    for (int i = 0; i < 10; i++) {
        snprintf(id, sizeof id, "%d", i);
        create(f, id, "x", true);
    }
    start(f, &w, true);
    while (w.now < 3) {
        event_clear(&w.progress);
        assert_int_equal(event_wait(&w.progress, env_now(f->env) + 20 * NS_PER_S), 0);
    }
    w.hangs = false;
    create(f, "a", "y", true);
    create(f, "b", "y", true);
    until_done(f, "a");
    until_done(f, "b");
    assert_int_equal(w.calls, 5);
    assert_int_equal(w.most, 4);
    agent_stop(w.agent);
}

static void agent__tries_again_later(struct fixture *f)
{
    struct worker w = { .failures = 2 };
    int64_t       began = env_now(f->env);

    create(f, "a", "x", true);
    start(f, &w, false);
    until_done(f, "a");
    assert_int_equal(w.calls, 3);
    assert_true(env_now(f->env) - began >= 3 * AGENT_RETRY_FIRST_MS * NS_PER_MS);   /* Once, and twice as long. */
    agent_stop(w.agent);
}

static void agent__of_an_earlier_life_is_followed_at_once(struct fixture *f)
{
    struct worker dead = { .hangs = true }, w = { 0 };

    create(f, "a", "x", true);
    start(f, &dead, true);
    assert_int_equal(event_wait(&dead.progress, TASK_FOREVER), 0);
    start(f, &w, true);   /* The same node: the first one cannot be alive any more. */
    until_done(f, "a");
    assert_true(agent_works(w.agent));
    agent_stop(w.agent);
    agent_stop(dead.agent);
}

static void agent__leaves_the_work_to_who_has_the_lock(struct fixture *f)
{
    struct worker w = { 0 };
    uint64_t      revision;

    assert_int_equal(control_put(f->control, SLICE("test/agent/things"), SLICE("2"), &revision), 0);
    create(f, "a", "x", true);
    start(f, &w, true);
    assert_int_equal(task_sleep(20 * NS_PER_MS), 0);
    assert_false(agent_works(w.agent));
    assert_int_equal(w.calls, 0);
    assert_int_equal(control_delete(f->control, SLICE("test/agent/things"), NULL), 0);   /* Its lease ran out. */
    until_done(f, "a");

    /* Somebody took the lock from us: nothing is reported any more. */
    w.failures = 0;
    assert_int_equal(control_put(f->control, SLICE("test/agent/things"), SLICE("2"), &revision), 0);
    create(f, "b", "x", true);
    w.progress.set = false;
    assert_int_equal(event_wait(&w.progress, TASK_FOREVER), 0);
    assert_int_equal(task_sleep(20 * NS_PER_MS), 0);
    assert_string_equal(thing(f, "b")->description, "");
    agent_stop(w.agent);
}

static void agent__with_stale_records_does_nothing_and_gives_its_lock_back(struct fixture *f)
{
    struct worker         w = { 0 };
    struct control_watch *watch;
    struct control_change change;

    create(f, "a", "x", true);
    task_group_close(&f->tasks);   /* The mirror misses that the last holder has finished with the thing. */
    task_group_init(&f->tasks, f->env->sched);
    assert_int_equal(control_delete(f->control, SLICE("test/thing/a"), NULL), 0);
    assert_int_equal(control_watch(f->control, SLICE("test/agent/things"), f->mirror.revision, &watch), 0);
    start(f, &w, true);
    for (int released = 0; released < 2; released++) {
        assert_int_equal(control_watch_next(watch, env_now(f->env) + 20 * NS_PER_S, &change), 0);
        assert_int_equal(change.deleted, released);
        assert_int_equal(task_sleep(20 * NS_PER_MS), 0);
        assert_false(agent_works(w.agent));
        assert_int_equal(w.calls, 0);
    }
    control_watch_free(watch);

    assert_int_equal(task_spawn(f->env->sched, &f->tasks, "follow", follow, &f->mirror), 0);
    create(f, "b", "x", true);
    until_done(f, "b");
    assert_int_equal(w.calls, 1);
    agent_stop(w.agent);
}

static const struct control_ops *real_ops;
static uint32_t                  lock_watches;

static int counted_watch(struct control *control, struct slice prefix, uint64_t after, struct control_watch **ret_watch)
{
    lock_watches += slice_equal(prefix, SLICE("test/agent/things"));
    return real_ops->watch(control, prefix, after, ret_watch);
}

static void agent__waits_for_the_lock_on_one_watch(struct fixture *f)
{
    static struct control_ops ops;
    struct worker             w = { 0 };

    real_ops = f->control->ops;
    ops = *real_ops;
    ops.watch = counted_watch;
    f->control->ops = &ops;
    assert_int_equal(control_put(f->control, SLICE("test/agent/things"), SLICE("2"), NULL), 0);
    create(f, "a", "x", true);
    start(f, &w, true);
    assert_int_equal(task_sleep((AGENT_KEEP_MS + 200) * NS_PER_MS), 0);
    assert_int_equal(lock_watches, 1);
    assert_int_equal(control_delete(f->control, SLICE("test/agent/things"), NULL), 0);
    until_done(f, "a");
    agent_stop(w.agent);
}

static void lock__shared_ones_have_one_lease_and_go_one_by_one(struct fixture *f)
{
    struct control_lock  a = { .env = f->env, .control = f->control, .seconds = 600, .shared = true }, b = a;
    struct control_entry entry;

    assert_int_equal(control_lock_take(&a, SLICE("a")), 0);
    assert_int_equal(control_lock_take(&b, SLICE("b")), 0);
    assert_int_equal(a.lease, b.lease);
    control_lock_release(&a, SLICE("a"));
    assert_int_equal(control_get(f->control, SLICE("a"), &f->arena, &entry), -ENOENT);
    assert_int_equal(control_get(f->control, SLICE("b"), &f->arena, &entry), 0);
    assert_true(control_lock_keep(&b, 0));

    /* The end of the lease ends every lock that has it, also after another lock has begun a new lease. */
    assert_int_equal(control_lock_take(&a, SLICE("a")), 0);
    assert_int_equal(control_lease_revoke(f->control, a.lease), 0);
    assert_false(control_lock_keep(&a, 0));
    assert_int_equal(control_lock_take(&a, SLICE("a")), 0);
    assert_true(control_lock_keep(&a, 0));
    assert_false(control_lock_keep(&b, 0));

    /* A late release leaves the next holder's key. */
    assert_int_equal(control_put(f->control, SLICE("b"), SLICE("2"), NULL), 0);
    control_lock_release(&b, SLICE("b"));
    assert_int_equal(control_get(f->control, SLICE("b"), &f->arena, &entry), 0);
}

static void lock__is_refused_to_others_and_taken_over_by_a_later_process(struct fixture *f)
{
    struct control_lock  earlier = { .env = f->env, .control = f->control, .seconds = 600 }, later = earlier;
    struct control_entry entry;

    assert_int_equal(control_put(f->control, SLICE("lock"), SLICE("4000000"), NULL), 0);
    assert_int_equal(control_lock_take(&earlier, SLICE("lock")), -E_CONDITION);
    assert_int_equal(earlier.fence, 0);
    assert_int_equal(control_delete(f->control, SLICE("lock"), NULL), 0);

    assert_int_equal(control_lock_take(&earlier, SLICE("lock")), 0);
    assert_int_equal(control_lock_take(&later, SLICE("lock")), 0);
    assert_int_not_equal(later.fence, earlier.fence);
    control_lock_release(&earlier, SLICE("lock"));
    assert_int_equal(control_get(f->control, SLICE("lock"), &f->arena, &entry), 0);
    assert_int_equal(entry.mod_revision, later.fence);
    control_lock_release(&later, SLICE("lock"));
    assert_int_equal(control_get(f->control, SLICE("lock"), &f->arena, &entry), -ENOENT);
}

static void txn__that_deletes_nothing_is_no_unknown_outcome(struct fixture *f)
{
    create(f, "a", "x", false);
    for (int again = 0; again < 2; again++) {
        assert_int_equal(control_put(f->control, SLICE("elsewhere"), SLICE("1"), NULL), 0);
        struct txn *t = txn(f);
        txn_drop(t, CONTROL_DELETE, "other/none");
        txn_drop(t, CONTROL_DELETE_PREFIX, "thing/");
        assert_int_equal(txn_commit(t), 0);
        assert_null(thing(f, "a"));
    }
}

#define TEST(test) { #test, run_in_loop, NULL, NULL, &(struct run) { test } }

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(mirror__has_what_was_committed),
        TEST(mirror__counts_what_projects_have),
        TEST(mirror__skips_what_it_does_not_know),
        TEST(txn__refuses_what_changed_and_then_knows_it),
        TEST(txn__keeps_its_first_error),
        TEST(txn__that_deletes_nothing_is_no_unknown_outcome),
        TEST(agent__makes_what_is_there_and_what_comes),
        TEST(agent__tries_again_later),
        TEST(agent__one_owner_holds_up_no_other),
        TEST(agent__of_an_earlier_life_is_followed_at_once),
        TEST(agent__leaves_the_work_to_who_has_the_lock),
        TEST(agent__with_stale_records_does_nothing_and_gives_its_lock_back),
        TEST(agent__waits_for_the_lock_on_one_watch),
        TEST(lock__shared_ones_have_one_lease_and_go_one_by_one),
        TEST(lock__is_refused_to_others_and_taken_over_by_a_later_process),
    };

    log_set_debug("");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
