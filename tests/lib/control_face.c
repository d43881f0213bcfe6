/* tests/lib/control_face.c - see control_face.h. */
#include "tests/lib/control_face.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/env_kernel.h"
#include "base/rpc.h"
#include "tests/lib/etcd.h"
#include "tests/lib/test.h"

enum { CLUSTER = 7, ARENA_BYTES = 256 * 1024 * 1024 };

static void run_task(struct env *env, void *arg)
{
    const struct control_face_run *run = arg;
    struct test_etcd etcd = {.dir = "/tmp/control_face.XXXXXX"};
    struct control_face face = {.env = env};
    struct rpc *rpc = rpc_new(env, CLUSTER);
    struct control *served = NULL;
    struct error err;
    char command[128];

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
    snprintf(command, sizeof command, "rm -rf %s", etcd.dir);
    assert_int_equal(system(command), 0); // NOLINT(cert-env33-c)
}

void control_face_run(void **state)
{
    struct kernel_options options = {.cpu_threads = 1, .io_threads = 2, .node_id = 1};
    const struct control_face_run *run = *state;

    if (run->kind == CONTROL_FACE_ETCD && test_etcd_missing())
        skip();
    assert_int_equal(kernel_main(&options, run_task, *state), 0);
}
