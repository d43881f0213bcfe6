/* cluster/members/etcd_leader.h - keeps the leader of the managed etcd off the witness. */
#ifndef CLUSTER_MEMBERS_ETCD_LEADER_H
#define CLUSTER_MEMBERS_ETCD_LEADER_H

#include "cluster/cloud_private.h"

/* On the witness: if its member leads, a member in a room takes over. Every write would otherwise travel to the
 * witness and back. The witness must be able to win an election, since it alone may have the newest changes. */
WAITS void etcd_leader_leave_witness(struct cloud *cloud);

#endif
