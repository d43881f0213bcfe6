/* control/etcd_watch.c - watches of an etcd store: one connection each, on which etcd writes a line of JSON whenever something changed.
 *
 * There is no task behind a watch: who asks for the next change reads the connection. A line has whole revisions. When a connection breaks,
 * the next one begins behind the last revision that was delivered. */
#include "control/etcd.h"

#include <stdlib.h>

#include "base/json.h"

enum { READ_BYTES = 16 * 1024, ARENA_BYTES = 4 * ETCD_ANSWER_MAX };

struct etcd_watch {
    struct control_watch base;
    uint32_t             member;
    struct conn         *conn;      /* NULL: none at the moment. */
    bool                 left;      /* It was shut down, which the next read finds. */
    struct arena         arena;     /* Of the connection: what was read of it. */
    struct http_answer   answer;
    uint8_t             *buffer;
    bool                 checked;   /* That the position is one of this store's. */
    json_t              *line;      /* Being delivered. */
    size_t               event;
    struct arena         entry;     /* Of the change given last. */
};

static struct etcd *etcd_of(const struct etcd_watch *w) { return (struct etcd *)w->base.control; }

/* --- Lives. --- */

int etcd_watch(struct control *control, struct slice prefix, uint64_t after, struct control_watch **ret)
{
    int rc = watch_new(control, sizeof(struct etcd_watch), prefix, after, ret);

    if (rc)
        return rc;
    struct etcd_watch *w = (struct etcd_watch *)*ret;
    w->member = etcd_of(w)->preferred;
    arena_init(&w->arena, ARENA_BYTES);
    arena_init(&w->entry, ARENA_LIMIT_DEFAULT);
    return 0;
}

static void disconnect(struct etcd_watch *w)
{
    w->conn = conn_free(w->conn);
    w->left = false;
    arena_done(&w->arena);
}

void etcd_watch_free(struct control_watch *watch)
{
    struct etcd_watch *w = (struct etcd_watch *)watch;

    disconnect(w);
    json_decref(w->line);
    arena_done(&w->entry);
    watch_delete(watch);
}

bool etcd_watch_uses(const struct etcd *e, uint32_t member)
{
    for (const struct control_watch *watch = e->base.watches; watch; watch = watch->next) {
        const struct etcd_watch *w = (const struct etcd_watch *)watch;
        if (w->member == member && w->conn && !w->left)
            return true;
    }
    return false;
}

void etcd_watch_leave(struct etcd *e, uint32_t member)
{
    for (struct control_watch *watch = e->base.watches; watch; watch = watch->next) {
        struct etcd_watch *w = (struct etcd_watch *)watch;
        if (w->member == member && w->conn) {
            w->left = true;
            conn_shutdown(w->conn);
        }
    }
}

void etcd_watch_close_all(struct etcd *e, bool last)
{
    for (struct control_watch *watch = e->base.watches, *next; watch; watch = next) {
        struct etcd_watch *w = (struct etcd_watch *)watch;
        next = watch->next;
        if (!last && w->conn)
            conn_shutdown(w->conn);
        if (last) {
            disconnect(w);
            watch->control = NULL;
            watch->prev = watch->next = NULL;
        }
    }
}

/* --- The connection. --- */

WAITS static int connect_watch(struct etcd *e, struct etcd_watch *w)
{
    struct text  text = { .limit = ETCD_TEXT_MAX };
    struct slice end;
    int64_t      deadline = env_now(e->base.env) + ETCD_TRY_MS * NS_PER_MS;

    arena_reset(&w->arena);
    int rc = control_prefix_end(&w->arena, w->base.prefix, &end);
    text_lit(&text, "{\"create_request\":{\"key\":");
    etcd_add_key(&text, e, w->base.prefix);
    text_lit(&text, ",\"range_end\":");
    etcd_add_end(&text, e, end);
    text_lit(&text, ",\"start_revision\":\"");
    text_number(&text, w->base.position + 1);
    text_lit(&text, "\",\"progress_notify\":true}}");
    w->buffer = arena_alloc(&w->arena, READ_BYTES);
    if (rc || text.failed || !w->buffer)
        rc = -ENOMEM;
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

/* A position that this store never reached is from another one. A member may be behind; so a majority is asked. */
WAITS static int check_position(struct etcd *e, struct etcd_watch *w)
{
    uint64_t revision = 0;
    int      rc = etcd_revision(e, &revision);

    if (rc == 0 && revision < w->base.position)
        return -E_COMPACTED;
    w->checked = rc == 0;
    return rc;
}

/* Takes a line that is there as a whole out of what was read. */
static int take_line(struct etcd_watch *w)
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
WAITS static int read_more(struct etcd *e, struct etcd_watch *w, int64_t deadline)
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
WAITS static int read_line(struct etcd *e, struct etcd_watch *w, int64_t deadline)
{
    int rc = w->checked ? 0 : check_position(e, w);

    if (rc == 0 && !w->conn && (rc = connect_watch(e, w)) == -ETIMEDOUT)
        rc = -E_UNAVAILABLE;
    while (rc == 0 && (rc = take_line(w)) == -EAGAIN)
        rc = read_more(e, w, deadline);
    return rc == -E_LIMIT ? -E_COMPACTED : rc;   /* More at once than fits: reading everything anew goes in pages. */
}

/* --- Delivery. --- */

static int deliver(struct etcd *e, struct etcd_watch *w, struct control_change *ret)
{
    const json_t *result = json_object_get(w->line, "result"), *events = json_object_get(result, "events");
    size_t        count = json_array_size(events);

    if (!w->line)
        return -EAGAIN;
    if (w->event == count) {
        uint64_t revision = etcd_number(json_object_get(result, "header"), "revision");
        /* Without events, and not the first answer: a sign that everything up to there was told. */
        if (count == 0 && !json_object_get(result, "created") && revision > w->base.position)
            w->base.position = revision;
        json_decref(w->line);
        w->line = NULL;
        return -EAGAIN;
    }
    const json_t         *event = json_array_get(events, w->event), *kv = json_object_get(event, "kv");
    const json_t         *behind = json_object_get(json_array_get(events, w->event + 1), "kv");
    const char           *type = json_string_value(json_object_get(event, "type"));
    struct control_change change = { .deleted = type && strcmp(type, "DELETE") == 0, .revision = etcd_number(kv, "mod_revision") };
    arena_reset(&w->entry);
    int rc = etcd_read_entry(e, kv, &w->entry, &change.entry);
    if (rc)
        return rc;
    change.last = !behind || etcd_number(behind, "mod_revision") != change.revision;
    w->event++;
    if (change.last)
        w->base.position = change.revision;
    *ret = change;
    return 0;
}

int etcd_watch_next(struct control_watch *watch, int64_t deadline, struct control_change *ret_change)
{
    struct etcd_watch *w = (struct etcd_watch *)watch;
    struct etcd       *e = etcd_of(w);

    for (;;) {
        int rc = deliver(e, w, ret_change);
        if (rc != -EAGAIN)
            return rc;
        rc = e->base.closing ? -E_CLOSED : read_line(e, w, deadline);
        if (e->base.closing)
            return -E_CLOSED;
        if (rc == 0)
            continue;
        if (rc == -ETIMEDOUT)
            return rc;
        disconnect(w);
        if (rc == -E_COMPACTED || rc == -ECANCELED || rc == -ENOMEM || rc == -E_FORBIDDEN)
            return rc;
        w->member = etcd_next_member(e, w->member);
        int64_t at = env_now(e->base.env) + ETCD_RETRY_MS * NS_PER_MS;
        rc = task_sleep_until(at < deadline ? at : deadline);
        if (rc)
            return rc;
        if (env_now(e->base.env) >= deadline)
            return -ETIMEDOUT;
    }
}
