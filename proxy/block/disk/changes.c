/* proxy/block/disk/changes.c - what may have changed since a snapshot: two maps, compared from their roots down.
 *
 * Segments never change and numbers are never given again, so blocks with the same place have the same bytes, and nodes with the same
 * reference have the same places: what nobody touched costs one look for 4 GiB. What only moved counts as changed. */
#include "proxy/block/disk/private.h"

enum { OPEN_MS = 30 * 1000 };

WAITS void before_forget(struct disk *disk)
{
    struct disk *before = disk->before;

    disk->before = NULL;
    if (before)
        disk_close(before);
}

WAITS int before_open(struct disk *disk, const struct disk_id *snapshot, struct disk **ret_before, struct error *err)
{
    int64_t      deadline = env_now(disk->service->env) + OPEN_MS * NS_PER_MS;
    struct disk *before;
    int          rc = disk_open(disk->service, &disk->id, snapshot, DISK_READ_ONLY, deadline, &before, err);

    if (rc)
        return rc;
    if (disk->before != before) {
        before_forget(disk);
        if (!disk->before) {   /* Nobody else was faster. */
            before->handles++;
            disk->before = before;
        }
    }
    *ret_before = before;
    return 0;
}

static bool touched(const struct disk *disk, uint64_t leaf)
{
    return (disk->map.now.count && delta_find(&disk->map.now, leaf)) || (disk->map.frozen.count && delta_find(&disk->map.frozen, leaf));
}

WAITS int before_same(struct disk *disk, struct disk *before, uint64_t block, uint64_t *ret_count, struct error *err)
{
    uint64_t first = block / NODE_SPOTS, leaf = first, root = leaf / NODE_SPOTS, version = disk->map.version, now, then;
    uint32_t phase = reader_enter(disk);
    int      rc = map_ref(disk, root, false, &now, err);

    *ret_count = 0;
    if (rc == 0)
        rc = map_ref(before, root, false, &then, err);
    if (rc == 0 && now == then) {
        while (leaf / NODE_SPOTS == root && !touched(disk, leaf) && !touched(before, leaf))
            leaf++;
    } else if (rc == 0) {
        rc = map_ref(disk, leaf, true, &now, err);
        if (rc == 0)
            rc = map_ref(before, leaf, true, &then, err);
        leaf += rc == 0 && now == then && !touched(disk, leaf) && !touched(before, leaf);
    }
    reader_leave(disk, phase);
    if (version != disk->map.version)   /* A checkpoint came between: what it took in is not touched any more. */
        return 0;
    if (rc == 0 && leaf > first)
        *ret_count = leaf * NODE_SPOTS - block;
    return rc;
}
