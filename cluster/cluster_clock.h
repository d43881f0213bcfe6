/* cluster/cluster_clock.h - keeps this process on cluster time (control/cluster_time.h), from the other
 * nodes' status answers. */
#ifndef CLUSTER_CLUSTER_CLOCK_H
#define CLUSTER_CLUSTER_CLOCK_H

#include <stdbool.h>

#include "base/error.h"
#include "cluster/cloud.h"
#include "control/cluster_time.h"
#include "proto/cluster.pb-c.h"

struct cloud;

struct cluster_clock {
    struct cluster_time time;
    struct clock_sample sample[CLOUD_NODES_MAX]; /* By place in the plan. */
    struct clock_sample others[CLOUD_NODES_MAX]; /* Of the vote at hand. */
    int64_t asking_since;                        /* env_now() when the members became known. */
    int64_t kept_s, kept_peak;
};

/* Before any other task reads the time. */
WAITS void cluster_clock_init(struct cloud *cloud);
int cluster_clock_start(struct cloud *cloud);
/* Once the other nodes are being asked: returns when they agree on the time, or too few answer. */
WAITS int cluster_clock_await(struct cloud *cloud);

void cluster_clock_tell(struct cloud *cloud, Rs__NodeStatusReply *status);
/* The answer of the node at `place` in the plan, to a question sent at `began` (env_now()). NULL: none came. */
void cluster_clock_hear(struct cloud *cloud, uint32_t place, const Rs__NodeStatusReply *status,
                        int64_t began);

/* Until then, env_wall() is the machine's clock. */
bool cluster_clock_voted(const struct cloud *cloud);
/* Days that env_wall() has leapt beyond env_wall_certain(), unconfirmed; 0: there is no such doubt. */
int64_t cluster_clock_leap_days(const struct cloud *cloud);

#endif
