/* A user's own second factor: a refused change changes nothing, and an admin's demand stays. */
#include <inttypes.h>

#include "base/log.h"
#include "identity/passcode.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define TEXT(...) arena_printf(&f->arena, __VA_ARGS__)
#define SECRET "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"

/* The first call moves the clock to the start of a step, so that no code changes by itself during a test. */
static void pass(struct ks *f, int64_t seconds)
{
    static struct env_clock clock;
    int64_t step = TOTP_STEP_S * NS_PER_S;

    if (!f->env->clock)
        clock.offset = (env_machine_time(f->env) / step + 1) * step - env_now(f->env);
    clock.offset += seconds * NS_PER_S;
    clock.certain = clock.offset;
    f->env->clock = &clock;
}

static const char *passcode(struct ks *f)
{
    uint32_t code;

    assert_int_equal(totp_code(SLICE("12345678901234567890"), env_wall(f->env) / NS_PER_S, &code), 0);
    return TEXT("%06u", code);
}

WAITS static int post(struct ks *f, const char *token, const char *route, const char *password,
                      const char *secret)
{
    pass(f, TOTP_STEP_S);
    return ks_status(f, token, "POST", TEXT("/v3/users/%s/%s", ks_id(f, "users", "demo"), route),
                     TEXT("{\"totp\":{\"password\":\"%s\",\"secret\":\"%s\",\"passcode\":\"%s\"}}", password,
                          secret, passcode(f)));
}

/* Returns the token that the answer brings. */
WAITS static const char *set_up(struct ks *f, const char *token)
{
    pass(f, TOTP_STEP_S);
    struct ks_answer a =
        ks_as(f, token, "POST", TEXT("/v3/users/%s/totp", ks_id(f, "users", "demo")),
              TEXT("{\"totp\":{\"password\":\"%s\",\"secret\":\"" SECRET "\",\"passcode\":\"%s\"}}",
                   f->demo_password, passcode(f)));

    assert_int_equal(a.status, 204);
    assert_non_null(ks_header(f, &a, "X-Subject-Token"));
    return ks_header(f, &a, "X-Subject-Token");
}

/* Each login has its own address, which keeps the limit on passwords out of these tests. */
WAITS static int log_in(struct ks *f, const char *password, const char *code)
{
    const struct identity_login login = {.user_id = slice_str(ks_id(f, "users", "demo")),
                                         .password = password ? slice_str(password) : SLICE_NONE,
                                         .passcode = slice_str(code),
                                         .address = slice_str(TEXT("%" PRId64, env_now(f->env)))};
    struct identity_context who;
    struct error err;
    char token[TOKEN_TEXT_MAX];

    return identity_login(f->identity, &login, token, &who, &err);
}

WAITS static void set_options(struct ks *f, const char *options)
{
    const char *path = TEXT("/v3/users/%s", ks_id(f, "users", "demo"));

    assert_int_equal(ks_status(f, f->token, "PATCH", path, TEXT("{\"user\":{\"options\":{%s}}}", options)),
                     200);
}

static void set_up__is_all_or_nothing(struct ks *f)
{
    const char *token = ks_token(f, "demo", f->demo_password, NULL), *id = ks_id(f, "users", "demo");
    uint32_t before = credential_count(f->identity, id);
    const char *const secrets[] = {"", "GEZDGNBV", SECRET "!", SECRET "GEZDGNBV"};

    for (size_t i = 0; i < sizeof secrets / sizeof *secrets; i++)
        assert_int_equal(post(f, token, "totp", f->demo_password, secrets[i]), 400);
    assert_int_equal(post(f, token, "totp", "wrong", SECRET), 403);
    set_options(f, "\"lock_password\":true");
    assert_int_equal(post(f, token, "totp", f->demo_password, SECRET), 409);
    set_options(f, "\"lock_password\":null");
    assert_int_equal(credential_count(f->identity, id), before);
    assert_true(factor_enough(model_user(&f->identity->model, id), TOKEN_BY_PASSWORD));

    token = set_up(f, token);
    assert_int_equal(post(f, token, "totp", f->demo_password, SECRET), 409);
    assert_int_equal(credential_count(f->identity, id), before + 1);
    json_t *sample = json_load_file("tests/compat/user-options.json", 0, NULL);
    json_t *stored = json_loads(model_user(&f->identity->model, id)->options, 0, NULL);
    assert_true(json_equal(sample, stored));
    json_decref(sample);
    json_decref(stored);
}

static void set_up__ends_the_earlier_tokens(struct ks *f)
{
    const char *own = ks_token(f, "demo", f->demo_password, NULL);
    const char *other = ks_token(f, "demo", f->demo_password, KS_PROJECT("demo"));

    assert_int_equal(post(f, own, "totp", "wrong", SECRET), 403);
    assert_int_equal(ks_status(f, other, "GET", "/v3/auth/projects", NULL), 200);
    const char *next = set_up(f, own);
    assert_int_equal(ks_status(f, other, "GET", "/v3/auth/projects", NULL), 401);
    assert_int_equal(ks_status(f, own, "GET", "/v3/auth/projects", NULL), 401);
    assert_int_equal(post(f, next, "totp/remove", f->demo_password, ""), 204);
    assert_int_equal(ks_status(f, next, "GET", "/v3/auth/projects", NULL), 200);
}

static void remove__not_what_an_admin_requires(struct ks *f)
{
    const char *token = ks_token(f, "demo", f->demo_password, NULL);

    set_options(f, "\"multi_factor_auth_enabled\":true");
    token = set_up(f, token);
    assert_int_equal(post(f, token, "totp/remove", f->demo_password, ""), 409);
    set_options(f,
                "\"multi_factor_auth_enabled\":null,\"multi_factor_auth_rules\":[[\"password\",\"totp\"]]");
    assert_int_equal(post(f, token, "totp/remove", f->demo_password, ""), 409);
    set_options(f, "\"multi_factor_auth_self_service\":true");
    assert_int_equal(post(f, token, "totp/remove", "wrong", ""), 403);
    assert_int_equal(post(f, token, "totp/remove", f->demo_password, ""), 204);
}

static void lockout__a_password_alone_clears_no_failures(struct ks *f)
{
    f->password_rules = "failures=2 lock=600";
    ks_close(f);
    ks_open(f);
    const char *token = ks_token(f, "demo", f->demo_password, NULL);

    token = set_up(f, token);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(post(f, token, "totp/remove", "wrong", ""), 403);
        struct ks_answer a = ks_login(f, "demo", f->demo_password, NULL);
        json_decref(a.json);
        assert_int_equal(a.status, 401);
    }
    assert_int_equal(post(f, token, "totp/remove", f->demo_password, ""), 403);
}

static void key__is_out_of_a_tokens_reach(struct ks *f)
{
    const char *token = ks_token(f, "demo", f->demo_password, NULL);
    const char *totp = TEXT("{\"credential\":{\"user_id\":\"%s\",\"type\":\"totp\",\"blob\":\"AAAA\"}}",
                            ks_id(f, "users", "demo"));
    const char *cert = "{\"credential\":{\"type\":\"cert\"}}";
    struct ks_answer a = ks_as(f, token, "POST", "/v3/credentials", totp);
    const char *other = TEXT("/v3/credentials/%s", ks_text(a.json, "credential.id"));

    assert_true(json_is_null(ks_at(a.json, "credential.blob")));
    json_decref(a.json);
    assert_int_equal(ks_status(f, f->token, "PATCH", other, cert), 400);
    assert_int_equal(
        ks_status(f, token, "PATCH", other, "{\"credential\":{\"type\":\"cert\",\"blob\":\"x\"}}"), 200);
    token = set_up(f, token);

    a = ks_as(f, token, "GET", "/v3/credentials?type=totp", NULL);
    const char *key = TEXT("/v3/credentials/%s", ks_text(a.json, "credentials.0.id"));
    assert_true(json_is_null(ks_at(a.json, "credentials.0.blob")));
    json_decref(a.json);
    assert_int_equal(ks_status(f, token, "GET", key, NULL), 403);
    assert_int_equal(ks_status(f, token, "POST", "/v3/credentials", totp), 403);
    assert_int_equal(ks_status(f, token, "PATCH", key, totp), 403);
    assert_int_equal(ks_status(f, token, "PATCH", key, cert), 403);
    assert_int_equal(ks_status(f, token, "PATCH", other, totp), 403);
    assert_int_equal(ks_status(f, token, "DELETE", key, NULL), 403);
    assert_int_equal(ks_status(f, token, "DELETE", other, NULL), 204);
    assert_int_equal(ks_status(f, f->token, "DELETE", key, NULL), 204);
}

static void code__never_logs_in_alone(struct ks *f)
{
    const char *const ways[] = {"\"multi_factor_auth_enabled\":false",
                                "\"multi_factor_auth_enabled\":true,\"multi_factor_auth_rules\":null",
                                "\"multi_factor_auth_rules\":[[\"totp\"]]"};

    set_up(f, ks_token(f, "demo", f->demo_password, NULL));
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        set_options(f, ways[i]);
        pass(f, TOTP_STEP_S);
        assert_int_equal(log_in(f, NULL, passcode(f)), -E_UNAUTHORIZED);
        assert_int_equal(log_in(f, "", passcode(f)), -E_UNAUTHORIZED);
        assert_int_equal(log_in(f, f->demo_password, passcode(f)), 0);
    }
}

static void code__works_once(struct ks *f)
{
    set_up(f, ks_token(f, "demo", f->demo_password, NULL));
    assert_int_equal(log_in(f, f->demo_password, passcode(f)), -E_UNAUTHORIZED);
    pass(f, TOTP_STEP_S);
    const char *code = passcode(f);
    assert_int_equal(log_in(f, f->demo_password, code), 0);
    assert_int_equal(log_in(f, f->demo_password, code), -E_UNAUTHORIZED);
    ks_close(f);
    ks_open(f);
    pass(f, TOTP_STEP_S);
    assert_int_equal(log_in(f, f->demo_password, code), -E_UNAUTHORIZED);
    assert_int_equal(log_in(f, f->demo_password, passcode(f)), 0);
}

struct race {
    struct ks *f;
    const char *user_id, *code;
    int accepted;
};

WAITS static void spend_in_race(void *arg)
{
    struct race *r = arg;
    int rc = passcode_spend(r->f->identity, r->user_id, slice_str(r->code));

    r->accepted += rc == 0;
}

WAITS static int race(struct ks *f, const char *code)
{
    struct race r = {.f = f, .user_id = ks_id(f, "users", "demo"), .code = code};
    struct task_group group;

    task_group_init(&group, f->env->sched);
    for (int i = 0; i < 20; i++)
        assert_int_equal(task_spawn(f->env->sched, &group, "race", spend_in_race, &r), 0);
    assert_int_equal(task_group_wait(&group, env_now(f->env) + 60 * NS_PER_S), 0);
    task_group_close(&group);
    return r.accepted;
}

static void code__parallel_logins_share_neither_a_code_nor_the_limit(struct ks *f)
{
    set_up(f, ks_token(f, "demo", f->demo_password, NULL));
    pass(f, TOTP_STEP_S);
    assert_int_equal(race(f, passcode(f)), 1);
    assert_int_equal(race(f, "wrong"), 0);
    const struct mirror_record *record = f->identity->model.first[MODEL_PASSCODES];
    assert_int_equal(MIRROR_MESSAGE(record, Rs__IdentityPasscodes)->failures, PASSCODE_FREE_FAILURES);
}

static void code__wrong_ones_make_the_user_wait_but_a_strangers_do_not(struct ks *f)
{
    set_up(f, ks_token(f, "demo", f->demo_password, NULL));
    for (int i = 0; i < 2 * PASSCODE_FREE_FAILURES; i++) {
        assert_int_equal(log_in(f, "wrong", "wrong"), -E_UNAUTHORIZED);
        assert_int_equal(log_in(f, NULL, "wrong"), -E_UNAUTHORIZED);
    }
    pass(f, TOTP_STEP_S);
    assert_int_equal(log_in(f, f->demo_password, passcode(f)), 0);

    pass(f, TOTP_STEP_S);
    for (int i = 0; i < PASSCODE_FREE_FAILURES; i++)
        assert_int_equal(log_in(f, f->demo_password, "wrong"), -E_UNAUTHORIZED);
    assert_int_equal(log_in(f, f->demo_password, passcode(f)), -E_UNAUTHORIZED);
    pass(f, PASSCODE_WAIT_S);
    assert_int_equal(log_in(f, f->demo_password, "wrong"), -E_UNAUTHORIZED);
    pass(f, PASSCODE_WAIT_S);
    assert_int_equal(log_in(f, f->demo_password, passcode(f)), -E_UNAUTHORIZED);
    pass(f, PASSCODE_WAIT_S);
    assert_int_equal(log_in(f, f->demo_password, passcode(f)), 0);
}

static void code__that_was_used_under_a_wrong_clock_locks_nobody_out(struct ks *f)
{
    set_up(f, ks_token(f, "demo", f->demo_password, NULL));
    pass(f, 7200);
    assert_int_equal(log_in(f, f->demo_password, passcode(f)), 0);
    pass(f, TOTP_STEP_S - 7200);
    assert_int_equal(log_in(f, f->demo_password, passcode(f)), 0);
}

static void key__that_an_admin_requires_is_out_of_an_older_sessions_reach(struct ks *f)
{
    const char *token = ks_token(f, "demo", f->demo_password, NULL);
    const char *totp = TEXT("{\"credential\":{\"user_id\":\"%s\",\"type\":\"totp\",\"blob\":\"" SECRET "\"}}",
                            ks_id(f, "users", "demo"));

    assert_int_equal(ks_status(f, f->token, "POST", "/v3/credentials", totp), 201);
    set_options(f, "\"multi_factor_auth_rules\":[[\"password\",\"totp\"]]");
    const char *const readers[] = {token, f->token};
    for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
        struct ks_answer a = ks_as(f, readers[i], "GET", "/v3/credentials?type=totp", NULL);
        assert_true(json_is_null(ks_at(a.json, "credentials.0.blob")));
        json_decref(a.json);
    }
    assert_int_equal(ks_status(f, token, "POST", "/v3/credentials", totp), 403);
}

static void reset__ends_self_service(struct ks *f)
{
    const char *token = set_up(f, ks_token(f, "demo", f->demo_password, NULL));
    struct ks_answer a = ks_as(f, token, "GET", "/v3/credentials?type=totp", NULL);
    const char *key = TEXT("/v3/credentials/%s", ks_text(a.json, "credentials.0.id"));

    json_decref(a.json);
    assert_int_equal(ks_status(f, f->token, "DELETE", key, NULL), 204);
    set_options(f, "\"multi_factor_auth_rules\":null");
    assert_null(strstr(model_user(&f->identity->model, ks_id(f, "users", "demo"))->options, "self_service"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(set_up__is_all_or_nothing),
        KS_TEST(set_up__ends_the_earlier_tokens),
        KS_TEST(remove__not_what_an_admin_requires),
        KS_TEST(lockout__a_password_alone_clears_no_failures),
        KS_TEST(key__is_out_of_a_tokens_reach),
        KS_TEST(code__never_logs_in_alone),
        KS_TEST(code__works_once),
        KS_TEST(code__parallel_logins_share_neither_a_code_nor_the_limit),
        KS_TEST(code__wrong_ones_make_the_user_wait_but_a_strangers_do_not),
        KS_TEST(code__that_was_used_under_a_wrong_clock_locks_nobody_out),
        KS_TEST(key__that_an_admin_requires_is_out_of_an_older_sessions_reach),
        KS_TEST(reset__ends_self_service),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
