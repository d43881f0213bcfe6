/* admin/api/departure.h - what would be stranded if a node left the cluster, or gave up a role. */
#ifndef ADMIN_API_DEPARTURE_H
#define ADMIN_API_DEPARTURE_H

#include "cluster/cloud_private.h"

/* -E_CONFLICT: something needs one of the node's 'roles'. The roles control and storage have checks of their own,
 * which nothing overrides. */
WAITS int departure_check(struct cloud *cloud, uint32_t node, uint32_t roles, struct error *err);
/* POST /cluster/remove {"node": N}, without it the one that is asked: cluster_remove(), after that check unless the request has "force".
 * Answers with the report of cluster/drives/erase.h. While that says "erasing", the node is still a member.
 * A node that has left erases its secrets, and adds "secrets": {"erased", "why"}. */
WAITS int departure_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* Is there another control node than this one, with the key of the CA? The witness has none. */
bool departure_leaves_authority(const struct cloud *cloud);

#endif
