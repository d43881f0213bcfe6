/* cluster/drives/stop.h - whether a node can stop with all data readable and the control store in quorum.
 *
 * A node tells the obstacles that it sees (stop_obstacles.c). An inquiry asks for them until the answer is known.
 *
 * Obstacles are a JSON object:
 *   node          the node in question
 *   down          it has not answered for STOP_DOWN_MS
 *   causes        sentences: why it must not stop now
 *   checking      sentences: what is not known yet
 *   outage        sentences: what its stop interrupts even in a healthy cluster, so that no wait helps
 *   maintenance   the other nodes in maintenance, which were taken as stopped */
#ifndef CLUSTER_DRIVES_STOP_H
#define CLUSTER_DRIVES_STOP_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct cloud;

enum {
    STOP_POLL_MS = 250,
    STOP_DOWN_MS = 20000,  /* A node that is silent for less may only be slow, or restarting. */
    STOP_ANSWER_MS = 20000 /* Without --wait, what is not known by then is a no. */
};

json_t *stop_obstacles_new(uint32_t node);
__attribute__((format(printf, 3, 4))) void stop_add(json_t *obstacles, const char *list, const char *format,
                                                    ...);
bool stop_has(const json_t *obstacles, const char *list);
bool stop_lists(const json_t *nodes, json_int_t node);

/* GET /cluster/stop-obstacles: node (default: this one), max_age_ms (of the drives' surveys). -ENOENT: no such node. */
WAITS int stop_obstacles(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

enum stop_verdict {
    STOP_YES,
    STOP_NO,
    STOP_NEVER,   /* Not without an outage. */
    STOP_CHECKING /* Ask again. */
};

/* Does no I/O. Times are in milliseconds of one monotonic clock. */
struct stop_inquiry {
    uint32_t node;
    bool allow_outage;
    int64_t since_ms; /* Surveys count from then on. */
};
json_t *stop_inquiry_request(const struct stop_inquiry *inquiry, int64_t now_ms);
/* After a no, only newer surveys count. */
enum stop_verdict stop_inquiry_judge(struct stop_inquiry *inquiry, const json_t *obstacles, int64_t now_ms);

/* A whole inquiry by this node, for maintenance mode: an outage that no wait avoids is accepted, and so is a node that
 * is down already. '*ret_besides': the other nodes in maintenance that were reckoned with. -E_CONFLICT: it must not stop,
 * or that is not known yet. On the control loop. */
WAITS int stop_check(struct cloud *cloud, uint32_t node, json_t **ret_besides, struct error *err);

#endif
