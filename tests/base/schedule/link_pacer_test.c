/* Pacers on a model of one bottleneck with a deep first-in first-out queue, in virtual time. */
#include "base/schedule/link_pacer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/schedule/link_clients.h"
#include "base/schedule/link_users.h"
#include "base/rng.h"
#include "tests/lib/test.h"

enum { SENDERS_MAX = 8, WRITES_MAX = 4096, TICK_US = 50, WARM_S = 10, RUN_S = 30, SEGMENT_BYTES = 1448 };

struct scene {
    int64_t mbit_per_s, round_trip_us;
    double weights[SENDERS_MAX]; /* 0: no such sender. */
    int64_t foreign_queue_us;    /* Others keep the queue at least so long. */
    int64_t stall_ms;            /* The receiver acknowledges nothing for so long in every 50 ms. */
};

struct sender {
    struct link_pacer pacer;
    struct tcp_progress progress;
    int64_t wake_at, acked_at[WRITES_MAX];
    uint64_t ends[WRITES_MAX];
    uint32_t first, next;
};

struct outcome {
    int percent[SENDERS_MAX], total_percent; /* Of the link's rate. */
    int short_percent, long_percent;         /* Of the time, the queue was below 1.5 ms, or above 15. */
    bool futile;
};

/* Returns the bytes written. */
static size_t step_sender(const struct scene *scene, struct sender *s, int64_t now, int64_t *io_free_at)
{
    bool stalled = now / NS_PER_MS % 50 < scene->stall_ms;

    while (!stalled && s->first != s->next && s->acked_at[s->first % WRITES_MAX] <= now)
        s->progress.acked = s->ends[s->first++ % WRITES_MAX];
    s->wake_at = link_pacer_poll(&s->pacer, now, &s->progress);
    if (s->wake_at > now)
        return 0;
    size_t bytes = link_pacer_step_bytes(&s->pacer);
    assert_true(s->next - s->first < WRITES_MAX);
    *io_free_at += (int64_t)bytes * 8 * NS_PER_US / scene->mbit_per_s;
    s->progress.sent += bytes;
    s->ends[s->next % WRITES_MAX] = s->progress.sent;
    s->acked_at[s->next++ % WRITES_MAX] = *io_free_at + s->progress.round_trip_min;
    link_pacer_charge(&s->pacer, now, bytes);
    link_pacer_begin_probe(&s->pacer, now, &s->progress);
    return bytes;
}

static struct outcome play(struct scene scene)
{
    struct sender *senders = calloc(SENDERS_MAX, sizeof *senders);
    struct outcome outcome = {0};
    struct rng rng;
    int64_t free_at = 0, bytes[SENDERS_MAX] = {0}, short_us = 0, long_us = 0,
            run_us = RUN_S * NS_PER_S / NS_PER_US;

    rng_init(&rng, 1, 1);
    for (int i = 0; i < SENDERS_MAX; i++) {
        link_pacer_start(&senders[i].pacer, 0, LINK_RATE_MIN);
        senders[i].pacer.weight = scene.weights[i];
        senders[i].progress = (struct tcp_progress){.round_trip_min = scene.round_trip_us * NS_PER_US,
                                                    .segment_bytes = SEGMENT_BYTES};
    }
    for (int64_t now = 0; now < (WARM_S + RUN_S) * NS_PER_S; now += TICK_US * NS_PER_US) {
        bool warm = now >= WARM_S * NS_PER_S;

        if (free_at < now + scene.foreign_queue_us * NS_PER_US)
            free_at = now + scene.foreign_queue_us * NS_PER_US;
        short_us += warm && free_at - now < 1500 * NS_PER_US ? TICK_US : 0;
        long_us += warm && free_at - now > 15 * NS_PER_MS ? TICK_US : 0;
        for (int i = 0; i < SENDERS_MAX && scene.weights[i] > 0; i++) {
            if (senders[i].wake_at > now)
                continue;
            size_t written = step_sender(&scene, &senders[i], now, &free_at);
            if (written == 0) /* Timers are coarse. */
                senders[i].wake_at += (int64_t)rng_below(&rng, NS_PER_MS);
            bytes[i] += warm ? (int64_t)written : 0;
            outcome.futile |= link_pacer_is_futile(&senders[i].pacer);
        }
    }
    for (int i = 0; i < SENDERS_MAX; i++) {
        outcome.percent[i] = (int)(bytes[i] * 800 / (scene.mbit_per_s * run_us));
        outcome.total_percent += outcome.percent[i];
    }
    outcome.short_percent = (int)(100 * short_us / run_us);
    outcome.long_percent = (int)(100 * long_us / run_us);
    printf("%d Mbit/s: %d%% used, %d%% by the first; queue short %d%%, long %d%%; futile %d\n",
           (int)scene.mbit_per_s, outcome.total_percent, outcome.percent[0], outcome.short_percent,
           outcome.long_percent, outcome.futile);
    free(senders);
    return outcome;
}

static void pacer__uses_any_link_and_keeps_its_queue_short(void **state)
{
    static const struct scene scenes[] = {
        {40, 100, .weights = {0.5, 0.5}},
        {250, 100, .weights = {0.5, 0.5}},
        {1000, 100, .weights = {1}},
        {1000, 100, .weights = {1, 1, 1, 1, 1, 1, 1, 1}},
        {10000, 50, .weights = {0.25, 0.25, 0.25, 0.25}},
        {1000, 100, .weights = {0.5, 0.5}, .stall_ms = 5},
    };

    (void)state;
    for (size_t i = 0; i < sizeof scenes / sizeof *scenes; i++) {
        struct outcome outcome = play(scenes[i]);

        assert_in_range(outcome.total_percent, 75, 100);
        assert_in_range(outcome.short_percent, 70, 100);
        assert_int_equal(outcome.long_percent, 0);
        assert_false(outcome.futile);
    }
}

static void pacer__fills_a_long_link(void **state)
{
    (void)state;
    assert_in_range(play((struct scene){1000, 60000, .weights = {0.5, 0.5}}).total_percent, 75, 100);
}

static void pacer__background_yields_and_does_not_starve(void **state)
{
    (void)state;
    assert_in_range(play((struct scene){250, 100, .weights = {0.125, 1}}).percent[0], 5, 25);
}

static void pacer__more_connections_gain_a_project_little(void **state)
{
    (void)state;
    assert_in_range(play((struct scene){250, 100, .weights = {1, 0.25, 0.25, 0.25, 0.25}}).percent[0], 30,
                    55);
}

static void pacer__gives_up_beside_foreign_traffic(void **state)
{
    (void)state;
    assert_true(play((struct scene){250, 100, .weights = {1}, .foreign_queue_us = 2500}).futile);
    assert_true(play((struct scene){250, 100, .weights = {1}, .foreign_queue_us = 100000}).futile);
}

static void users__one_flow_beside_the_control_plane_has_the_link_alone(void **state)
{
    struct link_users users = {0};
    struct flow upload = {.project = 1, .flow_class = FLOW_BULK};
    int64_t now = 100 * NS_PER_S;

    (void)state;
    link_users_note(&users, now, upload, 1 << 20);
    link_users_note(&users, now, (struct flow){.project = 1}, 300);
    link_users_note(&users, now, (struct flow){.flow_class = FLOW_BACKGROUND}, 20000);
    link_users_note_reply(&users, now);
    link_users_note(&users, now, FLOW_SYSTEM, 4096);
    assert_false(link_users_is_shared(&users, now));
    link_users_note(&users, now, (struct flow){.project = 1}, 4096);
    assert_true(link_users_is_shared(&users, now));
    now += LINK_SHARED_MS * NS_PER_MS;
    link_users_note(&users, now, (struct flow){.flow_class = FLOW_REBUILD}, 1 << 20);
    assert_false(link_users_is_shared(&users, now));
    link_users_note(&users, now, upload, 1 << 20);
    assert_true(link_users_is_shared(&users, now));
    now += LINK_SHARED_MS * NS_PER_MS;
    link_users_note_reply(&users, now);
    link_users_note_reply(&users, now + NS_PER_S);
    assert_true(link_users_is_shared(&users, now + NS_PER_S));
}

static void users__a_flow_divides_its_weight_among_connections(void **state)
{
    struct link_users users = {0};
    struct link_sender a = {0}, b = {0};
    struct flow one = {.project = 1, .flow_class = FLOW_BULK}, two = {.project = 2, .flow_class = FLOW_BULK};

    (void)state;
    assert_true(link_users_weigh(&users, &a, NS_PER_S, one) == 1);
    assert_true(link_users_weigh(&users, &b, NS_PER_S, one) == 0.5);
    assert_true(link_users_weigh(&users, &b, NS_PER_S, two) == 1.5);
    assert_true(link_users_weigh(&users, &a, 2 * NS_PER_S, one) == 0.5);
    assert_true(link_users_weigh(&users, &a, 3 * NS_PER_S, one) == 1);
}

/* Uploads that arrive at 'link' bytes a second at most. Returns their rate in the second half of ten seconds.
 * A pacer meets a queue whenever either direction is full. */
static double run_uploads(double link, double out_per_byte, int64_t *ret_full_ms)
{
    struct link_clients clients = {0};
    int64_t read_at = 0, full_run = 0;
    double bytes = 0;

    *ret_full_ms = 0;
    for (int64_t ms = 1000; ms < 11000; ms++) {
        int64_t now = ms * NS_PER_MS;
        bool reads = read_at <= now;

        if (reads) {
            read_at = link_clients_note_read(&clients, now, 1, (uint64_t)(link / 1000));
            link_clients_note_write(&clients, now, (uint64_t)(link / 1000 * out_per_byte));
        }
        full_run = reads ? full_run + 1 : 0;
        if (full_run > 20 || out_per_byte >= 1)
            link_clients_note_queue(&clients, now);
        *ret_full_ms += full_run > 20;
        bytes += reads && ms >= 6000 ? link / 1000 : 0;
    }
    return bytes / 5;
}

static void clients__stays_just_below_a_link_that_uploads_fill(void **state)
{
    int64_t full_ms;

    (void)state;
    assert_in_range(run_uploads(30e6, 0.5, &full_ms), 21e6, 29e6);
    assert_in_range(full_ms, 0, 800);
    /* A queue in the other direction is the pacers' business. */
    assert_int_equal(run_uploads(30e6, 2, &full_ms), 30e6);
}

static void clients__bursts_take_neither_direction_below_the_floor(void **state)
{
    struct link_clients clients = {0};
    uint64_t read = 0, written = 0;
    int64_t read_at = 0, now;

    (void)state;
    for (now = NS_PER_S; now < 11 * NS_PER_S; now += NS_PER_MS) {
        uint64_t spare = link_clients_spare_bytes(&clients, now); /* The pacers allow nothing. */

        link_clients_note_write(&clients, now, spare);
        written += spare;
        link_clients_note_queue(&clients, now);
        if (read_at > now)
            continue;
        read_at = link_clients_note_read(&clients, now, 1, 30000);
        read += 30000;
    }
    assert_in_range(read, 230e6, 300e6);
    assert_in_range(written, 230e6, 250e6);
    assert_int_equal(link_clients_spare_bytes(&clients, now + 3 * NS_PER_S), 0);
}

static void clients__projects_share_the_limit_on_uploads(void **state)
{
    enum { FEW = 4, STREAMS = 28 };
    struct link_clients clients = {.limit = 25e6, .updated_at = NS_PER_S, .cut_at = NS_PER_S};
    int64_t read_at[STREAMS] = {0};
    uint32_t reads[2] = {0};

    (void)state;
    for (int64_t now = NS_PER_S; now < 3 * NS_PER_S; now += NS_PER_MS)
        for (int i = 0; i < STREAMS; i++) {
            if (read_at[i] > now)
                continue;
            read_at[i] = link_clients_note_read(&clients, now, 1 + (i < FEW), 64 * 1024);
            reads[i < FEW]++;
        }
    assert_in_range(100 * reads[1] / (reads[0] + reads[1]), 45, 55);
}

/* Returns the time at the end. */
static int64_t download_for(struct link_clients *clients, int64_t now, int ms, uint64_t bytes_per_ms)
{
    for (int i = 0; i < ms; i++, now += NS_PER_MS)
        link_clients_note_download(clients, now, 1, bytes_per_ms);
    return now;
}

static void clients__the_floor_ignores_a_burst_and_a_faster_link(void **state)
{
    struct link_clients clients = {0};
    int64_t now = download_for(&clients, NS_PER_S, 1, 20000000);

    (void)state;
    now = download_for(&clients, now, 1000, 30000) + 50 * NS_PER_MS;
    assert_in_range(link_clients_spare_bytes(&clients, now), 23000, 25000);
    now = download_for(&clients, now, 1000, 3000);
    link_clients_note_lasting_queue(&clients, now);
    assert_in_range(link_clients_spare_bytes(&clients, now), 2300, 2500);
}

static void clients__a_project_is_owed_its_share_of_the_link(void **state)
{
    struct link_clients clients = {0};
    int64_t now = download_for(&clients, NS_PER_S, 1000, 30000);
    uint64_t total = 0;

    (void)state;
    for (int ms = 0; ms < 1000; ms++) {
        uint64_t owed = link_clients_owed_bytes(&clients, now, 2);

        link_clients_note_download(&clients, now, 2, owed);
        total += owed;
        now = download_for(&clients, now, 1, 30000 - owed);
        assert_int_equal(link_clients_owed_bytes(&clients, now, 1), 0);
    }
    assert_in_range(total, 13.5e6, 15e6);
}

static void clients__only_a_fast_link_gets_large_steps(void **state)
{
    struct link_clients clients = {0};
    int64_t now = download_for(&clients, NS_PER_S, 1, 20000000);

    (void)state;
    assert_int_equal(link_clients_step_bytes(&clients, 64e9), 0);
    now = download_for(&clients, now, 1000, 1000000);
    assert_in_range(link_clients_step_bytes(&clients, 64e9), 4 * LINK_STEP_BYTES_MAX, 1000000);
    assert_in_range(link_clients_step_bytes(&clients, 125e6), 1, LINK_STEP_BYTES_MAX);
    download_for(&clients, now, 200, 125000);
    assert_in_range(link_clients_step_bytes(&clients, 64e9), 1, LINK_STEP_BYTES_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pacer__uses_any_link_and_keeps_its_queue_short),
        cmocka_unit_test(pacer__fills_a_long_link),
        cmocka_unit_test(pacer__background_yields_and_does_not_starve),
        cmocka_unit_test(pacer__more_connections_gain_a_project_little),
        cmocka_unit_test(pacer__gives_up_beside_foreign_traffic),
        cmocka_unit_test(clients__the_floor_ignores_a_burst_and_a_faster_link),
        cmocka_unit_test(clients__only_a_fast_link_gets_large_steps),
        cmocka_unit_test(clients__a_project_is_owed_its_share_of_the_link),
        cmocka_unit_test(clients__stays_just_below_a_link_that_uploads_fill),
        cmocka_unit_test(clients__bursts_take_neither_direction_below_the_floor),
        cmocka_unit_test(clients__projects_share_the_limit_on_uploads),
        cmocka_unit_test(users__one_flow_beside_the_control_plane_has_the_link_alone),
        cmocka_unit_test(users__a_flow_divides_its_weight_among_connections),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
