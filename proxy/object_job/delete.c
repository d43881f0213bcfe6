/* proxy/object_job/delete.c - the deletion of one version, with the segments that only it needs, and of a bucket. */
#include "proxy/object/version.h"
#include "proxy/object_job/private.h"
#include "proxy/s3/log_call.h"
#include "proxy/swift/archive.h"

static bool names_versions(const struct job_run *run)
{
    return run->job->version[0] || (run->job->action == JOB_ACTION(DELETE_BUCKET) &&
                                    run->bucket->config->versioning != VERSIONING_OFF);
}

bool job_destroys(const struct job_run *run, const struct version_item *item)
{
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
    if (archive_of(bucket).history)
        return job_refuse(step,
                          "This container archives what Swift deletes (X-History-Location), and a job would "
                          "not. Delete its files one by one, or remove that setting.");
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
    const struct object_condition unchanged = {.match_count = 1, .match = {pb_slice(segment->etag)}};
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
    const struct job_run *run = step->run;
    Rs__SegmentList *list = NULL;

    if (!item->meta->manifest || !job_destroys(run, item) || run->uses.in_doubt)
        return 0;
    assert(run->uses.known);
    int rc = segments_read(step, run->bucket, item, &list);
    if (rc > 0 || rc == -ENOENT || rc == -E_CORRUPT || rc == -E_UNAUTHORIZED)
        return 0; /* An object that cannot be read can still be deleted. */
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

int job_check_deletion(struct job_step *step, const struct version_item *item)
{
    int rc = check_version(step, item);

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
        rc = container_delete(c->os, bucket->account, bucket->name, s3_deadline(c), &c->err);
    if (rc == 0)
        s3_log_bucket_deleted(c, bucket);
    return rc == -ENOENT ? 0 : rc;
}
