/* proxy/backup/target/brake.c - see brake.h. */
#include "proxy/backup/target/brake.h"

#include <assert.h>
#include <math.h>
#include <stdatomic.h>

#include "base/env.h"

enum {
    PAUSE_DEFAULT_MS = 250,
    SERVED_LATELY_S = 5, /* Beside two pauses. */
    DOUBLINGS_MAX = 20,
    LOOK_MS = 2,      /* A queued request looks again after so long for each request that is before it, */
    LOOK_MAX_MS = 100 /* but this often at least. */
};

uint64_t target_brake_enter(struct target_brake *brake)
{
    return brake->entered++;
}

void target_brake_leave(struct target_brake *brake)
{
    uint64_t left = ++brake->left;

    assert(left <= brake->entered);
}

static uint64_t current_window(const struct target_brake *brake, int64_t now)
{
    double doublings = (double)(now - brake->grows_from) / (double)(BRAKE_DOUBLING_S * NS_PER_S);
    uint32_t window = brake->window;

    if (window == 0 || doublings > DOUBLINGS_MAX)
        return UINT32_MAX;
    return doublings > 0 ? (uint64_t)(window * exp2(doublings)) : window;
}

int64_t target_brake_delay(const struct target_brake *brake, uint64_t ticket, bool urgent, int64_t now)
{
    uint64_t window = current_window(brake, now), end = brake->left + window;
    int64_t pause = brake->paused_until - now;

    if (pause > 0)
        return pause;
    if (urgent || ticket < end)
        return 0;
    uint64_t look_ms = ((ticket - end) / window + 1) * LOOK_MS;
    return (int64_t)(look_ms < LOOK_MAX_MS ? look_ms : LOOK_MAX_MS) * NS_PER_MS;
}

void target_brake_serve(struct target_brake *brake, int64_t now)
{
    brake->served_at = now;
}

static void raise_to(_Atomic int64_t *time, int64_t least)
{
    for (int64_t seen = *time; seen < least && !atomic_compare_exchange_weak(time, &seen, least);)
        continue;
}

/* The requests that were in flight together are refused for one cause, so only the first of them halves. */
static void halve_window(struct target_brake *brake, int64_t sent_at, int64_t now)
{
    int64_t halved_at = brake->halved_at;

    if (sent_at < halved_at || !atomic_compare_exchange_strong(&brake->halved_at, &halved_at, now))
        return;
    uint64_t left = brake->left, waiting = brake->entered - left, window = current_window(brake, now);
    uint64_t in_flight = waiting < window ? waiting : window;
    brake->window = in_flight > 1 ? (uint32_t)(in_flight / 2) : 1;
}

bool target_brake_refuse(struct target_brake *brake, int64_t sent_at, int64_t retry_after, int64_t now)
{
    int64_t pause = retry_after ? retry_after : PAUSE_DEFAULT_MS * NS_PER_MS, served_at = brake->served_at;
    bool throttles = served_at && now - served_at <= SERVED_LATELY_S * NS_PER_S + 2 * pause;

    if (throttles) {
        halve_window(brake, sent_at, now);
        raise_to(&brake->grows_from, now + pause);
    }
    if (throttles || retry_after)
        raise_to(&brake->paused_until, now + pause);
    return throttles;
}
