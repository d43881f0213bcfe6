/* proxy/bucket_backup/verify.c - reads back what the snapshots of a series need, and finds those that damage reaches.
 *
 * A walk reads the snapshots and pages, and marks the chunks. Those are read in the order of their IDs, so each is read
 * once however many snapshots share it, and one ID tells how far the work has come. Damage takes a second walk. */
#include "proxy/bucket_backup/series.h"
#include "proxy/target/verification.h"

enum {
    BATCH = 64,       /* Listed objects between two looks at the time. */
    STEP_S = 15 * 60, /* For the chunks of one call, at least. */
    STEP_SHARE = 5    /* The chunks also get this many times as long as the walk took. */
};

struct verifying {
    struct series series;
    struct bucket_verified *result;
    int64_t next_read;
    size_t batch_at;
    bool chunk_damaged;
};

/* --- Reading. --- */

WAITS static int pace(struct verifying *v, uint64_t bytes)
{
    int64_t now = env_now(v->series.env);

    if (v->next_read < now - NS_PER_S) /* Time in which nothing was read allows no burst. */
        v->next_read = now;
    v->next_read += (int64_t)(bytes * (uint64_t)NS_PER_S / VERIFY_BYTES_PER_S);
    return task_sleep_until(v->next_read);
}

WAITS static int read_chunk(struct verifying *v, const uint8_t *id, struct error *err)
{
    struct slice plain = SLICE_NONE;
    struct arena arena;

    arena_init(&arena, SERIES_ARENA);
    int rc = series_get(&v->series, id, &arena, &plain, err);
    arena_done(&arena);
    int paced = pace(v, plain.size);
    return paced ? paced : rc;
}

WAITS static int read_record(struct verifying *v, ProtobufCBinaryData id,
                             const ProtobufCMessageDescriptor *type, struct arena *arena, void *ret_record,
                             struct error *err)
{
    const ProtobufCMessage *record = NULL;
    int rc = series_get_record(&v->series, id, type, arena, &record, err);

    memcpy(ret_record, &record, sizeof(void *));
    return rc ? rc : pace(v, protobuf_c_message_get_packed_size(record));
}

/* --- The walk. Its -E_CORRUPT means that the thing, or something that it needs, is damaged. --- */

static void suspect(struct bucket_verified *result, const uint8_t *id)
{
    if (result->suspect_count < BUCKET_SUSPECTS_MAX)
        memcpy(result->suspects[result->suspect_count++], id, BUCKET_ID_BYTES);
    else
        result->all_suspect = true;
}

/* A chunk that the listing lacks is asked for at once, since a listing may lag. */
WAITS static int walk_chunk(struct verifying *v, const uint8_t *id, bool newest, bool *io_damaged,
                            struct error *err)
{
    struct listed *listed = series_find(&v->series, id);
    int rc = 0;

    if (listed) {
        listed->needed = true;
        rc = listed->damaged ? -E_CORRUPT : 0;
    } else {
        rc = read_chunk(v, id, err);
    }
    if (rc != -E_CORRUPT)
        return rc;
    *io_damaged = true;
    if (newest)
        suspect(v->result, id);
    return 0;
}

WAITS static int walk_page(struct verifying *v, ProtobufCBinaryData id, bool newest, struct arena *arena,
                           struct error *err)
{
    struct listed *listed = id.len == BUCKET_ID_BYTES ? series_find(&v->series, id.data) : NULL;
    const Rs__BucketPage *page = NULL;
    uint8_t chunk[BUCKET_ID_BYTES];
    bool damaged = false;

    if (listed && listed->walked)
        return listed->damaged ? -E_CORRUPT : 0;
    int rc = read_record(v, id, &rs__bucket_page__descriptor, arena, &page, err);
    for (size_t i = 0; rc == 0 && i < page->n_versions; i++) {
        for (uint64_t n = 0; rc == 0 && n < series_chunks(page->versions[i]); n++) {
            series_chunk_id(&v->series, page->versions[i], n, chunk);
            rc = walk_chunk(v, chunk, newest, &damaged, err);
        }
    }
    if (rc == 0 && damaged)
        rc = -E_CORRUPT;
    if (listed) {
        listed->walked = true;
        listed->damaged = rc == -E_CORRUPT;
    }
    return rc;
}

WAITS static int walk_snapshot(struct verifying *v, size_t at, struct error *err)
{
    const Rs__BucketSnapshot *snapshot = NULL;
    bool *damaged = &v->result->damaged[at];
    struct arena whole, page;

    arena_init(&whole, SERIES_ARENA);
    arena_init(&page, SERIES_ARENA);
    int rc = read_record(v, v->series.of->record->snapshots[at]->id, &rs__bucket_snapshot__descriptor, &whole,
                         &snapshot, err);
    for (size_t i = 0; snapshot && i < snapshot->n_pages && (rc == 0 || rc == -E_CORRUPT); i++) {
        arena_reset(&page);
        rc = walk_page(v, snapshot->pages[i], at == 0, &page, err);
        *damaged |= rc == -E_CORRUPT;
    }
    *damaged |= rc == -E_CORRUPT;
    arena_done(&page);
    arena_done(&whole);
    return rc == -E_CORRUPT ? 0 : rc;
}

/* The newest snapshot comes first, so that none of its pages is skipped as walked. */
WAITS static int walk(struct verifying *v, struct error *err)
{
    int rc = 0;

    v->result->suspect_count = 0;
    for (size_t i = 0; i < v->series.listed_count; i++)
        v->series.listed[i].walked = false;
    for (size_t i = 0; rc == 0 && i < v->series.of->record->n_snapshots; i++)
        rc = walk_snapshot(v, i, err);
    return rc;
}

/* --- The chunks. --- */

WAITS static void check_chunk(void *arg, uint32_t at)
{
    struct verifying *v = arg;
    struct listed *listed = &v->series.listed[v->batch_at + at];
    struct error err = {0};

    if (v->series.rc || !listed->needed)
        return;
    int rc = read_chunk(v, listed->id, &err);
    listed->damaged = rc == -E_CORRUPT;
    v->chunk_damaged |= listed->damaged;
    series_note(&v->series, listed->damaged ? 0 : rc, &err);
}

WAITS static int check_chunks(struct verifying *v, int64_t until, struct error *err)
{
    struct series *s = &v->series;
    struct slice from = pb_slice(s->of->record->check_from);
    int rc = 0;

    while (v->batch_at < s->listed_count &&
           slice_compare(slice_of(s->listed[v->batch_at].id, BUCKET_ID_BYTES), from) < 0)
        v->batch_at++;
    while (rc == 0 && v->batch_at < s->listed_count && env_now(s->env) < until) {
        size_t left = s->listed_count - v->batch_at;
        uint32_t count = left < BATCH ? (uint32_t)left : BATCH;

        rc = series_each(s, count, check_chunk, v, err);
        v->batch_at += count;
    }
    v->result->more = v->batch_at < s->listed_count;
    if (v->result->more)
        memcpy(v->result->next, s->listed[v->batch_at].id, BUCKET_ID_BYTES);
    return rc;
}

WAITS static int verify(struct verifying *v, struct error *err)
{
    int64_t began = env_now(v->series.env);
    int rc = series_list(&v->series, 0, err);

    if (rc || (rc = walk(v, err)) != 0)
        return rc;
    int64_t now = env_now(v->series.env);
    rc = check_chunks(v, now + STEP_S * NS_PER_S + (now - began) * STEP_SHARE, err);
    return rc == 0 && v->chunk_damaged ? walk(v, err) : rc;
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
