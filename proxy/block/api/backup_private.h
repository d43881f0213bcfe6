/* proxy/block/api/backup_private.h - backups of volumes: what the files of their API share (backup_*.c).
 *
 *   creating ---> available <---> restoring (a volume from it)
 *      '--> error     '---------> deleting ---> gone, or error_deleting
 *
 * The volume (or snapshot) is "backing-up" meanwhile, and the one that is restored to "restoring-backup". */
#ifndef PROXY_BLOCK_API_BACKUP_PRIVATE_H
#define PROXY_BLOCK_API_BACKUP_PRIVATE_H

#include "proto/cinder_backup.pb-c.h"
#include "proxy/block/api/private.h"
#include "proxy/block/backup/backup.h"

#define BACKUP_OF(record) MIRROR_MESSAGE(record, Rs__CinderBackup)
#define BACKUP_CONTAINER "volumebackups"     /* Unless the client names another one. */

/* backup_api.c */
json_t *backup_json(struct rest_call *call, const Rs__CinderBackup *backup, bool brief);
int     backup_claim(struct rest_call *call, int64_t gigabytes);   /* One more backup of that size. */

/* backup_work.c: into a transaction that ends the backup's job: what was held for it gets its status back. 'about': of the volume that was
 * restored. -ENOMEM. */
int     backup_let_go(struct txn *txn, const Rs__CinderBackup *backup, bool restored, struct slice about);

/* backup_record.c */
HANDLER(backup_export);
HANDLER(backup_import);

extern const struct rest_routes cinder_backup_routes;

#endif
