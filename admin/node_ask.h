/* admin/node_ask.h - running an admin call on another node. */
#ifndef ADMIN_NODE_ASK_H
#define ADMIN_NODE_ASK_H

#include "admin/call.h"

struct rpc;

/* The member of an answer with the records that the call has changed. It goes to the asker's watcher (base/change.h). */
#define NODE_ASK_CHANGES "changed_records"

/* Before calls may come in. */
void node_calls_init(struct cloud *cloud, struct rpc *rpc);

bool node_answers(const struct cloud *cloud, uint32_t node); /* As far as the failure detector knows. */
/* Runs the call with this name between nodes, on that node or this one. Borrows 'request'. */
WAITS int node_ask(struct cloud *cloud, json_int_t node, const char *name, int64_t timeout_ms,
                   json_t *request, json_t **ret_answer, struct error *err);
/* The same on every node, several at a time. Each answer is lent to take(), which must not wait. Returns the IDs of the
 * nodes that gave none. */
WAITS json_t *node_ask_all(struct cloud *cloud, const char *name, int64_t timeout_ms, json_t *request,
                           void (*take)(void *ctx, uint32_t node, const json_t *answer), void *ctx);
/* Asks a proxy for the report of `ringstack top`. Unlike the calls above, a node with any role may. */
WAITS int node_ask_top(struct cloud *cloud, uint32_t proxy, int64_t timeout_ms, json_t **ret_answer,
                       struct error *err);

#endif
