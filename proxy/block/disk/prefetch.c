/* proxy/block/disk/prefetch.c - reads the leaves, indexes or table pages of a map, several at once. */
#include <assert.h>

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

enum { READS_AT_ONCE = 48, RUN_BYTES_MAX = 2 * 1024 * 1024, READ_BYTES_AT_ONCE = 6 * 1024 * 1024 };

/* Passages that follow each other in a segment are read as one run. */
struct passage_read {
    struct passage run;
    struct slice passages; /* Encoded. */
    struct buf_part part;  /* Empty unless 'code' is 0. */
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

    /* A read costs a seek on each drive of a stripe. Only a single passage has the checksum that a fetch needs. */
    if (r->passages.size == PASSAGE_BYTES && passage_fetch(reads->disk, &r->run, &r->part) == 0)
        r->code = 0;
    else
        r->code = passage_read_unchecked(reads->disk, &r->run, &r->part.buf, NULL);
}

/* Unlike env_parallel(), a task group passes a cancellation on to the reads. */
WAITS static void read_passages(struct disk *disk, struct passage_read *read, uint32_t count)
{
    struct passage_reads reads = {.disk = disk, .next = read};
    struct sched *sched = disk->service->env->sched;
    struct task_group group;

    task_group_init(&group, sched);
    for (uint32_t i = 0; i < count; i++)
        if (i + 1 == count || task_spawn(sched, &group, "disk-index", read_next_passage, &reads))
            read_next_passage(&reads);
    (void)task_group_wait(&group, TASK_FOREVER); /* After a cancellation, the codes tell. */
    task_group_close(&group);
}

static bool extend_run(struct passage_read *read, const struct passage *next, struct slice encoded)
{
    uint32_t end = read->run.offset + read->run.size;

    if (read->passages.data + read->passages.size != encoded.data || next->segment != read->run.segment ||
        next->offset < end || next->offset >= end + NODE_UNIT ||
        read->run.size + next->size > RUN_BYTES_MAX - NODE_UNIT)
        return false;
    read->run.size = next->offset + next->size - read->run.offset;
    read->passages.size += encoded.size;
    return true;
}

WAITS static int apply_run(struct disk *disk, const struct passage_read *read, passage_visit apply, void *ctx,
                           struct error *err)
{
    int rc = read->code;

    assert(rc || read->part.buf);
    for (size_t at = 0; at < read->passages.size && rc == 0; at += PASSAGE_BYTES) {
        struct passage p;

        rc = passage_decode(slice_of(read->passages.data + at, PASSAGE_BYTES), &p);
        if (rc)
            break;
        const uint8_t *bytes = read->part.buf->data + read->part.offset + (p.offset - read->run.offset);
        rc = passage_check(&p, bytes, NULL);
        int failure = rc ? 0 : apply(disk, ctx, &p, slice_of(bytes, p.size), err);
        if (failure)
            return failure;
    }
    if (rc == 0)
        return 0;
    disk->unreadable = read->run;
    return error_set(err, rc, "the disk's metadata in segment %llu can't be read: %s",
                     (unsigned long long)read->run.segment, error_text(rc));
}

WAITS static int apply_next_passages(struct disk *disk, struct slice *io_passages, uint64_t first_seq,
                                     passage_visit apply, void *ctx, struct error *err)
{
    struct passage_read read[READS_AT_ONCE];
    uint32_t count = 0, bytes = 0;
    int rc = 0;

    while (io_passages->size > 0 && count < READS_AT_ONCE && bytes < READ_BYTES_AT_ONCE) {
        struct slice encoded = slice_of(io_passages->data, PASSAGE_BYTES);
        struct passage next;

        rc = passage_decode(encoded, &next);
        if (rc)
            return rc;
        *io_passages = slice_from(*io_passages, PASSAGE_BYTES);
        if (next.seq < first_seq || next.copied)
            continue;
        bytes += next.size;
        if (count == 0 || !extend_run(&read[count - 1], &next, encoded))
            read[count++] = (struct passage_read){.run = next, .passages = encoded, .code = -ECANCELED};
    }
    read_passages(disk, read, count);
    for (uint32_t i = 0; i < count; i++) {
        if (rc == 0)
            rc = apply_run(disk, &read[i], apply, ctx, err);
        buf_unref(read[i].part.buf);
    }
    return rc;
}

int passages_apply(struct disk *disk, struct slice passages, uint64_t first_seq, passage_visit apply,
                   void *ctx, struct error *err)
{
    int rc = 0;

    while (passages.size > 0 && rc == 0)
        rc = apply_next_passages(disk, &passages, first_seq, apply, ctx, err);
    return rc;
}
