/* control/cluster_time.c - see cluster_time.h. */
#include "control/cluster_time.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "storage/device/mutant.h"

enum { OWN_READINGS = 3, EXACT_NS = 20000 };

struct votes {
    const struct clock_sample *sample[CLUSTER_TIME_MEMBERS_MAX]; /* Earliest clock first. */
    uint32_t count, majority;
    int64_t earliest, latest; /* What cluster time may be. */
};

/* The process can be paused between reading the two clocks. */
static struct clock_sample own_sample(struct env *env, bool trusted)
{
    struct clock_sample own = {.error = INT64_MAX, .trusted = trusted};

    for (int i = 0; i < OWN_READINGS && own.error > EXACT_NS; i++) {
        int64_t before = env_now(env), machine = env_machine_time(env);

        own.taken = env_now(env);
        own.error = (own.taken - before) / 2;
        own.machine = machine - before - own.error;
    }
    return own;
}

static void add(struct votes *votes, const struct clock_sample *sample)
{
    uint32_t at = votes->count++;

    for (; at > 0 && votes->sample[at - 1]->machine > sample->machine; at--)
        votes->sample[at] = votes->sample[at - 1];
    votes->sample[at] = sample;
}

/* Each bound is taken at its most cautious over the majority that gives it, so a slow answer only widens the
 * range. False: no trusted member was heard. */
static bool find_bounds(struct votes *votes)
{
    int64_t first_trusted = INT64_MAX, last_trusted = INT64_MIN;
    int64_t reached = INT64_MAX, not_passed = INT64_MIN;

    for (uint32_t i = 0; i < votes->count; i++) {
        const struct clock_sample *s = votes->sample[i];

        if (i + votes->majority >= votes->count)
            reached = MIN(reached, s->machine - s->error);
        if (i < votes->majority)
            not_passed = MAX(not_passed, s->machine + s->error);
        if (s->trusted) {
            first_trusted = MIN(first_trusted, s->machine - s->error);
            last_trusted = MAX(last_trusted, s->machine + s->error);
        }
    }
    if (first_trusted == INT64_MAX)
        return false;
    bool enough = votes->count >= votes->majority;
    votes->earliest = enough ? MIN(reached, last_trusted) : INT64_MIN;
    votes->latest = enough ? MAX(not_passed, first_trusted) : INT64_MAX;
    assert(votes->earliest <= votes->latest);
    return true;
}

static bool within_ms(const struct votes *votes, int64_t ms)
{
    return votes->count >= votes->majority && votes->latest - ms * NS_PER_MS <= votes->earliest;
}

/* A member that has been running while a majority agreed knows better than any clock that is heard now. */
static const struct clock_sample *witness(const struct votes *votes)
{
    const struct clock_sample *best = NULL;

    for (uint32_t i = 0; i < votes->count; i++) {
        const struct clock_sample *s = votes->sample[i];

        if (s->agreed && s->trusted && (!best || s->error < best->error))
            best = s;
    }
    return best;
}

/* The lower median of the clocks that are not before what is known: too early a time destroys nothing. */
static int64_t guess(const struct cluster_time *time, const struct votes *votes)
{
    int64_t known = time->remembers ? time->known - CLUSTER_TIME_AGREE_MS * NS_PER_MS : INT64_MIN;
    int64_t last_trusted = INT64_MIN;
    uint32_t first = 0;

    for (uint32_t i = 0; i < votes->count; i++)
        if (votes->sample[i]->trusted)
            last_trusted = votes->sample[i]->machine;
    if (last_trusted < known)
        return last_trusted;
    while (votes->sample[first]->machine < known)
        first++;
    return MIN(votes->sample[first + (votes->count - first - 1) / 2]->machine, last_trusted);
}

/* A clock that is wrong for a moment is not followed, even where it is the only one. */
static bool settled(struct cluster_time *time, int64_t step, int64_t now)
{
    if (llabs(step) <= CLUSTER_TIME_STEP_MS * NS_PER_MS) {
        time->step_since = 0;
        return true;
    }
    if (!time->step_since || (step > 0) != (time->step > 0))
        time->step_since = now;
    time->step = step;
    if (now - time->step_since < CLUSTER_TIME_SETTLE_MS * NS_PER_MS)
        return false;
    time->step_since = 0;
    return true;
}

/* How far the time may be beyond the known one, and still count as certain. */
static int64_t credit(const struct cluster_time *time, const struct votes *votes, bool agreed)
{
    if (agreed && (votes->majority > 1 || time->roughly))
        return INT64_MAX;
    return votes->count >= votes->majority ? NS_PER_S * 3600 * 24 * CLUSTER_TIME_LEAP_DAYS : 0;
}

static bool doubted(struct cluster_time *time, int64_t offset, int64_t credit_ns, int64_t now)
{
    if (!time->remembers || offset - time->known <= credit_ns) {
        time->doubt_since = 0;
        return false;
    }
    if (!time->doubt_since)
        time->doubt_since = now;
    return now - time->doubt_since < NS_PER_S * 3600 * CLUSTER_TIME_DOUBT_HOURS;
}

static void publish(struct cluster_time *time, int64_t offset, bool agreed, int64_t credit_ns, int64_t now)
{
    bool doubt = doubted(time, offset, credit_ns, now);
    const int64_t step = CLUSTER_TIME_STEP_MS * NS_PER_MS;

    if (time->voted && llabs(offset - time->clock.offset) > step)
        time->clock.stepped = now;
    if (time->clock.agreed && offset < time->clock.offset - step)
        time->clock.peak = MAX(time->clock.peak, now + time->clock.offset);
    /* An earlier life went on for a while after it had last stored the time. */
    if (agreed && !time->clock.agreed && time->remembers && offset < time->known - step)
        time->clock.peak = MAX(time->clock.peak, now + time->known + CLUSTER_TIME_KEEP_S * NS_PER_S);
    /* A mere guess must not rule out the clocks that are heard next. */
    if (!doubt && agreed) {
        time->known = offset;
        time->remembers = true;
        time->roughly = false;
    }
    time->clock.certain = doubt ? time->known : offset;
    time->clock.offset = offset;
    time->clock.agreed = agreed;
    time->voted = true;
}

void cluster_time_init(struct cluster_time *time, struct env *env, int64_t last_known, int64_t peak)
{
    *time =
        (struct cluster_time){.env = env, .remembers = last_known != 0, .known = last_known - env_now(env)};
    time->clock.offset = own_sample(env, false).machine;
    time->clock.peak = peak;
    time->clock.certain = MIN(time->known, time->clock.offset);
}

void cluster_time_hear_peak(struct cluster_time *time, const struct clock_sample *sample, int64_t peak)
{
    assert(sample->trusted);
    /* The time may have been set back while this node was off, and then what it remembers lies in the future.
     * A higher peak of earlier days hides a new one. */
    bool news = peak - time->clock.peak > CLUSTER_TIME_AGREE_MS * NS_PER_MS;
    if (!time->clock.agreed && (news || peak >= cluster_time_known(time)))
        time->known = MIN(time->known, sample->machine);
    time->clock.peak = MAX(time->clock.peak, peak);
}

int64_t cluster_time_vote(struct cluster_time *time, const struct clock_sample *others, uint32_t count,
                          bool trusted)
{
    struct clock_sample own = own_sample(time->env, trusted);
    struct votes votes = {.majority = (count + 1) / 2 + 1};
    int64_t before = time->clock.offset, offset = before;
    bool agreed = time->clock.agreed;

    assert(count < CLUSTER_TIME_MEMBERS_MAX);
    /* A hardware clock that has lost its battery, and nobody to ask. */
    if (count == 0 && time->remembers && own.machine + own.taken < CLUSTER_TIME_EARLIEST_S * NS_PER_S)
        own.machine = time->known;
    add(&votes, &own);
    for (uint32_t i = 0; i < count; i++)
        if (others[i].taken && own.taken - others[i].taken <= CLUSTER_TIME_SAMPLE_MS * NS_PER_MS)
            add(&votes, &others[i]);
    if (!find_bounds(&votes))
        return 0;
    if (!agreed) {
        const struct clock_sample *told = witness(&votes);

        offset = told ? told->cluster : guess(time, &votes);
        agreed = told || within_ms(&votes, CLUSTER_TIME_AGREE_MS);
    }
    offset = MIN(MAX(offset, votes.earliest), votes.latest);
    if (within_ms(&votes, CLUSTER_TIME_EXACT_MS) && own.machine >= votes.earliest &&
        own.machine <= votes.latest)
        offset = own.machine;
    if (mutant(MUTANT_OWN_CLOCK))
        offset = own.machine;
    if (time->clock.agreed && !settled(time, offset - before, own.taken))
        return 0;
    publish(time, offset, agreed, credit(time, &votes, agreed), own.taken);
    return offset - before;
}
