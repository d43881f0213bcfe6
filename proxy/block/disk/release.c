/* proxy/block/disk/release.c - segments that nobody needs any more go.
 *
 * After a checkpoint has taken effect, a settled segment without a live block is dead: neither the head nor anything that comes after
 * it names it. A segment that is older than a snapshot is left to the cleaner, so that no snapshot has to be loaded.
 * A dead segment's blob is deleted, then its name; who dies in between leaves a
 * name without a blob. */
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/forward.h"
#include "storage/device/mutant.h"

COUNTER(disk_segments_released, "Segments of virtual disks deleted because nothing needs them.");

enum { DELETES_AT_ONCE = 16, ARENA_BYTES = 2 * 1024 * 1024, SWEEP_ROWS = 200, RECENT_GROUPS = 2 };
/* A close loads so many snapshots and releases in so many groups at most. The cleaner or a later checkpoint does the rest. */
enum { CLOSE_SNAPSHOTS_MAX = 2, CLOSE_GROUPS_MAX = 8 };

/* --- What snapshots need: their segments, group by group. --- */

struct pin {
    uint64_t group, segments;
};
struct pins {
    struct pins   *next;
    struct disk_id snapshot;
    uint32_t       count;
    struct pin     pin[];            /* By group. */
};

static struct pins *pins_of(const struct disk *disk, const struct disk_id *snapshot)
{
    struct pins *p = disk->pins;

    while (p && memcmp(p->snapshot.bytes, snapshot->bytes, DISK_ID_BYTES))
        p = p->next;
    return p;
}

void pins_free(struct disk *disk)
{
    while (disk->pins) {
        struct pins *next = disk->pins->next;

        free(disk->pins);
        disk->pins = next;
    }
}

void pins_forget(struct disk *disk, const struct disk_id *snapshot)
{
    struct pins **at = &disk->pins, *p = pins_of(disk, snapshot);

    while (p && *at != p)
        at = &(*at)->next;
    if (p)
        *at = p->next;
    free(p);
}

/* Segments that a view's table has, and that are not dead in it. */
static uint64_t needed(const struct group *g)
{
    uint64_t bits = g->base | (g->summary.settled & ~g->summary.unused);

    for (uint32_t i = 0; i < GROUP_SEGMENTS && g->summary.settled != UINT64_MAX; i++)
        if (group_segment(g, i).state == SEGMENT_FRESH)
            bits |= UINT64_C(1) << i;
    return bits;
}

static int group_at(const struct pins *p, uint64_t group)
{
    uint32_t low = 0, high = p->count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (p->pin[middle].group < group)
            low = middle + 1;
        else
            high = middle;
    }
    return low < p->count && p->pin[low].group == group ? (int)low : -1;
}

/* What changed since the view's checkpoint may be in segments of which that knew no block in use. */
static void pin_changes(struct pins *p, const struct delta *changes)
{
    for (uint32_t i = 0; i < changes->slots; i++)
        for (uint32_t n = 0; changes->slot[i] && n < changes->slot[i]->count; n++) {
            uint64_t segment = place_segment(changes->slot[i]->place[n]);
            int      at = place_stored(changes->slot[i]->place[n]) ? group_at(p, segment / GROUP_SEGMENTS) : -1;

            if (at >= 0)
                p->pin[at].segments |= UINT64_C(1) << segment % GROUP_SEGMENTS;
        }
}

int pins_add_view(struct disk *disk, const struct disk *view, const struct disk_id *snapshot)
{
    struct pins *p = malloc(sizeof *p + view->table.count * sizeof *p->pin);

    if (!p)
        return -ENOMEM;
    *p = (struct pins) { .next = disk->pins, .snapshot = *snapshot };
    for (uint32_t i = 0; i < view->table.count; i++)
        p->pin[p->count++] = (struct pin) { view->table.group[i]->about.number, needed(view->table.group[i]) };
    pin_changes(p, &view->map.now);
    disk->pins = p;
    return 0;
}

WAITS static int pins_load(struct disk *disk, const struct disk_id *snapshot, struct error *err)
{
    struct disk *view;
    int          rc = disk_open(disk->service, &disk->id, snapshot, DISK_READ_ONLY, env_now(disk->service->env) + READ_MS * NS_PER_MS,
                                &view, err);

    if (rc)
        return rc;
    rc = pins_add_view(disk, view, snapshot);
    disk_close(view);
    return rc == 0 ? 0 : error_set(err, rc, "no memory for a snapshot's segments");
}

void pins_drop_deleted(struct disk *disk)
{
    struct pins **at = &disk->pins, *p;

    while ((p = *at) != NULL)
        if (snapshot_at(&disk->head, &p->snapshot) < 0) {
            *at = p->next;
            free(p);
        } else {
            at = &p->next;
        }
}

WAITS int pins_update(struct disk *disk, struct error *err)
{
    int rc = 0;

    pins_drop_deleted(disk);
    for (bool waited = true; waited && rc == 0;) {   /* The list may change during a load, so the last pass makes none. */
        waited = false;
        for (uint32_t i = 0; i < disk->head.snapshot_count && rc == 0; i++) {
            struct disk_id snapshot = disk->head.snapshots[i];

            if (pins_of(disk, &snapshot))
                continue;
            if (disk->stopping && disk->head.snapshot_count > CLOSE_SNAPSHOTS_MAX)
                return -ECANCELED;
            rc = pins_load(disk, &snapshot, err);
            waited = true;
        }
    }
    return rc;
}

uint64_t pinned(const struct disk *disk, uint64_t group)
{
    uint64_t bits = 0;

    for (const struct pins *p = disk->pins; p; p = p->next) {
        int at = group_at(p, group);

        if (at >= 0)
            bits |= p->pin[at].segments;
    }
    return bits;
}

/* --- What is dead. --- */

static uint64_t maybe_pinned(const struct disk *disk, uint64_t group)
{
    return disk->head.snapshot_count && group < disk->pinned_below ? UINT64_MAX : 0;
}

static uint64_t dead(const struct disk *disk, const struct group *g)
{
    uint64_t bits = g->summary.unused & ~g->base;

    return bits && !mutant(MUTANT_DISK_RELEASE_EARLY) ? bits & ~maybe_pinned(disk, g->about.number) : bits;
}

struct deletion {
    struct disk       *disk;
    Rs__Extent *const *extents;
    size_t             count, next;
    bool               copies_only;
    int                rc;
    struct wait_group  tasks;
};

WAITS static void delete_task(void *arg)
{
    struct deletion *d = arg;

    while (d->next < d->count) {
        const Rs__Extent *extent = d->extents[d->next++];

        /* What a device that is away keeps of it is found later: no row will name it. */
        if (!d->copies_only)
            blob_delete(d->disk->service->o.blobs, extent, env_now(d->disk->service->env) + CALL_MS * NS_PER_MS, NULL);
        if (d->rc == 0 && forward_possible(d->disk->service, extent->policy) &&
            forward_erase(d->disk->service, &d->disk->shard, extent->blob.data))
            d->rc = -E_UNAVAILABLE;
        counter_add(disk_segments_released, !d->copies_only);
    }
    wait_group_done(&d->tasks);
    disk_task_ends(d->disk);
}

WAITS static int delete_blobs(struct disk *disk, Rs__Extent *const *extents, size_t count, bool copies_only)
{
    struct deletion d = { .disk = disk, .extents = extents, .count = count, .copies_only = copies_only };

    for (size_t i = 0; i < DELETES_AT_ONCE && i < count; i++)
        if (disk_task_begin(disk, "disk-release", delete_task, &d) == 0)
            wait_group_add(&d.tasks, 1);
    wait_group_wait_shielded(&d.tasks);   /* They use what is on this stack. */
    return d.next < count ? -E_OVERLOAD : d.rc;
}

/* --- Names. --- */

struct unnaming {
    const struct group *group;
    uint64_t            keep;
};

/* Never names a segment again that the cleaner has dropped. */
static int unname(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    const struct unnaming *u = ctx;
    struct group_about     about;
    uint64_t               named = now->exists ? group_row_segments(now->value, &about) : 0;

    (void)err;
    return named & ~u->keep ? group_value(&u->group->about, u->group, named & u->keep, arena, ret_value) : -EALREADY;
}

WAITS static int keep_names(struct disk *disk, const struct group *g, uint64_t keep, struct arena *arena, struct error *err)
{
    uint8_t name[GROUP_ROW_BYTES];
    int     rc = row_update(disk->service->o.rows, &disk->shard, group_row(&g->about, name), unname, &(struct unnaming) { g, keep },
                            disk_call_deadline(disk->service), arena, NULL, NULL, err);

    return rc == -EALREADY ? 0 : rc;
}

/* A checkpoint may still count blocks in them, so a name without its blob would be reported as lost. */
WAITS int group_drop_segments(struct disk *disk, const struct group *g, uint64_t segments, struct error *err)
{
    Rs__RowValue *deleted;
    struct arena  arena;

    arena_init(&arena, ARENA_BYTES);
    int rc = group_value(&g->about, g, segments, &arena, &deleted);
    if (rc == 0)
        rc = keep_names(disk, g, ~segments, &arena, err);
    if (rc == 0)
        rc = delete_blobs(disk, deleted->extents, deleted->n_extents, false);
    arena_done(&arena);
    return rc;
}

/* Deletes the blobs of some segments, then their names. */
WAITS static int give_back(struct disk *disk, const struct group *g, uint64_t gone, uint64_t keep, struct error *err)
{
    Rs__RowValue *deleted;
    struct arena  arena;
    int           rc;

    arena_init(&arena, ARENA_BYTES);
    rc = group_value(&g->about, g, gone & ~g->dropped, &arena, &deleted);
    if (rc == 0)
        rc = delete_blobs(disk, deleted->extents, deleted->n_extents, false);
    if (rc == 0)
        rc = keep_names(disk, g, keep, &arena, err);
    /* A mover that finished in between saw the name, and kept its copy. */
    if (rc == 0 && forward_possible(disk->service, g->about.policy))
        rc = delete_blobs(disk, deleted->extents, deleted->n_extents, true);
    arena_done(&arena);
    return rc;
}

/* What of a group is needed once 'gone' are gone. */
static uint64_t kept(const struct disk *disk, const struct group *g, uint64_t gone)
{
    uint64_t keep = maybe_pinned(disk, g->about.number);

    if (g->about.epoch == disk->head.epoch)   /* Some may just be written. */
        return ~(g->gone | gone);
    for (uint32_t i = 0; i < GROUP_SEGMENTS; i++)
        if (group_segment(g, i).state != SEGMENT_NONE && !(gone >> i & 1))
            keep |= UINT64_C(1) << i;
    return keep;
}

/* --- Names that earlier writers have left: of segments that they did not come to use, or that only snapshots needed which are gone. --- */

WAITS static int sweep_group(struct disk *disk, const Rs__RowValue *value, struct error *err)
{
    struct group        unknown = { .about = { 0 } };
    uint64_t            names = group_row_segments(value, &unknown.about), keep, gone;
    const struct group *g = names ? table_group(&disk->table, unknown.about.number) : NULL;

    if (!names || unknown.about.epoch >= disk->head.epoch)   /* Ours; or of one who has taken the disk over, which we do not know yet. */
        return 0;
    if (!g || g->about.epoch != unknown.about.epoch)
        g = &unknown;
    keep = g == &unknown ? maybe_pinned(disk, g->about.number) : kept(disk, g, 0);
    gone = names & ~keep;
    return gone ? give_back(disk, g, gone, names & keep, err) : 0;
}

/* A large disk has so many rows that it gives way to the next checkpoint, and goes on after that. */
WAITS static int sweep(struct disk *disk, struct error *err)
{
    struct row_range range = { .prefix = SLICE("\0bs"), .uncounted = true, .limit = SWEEP_ROWS };
    struct row_page  page;
    struct arena     arena;
    int              rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (!disk->swept && !disk->stopping) {
        arena_reset(&arena);
        range.after = slice_of(disk->swept_to, disk->swept_to[1] ? GROUP_ROW_BYTES : 0);
        rc = row_list(disk->service->o.rows, &disk->shard, &range, env_now(disk->service->env) + CALL_MS * NS_PER_MS, &arena, &page, err);
        for (uint32_t i = 0; rc == 0 && i < page.count; i++)
            rc = sweep_group(disk, page.entries[i].value, err);
        if (rc)
            break;
        disk->swept = !page.more || page.count == 0 || page.entries[page.count - 1].name.size != GROUP_ROW_BYTES;
        if (!disk->swept)
            memcpy(disk->swept_to, page.entries[page.count - 1].name.data, GROUP_ROW_BYTES);
        if (checkpoint_due(disk))
            break;
    }
    arena_done(&arena);
    return rc;
}

/* --- All of it. --- */

/* An earlier writer's unfinished segments were begun after its last checkpoint, or shortly before. Scans find any others. */
void release_start(struct disk *disk, bool recovers)
{
    uint64_t checkpoint = disk->head.view.checkpoint.segment / GROUP_SEGMENTS;
    uint64_t recent = checkpoint > RECENT_GROUPS ? checkpoint - RECENT_GROUPS : 1;

    disk->pinned_below = disk->next_group;
    group_row(&(struct group_about) { .number = recent }, disk->swept_to);
    if (recovers && (disk->usage.leftovers_from == 0 || disk->usage.leftovers_from > recent))
        disk->usage.leftovers_from = recent;
}

WAITS int disk_release_segments(struct disk *disk, struct error *err)
{
    struct table *t = &disk->table;
    int           rc;

    if (holds_need_segments(disk))
        return 0;
    rc = readers_wait(disk);
    for (uint32_t i = 0, released = 0; i < t->count && rc == 0; i++) {
        struct group *g = t->group[i];
        uint64_t      bits = g->about.number >= disk->head.own_group ? dead(disk, g) : 0;
        uint64_t      cleaned = g->unneeded & g->summary.unused & ~g->base & ~bits;

        if (cleaned)
            group_remove(g, cleaned);
        if (bits == 0)
            continue;
        rc = disk->stopping && released++ >= CLOSE_GROUPS_MAX ? -ECANCELED : give_back(disk, g, bits, kept(disk, g, bits), err);
        if (rc)
            break;
        group_remove(g, bits);
    }
    table_shrink(t, disk->head.epoch);
    return rc == 0 && !disk->swept ? sweep(disk, err) : rc;
}
