/* base/schedule/link_pacer.c - see base/schedule/link_pacer.h. */
#include "base/schedule/link_pacer.h"

#include <assert.h>
#include <math.h>
#include <sys/param.h>

enum {
    STEP_US = 1000, /* The resolution of the event loop's timers. */
    STEP_BYTES_MIN = 4096,
    CATCH_UP_US = 3000, /* A writer that wakes late may make up for so much. */
    LATE_US = 700,
    LATE_BY_WEIGHT_US = 400,
    HOLD_US = 4000,  /* A probe that is so late stops all writes, which bounds the queue. */
    LATE_PROBES = 3, /* Fewer in a row may be a busy core, or somebody's burst. */
    ROW_MS = 20,     /* A short queue must also last so long, so that all senders see it and cut together. */
    CALM_MS = 100,   /* Of growth, which proves a rate. */
    LIMITED_MS = 20,
    CUT_APART_MS = 200, /* Between lasting cuts. */
    TRIAL_MS = 1200,
    FAILED_TRIALS_MAX = 3,
    WINDOW_SEGMENTS_MIN = 2,
    WINDOW_BYTES_MAX = 16 * 1024 * 1024
};

static const double RATE_MAX = 64e9;
static const double LASTING_CUT = 0.8, DRAINING_CUT = 0.75, PROVEN_PART = 0.7, PROOF_DECAY = 0.97;
static const double REGAIN_PER_S = 20, GROWTH_PER_PROBE_MAX = 1;
/* Growth by the root of weight and rate makes rates converge to the weights, on links of any speed. */
static const double GROWTH_BY_ROOT = 1000, GROWTH_PER_S = 0.05, SPEED_UP_PER_S = 2;

static double to_seconds(int64_t ns)
{
    return (double)ns / NS_PER_S;
}

void link_pacer_start(struct link_pacer *pacer, int64_t now, uint64_t rate)
{
    *pacer = (struct link_pacer){.rate = rate ? fmax(LINK_RATE_MIN, (double)rate) : RATE_MAX,
                                 .regain_rate = RATE_MAX,
                                 .weight = 1,
                                 .send_at = now};
}

static void raise_rate(struct link_pacer *pacer, int64_t elapsed)
{
    double per_s = GROWTH_PER_S + GROWTH_BY_ROOT * sqrt(pacer->weight / pacer->rate);
    double most = RATE_MAX;

    pacer->growing_ns += elapsed;
    per_s *= 1 + pow(SPEED_UP_PER_S * to_seconds(pacer->growing_ns), 2);
    if (pacer->rate < pacer->regain_rate) {
        per_s = REGAIN_PER_S;
        most = pacer->regain_rate;
    }
    pacer->rate =
        fmin(most,
             pacer->rate * (1 + fmin(fmin(per_s, REGAIN_PER_S) * to_seconds(elapsed), GROWTH_PER_PROBE_MAX)));
}

static bool is_held(const struct link_pacer *pacer)
{
    return pacer->late_ns >= HOLD_US * NS_PER_US;
}

static void make_lasting_cut(struct link_pacer *pacer, int64_t now, uint64_t acked)
{
    double delivered = (double)(acked - pacer->row_acked) / to_seconds(now - pacer->row_at + 1);

    if (pacer->regain_rate >= RATE_MAX)
        pacer->proven_rate = fmin(pacer->rate, delivered);
    else if (pacer->growing_ns >= CALM_MS * NS_PER_MS)
        pacer->proven_rate = fmin(pacer->rate, 2 * delivered);
    else
        pacer->proven_rate *= is_held(pacer) ? DRAINING_CUT : PROOF_DECAY;
    pacer->regain_rate =
        fmax(fmin(pacer->rate, pacer->proven_rate) * LASTING_CUT, pacer->proven_rate * PROVEN_PART);
    pacer->rate = fmin(pacer->rate, pacer->regain_rate);
    pacer->cut_at = now;
}

/* Most cuts only drain the queue, and are soon regained. Only a long queue takes the rate far below the proven one.
 * Else the bursts of others would wear the rate down. */
static void cut_rate(struct link_pacer *pacer, int64_t now, uint64_t acked)
{
    if (pacer->regain_rate >= RATE_MAX || now - pacer->cut_at >= CUT_APART_MS * NS_PER_MS)
        make_lasting_cut(pacer, now, acked);
    else if (is_held(pacer))
        pacer->rate *= DRAINING_CUT;
    else
        pacer->rate = fmin(pacer->rate / LASTING_CUT, pacer->regain_rate * DRAINING_CUT);
    pacer->rate = fmax(LINK_RATE_MIN, pacer->rate);
    pacer->growing_ns = 0;
}

static void add_to_trial(struct link_pacer *pacer, int64_t elapsed)
{
    pacer->trial_ns += elapsed;
    pacer->trial_late_ns += pacer->late_probes >= LATE_PROBES ? elapsed : 0;
    pacer->trial_held_ns += is_held(pacer) ? elapsed : 0;
    if (pacer->trial_ns < TRIAL_MS * NS_PER_MS || link_pacer_is_futile(pacer))
        return;
    pacer->failed_trials = pacer->trial_late_ns > pacer->trial_ns / 2 ? pacer->failed_trials + 1 : 0;
    pacer->trial_ns = pacer->trial_late_ns = pacer->trial_held_ns = 0;
}

static void finish_probe(struct link_pacer *pacer, int64_t now, int64_t elapsed, uint64_t acked)
{
    add_to_trial(pacer, elapsed);
    pacer->late_probes = pacer->late_ns ? pacer->late_probes + 1 : 0;
    if (pacer->late_probes >= LATE_PROBES && (is_held(pacer) || now - pacer->row_at >= ROW_MS * NS_PER_MS))
        cut_rate(pacer, now, acked);
    else if (!is_held(pacer) && pacer->probe_at < pacer->limited_until)
        raise_rate(pacer, elapsed);
    pacer->probe_end = 0;
    pacer->late_ns = 0;
    pacer->probed_until = now;
}

/* The time of a hold is not made up for later. */
static int64_t hold_writes(struct link_pacer *pacer, int64_t now)
{
    if (pacer->send_at < now)
        pacer->send_at = now;
    return now + STEP_US * NS_PER_US;
}

/* A sender with a larger share waits longer for its own step. With equal tolerance, only that sender would cut. */
static int64_t tolerated_delay(const struct link_pacer *pacer)
{
    return (int64_t)((LATE_US + LATE_BY_WEIGHT_US * fmin(1, pacer->weight)) * NS_PER_US);
}

/* Returns when to look again. */
static int64_t watch_probe(struct link_pacer *pacer, int64_t now, const struct tcp_progress *progress)
{
    int64_t path = progress->round_trip_min + progress->round_trip_min / 4; /* Long paths have more jitter. */
    int64_t age = now - pacer->probe_at, due = path + tolerated_delay(pacer);

    /* The peer may delay its acknowledgement of a single segment. */
    if (progress->acked + progress->segment_bytes >= pacer->probe_end) {
        /* A writer that waited for the socket could not watch the probe. */
        if (!pacer->late_ns && age > due && progress->unsent > 0 && progress->round_trip > due)
            pacer->late_ns = MIN(age, progress->round_trip) - path;
        /* The probe stands for the time since the last one, but not for time without anything to send. */
        int64_t step = (int64_t)(STEP_BYTES_MIN / pacer->rate * NS_PER_S);
        int64_t most = step + due + pacer->late_ns + CATCH_UP_US * NS_PER_US;

        finish_probe(pacer, now, MIN(now - pacer->probed_until, most), progress->acked);
        return pacer->send_at;
    }
    if (age < due)
        return MIN(pacer->send_at, pacer->probe_at + due);
    pacer->late_ns = age - path;
    if (is_held(pacer))
        return hold_writes(pacer, now);
    return pacer->send_at;
}

int64_t link_pacer_poll(struct link_pacer *pacer, int64_t now, const struct tcp_progress *progress)
{
    assert(pacer->rate >= LINK_RATE_MIN);
    int64_t next = pacer->probe_end ? watch_probe(pacer, now, progress) : pacer->send_at;

    /* TCP is slower than the rate. The kernel would send a backlog in bursts, and the rate would mean nothing. */
    if (progress->unsent > fmax(STEP_BYTES_MIN, pacer->rate * to_seconds(CATCH_UP_US * NS_PER_US))) {
        pacer->limited_until = 0;
        return hold_writes(pacer, now);
    }
    if (pacer->send_at > now)
        pacer->limited_until = pacer->send_at + LIMITED_MS * NS_PER_MS;
    return next;
}

size_t link_pacer_step_bytes(const struct link_pacer *pacer)
{
    return (size_t)fmin(LINK_STEP_BYTES_MAX,
                        fmax(STEP_BYTES_MIN, pacer->rate * to_seconds(STEP_US * NS_PER_US)));
}

void link_pacer_charge(struct link_pacer *pacer, int64_t now, size_t bytes)
{
    if (pacer->send_at < now - CATCH_UP_US * NS_PER_US)
        pacer->send_at = now - CATCH_UP_US * NS_PER_US;
    if (pacer->rate < RATE_MAX)
        pacer->send_at += (int64_t)((double)bytes * NS_PER_S / pacer->rate);
}

void link_pacer_begin_probe(struct link_pacer *pacer, int64_t now, const struct tcp_progress *progress)
{
    if (pacer->probe_end)
        return;
    pacer->probe_end = progress->sent;
    pacer->probe_at = now;
    if (pacer->late_probes == 0) {
        pacer->row_at = now;
        pacer->row_acked = progress->acked;
    }
}

void link_pacer_drop_probe(struct link_pacer *pacer)
{
    pacer->probe_end = 0;
    pacer->late_ns = 0;
}

void link_pacer_restart_trials(struct link_pacer *pacer)
{
    pacer->trial_ns = pacer->trial_late_ns = pacer->trial_held_ns = 0;
    pacer->failed_trials = 0;
}

bool link_pacer_is_futile(const struct link_pacer *pacer)
{
    return pacer->trial_held_ns > TRIAL_MS * NS_PER_MS * 2 / 3 || pacer->failed_trials >= FAILED_TRIALS_MAX;
}

int link_window_bytes(uint64_t bytes, int64_t elapsed, const struct tcp_progress *progress)
{
    double window =
        (double)bytes * (double)(2 * progress->round_trip_min + STEP_US * NS_PER_US) / (double)elapsed;

    return (int)fmin(WINDOW_BYTES_MAX, fmax(window, (double)WINDOW_SEGMENTS_MIN * progress->segment_bytes));
}
