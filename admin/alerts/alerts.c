/* admin/alerts/alerts.c - see alerts.h.
 *
 * Alerts matter most when the control store is down, so nothing waits for it: each proxy has a copy of the settings, and the
 * failure detector says who sends. In a partition each side sends, which is better than neither. */
#include "admin/alerts/alerts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "admin/alerts/deliver.h"
#include "admin/alerts/destinations.h"
#include "admin/alerts/formats.h"
#include "admin/alerts/merge.h"
#include "admin/alerts/news.h"
#include "admin/alerts/outbox.h"
#include "admin/alerts/records.h"
#include "admin/alerts/webhook.h"
#include "admin/health/health.h"
#include "admin/json_file.h"
#include "admin/node_ask.h"
#include "admin/services.h"
#include "base/json.h"
#include "base/log.h"
#include "base/task_each.h"
#include "control/store.h"

#define SENT_KEY "alerts/sent"

enum { LOOK_MS = 2000, SYNC_MS = 5000, DELAY_S = 60, HEARTBEAT_S = 60, RETRY_S = 30 };
enum { TEST_S = OPERATOR_CALL_MS / 1000 - 12 }; /* The answer must reach the command that waits for it. */

/* Each destination is served by a task of its own, so that a slow one holds up no other. */
struct courier {
    struct alerts *alerts;
    json_t *destination; /* NULL: the place is free. It does not change while the job runs. */
    struct periodic job; /* One turn. */
    json_t *outbox;
    int64_t due_s, outbox_s;
};

struct alerts {
    struct cloud *cloud;
    struct periodic look, sync;
    /* Both are replaced, never changed, so a reference is safe across a wait. */
    json_t *settings;
    json_t *sent;    /* By channel, the name of a destination; docs/formats/alerts.md has the members. */
    json_t *base;    /* What 'sent' was when it was last taken from the store. */
    json_t *unsaved; /* The channels of which 'sent' is newer than the store. */
    json_t *leading; /* By channel: true if this proxy was the sender when it last read the store. */
    json_t *copied;  /* The settings as they are in ALERT_COPY_FILE. */
    struct alert_watch watch;
    json_t *report; /* Of health, at the last look. */
    struct courier couriers[DESTINATIONS_MAX];
};

static int64_t now_s(const struct alerts *a)
{
    return env_now(a->cloud->env) / NS_PER_S;
}

static void replace(json_t **old, json_t *next)
{
    json_decref(*old);
    *old = next;
}

/* Is this the first ready proxy from 'turn' on, in the order of IDs? Release 0.3 sends nothing, and 0.4 knows only the basic
 * destinations. Each lacks the feature that stands for the next release here. */
static bool is_first(const struct cloud *cloud, const char *channel, uint32_t turn)
{
    uint32_t own = cloud->plan->node_id;

    (void)channel;

    for (uint32_t i = 0; i < cloud->plan->node_count; i++) {
        const struct node_view *view = &cloud->detector->view[i];
        uint32_t id = cloud->plan->nodes[i].id;

        /* The IDs below the turn wrap around to the end. */
        if (id != own && view->up && view->ready && (view->roles & NODE_PROXY) &&
            (id - turn < own - turn || !cloud->ready))
            return false;
    }
    return true;
}

/* A failure passes the channel's turn on, since it may be that proxy's own. */
static bool is_sender(const struct alerts *a, const char *channel)
{
    uint32_t turn = (uint32_t)json_number_of(json_object_get(a->sent, channel), "turn");

    if (json_object_get(a->unsaved, channel) && turn == a->cloud->plan->node_id + 1)
        return true; /* The others do not know that yet. */
    return is_first(a->cloud, channel, turn);
}

/* --- The store, and the copy. --- */

WAITS static void keep_copy(struct alerts *a)
{
    json_t *settings = json_incref(a->settings);

    if (!json_equal(settings, a->copied) &&
        json_file_save(a->cloud->env, a->cloud->plan->data, ALERT_COPY_FILE, settings) == 0)
        replace(&a->copied, json_incref(settings));
    json_decref(settings);
}

/* Two proxies that reach the store but not each other both send, and see different problems. If each went by what the
 * other has told, they would tell and clear those problems in turn without end. */
static bool is_of_rival(const struct alerts *a, const char *channel, const json_t *stored)
{
    return json_is_true(json_object_get(a->leading, channel)) && stored &&
           !node_answers(a->cloud, (uint32_t)json_number_of(stored, "by")) &&
           is_first(a->cloud, channel, (uint32_t)json_number_of(stored, "turn"));
}

/* Drops the states of listed destinations that were removed. Returns whether there were any. */
static bool drop_removed(json_t *sent, const json_t *settings)
{
    json_t *destinations = destinations_of(settings);
    size_t before = json_object_size(sent);

    for (void *at = json_object_iter(sent), *next; at && destinations; at = next) {
        const char *channel = json_object_iter_key(at);

        next = json_object_iter_next(sent, at);
        if (!destination_is_basic(channel) && !json_object_get(destinations, channel))
            json_object_del(sent, channel);
    }
    json_decref(destinations);
    return json_object_size(sent) < before;
}

WAITS static int sync_sent(struct alerts *a)
{
    json_t *stored = NULL;
    uint64_t revision;
    int rc = alert_record_read(a->cloud, SENT_KEY, &stored, &revision, NULL);

    if (rc)
        return rc;
    json_t *mine = json_incref(a->sent);
    for (void *at = json_object_iter(mine); at; at = json_object_iter_next(mine, at)) {
        const char *channel = json_object_iter_key(at);
        json_t *own = json_object_iter_value(at), *theirs = json_object_get(stored, channel);

        if (is_of_rival(a, channel, theirs))
            json_object_set(stored, channel, own);
        else if (json_object_get(a->unsaved, channel))
            json_object_set_new(
                stored, channel,
                alert_state_merge(own, theirs, json_object_get(a->base, channel), a->cloud->plan->node_id));
    }
    if (drop_removed(stored, a->settings) || json_object_size(a->unsaved))
        rc = alert_record_write(a->cloud, SENT_KEY, stored, revision);
    if (rc == 0 && mine == a->sent) {
        json_object_clear(a->unsaved);
        json_object_clear(a->leading);
        replace(&a->sent, json_incref(stored));
        replace(&a->base, json_incref(stored));
        for (void *at = json_object_iter(stored); at; at = json_object_iter_next(stored, at))
            json_object_set_new(a->leading, json_object_iter_key(at),
                                json_boolean(is_sender(a, json_object_iter_key(at))));
    }
    json_decref(stored);
    json_decref(mine);
    return rc;
}

WAITS static int sync_records(void *arg)
{
    struct alerts *a = arg;
    json_t *settings = NULL;
    uint64_t revision;

    assert(cloud_on_control_loop(a->cloud));
    int rc = alert_settings_read(a->cloud, &settings, &revision, NULL);
    if (rc)
        return rc;
    replace(&a->settings, settings);
    keep_copy(a);
    return json_object_size(a->settings) ? sync_sent(a) : 0;
}

WAITS static int sync_job(void *arg)
{
    struct alerts *a = arg;

    return control_poll(a->cloud->control, sync_records, a);
}

/* --- Sending. --- */

static json_t *alert_of(struct cloud *cloud, const json_t *report, json_t *news, bool test)
{
    json_t *alert = alert_new(cloud->env, cloud->cluster_id, json_text_of(report, "status"), test);

    json_object_set_new(alert, "node", json_integer(cloud->plan->node_id));
    json_object_update(alert, news);
    return alert;
}

/* Tells one destination from another, without keeping a token. Another severity or format counts as a change. */
static json_t *hash_destination(const json_t *destination)
{
    const char *name = json_text_of(destination, "name");
    json_t *address =
        destination_is_basic(name) && !json_text_of(destination, "format")[0]
            ? json_incref(json_object_get(destination, name))
            : json_pack("[O?, O?, s, s]", json_object_get(destination, "mail"),
                        json_object_get(destination, "webhook"), json_text_of(destination, "severity"),
                        json_text_of(destination, "format"));
    char *text = json_dumps(address, JSON_ENCODE_ANY);
    json_t *hash = json_sprintf("%016" PRIx64, text ? (uint64_t)XXH3_64bits(text, strlen(text)) : 0);

    free(text);
    json_decref(address);
    return hash;
}

/* What the destination was told; NULL: nothing. */
static json_t *state_of(const struct alerts *a, const json_t *destination)
{
    json_t *state = json_object_get(a->sent, json_text_of(destination, "name")),
           *to = hash_destination(destination);
    bool same = json_equal(to, json_object_get(state, "to"));

    json_decref(to);
    return same ? state : NULL;
}

static json_t *copy_object(const json_t *object)
{
    return object ? json_deep_copy(object) : json_object();
}

/* A changed destination hears of all problems anew. What it had open must still be closed. */
static json_t *copy_state(const struct alerts *a, const json_t *destination)
{
    const json_t *state = state_of(a, destination),
                 *earlier = json_object_get(a->sent, json_text_of(destination, "name"));

    return state ? json_deep_copy(state)
                 : json_pack("{s:o}", "open", copy_object(json_object_get(earlier, "open")));
}

/* 'told' has "checks", "open" and perhaps "delivery_id", or is NULL. 'rc' and 'error' are the outcome of the attempt. */
static void note_sent(struct alerts *a, const json_t *destination, const json_t *told, int rc,
                      const char *error)
{
    const char *channel = json_text_of(destination, "name");
    json_t *why = json_string(rc < 0 && !error[0] ? error_text(rc) : error), *next = json_copy(a->sent);
    json_int_t node = a->cloud->plan->node_id;
    char escaped[2 * ERROR_TEXT_MAX];

    json_object_set_new(next, channel,
                        json_pack("{s:o, s:o, s:o, s:b, s:o, s:I, s:I}", "checks",
                                  copy_object(json_object_get(told, "checks")), "open",
                                  copy_object(json_object_get(told, "open")), "error",
                                  why ? why : json_string("it failed"), "partly", rc == ALERT_PARTLY_SENT,
                                  "to", hash_destination(destination), "by", node, "turn", node + (rc < 0)));
    json_object_set(json_object_get(next, channel), "delivery_id", json_object_get(told, "delivery_id"));
    if (!next || json_equal(next, a->sent)) {
        json_decref(next);
        return;
    }
    error = json_text_of(json_object_get(next, channel), "error");
    if (rc)
        log_warn("alerts.failed", "channel=%s why=\"%s\"", channel,
                 log_escape(escaped, sizeof escaped, error, strlen(error)));
    replace(&a->sent, next);
    json_object_set_new(a->unsaved, channel, json_true());
}

static int64_t delay_of(const json_t *settings)
{
    return json_object_get(settings, "delay") ? json_number_of(settings, "delay") : DELAY_S;
}

static bool has_finding(const json_t *report, const char *name)
{
    const json_t *findings = json_object_get(report, "checks");

    for (size_t i = 0; i < json_array_size(findings); i++)
        if (strcmp(json_text_of(json_array_get(findings, i), "name"), name) == 0)
            return true;
    return false;
}

/* 'checks' lacks an open incident after a delivery that failed half-way, or after a change of the destination. */
static void clear_orphans(const json_t *report, const json_t *open, const json_t *checks, json_t **io_news)
{
    for (void *at = json_object_iter((json_t *)open); at; at = json_object_iter_next((json_t *)open, at)) {
        const char *name = json_object_iter_key(at);

        if (json_object_get(checks, name) || has_finding(report, name) ||
            json_has_text(json_object_get(*io_news, "cleared"), name))
            continue;
        if (!*io_news)
            *io_news = json_pack("{s:[], s:[], s:[]}", "problems", "cleared", "recovered");
        json_array_append_new(json_object_get(*io_news, "cleared"), json_string(name));
    }
}

static bool has_error(const json_t *report, const char *name)
{
    const json_t *findings = json_object_get(report, "checks");

    for (size_t i = 0; i < json_array_size(findings); i++)
        if (strcmp(json_text_of(json_array_get(findings, i), "name"), name) == 0 &&
            strcmp(json_text_of(json_array_get(findings, i), "status"), "ERROR") == 0)
            return true;
    return false;
}

/* An incident for errors that stayed open for the sake of mere warnings would swallow the next error. */
static void list_ended_errors(const json_t *report, json_t *news)
{
    const json_t *recovered = json_object_get(news, "recovered");
    json_t *names = json_array();

    for (size_t i = 0; i < json_array_size(recovered); i++) {
        const json_t *ending = json_array_get(recovered, i);
        const char *name = json_text_of(ending, "name");

        if (strcmp(json_text_of(ending, "status"), "ERROR") == 0 && !has_error(report, name) &&
            !json_has_text(names, name))
            json_array_append_new(names, json_string(name));
    }
    json_object_set_new(news, "errors_ended", names);
}

WAITS static void tell(struct courier *c)
{
    struct alerts *a = c->alerts;
    json_t *state = copy_state(a, c->destination), *news = NULL, *alert = NULL;
    json_t *checks = alert_news(&a->watch, json_object_get(state, "checks"),
                                env_wall(a->cloud->env) / NS_PER_S, delay_of(a->settings), &news);
    json_t *open = copy_object(json_object_get(state, "open")),
           *next = json_pack("{s:o, s:o}", "checks", checks, "open", open);
    bool pager = format_has_incidents(c->destination);
    struct error err = {0};
    int rc = next ? 0 : -ENOMEM;

    if (rc == 0 && pager && !a->watch.blind)
        clear_orphans(a->report, open, checks, &news);
    if (pager && news)
        list_ended_errors(a->report, news);
    if (rc == 0 && news && destination_filter_news(c->destination, news, open)) {
        alert = alert_of(a->cloud, a->report, news, false);
        alert_identify(a->cloud->env, alert, state);
        rc = alert ? outbox_send(c->outbox, a->cloud->env, c->destination, alert, &err) : -ENOMEM;
    } else if (json_is_true(json_object_get(state, "partly"))) {
        /* Only the next message shows whether a refused recipient is back. */
        rc = ALERT_PARTLY_SENT;
        error_set(&err, -E_UNAVAILABLE, "%s", json_text_of(state, "error"));
    }
    if (rc >= 0) {
        note_sent(a, c->destination, next, rc, rc ? err.text : "");
    } else if (rc != -ECANCELED) {
        if (pager && next) {
            json_object_update(open, json_object_get(state, "open"));
            json_object_set(state, "open", open);
        }
        note_sent(a, c->destination, state, rc, err.text);
        c->due_s = now_s(a) + RETRY_S;
    }
    json_decref(alert);
    json_decref(news);
    json_decref(next);
    json_decref(state);
}

WAITS static void send_deferred(struct courier *c)
{
    struct alerts *a = c->alerts;
    const char *channel = json_text_of(c->destination, "name");
    struct error err = {0};
    char escaped[2 * ERROR_TEXT_MAX];

    c->outbox_s = now_s(a) + OUTBOX_RETRY_S;
    if (outbox_retry(c->outbox, a->cloud->env, c->destination, &err) == 0)
        return;
    if (is_sender(a, channel))
        note_sent(a, c->destination, state_of(a, c->destination), ALERT_PARTLY_SENT, err.text);
    else
        log_warn("alerts.failed", "channel=%s why=\"%s\"", channel,
                 log_escape(escaped, sizeof escaped, err.text, strlen(err.text)));
}

WAITS static void beat(struct courier *c)
{
    struct error err = {0};

    c->due_s = now_s(c->alerts) + HEARTBEAT_S;
    int rc = webhook_fetch_heartbeat(c->alerts->cloud->env, c->destination, &err);
    if (rc != -ECANCELED)
        note_sent(c->alerts, c->destination, NULL, rc, err.text);
}

WAITS static int courier_job(void *arg)
{
    struct courier *c = arg;
    struct alerts *a = c->alerts;
    bool due = now_s(a) >= c->due_s && is_sender(a, json_text_of(c->destination, "name"));

    assert(cloud_on_control_loop(a->cloud));
    if (due && json_object_get(c->destination, "heartbeat"))
        beat(c);
    else if (due && a->report)
        tell(c);
    if (now_s(a) >= c->outbox_s)
        send_deferred(c);
    return PERIODIC_END;
}

/* Takes the courier's destination out of 'unserved'. A delivery by settings that have changed is given up. */
static void update_courier(struct courier *c, json_t *unserved)
{
    json_t *present = json_incref(json_object_get(unserved, json_text_of(c->destination, "name")));

    json_object_del(unserved, json_text_of(c->destination, "name"));
    if (json_equal(present, c->destination)) {
        json_decref(present);
    } else if (periodic_running(&c->job)) {
        periodic_cancel(&c->job);
        json_decref(present);
    } else {
        replace(&c->destination, present);
        c->due_s = 0;
        if (!json_object_get(present, "mail"))
            json_object_clear(c->outbox);
    }
}

static void dispatch_couriers(struct alerts *a)
{
    json_t *unserved = destinations_of(a->settings);

    for (struct courier *c = a->couriers; unserved && c < a->couriers + DESTINATIONS_MAX; c++)
        if (c->destination)
            update_courier(c, unserved);
    void *at = json_object_iter(unserved);
    for (struct courier *c = a->couriers; c < a->couriers + DESTINATIONS_MAX; c++) {
        if (!c->destination && at) {
            c->destination = json_incref(json_object_iter_value(at));
            at = json_object_iter_next(unserved, at);
        }
        if (c->destination && !periodic_running(&c->job))
            cloud_job(a->cloud, &c->job, "alerts.send", courier_job, c, LOOK_MS,
                      RUN_AT_ONCE); /* Or at the next look. */
    }
    json_decref(unserved);
}

/* Of the destinations that exist. */
static json_t *errors_of(const struct alerts *a, const json_t *settings)
{
    json_t *errors = json_object(), *destinations = destinations_of(settings);

    for (void *at = json_object_iter(destinations); at; at = json_object_iter_next(destinations, at)) {
        json_t *error = json_object_get(state_of(a, json_object_iter_value(at)), "error");

        if (json_string_length(error))
            json_object_set(errors, json_object_iter_key(at), error);
    }
    json_decref(destinations);
    return errors;
}

/* Every proxy watches, so that any can take over at once. */
WAITS static int look_job(void *arg)
{
    struct alerts *a = arg;

    assert(cloud_on_control_loop(a->cloud));
    replace(&a->cloud->services->alert_errors, errors_of(a, a->settings));
    json_t *report = json_object_size(a->settings) ? health_report(a->cloud) : NULL;
    if (report)
        alert_watch_note(&a->watch, report, now_s(a), delay_of(a->settings));
    replace(&a->report, report);
    dispatch_couriers(a);
    return 0;
}

int alerts_start(struct cloud *cloud)
{
    json_t *copy = NULL;

    assert(!cloud->services->alerts);
    if (!cloud->plan->proxy)
        return 0;
    struct alerts *a = cloud_alloc(cloud, sizeof *a);
    if (a && json_file_load(cloud->env, cloud->plan->data, ALERT_COPY_FILE, &copy) != 0)
        copy = json_object(); /* The control store has the settings too. */
    if (!copy)
        return -ENOMEM;
    *a = (struct alerts){.cloud = cloud, .settings = copy, .sent = json_object()};
    for (struct courier *c = a->couriers; c < a->couriers + DESTINATIONS_MAX; c++)
        *c = (struct courier){.alerts = a, .outbox = json_object()};
    a->unsaved = json_object();
    a->leading = json_object();
    a->copied = json_deep_copy(a->settings);
    cloud->services->alerts = a;
    int rc = cloud_job(cloud, &a->sync, "alerts.sync", sync_job, a, SYNC_MS, RUN_AT_ONCE);
    if (rc)
        return rc;
    return cloud_job(cloud, &a->look, "alerts.look", look_job, a, LOOK_MS, 0);
}

WAITS static void stop_couriers(struct alerts *a)
{
    for (struct courier *c = a->couriers; c < a->couriers + DESTINATIONS_MAX; c++)
        periodic_cancel(&c->job);
    for (struct courier *c = a->couriers; c < a->couriers + DESTINATIONS_MAX; c++) {
        periodic_stop(&c->job);
        if (json_object_size(c->outbox))
            log_warn("alerts.failed", "channel=%s why=\"deferred mail is dropped, since the node stops\"",
                     json_text_of(c->destination, "name"));
        json_decref(c->outbox);
        json_decref(c->destination);
    }
}

void alerts_stop(struct cloud *cloud)
{
    struct alerts *a = cloud->services->alerts;

    if (!a)
        return;
    cloud->services->alerts = NULL;
    periodic_stop(&a->look);
    periodic_stop(&a->sync);
    stop_couriers(a);
    assert(!periodic_running(&a->look) && !periodic_running(&a->sync));
    replace(&cloud->services->alert_errors, NULL);
    json_decref(a->settings);
    json_decref(a->sent);
    json_decref(a->base);
    json_decref(a->unsaved);
    json_decref(a->leading);
    json_decref(a->copied);
    alert_watch_done(&a->watch);
    json_decref(a->report);
}

/* --- Admin calls. --- */

static int require_alerts(const struct cloud *cloud, struct error *err)
{
    return cloud->services->alerts
               ? 0
               : error_set(err, -EINVAL, "run this command on a node with the proxy role");
}

static json_t *describe(const struct alerts *a, const json_t *settings)
{
    json_t *shown = alert_settings_shown(settings);

    json_object_set_new(shown, "delay", json_integer(delay_of(settings)));
    json_object_set_new(shown, "errors", errors_of(a, settings));
    if (!json_object_get(shown, "destinations"))
        json_object_set_new(shown, "destinations", json_array());
    return shown;
}

json_t *alerts_settings(struct cloud *cloud)
{
    json_t *settings = NULL;
    uint64_t revision;

    if (alert_settings_read(cloud, &settings, &revision, NULL) == 0)
        return settings;
    return cloud->services->alerts ? json_incref(cloud->services->alerts->settings) : NULL;
}

int alerts_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *settings = cloud->services->alerts ? alerts_settings(cloud) : NULL;
    int rc = require_alerts(cloud, err);

    (void)request;
    if (rc == 0)
        *ret_answer = describe(cloud->services->alerts, settings);
    json_decref(settings);
    return rc;
}

typedef int edit_fn(json_t *settings, const json_t *request, struct error *err);

WAITS static int try_change(struct cloud *cloud, edit_fn *edit, const json_t *request, struct error *err)
{
    json_t *settings = NULL;
    uint64_t revision;
    int rc = alert_settings_read(cloud, &settings, &revision, err);

    if (rc == 0)
        rc = edit(settings, request, err);
    if (rc == 0)
        rc = alert_settings_admit(cloud, settings, err);
    if (rc == 0)
        rc = alert_settings_write(cloud, settings, revision, err);
    json_decref(settings);
    return rc;
}

WAITS static int change(struct cloud *cloud, edit_fn *edit, const json_t *request, json_t **ret_answer,
                        struct error *err)
{
    int rc = require_alerts(cloud, err);

    if (rc)
        return rc;
    rc = -E_CONDITION;
    for (int tries = 0; rc == -E_CONDITION && tries < ALERT_SET_TRIES; tries++)
        rc = try_change(cloud, edit, request, err);
    return rc ? rc : alerts_call_show(cloud, NULL, ret_answer, err);
}

int alerts_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return change(cloud, destinations_set, request, ret_answer, err);
}

int alerts_call_add(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return change(cloud, destinations_add, request, ret_answer, err);
}

int alerts_call_remove(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return change(cloud, destinations_remove, request, ret_answer, err);
}

/* A test that has reached everybody ends the warning of health. */
static void forget_error(struct alerts *a, const json_t *destination)
{
    const json_t *state = a ? state_of(a, destination) : NULL;

    if (state && json_text_of(state, "error")[0])
        note_sent(a, destination, state, 0, "");
}

struct trial {
    struct cloud *cloud;
    json_t *alert, *destinations, *results;
    void *next;
    int64_t deadline;
};

WAITS static void test_next(void *arg, uint32_t index)
{
    struct trial *t = arg;
    const json_t *destination = json_object_iter_value(t->next);
    const char *name = json_object_iter_key(t->next);
    struct error why = {0};

    (void)index;
    t->next = json_object_iter_next(t->destinations, t->next);
    json_object_set_new(t->results, name,
                        json_object()); /* The results keep the order of the destinations. */
    int rc = alert_send_test(t->cloud->env, destination, t->alert, t->deadline, &why);
    if (rc == 0)
        forget_error(t->cloud->services->alerts, destination);
    json_object_set_new(t->results, name,
                        json_pack("{s:b, s:o*}", "sent", rc == 0, "error", json_string(why.text)));
}

int alerts_call_test(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int64_t deadline = env_now(cloud->env) + TEST_S * NS_PER_S;
    const char *only = json_text_of(request, "name");
    int rc = require_alerts(cloud, err);

    if (rc)
        return rc;
    json_t *settings = alerts_settings(cloud), *all = destinations_of(settings);
    json_t *chosen = only[0] ? json_pack("{s:O}", only, json_object_get(all, only)) : json_incref(all);
    json_decref(all);
    json_decref(settings);
    if (!chosen)
        return error_set(err, -ENOENT, "there is no such destination; see 'ringstack alerts show'");
    json_t *report = health_report(cloud);
    struct trial t = {
        cloud,   alert_of(cloud, report, NULL, true), chosen, json_object(), json_object_iter(chosen),
        deadline};
    task_each(cloud->env->sched, "alerts.test", (uint32_t)json_object_size(chosen), DESTINATIONS_MAX,
              test_next, &t);
    json_decref(chosen);
    json_decref(t.alert);
    json_decref(report);
    *ret_answer = t.results;
    return t.results ? 0 : -ENOMEM;
}
