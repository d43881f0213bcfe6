/* admin/backup/protect/protection_verify.c - verifies the snapshots of a bucket when the scheduler
 * (proxy/backup/target/verifier.h) picks its series, and marks damage.
 *
 * The series' record keeps the result of each step. Backups of the bucket go on meanwhile, so a verification and a
 * backup each take over what the other has stored. */
#include <stdlib.h>

#include "base/schedule/flow_usage.h"
#include "base/log.h"
#include "admin/backup/protect/protection_private.h"
#include "base/progress.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/bucket/bucket_backup.h"
#include "proxy/backup/target/verifier.h"

enum {
    WARN_DAYS = 30,       /* No backup of the control store leads to a replaced snapshot for longer. */
    TROUBLES_SHOWN = 1000 /* Of each kind. */
};

/* The distance is absolute, so that a clock that was set back holds nothing up. */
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

/* --- What the scheduler needs to know. --- */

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

/* The time of the latest `protect now`. Any plan counts, since the bucket's project may have none. */
static int64_t find_request(void *ctx)
{
    struct protection *pr = ctx;
    int64_t latest = 0;

    for (const struct mirror_record *r = pr->mirror.first[PLAN]; r; r = r->after)
        if (PLAN_OF(r)->requested_at > latest && PLAN_OF(r)->requested_at <= protection_now_us(pr))
            latest = PLAN_OF(r)->requested_at;
    return latest;
}

/* The chunks of a damaged page were not read, and a repair may not hold, so a repair does not end the suspicion. */
static bool is_suspect(const Rs__ProtectedBucket *b, struct damage damage)
{
    return damage.warns || b->suspected_since;
}

/* Reading an object back shows its presence too. */
static bool is_unchecked_for(struct protection *pr, const Rs__ProtectedBucket *b, int64_t periods)
{
    int64_t days = bucket_presence_days(b->snapshots[0]->objects);

    return has_passed(pr, b->present_at, periods * days * PROTECTION_DAY_US) &&
           has_passed(pr, b->verified_at, periods * days * PROTECTION_DAY_US);
}

static bool describe_series(void *pr, const void *record, struct verification *ret)
{
    const Rs__ProtectedBucket *b = record;

    if (!is_kept(pr, b))
        return false;
    struct damage damage = damage_of(pr, b);
    int64_t damaged_at = b->suspected_since ? b->suspected_since : damage.found_at;
    bool loss_seen = b->loss_seen_at > b->present_at && b->loss_seen_at <= protection_now_us(pr);
    *ret = (struct verification){.target = b->target,
                                 .step_bytes = bucket_verify_step_bytes(b),
                                 .verified_us = b->verified_at,
                                 .tried_us = b->check_tried_at,
                                 .damage_age_us = VERIFY_MINUTE_US + llabs(b->check_tried_at - damaged_at),
                                 .answered_us = b->saved_at,
                                 .under_way = b->check_began_at != 0,
                                 .failed = b->check_failure[0] && b->check_began_at,
                                 .skipped = b->check_failure[0] && !b->check_began_at,
                                 .suspect = is_suspect(b, damage),
                                 .asked = b->check_asked,
                                 .urgent = is_suspect(b, damage),
                                 .wants_presence = loss_seen || is_unchecked_for(pr, b, 1),
                                 .presence_tried_us = b->presence_tried_at};
    return true;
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
static void apply_damage(struct protection *pr, Rs__ProtectedBucket *b, const struct step *step,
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
static void apply_unreadable(struct protection *pr, Rs__ProtectedBucket *b, const struct step *step)
{
    for (size_t i = 0, at = 0; step->unreadable && i < b->n_snapshots; i++) {
        if (find_snapshot(step->read, b->snapshots[i]->id, &at))
            b->snapshots[i]->unreadable = (char *)step->unreadable[at];
        else if (step->unreadable[0][0])
            b->loss_seen_at = protection_now_us(pr);
    }
}

/* A verification that has skipped objects has shown nothing to be whole. */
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

static bool apply_step(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;
    const struct step *step = arg;
    const struct bucket_progress *progress = &step->found.progress;

    if (b->id[0] == '\0' || b->check_tried_at != step->read->check_tried_at) /* Another proxy was quicker. */
        return b->id[0];
    b->check_tried_at = step->began_at;
    /* Pauses count from the end, but a request during the step is still to be met. */
    if (find_request(pr) <= b->check_tried_at)
        b->check_tried_at = protection_now_us(pr);
    b->check_step_bytes = step->found.step_bytes;
    b->check_skipped |= step->found.skipped;
    if (step->failure || !b->check_skipped)
        b->check_failure = step->failure ? (char *)step->failure : "";
    if (b->check_from.len == 0)
        b->check_began_at = step->began_at;
    apply_damage(pr, b, step, arena);
    if (progress->state == BUCKET_MOVED)
        b->check_from = pb_data(slice_of(progress->next, BUCKET_ID_BYTES));
    apply_unreadable(pr, b, step);
    if (progress->state == BUCKET_ENDED)
        end_verification(b);
    return true;
}

/* Only a verification that reads the objects takes a mark away. */
static bool apply_presence(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedBucket *b = record;
    const struct step *step = arg;
    const struct bucket_progress *progress = &step->found.progress;

    apply_damage(pr, b, step, arena);
    apply_unreadable(pr, b, step);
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

WAITS static int verify_series(void *ctx, const void *copy, bool presence, struct arena *arena)
{
    struct protection *pr = ctx;
    const Rs__ProtectedBucket *b = copy;
    const struct bucket_series series = {pr->cloud->services->objects, pr->cloud->services->targets, b, NULL};
    const struct bucket_check check = {.presence = presence,
                                       .from = pb_slice(presence ? b->presence_from : b->check_from),
                                       .skips =
                                           presence ? b->presence_tried_at != 0 : b->check_failure[0] != '\0',
                                       .asked = b->check_asked,
                                       .urgent = is_suspect(b, damage_of(pr, b))};
    struct step *step = arena_new(arena, struct step);
    struct error err = {0};
    size_t damaged = 0;

    if (step == NULL)
        return -ENOMEM;
    *step = (struct step){.read = b, .began_at = protection_now_us(pr), .presence = presence};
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
        return protection_log_failure("verification", rc);
    if (rc) {
        step->failure = protection_text(arena, slice_str(err.text[0] ? err.text : error_text(rc)));
        log_warn("protection.not_verified", "series=%s error=%s", b->id, error_name(rc));
    }
    for (size_t i = 0; i < b->n_snapshots; i++)
        damaged += step->found.damaged[i];
    if (damaged)
        log_warn("protection.damaged", "series=%s snapshots=%zu", b->id, damaged);
    rc = protection_edit(pr, PROTECTED_BUCKET, b->id, presence ? apply_presence : apply_step, step);
    return protection_log_failure("verification", rc);
}

void protection_verify_run(void *arg)
{
    struct protection *pr = arg;

    verifier_run(&(struct verifier){.targets = pr->cloud->services->targets,
                                    .mirror = &pr->mirror,
                                    .kind = PROTECTED_BUCKET,
                                    .runs_here = protection_leads,
                                    .describe = describe_series,
                                    .find_request = find_request,
                                    .run_step = verify_series,
                                    .ctx = pr});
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

/* Takes 'what'. */
static void add_trouble(json_t *troubles, enum backup_trouble kind, const Rs__ProtectedBucket *b,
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

/* 'ringstack protect now' is refused while there is no plan. */
static const char *advise_on_damage(const struct protection *pr)
{
    if (pr->mirror.first[PLAN])
        return "bring the objects of the target back if you can, then run 'ringstack protect now'";
    return "bring the objects of the target back if you can; they are read again within a week";
}

/* Returns false if the series is verified on time. */
static bool add_if_unverified(struct protection *pr, json_t *troubles, const Rs__ProtectedBucket *b)
{
    struct verifier_delay delay =
        verifier_find_delay(pr->cloud->services->targets, b->target, bucket_verify_step_bytes(b),
                            b->verified_at, protection_now_us(pr));
    const char *fix = pr->mirror.first[PLAN]
                          ? "see 'ringstack target check NAME', then run 'ringstack protect now'"
                          : "see 'ringstack target check NAME'; the backups are read again within a week";
    json_t *what;

    if (delay.wanted_mib)
        what = json_sprintf("backups that need a --verify-budget of at least %uM at target %s",
                            delay.wanted_mib, b->target);
    else if (delay.overdue_days)
        what = json_sprintf("backups at target %s that were not verified for %u days%s%s", b->target,
                            delay.overdue_days, b->check_failure[0] ? ": " : "", b->check_failure);
    else if (b->presence_tried_at && is_unchecked_for(pr, b, 2))
        what = json_sprintf("backups at target %s whose presence cannot be checked", b->target);
    else
        return false;
    add_trouble(troubles, BACKUP_UNVERIFIED, b, what, delay.advice ? delay.advice : fix);
    return true;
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
            add_trouble(troubles, BACKUP_DAMAGED, b, describe_damage(b, &damage), advise_on_damage(pr));
        else if (b->snapshots[0]->unreadable[0] && !b->gone_at && damaged++ < TROUBLES_SHOWN)
            add_trouble(
                troubles, BACKUP_DAMAGED, b,
                json_sprintf("an unreadable object in its newest backup: %s", b->snapshots[0]->unreadable),
                "have the bucket's owner enable its key, upload it again or delete it, then run 'ringstack "
                "protect now'");
        if (overdue < TROUBLES_SHOWN)
            overdue += add_if_unverified(pr, troubles, b);
    }
}
