/* admin/health/probes.c - see probes.h. */
#include "admin/health/probes.h"

#include <stdio.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/record.h"
#include "admin/services.h"
#include "cluster/drives/drives.h"
#include "storage/device/mutant.h"

COUNTER(health_probes, "Probes of storage policies and of the control store that this proxy completed.");
COUNTER(health_probes_failed, "Of these, probes that failed.");

enum {
    TICK_MS = 1000,
    EVERY_MS = 5000,
    CONTROL_EVERY_MS = 10000, /* Each takes two revisions of the store's history. */
    TIMEOUT_MS = 5000,
    FAILING_MS = 12000,
    STOP_MS = 500, /* A probe in flight has so long to clean up. */
    PROBE_BYTES = 4096,
    CONTROL = POLICIES_MAX /* Its place, behind the policies. */
};

struct probe {
    struct cloud *cloud;
    uint32_t place; /* The index of its policy, or CONTROL. */
    struct task *task;
    bool running;
    int64_t due;
    int64_t unproven_since; /* Start of the first attempt since the last success; 0: there is none. */
    const char *step;       /* Of the attempt at hand. */
    char cause[ERROR_TEXT_MAX];
};

struct probes {
    struct probe probe[PROBES_MAX];
    struct periodic ticker;
    struct wait_group tasks;
    bool stopping;
};

/* --- A policy. --- */

struct attempt {
    struct cloud *cloud;
    struct probe *probe;
    struct policy policy;
    struct shard shard;
    struct slice name;
    struct buf *bytes;
    struct arena arena;
    int64_t deadline;
    struct error *err;
};

WAITS static int write_blob(struct attempt *a, struct blob_writer **ret_writer, Rs__Extent **ret_extent)
{
    Rs__Extent **extents = NULL;
    size_t count = 0;

    a->probe->step = "writing data";
    int rc =
        blob_writer_new(a->cloud->blobs, &a->policy, &a->shard, a->name, a->deadline, ret_writer, a->err);
    if (rc)
        return rc;
    blob_writer_probe(*ret_writer);
    rc = blob_write(*ret_writer, a->bytes, 0, PROBE_BYTES, a->err);
    if (rc == 0)
        rc = blob_writer_finish(*ret_writer, &a->arena, &extents, &count, a->err);
    if (rc == 0)
        *ret_extent = extents[0];
    return rc;
}

WAITS static int write_row(struct attempt *a, const char *step, struct slice data)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;

    a->probe->step = step;
    value.data = pb_data(data);
    value.tombstone = data.size == 0;
    return row_write(a->cloud->rows, &a->shard, a->name, &value, a->deadline, NULL, NULL, a->err);
}

/* Empty 'data': the row must be gone. */
WAITS static int expect_row(struct attempt *a, struct slice data)
{
    struct row_state row;

    a->probe->step = "reading metadata";
    int rc = row_read(a->cloud->rows, &a->shard, a->name, ROW_FULL, a->deadline, &a->arena, &row, a->err);
    if (rc)
        return rc;
    if (row.exists ? !slice_equal(pb_slice(row.value->data), data) : data.size > 0)
        return error_set(a->err, -E_CORRUPT, "an acknowledged write was undone");
    return 0;
}

WAITS static int expect_blob(struct attempt *a, Rs__Extent *extent)
{
    struct blob_reader *reader = NULL;
    struct buf_part part;
    uint32_t at = 0;

    a->probe->step = "reading data";
    int rc = blob_reader_new(a->cloud->blobs, &extent, 1, 0, PROBE_BYTES, a->deadline, &reader, a->err);
    while (rc == 0 && (rc = blob_read(reader, &part, a->err)) == 0 && part.size > 0) {
        if (part.size > PROBE_BYTES - at ||
            memcmp(part.buf->data + part.offset, a->bytes->data + at, part.size) != 0)
            rc = -E_CORRUPT;
        at += part.size;
        buf_unref(part.buf);
    }
    blob_reader_free(reader);
    return rc == 0 && at != PROBE_BYTES ? -E_CORRUPT : rc;
}

WAITS static int write_read_delete(struct attempt *a)
{
    struct blob_writer *writer = NULL;
    Rs__Extent *extent = NULL;
    int rc = write_blob(a, &writer, &extent);

    blob_writer_free(writer);
    if (rc)
        return rc;
    struct slice packed = record_pack(&a->arena, &extent->base);
    rc = packed.data ? write_row(a, "writing metadata", packed) : -ENOMEM;
    if (rc == 0)
        rc = expect_row(a, packed);
    if (rc == 0)
        rc = expect_blob(a, extent);
    if (rc == 0)
        rc = write_row(a, "deleting metadata", SLICE_NONE);
    if (rc == 0)
        rc = expect_row(a, SLICE_NONE);
    /* This fails whenever a drive is away, which a client's DELETE does not. What stays is an orphan. */
    (void)blob_delete(a->cloud->blobs, extent, env_now(a->cloud->env) + TICK_MS * NS_PER_MS, NULL);
    return rc;
}

WAITS static int probe_policy(struct cloud *cloud, struct probe *probe, struct error *err)
{
    uint8_t name[] = "\0?probe....";
    struct attempt a = {.cloud = cloud,
                        .probe = probe,
                        .policy = cloud->plan->policies[probe->place],
                        .name = slice_of(name, sizeof name - 1),
                        .deadline = env_now(cloud->env) + TIMEOUT_MS * NS_PER_MS,
                        .err = err};
    const struct ring *index = cloud_index_ring(cloud, policy_row_replicas(&a.policy));

    probe->step = "preparing";
    if (!index)
        return error_set(err, -E_UNAVAILABLE, "its index ring is not known");
    a.bytes = buf_new(PROBE_BYTES);
    if (!a.bytes)
        return -ENOMEM;
    env_random(cloud->env, a.bytes->data, PROBE_BYTES);
    /* During a reload a node has two processes, which differ in this id. */
    put_u32be(name + a.name.size - 4, cloud->env->node_id);
    memcpy(a.shard.id, QUORUM_PROBE_SHARD.data, QUORUM_PROBE_SHARD.size);
    put_u32be(a.shard.id + QUORUM_PROBE_SHARD.size, cloud->plan->node_id);
    put_u16be(a.shard.id + QUORUM_PROBE_SHARD.size + 4, a.policy.index);
    struct ring *held = ring_ref((struct ring *)index);
    a.shard.ring = held;
    arena_init(&a.arena, ARENA_LIMIT_DEFAULT);
    int rc = write_read_delete(&a);
    arena_done(&a.arena);
    ring_unref(held);
    buf_unref(a.bytes);
    return rc;
}

/* --- The control store. --- */

WAITS static int probe_control(struct cloud *cloud, struct probe *probe, struct error *err)
{
    char key[32], value[24];
    struct control_entry entry;
    struct arena arena;

    snprintf(key, sizeof key, "probe/%u", cloud->env->node_id);
    snprintf(value, sizeof value, "%llx", (unsigned long long)env_random64(cloud->env));
    probe->step = "writing";
    int rc = control_put(cloud->control, slice_str(key), slice_str(value), NULL);
    if (rc)
        return rc;
    probe->step = "reading";
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = control_get(cloud->control, slice_str(key), &arena, &entry);
    if (rc == -ENOENT || (rc == 0 && !slice_equal(entry.value, slice_str(value))))
        rc = error_set(err, -E_CORRUPT, "an acknowledged write was undone");
    arena_done(&arena);
    if (rc)
        return rc;
    probe->step = "deleting";
    return control_delete(cloud->control, slice_str(key), NULL);
}

/* --- Tasks. --- */

static void subject_of(const struct probe *probe, struct probe_failure *failure)
{
    if (probe->place == CONTROL)
        snprintf(failure->subject, sizeof failure->subject, "the control store");
    else
        snprintf(failure->subject, sizeof failure->subject, "policy %s",
                 probe->cloud->plan->policies[probe->place].name);
}

static void note_failure(struct probe *probe, int code, const struct error *err)
{
    bool first = !probe->cause[0];
    struct probe_failure failure;

    counter_inc(health_probes_failed);
    snprintf(probe->cause, sizeof probe->cause, "%s: %.200s", probe->step,
             err->code == code && err->text[0] ? err->text : error_text(code));
    subject_of(probe, &failure);
    if (first)
        log_info("probe.failed", "of=\"%s\" why=\"%s\"", failure.subject, probe->cause);
}

WAITS static void probe_task(void *arg)
{
    struct probe *probe = arg;
    struct cloud *cloud = probe->cloud;
    struct probes *probes = cloud->services->probes;
    bool control = probe->place == CONTROL;
    struct error err = {0};
    int rc = -ECANCELED;

    probe->task = task_self();
    if (!probe->unproven_since)
        probe->unproven_since = env_now(cloud->env);
    if (!probes->stopping)
        rc = control ? probe_control(cloud, probe, &err) : probe_policy(cloud, probe, &err);
    counter_inc(health_probes);
    if (rc == 0 && !(mutant(MUTANT_PROBE_STICKS) && probe->cause[0])) {
        probe->unproven_since = 0;
        probe->cause[0] = 0;
        probe->due = env_now(cloud->env) + (control ? CONTROL_EVERY_MS : EVERY_MS) * NS_PER_MS;
    } else if (!probes->stopping) {
        note_failure(probe, rc, &err);
        probe->due = env_now(cloud->env) + TICK_MS * NS_PER_MS;
    }
    probe->task = NULL;
    probe->running = false;
    wait_group_done(&probes->tasks);
}

/* Each in a task of its own, so that one that hangs delays no other. */
static void start_if_due(struct cloud *cloud, struct probe *probe)
{
    if (probe->running || env_now(cloud->env) < probe->due)
        return;
    probe->step = "starting";
    probe->running = env_spawn(cloud->env, "probe", probe_task, probe) == 0;
    wait_group_add(&cloud->services->probes->tasks, probe->running);
}

static int tick(void *arg)
{
    struct cloud *cloud = arg;
    struct probes *probes = cloud->services->probes;

    if (!cloud->ready || !cloud_heard_all(cloud))
        return 0;
    for (uint32_t i = 0; i < cloud->plan->policy_count; i++) {
        if (cloud->plan->policies[i].successor) /* It takes no writes. */
            probes->probe[i].unproven_since = 0;
        else
            start_if_due(cloud, &probes->probe[i]);
    }
    start_if_due(cloud, &probes->probe[CONTROL]);
    return 0;
}

int probes_start(struct cloud *cloud)
{
    if (!cloud->plan->proxy)
        return 0;
    struct probes *probes = cloud->services->probes = cloud_alloc(cloud, sizeof *probes);
    if (!probes)
        return -ENOMEM;
    for (uint32_t i = 0; i < PROBES_MAX; i++)
        probes->probe[i] = (struct probe){.cloud = cloud, .place = i};
    return cloud_job(cloud, &probes->ticker, "probes", tick, cloud, TICK_MS, RUN_UNTIL_STOP);
}

void probes_stop(struct cloud *cloud)
{
    struct probes *probes = cloud->services->probes;

    if (!probes)
        return;
    probes->stopping = true;
    periodic_stop(&probes->ticker);
    (void)wait_group_wait(&probes->tasks, env_now(cloud->env) + STOP_MS * NS_PER_MS);
    for (int i = 0; i < PROBES_MAX; i++)
        if (probes->probe[i].task)
            task_cancel(probes->probe[i].task);
    wait_group_wait_shielded(&probes->tasks);
}

uint32_t probes_failing(const struct cloud *cloud, struct probe_failure ret[PROBES_MAX])
{
    const struct probes *probes = cloud->services->probes;
    uint32_t count = 0;

    for (uint32_t i = 0; probes && i < PROBES_MAX; i++) {
        const struct probe *probe = &probes->probe[i];
        int64_t ns = probe->unproven_since ? env_now(cloud->env) - probe->unproven_since : 0;

        if (ns < FAILING_MS * NS_PER_MS || probes->stopping)
            continue;
        struct probe_failure *failure = &ret[count++];
        subject_of(probe, failure);
        failure->seconds = (uint32_t)(ns / NS_PER_S);
        if (probe->cause[0])
            memcpy(failure->cause, probe->cause, sizeof failure->cause);
        else
            snprintf(failure->cause, sizeof failure->cause, "%s: no answer", probe->step);
    }
    return count;
}
