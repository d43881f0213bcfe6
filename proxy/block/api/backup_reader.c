/* A backup, opened by its record to be read anywhere. See backups.h. */
#include <stdlib.h>

#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"

struct cinder_backup_reader {
    struct cinder *cinder;
    struct arena arena; /* Of the record, which 'access' borrows from. */
    const Rs__CinderBackup *record;
    struct backup_access access;
    struct backup_reader *reader;
};

/* Damage that a reader meets must show in the backup's status too. */
WAITS static int verify_if_damaged(const struct cinder_backup_reader *r, int rc)
{
    if (backup_shows_damage(rc))
        (void)cinder_backup_verify(r->cinder, r->record->id, &(struct error){0});
    return rc;
}

int cinder_backup_reader_open(struct cinder *cinder, const char *id, struct cinder_backup_reader **ret_reader,
                              uint64_t *ret_size, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);

    if (record == NULL || !backup_is_whole(BACKUP_OF(record)))
        return error_set(err, -ENOENT, "backup %s is gone or damaged", id);
    struct cinder_backup_reader *r = calloc(1, sizeof *r);
    if (r == NULL)
        return -ENOMEM;
    r->cinder = cinder;
    arena_init(&r->arena, ARENA_LIMIT_DEFAULT);
    r->record = record_copy(&r->arena, record->message);
    int rc = r->record ? backup_access_open(cinder, r->record, &r->access, err) : -ENOMEM;
    if (rc == 0)
        rc = verify_if_damaged(
            r, backup_reader_open(&r->access.tools, &r->access.place, &r->reader, ret_size, err));
    if (rc) {
        cinder_backup_reader_close(r);
        return rc;
    }
    *ret_reader = r;
    return 0;
}

int cinder_backup_reader_read(struct cinder_backup_reader *reader, uint64_t offset, uint32_t size,
                              uint8_t *to, struct error *err)
{
    return verify_if_damaged(reader, backup_reader_read(reader->reader, offset, size, to, err));
}

void cinder_backup_reader_close(struct cinder_backup_reader *reader)
{
    if (reader == NULL)
        return;
    backup_reader_close(reader->reader);
    backup_access_close(&reader->access);
    arena_done(&reader->arena);
    free(reader);
}
