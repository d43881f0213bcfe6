/* proxy/object/update.c - changing the rows of objects and versions: mostly their metadata, without their bytes. */
#include "proxy/object/replication.h"
#include "proxy/object/version.h"

struct update {
    struct object_service *service;
    value_edit             edit;
    void                  *ctx;
    bool                   hidden_too;   /* Also of delete markers and what has expired. */
    const struct object   *current;      /* The version, if it was just read as the current one. */
};

/* Of the metadata alone. */
struct meta_edit {
    object_edit edit;
    void       *ctx;
    const struct replication_change *change;   /* NULL: other clusters are not to hear of it. */
};

static int edit_meta(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, Rs__RowValue *value)
{
    const struct meta_edit *e = ctx;

    if (!e->change || !e->change->id)
        return e->edit(e->ctx, arena, meta, &value->expires_s);
    const Rs__ObjectMeta *before = record_copy(arena, &meta->base);
    int                   rc = before ? e->edit(e->ctx, arena, meta, &value->expires_s) : -ENOMEM;
    return rc ? rc : replication_mark_edit(e->change, before, meta, arena);
}

static int edit_checked(const struct update *u, struct arena *arena, Rs__ObjectMeta *meta, Rs__RowValue *value,
                        struct error *err)
{
    uint32_t mode = meta->lock_mode;
    uint64_t until_us = meta->retain_until_us;
    uint64_t modified_us = meta->modified_us;
    bool     locked = lock_check_delete(u->service, meta, false, NULL) != 0;
    int      rc = u->edit(u->ctx, arena, meta, value);

    /* Tags, ACL and retention leave the time alone. Headers such as X-Object-Manifest decide what a read returns. */
    if (rc == 0 && locked && meta->modified_us != modified_us)
        return error_set(err, -EPERM, "the metadata of a locked version cannot be changed");
    if (rc == 0 && !locked)
        rc = lock_check_reach(u->service, meta, err);
    return rc ? rc : lock_check_edit(u->service, mode, until_us, meta, err);
}

static int update_decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                         struct error *err)
{
    const struct update *u = ctx;
    Rs__ObjectMeta      *meta;
    Rs__RowValue        *value = arena_new(arena, Rs__RowValue);
    struct slice         packed;
    int                  rc;

    if (!now->exists || value_expired(u->service, now->value))
        return error_set(err, -ENOENT, "there is no such object");
    meta = RECORD_UNPACK(arena, rs__object_meta, pb_slice(now->value->meta));
    if (!meta || !value)
        return error_set(err, -E_CORRUPT, "the object's metadata can't be read");
    if (meta->delete_marker)
        return error_set(err, -ENOENT, "the object is deleted");
    *value = *now->value;   /* The same bytes. */
    rc = edit_checked(u, arena, meta, value, err);
    if (rc)
        return rc;
    packed = record_pack(arena, &meta->base);
    if (!packed.data)
        return error_set(err, -ENOMEM, "too much metadata");
    value->meta = pb_data(packed);
    *ret_value = value;
    return 0;
}

/* Without versioning: one conditional write. */
WAITS static int update_plain(struct object_service *s, struct container *c, struct slice name, struct meta_edit *e,
                              int64_t deadline, struct arena *arena, struct error *err)
{
    struct update    u = { s, edit_meta, e, false, NULL };
    struct held      held;
    int              rc = container_settled(c);

    if (rc == 0 && !name_valid(name))
        rc = error_set(err, -ENOENT, "there is no such object");
    if (rc == 0)
        rc = held_container(s, c->shard.id, c->policy, c->shard.config, &held, err);
    if (rc)
        return rc;
    rc = row_update(s->options.rows, &held.shard, name, update_decide, &u, deadline, arena, NULL, NULL, err);
    held_drop(&held);
    return gone_is_stale(rc);
}

/* The version is the head: changed in place. -EAGAIN. */
WAITS static int edit_head(struct name_work *w, struct head *head, const struct update *u, struct error *err)
{
    Rs__RowValue value;
    int          rc;

    if (!head->present && !(u->hidden_too && head->meta))
        return error_set(err, -ENOENT, "there is no such object");
    value = *head->row.value;
    rc = edit_checked(u, &w->arena, head->meta, &value, err);
    return rc ? rc : head_swap(w, head, &value, head->meta, err);
}

/* A noncurrent one. -EAGAIN: it was changed meanwhile, or is the head by now. */
WAITS static int edit_archived(struct name_work *w, const struct head *head, const struct version_ref *version,
                               const struct update *u, Rs__ObjectMeta **ret_meta, struct error *err)
{
    struct row_name row;
    struct slice    name;
    struct head     archived = { .read_at = head->read_at };
    Rs__RowValue    value;
    int             rc;

    if (!version_row(head, w->name, version, &row, &name))
        return error_set(err, -ENOENT, "there is no such version");
    rc = row_read(w->service->options.rows, &w->held.shard, name, ROW_FULL, w->deadline, &w->arena,
                  &archived.row, err);
    if (rc)
        return rc;
    if (archived.row.exists)
        archived.meta = RECORD_UNPACK(&w->arena, rs__object_meta, pb_slice(archived.row.value->meta));
    if (!archived.meta || !version_is(archived.meta, version) || (archived.meta->delete_marker && !u->hidden_too)) {
        rc = version_missed(w, head, version, err);
        return rc ? rc : error_set(err, -ENOENT, "there is no such version");
    }
    value = *archived.row.value;
    rc = version_stays(w, head, archived.meta, err);
    if (rc == 0)
        rc = edit_checked(u, &w->arena, archived.meta, &value, err);
    value.expires_s = 0;
    *ret_meta = archived.meta;
    return rc ? rc : head_swap_row(w, name, &archived, &value, archived.meta, err);
}

/* A copy that outlives the work's arena. */
static int meta_keep(const Rs__ObjectMeta *meta, struct arena *arena, Rs__ObjectMeta **ret_meta, struct error *err)
{
    struct slice    packed = record_pack(arena, &meta->base);
    Rs__ObjectMeta *copy = packed.data ? RECORD_UNPACK(arena, rs__object_meta, packed) : NULL;

    if (!copy)
        return error_set(err, -ENOMEM, "out of memory");
    *ret_meta = copy;
    return 0;
}

WAITS static int update_version(struct update u, struct container *c, struct slice name, const struct version_ref *version,
                                int64_t deadline, struct arena *arena, Rs__ObjectMeta **ret_meta, struct error *err)
{
    struct name_work w;
    struct head      head;
    Rs__ObjectMeta  *meta = NULL;
    int              rc = work_begin(&w, u.service, c, name, deadline, err);

    if (rc)
        return rc == -EINVAL ? -ENOENT : rc;
    for (int tries = 0;; tries++) {
        rc = tries == 0 && u.current ? head_assumed(&w, u.current, &head, err) : head_settled(&w, &head, err);
        if (rc == 0 && (!version->given || (head.meta && version_is(head.meta, version)))) {
            rc = edit_head(&w, &head, &u, err);
            meta = head.meta;
        } else if (rc == 0) {
            rc = edit_archived(&w, &head, version, &u, &meta, err);
        }
        if (rc == -EAGAIN)
            rc = work_again(&w, tries, err);
        else
            break;
        if (rc)
            break;
    }
    if (rc == 0 && ret_meta)
        rc = meta_keep(meta, arena, ret_meta, err);
    work_end(&w);
    return gone_is_stale(rc);
}

WAITS int version_edit(struct object_service *s, struct container *c, struct slice name, const struct version_ref *version,
                       value_edit edit, void *ctx, int64_t deadline, struct arena *arena, Rs__ObjectMeta **ret_meta,
                       struct error *err)
{
    return update_version((struct update) { s, edit, ctx, false, NULL }, c, name, version, deadline, arena, ret_meta, err);
}

int object_note_replication(struct object_service *s, struct container *c, struct slice name, const struct version_ref *version,
                            const struct object *current, object_edit edit, void *ctx, int64_t deadline, struct error *err)
{
    struct meta_edit e = { edit, ctx, NULL };

    return update_version((struct update) { s, edit_meta, &e, true, current }, c, name, version, deadline, NULL, NULL, err);
}

int object_update_version(struct object_service *s, struct container *c, struct slice name,
                          const struct version_ref *version, object_edit edit, void *ctx, int64_t deadline,
                          struct arena *arena, Rs__ObjectMeta **ret_meta, struct error *err)
{
    struct replication_change change;
    struct meta_edit          e = { edit, ctx, &change };
    int                       rc = replication_begin_edit(s, c, name, version, deadline, arena, &change, err);

    if (rc == 0)
        rc = version_edit(s, c, name, version, edit_meta, &e, deadline, arena, ret_meta, err);
    replication_end(&change, rc);
    return rc;
}

int object_update(struct object_service *s, struct container *c, struct slice name, object_edit edit, void *ctx,
                  int64_t deadline, struct arena *arena, struct error *err)
{
    struct version_ref current = { .given = false };

    if (c->config->versioning != VERSIONING_OFF)
        return object_update_version(s, c, name, &current, edit, ctx, deadline, arena, NULL, err);
    struct replication_change change;
    struct meta_edit          e = { edit, ctx, &change };
    int                       rc = replication_begin(s, c, name, NULL, deadline, arena, &change, err);
    if (rc == 0)
        rc = update_plain(s, c, name, &e, deadline, arena, err);
    replication_end(&change, rc);
    return rc;
}
