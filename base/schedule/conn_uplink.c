/* base/schedule/conn_uplink.c - see base/schedule/conn_uplink.h. */
#include "base/schedule/conn_uplink.h"

#include <math.h>
#include <string.h>

enum {
    CONTENDED_MS = 500,
    CONFIRM_WAIT_MS = 50, /* For the step of another address. Then the row of late probes ends. */
    /* An early probe ends before the pacer holds writes, so that one client's delay does not stop the others. */
    EARLY_PROBE_WAIT_MS = 2,
    PROBE_WAIT_MS = 10
};

static bool is_same(const struct in6_addr *a, const struct in6_addr *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

/* The uplink competes with the connections to nodes, so its pacer must weigh as much as its paths together. */
static void add_weight(struct conn_uplink *uplink, struct conn_path *path, int64_t now)
{
    int64_t second = now / NS_PER_S;

    if (second != uplink->second) {
        uplink->weight_before = second == uplink->second + 1 ? uplink->weight : 0;
        uplink->weight = 0;
        uplink->second = second;
    }
    if (path->weighed_second != second)
        uplink->weight += path->pacing.weight;
    path->weighed_second = second;
}

bool conn_uplink_enter(struct conn_uplink *uplink, struct conn_path *path, int64_t now)
{
    /* While the pacer does not apply, no probe tells whether its rate still suits the link. */
    if (now >= uplink->contended_until && uplink->all.turn.available > 0)
        uplink->all.pacing.running = false;
    if (!is_same(&path->address, &uplink->latest))
        uplink->contended_until = uplink->latest_at + CONTENDED_MS * NS_PER_MS;
    uplink->latest = path->address;
    uplink->latest_at = now;
    add_weight(uplink, path, now);
    return now < uplink->contended_until && now >= uplink->all.pacing.retry_at;
}

size_t conn_uplink_limit_step(const struct conn_uplink *uplink, size_t bytes)
{
    if (!uplink->all.pacing.running)
        return bytes;
    size_t step = link_pacer_step_bytes(&uplink->all.pacing.pacer);

    /* A fast link needs the wider steps of link_clients_step_bytes(). */
    return step < LINK_STEP_BYTES_MAX && step < bytes ? step : bytes;
}

static bool is_probe_overdue(const struct link_pacer *pacer, int64_t now, int64_t round_trip)
{
    int64_t wait_ms = pacer->late_probes < CONN_UPLINK_WITNESSES ? EARLY_PROBE_WAIT_MS : PROBE_WAIT_MS;

    return pacer->late_ns > 0 && now - pacer->probe_at >= round_trip + wait_ms * NS_PER_MS;
}

int64_t conn_uplink_poll(struct conn_uplink *uplink, const struct conn *conn, int64_t now,
                         struct tcp_progress progress)
{
    struct conn_path *all = &uplink->all;
    struct link_pacer *pacer = &all->pacing.pacer;

    if (!all->pacing.running)
        link_pacer_start(pacer, now, 0);
    all->pacing.running = true;
    pacer->weight = fmax(uplink->weight, uplink->weight_before);
    if ((!pacer->probe_end || uplink->repeated) && now - pacer->probed_until >= CONFIRM_WAIT_MS * NS_PER_MS)
        pacer->late_probes = 0;
    conn_path_merge_progress(all, conn, now, &progress);
    /* With a backlog, the pacer could count a repeated probe as late before it is dropped. */
    if (uplink->repeated)
        progress.unsent = 0;
    /* An overdue probe ends as late, so that another address can confirm the delay. */
    if (is_probe_overdue(pacer, now, progress.round_trip_min))
        progress.acked = all->written;
    int64_t next = link_pacer_poll(pacer, now, &progress);
    if (uplink->repeated && pacer->late_ns > 0)
        link_pacer_drop_probe(pacer);
    return next;
}

static bool has_met_delay(const struct conn_uplink *uplink, const struct conn_path *path)
{
    for (uint32_t i = 0; i < CONN_UPLINK_WITNESSES && i < uplink->all.pacing.pacer.late_probes; i++)
        if (is_same(&path->address, &uplink->probed[i]))
            return true;
    return false;
}

void conn_uplink_note_write(struct conn_uplink *uplink, const struct conn_path *path, const struct conn *conn,
                            int64_t now, size_t bytes, const struct tcp_progress *progress)
{
    /* Behind a closed window nothing is in flight, so a probe would look punctual. */
    if (uplink->all.pacing.pacer.probe_end || (progress->unsent > 0 && progress->sent == progress->acked)) {
        uplink->all.written += bytes;
        return;
    }
    uplink->repeated = has_met_delay(uplink, path);
    if (!uplink->repeated) {
        uplink->probed[1] = uplink->probed[0];
        uplink->probed[0] = path->address;
    }
    conn_path_note_write(&uplink->all, conn, now, bytes, progress);
}

void conn_uplink_leave(struct conn_uplink *uplink, const struct conn *conn)
{
    if (uplink->all.probed == conn)
        uplink->all.probed = NULL;
}
