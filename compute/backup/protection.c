/* The schedules that the operator's protection makes, and what a recovery asks about points; see protection.h. */
#include "compute/backup/protection.h"

#include <stdlib.h>

#include "compute/backup/private.h"
#include "compute/backup/retention.h"
#include "control/mirror.h"
#include "proto/cinder.pb-c.h"
#include "proxy/backup/target/state.h"

#define RETRY_US (INT64_C(600) * 1000000) /* After a run that left the source without a backup. */

enum { CHANGES_AT_ONCE = 32, SYNC_ARENA = 256 * 1024 * 1024 };

struct source {
    const char *type, *id, *name, *project, *user;
    const Rs__NovaServer *server; /* NULL: it is a volume. */
    bool has_data;                /* That a point of its own has to hold. */
};

/* --- Sources. --- */

static bool server_has_data(const Rs__NovaServer *s)
{
    bool is_image = s->host[0] == '\0' && s->shelved_image[0];

    return s->launched_at && !is_image && s->job != RS__NOVA_JOB__NOVA_DELETE &&
           !text_is(s->vm_state, "soft-delete");
}

/* Keys: the volumes that the points of servers hold. A shelved server's own disk is an image, so its volumes go alone. */
static json_t *servers_volumes(const struct recovery *recovery)
{
    json_t *set = json_object();

    for (const struct mirror_record *r = recovery->nova->rest.mirror.first[SERVER]; r; r = r->after)
        for (size_t i = 0; server_has_data(SERVER_OF(r)) && i < SERVER_OF(r)->n_disks; i++)
            json_object_set_new(set, SERVER_OF(r)->disks[i]->volume_id, json_null());
    return set;
}

/* A volume that had data before its restore keeps its schedule running. */
static bool volume_has_data(const struct recovery *recovery, const Rs__CinderVolume *v)
{
    if (v->share && v->share->blank)
        return false;
    if (text_is(v->status, "restoring-backup"))
        return mirror_get(&recovery->rest.mirror, SCHEDULE, v->id) != NULL;
    return !rest_is_word("creating downloading deleting error_deleting", slice_str(v->status));
}

static void each_source(const struct recovery *recovery,
                        void (*visit)(void *ctx, const struct source *source), void *ctx)
{
    const struct mirror *cinder = &cinder_rest(recovery->nova->options.cinder)->mirror;
    json_t *attached = servers_volumes(recovery);

    for (const struct mirror_record *r = recovery->nova->rest.mirror.first[SERVER]; r; r = r->after) {
        const Rs__NovaServer *s = SERVER_OF(r);
        bool has_data = server_has_data(s) && !project_is_gone(recovery, s->project_id);
        visit(ctx, &(struct source){"server", s->id, s->name, s->project_id, s->user_id, s, has_data});
    }
    for (const struct mirror_record *r = cinder->first[mirror_kind_of(cinder, "volume/")]; r; r = r->after) {
        const Rs__CinderVolume *v = MIRROR_MESSAGE(r, Rs__CinderVolume);
        bool has_data = !json_object_get(attached, v->id) && !project_is_gone(recovery, v->project_id) &&
                        volume_has_data(recovery, v);
        const char *type = v->share ? "share" : "volume";
        visit(ctx, &(struct source){type, v->id, v->name, v->project_id, v->user_id, NULL, has_data});
    }
    json_decref(attached);
}

static bool holds_all_disks(const Rs__RecoveryPoint *point, const Rs__NovaServer *s)
{
    for (size_t d = 0; s && d < s->n_disks; d++) {
        bool held = rest_is_word("swap iso", slice_str(s->disks[d]->kind)) ||
                    s->disks[d]->state == RS__NOVA_PART_STATE__NOVA_LEAVING;

        for (size_t i = 0; !held && i < point->n_parts; i++)
            held = text_is(point->parts[i]->disk_id, s->disks[d]->disk_id);
        if (!held)
            return false;
    }
    return true;
}

static int64_t saved_at(const struct recovery *recovery, const struct source *source, const char *target)
{
    int64_t newest = 0;

    MIRROR_EACH_BY(r, &recovery->rest.mirror, POINT, "source_id", source->id) {
        const Rs__RecoveryPoint *point = POINT_OF(r);

        if (point->taken_at > newest && text_is(point->target, target) &&
            holds_all_disks(point, source->server) && text_is(point_status(recovery, point), "available"))
            newest = point->taken_at;
    }
    return newest;
}

/* A source whose last run failed is tried again before its next slot, if it has no backup or one was asked for. */
static bool owes_run(const struct recovery *recovery, const struct source *source,
                     const Rs__ProtectionPlan *plan, const Rs__RecoverySchedule *s)
{
    int64_t saved = saved_at(recovery, source, plan->target);
    bool filled = saved == s->outgrown_point && recovery_now_us(recovery) >= s->fill_run_at;

    if (s->running[0] || (saved && saved >= plan->requested_at && !filled))
        return false;
    return !s->fail_reason[0] || s->extra_run_at < plan->requested_at ||
           llabs(recovery_now_us(recovery) - s->extra_run_at) > RETRY_US;
}

/* --- What operators are told. --- */

struct telling {
    const struct recovery *recovery;
    struct protection_plans plans;
    protection_visit visit;
    void *ctx;
};

static void tell(void *ctx, const struct source *source)
{
    const struct telling *t = ctx;
    const Rs__ProtectionPlan *plan = t->plans.of(t->plans.ctx, source->project);
    const struct mirror_record *record = mirror_get(&t->recovery->rest.mirror, SCHEDULE, source->id);
    struct protected_item item = {source->type, source->id, source->name, source->project, 0, true, ""};

    if (!source->has_data)
        return;
    item.saved_at = plan ? saved_at(t->recovery, source, plan->target) : 0;
    if (plan && record) {
        const Rs__RecoverySchedule *s = SCHEDULE_OF(record);
        const struct mirror_record *running = mirror_get(&t->recovery->rest.mirror, POINT, s->running);

        item.working = s->running[0] || owes_run(t->recovery, source, plan, s);
        if (item.saved_at && item.saved_at == s->outgrown_point) {
            item.saved_at = 0;
            item.working |= !s->fail_reason[0];
        }
        schedule_state(t->recovery, s, &item.failure);
        if (item.working)
            item.failure = running ? POINT_OF(running)->fail_reason : "";
    }
    t->visit(t->ctx, &item);
}

void recovery_each_source(struct recovery *recovery, struct protection_plans plans, protection_visit visit,
                          void *ctx)
{
    each_source(recovery, tell, &(struct telling){recovery, plans, visit, ctx});
}

/* --- Following the plans. --- */

struct following_plans {
    struct recovery *recovery;
    struct protection_plans plans;
    struct txn txn;
    json_t *seen; /* Keys: the sources that exist. */
    uint32_t changes;
};

static void take_settings(Rs__RecoverySchedule *s, const struct source *source,
                          const Rs__ProtectionPlan *plan, int64_t now_us)
{
    int64_t *const keep[KEEP_RULES] = {&s->keep_last,   &s->keep_hourly,  &s->keep_daily,
                                       &s->keep_weekly, &s->keep_monthly, &s->keep_yearly};
    bool restarts =
        s->interval_s != plan->interval_s || s->offset_s != plan->offset_s || s->enabled != source->has_data;

    s->id = s->source_id = (char *)source->id;
    s->project_id = (char *)source->project;
    s->user_id = (char *)source->user;
    s->source_type = (char *)source->type;
    s->name = (char *)(source->name[0] ? source->name : source->id);
    s->method = "backup";
    s->target = plan->target;
    s->interval_s = plan->interval_s;
    s->offset_s = plan->offset_s;
    s->enabled = source->has_data;
    s->protection = true;
    s->gone_at = 0;
    s->created_at = s->created_at ? s->created_at : now_us;
    for (size_t i = 0; i < KEEP_RULES; i++)
        *keep[i] = i < plan->n_keep ? plan->keep[i] : 0;
    if (restarts)
        s->last_slot = calendar_slot(schedule_calendar(s), now_us / 1000000);
}

/* Retention orders points by their run, and an earlier schedule of the source may have left some. */
static int64_t last_run(const struct mirror *mirror, const char *schedule_id)
{
    int64_t last = 0;

    MIRROR_EACH_BY(r, mirror, POINT, "schedule_id", schedule_id)
        last = POINT_OF(r)->run > last ? POINT_OF(r)->run : last;
    return last;
}

static void follow_source(void *ctx, const struct source *source)
{
    struct following_plans *f = ctx;
    const Rs__ProtectionPlan *plan = f->plans.of(f->plans.ctx, source->project);
    const struct mirror_record *record = mirror_get(f->txn.mirror, SCHEDULE, source->id);
    const Rs__RecoverySchedule blank = RS__RECOVERY_SCHEDULE__INIT,
                               *old = record ? SCHEDULE_OF(record) : &blank;
    Rs__RecoverySchedule s = *old;
    Rs__RecoveryPoint *point;
    int64_t now_us = recovery_now_us(f->recovery);

    if (json_object_set_new(f->seen, source->id, json_null()) != 0)
        f->txn.rc = -ENOMEM;
    if (f->changes >= CHANGES_AT_ONCE || (record == NULL && (plan == NULL || !source->has_data)))
        return;
    if (plan == NULL) { /* Its points stay, as when their owner deletes a schedule. */
        txn_set(&f->txn, SCHEDULE, source->id, NULL);
        f->changes++;
        return;
    }
    take_settings(&s, source, plan, now_us);
    s.runs = record ? s.runs : last_run(f->txn.mirror, s.id);
    if (s.enabled && owes_run(f->recovery, source, plan, &s)) {
        s.extra_run_at = now_us > plan->requested_at ? now_us : plan->requested_at;
        if (schedule_begin_run(f->recovery, &f->txn, &s, &point) == -E_LIMIT)
            s.fail_reason = "The project has as many recovery points as it may have.";
    }
    if (record && slice_equal(record_pack(f->txn.arena, &s.base), record_pack(f->txn.arena, &old->base)))
        return;
    s.updated_at = now_us;
    txn_set(&f->txn, SCHEDULE, s.id, &s.base);
    f->changes++;
}

/* The source's record is gone. Its points follow when nobody has missed it for long. */
static void follow_deleted(struct following_plans *f, const struct mirror_record *record)
{
    Rs__RecoverySchedule s = *SCHEDULE_OF(record);
    int64_t now_us = recovery_now_us(f->recovery);
    uint32_t points = 0;

    if (s.enabled || s.gone_at == 0) {
        s.enabled = false;
        s.gone_at = now_us;
        txn_replace(&f->txn, record, &s.base);
        f->changes++;
        return;
    }
    if (!protection_has_expired(f->recovery->targets, s.gone_at, f->recovery->rest.env))
        return;
    MIRROR_EACH_BY(r, f->txn.mirror, POINT, "schedule_id", s.id) {
        points++;
        if (f->changes < CHANGES_AT_ONCE && POINT_OF(r)->stage == STAGE(DONE) &&
            !text_is(POINT_OF(r)->status, "error_deleting"))
            f->changes += point_delete(&f->txn, r) == 0;
    }
    if (points == 0) {
        txn_replace(&f->txn, record, NULL);
        f->changes++;
    }
}

bool protection_has_expired(const struct targets *targets, int64_t gone_at, struct env *env)
{
    int64_t restored_at = target_last_restore(targets)->restored_at;
    int64_t since = gone_at > restored_at ? gone_at : restored_at;

    return env_wall_certain(env) / NS_PER_US - since > PROTECTION_KEEP_DELETED_DAYS * PROTECTION_DAY_US;
}

int recovery_follow_plans(struct recovery *recovery, struct protection_plans plans)
{
    struct following_plans f = {.recovery = recovery, .plans = plans, .changes = CHANGES_AT_ONCE};
    struct arena arena;
    int rc = 0;

    arena_init(&arena, SYNC_ARENA);
    while (rc == 0 && f.changes >= CHANGES_AT_ONCE) {
        arena_reset(&arena);
        txn_begin(&f.txn, &recovery->rest.mirror, &arena);
        f.changes = 0;
        f.seen = json_object();
        each_source(recovery, follow_source, &f);
        for (const struct mirror_record *r = recovery->rest.mirror.first[SCHEDULE]; r; r = r->after)
            if (SCHEDULE_OF(r)->protection && f.changes < CHANGES_AT_ONCE &&
                !json_object_get(f.seen, SCHEDULE_OF(r)->source_id))
                follow_deleted(&f, r);
        json_decref(f.seen);
        rc = f.changes ? txn_commit(&f.txn) : 0;
    }
    arena_done(&arena);
    return rc;
}

/* --- After the loss of a cloud. --- */

bool recovery_point_is_whole(const struct recovery *recovery, const char *point_id)
{
    const struct mirror_record *record = mirror_get(&recovery->rest.mirror, POINT, point_id);

    return record && text_is(point_status(recovery, POINT_OF(record)), "available");
}

int recovery_put_firmware(struct recovery *recovery, const char *point_id, const char *server_id,
                          struct error *err)
{
    const struct mirror_record *record = mirror_get(&recovery->rest.mirror, POINT, point_id);
    Rs__RecoveryDocument *document = NULL;
    struct arena arena;

    if (record == NULL || !text_is(POINT_OF(record)->source_id, server_id))
        return 0;
    arena_init(&arena, SYNC_ARENA);
    const Rs__RecoveryPoint *point = record_copy(&arena, record->message);
    int rc = point ? document_load(recovery, point, &arena, &document, err) : -ENOMEM;
    if (rc == 0 && document->firmware) {
        document->firmware->host = "";
        const char *key = arena_printf(&arena, FIRMWARE_KEY, server_id);
        struct slice value = record_pack(&arena, &document->firmware->base);
        rc = key && value.data ? control_put(recovery->nova->options.control, slice_str(key), value, NULL)
                               : -ENOMEM;
    }
    arena_done(&arena);
    return rc;
}

static bool point_has(const Rs__RecoveryPoint *point, const char *id)
{
    for (size_t i = 0; i < point->n_parts; i++)
        if (text_is(point->parts[i]->disk_id, id) || text_is(point->parts[i]->id, id))
            return true;
    return text_is(point->source_id, id);
}

int recovery_keep_points(struct recovery *recovery, const char *id)
{
    struct arena arena;
    struct txn txn;
    int rc = 0;

    arena_init(&arena, SYNC_ARENA);
    for (uint32_t changes = CHANGES_AT_ONCE; rc == 0 && changes == CHANGES_AT_ONCE; arena_reset(&arena)) {
        changes = 0;
        txn_begin(&txn, &recovery->rest.mirror, &arena);
        for (const struct mirror_record *r = txn.mirror->first[POINT]; r && changes < CHANGES_AT_ONCE;
             r = r->after) {
            Rs__RecoveryPoint point = *POINT_OF(r);

            if (!point.schedule_id[0] || !point.target[0] || !point_has(&point, id))
                continue;
            point.schedule_id = "";
            txn_replace(&txn, r, &point.base);
            changes++;
        }
        rc = changes ? txn_commit(&txn) : 0;
    }
    arena_done(&arena);
    return rc == -E_CONDITION ? -EAGAIN : rc;
}

int recovery_forget_empty_points(struct recovery *recovery)
{
    struct arena arena;
    struct txn txn;
    int rc = 0;

    arena_init(&arena, SYNC_ARENA);
    for (uint32_t changes = CHANGES_AT_ONCE; rc == 0 && changes == CHANGES_AT_ONCE; arena_reset(&arena)) {
        changes = 0;
        txn_begin(&txn, &recovery->rest.mirror, &arena);
        for (const struct mirror_record *r = txn.mirror->first[POINT]; r && changes < CHANGES_AT_ONCE;
             r = r->after) {
            const Rs__RecoveryPoint *point = POINT_OF(r);

            if (point->stage != STAGE(DONE) || !text_is(point->status, "available") ||
                point_count_parts(recovery, point, PART_MISSING) < point->n_parts)
                continue;
            txn_replace(&txn, r, NULL);
            document_drop(&txn, point->id);
            changes++;
        }
        rc = changes ? txn_commit(&txn) : 0;
    }
    arena_done(&arena);
    return rc;
}
