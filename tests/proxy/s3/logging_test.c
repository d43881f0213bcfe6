/* tests/proxy/s3/logging_test.c - settings of access logs, the names of log objects, and who lets logs in. */
#include "proxy/s3/logging.h"

#include "proxy/s3/call.h"
#include "tests/lib/arena_case.h"
#include "tests/lib/test.h"

#define STATUS(inside) "<BucketLoggingStatus>" inside "</BucketLoggingStatus>"
#define ENABLED(inside) STATUS("<LoggingEnabled><TargetBucket>logs</TargetBucket>" inside "</LoggingEnabled>")
#define PREFIX "<TargetPrefix> a/</TargetPrefix>"
#define FORMAT(inside) "<TargetObjectKeyFormat>" inside "</TargetObjectKeyFormat>"
#define BY(time) FORMAT("<PartitionedPrefix><PartitionDateSource>" time "</PartitionDateSource></PartitionedPrefix>")
#define FILTER(name, value) "<FilterRule><Name>" name "</Name><Value>" value "</Value></FilterRule>"

static int by_id(void *ctx, struct slice id, struct arena *a, struct slice *ret_name)
{
    (void)ctx;
    *ret_name = arena_dup(a, id);
    return slice_equal(id, SLICE("nobody")) ? -ENOENT : 0;
}

static int parse(const char *text, Rs__LogSettings **ret)
{
    static const struct acl_names names = { .by_id = by_id };

    return logging_parse(&arena, slice_str(text), &names, ret, NULL);
}

static Rs__LogSettings *parsed(const char *text)
{
    Rs__LogSettings *settings = NULL;

    assert_int_equal(parse(text, &settings), 0);
    return settings;
}

static void assert_refused(const char *text, int code)
{
    Rs__LogSettings *settings;

    assert_int_equal(parse(text, &settings), code);
}

/* What is written when this was read; the declaration and the name space left out. */
static void assert_shown(const char *text, const char *want)
{
    struct text  t = { .limit = 65536 };
    struct slice got;

    logging_write(&t, parsed(text), 300);
    assert_false(t.failed);
    got = text_slice(&t);
    got = slice_from(got, strlen("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<BucketLoggingStatus "
                                 "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"));
    got.size -= strlen("</BucketLoggingStatus>");
    assert_string_equal(arena_str(&arena, got), want);
    text_done(&t);
}

#define SHOWN(inside) "<LoggingEnabled><TargetBucket>logs</TargetBucket>" inside "</LoggingEnabled>"
#define EXTENSION(type, roll) "<LoggingType>" type "</LoggingType><ObjectRollTime>" roll "</ObjectRollTime><RecordsBatchSize>0</RecordsBatchSize>"
#define SIMPLE FORMAT("<SimplePrefix></SimplePrefix>")

static void settings__read_back_as_they_were_asked_for(void **state)
{
    (void)state;
    assert_null(parsed(STATUS("")));
    assert_shown(STATUS(""), "");
    assert_shown(ENABLED(PREFIX), SHOWN(PREFIX));
    assert_shown(ENABLED(""), SHOWN("<TargetPrefix></TargetPrefix>"));
    assert_shown(ENABLED(PREFIX FORMAT("<SimplePrefix/>")), SHOWN(SIMPLE PREFIX));
    assert_shown(ENABLED(BY("DeliveryTime") PREFIX), SHOWN(BY("DeliveryTime") PREFIX));
    assert_shown(ENABLED(FORMAT("<PartitionedPrefix/>") PREFIX), SHOWN(BY("EventTime") PREFIX));
    /* One element of the extension brings the others. */
    assert_shown(ENABLED(PREFIX "<LoggingType>Standard</LoggingType>"), SHOWN(SIMPLE PREFIX EXTENSION("Standard", "300")));
    assert_shown(ENABLED(PREFIX "<ObjectRollTime>3600</ObjectRollTime>"), SHOWN(SIMPLE PREFIX EXTENSION("Standard", "3600")));
    assert_shown(ENABLED(PREFIX "<LoggingType>Journal</LoggingType><Filter><S3Key>" FILTER("suffix", ".c") "</S3Key></Filter>"),
                 SHOWN(SIMPLE PREFIX EXTENSION("Journal", "300") "<Filter><S3Key>" FILTER("suffix", ".c") "</S3Key></Filter>"));
}

static void settings__what_does_not_fit_is_refused(void **state)
{
    char *long_value = arena_alloc(&arena, OBJECT_NAME_MAX + 2);

    (void)state;
    memset(long_value, 'x', OBJECT_NAME_MAX + 1);
    assert_refused("<Other/>", S3_MALFORMED_XML);
    assert_refused(STATUS("<Other/>"), S3_MALFORMED_XML);
    assert_refused(STATUS("<LoggingEnabled><TargetPrefix>a</TargetPrefix></LoggingEnabled>"), S3_MALFORMED_XML);
    assert_refused(ENABLED(FORMAT("")), S3_MALFORMED_XML);
    assert_refused(ENABLED(FORMAT("<SimplePrefix/><PartitionedPrefix/>")), S3_MALFORMED_XML);
    assert_refused(ENABLED(BY("Some time")), S3_MALFORMED_XML);
    assert_refused(ENABLED("<LoggingType>Other</LoggingType>"), S3_MALFORMED_XML);
    assert_refused(ENABLED("<ObjectRollTime>soon</ObjectRollTime>"), S3_MALFORMED_XML);
    assert_refused(ENABLED("<ObjectRollTime>3601</ObjectRollTime>"), S3_INVALID_ARGUMENT);
    assert_refused(ENABLED("<RecordsBatchSize>1</RecordsBatchSize>"), S3_NOT_IMPLEMENTED);
    assert_refused(ENABLED("<Filter><S3Key>" FILTER("regex", "x") "</S3Key></Filter>"), S3_NOT_IMPLEMENTED);
    assert_refused(ENABLED("<Filter><S3Key>" FILTER("prefix", "x") FILTER("prefix", "y") "</S3Key></Filter>"), S3_MALFORMED_XML);
    assert_refused(arena_printf(&arena, ENABLED("<Filter><S3Key>" FILTER("prefix", "%s") "</S3Key></Filter>"), long_value),
                   S3_INVALID_ARGUMENT);
    long_value[OBJECT_NAME_MAX] = 0;
    assert_non_null(parsed(arena_printf(&arena, ENABLED("<Filter><S3Key>" FILTER("prefix", "%s") "</S3Key></Filter>"), long_value)));
    assert_refused(ENABLED("<TargetGrants><Grant><Grantee><ID>nobody</ID></Grantee><Permission>READ</Permission></Grant></TargetGrants>"),
                   S3_INVALID_ARGUMENT);
    assert_refused(ENABLED("<TargetGrants><Grant><Grantee><ID>p</ID></Grantee><Permission>EAT</Permission></Grant></TargetGrants>"),
                   S3_MALFORMED_XML);
}

static void settings__same_is_what_says_the_same(void **state)
{
    Rs__LogSettings *one = parsed(ENABLED(PREFIX)), *other = parsed(ENABLED(PREFIX));

    (void)state;
    other->modified_us = 7;
    assert_true(logging_same(one, other));
    assert_true(logging_same(NULL, NULL));
    assert_false(logging_same(one, NULL));
    other->account = pb_data(SLICE("AUTH_other"));   /* Another project's bucket of that name. */
    assert_false(logging_same(one, other));
    assert_false(logging_same(one, parsed(ENABLED(PREFIX "<LoggingType>Standard</LoggingType>"))));
}

static void journal__has_the_keys_that_its_filter_lets_through(void **state)
{
    Rs__LogSettings *s = parsed(ENABLED("<Filter><S3Key>" FILTER("prefix", "in/") FILTER("suffix", "/x") "</S3Key></Filter>"));

    (void)state;
    assert_true(logging_lists(s, SLICE("in/a/x")));
    assert_true(logging_lists(s, SLICE("in/x")));
    assert_false(logging_lists(s, SLICE("in/a")));
    assert_false(logging_lists(s, SLICE("/x")));
    assert_false(logging_lists(s, SLICE("")));
    assert_true(logging_lists(parsed(ENABLED("")), SLICE("")));
}

/* --- Names. --- */

#define EVENT_US UINT64_C(1767225599999999)   /* 2025-12-31T23:59:59.999999Z */
static const struct log_source source = { SLICE("p1"), SLICE("src"), SLICE("default") };

static const char *key_of(const char *text, uint64_t now_us, uint32_t random)
{
    return (const char *)logging_key(&arena, parsed(text), &source, SLICE("Here"), EVENT_US, now_us, random).data;
}

static void keys__are_those_that_are_documented(void **state)
{
    uint64_t now = EVENT_US + 3723000001;   /* 01:02:03 on the next day. */

    (void)state;
    assert_string_equal(key_of(ENABLED(PREFIX), now, 0), " a/2026-01-01-01-02-03-CHQ94G4BHG000000");
    assert_string_equal(key_of(ENABLED(BY("DeliveryTime") PREFIX), now, 0),
                        " a/p1/Here/src/2026/01/01/2026-01-01-01-02-03-CHQ94G4BHG000000");
    assert_string_equal(key_of(ENABLED(BY("EventTime")), now, 0), "p1/Here/src/2025/12/31/2025-12-31-00-00-00-CHQ94G4BHG000000");
}

static void keys__ascend_with_the_time(void **state)
{
    const char *forms[] = { ENABLED(PREFIX), ENABLED(BY("DeliveryTime")), ENABLED(BY("EventTime")) };

    (void)state;
    for (size_t i = 0; i < 3; i++)
        for (uint64_t step = 1; step < 4000000000; step = step * 7 + 1) {
            assert_true(strcmp(key_of(forms[i], EVENT_US, 0xffffffff), key_of(forms[i], EVENT_US + step, 0)) < 0);
            assert_true(strcmp(key_of(forms[i], EVENT_US, 0), key_of(forms[i], EVENT_US, 1)) < 0);
        }
}

static bool same_target(const char *text, const struct log_source *other, uint64_t later_us)
{
    return slice_equal(logging_target(&arena, parsed(text), &source, EVENT_US),
                       logging_target(&arena, parsed(text), other, EVENT_US + later_us));
}

static void targets__are_shared_unless_keys_tell_sources_apart(void **state)
{
    const struct log_source other = { SLICE("p1"), SLICE("src2"), SLICE("default") };

    (void)state;
    assert_true(same_target(ENABLED(PREFIX), &other, 1));
    assert_false(same_target(ENABLED(BY("DeliveryTime")), &other, 1));
    assert_true(same_target(ENABLED(BY("DeliveryTime")), &source, 1));
    assert_false(same_target(ENABLED(BY("EventTime")), &source, 1));   /* Midnight lies between. */
    assert_true(slice_equal(logging_target(&arena, parsed(ENABLED(PREFIX)), &source, 0),
                            logging_target(&arena, parsed(ENABLED(PREFIX "<ObjectRollTime>9</ObjectRollTime>")), &source, 0)));
    assert_false(slice_equal(logging_target(&arena, parsed(ENABLED(PREFIX)), &source, 0),
                             logging_target(&arena, parsed(ENABLED(PREFIX "<LoggingType>Journal</LoggingType>")), &source, 0)));
}

/* --- Who lets logs in. --- */

/* A bucket "logs" of project p1 with this policy or canned ACL. */
static bool allowed(const char *policy, const char *canned, const struct log_source *from, const char *prefix)
{
    const struct acl_person owner = { SLICE("p1"), SLICE("p1") };
    Rs__MetaItem            items[2] = { RS__META_ITEM__INIT, RS__META_ITEM__INIT }, *list[2] = { &items[0], &items[1] };
    Rs__ContainerConfig     config = RS__CONTAINER_CONFIG__INIT;
    struct container        target = { .refs = 1, .account = SLICE("AUTH_p1"), .name = SLICE("logs"), .config = &config };
    Rs__Acl                *acl = NULL;

    config.documents = list;
    config.domain = pb_data(SLICE("default"));
    if (policy) {
        items[config.n_documents].name = pb_data(S3_DOC_POLICY);
        items[config.n_documents++].value = pb_data(slice_str(policy));
    }
    if (canned) {
        uint8_t *packed = arena_alloc(&arena, 4096);
        assert_int_equal(s3_acl_canned(&arena, slice_str(canned), true, &owner, &owner, &acl, NULL), 0);
        items[config.n_documents].name = pb_data(S3_DOC_ACL);
        items[config.n_documents++].value = pb_data(slice_of(packed, rs__acl__pack(acl, packed)));
    }
    return logging_allowed(&target, from, slice_str(prefix), slice_str(arena_printf(&arena, "%skey", prefix)), EVENT_US);
}

#define POLICY(statements) "{\"Statement\":[" statements "]}"
#define SERVICE "\"Principal\":{\"Service\":\"logging.s3.amazonaws.com\"},"
#define PUT(resource) "\"Action\":\"s3:PutObject\",\"Resource\":\"arn:aws:s3:::" resource "\""
#define ALLOW(resource) "\"Effect\":\"Allow\"," SERVICE PUT(resource)
#define FROM(key, value) ",\"Condition\":{\"StringLike\":{\"" key "\":\"" value "\"}}"

static void allowed__by_a_policy_that_names_the_service(void **state)
{
    (void)state;
    assert_false(allowed(NULL, NULL, &source, ""));
    assert_true(allowed(POLICY("{" ALLOW("logs/*") "}"), NULL, &source, "a/"));
    assert_true(allowed(POLICY("{" ALLOW("logs/a/*") "}"), NULL, &source, "a/"));
    assert_true(allowed(POLICY("{" ALLOW("logs/a/") "}"), NULL, &source, "a/"));
    assert_true(allowed(POLICY("{" ALLOW("logs/") "}"), NULL, &source, ""));
    assert_false(allowed(POLICY("{" ALLOW("logs") "}"), NULL, &source, ""));
    assert_false(allowed(POLICY("{" ALLOW("logs/b/*") "}"), NULL, &source, "a/"));
    assert_false(allowed(POLICY("{\"Effect\":\"Allow\",\"Principal\":\"*\"," PUT("logs/*") "}"), NULL, &source, "a/"));
    assert_true(allowed(POLICY("{" ALLOW("logs/*") FROM("aws:SourceArn", "arn:aws:s3:::src") "}"), NULL, &source, ""));
    assert_false(allowed(POLICY("{" ALLOW("logs/*") FROM("aws:SourceArn", "arn:aws:s3:::other") "}"), NULL, &source, ""));
    assert_false(allowed(POLICY("{" ALLOW("logs/*") FROM("aws:SourceAccount", "p2") "}"), NULL, &source, ""));
    /* Common rules about encrypted connections do not stop it; plain denials do, whatever the ACL says. */
    assert_true(allowed(POLICY("{" ALLOW("logs/*") "},{\"Effect\":\"Deny\",\"Principal\":\"*\"," PUT("logs/*")
                               ",\"Condition\":{\"Bool\":{\"aws:SecureTransport\":\"false\"}}}"), NULL, &source, ""));
    assert_false(allowed(POLICY("{" ALLOW("logs/*") "},{\"Effect\":\"Deny\",\"Principal\":\"*\"," PUT("logs/*") "}"),
                         "log-delivery-write", &source, ""));
}

static void allowed__by_the_acl_for_own_buckets(void **state)
{
    const struct log_source theirs = { SLICE("p2"), SLICE("src"), SLICE("default") };

    (void)state;
    assert_true(allowed(NULL, "log-delivery-write", &source, ""));
    assert_false(allowed(NULL, "log-delivery-write", &theirs, ""));
    assert_false(allowed(NULL, "public-read-write", &source, ""));
}

static void allowed__other_projects_have_to_be_meant(void **state)
{
    const struct log_source theirs = { SLICE("p2"), SLICE("src"), SLICE("default") };
    const struct log_source far = { SLICE("p2"), SLICE("src"), SLICE("d2") }, unclaimed = { SLICE("p2"), SLICE("src"), SLICE("") };
    const char *by_arn = POLICY("{" ALLOW("logs/*") FROM("aws:SourceArn", "arn:aws:s3:::src") "}");

    (void)state;
    assert_false(allowed(POLICY("{" ALLOW("logs/*") "}"), NULL, &theirs, ""));
    assert_true(allowed(POLICY("{" ALLOW("logs/*") FROM("aws:SourceAccount", "*") "}"), NULL, &theirs, ""));
    assert_true(allowed(by_arn, NULL, &theirs, ""));
    assert_false(allowed(by_arn, NULL, &far, ""));          /* A name of another domain... */
    assert_true(allowed(POLICY("{" ALLOW("logs/*") FROM("aws:SourceArn", "arn:aws:s3::d2:src") "}"), NULL, &far, ""));
    assert_false(allowed(by_arn, NULL, &unclaimed, ""));    /* ...or of none. */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ARENA_CASE(settings__read_back_as_they_were_asked_for, XML_ARENA_BYTES),
        ARENA_CASE(settings__what_does_not_fit_is_refused, XML_ARENA_BYTES),
        ARENA_CASE(settings__same_is_what_says_the_same, XML_ARENA_BYTES),
        ARENA_CASE(journal__has_the_keys_that_its_filter_lets_through, XML_ARENA_BYTES),
        ARENA_CASE(keys__are_those_that_are_documented, XML_ARENA_BYTES),
        ARENA_CASE(keys__ascend_with_the_time, XML_ARENA_BYTES),
        ARENA_CASE(targets__are_shared_unless_keys_tell_sources_apart, XML_ARENA_BYTES),
        ARENA_CASE(allowed__by_a_policy_that_names_the_service, XML_ARENA_BYTES),
        ARENA_CASE(allowed__by_the_acl_for_own_buckets, XML_ARENA_BYTES),
        ARENA_CASE(allowed__other_projects_have_to_be_meant, XML_ARENA_BYTES),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
