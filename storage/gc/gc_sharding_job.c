/* See gc_sharding_job.h. */
#include "storage/gc/gc_sharding_job.h"

#include "base/counter.h"
#include "base/progress.h"
#include "base/record.h"
#include "base/uuid.h"
#include "proto/object.pb-c.h"
#include "storage/row/row_store_private.h"

COUNTER(gc_pieces_begun, "Attempts to split or merge a piece that have begun.");
COUNTER(gc_pieces_ended, "Of these, the attempts that have ended.");

/* From this drive's copy of the configuration, because a job may stall for lack of a quorum.
 * NULL: it is unreadable, or the shard is no container's. */
WAITS static const Rs__ContainerConfig *read_container(const struct sharding_job *job, struct arena *arena)
{
    struct row_found found;

    if (row_store_read(job->device->rows, job->piece, SLICE_NONE, ROW_META, (struct ballot){0}, true, arena,
                       &found))
        return NULL;
    const Rs__RowValue *value = row_unpack(&rs__row_value__descriptor, found.head.meta, arena);
    const Rs__ContainerConfig *config =
        value ? row_unpack(&rs__container_config__descriptor, pb_slice(value->meta), arena) : NULL;
    return config && config->account.len && config->name.len ? config : NULL;
}

static void begin_attempt(const struct sharding_job *job)
{
    char id[UUID_TEXT_MAX];

    uuid_text(job->piece, id);
    progress_begin(job->env, "sharding", "shard %s on drive %u", id, job->device->id);
}

void sharding_job_drop(const struct sharding_job *job)
{
    begin_attempt(job);
    progress_end(0, NULL, 0);
}

WAITS void sharding_job_begin(const struct sharding_job *job)
{
    struct arena arena;

    counter_inc(gc_pieces_begun);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ContainerConfig *container = read_container(job, &arena);
    begin_attempt(job);
    progress_describe(job->merge ? "merge" : "split", container ? pb_slice(container->account) : SLICE(""),
                      container ? pb_slice(container->name) : SLICE(""), job->rows);
    arena_done(&arena);
}

static const char *explain(int rc)
{
    switch (rc) {
    case -E_LIMIT:
        return "the bucket has as many shards as it can have";
    case -E_STALE:
        return "another split or merge of the bucket runs, or its settings keep changing";
    case -EAGAIN:
        return "a replica has not dropped the rows of the last split";
    case -E_UNAVAILABLE:
        return "too few replicas answer in time";
    case -E_OVERLOAD:
        return "clients write faster than the rows are copied";
    case -ETIMEDOUT:
        return "the last changes could not be copied in time";
    case -EEXIST:
        return "another replica gave the attempt up, because it took too long";
    default:
        return error_text(rc);
    }
}

/* Nobody suffers from a merge that waits, so replicas that are away are left to the checks of machines. */
static bool is_failure(const struct sharding_job *job, int rc)
{
    if (rc == 0 || rc == -ECANCELED || rc == -E_CLOSED || rc == -E_GONE)
        return false;
    if (rc == -EAGAIN || rc == -E_STALE || rc == -E_LIMIT)
        return job->overdue;
    return !job->merge || rc != -E_UNAVAILABLE;
}

void sharding_job_end(const struct sharding_job *job, int rc)
{
    struct error err = {0};

    if (is_failure(job, rc)) /* progress_end() would take -EAGAIN for a wait that is in order. */
        error_set(&err, rc == -EAGAIN ? -EBUSY : rc, "%s", explain(rc));
    progress_end(err.code, &err, PROGRESS_RETRY_S + job->pause_s);
    counter_inc(gc_pieces_ended);
}
