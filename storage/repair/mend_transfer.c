/* storage/repair/mend_transfer.c - sends a fragment in steps, so that only a lack of progress times it out.
 *
 * Each step has a deadline of its own, which begins after all waits in this process. A window for each receiving device
 * follows the rate at which steps end. That keeps the queue in the connection short, so other calls meet their deadlines. */
#include <assert.h>

#include "storage/blob/blob_resume.h"
#include "storage/device/mutant.h"
#include "storage/repair/mend_private.h"

enum {
    WINDOW_BYTES_MIN = 1024 * 1024,
    STEP_BYTES_MAX = 4 * 1024 * 1024,
    SILENT_MS = 30000, /* A call that fails so late has timed out. */
    QUEUE_MS = 500,    /* A window holds what passes in this time. */
    QUICK_MS = 20,     /* If a step ends so soon, a claim costs more than a short fragment that goes twice. */
    BULK_BYTES = 4 * 1024 * 1024 /* Less work than this fills no link. */
};

const struct ring_device *mend_target(const struct mend *mend, const struct mend_look *look,
                                      uint32_t fragment)
{
    const struct ring *ring = mend->o.directory.ring(mend->o.directory.ctx, look->policy);

    return ring ? ring_device(ring, look->target[fragment]) : NULL;
}

/* --- The window. --- */

static struct mend_window *window_of(const struct mend_transfer *t, uint32_t fragment)
{
    return &t->mend->window[t->look->target[fragment] % MEND_WINDOWS];
}

static uint64_t window_size(const struct mend_window *window)
{
    return WINDOW_BYTES_MIN + window->earned;
}

/* Transfers that have begun go first: only a whole fragment adds redundancy.
 * No new transfer queues for a silent device, because its worker is needed for the other devices. */
WAITS static int await_room(struct mend_window *window, bool begun)
{
    int rc = 0;

    window->resuming += begun;
    while (rc == 0 && (window->flying >= window_size(window) || (!begun && window->resuming)))
        rc = window->silent && !begun ? -EAGAIN : waitq_wait(&window->q, TASK_FOREVER);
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

/* --- Failures. --- */

/* Failures that are far apart are no stall: there was nothing to send between them. */
static void note_failure(const struct mend *mend, struct mend_stall *stall, int64_t began)
{
    if (stall->since == 0 || began - stall->failed_at > MEND_STALLED_S * NS_PER_S)
        stall->since = began;
    stall->failed_at = env_now(mend->env);
}

void mend_clear_stalls(struct mend_device *d)
{
    d->stall.since = 0;
    for (uint32_t i = 0; i < MEND_WINDOWS; i++)
        if (d->mend->window[i].sender == d->device->id)
            d->mend->window[i].stall.since = 0;
}

void mend_transfer_drop_target(struct mend_transfer *t, uint32_t fragment, int64_t began)
{
    struct mend_window *window = window_of(t, fragment);

    note_failure(t->mend, &window->stall, began);
    window->sender = t->d->device->id;
    window->receiver = t->look->target[fragment];
    if (env_now(t->mend->env) - began >= SILENT_MS * NS_PER_MS)
        window->silent = true;
    t->want &= ~(UINT32_C(1) << fragment);
    t->partial = true;
}

/* A silent target would hold up the others, so its fragment is left for a transfer of its own. */
static void skip_silent_targets(struct mend_transfer *t)
{
    uint32_t answering = 0;

    for (uint32_t f = 0; f < t->look->fragments; f++)
        if (t->want >> f & 1 && !window_of(t, f)->silent)
            answering |= UINT32_C(1) << f;
    if (answering == 0 || answering == t->want)
        return;
    t->want = answering;
    t->partial = true;
}

/* --- Steps. --- */

/* The fragment was written here in place of a drive of another region. */
static bool is_forwarded(const struct mend_transfer *t)
{
    const struct policy *policy = t->mend->o.directory.policy(t->mend->o.directory.ctx, t->look->policy);

    return policy && policy->async && t->look->strays;
}

/* The share of a transfer rises as its blob's redundancy falls. Forwarding has to keep up with the writers. */
enum flow_class mend_transfer_class(const struct mend_transfer *t)
{
    enum mend_health health = mend_health_of(t->look, t->d->device->id);

    if (health == MEND_HEALTHY)
        return FLOW_BACKGROUND;
    if (health >= MEND_ENDANGERED)
        return FLOW_URGENT_REBUILD;
    return is_forwarded(t) ? FLOW_BULK : FLOW_REBUILD;
}

static uint64_t chunk_bytes(const struct mend_transfer *t)
{
    return t->look->bytes / t->look->end + 1;
}

static uint32_t step_segments(const struct mend_transfer *t, const struct mend_window *window)
{
    uint64_t bytes = window_size(window) / 2 < STEP_BYTES_MAX ? window_size(window) / 2 : STEP_BYTES_MAX;

    if (mend_has_rate_limit(t->mend) && t->mend->o.bytes_per_s / 1000 * QUEUE_MS < bytes)
        bytes = t->mend->o.bytes_per_s / 1000 * QUEUE_MS;
    uint64_t segments = bytes / (chunk_bytes(t) * t->sources);
    uint32_t left = t->look->end - t->next;

    if (segments == 0)
        return 1;
    return segments < left ? (uint32_t)segments : left;
}

static void note_sent(struct mend_transfer *t, uint32_t segments)
{
    uint64_t work = (uint64_t)MEND_BLOB_WORK * segments / t->look->end;

    t->partial_work += work;
    t->mend->partial += work;
    estimate_add(&t->mend->busy, 1,
                 env_now(t->mend->env)); /* Only marks the time: the blob counts when it ends. */
}

WAITS static int send_segments(struct mend_transfer *t, uint32_t count)
{
    uint32_t to = t->next + count < t->look->end ? t->next + count : t->look->end;
    int64_t began = env_now(t->mend->env);

    t->slow = t->begun && began - t->step_at > BLOB_STEADY_MS * NS_PER_MS;
    t->step_at = began;
    t->begun = true;
    struct flow former = task_set_class(mend_transfer_class(t));
    int rc = t->step(t, t->next, to);
    task_set_flow(former);
    while (t->want & t->lost)
        mend_transfer_drop_target(t, (uint32_t)__builtin_ctz(t->want & t->lost), began);
    if (rc) {
        note_failure(t->mend, &t->d->stall, began);
        return rc;
    }
    note_sent(t, to - t->next);
    t->next = to;
    t->d->stall.since = 0;
    for (uint32_t left = t->want; left; left &= left - 1) {
        struct mend_window *window = window_of(t, (uint32_t)__builtin_ctz(left));

        window->stall.since = 0;
        window->silent = false;
    }
    return 0;
}

/* A short fragment that is forwarded to another region has one sender, and the round trip is long. */
static bool needs_claim(const struct mend_transfer *t, const struct mend_window *window)
{
    if (t->look->end > MEND_SHORT_SEGMENTS)
        return true;
    return !t->begun && !window->quick && !is_forwarded(t);
}

/* The claim comes first, so that the rate limit is not spent on what another device sends. The wait may outlast the claim. */
WAITS static int await_turn(struct mend_transfer *t, bool claims, uint32_t segments)
{
    int rc = claims ? mend_claim_renew(t) : 0;

    if (rc || t->want == 0)
        return rc;
    rc = mend_pace(t->mend, segments * chunk_bytes(t) * (uint32_t)__builtin_popcount(t->want));
    return rc == 0 && claims ? mend_claim_renew(t) : rc;
}

WAITS static int take_step(struct mend_transfer *t)
{
    struct mend_window *window = window_of(t, (uint32_t)__builtin_ctz(t->want));
    int rc = await_room(window, t->begun || (t->look->read_ahead && !window->silent));

    if (rc)
        return rc;
    uint32_t segments = step_segments(t, window);
    uint64_t bytes = segments * chunk_bytes(t) * t->sources;

    window->flying += bytes;
    rc = await_turn(t, needs_claim(t, window), segments);
    if (rc && rc != -EINPROGRESS)
        note_failure(t->mend, &t->d->stall, env_now(t->mend->env));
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

WAITS bool mend_transfer_hold_room(struct mend_transfer *t)
{
    struct mend_window *window = window_of(t, (uint32_t)__builtin_ctz(t->want));

    if (window->silent || await_room(window, false))
        return false;
    t->held_room = step_segments(t, window) * chunk_bytes(t) * t->sources;
    window->flying += t->held_room;
    return true;
}

void mend_transfer_release_room(struct mend_transfer *t)
{
    struct mend_window *window = window_of(t, (uint32_t)__builtin_ctz(t->want));

    window->flying -= t->held_room;
    waitq_wake_all(&window->q);
}

WAITS static int take_steps(struct mend_transfer *t)
{
    int rc = 0;

    while (rc == 0 && t->want && t->next < t->look->end)
        rc = take_step(t);
    mend_claim_release(t);
    return rc;
}

static bool needs_steps(const struct mend_transfer *t)
{
    if (mutant(MUTANT_REPAIR_ONE_STEP))
        return false;
    return t->look->end > MEND_SHORT_SEGMENTS || t->mend->busy_bytes > BULK_BYTES ||
           mend_has_rate_limit(t->mend);
}

WAITS int mend_transfer_run(struct mend_transfer *t)
{
    assert(t->want && t->sources && t->look->end);
    skip_silent_targets(t);
    t->stepwise = needs_steps(t);
    int rc = t->stepwise ? take_steps(t) : send_segments(t, t->look->end);

    t->mend->partial -= t->partial_work;
    if (rc)
        return rc;
    if (t->partial)
        return -EAGAIN;
    return t->yielded ? -EINPROGRESS : 0;
}
