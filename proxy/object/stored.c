/* proxy/object/stored.c - see stored.h. */
#include "proxy/object/stored.h"

#include <assert.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "proxy/object/event.h"
#include "proxy/object/put_private.h"
#include "proxy/object/replication.h"
#include "proxy/object/upload.h"

enum { STEP_MS = 30000, PIECE_BYTES = 1024 * 1024 };

/* --- Reading. --- */

/* What only the rows of this cluster mean. */
static void forget_rows(Rs__ObjectMeta *meta)
{
    meta->first_upload = pb_data(meta_first_upload(meta));
    meta->upload = meta->first_upload;
    meta->null_key = meta->table_suffix = pb_data(SLICE_NONE);
    meta->dying = meta->returning = false;
    meta->source_time = meta->kept_size = 0;
    meta->source_node = 0;
}

WAITS static int read_parts(struct object_service *s, struct stored_version *v, int64_t deadline,
                            struct arena *arena, struct error *err)
{
    int rc = table_read(s, &v->source, deadline, arena, &v->parts, err);

    v->size = 0;
    for (size_t i = 0; rc == 0 && i < v->parts->n_parts; i++) {
        Rs__PartEntry *part = v->parts->parts[i];

        part->stored = 0;
        for (size_t e = 0; e < part->n_extents; e++)
            part->stored += part->extents[e]->size;
        part->n_extents = 0;
        part->suffix = pb_data(SLICE_NONE);
        v->size += part->stored;
    }
    return rc;
}

static bool same_version(const Rs__ObjectMeta *a, const Rs__ObjectMeta *b)
{
    uint8_t x[VERSION_BYTES], y[VERSION_BYTES];

    meta_key(a, x);
    meta_key(b, y);
    return memcmp(x, y, VERSION_BYTES) == 0;
}

int stored_version_read(struct object_service *s, struct container *c, const struct version_item *item,
                        int64_t deadline, struct arena *arena, struct stored_version *ret, struct error *err)
{
    const struct version_ref ref = replica_ref(item->meta);
    struct object *o = &ret->source;

    *ret = (struct stored_version){.name = item->name};
    int rc = object_read_version(s, c, item->name, &ref, ROW_FULL, deadline, arena, o, err);
    bool marker = rc == -ENOENT && o->meta && o->meta->delete_marker;
    if (rc && !marker)
        return rc;
    if (!item->current && !same_version(item->meta, o->meta)) /* A new null version has replaced it. */
        return -ENOENT;
    ret->meta = record_copy(arena, &o->meta->base);
    if (ret->meta == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    forget_rows(ret->meta);
    if (marker)
        return 0;
    ret->expires_s = o->value->expires_s;
    ret->size = meta_stored(o->meta, o->value->size);
    rc = o->meta->upload.len ? read_parts(s, ret, deadline, arena, err) : 0;
    o->meta->encryption = NULL;
    o->size = ret->size;
    return rc == -ENOENT ? -E_UNAVAILABLE : rc; /* Only the version's own row can say that it is gone. */
}

int stored_body_open(struct object_service *s, const struct stored_version *v, uint64_t offset, uint64_t size,
                     struct object_body *ret_body, struct error *err)
{
    assert(v->source.meta && !v->source.meta->encryption);
    return object_body_open(s, &v->source, offset, size, TASK_FOREVER, ret_body, err);
}

/* --- Placing: bytes. --- */

struct placing {
    struct object_service *service;
    struct container container; /* Without its configuration's ballot: settings that change do not matter. */
    struct held held;
    const struct stored_version *version;
    struct stored_source source;
    struct slice lent;
    const struct policy *policy;
    struct arena arena;
    Rs__ObjectMeta meta;
    Rs__RowValue value;
    uint8_t key[VERSION_BYTES], group[UPLOAD_ID_BYTES];
    struct blob_writer *writer; /* Keeps its blobs from garbage collection until a row names them. */
};

static int64_t step_until(const struct placing *p)
{
    return env_now(p->service->options.env) + STEP_MS * NS_PER_MS;
}

WAITS static int take_bytes(struct placing *p, uint8_t *out, size_t size, struct error *err)
{
    while (size > 0) {
        int rc = p->lent.size ? 0 : p->source.next(p->source.ctx, &p->lent, err);
        if (rc)
            return rc;
        size_t n = p->lent.size < size ? p->lent.size : size;
        assert(n > 0);
        out = slice_put(out, slice_of(p->lent.data, n));
        p->lent = slice_from(p->lent, n);
        size -= n;
    }
    return 0;
}

WAITS static int write_blobs(struct placing *p, struct slice owner, uint64_t size, Rs__Extent ***ret_extents,
                             size_t *ret_count, struct error *err)
{
    blob_writer_free(p->writer);
    p->writer = NULL;
    int rc = blob_writer_new(p->service->options.blobs, policy_current(p->policy), &p->held.shard, owner,
                             TASK_FOREVER, &p->writer, err);

    while (rc == 0 && size > 0) {
        uint32_t n = size < PIECE_BYTES ? (uint32_t)size : PIECE_BYTES;
        struct buf *buf = buf_new(n);

        rc = buf ? take_bytes(p, buf->data, n, err) : error_set(err, -ENOMEM, "out of memory");
        if (rc == 0)
            rc = blob_write(p->writer, buf, 0, n, err);
        buf_unref(buf);
        size -= n;
    }
    return rc ? rc : blob_writer_finish(p->writer, &p->arena, ret_extents, ret_count, err);
}

WAITS static int write_plain(struct placing *p, struct error *err)
{
    uint64_t size = p->version->size;

    if (size > ROW_INLINE_MAX)
        return write_blobs(p, p->version->name, size, &p->value.extents, &p->value.n_extents, err);
    uint8_t *data = arena_alloc(&p->arena, size + 1);
    if (data == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    p->value.data = pb_data(slice_of(data, size));
    return take_bytes(p, data, size, err);
}

/* An upload names the group of parts until the version does; garbage collection would take them otherwise. */
WAITS static int open_group(struct placing *p, struct error *err)
{
    Rs__Upload upload = RS__UPLOAD__INIT;
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct row_name row;

    upload.started_us = upload.state_us = service_now_us(p->service);
    upload.meta = &p->meta;
    value.meta = pb_data(record_pack(&p->arena, &upload.base));
    value.extents = p->value.extents = group_extent(p->group, &p->arena);
    value.n_extents = p->value.n_extents = 1;
    if (value.meta.data == NULL || value.extents == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    return row_write(p->service->options.rows, &p->held.shard, name_upload(&row, p->version->name, p->group),
                     &value, step_until(p), NULL, NULL, err);
}

WAITS static int close_group(struct placing *p, struct error *err)
{
    struct row_name row;

    return row_erase(p->service, &p->held.shard, name_upload(&row, p->version->name, p->group), step_until(p),
                     err);
}

/* The suffix is fixed, so that a second attempt replaces the rows of the first. */
WAITS static int write_part(struct placing *p, Rs__PartEntry *entry, struct error *err)
{
    static const uint8_t suffix[PART_SUFFIX_BYTES] = {[PART_SUFFIX_BYTES - 1] = 1};
    Rs__Part part = RS__PART__INIT;
    struct row_name name;
    struct slice row = name_part(&name, p->group, entry->number, suffix);
    int rc = entry->stored ? write_blobs(p, row, entry->stored, &entry->extents, &entry->n_extents, err) : 0;

    part.size = entry->size;
    part.object = pb_data(p->version->name);
    part.modified_us = service_now_us(p->service);
    entry->suffix = pb_data(slice_of(suffix, sizeof suffix));
    return rc ? rc
              : part_write(p->service, &p->held.shard, row, &part, entry->extents, entry->n_extents,
                           step_until(p), &p->arena, err);
}

WAITS static int write_parts(struct placing *p, struct error *err)
{
    Rs__PartTable *table = record_copy(&p->arena, &p->version->parts->base);
    struct slice inline_table = SLICE_NONE;

    if (table == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    int rc = open_group(p, err);
    p->meta.upload = pb_data(slice_of(p->group, UPLOAD_ID_BYTES));
    for (size_t i = 0; rc == 0 && i < table->n_parts; i++)
        rc = write_part(p, table->parts[i], err);
    if (rc == 0)
        rc = table_place(p->service, p->container.data_policy, &p->held.shard, p->group, p->version->name,
                         table, step_until(p), &p->arena, &p->meta, &inline_table, err);
    p->value.data = pb_data(inline_table);
    return rc;
}

WAITS static int write_bytes(struct placing *p, struct error *err)
{
    uint64_t room;
    int rc = p->source.within_quota
                 ? put_own_quota(p->service, &p->container, p->version->size, 0, step_until(p), &room, err)
                 : 0;

    if (rc || p->version->parts == NULL)
        return rc ? rc : write_plain(p, err);
    rc = write_parts(p, err);
    if (rc == -E_CORRUPT) /* No later attempt will end the upload. */
        (void)close_group(p, NULL);
    return rc;
}

/* --- Placing: rows. --- */

struct spot {
    enum { SPOT_NONE, SPOT_HEAD, SPOT_OLDER } kind; /* NONE: it is there, or a client has replaced it. */
    struct row_name name;
    struct head head, row;
};

WAITS static int find_spot(struct placing *p, struct name_work *w, bool newest, struct spot *ret,
                           struct error *err)
{
    uint8_t head_key[VERSION_BYTES];
    int rc = head_settled(w, &ret->head, err);
    const Rs__ObjectMeta *head = ret->head.meta;

    ret->kind = SPOT_NONE;
    if (rc)
        return rc;
    if (head) {
        meta_key(head, head_key);
        if (memcmp(head_key, p->key, VERSION_BYTES) == 0 || (meta_is_null(head) && meta_is_null(&p->meta)))
            return 0;
    } else if (ret->head.row.ballot.time == 0) {
        ret->kind = SPOT_HEAD;
        return 0;
    } else if (newest) { /* A client has deleted it. */
        return 0;
    }
    ret->row = (struct head){.read_at = ret->head.read_at};
    rc = row_read(w->service->options.rows, &w->held.shard, name_version(&ret->name, w->name, p->key),
                  ROW_META, w->deadline, &w->arena, &ret->row.row, err);
    if (rc == 0 && ret->row.row.ballot.time == 0)
        ret->kind = head ? SPOT_OLDER : SPOT_HEAD;
    return rc;
}

WAITS static int write_row(struct placing *p, struct name_work *w, struct spot *spot, struct error *err)
{
    Rs__RowValue value = p->value;
    Rs__ObjectMeta meta = p->meta;

    if (spot->kind == SPOT_HEAD) {
        value.counted = !meta.delete_marker;
        value.expires_s = p->version->expires_s;
        return head_swap(w, &spot->head, &value, &meta, err);
    }
    meta.null_version = meta_is_null(&meta);
    meta.version = pb_data(slice_of(p->key, VERSION_BYTES));
    if (meta.null_version &&
        spot->head.meta->null_key.len == 0) { /* The head says which null version counts. */
        Rs__RowValue head = *spot->head.row.value;

        spot->head.meta->null_key = meta.version;
        int rc = head_swap(w, &spot->head, &head, spot->head.meta, err);
        if (rc)
            return rc;
    }
    return head_swap_row(w, name_slice(&spot->name), &spot->row, &value, &meta, err);
}

/* Without 'writes', it only looks. '*ret_wanted': the version had no row yet. */
WAITS static int visit_spot(struct placing *p, bool newest, bool writes, bool *ret_wanted, struct error *err)
{
    struct name_work w;
    struct spot spot = {0};
    int rc = work_begin(&w, p->service, &p->container, p->version->name, step_until(p), err);

    if (rc)
        return rc;
    for (int tries = 0; rc == 0; tries++) {
        rc = find_spot(p, &w, newest, &spot, err);
        if (rc == 0 && writes && spot.kind != SPOT_NONE)
            rc = write_row(p, &w, &spot, err);
        if (rc != -EAGAIN)
            break;
        rc = work_again(&w, tries, err);
    }
    work_end(&w);
    *ret_wanted = spot.kind != SPOT_NONE;
    return rc;
}

WAITS static int place(struct placing *p, bool newest, struct error *err)
{
    const struct stored_version *v = p->version;
    struct replication_change change;
    bool wanted = false;
    int rc = visit_spot(p, newest, false, &wanted, err);

    if (rc == 0 && wanted)
        rc = write_bytes(p, err);
    if (rc == 0 && wanted && replication_is_owed(&p->meta)) /* The queues were lost with the cluster. */
        rc = replication_begin(p->service, &p->container, v->name, NULL, step_until(p), &p->arena, &change,
                               err);
    if (rc == 0 && wanted)
        rc = visit_spot(p, newest, true, &wanted, err);
    return rc == 0 && v->parts ? close_group(p, err) : rc;
}

/* 'seed' tells apart the groups of parts that one version gets in one container. */
static int open_placing(struct placing *p, struct object_service *s, struct container *c,
                        const struct stored_version *v, struct stored_source source, uint64_t seed,
                        struct error *err)
{
    *p = (struct placing){.service = s,
                          .container = *c,
                          .version = v,
                          .source = source,
                          .meta = *v->meta,
                          .value = RS__ROW_VALUE__INIT};
    if (!name_valid(v->name) || (v->parts != NULL) != (v->meta->first_upload.len == UPLOAD_ID_BYTES))
        return error_set(err, -E_CORRUPT, "the record of a version is damaged");
    if (object_class_policy(s, pb_slice(v->meta->storage_class), &p->policy) || p->policy == NULL)
        p->policy = c->data_policy;
    p->container.shard.config = (struct ballot){0, 0};
    p->container.dirty = true; /* The statistics must keep no reference to this copy. */
    p->value.size = v->size;
    meta_key(v->meta, p->key);
    /* Copies of a multipart object may have one upload ID, so each version gets a group of its own. */
    XXH128_hash_t hash =
        XXH3_128bits_withSeed(v->name.data, v->name.size, XXH3_64bits(p->key, VERSION_BYTES) ^ seed);
    put_u64be(p->group, hash.high64);
    put_u64be(p->group + 8, hash.low64);
    int rc = held_container(s, c->shard.id, c->policy, p->container.shard.config, &p->held, err);
    if (rc == 0)
        arena_init(&p->arena, PARTS_ARENA);
    return rc;
}

WAITS static void close_placing(struct placing *p, struct container *c)
{
    blob_writer_free(p->writer);
    arena_done(&p->arena);
    held_drop(&p->held);
    stats_dirty(p->service, c);
}

int stored_version_place(struct object_service *s, struct container *c, const struct stored_version *v,
                         bool newest, struct stored_source source, struct error *err)
{
    struct placing p;
    int rc = open_placing(&p, s, c, v, source, 0, err);

    if (rc)
        return rc;
    p.container.quota_bytes = p.container.quota_count = UINT64_MAX; /* The container held these versions. */
    rc = place(&p, newest, err);
    close_placing(&p, c);
    return rc;
}

/* --- Putting. --- */

WAITS static int replace_head(struct placing *p, struct name_work *w, uint64_t since_us, struct error *err)
{
    Rs__RowValue value = p->value;
    struct head head;
    int rc = head_settled(w, &head, err);

    if (rc)
        return rc;
    if (head.meta && head.meta->modified_us >= since_us)
        return error_set(err, -EEXIST, "a client has changed the object meanwhile");
    value.counted = true;
    value.expires_s = p->version->expires_s;
    if (w->container->config->versioning == VERSIONING_OFF)
        return head_swap(w, &head, &value, &p->meta, err);
    version_stamp(w, &head, &p->meta, p->key);
    return version_replace(w, &head, &value, &p->meta, err);
}

WAITS static int commit_head(struct placing *p, struct container *c, uint64_t since_us, int64_t deadline,
                             struct error *err)
{
    struct name_work w;
    int rc = work_begin(&w, p->service, c, p->version->name, deadline, err);

    if (rc)
        return rc;
    for (int tries = 0; rc == 0 && (rc = replace_head(p, &w, since_us, err)) == -EAGAIN; tries++)
        rc = work_again(&w, tries, err);
    p->meta.null_key = pb_data(SLICE_NONE); /* That key was in the arena of the try. */
    work_end(&w);
    return gone_is_stale(rc);
}

WAITS static int commit_put(struct placing *p, struct container *c, uint64_t since_us, struct error *err)
{
    uint64_t now_us = service_now_us(p->service);
    const struct event_subject subject = {.type = EVENT_PUT,
                                          .modified_us = now_us > since_us ? now_us : since_us};
    int64_t deadline = step_until(p);
    struct replication_change change;
    struct event_change *event;

    p->meta.modified_us = subject.modified_us;
    p->meta.version = pb_data(SLICE_NONE);
    p->meta.null_version = false;
    p->meta.replication = NULL;
    lock_default(c, &p->meta, service_now_us(p->service));
    int rc = event_begin(p->service, c, p->version->name, &subject, deadline, &event, err);
    if (rc)
        return rc;
    rc = replication_begin(p->service, c, p->version->name, &p->meta, deadline, &p->arena, &change, err);
    if (rc == 0)
        rc = replication_mark_new(&change, &p->meta, &p->arena);
    if (rc == 0)
        rc = commit_head(p, c, since_us, deadline, err);
    replication_end(&change, rc);
    return event_end(event, rc, &p->meta, p->value.size, err);
}

int stored_version_put(struct object_service *s, struct container *c, const struct stored_version *v,
                       uint64_t since_us, struct stored_source source, struct error *err)
{
    struct placing p;
    int rc = open_placing(&p, s, c, v, source, since_us, err);

    assert(!v->meta->delete_marker);
    if (rc)
        return rc;
    rc = write_bytes(&p, err);
    if (rc == 0)
        rc = commit_put(&p, c, since_us, err);
    if (v->parts && (rc == 0 || rc == -EEXIST))
        (void)close_group(&p, NULL);
    close_placing(&p, c);
    return rc;
}

int stored_bytes_seal(struct object_service *s, const struct object *o, struct arena *arena,
                      struct slice *io_bytes, struct error *err)
{
    const Rs__Encryption *old = o->meta->encryption;
    const struct put_encryption same = {old->kind, o->given_key, pb_slice(old->kms_blob),
                                        pb_slice(old->kms_context), old->bucket_key};
    size_t size = crypt_stored_size(io_bytes->size);
    uint8_t *sealed = arena_alloc(arena, size);
    struct seal_context context;
    struct seal *seal = NULL;
    int rc = sealed
                 ? seal_new(s, &same, seal_context(&context, o->shard, NULL, 0, o->name), arena, &seal, err)
                 : -ENOMEM;

    if (rc)
        return rc;
    rc = crypt_seal(&seal->key, 0, true, *io_bytes, sealed);
    seal_done(seal);
    seal->record.bound_bucket = old->bound_bucket;
    o->meta->encryption = &seal->record;
    o->meta->plain_size = io_bytes->size;
    *io_bytes = slice_of(sealed, size);
    return rc;
}

/* --- Accounts. --- */

void object_put_exempt(struct object_put *put)
{
    put->room = UINT64_MAX;
}

int account_recreate(struct object_service *s, struct slice account, struct slice config, int64_t deadline,
                     struct error *err)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    struct row_state row;
    struct arena arena;
    struct held held;
    int rc = held_account(s, account, ACCOUNT_CONTAINERS, &held, err);

    if (rc)
        return rc;
    value.meta = pb_data(config);
    arena_init(&arena, CONTAINER_ARENA_MAX);
    rc = row_read(s->options.rows, &held.shard, SLICE_NONE, ROW_META, deadline, &arena, &row, err);
    if (rc == 0 && !row.exists)
        rc = row_write(s->options.rows, &held.shard, SLICE_NONE, &value, deadline, NULL, NULL, err);
    arena_done(&arena);
    held_drop(&held);
    quota_forget(s, account);
    return rc;
}
