/* admin/lost.h - listing what is unreadable, and where an object is. */
#ifndef ADMIN_LOST_H
#define ADMIN_LOST_H

#include <jansson.h>

#include "cluster/cloud_private.h"

/* lost_pages.c: {"device": N, "from": [BYTE...]}, both optional at first. Answers "entries", and in "next" the request for the next page.
 * The last page has "partitions_unavailable" instead, and "rings_changed" if an index ring changed meanwhile. */
WAITS int lost_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* Registers the RPC method behind lost_list(). */
void lost_init(struct cloud_loop *loop);

/* ring_locate.c: GET /rings/locate: object ("ACCOUNT/CONTAINER/OBJECT"). Answers rings: for each the name, the id that it places, and what
 * that is; partial: there are more blobs. */
WAITS int ring_call_locate(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                           struct error *err);

#endif
