/* tools/sim/disks_year.c - see disks_year.h. */
#include "tools/sim/disks_year.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "tools/sim/disks.h"
#include "tools/sim/disks_space.h"
#include "tools/sim/meter.h"

enum {
    BLOCKS = 512,
    WRITE_BLOCKS_MAX = 8,
    WRITES_A_DAY = 4,
    SEGMENT_BLOCKS_MAX = 64,
    DAILY = 3, /* Snapshots that are kept. */
    WEEK = 7,
    MONTH = 30,
    FULL_FROM_DAY = MONTH, /* The clone and all snapshots need the most then. */
    FULL_PERCENT = 80,
    IDLE_MS = 200,
    RETRY_MS = 200,
    TASK_S = 120,   /* A task that fails for so long never succeeds. */
    GARBAGE_S = 40, /* Garbage collection has found what killed processes left. */
    ANSWER_S = 10,
    THIN_BLOCKS = 64 * 1024
};

enum view_role {
    VOLUME,
    CLONE,
    ORIGIN /* The clone's deleted snapshot. */,
    BASE,
    FIRST_DAILY,
    VIEWS = FIRST_DAILY + DAILY
};

struct year_view {
    struct space_user user;
    bool exists;
    uint32_t version[BLOCKS];
};

struct year {
    struct year_view view[VIEWS];
    uint32_t day, task; /* The next to be done. */
    uint16_t policy;
    uint64_t seed;
    uint64_t data_capacity; /* Of each drive; 0: it has room to spare. */
    int64_t task_began;
    bool busy;
    uint32_t node, life; /* That has the volume open. */
    struct disk *open;
};

static struct disk_id id_of(uint32_t number)
{
    struct disk_id id = {{0}};

    put_u64be(id.bytes, number * UINT64_C(0x9E3779B97F4A7C15));
    put_u32be(id.bytes + 12, number);
    return id;
}

/* --- Blocks. --- */

static void block_fill(uint8_t *to, uint32_t block, uint32_t version)
{
    memset(to, (int)version, DISK_BLOCK);
    put_u32le(to, block);
    put_u32le(to + 4, version);
}

WAITS static int write_blocks(struct disk *disk, uint32_t first, uint32_t count, uint32_t version)
{
    struct buf_part part = {buf_new((size_t)count * DISK_BLOCK), 0, count * DISK_BLOCK};

    assert(part.buf);
    for (uint32_t i = 0; i < count; i++)
        block_fill(part.buf->data + (size_t)i * DISK_BLOCK, first + i, version);
    meter_count_guest_write(0, part.size);
    int rc = disk_write(disk, (uint64_t)first * DISK_BLOCK, &part, 1, NULL);
    buf_unref(part.buf);
    return rc;
}

/* A repeated task draws the same numbers, and so writes the same bytes. */
WAITS static int overwrite(struct year *y, struct disk *disk, struct year_view *view, uint32_t writes)
{
    uint32_t version = y->day * 256 + y->task + 2;
    struct rng rng;
    int rc = 0;

    rng_init(&rng, y->seed, version);
    for (uint32_t i = 0; i < writes && rc == 0; i++) {
        uint32_t count = 1 + (uint32_t)rng_below(&rng, WRITE_BLOCKS_MAX);
        uint32_t first = (uint32_t)rng_below(&rng, BLOCKS - count + 1);

        for (uint32_t block = first; block < first + count; block++)
            view->version[block] = version;
        rc = write_blocks(disk, first, count, version);
    }
    return rc;
}

WAITS static int compare(struct run *run, struct disk *disk, const uint32_t *version, uint32_t first,
                         uint32_t end)
{
    uint8_t expected[DISK_BLOCK];
    struct buf_part *parts;
    struct arena arena;
    uint32_t count = 0, block = first;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = disk_read(disk, (uint64_t)first * DISK_BLOCK, (end - first) * DISK_BLOCK, &arena, &parts, &count,
                       NULL);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        for (uint32_t at = 0; at < parts[i].size; at += DISK_BLOCK, block++) {
            block_fill(expected, block, version[block]);
            if (memcmp(expected, parts[i].buf->data + parts[i].offset + at, DISK_BLOCK) != 0)
                sim_fail(&run->cluster.sim, "block %u is not version %u", block, version[block]);
        }
        buf_unref(parts[i].buf);
    }
    arena_done(&arena);
    if (rc == -E_CORRUPT)
        sim_fail(&run->cluster.sim, "a block that is needed is damaged");
    return rc;
}

WAITS static int compare_view(struct run *run, struct life *life, const struct year_view *view)
{
    const struct space_user *u = &view->user;
    struct disk *disk;

    if (!view->exists || u->deleted)
        return 0;
    int rc = disk_open(life->disks, &u->disk, u->is_snapshot ? &u->snapshot : NULL, DISK_READ_ONLY,
                       disks_deadline(life), &disk, NULL);
    if (rc)
        return rc;
    rc = compare(run, disk, view->version, 0, BLOCKS);
    disk_close(disk);
    return rc;
}

WAITS static int excess(struct run *run, struct life *life, uint32_t percent)
{
    const struct year *y = run->workload;
    struct space_user users[VIEWS];
    uint32_t count = 0;

    for (uint32_t i = 0; i < VIEWS; i++)
        if (y->view[i].exists)
            users[count++] = y->view[i].user;
    return disks_space_excess(run, life, users, count, percent);
}

/* --- The tasks of a day. Each may be repeated. --- */

WAITS static int forget(struct life *life, struct year_view *view)
{
    if (!view->exists)
        return 0;
    view->user.deleted = true;
    return disk_snapshot_delete(life->disks, &view->user.disk, &view->user.snapshot, disks_deadline(life),
                                NULL);
}

WAITS static int snapshot(struct year *y, struct life *life, enum view_role role)
{
    struct year_view *view = &y->view[role];

    *view = y->view[VOLUME];
    view->user.snapshot = id_of(y->day * VIEWS + role + 2);
    view->user.is_snapshot = true;
    return disk_snapshot(life->disks, &view->user.disk, &view->user.snapshot, 1, disks_deadline(life), NULL);
}

WAITS static int clone(struct year *y, struct life *life)
{
    const struct year_view *origin = &y->view[ORIGIN];
    struct year_view *view = &y->view[CLONE];
    struct disk_shape shape = {.size = (uint64_t)BLOCKS * DISK_BLOCK,
                               .policy = y->policy,
                               .parent = &origin->user.disk,
                               .snapshot = &origin->user.snapshot};

    *view = *origin;
    view->user = (struct space_user){.disk = id_of(y->day * VIEWS + CLONE + 2)};
    return disk_create(life->disks, &view->user.disk, &shape, disks_deadline(life), NULL);
}

WAITS static int write_clone(struct year *y, struct life *life)
{
    struct disk *disk;
    int rc = disk_open(life->disks, &y->view[CLONE].user.disk, NULL, 0, disks_deadline(life), &disk, NULL);

    if (rc)
        return rc;
    rc = overwrite(y, disk, &y->view[CLONE], 3 * WRITES_A_DAY);
    disk_close(disk);
    return rc;
}

WAITS static int check_busy_bound(struct run *run, struct life *life)
{
    struct sim *sim = &run->cluster.sim;
    struct year *y = run->workload;

    if (y->view[CLONE].exists)
        (void)disks_space_maintain(run, life, &y->view[CLONE].user.disk);
    int rc = excess(run, life, 150);
    if (rc > 0 && sim->now > y->task_began + GARBAGE_S * NS_PER_S)
        sim_fail(sim, "on day %u, %d blocks are stored beyond 1.5 times the needed ones", y->day, rc);
    return rc;
}

/* The journals of so small a drive are larger than its data, so they do not count. */
static void fit_drives(struct run *run)
{
    const struct year *y = run->workload;

    for (uint32_t i = 1; i <= run->scenario->options.nodes && y->data_capacity; i++) {
        struct drive *drive = run->cluster.node[i].disk;
        uint64_t reserve = run->scenario->options.disk_bytes / 64 * 9 / 8;

        drive_set_capacity(drive,
                           drive_used(drive) - drive_used_by(drive, "volumes/") + reserve + y->data_capacity);
    }
}

static void shrink_drives(struct run *run)
{
    struct year *y = run->workload;
    uint64_t used = 0;

    assert(run->scenario->options.nodes > 0);
    for (uint32_t i = 1; i <= run->scenario->options.nodes; i++)
        used += drive_used_by(run->cluster.node[i].disk, "volumes/");
    y->data_capacity = used / run->scenario->options.nodes * 100 / FULL_PERCENT;
    fit_drives(run);
}

enum year_task {
    OVERWRITE,
    FORGET_DAILY,
    TAKE_DAILY,
    FORGET_BASE,
    TAKE_BASE,
    WRITE_CLONE,
    DELETE_CLONE,
    TAKE_ORIGIN,
    MAKE_CLONE,
    FORGET_ORIGIN,
    COMPARE,
    CHECK_BOUND,
    TASKS
};

WAITS static int monthly_task(struct year *y, struct life *life)
{
    switch (y->task) {
    case DELETE_CLONE:
        return y->view[CLONE].exists
                   ? disk_delete(life->disks, &y->view[CLONE].user.disk, disks_deadline(life), NULL)
                   : 0;
    case TAKE_ORIGIN:
        return snapshot(y, life, ORIGIN);
    case MAKE_CLONE:
        return clone(y, life);
    default:
        return forget(life, &y->view[ORIGIN]);
    }
}

WAITS static int task_run(struct run *run, struct life *life)
{
    struct year *y = run->workload;
    bool weekly = y->day % WEEK == 0;

    switch (y->task) {
    case OVERWRITE:
        return overwrite(y, y->open, &y->view[VOLUME], WRITES_A_DAY);
    case FORGET_DAILY:
        return forget(life, &y->view[FIRST_DAILY + y->day % DAILY]);
    case TAKE_DAILY:
        return snapshot(y, life, FIRST_DAILY + y->day % DAILY);
    case FORGET_BASE:
        return weekly ? forget(life, &y->view[BASE]) : 0;
    case TAKE_BASE:
        return weekly ? snapshot(y, life, BASE) : 0;
    case WRITE_CLONE:
        return weekly && y->view[CLONE].exists ? write_clone(y, life) : 0;
    case COMPARE:
        return weekly ? compare_view(run, life, &y->view[y->day / WEEK % VIEWS]) : 0;
    case CHECK_BOUND:
        return y->day % MONTH == MONTH - 1 ? check_busy_bound(run, life) : 0;
    default:
        return y->day % MONTH == 0 ? monthly_task(y, life) : 0;
    }
}

/* --- Days. --- */

static bool is_home(const struct year *y, const struct life *life)
{
    return life && life->node->id == y->node && life->number == y->life;
}

WAITS static int open_here(struct year *y, struct life *life)
{
    if (!is_home(y, life))
        y->open = NULL; /* It went with its process. */
    y->node = life->node->id;
    y->life = life->number;
    if (y->open)
        return 0;
    return disk_open(life->disks, &y->view[VOLUME].user.disk, NULL, 0, disks_deadline(life), &y->open, NULL);
}

/* Returns whether the day has ended. */
WAITS static bool day_run(struct run *run, struct life *life)
{
    struct sim *sim = &run->cluster.sim;
    struct year *y = run->workload;
    int rc = open_here(y, life);

    for (; rc == 0 && y->task < TASKS; y->task++, y->task_began = sim->now)
        if ((rc = task_run(run, life)) != 0)
            break;
    if (rc) {
        sim_note(sim, "  day %u task %u on node %u: %s", y->day, y->task, y->node,
                 rc < 0 ? error_name(rc) : "not yet");
        if (sim->now > y->task_began + TASK_S * NS_PER_S)
            sim_fail(sim, "liveness: task %u of day %u keeps failing with %s", y->task, y->day,
                     error_name(rc));
        if (rc == -E_FENCED)
            y->open = disk_close(y->open);
        task_sleep(RETRY_MS * NS_PER_MS);
        return false;
    }
    y->task = 0;
    run->ok++;
    if (++y->day == FULL_FROM_DAY)
        shrink_drives(run);
    return true;
}

void disks_year_step(struct run *run, struct life *life, uint32_t client)
{
    struct year *y = run->workload;

    (void)client;
    run->steps_left++; /* Only a whole day counts. */
    if (y->busy || (!is_home(y, life) && is_home(y, run->cluster.node[y->node].life))) {
        task_sleep(IDLE_MS * NS_PER_MS);
        return;
    }
    y->busy = true;
    run->steps_left -= day_run(run, life);
    y->busy = false;
}

void disks_year_faults(struct run *run)
{
    struct sim *sim = &run->cluster.sim;
    struct year *y = run->workload;

    while (!sim_failed(sim) && run->steps_left > 0) {
        uint32_t day = y->day + 1 + (uint32_t)rng_below(&sim->rng, 2 * MONTH);
        uint32_t node = 1 + (uint32_t)rng_below(&sim->rng, run->scenario->options.nodes);

        while (!sim_failed(sim) && run->steps_left > 0 && y->day < day) {
            sim_run_until(sim, sim->now + (int64_t)rng_below(&sim->rng, 50 * NS_PER_MS));
            fit_drives(run);
            if (sim->now > y->task_began + 2 * NS_PER_S * TASK_S)
                sim_fail(sim, "liveness: task %u of day %u gets no answer", y->task, y->day);
        }
        if (rng_chance(&sim->rng, 1, 2))
            node = y->node;
        cluster_kill(&run->cluster, node, rng_chance(&sim->rng, 1, 2));
        run->kills++;
        sim_run_until(sim, sim->now + (int64_t)rng_below(&sim->rng, 2 * NS_PER_S));
        cluster_start(&run->cluster, node);
    }
}

int disks_year_prepare(struct run *run, struct life *life)
{
    struct year *y = run_workload(run, sizeof *y);
    struct year_view *volume = &y->view[VOLUME];

    if (!volume->exists) {
        y->seed = rng_u32(run_rng(run));
        y->policy = (uint16_t)rng_below(run_rng(run), run->cluster.policies);
        *volume = (struct year_view){.user.disk = id_of(1), .exists = true};
    }
    struct disk_shape shape = {.size = (uint64_t)BLOCKS * DISK_BLOCK, .policy = y->policy};
    int rc = disk_create(life->disks, &volume->user.disk, &shape, disks_deadline(life), NULL);
    if (rc == 0)
        rc = open_here(y, life);
    /* As on real drives, a segment is smaller than the reserve. */
    for (uint32_t first = 0; first < BLOCKS && rc == 0; first += SEGMENT_BLOCKS_MAX)
        rc = write_blocks(y->open, first, SEGMENT_BLOCKS_MAX, 1);
    for (uint32_t block = 0; block < BLOCKS; block++)
        volume->version[block] = 1;
    y->task_began = run->cluster.sim.now;
    return rc;
}

/* --- After the year. --- */

/* The volume is taken over and closed, so that it counts as detached. */
int disks_year_verify(struct run *run, struct life *life, uint32_t key)
{
    struct year *y = run->workload;
    int rc = open_here(y, life);

    (void)key;
    y->open = disk_close(y->open);
    for (uint32_t i = 0; i < VIEWS && rc == 0; i++)
        rc = compare_view(run, life, &y->view[i]);
    return rc;
}

struct answer_watch {
    struct sim *sim;
    int64_t asked_at;
};

WAITS static void watch_answers(void *arg)
{
    const struct answer_watch *w = arg;

    while (task_sleep(NS_PER_S) == 0)
        if (w->sim->now > w->asked_at + ANSWER_S * NS_PER_S)
            sim_fail(w->sim, "on full drives, a request has no answer after %d s", ANSWER_S);
}

static void expect(struct answer_watch *w, const char *what, int rc, int wanted)
{
    if (rc != wanted)
        sim_fail(w->sim, "on full drives, %s ends with %s", what, error_name(rc));
    w->asked_at = w->sim->now;
}

WAITS static void fill_and_discard(struct run *run, struct life *life, struct answer_watch *w,
                                   uint32_t *version)
{
    struct disk_shape shape = {.size = (uint64_t)THIN_BLOCKS * DISK_BLOCK,
                               .policy = ((struct year *)run->workload)->policy};
    uint32_t count = 1U << rng_below(run_rng(run), 7), end = 0;
    struct disk_id id = id_of(UINT32_MAX);
    struct disk *disk = NULL;
    int rc = disk_create(life->disks, &id, &shape, disks_deadline(life), NULL);

    expect(w, "opening", rc ? rc : disk_open(life->disks, &id, NULL, 0, disks_deadline(life), &disk, NULL),
           0);
    for (; disk && end < THIN_BLOCKS && (rc = write_blocks(disk, end, count, 1)) == 0; end += count) {
        w->asked_at = w->sim->now;
        for (uint32_t block = end; block < end + count; block++)
            version[block] = 1;
    }
    expect(w, "writing", rc, -ENOSPC);
    /* A close forgets the refused write. A guest keeps its disk open, with that write before the discard. */
    if (rng_chance(run_rng(run), 1, 2)) {
        disk = disk_close(disk);
        expect(w, "opening again", disk_open(life->disks, &id, NULL, 0, disks_deadline(life), &disk, NULL),
               0);
    }
    if (!disk)
        return;
    for (uint32_t first = 0; first < end; first += BLOCKS)
        expect(w, "reading", compare(run, disk, version, first, first + BLOCKS < end ? first + BLOCKS : end),
               0);
    expect(w, "discarding", disk_zero(disk, 0, shape.size, false, NULL), 0);
    expect(w, "writing after a discard", write_blocks(disk, 0, 1, 2), 0);
    disk_close(disk);
    expect(w, "deleting", disk_delete(life->disks, &id, disks_deadline(life), NULL), 0);
}

/* The room is about as large as one segment of a drive's journal, and a journal keeps its spare segments. Those alone
 * would fill a drive, and the discard would have no data to free. */
static void leave_room_for_journals(struct run *run)
{
    enum { JOURNAL_BYTES = 1024 * 1024 };
    struct year *y = run->workload;

    y->data_capacity += JOURNAL_BYTES;
    fit_drives(run);
}

WAITS static void fill_drives(struct run *run, struct life *life)
{
    struct answer_watch watch = {&run->cluster.sim, run->cluster.sim.now};
    uint32_t *version = calloc(THIN_BLOCKS, sizeof *version);
    struct task_group watcher;

    assert(version);
    shrink_drives(run);
    leave_room_for_journals(run);
    task_group_init(&watcher, life->env.env.sched);
    int rc = task_spawn(life->env.env.sched, &watcher, "answers", watch_answers, &watch);
    assert(rc == 0);
    fill_and_discard(run, life, &watch, version);
    task_group_close(&watcher);
    free(version);
}

int disks_year_excess(struct run *run, struct life *life)
{
    struct year *y = run->workload;
    int rc = y->view[CLONE].exists ? disks_space_maintain(run, life, &y->view[CLONE].user.disk) : 0;

    if (rc == 0)
        rc = disks_space_maintain(run, life, &y->view[VOLUME].user.disk);
    if (rc == 0)
        rc = excess(run, life, 120);
    if (rc == 0)
        fill_drives(run, life);
    return rc;
}

void disks_year_free(struct run *run)
{
    free(run->workload);
}
