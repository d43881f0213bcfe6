/* admin/api/drive_lists.c - see drive_lists.h. */
#include "admin/api/drive_lists.h"

#include "admin/health/drive_reports.h"
#include "admin/health/health.h"
#include "cluster/cloud_private.h"
#include "cluster/drives/healing.h"
#include "cluster/drives/ring_calls.h"

static void add_drives(struct cloud *cloud, json_t *answer)
{
    json_t *drives = json_array();

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *drive = &cloud->plan->devices[i];

        if (drive->left || cluster_left(cloud->plan, drive->node))
            continue;
        json_t *entry = json_pack("{s:i}", "id", drive->id);
        drive_reports_describe(cloud, drive, entry);
        json_array_append_new(drives, entry);
    }
    json_object_set_new(answer, "drives", drives);
}

WAITS static int require_control(struct cloud *cloud, struct error *err)
{
    int rc = health_ask_control(cloud, NULL);

    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}

int ring_status_with_disks(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = require_control(cloud, err);

    if (rc == 0)
        rc = ring_call_status(cloud, request, ret_answer, err);
    if (rc == 0)
        add_drives(cloud, *ret_answer);
    return rc;
}

int healing_status_with_disks(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err)
{
    int rc = require_control(cloud, err);

    if (rc == 0)
        rc = healing_status(cloud, request, ret_answer, err);
    if (rc == 0)
        add_drives(cloud, *ret_answer);
    return rc;
}
