/* control/etcd_http.c - calls to the members of an etcd cluster over HTTP/1.1.
 *
 * Any member serves any call, so one that does not answer is left for the next. What changes something is sent to another member only
 * if it never left for the first: whether it ran there is for marker.c to find out. */
#include "control/etcd.h"

#include <stdlib.h>

#include "base/json.h"
#include "base/log.h"

enum { READ_BYTES = 16 * 1024 };

/* --- Errors. --- */

int etcd_error(const json_t *answer)
{
    const json_t *error = json_object_get(answer, "error");     /* Of a stream: an object. */
    const json_t *from = json_is_object(error) ? error : answer;
    const json_t *code = json_object_get(from, json_is_object(error) ? "grpc_code" : "code");
    const char   *text = json_string_value(json_object_get(from, "message"));

    if (!text)
        text = "";
    switch (json_integer_value(code)) {
    case 3:    /* INVALID_ARGUMENT */
        return strstr(text, "too large") || strstr(text, "too many") ? -E_LIMIT : -EINVAL;
    case 5:    /* NOT_FOUND: a lease. */
        return -ENOENT;
    case 7:    /* PERMISSION_DENIED */
    case 16:   /* UNAUTHENTICATED */
        return -E_FORBIDDEN;
    case 8:    /* RESOURCE_EXHAUSTED */
        return strstr(text, "space exceeded") ? -ENOSPC : strstr(text, "larger than max") ? -E_LIMIT : -E_OVERLOAD;
    case 9:    /* FAILED_PRECONDITION: of changes of members. */
        return -E_CONFLICT;
    case 11:   /* OUT_OF_RANGE: a revision. */
        return -E_COMPACTED;
    default:
        return strstr(text, "unhealthy cluster") ? -E_CONFLICT : -E_UNAVAILABLE;   /* Likewise. */
    }
}

/* --- Connections. --- */

static void etcd_begin(struct etcd *e, struct etcd_busy *busy, uint32_t member, bool pinned)
{
    *busy = (struct etcd_busy) { .next = e->busy, .at = &e->busy, .member = member, .began = env_now(e->base.env), .term = e->term, .pinned = pinned };
    if (e->busy)
        e->busy->at = &busy->next;
    e->busy = busy;
}

static void etcd_end(struct etcd_busy *busy)
{
    *busy->at = busy->next;
    if (busy->next)
        busy->next->at = busy->at;
}

void etcd_interrupt(struct etcd_busy *busy)
{
    if (busy->conn)
        conn_shutdown(busy->conn);
    else if (busy->dialling)
        task_group_cancel(busy->dialling);
    else if (busy->queued)
        waitq_wake_all(busy->queued);
    busy->queued = NULL;
}

struct dial {
    struct etcd *etcd;
    uint32_t     member;
    struct conn *conn;
    int          rc;
};

WAITS static void dial_task(void *arg)
{
    struct dial           *d = arg;
    struct etcd           *e = d->etcd;
    const struct http_url *url = &e->member[d->member].url;
    int64_t                deadline = env_now(e->base.env) + ETCD_TRY_MS * NS_PER_MS;

    d->rc = http_connect(e->base.env, url->address, url->tls ? e->tls : NULL, url->host, deadline, &d->conn);
}

/* In a task of its own, which can be cancelled without the caller. */
WAITS static int dial(struct etcd *e, uint32_t member, bool pinned, struct conn **ret_conn)
{
    struct dial       d = { .etcd = e, .member = member, .rc = -ECANCELED };
    struct task_group group;
    struct etcd_busy  busy;

    task_group_init(&group, e->base.env->sched);
    int rc = task_spawn(e->base.env->sched, &group, "etcd.dial", dial_task, &d);
    if (rc)
        return rc;
    etcd_begin(e, &busy, member, pinned);
    busy.dialling = &group;
    e->member[member].dials++;
    (void)task_group_wait(&group, TASK_FOREVER);
    bool interrupted = group.cancelled;
    task_group_close(&group);
    e->member[member].dials--;
    waitq_wake_all(&e->member[member].freed);
    etcd_end(&busy);
    rc = task_cancelled() ? -ECANCELED : interrupted || e->base.closing ? -E_UNAVAILABLE : d.rc;
    if (rc == 0)
        *ret_conn = d.conn;
    else if (d.rc == 0)
        conn_free(d.conn);
    return rc;
}

/* NULL: there is none. */
static struct conn *take_idle(struct etcd *e, uint32_t member)
{
    for (uint32_t i = e->idles; i-- > 0;) {
        if (e->idle[i].member != member)
            continue;
        struct conn *conn = e->idle[i].conn;
        e->idle[i] = e->idle[--e->idles];
        if (!conn_peer_closed(conn))
            return conn;
        conn_free(conn);
    }
    return NULL;
}

/* A handshake costs a member as much as many calls. If all that pile up during an election began one, they would time out behind each other. */
WAITS static int take_connection(struct etcd *e, uint32_t member, bool pinned, struct conn **ret_conn)
{
    struct etcd_member *m = &e->member[member];
    struct etcd_busy    busy;
    int                 rc = 0;

    etcd_begin(e, &busy, member, pinned);
    busy.queued = &m->freed;
    while (rc == 0 && (*ret_conn = take_idle(e, member)) == NULL && !pinned && m->dials >= ETCD_DIALS_MAX) {
        rc = waitq_wait(&m->freed, busy.began + ETCD_TRY_MS * NS_PER_MS);
        if (rc == 0 && !busy.queued)
            rc = -E_UNAVAILABLE;
    }
    etcd_end(&busy);
    return rc || *ret_conn ? rc : dial(e, member, pinned, ret_conn);
}

int etcd_connect(struct etcd *e, uint32_t member, struct conn **ret_conn)
{
    return take_connection(e, member, false, ret_conn);
}

static void keep_connection(struct etcd *e, uint32_t member, struct conn *conn)
{
    for (uint32_t i = 0; i < e->idles && e->idles == ETCD_IDLE_MAX; i++) {   /* Those to a member that was left must not fill the pool. */
        if (e->idle[i].member != e->preferred) {
            conn_free(e->idle[i].conn);
            e->idle[i] = e->idle[--e->idles];
        }
    }
    if (e->idles == ETCD_IDLE_MAX || e->base.closing) {
        conn_free(conn);
        return;
    }
    e->idle[e->idles].member = member;
    e->idle[e->idles++].conn = conn;
    waitq_wake_all(&e->member[member].freed);
}

int etcd_send(struct etcd *e, struct conn *conn, uint32_t member, const char *path, struct slice body, int64_t deadline)
{
    struct http_call call = { "POST", path, e->member[member].url.authority, "Content-Type: application/json\r\n", body, 0 };

    return http_send(conn, &call, deadline);
}

/* --- Calls. --- */

/* One try with one member. '*ret_sent': it may have run there. -E_STALE: not the member's fault; the leader changed, or the time
 * went on waiting for a connection. */
WAITS static int exchange(struct etcd *e, uint32_t member, bool pinned, const char *path, struct slice body, int64_t deadline, json_t **ret_answer,
                          bool *ret_sent)
{
    struct http_answer answer;
    struct etcd_busy   busy;
    struct arena       arena;
    struct conn       *conn = NULL;
    int                rc = take_connection(e, member, pinned, &conn);

    if (rc)
        return rc;
    if (env_now(e->base.env) >= deadline) {   /* The next try can use it. */
        keep_connection(e, member, conn);
        return pinned ? -ETIMEDOUT : -E_STALE;
    }
    arena_init(&arena, 4 * (size_t)ETCD_ANSWER_MAX);
    uint8_t *buffer = arena_alloc(&arena, READ_BYTES);
    rc = buffer ? 0 : -ENOMEM;
    http_answer_begin(&answer, &arena, ETCD_ANSWER_MAX);
    etcd_begin(e, &busy, member, pinned);
    busy.conn = conn;
    if (rc == 0) {
        *ret_sent = true;
        rc = etcd_send(e, conn, member, path, body, deadline);
    }
    if (rc == 0)
        rc = http_receive(conn, &answer, buffer, READ_BYTES, deadline);
    etcd_end(&busy);
    if (rc && rc != -ECANCELED && busy.orphaned)
        rc = -E_STALE;
    if (rc == 0 && answer.keep)
        keep_connection(e, member, conn);
    else
        conn_free(conn);
    json_t *json = NULL;
    if (rc == 0)
        rc = json_parse(slice_of(answer.body, answer.size), ETCD_ANSWER_MAX, &json, NULL);
    if (rc == 0 && answer.status != 200) {
        rc = etcd_error(json);
        json_decref(json);
    } else if (rc == 0) {
        *ret_answer = json;
        if (slice_starts(slice_str(path), SLICE("/v3/kv/"))) {
            uint64_t revision = etcd_number(json_object_get(json, "header"), "revision");

            e->term = etcd_number(json_object_get(json, "header"), "raft_term");
            if (!e->feed.start)
                e->feed.start = revision;
            if (e->newest < revision)
                e->newest = revision;
            if (e->newest_at < busy.began)
                e->newest_at = busy.began;
        }
    }
    arena_done(&arena);
    return rc;
}

/* Is this what another member, or a later try, may do better? */
static bool transient(int rc)
{
    switch (-rc) {
    case E_COMPACTED:
    case E_CONFLICT:
    case E_FORBIDDEN:
    case E_LIMIT:
    case ECANCELED:
    case EINVAL:
    case ENOENT:
    case ENOMEM:
    case ENOSPC:
        return false;
    default:
        return rc != 0;
    }
}

/* For the log: when a member falls silent, and when it is back. */
static void note(struct etcd *e, uint32_t member, int rc)
{
    struct etcd_member *m = &e->member[member];
    bool                silent = transient(rc) && rc != -E_OVERLOAD;

    if (!silent && rc != -ECANCELED) {
        m->heard = env_now(e->base.env);
        m->unanswered = 0;
    }
    if (silent == m->silent || rc == -ECANCELED || e->base.closing)
        return;
    m->silent = silent;
    if (!silent && e->members == 1)   /* Its machine may have restarted, which a watch that only reads would not notice. */
        etcd_watch_leave(e, member);
    log_write(silent ? LOG_WARN : LOG_INFO, "control.etcd", "member=%s answers=%s reason=%s", m->text, silent ? "no" : "yes", rc ? error_name(rc) : "-");
}

int etcd_read_any(struct etcd *e, uint32_t member)
{
    struct slice body = SLICE("{\"key\":\"LQ==\",\"count_only\":true}");   /* Any key. */
    int64_t      now = env_now(e->base.env);
    json_t      *answer = NULL;
    bool         sent;

    int rc = exchange(e, member, true, "/v3/kv/range", body, now + ETCD_TRY_MS * NS_PER_MS, &answer, &sent);
    json_decref(answer);
    return rc;
}

bool etcd_probe(struct etcd *e, uint32_t member)
{
    int rc = etcd_read_any(e, member);

    note(e, member, rc);
    return !transient(rc);
}

bool etcd_alive(struct etcd *e, uint32_t member)
{
    int64_t heard = e->member[member].heard;

    return (heard && env_now(e->base.env) - heard < ETCD_QUIET_MS * NS_PER_MS) || etcd_probe(e, member);
}

void etcd_leave(struct etcd *e, uint32_t member, uint32_t other, int why)
{
    note(e, member, why);
    if (e->preferred == member)
        e->preferred = other;
    for (struct etcd_busy *b = e->busy; b; b = b->next)
        if (b->member == member && !b->pinned)
            etcd_interrupt(b);
    etcd_watch_leave(e, member);
}

void etcd_return(struct etcd *e, uint32_t member)
{
    note(e, member, 0);
    e->preferred = member;
    for (uint32_t i = 0; i < e->members; i++)
        if (i != member)
            etcd_watch_leave(e, i);
}

uint32_t etcd_next_member(const struct etcd *e, uint32_t failed)
{
    return e->preferred != failed && !e->member[e->preferred].silent ? e->preferred : (failed + 1) % e->members;
}

/* Only its kernel is asked: during an election a sound member answers no call either. */
void etcd_recheck(struct control *control)
{
    struct etcd *e = (struct etcd *)control;

    for (uint32_t member = 0; member < e->members && e->members > 1 && !control->closing; member++) {
        const struct http_url *url = &e->member[member].url;
        struct conn           *conn = NULL;
        int rc = http_connect(control->env, url->address, NULL, url->host, env_now(control->env) + ETCD_RECHECK_MS * NS_PER_MS, &conn);
        if (rc == 0)
            conn_free(conn);
        if (transient(rc))
            etcd_leave(e, member, (member + 1) % e->members, rc);
    }
}

int etcd_call_member(struct etcd *e, uint32_t member, const char *path, struct slice body, int64_t deadline, json_t **ret_answer)
{
    bool sent;

    return exchange(e, member, true, path, body, deadline, ret_answer, &sent);
}

WAITS static int call(struct etcd *e, const char *path, const struct text *body, bool once, uint32_t ms, json_t **ret_answer, bool *ret_repeated)
{
    int64_t  deadline = env_now(e->base.env) + ms * NS_PER_MS;
    uint32_t member = e->preferred;

    if (body->failed)
        return -E_LIMIT;
    etcd_monitor_start(e);
    for (uint32_t tries = 1;; tries++) {
        int64_t now = env_now(e->base.env), soon = now + ETCD_TRY_MS * NS_PER_MS;
        bool    sent = false;
        int     rc = exchange(e, member, false, path, text_slice(body), once || soon > deadline ? deadline : soon, ret_answer, &sent);
        bool    blameless = rc == -E_STALE;
        if (!blameless)
            note(e, member, rc);
        if (!transient(rc)) {
            if (rc != -ECANCELED && now > e->home.returned)   /* An older try would undo the return. */
                e->preferred = member;
            return rc == -ECANCELED && sent && once ? -E_UNSURE : rc;
        }
        *ret_repeated |= sent;
        if (e->preferred == member && !blameless)
            e->preferred = (member + 1) % e->members;
        if (sent && once && rc != -E_OVERLOAD)
            return -E_UNSURE;
        if (e->base.closing)
            return -E_CLOSED;
        if (env_now(e->base.env) + ETCD_RETRY_MS * NS_PER_MS >= deadline)
            return rc == -E_OVERLOAD ? rc : -E_UNAVAILABLE;
        member = blameless ? e->preferred : etcd_next_member(e, member);
        if (tries % e->members == 0 && (rc = task_sleep(ETCD_RETRY_MS * NS_PER_MS)) != 0)
            return rc;
    }
}

int etcd_call(struct etcd *e, const char *path, const struct text *body, json_t **ret_answer, bool *ret_repeated)
{
    bool repeated = false;
    int  rc = call(e, path, body, false, CONTROL_CALL_MS, ret_answer, &repeated);

    if (ret_repeated)
        *ret_repeated = repeated;
    return rc;
}

int etcd_call_once(struct etcd *e, const struct text *body, uint32_t patience_ms, json_t **ret_answer)
{
    bool repeated = false;

    return call(e, "/v3/kv/txn", body, true, patience_ms, ret_answer, &repeated);
}
