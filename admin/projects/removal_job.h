/* admin/projects/removal_job.h - the removal of a project as a job, which checks first and needs no client.
 *
 * One proxy repeats project_call_remove() for each record. The record goes with its project. */
#ifndef ADMIN_PROJECTS_REMOVAL_JOB_H
#define ADMIN_PROJECTS_REMOVAL_JOB_H

#include <jansson.h>

#include "base/error.h"

struct cloud;

WAITS int removal_jobs_start(struct cloud *cloud, struct error *err);
WAITS void removal_jobs_stop(struct cloud *cloud); /* Also if they did not start. */

/* Calls of operator.h. Both take the ID "project", and answer {"state", "obstacles"}. */
WAITS int removal_call_begin(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);
WAITS int removal_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);

#endif
