/* cluster/policy_fit.c - see policy_fit.h. */
#include "cluster/policy_fit.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "cluster/cloud_private.h"

enum { DISK_REPLICAS_MAX = 9 }; /* Virtual disks look for no wider index ring. */

uint32_t policy_drives(const struct policy *policy)
{
    uint32_t fragments = policy_fragments(policy), replicas = policy_row_replicas(policy);

    return fragments > replicas ? fragments : replicas;
}

const struct policy *policy_widest(const struct cloud_plan *plan)
{
    const struct policy *widest = &plan->policies[0];

    assert(plan->policy_count > 0);
    for (uint32_t i = 1; i < plan->policy_count; i++)
        if (policy_drives(&plan->policies[i]) > policy_drives(widest))
            widest = &plan->policies[i];
    return widest;
}

bool policy_is_listed(const char *list, const char *name)
{
    size_t size = strlen(name);

    for (const char *at = list; (at = strstr(at, name)) != NULL; at += size)
        if ((at == list || at[-1] == ' ') && (at[size] == ' ' || at[size] == '\0'))
            return true;
    return false;
}

/* Of the same kind as 'policy', and as durable as the drives allow. */
static void suggest(const struct policy *policy, uint32_t drives, char ret_name[POLICY_NAME_MAX])
{
    if (drives < 3 || !policy->erasure) {
        snprintf(ret_name, POLICY_NAME_MAX, "replicated-%d", drives < 3 ? 1 : 3);
        return;
    }
    uint32_t most = (drives - 1) / 2, parity = policy->m < most ? policy->m : most;
    uint32_t data = policy->k < drives - parity ? policy->k : drives - parity;
    snprintf(ret_name, POLICY_NAME_MAX, "ec-%u-%u", data, parity);
}

int policy_check_drives(const struct policy *policy, uint32_t drives, struct error *err)
{
    char fitting[POLICY_NAME_MAX];
    uint32_t need = policy_drives(policy);

    if (need <= drives)
        return 0;
    suggest(policy, drives, fitting);
    return error_set(err, -EINVAL, "policy %s needs %u drives%s, not %u; %s would fit", policy->name, need,
                     need > policy_fragments(policy) ? " for its metadata replicas" : "", drives, fitting);
}

int policy_check_rings(const struct cloud_plan *plan, struct error *err)
{
    uint64_t index_rings = 0; /* A bit for each replica count. */
    bool disks_have_ring = false;

    for (uint32_t i = 0; i < plan->policy_count; i++) {
        uint32_t replicas = policy_row_replicas(&plan->policies[i]);

        if (replicas > RING_SET_MAX)
            return error_set(err, -E_LIMIT, "policy %s needs %u metadata replicas; the limit is %d",
                             plan->policies[i].name, replicas, RING_SET_MAX);
        index_rings |= UINT64_C(1) << replicas;
        if (replicas <= DISK_REPLICAS_MAX && (!plan->first_policies || i < plan->first_policies))
            disks_have_ring = true;
    }
    if (__builtin_popcountll(index_rings) > CLOUD_INDEX_RINGS_MAX)
        return error_set(err, -E_LIMIT, "the policies need more than %d index rings", CLOUD_INDEX_RINGS_MAX);
    if (!disks_have_ring)
        return error_set(err, -E_LIMIT,
                         "volumes need a policy that tolerates at most %d lost drives; add replicated-3",
                         DISK_REPLICAS_MAX / 2);
    return 0;
}
