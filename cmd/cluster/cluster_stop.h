/* cmd/cluster/cluster_stop.h - `ringstack cluster ok-to-stop`, and the same check before maintenance. */
#ifndef CMD_CLUSTER_CLUSTER_STOP_H
#define CMD_CLUSTER_CLUSTER_STOP_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "cmd/client.h"

enum { STOP_TIMEOUT_S = 3600, STOP_TIMEOUT_MAX_S = 7 * 24 * 3600 };

struct stop_options {
    uint64_t node; /* 0: the local one. */
    bool wait, allow_outage;
    bool roll; /* The mark is that of `cluster roll`, and a node that is down gets no yes for that. */
    uint64_t timeout_s; /* Of the wait; 0: STOP_TIMEOUT_S. */
};

int cluster_run_ok_to_stop(int argc, char **argv);

/* Both print what stands against the stop. The first does not wait, and heeds only an outage that no wait avoids. */
bool cluster_stop_is_outage(struct client *client, const struct stop_options *options);
bool cluster_await_stop(struct client *client, const struct stop_options *options);

/* Puts the node into maintenance once it can stop, and returns the answer of that call. NULL: it is not in maintenance
 * by this call, and why was printed. */
json_t *cluster_begin_maintenance(struct client *client, const struct stop_options *options);

#endif
