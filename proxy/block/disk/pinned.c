/* proxy/block/disk/pinned.c - counts what a snapshot keeps; see pinned.h. */
#include "proxy/block/disk/pinned.h"

#include <stdlib.h>

#include "proxy/block/disk/retained.h"

/* A block lives from one moment to another, so of all other snapshots only the two neighbours need a look. */
struct views {
    struct disk *own;
    struct disk *older; /* NULL: there is none. */
    struct disk *newer; /* A snapshot, or else the disk. */
};

WAITS static int count_window(const struct views *v, uint64_t first, uint64_t *io_bytes)
{
    uint64_t own[WINDOW_BLOCKS], older[WINDOW_BLOCKS] = {0}, newer[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS];
    int rc = map_look(v->own, first, WINDOW_BLOCKS, own, sums, NULL);

    if (rc == 0)
        rc = map_look(v->newer, first, WINDOW_BLOCKS, newer, sums, NULL);
    if (rc == 0 && v->older)
        rc = map_look(v->older, first, WINDOW_BLOCKS, older, sums, NULL);
    /* A clone's parent keeps its own blocks anyway. */
    for (uint32_t i = 0; i < WINDOW_BLOCKS && rc == 0; i++)
        if (place_stored(own[i]) && own[i] != newer[i] && own[i] != older[i] &&
            place_segment(own[i]) / GROUP_SEGMENTS >= v->own->head.own_group)
            *io_bytes += BLOCK_BYTES;
    return rc;
}

/* The drives can fill during a long count. */
static bool exceeds_room(const struct disk *disk, uint64_t bytes)
{
    return bytes >= disk_measure_room(disk->service, disk->head.policy) + DISK_PINNED_BYTES_MIN;
}

WAITS static int compare_maps(const struct views *v, uint64_t enough_bytes, uint64_t *io_bytes)
{
    int rc = 0;

    for (uint64_t at = 0; rc == 0 && at * BLOCK_BYTES < disk_size(v->own) && *io_bytes < enough_bytes;) {
        uint64_t same = 0;

        if (exceeds_room(v->own, *io_bytes))
            break;
        rc = before_same(v->newer, v->own, at, &same, NULL);
        if (rc == 0 && same == 0)
            rc = count_window(v, at, io_bytes);
        at += same ? same : WINDOW_BLOCKS;
        if (rc == 0)
            rc = task_yield();
    }
    return rc;
}

static bool is_expendable(const struct disk_pinned *count, const struct disk_id *snapshot)
{
    for (size_t i = 0; i < count->expendable_count; i++)
        if (memcmp(&count->expendable[i], snapshot, sizeof *snapshot) == 0)
            return true;
    return false;
}

/* Opens the next snapshot in that direction whose data has to stay, if there is one. */
WAITS static int open_neighbour(struct disk *own, const struct head *head, const struct disk_pinned *count,
                                int direction, struct disk **ret_view)
{
    struct disk_service *s = own->service;

    for (int at = snapshot_at(head, &count->snapshot) + direction; at >= 0 && at < (int)head->snapshot_count;
         at += direction) {
        const struct disk_id *id = &head->snapshots[at];
        struct snapshot_state state;
        int rc = snapshot_state_read(s, &own->shard, id, disk_call_deadline(s), &state, NULL);

        if (rc)
            return rc;
        free(state.child);
        if ((!state.dying || state.children) && !is_expendable(count, id))
            return disk_open(s, &count->disk, id, DISK_READ_ONLY, disk_call_deadline(s), ret_view, NULL);
    }
    return 0;
}

WAITS static int count_pinned(struct views *v, const struct head *head, const struct disk_pinned *count,
                              uint64_t *ret_bytes)
{
    struct disk_service *s = v->own->service;
    int at = snapshot_at(head, &count->snapshot);
    int rc = at < 0 ? -ENOENT : open_neighbour(v->own, head, count, -1, &v->older);
    uint64_t bytes = 0;

    if (rc == 0)
        rc = open_neighbour(v->own, head, count, 1, &v->newer);
    if (rc)
        return rc;
    /* Without an older snapshot, the cleaner's own count is exact as of its last scan. */
    if (!v->older && head->retained_known && head->retained[at] != RETAINED_RELEASED &&
        head->retained[at] * BLOCK_BYTES >= count->enough_bytes) {
        *ret_bytes = head->retained[at] * BLOCK_BYTES;
        return 0;
    }
    if (!v->newer)
        rc = disk_open_reader(s, &count->disk, disk_call_deadline(s), &v->newer, NULL);
    if (rc == 0)
        rc = compare_maps(v, count->enough_bytes, &bytes);
    if (rc == 0)
        *ret_bytes = bytes;
    return rc;
}

int disk_count_pinned(struct disk_service *s, const struct disk_pinned *count, uint64_t *ret_bytes)
{
    struct disk_service *home = disk_service_for(s, &count->disk);
    struct views views = {0};
    struct head head = {0};
    struct task_visit visit;

    if (s->stopping)
        return -ECANCELED;
    wait_group_add(&s->asked, 1);
    task_visit(&visit, home->env);
    int rc = disk_open(home, &count->disk, &count->snapshot, DISK_READ_ONLY, disk_call_deadline(home),
                       &views.own, NULL);
    if (rc == 0)
        rc = disk_head_read(home, &views.own->shard, disk_call_deadline(home), &head, NULL);
    if (rc == 0)
        rc = count_pinned(&views, &head, count, ret_bytes);
    head_done(&head);
    disk_close(views.newer);
    disk_close(views.older);
    disk_close(views.own);
    task_visit_end(&visit);
    wait_group_done(&s->asked);
    return rc;
}
