/* Brings the rules, links, addresses, routes and FDB of one namespace in line with what is wanted.
 *
 * For the maker's worker, which must be inside that namespace. */
#ifndef COMPUTE_NETWORK_AGENT_RECONCILE_H
#define COMPUTE_NETWORK_AGENT_RECONCILE_H

#include "compute/network/agent/maker.h"

int reconcile_space(struct maker *maker, struct made *made, const struct want_space *space,
                    struct error *err);
int reconcile_sysctl(const struct made *made, const char *setting); /* Sets it to 1. */
uint64_t reconcile_rules_hash(const struct want_space *space);      /* 'made->rules' once they are loaded. */

#endif
