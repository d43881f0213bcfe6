/* control/etcd_watch.c - a stream of all changes of an etcd store: one connection, on which etcd writes a line of JSON whenever something changed.
 *
 * There is no task behind a stream: who asks for the next commit reads the connection. A line has whole revisions. When a connection breaks,
 * the next one begins behind the last revision that was delivered. */
#include "control/etcd.h"

#include <stdlib.h>

#include "base/json.h"

enum { READ_BYTES = 16 * 1024, ARENA_BYTES = 4 * ETCD_ANSWER_MAX };

struct etcd_stream {
    struct etcd         *etcd;
    struct etcd_stream  *next;
    uint64_t             position;
    uint32_t             member;
    struct conn         *conn;      /* NULL: none at the moment. */
    bool                 left;      /* It was shut down, which the next read finds. */
    struct arena         arena;     /* Of the connection: what was read of it. */
    struct http_answer   answer;
    uint8_t             *buffer;
    json_t              *line;      /* Being delivered. */
    size_t               event;
};

/* --- Lives. --- */

struct etcd_stream *etcd_stream_new(struct etcd *e, uint64_t after)
{
    struct etcd_stream *w = calloc(1, sizeof *w);

    if (!w)
        return NULL;
    *w = (struct etcd_stream) { .etcd = e, .next = e->streams, .position = after, .member = e->preferred };
    arena_init(&w->arena, ARENA_BYTES);
    e->streams = w;
    return w;
}

static void disconnect(struct etcd_stream *w)
{
    w->conn = conn_free(w->conn);
    w->left = false;
    arena_done(&w->arena);
}

struct etcd_stream *etcd_stream_free(struct etcd_stream *w)
{
    if (!w)
        return NULL;
    struct etcd_stream **at = &w->etcd->streams;
    while (*at != w)
        at = &(*at)->next;
    *at = w->next;
    disconnect(w);
    json_decref(w->line);
    free(w);
    return NULL;
}

bool etcd_watch_uses(const struct etcd *e, uint32_t member)
{
    for (const struct etcd_stream *w = e->streams; w; w = w->next)
        if (w->member == member && w->conn && !w->left)
            return true;
    return false;
}

void etcd_watch_leave(struct etcd *e, uint32_t member)
{
    for (struct etcd_stream *w = e->streams; w; w = w->next) {
        if (w->member == member && w->conn) {
            w->left = true;
            conn_shutdown(w->conn);
        }
    }
}

/* --- The connection. --- */

WAITS static int connect_watch(struct etcd *e, struct etcd_stream *w)
{
    struct text  text = { .limit = ETCD_TEXT_MAX };
    int64_t      deadline = env_now(e->base.env) + ETCD_TRY_MS * NS_PER_MS;

    arena_reset(&w->arena);
    text_lit(&text, "{\"create_request\":{\"key\":");
    etcd_add_key(&text, e, SLICE_NONE);
    text_lit(&text, ",\"range_end\":");
    etcd_add_end(&text, e, SLICE_NONE);
    text_lit(&text, ",\"start_revision\":\"");
    text_number(&text, w->position + 1);
    text_lit(&text, "\",\"progress_notify\":true}}");
    w->buffer = arena_alloc(&w->arena, READ_BYTES);
    int rc = text.failed || !w->buffer ? -ENOMEM : 0;
    http_answer_begin(&w->answer, &w->arena, ETCD_ANSWER_MAX);
    if (rc == 0)
        rc = etcd_connect(e, w->member, &w->conn);
    if (rc == 0)
        rc = etcd_send(e, w->conn, w->member, "/v3/watch", text_slice(&text), deadline);
    text_done(&text);
    if (rc)
        disconnect(w);
    return rc;
}

int etcd_check_position(struct etcd *e, uint64_t position)
{
    uint64_t revision = 0;
    int      rc = etcd_revision(e, &revision);

    return rc == 0 && revision < position ? -E_COMPACTED : rc;
}

/* Takes a line that is there as a whole out of what was read. */
static int take_line(struct etcd_stream *w)
{
    struct http_answer *a = &w->answer;
    const uint8_t      *end = a->size ? memchr(a->body, '\n', a->size) : NULL;
    size_t              size = end ? (size_t)(end - a->body) + 1 : a->done ? a->size : 0;
    json_t             *line;

    if (size == 0)
        return a->done ? -E_CLOSED : -EAGAIN;
    int rc = json_parse(slice_of(a->body, size), ETCD_ANSWER_MAX, &line, NULL);
    memmove(a->body, a->body + size, a->size - size);
    a->size -= size;
    a->seen = a->size;
    if (rc)
        return rc;
    const json_t *result = json_object_get(line, "result");
    if (!result || json_is_true(json_object_get(result, "canceled"))) {
        rc = !result ? etcd_error(line) : etcd_number(result, "compact_revision") ? -E_COMPACTED : -E_UNAVAILABLE;
        json_decref(line);
        return rc;
    }
    w->line = line;
    w->event = 0;
    return 0;
}

/* More bytes of the connection. A member that stands still, or is cut off from the others, says nothing of what they change. */
WAITS static int read_more(struct etcd *e, struct etcd_stream *w, int64_t deadline)
{
    size_t size;
    int    rc;

    for (;;) {
        int64_t quiet = env_now(e->base.env) + ETCD_QUIET_MS * NS_PER_MS;
        rc = conn_read(w->conn, w->buffer, READ_BYTES, quiet < deadline ? quiet : deadline, &size);
        if (rc != -ETIMEDOUT || env_now(e->base.env) >= deadline)
            break;
        if (!etcd_alive(e, w->member))
            return -E_UNAVAILABLE;
    }
    return rc ? rc : http_answer_add(&w->answer, slice_of(w->buffer, size));
}

/* Until there is a line. -ETIMEDOUT: the deadline passed, and the connection is as good as before. */
WAITS static int read_line(struct etcd *e, struct etcd_stream *w, int64_t deadline)
{
    int rc = w->conn ? 0 : etcd_check_position(e, w->position);

    if (rc == 0 && !w->conn && (rc = connect_watch(e, w)) == -ETIMEDOUT)
        rc = -E_UNAVAILABLE;
    while (rc == 0 && (rc = take_line(w)) == -EAGAIN)
        rc = read_more(e, w, deadline);
    return rc == -E_LIMIT ? -E_COMPACTED : rc;   /* More at once than fits: reading everything anew goes in pages. */
}

/* --- Delivery. --- */

static uint64_t revision_at(const json_t *events, size_t i)
{
    return etcd_number(json_object_get(json_array_get(events, i), "kv"), "mod_revision");
}

/* What another program wrote below the root must not stop the watches of other keys. */
static int read_entry(const struct etcd *e, json_t *kv, struct arena *arena, struct control_entry *ret)
{
    int rc = etcd_read_entry(e, kv, arena, ret);

    if (rc != -E_CORRUPT)
        return rc;
    json_object_del(kv, "value");
    json_object_del(kv, "mod_revision");
    rc = etcd_read_entry(e, kv, arena, ret);
    return rc == -E_CORRUPT ? 0 : rc;
}

/* The events of the next revision in the line. */
static int read_commit(struct etcd_stream *w, const json_t *events, struct etcd_commit **ret)
{
    uint64_t     revision = revision_at(events, w->event);
    size_t       count = 1;
    struct arena arena;

    while (w->event + count < json_array_size(events) && revision_at(events, w->event + count) == revision)
        count++;
    arena_init(&arena, ARENA_BYTES);
    struct control_change *changes = arena_array(&arena, struct control_change, count);
    int                    rc = changes ? 0 : -ENOMEM;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const json_t *event = json_array_get(events, w->event + i);
        const char   *type = json_string_value(json_object_get(event, "type"));
        changes[i] = (struct control_change) { .deleted = type && strcmp(type, "DELETE") == 0, .revision = revision };
        rc = read_entry(w->etcd, json_object_get(event, "kv"), &arena, &changes[i].entry);
    }
    if (rc == 0 && (*ret = etcd_commit_new(changes, count)) == NULL)
        rc = -ENOMEM;
    arena_done(&arena);
    if (rc)
        return rc;
    w->event += count;
    w->position = revision;
    return 0;
}

static int deliver(struct etcd_stream *w, struct etcd_commit **ret)
{
    const json_t *result = json_object_get(w->line, "result"), *events = json_object_get(result, "events");
    size_t        count = json_array_size(events);

    if (!w->line)
        return -EAGAIN;
    if (w->event < count)
        return read_commit(w, events, ret);
    uint64_t revision = etcd_number(json_object_get(result, "header"), "revision");
    /* Without events, and not the first answer: a sign that everything up to there was told. */
    if (count == 0 && !json_object_get(result, "created") && revision > w->position)
        w->position = revision;
    json_decref(w->line);
    w->line = NULL;
    return -EAGAIN;
}

int etcd_stream_next(struct etcd_stream *w, int64_t deadline, struct etcd_commit **ret_commit)
{
    struct etcd *e = w->etcd;

    for (;;) {
        int rc = deliver(w, ret_commit);
        if (rc != -EAGAIN)
            return rc;
        rc = e->base.closing ? -E_CLOSED : read_line(e, w, deadline);
        if (e->base.closing)
            return -E_CLOSED;
        if (rc == 0)
            continue;
        if (rc == -ETIMEDOUT)
            return rc;
        bool moves = w->left && w->member != e->preferred;   /* To a member that has just answered, so without a pause. */
        disconnect(w);
        if (rc == -E_COMPACTED || rc == -ECANCELED || rc == -ENOMEM || rc == -E_FORBIDDEN)
            return rc;
        w->member = etcd_next_member(e, w->member);
        if (moves)
            continue;
        int64_t at = env_now(e->base.env) + ETCD_RETRY_MS * NS_PER_MS;
        rc = task_sleep_until(at < deadline ? at : deadline);
        if (rc)
            return rc;
        if (env_now(e->base.env) >= deadline)
            return -ETIMEDOUT;
    }
}
