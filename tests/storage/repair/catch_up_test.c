/* After an outage, repair looks at what was missed and not at what is stored; also across a restart. */
#include "tests/storage/repair/outage.h"

enum { OLD = 5000, MISSED = 30 };

static void run(const char *name, uint32_t devices, void (*fn)(void *))
{
    struct world w = {.t = test_env_new(), .name = name, .devices = devices};

    test_env_run(w.t, fn, &w);
    test_env_free(w.t);
}

/* The time window is short, so only the backlog knows of the blobs when the drive returns. */
static void outage_task(void *arg)
{
    struct mend_options options = {.small_fragments = 100, .again_ms = 300};
    struct world *w = arg;

    setup(w);
    outage_store_old(w, OLD);
    outage_scan(w);
    int64_t checked = counter_value("mend_blobs_checked"), repaired = outage_repaired();
    struct mend *mend = outage_mend(w, options);
    outage_set(w, true);
    assert_int_equal(outage_write(w, MISSED), MISSED);
    AWAIT(outage_status(mend).blobs_degraded >= MISSED);
    int64_t catch_ups = counter_value("mend_catch_ups");
    AWAIT(counter_value("mend_catch_ups") >= catch_ups + 2);
    assert_int_equal(outage_status(mend).blobs_lost, 0);
    mend_free(mend);
    assert_int_equal(outage_write(w, 1), 1); /* Its writer tells drives whose repair has ended. */

    outage_set(w, false);
    mend = outage_mend(w, options);
    AWAIT(outage_repaired() == repaired + MISSED + 1 && !outage_status(mend).walking &&
          outage_status(mend).blobs_degraded == 0);
    assert_true(counter_value("mend_blobs_checked") - checked < OLD);
    mend_free(mend);
    teardown(w);
}

static void catch_up__costs_what_was_missed(void **state)
{
    (void)state;
    run("replicated-3", 3, outage_task);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(catch_up__costs_what_was_missed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
