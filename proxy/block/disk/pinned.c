/* proxy/block/disk/pinned.c - counts what a snapshot keeps; see pinned.h. */
#include "proxy/block/disk/pinned.h"

#include "proxy/block/disk/private.h"

WAITS static int count_window(struct disk *disk, struct disk *before, uint64_t first, uint64_t *io_bytes)
{
    uint64_t now[WINDOW_BLOCKS], then[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS];
    int rc = map_look(disk, first, WINDOW_BLOCKS, now, sums, NULL);

    if (rc == 0)
        rc = map_look(before, first, WINDOW_BLOCKS, then, sums, NULL);
    /* A clone's parent keeps its own blocks anyway. */
    for (uint32_t i = 0; i < WINDOW_BLOCKS && rc == 0; i++)
        if (place_stored(then[i]) && then[i] != now[i] &&
            place_segment(then[i]) / GROUP_SEGMENTS >= disk->head.own_group)
            *io_bytes += BLOCK_BYTES;
    return rc;
}

WAITS static int compare_maps(struct disk *disk, struct disk *before, uint64_t enough_bytes,
                              uint64_t *io_bytes)
{
    int rc = 0;

    for (uint64_t at = 0; rc == 0 && at * BLOCK_BYTES < disk_size(before) && *io_bytes < enough_bytes;) {
        uint64_t same = 0;

        rc = before_same(disk, before, at, &same, NULL);
        if (rc == 0 && same == 0)
            rc = count_window(disk, before, at, io_bytes);
        at += same ? same : WINDOW_BLOCKS;
        if (rc == 0)
            rc = task_yield();
    }
    return rc;
}

int disk_count_pinned(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot,
                      uint64_t enough_bytes, uint64_t *ret_bytes)
{
    struct disk_service *home = disk_service_for(s, id);
    struct disk *disk = NULL, *before = NULL;
    struct task_visit visit;
    uint64_t bytes = 0;

    if (s->stopping)
        return -ECANCELED;
    wait_group_add(&s->asked, 1);
    task_visit(&visit, home->env);
    int rc = disk_open(home, id, snapshot, DISK_READ_ONLY, disk_call_deadline(home), &before, NULL);
    if (rc == 0)
        rc = disk_open_reader(home, id, disk_call_deadline(home), &disk, NULL);
    if (rc == 0)
        rc = compare_maps(disk, before, enough_bytes, &bytes);
    disk_close(disk);
    disk_close(before);
    task_visit_end(&visit);
    wait_group_done(&s->asked);
    if (rc == 0)
        *ret_bytes = bytes;
    return rc;
}
