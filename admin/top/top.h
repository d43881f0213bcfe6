/* admin/top/top.h - who uses the drives and links now, and how long each class waits. */
#ifndef ADMIN_TOP_TOP_H
#define ADMIN_TOP_TOP_H

#include "admin/call.h"
#include "base/text.h"

enum { TOP_ROWS_MAX = 100 }; /* Of each list in a report. */

/* The whole cluster's report (docs/api/cluster.md). A node that is no proxy asks a proxy for it. */
WAITS int top_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
/* A proxy's answer to such a node. The lists of tenants are left out unless the request has 'tenants'. */
WAITS int top_call_for_node(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
/* This node's sample (sample.h). */
WAITS int top_call_sample(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS void top_write_metrics(struct cloud *cloud, struct text *text);

#endif
