/* tools/sim/disks_wear.h - the bound on the bytes that are written for virtual disks, and a workload that tries it. */
#ifndef SIM_DISKS_WEAR_H
#define SIM_DISKS_WEAR_H

#include "tools/sim/scenario.h"

/* Counts of the whole process. */
struct wear_counts {
    int64_t guest_blocks, drive_blocks; /* By tools/sim/meter.h. */
    int64_t migrated_blocks;            /* By flattening and migration, which users ask for. */
    int64_t flushes;                    /* Openings and checkpoints. */
};

struct wear_counts disks_wear_count(void);
/* The longest pause of this run's clients: from none to two seconds, or in half of the runs the scenario's own. */
uint64_t disks_wear_draw_think_us(const struct run *run, uint64_t usual_us);
/* For any scenario. Shrunken limits and faults force flushes, so each flush is allowed a few blocks. */
void disks_wear_judge(struct run *run, const struct wear_counts *before);

/* One guest, whose rate and pattern the seed draws. The bound holds without any allowance. */
void disks_wear_script(struct run *run);
WAITS int disks_wear_excess(struct run *run, struct life *life); /* Blocks beyond the space bound at rest. */

#endif
