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

int protection_merge_catalog(struct protection *pr, const char *target, struct error *err)
{
    struct targets *targets = pr->cloud->services->targets;
    char name[TARGET_NAME_MAX + 1];

    assert(task_loop() == 0);
    if (!target_rolled_back_at(targets) || !target_find(targets, target) ||
        json_object_get(pr->merged, target))
        return 0;
    snprintf(name, sizeof name, "%s", target);
    int rc =
        bucket_catalog_each(&(struct bucket_catalog){pr->cloud->control, targets, name}, merge_copy, pr, err);
    if (rc == 0)
        json_object_set_new(pr->merged, name, json_null());
    return rc;
}

void protection_merge_catalogs(struct protection *pr)
{
    struct targets *targets = pr->cloud->services->targets;
    char name[TARGET_NAME_MAX + 1] = "";

    for (const Rs__Target *target; (target = target_next(targets, name)) != NULL && !task_cancelled();) {
        snprintf(name, sizeof name, "%s", target->name);
        if (target->bucket[0]) /* After a failure, the next scan tries again. */
            protection_merge_catalog(pr, name, &(struct error){0});
    }
}
