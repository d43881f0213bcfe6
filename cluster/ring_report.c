/* cluster/ring_report.c - what each storage policy of a live cluster survives and can hold. */
#include "cluster/ring_report.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "cluster/cloud_private.h"
#include "cluster/cluster_survey.h"

enum { INDEX_RINGS_MAX = POLICIES_MAX + 1 };

static bool drive_up(void *ctx, uint16_t id)
{
    const struct cloud *cloud = ctx;

    return cloud->directory.device_up && cloud->directory.device_up(cloud->directory.ctx, id);
}

static uint64_t drive_size(void *ctx, uint16_t id)
{
    const struct cloud *cloud = ctx;
    const struct cloud_device *device = cloud_find_device(cloud, id);

    if (!device)
        return 0;
    ptrdiff_t place = device - cloud->plan->devices;
    uint64_t size = cloud->drives->device[place] ? cloud->drives->device[place]->total_bytes
                                                 : cloud->detector->room[place].total_bytes;
    return size ? size : device->size_bytes;
}

static uint64_t drive_file_system(void *ctx, uint16_t id)
{
    const struct cloud *cloud = ctx;
    const struct cloud_device *device = cloud_find_device(cloud, id);

    return device ? cloud->detector->room[device - cloud->plan->devices].file_system : 0;
}

/* What it takes before it refuses data. A full drive has 1, since 0 would leave it out as a drive that is down is. */
static uint64_t drive_room(void *ctx, uint16_t id)
{
    const struct cloud *cloud = ctx;
    const struct cloud_device *device = cloud_find_device(cloud, id);

    if (!device || !drive_up(ctx, id))
        return 0;
    ptrdiff_t place = device - cloud->plan->devices;
    uint64_t left = cloud->drives->device[place] ? cloud->drives->device[place]->free_bytes
                                                 : cloud->detector->room[place].free_bytes;
    uint64_t reserve = device_default_reserve(drive_size(ctx, id));
    return left > reserve ? left - reserve : 1;
}

struct ring_drives cloud_ring_drives(const struct cloud *cloud)
{
    return (struct ring_drives){
        .ctx = (void *)cloud, .up = drive_up, .size_bytes = drive_size, .file_system = drive_file_system};
}

/* As in `ringstack dev`. What is used of such a file system is not all the drive's. */
static bool shares_file_system(const struct cloud *cloud, uint32_t place)
{
    uint64_t own = cloud->detector->room[place].file_system;

    for (uint32_t i = 0; own && i < cloud->plan->device_count; i++)
        if (i != place && cloud->detector->room[i].file_system == own)
            return true;
    return false;
}

void cloud_ask_own_drives(struct cloud *cloud)
{
    for (uint32_t i = 0; i < cloud->plan->device_count; i++) /* Other nodes' drives are asked every second. */
        if (cloud->drives->device[i] && drive_up(cloud, cloud->plan->devices[i].id))
            cloud_device_ask(cloud, &cloud->plan->devices[i]);
}

struct outage_drive *cloud_survey_drives(struct cloud *cloud, const struct class_rule *rule)
{
    cloud_ask_own_drives(cloud);

    struct outage_drive *drives = calloc(RING_DEVICES_MAX, sizeof *drives);
    for (uint32_t i = 0; drives && i < cloud->plan->device_count; i++) {
        uint16_t id = cloud->plan->devices[i].id;
        uint64_t size = cloud->detector->room[i].total_bytes, left = cloud->detector->room[i].free_bytes;

        drives[id] = (struct outage_drive){
            .up = drive_up(cloud, id),
            .size_bytes = size,
            .free_bytes = left,
            .stored_bytes = shares_file_system(cloud, i) ? cloud->detector->room[i].blob_bytes : size - left};

        if (!rule->index || !rule->end)
            continue;
        /* Neither blobs nor what the file system takes for itself follow the metadata to its class. */
        uint64_t stored = drives[id].stored_bytes, blobs = cloud->detector->room[i].blob_bytes;
        if (cloud->detector->room[i].index_bytes)
            drives[id].stored_bytes = cloud->detector->room[i].index_bytes;
        else
            drives[id].stored_bytes = stored > blobs ? stored - blobs : 0;
    }
    return drives;
}

int cloud_check_space(struct cloud *cloud, const struct ring *ring, const struct class_rule *rule,
                      struct builder *trial, struct error *err)
{
    struct outage_drive *drives = cloud_survey_drives(cloud, rule);

    if (!drives)
        return error_set(err, -ENOMEM, "no memory");
    int rc =
        outage_check_space(&(struct outage){.ring = ring, .drives = drives, .class_rule = *rule}, trial, err);
    free(drives);
    return rc;
}

static unsigned add_ring(const struct ring **rings, unsigned count, const struct ring *ring)
{
    for (unsigned i = 0; i < count; i++)
        if (rings[i] == ring)
            return count;
    rings[count] = ring;
    return count + 1;
}

/* Its objects' metadata is on one index ring; accounts and virtual disks may be on another. The rows of a removed
 * policy's buckets stay on its ring, and they may have moved to any policy for which that is wide enough. */
static unsigned index_rings_of(const struct cloud *cloud, const struct policy *policy,
                               const struct ring *ret[INDEX_RINGS_MAX])
{
    ret[0] = cloud_index_ring((void *)cloud, policy_row_replicas(policy));
    unsigned count = add_ring(ret, 1, cloud_index_ring((void *)cloud, cloud_root_replicas(cloud->plan)));

    for (uint32_t i = 0; i < cloud->plan->policy_count; i++) {
        const struct policy *old = &cloud->plan->policies[i];
        const struct ring *ring = cloud_index_ring((void *)cloud, policy_row_replicas(old));

        if (old->successor && ring && ring_held_width(ring) >= policy_row_replicas(policy))
            count = add_ring(ret, count, ring);
    }
    return count;
}

/* ring_tolerance() walks all partitions, which holds up the loop. Health, status and metrics ask it the same
 * again and again. 'name' tells the cluster's rings apart. */
static struct ring_tolerance remembered_tolerance(const struct cloud *cloud, const struct ring *ring,
                                                  uint32_t name, unsigned losses,
                                                  const struct ring_drives *drives)
{
    struct kept_tolerance *answers = cloud->rings->tolerances[task_loop()];
    const uint64_t about[] = {(uintptr_t)ring, ring_epoch(ring), name, losses};
    uint64_t question = XXH3_64bits(about, sizeof about);
    bool all_up = true;

    for (uint32_t id = 0; drives && drives->up && id < ring_device_end(ring); id++) {
        if (!ring_device(ring, (uint16_t)id) || drives->up(drives->ctx, (uint16_t)id))
            continue;
        question = XXH3_64bits_withSeed(&id, sizeof id, question);
        all_up = false;
    }
    uint32_t at = (2 * name + all_up) % TOLERANCES_KEPT;
    if (answers[at].question != question) {
        answers[at].tolerance = ring_tolerance(ring, losses, drives);
        answers[at].question = question;
    }
    return answers[at].tolerance;
}

struct ring_tolerance policy_tolerance(const struct cloud *cloud, const struct policy *policy,
                                       const struct ring_drives *drives)
{
    const struct policy *data = policy->removed ? policy_current(policy) : policy;
    struct ring_tolerance all = remembered_tolerance(cloud, cloud->rings->object[data->index], data->index,
                                                     policy_losses(data), drives);
    const struct ring *index[INDEX_RINGS_MAX];
    unsigned count = index_rings_of(cloud, policy, index);

    for (unsigned i = 0; i < count; i++) {
        unsigned replicas = ring_replicas(index[i]);

        /* The rows of migrated buckets stay, but none could leave for a safe policy with one replica. */
        if (policy->removed && ring_held_width(index[i]) == 1)
            continue;
        all = ring_tolerance_both(all, remembered_tolerance(cloud, index[i], POLICIES_MAX + replicas,
                                                            ring_held_width(index[i]) / 2, drives));
    }
    return all;
}

bool policy_needs_zone(const struct cloud *cloud, const struct policy *policy, uint32_t region, uint32_t zone)
{
    const struct ring *index[INDEX_RINGS_MAX];

    if (policy_tolerance(cloud, policy, NULL).domains[RING_ZONE] > 0)
        return false;
    for (unsigned i = index_rings_of(cloud, policy, index); i-- > 0;)
        if (ring_needs_zone(index[i], ring_held_width(index[i]) / 2, region, zone))
            return true;
    return ring_needs_zone(cloud->rings->object[policy->index], policy_losses(policy), region, zone);
}

uint32_t policy_partitions(const struct cloud *cloud, const struct policy *policy)
{
    const struct ring *index[INDEX_RINGS_MAX];
    unsigned count = index_rings_of(cloud, policy, index);
    uint32_t sum = ring_partitions(cloud->rings->object[policy->index]);

    for (unsigned i = 0; i < count; i++)
        sum += ring_partitions(index[i]);
    return sum;
}

uint32_t policy_undispersed(const struct cloud *cloud, const struct policy *policy)
{
    const struct ring *rings[1 + INDEX_RINGS_MAX] = {cloud->rings->object[policy->index]};
    unsigned count = 1 + index_rings_of(cloud, policy, rings + 1);
    uint32_t sum = 0;

    for (unsigned i = 0; i < count; i++) {
        uint32_t partitions;

        if (ring_undispersed(rings[i], &partitions) == 0)
            sum += partitions;
    }
    return sum;
}

json_t *ring_report_tolerance(struct ring_tolerance t)
{
    return json_pack("{s:i, s:i, s:i, s:i}", "drives", (int)t.domains[RING_DRIVE], "hosts",
                     (int)t.domains[RING_HOST], "zones", (int)t.domains[RING_ZONE], "regions",
                     (int)t.domains[RING_REGION]);
}

bool ring_shares_drive(const struct ring *a, const struct ring *b)
{
    for (uint32_t id = 0; id < ring_device_end(a); id++) {
        const struct ring_device *in_a = ring_device(a, (uint16_t)id), *in_b = ring_device(b, (uint16_t)id);

        if (in_a && in_b && in_a->weight > 0 && in_b->weight > 0)
            return true;
    }
    return false;
}

static json_int_t data_bytes(const struct policy *policy, const struct ring_capacity *capacity)
{
    uint64_t bytes = capacity->usable_bytes / policy_fragments(policy) * policy->k;

    return (json_int_t)bytes;
}

json_t *ring_report_capacity(const struct ring *ring, const struct policy *policy,
                             const struct ring_drives *drives)
{
    struct ring_drives rooms = *drives;
    struct ring_capacity capacity, room;

    rooms.size_bytes = drive_room;
    if (ring_capacity(ring, drives, &capacity) != 0 || capacity.unknown ||
        ring_capacity(ring, &rooms, &room) != 0)
        return json_null();
    return json_pack("{s:I, s:I, s:I, s:I, s:i}", "raw_bytes", (json_int_t)capacity.total_bytes,
                     "unusable_raw_bytes", (json_int_t)capacity.unusable_bytes, "data_bytes",
                     data_bytes(policy, &capacity), "free_data_bytes", data_bytes(policy, &room),
                     "first_full_device", (int)capacity.first_full);
}

/* Nothing is claimed of data that has not been checked since a node or drive came or went. */
static struct ring_tolerance tolerated_now(const struct stored_tolerance *stored)
{
    struct ring_tolerance now = {.domains = {0}};

    if (stored->verified)
        memcpy(now.domains, stored->most, sizeof now.domains);
    return now;
}

static json_t *policy_json(const struct cloud *cloud, const struct policy *policy)
{
    struct ring_drives drives = cloud_ring_drives(cloud);
    struct stored_tolerance stored = cluster_survey_tolerance(cloud, policy);
    struct ring_tolerance by_ring = policy_tolerance(cloud, policy, NULL), all_up = by_ring;

    /* While a drive is down, what the data would tolerate with it cannot be seen. */
    if (stored.ring.degraded == 0)
        memcpy(all_up.domains, stored.most, sizeof all_up.domains);
    return json_pack("{s:s, s:b, s:o, s:o, s:o, s:b, s:b, s:I, s:I, s:o}", "name", policy->name, "default",
                     policy->is_default, "tolerates", ring_report_tolerance(all_up), "tolerates_now",
                     ring_report_tolerance(tolerated_now(&stored)), "ring_tolerates",
                     ring_report_tolerance(by_ring), "verified", stored.verified, "unreadable",
                     stored.unreadable || stored.ring.unavailable, "unavailable_partitions",
                     (json_int_t)stored.ring.unavailable, "undispersed_partitions",
                     (json_int_t)policy_undispersed(cloud, policy), "capacity",
                     ring_report_capacity(cloud->rings->object[policy->index], policy, &drives));
}

json_t *ring_report_policies(const struct cloud *cloud)
{
    json_t *list = json_array();

    for (uint32_t i = 0; cloud->operable && i < cloud->plan->policy_count; i++)
        if (!cloud->plan->policies[i].removed)
            json_array_append_new(list, policy_json(cloud, &cloud->plan->policies[i]));
    return list;
}

void ring_report_metrics(const struct cloud *cloud, struct text *text)
{
    static const char *const kinds[RING_DOMAINS] = {
        [RING_REGION] = "region", [RING_ZONE] = "zone", [RING_HOST] = "host", [RING_DRIVE] = "drive"};
    char line[POLICY_NAME_MAX + 96];

    text_lit(
        text,
        "# HELP ringstack_policy_tolerates Failure domains that may fail now with all stored data readable; "
        "0 until that is verified.\n# TYPE ringstack_policy_tolerates gauge\n");
    for (uint32_t i = 0; cloud->operable && i < cloud->plan->policy_count; i++) {
        if (cloud->plan->policies[i].removed)
            continue;
        struct stored_tolerance stored = cluster_survey_tolerance(cloud, &cloud->plan->policies[i]);
        struct ring_tolerance now = tolerated_now(&stored);

        for (enum ring_domain kind = RING_REGION; kind < RING_DOMAINS; kind++) {
            snprintf(line, sizeof line, "ringstack_policy_tolerates{policy=\"%s\",domain=\"%s\"} %u\n",
                     cloud->plan->policies[i].name, kinds[kind], now.domains[kind]);
            text_add(text, slice_str(line));
        }
    }
}
