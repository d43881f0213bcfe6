/* base/schedule/link_uploads.c - see base/schedule/link_uploads.h. */
#include "base/schedule/link_uploads.h"

#include <assert.h>
#include <math.h>

#include "base/env.h"

enum {
    RATE_MIN = 256 * 1024,
    CROWD_CONNECTIONS = 3, /* That meet congestion in one sample. */
    CONGESTED_MS = 1000,
    PRESENT_MS = 700, /* Longer than two of TCP's retransmission time-outs. */
    CUT_APART_MS = 200,
    DRAINED_MS = 1500, /* After a cut. The limit may then have outgrown the link, and emptied the buffers. */
    FILLING_MAX_MS = 1500,
    CATCH_UP_MS = 3,     /* The event loop's timers are coarse. */
    WAIT_MAX_MS = 15000, /* Well below the time-outs of clients. */
    FORGET_MS = 5000     /* Without a cut. */
};

static const double AVERAGE_S = 0.2, DEEPEST_CUT = 0.5, SLIGHTEST_CUT = 0.9;
/* Growth speeds up with the time since a cut. */
static const double GROWTH_PER_S2 = 0.7;
/* Below this part of the full rate, the others have not used what the last cut freed. Another cut would not help them. */
static const double BUSY = 0.8;

static double to_seconds(int64_t ns)
{
    return (double)ns / NS_PER_S;
}

static double weight_of(const struct link_uploader *uploader)
{
    return uploader->rate + uploader->limit + (double)(uploader->bytes + uploader->congested);
}

static struct link_uploader *find_uploader(struct link_uploads *uploads, uint32_t project)
{
    struct link_uploader *slowest = uploads->projects;

    for (struct link_uploader *each = uploads->projects; each < uploads->projects + LINK_UPLOADERS; each++) {
        if (each->project == project)
            return each;
        if (weight_of(each) < weight_of(slowest))
            slowest = each;
    }
    *slowest = (struct link_uploader){.project = project};
    return slowest;
}

static void update_rates(struct link_uploader *project, int64_t now, double elapsed_s)
{
    double kept = exp(-elapsed_s / AVERAGE_S);
    int64_t since =
        now - (project->filling_until > project->cut_at ? project->filling_until : project->cut_at);

    project->rate = kept * project->rate + (1 - kept) * (double)project->bytes / elapsed_s;
    if (project->bytes > 0)
        project->present_until = now + PRESENT_MS * NS_PER_MS;
    project->bytes = 0;
    if (since >= FORGET_MS * NS_PER_MS)
        project->limit = 0;
    else if (since > 0)
        project->limit *= 1 + GROWTH_PER_S2 * to_seconds(since) * elapsed_s;
}

/* After the first cut, the rivals' rate shows how much they want. Later cuts leave them room to double. */
static void cut_limit(struct link_uploader *project, int64_t now, double contested, uint32_t rivals)
{
    double kept = project->limit == 0 ? 0 : SLIGHTEST_CUT * project->rate - (contested - project->rate);
    int64_t drained_from = now - DRAINED_MS * NS_PER_MS;

    if (project->limit == 0 || (project->cut_at < drained_from && project->filling_until < drained_from))
        project->filling_from = project->filling_until = now;
    project->limit = fmax(fmax(RATE_MIN, contested / rivals), fmax(kept, DEEPEST_CUT * project->rate));
    project->cut_at = now;
}

static void finish_sample(struct link_uploads *uploads, int64_t now)
{
    struct link_uploader *end = uploads->projects + LINK_UPLOADERS;
    double total = 0, contested = 0;
    uint32_t rivals = 0, present = 0;

    for (struct link_uploader *project = uploads->projects; project < end; project++) {
        update_rates(project, now, to_seconds(now - uploads->sample_at));
        total += project->rate;
        present += now < project->present_until || project->limit > 0;
        if (now < project->congested_until && now < project->present_until) {
            contested += project->rate;
            rivals++;
        }
    }
    uploads->sample_at = now;
    if (uploads->cut_at == 0 || now - uploads->cut_at >= FORGET_MS * NS_PER_MS)
        uploads->full_rate = fmax(RATE_MIN, total);
    uploads->full_rate =
        fmax(uploads->full_rate, BUSY * total); /* Less, as buffers empty faster than the link. */

    bool may_cut =
        rivals > 1 && total >= BUSY * uploads->full_rate && now - uploads->cut_at >= CUT_APART_MS * NS_PER_MS;
    for (struct link_uploader *project = uploads->projects; project < end; project++) {
        if (may_cut && project->congested >= CROWD_CONNECTIONS && project->rate > contested / rivals) {
            cut_limit(project, now, contested, rivals);
            uploads->cut_at = now;
        }
        if (present == 1)
            project->limit = 0;
        project->senders = project->reports;
        project->congested = project->reports = 0;
    }
}

void link_uploads_note_read(struct link_uploads *uploads, int64_t now, uint32_t project, uint64_t bytes)
{
    if (now - uploads->sample_at >= LINK_UPLOAD_SAMPLE_MS * NS_PER_MS)
        finish_sample(uploads, now);
    find_uploader(uploads, project)->bytes += bytes;
}

static int64_t add_transfer_time(int64_t from, uint64_t bytes, double rate, int64_t latest)
{
    assert(rate >= RATE_MIN);
    int64_t end = from + (int64_t)((double)bytes * NS_PER_S / rate);

    return end < latest ? end : latest;
}

void link_uploads_note_report(struct link_uploads *uploads, int64_t now, uint32_t project,
                              const struct link_upload_report *report)
{
    struct link_uploader *uploader = find_uploader(uploads, project);

    /* On a very full link, a newcomer gets too few packets through to show its losses. */
    bool is_new = now - report->previous_at >= CONGESTED_MS * NS_PER_MS && uploader->rate < RATE_MIN;

    uploader->reports++;
    uploader->congested += report->congested;
    if (report->congested || is_new)
        uploader->congested_until = now + CONGESTED_MS * NS_PER_MS;
    /* A limit reaches the senders only when the buffers are full. The link stays busy until then, also without reads. */
    if (uploader->limit > 0 && report->previous_at < uploader->filling_from)
        uploader->filling_until =
            add_transfer_time(uploader->filling_until, report->free_bytes, uploads->full_rate,
                              uploader->filling_from + FILLING_MAX_MS * NS_PER_MS);
}

struct link_upload_totals link_uploads_totals(struct link_uploads *uploads, uint32_t project)
{
    struct link_upload_totals totals = {.outnumbered = 1};
    uint32_t own = find_uploader(uploads, project)->senders;

    for (const struct link_uploader *each = uploads->projects; each < uploads->projects + LINK_UPLOADERS;
         each++) {
        totals.rate += each->rate;
        totals.senders += each->senders;
        if (own > 0)
            totals.outnumbered = fmax(totals.outnumbered, (double)each->senders / own);
    }
    return totals;
}

int64_t link_uploads_paused_until(struct link_uploads *uploads, uint32_t project)
{
    return find_uploader(uploads, project)->filling_until;
}

int64_t link_uploads_charge(struct link_uploads *uploads, int64_t now, uint32_t project, uint64_t bytes)
{
    struct link_uploader *uploader = find_uploader(uploads, project);

    if (uploader->limit == 0)
        return 0;
    if (uploader->read_at < now - CATCH_UP_MS * NS_PER_MS)
        uploader->read_at = now - CATCH_UP_MS * NS_PER_MS;
    uploader->read_at =
        add_transfer_time(uploader->read_at, bytes, uploader->limit, now + WAIT_MAX_MS * NS_PER_MS);
    return uploader->read_at;
}
