/* Goal: each body gets its own MD5, also when bodies are hashed together and when their tasks are cancelled.
 * Method: comparison with OpenSSL. */
#include <openssl/evp.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/env_kernel.h"
#include "proxy/backup/target/private.h"
#include "tests/lib/test.h"

enum { BODIES = 19, EDGE_SIZES = 200 };

static uint8_t bytes[TARGET_LARGE_BODY_BYTES + 4096];
static struct target_link busy_link;

struct sender {
    struct env *env;
    struct task *task;
    struct slice body;
    struct target_payload payload;
    int rc;
};

static void expect_md5(struct slice body, const struct target_payload *payload)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    char expected[sizeof payload->md5];

    assert_true(EVP_Digest(body.data, body.size, digest, NULL, EVP_md5(), NULL));
    base64_encode(expected, digest, 16);
    assert_string_equal(payload->md5, expected);
}

static void every_length_of_the_last_block_is_padded(void **state)
{
    struct target_payload payload;

    (void)state;
    for (size_t size = 0; size < EDGE_SIZES; size++) {
        target_hash_payload(slice_of(bytes, size), false, &payload);
        expect_md5(slice_of(bytes, size), &payload);
        assert_int_equal(strlen(payload.sha256), 64);
    }
    target_hash_payload(SLICE_NONE, false, &payload);
    assert_string_equal(payload.md5, "");
}

WAITS static void hash_body(void *arg)
{
    struct sender *s = arg;

    s->task = task_self();
    s->rc = target_hash_on_worker(s->env, &busy_link, s->body, true, &s->payload);
}

WAITS static void hash_bodies(struct env *env, void *arg)
{
    struct sender senders[BODIES];
    struct task_group tasks;

    (void)arg;
    busy_link.large_bodies = BODIES;
    task_group_init(&tasks, env->sched);
    for (size_t i = 0; i < BODIES; i++) {
        senders[i] =
            (struct sender){.env = env, .body = slice_of(bytes + i, TARGET_LARGE_BODY_BYTES + 53 * i)};
        assert_int_equal(task_spawn(env->sched, &tasks, "sender", hash_body, &senders[i]), 0);
    }
    while (!senders[BODIES - 1].task)
        task_yield();
    assert_non_null(busy_link.open_batch[0]); /* The last three wait for company. */
    task_cancel(senders[BODIES - 1].task);
    task_cancel(senders[BODIES - 3].task);
    assert_int_equal(task_group_wait(&tasks, TASK_FOREVER), 0);
    task_group_close(&tasks);
    assert_null(busy_link.open_batch[0]);
    for (size_t i = 0; i < BODIES; i++) {
        assert_int_equal(senders[i].rc, 0);
        expect_md5(senders[i].body, &senders[i].payload);
        assert_string_equal(senders[i].payload.sha256, TARGET_UNSIGNED_PAYLOAD);
    }
}

static void bodies_are_hashed_together(void **state)
{
    (void)state;
    assert_int_equal(
        kernel_main(&(struct kernel_options){.cpu_threads = 1, .io_threads = 1}, hash_bodies, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_length_of_the_last_block_is_padded),
        cmocka_unit_test(bodies_are_hashed_together),
    };

    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i * 2654435761U >> 13);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
