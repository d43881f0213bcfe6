/* proxy/block/disk/scan_mark.c - walks the maps of a disk, its snapshots and their clones; see scan.h. */
#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/mutant.h"
#include "proxy/block/disk/scan.h"
#include "storage/device/mutant.h"

COUNTER(disk_nodes_scanned, "Nodes of disk maps that the cleaner's scans read or found in memory.");

enum {
    SLICE_NS = 300 * 1000,
    CLONE_DEPTH_MAX = 8 /* Below so many deleted snapshots, the next one counts as needed whole. */
};

/* The latest nodes below one root whose blocks are all marked. Neighbouring views share most nodes. */
struct seen_root {
    uint64_t ref;
    uint64_t leaf[NODE_SPOTS];
};

struct marker {
    struct scan *scan;
    struct disk *view;
    bool data;     /* False: only what it takes to open the view. */
    int64_t since; /* The loop was given to others. */
    uint64_t last_number;
    struct scan_segment *last; /* Of 'last_number', in this view; NULL: it is not the scan's. */
    uint64_t marked;           /* Blocks. */
    bool has_packed;           /* Locations in compressed segments await mark_compressed(). */
    struct seen_root **seen;   /* By root. A missing one only costs a second walk. */
    uint32_t seen_count;
    uint64_t
        shared_below; /* From this group on, a reference means different nodes in this view and the disk. */
    uint64_t inner[NODE_SPOTS], place[NODE_SPOTS];
    uint32_t inner_sum[NODE_SPOTS], sum[NODE_SPOTS];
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
    struct scan_group *g = scan_find_group(m->scan, group);
    if (!g || !(scan_marked_segments(g) >> slot & 1))
        return 0;
    struct segment known = group_segment(group, slot);
    struct scan_segment *s = &g->segment[slot];
    if (!s->needed) {
        if (known.state == SEGMENT_NONE)
            return -E_CORRUPT;
        *s = (struct scan_segment){.needed = calloc(1, bytes_for(known.blocks) + bytes_for(known.packed)),
                                   .blocks = known.blocks,
                                   .packed = known.packed,
                                   .k = known.k};
    }
    m->last = s;
    return s->needed ? 0 : -ENOMEM;
}

static void set_block(struct marker *m, struct scan_segment *s, uint32_t block)
{
    m->marked += !bit_get(s->needed, block);
    bit_set(s->needed, block);
}

static int set_bytes(struct marker *m, struct scan_segment *s, uint64_t from, uint64_t to)
{
    if (to > (uint64_t)s->blocks * BLOCK_BYTES)
        return -E_CORRUPT;
    for (uint64_t block = from / BLOCK_BYTES; block * BLOCK_BYTES < to; block++)
        set_block(m, s, (uint32_t)block);
    return 0;
}

static int mark_bytes(struct marker *m, uint64_t segment, uint32_t offset, uint32_t size)
{
    int rc = select_segment(m, segment);

    return rc || !m->last ? rc : set_bytes(m, m->last, offset, (uint64_t)offset + size);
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
    m->has_packed = m->has_packed || s->packed;
    if (s->packed)
        bit_set(s->needed + bytes_for(s->blocks), place_block(place));
    else
        set_block(m, s, place_block(place));
    return 0;
}

/* --- One view. --- */

bool scan_fill_changes(const struct map *map, uint64_t leaf, uint64_t *places, uint32_t *sums)
{
    for (uint32_t i = 0; i < NODE_SPOTS; i++)
        places[i] = PLACE_UNKNOWN;
    return delta_fill(&map->now, leaf, 0, NODE_SPOTS, places, sums) ||
           delta_fill(&map->frozen, leaf, 0, NODE_SPOTS, places, sums);
}

/* Fills the places that are PLACE_UNKNOWN. */
WAITS static int fill_from_node(struct disk *view, uint64_t ref, uint32_t sum, uint64_t number, bool leaf,
                                uint64_t *places, uint32_t *sums, struct error *err)
{
    struct node *node;
    int rc = nodes_get(view, ref, sum, number, leaf, &node, err);

    if (rc)
        return rc;
    counter_inc(disk_nodes_scanned);
    node_fill(&node->view, 0, NODE_SPOTS, places, sums);
    nodes_put(view->service->nodes, node);
    return 0;
}

int scan_read_node(struct disk *view, uint64_t ref, uint32_t sum, uint64_t number, bool leaf,
                   uint64_t *places, uint32_t *sums, struct error *err)
{
    for (uint32_t i = 0; i < NODE_SPOTS; i++)
        places[i] = PLACE_UNKNOWN;
    return fill_from_node(view, ref, sum, number, leaf, places, sums, err);
}

static void forget_seen(struct marker *m)
{
    for (uint32_t root = 0; root < m->seen_count; root++) {
        free(m->seen[root]);
        m->seen[root] = NULL;
    }
}

/* NULL: this node is not remembered. */
static struct seen_root *find_seen(struct marker *m, uint32_t root, uint64_t ref)
{
    if (root >= m->seen_count || !place_stored(ref) ||
        node_ref_segment(ref) / GROUP_SEGMENTS >= m->shared_below)
        return NULL;
    if (!m->seen[root])
        m->seen[root] = calloc(1, sizeof **m->seen);
    return m->seen[root];
}

static bool is_within(const struct marker *m, const struct scan_bound *bound, uint64_t ref)
{
    uint64_t segment = node_ref_segment(ref);

    return segment >= bound->any && (m->view->inspected || segment >= bound->own);
}

static bool reaches_leaf(const struct marker *m, uint64_t leaf, uint64_t ref)
{
    const struct scan_reach *reach = &m->scan->reach;

    if (!place_stored(ref) || node_ref_segment(ref) < reach->inner_from)
        return false;
    if (leaf >= reach->leaf_count || bit_get(reach->leaves, (uint32_t)leaf))
        return true;
    return is_within(m, &reach->data, ref);
}

/* A patch needs its base. */
WAITS static int mark_base(struct marker *m, uint64_t ref, uint32_t sum, uint64_t number, bool leaf,
                           struct error *err)
{
    struct node *node;

    if (!node_ref_is_patch(ref) || !is_within(m, &m->scan->reach.bases, ref) ||
        named_mutant("disk-base-unmarked"))
        return 0;
    int rc = nodes_get(m->view, ref, sum, number, leaf, &node, err);
    if (rc)
        return rc;
    counter_add(disk_nodes_scanned, leaf); /* An inner node was counted just before. */
    rc = mark_node(m, node->view.base_ref);
    nodes_put(m->view->service->nodes, node);
    return rc;
}

/* m->inner and the view's changes must be of the same checkpoint. '*io_whole' becomes false if changes hide a part of
 * the stored leaf, which another view may show. */
WAITS static int mark_leaf(struct marker *m, uint64_t leaf, bool *io_whole, struct error *err)
{
    const struct map *map = &m->view->map;
    uint32_t spot = leaf % NODE_SPOTS;
    uint64_t ref = m->inner[spot];
    struct seen_root *seen = find_seen(m, (uint32_t)(leaf / NODE_SPOTS), ref);
    bool known = seen && seen->leaf[spot] == ref;
    int rc = known ? 0 : mark_node(m, ref);

    if (rc)
        return rc;
    if (!m->data)
        return known ? 0 : mark_base(m, ref, m->inner_sum[spot], leaf, true, err);
    bool changed = delta_find(&map->now, leaf) || delta_find(&map->frozen, leaf);
    bool reads = !known && reaches_leaf(m, leaf, ref);
    if (changed || reads) {
        if (!scan_fill_changes(map, leaf, m->place, m->sum) && reads)
            rc = fill_from_node(m->view, ref, m->inner_sum[spot], leaf, true, m->place, m->sum, err);
        for (uint32_t i = 0; i < NODE_SPOTS && rc == 0; i++)
            if (m->place[i] != PLACE_UNKNOWN && place_stored(m->place[i]))
                rc = mark_place(m, m->place[i]);
    }
    if (rc == 0 && !known)
        rc = mark_base(m, ref, m->inner_sum[spot], leaf, true, err);
    if (changed && reads && !named_mutant("disk-scan-hidden-seen"))
        *io_whole = false;
    else if (seen && rc == 0)
        seen->leaf[spot] = ref;
    return rc;
}

WAITS static int give_way(struct marker *m)
{
    struct env *env = m->view->service->env;

    if (scan_is_interrupted(m->scan))
        return -ECANCELED;
    if (env_now(env) - m->since <= SLICE_NS)
        return 0;
    int rc = task_yield();
    m->since = env_now(env);
    return rc;
}

/* Marks from leaf '*io_spot' of the root on, until a checkpoint replaces the inner node. */
WAITS static int mark_inner(struct marker *m, uint32_t root, uint32_t *io_spot, struct error *err)
{
    const struct map *map = &m->view->map;
    uint64_t ref = map->ref[root];
    bool reached = place_stored(ref) && node_ref_segment(ref) >= m->scan->reach.inner_from;
    struct seen_root *seen = reached ? find_seen(m, root, ref) : NULL;
    bool whole = m->data && *io_spot == 0;
    int rc = 0;

    if (reached && !(seen && seen->ref == ref)) {
        uint32_t sum = map->sum[root];

        rc = scan_read_node(m->view, ref, sum, root, false, m->inner, m->inner_sum, err);
        if (rc == 0)
            rc = mark_base(m, ref, sum, root, false, err);
    } else if (delta_list_leaves(&map->now, root, m->place) ||
               delta_list_leaves(&map->frozen, root, m->place)) {
        memset(m->inner, 0, sizeof m->inner);
    } else {
        *io_spot = NODE_SPOTS;
    }
    while (rc == 0 && *io_spot < NODE_SPOTS && map->ref[root] == ref) {
        rc = mark_leaf(m, (uint64_t)root * NODE_SPOTS + (*io_spot)++, &whole, err);
        if (rc == 0)
            rc = give_way(m);
    }
    if (rc == 0 && seen && whole && *io_spot == NODE_SPOTS)
        seen->ref = ref;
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
    rc = set_bytes(m, s, 0, head->size);
    for (uint32_t block = 0, from, to; block < s->packed && rc == 0; block++) {
        if (!bit_get(places, block))
            continue;
        frames_range(slice_of(head->data, head->size), block, 1, &from, &to);
        rc = set_bytes(m, s, from, to);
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
    m->has_packed = rc != 0;
    return rc;
}

/* The scan goes on after a clone has failed, and must not rely on what that walk only began. */
static void forget_unfinished(struct marker *m)
{
    m->scan->clones_unknown = true;
    forget_seen(m);
    for (uint32_t i = 0; i < m->scan->count * GROUP_SEGMENTS; i++) {
        struct scan_segment *s = &m->scan->group[i / GROUP_SEGMENTS]->segment[i % GROUP_SEGMENTS];

        if (s->needed)
            memset(s->needed + bytes_for(s->blocks), 0, bytes_for(s->packed));
    }
}

WAITS static int mark_view(void *ctx, struct disk *view, struct error *err)
{
    struct marker *m = ctx;

    m->view = view;
    m->last_number = 0;
    int rc = mark_roots(m);
    for (uint32_t root = 0; root < view->map.roots && rc == 0; root++)
        for (uint32_t spot = 0; spot < NODE_SPOTS && rc == 0;)
            rc = mark_inner(m, root, &spot, err);
    return rc || !m->has_packed ? rc : mark_compressed(m, err);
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
        rc = disk_inspect_view(s, &f->id, &f->head, &f->head.view, NULL, mark_view, m, err);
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
        forget_unfinished(m);
    return rc == 0;
}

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

WAITS static int mark_snapshot(struct marker *m, const struct family *f,
                               const struct snapshot_state *snapshot, struct error *err)
{
    struct disk *disk = m->scan->disk;
    int rc = -E_CORRUPT;

    if (f->depth == 0 && !may_name_marked(m->scan, &snapshot->view))
        return 0;
    bool whole = !snapshot->dying || !mark_clones(m, snapshot, f->depth);
    m->data = whole;
    /* The disk's table has the segments of its snapshots, unless the disk was reverted to an older one. */
    if (f->depth == 0 && disk->table.count && m->scan->kind != SCAN_EVERYTHING)
        rc = disk_inspect_view(disk->service, &f->id, &f->head, &snapshot->view, &disk->table, mark_view, m,
                               err);
    if (rc == -E_CORRUPT)
        rc = disk_inspect_view(disk->service, &f->id, &f->head, &snapshot->view, NULL, mark_view, m, err);
    return rc;
}

WAITS static int mark_snapshots(struct marker *m, const struct family *f, struct error *err)
{
    struct disk_service *s = m->scan->disk->service;
    int rc = 0;

    for (uint32_t i = f->head.snapshot_count; i-- > 0 && rc == 0;) { /* The newest first; see retained.h. */
        uint64_t before = m->marked;
        struct snapshot_state snapshot;

        rc = snapshot_state_read(s, &f->shard, &f->head.snapshots[i], disk_call_deadline(s), &snapshot, err);
        if (rc == -ENOENT) { /* A snapshot's row is written before the head names it, and erased for good. */
            rc = 0;
            continue;
        }
        if (rc)
            break;
        rc = scan_is_interrupted(m->scan) ? -ECANCELED : mark_snapshot(m, f, &snapshot, err);
        if (rc == 0 && f->depth == 0 && m->scan->retained)
            rc = retained_add(
                m->scan->retained,
                &(struct retained_charge){f->head.snapshots[i], m->marked - before, !snapshot.dying});
        free(snapshot.child);
    }
    return rc;
}

/* --- All of them. --- */

WAITS static int mark_all(struct marker *m, struct error *err)
{
    struct disk *disk = m->scan->disk;
    struct family f = {.id = disk->id, .shard = disk->shard};
    struct view stored = disk->head.view;
    bool undecided = disk->journals.must_renew;
    int rc = disk->head.dying ? 0 : mark_view(m, disk, err);

    if (rc == 0 && undecided) /* The batches that were replayed may yet be lost. */
        rc = disk_inspect_view(disk->service, &disk->id, &disk->head, &stored, NULL, mark_view, m, err);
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
    struct marker *m = calloc(1, sizeof *m);

    if (!m)
        return error_set(err, -ENOMEM, "no memory to scan a disk");
    m->scan = scan;
    m->data = true;
    m->since = env_now(scan->disk->service->env);
    m->shared_below = UINT64_MAX;
    if (scan->disk->head.snapshot_count && scan->kind != SCAN_EVERYTHING) {
        uint32_t roots = (uint32_t)(scan->disk->head.view.size / MAP_ROOT_BYTES) + 1;

        m->seen = calloc(roots, sizeof *m->seen);
        m->seen_count = m->seen ? roots : 0;
    }
    int rc = mark_all(m, err);
    forget_seen(m);
    free(m->seen);
    free(m);
    return rc;
}
