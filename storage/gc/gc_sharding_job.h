/* Tells `ringstack top` and health of the attempts to split or merge a piece (base/progress.h). */
#ifndef STORAGE_GC_SHARDING_JOB_H
#define STORAGE_GC_SHARDING_JOB_H

#include "storage/device/device.h"

struct sharding_job {
    struct env *env;
    struct device *device;
    const uint8_t *piece; /* Its ID. */
    uint64_t rows;        /* That will move, about. */
    bool merge;
    bool overdue;     /* The piece is far above its limit. Waiting then counts as failing. */
    uint32_t pause_s; /* Until the next attempt, if this one fails. */
};

WAITS void sharding_job_begin(const struct sharding_job *job);
/* 'rc' is as from row_pieces_move(). */
void sharding_job_end(const struct sharding_job *job, int rc);
/* Ends a job that awaits another attempt, because this drive has nothing to do for the piece any more. */
void sharding_job_drop(const struct sharding_job *job);

#endif
