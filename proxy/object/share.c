/* Copies that use their source's blobs. A multipart source stays multipart: its part table, without the extents, is
 * the share's layout. */
#include "proxy/object/share.h"

#include "base/counter.h"
#include "proxy/object/put_private.h"
#include "proxy/object/upload.h"
#include "storage/device/mutant.h"

COUNTER(object_copies_shared, "Copies that share the blobs of their source.");
COUNTER(object_copies_unshared,
        "Copies that wrote their bytes because sharing failed or had reached its limit.");

enum { SHARE_STEP_MS = 10000 };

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

/* --- Copying. --- */

static bool may_share(const struct object_put *put, const struct container *from, const struct object *source)
{
    const struct object_service_options *options = &put->service->options;
    uint32_t checksum = put->hasher.kind;

    if (source->size < (options->share_size_min ? options->share_size_min : SHARE_SIZE_MIN) ||
        source->value->n_extents == 0 || source->size != put->announced || put->size > 0 ||
        put->upload_row.size)
        return false;
    /* A copy is encrypted by a new key, so that copying rotates keys. */
    if (source->meta->encryption || put->seal || put->must_seal || source->meta->manifest)
        return false;
    if (checksum && checksum != source->meta->checksum_kind)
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

/* -EXDEV: the blobs are of another policy. */
WAITS static int join(struct object_put *put, const struct object *source, struct slice name,
                      struct arena *scratch)
{
    struct object_service *s = put->service;
    struct blob_share_owner owner = {.replicas = policy_row_replicas(source->policy), .name = name};
    struct blob_share share = {.extents = source->value->extents, .count = source->value->n_extents};
    struct row_name group;
    bool beside = value_is_shared(source->value);
    int rc = 0;

    memcpy(owner.shard, source->shard, SHARD_ID_BYTES);
    if (beside) {
        share.count = 1; /* A second one is of a move that is under way. */
    } else if (source->meta->upload.len) {
        Rs__PartTable *table = NULL;
        owner.name = name_parts(&group, source->meta->upload.data, -1);
        rc = object_parts(s, source, step_deadline(s), scratch, &table, NULL);
        if (rc == 0)
            rc = flatten(table, source->meta->upload.data, owner.name.size, scratch, &share);
    }
    if (rc)
        return rc;
    for (size_t i = 0; i < share.count; i++)
        if (share.extents[i]->policy != put->policy->index)
            return -EXDEV;
    struct ring *ring = share_ring(s, share.extents[0]);
    if (!ring)
        return -E_UNAVAILABLE;
    struct blob_holder *holder = &put->share->holder;
    if (beside)
        rc = blob_share_join_beside(s->options.rows, ring, holder, share.extents[0], step_deadline(s),
                                    put->arena);
    else
        rc = blob_share_join(s->options.rows, ring, holder, &owner, &share, step_deadline(s), put->arena);
    ring_unref(ring);
    if (rc)
        return rc;
    put->share->extent = &holder->extent;
    return beside ? 0 : check_source(s, source, name);
}

WAITS bool object_put_share(struct object_put *put, const struct container *from, struct slice name,
                            const struct object *source)
{
    struct arena scratch;

    if (!may_share(put, from, source) || source->meta->etag.len != sizeof put->digest)
        return false;
    put->share = arena_new(put->arena, struct put_share);
    if (!put->share)
        return false;
    put->share->source = source->meta;
    blob_holder_init(&put->share->holder, put->service->options.blobs, put->container->shard.id, put->name);
    arena_init(&scratch, PARTS_ARENA);
    int rc = join(put, source, name, &scratch);
    arena_done(&scratch);
    if (rc) {
        counter_add(object_copies_unshared, rc != -EXDEV);
        share_done(put->service, put->share);
        put->share = NULL;
        return false;
    }
    counter_inc(object_copies_shared);
    put->size = source->size;
    put->extents = &put->share->extent;
    put->extent_count = 1;
    memcpy(put->digest, source->meta->etag.data, sizeof put->digest);
    fsm_move(&put->fsm, PUT_COMPLETE);
    return true;
}

void share_describe(const struct put_share *share, Rs__ObjectMeta *meta)
{
    const Rs__ObjectMeta *source = share->source;

    meta->checksum_kind = source->checksum_kind;
    meta->checksum = source->checksum;
    meta->checksum_composite = source->checksum_composite;
    if (source->upload.len == 0)
        return;
    meta->upload = share->extent->blob; /* Not the source's: that upload did not make this object. */
    meta->parts_size = source->parts_size;
    meta->part_count = source->part_count;
    meta->manifest_etag = source->manifest_etag;
}

WAITS void share_done(struct object_service *s, struct put_share *share)
{
    if (!share)
        return;
    struct ring *ring = share->extent && !share->maybe_committed ? share_ring(s, share->extent) : NULL;
    if (ring) /* If this fails, the sweep for orphaned holders does it. */
        (void)blob_share_leave(s->options.rows, ring, pb_slice(share->extent->share),
                               pb_slice(share->extent->blob), step_deadline(s));
    ring_unref(ring);
    blob_holder_done(&share->holder);
}
