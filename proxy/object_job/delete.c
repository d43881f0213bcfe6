/* proxy/object_job/delete.c - the deletion of one version, with the segments that only it needs, and of a bucket. */
#include "proxy/aws/bucket_access.h"
#include "proxy/object/rename.h"
#include "proxy/object/version.h"
#include "proxy/object_job/private.h"
#include "proxy/s3/log_call.h"
#include "proxy/swift/archive.h"

enum { ARCHIVE_NAME_EXTRA = 20 }; /* The length before a name, and "/TIMESTAMP" after it. */

static bool names_versions(const struct job_run *run)
{
    return run->job->version[0] || (run->job->action == JOB_ACTION(DELETE_BUCKET) &&
                                    run->bucket->config->versioning != VERSIONING_OFF);
}

/* X-History-Location: the archive keeps what is deleted. */
static bool archives(const struct job_run *run)
{
    return !job_renames(run->job) && archive_of(run->bucket).history;
}

bool job_destroys(const struct job_run *run, const struct version_item *item)
{
    if (archives(run))
        return false;
    return names_versions(run) ||
           (run->bucket->config->versioning != VERSIONING_ENABLED && meta_is_null(item->meta));
}

int job_check_bucket(struct job_step *step)
{
    const struct job_run *run = step->run;
    const struct container *bucket = run->bucket;
    int rc = 0;

    if (!job_has_one_object(run->job)) {
        step->query = (struct http_query){SLICE("prefix"), slice_str(run->job->name)};
        step->rq.query_count = 1;
        rc = job_authorize(step, bucket, names_versions(run) ? S3_DO_LIST_BUCKET_VERSIONS : S3_DO_LIST_BUCKET,
                           SLICE_NONE, NULL);
        step->rq.query_count = 0;
    }
    if (rc || job_renames(run->job))
        return rc;
    if (run->job->action != JOB_ACTION(DELETE_BUCKET))
        return 0;
    if (guard_has_imposed_quota(bucket->config) &&
        !identity_may(step->call.s3->identity, &run->who, "object_store:reseller"))
        return job_refuse(step, GUARD_QUOTA_KEEPS_BUCKET);
    return job_authorize(step, bucket, S3_DO_DELETE_BUCKET, SLICE_NONE, NULL);
}

/* --- Segments. --- */

WAITS static int delete_segment(struct job_step *step, const Rs__Segment *segment, bool only_check)
{
    struct s3_call *c = &step->call;
    struct slice name = pb_slice(segment->object);
    const struct object_condition unchanged = {
        .match_count = 1, .match = {pb_slice(segment->etag)}, .older_than_us = step->run->job->newest_us + 1};
    struct container *holder = NULL;
    struct object_deleted deleted;
    int rc = container_open(c->os, step->run->bucket->account, pb_slice(segment->container), false,
                            s3_deadline(c), &holder, &c->err);

    if (rc == 0)
        rc = job_authorize(step, holder, S3_DO_DELETE_OBJECT, name, NULL);
    if (rc == 0 && !only_check)
        rc = object_delete_version(c->os, holder, name, &(struct object_deletion){.condition = &unchanged},
                                   s3_deadline(c), c->arena, &deleted, &c->err);
    if (rc == -E_STALE && holder)
        container_forget(c->os, holder);
    container_unref(holder);
    return rc == -ENOENT || rc == -E_CONDITION ? 0 : rc;
}

/* Segments go before their manifest, which a resumed job needs to find them. */
WAITS static int delete_segments(struct job_step *step, const struct version_item *item, bool only_check)
{
    struct job_run *run = step->run;
    Rs__SegmentList *list = NULL;

    if (!item->meta->manifest || !job_destroys(run, item))
        return 0;
    assert(run->uses.known);
    int rc = segments_read(step, run->bucket, item, true, &list);
    if (rc == -ENOENT)
        return 0;
    if (rc > 0 || rc == -E_CORRUPT || rc == -E_UNAUTHORIZED || run->uses.in_doubt) {
        run->keeps_segments = true; /* An object that cannot be read can still be deleted. */
        return 0;
    }
    for (size_t i = 0; rc == 0 && i < list->n_segments; i++) {
        const Rs__Segment *segment = list->segments[i];
        struct slice holder = pb_slice(segment->container);

        /* The walk deletes what is in a bucket that goes. A marker from here would be left behind. */
        if (run->job->action == JOB_ACTION(DELETE_BUCKET) && slice_equal(holder, run->bucket->name))
            continue;
        if (!segment->data.len && !segment->manifest &&
            !segment_user(&run->uses, holder, pb_slice(segment->object)))
            rc = delete_segment(step, segment, only_check);
    }
    return rc;
}

/* --- Versions. --- */

static int check_version(struct job_step *step, const struct version_item *item)
{
    const struct job_run *run = step->run;
    char version[VERSION_TEXT_MAX + 1];
    int rc =
        run->job->version[0] ? 0 : job_authorize(step, run->bucket, S3_DO_DELETE_OBJECT, item->name, NULL);

    if (rc == 0 && names_versions(run)) {
        step->query = (struct http_query){SLICE("versionId"), version_text(item->meta, version)};
        step->rq.query_count = 1;
        rc = job_authorize(step, run->bucket, S3_DO_DELETE_OBJECT_VERSION, item->name, NULL);
        step->rq.query_count = 0;
    }
    if (rc == 0 && job_destroys(run, item))
        rc = job_check_unlocked(step, item->name, item->meta);
    return rc ? rc : segment_check_unused(step, item);
}

int job_check_unlocked(struct job_step *step, struct slice name, const Rs__ObjectMeta *meta)
{
    if (lock_check_delete(step->call.os, meta, false, NULL) == 0)
        return 0;
    return job_refuse(step, "Object Lock %s \"%.*s\".", meta->legal_hold ? "has a legal hold on" : "retains",
                      SLICE_ARG(name));
}

static int check_archivable(struct job_step *step, const struct version_item *item)
{
    const Rs__Encryption *encryption = item->meta->encryption;

    if (encryption && encryption->kind != ENCRYPTION_S3)
        return job_refuse(
            step, "\"%.*s\" is under SSE-KMS or SSE-C, so a job cannot archive it (X-History-Location).",
            SLICE_ARG(item->name));
    if (item->name.size + ARCHIVE_NAME_EXTRA > OBJECT_NAME_MAX)
        return job_refuse(step, "The name \"%.*s\" is too long for the archive container.",
                          SLICE_ARG(item->name));
    step->run->bytes += object_size_of(item->meta, item->stored);
    return 0;
}

int job_check_archive(struct job_step *step)
{
    struct s3_call *c = &step->call;
    const struct job_run *run = step->run;
    struct slice name = archive_of(run->bucket).container;
    struct container *archive = NULL;

    if (!archives(run) || run->job->total == 0)
        return 0;
    int rc = container_open(c->os, run->bucket->account, name, true, s3_deadline(c), &archive, &c->err);
    if (rc == 0)
        rc = container_check_room(c->os, archive, run->bytes, s3_deadline(c), &c->err);
    container_unref(archive);
    if (rc != -ENOENT && rc != -EDQUOT)
        return rc;
    return job_refuse(step, "The archive container \"%.*s\" (X-History-Location) %s.", SLICE_ARG(name),
                      rc == -ENOENT ? "does not exist" : "has no room in its quota");
}

int job_check_deletion(struct job_step *step, const struct version_item *item)
{
    int rc = check_version(step, item);

    if (rc == 0 && archives(step->run))
        rc = check_archivable(step, item);
    return rc ? rc : delete_segments(step, item, true);
}

int job_delete_version(struct job_step *step, const struct version_item *item)
{
    struct s3_call *c = &step->call;
    const struct object_condition unchanged = {.older_than_us = item->meta->modified_us + 1};
    struct object_deletion deletion = {.condition = &unchanged};
    struct object_deleted deleted;
    char version[VERSION_TEXT_MAX + 1];
    int rc = check_version(step, item);

    if (rc == 0)
        rc = delete_segments(step, item, false);
    if (rc == 0)
        rc = s3_archive_current(c, step->run->bucket, item->name, &unchanged, true);
    if (rc == 0 && names_versions(step->run))
        rc = version_parse(version_text(item->meta, version), &deletion.version);
    if (rc == 0)
        rc = object_delete_version(c->os, step->run->bucket, item->name, &deletion, s3_deadline(c), c->arena,
                                   &deleted, &c->err);
    if (rc == -EPERM)
        return job_refuse(step, "Object Lock retains \"%.*s\".", SLICE_ARG(item->name));
    return rc == -ENOENT || rc == -E_CONDITION ? 0 : rc;
}

int job_delete_bucket(struct job_step *step)
{
    struct s3_call *c = &step->call;
    const struct container *bucket = step->run->bucket;
    int rc = job_check_bucket(step);

    s3_log_bucket(c, bucket);
    if (rc == 0)
        rc = bucket_delete(c->s3->identity, c->os, bucket, s3_deadline(c), &c->err);
    if (rc == 0)
        s3_log_bucket_deleted(c, bucket);
    return rc == -ENOENT ? 0 : rc;
}
