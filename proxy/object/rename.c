/* proxy/object/rename.c - see rename.h. Keys are bound to an object's name, so encrypted bytes are written again. */
#include "proxy/object/rename.h"

#include "base/progress.h"
#include "proxy/object/manifest.h"
#include "proxy/object/put_private.h"
#include "proxy/object/upload.h"
#include "storage/blob/blob_lifetime.h"

enum { STEP_MS = 20000, UPLOADS_SEEN_MAX = 1000 };

struct copying {
    struct object_service *service;
    struct container container; /* Without quotas. */
    const struct object_rename *rename;
    struct object_put *put;
    struct arena arena;
    struct error *err;
};

static const struct object_condition must_be_missing = {.must_be_missing = true};

static int64_t step_deadline(const struct copying *c)
{
    return env_now(c->service->options.env) + STEP_MS * NS_PER_MS;
}

static int64_t transfer_deadline(const struct copying *c)
{
    return env_now(c->service->options.env) + BLOB_TRANSFER_MAX_S * NS_PER_S;
}

/* All that belongs to the object, and nothing that belongs to its version or its row. */
static Rs__ObjectMeta describe_copy(const Rs__ObjectMeta *source)
{
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;

    meta.content_type = source->content_type;
    meta.meta = source->meta;
    meta.n_meta = source->n_meta;
    meta.headers = source->headers;
    meta.n_headers = source->n_headers;
    meta.tags = source->tags;
    meta.n_tags = source->n_tags;
    meta.acl = source->acl;
    meta.owner = source->owner;
    meta.storage_class = source->storage_class;
    meta.checksum_kind = source->checksum_kind;
    meta.checksum_composite = source->checksum_composite;
    if (source->upload.len)
        return meta;
    meta.checksum = source->checksum;
    meta.manifest = source->manifest;
    meta.manifest_size = source->manifest_size;
    meta.manifest_etag = source->manifest_etag;
    meta.segments_encryption = source->segments_encryption;
    return meta;
}

WAITS static int take_bytes(void *ctx, struct slice bytes)
{
    struct copying *c = ctx;

    progress_add_bytes(bytes.size);
    return object_put_bytes(c->put, bytes, c->err);
}

static int encrypt_put(struct copying *c)
{
    const struct put_encryption *encryption = &c->rename->encryption;

    return encryption->kind == ENCRYPTION_NONE ? 0 : object_put_encrypt(c->put, encryption, c->err);
}

WAITS static int copy_bytes(struct copying *c, uint64_t offset, uint64_t size)
{
    int rc =
        object_send(c->service, c->rename->source, offset, size, transfer_deadline(c), take_bytes, c, c->err);

    return rc ? rc : object_put_end(c->put, c->err);
}

/* --- Multipart objects. --- */

WAITS static int abort_earlier_uploads(struct copying *c)
{
    const struct object_rename *rename = c->rename;
    struct upload_item *items = NULL;
    uint32_t count = 0;
    bool more = false;
    int rc = upload_list(c->service, &c->container, SLICE_NONE, NULL, rename->to, SLICE_NONE,
                         UPLOADS_SEEN_MAX, step_deadline(c), &c->arena, &items, &count, &more, c->err);

    for (uint32_t i = 0; rc == 0 && i < count && slice_equal(items[i].name, rename->to); i++)
        if (slice_equal(pb_slice(items[i].upload->initiator_name), rename->mark))
            rc = upload_abort(c->service, &c->container, rename->to, items[i].id, step_deadline(c), c->err);
    return rc == -ENOENT ? -EAGAIN : rc; /* The upload has just ended, perhaps as the copy. */
}

WAITS static int copy_part(struct copying *c, const struct upload_row *upload, const Rs__PartEntry *entry,
                           uint64_t offset, struct complete_part *ret_part)
{
    uint32_t checksum_kind = upload->upload->meta->checksum_kind;
    Rs__Part part = RS__PART__INIT;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = upload_put_new(c->service, &c->container, upload, entry->number, entry->size,
                            transfer_deadline(c), &arena, &c->put, c->err);
    if (rc == 0 && checksum_kind)
        rc = object_put_checksum(c->put, checksum_kind, c->err);
    if (rc == 0)
        rc = encrypt_put(c);
    if (rc == 0)
        rc = copy_bytes(c, offset, entry->size);
    if (rc == 0) {
        *ret_part = (struct complete_part){.number = entry->number};
        memcpy(ret_part->etag, object_put_md5(c->put), sizeof ret_part->etag);
        part.checksum_kind = checksum_kind;
        part.checksum = pb_data(object_put_checksum_value(c->put));
        rc = upload_put_commit(c->put, &c->container, &part, step_deadline(c), c->err);
    }
    c->put = object_put_free(c->put);
    arena_done(&arena);
    return rc;
}

WAITS static int fill_upload(struct copying *c, const uint8_t id[UPLOAD_ID_BYTES])
{
    const struct object_rename *rename = c->rename;
    struct upload_row upload;
    Rs__PartTable *table = NULL;
    Rs__ObjectMeta *made = NULL;
    uint64_t offset = 0;
    uint32_t wrong = 0;
    int rc =
        upload_read(c->service, &c->container, rename->to, id, step_deadline(c), &c->arena, &upload, c->err);

    if (rc == 0)
        rc = object_parts(c->service, rename->source, step_deadline(c), &c->arena, &table, c->err);
    if (rc)
        return rc;
    struct complete_part *parts = arena_array(&c->arena, struct complete_part, table->n_parts + 1);
    if (parts == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < table->n_parts; offset += table->parts[i++]->size) {
        rc = copy_part(c, &upload, table->parts[i], offset, &parts[i]);
        if (rc)
            return rc;
    }
    const struct complete_request request = {.parts = parts,
                                             .count = (uint32_t)table->n_parts,
                                             .condition = &must_be_missing,
                                             .size = rename->source->size};
    return upload_complete(c->service, &c->container, rename->to, id, &request, step_deadline(c), &c->arena,
                           &made, &wrong, c->err);
}

static int set_expiry(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    const struct object *source = ctx;

    (void)arena;
    if (!slice_equal(pb_slice(meta->etag), pb_slice(source->meta->etag)))
        return -E_CONDITION;
    *expires_s = source->value->expires_s;
    return 0;
}

WAITS static int copy_by_upload(struct copying *c)
{
    const struct object_rename *rename = c->rename;
    Rs__ObjectMeta meta = describe_copy(rename->source->meta);
    Rs__Upload upload = RS__UPLOAD__INIT;
    uint8_t id[UPLOAD_ID_BYTES];
    int rc = abort_earlier_uploads(c);

    upload.meta = &meta;
    upload.initiator_name = pb_data(rename->mark);
    if (rc == 0 && rename->encryption.kind != ENCRYPTION_NONE)
        rc = upload_encryption(c->service, &rename->encryption, &c->arena, &meta.encryption, c->err);
    if (rc == 0)
        rc = upload_create(c->service, &c->container, rename->to, &upload, step_deadline(c), &c->arena, id,
                           c->err);
    if (rc)
        return rc;
    rc = fill_upload(c, id);
    if (rc) {
        c->container.shard.config = (struct ballot){0, 0}; /* The parts go under any configuration. */
        (void)upload_abort(c->service, &c->container, rename->to, id, step_deadline(c), NULL);
        return rc;
    }
    if (rename->source->value->expires_s == 0)
        return 0;
    return object_update(c->service, &c->container, rename->to, set_expiry, (void *)rename->source,
                         step_deadline(c), &c->arena, c->err);
}

/* --- Any object. --- */

WAITS static int copy_object(struct copying *c)
{
    const struct object *source = c->rename->source;
    Rs__ObjectMeta meta = describe_copy(source->meta);
    int rc = object_put_new(c->service, &c->container, c->rename->to, 0, transfer_deadline(c), &c->arena,
                            &c->put, c->err);

    if (rc == 0)
        rc = encrypt_put(c);
    if (rc)
        return rc;
    c->put->announced = source->size; /* Shared blobs may be more than one PUT can bring. */
    (void)object_put_class(c->put, pb_slice(meta.storage_class), NULL); /* A class may have been removed. */
    if (!object_put_share(c->put, &c->container, c->rename->from, source)) {
        if (source->meta->upload.len) {
            c->put = object_put_free(c->put);
            return copy_by_upload(c);
        }
        rc = copy_bytes(c, 0, source->size);
        if (rc)
            return rc;
    }
    if (meta.manifest && source->meta->etag.len == sizeof c->put->digest)
        object_put_manifest_md5(c->put, source->meta->etag.data);
    return object_put_commit(c->put, &c->container, &meta, source->value->expires_s, &must_be_missing,
                             step_deadline(c), c->err);
}

/* A copy on the stack, whose quotas can be changed. Being dirty, it is never queued for the statistics. */
static struct container borrow_container(const struct container *container)
{
    struct container copy = *container;

    copy.dirty = true;
    return copy;
}

int object_rename_copy(struct object_service *service, struct container *container,
                       const struct object_rename *rename, struct error *err)
{
    struct copying c = {
        .service = service, .container = borrow_container(container), .rename = rename, .err = err};

    c.container.quota_bytes = QUOTA_WAIVED;
    arena_init(&c.arena, PARTS_ARENA);
    int rc = copy_object(&c);
    object_put_free(c.put);
    arena_done(&c.arena);
    stats_dirty(service, container);
    return rc;
}

int container_check_room(struct object_service *service, struct container *container, uint64_t bytes,
                         int64_t deadline, struct error *err)
{
    struct container only_bytes = borrow_container(container);
    uint64_t room = 0;

    only_bytes.quota_count = UINT64_MAX;
    return put_quota(service, &only_bytes, bytes, 0, deadline, &room, err);
}
