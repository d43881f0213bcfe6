/* Stores the bytes of a put a second time: under another encryption (put_again.h), or as new blobs. */
#include "proxy/object/put_again.h"

#include "base/bytes.h"
#include "base/counter.h"
#include "proxy/object/put_private.h"
#include "proxy/object/version.h"
#include "storage/blob/blob_resume.h"

COUNTER(object_puts_reencrypted,
        "Uploads that were stored again since the default encryption changed meanwhile.");
COUNTER(object_puts_recopied,
        "Uploads that were stored again since their write was lost in a split or merge.");

/* --- Under another encryption. --- */

bool object_put_outdated(const struct object_put *put, const struct container *now)
{
    struct default_encryption wanted = container_encryption(now),
                              before = container_encryption(put->container);
    enum encryption_kind has = put->seal ? (enum encryption_kind)put->seal->record.kind : ENCRYPTION_NONE;

    if (wanted.kind == ENCRYPTION_KMS && has == ENCRYPTION_KMS)
        return !slice_equal(wanted.key_id, before.key_id);
    if (wanted.kind == before.kind || wanted.kind == ENCRYPTION_NONE)
        return false;
    return has == ENCRYPTION_NONE || (has == ENCRYPTION_S3 && wanted.kind == ENCRYPTION_KMS);
}

WAITS static int pour(const struct object *from, struct object_put *to, struct error *err)
{
    struct object_body body = {0};
    int rc = object_body_open(to->service, from, 0, from->size, to->deadline, &body, err);

    if (rc == 0)
        rc = put_pour(to, &body, from->size, err);
    object_body_close(&body);
    return rc;
}

/* Reads the put as the object that its commit would have made. */
WAITS static int take_bytes(const struct object_put *old, struct object_put *fresh, struct error *err)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    Rs__Encryption record;
    struct seal_context context;
    struct crypt_key key;
    struct object object = {.value = &value,
                            .meta = &meta,
                            .size = old->size,
                            .policy = old->container->policy,
                            .name = old->name};
    int rc = 0;

    memcpy(object.shard, old->container->shard.id, SHARD_ID_BYTES);
    put_describe_bytes(old, &value, &meta);
    if (old->seal) {
        rc = seal_lend(old->seal, seal_context(&context, object.shard, NULL, 0, old->name), old->arena,
                       &record, &key);
        meta.encryption = &record;
        object.given_key = &key;
    }
    rc = rc ? error_set(err, rc, "the upload's key can't be used") : pour(&object, fresh, err);
    crypt_wipe(&key);
    return rc;
}

WAITS int object_put_replace(struct object_put **io_put, struct object_put *fresh, struct error *err)
{
    struct object_put *old = *io_put;
    int rc = 0;

    if (memcmp(old->container->shard.id, fresh->container->shard.id, SHARD_ID_BYTES) != 0)
        rc = error_set(err, -ENOENT, "the container was deleted");
    else if (get_u64be(old->promised))
        rc = error_set(err, -E_UNAVAILABLE,
                       "the encryption that was announced is not the container's any more");
    else
        rc = take_bytes(old, fresh, err);
    if (rc) {
        object_put_free(fresh);
        return rc;
    }
    if (!old->share) /* A manifest's is not that of its bytes. */
        memcpy(fresh->digest, old->digest, sizeof fresh->digest);
    fresh->committing = old->committing;
    *io_put = fresh;
    object_put_free(old);
    counter_inc(object_puts_reencrypted);
    return 0;
}

/* --- As new blobs. --- */

WAITS static int copy_stored(const struct object_put *put, struct blob_writer *writer, struct error *err)
{
    struct object_body body = {0};
    struct slice bytes = SLICE_NONE;
    uint64_t left = 0;

    for (size_t i = 0; i < put->extent_count; i++)
        left += put->extents[i]->size;
    blob_writer_expect(writer, left);
    int rc =
        body_open_stored(put->service, put->extents, put->extent_count, 0, left, put->deadline, &body, err);
    for (; rc == 0 && left > 0; left -= bytes.size) {
        rc = object_body_next(&body, &bytes, err);
        if (rc == 0 && bytes.size == 0)
            rc = error_set(err, -E_CORRUPT, "the upload's stored bytes end early");
        if (rc == 0)
            rc = blob_write(writer, body.part.buf, body.part.offset, body.part.size, err);
    }
    object_body_close(&body);
    return rc;
}

WAITS int put_renew_stranded(struct object_put *put, int result, struct error *err)
{
    struct blob_writer *writer = NULL;
    Rs__Extent **extents = NULL;
    size_t count = 0;

    if (result != -E_STALE || !put->loss.stranded)
        return result;
    if (put->share)
        return error_set(err, -E_UNAVAILABLE, "the copy was lost in a shard's split or merge");
    int rc = blob_writer_new(put->service->options.blobs, policy_current(put->policy), &put->held.shard,
                             put->name, put->deadline, &writer, err);
    if (rc)
        return rc;
    rc = copy_stored(put, writer, err);
    rc = rc ? rc : blob_writer_finish(writer, put->arena, &extents, &count, err);
    blob_writer_free(rc ? writer : put->writer);
    if (rc)
        return rc;
    put->writer = writer;
    put->extents = extents;
    put->extent_count = count;
    put->loss = (struct row_loss){.name = put->name};
    counter_inc(object_puts_recopied);
    return -E_STALE;
}
