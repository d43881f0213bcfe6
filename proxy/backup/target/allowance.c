/* proxy/backup/target/allowance.c - see allowance.h. */
#include "proxy/backup/target/allowance.h"

#include <math.h>
#include <stdatomic.h>

#include "base/env.h"

enum {
    RATE_MIN = 1024 * 1024,  /* Also the least that must have been served before any rate is set. */
    CUT_PERCENT = 85,        /* Of a rate that was refused. */
    DOUBLING_S = 2,          /* Of the rate, */
    SETTLED_DOUBLING_S = 12, /* and near the target's limit. */
    SURGE_S = 20,            /* After so long without a refusal, the rate grows ever faster. */
    DOUBLINGS_MAX = 20,
    MEMORY_S = 8,  /* Older bytes fade from the count. */
    IDLE_S = 5,    /* After so long without traffic, all is learned again. */
    WAIT_MAX_S = 3 /* A longer silence would make the next refusal look like an outage. */
};

static double seconds_of(int64_t ns)
{
    return (double)ns / NS_PER_S;
}

/* 0: any. */
static double current_rate(const struct target_allowance *a, int64_t now)
{
    double seconds = fmax(0, seconds_of(now - a->resumed_at));
    double doublings = seconds / (a->settled ? SETTLED_DOUBLING_S : DOUBLING_S) + pow(seconds / SURGE_S, 3);

    return doublings > DOUBLINGS_MAX ? 0 : (double)a->bytes_per_s * exp2(doublings);
}

static int64_t time_for(int64_t bytes, double rate)
{
    return (int64_t)((double)bytes / rate * NS_PER_S);
}

/* After the pause, when the requests that were sent together with the refused one have their answers too. */
static void learn(struct target_allowance *a, int64_t refused_at)
{
    int64_t served = atomic_exchange(&a->served, 0), beyond_one = served - a->last_bytes;
    double busy = fmax(0, seconds_of(refused_at - a->served_from));
    double pause = seconds_of(a->resumes_at - refused_at), least = (double)served / (busy + pause);
    double refused = current_rate(a, refused_at), cut = refused * CUT_PERCENT / 100, rate = least;

    if (refused == 0) {
        a->burst = busy < pause && beyond_one > 0 ? beyond_one : 0;
        a->settled = false;
    } else if (beyond_one <= a->burst) { /* The burst was too large. */
        a->burst = beyond_one > 0 ? beyond_one : 0;
        rate = fmax(least, cut);
    } else {
        rate = fmax(fmin(cut, (double)served / busy), fmin(refused, least));
        a->settled = true;
        if ((double)(a->burst + a->last_bytes) * 2 >= rate * pause) /* It may take a pause's bytes at once. */
            a->burst += a->last_bytes;
    }
    a->bytes_per_s = refused == 0 && served < RATE_MIN ? 0 : (int64_t)fmax(rate, RATE_MIN);
    a->served_from = a->served_at = a->resumed_at = a->resumes_at;
    a->paid_at = a->opens_at = 0;
}

int64_t target_allowance_book(struct target_allowance *a, int64_t bytes, int64_t now)
{
    int64_t refused_at = a->refused_at && now >= a->resumes_at ? atomic_exchange(&a->refused_at, 0) : 0;

    if (refused_at)
        learn(a, refused_at);
    double rate = current_rate(a, now);
    if (rate == 0 || bytes < ALLOWANCE_SMALL_BYTES)
        return 0;
    int64_t wait = a->opens_at - now, burst = time_for(a->burst, rate);
    if (wait > 0)
        return wait;
    int64_t paid_at = (a->paid_at > now - burst ? a->paid_at : now - burst) + time_for(bytes, rate);
    if (paid_at > now + WAIT_MAX_S * NS_PER_S)
        paid_at = now + WAIT_MAX_S * NS_PER_S;
    a->paid_at = paid_at;
    /* Whole bursts lose nothing at a target that counts by the second, whereas an even flow loses each pause. */
    a->opens_at = paid_at > now ? paid_at + burst : 0;
    return 0;
}

void target_allowance_serve(struct target_allowance *a, int64_t booked, int64_t moved, int64_t now)
{
    double rate = current_rate(a, now);

    if (rate > 0 && booked >= ALLOWANCE_SMALL_BYTES && moved < booked) {
        a->paid_at -= time_for(booked - moved, rate);
        a->opens_at = a->paid_at > now ? a->opens_at - time_for(booked - moved, rate) : 0;
    }
    if (moved < ALLOWANCE_SMALL_BYTES)
        return;
    if (a->refused_at == 0 && now - a->served_at > IDLE_S * NS_PER_S) {
        a->served = a->bytes_per_s = 0;
        a->served_from = now;
    }
    if (a->refused_at == 0 && now - a->served_from > MEMORY_S * NS_PER_S) {
        a->served = a->served / 2;
        a->served_from += (now - a->served_from) / 2;
    }
    a->served += moved;
    a->last_bytes = moved;
    a->served_at = now;
}

void target_allowance_refuse(struct target_allowance *a, int64_t sent_at, int64_t resumes_at, int64_t now)
{
    if (sent_at < a->resumed_at || resumes_at <= now)
        return;
    a->resumes_at = resumes_at;
    atomic_compare_exchange_strong(&a->refused_at, &(int64_t){0}, now);
}
