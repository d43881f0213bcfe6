/* proxy/bucket_backup/verify.c - reads back what the snapshots of a series need, and finds those that damage reaches.
 *
 * A walk reads the snapshots and pages, and marks the chunks. Those are read in the order of their IDs, so each is read
 * once however many snapshots share it, and one ID tells how far the work has come. Damage takes a second walk. */
#include "proxy/bucket_backup/series.h"

enum {
    BATCH = 64,       /* Listed objects between two looks at the time. */
    STEP_S = 15 * 60, /* For the chunks of one call, at least. */
    STEP_SHARE = 5,   /* The chunks also get this many times as long as the walk took. */
    IN_A_ROW_MAX =
        8 /* After so many reads without a result, the trouble is the target's, and the step ends. */
};

/* The series' 'rc' ends the step. */
struct verifying {
    struct series series;
    struct bucket_verified *result;
    size_t batch_at;
    bool chunk_damaged;
    uint32_t undecided, in_a_row;   /* Reads that have shown neither the right bytes nor damage. */
    struct error why;               /* Of the first of those. */
    struct bucket_progress decided; /* Up to that one. */
};

/* --- Reading. --- */

/* Returns whether the read has found damage. */
static bool judge(struct verifying *v, int rc, const struct error *err)
{
    if (task_cancelled())
        series_note(&v->series, -ECANCELED, err);
    if (rc == 0 || rc == -E_CORRUPT) {
        v->in_a_row = 0;
        return rc == -E_CORRUPT;
    }
    if (v->undecided++ == 0)
        error_set(&v->why, rc, "%s", err->text[0] ? err->text : error_text(rc));
    if (++v->in_a_row >= IN_A_ROW_MAX)
        series_note(&v->series, rc, err);
    return false;
}

/* NULL: it is damaged, or could not be read. */
WAITS static const void *read_record(struct verifying *v, ProtobufCBinaryData id,
                                     const ProtobufCMessageDescriptor *type, struct arena *arena,
                                     bool *ret_damaged)
{
    const ProtobufCMessage *record = NULL;
    struct error err = {0};
    int rc = series_get_record(&v->series, id, type, arena, &record, &err);

    *ret_damaged = judge(v, rc, &err);
    return record;
}

/* --- The walk. --- */

/* A listing may lag, so what it lacks is added to it, and is read like the rest. */
static void add_unlisted(struct verifying *v, const uint8_t *id, struct listed one)
{
    struct error err = {0};

    memcpy(one.id, id, BUCKET_ID_BYTES);
    series_note(&v->series, series_add(&v->series, &one, &err), &err);
}

static void suspect(struct bucket_verified *result, const uint8_t *id)
{
    if (result->suspect_count < BUCKET_SUSPECTS_MAX)
        memcpy(result->suspects[result->suspect_count++], id, BUCKET_ID_BYTES);
    else
        result->all_suspect = true;
}

/* Returns whether the chunk has been found damaged. */
static bool walk_chunk(struct verifying *v, const uint8_t *id, bool newest)
{
    struct listed *listed = series_find(&v->series, id);

    if (listed == NULL) {
        add_unlisted(v, id, (struct listed){.needed = true});
        return false;
    }
    listed->needed = true;
    if (listed->damaged && newest)
        suspect(v->result, id);
    return listed->damaged;
}

/* Returns whether the page is damaged, or a chunk that it needs. */
WAITS static bool walk_page(struct verifying *v, ProtobufCBinaryData id, bool newest, struct arena *arena)
{
    uint8_t chunk[BUCKET_ID_BYTES];
    bool damaged = false;

    if (id.len != BUCKET_ID_BYTES)
        return true;
    struct listed *listed = series_find(&v->series, id.data);
    if (listed && listed->walked)
        return listed->damaged;
    const Rs__BucketPage *page = read_record(v, id, &rs__bucket_page__descriptor, arena, &damaged);
    for (size_t i = 0; page && i < page->n_versions; i++) {
        for (uint64_t n = 0; v->series.rc == 0 && n < series_chunks(page->versions[i]); n++) {
            series_chunk_id(&v->series, page->versions[i], n, chunk);
            damaged |= walk_chunk(v, chunk, newest);
        }
    }
    listed = series_find(&v->series, id.data); /* Added chunks may have moved it. */
    if (listed) {
        listed->walked = true;
        listed->damaged = damaged;
    } else {
        add_unlisted(v, id.data, (struct listed){.walked = true, .damaged = damaged});
    }
    return damaged;
}

WAITS static void walk_snapshot(struct verifying *v, size_t at)
{
    struct arena whole, page;
    bool damaged = false;

    arena_init(&whole, SERIES_ARENA);
    arena_init(&page, SERIES_ARENA);
    const Rs__BucketSnapshot *snapshot = read_record(v, v->series.of->record->snapshots[at]->id,
                                                     &rs__bucket_snapshot__descriptor, &whole, &damaged);
    for (size_t i = 0; snapshot && i < snapshot->n_pages && v->series.rc == 0; i++) {
        arena_reset(&page);
        damaged |= walk_page(v, snapshot->pages[i], at == 0, &page);
    }
    v->result->damaged[at] |= damaged;
    arena_done(&page);
    arena_done(&whole);
    series_note(&v->series, series_sort(&v->series), &(struct error){0});
}

/* The newest snapshot comes first, so that none of its pages is skipped as walked. */
WAITS static void walk(struct verifying *v)
{
    for (size_t i = 0; i < v->series.listed_count; i++)
        v->series.listed[i].walked = false;
    for (size_t i = 0; v->series.rc == 0 && i < v->series.of->record->n_snapshots; i++)
        walk_snapshot(v, i);
}

/* --- The chunks. --- */

WAITS static void check_chunk(void *arg, uint32_t at)
{
    struct verifying *v = arg;
    struct listed *listed = &v->series.listed[v->batch_at + at];
    struct slice plain = SLICE_NONE;
    struct error err = {0};
    struct arena arena;

    if (v->series.rc || !listed->needed)
        return;
    arena_init(&arena, SERIES_ARENA);
    int rc = series_get(&v->series, listed->id, &arena, &plain, &err);
    arena_done(&arena);
    listed->damaged = judge(v, rc, &err);
    v->chunk_damaged |= listed->damaged;
}

static struct bucket_progress progress_of(const struct verifying *v)
{
    struct bucket_progress progress = {.state = BUCKET_ENDED};

    if (v->batch_at < v->series.listed_count) {
        progress.state = BUCKET_MOVED;
        memcpy(progress.next, v->series.listed[v->batch_at].id, BUCKET_ID_BYTES);
    }
    return progress;
}

WAITS static void check_chunks(struct verifying *v, int64_t until)
{
    struct series *s = &v->series;
    struct slice from = pb_slice(s->of->record->check_from);
    struct error err = {0};

    while (v->batch_at < s->listed_count &&
           slice_compare(slice_of(s->listed[v->batch_at].id, BUCKET_ID_BYTES), from) < 0)
        v->batch_at++;
    while (s->rc == 0 && v->batch_at < s->listed_count && env_now(s->env) < until) {
        size_t left = s->listed_count - v->batch_at;
        uint32_t count = left < BATCH ? (uint32_t)left : BATCH;

        series_note(s, series_each(s, count, check_chunk, v, &err), &err);
        v->batch_at += count;
        if (s->rc == 0 && v->undecided == 0)
            v->decided = progress_of(v);
    }
    v->result->progress = progress_of(v);
}

/* Finds the snapshots that need the damaged chunks, also if the step has ended. */
WAITS static void trace_damage(struct verifying *v)
{
    uint32_t undecided = v->undecided;
    int ended = v->series.rc;

    v->series.rc = 0;
    v->in_a_row = 0;
    walk(v);
    if (v->series.rc || v->undecided != undecided)
        v->decided.state = BUCKET_STAYED;
    series_note(&v->series, ended, &v->why);
}

/* One error must not cost a verification of days, so an object is skipped only when the step is repeated. */
WAITS static int verify(struct verifying *v, struct error *err)
{
    struct series *s = &v->series;
    int64_t began = env_now(s->env);
    int rc = series_list(s, 0, err);

    if (rc)
        return rc;
    walk(v);
    int64_t now = env_now(s->env);
    check_chunks(v, now + STEP_S * NS_PER_S + (now - began) * STEP_SHARE);
    if (v->chunk_damaged && !task_cancelled())
        trace_damage(v);
    if (s->rc == 0 && v->undecided == 0)
        return 0;
    v->result->skipped = s->rc == 0 && s->of->record->check_failure[0];
    if (!v->result->skipped)
        v->result->progress = v->decided;
    const struct error *why = s->rc ? &s->err : &v->why;
    return error_set(err, why->code, "%s", why->text);
}

int bucket_backup_verify(const struct bucket_series *series, struct arena *arena, struct bucket_verified *ret,
                         struct error *err)
{
    struct verifying v = {.result = ret};
    size_t count = series->record->n_snapshots;

    assert(count > 0);
    *ret = (struct bucket_verified){.damaged = arena_array(arena, bool, count)};
    if (ret->damaged == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    memset(ret->damaged, 0, count * sizeof *ret->damaged);
    int rc = series_open(&v.series, series, err);
    if (rc == 0)
        rc = verify(&v, err);
    series_close(&v.series);
    return rc;
}
