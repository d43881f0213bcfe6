/* proxy/block/disk/delta.c - see delta.h. */
#include "proxy/block/disk/delta.h"

#include <stdlib.h>

enum { SLOTS_FIRST = 64, ENTRY_BYTES = sizeof(uint64_t) + sizeof(uint32_t) + sizeof(uint16_t) };

/* --- Overlays by leaf. --- */

static uint32_t slot_of(const struct delta *d, uint64_t leaf)
{
    uint32_t at = (uint32_t)((leaf * UINT64_C(0x9E3779B97F4A7C15)) >> 32) & (d->slots - 1);

    while (d->slot[at] && d->slot[at]->leaf != leaf)
        at = (at + 1) & (d->slots - 1);
    return at;
}

static void overlay_free(struct overlay *o)
{
    free(o->place);
    free(o);
}

void delta_clear(struct delta *d)
{
    for (uint32_t i = 0; i < d->slots; i++)
        if (d->slot[i])
            overlay_free(d->slot[i]);
    free(d->slot);
    *d = (struct delta) { 0 };
}

static int grow_slots(struct delta *d)
{
    struct delta     bigger = *d;
    struct overlay **old = d->slot;

    if (d->count * 2 < d->slots)
        return 0;
    bigger.slots = d->slots ? d->slots * 2 : SLOTS_FIRST;
    bigger.slot = calloc(bigger.slots, sizeof(struct overlay *));
    if (!bigger.slot)
        return -ENOMEM;
    for (uint32_t i = 0; i < d->slots; i++)
        if (old[i])
            bigger.slot[slot_of(&bigger, old[i]->leaf)] = old[i];
    bigger.bytes += (bigger.slots - d->slots) * sizeof(struct overlay *);
    free(old);
    *d = bigger;
    return 0;
}

static struct overlay *overlay_get(struct delta *d, uint64_t leaf)
{
    struct overlay *o;
    uint32_t        at;

    if (grow_slots(d))
        return NULL;
    at = slot_of(d, leaf);
    if (d->slot[at])
        return d->slot[at];
    o = calloc(1, sizeof *o);
    if (o) {
        o->leaf = leaf;
        o->under = PLACE_UNKNOWN;
        d->slot[at] = o;
        d->count++;
        d->bytes += sizeof *o;
    }
    return o;
}

const struct overlay *delta_find(const struct delta *d, uint64_t leaf)
{
    return d->slots ? d->slot[slot_of(d, leaf)] : NULL;
}

/* --- Blocks of one. --- */

/* The first entry at or behind 'block'. */
static uint32_t entry_at(const struct overlay *o, uint32_t block)
{
    uint32_t low = 0, high = o->count;

    if (high == 0 || o->block[high - 1] < block)
        return high;   /* Ascending writes. */
    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (o->block[middle] < block)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static int overlay_grow(struct delta *d, struct overlay *o, uint32_t count)
{
    struct overlay bigger = *o;

    if (count <= o->capacity)
        return 0;
    bigger.capacity = o->capacity ? o->capacity : 4;
    while (bigger.capacity < count)
        bigger.capacity *= 2;
    bigger.place = malloc((size_t)bigger.capacity * ENTRY_BYTES);
    if (!bigger.place)
        return -ENOMEM;
    bigger.sum = (uint32_t *)(bigger.place + bigger.capacity);
    bigger.block = (uint16_t *)(bigger.sum + bigger.capacity);
    if (o->count) {
        memcpy(bigger.place, o->place, o->count * sizeof *o->place);
        memcpy(bigger.sum, o->sum, o->count * sizeof *o->sum);
        memcpy(bigger.block, o->block, o->count * sizeof *o->block);
    }
    d->bytes += (bigger.capacity - o->capacity) * (size_t)ENTRY_BYTES;
    free(o->place);
    *o = bigger;
    return 0;
}

/* Makes room for 'count' entries in place of those of [first, end); '*ret_at': where. */
static int splice(struct delta *d, struct overlay *o, uint32_t first, uint32_t end, uint32_t count, uint32_t *ret_at)
{
    uint32_t from = entry_at(o, first), to = entry_at(o, end), rest = o->count - to;
    int      rc = overlay_grow(d, o, from + count + rest);

    if (rc)
        return rc;
    if (rest && from + count != to) {
        memmove(o->place + from + count, o->place + to, rest * sizeof *o->place);
        memmove(o->sum + from + count, o->sum + to, rest * sizeof *o->sum);
        memmove(o->block + from + count, o->block + to, rest * sizeof *o->block);
    }
    o->count = from + count + rest;
    *ret_at = from;
    return 0;
}

int delta_put(struct delta *d, uint64_t first, uint32_t count, uint64_t place, const uint8_t *sums)
{
    while (count > 0) {
        uint32_t        block = first % NODE_SPOTS, n = NODE_SPOTS - block < count ? NODE_SPOTS - block : count, at;
        struct overlay *o = overlay_get(d, first / NODE_SPOTS);
        int             rc = o ? splice(d, o, block, block + n, n, &at) : -ENOMEM;

        if (rc)
            return rc;
        for (uint32_t i = 0; i < n; i++) {
            o->place[at + i] = place + i;
            o->sum[at + i] = get_u32le(sums + i * sizeof(uint32_t));
            o->block[at + i] = (uint16_t)(block + i);
        }
        first += n;
        count -= n;
        place += n;
        sums += n * sizeof(uint32_t);
    }
    return 0;
}

int delta_zero(struct delta *d, uint64_t first, uint64_t count, uint64_t place)
{
    while (count > 0) {
        uint32_t        block = first % NODE_SPOTS, n = NODE_SPOTS - block < count ? NODE_SPOTS - block : (uint32_t)count, at;
        struct overlay *o = overlay_get(d, first / NODE_SPOTS);
        bool            listed = o && n < NODE_SPOTS && o->under != place;
        int             rc = o ? splice(d, o, block, block + n, listed ? n : 0, &at) : -ENOMEM;

        if (rc)
            return rc;
        if (n == NODE_SPOTS)
            o->under = place;
        for (uint32_t i = 0; listed && i < n; i++) {
            o->place[at + i] = place;
            o->sum[at + i] = 0;
            o->block[at + i] = (uint16_t)(block + i);
        }
        first += n;
        count -= n;
    }
    return 0;
}

int delta_touch(struct delta *d, uint64_t leaf)
{
    return overlay_get(d, leaf) ? 0 : -ENOMEM;
}

bool delta_fill(const struct delta *d, uint64_t leaf, uint32_t first, uint32_t count, uint64_t *places, uint32_t *sums)
{
    const struct overlay *o = delta_find(d, leaf);

    if (o)
        for (uint32_t i = entry_at(o, first); i < o->count && o->block[i] < first + count; i++) {
            uint32_t at = o->block[i] - first;

            if (places[at] == PLACE_UNKNOWN) {
                places[at] = o->place[i];
                sums[at] = o->sum[i];
            }
        }
    for (uint32_t i = 0; i < count; i++)
        if (places[i] == PLACE_UNKNOWN) {
            if (!o || o->under == PLACE_UNKNOWN)
                return false;
            places[i] = o->under;
        }
    return true;
}

static int by_leaf(const void *a, const void *b)
{
    uint64_t x = (*(struct overlay *const *)a)->leaf, y = (*(struct overlay *const *)b)->leaf;

    return (x > y) - (x < y);
}

struct overlay **delta_sorted(const struct delta *d)
{
    struct overlay **all = d->count ? malloc(d->count * sizeof(struct overlay *)) : NULL;
    uint32_t         n = 0;

    for (uint32_t i = 0; all && i < d->slots; i++)
        if (d->slot[i])
            all[n++] = d->slot[i];
    if (all)
        qsort(all, n, sizeof *all, by_leaf);
    return all;
}
