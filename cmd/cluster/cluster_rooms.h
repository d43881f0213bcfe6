/* cmd/cluster/cluster_rooms.h - `ringstack cluster two-rooms`. */
#ifndef CMD_CLUSTER_CLUSTER_ROOMS_H
#define CMD_CLUSTER_CLUSTER_ROOMS_H

int cluster_run_two_rooms(int argc, char **argv);

#endif
