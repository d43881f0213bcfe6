/* Admin calls about compute hosts. Each answers with the report of compute/server/hosts_admin.h. */
#ifndef CLUSTER_ADMIN_HOST_CALLS_H
#define CLUSTER_ADMIN_HOST_CALLS_H

#include "cluster/admin/calls.h"

int host_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int host_call_auto_restart(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                 struct error *err);
WAITS int host_call_drain(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
