/* admin/policies/map_policy.c - see map_policy.h.
 *
 * ec-1-M tolerates M lost drives on the fewest drives. Its binding is stored first, so it is never without one. */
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

/* For the fragments in the class, and for the replicas of the policy's own index ring. */
static bool has_drives(const struct drive_classes *classes, const char *class_name, uint32_t losses)
{
    const struct cloud_plan *plan = classes->cloud->plan;
    uint32_t all = 0, of_class = 0;

    for (const struct cloud_device *d = plan->devices; d < plan->devices + plan->device_count; d++) {
        if (d->left || cluster_left(plan, d->node))
            continue;
        all++;
        of_class += strcmp(drive_class_of(classes, d), class_name) == 0;
    }
    return class_name[0] && of_class > losses && of_class < all && all > 2 * losses;
}

/* -ENODEV: the metadata has no class with enough drives. */
WAITS static int bind_like_metadata(struct cloud *cloud, const char *name, uint32_t losses,
                                    struct arena *arena, struct error *err)
{
    const char *ring = arena_printf(arena, "object-%s", name);
    struct drive_classes classes;
    int rc = ring ? drive_classes_read(cloud, arena, &classes, err) : -ENOMEM;

    if (rc)
        return rc;
    const char *class_name =
        drive_class_of_ring(&classes, cloud_ring_recipe(cloud->plan->policies, true).name);
    if (!has_drives(&classes, class_name, losses))
        return -ENODEV;
    if (strcmp(drive_class_of_ring(&classes, ring), class_name) == 0)
        return 0;
    rc = drive_classes_bind(&classes, name, class_name);
    return rc ? rc : drive_classes_write(&classes, err);
}

void map_policy_provide(struct cloud *cloud, uint16_t index)
{
    uint32_t losses = cloud->plan->policies[index].m ? cloud->plan->policies[index].m : 1;
    char name[POLICY_NAME_MAX];
    struct error err = {0};
    struct arena arena;

    snprintf(name, sizeof name, "ec-1-%u", losses);
    if (!cloud->plan->stored || has_policy(cloud->plan, name) ||
        !disk_maps_lack_policy(cloud->services->disks, index))
        return;
    json_t *request = json_pack("{s:s}", "name", name), *answer = NULL;
    arena_init(&arena, MEMBERS_ARENA);
    int rc = bind_like_metadata(cloud, name, losses, &arena, &err);
    if (rc == 0)
        rc = cluster_add_policy(cloud, request, &answer, &err);
    if (rc && rc != -ENODEV && rc != -E_CONFLICT && !cloud->stopping)
        log_warn("cloud.policy_refused", "policy=%s why=\"%s\"", name, err.text);
    arena_done(&arena);
    json_decref(request);
    json_decref(answer);
}
