/* cluster/cloud_rings.c - the cloud's rings, kept in the control store.
 *
 * Index rings hold rows: one for each number of replicas that a policy asks
 * for. Each policy has an object ring. All are built from the same devices with
 * fixed seeds, and only once: what is stored is what counts. From then on the
 * steward changes them, and every process follows. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/attention.h"
#include "base/log.h"
#include "cluster/cloud_private.h"
#include "cluster/drive_classes.h"
#include "cluster/kept_ring.h"
#include "control/large_value.h"
#include "ring/builder.h"
#include "ring/tolerance.h"

enum { RING_LOAD_TRIES_MS = 500, RING_NAME_BYTES = 96, RINGS_ARENA_BYTES = 32 * 1024 * 1024 };

struct ring_device cloud_ring_device(const struct cloud_device *d, char name[DEVICE_NAME_BYTES])
{
    snprintf(name, DEVICE_NAME_BYTES, "%u", d->id);
    return (struct ring_device) { .id = d->id, .region = d->region, .zone = d->zone, .node = d->node, .weight = d->weight,
                                  .host = d->host, .name = name };
}

static int add_devices(const struct cloud_plan *plan, struct builder *builder, struct error *err)
{
    for (uint32_t i = 0; i < plan->device_count; i++) {
        char               name[DEVICE_NAME_BYTES];
        struct ring_device device = cloud_ring_device(&plan->devices[i], name);
        if (plan->devices[i].left || cluster_left(plan, device.node))
            continue;
        int rc = builder_add(builder, &device, NULL, err);
        if (rc != 0)
            return rc;
    }
    return 0;
}

/* The steward writes a ring and its builder in one transaction, whole if they fit. Both have two bytes for each replica, and the devices; the builder has four more for
 * each partition, the ring six for each that moves (docs/formats/ring.md). */
static uint8_t cloud_part_power_max(unsigned replicas)
{
    uint8_t power = RING_PART_POWER_MAX;

    while ((UINT64_C(4) * replicas + 10) << power > CONTROL_TXN_BYTES_MAX - 2 * PRESENT_DRIVES_MAX * 64)
        power--;
    return power;
}

/* A hundred partitions and more for each device. A cluster that machines join has room for 400 devices from the start. */
static uint8_t part_power(const struct cloud_plan *plan, unsigned replicas)
{
    uint8_t power = plan->stored ? CLOUD_PART_POWER_JOINED : CLOUD_PART_POWER, most = cloud_part_power_max(replicas);

    if (plan->part_power)
        power = plan->part_power;
    while ((UINT64_C(1) << power) * replicas < plan->device_count * UINT64_C(128))
        power++;
    return power < most ? power : most;
}

static int copy_devices(const struct builder *from, struct builder *to, struct error *err)
{
    int rc = 0;

    for (uint32_t id = 0; id < builder_device_end(from) && rc == 0; id++) {
        const struct ring_device *device = builder_device(from, (uint16_t)id);

        if (device)
            rc = builder_add(to, device, NULL, err);
        if (rc == 0 && ring_is_witness(device))   /* 'from' is an object ring's, where it has no weight. */
            rc = builder_set_weight(to, device->id, 1, err);
    }
    return rc;
}

struct ring_recipe cloud_ring_recipe(const struct policy *policy, bool index)
{
    struct ring_recipe recipe = { .replicas = index ? policy_row_replicas(policy) : policy_fragments(policy), .index = index };

    recipe.seed = index ? 1000u + recipe.replicas : 2000u + policy->index;
    if (index)
        snprintf(recipe.name, sizeof recipe.name, "index-%u", recipe.replicas);
    else
        snprintf(recipe.name, sizeof recipe.name, "object-%s", policy->name);
    return recipe;
}

int cloud_ring_make(const struct cloud_plan *plan, const struct builder *like, const struct ring_recipe *recipe, uint8_t **ret_data,
                    size_t *ret_size, struct error *err)
{
    struct builder_options   options = { .part_power = part_power(plan, recipe->replicas), .replicas = recipe->replicas, .hash_seed = recipe->seed,
                                         .overload = BUILDER_OVERLOAD_AUTO };
    struct builder_rebalance how = { .seed = recipe->seed, .ignore_min_part_hours = true };
    struct builder          *builder = NULL;
    struct ring             *ring = NULL;

    int rc = builder_new(&options, &builder, err);
    if (rc == 0)
        rc = like ? copy_devices(like, builder, err) : add_devices(plan, builder, err);
    if (rc == 0)
        rc = class_confine(builder, &(struct class_rule) { .index = recipe->index }, NULL);
    if (rc == 0)
        rc = builder_rebalance(builder, &how, NULL, err);
    if (rc == 0)
        rc = ring_make(builder, 1, NULL, &ring, err);
    if (rc == 0)
        rc = ring_encode(ring, ret_data, ret_size, err);
    ring_unref(ring);
    builder_free(builder);
    return rc;
}

/* Loads "ring/<name>"; makes it first on the control node. Elsewhere waits until it is there. */
WAITS static int load_ring(struct cloud *cloud, const struct ring_recipe *recipe, struct ring **ret_ring, struct error *err)
{
    const char          *name = recipe->name;
    char                 key_text[RING_NAME_BYTES + 8];
    struct control_entry entry;
    struct arena         arena;
    int                  rc;

    snprintf(key_text, sizeof key_text, "ring/%s", name);
    struct slice key = slice_str(key_text);
    for (;;) {
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = large_value_get(cloud->control, key, &arena, &entry);
        if (rc == 0) {
            task_exclusive();
            rc = ring_parse(entry.value, ret_ring, err);
            arena_done(&arena);
            return rc;
        }
        arena_done(&arena);
        if (!cloud->plan->control) {
            if (rc == -ECANCELED)
                return rc;
            log_info("cloud.waiting", "for=ring ring=%s reason=%s", name, error_name(rc));
            rc = task_sleep(RING_LOAD_TRIES_MS * NS_PER_MS);
            if (rc != 0)
                return rc;
            continue;
        }
        if (rc != -ENOENT)
            return error_set(err, rc, "ring %s: %s", name, error_text(rc));
        uint8_t *data;
        size_t   size;
        rc = cloud_ring_make(cloud->plan, NULL, recipe, &data, &size, err);
        if (rc != 0)
            return rc;
        struct control_compare missing = { .kind = CONTROL_IF_MISSING, .key = key };
        struct control_op      put = { .kind = CONTROL_PUT, .key = key, .value = slice_of(data, size) };
        rc = control_txn(cloud->control, &missing, 1, &put, 1, NULL, NULL);
        free(data);
        if (rc != 0 && rc != -E_CONDITION)
            return error_set(err, rc, "ring %s: %s", name, error_text(rc));
        log_info("cloud.ring_made", "ring=%s replicas=%u devices=%u", name, recipe->replicas, cloud->plan->device_count);
    }
}

/* --- Following. --- */

static int set_index(struct cloud_loop *loop, void *ring)
{
    return row_rings_set(loop->rings, ring);
}

WAITS static int take_index(struct cloud *cloud, uint32_t i, struct ring *ring)
{
    int rc = row_rings_set(cloud->loop[0].rings, ring);

    if (rc)
        return rc;
    task_exclusive();
    ring_unref(cloud->rings->index[i].ring);
    cloud->rings->index[i].ring = ring_ref(ring);
    rc = cloud_on_loops(cloud, set_index, ring);
    cloud->upcalls->index_ring_changed(cloud);
    return rc;
}

/* Whoever works with the older one has a reference, or asks again after his next wait. */
WAITS static void take_ring(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    char         name[RING_NAME_BYTES], of[RING_NAME_BYTES];
    struct ring *ring = NULL;
    struct error err = { 0 };
    bool         taken = false;
    int          rc;

    if (deleted)   /* Nobody does that; who serves goes on with what he has. */
        return;
    rc = ring_parse(entry->value, &ring, &err);
    snprintf(name, sizeof name, "%.*s", SLICE_ARG(slice_from(entry->key, strlen("ring/"))));
    for (uint32_t i = 0; rc == 0 && i < cloud->rings->index_count; i++) {
        snprintf(of, sizeof of, "index-%u", cloud->rings->index[i].replicas);
        if (strcmp(name, of) != 0 || ring_epoch(ring) <= ring_epoch(cloud->rings->index[i].ring))
            continue;
        cloud_keep_ring(cloud, entry, ring);
        if (ring_epoch(ring) > ring_epoch(cloud->rings->index[i].ring)) {   /* Another task may have been faster. */
            rc = take_index(cloud, i, ring);
            taken = rc == 0;
        }
    }
    for (uint32_t i = 0; rc == 0 && i < cloud->plan->policy_count; i++) {
        const struct policy *p = &cloud->plan->policies[i];
        snprintf(of, sizeof of, "object-%s", p->name);
        if (strcmp(name, of) == 0 && ring_epoch(ring) > ring_epoch(cloud->rings->object[p->index])) {
            task_exclusive();
            ring_unref(cloud->rings->object[p->index]);
            cloud->rings->object[p->index] = ring_ref(ring);
            taken = true;
        }
    }
    snprintf(of, sizeof of, "%.*s", SLICE_ARG(entry->key));
    attention_note(ATTENTION_REFUSED_RECORD, of, rc, err.text);
    if (rc)
        log_error("cloud.ring_refused", "ring=%s code=%s why=\"%s\"", name, error_name(rc), err.text);
    else if (taken)
        log_info("cloud.ring", "ring=%s epoch=%" PRIu64 " moving=%" PRIu64, name, ring_epoch(ring), ring_moving(ring));
    ring_unref(ring);
}

/* A ring may be stored in pieces. One that was deleted meanwhile comes by the watch. */
WAITS static int take_whole(struct cloud *cloud, void (*take)(struct cloud *cloud, const struct control_entry *entry, bool deleted),
                            struct control_entry entry, bool deleted)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = large_value_resolve(cloud->control, &arena, &entry);
    char key[RING_NAME_BYTES];

    snprintf(key, sizeof key, "%.*s", SLICE_ARG(entry.key));
    if (rc == 0) {
        attention_clear(ATTENTION_REFUSED_RECORD, key);
        take(cloud, &entry, deleted);
    } else if (rc == -E_CORRUPT || rc == -E_TOO_NEW) {
        attention_raise(ATTENTION_REFUSED_RECORD, key, error_text(rc));
        log_error("cloud.ring_refused", "key=\"%.*s\" code=%s", SLICE_ARG(entry.key), error_name(rc));
    }
    arena_done(&arena);
    return rc == -ENOENT || rc == -E_CORRUPT || rc == -E_TOO_NEW ? 0 : rc;
}

/* All records as they are, then each change, until the store can't be followed any more. */
WAITS static int follow(const struct following *f)
{
    struct control_watch *watch = NULL;
    struct control_entry *entries;
    struct control_change change;
    struct arena          arena;
    uint64_t              revision;
    uint32_t              count;
    int                   rc;

    arena_init(&arena, RINGS_ARENA_BYTES);
    rc = control_prefix(f->cloud->control, slice_str(f->prefix), &arena, &entries, &count, &revision);
    if (rc == 0 && f->anew)
        f->anew(f->cloud);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = take_whole(f->cloud, f->take, entries[i], false);
    arena_done(&arena);
    if (rc == 0)
        rc = control_watch(f->cloud->control, slice_str(f->prefix), revision, &watch);
    while (rc == 0 && (rc = control_watch_next(watch, TASK_FOREVER, &change)) == 0)
        rc = take_whole(f->cloud, f->take, change.entry, change.deleted);
    control_watch_free(watch);
    return rc;
}

struct follower {
    struct following following;
    struct periodic  job;
};

WAITS static int follow_once(void *following)
{
    int rc = follow(following);

    return rc == -ECANCELED || rc == -E_CLOSED ? PERIODIC_END : rc;
}

int cloud_follow(struct following following)
{
    struct cloud    *cloud = following.cloud;
    struct follower *f = cloud_alloc(cloud, sizeof *f);

    if (!f)
        return -ENOMEM;
    f->following = following;
    return periodic_start(&f->job, cloud->env, &(struct periodic_job) { .name = "follow", .run = follow_once, .ctx = &f->following,
                                                                        .interval_ms = RING_LOAD_TRIES_MS, .at_once = true,
                                                                        .until = &cloud->stopping });
}

/* --- At the start. --- */

static bool has_index_ring(const struct cloud *cloud, uint8_t replicas)
{
    for (uint32_t i = 0; i < cloud->rings->index_count; i++)
        if (cloud->rings->index[i].replicas == replicas)
            return true;
    return false;
}

static void warn_undispersed(const struct cloud *cloud)
{
    struct named_ring named;
    uint32_t          partitions;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++)
        if (ring_undispersed(named.ring, &partitions) == 0 && partitions > 0)
            log_warn("ring.undispersed", "ring=%s partitions=%u why=\"too many replicas share a failure domain\" fix=\"ringstack ring disperse\"",
                     named.name, partitions);
}

WAITS static int load_rings_of(struct cloud *cloud, const struct policy *p, struct error *err)
{
    struct ring_recipe index = cloud_ring_recipe(p, true), object = cloud_ring_recipe(p, false);

    if (!has_index_ring(cloud, (uint8_t)index.replicas)) {
        if (cloud->rings->index_count == CLOUD_INDEX_RINGS_MAX)
            return error_set(err, -E_LIMIT, "the policies need more than %d index rings", CLOUD_INDEX_RINGS_MAX);
        int rc = load_ring(cloud, &index, &cloud->rings->index[cloud->rings->index_count].ring, err);
        if (rc == 0)
            rc = cloud_on_loops(cloud, set_index, cloud->rings->index[cloud->rings->index_count].ring);
        if (rc != 0)
            return rc;
        task_exclusive();
        cloud->rings->index[cloud->rings->index_count++].replicas = (uint8_t)index.replicas;
    }
    return load_ring(cloud, &object, &cloud->rings->object[p->index], err);
}

WAITS int cloud_rings_load(struct cloud *cloud, struct error *err)
{
    int rc = cloud->plan->control ? drive_classes_init(cloud, err) : 0;
    for (uint32_t i = 0; rc == 0 && i < cloud->plan->policy_count; i++)
        rc = load_rings_of(cloud, &cloud->plan->policies[i], err);
    if (rc != 0)
        return rc;
    warn_undispersed(cloud);
    return cloud_follow((struct following) { .cloud = cloud, .prefix = "ring/", .take = take_ring });
}

/* What changed between loading a ring and following it was passed over. */
WAITS static int catch_up(struct cloud *cloud)
{
    struct control_entry *entries;
    struct arena          arena;
    uint64_t              revision;
    uint32_t              count;

    arena_init(&arena, RINGS_ARENA_BYTES);
    int rc = control_prefix(cloud->control, SLICE("ring/"), &arena, &entries, &count, &revision);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = take_whole(cloud, take_ring, entries[i], false);
    arena_done(&arena);
    return rc;
}

WAITS int cloud_rings_add_policy(struct cloud *cloud, const struct policy *policy, struct error *err)
{
    int rc = load_rings_of(cloud, policy, err);

    if (rc)
        return rc;
    task_exclusive();
    cloud->growing->policies[cloud->growing->policy_count++] = *policy;
    while (rc == 0 && !cloud->stopping && catch_up(cloud) != 0)
        rc = task_sleep(RING_LOAD_TRIES_MS * NS_PER_MS);
    return rc;
}

void cloud_rings_done(struct cloud *cloud)
{
    for (uint32_t i = 0; i < cloud->rings->index_count; i++)
        ring_unref(cloud->rings->index[i].ring);
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        cloud->rings->object[i] = ring_unref(cloud->rings->object[i]);
    cloud->rings->index_count = 0;
}

bool cloud_ring_at(const struct cloud *cloud, uint32_t number, struct named_ring *ret)
{
    for (uint32_t i = 0; i < cloud->plan->policy_count; i++) {
        if (!cloud->rings->object[i] || number-- > 0)
            continue;
        *ret = (struct named_ring) { .ring = cloud->rings->object[i], .losses = policy_losses(&cloud->plan->policies[i]),
                                     .empty = cloud->plan->policies[i].removed };
        snprintf(ret->name, sizeof ret->name, "object-%s", cloud->plan->policies[i].name);
        return true;
    }
    if (number >= cloud->rings->index_count)
        return false;
    *ret = (struct named_ring) { .ring = cloud->rings->index[number].ring, .losses = ring_held_width(cloud->rings->index[number].ring) / 2,
                                 .index = true };
    snprintf(ret->name, sizeof ret->name, "index-%u", cloud->rings->index[number].replicas);
    return true;
}

const struct ring *cloud_first_index_ring(void *ctx, uint8_t replicas)
{
    const struct cloud_plan *plan = ((const struct cloud *)ctx)->plan;

    for (uint32_t i = 0; i < (plan->first_policies ? plan->first_policies : plan->policy_count); i++)
        if (policy_row_replicas(&plan->policies[i]) == replicas)
            return cloud_index_ring(ctx, replicas);
    return NULL;
}

const struct ring *cloud_index_ring(void *ctx, uint8_t replicas)
{
    const struct cloud *cloud = ctx;

    for (uint32_t i = 0; i < cloud->rings->index_count; i++)
        if (cloud->rings->index[i].replicas == replicas)
            return cloud->rings->index[i].ring;
    return NULL;
}
