/* proxy/block/disk/prefetch.c - reads the leaves or the indexes of a map, several at once. */
#include "proxy/block/disk/private.h"

struct prefetch {
    struct disk *disk;
    const uint64_t *leaves;
    const uint64_t *refs;
    const uint32_t *sums;
    uint32_t next;
    struct wait_group tasks;
};

WAITS static void prefetch_task(void *arg)
{
    struct prefetch *p = arg;
    struct node *node;

    while (!place_stored(p->refs[p->leaves[p->next] % NODE_SPOTS]))
        p->next++;
    uint64_t leaf = p->leaves[p->next++];
    /* Whoever needs the leaf meets an error again. */
    if (nodes_get(p->disk, p->refs[leaf % NODE_SPOTS], p->sums[leaf % NODE_SPOTS], leaf, true, &node, NULL) ==
        0)
        nodes_put(p->disk->service->nodes, node);
    wait_group_done(&p->tasks);
    disk_task_ends(p->disk);
}

WAITS void leaves_prefetch(struct disk *disk, const uint64_t *leaves, uint32_t count, const uint64_t *refs,
                           const uint32_t *sums)
{
    struct prefetch p = {.disk = disk, .leaves = leaves, .refs = refs, .sums = sums};

    for (uint32_t i = 0; i < count; i++)
        if (place_stored(refs[leaves[i] % NODE_SPOTS]) &&
            disk_task_begin(disk, "disk-prefetch", prefetch_task, &p) == 0)
            wait_group_add(&p.tasks, 1);
    wait_group_wait_shielded(&p.tasks); /* They use what is on this stack. */
}

struct passage_reads {
    struct disk *disk;
    struct passage_read *next;
};

WAITS static void read_next_passage(void *arg)
{
    struct passage_reads *reads = arg;
    struct passage_read *r = reads->next++;

    r->code = passage_read(reads->disk, &r->passage, &r->buf, NULL);
}

/* Unlike env_parallel(), a task group passes a cancellation on to the reads. */
void passages_read(struct disk *disk, struct passage_read *read, uint32_t count)
{
    struct passage_reads reads = {.disk = disk, .next = read};
    struct sched *sched = disk->service->env->sched;
    struct task_group group;

    for (uint32_t i = 0; i < count; i++)
        read[i] = (struct passage_read){.passage = read[i].passage, .code = -ECANCELED};
    task_group_init(&group, sched);
    for (uint32_t i = 0; i < count; i++)
        if (i + 1 == count || task_spawn(sched, &group, "disk-index", read_next_passage, &reads))
            read_next_passage(&reads);
    (void)task_group_wait(&group, TASK_FOREVER); /* After a cancellation, the codes tell. */
    task_group_close(&group);
}
