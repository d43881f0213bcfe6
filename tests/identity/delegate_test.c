/* tests/identity/delegate_test.c - tokens by trusts, application credentials and one-time codes; of the system; what they may
 * not do, and what ends them. */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define PATH(...) arena_printf(&f->arena, __VA_ARGS__)

static int status_of(struct ks_answer a)
{
    json_decref(a.json);
    return a.status;
}

static char *text_of(struct ks *f, const struct ks_answer *a, const char *path)
{
    return arena_str(&f->arena, slice_str(ks_text(a->json, path)));
}

WAITS static struct ks_answer authenticate(struct ks *f, const char *identity, const char *scope)
{
    return ks_ask(f, "POST", "/v3/auth/tokens", NULL, PATH("{\"auth\":{\"identity\":{%s}%s%s}}", identity, scope ? ",\"scope\":" : "",
                                                           scope ? scope : ""));
}

#define BY_APPLICATION(id, secret) \
    PATH("\"methods\":[\"application_credential\"],\"application_credential\":{\"id\":\"%s\",\"secret\":\"%s\"}", id, secret)

/* Demo's, with further members; its id and secret. */
WAITS static void application(struct ks *f, const char *token, const char *more, char **ret_id, char **ret_secret)
{
    const char      *path = PATH("/v3/users/%s/application_credentials", ks_id(f, "users", "demo"));
    struct ks_answer a = ks_as(f, token, "POST", path, PATH("{\"application_credential\":{%s}}", more));

    assert_int_equal(a.status, 201);
    *ret_id = text_of(f, &a, "application_credential.id");
    *ret_secret = text_of(f, &a, "application_credential.secret");
    json_decref(a.json);
}

static void application__stands_for_its_user(struct ks *f)
{
    const char *demo = ks_token(f, "demo", f->demo_password, NULL), *user = ks_id(f, "users", "demo");
    char       *id, *secret, *own_id, *own_secret;

    application(f, demo, "\"name\":\"a\"", &id, &secret);
    application(f, demo, "\"name\":\"b\",\"secret\":\"chosen\",\"roles\":[{\"name\":\"reader\"}]", &own_id, &own_secret);
    struct ks_answer a = authenticate(f, BY_APPLICATION(id, secret), NULL);
    assert_int_equal(a.status, 201);
    assert_string_equal(ks_text(a.json, "token.methods.0"), "application_credential");
    assert_string_equal(ks_text(a.json, "token.project.name"), "demo");
    assert_int_equal(json_array_size(ks_at(a.json, "token.roles")), 2);
    const char *token = ks_header(f, &a, "X-Subject-Token");
    json_decref(a.json);
    a = authenticate(f, BY_APPLICATION(own_id, "chosen"), NULL);
    assert_int_equal(a.status, 201);
    assert_int_equal(json_array_size(ks_at(a.json, "token.roles")), 1);
    json_decref(a.json);
    a = authenticate(f, PATH("\"methods\":[\"application_credential\"],\"application_credential\":{\"name\":\"a\",\"secret\":\"%s\","
                             "\"user\":{\"id\":\"%s\"}}", secret, user), NULL);
    assert_int_equal(a.status, 201);
    json_decref(a.json);
    ks_assert_error(authenticate(f, BY_APPLICATION(id, "wrong"), NULL), 401, "Unauthorized");
    ks_assert_error(authenticate(f, BY_APPLICATION("none", secret), NULL), 401, "Unauthorized");
    ks_assert_error(authenticate(f, BY_APPLICATION(own_id, secret), NULL), 401, "Unauthorized");
    ks_assert_error(authenticate(f, BY_APPLICATION(id, secret), KS_PROJECT("admin")), 401, "Unauthorized");

    /* It cannot make or read what would give more. */
    assert_int_equal(ks_status(f, token, "GET", "/v3/credentials", NULL), 403);
    assert_int_equal(ks_status(f, token, "POST", PATH("/v3/users/%s/application_credentials", user), "{}"), 403);
    assert_int_equal(ks_status(f, token, "POST", PATH("/v3/users/%s/credentials/OS-EC2", user), "{}"), 403);
    assert_int_equal(ks_status(f, token, "GET", PATH("/v3/users/%s/application_credentials", user), NULL), 200);
    /* Nor can a token by token. */
    a = authenticate(f, PATH("\"methods\":[\"token\"],\"token\":{\"id\":\"%s\"}", token), NULL);
    assert_int_equal(a.status, 201);
    assert_int_equal(ks_status(f, ks_header(f, &a, "X-Subject-Token"), "GET", "/v3/credentials", NULL), 403);
    json_decref(a.json);
    ks_assert_error(authenticate(f, PATH("\"methods\":[\"token\"],\"token\":{\"id\":\"%s\"}", token), "\"unscoped\""), 401, "Unauthorized");

    /* Without the role it is void; deleted, too. */
    const char *grant = PATH("/v3/projects/%s/users/%s/roles/%s", ks_id(f, "projects", "demo"), user, ks_id(f, "roles", "member"));
    assert_int_equal(ks_status(f, f->token, "DELETE", grant, NULL), 204);
    assert_int_equal(ks_status(f, token, "GET", "/v3/auth/catalog", NULL), 401);
    assert_int_equal(ks_status(f, f->token, "PUT", grant, NULL), 204);
    assert_int_equal(ks_status(f, token, "GET", "/v3/auth/catalog", NULL), 200);
    assert_int_equal(ks_status(f, demo, "DELETE", PATH("/v3/users/%s/application_credentials/%s", user, id), NULL), 204);
    assert_int_equal(ks_status(f, token, "GET", "/v3/auth/catalog", NULL), 401);
    assert_int_equal(ks_status(f, f->token, "DELETE", PATH("/v3/users/%s", user), NULL), 204);
    assert_null(f->identity->model.first[MODEL_APPLICATION]);
}

static void application__access_rules_limit_it(struct ks *f)
{
    const char *demo = ks_token(f, "demo", f->demo_password, NULL), *user = ks_id(f, "users", "demo");
    const char *rules = "\"access_rules\":[{\"service\":\"identity\",\"method\":\"GET\",\"path\":\"/v3/users/*/projects\"}]";
    struct identity_context who;
    char                   *id, *secret, *second, *ignored;

    application(f, demo, PATH("\"name\":\"a\",%s", rules), &id, &secret);
    application(f, demo, PATH("\"name\":\"b\",%s", rules), &second, &ignored);
    struct ks_answer a = authenticate(f, BY_APPLICATION(id, secret), NULL);
    assert_int_equal(a.status, 201);
    const char *token = ks_header(f, &a, "X-Subject-Token");
    json_decref(a.json);
    assert_int_equal(ks_status(f, token, "GET", PATH("/v3/users/%s/projects", user), NULL), 200);
    assert_int_equal(ks_status(f, token, "GET", PATH("/v3/users/%s", user), NULL), 401);
    assert_int_equal(ks_status(f, token, "GET", "/v3/auth/catalog", NULL), 401);
    /* A service that asks without a request does not know the rules. */
    assert_int_equal(identity_check_token(f->identity, slice_str(token), &who), -E_UNAUTHORIZED);
    const char *about = PATH("X-Auth-Token: %s\r\nX-Subject-Token: %s\r\n", f->token, token);
    assert_int_equal(status_of(ks_ask(f, "GET", "/v3/auth/tokens", about, NULL)), 404);
    a = ks_ask(f, "GET", "/v3/auth/tokens", PATH("%sOpenStack-Identity-Access-Rules: 1.0\r\n", about), NULL);
    assert_string_equal(ks_text(a.json, "token.application_credential.access_rules.0.method"), "GET");
    json_decref(a.json);

    /* The user has the rule once, as long as it is used. */
    a = ks_as(f, demo, "GET", PATH("/v3/users/%s/access_rules", user), NULL);
    assert_int_equal(json_array_size(ks_at(a.json, "access_rules")), 1);
    const char *rule = PATH("/v3/users/%s/access_rules/%s", user, ks_text(a.json, "access_rules.0.id"));
    json_decref(a.json);
    assert_int_equal(ks_status(f, demo, "DELETE", rule, NULL), 403);
    assert_int_equal(status_of(ks_ask(f, "DELETE", "/v3/auth/tokens", about, NULL)), 204);
    assert_int_equal(ks_status(f, token, "GET", PATH("/v3/users/%s/projects", user), NULL), 401);
    assert_int_equal(ks_status(f, demo, "DELETE", PATH("/v3/users/%s/application_credentials/%s", user, id), NULL), 204);
    assert_int_equal(ks_status(f, demo, "DELETE", PATH("/v3/users/%s/application_credentials/%s", user, second), NULL), 204);
    assert_int_equal(ks_status(f, demo, "DELETE", rule, NULL), 204);
    const char *path = PATH("/v3/users/%s/application_credentials", user);
    assert_int_equal(ks_status(f, demo, "POST", path, "{\"application_credential\":{\"name\":\"c\",\"access_rules\":[{\"service\":"
                               "\"identity\",\"method\":\"GET\",\"path\":\"/v3/a*\"}]}}"), 400);
    assert_int_equal(ks_status(f, demo, "POST", path, "{\"application_credential\":{\"name\":\"c\",\"roles\":[{\"name\":\"admin\"}]}}"), 403);
    assert_int_equal(ks_status(f, demo, "POST", path, "{\"application_credential\":{\"name\":\"c\",\"expires_at\":\"2001-01-01T00:00:00\"}}"), 400);
}

static void access_path__matches_segments(void **state)
{
    static const struct { const char *pattern, *path; bool matches; } cases[] = {
        { "/a/b", "/a/b", true }, { "/a/b", "/a/b/", false }, { "/a/b", "/a", false }, { "/a", "/a/b", false },
        { "/a/*/c", "/a/b/c", true }, { "/a/*/c", "/a//c", false }, { "/a/*/c", "/a/b/b/c", false }, { "/a/{id}", "/a/x", true },
        { "/**", "/", true }, { "/**", "/a/b", true }, { "/a/**", "/a", true }, { "/a/**", "/b", false }, { "/**/z", "/a/b/z", true },
        { "/**/z", "/a/b/y", false }, { "/a/**/b/*/c", "/a/b/b/b/b/x/c", true }, { "/a/**/b/*/c", "/a/b/b/b/b/x/d", false },
        { "/*", "/", false }, { "*", "/a", false },
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(access_path_matches(slice_str(cases[i].pattern), slice_str(cases[i].path)), cases[i].matches);
}

/* Admin trusts demo with a role on project admin. */
WAITS static char *trust(struct ks *f, const char *more)
{
    struct ks_answer a = ks_as(f, f->token, "POST", "/v3/OS-TRUST/trusts",
                               PATH("{\"trust\":{\"trustor_user_id\":\"%s\",\"trustee_user_id\":\"%s\",\"project_id\":\"%s\","
                                    "\"roles\":[{\"name\":\"reader\"}],%s}}", ks_id(f, "users", "admin"), ks_id(f, "users", "demo"),
                                    ks_id(f, "projects", "admin"), more));
    assert_int_equal(a.status, 201);
    char *id = text_of(f, &a, "trust.id");
    json_decref(a.json);
    return id;
}

static void trust__gives_its_roles_and_no_more(struct ks *f)
{
    char            *id = trust(f, "\"impersonation\":true,\"remaining_uses\":1"), *plain = trust(f, "\"impersonation\":false");
    const char      *scope = PATH("{\"OS-TRUST:trust\":{\"id\":\"%s\"}}", id);
    struct ks_answer a = ks_login(f, "demo", f->demo_password, scope);

    assert_int_equal(a.status, 201);
    assert_string_equal(ks_text(a.json, "token.user.name"), "admin");
    assert_string_equal(ks_text(a.json, "token.project.name"), "admin");
    assert_int_equal(json_array_size(ks_at(a.json, "token.roles")), 1);
    const char *token = ks_header(f, &a, "X-Subject-Token");
    json_decref(a.json);
    ks_assert_error(ks_login(f, "demo", f->demo_password, scope), 403, "Forbidden");   /* It was good for one. */
    ks_assert_error(ks_login(f, "admin", f->admin_password, PATH("{\"OS-TRUST:trust\":{\"id\":\"%s\"}}", plain)), 403, "Forbidden");
    assert_int_equal(ks_status(f, token, "GET", "/v3/users", NULL), 403);
    assert_int_equal(ks_status(f, token, "GET", "/v3/credentials", NULL), 403);
    ks_assert_error(authenticate(f, PATH("\"methods\":[\"token\"],\"token\":{\"id\":\"%s\"}", token), KS_PROJECT("admin")), 403, "Forbidden");
    a = ks_login(f, "demo", f->demo_password, PATH("{\"OS-TRUST:trust\":{\"id\":\"%s\"}}", plain));
    assert_string_equal(ks_text(a.json, "token.user.name"), "demo");
    json_decref(a.json);

    const char *demo = ks_token(f, "demo", f->demo_password, NULL);
    assert_int_equal(ks_status(f, demo, "GET", PATH("/v3/OS-TRUST/trusts/%s", id), NULL), 200);
    assert_int_equal(ks_status(f, demo, "DELETE", PATH("/v3/OS-TRUST/trusts/%s", id), NULL), 404);
    assert_int_equal(ks_status(f, demo, "GET", "/v3/OS-TRUST/trusts", NULL), 403);
    assert_int_equal(ks_status(f, f->token, "DELETE", PATH("/v3/OS-TRUST/trusts/%s", id), NULL), 204);
    assert_int_equal(ks_status(f, token, "GET", "/v3/auth/catalog", NULL), 401);
}

WAITS static void renew_password(struct ks *f, const char *name)
{
    const char *password = strcmp(name, "admin") == 0 ? f->admin_password : f->demo_password;
    const char *id = model_id_of_name(&f->identity->model, "user", DOMAIN_DEFAULT, name);

    assert_int_equal(identity_set_password(f->identity, PATH("%s", id), slice_str(password)), 0);
}

/* The clocks go back by 90 s. The last change comes after they have caught up, or before. */
static void trust__ends_with_either_password_after_clocks_went_back(struct ks *f)
{
    static const char *const users[] = { "admin", "demo" };
    static struct env_clock  clock;
    const char              *scope = PATH("{\"OS-TRUST:trust\":{\"id\":\"%s\"}}", trust(f, "\"impersonation\":false"));
    struct identity_context  who;

    clock.offset = env_wall(f->env) - env_now(f->env);
    f->env->clock = &clock;
    for (int i = 0; i < 4; i++) {
        clock.peak = env_wall(f->env) + 90 * NS_PER_S;
        renew_password(f, users[i % 2]);
        int64_t     before_s = env_wall(f->env) / NS_PER_S;
        const char *token = ks_token(f, "demo", f->demo_password, scope);
        assert_int_equal(identity_check_token(f->identity, slice_str(token), &who), 0);
        assert_in_range(who.expires_s - TOKEN_LIFETIME_S, before_s, env_wall(f->env) / NS_PER_S);
        int64_t issued_s = who.issued_s;

        clock.offset += i < 2 ? 100 * NS_PER_S : 0;
        renew_password(f, users[1 - i % 2]);
        assert_int_equal(identity_check_token(f->identity, slice_str(token), &who), -E_UNAUTHORIZED);
        assert_in_range(issued_s, before_s, clock.peak / NS_PER_S + 1);
    }
    f->env->clock = NULL;
}

static void trust__is_deleted_once_no_token_can_need_it(struct ks *f)
{
    const char        *lasting = trust(f, "\"impersonation\":false"), *expired = trust(f, "\"impersonation\":false");
    const char        *unused = trust(f, "\"impersonation\":false,\"remaining_uses\":1");
    const char        *spent = trust(f, "\"impersonation\":false,\"remaining_uses\":1");
    struct expiry_mark mark = { 0 };

    assert_int_equal(expiry_forget(f->identity, &mark), 0);
    ks_token(f, "demo", f->demo_password, PATH("{\"OS-TRUST:trust\":{\"id\":\"%s\"}}", spent));
    ((Rs__IdentityTrust *)model_trust(f->identity, expired))->expires_us = 1;
    for (int day = 0; day < 2; day++) {
        assert_non_null(model_trust(f->identity, spent));
        mark.at -= (TOKEN_LIFETIME_S + MAINTAIN_S + 1) * NS_PER_S;
        assert_int_equal(expiry_forget(f->identity, &mark), 0);
        assert_null(model_trust(f->identity, expired));
    }
    assert_null(model_trust(f->identity, spent));
    assert_non_null(model_trust(f->identity, lasting));
    assert_non_null(model_trust(f->identity, unused));
}

static void system__scope_needs_a_role_there(struct ks *f)
{
    struct ks_answer a = ks_login(f, "admin", f->admin_password, "{\"system\":{\"all\":true}}");

    assert_int_equal(a.status, 201);
    assert_true(json_is_true(ks_at(a.json, "token.system.all")));
    assert_non_null(ks_at(a.json, "token.catalog"));
    const char *token = ks_header(f, &a, "X-Subject-Token");
    json_decref(a.json);
    assert_int_equal(ks_status(f, token, "GET", "/v3/users", NULL), 200);
    ks_assert_error(ks_login(f, "demo", f->demo_password, "{\"system\":{\"all\":true}}"), 401, "Unauthorized");
    ks_assert_error(ks_login(f, "admin", f->admin_password, "{\"system\":{\"all\":false}}"), 400, "Bad Request");
    const char *grant = PATH("/v3/system/users/%s/roles/%s", ks_id(f, "users", "demo"), ks_id(f, "roles", "reader"));
    assert_int_equal(ks_status(f, f->token, "PUT", grant, NULL), 204);
    a = ks_login(f, "demo", f->demo_password, "{\"system\":{\"all\":true}}");
    assert_int_equal(a.status, 201);
    json_decref(a.json);
}

/* RFC 6238, appendix B, to six digits. */
static void totp__codes_of_the_rfc(void **state)
{
    static const struct { int64_t s; uint32_t code; } cases[] = {
        { 59, 287082 }, { 1111111109, 81804 }, { 1111111111, 50471 }, { 1234567890, 5924 }, { 2000000000, 279037 }, { 20000000000, 353130 },
    };
    uint8_t  key[TOTP_KEY_MAX];
    size_t   size;
    uint32_t code;

    (void)state;
    assert_int_equal(totp_key(SLICE("GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"), key, &size), 0);
    assert_memory_equal(key, "12345678901234567890", 20);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(totp_code(slice_of(key, size), cases[i].s, &code), 0);
        assert_int_equal(code, cases[i].code);
    }
    assert_int_equal(totp_key(SLICE("01"), key, &size), -E_SYNTAX);
    assert_int_equal(totp_key(SLICE(""), key, &size), -E_SYNTAX);
}

static void totp__only_with_the_password(struct ks *f)
{
    const char *user = ks_id(f, "users", "demo");
    uint32_t    code;

    assert_int_equal(ks_status(f, f->token, "POST", "/v3/credentials", PATH("{\"credential\":{\"user_id\":\"%s\",\"type\":\"totp\","
                               "\"blob\":\"GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ\"}}", user)), 201);
    assert_int_equal(totp_code(SLICE("12345678901234567890"), env_wall(f->env) / NS_PER_S, &code), 0);
    const char *totp = PATH("\"totp\":{\"user\":{\"id\":\"%s\",\"passcode\":\"%06u\"}}", user, code);
    ks_assert_error(authenticate(f, PATH("\"methods\":[\"totp\"],%s", totp), NULL), 401, "Unauthorized");
    ks_assert_error(authenticate(f, PATH("\"methods\":[\"totp\"],\"totp\":{\"user\":{\"id\":\"%s\",\"passcode\":\"%06u\"}}", user,
                                         (code + 1) % 1000000), NULL), 401, "Unauthorized");
    assert_int_equal(ks_status(f, f->token, "PATCH", PATH("/v3/users/%s", user),
                               "{\"user\":{\"options\":{\"multi_factor_auth_rules\":[[\"password\",\"totp\"]]}}}"), 200);
    ks_assert_error(authenticate(f, PATH("\"methods\":[\"totp\"],%s", totp), NULL), 401, "Unauthorized");
    ks_assert_error(ks_login(f, "demo", f->demo_password, NULL), 401, "Unauthorized");
    struct ks_answer a = authenticate(f, PATH("\"methods\":[\"password\",\"totp\"],%s,\"password\":{\"user\":{\"id\":\"%s\",\"password\":\"%s\"}}", totp, user,
                             f->demo_password), NULL);
    assert_int_equal(a.status, 201);
    assert_int_equal(json_array_size(ks_at(a.json, "token.methods")), 2);
    json_decref(a.json);
}

/* RFC 5849, section 3.4.1.1. */
static void oauth__base_string_of_the_rfc(void **state)
{
    struct http_query params[] = {
        { SLICE("b5"), SLICE("=%3D") }, { SLICE("a3"), SLICE("a") }, { SLICE("c@"), SLICE("") }, { SLICE("a2"), SLICE("r b") },
        { SLICE("oauth_consumer_key"), SLICE("9djdj82h48djs9d2") }, { SLICE("oauth_token"), SLICE("kkk9d7dh3k39sjv7") },
        { SLICE("oauth_signature_method"), SLICE("HMAC-SHA1") }, { SLICE("oauth_timestamp"), SLICE("137131201") },
        { SLICE("oauth_nonce"), SLICE("7d8f3e4a") }, { SLICE("c2"), SLICE("") }, { SLICE("a3"), SLICE("2 q") },
    };
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct slice base = oauth_base_string(&arena, SLICE("POST"), SLICE("http://example.com/request"), params, sizeof params / sizeof params[0]);
    assert_true(slice_equal(base, SLICE("POST&http%3A%2F%2Fexample.com%2Frequest&a2%3Dr%2520b%26a3%3D2%2520q%26a3%3Da%26b5%3D%253D%25253D"
                                        "%26c%2540%3D%26c2%3D%26oauth_consumer_key%3D9djdj82h48djs9d2%26oauth_nonce%3D7d8f3e4a%26"
                                        "oauth_signature_method%3DHMAC-SHA1%26oauth_timestamp%3D137131201%26oauth_token%3Dkkk9d7dh3k39sjv7")));
    arena_done(&arena);
}

/* Sends a request as a consumer signs it. 'secrets': "consumer&token". */
WAITS static struct ks_answer signed_by(struct ks *f, const char *path, const char *consumer, const char *token, const char *verifier,
                                        const char *secrets, const char *nonce, const char *more)
{
    const char       *now = PATH("%lld", (long long)(env_wall(f->env) / NS_PER_S));
    struct http_query params[] = {
        { SLICE("oauth_consumer_key"), slice_str(consumer) }, { SLICE("oauth_token"), slice_str(token) },
        { SLICE("oauth_verifier"), slice_str(verifier) }, { SLICE("oauth_signature_method"), SLICE("HMAC-SHA1") },
        { SLICE("oauth_timestamp"), slice_str(now) }, { SLICE("oauth_nonce"), slice_str(nonce) },
    };
    char         signature[AWS_SIGNATURE_MAX];
    struct slice base = oauth_base_string(&f->arena, SLICE("POST"), slice_str(PATH("http://x%s", path)), params, 6);

    assert_int_equal(s3_signature(base, slice_str(secrets), signature), 0);
    struct slice quoted = http_quote(&f->arena, slice_str(signature), "");
    const char  *headers = PATH("Authorization: OAuth realm=\"r\", oauth_consumer_key=\"%s\", oauth_token=\"%s\", oauth_verifier=\"%s\", "
                                "oauth_signature_method=\"HMAC-SHA1\", oauth_timestamp=\"%s\", oauth_nonce=\"%s\", oauth_signature=\"%.*s\"\r\n%s",
                                consumer, token, verifier, now, nonce, SLICE_ARG(quoted), more);
    return ks_ask(f, "POST", path, headers, strstr(path, "auth/tokens") ? "{\"auth\":{\"identity\":{\"methods\":[\"oauth1\"],\"oauth1\":{}}}}" : NULL);
}

/* A value of a form. */
static char *form(struct ks *f, const struct ks_answer *a, const char *name)
{
    const char *at = strstr(a->text, PATH("%s=", name));
    return at ? PATH("%.*s", (int)strcspn(at + strlen(name) + 1, "&"), at + strlen(name) + 1) : "";
}

static void oauth__from_consumer_to_token(struct ks *f)
{
    const char      *project = ks_id(f, "projects", "demo"), *demo = ks_token(f, "demo", f->demo_password, NULL);
    struct ks_answer a = ks_as(f, f->token, "POST", "/v3/OS-OAUTH1/consumers", "{\"consumer\":{\"description\":\"d\"}}");

    assert_int_equal(a.status, 201);
    const char *consumer = text_of(f, &a, "consumer.id"), *secret = text_of(f, &a, "consumer.secret");
    json_decref(a.json);
    const char *wants = PATH("Requested-Project-Id: %s\r\n", project), *keys = PATH("%s&", secret);
    assert_int_equal(status_of(signed_by(f, "/v3/OS-OAUTH1/request_token", consumer, "", "", "wrong&", "1", wants)), 401);
    a = signed_by(f, "/v3/OS-OAUTH1/request_token", consumer, "", "", keys, "2", wants);
    assert_int_equal(a.status, 201);
    const char *request = form(f, &a, "oauth_token"), *both = PATH("%s&%s", secret, form(f, &a, "oauth_token_secret"));
    assert_int_equal(status_of(signed_by(f, "/v3/OS-OAUTH1/request_token", consumer, "", "", keys, "2", wants)), 401);   /* Once. */

    const char *roles = PATH("{\"roles\":[{\"id\":\"%s\"}]}", ks_id(f, "roles", "reader")), *path = PATH("/v3/OS-OAUTH1/authorize/%s", request);
    assert_int_equal(ks_status(f, demo, "PUT", path, PATH("{\"roles\":[{\"id\":\"%s\"}]}", ks_id(f, "roles", "admin"))), 403);
    a = ks_as(f, demo, "PUT", path, roles);
    assert_int_equal(a.status, 200);
    const char *verifier = text_of(f, &a, "token.oauth_verifier");
    json_decref(a.json);
    assert_int_equal(ks_status(f, f->token, "PUT", path, roles), 403);   /* It is demo's now. */
    assert_int_equal(status_of(signed_by(f, "/v3/OS-OAUTH1/access_token", consumer, request, "no", both, "3", "")), 401);
    a = signed_by(f, "/v3/OS-OAUTH1/access_token", consumer, request, verifier, both, "4", "");
    assert_int_equal(a.status, 201);
    const char *access = form(f, &a, "oauth_token");
    both = PATH("%s&%s", secret, form(f, &a, "oauth_token_secret"));
    assert_int_equal(status_of(signed_by(f, "/v3/OS-OAUTH1/access_token", consumer, request, verifier, both, "5", "")), 401);

    a = signed_by(f, "/v3/auth/tokens", consumer, access, "", both, "6", "");
    assert_int_equal(a.status, 201);
    assert_string_equal(ks_text(a.json, "token.methods.0"), "oauth1");
    assert_string_equal(ks_text(a.json, "token.user.name"), "demo");
    assert_string_equal(ks_text(a.json, "token.OS-OAUTH1.consumer_id"), consumer);
    assert_int_equal(json_array_size(ks_at(a.json, "token.roles")), 1);
    const char *token = ks_header(f, &a, "X-Subject-Token");
    json_decref(a.json);
    assert_int_equal(ks_status(f, token, "GET", "/v3/credentials", NULL), 403);
    path = PATH("/v3/users/%s/OS-OAUTH1/access_tokens/%s", ks_id(f, "users", "demo"), access);
    assert_int_equal(ks_status(f, demo, "GET", path, NULL), 200);
    assert_int_equal(ks_status(f, demo, "DELETE", path, NULL), 204);
    assert_int_equal(ks_status(f, token, "GET", "/v3/auth/catalog", NULL), 401);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(application__stands_for_its_user),
        KS_TEST(application__access_rules_limit_it),
        cmocka_unit_test(access_path__matches_segments),
        KS_TEST(trust__gives_its_roles_and_no_more),
        KS_TEST(trust__ends_with_either_password_after_clocks_went_back),
        KS_TEST(trust__is_deleted_once_no_token_can_need_it),
        KS_TEST(system__scope_needs_a_role_there),
        cmocka_unit_test(totp__codes_of_the_rfc),
        KS_TEST(totp__only_with_the_password),
        cmocka_unit_test(oauth__base_string_of_the_rfc),
        KS_TEST(oauth__from_consumer_to_token),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
