/* base/link_intake.c - see base/link_intake.h. */
#include "base/link_intake.h"

#include <assert.h>
#include <math.h>

#include "base/env.h"

enum {
    RATE_MIN = 256 * 1024,
    CUT_APART_MS = 200,
    CATCH_UP_MS = 2, /* The event loop's timers are coarse. */
    WAIT_MAX_MS = 1000,
    FORGET_MS = 5000 /* Without a cut. */
};

static const double AVERAGE_S = 0.03, CUT = 0.75;
/* Growth speeds up with the time since a cut, because a cut at the start of uploads goes too far. */
static const double GROWTH_PER_S2 = 0.5;
/* A proxy sends on at least as much as it reads. So a limit that uploads already obey is not cut again. */
static const double BUSIER = 1.1;

static void advance_time(struct link_intake *intake, int64_t now)
{
    if (now <= intake->updated_at) /* Another loop has read the clock later. */
        return;
    double elapsed = (double)(now - intake->updated_at) / NS_PER_S, kept = exp(-elapsed / AVERAGE_S);
    double since_cut = (double)(now - intake->cut_at) / NS_PER_S;

    intake->in_rate *= kept;
    intake->out_rate *= kept;
    intake->limit = now - intake->cut_at < FORGET_MS * NS_PER_MS
                        ? intake->limit * (1 + GROWTH_PER_S2 * since_cut * elapsed)
                        : 0;
    intake->updated_at = now;
}

void link_intake_note_write(struct link_intake *intake, int64_t now, uint64_t bytes)
{
    advance_time(intake, now);
    intake->out_rate += (double)bytes / AVERAGE_S;
}

void link_intake_note_queue(struct link_intake *intake, int64_t now)
{
    advance_time(intake, now);
    if (now - intake->cut_at < CUT_APART_MS * NS_PER_MS ||
        intake->in_rate <= fmax(RATE_MIN, BUSIER * intake->out_rate))
        return;
    intake->limit = CUT * (intake->limit > 0 ? fmin(intake->limit, intake->in_rate) : intake->in_rate);
    intake->limit = fmax(RATE_MIN, intake->limit);
    intake->cut_at = now;
}

int64_t link_intake_note_read(struct link_intake *intake, int64_t now, uint64_t bytes)
{
    advance_time(intake, now);
    intake->in_rate += (double)bytes / AVERAGE_S;
    if (intake->limit == 0)
        return now;
    assert(intake->limit >= RATE_MIN);
    if (intake->read_at < now - CATCH_UP_MS * NS_PER_MS)
        intake->read_at = now - CATCH_UP_MS * NS_PER_MS;
    intake->read_at += (int64_t)((double)bytes * NS_PER_S / intake->limit);
    if (intake->read_at > now + WAIT_MAX_MS * NS_PER_MS)
        intake->read_at = now + WAIT_MAX_MS * NS_PER_MS;
    return intake->read_at;
}
