/* proxy/backup/volume/objects.c - backups as objects of a container, which others may change or delete at any time. */
#include "proxy/backup/volume/private.h"
#include "proxy/object/stored.h"
#include "storage/blob/blob_lifetime.h"

enum { LIST_PAGE = 500, LIST_ARENA = 8 * 1024 * 1024 };

/* --- Calls of the object service begin anew when the container's configuration was changed meanwhile. --- */

struct call {
    const struct backups *b;
    struct slice          name;
    struct arena         *arena;
    struct object_put    *put;
    const char           *type;
    struct object        *object;
    struct row_range      range;
    struct row_page       page;
};
typedef WAITS int (*call_fn)(struct call *call, struct container *container, int64_t deadline, struct error *err);

WAITS static int run(struct call *call, const struct backup_place *place, call_fn fn, int64_t ms, struct error *err)
{
    struct object_service *objects = call->b->objects;
    int64_t                deadline = soon(call->b, ms);
    int                    rc = -E_STALE;

    for (int tries = 0; tries < STALE_MAX && rc == -E_STALE; tries++) {
        struct container *container;

        rc = container_open(objects, place->account, place->container, tries > 0, deadline, &container, err);
        if (rc)
            return rc;
        rc = fn(call, container, deadline, err);
        if (rc == -E_STALE)
            container_forget(objects, container);
        container_unref(container);
    }
    return rc;
}

static int64_t transfer_deadline(const struct backups *b)
{
    return env_now(b->env) + BLOB_TRANSFER_MAX_S * NS_PER_S;
}

/* --- Writing. --- */

WAITS static int container_need(const struct backups *b, const struct backup_place *place, struct error *err)
{
    struct config_changes none = { 0 };
    struct container     *container = NULL;
    int64_t               deadline = soon(b, BACKUP_CALL_MS);
    bool                  created;
    int rc = container_open(b->objects, place->account, place->container, false, deadline, &container, err);

    container_unref(container);
    return rc == -ENOENT ? container_create(b->objects, place->account, place->container, NULL, &none, deadline, &created, err) : rc;
}

WAITS static int begin(struct call *call, struct container *container, int64_t deadline, struct error *err)
{
    (void)deadline;
    return object_put_new(call->b->objects, container, call->name, UINT64_MAX, transfer_deadline(call->b), call->arena, &call->put, err);
}

WAITS static int put_begin_object(const struct backups *b, const struct backup_place *place, struct slice name, struct arena *arena,
                                  void **ret_put, struct error *err)
{
    struct call call = { .b = b, .name = name, .arena = arena };
    int         rc = name.data ? run(&call, place, begin, BACKUP_CALL_MS, err) : -ENOMEM;

    if (rc == 0 && place->key && slice_starts(place->prefix, SLICE(BACKUP_STAGED)))
        object_put_exempt(call.put);
    if (rc == 0)
        *ret_put = call.put;
    return rc;
}

WAITS static int commit(struct call *call, struct container *container, int64_t deadline, struct error *err)
{
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;

    meta.content_type = (ProtobufCBinaryData) { strlen(call->type), (uint8_t *)(uintptr_t)call->type };
    return object_put_commit(call->put, container, &meta, 0, NULL, deadline, err);
}

WAITS static int put_bytes(void *put, struct slice bytes, struct error *err) { return object_put_bytes(put, bytes, err); }
WAITS static void put_free(void *put) { object_put_free(put); }

WAITS static int put_finish_object(const struct backups *b, const struct backup_place *place, void *put, const char *type,
                                   struct error *err)
{
    struct call call = { .b = b, .put = put, .type = type };
    int         rc = object_put_end(put, err);

    return rc ? rc : run(&call, place, commit, BACKUP_CALL_MS, err);
}

/* --- Reading. --- */

WAITS static int find(struct call *call, struct container *container, int64_t deadline, struct error *err)
{
    return object_read(call->b->objects, container, call->name, ROW_FULL, deadline, call->arena, call->object, err);
}

WAITS static int object_find(const struct backups *b, const struct backup_place *place, struct slice name, struct arena *arena,
                             struct stored *ret, struct error *err)
{
    struct call call = { .b = b, .name = name, .arena = arena, .object = arena_new(arena, struct object) };
    int         rc = call.object ? run(&call, place, find, BACKUP_CALL_MS, err) : -ENOMEM;

    if (rc == 0)
        *ret = (struct stored) { call.object->size, name, call.object };
    return rc;
}

WAITS static int object_bytes(const struct backups *b, const struct stored *stored, uint64_t offset, uint64_t size, uint8_t *to,
                              struct error *err)
{
    struct object_body body;
    int                rc = object_body_open(b->objects, stored->object, offset, size, transfer_deadline(b), &body, err);

    for (uint64_t at = 0; rc == 0 && at < size;) {
        struct slice bytes;

        rc = object_body_next(&body, &bytes, err);
        if (rc == 0 && (bytes.size == 0 || bytes.size > size - at))
            rc = error_set(err, -E_CORRUPT, "an object of the backup is cut off");
        if (rc == 0) {
            memcpy(to + at, bytes.data, bytes.size);
            at += bytes.size;
        }
    }
    object_body_close(&body);
    return rc;
}

/* --- All of them. --- */

WAITS static int page(struct call *call, struct container *container, int64_t deadline, struct error *err)
{
    arena_reset(call->arena);
    return container_list(call->b->objects, container, &call->range, deadline, call->arena, &call->page, err);
}

WAITS static int objects_each(const struct backups *b, const struct backup_place *place, const char *start, object_visit visit, void *ctx,
                              struct error *err)
{
    struct arena arena;
    struct call  call = { .b = b, .arena = &arena, .range = { .limit = LIST_PAGE }, .page = { .more = true } };
    uint8_t      after[OBJECT_NAME_MAX];
    int          rc = 0;

    call.range.prefix = slice_str(start);
    arena_init(&arena, LIST_ARENA);
    while (rc == 0 && call.page.more) {
        rc = run(&call, place, page, BACKUP_CALL_MS, err);
        for (uint32_t i = 0; rc == 0 && i < call.page.count; i++)
            rc = visit(ctx, call.page.entries[i].name, call.page.entries[i].value->size, err);
        if (rc || call.page.count == 0)
            break;
        struct slice last = call.page.entries[call.page.count - 1].name;
        memcpy(after, last.data, last.size);
        call.range.after = slice_of(after, last.size);
    }
    arena_done(&arena);
    return rc;
}

/* --- Deleting. --- */

WAITS static int erase(struct call *call, struct container *container, int64_t deadline, struct error *err)
{
    return object_delete(call->b->objects, container, call->name, deadline, err);
}

WAITS static int object_remove(const struct backups *b, const struct backup_place *place, struct slice name, struct error *err)
{
    struct call call = { .b = b, .name = name };
    int         rc = name.data ? run(&call, place, erase, BACKUP_CALL_MS, err) : -ENOMEM;

    return rc == -ENOENT ? 0 : rc;
}

const struct backup_store backup_container_store = {
    .prepare = container_need, .put_begin = put_begin_object, .put_bytes = put_bytes, .put_finish = put_finish_object, .put_free = put_free,
    .find = object_find, .read = object_bytes, .remove = object_remove, .each = objects_each,
};
