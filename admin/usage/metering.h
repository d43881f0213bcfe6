/* admin/usage/metering.h - feeds the ledger on each proxy, and reports from it. docs/operations/usage.md */
#ifndef ADMIN_USAGE_METERING_H
#define ADMIN_USAGE_METERING_H

#include "admin/call.h"

struct cloud_loop;
struct http_request;

int metering_start(struct cloud *cloud);       /* Before requests are served. */
WAITS void metering_stop(struct cloud *cloud); /* After the last object request. Accepts a missing start. */
/* In the task of an S3 or Swift request, after its answer. */
void metering_count_request(struct cloud_loop *loop, struct http_request *rq);

/* Admin calls (docs/api/cluster.md): a 'month' of all projects or of one 'project'; of the token's project. */
WAITS int metering_call_month(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);
WAITS int metering_call_own_month(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                  struct error *err);

#endif
