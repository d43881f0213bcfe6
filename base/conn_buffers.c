/* base/conn_buffers.c - see base/conn_buffers.h. */
#include "base/conn_buffers.h"

#include <math.h>

#include "base/conn_tcp.h"

enum { SHARED_UNSENT_MIN = 32 * 1024, BYTES_MIN = 256 * 1024, BYTES_MAX = 64 * 1024 * 1024 };

static const double AVERAGE_S = 0.5, BUFFERED_S = 0.06;

void conn_buffers_note_bytes(struct conn_buffers *buffers, int64_t now, size_t bytes)
{
    buffers->recent_bytes *= exp(-(double)(now - buffers->updated_at) / NS_PER_S / AVERAGE_S);
    buffers->recent_bytes += (double)bytes;
    buffers->updated_at = now;
}

/* A power of two, so that it seldom changes. */
static int suitable_bytes(const struct conn_buffers *buffers, int bytes_min)
{
    int bytes = bytes_min;

    while (bytes < BYTES_MAX && bytes < buffers->recent_bytes / AVERAGE_S * BUFFERED_S)
        bytes *= 2;
    return bytes;
}

void conn_buffers_fit_send(struct conn_buffers *buffers, struct conn *conn, bool link_shared)
{
    int bytes = suitable_bytes(buffers, link_shared ? SHARED_UNSENT_MIN : BYTES_MIN);

    if (bytes != buffers->unsent_max)
        conn_limit_unsent(conn, bytes);
    buffers->unsent_max = bytes;
}

/* The buffer never shrinks, because the kernel would drop bytes that it has invited. */
void conn_buffers_fit_receive(struct conn_buffers *buffers, struct conn *conn)
{
    int bytes = suitable_bytes(buffers, BYTES_MIN);

    if (bytes <= buffers->unread_max)
        return;
    buffers->unread_max = bytes;
    conn_lock_receive_buffer(conn, false);
    conn_grow_receive_buffer(conn, bytes);
    conn_lock_receive_buffer(conn, true);
}
