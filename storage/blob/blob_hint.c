/* storage/blob/blob_hint.c - a direct-mapped cache of chunks' places; see blob_store_private.h.
 *
 * A virtual disk reads a chunk 4 KiB at a time, and would ask the index for its place each time. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "storage/blob/blob_store_private.h"

struct place_hint {
    struct chunk_id id;
    struct place place; /* Without bytes: the slot is free. */
};

static struct place_hint *slot_of(const struct blob_store *store, const struct chunk_id *id)
{
    uint64_t mix = (get_u64be(id->blob) + id->segment) * UINT64_C(0x9E3779B97F4A7C15);

    mix = (mix ^ get_u64be(id->blob + 8)) * UINT64_C(0xC2B2AE3D27D4EB4F);
    return &store->hints[((mix >> 32) + id->fragment) % PLACE_HINTS];
}

const struct place *hint_find(const struct blob_store *store, const struct chunk_id *id)
{
    if (!store->hints)
        return NULL;
    const struct place_hint *hint = slot_of(store, id);
    bool same = hint->id.fragment == id->fragment && hint->id.segment == id->segment &&
                memcmp(hint->id.blob, id->blob, sizeof id->blob) == 0;

    return same && hint->place.bytes ? &hint->place : NULL;
}

void hint_keep(struct blob_store *store, const struct chunk_id *id, const struct place *place)
{
    if (!store->hints)
        store->hints = calloc(PLACE_HINTS, sizeof *store->hints);
    if (store->hints)
        *slot_of(store, id) = (struct place_hint){*id, *place};
}

void hint_drop(struct blob_store *store, const struct chunk_id *id)
{
    if (hint_find(store, id))
        slot_of(store, id)->place.bytes = 0;
}
