/* admin/api/join_place.h - where a joining machine may stand: as the witness, or in one of two rooms. */
#ifndef ADMIN_API_JOIN_PLACE_H
#define ADMIN_API_JOIN_PLACE_H

#include "cluster/members/cluster_members.h"

/* Gives the member its default zone, and a witness the cluster's region. Zone 0 is one that nobody chose.
 * 'dead': the node that it replaces, or 0. Fails with -E_CONFLICT. */
int join_place(struct cloud *cloud, struct new_member *member, uint32_t dead, struct error *err);

#endif
