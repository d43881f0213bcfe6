/* cluster/members/node_address.h - a node changes its address.
 *
 * The node's configuration says where it is. Its record, its certificate and its member of etcd must agree before it
 * serves, so each start compares them and corrects what differs. A start that is cut short leaves the rest to the next. */
#ifndef CLUSTER_MEMBERS_NODE_ADDRESS_H
#define CLUSTER_MEMBERS_NODE_ADDRESS_H

#include "cluster/cloud_private.h"
#include "proto/cluster.pb-c.h"

/* May that node have this address? Once the members and the cluster's version are known. -E_SYNTAX, -E_CONFLICT */
int node_address_check(const struct cloud *cloud, uint32_t node, const char *address, struct error *err);
/* For who issues the node's certificate: checks the address, and puts it into the record. */
int node_address_change(const struct cloud *cloud, Rs__ClusterNode *record, char *address,
                        struct arena *arena, struct error *err);
/* A step of the start. */
WAITS int node_address_settle(struct cloud *cloud, struct error *err);

#endif
