/* cmd/node/cloud_actions.h - the policy actions of all services together. */
#ifndef CMD_CLOUD_ACTIONS_H
#define CMD_CLOUD_ACTIONS_H

#include "proxy/rest/rest.h"

#define ACTION_CLUSTER_STATUS "dashboard:metrics" /* The metrics, health and usage of the whole cloud. */

/* The i-th service that is built on proxy/rest; NULL past the last. */
const struct rest_api *cloud_api_at(uint32_t i);
/* For policy_set_new(). */
int cloud_declare_actions(struct policy_set *set, struct error *err);

#endif
