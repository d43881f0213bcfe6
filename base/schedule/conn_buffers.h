/* base/schedule/conn_buffers.h - keeps a nearby client's socket buffers to a fraction of a second of its transfer.
 *
 * Many connections with large buffers keep a slow link full for seconds, and no queue or pacer of ours has a say
 * meanwhile. */
#ifndef BASE_SCHEDULE_CONN_BUFFERS_H
#define BASE_SCHEDULE_CONN_BUFFERS_H

#include "base/conn.h"

enum { CONN_UPLOAD_QUEUE_MS = 3 }; /* The queue that uploads with narrow windows may keep. */

/* Begins as zeros. */
struct conn_buffers {
    double recent_bytes; /* Decays. */
    int64_t updated_at;
    int unsent_max, unread_max; /* As last applied. */
    int wide_window;            /* What to restore; 0: the receive window is not narrowed. */
    int64_t narrowed_at;
};

void conn_buffers_note_bytes(struct conn_buffers *buffers, int64_t now,
                             size_t bytes);                   /* In either direction. */
double conn_buffers_rate(const struct conn_buffers *buffers); /* In bytes a second. */
void conn_buffers_fit_send(struct conn_buffers *buffers, struct conn *conn, bool link_shared);
/* 'crowded': the project has many uploads, so that no buffer grows ahead of its rate. */
void conn_buffers_fit_receive(struct conn_buffers *buffers, struct conn *conn, uint32_t round_trip_ms,
                              bool crowded);
/* Lets the client have only a moment of its upload in flight, so that its bursts make no long queue.
 * 'outnumbered': another project has so many times the connections. */
void conn_buffers_narrow_window(struct conn_buffers *buffers, struct conn *conn, double outnumbered);
void conn_buffers_restore_window(struct conn_buffers *buffers, struct conn *conn);

#endif
