/* admin/activity/send.c - the first proxy reads every node's log, and sends it to the syslog server, the webhook and the
 * protection target.
 *
 * The log's own files are the queue, so a receiver that is down costs no memory and slows no request. Each receiver has its
 * own task, and its own cursors in the control store. They move after the receipt: a crash repeats entries, and loses none. */
#include "admin/activity/send.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/activity/private.h"
#include "admin/activity/settings.h"
#include "admin/alerts/webhook.h"
#include "admin/backup/protect/protection_private.h"
#include "admin/json_record.h"
#include "admin/node_ask.h"
#include "admin/rehearsal.h"
#include "base/attention.h"

enum {
    SEND_MS = 5000,
    MORE_MS = 100,
    ASK_MS = 10000,
    ARCHIVE_S = 300,
    ARCHIVE_RETRY_S = 60,
    ENOUGH_BYTES = ACTIVITY_BATCH_BYTES / 2 /* An answer that has so many takes no further stream. */
};

static const char *const receiver_names[ACTIVITY_RECEIVERS] = {"syslog", "webhook", "target"};

/* --- Every node. --- */

struct reading {
    const char *directory;
    struct activity_cursor cursors[ACTIVITY_STREAMS];
    struct text lines;
    bool missed;
    int rc;
};

static void read_streams(void *arg)
{
    static const enum activity_stream order[ACTIVITY_STREAMS] = {ACTIVITY_CHANGES, ACTIVITY_EXCESS,
                                                                 ACTIVITY_LOGINS, ACTIVITY_ATTEMPTS};
    struct reading *r = arg;

    for (size_t i = 0; r->rc == 0 && i < ACTIVITY_STREAMS && r->lines.size < ENOUGH_BYTES; i++) {
        bool missed = false;

        r->rc = activity_read(r->directory, order[i], &r->cursors[order[i]], &r->lines, &missed);
        r->missed |= missed;
    }
}

int activity_call_unsent(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const json_t *cursors = json_object_get(request, "cursors");
    struct reading r = {.directory = cloud->services->activity->directory,
                        .lines = {.limit = 2 * (size_t)ACTIVITY_BATCH_BYTES}};

    for (size_t i = 0; i < ACTIVITY_STREAMS; i++)
        r.cursors[i] =
            (struct activity_cursor){(uint64_t)json_integer_value(json_array_get(cursors, 2 * i)),
                                     (uint64_t)json_integer_value(json_array_get(cursors, 2 * i + 1))};
    activity_flush(cloud->services->activity);
    int rc = env_work(cloud->env, WORK_IO, read_streams, &r) ?: r.rc;
    json_t *next = json_array();
    for (size_t i = 0; i < ACTIVITY_STREAMS; i++) {
        json_array_append_new(next, json_integer((json_int_t)r.cursors[i].segment));
        json_array_append_new(next, json_integer((json_int_t)r.cursors[i].offset));
    }
    if (rc == 0)
        *ret_answer = json_pack("{s:s%, s:O, s:b}", "lines", r.lines.size ? r.lines.data : "", r.lines.size,
                                "cursors", next, "missed", r.missed);
    json_decref(next);
    text_done(&r.lines);
    return rc ? error_set(err, rc, "the activity log: %s", error_text(rc)) : 0;
}

/* --- The first proxy. --- */

/* One pass over the nodes. */
struct round {
    struct activity_sender *sender;
    struct cloud *cloud;
    const char *to;    /* A URL, or the target's name. */
    const char *place; /* Another place gets the log from its beginning. */
    json_t *settings;
    bool more;
    struct error err;
};

WAITS static int deliver(struct round *r, const json_t *entries)
{
    struct env *env = r->cloud->env;

    if (r->sender->receiver == ACTIVITY_TO_TARGET)
        return activity_archive(r->cloud, r->to, entries, &r->err);
    if (r->sender->receiver == ACTIVITY_TO_SYSLOG)
        return syslog_send(env, r->settings, r->cloud->services->activity->directory, entries, &r->err);
    if (!r->to[0])
        return error_set(&r->err, -E_CORRUPT, "the stored URL cannot be decrypted; set the webhook again");
    char *body = json_dumps(entries, ACTIVITY_LINE_FLAGS);
    const struct destination destination = {.webhook.url = r->to,
                                            .ca = json_string_value(json_object_get(r->settings, "ca"))};
    int rc = body ? webhook_send_json(env, &destination, body, &r->err) : -ENOMEM;
    free(body);
    return rc;
}

/* Passes over the seals of segments, and lines that a crash has cut. NULL: no memory. */
static json_t *parse_lines(struct slice lines)
{
    json_t *entries = json_array();

    while (lines.size) {
        struct slice line = slice_cut(&lines, '\n');
        json_t *entry = NULL;

        if (slice_starts(line, SLICE("{\"id\":")) && json_parse(line, line.size, &entry, NULL) == 0 &&
            json_array_append_new(entries, entry) != 0) {
            json_decref(entries);
            return NULL;
        }
    }
    return entries;
}

/* Sends the node's next entries, and moves its cursors in 'sent'. Returns 1 if they moved. A silent node is no failure:
 * its entries wait on it. */
WAITS static int send_from(struct round *r, uint32_t node, json_t *sent)
{
    const char *name = LOG_NUMBER(node);
    json_t *request = json_pack("{s:O*}", "cursors", json_object_get(sent, name)), *answer = NULL;

    if (!request ||
        node_ask(r->cloud, node, "activity-unsent", ASK_MS, request, &answer, &(struct error){0})) {
        json_decref(request);
        return 0;
    }
    struct slice lines = json_slice(json_object_get(answer, "lines"));
    json_t *entries = parse_lines(lines), *next = json_object_get(answer, "cursors");
    int rc = entries ? 0 : -ENOMEM;

    if (json_array_size(entries))
        rc = deliver(r, entries);
    if (rc == 0 && json_is_true(json_object_get(answer, "missed")))
        log_event_with(LOG_EVENT(LOG_WARN, "activity.unsent", .kind = "node", .id = name, .failed = true,
                                 .why = "entries left the log before they were sent"),
                       "receiver=%s", receiver_names[r->sender->receiver]);
    if (rc == 0 && next && !json_equal(next, json_object_get(sent, name)))
        rc = json_object_set(sent, name, next) ? -ENOMEM : 1;
    r->more |= rc == 1 && lines.size >= ENOUGH_BYTES / 2;
    json_decref(entries);
    json_decref(request);
    json_decref(answer);
    return rc;
}

WAITS static int send_round(struct round *r)
{
    struct cloud *cloud = r->cloud;
    bool is_rehearsal = false;
    json_t *sent = NULL;
    char key[64];
    int rc = rehearsal_read(cloud, &is_rehearsal, &r->err);

    if (rc || is_rehearsal)
        return rc;
    snprintf(key, sizeof key, "activity/sent/%s", receiver_names[r->sender->receiver]);
    rc = json_record_get(cloud->control, slice_str(key), &sent, NULL);
    if (rc == 0 && strcmp(json_text_of(sent, "place"), r->place) != 0) {
        json_decref(sent);
        sent = json_pack("{s:s}", "place", r->place);
    }
    for (uint32_t i = 0; rc == 0 && i < cloud->plan->node_count && !cloud->stopping; i++) {
        rc = send_from(r, cloud->plan->nodes[i].id, sent);
        if (rc == 1)
            rc = json_record_put(cloud->control, slice_str(key), sent, NULL);
    }
    json_decref(sent);
    return rc;
}

WAITS static int read_settings(void *arg)
{
    struct round *r = arg;

    return activity_receivers(r->cloud, &r->settings, &r->err);
}

WAITS static int forward(struct round *r)
{
    bool by_syslog = r->sender->receiver == ACTIVITY_TO_SYSLOG;
    int rc = control_poll(r->cloud->control, read_settings, r);
    json_t *settings = r->settings;

    r->to = json_text_of(settings, receiver_names[r->sender->receiver]);
    r->place = json_text_of(settings, by_syslog ? "syslog" : "origin");
    if (rc) /* Health tells of the control store itself. */
        rc = -EAGAIN;
    else if (r->place[0])
        rc = send_round(r);
    json_decref(settings);
    return rc;
}

/* -EAGAIN: it is not the time yet. `ringstack protect now` makes it so. */
WAITS static int archive(struct round *r)
{
    const Rs__ProtectionPlan *plan = activity_plan(r->cloud);
    struct activity_sender *s = r->sender;
    int64_t now = env_now(r->cloud->env), day = env_wall(r->cloud->env) / NS_PER_S / ACTIVITY_DAY_S;
    char target[TARGET_NAME_MAX + 1], place[TARGET_NAME_MAX + 32];

    if (!plan) {
        attention_clear(ATTENTION_ACTIVITY_UNLOCKED, "");
        return 0;
    }
    if (now < s->next_at && plan->requested_at == s->served_request)
        return -EAGAIN;
    s->served_request = plan->requested_at;
    snprintf(target, sizeof target, "%s", plan->target);
    snprintf(place, sizeof place, "%s %llx", target,
             (unsigned long long)protection_place(r->cloud->services->protection, target));
    r->to = target;
    r->place = place;
    int rc = send_round(r);
    r->to = r->place = NULL;
    s->next_at = r->more && rc == 0 ? 0 : now + (rc ? ARCHIVE_RETRY_S : ARCHIVE_S) * NS_PER_S;
    if (rc || day == s->pruned_day)
        return rc;
    s->pruned_day = day;
    /* Object Lock may refuse a deletion. The entries have arrived all the same. */
    if (activity_archive_prune(r->cloud, target, &r->err))
        log_info("activity.not_pruned", "why=\"%s\"", r->err.text);
    return 0;
}

WAITS static int send_job(void *arg)
{
    struct activity_sender *s = arg;
    struct round r = {.sender = s, .cloud = s->cloud};
    int rc = 0;

    if (s->cloud->ready && !s->cloud->stopping && cluster_first_proxy(s->cloud) == s->cloud->plan->node_id)
        rc = s->receiver == ACTIVITY_TO_TARGET ? archive(&r) : forward(&r);
    if (rc == -EAGAIN || rc == -ECANCELED)
        return 0;
    const char *why = r.err.text[0] ? r.err.text : error_text(rc);
    if (rc && !s->failing)
        log_warn("activity.not_sent", "receiver=%s why=\"%s\"", receiver_names[s->receiver], why);
    s->failing = rc != 0;
    attention_note(ATTENTION_ACTIVITY_UNSENT, receiver_names[s->receiver], rc, why);
    return rc == 0 && r.more ? MORE_MS : rc;
}

int activity_send_start(struct activity *a)
{
    int rc = 0;

    for (enum activity_receiver i = 0; rc == 0 && a->cloud->plan->proxy && i < ACTIVITY_RECEIVERS; i++) {
        a->senders[i] = (struct activity_sender){.cloud = a->cloud, .receiver = i};
        rc = cloud_job(a->cloud, &a->senders[i].job, "activity.send", send_job, &a->senders[i], SEND_MS,
                       RUN_UNTIL_STOP);
    }
    return rc;
}
