/* admin/alerts/alerts.h - tells the operator of changes of health. docs/operations/alerts.md */
#ifndef ADMIN_ALERTS_ALERTS_H
#define ADMIN_ALERTS_ALERTS_H

#include "admin/alerts/destinations.h"
#include "admin/call.h"

/* Both do nothing on a node without the proxy role. Call them while health runs. */
WAITS int alerts_start(struct cloud *cloud);
WAITS void alerts_stop(struct cloud *cloud);

/* The operator's settings as they are now, or as last known. The caller's reference; NULL on a node that sends no alerts. */
WAITS struct alert_settings *alerts_settings(struct cloud *cloud);

/* Admin calls. A change names the members that change, and an empty value removes one. */
WAITS int alerts_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                           struct error *err);
WAITS int alerts_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int alerts_call_add(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int alerts_call_remove(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);
WAITS int alerts_call_test(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                           struct error *err);

#endif
