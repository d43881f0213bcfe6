/* admin/policies/cluster_add_policy.c - storage policies that are added while the cluster serves.
 *
 * One transaction appends the policy to the cluster's settings and stores its rings. Every process then loads
 * the rings and offers the policy. */
#include <stdio.h>
#include <stdlib.h>

#include "base/attention.h"
#include "base/log.h"
#include "base/record.h"
#include "admin/settings.h"
#include "cluster/members/cluster_members.h"
#include "admin/policies/growth.h"
#include "admin/handlers.h"
#include "admin/services.h"
#include "cluster/drives/ring_direct.h"
#include "storage/row/row_fsm.h"

enum { RETRY_MS = 1000, LOOK_MS = 20, OFFER_MS = 10000 };

/* --- Following. --- */

void cloud_policies_offer(struct cloud *cloud)
{
    task_exclusive();
    for (uint32_t i = 0; i < cloud->loop_count && cloud->loop[i].objects; i++)
        object_service_set_policy_count(cloud->loop[i].objects, cloud->plan->policy_count);
    if (cloud->services->cinder)
        cinder_set_policy_count(cloud->services->cinder, cloud->plan->policy_count);
    if (cloud->services->glance)
        glance_set_policy_count(cloud->services->glance, cloud->plan->policy_count);
}

/* The policies of the settings, in a plan of their own, to free(). */
static int parse_policies(const Rs__ClusterSettings *settings, struct cloud_plan **ret_plan,
                          struct error *err)
{
    struct cloud_plan *plan = calloc(1, sizeof *plan);

    if (!plan)
        return error_set(err, -ENOMEM, "no memory");
    *ret_plan = plan;
    return cloud_set_policies(plan, settings->policies,
                              settings->default_policy[0] ? settings->default_policy : NULL, err);
}

WAITS static int take_states(struct cloud *cloud, const struct cloud_plan *wanted)
{
    struct policy *policies = cloud->growing->policies;
    bool removing = false;

    task_exclusive();
    for (uint32_t i = 0; i < wanted->policy_count; i++) {
        const struct policy *now = &wanted->policies[i];

        policies[i].is_default = now->is_default;
        if (!now->successor)
            continue;
        policies[i].successor = &policies[now->successor->index];
        policies[i].deprecated = true;
        policies[i].removed = now->removed;
        removing = removing || !now->removed;
    }
    return removing ? growth_start_removals(cloud) : 0;
}

WAITS static int take_policies(struct cloud *cloud, const Rs__ClusterSettings *settings, struct error *err)
{
    struct cloud_plan *wanted = NULL;
    int rc = parse_policies(settings, &wanted, err);

    while (rc == 0 && wanted && !cloud->stopping && cloud->plan->policy_count < wanted->policy_count) {
        struct policy policy = wanted->policies[cloud->plan->policy_count];

        policy.successor = NULL; /* That may be one of the next. */
        policy.removed = false;
        task_exclusive();
        cloud->growing->first_policies = wanted->first_policies;
        rc = cloud_rings_add_policy(cloud, &policy, err);
        if (rc == 0)
            log_info("cloud.policy_added", "policy=%s", policy.name);
        cloud_policies_offer(cloud);
    }
    if (rc == 0 && wanted && cloud->plan->policy_count == wanted->policy_count)
        rc = take_states(cloud, wanted);
    free(wanted);
    return rc;
}

WAITS static void take_settings(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    struct error err = {0};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ClusterSettings *settings =
        deleted ? NULL : record_unpack(&arena, &rs__cluster_settings__descriptor, entry->value);
    while (settings && take_policies(cloud, settings, &err) != 0 && task_sleep(RETRY_MS * NS_PER_MS) == 0) {
        log_warn("cloud.policy_refused", "why=\"%s\"", err.text);
        attention_raise(ATTENTION_REFUSED_RECORD, "of the storage policies", err.text);
    }
    attention_clear(ATTENTION_REFUSED_RECORD, "of the storage policies");
    arena_done(&arena);
}

int cloud_policies_follow(struct cloud *cloud)
{
    return cloud->plan->stored ? cloud_follow((struct following){
                                     .cloud = cloud, .prefix = MEMBER_SETTINGS, .take = take_settings})
                               : 0;
}

/* --- Adding. --- */

struct addition {
    struct cloud *cloud;
    struct arena arena;
    struct policy policy;
    struct builder *like; /* Its drives and weights are those of the new rings. */
    struct control_compare compares[3];
    struct control_op ops[3];
    uint32_t count;
};

static int stage(struct addition *a, const char *key, uint64_t revision, struct slice value,
                 struct error *err)
{
    struct slice name = arena_dup(&a->arena, slice_str(key));

    if (!name.data || !value.data)
        return error_set(err, -ENOMEM, "no memory");
    a->compares[a->count] =
        (struct control_compare){.kind = CONTROL_IF_MOD_REVISION, .key = name, .revision = revision};
    a->ops[a->count++] = (struct control_op){.kind = CONTROL_PUT, .key = name, .value = value};
    return 0;
}

WAITS static int stage_settings(struct addition *a, const char *name, struct error *err)
{
    struct stored_settings stored;
    struct cloud_plan *plan = NULL;
    int rc = stored_settings_load(a->cloud, &a->arena, &stored, err);

    if (rc)
        return rc;
    Rs__ClusterSettings *settings = stored.record;
    settings->policies =
        arena_printf(&a->arena, "%s%s %s", settings->policies,
                     strstr(settings->policies, POLICIES_ADDED) ? "" : " " POLICIES_ADDED, name);
    if (!settings->policies)
        return error_set(err, -ENOMEM, "no memory");
    rc = parse_policies(settings, &plan, err);
    if (rc == 0 && plan && plan->policy_count != a->policy.index + 1u)
        rc = error_set(err, -E_CONFLICT, "another policy was just added; try again");
    free(plan);
    return rc ? rc : stage(a, MEMBER_SETTINGS, stored.revision, record_pack(&a->arena, &settings->base), err);
}

static int stage_ring(struct addition *a, bool index, struct error *err)
{
    struct ring_recipe recipe = cloud_ring_recipe(&a->policy, index);
    char key[sizeof "ring/" + sizeof recipe.name];
    uint8_t *data;
    size_t size;
    int rc = cloud_ring_make(a->cloud->plan, a->like, &recipe, &data, &size, err);

    if (rc)
        return rc;
    snprintf(key, sizeof key, "ring/%s", recipe.name);
    rc = stage(a, key, 0, arena_dup(&a->arena, slice_of(data, size)), err);
    free(data);
    return rc;
}

/* They would change the present rings, but not the new ones. */
WAITS static int check_no_draft(struct addition *a, struct error *err)
{
    struct control_entry *drafts;
    uint64_t revision;
    uint32_t count;
    int rc = control_prefix(a->cloud->control, SLICE("ring-draft/"), &a->arena, &drafts, &count, &revision);

    if (rc)
        return cloud_store_error(err, rc);
    return count ? error_set(err, -E_CONFLICT,
                             "ring changes are staged; run 'ringstack ring apply' or 'discard' first")
                 : 0;
}

WAITS static int add_policy(struct addition *a, struct error *err)
{
    struct cloud *cloud = a->cloud;
    bool new_index = !cloud_index_ring(cloud, policy_row_replicas(&a->policy));
    struct named_ring first;

    if (policy_row_replicas(&a->policy) > ROW_REPLICAS_MAX / 2 ||
        (new_index && cloud->rings->index_count == CLOUD_INDEX_RINGS_MAX))
        return error_set(err, -E_LIMIT, "the cluster cannot have an index ring of %u replicas",
                         policy_row_replicas(&a->policy));
    cloud_ring_at(cloud, 0, &first);
    int rc = ring_applied_builder(cloud, first.name, first.ring, &a->like, err);
    if (rc == 0)
        rc = check_no_draft(a, err);
    if (rc == 0)
        rc = stage_settings(a, a->policy.name, err);
    if (rc == 0)
        rc = stage_ring(a, false, err);
    if (rc == 0 && new_index)
        rc = stage_ring(a, true, err);
    if (rc)
        return rc;
    rc = control_txn(cloud->control, a->compares, a->count, a->ops, a->count, NULL, NULL);
    if (rc == -E_CONDITION)
        return error_set(err, -E_CONFLICT, "another policy was just added; try again");
    return rc ? cloud_store_error(err, rc) : 0;
}

static int check_request(const struct cloud *cloud, const char *name, struct policy *ret_policy,
                         struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;
    int rc = policy_parse(name, (uint16_t)plan->policy_count, ret_policy, err);

    if (rc)
        return rc;
    if (!plan->stored)
        return error_set(err, -E_CONFLICT,
                         "this cluster has a static configuration; edit 'policies' there, or restart "
                         "'ringstack dev' with --policy");
    for (uint32_t i = 0; i < plan->policy_count; i++)
        if (strcmp(plan->policies[i].name, ret_policy->name) == 0)
            return error_set(err, -EEXIST,
                             plan->policies[i].successor
                                 ? "policy %s was removed or is being removed, and cannot be added again"
                                 : "the cluster already has policy %s",
                             ret_policy->name);
    return 0;
}

int cluster_add_policy(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *name = json_string_value(json_object_get(request, "name"));
    struct addition a = {.cloud = cloud};
    int rc = check_request(cloud, name ? name : "", &a.policy, err);

    (void)ret_answer;
    if (rc)
        return rc;
    arena_init(&a.arena, MEMBERS_ARENA);
    rc = add_policy(&a, err);
    builder_free(a.like);
    arena_done(&a.arena);

    int64_t deadline = env_now(cloud->env) + OFFER_MS * NS_PER_MS;
    while (rc == 0 && cloud->plan->policy_count <= a.policy.index && env_now(cloud->env) < deadline)
        rc = task_sleep(LOOK_MS * NS_PER_MS);
    return rc;
}
