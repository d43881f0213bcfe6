/* storage/repair/mend_probe.c - whether the blobs that rows name can be read, wherever their fragments are. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "storage/repair/mend_private.h"

static void add_target(struct mend_look *look, uint32_t device)
{
    for (uint32_t slot = 0; slot < look->slots; slot++)
        if (look->target[slot] == device)
            return;
    if (device < RING_NONE && look->slots < POLICY_FRAGMENTS_MAX)
        look->target[look->slots++] = (uint16_t)device;
}

/* Asks where a reader would look: the ring's places, the devices that join, and those that the extent tells. */
static int look_of(const struct mend *mend, const Rs__Extent *extent, struct mend_look *ret_look)
{
    const struct blob_directory *directory = &mend->o.directory;
    const struct ring *ring =
        extent->policy < POLICIES_MAX ? directory->ring(directory->ctx, (uint16_t)extent->policy) : NULL;
    uint64_t segment = (uint64_t)extent->k * extent->unit;
    struct ring_set set;

    if (!ring)
        return -E_UNAVAILABLE;
    if (extent->blob.len != BLOB_ID_BYTES || extent->k == 0 ||
        (uint64_t)extent->k + extent->m > POLICY_FRAGMENTS_MAX)
        return -E_CORRUPT;
    struct mend_look look = {
        .kind = {.k = (uint8_t)extent->k, .m = (uint8_t)extent->m, .erasure = extent->erasure},
        .policy = (uint16_t)extent->policy,
        .fragments = extent->k + extent->m,
        .end = segment && extent->size ? (uint32_t)((extent->size + segment - 1) / segment) : 1};
    memcpy(look.blob, extent->blob.data, BLOB_ID_BYTES);
    ring_lookup(ring, ring_partition(ring, slice_of(look.blob, BLOB_ID_BYTES)), &set);
    for (; look.slots < set.count; look.slots++)
        look.target[look.slots] = set.device[look.slots];
    for (uint32_t slot = 0; slot < set.count; slot++)
        add_target(&look, set.joining[slot]);
    for (size_t i = 0; i < extent->n_devices; i++)
        add_target(&look, extent->devices[i]);
    *ret_look = look;
    return 0;
}

static enum mend_fate fate_of(const struct mend_look *look)
{
    if ((uint32_t)__builtin_popcount(look->anywhere) >= look->kind.k)
        return MEND_FATE_READABLE;
    if ((uint32_t)__builtin_popcount(look->anywhere | (mend_all(look) & ~look->answered)) >= look->kind.k)
        return MEND_FATE_UNAVAILABLE;
    return look->anywhere ? MEND_FATE_LOST : MEND_FATE_ABSENT;
}

WAITS int mend_probe(struct mend *mend, const Rs__Extent *const *extents, uint32_t count,
                     enum mend_fate *ret_fates)
{
    struct mend_look *look = malloc((count + 1) * sizeof *look);
    uint16_t look_at[MEND_BATCH];
    uint32_t looks = 0;
    int rc = look ? 0 : -ENOMEM;

    assert(count <= MEND_BATCH);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        uint32_t same =
            0; /* An object and its version name the same blob, which a drive is asked about once. */

        rc = look_of(mend, extents[i], &look[looks]);
        while (rc == 0 && memcmp(look[same].blob, look[looks].blob, BLOB_ID_BYTES) != 0)
            same++;
        look_at[i] = (uint16_t)same;
        looks += rc == 0 && same == looks;
    }
    if (rc == 0)
        rc = mend_ask(mend, NULL, look, looks);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        ret_fates[i] = fate_of(&look[look_at[i]]);
    free(look);
    return rc;
}
