/* cluster/members/roster.h - takes the records of nodes and drives into the plan.
 *
 * Every record is kept by id, but only present members get a place in the plan. One that leaves keeps its place
 * until the plan is full: docs/decisions/0013-member-ids.md. */
#ifndef CLUSTER_MEMBERS_ROSTER_H
#define CLUSTER_MEMBERS_ROSTER_H

#include "cluster/cloud_private.h"

/* '*ret_joined': it was given a place. */
int roster_take_node(struct cloud *cloud, struct slice value, bool *ret_joined, struct error *err);
/* Only a later record tells that a drive was replaced, so note all that were read before placing any. */
int roster_note_drive(struct cloud *cloud, struct slice value, uint16_t *ret_id, struct error *err);
int roster_place_drive(struct cloud *cloud, uint16_t id, struct error *err);
/* Call it again when the rings are loaded: a replaced drive needs a place while they list it. */
int roster_place_drives(struct cloud *cloud, struct error *err);

#endif
