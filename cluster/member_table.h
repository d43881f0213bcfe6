/* cluster/member_table.h - the records of the cluster's members, and what this node has as a member.
 *
 * cluster/members/ changes these on the control loop, after task_exclusive() where data loops read them. */
#ifndef CLUSTER_MEMBER_TABLE_H
#define CLUSTER_MEMBER_TABLE_H

#include <limits.h>
#include <sys/types.h>

#include "base/conn.h"
#include "base/periodic.h"
#include "base/rpc.h"
#include "cluster/cloud.h"
#include "base/ip.h"
#include "ring/ring.h"

struct member_table {
    bool known;                                           /* The records were read. */
    const struct Rs__ClusterSettings *settings;           /* NULL: members are not stored. */
    const struct Rs__ClusterNode *node[NODE_ID_MAX + 1];  /* By ID: access.h. */
    uint32_t last_node;                                   /* The highest of those IDs. */
    const struct Rs__ClusterDevice *drive[RING_NONE + 1]; /* By ID, also of drives that left: roster.h. */
    uint16_t last_in_slot[RING_NONE + 1]; /* By cloud_slot(): the newest replacement; 0: none. */
    uint32_t departures;                  /* Of members in the plan. */
    uint32_t machines;                    /* The first rings wait for so many. */
    _Atomic uint32_t version;             /* Of the cluster: version.h. */
    char host[HOST_NAME_MAX + 1];         /* This machine's name. */
};

/* See members/certificates.h. */
struct own_certificates {
    struct rpc_credential credential; /* Of the node's certificate. */
    uint32_t next_roles;              /* That the node has at its next start. */
    const char *public_ca; /* The cluster's CA file, if that has signed the certificate of the public APIs. */
    char address[IP_TEXT_MAX]; /* The last public address that was found in that certificate. */
    bool
        renewing; /* One renewal runs at a time, so that the file has the last certificate that was issued. */
    int logged;   /* The last failure of a renewal. */
    struct periodic renewal;
};

enum {
    ETCD_LIST_MAX = CONTROL_ETCD_MEMBERS_MAX * CONTROL_ETCD_URL_MAX,
    GATEWAYS_TEXT_MAX = CONTROL_ETCD_MEMBERS_MAX * (CONN_ADDRESS_MAX + 16)
};

/* See members/cluster_etcd.h. */
struct etcd_access {
    struct control *
        store; /* The control store, if it is etcd and asked directly; or what gateway.c serves to this node. */
    pid_t pid;               /* This node's member; 0: none. */
    bool votes;              /* That member is no learner any more. */
    bool retired;            /* The node has left, so that member never starts again. */
    uint64_t revoked_digest; /* Of the revocation list that was written last. */
    char recalled[ETCD_LIST_MAX], members[ETCD_LIST_MAX]; /* URLs: from the file, and from the records. */
    char gateways[GATEWAYS_TEXT_MAX];                     /* As last written. */
    struct periodic defragment;
};

#endif
