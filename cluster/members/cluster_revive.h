/* cluster/members/cluster_revive.h - `ringstack cluster restore` where nodes run an etcd of the cluster's own. */
#ifndef CLUSTER_MEMBERS_CLUSTER_REVIVE_H
#define CLUSTER_MEMBERS_CLUSTER_REVIVE_H

#include "control/dump.h"

/* 0: the file configures such a node with this data directory. -E_CONFLICT: one with an external etcd. */
int cluster_revive_check(const char *config_file, const char *data, struct error *err);
/* Makes the node of this configuration the only member of a new one, which has what was dumped; the old member's files are out of the way. */
WAITS int cluster_revive(struct env *env, const char *config_file, const char *data, const struct dump_source *source, struct error *err);

#endif
