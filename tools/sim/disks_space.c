/* tools/sim/disks_space.c - see disks_space.h. */
#include "tools/sim/disks_space.h"

#include <assert.h>
#include <stdlib.h>

#include "proxy/block/disk/private.h"
#include "proxy/block/disk/usage.h"
#include "storage/blob/blob_store.h"
#include "tools/sim/disks.h"

enum { HELD_PAGE = 256, TURN_MS = 5000, K_MAX = 4 };

/* So many blocks, at one position of a blob. */
struct item {
    uint64_t time;
    uint32_t node, position, blocks;
};

struct tally {
    struct item *item;
    size_t count, capacity;
    bool data;
};

static void tally_add(struct tally *t, const uint8_t blob[BLOB_ID_BYTES], uint64_t later, uint32_t position,
                      uint32_t blocks)
{
    if (t->count == t->capacity) {
        t->capacity = 2 * t->capacity + 1024;
        struct item *larger = realloc(t->item, t->capacity * sizeof *larger);
        assert(larger);
        t->item = larger;
    }
    t->item[t->count++] = (struct item){blob_id_time(blob) + later, blob_id_node(blob), position, blocks};
}

static int by_position(const void *a, const void *b)
{
    const struct item *x = a, *y = b;

    if (x->time != y->time)
        return x->time < y->time ? -1 : 1;
    if (x->node != y->node)
        return x->node < y->node ? -1 : 1;
    return (x->position > y->position) - (x->position < y->position);
}

/* Counts each position once, and empties the tally. */
static uint64_t tally_sum(struct tally *t)
{
    uint64_t sum = 0;
    uint32_t most = 0;

    if (t->count)
        qsort(t->item, t->count, sizeof *t->item, by_position);
    for (size_t i = 0; i < t->count; i++) {
        most = t->item[i].blocks > most ? t->item[i].blocks : most;
        if (i + 1 < t->count && by_position(&t->item[i], &t->item[i + 1]) == 0)
            continue;
        sum += most;
        most = 0;
    }
    free(t->item);
    *t = (struct tally){0};
    return sum;
}

/* --- Needed. --- */

static void add_blocks(struct tally *t, const struct disk *view, uint64_t segment, uint32_t first,
                       uint32_t end)
{
    const struct group *group = table_group(&view->table, segment / GROUP_SEGMENTS);

    for (uint32_t block = first; block < end; block++)
        tally_add(t, group->about.blob, segment % GROUP_SEGMENTS, block, 1);
    /* A group's bundle is padded for erasure coding. */
    tally_add(t, group->about.blob, 0, UINT32_MAX, K_MAX - 1);
}

static void add_bytes(struct tally *t, const struct disk *view, uint64_t segment, uint32_t offset,
                      uint32_t size)
{
    add_blocks(t, view, segment, offset / BLOCK_BYTES, (offset + size + BLOCK_BYTES - 1) / BLOCK_BYTES);
    const struct group *group = table_group(&view->table, segment / GROUP_SEGMENTS);
    tally_add(t, group->about.blob, segment % GROUP_SEGMENTS, UINT32_MAX - 1, K_MAX - 1);
}

WAITS static int add_node(struct tally *t, struct disk *view, uint64_t number, bool leaf)
{
    uint64_t refs[2];
    int rc = map_ref(view, number, leaf, &refs[0], NULL);

    if (rc == 0)
        rc = map_base_ref(view, number, leaf, &refs[1], NULL);
    for (uint32_t i = 0; i < 2 && rc == 0; i++)
        if (place_stored(refs[i]))
            add_bytes(t, view, node_ref_segment(refs[i]), node_ref_offset(refs[i]), node_ref_size(refs[i]));
    return rc;
}

/* A compressed block keeps its whole frame. */
static void add_place(struct tally *t, const struct disk *view, uint64_t place)
{
    uint32_t first = place_block(place), count = 1;

    if (table_segment(&view->table, place_segment(place)).packed) {
        first = SEGMENT_BLOCKS + first / FRAME_BLOCKS * (FRAME_BLOCKS + 2);
        count = FRAME_BLOCKS + 2;
    }
    add_blocks(t, view, place_segment(place), first, first + count);
}

WAITS static int add_leaf(struct tally *t, struct disk *view, uint64_t leaf)
{
    uint64_t places[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS];
    int rc = add_node(t, view, leaf, true);

    for (uint32_t at = 0; at < NODE_SPOTS && t->data && rc == 0; at += WINDOW_BLOCKS) {
        rc = map_look(view, leaf * NODE_SPOTS + at, WINDOW_BLOCKS, places, sums, NULL);
        for (uint32_t i = 0; i < WINDOW_BLOCKS && rc == 0; i++)
            if (place_stored(places[i]))
                add_place(t, view, places[i]);
    }
    return rc;
}

/* Holding the inner node spares a seek for each leaf when the map cache is tiny. */
WAITS static int add_leaves(struct tally *t, struct disk *view, uint32_t root)
{
    struct node *inner = NULL;
    int rc = 0;

    if (place_stored(view->map.ref[root]))
        rc = nodes_get(view, view->map.ref[root], view->map.sum[root], root, false, &inner, NULL);
    for (uint64_t leaf = (uint64_t)root * NODE_SPOTS;
         leaf / NODE_SPOTS == root && leaf < map_leaves(view->head.view.size) && rc == 0; leaf++)
        if (!map_hole(&view->map, leaf * NODE_SPOTS))
            rc = add_leaf(t, view, leaf);
    nodes_put(view->service->nodes, inner);
    return rc;
}

WAITS static int add_view(void *ctx, struct disk *view, int code)
{
    struct tally *t = ctx;
    int rc = code;

    for (uint32_t i = 0; i < view->bases && rc == 0; i++)
        add_bytes(t, view, view->base[i].segment, view->base[i].offset, view->base[i].size);
    for (uint32_t i = 0; i < view->indexes && rc == 0; i++)
        add_bytes(t, view, view->index[i].segment, view->index[i].offset, view->index[i].size);
    for (uint32_t i = 0; i < view->map.roots && rc == 0; i++)
        rc = add_node(t, view, i, false);
    for (uint32_t root = 0; root < view->map.roots && rc == 0; root++)
        rc = add_leaves(t, view, root);
    return rc;
}

/* --- Stored. --- */

WAITS static int add_drive(struct tally *t, const struct life *holder)
{
    struct blob_held held[HELD_PAGE];
    uint8_t from[BLOB_ID_BYTES] = {0};
    int rc = 0;

    for (bool more = true; more && rc == 0;) {
        uint32_t count = 0;

        rc = blob_store_survey(holder->device->blobs, from, HELD_PAGE, held, &count, &more);
        for (uint32_t i = 0; i < count && rc == 0; i++) {
            uint32_t blocks =
                (uint32_t)(held[i].bytes / BLOCK_BYTES) - held[i].chunks; /* Without the headers. */

            memcpy(from, held[i].blob, sizeof from);
            tally_add(t, held[i].blob, 0, 0, blocks * (held[i].kind.erasure ? held[i].kind.k : 1));
        }
    }
    return rc;
}

int disks_space_excess(struct run *run, struct life *life, const struct space_user *users, uint32_t count,
                       uint32_t percent)
{
    struct tally t = {0};
    uint64_t constant = 0;
    int rc = 0;

    for (uint32_t i = 0; i < count && rc == 0; i++) {
        const struct space_user *u = &users[i];

        t.data = !u->deleted;
        rc = disk_inspect(life->disks, &u->disk, u->is_snapshot ? &u->snapshot : NULL, disks_deadline(life),
                          add_view, &t);
        rc = rc == -ENOENT && u->deleted ? 0 : rc;
        constant += u->is_snapshot ? 0 : run->cluster.disk_limits.dead_blocks;
    }
    uint64_t needed = tally_sum(&t), allowed = needed * percent / 100 + constant;
    for (uint32_t i = 1; i <= run->scenario->options.nodes && rc == 0; i++) {
        const struct life *holder = run->cluster.node[i].life;

        rc = holder && holder->up ? add_drive(&t, holder) : -E_UNAVAILABLE;
    }
    uint64_t stored = tally_sum(&t);
    sim_note(&run->cluster.sim, "  %llu blocks are stored, %llu needed and %llu allowed: %s",
             (unsigned long long)stored, (unsigned long long)needed, (unsigned long long)allowed,
             error_name(rc));
    if (rc)
        return rc;
    return stored > allowed ? (int)(stored - allowed) : 0;
}

int disks_space_maintain(struct run *run, struct life *life, const struct disk_id *id)
{
    struct disk_usage usage;
    struct error err = {0};
    int rc = disk_usage(life->disks, id, disks_deadline(life), &usage, &err);

    if (rc || !usage.due)
        return rc == -ENOENT ? 0 : rc;
    rc = disk_maintain(life->disks, id, usage.epoch, env_now(&life->env.env) + TURN_MS * NS_PER_MS, &err);
    sim_note(&run->cluster.sim, "  node %u maintains disk %u: %s %s", life->node->id,
             get_u32be(id->bytes + 12), error_name(rc), rc ? err.text : "");
    return rc;
}
