/* Windows of senders that always have something to send, on a model of one link whose queue loses nothing. */
#include "base/schedule/link_window.h"

#include <math.h>
#include <stdlib.h>

#include "base/env.h"
#include "tests/lib/test.h"

enum { SENDERS_MAX = 8, STEPS_MAX = 4096, SETTLE_MS = 6000, COUNTED_MS = 4000 };

struct scene {
    double mbit, path_ms;
    int senders;
    double foreign_queue_ms; /* That other traffic keeps, however much we yield. */
    double foreign_until_ms; /* 0: for ever. */
    double jitter_ms;        /* Acknowledgements come in batches, so far apart on average. */
};

struct outcome {
    double use, queue_ms;
    double shares[SENDERS_MAX];
};

static struct model {
    struct link_window windows[SENDERS_MAX];
    uint64_t in_flight[SENDERS_MAX], delivered[SENDERS_MAX];
    struct step {
        int sender;
        uint32_t bytes;
        double acked_ms;
    } steps[STEPS_MAX];
    unsigned first, last;
    double idle_from_ms, batch_ms;
    unsigned short seed[3];
} model;

static void deliver_acks(const struct scene *scene, int ms)
{
    if (ms < model.batch_ms)
        return;
    model.batch_ms = ms - scene->jitter_ms * log(1 - erand48(model.seed));
    for (; model.first != model.last && model.steps[model.first % STEPS_MAX].acked_ms <= ms; model.first++) {
        const struct step *step = &model.steps[model.first % STEPS_MAX];

        model.in_flight[step->sender] -= step->bytes;
        model.delivered[step->sender] += step->bytes;
    }
}

static void fill_window(const struct scene *scene, int sender, int ms)
{
    struct link_window *window = &model.windows[sender];
    double foreign_ms =
        scene->foreign_until_ms == 0 || ms < scene->foreign_until_ms ? scene->foreign_queue_ms : 0;

    link_window_adapt(window, &(struct link_look){.waited = true,
                                                  .now = ms * NS_PER_MS,
                                                  .wall = ms * NS_PER_MS,
                                                  .delivered = model.delivered[sender],
                                                  .in_flight = model.in_flight[sender],
                                                  .round_trip = (int64_t)(scene->path_ms * NS_PER_MS)});
    while (model.in_flight[sender] < link_window_bytes(window)) {
        uint32_t bytes = link_window_step_bytes(window);

        assert_true(model.last - model.first < STEPS_MAX);
        model.idle_from_ms = fmax(model.idle_from_ms, ms) + bytes * 8e-3 / scene->mbit;
        model.steps[model.last++ % STEPS_MAX] =
            (struct step){sender, bytes, model.idle_from_ms + scene->path_ms + foreign_ms};
        model.in_flight[sender] += bytes;
    }
}

static struct outcome play(struct scene scene)
{
    struct outcome outcome = {0};
    uint64_t settled[SENDERS_MAX] = {0};

    model = (struct model){.seed = {1}};
    for (int i = 0; i < SENDERS_MAX; i++)
        link_window_init(&model.windows[i]);
    for (int ms = 1; ms <= SETTLE_MS + COUNTED_MS; ms++) {
        deliver_acks(&scene, ms);
        for (int i = 0; i < scene.senders; i++)
            fill_window(&scene, i, ms);
        if (ms == SETTLE_MS)
            memcpy(settled, model.delivered, sizeof settled);
        if (ms > SETTLE_MS)
            outcome.queue_ms += fmax(0, model.idle_from_ms - ms) / COUNTED_MS;
    }
    for (int i = 0; i < SENDERS_MAX; i++) {
        outcome.shares[i] = (double)(model.delivered[i] - settled[i]) * 8e-3 / scene.mbit / COUNTED_MS;
        outcome.use += outcome.shares[i];
    }
    print_message("%g Mbit/s: use %.2f, of that the first sender %.2f; queue %.1f ms\n", scene.mbit,
                  outcome.use, outcome.shares[0], outcome.queue_ms);
    return outcome;
}

static void window__fills_any_link_behind_a_short_queue(void **state)
{
    static const double mbits[] = {100, 1000, 25000}, paths_ms[] = {0.1, 2, 15};

    (void)state;
    for (int i = 0; i < 9; i++) {
        struct outcome outcome =
            play((struct scene){.mbit = mbits[i % 3], .path_ms = paths_ms[i / 3], .senders = 1});

        assert_true(outcome.use > 0.95 && outcome.queue_ms < 4 + paths_ms[i / 3] / 3);
    }
}

static void window__shares_a_link_with_others(void **state)
{
    struct outcome equal = play((struct scene){.mbit = 250, .path_ms = 0.1, .senders = SENDERS_MAX});

    (void)state;
    assert_true(equal.use > 0.95 && equal.queue_ms < 6);
    for (int i = 0; i < SENDERS_MAX; i++)
        assert_true(equal.shares[i] > 0.5 / SENDERS_MAX);
}

static void window__takes_no_jitter_for_a_queue(void **state)
{
    (void)state;
    assert_true(play((struct scene){.mbit = 100, .path_ms = 0.5, .senders = 1, .jitter_ms = 2}).use > 0.9);
    assert_true(play((struct scene){.mbit = 1000, .path_ms = 0.5, .senders = 1, .jitter_ms = 2}).use > 0.9);
}

static void window__competes_with_foreign_traffic_only_while_that_lasts(void **state)
{
    (void)state;
    assert_true(play((struct scene){.mbit = 1000, .path_ms = 0.1, .senders = 1, .foreign_queue_ms = 3}).use >
                0.4);
    assert_true(play((struct scene){.mbit = 250, .path_ms = 0.1, .senders = 1, .foreign_queue_ms = 20}).use >
                0.4);
    assert_true(
        play((struct scene){
                 .mbit = 250, .path_ms = 0.1, .senders = 1, .foreign_queue_ms = 20, .foreign_until_ms = 4000})
            .queue_ms < 4);
}

static void window__shrinks_when_a_small_queue_overflows(void **state)
{
    struct link_window window;

    (void)state;
    link_window_init(&window);
    for (uint64_t ms = 1; ms < 400; ms++)
        link_window_adapt(&window, &(struct link_look){.waited = true,
                                                       .now = (int64_t)ms * NS_PER_MS,
                                                       .wall = 100 * NS_PER_MS,
                                                       .delivered = 600 * ms,
                                                       .lost = 200 * ms});
    assert_true(link_window_bytes(&window) <= 10000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(window__fills_any_link_behind_a_short_queue),
        cmocka_unit_test(window__shares_a_link_with_others),
        cmocka_unit_test(window__shrinks_when_a_small_queue_overflows),
        cmocka_unit_test(window__takes_no_jitter_for_a_queue),
        cmocka_unit_test(window__competes_with_foreign_traffic_only_while_that_lasts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
