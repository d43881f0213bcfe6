/* admin/backup/recover/disaster_buckets.c - brings back accounts, buckets, and the volume backups that were in buckets. */
#include "base/schedule/flow_usage.h"
#include "admin/backup/recover/disaster_private.h"
#include "proxy/backup/bucket/bucket_backup.h"
#include "proxy/kms/deleted.h"
#include "proxy/object/manifest.h"
#include "proxy/object/stored.h"
#include "proxy/s3/lifecycle_index.h"

#define LARGE_OBJECTS                                                                                        \
    "large-objects" /* A kind that is wanted: a series with only the snapshot that came back. */

enum { LOSSES_SHOWN = 1000 /* Versions of one bucket that get a finding of their own. */ };

static const char *project_name(struct returning *r, const char *id)
{
    struct identity_project project;

    return identity_project(r->cloud->services->identity, slice_str(id), &project) == 0
               ? protection_text(&r->arena, slice_str(project.name))
               : id;
}

WAITS static int recreate_account(struct returning *r, const Rs__ProtectedAccount *a, bool service)
{
    struct slice config = pb_slice(service ? a->service_config : a->config);

    if (config.size == 0)
        return 0;
    return account_recreate(r->cloud->services->objects, protection_account(&r->arena, a->id, service),
                            config, protection_deadline(r->cloud->services->protection), &r->err);
}

WAITS static int disaster_account(struct returning *r)
{
    const Rs__ProtectedAccount *a = RECORD_UNPACK(&r->arena, rs__protected_account, r->saved);
    int rc = a ? recreate_account(r, a, false) : -ENOMEM;

    if (rc == 0)
        rc = recreate_account(r, a, true);
    if (rc || !(a->unprotected || a->failure[0]))
        return rc;
    return disaster_report(
        r, &(struct finding){"buckets-of-project", a->id, project_name(r, a->id), NOT_RETURNED},
        "those that have no backup; the project was not protected, or they could not be listed");
}

/* --- Buckets. --- */

struct bucket_return {
    struct returning *r;
    struct bucket_series series;
    const char *name; /* PROJECT/BUCKET */
    size_t snapshot;  /* The newest that can be read. */
    struct container *container;
    uint64_t losses, keyless; /* Versions; those whose KMS key is deleted. */
    bool has_manifests;
    bool more_lost;    /* The finding for the losses that have none of their own is written. */
    bool newer_failed; /* A newer series of the name did not return. */
};

/* What has become of some series of one name. */
struct fates {
    bool returned, wanted, failed;
};

/* Takes 'ids'. A series is present before it stops being wanted, so the questions come in this order. */
WAITS static int read_fates(struct returning *r, json_t *ids, struct fates *ret)
{
    const struct mirror *mirror = &r->cloud->services->protection->mirror;
    int rc = ids ? 0 : -ENOMEM;

    *ret = (struct fates){0};
    for (size_t i = 0; rc == 0 && i < json_array_size(ids); i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        bool wanted = false;

        rc = disaster_is_wanted(r, "bucket", id, &wanted);
        const struct mirror_record *record = mirror_get(mirror, PROTECTED_BUCKET, id);
        if (record && !PROTECTED_BUCKET_OF(record)->absent)
            ret->returned = true;
        else if (wanted)
            ret->wanted = true;
        else
            ret->failed = true;
    }
    json_decref(ids);
    return rc;
}

/* The IDs of the series of this name that have a snapshot from after 'after_us'. An empty 'container' stands for any.
 * After a change of the target or the recovery key, a bucket has two series for a while. It also has two if an earlier
 * recovery could not bring it, or another bucket of its name, back. NULL: no memory. */
static json_t *series_after(struct protection *pr, const char *project, bool service, struct slice name,
                            struct slice container, int64_t after_us)
{
    json_t *ids = json_array();

    MIRROR_EACH_BY(record, &pr->mirror, PROTECTED_BUCKET, "project_id", project) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(record);

        if (b->gone_at || b->current_at <= after_us || b->service != service ||
            !slice_equal(pb_slice(b->name), name) ||
            (container.size && !slice_equal(pb_slice(b->container), container)))
            continue;
        if (json_array_append_new(ids, json_string(b->id)) != 0) {
            json_decref(ids);
            return NULL;
        }
    }
    return ids;
}

/* The times of a series without snapshots say nothing, so only its own container's can stand in for it. */
WAITS static int read_newer(struct returning *r, const Rs__ProtectedBucket *b, struct fates *ret)
{
    struct slice container = b->n_snapshots ? SLICE_NONE : pb_slice(b->container);

    return read_fates(r,
                      series_after(r->cloud->services->protection, b->project_id, b->service,
                                   pb_slice(b->name), container, b->current_at),
                      ret);
}

/* -EAGAIN: a series of this name may still get newer snapshots, so none can be judged by its times. */
WAITS static int await_catalogs(struct returning *r, const char *project, bool service, struct slice name)
{
    json_t *ids = series_after(r->cloud->services->protection, project, service, name, SLICE_NONE, -1);
    bool waits = false;
    int rc = ids ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && !waits && i < json_array_size(ids); i++)
        rc = disaster_is_wanted(r, "catalog", json_string_value(json_array_get(ids, i)), &waits);
    json_decref(ids);
    return waits ? -EAGAIN : rc;
}

const char *disaster_bucket_name(struct returning *r, const Rs__ProtectedBucket *b)
{
    const char *name = arena_printf(&r->arena, "%s/%s", project_name(r, b->project_id),
                                    protection_bucket_name(&r->arena, b));

    return protection_text(&r->arena, slice_str(name));
}

WAITS static int open_return(struct returning *r, struct bucket_return *ret)
{
    const Rs__ProtectedBucket *b = RECORD_UNPACK(&r->arena, rs__protected_bucket, r->saved);

    if (b == NULL)
        return -ENOMEM;
    *ret =
        (struct bucket_return){.r = r,
                               .series = {r->cloud->services->objects, r->cloud->services->targets, b, NULL},
                               .name = disaster_bucket_name(r, b)};
    return await_catalogs(r, b->project_id, b->service, pb_slice(b->name));
}

WAITS static int recreate(struct bucket_return *br)
{
    const Rs__ProtectedBucket *b = br->series.record;
    bool policy_lost = false;
    int rc = error_set(&br->r->err, -E_CORRUPT, "its first backup had not ended");

    for (br->snapshot = 0; br->snapshot < b->n_snapshots; br->snapshot++) {
        rc = bucket_backup_recreate(&br->series, b->snapshots[br->snapshot], &policy_lost, &br->r->err);
        if (rc != -E_CORRUPT)
            break;
    }
    if (rc || !policy_lost)
        return rc;
    return disaster_report(br->r, &(struct finding){"bucket", b->id, br->name, "changed"},
                           "this cluster lacks its storage policy, so it has the default one");
}

/* All buckets are there before any is filled, so that no client takes a name or finds a setting missing. */
WAITS static int disaster_bucket_settings(struct returning *r)
{
    struct bucket_return br;
    struct fates newer;
    int rc = open_return(r, &br);

    if (rc == 0)
        rc = read_newer(r, br.series.record, &newer);
    if (rc == 0 && !newer.returned && !newer.wanted)
        rc = recreate(&br);
    return rc == -EEXIST || disaster_is_final(r, rc) ? 0 : rc;
}

static void count_bytes(void *ctx, uint64_t bytes)
{
    *((struct bucket_return *)ctx)->r->bytes += bytes;
}

WAITS static int report_loss(void *ctx, struct slice name, const char *version, const char *why)
{
    struct bucket_return *br = ctx;
    struct arena *arena = &br->r->arena;

    if (++br->losses > LOSSES_SHOWN || name.size == 0) {
        if (br->more_lost)
            return 0;
        br->more_lost = true;
        return disaster_report(br->r, &(struct finding){"objects", br->r->id, br->name, NOT_RETURNED}, why);
    }
    const char *id = arena_printf(arena, "%s/%s/%.*s", br->name, version, SLICE_ARG(name));
    if (id == NULL)
        return -ENOMEM;
    return disaster_report(
        br->r, &(struct finding){"object", protection_text(arena, slice_str(id)), "", NOT_RETURNED}, why);
}

/* An object under a deleted key comes back as it was, since a recovery must not undo the deletion. */
WAITS static int place_version(void *ctx, struct bucket_version *version, struct arena *arena,
                               struct error *err)
{
    struct bucket_return *br = ctx;
    const Rs__Encryption *e = version->stored.meta->encryption;
    struct kms_key key;

    br->has_manifests |= version->large || manifest_kind(version->stored.meta) != MANIFEST_NONE;
    if (e && e->kind == ENCRYPTION_KMS) {
        int rc = kms_find_for_restore(br->r->cloud->services->kms, pb_slice(e->kms_blob), arena, &key, err);

        if (rc < 0)
            return rc;
        br->keyless += rc || key.record->deleted_s;
    }
    return stored_version_place(br->series.objects, br->container, &version->stored, version->newest,
                                version->source, err);
}

WAITS static int want_large_objects(struct bucket_return *br)
{
    struct returning *r = br->r;
    Rs__ProtectedBucket b = *br->series.record;

    b.snapshots += br->snapshot;
    b.n_snapshots = 1;
    const char *key = arena_printf(&r->arena, DISASTER_WANTED LARGE_OBJECTS "/%s", r->id);
    struct slice value = record_pack(&r->arena, &b.base);
    return key && value.data ? control_put(r->cloud->control, slice_str(key), value, NULL) : -ENOMEM;
}

WAITS static int report_flaws(struct bucket_return *br)
{
    struct returning *r = br->r;
    int rc = br->has_manifests ? want_large_objects(br) : 0;

    if (rc == 0 && !br->series.record->snapshots[br->snapshot]->consistent)
        rc = disaster_report(
            r, &(struct finding){"bucket", r->id, br->name, "inconsistent"},
            "its backup was read from the live bucket, and may lack objects that were renamed meanwhile");
    if (rc || br->keyless == 0)
        return rc;
    const char *why = arena_printf(&r->arena, "the KMS keys of %llu of its objects are deleted",
                                   (unsigned long long)br->keyless);
    return why ? disaster_report(r, &(struct finding){"bucket", r->id, br->name, "unreadable"}, why)
               : -ENOMEM;
}

/* Lifecycle rules start last: they would take a delete marker whose versions are still to come for an expired one. */
WAITS static int fill(struct bucket_return *br)
{
    struct protection *pr = br->r->cloud->services->protection;
    const struct bucket_loader loader = {
        .moved = count_bytes, .lost = report_loss, .place = place_version, .ctx = br};
    const Rs__ProtectedBucket *b = br->series.record;
    struct returning *r = br->r;
    struct container *c = NULL;
    int rc =
        container_open(r->cloud->services->objects, protection_account(&r->arena, b->project_id, b->service),
                       pb_slice(b->name), true, protection_deadline(pr), &c, &r->err);

    if (rc == 0 && !slice_equal(slice_of(c->shard.id, SHARD_ID_BYTES), pb_slice(b->container)))
        rc = error_set(&r->err, -EEXIST, "a newer container has its name");
    struct flow former = task_set_flow(flow_for_subject(r->cloud->env, task_flow(), slice_str(b->project_id),
                                                        FLOW_SUBJECT_BUCKET, pb_slice(b->name)));
    br->container = c;
    if (rc == 0)
        rc = bucket_backup_load(&br->series, b->snapshots[br->snapshot], c, &loader, &r->err);
    task_set_flow(former);
    if (rc == 0 && container_document(c, SLICE("lifecycle")).size)
        rc = lifecycle_index_add(r->cloud->services->objects, c->account, c->name, protection_deadline(pr),
                                 &r->arena, &r->err);
    br->container = container_unref(c);
    if (rc == 0)
        rc = report_flaws(br);
    int64_t saved_at = br->snapshot ? b->snapshots[br->snapshot]->taken_at : b->current_at;
    if (rc || (rc = disaster_report_returned(r, br->name, saved_at)) != 0)
        return rc;
    return disaster_report_age(r, b->project_id, br->name, saved_at,
                               br->snapshot > 0 || br->newer_failed ? DISASTER_UNREADABLE : NULL);
}

static bool set_present(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;

    (void)pr, (void)arg, (void)arena;
    b->absent = false;
    b->failure = "";
    return b->id[0];
}

/* The series of a name are tried from the newest on, until one returns. One that has snapshots and did not return stays
 * absent, so that they are never deleted. */
WAITS static int disaster_bucket(struct returning *r)
{
    struct protection *pr = r->cloud->services->protection;
    struct bucket_return br;
    struct fates newer;
    int rc = open_return(r, &br);

    if (rc || (rc = read_newer(r, br.series.record, &newer)) != 0)
        return rc;
    const Rs__ProtectedBucket *b = br.series.record;
    if (newer.returned)
        return b->n_snapshots ? 0 : protection_edit(pr, PROTECTED_BUCKET, b->id, set_present, NULL);
    if (newer.wanted)
        return -EAGAIN;
    br.newer_failed = newer.failed;
    rc = recreate(&br);
    if (rc == 0)
        rc = fill(&br);
    if (rc == -EEXIST || disaster_is_final(r, rc)) {
        rc = disaster_report_lost(r, br.name, disaster_cause(r, rc));
        if (b->n_snapshots)
            return rc;
    }
    return rc ? rc : protection_edit(pr, PROTECTED_BUCKET, b->id, set_present, NULL);
}

/* Any bucket of the project may have segments. */
WAITS static int disaster_large_objects(struct returning *r)
{
    struct bucket_return br;
    struct fates buckets;
    int rc = open_return(r, &br);

    if (rc)
        return rc;
    json_t *ids = json_array();
    MIRROR_EACH_BY(record, &r->cloud->services->protection->mirror, PROTECTED_BUCKET, "project_id",
                   br.series.record->project_id)
        json_array_append_new(ids, json_string(PROTECTED_BUCKET_OF(record)->id));
    rc = read_fates(r, ids, &buckets);
    if (rc || buckets.wanted)
        return rc ? rc : -EAGAIN;
    rc = disaster_complete_large_objects(r, &br.series, br.name);
    if (!disaster_is_final(r, rc))
        return rc;
    return disaster_report(r, &(struct finding){"objects", r->id, br.name, "incomplete"},
                           disaster_cause(r, rc));
}

/* --- Volume backups in the cluster. --- */

/* The bucket's backup may have caught it unfinished, so it is verified. */
WAITS static int disaster_local_backup(struct returning *r)
{
    struct protection *pr = r->cloud->services->protection;
    const Rs__CinderBackup *saved = RECORD_UNPACK(&r->arena, rs__cinder_backup, r->saved);
    Rs__CinderBackup *b = NULL;
    struct stored_record stored;
    struct fates bucket;

    if (saved == NULL)
        return -ENOMEM;
    int rc = await_catalogs(r, saved->project_id, false, slice_str(saved->container));
    if (rc)
        return rc;
    rc = read_fates(r,
                    series_after(pr, saved->project_id, false, slice_str(saved->container), SLICE_NONE,
                                 saved->created_at),
                    &bucket);
    if (rc || (bucket.wanted && !bucket.returned))
        return rc ? rc : -EAGAIN;
    rc = disaster_read(r, "cinder/backup/", r->id, &rs__cinder_backup__descriptor, &b, &stored);
    if (rc || b == NULL)
        return rc;
    if (bucket.returned && rest_is_word("available restoring", slice_str(saved->status))) {
        b->status = "available";
        b->fail_reason = "";
        b->work = RS__CINDER_BACKUP_JOB__BACKUP_VERIFY;
        b->done_bytes = 0;
        rc = disaster_report_returned(r, b->name, b->data_timestamp);
        return rc ? rc : disaster_write(r, &stored, &b->base);
    }
    rc = disaster_report(r, &(struct finding){r->kind, r->id, b->name, NOT_RETURNED},
                         "it was stored in the cluster, and its bucket has no backup that holds it");
    return rc ? rc : disaster_write(r, &stored, NULL);
}

const struct disaster_step disaster_bucket_steps[] = {{"account", disaster_account, false},
                                                      {"catalog", disaster_catalog, false},
                                                      {"bucket", disaster_bucket_settings, true},
                                                      {"bucket", disaster_bucket, false},
                                                      {LARGE_OBJECTS, disaster_large_objects, false},
                                                      {"volume-backup", disaster_local_backup, false},
                                                      {0}};
