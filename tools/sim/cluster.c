/* tools/sim/cluster.c - a whole cluster of the real code in one process. */
#include "tools/sim/cluster.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "proxy/object/object.h"
#include "tools/sim/control_workload.h"
#include "tools/sim/clocks.h"
#include "tools/sim/disks.h"
#include "tools/sim/hosts.h"
#include "tools/sim/kv_sim.h"
#include "tools/sim/moves.h"
#include "tools/sim/motion.h"
#include "tools/sim/objects.h"
#include "tools/sim/classes.h"
#include "tools/sim/outage.h"
#include "storage/device/pace.h"
#include "storage/gc/gc.h"
#include "storage/row/row_turn.h"
#include "storage/repair/mend.h"
#include "storage/row/row_heads.h"
#include "storage/row/row_store.h"
#include "storage/row/row_rings.h"
#include "storage/repair/scrub.h"

/* --- Rings --- */

/* '*ret_builder' (may be NULL) is the caller's. */
static struct ring *make_ring(struct cluster *cluster, uint32_t replicas, uint8_t part_power, uint64_t seed,
                              struct builder **ret_builder)
{
    struct builder_options options = { .part_power = part_power, .replicas = replicas, .hash_seed = seed,
                                       .overload = cluster->node[1].machine ? BUILDER_OVERLOAD_AUTO : 0 };
    struct builder        *builder;
    struct ring           *ring;
    struct error           err;
    int                    rc = builder_new(&options, &builder, &err);

    for (uint32_t i = 1; rc == 0 && i <= cluster->options.nodes; i++) {
        char               host[32];
        struct ring_device device = {
            .id = (uint16_t)i, .port = 1, .region = cluster_region(cluster, i), .zone = i, .node = i, .weight = 100, .host = host, .name = "d",
        };

        snprintf(host, sizeof host, "n%u", cluster->node[i].machine ? cluster->node[i].machine : i);
        if (cluster->node[i].machine) {
            device.zone = 1;
            device.port = (uint16_t)i;
            device.weight = cluster->node[i].weight;
        }
        rc = builder_add(builder, &device, NULL, &err);
    }
    if (rc == 0)
        rc = builder_rebalance(builder, &(struct builder_rebalance) { .now = 1, .seed = seed }, NULL, &err);
    if (rc == 0)
        rc = ring_make(builder, 1, NULL, &ring, &err);
    if (rc < 0) {
        fprintf(stderr, "sim: the ring can't be made: %s\n", err.text);
        abort();
    }
    if (ret_builder)
        *ret_builder = builder;
    else
        builder_free(builder);
    return ring;
}

static void add_policy(struct cluster *cluster, const char *name)
{
    struct policy *policy = &cluster->policy[cluster->policies];
    struct error   err;

    if (policy_parse(name, (uint16_t)cluster->policies, policy, &err) < 0 ||
        policy_fragments(policy) > cluster->options.nodes)
        abort();
    policy->is_default = cluster->policies == 0;
    uint8_t part_power = cluster->options.hosts && cluster->options.aged ? 7 : 3;   /* Such drives must fill evenly. */
    cluster->policy_ring[cluster->policies] = make_ring(cluster, policy_fragments(policy), part_power, 77 + cluster->policies,
                                                         &cluster->motion[cluster->policies].builder);
    cluster->policies++;
}

/* --- A life --- */

static const struct ring *gc_ring(void *ctx, uint32_t replicas)
{
    struct life *life = ctx;

    if (life->rings && row_rings_view(life->rings, replicas))
        return row_rings_view(life->rings, replicas)->ring;
    if (life->node->cluster->options.widens)
        return NULL;
    if (life->node->cluster->policies && replicas == 1 && policy_row_replicas(life->node->cluster->policy) == 1)
        replicas = 3;   /* As the object service has it here. */
    return replicas == 3 ? life->node->cluster->index3 : replicas == 5 ? life->node->cluster->index5 : NULL;
}

static WAITS int gc_named(void *ctx, const struct shard *shard, struct slice name, const Rs__Extent *extent,
                          int64_t deadline, bool *ret_named)
{
    return object_rows_name(((struct life *)ctx)->drive->rows, shard, name, extent, deadline, ret_named);
}

static struct slice gc_owner(void *ctx, struct slice name)
{
    (void)ctx;
    return object_row_owner(name);
}

static size_t gc_heirs(void *ctx, struct slice name, uint8_t prefix[ROW_NAME_MAX])
{
    (void)ctx;
    return object_row_heirs(name, prefix);
}

static WAITS int gc_stray(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot, int64_t deadline)
{
    struct row_client *rows = ((struct life *)ctx)->drive->rows;
    int                rc = disk_stray(rows, shard, name, ballot, deadline);

    return rc ? rc : object_stray(rows, shard, name, ballot, deadline);
}

static struct gc_piece_limits gc_piece_limits(void *ctx)
{
    const struct cluster_options *options = &((struct life *)ctx)->node->cluster->options;

    return (struct gc_piece_limits) { .rows = options->piece_rows, .requests_s = options->piece_requests_s };
}

static void gc_start(struct life *life)
{
    struct cluster   *cluster = life->node->cluster;
    uint32_t          ms = cluster->options.gc_ms;
    struct gc_options options = {
        .rpc = life->drive->rpc, .hlc = &life->hlc, .rows = life->drive->rows, .blobs = life->drive->blobs, .ctx = life,
        .index_ring = gc_ring, .grace_ms = ms * 4, .purge_age_ms = cluster->options.purge_ms ? cluster->options.purge_ms : ms, .repair_ms = ms * 2,
        .orphan_age_ms = ms, .orphan_settle_ms = ms * 40, .orphan_pass_ms = ms * 8,
        .stray_age_ms = ms * 8, .stray_pass_ms = ms * 8, .piece_limits = gc_piece_limits, .piece_step = 1,
    };

    if (ms == 0)
        return;
    if (cluster->options.objects) {
        options.named = gc_named;
        options.heirs = gc_heirs;
        options.owner = gc_owner;
        options.stray = gc_stray;
        options.churns = disk_cleaned_row;
    }
    if (gc_new(&options, &life->gc) < 0 || gc_add(life->gc, life->device) < 0)
        sim_fail(&cluster->sim, "node %u: background work does not start", life->node->id);
}

static bool always(void *ctx)
{
    (void)ctx;
    return true;
}

static WAITS int mend_named(void *ctx, const uint8_t blob[BLOB_ID_BYTES], const struct blob_owner *owner, bool *ret_named)
{
    return gc_blob_named(((struct life *)ctx)->gc, blob, owner, ret_named);
}

static void mend_begin(struct life *life)
{
    struct cluster     *cluster = life->node->cluster;
    uint32_t            ms = cluster->options.gc_ms;
    struct mend_options options = {
        .rpc = life->drive->rpc, .blobs = life->drive->blobs, .service = life->service, .directory = life->directory, .ctx = life,
        .named = mend_named, .pass_ms = ms * 16, .again_ms = ms * 4, .later_ms = ms * 2,
    };

    if (!life->gc || !cluster->options.objects)
        return;
    if (cluster->options.no_scans) {
        options.pass_ms = UINT32_MAX;
        options.small_fragments = 1;
    }
    if (mend_new(&options, &life->mend) < 0 || mend_add(life->mend, life->device) < 0)
        sim_fail(&cluster->sim, "node %u: mending does not start", life->node->id);
    else if (cluster->repair_paused)
        mend_pause(life->mend, true);
    mend_register_types(life->rpc);
}

static void scrub_begin(struct life *life)
{
    struct cluster      *cluster = life->node->cluster;
    struct scrub_options options = { .env = &life->env.env, .period_s = cluster->options.scrub_s };

    if (options.period_s == 0)
        return;
    if (scrub_new(&options, &life->scrub) < 0 || scrub_add(life->scrub, life->device) < 0)
        sim_fail(&cluster->sim, "node %u: scrubbing does not start", life->node->id);
}

static WAITS void life_free(struct life *life)
{
    life->scrub = scrub_free(life->scrub);
    life->mend = mend_free(life->mend);
    life->gc = gc_free(life->gc);
    moves_leave(life);
    control_stop(life);
    disks_stop(life);
    objects_stop(life);
    for (uint32_t i = 0; i < life->loops; i++) {
        row_client_free(life->loop[i].rows);
        storage_service_free(life->loop[i].service);
    }
    if (life->device)
        life->device = device_close(life->device);
    for (uint32_t i = 0; i < life->loops; i++)
        rpc_free(life->loop[i].rpc);
    row_rings_free(life->rings);
    free(life);
}

/* Waits until the tasks of a dead life have unwound, then frees it. */
static WAITS void bury(void *arg)
{
    struct life    *life = arg;
    struct cluster *cluster = life->node->cluster;

    for (int i = 0; life->env.env.group.count > 0; i++) {
        if (i == 60000) {
            struct task *task = life->env.env.group.first;

            sim_fail(&cluster->sim, "liveness: task '%s' of a dead node does not end", task_name(task));
            return;
        }
        sim_pause(&cluster->sim, NS_PER_MS);
    }
    life_free(life);
    cluster->dying--;
}

static WAITS void boot(void *arg)
{
    struct life           *life = arg;
    struct cluster_node   *node = life->node;
    struct cluster        *cluster = node->cluster;
    struct env            *env = &life->env.env;
    struct error           err = { 0 };
    struct device         *device;
    struct device_options  options = {
        .id = (uint16_t)node->id, .path = "srv/d", .cluster_id = CLUSTER_ID, .backend = &kv_sim,
        .journal_segment_bytes = cluster->options.journal_segment_bytes,
        .journal_segments = cluster->options.journal_segments, .volume_bytes = cluster->options.volume_bytes,
        .reserve_bytes = cluster->options.disk_bytes / 64, .row_memory = &life->row_memory,
        /* Aged drives fill up. As on a real drive, a segment is then a quarter of the reserve, and few are spare. */
        .disk_segment_bytes = cluster->options.aged ? 192 * 1024 : 512 * 1024,
        .disk_segments = cluster->options.aged ? 2 : 4,
    };
    if (cluster->options.timed && cluster->options.disks)
        options.disk_segment_bytes = 2 * 1024 * 1024;   /* For batches of the full size. */
    if (cluster->options.cluster_time)
        clocks_start(life);
    int rc = moves_follow(life);

    options.rings = life->rings;
    rc = rc ? rc : device_open(env, &life->hlc, &options, &device, &err);

    if (rc == 0) {
        life->device = device;
        row_store_gate_shelves(device->rows, always, NULL);
        rc = control_start(life, &err);
    }
    if (env->dead)
        return;
    if (rc < 0) {
        sim_note(&cluster->sim, "node %u: can't start: %s: %s", node->id, error_name(rc), err.text);
        life->broken = true;
        return;
    }
    storage_service_add(life->service, device);
    objects_start(life);
    disks_start(life);
    if (moves_join(life) < 0)
        sim_fail(&cluster->sim, "node %u: its device does not follow the rings", node->id);
    gc_start(life);
    mend_begin(life);
    scrub_begin(life);
    life->up = true;
    sim_note(&cluster->sim, "node %u is up", node->id);
    if (cluster->started)
        cluster->started(node, cluster->started_arg);
}

bool cluster_is_hard_disk(void *life, uint16_t device)
{
    (void)device;
    return ((const struct life *)life)->node->cluster->hardware.drive.seek_us > 0;
}

static void loops_begin(struct life *life)
{
    const struct cluster *cluster = life->node->cluster;

    life->loops = cluster->several_loops ? 2 + (life->node->id + life->number) % 2 : 1;
    for (uint32_t i = 0; i < life->loops; i++) {
        struct life_loop *loop = &life->loop[i];

        loop->rpc = rpc_new(&life->env.env, CLUSTER_ID);
        if (!loop->rpc || storage_service_new(loop->rpc, &life->hlc, &loop->service) < 0)
            abort();
        if (i > 0)
            storage_service_join(loop->service, life->loop[0].service);
        loop->rows = row_client_new(loop->rpc, &life->hlc);
        assert(loop->rows);
        paces_classify(row_client_paces(loop->rows), cluster_is_hard_disk, life);
        paces_join(row_client_paces(loop->rows), row_client_paces(life->loop[0].rows));
        if (cluster->no_turns)
            row_turns_ignore(loop->rows);
    }
    life->front = &life->loop[life->loops > 1];
    life->drive = &life->loop[life->loops - 1];
    life->rpc = life->loop[0].rpc;
    life->service = life->drive->service;
    life->rows = life->front->rows;
}

void cluster_start(struct cluster *cluster, uint32_t id)
{
    struct cluster_node *node = &cluster->node[id];
    struct life         *life = calloc(1, sizeof *life);

    assert(life && !node->life);
    env_sim_init(&life->env, &cluster->sim, node->disk, id);
    life->env.wall_ahead = node->wall_ahead;
    life->env.drift_ppm = node->drift_ppm;
    life->env.faults = node->faults;
    life->env.speed = &cluster->hardware.drive;
    life->env.steady = cluster->options.timed;
    life->node = node;
    life->number = node->lives;
    motion_begin(life);
    /* Every other life keeps next to no rows in memory: reads go to the index. */
    life->row_memory.limit = (id + node->lives) % 2 ? 2048 : ROW_CACHE_BYTES;
    hlc_init(&life->hlc, &life->env.env);
    loops_begin(life);
    node->life = life;
    node->lives++;
    net_sim_plug(&cluster->net, id, life->rpc);
    env_spawn(&life->env.env, "boot", boot, life);
    sim_trace(&cluster->sim, "start", id, node->lives, 0);
}

void cluster_kill(struct cluster *cluster, uint32_t id, bool power_cut)
{
    struct cluster_node *node = &cluster->node[id];
    struct life         *life = node->life;

    assert(life);
    sim_note(&cluster->sim, "node %u: %s", id, power_cut ? "power cut" : "killed");
    sim_trace(&cluster->sim, "kill", id, power_cut, 0);
    node->life = NULL;
    net_sim_plug(&cluster->net, id, NULL);
    env_sim_kill(&life->env, power_cut);
    cluster->dying++;
    if (task_spawn(cluster->sim.sched, &cluster->group, "bury", bury, life) < 0)
        abort();
}

void cluster_set_clock(struct cluster *cluster, uint32_t id, int64_t ahead_ns, int64_t drift_ppm)
{
    struct cluster_node *node = &cluster->node[id];

    node->wall_ahead = ahead_ns;
    node->drift_ppm = drift_ppm;
    if (node->life) {
        node->life->env.wall_ahead = ahead_ns;
        node->life->env.drift_ppm = drift_ppm;
    }
}

void cluster_pause_repair(struct cluster *cluster, bool paused)
{
    cluster->repair_paused = paused;
    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        mend_pause(cluster->node[i].life->mend, paused);
        mend_start(cluster->node[i].life->mend);
    }
}

static bool in_service(const struct life *life)
{
    return life && life->up && life->device->state == DEVICE_IN_SERVICE;
}

uint32_t cluster_up(const struct cluster *cluster)
{
    uint32_t up = 0;

    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        up += in_service(cluster->node[i].life);
    return up;
}

void cluster_heal(struct cluster *cluster)
{
    sim_note(&cluster->sim, "healing");
    net_sim_heal(&cluster->net);
    hardware_limit_links(&cluster->hardware, &cluster->net);
    for (uint32_t i = 1; i <= cluster->options.nodes; i++) {
        struct cluster_node *node = &cluster->node[i];

        cluster_set_clock(cluster, i, 0, 0);
        node->faults = (struct disk_faults) { 0 };
        drive_set_capacity(node->disk, cluster->options.disk_bytes);
        if (node->life)
            node->life->env.faults = node->faults;
        if (node->life && node->life->up && node->life->device->state == DEVICE_FAILED)
            cluster_kill(cluster, i, false);
        if (!node->life)
            cluster_start(cluster, i);
    }
}

/* --- The whole --- */

/* So small that each run meets all of them. A segment of the journals on devices has room for any batch. */
static void limits_shrink(struct cluster *cluster)
{
    struct rng         *rng = &cluster->sim.rng;
    struct disk_limits *l = &cluster->disk_limits;

    if (cluster->options.to_scale) {
        *l = (struct disk_limits) { .batch_blocks = 7, .draft_blocks = 119, .dead_blocks = 256, .map_blocks = 300, .settle_ms = 312 };
        return;
    }
    l->batch_blocks = 1u << rng_below(rng, 6);
    l->draft_blocks = l->batch_blocks * (uint32_t)rng_between(rng, 1, 8);
    l->direct_blocks = (uint32_t)rng_between(rng, 1, 32);
    l->fresh_blocks = 16u << rng_below(rng, 8);
    l->dead_blocks = (uint32_t)rng_between(rng, 1, 64);
    l->map_blocks = (uint32_t)rng_between(rng, 264, 300);
    l->pending_bytes = (uint32_t)rng_between(rng, 1, 8) * 1024 * 1024;
    l->indexes = (uint32_t)rng_between(rng, 1, 12);
    l->delta_bytes = 1024u << rng_below(rng, 8);
    l->nodes_bytes = 1024u << rng_below(rng, 8);
    l->settle_ms = 256u << rng_below(rng, 6);
    /* Derived, so that a seed's other choices stay. */
    l->table_page_bytes = 64u << l->map_blocks % 4;
    l->buffers_bytes = (uint64_t)l->pending_bytes >> l->indexes % 4;
    l->changes_bytes = (uint64_t)l->delta_bytes << l->dead_blocks % 4;
    l->scan_bytes = 1024u << l->map_blocks % 12;
    if (!cluster->options.aged)
        return;
    l->batch_blocks = 16;
    l->draft_blocks = 64;
    l->settle_ms = 60 * 1000;
}

void cluster_init(struct cluster *cluster, uint64_t seed, const struct cluster_options *options, bool verbose)
{
    memset(cluster, 0, sizeof *cluster);
    assert(options->nodes <= CLUSTER_NODES_MAX);
    cluster->options = *options;
    cluster->seed = seed;
    cluster->several_loops = seed % 3 == 0;
    sim_init(&cluster->sim, seed);
    cluster->sim.verbose = verbose;
    net_sim_init(&cluster->net, &cluster->sim);
    if (!options->timed)
        cluster->hardware = hardware_draw(seed);
    hardware_limit_links(&cluster->hardware, &cluster->net);
    task_group_init(&cluster->group, cluster->sim.sched);
    if (options->hosts)
        hosts_draw_shape(cluster);
    if (options->classes)
        classes_draw_shape(cluster);
    if (options->shaped)
        outage_draw_shape(cluster);
    cluster->index3 = make_ring(cluster, options->widens ? 1 : 3, 4, 33, NULL);
    if (options->nodes >= 5)
        cluster->index5 = make_ring(cluster, 5, 4, 55, NULL);
    for (uint32_t i = 0; i < CLUSTER_POLICIES_MAX && options->policies[i]; i++)
        add_policy(cluster, options->policies[i]);
    if (options->objects && cluster->policies == 0) {
        add_policy(cluster, "replicated-3");
        if (options->nodes >= 6)
            add_policy(cluster, "ec-4-2");
    }
    motion_init(cluster);
    if (options->disks && !options->timed)
        limits_shrink(cluster);
    for (uint32_t i = 1; i <= options->nodes; i++) {
        struct cluster_node *node = &cluster->node[i];

        node->cluster = cluster;
        node->id = i;
        node->disk = drive_new(rng_fork(&cluster->sim.rng), options->disk_bytes);
        drive_mount(node->disk, "srv");
    }
}

void cluster_done(struct cluster *cluster)
{
    cluster->started = NULL;
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        if (cluster->node[i].life)
            cluster_kill(cluster, i, false);
    cluster->sim.failure[0] = 0;   /* What failed was reported; the dead are buried all the same. */
    for (int i = 0; i < 1000 && cluster->dying > 0; i++)
        sim_run_until(&cluster->sim, cluster->sim.now + NS_PER_S);
    if (cluster->dying > 0)
        return;   /* It was said which task hangs; the process ends soon. */
    sim_run_until(&cluster->sim, cluster->sim.now + 1000 * NS_PER_S);   /* Frames on the way arrive nowhere. */
    for (uint32_t i = 1; i <= cluster->options.nodes; i++)
        drive_free(cluster->node[i].disk);
    motion_done(cluster);
    for (uint32_t i = 0; i < cluster->policies; i++)
        ring_unref(cluster->policy_ring[i]);
    ring_unref(cluster->index3);
    ring_unref(cluster->index5);
    moves_done(cluster);
    sim_done(&cluster->sim);
}

/* --- Equal replicas. --- */

enum { SHARDS_MAX = 256 };

struct sums {
    uint8_t  shard[SHARDS_MAX][SHARD_ID_BYTES];
    uint64_t hash[SHARDS_MAX];
    uint64_t ballots[SHARDS_MAX];   /* Of the rows on the device at hand: the hash that replicas compare might not tell them apart. */
    bool     seen[SHARDS_MAX], unequal[SHARDS_MAX];
    uint32_t count;
    struct cluster *cluster;
    uint32_t        node;
};

/* SHARDS_MAX: there are too many. */
static uint32_t sum_of(struct sums *s, const uint8_t *shard)
{
    uint32_t i = 0;

    while (i < s->count && memcmp(s->shard[i], shard, SHARD_ID_BYTES) != 0)
        i++;
    if (i == s->count && i < SHARDS_MAX)
        memcpy(s->shard[s->count++], shard, SHARD_ID_BYTES);
    return i;
}

static bool add_ballot(void *arg, struct slice key, struct slice value)
{
    struct sums    *s = arg;
    struct row_head head;
    uint32_t        i = sum_of(s, key.data + 1);

    if (i < SHARDS_MAX && row_head_decode(key, value, &head) == 0 && !ballot_is_zero(head.accepted))
        s->ballots[i] += XXH3_64bits_withSeed(key.data, key.size, head.accepted.time ^ head.accepted.node);
    return true;
}

static bool add_sum(void *arg, struct slice key, struct slice value)
{
    struct sums        *s = arg;
    struct shard_record record;
    uint32_t            i;

    if (key.size != 1 + SHARD_ID_BYTES || shard_record_decode(key, value, &record) || ballot_is_zero(record.newest))
        return true;
    i = sum_of(s, key.data + 1);
    if (i == SHARDS_MAX)
        return false;
    s->unequal[i] = s->unequal[i] || (s->seen[i] && s->hash[i] != record.hash + s->ballots[i]);
    s->hash[i] = record.hash + s->ballots[i];
    s->seen[i] = true;
    if (s->unequal[i])
        sim_note(&s->cluster->sim, "shard %02x%02x: device %u has %lld rows, hash %llx", key.data[1], key.data[2], s->node,
                 (long long)record.count, (unsigned long long)record.hash);
    return true;
}

WAITS static int scan_kind(struct device *device, uint8_t kind, bool (*add)(void *arg, struct slice key, struct slice value), struct sums *s)
{
    uint8_t end = kind + 1;

    if (kind == ROW_KEY_HEAD)
        return row_heads_scan(device->kv, slice_of(&kind, 1), slice_of(&end, 1), add, s);
    return kv_scan(device->kv, slice_of(&kind, 1), slice_of(&end, 1), false, add, s);
}

WAITS int cluster_unequal(struct cluster *cluster)
{
    struct sums *s = calloc(1, sizeof *s);
    int          rc = s ? 0 : -ENOMEM;

    for (uint32_t i = 1; rc == 0 && i <= cluster->options.nodes; i++) {
        const struct life *life = cluster->node[i].life;

        s->cluster = cluster;
        s->node = i;
        if (!in_service(life))
            continue;
        memset(s->ballots, 0, sizeof s->ballots);
        rc = scan_kind(life->device, ROW_KEY_HEAD, add_ballot, s);
        rc = rc ? rc : scan_kind(life->device, ROW_KEY_SHARD, add_sum, s);
    }
    for (uint32_t i = 0; rc >= 0 && i < s->count; i++)
        rc += s->unequal[i];
    free(s);
    return rc;
}
