/* base/schedule/link_window.c - see base/schedule/link_window.h. */
#include "base/schedule/link_window.h"

#include <assert.h>
#include <math.h>

#include "base/counter.h"
#include "base/env.h"

COUNTER(link_pacing_suspended, "Times that pacing gave way because other traffic kept a link's queue full.");

enum {
    STEPS = 4,      /* In a window, at least. */
    STEP_US = 1000, /* At most. */
    STEP_BYTES_MIN = 4096,
    STEP_BYTES_MAX = 1024 * 1024,
    FIRST_BYTES = 128 * 1024,
    BYTES_MIN = 2 * STEP_BYTES_MIN + 1, /* So that a lost step can be overtaken. */
    BYTES_MAX = 256 * 1024 * 1024,
    /* The standing queue to aim at. Its fixed part makes the windows on one link converge to equal rates. */
    QUEUE_BYTES = 6 * 1024,
    QUEUE_US = 300,
    UNUSED_US = 2000, /* A window that nobody waits for has room for so much beyond the path. */
    PERIOD_MS = 40,
    PAUSE_MS = 10, /* Between two looks. Nobody has waited meanwhile. */
    PROBE_EVERY_MS = 500,
    PROBE_MS = 80
};

static const double FIRST_GROWTH = 0.1, CORRECTION = 0.5, LOST_PART = 0.1;
/* A probe doubles the window. Such a gain in rate shows that others hold most of the queue. */
static const double PROBE_GAIN = 1.4, EXTRA_QUEUE_DECAY = 0.6;

void link_window_init(struct link_window *window)
{
    *window = (struct link_window){
        .limit = FIRST_BYTES, .growth = FIRST_GROWTH, .rate = INFINITY, .least_in_flight = UINT64_MAX};
}

static double bytes_per_ns(struct link_rate rate)
{
    assert(rate.ns > 0);
    return (double)rate.bytes / (double)rate.ns;
}

static void add_to_rate(struct link_rate *rate, struct link_rate more)
{
    rate->bytes += more.bytes;
    rate->ns += more.ns;
}

static void set_limit(struct link_window *window, double bytes)
{
    window->limit = fmin(BYTES_MAX, fmax(BYTES_MIN, bytes));
}

static void finish_period(struct link_window *window, uint64_t lost)
{
    double rate = bytes_per_ns(window->period), on_path = rate * (double)window->round_trip;
    double queue = (double)window->least_in_flight - on_path;
    double wanted = QUEUE_BYTES + rate * QUEUE_US * NS_PER_US + window->extra_queue;

    window->rate = rate;
    /* A small queue overflows before it can stand. */
    if ((double)(lost - window->lost) > LOST_PART * (double)window->period.bytes) {
        window->growth = 0;
        set_limit(window, CORRECTION * window->limit);
    } else if (queue > 0) {
        window->growth = 0;
        set_limit(window, window->limit + CORRECTION * fmin(window->limit, wanted - queue));
    } else {
        /* A long path seems to drain now and then, because its rate is an estimate. So the path's part grows warily. */
        window->growth = fmin(1, fmax(FIRST_GROWTH, 2 * window->growth));
        set_limit(window,
                  window->limit + fmax(window->growth * window->limit, (window->limit - on_path) / 2));
    }
    window->period = (struct link_rate){0};
    window->least_in_flight = UINT64_MAX;
    window->round_trip = 0;
    window->lost = lost;
}

/* Plain TCP takes whatever we yield. Beside it, a short queue is out of reach, and the window competes instead. */
static void finish_probe(struct link_window *window)
{
    int64_t enough = PROBE_MS / 2 * NS_PER_MS;
    bool gained = window->probe.ns >= enough && window->usual.ns >= enough &&
                  bytes_per_ns(window->probe) > PROBE_GAIN * bytes_per_ns(window->usual);

    if (gained && window->gained) { /* One gain may be chance. */
        window->extra_queue = fmin(BYTES_MAX, window->extra_queue + window->limit);
        set_limit(window, 2 * window->limit);
        counter_inc(link_pacing_suspended);
    }
    if (!gained)
        window->extra_queue *= EXTRA_QUEUE_DECAY;
    window->gained = gained;
    window->usual = window->probe = (struct link_rate){0};
}

/* Nobody waits, because TCP or the senders are slower than the window. A queue must bring the window back into play. */
static void follow_senders(struct link_window *window, const struct link_look *look, struct link_rate since)
{
    double rate = bytes_per_ns(since), usual = rate * (double)(look->round_trip + UNUSED_US * NS_PER_US);

    window->rate = fmax(rate, window->rate / 2);
    if ((double)look->in_flight > usual + QUEUE_BYTES + 1.5 * link_window_part_bytes(window))
        set_limit(window, fmin(window->limit, fmax((double)look->in_flight, window->limit / 2)));
    else
        set_limit(window, fmax(window->limit, usual));
}

static void follow_queue(struct link_window *window, const struct link_look *look, struct link_rate since)
{
    bool probing = look->wall / NS_PER_MS % PROBE_EVERY_MS < PROBE_MS;

    if (since.ns <= PAUSE_MS * NS_PER_MS) {
        add_to_rate(window->probing ? &window->probe : &window->usual, since);
        if (!window->probing)
            add_to_rate(&window->period, since);
    }
    if (window->probing && !probing)
        finish_probe(window);
    window->probing = probing;
    if (look->in_flight < window->least_in_flight)
        window->least_in_flight = look->in_flight;
    if (look->round_trip > window->round_trip)
        window->round_trip = look->round_trip;
    if (window->period.ns >= PERIOD_MS * NS_PER_MS + window->round_trip)
        finish_period(window, look->lost);
}

void link_window_adapt(struct link_window *window, const struct link_look *look)
{
    struct link_rate since = {.ns = look->now - window->seen_at};

    /* Right after a wait, the link may have drained because nobody had anything to send. */
    if (since.ns <= 0 || (!look->waited && since.ns < LINK_WINDOW_UNUSED_MS * NS_PER_MS))
        return;
    if (look->delivered > window->delivered) {
        since.bytes = look->delivered - window->delivered;
        window->delivered = look->delivered;
    }
    window->seen_at = look->now;
    if (look->waited) {
        follow_queue(window, look, since);
        return;
    }
    window->probing = false;
    window->lost = look->lost;
    follow_senders(window, look, since);
}

uint64_t link_window_bytes(const struct link_window *window)
{
    return (uint64_t)(window->probing ? 2 * window->limit : window->limit);
}

uint32_t link_window_part_bytes(const struct link_window *window)
{
    return (uint32_t)fmin(STEP_BYTES_MAX, fmax(STEP_BYTES_MIN, window->limit / STEPS));
}

uint32_t link_window_step_bytes(const struct link_window *window)
{
    return (uint32_t)fmin(link_window_part_bytes(window),
                          fmax(STEP_BYTES_MIN, window->rate * STEP_US * NS_PER_US));
}
