/* See version_id.h. Each step is one of the service's atomic changes, and may be the last: a crash between two leaves
 * at worst a noncurrent version that was to be deleted, or a hidden marker that hides nothing. */
#include "proxy/object/version_id.h"

#include "proxy/object/version.h"

enum { NEWEST_VERSIONS = 8, WORK_ARENA_MAX = 16 * 1024 * 1024 };

struct version_ref version_position(const Rs__ObjectMeta *meta)
{
    struct version_ref position = {.given = true};

    meta_key(meta, position.id);
    return position;
}

bool version_is_hidden(const Rs__ObjectMeta *meta)
{
    return meta->delete_marker && slice_equal(pb_slice(meta->content_type), SLICE(HIDDEN_MARKER_TYPE));
}

static int give_id(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    (void)ctx;
    (void)expires_s;
    if (!meta_is_null(meta))
        return -EEXIST;
    struct version_ref position = version_position(meta);
    meta->version = pb_data(arena_dup(arena, slice_of(position.id, VERSION_BYTES)));
    meta->null_version = false;
    return meta->version.data ? 0 : -ENOMEM;
}

int object_name_null_version(struct object_service *service, struct container *container, struct slice name,
                             int64_t deadline, struct error *err)
{
    struct object current;
    struct arena arena;

    arena_init(&arena, WORK_ARENA_MAX);
    int rc = object_read(service, container, name, ROW_META, deadline, &arena, &current, err);
    if (rc == 0 && meta_is_null(current.meta))
        rc = object_update(service, container, name, give_id, NULL, deadline, &arena, err);
    arena_done(&arena);
    return rc == -ENOENT || rc == -EEXIST ? 0 : rc;
}

struct unlinking {
    struct object_service *service;
    struct container *container;
    struct slice name;
    int64_t deadline;
    struct error *err;
    struct arena arena;
    struct version_page newest;
    bool history; /* There may be a visible version besides the head. */
};

WAITS static int read_newest(struct unlinking *u)
{
    struct version_range range = {.prefix = u->name, .limit = NEWEST_VERSIONS};
    struct version_page *page = &u->newest;

    arena_reset(&u->arena);
    int rc = object_list_versions(u->service, u->container, &range, u->deadline, &u->arena, page, u->err);
    if (rc)
        return rc;
    while (page->count && !slice_equal(page->items[page->count - 1].name, u->name))
        page->count--;
    u->history = page->count == NEWEST_VERSIONS;
    for (uint32_t i = 0; i < page->count; i++)
        u->history |= !page->items[i].current && !version_is_hidden(page->items[i].meta);
    return 0;
}

WAITS static int delete_version(struct unlinking *u, const struct object_deletion *deletion)
{
    struct object_deleted deleted;

    return object_delete_version(u->service, u->container, u->name, deletion, u->deadline, &u->arena,
                                 &deleted, u->err);
}

/* A hidden marker is needed only as the head, and only while there are other versions. The oldest go first. */
WAITS static int drop_needless_markers(struct unlinking *u)
{
    for (bool again = true; again;) {
        int rc = read_newest(u);
        if (rc)
            return rc;
        again = false;
        for (uint32_t i = u->newest.count; i-- > 0;) {
            const struct version_item *item = &u->newest.items[i];
            if (!version_is_hidden(item->meta) || (item->current && u->history))
                continue;
            rc = delete_version(u, &(struct object_deletion){.version = version_position(item->meta)});
            if (rc && rc != -ENOENT)
                return rc;
            again = rc == 0 && u->newest.count == NEWEST_VERSIONS;
        }
    }
    return 0;
}

/* -EAGAIN: the head changed meanwhile. */
WAITS static int try_unlink(struct unlinking *u, struct object_deletion deletion)
{
    int rc = read_newest(u);

    if (rc)
        return rc;
    const struct version_item *head = u->newest.count && u->newest.items[0].current ? u->newest.items : NULL;
    if (!deletion.version.given && (!head || head->meta->delete_marker))
        return error_set(u->err, -ENOENT, "there is no such object");
    if (!deletion.version.given && meta_is_null(head->meta))
        deletion.version = (struct version_ref){.given = true, .null_version = true};
    if (!head || !version_is(head->meta, &deletion.version) || (deletion.version.given && !u->history))
        return delete_version(u, &deletion);
    rc = deletion.version.given ? lock_check_delete(u->service, head->meta, false, u->err) : 0;
    if (rc == 0)
        rc = object_hide(u->service, u->container, u->name, head->ballot, deletion.condition, u->deadline,
                         &u->arena, u->err);
    if (rc)
        return rc == -ENOENT ? -EAGAIN : rc;
    deletion.condition = NULL; /* It held for the head, and a noncurrent version has no expiry time. */
    return deletion.version.given ? delete_version(u, &deletion) : 0;
}

int object_unlink(struct object_service *service, struct container *container, struct slice name,
                  const struct object_deletion *deletion, int64_t deadline, struct error *err)
{
    struct unlinking u = {
        .service = service, .container = container, .name = name, .deadline = deadline, .err = err};
    int rc = -EAGAIN;

    assert(container->config->versioning != VERSIONING_OFF);
    arena_init(&u.arena, WORK_ARENA_MAX);
    for (int tries = 0; rc == -EAGAIN && tries < VERSION_TRIES_MAX; tries++)
        rc = try_unlink(&u, *deletion);
    /* Also when the version is gone: an earlier request may have ended before this step. */
    if (rc == 0 || rc == -ENOENT) {
        int dropped = drop_needless_markers(&u);
        rc = dropped ? dropped : rc;
    }
    arena_done(&u.arena);
    return rc == -EAGAIN ? error_set(err, -E_UNAVAILABLE, "too many others change the object at once") : rc;
}

static bool all_hidden(const struct version_page *page)
{
    for (uint32_t i = 0; i < page->count; i++)
        if (!version_is_hidden(page->items[i].meta))
            return false;
    return page->count > 0;
}

int container_drop_hidden_markers(struct object_service *service, struct container *container,
                                  int64_t deadline, struct error *err)
{
    struct unlinking u = {.service = service, .container = container, .deadline = deadline, .err = err};
    struct version_range range = {.limit = NEWEST_VERSIONS};
    struct version_page page;
    struct arena arena;
    int rc = 0;

    arena_init(&arena, WORK_ARENA_MAX);
    arena_init(&u.arena, WORK_ARENA_MAX);
    while (rc == 0) {
        arena_reset(&arena);
        rc = object_list_versions(service, container, &range, deadline, &arena, &page, err);
        if (rc || !all_hidden(&page))
            break;
        u.name = page.items[0].name;
        rc = drop_needless_markers(&u);
    }
    arena_done(&u.arena);
    arena_done(&arena);
    return rc;
}
