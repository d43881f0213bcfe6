/* tools/sim/objects.c - blobs and the object service in a simulated node. */
#include "tools/sim/objects.h"

#include <assert.h>

#include "proxy/object/object.h"
#include "tools/sim/motion.h"

static const struct policy *directory_policy(void *ctx, uint16_t index)
{
    struct life    *life = ctx;
    struct cluster *cluster = life->node->cluster;

    return index < cluster->policies ? &cluster->policy[index] : NULL;
}

static const struct ring *directory_ring(void *ctx, uint16_t index)
{
    struct life    *life = ctx;
    struct cluster *cluster = life->node->cluster;

    return index < cluster->policies ? motion_ring(life, index) : NULL;
}

/* The own device's state is known. Of others nobody knows better than by asking, which only virtual disks do beforehand. */
static bool directory_device_up(void *ctx, uint16_t device)
{
    struct life *life = ctx;

    return device != life->node->id ? !life->away[device] : life->device && life->device->state == DEVICE_IN_SERVICE;
}

/* Only virtual disks ask. */
static bool directory_device_room(void *ctx, uint16_t device, uint64_t *ret_room, uint64_t *ret_total)
{
    struct life *life = ctx;

    *ret_total = life->total_bytes[device];
    *ret_room = device_room(life->free_bytes[device], life->node->cluster->options.disk_bytes / 64);
    return *ret_total > 0 && directory_device_up(ctx, device);
}

static void directory_device_told_space(void *ctx, uint16_t device, uint64_t free_bytes)
{
    struct life *life = ctx;

    life->free_bytes[device] = free_bytes;
}

static const struct ring *index_ring(void *ctx, uint8_t replicas)
{
    struct life    *life = ctx;
    struct cluster *cluster = life->node->cluster;

    return replicas <= 3 ? cluster->index3 : replicas == 5 ? cluster->index5 : NULL;
}

void objects_start(struct life *life)
{
    struct cluster               *cluster = life->node->cluster;
    struct blob_directory         directory = { .ctx = life, .policy = directory_policy, .ring = directory_ring,
                                                .device_up = directory_device_up, .device_room = directory_device_room,
                                                .device_told_space = directory_device_told_space, .hard_disk = cluster_is_hard_disk };
    struct object_service_options options;
    struct error                  err;

    if (!cluster->options.objects)
        return;
    life->directory = directory;
    for (uint32_t i = 0; i < life->loops; i++) {
        struct life_loop *loop = &life->loop[i];

        loop->blobs = blob_client_new(loop->rpc, &life->hlc, &directory);
        assert(loop->blobs);
        blob_client_join(loop->blobs, life->loop[0].blobs);
        blob_client_region(loop->blobs, cluster_region(cluster, life->node->id));
    }
    life->blobs = life->front->blobs;
    options = (struct object_service_options) {
        .env = &life->env.env, .rows = life->rows, .blobs = life->blobs, .directory = directory,
        .policies = cluster->policy, .policy_count = cluster->policies, .index_ring = index_ring,
        .index_ring_ctx = life, .part_size_min = 1, .share_size_min = 1,
    };
    if (object_service_new(&options, &life->objects, &err) < 0)
        sim_fail(&cluster->sim, "node %u: the object service does not start", life->node->id);
}

WAITS void objects_stop(struct life *life)
{
    life->objects = object_service_free(life->objects);
    for (uint32_t i = 0; i < life->loops; i++)
        blob_client_free(life->loop[i].blobs);
}
