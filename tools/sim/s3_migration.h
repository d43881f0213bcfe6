/* tools/sim/s3_migration.h - the workload of s3_versions.h, in a container whose policy keeps changing. */
#ifndef SIM_S3_MIGRATION_H
#define SIM_S3_MIGRATION_H

#include "tools/sim/scenario.h"

WAITS void s3_migration_step(struct run *run, struct life *life, uint32_t client);
/* Also: when no migration is left, every version without a class is in the container's policy. */
WAITS int s3_migration_verify(struct run *run, struct life *life, uint32_t key);

#endif
