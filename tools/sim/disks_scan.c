/* tools/sim/disks_scan.c - see disks_scan.h. */
#include "tools/sim/disks_scan.h"

#include "base/counter.h"
#include "proxy/block/disk/scan/scan.h"

COUNTER(sim_scans_compared,
        "Simulator: scans of virtual disks that were compared with a scan of everything.");
COUNTER(sim_estimates_compared,
        "Simulator: segments whose estimated use was compared with a scan of everything.");

/* Needed blocks only become fewer, so the later scan must find none that the earlier one missed. */
static void compare_group(struct sim *sim, const struct scan_group *quick, const struct scan_group *full,
                          bool unchanged)
{
    for (uint64_t left = quick->complete & full->complete; left; left &= left - 1) {
        uint32_t slot = (uint32_t)__builtin_ctzll(left);
        unsigned long long number = bundle_key_group(&quick->key) * GROUP_SEGMENTS + slot;
        const struct scan_segment *q = &quick->segment[slot], *f = &full->segment[slot];

        if (quick->estimated >> slot & 1) {
            counter_add(sim_estimates_compared, unchanged);
            if (unchanged && !q->packed && scan_estimate_needed(q) > scan_needed(f))
                sim_fail(sim, "a scan overlooks garbage in segment %llu", number);
            continue;
        }
        for (uint32_t block = 0; f->needed && block < f->blocks; block++)
            if (bit_get(f->needed, block) && !(q->needed && bit_get(q->needed, block)))
                sim_fail(sim, "a scan misses the needed block %u of segment %llu", block, number);
    }
}

WAITS static void compare_scans(struct run *run, struct disk *disk)
{
    struct scan quick = {.disk = disk,
                         .kind = rng_chance(run_rng(run), 1, 4) ? SCAN_LEFTOVERS : SCAN_GARBAGE};
    uint64_t seq = disk->seq, version = disk->map.version;

    /* Any ratio must be safe, and the small segments of a simulation have much padding. */
    quick.ignored_ratio = SCAN_RATIO_WHOLE / 32U << rng_below(run_rng(run), 9);
    if (disk->table.count && rng_chance(run_rng(run), 1, 2))
        quick.first_group = disk->table.group[rng_below(run_rng(run), disk->table.count)]->about.number;
    struct scan full = {.disk = disk, .kind = SCAN_EVERYTHING, .first_group = quick.first_group};
    if (scan_run(&quick, NULL) == 0 && scan_run(&full, NULL) == 0 && !full.clones_unknown) {
        counter_inc(sim_scans_compared);
        for (uint32_t i = 0; i < quick.count; i++) {
            const struct scan_group *same = scan_find(&full, &quick.group[i]->key);

            if (same)
                compare_group(&run->cluster.sim, quick.group[i], same,
                              seq == disk->seq && version == disk->map.version);
        }
    }
    scan_done(&quick);
    scan_done(&full);
}

/* A block that only snapshots needed is still charged to one of them, or counts towards the next scan. */
static void check_charges(struct sim *sim, const struct disk *disk)
{
    uint64_t blocks = retained_count_released(&disk->head, &disk->usage);

    for (uint32_t i = 0; i < disk->head.snapshot_count; i++)
        if (disk->head.retained[i] != RETAINED_RELEASED)
            blocks += disk->head.retained[i];
    if (disk->usage.releases == disk->head.releases && blocks < disk->usage.snapshot)
        sim_fail(sim, "%llu blocks of deleted snapshots would never start a scan",
                 (unsigned long long)(disk->usage.snapshot - blocks));
}

void disks_scan_compare(struct run *run, struct disk *disk)
{
    struct task_visit visit;

    task_visit(&visit, disk->service->env);
    if (!disk->share && !disk->holds && credit_try(&disk->clean_lock, 1)) {
        check_charges(&run->cluster.sim, disk);
        compare_scans(run, disk);
        credit_give(&disk->clean_lock, 1);
    }
    task_visit_end(&visit);
}
