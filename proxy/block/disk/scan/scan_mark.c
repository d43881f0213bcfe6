/* proxy/block/disk/scan/scan_mark.c - see scan_mark.h. */
#include "proxy/block/disk/scan/scan_mark.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/mutant.h"

COUNTER(disk_nodes_scanned, "Nodes of disk maps that the cleaner's scans read or found in memory.");
COUNTER(disk_leaves_scanned, "Leaves of disk maps, stored or changed, that the cleaner's scans looked at.");

enum { SLICE_NS = 300 * 1000 };

/* The latest nodes below one root whose blocks are all marked. Neighbouring views share most nodes. */
struct seen_root {
    uint64_t ref;
    uint64_t leaf[NODE_SPOTS];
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
                                   .index_blocks = s->blocks == known.blocks ? s->index_blocks : 0,
                                   .k = known.k};
    }
    m->last = s;
    g->unframed |= (uint64_t)(s->packed != 0) << slot;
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

static bool reaches_inner(const struct marker *m, uint32_t root, uint64_t ref)
{
    const struct scan_reach *reach = &m->scan->reach;

    if (!place_stored(ref) || node_ref_segment(ref) < reach->inner_from)
        return false;
    if (root >= reach->leaf_count / NODE_SPOTS || is_within(m, &reach->bases, ref) ||
        is_within(m, &reach->data, ref))
        return true;
    if (m->seen &&
        node_ref_segment(ref) >= reach->bases.any) /* So snapshots can skip the leaves that they share. */
        return true;
    return bits_below(reach->leaves + (size_t)root * NODE_SPOTS / 8, NODE_SPOTS) > 0;
}

/* The first leaf from 'spot' on that is stored by m->inner, or whose changes may name blocks. NODE_SPOTS: none. */
static uint32_t next_spot(const struct marker *m, uint32_t root, uint32_t spot, bool has_inner)
{
    uint64_t first = (uint64_t)root * NODE_SPOTS;
    uint32_t stored = has_inner ? spot : NODE_SPOTS;

    while (stored < NODE_SPOTS && !place_stored(m->inner[stored]))
        stored++;
    uint64_t next = delta_next_overlay(&m->view->map.now, first + spot, first + stored);
    return (uint32_t)(delta_next_overlay(&m->view->map.frozen, first + spot, next) - first);
}

static bool is_zeroed_whole(const struct overlay *o)
{
    return o && o->count == 0 && o->under != PLACE_UNKNOWN;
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

    counter_inc(disk_leaves_scanned);
    if (rc)
        return rc;
    if (!m->data)
        return known ? 0 : mark_base(m, ref, m->inner_sum[spot], leaf, true, err);
    const struct overlay *latest = delta_find(&map->now, leaf);
    if (!latest)
        latest = delta_find(&map->frozen, leaf);
    bool changed = latest != NULL;
    bool reads = !known && reaches_leaf(m, leaf, ref);
    if ((changed || reads) && !is_zeroed_whole(latest)) {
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
    bool reached = reaches_inner(m, root, ref);
    struct seen_root *seen = reached ? find_seen(m, root, ref) : NULL;
    bool whole = m->data && *io_spot == 0;
    bool reads = reached && !(seen && seen->ref == ref);
    int rc = 0;

    if (reads) {
        uint32_t sum = map->sum[root];

        rc = scan_read_node(m->view, ref, sum, root, false, m->inner, m->inner_sum, err);
        if (rc == 0)
            rc = mark_base(m, ref, sum, root, false, err);
    }
    while (rc == 0 && *io_spot < NODE_SPOTS && map->ref[root] == ref) {
        *io_spot = next_spot(m, root, *io_spot, reads);
        if (*io_spot == NODE_SPOTS)
            break;
        if (!reads)
            m->inner[*io_spot] = PLACE_HOLE;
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

    for (uint32_t i = 0; i < m->scan->count && rc == 0; i++) {
        struct scan_group *g = m->scan->group[i];

        for (uint64_t left = g->unframed; left && rc == 0; left &= left - 1) {
            uint32_t slot = (uint32_t)__builtin_ctzll(left);

            if (g->segment[slot].needed)
                rc =
                    mark_frames(m, bundle_key_group(&g->key) * GROUP_SEGMENTS + slot, &g->segment[slot], err);
        }
        if (rc == 0)
            g->unframed = 0;
    }
    m->has_packed = rc != 0;
    return rc;
}

void marker_forget_unfinished(struct marker *m)
{
    m->scan->clones_unknown = true;
    forget_seen(m);
    for (uint32_t i = 0; i < m->scan->count * GROUP_SEGMENTS; i++) {
        struct scan_segment *s = &m->scan->group[i / GROUP_SEGMENTS]->segment[i % GROUP_SEGMENTS];

        if (s->needed)
            memset(s->needed + bytes_for(s->blocks), 0, bytes_for(s->packed));
    }
}

int marker_add_view(void *marker, struct disk *view, struct error *err)
{
    struct marker *m = marker;

    m->view = view;
    m->last_number = 0;
    int rc = mark_roots(m);
    for (uint32_t root = 0; root < view->map.roots && rc == 0; root++)
        for (uint32_t spot = 0; spot < NODE_SPOTS && rc == 0;)
            rc = mark_inner(m, root, &spot, err);
    return rc || !m->has_packed ? rc : mark_compressed(m, err);
}

/* --- What a view has and the next one lacks. --- */

/* 'ref' is PLACE_HOLE if the stored leaf has nothing to mark. */
WAITS static int mark_replaced_leaf(struct marker *m, uint64_t leaf, uint64_t ref, struct error *err)
{
    const struct map *map = &m->view->map;
    const struct overlay *earlier = delta_find(&map->frozen, leaf);
    bool reads = false;
    int rc = 0;

    if (earlier ? is_zeroed_whole(earlier) : ref == PLACE_HOLE)
        return 0;
    counter_inc(disk_leaves_scanned);
    for (uint32_t i = 0; i < NODE_SPOTS; i++)
        m->place[i] = m->later[i] = PLACE_UNKNOWN;
    (void)delta_fill(&map->now, leaf, 0, NODE_SPOTS, m->later, m->sum);
    (void)delta_fill(&map->frozen, leaf, 0, NODE_SPOTS, m->place, m->sum);
    for (uint32_t i = 0; i < NODE_SPOTS && !reads; i++)
        reads = m->later[i] != PLACE_UNKNOWN && m->place[i] == PLACE_UNKNOWN;
    if (reads && ref != PLACE_HOLE)
        rc = fill_from_node(m->view, ref, m->inner_sum[leaf % NODE_SPOTS], leaf, true, m->place, m->sum, err);
    for (uint32_t i = 0; i < NODE_SPOTS && rc == 0; i++)
        if (m->later[i] != PLACE_UNKNOWN && m->place[i] != PLACE_UNKNOWN && place_stored(m->place[i]))
            rc = mark_place(m, m->place[i]);
    return rc ? rc : give_way(m);
}

WAITS static int mark_replaced_root(struct marker *m, uint32_t root, struct error *err)
{
    const struct map *map = &m->view->map;
    bool reads = reaches_inner(m, root, map->ref[root]);
    const struct seen_root *seen = reads ? find_seen(m, root, map->ref[root]) : NULL;
    int rc = 0;

    if (seen && seen->ref == map->ref[root])
        reads = false;
    if (reads)
        rc =
            scan_read_node(m->view, map->ref[root], map->sum[root], root, false, m->inner, m->inner_sum, err);
    for (uint32_t spot = 0; rc == 0 && (spot = next_spot(m, root, spot, reads)) < NODE_SPOTS; spot++) {
        uint64_t leaf = (uint64_t)root * NODE_SPOTS + spot;
        uint64_t ref = reads ? m->inner[spot] : PLACE_HOLE;

        if (!reaches_leaf(m, leaf, ref) || (seen && seen->leaf[spot] == ref))
            ref = PLACE_HOLE;
        if (delta_find(&map->now, leaf))
            rc = mark_replaced_leaf(m, leaf, ref, err);
    }
    return rc ? rc : give_way(m);
}

int marker_add_replaced(struct marker *m, struct disk *view, struct error *err)
{
    int rc = 0;

    assert(view->inspected && m->data);
    m->view = view;
    m->last_number = 0;
    for (uint32_t root = 0; root < view->map.roots && rc == 0; root++)
        if (delta_changes_root(&view->map.now, root))
            rc = mark_replaced_root(m, root, err);
    return rc || !m->has_packed ? rc : mark_compressed(m, err);
}

/* --- The marker. --- */

struct marker *marker_new(struct scan *scan)
{
    struct marker *m = calloc(1, sizeof *m);

    if (!m)
        return NULL;
    m->scan = scan;
    m->data = true;
    m->since = env_now(scan->disk->service->env);
    m->shared_below = UINT64_MAX;
    if (scan->disk->head.snapshot_count && scan->kind != SCAN_EVERYTHING) {
        uint32_t roots = (uint32_t)(scan->disk->head.view.size / MAP_ROOT_BYTES) + 1;

        m->seen = calloc(roots, sizeof *m->seen);
        m->seen_count = m->seen ? roots : 0;
    }
    return m;
}

void marker_free(struct marker *m)
{
    forget_seen(m);
    free(m->seen);
    free(m);
}
