/* admin/backup/protect/protection_calls.c - see protection.h: the plans as operators set them, and what is not protected. */
#include <stdio.h>

#include "base/json.h"
#include "admin/backup/protect/protection_private.h"
#include "admin/proxy_call.h"
#include "compute/backup/calendar.h"
#include "compute/backup/retention.h"
#include "control/recovery_key.h"

enum { GAPS_SHOWN = 1000, SAVED_SHOWN = 1000, DEFAULT_DAILY = 7 };

static const char *const keep_names[KEEP_RULES] = {"keep_last",   "keep_hourly",  "keep_daily",
                                                   "keep_weekly", "keep_monthly", "keep_yearly"};

static const char *project_name(struct protection *pr, const char *id)
{
    struct identity_project project;

    return identity_project(pr->cloud->services->identity, slice_str(id), &project) == 0 ? project.name : id;
}

/* --- The status. --- */

struct coverage {
    struct protection *pr;
    json_t *gaps;    /* What has no backup, an old one, or a failure. */
    json_t *saved;   /* The rest. NULL: it is only counted. */
    json_t *outside; /* Keys: the projects that hold data, and that no plan names or covers. */
    json_int_t current, waiting, failed;
};

static json_t *item_json(struct protection *pr, const struct protected_item *item, int64_t saved_at,
                         bool working)
{
    return json_pack("{s:s, s:s, s:o?, s:s, s:s, s:o?, s:b, s:o?}", "kind", item->kind, "id", item->id,
                     "name", json_string(item->name), "project_id", item->project, "project_name",
                     project_name(pr, item->project), "saved_at",
                     saved_at ? json_integer(saved_at / PROTECTION_SECOND_US) : NULL, "working", working,
                     "error", json_text_or_null(item->failure));
}

static void add_item(void *ctx, const struct protected_item *item)
{
    struct protection *pr = ((struct coverage *)ctx)->pr;
    struct coverage *s = ctx;
    const Rs__ProtectionPlan *plan = protection_plan(pr, item->project);

    if (plan == NULL) {
        if (!mirror_get(&pr->mirror, PLAN, item->project))
            json_object_set_new(s->outside, item->project, json_string(project_name(pr, item->project)));
        return;
    }
    bool moving =
        !protection_is_paused(pr) && plan->place && plan->place != protection_place(pr, plan->target);
    int64_t saved_at = moving || item->saved_at < plan->moved_at ? 0 : item->saved_at;
    bool current = saved_at && saved_at >= plan->requested_at && !item->failure[0];
    bool working = item->working || moving;
    s->current += current;
    s->waiting += !current && working;
    s->failed += !current && item->failure[0];
    /* Items that only wait must not crowd out the failures, which alerts need. */
    bool has_room = item->failure[0] ? s->failed <= GAPS_SHOWN : json_array_size(s->gaps) < GAPS_SHOWN;
    if (current && s->saved && s->current <= SAVED_SHOWN)
        json_array_append_new(s->saved, item_json(pr, item, saved_at, working));
    if (!current && has_room)
        json_array_append_new(s->gaps, item_json(pr, item, saved_at, working));
}

static struct coverage coverage(struct protection *pr, json_t *saved)
{
    struct coverage s = {.pr = pr, .gaps = json_array(), .saved = saved, .outside = json_object()};

    assert(task_loop() == 0);
    if (pr->mirror.first[PLAN]) {
        recovery_each_source(pr->cloud->services->recovery, protection_plans(pr), add_item, &s);
        protection_each_image(pr, add_item, &s);
        protection_each_bucket(pr, add_item, &s);
    }
    return s;
}

static json_t *plan_json(struct protection *pr, const Rs__ProtectionPlan *plan)
{
    const struct calendar calendar = {plan->interval_s, plan->offset_s};
    bool whole = strcmp(plan->id, CLOUD_PLAN) == 0;
    char every[CALENDAR_TEXT_MAX], at[CALENDAR_TEXT_MAX];
    json_t *json =
        json_pack("{s:s?, s:s?, s:o}", "project_id", whole ? NULL : plan->id, "project_name",
                  whole ? NULL : project_name(pr, plan->id), "target", json_text_or_null(plan->target));

    if (plan->target[0] == '\0')
        return json;
    calendar_every_text(calendar, every);
    calendar_at_text(calendar, at);
    json_object_update_new(json, json_pack("{s:s, s:s}", "every", every, "at", at));
    for (size_t i = 0; i < plan->n_keep && i < KEEP_RULES; i++)
        json_object_set_new(json, keep_names[i], json_integer(plan->keep[i]));
    return json;
}

static int answer_status(struct protection *pr, json_t **ret_answer, struct error *err)
{
    struct coverage s = coverage(pr, json_array());
    json_t *plans = json_array();
    bool searching = false;

    for (const struct mirror_record *r = pr->mirror.first[PLAN]; r; r = r->after) {
        json_array_append_new(plans, plan_json(pr, PLAN_OF(r)));
        searching |= PLAN_OF(r)->scanned_at != PLAN_OF(r)->requested_at;
    }
    *ret_answer = json_pack("{s:o, s:b, s:b, s:b, s:I, s:I, s:I, s:o, s:o, s:o, s:o}", "plans", plans,
                            "in_use", protection_is_in_use(pr->cloud), "paused", protection_is_paused(pr),
                            "searching", searching, "protected", s.current, "waiting", s.waiting, "failed",
                            s.failed, "unprotected", s.gaps, "protected_items", s.saved,
                            "projects_without_plan", s.outside, "targets", protection_describe_targets(pr));
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

/* A status has to know of a volume that was filled a moment ago. Those who poll it get a limited share of the time. */
WAITS static void refresh_fills(struct protection *pr)
{
    enum { LOOK_S = 3, FREE_MS = 500, PAUSE_SHARE = 10 };
    int64_t began = env_now(pr->cloud->env);

    if (protection_is_paused(pr) || began < pr->status_fills_at)
        return;
    protection_find_filled(pr, began + LOOK_S * NS_PER_S);
    int64_t now = env_now(pr->cloud->env);
    pr->status_fills_at = now + (now - began - FREE_MS * NS_PER_MS) * PAUSE_SHARE;
}

int protection_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct protection *pr = cloud->services->protection;
    int rc = proxy_call_begin(cloud, err);

    (void)request;
    if (rc == 0)
        refresh_fills(pr);
    return rc ? rc : answer_status(pr, ret_answer, err);
}

/* Takes 'cause'. */
static json_t *add_trouble(json_t *troubles, const char *kind, const char *id, json_t *cause, const char *fix)
{
    json_t *trouble =
        json_pack("{s:s, s:s, s:o, s:s}", "subject_kind", kind, "subject_id", id, "cause", cause, "fix", fix);

    return json_array_append_new(troubles, trouble) == 0 ? trouble : NULL;
}

static void add_gap(json_t *troubles, const json_t *gap)
{
    const char *error = json_text_of(gap, "error"), *id = json_text_of(gap, "id");
    const char *name = json_text_of(gap, "name"), *project = json_text_of(gap, "project_id");
    /* A bucket has no ID, and a gap without a name is that of all the project's buckets. */
    json_t *path = json_sprintf("%s%s%s", project, name[0] ? "/" : "", name);
    json_t *trouble =
        add_trouble(troubles, id[0] || name[0] ? json_text_of(gap, "kind") : "project",
                    id[0] ? id : json_string_value(path),
                    json_sprintf("%s '%s'%s%s of project %s is not protected: %s", json_text_of(gap, "kind"),
                                 name, id[0] ? " " : "", id, json_text_of(gap, "project_name"),
                                 error[0] ? error : "the first backup of its data has not ended"),
                    error[0] ? "remove the cause, then run 'ringstack protect now'"
                             : "wait; 'ringstack protect status' shows the progress");

    json_object_set_new(trouble, "awaits_first_backup", json_boolean(!error[0]));
    json_decref(path);
}

json_t *protection_troubles(struct cloud *cloud)
{
    struct protection *pr = cloud->services->protection;
    if (pr == NULL || !cloud->ready)
        return NULL;
    json_t *troubles = json_array();
    const Rs__TargetRestore *restore = target_last_restore(pr->cloud->services->targets);
    if (restore->recovering)
        add_trouble(troubles, "cluster", "",
                    json_string("nothing is backed up until the recovery of the cloud has ended"),
                    "repeat 'ringstack cluster recover', which shows the progress");
    else if (restore->rehearsal)
        add_trouble(troubles, "cluster", "",
                    json_string("this cloud is a rehearsal, and stores nothing at its targets"),
                    "keep no data in this cloud, and remove it when the rehearsal is over");
    if (protection_is_paused(pr))
        return troubles;
    struct coverage s = coverage(pr, NULL);
    for (size_t i = 0; i < json_array_size(s.gaps); i++) {
        const json_t *gap = json_array_get(s.gaps, i);

        if (json_text_of(gap, "error")[0] || !json_number_of(gap, "saved_at"))
            add_gap(troubles, gap);
    }
    for (void *at = json_object_iter(s.outside); at; at = json_object_iter_next(s.outside, at))
        add_trouble(
            troubles, "project", json_object_iter_key(at),
            json_sprintf("project %s is not protected", json_string_value(json_object_iter_value(at))),
            "run 'ringstack protect start TARGET --project NAME', or leave it out with "
            "'ringstack protect stop --project NAME'");
    json_decref(s.gaps);
    json_decref(s.outside);
    return troubles;
}

bool protection_is_in_use(struct cloud *cloud)
{
    const struct mirror *cinder = &cinder_rest(cloud->services->cinder)->mirror,
                        *own = &cloud->services->protection->mirror;

    for (const struct mirror_record *r = cinder->first[mirror_kind_of(cinder, "backup/")]; r; r = r->after)
        if (MIRROR_MESSAGE(r, Rs__CinderBackup)->protection)
            return true;
    return own->first[PLAN] || own->first[PROTECTED_BUCKET];
}

uint64_t protection_count_backups(struct cloud *cloud, const char *target)
{
    const struct mirror *cinder = &cinder_rest(cloud->services->cinder)->mirror;
    uint64_t count = 0;

    if (target_state(cloud->services->targets, target)->other_owner[0])
        return 0; /* They are that cloud's now. */
    MIRROR_EACH_BY(r, cinder, mirror_kind_of(cinder, "backup/"), "target", target) {
        const Rs__CinderBackup *b = MIRROR_MESSAGE(r, Rs__CinderBackup);

        count += !b->foreign && (b->keep_until || rest_is_word("available restoring", slice_str(b->status)));
    }
    MIRROR_EACH_BY(r, &cloud->services->protection->mirror, PROTECTED_BUCKET, "target", target)
        count += PROTECTED_BUCKET_OF(r)->n_snapshots;
    return count;
}

/* --- Plans. --- */

WAITS static int begin_change(struct cloud *cloud, struct error *err)
{
    struct protection *pr = cloud->services->protection;
    int rc = proxy_call_begin(cloud, err);

    if (rc == 0 && protection_is_paused(pr))
        rc = error_set(err, -E_CONFLICT, "this cloud is %s, and makes no backups",
                       target_last_restore(cloud->services->targets)->rehearsal ? "a rehearsal"
                                                                                : "being recovered");
    return rc;
}

static int read_scope(struct protection *pr, const json_t *request, char ret_id[IDENTITY_ID_MAX],
                      struct error *err)
{
    const char *project = json_text_of(request, "project"), *id = CLOUD_PLAN;

    if (json_is_true(json_object_get(request, "all")) == (project[0] != '\0'))
        return error_set(err, -E_SYNTAX, "name either a project or all of them");
    int rc = project[0] ? proxy_call_project(pr->cloud, project, &id, err) : 0;
    if (rc == 0)
        snprintf(ret_id, IDENTITY_ID_MAX, "%s", id);
    return rc;
}

/* What a request leaves out stays as it is for the project, or retention would delete points that nobody has given up. */
static void inherit_settings(struct protection *pr, Rs__ProtectionPlan *plan, int64_t ret_keep[KEEP_RULES])
{
    const struct mirror_record *own = mirror_get(&pr->mirror, PLAN, plan->id);
    const Rs__ProtectionPlan *old =
        own && PLAN_OF(own)->n_keep ? PLAN_OF(own) : protection_plan(pr, CLOUD_PLAN);

    plan->interval_s = old ? old->interval_s : CALENDAR_DAY_S;
    plan->offset_s = old ? old->offset_s : 0;
    plan->keep = ret_keep;
    plan->n_keep = KEEP_RULES;
    for (size_t i = 0; i < KEEP_RULES; i++)
        ret_keep[i] = old && i < old->n_keep ? old->keep[i] : 0;
}

static int read_calendar(const json_t *request, Rs__ProtectionPlan *plan, struct error *err)
{
    const char *every = json_string_value(json_object_get(request, "every"));
    const char *at = json_string_value(json_object_get(request, "at"));
    bool has_day = false;

    if (every && !calendar_parse_every(every, &plan->interval_s))
        return error_set(err, -E_SYNTAX,
                         "'every' must be whole minutes from 5m to 52w, such as 30m, 6h, 1d or 1w");
    if (at && !calendar_parse_at(at, &plan->offset_s, &has_day))
        return error_set(err, -E_SYNTAX,
                         "'at' must be a time in UTC such as 02:30, or 'sun 02:30' for weeks");
    if (has_day && plan->interval_s % CALENDAR_WEEK_S)
        return error_set(err, -E_SYNTAX, "'at' can name a day only if 'every' is whole weeks");
    if (plan->interval_s % CALENDAR_WEEK_S)
        plan->offset_s %= CALENDAR_DAY_S;
    return 0;
}

static int read_keep(const json_t *request, int64_t keep[KEEP_RULES], struct error *err)
{
    bool given = false;
    int64_t sum = 0;

    for (int i = 0; i < KEEP_RULES; i++) {
        if (json_object_get(request, keep_names[i])) {
            keep[i] = json_number_of(request, keep_names[i]);
            given = true;
        }
        if (keep[i] > RETENTION_KEEP_MAX)
            return error_set(err, -E_SYNTAX, "'%s' is at most %d", keep_names[i], RETENTION_KEEP_MAX);
        sum += keep[i];
    }
    if (!given && sum == 0)
        keep[KEEP_DAILY] = DEFAULT_DAILY;
    return given && sum == 0 ? error_set(err, -E_SYNTAX, "at least one rule of what to keep must be above 0")
                             : 0;
}

WAITS static int check_target(struct cloud *cloud, const Rs__ProtectionPlan *plan, struct error *err)
{
    const Rs__Target *target = target_find(cloud->services->targets, plan->target);
    bool whole = strcmp(plan->id, CLOUD_PLAN) == 0;
    struct recovery_sealer sealer;

    if (target == NULL)
        return error_set(err, -ENOENT, "there is no target '%.63s'; see 'ringstack target add'",
                         plan->target);
    if (whole ? !target->all_projects : !target_serves(target, plan->id))
        return error_set(err, -E_CONFLICT,
                         "%s may not use the target; allow that with 'ringstack target set %s %s'",
                         whole ? "some projects" : "the project", target->name,
                         whole ? "--all-projects" : "--project NAME");
    int rc = recovery_sealer_load(cloud->control, &sealer);
    explicit_bzero(&sealer, sizeof sealer);
    if (rc == -ENOENT)
        return error_set(err, -E_CONFLICT,
                         "the cluster has no recovery key; run 'ringstack cluster recovery-key create'");
    if (rc)
        return error_set(err, rc, "the control store: %s", error_text(rc));
    return target_own(cloud->services->targets, plan->target, TARGET_TAKE_FREE, err) ? -E_CONFLICT : 0;
}

enum change {
    CHANGE_STORE,   /* One plan. */
    CHANGE_REQUEST, /* Asks all plans for a backup, and stores one if it is given. */
    CHANGE_REMOVE   /* All plans. */
};

WAITS static int try_change(struct protection *pr, enum change change, Rs__ProtectionPlan *plan,
                            struct arena *arena)
{
    struct txn txn;

    txn_begin(&txn, &pr->mirror, arena);
    for (const struct mirror_record *r = pr->mirror.first[PLAN]; r && change != CHANGE_STORE; r = r->after) {
        Rs__ProtectionPlan requested = *PLAN_OF(r);

        requested.requested_at = protection_now_us(pr);
        bool stays = change == CHANGE_REQUEST && !(plan && requested.inherited);
        if (plan == NULL || strcmp(plan->id, requested.id) != 0)
            txn_replace(&txn, r, stays ? &requested.base : NULL);
    }
    if (plan) {
        plan->requested_at = protection_now_us(pr);
        txn_set(&txn, PLAN, plan->id, &plan->base);
    }
    return txn_commit(&txn);
}

WAITS static int commit_change(struct protection *pr, enum change change, Rs__ProtectionPlan *plan,
                               json_t **ret_answer, struct error *err)
{
    struct arena arena;

    arena_init(&arena, PROTECTION_ARENA);
    int rc = txn_retry_in(&arena, try_change(pr, change, plan, &arena));
    arena_done(&arena);
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc))
              : answer_status(pr, ret_answer, err);
}

/* A change of settings must not hide that the target has moved, and still lacks the backups. */
static void inherit_place(struct protection *pr, Rs__ProtectionPlan *plan)
{
    const Rs__ProtectionPlan *old = protection_plan(pr, plan->id);

    plan->place = protection_place(pr, plan->target);
    if (!old || !old->place || strcmp(old->target, plan->target) != 0)
        return;
    plan->place = old->place;
    plan->moved_at = old->moved_at;
}

int protection_call_start(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct protection *pr = cloud->services->protection;
    Rs__ProtectionPlan plan = RS__PROTECTION_PLAN__INIT;
    int64_t keep[KEEP_RULES];
    char id[IDENTITY_ID_MAX];
    int rc = begin_change(cloud, err);

    if (rc || (rc = read_scope(pr, request, id, err)) != 0)
        return rc;
    plan.id = id;
    inherit_settings(pr, &plan, keep);
    if ((rc = read_calendar(request, &plan, err)) != 0 || (rc = read_keep(request, keep, err)) != 0)
        return rc;
    plan.target = (char *)json_text_of(request, "target");
    inherit_place(pr, &plan);
    rc = check_target(cloud, &plan, err);
    return rc ? rc
              : commit_change(pr, strcmp(id, CLOUD_PLAN) == 0 ? CHANGE_REQUEST : CHANGE_STORE, &plan,
                              ret_answer, err);
}

int protection_call_stop(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct protection *pr = cloud->services->protection;
    Rs__ProtectionPlan plan = RS__PROTECTION_PLAN__INIT;
    int64_t keep[KEEP_RULES];
    char id[IDENTITY_ID_MAX];
    int rc = begin_change(cloud, err);

    if (rc || (rc = read_scope(pr, request, id, err)) != 0)
        return rc;
    if (strcmp(id, CLOUD_PLAN) == 0)
        return commit_change(pr, CHANGE_REMOVE, NULL, ret_answer, err);
    if (pr->mirror.first[PLAN] == NULL)
        return error_set(err, -E_CONFLICT, "nothing is protected; see 'ringstack protect start'");
    plan.id = id;
    inherit_settings(pr, &plan, keep);
    return commit_change(pr, CHANGE_STORE, &plan, ret_answer, err);
}

int protection_call_now(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct protection *pr = cloud->services->protection;
    int rc = begin_change(cloud, err);

    (void)request;
    if (rc == 0 && pr->mirror.first[PLAN] == NULL)
        rc = error_set(err, -E_CONFLICT, "nothing is protected; see 'ringstack protect start'");
    return rc ? rc : commit_change(pr, CHANGE_REQUEST, NULL, ret_answer, err);
}
