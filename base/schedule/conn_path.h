/* base/schedule/conn_path.h - connections that meet in one bottleneck, and so share one pacer.
 *
 * All downloads of one client address on one loop are a path. With a pacer each, dozens of connections would fill the
 * link with their smallest steps, and a project would gain by opening more. A path belongs to its loop. */
#ifndef BASE_SCHEDULE_CONN_PATH_H
#define BASE_SCHEDULE_CONN_PATH_H

#include <netinet/in.h>

#include "base/conn.h"
#include "base/schedule/fair_credit.h"
#include "base/schedule/link_pacer.h"
#include "base/schedule/link_users.h"

enum { CONN_NEAR_MS = 5 }; /* A more distant client most likely has its bottleneck elsewhere. */

/* What paces a path, or a bulk connection to a node. Begins as zeros. */
struct pacing {
    bool running;
    struct link_pacer pacer;
    struct link_sender sender;
    double weight;
    int64_t retry_at; /* After the pacer has given up. */
};

struct conn_path {
    struct pacing pacing;
    struct fair_credit turn; /* Its holder waits for the pacer. */

    struct conn_path *next;
    struct in6_addr address;
    uint32_t members;
    int64_t weighed_second;    /* In which base/schedule/conn_uplink.c last counted the path's weight. */
    uint64_t written;          /* By all members. The pacer sees their bytes as one stream. */
    const struct conn *probed; /* Carries the pacer's probe, ... */
    uint64_t probe_end;        /* ... which ends here in that connection's own stream. */
};

/* The client's round trip in whole ms, without queues. A connection that was opened on a full link has 'measured' that
 * link's queue too, so the address's other connections count as well. Any thread. */
uint32_t conn_path_distance_ms(const struct conn *conn, int64_t measured, bool link_full);

struct conn_path *conn_path_join(const struct conn *conn); /* NULL: no memory. */
void conn_path_leave(struct conn_path *path, const struct conn *conn);

/* Turns the progress of the member 'conn' into that of the path, for link_pacer_poll(). */
void conn_path_merge_progress(struct conn_path *path, const struct conn *conn, int64_t now,
                              struct tcp_progress *io_progress);
/* 'progress' is the member's own, from after the write. */
void conn_path_note_write(struct conn_path *path, const struct conn *conn, int64_t now, size_t bytes,
                          const struct tcp_progress *progress);

#endif
