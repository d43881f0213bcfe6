/* admin/usage/prices.h - the operator's prices. A list holds from its month until the next list, so a new price
 * changes no earlier cost. */
#ifndef ADMIN_USAGE_PRICES_H
#define ADMIN_USAGE_PRICES_H

#include "admin/call.h"

struct control;

/* The list of this month: {"currency", "prices": {METER: number}}. It is the caller's, and may have no prices. */
WAITS int prices_read(struct control *control, int32_t month, json_t **ret_list, struct error *err);
/* The meter's own price, or else its kind's. NULL: it has none. */
json_t *prices_find(const json_t *list, const char *meter);

/* Admin calls (docs/api/cluster.md). */
WAITS int prices_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                           struct error *err);
WAITS int prices_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);

#endif
