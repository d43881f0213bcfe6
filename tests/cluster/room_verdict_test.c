/* The witness's choice between two rooms (cluster/room_verdict.h). */
#include "cluster/room_verdict.h"

#include "base/env.h"
#include "tests/lib/test.h"

#define WHOLE ((struct room_report){.heard = 2, .has_drives = true})
#define ALONE ((struct room_report){.heard = 2, .apart = 2, .has_drives = true})
#define SILENT ((struct room_report){.absent = 2})

static int64_t now;

/* Reviews every 100 ms, and returns the room that is out at the end. */
static uint32_t after_ms(struct room_verdict *verdict, int ms, struct room_report first,
                         struct room_report second)
{
    for (int64_t end = now + ms * NS_PER_MS; now < end;) {
        now += 100 * NS_PER_MS;
        room_verdict_review(verdict, (struct room_report[]){first, second}, now);
    }
    return verdict->out;
}

static struct room_verdict new_witness(void)
{
    return room_verdict_begin(ROOM_NONE, false, now);
}

static void silent_room__is_given_up_at_once(void **state)
{
    struct room_verdict first = new_witness(), second = new_witness();

    (void)state;
    assert_int_equal(after_ms(&first, 100, SILENT, ALONE), 0);
    assert_int_equal(after_ms(&second, 100, ALONE, SILENT), 1);
}

static void room_that_only_the_witness_misses__stays_in(void **state)
{
    struct room_verdict verdict = new_witness();
    struct room_report one_node_apart = {.heard = 2, .apart = 1, .has_drives = true};

    (void)state;
    assert_int_equal(after_ms(&verdict, 100000, WHOLE, SILENT), ROOM_NONE);
    assert_int_equal(after_ms(&verdict, 100000, one_node_apart, WHOLE), ROOM_NONE);
    assert_int_equal(after_ms(&verdict, 100000, SILENT, SILENT), ROOM_NONE);
}

static void cut__is_won_by_the_room_with_all_its_machines(void **state)
{
    struct room_verdict verdict = new_witness();
    struct room_report lacking = {.heard = 1, .apart = 1, .absent = 1, .has_drives = true};

    (void)state;
    assert_int_equal(after_ms(&verdict, VERDICT_SETTLE_MS - 100, lacking, WHOLE), ROOM_NONE);
    assert_int_equal(after_ms(&verdict, 100, lacking, ALONE), 0);
    assert_int_equal(after_ms(&verdict, 100000, ALONE, lacking), 0);
}

static void winner__is_given_up_only_after_a_long_silence(void **state)
{
    struct room_verdict verdict = new_witness();

    (void)state;
    assert_int_equal(after_ms(&verdict, 100, ALONE, SILENT), 1);
    assert_int_equal(after_ms(&verdict, VERDICT_OVERTURN_S * 1000 - 100, SILENT, ALONE), ROOM_NONE);
    assert_int_equal(after_ms(&verdict, 100, SILENT, ALONE), 0);
}

static void opposite_verdict__waits_until_no_node_acts_on_the_last(void **state)
{
    struct room_verdict verdict = new_witness();

    (void)state;
    assert_int_equal(after_ms(&verdict, 100, ALONE, SILENT), 1);
    assert_int_equal(after_ms(&verdict, 100, WHOLE, WHOLE), ROOM_NONE);
    assert_int_equal(after_ms(&verdict, VERDICT_HOLDS_S * 1000, SILENT, ALONE), ROOM_NONE);
    assert_int_equal(after_ms(&verdict, VERDICT_MARGIN_S * 1000, SILENT, ALONE), 0);
}

static void restarted_witness__keeps_to_the_room_with_the_newer_data(void **state)
{
    struct room_verdict verdict = room_verdict_begin(0, true, now);

    (void)state;
    assert_int_equal(after_ms(&verdict, 100, ALONE, ALONE), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(silent_room__is_given_up_at_once),
        cmocka_unit_test(room_that_only_the_witness_misses__stays_in),
        cmocka_unit_test(cut__is_won_by_the_room_with_all_its_machines),
        cmocka_unit_test(winner__is_given_up_only_after_a_long_silence),
        cmocka_unit_test(opposite_verdict__waits_until_no_node_acts_on_the_last),
        cmocka_unit_test(restarted_witness__keeps_to_the_room_with_the_newer_data),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
