/* storage/device/pace.c: who is slow, for how long, and what hedges may cost. The clock is moved by hand. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/log.h"
#include "storage/device/pace.h"

static int64_t clock_ns;
static int64_t now(struct env *env) { (void)env; return clock_ns; }
static const struct env_ops ops = { .now = now };
static struct env env = { .ops = &ops };

static void log_nowhere(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

/* 'ms' of traffic: every device answers once a millisecond, device 0 after 'slow_us', the others after 200 us. While it is slow it is
 * not asked. */
static void traffic(struct paces *paces, int64_t ms, int64_t slow_us)
{
    for (int64_t i = 0; i < ms; i++) {
        clock_ns += NS_PER_MS;
        for (uint16_t device = 0; device < 6; device++)
            if (device > 0 || !pace_slow(paces, 0))
                pace_took(paces, device, PACE_ROW_READ, (device ? 200 : slow_us) * NS_PER_US, clock_ns);
    }
}

static struct paces *begin(void)
{
    log_set_sink(log_nowhere, NULL);
    clock_ns = NS_PER_S;
    return paces_new(&env);
}

static void pace__slow_device_is_found_and_tried_later_each_time(void **state)
{
    struct paces    *paces = begin();
    struct pace_view view;
    int              trials = 0, longest = 0, silence = 0;

    (void)state;
    traffic(paces, 2000, 200);
    assert_false(pace_slow(paces, 0));
    traffic(paces, 1000, 50000);
    assert_true(pace_slow(paces, 0));
    for (uint16_t device = 1; device < 6; device++)
        assert_false(pace_slow(paces, device));
    for (int i = 0; i < 300000; i += 100) {   /* Five minutes. */
        bool was = pace_slow(paces, 0);
        traffic(paces, 100, 50000);
        silence = pace_slow(paces, 0) ? silence + 100 : 0;
        longest = silence > longest ? silence : longest;
        trials += was && !pace_slow(paces, 0);
    }
    assert_in_range(trials, 5, 7);         /* After 10, 20, 40 s, and then every minute. */
    assert_in_range(longest, PACE_TRY_MS_MAX - 1000, PACE_TRY_MS_MAX + 1000);
    assert_true(pace_look(paces, 0, &view));
    assert_true(view.slow_ms > 290000);    /* Trials that fail do not make it a new case. */
    paces_unref(paces);
}

static void pace__recovered_device_is_good_again(void **state)
{
    struct paces    *paces = begin();
    struct pace_view view;

    (void)state;
    traffic(paces, 1000, 200);
    traffic(paces, 1000, 50000);
    assert_true(pace_slow(paces, 0));
    traffic(paces, PACE_TRY_MS + 1000, 200);
    assert_false(pace_slow(paces, 0));
    traffic(paces, PACE_TRY_MS + 1000, 200);
    assert_true(pace_look(paces, 0, &view));
    assert_int_equal(view.slow_ms, 0);
    assert_in_range(view.tail_ns[PACE_ROW_READ], 100 * NS_PER_US, 300 * NS_PER_US);
    assert_false(pace_look(paces, 4711, &view));
    paces_unref(paces);
}

static void pace__a_verdict_ends_soon_with_few_requests_or_none(void **state)
{
    struct pace_view view;

    (void)state;
    for (int asked = 0; asked < 2; asked++) {
        struct paces *paces = begin();

        traffic(paces, 1000, 200);
        traffic(paces, 1000, 5000000);
        assert_true(pace_look(paces, 0, &view) && view.slow);
        for (int ms = 0; ms <= PACE_TRY_MS; ms += 1000) {
            clock_ns += NS_PER_S;
            if (asked)
                pace_took(paces, 0, PACE_ROW_READ, 200 * NS_PER_US, clock_ns);
        }
        assert_true(pace_look(paces, 0, &view));
        assert_false(view.slow);
        paces_unref(paces);
    }
}

static void pace__when_all_are_slow_none_is(void **state)
{
    struct paces *paces = begin();

    (void)state;
    for (int i = 0; i < 5000; i++, clock_ns += NS_PER_MS)
        for (uint16_t device = 0; device < 6; device++)
            pace_took(paces, device, PACE_BLOB_READ, (40 + device) * NS_PER_MS, clock_ns);
    for (uint16_t device = 0; device < 6; device++)
        assert_false(pace_slow(paces, device));
    assert_in_range(pace_patience(paces, PACE_BLOB_READ, NULL, 0), 100 * NS_PER_MS, 160 * NS_PER_MS);
    paces_unref(paces);
}

static void pace__a_late_answer_now_and_then_is_no_reason(void **state)
{
    struct paces *paces = begin();

    (void)state;
    for (int i = 0; i < 20000; i++, clock_ns += NS_PER_MS) {
        for (uint16_t device = 1; device < 6; device++)
            pace_took(paces, device, PACE_ROW_READ, 200 * NS_PER_US, clock_ns);
        if (i % 20 == 0)
            pace_late(paces, 0, PACE_ROW_READ, clock_ns);
        else
            pace_took(paces, 0, PACE_ROW_READ, 200 * NS_PER_US, clock_ns);
        assert_false(pace_slow(paces, 0));
    }
    paces_unref(paces);
}

static void pace__a_late_first_answer_is_no_reason(void **state)
{
    struct paces *paces = begin();

    (void)state;
    pace_took(paces, 0, PACE_ROW_READ, 500 * NS_PER_MS, clock_ns);
    for (int round = 0; round < 4 * PACE_SAMPLES_MIN; round++) {
        clock_ns += PACE_JUDGE_MS * NS_PER_MS;
        for (uint16_t device = 0; device < 5; device++)
            pace_took(paces, device, PACE_ROW_READ, 200 * NS_PER_US, clock_ns);
        assert_false(pace_slow(paces, 0));
    }
    paces_unref(paces);
}

static void pace__hedges_have_a_budget(void **state)
{
    struct paces *paces = begin();
    int           hedges = 0;

    (void)state;
    assert_int_equal(pace_patience(paces, PACE_ROW_READ, NULL, 0), PACE_HEDGE_FIRST_MS * NS_PER_MS);
    for (int i = 0; i < 10000; i++) {
        pace_patience(paces, PACE_ROW_READ, NULL, 0);
        hedges += pace_may_hedge(paces);
    }
    assert_in_range(hedges, 10000 * PACE_HEDGE_PERCENT / 100, 10000 * PACE_HEDGE_PERCENT / 100 + PACE_HEDGE_BURST + 1);
    traffic(paces, 1000, 200);
    assert_int_equal(pace_patience(paces, PACE_ROW_READ, NULL, 0), PACE_HEDGE_MIN_MS * NS_PER_MS);
    paces_unref(paces);
}

static bool from_six_on(void *ctx, uint16_t device)
{
    (void)ctx;
    return device >= 6;
}

static void pace__hard_disks_are_compared_with_hard_disks(void **state)
{
    static const int64_t  ms[] = { 20, 1, 1, 1, 1, 1, 30, 30, 30, 300 };
    static const uint16_t asked[] = { 1, 7 };
    struct paces         *paces = begin();

    (void)state;
    paces_classify(paces, from_six_on, NULL);
    for (int i = 0; i < 1000; i++) {
        clock_ns += NS_PER_MS;
        for (uint16_t device = 0; device < 10; device++)
            pace_took(paces, device, PACE_BLOB_READ, ms[device] * NS_PER_MS, clock_ns);
    }
    for (uint16_t device = 0; device < 10; device++)
        assert_int_equal(pace_slow(paces, device), device == 0 || device == 9);
    assert_int_equal(pace_patience(paces, PACE_BLOB_READ, asked, 1), PACE_HEDGE_MIN_MS * NS_PER_MS);
    assert_in_range(pace_patience(paces, PACE_BLOB_READ, asked, 3), 80 * NS_PER_MS, 110 * NS_PER_MS);
    paces_unref(paces);
}

static void pace__a_full_link_excuses_only_what_its_queue_explains(void **state)
{
    struct paces *paces = begin();

    (void)state;
    traffic(paces, 1000, 14000);   /* Before the queue is known. */
    assert_true(pace_slow(paces, 0));
    pace_note_full_link(paces, clock_ns + 30 * NS_PER_S);
    for (int second = 0; second < 29; second++) {
        traffic(paces, 1000, 14000);
        assert_false(pace_slow(paces, 0));
    }
    clock_ns += 2 * NS_PER_S;
    assert_true(pace_look(paces, 0, &(struct pace_view) { 0 }));
    assert_false(pace_slow(paces, 0));
    traffic(paces, 1000, 14000);
    assert_true(pace_slow(paces, 0));
    pace_note_full_link(paces, clock_ns + 30 * NS_PER_S);
    traffic(paces, 2000, 2000 * PACE_FULL_LINK_MS);
    assert_true(pace_slow(paces, 0));
    paces_unref(paces);
}

static void pace__a_full_link_counts_on_all_loops_and_ends_no_old_verdict(void **state)
{
    struct paces *first = begin(), *uploader = paces_new(&env), *reader = paces_new(&env);

    (void)state;
    paces_join(uploader, first);
    paces_join(reader, first);
    traffic(first, PACE_REPORT_MS + 5000, 50000);
    assert_true(pace_slow(first, 0));
    pace_note_full_link(uploader, clock_ns + 30 * NS_PER_S);
    traffic(first, 1000, 50000);
    assert_true(pace_slow(first, 0));
    paces_unref(first);
    traffic(reader, 1000, 14000);
    assert_false(pace_slow(reader, 0));
    paces_unref(uploader);
    paces_unref(reader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pace__a_full_link_excuses_only_what_its_queue_explains),
        cmocka_unit_test(pace__a_full_link_counts_on_all_loops_and_ends_no_old_verdict),
        cmocka_unit_test(pace__slow_device_is_found_and_tried_later_each_time),
        cmocka_unit_test(pace__recovered_device_is_good_again),
        cmocka_unit_test(pace__a_verdict_ends_soon_with_few_requests_or_none),
        cmocka_unit_test(pace__when_all_are_slow_none_is),
        cmocka_unit_test(pace__a_late_answer_now_and_then_is_no_reason),
        cmocka_unit_test(pace__a_late_first_answer_is_no_reason),
        cmocka_unit_test(pace__hedges_have_a_budget),
        cmocka_unit_test(pace__hard_disks_are_compared_with_hard_disks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
