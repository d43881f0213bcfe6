/* proxy/swift/extract.c - PUT ?extract-archive: the files of a tar archive become objects, one after another as they come in. */
#include <archive.h>
#include <archive_entry.h>
#include <stdlib.h>
#include <strings.h>

#include "proxy/swift/bulk.h"
#include "proxy/swift/put.h"

enum { READ_BYTES = 64 * 1024 };

struct extract {
    struct bulk     bulk;
    struct call    *c;
    int             rc;                    /* Why the body ended. */
    uint32_t        containers;            /* Made by this archive. */
    uint8_t         bytes[READ_BYTES];
};

/* libarchive asks for the next bytes of the body. */
WAITS static la_ssize_t next_bytes(struct archive *a, void *ctx, const void **ret_bytes)
{
    struct extract *x = ctx;
    size_t          size = 0;

    (void)a;
    x->rc = http_body_read(x->c->rq, x->bytes, sizeof x->bytes, &size);
    *ret_bytes = x->bytes;
    return x->rc ? -1 : (la_ssize_t)size;
}

/* "container/object": where a file goes, beneath the request's path. */
static struct slice place(struct call *c, const char *path)
{
    struct slice base = c->object;

    while (path[0] == '/' || (path[0] == '.' && path[1] == '/'))
        path++;
    while (base.size && base.data[base.size - 1] == '/')
        base.size--;
    return slice_str(arena_printf(c->arena, "%.*s%s%.*s%s%s", SLICE_ARG(c->container), c->container.size ? "/" : "", SLICE_ARG(base),
                                  base.size ? "/" : "", path));
}

/* The file's bytes into an upload that is open. */
WAITS static int fill(struct upload *u, struct archive *a, int64_t size)
{
    int rc = upload_begin(u, (uint64_t)size);

    for (int64_t left = size; rc == 0 && left > 0;) {
        uint8_t *to;
        size_t   room;
        rc = object_put_room(u->put, &to, &room, &u->c->err);
        if (rc)
            return rc;
        la_ssize_t n = archive_read_data(a, to, (int64_t)room < left ? room : (size_t)left);
        if (n <= 0)
            return -E_CLOSED;
        rc = object_put_filled(u->put, (size_t)n, &u->c->err);
        left -= n;
    }
    if (rc == 0)
        rc = object_put_end(u->put, &u->c->err);
    return rc ? rc : upload_commit(u);
}

WAITS static int make_container(struct extract *x, struct slice name)
{
    struct config_changes nothing = { 0 };
    struct call          *c = x->c;
    bool                  created = false;
    int                   rc = access_container(c, NULL, SLICE_NONE, &(struct access_need) { .action = S3_DO_CREATE_BUCKET });

    if (rc == 0 && x->containers >= EXTRACT_CONTAINERS_MAX)
        rc = 400;
    if (rc == 0)
        rc = container_create(c->os, c->account, name, NULL, &nothing, call_deadline(c), &created, &c->err);
    x->containers += created;
    if (created)
        bulk_note_container(&x->bulk, name);
    return rc;
}

static int apply_xattrs(struct upload *u, struct archive_entry *entry)
{
    const char *name;
    const void *value;
    size_t      size;
    int         rc = 0;

    archive_entry_xattr_reset(entry);
    while (rc == 0 && archive_entry_xattr_next(entry, &name, &value, &size) == ARCHIVE_OK)
        rc = object_xattr(u->c, &u->meta, name, slice_of(value, size));
    return rc;
}

WAITS static int store(struct extract *x, struct archive *a, struct slice container, struct slice object, struct archive_entry *entry)
{
    int64_t        size = archive_entry_size(entry);
    struct call   *c = x->c;
    struct upload *u = malloc(sizeof *u);
    struct slice   type = mime_guess(object);

    if (!u)
        return -ENOMEM;
    int rc = swift_upload_open(u, c, c->account, container, object);
    if (rc == -ENOENT) {
        rc = make_container(x, container);
        if (rc == 0)
            rc = swift_upload_open(u, c, c->account, container, object);
    }
    if (rc == 0) {
        u->etag = SLICE_NONE;   /* The request's are the archive's. */
        u->meta.content_type = (ProtobufCBinaryData) { .len = type.size, .data = (uint8_t *)(uintptr_t)type.data };
        rc = size > (int64_t)OBJECT_SIZE_MAX ? 413 : apply_xattrs(u, entry);
        if (rc == 0)
            rc = fill(u, a, size);
        upload_close(u);
    }
    free(u);
    return rc;
}

WAITS static int take_file(struct extract *x, struct archive *a, struct archive_entry *entry)
{
    const char        *name = archive_entry_pathname(entry);
    struct slice       whole = place(x->c, name ? name : "");
    const uint8_t     *slash = whole.size ? memchr(whole.data, '/', whole.size) : NULL;
    struct object_path path = { .account = x->c->account };
    int                rc = 400;

    if (!whole.data)
        return -ENOMEM;
    if (name && !slash)
        return 0;   /* Beside the containers there is no place for it. */
    if (slash) {
        path.container = slice_of(whole.data, (size_t)(slash - whole.data));
        path.object = slice_from(whole, path.container.size + 1);
    }
    if (!http_valid_utf8(whole))
        rc = 412;
    else if (path.object.size && path.container.size <= CONTAINER_NAME_MAX && path.object.size <= OBJECT_NAME_MAX)
        rc = store(x, a, path.container, path.object, entry);
    if (x->rc)
        return x->rc;
    whole.size = whole.size < BULK_LINE_MAX / 3 ? whole.size : BULK_LINE_MAX / 3;
    return bulk_count(&x->bulk, &path, whole, rc, NULL);
}

/* One entry; its memory is given back, however many there are. */
WAITS static int take(struct extract *x, struct archive *a, struct archive_entry *entry)
{
    struct call *c = x->c;
    struct arena own, *arena = c->arena;

    if (archive_entry_filetype(entry) != AE_IFREG || archive_entry_hardlink(entry))
        return 0;   /* Directories come with their files. */
    arena_init(&own, ARENA_LIMIT_DEFAULT);
    c->arena = &own;
    int rc = take_file(x, a, entry);
    c->arena = arena;
    c->why = NULL;
    arena_done(&own);
    return rc;
}

WAITS static int extract(struct extract *x, struct archive *a)
{
    struct archive_entry *entry;
    int                   rc = 0, found = archive_read_open(a, x, NULL, next_bytes, NULL);

    while (rc == 0 && x->bulk.status == 0 && found == ARCHIVE_OK) {
        found = archive_read_next_header(a, &entry);
        /* A UTF-8 name that the process's locale cannot hold is given as it is, with a warning. */
        if (found == ARCHIVE_WARN)
            found = ARCHIVE_OK;
        if (found == ARCHIVE_OK)
            rc = take(x, a, entry);
    }
    if (x->rc)
        return x->rc == -ETIMEDOUT ? 408 : x->rc;
    if (rc == 0 && x->bulk.status == 0 && (found != ARCHIVE_EOF || x->bulk.created + x->bulk.summary.error_count == 0)) {
        x->bulk.status = 400;
        x->bulk.body = found == ARCHIVE_EOF ? "Invalid Tar File: No Valid Files" : "Invalid Tar File";
    }
    return rc;
}

static bool is_format(struct slice given, const char *name)
{
    if (given.size && given.data[0] == '.')
        given = slice_from(given, 1);
    return given.size == strlen(name) && strncasecmp((const char *)given.data, name, given.size) == 0;
}

int extract_call(struct call *c)
{
    struct slice    format = http_query(c->rq, "extract-archive");
    bool            gzip = is_format(format, "tar.gz"), bzip2 = is_format(format, "tar.bz2");
    struct extract *x = arena_new(c->arena, struct extract);

    if (!gzip && !bzip2 && !is_format(format, "tar")) {
        c->why = "Unsupported archive format";
        return 400;
    }
    if (!c->rq->has_length && !c->rq->chunked)
        return 411;
    if (!c->container.size && !access_has_token(c))
        return 401;
    struct archive *a = x ? archive_read_new() : NULL;
    if (!a)
        return -ENOMEM;
    x->c = c;
    archive_read_support_format_tar(a);
    if (gzip)
        archive_read_support_filter_gzip(a);
    if (bzip2)
        archive_read_support_filter_bzip2(a);
    int rc = bulk_open(&x->bulk, c, true);
    if (rc == 0)
        rc = bulk_reply(&x->bulk, extract(x, a));
    bulk_done(&x->bulk);
    archive_read_free(a);
    return rc;
}
