/* admin/backup/recover/bucket_restore.c - the job that restores a bucket's snapshot as a new bucket, or into one that exists.
 *
 * The record has the next page and the counts up to that page. A page can be repeated. */
#include "admin/backup/recover/bucket_restore.h"

#include "proxy/object/bucket_flow.h"
#include "proxy/object/manifest.h"
#include "proxy/s3/lifecycle_index.h"

enum {
    SAVE_S = 2,                     /* Between notes of the progress. */
    ATTEMPT_S = 60,                 /* Then the job may move to a less busy proxy. */
    VERSION_WORK_BYTES = 16 * 1024, /* The write of a row takes about as long as so many bytes. */
    LIST_PAGE = 500
};

/* --- One version. --- */

/* What a client can tell of an object, apart from its encryption. */
static struct slice pack_contents(const Rs__ObjectMeta *meta, bool grants, struct arena *arena)
{
    Rs__ObjectMeta contents = RS__OBJECT_META__INIT;

    contents.etag = meta->etag;
    contents.manifest_etag = meta->manifest_etag;
    contents.checksum = meta->checksum;
    contents.content_type = meta->content_type;
    contents.meta = meta->meta;
    contents.n_meta = meta->n_meta;
    contents.headers = meta->headers;
    contents.n_headers = meta->n_headers;
    contents.tags = meta->tags;
    contents.n_tags = meta->n_tags;
    contents.acl = grants && meta->acl && meta->acl->n_grants > 1 ? meta->acl : NULL;
    return record_pack(arena, &contents.base);
}

/* The owner may have encrypted the object since, or changed its key. But an attacker's own key leaves the ETag as it is.
 * -ENOKEY: the saved encryption must return. */
WAITS static int check_encryption(struct bucket_restore *br, const struct stored_version *v,
                                  const Rs__Encryption *live, struct arena *arena, struct error *err)
{
    const Rs__Encryption *saved = v->meta->encryption;
    bool foreign = false;

    if (live == NULL)
        return saved ? -ENOKEY : 0;
    int rc = bucket_restore_check_key(br, br->container, v->name, live, arena, &foreign, err);
    if (rc || (saved && slice_equal(record_pack(arena, &saved->base), record_pack(arena, &live->base))))
        return rc;
    if (foreign || live->kind == ENCRYPTION_CUSTOMER)
        return -ENOKEY;
    return saved == NULL || saved->kind == ENCRYPTION_S3 || saved->kind == live->kind ? 0 : -ENOKEY;
}

/* -EALREADY: the object was as in the backup. -EEXIST: a client has written it since the restore began.
 * With 'keyless', the saved version cannot be made readable, and -ENODATA takes the place of the write. */
WAITS static int overwrite_object(struct bucket_restore *br, struct bucket_version *version, bool keyless,
                                  struct arena *arena, struct error *err)
{
    struct object_service *objects = br->cloud->services->objects;
    const struct stored_version *v = &version->stored;
    const struct error cause = *err;
    uint64_t since_us = (uint64_t)br->record->created_at;
    struct object live = {0};
    int rc = object_read(objects, br->container, v->name, ROW_META, attempt_deadline(br->attempt), arena,
                         &live, err);

    if (rc && rc != -ENOENT)
        return rc;
    bool is_new = live.meta && live.meta->modified_us >= since_us;
    /* Grants that somebody has added since the backup must go, also if those of the backup do not return. */
    bool grants =
        br->record->job->all_settings || (live.meta && live.meta->acl && live.meta->acl->n_grants > 1);
    struct slice saved = pack_contents(v->meta, grants, arena);
    /* An object that was asked for by name is always written, since the drives may have lost its bytes. */
    bool same = rc == 0 && (is_new || !br->record->job->object[0]) && live.meta && saved.data &&
                live.value->expires_s == v->expires_s &&
                slice_equal(saved, pack_contents(live.meta, grants, arena));
    if (same && (rc = check_encryption(br, v, live.meta->encryption, arena, err)) != -ENOKEY)
        return rc || is_new ? rc : -EALREADY; /* A new one is from an earlier attempt. */
    if (is_new)
        return -EEXIST;
    if (keyless)
        return error_set(err, -ENODATA, "%s", cause.text);
    rc = credit_take(&br->writes, 1, TASK_FOREVER);
    if (rc)
        return rc;
    rc = bucket_restore_put(br, br->container, version, arena, err);
    credit_give(&br->writes, 1);
    return rc;
}

WAITS static int report_loss(void *ctx, struct slice name, const char *version, const char *why)
{
    struct bucket_restore *br = ctx;
    Rs__RestoreJob *job = br->record->job;

    if (name.size == 0)
        restore_add_missing(br->attempt->arena, job, "the objects that follow '%.*s': %s",
                            SLICE_ARG(pb_slice(job->last_name)), why);
    else if (strcmp(version, "null") == 0)
        restore_add_missing(br->attempt->arena, job, "%.*s: %s", SLICE_ARG(name), why);
    else
        restore_add_missing(br->attempt->arena, job, "%.*s, version %s: %s", SLICE_ARG(name), version, why);
    return 0;
}

WAITS static int restore_version(void *ctx, struct bucket_version *version, struct arena *arena,
                                 struct error *err)
{
    struct bucket_restore *br = ctx;
    struct stored_version *v = &version->stored;
    Rs__RestoreJob *job = br->record->job;

    if (restore_job_is_interrupted(br->attempt, br->record))
        return -E_CONDITION;
    if (br->record->in_place && (!version->newest || v->meta->delete_marker))
        return 0;
    int rc = bucket_restore_adapt_version(br, br->source.series.record, br->container, v, arena, err);
    bool keyless = rc == -ENODATA && br->record->in_place;
    if (rc == 0 && manifest_kind(v->meta) != MANIFEST_NONE)
        rc = bucket_restore_segments(br, version, arena, err);
    if (rc && !keyless)
        return rc;
    if (version->large && version->large->stands_in)
        restore_add_note(br->attempt->arena, br->record, "%.*s: " BUCKET_STANDS_IN ".", SLICE_ARG(v->name));
    version->source.within_quota = true;
    rc = br->record->in_place ? overwrite_object(br, version, keyless, arena, err)
                              : bucket_restore_place(br, version, arena, err);
    job->unchanged += rc == -EALREADY;
    job->newer += rc == -EEXIST;
    job->restored += rc == 0;
    job->restored_bytes += rc == 0 ? v->size : 0;
    return rc == -EALREADY || rc == -EEXIST ? 0 : rc;
}

/* --- Objects that the backup lacks. --- */

/* Names are asked for in their order. */
static bool page_has_object(const Rs__BucketPage *page, size_t *io_at, struct slice name, struct arena *arena)
{
    while (*io_at < page->n_versions && slice_compare(pb_slice(page->versions[*io_at]->name), name) < 0)
        ++*io_at;
    if (*io_at == page->n_versions || !slice_equal(pb_slice(page->versions[*io_at]->name), name))
        return false;
    const Rs__ObjectMeta *meta =
        RECORD_UNPACK(arena, rs__object_meta, pb_slice(page->versions[*io_at]->meta));
    return meta == NULL || !meta->delete_marker;
}

WAITS static int delete_extra(struct bucket_restore *br, struct slice name, struct arena *arena,
                              struct error *err)
{
    const struct object_condition old = {.must_exist = true,
                                         .older_than_us = (uint64_t)br->record->created_at};
    struct object_deleted deleted;

    if (restore_job_is_interrupted(br->attempt, br->record))
        return -E_CONDITION;
    int rc = object_delete_version(br->cloud->services->objects, br->container, name,
                                   &(struct object_deletion){.condition = &old},
                                   attempt_deadline(br->attempt), arena, &deleted, err);
    br->record->job->deleted += rc == 0;
    br->record->job->newer += rc == -E_CONDITION;
    return rc == -E_CONDITION || rc == -ENOENT ? 0 : rc;
}

/* Among the names after 'after', up to the page's last. An empty page stands for the end of the snapshot. */
WAITS static int delete_extras(struct bucket_restore *br, struct slice after, const Rs__BucketPage *page,
                               struct error *err)
{
    struct row_range range = {
        .prefix = slice_str(br->record->job->prefix), .after = after, .limit = LIST_PAGE};
    struct row_page live = {.more = true};
    uint8_t marker[OBJECT_NAME_MAX];
    struct arena arena;
    size_t at = 0;
    int rc = 0;

    arena_init(&arena, PROTECTION_ARENA);
    while (rc == 0 && live.more) {
        arena_reset(&arena);
        rc = container_list(br->cloud->services->objects, br->container, &range,
                            attempt_deadline(br->attempt), &arena, &live, err);
        for (uint32_t i = 0; rc == 0 && i < live.count; i++) {
            struct slice name = live.entries[i].name;
            bool saved = page_has_object(page, &at, name, &arena);

            if (page->n_versions && at == page->n_versions) {
                live.more = false;
                break;
            }
            rc = saved ? 0 : delete_extra(br, name, &arena, err);
            slice_put(marker, name);
            range.after = slice_of(marker, name.size);
        }
    }
    arena_done(&arena);
    return rc;
}

/* --- Pages. --- */

/* No name is deleted that a lost page may have had. */
WAITS static int finish_page(void *ctx, uint32_t number, const Rs__BucketPage *page, struct error *err)
{
    struct bucket_restore *br = ctx;
    Rs__RestoreJob *job = br->record->job;

    if (page && page->n_versions) {
        struct slice after = pb_slice(job->after_gap ? page->versions[0]->name : job->last_name);
        struct slice last = pb_slice(page->versions[page->n_versions - 1]->name);
        int rc = job->delete_extra ? delete_extras(br, after, page, err) : 0;

        if (rc || last.size > sizeof br->last_name)
            return rc ? rc : -E_CORRUPT;
        slice_put(br->last_name, last);
        job->last_name = pb_data(slice_of(br->last_name, last.size));
    }
    job->after_gap = page == NULL || page->n_versions == 0;
    job->position = number + 1;
    if (env_now(br->cloud->env) - br->saved_at < SAVE_S * NS_PER_S)
        return 0;
    br->saved_at = env_now(br->cloud->env);
    int rc = restore_job_save(br->attempt, br->record);
    bool pauses = br->saved_at - br->began_at > ATTEMPT_S * NS_PER_S || target_turn_is_over(&br->turn);
    return rc == 0 && pauses ? -EAGAIN : rc;
}

WAITS static bool may_reach_quota(struct bucket_restore *br)
{
    const Rs__BucketSnapshotRef *saved = br->source.snapshot;
    struct container *c = br->container;
    struct shard_stats used;

    if (c->quota_count == UINT64_MAX && c->quota_bytes == UINT64_MAX)
        return false;
    if (container_stats(br->cloud->services->objects, c, attempt_deadline(br->attempt), &used,
                        &(struct error){0}) != 0)
        return true;
    return used.count + saved->versions > c->quota_count || used.bytes + saved->bytes > c->quota_bytes;
}

WAITS static int complete_version(void *ctx, struct bucket_version *version, struct arena *arena,
                                  struct error *err)
{
    struct bucket_restore *br = ctx;

    if (!bucket_version_has_segments(version) || (br->record->in_place && !version->newest))
        return 0;
    return bucket_restore_own_segments(br, version, arena, err);
}

/* The walk has named the lost pages. */
WAITS static int report_incomplete(void *ctx, struct slice name, const char *version, const char *why)
{
    return name.size ? report_loss(ctx, name, version, why) : 0;
}

static bool has_selected_manifests(void *ctx, const Rs__BucketChild *child)
{
    const struct bucket_restore *br = ctx;

    return child->summary && child->summary->manifests &&
           slice_compare(pb_slice(child->last), bucket_restore_selection(br->record->job).prefix) >= 0;
}

/* The bucket may have lost segments of its own large objects before the backup, which still holds those. */
WAITS static int complete_large_objects(struct bucket_restore *br, struct error *err)
{
    const Rs__BucketSummary *summary = br->source.snapshot->summary;
    const struct bucket_loader loader = {.lost = report_incomplete,
                                         .place = complete_version,
                                         .ctx = br,
                                         .selection = bucket_restore_selection(br->record->job),
                                         .wants = has_selected_manifests};

    if (summary == NULL || summary->manifests == 0)
        return 0;
    return bucket_backup_load(&br->source.series, br->source.snapshot, NULL, &loader, err);
}

WAITS static int fill_bucket(struct bucket_restore *br, struct error *err)
{
    static const Rs__BucketPage end = RS__BUCKET_PAGE__INIT;
    Rs__RestoreJob *job = br->record->job;
    struct container *c = br->container;
    const struct bucket_loader loader = {.lost = report_loss,
                                         .ctx = br,
                                         .selection = bucket_restore_selection(job),
                                         .first_page = job->position,
                                         .last_name = pb_slice(job->last_name),
                                         .place = restore_version,
                                         .page_done = finish_page};

    task_set_bucket(br->cloud->env, c->account, c->name);
    credit_init(&br->writes, may_reach_quota(br) ? 1 : UINT32_MAX, UINT32_MAX);
    int rc = bucket_backup_load(&br->source.series, br->source.snapshot, br->record->in_place ? NULL : c,
                                &loader, err);

    if (rc == 0 && job->delete_extra && !job->after_gap)
        rc = delete_extras(br, pb_slice(job->last_name), &end, err);
    if (rc == 0)
        rc = complete_large_objects(br, err);
    /* Lifecycle rules start last: they would take a delete marker whose versions are still to come for an expired one. */
    if (rc == 0 && job->all_settings && container_document(c, SLICE("lifecycle")).size)
        rc = lifecycle_index_add(br->cloud->services->objects, c->account, c->name,
                                 attempt_deadline(br->attempt), br->attempt->arena, err);
    return rc;
}

/* The size of a selection is not known. One object passes for a small job, and a prefix for the whole bucket. */
WAITS static int fill_in_turn(struct bucket_restore *br, struct error *err)
{
    const struct bucket_series *series = &br->source.series;
    const Rs__BucketSnapshotRef *saved = br->source.snapshot;
    uint64_t bytes = br->record->job->object[0] ? 0 : saved->bytes + saved->versions * VERSION_WORK_BYTES;
    int rc = target_turn_take(&br->turn, series->targets, series->record->target, bytes);

    br->began_at = env_now(br->cloud->env);
    if (rc == 0)
        rc = fill_bucket(br, err);
    target_turn_end(&br->turn);
    return rc;
}

/* --- The bucket. --- */

WAITS static int create_bucket(struct bucket_restore *br, struct slice account, struct error *err)
{
    struct object_service *objects = br->cloud->services->objects;
    Rs__RecoveryRestore *restore = br->record;
    struct arena *arena = br->attempt->arena;
    Rs__ContainerConfig *config = NULL;
    const struct policy *policy = NULL;
    struct identity_project project;
    int rc = bucket_backup_settings(&br->source.series, br->source.snapshot, arena, &config, &policy, err);

    if (rc == 0)
        rc = bucket_restore_adapt_config(br, config, err);
    if (rc ||
        (rc = identity_project(br->cloud->services->identity, slice_str(restore->project_id), &project)) != 0)
        return rc;
    config->account = pb_data(account);
    if (config->domain.len)
        config->domain = pb_data(arena_dup(arena, slice_str(project.domain_id)));
    if (policy == NULL) {
        policy = object_service_policy(objects, SLICE_NONE);
        restore_add_note(arena, restore,
                         "The saved storage policy is gone, so the bucket has the default one.");
    }
    rc = container_recreate(objects, restore->job->container.data, config, policy_current(policy),
                            attempt_deadline(br->attempt), err);
    if (rc == -EEXIST)
        return error_set(err, -E_CONFLICT, "Another bucket has taken the name meanwhile.");
    restore->job->created = rc == 0;
    return rc ? rc : restore_job_save(br->attempt, restore);
}

int bucket_restore_run(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore)
{
    struct bucket_restore *br = arena_new(a->arena, struct bucket_restore);
    struct backup_entry entry;

    if (br == NULL)
        return -ENOMEM;
    *br = (struct bucket_restore){.cloud = cloud, .attempt = a, .record = restore};
    credit_init(&br->segments, 1, UINT32_MAX);
    if (backup_find(cloud, restore->job->source_project, restore->point_id, &entry) != 0)
        return error_set(a->err, -ENOENT, "The backup is gone.");
    int rc = bucket_source_open(cloud, &entry, a->arena, &br->source);
    if (rc)
        return rc;
    struct slice account =
        protection_account(a->arena, restore->project_id, br->source.series.record->service);
    if (!restore->job->created && (rc = create_bucket(br, account, a->err)) != 0)
        return rc;
    rc = container_open(cloud->services->objects, account, slice_str(restore->name), true,
                        attempt_deadline(a), &br->container, a->err);
    if (rc == -ENOENT || (rc == 0 && !container_has_id(br->container, restore->job->container)))
        rc = error_set(a->err, -ENOENT, "The bucket was deleted during the restore.");
    if (rc == 0)
        rc = fill_in_turn(br, a->err);
    container_unref(br->container);
    return rc;
}
