/* proxy/block/disk/delta.c - see delta.h. */
#include "proxy/block/disk/delta.h"

#include <stdlib.h>

#include "proxy/block/disk/disk.h"

enum { SLOTS_FIRST = 64, ENTRY_BYTES = sizeof(uint64_t) + sizeof(uint32_t) + sizeof(uint16_t) };

/* --- Which leaves have changed. --- */

/* A bit for each leaf. Without an overlay, a zeroed leaf is all PLACE_ZERO if it is 'allocated', or else all PLACE_HOLE. */
struct zeroed_leaves {
    uint64_t zeroed[NODE_SPOTS / 64], allocated[NODE_SPOTS / 64];
};
struct delta_root {
    struct zeroed_leaves *bits;   /* NULL: none. */
    bool                  changed;
    uint16_t              overlaid;   /* A bit for each 64 leaves among which one has an overlay. */
};

static uint32_t word_of(uint64_t leaf)
{
    return leaf % NODE_SPOTS / 64;
}

static uint64_t bit_of(uint64_t leaf)
{
    return UINT64_C(1) << leaf % 64;
}

static struct delta_root *root_get(struct delta *d, uint64_t leaf)
{
    uint64_t at = leaf / NODE_SPOTS;

    if (leaf > DISK_SIZE_MAX / BLOCK_BYTES / NODE_SPOTS)
        return NULL;
    if (at >= d->roots) {
        struct delta_root *more = realloc(d->root, (at + 1) * sizeof *more);

        if (!more)
            return NULL;
        d->root = more;
        while (d->roots <= at)   /* Like the map's roots, these are not in 'bytes': they would be back after a checkpoint. */
            d->root[d->roots++] = (struct delta_root) { 0 };
    }
    d->changed_roots += !d->root[at].changed;
    d->root[at].changed = true;
    return &d->root[at];
}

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
    for (uint32_t i = 0; i < d->roots; i++)
        free(d->root[i].bits);
    free(d->root);
    *d = (struct delta) { 0 };
}

static int grow_slots(struct delta *d)
{
    struct delta     bigger = *d;
    struct overlay **old = d->slot;

    if (d->overlays * 2 < d->slots)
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
    const struct overlay *zeroed = delta_find(d, leaf);
    struct delta_root    *root = root_get(d, leaf);
    o = root ? calloc(1, sizeof *o) : NULL;
    if (o) {
        o->leaf = leaf;
        o->under = zeroed ? zeroed->under : PLACE_UNKNOWN;
        d->slot[at] = o;
        d->overlays++;
        root->overlaid |= (uint16_t)(1U << word_of(leaf));
        d->bytes += sizeof *o;
        d->count += !zeroed;
    }
    return o;
}

static struct overlay *overlay_find(const struct delta *d, uint64_t leaf)
{
    return d->slots ? d->slot[slot_of(d, leaf)] : NULL;
}

uint64_t delta_next_overlay(const struct delta *d, uint64_t leaf, uint64_t end)
{
    for (; leaf < end && leaf / NODE_SPOTS < d->roots; leaf++) {
        uint32_t words = d->root[leaf / NODE_SPOTS].overlaid >> word_of(leaf);

        if (!(words & 1))
            leaf |= words ? 63 : NODE_SPOTS - 1;
        else if (overlay_find(d, leaf))
            return leaf;
    }
    return end;
}

/* Of the 64 leaves from 'first' on, which is a multiple of 64. */
static uint64_t overlay_bits(const struct delta *d, uint64_t first)
{
    uint64_t bits = 0, end = first + 64;

    for (uint64_t leaf = first; (leaf = delta_next_overlay(d, leaf, end)) < end; leaf++)
        bits |= bit_of(leaf);
    return bits;
}

bool delta_changes_root(const struct delta *d, uint32_t root)
{
    return root < d->roots && d->root[root].changed;
}

const struct overlay *delta_find(const struct delta *d, uint64_t leaf)
{
    static const struct overlay holes = { .under = PLACE_HOLE }, zeros = { .under = PLACE_ZERO };
    const struct zeroed_leaves *bits = leaf / NODE_SPOTS < d->roots ? d->root[leaf / NODE_SPOTS].bits : NULL;
    const struct overlay       *o = overlay_find(d, leaf);

    if (o || !bits || !(bits->zeroed[word_of(leaf)] & bit_of(leaf)))
        return o;
    return bits->allocated[word_of(leaf)] & bit_of(leaf) ? &zeros : &holes;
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

/* 'leaves' has a bit for each of the 64 from 'first' on, which is a multiple of 64. */
static int zero_leaves(struct delta *d, uint64_t first, uint64_t leaves, uint64_t place)
{
    if (leaves == 0)
        return 0;
    struct delta_root *root = root_get(d, first);
    if (root && !root->bits && (root->bits = calloc(1, sizeof *root->bits)))
        d->bytes += sizeof *root->bits;
    if (!root || !root->bits)
        return -ENOMEM;
    uint64_t overlaid = leaves & overlay_bits(d, first);
    uint32_t word = word_of(first);

    d->count += (uint32_t)__builtin_popcountll(leaves & ~overlaid & ~root->bits->zeroed[word]);
    root->bits->zeroed[word] |= leaves;
    root->bits->allocated[word] &= ~leaves;
    if (place == PLACE_ZERO)
        root->bits->allocated[word] |= leaves;
    for (; overlaid; overlaid &= overlaid - 1) {
        struct overlay *o = overlay_find(d, first + (uint32_t)__builtin_ctzll(overlaid));

        d->bytes -= o->capacity * (size_t)ENTRY_BYTES;
        free(o->place);
        *o = (struct overlay) { .leaf = o->leaf, .under = place, .touched = o->touched };
    }
    return 0;
}

static int zero_blocks(struct delta *d, uint64_t leaf, uint32_t block, uint32_t n, uint64_t place)
{
    struct overlay *o = overlay_get(d, leaf);
    bool            listed = o && o->under != place;
    uint32_t        at, same = 0;
    int             rc = o ? splice(d, o, block, block + n, listed ? n : 0, &at) : -ENOMEM;

    if (rc)
        return rc;
    for (uint32_t i = 0; listed && i < n; i++) {
        o->place[at + i] = place;
        o->sum[at + i] = 0;
        o->block[at + i] = (uint16_t)(block + i);
    }
    /* The requests of one large discard seldom meet at the border of a leaf. */
    while (o->count == NODE_SPOTS && same < NODE_SPOTS && o->place[same] == place)
        same++;
    return same == NODE_SPOTS ? zero_leaves(d, leaf - leaf % 64, bit_of(leaf), place) : 0;
}

int delta_zero(struct delta *d, uint64_t first, uint64_t count, uint64_t place)
{
    while (count > 0) {
        uint32_t block = first % NODE_SPOTS, n = NODE_SPOTS - block < count ? NODE_SPOTS - block : (uint32_t)count;
        uint64_t leaf = first / NODE_SPOTS;
        int      rc;

        if (n == NODE_SPOTS) {
            uint64_t leaves = count / NODE_SPOTS < 64 - leaf % 64 ? count / NODE_SPOTS : 64 - leaf % 64;

            n = (uint32_t)leaves * NODE_SPOTS;
            rc = zero_leaves(d, leaf - leaf % 64, UINT64_MAX >> (64 - leaves) << leaf % 64, place);
        } else {
            rc = zero_blocks(d, leaf, block, n, place);
        }
        if (rc)
            return rc;
        first += n;
        count -= n;
    }
    return 0;
}

int delta_touch(struct delta *d, uint64_t leaf)
{
    struct overlay *o = overlay_get(d, leaf);

    if (!o)
        return -ENOMEM;
    o->touched = true;
    return 0;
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

uint32_t delta_list_leaves(const struct delta *d, uint32_t root, uint64_t ret_leaves[NODE_SPOTS])
{
    uint32_t n = 0;

    if (!delta_changes_root(d, root))
        return 0;
    const struct zeroed_leaves *bits = d->root[root].bits;
    for (uint64_t first = (uint64_t)root * NODE_SPOTS; first / NODE_SPOTS == root; first += 64)
        for (uint64_t left = overlay_bits(d, first) | (bits ? bits->zeroed[word_of(first)] : 0); left; left &= left - 1)
            ret_leaves[n++] = first + (uint32_t)__builtin_ctzll(left);
    return n;
}

/* --- Two of them. --- */

static int merge_blocks(struct delta *d, const struct overlay *later)
{
    struct overlay *o = overlay_get(d, later->leaf);

    if (!o)
        return -ENOMEM;
    o->touched = o->touched || later->touched;
    for (uint32_t i = 0, at; i < later->count; i++) {
        int rc = splice(d, o, later->block[i], later->block[i] + 1U, 1, &at);

        if (rc)
            return rc;
        o->place[at] = later->place[i];
        o->sum[at] = later->sum[i];
        o->block[at] = later->block[i];
    }
    return 0;
}

int delta_merge(struct delta *d, const struct delta *later)
{
    int rc = 0;

    /* These bits also say what lies under each overlay. */
    for (uint64_t root = 0; root < later->roots && rc == 0; root++) {
        const struct zeroed_leaves *bits = later->root[root].bits;

        for (uint64_t word = 0; bits && word < NODE_SPOTS / 64 && rc == 0; word++) {
            rc = zero_leaves(d, root * NODE_SPOTS + word * 64, bits->zeroed[word] & ~bits->allocated[word], PLACE_HOLE);
            if (rc == 0)
                rc = zero_leaves(d, root * NODE_SPOTS + word * 64, bits->allocated[word], PLACE_ZERO);
        }
    }
    for (uint32_t i = 0; i < later->slots && rc == 0; i++)
        if (later->slot[i])
            rc = merge_blocks(d, later->slot[i]);
    return rc;
}
