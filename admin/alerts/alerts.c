/* admin/alerts/alerts.c - see alerts.h.
 *
 * Alerts matter most when the control store is down, so nothing waits for it: each proxy has a copy of the settings, and the
 * failure detector says who sends. In a partition each side sends, which is better than neither. */
#include "admin/alerts/alerts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "admin/alerts/changes.h"
#include "admin/alerts/deliver.h"
#include "admin/alerts/formats.h"
#include "admin/alerts/records.h"
#include "admin/alerts/webhook.h"
#include "admin/health/health.h"
#include "admin/json_file.h"
#include "admin/node_ask.h"
#include "admin/services.h"
#include "base/json.h"
#include "base/log.h"
#include "base/printable.h"
#include "base/task_each.h"
#include "control/store.h"
#include "control/txn.h"

#define SENT_KEY "alerts/sent"

enum { LOOK_MS = 2000, SYNC_MS = 5000, DELAY_S = 60, HEARTBEAT_S = 60, RETRY_S = 30 };
enum {
    FIRST_SYNC_S = 20
}; /* So long a proxy that starts waits to read what was told. The store may be down. */
enum { TEST_S = OPERATOR_CALL_MS / 1000 - 12 }; /* The answer must reach the command that waits for it. */

/* Each destination is served by a task of its own, so that a slow one holds up no other. */
struct courier {
    struct alerts *alerts;
    struct alert_settings *settings; /* Which 'destination' borrows from. NULL: the place is free. */
    struct destination destination;  /* Does not change while the job runs. */
    struct periodic job;             /* One turn. */
    struct outbox outbox;
    int64_t due_s, outbox_s;
};

/* What the destination of one name was told. A wait may free a channel. */
struct channel {
    struct channel *next;
    char name[DESTINATION_NAME_MAX + 1];
    struct sent_state state;
    struct sent_state base; /* The state as it was last taken from the store. */
    bool unsaved;           /* The state is newer than the store. */
    bool leading;           /* This proxy was the sender when it last read the store. */
};

struct alerts {
    struct cloud *cloud;
    struct periodic look, sync;
    struct alert_settings *settings; /* Replaced, never changed, so a reference is safe across a wait. */
    json_t *copied;                  /* The settings as they are in ALERT_COPY_FILE. */
    struct channel *channels;
    uint64_t changes;       /* Of the channels, so far. */
    int64_t silent_until_s; /* Nothing is sent before; 0 once the channels were read. */
    struct alert_watch watch;
    bool watching; /* The watch has the report of the last look. */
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

static bool has_settings(const struct alerts *a)
{
    return json_object_size(a->settings->record) > 0;
}

/* --- Channels. --- */

static struct channel *find_channel(const struct alerts *a, const char *name)
{
    struct channel *channel = a->channels;

    while (channel && strcmp(channel->name, name) != 0)
        channel = channel->next;
    return channel;
}

/* NULL: no memory. */
static struct channel *add_channel(struct channel **list, const char *name)
{
    struct channel *channel = calloc(1, sizeof *channel);

    if (!channel)
        return NULL;
    snprintf(channel->name, sizeof channel->name, "%s", name);
    channel->next = *list;
    *list = channel;
    return channel;
}

static void free_channels(struct channel *list)
{
    for (struct channel *next; list; list = next) {
        next = list->next;
        told_done(&list->state.told);
        told_done(&list->base.told);
        free(list);
    }
}

/* Is this the first ready proxy from 'turn' on, in the order of IDs? */
static bool is_first(const struct cloud *cloud, uint32_t turn)
{
    uint32_t own = cloud->plan->node_id;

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
static bool is_sender(const struct alerts *a, const char *name)
{
    const struct channel *channel = find_channel(a, name);

    if (channel && channel->unsaved && channel->state.turn == a->cloud->plan->node_id + 1)
        return true; /* The others do not know yet that the turn has passed on. */
    return is_first(a->cloud, channel ? channel->state.turn : 0);
}

/* --- The store, and the copy. --- */

WAITS static void keep_copy(struct alerts *a)
{
    json_t *record = json_incref(a->settings->record);

    if (!json_equal(record, a->copied) &&
        json_file_save(a->cloud->env, a->cloud->plan->data, ALERT_COPY_FILE, record) == 0)
        replace(&a->copied, json_incref(record));
    json_decref(record);
}

/* Puts what this proxy knows of a channel into the record of all channels.
 *
 * Two rivals, which reach the store but not each other, both send and see different problems. If each went by what the
 * other has told, they would tell and clear those problems in turn without end. */
static int contribute(const struct alerts *a, const struct channel *channel, json_t *record)
{
    const json_t *member = json_object_get(record, channel->name);
    struct sent_state stored = sent_state_decode(member), mine = sent_state_copy(&channel->state);
    bool of_rival =
        channel->leading && member && !node_answers(a->cloud, stored.by) && is_first(a->cloud, stored.turn);
    int rc = 0;

    if (!of_rival && channel->unsaved)
        sent_state_merge(&mine, &stored, &channel->base, a->cloud->plan->node_id);
    if ((of_rival || channel->unsaved) &&
        json_object_set_new(record, channel->name, sent_state_encode(&mine)) != 0)
        rc = -ENOMEM;
    told_done(&mine.told);
    told_done(&stored.told);
    return rc;
}

/* Drops the states of listed destinations that were removed. Returns whether there were any. */
static bool drop_removed(json_t *record, const struct alert_settings *settings)
{
    size_t before = json_object_size(record);
    struct destination destination;

    for (void *at = json_object_iter(record), *next; at; at = next) {
        const char *name = json_object_iter_key(at);

        next = json_object_iter_next(record, at);
        if (!destination_is_basic(name) && !destination_find(settings, name, &destination))
            json_object_del(record, name);
    }
    return json_object_size(record) < before;
}

static int load_channels(struct alerts *a, json_t *record)
{
    struct channel *loaded = NULL;

    for (void *at = json_object_iter(record); at; at = json_object_iter_next(record, at)) {
        struct channel *channel = add_channel(&loaded, json_object_iter_key(at));

        if (channel) {
            channel->state = sent_state_decode(json_object_iter_value(at));
            channel->base = sent_state_copy(&channel->state);
            channel->leading = is_first(a->cloud, channel->state.turn);
        }
        if (!channel || channel->base.told.failed) {
            free_channels(loaded);
            return -ENOMEM;
        }
    }
    free_channels(a->channels);
    a->channels = loaded;
    return 0;
}

WAITS static int sync_sent(struct alerts *a)
{
    json_t *record = NULL;
    uint64_t revision;
    int rc = alert_record_read(a->cloud, SENT_KEY, &record, &revision, NULL);
    uint64_t changes = a->changes;
    bool unsaved = false;

    for (const struct channel *channel = a->channels; rc == 0 && channel; channel = channel->next) {
        rc = contribute(a, channel, record);
        unsaved |= channel->unsaved;
    }
    if (rc == 0 && (drop_removed(record, a->settings) || unsaved))
        rc = alert_record_write(a->cloud, SENT_KEY, record, revision);
    if (rc == 0 && changes == a->changes)
        rc = load_channels(a, record);
    json_decref(record);
    return rc;
}

WAITS static int sync_records(void *arg)
{
    struct alerts *a = arg;
    struct alert_settings *settings = NULL;
    uint64_t revision;

    assert(cloud_on_control_loop(a->cloud));
    int rc = alert_settings_read(a->cloud, &settings, &revision, NULL);
    if (rc)
        return rc;
    alert_settings_unref(a->settings);
    a->settings = settings;
    keep_copy(a);
    rc = has_settings(a) ? sync_sent(a) : 0;
    if (rc == 0)
        a->silent_until_s = 0;
    return rc;
}

WAITS static int sync_job(void *arg)
{
    struct alerts *a = arg;

    return control_poll(a->cloud->control, sync_records, a);
}

/* --- Sending. --- */

static struct alert *begin_alert(struct cloud *cloud, enum health_level status, bool test)
{
    struct alert *alert = alert_new(cloud->env, cloud->cluster_id, status, test);

    if (alert)
        alert->node = cloud->plan->node_id;
    return alert;
}

/* Tells one destination from another, without keeping a token. Another severity or format counts as a change. */
static void hash_destination(const struct destination *d, char hash[DESTINATION_HASH_BYTES])
{
    json_t *address = recipients_encode(&d->mail);

    if (!destination_is_basic(d->name) || d->webhook.format)
        address = json_pack("[o?, s?, s, s]", address, d->webhook.url, severity_names[d->severity],
                            d->webhook.format ? d->webhook.format : "");
    else if (!address)
        address = json_string(d->heartbeat ? d->heartbeat : d->webhook.url);
    char *text = json_dumps(address, JSON_ENCODE_ANY);
    snprintf(hash, DESTINATION_HASH_BYTES, "%016" PRIx64,
             text ? (uint64_t)XXH3_64bits(text, strlen(text)) : 0);
    free(text);
    json_decref(address);
}

/* A copy of what the destination was told. A changed destination hears of all problems anew, but what it had open must still
 * be closed. */
static struct sent_state copy_state(const struct alerts *a, const struct destination *destination)
{
    const struct channel *channel = find_channel(a, destination->name);
    struct sent_state fresh = {0};

    hash_destination(destination, fresh.to);
    if (channel && strcmp(channel->state.to, fresh.to) == 0)
        return sent_state_copy(&channel->state);
    if (channel)
        memcpy(fresh.open, channel->state.open, sizeof fresh.open);
    return fresh;
}

static void log_failure(const char *channel, const char *why)
{
    char escaped[2 * ERROR_TEXT_MAX];

    log_warn("alerts.failed", "channel=%s why=\"%s\"", channel,
             log_escape(escaped, sizeof escaped, why, strlen(why)));
}

/* Makes a copy of 'state' the channel's, with 'rc' and 'error' as the outcome of an attempt. */
static void record_attempt(struct alerts *a, const char *name, const struct sent_state *state, int rc,
                           const char *error)
{
    struct channel *channel = find_channel(a, name);
    struct sent_state next = sent_state_copy(state);

    printable_copy(next.error, sizeof next.error, slice_str(rc < 0 && !error[0] ? error_text(rc) : error));
    next.partly = rc == ALERT_PARTLY_SENT;
    next.by = a->cloud->plan->node_id;
    next.turn = next.by + (rc < 0);
    json_t *before = channel ? sent_state_encode(&channel->state) : NULL, *after = sent_state_encode(&next);
    bool changed = after && !json_equal(before, after);
    json_decref(before);
    json_decref(after);
    if (changed && !channel)
        channel = add_channel(&a->channels, name);
    if (!changed || !channel) {
        told_done(&next.told);
        return;
    }
    if (rc)
        log_failure(name, next.error);
    told_done(&channel->state.told);
    channel->state = next;
    channel->unsaved = true;
    a->changes++;
}

/* For an attempt that has told nothing new. */
static void record_outcome(struct alerts *a, const struct destination *destination, int rc, const char *error)
{
    struct sent_state state = copy_state(a, destination);

    record_attempt(a, destination->name, &state, rc, error);
    told_done(&state.told);
}

static int64_t delay_of(const struct alert_settings *settings)
{
    return settings->delay_s >= 0 ? settings->delay_s : DELAY_S;
}

/* A pager's incident is open without a told problem after a delivery that failed half-way, or after a change of the destination. */
static void clear_orphans(const struct health_report *report, const struct sent_state *state,
                          struct news *news)
{
    bool told[HEALTH_CHECK_COUNT] = {0};

    for (size_t i = 0; i < state->told.count; i++)
        told[state->told.problems[i].check] = true;
    for (enum health_check check = 0; check < HEALTH_CHECK_COUNT; check++)
        if (state->open[check] && !told[check] && report->by_check[check] == HEALTH_OK &&
            !finding_list_has(&news->cleared, check))
            finding_list_append(&news->cleared, &(struct health_finding){.check = check});
}

/* Gives the alert its news, and makes 'state' what the destination knows after them. Returns 1 if there is any news. */
static int fill_alert(const struct courier *c, struct sent_state *state, struct alert *alert)
{
    const struct alerts *a = c->alerts;
    const struct health_report *report = &a->watch.report;
    struct news *news = &alert->news;
    int rc = news_gather(news, &a->watch, &state->told, alert->time_s, delay_of(a->settings));

    if (rc)
        return rc;
    if (format_has_incidents(&c->destination.webhook) && !a->watch.blind)
        clear_orphans(report, state, news);
    /* An incident for errors that stayed open for the sake of mere warnings would swallow the next error. */
    for (const struct health_finding *f = news->recovered.first; f; f = f->next)
        alert->errors_ended[f->check] |=
            f->level == HEALTH_ERROR && report->by_check[f->check] != HEALTH_ERROR;
    return news_filter(news, c->destination.severity, state->open);
}

WAITS static void tell(struct courier *c)
{
    struct alerts *a = c->alerts;
    struct sent_state before = copy_state(a, &c->destination), after = sent_state_copy(&before);
    struct alert *alert = begin_alert(a->cloud, a->watch.report.level, false);
    struct error err = {0};
    int rc = alert ? fill_alert(c, &after, alert) : -ENOMEM;

    if (rc > 0) {
        alert_identify(a->cloud->env, alert, &before.delivery_id);
        rc = outbox_send(&c->outbox, a->cloud->env, &c->destination, alert, &err);
    } else if (rc == 0 && before.partly) {
        /* Only the next message shows whether a refused recipient is back. */
        rc = ALERT_PARTLY_SENT;
        error_set(&err, -E_UNAVAILABLE, "%s", before.error);
    }
    if (rc >= 0) {
        after.delivery_id = 0;
        record_attempt(a, c->destination.name, &after, rc, rc ? err.text : "");
    } else if (rc != -ECANCELED) {
        /* A pager may have opened some of the incidents. */
        bool pager = format_has_incidents(&c->destination.webhook);
        for (enum health_check check = 0; pager && check < HEALTH_CHECK_COUNT; check++)
            before.open[check] |= after.open[check];
        record_attempt(a, c->destination.name, &before, rc, err.text);
        c->due_s = now_s(a) + RETRY_S;
    }
    alert_unref(alert);
    told_done(&after.told);
    told_done(&before.told);
}

WAITS static void send_deferred(struct courier *c)
{
    struct alerts *a = c->alerts;
    struct error err = {0};

    c->outbox_s = now_s(a) + OUTBOX_RETRY_S;
    if (outbox_retry(&c->outbox, a->cloud->env, &c->destination, &err) == 0)
        return;
    if (is_sender(a, c->destination.name))
        record_outcome(a, &c->destination, ALERT_PARTLY_SENT, err.text);
    else
        log_failure(c->destination.name, err.text);
}

WAITS static void beat(struct courier *c)
{
    struct error err = {0};

    c->due_s = now_s(c->alerts) + HEARTBEAT_S;
    int rc = webhook_fetch_heartbeat(c->alerts->cloud->env, &c->destination, &err);
    if (rc != -ECANCELED)
        record_outcome(c->alerts, &c->destination, rc, err.text);
}

WAITS static int courier_job(void *arg)
{
    struct courier *c = arg;
    struct alerts *a = c->alerts;
    bool due = now_s(a) >= c->due_s && is_sender(a, c->destination.name);

    assert(cloud_on_control_loop(a->cloud));
    if (due && c->destination.heartbeat)
        beat(c);
    else if (due && a->watching)
        tell(c);
    if (now_s(a) >= c->outbox_s)
        send_deferred(c);
    return PERIODIC_END;
}

/* 'destination' is of the present settings. NULL frees the courier's place. */
static void assign_courier(struct courier *c, const struct destination *destination)
{
    alert_settings_unref(c->settings);
    c->settings = destination ? alert_settings_ref(c->alerts->settings) : NULL;
    c->destination = destination ? *destination : (struct destination){0};
    c->due_s = 0;
    if (!c->destination.mail.count)
        outbox_clear(&c->outbox);
}

/* A delivery by settings that have changed is given up. */
static void update_courier(struct courier *c)
{
    struct destination present;
    bool exists = destination_find(c->alerts->settings, c->destination.name, &present);

    if (exists && destination_equal(&present, &c->destination))
        return;
    if (periodic_running(&c->job))
        periodic_cancel(&c->job);
    else
        assign_courier(c, exists ? &present : NULL);
}

/* The name "" finds a free place. */
static struct courier *find_courier(struct alerts *a, const char *name)
{
    for (struct courier *c = a->couriers; c < a->couriers + DESTINATIONS_MAX; c++)
        if (strcmp(c->destination.name, name) == 0)
            return c;
    return NULL;
}

/* What cannot start now starts at the next look. */
static void dispatch_couriers(struct alerts *a)
{
    struct destination destination;

    for (struct courier *c = a->couriers; c < a->couriers + DESTINATIONS_MAX; c++)
        if (c->settings)
            update_courier(c);
    for (uint32_t i = 0; destination_at(a->settings, i, &destination); i++) {
        struct courier *c = find_courier(a, destination.name);

        if (!c && (c = find_courier(a, "")))
            assign_courier(c, &destination);
        if (c && c->settings && !periodic_running(&c->job))
            cloud_job(a->cloud, &c->job, "alerts.send", courier_job, c, LOOK_MS, RUN_AT_ONCE);
    }
}

/* NULL: the last attempt has reached everybody, or was for another destination of this name. */
static const char *find_error(const struct alerts *a, const struct destination *destination)
{
    const struct channel *channel = find_channel(a, destination->name);
    char hash[DESTINATION_HASH_BYTES];

    if (!channel || !channel->state.error[0])
        return NULL;
    hash_destination(destination, hash);
    return strcmp(hash, channel->state.to) == 0 ? channel->state.error : NULL;
}

static json_t *list_errors(const struct alerts *a, const struct alert_settings *settings)
{
    json_t *errors = json_object();
    struct destination destination;

    for (uint32_t i = 0; destination_at(settings, i, &destination); i++)
        json_object_set_new(errors, destination.name, json_string(find_error(a, &destination)));
    return errors;
}

/* Every proxy watches, so that any can take over at once. */
WAITS static int look_job(void *arg)
{
    struct alerts *a = arg;
    struct health_report report;

    assert(cloud_on_control_loop(a->cloud));
    replace(&a->cloud->services->alert_errors, list_errors(a, a->settings));
    a->watching = has_settings(a) && health_report(a->cloud, &report) == 0;
    if (a->watching)
        alert_watch_update(&a->watch, report, now_s(a), delay_of(a->settings));
    if (now_s(a) >= a->silent_until_s)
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
    if (!a)
        return -ENOMEM;
    if (json_file_load(cloud->env, cloud->plan->data, ALERT_COPY_FILE, &copy) != 0)
        copy = json_object(); /* The control store has the settings too. */
    a->settings = alert_settings_decode(copy);
    if (!a->settings)
        return -ENOMEM;
    a->cloud = cloud;
    a->silent_until_s = now_s(a) + FIRST_SYNC_S;
    a->copied = json_incref(copy);
    for (struct courier *c = a->couriers; c < a->couriers + DESTINATIONS_MAX; c++)
        c->alerts = a;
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
        if (c->outbox.letters)
            log_failure(c->destination.name, "deferred mail is dropped, since the node stops");
        assign_courier(c, NULL);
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
    alert_settings_unref(a->settings);
    json_decref(a->copied);
    free_channels(a->channels);
    alert_watch_done(&a->watch);
}

/* --- Admin calls. --- */

static int require_alerts(const struct cloud *cloud, struct error *err)
{
    return cloud->services->alerts
               ? 0
               : error_set(err, -EINVAL, "run this command on a node with the proxy role");
}

struct alert_settings *alerts_settings(struct cloud *cloud)
{
    struct alert_settings *settings = NULL;
    uint64_t revision;

    if (alert_settings_read(cloud, &settings, &revision, NULL) == 0)
        return settings;
    return cloud->services->alerts ? alert_settings_ref(cloud->services->alerts->settings) : NULL;
}

int alerts_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct alert_settings *settings = cloud->services->alerts ? alerts_settings(cloud) : NULL;
    int rc = require_alerts(cloud, err);

    (void)request;
    if (rc == 0 && settings) {
        *ret_answer = alert_settings_show(settings);
        json_object_set_new(*ret_answer, "delay", json_integer(delay_of(settings)));
        json_object_set_new(*ret_answer, "errors", list_errors(cloud->services->alerts, settings));
        if (settings->listed_count == 0)
            json_object_set_new(*ret_answer, "destinations", json_array());
    }
    alert_settings_unref(settings);
    return rc;
}

typedef int edit_fn(struct alert_settings *settings, const json_t *request, struct error *err);

WAITS static int try_change(struct cloud *cloud, edit_fn *edit, const json_t *request, struct error *err)
{
    struct alert_settings *settings = NULL;
    uint64_t revision;
    int rc = alert_settings_read(cloud, &settings, &revision, err);

    if (rc == 0)
        rc = edit(settings, request, err);
    if (rc == 0)
        rc = alert_settings_admit(cloud, settings, err);
    if (rc == 0)
        rc = alert_settings_write(cloud, settings, revision, err);
    alert_settings_unref(settings);
    return rc;
}

WAITS static int change(struct cloud *cloud, edit_fn *edit, const json_t *request, json_t **ret_answer,
                        struct error *err)
{
    int rc = require_alerts(cloud, err);

    if (rc == 0)
        rc = txn_retry(try_change(cloud, edit, request, err));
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

struct trial {
    struct cloud *cloud;
    struct alert_settings *settings;
    const char *only; /* The name of the one destination to test; "": all. */
    struct alert *alert;
    json_t *results;
    int64_t deadline;
};

WAITS static void test_destination(void *arg, uint32_t index)
{
    struct trial *t = arg;
    struct destination destination;
    struct error why = {0};

    if (!destination_at(t->settings, index, &destination) ||
        (t->only[0] && strcmp(t->only, destination.name) != 0))
        return;
    /* The results keep the order of the destinations. */
    json_object_set_new(t->results, destination.name, json_object());
    int rc = alert_send_test(t->cloud->env, &destination, t->alert, t->deadline, &why);
    /* A test that has reached everybody ends the warning of health. */
    struct alerts *a = t->cloud->services->alerts;
    if (rc == 0 && a && find_error(a, &destination))
        record_outcome(a, &destination, 0, "");
    json_object_set_new(t->results, destination.name,
                        json_pack("{s:b, s:o*}", "sent", rc == 0, "error", json_string(why.text)));
}

int alerts_call_test(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct trial t = {cloud, .only = json_text_of(request, "name"),
                      .deadline = env_now(cloud->env) + TEST_S * NS_PER_S};
    struct health_report report;
    int rc = require_alerts(cloud, err);

    if (rc)
        return rc;
    t.settings = alerts_settings(cloud);
    health_report(cloud, &report);
    t.alert = begin_alert(cloud, report.level, true);
    health_report_done(&report);
    t.results = t.settings && t.alert ? json_object() : NULL;
    if (t.results)
        task_each(cloud->env->sched, "alerts.test", t.settings->listed_count + DESTINATIONS_BASIC,
                  DESTINATIONS_MAX, test_destination, &t);
    alert_unref(t.alert);
    alert_settings_unref(t.settings);
    if (!t.results)
        return -ENOMEM;
    if (t.only[0] && json_object_size(t.results) == 0) {
        json_decref(t.results);
        return error_set(err, -ENOENT, "there is no such destination; see 'ringstack alerts show'");
    }
    *ret_answer = t.results;
    return 0;
}
