/* cluster/dev_plan.c - see dev_plan.h. */
#include "cluster/dev_plan.h"

#include <assert.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/record.h"
#include "cluster/cloud_private.h"
#include "control/large_value.h"
#include "proto/cluster.pb-c.h"

#define DEV_PLAN_KEY "cluster/dev-plan"
#define OBJECT_RINGS "ring/object-"
enum { DEV_PLAN_VERSION = 1 };

/* --- Drives --- */

const char *dev_drive_path(const struct dev_drive *drive, const char *data, struct arena *arena)
{
    return drive->path[0] == '/' ? drive->path : arena_printf(arena, "%s/%s", data, drive->path);
}

static int append_drive(struct dev_plan *plan, struct arena *arena, uint32_t id, const char *path,
                        struct error *err)
{
    if (plan->drive_count == DEV_DRIVES_MAX || id >= RING_DEVICES_MAX)
        return error_set(err, -E_LIMIT, "'ringstack dev' takes at most %d drives", DEV_DRIVES_MAX);
    path = path ? arena_str(arena, slice_str(path)) : arena_printf(arena, "drive%u", id + 1);
    if (!path)
        return error_set(err, -ENOMEM, "no memory");
    plan->drives[plan->drive_count++] = (struct dev_drive){.id = (uint16_t)id, .path = path};
    if (id >= plan->next_id)
        plan->next_id = id + 1;
    return 0;
}

int dev_plan_add_drive(struct dev_plan *plan, struct arena *arena, const char *path, struct error *err)
{
    return append_drive(plan, arena, plan->next_id, path, err);
}

int dev_plan_first_id(struct control *control, struct arena *arena, uint32_t id, uint32_t *ret_first,
                      struct error *err)
{
    struct control_entry entry;
    char key[32];

    *ret_first = id;
    snprintf(key, sizeof key, "cluster/device/%u", id);
    int rc = control_get(control, slice_str(key), arena, &entry);
    if (rc)
        return rc == -ENOENT ? 0 : cloud_store_error(err, rc);
    const Rs__ClusterDevice *record = record_unpack(arena, &rs__cluster_device__descriptor, entry.value);
    if (!record)
        return error_set(err, -E_CORRUPT, "the record of drive %u can't be read", id);
    if (record->slot)
        *ret_first = record->slot - 1;
    return 0;
}

/* Raises 'next_id' above every id in a key with this prefix. */
WAITS static int skip_used_ids(struct control *control, struct arena *arena, const char *prefix,
                               struct dev_plan *plan, struct error *err)
{
    struct control_entry *entries;
    uint64_t revision, id;
    uint32_t count;
    int rc = control_prefix(control, slice_str(prefix), arena, &entries, &count, &revision);

    if (rc)
        return cloud_store_error(err, rc);
    for (uint32_t i = 0; i < count; i++)
        if (slice_u64(slice_from(entries[i].key, strlen(prefix)), &id) && id < RING_NONE &&
            id >= plan->next_id)
            plan->next_id = (uint32_t)id + 1;
    return 0;
}

/* --- Data directories of 0.1 and 0.2, which made the list anew from the options of each start --- */

struct old_policy {
    struct policy policy; /* With the index that it had when its ring was made. */
    uint64_t created;     /* The revision of that. */
};

WAITS static int read_old_policy(struct control *control, struct arena *arena, struct control_entry *entry,
                                 struct dev_plan *plan, struct old_policy *ret_old, struct error *err)
{
    const char *name = arena_str(arena, slice_from(entry->key, strlen(OBJECT_RINGS)));
    struct ring *ring;

    ret_old->created = entry->create_revision;
    int rc = name ? large_value_resolve(control, arena, entry) : -ENOMEM;
    if (rc)
        return cloud_store_error(err, rc);
    if ((rc = policy_parse(name, 0, &ret_old->policy, err)) != 0 ||
        (rc = ring_parse(entry->value, &ring, err)) != 0)
        return rc;
    /* The seed of a ring counts up with its policy's index. */
    ret_old->policy.index =
        (uint16_t)(ring_hash_seed(ring) - cloud_ring_recipe(&ret_old->policy, false).seed);
    for (uint32_t id = plan->next_id; id < ring_device_end(ring); id++)
        if (ring_device(ring, (uint16_t)id))
            plan->next_id = id + 1;
    ring_unref(ring);
    return 0;
}

/* A revision after the rings of the first start and before all later ones; UINT64_MAX: it never served. */
WAITS static int first_served(struct control *control, struct arena *arena, uint64_t *ret_revision,
                              struct error *err)
{
    static const char *const prefixes[] = {"device/", "cloud/credentials"};

    *ret_revision = UINT64_MAX;
    for (size_t p = 0; p < sizeof prefixes / sizeof *prefixes; p++) {
        struct control_entry *entries;
        uint64_t revision;
        uint32_t count;
        int rc = control_prefix(control, slice_str(prefixes[p]), arena, &entries, &count, &revision);

        if (rc)
            return cloud_store_error(err, rc);
        for (uint32_t i = 0; i < count; i++)
            if (entries[i].create_revision < *ret_revision)
                *ret_revision = entries[i].create_revision;
    }
    return 0;
}

/* Those releases listed replicated-3, then ec-4-2 if the drives sufficed, then --policy. */
static uint32_t old_rank(const struct policy *policy)
{
    if (strcmp(policy->name, "replicated-3") == 0)
        return 0;
    return strcmp(policy->name, "ec-4-2") == 0 ? 1 : 2;
}

/* Does one list explain all rings? Not if two policies had the same index, or if a later one had more
 * metadata replicas, which moved the accounts. A wide --policy may always have been such a one: runs without
 * it leave no ring of their own. */
static int order_policies(struct arena *arena, const struct old_policy *old, uint32_t count, uint64_t served,
                          struct dev_plan *plan, struct error *err)
{
    uint32_t index = 0, first_replicas = 0, replicas = 0;
    bool restored = true; /* From a backup, which keeps no revisions. */

    for (uint32_t i = 0; i < count; i++)
        restored = restored && old[i].created > served;
    plan->policies = "";
    for (uint32_t rank = 0; rank < 3; rank++)
        for (uint32_t i = 0; i < count && plan->policies; i++) {
            const struct policy *policy = &old[i].policy;
            bool first = rank < 2 && (restored || old[i].created <= served);

            if (old_rank(policy) != rank)
                continue;
            plan->policies = arena_printf(arena, "%s%s%s", plan->policies, index ? " " : "", policy->name);
            plan->ambiguous |= policy->index != index;
            if (index++ == 0)
                plan->standard = arena_str(arena, slice_str(policy->name));
            if (policy_row_replicas(policy) > replicas)
                replicas = policy_row_replicas(policy);
            if (first && policy_row_replicas(policy) > first_replicas)
                first_replicas = policy_row_replicas(policy);
        }
    plan->ambiguous |= replicas > first_replicas;
    return plan->policies && plan->standard ? 0 : error_set(err, -ENOMEM, "no memory");
}

WAITS static int infer_plan(struct control *control, struct arena *arena, struct dev_plan *plan,
                            struct error *err)
{
    struct control_entry *rings;
    uint64_t revision, served;
    uint32_t count, first;
    int rc = control_prefix(control, SLICE(OBJECT_RINGS), arena, &rings, &count, &revision);

    if (rc || count == 0)
        return rc ? cloud_store_error(err, rc) : 0;
    struct old_policy *old = arena_array(arena, struct old_policy, count);
    if (!old)
        return error_set(err, -ENOMEM, "no memory");
    for (uint32_t i = 0; i < count && rc == 0; i++)
        rc = read_old_policy(control, arena, &rings[i], plan, &old[i], err);
    for (uint32_t id = 0; id < plan->next_id && id < DEV_DRIVES_MAX && rc == 0; id++) {
        rc = dev_plan_first_id(control, arena, id, &first, err);
        if (rc == 0 && first == id)
            rc = append_drive(plan, arena, id, NULL, err);
    }
    if (rc || (rc = first_served(control, arena, &served, err)) != 0)
        return rc;
    return order_policies(arena, old, count, served, plan, err);
}

/* --- The record --- */

static int parse_plan(json_t *record, struct arena *arena, struct dev_plan *plan, struct error *err)
{
    const char *policies, *standard, *path;
    json_t *drives;
    int id;

    if (json_integer_value(json_object_get(record, "version")) > DEV_PLAN_VERSION)
        return error_set(err, -E_TOO_NEW, "a later release wrote the policies and drives of this cloud");
    if (json_unpack(record, "{s:s, s:s, s:o}", "policies", &policies, "default", &standard, "drives",
                    &drives) != 0 ||
        json_array_size(drives) == 0)
        return error_set(err, -E_CORRUPT, "the record of this cloud's policies can't be read");
    for (size_t i = 0; i < json_array_size(drives); i++) {
        if (json_unpack(json_array_get(drives, i), "{s:i, s:s}", "id", &id, "path", &path) != 0)
            return error_set(err, -E_CORRUPT, "the record of this cloud's drives can't be read");
        int rc = append_drive(plan, arena, (uint32_t)id, path, err);
        if (rc)
            return rc;
    }
    plan->policies = arena_str(arena, slice_str(policies));
    plan->standard = arena_str(arena, slice_str(standard));
    return plan->policies && plan->standard ? 0 : error_set(err, -ENOMEM, "no memory");
}

int dev_plan_load(struct control *control, struct arena *arena, struct dev_plan *ret_plan, struct error *err)
{
    struct control_entry entry;
    int rc;

    *ret_plan = (struct dev_plan){0};
    if ((rc = skip_used_ids(control, arena, "device/", ret_plan, err)) != 0 ||
        (rc = skip_used_ids(control, arena, "cluster/device/", ret_plan, err)) != 0)
        return rc;
    rc = control_get(control, SLICE(DEV_PLAN_KEY), arena, &entry);
    if (rc)
        return rc == -ENOENT ? infer_plan(control, arena, ret_plan, err) : cloud_store_error(err, rc);
    json_t *record = json_loadb((const char *)entry.value.data, entry.value.size, 0, NULL);
    rc = parse_plan(record, arena, ret_plan, err);
    json_decref(record);
    return rc;
}

/* No data: a path is not UTF-8, or there is no memory. */
static struct slice encode_plan(const struct dev_plan *plan, struct arena *arena)
{
    json_t *drives = json_array();

    for (const struct dev_drive *d = plan->drives; d < plan->drives + plan->drive_count; d++)
        if (json_array_append_new(drives, json_pack("{s:i, s:s}", "id", (int)d->id, "path", d->path)) != 0) {
            json_decref(drives);
            return SLICE_NONE;
        }
    json_t *record = json_pack("{s:i, s:s, s:s, s:o}", "version", DEV_PLAN_VERSION, "policies",
                               plan->policies, "default", plan->standard, "drives", drives);
    size_t size = json_dumpb(record, NULL, 0, JSON_COMPACT);
    char *text = size ? arena_alloc(arena, size) : NULL;
    if (text)
        json_dumpb(record, text, size, JSON_COMPACT);
    json_decref(record);
    return text ? slice_of(text, size) : SLICE_NONE;
}

int dev_plan_store(struct control *control, struct arena *arena, const struct dev_plan *plan,
                   struct error *err)
{
    struct slice value = encode_plan(plan, arena);
    struct control_entry entry;

    assert(!plan->ambiguous);
    if (!value.data)
        return error_set(err, -EINVAL, "the path of a drive is not UTF-8");
    if (control_get(control, SLICE(DEV_PLAN_KEY), arena, &entry) == 0 && slice_equal(entry.value, value))
        return 0;
    int rc = control_put(control, SLICE(DEV_PLAN_KEY), value, NULL);
    return rc ? cloud_store_error(err, rc) : 0;
}
