/* tests/identity/rules_test.c - users are locked after wrong passwords, and do not take their last ones again. */
#include <string.h>

#include "base/log.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define PATH(...) arena_printf(&f->arena, __VA_ARGS__)

WAITS static void restart(struct ks *f, const char *rules)
{
    f->password_rules = rules;
    ks_close(f);
    ks_open(f);
}

WAITS static int login(struct ks *f, const char *password)
{
    struct ks_answer a = ks_login(f, "demo", password, NULL);
    json_decref(a.json);
    return a.status;
}

WAITS static void fail_login(struct ks *f, int times)
{
    for (int i = 0; i < times; i++)
        assert_int_equal(login(f, "wrong"), 401);
}

static void lock__after_failures_in_a_row(struct ks *f)
{
    restart(f, "failures=3 lock=1");
    fail_login(f, 2);
    assert_int_equal(login(f, f->demo_password), 201);   /* Which begins a new row. */
    fail_login(f, 2);
    restart(f, "failures=3,lock=1");                     /* The store has the count. */
    fail_login(f, 1);
    assert_int_equal(login(f, f->demo_password), 401);
    int64_t until = env_now(f->env) + 30 * NS_PER_S;
    while (login(f, f->demo_password) != 201) {
        assert_true(env_now(f->env) < until);
        task_sleep(100 * NS_PER_MS);
    }
    const char *path = PATH("/v3/users/%s", ks_id(f, "users", "demo"));
    assert_int_equal(ks_status(f, f->token, "PATCH", path, "{\"user\":{\"options\":{\"ignore_lockout_failure_attempts\":true}}}"), 200);
    fail_login(f, 3);
    assert_int_equal(login(f, f->demo_password), 201);
    assert_int_equal(ks_status(f, f->token, "DELETE", path, NULL), 204);
    assert_null(f->identity->model.first[MODEL_FAILURES]);
}

WAITS static int change(struct ks *f, const char *path, const char *old, const char *new)
{
    return ks_status(f, f->token, "POST", path, PATH("{\"user\":{\"original_password\":\"%s\",\"password\":\"%s\"}}", old, new));
}

static void history__keeps_users_from_their_last_passwords(struct ks *f)
{
    restart(f, "history=3");
    const char *user = PATH("/v3/users/%s", ks_id(f, "users", "demo")), *path = PATH("%s/password", user), *first = f->demo_password;

    assert_int_equal(change(f, path, first, first), 400);
    assert_int_equal(change(f, path, first, "b"), 204);
    assert_int_equal(change(f, path, "b", first), 400);
    assert_int_equal(change(f, path, "b", "c"), 204);
    assert_int_equal(change(f, path, "c", first), 400);
    assert_int_equal(change(f, path, "c", "d"), 204);
    assert_int_equal(change(f, path, "d", first), 204);   /* That is long ago. */
    assert_int_equal(ks_status(f, f->token, "PATCH", user, "{\"user\":{\"password\":\"d\"}}"), 200);   /* Admins may. */
    assert_int_equal(change(f, path, "d", first), 400);
    assert_int_equal(change(f, path, "d", "e"), 204);
    restart(f, NULL);
    assert_int_equal(change(f, path, "e", "d"), 204);
}

WAITS static void length__holds_wherever_a_password_is_set(struct ks *f)
{
    const char *user = PATH("/v3/users/%s", ks_id(f, "users", "demo")), *path = PATH("%s/password", user);

    assert_int_equal(ks_status(f, f->token, "PATCH", user, "{\"user\":{\"password\":\"old\"}}"), 200);
    restart(f, "length=4");
    assert_int_equal(login(f, "old"), 201);
    assert_int_equal(ks_status(f, f->token, "POST", "/v3/users", "{\"user\":{\"name\":\"n\",\"password\":\"abc\"}}"), 400);
    assert_int_equal(ks_status(f, f->token, "PATCH", user, "{\"user\":{\"password\":\"abc\"}}"), 400);
    assert_int_equal(identity_set_password(f->identity, ks_id(f, "users", "demo"), SLICE("abc")), -E_LIMIT);
    assert_int_equal(change(f, path, "old", "\xc3\xa4\xc3\xb6\xc3\xbc"), 400);   /* Characters count, not bytes. */
    assert_int_equal(change(f, path, "old", "abcd"), 204);
}

static void rules__of_an_operator(void **state)
{
    static const char *const bad[] = { "failures", "failures=", "failures=0", "failures=1001", "lock=x", "history=25", "length=25", "others=1", "failures=3;lock=1" };
    struct password_rules    rules;
    struct error             err;

    (void)state;
    assert_int_equal(rules_parse("history=24, failures=1000", &rules, &err), 0);
    assert_int_equal(rules.history + rules.failures, 1024);
    assert_int_equal(rules.lock_s, 1800);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_int_equal(rules_parse(bad[i], &rules, &err), -E_SYNTAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(lock__after_failures_in_a_row),
        KS_TEST(history__keeps_users_from_their_last_passwords),
        KS_TEST(length__holds_wherever_a_password_is_set),
        cmocka_unit_test(rules__of_an_operator),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
