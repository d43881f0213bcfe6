/* cluster/cloud_memory.c - see cloud_memory.h. */
#include "cluster/cloud_memory.h"

#include <malloc.h>

#include "base/budget.h"
#include "cluster/cloud_private.h"
#include "storage/device/kv_rocks.h"
#include "storage/row/row_cache.h"

enum { LENDERS = 2, STEPS = 32, STEPS_KEPT = 4 /* Of a share. Sizes change in steps, and so seldom. */ };

static uint64_t size_cache(enum budget_share which, uint64_t lent)
{
    uint64_t share = budget_share(which), step = share / STEPS, steps = (lent / LENDERS + step - 1) / step;

    return share - step * (steps < STEPS - STEPS_KEPT ? steps : STEPS - STEPS_KEPT);
}

WAITS static void resize_row_caches(struct cloud *cloud, uint64_t bytes)
{
    uint32_t drives = 0;

    for (uint32_t i = 0; i < cloud->loop_count; i++)
        drives += cloud->loop[i].drives;
    for (uint32_t i = 0; drives && i < cloud->loop_count; i++) {
        struct cloud_loop *loop = &cloud->loop[i];
        size_t limit = bytes / drives * loop->drives;
        struct task_visit visit;

        if (limit == loop->row_memory.limit)
            continue;
        task_visit(&visit, loop->env);
        loop->row_memory.limit = limit;
        row_memory_trim(&loop->row_memory);
        task_visit_end(&visit);
    }
}

/* The borrower may allocate from another thread's heap, so what is freed goes back to the system. */
static void resize_index_cache(void *bytes)
{
    kv_rocks_resize_cache(*(const uint64_t *)bytes);
    malloc_trim(0);
}

void cloud_lend_memory(struct cloud *cloud, uint64_t bytes)
{
    uint64_t index_bytes = size_cache(BUDGET_INDEX_CACHE, bytes);

    resize_row_caches(cloud, size_cache(BUDGET_ROW_CACHE, bytes));
    if (index_bytes != kv_rocks_cache_capacity())
        (void)env_work(cloud->env, WORK_CPU, resize_index_cache, &index_bytes); /* Else the next call does. */
}
