/* proxy/block/api/backup_verify.c - verifies a volume backup when the scheduler (proxy/backup/target/verifier.h) picks it.
 *
 * A backup inherits the time of the last check from its parent, so old data comes due however young the backups that
 * need it are. A verification leaves out what the backup shares with one that has just passed. The verification is no
 * job of the record, so the backup can be restored or deleted meanwhile. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/log_event.h"
#include "base/loops.h"
#include "base/mutant.h"
#include "base/progress.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/block/api/message.h"
#include "proxy/backup/volume/format.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/transfer.h"
#include "proxy/backup/target/usage.h"
#include "proxy/backup/target/verifier.h"

COUNTER(backup_verifications, "Automatic verifications of volume backups that passed.");
COUNTER(backups_damaged, "Volume backups in which damage was found.");

enum {
    FRESH_DAYS = 3,  /* For so long, a verified backup spares a suspect one the objects that they share. */
    PROGRESS_S = 60, /* Between stores of the progress. */
    /* Between two chances to pause: a part, and what is in flight of the next. */
    STEP_BYTES_MAX = BACKUP_PART + TRANSFER_MEMORY_BYTES / 3,
    RECORDS_ARENA = 32 * 1024 * 1024
};

/* --- Outcomes. --- */

/* An unsure commit is logged too. If it did succeed, no later transaction would find the damage new and log it. */
void backup_tell(const char *id, const struct backup_news *news, int rc)
{
    if (news->project[0] && (rc == 0 || rc == -E_UNSURE))
        log_event(LOG_EVENT(LOG_WARN, "backup.unusable", .kind = "backup", .id = id, .project = news->project,
                            .failed = true));
}

void backup_report_damage(struct txn *txn, const Rs__CinderBackup *b, struct backup_news *news)
{
    snprintf(news->project, sizeof news->project, "%s", b->project_id);
    cinder_message_add(txn, &(struct cinder_message){b->project_id, b->request_id, "VOLUME_BACKUP", b->id,
                                                     MESSAGE_BACKUP_VERIFY, DETAIL_BACKUP_DAMAGED});
}

void backup_set_damaged(struct txn *txn, Rs__CinderBackup *b, struct backup_news *news)
{
    b->check_tried_at = env_wall(txn->mirror->env) / NS_PER_US;
    if (b->damaged_at == 0)
        b->damaged_at = b->check_tried_at;
    if (!b->damaged)
        backup_report_damage(txn, b, news);
    b->damaged = true;
    b->status = "error";
    b->verified_at = b->checked_at = b->check_began_at = b->checked_parts = 0;
    backup_sealed_close_series(txn, b);
    assert(backup_is_damaged(b) && !backup_is_whole(b) && backup_checked_at(b) == 0);
}

void backup_set_intact(Rs__CinderBackup *b, int64_t checked_at)
{
    if (strcmp(b->status, "error") == 0) {
        b->status = "available";
        b->fail_reason = "";
    }
    b->damaged = b->verified_unasked = false;
    b->verified_at = b->checked_at = checked_at;
    b->damaged_at = b->check_tried_at = b->check_began_at = b->checked_parts = 0;
    assert(!backup_is_damaged(b));
}

/* A verification may pause for longer than retention keeps a backup, so its progress passes on too. */
void backup_inherit_checks(Rs__CinderBackup *b, const Rs__CinderBackup *parent)
{
    b->checked_at = backup_checked_at(parent);
    if (b->closed || !backup_is_whole(parent))
        return;
    b->check_began_at = parent->check_began_at < b->created_at ? parent->check_began_at : b->created_at;
    b->checked_parts = parent->checked_parts;
}

struct outcome {
    enum { INTACT, DAMAGED, SUSPECT, UNDECIDED, UNDER_WAY } kind;
    int64_t began_at;
    uint32_t parts, damaged_part;
    const char *why;
};

/* Damage that was found during the verification outweighs its success. A time in the future is from before the clock was set back. */
static void settle_passed(Rs__CinderBackup *b, int64_t began_at, int64_t now)
{
    if (b->damaged_at <= began_at || b->damaged_at > now) {
        bool unasked = b->verified_at == 0 || b->verified_unasked;

        backup_set_intact(b, began_at);
        b->verified_unasked = unasked;
        return;
    }
    b->check_tried_at = now;
    b->check_began_at = b->checked_parts = 0;
}

struct writing {
    const struct outcome *outcome;
    struct backup_news *news;
};

static int write_outcome(struct rest_call *call)
{
    const struct writing *writing = call->inside->arg;
    const struct outcome *outcome = writing->outcome;
    const struct mirror_record *record = mirror_get(call->mirror, BACKUP, call->param[0]);
    Rs__CinderBackup *b = record ? rest_copy(call, record) : NULL;

    *writing->news = (struct backup_news){0};
    if (b == NULL || !(backup_is_whole(b) || backup_is_damaged(b)))
        return call->status;
    bool restoring = backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE;
    if (outcome->kind == DAMAGED || outcome->kind == SUSPECT)
        b->damaged_part = outcome->damaged_part;
    if (outcome->kind == INTACT) {
        /* A verification that somebody has asked for decides. */
        if (backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY)
            return 0;
        settle_passed(b, outcome->began_at, rest_now_us(call));
    } else if (outcome->kind == DAMAGED && named_mutant("damage-unmarked")) {
        backup_set_intact(b, rest_now_us(call));
    } else if (outcome->kind == DAMAGED && !restoring) {
        backup_set_damaged(call->txn, b, writing->news);
        backup_set_job(b, RS__CINDER_BACKUP_JOB__BACKUP_NOTHING);
        b->fail_reason = rest_str(call, outcome->why);
    } else if (outcome->kind == UNDECIDED) {
        b->check_tried_at = rest_now_us(call);
    } else if (outcome->kind == UNDER_WAY) {
        b->check_began_at = outcome->began_at;
        b->checked_parts = outcome->parts;
    } else {
        b->verified_at = b->checked_at = b->check_began_at = b->checked_parts = 0;
        b->check_tried_at = outcome->kind == DAMAGED ? rest_now_us(call) : 0;
        backup_sealed_close_series(call->txn, b);
        b->closed = true;
    }
    return rest_put(call, record, &b->base);
}

WAITS static int commit(struct cinder *cinder, const char *id, const struct outcome *outcome)
{
    struct backup_news news = {0};
    const struct rest_inside inside = {.param = id, .arg = &(struct writing){outcome, &news}};

    assert(task_loop() == 0);
    assert(outcome->kind != DAMAGED || outcome->why);
    if (outcome->kind == DAMAGED) {
        counter_inc(backups_damaged);
        log_event(LOG_EVENT(LOG_WARN, "backup.damaged", .kind = "backup", .id = id, .failed = true,
                            .why = outcome->why));
    }
    int rc = rest_inside(&cinder->rest, &inside, write_outcome, &(struct error){0});
    backup_tell(id, &news, rc);
    return rc;
}

/* --- Backups that share objects. --- */

static bool may_share(const Rs__CinderBackup *a, const Rs__CinderBackup *b)
{
    return strcmp(a->id, b->id) != 0 && a->sealed == b->sealed && strcmp(a->target, b->target) == 0 &&
           slice_equal(backup_series(a), backup_series(b));
}

WAITS static int check_sharer(struct cinder *cinder, const Rs__CinderBackup *b, uint32_t part)
{
    const struct backup_check check = {.watch.settled = part, .one_part = true};
    struct backup_access access;
    struct error err = {0};
    int rc = backup_access_open(cinder, b, &access, &err);

    if (rc == 0)
        rc = backup_check(&access.tools, &access.place, &check, &part, &err);
    backup_access_close(&access);
    return commit(cinder, b->id,
                  &(struct outcome){.kind = backup_shows_damage(rc) ? DAMAGED : SUSPECT,
                                    .damaged_part = part,
                                    .why = err.text});
}

/* The whole backup with the next ID after 'after' that may share objects with 'b'. NULL: there is none. */
static const struct mirror_record *next_sharer(const struct mirror *mirror, const Rs__CinderBackup *b,
                                               const char *after)
{
    const struct mirror_record *next = NULL;

    for (const struct mirror_record *r = mirror->first[BACKUP]; r; r = r->after) {
        const Rs__CinderBackup *other = BACKUP_OF(r);

        if (may_share(other, b) && backup_is_whole(other) && strcmp(other->id, after) > 0 &&
            (next == NULL || strcmp(other->id, BACKUP_OF(next)->id) < 0))
            next = r;
    }
    return next;
}

int backup_trace_damage(struct cinder *cinder, const Rs__CinderBackup *b, uint32_t part)
{
    char after[UUID_TEXT_MAX] = "";
    struct arena arena;

    if (b->damaged) /* It was marked after its damage had been traced. */
        return 0;
    /* The backup stays due until it is marked, so after a kill the tracing begins again. */
    int rc = commit(cinder, b->id, &(struct outcome){.kind = SUSPECT, .damaged_part = part});
    arena_init(&arena, RECORDS_ARENA);
    while (!task_cancelled()) {
        const struct mirror_record *record = next_sharer(&cinder->rest.mirror, b, after);
        const Rs__CinderBackup *other = record ? record_copy(&arena, record->message) : NULL;

        if (other == NULL)
            break;
        assert(may_share(other, b) && strcmp(other->id, after) > 0); /* So the loop ends. */
        snprintf(after, sizeof after, "%s", other->id);
        int marked = check_sharer(cinder, other, part);
        rc = rc ? rc : marked;
        arena_reset(&arena);
    }
    arena_done(&arena);
    return task_cancelled() ? -ECANCELED : rc;
}

/* --- What the scheduler needs to know. --- */

/* An empty disk needs no bytes. A record from before release 0.5 has 0 too, but no 'finished_at': the size of the disk
 * then bounds what an increment needs. */
uint64_t cinder_backup_needed_bytes(const Rs__CinderBackup *b)
{
    if (b->needed_bytes)
        return (uint64_t)b->needed_bytes;
    bool is_empty = b->sealed && b->finished_at;
    return b->parent_id[0] && !is_empty ? (uint64_t)b->size << 30 : (uint64_t)b->stored_bytes;
}

uint64_t backup_verify_step_bytes(const Rs__CinderBackup *b)
{
    uint64_t needed = cinder_backup_needed_bytes(b);

    return needed < STEP_BYTES_MAX ? needed : STEP_BYTES_MAX;
}

static bool is_within_budget(const struct cinder *cinder, const Rs__CinderBackup *b)
{
    return target_may_verify(cinder->targets, b->target, backup_verify_step_bytes(b),
                             backup_checked_at(b) == 0);
}

static bool leads(void *cinder)
{
    return cinder_leads_backups(cinder);
}

static bool describe_backup(void *ctx, const void *record, struct verification *ret)
{
    const struct cinder *cinder = ctx;
    const Rs__CinderBackup *b = record;

    *ret = (struct verification){.target = b->target,
                                 .step_bytes = backup_verify_step_bytes(b),
                                 .verified_us = backup_checked_at(b),
                                 .tried_us = b->check_tried_at,
                                 .damage_age_us = llabs(b->check_tried_at - b->damaged_at),
                                 .taken_us = b->data_timestamp,
                                 .parts_done = b->checked_parts,
                                 .failed = b->check_tried_at != 0,
                                 .unusable = b->damaged && backup_is_damaged(b),
                                 .urgent = backup_checked_at(b) == 0};
    if (b->target[0] && (target_find(cinder->targets, b->target) == NULL ||
                         target_state(cinder->targets, b->target)->failure[0]))
        return false;
    return backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_NOTHING && (ret->unusable || backup_is_whole(b));
}

/* --- One verification. --- */

/* A budget can stretch the checks of one series over months. */
static bool was_checked_lately(const Rs__CinderBackup *other, const Rs__CinderBackup *b, int64_t now)
{
    int64_t own = backup_checked_at(b);

    if (own && own <= now)
        return other->verified_at > own && other->verified_at <= now;
    return llabs(now - other->verified_at) < FRESH_DAYS * BACKUP_DAY_US;
}

/* Of the backups that were verified lately, the one that is nearest in time shares the most objects with 'b'. */
static const struct mirror_record *find_checked(const struct cinder *cinder, const Rs__CinderBackup *b)
{
    const struct mirror_record *best = NULL;
    int64_t now = backup_now_us(cinder), best_distance = INT64_MAX;

    for (const struct mirror_record *r = cinder->rest.mirror.first[BACKUP]; r && !b->damaged; r = r->after) {
        const Rs__CinderBackup *other = BACKUP_OF(r);
        int64_t distance = llabs(other->data_timestamp - b->data_timestamp);

        if (may_share(other, b) && backup_is_whole(other) && other->verified_at && distance < best_distance &&
            was_checked_lately(other, b, now) && strcmp(other->account, b->account) == 0 &&
            strcmp(other->container, b->container) == 0) {
            best = r;
            best_distance = distance;
        }
    }
    return best;
}

struct reading {
    struct cinder *cinder;
    const Rs__CinderBackup *b;
    int64_t began_at, stored_at;
    uint32_t first_part;
};

WAITS static int store_progress(void *ctx, const struct backup_progress *progress)
{
    struct reading *v = ctx;
    int64_t now = env_now(v->cinder->options.env);

    if (!agent_works(v->cinder->sealed_backups) || !mirror_get(&v->cinder->rest.mirror, BACKUP, v->b->id))
        return -E_GONE;
    /* A pause before any part is settled, or after the last one, would only waste what was read. A small
     * backup is one step. */
    bool pauses = progress->settled > v->first_part && progress->done < progress->size &&
                  backup_verify_step_bytes(v->b) == STEP_BYTES_MAX && !is_within_budget(v->cinder, v->b);
    if (!pauses && now - v->stored_at < PROGRESS_S * NS_PER_S)
        return 0;
    v->stored_at = now;
    commit(v->cinder, v->b->id,
           &(struct outcome){.kind = UNDER_WAY, .began_at = v->began_at, .parts = progress->settled});
    return pauses ? -E_GONE : 0;
}

static bool is_kept(const struct cinder *cinder, const char *id)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);

    return record && (backup_is_whole(BACKUP_OF(record)) || backup_is_damaged(BACKUP_OF(record)));
}

int backup_mark_damaged(struct cinder *cinder, const Rs__CinderBackup *b, uint32_t part, const char *why)
{
    if (!is_kept(cinder, b->id))
        return 0;
    int rc = backup_trace_damage(cinder, b, part);
    return rc ? rc
              : commit(cinder, b->id, &(struct outcome){.kind = DAMAGED, .damaged_part = part, .why = why});
}

WAITS static int verify_backup(void *ctx, const void *copy, bool presence, struct arena *arena)
{
    struct cinder *cinder = ctx;
    const Rs__CinderBackup *b = copy;
    const struct mirror_record *record = find_checked(cinder, b);
    const Rs__CinderBackup *checked = record ? record_copy(arena, record->message) : NULL;
    struct reading v = {cinder, b, backup_now_us(cinder), env_now(cinder->options.env), 0};
    struct backup_check check = {.watch = {store_progress, &v, 0}};
    struct backup_access access;
    struct error err = {0};
    uint32_t part = 0;

    assert(!presence); /* backup_presence.c checks a whole series at once. */
    assert(backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_NOTHING);
    assert(backup_is_whole(b) || backup_is_damaged(b));
    /* What is skipped was checked by a backup that is whole, and a damaged one is read in full. */
    assert(checked == NULL || (backup_is_whole(checked) && checked->verified_at && !b->damaged));
    task_charge_volume(cinder->options.env, b->project_id, b->volume_id);
    if (b->checked_parts && b->check_began_at <= v.began_at) {
        v.began_at = b->check_began_at;
        check.watch.settled = v.first_part = b->checked_parts;
    }
    int rc = backup_access_open(cinder, b, &access, &err);
    struct backup_place beside = access.place;
    if (checked) {
        beside.prefix = slice_str(checked->prefix);
        check.checked = &beside;
        v.began_at = checked->verified_at < v.began_at ? checked->verified_at : v.began_at;
    }
    progress_begin(cinder->options.env, "verification", "backup %s", b->id);
    /* Damage usually stays. Reading up to it again and again would use up the budget. */
    if (rc == 0 && b->damaged && b->damaged_part > v.first_part)
        rc = backup_check(&access.tools, &access.place,
                          &(struct backup_check){.watch.settled = b->damaged_part, .one_part = true}, &part,
                          &err);
    if (rc == 0)
        rc = backup_check(&access.tools, &access.place, &check, &part, &err);
    progress_end(0, NULL, 0); /* Health has backup_unverified for failures. */
    backup_access_close(&access);
    if (rc == -E_GONE || rc == -ECANCELED || !is_kept(cinder, b->id))
        return rc;
    if (rc == 0) {
        counter_inc(backup_verifications);
        return commit(cinder, b->id, &(struct outcome){.kind = INTACT, .began_at = v.began_at});
    }
    if (!backup_shows_damage(rc)) {
        log_warn("backup.not_verified", "backup=%s error=%s why=\"%s\"", b->id, error_name(rc), err.text);
        return commit(cinder, b->id, &(struct outcome){.kind = UNDECIDED});
    }
    return backup_mark_damaged(cinder, b, part, err.text);
}

void backup_verify_run(void *arg)
{
    struct cinder *cinder = arg;

    verifier_run(&(struct verifier){.targets = cinder->targets,
                                    .mirror = &cinder->rest.mirror,
                                    .kind = BACKUP,
                                    .runs_here = leads,
                                    .describe = describe_backup,
                                    .run_step = verify_backup,
                                    .ctx = cinder});
}
