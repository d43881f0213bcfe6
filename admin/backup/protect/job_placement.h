/* admin/backup/protect/job_placement.h - which proxies may run the backup or restore of a bucket. On the control loop. */
#ifndef ADMIN_BACKUP_PROTECT_JOB_PLACEMENT_H
#define ADMIN_BACKUP_PROTECT_JOB_PLACEMENT_H

#include "cluster/cloud_private.h"

/* Any proxy may, with two exceptions that stay on the leader of volume backups. A target's limit holds in each process,
 * so only one may use such a target. And a job that has failed would be retried by every proxy. */
bool bucket_job_may_run_here(const struct cloud *cloud, const char *target, bool has_failed);

#endif
