/* cmd/cluster_volume_backup.h - `ringstack cluster volume-backup`: lists, imports and verifies volume backups. */
#ifndef CMD_CLUSTER_VOLUME_BACKUP_H
#define CMD_CLUSTER_VOLUME_BACKUP_H

int cluster_run_volume_backup(int argc, char **argv);

#endif
