/* admin/backup/control/control_backup_transfer.h - moves a backup to a target and back, as steps of the transfer engine. */
#ifndef ADMIN_BACKUP_CONTROL_CONTROL_BACKUP_TRANSFER_H
#define ADMIN_BACKUP_CONTROL_CONTROL_BACKUP_TRANSFER_H

#include "cluster/cloud_private.h"

/* 0: the target has returned the file's bytes under that key. A file of several parts outlasts an outage. */
WAITS int control_backup_transfer(struct cloud *cloud, const char *target, const char *key, struct slice file,
                                  struct error *err);

#endif
