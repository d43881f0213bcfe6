/* proxy/block/disk/checkpoint.c - the map as a tree in segments, so that what changed can be forgotten.
 *
 *   freeze: changes up to batch F are one layer, later ones another -> F is in segments -> for each leaf with changes: the old
 *   one, changed, is written anew, then the nodes above, the table of segments and the roots -> the head names them
 *
 * Writes and reads go on meanwhile. The tree shares what did not change with earlier ones, and with snapshots and clones. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "proxy/block/disk/private.h"
#include "storage/device/mutant.h"

COUNTER(disk_checkpoints, "Checkpoints of virtual disks.");
COUNTER(disk_checkpoints_failed, "Checkpoints that failed and are tried again.");
COUNTER(disk_leaves_written, "Leaves of disk maps written by checkpoints.");

enum { SLICE_NS = 300 * 1000, AGAIN_MS = 1000 };

struct merge {
    struct disk   *disk;
    struct scribe  scribe;
    uint64_t      *ref;              /* The new roots. */
    uint32_t      *sum;
    uint32_t       roots;
    uint64_t       seq;              /* Covered. */
    int64_t        since;            /* The loop was given to others. */
    struct segment *last;            /* Counted into, and its number: blocks come in runs. */
    uint64_t       last_number;
    uint64_t       place[NODE_SPOTS], old[NODE_SPOTS], inner[NODE_SPOTS];
    uint32_t       sums[NODE_SPOTS], inner_sums[NODE_SPOTS];
    uint8_t        node[NODE_BYTES_MAX];
};

/* --- Counting what is in use. --- */

static int count(struct merge *m, uint64_t segment, int n, struct error *err)
{
    if (!m->last || m->last_number != segment) {
        m->last = table_segment(&m->disk->table, segment);
        m->last_number = segment;
    }
    if (!m->last)
        return error_set(err, -E_CORRUPT, "the map names segment %llu, which is not known", (unsigned long long)segment);
    m->last->next = (uint16_t)(m->last->next + n);
    return 0;
}

static int count_place(struct merge *m, uint64_t place, int n, struct error *err)
{
    return place_stored(place) ? count(m, place_segment(place), n, err) : 0;
}

static int count_ref(struct merge *m, uint64_t ref, int n, struct error *err)
{
    return place_stored(ref) ? count(m, node_ref_segment(ref), n, err) : 0;
}

/* --- Nodes. --- */

WAITS static int load(struct merge *m, uint64_t ref, uint32_t sum, uint64_t number, bool leaf, uint64_t *places, uint32_t *sums,
                      struct error *err)
{
    struct node *node;
    int          rc;

    for (uint32_t i = 0; i < NODE_SPOTS; i++)
        places[i] = place_stored(ref) ? PLACE_UNKNOWN : ref;
    if (!place_stored(ref))
        return 0;
    rc = nodes_get(m->disk, ref, sum, number, leaf, &node, err);
    if (rc)
        return rc;
    node_fill(&node->view, 0, NODE_SPOTS, places, sums);
    nodes_put(m->disk->service->nodes, node);
    return 0;
}

/* Writes a node, unless it says the same for all. */
WAITS static int store(struct merge *m, uint64_t number, bool leaf, const uint64_t *places, const uint32_t *sums, uint64_t *ret_ref,
                       uint32_t *ret_sum, struct error *err)
{
    struct passage at;
    uint32_t       same = 1, size;
    int            rc;

    while (same < NODE_SPOTS && places[same] == places[0])
        same++;
    if (same == NODE_SPOTS && !place_stored(places[0])) {
        *ret_ref = places[0];
        *ret_sum = 0;
        return 0;
    }
    size = node_encode(m->node, number, leaf, places, sums);
    rc = scribe_put(&m->scribe, slice_of(m->node, size), &at, err);
    if (rc)
        return rc;
    *ret_ref = node_ref(at.segment, at.offset, size);
    *ret_sum = node_sum(slice_of(m->node, size));
    nodes_offer(m->disk->service->nodes, at.blob, at.offset, slice_of(m->node, size), number, leaf);
    return count(m, at.segment, 1, err);
}

static int apply(struct merge *m, const struct overlay *o, struct error *err)
{
    int rc = 0;

    memcpy(m->old, m->place, sizeof m->old);
    if (o->under != PLACE_UNKNOWN)
        for (uint32_t i = 0; i < NODE_SPOTS; i++)
            m->place[i] = o->under;
    for (uint32_t i = 0; i < o->count; i++) {
        m->place[o->block[i]] = o->place[i];
        m->sums[o->block[i]] = o->sum[i];
    }
    for (uint32_t i = 0; i < NODE_SPOTS && rc == 0; i++)
        if (m->place[i] != m->old[i]) {
            rc = count_place(m, m->old[i], -1, err);
            if (rc == 0)
                rc = count_place(m, m->place[i], 1, err);
        }
    return rc;
}

WAITS static int merge_leaf(struct merge *m, const struct overlay *o, struct error *err)
{
    uint32_t spot = o->leaf % NODE_SPOTS;
    uint64_t before = m->inner[spot];
    int      rc = load(m, before, m->inner_sums[spot], o->leaf, true, m->place, m->sums, err);

    if (rc == 0)
        rc = apply(m, o, err);
    if (rc == 0)
        rc = store(m, o->leaf, true, m->place, m->sums, &m->inner[spot], &m->inner_sums[spot], err);
    if (rc == 0)
        rc = count_ref(m, before, -1, err);
    counter_inc(disk_leaves_written);
    if (rc == 0 && env_now(m->disk->service->env) - m->since > SLICE_NS) {
        rc = task_yield();
        m->since = env_now(m->disk->service->env);
    }
    return rc;
}

/* All leaves with changes below one root. */
WAITS static int merge_root(struct merge *m, struct overlay **overlays, uint32_t n, struct error *err)
{
    uint64_t root = overlays[0]->leaf / NODE_SPOTS, before = m->ref[root];
    int      rc = load(m, before, m->sum[root], root, false, m->inner, m->inner_sums, err);

    for (uint32_t i = 0; i < n && rc == 0; i++)
        rc = merge_leaf(m, overlays[i], err);
    if (rc == 0)
        rc = store(m, root, false, m->inner, m->inner_sums, &m->ref[root], &m->sum[root], err);
    return rc ? rc : count_ref(m, before, -1, err);
}

WAITS static int merge_all(struct merge *m, struct error *err)
{
    struct delta    *frozen = &m->disk->map.frozen;
    struct overlay **overlays = delta_sorted(frozen);
    int              rc = overlays || frozen->count == 0 ? 0 : error_set(err, -ENOMEM, "no memory for a checkpoint");

    for (uint32_t i = 0, n; i < frozen->count && rc == 0; i += n) {
        for (n = 1; i + n < frozen->count && overlays[i + n]->leaf / NODE_SPOTS == overlays[i]->leaf / NODE_SPOTS; n++)
            ;
        rc = merge_root(m, overlays + i, n, err);
    }
    free(overlays);
    return rc;
}

/* --- Table and roots. --- */

WAITS static int write_table(struct merge *m, struct passage **ret_pages, uint32_t *ret_count, struct error *err)
{
    struct passage *pages = NULL, *more;
    uint32_t        n = 0, from = 0;
    int             rc = 0;

    while (rc == 0 && from < m->disk->table.count) {
        struct text page = { .limit = 2 * TABLE_PAGE_BYTES };

        from = table_encode(&m->disk->table, from, m->seq, &page);
        more = realloc(pages, (n + 2) * sizeof *pages);   /* And one for the roots. */
        pages = more ? more : pages;
        rc = page.failed || !more ? error_set(err, -ENOMEM, "no memory for a checkpoint")
                                  : scribe_put(&m->scribe, text_slice(&page), &pages[n++], err);
        text_done(&page);
    }
    if (rc) {
        free(pages);
        return rc;
    }
    *ret_pages = pages;
    *ret_count = n;
    return 0;
}

/* It knows the group and the size of each segment that the checkpoint is in, but for those that have pages: the roots tell theirs. */
WAITS static int write_tables(struct merge *m, struct passage **ret_pages, uint32_t *ret_count, struct error *err)
{
    uint64_t groups;
    uint32_t blocks;
    int      rc;

    do {
        rc = scribe_room(&m->scribe, TABLE_PAGE_BYTES, &blocks, err);
        groups = m->disk->next_group;
        if (rc == 0)
            rc = write_table(m, ret_pages, ret_count, err);
        if (rc)
            return rc;
        rc = scribe_room(&m->scribe, roots_size(m->roots, *ret_count), &blocks, err);
        if (rc || groups != m->disk->next_group)   /* One was begun on the way. */
            free(*ret_pages);
    } while (rc == 0 && groups != m->disk->next_group);
    return rc;
}

/* The passage that the head names. */
WAITS static int write_roots(struct merge *m, struct passage *pages, uint32_t count, struct passage *ret_at, struct error *err)
{
    struct text roots = { .limit = ROOTS_BYTES_MAX };
    uint32_t    blocks;
    int         rc = scribe_room(&m->scribe, roots_size(m->roots, count), &blocks, err);

    for (uint32_t i = 0; i < count && rc == 0; i++) {
        /* Those in the segment that ends now: its size was not known when they were written. */
        pages[i].blocks = pages[i].segment == m->scribe.about.number ? (uint16_t)blocks
                                                                     : table_segment(&m->disk->table, pages[i].segment)->blocks;
        pages[i].seq = m->seq;
    }
    if (rc)
        return rc;
    roots_encode(&roots, m->ref, m->sum, m->roots, pages, count);
    rc = roots.failed ? error_set(err, -ENOMEM, "no memory for a checkpoint") : scribe_put(&m->scribe, text_slice(&roots), ret_at, err);
    text_done(&roots);
    ret_at->blocks = (uint16_t)blocks;
    ret_at->seq = m->seq;
    return rc ? rc : scribe_store(&m->scribe, err);
}

/* --- Taking effect. --- */

static uint64_t stored_blocks(const struct disk *disk)
{
    uint64_t blocks = 0;

    for (uint32_t i = 0; i < disk->table.count; i++)
        for (uint32_t n = 0; n < GROUP_SEGMENTS && disk->table.group[i]->about.number >= disk->head.own_group; n++) {
            const struct segment *s = &disk->table.group[i]->segment[n];

            if (s->state != SEGMENT_NONE && s->leaf != SEGMENT_MAP)
                blocks += segment_live(s, s->next);
        }
    return blocks;
}

struct naming_checkpoint {
    struct passage checkpoint;
    uint64_t       stored_blocks;
};

static int name_checkpoint(void *ctx, bool exists, struct head *head, struct error *err)
{
    const struct naming_checkpoint *n = ctx;

    (void)exists;
    (void)err;
    head->view.checkpoint = n->checkpoint;
    head->view.stored_blocks = n->stored_blocks;
    return 0;
}

/* What the head says now is true in memory, too. */
static void switch_over(struct merge *m, struct passage *base, uint32_t bases)
{
    struct disk  *disk = m->disk;
    struct table *t = &disk->table;
    uint32_t      kept = 0;

    memcpy(disk->map.ref, m->ref, m->roots * sizeof *m->ref);   /* There may be more by now. */
    memcpy(disk->map.sum, m->sum, m->roots * sizeof *m->sum);
    free(disk->base);
    disk->base = base;
    disk->bases = bases;
    disk->map.version++;
    disk->cleared_count = 0;
    delta_clear(&disk->map.frozen);
    table_settle(t, m->seq);
    for (uint32_t i = 0; i < disk->indexes; i++)
        if (disk->index[i].seq > m->seq)
            disk->index[kept++] = disk->index[i];
    disk->indexes = kept;
}

/* What an earlier try has frozen is still to be written. */
WAITS static int freeze(struct disk *disk)
{
    int rc = 0;

    if (disk->map.frozen.count)
        return 0;
    disk->freeze_draft = draft_border(disk);
    disk->freezing = true;
    waitq_wake_all(&disk->commit_q);
    while (disk->freezing && !disk->failed && rc == 0)
        rc = waitq_wait(&disk->committed_q, TASK_FOREVER);
    return disk->failed ? disk->failed : rc;
}

WAITS static int checkpoint(struct disk *disk, struct merge *m, struct error *err)
{
    struct naming_checkpoint n;
    struct passage          *pages = NULL;
    uint32_t                 count = 0;
    int                      rc;

    rc = freeze(disk);
    if (rc)
        return error_set(err, rc, "%s", error_text(rc));
    m->seq = disk->frozen_seq;
    while (disk->head.view.seq < m->seq) {   /* Segments that it names are in the table. */
        rc = disk_pack(disk, false);
        if (rc)
            return rc;
    }
    m->roots = disk->map.roots;
    m->ref = malloc((m->roots + 1) * sizeof *m->ref);
    m->sum = malloc((m->roots + 1) * sizeof *m->sum);
    if (!m->ref || !m->sum)
        return error_set(err, -ENOMEM, "no memory for a checkpoint");
    memcpy(m->ref, disk->map.ref, m->roots * sizeof *m->ref);
    memcpy(m->sum, disk->map.sum, m->roots * sizeof *m->sum);
    table_count_anew(&disk->table);
    rc = merge_all(m, err);
    if (rc == 0)
        rc = write_tables(m, &pages, &count, err);
    if (rc)
        return rc;
    rc = write_roots(m, pages, count, &n.checkpoint, err);
    n.stored_blocks = stored_blocks(disk);
    if (rc == 0 && mutant(MUTANT_DISK_FREE_EARLY)) {
        pages[count] = n.checkpoint;
        switch_over(m, pages, count + 1);
        disk_release_segments(disk, err);
        return own_head_update(disk, name_checkpoint, &n, env_now(disk->service->env) + CALL_MS * NS_PER_MS, err);
    }
    if (rc == 0)
        rc = own_head_update(disk, name_checkpoint, &n, env_now(disk->service->env) + CALL_MS * NS_PER_MS, err);
    if (rc) {
        free(pages);
        return rc;
    }
    pages[count] = n.checkpoint;
    switch_over(m, pages, count + 1);
    return 0;
}

/* What it made superfluous. When that does not work now, the next checkpoint comes upon it. */
WAITS static void release(struct disk *disk)
{
    struct error err = { 0 };
    char         name[2 * DISK_ID_BYTES + 1];
    int          rc = disk_release_segments(disk, &err);

    if (rc == 0)
        rc = parent_leave(disk, &err);
    if (rc && rc != -ECANCELED && !disk->failed)
        log_warn("disk.release_failed", "disk=%s why=\"%s\" code=%s", disk_name(&disk->id, name), err.text, error_name(rc));
}

WAITS int disk_checkpoint(struct disk *disk, struct error *err)
{
    struct merge *m;
    int           rc = credit_take(&disk->checkpoint_lock, 1, TASK_FOREVER);

    if (rc)
        return rc;
    m = calloc(1, sizeof *m);
    if (m) {
        m->disk = m->scribe.disk = disk;
        m->since = env_now(disk->service->env);
        rc = checkpoint(disk, m, err);
        scribe_done(&m->scribe);
        free(m->ref);
        free(m->sum);
        if (rc == 0)
            release(disk);
        if (rc == 0)
            clean_if_due(disk);
    } else {
        rc = error_set(err, -ENOMEM, "no memory for a checkpoint");
    }
    free(m);
    counter_add(disk_checkpoints, rc == 0);
    counter_add(disk_checkpoints_failed, rc != 0);
    credit_give(&disk->checkpoint_lock, 1);
    return rc;
}

/* --- In the background. --- */

WAITS static void checkpoint_task(void *arg)
{
    struct disk *disk = arg;
    struct error err = { 0 };
    char         name[2 * DISK_ID_BYTES + 1];
    int          rc = disk_checkpoint(disk, &err);

    if (rc && !disk->failed) {
        log_warn("disk.checkpoint_failed", "disk=%s why=\"%s\" code=%s", disk_name(&disk->id, name), err.text, error_name(rc));
        task_sleep(AGAIN_MS * NS_PER_MS);
    }
    disk->checkpointing = false;
    disk_task_ends(disk);
}

bool checkpoint_start(struct disk *disk)
{
    if (disk->checkpointing || disk->stopping || disk->failed)
        return false;
    disk->checkpointing = disk_task_begin(disk, "disk-checkpoint", checkpoint_task, disk) == 0;
    return disk->checkpointing;
}

void checkpoint_if_due(struct disk *disk)
{
    const struct disk_limits *limits = &disk->service->o.limits;
    uint64_t                  fresh = disk->table.fresh_blocks;

    if (disk->indexes >= limits->indexes || disk->map.now.bytes + disk->map.frozen.bytes >= limits->delta_bytes ||
        fresh >= limits->fresh_blocks || (fresh >= FRESH_BLOCKS_MIN && fresh >= disk->head.view.stored_blocks / 4))
        checkpoint_start(disk);
}
