/* The fixed sample of a bucket's document `website` (docs/formats/rows.md) keeps its meaning. */
#include <stdlib.h>

#include "cluster/ring_file.h"
#include "proxy/s3/website.h"
#include "tests/lib/test.h"

static void document__has_pages_and_a_redirect(void **state)
{
    const struct website_request request = {
        .host = SLICE("site.test"), .key = SLICE("docs/a"), .raw_query = SLICE("")};
    struct text written = {.limit = WEBSITE_BYTES_MAX};
    struct website *website;
    struct error err = {0};
    struct arena arena;
    uint8_t *bytes;
    size_t size;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_true(slice_is(S3_DOC_WEBSITE, "website"));
    assert_int_equal(ring_file_read("tests/compat/website.xml", &bytes, &size, &err), 0);
    struct slice sample = slice_trim(slice_of(bytes, size));
    assert_int_equal(website_parse(&arena, sample, &website, &err), 0);
    assert_true(slice_is(website->index_suffix, "index.html") && slice_is(website->error_key, "404.html"));
    assert_null(website_match(website, request.key, 0));
    const struct website_rule *rule = website_match(website, request.key, 404);
    assert_non_null(rule);
    assert_int_equal(rule->redirect.status, 302);
    assert_string_equal(website_location(&arena, rule, &request), "https://example.com/manual/a");
    website_write(&written, website);
    assert_true(slice_equal(slice_trim(text_slice(&written)), sample));
    text_done(&written);
    arena_done(&arena);
    free(bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(document__has_pages_and_a_redirect)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
