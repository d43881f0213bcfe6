/* proxy/block/disk/bundle/bundle_write.c - replaces segments and bundles of a group by one new bundle.
 *
 *   copy the blocks, verified by the drives -> the bundle is durable -> the row names it -> old bundles go
 *
 * The row changes only if it is as it was read, so any process may do this at any time. */
#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/bundle/bundle.h"
#include "proxy/block/disk/forward.h"

COUNTER(disk_bundles, "Blobs that hold the needed blocks of cleaned segments of virtual disks.");
COUNTER(disk_blocks_bundled, "Blocks of virtual disks that the cleaner copied into bundles.");

enum {
    ARENA_BYTES = 2 * 1024 * 1024,
    GAP_BLOCKS_MAX = 64 /* Shorter gaps are read too. */
};

struct rewrite {
    struct disk_service *s;
    const struct shard *shard;
    struct slice name;
    const struct bundle_plan *plan;
    const struct bundles *before; /* May be NULL. */
    struct blob_writer *writer;
    struct buf *out; /* Of DRAFT_CHUNK_BYTES. */
    uint32_t bytes;  /* Copied. */
    uint16_t from[SEGMENT_BLOCKS];
    /* The row afterwards. */
    uint64_t change;
    struct bundle_entry entry[GROUP_SEGMENTS];
    struct blob_ref bundle[GROUP_SEGMENTS + 1];
    uint32_t count;
    uint64_t replaced; /* A bit for each bundle of 'before'. */
};

static int64_t in_ms(const struct disk_service *s, int64_t ms)
{
    return env_now(s->env) + ms * NS_PER_MS;
}

/* --- Copying. --- */

WAITS static int flush(struct rewrite *r, uint32_t bytes, struct error *err)
{
    int rc = blob_write(r->writer, r->out, 0, bytes, err);

    r->out = buf_unref(r->out);
    return rc;
}

/* The bytes lie within one block of the bundle. */
WAITS static int append(struct rewrite *r, const uint8_t *bytes, uint32_t size, struct error *err)
{
    assert(size > 0 && r->bytes % BLOCK_BYTES + size <= BLOCK_BYTES);
    if (!r->out)
        r->out = buf_new(DRAFT_CHUNK_BYTES);
    if (!r->out)
        return error_set(err, -ENOMEM, "no memory to clean a disk");
    memcpy(r->out->data + r->bytes % DRAFT_CHUNK_BYTES, bytes, size);
    r->bytes += size;
    return r->bytes % DRAFT_CHUNK_BYTES ? 0 : flush(r, DRAFT_CHUNK_BYTES, err);
}

static uint32_t blocks_copied(const struct rewrite *r)
{
    assert(r->bytes % BLOCK_BYTES == 0);
    return r->bytes / BLOCK_BYTES;
}

/* A part of the source, which begins and ends anywhere in a block. */
struct source_part {
    struct blob_reader *reader;
    struct buf_part part;
    uint32_t begin; /* Of the part, in the source. */
};

WAITS static int copy_block(struct rewrite *r, struct source_part *in, uint32_t block, struct error *err)
{
    uint32_t at = block * BLOCK_BYTES, end = at + BLOCK_BYTES;
    int rc = 0;

    while (at < end && rc == 0) {
        uint32_t part_end = in->begin + in->part.size;

        if (at < part_end) {
            uint32_t size = (end < part_end ? end : part_end) - at;

            rc = append(r, in->part.buf->data + in->part.offset + (at - in->begin), size, err);
            at += size;
            continue;
        }
        buf_unref(in->part.buf);
        in->part = (struct buf_part){0};
        in->begin = part_end;
        rc = blob_read(in->reader, &in->part, err);
        if (rc == 0 && in->part.size == 0)
            rc = error_set(err, -E_CORRUPT, "a segment is shorter than it should be");
    }
    return rc;
}

/* One reader takes all the blocks, so that the drives read ahead while the bundle is written. */
WAITS static int copy_run(struct rewrite *r, const struct blob_ref *source, const uint16_t *block,
                          uint32_t count, struct error *err)
{
    struct source_part in = {.begin = block[0] * BLOCK_BYTES};
    uint32_t size = (block[count - 1] + 1U) * BLOCK_BYTES - in.begin;
    Rs__Extent extent, *extents[1] = {&extent};

    blob_ref_extent(source, &extent);
    int rc = blob_reader_new(r->s->o.blobs, extents, 1, in.begin, size, TASK_FOREVER, &in.reader, err);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = copy_block(r, &in, block[i], err);
    buf_unref(in.part.buf);
    blob_reader_free(in.reader);
    return rc;
}

/* The blocks r->from[0, count) of the source, which ascend. */
WAITS static int copy_blocks(struct rewrite *r, const struct blob_ref *source, uint32_t count,
                             struct error *err)
{
    int rc = 0;

    for (uint32_t at = 0, end; at < count && rc == 0; at = end) {
        end = at + 1;
        while (end < count && r->from[end] - r->from[end - 1] <= GAP_BLOCKS_MAX)
            end++;
        rc = copy_run(r, source, &r->from[at], end - at, err);
    }
    return rc;
}

WAITS static int find_original(struct rewrite *r, uint32_t slot, struct blob_ref *ret_source,
                               struct error *err)
{
    const struct blob_ref *original = &r->plan->original[slot];
    struct disk_id owner;

    *ret_source = *original;
    if (!forward_possible(r->s, original->policy))
        return 0;
    memcpy(owner.bytes, r->shard->id, DISK_ID_BYTES);
    int rc = forward_read(r->s, &owner, original->id, ret_source, err);
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int copy_segment(struct rewrite *r, uint32_t slot, struct error *err)
{
    const struct bundle_entry *old =
        r->before && r->before->entry[slot].kept ? &r->before->entry[slot] : NULL;
    const uint8_t *keep = r->plan->keep[slot];
    uint32_t count = 0, position = old ? old->first : 0;
    struct blob_ref source = old ? r->before->bundle[old->bundle] : (struct blob_ref){0};
    int rc = old ? 0 : find_original(r, slot, &source, err);

    if (rc)
        return rc;
    assert(!old || r->plan->keep_bytes[slot] <= old->kept_bytes);
    for (uint32_t block = 0; block < r->plan->keep_bytes[slot] * 8U; block++) {
        bool present = !old || bit_get(old->kept, block);

        assert(present || !bit_get(keep, block));
        if (bit_get(keep, block))
            r->from[count++] = (uint16_t)position;
        position += present;
    }
    assert(blocks_copied(r) + count <= SEGMENT_BLOCKS);
    r->entry[slot] =
        (struct bundle_entry){keep, r->plan->keep_bytes[slot], (uint16_t)blocks_copied(r), (uint8_t)r->count};
    return copy_blocks(r, &source, count, err);
}

WAITS static int store_bundle(struct rewrite *r, struct arena *arena, struct error *err)
{
    const struct blob_directory *directory = &r->s->o.directory;
    const struct policy *known = policy_current(directory->policy(directory->ctx, r->plan->policy));
    Rs__Extent **extents;
    size_t count;

    if (!known)
        return error_set(err, -E_UNAVAILABLE, "storage policy %u is not known", r->plan->policy);
    struct policy policy = *known;
    policy.async = false; /* Like a segment, a bundle is read without hints of where it was written. */
    int rc = blob_writer_new(r->s->o.blobs, &policy, r->shard, r->name, TASK_FOREVER, &r->writer, err);
    if (rc)
        return rc;
    if (r->plan->frees_space) {
        blob_writer_urgent(r->writer);
        blob_writer_use_reserve(r->writer);
    }
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS && rc == 0; slot++)
        if (r->plan->keep[slot])
            rc = copy_segment(r, slot, err);
    for (uint32_t end = segment_round(r->bytes / BLOCK_BYTES, policy.k); rc == 0 && blocks_copied(r) < end;)
        rc = append(r, r->s->zeros->data, BLOCK_BYTES, err);
    if (rc == 0 && r->out)
        rc = flush(r, r->bytes % DRAFT_CHUNK_BYTES, err);
    if (rc == 0)
        rc = blob_writer_finish(r->writer, arena, &extents, &count, err);
    if (rc)
        return rc;
    assert(count == 1 && extents[0]->size == r->bytes);
    return extent_decode(extents[0], &r->bundle[r->count++]);
}

/* --- The row. --- */

static void keep_untouched(struct rewrite *r)
{
    uint8_t renumbered[GROUP_SEGMENTS];
    uint64_t stays = 0;

    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++)
        if (r->before->entry[slot].kept && !(r->plan->segments >> slot & 1))
            stays |= UINT64_C(1) << r->before->entry[slot].bundle;
    for (uint32_t i = 0; i < r->before->count; i++) {
        renumbered[i] = (uint8_t)r->count;
        if (stays >> i & 1)
            r->bundle[r->count++] = r->before->bundle[i];
        else
            r->replaced |= UINT64_C(1) << i;
    }
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
        const struct bundle_entry *e = &r->before->entry[slot];

        if (e->kept && !(r->plan->segments >> slot & 1))
            r->entry[slot] = (struct bundle_entry){e->kept, e->kept_bytes, e->first, renumbered[e->bundle]};
    }
}

static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                  struct error *err)
{
    const struct rewrite *r = ctx;
    const Rs__DiskBundles *m =
        now->exists ? disk_unpack(&rs__disk_bundles__descriptor, now->value->meta, arena) : NULL;

    if (m && m->change == r->change)
        return -EALREADY; /* An earlier try came through. */
    if (now->exists != (r->before != NULL) || (now->exists && (!m || m->change != r->before->change)))
        return error_set(err, -E_CONFLICT, "another process cleans the disk too");
    return bundles_encode(r->entry, r->bundle, r->count, r->change, arena, ret_value);
}

WAITS static void delete_replaced(const struct rewrite *r)
{
    for (uint32_t i = 0; r->before && i < r->before->count; i++) {
        Rs__Extent extent;

        if (!(r->replaced >> i & 1))
            continue;
        /* Garbage collection finds what a drive that is away keeps. */
        blob_ref_extent(&r->before->bundle[i], &extent);
        (void)blob_delete(r->s->o.blobs, &extent, in_ms(r->s, CALL_MS), NULL);
    }
}

WAITS static int rewrite(struct rewrite *r, struct arena *arena, struct bundles **ret_after,
                         struct error *err)
{
    Rs__RowValue *value;
    bool copies = false;

    if (r->before)
        keep_untouched(r);
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++)
        copies = copies || r->plan->keep[slot];
    int rc = copies ? store_bundle(r, arena, err) : 0;
    if (rc == 0)
        rc = bundles_encode(r->entry, r->bundle, r->count, r->change, arena, &value);
    if (rc == 0 && !value->tombstone)
        rc = bundles_decode(value, ret_after);
    if (rc)
        return rc;
    rc = row_update(r->s->o.rows, r->shard, r->name, decide, r, in_ms(r->s, CALL_MS), arena, NULL, NULL, err);
    if (rc && rc != -EALREADY)
        return rc == -E_FENCED ? -E_UNAVAILABLE : rc;
    counter_add(disk_bundles, copies);
    counter_add(disk_blocks_bundled, blocks_copied(r));
    return 0;
}

int bundles_rewrite(struct disk_service *s, const struct shard *shard, const struct bundle_key *key,
                    const struct bundle_plan *plan, struct bundles **io_bundles, struct error *err)
{
    struct rewrite *r = malloc(sizeof *r);
    struct bundles *after = NULL;
    struct arena arena;

    if (!r)
        return error_set(err, -ENOMEM, "no memory to clean a disk");
    *r = (struct rewrite){.s = s,
                          .shard = shard,
                          .name = slice_of(key->name, sizeof key->name),
                          .plan = plan,
                          .before = *io_bundles,
                          .change = env_random64(s->env)};
    arena_init(&arena, ARENA_BYTES);
    int rc = rewrite(r, &arena, &after, err);
    blob_writer_free(r->writer); /* Only now: a blob that has a writer is no orphan. */
    bundle_cache_forget(s, key);
    if (rc == 0) {
        delete_replaced(r);
        free(*io_bundles);
        *io_bundles = after;
    } else {
        free(after);
    }
    arena_done(&arena);
    buf_unref(r->out);
    free(r);
    return rc;
}
