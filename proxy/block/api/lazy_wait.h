/* proxy/block/api/lazy_wait.h - jobs that need a whole disk, such as snapshots, wait until a lazy disk is filled.
 *
 * An agent does not want a record that waits, so the wait takes no worker and counts as no attempt. */
#ifndef PROXY_BLOCK_API_LAZY_WAIT_H
#define PROXY_BLOCK_API_LAZY_WAIT_H

#include "proxy/block/api/lazy_restore.h"
#include "proxy/block/api/private.h"

/* cinder_lazy_check() of the disks that the job of a volume, snapshot, backup, group or group snapshot needs. */
int lazy_check_job(const struct cinder *cinder, const struct mirror_record *record, struct error *why);
bool lazy_job_waits(const struct cinder *cinder, const struct mirror_record *record);
/* Fails the call with 400 if such a job would fail. */
int lazy_refuse_damaged(struct rest_call *call, const char *disk_id);
/* A snapshot or clone waits for the volume, whose size and contents must therefore not be replaced. */
bool lazy_is_awaited(const struct cinder *cinder, const char *volume_id);
/* Fails the call with that status then. */
int lazy_refuse_awaited(struct rest_call *call, int status, const char *volume_id);
WAITS void lazy_wake_jobs(void *cinder); /* A task that tells the agents when a wait has ended. */

#endif
