/* The open upload of a replica, as release 0.5 stores it. */
#include "proxy/replication/s3_look.c" // NOLINT(bugprone-suspicious-include)
#include "tests/lib/test.h"

static void upload__is_read_with_and_without_a_stamp(void **state)
{
    static struct look look;
    struct slice sample = SLICE("id\0\1\2\3\0\5\6\7\10");
    struct s3_copy copy = {.look = &look};

    (void)state;
    arena_init(&look.arena, ARENA_LIMIT_DEFAULT);
    unpack_upload(&copy, sample);
    assert_string_equal(copy.upload, "id");
    assert_int_equal(copy.upload_stamp, UINT64_C(0x0102030005060708));
    assert_true(slice_equal(pack_upload(&copy, &look.arena), sample));
    unpack_upload(&copy, SLICE("from-0.4"));
    assert_string_equal(copy.upload, "from-0.4");
    assert_int_equal(copy.upload_stamp, 0);
    arena_done(&look.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(upload__is_read_with_and_without_a_stamp)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
