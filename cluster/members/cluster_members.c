/* cluster/members/cluster_members.c - see cluster_members.h: the process's side. */
#include "cluster/members/cluster_members.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/attention.h"
#include "base/log.h"
#include "base/record.h"
#include "cluster/cloud_private.h"
#include "cluster/drive_classes.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/members/access.h"
#include "cluster/members/roster.h"
#include "cluster/policy_fit.h"
#include "cluster/rooms.h"
#include "control/large_value.h"
#include "control/pages.h"
#include "control/steward.h"

enum { SAY_EVERY_MS = 10000, AGAIN_MS = 1000 };
enum { BATCH_MS = 5 };   /* Changes of nodes within this time rewrite the revocation list once. */

/* --- Records into the plan. --- */

static int take_settings(struct cloud *cloud, struct slice value, struct error *err)
{
    const Rs__ClusterSettings *s = record_unpack(&cloud->arena, &rs__cluster_settings__descriptor, value);

    task_exclusive();
    if (!s)
        return error_set(err, -E_CORRUPT, "the cluster's settings can't be read");
    snprintf(cloud->address->ip, sizeof cloud->address->ip, "%s", s->public_address);
    if (cloud->growing->policy_count)   /* Those that are added later come with rings: cluster_add_policy.c. */
        return 0;
    cloud->members->machines = s->machines;
    cloud->members->settings = s;
    int rc = cloud_set_policies(cloud->growing, s->policies, s->default_policy[0] ? s->default_policy : NULL, err);
    return rc ? rc : cloud_set_classes(cloud->growing, s->s3_classes, err);
}

static const Rs__ClusterNode *record_of(const struct cloud_plan *plan, uint32_t node)
{
    for (uint32_t i = 0; i < plan->node_count; i++)
        if (plan->nodes[i].id == node)
            return plan->nodes[i].record;
    return NULL;
}

/* What a record has brought. */
struct taken {
    bool     joined;   /* A new node. */
    uint16_t drive;    /* That is still to be placed, or RING_NONE. */
};

static int take(struct cloud *cloud, const struct control_entry *entry, struct taken *ret, struct error *err)
{
    *ret = (struct taken) { .drive = RING_NONE };
    if (slice_starts(entry->key, SLICE("cluster/device/")))
        return roster_note_drive(cloud, entry->value, &ret->drive, err);
    if (!cloud->plan->stored)
        return 0;
    if (slice_starts(entry->key, SLICE("cluster/node/")))
        return roster_take_node(cloud, entry->value, &ret->joined, err);
    return slice_equal(entry->key, SLICE(MEMBER_SETTINGS)) ? take_settings(cloud, entry->value, err) : 0;
}

WAITS static int read_all(struct cloud *cloud, uint64_t *ret_revision, struct error *err)
{
    struct control_entry *entries;
    struct arena          arena;
    uint32_t              count;

    arena_init(&arena, MEMBERS_ARENA);
    int rc = control_prefix(cloud->control, SLICE("cluster/"), &arena, &entries, &count, ret_revision);
    if (rc)
        error_set(err, rc, "control store: %s", error_text(rc));
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = take(cloud, &entries[i], &(struct taken) { 0 }, err);
    if (rc == 0)
        rc = roster_place_drives(cloud, err);
    arena_done(&arena);
    task_exclusive();
    cloud->members->known |= rc == 0;
    if (rc == 0)
        cluster_etcd_follow(cloud);
    return rc;
}

/* --- Those who go. --- */

/* By weight alone a drive may be in a ring and hold nothing: what counts is who is in its sets, or joins them. */
static bool is_meant(const struct cloud_device *d, uint32_t node, uint16_t device)
{
    return device == RING_NONE ? d->node == node : d->id == device;
}

static bool ring_uses(const struct cloud_plan *plan, const struct ring *ring, uint32_t node, uint16_t device)
{
    uint8_t meant[(UINT16_MAX + 1) / 8] = { 0 };

    for (uint32_t d = 0; d < plan->device_count; d++)
        if (is_meant(&plan->devices[d], node, device))
            meant[plan->devices[d].id / 8] |= (uint8_t)(1u << plan->devices[d].id % 8);
    for (uint32_t p = 0; p < ring_partitions(ring); p++) {
        struct ring_set set;
        ring_lookup(ring, p, &set);
        for (uint8_t i = 0; i < set.count; i++)
            if ((meant[set.device[i] / 8] >> set.device[i] % 8 | meant[set.joining[i] / 8] >> set.joining[i] % 8) & 1)
                return true;
    }
    return false;
}

/* A drive that a class keeps out of a ring holds nothing, but is called on as soon as the class falls short. */
WAITS static int builder_uses(struct cloud *cloud, struct slice ring_key, uint32_t node, uint16_t device, bool *ret, struct error *err)
{
    const Rs__RingOutage *outage;
    struct control_entry  entry;
    struct builder       *builder = NULL;
    struct arena          arena;
    char                  key[STEWARD_NAME_MAX + 32];

    snprintf(key, sizeof key, "ring-builder/%.*s", SLICE_ARG(slice_from(ring_key, strlen("ring/"))));
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = ring_outage_get(cloud->control, key + strlen("ring-builder/"), &arena, &outage, &(uint64_t) { 0 });
    if (rc == 0)
        rc = large_value_get(cloud->control, slice_str(key), &arena, &entry);
    if (rc == 0)
        rc = builder_parse(entry.value, &builder, NULL);
    for (uint32_t i = 0; rc == 0 && i < cloud->plan->device_count; i++) {
        const struct cloud_device *d = &cloud->plan->devices[i];
        const struct ring_device  *wanted = builder_device(builder, d->id);
        *ret |= is_meant(d, node, device) && wanted && wanted->weight > 0 && !ring_outage_has(outage, d->id);
    }
    builder_free(builder);
    arena_done(&arena);
    return rc && rc != -ENOENT ? error_set(err, rc, "control store: %s", error_text(rc)) : 0;
}

int cluster_check_unused(struct cloud *cloud, uint32_t node, uint16_t device, struct error *err)
{
    struct control_entry *rings;
    struct arena          arena;
    uint32_t              count;
    uint64_t              revision;
    bool                  used = false, classes = false;

    arena_init(&arena, MEMBERS_ARENA);
    int rc = control_prefix(cloud->control, SLICE("ring/"), &arena, &rings, &count, &revision);
    if (rc)
        error_set(err, rc, "control store: %s", error_text(rc));
    else
        rc = cloud_classes_matter(cloud, &classes, err);
    for (uint32_t i = 0; i < count && rc == 0 && !used; i++) {
        struct ring *ring;
        rc = large_value_resolve(cloud->control, &arena, &rings[i]);
        rc = rc ? error_set(err, rc, "control store: %s", error_text(rc)) : ring_parse(rings[i].value, &ring, err);
        if (rc == 0) {
            used = ring_uses(cloud->plan, ring, node, device);
            ring_unref(ring);
        }
        if (rc == 0 && classes && !used)
            rc = builder_uses(cloud, rings[i].key, node, device, &used, err);
    }
    arena_done(&arena);
    if (rc || !used)
        return rc;
    return device == RING_NONE ? error_set(err, -EBUSY, "node %u has drives in the rings; drain them first with 'ringstack ring remove' and 'ring apply'", node)
                               : error_set(err, -EBUSY, "drive %u is in the rings; drain it first with 'ringstack ring remove' and 'ring apply'", device);
}

static bool answers(const struct cloud *cloud, uint32_t node)
{
    const struct node_view *view = cloud_node_view(cloud, node);

    return view && view->up;
}

int cluster_check_removal(struct cloud *cloud, uint32_t node, struct error *err)
{
    if (!cloud->plan->stored)
        return error_set(err, -E_CONFLICT, "this cluster has a static configuration; edit its [node] sections");
    if (node == cloud->plan->control_node && !cloud->plan->etcd.members)
        return error_set(err, -E_CONFLICT, "node %u holds the control store", node);
    int rc = cluster_check_unused(cloud, node, RING_NONE, err);
    if (rc == 0 && node == cloud->plan->node_id)
        rc = cluster_holds_nothing(cloud, RING_NONE, err);
    else if (rc == 0 && answers(cloud, node))
        rc = error_set(err, -E_CONFLICT, "node %u is up; run 'ringstack cluster leave' there", node);
    return rc;
}

int cluster_remove(struct cloud *cloud, uint32_t node, struct error *err)
{
    const char *address = cloud_node_address(cloud->plan, node);
    const Rs__ClusterNode *record = record_of(cloud->plan, node);
    int rc = 0;

    if (address && cloud->plan->etcd_own && (cloud->plan->control || !record || (record->roles & NODE_CONTROL)))
        rc = cluster_etcd_remove(cloud, address, err);
    return rc ? rc : members_remove(cloud->control, node, err);
}

/* --- Following. --- */

WAITS static int follow(struct cloud *cloud)
{
    struct control_watch *watch;
    struct control_change change;
    struct error          err = { 0 };
    uint64_t              revision;
    int                   rc = read_all(cloud, &revision, &err);

    if (rc == 0)
        rc = control_watch(cloud->control, SLICE("cluster/"), revision, &watch);
    if (rc)
        return rc;
    attention_clear(ATTENTION_REFUSED_RECORD, "of a member");
    char key[ATTENTION_SUBJECT_MAX], refused[ATTENTION_SUBJECT_MAX] = "";
    for (int64_t due = TASK_FOREVER;;) {
        rc = env_now(cloud->env) < due ? control_watch_next(watch, due, &change) : -ETIMEDOUT;
        if (rc == -ETIMEDOUT && due != TASK_FOREVER) {
            cluster_etcd_follow(cloud);
            due = TASK_FOREVER;
            continue;
        }
        if (rc)
            break;
        if (change.deleted)
            continue;
        struct taken taken;
        bool         of_node = slice_starts(change.entry.key, SLICE("cluster/node/"));

        snprintf(key, sizeof key, "%.*s", SLICE_ARG(change.entry.key));
        rc = take(cloud, &change.entry, &taken, &err);
        if (rc == 0 && taken.drive != RING_NONE)
            rc = roster_place_drive(cloud, taken.drive, &err);
        else if (rc == 0 && taken.joined)   /* Its drives may have come before it. */
            rc = read_all(cloud, &revision, &err);
        else if (rc == 0 && of_node && due == TASK_FOREVER)
            due = env_now(cloud->env) + BATCH_MS * NS_PER_MS;
        if (rc)
            memcpy(refused, key, sizeof refused);
        if (strcmp(key, refused) == 0)   /* Another member's good record ends no refusal. */
            attention_note(ATTENTION_REFUSED_RECORD, "of a member", rc, err.text);
        if (rc)
            log_error("cloud.member_refused", "why=\"%s\"", err.text);
    }
    control_watch_free(watch);
    return rc;
}

WAITS static int follow_once(void *cloud)
{
    int rc = follow(cloud);

    return rc == -ECANCELED || rc == -E_CLOSED ? PERIODIC_END : rc;
}

static int follow_start(struct cloud *cloud)
{
    return cloud_every(cloud, "members.follow", follow_once, AGAIN_MS, RUN_AT_ONCE);
}

/* --- The start. --- */

/* What there is to make rings of: machines with drives, and their drives. One that does not answer may be there by mistake. */
struct muster {
    uint32_t machines, drives, silent;
    bool     has_witness;   /* Which counts as neither. */
};
static struct muster muster(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    struct muster            m = { 0 };

    for (uint32_t i = 0; i < plan->node_count; i++) {
        uint32_t drives = 0;
        for (uint32_t j = 0; j < plan->device_count; j++)
            drives += plan->devices[j].node == plan->nodes[i].id;
        if (drives == 0 || !plan->nodes[i].record || plan->nodes[i].record->left)
            continue;
        bool is_witness = node_is_witness(plan->nodes[i].record);
        m.has_witness = m.has_witness || is_witness;
        m.machines += !is_witness;
        m.drives += is_witness ? 0 : drives;
        if (plan->nodes[i].id != plan->node_id && !cloud->detector->view[i].up)
            m.silent = plan->nodes[i].id;
    }
    return m;
}

static bool has_enough_drives(const struct cloud_plan *plan, struct muster m)
{
    for (const struct policy *p = plan->policies; p < plan->policies + plan->policy_count; p++)
        if (m.drives < policy_fragments(p) || m.drives + m.has_witness < policy_row_replicas(p))
            return false;
    return true;
}

WAITS static int has_rings(struct cloud *cloud, bool *ret)
{
    return control_peek(cloud->control, SLICE("ring/"), SLICE("ring0"), ret, NULL);
}

/* Rings are made once, of all that is there: so not before enough is, unless another node with the control role made them. */
WAITS static int wait_for_machines(struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    int64_t                  said = 0;

    for (uint32_t round = 0; plan->control; round++) {
        struct muster m = muster(cloud);
        bool          rings = false;
        int           rc = round % 10 == 0 ? has_rings(cloud, &rings) : 0;
        if (rc && rc != -E_UNAVAILABLE)
            return error_set(err, rc, "control store: %s", error_text(rc));
        if (rings)
            return 0;
        if (has_enough_drives(plan, m) && m.machines >= cloud->members->machines && !m.silent)
            return 0;
        if (said == 0 || env_now(cloud->env) - said > SAY_EVERY_MS * NS_PER_MS) {
            log_info("cloud.waiting", "for=machines machines=%u of=%u drives=%u of=%u silent_node=%u "
                     "why=\"let others join (ringstack cluster token), start them, or ringstack cluster remove them\"",
                     m.machines, cloud->members->machines, m.drives, policy_drives(policy_widest(plan)), m.silent);
            said = env_now(cloud->env);
        }
        if ((rc = task_sleep(AGAIN_MS / 10 * NS_PER_MS)) != 0)
            return rc;
    }
    return 0;
}

int cluster_members_load(struct cloud *cloud, struct error *err)
{
    uint64_t revision;
    int      rc;

    if (!cloud->plan->stored) {   /* But drives that were replaced are. */
        while ((rc = read_all(cloud, &revision, err)) == -E_UNAVAILABLE && task_sleep(AGAIN_MS * NS_PER_MS) == 0)
            ;
        return rc ? rc : follow_start(cloud);
    }
    do {   /* Whoever joined starts before or after the node with the store. */
        rc = read_all(cloud, &revision, err);
        if (rc == 0 && cloud->plan->policy_count == 0)
            return error_set(err, -ENOENT, "the control store has no settings of this cluster; was it formed by 'ringstack cluster init'?");
        if (rc == -E_UNAVAILABLE)
            log_info("cloud.waiting", "for=control why=\"no answer from the control store; or this machine was removed, and its certificate with it\"");
    } while (rc == -E_UNAVAILABLE && task_sleep(AGAIN_MS * NS_PER_MS) == 0);
    const Rs__ClusterNode *self = record_of(cloud->plan, cloud->plan->node_id);
    if (rc == 0 && (!self || self->left))
        return error_set(err, -E_FORBIDDEN, "node %u was removed from this cluster; join the machine again", cloud->plan->node_id);
    if (rc == 0)
        rc = follow_start(cloud);
    if (rc == 0)
        rc = cloud_devices_watch(cloud);
    return rc ? rc : wait_for_machines(cloud, err);
}
