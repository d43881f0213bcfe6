/* Goal: the right version of a key is read as of a time, and the right one is made current again. */
#include <stdio.h>

#include "proxy/aws/xml.h"
#include "proxy/backup/target/private.h"
#include "tests/lib/test.h"

enum { AS_OF = 5 };

/* Each version, the newest first, is a letter for its bytes or '-' for a delete marker, and a digit for its time. */
static void build_history(const char *versions, struct target_history *ret)
{
    memset(ret, 0, sizeof *ret);
    for (const char *at = versions; *at; at += at[2] ? 3 : 2) {
        const struct target_version version = {.id = {at[0], at[1]},
                                               .modified_us = (uint64_t)(at[1] - '0'),
                                               .etag = (uint64_t)at[0],
                                               .is_marker = at[0] == '-',
                                               .is_latest = at == versions};
        target_history_add(ret, &version, AS_OF);
    }
}

static void history__gives_the_version_to_read_and_to_copy(void **state)
{
    static const struct {
        const char *versions, *read, *copied;
    } cases[] = {{"a1", "a1", ""},         {"-6 a5", "a5", "a5"},  {"c8 -7 b3 a1", "b3", "b3"},
                 {"-7 b3 a3", "b3", "b3"}, {"-2 a1", "", ""},      {"a9 b7 a1", "a1", ""},
                 {"a6", "", ""},           {"c8 b7 a7", "", "a7"}, {"-8 a6", "", ""},
                 {"b8 -2 a1", "", ""}};
    struct target_history history;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        build_history(cases[i].versions, &history);
        const struct target_version *copied = target_version_to_reinstate(&history);
        assert_string_equal(target_version_has_data(&history.then) ? history.then.id : "", cases[i].read);
        assert_string_equal(copied ? copied->id : "", cases[i].copied);
    }
}

#define ROW(element, key)                                                                                    \
    "<" element "><Key>" key "</Key><VersionId>1</VersionId><IsLatest>false</IsLatest><Size>1</Size>"        \
    "<LastModified>2020-01-01T00:00:00Z</LastModified></" element ">"
#define PAGE(truncated, rows)                                                                                \
    "<ListVersionsResult><EncodingType>url</EncodingType><IsTruncated>" truncated "</IsTruncated>" rows      \
    "</ListVersionsResult>"

static void page__is_sorted_by_key_or_refused(void **state)
{
    static const char *const broken[] = {
        PAGE("true", ROW("Version", "p/a")), PAGE("false", ROW("Version", "other/a")),
        PAGE("false", "<Version><Key>p/a</Key></Version>"),
        "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"};
    struct target_version_page page;
    struct arena arena;

    (void)state;
    arena_init(&arena, XML_ARENA_BYTES);
    const char *apart =
        PAGE("false", ROW("Version", "p/a") ROW("Version", "p/b") ROW("DeleteMarker", "p%2Fa"));
    assert_int_equal(target_versions_parse(slice_str(apart), "p/", &arena, &page), 0);
    assert_int_equal(page.count, 3);
    assert_true(slice_is(page.entries[1].key, "a") && page.entries[1].version.is_marker);
    for (size_t i = 0; i < sizeof broken / sizeof broken[0]; i++)
        assert_int_equal(target_versions_parse(slice_str(broken[i]), "p/", &arena, &page), -E_SYNTAX);
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(history__gives_the_version_to_read_and_to_copy),
                                       cmocka_unit_test(page__is_sorted_by_key_or_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
