/* admin/api/node_zone.h - `cluster set-zone`: changes the failure zone of nodes while they serve.
 *
 * Only their records are written. Each process takes the zone into its plan (roster.c), and the steward into the rings. */
#ifndef ADMIN_API_NODE_ZONE_H
#define ADMIN_API_NODE_ZONE_H

#include "admin/call.h"

enum { NODE_ZONE_MAX = 65535 };

/* POST /cluster/zone {"zone": 2, "nodes": [3, 4]}: {"in_rings": whether all rings have the zone already}. */
WAITS int node_zone_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
