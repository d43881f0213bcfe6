/* One disk that all nodes of a simulated cluster use at once, under kills, partitions and a lossy network.
 *
 * `shared_disk_test FIRST COUNT` explores other seeds, and prints the events of a single one. */
#include "tests/lib/test.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/log.h"
#include "proxy/block/disk/shared/shared.h"
#include "tools/sim/disks.h"
#include "tools/sim/meter.h"

enum { SECTORS = 12, STEPS = 30, REQUESTS = 24, WRITES_MAX = STEPS * REQUESTS + 1, GUESTS = 8 };
enum { SPARE_SEEDS = 6 };
#define NEVER UINT32_MAX

static const struct disk_id id = {{1}};
static uint64_t first_seed = 1, seeds = TEST_SEEDS(8);
static bool verbose;

/* A sector holds the number of a write; 0 is the empty disk. Times are ticks. */
struct write {
    uint32_t sector, begin;
    uint32_t end;   /* From then on it must not land. */
    uint32_t known; /* By then it had landed. */
    bool abandoned;
};

struct guest {
    uint32_t placed, running; /* Generations: the one that is admitted, and the latest to have the disk. */
};

struct model {
    uint32_t now, count;
    struct write writes[WRITES_MAX];
    struct guest guests[GUESTS];
};

struct user {
    struct guest *guest; /* NULL: it only reads. */
    uint32_t generation;
    struct disk *disk;
};

static struct model *model_of(struct run *run)
{
    return run_workload(run, sizeof(struct model));
}

WAITS static int admit(void *ctx, struct error *err)
{
    const struct user *user = ctx;
    bool placed = !user->guest || user->guest->placed == user->generation;
    int rc = task_sleep(NS_PER_MS); /* The answer ages on its way. */

    (void)err;
    return placed ? rc : -E_FENCED;
}

WAITS static int attach(struct run *run, struct life *life, struct user *user)
{
    struct model *m = model_of(run);
    struct disk_user as = {.read_only = !user->guest, .admit = admit, .ctx = user};
    bool abandoned[WRITES_MAX];
    struct error err = {0};

    for (uint32_t i = 0; i < WRITES_MAX; i++)
        abandoned[i] = m->writes[i].abandoned;
    int rc = disk_open_shared(life->disks, &id, &as, disks_deadline(life), &user->disk, &err);
    if (rc)
        sim_note(&run->cluster.sim, "node %u does not attach: %s", life->node->id, err.text);
    if (rc || !user->guest)
        return rc;
    if (user->generation > user->guest->running)
        user->guest->running = user->generation;
    for (uint32_t i = 0; i < WRITES_MAX; i++)
        if (abandoned[i] && m->writes[i].end == NEVER)
            m->writes[i].end = ++m->now;
    return 0;
}

WAITS static int write_sector(struct run *run, const struct user *user, uint32_t sector)
{
    struct model *m = model_of(run);
    struct buf_part part = {buf_new(DISK_SECTOR), 0, DISK_SECTOR};
    bool replaced = user->generation < user->guest->running;
    struct write *w = &m->writes[++m->count];

    *w = (struct write){sector, ++m->now, NEVER, NEVER, false};
    memset(part.buf->data, 0, DISK_SECTOR);
    put_u32le(part.buf->data, m->count);
    meter_count_guest_write((uint64_t)sector * DISK_SECTOR, DISK_SECTOR);
    int rc = disk_write(user->disk, (uint64_t)sector * DISK_SECTOR, &part, 1, NULL);
    buf_unref(part.buf);
    w->abandoned = rc == -ECANCELED;
    if (!w->abandoned)
        w->end = ++m->now;
    if (rc == 0 && w->known == NEVER)
        w->known = w->end;
    if (rc == 0 && replaced)
        sim_fail(&run->cluster.sim, "a guest wrote after its replacement had opened the disk");
    return rc;
}

static void judge(struct run *run, uint32_t sector, uint32_t number, uint32_t begin)
{
    struct model *m = model_of(run);

    if (number > m->count || (number && m->writes[number].sector != sector)) {
        sim_fail(&run->cluster.sim, "sector %u has %u, which nobody wrote there", sector, number);
        return;
    }
    struct write *seen = &m->writes[number];
    for (uint32_t i = 1; i <= m->count; i++)
        if (m->writes[i].sector == sector && m->writes[i].begin > seen->end && m->writes[i].known < begin)
            sim_fail(&run->cluster.sim, "sector %u has write %u, which %u had replaced", sector, number, i);
    if (seen->known == NEVER)
        seen->known = ++m->now;
}

WAITS static int read_all(struct run *run, const struct user *user)
{
    uint32_t begin = ++model_of(run)->now, count = 0, at = 0;
    uint8_t bytes[SECTORS][DISK_SECTOR] = {0};
    struct buf_part *parts;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = disk_read(user->disk, 0, sizeof bytes, &arena, &parts, &count, NULL);
    for (uint32_t i = 0; i < count; at += parts[i++].size) {
        memcpy((uint8_t *)bytes + at, parts[i].buf->data + parts[i].offset, parts[i].size);
        buf_unref(parts[i].buf);
    }
    arena_done(&arena);
    for (uint32_t sector = 0; rc == 0 && sector < SECTORS; sector++)
        judge(run, sector, get_u32le(bytes[sector]), begin);
    return rc;
}

/* One attachment from beginning to end. It evacuates its guest from wherever that runs. */
WAITS static void step(struct run *run, struct life *life, uint32_t client)
{
    struct rng *rng = run_rng(run);
    struct user user = {0};

    (void)client;
    if (rng_chance(rng, 2, 3)) {
        user.guest = &model_of(run)->guests[rng_below(rng, GUESTS)];
        user.generation = ++user.guest->placed;
    }
    int rc = attach(run, life, &user);
    for (uint32_t i = 0; i < REQUESTS && rc == 0 && !run->stop; i++) {
        uint32_t sector = (uint32_t)rng_below(rng, SECTORS);

        rc = user.guest && rng_chance(rng, 2, 3) ? write_sector(run, &user, sector) : read_all(run, &user);
        run->ok += rc == 0;
        if (rc == 0)
            rc = task_sleep((int64_t)rng_below(rng, 200) * NS_PER_MS);
    }
    if (rc && !run->scenario->faults && (!user.guest || user.generation == user.guest->placed))
        sim_fail(&run->cluster.sim, "a request failed without a fault: %s", error_name(rc));
    disk_close(user.disk);
}

WAITS static int prepare(struct run *run, struct life *life)
{
    (void)run;
    task_sleep(4 * NS_PER_S); /* Until every node has seen the drives. */
    return disk_create(life->disks, &id, &(struct disk_shape){.size = 1 << 20}, disks_deadline(life), NULL);
}

WAITS static int verify(struct run *run, struct life *life, uint32_t key)
{
    struct user user = {0};
    int rc = attach(run, life, &user);

    (void)key;
    if (rc == 0)
        rc = read_all(run, &user);
    disk_close(user.disk);
    return rc;
}

static void free_model(struct run *run)
{
    free(run->workload);
    run->workload = NULL;
}

static void explore(uint32_t faults, void (*script)(struct run *run), uint64_t count)
{
    struct scenario scenario = {.name = "disks-shared",
                                .options = scenario_find("disks-handover")->options,
                                .faults = faults,
                                .script = script,
                                .calm = 3,
                                .keys = 1,
                                .clients = 1,
                                .step = step,
                                .prepare = prepare,
                                .verify = verify,
                                .free_workload = free_model};
    /* A run may be all outage. Further seeds then bring the requests that the model needs to judge. */
    uint64_t ok = 0, needed = count == 1 ? 0 : count * STEPS * REQUESTS / 8 + 1, end = first_seed + count;

    for (uint64_t seed = first_seed; seed < end + (ok < needed ? SPARE_SEEDS : 0); seed++) {
        struct sim_result result;

        scenario_run(&scenario, seed, STEPS, verbose, &result);
        if (result.failed)
            fail_msg("seed %" PRIu64 ": %s", seed, result.failure);
        ok += result.ok;
    }
    assert_true(ok >= needed);
}

static void shared_disk__no_stale_read_no_late_write_no_evacuated_writer(void **state)
{
    (void)state;
    explore(FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK | FAULT_SLOW_DISK, NULL,
            seeds);
}

static void shared_disk__attaching_and_detaching_fail_no_request(void **state)
{
    (void)state;
    explore(0, NULL, seeds / 8 + 1);
}

/* Messages come twice, and some so late that their sector was written again. */
static void echoes(struct run *run)
{
    struct sim *sim = &run->cluster.sim;

    run->cluster.net.duplicate_ppm = 500000;
    run->cluster.net.late_ppm = 20000;
    run->cluster.net.late_ms_max = 4000;
    while (!sim_failed(sim) && run->clients_running > 0)
        sim_run_until(sim, sim->now + NS_PER_S);
}

static void shared_disk__a_duplicate_does_not_land(void **state)
{
    (void)state;
    explore(FAULT_BREAK, echoes, seeds / 4 + 1);
}

static void drop_line(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shared_disk__no_stale_read_no_late_write_no_evacuated_writer),
        cmocka_unit_test(shared_disk__attaching_and_detaching_fail_no_request),
        cmocka_unit_test(shared_disk__a_duplicate_does_not_land),
    };

    if (argc == 3) {
        first_seed = strtoull(argv[1], NULL, 10);
        seeds = strtoull(argv[2], NULL, 10);
        verbose = seeds == 1;
    }
    log_set_sink(drop_line, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
