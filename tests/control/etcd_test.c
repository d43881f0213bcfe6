/* tests/control/etcd_test.c - a store in three members of etcd that talk mutual TLS, while members die, stand still and compact.
 *
 * What store_test.c asks of every store is asked of one member there. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/counter.h"
#include "base/env_kernel.h"
#include "base/log.h"
#include "base/rng.h"
#include "control/etcd.h"
#include "control/store.h"
#include "tests/lib/etcd.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

struct fixture {
    struct env      *env;
    struct test_etcd etcd;
    struct control  *control;
    struct arena     arena;
};

static void shell(const char *directory, const char *command)
{
    char line[1024];

    snprintf(line, sizeof line, "cd %s && (%s) >>shell.log 2>&1", directory, command);
    assert_int_equal(system(line), 0);
}

static void make_certificates(const char *directory)
{
    shell(directory, "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=ca -keyout ca-key.pem -out ca.pem; "
                     "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=other -keyout other-key.pem -out other.pem");
    shell(directory, "echo subjectAltName=IP:127.0.0.1 >names; openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node -keyout "
                     "node-key.pem -out node.csr && openssl x509 -req -in node.csr -CA ca.pem -CAkey ca-key.pem -CAcreateserial -days 2 -extfile names -out node.pem");
}

static int open_store(struct fixture *f, const char *members, const char *ca, struct control **ret, struct error *err)
{
    char                ca_file[128], cert[128], key[128];
    struct control_etcd options = { .members = members, .ca_file = ca_file, .cert_file = cert, .key_file = key };

    snprintf(ca_file, sizeof ca_file, "%s/%s", f->etcd.dir, ca);
    snprintf(cert, sizeof cert, "%s/node.pem", f->etcd.dir);
    snprintf(key, sizeof key, "%s/node-key.pem", f->etcd.dir);
    return control_open_etcd(f->env, &options, ret, err);
}

static void run_task(struct env *env, void *arg)
{
    void         (*test)(struct fixture *f);
    struct fixture f = { .env = env, .etcd = { .tls = true, .members = 3 } };
    struct error   err;

    memcpy(&test, arg, sizeof test);
    snprintf(f.etcd.dir, sizeof f.etcd.dir, "/tmp/etcd_test.XXXXXX");
    assert_non_null(mkdtemp(f.etcd.dir));
    make_certificates(f.etcd.dir);
    test_etcd_start_all(&f.etcd);
    arena_init(&f.arena, 64 * 1024 * 1024);
    assert_int_equal(open_store(&f, f.etcd.urls, "ca.pem", &f.control, &err), 0);
    test(&f);
    control_close(f.control);
    test_etcd_kill_all(&f.etcd);
    arena_done(&f.arena);
    test_remove_tree(f.etcd.dir);
}

static void run_in_loop(void **state)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 2, .node_id = 1 };

    if (test_etcd_missing())
        skip();   /* Package etcd-server. */
    assert_int_equal(kernel_main(&options, run_task, *state), 0);
}

static int64_t in_ms(struct fixture *f, int64_t ms) { return env_now(f->env) + ms * NS_PER_MS; }

/* --- Members that die. --- */

/* By compare and swap: a step that ran twice would fail its own condition. */
static void count_up(struct fixture *f, uint32_t from, uint32_t to)
{
    for (uint32_t n = from; n < to; n++) {
        char old[16], text[16];
        snprintf(old, sizeof old, "%u", n);
        snprintf(text, sizeof text, "%u", n + 1);
        struct control_compare same = { .kind = n ? CONTROL_IF_VALUE : CONTROL_IF_MISSING, .key = SLICE("n"), .value = slice_str(old) };
        struct control_op      op = { .kind = CONTROL_PUT, .key = SLICE("n"), .value = slice_str(text) };
        assert_int_equal(control_txn(f->control, &same, 1, &op, 1, NULL, NULL), 0);
    }
}

static void members__each_may_die_and_come_back(struct fixture *f)
{
    struct control_watch *w;
    struct control_change change;

    assert_int_equal(control_watch(f->control, SLICE("n"), 0, &w), 0);
    count_up(f, 0, 5);
    for (uint32_t i = 0; i < 3; i++) {
        test_etcd_kill(&f->etcd, i);
        count_up(f, 5 + i * 10, 10 + i * 10);
        test_etcd_start(&f->etcd, i);
        count_up(f, 10 + i * 10, 15 + i * 10);
    }
    /* The watch moved from member to member, and missed nothing. */
    for (int i = 1; i <= 35; i++) {
        char text[16];
        snprintf(text, sizeof text, "%d", i);
        assert_int_equal(control_watch_next(w, in_ms(f, 30000), &change), 0);
        assert_true(slice_equal(change.entry.value, slice_str(text)));
        assert_int_equal(change.entry.version, i);
    }
    control_watch_free(w);
}

static uint32_t leader(struct fixture *f)
{
    for (int64_t deadline = in_ms(f, 30000); env_now(f->env) < deadline; task_sleep(50 * NS_PER_MS))
        for (uint32_t i = 0; i < f->etcd.members; i++) {
            char command[512];
            snprintf(command, sizeof command, "cd %s && ETCDCTL_API=3 etcdctl --endpoints=https://127.0.0.1:%u --cacert=ca.pem --cert=node.pem "
                     "--key=node-key.pem endpoint status 2>>shell.log | cut -d, -f5 | grep -q true", f->etcd.dir, f->etcd.client_port[i]);
            if (system(command) == 0)
                return i;
        }
    fail_msg("no leader");
    return 0;
}

/* A follower hands the write to the dead leader, and never hears of it again. */
static void leader__may_die_under_a_write(struct fixture *f)
{
    struct control_entry entry;

    count_up(f, 0, 1);
    for (uint32_t n = 1; n <= 2; n++) {
        uint32_t gone = leader(f);
        test_etcd_kill(&f->etcd, gone);
        count_up(f, n, n + 1);
        test_etcd_start(&f->etcd, gone);
    }
    assert_int_equal(control_get(f->control, SLICE("n"), &f->arena, &entry), 0);
    assert_int_equal(entry.version, 3);
}

static void members__one_that_stands_still_is_left(struct fixture *f)
{
    struct control_watch *w[3];
    struct control_change change;

    count_up(f, 0, 1);
    for (int i = 0; i < 3; i++) {   /* Each begins with the member that answered last. */
        assert_int_equal(control_watch(f->control, SLICE("n"), 0, &w[i]), 0);
        assert_int_equal(control_watch_next(w[i], in_ms(f, 10000), &change), 0);
    }
    struct etcd *e = (struct etcd *)f->control;
    uint32_t     used = e->preferred;
    int64_t      left = counter_value("control_members_left");
    kill(f->etcd.pid[used], SIGSTOP);
    for (int64_t deadline = in_ms(f, 40000); e->preferred == used || etcd_watch_uses(e, used); task_sleep(20 * NS_PER_MS))
        assert_true(env_now(f->env) < deadline);   /* No call has to fail first. */
    assert_true(counter_value("control_members_left") > left);
    count_up(f, 1, 3);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(control_watch_next(w[i], in_ms(f, 40000), &change), 0);
        assert_int_equal(change.entry.version, 2);
        control_watch_free(w[i]);
    }
    /* While no other does better, a slow one is kept. */
    for (int i = 0; i < 3; i++)
        kill(f->etcd.pid[i], SIGSTOP);
    task_sleep(700 * NS_PER_MS);   /* Their last answers count for a while. */
    left = counter_value("control_members_left");
    task_sleep(1500 * NS_PER_MS);
    assert_int_equal(counter_value("control_members_left"), left);
}

static void majority__without_one_nothing_is_acknowledged(struct fixture *f)
{
    struct control_entry entry;

    count_up(f, 0, 2);
    test_etcd_kill(&f->etcd, 0);
    test_etcd_kill(&f->etcd, 1);
    int rc = control_put(f->control, SLICE("n"), SLICE("lost?"), NULL);
    assert_true(rc == -E_UNSURE || rc == -E_UNAVAILABLE);
    assert_int_equal(control_get(f->control, SLICE("n"), &f->arena, &entry), -E_UNAVAILABLE);   /* Reads are no older than the last write. */
    test_etcd_start(&f->etcd, 0);
    do
        rc = control_get(f->control, SLICE("n"), &f->arena, &entry);
    while (rc == -E_UNAVAILABLE);
    assert_int_equal(rc, 0);
}

/* --- History. --- */

static void compaction__is_reported_to_who_is_behind(struct fixture *f)
{
    struct control_watch *behind, *current;
    struct control_change change;
    struct control_entry  entry;
    char                  command[512];

    count_up(f, 0, 5);
    assert_int_equal(control_get(f->control, SLICE("n"), &f->arena, &entry), 0);
    snprintf(command, sizeof command, "ETCDCTL_API=3 etcdctl --endpoints=https://127.0.0.1:%u --cacert=ca.pem --cert=node.pem --key=node-key.pem compact %llu",
             f->etcd.client_port[0], (unsigned long long)entry.mod_revision);
    shell(f->etcd.dir, command);
    assert_int_equal(control_watch(f->control, SLICE("n"), 0, &behind), 0);
    assert_int_equal(control_watch_next(behind, in_ms(f, 30000), &change), -E_COMPACTED);
    assert_int_equal(control_watch(f->control, SLICE("n"), entry.mod_revision, &current), 0);
    count_up(f, 5, 6);
    assert_int_equal(control_watch_next(current, in_ms(f, 30000), &change), 0);
    assert_int_equal(change.entry.version, 6);
    control_watch_free(behind);
    control_watch_free(current);
    assert_int_equal(control_watch(f->control, SLICE("n"), entry.mod_revision + 1000, &current), 0);   /* Another store's position. */
    assert_int_equal(control_watch_next(current, in_ms(f, 30000), &change), -E_COMPACTED);
    control_watch_free(current);
}

static void expect_version(struct fixture *f, struct control_watch *watch, uint64_t version)
{
    struct control_change change;

    assert_int_equal(control_watch_next(watch, in_ms(f, 30000), &change), 0);
    assert_int_equal(change.entry.version, version);
    assert_true(change.last);
}

/* A connection each would make the loss of a member a storm of handshakes on the others. */
static void watches__share_one_connection_unless_they_are_behind(struct fixture *f)
{
    enum { WATCHES = 40, VALUE_BYTES = CONTROL_VALUE_MAX / 2, FLOOD = CONTROL_WATCH_BYTES_MAX / VALUE_BYTES + 2 };
    struct etcd          *e = (struct etcd *)f->control;
    struct control_watch *watch[WATCHES];
    struct slice          large = slice_of(memset(arena_alloc(&f->arena, VALUE_BYTES), 'x', VALUE_BYTES), VALUE_BYTES);
    uint64_t              revision;
    int64_t               streams = counter_value("control_watch_streams");

    assert_int_equal(control_put(f->control, SLICE("other"), SLICE(""), &revision), 0);
    count_up(f, 0, 1);
    for (int i = 0; i < WATCHES; i++) {
        assert_int_equal(control_watch(f->control, SLICE("n"), revision, &watch[i]), 0);
        expect_version(f, watch[i], 1);
    }
    test_etcd_kill(&f->etcd, e->preferred);
    count_up(f, 1, 2);
    for (int i = 0; i < WATCHES; i++)
        expect_version(f, watch[i], 2);
    assert_int_equal(counter_value("control_watch_streams"), streams);

    count_up(f, 2, 3);
    for (int i = 0; i < FLOOD; i++)
        assert_int_equal(control_put(f->control, SLICE("other"), large, NULL), 0);
    count_up(f, 3, 4);
    expect_version(f, watch[0], 3);
    expect_version(f, watch[0], 4);
    streams = counter_value("control_watch_streams");
    expect_version(f, watch[1], 3);   /* It is no longer in memory. */
    expect_version(f, watch[1], 4);
    assert_int_equal(counter_value("control_watch_streams"), streams + 1);
    count_up(f, 4, 5);
    for (int i = 0; i < 2; i++)
        expect_version(f, watch[i], 5);
    assert_int_equal(counter_value("control_watch_streams"), streams + 1);
    for (int i = 0; i < WATCHES; i++)
        control_watch_free(watch[i]);
}

/* The probes come at every tick, instead of every second. */
WAITS static void await_home(struct fixture *f, uint32_t home)
{
    struct etcd *e = (struct etcd *)f->control;

    for (int64_t deadline = in_ms(f, 60000); e->preferred != home; task_sleep(20 * NS_PER_MS)) {
        assert_true(env_now(f->env) < deadline);
        if (!e->home.probing)
            e->home.probed = 0;
    }
}

static void home__is_used_whenever_it_answers(struct fixture *f)
{
    struct etcd          *e = (struct etcd *)f->control;
    struct control_watch *watch;

    assert_int_equal(control_watch(f->control, SLICE("n"), 0, &watch), 0);
    count_up(f, 0, 1);
    expect_version(f, watch, 1);
    uint32_t first = e->preferred, home = (first + 1) % 3;
    control_etcd_prefer(f->control, e->member[home].text);
    await_home(f, home);
    assert_false(etcd_watch_uses(e, first));
    count_up(f, 1, 2);
    expect_version(f, watch, 2);

    test_etcd_kill(&f->etcd, home);
    count_up(f, 2, 3);
    expect_version(f, watch, 3);
    assert_int_not_equal(e->preferred, home);
    test_etcd_start(&f->etcd, home);
    await_home(f, home);
    count_up(f, 3, 4);
    expect_version(f, watch, 4);
    control_watch_free(watch);
}

struct polled {
    struct fixture *f;
    uint64_t        version;   /* Of "n". */
    uint32_t        count;     /* Of the keys below "p/". */
};

WAITS static int poll_keys(void *arg)
{
    struct polled       *p = arg;
    struct control_entry entry = { 0 }, *entries;
    uint64_t             revision;
    int                  rc = control_get(p->f->control, SLICE("n"), &p->f->arena, &entry);

    p->version = entry.version;
    return rc ? rc : control_prefix(p->f->control, SLICE("p/"), &p->f->arena, &entries, &p->count, &revision);
}

/* Returns how many of the two reads were answered from memory. */
WAITS static int64_t expect_polled(struct fixture *f, uint64_t version, uint32_t count)
{
    struct polled p = { .f = f };
    int64_t       saved = counter_value("control_polls_saved");

    assert_int_equal(control_poll(f->control, poll_keys, &p), 0);
    assert_int_equal(p.version, version);
    assert_int_equal(p.count, count);
    return counter_value("control_polls_saved") - saved;
}

/* Until the feed has a change that this process has just made. */
WAITS static void catch_up(struct fixture *f, struct control_watch *watch)
{
    struct control_change change;

    assert_int_equal(control_put(f->control, SLICE("p0"), SLICE(""), NULL), 0);   /* The first key behind "p/". */
    assert_int_equal(control_watch_next(watch, in_ms(f, 30000), &change), 0);
}

static void poll__is_answered_from_memory_while_nothing_changes(struct fixture *f)
{
    struct control_watch *watch;
    struct control       *other;
    struct error          err;
    uint64_t              revision;

    count_up(f, 0, 1);
    assert_int_equal(open_store(f, f->etcd.urls, "ca.pem", &other, &err), 0);
    assert_int_equal(control_put(other, SLICE("p/a"), SLICE(""), &revision), 0);
    assert_int_equal(control_watch(f->control, SLICE("p0"), revision, &watch), 0);
    catch_up(f, watch);
    assert_int_equal(expect_polled(f, 1, 1), 0);
    int64_t began = env_now(f->env);
    catch_up(f, watch);
    int64_t saved = expect_polled(f, 1, 1);
    assert_true(saved == 2 || env_now(f->env) - began > CONTROL_POLL_LAG_MS * NS_PER_MS);

    count_up(f, 1, 2);   /* An own change shows at once, whether the feed has it or not. */
    expect_polled(f, 2, 1);
    assert_int_equal(control_delete(other, SLICE("p/a"), NULL), 0);
    catch_up(f, watch);
    expect_polled(f, 2, 0);

    /* Without a recent answer, nothing is known of the store. */
    ((struct etcd *)f->control)->newest_at -= CONTROL_POLL_LAG_MS * NS_PER_MS;
    assert_in_range(expect_polled(f, 2, 0), 0, 1);
    control_watch_free(watch);
    control_close(other);
}

/* --- Who may come in, and what is understood. --- */

static void tls__a_member_of_another_ca_is_not_believed(struct fixture *f)
{
    static const char *const bad[] = { "", "127.0.0.1:1", "https://127.0.0.1:1/path", "ftp://127.0.0.1:1" };
    struct control          *other;
    struct control_entry     entry;
    struct error             err;

    count_up(f, 0, 1);
    assert_int_equal(open_store(f, f->etcd.urls, "other.pem", &other, &err), 0);
    assert_int_equal(control_get(other, SLICE("n"), &f->arena, &entry), -E_UNAVAILABLE);
    assert_int_equal(control_put(other, SLICE("n"), SLICE("x"), NULL), -E_UNAVAILABLE);   /* It never left: not unsure. */
    control_close(other);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_int_equal(open_store(f, bad[i], "ca.pem", &other, &err), -E_SYNTAX);
}

/* Later ops see earlier ones in the embedded store; what is sent to etcd instead must come to the same. */
static void txn__random_ones_end_as_in_the_embedded_store(struct fixture *f)
{
    enum { TXNS = 150, OPS = 8 };
    static const char *const keys[] = { "a", "a/", "a/1", "a/2", "a/2/x", "a\xff", "a\xff\xff", "b", "b/1" };
    enum { KEYS = sizeof keys / sizeof keys[0] };
    struct control          *embedded;
    struct error             err;
    struct rng               rng;
    char                     path[128];

    snprintf(path, sizeof path, "%s/embedded", f->etcd.dir);
    assert_int_equal(control_open_embedded(f->env, path, NULL, &embedded, &err), 0);
    rng_init(&rng, 7, 0);
    for (int i = 0; i < TXNS; i++) {
        struct control_op     ops[OPS];
        struct control_entry *here, *there;
        uint32_t              count = 1 + (uint32_t)rng_below(&rng, OPS), here_count, there_count;
        uint64_t              revision;
        char                  value[OPS][16];
        for (uint32_t j = 0; j < count; j++) {
            snprintf(value[j], sizeof value[j], "%d.%u", i, j);
            uint32_t kind = (uint32_t)rng_below(&rng, 5);
            ops[j] = (struct control_op) { .kind = kind > 2 ? CONTROL_PUT : (int)kind, .key = slice_str(keys[rng_below(&rng, KEYS)]),
                                           .value = kind == CONTROL_PUT || kind > 2 ? slice_str(value[j]) : SLICE_NONE };
        }
        assert_int_equal(control_txn(embedded, NULL, 0, ops, count, NULL, NULL), 0);
        assert_int_equal(control_txn(f->control, NULL, 0, ops, count, NULL, NULL), 0);
        assert_int_equal(control_prefix(embedded, SLICE(""), &f->arena, &here, &here_count, &revision), 0);
        assert_int_equal(control_prefix(f->control, SLICE(""), &f->arena, &there, &there_count, &revision), 0);
        assert_int_equal(here_count, there_count);
        for (uint32_t j = 0; j < here_count; j++)
            assert_true(slice_equal(here[j].key, there[j].key) && slice_equal(here[j].value, there[j].value));
    }
    control_close(embedded);
}

/* One that never starts must not cost the majority; how one gets its vote is in tests/api/cluster/cluster_etcd_test.py. */
static void members__a_learner_comes_and_goes(struct fixture *f)
{
    static const char          peer[] = "https://127.0.0.1:1";
    struct control_etcd_member members[CONTROL_ETCD_MEMBERS_MAX];
    uint32_t                   count;
    uint64_t                   id = 0;

    for (int again = 0; again < 2; again++)   /* The second finds it there. */
        assert_int_equal(control_etcd_add(f->control, peer), 0);
    assert_int_equal(control_etcd_members(f->control, members, &count), 0);
    assert_int_equal(count, 4);
    for (uint32_t i = 0; i < count; i++) {
        bool own = !strcmp(members[i].peer, peer);
        assert_int_equal(members[i].learner, own);
        assert_int_equal(members[i].name[0], own ? '\0' : 'm');
        id = own ? members[i].id : id;
    }
    test_etcd_kill(&f->etcd, 2);
    assert_int_equal(control_put(f->control, SLICE("a"), SLICE("1"), NULL), 0);
    assert_int_equal(control_etcd_remove(f->control, id), 0);
    assert_int_equal(control_etcd_members(f->control, members, &count), 0);
    assert_int_equal(count, 3);

    assert_true(control_etcd_know(f->control, "https://127.0.0.1:2"));
    assert_true(control_etcd_know(f->control, "https://127.0.0.1:2"));
    assert_false(control_etcd_know(f->control, "127.0.0.1:2"));
    for (int i = 0; i < CONTROL_ETCD_MEMBERS_MAX - 4; i++) {
        char url[64];
        snprintf(url, sizeof url, "https://127.0.0.1:%d", 3 + i);
        assert_true(control_etcd_know(f->control, url));
    }
    assert_false(control_etcd_know(f->control, "https://127.0.0.1:99"));
}

#define TEST(test) { #test, run_in_loop, NULL, NULL, &(void (*)(struct fixture *)) { test } }

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(members__each_may_die_and_come_back),
        TEST(leader__may_die_under_a_write),
        TEST(members__one_that_stands_still_is_left),
        TEST(home__is_used_whenever_it_answers),
        TEST(members__a_learner_comes_and_goes),
        TEST(majority__without_one_nothing_is_acknowledged),
        TEST(compaction__is_reported_to_who_is_behind),
        TEST(watches__share_one_connection_unless_they_are_behind),
        TEST(poll__is_answered_from_memory_while_nothing_changes),
        TEST(tls__a_member_of_another_ca_is_not_believed),
        TEST(txn__random_ones_end_as_in_the_embedded_store),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
