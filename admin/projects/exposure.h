/* admin/projects/exposure.h - the report of what is public, open, unused or not encrypted, a page at a time.
 *
 * It takes "unused_days" and the "marker" of the previous page. docs/operations/exposure.md has the answer. */
#ifndef ADMIN_PROJECTS_EXPOSURE_H
#define ADMIN_PROJECTS_EXPOSURE_H

#include "admin/call.h"

WAITS int exposure_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
