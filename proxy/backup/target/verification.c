/* proxy/backup/target/verification.c - see verification.h. */
#include "proxy/backup/target/verification.h"

#include <assert.h>
#include <stdlib.h>

#define DAY_US (1440 * VERIFY_MINUTE_US)

enum {
    DAY_S = 86400,
    GRACE_DAYS = 9,
    BUDGETED_GRACE_DAYS = 90,
    RETRY_MINUTES = 10,
    PRESENCE_RETRY_MINUTES = 6 * 60,
    SKIPPED_DAYS = 3,    /* Long, because the next verification reads all again. */
    RECHECK_DAYS_MAX = 7 /* Between looks at a damaged backup. */
};

/* A target that had lost data may get it back. Each pause is as long as the damage is old, so the pauses double. */
static int64_t choose_recheck_pause(const struct verification *v)
{
    if (v->damage_age_us < VERIFY_MINUTE_US)
        return VERIFY_MINUTE_US;
    return v->damage_age_us < RECHECK_DAYS_MAX * DAY_US ? v->damage_age_us : RECHECK_DAYS_MAX * DAY_US;
}

bool verification_is_due(const struct verification *v, uint32_t period_days, int64_t requested_us,
                         int64_t now_us)
{
    bool owed = v->under_way || llabs(now_us - v->verified_us) > period_days * DAY_US;
    int64_t paused_us = llabs(now_us - v->tried_us);

    assert(period_days > 0);
    if (!owed && !v->skipped && !v->suspect && !v->unusable)
        return false;
    if (requested_us > v->tried_us)
        return true;
    if (v->skipped)
        return paused_us > SKIPPED_DAYS * DAY_US;
    if (v->unusable || !owed)
        return paused_us > choose_recheck_pause(v);
    bool target_is_back = v->answered_us > v->tried_us && v->answered_us <= now_us;
    return !v->failed || target_is_back || paused_us > RETRY_MINUTES * VERIFY_MINUTE_US;
}

bool verification_presence_is_due(const struct verification *v, int64_t requested_us, int64_t now_us)
{
    return v->wants_presence &&
           (requested_us > v->presence_tried_us ||
            llabs(now_us - v->presence_tried_us) > PRESENCE_RETRY_MINUTES * VERIFY_MINUTE_US);
}

/* Backups take turns, so one that keeps failing or never ends holds up no other. */
bool verification_goes_before(const struct verification *a, const struct verification *b)
{
    if (a->unusable != b->unusable)
        return b->unusable;
    if (a->tried_us != b->tried_us)
        return a->tried_us < b->tried_us;
    if (a->verified_us != b->verified_us)
        return a->verified_us < b->verified_us;
    if (a->parts_done != b->parts_done)
        return a->parts_done > b->parts_done;
    return a->taken_us > b->taken_us;
}

/* All first backups come due together, and the default budget spreads them over two months. */
uint32_t verification_overdue_days(uint32_t period_days)
{
    if (period_days >= VERIFY_TARGET_DAYS)
        return period_days + BUDGETED_GRACE_DAYS;
    uint32_t grace = period_days * GRACE_DAYS / VERIFY_CLUSTER_DAYS;
    return period_days + (grace > GRACE_DAYS ? grace : GRACE_DAYS);
}

uint64_t verification_needed_rate(uint64_t stored_bytes, uint32_t period_days)
{
    uint64_t days = verification_overdue_days(period_days) - period_days;

    return 2 * (stored_bytes / ((days < period_days ? days : period_days) * DAY_S));
}
