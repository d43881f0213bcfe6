/* /backup-schedules. */
#include "compute/backup/private.h"
#include "compute/backup/retention.h"
#include "proxy/backup/target/state.h"

#define KEEP(rule)                                                                                           \
    {                                                                                                        \
        .name = "keep_" rule, REST_NUMBER, 0, 0, RETENTION_KEEP_MAX                                          \
    }
#define KEEP_FIELDS                                                                                          \
    KEEP("last"), KEEP("hourly"), KEEP("daily"), KEEP("weekly"), KEEP("monthly"), KEEP("yearly")

enum { EXTRA_RUNS_MAX = 24 };

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_SORT},
    {.name = "name", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "project_id", REST_TEXT, REST_FILTER_ADMIN},
    {.name = "source_type", REST_TEXT, REST_FILTER},
    {.name = "source_id", REST_TEXT, REST_FILTER},
    {.name = "method", REST_TEXT, REST_FILTER},
    {.name = "target", REST_TEXT, REST_NULL},
    {.name = "enabled", REST_BOOL},
    {.name = "protection", REST_BOOL},
    KEEP_FIELDS,
    {.name = "running_point_id", REST_TEXT, REST_NULL, .at = "running"},
    {.name = "succeeded_at", REST_TIME},
    {.name = "created_at", REST_TIME, REST_SORT},
    {.name = "updated_at", REST_TIME, REST_SORT},
};

/* What rest_fill() copies. */
static const struct rest_field plain_fields[] = {
    {.name = "name", REST_TEXT}, {.name = "enabled", REST_BOOL}, KEEP_FIELDS};
static const struct rest_object plain = {REST_TABLE(plain_fields)};

static json_t *schedule_json(struct rest_call *call, const ProtobufCMessage *message)
{
    static const char *const states[] = {[SCHEDULE_OK] = "ok",
                                         [SCHEDULE_DISABLED] = "disabled",
                                         [SCHEDULE_FAILED] = "failed",
                                         [SCHEDULE_LATE] = "late"};
    const Rs__RecoverySchedule *s = (const Rs__RecoverySchedule *)message;
    json_t *json = rest_show(call, fields, REST_COUNT(fields), message, false);
    char every[CALENDAR_TEXT_MAX], at[CALENDAR_TEXT_MAX];
    const char *why;
    enum schedule_state state = schedule_state(recovery_of(call), s, &why);

    calendar_every_text(schedule_calendar(s), every);
    calendar_at_text(schedule_calendar(s), at);
    json_object_update_new(
        json, json_pack("{s:s, s:s, s:s, s:s?, s:o, s:o}", "every", every, "at", at, "status", states[state],
                        "source_name", schedule_source_name(recovery_of(call), s), "fail_reason",
                        json_text_or_null(why), "next_run_at",
                        rest_short_time(s->enabled ? (s->last_slot + s->interval_s) * 1000000 : 0)));
    return json;
}

static int list_schedules(struct rest_call *call)
{
    const struct rest_list list = {.kind = SCHEDULE,
                                   .collection = "schedules",
                                   .path = "backup-schedules",
                                   .fields = fields,
                                   .field_count = REST_COUNT(fields),
                                   .show = schedule_json};

    return rest_list(call, &list);
}

static int show_schedule(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SCHEDULE, call->param[0], "Schedule");

    return record ? rest_answer_one(call, "schedule", schedule_json(call, record->message)) : call->status;
}

static int read_calendar(struct rest_call *call, Rs__RecoverySchedule *s)
{
    bool has_day = false;

    if (rest_has(call, "every") && !calendar_parse_every(rest_text(call, "every"), &s->interval_s))
        return rest_fail(call, 400,
                         "'every' must be whole minutes from 5m to 52w, such as 30m, 6h, 1d or 1w.");
    if (rest_has(call, "at") && !calendar_parse_at(rest_text(call, "at"), &s->offset_s, &has_day))
        return rest_fail(call, 400, "'at' must be a time in UTC such as 02:30, or 'sun 02:30' for weeks.");
    if (s->interval_s % CALENDAR_WEEK_S == 0)
        return 0;
    if (has_day)
        return rest_fail(call, 400, "'at' can name a day only if 'every' is whole weeks.");
    s->offset_s %= CALENDAR_DAY_S;
    return 0;
}

static int read_settings(struct rest_call *call, Rs__RecoverySchedule *s)
{
    const Rs__RecoverySchedule before = *s;

    rest_fill(call, &plain, &s->base);
    if (read_calendar(call, s))
        return call->status;
    if (s->keep_last + s->keep_hourly + s->keep_daily + s->keep_weekly + s->keep_monthly + s->keep_yearly ==
        0)
        return rest_fail(call, 400,
                         "Say what to keep: keep_last, keep_hourly, keep_daily, keep_weekly, keep_monthly or "
                         "keep_yearly must be above 0.");
    /* Slots before a change are owed no run. */
    if (s->interval_s != before.interval_s || s->offset_s != before.offset_s || s->enabled != before.enabled)
        s->last_slot = calendar_slot(schedule_calendar(s), rest_now_us(call) / 1000000);
    return 0;
}

static int create_schedule(struct rest_call *call)
{
    Rs__RecoverySchedule s = RS__RECOVERY_SCHEDULE__INIT;
    Rs__RecoveryPoint source = RS__RECOVERY_POINT__INIT;

    s.enabled = true;
    if (point_read_source(call, &source))
        return call->status;
    s.name = source.source_name;
    if (read_settings(call, &s))
        return call->status;
    rest_gate(call, source.project_id);
    if (mirror_count(call->mirror, SCHEDULE, source.project_id) >= SCHEDULES_MAX)
        return rest_fail(call, 413, "A project has at most %d schedules.", SCHEDULES_MAX);
    s.id = rest_new_id(call);
    s.project_id = source.project_id;
    s.user_id = source.user_id;
    s.source_type = source.source_type;
    s.source_id = source.source_id;
    s.method = source.method;
    s.target = source.target;
    s.created_at = s.updated_at = rest_now_us(call);
    txn_put(call->txn, &s.base, "schedule/%s", s.id);
    return rest_answer_one(call, "schedule", schedule_json(call, &s.base));
}

/* NULL: the call has failed. */
static const struct mirror_record *find_changeable(struct rest_call *call, bool forced)
{
    const struct mirror_record *record = rest_find(call, SCHEDULE, call->param[0], "Schedule");

    if (record == NULL || forced || !SCHEDULE_OF(record)->protection)
        return record;
    rest_fail(call, 409,
              "The schedule belongs to the operator's protection; 'ringstack protect' changes it.");
    return NULL;
}

static int update_schedule(struct rest_call *call)
{
    const struct mirror_record *record = find_changeable(call, false);
    Rs__RecoverySchedule *s = record ? rest_copy(call, record) : NULL;

    if (s == NULL || point_authorize(call, s->source_type, s->method) || read_settings(call, s))
        return call->status;
    rest_put(call, record, &s->base);
    return rest_answer_one(call, "schedule", schedule_json(call, &s->base));
}

/* The removal of a project deletes its schedules as an admin. */
static int delete_schedule(struct rest_call *call)
{
    const struct mirror_record *record = find_changeable(call, call->admin);

    if (record)
        txn_replace(call->txn, record, NULL);
    return call->status;
}

/* Protected points count in no quota and cannot be deleted, so a project cannot ask for any number of them. */
static bool has_room_for_run(struct rest_call *call, const Rs__RecoverySchedule *s)
{
    int64_t recent = 0, since_us = rest_now_us(call) - CALENDAR_DAY_S * INT64_C(1000000);

    MIRROR_EACH_BY(r, call->mirror, POINT, "schedule_id", s->id)
        recent += POINT_OF(r)->created_at > since_us;
    return recent < CALENDAR_DAY_S / s->interval_s + EXTRA_RUNS_MAX &&
           mirror_count(call->mirror, POINT, s->project_id) < POINTS_MAX;
}

static int run_schedule(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SCHEDULE, call->param[0], "Schedule");
    Rs__RecoverySchedule *s = record ? rest_copy(call, record) : NULL;
    Rs__RecoveryPoint *point = NULL;

    if (s == NULL || point_authorize(call, s->source_type, s->method))
        return call->status;
    if (target_last_restore(recovery_of(call)->targets)->recovering)
        return rest_fail(call, 409, "The cloud is being recovered.");
    if (s->running[0])
        return rest_fail(call, 409, "The schedule is making recovery point %s.", s->running);
    if (s->protection && !has_room_for_run(call, s))
        return rest_fail(call, 413,
                         "The operator's protection takes %d extra runs a day, up to %d recovery points in a "
                         "project. Create a backup instead.",
                         EXTRA_RUNS_MAX, POINTS_MAX);
    int rc = schedule_begin_run(recovery_of(call), call->txn, s, &point);
    if (rc == -E_LIMIT)
        return rest_fail(call, 413, "A project has at most %d recovery points.", POINTS_MAX);
    if (rc)
        return rc;
    rest_put(call, record, &s->base);
    return rest_answer_one(call, "recovery_point", point_json(call, &point->base));
}

#define SETTINGS                                                                                             \
    {.name = "name", REST_TEXT}, {.name = "at", REST_TEXT}, {.name = "enabled", REST_BOOL}, KEEP_FIELDS
static const struct rest_field create_fields[] = {
    {.name = "every", REST_TEXT, REST_REQUIRED}, SETTINGS, SOURCE_FIELDS};
static const struct rest_object create_body = {REST_TABLE(create_fields)};
static const struct rest_field update_fields[] = {{.name = "every", REST_TEXT}, SETTINGS};
static const struct rest_object update_body = {REST_TABLE(update_fields)};

static const struct rest_route routes[] = {
    {"backup_schedule:get_all", "GET", "/backup-schedules", POLICY_READER, list_schedules, .status = 200},
    {"backup_schedule:create", "POST", "/backup-schedules", POLICY_MEMBER, create_schedule, 201, "schedule",
     &create_body, 0, 0},
    {"backup_schedule:get", "GET", "/backup-schedules/{id}", POLICY_READER, show_schedule, .status = 200},
    {"backup_schedule:update", "PUT", "/backup-schedules/{id}", POLICY_MEMBER, update_schedule, 200,
     "schedule", &update_body, 0, 0},
    {"backup_schedule:delete", "DELETE", "/backup-schedules/{id}", POLICY_MEMBER, delete_schedule,
     .status = 204},
    {"backup_schedule:run", "POST", "/backup-schedules/{id}/run", POLICY_MEMBER, run_schedule, .status = 202},
};
const struct rest_routes recovery_schedule_routes = {routes, REST_COUNT(routes)};
