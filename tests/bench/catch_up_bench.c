/* What catching up after an outage costs, by the number of blobs stored. Figures of docs/design/scale.md.
 *
 *     catch_up_bench      replicated-3 on three drives, with 50,000 and with 500,000 blobs; fails if the work differs by more than 1.5 times
 *
 * One drive misses 1,200 writes, as in 60 s at 20 a second, and returns. Repair runs with its default settings. The work is counted
 * in blobs checked from the start of the outage to full redundancy, which does not depend on what else the machine does. */

#include "tests/bench/cpu_time.h"
#include "tests/storage/repair/outage.h"

enum { MISSED = 1200 };

struct trial {
    struct world world;
    uint32_t stored;
    int64_t checked;
};

static void trial_task(void *arg)
{
    struct trial *trial = arg;
    struct world *w = &trial->world;

    setup(w);
    outage_store_old(w, trial->stored);
    int64_t scanned = counter_value("mend_blobs_checked");
    double scan_cpu = cpu_s();
    outage_scan(w);
    scanned = counter_value("mend_blobs_checked") - scanned;
    scan_cpu = cpu_s() - scan_cpu;

    /* Repair starts after the writes, so that the number of its rounds does not depend on how long they take. */
    int64_t checked = counter_value("mend_blobs_checked"), repaired = outage_repaired(),
            catch_ups = counter_value("mend_catch_ups");
    outage_set(w, true);
    uint32_t missed = outage_write(w, MISSED);
    double cpu = cpu_s();
    struct mend *mend = outage_mend(w, (struct mend_options){0});
    AWAIT(counter_value("mend_catch_ups") >= catch_ups + 2);
    int64_t returned = env_now(&w->t->env);
    outage_set(w, false);
    AWAIT(outage_repaired() >= repaired + missed);
    double seconds = (double)(env_now(&w->t->env) - returned) / NS_PER_S;
    trial->checked = counter_value("mend_blobs_checked") - checked;
    printf("{\"stored\": %u, \"missed\": %u, \"checked\": %lld, \"cpu_s\": %.2f, \"seconds\": %.1f, "
           "\"scan_checked\": %lld, \"scan_cpu_s\": %.2f}\n",
           trial->stored, missed, (long long)trial->checked, cpu_s() - cpu, seconds, (long long)scanned,
           scan_cpu);
    mend_free(mend);
    teardown(w);
}

static int64_t measure(uint32_t stored)
{
    struct trial trial = {.world = {.t = test_env_new(), .name = "replicated-3", .devices = 3},
                          .stored = stored};

    test_env_run(trial.world.t, trial_task, &trial);
    test_env_free(trial.world.t);
    return trial.checked;
}

int main(void)
{
    int64_t small = measure(50000);
    double ratio = (double)measure(500000) / (double)small;

    printf("{\"ratio\": %.2f}\n", ratio);
    return ratio > 1.5;
}
