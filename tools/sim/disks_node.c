/* tools/sim/disks_node.c - virtual disks in a simulated node. */
#include "tools/sim/disks.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/blob.pb-c.h"
#include "proxy/block/disk/map_class.h"
#include "tools/sim/disks_replace.h"

enum { ASK_MS = 1000, ANSWER_MS = 2000 };

static const struct ring *index_ring(void *ctx, uint8_t replicas)
{
    const struct cluster *cluster = ((const struct life *)ctx)->node->cluster;

    if (replicas == 3)
        return cluster->replaced3 ? cluster->replaced3 : cluster->index3;
    if (replicas == 5)
        return cluster->replaced5 ? cluster->replaced5 : cluster->index5;
    return NULL;
}

/* --- Which devices answer: the same as a real process does. --- */

struct watch {
    struct life *life;
    uint32_t     node;
};

WAITS static bool answers(const struct watch *w)
{
    struct rpc_message *request = rpc_message_new(), *reply = NULL;
    Rs__DeviceStatus   *head = request ? arena_new(&request->arena, Rs__DeviceStatus) : NULL;
    bool                up = false;

    assert(head);
    rs__device_status__init(head);
    head->device = w->node;
    request->head = &head->base;
    if (rpc_call(w->life->rpc, w->node, METHOD_DEVICE_STATUS, 0, request, env_now(&w->life->env.env) + ANSWER_MS * NS_PER_MS, &reply, NULL) == 0)
        up = reply && reply->head && ((const Rs__DeviceStatusReply *)reply->head)->state == DEVICE_IN_SERVICE;
    if (up) {
        w->life->free_bytes[w->node] = ((const Rs__DeviceStatusReply *)reply->head)->free_bytes;
        w->life->total_bytes[w->node] = ((const Rs__DeviceStatusReply *)reply->head)->total_bytes;
    }
    rpc_message_unref(request);
    rpc_message_unref(reply);
    return up;
}

/* With some seeds, maps have a policy of their own, which comes and goes at first. */
static bool maps_are_apart(const struct cluster *cluster)
{
    int64_t s = cluster->sim.now / NS_PER_S;

    return cluster->seed % 4 == 2 && !cluster->options.to_scale && !cluster->options.timed && (s > 30 || s % 7 < 4);
}

WAITS static void watch_task(void *arg)
{
    struct watch w = *(struct watch *)arg;

    free(arg);
    do {
        w.life->away[w.node] = !answers(&w);
        if (w.life->disks)
            disk_maps_ignore_classes(w.life->disks, maps_are_apart(w.life->node->cluster));
    } while (task_sleep(ASK_MS * NS_PER_MS) == 0);
}

static void watch(struct life *life)
{
    for (uint32_t i = 1; i <= life->node->cluster->options.nodes; i++) {
        struct watch *w = malloc(sizeof *w);

        assert(w);
        *w = (struct watch) { life, i };
        if (env_spawn(&life->env.env, "watch", watch_task, w))
            free(w);
    }
}

/* --- The service. --- */

WAITS void disks_start(struct life *life)
{
    struct cluster             *cluster = life->node->cluster;
    struct disk_service_options options;
    struct disk_loop            loops[LIFE_LOOPS_MAX];
    struct error                err;

    if (!cluster->options.disks)
        return;
    options = (struct disk_service_options) {
        .env = &life->env.env, .rpc = life->rpc, .hlc = &life->hlc, .rows = life->rows, .blobs = life->blobs,
        .directory = life->directory, .index_ring = index_ring, .index_ring_ctx = life, .limits = cluster->disk_limits,
        .loops = loops,
        .cache_bytes = cluster->options.timed ? 1024 * 1024 : 0,   /* Timed reads must reach the drives. */
    };
    for (uint32_t i = 1; i < life->loops; i++)
        loops[options.loop_count++] = (struct disk_loop) { &life->env.env, life->loop[i].rpc, life->loop[i].rows, life->loop[i].blobs };
    watch(life);
    if (disk_service_new(&options, &life->disks, &err) < 0)
        sim_fail(&cluster->sim, "node %u: virtual disks do not start: %s", life->node->id, err.text);
}

WAITS void disks_stop(struct life *life)
{
    life->disks = disk_service_free(life->disks);
    disks_note_journal_ends(life);
}
