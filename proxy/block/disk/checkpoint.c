/* proxy/block/disk/checkpoint.c - the map as a tree in segments, so that what changed can be forgotten.
 *
 *   freeze: changes up to batch F are one layer, later ones another -> F is in segments -> for each leaf with changes: the old
 *   one, changed, is written anew, then the nodes above, the table of segments and the roots -> the head names them
 *
 * Writes and reads go on meanwhile. The tree shares what did not change with earlier ones, and with snapshots and clones. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/log.h"
#include "proxy/block/disk/patch.h"
#include "proxy/block/disk/private.h"
#include "storage/device/mutant.h"

COUNTER(disk_checkpoints, "Checkpoints of virtual disks.");
COUNTER(disk_checkpoints_failed, "Checkpoints that failed and are tried again.");
COUNTER(disk_leaves_written, "Leaves of disk maps written by checkpoints.");
COUNTER(disk_nodes_patched, "Nodes of disk maps that checkpoints wrote as patches.");
COUNTER(disk_table_bytes_written, "Bytes of segment tables written by checkpoints.");
COUNTER(disk_tables_appended, "Checkpoints that kept pages of the segment table.");
COUNTER(disk_tables_trimmed, "Of these, checkpoints that dropped its oldest pages.");

enum { SLICE_NS = 300 * 1000, AGAIN_MS = 1000, PREFETCH_LEAVES = 32 };
enum {
    CLOSE_LEAVES_MAX = 128,   /* Each may cost a seek. It shrinks with the limit on indexes, so that simulations meet it. */
    ROOT_LEAVES = 8,          /* Roots are merged one after another, so each further one costs the time of so many leaves. */
    OVERDUE_TIMES = 3, OVERDUE_LEAVES_MAX = 1024,
    LISTED_INDEXES_MAX = 4096,   /* An index lists the earlier ones, and has room for little more. */
    WHOLE_BYTES_PER_CHANGE = 512   /* A patch costs readers a second read, so a node that is no dearer than this is written whole. */
};

/* A node between load() and store(). */
struct edit {
    uint64_t          number;
    bool              leaf;
    bool              whole;         /* Its base has to go. */
    uint32_t          changes;       /* Blocks below it. */
    struct node_spots spots;
    struct patch_base base;          /* Its last whole version; 'ref' is PLACE_HOLE without one. */
};

struct merge {
    struct disk   *disk;
    struct scribe  scribe;
    uint64_t      *ref;              /* The new roots. */
    uint32_t      *sum;
    uint32_t       roots;
    uint64_t       seq;              /* Covered. */
    struct table_plan plan;
    struct passage *base;            /* The table's pages, and room for the roots. */
    uint32_t       pages;
    int64_t        since;            /* The loop was given to others. */
    struct segment *last;            /* Counted into, and its number: blocks come in runs. */
    uint64_t       last_number;
    struct edit    leaf, inner;
    uint64_t       old[NODE_SPOTS], leaves[NODE_SPOTS];
    uint8_t        node[NODE_BYTES_MAX], patch[PATCH_BYTES_MAX];
};

/* --- Counting what is in use. --- */

static int count(struct merge *m, uint64_t segment, int n, struct error *err)
{
    if (!m->last || m->last_number != segment) {
        if (m->last && m->last_number / GROUP_SEGMENTS != segment / GROUP_SEGMENTS)
            table_end_change(&m->disk->table, m->last_number);
        m->last = table_change(&m->disk->table, segment);
        m->last_number = segment;
    }
    if (!m->last && table_segment(&m->disk->table, segment).state != SEGMENT_NONE)
        return error_set(err, -ENOMEM, "no memory for a checkpoint");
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

static void fill_spots(struct node_spots *spots, uint64_t place)
{
    for (uint32_t i = 0; i < NODE_SPOTS; i++)
        spots->place[i] = place;
}

/* The node and its base stop counting. store() counts what takes their place. */
WAITS static int load(struct merge *m, struct edit *e, uint64_t ref, uint32_t sum, uint64_t number, struct error *err)
{
    struct node *node;

    e->number = number;
    e->leaf = e == &m->leaf;
    e->whole = false;
    e->changes = 0;
    e->base.ref = PLACE_HOLE;
    fill_spots(&e->spots, place_stored(ref) ? PLACE_UNKNOWN : ref);
    if (!place_stored(ref))
        return 0;
    int rc = nodes_get(m->disk, ref, sum, number, e->leaf, &node, err);
    if (rc)
        return rc;
    node_fill(&node->view, 0, NODE_SPOTS, e->spots.place, e->spots.sum);
    e->base.ref = node->base ? node->view.base_ref : ref;
    e->base.sum = node->base ? node->view.base_sum : sum;
    if (node->base) {
        fill_spots(&e->base.spots, PLACE_UNKNOWN);
        node_fill(&node->base->view, 0, NODE_SPOTS, e->base.spots.place, e->base.spots.sum);
        rc = count_ref(m, e->base.ref, -1, err);
    } else {
        e->base.spots = e->spots;
    }
    nodes_put(m->disk->service->nodes, node);
    return rc ? rc : count_ref(m, ref, -1, err);
}

/* Into m->patch. Returns its size; 0: the node is to be written whole. */
static uint32_t make_patch(struct merge *m, const struct edit *e, uint32_t whole_size)
{
    if (e->whole || e->base.ref == PLACE_HOLE || map_group_outdated(m->disk, node_ref_segment(e->base.ref) / GROUP_SEGMENTS))
        return 0;
    /* The price shrinks with the limit on indexes, so that the small nodes of simulations are patched too. */
    if (whole_size <= (uint64_t)(e->changes + 1) * WHOLE_BYTES_PER_CHANGE * m->disk->service->o.limits.indexes / INDEXES_MAX)
        return 0;
    return patch_encode(m->patch, e->number, e->leaf, &e->base, &e->spots);
}

/* Writes a node, unless it says the same for all. */
WAITS static int store(struct merge *m, const struct edit *e, uint64_t *ret_ref, uint32_t *ret_sum, struct error *err)
{
    const uint64_t *places = e->spots.place;
    struct passage  at;
    uint32_t        same = 1;

    while (same < NODE_SPOTS && places[same] == places[0])
        same++;
    if (same == NODE_SPOTS && !place_stored(places[0])) {
        *ret_ref = places[0];
        *ret_sum = 0;
        return 0;
    }
    uint32_t     size = node_encode(m->node, e->number, e->leaf, places, e->spots.sum), patch_size = make_patch(m, e, size);
    struct slice bytes = patch_size ? slice_of(m->patch, patch_size) : slice_of(m->node, size);
    int          rc = scribe_put(&m->scribe, bytes, &at, err);
    if (rc)
        return rc;
    *ret_ref = node_ref(at.segment, at.offset, at.size);
    *ret_sum = node_sum(bytes);
    nodes_offer(m->disk->service->nodes, at.blob, at.offset, bytes, e->number, e->leaf);
    if (patch_size) {
        *ret_ref += NODE_REF_PATCH;
        m->disk->map.patched = true;
        counter_inc(disk_nodes_patched);
        rc = count_ref(m, e->base.ref, 1, err);
    }
    return rc ? rc : count(m, at.segment, 1, err);
}

static int apply(struct merge *m, const struct overlay *o, struct error *err)
{
    struct node_spots *spots = &m->leaf.spots;
    int                rc = 0;

    memcpy(m->old, spots->place, sizeof m->old);
    if (o->under != PLACE_UNKNOWN)
        fill_spots(spots, o->under);
    for (uint32_t i = 0; i < o->count; i++) {
        spots->place[o->block[i]] = o->place[i];
        spots->sum[o->block[i]] = o->sum[i];
    }
    for (uint32_t i = 0; i < NODE_SPOTS && rc == 0; i++)
        if (spots->place[i] != m->old[i]) {
            rc = count_place(m, m->old[i], -1, err);
            if (rc == 0)
                rc = count_place(m, spots->place[i], 1, err);
        }
    m->leaf.whole = o->touched;
    m->leaf.changes = o->count;
    m->inner.changes += o->count;
    return rc;
}

WAITS static int merge_leaf(struct merge *m, uint64_t leaf, struct error *err)
{
    const struct overlay *o = delta_find(&m->disk->map.frozen, leaf);
    uint64_t             *ref = &m->inner.spots.place[leaf % NODE_SPOTS];
    uint32_t             *sum = &m->inner.spots.sum[leaf % NODE_SPOTS];

    m->inner.whole = m->inner.whole || o->touched;
    if (!place_stored(*ref) && o->count == 0 && o->under != PLACE_UNKNOWN) {   /* Most leaves of a large discard. */
        *ref = o->under;
        *sum = 0;
        return 0;
    }
    int rc = load(m, &m->leaf, *ref, *sum, leaf, err);
    if (rc == 0)
        rc = apply(m, o, err);
    counter_inc(disk_leaves_written);
    return rc ? rc : store(m, &m->leaf, ref, sum, err);
}

/* A long checkpoint is left to the next writer, unless short openings have done so too often. */
bool checkpoint_may_delay_close(const struct disk *disk, uint32_t leaves)
{
    uint32_t roots = disk->map.frozen.count ? disk->map.frozen.changed_roots : disk->map.now.changed_roots;

    if (roots > 1 && leaves > 1)
        leaves += ((roots < leaves ? roots : leaves) - 1) * ROOT_LEAVES;
    if (disk->indexes >= OVERDUE_TIMES * INDEXES_MAX && leaves <= OVERDUE_LEAVES_MAX)
        return true;
    return leaves <= CLOSE_LEAVES_MAX * disk->service->o.limits.indexes / INDEXES_MAX || disk->indexes >= LISTED_INDEXES_MAX ||
           disk->map.now.bytes + disk->map.frozen.bytes >= OVERDUE_TIMES * DELTA_BYTES;
}

WAITS static int yield_if_due(struct merge *m)
{
    if (env_now(m->disk->service->env) - m->since <= SLICE_NS)
        return 0;
    int rc = task_yield();
    m->since = env_now(m->disk->service->env);
    return rc;
}

WAITS static int give_way(struct merge *m, struct error *err)
{
    struct disk *disk = m->disk;

    if (disk->failed)
        return error_set(err, disk->failed, "%s", error_text(disk->failed));
    bool closes = disk->stopping || (disk->background && disk->service->stopping);
    if (closes && !checkpoint_may_delay_close(disk, disk->map.frozen.count - disk->map.merged)) {
        disk->usage.wants_checkpoint = true;   /* So the disk is maintained, if it stays closed. */
        return error_set(err, -ECANCELED, "the disk is being closed");
    }
    return yield_if_due(m);
}

/* All leaves with changes below one root. */
WAITS static int merge_root(struct merge *m, uint32_t root, struct error *err)
{
    uint32_t n = delta_list_leaves(&m->disk->map.frozen, root, m->leaves);

    if (n == 0)
        return 0;
    int rc = load(m, &m->inner, m->ref[root], m->sum[root], root, err);
    for (uint32_t i = 0; i < n && rc == 0; i++) {
        if (i % PREFETCH_LEAVES == 0 && n - i > 1)
            leaves_prefetch(m->disk, m->leaves + i, n - i < PREFETCH_LEAVES ? n - i : PREFETCH_LEAVES, m->inner.spots.place, m->inner.spots.sum);
        rc = merge_leaf(m, m->leaves[i], err);
        if (++m->disk->map.merged % PREFETCH_LEAVES == 0)
            waitq_wake_all(&m->disk->packed_q);   /* Writers keep step. */
        if (rc == 0)
            rc = give_way(m, err);
    }
    return rc ? rc : store(m, &m->inner, &m->ref[root], &m->sum[root], err);
}

WAITS static int merge_all(struct merge *m, struct error *err)
{
    int rc = 0;

    m->disk->map.merged = 0;
    for (uint32_t root = 0; root < m->roots && rc == 0; root++)
        rc = merge_root(m, root, err);
    if (rc == 0 && m->disk->map.merged != m->disk->map.frozen.count)
        return error_set(err, -E_CORRUPT, "the map has changes beyond the end of the disk");
    return rc;
}

/* --- Table and roots. --- */

/* Of the oldest pages, so many have to go: a clone's that are its parent's, and those that a migration has outdated. */
static uint32_t pages_unwanted(const struct disk *disk)
{
    for (uint32_t n = disk->bases ? disk->bases - 1 : 0; n > 0; n--) {
        uint64_t group = disk->base[n - 1].segment / GROUP_SEGMENTS;

        if (group < disk->head.own_group || map_group_outdated(disk, group))
            return n;
    }
    return 0;
}

static int pages_keep(struct merge *m, struct error *err)
{
    const struct disk *disk = m->disk;
    uint32_t           dropped = (uint32_t)(m->plan.dropped - disk->table.pages_dropped);

    m->pages = (uint32_t)(disk->table.pages - m->plan.dropped);
    m->base = malloc((m->pages + 1) * sizeof *m->base);
    if (!m->base)
        return error_set(err, -ENOMEM, "no memory for a checkpoint");
    if (m->pages == 0)
        return 0;
    memcpy(m->base, disk->base + dropped, m->pages * sizeof *m->base);
    counter_inc(disk_tables_appended);
    counter_add(disk_tables_trimmed, dropped > 0);
    return 0;
}

/* The page tells the size of the segment that it is in too early. The roots tell it for those that have pages. */
WAITS static int write_page(struct merge *m, struct error *err)
{
    struct text     page = { .limit = BUF_SIZE_MAX };
    struct passage *more = realloc(m->base, (m->pages + 2) * sizeof *more);
    uint32_t        blocks;

    if (!more)
        return error_set(err, -ENOMEM, "no memory for a checkpoint");
    m->base = more;
    int rc = scribe_room(&m->scribe, m->plan.page_bytes + TABLE_GROUP_BYTES_MAX, &blocks, err);
    if (rc)
        return rc;
    table_encode(&m->disk->table, &m->plan, &page);
    if (!m->plan.small) {   /* An open reads all pages. */
        table_compress_page(&page);
        m->disk->map.patched = true;
    }
    counter_add(disk_table_bytes_written, page.size);
    if (page.failed)
        rc = error_set(err, -ENOMEM, "no memory for a checkpoint");
    else if (page.size)
        rc = scribe_put(&m->scribe, text_slice(&page), &m->base[m->pages++], err);
    text_done(&page);
    return rc;
}

/* Afterwards the roots fit into the scribe's segment, which will have '*ret_blocks'. */
WAITS static int write_table(struct merge *m, uint32_t *ret_blocks, struct error *err)
{
    struct table *t = &m->disk->table;
    uint32_t      page_bytes = m->disk->service->o.limits.table_page_bytes;

    m->plan = table_plan(t, m->seq, page_bytes, pages_unwanted(m->disk));
    int rc = pages_keep(m, err);
    /* Pages that stay must not keep dead nodes with them. */
    if (rc == 0 && !m->plan.small)
        rc = scribe_store(&m->scribe, err);
    while (rc == 0) {
        if (m->plan.next_group < t->count) {
            rc = write_page(m, err);
            if (rc == 0)
                rc = yield_if_due(m);
            continue;
        }
        rc = scribe_room(&m->scribe, roots_size(m->roots, m->pages), ret_blocks, err);
        if (m->plan.next_group == t->count)   /* Else the roots may go into a group that no page has yet. */
            break;
    }
    return rc;
}

/* The passage that the head names. */
WAITS static int write_roots(struct merge *m, uint32_t blocks, struct passage *ret_at, struct error *err)
{
    struct text roots = { .limit = ROOTS_BYTES_MAX };
    int         rc;

    for (struct passage *p = m->base; p < m->base + m->pages; p++) {
        /* Those in the segment that ends now: its size was not known when they were written. */
        p->blocks = p->segment == m->scribe.about.number ? (uint16_t)blocks : table_segment(&m->disk->table, p->segment).blocks;
        p->seq = m->seq;
    }
    roots_encode(&roots, m->ref, m->sum, m->roots, m->base, m->pages);
    if (m->disk->map.patched)
        roots_mark_patched(&roots);
    rc = roots.failed ? error_set(err, -ENOMEM, "no memory for a checkpoint") : scribe_put(&m->scribe, text_slice(&roots), ret_at, err);
    text_done(&roots);
    ret_at->blocks = (uint16_t)blocks;
    ret_at->seq = m->seq;
    return rc ? rc : scribe_store(&m->scribe, err);
}

/* --- Taking effect. --- */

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
static void switch_over(struct merge *m, const struct passage *roots)
{
    struct disk  *disk = m->disk;
    struct table *t = &disk->table;
    uint32_t      kept = 0;

    memcpy(disk->map.ref, m->ref, m->roots * sizeof *m->ref);   /* There may be more by now. */
    memcpy(disk->map.sum, m->sum, m->roots * sizeof *m->sum);
    for (uint32_t i = 0; i < disk->bases; i++)
        table_set_base(t, disk->base[i].segment, false);
    free(disk->base);
    disk->base = m->base;
    disk->base[m->pages] = *roots;
    disk->bases = m->pages + 1;
    m->base = NULL;
    for (uint32_t i = 0; i < disk->bases; i++)
        table_set_base(t, disk->base[i].segment, true);
    disk->map.version++;
    delta_clear(&disk->map.frozen);
    table_settle(t, m->seq);
    table_pages_settle(t, &m->plan);
    disk->service->measure_due = true;
    waitq_wake_all(&disk->packed_q);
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
        rc = disk->space.journal_refused_at ? -ENOSPC : waitq_wait(&disk->committed_q, TASK_FOREVER);
    disk->freezing = disk->freezing && rc != -ENOSPC;
    return disk->failed ? disk->failed : rc;
}

/* Otherwise each try on full drives would keep what the cleaner has just freed. */
static int give_up_segments(struct disk *disk, uint64_t from, int rc)
{
    for (uint32_t i = 0; i < disk->table.fresh_count; i++) {
        uint64_t number = disk->table.fresh[i].number;

        if (number < from || table_segment(&disk->table, number).leaf != SEGMENT_MAP)
            continue;
        table_group(&disk->table, number / GROUP_SEGMENTS)->failed |= UINT64_C(1) << number % GROUP_SEGMENTS;
        disk->usage.changed++;
    }
    return rc;
}

WAITS static int checkpoint(struct disk *disk, struct merge *m, struct error *err)
{
    struct naming_checkpoint n;
    uint32_t                 blocks = 0;
    int                      rc;

    rc = space_room(disk).writable ? freeze(disk) : -ENOSPC;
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
    map_class_choose(disk);
    rc = merge_all(m, err);
    if (rc == 0)
        rc = write_table(m, &blocks, err);
    if (rc == 0)
        rc = write_roots(m, blocks, &n.checkpoint, err);
    if (rc)
        return m->scribe.first ? give_up_segments(disk, m->scribe.first, rc) : rc;
    n.stored_blocks = table_data_blocks(&disk->table, disk->head.own_group);
    if (rc == 0 && mutant(MUTANT_DISK_FREE_EARLY)) {
        switch_over(m, &n.checkpoint);
        disk_release_segments(disk, err);
        return own_head_update(disk, name_checkpoint, &n, env_now(disk->service->env) + CALL_MS * NS_PER_MS, err);
    }
    if (rc == 0)
        rc = own_head_update(disk, name_checkpoint, &n, env_now(disk->service->env) + CALL_MS * NS_PER_MS, err);
    if (rc == 0)
        switch_over(m, &n.checkpoint);
    return rc;
}

/* What it made superfluous. When that does not work now, the next checkpoint comes upon it. */
WAITS static void release(struct disk *disk)
{
    struct error err = { 0 };
    char         name[2 * DISK_ID_BYTES + 1];
    int          rc = disk_release_segments(disk, &err);

    disk->cleaner.release_postponed = false;
    if (rc == 0)
        rc = parent_leave(disk, &err);
    if (rc && rc != -ECANCELED && !disk->failed)
        log_warn("disk.release_failed", "disk=%s why=\"%s\" code=%s", disk_name(&disk->id, name), err.text, error_name(rc));
}

WAITS void release_if_postponed(struct disk *disk)
{
    if (!disk->cleaner.release_postponed || !credit_try(&disk->checkpoint_lock, 1))
        return;
    if (own_head_refresh(disk, NULL) == 0)   /* A writer of an old epoch must delete nothing. */
        release(disk);
    credit_give(&disk->checkpoint_lock, 1);
}

/* Writers wait for the next checkpoint, so one in the background does not wait for a round of the cleaner. */
WAITS static void release_or_postpone(struct disk *disk, bool background)
{
    disk->cleaner.release_postponed = true;
    if (background ? !credit_try(&disk->clean_lock, 1) : credit_take(&disk->clean_lock, 1, TASK_FOREVER) != 0)
        return;
    release(disk);
    credit_give(&disk->clean_lock, 1);
}

WAITS static int checkpoint_and_release(struct disk *disk, bool background, struct error *err)
{
    struct merge *m;
    int           rc = credit_take(&disk->checkpoint_lock, 1, TASK_FOREVER);

    if (rc)
        return rc;
    m = calloc(1, sizeof *m);
    if (m) {
        m->disk = m->scribe.disk = disk;
        m->since = env_now(disk->service->env);
        disk->service->first->checkpoints++;
        rc = checkpoint(disk, m, err);
        disk->service->first->checkpoints--;
        disk->space.checkpoint_refused = rc == -ENOSPC;
        free(m->base);
        scribe_done(&m->scribe);
        free(m->ref);
        free(m->sum);
        if (rc == 0)
            release_or_postpone(disk, background);
    } else {
        rc = error_set(err, -ENOMEM, "no memory for a checkpoint");
    }
    free(m);
    counter_add(disk_checkpoints, rc == 0);
    counter_add(disk_checkpoints_failed, rc != 0 && rc != -ECANCELED);
    credit_give(&disk->checkpoint_lock, 1);
    return rc;
}

WAITS int disk_checkpoint(struct disk *disk, struct error *err)
{
    int64_t not_before = disk->map_class.not_before;
    int     rc = checkpoint_and_release(disk, false, err);

    if (rc == 0 || rc == -ECANCELED || disk->map_class.not_before == not_before)
        return rc;
    if (err)
        *err = (struct error) { 0 };
    return checkpoint_and_release(disk, false, err);   /* The maps' policy refused, so this one writes beside the data. */
}

/* --- In the background. --- */

WAITS static void checkpoint_task(void *arg)
{
    struct disk *disk = arg;
    struct error err = { 0 };
    char         name[2 * DISK_ID_BYTES + 1];

    task_set_job(FLOW_JOB_NONE, FLOW_BULK);   /* Whoever began it, writers may soon wait for it. */
    int rc = checkpoint_and_release(disk, true, &err);
    if (rc && !disk->failed && !disk->stopping) {
        if (rc != -ENOSPC)   /* The drives have said so. */
            log_warn("disk.checkpoint_failed", "disk=%s why=\"%s\" code=%s", disk_name(&disk->id, name), err.text, error_name(rc));
        task_sleep(AGAIN_MS * NS_PER_MS);
    }
    disk->checkpointing = false;
    waitq_wake_all(&disk->packed_q);   /* A writer that waits starts the next. */
    disk_task_ends(disk);
}

bool checkpoint_start(struct disk *disk)
{
    if (disk->checkpointing || disk->stopping || disk->failed)
        return false;
    disk->checkpointing = disk_task_begin(disk, "disk-checkpoint", checkpoint_task, disk) == 0;
    return disk->checkpointing;
}

bool checkpoint_due(const struct disk *disk)
{
    const struct disk_limits *limits = &disk->service->o.limits;
    uint64_t                  fresh = disk->table.fresh_blocks;

    return disk->indexes >= limits->indexes || disk->map.now.bytes + disk->map.frozen.bytes >= pressure_changes_limit(disk) ||
           fresh >= limits->fresh_blocks || (fresh >= FRESH_BLOCKS_MIN && fresh >= disk->head.view.stored_blocks / 4);
}

bool checkpoint_is_worthwhile(const struct disk *disk)
{
    const struct delta *changes = &disk->map.now;
    uint64_t            leaves = 0, covered = 0, table = (uint64_t)disk->table.count * TABLE_GROUP_BYTES_MAX;

    for (uint32_t i = 0; i < changes->slots; i++)
        if (changes->slot[i] && changes->slot[i]->count) {
            leaves++;
            covered += changes->slot[i]->count;
        }
    covered += (changes->count - leaves) * NODE_SPOTS;   /* Leaves that were zeroed whole are not written. */
    if (covered < disk->table.fresh_blocks)
        covered = disk->table.fresh_blocks;
    uint64_t nodes = leaves + (leaves < disk->map.roots ? leaves : disk->map.roots);
    return nodes * NODE_BYTES_MAX + (table < TABLE_PAGE_BYTES ? table : TABLE_PAGE_BYTES) + roots_size(disk->map.roots, disk->bases) <=
           covered * BLOCK_BYTES;
}

void checkpoint_if_due(struct disk *disk)
{
    if (checkpoint_due(disk))
        checkpoint_start(disk);
}
