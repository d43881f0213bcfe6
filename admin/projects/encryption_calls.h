/* admin/projects/encryption_calls.h - shows and changes the setting of identity/encryption.h.
 *
 * Both answer {"cloud": BOOL, "projects": [{"id", "name", "domain"}]}. */
#ifndef ADMIN_PROJECTS_ENCRYPTION_CALLS_H
#define ADMIN_PROJECTS_ENCRYPTION_CALLS_H

#include "admin/call.h"

WAITS int encryption_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);
/* Takes "on", and "project" unless it is for the cloud. */
WAITS int encryption_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);

#endif
