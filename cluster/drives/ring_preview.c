/* cluster/drives/ring_preview.c - see ring_preview.h. */
#include "cluster/drives/ring_preview.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/cloud_private.h"
#include "cluster/drives/ring_calls.h"
#include "cluster/ring_report.h"
#include "control/steward.h"
#include "ring/builder.h"

enum { ROUNDS_MAX = 2 * RING_SET_MAX }; /* A round moves one replica of a partition. */

struct preview {
    struct cloud *cloud;
    json_t *rings;
    bool staged;
};

struct share {
    uint32_t before, after, gains;
};

WAITS static int run_rounds(struct cloud *cloud, const struct ring *before, const struct ring_trial *trial,
                            struct ring **ret_after, struct error *err)
{
    struct builder_rebalance how = {.seed = ring_epoch(trial->ring), .ignore_min_part_hours = true};
    struct builder_moves moves = {.moved = 1};
    int rc = builder_follow(trial->builder, before, err);

    steward_default_overload(trial->builder);
    ring_outage_vacate(trial->outage, trial->builder);
    if (rc == 0)
        rc = class_confine(trial->builder, trial->class_rule, NULL);
    for (int round = 0; rc == 0 && round < ROUNDS_MAX && moves.moved + moves.placed > 0; round++)
        rc = steward_rebalance(cloud->env, trial->builder, &how, &moves, err);
    if (rc == -E_UNAVAILABLE)
        return error_set(err, -E_CONFLICT, "ring %s needs %u drives, and fewer would remain", trial->name,
                         ring_width(before));
    return rc ? rc : ring_make(trial->builder, 1, NULL, ret_after, err);
}

static bool holds(const struct ring_set *set, uint16_t id)
{
    for (unsigned i = 0; i < set->count; i++)
        if (set->device[i] == id)
            return true;
    return false;
}

/* In partitions of the later ring, which a staged change may have split. */
static json_t *moves_json(const struct ring *before, const struct ring *after)
{
    uint32_t end =
        ring_device_end(before) > ring_device_end(after) ? ring_device_end(before) : ring_device_end(after);
    struct share *shares = calloc(end + 1u, sizeof *shares);
    json_int_t moves = 0, slots = 0;

    if (!shares)
        return NULL;
    for (uint32_t partition = 0; partition < ring_partitions(after); partition++) {
        struct ring_set was, will;

        ring_lookup(before, partition >> (ring_part_power(after) - ring_part_power(before)), &was);
        ring_lookup(after, partition, &will);
        for (unsigned i = 0; i < was.count; i++)
            shares[was.device[i]].before++;
        for (unsigned i = 0; i < will.count; i++) {
            shares[will.device[i]].after++;
            shares[will.device[i]].gains += !holds(&was, will.device[i]);
        }
    }
    json_t *devices = json_array();
    for (uint32_t id = 0; id < end; id++) {
        const struct share *share = &shares[id];

        moves += share->gains;
        slots += share->after;
        if (share->before || share->after)
            json_array_append_new(devices, json_pack("{s:i, s:i, s:i}", "id", (int)id, "before",
                                                     (int)share->before, "after", (int)share->after));
    }
    free(shares);
    return json_pack("{s:I, s:I, s:o}", "moves", moves, "slots", slots, "devices", devices);
}

static void add_outcome(const struct cloud *cloud, const char *name, const struct ring *after, json_t *json)
{
    struct ring_drives drives = cloud_ring_drives(cloud);
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++) {
        if (strcmp(named.name, name) != 0)
            continue;
        json_object_set_new(json, "tolerates_before",
                            ring_report_tolerance(ring_tolerance(named.ring, named.losses, NULL)));
        json_object_set_new(json, "tolerates",
                            ring_report_tolerance(ring_tolerance(after, named.losses, NULL)));
        if (i < cloud->plan->policy_count) /* The object rings come first. */
            json_object_set_new(json, "capacity",
                                ring_report_capacity(after, &cloud->plan->policies[i], &drives));
    }
}

WAITS static int preview_ring(void *ctx, const struct ring_trial *trial, struct error *err)
{
    struct preview *preview = ctx;
    struct ring *before = NULL, *after = NULL;
    struct error why = {0};
    int rc = ring_settle(trial->ring, ring_epoch(trial->ring) + 1, NULL, &before, err);

    if (rc == 0)
        rc = run_rounds(preview->cloud, before, trial, &after, err);
    json_t *json = rc == 0 ? moves_json(before, after) : NULL;
    if (json) {
        json_object_set_new(json, "name", json_string(trial->name));
        add_outcome(preview->cloud, trial->name, after, json);
        if (cloud_check_space(preview->cloud, trial->ring, trial->class_rule, trial->builder, &why) ==
            -E_CONFLICT)
            json_object_set_new(json, "warning", json_string(why.text));
    }
    if (rc == 0 && json_array_append_new(preview->rings, json) != 0)
        rc = error_set(err, -ENOMEM, "no memory");
    preview->staged = preview->staged || trial->staged;
    ring_unref(before);
    ring_unref(after);
    return rc;
}

int ring_call_preview(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct preview preview = {.cloud = cloud, .rings = json_array()};
    int rc = ring_try_change(cloud, request, preview_ring, &preview, err);

    if (rc == 0)
        *ret_answer = json_pack("{s:O, s:b}", "rings", preview.rings, "staged", preview.staged);
    json_decref(preview.rings);
    return rc;
}
