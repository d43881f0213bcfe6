/* proxy/bucket_backup/upkeep.c - finds what snapshots need, to lock that or to delete the rest. */
#include "proxy/aws/xml.h"
#include "proxy/bucket_backup/series.h"
#include "proxy/target/keep_until.h"
#include "proxy/target/lock.h"

#define DAY_US (UINT64_C(86400) * 1000000)

/* --- What is needed. --- */

/* True if it was marked before. */
static bool mark(struct series *s, const uint8_t *id)
{
    struct listed *listed = series_find(s, id);
    bool before = listed && listed->needed;

    if (listed)
        listed->needed = true;
    return before;
}

WAITS static int mark_page(struct series *s, ProtobufCBinaryData id, struct arena *arena, struct error *err)
{
    const Rs__BucketPage *page = NULL;
    uint8_t chunk[BUCKET_ID_BYTES];

    if (id.len == BUCKET_ID_BYTES && mark(s, id.data))
        return 0;
    int rc = series_get_record(s, id, &rs__bucket_page__descriptor, arena, &page, err);
    for (size_t i = 0; rc == 0 && i < page->n_versions; i++) {
        for (uint64_t n = 0; n < series_chunks(page->versions[i]); n++) {
            series_chunk_id(s, page->versions[i], n, chunk);
            mark(s, chunk);
        }
    }
    return rc;
}

WAITS static int mark_snapshot(struct series *s, const Rs__BucketSnapshotRef *ref, struct error *err)
{
    const Rs__BucketSnapshot *snapshot = NULL;
    struct arena whole, page;

    arena_init(&whole, SERIES_ARENA);
    arena_init(&page, SERIES_ARENA);
    int rc = series_get_record(s, ref->id, &rs__bucket_snapshot__descriptor, &whole, &snapshot, err);
    if (rc == 0)
        mark(s, ref->id.data);
    for (size_t i = 0; rc == 0 && i < snapshot->n_pages; i++) {
        arena_reset(&page);
        rc = mark_page(s, snapshot->pages[i], &page, err);
    }
    arena_done(&page);
    arena_done(&whole);
    return rc;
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

WAITS static void delete_unneeded(void *arg, uint32_t at)
{
    struct series *s = arg;
    struct target_client *client = NULL;
    struct error err = {0};
    char key[SERIES_KEY_MAX];

    if (s->rc || s->listed[at].needed || !s->listed[at].old)
        return;
    series_key(s, s->listed[at].id, key);
    int rc = series_take(s, &client, &err);
    if (rc == 0)
        rc = target_delete(client, key, &err);
    series_give(s, client);
    series_note(s, rc, &err);
}

int bucket_backup_sweep(const struct bucket_series *series, uint64_t before_us, struct error *err)
{
    struct series s;
    int rc = series_open(&s, series, err);

    if (rc == 0)
        rc = series_list(&s, before_us, err);
    for (size_t i = 0; rc == 0 && i < series->record->n_snapshots; i++)
        rc = mark_snapshot(&s, series->record->snapshots[i], err);
    if (rc == 0)
        rc = series_each(&s, (uint32_t)s.listed_count, delete_unneeded, &s, err);
    series_close(&s);
    return rc;
}

/* --- Locking. --- */

struct locking {
    struct series series;
    struct retention wanted;
};

WAITS static void lock_needed(void *arg, uint32_t at)
{
    struct locking *l = arg;
    const struct listed *listed = &l->series.listed[at];
    struct error err = {0};
    struct arena arena;
    char key[SERIES_KEY_MAX];

    if (l->series.rc || !listed->needed || listed->old)
        return;
    series_key(&l->series, listed->id, key);
    arena_init(&arena, XML_ARENA_BYTES);
    series_note(&l->series, target_retention_extend(l->series.pool, slice_str(key), l->wanted, &arena, &err),
                &err);
    arena_done(&arena);
}

/* The lock has to last until the next day's call. While the slack of an earlier call covers that, only the objects
 * that were written since then need a look. */
WAITS static int lock_series(struct locking *l, uint64_t *io_until_us, struct error *err)
{
    const Rs__ProtectedBucket *record = l->series.of->record;
    int rc = target_retention_needed(l->series.pool, &l->wanted, err);

    if (rc || l->wanted.until_us == 0) {
        *io_until_us = 0;
        return rc;
    }
    bool covered = *io_until_us >= l->wanted.until_us && (uint64_t)record->locked_at > DAY_US;
    l->wanted.until_us = covered ? *io_until_us : target_retention_slack(l->series.pool, l->wanted);
    rc = series_list(&l->series, covered ? (uint64_t)record->locked_at - DAY_US : 0, err);
    if (rc == 0)
        rc = mark_snapshot(&l->series, record->snapshots[0], err);
    if (rc == 0)
        rc = series_each(&l->series, (uint32_t)l->series.listed_count, lock_needed, l, err);
    *io_until_us = rc ? 0 : l->wanted.until_us;
    return rc;
}

int bucket_backup_lock(const struct bucket_series *series, uint64_t *io_until_us, struct error *err)
{
    struct locking l = {0};

    assert(series->record->n_snapshots > 0 && series->record->snapshots[0]->id.len == BUCKET_ID_BYTES);
    int rc = series_open(&l.series, series, err);
    if (rc == 0)
        rc = lock_series(&l, io_until_us, err);
    series_close(&l.series);
    return rc;
}
