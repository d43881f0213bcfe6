/* base/schedule/conn_bulk.c - see base/schedule/conn_bulk.h. */
#include "base/schedule/conn_bulk.h"

#include <assert.h>
#include <stdlib.h>

#include "base/budget.h"
#include "base/schedule/conn_buffers.h"
#include "base/conn_paced.h"
#include "base/schedule/conn_path.h"
#include "base/conn_private.h"
#include "base/schedule/conn_uplink.h"
#include "base/schedule/conn_uploads.h"
#include "base/counter.h"
#include "base/schedule/link_clients.h"
#include "base/schedule/link_pacer.h"
#include "base/schedule/link_uploads.h"
#include "base/schedule/link_users.h"

COUNTER(link_paced_bytes, "Bytes of bulk transfers that were paced because a link was shared.");
COUNTER(link_pacing_suspended, "Times that a pacer gave up because its queue stayed full.");

enum {
    FULL_MS = 5000,     /* The link counts as full for so long after a pacer has cut its rate. */
    STEP_WAIT_MS = 500, /* Then the peer or link is stalled, which the write's own time-out judges. */
    BURST_MS = 200,     /* A queue that lasts longer is no burst. */
    CROWD_CONNECTIONS = 64,
    WINDOW_FIT_MS = 20,
    SPARE_LOOK_MS = 2,
    LONE_STEP_BYTES = 2 * 1024 * 1024,
    REQUEST_HEAD_BYTES = 1200, /* Usually at most. */
    CROWD_UPLOADS = 32,
    NODE_BUFFER_BYTES = 2 * 1024 * 1024
};

struct conn_pace {
    bool loopback;
    bool to_node;
    bool spare_step; /* The floor has permitted the step, and not the pacer. */
    bool on_uplink;  /* The uplink's pacer has seen the step. */
    bool nearby;     /* Once the round trip has been short. */
    uint32_t distance_ms;
    bool for_client;        /* The bytes that are written next are a client's transfer, and no job's. */
    struct conn_path *path; /* Of a download. */
    struct pacing own;      /* Without a path. */
    size_t step_bytes;      /* That may be written now. 0: the step is not paced. */

    struct conn_buffers buffers;
    struct conn_upload upload;
    int wide_window; /* What to restore; 0: the window is not narrowed. */
    int64_t fitted_at;
    uint64_t read_bytes; /* Since then. */
};

/* A process does not know its machine's cabling, so all connections count as users of one link. */
static struct link_users users;
/* For all connections to nodes: an unpaced one would fill this node's queue, and the paced ones would yield to it. */
static _Atomic int64_t peer_shared_until;
static struct link_clients clients;
static pthread_mutex_t clients_lock = PTHREAD_MUTEX_INITIALIZER; /* A leaf. */
static _Thread_local struct conn_uplink uplink = {.all.turn.available = 1};

/* The latest cut, whose rate new pacers begin with. A client may be slow for reasons of its own, so only
 * connections to nodes tell that the link is full. */
static struct last_cut {
    _Atomic int64_t valid_until;
    _Atomic uint64_t rate;
} node_cut, client_cut;
static _Atomic int64_t queued_until; /* A connection to a node has met a lasting queue. */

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

static struct pacing *pacing_of(struct conn_pace *pace)
{
    return pace->path ? &pace->path->pacing : &pace->own;
}

void conn_leave_path(struct conn *conn)
{
    if (!conn->pace || !conn->pace->path)
        return;
    conn_uplink_leave(&uplink, conn);
    conn_path_leave(conn->pace->path, conn);
    conn->pace->path = NULL;
    conn->pace->step_bytes = 0;
}

static bool is_nearby(struct conn *conn)
{
    struct conn_pace *pace = get_pace(conn);
    struct tcp_progress progress;

    if (pace && !pace->nearby && conn_read_progress(conn, &progress)) {
        pace->distance_ms =
            conn_path_distance_ms(conn, progress.round_trip_min, now_of(conn) < node_cut.valid_until);
        pace->nearby = pace->distance_ms < CONN_NEAR_MS;
    }
    return pace && pace->nearby;
}

void conn_note_flow(struct conn *conn, struct flow flow, size_t bytes)
{
    link_users_note(&users, now_of(conn), flow, bytes);
}

void conn_note_bulk_write(struct conn *conn, struct flow flow, size_t bytes)
{
    conn_note_flow(conn, flow, bytes);
    if (!get_pace(conn))
        return;
    conn->pace->for_client = flow.flow_class == FLOW_BULK && flow.job == FLOW_JOB_NONE;
    struct pacing *pacing = pacing_of(conn->pace);
    pacing->weight = link_users_weigh(&users, &pacing->sender, now_of(conn), flow);
}

bool conn_link_is_shared(struct conn *conn)
{
    return get_pace(conn) && link_users_is_shared(&users, now_of(conn));
}

size_t conn_bulk_step_bytes(const struct conn *conn)
{
    return link_users_is_shared(&users, now_of(conn)) ? LINK_STEP_BYTES_MAX : LONE_STEP_BYTES;
}

void conn_note_peer_link_shared(struct conn *conn)
{
    if (get_pace(conn))
        peer_shared_until = now_of(conn) + LINK_SHARED_MS * NS_PER_MS;
}

/* --- Sending --- */

/* To a pacer, our unpaced connections look like foreign traffic. So all nodes must try again at the same moment. */
static void suspend_pacing(struct conn *conn, struct pacing *pacing)
{
    int64_t period = LINK_RETRY_S * NS_PER_S;

    counter_inc(link_pacing_suspended);
    pacing->running = false;
    pacing->retry_at = now_of(conn) + period - env_wall(&conn->kernel->env) % period;
    if (conn->pace->to_node)
        node_cut.valid_until = 0; /* Narrow windows would lose against that traffic too. */
}

/* Unpaced, so many downloads keep seconds of data in the kernel, and the link's next user would wait behind that. */
static bool is_crowded(const struct conn_pace *pace)
{
    return pace->path && pace->path->members > CROWD_CONNECTIONS;
}

static bool needs_pacing(struct conn_pace *pace, int64_t now)
{
    return now >= pacing_of(pace)->retry_at && ((pace->to_node && now < peer_shared_until) ||
                                                link_users_is_shared(&users, now) || is_crowded(pace));
}

static bool has_lasting_queue(const struct link_pacer *pacer, int64_t now)
{
    return pacer->late_probes > 0 && now - pacer->row_at >= BURST_MS * NS_PER_MS;
}

static void note_cut(struct conn_pace *pace, struct last_cut *cut, int64_t now)
{
    const struct link_pacer *pacer = &pacing_of(pace)->pacer;

    cut->rate = (uint64_t)pacer->regain_rate;
    cut->valid_until = now + FULL_MS * NS_PER_MS;
    if (pace->to_node && has_lasting_queue(pacer, now))
        queued_until = now + BURST_MS * NS_PER_MS;
    pthread_mutex_lock(&clients_lock);
    if (has_lasting_queue(pacer, now))
        link_clients_note_lasting_queue(&clients, now);
    if (pace->to_node)
        link_clients_note_queue(&clients, now);
    pthread_mutex_unlock(&clients_lock);
}

static int64_t poll_pacer(struct conn *conn, int64_t now, struct tcp_progress progress)
{
    struct conn_pace *pace = conn->pace;
    struct pacing *pacing = pacing_of(pace);
    struct link_pacer *pacer = &pacing->pacer;
    struct last_cut *cut = pace->to_node ? &node_cut : &client_cut;

    if (!pacing->running)
        link_pacer_start(pacer, now, now < cut->valid_until ? cut->rate : 0);
    pacing->running = true;
    pacer->weight = pacing->weight;
    /* What hundreds of downloads wrote before they were paced takes seconds to leave, and is no foreign traffic. */
    if (pace->path && pace->step_bytes == 0 && progress.unsent > 0)
        link_pacer_restart_trials(pacer);
    if (pace->path)
        conn_path_merge_progress(pace->path, conn, now, &progress);

    double before = pacer->rate;
    int64_t next = link_pacer_poll(pacer, now, &progress);
    if (pacer->rate < before)
        note_cut(pace, cut, now);
    pace->step_bytes = link_pacer_step_bytes(pacer);
    return next;
}

/* What a client's transfer may write although a pacer says no. 'path' is that pacer's, or NULL for a node. */
static uint64_t count_spare_bytes(const struct conn_pace *pace, const struct conn_path *path, int64_t now)
{
    if (!pace->for_client || (path && has_lasting_queue(&path->pacing.pacer, now)))
        return 0;
    pthread_mutex_lock(&clients_lock);
    uint64_t spare = link_clients_spare_bytes(&clients, now);
    if (spare == 0 && path)
        spare = link_clients_owed_bytes(&clients, now, task_flow().project);
    pthread_mutex_unlock(&clients_lock);
    return spare;
}

static bool use_spare_rate(struct conn_pace *pace, int64_t now)
{
    uint64_t spare = count_spare_bytes(pace, pace->path, now);

    if (spare == 0)
        return false;
    if (spare > pace->step_bytes)
        pace->step_bytes = spare < LINK_STEP_BYTES_MAX ? spare : LINK_STEP_BYTES_MAX;
    return true;
}

static bool must_give_up(const struct pacing *pacing, int64_t waited)
{
    return pacing->running && (link_pacer_is_futile(&pacing->pacer) || waited > STEP_WAIT_MS * NS_PER_MS);
}

/* The floor may permit a step before the pacer does. */
static WAITS int sleep_until_next_look(int64_t now, int64_t next)
{
    int64_t look = now + SPARE_LOOK_MS * NS_PER_MS;

    return task_sleep_until(next < look ? next : look);
}

/* Sets pace->step_bytes. */
static WAITS int wait_for_pacer(struct conn *conn)
{
    struct conn_pace *pace = conn->pace;
    struct pacing *pacing = pacing_of(pace);

    for (int64_t began = now_of(conn), now = began;; now = now_of(conn)) {
        struct tcp_progress progress;

        if (must_give_up(pacing, now - began))
            suspend_pacing(conn, pacing);
        if (!needs_pacing(pace, now) || !conn_read_progress(conn, &progress)) {
            pacing->running = false;
            pace->step_bytes = 0;
            return 0;
        }
        int64_t next = poll_pacer(conn, now, progress);
        pace->spare_step = next > now && progress.unsent < LINK_STEP_BYTES_MAX && use_spare_rate(pace, now);
        if (next <= now || pace->spare_step)
            return 0;
        if (sleep_until_next_look(now, next) != 0)
            return -ECANCELED;
    }
}

static bool is_paced(const struct conn *conn)
{
    return conn->pace && conn->pace->step_bytes > 0;
}

/* Both charges come before the write, which may wait while other connections look at the same pacer and floor. */
static void charge_pacer(struct conn *conn, size_t bytes)
{
    if (is_paced(conn) && !conn->pace->spare_step)
        link_pacer_charge(&pacing_of(conn->pace)->pacer, now_of(conn), bytes);
}

static void charge_link(struct conn *conn, size_t bytes)
{
    if (!is_paced(conn))
        return;
    counter_add(link_paced_bytes, bytes);
    pthread_mutex_lock(&clients_lock);
    if (conn->pace->to_node)
        link_clients_note_write(&clients, now_of(conn), bytes);
    else
        link_clients_note_download(&clients, now_of(conn), task_flow().project, bytes);
    pthread_mutex_unlock(&clients_lock);
}

/* At several Gbit/s, the system calls and wake-ups of a pacer's largest steps would cost a third of the rate. */
static void widen_download_step(struct conn_pace *pace)
{
    pthread_mutex_lock(&clients_lock);
    uint64_t bytes = link_clients_step_bytes(&clients, pacing_of(pace)->pacer.rate);
    pthread_mutex_unlock(&clients_lock);
    if (bytes > pace->step_bytes)
        pace->step_bytes = bytes;
}

static int64_t poll_uplink(const struct conn *conn, int64_t now, struct tcp_progress progress)
{
    const struct link_pacer *pacer = &uplink.all.pacing.pacer;
    double before = pacer->rate;
    int64_t next = conn_uplink_poll(&uplink, conn, now, progress);

    if (pacer->rate < before && has_lasting_queue(pacer, now)) {
        pthread_mutex_lock(&clients_lock);
        link_clients_note_lasting_queue(&clients, now);
        pthread_mutex_unlock(&clients_lock);
    }
    return next;
}

/* Sets pace->on_uplink, and shortens the step if the rate has fallen during the wait. */
static WAITS int wait_for_uplink(struct conn *conn, size_t *io_bytes)
{
    struct pacing *pacing = &uplink.all.pacing;

    assert(uplink.all.turn.available == 0);
    for (int64_t began = now_of(conn), now = began;; now = now_of(conn)) {
        struct tcp_progress progress;

        if (must_give_up(pacing, now - began))
            suspend_pacing(conn, pacing);
        if (now < pacing->retry_at || !conn_read_progress(conn, &progress))
            return 0;
        int64_t next = poll_uplink(conn, now, progress);
        *io_bytes = conn_uplink_limit_step(&uplink, *io_bytes);
        if (next <= now)
            link_pacer_charge(&pacing->pacer, now, *io_bytes);
        conn->pace->on_uplink = next <= now || count_spare_bytes(conn->pace, &uplink.all, now) > 0;
        if (conn->pace->on_uplink)
            return 0;
        if (sleep_until_next_look(now, next) != 0)
            return -ECANCELED;
    }
}

static WAITS int await_uplink_turn(struct conn *conn, size_t *io_bytes)
{
    if (fair_credit_take_turn(&uplink.all.turn, (uint32_t)*io_bytes) != 0)
        return -ECANCELED;
    int rc = wait_for_uplink(conn, io_bytes);
    fair_credit_give(&uplink.all.turn, 1);
    return rc;
}

static WAITS int await_turn(struct conn *conn, size_t *io_bytes)
{
    struct conn_pace *pace = conn->pace;

    pace->on_uplink = false;
    if (fair_credit_take(&pace->path->turn, 1) != 0)
        return -ECANCELED;
    int rc = wait_for_pacer(conn);
    if (pace->step_bytes == LINK_STEP_BYTES_MAX)
        widen_download_step(pace);
    if (is_paced(conn) && pace->step_bytes < *io_bytes)
        *io_bytes = pace->step_bytes;
    bool contended = rc == 0 && is_paced(conn) && conn_uplink_enter(&uplink, pace->path, now_of(conn));
    if (contended)
        *io_bytes = conn_uplink_limit_step(&uplink, *io_bytes);
    charge_pacer(conn, *io_bytes);
    /* The path's turn ends here, or its other projects would wait behind this project's many addresses. */
    fair_credit_give(&pace->path->turn, 1);
    if (contended)
        rc = await_uplink_turn(conn, io_bytes);
    charge_link(conn, *io_bytes);
    return rc;
}

WAITS int conn_await_step(struct conn *conn, size_t *io_bytes)
{
    struct flow flow = task_flow();

    if (flow.flow_class == FLOW_INTERACTIVE && flow.project != 0)
        link_users_note_reply(
            &users, now_of(conn)); /* Also over loopback: the request may have called other nodes. */
    if (flow.flow_class == FLOW_INTERACTIVE || !get_pace(conn))
        return 0;
    struct conn_pace *pace = conn->pace;
    if (!pace->path && is_nearby(conn))
        pace->path = conn_path_join(conn);
    conn_note_bulk_write(conn, flow, LINK_STEP_BYTES_MAX);
    if (!pace->path)
        return 0;
    conn_buffers_fit_send(&pace->buffers, conn, conn_link_is_shared(conn) || is_crowded(pace));
    return await_turn(conn, io_bytes);
}

/* Small requests and distant clients use the link too. On top of the floor, they would fill it. */
static void note_unpaced_write(struct conn *conn, size_t bytes)
{
    if (!get_pace(conn))
        return;
    int64_t now = now_of(conn);
    if (now >= node_cut.valid_until && now >= client_cut.valid_until)
        return;
    pthread_mutex_lock(&clients_lock);
    link_clients_note_write(&clients, now, bytes);
    pthread_mutex_unlock(&clients_lock);
}

void conn_finish_step(struct conn *conn, size_t bytes)
{
    struct tcp_progress progress;

    if (task_flow().flow_class == FLOW_INTERACTIVE || !is_paced(conn))
        note_unpaced_write(conn, bytes);
    if (task_flow().flow_class == FLOW_INTERACTIVE)
        return;
    if (conn->pace && conn->pace->nearby)
        conn_buffers_note_bytes(&conn->pace->buffers, now_of(conn), bytes);
    if (!is_paced(conn) || !conn_read_progress(conn, &progress))
        return;
    if (conn->pace->path && conn->pace->on_uplink)
        conn_uplink_note_write(&uplink, conn->pace->path, conn, now_of(conn), bytes, &progress);
    if (conn->pace->path)
        conn_path_note_write(conn->pace->path, conn, now_of(conn), bytes, &progress);
    else
        link_pacer_begin_probe(&conn->pace->own.pacer, now_of(conn), &progress);
}

WAITS int conn_write_bulk(struct conn *conn, const struct iovec *iov, int count, int64_t timeout_ns)
{
    struct conn_pace *pace = get_pace(conn);

    if (pace)
        pace->to_node = true;
    for (size_t done = 0, bytes = iov_total(iov, count); done < bytes;) {
        struct iovec rest[ENV_IOV_MAX];

        if (pace && wait_for_pacer(conn) != 0)
            return -ECANCELED;
        size_t step = is_paced(conn) ? conn->pace->step_bytes : conn_bulk_step_bytes(conn);
        if (bytes - done < step + step / 2) /* A small remainder is not worth a system call. */
            step = bytes - done;
        int parts = iov_truncate(rest, iov_after(iov, count, done, rest), step);
        charge_pacer(conn, step);
        charge_link(conn, step);
        int rc = conn_write_patiently(conn, rest, parts, timeout_ns);
        if (rc != 0)
            return rc;
        done += step;
        conn_finish_step(conn, step);
        if (task_yield() != 0)
            return -ECANCELED;
    }
    return 0;
}

/* --- Receiving --- */

/* Returns the window that suits the recent reads, once in WINDOW_FIT_MS. Else 0, as always for a distant peer. */
static int measure_window(struct conn *conn, size_t bytes_read)
{
    struct conn_pace *pace = get_pace(conn);
    struct tcp_progress progress;
    int window = 0;

    if (!pace)
        return 0;
    int64_t now = now_of(conn);
    pace->read_bytes += bytes_read;
    if (now - pace->fitted_at < WINDOW_FIT_MS * NS_PER_MS)
        return 0;
    if (conn_read_progress(conn, &progress) &&
        (pace->wide_window || progress.round_trip_min < CONN_NEAR_MS * NS_PER_MS))
        window = link_window_bytes(pace->read_bytes, now - pace->fitted_at, &progress);
    pace->fitted_at = now;
    pace->read_bytes = 0;
    return window;
}

/* The kernel sets the limit anew whenever it grows the buffer, so this is repeated. */
static void narrow_window(struct conn *conn, int bytes)
{
    int former = conn_limit_window(conn, bytes);

    if (former > conn->pace->wide_window)
        conn->pace->wide_window = former;
}

static void fit_window(struct conn *conn, size_t bytes_read)
{
    int window = measure_window(conn, bytes_read);

    if (window == 0)
        return;
    pthread_mutex_lock(&clients_lock);
    bool starved = link_clients_is_below_floor(&clients);
    pthread_mutex_unlock(&clients_lock);
    if (starved) /* A busy core lengthens the round trip, and the window would follow the falling rate. */
        window *= 3;
    /* The window stays narrow between two uploads, or the next one would begin with a burst. */
    if ((task_flow().flow_class != FLOW_INTERACTIVE || conn->pace->wide_window) &&
        now_of(conn) < node_cut.valid_until && conn_link_is_shared(conn)) {
        int owed = conn_upload_owed_window(&conn->pace->upload, conn);

        narrow_window(conn, window > owed ? window : owed);
    } else if (conn->pace->wide_window) {
        narrow_window(conn, conn->pace->wide_window); /* Learns whether the buffer has grown. */
        conn_limit_window(conn, conn->pace->wide_window);
        conn->pace->wide_window = 0;
    }
}

size_t conn_limit_read(const struct conn *conn, size_t bytes)
{
    if (!conn->pace || bytes <= LINK_UPLOAD_STEP_BYTES)
        return bytes;
    return conn->pace->wide_window || conn->pace->upload.limited ? LINK_UPLOAD_STEP_BYTES : bytes;
}

WAITS void conn_pace_upload(struct conn *conn, size_t bytes_read)
{
    fit_window(conn, bytes_read);
    int64_t now = now_of(conn);
    /* In any class, because an upload begins as a small request, and the kernel grows the buffer at once. */
    if (bytes_read > REQUEST_HEAD_BYTES && is_nearby(conn)) {
        conn_buffers_note_bytes(&conn->pace->buffers, now, bytes_read);
        conn_buffers_fit_receive(&conn->pace->buffers, conn, conn->pace->distance_ms,
                                 budget_count_transfers(task_flow().project) > CROWD_UPLOADS);
    }
    if (task_flow().flow_class == FLOW_INTERACTIVE || !get_pace(conn))
        return;
    if (conn->pace->nearby && task_flow().project != 0)
        conn_upload_await_share(&conn->pace->upload, conn, bytes_read, now < queued_until);
    if (!conn_link_is_shared(conn))
        return;
    now = now_of(conn);
    pthread_mutex_lock(&clients_lock);
    int64_t next = link_clients_note_read(&clients, now, task_flow().project, bytes_read);
    pthread_mutex_unlock(&clients_lock);
    if (next > now && now < node_cut.valid_until)
        (void)task_sleep_until(next); /* The caller's next wait reports a cancellation. */
}

void conn_keep_acks_prompt(struct conn *conn, size_t bytes_read)
{
    int needed = 2 * measure_window(conn, bytes_read);

    if (needed == 0)
        return;
    int window = conn_grow_receive_buffer(conn, NODE_BUFFER_BYTES) / 4;
    narrow_window(conn, window > needed ? window : needed);
}
