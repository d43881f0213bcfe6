/* cluster/members/cluster_etcd_watch.h - kills this node's etcd member when it hangs. cluster_etcd.c starts it again. */
#ifndef CLUSTER_MEMBERS_CLUSTER_ETCD_WATCH_H
#define CLUSTER_MEMBERS_CLUSTER_ETCD_WATCH_H

#include <sys/types.h>

#include "base/daemon.h"
#include "base/env.h"

enum { ETCD_WATCH_MS = 2000 }; /* Between two calls. */

struct cloud;
struct etcd_watch { /* Zeros at first. */
    pid_t pid;      /* The rest is about this process. */
    bool answered;
    struct daemon_silence silence;
};

/* Asks the member once, unless it has just answered another call. */
WAITS void cluster_etcd_watch(struct cloud *cloud, struct etcd_watch *watch);

#endif
