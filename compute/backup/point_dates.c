/* The keep-until dates of protected points (proxy/backup/target/keep_until.h).
 *
 * A point's backups have its date too, because the volume service deletes their bytes and checks the date there. */
#include "base/loops.h"
#include "compute/backup/private.h"
#include "compute/backup/protection.h"
#include "compute/backup/retention.h"
#include "control/mirror.h"
#include "proto/cinder_backup.pb-c.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/target/keep_until.h"
#include "proxy/backup/target/state.h"

#define GRACE_US (PROTECTION_KEEP_DELETED_DAYS * PROTECTION_DAY_US)

enum { DATES_ARENA = 16 * 1024 * 1024 };

int64_t schedule_keep_span_us(const Rs__RecoverySchedule *s)
{
    const int64_t keep[KEEP_RULES] = SCHEDULE_RULES(s);

    return retention_first_span_s(keep, s->interval_s) * 1000000;
}

/* A point of release 0.4, or one that was found at a target, has no date until recovery_follow_dates() has seen it. */
static bool lacks_date(const Rs__RecoveryPoint *point)
{
    return point->protection && point->keep_until == 0 && text_is(point->status, "available");
}

bool point_is_kept(struct env *env, const Rs__RecoveryPoint *point)
{
    return lacks_date(point) || !keep_until_has_passed(env, point->keep_until);
}

int point_date_backups(struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    int rc = 0;

    assert(point->protection);
    for (size_t i = 0; i < point->n_parts && rc == 0; i++)
        rc = cinder_backup_extend(recovery->nova->options.cinder, point->parts[i]->id, point->keep_until);
    return rc;
}

static const struct mirror_record *find_in_cinder(const struct recovery *recovery, const char *prefix,
                                                  const char *id)
{
    const struct mirror *mirror = &cinder_rest(recovery->nova->options.cinder)->mirror;

    return mirror_get(mirror, mirror_kind_of(mirror, prefix), id);
}

static bool source_exists(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    if (text_is(point->source_type, "server"))
        return mirror_get(&recovery->nova->rest.mirror, SERVER, point->source_id) != NULL;
    return find_in_cinder(recovery, "volume/", point->source_id) != NULL;
}

/* A volume of a server can be deleted alone, and the server's points are then its only backups. */
static uint32_t count_deleted_sources(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    uint32_t count = text_is(point->source_type, "server") && !source_exists(recovery, point);

    for (size_t i = 0; i < point->n_parts; i++)
        count += !point->parts[i]->own && !find_in_cinder(recovery, "volume/", point->parts[i]->disk_id);
    return count;
}

static const Rs__CinderBackup *find_backup(const struct recovery *recovery, const Rs__RecoveryPart *part)
{
    const struct mirror_record *record = find_in_cinder(recovery, "backup/", part->id);

    return record ? MIRROR_MESSAGE(record, Rs__CinderBackup) : NULL;
}

/* For a point that lacks a date. The rules may be keeping an old one as the newest of its month or year. */
static int64_t choose_first_date(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    const struct mirror_record *schedule = mirror_get(&recovery->rest.mirror, SCHEDULE, point->schedule_id);
    int64_t now_us = recovery_now_us(recovery);

    if (schedule == NULL)
        return now_us + (point->keep_span > GRACE_US ? point->keep_span : GRACE_US);
    const int64_t keep[KEEP_RULES] = SCHEDULE_RULES(SCHEDULE_OF(schedule));
    int64_t span_s = retention_closing_span_s(keep, point->taken_at / 1000000, now_us / 1000000);
    int64_t date = now_us + schedule_keep_span_us(SCHEDULE_OF(schedule));
    keep_until_extend(&date, point->taken_at + span_s * 1000000);
    return date;
}

/* True for a failed run without data, whose deletion no keep-until date may forbid. Two kinds of failed run do not count.
 * A run from before the control store's restore may be whole at the target. A server's run may have one whole disk. */
static bool holds_nothing(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    if (!text_is(point->status, "error") ||
        point->created_at < target_last_restore(recovery->targets)->restored_at)
        return false;
    return point_count_parts(recovery, point, PART_GOOD) == 0 &&
           point_count_parts(recovery, point, PART_MAKING) == 0;
}

/* True: the point has changed. */
static bool update_date(const struct recovery *recovery, Rs__RecoveryPoint *point)
{
    if (holds_nothing(recovery, point))
        return false;
    uint32_t deleted = count_deleted_sources(recovery, point);
    bool changes = !point->protection || lacks_date(point) || deleted != point->deleted_sources;

    point->protection = true;
    if (lacks_date(point))
        point->keep_until = choose_first_date(recovery, point);
    if (deleted > point->deleted_sources)
        keep_until_extend(&point->keep_until, recovery_now_us(recovery) + GRACE_US);
    int64_t rolled_back_at = target_rolled_back_at(recovery->targets);
    if (point->created_at < rolled_back_at) /* The lost records may have had a later date. */
        changes |= keep_until_extend(&point->keep_until, rolled_back_at + GRACE_US);
    point->deleted_sources = deleted;
    return changes;
}

static bool has_only_hidden_backups(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    for (size_t i = 0; i < point->n_parts; i++) {
        const Rs__CinderBackup *backup = find_backup(recovery, point->parts[i]);

        if (backup == NULL || !backup->hidden)
            return false;
    }
    return true;
}

/* Past its date, with no schedule to delete it, and its project has deleted its backups or was removed. */
static bool is_unwanted(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    if (point_is_kept(recovery->rest.env, point) ||
        mirror_get(&recovery->rest.mirror, SCHEDULE, point->schedule_id) ||
        !protection_has_expired(recovery->targets, 0, recovery->rest.env))
        return false;
    return has_only_hidden_backups(recovery, point) ||
           (!source_exists(recovery, point) && project_is_gone(recovery, point->project_id));
}

static bool has_backup_behind(const struct recovery *recovery, const Rs__RecoveryPoint *point)
{
    for (size_t i = 0; i < point->n_parts; i++) {
        const Rs__CinderBackup *backup = find_backup(recovery, point->parts[i]);

        if (backup && backup->keep_until < point->keep_until)
            return true;
    }
    return false;
}

static bool needs_work(const struct recovery *recovery, const struct mirror_record *record)
{
    Rs__RecoveryPoint point = *POINT_OF(record);

    if (point.n_parts == 0 || point.stage != STAGE(DONE) || text_is(point.status, "error_deleting"))
        return false;
    /* An imported point becomes protected when this cloud takes its backups over. */
    const Rs__CinderBackup *first = find_backup(recovery, point.parts[0]);
    if (!point.protection && !(first && first->protection))
        return false;
    return update_date(recovery, &point) || has_backup_behind(recovery, &point) ||
           is_unwanted(recovery, &point);
}

WAITS static int follow_date(struct recovery *recovery, const char *id, struct arena *arena)
{
    const struct mirror_record *record = mirror_get(&recovery->rest.mirror, POINT, id);
    struct txn txn;

    if (record == NULL || !needs_work(recovery, record))
        return 0;
    Rs__RecoveryPoint *point = record_copy(arena, record->message);
    if (point == NULL)
        return -ENOMEM;
    txn_begin(&txn, &recovery->rest.mirror, arena);
    if (update_date(recovery, point)) {
        txn_replace(&txn, record, &point->base);
        int rc = txn_commit(&txn);
        if (rc)
            return rc;
    } else if (is_unwanted(recovery, point)) {
        return point_delete(&txn, record) == 0 ? txn_commit(&txn) : 0;
    }
    return point_date_backups(recovery, point);
}

int recovery_follow_dates(struct recovery *recovery)
{
    json_t *ids = json_array();
    struct arena arena;
    int rc = ids ? 0 : -ENOMEM;

    assert(task_loop() == 0);
    for (const struct mirror_record *r = recovery->rest.mirror.first[POINT]; r; r = r->after)
        if (needs_work(recovery, r))
            json_array_append_new(ids, json_string(POINT_OF(r)->id));
    arena_init(&arena, DATES_ARENA);
    for (size_t i = 0; i < json_array_size(ids) && (rc == 0 || rc == -E_CONDITION); i++) {
        rc = follow_date(recovery, json_string_value(json_array_get(ids, i)), &arena);
        arena_reset(&arena);
    }
    arena_done(&arena);
    json_decref(ids);
    return rc;
}

WAITS static int try_erase_point(struct mirror *mirror, const char *id, struct arena *arena)
{
    const struct mirror_record *record = mirror_get(mirror, POINT, id);
    struct txn txn;

    txn_begin(&txn, mirror, arena);
    int rc = record ? point_erase(&txn, record) : -ENOENT;
    return rc ? rc : txn_commit(&txn);
}

int recovery_erase_point(struct recovery *recovery, const char *id)
{
    struct arena arena;

    arena_init(&arena, DATES_ARENA);
    int rc = txn_retry_in(&arena, try_erase_point(&recovery->rest.mirror, id, &arena));
    arena_done(&arena);
    return rc == -ENOENT ? 0 : rc;
}
