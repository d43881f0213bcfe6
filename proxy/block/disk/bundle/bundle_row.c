/* proxy/block/disk/bundle/bundle_row.c - the row that says which blocks of a group's segments are in which bundle. */
#include <assert.h>
#include <stdlib.h>

#include "base/record.h"
#include "proxy/block/disk/bundle/bundle.h"
#include "proxy/block/disk/forward.h"

enum { ARENA_BYTES = 1024 * 1024, NUMBER_AT = 3, ID_AT = NUMBER_AT + 8 };

uint32_t bits_below(const uint8_t *bits, uint32_t end)
{
    uint32_t count = 0, at = 0;

    for (; at + 64 <= end; at += 64)
        count += (uint32_t)__builtin_popcountll(get_u64le(bits + at / 8));
    for (; at < end; at++)
        count += bit_get(bits, at);
    return count;
}

/* The last byte of a blob ID differs between the segments of a group, so the name leaves it out. */
struct bundle_key bundle_key_of(uint64_t segment, const uint8_t id[BLOB_ID_BYTES])
{
    struct bundle_key key = {{0, 'b', 'b'}};

    put_u64be(key.name + NUMBER_AT, segment / GROUP_SEGMENTS);
    memcpy(key.name + ID_AT, id, BLOB_ID_BYTES - 1);
    put_u64be(key.name + ID_AT, blob_id_time(id) - segment % GROUP_SEGMENTS);
    return key;
}

uint64_t bundle_key_group(const struct bundle_key *key)
{
    return get_u64be(key->name + NUMBER_AT);
}

static int take_entry(struct bundles *b, const Rs__DiskBundles__Entry *e, uint8_t *kept)
{
    if (e->slot >= GROUP_SEGMENTS || b->entry[e->slot].kept || e->bundle >= b->count ||
        e->first >= SEGMENT_BLOCKS || e->kept.len == 0 || e->kept.len > SEGMENT_BLOCKS / 8)
        return -E_CORRUPT;
    if (e->first + bits_below(e->kept.data, (uint32_t)e->kept.len * 8) >
        b->bundle[e->bundle].size / BLOCK_BYTES)
        return -E_CORRUPT;
    memcpy(kept, e->kept.data, e->kept.len);
    b->entry[e->slot] =
        (struct bundle_entry){kept, (uint16_t)e->kept.len, (uint16_t)e->first, (uint8_t)e->bundle};
    return 0;
}

static int take_message(const Rs__RowValue *value, const Rs__DiskBundles *m, struct bundles **ret_bundles)
{
    size_t head = sizeof(struct bundles) + value->n_extents * sizeof(struct blob_ref), bytes = head;
    int rc = 0;

    for (size_t i = 0; i < m->n_entries; i++)
        bytes += m->entries[i]->kept.len;
    struct bundles *b = calloc(1, bytes);
    if (!b)
        return -ENOMEM;
    *b = (struct bundles){.change = m->change, .bytes = (uint32_t)bytes, .count = (uint32_t)value->n_extents};
    for (uint32_t i = 0; i < b->count && rc == 0; i++)
        rc = extent_decode(value->extents[i], &b->bundle[i]);
    for (size_t i = 0; i < m->n_entries && rc == 0; head += m->entries[i++]->kept.len)
        rc = take_entry(b, m->entries[i], (uint8_t *)b + head);
    if (rc) {
        free(b);
        return rc;
    }
    *ret_bundles = b;
    return 0;
}

int bundles_decode(const Rs__RowValue *value, struct bundles **ret_bundles)
{
    struct arena arena;

    arena_init(&arena, ARENA_BYTES);
    const Rs__DiskBundles *m = disk_unpack(&rs__disk_bundles__descriptor, value->meta, &arena);
    int rc = m && value->n_extents <= GROUP_SEGMENTS ? take_message(value, m, ret_bundles) : -E_CORRUPT;
    arena_done(&arena);
    return rc;
}

static int add_extents(Rs__RowValue *value, const struct blob_ref *bundle, uint32_t count,
                       struct arena *arena)
{
    Rs__Extent *extent = arena_array(arena, Rs__Extent, count + 1);

    value->extents = arena_array(arena, Rs__Extent *, count + 1);
    if (!extent || !value->extents)
        return -ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        blob_ref_extent(&bundle[i], &extent[i]);
        value->extents[value->n_extents++] = &extent[i];
    }
    return 0;
}

int bundles_encode(const struct bundle_entry entry[GROUP_SEGMENTS], const struct blob_ref *bundle,
                   uint32_t count, uint64_t change, struct arena *arena, Rs__RowValue **ret_value)
{
    Rs__DiskBundles__Entry *entries = arena_array(arena, Rs__DiskBundles__Entry, GROUP_SEGMENTS);
    Rs__DiskBundles__Entry *pointers[GROUP_SEGMENTS];
    Rs__DiskBundles m = RS__DISK_BUNDLES__INIT;

    if (!entries)
        return -ENOMEM;
    m.change = change;
    m.entries = pointers;
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
        Rs__DiskBundles__Entry *e = &entries[slot];

        if (!entry[slot].kept)
            continue;
        assert(entry[slot].bundle < count);
        rs__disk_bundles__entry__init(e);
        e->slot = slot;
        e->bundle = entry[slot].bundle;
        e->first = entry[slot].first;
        e->kept = pb_data(slice_of(entry[slot].kept, entry[slot].kept_bytes));
        pointers[m.n_entries++] = e;
    }
    int rc = disk_pack_value(&m.base, arena, ret_value);
    if (rc)
        return rc;
    if (m.n_entries == 0) {
        rs__row_value__init(*ret_value);
        (*ret_value)->tombstone = true;
        return 0;
    }
    return add_extents(*ret_value, bundle, count, arena);
}

int bundle_offset(const struct bundle_entry *entry, uint32_t offset, uint32_t size, uint32_t *ret_offset)
{
    uint32_t first = offset / BLOCK_BYTES;
    uint64_t end = ((uint64_t)offset + size + BLOCK_BYTES - 1) / BLOCK_BYTES;

    if (end > entry->kept_bytes * UINT64_C(8))
        return -E_GONE;
    for (uint32_t block = first; block < end; block++)
        if (!bit_get(entry->kept, block))
            return -E_GONE;
    *ret_offset = (entry->first + bits_below(entry->kept, first)) * BLOCK_BYTES + offset % BLOCK_BYTES;
    return 0;
}

int bundles_read(struct disk_service *s, const struct shard *shard, const struct bundle_key *key,
                 int64_t deadline, struct bundles **ret_bundles, struct error *err)
{
    struct row_state row;
    struct arena arena;

    *ret_bundles = NULL;
    arena_init(&arena, ARENA_BYTES);
    int rc = row_read(s->o.rows, shard, slice_of(key->name, sizeof key->name), ROW_META, deadline, &arena,
                      &row, err);
    if (rc == 0 && row.exists)
        rc = bundles_decode(row.value, ret_bundles);
    arena_done(&arena);
    /* Rows refuse a node whose clock strays, which must not pass for a disk that was taken over. */
    return rc == -E_FENCED ? -E_UNAVAILABLE : rc;
}
