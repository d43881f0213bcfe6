/* base/schedule/conn_bulk.c - see base/schedule/conn_bulk.h. */
#include "base/schedule/conn_bulk.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/budget.h"
#include "base/conn_paced.h"
#include "base/conn_private.h"
#include "base/conn_tcp.h"
#include "base/counter.h"
#include "base/schedule/conn_buffers.h"
#include "base/schedule/conn_uploads.h"
#include "base/schedule/conn_window.h"
#include "base/schedule/link_uploads.h"
#include "base/schedule/link_users.h"

COUNTER(link_paced_bytes, "Bytes of bulk transfers that were paced because a link was shared.");

enum {
    NEAR_MS = 20,           /* A more distant client most likely has its bottleneck elsewhere. */
    NODE_WAIT_MS = 1000,    /* For a step. Then it goes out of turn, well before the peer would give up. */
    CLIENT_WAIT_MS = 10000, /* The same. */
    CROWD_DOWNLOADS = 16,   /* Left to TCP, some of so many can starve for seconds. */
    CROWD_UPLOADS = 32,
    SLOW_UPLOAD_TIMES = 4,
    UPLOAD_HEAD_BYTES = 8192, /* That are read before a large upload is known as such. */
    SHARED_STEP_BYTES = 128 * 1024,
    LONE_STEP_BYTES = 2 * 1024 * 1024,
    REQUEST_HEAD_BYTES = 1200 /* Usually at most. */
};

struct conn_pace {
    bool loopback;
    bool nearby;    /* Once the round trip has been short. */
    bool downloads; /* Is in a step, and so counts in 'downloaders'. */
    uint32_t distance_ms;
    uint64_t small_bytes; /* Read since the last large upload. */
    struct conn_sender to_node, on_uplink;
    struct conn_buffers buffers;
    struct conn_upload upload;
};

/* A process does not know its machine's cabling, so all connections count as users of one link. */
static struct link_users users;
/* For all connections to nodes: an unpaced one would fill this node's queue, and the paced ones would yield to it. */
static _Atomic int64_t peer_shared_until;
static _Atomic uint32_t downloaders;

static int64_t now_of(const struct conn *conn)
{
    return env_now(&conn->kernel->env);
}

/* NULL: the connection is never paced. */
static struct conn_pace *get_pace(struct conn *conn)
{
    if (!conn->pace) {
        conn->pace = calloc(1, sizeof *conn->pace);
        if (!conn->pace)
            return NULL;
        conn->pace->loopback = conn->peer.ss_family == AF_UNIX || conn_is_loopback(conn);
    }
    return conn->pace->loopback ? NULL : conn->pace;
}

void conn_leave_windows(struct conn *conn)
{
    if (!conn->pace)
        return;
    conn_finish_step(conn, 0);
    conn_window_leave(&conn->pace->to_node);
    conn_window_leave(&conn->pace->on_uplink);
}

static bool is_nearby(struct conn *conn)
{
    struct conn_pace *pace = get_pace(conn);
    struct tcp_progress progress;

    if (pace && !pace->nearby && conn_read_progress(conn, &progress)) {
        pace->distance_ms = (uint32_t)(progress.round_trip_min / NS_PER_MS);
        pace->nearby = pace->distance_ms < NEAR_MS;
    }
    return pace && pace->nearby;
}

void conn_note_flow(struct conn *conn, struct flow flow, size_t bytes)
{
    link_users_note(&users, now_of(conn), flow, bytes);
}

bool conn_link_is_shared(struct conn *conn)
{
    return get_pace(conn) && link_users_is_shared(&users, now_of(conn));
}

size_t conn_bulk_step_bytes(const struct conn *conn)
{
    return link_users_is_shared(&users, now_of(conn)) ? SHARED_STEP_BYTES : LONE_STEP_BYTES;
}

void conn_note_peer_link_shared(struct conn *conn)
{
    if (get_pace(conn))
        peer_shared_until = now_of(conn) + LINK_SHARED_MS * NS_PER_MS;
}

/* --- Sending --- */

static WAITS int await_uplink(struct conn *conn, struct flow flow, int64_t deadline, size_t *io_bytes)
{
    struct conn_sender *sender = &conn->pace->on_uplink;

    if (!sender->window)
        conn_window_join_uplink(sender, conn);
    int rc = conn_window_await_step(sender, flow, deadline, io_bytes);
    counter_add(link_paced_bytes, *io_bytes);
    return rc;
}

WAITS int conn_await_step(struct conn *conn, size_t *io_bytes)
{
    struct flow flow = task_flow();

    /* Also over loopback: the request may have called other nodes. */
    if (flow.flow_class == FLOW_INTERACTIVE && flow.project != 0)
        link_users_note_reply(&users, now_of(conn));
    if (flow.flow_class == FLOW_INTERACTIVE || !get_pace(conn))
        return 0;
    conn_note_flow(conn, flow, SHARED_STEP_BYTES);
    if (!is_nearby(conn))
        return 0;
    struct conn_pace *pace = conn->pace;
    downloaders += !pace->downloads;
    pace->downloads = true;
    bool shared = conn_link_is_shared(conn);
    conn_buffers_fit_send(&pace->buffers, conn, shared || downloaders > 1);
    if (shared || downloaders > CROWD_DOWNLOADS)
        return await_uplink(conn, flow, now_of(conn) + CLIENT_WAIT_MS * NS_PER_MS, io_bytes);
    /* On a slow link, a long step would keep a download out of the window for seconds after others have come. */
    if (pace->buffers.unsent_max < CONN_UNSENT_BYTES_MAX)
        *io_bytes = MIN(*io_bytes, (size_t)pace->buffers.unsent_max);
    return 0;
}

void conn_finish_step(struct conn *conn, size_t bytes)
{
    struct conn_pace *pace = conn->pace;

    if (!pace)
        return;
    if (bytes > 0 && pace->nearby && task_flow().flow_class != FLOW_INTERACTIVE)
        conn_buffers_note_bytes(&pace->buffers, now_of(conn), bytes);
    conn_window_finish_step(&pace->to_node, bytes);
    conn_window_finish_step(&pace->on_uplink, bytes);
    downloaders -= pace->downloads;
    pace->downloads = false;
}

static WAITS int await_node_step(struct conn *conn, uint32_t node, struct flow flow, size_t *io_bytes)
{
    struct conn_pace *pace = get_pace(conn);
    size_t most = conn_bulk_step_bytes(conn);

    if (*io_bytes >= most + most / 2) /* A small remainder is not worth a system call. */
        *io_bytes = most;
    if (!pace || (now_of(conn) >= peer_shared_until && !conn_link_is_shared(conn)))
        return 0;
    int64_t deadline = now_of(conn) + NODE_WAIT_MS * NS_PER_MS;
    if (!pace->to_node.window)
        conn_window_join_node(&pace->to_node, conn, node);
    int rc = conn_window_await_step(&pace->to_node, flow, deadline, io_bytes);
    return rc != 0 ? rc : await_uplink(conn, flow, deadline, io_bytes);
}

WAITS int conn_write_bulk(struct conn *conn, uint32_t node, struct flow flow, const struct iovec *iov,
                          int count, int64_t timeout_ns)
{
    for (size_t done = 0, bytes = iov_total(iov, count); done < bytes;) {
        struct iovec rest[ENV_IOV_MAX];
        size_t step = bytes - done;

        if (await_node_step(conn, node, flow, &step) != 0)
            return -ECANCELED;
        int parts = iov_truncate(rest, iov_after(iov, count, done, rest), step);
        int rc = conn_write_patiently(conn, rest, parts, timeout_ns);
        conn_finish_step(conn, step);
        if (rc != 0)
            return rc;
        done += step;
        if (task_yield() != 0)
            return -ECANCELED;
    }
    return 0;
}

/* --- Receiving --- */

size_t conn_limit_read(const struct conn *conn, size_t bytes)
{
    bool limited = conn->pace && (conn->pace->upload.limited || conn->pace->buffers.wide_window);

    return limited ? MIN(bytes, LINK_UPLOAD_STEP_BYTES) : bytes;
}

WAITS void conn_pace_upload(struct conn *conn, size_t bytes_read)
{
    /* In any class, because an upload begins as a small request, and the kernel grows the buffer at once. */
    if (bytes_read <= REQUEST_HEAD_BYTES || !is_nearby(conn))
        return;
    struct conn_pace *pace = conn->pace;
    struct flow flow = task_flow();
    int64_t now = now_of(conn);

    conn_buffers_note_bytes(&pace->buffers, now, bytes_read);
    conn_buffers_fit_receive(&pace->buffers, conn, pace->distance_ms,
                             budget_count_transfers(flow.project) > CROWD_UPLOADS);
    /* The window stays narrow between two uploads, or the next one would begin with a burst. */
    pace->small_bytes = flow.flow_class == FLOW_INTERACTIVE ? pace->small_bytes + bytes_read : 0;
    if (pace->small_bytes > UPLOAD_HEAD_BYTES)
        conn_buffers_restore_window(&pace->buffers, conn);
    if (flow.flow_class == FLOW_INTERACTIVE)
        return;
    struct link_upload_totals totals = pace->upload.totals;
    bool full = conn_link_is_shared(conn) && conn_window_note_uploads(now, totals.rate);
    /* An upload far below the others is new, or has a long path of its own. A narrow window would keep it there. */
    if (full && SLOW_UPLOAD_TIMES * conn_buffers_rate(&pace->buffers) * totals.senders >= totals.rate)
        conn_buffers_narrow_window(&pace->buffers, conn, totals.outnumbered);
    else
        conn_buffers_restore_window(&pace->buffers, conn);
    if (flow.project != 0)
        conn_upload_await_share(&pace->upload, conn, bytes_read, full);
}
