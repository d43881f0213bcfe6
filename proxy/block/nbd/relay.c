/* proxy/block/nbd/relay.c - requests and replies of relayed clients; see relay.h.
 *
 * A session that copies has three tasks: one queues the client's requests, one sends them to the server, and the first
 * passes replies back. Only whole replies reach the client, so a server may end at any byte.
 * A session that has lent its socket only waits. The backlog carries the stream from one way of serving to the next. */
#include "proxy/block/nbd/relay.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/conn_pass.h"
#include "base/daemon.h"
#include "base/log.h"
#include "proxy/block/nbd/journal.h"
#include "proxy/block/nbd/relay_link.h"

enum {
    HOLD_MS = 60 * 1000, /* Then a guest is better paused: its own time-outs would fail its requests. */
    RETRY_MS = 100,
    CLIENT_TRIES = 20,                 /* For a client that is no guest. */
    SESSION_BYTES = NBD_RELAYED_BYTES, /* A larger request goes alone. */
    LATE_MS = 2000, /* Then a larger read gives its room back: a lazy disk may wait for days. */
    LATE_BYTES = 2 * DISK_REQUEST_MAX, /* For the replies of such reads. */
    REPLY_BYTES_MAX = DISK_REQUEST_MAX + 1024 * 1024,
    GATHER_REQUESTS = 32,
    GATHER_BYTES = 64 * 1024,
    SILENT_LOOKS = 10, /* At a journal, during the time that its server may be silent. */
    NOT_LENT = 1       /* Instead of a code. */
};

struct pending {
    TAILQ_ENTRY(pending) in_session;
    struct nbd_call call;
    size_t size;
    bool sending;    /* A write to the server has its bytes. Its reply may come before that write returns. */
    bool forgotten;  /* Meanwhile, so the sender frees it. */
    uint8_t bytes[]; /* As the client sent it. */
};

TAILQ_HEAD(pendings, pending);

LIST_HEAD(sessions, session);

struct session {
    struct relay_link link;
    struct sessions *all;
    LIST_ENTRY(session) in_relay;
    struct credit *large;
    struct credit
        *late; /* Apart from 'large', whose holders may wait for the server's room that a reply has. */
    struct credit *pool; /* The one in which its larger request has room. NULL: none. */
    bool answering;      /* The reply to that request has begun. */
    struct task *task;
    struct pendings pending;  /* Unanswered, oldest first. */
    struct pendings answered; /* They keep their room until the client has taken their replies. */
    struct pending *unsent;   /* The first that this server has not got. */
    struct pending *partial;  /* What the reader had of a request when it was cancelled. */
    struct task_group reader;
    bool copying; /* The reader was started. */
    struct nbd_backlog backlog;
    size_t backlog_read; /* Of its requests, by the reader. */
    uint32_t count;
    uint64_t bytes;
    struct waitq room, work;
    bool leaving;       /* The client has sent DISC. */
    int64_t owed_since; /* The last reply, new server, or request to an idle one. */
    int64_t give_up_at; /* 0: there was a reply since the last loss of a server. */
};

static int64_t in_ms(const struct session *s, int64_t ms)
{
    return env_now(s->link.env) + ms * NS_PER_MS;
}

static int64_t silence_ms(const struct session *s)
{
    return s->link.options->silence_ms ? s->link.options->silence_ms : NBD_RELAY_SILENCE_MS;
}

static void log_drop(const struct relay_link *link, const char *during, int rc)
{
    if (rc == 0 || rc == -ECANCELED || conn_hung_up(link->client.conn))
        return;
    log_info("nbd.dropped", "peer=%s why=%s during=%s", link->hello.peer, error_name(rc), during);
}

/* --- Requests. --- */

static uint64_t cost_of(const struct nbd_call *call)
{
    return call->command == NBD_CMD_READ && call->size <= DISK_REQUEST_MAX ? call->size : call->payload;
}

static struct pending *find(const struct session *s, uint64_t cookie, const struct pending *end)
{
    for (struct pending *p = TAILQ_FIRST(&s->pending); p && p != end; p = TAILQ_NEXT(p, in_session))
        if (p->call.cookie == cookie)
            return p;
    return NULL;
}

/* A cookie that is in use waits too: replies could not be told apart. */
WAITS static int take_room(struct session *s, const struct nbd_call *call)
{
    int64_t deadline = in_ms(s, silence_ms(s) + HOLD_MS);
    uint64_t cost = cost_of(call);
    int rc = 0;

    while (rc == 0 && s->count > 0 &&
           (s->count >= NBD_REQUESTS_MAX || s->bytes + cost > SESSION_BYTES || find(s, call->cookie, NULL)))
        rc = waitq_wait(&s->room, deadline);
    if (rc == 0 && cost > SESSION_BYTES)
        rc = credit_take(s->large, cost, deadline);
    if (rc)
        return rc;
    if (cost > SESSION_BYTES)
        s->pool = s->large;
    s->count++;
    s->bytes += cost;
    assert(s->count <= NBD_REQUESTS_MAX && (s->bytes <= SESSION_BYTES || s->count == 1));
    return 0;
}

static void give_room(struct session *s, const struct nbd_call *call)
{
    uint64_t cost = cost_of(call);

    assert(s->count > 0 && s->bytes >= cost);
    if (s->pool)
        credit_give(s->pool, cost);
    s->pool = NULL;
    s->answering = false;
    s->count--;
    s->bytes -= cost;
    waitq_wake_all(&s->room);
}

/* A larger request goes alone, so the reader has nothing else to do. */
WAITS static int release_if_late(struct session *s)
{
    int64_t deadline = in_ms(s, LATE_MS);
    int rc = 0;

    while (rc == 0 && s->count > 0)
        rc = waitq_wait(&s->room, deadline);
    if (rc != -ETIMEDOUT)
        return rc;
    if (s->pool && !s->answering) {
        credit_give(s->pool, s->bytes);
        s->pool = NULL;
    }
    return 0;
}

WAITS static int take_reply_room(struct session *s, const struct nbd_call *call, int64_t deadline)
{
    if (cost_of(call) <= SESSION_BYTES)
        return 0;
    assert(s->count == 1);
    s->answering = true;
    if (s->pool)
        return 0;
    int rc = credit_take(s->late, cost_of(call), deadline);
    if (rc == 0)
        s->pool = s->late;
    return rc;
}

static void mark_answered(struct session *s, struct pending *p)
{
    assert(p != s->unsent);
    TAILQ_REMOVE(&s->pending, p, in_session);
    TAILQ_INSERT_TAIL(&s->answered, p, in_session);
}

static void forget(struct session *s, struct pendings *list)
{
    for (struct pending *p = TAILQ_FIRST(list), *next; p; p = next) {
        next = TAILQ_NEXT(p, in_session);
        give_room(s, &p->call);
        p->forgotten = true;
        if (!p->sending)
            free(p);
    }
    TAILQ_INIT(list);
}

WAITS static int read_client(void *session, void *data, size_t capacity, int64_t deadline, size_t *ret_size)
{
    struct session *s = session;
    size_t left = s->backlog.requests.size - s->backlog_read;

    if (left == 0)
        return conn_read(s->link.client.conn, data, capacity, deadline, ret_size);
    *ret_size = left < capacity ? left : capacity;
    memcpy(data, s->backlog.requests.data + s->backlog_read, *ret_size);
    s->backlog_read += *ret_size;
    if (*ret_size == left) {
        text_done(&s->backlog.requests);
        s->backlog_read = 0;
    }
    return 0;
}

WAITS static int queue_request(struct session *s)
{
    struct nbd_input *in = &s->link.client;
    size_t head = nbd_request_bytes(&s->link.terms);
    struct nbd_call call;
    int rc = nbd_input_await(in, (uint32_t)head, TASK_FOREVER);

    if (rc == 0)
        rc = nbd_input_need(in, (uint32_t)head, in_ms(s, NBD_TRANSFER_MS));
    if (rc == 0)
        rc = nbd_request_parse(&s->link.terms, relay_unread(in), &call);
    if (rc == 0)
        rc = take_room(s, &call);
    if (rc)
        return rc;
    struct pending *p = malloc(sizeof *p + head + call.payload);
    rc = p ? nbd_input_fill(in, p->bytes, head + call.payload, in_ms(s, NBD_TRANSFER_MS), &p->size) : -ENOMEM;
    if (rc) {
        give_room(s, &call);
        s->partial = p;
        return rc;
    }
    p->call = call;
    p->sending = p->forgotten = false;
    if (TAILQ_EMPTY(&s->pending))
        s->owed_since = in_ms(s, 0);
    TAILQ_INSERT_TAIL(&s->pending, p, in_session);
    if (!s->unsent)
        s->unsent = p;
    s->leaving = call.command == NBD_CMD_DISC;
    waitq_wake_all(&s->work);
    return s->pool && call.payload == 0 ? release_if_late(s) : 0;
}

WAITS static void queue_requests(void *session)
{
    struct session *s = session;

    while (!s->leaving) {
        int rc = queue_request(s);

        if (rc == -ECANCELED)
            return;
        if (rc) {
            log_drop(&s->link, "request", rc);
            task_cancel(s->task);
            return;
        }
    }
}

WAITS static void send_requests(void *session)
{
    struct session *s = session;
    int rc = 0;

    while (rc == 0) {
        struct pending *batch[GATHER_REQUESTS];
        struct iovec iov[GATHER_REQUESTS];
        int count = 0;

        for (; s->unsent && count < GATHER_REQUESTS; s->unsent = TAILQ_NEXT(s->unsent, in_session)) {
            s->unsent->sending = true;
            batch[count] = s->unsent;
            iov[count++] = (struct iovec){s->unsent->bytes, s->unsent->size};
        }
        /* The reader of replies gives up first. */
        rc = count ? conn_write(s->link.server.conn, iov, count, in_ms(s, silence_ms(s) + HOLD_MS))
                   : waitq_wait(&s->work, TASK_FOREVER);
        for (int i = 0; i < count; i++) {
            batch[i]->sending = false;
            if (batch[i]->forgotten)
                free(batch[i]);
        }
    }
    conn_end(s->link.server.conn);
}

/* --- Replies. --- */

/* For as long as the client is idle, but only so long for a reply that is owed. */
WAITS static int await_reply(struct session *s)
{
    for (;;) {
        int64_t since = TAILQ_EMPTY(&s->pending) ? in_ms(s, 0) : s->owed_since;
        int rc = nbd_input_need(&s->link.server, NBD_SIMPLE_REPLY_BYTES, since + silence_ms(s) * NS_PER_MS);

        if (rc != -ETIMEDOUT || (!TAILQ_EMPTY(&s->pending) && s->owed_since == since))
            return rc;
    }
}

/* Appends one reply, whose chunks our server sends together. */
WAITS static int take_reply(struct session *s, struct text *out)
{
    struct nbd_input *in = &s->link.server;
    bool extended = s->link.terms.extended;

    for (;;) {
        int rc = await_reply(s);
        if (rc)
            return rc;
        int64_t deadline = in_ms(s, silence_ms(s));
        bool simple = get_u32be(relay_unread(in)) == NBD_SIMPLE_REPLY_MAGIC;
        uint32_t head_bytes = extended ? NBD_EXTENDED_REPLY_BYTES : NBD_CHUNK_BYTES;
        if (simple)
            head_bytes = NBD_SIMPLE_REPLY_BYTES;
        rc = nbd_input_need(in, head_bytes, deadline);
        if (rc)
            return rc;

        const uint8_t *head = relay_unread(in);
        struct pending *p = find(s, get_u64be(head + 8), s->unsent);
        bool last = simple || (get_u16be(head + 4) & NBD_CHUNK_DONE);
        uint64_t size = 0;
        if (!p)
            return -EPROTO;
        if (!simple)
            size = extended ? get_u64be(head + 24) : get_u32be(head + 16);
        else if (p->call.command == NBD_CMD_READ && get_u32be(head + 4) == NBD_OK)
            size = p->call.size;
        if (size > REPLY_BYTES_MAX)
            return -EPROTO;
        rc = take_reply_room(s, &p->call, deadline);
        if (rc == 0)
            rc = relay_append(in, out, head_bytes + size, deadline);
        if (rc)
            return rc;
        if (last) {
            mark_answered(s, p);
            s->owed_since = in_ms(s, 0);
            s->give_up_at = 0;
            return 0;
        }
    }
}

WAITS static void end_detour(void *session)
{
    struct session *s = session;
    struct nbd_detour detour;

    while (nbd_detour_read(s->link.options->directory, daemon_now_ms(), &detour))
        if (task_sleep(RETRY_MS * NS_PER_MS))
            return;
    conn_shutdown(s->link.server.conn);
}

/* Until the server is lost (0), or the client. A silent server is not lost: it may yet carry out its requests, so
 * they must not be repeated. */
WAITS static int copy(struct session *s)
{
    struct task_group sender;
    int lost = 0;

    task_group_init(&sender, s->link.env->sched);
    s->unsent = TAILQ_FIRST(&s->pending);
    s->owed_since = in_ms(s, 0);
    int rc = task_spawn(s->link.env->sched, &sender, "relay.send", send_requests, s);
    if (rc == 0 && s->link.detoured)
        rc = task_spawn(s->link.env->sched, &sender, "relay.detour", end_detour, s);
    if (rc == 0 && !s->copying)
        rc = task_spawn(s->link.env->sched, &s->reader, "relay.queue", queue_requests, s);
    s->copying = true;
    if (rc == 0)
        rc = relay_send(s->link.client.conn, text_slice(&s->backlog.replies), in_ms(s, NBD_TRANSFER_MS));
    text_done(&s->backlog.replies);
    while (rc == 0 && !lost) {
        struct text out = {.limit = REPLY_BYTES_MAX};
        size_t whole = 0;

        do {
            lost = take_reply(s, &out);
            whole = lost ? whole : out.size;
        } while (!lost && whole < GATHER_BYTES && nbd_input_unread(&s->link.server).size > 0);
        if (whole > 0)
            rc = relay_send(s->link.client.conn, slice_of(out.data, whole), in_ms(s, NBD_TRANSFER_MS));
        text_done(&out);
        forget(s, &s->answered);
    }
    task_group_close(&sender);
    if (rc == 0 && lost == -ETIMEDOUT && !s->link.detoured) /* The way back from a detour fences it. */
        rc = lost;
    log_drop(&s->link, "reply", rc);
    return task_cancelled() ? -ECANCELED : rc;
}

/* --- Loans. --- */

/* Moves all that was read from the client, and not answered, to the backlog. */
WAITS static int stop_copying(struct session *s)
{
    struct text *rest = &s->backlog.requests, all = {.limit = rest->limit};

    task_group_close(&s->reader);
    task_group_init(&s->reader, s->link.env->sched);
    for (struct pending *p = TAILQ_FIRST(&s->pending); p; p = TAILQ_NEXT(p, in_session))
        text_add(&all, slice_of(p->bytes, p->size));
    if (s->partial)
        text_add(&all, slice_of(s->partial->bytes, s->partial->size));
    text_add(&all, nbd_input_unread(&s->link.client));
    if (rest->size > 0)
        text_add(&all, slice_from(text_slice(rest), s->backlog_read));
    forget(s, &s->pending);
    free(s->partial);
    nbd_input_done(&s->link.client);
    text_done(rest);
    *rest = all;
    s->partial = s->unsent = NULL;
    s->backlog_read = 0;
    s->copying = s->leaving = false;
    if (task_cancelled()) /* By the reader, which has lost the client. */
        return -ECANCELED;
    return all.failed ? -ENOMEM : 0;
}

/* Until the server has ended its connection (0) or declined (NOT_LENT). Only then is the socket out of its hands. */
WAITS static int await_return(struct session *s, const struct nbd_journal *journal)
{
    for (uint32_t silent_looks = 0; silent_looks <= SILENT_LOOKS;) {
        uint64_t sent = conn_tally_total(&journal->head.sent);
        int rc = nbd_input_need(&s->link.server, 1, in_ms(s, silence_ms(s) / SILENT_LOOKS));

        if (rc == 0) {
            bool declined = *relay_unread(&s->link.server) == NBD_LOAN_DECLINED;

            nbd_input_take(&s->link.server, 1);
            return declined ? NOT_LENT : -EPROTO;
        }
        if (rc != -ETIMEDOUT)
            return rc == -E_CLOSED || rc == -ECONNRESET ? 0 : rc;
        bool owes = nbd_journal_owes(journal) || conn_has_unread(s->link.client.conn);
        silent_looks = owes && sent == conn_tally_total(&journal->head.sent) ? silent_looks + 1 : 0;
    }
    return -ETIMEDOUT;
}

/* As copy(), or NOT_LENT. */
WAITS static int take_back(struct session *s, const struct nbd_journal *journal)
{
    struct conn *client = s->link.client.conn;

    conn_detach(client); /* Each request would wake this process. */
    int rc = await_return(s, journal);
    conn_attach(client, s->link.env);
    if (rc < 0) {
        log_drop(&s->link, "reply", rc);
        conn_shutdown(client); /* The server's copy would keep it open. */
        return rc;
    }
    if (rc == 0)
        relay_close_input(&s->link.server);
    if (journal->head.dropped) /* The server has logged why. */
        return -E_CLOSED;
    if (conn_tally_total(&journal->head.sent) > 0)
        s->give_up_at = 0;
    int damage = nbd_journal_recover(journal, &s->backlog);
    log_drop(&s->link, "resume", damage);
    return damage ? damage : rc;
}

/* As copy(), or NOT_LENT. */
WAITS static int lend(struct session *s)
{
    const struct slice note = SLICE(NBD_LOAN_MAGIC);
    int fd, rc = stop_copying(s);

    log_drop(&s->link, "resume", rc);
    if (rc)
        return rc;
    struct nbd_journal *journal = nbd_journal_new(&s->backlog, &fd);
    bool lent = journal && conn_lend(s->link.server.conn, s->link.client.conn, fd, note.data, note.size) == 0;
    if (journal)
        close(fd);
    if (lent) {
        nbd_backlog_clear(&s->backlog);
        rc = take_back(s, journal);
    } else if (relay_send(s->link.server.conn, SLICE(NBD_NO_LOAN_MAGIC), in_ms(s, NBD_TRANSFER_MS)) == 0) {
        rc = NOT_LENT;
    }
    nbd_journal_unmap(journal);
    return rc;
}

/* --- Sessions. --- */

WAITS static int serve(struct session *s)
{
    int rc = s->link.borrows ? lend(s) : NOT_LENT;

    return rc == NOT_LENT ? copy(s) : rc;
}

/* The client has sent DISC, and all its other requests are answered. */
static bool has_left(const struct session *s)
{
    struct slice next = text_slice(&s->backlog.requests);
    struct nbd_call call;

    if (s->copying)
        return s->leaving && s->count == 1;
    return s->backlog.replies.size == 0 && next.size >= nbd_request_bytes(&s->link.terms) &&
           nbd_request_parse(&s->link.terms, next.data, &call) == 0 && call.command == NBD_CMD_DISC;
}

/* A client's connections share the disk's epoch. One that a short-lived server never reached has missed no writer. */
static void share_epoch(const struct session *s)
{
    for (struct session *other = LIST_FIRST(s->all); other; other = LIST_NEXT(other, in_relay))
        if (other->link.epoch == s->link.epoch_before &&
            slice_equal(text_slice(&other->link.agreed), text_slice(&s->link.agreed)))
            other->link.epoch = s->link.epoch;
}

/* A guest waits for its node. Other clients can go to another proxy, and wait only for a reload, during which
 * the server's socket stays open. */
WAITS static bool resume(struct session *s)
{
    bool guest = s->link.hello.flags & NBD_HELLO_GUEST;

    if (has_left(s) || conn_hung_up(s->link.client.conn))
        return false;
    if (s->give_up_at && task_sleep(RETRY_MS * NS_PER_MS)) /* A request may be what ends each connection. */
        return false;
    if (!s->give_up_at)
        s->give_up_at = in_ms(s, HOLD_MS);
    for (uint32_t tries = 1; in_ms(s, 0) < s->give_up_at; tries++) {
        bool detoured = guest && tries == 1 && relay_link_detour(&s->link);
        int rc = detoured ? 0 : relay_link_resume(&s->link, s->give_up_at);

        if (rc == 0 && !guest)
            share_epoch(s);
        if (conn_hung_up(s->link.client.conn)) /* Its writes must not land on those of its successor. */
            return false;
        if (rc == 0 && s->count == 0 && s->backlog.requests.size == 0)
            s->give_up_at = 0;
        if (rc == 0)
            return true;
        if (rc == -E_GONE || rc == -E_FENCED || (!guest && (rc == -ECONNREFUSED || tries == CLIENT_TRIES))) {
            log_drop(&s->link, "resume", rc);
            return false;
        }
        if (task_sleep(RETRY_MS * NS_PER_MS))
            return false;
    }
    log_drop(&s->link, "resume", -ETIMEDOUT);
    return false;
}

WAITS static void run_session(void *session)
{
    struct session *s = session;

    s->task = task_self();
    TAILQ_INIT(&s->pending);
    TAILQ_INIT(&s->answered);
    task_group_init(&s->reader, s->link.env->sched);
    nbd_backlog_init(&s->backlog);
    int rc = relay_link_begin(&s->link);
    s->link.client.read = read_client;
    s->link.client.ctx = s;
    if (rc != -E_CLOSED) /* The client has aborted, or the node has logged its refusal. */
        log_drop(&s->link, "handshake", rc);
    bool open = rc == 0;
    LIST_INSERT_HEAD(s->all, s, in_relay);
    while (open)
        open = serve(s) == 0 && resume(s);
    LIST_REMOVE(s, in_relay);
    task_group_close(&s->reader);
    forget(s, &s->pending);
    free(s->partial);
    nbd_backlog_clear(&s->backlog);
    assert(s->count == 0 && s->bytes == 0);
    relay_link_done(&s->link);
    free(s);
}

void nbd_relay_run(struct env *env, struct conn *channel, const struct nbd_relay_options *options)
{
    struct task_group sessions;
    struct sessions all = LIST_HEAD_INITIALIZER(all);
    struct credit large, late;

    task_group_init(&sessions, env->sched);
    credit_init(&large, NBD_RELAYED_LARGE_BYTES, NBD_CONNECTIONS_MAX);
    credit_init(&late, LATE_BYTES, NBD_CONNECTIONS_MAX);
    for (;;) {
        struct relay_link link = {.env = env, .options = options};
        int rc = conn_take(channel, &link.hello, sizeof link.hello, &link.client.conn);

        if (rc == -EBADMSG)
            continue;
        if (rc)
            break;
        struct session *s = sessions.count < NBD_CONNECTIONS_MAX ? malloc(sizeof *s) : NULL;
        if (s)
            *s = (struct session){.link = link, .all = &all, .large = &large, .late = &late};
        if (!s || task_spawn(env->sched, &sessions, "relay.session", run_session, s)) {
            log_drop(&link, "accept", -E_LIMIT);
            conn_free(link.client.conn);
            free(s);
        }
    }
    task_group_wait(&sessions, TASK_FOREVER);
    task_group_close(&sessions);
}
