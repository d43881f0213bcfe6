/* proxy/block/disk/flatten.c - a clone that needs its parent no more.
 *
 * By flattening, or because all of it was written anew: when neither its map nor one of its snapshots names a segment of an
 * ancestor, the parent's snapshot is told, and may go. */
#include <stdlib.h>

#include "base/log.h"
#include "proxy/block/disk/private.h"

static bool foreign(const struct disk *disk, uint64_t segment)
{
    return segment / GROUP_SEGMENTS < disk->head.own_group;
}

/* --- Letting go. --- */

static bool needs_parent(const struct disk *disk)
{
    for (uint32_t i = 0; i < disk->table.count && disk->table.group[i]->about.number < disk->head.own_group; i++) {
        if (disk->table.group[i]->base || pinned(disk, disk->table.group[i]->about.number))
            return true;
        for (uint32_t n = 0; n < GROUP_SEGMENTS; n++)
            if (group_segment(disk->table.group[i], n).live > 0)
                return true;
    }
    for (uint32_t i = 0; i < disk->indexes; i++)
        if (foreign(disk, disk->index[i].segment))
            return true;
    return false;
}

static int own_all(void *ctx, bool exists, struct head *head, struct error *err)
{
    (void)ctx;
    (void)exists;
    (void)err;
    head->cloned = false;
    return 0;
}

WAITS int parent_leave(struct disk *disk, struct error *err)
{
    int64_t deadline = env_now(disk->service->env) + READ_MS * NS_PER_MS;
    char    name[2 * DISK_ID_BYTES + 1];
    int     rc;

    pins_drop_deleted(disk);
    /* A snapshot that is being made may need what the disk itself does not any more, and is not among the pins yet. */
    if (!disk->head.cloned || holds_need_segments(disk) || needs_parent(disk))
        return 0;
    rc = pins_update(disk, err);
    if (rc || holds_need_segments(disk) || needs_parent(disk))
        return rc;
    rc = child_remove(disk->service, &disk->head.parent, &disk->head.parent_snapshot, &disk->id, deadline, err);
    if (rc == 0)
        rc = own_head_update(disk, own_all, NULL, deadline, err);
    if (rc == 0)
        log_info("disk.flat", "disk=%s", disk_name(&disk->id, name));
    return rc;
}

WAITS int parent_may_need_less(struct disk_service *s, const struct head *clone, struct error *err)
{
    struct disk_id        id = clone->parent_snapshot;
    struct snapshot_state snapshot;
    struct shard          shard;
    int                   rc = disk_shard(s, &clone->parent, &shard, err);

    if (rc)
        return rc;
    rc = snapshot_state_read(s, &shard, &id, disk_call_deadline(s), &snapshot, err);
    if (rc == 0)
        free(snapshot.child);
    if (rc == 0 && snapshot.dying)
        rc = head_note_release(s, &shard, disk_call_deadline(s), err);
    disk_shard_drop(&shard);
    return rc == -ENOENT ? 0 : rc;
}

/* --- Copying what is the parent's. --- */

WAITS int flatten(struct disk *disk, int64_t deadline, struct error *err)
{
    uint64_t leaf = 0, leaves = map_leaves(disk->head.view.size);
    int      rc = 0;

    if (!disk->head.cloned)
        return 0;
    while (leaf < leaves && rc == 0) {
        rc = env_now(disk->service->env) < deadline ? moves_rewrite(disk, foreign, &leaf, leaves, err)
                                                     : error_set(err, -ETIMEDOUT, "a part of the disk was copied; call again");
    }
    if (rc == 0)
        rc = disk_checkpoint(disk, err);
    if (rc == 0 && disk->head.cloned)
        rc = error_set(err, -EBUSY, "snapshots of the disk still need what it was cloned from");
    return rc;
}
