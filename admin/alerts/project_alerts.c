/* admin/alerts/project_alerts.c - see project_alerts.h. */
#include "admin/alerts/project_alerts.h"

#include <stdio.h>

#include "admin/alerts/alerts.h"
#include "admin/alerts/deliver.h"
#include "admin/alerts/destinations.h"
#include "admin/alerts/formats.h"
#include "admin/alerts/outbox.h"
#include "admin/alerts/records.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "base/json.h"
#include "base/log_event.h"
#include "base/task_each.h"

#define PREFIX "alerts/projects/"

enum {
    SEND_MS = 2000,
    PAUSE_S = 60,     /* Between two messages to one project. */
    GIVE_UP_S = 3600, /* After the first try that failed. */
    TEST_PAUSE_S = 10,
    TEST_S = 24, /* For each channel: both must end within the time of a call. */
    MAILS_AT_ONCE = 4,
    DAY_S = 86400,
    PROJECTS_AT_ONCE = 16,
    PROBLEMS_MAX = 50, /* In one message. */
    PROJECTS_MAX = 4096,
    RECIPIENTS_MAX = 8,
    URL_BYTES_MAX = 2048,
    KEY_BYTES = sizeof PREFIX + IDENTITY_ID_MAX
};

enum { MAIL, WEBHOOK, CHANNELS };
static const char *const channel_names[CHANNELS] = {"mail", "webhook"};

/* Each channel has a job of its own, since a mail server may take minutes. */
struct channel {
    struct cloud *cloud;
    const char *name; /* Also the member of a project's settings that turns the channel on. */
    uint32_t at_once;
    struct periodic job;
    json_t *
        waiting; /* By project: "problems", "outbox", "due", its settings as "own"; after a failure, "give_up" and "delivery_id". */
};

struct project_alerts {
    struct channel channels[CHANNELS];
    json_t *tested; /* By project: when its "next" test may go, and the "count" of tests until "day_ends". */
};

static const struct {
    const char *action, *name, *noun, *verb, *command;
} worth[] = {
    {"backup.failed", "backup_failed", "a job on volume backup", "has failed",
     "openstack volume backup show"},
    {"backup.unusable", "backup_failed", "volume backup", "is damaged or missing",
     "openstack volume backup show"},
    {"recovery_point.failed", "backup_failed", "recovery point", "has failed", "ringstack backup show"},
    {"bin.evicted", "bin_evicted", "the deleted server or volume",
     "was erased early, because the drives are nearly full", "ringstack bin list | grep"},
    {"server.crashed", "server_crashed", "server", "has crashed", "openstack server event list"},
};

static int64_t now_s(const struct cloud *cloud)
{
    return env_now(cloud->env) / NS_PER_S;
}

static const char *key_of(const char *project, char key[KEY_BYTES])
{
    assert(project[0]);
    snprintf(key, KEY_BYTES, PREFIX "%s", project);
    return key;
}

static void enqueue(struct channel *channel, const char *project, json_t *problem)
{
    if (!json_object_get(channel->waiting, project) && json_object_size(channel->waiting) < PROJECTS_MAX)
        json_object_set_new(channel->waiting, project, json_pack("{s:[], s:{}}", "problems", "outbox"));
    json_t *problems = json_object_get(json_object_get(channel->waiting, project), "problems");
    if (json_array_size(problems) < PROBLEMS_MAX)
        json_array_append(problems, problem);
}

void project_alerts_note(struct cloud *cloud, const json_t *entry)
{
    struct project_alerts *p = cloud->services->project_alerts;
    const char *project = json_text_of(entry, "project_id"), *subject = json_text_of(entry, "subject");

    assert(cloud_on_control_loop(cloud));
    for (size_t i = 0; p && project[0] && i < sizeof worth / sizeof *worth; i++) {
        if (strcmp(json_text_of(entry, "action"), worth[i].action) != 0)
            continue;
        json_t *problem =
            json_pack("{s:s, s:s, s:s, s:o, s:o}", "name", worth[i].name, "status", "WARN", "subject",
                      subject, "cause", json_sprintf("%s %s %s", worth[i].noun, subject, worth[i].verb),
                      "fix", json_sprintf("see '%s %s'", worth[i].command, subject));
        for (struct channel *channel = p->channels; channel < p->channels + CHANNELS; channel++)
            enqueue(channel, project, problem);
        json_decref(problem);
    }
}

/* --- Sending. --- */

/* Mail goes by the operator's server. A webhook gets the tenants' guard, and none of the operator's secrets. */
static json_t *settings_for(const char *channel, const json_t *own, const json_t *operators)
{
    if (strcmp(channel, "webhook") == 0) {
        json_t *destination =
            json_pack("{s:O, s:s, s:s}", "webhook", json_object_get(own, "webhook"), "tenant_origins",
                      json_text_of(operators, "project_webhooks"), "ca", json_text_of(operators, "ca"));

        format_copy(destination, own);
        return destination;
    }
    json_t *settings = json_deep_copy(operators);
    json_object_del(settings, "mail");
    json_object_set(settings, "mail", json_object_get(own, "mail"));
    return settings;
}

static bool has_mail_server(const json_t *operators)
{
    return json_text_of(operators, "smtp")[0] && json_text_of(operators, "from")[0];
}

static json_t *alert_of(struct cloud *cloud, const char *project, json_t *problems)
{
    struct identity_project known = {.name = project};
    json_t *alert = alert_new(cloud->env, cloud->cluster_id, problems ? "WARN" : "OK", !problems);

    if (!cloud->services->identity || identity_project(cloud->services->identity, slice_str(project), &known))
        known.name = project;
    json_object_set_new(alert, "project_id", json_string(project));
    json_object_set_new(alert, "project", json_string(known.name));
    json_array_extend(json_object_get(alert, "problems"), problems);
    return alert;
}

/* 'queue' is NULL for a test. */
WAITS static int send_one(struct cloud *cloud, json_t *queue, const char *channel, const char *project,
                          const json_t *own, struct error *err)
{
    json_t *problems = json_object_get(queue, "problems"), *outbox = json_object_get(queue, "outbox");
    json_t *alert = alert_of(cloud, project, problems), *operators = alerts_settings(cloud);
    json_t *settings = settings_for(channel, own, operators);
    bool mail = strcmp(channel, "mail") == 0;
    int rc = -ENOMEM;

    if (queue)
        alert_identify(cloud->env, alert, queue);
    if (mail && !has_mail_server(operators))
        rc = error_set(err, -E_CONFLICT, "the operator has set no mail server");
    else if (alert && settings && !problems)
        rc = alert_send_test(cloud->env, settings, alert, env_now(cloud->env) + TEST_S * NS_PER_S, err);
    else if (alert && settings)
        rc = outbox_send(outbox, cloud->env, settings, alert, err);
    json_decref(settings);
    json_decref(operators);
    json_decref(alert);
    return rc;
}

/* Problems that come while a message is under way stay for the next one. Returns whether the message went out. */
WAITS static bool send_queue(struct channel *channel, const char *project, json_t *queue, const json_t *own)
{
    json_t *problems = json_object_get(queue, "problems");
    size_t count = json_array_size(problems);
    struct error err = {0};
    int rc = 0;

    if (count && json_object_get(own, channel->name))
        rc = send_one(channel->cloud, queue, channel->name, project, own, &err);
    if (rc && rc != -ECANCELED && !json_object_get(queue, "give_up"))
        log_event(LOG_EVENT(LOG_WARN, "alerts.project_failed", .kind = "channel", .id = channel->name,
                            .project = project, .failed = true, .why = err.text));
    assert(json_array_size(problems) >= count);
    while (rc >= 0 && count--)
        json_array_remove(problems, 0);
    return rc >= 0;
}

static bool is_empty(const json_t *queue)
{
    return json_array_size(json_object_get(queue, "problems")) == 0 &&
           json_object_size(json_object_get(queue, "outbox")) == 0;
}

WAITS static void send_deferred(struct cloud *cloud, const char *project, json_t *outbox, const json_t *own)
{
    if (json_object_size(outbox) == 0)
        return;
    json_t *operators = alerts_settings(cloud), *settings = settings_for("mail", own, operators);
    struct error err = {0};
    if (settings && outbox_retry(outbox, cloud->env, settings, &err) != 0)
        log_event(LOG_EVENT(LOG_WARN, "alerts.project_failed", .kind = "channel", .id = "mail",
                            .project = project, .failed = true, .why = "deferred mail is given up"));
    json_decref(settings);
    json_decref(operators);
}

/* The project's activity log shows these lines. */
static void log_dropped(const char *channel, const char *project, const json_t *queue, const char *why)
{
    const json_t *own = json_object_get(queue, "own");
    bool wanted = !own || json_object_get(own, channel);

    if (json_object_size(json_object_get(queue, "outbox")) || (wanted && !is_empty(queue)))
        log_event(LOG_EVENT(LOG_WARN, "alerts.project_failed", .kind = "channel", .id = channel,
                            .project = project, .failed = true, .why = why));
}

/* An empty queue stays until it is due, which keeps the pause. */
WAITS static void serve(struct channel *channel, const char *project, json_t *queue)
{
    struct cloud *cloud = channel->cloud;
    json_int_t began_s = now_s(cloud), give_up_s = json_number_of(queue, "give_up");
    char key[KEY_BYTES];
    json_t *own = NULL;
    uint64_t revision;

    if (began_s < json_number_of(queue, "due"))
        return;
    if (is_empty(queue) || (give_up_s && began_s >= give_up_s)) {
        log_dropped(channel->name, project, queue,
                    "waiting alerts are dropped, since sending has failed for an hour");
        json_object_del(channel->waiting, project);
        return;
    }
    int rc = alert_record_read(cloud, key_of(project, key), &own, &revision, NULL);
    if (rc == 0) {
        json_object_set(queue, "own", own);
        send_deferred(cloud, project, json_object_get(queue, "outbox"), own);
    }
    bool sent = rc == 0 && send_queue(channel, project, queue, own);
    if (sent) {
        json_object_del(queue, "give_up");
        json_object_del(queue, "delivery_id");
    } else if (!give_up_s) {
        json_object_set_new(queue, "give_up", json_integer(began_s + GIVE_UP_S));
    }
    json_object_set_new(
        queue, "due",
        json_integer(sent && !json_object_get(own, channel->name) ? 0 : now_s(cloud) + PAUSE_S));
    json_decref(own);
}

struct round {
    struct channel *channel;
    json_t *queues; /* A copy, since the original changes during a wait. */
    void *next;
};

WAITS static void serve_next(void *arg, uint32_t index)
{
    struct round *r = arg;
    void *at = r->next;

    (void)index;
    r->next = json_object_iter_next(r->queues, at);
    serve(r->channel, json_object_iter_key(at), json_object_iter_value(at));
}

WAITS static int send_job(void *arg)
{
    struct channel *channel = arg;
    struct round r = {.channel = channel, .queues = json_copy(channel->waiting)};

    r.next = json_object_iter(r.queues);
    task_each(channel->cloud->env->sched, "alerts.project", (uint32_t)json_object_size(r.queues),
              channel->at_once, serve_next, &r);
    json_decref(r.queues);
    return 0;
}

int project_alerts_start(struct cloud *cloud)
{
    int rc = 0;

    if (!cloud->plan->proxy)
        return 0;
    struct project_alerts *p = cloud_alloc(cloud, sizeof *p);
    if (!p)
        return -ENOMEM;
    p->tested = json_object();
    p->channels[MAIL] = (struct channel){cloud, channel_names[MAIL], MAILS_AT_ONCE, .waiting = json_object()};
    p->channels[WEBHOOK] =
        (struct channel){cloud, channel_names[WEBHOOK], PROJECTS_AT_ONCE, .waiting = json_object()};
    cloud->services->project_alerts = p;
    for (struct channel *c = p->channels; rc == 0 && c < p->channels + CHANNELS; c++)
        rc = cloud_job(cloud, &c->job, "alerts.projects", send_job, c, SEND_MS, 0);
    return rc;
}

void project_alerts_stop(struct cloud *cloud)
{
    struct project_alerts *p = cloud->services->project_alerts;

    if (!p)
        return;
    cloud->services->project_alerts = NULL;
    for (struct channel *c = p->channels; c < p->channels + CHANNELS; c++) {
        periodic_stop(&c->job);
        for (void *at = json_object_iter(c->waiting); at; at = json_object_iter_next(c->waiting, at))
            log_dropped(c->name, json_object_iter_key(at), json_object_iter_value(at),
                        "waiting alerts are dropped, since the node stops");
        json_decref(c->waiting);
    }
    json_decref(p->tested);
}

/* --- Calls. --- */

int project_alerts_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    char key[KEY_BYTES];
    json_t *own = NULL;
    uint64_t revision;
    int rc = alert_record_read(cloud, key_of(json_text_of(request, "project"), key), &own, &revision, err);

    if (rc)
        return rc;
    json_t *operators = alerts_settings(cloud);
    *ret_answer = alert_settings_shown(own);
    json_object_set_new(*ret_answer, "mail_server", json_boolean(has_mail_server(operators)));
    json_decref(operators);
    json_decref(own);
    return 0;
}

WAITS static int check(struct cloud *cloud, const json_t *own, const json_t *request, struct error *err)
{
    if (json_array_size(json_object_get(own, "mail")) > RECIPIENTS_MAX)
        return error_set(err, -EINVAL, "mail can go to at most %d addresses", RECIPIENTS_MAX);
    if (strlen(json_text_of(own, "webhook")) > URL_BYTES_MAX)
        return error_set(err, -EINVAL, "a webhook's URL has at most %d bytes", URL_BYTES_MAX);
    json_t *operators = alerts_settings(cloud);
    bool can_mail = has_mail_server(operators);
    json_decref(operators);
    if (json_array_size(json_object_get(request, "mail")) && !can_mail)
        return error_set(err, -E_CONFLICT, "the operator has set no mail server");
    return alert_check_destinations(own, err);
}

WAITS static int change(struct cloud *cloud, const json_t *request, struct error *err)
{
    char key[KEY_BYTES];
    json_t *own = NULL;
    uint64_t revision;
    int rc = alert_record_read(cloud, key_of(json_text_of(request, "project"), key), &own, &revision, err);

    if (rc == 0) {
        alert_settings_apply(own, request);
        json_object_del(own, "project");
        rc = destination_update_format(own, request, err);
    }
    if (rc == 0)
        rc = check(cloud, own, request, err);
    if (rc == 0)
        rc = alert_settings_admit(cloud, own, err);
    if (rc == 0)
        rc = alert_record_write(cloud, key, own, revision);
    json_decref(own);
    return rc;
}

/* Records come only by a change, so sweeping at each change bounds them. The list is older than what this proxy knows
 * of projects, so a project that is missing has been deleted. */
WAITS static void forget_deleted_projects(struct cloud *cloud)
{
    struct control_entry *entries = NULL;
    struct identity_project project;
    struct error err = {0};
    struct arena arena;
    uint32_t count = 0;
    uint64_t revision;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (control_prefix(cloud->control, SLICE(PREFIX), &arena, &entries, &count, &revision) != 0 ||
        proxy_call_begin(cloud, &err) != 0)
        count = 0;
    for (uint32_t i = 0; i < count; i++)
        if (identity_project(cloud->services->identity, slice_from(entries[i].key, strlen(PREFIX)),
                             &project) == -ENOENT)
            control_delete(cloud->control, entries[i].key, NULL);
    arena_done(&arena);
}

int project_alerts_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = -E_CONDITION;

    for (int tries = 0; rc == -E_CONDITION && tries < ALERT_SET_TRIES; tries++)
        rc = change(cloud, request, err);
    if (rc)
        return rc;
    forget_deleted_projects(cloud);
    return project_alerts_show(cloud, request, ret_answer, err);
}

int project_alerts_take_test(json_t *tested, const char *project, int64_t seconds, struct error *err)
{
    const json_t *last = json_object_get(tested, project);
    json_int_t day_ends = json_number_of(last, "day_ends"), count = json_number_of(last, "count");

    if (seconds >= day_ends) {
        day_ends = seconds + DAY_S;
        count = 0;
    }
    if (count >= PROJECT_ALERTS_DAILY_TESTS)
        return error_set(err, -E_CONFLICT, "a project can send at most %d tests a day",
                         PROJECT_ALERTS_DAILY_TESTS);
    if (seconds < json_number_of(last, "next"))
        return error_set(err, -E_CONFLICT, "wait %d seconds between two tests", TEST_PAUSE_S);
    if (json_object_size(tested) >= PROJECTS_MAX)
        json_object_clear(tested);
    json_t *record = json_pack("{s:I, s:I, s:I}", "next", (json_int_t)seconds + TEST_PAUSE_S, "count",
                               count + 1, "day_ends", day_ends);
    return json_object_set_new(tested, project, record) ? -ENOMEM : 0;
}

static int take_test(struct cloud *cloud, const char *project, struct error *err)
{
    struct project_alerts *p = cloud->services->project_alerts;

    if (!p)
        return error_set(err, -E_UNAVAILABLE, "the node is stopping");
    return project_alerts_take_test(p->tested, project, now_s(cloud), err);
}

int project_alerts_test(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *project = json_text_of(request, "project");
    char key[KEY_BYTES];
    json_t *own = NULL;
    uint64_t revision;
    int rc = alert_record_read(cloud, key_of(project, key), &own, &revision, err);

    if (rc == 0 && json_object_size(own))
        rc = take_test(cloud, project, err);
    if (rc == 0)
        *ret_answer = json_object();
    for (uint32_t i = 0; rc == 0 && i < CHANNELS; i++) {
        const char *channel = channel_names[i];
        struct error why = {0};

        if (!json_object_get(own, channel))
            continue;
        int failure = send_one(cloud, NULL, channel, project, own, &why);
        /* The words of a mail error name the operator's server. */
        if ((failure == -E_UNAVAILABLE || failure == -E_FORBIDDEN) && i == MAIL)
            error_set(&why, failure, "the operator's mail server did not take the message");
        json_object_set_new(*ret_answer, channel,
                            json_pack("{s:b, s:o*}", "sent", failure == 0, "error", json_string(why.text)));
    }
    json_decref(own);
    return rc;
}
