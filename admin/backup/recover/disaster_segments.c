/* admin/backup/recover/disaster_segments.c - makes Swift's large objects whole, once all buckets of their project are back.
 *
 * The container of the segments has come back from another moment than the manifest, or not at all. */
#include "admin/backup/recover/bucket_restore.h"
#include "admin/backup/recover/disaster_private.h"
#include "proxy/backup/bucket/segments.h"

enum { FINDINGS_MAX = 1000 /* Of one bucket. The last stands for all others. */ };

struct completing {
    struct returning *r;
    const Rs__ProtectedBucket *bucket;
    const char *name; /* PROJECT/BUCKET */
    struct container *container;
    uint32_t findings;
};

static int64_t step_deadline(const struct completing *c)
{
    return protection_deadline(c->r->cloud->services->protection);
}

WAITS static int report_object(struct completing *c, struct slice name, const char *outcome, const char *why)
{
    struct arena *arena = &c->r->arena;

    if (c->findings++ >= FINDINGS_MAX)
        return 0;
    if (name.size == 0 || c->findings == FINDINGS_MAX)
        return disaster_report(c->r, &(struct finding){"objects", c->r->id, c->name, "incomplete"}, why);
    const char *id = arena_printf(arena, "%s/%.*s", c->name, SLICE_ARG(name));
    if (id == NULL)
        return -ENOMEM;
    return disaster_report(
        c->r, &(struct finding){"object", protection_text(arena, slice_str(id)), "", outcome}, why);
}

WAITS static int report_incomplete(void *completing, struct slice name, const char *version, const char *why)
{
    (void)version;
    return report_object(completing, name, "incomplete", why);
}

/* --- Segments. --- */

WAITS static int open_home(const struct completing *c, const Rs__BucketSegments *saved, struct arena *arena,
                           struct container **ret, struct error *err)
{
    struct object_service *objects = c->r->cloud->services->objects;
    struct slice account = c->container->account, name = pb_slice(saved->name);
    int rc = container_open(objects, account, name, false, step_deadline(c), ret, err);

    if (rc != -ENOENT)
        return rc;
    const Rs__ContainerConfig *guards = RECORD_UNPACK(arena, rs__container_config, pb_slice(saved->guards));
    rc = guards ? segments_create_home(objects, c->container, name, guards, arena, err) : -ENOMEM;
    return rc ? rc : container_open(objects, account, name, true, step_deadline(c), ret, err);
}

/* A segment replaces only what was written before it. */
WAITS static int put_segment(void *ctx, const Rs__BucketSegments *saved, struct bucket_version *segment,
                             struct arena *arena, struct error *err)
{
    const struct completing *c = ctx;
    struct object_service *objects = c->r->cloud->services->objects;
    struct stored_version *v = &segment->stored;
    struct container *home = NULL;
    struct object live = {0};
    int rc = open_home(c, saved, arena, &home, err);

    if (rc)
        return rc;
    rc = object_read(objects, home, v->name, ROW_META, step_deadline(c), arena, &live, err);
    bool same = rc == 0 && bucket_segment_matches(live.meta, v->meta);
    uint64_t since_us =
        rc == 0 ? v->meta->modified_us : (uint64_t)protection_now_us(c->r->cloud->services->protection);
    if (rc == -ENOENT && live.meta &&
        live.meta->modified_us >= since_us) /* A delete marker, by a clock that was ahead. */
        since_us = live.meta->modified_us + 1;
    if (rc == 0 && !same && live.meta->modified_us >= since_us)
        rc = -EEXIST;
    if (!same && (rc == 0 || rc == -ENOENT)) {
        bucket_bind_encryption(v->meta, saved->container, saved->name, home);
        rc = stored_version_put(objects, home, v, since_us, segment->source, err);
        *c->r->bytes += rc == 0 ? v->size : 0;
        if (rc == -EEXIST) /* Another bucket's manifest may share the segment. The next pass compares. */
            rc = -EAGAIN;
    }
    if (rc == -E_STALE)
        container_forget(objects, home);
    container_unref(home);
    if (rc == -EEXIST)
        return error_set(err, -ENODATA, "a segment in '%.*s' was changed later; restore a copy, with --name",
                         SLICE_ARG(pb_slice(saved->name)));
    return rc;
}

/* --- Manifests whose backup holds no segments. --- */

/* Only the time of the segments' backup can tell that the prefix of a dynamic manifest has all of them. */
static bool has_all_listed(const struct completing *c, const Rs__ObjectMeta *meta, struct arena *arena)
{
    struct slice home, prefix;

    if (segments_parse_where(meta, arena, &home, &prefix) != 0 || slice_equal(home, c->container->name))
        return true;
    MIRROR_EACH_BY(r, &c->r->cloud->services->protection->mirror, PROTECTED_BUCKET, "project_id",
                   c->bucket->project_id) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);

        if (!b->absent && !b->gone_at && b->service == c->bucket->service &&
            slice_equal(pb_slice(b->name), home) && b->current_at >= (int64_t)meta->modified_us)
            return true;
    }
    return false;
}

WAITS static int check_whole(struct completing *c, const struct stored_version *v, struct arena *arena,
                             struct error *err)
{
    struct segment_search search = {.objects = c->r->cloud->services->objects,
                                    .kms = c->r->cloud->services->kms,
                                    .container = c->container};
    struct stored_version live;
    int rc = stored_version_read(search.objects, c->container,
                                 &(struct version_item){.name = v->name, .meta = v->meta}, step_deadline(c),
                                 arena, &live, err);

    if (rc) /* It has a finding already, or a client has replaced it. */
        return rc == -ENOENT ? 0 : rc;
    rc = live.meta->delete_marker ? 0 : segments_find(&search, &live, err);
    if (rc == 0 && !v->meta->manifest && !has_all_listed(c, v->meta, arena))
        return error_set(err, -ENODATA,
                         "the last backup of its segments is older than it, and may lack some");
    return rc == -ENOKEY ? 0 : rc; /* The bucket has a finding for its keys. */
}

/* --- The step. --- */

WAITS static int complete_version(void *ctx, struct bucket_version *version, struct arena *arena,
                                  struct error *err)
{
    struct completing *c = ctx;
    const Rs__BucketLargeObject *large = version->large;
    int rc = 0;

    if (large && large->lacks.len)
        return error_set(err, -ENODATA, "%.*s", SLICE_ARG(pb_slice(large->lacks)));
    if (bucket_version_has_segments(version))
        rc = bucket_version_each_segment(version, put_segment, c, err);
    else if (manifest_kind(version->stored.meta) != MANIFEST_NONE)
        rc = check_whole(c, &version->stored, arena, err);
    if (rc == 0 && large && large->stands_in)
        rc = report_object(c, version->stored.name, "older", BUCKET_STANDS_IN);
    return rc;
}

static bool may_have_manifests(void *ctx, const Rs__BucketChild *child)
{
    (void)ctx;
    return child->summary == NULL || child->summary->manifests;
}

int disaster_complete_large_objects(struct returning *r, const struct bucket_series *series, const char *name)
{
    const Rs__ProtectedBucket *b = series->record;
    struct completing c = {.r = r, .bucket = b, .name = name};
    const struct bucket_loader loader = {
        .lost = report_incomplete, .place = complete_version, .ctx = &c, .wants = may_have_manifests};
    int rc = container_open(series->objects, protection_account(&r->arena, b->project_id, b->service),
                            pb_slice(b->name), true, step_deadline(&c), &c.container, &r->err);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    rc = bucket_backup_load(series, b->snapshots[0], NULL, &loader, &r->err);
    container_unref(c.container);
    return rc;
}
