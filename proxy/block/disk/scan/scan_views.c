/* proxy/block/disk/scan/scan_views.c - takes a scan through the views of a disk, its snapshots and their clones; see scan.h.
 *
 * A *series* is a run of snapshots with the same checkpoint. Each of them mostly adds indexes to the one before, so a
 * single view advances through the series. Each step marks the blocks that it replaces, and the last view is marked whole. */
#include <assert.h>
#include <stdlib.h>

#include "base/mutant.h"
#include "proxy/block/disk/scan/scan_mark.h"
#include "storage/device/mutant.h"

enum { CLONE_DEPTH_MAX = 8 /* Below so many deleted snapshots, the next one counts as needed whole. */ };

/* --- Clones. --- */

struct family {
    struct disk_id id;
    struct shard shard;
    struct head head;
    uint32_t depth;
};

WAITS static int mark_snapshots(struct marker *m, const struct family *f, struct error *err);

static int same_epoch(void *ctx, bool exists, struct head *head, struct error *err)
{
    if (!exists || head->epoch != *(const uint64_t *)ctx)
        return error_set(err, -EAGAIN, "a clone was opened or reverted meanwhile");
    return 0;
}

WAITS static int mark_clone_views(struct marker *m, struct family *f, struct error *err)
{
    struct disk_service *s = m->scan->disk->service;
    int rc = disk_head_read(s, &f->shard, disk_call_deadline(s), &f->head, err);
    uint64_t epoch = f->head.epoch;

    m->data = true;
    /* Without its journals the view is an older one, which needs no less of the parent. */
    if (rc == 0 && !f->head.dying)
        rc = disk_inspect_view(s, &f->id, &f->head, &f->head.view, NULL, marker_add_view, m, err);
    if (rc == 0 && f->head.owner)
        rc = disk_ask_owner(s, &f->id, f->head.owner, RS__DISK_ASK__WHAT__QUIESCE, err);
    if (rc == 0 && f->head.owner)
        rc = disk_head_read(s, &f->shard, disk_call_deadline(s), &f->head, err);
    if (rc == 0)
        rc = mark_snapshots(m, f, err);
    return rc ? rc : disk_head_change(s, &f->shard, same_epoch, &epoch, disk_call_deadline(s), NULL, err);
}

/* False: what some clone needs is not known. */
WAITS static bool mark_clones(struct marker *m, const struct snapshot_state *snapshot, uint32_t depth)
{
    int rc = depth < CLONE_DEPTH_MAX ? 0 : -E_LIMIT;

    if (depth == 0)
        m->shared_below = snapshot->view.next_group;
    for (uint32_t i = 0; i < snapshot->children && rc == 0 && !mutant(MUTANT_DISK_SCAN_CLONES); i++) {
        struct family f = {.id = snapshot->child[i], .depth = depth + 1};

        rc = disk_shard(m->scan->disk->service, &f.id, &f.shard, NULL);
        if (rc)
            break;
        rc = mark_clone_views(m, &f, NULL);
        head_done(&f.head);
        disk_shard_drop(&f.shard);
    }
    if (depth == 0)
        m->shared_below = UINT64_MAX;
    if (rc)
        marker_forget_unfinished(m);
    return rc == 0;
}

/* --- Snapshots. --- */

/* The disk has applied the same checkpoint and indexes, so its table has every segment that the view names. */
static bool is_prefix_of_disk(const struct disk *disk, const struct view *view)
{
    if (view->checkpoint.segment != (disk->bases ? disk->base[disk->bases - 1].segment : 0))
        return false;
    for (uint32_t i = 0; i < disk->indexes; i++)
        if (disk->index[i].segment == view->index.segment)
            return true;
    return false;
}

static bool may_name_marked(const struct scan *scan, const struct view *view)
{
    if (view->next_group && view->next_group <= scan->reach.inner_from / GROUP_SEGMENTS)
        return false;
    return scan->kind != SCAN_LEFTOVERS || !is_prefix_of_disk(scan->disk, view);
}

struct series_member {
    struct disk_id id;
    struct view view;
    bool dying;
};

struct series {
    struct marker *marker;
    const struct family *family;
    uint64_t charged; /* Of the marker's blocks. */
    uint32_t count;
    struct series_member member[]; /* The newest first. */
};

/* The oldest member needs nothing more that the next one lacks. */
static int finish_oldest(struct series *series)
{
    struct marker *m = series->marker;

    assert(series->count > 0);
    const struct series_member *oldest = &series->member[--series->count];
    struct retained_charge charge = {oldest->id, m->marked - series->charged, !oldest->dying};
    series->charged = m->marked;
    return series->family->depth == 0 && m->scan->retained ? retained_add(m->scan->retained, &charge) : 0;
}

/* 'view' is the oldest member's. Finishes that member, and those that continue it. */
WAITS static int mark_members(void *ctx, struct disk *view, struct error *err)
{
    struct series *series = ctx;
    struct marker *m = series->marker;

    while (series->count > 1) {
        bool advanced = false;
        int rc = scan_is_interrupted(m->scan) ? -ECANCELED : delta_merge(&view->map.frozen, &view->map.now);

        delta_clear(&view->map.now);
        if (rc == 0)
            rc = view_advance(view, &series->member[series->count - 2].view, &advanced, err);
        if (rc == 0 && !advanced)
            break;
        if (rc == 0 && !named_mutant("disk-scan-series-last"))
            rc = marker_add_replaced(m, view, err);
        if (rc == 0)
            rc = finish_oldest(series);
        if (rc)
            return rc;
    }
    int rc = marker_add_view(m, view, err);
    return rc ? rc : finish_oldest(series);
}

WAITS static int load_oldest(struct series *series, const struct table *lender, struct error *err)
{
    const struct scan *scan = series->marker->scan;
    const struct family *f = series->family;

    if (scan_is_interrupted(scan))
        return -ECANCELED;
    return disk_inspect_view(scan->disk->service, &f->id, &f->head, &series->member[series->count - 1].view,
                             lender, mark_members, series, err);
}

/* Empties the series. Without 'data', marks only what it takes to open its one member. */
WAITS static int mark_series(struct series *series, bool data, struct error *err)
{
    const struct scan *scan = series->marker->scan;
    bool borrows = series->family->depth == 0 && scan->disk->table.count && scan->kind != SCAN_EVERYTHING;
    int rc = 0;

    series->marker->data = data;
    while (rc == 0 && series->count > 0) {
        /* The disk's table has the segments of its snapshots, unless the disk was reverted to an older one. */
        rc = borrows ? load_oldest(series, &scan->disk->table, err) : -E_CORRUPT;
        if (rc == -E_CORRUPT)
            rc = load_oldest(series, NULL, err);
    }
    return rc;
}

static bool may_join(const struct series *series, const struct snapshot_state *snapshot)
{
    return !snapshot->dying && series->marker->scan->kind != SCAN_EVERYTHING &&
           snapshot->view.checkpoint.segment == series->member[0].view.checkpoint.segment;
}

WAITS static int add_snapshot(struct series *series, const struct disk_id *id,
                              const struct snapshot_state *snapshot, struct error *err)
{
    struct marker *m = series->marker;
    uint32_t depth = series->family->depth;

    if (depth == 0 && !may_name_marked(m->scan, &snapshot->view))
        return m->scan->retained
                   ? retained_add(m->scan->retained, &(struct retained_charge){*id, 0, !snapshot->dying})
                   : 0;
    int rc = series->count && !may_join(series, snapshot) ? mark_series(series, true, err) : 0;
    if (rc)
        return rc;
    series->member[series->count++] = (struct series_member){*id, snapshot->view, snapshot->dying};
    return snapshot->dying ? mark_series(series, !mark_clones(m, snapshot, depth), err) : 0;
}

WAITS static int mark_snapshots(struct marker *m, const struct family *f, struct error *err)
{
    struct disk_service *s = m->scan->disk->service;
    struct series *series = malloc(sizeof *series + f->head.snapshot_count * sizeof *series->member);
    int rc = 0;

    if (!series)
        return error_set(err, -ENOMEM, "no memory to scan a disk");
    *series = (struct series){.marker = m, .family = f, .charged = m->marked};
    for (uint32_t i = f->head.snapshot_count; i-- > 0 && rc == 0;) { /* The newest first; see retained.h. */
        struct snapshot_state snapshot;

        rc = snapshot_state_read(s, &f->shard, &f->head.snapshots[i], disk_call_deadline(s), &snapshot, err);
        if (rc == -ENOENT) { /* A snapshot's row is written before the head names it, and erased for good. */
            rc = 0;
            continue;
        }
        if (rc)
            break;
        rc = scan_is_interrupted(m->scan) ? -ECANCELED
                                          : add_snapshot(series, &f->head.snapshots[i], &snapshot, err);
        free(snapshot.child);
    }
    if (rc == 0)
        rc = mark_series(series, true, err);
    free(series);
    return rc;
}

/* --- All of them. --- */

WAITS static int mark_all(struct marker *m, struct error *err)
{
    struct disk *disk = m->scan->disk;
    struct family f = {.id = disk->id, .shard = disk->shard};
    struct view stored = disk->head.view;
    bool undecided = disk->journals.must_renew;
    int rc = disk->head.dying ? 0 : marker_add_view(m, disk, err);

    if (rc == 0 && undecided) /* The batches that were replayed may yet be lost. */
        rc = disk_inspect_view(disk->service, &disk->id, &disk->head, &stored, NULL, marker_add_view, m, err);
    m->scan->own_blocks = m->marked;
    if (rc == 0)
        rc = disk_quiesce(disk, err);
    if (rc == 0)
        rc = head_copy(&disk->head, &f.head);
    if (rc)
        return rc;
    m->scan->releases = f.head.releases;
    m->scan->has_snapshots = f.head.snapshot_count > 0;
    rc = mark_snapshots(m, &f, err);
    head_done(&f.head);
    /* After a revert, the disk would need a snapshot that may have been deleted since. */
    return rc || !m->scan->has_snapshots ? rc : own_head_refresh(disk, err);
}

int scan_mark(struct scan *scan, struct error *err)
{
    struct marker *m = marker_new(scan);

    if (!m)
        return error_set(err, -ENOMEM, "no memory to scan a disk");
    int rc = mark_all(m, err);
    marker_free(m);
    return rc;
}
