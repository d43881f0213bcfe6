/* base/schedule/conn_window.h - bulk connections that share one window of bytes in flight, whatever their loops.
 *
 * Each other node has a window, and so has this machine's uplink. Senders take turns by their flows.
 * base/schedule/link_window.h sizes a window. */
#ifndef BASE_SCHEDULE_CONN_WINDOW_H
#define BASE_SCHEDULE_CONN_WINDOW_H

#include "base/conn.h"
#include "base/schedule/flow.h"

/* A connection's place in a window. Begins as zeros. The window's lock guards it. */
struct conn_sender {
    struct conn_window *window;
    struct conn *conn;
    struct conn_sender *next; /* Among those that have bytes in flight. */
    bool listed, counts, stalled;
    _Atomic uint32_t reserved; /* Bytes of a step that is not yet written. */
    uint32_t step_bytes;       /* Of the last step. */
    uint64_t granted_at;       /* The window's count of granted bytes after this sender's last step. */
    uint64_t acked, lost;
    uint32_t unacked;
    uint32_t excused; /* Of these, what it had when it last ceased to count. */
    int64_t slow_until;
    int64_t moved_at; /* When the peer last acknowledged something. */
};

/* If memory is short, sender->window stays NULL, and the sender never waits. */
void conn_window_join_node(struct conn_sender *sender, struct conn *conn, uint32_t node);
void conn_window_join_uplink(struct conn_sender *sender, struct conn *conn);
void conn_window_leave(struct conn_sender *sender); /* Before the socket closes. */

/* Waits for the flow's turn, and lowers '*io_bytes' to one step. At the deadline, the step goes out of turn.
 * conn_window_finish_step() follows the write. -ECANCELED. */
WAITS int conn_window_await_step(struct conn_sender *sender, struct flow flow, int64_t deadline,
                                 size_t *io_bytes);
void conn_window_finish_step(struct conn_sender *sender, size_t written);

bool conn_window_link_is_full(int64_t now); /* Senders have waited for some window lately. */
/* True if uploads at this rate may fill the link towards this machine while windows are full. The caller then keeps
 * their queue short, and the windows allow for acknowledgements that wait in it. */
bool conn_window_note_uploads(int64_t now, double bytes_per_s);

#endif
