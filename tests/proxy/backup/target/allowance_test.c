/* One stream of requests against models of targets that throttle, in simulated time. */
#include "proxy/backup/target/allowance.h"

#include "base/env.h"
#include "tests/lib/test.h"

enum { MIB = 1024 * 1024, BODY = 4 * MIB + 100, LINK_MS = 25, RATE = 20 * MIB };
#define START (100 * NS_PER_S)
#define COST ((int64_t)BODY * NS_PER_S / RATE)

struct model {
    int64_t pause_ms;
    int64_t burst_ms; /* 0: the target counts by the second. */
    bool charges;     /* A refused body uses the allowance. */
    int64_t paid_at;
};

static bool take_body(struct model *m, int64_t now)
{
    int64_t second = now - now % NS_PER_S, full_at = m->burst_ms ? now - m->burst_ms * NS_PER_MS : second;

    m->paid_at = m->paid_at > full_at ? m->paid_at : full_at;
    bool served = m->burst_ms ? m->paid_at < now : m->paid_at + COST <= second + NS_PER_S;
    m->paid_at += served || m->charges ? COST : 0;
    return served;
}

/* Returns the time of the end. */
static int64_t send_bodies(struct target_allowance *allowance, struct model *m, int count, int64_t now)
{
    while (count > 0) {
        int64_t wait = target_allowance_book(allowance, BODY, now), sent_at = now;

        now += wait ? wait : LINK_MS * NS_PER_MS;
        if (wait)
            continue;
        if (m == NULL || take_body(m, now)) {
            target_allowance_serve(allowance, BODY, BODY, now);
            count--;
            continue;
        }
        target_allowance_refuse(allowance, sent_at, now + m->pause_ms * NS_PER_MS, now);
        now += m->pause_ms * NS_PER_MS;
    }
    return now;
}

static void jobs__end_within_one_and_a_half_times_their_need(void **state)
{
    const struct model models[] = {{1000, 0, false, 0},   {250, 0, false, 0},    {1000, 1000, false, 0},
                                   {1000, 250, false, 0}, {1000, 1000, true, 0}, {250, 1000, true, 0}};

    (void)state;
    for (size_t i = 0; i < sizeof models / sizeof *models; i++) {
        for (int count = 60; count <= 6000; count *= 10) {
            struct model model = models[i];
            int64_t took = send_bodies(&(struct target_allowance){0}, &model, count, START) - START;

            assert_in_range(100 * took / (count * COST), 80, 150);
        }
    }
}

static void rate__returns_when_the_target_stops_throttling(void **state)
{
    struct target_allowance allowance = {0};
    int64_t now = send_bodies(&allowance, &(struct model){1000, 250, false, 0}, 100, START);

    (void)state;
    assert_int_equal(target_allowance_book(&allowance, ALLOWANCE_SMALL_BYTES - 1, now), 0);
    now = send_bodies(&allowance, NULL, 300, now);
    assert_int_equal(send_bodies(&allowance, NULL, 100, now) - now, 100 * LINK_MS * NS_PER_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(jobs__end_within_one_and_a_half_times_their_need),
        cmocka_unit_test(rate__returns_when_the_target_stops_throttling),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
