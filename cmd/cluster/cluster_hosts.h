/* The commands of `ringstack cluster` that move servers off compute hosts. */
#ifndef CMD_CLUSTER_CLUSTER_HOSTS_H
#define CMD_CLUSTER_CLUSTER_HOSTS_H

int cluster_run_auto_restart(int argc, char **argv);
int cluster_run_drain(int argc, char **argv);
int cluster_run_spread(int argc, char **argv);

#endif
