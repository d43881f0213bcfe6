/* base/schedule/conn_window.c - see base/schedule/conn_window.h. */
#include "base/schedule/conn_window.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/conn_private.h"
#include "base/conn_tcp.h"
#include "base/schedule/conn_buffers.h"
#include "base/schedule/fair_queue.h"
#include "base/schedule/link_window.h"

enum {
    LOOK_EVERY_US = 1000, /* The resolution of the event loop's timers. */
    LOOK_APART_US = 200,
    STALL_MS = 200, /* Without an acknowledgement. A dead peer's bytes must not keep the window shut. */
    SLOW_READER_MS = 3000,
    EXCUSED_LOOKS = 64, /* An excuse fades over so many, or it would add to the queue for ever. */
    FULL_MS = 2000,
    ACKS_LATE_MS = 200,
    /* FAIR_BURST_BYTES would let a newcomer keep a slow link for seconds. */
    COST_PER_BYTE = 16
};
static const double UPLOADS_PART = 0.25;   /* Of the uplink's rate. Less cannot fill the other direction. */
static const uint64_t UPLINK = UINT64_MAX; /* A key that no node has. */

/* On its task's stack. */
struct waiter {
    struct fair_item turn; /* First. */
    struct worker_job wake_up;
    _Atomic bool posted; /* 'wake_up' is on its way. */
    struct wait_group woken;
    struct env *env;
    struct conn_sender *sender;
    uint32_t bytes;
    bool granted;
};

struct conn_window {
    struct conn_window *next;
    uint64_t key;
    uint32_t senders;          /* Under windows_lock. */
    _Atomic uint64_t refunded; /* Granted bytes that were not written. */

    pthread_mutex_t lock; /* A leaf, for the rest. */
    struct link_window size;
    struct fair_queue waiting;
    struct waiter *watcher; /* The kernel reports no acknowledgements, so one waiter looks for all. */
    struct conn_sender *flying;
    uint64_t in_flight, granted, lost;
    uint64_t delivered_to; /* The latest step that has arrived, as 'granted' was after it. */
    int64_t looked_at, round_trip;
};

static struct conn_window *windows;
static pthread_mutex_t windows_lock = PTHREAD_MUTEX_INITIALIZER; /* A leaf. */
static _Atomic int64_t full_until, acks_late_until;
static _Atomic double uplink_rate;
static _Atomic uint32_t uplink_step;

static struct conn_window **find_window(uint64_t key)
{
    struct conn_window **place = &windows;

    while (*place && (*place)->key != key)
        place = &(*place)->next;
    return place;
}

static void join_window(struct conn_sender *sender, struct conn *conn, uint64_t key)
{
    assert(!sender->window);
    pthread_mutex_lock(&windows_lock);
    struct conn_window **place = find_window(key);
    if (!*place && (*place = calloc(1, sizeof **place))) {
        (*place)->key = key;
        pthread_mutex_init(&(*place)->lock, NULL);
        link_window_init(&(*place)->size);
    }
    *sender = (struct conn_sender){.window = *place, .conn = conn};
    if (*place)
        (*place)->senders++;
    pthread_mutex_unlock(&windows_lock);
}

void conn_window_join_node(struct conn_sender *sender, struct conn *conn, uint32_t node)
{
    join_window(sender, conn, node);
}

void conn_window_join_uplink(struct conn_sender *sender, struct conn *conn)
{
    join_window(sender, conn, UPLINK);
}

void conn_window_leave(struct conn_sender *sender)
{
    struct conn_window *window = sender->window;

    if (!window)
        return;
    pthread_mutex_lock(&window->lock);
    if (sender->listed) {
        struct conn_sender **place = &window->flying;

        while (*place != sender)
            place = &(*place)->next;
        *place = sender->next;
    }
    pthread_mutex_unlock(&window->lock);
    *sender = (struct conn_sender){0};

    pthread_mutex_lock(&windows_lock);
    if (--window->senders == 0) {
        assert(window->waiting.count == 0 && !window->flying);
        *find_window(window->key) = window->next;
        pthread_mutex_destroy(&window->lock);
        free(window);
    }
    pthread_mutex_unlock(&windows_lock);
}

bool conn_window_link_is_full(int64_t now)
{
    return now < full_until;
}

bool conn_window_note_uploads(int64_t now, double bytes_per_s)
{
    if (now >= full_until || bytes_per_s < UPLOADS_PART * uplink_rate * NS_PER_S)
        return false;
    acks_late_until = now + ACKS_LATE_MS * NS_PER_MS;
    return true;
}

/* --- Under the window's lock --- */

/* Returns the connection's round trip, or INT64_MAX. */
static int64_t read_socket(struct conn_window *window, struct conn_sender *sender, int64_t now)
{
    struct tcp_progress progress;
    uint32_t reserved = sender->reserved; /* Before the socket, to which the writer moves these bytes. */

    sender->counts = false;
    if (!conn_read_progress(sender->conn, &progress))
        return INT64_MAX;
    if (progress.acked != sender->acked || progress.unacked <= progress.segment_bytes)
        sender->moved_at = now;
    if (sender->acked > 0 && progress.lost > sender->lost)
        window->lost += progress.lost - sender->lost;
    sender->lost = MAX(sender->lost, progress.lost);
    sender->acked = progress.acked;
    sender->unacked = progress.unacked;
    sender->excused = MIN(progress.unacked, sender->excused - sender->excused / EXCUSED_LOOKS);
    /* A slow reader's bytes wait for room at the peer, and its kernel is slow to acknowledge them. */
    bool is_shut = progress.peer_window < progress.segment_bytes;
    if (progress.unacked > progress.peer_window && (is_shut || now < sender->slow_until))
        sender->slow_until = now + SLOW_READER_MS * NS_PER_MS;
    sender->stalled = now - sender->moved_at > STALL_MS * NS_PER_MS;
    /* Any peer may delay its acknowledgement of a single segment. */
    if (reserved > 0 || progress.unacked > progress.segment_bytes)
        sender->counts = now >= sender->slow_until && !sender->stalled;
    else if (window->key == UPLINK && progress.unacked < sender->step_bytes) /* A node has one path. */
        window->delivered_to = MAX(window->delivered_to, sender->granted_at);
    return progress.round_trip_min;
}

/* Returns the bytes in the kernel. Those that later ones have overtaken are lost, or wait on a path of their own. */
static uint64_t count_in_flight(struct conn_window *window, int64_t now)
{
    int64_t round_trip = INT64_MAX;
    uint64_t written = 0, reserved = 0;

    for (struct conn_sender *sender = window->flying; sender; sender = sender->next) {
        int64_t own = read_socket(window, sender, now);

        round_trip = MIN(round_trip, own);
    }
    if (round_trip != INT64_MAX)
        window->round_trip = round_trip;
    for (struct conn_sender **place = &window->flying, *sender; (sender = *place);) {
        sender->listed =
            sender->counts && (sender->granted_at > window->delivered_to || sender->reserved > 0);
        if (!sender->listed) {
            sender->excused = sender->unacked;
            *place = sender->next;
            continue;
        }
        written += sender->unacked - sender->excused;
        reserved += sender->reserved;
        place = &sender->next;
    }
    window->in_flight = written + reserved;
    return written;
}

static bool is_open(const struct conn_window *window)
{
    return window->in_flight < link_window_bytes(&window->size);
}

static void adapt_window(struct conn_window *window, struct env *env)
{
    int64_t now = env_now(env);

    if (now - window->looked_at <
        (is_open(window) ? LINK_WINDOW_UNUSED_MS * NS_PER_MS : LOOK_APART_US * NS_PER_US))
        return;
    uint64_t written = count_in_flight(window, now), gone = window->granted - window->refunded;
    window->looked_at = env_now(env); /* Or a long look would be followed by the next at once. */
    bool waited = window->watcher != NULL;
    int64_t behind_uploads = now < acks_late_until ? CONN_UPLOAD_QUEUE_MS * NS_PER_MS : 0;
    struct link_look look = {.waited = waited,
                             .now = now,
                             .wall = env_wall(env),
                             .delivered = gone - MIN(gone, window->in_flight),
                             .in_flight = written,
                             .lost = window->lost,
                             .round_trip = window->round_trip + behind_uploads};

    link_window_adapt(&window->size, &look);
    if (window->key == UPLINK)
        uplink_rate = window->size.rate;
    if (waited && written > 0)
        full_until = now + FULL_MS * NS_PER_MS;
}

static void finish_wake_up(struct worker_job *job)
{
    struct waiter *waiter = job->arg;

    waiter->posted = false;
    if (waiter->woken.count > 0)
        wait_group_done(&waiter->woken);
}

static void wake_waiter(struct waiter *waiter)
{
    if (!atomic_exchange(&waiter->posted, true))
        env_post(waiter->env, &waiter->wake_up);
}

static void grant_step(struct conn_window *window, struct waiter *waiter)
{
    struct conn_sender *sender = waiter->sender;

    waiter->granted = true;
    window->in_flight += waiter->bytes;
    window->granted += waiter->bytes;
    sender->reserved = sender->step_bytes = waiter->bytes;
    sender->granted_at = window->granted;
    if (sender->listed)
        return;
    if (!sender->stalled)
        sender->moved_at = env_now(waiter->env);
    sender->listed = true;
    sender->next = window->flying;
    window->flying = sender;
}

static void serve_waiters(struct conn_window *window, struct waiter *self)
{
    for (struct fair_item *first; (first = fair_queue_peek(&window->waiting, FAIR_ALL_CLASSES));) {
        struct waiter *waiter = (struct waiter *)first;

        adapt_window(window, self->env);
        if (!is_open(window))
            return;
        fair_queue_take(&window->waiting, first);
        grant_step(window, waiter);
        if (waiter != self)
            wake_waiter(waiter);
    }
}

/* Releases the lock meanwhile. */
static WAITS int await_grant(struct conn_window *window, struct waiter *self, int64_t deadline)
{
    for (;;) {
        serve_waiters(window, self);
        int64_t now = env_now(self->env);
        if (self->granted || now >= deadline)
            return 0;
        if (!window->watcher)
            window->watcher = self;
        int64_t until = window->watcher == self ? now + LOOK_EVERY_US * NS_PER_US : deadline;
        if (self->woken.count == 0)
            wait_group_add(&self->woken, 1);
        pthread_mutex_unlock(&window->lock);
        int rc = wait_group_wait(&self->woken, until);
        pthread_mutex_lock(&window->lock);
        if (rc == -ECANCELED)
            return rc;
    }
}

/* A node's steps must not shrink with its rate, which they would lower further in the uplink's rounds. */
static uint32_t choose_step(const struct conn_window *window)
{
    uint32_t part = link_window_part_bytes(&window->size), next = uplink_step;

    if (window->key != UPLINK)
        return next > 0 && next < part ? next : part;
    next = link_window_step_bytes(&window->size);
    uplink_step = next;
    return next;
}

WAITS int conn_window_await_step(struct conn_sender *sender, struct flow flow, int64_t deadline,
                                 size_t *io_bytes)
{
    struct conn_window *window = sender->window;

    assert(*io_bytes > 0);
    if (!window)
        return 0;
    struct waiter self = {.wake_up = {.done = finish_wake_up, .arg = &self},
                          .env = &sender->conn->kernel->env,
                          .sender = sender};
    pthread_mutex_lock(&window->lock);
    uint32_t step = choose_step(window);
    self.bytes =
        *io_bytes < step + step / 2 ? (uint32_t)*io_bytes : step; /* No write for a small remainder. */
    fair_queue_push(&window->waiting, &self.turn, flow, self.bytes * COST_PER_BYTE);
    int rc = await_grant(window, &self, deadline);
    if (!self.granted) {
        fair_queue_remove(&window->waiting, &self.turn);
        grant_step(window, &self);
    }
    if (rc != 0)
        conn_window_finish_step(sender, 0);
    if (window->watcher == &self) {
        window->watcher = (struct waiter *)fair_queue_peek(&window->waiting, FAIR_ALL_CLASSES);
        if (window->watcher)
            wake_waiter(window->watcher);
    }
    pthread_mutex_unlock(&window->lock);

    if (self.posted) {
        if (self.woken.count == 0)
            wait_group_add(&self.woken, 1);
        wait_group_wait_shielded(&self.woken);
    }
    *io_bytes = self.bytes;
    return rc;
}

void conn_window_finish_step(struct conn_sender *sender, size_t written)
{
    uint32_t reserved = sender->reserved;

    if (reserved > written)
        sender->window->refunded += reserved - written;
    sender->reserved = 0;
}
