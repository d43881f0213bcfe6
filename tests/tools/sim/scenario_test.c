/* tests/tools/sim/scenario_test.c - the seeds that have found a bug, and that a seed is a
 * run: the same trace twice. */
#include "tools/sim/scenario.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "tests/lib/test.h"

enum { SEEDS = TEST_SEEDS(6) };

static void drop_line(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

/* Each has found a bug that few seeds find. */
static void scenario__seeds_that_failed_once(void **state)
{
    static const struct { const char *scenario; uint64_t seed; } seeds[] = {
        { "rows-left-ahead", 3212 },   /* A suspect value counted, although the third replica had only outbid the proposer. */
        { "objects-outage", 4360 },   /* A read needed the second copy of a fragment whose drive had no power. */
        { "s3-migration", 3736 },   /* A migration waited for an upload whose completion was interrupted. */
        { "disks", 1000899 },   /* A clone let go of its parent while a snapshot of it was on its way. */
        { "disks", 4000796 },   /* A journal was named again, and what a dead writer had left there came back. */
        { "disks", 5001671 },   /* A checkpoint overtook the index that was about to be named. */
        { "disks-damage", 10328 },   /* The deletion of a last clone was repeated, and left the deleted parent's rows. */
        { "disks-damage", 7079 },   /* A batch that only some journals had was read on full drives, and then lost. */
        { "disks-damage", 7218 },   /* The same, while one of the journals' drives could not start. */
        { "disks-cluster-time", 9083 },   /* A close waited two periods for a round of the cleaner that stood still. */
        { "disks-removal", 10045 },   /* A migration tried to move the blocks of a draft whose policy had just been removed. */
        { "disks-together", 70012 },   /* An index was in the first segment of a group that no batch had named yet, ... */
        { "disks-together", 70716 },   /* ... and could not be read. */
        { "set-dpr", 70347 },   /* A write was said to be nowhere; a device that was still opening took its duplicate. */
        { "servers", 40 },      /* A host came back to the control store without witnesses, and lost routers that it still ran. */
        { "servers", 78 },      /* A start after a power cut failed once, and the server then counted as shut down. */
        { "servers", 1081 },    /* A closed gate hid the claims of a router that had moved, and then opened again. */
        { "servers", 1126 },    /* Health named no server between the fencing of its host and its restart. */
        { "servers", 3189 },    /* A short cut lost a watch's long poll, and the host could not renew its lease. */
        { "servers", 3515 },    /* The check asked a frozen node why its guest's disk stalls. */
        { "nodes-crash", 200340 },   /* The check of the rebuild's limit counted the drives of a starting node as down. */
        { "rows-r", 241 },      /* A row came to a shard while a device gave that up, and was not counted any more. */
    };
    struct sim_result result;

    (void)state;
    for (size_t i = 0; i < sizeof seeds / sizeof seeds[0]; i++) {
        const struct scenario *s = scenario_find(seeds[i].scenario);

        scenario_run(s, seeds[i].seed, s->steps, false, &result);
        if (result.failed)
            fail_msg("%s seed %llu: %s", s->name, (unsigned long long)seeds[i].seed, result.failure);
    }
}

static void scenario__same_seed_same_trace(void **state)
{
    struct sim_result first, second, other;

    (void)state;
    for (uint32_t s = 0; s < scenarios_count; s += SEEDS > 1 ? 1 : 6) {   /* Under a sanitizer, a sample. */
        uint32_t steps = scenarios[s].servers ? scenarios[s].steps : 60;   /* Each of those takes a minute of virtual time. */

        scenario_run(&scenarios[s], 77, steps, false, &first);
        scenario_run(&scenarios[s], 77, steps, false, &second);
        scenario_run(&scenarios[s], 78, steps, false, &other);
        if (first.failed || other.failed)
            fail_msg("%s: %s", scenarios[s].name, first.failed ? first.failure : other.failure);
        assert_true(first.trace == second.trace);
        assert_int_equal(first.frames, second.frames);
        assert_true(first.trace != other.trace);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(scenario__seeds_that_failed_once),
        cmocka_unit_test(scenario__same_seed_same_trace),
    };

    log_set_sink(drop_line, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
