/* admin/policies/two_rooms.h - converts a running cloud to two rooms and a witness (docs/operations/two-rooms.md). */
#ifndef ADMIN_POLICIES_TWO_ROOMS_H
#define ADMIN_POLICIES_TWO_ROOMS_H

#include <jansson.h>

#include "cluster/cloud_private.h"

/* POST /cluster/two-rooms {"apply", "keep": [policies]}, on a proxy. The answer has "needs" and "steps", which are
 * sentences, and "waits" while the next step cannot begin yet. Without "apply", or with a need, nothing changes.
 * The steps are found from the cloud's state, so a call may be repeated at any time. */
WAITS int two_rooms_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
