/* cluster/drives/drive_parts.c - see drive_parts.h. */
#include "cluster/drives/drive_parts.h"

#include "base/schedule/io_queue.h"

int drive_parts_init(struct cloud *cloud)
{
    cloud->healing = cloud_alloc(cloud, sizeof *cloud->healing);
    cloud->rebalance = cloud_alloc(cloud, sizeof *cloud->rebalance);
    return cloud->healing && cloud->rebalance ? 0 : -ENOMEM;
}

void drive_parts_done(struct cloud *cloud)
{
    for (uint32_t i = 0; cloud->drives && i < cloud->plan->device_count; i++)
        io_queue_unref(cloud->drives->opening[i].queue);
}
