/* admin/backup/protect/protection_catalog.c - after a restore of the control store, lists the newer backups of buckets again. */
#include "admin/backup/protect/protection_private.h"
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

WAITS static int merge_copy(void *protection, const Rs__ProtectedBucket *copy)
{
    int failure = 0;
    int rc = protection_edit(protection, PROTECTED_BUCKET, copy->id, add_newer_snapshots,
                             &(struct merge){copy, &failure});

    return rc ? rc : failure;
}

WAITS static int merge_own_copy(void *job, const Rs__ProtectedBucket *copy)
{
    int failure = 0;
    int rc = series_job_edit(job, add_newer_snapshots, &(struct merge){copy, &failure});

    return rc ? rc : failure;
}

static bool needs_merge(struct protection *pr, const char *target)
{
    assert(task_loop() == 0);
    return target_find(pr->cloud->services->targets, target) && !json_object_get(pr->merged, target);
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
    struct protection *pr = job->pr;
    char name[TARGET_NAME_MAX + 1], key[sizeof name + BUCKET_SERIES_TEXT_MAX];
    const struct bucket_catalog catalog = {pr->cloud->control, pr->cloud->services->targets, name,
                                           &job->lock};

    snprintf(name, sizeof name, "%s", target);
    snprintf(key, sizeof key, "%s/%s", name, job->lock.name);
    if (!target_rolled_back_at(pr->cloud->services->targets) || !needs_merge(pr, name) ||
        json_object_get(pr->merged, key))
        return 0;
    int rc = bucket_catalog_get(&catalog, job->lock.name, merge_own_copy, job, err);
    if (rc == 0)
        json_object_set_new(pr->merged, key, json_null());
    return rc;
}

void protection_merge_catalogs(struct protection *pr)
{
    struct targets *targets = pr->cloud->services->targets;
    char name[TARGET_NAME_MAX + 1] = "";
    const struct bucket_catalog catalog = {pr->cloud->control, targets, name, NULL};

    for (const Rs__Target *target; (target = target_next(targets, name)) != NULL && !task_cancelled();) {
        snprintf(name, sizeof name, "%s", target->name);
        if (target->bucket[0] == '\0' || !needs_merge(pr, name) || !may_be_behind(pr))
            continue;
        /* After a failure, the next scan tries again. */
        if (bucket_catalog_each(&catalog, merge_copy, pr, &(struct error){0}) == 0)
            json_object_set_new(pr->merged, name, json_null());
    }
}
