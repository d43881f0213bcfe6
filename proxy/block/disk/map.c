/* proxy/block/disk/map.c - where a disk's blocks are.
 *
 *   what changed since the last checkpoint, in memory:  now -> frozen (while a checkpoint is made of it)
 *   what it says:                                       root (in memory) -> inner node -> leaf, read when needed
 *
 * The first of these that knows a block is right. */
#include <stdlib.h>

#include "proxy/block/disk/private.h"

void map_clear(struct map *map)
{
    free(map->ref);
    free(map->sum);
    delta_clear(&map->now);
    delta_clear(&map->frozen);
    *map = (struct map) { 0 };
}

int map_roots(struct map *map, uint64_t size)
{
    uint32_t  roots = (uint32_t)((size + MAP_ROOT_BYTES - 1) / MAP_ROOT_BYTES);
    uint64_t *ref;
    uint32_t *sum;

    if (roots <= map->roots)
        return 0;
    ref = realloc(map->ref, roots * sizeof *ref);
    map->ref = ref ? ref : map->ref;
    sum = realloc(map->sum, roots * sizeof *sum);
    map->sum = sum ? sum : map->sum;
    if (!ref || !sum)
        return -ENOMEM;
    memset(ref + map->roots, 0, (roots - map->roots) * sizeof *ref);
    memset(sum + map->roots, 0, (roots - map->roots) * sizeof *sum);
    map->roots = roots;
    return 0;
}

/* Makes holes of the leaves below a root that have 'changes'. */
static int zero_changed_leaves(struct map *map, const struct delta *changes, uint32_t root)
{
    uint64_t leaves[NODE_SPOTS];
    uint32_t count = delta_list_leaves(changes, root, leaves);
    int      rc = 0;

    for (uint32_t i = 0, run; i < count && rc == 0; i += run) {
        run = 1;
        while (i + run < count && leaves[i + run] == leaves[i] + run)
            run++;
        rc = delta_zero(&map->now, leaves[i] * NODE_SPOTS, (uint64_t)run * NODE_SPOTS, PLACE_HOLE);
    }
    return rc;
}

int map_zero(struct map *map, uint64_t first, uint64_t count, uint64_t place)
{
    const uint64_t below = (uint64_t)NODE_SPOTS * NODE_SPOTS;
    int            rc = 0;

    while (count > 0 && rc == 0) {
        uint64_t root = first / below, n = below - first % below < count ? below - first % below : count;

        /* What never had a block needs no mention: trimming a large new disk costs nothing. */
        if (n < below || place != PLACE_HOLE || root >= map->roots || map->ref[root] != PLACE_HOLE)
            rc = delta_zero(&map->now, first, n, place);
        else if ((rc = zero_changed_leaves(map, &map->now, (uint32_t)root)) == 0)
            rc = zero_changed_leaves(map, &map->frozen, (uint32_t)root);
        first += n;
        count -= n;
    }
    return rc;
}

static bool no_blocks(const struct delta *delta, uint64_t leaf, uint64_t under)
{
    const struct overlay *o = delta_find(delta, leaf);

    return !o || (o->count == 0 && o->under == under);
}

uint64_t map_hole(const struct map *map, uint64_t block)
{
    uint64_t leaf = block / NODE_SPOTS, first = block;

    while (leaf / NODE_SPOTS < map->roots && map->ref[leaf / NODE_SPOTS] == PLACE_HOLE &&
           no_blocks(&map->now, leaf, PLACE_HOLE) && no_blocks(&map->frozen, leaf, PLACE_HOLE)) {
        block = ++leaf * NODE_SPOTS;
        if (leaf % NODE_SPOTS == 0)
            break;
    }
    return block - first;
}

/* The spot of a node, or of a root that says the same for all below it. */
static void spot_of(const struct node *node, uint32_t i, uint64_t *ret_ref, uint32_t *ret_sum)
{
    *ret_ref = PLACE_UNKNOWN;
    node_fill(&node->view, i, 1, ret_ref, ret_sum);
}

WAITS static int leaf_ref(struct disk *disk, uint64_t leaf, uint64_t *ret_ref, uint32_t *ret_sum, struct error *err)
{
    struct map  *map = &disk->map;
    uint64_t     root = leaf / NODE_SPOTS, ref = root < map->roots ? map->ref[root] : PLACE_HOLE;
    uint32_t     sum = root < map->roots ? map->sum[root] : 0;
    struct node *inner;
    int          rc;

    if (place_stored(ref)) {
        rc = nodes_get(disk, ref, sum, root, false, &inner, err);
        if (rc)
            return rc;
        spot_of(inner, leaf % NODE_SPOTS, &ref, &sum);
        nodes_put(disk->service->nodes, inner);
    }
    *ret_ref = ref;
    *ret_sum = sum;
    return 0;
}

WAITS static int map_leaf(struct disk *disk, uint64_t leaf, struct node **ret_node, uint64_t *ret_all, struct error *err)
{
    uint32_t sum;
    int      rc = leaf_ref(disk, leaf, ret_all, &sum, err);

    *ret_node = NULL;
    return rc || !place_stored(*ret_all) ? rc : nodes_get(disk, *ret_all, sum, leaf, true, ret_node, err);
}

WAITS int map_ref(struct disk *disk, uint64_t number, bool leaf, uint64_t *ret_ref, struct error *err)
{
    uint32_t sum;

    if (leaf)
        return leaf_ref(disk, number, ret_ref, &sum, err);
    *ret_ref = number < disk->map.roots ? disk->map.ref[number] : PLACE_HOLE;
    return 0;
}

WAITS int map_base_ref(struct disk *disk, uint64_t number, bool leaf, uint64_t *ret_ref, struct error *err)
{
    struct node *node;
    uint64_t     ref;
    uint32_t     sum = !leaf && number < disk->map.roots ? disk->map.sum[number] : 0;
    int          rc = leaf ? leaf_ref(disk, number, &ref, &sum, err) : map_ref(disk, number, false, &ref, err);

    *ret_ref = PLACE_HOLE;
    if (rc || !node_ref_is_patch(ref))
        return rc;
    rc = nodes_get(disk, ref, sum, number, leaf, &node, err);
    if (rc)
        return rc;
    *ret_ref = node->view.base_ref;
    nodes_put(disk->service->nodes, node);
    return 0;
}

/* What is known without reading. */
static bool fill_changed(const struct map *map, uint64_t leaf, uint32_t first, uint32_t count, uint64_t *places, uint32_t *sums)
{
    for (uint32_t i = 0; i < count; i++)
        places[i] = PLACE_UNKNOWN;
    return delta_fill(&map->now, leaf, first, count, places, sums) || delta_fill(&map->frozen, leaf, first, count, places, sums);
}

WAITS static int look_in_leaf(struct disk *disk, uint64_t leaf, uint32_t first, uint32_t count, uint64_t *places, uint32_t *sums,
                              struct error *err)
{
    struct map  *map = &disk->map;
    struct node *node;
    uint64_t     version, all;
    int          rc;

    while (!fill_changed(map, leaf, first, count, places, sums)) {
        version = map->version;
        rc = map_leaf(disk, leaf, &node, &all, err);
        if (rc && version == map->version)
            return rc;
        if (rc)
            continue;
        /* Meanwhile blocks may have been written, and a checkpoint may have taken effect. */
        if (version == map->version && !fill_changed(map, leaf, first, count, places, sums)) {
            if (node)
                node_fill(&node->view, first, count, places, sums);
            for (uint32_t i = 0; i < count && !node; i++)
                if (places[i] == PLACE_UNKNOWN)
                    places[i] = all;
        }
        nodes_put(disk->service->nodes, node);
        if (version == map->version)
            return 0;
    }
    return 0;
}

uint32_t reader_enter(struct disk *disk)
{
    disk->readers[disk->phase]++;
    return disk->phase;
}

void reader_leave(struct disk *disk, uint32_t phase)
{
    if (--disk->readers[phase] == 0)
        waitq_wake_all(&disk->readers_q);
}

WAITS int readers_wait(struct disk *disk)
{
    int rc = credit_take(&disk->readers_lock, 1, TASK_FOREVER);

    if (rc)
        return rc;
    uint32_t before = disk->phase;
    disk->phase = !before;
    while (disk->readers[before] > 0 && rc == 0)
        rc = waitq_wait(&disk->readers_q, TASK_FOREVER);
    credit_give(&disk->readers_lock, 1);
    return rc;
}

WAITS int map_look(struct disk *disk, uint64_t first, uint32_t count, uint64_t *places, uint32_t *sums, struct error *err)
{
    uint32_t phase = reader_enter(disk);
    int      rc = 0;

    while (count > 0 && rc == 0) {
        uint32_t block = first % NODE_SPOTS, n = NODE_SPOTS - block < count ? NODE_SPOTS - block : count;

        rc = look_in_leaf(disk, first / NODE_SPOTS, block, n, places, sums, err);
        first += n;
        count -= n;
        places += n;
        sums += n;
    }
    reader_leave(disk, phase);
    return rc;
}
