/* proxy/object/put.c - one object on its way in.
 *
 * Up to ROW_INLINE_MAX bytes stay in memory and go into the row. Longer bodies
 * fill buffers of the policy's unit (so that the blob writer need not copy); a
 * full buffer goes to the hasher (hasher.h) and to the blob writer, whose window
 * bounds what is in flight.
 *
 *   RECEIVING --- object_put_end() ---> COMPLETE --- object_put_commit(): 0 ---> COMMITTED
 *
 * Dropped before COMPLETE the blob writer asks the devices to forget; after it,
 * bytes that no row names are for garbage collection. */
#include "base/budget.h"
#include "base/schedule/flow.h"
#include "proxy/object/put_private.h"

#include <stdlib.h>

#include "base/bytes.h"
#include "proxy/object/event.h"
#include "proxy/object/manifest.h"
#include "proxy/object/migration.h"
#include "proxy/object/put_again.h"
#include "proxy/object/rename.h"
#include "proxy/object/replication.h"
#include "proxy/object/segments.h"
#include "proxy/object/share.h"
#include "proxy/object/version.h"
#include "storage/blob/blob_resume.h"

static const struct fsm_state states[] = {
    [PUT_RECEIVING] = { "receiving", FSM_TO(PUT_COMPLETE) },
    [PUT_COMPLETE] = { "complete", FSM_TO(PUT_COMMITTED) },
    [PUT_COMMITTED] = { "committed", 0 },
};

enum { BUFFER_MIN = 4096 };

/* --- Quotas. --- */

WAITS int put_own_quota(struct object_service *s, struct container *c, uint64_t announced, uint64_t counted, int64_t deadline,
                        uint64_t *ret_room, struct error *err)
{
    struct shard_stats stats;
    uint64_t           room;

    *ret_room = UINT64_MAX;
    if (c->quota_bytes == QUOTA_WAIVED)
        return 0;
    int rc = account_room(s, c->account, counted, deadline, &room, err);
    if (rc)
        return rc;
    if (c->quota_bytes != UINT64_MAX || c->quota_count != UINT64_MAX) {
        rc = container_stats_quick(s, c, deadline, &stats, err);
        if (rc)
            return rc;
        if (stats.count >= c->quota_count)
            return error_set(err, -EDQUOT, "The upload exceeds the bucket's quota of %llu objects.", (unsigned long long)c->quota_count);
        uint64_t left = quota_room(c->quota_bytes, stats.bytes, counted);
        if (announced != UINT64_MAX && announced > left)
            return error_set(err, -EDQUOT, "The upload exceeds the bucket's quota of %llu bytes.", (unsigned long long)c->quota_bytes);
        if (left < room)
            room = left;
    }
    if (announced != UINT64_MAX && announced > room)
        return error_set(err, -EDQUOT, "The upload exceeds the project's quota.");
    *ret_room = room;
    return 0;
}

WAITS int put_quota(struct object_service *s, struct container *c, uint64_t announced, uint64_t counted, int64_t deadline,
                    uint64_t *ret_room, struct error *err)
{
    int rc = put_own_quota(s, c, announced, counted, deadline, ret_room, err);

    return rc ? rc : segments_check_quota(s, c, announced, counted, deadline, ret_room, err);
}

/* --- Receiving. --- */

/* Full buffers are what the blob writer takes without copying. */
static void put_policy(struct object_put *put, const struct policy *policy)
{
    uint64_t unit = policy->erasure ? (uint64_t)policy->k * EC_UNIT_BYTES : REPLICA_CHUNK_BYTES;

    put->policy = policy;
    put->unit = unit <= BUF_SIZE_MAX ? (uint32_t)unit : REPLICA_CHUNK_BYTES;
}

int object_put_class(struct object_put *put, struct slice storage_class, struct error *err)
{
    const struct policy *policy;

    if (put->size > 0 || put->buf)
        return error_set(err, -EINVAL, "bytes are there already");
    if (object_class_policy(put->service, storage_class, &policy))
        return error_set(err, -ENOENT, "there is no storage class '%.*s'", SLICE_ARG(storage_class));
    put_policy(put, policy ? policy : put->container->data_policy);
    return 0;
}

WAITS int put_begin(struct object_service *s, struct container *c, struct slice row, uint64_t size, int64_t deadline,
                    struct arena *arena, bool never_inline, struct object_put **ret_put, struct error *err)
{
    struct object_put *put;
    int                rc;

    if (size != UINT64_MAX && size > OBJECT_SIZE_MAX)
        return error_set(err, -E_LIMIT, "objects have at most %llu bytes", (unsigned long long)OBJECT_SIZE_MAX);
    put = arena_new(arena, struct object_put);
    if (!put)
        return error_set(err, -ENOMEM, "out of memory");
    put->service = s;
    put->name = put->loss.name = row;
    put->never_inline = never_inline;
    put->arena = arena;
    put->deadline = deadline;
    put->announced = size;
    put_policy(put, c->data_policy);
    put->container = container_ref(c);
    fsm_init(&put->fsm, states, PUT_RECEIVING);
    hasher_init(&put->hasher, &s->md5);
    rc = held_container(s, c->shard.id, c->policy, c->shard.config, &put->held, err);
    if (rc == 0)
        rc = put_quota(s, c, size, 0, deadline, &put->room, err);
    if (rc) {
        object_put_free(put);
        return rc;
    }
    *ret_put = put;
    return 0;
}

int object_put_new(struct object_service *s, struct container *c, struct slice name, uint64_t size, int64_t deadline,
                   struct arena *arena, struct object_put **ret_put, struct error *err)
{
    static const struct put_encryption by_default = { .kind = ENCRYPTION_S3 };
    struct object_put *put;
    int                rc;

    if (!name_valid(name))
        return error_set(err, -EINVAL, "object names have 1 to %d bytes, none of them NUL", OBJECT_NAME_MAX);
    rc = put_begin(s, c, name, size, deadline, arena, false, &put, err);
    if (rc == 0)
        put->must_seal = container_encryption(c).kind != ENCRYPTION_NONE;
    if (rc == 0 && container_encryption(c).kind == ENCRYPTION_S3) {
        rc = object_put_encrypt(put, &by_default, err);
        if (rc)
            object_put_free(put);
    }
    if (rc == 0)
        *ret_put = put;
    return rc;
}

int object_put_encrypt(struct object_put *put, const struct put_encryption *encryption, struct error *err)
{
    struct seal_context context;
    struct seal        *seal;
    bool                part = put->upload_row.size > 0;
    int                 rc;

    if (put->size > 0)
        return error_set(err, -EINVAL, "bytes are there already");
    rc = seal_new(put->service, encryption,
                  seal_context(&context, put->container->shard.id, part ? put->upload : NULL, put->part,
                               part ? put->object : put->name),
                  put->arena, &seal, err);
    if (rc)
        return rc;
    if (part && (!put->must_seal || put->upload_record.kind != seal->record.kind ||
                 !slice_equal(pb_slice(put->upload_record.key_md5), pb_slice(seal->record.key_md5)))) {
        seal_done(seal);
        return error_set(err, -EINVAL, "the upload was begun with another encryption");
    }
    seal_done(put->seal);
    put->seal = seal;
    return 0;
}

/* Bytes that the row and its blobs have. */
static uint64_t stored_size(const struct object_put *put)
{
    return put->seal ? crypt_stored_size(put->size) : put->size;
}

int object_put_room(struct object_put *put, uint8_t **ret_data, size_t *ret_capacity, struct error *err)
{
    if (!put->buf) {
        uint64_t left = put->announced == UINT64_MAX || put->announced < put->size ? put->unit
                                                                                  : put->announced - put->size;
        if (left < BUFFER_MIN)
            left = BUFFER_MIN;
        put->capacity = left < put->unit ? (uint32_t)left : put->unit;
        if (put->size == 0 && put->capacity > BUDGET_SMALL_BYTES && !budget_admits_transfer(task_flow().project))
            return error_set(err, -E_OVERLOAD, "too many transfers are in progress");
        put->buf = buf_new(put->capacity);
        put->filled = 0;
        if (!put->buf)
            return error_set(err, -ENOMEM, "out of memory");
    }
    *ret_data = put->buf->data + put->filled;
    *ret_capacity = put->capacity - put->filled;
    return 0;
}

/* The buffer's bytes go to the hasher, and to the devices unless they are shared. */
WAITS static int put_flush(struct object_put *put, struct error *err)
{
    int rc;

    if (!put->writer && !put->share) {
        rc = blob_writer_new(put->service->options.blobs, policy_current(put->policy), &put->held.shard, put->name,
                             put->deadline, &put->writer, err);
        if (rc)
            return rc;
        blob_writer_expect(put->writer, put->announced == UINT64_MAX ? 0 : put->announced);
    }
    rc = hasher_add(&put->hasher, put->buf, put->filled, true, put->deadline, err);
    if (rc == 0 && put->seal)
        rc = seal_add(put->seal, put->writer, put->buf, put->filled, err);
    else if (rc == 0 && !put->share)
        rc = blob_write(put->writer, put->buf, 0, put->filled, err);
    put->buf = buf_unref(put->buf);
    put->filled = 0;
    return rc;
}

int object_put_filled(struct object_put *put, size_t n, struct error *err)
{
    put->filled += (uint32_t)n;
    put->size += n;
    if (put->size > OBJECT_SIZE_MAX)
        return error_set(err, -E_LIMIT, "objects have at most %llu bytes", (unsigned long long)OBJECT_SIZE_MAX);
    if (put->size > put->room)
        return error_set(err, -EDQUOT, "The upload exceeds the quota of the bucket or the project.");
    /* The last buffer stays until the end, which decides whether it goes inline. */
    if (put->filled == put->capacity && (put->size > ROW_INLINE_MAX || put->capacity == put->unit))
        return put_flush(put, err);
    if (put->filled == put->capacity && put->size != put->announced)
        return error_set(err, -E_LIMIT, "the body is longer than announced");
    return 0;
}

int object_put_bytes(struct object_put *put, struct slice bytes, struct error *err)
{
    while (bytes.size > 0) {
        uint8_t *to = NULL;
        size_t   n = 0;
        int      rc = object_put_room(put, &to, &n, err);

        if (rc)
            return rc;
        if (n > bytes.size)
            n = bytes.size;
        memcpy(to, bytes.data, n);
        bytes = slice_from(bytes, n);
        rc = object_put_filled(put, n, err);
        if (rc)
            return rc;
    }
    return 0;
}

/* The buffer becomes what the row will have. The hasher may still hold the plain one. */
static int seal_in_row(struct object_put *put, struct error *err)
{
    struct buf *sealed;
    int         rc = seal_inline(put->seal, put->buf, put->filled, &sealed, err);

    if (rc)
        return rc;
    buf_unref(put->buf);
    put->buf = sealed;
    put->filled = (uint32_t)crypt_stored_size(put->size);
    return 0;
}

int object_put_end(struct object_put *put, struct error *err)
{
    int rc = 0;

    if (put->share) {
        rc = put->filled > 0 ? put_flush(put, err) : 0;
    } else if (put->writer || stored_size(put) > ROW_INLINE_MAX || (put->never_inline && put->size > 0)) {
        if (put->filled > 0)
            rc = put_flush(put, err);
        if (rc == 0 && put->seal)
            rc = seal_end(put->seal, put->writer, err);
        if (rc == 0)
            rc = blob_writer_finish(put->writer, put->arena, &put->extents, &put->extent_count, err);
    } else if (put->filled > 0) {
        rc = hasher_add(&put->hasher, put->buf, put->filled, false, put->deadline, err);
        if (rc == 0 && put->seal)
            rc = seal_in_row(put, err);
    }
    if (rc == 0)
        rc = hasher_end(&put->hasher, put->digest, err);
    if (rc == 0)
        fsm_move(&put->fsm, PUT_COMPLETE);
    return rc;
}

WAITS int put_pour(struct object_put *put, struct object_body *body, uint64_t size, struct error *err)
{
    struct slice bytes = SLICE_NONE;
    int          rc = 0;

    for (uint64_t left = size; rc == 0 && left > 0; left -= bytes.size) {
        rc = object_body_next(body, &bytes, err);
        if (rc == 0 && bytes.size == 0)
            rc = error_set(err, -E_CORRUPT, "the upload's stored bytes end early");
        if (rc == 0)
            rc = object_put_bytes(put, bytes, err);
    }
    return rc ? rc : object_put_end(put, err);
}

uint64_t object_put_size(const struct object_put *put)
{
    return put->size;
}

const uint8_t *object_put_md5(const struct object_put *put)
{
    return put->digest;
}

void object_put_manifest_md5(struct object_put *put, const uint8_t md5[16])
{
    memcpy(put->digest, md5, sizeof put->digest);
}

int object_put_checksum(struct object_put *put, uint32_t checksum_kind, struct error *err)
{
    if (checksum_kind >= CHECKSUM_END_ || hasher_checksum(&put->hasher, (enum checksum_kind)checksum_kind))
        return error_set(err, -EINVAL, "the checksum is not known, or chosen too late");
    return 0;
}

struct slice object_put_checksum_value(const struct object_put *put)
{
    if (put->share && put->share->checksum.size)
        return put->share->checksum;
    return hasher_checksum_value(&put->hasher);
}

/* --- The row. --- */

struct put_decision {
    const struct object_condition *condition;
    const Rs__RowValue            *value;
    struct object_service         *service;
};

static int put_decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                      struct error *err)
{
    const struct put_decision *d = ctx;
    bool                       present = now->exists && !value_expired(d->service, now->value);
    Rs__ObjectMeta            *meta = NULL;
    Rs__RowValue              *value = arena_new(arena, Rs__RowValue);
    int                        rc;

    if (!value)
        return error_set(err, -ENOMEM, "out of memory");
    if (present) {
        meta = RECORD_UNPACK(arena, rs__object_meta, pb_slice(now->value->meta));
        if (!meta)
            return error_set(err, -E_CORRUPT, "the object's metadata can't be read");
    }
    rc = condition_judge(d->condition, present, meta, present ? now->value->size : 0, err);
    if (rc)
        return rc;
    *value = *d->value;
    *ret_value = value;
    return 0;
}

/* Without versioning: one write; a conditional one when there is a condition. */
WAITS static int commit_plain(struct object_put *put, struct container *c, Rs__RowValue *value, Rs__ObjectMeta *meta,
                              const struct object_condition *condition, int64_t deadline, struct error *err)
{
    struct object_service *s = put->service;
    struct slice           packed = record_pack(put->arena, &meta->base);
    struct held            held;
    int                    rc;

    if (!packed.data)
        return error_set(err, -ENOMEM, "too much metadata");
    value->meta = pb_data(packed);
    rc = container_settled(c);
    if (rc == 0)
        rc = held_container(s, c->shard.id, c->policy, c->shard.config, &held, err);
    if (rc)
        return rc;
    held.shard.loss = &put->loss;
    if (object_condition_empty(condition)) {
        rc = row_write(s->options.rows, &held.shard, put->name, value, deadline, NULL, NULL, err);
    } else {
        struct put_decision d = { condition, value, s };
        rc = row_replace(s->options.rows, &held.shard, put->name, put_decide, &d, false, deadline, put->arena, err);
    }
    held_drop(&held);
    return gone_is_stale(rc);
}

bool object_put_promise(struct object_put *put, Rs__ObjectMeta *meta)
{
    if (put->committing)
        return false;
    meta->encryption = put->seal ? &put->seal->record : NULL;
    put->has_promised = put->container->config->versioning == VERSIONING_ENABLED;
    put_u64be(put->promised, service_now_us(put->service));
    env_random(put->service->options.env, put->promised + 8, VERSION_BYTES - 8);
    meta->version = pb_data(slice_of(put->promised, put->has_promised ? VERSION_BYTES : 0));
    return true;
}

/* Versions of a name must grow. */
static int keep_promise(struct object_put *put, const struct head *head, const Rs__ObjectMeta *meta, struct error *err)
{
    uint8_t key[VERSION_BYTES] = { 0 };

    if (head->meta)
        meta_key(head->meta, key);
    if (meta->null_version || get_u64be(key) >= get_u64be(put->promised))
        return error_set(err, -E_UNAVAILABLE, "the version id that was announced cannot be the newest any more");
    memcpy(put->version, put->promised, VERSION_BYTES);
    return 0;
}

WAITS static int commit_version(struct object_put *put, struct container *c, const Rs__RowValue *value,
                                Rs__ObjectMeta *meta, const struct object_condition *condition, int64_t deadline,
                                struct error *err)
{
    struct name_work w;
    struct head      head;
    int              rc = work_begin(&w, put->service, c, put->name, deadline, err);

    if (rc)
        return rc;
    w.held.shard.loss = &put->loss;
    for (int tries = 0;; tries++) {
        Rs__RowValue next = *value;

        /* A replica may go to another row the next time, whose history says nothing of the lost write's blobs. */
        if (meta_is_replica(meta) && row_loss_happened(&put->loss)) {
            rc = error_set(err, -E_UNAVAILABLE, "the write was lost, and has to be sent again");
            break;
        }
        rc = head_settled(&w, &head, err);
        if (rc == 0)
            rc = condition_judge(condition, head.present, head.meta, head.row.exists ? head.row.value->size : 0, err);
        if (rc)
            break;
        version_stamp(&w, &head, meta, put->version);
        if (meta->replication)
            meta->replication->first = meta->replication->change && !head.meta;
        rc = put->has_promised ? keep_promise(put, &head, meta, err) : 0;
        if (rc == 0)
            rc = version_replace(&w, &head, &next, meta, err);
        if (rc != -EAGAIN)
            break;
        rc = work_again(&w, tries, err);
        if (rc)
            break;
    }
    meta->null_key = pb_data(SLICE_NONE);   /* It was of this try. */
    work_end(&w);
    return gone_is_stale(rc);
}

/* The put began under a configuration that has changed since, or that this proxy had cached. */
WAITS static int check_new_rules(struct object_put *put, struct container *c, int64_t deadline, struct error *err)
{
    const struct container *old = put->container;
    uint64_t                room;

    if (object_put_outdated(put, c))
        return error_set(err, -E_UNAVAILABLE, "the container's default encryption changed during the upload");
    if (c->quota_bytes >= old->quota_bytes && c->quota_count >= old->quota_count)
        return 0;
    return put_quota(put->service, c, put->size, 0, deadline, &room, err);
}

void put_describe_bytes(const struct object_put *put, Rs__RowValue *value, Rs__ObjectMeta *meta)
{
    meta->encryption = put->seal ? &put->seal->record : NULL;
    meta->plain_size = put->seal ? put->size : 0;
    if (put->share)
        share_describe(put->share, meta);
    value->size = stored_size(put);
    if (put->extents) {
        value->n_extents = put->extent_count;
        value->extents = put->extents;
    } else if (put->filled) {
        value->data = pb_data(slice_of(put->buf->data, put->filled));
    }
}

WAITS static int commit_once(struct object_put *put, struct container *c, Rs__ObjectMeta *meta, uint64_t expires_s,
                             const struct object_condition *condition, int64_t deadline, struct error *err)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    int          rc;

    put->committing = true;
    if (memcmp(c->shard.id, put->container->shard.id, SHARD_ID_BYTES) != 0)
        return error_set(err, -ENOENT, "the container was deleted");   /* Another has its name by now. */
    if (put->must_seal && !put->seal)
        return error_set(err, -E_FORBIDDEN, "objects of this container are encrypted");
    rc = c == put->container ? 0 : check_new_rules(put, c, deadline, err);
    if (rc)
        return rc;
    meta->etag = pb_data(slice_of(put->digest, sizeof put->digest));
    if (meta->modified_us == 0)
        meta->modified_us = service_now_us(put->service);
    lock_default(c, meta, service_now_us(put->service));   /* A sender's time may be any. */
    rc = lock_check_reach(put->service, meta, err);
    if (rc)
        return rc;
    put_describe_bytes(put, &value, meta);
    value.counted = true;
    value.expires_s = expires_s;
    if (put->extents && put->container->data_policy != c->data_policy) {   /* It changed while the bytes came. */
        rc = migration_expect(put->service, c, deadline, err);
        if (rc)
            return rc;
    }
    struct event_change *event;
    rc = event_begin(put->service, c, put->name, &(struct event_subject) { .type = EVENT_PUT, .modified_us = meta->modified_us },
                     deadline, &event, err);
    if (rc)
        return rc;
    struct replication_change change;
    rc = replication_begin(put->service, c, put->name, meta, deadline, put->arena, &change, err);
    if (rc == 0)
        rc = replication_mark_new(&change, meta, put->arena);
    if (rc == 0 && c->config->versioning == VERSIONING_OFF)
        rc = commit_plain(put, c, &value, meta, condition, deadline, err);
    else if (rc == 0)
        rc = commit_version(put, c, &value, meta, condition, deadline, err);
    replication_end(&change, rc);
    if (put->share && rc != -E_CONDITION && rc != -E_STALE)
        put->share->maybe_committed = true;
    if (rc == 0) {
        fsm_move(&put->fsm, PUT_COMMITTED);
        stats_dirty(put->service, c);
    }
    return put_renew_stranded(put, event_end(event, rc, meta, value.size, err), err);
}

/* The next try is under other settings, and may store the bytes anew. So it inherits neither the default lock nor a shared source's parts. */
int object_put_commit(struct object_put *put, struct container *c, Rs__ObjectMeta *meta, uint64_t expires_s,
                      const struct object_condition *condition, int64_t deadline, struct error *err)
{
    const Rs__ObjectMeta given = *meta;
    int                  rc = commit_once(put, c, meta, expires_s, condition, deadline, err);

    if (rc != -E_STALE)
        return rc;
    meta->lock_mode = given.lock_mode;
    meta->retain_until_us = given.retain_until_us;
    meta->upload = given.upload;
    meta->parts_size = given.parts_size;
    meta->part_count = given.part_count;
    meta->manifest_etag = given.manifest_etag;
    if (meta->checksum_composite) {
        meta->checksum_kind = given.checksum_kind;
        meta->checksum = given.checksum;
        meta->checksum_composite = given.checksum_composite;
    }
    return rc;
}

struct object_put *object_put_free(struct object_put *put)
{
    if (!put)
        return NULL;
    hasher_done(&put->hasher);
    seal_done(put->seal);
    share_done(put->service, put->share);
    if (put->writer)
        blob_writer_free(put->writer);
    buf_unref(put->buf);
    held_drop(&put->held);
    container_unref(put->container);
    return NULL;   /* The memory is the arena's. */
}
