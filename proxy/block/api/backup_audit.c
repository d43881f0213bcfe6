/* proxy/block/api/backup_audit.c - compares the records of backups with their targets, and tells health of trouble. */
#include <assert.h>
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/mutant.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/verifier.h"
#include "proxy/backup/target/pool.h"

enum {
    TICK_MS = 1000,
    AUDIT_S = 300,
    TROUBLE_S = 15, /* After an audit that has left something to warn of. */
    LEFTOVER_DAYS = 7,
    PRESENCE_OVERDUE_DAYS = 30, /* Several weekly checks may fail before health warns. */
    TROUBLES_SHOWN = 1000       /* Of each kind. */
};

struct audit {
    struct cinder *cinder;
    char target[TARGET_NAME_MAX + 1];
    int64_t audited_at, swept_at;
    uint32_t troubles; /* Audits in a row that failed or found backups missing. */
    uint32_t unknown;
    struct error err;
};

static bool is_at(const Rs__CinderBackup *b, const char *target)
{
    return b->prefix[0] && strcmp(b->target, target) == 0;
}

struct holdings {
    bool any, own, missing;
};

static struct holdings holdings_at(const struct audit *a)
{
    struct holdings found = {0};

    for (const struct mirror_record *r = a->cinder->rest.mirror.first[BACKUP]; r; r = r->after) {
        const Rs__CinderBackup *b = BACKUP_OF(r);

        if (!is_at(b, a->target))
            continue;
        found.any |= backup_is_whole(b) || backup_is_damaged(b);
        found.own |= backup_is_whole(b) && !b->foreign;
        found.missing |= backup_is_missing(b);
    }
    return found;
}

static bool is_series_in_use(void *ctx, struct slice series)
{
    const struct audit *a = ctx;

    for (const struct mirror_record *r = a->cinder->rest.mirror.first[BACKUP]; r; r = r->after)
        if (BACKUP_OF(r)->sealed && slice_equal(backup_series(BACKUP_OF(r)), series))
            return true;
    return false;
}

WAITS static void sweep(struct audit *a)
{
    struct cinder *cinder = a->cinder;
    struct backups tools = {.env = cinder->options.env};
    const struct backup_records records = {
        .restore = target_epoch(cinder->targets, a->target), .keeps = is_series_in_use, .ctx = a};
    int64_t now = backup_now_us(cinder), before = now - LEFTOVER_DAYS * BACKUP_DAY_US;
    struct error err = {0};

    /* Doubt never deletes: the audit before a sweep has found the records and the target in agreement. */
    assert(a->troubles == 0 && a->unknown == 0 && a->err.text[0] == '\0');
    if (llabs(now - a->swept_at) < BACKUP_DAY_US)
        return;
    tools.target = target_pool_new(cinder->targets, tools.env, a->target);
    if (tools.target && backup_sweep_leftovers(&tools, &records, (uint64_t)before, &err) != 0)
        log_info("backup.leftovers_stay", "target=%s why=\"%s\"", a->target, err.text);
    target_pool_free(tools.target);
    a->swept_at = now;
}

static bool set_audit_result(Rs__TargetState *state, const void *arg)
{
    const struct audit *a = arg;
    bool changed = state->unknown_backups != a->unknown || (state->failure[0] != 0) != (a->err.text[0] != 0);

    state->unknown_backups = a->unknown;
    state->failure = (char *)a->err.text;
    return changed;
}

WAITS static void audit(struct audit *a)
{
    struct targets *targets = a->cinder->targets;
    struct holdings held = holdings_at(a);
    int rc = target_own(targets, a->target, held.own ? TARGET_TAKE_FREE : TARGET_TAKE_NEVER, &a->err);
    bool owned = rc == 0;

    assert(task_loop() == 0 && a->target[0]);
    a->unknown = 0;
    if (rc == -ENOENT || rc == -EEXIST)
        rc = 0;
    if (rc == 0 && (owned || held.any) && !named_mutant("records-trusted"))
        rc = backup_catalog_reconcile(a->cinder, a->target, owned, &a->unknown, &a->err);
    if (task_cancelled())
        return;
    if (rc == 0 || !held.any)
        a->err = (struct error){0};
    else if (a->err.text[0] == '\0')
        error_set(&a->err, rc, "%s", error_text(rc));
    for (char *c = a->err.text; *c; c++) /* A target's words need not be UTF-8. */
        if (*c & 0x80)
            *c = '?';
    target_state_change(targets, a->target, set_audit_result, a);
    a->troubles = rc || a->unknown || holdings_at(a).missing ? a->troubles + 1 : 0;
    if (owned && a->troubles == 0)
        sweep(a);
    a->audited_at = backup_now_us(a->cinder);
}

/* Trouble is looked at again soon, and then less and less often. */
static bool is_due(const struct audit *a)
{
    int64_t pause_s = a->troubles && a->troubles < AUDIT_S / TROUBLE_S ? a->troubles * TROUBLE_S : AUDIT_S;

    return llabs(backup_now_us(a->cinder) - a->audited_at) >= pause_s * 1000000;
}

static struct audit *audit_of(struct audit *audits, struct cinder *cinder, const char *target)
{
    struct audit *spare = NULL;

    for (struct audit *a = audits; a < audits + TARGETS_MAX; a++) {
        if (a->cinder && strcmp(a->target, target) == 0)
            return a;
        if (target_find(cinder->targets, a->target) == NULL)
            spare = a;
    }
    if (spare) {
        *spare = (struct audit){.cinder = cinder};
        snprintf(spare->target, sizeof spare->target, "%s", target);
    }
    return spare;
}

void backup_audit_run(void *arg)
{
    struct cinder *cinder = arg;
    struct audit *audits = NULL;

    task_set_job(FLOW_JOB_VERIFICATION, FLOW_BACKGROUND);
    while (task_sleep(TICK_MS * NS_PER_MS) == 0) {
        char name[TARGET_NAME_MAX + 1] = "";

        audits = audits ? audits : calloc(TARGETS_MAX, sizeof *audits);
        while (audits && agent_works(cinder->sealed_backups) && !task_cancelled()) {
            const Rs__Target *target = target_next(cinder->targets, name);
            if (target == NULL)
                break;
            snprintf(name, sizeof name, "%s", target->name);
            struct audit *a = target->bucket[0] ? audit_of(audits, cinder, name) : NULL;
            if (a && is_due(a))
                audit(a);
        }
    }
    free(audits);
}

/* --- Health. --- */

struct troubles {
    json_t *list;
    uint32_t count[BACKUP_TROUBLES];
};

/* Takes 'cause'. */
static void add_trouble(struct troubles *t, enum backup_trouble kind, const char *subject_kind,
                        const char *id, json_t *cause)
{
    static const char *const fixes[BACKUP_TROUBLES] = {
        [BACKUP_DAMAGED] =
            "make a new backup; then delete this one, or bring its objects back and run "
            "'ringstack cluster volume-backup verify ID'. A protected backup goes at its keep-until date, or "
            "by 'ringstack protect erase --id ID'",
        [BACKUP_UNVERIFIED] = "see 'ringstack target check NAME', then run 'ringstack cluster volume-backup "
                              "verify --target NAME'",
        [BACKUP_UNLOCKED] =
            "allow the target's key s3:GetObjectRetention and s3:PutObjectRetention, then make a new backup",
        [BACKUP_NOT_OWNED] =
            "if that cloud is gone, 'ringstack cluster volume-backup import NAME --recovery-key FILE "
            "--take-over'; otherwise remove the target here, or give it another --prefix",
        [BACKUP_TARGET_UNSAFE] =
            "change the bucket as the cause says, then run 'ringstack target check NAME'",
        [BACKUP_UNKNOWN] = "'ringstack cluster volume-backup import NAME --recovery-key FILE --take-over', "
                           "then delete those that nobody needs",
    };

    assert(kind < BACKUP_TROUBLES && fixes[kind]);
    if (t->count[kind]++ < TROUBLES_SHOWN)
        json_array_append_new(t->list,
                              json_pack("{s:i, s:s, s:s, s:O, s:s}", "kind", kind, "subject_kind",
                                        subject_kind, "subject_id", id, "cause", cause, "fix", fixes[kind]));
    json_decref(cause);
}

static void add_backup_trouble(struct troubles *t, enum backup_trouble kind, const Rs__CinderBackup *b,
                               const char *what, const char *why)
{
    add_trouble(t, kind, "backup", b->id,
                json_sprintf("backup %s of volume %s in project %s %s%s", b->id, b->volume_id, b->project_id,
                             what, why));
}

/* A verification finds all objects too. A target that does not answer has its own warning. */
static void add_if_unlisted(struct troubles *t, const struct cinder *cinder, const Rs__CinderBackup *b,
                            int64_t checked_at)
{
    int64_t before = backup_now_us(cinder) - PRESENCE_OVERDUE_DAYS * BACKUP_DAY_US;
    char age[32];

    if (!b->sealed || b->created_at >= before || b->present_at >= before || checked_at >= before ||
        !target_find(cinder->targets, b->target) || target_state(cinder->targets, b->target)->failure[0])
        return;
    snprintf(age, sizeof age, "%d days", PRESENCE_OVERDUE_DAYS);
    add_backup_trouble(t, BACKUP_UNVERIFIED, b, "needs objects whose presence was not checked for ", age);
}

static void add_if_unverified(struct troubles *t, const struct cinder *cinder, const Rs__CinderBackup *b)
{
    int64_t checked_at = backup_checked_at(b) ? backup_checked_at(b) : b->created_at;
    struct verifier_delay delay = verifier_find_delay(cinder->targets, b->target, backup_verify_step_bytes(b),
                                                      checked_at, backup_now_us(cinder));
    size_t at = json_array_size(t->list);
    char figure[TARGET_NAME_MAX + 32];

    if (delay.wanted_mib) {
        snprintf(figure, sizeof figure, "%uM at target %s", delay.wanted_mib, b->target);
        add_backup_trouble(t, BACKUP_UNVERIFIED, b, "needs a --verify-budget of at least ", figure);
    } else if (delay.overdue_days) {
        snprintf(figure, sizeof figure, "%u days", delay.overdue_days);
        add_backup_trouble(t, BACKUP_UNVERIFIED, b, "needs data that was not verified for ", figure);
    } else {
        add_if_unlisted(t, cinder, b, checked_at);
    }
    if (delay.advice && at < json_array_size(t->list))
        json_object_set_new(json_array_get(t->list, at), "fix", json_string(delay.advice));
}

static bool has_later(const struct mirror *mirror, const Rs__CinderBackup *b)
{
    for (const struct mirror_record *r = NULL;
         (r = mirror_owned(mirror, BACKUP, b->project_id, r)) != NULL;) {
        const Rs__CinderBackup *other = BACKUP_OF(r);

        if (other->data_timestamp > b->data_timestamp && backup_is_whole(other) &&
            strcmp(other->volume_id, b->volume_id) == 0 && strcmp(other->target, b->target) == 0)
            return true;
    }
    return false;
}

/* All backups of an image hold the same bytes, so nothing is lost while the damaged one waits for its date. */
static bool has_whole_twin(const struct mirror *mirror, const Rs__CinderBackup *b)
{
    if (!b->protection)
        return false;
    MIRROR_EACH_BY(r, mirror, BACKUP, "group_id", b->group_id)
        if (backup_is_whole(BACKUP_OF(r)) && strcmp(BACKUP_OF(r)->volume_id, b->volume_id) == 0)
            return true;
    return false;
}

static void add_target_troubles(struct troubles *t, const struct targets *targets, const char *name)
{
    const Rs__TargetState *state = target_state(targets, name);

    if (state->other_owner[0])
        add_trouble(
            t, BACKUP_NOT_OWNED, "target", name,
            json_sprintf("another cloud (cluster %s) owns the prefix of target %s, so this one neither "
                         "stores nor deletes backups there",
                         state->other_owner, name));
    if (state->hazard[0])
        add_trouble(t, BACKUP_TARGET_UNSAFE, "target", name,
                    json_sprintf("target %s: %s", name, state->hazard));
    if (state->unknown_backups)
        add_trouble(t, BACKUP_UNKNOWN, "target", name,
                    json_sprintf("target %s has %u backups of which this cloud has no record", name,
                                 state->unknown_backups));
    if (state->failure[0])
        add_trouble(t, BACKUP_UNVERIFIED, "target", name,
                    json_sprintf("the backups at target %s cannot be checked: %s", name, state->failure));
}

json_t *cinder_backup_troubles(const struct cinder *cinder)
{
    if (cinder == NULL)
        return NULL;
    const struct mirror *mirror = &cinder->rest.mirror;
    struct troubles t = {.list = json_array()};

    for (const Rs__Target *target = target_next(cinder->targets, NULL); target;
         target = target_next(cinder->targets, target->name))
        add_target_troubles(&t, cinder->targets, target->name);
    for (const struct mirror_record *r = mirror->first[BACKUP]; r; r = r->after) {
        const Rs__CinderBackup *b = BACKUP_OF(r);

        if (backup_is_damaged(b) && !has_whole_twin(mirror, b))
            add_backup_trouble(&t, BACKUP_DAMAGED, b, "cannot be restored: ", b->fail_reason);
        if (!backup_is_whole(b))
            continue;
        add_if_unverified(&t, cinder, b);
        if (b->lock_failure[0] && t.count[BACKUP_UNLOCKED] < TROUBLES_SHOWN && !has_later(mirror, b))
            add_backup_trouble(&t, BACKUP_UNLOCKED, b,
                               "may need objects whose Object Lock ends too early: ", b->lock_failure);
    }
    lazy_add_troubles(cinder, t.list);
    return t.list;
}
