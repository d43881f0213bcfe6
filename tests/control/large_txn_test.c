/* tests/control/large_txn_test.c - large transactions are all or nothing, wherever their process dies.
 *
 * On the embedded store, the same over RPC, and an etcd with its default limits. */
#include <stdio.h>

#include "base/log.h"
#include "control/txn.h"
#include "proto/identity.pb-c.h"
#include "tests/lib/compare.h"
#include "tests/lib/control_face.h"
#include "tests/lib/test.h"

enum { THING, KINDS };
static const struct mirror_kind kinds[KINDS] = {
    [THING] = {"thing/", &rs__identity_role__descriptor, NULL, NULL}};

/* --- Records and mirrors. --- */

struct copy {
    struct mirror mirror;
    struct task_group tasks;
};

static void follow(void *arg)
{
    mirror_follow(arg);
}

static void copy_open(struct control_face *f, struct copy *c, const char *scope)
{
    assert_int_equal(mirror_init(&c->mirror, f->env, f->control, scope, kinds, KINDS), 0);
    assert_int_equal(mirror_load(&c->mirror), 0);
    task_group_init(&c->tasks, f->env->sched);
    assert_int_equal(task_spawn(f->env->sched, &c->tasks, "follow", follow, &c->mirror), 0);
}

static void copy_close(struct copy *c)
{
    task_group_close(&c->tasks);
    mirror_done(&c->mirror);
}

static void put_thing(struct txn *txn, const char *group, int number, char *name)
{
    Rs__IdentityRole thing = RS__IDENTITY_ROLE__INIT;

    thing.name = name;
    txn_require(txn, CONTROL_IF_MISSING, 0, "thing/%s/%d", group, number);
    txn_put(txn, &thing.base, "thing/%s/%d", group, number);
}

static void put_things(struct txn *txn, const char *group, int count)
{
    for (int i = 0; i < count; i++)
        put_thing(txn, group, i, "small");
}

static int commit_through(struct control *control, const struct txn *txn, const char *also)
{
    const struct large_txn large = {
        {txn->mirror->prefix, also}, also ? 2 : 1, txn->compare, txn->compares, txn->op, txn->ops, NULL};
    uint64_t revision;
    uint32_t failed;

    assert_int_equal(txn->rc, 0);
    return large_txn_commit(control, &large, &revision, &failed);
}

static uint32_t count_keys(struct control_face *f, const char *prefix)
{
    struct control_entry *entries;
    struct arena arena;
    uint64_t revision;
    uint32_t count;

    arena_init(&arena, 16 * (size_t)ARENA_LIMIT_DEFAULT);
    assert_int_equal(control_prefix(f->control, slice_str(prefix), &arena, &entries, &count, &revision), 0);
    arena_done(&arena);
    return count;
}

/* 0: it is not locked. */
static uint64_t lock_revision(struct control_face *f, const char *scope)
{
    struct control_entry entry = {0};
    int rc = control_get(f->control, slice_str(arena_printf(&f->arena, "%s" LARGE_TXN_LOCK, scope)),
                         &f->arena, &entry);

    assert_true(rc == 0 || rc == -ENOENT);
    return entry.mod_revision;
}

/* One small change: the mirror has everything before it afterwards. */
static void catch_up(struct control_face *f, struct mirror *mirror)
{
    Rs__IdentityRole thing = RS__IDENTITY_ROLE__INIT;
    struct txn txn;

    txn_begin(&txn, mirror, &f->arena);
    txn_put(&txn, &thing.base, "unknown-kind");
    assert_int_equal(txn_commit(&txn), 0);
}

/* --- Crashes. --- */

enum { OLD = CONTROL_DELETE_MAX + 8, NEW = 140, BIG = 2, BIG_BYTES = 300 * 1024 };

/* Many conditions, more operations and bytes than fit, a prefix with too many keys, and a second scope. */
static void put_change(struct control_face *f, struct txn *txn, struct mirror *mirror)
{
    char *big = arena_alloc(&f->arena, BIG_BYTES + 1);

    memset(big, 'x', BIG_BYTES);
    txn_begin(txn, mirror, &f->arena);
    put_things(txn, "new", NEW);
    txn_drop(txn, CONTROL_DELETE_PREFIX, "thing/old/");
    for (int i = 0; i < BIG; i++)
        put_thing(txn, "new", NEW + i, big);
    txn_drop_foreign(txn, SLICE("other/mark"));
}

static void reset(struct control_face *f, struct mirror *mirror)
{
    struct txn txn;

    txn_begin(&txn, mirror, &f->arena);
    txn_drop(&txn, CONTROL_DELETE_PREFIX, "thing/new/");
    put_things(&txn, "old", OLD);
    assert_int_equal(txn_commit(&txn), 0);
    assert_int_equal(control_put(f->control, SLICE("other/mark"), SLICE("1"), NULL), 0);
}

static void expect_whole(struct mortal *m)
{
    const struct mirror *mirror = m->ctx;
    assert_true(mirror->count == OLD || mirror->count == NEW + BIG);
}

/* Successors die, too, after one step each. They come from the second scope. */
static void recover_in_relays(struct control_face *f, struct mirror *mirror)
{
    for (uint64_t revision; (revision = lock_revision(f, "other/")) != 0;) {
        struct mortal successor = mortal_of(f, 1, true);
        successor.between = expect_whole;
        successor.ctx = mirror;
        int rc = large_txn_recover(&successor.base, "other/", revision);
        assert_int_equal(rc, successor.dead ? -E_UNSURE : 0);
    }
}

static void crash__at_every_step_leaves_all_or_nothing(struct control_face *f)
{
    int rolled_back = 0, rolled_forward = 0;
    bool done = true, survived = false;
    struct copy copy;
    struct txn txn;

    copy_open(f, &copy, "test/");
    put_change(f, &txn, &copy.mirror);
    for (int point = 0; !survived; point++) {
        struct mortal owner = mortal_of(f, point / 2, point % 2);
        owner.between = expect_whole;
        owner.ctx = &copy.mirror;
        if (done)
            reset(f, &copy.mirror);
        int rc = commit_through(&owner.base, &txn, "other/");
        survived = !owner.dead;
        recover_in_relays(f, &copy.mirror);
        catch_up(f, &copy.mirror);

        done = count_keys(f, "other/mark") == 0;
        assert_true(rc == -E_UNSURE || (rc == 0) == done);
        assert_int_equal(count_keys(f, "test/thing/old/"), done ? 0 : OLD);
        assert_int_equal(count_keys(f, "test/thing/new/"), done ? NEW + BIG : 0);
        assert_int_equal(copy.mirror.count, done ? NEW + BIG : OLD);
        assert_int_equal(count_keys(f, "test/" LARGE_TXN_KEYS) + count_keys(f, "other/" LARGE_TXN_KEYS), 0);
        rolled_back += !done;
        rolled_forward += done && !survived;
    }
    assert_true(done);
    assert_compare(rolled_back, >=, 3);
    assert_compare(rolled_forward, >=, 10);
    copy_close(&copy);
}

/* Nobody asks for it here: a mirror that loads, and a writer that waits, each end what stalled. */
static void crash__is_repaired_by_whoever_comes_next(struct control_face *f)
{
    struct mirror staged, applied;
    struct mortal owner;
    struct txn txn;

    assert_int_equal(mirror_init(&staged, f->env, f->control, "staged/", kinds, KINDS), 0);
    owner = mortal_of(f, 1, false);
    txn_begin(&txn, &staged, &f->arena);
    put_things(&txn, "new", 300);
    assert_int_equal(commit_through(&owner.base, &txn, NULL), -E_UNAVAILABLE);
    txn_begin(&txn, &staged, &f->arena);
    put_things(&txn, "new", 1);
    assert_int_equal(commit_through(f->control, &txn, NULL), 0);
    assert_int_equal(count_keys(f, "staged/"), 1);
    mirror_done(&staged);

    assert_int_equal(mirror_init(&applied, f->env, f->control, "applied/", kinds, KINDS), 0);
    owner = mortal_of(f, 4, false);
    txn_begin(&txn, &applied, &f->arena);
    put_things(&txn, "new", 300);
    assert_int_equal(commit_through(&owner.base, &txn, NULL), 0);
    assert_in_range(count_keys(f, "applied/thing/"), 1, 299);
    assert_int_equal(mirror_load(&applied), 0);
    assert_int_equal(applied.count, 300);
    mirror_done(&applied);
}

/* --- Others at the same time. --- */

static void take_over_once(struct mortal *m)
{
    struct control_face *f = m->ctx;
    uint64_t revision = lock_revision(f, "test/");

    if (m->txns_left == 1000 && revision)
        assert_int_equal(large_txn_recover(f->control, "test/", revision), 0);
}

static void owner__survives_being_taken_for_dead(struct control_face *f)
{
    struct copy copy;
    struct txn txn;

    copy_open(f, &copy, "test/");
    for (int step = 1; step <= 6; step++) {
        struct mortal owner = mortal_of(f, 1000 + step, false);
        owner.between = take_over_once;
        owner.ctx = f;
        txn_begin(&txn, &copy.mirror, &f->arena);
        put_things(&txn, arena_printf(&f->arena, "%d", step), 300);
        assert_int_equal(commit_through(&owner.base, &txn, NULL), 0);
        assert_int_equal(count_keys(f, "test/"), 300 * step);
    }
    copy_close(&copy);
}

static void condition__that_fails_late_changes_nothing(struct control_face *f)
{
    struct copy copy;
    struct txn txn;

    copy_open(f, &copy, "test/");
    txn_begin(&txn, &copy.mirror, &f->arena);
    put_thing(&txn, "new", 299, "first");
    assert_int_equal(txn_commit(&txn), 0);
    txn_begin(&txn, &copy.mirror, &f->arena);
    put_things(&txn, "new", 300);
    assert_int_equal(txn_commit(&txn), -E_CONDITION);
    assert_int_equal(count_keys(f, "test/"), 1);
    copy_close(&copy);
}

struct writer {
    struct mirror *mirror;
    int number, extra; /* Records that it makes beside counting. */
    int tries;
};

static void count_up(void *arg)
{
    struct writer *w = arg;
    struct arena arena;
    char group[16];
    int rc = -E_CONDITION;

    snprintf(group, sizeof group, "%d", w->number);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (; rc == -E_CONDITION && w->tries < TXN_TRIES_MAX; w->tries++) {
        struct txn txn;
        txn_begin(&txn, w->mirror, &arena);
        put_things(&txn, group, w->extra);
        Rs__IdentityRole *counter = txn_edit(&txn, THING, "counter/0");
        counter->name = arena_printf(&arena, "%s+", counter->name);
        txn_set(&txn, THING, "counter/0", &counter->base);
        rc = txn_commit(&txn);
    }
    arena_done(&arena);
    assert_int_equal(rc, 0);
}

static int race(struct control_face *f, int processes, int extra)
{
    enum { WRITERS = 50 };
    struct writer writers[WRITERS];
    struct task_group tasks;
    struct copy copy[2];
    struct txn txn;
    int tries = 0;

    copy_open(f, &copy[0], "test/");
    txn_begin(&txn, &copy[0].mirror, &f->arena);
    put_thing(&txn, "counter", 0, "");
    assert_int_equal(txn_commit(&txn), 0);
    copy_open(f, &copy[1], "test/");
    task_group_init(&tasks, f->env->sched);
    for (int i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){&copy[i % processes].mirror, i, i % 7 == 3 ? extra : 0, 0};
        assert_int_equal(task_spawn(f->env->sched, &tasks, "writer", count_up, &writers[i]), 0);
    }
    assert_int_equal(task_group_wait(&tasks, TASK_FOREVER), 0);
    catch_up(f, &copy[0].mirror);
    const struct mirror_record *counter = mirror_get(&copy[0].mirror, THING, "counter/0");
    assert_int_equal(strlen(MIRROR_MESSAGE(counter, Rs__IdentityRole)->name), WRITERS);
    assert_int_equal(copy[0].mirror.count, 1 + 7 * extra);
    copy_close(&copy[0]);
    copy_close(&copy[1]);
    for (int i = 0; i < WRITERS; i++)
        tries += writers[i].tries;
    return tries;
}

static void writers__of_one_process_queue(struct control_face *f)
{
    assert_in_range(race(f, 1, 0), 50, 100);
}

static void writers__large_and_small_lose_no_update(struct control_face *f)
{
    race(f, 2, 200);
}

static void reservation__is_used_released_or_lost(struct control_face *f)
{
    struct large_reservation reservation;
    struct copy copy;
    struct txn txn;

    copy_open(f, &copy, "test/");
    txn_reserve(&copy.mirror, &reservation);
    assert_compare(lock_revision(f, "test/"), !=, 0);
    large_txn_release(f->control, "test/", &reservation);
    assert_int_equal(lock_revision(f, "test/"), 0);
    for (int lost = 0; lost < 2; lost++) {
        txn_reserve(&copy.mirror, &reservation);
        if (lost)
            assert_int_equal(large_txn_recover(f->control, "test/", lock_revision(f, "test/")), 0);
        txn_begin(&txn, &copy.mirror, &f->arena);
        txn.reservation = &reservation;
        put_things(&txn, lost ? "lost" : "used", 200);
        assert_int_equal(txn_commit(&txn), 0);
        assert_int_equal(count_keys(f, "test/"), 200 * (lost + 1));
    }
    copy_close(&copy);
}

/* --- Limits. --- */

static void limits__are_named(struct control_face *f)
{
    char *big = arena_alloc(&f->arena, CONTROL_VALUE_MAX + 1);
    struct copy copy;
    struct txn txn;

    copy_open(f, &copy, "test/");
    memset(big, 'x', CONTROL_VALUE_MAX);
    txn_begin(&txn, &copy.mirror, &f->arena);
    put_thing(&txn, "big", 0, big);
    assert_int_equal(txn_commit(&txn), -E_LIMIT);
    assert_non_null(strstr(txn.limit, "512 KiB"));
    copy_close(&copy);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTROL_FACE_TESTS(crash__at_every_step_leaves_all_or_nothing),
        CONTROL_FACE_TEST(crash__is_repaired_by_whoever_comes_next, CONTROL_FACE_REMOTE),
        CONTROL_FACE_TEST(owner__survives_being_taken_for_dead, CONTROL_FACE_EMBEDDED),
        CONTROL_FACE_TEST(condition__that_fails_late_changes_nothing, CONTROL_FACE_EMBEDDED),
        CONTROL_FACE_TEST(writers__of_one_process_queue, CONTROL_FACE_EMBEDDED),
        CONTROL_FACE_TESTS(writers__large_and_small_lose_no_update),
        CONTROL_FACE_TEST(reservation__is_used_released_or_lost, CONTROL_FACE_EMBEDDED),
        CONTROL_FACE_TEST(limits__are_named, CONTROL_FACE_EMBEDDED),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
