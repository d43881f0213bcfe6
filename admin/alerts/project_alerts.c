/* admin/alerts/project_alerts.c - see project_alerts.h. */
#include "admin/alerts/project_alerts.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/alerts/alerts.h"
#include "admin/alerts/changes.h"
#include "admin/alerts/deliver.h"
#include "admin/alerts/records.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "base/json.h"
#include "base/log_event.h"
#include "base/task_each.h"
#include "control/txn.h"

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
    KEY_BYTES = sizeof PREFIX + IDENTITY_ID_MAX
};

enum channel_kind { MAIL, WEBHOOK, CHANNELS };
static const char *const channel_names[CHANNELS] = {"mail", "webhook"};

/* What waits for one project on one channel. */
struct queue {
    struct queue *next;
    char project[IDENTITY_ID_MAX];
    struct finding_list problems;
    struct outbox outbox;
    int64_t due_s;
    int64_t give_up_s;    /* After a failure; else 0. */
    uint64_t delivery_id; /* Likewise. */
    bool unwanted;        /* When its settings were last read, the project did not use the channel. */
};

/* Each channel has a job of its own, since a mail server may take minutes. */
struct channel {
    struct cloud *cloud;
    enum channel_kind kind;
    uint32_t at_once;
    struct periodic job;
    struct queue *queues;
    uint32_t queue_count;
    struct queue *unserved; /* The next one of the job's round. */
};

struct project_alerts {
    struct channel channels[CHANNELS];
    struct test_count *tests[CHANNELS]; /* From the channel's first test on. */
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

WAITS static int read_own(struct cloud *cloud, const char *project, struct alert_settings **ret_own,
                          uint64_t *ret_revision, struct error *err)
{
    char key[KEY_BYTES];
    json_t *record = NULL;
    int rc = alert_record_read(cloud, key_of(project, key), &record, ret_revision, err);

    if (rc)
        return rc;
    *ret_own = alert_settings_decode(record);
    return *ret_own ? 0 : -ENOMEM;
}

/* New queues go to the end, so a round that is under way meets the queues that it began with. */
static void enqueue(struct channel *channel, const char *project, const struct health_finding *problem)
{
    struct queue **link = &channel->queues;

    while (*link && strcmp((*link)->project, project) != 0)
        link = &(*link)->next;
    if (!*link && channel->queue_count < PROJECT_ALERTS_MAX && (*link = calloc(1, sizeof **link))) {
        snprintf((*link)->project, sizeof(*link)->project, "%s", project);
        channel->queue_count++;
    }
    if (*link && (*link)->problems.count < PROBLEMS_MAX)
        finding_list_append(&(*link)->problems, problem);
}

void project_alerts_take_entry(struct cloud *cloud, const json_t *entry)
{
    struct project_alerts *p = cloud->services->project_alerts;
    const char *project = json_text_of(entry, "project_id"), *subject = json_text_of(entry, "subject");
    const char *action = json_text_of(entry, "action");
    char cause[FINDING_TEXT_MAX], fix[FINDING_TEXT_MAX];

    assert(cloud_on_control_loop(cloud));
    for (size_t i = 0; p && project[0] && i < sizeof worth / sizeof *worth; i++) {
        if (strcmp(action, worth[i].action) != 0)
            continue;
        const struct health_finding problem = {.name = worth[i].name,
                                               .level = HEALTH_WARN,
                                               .subject = subject_named(KIND_NONE, "%s", subject),
                                               .cause = cause,
                                               .fix = fix};
        snprintf(cause, sizeof cause, "%s %s %s", worth[i].noun, subject, worth[i].verb);
        snprintf(fix, sizeof fix, "see '%s %s'", worth[i].command, subject);
        for (struct channel *channel = p->channels; channel < p->channels + CHANNELS; channel++)
            enqueue(channel, project, &problem);
    }
}

/* --- Sending. --- */

static bool is_wanted(enum channel_kind kind, const struct alert_settings *own)
{
    return kind == MAIL ? own->basic.mail.count > 0 : own->basic.webhook.url != NULL;
}

/* Mail goes by the operator's server. A webhook gets the tenants' guard, and none of the operator's secrets.
 * 'operators' may be NULL. */
static struct destination make_destination(enum channel_kind kind, const struct alert_settings *own,
                                           const struct alert_settings *operators)
{
    struct destination d = {.ca = operators ? operators->basic.ca : NULL};

    if (kind == WEBHOOK) {
        d.webhook = own->basic.webhook;
        d.tenant_origins = operators && operators->project_webhooks ? operators->project_webhooks : "";
        return d;
    }
    d.mail = own->basic.mail;
    if (operators)
        d.server = operators->basic.server;
    return d;
}

WAITS static bool has_mail_server(struct cloud *cloud)
{
    struct alert_settings *operators = alerts_settings(cloud);
    bool has = operators && operators->basic.server.smtp && operators->basic.server.from;

    alert_settings_unref(operators);
    return has;
}

/* 'queue' is NULL for a test. NULL: no memory. */
static struct alert *make_alert(struct cloud *cloud, const char *project, struct queue *queue)
{
    struct identity_project known = {.name = project};
    struct alert *alert = alert_new(cloud->env, cloud->cluster_id, queue ? HEALTH_WARN : HEALTH_OK, !queue);

    if (!alert)
        return NULL;
    if (!cloud->services->identity || identity_project(cloud->services->identity, slice_str(project), &known))
        known.name = project;
    alert->project_id = strdup(project);
    alert->project = strdup(known.name);
    if (queue) {
        alert_identify(cloud->env, alert, &queue->delivery_id);
        for (const struct health_finding *f = queue->problems.first; f; f = f->next)
            finding_list_append(&alert->news.problems, f);
    }
    if (alert->project_id && alert->project && !alert->news.problems.failed)
        return alert;
    alert_unref(alert);
    return NULL;
}

/* 'queue' is NULL for a test. */
WAITS static int send_one(struct cloud *cloud, struct queue *queue, enum channel_kind kind,
                          const char *project, const struct alert_settings *own, struct error *err)
{
    struct alert *alert = make_alert(cloud, project, queue);

    if (!alert)
        return -ENOMEM;
    struct alert_settings *operators = alerts_settings(cloud);
    const struct destination d = make_destination(kind, own, operators);
    int rc = queue ? outbox_send(&queue->outbox, cloud->env, &d, alert, err)
                   : alert_send_test(cloud->env, &d, alert, env_now(cloud->env) + TEST_S * NS_PER_S, err);
    alert_settings_unref(operators);
    alert_unref(alert);
    return rc;
}

/* The project's activity log shows these lines. */
static void log_failure(const struct channel *channel, const struct queue *queue, const char *why)
{
    log_event(LOG_EVENT(LOG_WARN, "alerts.project_failed", .kind = "channel",
                        .id = channel_names[channel->kind], .project = queue->project, .failed = true,
                        .why = why));
}

/* Problems that come while a message is under way stay for the next one. Returns whether the message went out. */
WAITS static bool send_queue(struct channel *channel, struct queue *queue, const struct alert_settings *own)
{
    size_t count = queue->problems.count;
    struct error err = {0};
    int rc = 0;

    if (count && !queue->unwanted)
        rc = send_one(channel->cloud, queue, channel->kind, queue->project, own, &err);
    if (rc && rc != -ECANCELED && !queue->give_up_s)
        log_failure(channel, queue, err.text);
    assert(queue->problems.count >= count);
    while (rc >= 0 && count--)
        finding_list_remove(&queue->problems, queue->problems.first);
    return rc >= 0;
}

WAITS static void send_deferred(struct channel *channel, struct queue *queue,
                                const struct alert_settings *own)
{
    if (!queue->outbox.letters)
        return;
    struct alert_settings *operators = alerts_settings(channel->cloud);
    const struct destination d = make_destination(MAIL, own, operators);
    if (outbox_retry(&queue->outbox, channel->cloud->env, &d, &(struct error){0}) != 0)
        log_failure(channel, queue, "deferred mail is given up");
    alert_settings_unref(operators);
}

/* 'why' is logged if the project misses something. */
static void drop_queue(struct channel *channel, struct queue *queue, const char *why)
{
    struct queue **link = &channel->queues;

    if (queue->outbox.letters || (queue->problems.count && !queue->unwanted))
        log_failure(channel, queue, why);
    while (*link != queue)
        link = &(*link)->next;
    *link = queue->next;
    channel->queue_count--;
    finding_list_done(&queue->problems);
    outbox_clear(&queue->outbox);
    free(queue);
}

/* An empty queue stays until it is due, which keeps the pause. */
WAITS static void serve_next(void *arg, uint32_t index)
{
    struct channel *channel = arg;
    struct queue *queue = channel->unserved;
    int64_t began_s = now_s(channel->cloud);
    struct alert_settings *own = NULL;
    uint64_t revision;
    bool sent = false;

    (void)index;
    channel->unserved = queue->next;
    if (began_s < queue->due_s)
        return;
    if ((!queue->problems.count && !queue->outbox.letters) ||
        (queue->give_up_s && began_s >= queue->give_up_s)) {
        drop_queue(channel, queue, "waiting alerts are dropped, since sending has failed for an hour");
        return;
    }
    if (read_own(channel->cloud, queue->project, &own, &revision, NULL) == 0) {
        queue->unwanted = !is_wanted(channel->kind, own);
        send_deferred(channel, queue, own);
        sent = send_queue(channel, queue, own);
    }
    if (sent) {
        queue->give_up_s = 0;
        queue->delivery_id = 0;
    } else if (!queue->give_up_s) {
        queue->give_up_s = began_s + GIVE_UP_S;
    }
    queue->due_s = sent && queue->unwanted ? 0 : now_s(channel->cloud) + PAUSE_S;
    alert_settings_unref(own);
}

WAITS static int send_job(void *arg)
{
    struct channel *channel = arg;

    channel->unserved = channel->queues;
    task_each(channel->cloud->env->sched, "alerts.project", channel->queue_count, channel->at_once,
              serve_next, channel);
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
    p->channels[MAIL] = (struct channel){cloud, MAIL, .at_once = MAILS_AT_ONCE};
    p->channels[WEBHOOK] = (struct channel){cloud, WEBHOOK, .at_once = PROJECTS_AT_ONCE};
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
        while (c->queues)
            drop_queue(c, c->queues, "waiting alerts are dropped, since the node stops");
    }
    for (enum channel_kind kind = 0; kind < CHANNELS; kind++)
        free(p->tests[kind]);
}

/* --- Calls. --- */

int project_alerts_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct alert_settings *own = NULL;
    uint64_t revision;
    int rc = read_own(cloud, json_text_of(request, "project"), &own, &revision, err);

    if (rc)
        return rc;
    *ret_answer = alert_settings_show(own);
    json_object_set_new(*ret_answer, "mail_server", json_boolean(has_mail_server(cloud)));
    alert_settings_unref(own);
    return 0;
}

WAITS static int try_change(struct cloud *cloud, const json_t *request, struct error *err)
{
    const char *project = json_text_of(request, "project");
    struct alert_settings *own = NULL;
    char key[KEY_BYTES];
    uint64_t revision;
    int rc = read_own(cloud, project, &own, &revision, err);

    if (rc == 0)
        rc = destinations_set_for_project(own, request, err);
    if (rc == 0 && json_array_size(json_object_get(request, "mail")) && !has_mail_server(cloud))
        rc = error_set(err, -E_CONFLICT, "the operator has set no mail server");
    if (rc == 0)
        rc = alert_settings_admit(cloud, own, err);
    if (rc == 0) {
        json_t *record = alert_settings_encode(own);

        rc = record ? alert_record_write(cloud, key_of(project, key), record, revision) : -ENOMEM;
        json_decref(record);
    }
    alert_settings_unref(own);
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
    int rc = txn_retry(try_change(cloud, request, err));

    if (rc)
        return rc;
    forget_deleted_projects(cloud);
    return project_alerts_show(cloud, request, ret_answer, err);
}

/* In a full table, the project takes the place whose day ends first. */
static struct test_count *find_or_add_count(struct test_count counts[PROJECT_ALERTS_MAX], const char *project)
{
    struct test_count *place = counts;

    for (struct test_count *c = counts; c < counts + PROJECT_ALERTS_MAX && place->project[0]; c++) {
        if (strcmp(c->project, project) == 0)
            return c;
        if (c->day_ends_s < place->day_ends_s)
            place = c;
    }
    *place = (struct test_count){0};
    snprintf(place->project, sizeof place->project, "%s", project);
    return place;
}

int project_alerts_take_test(struct test_count counts[PROJECT_ALERTS_MAX], const char *project,
                             int64_t seconds, struct error *err)
{
    struct test_count *tests = find_or_add_count(counts, project);

    if (seconds >= tests->day_ends_s) {
        tests->day_ends_s = seconds + DAY_S;
        tests->count = 0;
    }
    if (tests->count >= PROJECT_ALERTS_DAILY_TESTS)
        return error_set(err, -E_CONFLICT, "a project can send at most %d tests a day",
                         PROJECT_ALERTS_DAILY_TESTS);
    if (seconds < tests->next_s)
        return error_set(err, -E_CONFLICT, "wait %d seconds between two tests", TEST_PAUSE_S);
    tests->next_s = seconds + TEST_PAUSE_S;
    tests->count++;
    return 0;
}

static int take_test(struct cloud *cloud, enum channel_kind kind, const char *project, struct error *err)
{
    struct project_alerts *p = cloud->services->project_alerts;

    if (!p)
        return error_set(err, -E_UNAVAILABLE, "the node is stopping");
    if (!p->tests[kind] && !(p->tests[kind] = calloc(PROJECT_ALERTS_MAX, sizeof *p->tests[kind])))
        return -ENOMEM;
    return project_alerts_take_test(p->tests[kind], project, now_s(cloud), err);
}

static bool is_tested(enum channel_kind kind, const struct alert_settings *own, const char *only)
{
    return is_wanted(kind, own) && (!only[0] || strcmp(only, channel_names[kind]) == 0);
}

int project_alerts_test(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *project = json_text_of(request, "project"), *only = json_text_of(request, "name");
    struct alert_settings *own = NULL;
    uint64_t revision;
    int rc = read_own(cloud, project, &own, &revision, err);

    if (rc == 0 && only[0] && !is_tested(MAIL, own, only) && !is_tested(WEBHOOK, own, only))
        rc = error_set(err, -ENOENT, "the project has no such destination");
    for (enum channel_kind kind = 0; rc == 0 && kind < CHANNELS; kind++)
        if (is_tested(kind, own, only))
            rc = take_test(cloud, kind, project, err);
    if (rc == 0)
        *ret_answer = json_object();
    for (enum channel_kind kind = 0; rc == 0 && kind < CHANNELS; kind++) {
        struct error why = {0};

        if (!is_tested(kind, own, only))
            continue;
        int failure = send_one(cloud, NULL, kind, project, own, &why);
        /* The words of a mail error name the operator's server. */
        if ((failure == -E_UNAVAILABLE || failure == -E_FORBIDDEN) && kind == MAIL)
            error_set(&why, failure, "the operator's mail server did not take the message");
        json_object_set_new(*ret_answer, channel_names[kind],
                            json_pack("{s:b, s:o*}", "sent", failure == 0, "error", json_string(why.text)));
    }
    alert_settings_unref(own);
    return rc;
}
