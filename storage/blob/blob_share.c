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
static void put_prefix(uint8_t *name, struct slice owner)
{
    size_t group = ROW_GROUP_PREFIX.size + GROUP_ID_BYTES;
    XXH128_canonical_t hash;

    if (slice_starts(owner, ROW_GROUP_PREFIX) && owner.size > group)
        owner.size = group;
    XXH128_canonicalFromHash(&hash, XXH3_128bits(owner.data, owner.size));
    memcpy(name, SHARE_PREFIX.data, AT_HASH);
    memcpy(name + AT_HASH, hash.digest, sizeof hash.digest);
}

static struct slice name_of(const struct blob_share_owner *owner, const Rs__Extent *first,
                            struct arena *arena)
{
    uint8_t *name = arena_alloc(arena, AT_OWNER + owner->name.size);

    assert(first->blob.len == BLOB_ID_BYTES && owner->name.size > 0);
    if (!name)
        return SLICE_NONE;
    put_prefix(name, owner->name);
    memcpy(name + AT_FIRST_BLOB, first->blob.data, BLOB_ID_BYTES);
    memcpy(name + AT_SHARD, owner->shard, SHARD_ID_BYTES);
    name[AT_REPLICAS] = owner->replicas;
    memcpy(name + AT_OWNER, owner->name.data, owner->name.size);
    return slice_of(name, AT_OWNER + owner->name.size);
}

bool blob_share_parse(struct slice row, struct blob_share_owner *ret_owner)
{
    if (!slice_starts(row, SHARE_PREFIX) || row.size <= AT_OWNER)
        return false;
    memcpy(ret_owner->shard, row.data + AT_SHARD, SHARD_ID_BYTES);
    ret_owner->replicas = row.data[AT_REPLICAS];
    ret_owner->name = slice_from(row, AT_OWNER);
    return true;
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

struct shard blob_share_range(const struct ring *ring, struct slice owner,
                              uint8_t ret_prefix[BLOB_SHARE_PREFIX_BYTES])
{
    static_assert((int)BLOB_SHARE_PREFIX_BYTES == (int)AT_FIRST_BLOB,
                  "the prefix ends with the owner's hash");
    put_prefix(ret_prefix, owner);
    return shard_of(ring, ret_prefix);
}

static int first_holder(const Rs__RowValue *value, struct arena *arena, uint8_t ret_shard[SHARD_ID_BYTES])
{
    const Rs__BlobShare *share = record_unpack(arena, &rs__blob_share__descriptor, pb_slice(value->meta));

    if (!share || share->n_holders == 0 || share->holders[0]->shard.len != SHARD_ID_BYTES)
        return -E_CORRUPT;
    memcpy(ret_shard, share->holders[0]->shard.data, SHARD_ID_BYTES);
    return 0;
}

/* 'ret_holder' may be NULL. */
WAITS static int find_share(struct row_client *rows, const struct ring *ring, struct slice owner,
                            struct slice blob, int64_t deadline, bool *ret_shared, uint8_t *ret_holder)
{
    uint8_t prefix[AT_FIRST_BLOB] = {0}, after[ROW_NAME_MAX];
    struct row_range range = {
        .prefix = slice_of(prefix, sizeof prefix), .uncounted = true, .limit = PAGE_ROWS};
    struct row_page page = {.more = true};
    struct arena arena;
    int rc = 0;

    struct shard shard = blob_share_range(ring, owner, prefix);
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

WAITS int blob_is_shared(struct row_client *rows, const struct ring *ring, struct slice owner,
                         struct slice blob, int64_t deadline, bool *ret_shared)
{
    return find_share(rows, ring, owner, blob, deadline, ret_shared, NULL);
}

WAITS int blob_share_holder(struct row_client *rows, const struct ring *ring, struct slice owner,
                            struct slice blob, int64_t deadline, uint8_t ret_shard[SHARD_ID_BYTES])
{
    bool shared;
    int rc = find_share(rows, ring, owner, blob, deadline, &shared, ret_shard);

    return rc || shared ? rc : -ENOENT;
}
