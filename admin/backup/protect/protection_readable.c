/* admin/backup/protect/protection_readable.c - whether a restore could make each object of a snapshot readable.
 *
 * Intact bytes are not enough: an object also needs its key, and a large object its segments. */
#include "admin/backup/protect/protection_segments.h"
#include "proxy/backup/bucket/segments.h"
#include "proxy/kms/objects.h"

enum { NAME_SHOWN = 80 };

struct audit {
    struct protection *pr;
    struct bucket_source source;
    json_t *good, *visited; /* Keys: the pages and nodes of readable snapshots; those of this one. */
    struct error cause;
};

/* As much of a container as the contexts of keys need. */
static struct container name_container(ProtobufCBinaryData name, ProtobufCBinaryData id)
{
    struct container container = {.name = pb_slice(name)};

    if (id.len == SHARD_ID_BYTES)
        memcpy(container.shard.id, id.data, SHARD_ID_BYTES);
    return container;
}

/* --- Keys. --- */

WAITS static int check_key(const struct audit *a, const struct container *container,
                           const struct stored_version *v, struct arena *arena, struct error *err)
{
    struct kms *kms = a->pr->cloud->services->kms;
    const Rs__Encryption *e = v->meta->encryption;
    const struct crypt_key *key = NULL;
    struct kms_restore_plan plan;

    if (e == NULL || e->kind != ENCRYPTION_KMS)
        return 0;
    int rc = kms_object_plan_restore(kms, a->source.series.record->project_id, container, v->name, e, arena,
                                     &plan, err);
    if (rc == 0 && (rc = kms_restored_object_key(kms, container, v->name, e, arena, &key, err)) == 0)
        crypt_wipe((struct crypt_key *)key);
    return rc > 0 || rc == -E_CORRUPT ? -ENODATA : rc;
}

WAITS static int check_held_key(void *audit, const Rs__BucketSegments *home, struct bucket_version *segment,
                                struct arena *arena, struct error *err)
{
    const struct container container = name_container(home->name, home->container);

    return check_key(audit, &container, &segment->stored, arena, err);
}

/* --- Segments that the snapshot does not hold. --- */

struct search {
    const struct audit *audit;
    uint32_t depth;
    struct slice container, prefix;
    json_t *wanted; /* Of a static manifest: the ETags that are still lacking, by name. */
    const struct bucket_source *source;
    uint64_t found, failed;
};

WAITS static int check_static(const struct audit *a, const struct container *container, uint32_t depth,
                              struct bucket_version *manifest, struct arena *arena, struct error *err);

static bool may_have_prefix(void *ctx, const Rs__BucketChild *child)
{
    return child->last.len == 0 || slice_compare(pb_slice(child->last), ((struct search *)ctx)->prefix) >= 0;
}

WAITS static int match_segment(void *ctx, struct bucket_version *segment, struct arena *arena,
                               struct error *err)
{
    struct search *s = ctx;
    const struct stored_version *v = &segment->stored;
    const struct container home =
        name_container(s->source->series.record->name, s->source->series.record->container);
    const json_t *wanted = json_object_getn(s->wanted, (const char *)v->name.data, v->name.size);
    struct slice etag;
    char hex[33];

    if (v->meta->delete_marker)
        return 0;
    object_etag(v->meta, hex, &etag);
    bool matches = wanted && (slice_equal(etag, json_slice(wanted)) || symlink_of(v->meta).target.size);
    if (s->wanted ? !matches : !segment->newest)
        return 0;
    int rc = check_key(s->audit, &home, v, arena, err);
    if (rc == 0 && v->meta->manifest && !bucket_version_has_segments(segment))
        rc = check_static(s->audit, &home, s->depth + 1, segment, arena, err);
    if (rc == 0)
        json_object_deln(s->wanted, (const char *)v->name.data, v->name.size);
    s->found += rc == 0;
    return rc;
}

WAITS static int count_loss(void *ctx, struct slice name, const char *version, const char *why)
{
    (void)name, (void)version, (void)why;
    ((struct search *)ctx)->failed++;
    return 0;
}

static bool lacks_segments(const struct search *s)
{
    return s->wanted ? json_object_size(s->wanted) > 0 : s->found + s->failed == 0;
}

WAITS static int search_backups(struct search *s, int64_t listed_us, struct arena *arena, struct error *err)
{
    const struct bucket_loader loader = {.lost = count_loss,
                                         .place = match_segment,
                                         .ctx = s,
                                         .selection.prefix = s->prefix,
                                         .expects_damage = true,
                                         .wants = may_have_prefix};
    struct bucket_source sources[SEGMENT_SOURCES];
    int rc = protection_find_segment_sources(s->audit->pr, &s->audit->source, s->container, listed_us, arena,
                                             sources);

    for (int i = 0; rc == 0 && i < SEGMENT_SOURCES && sources[i].snapshot && lacks_segments(s); i++) {
        s->source = &sources[i];
        rc = bucket_backup_load(&sources[i].series, sources[i].snapshot, NULL, &loader, err);
        s->failed += rc == -E_CORRUPT;
        rc = rc == -E_CORRUPT ? 0 : rc;
    }
    s->source = NULL;
    if (rc == 0 && (lacks_segments(s) || (!s->wanted && s->failed)))
        return error_set(err, -ENODATA, "a segment in '%.*s' has no backup that can be read",
                         SLICE_ARG(s->container));
    return rc;
}

static int check_static(const struct audit *a, const struct container *container, uint32_t depth,
                        struct bucket_version *manifest, struct arena *arena, struct error *err)
{
    const struct services *services = a->pr->cloud->services;
    Rs__SegmentList *list = NULL;
    struct object object;
    struct slice bytes;

    if (depth > MANIFEST_DEPTH_MAX)
        return error_set(err, -ENODATA, "its manifests are nested too deeply");
    int rc = segments_read_all(manifest->source, manifest->stored.size, arena, &bytes, err);
    if (rc == 0)
        rc = segments_read_list(services->objects, services->kms, container, &manifest->stored, bytes, arena,
                                &object, &list, err);
    for (size_t at = 0; rc == 0 && at < list->n_segments;) {
        struct search s = {a, depth, .wanted = json_object()};

        rc = segments_take_run(list, &at, &s.container, &s.prefix, s.wanted);
        if (rc == 0 && lacks_segments(&s))
            rc = search_backups(&s, 0, arena, err);
        json_decref(s.wanted);
    }
    return rc == -ENOKEY ? error_set(err, -ENODATA, "its manifest cannot be decrypted") : rc;
}

WAITS static int check_dynamic(const struct audit *a, const Rs__ObjectMeta *meta, struct arena *arena,
                               struct error *err)
{
    struct search s = {.audit = a};
    int rc = segments_parse_where(meta, arena, &s.container, &s.prefix);

    if (rc)
        return rc == -E_SYNTAX ? 0 : rc;
    return search_backups(&s, (int64_t)meta->modified_us, arena, err);
}

/* --- Snapshots. --- */

WAITS static int check_version(void *ctx, struct bucket_version *version, struct arena *arena,
                               struct error *err)
{
    struct audit *a = ctx;
    const struct container own =
        name_container(a->source.series.record->name, a->source.series.record->container);
    const Rs__ObjectMeta *meta = version->stored.meta;
    int rc = check_key(a, &own, &version->stored, arena, err);

    if (rc || manifest_kind(meta) == MANIFEST_NONE)
        return rc;
    if (version->large && version->large->lacks.len)
        return error_set(err, -ENODATA, "%.*s", SLICE_ARG(pb_slice(version->large->lacks)));
    if (bucket_version_has_segments(version))
        return bucket_version_each_segment(version, check_held_key, a, err);
    return meta->manifest ? check_static(a, &own, 0, version, arena, err)
                          : check_dynamic(a, meta, arena, err);
}

/* The first cause ends the load. A lost page is damage, which the verification has marked. */
WAITS static int keep_first_cause(void *ctx, struct slice name, const char *version, const char *why)
{
    struct audit *a = ctx;
    bool has_version = strcmp(version, "null") != 0;

    if (name.size == 0)
        return 0;
    if (a->cause.code == 0)
        error_set(&a->cause, -ENODATA, "%.*s%s%s: %s", (int)(name.size < NAME_SHOWN ? name.size : NAME_SHOWN),
                  (const char *)name.data, has_version ? ", version " : "", has_version ? version : "", why);
    return -ENODATA;
}

static bool has_needs(const Rs__BucketSummary *summary)
{
    return summary == NULL || summary->key_bits || summary->manifests;
}

/* Snapshots share most pages, so each is read once. */
static bool needs_check(void *ctx, const Rs__BucketChild *child)
{
    const struct audit *a = ctx;
    const char *id = (const char *)child->id.data;

    if (!has_needs(child->summary) || json_object_getn(a->good, id, child->id.len))
        return false;
    json_object_setn_new_nocheck(a->visited, id, child->id.len, json_null());
    return true;
}

int protection_find_unreadable(struct protection *pr, const Rs__ProtectedBucket *b, struct arena *arena,
                               const char ***ret_causes, struct error *err)
{
    struct audit a = {.pr = pr,
                      .source.series = {pr->cloud->services->objects, pr->cloud->services->targets, b, NULL},
                      .good = json_object(),
                      .visited = json_object()};
    const struct bucket_loader loader = {.lost = keep_first_cause,
                                         .place = check_version,
                                         .ctx = &a,
                                         .expects_damage = true,
                                         .wants = needs_check};
    const char **causes = arena_array(arena, const char *, b->n_snapshots);
    int rc = causes && a.good && a.visited ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < b->n_snapshots; i++) {
        a.source.snapshot = b->snapshots[i];
        a.cause = (struct error){0};
        if (has_needs(b->snapshots[i]->summary))
            rc = bucket_backup_load(&a.source.series, b->snapshots[i], NULL, &loader, err);
        if (rc == 0)
            json_object_update(a.good, a.visited);
        json_object_clear(a.visited);
        causes[i] = protection_text(arena, slice_str(a.cause.text));
        rc = a.cause.code || rc == -E_CORRUPT ? 0 : rc;
    }
    json_decref(a.good);
    json_decref(a.visited);
    *ret_causes = rc ? NULL : causes;
    return rc;
}
