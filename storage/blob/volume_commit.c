/* Group commit of a data file: one synced write at a time, which carries the adjacent records that came meanwhile.
 *
 * Each writer waits in the queue until its record is written or it is at the head; then it writes for those behind it. */
#include <assert.h>
#include <string.h>

#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "storage/blob/volume.h"

COUNTER(volume_commits, "Synced writes to volume files, each of one or more chunks.");

enum { COMMIT_BYTES_MAX = 8 * 1024 * 1024 };

/* On its writer's stack. */
struct volume_commit {
    struct volume_commit *next;
    const struct iovec *iov;
    int count;
    uint64_t position, end;
    struct flow flow;
    struct wait_group called; /* Done, or it is to write. */
    bool done;
    int rc;
};

/* Takes the head of the queue and what follows it in the file; returns the first that stays. */
static struct volume_commit *take_adjacent(struct volume *v, struct iovec iov[ENV_IOV_MAX], int *ret_count)
{
    struct volume_commit *c = v->commit_first;
    uint64_t begin = c->position, end = begin;
    int count = 0;

    for (; c && c->position == end && count + c->count <= ENV_IOV_MAX && end - begin < COMMIT_BYTES_MAX;
         c = c->next) {
        memcpy(iov + count, c->iov, (size_t)c->count * sizeof *iov);
        count += c->count;
        end = c->end;
    }
    *ret_count = count;
    return c;
}

/* The caller is at the head. */
WAITS static void write_for_all(struct volume *v, struct volume_commit *own)
{
    struct iovec iov[ENV_IOV_MAX];
    uint32_t taken = 0;
    int count;

    assert(v->commit_first == own);
    struct volume_commit *rest = take_adjacent(v, iov, &count);
    for (const struct volume_commit *c = own; c != rest; c = c->next)
        taken++;
    int rc = v->failed ? -E_DEVICE : file_write_sync(v->file, iov, count, own->position);
    counter_inc(volume_commits);
    if (rc && rc != -E_OVERLOAD && rc != -ECANCELED && rc != -ENOSPC)
        v->failed = true; /* Before the next one writes: a later sync could report success for these pages. */
    for (; taken > 0; taken--) {
        struct volume_commit *c = v->commit_first;

        v->commit_first = c->next;
        if (rc == 0)
            flow_share_write(v->file->env, own->flow, c->flow, c->end - c->position, c == own);
        c->done = true;
        c->rc = c != own && rc == -ECANCELED ? -E_OVERLOAD : rc;
        if (c != own)
            wait_group_done(&c->called);
    }
    if (v->commit_first)
        wait_group_done(&v->commit_first->called);
}

WAITS int volume_commit(struct volume *v, uint64_t position, const struct iovec *iov, int count)
{
    struct volume_commit own = {
        .iov = iov, .count = count, .position = position, .end = position, .flow = task_flow()};
    bool first = !v->commit_first;

    for (int i = 0; i < count; i++)
        own.end += iov[i].iov_len;
    *(first ? &v->commit_first : &v->commit_last->next) = &own;
    v->commit_last = &own;
    if (first) {
        (void)task_yield(); /* Calls that came together are written together. */
    } else {
        wait_group_add(&own.called, 1);
        wait_group_wait_shielded(&own.called); /* Another task may be writing its buffers. */
    }
    if (!own.done)
        write_for_all(v, &own);
    return own.rc;
}
