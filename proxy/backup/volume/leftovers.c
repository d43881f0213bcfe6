/* proxy/backup/volume/leftovers.c - deletes what no backup will ever delete at a target.
 *
 * A deletion frees what its listing shows. After the last backup of a series, nothing else would free the rest. */
#include "proxy/aws/xml.h"
#include "proxy/backup/volume/private.h"
#include "proxy/backup/target/upload.h"

enum { IN_USE = 1 };

struct sweep {
    struct target_client *client;
    bool (*in_use)(void *ctx, struct slice series);
    void *ctx;
    uint64_t restore, before_us;
    struct arena arena;
    char asked[sizeof SEALED_MANIFESTS + 2 * (size_t)UUID_TEXT_MAX]; /* The last manifest found missing. */
};

static int stop_at_any(void *ctx, const struct target_entry *entry, struct error *err)
{
    (void)ctx, (void)entry, (void)err;
    return IN_USE;
}

/* IN_USE unless the object is old, and the target says that its backup has no manifest. */
WAITS static int check_abandoned(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct sweep *s = ctx;
    struct target_answer answer;
    char manifest[sizeof s->asked];
    uint64_t size;

    if (entry->modified_us >= s->before_us || !slice_starts(slice_str(entry->key), SLICE(SEALED_DATA)))
        return IN_USE;
    struct slice rest = name_after(slice_str(entry->key), SEALED_DATA);
    struct slice series = slice_cut(&rest, '/'), id = slice_cut(&rest, '/');
    if (!uuid_parse(series, NULL) || !uuid_parse(id, NULL) || s->in_use(s->ctx, series))
        return IN_USE;
    snprintf(manifest, sizeof manifest, SEALED_MANIFESTS "%.*s/%.*s", SLICE_ARG(series), SLICE_ARG(id));
    if (strcmp(manifest, s->asked) == 0)
        return 0;
    arena_reset(&s->arena);
    int rc = target_head(s->client, manifest, &s->arena, &answer, &size, err);
    if (rc != -ENOENT)
        return rc ? rc : IN_USE;
    memcpy(s->asked, manifest, sizeof manifest);
    return 0;
}

WAITS static int delete_abandoned(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct sweep *s = ctx;
    int rc = check_abandoned(s, entry, err);

    return rc ? rc : target_delete(s->client, entry->key, err);
}

WAITS static int sweep_series(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct sweep *s = ctx;
    char manifests[sizeof s->asked];

    if (!entry->is_prefix || !slice_starts(slice_str(entry->key), SLICE(SEALED_DATA)))
        return 0;
    struct slice rest = name_after(slice_str(entry->key), SEALED_DATA), series = slice_cut(&rest, '/');
    if (!uuid_parse(series, NULL) || s->in_use(s->ctx, series))
        return 0;
    snprintf(manifests, sizeof manifests, SEALED_MANIFESTS "%.*s/", SLICE_ARG(series));
    int rc = target_list(s->client, manifests, false, stop_at_any, NULL, err);
    if (rc == 0)
        rc = target_list(s->client, entry->key, false, check_abandoned, s, err);
    if (rc == 0)
        rc = target_list(s->client, entry->key, false, delete_abandoned, s, err);
    return rc == IN_USE ? 0 : rc;
}

WAITS static int delete_old_probe(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct sweep *s = ctx;
    uint64_t restore;
    bool old = slice_starts(slice_str(entry->key), SLICE(RESTORE_PROBES)) &&
               slice_u64(name_after(slice_str(entry->key), RESTORE_PROBES), &restore) &&
               restore != s->restore;

    return old ? target_delete(s->client, entry->key, err) : 0;
}

/* The probe is written once in an epoch. A listing that has it also has all that was written before. */
WAITS static int find_probe(struct target_client *client, const char *name, struct error *err)
{
    int rc = target_list(client, name, false, stop_at_any, NULL, err);

    if (rc == 0 && (rc = target_confirm(client, name, 1, err)) == -E_UNAVAILABLE)
        rc = target_put(client, name, SLICE("\n"), err);
    if (rc == 0)
        rc = target_list(client, name, false, stop_at_any, NULL, err);
    if (rc == 0)
        return error_set(err, -ENOENT, "the target's listing lags");
    return rc == IN_USE ? 0 : rc;
}

int listing_check(const struct backups *b, uint64_t restore, struct error *err)
{
    char name[sizeof RESTORE_PROBES "18446744073709551615"];
    struct target_client *client = NULL;
    int rc = target_pool_take(b->target, &client, err);

    snprintf(name, sizeof name, RESTORE_PROBES "%020llu", (unsigned long long)restore);
    return rc ? rc : target_pool_give(b->target, client, find_probe(client, name, err), err);
}

int backup_sweep_leftovers(const struct backups *b, const struct backup_records *records, uint64_t before_us,
                           struct error *err)
{
    struct sweep s = {
        .in_use = records->keeps, .ctx = records->ctx, .restore = records->restore, .before_us = before_us};
    int rc = records->restore ? listing_check(b, records->restore, err) : 0;

    if (rc == 0)
        rc = target_pool_take(b->target, &s.client, err);
    if (rc)
        return rc;
    arena_init(&s.arena, XML_ARENA_BYTES);
    rc = target_list(s.client, SEALED_DATA, true, sweep_series, &s, err);
    if (rc == 0)
        rc = target_list(s.client, RESTORE_PROBES, false, delete_old_probe, &s, err);
    if (rc == 0)
        target_abort_old_uploads(s.client, SEALED_DATA, s.before_us);
    arena_done(&s.arena);
    return target_pool_give(b->target, s.client, rc, err);
}
