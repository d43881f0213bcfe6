/* See point_disk.h. */
#include "compute/backup/files/point_disk.h"

#include "compute/server/life/life.h"
#include "proxy/block/api/backups.h"

int point_disk_open(struct recovery *recovery, const Rs__RecoveryPart *part, struct point_disk *ret,
                    struct error *err)
{
    const struct nova_options *services = &recovery->nova->options;
    struct disk_id disk = disk_id_of(part->disk_id), snapshot = disk_id_of(part->id);
    int rc = 0;

    *ret = (struct point_disk){0};
    if (text_is(part->type, "backup"))
        return cinder_backup_reader_open(services->cinder, part->id, &ret->backup, &ret->size, err);
    if (text_is(part->type, "image")) {
        const struct cinder_images *images = glance_images(services->glance);
        rc = images->disk(images->ctx, part->id, life_policy(recovery->nova)->name, &disk, err);
        snapshot = disk;
    }
    if (rc == 0)
        rc = disk_open(services->disks, &disk, &snapshot, DISK_READ_ONLY,
                       env_now(services->env) + STEP_MS * NS_PER_MS, &ret->snapshot, err);
    if (rc == 0)
        ret->size = disk_size(ret->snapshot);
    return rc;
}

int point_disk_read(struct point_disk *disk, uint64_t offset, uint32_t size, uint8_t *to, struct error *err)
{
    struct buf_part *parts = NULL;
    struct arena arena;
    uint32_t count = 0;

    assert(offset <= disk->size && size <= disk->size - offset);
    if (disk->backup)
        return cinder_backup_reader_read(disk->backup, offset, size, to, err);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = disk_read(disk->snapshot, offset, size, &arena, &parts, &count, err);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        memcpy(to, parts[i].buf->data + parts[i].offset, parts[i].size);
        to += parts[i].size;
        buf_unref(parts[i].buf);
    }
    arena_done(&arena);
    return rc;
}

void point_disk_close(struct point_disk *disk)
{
    if (disk->snapshot)
        disk_close(disk->snapshot);
    cinder_backup_reader_close(disk->backup);
    *disk = (struct point_disk){0};
}
