/* cluster/policy_fit.h - whether a new cloud can be built with some storage policies and drives. */
#ifndef CLUSTER_POLICY_FIT_H
#define CLUSTER_POLICY_FIT_H

#include "cluster/cloud.h"

/* The fewest drives that hold its fragments, and its metadata replicas. */
uint32_t policy_drives(const struct policy *policy);
/* Of the plan's policies, the one that needs the most drives. */
const struct policy *policy_widest(const struct cloud_plan *plan);
/* In a list of names that spaces separate. */
bool policy_is_listed(const char *list, const char *name);

/* -EINVAL: it needs more; the text names a policy that fits. */
int policy_check_drives(const struct policy *policy, uint32_t drives, struct error *err);
/* -E_LIMIT: no number of drives would let a node start with the plan's policies. */
int policy_check_rings(const struct cloud_plan *plan, struct error *err);

#endif
