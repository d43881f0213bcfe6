/* tests/proxy/iam/web_keys_test.c - one question to a provider for all who need its keys, and how many may wait for it. */
#include "proxy/iam/web_keys.h"

#include "base/env_kernel.h"
#include "base/log.h"
#include "base/http/http.h"
#include "tests/lib/test.h"

enum { ALL = WEB_KEYS_WAITING_MAX + 2 };   /* Who asks, who waits, and one more. */

struct fixture {
    struct env         *env;
    struct http_server *server;
    struct web_keys    *keys;
    struct event        entered, release;
    struct wait_group   finished;
    char                issuer[64];
    uint32_t            asked, codes[3];     /* How many got the keys, were refused, or something else. */
};

/* The provider: it answers when the test lets it. */
static void provide(void *ctx, struct http_request *rq)
{
    struct fixture *f = ctx;
    bool            about = slice_equal(rq->path, SLICE("/.well-known/openid-configuration"));

    f->asked++;
    event_set(&f->entered);
    if (event_wait(&f->release, TASK_FOREVER) != 0)
        return;
    http_reply_begin(rq, 200);
    http_reply_body(rq, "application/json",
                    about ? slice_str(arena_printf(&rq->arena, "{\"jwks_uri\":\"%s/keys\"}", f->issuer)) : SLICE("{\"keys\":[]}"));
}

static void get(void *arg)
{
    struct fixture *f = arg;
    struct error    err = { 0 };
    json_t         *set = NULL;
    int             rc = web_keys_get(f->keys, f->env, "account", f->issuer, false, &set, &err);

    f->codes[rc == 0 ? 0 : rc == -E_OVERLOAD ? 1 : 2]++;
    json_decref(set);
    wait_group_done(&f->finished);
}

static void body(struct env *env, void *arg)
{
    struct fixture *f = arg;
    struct error    err = { 0 };

    f->env = env;
    f->server = http_server_new(env, &(struct http_server_options) { .name = "idp" }, provide, f);
    assert_int_equal(http_server_listen(f->server, "127.0.0.1:0", &err), 0);
    snprintf(f->issuer, sizeof f->issuer, "http://127.0.0.1:%u", http_server_port(f->server));
    f->keys = web_keys_new(f->issuer + strlen("http://"));
    wait_group_add(&f->finished, ALL);
    for (int i = 0; i < ALL; i++)
        assert_int_equal(env_spawn(env, "get", get, f), 0);
    event_wait(&f->entered, TASK_FOREVER);
    assert_int_equal(f->codes[1], 1);
    event_set(&f->release);
    wait_group_wait(&f->finished, TASK_FOREVER);
    assert_int_equal(f->codes[0], ALL - 1);
    assert_int_equal(f->codes[2], 0);
    assert_int_equal(f->asked, 2);               /* Where the keys are, and the keys. */
    wait_group_add(&f->finished, 1);
    get(f);                                      /* Kept. */
    assert_int_equal(f->codes[0], ALL);
    assert_int_equal(f->asked, 2);
    http_server_stop(f->server, env_now(env) + 10 * NS_PER_S);
    http_server_free(f->server);
    web_keys_free(f->keys);
}

static void get__asks_once_for_all(void **state)
{
    struct fixture f = { 0 };

    (void)state;
    assert_int_equal(kernel_main(&(struct kernel_options) { .io_threads = 1, .cpu_threads = 1 }, body, &f), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(get__asks_once_for_all) };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
