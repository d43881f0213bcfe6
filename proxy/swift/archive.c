/* Copies to and from the archive container of legacy versioning. */
#include "proxy/swift/archive.h"

#include <stdlib.h>

#include "base/mutant.h"
#include "proxy/object/symlink.h"
#include "proxy/object/version.h"
#include "proxy/swift/large.h"
#include "proxy/swift/put.h"
#include "proxy/swift/versions.h"

enum {
    WORK_ARENA_MAX = 32 * 1024 * 1024,
    TICK_US = 10 /* Of a name's timestamp. */,
    NAME_ATTEMPTS_MAX = 100
};

/* The setting is a container document: 's' (stack) or 'h' (history), then the archive's name. */
#define SETTING SLICE("swift-archive")

struct archive_setting archive_of(const struct container *container)
{
    struct slice document = container_document(container, SETTING);

    if (document.size < 2)
        return (struct archive_setting){0};
    return (struct archive_setting){slice_from(document, 1), document.data[0] == 'h'};
}

int archive_changes(struct call *c, struct config_changes *changes)
{
    struct slice stack = http_header(c->rq, "X-Versions-Location");
    struct slice history = http_header(c->rq, "X-History-Location");
    struct slice name = stack.size ? stack : history;
    bool remove = http_header(c->rq, "X-Remove-Versions-Location").size ||
                  http_header(c->rq, "X-Remove-History-Location").size;

    if (!stack.data && !history.data && !remove)
        return 0;
    if (stack.size && history.size) {
        c->why = "Only one of x-versions-location or x-history-location may be specified";
        return 400;
    }
    struct meta_change *change = arena_new(c->arena, struct meta_change);
    if (!change)
        return -ENOMEM;
    *change = (struct meta_change){.name = SETTING};
    changes->documents = change;
    changes->document_count = 1;
    if (!name.size)
        return 0;
    if (stored_name_decode(c->arena, name, &name) || name.size > CONTAINER_NAME_MAX ||
        !http_valid_utf8(name) || memchr(name.data, '/', name.size) || memchr(name.data, 0, name.size)) {
        c->why = "Container name cannot contain slashes";
        return 412;
    }
    change->value = slice_str(arena_printf(c->arena, "%c%.*s", stack.size ? 's' : 'h', SLICE_ARG(name)));
    return change->value.data ? 0 : -ENOMEM;
}

/* One object and its copies. `call` is the request's, pre-authorised and with an arena of its own. */
struct work {
    struct call call;
    struct arena arena;
    struct object_path current, copy;
    struct slice prefix; /* Of the copies' names. */
    uint64_t kept_us;    /* Time of the version that was archived; 0: none was. */
    struct upload upload;
    struct source source;
};

static struct work *work_new(const struct call *c, const struct container *container, struct slice name)
{
    struct work *work = calloc(1, sizeof *work);

    if (!work)
        return NULL;
    arena_init(&work->arena, WORK_ARENA_MAX);
    work->call = *c;
    work->call.arena = &work->arena;
    work->call.internal = true;
    work->current = (struct object_path){container->account, container->name, name};
    work->copy = (struct object_path){container->account, archive_of(container).container, SLICE_NONE};
    work->prefix = slice_str(arena_printf(&work->arena, "%03zx%.*s/", name.size, SLICE_ARG(name)));
    return work;
}

static int work_finish(struct work *work, struct call *c, int rc)
{
    c->err = work->call.err;
    if (rc && work->call.why)
        c->why = arena_str(c->arena, slice_str(work->call.why));
    arena_done(&work->arena);
    free(work);
    return rc;
}

static int name_copy(struct work *work, uint64_t us)
{
    const char *name =
        arena_printf(&work->arena, "%.*s%010llu.%05llu", SLICE_ARG(work->prefix),
                     (unsigned long long)(us / 1000000), (unsigned long long)(us % 1000000 / 10));

    work->copy.object = slice_str(name);
    if (!name || !work->prefix.data)
        return -ENOMEM;
    if (work->copy.object.size <= OBJECT_NAME_MAX)
        return 0;
    work->call.why = "The object's name is too long for the archive container.";
    return 412;
}

/* In the work's arena. -ENOENT. */
WAITS static int read_meta(struct work *work, const struct object_path *path, const Rs__ObjectMeta **ret_meta)
{
    struct source_query query = {.path = *path, .want = ROW_META, .raw = true, .follow = FOLLOW_NONE};
    int rc = source_open(&work->call, &query, &work->source);

    if (rc)
        return rc;
    *ret_meta = work->source.object.meta;
    source_close(&work->source);
    return 0;
}

WAITS static int clone_object(struct work *work, const struct object_path *from, const struct object_path *to)
{
    static const struct version_ref current = {.given = false};
    int rc = upload_clone(&work->upload, &work->call, from, &current, to, to == &work->copy);

    upload_close(&work->upload);
    return rc;
}

static bool same_items(Rs__MetaItem *const *a, size_t a_count, Rs__MetaItem *const *b, size_t b_count)
{
    for (size_t i = 0; a_count == b_count && i < a_count; i++)
        if (!slice_equal(pb_slice(a[i]->name), pb_slice(b[i]->name)) ||
            !slice_equal(pb_slice(a[i]->value), pb_slice(b[i]->value)))
            return false;
    return a_count == b_count;
}

static bool same_content(const Rs__ObjectMeta *a, const Rs__ObjectMeta *b)
{
    return slice_equal(pb_slice(a->etag), pb_slice(b->etag)) &&
           slice_equal(pb_slice(a->content_type), pb_slice(b->content_type)) &&
           same_items(a->meta, a->n_meta, b->meta, b->n_meta) &&
           same_items(a->headers, a->n_headers, b->headers, b->n_headers);
}

static bool name_is_taken(int rc)
{
    return rc == 412 || rc == -E_CONDITION;
}

WAITS static int open_archive(struct work *work, bool fresh, struct container **ret)
{
    struct access_need need = {.action = S3_DO_LIST_BUCKET, .prefix = work->prefix};

    return call_container(&work->call, work->copy.account, work->copy.container, &need, fresh, ret);
}

/* Nothing may be overwritten or deleted that could not be kept. */
static int archive_missing(struct work *work)
{
    work->call.why = "The archive container (X-Versions-Location or X-History-Location) does not exist.";
    return 412;
}

/* A copy never replaces another: of two versions with one timestamp, the later gets the next. If the name is taken by
 * the same content, an earlier write archived this version and then failed. */
WAITS static int copy_current(struct work *work, const Rs__ObjectMeta *current)
{
    for (uint64_t attempt = 0; attempt < NAME_ATTEMPTS_MAX; attempt++) {
        const Rs__ObjectMeta *other;
        int rc = name_copy(work, current->modified_us + attempt * TICK_US);
        if (rc)
            return rc;
        rc = clone_object(work, &work->current, &work->copy);
        if (!name_is_taken(rc))
            return rc;
        rc = read_meta(work, &work->copy, &other);
        if (rc == 0 ? same_content(current, other) : rc != -ENOENT)
            return rc;
    }
    return -E_OVERLOAD;
}

WAITS static int keep_current(struct work *work)
{
    const Rs__ObjectMeta *current;
    int rc = read_meta(work, &work->current, &current);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    work->kept_us = current->modified_us;
    rc = copy_current(work, current);
    if (rc != -ENOENT)
        return rc;
    rc = read_meta(work, &work->current, &current);
    if (rc == 0)
        return archive_missing(work);
    return rc == -ENOENT ? 0 : rc;
}

/* Now, or just after the version that was archived if another proxy's clock put that later. */
static uint64_t time_after_kept(const struct work *work)
{
    uint64_t now = (uint64_t)(env_wall(work->call.rq->env) / NS_PER_US);

    return now > work->kept_us + TICK_US ? now : work->kept_us + TICK_US;
}

int archive_before_put(struct call *c, const struct container *container, struct slice name, uint64_t *ret_us)
{
    if (c->internal || !archive_of(container).container.size)
        return 0;
    struct work *work = work_new(c, container, name);
    if (!work)
        return -ENOMEM;
    int rc = keep_current(work);
    *ret_us = time_after_kept(work);
    return work_finish(work, c, rc);
}

WAITS static int put_marker(struct work *work)
{
    struct upload *upload = &work->upload;
    int rc = upload_open_bare(upload, &work->call, &work->copy);

    if (rc)
        return rc;
    upload->meta.content_type = pb_data(SLICE(DELETE_MARKER_TYPE));
    upload->condition.must_be_missing = true;
    rc = upload_begin(upload, 0);
    if (rc == 0)
        rc = object_put_end(upload->put, &work->call.err);
    if (rc == 0)
        rc = upload_commit(upload);
    upload_close(upload);
    return rc;
}

WAITS static int add_marker(struct work *work)
{
    uint64_t us = time_after_kept(work);

    for (uint64_t attempt = 0; attempt < NAME_ATTEMPTS_MAX; attempt++) {
        int rc = name_copy(work, us + attempt * TICK_US);
        if (rc)
            return rc;
        rc = put_marker(work);
        if (!name_is_taken(rc))
            return rc == -ENOENT ? archive_missing(work) : rc;
    }
    return -E_OVERLOAD;
}

struct copies {
    uint32_t count;
    struct object_path path[2]; /* The newest first. */
    bool marker[2];
};

WAITS static int newest_copies(struct work *work, struct copies *ret)
{
    struct call *c = &work->call;
    struct row_range range = {.prefix = work->prefix, .reverse = true, .limit = 2};
    ProtobufCAllocator allocator = arena_allocator_of(c->arena);
    struct row_page page = {0};
    int rc = work->prefix.data ? -E_STALE : -ENOMEM;

    for (int attempt = 0; attempt < STALE_ATTEMPTS_MAX && rc == -E_STALE; attempt++) {
        struct container *archive;
        rc = open_archive(work, attempt > 0, &archive);
        if (rc)
            break;
        rc = container_list(c->os, archive, &range, call_deadline(c), c->arena, &page, &c->err);
        container_unref(archive);
    }
    *ret = (struct copies){0};
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    assert(page.count <= 2);
    for (; ret->count < page.count; ret->count++) {
        const struct row_entry *row = &page.entries[ret->count];
        Rs__ObjectMeta *meta =
            rs__object_meta__unpack(&allocator, row->value->meta.len, row->value->meta.data);
        if (!meta)
            return -E_CORRUPT;
        ret->path[ret->count] = (struct object_path){work->copy.account, work->copy.container, row->name};
        ret->marker[ret->count] = slice_equal(pb_slice(meta->content_type), SLICE(DELETE_MARKER_TYPE));
    }
    return 0;
}

WAITS static int drop_copy(struct work *work, const struct object_path *copy)
{
    int rc = swift_delete_object(&work->call, copy->container, copy->object, &(struct object_deletion){0});

    return rc == -ENOENT ? 0 : rc;
}

WAITS static int restore(struct work *work, const struct object_path *copy)
{
    int rc = clone_object(work, copy, &work->current);

    if (rc == -ENOENT) {
        work->call.why = "The archived version was deleted by another request. Try again.";
        return 409;
    }
    return rc == 0 ? drop_copy(work, copy) : rc;
}

WAITS static int pop(struct work *work, bool *ret_done)
{
    struct copies copies;
    const Rs__ObjectMeta *current;
    int rc = newest_copies(work, &copies);

    if (rc || copies.count == 0)
        return rc;
    if (!copies.marker[0]) {
        *ret_done = true;
        return restore(work, &copies.path[0]);
    }
    /* A marker left by history mode stands for "no object": deleting an existing one restores just that. */
    rc = read_meta(work, &work->current, &current);
    if (rc != -ENOENT)
        return rc;
    *ret_done = true;
    rc = copies.count == 2 && !copies.marker[1] ? restore(work, &copies.path[1]) : 0;
    return rc == 0 ? drop_copy(work, &copies.path[0]) : rc;
}

int archive_before_delete(struct call *c, const struct container *container, struct slice name,
                          bool *ret_done)
{
    struct archive_setting setting = archive_of(container);

    *ret_done = false;
    if (c->internal || !setting.container.size)
        return 0;
    struct work *work = work_new(c, container, name);
    if (!work)
        return -ENOMEM;
    int rc = setting.history ? keep_current(work) : pop(work, ret_done);
    if (rc == 0 && setting.history)
        rc = add_marker(work);
    return work_finish(work, c, rc);
}

/* The write judges its condition again. A write that will fail must leave no copy and no marker. */
WAITS static int judge_early(struct call *c, struct container *container, struct slice name,
                             const struct object_condition *condition, struct error *err)
{
    struct object object;

    if (object_condition_empty(condition))
        return 0;
    int rc = object_read(c->os, container, name, ROW_META, call_deadline(c), c->arena, &object, err);
    if (rc)
        return rc == -ENOENT ? condition_judge(condition, false, NULL, 0, err) : rc;
    return condition_judge(condition, true, object.meta, object.size, err);
}

/* A deletion by another dialect brings no copy back, since its client expects the object to be gone. */
int swift_archive(void *ctx, struct http_request *rq, const struct container *container, struct slice name,
                  const struct object_condition *condition, bool deletes, struct error *err)
{
    struct archive_setting setting = archive_of(container);
    struct swift *swift = ctx;
    struct container *fresh = NULL;

    if (!setting.container.size || (deletes && !setting.history) || named_mutant("s3-skips-archive"))
        return 0;
    struct call c = {
        .swift = swift, .os = swift->objects, .rq = rq, .arena = &rq->arena, .account = container->account};
    /* The archive is written before any call that would notice a stale setting. */
    int rc = container_open(c.os, container->account, container->name, true, call_deadline(&c), &fresh, err);
    if (rc == 0 && ballot_compare(fresh->shard.config, container->shard.config) != 0)
        rc = -E_STALE;
    if (rc == 0)
        rc = judge_early(&c, fresh, name, condition, err);
    container_unref(fresh);
    if (rc)
        return rc;
    rc = deletes ? archive_before_delete(&c, container, name, &(bool){false})
                 : archive_before_put(&c, container, name, &(uint64_t){0});
    if (rc <= 0)
        return rc ? error_set(err, rc, "%s", c.err.text) : 0;
    return error_set(err, rc, "The object could not be kept in the Swift archive container %.*s: %s",
                     SLICE_ARG(setting.container), c.why ? c.why : status_title(rc));
}
