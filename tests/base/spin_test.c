/* When a loop polls, on a clock of the test's own. */
#include "base/spin.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#define US INT64_C(1000)
#define SECOND (1000000 * US)

/* Reads one block after another for ten seconds. Returns the thousandths of that time that went into polls. */
static int64_t polled(struct spin *spin, int64_t *now, int64_t poll_ns)
{
    int64_t start = *now, spent = 0;

    while (*now < start + 10 * SECOND) {
        spin_note_io(spin, false, 4096, *now);
        if (spin_is_due(spin, *now)) {
            spin_note_poll(spin, *now, *now + poll_ns);
            spent += poll_ns;
        }
        *now += poll_ns;
    }
    return spent * 1000 / (*now - start);
}

static void spin__only_just_after_a_small_read(void **state)
{
    struct spin spin = {0};

    (void)state;
    assert_false(spin_is_due(&spin, SECOND));
    spin_note_io(&spin, false, SPIN_READ_BYTES + 1, SECOND);
    assert_false(spin_is_due(&spin, SECOND));
    spin_note_io(&spin, false, SPIN_READ_BYTES, SECOND);
    assert_true(spin_is_due(&spin, SECOND));
    assert_false(spin_is_due(&spin, SECOND + SPIN_AFTER_READ_NS));
    spin_note_io(&spin, true, 4096, SECOND);
    assert_false(spin_is_due(&spin, SECOND));
}

static void spin__gives_way_to_slow_drives_and_busy_cores(void **state)
{
    struct spin spin = {0};
    int64_t now = 0;

    (void)state;
    assert_int_equal(polled(&spin, &now, 50 * US), 1000);
    assert_compare(polled(&spin, &now, SPIN_NS), <=, 11);
    assert_compare(polled(&spin, &now, 4000 * US), <=, 11);
    spin_note_poll(&spin, now, now + 60 * SECOND); /* The process was stopped. */
    now += 60 * SECOND + SPIN_PAUSE_MAX_NS;
    assert_int_equal(polled(&spin, &now, 50 * US), 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spin__only_just_after_a_small_read),
        cmocka_unit_test(spin__gives_way_to_slow_drives_and_busy_cores),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
