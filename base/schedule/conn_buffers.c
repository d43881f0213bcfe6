/* base/schedule/conn_buffers.c - see base/schedule/conn_buffers.h. */
#include "base/schedule/conn_buffers.h"

#include <math.h>
#include <sys/param.h>

#include "base/conn_tcp.h"

enum {
    UNSENT_BYTES_MIN = 32 * 1024,
    UNREAD_BYTES_MIN = 64 * 1024,
    UNREAD_BYTES_PER_MS = 256 * 1024, /* At least, for each millisecond of the round trip. */
    UNREAD_BYTES_MAX = 64 * 1024 * 1024,
    WINDOW_FIT_MS = 20
};

static const double AVERAGE_S = 0.5, BUFFERED_S = 0.06;

void conn_buffers_note_bytes(struct conn_buffers *buffers, int64_t now, size_t bytes)
{
    buffers->recent_bytes *= exp(-(double)(now - buffers->updated_at) / NS_PER_S / AVERAGE_S);
    buffers->recent_bytes += (double)bytes;
    buffers->updated_at = now;
}

double conn_buffers_rate(const struct conn_buffers *buffers)
{
    return buffers->recent_bytes / AVERAGE_S;
}

/* The result grows by doubling, so that it seldom changes. */
static int suitable_bytes(const struct conn_buffers *buffers, int bytes_min, int bytes_max)
{
    int bytes = bytes_min;

    while (bytes < bytes_max && bytes < conn_buffers_rate(buffers) * BUFFERED_S)
        bytes *= 2;
    return bytes;
}

void conn_buffers_fit_send(struct conn_buffers *buffers, struct conn *conn, bool link_shared)
{
    int bytes = link_shared ? suitable_bytes(buffers, UNSENT_BYTES_MIN, CONN_UNSENT_BYTES_MAX)
                            : CONN_UNSENT_BYTES_MAX;

    if (bytes != buffers->unsent_max)
        conn_limit_unsent(conn, bytes);
    buffers->unsent_max = bytes;
}

/* The buffer never shrinks, because the kernel would drop bytes that it has invited. */
void conn_buffers_fit_receive(struct conn_buffers *buffers, struct conn *conn, uint32_t round_trip_ms,
                              bool crowded)
{
    int least = UNREAD_BYTES_PER_MS * (int)(1 + round_trip_ms);

    if (crowded || buffers->recent_bytes < UNREAD_BYTES_MIN)
        least = UNREAD_BYTES_MIN;
    int bytes = suitable_bytes(buffers, least, UNREAD_BYTES_MAX);

    if (bytes <= buffers->unread_max)
        return;
    buffers->unread_max = bytes;
    conn_lock_receive_buffer(conn, false);
    conn_grow_receive_buffer(conn, bytes);
    conn_lock_receive_buffer(conn, true);
}

/* The kernel sets the limit anew whenever it grows the buffer, so the narrowing is repeated. */
void conn_buffers_narrow_window(struct conn_buffers *buffers, struct conn *conn, double outnumbered)
{
    struct tcp_progress progress;

    if (buffers->updated_at - buffers->narrowed_at < WINDOW_FIT_MS * NS_PER_MS ||
        !conn_read_progress(conn, &progress))
        return;
    double seconds = (double)(progress.round_trip_min + CONN_UPLOAD_QUEUE_MS * NS_PER_MS) / NS_PER_S;
    /* Under a longer queue, windows shrink to their fixed parts. So these decide the projects' shares. */
    double segments = outnumbered - 0.5;
    double bytes = conn_buffers_rate(buffers) * seconds + segments * progress.segment_bytes;
    int former = conn_limit_window(conn, (int)fmin(UNREAD_BYTES_MAX, fmax(progress.segment_bytes, bytes)));

    buffers->wide_window = MAX(buffers->wide_window, former);
    buffers->narrowed_at = buffers->updated_at;
}

void conn_buffers_restore_window(struct conn_buffers *buffers, struct conn *conn)
{
    if (buffers->wide_window)
        conn_limit_window(conn, MAX(buffers->wide_window, buffers->unread_max));
    buffers->wide_window = 0;
}
