/* proxy/backup/bucket/save_walk.c - goes through the base and the container's listing together, and builds the index.
 *
 * It takes over the subtrees in whose range no name has changed, and lists the rest. Listed rows are cut into pages at
 * names that their hash picks. A page whose rows have the digest of an old page is taken over too. */
#include <stdlib.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "proxy/backup/bucket/saving.h"
#include "proxy/object/manifest.h"
#include "proxy/object/replication.h"

COUNTER(bucket_backup_listed, "Versions that backups of buckets have listed.");
COUNTER(bucket_backup_drafts, "Drafts that backups of buckets have stored, from which they can resume.");

enum {
    PAGE_NAMES = 512,                      /* On average, a page ends after so many names, */
    PAGE_PACK_BYTES = 4 * 1024 * 1024,     /* so many bytes in packs, */
    PAGE_CHUNK_BYTES = 1024 * 1024 * 1024, /* or so many in chunks. */
    PAGE_ROWS_MAX = 4096,
    PAGE_BYTES_MAX = 1280 * 1024, /* No page of a flat snapshot is larger, so those pages stay whole. */
    PAGE_PACK_BYTES_MAX = 16 * 1024 * 1024,
    PART_BYTES = 256,      /* Of a part in a page, about. */
    VERSIONS_TOGETHER = 64 /* No hash parts the newest versions of a name. */
};
enum {
    BATCH = 1000,        /* Versions of one listing, */
    BATCH_CHANGED = 200, /* and of one that probably ends with its page. */
    QUEUE_MAX = 512,
    PAGE_MEMORY_MIN = 1024 * 1024,
    PAGE_COPIES = 4, /* In memory, while a page is made. */
    CHUNK_SHARE =
        16, /* This fraction of new chunks counts as memory, so that a draft waits for few of them. */
    MANIFEST_CHUNK_BYTES = 64 * 1024 * 1024, /* What the segments of a large object count as. */
    STAND_INS_MAX = 4,
    DRAFT_S = 120,
    TURN_S = 300
};

/* A child of the new index, which waits for those before it. */
struct queued {
    struct queued *next;
    struct saving *saving;
    struct page_plan plan;
    uint64_t memory;
    struct event done;
    struct arena arena;
    Rs__BucketChild *child;
};

struct name_copy {
    uint8_t bytes[OBJECT_NAME_MAX];
    struct slice name;
};

struct walk {
    struct saving *saving;
    struct tree_cursor old;
    struct name_copy draft_end; /* If the base is a draft, what lies behind this name is out of date. */
    struct name_copy last;      /* The last name in the new index. */
    uint64_t last_versions;
    struct page_plan plan;
    bool spilled; /* The plan has begun because the page before it was full. */
    bool ended;
    struct queued *first, **end;
    uint32_t queued;
    struct task_group pages;
    struct tree_builder builder;
    struct transfer nodes;
    struct arena arena;
    int64_t began_at, gained_at, drafted_at; /* 'gained_at': when it passed 'draft_end'. */
};

static void copy_name(struct name_copy *copy, struct slice name)
{
    copy->name = slice_of(copy->bytes, name.size < sizeof copy->bytes ? name.size : sizeof copy->bytes);
    slice_put(copy->bytes, slice_of(name.data, copy->name.size));
}

/* --- The queue. --- */

static void reset_plan(struct page_plan *plan)
{
    arena_done(&plan->arena);
    text_done(&plan->rows);
    *plan = (struct page_plan){.rows.limit = PAGE_ROWS_MAX * sizeof(struct page_row)};
    arena_init(&plan->arena, SERIES_ARENA);
}

static void drop_first(struct walk *w)
{
    struct queued *q = w->first;

    assert(q && w->queued > 0 && (q->next == NULL) == (w->queued == 1));
    w->first = q->next;
    if (--w->queued == 0)
        w->end = &w->first;
    reset_plan(&q->plan);
    arena_done(&q->arena);
    free(q);
}

WAITS static int append_child(struct walk *w, const Rs__BucketChild *child, struct error *err)
{
    w->saving->saved->versions += child->versions;
    w->saving->saved->bytes += child->bytes;
    w->saving->saved->objects += child->objects;
    if (child->summary)
        tree_add_summary(&w->saving->saved->summary, child->summary);
    else
        w->saving->saved->summarized = false;
    return tree_append(&w->builder, child, err);
}

/* Moves finished children to the index, until at most 'left' are in the queue. */
WAITS static int drain(struct walk *w, uint32_t left, struct error *err)
{
    int rc = series_result(&w->saving->series, err);

    while (rc == 0 && w->first && (w->first->done.set || w->queued > left)) {
        if ((rc = event_wait(&w->first->done, TASK_FOREVER)) != 0)
            return rc;
        rc = series_result(&w->saving->series, err);
        if (rc == 0 && w->first->child)
            rc = append_child(w, w->first->child, err);
        drop_first(w);
    }
    return rc == 0 && w->saving->met_loss && !w->saving->probes_all ? -ERESTART : rc;
}

static struct queued *enqueue(struct walk *w)
{
    struct queued *q = calloc(1, sizeof *q);

    if (q == NULL)
        return NULL;
    q->saving = w->saving;
    arena_init(&q->arena, SERIES_ARENA);
    *w->end = q;
    w->end = &q->next;
    w->queued++;
    return q;
}

WAITS static int reuse_child(struct walk *w, const Rs__BucketChild *child, struct error *err)
{
    struct queued *q = enqueue(w);

    if (q == NULL || (q->child = record_copy(&q->arena, &child->base)) == NULL)
        return -ENOMEM;
    event_set(&q->done);
    return drain(w, QUEUE_MAX, err);
}

WAITS static void make_page(void *arg)
{
    struct queued *q = arg;
    struct error err = {0};

    series_keep_error(&q->saving->series, saving_put_page(q->saving, &q->plan, &q->arena, &q->child, &err),
                      &err);
    reset_plan(&q->plan);
    credit_give(&q->saving->memory, q->memory);
    event_set(&q->done);
}

/* Must the child be made anew, even if none of its rows has changed? */
static bool is_outdated(const struct saving *s, const Rs__BucketChild *child)
{
    if (child->summary == NULL)
        return s->saver->kms != NULL;
    return child->summary->manifests && saving_rechecks(s, child->summary->watched);
}

static bool is_doubted(const struct saving *s, const Rs__BucketChild *page)
{
    for (size_t i = 0; i < page->n_data; i++)
        if (saving_doubts_data(s, page->data[i]))
            return true;
    return page->id.len != BUCKET_ID_BYTES || saving_doubts(s, page->id.data);
}

WAITS static int start_page(struct walk *w, struct error *err)
{
    struct saving *s = w->saving;
    struct queued *q = enqueue(w);
    uint64_t bytes = w->plan.page_bytes;

    assert(w->plan.digest != 0); /* 0 is the digest of an old page whose rows are not known. */
    if (q == NULL)
        return -ENOMEM;
    q->plan = w->plan;
    w->plan = (struct page_plan){0};
    for (uint32_t i = 0; i < q->plan.old_count; i++)
        bytes += q->plan.old[i]->size;
    bytes = PAGE_MEMORY_MIN + PAGE_COPIES * bytes + q->plan.pack_bytes + q->plan.chunk_bytes / CHUNK_SHARE;
    q->memory = bytes < SAVING_MEMORY_BYTES / 2 ? bytes : SAVING_MEMORY_BYTES / 2;
    int rc = credit_take(&s->memory, q->memory, TASK_FOREVER);
    if (rc == 0)
        rc = task_spawn(s->series.env->sched, &w->pages, "bucket-page", make_page, q);
    return rc ? rc : drain(w, QUEUE_MAX, err);
}

WAITS static int end_page(struct walk *w, struct error *err)
{
    const Rs__BucketChild *old = w->plan.old[0];

    if (w->plan.rows.size == 0)
        return 0;
    bool stays =
        old && old->digest == w->plan.digest && !is_doubted(w->saving, old) && !is_outdated(w->saving, old);
    int rc = stays ? reuse_child(w, old, err) : start_page(w, err);
    reset_plan(&w->plan);
    return rc;
}

/* --- Snapshots and drafts. --- */

WAITS static int store_node(void *ctx, struct slice node, uint8_t ret_id[BUCKET_ID_BYTES], struct error *err)
{
    struct walk *w = ctx;

    return saving_start_record(w->saving, &w->nodes, node, ret_id, err);
}

static struct slice pack_snapshot(struct walk *w, const struct tree_cursor *rest)
{
    Rs__BucketSnapshot snapshot = RS__BUCKET_SNAPSHOT__INIT;
    const struct container *c = &w->saving->container;

    snapshot.config = pb_data(record_pack(&w->arena, &c->config->base));
    snapshot.policy = arena_str(&w->arena, slice_str(policy_current(c->data_policy)->name));
    snapshot.root = tree_root(&w->builder, rest, &w->arena);
    if (!snapshot.config.data || !snapshot.policy || !snapshot.root)
        return SLICE_NONE;
    return tree_pack_snapshot(&w->arena, &snapshot);
}

/* With 'rest', it is a draft. */
WAITS static int store_snapshot(struct walk *w, const struct tree_cursor *rest,
                                uint8_t ret_id[BUCKET_ID_BYTES], struct error *err)
{
    int rc = drain(w, 0, err);

    assert(rc || (w->first == NULL && w->plan.rows.size == 0)); /* Every listed row is in the index. */
    if (rc == 0)
        rc = saving_confirm_cut(w->saving);
    if (rc == 0 && rest == NULL)
        rc = tree_finish(&w->builder, err);
    rc = transfer_finish(&w->nodes, rc, err);
    return rc ? rc : saving_put_record(w->saving, pack_snapshot(w, rest), ret_id, err);
}

WAITS static int store_draft(struct walk *w, struct error *err)
{
    Rs__BucketBase draft = RS__BUCKET_BASE__INIT;
    struct saving *s = w->saving;
    uint8_t id[BUCKET_ID_BYTES];
    struct saving_base base;

    /* A draft that did not advance would never end the backup. */
    assert(slice_compare(w->last.name, w->draft_end.name) > 0);
    int rc = store_snapshot(w, &w->old, id, err);
    if (rc)
        return rc;
    draft.saved_at = s->series.of->record->saved_at;
    draft.id = pb_data(slice_of(id, sizeof id));
    draft.draft_end = pb_data(w->last.name);
    draft.bookmark = pb_data(s->bookmark);
    arena_init(&base.arena, ARENA_LIMIT_DEFAULT);
    base.record = record_copy(&base.arena, &draft.base);
    arena_done(base.record ? &s->base->arena : &base.arena);
    if (base.record == NULL)
        return -ENOMEM;
    *s->base = base;
    rc = s->saver->keep_draft(s->saver->ctx, &draft);
    counter_add(bucket_backup_drafts, rc == 0);
    return rc;
}

/* Between two names. Each turn spends half of its time or more behind the last draft, so that the backup ends. */
WAITS static int offer_pause(struct walk *w, struct error *err)
{
    struct saving *s = w->saving;
    int64_t now = env_wall(s->series.env);

    if (slice_compare(w->last.name, w->draft_end.name) <= 0) {
        w->gained_at = now;
        return 0;
    }
    if (llabs(now - w->drafted_at) < DRAFT_S * NS_PER_S)
        return 0;
    int rc = store_draft(w, err);
    w->drafted_at = env_wall(s->series.env);
    bool over = llabs(w->drafted_at - w->gained_at) >= TURN_S * NS_PER_S + llabs(w->gained_at - w->began_at);
    return rc == 0 && over && s->saver->others_wait(s->saver->ctx) ? -EINPROGRESS : rc;
}

/* --- The base. --- */

/* A child's range reaches to the next child, so that new names join a page. A page that continues a name has no other
 * name, so it is unchanged whenever the page before it is. */
static bool is_unchanged(const struct walk *w, const Rs__BucketChild *child)
{
    struct slice last = pb_slice(child->last), end = tree_next_name(&w->old);

    if ((child->continues && child->height == 0) || (end.size && slice_compare(end, last) < 0))
        end = last;
    if (w->draft_end.name.size && (end.size == 0 || slice_compare(end, w->draft_end.name) > 0))
        return false;
    return !tree_is_flat(child) && !is_outdated(w->saving, child) &&
           !container_changes_within(&w->saving->changes, w->last.name, end);
}

/* Descends into the node at hand, or learns the names of the page. -ERESTART: the walk must check everything. */
WAITS static int open_old(struct walk *w, struct error *err)
{
    int rc = tree_peek(&w->old)->height ? tree_descend(&w->old, err) : tree_resolve(&w->old, err);

    if (rc != -E_CORRUPT)
        return rc;
    w->saving->any_damage = w->saving->met_loss = true;
    tree_skip(&w->old);
    return w->saving->probes_all ? 0 : -ERESTART;
}

WAITS static int reuse_unchanged(struct walk *w, struct error *err)
{
    int rc = 0;

    for (const Rs__BucketChild *child; rc == 0 && w->saving->changes.known && (child = tree_peek(&w->old));) {
        if (is_unchanged(w, child)) {
            copy_name(&w->last, pb_slice(child->last));
            rc = reuse_child(w, child, err);
            tree_skip(&w->old);
        } else if (child->height) {
            rc = open_old(w, err);
        } else { /* A listing cannot begin among the versions of a name. */
            return child->continues ? -ERESTART : 0;
        }
    }
    return rc;
}

/* '*ret_page' is the old page in whose range the row lies, or NULL. */
WAITS static int find_old(struct walk *w, const struct page_row *row, bool older,
                          const Rs__BucketChild **ret_page, struct error *err)
{
    int rc = 0;

    *ret_page = NULL;
    for (const Rs__BucketChild *child; rc == 0 && (child = tree_peek(&w->old)) != NULL;) {
        int order = slice_compare(pb_slice(child->last), row->name);

        if (order == 0 && older) /* Later versions have greater keys. */
            order = slice_compare(slice_of(row->ref.id, VERSION_BYTES), pb_slice(child->last_key));
        if (child->last.len && order < 0) {
            tree_skip(&w->old);
        } else if (child->height || child->last.len == 0) {
            rc = open_old(w, err);
        } else {
            *ret_page = slice_compare(pb_slice(child->first), row->name) <= 0 ? child : NULL;
            break;
        }
    }
    return rc;
}

/* --- Listed rows. --- */

static struct page_row row_of(const struct version_item *item)
{
    struct page_row row = {item->name, replica_ref(item->meta), item->ballot,
                           0,          item->current,           manifest_kind(item->meta) != MANIFEST_NONE};
    uint8_t bytes[VERSION_BYTES + 13] = {item->current};

    put_u64be(bytes + 1, item->ballot.time);
    put_u32be(bytes + 9, item->ballot.node);
    memcpy(bytes + 13, row.ref.id, VERSION_BYTES);
    row.stamp = XXH3_64bits_withSeed(bytes, sizeof bytes, XXH3_64bits(row.name.data, row.name.size)) | 1;
    return row;
}

static bool is_picked(const struct walk *w, const struct page_row *row, bool older, uint64_t size)
{
    uint64_t hash =
        older ? XXH3_64bits(row->ref.id, VERSION_BYTES) : XXH3_64bits(row->name.data, row->name.size);
    uint64_t mean = size > IN_PACK_MAX ? PAGE_CHUNK_BYTES : PAGE_PACK_BYTES;

    if (older && w->last_versions < VERSIONS_TOGETHER)
        return false;
    return hash % PAGE_NAMES == 0 || (size > IN_PAGE_MAX && hash / PAGE_NAMES % mean < size);
}

static bool plan_lacks(const struct page_plan *plan, const Rs__BucketChild *old)
{
    return old && (plan->old_count == 0 ||
                   !slice_equal(pb_slice(plan->old[plan->old_count - 1]->id), pb_slice(old->id)));
}

static bool is_full(const struct page_plan *plan, const Rs__BucketChild *old)
{
    return plan->has_manifest || plan->rows.size == plan->rows.limit || plan->page_bytes > PAGE_BYTES_MAX ||
           plan->pack_bytes > PAGE_PACK_BYTES_MAX ||
           (plan->old_count == PAGE_OLDS_MAX && plan_lacks(plan, old));
}

static int plan_row(struct page_plan *plan, struct page_row row, const struct version_item *item,
                    const Rs__BucketChild *old)
{
    uint64_t size = object_size_of(item->meta, item->stored);
    uint8_t stamp[9] = {plan->continues};

    assert(!is_full(plan, old));
    if (plan_lacks(plan, old) &&
        (plan->old[plan->old_count++] = record_copy(&plan->arena, &old->base)) == NULL)
        return -ENOMEM;
    put_u64be(stamp + 1, row.stamp);
    plan->digest = XXH3_64bits_withSeed(stamp, sizeof stamp, plan->digest) | 1;
    plan->page_bytes += row.name.size + rs__object_meta__get_packed_size(item->meta) +
                        (uint64_t)item->meta->part_count * PART_BYTES;
    if (size <= IN_PAGE_MAX)
        plan->page_bytes += size;
    else if (size <= IN_PACK_MAX)
        plan->pack_bytes += size;
    else if (old == NULL)
        plan->chunk_bytes += size;
    row.name = arena_dup(&plan->arena, row.name);
    text_add(&plan->rows, slice_of(&row, sizeof row));
    return row.name.data && !plan->rows.failed ? 0 : -ENOMEM;
}

/* '*ret_unchanged': the version begins an unchanged page, and was not added. */
WAITS static int add_version(struct walk *w, const struct version_item *item, bool *ret_unchanged,
                             struct error *err)
{
    const struct page_row row = row_of(item);
    bool older = slice_equal(row.name, w->last.name);
    const Rs__BucketChild *old = NULL;
    int rc = find_old(w, &row, older, &old, err);

    if (rc)
        return rc;
    /* What spills from a full page joins the next one, or each new name would leave a page of one name. */
    bool begins_old = old && !older && !old->continues && slice_equal(pb_slice(old->first), row.name);
    bool begins = w->plan.rows.size == 0 || (begins_old && !w->spilled) || (w->plan.continues && !older) ||
                  is_picked(w, &row, older, object_size_of(item->meta, item->stored));
    if (begins || is_full(&w->plan, old)) {
        rc = end_page(w, err);
        if (rc == 0 && !older)
            rc = offer_pause(w, err);
        w->plan.continues = older;
        w->spilled = !begins && !begins_old;
        *ret_unchanged = begins_old && is_unchanged(w, old);
        if (rc || *ret_unchanged)
            return rc;
    }
    w->last_versions = older ? w->last_versions + 1 : 1;
    copy_name(&w->last, row.name);
    rc = plan_row(&w->plan, row, item, old);
    w->plan.has_manifest = row.manifest && w->saving->saver->kms;
    w->plan.chunk_bytes += w->plan.has_manifest ? MANIFEST_CHUNK_BYTES : 0;
    return rc;
}

/* From behind the last name, up to an unchanged page or to the end. */
WAITS static int save_listed(struct walk *w, struct error *err)
{
    struct saving *s = w->saving;
    struct version_range range = {.after = w->last.name, .limit = s->changes.known ? BATCH_CHANGED : BATCH};
    struct version_page batch;
    struct name_copy after;

    for (bool unchanged = false;;) {
        arena_reset(&w->arena);
        int rc = object_list_versions(s->series.of->objects, &s->container, &range,
                                      s->container.cut ? TASK_FOREVER : series_deadline(&s->series),
                                      &w->arena, &batch, err);
        if (rc || (rc = saving_poll_cut(s)) != 0)
            return rc;
        counter_add(bucket_backup_listed, batch.count);
        for (uint32_t i = 0; rc == 0 && !unchanged && i < batch.count; i++)
            if (!s->saver->left_out.size || !slice_starts(batch.items[i].name, s->saver->left_out))
                rc = add_version(w, &batch.items[i], &unchanged, err);
        if (rc || unchanged)
            return rc;
        w->ended = !batch.more;
        if (w->ended)
            return end_page(w, err);
        if (batch.count == 0)
            return error_set(err, -E_UNAVAILABLE, "the listing of its versions does not advance");
        copy_name(&after, batch.items[batch.count - 1].name);
        range.after = after.name;
        range.after_version_given = true;
        range.after_version = replica_ref(batch.items[batch.count - 1].meta);
        /* Its key keeps its place, also if it is deleted meanwhile. */
        range.after_version.null_version = false;
    }
}

/* --- The whole. --- */

/* An older snapshot stands in for a lost base, since packs can only be found through pages. */
WAITS static int open_base(struct walk *w, struct error *err)
{
    struct saving *s = w->saving;
    const Rs__ProtectedBucket *record = s->series.of->record;
    int rc = s->base->record->id.len ? tree_open(&w->old, &s->series, s->base->record->id, err) : 0;

    if (rc == 0)
        copy_name(&w->draft_end, pb_slice(s->base->record->draft_end));
    if (rc == -E_CORRUPT) {
        s->any_damage = s->probes_all = s->repairs = true;
        container_changes_done(&s->changes);
    }
    for (size_t i = 0; rc == -E_CORRUPT && i < record->n_snapshots && i < STAND_INS_MAX; i++) {
        tree_close(&w->old);
        if (!record->snapshots[i]->damaged_at)
            rc = tree_open(&w->old, &s->series, record->snapshots[i]->id, err);
    }
    return rc == -E_CORRUPT ? 0 : rc;
}

WAITS static int walk_once(struct saving *s, struct error *err)
{
    struct walk w = {.saving = s, .end = &w.first, .builder = {.store = store_node, .ctx = &w}};

    s->saved->versions = s->saved->bytes = s->saved->objects = 0;
    s->saved->summary = (Rs__BucketSummary)RS__BUCKET_SUMMARY__INIT;
    s->saved->summarized = s->saver->kms != NULL;
    w.began_at = w.gained_at = w.drafted_at = env_wall(s->series.env);
    reset_plan(&w.plan);
    arena_init(&w.arena, SERIES_ARENA);
    task_group_init(&w.pages, s->series.env->sched);
    transfer_init(&w.nodes, s->series.env, s->series.pool);
    int rc = open_base(&w, err);
    while (rc == 0 && !w.ended)
        if ((rc = reuse_unchanged(&w, err)) == 0)
            rc = save_listed(&w, err);
    if (rc == 0)
        rc = store_snapshot(&w, NULL, s->saved->id, err);
    if (rc == -ERESTART) /* A page that is cancelled would fail the next walk too. */
        (void)task_group_wait(&w.pages, TASK_FOREVER);
    task_group_close(&w.pages);
    rc = transfer_finish(&w.nodes, rc, err);
    while (w.first)
        drop_first(&w);
    reset_plan(&w.plan);
    tree_close(&w.old);
    tree_builder_done(&w.builder);
    arena_done(&w.arena);
    return rc;
}

int saving_walk(struct saving *s, struct error *err)
{
    int rc = walk_once(s, err);

    while (rc == -ERESTART && !s->probes_all) {
        s->probes_all = s->met_loss || !s->changes.known;
        s->repairs |= s->probes_all;
        container_changes_done(&s->changes);
        rc = walk_once(s, err);
    }
    return rc;
}
