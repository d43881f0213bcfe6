/* The commands of `ringstack cluster` that move servers off compute hosts. */
#ifndef CMD_CLUSTER_CLUSTER_HOSTS_H
#define CMD_CLUSTER_CLUSTER_HOSTS_H

#include "cmd/client.h"

/* Both print their progress, and return the exit status. */
int cluster_drain(struct client *c, const char *name, uint64_t timeout_s);
int cluster_spread(struct client *c, uint64_t timeout_s);

int cluster_run_auto_restart(int argc, char **argv);
int cluster_run_drain(int argc, char **argv);
int cluster_run_spread(int argc, char **argv);

#endif
