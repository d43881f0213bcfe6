/* admin/policies/growth.c - see growth.h. */
#include "admin/policies/growth.h"

#include "admin/settings.h"
#include "cluster/drives/drive_parts.h"
#include "cluster/drives/ring_direct.h"
#include "storage/device/policy.h"

enum { LOOK_MS = 20, FOLLOW_MS = 10000 };

const struct policy *growth_policy(const struct cloud *cloud, const json_t *request, const char *member,
                                   struct error *err)
{
    const char *name = json_string_value(json_object_get(request, member));

    for (uint32_t i = 0; name && i < cloud->plan->policy_count; i++) {
        const struct policy *policy = &cloud->plan->policies[i];

        if (strcmp(policy->name, name) != 0)
            continue;
        if (!policy->successor)
            return policy;
        error_set(err, -ENOENT, "policy %s %s removed", name, policy->removed ? "was" : "is being");
        return NULL;
    }
    error_set(err, -ENOENT, "the cluster has no policy '%.64s'; see 'ringstack cluster add-policy'",
              name ? name : "");
    return NULL;
}

/* --- Metadata. --- */

static int raise_replicas(void *ctx, struct builder *builder, struct error *err)
{
    return builder_raise_replicas(builder, *(unsigned *)ctx, err);
}

/* 'raised' NULL: only checks. */
WAITS static int raise_rings(struct cloud *cloud, unsigned replicas, json_t *raised, struct error *err)
{
    struct named_ring named;

    for (uint32_t i = 0; cloud_ring_at(cloud, i, &named); i++) {
        struct ring_direct change = {.ring = named.name, .edit = raise_replicas, .ctx = &replicas};

        if (!slice_starts(slice_str(named.name), SLICE("index-")) || ring_held_width(named.ring) >= replicas)
            continue;
        int rc = raised ? ring_direct_apply(cloud, &change, err) : ring_direct_check(cloud, &change, err);
        if (rc)
            return rc;
        if (raised)
            json_array_append_new(raised, json_string(named.name));
    }
    return 0;
}

int growth_raise_metadata(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const struct policy *policy = growth_policy(cloud, request, "policy", err);

    if (!policy)
        return -ENOENT;
    unsigned replicas = policy_row_replicas(policy);
    int rc = raise_rings(cloud, replicas, NULL, err);
    if (rc)
        return rc;
    json_t *raised = json_array();
    rc = raised ? raise_rings(cloud, replicas, raised, err) : error_set(err, -ENOMEM, "no memory");
    if (rc == 0)
        *ret_answer = json_pack("{s:O, s:i, s:b}", "rings", raised, "replicas", (int)replicas, "paused",
                                cloud->rebalance->paused);
    json_decref(raised);
    return rc;
}

/* --- The default policy. --- */

WAITS static int store_default(struct cloud *cloud, const struct policy *policy, struct arena *arena,
                               struct error *err)
{
    struct stored_settings settings;
    int rc = stored_settings_load(cloud, arena, &settings, err);

    if (rc)
        return rc;
    settings.record->default_policy = (char *)policy->name;
    return stored_settings_save(cloud, &settings, arena, err);
}

int growth_set_default(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const struct policy *policy = growth_policy(cloud, request, "policy", err);
    struct arena arena;

    (void)ret_answer;
    if (!policy)
        return -ENOENT;
    if (policy_check_takes_data(policy, err))
        return -EINVAL;
    if (!cloud->plan->stored)
        return error_set(err, -E_CONFLICT,
                         "this cluster has a static configuration; edit 'default-policy' there, or restart "
                         "'ringstack dev' with --policy");
    arena_init(&arena, MEMBERS_ARENA);
    int rc = store_default(cloud, policy, &arena, err);
    arena_done(&arena);

    int64_t deadline = env_now(cloud->env) + FOLLOW_MS * NS_PER_MS;
    while (rc == 0 && !policy->is_default && env_now(cloud->env) < deadline)
        rc = task_sleep(LOOK_MS * NS_PER_MS);
    return rc;
}
