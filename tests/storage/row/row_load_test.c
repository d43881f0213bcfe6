/* How busy shards are. */
#include "tests/lib/test.h"

#include <stdio.h>

#include "storage/row/row_load.h"

static const uint8_t busy[SHARD_ID_BYTES] = "busy............";

/* A thousand requests a second for the busy shard, and as many for ever other ones. Returns the time afterwards. */
static int64_t ask(struct row_load *load, int64_t now, int seconds, const char *names)
{
    char other[SHARD_ID_BYTES + 1];

    for (int i = 0; i < seconds * 1000; i++, now += NS_PER_MS) {
        snprintf(other, sizeof other, "%016d", i);
        row_load_note(load, busy, slice_of(names + (size_t)i % strlen(names), 1), now);
        row_load_note(load, (const uint8_t *)other, SLICE("a"), now);
    }
    return now;
}

static void row_load__a_busy_shard_stands_out_and_is_forgotten_slowly(void **state)
{
    static struct row_load load;
    int64_t                now = ask(&load, 0, 20, "a");

    (void)state;
    assert_in_range(row_load_rate(&load, busy, now), 990, 1010);
    assert_int_equal(row_load_rate(&load, (const uint8_t *)"0000000000000007", now), 0);
    assert_in_range(row_load_rate(&load, busy, now + 60 * NS_PER_S), 400, 600);
    assert_int_equal(row_load_rate(&load, busy, now + 3600 * NS_PER_S), 0);
}

static void row_load__a_cut_counts_when_both_sides_are_busy(void **state)
{
    static struct row_load load;
    int64_t                now = ask(&load, 0, 1, "a");

    (void)state;
    assert_int_equal(row_load_judge(&load, busy, 500, now), ROW_CUT_NONE);
    row_load_try(&load, busy, SLICE("m"), now);
    now = ask(&load, now, 10, "aaaaz");
    assert_int_equal(row_load_judge(&load, busy, 500, now), ROW_CUT_USELESS);
    row_load_try(&load, busy, SLICE("m"), now);
    now = ask(&load, now, 10, "aaz");
    assert_int_equal(row_load_judge(&load, busy, 2000, now), ROW_CUT_USELESS);
    assert_int_equal(row_load_judge(&load, busy, 500, now), ROW_CUT_GOOD);
    assert_int_equal(row_load_judge(&load, busy, 500, now), ROW_CUT_NONE);
    row_load_try(&load, busy, SLICE("m"), now);
    assert_int_equal(row_load_judge(&load, busy, 500, now + ROW_LOAD_TRIAL_MS * NS_PER_MS), ROW_CUT_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(row_load__a_busy_shard_stands_out_and_is_forgotten_slowly),
        cmocka_unit_test(row_load__a_cut_counts_when_both_sides_are_busy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
