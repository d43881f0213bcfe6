/* storage/repair/mend_count.c - how many blobs are degraded, endangered or lost.
 *
 * A blob is counted by the first drive in ring order that holds a fragment, so the counts of all drives add up. When a drive
 * goes out, large drives do not rescan. They estimate from the rings instead, since blobs spread evenly over partitions. */
#include "base/counter.h"
#include "storage/repair/mend_private.h"

GAUGE(mend_degraded, "Readable blobs with a replica or fragment missing or out of place.");
GAUGE(mend_endangered, "Degraded blobs that the loss of one more drive would make unreadable.");
GAUGE(mend_lost, "Referenced blobs with too few fragments on the drives in service to be read.");

enum mend_health mend_health_of(const struct mend_look *look, uint16_t self)
{
    uint32_t on_drive[2 * POLICY_FRAGMENTS_MAX + 1], drives = 0, present = 0, k = look->kind.k;

    if (((look->have | look->leaving) & mend_all(look)) == mend_all(look))
        return MEND_HEALTHY;
    on_drive[drives++] = look->here;
    for (uint32_t slot = 0; slot < look->slots; slot++) {
        if (look->target[slot] != self)
            on_drive[drives++] = look->held[slot];
        if ((look->leaving & ~look->here) >> slot & 1)
            on_drive[drives++] = UINT32_C(1) << slot;
    }
    for (uint32_t i = 0; i < drives; i++)
        present |= on_drive[i];
    if ((uint32_t)__builtin_popcount(present) < k)
        return MEND_LOST;
    for (uint32_t lost = 0; lost < drives; lost++) {
        uint32_t left = 0;

        for (uint32_t i = 0; i < drives; i++)
            left |= i == lost ? 0 : on_drive[i];
        if ((uint32_t)__builtin_popcount(left) < k)
            return MEND_ENDANGERED;
    }
    return MEND_DEGRADED;
}

bool mend_counts_it(const struct mend_look *look, uint16_t self)
{
    for (uint32_t slot = 0; slot < look->slots; slot++)
        if (look->held[slot])
            return look->target[slot] == self;
    return true;
}

/* --- Estimates. --- */

struct partitions {
    uint32_t held;                /* By this drive. */
    uint32_t first[MEND_HEALTHS]; /* Of which it is the first member in service. */
    uint32_t dark;                /* With no member in service, if this drive is the one that counts them. */
};

static bool is_first_in_ring(const struct blob_directory *directory, const struct ring *ring, uint16_t self)
{
    for (uint16_t id = 0; id < self; id++)
        if (ring_device(ring, id) && ring_device(ring, id)->weight > 0 &&
            directory->device_up(directory->ctx, id))
            return false;
    return true;
}

static struct partitions count_partitions(const struct blob_directory *directory, const struct ring *ring,
                                          uint32_t k, uint16_t self)
{
    struct partitions counts = {0};

    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        struct ring_set set;
        uint16_t first = RING_NONE;
        uint32_t up = 0;

        ring_lookup(ring, partition, &set);
        for (uint32_t slot = 0; slot < set.count; slot++) {
            counts.held += set.device[slot] == self;
            if (set.device[slot] != RING_NONE && directory->device_up(directory->ctx, set.device[slot]) &&
                up++ == 0)
                first = set.device[slot];
        }
        counts.dark += up == 0;
        if (first == self && up < set.count)
            counts.first[up < k ? MEND_LOST : up == k ? MEND_ENDANGERED : MEND_DEGRADED]++;
    }
    if (!is_first_in_ring(directory, ring, self))
        counts.dark = 0;
    return counts;
}

static uint64_t round_up(double blobs)
{
    return (uint64_t)blobs + ((double)(uint64_t)blobs < blobs);
}

void mend_estimate(const struct mend *mend, struct mend_device *d)
{
    const struct blob_directory *directory = &mend->o.directory;
    struct blob_usage usage;

    memset(d->estimate, 0, sizeof d->estimate);
    d->dark = 0;
    blob_store_usage(d->device->blobs, &usage);
    for (uint16_t index = 0; index < POLICIES_MAX && d->sample_bytes; index++) {
        const struct policy *policy =
            d->sample_blobs[index] ? directory->policy(directory->ctx, index) : NULL;
        const struct ring *ring = policy ? directory->ring(directory->ctx, index) : NULL;

        if (!ring || policy->removed) /* What is left of it is garbage. */
            continue;
        struct partitions counts = count_partitions(directory, ring, policy->k, d->device->id);
        if (counts.held == 0)
            continue;
        double each =
            (double)d->sample_blobs[index] * (double)usage.live_bytes / (double)d->sample_bytes / counts.held;
        for (int health = MEND_DEGRADED; health < MEND_HEALTHS; health++)
            d->estimate[health] += round_up(each * counts.first[health]);
        d->dark += round_up(each * counts.dark);
    }
}

/* --- Of the process. --- */

void mend_count(const struct mend *mend, struct mend_status *status)
{
    uint64_t total[MEND_HEALTHS] = {0};

    for (uint32_t i = 0; i < mend->count; i++) {
        const struct mend_device *d = mend->device[i];
        uint64_t known = 0;

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        for (int health = MEND_DEGRADED; health < MEND_HEALTHS; health++) {
            bool estimated = !d->exact && !d->small && d->estimate[health] > d->counted[health];
            uint64_t blobs = estimated ? d->estimate[health] : d->counted[health];

            total[health] += blobs;
            known += blobs;
            status->estimated = status->estimated || estimated;
        }
        /* Whoever waits for a count of zero must go on waiting until they have been seen complete. */
        if (d->unchecked > known) {
            total[MEND_DEGRADED] += d->unchecked - known;
            status->estimated = true;
        }
        total[MEND_LOST] += d->dark;
        status->estimated = status->estimated || d->dark;
    }
    status->blobs_degraded = total[MEND_DEGRADED] + total[MEND_ENDANGERED];
    status->blobs_endangered = total[MEND_ENDANGERED];
    status->blobs_lost = total[MEND_LOST];
    gauge_set(mend_degraded, status->blobs_degraded);
    gauge_set(mend_endangered, status->blobs_endangered);
    gauge_set(mend_lost, status->blobs_lost);
}
