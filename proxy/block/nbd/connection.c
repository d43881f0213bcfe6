/* proxy/block/nbd/connection.c - the life of a connection: handshake, requests in, replies out.
 *
 *   first task:   handshake --> replies ----------------------------> end
 *   reader:                  '-> requests, until DISC, the end or a stop
 *   each request:                  '-> disk -> reply to the first task
 *
 * A client whose connection broke makes another one and asks again what got no answer. So that nothing old takes effect after that,
 * requests of the dead connection are cancelled, and the new one begins when those that it was too late for are through.
 *
 * Replies that are ready together leave together: whoever finishes only queues its reply, and the first task, which runs
 * after those that were runnable before it, sends what it finds by one call. */
#include <stdlib.h>

#include "base/budget.h"
#include "base/conn_pass.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/log.h"
#include "proxy/block/disk/missing.h"
#include "proxy/block/nbd/private.h"
#include "proxy/block/nbd/relay.h"

COUNTER(nbd_handshakes_failed, "NBD connections that ended before they used an export.");
COUNTER(nbd_dropped, "NBD connections that ended because of a protocol error, or took too long to send or to take bytes.");

enum {
    SAID_GOODBYE = 1,   /* Instead of a code. */
    LINGER_MS = 1000    /* For a client to take its last replies, after we stopped reading. */
};

static int64_t deadline_in(struct nbd_connection *c, uint32_t ms)
{
    return env_now(c->env) + ms * NS_PER_MS;
}

/* --- Handshake. --- */

WAITS static int send_text(struct nbd_connection *c, struct text *out, int64_t deadline)
{
    struct iovec iov = { out->data, out->size };
    int          rc = out->size ? conn_write(c->conn, &iov, 1, deadline) : 0;

    out->size = 0;
    return rc;
}

/* What a step needs of the world before the next one. */
WAITS static enum nbd_step follow(struct nbd_connection *c, enum nbd_step step, int64_t deadline, struct text *out)
{
    if (step == NBD_FIND)
        return nbd_answer_export(c, deadline, out);
    if (step == NBD_LIST) {
        nbd_answer_list(c, out);
        return NBD_MORE;
    }
    if (step != NBD_TLS)
        return step;
    if (c->client.relayed)   /* The relay does it, and connects again. */
        return NBD_END;
    /* What came after the option, in the open, may be a stranger's. */
    if (nbd_input_unread(&c->in).size > 0 || send_text(c, out, deadline) != 0 ||
        conn_start_tls(c->conn, c->server->options.tls, NULL, deadline) != 0)
        return NBD_END;
    nbd_handshake_secured(&c->shake);
    return NBD_MORE;
}

/* True: requests follow. */
WAITS static bool shake_hands(struct nbd_connection *c)
{
    struct text   out = { .limit = NBD_HANDSHAKE_OUT_MAX };
    int64_t       deadline = deadline_in(c, c->server->options.handshake_ms);
    enum nbd_step step = NBD_MORE;
    size_t        taken = 0;
    int           rc;

    nbd_handshake_greet(c->client.lends ? NBD_GREETING_BORROWS : 0, &out);
    do {
        rc = send_text(c, &out, deadline);
        if (rc == 0 && taken == 0)
            rc = nbd_input_need(&c->in, (uint32_t)nbd_input_unread(&c->in).size + 1, deadline);
        if (rc != 0)
            break;
        step = nbd_handshake_step(&c->shake, nbd_input_unread(&c->in), &taken, &out);
        nbd_input_take(&c->in, taken);
        step = follow(c, step, deadline, &out);
    } while (step == NBD_MORE && !out.failed);
    if (rc == 0)
        rc = send_text(c, &out, deadline);
    text_done(&out);
    c->resuming = false;
    return rc == 0 && step == NBD_GO;
}

/* --- Requests. --- */

/* Half of the memory is shared out: connections that were busy before others came hold more than their share. */
static uint64_t share_of(const struct nbd_connection *c)
{
    uint64_t share = budget_share(BUDGET_NBD) / 2 / (c->server->busy + (c->requests == 0));
    uint64_t most = c->loan ? (uint64_t)NBD_RELAYED_BYTES : NBD_SHARE_MAX;

    if (share < NBD_SHARE_MIN)
        return NBD_SHARE_MIN;
    return share < most ? share : most;
}

/* A relay resumes a client whose connection ended for any other reason. Returns 'rc'. */
static int blame_client(struct nbd_connection *c, int rc)
{
    if (c->loan && (rc == -E_SYNTAX || rc == -ETIMEDOUT))
        nbd_loan_drop(c->loan);
    return rc;
}

/* A time-out that is noticed late shows a stall of this process. The client may have done its part meanwhile. */
static int excuse_own_stall(const struct nbd_connection *c, int rc, int64_t deadline)
{
    enum { STALL_MS = 2000 };

    return c->loan && rc == -ETIMEDOUT && env_now(c->env) - deadline > STALL_MS * NS_PER_MS ? -E_CLOSED : rc;
}

/* With 'give' it does not wait for room. */
WAITS static int pool_room(struct nbd_server *server, struct fair_credit *pool, uint32_t bytes, bool give)
{
    struct task_visit visit;
    int               rc = 0;

    task_visit(&visit, server->large_env);
    if (give)
        fair_credit_give(pool, bytes);
    else
        rc = fair_credit_take(pool, bytes);
    task_visit_end(&visit);
    return rc;
}

/* The same for a request that makes a journal grow beyond what each connection may keep. */
WAITS static int journal_room(struct nbd_connection *c, uint32_t bytes, bool give)
{
    return c->loan && bytes > NBD_RELAYED_BYTES ? pool_room(c->server, &c->server->journals, bytes, give) : 0;
}

/* Waits until the journal has the whole payload. */
WAITS static int await_payload(struct nbd_connection *c, uint32_t payload)
{
    size_t  there = nbd_input_unread(&c->in).size;
    int64_t deadline = deadline_in(c, c->server->options.transfer_ms);

    if (!c->loan || payload <= there)
        return 0;
    return blame_client(c, excuse_own_stall(c, nbd_loan_read_ahead(c->loan, payload - there, deadline), deadline));
}

/* A lent connection never waits for its client while it holds room of server->large. The journal has the bytes meanwhile. */
WAITS static int take_large_room(struct nbd_connection *c, const struct nbd_call *call, uint32_t bytes)
{
    int rc = journal_room(c, bytes, false);

    if (rc != 0)
        return rc;
    rc = await_payload(c, call->payload);
    if (rc == 0) {
        c->server->large_waiting++;
        rc = pool_room(c->server, &c->server->large, bytes, false);
        c->server->large_waiting--;
    }
    if (rc != 0)
        journal_room(c, bytes, true);
    return rc;
}

/* A large read's reply must get into the journal at once. Behind another reply it would wait for the client. */
static bool goes_alone(const struct nbd_connection *c, const struct nbd_call *call)
{
    return c->loan && call->payload == 0;
}

static bool has_room(const struct nbd_connection *c, const struct nbd_call *call, uint32_t bytes, uint64_t share)
{
    if (c->exclusive)
        return false;
    if (bytes <= share)
        return c->bytes + bytes <= share;
    if (goes_alone(c, call))
        return c->requests == 0 && !c->sends_backlog;
    return !c->has_large;   /* One at a time, so that a disk that hangs does not take all of their room. */
}

/* Nobody reads the socket meanwhile, and a request may wait without end, so the client's end needs a look of its own. */
WAITS static int await_room(struct nbd_connection *c)
{
    int rc = waitq_wait(&c->room, deadline_in(c, c->server->options.transfer_ms));

    if (rc != -ETIMEDOUT)
        return rc;
    bool hung_up = c->loan ? nbd_loan_hung_up(c->loan) : conn_hung_up(c->conn);
    return hung_up ? blame_client(c, rc) : 0;
}

/* Waits until the connection may have another request that holds so many bytes. */
WAITS static int take_room(struct nbd_connection *c, const struct nbd_call *call, uint32_t bytes, bool *ret_large)
{
    uint64_t share = share_of(c);
    int      rc = 0;

    while (rc == 0 && !has_room(c, call, bytes, share)) {
        rc = await_room(c);
        share = share_of(c);
    }
    *ret_large = bytes > share;
    return rc == 0 && *ret_large ? take_large_room(c, call, bytes) : rc;
}

/* Frees the payload, or what was read. A large request then needs no room of server->large any more. */
WAITS static void drop_buffers(struct nbd_request *r)
{
    struct nbd_connection *c = r->connection;

    for (uint32_t i = 0; i < r->part_count; i++)
        buf_unref(r->parts[i].buf);
    r->part_count = 0;
    if (!r->pooled)
        return;
    r->pooled = false;
    pool_room(c->server, &c->server->large, r->held, true);
    c->exclusive = false;
    waitq_wake_all(&c->room);
}

WAITS static void give_room(struct nbd_connection *c, uint32_t bytes, bool large)
{
    if (large)
        journal_room(c, bytes, true);
    else
        c->bytes -= bytes;
    c->has_large = c->has_large && !large;
    if (--c->requests == 0)
        c->server->busy--;
    waitq_wake_all(&c->room);
}

static void count_room(struct nbd_request *r, uint32_t bytes, bool large)
{
    struct nbd_connection *c = r->connection;

    if (c->requests++ == 0)
        c->server->busy++;
    c->has_large = c->has_large || large;
    c->exclusive = c->exclusive || (large && goes_alone(c, &r->call));
    if (!large)
        c->bytes += bytes;
    r->held = bytes;
    r->large = r->pooled = large;
}

WAITS static int admit(struct nbd_request *r, uint32_t bytes)
{
    struct nbd_connection *c = r->connection;
    bool                   large;
    int                    rc = credit_take(&c->admission, 1, TASK_FOREVER);

    if (rc != 0)
        return rc;
    rc = take_room(c, &r->call, bytes, &large);
    if (rc == 0)
        count_room(r, bytes, large);
    credit_give(&c->admission, 1);
    return rc;
}

/* It holds no room yet. */
WAITS static int request_new(struct nbd_connection *c, const struct nbd_call *call, struct nbd_request **ret_r)
{
    int rc = 0;

    while (rc == 0 && c->requests + c->parked >= NBD_REQUESTS_MAX)
        rc = await_room(c);
    if (rc != 0)
        return rc;
    struct nbd_request *r = malloc(sizeof *r);
    if (!r)
        return -ENOMEM;
    /* The rest is written before it is read: 'pieces' and 'head' are not worth a memset() each time. */
    r->connection = c;
    r->next = NULL;
    r->call = *call;
    r->silent = false;
    r->failure = 0;
    r->started = env_now(c->env);
    r->parts = NULL;
    r->part_count = 0;
    arena_init(&r->arena, ARENA_LIMIT_DEFAULT);
    atomic_store_explicit(&c->served, c->served + 1, memory_order_relaxed);
    *ret_r = r;
    return 0;
}

WAITS static void request_free(struct nbd_request *r)
{
    drop_buffers(r);
    arena_done(&r->arena);
    give_room(r->connection, r->held, r->large);
    free(r);
}

void nbd_request_done(struct nbd_request *r)
{
    struct nbd_connection *c = r->connection;

    if (r->large && r->call.payload > 0)   /* The reply may have to wait for the client. */
        drop_buffers(r);
    if (c->done)
        c->done_last->next = r;
    else
        c->done = r;
    c->done_last = r;
    waitq_wake_all(&c->work);
}

/* A slow client gets more time only while its memory holds up nobody. */
static void renew_deadline(const struct nbd_request *r, int64_t *io_deadline)
{
    const struct nbd_server *server = r->connection->server;

    if (!r->pooled || server->large_waiting == 0)
        *io_deadline = deadline_in(r->connection, server->options.transfer_ms);
}

/* The time-out begins anew if a step has arrived within it. */
WAITS static int read_patiently(struct nbd_request *r, uint8_t *to, size_t size, int64_t *io_deadline)
{
    enum { STEP_BYTES = 64 * 1024 };

    for (size_t filled;; to += filled, size -= filled) {
        renew_deadline(r, io_deadline);
        int rc = nbd_input_fill(&r->connection->in, to, size, *io_deadline, &filled);
        if (rc != -ETIMEDOUT || filled < STEP_BYTES)
            return rc;
    }
}

/* A long payload goes straight into buffers of its own, as blobs like them. */
WAITS static int receive_long(struct nbd_request *r, int64_t *io_deadline)
{
    uint32_t left = r->call.payload;

    r->parts = arena_array(&r->arena, struct buf_part, (left + NBD_PAYLOAD_BYTES - 1) / NBD_PAYLOAD_BYTES);
    if (!r->parts)
        return -ENOMEM;
    while (left > 0) {
        uint32_t    size = left < NBD_PAYLOAD_BYTES ? left : NBD_PAYLOAD_BYTES;
        struct buf *buf = buf_new(size);
        if (!buf)
            return -ENOMEM;
        r->parts[r->part_count++] = (struct buf_part) { .buf = buf, .size = size };
        int rc = read_patiently(r, buf->data, size, io_deadline);
        if (rc == 0 && r->large && r->connection->loan)   /* Copying from the journal never waits. */
            rc = task_yield();
        if (rc != 0)
            return rc;
        left -= size;
    }
    return 0;
}

WAITS static int receive(struct nbd_request *r, int64_t *io_deadline)
{
    struct nbd_connection *c = r->connection;

    if (r->call.payload == 0)
        return 0;
    if (r->call.payload > NBD_INPUT_NEED_MAX)
        return receive_long(r, io_deadline);
    int rc = nbd_input_lend(&c->in, r->call.payload, *io_deadline, &r->part);
    if (rc == 0) {
        r->parts = &r->part;
        r->part_count = 1;
    }
    return rc;
}

WAITS static void begin(struct nbd_connection *c, struct nbd_request *r)
{
    /* A flush has nothing to do, and to fetch ahead is not waited for. */
    if (r->call.command == NBD_CMD_FLUSH || r->call.command == NBD_CMD_CACHE ||
        task_spawn(c->env->sched, &c->group, "nbd.request", nbd_request_run, r) != 0)
        nbd_request_run(r);
}

/* A late export is opened as soon as its turn has come: by the time of the first request, nobody may be able to tell whose turn it is. */
WAITS static int await_request(struct nbd_connection *c, uint32_t size)
{
    enum { LOOK_MS = 250 };

    while (!c->disk) {
        int rc = nbd_input_await(&c->in, size, deadline_in(c, LOOK_MS));
        if (rc != -ETIMEDOUT)
            return rc;
        if ((rc = nbd_open_if_due(c)) != 0)
            return rc;
    }
    return nbd_input_await(&c->in, size, TASK_FOREVER);
}

/* A client may be idle for ever, but not after a request's first byte. */
WAITS static int await_head(struct nbd_connection *c, uint32_t size)
{
    int rc = await_request(c, size);

    if (rc != 0 || nbd_input_unread(&c->in).size >= size)
        return rc;
    int64_t deadline = deadline_in(c, c->server->options.transfer_ms);
    return blame_client(c, excuse_own_stall(c, nbd_input_need(&c->in, size, deadline), deadline));
}

static uint32_t held_by(const struct nbd_connection *c, const struct nbd_call *call, enum nbd_error error)
{
    if (error != NBD_OK)
        return c->loan ? call->payload : 0;   /* A journal also keeps a payload that is skipped. */
    return call->command == NBD_CMD_READ ? (uint32_t)call->size : call->payload;
}

/* --- Missing blocks. A backup may be away for days, so a request takes its room only when the disk has them. --- */

static struct disk_access access_of(const struct nbd_call *call)
{
    bool writes = call->command == NBD_CMD_WRITE || call->command == NBD_CMD_TRIM || call->command == NBD_CMD_WRITE_ZEROES;

    return (struct disk_access) { call->offset, writes || call->command == NBD_CMD_READ ? call->size : 0, writes };
}

WAITS static void fetch_missing(void *request)
{
    struct nbd_request      *r = request;
    const struct disk_access access = access_of(&r->call);

    r->failure = disk_fetch_blocks(r->connection->disk, &access, NULL);
    waitq_wake_all(&r->connection->room);
}

/* For a write, whose payload stays in the socket meanwhile, and for others past NBD_PARKED_MAX. The fetch has a task, so that the reader notices a hang-up. */
WAITS static int await_missing(struct nbd_request *r)
{
    enum { FETCHING = 1 };
    struct nbd_connection *c = r->connection;
    struct task_group      fetcher;

    task_group_init(&fetcher, c->env->sched);
    r->failure = FETCHING;
    int rc = task_spawn(c->env->sched, &fetcher, "nbd.fetch", fetch_missing, r);
    while (rc == 0 && r->failure == FETCHING)
        rc = await_room(c);
    task_group_close(&fetcher);
    return rc;
}

WAITS static void parked_run(void *request)
{
    struct nbd_request    *r = request;
    struct nbd_connection *c = r->connection;

    fetch_missing(r);
    if (r->failure == -ECANCELED || admit(r, r->failure ? 0 : held_by(c, &r->call, NBD_OK)) != 0) {
        r->failure = -ECANCELED;   /* It gets no reply, so it needs no turn. */
        count_room(r, 0, false);
    }
    c->parked--;
    c->server->parked--;
    waitq_wake_all(&c->room);
    nbd_request_run(r);
}

/* For a request without a payload. Later ones pass it. Takes 'r'. */
WAITS static int park(struct nbd_request *r, uint32_t head_bytes)
{
    struct nbd_connection *c = r->connection;
    int                    rc = c->loan ? nbd_loan_note(c->loan, head_bytes, &r->entry) : 0;

    if (rc != 0) {
        free(r);
        return rc;
    }
    c->parked++;
    c->server->parked++;
    assert(c->requests + c->parked <= NBD_REQUESTS_MAX);
    if (task_spawn(c->env->sched, &c->group, "nbd.parked", parked_run, r) != 0)
        parked_run(r);
    return 0;
}

/* --- The reader. --- */

WAITS static int next_request(struct nbd_connection *c)
{
    const struct nbd_terms *terms = &c->shake.terms;
    struct nbd_call         call;
    struct nbd_request     *r;
    uint32_t                size = (uint32_t)nbd_request_bytes(terms);

    task_set_class(FLOW_INTERACTIVE);
    int rc = await_head(c, size);
    if (rc == 0)
        rc = blame_client(c, nbd_request_parse(terms, nbd_input_unread(&c->in).data, &call));
    if (rc != 0)
        return rc;
    nbd_input_take(&c->in, size);
    if (call.command == NBD_CMD_DISC)
        return SAID_GOODBYE;
    if (!c->disk && call.command != NBD_CMD_FLUSH && (rc = nbd_open_late(c)) != 0)
        return rc;
    enum nbd_error error = nbd_request_check(terms, &call, c->disk ? disk_size(c->disk) : 0);
    task_set_flow(flow_of_request(task_flow(), held_by(c, &call, error)));
    rc = request_new(c, &call, &r);
    if (rc != 0)
        return rc;
    const struct disk_access access = access_of(&call);
    bool                     lacks = error == NBD_OK && access.size > 0 && disk_lacks_blocks(c->disk, &access);
    if (lacks && call.payload == 0 && c->server->parked < NBD_PARKED_MAX)
        return park(r, size);
    rc = lacks ? await_missing(r) : 0;
    if (rc == 0)
        rc = admit(r, held_by(c, &call, error));
    if (rc != 0) {
        free(r);
        return rc;
    }
    int64_t deadline = deadline_in(c, c->server->options.transfer_ms);
    rc = error == NBD_OK ? receive(r, &deadline) : nbd_input_skip(&c->in, call.payload, deadline);
    rc = excuse_own_stall(c, rc, deadline);
    if (rc == 0 && c->loan)
        rc = nbd_loan_note(c->loan, (uint64_t)size + call.payload, &r->entry);
    if (rc != 0) {
        request_free(r);
        return blame_client(c, rc);
    }
    if (error != NBD_OK) {
        nbd_reply_error(r, error);
        nbd_request_done(r);
        return 0;
    }
    begin(c, r);
    return 0;
}

static void count_as_leaving(struct nbd_connection *c)
{
    c->shared->leaving += !c->leaving;
    c->leaving = true;
}

WAITS static void reader_run(void *arg)
{
    struct nbd_connection *c = arg;
    int                    rc = 0;

    c->reader = task_self();
    while (rc == 0 && !c->server->stopping && !c->broken && !c->ending)
        rc = next_request(c);
    if (rc < 0 && rc != -ECANCELED)
        c->gone = true;
    if (c->gone)
        task_group_cancel(&c->group);   /* A disk ends what it cannot take back. */
    if (rc == -E_SYNTAX || rc == -ETIMEDOUT || rc == -ENOMEM) {
        counter_inc(nbd_dropped);
        log_info("nbd.dropped", "peer=%s why=%s", c->client.peer, error_name(rc));
    }
    c->reader = NULL;
    c->reading = false;
    count_as_leaving(c);
    waitq_wake_all(&c->work);
}

/* --- Replies. --- */

WAITS static void forget_replies(struct nbd_connection *c, uint32_t count)
{
    while (c->done && count-- > 0) {
        struct nbd_request *r = c->done;
        c->done = r->next;
        request_free(r);
    }
}

void nbd_connection_cut(struct nbd_connection *c)
{
    if (c->loan)
        nbd_loan_cut(c->loan);   /* The end of 'conn' would tell the relay that nothing uses the socket any more. */
    else
        conn_shutdown(c->conn);
}

static void break_off(struct nbd_connection *c, int rc)
{
    if (blame_client(c, rc) == -ETIMEDOUT) {
        counter_inc(nbd_dropped);
        log_info("nbd.dropped", "peer=%s why=%s during=reply", c->client.peer, error_name(rc));
    }
    c->broken = c->gone = true;
    nbd_connection_cut(c);
    if (c->reader)
        task_cancel(c->reader);   /* It may wait for room, and not for the socket. It cancels the requests. */
}

WAITS static int send_lent(struct nbd_connection *c, uint32_t replies, int64_t deadline)
{
    int rc = 0;

    for (struct nbd_request *r = c->done; replies > 0 && rc == 0; r = r->next, replies--) {
        rc = nbd_loan_add_reply(c->loan, r->entry, r->reply, r->reply_count);
        drop_buffers(r);
    }
    return rc ? rc : nbd_loan_send(c->loan, deadline);
}

/* One that is too long to go with others. */
WAITS static int send_alone(struct nbd_connection *c, const struct nbd_request *r, int64_t deadline)
{
    enum { REPLY_STEP_BYTES = 2 * 1024 * 1024 };
    int rc = 0;

    for (uint32_t at = 0, n; at < r->reply_count && rc == 0; at += n) {
        size_t bytes = 0;

        for (n = 0; at + n < r->reply_count && n < NBD_GATHER_PIECES && bytes < REPLY_STEP_BYTES; n++)
            bytes += r->reply[at + n].iov_len;
        renew_deadline(r, &deadline);
        rc = conn_write(c->conn, r->reply + at, (int)n, deadline);
    }
    return rc;
}

/* As many replies as go into one call. Others may join the queue meanwhile. */
WAITS static void send_replies(struct nbd_connection *c)
{
    struct iovec        iov[NBD_GATHER_PIECES];
    uint32_t            replies = 0, count = 0;
    size_t              bytes = 0;
    int                 rc;

    for (struct nbd_request *r = c->done; r && !r->silent; r = r->next) {
        if (count + r->reply_count > NBD_GATHER_PIECES || bytes + r->reply_bytes > NBD_GATHER_BYTES)
            break;
        memcpy(iov + count, r->reply, r->reply_count * sizeof *iov);
        count += r->reply_count;
        bytes += r->reply_bytes;
        replies++;
    }
    int64_t deadline = deadline_in(c, c->server->options.transfer_ms);
    replies = replies > 0 ? replies : 1;
    if (c->done->silent)
        rc = -ECANCELED;
    else if (c->loan)
        rc = send_lent(c, replies, deadline);
    else if (count > 0)
        rc = conn_write(c->conn, iov, (int)count, deadline);
    else
        rc = send_alone(c, c->done, deadline);
    if (rc != 0)
        break_off(c, excuse_own_stall(c, rc, deadline));
    else
        forget_replies(c, replies);
}

/* --- Loans. --- */

/* Without its relay the client would not survive a restart. It connects again, and gets a new one. */
WAITS static void watch_relay(void *arg)
{
    struct nbd_connection *c = arg;

    if (nbd_loan_watch(c->loan) != -ECANCELED)
        break_off(c, -E_CLOSED);
}

/* False: the relay is gone. */
WAITS static bool borrow(struct nbd_connection *c)
{
    if (c->client.lends && nbd_loan_take(c->env, c->conn, deadline_in(c, c->server->options.handshake_ms), &c->loan) != 0)
        return false;
    c->in.read = c->loan ? nbd_loan_read : NULL;
    c->in.ctx = c->loan;
    return true;
}

WAITS static void begin_loan(struct nbd_connection *c)
{
    int     rc = task_spawn(c->env->sched, &c->group, "nbd.loan", watch_relay, c);
    int64_t deadline = deadline_in(c, c->server->options.transfer_ms);

    c->sends_backlog = true;
    if (rc == 0)
        rc = nbd_loan_send(c->loan, deadline);
    c->sends_backlog = false;
    waitq_wake_all(&c->room);
    if (rc != 0)
        break_off(c, excuse_own_stall(c, rc, deadline));
}

/* --- Life. --- */

/* After the last request, those that make no progress are cancelled. They would keep the disk open, and new connections out. */
WAITS static int await_reply(struct nbd_connection *c)
{
    int rc = waitq_wait(&c->work, c->reading ? TASK_FOREVER : deadline_in(c, c->server->options.transfer_ms));

    if (rc != -ETIMEDOUT)
        return rc;
    c->gone = true;
    task_group_cancel(&c->group);
    return 0;
}

WAITS static void serve(struct nbd_connection *c)
{
    int rc = 0;

    task_group_init(&c->group, c->env->sched);
    credit_init(&c->admission, 1, NBD_REQUESTS_MAX);
    c->reading = task_spawn(c->env->sched, &c->group, "nbd.reader", reader_run, c) == 0;
    if (c->loan)
        begin_loan(c);
    while (rc == 0 && (c->reading || c->requests + c->parked > 0)) {
        if (!c->done)
            rc = await_reply(c);
        else if (c->broken)
            forget_replies(c, UINT32_MAX);
        else
            send_replies(c);
    }
    task_group_close(&c->group);   /* No request is left, unless this task was cancelled. */
    forget_replies(c, UINT32_MAX);
    c->in.read = NULL;
    c->loan = nbd_loan_free(c->loan);
    if (c->leaving && --c->shared->leaving == 0)
        waitq_wake_all(&c->shared->settled);
}

/* After a stop the client may still be sending; closing with its bytes unread could destroy replies on their way. */
WAITS static void linger(struct nbd_connection *c)
{
    int64_t deadline = deadline_in(c, LINGER_MS);

    conn_end(c->conn);
    while (nbd_input_skip(&c->in, NBD_INPUT_BYTES, deadline) == 0) { }
}

void nbd_connection_run(void *connection)
{
    struct nbd_connection    *c = connection;
    const struct nbd_options *options = &c->server->options;
    const char               *peer = c->client.peer;

    c->task = task_self();
    if (options->divert && !c->client.relayed && c->client.way != NBD_BY_HOST && options->divert(options->ctx, &c->client)) {
        nbd_connection_free(c);
        return;
    }
    if (!shake_hands(c)) {
        counter_add(nbd_handshakes_failed, !c->client.relayed || c->shake.option != NBD_OPT_STARTTLS);
    } else if (!c->server->stopping && borrow(c)) {
        char name[NBD_EXPORT_NAME_MAX + 1];
        nbd_logged_name(c, name);
        log_info("nbd.opened", "peer=%s export=\"%s\" read_only=%d tls=%d lent=%d", peer, name,
                 (c->shake.terms.flags & NBD_READ_ONLY) != 0, conn_is_tls(c->conn) || c->client.secured, c->loan != NULL);
        serve(c);
        log_info("nbd.closed", "peer=%s export=\"%s\" requests=%llu", peer, name, (unsigned long long)c->served);
    }
    if (c->broken)
        conn_shutdown(c->conn);   /* The relay takes its socket back now, not after the disk has closed. */
    else
        linger(c);
    nbd_close_export(c);
    nbd_connection_return(c);
    nbd_connection_free(c);
}

void nbd_connection_end(struct nbd_connection *c)
{
    if (c->reader) {
        count_as_leaving(c);   /* At once: the reader may be on another loop, and a successor must wait for its requests. */
        task_cancel(c->reader);
    } else if (!c->shared) {
        conn_shutdown(c->conn);   /* It shakes hands still, or lingers. */
    }
}
