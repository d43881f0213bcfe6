/* admin/backup/protect/protection_catalog.c - after a restore of the control store, lists the newer backups of buckets again. */
#include <sys/param.h>

#include "admin/backup/protect/protection_private.h"
#include "control/index.h"
#include "proxy/backup/bucket/catalog.h"
#include "proxy/backup/target/keep_until.h"

struct merge {
    const Rs__ProtectedBucket *copy;
    int *rc;
};

static Rs__BucketSnapshotRef *find_snapshot(const Rs__ProtectedBucket *b, int64_t taken_at)
{
    for (size_t i = 0; i < b->n_snapshots; i++)
        if (b->snapshots[i]->taken_at == taken_at)
            return b->snapshots[i];
    return NULL;
}

int protection_take_newer(Rs__ProtectedBucket *b, const Rs__ProtectedBucket *newer, uint64_t records_revision,
                          struct arena *arena)
{
    Rs__ProtectedBucket *copy = record_copy(arena, &newer->base);
    Rs__BucketSnapshotRef **all =
        arena_array(arena, Rs__BucketSnapshotRef *, b->n_snapshots + newer->n_snapshots + 1);
    int64_t known_at = b->n_snapshots ? b->snapshots[0]->taken_at : 0;
    size_t count = 0;

    if (copy == NULL || all == NULL)
        return -ENOMEM;
    if (copy->saved_at <= b->saved_at)
        return 0;
    for (size_t i = 0; i < copy->n_snapshots && copy->snapshots[i]->taken_at > known_at; i++) {
        uint64_t needed = copy->snapshots[i]->records_revision;

        if (records_revision == UINT64_MAX || (needed && needed <= records_revision))
            all[count++] = copy->snapshots[i];
    }
    /* Retention has dropped those that the copy lacks, and a sweep may have deleted their objects. */
    for (size_t i = 0; i < b->n_snapshots; i++) {
        Rs__BucketSnapshotRef *own = b->snapshots[i], *later = find_snapshot(copy, own->taken_at);

        if (later)
            keep_until_extend(&later->keep_until, own->keep_until);
        if (later || count == 0 || own->keep_until >= copy->saved_at)
            all[count++] = later ? later : own;
    }
    if (count == 0)
        return 0;
    if (!b->id[0])
        *b = *copy;
    bool has_newest = copy->n_snapshots && all[0]->taken_at == copy->snapshots[0]->taken_at;
    int64_t current_at = has_newest ? copy->current_at : all[0]->taken_at;
    b->current_at = current_at > b->current_at ? current_at : b->current_at;
    b->mark = has_newest ? copy->mark : 0;
    b->snapshots = all;
    b->n_snapshots = count;
    b->saved_at = copy->saved_at;
    b->verified_at = b->verified_at ? b->verified_at : copy->verified_at;
    return 0;
}

/* After an import, only the series that this cluster has not taken up can be behind their copies. */
static bool add_newer_snapshots(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    const struct merge *merge = arg;
    Rs__ProtectedBucket *b = record;

    if (b->erased || merge->copy->saved_at <= b->saved_at ||
        (!b->absent && !target_rolled_back_at(pr->cloud->services->targets)))
        return b->id[0];
    *merge->rc = protection_take_newer(b, merge->copy, UINT64_MAX, arena);
    protection_date_snapshots(pr, b);
    return b->id[0];
}

/* --- Reading the catalog. Only a copy that was read counts as merged, since a listing may lack any. --- */

struct reader {
    struct protection *pr;
    struct series_job *job; /* NULL: the leader reads. */
};

static bool is_unmerged(void *reader, const char *series)
{
    assert(task_loop() == 0);
    return json_object_get(((struct reader *)reader)->pr->merged, series) == NULL;
}

WAITS static int merge_copy(void *reader, const Rs__ProtectedBucket *copy)
{
    const struct reader *r = reader;
    int failure = 0;
    const struct merge merge = {copy, &failure};
    int rc = r->job ? series_job_edit(r->job, add_newer_snapshots, &merge)
                    : protection_edit(r->pr, PROTECTED_BUCKET, copy->id, add_newer_snapshots, &merge);

    if (rc || failure)
        return rc ? rc : failure;
    json_object_set_new(r->pr->merged, copy->id, json_null());
    return 0;
}

/* Records that came from a backup of the control store lack the snapshots that were made after that backup. */
static bool may_be_behind(struct protection *pr)
{
    const struct targets *targets = pr->cloud->services->targets;

    if (target_last_restore(targets)->restored_at == 0 || target_last_restore(targets)->recovering)
        return false;
    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after)
        if (PROTECTED_BUCKET_OF(r)->absent)
            return true;
    return target_rolled_back_at(targets) != 0;
}

int protection_merge_series(struct series_job *job, const char *target, struct error *err)
{
    struct targets *targets = job->pr->cloud->services->targets;
    struct reader reader = {job->pr, job};
    char name[TARGET_NAME_MAX + 1];
    const struct bucket_catalog catalog = {job->pr->cloud->control, targets, name, &job->lock};

    snprintf(name, sizeof name, "%s", target);
    if (!target_rolled_back_at(targets) || !target_find(targets, name) ||
        !is_unmerged(&reader, job->lock.name))
        return 0;
    return bucket_catalog_get(&catalog, job->lock.name, merge_copy, &reader, err);
}

/* Asks by name for the series that have a record, and that the listing has left out. */
WAITS static int merge_unlisted(struct reader *reader, const struct bucket_catalog *catalog)
{
    json_t *series = json_array();
    int rc = series ? 0 : -ENOMEM;

    MIRROR_EACH_BY(r, &reader->pr->mirror, PROTECTED_BUCKET, "target", catalog->target) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);

        if (is_unmerged(reader, b->id) && json_array_append_new(series, json_string(b->id)))
            rc = -ENOMEM;
    }
    for (size_t i = 0; rc == 0 && i < json_array_size(series); i++)
        rc = bucket_catalog_get(catalog, json_string_value(json_array_get(series, i)), merge_copy, reader,
                                &(struct error){0});
    json_decref(series);
    return rc;
}

/* Only a listing leads to a bucket that was made and deleted after the records' backup. So the listing is repeated
 * for as long as such a bucket's backups are kept, with pauses that double up to a day. */
static bool is_listing_due(struct protection *pr, const char *target, bool requested)
{
    const struct targets *targets = pr->cloud->services->targets;
    int64_t listed_at = json_integer_value(json_object_get(pr->catalogs, target));
    int64_t pause = MIN(llabs(listed_at - target_last_restore(targets)->restored_at), PROTECTION_DAY_US);

    if (listed_at == 0)
        return true;
    if (protection_has_expired(targets, 0, pr->cloud->env))
        return false;
    return requested || llabs(protection_now_us(pr) - listed_at) >= pause;
}

void protection_merge_catalogs(struct protection *pr, bool requested)
{
    struct targets *targets = pr->cloud->services->targets;
    struct reader reader = {pr, NULL};
    char name[TARGET_NAME_MAX + 1] = "";
    const struct bucket_catalog catalog = {pr->cloud->control, targets, name, NULL};

    for (const Rs__Target *target; (target = target_next(targets, name)) != NULL && !task_cancelled();) {
        snprintf(name, sizeof name, "%s", target->name);
        if (target->bucket[0] == '\0' || !is_listing_due(pr, name, requested) || !may_be_behind(pr))
            continue;
        int rc = bucket_catalog_each(&catalog, is_unmerged, merge_copy, &reader, &(struct error){0});
        if (rc == 0)
            rc = merge_unlisted(&reader, &catalog);
        /* Each scan tries again until the first success. Later, a silent target must not hold up every scan. */
        if (rc == 0 || json_object_get(pr->catalogs, name))
            json_object_set_new(pr->catalogs, name, json_integer(protection_now_us(pr)));
    }
}
