/* proxy/block/disk/prefetch.c - reads leaves of a map into the cache, several at once. */
#include "proxy/block/disk/private.h"

struct prefetch {
    struct disk *disk;
    struct overlay *const *overlays;
    const uint64_t *refs;
    const uint32_t *sums;
    uint32_t next;
    struct wait_group tasks;
};

WAITS static void prefetch_task(void *arg)
{
    struct prefetch *p = arg;
    struct node *node;

    while (!place_stored(p->refs[p->overlays[p->next]->leaf % NODE_SPOTS]))
        p->next++;
    uint64_t leaf = p->overlays[p->next++]->leaf;
    /* Whoever needs the leaf meets an error again. */
    if (nodes_get(p->disk, p->refs[leaf % NODE_SPOTS], p->sums[leaf % NODE_SPOTS], leaf, true, &node, NULL) ==
        0)
        nodes_put(p->disk->service->nodes, node);
    wait_group_done(&p->tasks);
    disk_task_ends(p->disk);
}

WAITS void leaves_prefetch(struct disk *disk, struct overlay *const *overlays, uint32_t count,
                           const uint64_t *refs, const uint32_t *sums)
{
    struct prefetch p = {.disk = disk, .overlays = overlays, .refs = refs, .sums = sums};

    for (uint32_t i = 0; i < count; i++)
        if (place_stored(refs[overlays[i]->leaf % NODE_SPOTS]) &&
            disk_task_begin(disk, "disk-prefetch", prefetch_task, &p) == 0)
            wait_group_add(&p.tasks, 1);
    wait_group_wait_shielded(&p.tasks); /* They use what is on this stack. */
}
