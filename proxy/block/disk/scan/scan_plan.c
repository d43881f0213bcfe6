/* proxy/block/disk/scan/scan_plan.c - chooses the segments that a scan marks, and the parts of the maps that can name them.
 *
 * The disk's table counts the live blocks of each segment. A blob that is nearly all live is not worth cleaning, so the
 * scan leaves it out and takes the count. A wrong count loses no data there: nothing that is left out is freed. */
#include <assert.h>
#include <stdlib.h>

#include "base/mutant.h"
#include "proxy/block/disk/scan/scan.h"

enum { YIELD_LEAVES = 32, TRACE_READS = 2 /* A segment's tail and its index. */ };

/* --- Live blocks. --- */

/* The last checkpoint when the scan began. Its nodes stay readable while the clean lock is held. */
struct recount {
    struct scan *scan;
    uint32_t roots;
    uint64_t *ref;
    uint32_t *sum;
    uint8_t *changed; /* A bit for each leaf. */
    uint64_t changed_count;
    uint64_t inner[NODE_SPOTS], old[NODE_SPOTS], place[NODE_SPOTS];
    uint32_t inner_sum[NODE_SPOTS], place_sum[NODE_SPOTS];
};

static int copy_checkpoint(struct recount *c, const struct map *map)
{
    const struct delta *deltas[] = {&map->now, &map->frozen};

    c->roots = map->roots;
    c->ref = calloc(map->roots + 1, sizeof *c->ref);
    c->sum = calloc(map->roots + 1, sizeof *c->sum);
    c->changed = calloc(map->roots + 1, NODE_SPOTS / 8);
    if (!c->ref || !c->sum || !c->changed)
        return -ENOMEM;
    for (uint32_t root = 0; root < map->roots; root++) {
        for (uint32_t d = 0; d < 2 && place_stored(map->ref[root]); d++)
            for (uint32_t n = delta_list_leaves(deltas[d], root, c->place); n-- > 0;) {
                bit_set(c->changed, (uint32_t)c->place[n]);
                c->changed_count++;
                c->ref[root] = map->ref[root];
            }
        c->sum[root] = map->sum[root];
    }
    return 0;
}

/* The places of a leaf as they are now, or PLACE_UNKNOWN where they are those of the copied checkpoint. */
WAITS static int find_changes(struct recount *c, uint64_t leaf, struct error *err)
{
    struct disk *disk = c->scan->disk;

    if (disk->map.ref[leaf / NODE_SPOTS] != c->ref[leaf / NODE_SPOTS])
        return map_look(disk, leaf * NODE_SPOTS, NODE_SPOTS, c->place, c->place_sum, err);
    (void)scan_fill_changes(&disk->map, leaf, c->place, c->place_sum);
    return 0;
}

WAITS static int count_leaf(struct recount *c, uint64_t leaf, struct error *err)
{
    struct disk *disk = c->scan->disk;
    uint32_t spot = leaf % NODE_SPOTS;
    int rc = scan_read_node(disk, c->inner[spot], c->inner_sum[spot], leaf, true, c->old, c->place_sum, err);

    if (rc == 0)
        rc = find_changes(c, leaf, err);
    for (uint32_t i = 0; i < NODE_SPOTS && rc == 0; i++) {
        if (!place_stored(c->old[i]) || c->place[i] == PLACE_UNKNOWN || c->place[i] == c->old[i])
            continue;
        uint64_t number = place_segment(c->old[i]);
        struct scan_group *g = scan_find_group(c->scan, table_group(&disk->table, number / GROUP_SEGMENTS));

        if (g && g->segment[number % GROUP_SEGMENTS].live)
            g->segment[number % GROUP_SEGMENTS].live--;
    }
    return rc;
}

WAITS static int count_root(struct recount *c, uint32_t root, struct error *err)
{
    int rc =
        scan_read_node(c->scan->disk, c->ref[root], c->sum[root], root, false, c->inner, c->inner_sum, err);

    for (uint32_t spot = 0, read = 0; spot < NODE_SPOTS && rc == 0; spot++) {
        uint32_t leaf = root * NODE_SPOTS + spot;

        if (!bit_get(c->changed, leaf) || !place_stored(c->inner[spot]))
            continue;
        rc = scan_is_interrupted(c->scan) ? -ECANCELED : count_leaf(c, leaf, err);
        if (rc == 0 && ++read % YIELD_LEAVES == 0)
            rc = task_yield();
    }
    return rc;
}

static uint64_t count_live_nodes(const struct table *table)
{
    uint64_t nodes = 0;

    for (uint32_t i = 0; i < table->count; i++)
        nodes += table->group[i]->summary.nodes;
    return nodes;
}

/* -E_LIMIT: most stored leaves have changed, as after a large discard, so marking everything reads less. */
WAITS static int check_changed_leaves(struct recount *c, struct error *err)
{
    uint64_t most = count_live_nodes(&c->scan->disk->table) / 2, nodes = 0;

    if (2 * c->changed_count <= most) /* A patched leaf is two nodes. */
        return 0;
    for (uint32_t root = 0; root < c->roots && nodes <= most; root++) {
        if (!place_stored(c->ref[root]))
            continue;
        if (scan_is_interrupted(c->scan))
            return -ECANCELED;
        int rc = scan_read_node(c->scan->disk, c->ref[root], c->sum[root], root, false, c->inner,
                                c->inner_sum, err);
        if (rc)
            return rc;
        for (uint32_t spot = 0; spot < NODE_SPOTS; spot++)
            if (bit_get(c->changed, root * NODE_SPOTS + spot) && place_stored(c->inner[spot]))
                nodes += 1U + node_ref_is_patch(c->inner[spot]);
    }
    return nodes > most ? -E_LIMIT : 0;
}

/* The table's counts are those of the last checkpoint, and full drives have no room for another. */
WAITS static int subtract_replaced(struct scan *scan, struct error *err)
{
    struct recount *c = calloc(1, sizeof *c);

    if (!c)
        return -ENOMEM;
    c->scan = scan;
    int rc = copy_checkpoint(c, &scan->disk->map);
    if (rc == 0)
        rc = check_changed_leaves(c, err);
    for (uint32_t root = 0; root < c->roots && rc == 0; root++)
        if (place_stored(c->ref[root]))
            rc = count_root(c, root, err);
    free(c->ref);
    free(c->sum);
    free(c->changed);
    free(c);
    return rc;
}

uint32_t scan_estimate_needed(const struct scan_segment *s)
{
    if (s->leaf == SEGMENT_MAP)
        return (s->live * NODE_UNIT + BLOCK_BYTES - 1) / BLOCK_BYTES;
    if (!s->packed)
        return s->live;
    uint32_t dead = s->packed - s->live;
    return s->live && dead < s->blocks ? s->blocks - dead : 0;
}

/* --- What is left out. --- */

/* A segment's own blob, or a bundle. */
struct planned_blob {
    uint64_t segments; /* Bits. */
    uint32_t stored, needed;
    bool scattered; /* Any younger leaf of the disk's map may name its blocks. */
    bool has_nodes; /* Any younger patch may name them. */
};

static bool is_run(const struct scan_segment *s)
{
    return s->leaf < SEGMENT_MAP;
}

/* Takes the first blob's segments off '*io_left'. */
static struct planned_blob take_blob(const struct scan_group *g, uint64_t *io_left)
{
    uint32_t first = (uint32_t)__builtin_ctzll(*io_left);
    struct planned_blob blob = {.segments = UINT64_C(1) << first, .stored = g->segment[first].blocks};

    if (g->bundles && g->bundles->entry[first].kept) {
        const struct bundle_entry *entry = g->bundles->entry;

        blob.stored = g->bundles->bundle[entry[first].bundle].size / BLOCK_BYTES;
        for (uint32_t slot = first; slot < GROUP_SEGMENTS; slot++)
            blob.segments |= (uint64_t)(entry[slot].kept && entry[slot].bundle == entry[first].bundle)
                             << slot;
    }
    for (uint64_t left = blob.segments & g->in_tree; left; left &= left - 1) {
        const struct scan_segment *s = &g->segment[__builtin_ctzll(left)];

        blob.needed += scan_estimate_needed(s);
        blob.has_nodes = blob.has_nodes || s->leaf == SEGMENT_MAP;
        blob.scattered = blob.scattered || (s->leaf != SEGMENT_MAP && !is_run(s));
    }
    *io_left &= ~blob.segments;
    return blob;
}

/* How much more garbage the blob could hold and still be left out, times SCAN_RATIO_WHOLE. */
static int64_t margin_of(const struct planned_blob *blob, int64_t ratio)
{
    return blob->needed * ratio - ((int64_t)blob->stored - blob->needed) * SCAN_RATIO_WHOLE;
}

static bool may_leave_out(const struct disk *disk, const struct scan_group *g,
                          const struct planned_blob *blob, int64_t ratio)
{
    uint64_t number = bundle_key_group(&g->key);
    bool outdated =
        scan_is_map_apart(disk, g) ? map_group_outdated(disk, number) : group_outdated(disk, number);

    if (!(blob->segments & g->in_tree) || outdated)
        return false;
    if (blob->scattered || blob->has_nodes)
        return true;
    /* Only marking tells garbage from what snapshots need, and a run costs few leaves. */
    if (disk->head.snapshot_count &&
        blob->stored >= blob->needed + g->segment[__builtin_ctzll(blob->segments)].k)
        return false;
    return margin_of(blob, ratio) >= 0;
}

/* Marking one scattered blob can cost all younger leaves. So the oldest groups are left out together, up to where the
 * garbage becomes dense. Returns their number. */
static uint32_t count_cold_groups(const struct scan *scan, int64_t ratio, bool of_maps)
{
    int64_t margin = 0, best = 0;
    uint32_t cold = 0;

    for (uint32_t i = 0; i < scan->count; i++) {
        const struct scan_group *g = scan->group[i];

        if (scan_is_map_apart(scan->disk, g) != of_maps)
            continue;
        for (uint64_t left = g->complete; left;) {
            struct planned_blob blob = take_blob(g, &left);

            if (may_leave_out(scan->disk, g, &blob, ratio))
                margin += margin_of(&blob, ratio);
        }
        if (margin >= best) {
            best = margin;
            cold = i + 1;
        }
    }
    return cold;
}

struct tracing {
    uint64_t younger_nodes; /* Of the disk's map, behind the blob at hand. */
    uint64_t reads;
};

/* Tracing ends where it would save less than half of the reads. Its price shrinks with the limit on indexes, so that
 * the small maps of simulations are traced too. */
static bool is_worth_tracing(const struct scan *scan, const struct tracing *t)
{
    uint64_t reads = t->reads + TRACE_READS + scan->reach.traced_leaves;

    return reads * scan->disk->service->o.limits.indexes / INDEXES_MAX < t->younger_nodes / 2;
}

/* False: any younger leaf may name the blob. */
WAITS static bool trace_blob(struct scan *scan, struct scan_group *g, const struct planned_blob *blob,
                             struct tracing *t)
{
    for (uint64_t left = blob->segments & g->in_tree; left; left &= left - 1) {
        uint32_t slot = (uint32_t)__builtin_ctzll(left);

        if (is_run(&g->segment[slot]) || g->segment[slot].leaf == SEGMENT_MAP)
            continue;
        if (!is_worth_tracing(scan, t) || scan_is_interrupted(scan) || !scan_trace_segment(scan, g, slot))
            return false;
        t->reads += TRACE_READS;
    }
    return true;
}

static uint64_t count_nodes_in(const struct scan_group *g, uint64_t segments)
{
    uint64_t nodes = 0;

    for (; segments; segments &= segments - 1) {
        const struct scan_segment *s = &g->segment[__builtin_ctzll(segments)];

        nodes += s->leaf == SEGMENT_MAP ? s->live : 0;
    }
    return nodes;
}

struct allowance {
    int64_t ratio;
    int64_t spare; /* The margin of the blobs that are left out behind a traced one. */
    uint32_t cold;
};

WAITS static void leave_out_live_blobs(struct scan *scan)
{
    const struct disk *disk = scan->disk;
    struct tracing t = {.younger_nodes = count_live_nodes(&disk->table)};
    /* Maps on their own drives are cleaned when half of a blob is garbage. */
    struct allowance data = {.ratio = scan->ignored_ratio}, maps = {.ratio = SCAN_RATIO_WHOLE};

    data.cold = count_cold_groups(scan, data.ratio, false);
    maps.cold = count_cold_groups(scan, maps.ratio, true);
    for (uint32_t i = 0; i < scan->count; i++) {
        struct scan_group *g = scan->group[i];
        struct allowance *a = scan_is_map_apart(disk, g) ? &maps : &data;

        for (uint64_t left = g->complete; left;) {
            struct planned_blob blob = take_blob(g, &left);
            int64_t margin = margin_of(&blob, a->ratio);
            uint64_t nodes = count_nodes_in(g, blob.segments);

            if (may_leave_out(disk, g, &blob, a->ratio) &&
                (i < a->cold || margin + (blob.has_nodes ? a->spare : 0) >= 0)) {
                g->estimated |= blob.segments;
                a->spare += t.reads && i >= a->cold ? margin : 0;
            } else if (blob.scattered && !trace_blob(scan, g, &blob, &t)) {
                return; /* The younger leaves are read anyway. */
            }
            t.younger_nodes -= nodes < t.younger_nodes ? nodes : t.younger_nodes;
        }
    }
}

/* A small disk gets exact counts. */
static bool may_estimate(const struct scan *scan)
{
    const struct disk *disk = scan->disk;

    return scan->kind == SCAN_GARBAGE && disk->head.view.stored_blocks > disk->service->o.limits.dead_blocks;
}

/* --- Where the others can be named. --- */

static void lower(uint64_t *io_bound, uint64_t number)
{
    if (number < *io_bound)
        *io_bound = number;
}

static void reach_segment(struct scan_reach *reach, const struct scan_group *g, uint32_t slot)
{
    const struct scan_segment *s = &g->segment[slot];
    uint64_t number = bundle_key_group(&g->key) * GROUP_SEGMENTS + slot;

    lower(&reach->inner_from, number);
    if (s->index_blocks)
        return;
    if (is_run(s)) {
        uint32_t more = ((s->packed ? s->packed : s->blocks) + NODE_SPOTS - 2) / NODE_SPOTS;
        uint32_t first = s->leaf + named_mutant("disk-scan-run-cut");

        for (uint32_t leaf = first; leaf <= s->leaf + more && leaf < reach->leaf_count; leaf++)
            bit_set(reach->leaves, leaf);
        return;
    }
    struct scan_bound *bound = s->leaf == SEGMENT_MAP ? &reach->bases : &reach->data;
    lower(&bound->any, number);
    lower(&reach->bases.any, number); /* A segment that the table lacks may hold nodes. */
    if (g->in_tree >> slot & 1)
        lower(&bound->own, number);
}

int scan_plan(struct scan *scan, struct error *err)
{
    const struct disk *disk = scan->disk;
    struct scan_reach *reach = &scan->reach;

    assert(!reach->leaves);
    if (scan->kind == SCAN_EVERYTHING)
        return 0;
    /* The table's counts say nothing about the nodes of later checkpoints. */
    reach->data.own = reach->bases.own = disk->bases ? disk->base[disk->bases - 1].segment + 1 : 0;
    reach->inner_from = reach->data.any = reach->bases.any = UINT64_MAX;
    reach->leaf_count = disk->map.roots * NODE_SPOTS;
    reach->leaves = calloc(disk->map.roots + 1, NODE_SPOTS / 8);
    if (!reach->leaves)
        return -ENOMEM;
    if (may_estimate(scan)) {
        int rc = subtract_replaced(scan, err);

        if (rc == 0)
            leave_out_live_blobs(scan);
        else if (rc != -E_LIMIT)
            return rc;
    }
    for (uint32_t i = 0; i < scan->count; i++)
        for (uint64_t left = scan_marked_segments(scan->group[i]); left; left &= left - 1)
            reach_segment(reach, scan->group[i], (uint32_t)__builtin_ctzll(left));
    return 0;
}
