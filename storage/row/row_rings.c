/* storage/row/row_rings.c - the index rings as this process knows them now. */
#include "storage/row/row_rings.h"

#include <stdlib.h>
#include <string.h>

#include "storage/row/row.h"

struct row_rings {
    struct row_view *view[RING_SET_MAX + 1];   /* By replicas. */
    uint64_t         changes;
    struct waitq     changed;
};

struct row_view *row_view_ref(struct row_view *view)
{
    view->refs++;
    return view;
}

struct row_view *row_view_unref(struct row_view *view)
{
    if (view && --view->refs == 0) {
        ring_unref(view->ring);
        free(view);
    }
    return NULL;
}

uint64_t row_view_since(const struct row_view *view, const uint8_t *shard)
{
    return view->since[ring_partition(view->ring, slice_of(shard, SHARD_ID_BYTES))];
}

struct row_rings *row_rings_new(void)
{
    return calloc(1, sizeof(struct row_rings));
}

struct row_rings *row_rings_free(struct row_rings *rings)
{
    for (uint32_t i = 0; rings && i <= RING_SET_MAX; i++)
        row_view_unref(rings->view[i]);
    free(rings);
    return NULL;
}

static bool set_equal(const struct ring *a, uint32_t in_a, const struct ring *b, uint32_t in_b)
{
    struct ring_set x, y;

    ring_lookup(a, in_a, &x);
    ring_lookup(b, in_b, &y);
    return x.count == y.count && memcmp(x.device, y.device, x.count * sizeof x.device[0]) == 0 &&
           memcmp(x.joining, y.joining, x.count * sizeof x.joining[0]) == 0;
}

int row_rings_set(struct row_rings *rings, struct ring *ring)
{
    uint32_t         replicas = ring_replicas(ring), partitions = ring_partitions(ring);
    struct row_view *old = rings->view[replicas], *view;

    if (old && ring_epoch(ring) <= old->epoch)
        return 0;
    if (old && (ring_part_power(ring) < ring_part_power(old->ring) || ring_hash_seed(ring) != ring_hash_seed(old->ring)))
        return -EINVAL;
    view = malloc(sizeof *view + partitions * sizeof view->since[0]);
    if (!view)
        return -ENOMEM;
    *view = (struct row_view) { .refs = 1, .replicas = replicas, .epoch = ring_epoch(ring), .ring = ring_ref(ring) };
    /* What happened in epochs that were not seen here is not known: then everything may have changed. */
    for (uint32_t p = 0; p < partitions; p++) {
        uint32_t was = old ? p >> (ring_part_power(ring) - ring_part_power(old->ring)) : 0;

        view->since[p] = old && old->epoch + 1 == view->epoch && set_equal(old->ring, was, ring, p) ? old->since[was] : view->epoch;
    }
    rings->view[replicas] = view;
    row_view_unref(old);
    rings->changes++;
    waitq_wake_all(&rings->changed);
    return 0;
}

struct row_view *row_rings_view(const struct row_rings *rings, uint32_t replicas)
{
    return replicas <= RING_SET_MAX ? rings->view[replicas] : NULL;
}

WAITS int row_rings_wait(struct row_rings *rings, uint32_t replicas, uint64_t epoch, int64_t deadline)
{
    int rc = 0;

    while (rc == 0 && (!rings->view[replicas] || rings->view[replicas]->epoch <= epoch))
        rc = waitq_wait(&rings->changed, deadline);
    return rc;
}

WAITS int row_rings_changed(struct row_rings *rings, uint64_t *seen, int64_t deadline)
{
    int rc = 0;

    while (rc == 0 && rings->changes == *seen)
        rc = waitq_wait(&rings->changed, deadline);
    *seen = rings->changes;
    return rc;
}
