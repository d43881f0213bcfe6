/* admin/api/cloud_drives.c - the node's side of `cluster add-drive` and `remove-drive`. */
#include "cluster/cloud_private.h"
#include "admin/api/cluster_join.h"
#include "admin/handlers.h"
#include "cluster/drive_classes.h"
#include "cluster/drives/erase.h"
#include "cluster/rooms.h"

enum { BRING_MS = 60000, LOOK_MS = 20 };

/* By its place in the plan; it gets there by the watch that every node has. Serves, or says why not; else NULL. */
static json_t *outcome(const struct cloud *cloud, const char *path)
{
    const struct cloud_plan *plan = cloud->plan;

    for (uint32_t i = plan->device_count; i-- > 0;) {
        const struct cloud_device *d = &plan->devices[i];
        if (d->left || d->node != plan->node_id || strcmp(d->path, path))
            continue;
        bool serves = cloud->drives->device[i] && storage_service_anywhere(cloud->loop[0].service, d->id);
        return serves || cloud->detector->out[i][0]
                   ? json_pack("{s:i, s:s, s:s*}", "id", d->id, "path", path, "why",
                               serves ? NULL : cloud->detector->out[i])
                   : NULL;
    }
    return NULL;
}

/* A drive that was struck off stays open until the process is started again. */
static int check_place(const struct cloud *cloud, const char *path, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;

    for (uint32_t i = 0; i < plan->device_count; i++) {
        const struct cloud_device *d = &plan->devices[i];
        if (d->node != plan->node_id || strcmp(d->path, path) || (d->left && !cloud->drives->device[i]))
            continue;
        return d->left
                   ? error_set(err, -E_CONFLICT,
                               "drive %u was at %.100s; reload the node first (systemctl reload ringstack)",
                               d->id, path)
                   : error_set(
                         err, -E_CONFLICT,
                         "%.100s is the path of drive %u; remove that with 'cluster remove-drive' first",
                         path, d->id);
    }
    return 0;
}

/* Is it a drive that was carried here from another machine of the cluster? '*ret_id' RING_NONE: no, a new one. */
WAITS static int identify(struct cloud *cloud, const char *path, uint16_t *ret_id, struct error *err)
{
    const struct cloud_device *d;
    uint64_t cluster;
    int rc = device_identify(cloud->env, path, &cluster, ret_id);

    if (rc == -ENOENT) {
        *ret_id = RING_NONE;
        return 0;
    }
    if (rc)
        return error_set(err, rc, "%.120s/device.id: %s", path, error_text(rc));
    d = cluster == cloud->cluster_id ? cloud_find_device(cloud, *ret_id) : NULL;
    if (!d || d->left)
        return error_set(
            err, -E_CONFLICT,
            "%.100s is a drive of cluster %016llx, and is not registered in this one; if nothing on it "
            "is needed, empty it",
            path, (unsigned long long)cluster);
    if (d->node == cloud->plan->node_id)
        return error_set(err, -E_CONFLICT, "that is drive %u of this node, which is expected at %.100s",
                         d->id, d->path);
    if (cloud->drives->device[d - cloud->plan->devices])
        return error_set(
            err, -E_CONFLICT,
            "drive %u was on this node before; reload the node first (systemctl reload ringstack)", d->id);
    if (cloud_device_ask(cloud, d))
        return error_set(err, -E_CONFLICT, "drive %u is in service on node %u, so %.100s is a copy", d->id,
                         d->node, path);
    return 0;
}

/* Nothing is recorded unless all are fit. */
WAITS static int record_drives(struct cloud *cloud, const struct new_member *all, const char *drive_class,
                               struct error *err)
{
    const char *paths[MEMBER_DRIVES_MAX];
    uint16_t id[MEMBER_DRIVES_MAX];
    struct new_member fresh = {.node = all->node, .drives = paths, .weight = all->weight};
    uint64_t sizes[MEMBER_DRIVES_MAX], left;
    int rc = drive_class ? drive_class_check(drive_class, err) : 0;

    if (rooms_is_witness(cloud))
        return error_set(err, -E_CONFLICT,
                         "a witness has one drive; 'ringstack repair replace' replaces that");
    fresh.by_size = all->by_size;
    fresh.weight_per_byte = cluster_weight_per_byte(cloud);
    for (uint32_t i = 0; i < all->drive_count && rc == 0; i++) {
        if (env_space(cloud->env, all->drives[i], &left, &sizes[i]) != 0)
            sizes[i] = 0;
        rc = check_place(cloud, all->drives[i], err);
        rc = rc ? rc : identify(cloud, all->drives[i], &id[i], err);
        if (rc == 0 && drive_class && id[i] != RING_NONE)
            rc = error_set(err, -E_CONFLICT,
                           "drive %u keeps its class when it is moved; change that with 'cluster set-class'",
                           id[i]);
    }
    for (uint32_t i = 0; i < all->drive_count && rc == 0; i++)
        if (id[i] == RING_NONE) {
            fresh.sizes[fresh.drive_count] = sizes[i];
            fresh.classes[fresh.drive_count] = drive_class;
            paths[fresh.drive_count++] = all->drives[i];
        } else {
            rc = members_carry_drive(cloud->control, id[i], all->node.id, all->drives[i], err);
        }
    return rc || fresh.drive_count == 0 ? rc : members_add(cloud->control, &fresh, err);
}

int cluster_add_drive(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *paths[MEMBER_DRIVES_MAX];
    const json_t *list = json_object_get(request, "paths"), *weight = json_object_get(request, "weight");
    struct new_member member = {.node = RS__CLUSTER_NODE__INIT,
                                .drives = paths,
                                .by_size = !weight,
                                .drive_count = (uint32_t)json_array_size(list),
                                .weight = weight ? (uint32_t)json_integer_value(weight) : MEMBER_WEIGHT};
    int64_t deadline = env_now(cloud->env) + BRING_MS * NS_PER_MS;

    if (!cloud->plan->stored)
        return error_set(err, -E_CONFLICT,
                         "this cluster has a static configuration; edit its [device] sections, or --drives "
                         "of 'ringstack dev'");
    if (!cloud->plan->storage)
        return error_set(err, -E_CONFLICT,
                         "this node lacks the storage role; add it with 'ringstack cluster set-roles'");
    int rc = member_drives(list, paths, err);
    if (rc == 0 && (member.drive_count == 0 || json_integer_value(weight) > MEMBER_WEIGHT_MAX))
        rc =
            error_set(err, -E_LIMIT, "give at least one drive, and a weight from 0 to %d", MEMBER_WEIGHT_MAX);
    member.node.id = cloud->plan->node_id;
    if (rc == 0)
        rc = record_drives(cloud, &member, json_string_value(json_object_get(request, "class")), err);
    json_t *drives = json_array();
    for (uint32_t i = 0; i < member.drive_count && rc == 0; i++) {
        json_t *one;
        while (!(one = outcome(cloud, paths[i])) && env_now(cloud->env) < deadline && rc == 0)
            rc = task_sleep(LOOK_MS * NS_PER_MS);
        if (rc == 0 && !one)
            rc = error_set(err, -ETIMEDOUT, "%.150s was added, but is not in service yet; see the log",
                           paths[i]);
        else if (one)
            json_array_append_new(drives, one);
    }
    if (rc == 0)
        *ret_answer = json_pack("{s:O}", "drives", drives);
    json_decref(drives);
    return rc;
}

WAITS static int remove_drive(struct cloud *cloud, const Rs__ClusterDevice *drive, json_t *report,
                              struct error *err)
{
    uint16_t id = (uint16_t)drive->id;
    int rc = cluster_check_unused(cloud, 0, id, err);

    if (rc)
        return rc == -EBUSY ? -E_CONFLICT : rc; /* No retry helps. */
    if (drive->node == cloud->plan->node_id)
        return erase_remove_drive(cloud, id, report, err);
    if (cloud->detector->up[id])
        return error_set(err, -E_CONFLICT, "drive %u is in service on node %u; run the command there", id,
                         drive->node);
    if (drive->erase)
        return error_set(err, -E_CONFLICT, "drive %u was removed on node %u; run the command there", id,
                         drive->node);
    erase_report_kept(report, id, drive->path, "it is not in service");
    return members_remove_drive(cloud->control, id, err);
}

int cluster_remove_drive(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_int_t id = json_integer_value(json_object_get(request, "device"));
    const Rs__ClusterDevice *drive = id >= 0 && id < RING_NONE ? cloud->members->drive[id] : NULL;

    if (!cloud->plan->stored)
        return error_set(err, -E_CONFLICT,
                         "this cluster has a static configuration; edit its [device] sections, or --drives "
                         "of 'ringstack dev'");
    if (!drive || !(drive->erase || cloud_find_device(cloud, (uint16_t)id)))
        return error_set(err, -ENOENT, "there is no such drive");
    json_t *report = erase_report_new();
    int rc = report ? remove_drive(cloud, drive, report, err) : error_set(err, -ENOMEM, "no memory");
    if (rc == 0)
        *ret_answer = json_incref(report);
    erase_report_end(cloud, report, rc);
    return rc;
}
