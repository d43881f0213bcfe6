/* proxy/swift/bulk.c - see bulk.h. */
#include "proxy/swift/bulk.h"

#include "base/http/subject.h"
#include "proxy/aws/subject.h"
#include "proxy/object/symlink.h"

enum { BULK_READ_BYTES = 8 * 1024, BULK_BODY_MAX = BULK_DELETES_MAX * (BULK_LINE_MAX + 2) };
enum { BULK_NAMES_MAX = BULK_DELETES_MAX * (CONTAINER_NAME_MAX + 1) };

int bulk_open(struct bulk *b, struct call *c, bool extracts)
{
    *b = (struct bulk) { .c = c, .extracts = extracts, .containers = { .limit = BULK_NAMES_MAX } };
    return summary_open(&b->summary, c, extracts ? "extract" : "delete", 200);
}

void bulk_done(struct bulk *b)
{
    struct http_request *rq = b->c->rq;

    if (b->containers.size) {
        b->containers.data[b->containers.size - 1] = '\0';   /* In place of the last '/'. */
        http_subject_set(rq, (struct http_subject) { .name = b->containers.data });
        subject_set_account(rq, b->c->account);
    }
    text_done(&b->containers);
    summary_done(&b->summary);
}

void bulk_note_container(struct bulk *b, struct slice name)
{
    text_add(&b->containers, name);
    text_lit(&b->containers, "/");
}

/* --- One. --- */

static void add_failure(struct bulk *b, const struct object_path *path, struct slice shown, int status, const char *why)
{
    struct text whole = { .limit = BULK_LINE_MAX };

    text_lit(&whole, "/");
    text_add(&whole, path->container);
    text_lit(&whole, "/");
    text_add(&whole, path->object);
    summary_error(&b->summary, shown.size ? shown : text_slice(&whole), status, why);
    text_done(&whole);
    b->server_error = b->server_error || status >= 500;
    if (status == 401) {
        b->status = 401;   /* The others would not fare better, and the client is to get a new token. */
    } else if (b->summary.error_count >= BULK_FAILURES_MAX) {
        b->status = b->server_error ? 502 : 400;
        b->body = b->extracts ? NULL : "Max delete failures exceeded";
    }
}

int bulk_count(struct bulk *b, const struct object_path *path, struct slice shown, int rc, const char *why)
{
    if (rc == -ECANCELED || rc == -ENOMEM)
        return rc;
    if (rc == 0)
        *(b->extracts ? &b->created : &b->deleted) += 1;
    else if (rc == -ENOENT && !b->extracts)
        b->missing++;
    else
        add_failure(b, path, shown, rc > 0 ? rc : call_status_of(b->c, rc), why);
    b->c->why = NULL;
    b->c->version_id = SLICE_NONE;
    return b->quiet ? 0 : summary_beat(&b->summary, false);
}

int bulk_delete(struct bulk *b, const struct object_path *path, const struct version_ref *version, struct slice shown)
{
    struct call *c = b->c;
    struct arena own, *outer = c->arena;
    int          rc;

    arena_init(&own, ARENA_LIMIT_DEFAULT);
    c->arena = &own;
    if (path->container.size == 0 || path->container.size > CONTAINER_NAME_MAX || path->object.size > OBJECT_NAME_MAX)
        rc = 412;
    else if (path->object.size)
        rc = swift_delete_object(c, path->container, path->object, &(struct object_deletion) { .version = *version });
    else
        rc = swift_delete_container(c, path->container);
    if (rc == 0 && !path->object.size)
        bulk_note_container(b, path->container);
    rc = bulk_count(b, path, shown, rc, NULL);
    c->arena = outer;
    arena_done(&own);
    return rc;
}

int bulk_reply(struct bulk *b, int rc)
{
    const struct summary_field created[] = { { "Number Files Created", NULL, b->created } };
    const struct summary_field deleted[] = { { "Number Deleted", NULL, b->deleted }, { "Number Not Found", NULL, b->missing } };
    int                        status = b->status;

    if (rc)
        return rc;
    if (status == 0 && b->summary.error_count)
        status = b->server_error ? 502 : 400;
    if (status == 0)
        status = b->extracts ? 201 : 200;
    return summary_reply(&b->summary, b->extracts ? created : deleted, b->extracts ? 1 : 2, status, b->body);
}

/* --- ?bulk-delete. --- */

/* The next line that is not blank; empty: there is none. */
static struct slice next_line(struct slice *rest)
{
    struct slice line = SLICE_NONE;

    while (rest->size && !line.size) {
        size_t size = 0;
        while (size < rest->size && rest->data[size] != '\n' && rest->data[size] != '\r')
            size++;
        line = slice_trim(slice_of(rest->data, size));
        *rest = slice_from(*rest, size < rest->size ? size + 1 : size);
    }
    return line;
}

/* "/container/object" or "/container", percent-encoded. Deletes only the one kind or the other. */
WAITS static int delete_line(struct bulk *b, struct slice line, bool containers)
{
    static const struct version_ref current = { .given = false };
    struct object_path              path = { .account = b->c->account };
    struct slice                    shown = slice_of(line.data, line.size < 64 ? line.size : 64), rest;
    struct arena                    arena;
    int                             rc = 0;

    if (line.size > BULK_LINE_MAX)
        return containers ? 0 : bulk_count(b, &path, shown, 400, NULL);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (stored_name_decode(&arena, line, &shown) != 0) {
        arena_done(&arena);
        return -ENOMEM;
    }
    for (rest = shown; rest.size && rest.data[0] == '/';)
        rest = slice_from(rest, 1);
    const uint8_t *slash = rest.size ? memchr(rest.data, '/', rest.size) : NULL;
    path.container = slash ? slice_of(rest.data, (size_t)(slash - rest.data)) : rest;
    path.object = slash ? slice_from(rest, path.container.size + 1) : SLICE_NONE;
    if (containers == (path.object.size == 0))
        rc = http_valid_utf8(shown) && !memchr(shown.data, 0, shown.size) ? bulk_delete(b, &path, &current, shown)
                                                                           : bulk_count(b, &path, shown, 412, NULL);
    arena_done(&arena);
    return rc;
}

WAITS static int read_list(struct call *c, struct text *list)
{
    uint8_t bytes[BULK_READ_BYTES];

    for (size_t n = 1; n > 0 && !list->failed;) {
        int rc = http_body_read(c->rq, bytes, sizeof bytes, &n);
        if (rc)
            return rc == -ETIMEDOUT ? 408 : rc;
        text_add(list, slice_of(bytes, n));
    }
    return 0;
}

/* Objects go first, so that their containers are empty wherever the list names them. A list that is too long deletes nothing. */
WAITS static int delete_list(struct bulk *b, const struct text *list)
{
    struct slice all = text_slice(list), line;
    uint32_t     count = 0;
    int          rc = 0;

    if (slice_starts(all, SLICE("\xef\xbb\xbf")))   /* A byte order mark. */
        all = slice_from(all, 3);
    for (struct slice rest = all; next_line(&rest).size;)
        count++;
    if (count > BULK_DELETES_MAX || list->failed) {
        b->status = 413;
        b->body = "Maximum Bulk Deletes: 10000 per request";
    } else if (count == 0) {
        b->status = 400;
        b->body = "Invalid bulk delete.";
    }
    for (int pass = 0; pass < 2; pass++)
        for (struct slice rest = all; rc == 0 && b->status == 0 && (line = next_line(&rest)).size;)
            rc = delete_line(b, line, pass == 1);
    return rc;
}

int bulk_delete_call(struct call *c)
{
    /* Without a token nothing can be deleted, so such a list is not worth much memory. */
    bool        known = access_has_token(c);
    struct text list = { .limit = known ? BULK_BODY_MAX : ARENA_LIMIT_DEFAULT / 16 };
    struct bulk b;
    int         rc = bulk_open(&b, c, false);

    if (rc == 0 && !c->rq->has_length && !c->rq->chunked)
        rc = 411;
    if (rc == 0)
        rc = read_list(c, &list);
    if (rc == 0 && list.failed && !known)
        rc = 401;
    if (rc == 0)
        rc = bulk_reply(&b, delete_list(&b, &list));
    text_done(&list);
    bulk_done(&b);
    return rc;
}
