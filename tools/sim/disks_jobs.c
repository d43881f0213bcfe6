/* tools/sim/disks_jobs.c - what is done to disks as a whole, as jobs: one that failed, or whose process died, is taken up again by anybody
 * until it is done. */
#include "tools/sim/disks.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"

COUNTER(sim_disk_snapshots, "Simulator: snapshots of virtual disks.");
COUNTER(sim_disk_clones, "Simulator: clones of virtual disks.");
COUNTER(sim_disk_flattened, "Simulator: clones cut off their parents.");
COUNTER(sim_disk_reverts, "Simulator: virtual disks set back to a snapshot.");

static bool usable(const struct sim_disk *d)
{
    return d->there == THERE && !d->alone;
}

/* --- Carrying them out. --- */

static void disk_begins(struct disks *w, struct sim_disk *d, struct still *base)
{
    d->content = disks_content(w, base);
    d->there = THERE;
}

WAITS static int create(struct run *run, struct life *life, struct job *j, int64_t deadline, struct error *err)
{
    struct disks     *w = disks_of(run);
    struct sim_disk  *d = &w->disk[j->disk[0]];
    struct sim_still *s = j->kind == JOB_CLONE ? &w->still[j->still[0]] : NULL;
    struct disk_shape shape = { .size = j->size, .policy = d->policy };
    int               rc;

    if (s) {
        shape.parent = &w->disk[s->disk].id;
        shape.snapshot = &s->id;
    }
    rc = disk_create(life->disks, &d->id, &shape, deadline, err);
    if (rc)
        return rc;
    d->size_min = d->size_max = j->size;
    d->clone = s != NULL;
    d->home = life->node->id;
    disk_begins(w, d, s ? s->still : NULL);
    if (s)
        s->users--;
    counter_add(sim_disk_clones, s != NULL);
    return 0;
}

WAITS static int snapshot(struct run *run, struct life *life, struct job *j, int64_t deadline, struct error *err)
{
    struct disks *w = disks_of(run);
    struct disk_id disks[3], stills[3];
    int           rc;

    for (uint32_t i = 0; i < j->count; i++) {
        disks[i] = w->disk[j->disk[i]].id;
        stills[i] = w->still[j->still[i]].id;
    }
    rc = disk_snapshot(life->disks, disks, stills, j->count, deadline, err);
    if (rc)
        return rc;
    w->still[j->still[0]].moment->to = tick(w);
    for (uint32_t i = 0; i < j->count; i++) {
        struct sim_disk  *d = &w->disk[j->disk[i]];
        struct sim_still *s = &w->still[j->still[i]];

        s->size_max = d->size_max;
        s->there = THERE;
        d->jobs--;
    }
    counter_add(sim_disk_snapshots, j->count);
    return 0;
}

WAITS static int forget(struct run *run, struct life *life, struct job *j, int64_t deadline, struct error *err)
{
    struct disks     *w = disks_of(run);
    struct sim_still *s = &w->still[j->still[0]];
    int               rc = disk_snapshot_delete(life->disks, &w->disk[s->disk].id, &s->id, deadline, err);

    if (rc == 0)
        s->there = NOT_THERE;
    return rc;
}

/* No client has it open. */
static bool left(const struct run *run, const struct sim_disk *d)
{
    const struct disks *w = run->workload;

    for (const struct opening *o = w->openings; o; o = o->next)
        if (&w->disk[o->number] == d && o->disk && run->cluster.node[o->node].life && run->cluster.node[o->node].life->number == o->life)
            return false;
    return d->opens == 0;
}

static void all_fenced(struct disks *w, uint32_t disk)
{
    uint32_t now = tick(w);

    for (struct opening *o = w->openings; o; o = o->next)
        if (o->number == disk)
            content_fence(o->content, &o->writer, now);
}

WAITS static int delete_disk(struct run *run, struct life *life, struct job *j, int64_t deadline, struct error *err)
{
    struct disks    *w = disks_of(run);
    struct sim_disk *d = &w->disk[j->disk[0]];
    struct disk_info info;
    int              rc = disk_delete(life->disks, &d->id, deadline, err);

    if (rc)
        return rc;
    all_fenced(w, j->disk[0]);
    d->there = NOT_THERE;
    for (uint32_t i = 0; i < w->still_count; i++)
        if (w->still[i].disk == j->disk[0] && w->still[i].there == GOING)
            w->still[i].there = NOT_THERE;
    if (disk_info(life->disks, &d->id, deadline, &info, err) == 0)
        sim_fail(&run->cluster.sim, "disk %u is there after it was deleted", j->disk[0]);
    return 0;
}

WAITS static int revert(struct run *run, struct life *life, struct job *j, int64_t deadline, struct error *err)
{
    struct disks     *w = disks_of(run);
    struct sim_disk  *d = &w->disk[j->disk[0]];
    struct sim_still *s = &w->still[j->still[0]];
    int               rc = disk_revert(life->disks, &d->id, &s->id, deadline, err);

    if (rc)
        return rc;
    all_fenced(w, j->disk[0]);
    disk_begins(w, d, s->still);
    d->size_min = s->size_min;
    d->size_max = s->size_max;
    d->alone = false;
    s->users--;
    counter_inc(sim_disk_reverts);
    return 0;
}

WAITS static int resize(struct run *run, struct life *life, struct job *j, int64_t deadline, struct error *err)
{
    struct sim_disk *d = &disks_of(run)->disk[j->disk[0]];
    int              rc = disk_resize(life->disks, &d->id, j->size, deadline, err);

    if (rc)
        return rc;
    d->size_min = j->size;
    d->jobs--;
    return 0;
}

/* It may have to wait for snapshots: then it is over, too. */
WAITS static int flatten(struct run *run, struct life *life, struct job *j, int64_t deadline, struct error *err)
{
    struct sim_disk *d = &disks_of(run)->disk[j->disk[0]];
    int              rc = disk_flatten(life->disks, &d->id, deadline, err);

    if (rc && rc != -EBUSY)
        return rc;
    d->jobs--;
    counter_add(sim_disk_flattened, rc == 0);
    return 0;
}

/* Each attempt has a target of its own, so migrations also follow ones that were cut short. */
WAITS static int migrate(struct run *run, struct life *life, struct job *j, int64_t deadline, struct error *err)
{
    struct sim_disk      *d = &disks_of(run)->disk[j->disk[0]];
    struct disk_migration to = { .policy = (uint16_t)rng_below(run_rng(run), run->cluster.policies) };

    (void)deadline;
    to.compress = rng_below(run_rng(run), 2);
    int rc = disk_migrate(life->disks, &d->id, &to, err);
    d->jobs -= rc == 0;
    return rc;
}

static const struct {
    const char *name;
    WAITS int (*run)(struct run *run, struct life *life, struct job *job, int64_t deadline, struct error *err);
    bool        alone;
} kinds[] = {
    [JOB_CREATE] = { "create", create, false }, [JOB_CLONE] = { "clone", create, false }, [JOB_SNAPSHOT] = { "snapshot", snapshot, false },
    [JOB_FORGET] = { "forget", forget, false }, [JOB_DELETE] = { "delete", delete_disk, true }, [JOB_REVERT] = { "revert", revert, true },
    [JOB_RESIZE] = { "resize", resize, false }, [JOB_FLATTEN] = { "flatten", flatten, false }, [JOB_MIGRATE] = { "migrate", migrate, false },
};

WAITS static int job_run(struct run *run, struct life *life, struct job *j)
{
    struct disks *w = disks_of(run);
    struct error  err = { 0 };
    int           rc;

    if (kinds[j->kind].alone && !left(run, &w->disk[j->disk[0]]))
        return -EBUSY;
    j->running = true;
    rc = kinds[j->kind].run(run, life, j, disks_deadline(life), &err);
    j->running = false;
    j->done = rc == 0;
    w->refusal = rc ? err : (struct error) { 0 };
    sim_note(&run->cluster.sim, "  job %u node %u: %s disk %u still %u: %s %s (%u)", (uint32_t)(j - w->job), life->node->id,
             kinds[j->kind].name, j->disk[0], j->still[0], error_name(rc), rc ? err.text : "", w->now);
    if (rc == -E_CORRUPT || rc == -EINVAL || rc == -EEXIST)
        sim_fail(&run->cluster.sim, "%s of disk %u: %s", kinds[j->kind].name, j->disk[0], err.text);
    return rc;
}

/* --- Making them up. --- */

static struct job *job_new(struct disks *w, enum job_kind kind, uint32_t disk)
{
    struct job *j = &w->job[w->job_count++];

    *j = (struct job) { .kind = kind, .count = 1, .disk = { disk } };
    return j;
}

static int some_disk(struct run *run)
{
    struct disks *w = disks_of(run);
    uint32_t      from = (uint32_t)rng_below(run_rng(run), w->disk_count);

    for (uint32_t i = 0; i < w->disk_count; i++)
        if (usable(&w->disk[(from + i) % w->disk_count]))
            return (int)((from + i) % w->disk_count);
    return -1;
}

static int some_still(struct run *run)
{
    struct disks *w = disks_of(run);
    uint32_t      from = (uint32_t)rng_below(run_rng(run), w->still_count + 1);

    for (uint32_t i = 0; i < w->still_count; i++)
        if (w->still[(from + i) % w->still_count].there == THERE)
            return (int)((from + i) % w->still_count);
    return -1;
}

static uint64_t larger(struct run *run, uint64_t size)
{
    const struct disks  *w = disks_of(run);
    const struct region *last = &w->region[w->regions - 1];
    uint64_t             sectors = size / DISK_SECTOR, end = last->first + last->count;

    return (sectors + (end > sectors ? rng_below(run_rng(run), end - sectors + 1) : 0)) * DISK_SECTOR;
}

static struct job *new_disk(struct run *run, struct sim_still *s)
{
    struct disks    *w = disks_of(run);
    struct sim_disk *d = &w->disk[w->disk_count];
    struct job      *j = job_new(w, s ? JOB_CLONE : JOB_CREATE, w->disk_count++);

    *d = (struct sim_disk) { .id = disks_id(w), .there = BEING_MADE, .policy = (uint16_t)rng_below(run_rng(run), run->cluster.policies) };
    j->size = larger(run, s ? s->size_max : w->size);
    if (s) {
        j->still[0] = (uint32_t)(s - w->still);
        s->users++;
    }
    return j;
}

void job_create(struct run *run)
{
    new_disk(run, NULL);
}

/* Of one to three disks. */
static struct job *new_snapshot(struct run *run)
{
    struct disks  *w = disks_of(run);
    struct job    *j = job_new(w, JOB_SNAPSHOT, 0);
    struct moment *moment = calloc(1, sizeof *moment);
    uint32_t       wanted = 1 + (uint32_t)rng_below(run_rng(run), 3), from = (uint32_t)rng_below(run_rng(run), w->disk_count);

    assert(moment);
    *moment = (struct moment) { tick(w), MODEL_NEVER };
    j->count = 0;
    w->moments[w->moment_count++] = moment;
    for (uint32_t i = 0; i < w->disk_count && j->count < wanted; i++) {
        uint32_t          n = (from + i) % w->disk_count;
        struct sim_disk  *d = &w->disk[n];
        struct sim_still *s = &w->still[w->still_count];

        if (!usable(d))
            continue;
        *s = (struct sim_still) { .id = disks_id(w), .disk = n, .there = BEING_MADE, .moment = moment, .size_min = d->size_min,
                                  .still = still_new(d->content, moment) };
        d->jobs++;
        j->disk[j->count] = n;
        j->still[j->count++] = w->still_count++;
    }
    return j;
}

/* NULL: a job needs the disk, or one of its snapshots. */
struct job *job_delete(struct disks *w, uint32_t disk)
{
    struct sim_disk *d = &w->disk[disk];

    for (uint32_t i = 0; i < w->still_count; i++)
        if (w->still[i].disk == disk && (w->still[i].users || w->still[i].there == BEING_MADE || w->still[i].there == GOING))
            return NULL;
    if (d->jobs || !usable(d) || w->job_count == JOBS_MAX)
        return NULL;
    for (uint32_t i = 0; i < w->still_count; i++)
        if (w->still[i].disk == disk && w->still[i].there == THERE)
            w->still[i].there = GOING;
    d->alone = true;
    return job_new(w, JOB_DELETE, disk);
}

/* NULL: nothing to do now. */
static struct job *job_make(struct run *run)
{
    struct disks     *w = disks_of(run);
    int               disk = some_disk(run), still = some_still(run);
    struct sim_disk  *d = disk >= 0 ? &w->disk[disk] : NULL;
    struct sim_still *s = still >= 0 ? &w->still[still] : NULL;
    struct job       *j;

    if (w->job_count >= JOBS_MAX - DISKS_MAX || !d)   /* All are deleted in the end. */
        return NULL;
    if (run->scenario->migrates && d->jobs == 0 && rng_below(run_rng(run), 3) == 0) {
        d->jobs++;
        return job_new(w, JOB_MIGRATE, (uint32_t)disk);
    }
    switch (rng_below(run_rng(run), 13)) {
    case 12:
        if (!d->clone)
            return NULL;
        d->jobs++;
        return job_new(w, JOB_FLATTEN, (uint32_t)disk);
    case 0: case 1: case 2: case 3:
        return w->still_count + 3 <= STILLS_MAX ? new_snapshot(run) : NULL;
    case 4: case 5: case 6:
        return s && w->disk_count < DISKS_MAX ? new_disk(run, s) : NULL;
    case 7:
        if (!s || s->users)
            return NULL;
        s->there = GOING;
        j = job_new(w, JOB_FORGET, s->disk);
        j->still[0] = (uint32_t)still;
        return j;
    case 8:
        if (d->jobs)
            return NULL;
        d->jobs++;
        j = job_new(w, JOB_RESIZE, (uint32_t)disk);
        j->size = d->size_max = larger(run, d->size_max);
        return j;
    case 9: case 10:
        if (!s || !usable(&w->disk[s->disk]) || w->disk[s->disk].jobs)
            return NULL;
        s->users++;
        w->disk[s->disk].alone = true;
        j = job_new(w, JOB_REVERT, s->disk);
        j->still[0] = (uint32_t)still;
        return j;
    default:
        return disk >= 2 ? job_delete(w, (uint32_t)disk) : NULL;   /* Two stay. */
    }
}

WAITS void jobs_step(struct run *run, struct life *life)
{
    struct disks *w = disks_of(run);
    struct job   *j;

    for (uint32_t i = 0; i < w->job_count; i++)
        if (!w->job[i].done && !w->job[i].running && rng_chance(run_rng(run), 1, 2)) {
            (void)job_run(run, life, &w->job[i]);
            return;
        }
    j = job_make(run);
    if (j)
        (void)job_run(run, life, j);
}

WAITS void jobs_snapshot(struct run *run, struct life *life)
{
    struct disks *w = disks_of(run);

    if (w->still_count + 3 <= STILLS_MAX && w->job_count < JOBS_MAX - DISKS_MAX)
        (void)job_run(run, life, new_snapshot(run));
}

/* --- Until all are done. --- */

struct leaving {
    struct run        *run;
    struct life       *life;
    struct wait_group *wg;
    bool               all;
};

WAITS static void leave_task(void *arg)
{
    struct leaving l = *(struct leaving *)arg;
    struct disks  *w = disks_of(l.run);

    free(arg);
    for (uint32_t i = 0; i < w->disk_count; i++)
        if (l.all || w->disk[i].alone)
            opening_leave(l.life, &w->disk[i]);
    wait_group_done(l.wg);
}

WAITS void disks_leave(struct run *run, bool all)
{
    struct wait_group wg = { 0 };

    for (uint32_t i = 1; i <= run->scenario->options.nodes; i++) {
        struct life    *life = run->cluster.node[i].life;
        struct leaving *l = life && life->up ? malloc(sizeof *l) : NULL;

        if (!l)
            continue;
        *l = (struct leaving) { run, life, &wg, all };
        wait_group_add(&wg, 1);
        if (env_spawn(&life->env.env, "leave", leave_task, l)) {
            wait_group_done(&wg);
            free(l);
        }
    }
    wait_group_wait_shielded(&wg);
}

WAITS int jobs_finish(struct run *run, struct life *life)
{
    struct disks *w = disks_of(run);
    int           rc = 0;

    disks_leave(run, false);
    for (uint32_t i = 0; i < w->job_count && rc == 0; i++)
        if (!w->job[i].done)
            rc = job_run(run, life, &w->job[i]);
    return rc;
}
