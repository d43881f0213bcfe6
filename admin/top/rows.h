/* admin/top/rows.h - the rows of a report: rates, waits and names. Each function returns a new value. */
#ifndef ADMIN_TOP_ROWS_H
#define ADMIN_TOP_ROWS_H

#include "admin/top/sample.h"

struct cloud;

/* The total rates, and 'classes' with the rates and waits of each. */
json_t *top_describe_classes(const struct flow_class_usage classes[FLOW_CLASSES]);
/* One list of a ranked sample, with names from this proxy's records. */
json_t *top_describe_list(const struct cloud *cloud, const struct top_sample *sample, enum top_list list);
/* The sample's splits and merges. */
json_t *top_describe_sharding(const struct cloud *cloud, const struct top_sample *sample);

#endif
