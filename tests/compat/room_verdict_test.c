/* The witness's file room-verdict (docs/formats/members.md) keeps its meaning. */
#include "cluster/rooms.h"

#include "tests/lib/test.h"

static void check_sample(const char *sample, uint32_t zone, bool parted)
{
    char written[VERDICT_TEXT_MAX];
    uint32_t read_zone = 0;
    bool read_parted = !parted;

    assert_true(rooms_verdict_parse(slice_of(sample, strlen(sample)), &read_zone, &read_parted));
    assert_int_equal(read_zone, zone);
    assert_int_equal(read_parted, parted);
    rooms_verdict_format(zone, parted, written);
    assert_string_equal(written, sample);
}

static void sample__is_read_and_written_alike(void **state)
{
    (void)state;
    check_sample("2 parted\n", 2, true);
    check_sample("65535 reunited\n", 65535, false);
}

static void damaged_file__is_no_verdict(void **state)
{
    static const char *const damaged[] = {"",           "2", "2 ", " parted\n", "2 part", "65536 parted\n",
                                          "-1 parted\n"};
    uint32_t zone;
    bool parted;

    (void)state;
    for (size_t i = 0; i < sizeof damaged / sizeof *damaged; i++)
        assert_false(rooms_verdict_parse(slice_of(damaged[i], strlen(damaged[i])), &zone, &parted));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(sample__is_read_and_written_alike),
                                       cmocka_unit_test(damaged_file__is_no_verdict)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
