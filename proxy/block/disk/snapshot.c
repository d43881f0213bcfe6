/* proxy/block/disk/snapshot.c - a disk as it was at one moment, kept by a row that names its view.
 *
 *   hold: the segment being filled is closed; what comes later goes into the next one, and is not committed yet
 *   release: it is
 *   keep: when all up to the hold is in segments, the head's view is the snapshot
 *
 * Nothing is copied. When several disks are held before the first is released, the snapshots are of one moment: what is
 * not in one of them was not acknowledged while another one could still take something in. */
#include <stdlib.h>

#include "proxy/block/disk/private.h"
#include "storage/device/mutant.h"

enum { HOLD_MS = 3000, HOLD_KEPT_MS = 60 * 1000, QUIESCE_LOOK_MS = 20, SNAPSHOT_ARENA_BYTES = 256 * 1024 };

/* --- Holds. --- */

static struct hold *find(struct disk *disk, uint64_t token)
{
    struct hold *h = disk->holds;

    while (h && h->token != token)
        h = h->next;
    return h;
}

static void drop(struct disk *disk, struct hold *hold)
{
    struct hold **at = &disk->holds;

    while (*at != hold)
        at = &(*at)->next;
    *at = hold->next;
    free(hold);
}

static bool pending(const struct disk *disk, uint64_t draft)
{
    for (const struct draft *d = disk->draft_first; d && d->number <= draft; d = d->next)
        if (d->uncommitted || !d->stored)
            return true;
    return disk->marks > 0 && disk->mark[0].draft <= draft;
}

uint64_t holds_border(const struct disk *disk, uint64_t draft)
{
    for (const struct hold *h = disk->holds; h; h = h->next)
        if (!h->ready && h->draft < draft && disk->marks > 0 && disk->mark[0].draft <= h->draft)
            draft = h->draft;
    return draft;
}

void holds_look(struct disk *disk)
{
    for (struct hold *h = disk->holds; h; h = h->next)
        if (!h->ready && !pending(disk, h->draft)) {
            h->view = disk->head.view;
            h->view.next_group = disk->next_group;
            h->ready = true;
        }
}

bool holds_stop(struct disk *disk, const struct batch *batch, int64_t *ret_until)
{
    int64_t now = env_now(disk->service->env);

    for (const struct hold *h = disk->holds; h; h = h->next)
        if (!h->released && h->until > now && batch->draft->number > h->draft) {
            *ret_until = h->until;
            return true;
        }
    return false;
}

bool holds_need_segments(struct disk *disk)
{
    int64_t      now = env_now(disk->service->env);
    bool         need = false;
    struct hold *next;

    for (struct hold *h = disk->holds; h; h = next) {
        next = h->next;
        if (h->keepers == 0 && h->until + HOLD_KEPT_MS * NS_PER_MS < now)
            drop(disk, h);   /* Whoever made it died. */
        else
            need = need || h->ready;
    }
    return need;
}

int disk_hold(struct disk *disk, uint64_t *ret_token)
{
    int64_t      now = env_now(disk->service->env);
    struct hold *h = calloc(1, sizeof *h);

    holds_need_segments(disk);
    if (!h)
        return -ENOMEM;
    if (disk->marks > 0 && (!disk->draft_last || disk->draft_last->stored) && !draft_room(disk, 0, 0)) {   /* To carry the index. */
        free(h);
        return -ENOMEM;
    }
    h->draft = draft_border(disk);
    h->until = now + HOLD_MS * NS_PER_MS;
    h->token = *ret_token = env_random64(disk->service->env);
    h->number = ++disk->holds_begun;
    h->next = disk->holds;
    disk->holds = h;
    holds_look(disk);
    return 0;
}

int disk_release(struct disk *disk, uint64_t token)
{
    struct hold *h = find(disk, token);
    bool         late = !h || env_now(disk->service->env) >= h->until;

    if (h)
        h->released = true;
    waitq_wake_all(&disk->commit_q);
    return late ? -ETIMEDOUT : 0;
}

/* --- Rows of snapshots. --- */

struct slice snapshot_row(const struct disk_id *snapshot, uint8_t out[SNAPSHOT_ROW_BYTES])
{
    memcpy(out, "\0bn", 3);
    memcpy(out + 3, snapshot->bytes, DISK_ID_BYTES);
    return slice_of(out, SNAPSHOT_ROW_BYTES);
}

int snapshot_at(const struct head *head, const struct disk_id *snapshot)
{
    for (uint32_t i = 0; i < head->snapshot_count; i++)
        if (memcmp(head->snapshots[i].bytes, snapshot->bytes, DISK_ID_BYTES) == 0)
            return (int)i;
    return -1;
}

struct making {
    struct disk_service *service;
    const struct shard  *shard;
    const struct view   *view;
    uint64_t             moment;
};

/* A call that was given up may come late: it must not replace what a later one made. */
static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    const struct making *making = ctx;
    Rs__DiskSnapshot    *m = now->exists ? disk_unpack(&rs__disk_snapshot__descriptor, now->value->meta, arena)
                                         : arena_new(arena, Rs__DiskSnapshot);

    if (!m)
        return now->exists ? error_set(err, -E_CORRUPT, "a snapshot's row can't be read") : -ENOMEM;
    if (now->exists)
        return m->moment == making->moment && !m->dying ? -EALREADY : error_set(err, -EEXIST, "there is a snapshot with this id");
    rs__disk_snapshot__init(m);
    m->view = view_out(making->view, arena);
    m->created_us = (uint64_t)(env_wall(making->service->env) / NS_PER_US);
    m->moment = making->moment;
    return m->view ? disk_pack_value(&m->base, arena, ret_value) : -ENOMEM;
}

WAITS static int make_row(struct making *making, const struct disk_id *snapshot, int64_t deadline, struct error *err)
{
    struct disk_service *s = making->service;
    struct arena         arena;
    uint8_t              name[SNAPSHOT_ROW_BYTES];
    int                  rc;

    arena_init(&arena, SNAPSHOT_ARENA_BYTES);
    do {
        arena_reset(&arena);
        rc = row_update(s->o.rows, making->shard, snapshot_row(snapshot, name), decide, making, deadline, &arena, NULL, NULL, err);
    } while ((rc == -E_UNSURE || rc == -E_OUTBID) && env_now(s->env) < deadline && task_yield() == 0);
    arena_done(&arena);
    return rc == -EALREADY ? 0 : rc;
}

static int name_snapshot(void *ctx, bool exists, struct head *head, struct error *err)
{
    const struct disk_id *snapshot = ctx;
    struct disk_id       *more;

    (void)exists;
    if (snapshot_at(head, snapshot) >= 0)
        return 0;
    if (head->snapshot_count >= SNAPSHOTS_MAX)
        return error_set(err, -E_LIMIT, "more than %d snapshots of one disk", SNAPSHOTS_MAX);
    more = realloc(head->snapshots, (head->snapshot_count + 1) * sizeof *more);
    if (!more)
        return error_set(err, -ENOMEM, "no memory");
    head->snapshots = more;
    uint64_t *retained = realloc(head->retained, (head->snapshot_count + 1) * sizeof *retained);
    if (!retained)
        return error_set(err, -ENOMEM, "no memory");
    head->retained = retained;
    head->retained[head->snapshot_count] = 0;
    head->snapshots[head->snapshot_count++] = *snapshot;
    return 0;
}

struct naming_closed {
    struct disk_id snapshot;
    uint64_t       epoch;
};

static int name_if_still_closed(void *ctx, bool exists, struct head *head, struct error *err)
{
    struct naming_closed *n = ctx;

    if (!exists || head->epoch != n->epoch)
        return error_set(err, -EEXIST, "the disk was opened during the snapshot");
    return name_snapshot(&n->snapshot, exists, head, err);
}

WAITS int snapshot_closed_disk(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline,
                               struct error *err)
{
    struct head  head = { 0 };
    struct shard shard;
    int          rc = disk_shard(s, id, &shard, err);

    if (rc)
        return rc;
    rc = disk_head_read(s, &shard, deadline, &head, err);
    if (rc == 0 && (head.owner || head.journals || head.dying || head.forming))
        rc = -EBUSY;
    head.view.next_group = head.next_group + GROUPS_AHEAD_MAX;   /* Where the next writer begins. */
    if (rc == 0)
        rc = make_row(&(struct making) { s, &shard, &head.view, env_random64(s->env) }, snapshot, deadline, err);
    if (rc == 0)
        rc = disk_head_change(s, &shard, name_if_still_closed, &(struct naming_closed) { *snapshot, head.epoch }, deadline, NULL, err);
    head_done(&head);
    disk_shard_drop(&shard);
    return rc;
}

WAITS static int keep(struct disk *disk, struct hold *h, const struct disk_id *snapshot, uint64_t moment, int64_t deadline,
                      struct error *err)
{
    struct making making = { disk->service, &disk->shard, &h->view, moment };
    int           rc = 0;

    while (rc == 0 && !h->ready) {
        waitq_wake_all(&disk->pack_q);
        rc = disk->failed ? disk->failed : waitq_wait(&disk->packed_q, deadline);
        if (rc == 0 && !h->ready && disk->space.pack_refused && space_waited_enough(disk))
            rc = -ENOSPC;
    }
    if (rc)
        error_set(err, rc, "the disk's changes are not in segments yet: %s", error_text(rc));
    else
        rc = make_row(&making, snapshot, deadline, err);
    pins_forget(disk, snapshot);
    if (disk->pinned_below < h->view.next_group)
        disk->pinned_below = h->view.next_group;
    if (rc == 0)
        rc = own_head_update(disk, name_snapshot, (void *)(uintptr_t)snapshot, deadline, err);
    return rc;
}

WAITS int disk_keep(struct disk *disk, uint64_t token, const struct disk_id *snapshot, uint64_t moment, int64_t deadline, struct error *err)
{
    struct hold *h = find(disk, token);
    int          rc = 0;

    if (!h)
        return error_set(err, -ETIMEDOUT, "the disk was held for too long");
    if (h->keepers++ == 0) {   /* What the view names stays until the head names the snapshot. */
        h->kept = 1;
        h->kept = keep(disk, h, snapshot, moment, deadline, err);
        waitq_wake_all(&disk->packed_q);
    }
    while (h->kept == 1 && rc == 0)
        rc = waitq_wait(&disk->packed_q, deadline);
    rc = h->kept == 1 ? rc : h->kept;
    if (--h->keepers == 0)
        drop(disk, h);
    return rc;
}

void holds_free(struct disk *disk)
{
    while (disk->holds)
        drop(disk, disk->holds);
}

/* The cleaner waits for holds. When room runs out, a snapshot that is late or abandoned fails rather than the writes. */
static void drop_overdue(struct disk *disk)
{
    int64_t now = env_now(disk->service->env);

    for (struct hold *h = disk->holds, *next; h; h = next) {
        next = h->next;
        if (h->keepers == 0 && h->until < now)
            drop(disk, h);
    }
}

static bool held_up_to(struct disk *disk, uint64_t number)
{
    if (disk->holds && space_is_tight(disk))
        drop_overdue(disk);
    holds_need_segments(disk);
    for (const struct hold *h = disk->holds; h; h = h->next)
        if (h->number <= number)
            return !mutant(MUTANT_DISK_SCAN_HOLDS);
    return false;
}

WAITS int disk_quiesce(struct disk *disk, struct error *err)
{
    uint64_t begun = disk->holds_begun;
    int      rc = readers_wait(disk);

    while (rc == 0 && held_up_to(disk, begun))
        rc = disk->stopping || disk->failed || disk->service->stopping ? -ECANCELED : task_sleep(QUIESCE_LOOK_MS * NS_PER_MS);
    return rc ? error_set(err, rc, "%s", error_text(rc)) : own_head_refresh(disk, err);
}
