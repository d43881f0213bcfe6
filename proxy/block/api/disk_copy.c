/* proxy/block/api/disk_copy.c - see disk_copy.h.
 *
 * A server's job is repeated from its first step, also after its guest has started. So the disk itself says how far its copy
 * is. It begins with one sector, then gets an empty snapshot with its own ID, and only then grows. That snapshot goes when
 * the copy is whole. */
#include "proxy/block/api/disk_copy.h"

#include "base/schedule/flow_usage.h"
#include "proxy/block/api/private.h"

enum { EXTENTS = 64 };

int disk_has_snapshot(struct disk_service *disks, const struct disk_id *id, const struct disk_id *snapshot,
                      int64_t deadline, struct error *err)
{
    struct disk *disk = NULL;
    int rc = disk_open(disks, id, snapshot, DISK_READ_ONLY, deadline, &disk, err);

    if (rc == 0)
        disk_close(disk);
    return rc;
}

/* Pieces are written in order, so only the last one that has data can be incomplete. */
WAITS static int count_copied(struct disk_service *disks, const struct disk_id *id, int64_t deadline,
                              uint32_t *ret_pieces, struct error *err)
{
    struct disk *disk = NULL;
    uint64_t at = 0, data_end = 0;
    int rc = disk_open(disks, id, NULL, 0, deadline, &disk, err);

    if (rc)
        return rc;
    while (rc == 0 && at < disk_size(disk)) {
        struct disk_extent extents[EXTENTS];
        uint32_t count = 0;

        rc = disk_extents(disk, NULL, at, disk_size(disk) - at, extents, EXTENTS, &count, err);
        if (rc == 0 && count == 0)
            rc = error_set(err, -E_CORRUPT, "the disk does not say what it has");
        for (uint32_t i = 0; i < count; i++) {
            at += extents[i].size;
            data_end = extents[i].flags & DISK_HOLE ? data_end : at;
        }
    }
    disk_close(disk);
    *ret_pieces = data_end > DISK_COPY_PIECE_BYTES ? (uint32_t)(data_end / DISK_COPY_PIECE_BYTES) - 1 : 0;
    return rc;
}

struct time_share {
    struct env *env;
    int64_t ends;
    uint32_t least; /* A call that ended before this piece would get no further than the last one. */
};

WAITS static int pause_if_due(void *ctx, const struct backup_progress *progress)
{
    const struct time_share *share = ctx;

    return progress->settled >= share->least && env_now(share->env) >= share->ends ? -EAGAIN : 0;
}

int cinder_disk_encrypt_image(struct cinder *cinder, const char *disk_id, const struct disk_shape *shape,
                              const struct disk_id *image, int64_t deadline, struct error *err)
{
    const struct disk_shape seed = {.size = DISK_SECTOR, .policy = shape->policy, .encrypt = true};
    struct disk_service *disks = cinder->options.disks;
    struct disk_id id = disk_id_of(disk_id);
    struct time_share share = {.env = cinder->options.env, .ends = deadline};
    struct backup_watch watch = {pause_if_due, &share, 0};
    struct disk_info info;
    int rc = disk_info(disks, &id, deadline, &info, err);

    if (rc == -ENOENT || (rc == 0 && info.size == seed.size))
        rc =
            disk_create(disks, &id, &seed, deadline, err) ?: disk_snapshot(disks, &id, &id, 1, deadline, err);
    if (rc)
        return rc;
    rc = disk_has_snapshot(disks, &id, &id, deadline, err);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    rc = disk_resize(disks, &id, shape->size, deadline, err)
             ?: count_copied(disks, &id, deadline, &watch.settled, err);
    if (rc)
        return rc;
    share.least = watch.settled + 2;
    struct flow former = task_set_job(FLOW_JOB_VOLUME_COPY, FLOW_BULK);
    rc = cinder_disk_take_snapshot(cinder, disk_id, image, image, &watch, deadline, err);
    task_set_flow(former);
    return rc ?: disk_snapshot_delete(disks, &id, &id, env_now(share.env) + CINDER_JOB_MS * NS_PER_MS, err);
}

int disk_check_copied(struct disk_service *disks, const char *disk_id, int64_t deadline, struct error *err)
{
    struct disk_id id = disk_id_of(disk_id);
    struct disk_info info;
    int rc = disk_info(disks, &id, deadline, &info, err);

    if (rc || info.size == DISK_SECTOR)
        return rc ?: -ENOENT;
    rc = disk_has_snapshot(disks, &id, &id, deadline, err);
    return rc == -ENOENT ? 0 : rc ?: -ENOENT;
}
