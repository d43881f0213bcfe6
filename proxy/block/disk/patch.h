/* proxy/block/disk/patch.h - a node of the map, stored as its differences from a whole node (docs/formats/disk.md).
 *
 * A whole node takes up to four blocks, which is too much for one changed spot. The base of a patch is never a patch,
 * so a node costs two reads at the most. Pure. */
#ifndef PROXY_BLOCK_PATCH_H
#define PROXY_BLOCK_PATCH_H

#include "proxy/block/disk/format.h"

enum { PATCH_BYTES_MAX = 2 * NODE_UNIT };

struct node_spots {
    uint64_t place[NODE_SPOTS];
    uint32_t sum[NODE_SPOTS];
};

struct patch_base {
    uint64_t ref;
    uint32_t sum;
    struct node_spots spots;
};

/* Returns the bytes used; 0: the differences do not fit. */
uint32_t patch_encode(uint8_t out[PATCH_BYTES_MAX], uint64_t number, bool leaf, const struct patch_base *base,
                      const struct node_spots *spots);
/* The view lacks the runs of its base. -E_CORRUPT. */
int patch_decode(struct slice in, uint64_t number, bool leaf, struct node_view *ret_view);
/* The part of node_fill() that comes before the base. */
void patch_fill(const struct node_view *view, uint32_t first, uint32_t count, uint64_t *places,
                uint32_t *sums);

#endif
