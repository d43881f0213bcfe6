/* The read cache of objects: it has a share of the memory budget, and what volumes leave of theirs.
 * The caches of metadata shrink when volumes need more than that. */
#include <stdlib.h>
#include <string.h>

#include "base/budget.h"
#include "cluster/cloud_memory.h"
#include "cmd/node/assembly.h"
#include "proxy/block/disk/table_memory.h"
#include "storage/blob/blob_cache.h"

#define CACHE_VARIABLE "RINGSTACK_OBJECT_CACHE"

enum { FIT_MS = 500 };

/* One cached buffer keeps its whole slab, so free buffers beyond their own share are charged to the cache. */
static uint64_t allowed_bytes(struct cloud *cloud)
{
    uint64_t bytes = budget_share(BUDGET_OBJECT_CACHE) + disk_service_cache_spare(cloud->services->disks);
    uint64_t pooled = buf_pooled_bytes(), share = budget_share(BUDGET_FREE_BUFFERS);
    uint64_t stranded = pooled > share ? pooled - share : 0;

    return bytes > stranded ? bytes - stranded : 0;
}

WAITS static int fit(void *arg)
{
    struct cloud *cloud = arg;

    if (cloud->process->object_cache)
        blob_cache_set_limit(cloud->process->object_cache, allowed_bytes(cloud));
    cloud_lend_memory(cloud, tables_excess_bytes(cloud->services->disks));
    return 0;
}

int cloud_object_cache_start(struct cloud *cloud, struct error *err)
{
    const char *wanted = getenv(CACHE_VARIABLE);

    if (cloud_every(cloud, "caches", fit, FIT_MS, RUN_AT_ONCE) != 0)
        return error_set(err, -ENOMEM, "no memory for the caches");
    if (wanted && strcmp(wanted, "no") == 0)
        return 0;
    if (wanted && strcmp(wanted, "yes") != 0)
        return error_set(err, -EINVAL, CACHE_VARIABLE " must be yes or no");
    cloud->process->object_cache =
        blob_cache_new(budget_share(BUDGET_OBJECT_CACHE) + budget_share(BUDGET_DISK_CACHE));
    if (!cloud->process->object_cache)
        return error_set(err, -ENOMEM, "no memory for the object cache");
    blob_client_cache(cloud->blobs, cloud->process->object_cache);
    return 0;
}
