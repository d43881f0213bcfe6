/* admin/health/health_drives.c - the checks of drives: whether they are in service, and have room. */
#include <stdio.h>

#include "admin/health/drive_reports.h"
#include "admin/health/health_judging.h"
#include "admin/services.h"
#include "base/json.h"
#include "cluster/file_system.h"
#include "storage/node/watchdog.h"

enum { NEARLY_FULL_PERCENT = 85, RECOVERED_PERCENT = 82 };

static bool any_ring_bound(const struct judging *j)
{
    const json_t *rings = json_object_get(j->facts->classes, "rings");

    for (size_t i = 0; i < json_array_size(rings); i++)
        if (json_object_get(json_array_get(rings, i), "percent_on_class"))
            return true;
    return false;
}

static void check_space(const struct judging *j, uint32_t place)
{
    const struct cloud_device *d = &j->plan->devices[place];
    const struct blob_directory *directory = &j->cloud->directory;
    const struct device *here = j->cloud->drives->device[place];
    uint64_t size = here ? here->total_bytes : j->cloud->detector->room[place].total_bytes;
    uint64_t left = here ? here->free_bytes : j->cloud->detector->room[place].free_bytes;
    const char *fix = "delete data, or add a drive with 'ringstack cluster add-drive PATH'";
    char name[DRIVE_NAME_MAX];

    if (size == 0)
        return;
    if (any_ring_bound(j))
        fix = "delete data, add a drive of its class with 'ringstack cluster add-drive PATH', or move data "
              "to another class with 'ringstack cluster bind'";
    unsigned percent = (unsigned)(100.0 * (double)(size - left) / (double)size);
    /* A full drive takes writes again only somewhat above its reserve. */
    if (left < device_default_reserve(size) || directory->device_full(directory->ctx, d->id))
        found(j, CHECK_DRIVE_FULL, HEALTH_ERROR, subject_drive(d->id, d->node), fix,
              "%s is full and takes no writes", drive_name(j->cloud, d, NULL, name));
    else if (percent >= NEARLY_FULL_PERCENT)
        found(j, CHECK_DRIVE_NEARLY_FULL, HEALTH_WARN, subject_drive(d->id, d->node), fix, "%s is %u%% full",
              drive_name(j->cloud, d, NULL, name), percent);
    else if (percent >= RECOVERED_PERCENT)
        found_near(j, CHECK_DRIVE_NEARLY_FULL, subject_drive(d->id, d->node));
    if (left >= device_default_reserve(size) && left < device_default_reserve(size) * 3 / 2)
        found_near(j, CHECK_DRIVE_FULL, subject_drive(d->id, d->node));
}

/* A replacement cannot be undone, so a drive that may return gets its chance first. */
static const char *advise_before_replacing(struct slice failure)
{
    if (slice_starts(failure, SLICE(DRIVE_NOT_MOUNTED)))
        return "mount it, and it returns by itself; only if it is lost for good, ";
    if (slice_starts(failure, SLICE(DRIVE_HANGS)))
        return "find the cause with 'dmesg'; the drive returns by itself when it answers; if it never does, "
               "pull it, ";
    return "";
}

void health_check_drives(const struct judging *j, uint32_t node)
{
    const struct blob_directory *directory = &j->cloud->directory;
    char fix[256], name[DRIVE_NAME_MAX];

    for (uint32_t i = 0; i < j->plan->device_count; i++) {
        const struct cloud_device *d = &j->plan->devices[i];
        if (d->node != node || d->left)
            continue;
        if (directory->device_up(directory->ctx, d->id)) {
            check_space(j, i);
            continue;
        }
        const char *why = cloud_device_failure(j->cloud, i);
        snprintf(fix, sizeof fix,
                 "%smount an empty drive at its path, then run 'ringstack repair replace %u' on node %u",
                 advise_before_replacing(slice_str(why)), d->id, node);
        found(j, CHECK_DRIVE_DOWN, HEALTH_WARN, subject_drive(d->id, d->node),
              *why ? fix
                   : "wait for its node to open it; if 'repair replace' asked for a reload, run 'systemctl "
                     "reload ringstack' there",
              "%s is out of service%s%s", drive_name(j->cloud, d, NULL, name), *why ? ": " : "", why);
    }
}
