/* admin/backup/recover/kind_bucket.c - buckets in the table of kinds: their backups, and the requests for restores. */
#include <stdio.h>
#include <unicode/utf8.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "base/text.h"
#include "admin/backup/recover/disaster.h"
#include "admin/backup/recover/bucket_restore.h"
#include "proxy/object/manifest.h"
#include "proxy/s3/call.h"

#define INCONSISTENT                                                                                         \
    "The backup was read from the live bucket, and may lack objects that were renamed meanwhile."

enum {
    NAME_STEM_MAX = 45 /* With "-restored-" and a number, it is a valid name of a bucket. */,
    NAME_TRIES_MAX = 100
};

/* --- Backups. --- */

static void list_series(const Rs__ProtectedBucket *b, backup_visit visit, void *ctx)
{
    struct backup_entry entry = {.kind = &backup_kind_bucket,
                                 .source_name = pb_slice(b->name),
                                 .project = b->project_id,
                                 .target = b->target,
                                 .gone_at = b->gone_at,
                                 .restorable = true,
                                 .verifying = b->check_began_at && !b->check_failure[0],
                                 .admins_only = b->service,
                                 .record = b};

    if (b->container.len == UUID_BYTES)
        uuid_text(b->container.data, entry.source_id);
    for (size_t i = 0; i < b->n_snapshots; i++) {
        const Rs__BucketSnapshotRef *ref = entry.part = b->snapshots[i];

        protection_name_snapshot(ref, entry.id);
        bool whole = !ref->damaged_at && !ref->unreadable[0];
        entry.status = whole ? "available" : "incomplete";
        entry.fail_reason = whole ? b->check_failure : ref->unreadable;
        if (ref->damaged_at)
            entry.fail_reason = "Some of its data is damaged. A restore takes the rest.";
        entry.taken_at = ref->taken_at;
        entry.keep_until = ref->keep_until;
        entry.verified_at = b->verified_at > ref->taken_at && whole ? b->verified_at : 0;
        entry.bytes = ref->bytes;
        visit(ctx, &entry);
    }
}

WAITS static int list_buckets(struct cloud *cloud, const char *project, backup_visit visit, void *ctx,
                              struct error *err)
{
    (void)err;
    if (cloud->services->protection == NULL)
        return 0;
    BACKUP_RECORDS_EACH(r, &cloud->services->protection->mirror, PROTECTED_BUCKET, project)
        list_series(PROTECTED_BUCKET_OF(r), visit, ctx);
    return 0;
}

static json_t *describe_bucket(struct rest_call *call, const struct backup_entry *entry)
{
    const Rs__BucketSnapshotRef *ref = entry->part;

    return json_pack("{s:b, s:I, s:s}", "consistent", ref->consistent, "versions", (json_int_t)ref->versions,
                     "name", protection_bucket_name(call->arena, entry->record));
}

/* The snapshots share their data, so all of the bucket's are verified. */
WAITS static int verify_bucket(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry)
{
    struct txn txn;

    if (entry->verifying)
        return 0;
    if (protection_is_paused(cloud->services->protection) ||
        !target_find(cloud->services->targets, entry->target) ||
        target_state(cloud->services->targets, entry->target)->other_owner[0])
        return rest_fail(call, 409, "The backups at target %s are not this cloud's to verify now.",
                         entry->target);
    txn_begin(&txn, &cloud->services->protection->mirror, call->arena);
    Rs__ProtectedBucket *b =
        txn_edit(&txn, PROTECTED_BUCKET, ((const Rs__ProtectedBucket *)entry->record)->id);
    if (b == NULL)
        return rest_no_memory(call);
    if (b->check_began_at == 0)
        b->check_began_at = rest_now_us(call);
    if (b->check_skipped)
        b->check_from = pb_data(SLICE_NONE);
    b->check_skipped = false;
    b->check_asked = true;
    b->check_failure = "";
    txn_set(&txn, PROTECTED_BUCKET, b->id, &b->base);
    return txn_commit(&txn);
}

int bucket_source_open(struct cloud *cloud, const struct backup_entry *entry, struct arena *arena,
                       struct bucket_source *ret)
{
    assert(entry->kind == &backup_kind_bucket);
    *ret = (struct bucket_source){
        {cloud->services->objects, cloud->services->targets, record_copy(arena, entry->record), NULL},
        record_copy(arena, entry->part)};
    return ret->series.record && ret->snapshot ? 0 : -ENOMEM;
}

/* --- Objects. --- */

/* Only the bucket's owners, who can also change its policy: a policy may hide names and objects from everybody else. */
static int authorize_owner(struct rest_call *call)
{
    if (call->who.limited)
        return rest_fail(
            call, 403,
            "An application credential with access rules has no access to the backups of buckets.");
    if (identity_may(call->rest->identity, &call->who, "object_store:write"))
        return 0;
    return rest_fail(call, 403, "Policy doesn't allow object_store:write to be performed.");
}

static void add_object(void *ctx, struct slice name, const Rs__ObjectMeta *meta, uint64_t stored)
{
    struct rest_call *call = ctx;

    json_array_append_new(
        call->state,
        json_pack("{s:s, s:s, s:o, s:o}", "name", protection_text(call->arena, name), "type",
                  meta ? "object" : "prefix", "size",
                  meta ? json_integer((json_int_t)manifest_size_shown(meta, stored)) : json_null(),
                  "modified_at", rest_short_time(meta ? (int64_t)meta->modified_us : 0)));
}

int backup_list_objects(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry)
{
    struct slice delimiter = http_query(call->rq, "delimiter");
    struct bucket_browser browser = {.prefix = http_query(call->rq, "prefix"),
                                     .from = http_query(call->rq, "from"),
                                     .folds = delimiter.size > 0,
                                     .visit = add_object,
                                     .ctx = call};
    struct bucket_source source;
    struct error err = {0};

    if (entry->kind != &backup_kind_bucket)
        return rest_fail(call, 400, "Only the backup of a bucket has objects.");
    if (authorize_owner(call) || backup_read_limit(call, &browser.limit))
        return call->status;
    if (browser.prefix.size > OBJECT_NAME_MAX || browser.from.size > sizeof browser.next)
        return rest_fail(call, 400, "The name of an object has at most %d bytes.", OBJECT_NAME_MAX);
    if (browser.folds && !slice_is(delimiter, "/"))
        return rest_fail(call, 400, "The delimiter can only be a slash.");
    json_t *objects = call->state = json_array();
    int rc = bucket_source_open(cloud, entry, call->arena, &source);
    if (rc == 0)
        rc = bucket_backup_browse(&source.series, source.snapshot, &browser, &err);
    if (rc) {
        json_decref(objects);
        return backup_fail_reading(call, rc, &err);
    }
    return rest_answer(
        call, json_pack("{s:o, s:o, s:b}", "objects", objects, "next",
                        browser.more ? json_stringn((char *)browser.next, browser.next_size) : json_null(),
                        "damaged", browser.damaged));
}

/* --- Planning a restore. --- */

struct plan {
    struct cloud *cloud;
    struct rest_call *call;
    Rs__RecoveryRestore *restore;
    struct bucket_source source;
    struct slice account;
    struct slice domain; /* In which the name must be free too. Empty for a container that Swift made. */
    bool selects;
    struct error err;
};

const Rs__RecoveryRestore *bucket_restore_writing(struct cloud *cloud, const char *project, struct slice name)
{
    MIRROR_EACH_BY(r, &recovery_rest(cloud->services->recovery)->mirror, RESTORE, "project_id", project) {
        const Rs__RecoveryRestore *other = RESTORE_OF(r);

        if (restore_is_running(other) && other->job && other->job->container.len &&
            slice_equal(slice_str(other->name), name))
            return other;
    }
    return NULL;
}

static void match_name(void *ctx, struct slice name, const Rs__ObjectMeta *meta, uint64_t stored)
{
    struct plan *p = ctx;

    (void)meta, (void)stored;
    p->selects = bucket_selection_has(bucket_restore_selection(p->restore->job), name);
}

/* A mistyped prefix must not pass for a restore, and least of all delete what the backup lacks. */
WAITS static int check_selection(struct plan *p)
{
    struct bucket_selection selection = bucket_restore_selection(p->restore->job);
    struct bucket_browser browser = {.prefix = selection.prefix, .limit = 1, .visit = match_name, .ctx = p};

    if (selection.prefix.size == 0)
        return 0;
    if (selection.prefix.size > OBJECT_NAME_MAX)
        return rest_fail(p->call, 400, "The name of an object has at most %d bytes.", OBJECT_NAME_MAX);
    int rc = bucket_backup_browse(&p->source.series, p->source.snapshot, &browser, &p->err);
    if (rc)
        return backup_fail_reading(p->call, rc, &p->err);
    if (p->selects || browser.damaged || (browser.more && browser.limit && !selection.exact))
        return 0;
    return rest_fail(p->call, 400, "The backup has no object with this %s.",
                     selection.exact ? "name" : "prefix");
}

/* -EEXIST: the name is taken. */
WAITS static int check_name(struct plan *p, const char *name)
{
    struct object_service *objects = p->source.series.objects;
    int64_t deadline = bucket_series_deadline(&p->source.series);
    struct container *c = NULL;
    struct slice holder;
    int rc = container_open(objects, p->account, slice_str(name), true, deadline, &c, &p->err);

    container_unref(c);
    if (rc == -ENOENT && p->domain.size) {
        rc = bucket_account(objects, p->domain, slice_str(name), true, deadline, p->call->arena, &holder,
                            &p->err);
        if (rc == 0 && slice_equal(holder, p->account))
            rc = -ENOENT;
    }
    if (rc == 0 || bucket_restore_writing(p->cloud, p->restore->project_id, slice_str(name)))
        return -EEXIST;
    return rc == -ENOENT ? 0 : rc;
}

/* A part of a bucket never takes the bucket's name, under which it would pass for the whole. */
WAITS static int choose_name(struct plan *p, bool whole)
{
    Rs__RecoveryRestore *restore = p->restore;
    int stem = (int)strnlen(restore->source_name, NAME_STEM_MAX);
    int rc = whole ? check_name(p, restore->name) : -EEXIST;

    while (stem > 1 && (U8_IS_TRAIL(restore->source_name[stem]) || restore->source_name[stem - 1] == '.'))
        stem--;
    for (int n = 1; rc == -EEXIST && n <= NAME_TRIES_MAX; n++) {
        char number[sizeof "-2147483648"] = "";

        if (n > 1)
            snprintf(number, sizeof number, "-%d", n);
        restore->name = rest_str(
            p->call, arena_printf(p->call->arena, "%.*s-restored%s", stem, restore->source_name, number));
        rc = check_name(p, restore->name);
    }
    return rc;
}

WAITS static int check_quota(struct plan *p)
{
    struct account account;
    int rc = account_get(p->source.series.objects, p->account, bucket_series_deadline(&p->source.series),
                         p->call->arena, &account, &p->err);

    if (rc || !account.config->limited ||
        account.bytes + p->source.snapshot->bytes <= account.config->quota_bytes)
        return rc;
    return rest_fail(p->call, 413,
                     "The backup has %llu bytes, and the project uses %llu of its quota of %llu.",
                     (unsigned long long)p->source.snapshot->bytes, (unsigned long long)account.bytes,
                     (unsigned long long)account.config->quota_bytes);
}

WAITS static int plan_copy(struct plan *p)
{
    struct rest_call *call = p->call;
    Rs__RecoveryRestore *restore = p->restore;
    bool whole = bucket_restore_selection(restore->job).prefix.size == 0;
    Rs__ContainerConfig *config = NULL;
    struct identity_project project;
    const struct policy *policy;
    int rc =
        bucket_backup_settings(&p->source.series, p->source.snapshot, call->arena, &config, &policy, &p->err);

    if (rc)
        return backup_fail_reading(call, rc, &p->err);
    if (config->domain.len &&
        identity_project(call->rest->identity, slice_str(restore->project_id), &project) == 0)
        p->domain = slice_str(rest_str(call, project.domain_id));
    if (strchr(restore->name, '/') || strlen(restore->name) > CONTAINER_NAME_MAX ||
        rest_is_word(". ..", slice_str(restore->name)) ||
        (p->domain.size && !s3_bucket_name_valid(slice_str(restore->name))))
        return rest_fail(call, 400, "The name is not valid for a bucket.");
    if (whole && (rc = check_quota(p)) != 0)
        return rc;
    env_random(p->cloud->env, restore->job->container.data, SHARD_ID_BYTES);
    rc = rest_has(call, "name") ? check_name(p, restore->name) : choose_name(p, whole);
    if (rc == -EEXIST)
        return rest_fail(call, 409, "A bucket named %s exists. Give another name, or restore in place.",
                         restore->name);
    return rc;
}

WAITS static int plan_in_place(struct plan *p)
{
    struct rest_call *call = p->call;
    Rs__RecoveryRestore *restore = p->restore;
    struct container *c = NULL;
    int rc = container_open(p->source.series.objects, p->account, slice_str(restore->name), true,
                            bucket_series_deadline(&p->source.series), &c, &p->err);

    if (rc == -ENOENT)
        return rest_fail(call, 409, "There is no bucket %s to restore in place. Restore a new one.",
                         restore->name);
    if (rc)
        return rc;
    const Rs__RecoveryRestore *other = bucket_restore_writing(p->cloud, restore->project_id, c->name);
    if (other)
        rc = rest_fail(call, 409, "Restore %s is writing this bucket.", other->id);
    else if (!rest_has(call, "name") && !container_has_id(c, p->source.series.record->container))
        rc = rest_fail(call, 409,
                       "The saved bucket was deleted, and another one has its name. To write into that one, "
                       "give its name.");
    else if (!restore->job->bypass_policy && bucket_policy_has_deny(container_document(c, SLICE("policy"))))
        rc = rest_fail(call, 409,
                       "The bucket's policy has Deny statements, which a restore does not apply. "
                       "To write all the same, bypass the policy.");
    memcpy(restore->job->container.data, c->shard.id, SHARD_ID_BYTES);
    restore->job->created = true;
    container_unref(c);
    return rc;
}

static int read_options(struct rest_call *call, Rs__RecoveryRestore *restore)
{
    Rs__RestoreJob *job = restore->job;

    /* Not rest_text(): blanks at the ends belong to these names. */
    restore->name =
        rest_str(call, rest_has(call, "name") ? json_text_of(call->body, "name") : restore->source_name);
    job->prefix = rest_str(call, json_text_of(call->body, "prefix"));
    job->object = rest_str(call, json_text_of(call->body, "object"));
    restore->in_place = rest_bool(call, "in_place", false);
    job->delete_extra = rest_bool(call, "delete_extra", false);
    job->bypass_policy = rest_bool(call, "bypass_policy", false);
    job->all_settings = rest_bool(call, "all_settings", false);
    if (job->object[0] && (job->prefix[0] || job->delete_extra))
        return rest_fail(call, 400, "'object' goes with neither 'prefix' nor 'delete_extra'.");
    if (!restore->in_place && job->delete_extra)
        return rest_fail(call, 400, "'delete_extra' needs 'in_place'.");
    if (job->all_settings && bucket_restore_changes_project(restore))
        return rest_fail(call, 400, "'all_settings' is only for the backup's own project.");
    return call->status;
}

WAITS static int plan_restore(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry,
                              Rs__RecoveryRestore *restore)
{
    struct plan p = {cloud, call, restore,
                     .account = protection_account(call->arena, restore->project_id, entry->admins_only)};

    restore->job->container = (ProtobufCBinaryData){SHARD_ID_BYTES, arena_alloc(call->arena, SHARD_ID_BYTES)};
    if (restore->job->container.data == NULL || bucket_source_open(cloud, entry, call->arena, &p.source))
        return rest_no_memory(call);
    if (authorize_owner(call) || read_options(call, restore) || check_selection(&p))
        return call->status;
    if (!p.source.snapshot->consistent && restore->job->delete_extra)
        return rest_fail(call, 409, INCONSISTENT " So it cannot tell which objects are extra.");
    if (!p.source.snapshot->consistent)
        restore_add_note(call->arena, restore, INCONSISTENT);
    return restore->in_place ? plan_in_place(&p) : plan_copy(&p);
}

const struct backup_kind backup_kind_bucket = {
    .name = "bucket",
    .of_projects = true,
    .list = list_buckets,
    .describe = describe_bucket,
    .verify = verify_bucket,
    .restore = plan_restore,
    .restore_options = "name to_project in_place prefix object delete_extra all_settings bypass_policy",
    .run_job = bucket_restore_run,
    .may_delete = backup_refuse_deletion,
    .recovery_steps = disaster_bucket_steps,
};
