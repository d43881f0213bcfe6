/* Share rows: their names and places (docs/formats/rows.md), and the changes of their holders. */
#include "storage/blob/blob_share.h"

#include <assert.h>
#include <xxhash.h>

#include "base/record.h"
#include "storage/blob/blob_private.h"

#define SHARE_PREFIX SLICE("\0s")

/* Where the parts of a share row's name begin. */
enum {
    AT_HASH = 2,
    AT_FIRST_BLOB = AT_HASH + 16,
    AT_SHARD = AT_FIRST_BLOB + BLOB_ID_BYTES,
    AT_REPLICAS = AT_SHARD + SHARD_ID_BYTES,
    AT_OWNER = AT_REPLICAS + 1
};
enum { GROUP_ID_BYTES = 16, PAGE_ROWS = 64, CHANGE_TRIES = 4 };

/* --- Names. --- */

uint8_t blob_share_replicas(const Rs__Extent *extent)
{
    const struct policy policy = {
        .k = (uint8_t)extent->k, .m = (uint8_t)extent->m, .erasure = extent->erasure};

    return policy_row_replicas(&policy);
}

/* The first AT_FIRST_BLOB bytes. The rows of a group count as one owner. */
static void put_prefix(uint8_t *name, struct slice key)
{
    size_t group = ROW_GROUP_PREFIX.size + GROUP_ID_BYTES;
    XXH128_canonical_t hash;

    if (slice_starts(key, ROW_GROUP_PREFIX) && key.size > group)
        key.size = group;
    XXH128_canonicalFromHash(&hash, XXH3_128bits(key.data, key.size));
    memcpy(name, SHARE_PREFIX.data, AT_HASH);
    memcpy(name + AT_HASH, hash.digest, sizeof hash.digest);
}

/* An owner without a name gives the blob's own share row. */
static struct slice name_of(const struct blob_share_owner *owner, const Rs__Extent *first,
                            struct arena *arena)
{
    uint8_t *name = arena_alloc(arena, AT_OWNER + owner->name.size);

    assert(first->blob.len == BLOB_ID_BYTES);
    if (!name)
        return SLICE_NONE;
    put_prefix(name, owner->name.size ? owner->name : pb_slice(first->blob));
    memcpy(name + AT_FIRST_BLOB, first->blob.data, BLOB_ID_BYTES);
    memcpy(name + AT_SHARD, owner->shard, SHARD_ID_BYTES);
    name[AT_REPLICAS] = owner->replicas;
    slice_put(name + AT_OWNER, owner->name);
    return slice_of(name, AT_OWNER + owner->name.size);
}

bool blob_share_parse(struct slice row, struct blob_share_owner *ret_owner)
{
    if (!slice_starts(row, SHARE_PREFIX) || row.size < AT_OWNER)
        return false;
    memcpy(ret_owner->shard, row.data + AT_SHARD, SHARD_ID_BYTES);
    ret_owner->replicas = row.data[AT_REPLICAS];
    ret_owner->name = slice_from(row, AT_OWNER);
    return true;
}

struct slice blob_share_written_for(const struct blob_share_owner *owner, const Rs__Extent *extent,
                                    struct arena *arena)
{
    size_t size = owner->name.size + extent->owner_suffix.len;
    uint8_t *name = arena_alloc(arena, size);

    if (!name)
        return SLICE_NONE;
    slice_put(slice_put(name, owner->name), pb_slice(extent->owner_suffix));
    return slice_of(name, size);
}

int blob_of_span(const Rs__Extent *span, Rs__Extent *ret_blob)
{
    if (span->share.len != AT_OWNER || span->offset > span->blob_size ||
        span->size > span->blob_size - span->offset)
        return -E_CORRUPT;
    *ret_blob = *span;
    ret_blob->blob = pb_data(slice_of(span->share.data + AT_FIRST_BLOB, BLOB_ID_BYTES));
    ret_blob->size = span->blob_size;
    ret_blob->share = ret_blob->owner_suffix = pb_data(SLICE_NONE);
    ret_blob->blob_size = ret_blob->offset = 0;
    return 0;
}

static struct shard shard_of(const struct ring *ring, const uint8_t *name)
{
    struct shard shard = {.ring = ring, .id = "blob shares"};

    shard.id[SHARD_ID_BYTES - 3] =
        (uint8_t)ring_replicas(ring); /* A drive keeps a shard for one ring only. */
    put_u16be(shard.id + SHARD_ID_BYTES - 2, get_u16be(name + AT_HASH) % BLOB_SHARE_SHARDS);
    return shard;
}

/* --- Changes. --- */

struct change {
    const struct blob_holder *joining; /* NULL: `token` leaves. */
    const struct blob_share *share;    /* For a new row. NULL: `token` must be among the holders. */
    struct slice token;
};

static size_t find_holder(const Rs__BlobShare *record, struct slice token)
{
    size_t at = 0;

    while (at < record->n_holders && !slice_equal(pb_slice(record->holders[at]->token), token))
        at++;
    return at;
}

/* -EEXIST: an earlier try did it. */
static int add_holder(const struct change *change, Rs__BlobShare *record, struct arena *arena)
{
    const struct blob_holder *joining = change->joining;
    struct slice token = slice_of(joining->token, BLOB_ID_BYTES);
    Rs__BlobHolder *holder = record_new(arena, &rs__blob_holder__descriptor);
    Rs__BlobHolder **all = arena_array(arena, Rs__BlobHolder *, record->n_holders + 1);

    if (find_holder(record, token) < record->n_holders)
        return -EEXIST;
    if (!change->share && find_holder(record, change->token) == record->n_holders)
        return -ENOENT;
    if (!holder || !all)
        return -ENOMEM;
    holder->token = pb_data(token);
    holder->shard = pb_data(slice_of(joining->shard, SHARD_ID_BYTES));
    holder->name = pb_data(joining->name);
    for (size_t i = 0; i < record->n_holders; i++)
        all[i] = record->holders[i];
    all[record->n_holders++] = holder;
    record->holders = all;
    return 0;
}

static int remove_holder(const struct change *change, Rs__BlobShare *record)
{
    size_t at = find_holder(record, change->token);

    if (at == record->n_holders)
        return -EEXIST;
    record->holders[at] = record->holders[--record->n_holders];
    return 0;
}

static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                  struct error *err)
{
    const struct change *change = ctx;
    Rs__RowValue *value = record_new(arena, &rs__row_value__descriptor);
    Rs__BlobShare *record = record_unpack(arena, &rs__blob_share__descriptor,
                                          now->exists ? pb_slice(now->value->meta) : SLICE(""));

    if (!value || !record)
        return error_set(err, -E_CORRUPT, "a share row can't be read");
    int rc = change->joining ? add_holder(change, record, arena) : remove_holder(change, record);
    if (rc)
        return rc;
    *ret_value = value;
    value->tombstone = record->n_holders == 0;
    if (value->tombstone)
        return 0;
    assert(now->exists || change->share);
    value->extents = now->exists ? now->value->extents : change->share->extents;
    value->n_extents = now->exists ? now->value->n_extents : change->share->count;
    if (!now->exists)
        record->layout = pb_data(change->share->layout);
    value->meta = pb_data(record_pack(arena, &record->base));
    if (!value->meta.data)
        return -ENOMEM;
    return change->joining && rs__row_value__get_packed_size(value) > BLOB_SHARE_BYTES_MAX ? -E_LIMIT : 0;
}

WAITS static int apply(struct row_client *rows, const struct ring *ring, struct slice name,
                       struct change *change, int64_t deadline)
{
    struct blob_share_owner unused;
    struct arena arena;
    int rc = -E_UNSURE;

    if (!blob_share_parse(name, &unused))
        return -E_CORRUPT;
    struct shard shard = shard_of(ring, name.data);
    for (int tries = 0; rc == -E_UNSURE && tries < CHANGE_TRIES; tries++) {
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = row_update(rows, &shard, name, decide, change, deadline, &arena, NULL, NULL, NULL);
        arena_done(&arena);
    }
    return rc == -EEXIST ? 0 : rc;
}

/* --- Holders. --- */

void blob_holder_init(struct blob_holder *holder, struct blob_client *client, const uint8_t *shard,
                      struct slice name)
{
    *holder =
        (struct blob_holder){.client = client, .shard = shard, .name = name, .extent = RS__EXTENT__INIT};
    blob_alive_enter(client, &holder->alive, 0);
    blob_alive_make_id(client, &holder->alive, holder->token);
}

void blob_holder_done(struct blob_holder *holder)
{
    blob_alive_leave(holder->client, &holder->alive);
}

static void set_extent(struct blob_holder *holder, const Rs__Extent *like, struct slice name, uint64_t size)
{
    Rs__Extent *extent = &holder->extent;

    extent->blob = pb_data(slice_of(holder->token, BLOB_ID_BYTES));
    extent->share = pb_data(name);
    extent->size = size;
    extent->policy = like->policy;
    extent->k = like->k;
    extent->m = like->m;
    extent->erasure = like->erasure;
}

WAITS int blob_share_join(struct row_client *rows, const struct ring *ring, struct blob_holder *holder,
                          const struct blob_share_owner *owner, const struct blob_share *share,
                          int64_t deadline, struct arena *arena)
{
    struct slice name = name_of(owner, share->extents[0], arena);
    uint64_t size = 0;

    if (!name.data)
        return -ENOMEM;
    for (size_t i = 0; i < share->count; i++)
        size += share->extents[i]->size;
    set_extent(holder, share->extents[0], name, size);
    return apply(rows, ring, name, &(struct change){.joining = holder, .share = share}, deadline);
}

WAITS int blob_share_join_beside(struct row_client *rows, const struct ring *ring, struct blob_holder *holder,
                                 const Rs__Extent *other, int64_t deadline, struct arena *arena)
{
    struct slice name = arena_dup(arena, pb_slice(other->share));

    if (!name.data)
        return -ENOMEM;
    set_extent(holder, other, name, other->size);
    return apply(rows, ring, name, &(struct change){.joining = holder, .token = pb_slice(other->blob)},
                 deadline);
}

/* Every span repeats the name of the blob's share row. To keep that short, the extent has all of the owner's name. */
WAITS static int join_blob(struct row_client *rows, const struct ring *ring, struct blob_holder *holder,
                           const struct blob_share_owner *owner, const Rs__Extent *extent, int64_t deadline,
                           struct arena *arena)
{
    struct blob_share_owner nameless = *owner;
    Rs__Extent blob = *extent, *list = &blob;

    if (owner->name.size + extent->owner_suffix.len == 0)
        return -E_CORRUPT;
    nameless.name = SLICE("");
    blob.owner_suffix = pb_data(blob_share_written_for(owner, extent, arena));
    if (!blob.owner_suffix.data)
        return -ENOMEM;
    return blob_share_join(rows, ring, holder, &nameless, &(struct blob_share){.extents = &list, .count = 1},
                           deadline, arena);
}

WAITS int blob_share_join_span(struct row_client *rows, const struct ring *ring, struct blob_holder *holder,
                               const struct blob_share_owner *owner, const Rs__Extent *extent,
                               uint64_t offset, uint64_t size, int64_t deadline, struct arena *arena)
{
    const Rs__Extent *kept = record_copy(arena, &extent->base);
    Rs__Extent *span = &holder->extent;

    assert(size > 0 && offset + size <= extent->size);
    if (!kept)
        return -ENOMEM;
    int rc = blob_is_span(extent) ? blob_share_join_beside(rows, ring, holder, extent, deadline, arena)
                                  : join_blob(rows, ring, holder, owner, extent, deadline, arena);
    if (rc)
        return rc;
    span->blob_size = blob_is_span(extent) ? extent->blob_size : extent->size;
    span->offset = extent->offset + offset;
    span->size = size;
    span->unit = kept->unit;
    span->devices = kept->devices;
    span->n_devices = kept->n_devices;
    return 0;
}

WAITS int blob_share_leave(struct row_client *rows, const struct ring *ring, struct slice share_name,
                           struct slice token, int64_t deadline)
{
    return apply(rows, ring, share_name, &(struct change){.token = token}, deadline);
}

/* --- Reading. --- */

WAITS int blob_share_read(struct row_client *rows, const struct ring *ring, struct slice share_name,
                          int64_t deadline, struct arena *arena, struct blob_share *ret_share,
                          Rs__BlobShare **ret_record)
{
    struct blob_share_owner unused;
    struct row_state row;

    if (!blob_share_parse(share_name, &unused))
        return -E_CORRUPT;
    struct shard shard = shard_of(ring, share_name.data);
    int rc = row_read(rows, &shard, share_name, ROW_META, deadline, arena, &row, NULL);
    if (rc)
        return rc;
    if (!row.exists)
        return -ENOENT;
    Rs__BlobShare *record = record_unpack(arena, &rs__blob_share__descriptor, pb_slice(row.value->meta));
    if (!record)
        return -E_CORRUPT;
    *ret_share = (struct blob_share){row.value->extents, row.value->n_extents, pb_slice(record->layout)};
    if (ret_record)
        *ret_record = record;
    return 0;
}

static const Rs__RowValue *page_find(const struct row_page *page, struct slice blob)
{
    for (uint32_t i = 0; i < page->count; i++)
        for (size_t e = 0; e < page->entries[i].value->n_extents; e++)
            if (slice_equal(pb_slice(page->entries[i].value->extents[e]->blob), blob))
                return page->entries[i].value;
    return NULL;
}

struct shard blob_share_range(const struct ring *ring, struct slice key,
                              uint8_t ret_prefix[BLOB_SHARE_PREFIX_BYTES])
{
    static_assert((int)BLOB_SHARE_PREFIX_BYTES == (int)AT_FIRST_BLOB,
                  "the prefix ends with the owner's hash");
    put_prefix(ret_prefix, key);
    return shard_of(ring, ret_prefix);
}

struct first_holder {
    uint8_t token[BLOB_ID_BYTES], shard[SHARD_ID_BYTES], name[ROW_NAME_MAX];
    size_t name_size;
};

static int first_holder(const Rs__RowValue *value, struct arena *arena, struct first_holder *ret)
{
    const Rs__BlobShare *share = record_unpack(arena, &rs__blob_share__descriptor, pb_slice(value->meta));
    const Rs__BlobHolder *first = share && share->n_holders ? share->holders[0] : NULL;

    if (!first || first->token.len != BLOB_ID_BYTES || first->shard.len != SHARD_ID_BYTES ||
        first->name.len > ROW_NAME_MAX)
        return -E_CORRUPT;
    memcpy(ret->token, first->token.data, BLOB_ID_BYTES);
    memcpy(ret->shard, first->shard.data, SHARD_ID_BYTES);
    slice_put(ret->name, pb_slice(first->name));
    ret->name_size = first->name.len;
    return 0;
}

/* 'ret_holder' may be NULL. */
WAITS static int find_under(struct row_client *rows, const struct ring *ring, struct slice key,
                            struct slice blob, int64_t deadline, bool *ret_shared,
                            struct first_holder *ret_holder)
{
    uint8_t prefix[AT_FIRST_BLOB] = {0}, after[ROW_NAME_MAX];
    struct row_range range = {
        .prefix = slice_of(prefix, sizeof prefix), .uncounted = true, .limit = PAGE_ROWS};
    struct row_page page = {.more = true};
    struct arena arena;
    int rc = 0;

    struct shard shard = blob_share_range(ring, key, prefix);
    *ret_shared = false;
    arena_init(&arena, (size_t)PAGE_ROWS * 8 * ROW_META_MAX);
    while (page.more && !*ret_shared) {
        arena_reset(&arena);
        rc = row_list(rows, &shard, &range, deadline, &arena, &page, NULL);
        if (rc || page.count == 0)
            break;
        const Rs__RowValue *value = page_find(&page, blob);
        *ret_shared = value != NULL;
        if (value && ret_holder)
            rc = first_holder(value, &arena, ret_holder);
        struct slice last = page.entries[page.count - 1].name;
        range.after = slice_of(memcpy(after, last.data, last.size), last.size);
    }
    arena_done(&arena);
    return rc;
}

/* A span may be taken from a copy, whose share row goes afterwards. So the blob's own row is asked last. */
WAITS static int find_share(struct row_client *rows, const struct ring *ring, struct slice owner,
                            struct slice blob, int64_t deadline, bool *ret_shared,
                            struct first_holder *ret_holder)
{
    int rc = find_under(rows, ring, owner, blob, deadline, ret_shared, ret_holder);

    return rc || *ret_shared ? rc : find_under(rows, ring, blob, blob, deadline, ret_shared, ret_holder);
}

WAITS int blob_is_shared(struct row_client *rows, const struct ring *ring, struct slice owner,
                         struct slice blob, int64_t deadline, bool *ret_shared)
{
    return find_share(rows, ring, owner, blob, deadline, ret_shared, NULL);
}

WAITS int blob_share_holder(struct row_client *rows, const struct ring *ring, struct slice owner,
                            struct slice blob, int64_t deadline, uint8_t ret_shard[SHARD_ID_BYTES])
{
    struct first_holder holder, keeper;
    bool shared, kept = false;
    int rc = find_share(rows, ring, owner, blob, deadline, &shared, &holder);

    if (rc || !shared)
        return rc ? rc : -ENOENT;
    struct slice row = slice_of(holder.name, holder.name_size);
    if (slice_starts(row, ROW_GROUP_PREFIX)) /* A span, which may outlive its part. */
        rc = find_under(rows, ring, row, slice_of(holder.token, BLOB_ID_BYTES), deadline, &kept, &keeper);
    if (rc == 0)
        memcpy(ret_shard, kept ? keeper.shard : holder.shard, SHARD_ID_BYTES);
    return rc;
}
