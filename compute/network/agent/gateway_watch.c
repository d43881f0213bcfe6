/* See gateway_watch.h. */
#include "compute/network/agent/gateway_watch.h"

#include <assert.h>
#include <string.h>

enum {
    CARRYING_TICKS = 2, /* Between two probes of a host with a router or load balancer on the network, */
    SPARE_TICKS = 8,    /* and of any other. */
    STEADY_TICKS = 40,  /* A switch's ports return one by one, and the first must not attract every router. */
    RESTING_TICKS = 40,
    UNSTEADY_PROBES = 2,
    SILENT_PROBES = 3,
    BLOCKED_PROBES = 10,
    HURRIED_PROBES = 20, /* A longer silence has had its verdict, or is that of every host. */
    ISOLATED_PROBES = 3, /* The gateway may just have returned for all hosts. */
    REFUTING_ANSWERS = 3 /* The first may be that of an earlier probe. */
};

static void count_up(uint32_t *count)
{
    *count += *count < UINT32_MAX;
}

static void end_silence(struct gateway_watch *w)
{
    w->silence = 0;
    w->missed = w->isolated = 0;
}

static void take_answer(struct gateway_watch *w)
{
    end_silence(w);
    w->attentive = false;
    for (uint32_t i = 0; i < w->question_count; i++)
        count_up(&w->question[i].answers);
}

static void take_miss(struct gateway_watch *w, const struct gateway_signs *signs)
{
    w->attentive = true;
    count_up(&w->missed);
    count_up(&w->unseen);
    if (signs->refuted)
        count_up(&w->isolated);
    if (!w->silence && w->missed >= SILENT_PROBES)
        w->silence = signs->nonce;
}

static void take_signs(struct gateway_watch *w, const struct gateway_signs *signs)
{
    w->unsteady -= w->unsteady > 0;
    w->resting -= w->resting > 0;
    if (signs->answered) {
        take_answer(w);
    } else if (signs->local) {
        end_silence(w);
        w->resting = w->unsteady = RESTING_TICKS;
    } else if (signs->busy) {
        w->missed = w->isolated =
            0; /* The silence keeps its ID, or changing traffic would cause heartbeats. */
        w->unsteady = STEADY_TICKS;
    } else if (w->pending) {
        take_miss(w, signs);
    }
    w->pending = false;
    if (!signs->refuted)
        w->isolated = 0;
    /* A gateway that ignores the sender 0.0.0.0 must get a probe from the other sender, however much it broadcasts. */
    if (signs->answered || signs->refuted || (signs->seen && w->unseen > UNSTEADY_PROBES))
        w->unseen = 0;
    if (w->missed >= UNSTEADY_PROBES)
        w->unsteady = STEADY_TICKS;
}

static void take_questions(struct gateway_watch *w, const uint64_t *silences, uint32_t count)
{
    struct gateway_question next[GATEWAY_SILENCES_MAX];

    assert(count <= GATEWAY_SILENCES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        next[i] = (struct gateway_question){.silence = silences[i]};
        for (uint32_t k = 0; k < w->question_count && !w->unsteady; k++)
            if (w->question[k].silence == silences[i])
                next[i] = w->question[k];
    }
    memcpy(w->question, next, count * sizeof next[0]);
    w->question_count = count;
}

static bool is_hurried(const struct gateway_watch *w)
{
    if (w->missed)
        return w->missed < HURRIED_PROBES || (w->isolated && w->isolated < ISOLATED_PROBES);
    for (uint32_t i = 0; i < w->question_count && !w->unsteady; i++)
        if (w->question[i].answers < REFUTING_ANSWERS)
            return true;
    return false;
}

bool gateway_watch_tick(struct gateway_watch *w, const struct gateway_signs *signs, const uint64_t *silences,
                        uint32_t count)
{
    take_signs(w, signs);
    take_questions(w, silences, count);
    count_up(&w->waited);
    if (w->resting)
        return false;
    if (!is_hurried(w) && w->waited < (signs->carries ? CARRYING_TICKS : SPARE_TICKS))
        return false;
    w->waited = 0;
    return true;
}

bool gateway_watch_is_blocked(const struct gateway_watch *w)
{
    return w->missed >= BLOCKED_PROBES && w->isolated >= ISOLATED_PROBES;
}

uint32_t gateway_watch_refutes(const struct gateway_watch *w, uint64_t out[GATEWAY_SILENCES_MAX])
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < w->question_count; i++)
        if (w->question[i].answers >= REFUTING_ANSWERS)
            out[count++] = w->question[i].silence;
    return count;
}

bool gateway_watch_knows_it_up(const struct gateway_watch *w)
{
    return w->unseen < UNSTEADY_PROBES;
}
