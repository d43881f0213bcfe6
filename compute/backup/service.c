/* The service's tables, its start and stop, its clock, and what it tells health and the metrics. */
#include <stdlib.h>

#include "base/counter.h"
#include "compute/backup/private.h"
#include "compute/image/saving.h"
#include "control/recheck.h"
#include "identity/retire.h"
#include "proxy/backup/target/state.h"

GAUGE(schedules_failed, "Backup and snapshot schedules whose last run failed.");
GAUGE(schedules_late, "Backup and snapshot schedules whose run is overdue.");

enum {
    TROUBLES_SHOWN = 1000, /* Of the failed schedules, and of the late ones. */
    SWEEP_TICKS = 60       /* Between looks at finished points. */
};

static const struct mirror_kind kinds[RECOVERY_KINDS] = {
    REST_OWN_KINDS,
    [SCHEDULE] = {"schedule/", &rs__recovery_schedule__descriptor, "project_id", NULL},
    [POINT] = {"point/", &rs__recovery_point__descriptor, "project_id", NULL},
    [RESTORE] = {"restore/", &rs__recovery_restore__descriptor, "project_id", NULL},
};

static const struct rest_routes *const routes[] = {&recovery_schedule_routes, &recovery_point_routes,
                                                   &recovery_file_routes, &recovery_restore_routes, NULL};

/* It has the server service's name and path, so access rules and request metrics count it as part of that. */
const struct rest_api recovery_api = {
    .name = "nova",
    .records = "recovery/",
    .path = "/v2.1",
    .short_times = true,
    .more_routes = routes,
    .kinds = kinds,
    .kind_count = RECOVERY_KINDS,
};

bool recovery_claims(const struct http_request *rq)
{
    return slice_starts(rq->raw_path, SLICE("/v2.1/backup-schedules")) ||
           slice_starts(rq->raw_path, SLICE("/v2.1/recovery-points")) ||
           slice_starts(rq->raw_path, SLICE("/v2.1/restores"));
}

void recovery_handle(struct recovery *recovery, struct http_request *rq)
{
    rest_handle(&recovery->rest, rq);
}

struct rest *recovery_rest(struct recovery *recovery)
{
    return &recovery->rest;
}

static void count_server_change(void *ctx, const char *key)
{
    struct recovery *recovery = ctx;

    if (key == NULL ||
        slice_starts(slice_str(key), slice_str(recovery->nova->rest.mirror.kinds[SERVER].prefix)))
        recovery->server_changes++;
}

uint64_t recovery_generation(const struct recovery *recovery)
{
    const struct nova_options *services = &recovery->nova->options;

    return recovery->rest.mirror.generation + recovery->server_changes +
           cinder_rest(services->cinder)->mirror.generation +
           glance_rest(services->glance)->mirror.generation + retire_generation(services->identity) +
           targets_generation(recovery->targets);
}

/* A project may delete what it likes, so the operator hears of a deleted source only when a run fails. */
static enum schedule_state state_for_operator(const struct recovery *recovery, const Rs__RecoverySchedule *s,
                                              const char **ret_why)
{
    enum schedule_state state = schedule_state(recovery, s, ret_why);

    if (state == SCHEDULE_FAILED && s->fail_reason[0] == '\0' && schedule_source_name(recovery, s) == NULL)
        return SCHEDULE_OK;
    return state;
}

/* Only the schedule's points know the name of a deleted source. */
static const char *last_source_name(const struct recovery *recovery, const Rs__RecoverySchedule *s)
{
    const char *name = schedule_source_name(recovery, s);

    if (name && name[0])
        return name;
    MIRROR_EACH_BY(r, &recovery->rest.mirror, POINT, "schedule_id", s->id)
        if (POINT_OF(r)->source_name[0])
            return POINT_OF(r)->source_name;
    return s->source_id;
}

static json_t *describe_trouble(const struct recovery *recovery, const Rs__RecoverySchedule *s, bool late,
                                const char *why)
{
    struct identity_project project;

    if (identity_project(recovery->rest.identity, slice_str(s->project_id), &project))
        project.name = s->project_id;
    return json_sprintf("%s schedule %s%s(%s) of %s '%s' in project '%s' %s: %s", s->method, s->name,
                        s->name[0] ? " " : "", s->id, s->source_type, last_source_name(recovery, s),
                        project.name, late ? "is late" : "failed", why);
}

json_t *recovery_troubles(const struct recovery *recovery)
{
    uint32_t shown[SCHEDULE_LATE + 1] = {0};

    if (recovery == NULL)
        return NULL;
    json_t *troubles = json_array();
    for (const struct mirror_record *r = recovery->rest.mirror.first[SCHEDULE]; r; r = r->after) {
        const Rs__RecoverySchedule *s = SCHEDULE_OF(r);
        const char *why;
        enum schedule_state state = state_for_operator(recovery, s, &why);

        if (state < SCHEDULE_FAILED || shown[state]++ >= TROUBLES_SHOWN)
            continue;
        json_t *cause = describe_trouble(recovery, s, state == SCHEDULE_LATE, why);
        json_array_append_new(troubles,
                              json_pack("{s:b, s:s, s:s, s:o}", "late", state == SCHEDULE_LATE,
                                        "subject_kind", "schedule", "subject_id", s->id, "cause", cause));
    }
    return troubles;
}

static void look_at_schedules(struct recovery *recovery)
{
    int64_t count[SCHEDULE_LATE + 1] = {0};
    const char *why;

    for (const struct mirror_record *r = recovery->rest.mirror.first[SCHEDULE]; r; r = r->after)
        count[state_for_operator(recovery, SCHEDULE_OF(r), &why)]++;
    gauge_set(schedules_failed, count[SCHEDULE_FAILED]);
    gauge_set(schedules_late, count[SCHEDULE_LATE]);
    if (agent_works(recovery->schedules))
        agent_look(recovery->schedules);
}

static void count_unfinished(const ProtobufCMessage *point, struct mirror_adder *adder)
{
    mirror_add(adder, ((const Rs__RecoveryPoint *)point)->stage != STAGE(DONE), "unfinished");
}

static bool has_unfinished_points(const struct recovery *recovery)
{
    static const struct mirror_counter counter = {POINT, count_unfinished};

    return mirror_sum(&recovery->rest.mirror, &counter, "unfinished") > 0;
}

/* The agents wait for the time and for other services' records, which their own mirror does not tell them of. */
WAITS static void tick(void *arg)
{
    struct recovery *recovery = arg;
    struct env *env = recovery->rest.env;
    struct recheck schedules = {0};
    int64_t minute = 0;

    for (uint32_t ticks = 1; task_sleep(TICK_MS * NS_PER_MS) == 0; ticks++) {
        int64_t minute_before = minute;

        minute = env_wall(env) / (60 * NS_PER_S); /* Each slot begins with a minute. */
        if (recheck_is_due(&schedules, env, recovery_generation(recovery)))
            look_at_schedules(recovery);
        else if (minute != minute_before && agent_works(recovery->schedules))
            agent_look(recovery->schedules);
        agent_look(recovery->restores);
        agent_look(recovery->in_place);
        if (!agent_works(recovery->points) || (ticks % SWEEP_TICKS && !has_unfinished_points(recovery)))
            continue;
        for (const struct mirror_record *r = recovery->rest.mirror.first[POINT]; r; r = r->after)
            if (POINT_OF(r)->stage != STAGE(DONE) || ticks % SWEEP_TICKS == 0)
                agent_look_at(recovery->points, r->key);
    }
}

static int start_agents(struct recovery *recovery)
{
    const struct agent_options agents[] = {
        {.name = "schedules", .kind = SCHEDULE, .wants = schedule_wants, .make = schedule_work},
        {.name = "points", .kind = POINT, .wants = point_wants, .make = point_work},
        {.name = "restores", .kind = RESTORE, .wants = restore_wants, .make = restore_work},
        {.name = "in-place-restores", .kind = RESTORE, .wants = in_place_wants, .make = in_place_work},
    };
    struct agent **slots[] = {&recovery->schedules, &recovery->points, &recovery->restores,
                              &recovery->in_place};
    struct sched *sched = recovery->rest.env->sched;

    for (uint32_t i = 0; i < REST_COUNT(agents); i++) {
        struct agent_options options = agents[i];
        options.mirror = &recovery->rest.mirror;
        options.alone = true;
        options.may_resign = options.kind == RESTORE; /* The others may have frozen a guest. */
        options.ctx = recovery;
        int rc = agent_start(&options, slots[i]);
        if (rc)
            return rc;
    }
    int rc = task_spawn(sched, &recovery->tasks, "recovery.tick", tick, recovery);
    return rc ? rc : task_spawn(sched, &recovery->tasks, "recovery.adopt", adopt_run, recovery);
}

static void set_part_guards(const struct nova_options *services, struct part_guard guard)
{
    cinder_set_part_guard(services->cinder, guard);
    glance_set_part_guard(services->glance, guard);
}

int recovery_start(struct nova *nova, const struct targets *targets, struct recovery **ret_recovery,
                   struct error *err)
{
    const struct nova_options *o = &nova->options;
    struct recovery *recovery = calloc(1, sizeof *recovery);

    if (recovery == NULL)
        return error_set(err, -ENOMEM, "no memory");
    recovery->nova = nova;
    recovery->targets = targets;
    task_group_init(&recovery->tasks, o->env->sched);
    recovery->backups = (struct mirror_listener){.changed = adopt_notice, .ctx = recovery};
    int rc = rest_start(&recovery->rest, &recovery_api, o->env, o->control, o->identity, recovery, err);
    if (rc) {
        free(recovery);
        return rc;
    }
    recovery->unfilled = json_object();
    mirror_listen(&cinder_rest(o->cinder)->mirror, &recovery->backups);
    recovery->servers = (struct mirror_listener){.changed = count_server_change, .ctx = recovery};
    mirror_listen(&nova->rest.mirror, &recovery->servers);
    set_part_guards(o, (struct part_guard){point_guard_part, recovery});
    rc = start_agents(recovery);
    if (rc) {
        recovery_stop(recovery);
        return error_set(err, rc, "the agents of schedules cannot start: %s", error_text(rc));
    }
    *ret_recovery = recovery;
    return 0;
}

struct recovery *recovery_stop(struct recovery *recovery)
{
    if (recovery == NULL)
        return NULL;
    set_part_guards(&recovery->nova->options, (struct part_guard){0});
    mirror_unlisten(&cinder_rest(recovery->nova->options.cinder)->mirror, &recovery->backups);
    mirror_unlisten(&recovery->nova->rest.mirror, &recovery->servers);
    task_group_close(&recovery->tasks);
    agent_stop(recovery->schedules);
    agent_stop(recovery->points);
    agent_stop(recovery->restores);
    agent_stop(recovery->in_place);
    rest_stop(&recovery->rest);
    json_decref(recovery->unfilled);
    free(recovery);
    return NULL;
}
