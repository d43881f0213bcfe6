/* cluster/drives/ring_calls.c - rings of a live cluster, as operators see and change them. */
#include "cluster/drives/ring_calls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/change.h"
#include "cluster/drive_classes.h"
#include "cluster/drives/drives.h"
#include "cluster/drives/ring_direct.h"
#include "cluster/ring_report.h"
#include "control/large_value.h"
#include "control/steward.h"
#include "ring/builder.h"
#include "ring/tolerance.h"
#include "storage/row/row_move.h"

enum { RINGS_MAX = POLICIES_MAX + CLOUD_INDEX_RINGS_MAX, KEY_MAX = STEWARD_NAME_MAX + 32, ASK_AGAIN_MS = 200 };

/* --- Rings and what is wanted of them. --- */

struct plan {
    char            name[STEWARD_NAME_MAX + 1];
    struct ring    *ring;                          /* Referenced. */
    struct builder *builder;                       /* The draft, or what was applied last, or as the ring is. */
    uint64_t        draft_revision, builder_revision;   /* 0: there is none. */
    const Rs__RingOutage *outage;                  /* In the arena of all plans. */
    struct class_rule class_rule;                  /* Likewise. */
    bool            changed;
    char           *as_read;                       /* ring_describe() of the builder. */
};
struct plans {
    struct plan at[RINGS_MAX];
    uint32_t    count;
    struct arena arena;
};

static void plans_free(struct plans *plans)
{
    for (uint32_t i = 0; plans && i < plans->count; i++) {
        ring_unref(plans->at[i].ring);
        builder_free(plans->at[i].builder);
        free(plans->at[i].as_read);
    }
    if (plans)
        arena_done(&plans->arena);
    free(plans);
}

static void add_plan(struct plans *plans, const char *only, struct ring *ring, const char *kind, const char *name)
{
    struct plan p = { .ring = ring };

    snprintf(p.name, sizeof p.name, "%s-%.64s", kind, name);
    if (plans->count == RINGS_MAX || !ring || !cloud_ring_moves(p.name) || (only && strcmp(only, p.name) != 0))
        return;
    ring_ref(ring);
    plans->at[plans->count++] = p;
}

static struct slice plan_key(char key[KEY_MAX], const char *kind, const struct plan *p)
{
    return slice_of(key, (size_t)snprintf(key, KEY_MAX, "ring-%s/%s", kind, p->name));
}

WAITS static int read_builder(struct cloud *cloud, struct plan *p, const char *kind, uint64_t *ret_revision, struct error *err)
{
    struct control_entry entry;
    struct arena         arena;
    char                 key[KEY_MAX];

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = large_value_get(cloud->control, plan_key(key, kind, p), &arena, &entry);
    if (rc == 0) {
        *ret_revision = entry.mod_revision;
        if (!p->builder)
            rc = builder_parse(entry.value, &p->builder, err);
    } else if (rc != -ENOENT) {
        error_set(err, rc, "control store: %s", error_text(rc));
    }
    arena_done(&arena);
    return rc == -ENOENT ? 0 : rc;
}

/* All rings that can move, or the one that the request names. */
WAITS static int plans_read(struct cloud *cloud, const json_t *request, struct plans **ret_plans, struct error *err)
{
    const char   *only = json_string_value(json_object_get(request, "ring"));
    struct plans *plans = calloc(1, sizeof *plans);
    int           rc = plans ? 0 : error_set(err, -ENOMEM, "no memory");

    if (plans)
        arena_init(&plans->arena, ARENA_LIMIT_DEFAULT);
    for (uint32_t i = 0; rc == 0 && i < cloud->rings->index_count; i++) {
        char replicas[8];
        snprintf(replicas, sizeof replicas, "%u", cloud->rings->index[i].replicas);
        add_plan(plans, only, cloud->rings->index[i].ring, "index", replicas);
    }
    for (uint32_t i = 0; rc == 0 && i < cloud->plan->policy_count; i++)
        add_plan(plans, only, cloud->rings->object[cloud->plan->policies[i].index], "object", cloud->plan->policies[i].name);
    if (rc == 0 && plans->count == 0)
        rc = error_set(err, -ENOENT, "there is no ring '%.64s' that can be changed", only ? only : "");
    struct drive_classes classes;
    if (rc == 0)
        rc = drive_classes_read(cloud, &plans->arena, &classes, err);
    for (uint32_t i = 0; rc == 0 && i < plans->count; i++) {
        struct plan *p = &plans->at[i];
        rc = read_builder(cloud, p, "draft", &p->draft_revision, err);
        if (rc == 0)
            rc = read_builder(cloud, p, "builder", &p->builder_revision, err);
        if (rc == 0 && !p->builder)
            rc = builder_of_ring(p->ring, &p->builder, err);
        if (rc == 0)
            p->as_read = ring_describe(p->builder);
        if (rc == 0)
            rc = ring_outage_get(cloud->control, p->name, &plans->arena, &p->outage, &(uint64_t) { 0 });
        if (rc == 0)
            rc = drive_classes_rule(&classes, p->name, &p->class_rule);
    }
    if (rc)
        plans_free(plans);
    else
        *ret_plans = plans;
    return rc;
}

/* What the steward will do next, behind what moves now. Fails where he would be stuck. */
WAITS static int foresee(const struct cloud *cloud, const struct plan *p, uint64_t *ret_moves, struct error *err)
{
    struct builder_rebalance how = { .now = (uint64_t)(env_wall(cloud->env) / NS_PER_S), .seed = ring_epoch(p->ring) };
    struct builder_moves     moves = { 0 };
    struct class_fit         fit = { 0 };
    bool                     stored = p->draft_revision || p->builder_revision;
    struct builder          *trial = NULL;
    struct ring             *settled = NULL;
    uint8_t                 *data;
    size_t                   size;

    *ret_moves = 0;
    if (!stored && !p->class_rule.end)   /* Without a builder the ring stays as it is, unless a class confines it. */
        return 0;
    int rc = builder_encode(p->builder, &data, &size, err);
    if (rc)
        return rc;
    rc = builder_parse(slice_of(data, size), &trial, err);
    free(data);
    if (rc == 0)
        rc = ring_settle(p->ring, ring_epoch(p->ring) + 1, NULL, &settled, err);
    if (rc == 0)
        rc = builder_follow(trial, settled, err);
    if (rc == 0)
        ring_outage_vacate(p->outage, trial);
    if (rc == 0)
        rc = class_confine(trial, &p->class_rule, &fit);
    if (rc == 0 && (stored || fit.confined))
        rc = steward_rebalance(cloud->env, trial, &how, &moves, err);
    if (rc == 0)
        *ret_moves = moves.moved + moves.placed;
    ring_unref(settled);
    builder_free(trial);
    return rc;
}

/* --- Showing. --- */

static void count_slots(const struct ring *ring, uint32_t *held, uint32_t *joining)
{
    struct ring_set set;

    for (uint32_t p = 0; p < ring_partitions(ring); p++) {
        ring_lookup(ring, p, &set);
        for (uint8_t i = 0; i < set.count; i++) {
            held[set.device[i]] += i < ring_set_held(&set);
            if (set.joining[i] != RING_NONE)
                joining[set.joining[i]]++;
        }
    }
}

enum { REPORT_LATE_S = 10, REPORT_VALID_S = 120 };

/* How long a device still needs, in seconds; -1: nobody can tell. A device that hangs cannot withdraw its report, so an estimate ends
 * when its time has passed without finished work. */
static json_int_t seconds_left(const struct ring_progress *p, int64_t now_s)
{
    if (p->done)
        return 0;
    if (p->items_done == 0 || p->items_left == 0 || p->ms == 0)
        return -1;
    json_int_t left = (json_int_t)((double)p->ms / 1000 * (double)p->items_left / (double)p->items_done) + 1;
    int64_t    idle_s = p->advanced_s ? now_s - (int64_t)p->advanced_s : 0;
    return idle_s > left + REPORT_LATE_S || idle_s > REPORT_VALID_S ? -1 : left;
}

WAITS static json_t *device_json(struct cloud *cloud, const struct plan *p, uint16_t id, uint32_t held, uint32_t joining, json_int_t *seconds)
{
    const struct ring_device *now = ring_device(p->ring, id), *wanted = builder_device(p->builder, id);
    const struct ring_device *d = now ? now : wanted;
    struct ring_progress      progress = { 0 };
    json_t *json = json_pack("{s:i, s:I, s:i, s:f, s:i, s:i}", "id", id, "node", (json_int_t)d->node, "zone", (int)d->zone, "weight",
                             now ? now->weight : 0.0, "partitions", (int)held, "joining", (int)joining);

    if (!wanted)
        json_object_set_new(json, "wanted_weight", json_null());   /* It is to leave. */
    else if (!now || wanted->weight != now->weight)
        json_object_set_new(json, "wanted_weight", json_real(wanted->weight));
    if (wanted && ring_outage_has(p->outage, id))
        json_object_set_new(json, "out", json_true());
    if (class_match(&p->class_rule, id) == CLASS_OTHER)
        json_object_set_new(json, "other_class", json_true());
    if (!joining)
        return json;
    if (ring_progress_get(cloud->control, p->name, id, &progress) != 0 || progress.epoch != ring_epoch(p->ring))
        progress = (struct ring_progress) { 0 };   /* It has not begun. */
    json_int_t left = seconds_left(&progress, env_wall(cloud->env) / NS_PER_S);
    *seconds = left < 0 || *seconds < 0 ? -1 : left > *seconds ? left : *seconds;
    json_object_set_new(json, "progress", json_pack("{s:b, s:I, s:I, s:I, s:I}", "done", progress.done, "items_done",
                                                    (json_int_t)progress.items_done, "items_left", (json_int_t)progress.items_left,
                                                    "bytes_done", (json_int_t)progress.bytes_done, "seconds_left", left));
    return json;
}

static json_t *overload_json(const struct builder *builder)
{
    double overload = builder_options(builder)->overload;

    if (overload == 0 || overload >= BUILDER_OVERLOAD_AUTO)
        return json_string("auto");
    return json_real(overload == STEWARD_OVERLOAD_NONE ? 0 : overload);
}

WAITS static json_t *plan_json(struct cloud *cloud, const struct plan *p)
{
    uint32_t     end = ring_device_end(p->ring) > builder_device_end(p->builder) ? ring_device_end(p->ring) : builder_device_end(p->builder);
    uint32_t    *held = calloc(2 * (end + 1u), sizeof *held), *joining = held + end + 1;
    json_t      *devices = json_array(), *json;
    json_int_t   seconds = 0;
    uint64_t     later = 0;
    uint32_t     undispersed;
    struct error why = { 0 };

    if (!held)
        return devices;   /* No object: the caller sees that something is missing. */
    count_slots(p->ring, held, joining);
    for (uint32_t id = 0; id < end; id++)
        if (ring_device(p->ring, (uint16_t)id) || builder_device(p->builder, (uint16_t)id))
            json_array_append_new(devices, device_json(cloud, p, (uint16_t)id, held[id], joining[id], &seconds));
    free(held);
    json = json_pack("{s:s, s:I, s:i, s:i, s:I, s:b, s:o}", "name", p->name, "epoch", (json_int_t)ring_epoch(p->ring), "replicas",
                     (int)ring_held_width(p->ring), "partitions", (int)ring_partitions(p->ring), "moving", (json_int_t)ring_moving(p->ring),
                     "draft", p->draft_revision != 0, "devices", devices);
    json_object_set_new(json, "overload", overload_json(p->builder));
    if (ring_undispersed(p->ring, &undispersed) == 0)
        json_object_set_new(json, "undispersed_partitions", json_integer(undispersed));
    if (ring_moving(p->ring))
        json_object_set_new(json, "seconds_left", json_integer(seconds ? seconds : -1));   /* 0: it waits for other drives. */
    if (foresee(cloud, p, &later, &why) == 0)
        json_object_set_new(json, "moves_later", json_integer((json_int_t)later));
    else
        json_object_set_new(json, "stuck", json_string(why.text));
    return json;
}

WAITS int ring_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct plans *plans;
    json_t       *rings = json_array();
    int           rc = plans_read(cloud, request, &plans, err);

    if (rc) {
        json_decref(rings);
        return rc;
    }
    for (uint32_t i = 0; i < plans->count; i++)
        json_array_append_new(rings, plan_json(cloud, &plans->at[i]));
    plans_free(plans);
    *ret_answer = json_pack("{s:b, s:I, s:I, s:o}", "paused", cloud->rebalance->paused, "step", (json_int_t)cloud->rebalance->step, "bytes_s",
                            (json_int_t)(cloud->rebalance->limit ? cloud->rebalance->limit : ROW_MOVE_UNLIMITED), "rings", rings);
    return *ret_answer ? 0 : -ENOMEM;
}

static json_t *file_json(const struct named_ring *named)
{
    uint8_t *data;
    size_t   size;

    if (ring_encode(named->ring, &data, &size, NULL) != 0)
        return NULL;
    char   *text = malloc(2 * size);
    json_t *json = NULL;
    if (text) {
        base64url_encode(text, data, size);
        json = json_pack("{s:s, s:i, s:s}", "name", named->name, "losses", (int)named->losses, "file", text);
    }
    free(text);
    free(data);
    return json;
}

WAITS int ring_call_files(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char       *only = json_string_value(json_object_get(request, "ring"));
    json_t           *rings = json_array();
    struct named_ring named;
    int               rc = 0;

    for (uint32_t i = 0; rc == 0 && cloud_ring_at(cloud, i, &named); i++)
        if ((!only || strcmp(only, named.name) == 0) && json_array_append_new(rings, file_json(&named)) != 0)
            rc = error_set(err, -ENOMEM, "no memory");
    if (rc == 0 && json_array_size(rings) == 0)
        rc = error_set(err, -ENOENT, "there is no ring '%.64s'", only ? only : "");
    if (rc == 0)
        *ret_answer = json_pack("{s:O}", "rings", rings);
    json_decref(rings);
    return rc;
}

/* --- Changing. --- */

struct change {
    enum { CHANGE_ADD, CHANGE_REMOVE, CHANGE_WEIGHT } action;
    const json_t *weight;
    uint16_t      id[CLOUD_DEVICES_MAX];
    bool          lost[CLOUD_DEVICES_MAX];   /* For CHANGE_REMOVE: it can't be drained. */
    uint32_t      count;
};

static int change_read(const struct cloud *cloud, const json_t *request, struct change *c, struct error *err)
{
    static const char *const actions[] = { [CHANGE_ADD] = "add", [CHANGE_REMOVE] = "remove", [CHANGE_WEIGHT] = "set-weight" };
    const char   *action = json_string_value(json_object_get(request, "action"));
    const json_t *devices = json_object_get(request, "devices"), *node = json_object_get(request, "node"), *id;
    size_t        i;

    c->action = CHANGE_ADD;
    while (action && c->action <= CHANGE_WEIGHT && strcmp(actions[c->action], action) != 0)
        c->action++;
    c->weight = json_object_get(request, "weight");
    c->count = 0;
    if (!action || c->action > CHANGE_WEIGHT || (c->action == CHANGE_WEIGHT && !c->weight))
        return error_set(err, -E_SYNTAX, "the action must be add, remove, or set-weight with a weight");
    json_array_foreach (devices, i, id) {
        if (!json_is_integer(id) || json_integer_value(id) < 0 || json_integer_value(id) >= RING_DEVICES_MAX || c->count == CLOUD_DEVICES_MAX)
            return error_set(err, -E_SYNTAX, "give at most %d drive ids, each below %d", CLOUD_DEVICES_MAX, RING_DEVICES_MAX);
        c->id[c->count++] = (uint16_t)json_integer_value(id);
    }
    for (uint32_t d = 0; json_is_integer(node) && d < cloud->plan->device_count; d++)
        if (cloud->plan->devices[d].node == json_integer_value(node) && c->count < CLOUD_DEVICES_MAX)
            c->id[c->count++] = cloud->plan->devices[d].id;
    return c->count ? 0 : error_set(err, -ENOENT, "the change matches no drive that this node knows");
}

static int add_one(struct cloud *cloud, struct builder *builder, const struct change *c, uint16_t id, struct error *err)
{
    const struct cloud_device *d = cloud_find_device(cloud, id);
    const struct ring_device  *there = builder_device(builder, id);
    struct ring_device         device;
    char                       name[DEVICE_NAME_BYTES];

    if (!d || cluster_left(cloud->plan, d->node))
        return error_set(err, -ENODEV, "drive %u is not registered in the cluster; see 'ringstack cluster status'", id);
    if (!cloud->directory.device_up(cloud->directory.ctx, id))
        return error_set(err, -E_DEVICE, "drive %u is not in service", id);
    device = cloud_ring_device(d, name);
    if (c->weight)
        device.weight = json_number_value(c->weight);
    if (there && there->weight == 0)   /* It was taken out before. */
        return builder_set_weight(builder, id, device.weight, err);
    return builder_add(builder, &device, NULL, err);
}

/* Does its node answer, but has yet to open the drive or to say why it can't? */
static bool is_opening(const struct cloud *cloud, const struct cloud_device *d)
{
    const struct node_view *view = cloud_node_view(cloud, d->node);

    return view && view->up && !view->ready && !cloud->detector->out[d - cloud->plan->devices][0];
}

/* Silence counts only once this process has had time to hear from everybody. */
WAITS static bool is_lost(struct cloud *cloud, uint16_t id)
{
    const struct cloud_device *d = cloud_find_device(cloud, id);

    while (!cloud->directory.device_up(cloud->directory.ctx, id)) {
        if (!d || d->left || d->node == cloud->plan->node_id)
            return true;
        if (cloud_heard_all(cloud))
            return !is_opening(cloud, d);
        if (task_sleep(ASK_AGAIN_MS * NS_PER_MS) != 0)
            break;
    }
    return false;
}

/* A device in service is emptied and stays known: disks may have journals there, which are found by the ring. */
static int remove_one(struct builder *builder, uint16_t id, bool lost, struct error *err)
{
    const struct ring_device *there = builder_device(builder, id);

    if (!there || lost)
        return builder_remove(builder, id, err);
    if (there->weight == 0)
        return error_set(err, -EEXIST, "drive %u already has weight 0; it can leave the ring once it is out of service", id);
    return builder_set_weight(builder, id, 0, err);
}

static int change_one(struct cloud *cloud, struct builder *builder, const struct change *c, uint32_t i, struct error *err)
{
    uint16_t id = c->id[i];

    switch (c->action) {
    case CHANGE_ADD: return add_one(cloud, builder, c, id, err);
    case CHANGE_REMOVE: return remove_one(builder, id, c->lost[i], err);
    case CHANGE_WEIGHT: break;
    }
    return builder_set_weight(builder, id, json_number_value(c->weight), err);
}

/* In one ring. What a ring has, or lacks, already is passed over there: the last such reason is told when no ring changes at all. */
static int change_plan(struct cloud *cloud, struct plan *p, const struct change *c, struct error *err)
{
    for (uint32_t i = 0; i < c->count; i++) {
        int rc = change_one(cloud, p->builder, c, i, err);
        if (rc && rc != -ENOENT && rc != -EEXIST)
            return rc;
        p->changed = p->changed || rc == 0;
    }
    return 0;
}

enum { SAVE_DRAFT, SAVE_APPLY, SAVE_DISCARD };

/* After a write of the plan. 'applied' is what held before it, for all but SAVE_DRAFT; NULL: that could not be read. */
static void tell_change(const struct plan *p, const struct builder *applied, int what, int rc)
{
    char *before = what == SAVE_APPLY && applied ? ring_describe(applied) : NULL;

    if (what == SAVE_APPLY)
        ring_tell_change("ring", p->name, before, p->builder, rc);
    else if (what == SAVE_DRAFT || applied)
        ring_tell_change("ring-draft", p->name, p->as_read, applied ? applied : p->builder, rc);
    free(before);
}

/* These rings or none, and only if nobody else changed one of them meanwhile. */
WAITS static int save_together(struct cloud *cloud, const struct plan *plan, uint32_t plans, int what, struct error *err)
{
    struct control_compare compare[2 * RINGS_MAX];
    struct control_op      ops[2 * RINGS_MAX];
    char                   draft[RINGS_MAX][KEY_MAX], builder[RINGS_MAX][KEY_MAX];
    uint8_t               *data[RINGS_MAX] = { NULL };
    struct builder        *applied[RINGS_MAX] = { NULL };
    uint32_t               compares = 0, count = 0;
    int                    rc = 0;

    for (uint32_t i = 0; i < plans && rc == 0; i++) {
        const struct plan *p = &plan[i];
        struct slice       draft_key = plan_key(draft[i], "draft", p), builder_key = plan_key(builder[i], "builder", p);
        size_t             size = 0;

        if (what == SAVE_DRAFT ? !p->changed : !p->draft_revision)
            continue;
        if (what != SAVE_DRAFT && change_watcher())   /* The write must not depend on the log. */
            (void)ring_applied_builder(cloud, p->name, p->ring, &applied[i], &(struct error) { 0 });
        compare[compares++] = (struct control_compare) { .kind = CONTROL_IF_MOD_REVISION, .key = draft_key, .revision = p->draft_revision };
        if (what == SAVE_APPLY)
            compare[compares++] = (struct control_compare) { .kind = CONTROL_IF_MOD_REVISION, .key = builder_key, .revision = p->builder_revision };
        if (what != SAVE_DRAFT)
            ops[count++] = (struct control_op) { .kind = CONTROL_DELETE, .key = draft_key };
        if (what == SAVE_DISCARD)
            continue;
        steward_default_overload(p->builder);
        rc = builder_encode(p->builder, &data[i], &size, err);
        ops[count++] = (struct control_op) { .kind = CONTROL_PUT, .key = what == SAVE_DRAFT ? draft_key : builder_key, .value = slice_of(data[i], size) };
    }
    if (rc == 0 && count) {
        rc = large_value_txn(cloud->control, compare, compares, ops, count, plans == 1);
        if (rc)
            error_set(err, rc, "%s", rc == -E_CONDITION ? "the rings were changed concurrently; try again" : error_text(rc));
    }
    for (uint32_t i = 0; i < plans; i++) {
        tell_change(&plan[i], applied[i], what, rc);
        builder_free(applied[i]);
        free(data[i]);
    }
    return rc == -E_CONDITION ? -E_CONFLICT : rc;
}

/* Rings that are too large for one transaction are saved one by one. If that breaks off, the same call does the rest. */
WAITS static int save(struct cloud *cloud, const struct plans *plans, int what, struct error *err)
{
    int rc = save_together(cloud, plans->at, plans->count, what, err);

    if (rc != -E_LIMIT)
        return rc;
    rc = 0;
    for (uint32_t i = 0; i < plans->count && rc == 0; i++)
        rc = save_together(cloud, &plans->at[i], 1, what, err);
    return rc;
}

/* '*ret_plans' is the caller's to free, also after a failure. */
WAITS static int plans_change(struct cloud *cloud, const json_t *request, bool may_lose, struct plans **ret_plans, struct error *err)
{
    struct change *c = malloc(sizeof *c);
    struct plans  *plans = NULL;
    bool           changed = false;
    int            rc = c ? change_read(cloud, request, c, err) : -ENOMEM;

    for (uint32_t i = 0; rc == 0 && i < c->count; i++)
        c->lost[i] = c->action == CHANGE_REMOVE && is_lost(cloud, c->id[i]);
    for (uint32_t i = 0; rc == 0 && !may_lose && i < c->count; i++)
        rc = c->lost[i] ? drive_check_give_up(cloud, c->id[i], "ring remove", err) : 0;
    if (rc == 0)
        rc = plans_read(cloud, request, &plans, err);
    for (uint32_t i = 0; rc == 0 && i < plans->count; i++) {
        rc = change_plan(cloud, &plans->at[i], c, err);
        changed = changed || plans->at[i].changed;
    }
    free(c);
    *ret_plans = plans;
    return rc == 0 && !changed ? -E_CONFLICT : rc;   /* 'err' says why. */
}

WAITS int ring_call_change(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct plans *plans;
    int           rc = plans_change(cloud, request, json_is_true(json_object_get(request, "force")), &plans, err);

    (void)ret_answer;
    if (rc == 0)
        rc = save(cloud, plans, SAVE_DRAFT, err);
    plans_free(plans);
    return rc;
}

WAITS int ring_try_change(struct cloud *cloud, const json_t *request, ring_trial_fn visit, void *ctx, struct error *err)
{
    struct plans *plans;
    int           rc = plans_change(cloud, request, true, &plans, err);

    for (uint32_t i = 0; rc == 0 && i < plans->count; i++) {
        const struct plan *p = &plans->at[i];
        rc = visit(ctx, &(struct ring_trial) { p->name, p->ring, p->builder, p->outage, &p->class_rule, p->draft_revision != 0 }, err);
    }
    plans_free(plans);
    return rc;
}

WAITS int ring_call_grow(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_int_t    power = json_integer_value(json_object_get(request, "part_power"));
    struct plans *plans = NULL;
    int           rc;

    (void)ret_answer;
    if (power < 1 || power > RING_PART_POWER_MAX)
        return error_set(err, -E_SYNTAX, "'part_power' is 1 to %d", RING_PART_POWER_MAX);
    rc = plans_read(cloud, request, &plans, err);
    for (uint32_t i = 0; rc == 0 && i < plans->count; i++) {
        struct plan *p = &plans->at[i];

        p->changed = power != builder_options(p->builder)->part_power;
        rc = power > CLOUD_PART_POWER_MAX ? error_set(err, -E_LIMIT, "ring %s fits the control store up to part power %d", p->name, CLOUD_PART_POWER_MAX)
                                          : builder_set_part_power(p->builder, (uint8_t)power, err);
    }
    rc = rc ? rc : save(cloud, plans, SAVE_DRAFT, err);
    plans_free(plans);
    return rc;
}

WAITS int ring_call_overload(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const json_t *overload = json_object_get(request, "overload");
    struct plans *plans = NULL;

    (void)ret_answer;
    double value = json_number_value(overload) == 0 ? STEWARD_OVERLOAD_NONE : json_number_value(overload);
    int    rc = plans_read(cloud, request, &plans, err);
    for (uint32_t i = 0; rc == 0 && i < plans->count; i++) {
        plans->at[i].changed = true;
        rc = builder_set_overload(plans->at[i].builder, value, err);
    }
    if (rc == 0)
        rc = save(cloud, plans, SAVE_DRAFT, err);
    plans_free(plans);
    return rc;
}

WAITS int ring_call_apply(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t       *list = json_array();
    struct plans *plans = NULL;
    int           rc = plans_read(cloud, request, &plans, err);

    for (uint32_t i = 0; rc == 0 && i < plans->count; i++) {
        uint64_t moves;
        rc = foresee(cloud, &plans->at[i], &moves, err);
        if (rc == 0)
            json_array_append_new(list, json_pack("{s:s, s:I}", "name", plans->at[i].name, "moves", (json_int_t)moves));
    }
    if (rc == 0)
        rc = save(cloud, plans, SAVE_APPLY, err);
    for (uint32_t i = 0; rc == 0 && i < plans->count; i++) {   /* Only a warning: a lost drive must go even so. */
        struct plan *p = &plans->at[i];
        struct error why;
        ring_outage_vacate(p->outage, p->builder);
        if (p->draft_revision && cloud_check_space(cloud, p->ring, &p->class_rule, p->builder, &why) == -E_CONFLICT)
            json_object_set_new(json_array_get(list, i), "warning", json_string(why.text));
    }
    plans_free(plans);
    *ret_answer = json_pack("{s:o}", "rings", list);
    return rc;
}

WAITS int ring_call_discard(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct plans *plans = NULL;
    int           rc = plans_read(cloud, request, &plans, err);

    (void)ret_answer;
    if (rc == 0)
        rc = save(cloud, plans, SAVE_DISCARD, err);
    plans_free(plans);
    return rc;
}

WAITS int ring_call_pace(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    static const struct { const char *name, *key; } wishes[] = { { "paused", STEWARD_PAUSED }, { "bytes_s", STEWARD_LIMIT }, { "step", STEWARD_STEP } };
    enum { WISHES = sizeof wishes / sizeof wishes[0] };
    struct control_op ops[WISHES];
    uint32_t          count = 0;
    char              text[WISHES][24];

    (void)ret_answer;
    for (int i = 0; i < WISHES; i++) {
        const json_t *wish = json_object_get(request, wishes[i].name);
        json_int_t    number = json_is_true(wish) + json_integer_value(wish);

        if (!wish)
            continue;
        snprintf(text[i], sizeof text[i], "%" JSON_INTEGER_FORMAT, number);
        ops[count++] = (struct control_op) { .kind = number ? CONTROL_PUT : CONTROL_DELETE, .key = slice_str(wishes[i].key), .value = slice_str(text[i]) };
    }
    if (count == 0)
        return error_set(err, -E_SYNTAX, "name 'paused', 'bytes_s' or 'step'");
    int rc = control_txn(cloud->control, NULL, 0, ops, count, NULL, NULL);
    return rc ? error_set(err, rc, "control store: %s", error_text(rc)) : 0;
}
