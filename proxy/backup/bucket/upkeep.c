/* proxy/backup/bucket/upkeep.c - finds what snapshots need, to lock that or to delete the rest. */
#include "proxy/aws/xml.h"
#include "proxy/backup/bucket/id_filter.h"
#include "proxy/backup/bucket/needs.h"
#include "proxy/backup/bucket/tree.h"
#include "proxy/backup/target/keep_until.h"
#include "proxy/backup/target/lock.h"

enum {
    BATCH = 512,
    SWEEP_S =
        600, /* The bucket's backup waits for the sweep, which begins no further listing after so long, */
    SWEEP_SHARE = 5 /* and so many times as long as it took to read the indexes. */
};

/* Objects that each get a request. */
struct batch {
    struct series series;
    struct retention lock;
    bool met_loss;
    uint8_t id[BATCH][BUCKET_ID_BYTES];
    uint32_t count;
    void (*job)(void *batch, uint32_t at);
};

WAITS static int run_batch(struct batch *b, struct error *err)
{
    int rc = series_each(&b->series, b->count, SERIES_AT_ONCE, b->job, b, err);

    b->count = 0;
    return rc;
}

WAITS static int add_to_batch(struct batch *b, const uint8_t id[BUCKET_ID_BYTES], struct error *err)
{
    memcpy(b->id[b->count++], id, BUCKET_ID_BYTES);
    return b->count == BATCH ? run_batch(b, err) : 0;
}

/* --- Deleting. --- */

bool bucket_snapshot_drop(struct env *env, Rs__ProtectedBucket *record, size_t at)
{
    assert(at < record->n_snapshots);
    if (!keep_until_has_passed(env, record->snapshots[at]->keep_until))
        return false;
    for (record->n_snapshots--; at < record->n_snapshots; at++)
        record->snapshots[at] = record->snapshots[at + 1];
    return true;
}

struct sweep {
    struct batch batch;
    struct id_range range;
    struct id_filter needed;  /* In that range. An object that it has in error stays until the next sweep. */
    struct credit batch_turn; /* For the listings. */
    uint64_t before_us;
};

WAITS static void delete_object(void *arg, uint32_t at)
{
    struct batch *b = arg;
    struct error err = {0};

    if (b->series.rc == 0)
        series_keep_error(&b->series, series_delete(&b->series, b->id[at], &err), &err);
}

static bool end_on_error(void *ctx, int rc, const struct error *err)
{
    series_keep_error(&((struct sweep *)ctx)->batch.series, rc, err);
    return false;
}

static bool keep_object(void *ctx, const struct need *need, bool newest)
{
    struct sweep *w = ctx;

    (void)newest;
    if (id_range_has(w->range, need->id) && !id_filter_add(&w->needed, need->id, 0))
        series_keep_error(&w->batch.series, -EOVERFLOW, &(struct error){0});
    return false;
}

/* -EOVERFLOW: the range is too wide for the filter. */
WAITS static int fill_filter(struct sweep *w, struct error *err)
{
    struct series *s = &w->batch.series;

    id_filter_done(&w->needed);
    if (id_filter_init(&w->needed, series_count_objects(s->of->record).sum, ID_FILTER_ROUGH,
                       env_random64(s->env)))
        return error_set(err, -ENOMEM, "out of memory");
    needs_walk(s, &(struct needs_visitor){.visit = keep_object, .classify_read = end_on_error, .ctx = w});
    return series_result(s, err);
}

/* Halves the range until all that is needed of it fits the filter. */
WAITS static int find_needed(struct sweep *w, uint32_t from, struct error *err)
{
    struct series *s = &w->batch.series;
    uint64_t objects = series_count_objects(s->of->record).largest;
    uint64_t capacity = (uint64_t)ID_FILTER_BYTES_MAX * 8 / ID_FILTER_ROUGH;
    uint32_t width = ID_RANGE_END;

    while (width > 1 && objects / (ID_RANGE_END / width) > capacity)
        width /= 2;
    for (;; width /= 2) {
        struct error why = {0};

        w->range = (struct id_range){from, from + width < ID_RANGE_END ? from + width : ID_RANGE_END};
        int rc = fill_filter(w, &why);
        if (rc != -EOVERFLOW || width == 1)
            return rc ? error_set(err, rc, "%s", why.text[0] ? why.text : error_text(rc)) : 0;
        s->rc = 0;
    }
}

WAITS static int sweep_entry(void *ctx, const uint8_t id[BUCKET_ID_BYTES], const struct target_entry *entry,
                             struct error *err)
{
    struct sweep *w = ctx;
    bool old = entry->modified_us && entry->modified_us < w->before_us;

    assert(id_range_has(w->range, id));
    if (!old || id_filter_has(&w->needed, id, 0))
        return 0;
    int rc = credit_take(&w->batch_turn, 1, TASK_FOREVER);
    if (rc)
        return rc;
    rc = add_to_batch(&w->batch, id, err);
    credit_give(&w->batch_turn, 1);
    return rc;
}

WAITS static int sweep_range(struct sweep *w, uint32_t *io_from, struct error *err)
{
    struct series *s = &w->batch.series;
    int64_t began = env_now(s->env);
    int rc = find_needed(w, *io_from % ID_RANGE_END, err);
    int64_t now = env_now(s->env), until = now + SWEEP_S * NS_PER_S + (now - began) * SWEEP_SHARE;

    for (struct id_range left = w->range; rc == 0 && left.from < left.to && env_now(s->env) < until;) {
        rc = series_list_some(s, &left, sweep_entry, w, err);
        if (rc == 0)
            rc = run_batch(&w->batch, err);
        if (rc == 0)
            *io_from = left.from % ID_RANGE_END;
    }
    return rc;
}

int bucket_backup_sweep(const struct bucket_series *series, uint64_t before_us, uint32_t *io_from,
                        struct error *err)
{
    struct sweep w = {.batch.job = delete_object, .before_us = before_us};
    int rc = series_open(&w.batch.series, series, err);

    credit_init(&w.batch_turn, 1, LISTINGS_AT_ONCE);
    for (int64_t until = env_now(w.batch.series.env) + SWEEP_S * NS_PER_S; rc == 0;) {
        rc = sweep_range(&w, io_from, err);
        if (*io_from == 0 || env_now(w.batch.series.env) >= until)
            break;
    }
    id_filter_done(&w.needed);
    series_close(&w.batch.series);
    return rc;
}

/* --- Locking. --- */

struct locking {
    struct batch batch;
    struct tree_cursor newest, locked;
    struct arena arena;
};

/* A missing object is for verifications to find, and must not cost the others their lock. */
WAITS static void lock_object(void *arg, uint32_t at)
{
    struct batch *b = arg;
    struct error err = {0};
    struct arena arena;
    char key[SERIES_KEY_MAX];

    if (b->series.rc)
        return;
    series_key(&b->series, b->id[at], key);
    arena_init(&arena, XML_ARENA_BYTES);
    int rc = target_retention_extend(b->series.pool, slice_str(key), b->lock, &arena, &err);
    b->met_loss |= rc == -ENOENT;
    series_keep_error(&b->series, rc == -ENOENT ? 0 : rc, &err);
    arena_done(&arena);
}

/* What the locked snapshot has in the child's place, or NULL. A wrong guess only costs requests. */
WAITS static const Rs__BucketChild *find_locked(struct tree_cursor *locked, const Rs__BucketChild *child)
{
    const Rs__BucketChild *old;

    while ((old = tree_peek(locked)) != NULL && locked->indexed) {
        bool passed = slice_compare(pb_slice(old->last), pb_slice(child->first)) < 0;

        if (!passed && old->height <= child->height)
            break;
        if (passed || tree_descend(locked, &(struct error){0}) != 0)
            tree_skip(locked);
    }
    return old;
}

WAITS static int lock_data(struct locking *l, const Rs__BucketChild *page, const Rs__BucketChild *old,
                           struct error *err)
{
    Rs__BucketChild described = RS__BUCKET_CHILD__INIT;
    const Rs__BucketPage *flat = NULL;
    uint8_t id[BUCKET_ID_BYTES];
    int rc = 0;

    if (tree_is_flat(page)) {
        arena_reset(&l->arena);
        rc = series_get_record(&l->batch.series, page->id, &rs__bucket_page__descriptor, &l->arena, &flat,
                               err);
        if (rc == 0)
            rc = tree_describe_page(flat, &l->arena, &described);
        page = &described;
    }
    for (size_t i = 0; rc == 0 && i < page->n_data; i++) {
        if (old && series_page_has_data(old, page->data[i]->id))
            continue;
        for (uint64_t n = 0; rc == 0 && n < series_data_objects(page->data[i]); n++) {
            series_data_object(&l->batch.series, page->data[i], n, id);
            rc = add_to_batch(&l->batch, id, err);
        }
    }
    return rc;
}

WAITS static int lock_child(struct locking *l, const Rs__BucketChild *child, struct error *err)
{
    const Rs__BucketChild *old = find_locked(&l->locked, child);
    bool same = old && slice_equal(pb_slice(old->id), pb_slice(child->id));
    int rc = 0;

    if (!same) {
        rc = child->id.len == BUCKET_ID_BYTES ? add_to_batch(&l->batch, child->id.data, err) : -E_CORRUPT;
        if (rc == 0)
            rc = child->height ? tree_descend(&l->newest, err) : lock_data(l, child, old, err);
        if (rc == 0 && child->height)
            return 0;
    }
    if (old && old->height == child->height && slice_equal(pb_slice(old->last), pb_slice(child->last)))
        tree_skip(&l->locked);
    tree_skip(&l->newest);
    l->batch.met_loss |= rc == -E_CORRUPT;
    return rc == -E_CORRUPT ? 0 : rc;
}

/* The lock has to last until the next day's call. While the slack of an earlier call covers that, only the objects
 * that the snapshot of that call lacks need a look. */
WAITS static int lock_series(struct locking *l, uint64_t *io_until_us, struct error *err)
{
    struct series *s = &l->batch.series;
    struct retention *lock = &l->batch.lock;
    ProtobufCBinaryData newest = s->of->record->snapshots[0]->id;
    int rc = target_retention_needed(s->pool, lock, err);

    if (rc || lock->until_us == 0) {
        *io_until_us = 0;
        return rc;
    }
    bool covered = *io_until_us >= lock->until_us;
    lock->until_us = covered ? *io_until_us : target_retention_slack(s->pool, *lock);
    if (covered)
        (void)tree_open(&l->locked, s, s->of->record->locked_snapshot, &(struct error){0});
    rc = tree_open(&l->newest, s, newest, err);
    if (rc == 0)
        rc = add_to_batch(&l->batch, newest.data, err);
    for (const Rs__BucketChild *child; rc == 0 && (child = tree_peek(&l->newest)) != NULL;)
        rc = lock_child(l, child, err);
    if (rc == 0)
        rc = run_batch(&l->batch, err);
    if (rc == 0 && l->batch.met_loss)
        rc = error_set(err, -E_CORRUPT, "the target has lost some of its objects");
    *io_until_us = rc ? 0 : lock->until_us;
    return rc;
}

int bucket_backup_lock(const struct bucket_series *series, uint64_t *io_until_us, struct error *err)
{
    struct locking l = {.batch.job = lock_object};

    assert(series->record->n_snapshots > 0 && series->record->snapshots[0]->id.len == BUCKET_ID_BYTES);
    arena_init(&l.arena, SERIES_ARENA);
    int rc = series_open(&l.batch.series, series, err);
    if (rc == 0)
        rc = lock_series(&l, io_until_us, err);
    tree_close(&l.newest);
    tree_close(&l.locked);
    series_close(&l.batch.series);
    arena_done(&l.arena);
    return rc;
}
