/* storage/blob/blob_layout.h - the layout that a new blob gets when drives are slow, full or away. */
#ifndef STORAGE_BLOB_LAYOUT_H
#define STORAGE_BLOB_LAYOUT_H

#include "storage/blob/blob_private.h"

struct blob_layout_rules {
    bool urgent;      /* A virtual disk writes the blob. */
    bool use_reserve; /* The write frees space. */
    bool may_degrade; /* Fragments may share a drive. */
    bool defers;      /* Other regions may get their fragments later. */
};

/* Fills places that blob_places_init() has made. '*ret_deferred' has a bit for each fragment that belongs in another
 * region. -ENOSPC: only full drives stand in the way. -E_UNAVAILABLE: too few drives are in service. */
int blob_layout_choose(struct blob_places *at, const struct blob_layout_rules *rules, uint32_t *ret_deferred);

/* All fragments, or a majority of the copies, have a drive. */
bool blob_layout_has_quorum(const struct blob_places *at);

#endif
