/* The agent of schedules: begins runs, notes how they ended, and applies retention.
 *
 * A run's point and the slot that it serves are written in one transaction, so each slot has at most one run. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/log_event.h"
#include "compute/backup/private.h"
#include "compute/backup/retention.h"
#include "proto/cinder.pb-c.h"
#include "proxy/backup/target/keep_until.h"
#include "proxy/backup/target/state.h"

COUNTER(schedule_runs, "Runs that backup and snapshot schedules began at their time.");
COUNTER(schedule_slots_missed,
        "Times of schedules that got no run, after an outage or a run that took too long.");
COUNTER(recovery_points_pruned, "Recovery points that retention deleted.");

enum {
    LATE_S = 600,       /* After a slot whose run has not begun. */
    STRUGGLE_S = 3600,  /* A run that is being retried for so long is late too. */
    PRUNE_AT_ONCE = 32, /* Points in one transaction. */
};

/* Disks that have not come back yet must not be backed up, and a rehearsal cannot store anything at a target. */
static bool is_paused(const struct recovery *recovery, const Rs__RecoverySchedule *s)
{
    const Rs__TargetRestore *restore = target_last_restore(recovery->targets);

    return restore->recovering || (restore->rehearsal && s->target[0]);
}

static const Rs__RecoveryPoint *running_point(const struct recovery *recovery, const Rs__RecoverySchedule *s)
{
    const struct mirror_record *record = mirror_get(&recovery->rest.mirror, POINT, s->running);

    return record ? POINT_OF(record) : NULL;
}

static bool is_running(const struct recovery *recovery, const Rs__RecoverySchedule *s)
{
    const Rs__RecoveryPoint *point = running_point(recovery, s);

    return point && text_is(point->status, "creating");
}

static bool has_lost_newest(const struct recovery *recovery, const Rs__RecoverySchedule *s)
{
    const Rs__RecoveryPoint *newest = NULL;

    MIRROR_EACH_BY(r, &recovery->rest.mirror, POINT, "schedule_id", s->id)
        if (text_is(POINT_OF(r)->status, "available") && (newest == NULL || POINT_OF(r)->run > newest->run))
            newest = POINT_OF(r);
    return newest && point_is_damaged(recovery, newest, NULL);
}

/* After an outage, the run that an operator asks for can end before the missed slot is served. */
static bool is_overdue(const Rs__RecoverySchedule *s, int64_t now)
{
    int64_t extra = s->extra_run_at / 1000000;
    int64_t began = extra > s->last_slot && extra <= now ? extra : s->last_slot;

    return now - began > s->interval_s + LATE_S;
}

const char *schedule_source_name(const struct recovery *recovery, const Rs__RecoverySchedule *s)
{
    if (text_is(s->source_type, "server")) {
        const struct mirror_record *r = mirror_get(&recovery->nova->rest.mirror, SERVER, s->source_id);

        return r && !text_is(SERVER_OF(r)->vm_state, "soft-delete") ? SERVER_OF(r)->name : NULL;
    }
    if (rest_is_word("volume share", slice_str(s->source_type))) {
        const struct mirror *cinder = &cinder_rest(recovery->nova->options.cinder)->mirror;
        const struct mirror_record *r = mirror_get(cinder, mirror_kind_of(cinder, "volume/"), s->source_id);
        const Rs__CinderVolume *volume = r ? MIRROR_MESSAGE(r, Rs__CinderVolume) : NULL;

        return volume && text_is(volume->project_id, s->project_id) ? volume->name : NULL;
    }
    return "";
}

enum schedule_state schedule_state(const struct recovery *recovery, const Rs__RecoverySchedule *s,
                                   const char **ret_why)
{
    const Rs__RecoveryPoint *point = is_running(recovery, s) ? running_point(recovery, s) : NULL;
    int64_t now = env_wall(recovery->rest.env) / NS_PER_S;
    bool retrying = point && point->fail_reason[0];

    *ret_why = s->fail_reason;
    if (!s->enabled || is_paused(recovery, s))
        return SCHEDULE_DISABLED;
    if (retrying && now - point->created_at / 1000000 > STRUGGLE_S) {
        *ret_why = point->fail_reason;
        return SCHEDULE_LATE;
    }
    if (is_overdue(s, now)) {
        *ret_why = point ? "the run before has not finished" : "the run has not begun";
        return SCHEDULE_LATE;
    }
    if (schedule_source_name(recovery, s) == NULL) {
        if (s->protection) /* Protection is about to turn it off. */
            return SCHEDULE_DISABLED;
        *ret_why = text_is(s->source_type, "server") ? "The server was deleted."
                                                     : "The volume was deleted or transferred.";
        if (text_is(s->source_type, "share"))
            *ret_why = "The share was deleted.";
        return SCHEDULE_FAILED;
    }
    if (s->fail_reason[0] == '\0' && has_lost_newest(recovery, s))
        *ret_why = "The newest recovery point is damaged, or lacks a disk.";
    return (*ret_why)[0] ? SCHEDULE_FAILED : SCHEDULE_OK;
}

static enum calendar_step step_of(const struct recovery *recovery, const Rs__RecoverySchedule *s)
{
    if (!s->enabled)
        return CALENDAR_WAIT;
    return calendar_step(schedule_calendar(s), s->last_slot, env_wall(recovery->rest.env) / NS_PER_S);
}

bool schedule_wants(void *recovery, const struct mirror_record *record)
{
    const Rs__RecoverySchedule *s = SCHEDULE_OF(record);

    if (is_paused(recovery, s))
        return false;
    if (s->running[0])
        return !is_running(recovery, s);
    return s->prune || step_of(recovery, s) != CALENDAR_WAIT || project_is_gone(recovery, s->project_id);
}

/* --- Runs. --- */

int schedule_begin_run(struct recovery *recovery, struct txn *txn, Rs__RecoverySchedule *s,
                       Rs__RecoveryPoint **ret_point)
{
    Rs__RecoveryPoint *point = record_new(txn->arena, &rs__recovery_point__descriptor);

    if (point == NULL)
        return -ENOMEM;
    point->project_id = s->project_id;
    point->user_id = s->user_id;
    point->name = s->name;
    point->source_type = s->source_type;
    point->source_id = s->source_id;
    point->method = s->method;
    point->target = s->target;
    point->schedule_id = s->id;
    point->protection = s->protection;
    point->keep_span = s->protection ? schedule_keep_span_us(s) : 0;
    point->run = s->runs + 1;
    int rc = point_queue(recovery, txn, point);
    if (rc)
        return rc;
    s->runs = point->run;
    s->running = point->id;
    *ret_point = point;
    return 0;
}

WAITS static int serve_slot(struct attempt *a, struct txn *txn, Rs__RecoverySchedule *s)
{
    int64_t now = env_wall(a->services->env) / NS_PER_S, before = s->last_slot;
    enum calendar_step step = step_of(a->recovery, s);
    Rs__RecoveryPoint *point;

    if (step == CALENDAR_WAIT)
        return 0;
    s->last_slot = calendar_slot(schedule_calendar(s), now);
    if (step == CALENDAR_REWIND)
        return attempt_commit(a, txn, &s->base);
    int rc = schedule_begin_run(a->recovery, txn, s, &point);
    if (rc == -E_LIMIT)
        s->fail_reason = "The project has as many recovery points as it may have.";
    else if (rc)
        return rc;
    rc = attempt_commit(a, txn, &s->base);
    if (rc)
        return rc;
    int64_t missed = s->last_slot > before ? (s->last_slot - before - 1) / s->interval_s : 0;
    counter_inc(schedule_runs);
    counter_add(schedule_slots_missed, missed);
    log_event_with(LOG_EVENT(LOG_INFO, "schedule.run", .kind = "schedule", .id = s->id),
                   "point=%s slot=%lld missed=%lld", s->running, (long long)s->last_slot, (long long)missed);
    return 0;
}

WAITS static int store_result(struct attempt *a, struct txn *txn, Rs__RecoverySchedule *s)
{
    const Rs__RecoveryPoint *point = running_point(a->recovery, s);

    if (point && text_is(point->status, "available")) {
        s->fail_reason = "";
        s->succeeded_at = point->taken_at;
    } else if (point && text_is(point->status, "error")) {
        s->fail_reason = arena_str(a->arena, slice_str(point->fail_reason));
    } else {
        s->fail_reason = "The run's recovery point was deleted before it was finished.";
    }
    s->running = "";
    s->prune = true;
    return s->fail_reason ? attempt_commit(a, txn, &s->base) : -ENOMEM;
}

/* --- Retention. --- */

static int newest_first(const void *a, const void *b)
{
    int64_t x = POINT_OF(*(const struct mirror_record *const *)a)->run;
    int64_t y = POINT_OF(*(const struct mirror_record *const *)b)->run;

    return (x < y) - (x > y);
}

static enum retention_kind kind_of(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    const char *status = point_status(recovery, point);

    if (text_is(status, "available"))
        return RETENTION_GOOD;
    bool holds_data = point->stage == STAGE(DONE) && point->n_parts > 0;
    return text_is(status, "error") && !holds_data ? RETENTION_FAILED : RETENTION_DAMAGED;
}

/* The newest point of a week, say, is known only when the next week has one. Returns how many dates it has extended. */
static uint32_t extend_dates(struct txn *txn, const int64_t keep[KEEP_RULES],
                             const struct mirror_record **records, const struct retention_point *points,
                             uint32_t count)
{
    const struct retention_point *next = NULL;
    uint32_t extended = 0;

    for (uint32_t i = 0; i < count && extended < PRUNE_AT_ONCE; i++) {
        Rs__RecoveryPoint point = *POINT_OF(records[i]);

        if (points[i].kind != RETENTION_GOOD)
            continue;
        int64_t span_s = next ? retention_closing_span_s(keep, points[i].time_s, next->time_s) : 0;
        next = &points[i];
        if (point.keep_until && keep_until_extend(&point.keep_until, point.taken_at + span_s * 1000000)) {
            txn_replace(txn, records[i], &point.base);
            extended++;
        }
    }
    return extended;
}

WAITS static int prune(struct attempt *a, struct txn *txn, Rs__RecoverySchedule *s)
{
    const int64_t keep[KEEP_RULES] = SCHEDULE_RULES(s);
    uint32_t room = mirror_count_by(txn->mirror, POINT, "schedule_id", s->id) + 1, count = 0, deleted = 0;
    const struct mirror_record **records = arena_array(a->arena, const struct mirror_record *, room);
    struct retention_point *points = arena_array(a->arena, struct retention_point, room);

    if (records == NULL || points == NULL)
        return -ENOMEM;
    MIRROR_EACH_BY(r, txn->mirror, POINT, "schedule_id", s->id)
        if (!rest_is_word("creating deleting", slice_str(POINT_OF(r)->status)))
            records[count++] = r;
    qsort(records, count, sizeof(const struct mirror_record *), newest_first);
    for (uint32_t i = 0; i < count; i++)
        points[i] = (struct retention_point){.time_s = POINT_OF(records[i])->taken_at / 1000000,
                                             .kind = kind_of(a->recovery, POINT_OF(records[i]))};
    if (extend_dates(txn, keep, records, points, count))
        return attempt_commit(a, txn, &s->base);
    retention_mark(keep, points, count);
    bool anchored = false;
    for (uint32_t i = 0; i < count && deleted < PRUNE_AT_ONCE; i++) {
        if (!anchored && points[i].kind == RETENTION_GOOD) {
            assert(points[i].keep);
            txn_require_same(txn, records[i]); /* Its owner may be deleting it at this moment. */
            anchored = true;
        }
        int rc = points[i].keep ? -EBUSY : point_delete(txn, records[i]);
        if (rc && rc != -EBUSY)
            return rc;
        deleted += rc == 0;
    }
    s->prune = deleted == PRUNE_AT_ONCE;
    int rc = attempt_commit(a, txn, &s->base);
    if (rc == 0)
        counter_add(recovery_points_pruned, deleted);
    return rc;
}

int schedule_work(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct recovery *recovery = ctx;
    struct attempt a = {.recovery = recovery,
                        .agent = recovery->schedules,
                        .kind = SCHEDULE,
                        .key = key,
                        .tries = tries,
                        .arena = arena,
                        .err = err};
    Rs__RecoverySchedule *s = attempt_open(&a);
    struct txn *txn = s ? attempt_txn(&a) : NULL;
    int rc;

    if (txn == NULL || is_running(recovery, s))
        return 0;
    if (s->running[0])
        rc = store_result(&a, txn, s);
    else if (project_is_gone(recovery, s->project_id))
        rc = attempt_commit(&a, txn, NULL);
    else if (s->prune)
        rc = prune(&a, txn, s);
    else
        rc = serve_slot(&a, txn, s);
    return attempt_result(&a, rc);
}
