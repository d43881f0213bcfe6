/* storage/blob/blob_search.c - the order in which a reader looks for a fragment. */
#include "storage/blob/blob_private.h"

enum { HANDOFFS_FIRST = 4 }; /* Per fragment, after its usual places. The others come last. */

uint16_t blob_search_place(const struct blob_directory *d, const struct ring *ring, const Rs__Extent *extent,
                           bool async, uint32_t fragment, uint32_t n)
{
    struct ring_handoff walk;
    struct ring_set set;
    uint32_t partition = ring_partition(ring, slice_of(extent->blob.data, extent->blob.len));
    uint32_t fragments = extent->k + extent->m;
    uint16_t hint = RING_NONE, primary, joining, handoff = RING_NONE;

    if (fragment < extent->n_devices && extent->devices[fragment] < RING_NONE)
        hint = (uint16_t)extent->devices[fragment];
    ring_lookup(ring, partition, &set);
    primary = fragment < set.count ? set.device[fragment] : RING_NONE;
    joining = fragment < set.count ? set.joining[fragment] : RING_NONE;
    if (async && primary != RING_NONE && hint != RING_NONE && primary != hint && n-- == 0)
        return primary; /* And once more below: it may go home between two questions. */
    if (hint != RING_NONE && n-- == 0)
        return hint;
    if (primary != RING_NONE && primary != hint && n-- == 0)
        return primary;
    if (joining != RING_NONE && joining != hint && n-- == 0)
        return joining;
    /* Of fewer fragments than the ring has places, some may be where others would have been. */
    for (uint32_t spare = fragments; spare < set.count; spare++)
        if (set.device[spare] != RING_NONE && set.device[spare] != hint && n-- == 0)
            return set.device[spare];
    ring_handoff_init(&walk, ring, partition);
    for (uint32_t i = 0; i < HANDOFFS_FIRST && (handoff = ring_handoff_next(&walk)) != RING_NONE; i++)
        if (n-- == 0)
            return handoff;
    /* A degraded write may have left a second copy beside another fragment. */
    for (uint32_t other = 0; other < fragments && other < set.count; other++)
        if (other != fragment && set.device[other] != RING_NONE && set.device[other] != hint && n-- == 0)
            return set.device[other];
    for (uint32_t other = 0; other < set.count; other++)
        if (other != fragment && set.joining[other] != RING_NONE && set.joining[other] != hint && n-- == 0)
            return set.joining[other];
    for (uint32_t other = 0; other < extent->n_devices && other < fragments; other++) {
        uint32_t device = extent->devices[other];

        if (device < RING_NONE && device != hint && (other >= set.count || device != set.device[other]) &&
            n-- == 0)
            return (uint16_t)device;
    }
    /* A virtual disk's extents name no devices, and a stand-in in the right failure domain may come late in the walk. */
    while ((handoff = ring_handoff_next(&walk)) != RING_NONE)
        if (n-- == 0)
            return handoff;
    /* A stand-in leaves the walk with its weight, as when it is drained or of another class, before repair has emptied it. */
    for (uint32_t id = 0; hint == RING_NONE && id < ring_device_end(ring); id++) {
        const struct ring_device *device = ring_device(ring, (uint16_t)id);

        if (device && device->weight == 0 && d->device_up(d->ctx, device->id) && n-- == 0)
            return device->id;
    }
    return RING_NONE;
}
