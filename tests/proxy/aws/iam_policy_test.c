/* tests/proxy/aws/iam_policy_test.c - policies of principals and roles: what they may hold, and how they are judged; and IAM's
 * principals in policies of buckets. */
#include "proxy/aws/policy.h"

#include <stdlib.h>

#include "identity/iam.h"
#include "tests/lib/arena_case.h"
#include "tests/lib/test.h"

static int parse(const char *json, enum policy_use use, struct s3_policy **ret)
{
    struct error err = { .text = "" };
    int          rc = use == POLICY_OF_BUCKET ? s3_policy_parse(&arena, slice_str(json), SLICE("box"), ret, &err)
                                              : s3_policy_parse_for(&arena, slice_str(json), use, ret, &err);

    assert_true(rc == 0 || err.text[0]);
    return rc;
}

/* A policy of one statement with these members. */
static const struct s3_policy *statement(enum policy_use use, const char *members)
{
    struct s3_policy *policy = NULL;

    if (parse(arena_printf(&arena, "{\"Version\":\"2012-10-17\",\"Statement\":[{%s}]}", members), use, &policy))
        fail_msg("refused: %s", members);
    return policy;
}

static void malformed(enum policy_use use, const char *members)
{
    struct s3_policy *policy = NULL;
    char             *json = arena_printf(&arena, "{\"Version\":\"2012-10-17\",\"Statement\":[{%s}]}", members);

    if (parse(json, use, &policy) != S3_MALFORMED_POLICY)
        fail_msg("taken: %s", members);
}

#define ALLOW "\"Effect\":\"Allow\","
#define ANY ",\"Resource\":\"*\""

static void principal__has_actions_and_resources_of_any_service(void **state)
{
    (void)state;
    statement(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":[\"s3:*\",\"iam:GetUser\",\"ec2:Run*\",\"s3:NotYet\"]" ANY);
    statement(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":\"*\",\"Resource\":[\"arn:aws:iam::1:user/x\",\"arn:aws:s3:::box/*\"]");
    statement(POLICY_OF_PRINCIPAL, ALLOW "\"Principal\":\"*\",\"Action\":\"*\"" ANY);
    malformed(POLICY_OF_PRINCIPAL, ALLOW "\"Principal\":{\"AWS\":\"*\"},\"Action\":\"*\"" ANY);
    malformed(POLICY_OF_PRINCIPAL, ALLOW "\"Principal\":\"arn:aws:iam:::username\",\"Action\":\"*\"" ANY);
    malformed(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":\"*\"");
    malformed(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":\"GetObject\"" ANY);
    malformed(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":\":GetObject\"" ANY);
    malformed(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":\"s3:\"" ANY);
    malformed(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":\"s3:*\",\"Resource\":\"box\"");
    malformed(POLICY_OF_TRUST, ALLOW "\"Principal\":\"*\",\"Action\":\"sts:AssumeRole\"" ANY);
    malformed(POLICY_OF_TRUST, ALLOW "\"Action\":\"sts:AssumeRole\"");
    statement(POLICY_OF_TRUST, ALLOW "\"Principal\":{\"Federated\":\"arn:aws:iam::1:oidc-provider/x\"},\"Action\":\"sts:AssumeRole\"");
}

static void sid__is_unique(void **state)
{
    struct s3_policy *policy = NULL;

    (void)state;
    assert_int_equal(parse("{\"Statement\":[{\"Sid\":\"a\"," ALLOW "\"Action\":\"*\"" ANY "},{\"Sid\":\"b\"," ALLOW "\"Action\":\"*\"" ANY
                           "},{" ALLOW "\"Action\":\"*\"" ANY "},{" ALLOW "\"Action\":\"*\"" ANY "}]}", POLICY_OF_PRINCIPAL, &policy), 0);
    assert_int_equal(parse("{\"Statement\":[{\"Sid\":\"a\"," ALLOW "\"Action\":\"*\"" ANY "},{" ALLOW "\"Action\":\"*\"" ANY
                           "},{\"Sid\":\"a\"," ALLOW "\"Action\":\"*\"" ANY "}]}", POLICY_OF_PRINCIPAL, &policy), S3_MALFORMED_POLICY);
}

static enum policy_verdict s3_says(const struct s3_policy *policy, enum s3_action action, const char *bucket, const char *key)
{
    const struct policy_who who = { .user_id = SLICE("AIDA1") };
    struct policy_request   rq = { .who = &who, .action = action, .bucket = slice_str(bucket), .object = slice_str(key) };

    return s3_policy_judge(policy, &rq, &arena);
}

static enum policy_verdict other_says(const struct s3_policy *policy, const char *action, const char *arn)
{
    const struct policy_who who = { .user_id = SLICE("AIDA1") };
    struct policy_request   rq = { .who = &who, .other = slice_str(action), .arn = slice_str(arn) };

    return s3_policy_judge(policy, &rq, &arena);
}

static void service__each_has_its_own_actions_and_resources(void **state)
{
    const struct s3_policy *p;

    (void)state;
    p = statement(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":[\"s3:Get*\",\"iam:get*\"]" ANY);
    assert_int_equal(s3_says(p, S3_DO_GET_OBJECT, "box", "a"), POLICY_ALLOW);
    assert_int_equal(s3_says(p, S3_DO_PUT_OBJECT, "box", "a"), POLICY_NONE);
    assert_int_equal(other_says(p, "iam:GetUser", "arn:aws:iam::1:user/x"), POLICY_ALLOW);
    assert_int_equal(other_says(p, "iam:ListUsers", "*"), POLICY_NONE);
    assert_int_equal(other_says(p, "sns:GetUser", "*"), POLICY_NONE);

    p = statement(POLICY_OF_PRINCIPAL, ALLOW "\"NotAction\":\"iam:*\"" ANY);
    assert_int_equal(s3_says(p, S3_DO_PUT_OBJECT, "box", "a"), POLICY_ALLOW);
    assert_int_equal(other_says(p, "iam:GetUser", "*"), POLICY_NONE);
    assert_int_equal(other_says(p, "sns:Publish", "arn:aws:sns:x:1:t"), POLICY_ALLOW);

    p = statement(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":\"*\",\"Resource\":[\"arn:aws:iam::1:user/a/*\",\"arn:aws:s3:::box/a*\"]");
    assert_int_equal(other_says(p, "iam:GetUser", "arn:aws:iam::1:user/a/x"), POLICY_ALLOW);
    assert_int_equal(other_says(p, "iam:GetUser", "arn:aws:iam::1:user/b"), POLICY_NONE);
    assert_int_equal(other_says(p, "iam:GetUser", "arn:aws:iam::2:user/a/x"), POLICY_NONE);
    assert_int_equal(other_says(p, "iam:ListUsers", "*"), POLICY_NONE);
    assert_int_equal(s3_says(p, S3_DO_GET_OBJECT, "box", "ab"), POLICY_ALLOW);
    assert_int_equal(s3_says(p, S3_DO_GET_OBJECT, "box", "b"), POLICY_NONE);
    assert_int_equal(s3_says(p, S3_DO_LIST_BUCKET, "box", ""), POLICY_NONE);

    p = statement(POLICY_OF_PRINCIPAL, "\"Effect\":\"Deny\",\"Action\":\"*\",\"Resource\":\"arn:aws:*:::b*\"");
    assert_int_equal(s3_says(p, S3_DO_LIST_BUCKET, "box", ""), POLICY_DENY);
    assert_int_equal(other_says(p, "sns:Publish", "arn:aws:sns:::bell"), POLICY_DENY);
    assert_int_equal(other_says(p, "sns:Publish", "arn:aws:sns:::x"), POLICY_NONE);

    p = statement(POLICY_OF_PRINCIPAL, ALLOW "\"Action\":\"*\",\"NotResource\":\"arn:aws:s3:::box\"");
    assert_int_equal(s3_says(p, S3_DO_LIST_BUCKET, "box", ""), POLICY_NONE);
    assert_int_equal(s3_says(p, S3_DO_LIST_BUCKET, "other", ""), POLICY_ALLOW);
    assert_int_equal(other_says(p, "iam:GetUser", "*"), POLICY_ALLOW);

    for (const char *const *all = (const char *const[]) { "*", "*:*", "S?:*", "s*:List*", NULL }; *all; all++) {
        p = statement(POLICY_OF_PRINCIPAL, arena_printf(&arena, "\"Effect\":\"Deny\",\"Action\":\"%s\"" ANY, *all));
        assert_int_equal(s3_says(p, S3_DO_LIST_BUCKET, "box", ""), POLICY_DENY);
    }
}

/* --- IAM's principals. --- */

#define SLICE_OF(literal) { (const uint8_t *)(literal), sizeof(literal) - 1 }   /* Constant, for tables. */

static const struct policy_who bob = { .user_id = SLICE_OF("AIDA1"), .user_name = SLICE_OF("bob"), .project_id = SLICE_OF("p1"),
                                       .account = SLICE_OF("p1"), .arn_end = SLICE_OF("user/a/bob") };
static const struct policy_who session = { .user_id = SLICE_OF("AROA1"), .user_name = SLICE_OF("r"), .project_id = SLICE_OF("p1"),
                                           .account = SLICE_OF("p1"), .arn_end = SLICE_OF("role/a/r"),
                                           .session = SLICE_OF("assumed-role/r/s") };
static const struct policy_who bare = { .user_id = SLICE_OF("AIDA2"), .user_name = SLICE_OF("eve"), .project_id = SLICE_OF("p2"),
                                        .arn_end = SLICE_OF("user/eve") };
static const struct policy_who keystone = { .user_id = SLICE_OF("u1"), .user_name = SLICE_OF("bob"), .project_id = SLICE_OF("p1") };

static enum policy_grant grants(const struct policy_who *who, const char *principal)
{
    const struct s3_policy *policy = statement(POLICY_OF_BUCKET, arena_printf(&arena, ALLOW "\"Principal\":{\"AWS\":\"%s\"},"
                                               "\"Action\":\"s3:GetObject\",\"Resource\":\"arn:aws:s3:::box/*\"", principal));
    enum policy_grant     grant = GRANT_NONE;
    struct policy_request rq = { .who = who, .action = S3_DO_GET_OBJECT, .bucket = SLICE("box"), .object = SLICE("a"),
                                 .ret_grant = &grant };

    enum policy_verdict verdict = s3_policy_judge(policy, &rq, &arena);
    assert_int_equal(verdict, grant ? POLICY_ALLOW : POLICY_NONE);
    return grant;
}

static void principal__is_named_by_its_whole_arn(void **state)
{
    (void)state;
    assert_int_equal(grants(&bob, "arn:aws:iam::p1:user/a/bob"), GRANT_SELF);
    assert_int_equal(grants(&bob, "AIDA1"), GRANT_SELF);
    assert_int_equal(grants(&bob, "*"), GRANT_SELF);
    assert_int_equal(grants(&bob, "arn:aws:iam::p1:root"), GRANT_ACCOUNT);
    assert_int_equal(grants(&bob, "p1"), GRANT_ACCOUNT);
    assert_int_equal(grants(&bob, "arn:aws:iam::p1:user/bob"), GRANT_NONE);
    assert_int_equal(grants(&bob, "arn:aws:iam::p2:user/a/bob"), GRANT_NONE);
    assert_int_equal(grants(&bob, "arn:aws:iam:::user/a/bob"), GRANT_NONE);
    assert_int_equal(grants(&bob, "arn:aws:iam::p1:role/a/bob"), GRANT_NONE);

    assert_int_equal(grants(&session, "arn:aws:iam::p1:role/a/r"), GRANT_ROLE);
    assert_int_equal(grants(&session, "arn:aws:iam::p1:role/r"), GRANT_NONE);
    assert_int_equal(grants(&session, "arn:aws:sts::p1:assumed-role/r/s"), GRANT_SELF);
    assert_int_equal(grants(&session, "arn:aws:sts::p1:assumed-role/r/t"), GRANT_NONE);
    assert_int_equal(grants(&session, "*"), GRANT_ROLE);
    assert_int_equal(grants(&session, "p1"), GRANT_ACCOUNT);
    assert_int_equal(grants(&session, "arn:aws:iam::p1:user/r"), GRANT_NONE);

    assert_int_equal(grants(&bare, "arn:aws:iam:::user/eve"), GRANT_SELF);
    assert_int_equal(grants(&bare, "arn:aws:iam::p2:user/eve"), GRANT_NONE);
    assert_int_equal(grants(&bare, "arn:aws:iam:::user/p2"), GRANT_ACCOUNT);

    /* Keystone's users as before, whatever IAM has. */
    assert_true(grants(&keystone, "arn:aws:iam::p1:user/x/bob") && grants(&keystone, "arn:aws:iam::p1:user/u1"));
    assert_int_equal(grants(&keystone, "arn:aws:iam:::role/r"), GRANT_NONE);
}

static void grant__is_the_most_that_is_said(void **state)
{
    const char *two = "{\"Statement\":[{" ALLOW "\"Principal\":{\"AWS\":\"p1\"},\"Action\":\"s3:*\",\"Resource\":\"arn:aws:s3:::box\"},"
                      "{" ALLOW "\"Principal\":{\"AWS\":\"AIDA1\"},\"Action\":\"s3:*\",\"Resource\":\"arn:aws:s3:::box\"}]}";
    struct s3_policy     *policy = NULL;
    enum policy_grant     grant = GRANT_NONE;
    struct policy_request rq = { .who = &bob, .action = S3_DO_LIST_BUCKET, .bucket = SLICE("box"), .ret_grant = &grant };

    (void)state;
    assert_int_equal(parse(two, POLICY_OF_BUCKET, &policy), 0);
    assert_int_equal(s3_policy_judge(policy, &rq, &arena), POLICY_ALLOW);
    assert_int_equal(grant, GRANT_SELF);
}

static void trust__in_a_provider(void **state)
{
    const struct s3_policy *p = statement(POLICY_OF_TRUST, ALLOW "\"Principal\":{\"Federated\":\"arn:p\"},\"Action\":"
                                          "\"sts:AssumeRoleWithWebIdentity\",\"Condition\":{\"StringEquals\":{\"idp.example/x:aud\":\"me\"}}");
    const struct policy_key key = { SLICE("idp.example/x:aud"), SLICE("me") };
    struct policy_who       who = { .provider = SLICE("arn:p") };
    struct policy_request   rq = { .who = &who, .other = SLICE("sts:AssumeRoleWithWebIdentity"), .arn = SLICE("arn:r"), .keys = &key,
                                   .key_count = 1 };

    (void)state;
    assert_int_equal(s3_policy_judge(p, &rq, &arena), POLICY_ALLOW);
    rq.key_count = 0;
    assert_int_equal(s3_policy_judge(p, &rq, &arena), POLICY_NONE);
    rq.key_count = 1;
    rq.other = SLICE("sts:AssumeRole");
    assert_int_equal(s3_policy_judge(p, &rq, &arena), POLICY_NONE);
    rq.other = SLICE("sts:AssumeRoleWithWebIdentity");
    who.provider = SLICE("arn:q");
    assert_int_equal(s3_policy_judge(p, &rq, &arena), POLICY_NONE);
    rq.who = &bob;
    assert_int_equal(s3_policy_judge(p, &rq, &arena), POLICY_NONE);
}

static void builtin__policies_are_valid(void **state)
{
    const Rs__IamEntity *policy;
    struct s3_policy    *parsed;
    uint32_t             count = 0;

    (void)state;
    for (; (policy = iam_builtin(count)) != NULL; count++) {
        struct slice document = iam_document(policy);
        assert_true(document.size > 0);
        assert_int_equal(s3_policy_parse_for(&arena, document, POLICY_OF_PRINCIPAL, &parsed, NULL), 0);
        if (strcmp(policy->name, "AmazonS3ReadOnlyAccess") == 0) {
            assert_int_equal(s3_says(parsed, S3_DO_LIST_ALL_MY_BUCKETS, "", ""), POLICY_ALLOW);
            assert_int_equal(s3_says(parsed, S3_DO_DELETE_OBJECT, "box", "a"), POLICY_NONE);
        }
    }
    assert_true(count > 8);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ARENA_CASE(principal__has_actions_and_resources_of_any_service, S3_POLICY_ARENA_BYTES),
        ARENA_CASE(sid__is_unique, S3_POLICY_ARENA_BYTES),
        ARENA_CASE(service__each_has_its_own_actions_and_resources, S3_POLICY_ARENA_BYTES),
        ARENA_CASE(principal__is_named_by_its_whole_arn, S3_POLICY_ARENA_BYTES),
        ARENA_CASE(grant__is_the_most_that_is_said, S3_POLICY_ARENA_BYTES),
        ARENA_CASE(trust__in_a_provider, S3_POLICY_ARENA_BYTES),
        ARENA_CASE(builtin__policies_are_valid, S3_POLICY_ARENA_BYTES),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
