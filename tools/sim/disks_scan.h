/* tools/sim/disks_scan.h - checks the shortcuts of the cleaner's scan against a scan that reads every map whole. */
#ifndef TOOLS_SIM_DISKS_SCAN_H
#define TOOLS_SIM_DISKS_SCAN_H

#include "tools/sim/disks.h"

/* The disk is open for writing, and may be in use. Nothing is freed. */
WAITS void disks_scan_compare(struct run *run, struct disk *disk);

#endif
