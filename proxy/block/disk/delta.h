/* proxy/block/disk/delta.h - what changed in a disk's map since its last checkpoint, in memory.
 *
 * By leaf (NODE_SPOTS blocks), and there only the blocks that changed: 14 bytes each, so that writes all over a large disk cost
 * little and need no leaf to be read. A leaf that is zeroed whole costs two bits, so that a large discard forces no checkpoint. */
#ifndef PROXY_BLOCK_DELTA_H
#define PROXY_BLOCK_DELTA_H

#include "proxy/block/disk/format.h"

struct overlay {
    uint64_t  leaf;
    uint64_t  under;             /* What the blocks have that are not listed: PLACE_HOLE or PLACE_ZERO; PLACE_UNKNOWN: no change. */
    uint32_t  count;
    uint16_t  capacity;
    bool      touched;           /* See delta_touch(). */
    uint64_t *place;             /* By block; one allocation for all three. */
    uint32_t *sum;
    uint16_t *block;             /* Within the leaf, ascending. */
};

struct delta {
    struct overlay **slot;       /* Open addressing by leaf. */
    uint32_t         slots, overlays;
    struct delta_root *root;     /* One for each inner node. */
    uint32_t         roots, changed_roots;
    uint32_t         count;      /* Changed leaves, with or without an overlay. */
    size_t           bytes;      /* Memory. */
};

void delta_clear(struct delta *delta);   /* Frees everything; zeros are an empty one. */
/* Blocks [first, first + count) are now at 'place' and following; 'sums' is little-endian. -ENOMEM. */
int  delta_put(struct delta *delta, uint64_t first, uint32_t count, uint64_t place, const uint8_t *sums);
/* They are zeros of that kind. */
int  delta_zero(struct delta *delta, uint64_t first, uint64_t count, uint64_t place);
/* The leaf counts as changed, though nothing in it is. The leaf and its inner node will be written whole. -ENOMEM. */
int  delta_touch(struct delta *delta, uint64_t leaf);
/* Fills those of the leaf's spots [first, first + count) that are PLACE_UNKNOWN and that it knows. True: all are known now. */
bool delta_fill(const struct delta *delta, uint64_t leaf, uint32_t first, uint32_t count, uint64_t *places,
                uint32_t *sums);
const struct overlay *delta_find(const struct delta *delta, uint64_t leaf);   /* NULL. Its 'leaf' is not for callers. */
/* The changed leaves below one inner node, ascending. Returns their number. */
uint32_t delta_list_leaves(const struct delta *delta, uint32_t root, uint64_t ret_leaves[NODE_SPOTS]);
bool     delta_changes_root(const struct delta *delta, uint32_t root);
/* The first of the leaves [leaf, end) that may list blocks, or else 'end'. The others are unchanged or zeroed whole. */
uint64_t delta_next_overlay(const struct delta *delta, uint64_t leaf, uint64_t end);
/* Adds the changes of 'later', which take precedence. -ENOMEM. */
int      delta_merge(struct delta *delta, const struct delta *later);

#endif
