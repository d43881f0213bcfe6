/* proxy/block/api/backup_progress.h - how far backups and restores have come, by their records. For the loop thread. */
#ifndef PROXY_BLOCK_API_BACKUP_PROGRESS_H
#define PROXY_BLOCK_API_BACKUP_PROGRESS_H

#include "control/mirror.h"
#include "proxy/block/api/cinder.h"

/* The backup is unfinished, and waits for its target or for the restore of its volume. Its owner may give up. */
bool cinder_backup_is_stuck(const struct cinder *cinder, const struct mirror_record *record);

/* Both count bytes of the disk, with its holes, and give 0 for work that has not begun or has failed. */
uint64_t cinder_backup_saved_bytes(const struct cinder *cinder, const char *id);
/* 'volume_id' is the new volume of cinder_backup_restore(). */
uint64_t cinder_backup_restored_bytes(const struct cinder *cinder, const char *id, const char *volume_id);

#endif
