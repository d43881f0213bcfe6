/* admin/policies/map_policy.h - adds the storage policy that keeps the maps of volumes on the metadata's class. */
#ifndef ADMIN_POLICIES_MAP_POLICY_H
#define ADMIN_POLICIES_MAP_POLICY_H

#include <stdint.h>

#include "base/task.h"

struct cloud;

/* On a proxy, for a policy that has virtual disks. Does nothing where none is needed, or the operator has removed it. */
WAITS void map_policy_provide(struct cloud *cloud, uint16_t index);

#endif
