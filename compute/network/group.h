/* compute/network/group.h - what the files of security groups share. */
#ifndef COMPUTE_NETWORK_GROUP_H
#define COMPUTE_NETWORK_GROUP_H

#include "compute/network/private.h"
#include "compute/network/rule.h"

#define GROUP_DEFAULT "default"
enum { GROUP_RULES_MAX = 1000 };   /* A group is one record: these stay well below CONTROL_VALUE_MAX. */

/* Everything may go out; with 'own' the group's members may come in. False: no memory. */
bool group_rules_first(struct txn *txn, Rs__NeutronSecurityGroup *group, bool own);

#endif
