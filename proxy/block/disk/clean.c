/* proxy/block/disk/clean.c - winning back segments that are mostly dead, and cutting a clone off its parent.
 *
 * After each checkpoint it is known how much of each segment is in use. When more than a part of what is stored is dead, the
 * emptiest segments are cleared: what lives in them moves into a new one. Segments that a snapshot needs are left alone, since nothing would be
 * won. The work comes in turns of one new segment, with pauses that grow shorter the more there is to win. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_segments_cleared, "Segments of virtual disks whose blocks were moved because most of them was dead.");

enum {
    VICTIMS_MAX = 256,               /* Of one turn. */
    TURNS_MAX = 16,                  /* Then a checkpoint frees what was cleared. */
    PAUSE_TIMES = 3                  /* A turn's own time, between two of them. */
};

struct victim {
    uint64_t segment;
    uint32_t live, blocks;
};

/* --- How much there is to win. --- */

static void cleared_add(struct disk *disk, uint64_t segment)
{
    uint32_t at = disk->cleared_count++;

    for (; at > 0 && disk->cleared[at - 1] > segment; at--)
        disk->cleared[at] = disk->cleared[at - 1];
    disk->cleared[at] = segment;
}

/* Bits of the group's segments that were cleared. For ascending groups, which share '*io_at'. */
static uint64_t taken(const struct disk *disk, uint64_t group, uint32_t *io_at)
{
    uint64_t bits = 0;

    for (; *io_at < disk->cleared_count && disk->cleared[*io_at] / GROUP_SEGMENTS <= group; ++*io_at)
        if (disk->cleared[*io_at] / GROUP_SEGMENTS == group)
            bits |= UINT64_C(1) << disk->cleared[*io_at] % GROUP_SEGMENTS;
    return bits;
}

static int by_live(const void *a, const void *b)
{
    const struct victim *x = a, *y = b;
    uint64_t             p = (uint64_t)x->live * y->blocks, q = (uint64_t)y->live * x->blocks;

    return (p > q) - (p < q);
}

static uint32_t fullest(const struct victim *victims, uint32_t count)
{
    uint32_t worst = 0;

    for (uint32_t i = 1; i < count; i++)
        if (by_live(&victims[i], &victims[worst]) > 0)
            worst = i;
    return worst;
}

struct garbage {
    uint64_t dead, allowed;   /* Blocks. */
};

struct choice {
    struct victim *victims;
    uint32_t       count, worst;
    uint32_t       eighths;   /* A fuller segment is left alone. */
    uint64_t       live, dead;
};

static struct victim victim_of(const struct group *g, uint32_t n)
{
    const struct segment *s = &g->segment[n];

    return (struct victim) { g->about.number * GROUP_SEGMENTS + n, segment_live(s, s->live), s->blocks };
}

static bool better(const struct choice *c, struct victim v)
{
    return v.live <= v.blocks * c->eighths / 8 && (c->count < VICTIMS_MAX || by_live(&v, &c->victims[c->worst]) < 0);
}

static void choose_in(struct choice *c, const struct group *g, uint64_t candidates)
{
    if (candidates == g->summary.settled && !better(c, victim_of(g, g->summary.emptiest))) {
        c->live += g->summary.live;
        c->dead += g->summary.blocks - g->summary.live;
        return;
    }
    for (; candidates; candidates &= candidates - 1) {
        struct victim v = victim_of(g, (uint32_t)__builtin_ctzll(candidates));

        c->live += v.live;
        c->dead += v.blocks - v.live;
        if (!better(c, v))
            continue;
        c->victims[c->count < VICTIMS_MAX ? c->count++ : c->worst] = v;
        if (c->count == VICTIMS_MAX)
            c->worst = fullest(c->victims, c->count);
    }
}

/* The emptiest segments, as many as fill a new one; 0: there is not enough to win. */
static uint32_t choose(const struct disk *disk, bool settling, struct victim *victims, struct garbage *ret_garbage)
{
    const struct table *t = &disk->table;
    struct choice       c = { .victims = victims, .eighths = settling ? 7 : 6 };
    uint64_t            allowed, least = disk->service->o.limits.dead_blocks;

    for (uint32_t i = 0, at = 0; i < t->count; i++) {
        const struct group *g = t->group[i];
        uint64_t            number = g->about.number;

        if (number >= disk->head.own_group && g->summary.settled)
            choose_in(&c, g, g->summary.settled & ~(g->base | pinned(disk, number) | taken(disk, number, &at)));
    }
    allowed = c.live / (settling ? SETTLED_DEAD_PART : 2);
    least /= settling ? SETTLED_DEAD_PART : 1;
    if (allowed < least)
        allowed = least;
    *ret_garbage = (struct garbage) { c.dead, allowed };
    if (c.dead <= allowed)
        return 0;
    qsort(victims, c.count, sizeof *victims, by_live);
    return c.count;
}

/* --- What lives in a segment. --- */

/* Of blocks [first, first + count): those that are in the segment now. */
WAITS static int look(struct disk *disk, uint64_t first, uint64_t count, uint64_t segment, struct moves *m, struct error *err)
{
    uint64_t places[WINDOW_BLOCKS];
    uint32_t sums[WINDOW_BLOCKS];
    int      rc = 0;

    while (count > 0 && rc == 0) {
        uint32_t n = count < WINDOW_BLOCKS ? (uint32_t)count : WINDOW_BLOCKS;

        rc = map_look(disk, first, n, places, sums, err);
        for (uint32_t i = 0; i < n && rc == 0; i++)
            if (place_stored(places[i]) && place_segment(places[i]) == segment)
                rc = moves_add(m, first + i, places[i], sums[i]);
        first += n;
        count -= n;
    }
    return rc;
}

WAITS static int indexed(struct disk *disk, uint64_t segment, struct moves *m, struct error *err)
{
    struct bytes_reader reader;
    struct record       r;
    struct passage      p;
    struct slice        earlier, records;
    struct buf         *buf;
    int                 rc = index_find(disk, segment, &p, err);

    if (rc == 0)
        rc = passage_read(disk, &p, &buf, err);
    if (rc)
        return rc;
    rc = index_decode(slice_of(buf->data, p.size), &earlier, &records);
    bytes_reader_init(&reader, records);
    while (rc == 0 && (rc = record_next(&reader, &r)) == 1)
        rc = r.kind == RECORD_AT && place_segment(r.place) == segment ? look(disk, r.first, r.count, segment, m, err) : 0;
    buf_unref(buf);
    return rc;
}

/* Leaves whose nodes are there are written anew by the next checkpoint. */
WAITS static int touch_nodes(struct disk *disk, uint64_t segment, struct error *err)
{
    struct blob_ref blob;
    int             rc = table_blob(&disk->table, &disk->service->o.directory, segment, &blob);

    for (uint32_t at = 0; at < blob.size && rc == 0; at += DRAFT_CHUNK_BYTES) {
        uint32_t    size = blob.size - at < DRAFT_CHUNK_BYTES ? blob.size - at : DRAFT_CHUNK_BYTES;
        struct buf *buf;

        rc = bytes_read(disk, &blob, at, size, &buf, err);
        if (rc)
            break;
        for (uint32_t i = 0; i < size && rc == 0; i += NODE_UNIT) {
            uint64_t number, ref;
            bool     leaf;

            if (!node_peek(buf->data + i, &number, &leaf))
                continue;
            rc = map_ref(disk, number, leaf, &ref, err);
            if (rc == 0 && place_stored(ref) && node_ref_segment(ref) == segment && node_ref_offset(ref) == at + i)
                rc = delta_touch(&disk->map.now, leaf ? number : number * NODE_SPOTS);
        }
        buf_unref(buf);
    }
    return rc;
}

WAITS static int clear(struct disk *disk, uint64_t segment, struct moves *m, struct error *err)
{
    const struct segment *s = table_segment(&disk->table, segment);
    uint32_t              leaf = s->leaf;

    if (leaf == SEGMENT_MAP)
        return touch_nodes(disk, segment, err);
    if (leaf == SEGMENT_INDEXED || leaf == SEGMENT_RUN)
        return indexed(disk, segment, m, err);
    return look(disk, (uint64_t)leaf * NODE_SPOTS, NODE_SPOTS + segment_data(s), segment, m, err);
}

/* --- Turns. --- */

/* The lock is held. '*ret_more': there was something to win. */
WAITS static int turn(struct disk *disk, bool *ret_more, bool *ret_urgent, struct error *err)
{
    struct victim *victims = malloc(VICTIMS_MAX * sizeof *victims);
    struct moves   m = { 0 };
    struct garbage garbage = { 0 };
    uint32_t       count = victims ? choose(disk, disk->settling.active, victims, &garbage) : 0, i = 0;
    int            rc = victims ? 0 : error_set(err, -ENOMEM, "no memory to clean a disk");

    for (; i < count && rc == 0 && (i == 0 || m.count + victims[i].live <= MOVES_MAX) && disk->cleared_count < CLEARED_MAX; i++) {
        cleared_add(disk, victims[i].segment);
        rc = clear(disk, victims[i].segment, &m, err);
        counter_inc(disk_segments_cleared);
    }
    if (rc == 0)
        rc = moves_make(disk, &m, err);
    *ret_urgent = garbage.dead > 2 * garbage.allowed || disk->state == DISK_CLOSING;
    *ret_more = rc == 0 && i > 0 && disk->cleared_count < CLEARED_MAX;
    free(m.move);
    free(victims);
    return rc;
}

WAITS static void clean_task(void *arg)
{
    struct disk *disk = arg;
    struct env  *env = disk->service->env;
    struct error err = { 0 };
    char         name[2 * DISK_ID_BYTES + 1];
    bool         more = true, urgent = false, any = false;
    int          rc = 0;

    for (int i = 0; i < TURNS_MAX && more && rc == 0 && !disk->stopping && !disk->failed; i++) {
        int64_t begun = env_now(env);

        rc = credit_take(&disk->checkpoint_lock, 1, TASK_FOREVER);
        if (rc)
            break;
        rc = turn(disk, &more, &urgent, &err);
        credit_give(&disk->checkpoint_lock, 1);
        any = any || more;
        if (rc == 0 && more && !urgent)
            rc = task_sleep(PAUSE_TIMES * (env_now(env) - begun));
    }
    disk->cleaning = false;
    if (rc == 0 && any && !disk->stopping)
        rc = disk_checkpoint(disk, &err);   /* It frees them, and looks whether there is more to do. */
    if (rc && rc != -ECANCELED && !disk->failed)
        log_warn("disk.clean_failed", "disk=%s why=\"%s\" code=%s", disk_name(&disk->id, name), err.text, error_name(rc));
    disk_task_ends(disk);
}

void clean_if_due(struct disk *disk)
{
    /* While nothing can be released, clearing segments only makes more of them. */
    bool           idle = disk->cleaning || disk->stopping || holds_need_segments(disk);
    struct victim *victims = idle ? NULL : malloc(VICTIMS_MAX * sizeof *victims);
    struct garbage garbage;

    if (!victims)
        return;
    bool due = choose(disk, disk->settling.active, victims, &garbage) > 0;
    /* Indexes and padding count as dead, so a small disk may never reach the tighter limit. */
    if (disk->settling.active && (!due || garbage.dead >= disk->settling.dead_blocks))
        disk->settling.active = due = false;
    /* The checkpoint after a round makes garbage too. If that is all that was won, another round would win no more. */
    if (disk->settling.only_cleaned && garbage.dead >= disk->settling.dead_blocks)
        due = false;
    disk->settling.only_cleaned = due;
    disk->settling.dead_blocks = garbage.dead;
    if (due)
        disk->cleaning = disk_task_begin(disk, "disk-clean", clean_task, disk) == 0;
    free(victims);
}

bool clean_could_settle(const struct disk *disk)
{
    struct victim *victims = malloc(VICTIMS_MAX * sizeof *victims);
    struct garbage garbage;

    if (!victims)
        return false;
    choose(disk, true, victims, &garbage);
    free(victims);
    return garbage.dead + disk->table.fresh_blocks > garbage.allowed;   /* Each fresh block may have replaced one. */
}
