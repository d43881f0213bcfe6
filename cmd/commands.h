/* cmd/commands.h - the commands of bin/ringstack. Each gets its own name as
 * argv[0] and returns the exit status: 0, 1 (failed) or 2 (usage). */
#ifndef CMD_COMMANDS_H
#define CMD_COMMANDS_H

#include "base/version.h"

int cmd_dev(int argc, char **argv);
int cmd_node(int argc, char **argv);
int cmd_cluster(int argc, char **argv);
int cmd_status(int argc, char **argv);
int cmd_health(int argc, char **argv);
int cmd_acme(int argc, char **argv);
int cmd_activity(int argc, char **argv);
int cmd_activity_log(int argc, char **argv);
int cmd_alerts(int argc, char **argv);
int cmd_top(int argc, char **argv);
int cmd_usage(int argc, char **argv);
int cmd_login(int argc, char **argv);
int cmd_project(int argc, char **argv);
int cmd_user(int argc, char **argv);
int cmd_exposure(int argc, char **argv);
int cmd_encryption(int argc, char **argv);
int cmd_target(int argc, char **argv);
int cmd_protect(int argc, char **argv);
int cmd_replication(int argc, char **argv);
int cmd_backup(int argc, char **argv);
int cmd_bin(int argc, char **argv);
int cmd_schedule(int argc, char **argv);
int cmd_import(int argc, char **argv);
int cmd_network(int argc, char **argv);
int cmd_ring(int argc, char **argv);
int cmd_rebalance(int argc, char **argv);
int cmd_repair(int argc, char **argv);
int cmd_scrub(int argc, char **argv);
int cmd_inspect(int argc, char **argv);
int cmd_policy(int argc, char **argv);
int cmd_bench(int argc, char **argv);
int cmd_doctor(int argc, char **argv);
int cmd_pci(int argc, char **argv);
int cmd_sim(int argc, char **argv);

#endif
