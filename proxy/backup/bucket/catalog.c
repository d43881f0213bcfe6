/* proxy/backup/bucket/catalog.c - see catalog.h. The catalog is sealed like the series of a container with the ID 0. */
#include "proxy/backup/bucket/catalog.h"

#include "base/hex.h"
#include "base/log.h"
#include "control/recovery_key.h"
#include "proxy/backup/bucket/series.h"

#define CATALOG_PREFIX "bucket-catalog/"
_Static_assert(sizeof CATALOG_PREFIX <= sizeof SERIES_PREFIX, "its keys fit SERIES_KEY_MAX");

struct open_catalog {
    struct series series;
    struct bucket_series of;
    Rs__ProtectedBucket record;
    uint8_t container[SHARD_ID_BYTES], key[BUCKET_KEY_BYTES];
    char id[BUCKET_SERIES_TEXT_MAX];
    struct arena arena;
};

/* Close it also after a failure. */
WAITS static int open_catalog(const struct bucket_catalog *catalog, struct open_catalog *c, struct error *err)
{
    struct recovery_sealer sealer;

    *c = (struct open_catalog){.record = RS__PROTECTED_BUCKET__INIT};
    arena_init(&c->arena, SERIES_ARENA);
    int rc = recovery_sealer_load(catalog->control, &sealer);
    if (rc)
        return error_set(err, rc, "the recovery key cannot be read: %s", error_text(rc));
    bucket_series_derive(&sealer, c->container, catalog->target, 0, c->key, c->id);
    explicit_bzero(&sealer, sizeof sealer);
    c->record.id = c->id;
    c->record.target = (char *)catalog->target;
    c->record.key = pb_data(slice_of(c->key, sizeof c->key));
    c->record.container = pb_data(slice_of(c->container, sizeof c->container));
    c->of = (struct bucket_series){.targets = catalog->targets, .record = &c->record, .lock = catalog->lock};
    rc = series_open(&c->series, &c->of, err);
    c->series.folder = CATALOG_PREFIX;
    return rc;
}

static int close_catalog(struct open_catalog *c, int rc)
{
    series_close(&c->series);
    arena_done(&c->arena);
    explicit_bzero(c->key, sizeof c->key);
    return rc;
}

int bucket_catalog_put(const struct bucket_catalog *catalog, const Rs__ProtectedBucket *record,
                       struct error *err)
{
    uint8_t id[BUCKET_ID_BYTES];
    struct open_catalog c;

    if (!hex_decode_lower(id, sizeof id, slice_str(record->id)))
        return error_set(err, -E_CORRUPT, "the record of the bucket's backups is damaged");
    int rc = open_catalog(catalog, &c, err);
    struct slice packed = record_pack(&c.arena, &record->base);
    if (rc == 0)
        rc = packed.data ? series_put(&c.series, id, packed, err) : error_set(err, -ENOMEM, "out of memory");
    return close_catalog(&c, rc);
}

int bucket_catalog_delete(const struct bucket_catalog *catalog, const char *series, struct error *err)
{
    uint8_t id[BUCKET_ID_BYTES];
    struct open_catalog c;

    if (!hex_decode_lower(id, sizeof id, slice_str(series)))
        return 0;
    int rc = open_catalog(catalog, &c, err);
    return close_catalog(&c, rc ? rc : series_delete(&c.series, id, err));
}

struct catalog_walk {
    struct open_catalog catalog;
    bucket_catalog_wants wants; /* NULL: all. */
    bucket_catalog_visit visit;
    void *ctx;
};

WAITS static int visit_copy(void *ctx, const uint8_t id[BUCKET_ID_BYTES], const struct target_entry *entry,
                            struct error *err)
{
    struct catalog_walk *w = ctx;
    const Rs__ProtectedBucket *record = NULL;
    char series[BUCKET_SERIES_TEXT_MAX];

    (void)entry;
    hex_encode(series, id, BUCKET_ID_BYTES);
    if (w->wants && !w->wants(w->ctx, series))
        return 0;
    arena_reset(&w->catalog.arena);
    int rc = series_get_record(&w->catalog.series, pb_data(slice_of(id, BUCKET_ID_BYTES)),
                               &rs__protected_bucket__descriptor, &w->catalog.arena, &record, err);
    if (rc != -E_CORRUPT)
        return rc ? rc : w->visit(w->ctx, record);
    log_warn("protection.failed", "at=catalog error=%s", error_name(rc));
    return 0;
}

int bucket_catalog_each(const struct bucket_catalog *catalog, bucket_catalog_wants wants,
                        bucket_catalog_visit visit, void *ctx, struct error *err)
{
    struct catalog_walk w = {.wants = wants, .visit = visit, .ctx = ctx};
    int rc = open_catalog(catalog, &w.catalog, err);

    w.catalog.series.rereads = true;
    struct id_range range = {0, ID_RANGE_END};
    if (rc == 0) /* The catalog has no snapshots, so it is one listing, and the visits take turns. */
        rc = series_list_some(&w.catalog.series, &range, visit_copy, &w, err);
    assert(rc || range.from == range.to);
    return close_catalog(&w.catalog, rc);
}

int bucket_catalog_get(const struct bucket_catalog *catalog, const char *series, bucket_catalog_visit visit,
                       void *ctx, struct error *err)
{
    struct catalog_walk w = {.visit = visit, .ctx = ctx};
    uint8_t id[BUCKET_ID_BYTES];

    if (!hex_decode_lower(id, sizeof id, slice_str(series)))
        return 0;
    int rc = open_catalog(catalog, &w.catalog, err);
    w.catalog.series.rereads = true;
    if (rc == 0)
        rc = series_find(&w.catalog.series, id, &(uint64_t){0}, err);
    if (rc == -ENOENT) /* A new series has none. */
        return close_catalog(&w.catalog, 0);
    return close_catalog(&w.catalog, rc ? rc : visit_copy(&w, id, NULL, err));
}
