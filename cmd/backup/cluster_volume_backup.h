/* cmd/backup/cluster_volume_backup.h - `ringstack cluster volume-backup`: lists, imports and verifies volume backups. */
#ifndef CMD_BACKUP_CLUSTER_VOLUME_BACKUP_H
#define CMD_BACKUP_CLUSTER_VOLUME_BACKUP_H

#include "cmd/client.h"

/* Appends the backups of all pages of a listing or an import. Changes the marker of 'request', which it borrows. */
int volume_backup_pages(struct client *c, const char *path, json_t *request, json_t *backups);

int cluster_run_volume_backup(int argc, char **argv);

#endif
