/* admin/health/health_addresses.h - names the ports that have an address which the cluster itself uses. */
#ifndef ADMIN_HEALTH_HEALTH_ADDRESSES_H
#define ADMIN_HEALTH_HEALTH_ADDRESSES_H

#include "admin/health/health_checks.h"

/* 'conflicts' is of neutron_address_conflicts(), or NULL. */
void health_addresses(const json_t *conflicts, health_finding_fn found, const void *arg);

#endif
