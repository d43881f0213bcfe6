/* cmd/cluster/cluster_roll.h - `ringstack cluster roll`: the operator's command for each machine in turn. */
#ifndef CMD_CLUSTER_CLUSTER_ROLL_H
#define CMD_CLUSTER_CLUSTER_ROLL_H

int cluster_run_roll(int argc, char **argv);

#endif
