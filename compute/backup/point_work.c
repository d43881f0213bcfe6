/* The agent of recovery points.
 *
 *   QUEUED ---> CAPTURING ---> HANDING ---> SAVING ---> available
 *     ^            |  |           |           |
 *     '-- again ---'  '-----------'-----------'-------> error, CLEANING
 *
 * A capture that was interrupted is thrown away, because nobody knows whether the guest was still frozen. */
#include "base/counter.h"
#include "base/log_event.h"
#include "compute/backup/private.h"
#include "proxy/block/api/lazy_restore.h"

COUNTER(recovery_points_made, "Recovery points of servers and volumes that were completed.");
COUNTER(recovery_points_failed, "Recovery points of servers and volumes that could not be made.");

enum {
    CAPTURES_MAX = 8, /* Over seven minutes: longer than a dead host's servers take to restart. */
    CAPTURE_PAUSE_TRIES = 15,
    UNSEEN_TRIES_MAX = 3 /* The source may be so new that this proxy does not know it yet. */
};

size_t point_count_parts(const struct recovery *recovery, const Rs__RecoveryPoint *point,
                         enum part_state state)
{
    size_t count = 0;

    for (size_t i = 0; i < point->n_parts; i++)
        count += part_state(recovery, point, point->parts[i], NULL) == state;
    return count;
}

const char *point_status(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    if (text_is(point->status, "available") && point_count_parts(recovery, point, PART_GOOD) < point->n_parts)
        return "incomplete";
    return point->status;
}

bool point_is_damaged(const struct recovery *recovery, const Rs__RecoveryPoint *point, struct error *why)
{
    for (size_t i = 0; text_is(point->status, "available") && i < point->n_parts; i++) {
        const Rs__RecoveryPart *part = point->parts[i];
        enum part_state state = part_state(recovery, point, part, why);

        if (state == PART_GOOD)
            continue;
        if (why && (state != PART_FAILED || why->text[0] == '\0'))
            error_set(why, -ENOENT, "Its %s %s is gone or cannot be used.", part->type, part->id);
        return true;
    }
    return false;
}

static bool is_abandoned(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    return project_is_gone(recovery, point->project_id) &&
           point_count_parts(recovery, point, PART_MISSING) == point->n_parts;
}

bool point_wants(void *recovery, const struct mirror_record *record)
{
    return POINT_OF(record)->stage != STAGE(DONE) || is_abandoned(recovery, POINT_OF(record));
}

/* --- Outcomes. --- */

/* After a control store is restored in a new cloud, sources are in error, and a backup that it knows as unfinished may
 * be whole at the target: the newest that there is. */
static bool may_be_last_copy(struct attempt *a, const Rs__RecoveryPoint *point)
{
    const struct mirror_record *server =
        mirror_get(&a->recovery->nova->rest.mirror, SERVER, point->source_id);
    struct cinder_volume volume;

    if ((!point->handed && point->stage != STAGE(HANDING)) || point->target[0] == '\0')
        return false;
    if (text_is(point->source_type, "server"))
        return server == NULL || text_is(SERVER_OF(server)->vm_state, "error");
    return cinder_volume_get(a->services->cinder, point->source_id, a->arena, &volume) != 0 ||
           text_is(volume.status, "error");
}

static void log_point_done(const Rs__RecoveryPoint *point, const char *verb)
{
    log_event(LOG_EVENT(LOG_INFO, "recovery_point.done", .kind = "point", .id = point->id,
                        .name = point->name, .verb = verb, .project = point->project_id));
}

WAITS static int give_up_point(struct attempt *a, Rs__RecoveryPoint *point, int rc)
{
    point->status = "error";
    point->stage = may_be_last_copy(a, point) ? STAGE(DONE) : STAGE(CLEANING);
    point->fail_reason = attempt_reason(a, rc);
    point->attempts = 0;
    rc = attempt_commit(a, NULL, &point->base);
    if (rc)
        return rc;
    counter_inc(recovery_points_failed);
    log_event_with(LOG_EVENT(LOG_WARN, "recovery_point.failed", .kind = "point", .id = point->id,
                             .name = point->name, .verb = "create", .project = point->project_id,
                             .failed = true, .why = point->fail_reason),
                   "%s=%s", point->source_type, point->source_id);
    return 0;
}

/* Tells the project what it is waiting for. */
WAITS static int keep_waiting(struct attempt *a, Rs__RecoveryPoint *point, char *reason)
{
    if (!text_is(point->fail_reason, reason)) {
        point->fail_reason = reason;
        attempt_commit(a, NULL, &point->base);
    }
    return -EAGAIN;
}

WAITS static int retry_or_give_up(struct attempt *a, Rs__RecoveryPoint *point, int rc)
{
    if (rc == -ECANCELED)
        return rc;
    if (attempt_may_pass(rc) && a->tries < BUSY_TRIES_MAX)
        return keep_waiting(a, point, attempt_reason(a, rc));
    return give_up_point(a, point, rc);
}

WAITS static int drop_parts(struct attempt *a, const Rs__RecoveryPoint *point)
{
    int result = capture_release(a, point);

    for (size_t i = 0; i < point->n_parts; i++) {
        int rc = point_part_drop(a, point, point->parts[i]);
        if (rc && rc != -EAGAIN)
            return rc;
        result = result ? result : rc;
    }
    return result;
}

/* --- Stages. --- */

WAITS static int hand_over(struct attempt *a, Rs__RecoveryPoint *point)
{
    Rs__RecoveryDocument *document = NULL;
    int rc = capture_release(a, point);

    if (rc == 0)
        rc = document_load(a->recovery, point, a->arena, &document, a->err);
    for (size_t i = 0; i < point->n_parts && rc == 0; i++)
        rc = point_part_begin(a, point, point->parts[i], document);
    if (rc)
        return retry_or_give_up(a, point, rc);
    point->stage = STAGE(SAVING);
    point->handed = true;
    point->fail_reason = "";
    return attempt_commit(a, NULL, &point->base);
}

WAITS static int discard_capture(struct attempt *a, Rs__RecoveryPoint *point)
{
    /* The store may have taken the commit that ended the capture, though the mirror does not show it yet. */
    if (point->fail_reason[0] == '\0') {
        point->fail_reason = "The capture was interrupted.";
        return attempt_commit(a, NULL, &point->base);
    }
    int rc = drop_parts(a, point);
    if (rc)
        return retry_or_give_up(a, point, rc);
    point->n_parts = 0;
    point->stage = STAGE(QUEUED);
    if (point->attempts < CAPTURES_MAX)
        return attempt_commit(a, NULL, &point->base);
    return give_up_point(
        a, point,
        error_set(a->err, -E_UNAVAILABLE, "The disks could not be snapshotted. %s", point->fail_reason));
}

WAITS static int capture(struct attempt *a, Rs__RecoveryPoint *point)
{
    if (a->tries < point->attempts * CAPTURE_PAUSE_TRIES)
        return -EAGAIN;
    int rc = capture_plan(a, point);
    if (rc == -ENOENT && a->tries < UNSEEN_TRIES_MAX)
        return -EAGAIN;
    if (rc) {
        point->n_parts = 0;
        return retry_or_give_up(a, point, rc);
    }
    for (size_t i = 0; i < point->n_parts && rc == 0; i++)
        rc = cinder_lazy_check(a->services->cinder, point->parts[i]->disk_id, a->err);
    if (rc) {
        point->n_parts = 0;
        return rc == -EAGAIN ? keep_waiting(a, point, attempt_reason(a, rc)) : give_up_point(a, point, rc);
    }
    point->stage = STAGE(CAPTURING);
    point->attempts++;
    point->fail_reason = "";
    rc = attempt_commit(a, NULL, &point->base);
    if (rc)
        return rc;
    rc = capture_take(a, point);
    if (rc == -ECANCELED)
        return rc;
    if (rc && !attempt_may_pass(rc))
        return give_up_point(a, point, rc);
    if (rc)
        point->fail_reason = attempt_reason(a, rc);
    else
        point->stage = STAGE(HANDING);
    return attempt_commit(a, NULL, &point->base);
}

WAITS static int await_parts(struct attempt *a, Rs__RecoveryPoint *point)
{
    char *reason = "";
    bool making = false;

    for (size_t i = 0; i < point->n_parts; i++) {
        const Rs__RecoveryPart *part = point->parts[i];
        struct error why;
        int rc = part_state(a->recovery, point, part, NULL) == PART_MISSING ? part_refresh(a, part) : 0;

        if (rc)
            return rc;
        enum part_state state = part_state(a->recovery, point, part, &why);
        if (state == PART_GOOD)
            continue;
        error_set(a->err, -EIO, "The %s %s %s%s%.300s", part->type, part->id,
                  state == PART_MAKING ? "is delayed" : "failed or was deleted", why.text[0] ? ": " : ".",
                  why.text);
        if (state != PART_MAKING)
            return give_up_point(a, point, -EIO);
        making = true;
        if (why.text[0])
            reason = attempt_reason(a, -EIO);
    }
    if (making)
        return keep_waiting(a, point, reason);
    if (point->keep_span) { /* From now, because a first backup can take longer than the span. */
        point->keep_until = recovery_now_us(a->recovery) + point->keep_span;
        int rc = point_date_backups(a->recovery, point);
        if (rc)
            return rc;
    }
    struct txn *txn = attempt_txn(a);
    if (txn == NULL)
        return -ENOMEM;
    if (text_is(point->method, "backup"))
        document_drop(txn, point->id);
    point->status = "available";
    point->stage = STAGE(DONE);
    point->fail_reason = "";
    int rc = attempt_commit(a, txn, &point->base);
    if (rc)
        return rc;
    counter_inc(recovery_points_made);
    log_point_done(point, "create");
    return 0;
}

/* A failed point stays as a record without parts. */
WAITS static int remove_parts(struct attempt *a, Rs__RecoveryPoint *point)
{
    bool failed = point->stage == STAGE(CLEANING);
    /* The first round also repeats deletions that have failed before. */
    bool stuck = point->attempts > 0 && point_count_parts(a->recovery, point, PART_UNDELETED) > 0;
    int rc = stuck ? error_set(a->err, -EINVAL, "A snapshot or backup of it could not be deleted.")
                   : drop_parts(a, point);

    if (rc == -EAGAIN && point->attempts == 0) {
        point->attempts = 1;
        return attempt_commit(a, NULL, &point->base);
    }
    if (rc && attempt_may_pass(rc))
        return rc;
    point->stage = STAGE(DONE);
    if (rc && !failed) {
        point->status = "error_deleting";
        point->fail_reason = attempt_reason(a, rc);
    }
    if (rc)
        return attempt_commit(a, NULL, &point->base);
    struct txn *txn = attempt_txn(a);
    if (txn == NULL)
        return -ENOMEM;
    document_drop(txn, point->id);
    point->n_parts = 0;
    rc = attempt_commit(a, txn, failed ? &point->base : NULL);
    if (rc == 0 && !failed)
        log_point_done(point, "delete");
    return rc;
}

/* A clock that was ahead may have marked a point whose date has not come. That point stays fit for a restore. */
WAITS static int delete_unless_kept(struct attempt *a, Rs__RecoveryPoint *point)
{
    if (point->erased || !point_is_kept(a->services->env, point))
        return remove_parts(a, point);
    point->status = "available";
    point->stage = STAGE(DONE);
    return attempt_commit(a, NULL, &point->base);
}

WAITS static int run_stage(struct attempt *a, Rs__RecoveryPoint *point)
{
    switch (point->stage) {
    case STAGE(QUEUED):
        return capture(a, point);
    case STAGE(CAPTURING):
        return discard_capture(a, point);
    case STAGE(HANDING):
        return hand_over(a, point);
    case STAGE(SAVING):
        return await_parts(a, point);
    case STAGE(CLEANING):
        return remove_parts(a, point);
    case STAGE(DELETING):
        return delete_unless_kept(a, point);
    case STAGE(DONE):
        return is_abandoned(a->recovery, point) ? remove_parts(a, point) : 0;
    default:
        return -EAGAIN; /* A later release's. */
    }
}

int point_work(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct recovery *recovery = ctx;
    struct attempt a = {.recovery = recovery,
                        .agent = recovery->points,
                        .kind = POINT,
                        .key = key,
                        .tries = tries,
                        .arena = arena,
                        .err = err};
    Rs__RecoveryPoint *point = attempt_open(&a);
    int rc = point ? run_stage(&a, point) : 0;

    return attempt_result(&a, rc);
}
