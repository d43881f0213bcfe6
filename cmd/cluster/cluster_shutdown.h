/* cmd/cluster/cluster_shutdown.h - `ringstack cluster shutdown`. */
#ifndef CMD_CLUSTER_CLUSTER_SHUTDOWN_H
#define CMD_CLUSTER_CLUSTER_SHUTDOWN_H

int cluster_run_shutdown(int argc, char **argv);

#endif
