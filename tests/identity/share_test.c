/* One client's crowd of requests leaves room in Keystone for other clients. */
#include <stdio.h>

#include "base/conn.h"
#include "base/log.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

enum { LOGINS = 2 * PASSWORD_WAITING_MAX, OTHER_ADDRESSES = 4, REQUESTS_MAX = 8, WAIT_S = 60 };

struct attempt {
    struct ks *f;
    char address[16];
    int rc;
};

WAITS static void log_in(void *arg)
{
    struct attempt *attempt = arg;
    struct identity_login login = {.user_name = SLICE("demo"),
                                   .password = slice_str(attempt->f->demo_password),
                                   .address = slice_str(attempt->address)};
    char token[TOKEN_TEXT_MAX];
    struct identity_context who;
    struct error err;

    attempt->rc = identity_login(attempt->f->identity, &login, token, &who, &err);
}

/* Also forgets which passwords were right. */
WAITS static void restart(struct ks *f)
{
    char *password = f->demo_password;

    ks_close(f);
    ks_open(f);
    f->demo_password = password;
}

static void logins__of_one_address_leave_room(struct ks *f)
{
    static struct attempt attempts[LOGINS + OTHER_ADDRESSES];
    struct task_group group;
    int others_admitted = 0;

    restart(f);
    task_group_init(&group, f->env->sched);
    for (int i = 0; i < LOGINS + OTHER_ADDRESSES; i++) {
        attempts[i].f = f;
        snprintf(attempts[i].address, sizeof attempts[i].address, "192.0.2.%d",
                 i < LOGINS ? 100 : i - LOGINS);
        assert_int_equal(task_spawn(f->env->sched, &group, "login", log_in, &attempts[i]), 0);
    }
    assert_int_equal(task_group_wait(&group, env_now(f->env) + WAIT_S * NS_PER_S), 0);
    for (int i = 0; i < PASSWORD_WAITING_MAX / 2; i++)
        assert_int_equal(attempts[i].rc, 0);
    for (int i = LOGINS; i < LOGINS + OTHER_ADDRESSES; i++)
        others_admitted += attempts[i].rc == 0;
    /* One address in a thousand has the crowd's hash. */
    assert_true(others_admitted >= OTHER_ADDRESSES / 2);
}

/* Returns once the handler waits for the body. */
WAITS static struct conn *begin_request(struct ks *f)
{
    int64_t deadline = env_now(f->env) + WAIT_S * NS_PER_S;
    char *head = arena_printf(&f->arena,
                              "POST /v3/projects HTTP/1.1\r\nHost: a\r\nX-Auth-Token: %s\r\n"
                              "Expect: 100-continue\r\nContent-Length: 9\r\n\r\n",
                              f->token);
    char reply[64] = "";
    struct conn *conn;
    size_t size;

    assert_int_equal(conn_connect(f->env, f->address, deadline, &conn, NULL), 0);
    assert_int_equal(conn_write(conn, &(struct iovec){head, strlen(head)}, 1, deadline), 0);
    assert_int_equal(conn_read(conn, reply, sizeof reply - 1, deadline, &size), 0);
    assert_non_null(strstr(reply, " 100 "));
    return conn;
}

static void requests__of_one_project_leave_room(struct ks *f)
{
    struct conn *crowd[REQUESTS_MAX - 1];

    f->requests_max = REQUESTS_MAX;
    restart(f);
    const char *other = ks_token(f, "demo", f->demo_password, KS_PROJECT("demo"));
    for (int i = 0; i < REQUESTS_MAX - 1; i++)
        crowd[i] = begin_request(f);
    assert_int_equal(ks_status(f, f->token, "GET", "/v3/auth/projects", NULL), 503);
    assert_int_equal(ks_status(f, other, "GET", "/v3/auth/projects", NULL), 200);
    for (int i = 0; i < REQUESTS_MAX - 1; i++)
        conn_free(crowd[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(logins__of_one_address_leave_room),
        KS_TEST(requests__of_one_project_leave_room),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
