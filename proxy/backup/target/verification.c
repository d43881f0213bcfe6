/* proxy/backup/target/verification.c - see verification.h. */
#include "proxy/backup/target/verification.h"

#include <assert.h>
#include <stdlib.h>

#define DAY_US (1440 * VERIFY_MINUTE_US)
#define AT_ONCE INT64_MIN

enum { DAY_S = 86400, GRACE_DAYS = 9, BUDGETED_GRACE_DAYS = 90 };

/* An error makes no backup due that is current, and ends no damage. */
/* clang-format off */
static const enum verify_state moves[VERIFY_STATES][VERIFY_EVENTS] = {
    /*                    ON_EXPIRY         ON_PROGRESS       ON_ERROR        ON_SKIP         ON_DAMAGE */
    [VERIFY_CURRENT]   = {VERIFY_EXPIRED,   VERIFY_UNDER_WAY, VERIFY_CURRENT, VERIFY_SKIPPED, VERIFY_DAMAGED},
    [VERIFY_EXPIRED]   = {VERIFY_EXPIRED,   VERIFY_UNDER_WAY, VERIFY_FAILED,  VERIFY_SKIPPED, VERIFY_DAMAGED},
    [VERIFY_UNDER_WAY] = {VERIFY_UNDER_WAY, VERIFY_UNDER_WAY, VERIFY_FAILED,  VERIFY_SKIPPED, VERIFY_DAMAGED},
    [VERIFY_FAILED]    = {VERIFY_FAILED,    VERIFY_UNDER_WAY, VERIFY_FAILED,  VERIFY_SKIPPED, VERIFY_DAMAGED},
    [VERIFY_SKIPPED]   = {VERIFY_SKIPPED,   VERIFY_UNDER_WAY, VERIFY_FAILED,  VERIFY_SKIPPED, VERIFY_DAMAGED},
    [VERIFY_DAMAGED]   = {VERIFY_EXPIRED,   VERIFY_UNDER_WAY, VERIFY_DAMAGED, VERIFY_SKIPPED, VERIFY_DAMAGED},
};
/* clang-format on */

void verification_move(struct verification *v, enum verify_event event)
{
    assert(v->state < VERIFY_STATES && event < VERIFY_EVENTS);
    v->state = moves[v->state][event];
}

bool verification_has_expired(const struct verification *v, int64_t now_us)
{
    assert(v->period_days > 0);
    return llabs(now_us - v->verified_us) > v->period_days * DAY_US;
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

/* A start that is far ahead is from before the clock was set back, and must hold nothing up. */
static int64_t end_pause(int64_t start_us, int64_t pause_us, int64_t now_us)
{
    return start_us - now_us > pause_us ? AT_ONCE : start_us + pause_us;
}

/* A target that had lost data may get it back. Each pause is as long as the damage is old, so the pauses double. */
static int64_t choose_recheck_pause(const struct verification *v)
{
    if (v->damage_age_us < VERIFY_MINUTE_US)
        return VERIFY_MINUTE_US;
    if (v->damage_age_us > VERIFY_RECHECK_DAYS_MAX * DAY_US)
        return VERIFY_RECHECK_DAYS_MAX * DAY_US;
    return v->damage_age_us;
}

int64_t verification_due_us(const struct verification *v, int64_t now_us)
{
    if (v->state == VERIFY_CURRENT)
        return end_pause(v->verified_us, v->period_days * DAY_US, now_us);
    if (v->requested)
        return AT_ONCE;
    if (v->state == VERIFY_FAILED && !v->target_answered)
        return end_pause(v->tried_us, VERIFY_RETRY_MINUTES * VERIFY_MINUTE_US, now_us);
    if (v->state == VERIFY_SKIPPED)
        return end_pause(v->tried_us, VERIFY_SKIPPED_DAYS * DAY_US, now_us);
    if (v->state == VERIFY_DAMAGED)
        return end_pause(v->tried_us, choose_recheck_pause(v), now_us);
    return AT_ONCE;
}
