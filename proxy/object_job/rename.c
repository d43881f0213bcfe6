/* proxy/object_job/rename.c - the rename of one object: a copy, then the deletion of the original.
 *
 * The check found the new name free. So an object there with the same bytes is the copy of an earlier attempt. */
#include "proxy/object/rename.h"
#include "proxy/kms/objects.h"
#include "proxy/object/manifest.h"
#include "proxy/object_job/private.h"
#include "proxy/s3/access.h"

#define SSE "x-amz-server-side-encryption"

struct renaming {
    struct job_step *step;
    struct object source, taken; /* 'taken.meta' is NULL if the new name is free. */
    struct object_rename copy;
};

static bool is_renamed(const struct job_run *run, struct slice bucket, struct slice name)
{
    struct slice from = slice_str(run->job->name);

    return slice_equal(bucket, run->bucket->name) &&
           (job_has_one_object(run->job) ? slice_equal(name, from) : slice_starts(name, from));
}

static int name_copy(struct renaming *r)
{
    const struct job_run *run = r->step->run;
    struct slice rest = slice_from(r->copy.from, strlen(run->job->name));

    r->copy.to = slice_str(arena_printf(r->step->call.arena, "%s%.*s", run->job->to, SLICE_ARG(rest)));
    if (r->copy.to.data == NULL)
        return -ENOMEM;
    if (r->copy.to.size > OBJECT_NAME_MAX)
        return job_refuse(r->step, "A new name would have more than %d bytes: that of \"%.*s\".",
                          OBJECT_NAME_MAX, SLICE_ARG(r->copy.from));
    if (is_renamed(run, run->bucket->name, r->copy.to))
        return job_refuse(r->step, "\"%.*s\" would stay in the folder that is renamed. Choose another name.",
                          SLICE_ARG(r->copy.from));
    return 0;
}

/* Policies see the headers of the CopyObject that would keep the object as it is. */
static int authorize(struct renaming *r)
{
    struct job_step *step = r->step;
    const struct container *bucket = step->run->bucket;
    const Rs__ObjectMeta *meta = r->source.meta;
    struct meta_change *tags = arena_array(step->call.arena, struct meta_change, meta->n_tags + 1);
    int rc = tags ? job_authorize(step, bucket, S3_DO_GET_OBJECT, r->copy.from, meta) : -ENOMEM;

    if (rc == 0)
        rc = job_authorize(step, bucket, S3_DO_DELETE_OBJECT, r->copy.from, NULL);
    if (rc)
        return rc;
    for (size_t i = 0; i < meta->n_tags; i++)
        tags[i] = (struct meta_change){pb_slice(meta->tags[i]->name), pb_slice(meta->tags[i]->value)};
    step->call.tags = tags;
    step->call.tag_count = (uint32_t)meta->n_tags;
    job_step_add_header(step, "If-None-Match", SLICE("*"));
    job_step_add_header(step, "x-amz-storage-class", pb_slice(meta->storage_class));
    if (meta->encryption && meta->encryption->kind == ENCRYPTION_KMS) {
        job_step_add_header(step, SSE, SLICE("aws:kms"));
        job_step_add_header(
            step, SSE "-aws-kms-key-id",
            kms_arn_of_blob(step->call.s3->kms, pb_slice(meta->encryption->kms_blob), step->call.arena));
    } else if (meta->encryption) {
        job_step_add_header(step, SSE, SLICE("AES256"));
    }
    rc = job_authorize(step, bucket, S3_DO_PUT_OBJECT, r->copy.to, NULL);
    if (rc == 0 && meta->n_tags)
        rc = job_authorize(step, bucket, S3_DO_PUT_OBJECT_TAGGING, r->copy.to, meta);
    if (rc == 0 && meta->acl && meta->acl->n_grants > 1)
        rc = job_authorize(step, bucket, S3_DO_PUT_OBJECT_ACL, r->copy.to, meta);
    return rc;
}

/* The copy is encrypted as the source is. That of a source in the clear gets the bucket's default. */
WAITS static int choose_keys(struct renaming *r)
{
    struct s3_call *c = &r->step->call;
    const struct container *bucket = r->step->run->bucket;
    const Rs__Encryption *old = r->source.meta->encryption;
    struct kms_wish wish = kms_default_wish(bucket);
    struct asker asker = s3_asker(c);
    const struct kms_caller caller = {
        .rules = identity_policy(c->s3->identity), .who = c->who, .s3 = true, .asker = &asker};

    r->copy.encryption.kind = old ? (enum encryption_kind)old->kind : container_encryption(bucket).kind;
    if (r->copy.encryption.kind == ENCRYPTION_CUSTOMER)
        return job_refuse(r->step, "\"%.*s\" is encrypted by a customer's key, which a rename does not have.",
                          SLICE_ARG(r->copy.from));
    if (r->copy.encryption.kind != ENCRYPTION_KMS)
        return 0;
    if (old) {
        wish.key = s3_header(c, SSE "-aws-kms-key-id");
        wish.context = pb_slice(old->kms_context);
        wish.bucket_key = old->bucket_key;
    }
    int rc = s3_encryption_open(c, bucket, &r->source, c->arena);
    if (rc == 0)
        rc = kms_object_new_key(c->s3->kms, &caller, bucket, r->copy.to, &wish, c->arena, &r->copy.encryption,
                                &c->err);
    if (rc <= 0)
        return rc;
    const struct error why = c->err;
    return job_refuse(r->step, "The key of \"%.*s\" cannot be used: %s", SLICE_ARG(r->copy.from), why.text);
}

/* The copy would get the default retention, which cannot reach bytes in other objects. */
static int check_lockable(struct renaming *r)
{
    const Rs__ContainerConfig *config = r->step->run->bucket->config;
    const Rs__ObjectMeta *meta = r->source.meta;

    if (config->lock_mode == LOCK_NONE ||
        (manifest_kind(meta) == MANIFEST_NONE && !symlink_of(meta).target.size))
        return 0;
    return job_refuse(
        r->step,
        "\"%.*s\" is a Swift large object or symlink, which the bucket's default retention cannot protect.",
        SLICE_ARG(r->copy.from));
}

/* -ENOENT: the source is gone. */
WAITS static int prepare(struct renaming *r, struct job_step *step, struct slice from, enum row_want want)
{
    struct s3_call *c = &step->call;
    struct container *bucket = step->run->bucket;

    *r = (struct renaming){
        .step = step, .copy = {.from = from, .source = &r->source, .mark = slice_str(step->run->job->id)}};
    int rc = name_copy(r);
    if (rc == 0)
        rc = object_read(c->os, bucket, from, want, s3_deadline(c), c->arena, &r->source, &c->err);
    if (rc == 0)
        rc = authorize(r);
    if (rc == 0)
        rc = job_check_unlocked(step, from, r->source.meta);
    if (rc == 0)
        rc = check_lockable(r);
    if (rc == 0)
        rc = choose_keys(r);
    if (rc)
        return rc;
    rc = object_read(c->os, bucket, r->copy.to, ROW_META, s3_deadline(c), c->arena, &r->taken, &c->err);
    if (rc != -ENOENT)
        return rc;
    r->taken.meta = NULL;
    return 0;
}

static int refuse_taken(struct renaming *r)
{
    return job_refuse(r->step, "\"%.*s\" exists already.", SLICE_ARG(r->copy.to));
}

/* Two markers of folders become one. */
static bool are_markers(const struct renaming *r)
{
    const struct object *pair[] = {&r->source, &r->taken};

    for (size_t i = 0; i < 2; i++)
        if (pair[i]->size || manifest_kind(pair[i]->meta) != MANIFEST_NONE ||
            symlink_of(pair[i]->meta).target.size)
            return false;
    return r->copy.from.data[r->copy.from.size - 1] == '/';
}

/* A large object or a symlink keeps the names that it has stored. */
WAITS static int check_references(struct job_step *step, const struct version_item *item)
{
    Rs__SegmentList *list = NULL;
    struct slice bucket, name;
    int rc = segments_place(step, item->meta, &bucket, &name);
    bool breaks = rc == 0 && !job_has_one_object(step->run->job) && is_renamed(step->run, bucket, name);

    if (rc == 0 && item->meta->manifest)
        rc = segments_read(step, step->run->bucket, item, false, &list);
    for (size_t i = 0; list && !breaks && i < list->n_segments; i++)
        breaks = is_renamed(step->run, pb_slice(list->segments[i]->container),
                            pb_slice(list->segments[i]->object));
    if (!breaks)
        return rc;
    return job_refuse(
        step, "The new names would break \"%.*s\", which has its data in other objects of this folder.",
        SLICE_ARG(item->name));
}

int job_check_rename(struct job_step *step, const struct version_item *item)
{
    struct renaming r;
    int rc = prepare(&r, step, item->name, ROW_META);

    if (rc == 0 && r.taken.meta && !are_markers(&r))
        rc = refuse_taken(&r);
    if (rc == 0)
        rc = segment_check_unused(step, item);
    if (rc == 0)
        rc = check_references(step, item);
    if (rc == 0 && !job_destroys(step->run, item))
        step->run->bytes += r.source.size;
    return rc == -ENOENT ? 0 : rc;
}

int job_check_room(struct job_step *step)
{
    struct s3_call *c = &step->call;
    const struct job_run *run = step->run;
    int rc = run->bytes ? container_check_room(c->os, run->bucket, run->bytes, s3_deadline(c), &c->err) : 0;

    if (rc != -EDQUOT)
        return rc;
    return job_refuse(
        step, "This bucket keeps the old versions, so the rename needs %ju more bytes. That exceeds a quota.",
        (uintmax_t)run->bytes);
}

static bool is_own_copy(const struct renaming *r)
{
    const Rs__ObjectMeta *source = r->source.meta, *taken = r->taken.meta;

    return r->source.size == r->taken.size && slice_equal(pb_slice(source->etag), pb_slice(taken->etag)) &&
           slice_equal(manifest_where(source), manifest_where(taken)) &&
           slice_equal(symlink_of(source).target, symlink_of(taken).target);
}

int job_rename(struct job_step *step, const struct version_item *item)
{
    struct s3_call *c = &step->call;
    struct container *bucket = step->run->bucket;
    struct object_deleted deleted;
    struct renaming r;
    int rc = prepare(&r, step, item->name, ROW_FULL);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    if (r.taken.meta && !is_own_copy(&r))
        return refuse_taken(&r);
    rc = r.taken.meta ? 0 : object_rename_copy(c->os, bucket, &r.copy, &c->err);
    if (rc)
        return rc;
    /* A later write to the old name stays there. */
    struct object_condition unchanged = {.older_than_us = r.source.meta->modified_us + 1, .match_count = 1};
    char etag[33];
    object_etag(r.source.meta, etag, &unchanged.match[0]);
    rc = object_delete_version(c->os, bucket, item->name, &(struct object_deletion){.condition = &unchanged},
                               s3_deadline(c), c->arena, &deleted, &c->err);
    return rc == -ENOENT || rc == -E_CONDITION ? 0 : rc;
}
