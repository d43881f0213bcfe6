/* base/schedule/conn_bulk.h - keeps bulk transfers from filling the queues of a link that others use too.
 * Connections over loopback or unix sockets are left alone. docs/design/scheduling.md has the design. */
#ifndef BASE_SCHEDULE_CONN_BULK_H
#define BASE_SCHEDULE_CONN_BULK_H

#include "base/conn.h"
#include "base/schedule/flow.h"

/* Notes that the connection carries a payload of 'flow', in either direction. */
void conn_note_flow(struct conn *conn, struct flow flow, size_t bytes);
bool conn_link_is_shared(struct conn *conn);
/* To encrypt or decrypt before other tasks get a turn. Long steps take less CPU time, and suit a lone user. */
size_t conn_bulk_step_bytes(const struct conn *conn);
void conn_note_peer_link_shared(struct conn *conn);

/* To another node. As conn_write_patiently(), in steps between which other tasks run. */
WAITS int conn_write_bulk(struct conn *conn, uint32_t node, struct flow flow, const struct iovec *iov,
                          int count, int64_t timeout_ns);

/* To a client, for the task's flow. Waits until a step may be written, and lowers '*io_bytes' to the step's size.
 * conn_finish_step() follows the write. -ECANCELED. */
WAITS int conn_await_step(struct conn *conn, size_t *io_bytes);
void conn_finish_step(struct conn *conn, size_t bytes);
void conn_leave_windows(struct conn *conn); /* Before the connection closes, or moves to another loop. */

/* From a client, after each read of a body. Waits while the task's project has more than its share of a full link. */
WAITS void conn_pace_upload(struct conn *conn, size_t bytes_read);
/* How many of 'bytes' such a read may take. The client would answer a long read with a burst. */
size_t conn_limit_read(const struct conn *conn, size_t bytes);

#endif
