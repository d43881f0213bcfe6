/* admin/protect/protection_catalog.c - after a restore of the control store, lists the newer backups of buckets again. */
#include "admin/protect/protection_private.h"
#include "proxy/bucket_backup/catalog.h"

struct merge {
    const Rs__ProtectedBucket *copy;
    int *rc;
};

static bool add_newer_snapshots(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    const struct merge *merge = arg;
    Rs__ProtectedBucket *b = record, *copy = record_copy(arena, &merge->copy->base);
    Rs__BucketSnapshotRef **all =
        arena_array(arena, Rs__BucketSnapshotRef *, b->n_snapshots + merge->copy->n_snapshots + 1);
    int64_t known_at = b->n_snapshots ? b->snapshots[0]->taken_at : 0;
    size_t count = 0;

    if (copy == NULL || all == NULL) {
        *merge->rc = -ENOMEM;
        return b->id[0];
    }
    if (b->erased || b->absent || copy->saved_at <= b->saved_at)
        return b->id[0];
    for (; count < copy->n_snapshots && copy->snapshots[count]->taken_at > known_at; count++)
        all[count] = copy->snapshots[count];
    for (size_t i = 0; i < b->n_snapshots; i++)
        all[count++] = b->snapshots[i];
    if (!b->id[0])
        *b = *copy;
    b->snapshots = all;
    b->n_snapshots = count;
    b->saved_at = copy->saved_at;
    b->mark = copy->mark;
    b->verified_at = b->verified_at ? b->verified_at : copy->verified_at;
    protection_date_snapshots(pr, b);
    return true;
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
    struct targets *targets = pr->cloud->services->targets;

    assert(task_loop() == 0);
    return target_rolled_back_at(targets) && target_find(targets, target) &&
           !json_object_get(pr->merged, target);
}

int protection_merge_series(struct series_job *job, const char *target, struct error *err)
{
    struct protection *pr = job->pr;
    char name[TARGET_NAME_MAX + 1], key[sizeof name + BUCKET_SERIES_TEXT_MAX];
    const struct bucket_catalog catalog = {pr->cloud->control, pr->cloud->services->targets, name,
                                           &job->lock};

    snprintf(name, sizeof name, "%s", target);
    snprintf(key, sizeof key, "%s/%s", name, job->lock.name);
    if (!needs_merge(pr, name) || json_object_get(pr->merged, key))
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
        if (target->bucket[0] == '\0' || !needs_merge(pr, name))
            continue;
        /* After a failure, the next scan tries again. */
        if (bucket_catalog_each(&catalog, merge_copy, pr, &(struct error){0}) == 0)
            json_object_set_new(pr->merged, name, json_null());
    }
}
