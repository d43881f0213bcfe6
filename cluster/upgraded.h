/* cluster/upgraded.h - which features every node has, also while a node is down. docs/formats/members.md */
#ifndef CLUSTER_UPGRADED_H
#define CLUSTER_UPGRADED_H

#include "cluster/cluster.h"

/* On a proxy, once the members are known. */
int upgraded_start(struct cloud *cloud);

/* As cluster_all_have(), for requests that must work while a node is down. A node that this process has never heard
 * has the features that all nodes were once seen with. Any loop. */
bool upgraded_all_have(const struct cloud *cloud, enum node_feature feature);

#endif
