/* admin/policies/map_policy.c - see map_policy.h.
 *
 * ec-1-M tolerates M lost drives on the fewest drives. The new policy tolerates
 * what the volumes' policy does, so it needs no new index ring. */
#include "admin/policies/map_policy.h"

#include <stdio.h>

#include "admin/handlers.h"
#include "admin/services.h"
#include "base/log.h"
#include "cluster/drive_classes.h"
#include "cluster/members/cluster_members.h"
#include "proxy/block/disk/map_class.h"

static bool has_policy(const struct cloud_plan *plan, const char *name)
{
    for (uint32_t i = 0; i < plan->policy_count; i++)
        if (strcmp(plan->policies[i].name, name) == 0)
            return true;
    return false;
}

/* Could a ring on the metadata's class hold so many fragments, without borrowing other drives? */
WAITS static bool class_suffices(struct cloud *cloud, uint32_t fragments, uint32_t losses,
                                 struct arena *arena)
{
    struct builder_options options = {.part_power = CLOUD_PART_POWER, .replicas = fragments};
    struct builder *builder = NULL;
    struct class_fit fit = {0};
    struct class_rule rule;
    struct error err;
    int rc = cloud_class_rule(cloud, cloud_ring_recipe(cloud->plan->policies, true).name, arena, &rule, &err);

    if (rc || rule.end == 0)
        return false;
    rule.index = false;
    rule.losses = losses;
    rc = builder_new(&options, &builder, &err);
    for (uint32_t i = 0; rc == 0 && i < cloud->plan->device_count; i++) {
        char name[DEVICE_NAME_BYTES];
        struct ring_device drive = cloud_ring_device(&cloud->plan->devices[i], name);

        if (!cloud->plan->devices[i].left && !cluster_left(cloud->plan, drive.node))
            rc = builder_add(builder, &drive, NULL, &err);
    }
    if (rc == 0)
        rc = class_confine(builder, &rule, &fit);
    builder_free(builder);
    return rc == 0 && fit.confined && fit.borrowed == 0;
}

void map_policy_provide(struct cloud *cloud, uint16_t index)
{
    const struct policy *data = &cloud->plan->policies[index];
    char name[POLICY_NAME_MAX];
    struct error err = {0};
    struct arena arena;

    if (data->erasure)
        snprintf(name, sizeof name, "ec-1-%u" MAP_POLICY_SUFFIX, data->m);
    else
        snprintf(name, sizeof name, "replicated-%u" MAP_POLICY_SUFFIX, policy_fragments(data));
    if (!cloud->plan->stored || has_policy(cloud->plan, name) ||
        !disk_maps_lack_policy(cloud->services->disks, index))
        return;
    arena_init(&arena, MEMBERS_ARENA);
    bool suffices = class_suffices(cloud, data->m + 1U, policy_losses(data), &arena);
    arena_done(&arena);
    if (!suffices)
        return;
    json_t *request = json_pack("{s:s}", "name", name), *answer = NULL;
    int rc = cluster_add_policy(cloud, request, &answer, &err);
    if (rc && rc != -E_CONFLICT && !cloud->stopping)
        log_warn("cloud.policy_refused", "policy=%s why=\"%s\"", name, err.text);
    json_decref(request);
    json_decref(answer);
}
