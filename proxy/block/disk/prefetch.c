/* proxy/block/disk/prefetch.c - reads the leaves, indexes or table pages of a map, several at once. */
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

enum { READS_AT_ONCE = 48, READ_BYTES_AT_ONCE = 6 * 1024 * 1024 };

struct passage_read {
    struct passage passage;
    struct buf *buf; /* NULL unless 'code' is 0. */
    int code;
};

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
WAITS static void read_passages(struct disk *disk, struct passage_read *read, uint32_t count)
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

WAITS static int apply_next_passages(struct disk *disk, struct slice *io_passages, uint64_t first_seq,
                                     passage_visit apply, struct error *err)
{
    struct passage_read read[READS_AT_ONCE];
    uint32_t count = 0, bytes = 0;
    int rc = 0;

    while (io_passages->size > 0 && count < READS_AT_ONCE && bytes < READ_BYTES_AT_ONCE) {
        rc = passage_decode(slice_of(io_passages->data, PASSAGE_BYTES), &read[count].passage);
        if (rc)
            return rc;
        *io_passages = slice_from(*io_passages, PASSAGE_BYTES);
        if (read[count].passage.seq >= first_seq)
            bytes += read[count++].passage.size;
    }
    read_passages(disk, read, count);
    for (const struct passage_read *r = read; r < read + count; r++) {
        if (rc == 0 && r->code) {
            disk->unreadable = r->passage;
            rc = error_set(err, r->code, "the disk's metadata in segment %llu can't be read: %s",
                           (unsigned long long)r->passage.segment, error_text(r->code));
        }
        if (rc == 0)
            rc = apply(disk, &r->passage, slice_of(r->buf->data, r->passage.size), err);
        buf_unref(r->buf);
    }
    return rc;
}

int passages_apply(struct disk *disk, struct slice passages, uint64_t first_seq, passage_visit apply,
                   struct error *err)
{
    int rc = 0;

    while (passages.size > 0 && rc == 0)
        rc = apply_next_passages(disk, &passages, first_seq, apply, err);
    return rc;
}
