/* admin/backup/protect/protection_removal.c - see protection.h: the last backup of a project that is being removed. */
#include "admin/backup/protect/protection_private.h"

struct last_backup {
    struct protection *pr;
    const Rs__ProtectionPlan *plan;
    bool waiting;
    struct error failure;
};

/* A bucket shows the warnings of its earlier backup until the new one has ended. */
static bool is_earlier_warning(const struct last_backup *last, const struct protected_item *item)
{
    if (strcmp(item->kind, "bucket") != 0)
        return false;
    MIRROR_EACH_BY(r, &last->pr->mirror, PROTECTED_BUCKET, "project_id", item->project)
        if (strcmp(PROTECTED_BUCKET_OF(r)->failure, item->failure) == 0)
            return false;
    return item->working;
}

static void check_item(void *ctx, const struct protected_item *item)
{
    struct last_backup *last = ctx;

    if (strcmp(item->project, last->plan->id) != 0 || item->saved_at >= last->plan->removal_at)
        return;
    last->waiting = true;
    if (item->failure[0] && !is_earlier_warning(last, item))
        error_set(&last->failure, -E_CONFLICT, "%s '%s': %s", item->kind, item->name, item->failure);
}

WAITS static int store_plan(struct protection *pr, const Rs__ProtectionPlan *plan)
{
    struct arena arena;
    struct txn txn;

    arena_init(&arena, PROTECTION_ARENA);
    txn_begin(&txn, &pr->mirror, &arena);
    txn_set(&txn, PLAN, plan->id, &plan->base);
    int rc = txn_commit(&txn);
    arena_done(&arena);
    return rc == -E_CONDITION ? -EAGAIN : rc;
}

int protection_back_up_last(struct cloud *cloud, const char *project, bool was_enabled, struct error *err)
{
    struct protection *pr = cloud->services->protection;
    const Rs__ProtectionPlan *present = protection_plan(pr, project);
    int64_t now_us = protection_now_us(pr);

    assert(task_loop() == 0);
    if (present == NULL || protection_is_paused(pr) || protection_project_is_deleted(pr, project))
        return 0;
    Rs__ProtectionPlan plan = *present;
    plan.id = (char *)project;
    plan.inherited |= strcmp(present->id, CLOUD_PLAN) == 0;
    if (was_enabled || plan.removal_at == 0 ||
        plan.removal_at > plan.requested_at) { /* The last: the clock was set back. */
        plan.removal_at = plan.requested_at = now_us;
        plan.removal_saved = false;
        int rc = store_plan(pr, &plan);
        return rc ? rc : -EAGAIN;
    }
    if (plan.removal_saved)
        return 0;
    if (plan.scanned_at < plan.removal_at)
        return -EAGAIN;

    struct last_backup last = {.pr = pr, .plan = &plan};
    recovery_each_source(cloud->services->recovery, protection_plans(pr), check_item, &last);
    protection_each_image(pr, check_item, &last);
    protection_each_bucket(pr, check_item, &last);
    if (last.waiting && last.failure.code == 0)
        return -EAGAIN;
    plan.removal_saved = !last.waiting;
    plan.removal_at = last.waiting ? 0 : plan.removal_at; /* After a failure, the next removal asks again. */
    *err = last.failure;
    int rc = store_plan(pr, &plan);
    return rc ? rc : last.failure.code;
}
