/* cluster/drives/rebuild.h - drives that stay down are marked out, so that their data is rebuilt on the others.
 *
 *   in service -- down for the delay, not in maintenance --> out, in each ring that allows it (ring/outage.h)
 *       ^                                                     |
 *       '---------------- in service for a while -------------'
 *
 * Every storage node times the drives; the one that is the rebalance coordinator decides. A mark is a record
 * beside the ring's builder (control/steward.h), so the weights that an operator chose stay as they are.
 *
 *   ring-rebuild/after              the delay in seconds, decimal; 0: never; none: the default
 *   ring-rebuild/max-percent        of the drives that may be down, likewise
 *   ring-rebuild/maintenance/NODE   its drives are not marked out; node 0: nobody's are
 *   ring-rebuild/maintenance/roll   the same for the node that is its value. One key, so that all rolls take turns */
#ifndef CLUSTER_DRIVES_REBUILD_H
#define CLUSTER_DRIVES_REBUILD_H

#include <jansson.h>

#include "cluster/cloud.h"

struct cloud;

enum {
    REBUILD_AFTER_S = 600,
    REBUILD_AFTER_MAX_S = 30 * 24 * 3600,
    REBUILD_MAX_PERCENT = 40 /* Two of five machines, but not half of a cluster. */
};

struct rebuild_settings {
    uint64_t after_s, max_percent;
    uint32_t maintenance[CLOUD_NODES_MAX + 1]; /* Nodes; 0: all. */
    uint32_t maintenance_count;
    uint32_t roll;      /* The node whose turn it is in a `cluster roll`; 0: none. */
    uint64_t roll_turn; /* Tells this turn from earlier ones of the same node. */
};

/* rebuild.c: cloud_motion_stop() ends the job. */
int rebuild_start(struct cloud *cloud);
bool rebuild_in_maintenance(const struct rebuild_settings *settings, uint32_t node);

/* rebuild_calls.c */
WAITS int rebuild_settings_read(struct cloud *cloud, struct rebuild_settings *ret);
/* GET /rebuild: after_seconds, max_percent, maintenance (nodes), roll and roll_turn (during one), and rings: those with
 * drives that are out, or held_back and why. */
WAITS int rebuild_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* POST /rebuild/set: after_seconds, max_percent; what is not given stays. Answers as rebuild_status(). */
WAITS int rebuild_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* POST /rebuild/maintenance: on (bool), node (default: the cluster; off then also ends that of each node).
 * For one node, on is refused unless it can stop (stop.h) or 'force' is true. A caller that has made sure of that itself
 * passes 'checked_with', the other nodes that it saw in maintenance, and finds 'checked' in the answer.
 * With 'roll', only the roll's own mark is set or ended. -E_CONFLICT: another roll has the turn. */
WAITS int rebuild_maintenance(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);
/* Ends the roll's mark, if it is on this node. */
WAITS int rebuild_end_roll(struct cloud *cloud, uint32_t node);

#endif
