/* proxy/object_job/object_job.h - deletions and renames of many objects, as jobs that happen whole or not at all.
 *
 * A job is a record in the control store, which any proxy runs. It first checks every object, and changes nothing if
 * one is in the way. docs/api/object-jobs.md has the API. On the control loop, but for object_jobs_claim(). */
#ifndef PROXY_OBJECT_JOB_OBJECT_JOB_H
#define PROXY_OBJECT_JOB_OBJECT_JOB_H

#include "proxy/s3/s3.h"

struct object_jobs;

/* Borrows 's3', which is the control loop's. '*ret_jobs' needs object_jobs_stop(), also after a failure. */
WAITS int object_jobs_start(struct s3 *s3, struct control *control, struct object_jobs **ret_jobs);
WAITS struct object_jobs *object_jobs_stop(struct object_jobs *jobs); /* Accepts NULL; returns NULL. */

/* Is this request, which is not for S3, one for object_jobs_handle()? */
bool object_jobs_claim(const struct http_request *rq);
WAITS void object_jobs_handle(void *jobs, struct http_request *rq);

#endif
