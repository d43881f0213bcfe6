/* tests/control/marker_test.c - writes whose answers are lost on a wire between the store and a real etcd.
 *
 * Each case runs with the store's own client, and through a gateway. */
#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "base/log.h"
#include "base/task_each.h"
#include "control/guard.h"
#include "control/internal.h"
#include "tests/lib/compare.h"
#include "tests/lib/etcd.h"
#include "tests/lib/test.h"

enum { MESSAGE_MAX = 64 * 1024, CLUSTER = 7 };

/* --- The wire: one request a connection, on a thread of its own. --- */

static struct {
    int listener;
    uint16_t port, etcd_port;
    pthread_t thread;
    /* A letter for each request to 'path' from now on; the rest pass.
     * p: passes. a: runs, and its answer is lost. h: is held back. l: passes after the held one. */
    const char *_Atomic path, *_Atomic script;
    atomic_bool away; /* Everything is held back once the script has ended. */
    char held[MESSAGE_MAX];
} wire;

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* With "Connection: close" added, so that the answer ends with its connection. */
static bool read_request(int fd, char out[MESSAGE_MAX])
{
    char text[MESSAGE_MAX - 32];

    for (size_t size = 0;;) {
        ssize_t n = read(fd, text + size, sizeof text - 1 - size);
        if (n <= 0)
            return false;
        size += (size_t)n;
        text[size] = '\0';
        const char *end = strstr(text, "\r\n\r\n"), *length = strcasestr(text, "Content-Length:");
        if (!end || !length || strlen(end + 4) < strtoul(strchr(length, ':') + 1, NULL, 10))
            continue;
        snprintf(out, MESSAGE_MAX, "%.*s\r\nConnection: close%s", (int)(end - text), text, end);
        return true;
    }
}

/* 'client' -1: nobody gets the answer. */
static void deliver(const char *request, int client)
{
    struct sockaddr_in to = loopback(wire.etcd_port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char answer[4096];
    ssize_t n;

    if (connect(fd, (struct sockaddr *)&to, sizeof to) == 0 &&
        send(fd, request, strlen(request), MSG_NOSIGNAL) > 0)
        while ((n = read(fd, answer, sizeof answer)) > 0)
            if (client >= 0)
                send(client, answer, (size_t)n, MSG_NOSIGNAL);
    close(fd);
}

static void *run_wire(void *arg)
{
    static char request[MESSAGE_MAX];
    int client;

    while ((client = accept4(wire.listener, NULL, NULL, SOCK_CLOEXEC)) >= 0) {
        int fate = read_request(client, request) ? 'p' : '-';

        if (fate == 'p' && *wire.script && strstr(request, wire.path))
            fate = (unsigned char)*wire.script++;
        else if (wire.away && !*wire.script)
            fate = '-';
        if (fate == 'h')
            memcpy(wire.held, request, sizeof request);
        if (fate == 'l')
            deliver(wire.held, -1);
        if (fate != 'h' && fate != '-')
            deliver(request, fate == 'a' ? -1 : client);
        close(client);
    }
    return arg;
}

static void start_wire(uint16_t etcd_port)
{
    struct sockaddr_in at = loopback(0);
    socklen_t size = sizeof at;

    wire.listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(wire.listener, (struct sockaddr *)&at, size), 0);
    assert_int_equal(getsockname(wire.listener, (struct sockaddr *)&at, &size), 0);
    assert_int_equal(listen(wire.listener, SOMAXCONN), 0);
    wire.port = ntohs(at.sin_port);
    wire.etcd_port = etcd_port;
    wire.script = "";
    wire.away = false;
    assert_int_equal(pthread_create(&wire.thread, NULL, run_wire, NULL), 0);
}

static void stop_wire(void)
{
    shutdown(wire.listener, SHUT_RDWR);
    pthread_join(wire.thread, NULL);
    close(wire.listener);
}

static void lose_at(const char *path, const char *script)
{
    assert_string_equal(wire.script, "");
    wire.path = path;
    wire.script = script;
}

static void lose(const char *script)
{
    lose_at("/v3/kv/txn", script);
}

/* --- The fixture. --- */

struct fixture {
    struct env *env;
    struct rpc *rpc;
    struct control *control; /* Under test. */
    struct control *wired;   /* The same, or its gateway's. */
    struct control *other;   /* Another writer, whose wire is sound. */
    struct control *markers; /* Has them as its keys. */
    struct arena arena;
};

struct run {
    void (*test)(struct fixture *f);
    bool gateway;
};

static struct test_etcd etcd = {.dir = "/tmp/marker_test.XXXXXX", .members = 1};
static int cases; /* Each has its own root. */

static struct control *open_store(struct env *env, uint16_t port, const char *root_end)
{
    char url[64], root[64];
    struct control *control = NULL;
    struct error err;

    snprintf(url, sizeof url, "http://127.0.0.1:%u", port);
    snprintf(root, sizeof root, "/%d%s", cases, root_end);
    assert_int_equal(
        control_open_etcd(env, &(struct control_etcd){.members = url, .root = root}, &control, &err), 0);
    return control;
}

static uint32_t choose_last(void *ctx, uint32_t last, bool failed)
{
    (void)ctx, (void)failed;
    return last;
}

static void run_task(struct env *env, void *arg)
{
    const struct run *run = arg;
    struct fixture f = {.env = env, .rpc = rpc_new(env, CLUSTER)};
    struct error err;

    cases++;
    start_wire(etcd.client_port[0]);
    arena_init(&f.arena, ARENA_LIMIT_DEFAULT);
    f.control = f.wired = open_store(env, wire.port, "/");
    f.other = open_store(env, wire.etcd_port, "/");
    f.markers = open_store(env, wire.etcd_port, ".markers/");
    if (run->gateway) {
        control_serve_etcd(f.wired, f.rpc);
        assert_int_equal(control_open_remote(f.rpc, rpc_node(f.rpc), &f.control, &err), 0);
        control_set_chooser(f.control, choose_last, NULL);
    }
    assert_int_equal(control_put(f.control, SLICE("k"), SLICE("first"), NULL), 0);
    run->test(&f);
    assert_string_equal(wire.script, "");
    control_close(run->gateway ? f.control : NULL);
    control_close(f.wired);
    control_close(f.other);
    control_close(f.markers);
    while (env->group.count > 1) /* The RPC's tasks end before it is freed. */
        task_yield();
    rpc_free(f.rpc);
    arena_done(&f.arena);
    stop_wire();
}

static void run_in_loop(void **state)
{
    struct kernel_options options = {.cpu_threads = 1, .io_threads = 2, .node_id = 1};

    if (test_etcd_missing())
        skip(); /* Package etcd-server. */
    assert_int_equal(kernel_main(&options, run_task, *state), 0);
}

static struct control_entry stored(struct fixture *f)
{
    struct control_entry entry = {0};
    int rc = control_get(f->other, SLICE("k"), &f->arena, &entry);

    assert_true(rc == 0 || rc == -ENOENT);
    return entry;
}

static uint32_t keys_of(struct fixture *f, struct control *control, struct control_entry **ret)
{
    uint32_t count = 0;
    uint64_t revision;

    assert_int_equal(control_prefix(control, SLICE(""), &f->arena, ret, &count, &revision), 0);
    return count;
}

/* --- Cases. --- */

/* The write, then what asks for it, then the write again, and so on. */
static const char *const scripts[] = {"a", "h", "hl", "hpl", "aa", "ah", "ha", "hhl", "hpa", "hphpl"};
enum { SCRIPTS = sizeof scripts / sizeof scripts[0] };

static void put__runs_once(struct fixture *f)
{
    for (uint32_t i = 0; i < SCRIPTS; i++) {
        uint64_t revision = 0;

        lose(scripts[i]);
        assert_int_equal(control_put(f->control, SLICE("k"), slice_str(scripts[i]), &revision), 0);
        deliver(wire.held, -1);
        assert_int_equal(stored(f).version, 2 + i);
        assert_int_equal(stored(f).mod_revision, revision);
    }
}

static void txn__does_not_fail_by_its_own_effect(struct fixture *f)
{
    const struct control_compare missing = {.kind = CONTROL_IF_MISSING, .key = SLICE("k")};
    const struct control_op put = {.kind = CONTROL_PUT, .key = SLICE("k"), .value = SLICE("x")};

    for (uint32_t i = 0; i < SCRIPTS; i++) {
        lose(scripts[i]);
        assert_int_equal(control_delete(f->control, SLICE("k"), NULL), 0);
        assert_int_equal(stored(f).version, 0);
        lose(scripts[i]);
        assert_int_equal(control_txn(f->control, &missing, 1, &put, 1, NULL, NULL), 0);
        assert_int_equal(stored(f).version, 1);
    }
}

static void txn__that_was_refused_does_not_run_later(struct fixture *f)
{
    const struct control_compare compares[] = {{.kind = CONTROL_IF_MISSING, .key = SLICE("none")},
                                               {.kind = CONTROL_IF_MISSING, .key = SLICE("k")}};
    const struct control_op put = {.kind = CONTROL_PUT, .key = SLICE("k"), .value = SLICE("late")};
    uint32_t failed = 0;

    lose("h");
    assert_int_equal(control_txn(f->control, compares, 2, &put, 1, NULL, &failed), -E_CONDITION);
    assert_int_equal(failed, 1);
    assert_int_equal(control_delete(f->other, SLICE("k"), NULL), 0);
    deliver(wire.held, -1);
    assert_int_equal(stored(f).version, 0);
}

static void markers__are_few_and_hidden_and_go_with_their_lease(struct fixture *f)
{
    struct control_entry *entries;

    lose("h");
    for (int i = 0; i < 20; i++)
        assert_int_equal(control_put(f->control, SLICE("k"), SLICE("x"), NULL), 0);
    assert_int_equal(keys_of(f, f->control, &entries), 1);
    assert_int_equal(keys_of(f, f->markers, &entries), 1);
    assert_true(slice_starts(entries[0].key, f->control == f->wired ? SLICE("0/") : SLICE("1/")));

    assert_int_equal(control_lease_revoke(f->other, entries[0].lease), 0);
    assert_int_equal(keys_of(f, f->markers, &entries), 0);
    deliver(wire.held, -1);
    assert_int_equal(stored(f).version, 21);
    assert_int_equal(control_put(f->control, SLICE("k"), SLICE("x"), NULL), 0);
    assert_int_equal(stored(f).version, 22);
}

/* This etcd has the default --max-txn-ops. */
static void txn__may_be_full(struct fixture *f)
{
    struct control_op ops[CONTROL_TXN_OPS_MAX];
    struct control_entry *entries;

    for (int i = 0; i < CONTROL_TXN_OPS_MAX; i++)
        ops[i] = (struct control_op){.kind = CONTROL_PUT, .key = slice_str(arena_printf(&f->arena, "%d", i))};
    assert_int_equal(control_txn(f->control, NULL, 0, ops, CONTROL_TXN_OPS_MAX, NULL, NULL), 0);
    assert_int_equal(keys_of(f, f->other, &entries), CONTROL_TXN_OPS_MAX + 1);
}

static void lease__calls_bear_lost_answers(struct fixture *f)
{
    struct control_op put = {.kind = CONTROL_PUT, .key = SLICE("k")};

    lose_at("/v3/lease/", "apapap");
    assert_int_equal(control_lease_grant(f->control, 60, &put.lease), 0);
    assert_int_equal(control_txn(f->control, NULL, 0, &put, 1, NULL, NULL), 0);
    assert_int_equal(control_lease_keep(f->control, put.lease), 0);
    assert_int_equal(control_lease_revoke(f->control, put.lease), 0);
    assert_int_equal(control_txn(f->control, NULL, 0, &put, 1, NULL, NULL), -ENOENT);
    assert_int_equal(stored(f).version, 0);
}

static void members__changes_bear_lost_answers(struct fixture *f)
{
    struct control_etcd_member members[CONTROL_ETCD_MEMBERS_MAX];
    uint32_t count = 0;

    lose_at("/v3/cluster/member/add", "a");
    assert_int_equal(control_etcd_add(f->control, "http://127.0.0.1:1"), 0);
    assert_int_equal(control_etcd_members(f->other, members, &count), 0);
    assert_int_equal(count, 2);
    lose_at("/v3/cluster/member/remove", "a");
    assert_int_equal(control_etcd_remove(f->control, members[members[1].learner].id), 0);
    assert_int_equal(control_etcd_members(f->other, members, &count), 0);
    assert_int_equal(count, 1);
}

static void outcome__is_unknown_only_past_the_bound(struct fixture *f)
{
    int64_t began = env_now(f->env);

    lose("h");
    wire.away = true;
    assert_int_equal(control_put(f->control, SLICE("k"), SLICE("late"), NULL), -E_UNSURE);
    assert_compare(env_now(f->env) - began, >=, (CONTROL_SETTLE_MS - 1000) * NS_PER_MS);
    wire.away = false;
    deliver(wire.held, -1);
    /* The next write must not take that one's marker for its own. */
    lose("h");
    assert_int_equal(control_put(f->control, SLICE("k"), SLICE("next"), NULL), 0);
    assert_int_equal(stored(f).version, 3);
}

static void gateway__may_have_restarted(struct fixture *f)
{
    control_serve_etcd(f->wired, f->rpc);
    assert_int_equal(control_put(f->control, SLICE("k"), SLICE("x"), NULL), 0);
    assert_int_equal(stored(f).version, 2);
}

static void gateway__finds_out_for_who_brings_no_marker(struct fixture *f)
{
    struct control *plain = NULL;
    struct error err;

    assert_int_equal(control_open_remote(f->rpc, rpc_node(f->rpc), &plain, &err), 0);
    lose("a");
    assert_int_equal(control_delete(plain, SLICE("k"), NULL), 0);
    control_close(plain);
}

static void gateway__limits_the_writers_of_a_node(struct fixture *f)
{
    int writers = 1, rc = 0;

    for (; rc == 0 && writers <= MARKER_WRITERS_MAX; writers += rc == 0) {
        f->control->writer->renew_at = 0;
        rc = control_put(f->control, SLICE("k"), SLICE("x"), NULL);
    }
    assert_int_equal(rc, -E_OVERLOAD);
    assert_int_equal(writers, MARKER_WRITERS_MAX);
    assert_int_equal(stored(f).version, MARKER_WRITERS_MAX);
}

static void put_one(void *arg, uint32_t at)
{
    struct fixture *f = arg;

    (void)at;
    control_put(f->control, SLICE("k"), SLICE("x"), NULL);
}

static void writes__that_meet_a_renewal_share_one_name(struct fixture *f)
{
    enum { WRITES = MARKER_WRITERS_MAX + 6 };
    uint64_t before = stored(f).version;

    f->control->writer->renew_at = 0;
    task_each(f->env->sched, "put", WRITES, WRITES, put_one, f);
    assert_int_equal(stored(f).version, before + WRITES);
}

static int start_etcd(void **state)
{
    (void)state;
    if (!mkdtemp(etcd.dir))
        return -1;
    if (!test_etcd_missing())
        test_etcd_start_all(&etcd);
    return 0;
}

static int stop_etcd(void **state)
{
    char command[128];

    (void)state;
    test_etcd_kill_all(&etcd);
    snprintf(command, sizeof command, "rm -rf %s", etcd.dir);
    return system(command); // NOLINT(cert-env33-c)
}

// clang-format off
#define DIRECT(test) {#test, run_in_loop, NULL, NULL, &(struct run){test, false}}
#define GATEWAY(test) {#test " (gateway)", run_in_loop, NULL, NULL, &(struct run){test, true}}
// clang-format on
#define BOTH(test) DIRECT(test), GATEWAY(test)

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(put__runs_once),
        BOTH(txn__does_not_fail_by_its_own_effect),
        BOTH(txn__that_was_refused_does_not_run_later),
        BOTH(markers__are_few_and_hidden_and_go_with_their_lease),
        BOTH(txn__may_be_full),
        BOTH(lease__calls_bear_lost_answers),
        DIRECT(members__changes_bear_lost_answers),
        DIRECT(outcome__is_unknown_only_past_the_bound),
        GATEWAY(gateway__may_have_restarted),
        GATEWAY(gateway__limits_the_writers_of_a_node),
        GATEWAY(writes__that_meet_a_renewal_share_one_name),
        GATEWAY(gateway__finds_out_for_who_brings_no_marker),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, start_etcd, stop_etcd);
}
