/* admin/usage/levels.h - what each project holds at this moment, in the units of meters.h less the hours. On a proxy. */
#ifndef ADMIN_USAGE_LEVELS_H
#define ADMIN_USAGE_LEVELS_H

#include <jansson.h>

#include "base/task.h"

struct cloud;

/* The projects of ledger.h, from the mirrors' counters. A project that is not among 'accounts' keeps the levels of
 * its objects that 'held' has. */
json_t *levels_measure(struct cloud *cloud, const json_t *accounts, const json_t *held);
/* Returns new 'accounts': the sizes of each project's buckets by policy. 'before' has the last ones, or is NULL. */
WAITS json_t *levels_read_accounts(struct cloud *cloud, const json_t *before);

#endif
