/* admin/projects/project_calls.h - removing a project with all that it owns. Calls of operator.h, on a proxy.
 *
 * Each call deletes for a while what is still there, and the project goes last, so any proxy can carry on after an
 * interruption. The command repeats the call, and so does the job of removal_job.h. */
#ifndef ADMIN_PROJECTS_PROJECT_CALLS_H
#define ADMIN_PROJECTS_PROJECT_CALLS_H

#include <jansson.h>
#include <stdbool.h>

#include "base/error.h"

struct cloud;

/* "project" is a name, DOMAIN/NAME, or an ID, also of a deleted project.
 * {"id", "name", "exists", "owned": [{"kind", "count", "names"}]} */
WAITS int project_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
/* "project" is an ID. The answer has "done", "again" (another call can get further), "removed" (by this call) and
 * "obstacles". */
WAITS int project_call_remove(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);
/* The same call. Without 'deletes', it only disables the project and asks for its last backup. */
WAITS int project_remove(struct cloud *cloud, const char *id, bool deletes, json_t **ret_answer,
                         struct error *err);
/* Appends to the array 'owned'. */
WAITS int project_owned(struct cloud *cloud, const char *project, json_t *owned, struct error *err);
int project_call_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
