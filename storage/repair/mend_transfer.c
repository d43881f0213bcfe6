/* storage/repair/mend_transfer.c - sends a fragment in steps, so that only a lack of progress times it out.
 *
 * Each step has a deadline of its own, which begins after all waits in this process. A window for each receiving device
 * follows the rate at which steps end. That keeps the queue in the connection short, so other calls meet their deadlines. */
#include <assert.h>

#include "storage/device/mutant.h"
#include "storage/repair/mend_private.h"

enum {
    WINDOW_BYTES_MIN = 1024 * 1024,
    STEP_BYTES_MAX = 4 * 1024 * 1024,
    QUEUE_MS = 500, /* A window holds what passes in this time. */
    QUICK_MS = 20,  /* If a step ends so soon, a claim costs more than a short fragment that goes twice. */
    BULK_BYTES = 4 * 1024 * 1024 /* Less work than this fills no link. */
};

const struct ring_device *mend_target(const struct mend *mend, const struct mend_look *look,
                                      uint32_t fragment)
{
    const struct ring *ring = mend->o.directory.ring(mend->o.directory.ctx, look->policy);

    return ring ? ring_device(ring, look->target[fragment]) : NULL;
}

/* --- The window. --- */

static uint64_t window_size(const struct mend_window *window)
{
    return WINDOW_BYTES_MIN + window->earned;
}

/* Transfers that have begun go first: only a whole fragment adds redundancy. */
WAITS static int await_room(struct mend_window *window, bool begun)
{
    int rc = 0;

    window->resuming += begun;
    while (rc == 0 && (window->flying >= window_size(window) || (!begun && window->resuming)))
        rc = waitq_wait(&window->q, TASK_FOREVER);
    window->resuming -= begun;
    if (begun && window->resuming == 0)
        waitq_wake_all(&window->q);
    return rc;
}

/* A step of 'bytes' has succeeded. When it began, 'flying' bytes were under way, its own included. */
static void resize_window(struct mend_window *window, uint64_t bytes, uint64_t flying, int64_t took_ns)
{
    uint64_t size = window_size(window), fits = flying * QUEUE_MS / (uint64_t)(took_ns / NS_PER_MS + 1);

    window->quick = took_ns < QUICK_MS * NS_PER_MS;
    if (fits >= size + bytes && 2 * flying >= size)
        window->earned += bytes;
    else if (fits < size && fits < flying)
        window->earned = fits > WINDOW_BYTES_MIN ? fits - WINDOW_BYTES_MIN : 0;
}

/* --- Steps. --- */

static bool has_rate_limit(const struct mend *mend)
{
    return mend->o.bytes_per_s != 0 && mend->o.bytes_per_s != UINT64_MAX;
}

static uint64_t chunk_bytes(const struct mend_transfer *t)
{
    return t->look->bytes / t->look->end + 1;
}

static uint32_t step_segments(const struct mend_transfer *t, const struct mend_window *window)
{
    uint64_t bytes = window_size(window) / 2 < STEP_BYTES_MAX ? window_size(window) / 2 : STEP_BYTES_MAX;
    uint64_t segments = bytes / (chunk_bytes(t) * t->sources);
    uint32_t left = t->look->end - t->next;

    if (segments == 0 || has_rate_limit(t->mend))
        return 1;
    return segments < left ? (uint32_t)segments : left;
}

/* Failures that are far apart are no stall: the device had nothing to send between them. */
static void note_failure(struct mend_device *d, int64_t began)
{
    if (d->trying_since == 0 || began - d->failed_at > MEND_STALLED_S * NS_PER_S)
        d->trying_since = began;
    d->failed_at = env_now(d->mend->env);
}

WAITS static int send_segments(struct mend_transfer *t, uint32_t count)
{
    uint32_t to = t->next + count < t->look->end ? t->next + count : t->look->end;
    int64_t began = env_now(t->mend->env);

    t->begun = true;
    int rc = t->step(t, t->next, to);
    if (rc) {
        note_failure(t->d, began);
        return rc;
    }
    t->next = to;
    t->d->trying_since = 0;
    return 0;
}

/* A short fragment that is forwarded to another region has one sender, and the round trip is long. */
static bool needs_claim(const struct mend_transfer *t, const struct mend_window *window)
{
    const struct policy *policy = t->mend->o.directory.policy(t->mend->o.directory.ctx, t->look->policy);

    if (t->look->end > MEND_SHORT_SEGMENTS)
        return true;
    return !t->begun && !window->quick && !(policy && policy->async && t->look->strays);
}

/* The claim comes first, so that the rate limit is not spent on what another device sends. The wait may outlast the claim. */
WAITS static int await_turn(struct mend_transfer *t, bool claims, uint32_t segments)
{
    int rc = claims ? mend_claim_renew(t) : 0;

    if (rc || t->want == 0)
        return rc;
    rc = mend_pace(t->mend, t->d, segments * chunk_bytes(t) * (uint32_t)__builtin_popcount(t->want));
    return rc == 0 && claims ? mend_claim_renew(t) : rc;
}

WAITS static int take_step(struct mend_transfer *t, struct mend_window *window)
{
    int rc = await_room(window, t->begun);

    if (rc)
        return rc;
    uint32_t segments = step_segments(t, window);
    uint64_t bytes = segments * chunk_bytes(t) * t->sources;

    window->flying += bytes;
    rc = await_turn(t, needs_claim(t, window), segments);
    if (rc && rc != -EINPROGRESS)
        note_failure(t->d, env_now(t->mend->env));
    if (rc == 0 && t->want) {
        uint64_t flying = window->flying;
        int64_t began = env_now(t->mend->env);

        rc = send_segments(t, segments);
        if (rc == 0)
            resize_window(window, bytes, flying, env_now(t->mend->env) - began);
    }
    if (rc && rc != -EINPROGRESS) {
        window->earned = 0;
        window->quick = false;
    }
    window->flying -= bytes;
    waitq_wake_all(&window->q);
    return rc;
}

static bool needs_steps(const struct mend_transfer *t)
{
    if (mutant(MUTANT_REPAIR_ONE_STEP))
        return false;
    return t->look->end > MEND_SHORT_SEGMENTS || t->mend->busy_bytes > BULK_BYTES || has_rate_limit(t->mend);
}

WAITS int mend_transfer_run(struct mend_transfer *t)
{
    assert(t->want && t->sources && t->look->end);
    struct mend_window *window = &t->mend->window[t->look->target[__builtin_ctz(t->want)] % MEND_WINDOWS];
    int rc = 0;

    t->stepwise = needs_steps(t);
    if (!t->stepwise)
        return send_segments(t, t->look->end);
    while (rc == 0 && t->want && t->next < t->look->end)
        rc = take_step(t, window);
    mend_claim_release(t);
    return rc == 0 && t->yielded ? -EINPROGRESS : rc;
}
