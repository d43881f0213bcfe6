/* cluster/version.h - the stored version of the cluster: the release that all members have reached.
 * docs/formats/members.md */
#ifndef CLUSTER_VERSION_H
#define CLUSTER_VERSION_H

#include "cluster/cluster.h"

#define CLUSTER_VERSION_KEY "cluster/version"

/* 100 times a release's major number, plus its minor number. */
enum cluster_version { RELEASE_0_6 = 6 };

/* Once the members are known. Reads the stored version, and from then on raises it when all members run this release. */
WAITS int cluster_version_start(struct cloud *cloud);

/* May the cluster use what that release added? A member that is down does not change the answer. Any loop. */
bool cluster_at_least(const struct cloud *cloud, enum cluster_version release);

#endif
