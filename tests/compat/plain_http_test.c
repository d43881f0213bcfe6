/* The stored values of cluster/plain-http (docs/formats/members.md) keep their meaning. */
#include "base/http/plain.h"

#include "tests/lib/test.h"

static void sample__each_value_keeps_its_meaning(void **state)
{
    (void)state;
    assert_int_equal(http_plain_parse(SLICE("loopback")), HTTP_PLAIN_LOOPBACK);
    assert_int_equal(http_plain_parse(SLICE("refused")), HTTP_PLAIN_REFUSED);
    assert_int_equal(http_plain_parse(SLICE("allowed")), HTTP_PLAIN_ALLOWED);
    assert_int_equal(http_plain_parse(SLICE("of a later release")), HTTP_PLAIN_REFUSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(sample__each_value_keeps_its_meaning)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
