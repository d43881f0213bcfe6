/* A user's own second factor: a refused change changes nothing, and an admin's demand stays. */
#include "base/log.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define TEXT(...) arena_printf(&f->arena, __VA_ARGS__)
#define SECRET "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"

static const char *passcode(struct ks *f)
{
    uint32_t code;

    assert_int_equal(totp_code(SLICE("12345678901234567890"), env_wall(f->env) / NS_PER_S, &code), 0);
    return TEXT("%06u", code);
}

WAITS static int post(struct ks *f, const char *token, const char *route, const char *password,
                      const char *secret)
{
    return ks_status(f, token, "POST", TEXT("/v3/users/%s/%s", ks_id(f, "users", "demo"), route),
                     TEXT("{\"totp\":{\"password\":\"%s\",\"secret\":\"%s\",\"passcode\":\"%s\"}}", password,
                          secret, passcode(f)));
}

/* Returns the token of a login with both factors. */
WAITS static const char *set_up(struct ks *f, const char *token)
{
    struct identity_context who;
    struct error err;
    char next[TOKEN_TEXT_MAX];

    assert_int_equal(post(f, token, "totp", f->demo_password, SECRET), 204);
    const struct identity_login login = {.user_id = slice_str(ks_id(f, "users", "demo")),
                                         .password = slice_str(f->demo_password),
                                         .passcode = slice_str(passcode(f))};
    assert_int_equal(identity_login(f->identity, &login, next, &who, &err), 0);
    return TEXT("%s", next);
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

    assert_string_equal(ks_text(a.json, "credential.blob"), "AAAA");
    json_decref(a.json);
    assert_int_equal(ks_status(f, token, "PATCH", other, cert), 200);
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

WAITS static int log_in_by_passcode(struct ks *f)
{
    const struct identity_login login = {.user_id = slice_str(ks_id(f, "users", "demo")),
                                         .passcode = slice_str(passcode(f))};
    struct identity_context who;
    struct error err;
    char token[TOKEN_TEXT_MAX];

    return identity_login(f->identity, &login, token, &who, &err);
}

static void key__does_not_log_in_alone_once_the_factor_is_off(struct ks *f)
{
    const char *const ways[] = {
        "\"multi_factor_auth_enabled\":false,\"multi_factor_auth_rules\":[[\"password\",\"totp\"]]",
        "\"multi_factor_auth_enabled\":false", "\"multi_factor_auth_rules\":null",
        "\"multi_factor_auth_rules\":[]", "\"multi_factor_auth_rules\":[[\"password\"]]"};

    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        set_up(f, ks_token(f, "demo", f->demo_password, NULL));
        set_options(f, ways[i]);
        assert_int_equal(log_in_by_passcode(f), -E_UNAUTHORIZED);
        set_options(f, "\"multi_factor_auth_rules\":null");
        assert_int_equal(log_in_by_passcode(f), -E_UNAUTHORIZED);
    }
    set_options(f, "\"multi_factor_auth_rules\":[[\"totp\"]]");
    assert_int_equal(log_in_by_passcode(f), 0);
}

static void key__stays_protected_when_an_admin_makes_the_factor_mandatory(struct ks *f)
{
    const char *token = set_up(f, ks_token(f, "demo", f->demo_password, NULL));

    set_options(f,
                "\"multi_factor_auth_enabled\":true,\"multi_factor_auth_rules\":[[\"password\",\"totp\"]]");
    assert_int_equal(post(f, token, "totp/remove", f->demo_password, ""), 409);
    struct ks_answer a = ks_as(f, token, "GET", "/v3/credentials?type=totp", NULL);
    assert_true(json_is_null(ks_at(a.json, "credentials.0.blob")));
    json_decref(a.json);
    set_options(f, "\"multi_factor_auth_enabled\":false");
    assert_int_equal(log_in_by_passcode(f), -E_UNAUTHORIZED);
    set_options(f, "\"multi_factor_auth_enabled\":true,\"multi_factor_auth_rules\":[[\"totp\"]]");
    assert_int_equal(log_in_by_passcode(f), 0);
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
        KS_TEST(key__does_not_log_in_alone_once_the_factor_is_off),
        KS_TEST(key__stays_protected_when_an_admin_makes_the_factor_mandatory),
        KS_TEST(reset__ends_self_service),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
