/* The verdict on a blocked link, among three hosts that see each other's reports a tick late. */
#include "compute/network/agent/gateway_watch.h"

#include <string.h>

#include "tests/lib/test.h"

enum { HOSTS = 3, SECOND = 4 /* Ticks. */, HOUR = 3600 * SECOND };

static struct site {
    struct host {
        struct gateway_watch watch;
        uint32_t loss; /* Per cent of its probes. */
        bool busy, local, stalled, answered;
        uint32_t probes, reports, blocked_ticks;
    } host[HOSTS];
    uint64_t random;
} site;

static uint64_t draw(void)
{
    site.random = site.random * UINT64_C(6364136223846793005) + 1;
    return site.random >> 32;
}

static bool refutes(const struct gateway_watch *watch, uint64_t silence)
{
    uint64_t ids[GATEWAY_SILENCES_MAX];

    for (uint32_t n = gateway_watch_refutes(watch, ids); n-- > 0;)
        if (ids[n] == silence)
            return true;
    return false;
}

static void tick(struct host *h, const struct site *before, int self)
{
    const struct gateway_watch *old = &before->host[self].watch;
    struct gateway_signs signs = {.answered = h->answered,
                                  .busy = h->busy,
                                  .local = h->local,
                                  .carries = self == 0,
                                  .nonce = draw() | 1};
    uint64_t silences[GATEWAY_SILENCES_MAX], ids[GATEWAY_SILENCES_MAX];
    uint32_t count = 0;

    for (int i = 0; i < HOSTS; i++) {
        if (i != self && before->host[i].watch.silence)
            silences[count++] = before->host[i].watch.silence;
        signs.refuted |= refutes(&before->host[i].watch, h->watch.silence);
    }
    h->watch.pending = gateway_watch_tick(&h->watch, &signs, silences, count);
    h->answered = h->watch.pending && draw() % 100 >= h->loss;
    h->probes += h->watch.pending;
    h->blocked_ticks += gateway_watch_is_blocked(&h->watch);
    h->reports += h->watch.silence != old->silence ||
                  gateway_watch_refutes(&h->watch, ids) != gateway_watch_refutes(old, ids);
}

static void pass(int ticks)
{
    while (ticks-- > 0) {
        const struct site before = site;

        for (int i = 0; i < HOSTS; i++)
            if (!site.host[i].stalled)
                tick(&site.host[i], &before, i);
    }
}

static void begin(int ticks)
{
    memset(&site, 0, sizeof site);
    pass(10 * SECOND + ticks);
}

static void lose(uint32_t first, uint32_t second, uint32_t third)
{
    site.host[0].loss = first;
    site.host[1].loss = second;
    site.host[2].loss = third;
}

static void assert_never_blocked(void)
{
    for (int i = 0; i < HOSTS; i++)
        assert_int_equal(site.host[i].blocked_ticks, 0);
}

static void sound__hosts_report_nothing(void **state)
{
    (void)state;
    begin(HOUR - 10 * SECOND);
    assert_int_equal(site.host[0].probes, 2 * 3600);
    assert_int_equal(site.host[1].probes, 3600 / 2);
    assert_int_equal(site.host[0].reports + site.host[1].reports, 0);
}

static void blocked__within_three_and_a_half_seconds_until_an_answer(void **state)
{
    (void)state;
    for (int phase = 0; phase < 2 * SECOND; phase++) {
        begin(phase);
        lose(100, 100, 0);
        pass(3 * SECOND + 2);
        assert_true(gateway_watch_is_blocked(&site.host[0].watch));
        assert_false(refutes(&site.host[1].watch, site.host[0].watch.silence));
        pass(10 * SECOND);
        uint32_t reports = site.host[0].reports + site.host[2].reports;
        pass(60 * SECOND);
        assert_int_equal(site.host[0].reports + site.host[2].reports, reports);
        lose(0, 0, 0);
        pass(SECOND);
        assert_false(gateway_watch_is_blocked(&site.host[0].watch));
    }
}

static void blocked__no_longer_once_the_gateway_answers_nobody(void **state)
{
    (void)state;
    begin(0);
    lose(100, 0, 0);
    pass(5 * SECOND);
    assert_true(gateway_watch_is_blocked(&site.host[0].watch) &&
                gateway_watch_knows_it_up(&site.host[0].watch));
    lose(100, 100, 100);
    pass(5 * SECOND);
    assert_false(gateway_watch_is_blocked(&site.host[0].watch));
    assert_false(gateway_watch_knows_it_up(&site.host[0].watch));
}

static void doubt__an_outage_of_the_gateway_of_any_length(void **state)
{
    (void)state;
    for (int phase = 0; phase < 2 * SECOND; phase++)
        for (int ticks = 1; ticks < 20 * SECOND; ticks++) {
            begin(phase);
            lose(100, 100, 100);
            pass(ticks);
            lose(0, 0, 0);
            pass(20 * SECOND);
            assert_never_blocked();
        }
}

static void doubt__ports_that_return_one_by_one(void **state)
{
    (void)state;
    begin(0);
    lose(100, 100, 100);
    pass(HOUR);
    assert_int_equal(site.host[0].reports, 1);
    lose(100, 0, 100);
    pass(9 * SECOND);
    assert_never_blocked();
    pass(6 * SECOND);
    assert_true(gateway_watch_is_blocked(&site.host[0].watch));
}

static void doubt__a_link_that_flaps_or_loses_some_probes(void **state)
{
    (void)state;
    begin(0);
    for (int i = 0; i < 100; i++) {
        lose(100, 0, 0);
        pass(2 * SECOND);
        lose(0, 0, 0);
        pass(1 + i % 4);
    }
    lose(20, 20, 20);
    pass(HOUR);
    assert_never_blocked();
}

static void doubt__a_flooded_link_or_a_local_gateway(void **state)
{
    (void)state;
    for (int local = 0; local < 2; local++) {
        begin(0);
        lose(100, 0, 0);
        for (int i = 0; i < 100; i++) {
            site.host[0].local = local;
            site.host[0].busy = !local;
            pass(1);
            site.host[0].local = site.host[0].busy = false;
            pass(2 * SECOND - 1);
        }
        assert_never_blocked();
        assert_in_range(site.host[0].reports, 0, 2); /* One silence begins and ends. */
    }
}

static void doubt__a_stalled_host_neither_gets_nor_gives_a_verdict(void **state)
{
    (void)state;
    begin(0);
    lose(100, 100, 100);
    pass(30 * SECOND);
    site.host[0].stalled = true;
    lose(0, 0, 0);
    pass(30 * SECOND);
    assert_true(refutes(&site.host[1].watch, site.host[0].watch.silence));
    site.host[0].stalled = false;
    site.host[1].stalled = true; /* With that refutation. */
    site.host[2].stalled = true;
    pass(5 * SECOND);
    lose(100, 100, 100);
    pass(30 * SECOND);
    assert_never_blocked();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sound__hosts_report_nothing),
        cmocka_unit_test(blocked__within_three_and_a_half_seconds_until_an_answer),
        cmocka_unit_test(blocked__no_longer_once_the_gateway_answers_nobody),
        cmocka_unit_test(doubt__an_outage_of_the_gateway_of_any_length),
        cmocka_unit_test(doubt__ports_that_return_one_by_one),
        cmocka_unit_test(doubt__a_link_that_flaps_or_loses_some_probes),
        cmocka_unit_test(doubt__a_flooded_link_or_a_local_gateway),
        cmocka_unit_test(doubt__a_stalled_host_neither_gets_nor_gives_a_verdict),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
