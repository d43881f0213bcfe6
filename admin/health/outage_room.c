/* admin/health/outage_room.c - see outage_room.h.
 *
 * A replicated volume does without its third copy when room is short. It grows only by the copies that avoid a
 * full drive, and are then stored twice. */
#include "admin/health/outage_room.h"

#include <stdlib.h>

#include "ring/tolerance.h"
#include "storage/blob/blob_outage.h"

/* With more machines, each takes so little of an absent one's data that the warning of full drives comes first. */
enum { HOSTS_MAX = 18, DRIVE_IDS = UINT16_MAX + 1 };
enum { STORED_TWICE_PART = 16 }; /* The allowance for those copies. */

struct estimate {
    const struct blob_directory *directory;
    const struct outage_data *data;
    double growth[DRIVE_IDS]; /* Bytes. */
    struct outage_room worst;
};

/* NULL: an outage adds nothing to the policy's volumes. */
static const struct ring *find_growing_ring(const struct estimate *e, uint32_t index)
{
    const struct policy *policy = e->directory->policy(e->directory->ctx, (uint16_t)index);

    if (!policy || e->data[index].writable_bytes == 0)
        return NULL;
    return e->directory->ring(e->directory->ctx, policy->index);
}

/* Gives a drive of each host, and returns their number. 0: there are too many. */
static uint32_t list_hosts(const struct ring *ring, const struct ring_device *ret_hosts[HOSTS_MAX])
{
    uint32_t count = 0;

    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct ring_device *drive = ring_device(ring, (uint16_t)id);
        uint32_t at = 0;

        if (!drive || drive->weight <= 0)
            continue;
        while (at < count && !ring_same_domain(ret_hosts[at], drive, RING_HOST))
            at++;
        if (at == HOSTS_MAX)
            return 0;
        if (at == count)
            ret_hosts[count++] = drive;
    }
    return count;
}

/* Policies share drives, so their growth adds up. */
static int add_growth(struct estimate *e, const struct ring_device *away)
{
    int rc = 0;

    memset(e->growth, 0, sizeof e->growth);
    for (uint32_t i = 0; i < POLICIES_MAX && rc == 0; i++) {
        const struct ring *ring = find_growing_ring(e, i);
        const struct policy *policy = e->directory->policy(e->directory->ctx, (uint16_t)i);
        double writable = (double)e->data[i].writable_bytes;

        if (!ring)
            continue;
        if (policy->erasure)
            rc = blob_estimate_load(ring, policy, away, writable, e->growth);
        else
            rc = blob_estimate_load(ring, policy, NULL, writable + writable / STORED_TWICE_PART, e->growth);
        if (rc == 0)
            rc = blob_estimate_load(ring, policy, NULL, -writable - (double)e->data[i].garbage_bytes,
                                    e->growth);
    }
    return rc;
}

/* 0: the host gets less than 1% more, or a drive is out already. */
static uint32_t estimate_fill(const struct estimate *e, const struct ring *ring,
                              const struct ring_device *host)
{
    double used = 0, size = 0, growth = 0;

    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct ring_device *drive = ring_device(ring, (uint16_t)id);
        uint64_t room, total;

        if (!drive || drive->weight <= 0)
            continue;
        if (!e->directory->device_room(e->directory->ctx, drive->id, &room, &total))
            return 0;
        if (!ring_same_domain(host, drive, RING_HOST))
            continue;
        used += (double)(total - room);
        size += (double)total;
        growth += e->growth[id];
    }
    return growth * 100 > size ? (uint32_t)(100 * (used + growth) / size) : 0;
}

static void try_outages(struct estimate *e, const struct ring *ring)
{
    const struct ring_device *hosts[HOSTS_MAX];
    uint32_t count = list_hosts(ring, hosts);

    if (count < 3) /* The loss of a machine stops the service anyway. */
        return;
    for (uint32_t away = 0; away < count; away++) {
        if (add_growth(e, hosts[away]))
            continue;
        for (uint32_t i = 0; i < count; i++) {
            uint32_t percent = estimate_fill(e, ring, hosts[i]);

            if (i != away && percent > e->worst.fill_percent)
                e->worst = (struct outage_room){hosts[away]->node, hosts[i]->node, percent};
        }
    }
}

struct outage_room outage_room_estimate(const struct blob_directory *directory,
                                        const struct outage_data data[POLICIES_MAX])
{
    struct estimate *e = calloc(1, sizeof *e);

    if (!e)
        return (struct outage_room){0};
    e->directory = directory;
    e->data = data;
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        if (find_growing_ring(e, i))
            try_outages(e, find_growing_ring(e, i));
    struct outage_room worst = e->worst;
    free(e);
    return worst;
}
