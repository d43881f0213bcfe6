/* proxy/block/disk/patch.c - see patch.h. */
#include "proxy/block/disk/patch.h"

#include <assert.h>

static const uint8_t patch_magic[4] = "RSDP";

enum { HEADER_BYTES = 28, ENTRY_BYTES = 14 };

uint32_t patch_encode(uint8_t out[PATCH_BYTES_MAX], uint64_t number, bool leaf, const struct patch_base *base,
                      const struct node_spots *spots)
{
    uint32_t size = HEADER_BYTES;

    assert(place_stored(base->ref) && !node_ref_is_patch(base->ref));
    memset(out, 0, PATCH_BYTES_MAX);
    for (uint32_t i = 0; i < NODE_SPOTS; i++) {
        if (spots->place[i] == base->spots.place[i]) /* A place never gets other bytes. */
            continue;
        if (size + ENTRY_BYTES > PATCH_BYTES_MAX)
            return 0;
        put_u16le(out + size, (uint16_t)i);
        put_u64le(out + size + 2, spots->place[i]);
        put_u32le(out + size + 10, place_stored(spots->place[i]) ? spots->sum[i] : 0);
        size += ENTRY_BYTES;
    }
    memcpy(out, patch_magic, sizeof patch_magic);
    put_u16le(out + 4, leaf);
    put_u16le(out + 6, (uint16_t)((size - HEADER_BYTES) / ENTRY_BYTES));
    put_u64le(out + 8, number);
    put_u64le(out + 16, base->ref);
    put_u32le(out + 24, base->sum);
    return size + -size % NODE_UNIT;
}

int patch_decode(struct slice in, uint64_t number, bool leaf, struct node_view *ret_view)
{
    if (in.size < HEADER_BYTES || memcmp(in.data, patch_magic, sizeof patch_magic) != 0 ||
        get_u16le(in.data + 4) != leaf || get_u64le(in.data + 8) != number)
        return -E_CORRUPT;
    struct node_view view = {.patch = in.data + HEADER_BYTES,
                             .patch_count = get_u16le(in.data + 6),
                             .base_ref = get_u64le(in.data + 16),
                             .base_sum = get_u32le(in.data + 24)};
    if (in.size < HEADER_BYTES + (size_t)view.patch_count * ENTRY_BYTES || !place_stored(view.base_ref) ||
        node_ref_is_patch(view.base_ref))
        return -E_CORRUPT;
    for (uint32_t i = 0, next = 0; i < view.patch_count; i++) {
        const uint8_t *entry = view.patch + (size_t)i * ENTRY_BYTES;
        uint32_t spot = get_u16le(entry);

        if (spot < next || spot >= NODE_SPOTS || get_u64le(entry + 2) == PLACE_UNKNOWN)
            return -E_CORRUPT;
        next = spot + 1;
    }
    *ret_view = view;
    return 0;
}

void patch_fill(const struct node_view *view, uint32_t first, uint32_t count, uint64_t *places,
                uint32_t *sums)
{
    for (uint32_t i = 0; i < view->patch_count; i++) {
        const uint8_t *entry = view->patch + (size_t)i * ENTRY_BYTES;
        uint32_t spot = get_u16le(entry);

        if (spot >= first + count)
            return;
        if (spot < first || places[spot - first] != PLACE_UNKNOWN)
            continue;
        places[spot - first] = get_u64le(entry + 2);
        sums[spot - first] = get_u32le(entry + 10);
    }
}
