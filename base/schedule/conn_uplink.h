/* base/schedule/conn_uplink.h - the pacer for the sum of one loop's downloads to several client addresses.
 *
 * Each address has a pacer of its own (base/schedule/conn_path.h). Those pacers keep their rates while they are idle, so their
 * bursts add up to more than this machine's link carries. That queue delays the acknowledgements to other nodes, which
 * then send their fragments more slowly. The uplink's pacer yields only to a queue that three addresses meet
 * in a row, because a delay may be one client's own. */
#ifndef BASE_SCHEDULE_CONN_UPLINK_H
#define BASE_SCHEDULE_CONN_UPLINK_H

#include "base/schedule/conn_path.h"

enum { CONN_UPLINK_WITNESSES = 2 }; /* The pacer cuts when one more address than these meets a delay. */

/* Belongs to one loop. Begins as zeros, but for all.turn.available, which is 1. */
struct conn_uplink {
    struct conn_path all;   /* The downloads to all addresses, as one stream. */
    struct in6_addr latest; /* The address that last wanted a step, ... */
    int64_t latest_at;      /* ... and when. */
    int64_t contended_until;
    /* The addresses that last met a delay, or may be meeting one. */
    struct in6_addr probed[CONN_UPLINK_WITNESSES];
    bool repeated; /* The probe's address has met the delay already, so the probe counts only if punctual. */
    int64_t second;
    double weight, weight_before; /* Of the paths that wanted a step in that second, and in the one before. */
};

/* Notes that 'path' wants a step. True if the uplink's pacer applies: another address wanted a step lately, and the
 * pacer is not suspended. A pacer that did not apply begins again without a limit. */
bool conn_uplink_enter(struct conn_uplink *uplink, struct conn_path *path, int64_t now);
/* Shortens a step of 'bytes' to what the uplink's rate carries in a moment. */
size_t conn_uplink_limit_step(const struct conn_uplink *uplink, size_t bytes);
/* As link_pacer_poll(). 'progress' is that of 'conn', which holds the turn. */
int64_t conn_uplink_poll(struct conn_uplink *uplink, const struct conn *conn, int64_t now,
                         struct tcp_progress progress);
/* As conn_path_note_write(), for the member 'conn' of 'path'. */
void conn_uplink_note_write(struct conn_uplink *uplink, const struct conn_path *path, const struct conn *conn,
                            int64_t now, size_t bytes, const struct tcp_progress *progress);
void conn_uplink_leave(struct conn_uplink *uplink, const struct conn *conn);

#endif
