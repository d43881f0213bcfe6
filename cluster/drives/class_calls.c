/* cluster/drives/class_calls.c - see class_calls.h. */
#include "cluster/drives/class_calls.h"

#include <string.h>

#include "cluster/cloud_private.h"
#include "cluster/drives/drive_parts.h"
#include "cluster/drives/ring_direct.h"
#include "cluster/members/cluster_members.h"
#include "cluster/ring_report.h"
#include "control/steward.h"
#include "control/txn.h"

enum { ROUNDS_MAX = 2 * RING_SET_MAX /* A round moves one replica of a partition. */ };

static bool is_member(const struct cloud *cloud, const struct cloud_device *drive)
{
    return drive && !drive->left && !cluster_left(cloud->plan, drive->node);
}

/* --- Showing. --- */

static void add_to(json_t *object, const char *name, uint64_t more)
{
    json_int_t before = json_integer_value(json_object_get(object, name));

    json_object_set_new(object, name, json_integer(before + (json_int_t)more));
}

static bool space_is_counted(const struct drive_classes *classes, uint32_t place, const char *name)
{
    const struct cloud *cloud = classes->cloud;

    for (uint32_t i = 0; cloud->detector->room[place].file_system && i < place; i++)
        if (cloud->detector->room[i].file_system == cloud->detector->room[place].file_system &&
            is_member(cloud, &cloud->plan->devices[i]) &&
            strcmp(drive_class_of(classes, &cloud->plan->devices[i]), name) == 0)
            return true;
    return false;
}

static json_t *classes_json(const struct drive_classes *classes)
{
    const struct cloud *cloud = classes->cloud;
    json_t *list = json_array(), *by_name = json_object();

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const char *name = drive_class_of(classes, &cloud->plan->devices[i]);
        const struct device *here = cloud->drives->device[i];
        uint64_t size = here ? here->total_bytes : cloud->detector->room[i].total_bytes;
        uint64_t left = here ? here->free_bytes : cloud->detector->room[i].free_bytes;

        if (!is_member(cloud, &cloud->plan->devices[i]))
            continue;
        if (!json_object_get(by_name, name)) {
            json_object_set_new(by_name, name, json_pack("{s:s}", "name", name));
            json_array_append(list, json_object_get(by_name, name));
        }
        json_t *sum = json_object_get(by_name, name);
        add_to(sum, "drives", 1);
        if (space_is_counted(classes, i, name))
            continue;
        add_to(sum, "size_bytes", size);
        add_to(sum, "used_bytes", size - left);
    }
    json_decref(by_name);
    return list;
}

static json_int_t slots_on_class(const struct ring *ring, const struct class_rule *rule)
{
    json_int_t slots = 0;

    for (uint32_t partition = 0; partition < ring_partitions(ring); partition++) {
        struct ring_set set;

        ring_lookup(ring, partition, &set);
        for (unsigned i = 0; i < set.count; i++)
            slots += class_match(rule, set.device[i]) == CLASS_SAME;
    }
    return slots;
}

/* By the ring in use, so it tells where the data is. */
static int add_placement(const struct ring *ring, const struct class_rule *rule, json_t *json)
{
    struct builder *builder = NULL;
    struct class_fit fit;
    int rc = builder_of_ring(ring, &builder, NULL);

    if (rc == 0)
        rc = class_confine(builder, rule, &fit);
    builder_free(builder);
    if (rc)
        return rc;
    json_int_t slots = (json_int_t)ring_partitions(ring) * ring_width(ring);
    json_object_set_new(json, "percent_on_class", json_integer(100 * slots_on_class(ring, rule) / slots));
    json_object_set_new(json, "replicas_lacking", json_integer(fit.borrowed));
    return 0;
}

json_t *class_report(const struct drive_classes *classes)
{
    json_t *rings = json_array();
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(classes->cloud, i, &named); i++) {
        struct class_rule rule;
        int rc = drive_classes_rule(classes, named.name, &rule);
        json_t *json = json_pack("{s:s, s:s, s:b, s:i}", "name", named.name, "class",
                                 drive_class_of_ring(classes, named.name), "metadata", rule.index, "replicas",
                                 (int)ring_width(named.ring));

        if (rc == 0 && rule.end)
            rc = add_placement(named.ring, &rule, json);
        if (json_array_append_new(rings, json) != 0 || rc) {
            json_decref(rings);
            return NULL;
        }
    }
    return json_pack("{s:o, s:o}", "classes", classes_json(classes), "rings", rings);
}

int class_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct drive_classes classes;
    struct arena arena;

    (void)request;
    arena_init(&arena, MEMBERS_ARENA);
    int rc = drive_classes_read(cloud, &arena, &classes, err);
    if (rc == 0 && !(*ret_answer = class_report(&classes)))
        rc = error_set(err, -ENOMEM, "no memory");
    arena_done(&arena);
    return rc;
}

/* --- Whether a change is safe. --- */

/* Where a ring ends up under one version of the record. */
struct trial {
    struct class_rule rule;
    struct class_fit fit;
    struct builder *builder;
    struct ring_tolerance tolerance;
};

WAITS static int run_trial(struct cloud *cloud, const struct named_ring *named, const Rs__RingOutage *outage,
                           struct trial *trial, struct error *err)
{
    struct builder_rebalance how = {.seed = ring_epoch(named->ring), .ignore_min_part_hours = true};
    struct builder_moves moves = {.moved = 1};
    struct ring *ring = NULL;
    int rc = ring_applied_builder(cloud, named->name, named->ring, &trial->builder, err);

    if (rc || (rc = builder_follow(trial->builder, named->ring, err)) != 0)
        return rc;
    steward_default_overload(trial->builder);
    ring_outage_vacate(outage, trial->builder);
    rc = class_confine(trial->builder, &trial->rule, &trial->fit);
    for (int round = 0; rc == 0 && round < ROUNDS_MAX && moves.moved + moves.placed > 0; round++)
        rc = steward_rebalance(cloud->env, trial->builder, &how, &moves, err);
    if (rc == 0)
        rc = ring_make(trial->builder, 1, NULL, &ring, err);
    if (rc == 0)
        trial->tolerance = ring_tolerance(ring, named->losses, NULL);
    ring_unref(ring);
    return rc;
}

WAITS static int compare_trials(struct cloud *cloud, const struct named_ring *named,
                                const struct trial *before, const struct trial *after, struct error *err)
{
    static const char *const kinds[] = {
        [RING_REGION] = "regions", [RING_ZONE] = "zones", [RING_HOST] = "hosts"};

    if (!after->rule.index && after->fit.borrowed > before->fit.borrowed)
        return error_set(err, -E_CONFLICT,
                         "its class has drives and failure domains for only %u of %u replicas",
                         ring_width(named->ring) - after->fit.borrowed, ring_width(named->ring));
    for (int kind = RING_HOST; kind >= RING_REGION; kind--)
        if (after->tolerance.domains[kind] < before->tolerance.domains[kind])
            return error_set(err, -E_CONFLICT, "it would tolerate the loss of %u instead of %u %s",
                             after->tolerance.domains[kind], before->tolerance.domains[kind], kinds[kind]);
    return cloud_check_space(cloud, named->ring, &after->rule, after->builder, err);
}

WAITS static int check_ring(struct cloud *cloud, const struct named_ring *named,
                            const struct drive_classes *old, const struct drive_classes *next,
                            struct error *err)
{
    struct trial before = {0}, after = {0};
    const Rs__RingOutage *outage;

    if (drive_classes_rule(old, named->name, &before.rule) ||
        drive_classes_rule(next, named->name, &after.rule))
        return -ENOMEM;
    if (before.rule.end == after.rule.end &&
        (after.rule.end == 0 || memcmp(before.rule.match, after.rule.match, after.rule.end) == 0))
        return 0;
    int rc = ring_outage_get(cloud->control, named->name, next->arena, &outage, &(uint64_t){0});
    if (rc == 0)
        rc = run_trial(cloud, named, outage, &before, err);
    if (rc == 0)
        rc = run_trial(cloud, named, outage, &after, err);
    if (rc == 0)
        rc = compare_trials(cloud, named, &before, &after, err);
    builder_free(before.builder);
    builder_free(after.builder);
    return rc;
}

WAITS static int check_rings(struct cloud *cloud, const struct drive_classes *next, struct error *err)
{
    struct drive_classes old;
    struct named_ring named;
    int rc = drive_classes_read(cloud, next->arena, &old, err);

    for (uint32_t i = 0; rc == 0 && cloud_ring_at(cloud, i, &named); i++) {
        struct error why = {0};

        ring_ref(named.ring);
        rc = check_ring(cloud, &named, &old, next, &why);
        ring_unref(named.ring);
        if (rc)
            error_set(err, rc, "ring %.80s: %.120s%s", named.name, why.text[0] ? why.text : error_text(rc),
                      rc == -E_CONFLICT ? "; add drives, or give --force" : "");
    }
    return rc;
}

/* --- Changing. --- */

typedef int (*edit_fn)(struct drive_classes *classes, const json_t *request, struct error *err);

WAITS static int try_change(struct cloud *cloud, edit_fn edit, const json_t *request, struct arena *arena,
                            struct error *err)
{
    bool force = json_is_true(json_object_get(request, "force"));
    struct drive_classes classes;
    int rc = drive_classes_read(cloud, arena, &classes, err);
    if (rc == 0)
        rc = edit(&classes, request, err);
    if (rc == 0 && !force)
        rc = check_rings(cloud, &classes, err);
    return rc ? rc : drive_classes_write(&classes, err);
}

WAITS static int change(struct cloud *cloud, edit_fn edit, const json_t *request, json_t **ret_answer,
                        struct error *err)
{
    struct arena arena;

    arena_init(&arena, MEMBERS_ARENA);
    int rc = txn_retry_in(&arena, try_change(cloud, edit, request, &arena, err));
    arena_done(&arena);
    if (rc == -E_CONDITION)
        return error_set(err, -E_CONFLICT, "the drive classes keep changing; try again");
    if (rc == 0)
        *ret_answer = json_pack("{s:b}", "paused", cloud->rebalance->paused);
    return rc;
}

static int set_class(struct drive_classes *classes, const json_t *request, struct error *err)
{
    const char *name = json_string_value(json_object_get(request, "class"));
    const json_t *drives = json_object_get(request, "devices");
    int rc = drive_class_check(name, err);

    if (json_array_size(drives) == 0)
        return error_set(err, -E_SYNTAX, "give at least one drive");
    for (size_t i = 0; rc == 0 && i < json_array_size(drives); i++) {
        json_int_t id = json_integer_value(json_array_get(drives, i));

        if (!json_is_integer(json_array_get(drives, i)))
            return error_set(err, -E_SYNTAX, "'devices' must be a list of drive ids");
        if (id < 0 || id >= RING_NONE ||
            !is_member(classes->cloud, cloud_find_device(classes->cloud, (uint16_t)id)))
            return error_set(err, -ENOENT, "there is no drive %lld", id);
        rc = drive_classes_set(classes, (uint16_t)id, name);
    }
    return rc;
}

static int bind_class(struct drive_classes *classes, const json_t *request, struct error *err)
{
    const char *subject = json_string_value(json_object_get(request, "subject"));
    const char *name = json_string_value(json_object_get(request, "class"));
    const struct cloud_plan *plan = classes->cloud->plan;
    bool known = strcmp(subject, CLASS_OF_METADATA) == 0;

    for (uint32_t i = 0; i < plan->policy_count; i++)
        known = known || strcmp(plan->policies[i].name, subject) == 0;
    if (!known)
        return error_set(
            err, -ENOENT,
            "there is no such policy; give one from 'ringstack cluster status', or '" CLASS_OF_METADATA "'");
    if (strcmp(name, DRIVE_CLASS_ANY) == 0)
        return drive_classes_bind(classes, subject, "");
    int rc = drive_class_check(name, err);
    if (rc)
        return rc;
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (is_member(classes->cloud, &plan->devices[i]) &&
            strcmp(drive_class_of(classes, &plan->devices[i]), name) == 0)
            return drive_classes_bind(classes, subject, name);
    return error_set(err, -ENOENT, "no drive has the class %s; see 'ringstack cluster set-class'", name);
}

int class_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return change(cloud, set_class, request, ret_answer, err);
}

int class_call_bind(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return change(cloud, bind_class, request, ret_answer, err);
}
