/* tools/sim/motion.c - see tools/sim/motion.h. */
#include "tools/sim/motion.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "tools/sim/classes.h"
#include "tools/sim/kv_sim.h"
#include "tools/sim/objects_workload.h"
#include "storage/blob/blob_store_private.h"
#include "storage/repair/mend.h"

COUNTER(sim_rings_changed, "Simulator: rings of storage policies set in motion.");
COUNTER(sim_rings_settled, "Simulator: rings settled after everything had moved.");
COUNTER(sim_blobs_lost, "Simulator: devices that lost all their blobs.");

enum { ADOPT_MS = 3000 };

/* --- Rings. --- */

void motion_init(struct cluster *cluster)
{
    for (uint32_t p = 0; p < cluster->policies; p++)
        cluster->motion[p].ring[cluster->motion[p].rings++] = ring_ref(cluster->policy_ring[p]);
}

void motion_done(struct cluster *cluster)
{
    for (uint32_t p = 0; p < cluster->policies; p++) {
        struct motion *m = &cluster->motion[p];

        for (uint32_t i = 0; i < m->rings; i++)
            ring_unref(m->ring[i]);
        builder_free(m->builder);
    }
}

void motion_begin(struct life *life)
{
    for (uint32_t p = 0; p < life->node->cluster->policies; p++)
        life->ring[p] = life->node->cluster->motion[p].rings - 1;
}

const struct ring *motion_ring(struct life *life, uint32_t policy)
{
    const struct cluster *cluster = life->node->cluster;
    const struct motion  *m = &cluster->motion[policy];

    while (life->ring[policy] + 1 < m->rings) {
        uint32_t next = life->ring[policy] + 1;
        uint64_t chance = (next * 31 + life->node->id * 7 + life->number) * UINT64_C(0x9E3779B97F4A7C15) >> 40;

        if (cluster->sim.now < m->at[next] + (int64_t)(chance % ADOPT_MS) * NS_PER_MS)
            break;
        life->ring[policy] = next;
    }
    return m->ring[life->ring[policy]];
}

static void publish(struct cluster *cluster, uint32_t policy, struct ring *ring)
{
    struct motion *m = &cluster->motion[policy];

    assert(m->rings < MOTION_RINGS_MAX);
    m->at[m->rings] = cluster->sim.now;
    m->ring[m->rings++] = ring;
    sim_trace(&cluster->sim, "ring", policy, ring_epoch(ring), ring_moving(ring));
    sim_note(&cluster->sim, "policy %u: ring %llu, %llu fragments of partitions move", policy,
             (unsigned long long)ring_epoch(ring), (unsigned long long)ring_moving(ring));
}

void motion_change(struct run *run)
{
    struct cluster      *cluster = &run->cluster;
    struct rng          *rng = run_rng(run);
    uint32_t             policy = (uint32_t)rng_below(rng, cluster->policies);
    struct motion       *m = &cluster->motion[policy];
    struct ring         *last = m->ring[m->rings - 1], *ring;
    uint16_t             id = (uint16_t)rng_between(rng, 1, cluster->options.nodes);
    uint32_t             with_weight = 0;
    double               weight = builder_device(m->builder, id)->weight > 0 ? 0 : 100;

    for (uint16_t i = 1; i <= cluster->options.nodes; i++)
        with_weight += builder_device(m->builder, i)->weight > 0;
    if (ring_moving(last) || m->rings + 2 > MOTION_RINGS_MAX || (weight == 0 && with_weight <= ring_replicas(last)))
        return;
    if (cluster->options.classes) {
        ring = classes_next_ring(cluster, last, &cluster->policy[policy]);
        if (ring)
            publish(cluster, policy, ring);
        return;
    }
    motion_set_weight(cluster, policy, id, weight);
}

void motion_set_weight(struct cluster *cluster, uint32_t policy, uint16_t id, double weight)
{
    struct rng    *rng = &cluster->sim.rng;
    struct motion *m = &cluster->motion[policy];
    struct ring   *last = m->ring[m->rings - 1], *ring;
    struct error   err = { 0 };
    int            rc = builder_set_weight(m->builder, id, weight, &err);

    if (rc == 0 && cluster->options.grows && m->rings < 8)
        rc = builder_set_part_power(m->builder, (uint8_t)(ring_part_power(last) + 1), &err);
    if (rc == 0)
        rc = builder_rebalance(m->builder, &(struct builder_rebalance) { .now = 1, .seed = rng_u64(rng), .ignore_min_part_hours = true },
                               NULL, &err);
    if (rc == 0)
        rc = ring_make(m->builder, ring_epoch(last) + 1, last, &ring, &err);
    if (rc < 0) {
        sim_fail(&cluster->sim, "a ring can't be changed: %s", err.text);
        return;
    }
    counter_inc(sim_rings_changed);
    publish(cluster, policy, ring);
}

void motion_steward(struct run *run)
{
    struct cluster *cluster = &run->cluster;

    for (uint32_t p = 0; p < cluster->policies; p++) {
        struct ring *last = cluster->motion[p].ring[cluster->motion[p].rings - 1], *ring;
        bool         whole = ring_moving(last) > 0;

        for (uint32_t i = 1; i <= cluster->options.nodes && whole; i++) {
            struct life *life = cluster->node[i].life;

            whole = life && life->up && life->mend && life->device->state == DEVICE_IN_SERVICE &&
                    mend_whole(life->mend, (uint16_t)p, ring_epoch(last), NULL);
        }
        if (!whole || ring_settle(last, ring_epoch(last) + 1, NULL, &ring, NULL))
            continue;
        counter_inc(sim_rings_settled);
        publish(cluster, p, ring);
    }
}

/* --- A replaced disk. --- */

void motion_lose_blobs(struct cluster *cluster, uint32_t id)
{
    struct drive     *disk = cluster->node[id].disk;
    struct env_entry *entries = NULL;
    uint32_t          count = 0;

    assert(!cluster->node[id].life);
    if (drive_list(disk, "srv/d/volumes", &entries, &count) < 0)
        return;   /* It never came up. */
    for (uint32_t i = 0; i < count; i++) {
        char path[ENV_PATH_MAX];

        snprintf(path, sizeof path, "srv/d/volumes/%s", entries[i].name);
        drive_unlink(disk, path);
    }
    free(entries);
    drive_sync_dir(disk, "srv/d/volumes");
    kv_sim_forget(disk, "srv/d/index", 'b');
    kv_sim_forget(disk, "srv/d/index", 'B');
    counter_inc(sim_blobs_lost);
    sim_note(&cluster->sim, "node %u: all blobs are lost", id);
}

/* --- Full redundancy. --- */

struct places {
    struct run *run;
    int         wrong;
};

/* How many of the fragment's chunks can't be read. They are only looked at: it is the scrubbing that has to find them. */
WAITS static uint32_t rotten(struct blob_store *store, const uint8_t *blob, uint32_t fragment, uint32_t chunks)
{
    struct chunk_id id = { .fragment = (uint8_t)fragment };
    uint32_t        count = 0;

    memcpy(id.blob, blob, 16);
    for (id.segment = 0; id.segment < chunks; id.segment++) {
        struct volume_record record;
        struct buf_part      part;
        struct place         place;
        struct volume       *v = index_get(store, &id, &place) == 0 ? store_volume(store, place.volume) : NULL;

        if (v && volume_read(volume_ref(v), place.position, place.bytes, &id, 0, 0, &part, &record) == 0)
            buf_unref(part.buf);
        else
            count++;
        volume_unref(v);
    }
    return count;
}

/* A fragment has all its chunks where it belongs, and none elsewhere. */
WAITS static int check_blob(void *ctx, const Rs__Extent *extent)
{
    struct places       *places = ctx;
    struct cluster      *cluster = &places->run->cluster;
    const struct motion *m = &cluster->motion[extent->policy];
    const struct ring   *ring = m->ring[m->rings - 1];
    uint64_t             segment = (uint64_t)extent->k * extent->unit;
    struct ring_set      set;

    ring_lookup(ring, ring_partition(ring, slice_of(extent->blob.data, extent->blob.len)), &set);
    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        const struct life *life = cluster->node[i].life;
        struct blob_stat   stat;
        int                rc = life && life->up ? blob_store_stat(life->device->blobs, extent->blob.data, &stat) : -E_DEVICE;

        if (rc)
            return rc;
        for (uint32_t f = 0; f < extent->k + extent->m; f++) {
            uint32_t wanted = set.device[f] == i || set.joining[f] == i ? (uint32_t)((extent->size + segment - 1) / segment) : 0;

            places->wrong += stat.chunks[f] != wanted || rotten(life->device->blobs, extent->blob.data, f, wanted) > 0;
        }
    }
    return 0;
}

WAITS int motion_unwhole(struct run *run, struct life *life)
{
    struct places places = { .run = run };
    int           rc;

    motion_steward(run);
    rc = objects_each_blob(run, life, check_blob, &places);
    for (uint32_t p = 0; p < run->cluster.policies; p++)
        places.wrong += ring_moving(run->cluster.motion[p].ring[run->cluster.motion[p].rings - 1]) > 0;
    return rc ? rc : places.wrong;
}
