/* admin/backup/protect/protection_verify.c - verifies the kept snapshots of buckets without being asked, and marks damage.
 *
 * One series is verified at a time, in steps whose results the record keeps. Backups of the bucket go on meanwhile,
 * so each of the two takes over what the other has stored. Distances in time are absolute, so that a clock that was set
 * back holds nothing up. */
#include <stdlib.h>

#include "base/schedule/flow_usage.h"
#include "base/log.h"
#include "admin/backup/protect/protection_private.h"
#include "base/progress.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/bucket/bucket_backup.h"
#include "proxy/backup/target/usage.h"
#include "proxy/backup/target/verification.h"
#include "proxy/backup/target/verify_queue.h"

enum {
    WARN_DAYS = 30, /* No backup of the control store leads to a replaced snapshot for longer. */
    PRESENCE_RETRY_MINUTES = 6 * 60,
    TROUBLES_SHOWN = 1000 /* Of each kind. */
};

static bool has_passed(struct protection *pr, int64_t time_us, int64_t distance_us)
{
    return llabs(protection_now_us(pr) - time_us) > distance_us;
}

/* NULL: the record has no such snapshot. */
static const Rs__BucketSnapshotRef *find_snapshot(const Rs__ProtectedBucket *b, ProtobufCBinaryData id,
                                                  size_t *ret_at)
{
    for (*ret_at = 0; *ret_at < b->n_snapshots; ++*ret_at)
        if (slice_equal(pb_slice(b->snapshots[*ret_at]->id), pb_slice(id)))
            return b->snapshots[*ret_at];
    return NULL;
}

static void mark_damaged(Rs__BucketSnapshotRef *ref, int64_t now)
{
    if (ref->damaged_at == 0)
        ref->damaged_at = now;
    ref->damage_seen = true;
}

/* --- What is due. --- */

/* The objects at a target that was removed, or that another cloud owns, are no longer this cloud's. */
static bool is_kept(struct protection *pr, const Rs__ProtectedBucket *b)
{
    const struct targets *targets = pr->cloud->services->targets;

    return b->n_snapshots && !(b->gone_at && b->wanted_at) && target_find(targets, b->target) &&
           !target_state(targets, b->target)->other_owner[0];
}

struct damage {
    uint32_t snapshots;
    int64_t found_at; /* The latest. */
    const Rs__BucketSnapshotRef *newest;
    bool stops_sweeps, warns;
};

/* Damage of the newest snapshot always warns. That of another warns from when it was found or replaced, whichever is
 * later, and so for as long as a recovery can come upon it. Damage also warns while it stops the sweeps. */
static struct damage damage_of(struct protection *pr, const Rs__ProtectedBucket *b)
{
    struct damage damage = {0};

    for (size_t i = 0; i < b->n_snapshots; i++) {
        int64_t found_at = b->snapshots[i]->damaged_at;

        if (found_at == 0)
            continue;
        if (damage.snapshots++ == 0)
            damage.newest = b->snapshots[i];
        if (found_at > damage.found_at)
            damage.found_at = found_at;
        damage.warns |= i == 0 || !has_passed(pr, found_at, WARN_DAYS * PROTECTION_DAY_US) ||
                        !has_passed(pr, b->snapshots[i - 1]->taken_at, WARN_DAYS * PROTECTION_DAY_US);
    }
    damage.stops_sweeps = damage.snapshots > 0 && b->loss_seen_at >= b->swept_at &&
                          !has_passed(pr, b->loss_seen_at, WARN_DAYS * PROTECTION_DAY_US);
    damage.warns |= damage.stops_sweeps;
    return damage;
}

/* Any plan counts, since the bucket's project may have none. */
static bool is_requested(struct protection *pr, int64_t since)
{
    for (const struct mirror_record *r = pr->mirror.first[PLAN]; r; r = r->after)
        if (PLAN_OF(r)->requested_at > since && PLAN_OF(r)->requested_at <= protection_now_us(pr))
            return true;
    return false;
}

static bool is_due(struct protection *pr, const Rs__ProtectedBucket *b)
{
    struct damage damage = damage_of(pr, b);
    int64_t now = protection_now_us(pr);
    int64_t damaged_at = b->suspected_since ? b->suspected_since : damage.found_at;
    struct targets *targets = pr->cloud->services->targets;
    struct verification v = {.period_days = target_verify_days(targets, b->target),
                             .verified_us = b->verified_at,
                             .tried_us = b->check_tried_at,
                             .damage_age_us = VERIFY_MINUTE_US + llabs(b->check_tried_at - damaged_at),
                             .target_answered = b->saved_at > b->check_tried_at && b->saved_at <= now};

    /* The chunks of a damaged page were not read, and a repair may not hold, so a repair does not end the suspicion. */
    if (damage.warns || b->suspected_since)
        verification_move(&v, VERIFY_ON_DAMAGE);
    if (verification_has_expired(&v, now))
        verification_move(&v, VERIFY_ON_EXPIRY);
    if (b->check_began_at)
        verification_move(&v, VERIFY_ON_PROGRESS);
    if (b->check_failure[0])
        verification_move(&v, b->check_began_at ? VERIFY_ON_ERROR : VERIFY_ON_SKIP);
    v.requested = v.state != VERIFY_CURRENT && is_requested(pr, b->check_tried_at);
    return is_kept(pr, b) && verification_is_due(&v, now);
}

static bool is_urgent(struct protection *pr, const Rs__ProtectedBucket *b)
{
    return damage_of(pr, b).warns || b->suspected_since;
}

/* The series take turns, so one that never ends holds up no other. */
static bool goes_before(const void *record, const void *other)
{
    const Rs__ProtectedBucket *a = record, *b = other;

    if (a->check_tried_at != b->check_tried_at)
        return a->check_tried_at < b->check_tried_at;
    return a->verified_at < b->verified_at;
}

static const Rs__ProtectedBucket *next_due(struct protection *pr)
{
    struct verify_queue queue = {.targets = pr->cloud->services->targets, .goes_before = goes_before};

    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);
        const char *payer = b->check_asked ? "" : b->target;

        if (is_due(pr, b))
            verify_queue_add(&queue,
                             (struct verify_step){b, payer, bucket_verify_step_bytes(b), is_urgent(pr, b)});
    }
    return verify_queue_pick(&queue);
}

/* Reading an object back shows its presence too. */
static bool is_unchecked_for(struct protection *pr, const Rs__ProtectedBucket *b, int64_t periods)
{
    int64_t days = bucket_presence_days(b->snapshots[0]->objects);

    return has_passed(pr, b->present_at, periods * days * PROTECTION_DAY_US) &&
           has_passed(pr, b->verified_at, periods * days * PROTECTION_DAY_US);
}

static const Rs__ProtectedBucket *next_unchecked(struct protection *pr)
{
    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);
        bool loss_seen = b->loss_seen_at > b->present_at && b->loss_seen_at <= protection_now_us(pr);

        if (is_kept(pr, b) && (loss_seen || is_unchecked_for(pr, b, 1)) &&
            (has_passed(pr, b->presence_tried_at, PRESENCE_RETRY_MINUTES * VERIFY_MINUTE_US) ||
             is_requested(pr, b->presence_tried_at)))
            return b;
    }
    return NULL;
}

/* --- One step. --- */

struct step {
    const Rs__ProtectedBucket *read; /* The record as the step began. */
    int64_t began_at;
    bool presence;
    const char *failure; /* NULL: every read had a result. */
    struct bucket_verified found;
    const char **unreadable; /* For each snapshot, if the step has looked. */
};

/* The next backup reads the suspects back, and sends those again that are still damaged. */
static void add_suspects(Rs__ProtectedBucket *b, const struct step *step, struct arena *arena)
{
    const struct bucket_verified *found = &step->found;
    size_t known = b->suspects.len;
    uint8_t *all = arena_alloc(arena, b->suspects.len + sizeof found->suspects);

    if (all) {
        slice_put(all, pb_slice(b->suspects));
        b->suspects.data = all;
    }
    for (uint32_t i = 0; all && i < found->suspect_count; i++) {
        if (bucket_suspects_have(b, found->suspects[i]))
            continue;
        memcpy(all + b->suspects.len, found->suspects[i], BUCKET_ID_BYTES);
        b->suspects.len += BUCKET_ID_BYTES;
    }
    if (found->all_suspect || all == NULL || b->suspects.len > sizeof found->suspects) {
        b->suspects.len = known;
        b->many_missing |= step->presence;
        b->all_suspect |= !step->presence;
    }
    if (b->all_suspect)
        b->suspects = pb_data(SLICE_NONE);
}

/* A snapshot that was made during the step may share the damage of the one that was the newest. */
static void note_damage(struct protection *pr, Rs__ProtectedBucket *b, const struct step *step,
                        struct arena *arena)
{
    int64_t now = protection_now_us(pr);

    for (size_t i = 0; i < b->n_snapshots; i++) {
        size_t at = 0;
        bool known = find_snapshot(step->read, b->snapshots[i]->id, &at) != NULL;

        if (step->found.damaged[known ? at : 0])
            mark_damaged(b->snapshots[i], now);
    }
    if (!step->found.damaged[0])
        return;
    add_suspects(b, step, arena);
    b->suspected_at = now;
    if (b->suspected_since == 0)
        b->suspected_since = now;
    if (!b->gone_at && !b->wanted_at) /* A deleted bucket's 'wanted_at' would have its backups deleted. */
        b->wanted_at = now;
}

/* A snapshot that was made during the step may need the same key as the one that was the newest. */
static void note_unreadable(struct protection *pr, Rs__ProtectedBucket *b, const struct step *step)
{
    for (size_t i = 0, at = 0; step->unreadable && i < b->n_snapshots; i++) {
        if (find_snapshot(step->read, b->snapshots[i]->id, &at))
            b->snapshots[i]->unreadable = (char *)step->unreadable[at];
        else if (step->unreadable[0][0])
            b->loss_seen_at = protection_now_us(pr);
    }
}

/* One that has skipped objects has shown nothing to be whole. */
static void end_verification(Rs__ProtectedBucket *b)
{
    for (size_t i = 0; i < b->n_snapshots; i++) {
        if (!b->snapshots[i]->damage_seen && !b->check_skipped)
            b->snapshots[i]->damaged_at = 0;
        b->snapshots[i]->damage_seen = false;
    }
    if (!b->check_skipped)
        b->verified_at = b->check_began_at;
    if (b->suspected_at < b->verified_at)
        b->suspected_since = 0;
    b->check_began_at = 0;
    b->check_from = pb_data(SLICE_NONE);
    b->check_skipped = b->check_asked = false;
}

static bool note_step(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;
    const struct step *step = arg;
    const struct bucket_progress *progress = &step->found.progress;

    if (b->id[0] == '\0' || b->check_tried_at != step->read->check_tried_at) /* Another proxy was quicker. */
        return b->id[0];
    b->check_tried_at = step->began_at;
    /* Pauses count from the end, but a request during the step is still to be met. */
    if (!is_requested(pr, b->check_tried_at))
        b->check_tried_at = protection_now_us(pr);
    b->check_step_bytes = step->found.step_bytes;
    b->check_skipped |= step->found.skipped;
    if (step->failure || !b->check_skipped)
        b->check_failure = step->failure ? (char *)step->failure : "";
    if (b->check_from.len == 0)
        b->check_began_at = step->began_at;
    note_damage(pr, b, step, arena);
    if (progress->state == BUCKET_MOVED)
        b->check_from = pb_data(slice_of(progress->next, BUCKET_ID_BYTES));
    note_unreadable(pr, b, step);
    if (progress->state == BUCKET_ENDED)
        end_verification(b);
    return true;
}

/* Only a verification that reads the objects takes a mark away. */
static bool note_presence(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;
    const struct step *step = arg;
    const struct bucket_progress *progress = &step->found.progress;

    note_damage(pr, b, step, arena);
    note_unreadable(pr, b, step);
    for (size_t i = 0; b->check_began_at == 0 && i < b->n_snapshots; i++)
        b->snapshots[i]->damage_seen = false;
    b->check_step_bytes = step->found.step_bytes;
    b->presence_tried_at = step->failure ? protection_now_us(pr) : 0;
    if (progress->state == BUCKET_MOVED)
        b->presence_from = pb_data(slice_of(progress->next, BUCKET_ID_BYTES));
    if (progress->state == BUCKET_ENDED) {
        b->presence_from = pb_data(SLICE_NONE);
        b->present_at = step->found.skipped ? b->present_at : step->began_at;
    }
    return b->id[0];
}

WAITS static int verify(struct protection *pr, const Rs__ProtectedBucket *b, bool presence,
                        struct arena *arena)
{
    const struct bucket_series series = {pr->cloud->services->objects, pr->cloud->services->targets, b, NULL};
    const struct bucket_check check = {.presence = presence,
                                       .from = pb_slice(presence ? b->presence_from : b->check_from),
                                       .skips =
                                           presence ? b->presence_tried_at != 0 : b->check_failure[0] != '\0',
                                       .asked = b->check_asked,
                                       .urgent = is_urgent(pr, b)};
    struct step *step = arena_new(arena, struct step);
    struct error err = {0};
    size_t damaged = 0;

    if (step == NULL)
        return -ENOMEM;
    *step = (struct step){.read = b, .began_at = protection_now_us(pr), .presence = presence};
    task_set_job(FLOW_JOB_VERIFICATION, FLOW_BACKGROUND);
    task_set_flow(flow_for_subject(pr->cloud->env, task_flow(), slice_str(b->project_id), FLOW_SUBJECT_BUCKET,
                                   pb_slice(b->name)));
    progress_begin(pr->cloud->env, "verification", "bucket %s", protection_bucket_name(arena, b));
    int rc = bucket_backup_verify(&series, check, arena, &step->found, &err);
    bool checks_keys = !presence || b->loss_seen_at > b->present_at;
    if (rc == 0 && checks_keys && step->found.progress.state == BUCKET_ENDED &&
        (rc = protection_find_unreadable(pr, b, arena, &step->unreadable, &err)) != 0)
        step->found.progress.state = BUCKET_STAYED;
    progress_end(0, NULL, 0); /* Health has backup_unverified for failures. */
    if (task_cancelled())
        return -ECANCELED;
    if (step->found.damaged == NULL)
        return rc;
    if (rc) {
        step->failure = protection_text(arena, slice_str(err.text[0] ? err.text : error_text(rc)));
        log_warn("protection.not_verified", "series=%s error=%s", b->id, error_name(rc));
    }
    for (size_t i = 0; i < b->n_snapshots; i++)
        damaged += step->found.damaged[i];
    if (damaged)
        log_warn("protection.damaged", "series=%s snapshots=%zu", b->id, damaged);
    return protection_edit(pr, PROTECTED_BUCKET, b->id, presence ? note_presence : note_step, step);
}

int protection_verify_next(struct protection *pr)
{
    const Rs__ProtectedBucket *unchecked = next_unchecked(pr), *due = unchecked ? unchecked : next_due(pr);
    struct arena arena;

    assert(task_loop() == 0);
    if (due == NULL)
        return -ENOENT;
    arena_init(&arena, PROTECTION_ARENA);
    const Rs__ProtectedBucket *b = record_copy(&arena, &due->base);
    int rc = b ? verify(pr, b, unchecked != NULL, &arena) : -ENOMEM;
    arena_done(&arena);
    return rc;
}

/* --- After a backup. --- */

bool protection_keep_findings(struct protection *pr, Rs__ProtectedBucket *b,
                              const Rs__ProtectedBucket *stored)
{
    bool repaired = b->suspected_at == stored->suspected_at;
    bool verified = b->check_tried_at != stored->check_tried_at || b->present_at != stored->present_at;

    assert(b->n_snapshots > 0);
    b->verified_at = stored->verified_at ? stored->verified_at : b->verified_at;
    b->check_began_at = stored->check_began_at;
    b->check_from = stored->check_from;
    b->check_tried_at = stored->check_tried_at;
    b->check_failure = stored->check_failure;
    b->check_skipped = stored->check_skipped;
    b->check_asked = stored->check_asked;
    b->check_step_bytes = stored->check_step_bytes;
    b->present_at = stored->present_at;
    b->presence_from = stored->presence_from;
    b->presence_tried_at = stored->presence_tried_at;
    if (stored->loss_seen_at > b->loss_seen_at)
        b->loss_seen_at = stored->loss_seen_at;
    for (size_t i = 0; i < b->n_snapshots; i++) {
        size_t at = 0;
        const Rs__BucketSnapshotRef *old = find_snapshot(stored, b->snapshots[i]->id, &at);
        bool whole = old == NULL || (i == 0 && repaired);

        b->snapshots[i]->damaged_at = whole ? 0 : old->damaged_at;
        b->snapshots[i]->damage_seen = !whole && old->damage_seen;
        if (old && verified)
            b->snapshots[i]->unreadable = old->unreadable;
        else if (verified && stored->n_snapshots && stored->snapshots[0]->unreadable[0])
            b->loss_seen_at = protection_now_us(pr); /* The backup began before that finding. */
    }
    b->suspected_at = stored->suspected_at;
    b->suspected_since = stored->suspected_since;
    b->suspects = repaired ? pb_data(SLICE_NONE) : stored->suspects;
    b->all_suspect = !repaired && stored->all_suspect;
    b->many_missing = !repaired && stored->many_missing;
    if (!repaired)
        mark_damaged(b->snapshots[0], protection_now_us(pr));
    return repaired;
}

/* --- Health. --- */

/* 'ringstack protect now' is refused while there is no plan. */
static const char *advice(struct protection *pr, enum backup_trouble kind, const Rs__ProtectedBucket *b)
{
    struct targets *targets = pr->cloud->services->targets;
    bool planned = pr->mirror.first[PLAN] != NULL;

    if (kind == BACKUP_DAMAGED)
        return planned ? "bring the objects of the target back if you can, then run 'ringstack protect now'"
                       : "bring the objects of the target back if you can; they are read again within a week";
    if (target_budget_wanted_mib(targets, b->target, bucket_verify_step_bytes(b)))
        return TARGET_SMALL_BUDGET_ADVICE;
    if (!target_may_verify(targets, b->target, bucket_verify_step_bytes(b), false))
        return TARGET_BUDGET_ADVICE;
    return planned ? "see 'ringstack target check NAME', then run 'ringstack protect now'"
                   : "see 'ringstack target check NAME'; the backups are read again within a week";
}

/* Takes 'what'. */
static void add_trouble_with(json_t *troubles, enum backup_trouble kind, const Rs__ProtectedBucket *b,
                             json_t *what, const char *fix)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    json_t *cause = json_sprintf("bucket '%s' of project %s has %s", protection_bucket_name(&arena, b),
                                 b->project_id, what ? json_string_value(what) : "trouble with its backups");
    json_array_append_new(
        troubles, json_pack("{s:i, s:s, s:o, s:o, s:s}", "kind", kind, "subject_kind", "bucket", "subject_id",
                            json_sprintf("%s/%s", b->project_id, protection_bucket_name(&arena, b)), "cause",
                            cause, "fix", fix));
    arena_done(&arena);
    json_decref(what);
}

static void add_trouble(struct protection *pr, json_t *troubles, enum backup_trouble kind,
                        const Rs__ProtectedBucket *b, json_t *what)
{
    add_trouble_with(troubles, kind, b, what, advice(pr, kind, b));
}

static json_t *describe_damage(const Rs__ProtectedBucket *b, const struct damage *damage)
{
    const char *newest = b->snapshots[0]->damaged_at ? "the newest too" : "but not in the newest";
    char id[UUID_TEXT_MAX];

    if (!damage->stops_sweeps || b->snapshots[0]->damaged_at)
        return json_sprintf("damage in %u of its %zu backups at target %s, %s", damage->snapshots,
                            b->n_snapshots, b->target, newest);
    protection_name_snapshot(damage->newest, id);
    return json_sprintf("damage in %u of its %zu backups at target %s, %s; no space is freed there until the "
                        "damaged ones, up to backup %s, are whole or have expired, which takes changes of "
                        "the bucket on about 30 days",
                        damage->snapshots, b->n_snapshots, b->target, newest, id);
}

void protection_add_backup_troubles(struct cloud *cloud, json_t *troubles)
{
    struct protection *pr = cloud->services->protection;
    uint32_t damaged = 0, overdue = 0;

    if (pr == NULL || !cloud->ready || protection_is_paused(pr))
        return;
    protection_add_pace_troubles(pr, troubles);
    for (const struct mirror_record *r = pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after) {
        const Rs__ProtectedBucket *b = PROTECTED_BUCKET_OF(r);
        struct damage damage = damage_of(pr, b);

        if (!is_kept(pr, b))
            continue;
        if (damage.warns && damaged++ < TROUBLES_SHOWN)
            add_trouble(pr, troubles, BACKUP_DAMAGED, b, describe_damage(b, &damage));
        else if (b->snapshots[0]->unreadable[0] && !b->gone_at && damaged++ < TROUBLES_SHOWN)
            add_trouble_with(
                troubles, BACKUP_DAMAGED, b,
                json_sprintf("an unreadable object in its newest backup: %s", b->snapshots[0]->unreadable),
                "have the bucket's owner enable its key, upload it again or delete it, then run 'ringstack "
                "protect now'");
        uint32_t days = verification_overdue_days(target_verify_days(cloud->services->targets, b->target));
        uint32_t mib =
            target_budget_wanted_mib(cloud->services->targets, b->target, bucket_verify_step_bytes(b));
        if (mib && overdue++ < TROUBLES_SHOWN)
            add_trouble(pr, troubles, BACKUP_UNVERIFIED, b,
                        json_sprintf("backups that need a --verify-budget of at least %uM at target %s", mib,
                                     b->target));
        else if (has_passed(pr, b->verified_at, days * PROTECTION_DAY_US) && overdue++ < TROUBLES_SHOWN)
            add_trouble(pr, troubles, BACKUP_UNVERIFIED, b,
                        json_sprintf("backups at target %s that were not verified for %u days%s%s", b->target,
                                     days, b->check_failure[0] ? ": " : "", b->check_failure));
        else if (b->presence_tried_at && is_unchecked_for(pr, b, 2) && overdue++ < TROUBLES_SHOWN)
            add_trouble(pr, troubles, BACKUP_UNVERIFIED, b,
                        json_sprintf("backups at target %s whose presence cannot be checked", b->target));
    }
}
