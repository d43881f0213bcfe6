/* storage/device/policy_use.h - tells the policies for the maps of volumes from those for users' data. */
#ifndef STORAGE_DEVICE_POLICY_USE_H
#define STORAGE_DEVICE_POLICY_USE_H

#include "storage/device/policy.h"

bool policy_is_for_maps(const struct policy *policy);
int policy_check_takes_data(const struct policy *policy, struct error *err); /* -EINVAL: it is for maps. */

#endif
