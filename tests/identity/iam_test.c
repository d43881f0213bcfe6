/* tests/identity/iam_test.c - records of AWS IAM: names, ARNs, changes, access keys. */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "identity/maker.h"
#include "identity/private.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

static int make(struct ks *f, enum iam_kind kind, const char *project, const char *path, const char *name)
{
    Rs__IamEntity entity = RS__IAM_ENTITY__INIT;

    entity.account = arena_str(&f->arena, slice_str(ks_id(f, "projects", project)));
    entity.path = arena_str(&f->arena, slice_str(path));
    entity.name = arena_str(&f->arena, slice_str(name));
    return iam_create(f->identity, &f->arena, kind, &entity);
}

static const Rs__IamEntity *find(struct ks *f, enum iam_kind kind, const char *project, const char *name)
{
    return iam_find(f->identity, kind, ks_id(f, "projects", project), slice_str(name));
}

static int rename_to(void *arg, struct arena *arena, Rs__IamEntity *entity)
{
    entity->name = arena_str(arena, slice_str(arg));
    return entity->name ? 0 : -ENOMEM;
}

static int refuse(void *arg, const Rs__IamEntity *entity)
{
    (void)entity;
    return *(int *)arg;
}

static void name__is_unique_without_case(struct ks *f)
{
    assert_int_equal(make(f, IAM_USER, "demo", "/", "Bob"), 0);
    assert_int_equal(make(f, IAM_USER, "demo", "/x/", "bOB"), -EEXIST);
    assert_int_equal(make(f, IAM_GROUP, "demo", "/", "bob"), 0);
    assert_int_equal(make(f, IAM_USER, "admin", "/", "bob"), 0);
    assert_string_equal(find(f, IAM_USER, "demo", "bob")->name, "Bob");
    assert_null(find(f, IAM_ROLE, "demo", "bob"));
    assert_null(find(f, IAM_USER, "demo", ""));
    assert_int_equal(iam_count(f->identity, IAM_USER, ks_id(f, "projects", "demo")), 1);

    char id[IAM_ID_BYTES], to[] = "eve", same[] = "EVE";
    text_copy(id, sizeof id, find(f, IAM_USER, "demo", "bob")->id);
    assert_int_equal(strlen(id), IAM_ID_BYTES - 1);
    assert_int_equal(make(f, IAM_USER, "demo", "/", "Eve"), 0);
    assert_int_equal(iam_edit(f->identity, &f->arena, id, NULL, rename_to, to), -EEXIST);
    int gone = 0, no = -E_FORBIDDEN;
    assert_int_equal(iam_delete(f->identity, &f->arena, find(f, IAM_USER, "demo", "eve")->id, refuse, &no), -E_FORBIDDEN);
    assert_int_equal(iam_delete(f->identity, &f->arena, find(f, IAM_USER, "demo", "eve")->id, refuse, &gone), 0);
    assert_int_equal(iam_edit(f->identity, &f->arena, id, NULL, rename_to, to), 0);
    assert_null(find(f, IAM_USER, "demo", "bob"));
    assert_int_equal(iam_edit(f->identity, &f->arena, id, NULL, rename_to, same), 0);   /* Only its case. */
    assert_string_equal(find(f, IAM_USER, "demo", "eve")->name, "EVE");
    assert_string_equal(find(f, IAM_USER, "demo", "eve")->id, id);
    assert_int_equal(make(f, IAM_USER, "demo", "/", "bob"), 0);
}

static void federate(struct ks *f, const char *user_id, int64_t valid_until_us)
{
    Rs__IdentityProvider provider = RS__IDENTITY_PROVIDER__INIT;
    Rs__IdentityUser     user = *model_user(&f->identity->model, user_id);
    struct txn           txn;

    provider.id = user.provider_id = arena_str(&f->arena, SLICE("corp"));
    provider.enabled = true;
    user.valid_until_us = valid_until_us;
    txn_begin(&txn, &f->identity->model, &f->arena);
    txn_set(&txn, MODEL_PROVIDER, provider.id, &provider.base);
    txn_set(&txn, MODEL_USER, user_id, &user.base);
    assert_int_equal(txn_commit(&txn), 0);
}

static void holder__goes_on_after_an_expired_login(struct ks *f)
{
    const char             *user = arena_str(&f->arena, slice_str(ks_id(f, "users", "demo")));
    const char             *home = arena_str(&f->arena, slice_str(ks_id(f, "projects", "demo")));
    struct identity_context who;

    federate(f, user, 1);
    assert_int_equal(holder_resolve(f->identity, slice_str(user), home, true, &who), 0);
    assert_true(identity_has_role(&who, "member"));
    assert_int_equal(holder_resolve(f->identity, slice_str(user), home, false, &who), -E_UNAUTHORIZED);
    assert_false(maker_is_present(f->identity, slice_str(user)));
    federate(f, user, 0);   /* The mapping has refused a login. */
    assert_int_equal(holder_resolve(f->identity, slice_str(user), home, true, &who), -E_UNAUTHORIZED);
}

static void edit__needs_what_it_relies_on(struct ks *f)
{
    char to[] = "b";

    assert_int_equal(make(f, IAM_USER, "demo", "/", "a"), 0);
    const char *id = arena_str(&f->arena, slice_str(find(f, IAM_USER, "demo", "a")->id));
    assert_int_equal(iam_edit(f->identity, &f->arena, id, "AGPANOTHING", rename_to, to), -ENOENT);
    assert_int_equal(iam_edit(f->identity, &f->arena, "AIDANOTHING", NULL, rename_to, to), -ENOENT);
    assert_int_equal(make(f, IAM_GROUP, "demo", "/", "g"), 0);
    const char *group = arena_str(&f->arena, slice_str(find(f, IAM_GROUP, "demo", "g")->id));
    assert_int_equal(iam_edit(f->identity, &f->arena, id, group, rename_to, to), 0);
    assert_non_null(find(f, IAM_USER, "demo", "b"));
    assert_string_equal(find(f, IAM_GROUP, "demo", "g")->id, group);
}

static int describe(void *arg, struct arena *arena, Rs__IamEntity *entity)
{
    (void)arena;
    entity->description = arg;
    return 0;
}

/* A role of 'demo' with this description, or, with an id, its new one. Each has an arena of its own. */
WAITS static int fill(struct ks *f, char *account, const char *id, char *name, char *text)
{
    Rs__IamEntity entity = RS__IAM_ENTITY__INIT;
    struct arena  arena;
    char          root[] = "/";
    int           rc;

    entity.account = account;
    entity.name = name;
    entity.path = root;
    entity.description = text;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = id ? iam_edit(f->identity, &arena, id, NULL, describe, text) : iam_create(f->identity, &arena, IAM_ROLE, &entity);
    arena_done(&arena);
    return rc;
}

static void account__has_so_much_room(struct ks *f)
{
    enum { EACH = 510 * 1024, COUNT = IAM_ACCOUNT_BYTES_MAX / EACH };
    char *demo = arena_str(&f->arena, slice_str(ks_id(f, "projects", "demo")));
    char *text = malloc(EACH + 1), *half = text + EACH / 2, id[IAM_ID_BYTES], name[16];

    memset(text, 'x', EACH);
    text[EACH] = '\0';
    for (int i = 0; i <= COUNT; i++) {
        snprintf(name, sizeof name, "r%d", i);
        assert_int_equal(fill(f, demo, NULL, name, text), i < COUNT ? 0 : -EDQUOT);
    }
    assert_int_equal(make(f, IAM_ROLE, "admin", "/", "r"), 0);   /* Nobody else is concerned. */
    text_copy(id, sizeof id, find(f, IAM_ROLE, "demo", "r0")->id);
    assert_int_equal(fill(f, demo, id, NULL, half), 0);
    assert_int_equal(fill(f, demo, NULL, name, half), 0);
    assert_int_equal(fill(f, demo, id, NULL, text), -EDQUOT);
    assert_int_equal(fill(f, demo, id, NULL, half + 1), 0);
    free(text);
}

static const char *project_make(struct ks *f, const char *name, const char *more, int status)
{
    const char *body = arena_printf(&f->arena, "{\"project\":{\"name\":\"%s\"%s}}", name, more);

    assert_int_equal(ks_status(f, f->token, "POST", "/v3/projects", body), status);
    return status == 201 ? ks_id(f, "projects", name) : NULL;
}

static void check_arn(struct ks *f, enum iam_kind kind, const char *project, const char *name, const char *arn)
{
    const Rs__IamEntity *entity = find(f, kind, project, name);

    assert_non_null(entity);
    assert_string_equal(iam_arn(&f->arena, entity), arn);
    assert_ptr_equal(iam_of_arn(f->identity, slice_str(arn)), entity);
    assert_null(iam_of_arn(f->identity, slice_str(arena_printf(&f->arena, "%sx", arn))));
}

static void arn__leads_to_its_entity(struct ks *f)
{
    const char *demo = ks_id(f, "projects", "demo");

    assert_int_equal(make(f, IAM_USER, "demo", "/a/b/", "Bob"), 0);
    assert_int_equal(make(f, IAM_ROLE, "demo", "/", "r"), 0);
    assert_int_equal(make(f, IAM_PROVIDER, "demo", "/", "example.org:8080/realms/x"), 0);
    check_arn(f, IAM_USER, "demo", "bob", arena_printf(&f->arena, "arn:aws:iam::%s:user/a/b/Bob", demo));
    check_arn(f, IAM_ROLE, "demo", "r", arena_printf(&f->arena, "arn:aws:iam::%s:role/r", demo));
    check_arn(f, IAM_PROVIDER, "demo", "example.org:8080/realms/x",
              arena_printf(&f->arena, "arn:aws:iam::%s:oidc-provider/example.org:8080/realms/x", demo));
    assert_null(iam_of_arn(f->identity, slice_str(arena_printf(&f->arena, "arn:aws:iam::%s:user/Bob", demo))));
    assert_null(iam_of_arn(f->identity, SLICE("arn:aws:iam::")));
    assert_null(iam_of_arn(f->identity, SLICE("arn:aws:iam:::user")));
    assert_null(iam_of_arn(f->identity, SLICE("")));
}

static void arn__without_account(struct ks *f)
{
    const char *one = project_make(f, "one", ",\"iam_arns\":\"bare\"", 201);

    project_make(f, "two", ",\"iam_arns\":\"bare\"", 201);
    project_make(f, "three", ",\"iam_arns\":\"short\"", 400);
    assert_int_equal(make(f, IAM_ROLE, "one", "/", "r"), 0);
    assert_int_equal(make(f, IAM_ROLE, "two", "/", "R"), -EEXIST);   /* They share their names. */
    assert_int_equal(make(f, IAM_ROLE, "demo", "/", "r"), 0);
    check_arn(f, IAM_ROLE, "one", "r", "arn:aws:iam:::role/r");
    assert_null(find(f, IAM_ROLE, "two", "r"));
    assert_string_equal(iam_arn_account(f->identity, one), "");
    /* To policies arn:aws:iam:::user/ID is somebody already. */
    assert_int_equal(make(f, IAM_USER, "one", "/", ks_id(f, "projects", "demo")), -EEXIST);
    assert_int_equal(make(f, IAM_USER, "one", "/", ks_id(f, "users", "demo")), -EEXIST);
    assert_int_equal(make(f, IAM_USER, "one", "/", one), 0);
    assert_int_equal(make(f, IAM_USER, "demo", "/", one), 0);
    char *other = arena_str(&f->arena, slice_str(ks_id(f, "users", "admin")));
    assert_int_equal(iam_edit(f->identity, &f->arena, find(f, IAM_USER, "one", one)->id, NULL, rename_to, other), -EEXIST);
    assert_int_equal(ks_status(f, f->token, "PATCH", arena_printf(&f->arena, "/v3/projects/%s", one),
                               "{\"project\":{\"iam_arns\":\"\"}}"), 400);
}

static void key__opens_what_its_user_may(struct ks *f)
{
    const char                    *demo = ks_id(f, "projects", "demo");
    const struct identity_context *who;
    struct slice                   secret;
    struct iam_key                 key, second, *keys;
    char                           text[IAM_SECRET_BYTES], other[IAM_SECRET_BYTES], token[TOKEN_TEXT_MAX];
    struct identity_context        login;
    uint32_t                       count;

    assert_int_equal(make(f, IAM_USER, "demo", "/", "bob"), 0);
    const char *id = arena_str(&f->arena, slice_str(find(f, IAM_USER, "demo", "bob")->id));
    assert_int_equal(iam_key_create(f->identity, &f->arena, id, demo, NULL, &key, text), 0);
    assert_int_equal(strlen(key.access), 20);
    assert_int_equal(strlen(text), 40);
    assert_int_equal(identity_s3_key(f->identity, slice_str(key.access), &who, &secret), 0);
    assert_true(slice_equal(secret, slice_str(text)));
    assert_int_equal(who->principal, IDENTITY_IAM_USER);
    assert_string_equal(who->user_id, id);
    assert_string_equal(who->project_id, demo);
    assert_int_equal(who->role_count, 0);
    assert_int_equal(login_by_key(f->identity, id, demo, token, &login, NULL), -E_UNAUTHORIZED);   /* No way into Keystone. */

    assert_int_equal(iam_key_create(f->identity, &f->arena, id, demo, NULL, &second, other), 0);
    assert_int_equal(iam_key_create(f->identity, &f->arena, id, demo, NULL, &second, other), -E_LIMIT);
    assert_int_equal(iam_keys(f->identity, &f->arena, id, demo, &keys, &count), 0);
    assert_int_equal(count, 2);
    assert_true(strcmp(keys[0].access, keys[1].access) < 0 && keys[0].active && keys[0].created_s > 0);

    assert_int_equal(iam_key_activate(f->identity, &f->arena, id, demo, slice_str(key.access), false), 0);
    assert_int_equal(identity_s3_key(f->identity, slice_str(key.access), &who, &secret), -E_UNAUTHORIZED);
    assert_int_equal(iam_key_activate(f->identity, &f->arena, id, demo, slice_str(key.access), true), 0);
    assert_int_equal(identity_s3_key(f->identity, slice_str(key.access), &who, &secret), 0);
    assert_int_equal(iam_key_activate(f->identity, &f->arena, id, "admin", slice_str(key.access), true), -ENOENT);
    assert_int_equal(iam_key_delete(f->identity, id, "admin", slice_str(key.access)), -ENOENT);
    assert_int_equal(iam_key_delete(f->identity, id, demo, slice_str(key.access)), 0);
    assert_int_equal(identity_s3_key(f->identity, slice_str(key.access), &who, &secret), -E_UNAUTHORIZED);
    assert_int_equal(iam_key_delete(f->identity, id, demo, slice_str(key.access)), -ENOENT);
}

static void key__is_void_without_its_user(struct ks *f)
{
    const char                    *home = project_make(f, "home", "", 201);
    const struct identity_context *who;
    struct slice                   secret;
    struct iam_key                 key;
    char                           text[IAM_SECRET_BYTES];

    assert_int_equal(make(f, IAM_USER, "home", "/", "bob"), 0);
    const char *id = arena_str(&f->arena, slice_str(find(f, IAM_USER, "home", "bob")->id));
    assert_int_equal(iam_key_create(f->identity, &f->arena, id, home, NULL, &key, text), 0);
    const char *path = arena_printf(&f->arena, "/v3/projects/%s", home);
    assert_int_equal(ks_status(f, f->token, "PATCH", path, "{\"project\":{\"enabled\":false}}"), 200);
    assert_int_equal(identity_s3_key(f->identity, slice_str(key.access), &who, &secret), -E_UNAUTHORIZED);
    assert_int_equal(ks_status(f, f->token, "PATCH", path, "{\"project\":{\"enabled\":true}}"), 200);
    assert_int_equal(identity_s3_key(f->identity, slice_str(key.access), &who, &secret), 0);
    assert_int_equal(ks_status(f, f->token, "DELETE", path, NULL), 204);
    assert_int_equal(identity_s3_key(f->identity, slice_str(key.access), &who, &secret), -E_UNAUTHORIZED);
    /* With the project goes all that IAM kept of it. */
    assert_null(iam_get(f->identity, id));
    assert_int_equal(credential_count(f->identity, id), 0);
}

/* --- Temporary credentials. --- */

static int open_it(struct ks *f, const char *access, const char *token, const struct identity_context **ret_who)
{
    return iam_session_open(f->identity, &f->arena, slice_str(access), slice_str(token), ret_who);
}

static void session__is_good_for_its_time_and_principal(struct ks *f)
{
    const char                    *demo = ks_id(f, "projects", "demo");
    const struct identity_context *who;
    int64_t                        now_s = env_wall(f->env) / NS_PER_S;
    Rs__IamSession                 session = RS__IAM_SESSION__INIT;
    char                          *token, *other, name[] = "me", policy[IAM_SESSION_BYTES_MAX + 1];

    assert_int_equal(make(f, IAM_ROLE, "demo", "/", "r"), 0);
    session.principal = arena_str(&f->arena, slice_str(find(f, IAM_ROLE, "demo", "r")->id));
    session.account = arena_str(&f->arena, slice_str(demo));
    session.name = name;
    session.expires_s = now_s + 60;
    assert_int_equal(iam_session_seal(f->identity, &f->arena, &session, &token), 0);
    const char *access = session.access;
    assert_int_equal(open_it(f, access, token, &who), 0);
    assert_int_equal(who->principal, IDENTITY_IAM_ROLE);
    assert_string_equal(who->project_id, demo);
    assert_string_equal(who->session->secret, session.secret);
    assert_int_equal(open_it(f, "ASIA", token, &who), -E_UNAUTHORIZED);
    assert_int_equal(open_it(f, access, "", &who), -E_UNAUTHORIZED);
    assert_int_equal(open_it(f, access, arena_printf(&f->arena, "%sAAAA", token), &who), -E_UNAUTHORIZED);
    assert_int_equal(open_it(f, access, f->token, &who), -E_UNAUTHORIZED);   /* A login's is none. */
    assert_int_equal(identity_check_token(f->identity, slice_str(token), &(struct identity_context) { 0 }), -E_UNAUTHORIZED);

    session.expires_s = now_s;
    assert_int_equal(iam_session_seal(f->identity, &f->arena, &session, &other), 0);
    assert_int_equal(open_it(f, session.access, other, &who), -ETIMEDOUT);

    memset(policy, 'x', sizeof policy);
    policy[IAM_SESSION_BYTES_MAX] = '\0';
    session.policy = policy;
    assert_int_equal(iam_session_seal(f->identity, &f->arena, &session, &other), -E_LIMIT);
    session.expires_s = now_s + 60;
    policy[IAM_SESSION_BYTES_MAX - 300] = '\0';
    assert_int_equal(iam_session_seal(f->identity, &f->arena, &session, &other), 0);
    assert_true(strlen(other) <= IAM_TOKEN_TEXT_MAX);
    assert_int_equal(open_it(f, session.access, other, &who), 0);

    assert_int_equal(iam_delete(f->identity, &f->arena, session.principal, NULL, NULL), 0);
    assert_int_equal(open_it(f, access, token, &who), -E_UNAUTHORIZED);
}

static void session__of_a_keystone_user_ends_with_his_tokens(struct ks *f)
{
    const struct identity_context *who;
    Rs__IamSession                 session = RS__IAM_SESSION__INIT;
    char                          *token;

    session.principal = arena_str(&f->arena, slice_str(ks_id(f, "users", "demo")));
    session.account = arena_str(&f->arena, slice_str(ks_id(f, "projects", "demo")));
    session.expires_s = env_wall(f->env) / NS_PER_S + 60;
    assert_int_equal(iam_session_seal(f->identity, &f->arena, &session, &token), 0);
    assert_int_equal(open_it(f, session.access, token, &who), 0);
    assert_true(who->principal == IDENTITY_KEYSTONE && identity_has_role(who, "member"));
    assert_int_equal(identity_set_password(f->identity, session.principal, SLICE("another")), 0);
    assert_int_equal(open_it(f, session.access, token, &who), -E_UNAUTHORIZED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(name__is_unique_without_case),
        KS_TEST(holder__goes_on_after_an_expired_login),
        KS_TEST(edit__needs_what_it_relies_on),
        KS_TEST(account__has_so_much_room),
        KS_TEST(arn__leads_to_its_entity),
        KS_TEST(arn__without_account),
        KS_TEST(key__opens_what_its_user_may),
        KS_TEST(key__is_void_without_its_user),
        KS_TEST(session__is_good_for_its_time_and_principal),
        KS_TEST(session__of_a_keystone_user_ends_with_his_tokens),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
