/* proxy/block/disk/forward.c - see forward.h. */
#include "proxy/block/disk/forward.h"

#include <assert.h>
#include <stdlib.h>

#include "base/hash.h"
#include "proxy/block/disk/bundle/bundle.h"

enum { CACHE_SLOTS = 65536, ANCESTORS_MAX = 65536 };

struct forward_slot {
    uint8_t id[BLOB_ID_BYTES];
    struct blob_ref blob;
};

static int64_t soon(const struct disk_service *s)
{
    return env_now(s->env) + CALL_MS * NS_PER_MS;
}

bool forward_possible(const struct disk_service *s, uint32_t policy)
{
    const struct policy *known = s->o.directory.policy(s->o.directory.ctx, (uint16_t)policy);

    return known && known->successor;
}

uint16_t disk_policy_current(const struct disk_service *s, uint16_t policy)
{
    const struct policy *known = policy_current(s->o.directory.policy(s->o.directory.ctx, policy));

    return known ? known->index : policy;
}

/* --- Rows. --- */

struct slice forward_row(const uint8_t id[BLOB_ID_BYTES], uint8_t out[FORWARD_ROW_BYTES])
{
    static const uint8_t prefix[] = {0, 'b', 'f'};

    memcpy(out, prefix, sizeof prefix);
    memcpy(out + sizeof prefix, id, BLOB_ID_BYTES);
    return slice_of(out, FORWARD_ROW_BYTES);
}

const uint8_t *disk_forwarded_segment(struct slice name)
{
    if (name.size != FORWARD_ROW_BYTES || !slice_starts(name, SLICE("\0bf")))
        return NULL;
    return name.data + name.size - BLOB_ID_BYTES;
}

int extent_decode(const Rs__Extent *e, struct blob_ref *ret_copy)
{
    if (e->blob.len != BLOB_ID_BYTES || e->size > BLOB_SIZE_MAX || e->policy >= POLICIES_MAX || e->k == 0 ||
        (uint64_t)e->k + e->m > POLICY_FRAGMENTS_MAX)
        return -E_CORRUPT;
    *ret_copy = (struct blob_ref){.size = (uint32_t)e->size,
                                  .policy = (uint16_t)e->policy,
                                  .k = (uint8_t)e->k,
                                  .m = (uint8_t)e->m,
                                  .erasure = e->erasure};
    memcpy(ret_copy->id, e->blob.data, BLOB_ID_BYTES);
    return 0;
}

int forward_decode(const Rs__RowValue *value, struct blob_ref *ret_copy)
{
    return value->n_extents == 1 ? extent_decode(value->extents[0], ret_copy) : -E_CORRUPT;
}

int forward_read(struct disk_service *s, const struct disk_id *owner, const uint8_t id[BLOB_ID_BYTES],
                 struct blob_ref *ret_copy, struct error *err)
{
    uint8_t name[FORWARD_ROW_BYTES];
    struct row_state row;
    struct arena arena;
    struct shard shard;
    int rc = disk_shard(s, owner, &shard, err);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = row_read(s->o.rows, &shard, forward_row(id, name), ROW_META, soon(s), &arena, &row, err);
    if (rc == 0)
        rc = row.exists ? forward_decode(row.value, ret_copy) : -ENOENT;
    arena_done(&arena);
    disk_shard_drop(&shard);
    /* Rows refuse a node whose clock strays, which must not pass for a disk that was taken over. */
    return rc == -E_FENCED ? -E_UNAVAILABLE : rc;
}

int forward_erase(struct disk_service *s, const struct shard *shard, const uint8_t id[BLOB_ID_BYTES])
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    uint8_t name[FORWARD_ROW_BYTES];

    value.tombstone = true;
    return row_write(s->o.rows, shard, forward_row(id, name), &value, soon(s), NULL, NULL, NULL);
}

/* --- Writing. --- */

struct replacement {
    const struct blob_ref *segment, *source;
    Rs__RowValue value;
};

static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                  struct error *err)
{
    struct replacement *r = ctx;
    struct blob_ref at = *r->segment;

    (void)arena;
    if (now->exists && forward_decode(now->value, &at))
        return error_set(err, -E_CORRUPT, "the forwarding row of a segment can't be read");
    if (r->source && memcmp(at.id, r->source->id, BLOB_ID_BYTES) != 0)
        return -EALREADY;
    *ret_value = &r->value;
    return 0;
}

int forward_store(struct disk_service *s, const struct shard *shard, const struct blob_ref *segment,
                  const struct blob_ref *source, const struct buf_part *parts, uint32_t count,
                  struct error *err)
{
    assert(forward_possible(s, segment->policy));
    struct policy to = *s->o.directory.policy(s->o.directory.ctx, disk_policy_current(s, segment->policy));
    struct replacement r = {segment, source, RS__ROW_VALUE__INIT};
    uint32_t padding = segment_round(segment->size / BLOCK_BYTES, to.k) * BLOCK_BYTES - segment->size;
    uint8_t bytes[FORWARD_ROW_BYTES];
    struct slice name = forward_row(segment->id, bytes);
    struct blob_writer *writer = NULL;
    struct arena arena;

    to.async = false; /* Like every segment, it is read without hints of where it was written. */
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = blob_writer_new(s->o.blobs, &to, shard, name, TASK_FOREVER, &writer, err);
    if (rc == 0 && !source)
        blob_writer_urgent(writer);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = blob_write(writer, parts[i].buf, parts[i].offset, parts[i].size, err);
    if (rc == 0 && padding)
        rc = blob_write(writer, s->zeros, 0, padding, err);
    if (rc == 0)
        rc = blob_writer_finish(writer, &arena, &r.value.extents, &r.value.n_extents, err);
    if (rc == 0) {
        assert(r.value.n_extents == 1 && r.value.extents[0]->size == segment->size + padding);
        rc = row_update(s->o.rows, shard, name, decide, &r, soon(s), &arena, NULL, NULL, err);
    }
    blob_writer_free(writer);
    arena_done(&arena);
    return rc == -E_FENCED ? -E_UNAVAILABLE : rc;
}

/* --- Reading. --- */

/* -ENOENT: it has none. */
WAITS static int go_to_parent(struct disk *disk, struct disk_id *io_id, struct error *err)
{
    struct head head = {.cloned = disk->head.cloned, .parent = disk->head.parent};
    struct shard shard;
    int rc = 0;

    if (memcmp(io_id, &disk->id, sizeof *io_id) != 0) {
        rc = disk_shard(disk->service, io_id, &shard, err);
        if (rc)
            return rc;
        rc = disk_head_read(disk->service, &shard, soon(disk->service), &head, err);
        disk_shard_drop(&shard);
    }
    if (rc == 0 && !head.cloned)
        rc = -ENOENT;
    *io_id = head.parent;
    head_done(&head);
    return rc == -E_FENCED ? -E_UNAVAILABLE : rc;
}

WAITS static int look_up(struct disk *disk, const uint8_t id[BLOB_ID_BYTES], struct blob_ref *io_blob,
                         struct error *err)
{
    struct disk_id owner = disk->id;

    for (uint32_t i = 0; i < ANCESTORS_MAX; i++) {
        int rc = forward_read(disk->service, &owner, id, io_blob, err);

        if (rc != -ENOENT)
            return rc;
        rc = go_to_parent(disk, &owner, err);
        if (rc)
            return rc == -ENOENT ? 0 : rc;
    }
    return error_set(err, -E_LIMIT, "the disk has too many ancestors");
}

int forward_locate(struct disk *disk, const struct blob_ref *segment, bool fresh, struct blob_ref *ret_blob,
                   struct error *err)
{
    struct disk_service *s = disk->service;

    assert(segment != ret_blob);
    *ret_blob = *segment;
    if (!forward_possible(s, segment->policy))
        return 0;
    if (!s->forwards)
        s->forwards = calloc(CACHE_SLOTS, sizeof *s->forwards);
    if (!s->forwards)
        return error_set(err, -ENOMEM, "no memory for a read");

    struct forward_slot *slot = &s->forwards[XXH3_64bits(segment->id, BLOB_ID_BYTES) % CACHE_SLOTS];
    if (!fresh && memcmp(slot->id, segment->id, BLOB_ID_BYTES) == 0) {
        *ret_blob = slot->blob;
        return 0;
    }
    int rc = look_up(disk, segment->id, ret_blob, err);
    if (rc == 0) {
        memcpy(slot->id, segment->id, BLOB_ID_BYTES);
        slot->blob = *ret_blob;
    }
    return rc;
}

/* Cuts a range where it leaves a device, and returns the number of cuts. 'ret_cuts' may be NULL. */
static uint32_t split(const struct blob_fetch *whole, struct blob_fetch *ret_cuts)
{
    uint32_t count = 0;

    for (uint32_t at = whole->offset, end = at + whole->size; at < end; count++) {
        uint32_t room = blob_fetch_room(&whole->blob, at), size = room < end - at ? room : end - at;

        assert(size > 0);
        if (ret_cuts)
            ret_cuts[count] = (struct blob_fetch){.blob = whole->blob, .offset = at, .size = size};
        at += size;
    }
    return count;
}

/* Takes the answers of the range's cuts, and returns their number. */
static uint32_t join(struct blob_fetch *whole, const struct blob_fetch *cuts)
{
    uint32_t count = split(whole, NULL);

    if (count == 1) {
        *whole = cuts[0];
        return count;
    }
    struct buf *buf = buf_new(whole->size);
    whole->code = buf ? 0 : -ENOMEM;
    for (const struct blob_fetch *cut = cuts; cut < cuts + count; cut++) {
        if (cut->code)
            whole->code = cut->code;
        else if (buf)
            memcpy(buf->data + (cut->offset - whole->offset), cut->part.buf->data + cut->part.offset,
                   cut->size);
        buf_unref(cut->part.buf);
    }
    whole->part = (struct buf_part){.buf = whole->code ? buf_unref(buf) : buf, .size = whole->size};
    return count;
}

WAITS static int fetch_split(struct disk_service *s, struct blob_fetch *fetch, uint32_t count, uint32_t total,
                             int64_t deadline)
{
    struct blob_fetch *cuts = calloc(total, sizeof *cuts);

    if (!cuts)
        return -ENOMEM;
    for (uint32_t i = 0, at = 0; i < count; i++)
        at += split(&fetch[i], cuts + at);
    for (uint32_t at = 0; at < total; at += BLOB_FETCH_MAX)
        blob_fetch(s->o.blobs, cuts + at, total - at < BLOB_FETCH_MAX ? total - at : BLOB_FETCH_MAX,
                   deadline);
    for (uint32_t i = 0, at = 0; i < count; i++)
        at += join(&fetch[i], cuts + at);
    free(cuts);
    return 0;
}

void forward_fetch(struct disk *disk, struct blob_fetch *fetch, uint32_t count, int64_t deadline)
{
    uint32_t total = count;
    int rc = 0;

    for (uint32_t i = 0; i < count && rc == 0; i++) {
        struct blob_ref segment = fetch[i].blob;

        rc = segment_locate(disk, &segment, LOCATE_CACHED, fetch[i].size, &fetch[i].offset, &fetch[i].blob,
                            NULL);
        if (rc == 0 && memcmp(segment.id, fetch[i].blob.id, BLOB_ID_BYTES) == 0)
            continue;
        if (rc == 0 && (uint64_t)fetch[i].offset + fetch[i].size > fetch[i].blob.size)
            rc = -E_CORRUPT;
        if (rc == 0) /* The range was cut for the old layout. */
            total += split(&fetch[i], NULL) - 1;
    }
    if (rc == 0 && total > count)
        rc = fetch_split(disk->service, fetch, count, total, deadline);
    else if (rc == 0)
        blob_fetch(disk->service->o.blobs, fetch, count, deadline);
    for (uint32_t i = 0; i < count && rc; i++)
        fetch[i] = (struct blob_fetch){.size = fetch[i].size, .code = rc};
}
