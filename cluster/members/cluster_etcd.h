/* cluster/members/cluster_etcd.h - members of etcd that nodes with the control role run themselves, so that the control store survives a lost machine.
 *
 * A node's member has its files in DATA/etcd and listens behind the ports of the node: RPC + 2 for clients, RPC + 3 for the others. It accepts
 * only the certificates of control nodes; the others go through those (gateway.c). Everybody learns from the nodes' records whom to ask, and keeps it in DATA/etcd-members. */
#ifndef CLUSTER_MEMBERS_CLUSTER_ETCD_H
#define CLUSTER_MEMBERS_CLUSTER_ETCD_H

#include <sys/types.h>

#include "cluster/cloud.h"

struct cloud;
enum { ETCD_CLIENT_PORT = 2, ETCD_PEER_PORT = 3 };
uint64_t cluster_etcd_quota_bytes(void);   /* 8 GiB, unless a test sets $RINGSTACK_ETCD_QUOTA_MIB. */

/* "https://HOST:PORT" that many ports behind a node's address. */
void cluster_etcd_url(const char *address, unsigned ports, char ret[CONTROL_ETCD_URL_MAX]);

/* --- In a process. Nothing of this does anything unless [etcd] says 'own'. --- */
/* Whom to ask first, before the store is opened: what was kept, else what the configuration names. */
int        cluster_etcd_recall(struct cloud *cloud, struct error *err);
WAITS int  cluster_etcd_start(struct cloud *cloud, struct error *err);    /* After that; on other nodes than those of the control role nothing. */
WAITS void cluster_etcd_stop(struct cloud *cloud);                        /* After the store was closed. */
int        cluster_etcd_renew(struct cloud *cloud, struct error *err);    /* This node has a new certificate. */
WAITS int  cluster_etcd_restart(struct cloud *cloud, struct error *err);  /* So that its member reads tls/ca.pem. It may not serve yet. */
WAITS void cluster_etcd_follow(struct cloud *cloud);                      /* The nodes' records changed. */
/* Before the node's record gets a new address: removes its member if that has no vote yet. cluster_etcd_move() then starts a new one. */
WAITS int  cluster_etcd_drop_learner(struct cloud *cloud, const char *former_address, struct error *err);
/* Tells the other members where this node's member is, if they have another address, and then sets '*io_moved'. With that set, it
 * fails until the member serves. */
WAITS int  cluster_etcd_move(struct cloud *cloud, bool *io_moved, struct error *err);
/* A node joins with the control role, or is to go. -E_CONFLICT: it is not possible now; the text says why. */
WAITS int  cluster_etcd_add(struct cloud *cloud, const char *address, struct error *err);
WAITS int  cluster_etcd_remove(struct cloud *cloud, const char *address, struct error *err);

/* cluster_defragment.c. The second before the store is closed, also if the first was never called. */
int        cluster_defragment_start(struct cloud *cloud);
WAITS void cluster_defragment_stop(struct cloud *cloud);

/* --- For `cluster init`: the first member, for as long as the command writes into it. --- */
struct etcd_seat {
    const char *data, *address;   /* Of the node. */
    uint32_t    node;
};
bool       etcd_seat_possible(void);   /* etcd is installed. */
/* 'initial': "NAME=URL,..." of a store that is new, or that it is to join; NULL: it has been a member before. -ENOENT: etcd is not installed. */
WAITS int  etcd_seat_start(struct env *env, const struct etcd_seat *seat, const char *initial, bool fresh, pid_t *ret_pid, struct error *err);
WAITS void etcd_seat_stop(struct env *env, pid_t pid);

#endif
