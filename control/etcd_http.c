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

static void etcd_begin(struct etcd *e, struct etcd_busy *busy, struct conn *conn)
{
    *busy = (struct etcd_busy) { .next = e->busy, .at = &e->busy, .conn = conn };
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

int etcd_connect(struct etcd *e, uint32_t member, struct conn **ret_conn)
{
    const struct http_url *url = &e->member[member].url;
    int64_t                deadline = env_now(e->base.env) + ETCD_TRY_MS * NS_PER_MS;

    return http_connect(e->base.env, url->address, url->tls ? e->tls : NULL, url->host, deadline, ret_conn);
}

WAITS static int take_connection(struct etcd *e, uint32_t member, struct conn **ret_conn)
{
    for (uint32_t i = e->idles; i-- > 0;) {
        if (e->idle[i].member != member)
            continue;
        struct conn *conn = e->idle[i].conn;
        e->idle[i] = e->idle[--e->idles];
        if (!conn_peer_closed(conn)) {
            *ret_conn = conn;
            return 0;
        }
        conn_free(conn);
    }
    return etcd_connect(e, member, ret_conn);
}

static void keep_connection(struct etcd *e, uint32_t member, struct conn *conn)
{
    if (e->idles == ETCD_IDLE_MAX || e->base.closing) {
        conn_free(conn);
        return;
    }
    e->idle[e->idles].member = member;
    e->idle[e->idles++].conn = conn;
}

int etcd_send(struct etcd *e, struct conn *conn, uint32_t member, const char *path, struct slice body, int64_t deadline)
{
    struct http_call call = { "POST", path, e->member[member].url.authority, "Content-Type: application/json\r\n", body, 0 };

    return http_send(conn, &call, deadline);
}

/* --- Calls. --- */

/* One try with one member. '*ret_sent': it may have run there. */
WAITS static int exchange(struct etcd *e, uint32_t member, const char *path, struct slice body, int64_t deadline, json_t **ret_answer, bool *ret_sent)
{
    struct http_answer answer;
    struct etcd_busy   busy;
    struct arena       arena;
    struct conn       *conn;
    int                rc = take_connection(e, member, &conn);

    if (rc)
        return rc;
    arena_init(&arena, 4 * (size_t)ETCD_ANSWER_MAX);
    uint8_t *buffer = arena_alloc(&arena, READ_BYTES);
    rc = buffer ? 0 : -ENOMEM;
    http_answer_begin(&answer, &arena, ETCD_ANSWER_MAX);
    etcd_begin(e, &busy, conn);
    busy.member = member;
    if (rc == 0) {
        *ret_sent = true;
        rc = etcd_send(e, conn, member, path, body, deadline);
    }
    if (rc == 0)
        rc = http_receive(conn, &answer, buffer, READ_BYTES, deadline);
    etcd_end(&busy);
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

    if (!silent)
        m->heard = env_now(e->base.env);
    if (silent == m->silent || rc == -ECANCELED || e->base.closing)
        return;
    m->silent = silent;
    log_write(silent ? LOG_WARN : LOG_INFO, "control.etcd", "member=%s answers=%s reason=%s", m->text, silent ? "no" : "yes", rc ? error_name(rc) : "-");
}

bool etcd_alive(struct etcd *e, uint32_t member)
{
    struct slice body = SLICE("{\"key\":\"LQ==\",\"count_only\":true}");   /* Any key. */
    int64_t      now = env_now(e->base.env);
    json_t      *answer = NULL;
    bool         sent;

    if (e->member[member].heard && now - e->member[member].heard < ETCD_QUIET_MS * NS_PER_MS)
        return true;
    int rc = exchange(e, member, "/v3/kv/range", body, now + ETCD_TRY_MS * NS_PER_MS, &answer, &sent);
    json_decref(answer);
    note(e, member, rc);
    return !transient(rc);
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
        if (!transient(rc))
            continue;
        note(e, member, rc);
        if (e->preferred == member)
            e->preferred = (member + 1) % e->members;
        for (struct etcd_busy *b = e->busy; b; b = b->next)
            if (b->member == member)
                conn_shutdown(b->conn);
        etcd_watch_leave(e, member);
    }
}

int etcd_call_member(struct etcd *e, uint32_t member, const char *path, struct slice body, int64_t deadline, json_t **ret_answer)
{
    bool sent;

    return exchange(e, member, path, body, deadline, ret_answer, &sent);
}

WAITS static int call(struct etcd *e, const char *path, const struct text *body, bool once, uint32_t ms, json_t **ret_answer, bool *ret_repeated)
{
    int64_t  deadline = env_now(e->base.env) + ms * NS_PER_MS;
    uint32_t member = e->preferred;

    if (body->failed)
        return -E_LIMIT;
    for (uint32_t tries = 1;; tries++) {
        int64_t now = env_now(e->base.env), soon = now + ETCD_TRY_MS * NS_PER_MS;
        bool    sent = false;
        int     rc = exchange(e, member, path, text_slice(body), once || soon > deadline ? deadline : soon, ret_answer, &sent);
        note(e, member, rc);
        if (!transient(rc)) {
            e->preferred = rc == -ECANCELED ? e->preferred : member;
            return rc == -ECANCELED && sent && once ? -E_UNSURE : rc;
        }
        *ret_repeated |= sent;
        if (e->preferred == member)
            e->preferred = (member + 1) % e->members;
        if (once && rc == -ETIMEDOUT && e->members > 1)   /* The writer will wait to see its change come back. */
            etcd_watch_leave(e, member);
        if (sent && once && rc != -E_OVERLOAD)
            return -E_UNSURE;
        if (e->base.closing)
            return -E_CLOSED;
        if (env_now(e->base.env) + ETCD_RETRY_MS * NS_PER_MS >= deadline)
            return rc == -E_OVERLOAD ? rc : -E_UNAVAILABLE;
        member = (member + 1) % e->members;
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
