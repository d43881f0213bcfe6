/* Copies that use their source's blobs. A multipart source stays multipart: its part table, without the extents, is
 * the share's layout. A part that copies a range takes a span of each blob in the range. */
#include "proxy/object/share.h"

#include <assert.h>

#include "base/counter.h"
#include "proxy/object/put_private.h"
#include "proxy/object/upload.h"
#include "storage/device/mutant.h"

COUNTER(object_copies_shared, "Copies of objects and parts that share the blobs of their source.");
COUNTER(object_copies_unshared,
        "Copies that wrote their bytes because sharing failed or had reached its limit.");

enum {
    SHARE_STEP_MS = 10000,
    /* A part keeps at most so many times its size from being freed. That admits 8 MiB across two full blobs. */
    SPAN_KEEPS_MAX = 16,
    /* Part n has at most SPANS_EACH + SPANS_SPARE / n spans, so that those of all parts fit in a part table. */
    SPANS_EACH = 3,
    SPANS_SPARE = 1000,
    SPANS_MAX = 128
};

/* A reference; NULL: there is no such ring. */
static struct ring *share_ring(struct object_service *s, const Rs__Extent *extent)
{
    const struct ring *ring = s->options.index_ring(s->options.index_ring_ctx, blob_share_replicas(extent));

    return ring ? ring_ref((struct ring *)(uintptr_t)ring) : NULL;
}

static int64_t step_deadline(struct object_service *s)
{
    return env_now(s->options.env) + SHARE_STEP_MS * NS_PER_MS;
}

/* --- Reading. --- */

WAITS int share_read(struct object_service *s, const Rs__Extent *holder, int64_t deadline,
                     struct arena *arena, struct blob_share *ret_share, struct error *err)
{
    struct ring *ring = share_ring(s, holder);
    int rc = -E_UNAVAILABLE;

    if (ring)
        rc =
            blob_share_read(s->options.rows, ring, pb_slice(holder->share), deadline, arena, ret_share, NULL);
    ring_unref(ring);
    return rc ? error_set(err, rc, "the blobs that the object shares: %s", error_text(rc)) : 0;
}

WAITS int share_parts(struct object_service *s, const struct object *copy, int64_t deadline,
                      struct arena *arena, Rs__PartTable **ret_table, struct error *err)
{
    struct blob_share share = {.count = 0};
    size_t next = 0;
    int rc = share_read(s, copy->value->extents[0], deadline, arena, &share, err);

    if (rc)
        return rc;
    Rs__PartTable *table = record_unpack(arena, &rs__part_table__descriptor, share.layout);
    if (!table)
        return error_set(err, -E_CORRUPT, "the object's part table can't be read");
    for (size_t i = 0; i < table->n_parts; i++) {
        Rs__PartEntry *part = table->parts[i];
        part->extents = share.extents + next;
        for (; part->stored < part->size && next < share.count; part->n_extents++)
            part->stored += share.extents[next++]->size;
        if (part->stored != part->size)
            return error_set(err, -E_CORRUPT, "the object's blobs do not fit its parts");
    }
    *ret_table = table;
    return 0;
}

static bool span_continues(const Rs__Extent *before, const Rs__Extent *extent)
{
    return blob_is_span(before) && slice_equal(pb_slice(before->share), pb_slice(extent->share)) &&
           before->offset + before->size == extent->offset;
}

int share_merge_spans(Rs__Extent *const *extents, size_t count, struct arena *arena,
                      Rs__Extent ***ret_extents, size_t *ret_count)
{
    Rs__Extent **merged = arena_array(arena, Rs__Extent *, count + 1);
    size_t made = 0;

    if (!merged)
        return -ENOMEM;
    for (size_t i = 0; i < count; i++) {
        if (made > 0 && span_continues(merged[made - 1], extents[i])) {
            merged[made - 1]->size += extents[i]->size;
            continue;
        }
        Rs__Extent *next = extents[i];
        if (blob_is_span(next)) { /* A copy, since it may grow. */
            next = arena_new(arena, Rs__Extent);
            if (!next)
                return -ENOMEM;
            *next = *extents[i];
        }
        merged[made++] = next;
    }
    *ret_extents = merged;
    *ret_count = made;
    return 0;
}

/* --- Copying. --- */

static bool may_share(const struct object_put *put, const struct container *from, const struct object *source)
{
    const struct object_service_options *options = &put->service->options;

    if (put->announced < (options->share_size_min ? options->share_size_min : SHARE_SIZE_MIN) ||
        source->value->n_extents == 0 || put->size > 0)
        return false;
    /* A copy is encrypted by a new key, so that copying rotates keys. */
    if (source->meta->encryption || put->seal || put->must_seal || source->meta->manifest)
        return false;
    return slice_equal(from->account, put->container->account);
}

/* The extents of all parts, each with the end of its part row's name. Takes them out of the table. */
static int flatten(Rs__PartTable *table, const uint8_t *upload, size_t owner_size, struct arena *arena,
                   struct blob_share *share)
{
    size_t count = 0;

    for (size_t i = 0; i < table->n_parts; i++)
        count += table->parts[i]->n_extents;
    *share = (struct blob_share){.extents = arena_array(arena, Rs__Extent *, count + 1)};
    if (!share->extents)
        return -ENOMEM;
    for (size_t i = 0; i < table->n_parts; i++) {
        Rs__PartEntry *part = table->parts[i];
        struct row_name row;
        if (part->suffix.len != PART_SUFFIX_BYTES)
            return -E_CORRUPT;
        struct slice end = arena_dup(
            arena, slice_from(name_part(&row, upload, part->number, part->suffix.data), owner_size));
        if (!end.data)
            return -ENOMEM;
        for (size_t e = 0; e < part->n_extents; e++) {
            part->extents[e]->owner_suffix = pb_data(end);
            share->extents[share->count++] = part->extents[e];
        }
        part->n_extents = part->stored = part->suffix.len = 0;
    }
    share->layout = record_pack(arena, &table->base);
    return share->layout.data && share->count ? 0 : -ENOMEM;
}

/* Garbage collection asks the source first and the shares second, so this order leaves it no gap. */
WAITS static int check_source(struct object_service *s, const struct object *source, struct slice name)
{
    struct held held;
    bool named = false;
    int rc = held_container(s, source->shard, source->policy, (struct ballot){0}, &held, NULL);

    if (rc)
        return rc;
    rc = object_rows_name(s->options.rows, &held.shard, name, source->value->extents[0], step_deadline(s),
                          &named);
    held_drop(&held);
    return rc == 0 && !named && !mutant(MUTANT_SHARE_UNCHECKED) ? -ENOENT : rc;
}

/* The blobs and spans of a source that is not itself the copy of an object, and who owns them. */
WAITS static int list_own(struct object_service *s, const struct object *source, struct slice name,
                          struct arena *scratch, struct blob_share_owner *ret_owner,
                          struct blob_share *ret_share)
{
    Rs__PartTable *table = NULL;
    struct row_name group;

    *ret_owner = (struct blob_share_owner){.replicas = policy_row_replicas(source->policy), .name = name};
    memcpy(ret_owner->shard, source->shard, SHARD_ID_BYTES);
    *ret_share = (struct blob_share){.extents = source->value->extents, .count = source->value->n_extents};
    if (source->meta->upload.len == 0)
        return 0;
    int rc = table_read(s, source, step_deadline(s), scratch, &table, NULL);
    if (rc)
        return rc;
    ret_owner->name = arena_dup(scratch, name_parts(&group, source->meta->upload.data, -1));
    if (!ret_owner->name.data)
        return -ENOMEM;
    return flatten(table, source->meta->upload.data, ret_owner->name.size, scratch, ret_share);
}

/* Gives the put `count` holders, and a reference to the ring on which they join. -EXDEV: the blobs are of another
 * policy. */
static int begin_share(struct object_put *put, const struct object *source, const struct blob_share *blobs,
                       size_t count, struct ring **ret_ring)
{
    for (size_t i = 0; i < blobs->count; i++)
        if (blobs->extents[i]->policy != policy_current(put->policy)->index)
            return -EXDEV;
    struct put_share *share = arena_new(put->arena, struct put_share);
    if (!share)
        return -ENOMEM;
    *share = (struct put_share){.holders = arena_array(put->arena, struct blob_holder, count),
                                .extents = arena_array(put->arena, Rs__Extent *, count),
                                .count = count,
                                .source = source->meta};
    if (!share->holders || !share->extents)
        return -ENOMEM;
    for (size_t i = 0; i < count; i++) {
        blob_holder_init(&share->holders[i], put->service->options.blobs, put->container->shard.id,
                         put->name);
        share->extents[i] = &share->holders[i].extent;
    }
    put->share = share;
    *ret_ring = share_ring(put->service, blobs->extents[0]);
    return *ret_ring ? 0 : -E_UNAVAILABLE;
}

/* Takes the result of joining. False: the put is as it was before. */
WAITS static bool end_share(struct object_put *put, int result)
{
    if (result) {
        counter_add(object_copies_unshared, result != -EXDEV);
        share_done(put->service, put->share);
        put->share = NULL;
        return false;
    }
    assert(put->share->joined == put->share->count);
    counter_inc(object_copies_shared);
    put->extents = put->share->extents;
    put->extent_count = put->share->count;
    return true;
}

static void end_unread(struct object_put *put, const uint8_t *md5)
{
    put->size = put->announced;
    memcpy(put->digest, md5, sizeof put->digest);
    fsm_move(&put->fsm, PUT_COMPLETE);
}

/* --- Whole objects. --- */

WAITS static int join(struct object_put *put, const struct object *source, struct slice name,
                      struct arena *scratch)
{
    struct object_service *s = put->service;
    struct blob_share_owner owner;
    /* A copy's second extent is of a move that is under way. */
    struct blob_share share = {.extents = source->value->extents, .count = 1};
    struct ring *ring = NULL;
    bool beside = value_is_shared(source->value);
    int rc = beside ? 0 : list_own(s, source, name, scratch, &owner, &share);

    if (rc == 0)
        rc = begin_share(put, source, &share, 1, &ring);
    if (rc)
        return rc;
    struct blob_holder *holder = put->share->holders;
    if (beside)
        rc = blob_share_join_beside(s->options.rows, ring, holder, share.extents[0], step_deadline(s),
                                    put->arena);
    else
        rc = blob_share_join(s->options.rows, ring, holder, &owner, &share, step_deadline(s), put->arena);
    ring_unref(ring);
    if (rc)
        return rc;
    put->share->joined = 1;
    return beside ? 0 : check_source(s, source, name);
}

WAITS bool object_put_share(struct object_put *put, const struct container *from, struct slice name,
                            const struct object *source)
{
    uint32_t checksum = put->hasher.kind;
    struct arena scratch;

    if (!may_share(put, from, source) || source->size != put->announced || put->upload_row.size ||
        source->meta->etag.len != sizeof put->digest || (checksum && checksum != source->meta->checksum_kind))
        return false;
    arena_init(&scratch, PARTS_ARENA);
    int rc = join(put, source, name, &scratch);
    arena_done(&scratch);
    if (!end_share(put, rc))
        return false;
    end_unread(put, source->meta->etag.data);
    return true;
}

/* --- Ranges. --- */

/* The blobs and spans of any source, and who owns them. */
WAITS static int list_blobs(struct object_service *s, const struct object *source, struct slice name,
                            struct arena *scratch, struct blob_share_owner *ret_owner,
                            struct blob_share *ret_share)
{
    const Rs__Extent *first = source->value->extents[0];

    if (!value_is_shared(source->value))
        return list_own(s, source, name, scratch, ret_owner, ret_share);
    if (!blob_share_parse(pb_slice(first->share), ret_owner))
        return -E_CORRUPT;
    return share_read(s, first, step_deadline(s), scratch, ret_share, NULL);
}

/* Keeps the extents that have bytes of the part, and makes the offset one into the first of them. -EXDEV: they are
 * too large for the part. -E_LIMIT: they are too many. */
static int choose_range(const struct object_put *put, struct blob_share *io_blobs, uint64_t *io_offset)
{
    uint64_t covered = 0, kept = 0;
    size_t count = 0;

    for (; io_blobs->count > 0 && io_blobs->extents[0]->size <= *io_offset; io_blobs->count--)
        *io_offset -= (*io_blobs->extents++)->size;
    for (; count < io_blobs->count && covered < *io_offset + put->announced; count++) {
        const Rs__Extent *extent = io_blobs->extents[count];

        if (extent->size == 0 || extent->blob.len != BLOB_ID_BYTES)
            return -E_CORRUPT;
        covered += extent->size;
        kept += blob_is_span(extent) ? extent->blob_size : extent->size;
    }
    io_blobs->count = count;
    if (covered < *io_offset + put->announced)
        return -E_CORRUPT;
    /* A quota counts the range alone, so there the part may keep nothing else. */
    if (kept > (put->room == UINT64_MAX ? SPAN_KEEPS_MAX : 1) * put->announced)
        return -EXDEV;
    return count > SPANS_MAX || count > SPANS_EACH + SPANS_SPARE / put->part ? -E_LIMIT : 0;
}

/* '*ret_layout' is the source's part table, without extents. */
WAITS static int join_range(struct object_put *put, const struct object *source, struct slice name,
                            uint64_t offset, struct arena *scratch, struct slice *ret_layout)
{
    struct object_service *s = put->service;
    struct blob_share_owner owner;
    struct blob_share blobs = {.count = 0};
    struct ring *ring = NULL;
    uint64_t left = put->announced;
    int rc = list_blobs(s, source, name, scratch, &owner, &blobs);

    if (rc == 0)
        rc = share_merge_spans(blobs.extents, blobs.count, scratch, &blobs.extents, &blobs.count);
    if (rc == 0)
        rc = choose_range(put, &blobs, &offset);
    if (rc == 0)
        rc = begin_share(put, source, &blobs, blobs.count, &ring);
    for (size_t i = 0; rc == 0 && i < blobs.count; i++) {
        uint64_t rest = blobs.extents[i]->size - offset, size = rest < left ? rest : left;

        rc = blob_share_join_span(s->options.rows, ring, &put->share->holders[i], &owner, blobs.extents[i],
                                  offset, size, step_deadline(s), put->arena);
        put->share->joined += rc == 0;
        left -= size;
        offset = 0;
    }
    ring_unref(ring);
    *ret_layout = blobs.layout;
    return rc ? rc : check_source(s, source, name);
}

/* What is stored about a range that is one of the source's parts, or all of a source without parts. */
static bool find_digests(const struct object *source, struct slice layout, uint64_t offset, uint64_t size,
                         struct arena *scratch, struct slice *ret_md5, struct slice *ret_checksum)
{
    if (source->meta->upload.len == 0) {
        *ret_md5 = pb_slice(source->meta->etag);
        *ret_checksum = pb_slice(source->meta->checksum);
        return size == source->size && !source->meta->checksum_composite;
    }
    const Rs__PartTable *table = record_unpack(scratch, &rs__part_table__descriptor, layout);
    uint64_t at = 0;
    for (size_t i = 0; table && i < table->n_parts && at <= offset; at += table->parts[i++]->size) {
        if (at == offset && table->parts[i]->size == size) {
            *ret_md5 = pb_slice(table->parts[i]->etag);
            *ret_checksum = pb_slice(table->parts[i]->checksum);
            return true;
        }
    }
    return false;
}

/* False: the bytes have to be read. */
static bool reuse_digests(struct object_put *put, const struct object *source, struct slice layout,
                          uint64_t offset, struct arena *scratch)
{
    enum checksum_kind kind = put->hasher.kind;
    struct slice md5 = SLICE_NONE, checksum = SLICE_NONE;

    if (!find_digests(source, layout, offset, put->announced, scratch, &md5, &checksum) ||
        md5.size != sizeof put->digest)
        return false;
    if (kind != CHECKSUM_NONE) {
        if (kind != source->meta->checksum_kind || checksum.size != checksum_size(kind))
            return false;
        put->share->checksum = arena_dup(put->arena, checksum);
        if (!put->share->checksum.data)
            return false;
    }
    end_unread(put, md5.data);
    return true;
}

/* Reads the put's own spans, so the digests are of the bytes that the part will give. */
WAITS static int hash_spans(struct object_put *put, struct error *err)
{
    struct object_body body;
    int rc = body_open_stored(put->service, put->extents, put->extent_count, 0, put->announced, put->deadline,
                              &body, err);

    if (rc == 0)
        rc = put_pour(put, &body, put->announced, err);
    object_body_close(&body);
    return rc;
}

WAITS int upload_put_share(struct object_put *put, const struct container *from, struct slice name,
                           const struct object *source, uint64_t offset, struct error *err)
{
    const struct object_service_options *options = &put->service->options;
    struct slice layout = SLICE_NONE;
    struct arena scratch;

    assert(put->part > 0 && offset <= source->size && put->announced <= source->size - offset);
    /* A node of 0.5 cannot read a span, and would collect its blob. */
    if (!may_share(put, from, source) ||
        (options->all_upgraded && !options->all_upgraded(options->all_upgraded_ctx)))
        return -EXDEV;
    arena_init(&scratch, PARTS_ARENA);
    bool shared = end_share(put, join_range(put, source, name, offset, &scratch, &layout));
    bool ended = shared && reuse_digests(put, source, layout, offset, &scratch);
    arena_done(&scratch);
    if (!shared)
        return -EXDEV;
    return ended ? 0 : hash_spans(put, err);
}

/* --- The end of a put. --- */

void share_describe(const struct put_share *share, Rs__ObjectMeta *meta)
{
    const Rs__ObjectMeta *source = share->source;

    meta->checksum_kind = source->checksum_kind;
    meta->checksum = source->checksum;
    meta->checksum_composite = source->checksum_composite;
    if (source->upload.len == 0)
        return;
    meta->upload = share->extents[0]->blob; /* Not the source's: that upload did not make this object. */
    meta->parts_size = source->parts_size;
    meta->part_count = source->part_count;
    meta->manifest_etag = source->manifest_etag;
}

WAITS void share_done(struct object_service *s, struct put_share *share)
{
    if (!share)
        return;
    struct ring *ring = share->joined && !share->maybe_committed ? share_ring(s, share->extents[0]) : NULL;
    int rc = 0; /* After a failure, the sweep for orphaned holders does the rest. */
    for (size_t i = 0; ring && rc == 0 && i < share->joined; i++)
        rc = blob_share_leave(s->options.rows, ring, pb_slice(share->extents[i]->share),
                              pb_slice(share->extents[i]->blob), step_deadline(s));
    ring_unref(ring);
    for (size_t i = 0; i < share->count; i++)
        blob_holder_done(&share->holders[i]);
}
