/* proxy/block/api/backup_progress.c - see backup_progress.h. */
#include "proxy/block/api/backup_progress.h"

#include "proxy/block/api/lazy_private.h"
#include "proxy/block/api/lazy_wait.h"

enum { GIB_SHIFT = 30 };

bool cinder_backup_is_stuck(const struct cinder *cinder, const struct mirror_record *record)
{
    const Rs__CinderBackup *backup = BACKUP_OF(record);

    return backup_job_of(backup) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE &&
           (backup->failing_since || lazy_job_waits(cinder, record));
}

uint64_t cinder_backup_saved_bytes(const struct cinder *cinder, const char *id)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);

    if (record == NULL)
        return 0;
    const Rs__CinderBackup *backup = BACKUP_OF(record);
    if (rest_is_word("available restoring", slice_str(backup->status)))
        return (uint64_t)backup->size << GIB_SHIFT;
    return backup_job_of(backup) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE ? (uint64_t)backup->done_bytes : 0;
}

uint64_t cinder_backup_restored_bytes(const struct cinder *cinder, const char *id, const char *volume_id)
{
    const struct mirror *mirror = &cinder->rest.mirror;
    const struct mirror_record *lazy = mirror_get(mirror, LAZY_RESTORE, volume_id);
    const struct mirror_record *backup = mirror_get(mirror, BACKUP, id);
    const struct mirror_record *volume = mirror_get(mirror, VOLUME, volume_id);

    if (lazy)
        return LAZY_OF(lazy)->done_bytes;
    if (backup && backup_job_of(BACKUP_OF(backup)) == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE &&
        strcmp(BACKUP_OF(backup)->restore_volume_id, volume_id) == 0)
        return (uint64_t)BACKUP_OF(backup)->done_bytes;
    if (volume == NULL ||
        rest_is_word("creating restoring-backup error error_restoring", slice_str(VOLUME_OF(volume)->status)))
        return 0;
    return (uint64_t)VOLUME_OF(volume)->size << GIB_SHIFT;
}
