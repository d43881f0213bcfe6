/* cmd/cluster/cluster_rebuild.h - `ringstack cluster auto-rebuild` and `cluster maintenance`. */
#ifndef CMD_CLUSTER_CLUSTER_REBUILD_H
#define CMD_CLUSTER_CLUSTER_REBUILD_H

#include <jansson.h>

int cluster_run_auto_rebuild(int argc, char **argv);
int cluster_run_maintenance(int argc, char **argv);

/* Prints what GET /rebuild answers. Accepts NULL. */
void cluster_print_rebuild(const json_t *rebuild);

#endif
