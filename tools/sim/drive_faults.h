/* tools/sim/drive_faults.h - drives of random sizes and fill levels, drives that hang, and their checks. */
#ifndef SIM_DRIVE_FAULTS_H
#define SIM_DRIVE_FAULTS_H

#include "tools/sim/scenario.h"

/* Before the nodes start: gives each drive a size, and a share of foreign data. */
void drives_make_uneven(struct cluster *cluster);
/* One drive stops answering for a while: to every call, or only to those that change something. */
void drives_hang_one(struct run *run);
/* Fails the run if a drive has hung for too long and is still in service. */
void drives_check_hangs(struct run *run);
/* At rest: the number of drives whose data files take much more space than their live chunks. */
WAITS int drives_wasting_space(struct run *run, struct life *life);

#endif
