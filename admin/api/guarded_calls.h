/* admin/api/guarded_calls.h - calls that the HTTP API refuses while the cloud has protected backups.
 *
 * Each would let a stolen password get round the keep-until dates. The node's socket has them without the guard. */
#ifndef ADMIN_API_GUARDED_CALLS_H
#define ADMIN_API_GUARDED_CALLS_H

#include "admin/call.h"

/* A control node or proxy gets the keys of the targets, and its root can erase backups. */
WAITS int guarded_call_token(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);
/* All later backups would open only with the new key. */
WAITS int guarded_call_new_key(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);

#endif
