/* admin/health/health_gc.c - sums up the backlog of garbage collection. Each drive judges its own trend (storage/gc/gc_backlog.c). */
#include <inttypes.h>
#include <stdio.h>

#include "admin/health/drive_reports.h"
#include "admin/health/health_judging.h"
#include "cluster/cloud_private.h"
#include "storage/gc/gc.h"

enum { KINDS_TEXT_MAX = 128 };

static void name_kinds(uint32_t kinds, char text[KINDS_TEXT_MAX])
{
    size_t size = 0;

    text[0] = 0;
    for (int kind = 0; kind < GC_BACKLOG_KINDS && size < KINDS_TEXT_MAX; kind++)
        if (kinds >> kind & 1)
            size += (size_t)snprintf(text + size, KINDS_TEXT_MAX - size, "%s%s", size ? ", " : "",
                                     gc_backlog_names[kind]);
}

void health_check_gc(const struct judging *j)
{
    struct cloud *cloud = j->cloud;
    const struct cloud_device *worst = NULL;
    uint64_t worst_backlog = 0;
    uint32_t kinds = 0, drives = 0;
    char names[KINDS_TEXT_MAX], name[DRIVE_NAME_MAX];

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const struct cloud_device *d = &cloud->plan->devices[i];
        const struct device *here = cloud->drives->device[i];
        uint32_t growing = here ? here->gc_growing : cloud->detector->room[i].gc_growing;
        uint64_t backlog = here ? here->gc_backlog : cloud->detector->room[i].gc_backlog;
        bool up = !d->left && cloud->directory.device_up(cloud->directory.ctx, d->id);

        if (!up || !growing)
            continue;
        drives++;
        kinds |= growing;
        if (backlog >= worst_backlog) {
            worst = d;
            worst_backlog = backlog;
        }
    }
    if (!worst)
        return;
    name_kinds(kinds, names);
    found(j, CHECK_GC_BACKLOG_GROWING, HEALTH_WARN, SUBJECT_CLUSTER,
          health_drives_serve(j)
              ? "look for a slow drive or an overloaded node in 'ringstack cluster status'; else overwrite "
                "and delete less, or add drives"
              : "bring back or replace the drives that are out of service",
          "garbage collection is falling behind on %u drive%s (%s); %s has the most, %" PRIu64
          " overdue entries",
          drives, drives == 1 ? "" : "s", names, drive_name(cloud, worst, NULL, name), worst_backlog);
}
