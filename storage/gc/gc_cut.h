/* storage/gc/gc_cut.h - releases what a cut holds when its owner does not (storage/row/row_cut.h). */
#ifndef STORAGE_GC_CUT_H
#define STORAGE_GC_CUT_H

#include "storage/gc/gc_private.h"

struct row_division;

/* For the replica of the root in that slot. */
WAITS void gc_cut_tend(struct gc *gc, const struct device *device, const struct shard *root,
                       const struct row_division *division, uint8_t slot);
/* Does the shard have a range map only because of cuts that are over? Asks no other replica. */
WAITS bool gc_cut_left_map(struct device *device, const uint8_t *id);
/* Has a merge, or a split that was given up, left nothing of the piece but its configuration? Its ID is never used again. */
WAITS bool gc_piece_is_retired(struct device *device, const uint8_t *id);

#endif
