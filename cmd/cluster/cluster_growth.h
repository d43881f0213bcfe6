/* cmd/cluster/cluster_growth.h - the commands of admin/policies/growth.h. */
#ifndef CMD_CLUSTER_CLUSTER_GROWTH_H
#define CMD_CLUSTER_CLUSTER_GROWTH_H

int cluster_run_raise_metadata(int argc, char **argv);
int cluster_run_set_default(int argc, char **argv);
int cluster_run_migrate(int argc, char **argv);
int cluster_run_remove_policy(int argc, char **argv);
int cluster_run_migrations(int argc, char **argv);

#endif
