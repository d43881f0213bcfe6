/* tests/lib/control_face.c - see control_face.h. */
#include "tests/lib/control_face.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/env_kernel.h"
#include "base/rpc.h"
#include "tests/lib/etcd.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

enum { CLUSTER = 7, ARENA_BYTES = 256 * 1024 * 1024 };

static void run_task(struct env *env, void *arg)
{
    const struct control_face_run *run = arg;
    struct test_etcd etcd = {.dir = "/tmp/control_face.XXXXXX"};
    struct control_face face = {.env = env};
    struct rpc *rpc = rpc_new(env, CLUSTER);
    struct control *served = NULL;
    struct error err;

    assert_non_null(mkdtemp(etcd.dir));
    if (run->kind == CONTROL_FACE_ETCD) {
        etcd.members = 1;
        test_etcd_start_all(&etcd);
        assert_int_equal(
            control_open_etcd(env, &(struct control_etcd){.members = etcd.urls}, &face.control, &err), 0);
    } else {
        assert_int_equal(control_open_embedded(env, etcd.dir, NULL, &face.control, &err), 0);
    }
    if (run->kind == CONTROL_FACE_REMOTE) {
        served = face.control;
        control_serve(served, rpc);
        assert_int_equal(control_open_remote(rpc, rpc_node(rpc), &face.control, &err), 0);
    }
    arena_init(&face.arena, ARENA_BYTES);
    run->test(&face);
    arena_done(&face.arena);
    control_close(face.control);
    control_close(served);
    test_etcd_kill_all(&etcd);
    while (env->group.count > 1) /* The RPC's tasks end before it is freed. */
        task_yield();
    rpc_free(rpc);
    test_remove_tree(etcd.dir);
}

void control_face_run(void **state)
{
    struct kernel_options options = {.cpu_threads = 1, .io_threads = 2, .node_id = 1};
    const struct control_face_run *run = *state;

    if (run->kind == CONTROL_FACE_ETCD && test_etcd_missing())
        skip();
    assert_int_equal(kernel_main(&options, run_task, *state), 0);
}

/* --- A process that dies. --- */

static int mortal_get(struct control *control, struct slice key, struct arena *arena,
                      struct control_entry *ret)
{
    struct mortal *m = (struct mortal *)control;
    return m->dead ? -E_CLOSED : control_get(m->store, key, arena, ret);
}

static int mortal_range(struct control *control, struct slice from, struct slice to, uint32_t limit,
                        size_t bytes_max, struct arena *arena, struct control_entry **ret,
                        uint32_t *ret_count, bool *ret_more, uint64_t *ret_revision)
{
    struct mortal *m = (struct mortal *)control;

    (void)bytes_max;
    return m->dead ? -E_CLOSED
                   : control_range(m->store, from, to, limit, arena, ret, ret_count, ret_more, ret_revision);
}

static int mortal_txn(struct control *control, const struct control_compare *compares, uint32_t compare_count,
                      const struct control_op *ops, uint32_t op_count, uint64_t *ret_revision,
                      uint32_t *ret_failed, bool *ret_changed)
{
    struct mortal *m = (struct mortal *)control;

    *ret_changed = false;
    if (m->dead)
        return -E_CLOSED;
    if (m->between)
        m->between(m);
    m->dead = m->txns_left-- == 0;
    if (m->dead && !m->last_arrives)
        return -E_UNSURE;
    int rc = control_txn(m->store, compares, compare_count, ops, op_count, ret_revision, ret_failed);
    return m->dead ? -E_UNSURE : rc;
}

struct mortal mortal_of(struct control_face *f, int txns, bool last_arrives)
{
    static const struct control_ops ops = {.get = mortal_get, .range = mortal_range, .txn = mortal_txn};
    return (struct mortal){.base = {.ops = &ops, .env = f->env},
                           .store = f->control,
                           .txns_left = txns,
                           .last_arrives = last_arrives};
}
