/* admin/backup/control/control_backups.c - see control_backups.h: when backups are made, and what operators are told. */
#include "admin/backup/control/control_backups.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "base/json.h"
#include "base/log_event.h"
#include "base/progress.h"
#include "cluster/control_keys.h"
#include "admin/backup/control/recent_changes.h"
#include "admin/backup/control/reconcile.h"
#include "admin/json_record.h"
#include "admin/services.h"
#include "control/pages.h"
#include "control/txn.h"
#include "proto/protection.pb-c.h"
#include "proxy/backup/target/state.h"

#define DRIVES "drives"
#define TARGET "target/"

enum {
    FIRST_S = 60, /* After the start, when much changes and other nodes may be missing. */
    LOOK_S = 10,
    APART_S = 120, /* Between attempts. It leaves time for a second one within five minutes. */
    DAY_S = 86400,
    UNCHANGED_S = DAY_S, /* A store without changes is backed up so often. */
    UNFINISHED_S = 900,  /* When no attempt has moved or ended for so long, the backups count as failing. */
    RENEW_S = APART_S / 3,
    WATCH_AGAIN_MS = 1000,
    STOP_MS = 5000, /* A task on a hung drive is left behind. */
    SERIES_RECORD_ARENA = 16 * 1024 * 1024,
    DUMP_TRIES = 3,
    NAME_BYTES = sizeof TARGET + TARGET_NAME_MAX,
    KEY_BYTES = sizeof BACKUP_STATUS_PREFIX + NAME_BYTES
};

enum { JOBS = 4 };

struct control_backups {
    uint64_t changed_revision; /* Of the last change that a backup should have. */
    uint64_t routine_revision; /* Of the last change that the next day's backup should have. */
    struct periodic job[JOBS];
};

/* --- Destinations: "drives", then "target/NAME". --- */

static const char *target_of(const char *destination)
{
    return strcmp(destination, DRIVES) == 0 ? NULL : destination + strlen(TARGET);
}

/* 'io_name' is "" before the first. */
static bool next_destination(const struct cloud *cloud, char io_name[NAME_BYTES])
{
    if (!io_name[0])
        return snprintf(io_name, NAME_BYTES, DRIVES);
    const Rs__Target *target = target_next(cloud->services->targets, target_of(io_name));
    while (target && !target->bucket[0])
        target = target_next(cloud->services->targets, target->name);
    return target && snprintf(io_name, NAME_BYTES, TARGET "%s", target->name);
}

struct status {
    char key[KEY_BYTES];
    uint64_t stored_at; /* The record's own revision. */
    json_int_t attempt_s, done_s, revision;
    json_int_t begun_s; /* Of the first attempt since one has ended; 0: there is none. */
    struct error failure;
};

WAITS static int read_status(struct cloud *cloud, const char *destination, struct status *ret)
{
    json_t *record;

    snprintf(ret->key, sizeof ret->key, BACKUP_STATUS_PREFIX "%s", destination);
    int rc = json_record_get(cloud->control, slice_str(ret->key), &record, &ret->stored_at);
    ret->attempt_s = json_number_of(record, "attempt");
    ret->done_s = json_number_of(record, "time");
    ret->revision = json_number_of(record, "revision");
    ret->begun_s = json_number_of(record, "begun");
    /* It was carried over from another store, whose revisions would hide the changes of this one. */
    if ((uint64_t)ret->revision > ret->stored_at)
        ret->revision = ret->done_s = 0;
    snprintf(ret->failure.text, sizeof ret->failure.text, "%s", json_text_of(record, "error"));
    json_decref(record);
    return rc;
}

/* -E_CONDITION: it was to be claimed, and another proxy has changed it. */
WAITS static int write_status(struct cloud *cloud, struct status *s, bool claim)
{
    for (char *c = s->failure.text; *c; c++) /* A target's words need not be UTF-8. */
        if (*c & 0x80)
            *c = '?';
    json_t *record = json_pack("{s:I, s:I, s:I, s:I, s:s}", "attempt", s->attempt_s, "begun", s->begun_s,
                               "time", s->done_s, "revision", s->revision, "error", s->failure.text);
    struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = slice_str(s->key), .revision = s->stored_at};
    int rc = json_record_put(cloud->control, same.key, record, claim ? &same : NULL);

    json_decref(record);
    return rc;
}

WAITS static int try_update_status(struct cloud *cloud, const char *destination, const struct status *claim,
                                   struct status next)
{
    bool succeeded = !next.begun_s && !next.failure.text[0];
    struct status now;
    char time[24];

    snprintf(time, sizeof time, "%lld", next.done_s);
    int rc = read_status(cloud, destination, &now);
    if (rc || (now.done_s != claim->done_s && now.done_s > claim->attempt_s))
        return rc;
    next.stored_at = now.stored_at;
    if (!succeeded) {
        next.done_s = now.done_s;
        next.revision = now.revision;
    } else if (target_of(destination)) {
        rc = control_put(cloud->control, SLICE(BACKUP_TIME_KEY), slice_str(time), NULL);
    }
    return rc ? rc : write_status(cloud, &next, true);
}

/* Writes nothing if a backup that began after 'claim' has succeeded meanwhile. */
WAITS static int update_status(struct cloud *cloud, const char *destination, const struct status *claim,
                               struct status next)
{
    return txn_retry(try_update_status(cloud, destination, claim, next));
}

/* --- One backup. --- */

WAITS static int make_and_store(struct cloud *cloud, const char *destination,
                                const struct recovery_sealer *sealer, uint64_t *ret_revision,
                                struct error *err)
{
    struct text file = {0};
    struct sealed_dump about;
    int rc = -E_COMPACTED;

    for (int i = 0; rc == -E_COMPACTED && i < DUMP_TRIES; i++) {
        text_done(&file);
        file = (struct text){.limit = SEALED_DUMP_BYTES_MAX};
        rc = sealed_dump_make(cloud->control, cloud->cluster_id, (uint64_t)env_wall(cloud->env) / NS_PER_US,
                              sealer, &file, &about, ret_revision);
    }
    if (rc == -E_LIMIT)
        error_set(err, rc, "the control store is larger than %d MiB", SEALED_DUMP_BYTES_MAX >> 20);
    else if (rc)
        error_set(err, rc, "the control store cannot be read: %s", error_text(rc));
    else if ((rc = control_backup_store(cloud, target_of(destination), &about, text_slice(&file), err)) == 0)
        log_info("control.backup", "to=%s name=%s bytes=%zu", destination, about.name, file.size);
    text_done(&file);
    return rc;
}

struct renewal {
    struct cloud *cloud;
    const char *destination;
    struct status claim;
    struct event ended;
    struct wait_group running;
};

/* While the backup moves, no other proxy begins one, and health does not call it failing. */
WAITS static void renew_claim(void *arg)
{
    struct renewal *r = arg;

    while (event_wait(&r->ended, env_now(r->cloud->env) + RENEW_S * NS_PER_S) == -ETIMEDOUT) {
        if (progress_idle_time() >= RENEW_S * NS_PER_S)
            continue;
        struct status next = r->claim;
        next.attempt_s = next.begun_s = cloud_wall_s(r->cloud);
        (void)update_status(r->cloud, r->destination, &r->claim, next);
    }
    progress_end(0, NULL, 0);
    wait_group_done(&r->running);
}

static void start_renewal(struct renewal *r)
{
    progress_begin(r->cloud->env, "backup", "the control store");
    if (env_spawn(r->cloud->env, "backup.claim", renew_claim, r) == 0)
        wait_group_add(&r->running, 1);
    else
        progress_end(0, NULL, 0);
}

/* The distances are absolute, so that a clock that was set back holds nothing up. */
static bool is_due(struct cloud *cloud, const struct status *s)
{
    const struct control_backups *b = cloud->services->control_backups;

    if (llabs(cloud_wall_s(cloud) - s->attempt_s) < APART_S)
        return false;
    /* The first backup of a day is kept for a month, and so are the snapshots of buckets that it names. */
    if (cloud_wall_s(cloud) / DAY_S != s->done_s / DAY_S && (uint64_t)s->revision < b->routine_revision)
        return true;
    return s->failure.text[0] || s->begun_s || (uint64_t)s->revision < b->changed_revision ||
           llabs(cloud_wall_s(cloud) - s->done_s) >= UNCHANGED_S;
}

/* -ENOENT: there is no recovery key. A failure of the backup itself goes into the status. */
WAITS static int back_up(struct cloud *cloud, const char *destination, bool forced)
{
    struct recovery_sealer sealer;
    struct status s;
    struct error why = {0};
    uint64_t revision = 0;
    const Rs__TargetRestore *restore = target_last_restore(cloud->services->targets);

    /* Records whose data has yet to come back must not become the newest that another recovery would take. */
    if (target_of(destination) && (restore->recovering || restore->rehearsal))
        return 0;
    int rc = read_status(cloud, destination, &s);
    if (rc || !(forced || is_due(cloud, &s)) || (rc = recovery_sealer_load(cloud->control, &sealer)) != 0)
        return rc;
    s.attempt_s = cloud_wall_s(cloud);
    s.begun_s = s.begun_s ? s.begun_s : s.attempt_s;
    if ((rc = write_status(cloud, &s, !forced)) != 0)
        return rc;
    struct renewal renewal = {.cloud = cloud, .destination = destination, .claim = s};
    start_renewal(&renewal);
    rc = make_and_store(cloud, destination, &sealer, &revision, &why);
    event_set(&renewal.ended);
    wait_group_wait_shielded(&renewal.running);
    if (rc && cloud->stopping)
        return -ECANCELED;
    s.begun_s = 0;
    if (rc) {
        error_set(&s.failure, rc, "%s", why.text[0] ? why.text : error_text(rc));
        log_event_with(LOG_EVENT(LOG_WARN, "control.backup_failed", .failed = true, .why = s.failure.text),
                       "to=%s", destination);
        return update_status(cloud, destination, &renewal.claim, s);
    }
    s.failure.text[0] = '\0';
    s.done_s = s.attempt_s;
    s.revision = (json_int_t)revision;
    return update_status(cloud, destination, &renewal.claim, s);
}

int control_backup_ensure(struct cloud *cloud, uint64_t revision, struct error *err)
{
    struct status s;
    int rc = read_status(cloud, DRIVES, &s);

    if (rc == 0 && (uint64_t)s.revision < revision && (rc = back_up(cloud, DRIVES, true)) == 0)
        rc = read_status(cloud, DRIVES, &s);
    if (rc == 0 && (uint64_t)s.revision >= revision)
        return 0;
    return error_set(err, rc ? rc : -EAGAIN, "the control store has to be backed up to the drives: %.150s",
                     rc ? error_text(rc) : s.failure.text);
}

int control_backup_time(struct cloud *cloud, const char *target, int64_t *ret_s)
{
    char destination[NAME_BYTES];
    struct status s;

    snprintf(destination, sizeof destination, TARGET "%s", target);
    int rc = read_status(cloud, destination, &s);
    *ret_s = s.done_s;
    return rc;
}

uint64_t control_backups_needed_revision(const struct cloud *cloud)
{
    assert(cloud_on_control_loop(cloud));
    return cloud->services->control_backups ? cloud->services->control_backups->changed_revision : 0;
}

/* --- Tasks. --- */

WAITS static int to_drives(void *cloud)
{
    task_set_job(FLOW_JOB_BACKUP, FLOW_BULK);
    back_up(cloud, DRIVES, false);
    return LOOK_S * 1000;
}

/* Apart from the drives, which a slow target must not hold up. */
WAITS static int to_targets(void *arg)
{
    struct cloud *cloud = arg;

    task_set_job(FLOW_JOB_BACKUP, FLOW_BULK);
    for (char name[NAME_BYTES] = DRIVES; !cloud->stopping && next_destination(cloud, name);)
        back_up(cloud, name, false);
    return LOOK_S * 1000;
}

/* What changes all the time, or with each backup. A deletion names no lease, so 'leased' has the keys that have one. */
static bool is_noise(const struct control_change *change, json_t *leased)
{
    struct slice key = change->entry.key;
    bool had_lease = json_object_deln(leased, (const char *)key.data, key.size) == 0;

    if (change->entry.lease)
        json_object_setn_new_nocheck(leased, (const char *)key.data, key.size, json_null());
    return change->entry.lease || (had_lease && change->deleted) || control_key_is(key, KEY_VOLATILE);
}

/* A recovery finds the newer snapshots of a living series in the target's catalog (admin/backup/recover/disaster_catalog.c). */
static bool is_routine(const struct control_change *change)
{
    struct arena arena;

    if (change->deleted || change->entry.version == 1 ||
        !slice_starts(change->entry.key, SLICE("protect/bucket/")))
        return false;
    arena_init(&arena, SERIES_RECORD_ARENA);
    const Rs__ProtectedBucket *b = RECORD_UNPACK(&arena, rs__protected_bucket, change->entry.value);
    bool is_first = b && b->n_snapshots == 1 && b->snapshots[0]->taken_at == b->current_at;
    bool routine = b && !is_first && !b->gone_at && !b->superseded && !b->erased && !b->absent;
    arena_done(&arena);
    return routine;
}

/* Whatever happened before the watch counts as a change. */
WAITS static int open_watch(struct cloud *cloud, struct control_watch **ret)
{
    uint64_t *revision = &cloud->services->control_backups->changed_revision;
    int rc = control_peek(cloud->control, SLICE(BACKUP_TIME_KEY), SLICE(BACKUP_TIME_KEY "0"), NULL, revision);

    return rc ? rc : control_watch(cloud->control, SLICE_NONE, *revision, ret);
}

WAITS static int watch_changes(void *arg)
{
    struct cloud *cloud = arg;
    struct control_watch *watch = NULL;
    struct control_change change;
    json_t *leased = json_object();
    int rc = open_watch(cloud, &watch);

    while (rc == 0 && (rc = control_watch_next(watch, TASK_FOREVER, &change)) == 0) {
        if (is_routine(&change))
            cloud->services->control_backups->routine_revision = change.revision;
        else if (!is_noise(&change, leased))
            cloud->services->control_backups->changed_revision = change.revision;
        recent_changes_append(cloud, &change);
    }
    control_watch_free(watch);
    json_decref(leased);
    return rc;
}

WAITS static int reconcile_once(void *cloud)
{
    reconcile_run(cloud);
    return PERIODIC_END;
}

int control_backups_start(struct cloud *cloud)
{
    static const struct periodic_job jobs[JOBS] = {
        {.name = "backup.watch", .run = watch_changes, .interval_ms = WATCH_AGAIN_MS, .at_once = true},
        {.name = "backup.drives", .run = to_drives, .interval_ms = FIRST_S * 1000},
        {.name = "backup.targets", .run = to_targets, .interval_ms = FIRST_S * 1000},
        {.name = "restore.reconcile", .run = reconcile_once, .interval_ms = WATCH_AGAIN_MS, .at_once = true}};
    struct control_backups *b = cloud->services->control_backups = cloud_alloc(cloud, sizeof *b);
    int rc = b ? 0 : -ENOMEM;

    assert(cloud_on_control_loop(cloud));
    for (int i = 0; rc == 0 && cloud->plan->proxy && i < JOBS; i++) {
        struct periodic_job job = jobs[i];

        job.ctx = cloud;
        job.until = &cloud->stopping;
        rc = periodic_start(&b->job[i], cloud->env, &job);
    }
    return rc;
}

void control_backups_stop(struct cloud *cloud)
{
    struct control_backups *b = cloud->services->control_backups;
    int64_t deadline = env_now(cloud->env) + STOP_MS * NS_PER_MS;

    for (int i = 0; b && i < JOBS; i++)
        periodic_cancel(&b->job[i]);
    for (int i = 0; b && i < JOBS; i++)
        (void)wait_group_wait(&b->job[i].running, deadline);
}

/* --- What operators are told. --- */

static bool reads_secrets(const struct cloud_plan *plan)
{
    return plan->proxy || plan->control;
}

json_t *control_backups_status(struct cloud *cloud)
{
    struct recovery_sealer sealer;
    char id[RECOVERY_ID_MAX] = "";
    int rc = reads_secrets(cloud->plan) ? recovery_sealer_load(cloud->control, &sealer) : -E_FORBIDDEN;

    if (rc && rc != -ENOENT)
        return NULL;
    if (rc == 0)
        recovery_sealer_id(&sealer, id);
    json_t *destinations = json_array();
    for (char name[NAME_BYTES] = ""; next_destination(cloud, name);) {
        struct status s;

        if (read_status(cloud, name, &s) != 0) {
            json_decref(destinations);
            return NULL;
        }
        /* A proxy that hangs on a drive, or dies each time, writes no error. */
        if (!s.failure.text[0] && s.begun_s && cloud_wall_s(cloud) - s.begun_s >= UNFINISHED_S)
            error_set(&s.failure, -ETIMEDOUT, "no attempt has ended for %lld minutes",
                      (cloud_wall_s(cloud) - s.begun_s) / 60);
        json_array_append_new(destinations, json_pack("{s:s, s:o?, s:o}", "name", name, "time",
                                                      s.done_s ? json_integer(s.done_s) : NULL, "error",
                                                      json_text_or_null(s.failure.text)));
    }
    return json_pack("{s:o, s:o}", "recovery_key", json_text_or_null(id), "destinations", destinations);
}

void control_backups_metrics(struct cloud *cloud, const json_t *status, struct text *text)
{
    const json_t *destinations = json_object_get(status, "destinations");
    char line[128 + NAME_BYTES];

    if (!status)
        return;
    text_lit(
        text,
        "# HELP ringstack_control_backup_age_seconds Age of the last automatic backup of the control store.\n"
        "# TYPE ringstack_control_backup_age_seconds gauge\n");
    for (size_t i = 0; i < json_array_size(destinations); i++) {
        const json_t *d = json_array_get(destinations, i);

        snprintf(line, sizeof line, "ringstack_control_backup_age_seconds{destination=\"%s\"} %lld\n",
                 json_text_of(d, "name"), cloud_wall_s(cloud) - json_number_of(d, "time"));
        if (json_number_of(d, "time"))
            text_add(text, slice_str(line));
    }
    text_lit(text, "# HELP ringstack_control_backup_failing 1 if the last automatic backup of the control "
                   "store failed.\n"
                   "# TYPE ringstack_control_backup_failing gauge\n");
    for (size_t i = 0; i < json_array_size(destinations); i++) {
        const json_t *d = json_array_get(destinations, i);

        snprintf(line, sizeof line, "ringstack_control_backup_failing{destination=\"%s\"} %d\n",
                 json_text_of(d, "name"), json_text_of(d, "error")[0] != '\0');
        text_add(text, slice_str(line));
    }
}

WAITS static void add_backups(struct cloud *cloud, json_t *destination)
{
    struct sealed_dumps list = {0};
    struct error why = {0};
    json_t *backups = json_array();

    if (control_backups_at(cloud, target_of(json_text_of(destination, "name")), &list, &why) != 0)
        json_object_set_new(destination, "list_error", json_string(why.text));
    for (const struct sealed_dump *d = list.item; d && d < list.item + list.count; d++)
        json_array_append_new(backups, json_pack("{s:s, s:I, s:I, s:s}", "name", d->name, "time",
                                                 (json_int_t)(d->time_us / 1000000), "bytes",
                                                 (json_int_t)d->size, "recovery_key", d->key_id));
    json_object_set_new(destination, "backups", backups);
    free(list.item);
}

static int need_proxy(const struct cloud *cloud, struct error *err)
{
    if (!cloud->plan->proxy)
        return error_set(err, -E_CONFLICT, "proxies make the backups; run the command on one");
    return cloud->ready ? 0 : error_set(err, -E_UNAVAILABLE, "this node is still starting");
}

int control_backups_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = need_proxy(cloud, err);

    (void)request;
    if (rc)
        return rc;
    json_t *status = control_backups_status(cloud);
    if (!status)
        return error_set(err, -E_UNAVAILABLE,
                         "the control store does not answer; see 'ringstack cluster restore --list'");
    const json_t *destinations = json_object_get(status, "destinations");
    for (size_t i = 0; i < json_array_size(destinations); i++)
        add_backups(cloud, json_array_get(destinations, i));
    *ret_answer = status;
    return 0;
}

int control_backups_now(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = need_proxy(cloud, err);

    if (rc)
        return rc;
    for (char name[NAME_BYTES] = ""; rc == 0 && next_destination(cloud, name);)
        rc = back_up(cloud, name, true);
    if (rc == -ENOENT)
        return error_set(err, -E_CONFLICT,
                         "the cluster has no recovery key; run 'ringstack cluster recovery-key create'");
    if (rc)
        return error_set(err, rc, "the control store: %s", error_text(rc));
    return control_backups_list(cloud, request, ret_answer, err);
}

int control_backups_key(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct recovery_sealer sealer;
    char id[RECOVERY_ID_MAX] = "";

    (void)request;
    if (!reads_secrets(cloud->plan))
        return error_set(err, -E_CONFLICT, "run the command on a control node or a proxy");
    int rc = recovery_sealer_load(cloud->control, &sealer);
    if (rc && rc != -ENOENT)
        return error_set(err, rc, "the control store: %s", error_text(rc));
    if (rc == 0)
        recovery_sealer_id(&sealer, id);
    *ret_answer = json_pack("{s:o}", "id", json_text_or_null(id));
    return 0;
}

int control_backups_new_key(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err)
{
    char text[RECOVERY_TEXT_MAX], id[RECOVERY_ID_MAX];
    struct recovery_key key;

    if (!reads_secrets(cloud->plan))
        return error_set(err, -E_CONFLICT, "run the command on a control node or a proxy");
    int rc = recovery_key_new((uint64_t)env_wall(cloud->env) / NS_PER_US, &key);
    if (rc == 0)
        rc = recovery_sealer_store(cloud->control, &key.sealer,
                                   json_is_true(json_object_get(request, "replace")));
    if (rc == 0) {
        recovery_key_text(&key, text);
        recovery_sealer_id(&key.sealer, id);
        *ret_answer = json_pack("{s:s, s:s}", "key", text, "id", id);
        log_info("control.recovery_key", "id=%s", id);
        explicit_bzero(text, sizeof text);
    }
    recovery_key_wipe(&key);
    if (rc == -E_CONDITION)
        return error_set(err, -E_CONFLICT, "the cluster has a recovery key already; --replace makes another");
    if (rc == -E_UNSURE)
        return error_set(err, rc, "a key that nobody has may have been stored; repeat this with --replace");
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}
