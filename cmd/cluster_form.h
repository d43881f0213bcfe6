/* cmd/cluster_form.h - `ringstack cluster init`, `join`, `token`, `leave` and the like. Each gets its own name as argv[0]. */
#ifndef CMD_CLUSTER_FORM_H
#define CMD_CLUSTER_FORM_H

#include "cmd/client.h"

int cluster_run_init(int argc, char **argv);
int cluster_run_join(int argc, char **argv);
int cluster_run_set_roles(int argc, char **argv);
int cluster_run_set_node_address(int argc, char **argv);
int cluster_run_set_zone(int argc, char **argv);
int cluster_run_plain_http(int argc, char **argv);
int cluster_run_token(int argc, char **argv);
int cluster_run_reset_admin(int argc, char **argv);
int cluster_run_replace_secrets(int argc, char **argv);
int cluster_run_leave(int argc, char **argv);          /* cluster_leave.c */
int cluster_run_add_drive(int argc, char **argv);      /* cluster_drives.c */
int cluster_run_fail_drive(int argc, char **argv);
int cluster_run_clear_errors(int argc, char **argv);
int cluster_run_remove_drive(int argc, char **argv);
/* Removes a drive or a node, waits for the erasure, and prints what became of each drive. Takes 'request'. */
int cluster_call_removal(struct client *c, const char *path, json_t *request);
int cluster_run_backup(int argc, char **argv);         /* cluster_backup.c */
int cluster_run_restore(int argc, char **argv);        /* restore.c */
int cluster_run_adopt(int argc, char **argv);
int cluster_run_recover(int argc, char **argv);        /* cluster_recover.c */
int cluster_run_backups(int argc, char **argv);        /* cluster_recovery.c */
int cluster_run_recovery_key(int argc, char **argv);
int cluster_run_restore_report(int argc, char **argv);

/* Is this an empty directory, or can it be made? -EEXIST: a used drive. -ENOTEMPTY, -errno */
struct error;
int member_check_drive(const char *path, struct error *err);

#endif
