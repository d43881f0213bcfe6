/* cluster/version.h - the stored version of the cluster: the release that all members have reached.
 * docs/formats/members.md */
#ifndef CLUSTER_VERSION_H
#define CLUSTER_VERSION_H

#include "base/release.h"
#include "cluster/cluster.h"

#define CLUSTER_VERSION_KEY "cluster/version"

/* Once the members are known. Reads the stored version, and from then on raises it when all members run this release.
 * -E_CONFLICT: the cluster has reached a later release. */
WAITS int cluster_version_start(struct cloud *cloud, struct error *err);

/* May the cluster use what that release added? Only the stored version decides, so it does not matter who is up.
 * Any loop. */
bool cluster_at_least(const struct cloud *cloud, enum release_number release);

#endif
