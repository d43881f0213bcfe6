/* admin/backup/recover/disaster_work.c - see disaster.h: the state of a recovery, and the task that works through what is wanted. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "base/json.h"
#include "base/log_event.h"
#include "base/task_each.h"
#include "admin/backup/recover/disaster_private.h"
#include "admin/backup/recover/kinds.h"
#include "admin/json_record.h"
#include "admin/proxy_call.h"
#include "control/pages.h"
#include "control/sealed_dump.h"
#include "proxy/backup/target/versions.h"

enum {
    TICK_MS = 1000,
    PAGE = 200,
    AT_ONCE = 3,
    EARLY_ROUNDS = 5,
    EARLY_PATIENCE_S = 60, /* The first pass adds rounds for so long, as nodes may still be restarting. */
    RETRY_TICKS = 5        /* After a pass with a failure. */
};

/* --- Records. --- */

int disaster_read(struct returning *r, const char *prefix, const char *id,
                  const ProtobufCMessageDescriptor *type, void *ret_record, struct stored_record *ret_stored)
{
    struct control_entry entry = {0};
    struct slice key = slice_str(arena_printf(&r->arena, "%s%s", prefix, id));
    int rc = key.size ? control_get(r->cloud->control, key, &r->arena, &entry) : -ENOMEM;
    void *record = rc ? NULL : record_unpack(&r->arena, type, entry.value);

    memcpy(ret_record, &record, sizeof record);
    *ret_stored = (struct stored_record){key, entry.mod_revision};
    if (rc == 0 && record == NULL)
        return -ENOMEM;
    return rc == -ENOENT ? 0 : rc;
}

int disaster_write(struct returning *r, const struct stored_record *stored, const ProtobufCMessage *record)
{
    const struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = stored->key, .revision = stored->revision};
    struct control_op op = {.kind = record ? CONTROL_PUT : CONTROL_DELETE, .key = stored->key};

    if (record && (op.value = record_pack(&r->arena, record)).data == NULL)
        return -ENOMEM;
    int rc = control_txn(r->cloud->control, &same, 1, &op, 1, NULL, NULL);
    return rc == -E_CONDITION ? -EAGAIN : rc;
}

int disaster_is_wanted(struct returning *r, const char *kind, const char *id, bool *ret)
{
    struct control_entry entry;
    const char *key = arena_printf(&r->arena, DISASTER_WANTED "%s/%s", kind, id);
    int rc = key ? control_get(r->cloud->control, slice_str(key), &r->arena, &entry) : -ENOMEM;

    *ret = rc == 0;
    return rc == -ENOENT ? 0 : rc;
}

bool disaster_is_final(const struct returning *r, int rc)
{
    return rc == -E_CORRUPT || rc == -E_TOO_NEW ||
           (r->gives_up && rc && rc != -EAGAIN && rc != -ECANCELED && !task_cancelled());
}

/* --- Earlier versions at the target. --- */

WAITS static int store_reinstated(void *ctx, const char *key, uint64_t copied_bytes)
{
    struct returning *r = ctx;
    char wanted[sizeof DISASTER_WANTED DISASTER_VERSIONS "/" + TARGET_NAME_MAX];

    if (!agent_works(r->cloud->services->protection->agent))
        return -EAGAIN;
    *r->bytes += copied_bytes;
    snprintf(wanted, sizeof wanted, DISASTER_WANTED DISASTER_VERSIONS "/%s", r->id);
    return control_put(r->cloud->control, slice_str(wanted), slice_str(key), NULL);
}

WAITS static int report_not_reinstated(void *ctx, const char *why)
{
    struct returning *r = ctx;

    if (r->reported)
        return 0;
    r->reported = true;
    return disaster_report(r, &(struct finding){r->kind, r->id, "", NOT_RETURNED}, why);
}

WAITS static int disaster_versions(struct returning *r)
{
    const struct target_reinstatement how = {arena_str(&r->arena, r->saved), store_reinstated,
                                             r->gives_up ? report_not_reinstated : NULL, r};

    return how.after ? target_reinstate(r->cloud->services->targets, r->id, &how, &r->err) : -ENOMEM;
}

/* --- A pass. --- */

struct pass {
    struct cloud *cloud;
    const json_t *state;
    const struct disaster_step *step;
    struct control_entry *entries;
    uint32_t left; /* Things that are still wanted. */
    struct error obstacle;
};

static struct returning begin_returning(const struct pass *p, const char *kind, const char *id)
{
    struct protection *pr = p->cloud->services->protection;
    struct returning r = {.cloud = p->cloud,
                          .kind = kind,
                          .id = id,
                          .records_at = json_number_of(p->state, "backup_time") * PROTECTION_SECOND_US,
                          .records_revision = (uint64_t)json_number_of(p->state, "revision"),
                          .records_name = json_text_of(p->state, "backup"),
                          .gives_up = json_is_true(json_object_get(p->state, "give_up")),
                          .bytes = &pr->progress.bytes};

    return r;
}

WAITS static void run_one(void *arg, uint32_t at)
{
    struct protection *pr = ((struct pass *)arg)->cloud->services->protection;
    struct pass *p = arg;
    const struct control_entry *entry = &p->entries[at];
    struct returning r = begin_returning(p, p->step->kind, NULL);

    arena_init(&r.arena, PROTECTION_ARENA);
    r.saved = entry->value;
    r.id = arena_str(&r.arena, slice_from(entry->key, sizeof DISASTER_WANTED + strlen(r.kind)));
    int rc = r.id ? 0 : -ENOMEM;
    if (rc == 0)
        rc = agent_works(pr->agent) ? p->step->run(&r) : -EAGAIN;
    if (rc == 0 && !p->step->prepares)
        rc = control_delete(p->cloud->control, entry->key, NULL);
    p->left += rc != 0;
    if (rc && rc != -EAGAIN && rc != -ECANCELED) {
        error_set(&p->obstacle, rc, "%s %s: %s", r.kind, r.id ? r.id : "", disaster_cause(&r, rc));
        log_warn("recovery.retrying", "kind=%s id=%s error=%s", r.kind, r.id ? r.id : "", error_name(rc));
        pr->progress.obstacle = p->obstacle;
    }
    arena_done(&r.arena);
}

WAITS static int run_step(struct pass *p, const struct disaster_step *step)
{
    p->step = step;
    struct protection *pr = p->cloud->services->protection;
    char from[64], to[64];
    struct arena arena;
    int rc = 0;

    snprintf(from, sizeof from, DISASTER_WANTED "%s/", p->step->kind);
    snprintf(to, sizeof to, DISASTER_WANTED "%s0", p->step->kind);
    struct control_pages pages = {p->cloud->control, slice_str(from), slice_str(to), PAGE, .arena = &arena};
    arena_init(&arena, PROTECTION_ARENA);
    while (rc == 0 && control_next_page(&pages, &rc)) {
        p->entries = pages.entries;
        pr->progress.kind = p->step->kind;
        task_each(p->cloud->env->sched, "recovery", pages.count, AT_ONCE, run_one, p);
        rc = task_cancelled() ? -ECANCELED : 0;
    }
    arena_done(&arena);
    return rc;
}

/* The other targets of the lost cloud. One that does not answer now shows as target_not_owned. */
WAITS static void inherit_targets(struct cloud *cloud)
{
    char name[TARGET_NAME_MAX + 1];

    for (const Rs__Target *t = target_next(cloud->services->targets, NULL); t;
         t = target_next(cloud->services->targets, name)) {
        struct error why = {0};

        snprintf(name, sizeof name, "%s", t->name);
        (void)target_own(cloud->services->targets, name, TARGET_TAKE_INHERITED, &why);
    }
}

WAITS static int delete_disk_notes(struct returning *r)
{
    struct control_entry *entries;
    uint64_t revision;
    uint32_t count = 0;
    int rc = control_prefix(r->cloud->control, SLICE(DISASTER_DISKS), &r->arena, &entries, &count, &revision);

    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = control_delete(r->cloud->control, entries[i].key, NULL);
    return rc;
}

/* Protection goes on when the flag is cleared, and the command ends when the phase is "done": both at once. */
WAITS static int end_recovery(struct returning *r, const json_t *state)
{
    Rs__TargetRestore restore = *target_last_restore(r->cloud->services->targets);
    json_t *done = json_copy((json_t *)state);

    restore.recovering = false;
    if (!restore.rehearsal) {
        restore.as_of = 0;
        restore.as_of_target = "";
    }
    json_object_set_new(done, "phase", json_string("done"));
    char *text = json_dumps(done, JSON_COMPACT);
    const struct control_op ops[] = {
        {.kind = CONTROL_PUT,
         .key = SLICE(TARGET_RESTORE_KEY),
         .value = record_pack(&r->arena, &restore.base)},
        {.kind = CONTROL_PUT, .key = SLICE(DISASTER_STATE), .value = slice_str(text)},
        {.kind = CONTROL_DELETE, .key = SLICE(DISASTER_PROGRESS)}};
    int rc =
        text && ops[0].value.data ? control_txn(r->cloud->control, NULL, 0, ops, 3, NULL, NULL) : -ENOMEM;
    free(text);
    json_decref(done);
    return rc;
}

WAITS static int finish(const struct pass *p)
{
    struct protection *pr = p->cloud->services->protection;
    struct returning r = begin_returning(p, "volume-backup", "");

    arena_init(&r.arena, PROTECTION_ARENA);
    int rc = disaster_settle_backups(&r);
    if (rc == 0)
        rc = recovery_forget_empty_points(p->cloud->services->recovery);
    r.kind = "records";
    r.id = r.records_name;
    if (rc == 0)
        rc = disaster_report_returned(&r, "", r.records_at);
    if (rc == 0)
        inherit_targets(p->cloud);
    pr->progress.working = false;
    if (rc == 0)
        rc = end_recovery(&r, p->state);
    if (rc == 0) {
        log_event_with(LOG_EVENT(LOG_INFO, "recovery.done", .kind = "cluster"), "bytes=%llu",
                       (unsigned long long)pr->progress.bytes);
        (void)delete_disk_notes(&r);
    }
    arena_done(&r.arena);
    return rc;
}

static const struct disaster_step target_step = {"target", disaster_target, false};

/* The next pass may be days away, so a server that waits for other work gets more rounds. Later steps take the rest. */
WAITS static int start_servers_early(const struct pass *pass, bool first_pass)
{
    int64_t patient_until = first_pass ? env_now(pass->cloud->env) + EARLY_PATIENCE_S * NS_PER_S : 0;

    for (int round = 1;; round++) {
        struct pass p = {.cloud = pass->cloud, .state = pass->state};
        int rc = run_step(&p, &(struct disaster_step){"server", disaster_start_early, true});
        bool patient = env_now(p.cloud->env) < patient_until;

        if (rc || p.left == 0)
            return rc;
        if (round >= EARLY_ROUNDS && !patient) {
            log_warn("recovery.servers_wait", "count=%" PRIu32, p.left);
            return 0;
        }
        rc = task_sleep(TICK_MS * NS_PER_MS);
        if (rc == 0 && patient)
            rc = run_step(&p, &target_step);
        if (rc)
            return rc;
    }
}

WAITS static int run_pass(struct cloud *cloud, const json_t *state)
{
    struct protection *pr = cloud->services->protection;
    struct pass p = {.cloud = cloud, .state = state};
    bool first_pass = !pr->progress.working;

    pr->progress.working = true;
    int rc = run_step(&p, &target_step);
    if (rc == 0 && disaster_starts_early(state))
        rc = start_servers_early(&p, first_pass);
    for (uint32_t i = 0; backup_kind_at(i); i++)
        for (const struct disaster_step *step = backup_kind_at(i)->recovery_steps;
             rc == 0 && step && step->kind; step++)
            rc = run_step(&p, step);
    if (rc == 0 && p.left == 0) /* It can take days, and no guest needs it. */
        rc = run_step(&p, &(struct disaster_step){DISASTER_VERSIONS, disaster_versions, false});
    pr->progress.obstacle = p.obstacle;
    if (rc || p.left)
        return rc ? rc : p.obstacle.code;
    return finish(&p);
}

static bool is_mine(const struct cloud *cloud)
{
    struct protection *pr = cloud->services->protection;
    return cloud->ready && target_last_restore(cloud->services->targets)->recovering &&
           agent_works(pr->agent);
}

WAITS static int bring_back(void *arg)
{
    struct protection *pr = arg;
    struct cloud *cloud = pr->cloud;
    json_t *state = NULL;
    int rc = 0;

    task_set_job(FLOW_JOB_RESTORE, FLOW_BULK);
    if (is_mine(cloud) && json_record_get(cloud->control, SLICE(DISASTER_STATE), &state, NULL) == 0 &&
        strcmp(json_text_of(state, "phase"), "data") == 0 &&
        (pr->progress.working || !recovery_is_adopting(cloud->services->recovery) ||
         pr->progress.adopting_s++ > DISASTER_ADOPTING_S))
        rc = run_pass(cloud, state);
    json_decref(state);
    return rc ? RETRY_TICKS * TICK_MS : 0;
}

/* Through the store, since the command may ask another proxy. */
WAITS static int tell_progress(void *arg)
{
    struct protection *pr = arg;
    struct arena arena;

    if (!pr->progress.working || !is_mine(pr->cloud))
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    json_t *json =
        json_pack("{s:s?, s:I, s:s}", "kind", pr->progress.kind, "bytes", (json_int_t)pr->progress.bytes,
                  "obstacle", protection_text(&arena, slice_str(pr->progress.obstacle.text)));
    (void)json_record_put(pr->cloud->control, SLICE(DISASTER_PROGRESS), json, NULL);
    json_decref(json);
    arena_done(&arena);
    return 0;
}

int disaster_start(struct cloud *cloud)
{
    struct protection *pr = cloud->services->protection;
    if (!target_last_restore(cloud->services->targets)->recovering) /* A recovery begins with a restart. */
        return 0;
    int rc = cloud_job(cloud, &pr->job[JOB_BRING_BACK], "recovery.work", bring_back, pr, TICK_MS, 0);
    return rc ? rc
              : cloud_job(cloud, &pr->job[JOB_PROGRESS], "recovery.progress", tell_progress, pr, TICK_MS, 0);
}

/* --- Admin calls. --- */

WAITS static int count_wanted(struct cloud *cloud, json_t *answer)
{
    struct control_entry *entries;
    struct arena arena;
    uint64_t revision;
    uint32_t count = 0;

    arena_init(&arena, (size_t)SEALED_DUMP_BYTES_MAX);
    int rc = control_prefix(cloud->control, SLICE(DISASTER_WANTED), &arena, &entries, &count, &revision);
    arena_done(&arena);
    json_object_set_new(answer, "left", json_integer(count));
    return rc;
}

int disaster_call_status(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *state = NULL, *told = NULL;
    char cluster[17];

    (void)request;
    snprintf(cluster, sizeof cluster, "%016" PRIx64, cloud->cluster_id);
    if (disaster_is_importing(cloud)) {
        *ret_answer =
            json_pack("{s:s, s:s, s:s, s:b}", "phase", "records", "obstacle", disaster_import_obstacle(cloud),
                      "cluster", cluster, "lacks_records", disaster_lacks_records(cloud));
        return 0;
    }
    int rc = proxy_call_begin(cloud, err);
    if (rc)
        return rc;
    rc = json_record_get(cloud->control, SLICE(DISASTER_STATE), &state, NULL);
    if (rc == 0 && state && (rc = count_wanted(cloud, state)) == 0)
        rc = json_record_get(cloud->control, SLICE(DISASTER_PROGRESS), &told, NULL);
    if (told && strcmp(json_text_of(state, "phase"), "data") == 0)
        json_object_update(state, told);
    json_decref(told);
    if (rc == 0)
        *ret_answer =
            state ? json_incref(state) : json_pack("{s:s, s:s}", "phase", "none", "cluster", cluster);
    json_decref(state);
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}

WAITS static int need_recovery(struct cloud *cloud, json_t **ret_state, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);

    if (rc)
        return rc;
    if (!target_last_restore(cloud->services->targets)->recovering)
        return error_set(err, -E_CONFLICT, "this cloud is not being recovered");
    rc = json_record_get(cloud->control, SLICE(DISASTER_STATE), ret_state, NULL);
    if (rc == 0 && *ret_state == NULL)
        rc = -E_CORRUPT;
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}

/* The recovery key has opened a backup below the prefix, which shows that the prefix is the one that was meant. */
int disaster_call_take_over(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err)
{
    json_t *state = NULL;
    int rc = need_recovery(cloud, &state, err);

    (void)request, (void)ret_answer;
    if (rc == 0)
        rc = target_own(cloud->services->targets, json_text_of(state, "target"), TARGET_TAKE_OVER, err);
    json_decref(state);
    return rc;
}

int disaster_call_data(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *state = NULL;
    int rc = need_recovery(cloud, &state, err);

    (void)ret_answer;
    if (rc)
        return rc;
    char *before = json_dumps(state, JSON_COMPACT);
    json_object_set_new(state, "phase", json_string("data"));
    json_object_set_new(state, "give_up", json_boolean(json_is_true(json_object_get(request, "give_up"))));
    if (json_is_true(json_object_get(request, "no_early_start"))) /* It holds for the whole recovery. */
        json_object_set_new(state, "no_early_start", json_true());
    char *after = json_dumps(state, JSON_COMPACT);
    const struct control_compare same = {
        .kind = CONTROL_IF_VALUE, .key = SLICE(DISASTER_STATE), .value = slice_str(before)};
    const struct control_op put = {.kind = CONTROL_PUT, .key = same.key, .value = slice_str(after)};
    bool ended = strstr(before ? before : "", "\"phase\":\"done\"") != NULL;
    rc = before && after ? 0 : -ENOMEM;
    if (rc == 0 && !ended)
        rc = control_txn(cloud->control, &same, 1, &put, 1, NULL, NULL);
    free(before);
    free(after);
    json_decref(state);
    return rc && rc != -E_CONDITION ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}
