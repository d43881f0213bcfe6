/* cmd/cluster/cluster_policies.h - storage policies on the command line. */
#ifndef CMD_CLUSTER_CLUSTER_POLICIES_H
#define CMD_CLUSTER_CLUSTER_POLICIES_H

#include <jansson.h>

/* Prints the member "policies" of the cluster's status, with its warnings. Accepts NULL. */
void cluster_print_policies(const json_t *policies, const json_t *rings);

int cluster_run_add_policy(int argc, char **argv);

#endif
