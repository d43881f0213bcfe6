/* cluster/drives/drive_parts.h - the state of repair and of the rebalance. Both are the control loop's. */
#ifndef CLUSTER_DRIVES_DRIVE_PARTS_H
#define CLUSTER_DRIVES_DRIVE_PARTS_H

#include "base/estimate.h"
#include "cluster/cloud_private.h"

struct erasure; /* See erase.c. */

/* See healing.h and recover.h. */
struct healing {
    struct periodic settings_job, replace_job, count_job;
    bool ends;
    bool known;                         /* The settings were read. */
    uint64_t repair_start, scrub_start; /* As in the settings. */
    struct quorum_loss unavailable;     /* As this node's drives counted last. */
    int replace_said;                   /* Why a new drive is not in the rings, as it was logged. */
    bool declared_lost[UINT16_MAX + 1]; /* By drive ID. Data loops read it. */

    /* A scan of nodes without surveys can take far longer than one call of ok-to-stop. */

    struct erasure *erasures; /* A list in the cloud's memory, with one for each drive that was asked for. */
};

/* What this node has told of an object ring that moves. */
struct move_report {
    uint64_t epoch;
    int64_t told;
    uint64_t finished; /* Items and bytes, at the last look. */
    struct estimate estimate;
    bool done; /* That was told last. */
};

/* See cloud_motion.c and rebuild.h. */
struct rebalance {
    struct steward *steward;
    struct row_mover *mover[CLOUD_DEVICES_MAX]; /* By place in the plan. */
    struct move_report report[POLICIES_MAX];
    struct periodic report_job, rebuild_job;
    bool ends;

    /* The operator's settings. Data loops read the atomic ones. */
    _Atomic bool paused;
    _Atomic uint64_t limit; /* Bytes a second that are copied to a drive; 0: the default. */
    uint64_t step;          /* Of weights, in one round; 0: all at once. */
};

/* After cloud_init(), and before cloud_done(). */
int drive_parts_init(struct cloud *cloud);
void drive_parts_done(struct cloud *cloud);

#endif
