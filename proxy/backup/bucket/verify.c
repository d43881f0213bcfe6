/* proxy/backup/bucket/verify.c - checks what the snapshots of a series need, and finds those that damage reaches.
 *
 * A walk over the indexes collects the objects of a range of IDs. Those are checked in the order of their IDs, so each
 * is read once however many snapshots share it, and one ID tells how far the work has come. Damage takes a second walk.
 *
 * A check of presence first lists a range into a filter, and collects only the objects that the filter lacks. */
#include "base/bytes.h"
#include "proxy/backup/bucket/id_filter.h"
#include "proxy/backup/bucket/needs.h"
#include "proxy/backup/target/usage.h"
#include "proxy/backup/target/verification.h"

enum {
    BATCH = 64, /* Objects between two looks at the time and the budget. */
    READS_AT_ONCE = 8,
    INDEX_ENTRY_BYTES = 32, /* Of an object, about. */
    WALK_SHARE = 10,        /* A step waits until the budget has room for this many times its walk. */
    STEP_S = 15 * 60,       /* For the objects of one call, at least. */
    STEP_SHARE = 20,        /* The objects also get this many times as long as the walk took. */
    PRESENCE_OBJECTS_A_DAY = 1000000, /* Listings are billed, so a larger series is checked less often, */
    PRESENCE_DAYS_MAX = 28,           /* but this often at least. */
    LISTED_SPARE = 8,                 /* A listing ends when only this fraction of the filter is free. */
    IN_A_ROW_MAX =
        8 /* After so many reads without a result, the trouble is the target's, and the step ends. */
};

/* The series' 'rc' ends the step. */
struct verifying {
    struct series series;
    struct bucket_verified *result;
    struct bucket_check check;
    struct needs needs;
    struct id_filter listed; /* With the sealed sizes. Only in a check of presence. */
    size_t batch_at;
    uint32_t largest; /* Of the objects that the walk has not read itself. */
    bool capped;      /* The budget may end the step anywhere. */
    bool walk_cut;    /* The budget has ended the walk. */
    bool found_damage;
    uint32_t undecided, in_a_row;   /* Reads that have shown neither the right bytes nor damage. */
    struct error why;               /* Of the first of those. */
    struct bucket_progress decided; /* Up to that one. */
};

/* --- Reading. --- */

/* Returns whether the read has found damage. */
static bool classify_read(void *ctx, int rc, const struct error *err)
{
    struct verifying *v = ctx;

    if (task_cancelled())
        series_keep_error(&v->series, -ECANCELED, err);
    if (rc == 0 || rc == -E_CORRUPT) {
        v->in_a_row = 0;
        return rc == -E_CORRUPT;
    }
    if (v->undecided++ == 0)
        error_set(&v->why, rc, "%s", err->text[0] ? err->text : error_text(rc));
    if (++v->in_a_row >= IN_A_ROW_MAX)
        series_keep_error(&v->series, rc, err);
    return false;
}

static uint64_t allowance_of(const struct verifying *v)
{
    return target_verify_allowance(v->series.of->targets, v->series.of->record->target, v->check.urgent);
}

/* --- The walks. --- */

/* The indexes may have grown since they were measured. */
static bool classify_read_within_budget(void *ctx, int rc, const struct error *err)
{
    struct verifying *v = ctx;
    bool damaged = classify_read(v, rc, err);

    if (v->capped && v->series.rc == 0 && allowance_of(v) == 0) {
        v->walk_cut = true;
        series_keep_error(&v->series, -E_LIMIT, &(struct error){0});
    }
    return damaged;
}

static bool collect_need(void *ctx, const struct need *need, bool newest)
{
    struct verifying *v = ctx;

    (void)newest;
    if (!need->checked && need->size > v->largest)
        v->largest = need->size;
    if (need->checked || !id_range_has(v->needs.range, need->id))
        return false;
    if (!v->check.presence || !id_filter_has(&v->listed, need->id, series_sealed_size(need->size)))
        series_keep_error(&v->series, needs_add(&v->needs, need), &(struct error){0});
    return false;
}

static bool trace_need(void *ctx, const struct need *need, bool newest)
{
    struct verifying *v = ctx;
    const struct need *found = needs_find(&v->needs, need->id);

    if (found == NULL || !found->damaged)
        return false;
    if (newest && v->result->suspect_count < BUCKET_SUSPECTS_MAX)
        memcpy(v->result->suspects[v->result->suspect_count++], need->id, BUCKET_ID_BYTES);
    else if (newest)
        v->result->all_suspect = true;
    return true;
}

WAITS static void walk(struct verifying *v, struct needs_visitor visitor)
{
    visitor.ctx = v;
    visitor.spares_pages = v->check.presence;
    visitor.damaged = v->result->damaged;
    needs_walk(&v->series, &visitor);
}

/* A walk that has left something out can only raise the figure. A check of presence leaves out the pages of older flat
 * snapshots, which have no count of objects. */
static void measure_step(struct verifying *v)
{
    const Rs__ProtectedBucket *record = v->series.of->record;
    uint64_t bytes = v->series.read_bytes * WALK_SHARE + series_sealed_size(v->largest);
    bool partial = v->series.rc || v->undecided;

    for (size_t i = 1; v->check.presence && i < record->n_snapshots; i++)
        partial |= record->snapshots[i]->objects == 0;
    if (!partial || bytes > bucket_verify_step_bytes(record))
        v->result->step_bytes = bytes;
}

/* --- The objects. --- */

struct checking {
    struct series *series;
    const struct need *need;
    struct arena arena;
};

static bool has_size(const struct need *need, uint64_t sealed)
{
    return need->size == 0 || series_sealed_size(need->size) == sealed;
}

/* An object that may be archived, or that a full filter leaves out, is asked for. */
static int add_listed(void *filter, const uint8_t id[BUCKET_ID_BYTES], const struct target_entry *entry,
                      struct error *err)
{
    (void)err;
    if (entry->archive_class == NULL)
        (void)id_filter_add(filter, id, entry->size);
    return 0;
}

/* Ends the step's range where the filter is nearly full. */
WAITS static int list_objects(struct verifying *v, struct error *err)
{
    struct series *s = &v->series;
    struct id_range left = v->needs.range;

    if (id_filter_init(&v->listed, series_count_objects(s->of->record).sum, ID_FILTER_FINE,
                       env_random64(s->env)))
        return error_set(err, -ENOMEM, "out of memory");
    while (left.from < left.to && v->listed.count < v->listed.capacity - v->listed.capacity / LISTED_SPARE) {
        int rc = series_list_some(s, &left, add_listed, &v->listed, err);

        if (rc)
            return rc;
    }
    v->needs.range.to = left.from;
    return 0;
}

/* A listing may lag, so only the object itself can show damage. */
WAITS static int ask_for_object(void *arg, struct error *err)
{
    struct checking *c = arg;
    uint64_t size = 0;
    int rc = series_find(c->series, c->need->id, &size, err);

    return rc == -ENOENT || (rc == 0 && !has_size(c->need, size)) ? -E_CORRUPT : rc;
}

WAITS static int read_back(void *arg, struct error *err)
{
    struct checking *c = arg;
    struct slice plain;

    return series_get(c->series, c->need->id, &c->arena, &plain, err);
}

WAITS static void check_object(void *arg, uint32_t at)
{
    struct verifying *v = arg;
    struct need *need = &v->needs.need[v->batch_at + at];
    struct checking c = {.series = &v->series, .need = need};
    struct error err = {0};

    if (v->series.rc)
        return;
    arena_init(&c.arena, SERIES_ARENA);
    int rc = v->check.presence ? ask_for_object(&c, &err)
                               : series_step(&v->series, need->size, read_back, &c, &err);
    arena_done(&c.arena);
    need->damaged = classify_read(v, rc, &err);
    v->found_damage |= need->damaged;
}

static struct bucket_progress progress_of(const struct verifying *v)
{
    struct bucket_progress progress = {.state = BUCKET_MOVED};

    if (v->batch_at < v->needs.count)
        memcpy(progress.next, v->needs.need[v->batch_at].id, BUCKET_ID_BYTES);
    else if (v->needs.range.to < ID_RANGE_END)
        put_u16be(progress.next, (uint16_t)v->needs.range.to);
    else
        progress.state = BUCKET_ENDED;
    return progress;
}

static bool fits_budget(const struct verifying *v, uint32_t count)
{
    uint64_t bytes = 0;

    if (v->check.asked || v->check.presence)
        return true;
    for (uint32_t i = 0; i < count; i++)
        bytes += series_sealed_size(v->needs.need[v->batch_at + i].size);
    return bytes <= allowance_of(v);
}

WAITS static void check_objects(struct verifying *v, int64_t until)
{
    struct series *s = &v->series;
    uint64_t least_bytes = s->read_bytes * WALK_SHARE;
    struct error err = {0};

    while (v->batch_at < v->needs.count &&
           slice_compare(slice_of(v->needs.need[v->batch_at].id, BUCKET_ID_BYTES), v->check.from) < 0)
        v->batch_at++;
    while (s->rc == 0 && v->batch_at < v->needs.count && env_now(s->env) < until) {
        size_t left = v->needs.count - v->batch_at;
        uint32_t count = left < BATCH ? (uint32_t)left : BATCH;

        while (count && !fits_budget(v, count))
            count /= 2;
        if (count == 0 && (v->capped || s->read_bytes > least_bytes))
            break;
        count = count ? count : 1;
        series_keep_error(s, series_each(s, count, READS_AT_ONCE, check_object, v, &err), &err);
        v->batch_at += count;
        if (s->rc == 0 && v->undecided == 0)
            v->decided = progress_of(v);
    }
    v->result->progress = progress_of(v);
}

/* Finds the snapshots that need the damaged objects, also if the step has ended. */
WAITS static void trace_damage(struct verifying *v)
{
    uint32_t undecided = v->undecided;
    int ended = v->series.rc;

    v->series.rc = 0;
    v->in_a_row = 0;
    walk(v, (struct needs_visitor){.visit = trace_need, .classify_read = classify_read});
    if (v->series.rc || v->undecided != undecided)
        v->decided.state = BUCKET_STAYED;
    series_keep_error(&v->series, ended, &v->why);
}

/* One error must not cost a verification of days, so an object is skipped only when the step is repeated. */
WAITS static int verify(struct verifying *v, struct error *err)
{
    struct series *s = &v->series;
    int rc = v->check.presence ? list_objects(v, err) : 0;

    if (rc)
        return rc;
    int64_t began = env_now(s->env);
    walk(v, (struct needs_visitor){.visit = collect_need, .classify_read = classify_read_within_budget});
    measure_step(v);
    if (v->walk_cut)
        return 0;
    id_filter_done(&v->listed);
    rc = env_work(s->env, WORK_CPU, needs_sort, &v->needs);
    if (rc)
        return rc;
    int64_t now = env_now(s->env);
    check_objects(v, now + STEP_S * NS_PER_S + (now - began) * STEP_SHARE);
    if (v->found_damage && !task_cancelled())
        trace_damage(v);
    if (s->rc == 0 && v->undecided == 0)
        return 0;
    v->result->skipped = s->rc == 0 && v->check.skips;
    if (!v->result->skipped)
        v->result->progress = v->decided;
    const struct error *why = s->rc ? &s->err : &v->why;
    return error_set(err, why->code, "%s", why->text);
}

uint64_t bucket_verify_step_bytes(const Rs__ProtectedBucket *record)
{
    uint64_t bytes = 0;

    if (record->check_step_bytes)
        return record->check_step_bytes;
    for (size_t i = 0; i < record->n_snapshots; i++)
        bytes += record->snapshots[i]->bytes;
    return series_count_objects(record).largest * INDEX_ENTRY_BYTES * WALK_SHARE +
           (bytes < CHUNK_BYTES ? bytes : CHUNK_BYTES);
}

uint32_t bucket_presence_days(uint64_t objects)
{
    uint64_t days = VERIFY_PRESENCE_DAYS + objects / PRESENCE_OBJECTS_A_DAY;

    return days < PRESENCE_DAYS_MAX ? (uint32_t)days : PRESENCE_DAYS_MAX;
}

int bucket_backup_verify(const struct bucket_series *series, struct bucket_check check, struct arena *arena,
                         struct bucket_verified *ret, struct error *err)
{
    struct verifying v = {
        .result = ret, .check = check, .needs = {.range.to = ID_RANGE_END, .slots_max = NEEDS_SLOTS_MAX}};
    size_t count = series->record->n_snapshots;

    assert(count > 0);
    v.capped =
        !check.asked && !check.presence && target_budget_is_set(series->targets, series->record->target);
    if (check.from.size == BUCKET_ID_BYTES)
        v.needs.range.from = get_u16be(check.from.data);
    *ret = (struct bucket_verified){.damaged = arena_array(arena, bool, count),
                                    .progress.state = BUCKET_STAYED,
                                    .step_bytes = series->record->check_step_bytes};
    if (ret->damaged == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    memset(ret->damaged, 0, count * sizeof *ret->damaged);
    int rc = series_open(&v.series, series, err);
    if (rc == 0)
        rc = verify(&v, err);
    series_close(&v.series);
    id_filter_done(&v.listed);
    needs_done(&v.needs);
    return rc;
}
