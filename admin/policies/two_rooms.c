/* admin/policies/two_rooms.c - see two_rooms.h. */
#include "admin/policies/two_rooms.h"

#include "admin/handlers.h"
#include "admin/policies/growth.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "base/size_text.h"
#include "cluster/drives/class_calls.h"
#include "cluster/drives/drive_parts.h"
#include "cluster/drives/ring_direct.h"
#include "cluster/ring_report.h"
#include "cluster/rooms.h"
#include "compute/server/hosts_admin.h"

#define ROOMS_POLICY "replicated-4"
enum { COPIES_IN_A_ROOM = 2, ROW_REPLICAS = 2 * COPIES_IN_A_ROOM + 1, FILL_PERCENT_MAX = 90 };
enum { UNFLUSHED_BYTES = 1 << 20 }; /* Stands for the newest rows, which the drives do not count yet. */

struct room {
    uint32_t region, zone;
    uint32_t controls, proxies, computes, drives;
};

struct conversion {
    struct cloud *cloud;
    const json_t *keep;
    struct drive_classes classes;
    json_t *needs, *steps;
    struct room room[ROOMS];
    uint32_t zones;
    const struct cloud_device *witness; /* Its drive. */
    uint64_t blob_bytes, index_bytes;   /* On the rooms' drives, with all copies. */
};

PRINTF_LIKE(2, 3) static void say(json_t *list, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    json_array_append_new(list, json_vsprintf(format, args));
    va_end(args);
}

/* --- Policies. --- */

/* With half of its fragments in each room, one room has enough of them, and one to spare. */
static bool suits_rooms(const struct policy *policy)
{
    return policy_fragments(policy) / ROOMS > policy->k && policy_fragments(policy) % ROOMS == 0 &&
           !policy->async;
}

static const struct policy *find_policy(const struct cloud_plan *plan, const char *name)
{
    for (const struct policy *p = plan->policies; p < plan->policies + plan->policy_count; p++)
        if (strcmp(p->name, name) == 0)
            return p;
    return NULL;
}

static const struct policy *default_policy(const struct cloud_plan *plan)
{
    const struct policy *p = plan->policies;

    while (!p->is_default)
        p++;
    return p;
}

static const char *target_name(const struct cloud_plan *plan)
{
    const struct policy *standard = default_policy(plan);

    return suits_rooms(standard) ? standard->name : ROOMS_POLICY;
}

static bool is_kept(const struct conversion *c, const struct policy *policy)
{
    for (size_t i = 0; i < json_array_size(c->keep); i++)
        if (strcmp(json_string_value(json_array_get(c->keep, i)), policy->name) == 0)
            return true;
    return false;
}

static bool has_to_move(const struct conversion *c, const struct policy *policy)
{
    return !policy->successor && !suits_rooms(policy) && !is_kept(c, policy);
}

/* "" for any class. */
static const char *class_of(const struct conversion *c, const char *policy)
{
    return drive_class_of_policy(&c->classes, policy);
}

/* The target takes the place of the default policy, also on the drives. */
static const char *target_class(const struct conversion *c)
{
    return class_of(c, default_policy(c->cloud->plan)->name);
}

static bool needs_binding(const struct conversion *c)
{
    return strcmp(class_of(c, target_name(c->cloud->plan)), target_class(c)) != 0;
}

static bool needs_auto_restart(const struct conversion *c)
{
    json_t *hosts = c->cloud->services->nova ? nova_hosts_report(c->cloud->services->nova) : NULL;
    bool needs = json_array_size(json_object_get(hosts, "hosts")) &&
                 !json_is_true(json_object_get(hosts, "auto_restart"));

    json_decref(hosts);
    return needs;
}

/* --- What it needs. --- */

static struct room *room_of(struct conversion *c, uint32_t region, uint32_t zone)
{
    uint32_t i = 0;

    while (i < c->zones && i < ROOMS && (c->room[i].region != region || c->room[i].zone != zone))
        i++;
    if (i == c->zones)
        c->zones++;
    if (i == ROOMS)
        return NULL;
    c->room[i].region = region;
    c->room[i].zone = zone;
    return &c->room[i];
}

/* A node that has started a moment ago is not yet up for the failure detector. */
WAITS static void check_nodes(struct conversion *c)
{
    const struct cloud_plan *plan = c->cloud->plan;

    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id != plan->node_id && !cluster_left(plan, plan->nodes[i].id) &&
            !c->cloud->detector->view[i].up && !cluster_ask_node(c->cloud, i))
            say(c->needs, "node %u must be up", plan->nodes[i].id);
}

static void count_nodes(struct conversion *c)
{
    const struct cloud_plan *plan = c->cloud->plan;

    for (uint32_t i = 0; i < plan->node_count; i++) {
        const Rs__ClusterNode *node = plan->nodes[i].record;

        if (!node || node->left)
            continue;
        struct room *room = node_is_witness(node) ? NULL : room_of(c, node->region, node->zone);
        if (!room)
            continue;
        room->controls += (node->roles & NODE_CONTROL) != 0;
        room->proxies += (node->roles & NODE_PROXY) != 0;
        room->computes += (node->roles & NODE_COMPUTE) != 0;
    }
}

/* The rings' builders count, since they have what was applied a moment ago. */
WAITS static int count_drives(struct conversion *c, struct error *err)
{
    const struct cloud_plan *plan = c->cloud->plan;
    struct builder *builder = NULL;
    struct named_ring first;

    cloud_ask_own_drives(c->cloud);
    cloud_ring_at(c->cloud, 0, &first);
    int rc = ring_applied_builder(c->cloud, first.name, first.ring, &builder, err);
    for (uint32_t i = 0; rc == 0 && i < plan->device_count; i++) {
        const struct cloud_device *drive = &plan->devices[i];
        const struct ring_device *listed = builder_device(builder, drive->id);
        const struct drive_room *told = &c->cloud->detector->room[i];

        if (drive->left || cluster_left(plan, drive->node))
            continue;
        if (drive->zone == RING_WITNESS_ZONE) {
            c->witness = drive;
            continue;
        }
        struct room *room = room_of(c, drive->region, drive->zone);
        if (!room || !listed || listed->weight == 0)
            continue;
        room->drives++;
        c->blob_bytes += told->blob_bytes;
        c->index_bytes += told->index_bytes;
    }
    builder_free(builder);
    return rc;
}

/* Drives do not tell the policies of their data apart, so the one with the least redundancy counts. */
static uint64_t estimate_data_bytes(const struct conversion *c)
{
    const struct cloud_plan *plan = c->cloud->plan;
    uint64_t most = 0;

    for (const struct policy *p = plan->policies; p < plan->policies + plan->policy_count; p++)
        if (!p->removed && c->blob_bytes / policy_fragments(p) * p->k > most)
            most = c->blob_bytes / policy_fragments(p) * p->k;
    return most;
}

static uint64_t estimate_metadata_bytes(const struct conversion *c)
{
    return UNFLUSHED_BYTES +
           c->index_bytes / ring_held_width(cloud_index_ring(c->cloud, cloud_root_replicas(c->cloud->plan)));
}

static void check_room(struct conversion *c, const struct room *room, const struct room *other, bool moves)
{
    uint64_t needed = COPIES_IN_A_ROOM * (estimate_data_bytes(c) + estimate_metadata_bytes(c));
    uint64_t usable = rooms_usable_bytes(c->cloud, room->zone);
    char has[SIZE_TEXT_MAX], needs[SIZE_TEXT_MAX];

    if (room->controls < other->controls || room->controls == 0)
        say(c->needs,
            "zone %u needs as many control nodes as zone %u, and at least one; see 'ringstack cluster "
            "set-roles'",
            room->zone, other->zone);
    if (room->proxies == 0)
        say(c->needs, "zone %u needs a node with the proxy role", room->zone);
    if (room->computes == 0 && other->computes)
        say(c->needs, "zone %u needs a node with the compute role, for the servers of zone %u", room->zone,
            other->zone);
    if (room->drives < COPIES_IN_A_ROOM)
        say(c->needs, "zone %u needs %d drives in the rings, and has %u; see 'ringstack ring add'",
            room->zone, COPIES_IN_A_ROOM, room->drives);
    else if (moves && needed > usable / 100 * FILL_PERCENT_MAX)
        say(c->needs,
            "zone %u needs more drives, evenly in its machines: two copies take up to %s, and it can hold %s",
            room->zone, size_text(needs, (long long)needed), size_text(has, (long long)usable));
}

WAITS static void check_witness(struct conversion *c)
{
    char needs[SIZE_TEXT_MAX];

    if (!c->witness) {
        say(c->needs, "a witness must join from a third place: ringstack cluster join TOKEN --witness");
        return;
    }
    bool is_up = cloud_device_ask(c->cloud, c->witness); /* The witness may have started a moment ago. */
    uint64_t size =
        c->cloud->detector->room[c->witness - c->cloud->plan->devices].total_bytes ?: c->witness->size_bytes;
    if (!is_up)
        say(c->needs, "the witness's drive %u must be in service", c->witness->id);
    else if (estimate_metadata_bytes(c) > size / 100 * FILL_PERCENT_MAX)
        say(c->needs, "the witness needs a larger drive: the metadata takes %s",
            size_text(needs, (long long)estimate_metadata_bytes(c)));
}

static void check_policies(struct conversion *c)
{
    const struct cloud_plan *plan = c->cloud->plan;
    const struct policy *target = find_policy(plan, target_name(plan));

    if (target && target->successor)
        say(c->needs, "policy %s was removed; add replicated-6, and make that the default", target->name);
    for (uint32_t i = 0; i < plan->class_count; i++)
        if (has_to_move(c, plan->classes[i].policy))
            say(c->needs, "storage class %s uses policy %s, which cannot move; give --keep %s",
                plan->classes[i].name, plan->classes[i].policy->name, plan->classes[i].policy->name);
    for (const struct policy *p = plan->policies; p < plan->policies + plan->policy_count; p++)
        if (has_to_move(c, p) && class_of(c, p->name)[0] &&
            strcmp(class_of(c, p->name), target_class(c)) != 0)
            say(c->needs,
                "policy %s would leave its drive class %s; give --keep %s, or unbind it with "
                "'ringstack cluster bind %s any'",
                p->name, class_of(c, p->name), p->name, p->name);
}

static bool moves_data(const struct conversion *c)
{
    for (uint32_t i = 0; i < c->cloud->plan->policy_count; i++)
        if (has_to_move(c, &c->cloud->plan->policies[i]))
            return true;
    return false;
}

WAITS static int find_needs(struct conversion *c, struct error *err)
{
    check_nodes(c);
    count_nodes(c);
    int rc = count_drives(c, err);
    if (rc)
        return rc;
    if (c->zones != ROOMS || c->room[0].region != c->room[1].region)
        say(c->needs, "the machines must stand in two zones of one region; see 'ringstack cluster set-zone'");
    for (uint32_t i = 0; c->zones == ROOMS && i < ROOMS; i++)
        check_room(c, &c->room[i], &c->room[!i], moves_data(c));
    check_witness(c);
    check_policies(c);
    return 0;
}

/* --- The steps. --- */

static bool lacks_witness(const struct conversion *c, const struct named_ring *named)
{
    const struct ring_device *listed = c->witness ? ring_device(named->ring, c->witness->id) : NULL;

    return !listed || (named->index && (listed->weight == 0 || ring_held_width(named->ring) < ROW_REPLICAS));
}

static bool any_lacks_witness(const struct conversion *c)
{
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(c->cloud, i, &named); i++)
        if (lacks_witness(c, &named))
            return true;
    return false;
}

static void list_steps(struct conversion *c)
{
    const struct cloud_plan *plan = c->cloud->plan;
    const char *target = target_name(plan);
    char size[SIZE_TEXT_MAX];

    if (any_lacks_witness(c))
        say(c->steps, "the metadata, about %s, gets two replicas in each room and one on the witness",
            size_text(size, (long long)estimate_metadata_bytes(c)));
    if (strcmp(default_policy(plan)->name, target) != 0)
        say(c->steps, "%s, with two copies in each room, becomes the default policy", target);
    if (needs_binding(c))
        say(c->steps, "%s uses the drive class %s", target,
            target_class(c)[0] ? target_class(c) : DRIVE_CLASS_ANY);
    if (needs_auto_restart(c))
        say(c->steps, "automatic restart is turned on, so that a lost room's servers start in the other");
    for (const struct policy *p = plan->policies; p < plan->policies + plan->policy_count; p++)
        if (has_to_move(c, p))
            say(c->steps, "all data of policy %s moves to %s, and %s is removed for good", p->name, target,
                p->name);
    if (moves_data(c))
        say(c->steps, "that rewrites up to %s of data, and sends as much between the rooms",
            size_text(size, (long long)estimate_data_bytes(c)));
}

struct ring_edit {
    const struct cloud_device *witness;
    bool index;
};

static int add_witness(void *ctx, struct builder *builder, struct error *err)
{
    const struct ring_edit *edit = ctx;
    char name[DEVICE_NAME_BYTES];
    struct ring_device drive = cloud_ring_device(edit->witness, name);
    int rc = builder_device(builder, drive.id) ? 0 : builder_add(builder, &drive, NULL, err);

    if (rc == 0)
        rc = builder_set_weight(builder, drive.id, edit->index, err);
    if (rc == 0)
        rc = builder_set_overload(builder, BUILDER_OVERLOAD_AUTO, err);
    return rc || !edit->index ? rc : builder_raise_replicas(builder, ROW_REPLICAS, err);
}

/* A ring that moves shows the witness already, or takes it in after this round. */
WAITS static int change_rings(const struct conversion *c, struct error *err)
{
    struct named_ring named;
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && cloud_ring_at(c->cloud, i, &named); i++) {
        struct ring_edit edit = {c->witness, named.index};

        if (lacks_witness(c, &named) && !ring_moving(named.ring))
            rc = ring_direct_apply(
                c->cloud, &(struct ring_direct){.ring = named.name, .edit = add_witness, .ctx = &edit}, err);
    }
    return rc;
}

/* Takes the request. */
WAITS static int call(struct cloud *cloud,
                      int (*run)(struct cloud *, const json_t *, json_t **, struct error *), json_t *request,
                      struct error *err)
{
    json_t *answer = NULL;
    int rc = run(cloud, request, &answer, err);

    json_decref(request);
    json_decref(answer);
    return rc;
}

WAITS static int change_policies(const struct conversion *c, struct error *err)
{
    const struct cloud_plan *plan = c->cloud->plan;
    const char *target = target_name(plan);
    int rc = 0;

    if (!find_policy(plan, target))
        rc = call(c->cloud, cluster_add_policy, json_pack("{s:s}", "name", target), err);
    if (rc == 0 && needs_binding(c))
        rc = call(c->cloud, class_call_bind,
                  json_pack("{s:s, s:s}", "subject", target, "class",
                            target_class(c)[0] ? target_class(c) : DRIVE_CLASS_ANY),
                  err);
    if (rc == 0 && strcmp(default_policy(plan)->name, target) != 0)
        rc = call(c->cloud, growth_set_default, json_pack("{s:s}", "policy", target), err);
    for (const struct policy *p = plan->policies; rc == 0 && p < plan->policies + plan->policy_count; p++)
        if (has_to_move(c, p))
            rc = call(c->cloud, growth_remove_policy,
                      json_pack("{s:s, s:s}", "policy", p->name, "to", target), err);
    return rc;
}

/* Buckets can follow only once their metadata has its replicas. */
WAITS static int apply(const struct conversion *c, const char **ret_waits, struct error *err)
{
    int rc = needs_auto_restart(c) ? nova_set_auto_restart(c->cloud->services->nova, true) : 0;

    if (rc)
        return cloud_store_error(err, rc);
    if (!any_lacks_witness(c))
        return change_policies(c, err);
    *ret_waits = c->cloud->rebalance->paused
                     ? "the rebalance is paused; run 'ringstack ring resume'"
                     : "the rings are moving; 'ringstack ring status' shows the progress";
    return change_rings(c, err);
}

static int check_request(const struct conversion *c, struct error *err)
{
    if (!c->cloud->plan->stored || !c->cloud->plan->etcd_own)
        return error_set(err, -E_CONFLICT,
                         "two rooms need a cluster made by 'cluster init' that runs its own etcd");
    for (size_t i = 0; i < json_array_size(c->keep); i++) {
        const char *name = json_string_value(json_array_get(c->keep, i));

        if (!name || !find_policy(c->cloud->plan, name))
            return error_set(err, -ENOENT, "--keep: the cluster has no policy '%.64s'", name ? name : "");
    }
    return proxy_call_check(c->cloud, err);
}

int two_rooms_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct conversion c = {.cloud = cloud,
                           .keep = json_object_get(request, "keep"),
                           .needs = json_array(),
                           .steps = json_array()};
    const char *waits = NULL;
    struct arena arena;
    int rc = check_request(&c, err);

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (rc == 0)
        rc = drive_classes_read(cloud, &arena, &c.classes, err);
    if (rc == 0)
        rc = find_needs(&c, err);
    if (rc == 0)
        list_steps(&c);
    if (rc == 0 && json_is_true(json_object_get(request, "apply")) && json_array_size(c.needs) == 0)
        rc = apply(&c, &waits, err);
    if (rc == 0)
        *ret_answer = json_pack("{s:O, s:O, s:s*}", "needs", c.needs, "steps", c.steps, "waits", waits);
    arena_done(&arena);
    json_decref(c.needs);
    json_decref(c.steps);
    return rc;
}
