/* proxy/block/disk/scan_mark.c - walks the maps of a disk, its snapshots and their clones; see scan.h. */
#include <assert.h>
#include <stdlib.h>

#include "proxy/block/disk/scan.h"
#include "storage/device/mutant.h"

enum {
    SLICE_NS = 300 * 1000,
    CLONE_DEPTH_MAX = 8, /* Below so many deleted snapshots, the next one counts as needed whole. */
    SEEN_SLOTS = 256 * 1024
};

struct marker {
    struct scan *scan;
    struct disk *view;
    bool data;     /* False: only what it takes to open the view. */
    int64_t since; /* The loop was given to others. */
    uint64_t last_number;
    struct scan_segment *last; /* Of 'last_number', in this view; NULL: it is not the scan's. */
    uint64_t *seen;            /* Leaves whose blocks are all marked. A collision only costs a second walk. */
    uint64_t place[NODE_SPOTS];
    uint32_t sum[NODE_SPOTS];
};

static uint32_t bytes_for(uint32_t bits)
{
    return (bits + 7) / 8;
}

/* --- Blocks. --- */

/* Sets m->last. */
static int select_segment(struct marker *m, uint64_t number)
{
    if (number == m->last_number)
        return 0;
    const struct group *group = table_group(&m->view->table, number / GROUP_SEGMENTS);
    uint32_t slot = number % GROUP_SEGMENTS;

    m->last_number = number;
    m->last = NULL;
    if (!group)
        return -E_CORRUPT;
    struct bundle_key key = bundle_key_of(number - slot, group->about.blob);
    struct scan_group *g = scan_find(m->scan, &key);
    if (!g || !(g->complete >> slot & 1))
        return 0;
    const struct segment *known = &group->segment[slot];
    struct scan_segment *s = &g->segment[slot];
    if (!s->needed) {
        if (known->state == SEGMENT_NONE)
            return -E_CORRUPT;
        *s = (struct scan_segment){calloc(1, bytes_for(known->blocks) + bytes_for(known->packed)),
                                   known->blocks, known->packed, known->k};
    }
    m->last = s;
    return s->needed ? 0 : -ENOMEM;
}

static int set_bytes(struct scan_segment *s, uint64_t from, uint64_t to)
{
    if (to > (uint64_t)s->blocks * BLOCK_BYTES)
        return -E_CORRUPT;
    for (uint64_t block = from / BLOCK_BYTES; block * BLOCK_BYTES < to; block++)
        bit_set(s->needed, (uint32_t)block);
    return 0;
}

static int mark_bytes(struct marker *m, uint64_t segment, uint32_t offset, uint32_t size)
{
    int rc = select_segment(m, segment);

    return rc || !m->last ? rc : set_bytes(m->last, offset, (uint64_t)offset + size);
}

static int mark_node(struct marker *m, uint64_t ref)
{
    return place_stored(ref) ? mark_bytes(m, node_ref_segment(ref), node_ref_offset(ref), node_ref_size(ref))
                             : 0;
}

static int mark_place(struct marker *m, uint64_t place)
{
    int rc = select_segment(m, place_segment(place));
    struct scan_segment *s = m->last;

    if (rc || !s)
        return rc;
    if (place_block(place) >= (s->packed ? s->packed : s->blocks))
        return -E_CORRUPT;
    bit_set(s->packed ? s->needed + bytes_for(s->blocks) : s->needed, place_block(place));
    return 0;
}

/* --- One view. --- */

static bool interrupted(const struct marker *m)
{
    return m->scan->disk->stopping || m->scan->disk->failed || m->scan->disk->service->stopping;
}

/* A reference means different leaves in the disks of a family, so only the scanned disk's own leaves count. */
static bool seen_before(struct marker *m, uint64_t leaf, uint64_t ref)
{
    const struct map *map = &m->view->map;

    if (!m->seen || !place_stored(ref) || delta_find(&map->now, leaf) || delta_find(&map->frozen, leaf))
        return false;
    const struct group *group = table_group(&m->view->table, node_ref_segment(ref) / GROUP_SEGMENTS);
    struct bundle_key key = bundle_key_of(group->about.number * GROUP_SEGMENTS, group->about.blob);
    if (!scan_find(m->scan, &key))
        return false;
    uint64_t *slot = &m->seen[(ref * UINT64_C(0x9E3779B97F4A7C15) >> 32) % SEEN_SLOTS];
    bool seen = *slot == ref;
    *slot = ref;
    return seen;
}

WAITS static int mark_leaf(struct marker *m, uint64_t leaf, struct error *err)
{
    uint64_t ref;
    int rc = map_ref(m->view, leaf, true, &ref, err);

    if (rc == 0)
        rc = mark_node(m, ref);
    if (rc || !m->data || (m->view->inspected && seen_before(m, leaf, ref)))
        return rc;
    rc = map_look(m->view, leaf * NODE_SPOTS, NODE_SPOTS, m->place, m->sum, err);
    for (uint32_t i = 0; i < NODE_SPOTS && rc == 0; i++)
        if (place_stored(m->place[i]))
            rc = mark_place(m, m->place[i]);
    return rc;
}

/* Does not wait, since a checkpoint would change these. */
static int mark_roots(struct marker *m)
{
    const struct disk *view = m->view;
    int rc = 0;

    for (uint32_t i = 0; i < view->bases && rc == 0; i++)
        rc = mark_bytes(m, view->base[i].segment, view->base[i].offset, view->base[i].size);
    for (uint32_t i = 0; i < view->map.roots && rc == 0; i++)
        rc = mark_node(m, view->map.ref[i]);
    for (const struct passage *p = view->index; p < view->index + view->indexes && rc == 0; p++) {
        /* An index without a group record needs the group's row, so its segment has to stay as it is. */
        if (view->indexes_repaired)
            rc = mark_bytes(m, p->segment, 0, p->blocks * BLOCK_BYTES);
        else
            rc = mark_bytes(m, p->segment, p->offset, p->size);
    }
    return rc;
}

/* Turns the locations of a compressed segment into the blocks that hold their frames. */
WAITS static int mark_frames(struct marker *m, uint64_t number, struct scan_segment *s, struct error *err)
{
    uint8_t *places = s->needed + bytes_for(s->blocks);
    struct blob_ref blob;
    struct node *head;

    assert(s->packed);
    if (bits_below(places, s->packed) == 0)
        return 0;
    int rc = table_blob(&m->view->table, &m->view->service->o.directory, number, &blob);
    if (rc == 0)
        rc = nodes_get_frames(m->view, &blob, s->packed, &head, err);
    if (rc)
        return rc;
    rc = set_bytes(s, 0, head->size);
    for (uint32_t block = 0, from, to; block < s->packed && rc == 0; block++) {
        if (!bit_get(places, block))
            continue;
        frames_range(slice_of(head->data, head->size), block, 1, &from, &to);
        rc = set_bytes(s, from, to);
    }
    nodes_put(m->view->service->nodes, head);
    memset(places, 0, bytes_for(s->packed));
    return rc;
}

WAITS static int mark_compressed(struct marker *m, struct error *err)
{
    int rc = 0;

    for (uint32_t i = 0; i < m->scan->count * GROUP_SEGMENTS && rc == 0; i++) {
        struct scan_group *g = m->scan->group[i / GROUP_SEGMENTS];
        struct scan_segment *s = &g->segment[i % GROUP_SEGMENTS];

        if (s->needed && s->packed)
            rc = mark_frames(m, bundle_key_group(&g->key) * GROUP_SEGMENTS + i % GROUP_SEGMENTS, s, err);
    }
    return rc;
}

/* The scan goes on after a clone has failed, and must not rely on what that walk only began. */
static void forget_unfinished(struct marker *m)
{
    if (m->seen)
        memset(m->seen, 0, SEEN_SLOTS * sizeof *m->seen);
    for (uint32_t i = 0; i < m->scan->count * GROUP_SEGMENTS; i++) {
        struct scan_segment *s = &m->scan->group[i / GROUP_SEGMENTS]->segment[i % GROUP_SEGMENTS];

        if (s->needed)
            memset(s->needed + bytes_for(s->blocks), 0, bytes_for(s->packed));
    }
}

WAITS static int mark_view(void *ctx, struct disk *view, struct error *err)
{
    struct marker *m = ctx;
    struct env *env = view->service->env;

    m->view = view;
    m->last_number = 0;
    int rc = mark_roots(m);
    for (uint64_t leaf = 0; leaf < map_leaves(view->head.view.size) && rc == 0;) {
        uint64_t hole = map_hole(&view->map, leaf * NODE_SPOTS) / NODE_SPOTS;

        rc = hole ? 0 : mark_leaf(m, leaf, err);
        leaf += hole ? hole : 1;
        if (rc == 0 && env_now(env) - m->since > SLICE_NS) {
            rc = task_yield();
            m->since = env_now(env);
        }
        if (rc == 0 && interrupted(m))
            rc = -ECANCELED;
    }
    if (rc == 0)
        rc = mark_compressed(m, err);
    if (rc)
        forget_unfinished(m);
    return rc;
}

/* --- Snapshots and clones. --- */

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
        rc = disk_inspect_view(s, &f->id, &f->head, &f->head.view, mark_view, m, err);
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

    for (uint32_t i = 0; i < snapshot->children && rc == 0 && !mutant(MUTANT_DISK_SCAN_CLONES); i++) {
        struct family f = {.id = snapshot->child[i], .depth = depth + 1};

        rc = disk_shard(m->scan->disk->service, &f.id, &f.shard, NULL);
        if (rc)
            break;
        rc = mark_clone_views(m, &f, NULL);
        head_done(&f.head);
        disk_shard_drop(&f.shard);
    }
    return rc == 0;
}

WAITS static int mark_snapshots(struct marker *m, const struct family *f, struct error *err)
{
    struct disk_service *s = m->scan->disk->service;
    int rc = 0;

    for (uint32_t i = 0; i < f->head.snapshot_count && rc == 0; i++) {
        struct snapshot_state snapshot;

        rc = snapshot_state_read(s, &f->shard, &f->head.snapshots[i], disk_call_deadline(s), &snapshot, err);
        if (rc == -ENOENT) { /* A snapshot's row is written before the head names it, and erased for good. */
            rc = 0;
            continue;
        }
        if (rc)
            break;
        bool whole = !snapshot.dying || !mark_clones(m, &snapshot, f->depth);
        m->data = whole;
        rc = disk_inspect_view(s, &f->id, &f->head, &snapshot.view, mark_view, m, err);
        free(snapshot.child);
    }
    return rc;
}

/* --- All of them. --- */

static uint64_t count_needed(const struct scan *scan)
{
    uint64_t blocks = 0;

    for (uint32_t i = 0; i < scan->count * GROUP_SEGMENTS; i++)
        blocks += scan_needed(&scan->group[i / GROUP_SEGMENTS]->segment[i % GROUP_SEGMENTS]);
    return blocks;
}

WAITS static int mark_all(struct marker *m, struct error *err)
{
    struct disk *disk = m->scan->disk;
    struct family f = {.id = disk->id, .shard = disk->shard};
    struct view stored = disk->head.view;
    bool undecided = disk->journals.must_renew;
    int rc = disk->head.dying ? 0 : mark_view(m, disk, err);

    if (rc == 0 && undecided) /* The batches that were replayed may yet be lost. */
        rc = disk_inspect_view(disk->service, &disk->id, &disk->head, &stored, mark_view, m, err);
    m->scan->own_blocks = count_needed(m->scan);
    if (rc == 0)
        rc = disk_quiesce(disk, err);
    if (rc == 0)
        rc = head_copy(&disk->head, &f.head);
    if (rc)
        return rc;
    m->scan->releases = f.head.releases;
    m->scan->has_snapshots = f.head.snapshot_count > 0;
    m->seen = f.head.snapshot_count > 1 ? calloc(SEEN_SLOTS, sizeof *m->seen) : NULL;
    rc = mark_snapshots(m, &f, err);
    head_done(&f.head);
    free(m->seen);
    /* After a revert, the disk would need a snapshot that may have been deleted since. */
    return rc || !m->scan->has_snapshots ? rc : own_head_refresh(disk, err);
}

int scan_mark(struct scan *scan, struct error *err)
{
    struct marker *m = calloc(1, sizeof *m);

    if (!m)
        return error_set(err, -ENOMEM, "no memory to scan a disk");
    m->scan = scan;
    m->data = true;
    m->since = env_now(scan->disk->service->env);
    int rc = mark_all(m, err);
    free(m);
    return rc;
}
