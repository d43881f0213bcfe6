/* tests/identity/policy_test.c - the rules refuse what they do not allow; operators' rules replace them; what is no rule is
 * refused as a whole. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "identity/policy.h"
#include "tests/lib/test.h"

static struct policy_set *set;   /* Built-in rules. */

static struct identity_context who_is(const char *id, const char *role)
{
    struct identity_context who = { .role_count = role != NULL };

    memcpy(who.user_id, id, strlen(id));
    if (role)
        memcpy(who.roles[0], role, strlen(role));
    return who;
}

static bool allows(const char *action, const struct identity_context *who, const char *owner)
{
    return policy_allows(set, action, POLICY_NOBODY, who, &(struct policy_target) { .user_id = owner });
}

static void policy__admin_may(void **state)
{
    struct identity_context admin = who_is("a", "admin");

    (void)state;
    assert_true(allows("identity:list_users", &admin, NULL));
    assert_true(allows("identity:get_user", &admin, "somebody"));
    assert_true(allows("identity:revoke_token", &admin, "somebody"));
}

static void policy__others_only_their_own(void **state)
{
    static const char *const roles[] = { NULL, "member", "reader", "Admin", "admin " };

    (void)state;
    for (size_t i = 0; i < sizeof roles / sizeof roles[0]; i++) {
        struct identity_context who = who_is("u", roles[i]);
        assert_false(allows("identity:list_users", &who, NULL));
        assert_false(allows("identity:create_grant", &who, "u"));
        assert_false(allows("identity:get_user", &who, "v"));
        assert_false(allows("identity:get_user", &who, NULL));
        assert_false(allows("identity:get_user", &who, ""));
        assert_true(allows("identity:get_user", &who, "u"));
        assert_true(allows("identity:get_auth_catalog", &who, NULL));
    }
    struct identity_context nobody = who_is("", NULL);   /* An empty id owns nothing. */
    assert_false(allows("identity:get_user", &nobody, ""));
}

static void policy__unknown_actions_are_refused_even_to_admin(void **state)
{
    struct identity_context admin = who_is("a", "admin");

    (void)state;
    assert_false(allows("identity:no_such_action", &admin, "a"));
    assert_false(allows("", &admin, "a"));
}

static void policy__roles_on_the_project(void **state)
{
    static const struct { const char *role; bool reads, writes, serves, administers; } cases[] = {
        { NULL, false, false, false, false }, { "reader", true, false, false, false }, { "member", false, true, false, false },
        { "service", false, false, true, false }, { "admin", true, true, true, true },
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct identity_context who = who_is("u", cases[i].role);
        assert_int_equal(policy_allows(set, "x:y", POLICY_READER, &who, NULL), cases[i].reads);
        assert_int_equal(policy_allows(set, "x:y", POLICY_MEMBER, &who, NULL), cases[i].writes);
        assert_int_equal(policy_allows(set, "x:y", POLICY_SERVICE, &who, NULL), cases[i].serves);
        assert_int_equal(policy_allows(set, "x:y", POLICY_ADMIN, &who, NULL), cases[i].administers);
        assert_true(policy_allows(set, "x:y", POLICY_ANYBODY, &who, NULL));
        assert_false(policy_allows(set, "x:y", POLICY_NOBODY, &who, NULL));
    }
}

/* Each for a token of user "u" with role "r" on project "p", and a thing of user "u" in project "q". */
static void policy__syntax(void **state)
{
    static const struct { const char *text; bool holds; } cases[] = {
        { "", true }, { "@", true }, { "!", false }, { "role:r", true }, { "role:s", false }, { "not role:s", true }, { "NOT role:r", false },
        { "role:r and role:s", false }, { "role:r or role:s", true }, { "role:s or role:r and role:r", true },
        { "(role:r or role:r) and role:s", false }, { "role:r or role:r and role:s", true }, { "not role:s and role:r", true },
        { "not (role:s or role:r)", false }, { "((role:r))", true }, { "user_id:%(user_id)s", true }, { "(user_id:%(user_id)s)", true },
        { "project_id:%(project_id)s", false }, { "project_id:p", true }, { "tenant_id:p and user_id:%(target.user.id)s", true },
        { "'u':%(user_id)s", true }, { "'v':%(user_id)s", false }, { "domain_id:%(project_id)s", false }, { "system_scope:all", false },
        { "rule:helper and role:r", true }, { "rule:owner", true },
    };
    struct identity_context who = who_is("u", "r");
    char                    file[512];

    (void)state;
    who.project_id[0] = 'p';
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct policy_set *own;
        struct error       err;
        snprintf(file, sizeof file, "# mine\n\nhelper: 'not role:s'  # a comment\r\n\"x:y\": \"%s\"\n", cases[i].text);
        if (policy_set_new(slice_str(file), NULL, &own, &err))
            fail_msg("%s: %s", cases[i].text, err.text);
        if (policy_allows(own, "x:y", POLICY_NOBODY, &who, &(struct policy_target) { .user_id = "u", .project_id = "q" }) != cases[i].holds)
            fail_msg("%s", cases[i].text);
        policy_set_free(own);
    }
}

static void policy__an_operators_file_replaces_rules(void **state)
{
    struct identity_context reader = who_is("u", "reader"), admin = who_is("a", "admin");
    struct policy_set      *own;

    (void)state;
    assert_int_equal(policy_set_new(SLICE("{\"identity:list_users\": \"role:reader\", \"admin_required\": \"role:boss\"}"), NULL, &own, NULL), 0);
    assert_true(policy_allows(own, "identity:list_users", POLICY_NOBODY, &reader, NULL));
    assert_false(policy_allows(own, "identity:list_users", POLICY_NOBODY, &admin, NULL));
    assert_false(policy_allows(own, "identity:list_roles", POLICY_NOBODY, &admin, NULL));   /* By the rule that all others name. */
    assert_false(policy_allows(own, "volume:delete", POLICY_ADMIN, &admin, NULL));
    policy_set_free(own);
}

static void policy__a_pasted_file_means_what_it_shows(void **state)
{
    static const char *const files[] = {
        "\"identity:list_users\": \"role:auditor\u00a0or\u00a0role:clerk\"",
        "\u00a0\u00a0identity:list_users:\u00a0role:auditor\u2003or role:clerk\u200b\u00a0",
        "\u201cidentity:list_users\u201d: \u201crole:auditor or role:clerk\u201d",
        "{\"identity:list_users\": \"role:auditor\\u00a0or\\u202frole:clerk\"}",
        "identity:list_users: not role:admin\u00a0",
    };
    struct identity_context clerk = who_is("u", "clerk"), admin = who_is("a", "admin");
    struct policy_set      *own;

    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        assert_int_equal(policy_set_new(slice_str(files[i]), NULL, &own, NULL), 0);
        assert_true(policy_allows(own, "identity:list_users", POLICY_NOBODY, &clerk, NULL));
        assert_false(policy_allows(own, "identity:list_users", POLICY_NOBODY, &admin, NULL));
        policy_set_free(own);
    }
}

static void policy__what_is_no_rule_is_refused(void **state)
{
    static const char *const files[] = {
        "a: role", "a: role:", "a: :b", "a: (role:b", "a: role:b)", "a: role:b and", "a: role:b role:c", "a: and role:b", "a: ()",
        "a: rule:a", "a: rule:b\nb: not rule:a", "a: http://server/check", "a: user_id:%d", "a: field:shared", "a: \"@\\0\"",
        "a", "a 'b'", "\"a: b", "a: 'b' c", "{", "{\"a\": 1}", "{\"a\": [[[\"role:b\"]]]}", "[]",
    };
    char         deep[POLICY_TEXT_MAX + 64];
    struct error err;

    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        struct policy_set *own = NULL;
        err.text[0] = '\0';
        if (policy_set_new(slice_str(files[i]), NULL, &own, &err) != -E_SYNTAX || own || err.text[0] == '\0')
            fail_msg("%s", files[i]);
    }
    for (int depth = POLICY_DEPTH_MAX - 1; depth <= POLICY_DEPTH_MAX; depth++) {   /* The check itself is one more. */
        struct policy_set *own = NULL;
        int n = snprintf(deep, sizeof deep, "a: %.*s@%.*s", depth, "((((((((((((((((((((((((((((((((((((((((", depth,
                         "))))))))))))))))))))))))))))))))))))))))");
        assert_int_equal(policy_set_new(slice_of(deep, (size_t)n), NULL, &own, &err), depth < POLICY_DEPTH_MAX ? 0 : -E_SYNTAX);
        policy_set_free(own);
    }
    for (int more = 0; more < 2; more++) {
        struct policy_set *own = NULL;
        memset(deep, 'x', sizeof deep);
        memcpy(deep, "a: role:", 8);
        assert_int_equal(policy_set_new(slice_of(deep, 3 + POLICY_TEXT_MAX + (size_t)more), NULL, &own, &err), more ? -E_LIMIT : 0);
        policy_set_free(own);
    }
}

static void policy__a_check_is_cheap(void **state)
{
    enum { ROUNDS = 1000000 };
    struct identity_context who = who_is("u", "member");
    struct timespec         from, to;
    uint32_t                yes = 0;

    (void)state;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &from);
    for (int i = 0; i < ROUNDS; i++)
        yes += policy_allows(set, "volume:get_all", POLICY_MEMBER, &who, NULL);
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &to);
    int64_t ns = ((to.tv_sec - from.tv_sec) * 1000000000 + to.tv_nsec - from.tv_nsec) / ROUNDS;
    print_message("policy check: %lld ns\n", (long long)ns);
    assert_int_equal(yes, ROUNDS);
    assert_true(ns < 10000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(policy__admin_may),
        cmocka_unit_test(policy__roles_on_the_project),
        cmocka_unit_test(policy__others_only_their_own),
        cmocka_unit_test(policy__unknown_actions_are_refused_even_to_admin),
        cmocka_unit_test(policy__syntax),
        cmocka_unit_test(policy__an_operators_file_replaces_rules),
        cmocka_unit_test(policy__a_pasted_file_means_what_it_shows),
        cmocka_unit_test(policy__what_is_no_rule_is_refused),
        cmocka_unit_test(policy__a_check_is_cheap),
    };
    struct error err;

    if (policy_set_new(SLICE_NONE, NULL, &set, &err)) {
        fprintf(stderr, "%s\n", err.text);
        return 1;
    }
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    policy_set_free(set);
    return failed;
}
