/* admin/activity/settings.c - see settings.h. Also removes the entries that are past their time. */
#include "admin/activity/settings.h"

#include <stdio.h>

#include "admin/activity/private.h"
#include "admin/activity/send.h"
#include "admin/alerts/records.h"
#include "admin/backup/protect/protection_private.h"
#include "admin/rehearsal.h"
#include "base/attention.h"
#include "base/http/url.h"

#define DAYS_KEY "activity/keep-days"
#define RECEIVERS_KEY "activity/receivers"
#define URL_CONTEXT "activity-webhook"

enum { EXPIRY_S = 3600, FULL_EXPIRY_MS = 10000, CA_BYTES_MAX = 256 * 1024, URL_BYTES_MAX = 4096 };

int activity_keep_days(struct cloud *cloud, int64_t *ret_days)
{
    uint64_t days = ACTIVITY_DAYS_DEFAULT;
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(cloud->control, SLICE(DAYS_KEY), &arena, &entry);
    if (rc == 0 && (!slice_u64(entry.value, &days) || days < 1 || days > ACTIVITY_DAYS_MAX))
        rc = -E_CORRUPT;
    arena_done(&arena);
    *ret_days = (int64_t)days;
    return rc == -ENOENT ? 0 : rc;
}

int activity_receivers(struct cloud *cloud, json_t **ret_record, struct error *err)
{
    struct arena arena;
    int rc = alert_record_read(cloud, RECEIVERS_KEY, ret_record, &(uint64_t){0}, err);

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (rc == 0)
        rc = alert_member_open(cloud, *ret_record, "webhook", "sealed_webhook", SLICE(URL_CONTEXT), &arena,
                               err);
    arena_done(&arena);
    return rc;
}

const Rs__ProtectionPlan *activity_plan(struct cloud *cloud)
{
    return cloud->services->protection ? protection_plan(cloud->services->protection, CLOUD_PLAN) : NULL;
}

/* --- Expiry. --- */

struct expiry {
    const char *directory;
    int64_t before_s;
    bool has_room;
    int rc;
};

static void expire(void *arg)
{
    struct expiry *e = arg;

    e->rc = activity_expire(e->directory, e->before_s);
    e->has_room = activity_has_room(e->directory);
}

void activity_note_full(struct activity *a, bool full)
{
    a->full = full;
    attention_note(ATTENTION_ACTIVITY_FULL, "activity log", full ? -E_LIMIT : 0, "");
}

/* Nothing goes while the setting cannot be read, or by a time of which the cluster is not certain. */
WAITS static int expire_now(struct cloud *cloud)
{
    int64_t days;
    int rc = cloud->ready ? activity_keep_days(cloud, &days) : -E_UNAVAILABLE;

    if (rc)
        return rc;
    struct expiry e = {.directory = cloud->services->activity->directory,
                       .before_s = env_wall_certain(cloud->env) / NS_PER_S - days * ACTIVITY_DAY_S};
    rc = env_work(cloud->env, WORK_IO, expire, &e);
    if (rc == 0 && e.has_room)
        activity_note_full(cloud->services->activity, false);
    return rc ? rc : e.rc;
}

/* A full log is looked at often, so that health's advice works at once, wherever it is followed. */
WAITS static int expiry_job(void *arg)
{
    struct cloud *cloud = arg;
    struct activity *a = cloud->services->activity;

    if (!a->full && env_now(cloud->env) < a->expire_at)
        return 0;
    int rc = expire_now(cloud);
    if (rc == 0)
        a->expire_at = env_now(cloud->env) + EXPIRY_S * NS_PER_S;
    return rc;
}

int activity_expiry_start(struct activity *a)
{
    return cloud_every(a->cloud, "activity.expire", expiry_job, FULL_EXPIRY_MS, 0);
}

/* --- Admin calls. --- */

static int require_proxy(const struct cloud *cloud, struct error *err)
{
    return cloud->plan->proxy && cloud->ready
               ? 0
               : error_set(err, -E_CONFLICT, "run the command on a proxy that serves");
}

int activity_call_settings(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    json_t *record = NULL;
    int64_t days = 0;
    int rc = require_proxy(cloud, err);

    (void)request;
    if (rc == 0)
        rc = activity_keep_days(cloud, &days);
    if (rc == 0)
        rc = activity_receivers(cloud, &record, err);
    if (rc == 0) {
        const Rs__ProtectionPlan *plan = activity_plan(cloud);

        *ret_answer = json_pack("{s:I, s:O*, s:O*, s:O*, s:s*}", "keep_days", (json_int_t)days, "syslog",
                                json_object_get(record, "syslog"), "syslog_cert",
                                json_object_get(record, "syslog_cert"), "webhook",
                                json_object_get(record, "origin"), "target", plan ? plan->target : NULL);
    }
    json_decref(record);
    return rc;
}

static int check_request(const json_t *request, struct error *err)
{
    const char *syslog = json_text_of(request, "syslog"), *webhook = json_text_of(request, "webhook");
    const char *ca = json_text_of(request, "ca"), *cert = json_text_of(request, "syslog_cert");
    json_int_t days = json_number_of(request, "keep_days");
    struct syslog_address address;
    struct url_origin origin;

    if (json_object_get(request, "keep_days") && (days < 1 || days > ACTIVITY_DAYS_MAX))
        return error_set(err, -E_SYNTAX, "the log is kept for 1 to %d days", ACTIVITY_DAYS_MAX);
    if (syslog[0] && !syslog_parse(syslog, &address))
        return error_set(err, -E_SYNTAX,
                         "a syslog server is tls://HOST[:PORT] or tcp://HOST[:PORT]; UDP would lose entries");
    if (cert[0] && syslog[0] && !address.tls)
        return error_set(err, -E_SYNTAX, "--syslog-cert needs a server with tls://; tcp:// is not encrypted");
    if (cert[0] && cert[0] != '/')
        return error_set(err, -E_SYNTAX,
                         "give the whole path of the certificate, which every proxy must have");
    if (webhook[0] && (strlen(webhook) > URL_BYTES_MAX || !url_read_origin(webhook, &origin) ||
                       (strcmp(origin.scheme, "https") != 0 && strcmp(origin.scheme, "http") != 0)))
        return error_set(err, -E_SYNTAX, "a webhook is an https:// or http:// URL without a user");
    if (ca[0] && (strlen(ca) > CA_BYTES_MAX || !strstr(ca, "-----BEGIN CERTIFICATE-----") ||
                  strstr(ca, "PRIVATE KEY")))
        return error_set(err, -E_SYNTAX, "the CA file must have certificates in PEM, and no key");
    return 0;
}

/* A webhook's path may hold a token, so only its origin is shown. */
static void apply_request(json_t *record, const json_t *request)
{
    static const char *const members[] = {"syslog", "syslog_cert", "webhook", "ca"};
    struct url_origin o;

    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        if (json_text_of(request, members[i])[0])
            json_object_set_new(record, members[i], json_string(json_text_of(request, members[i])));
        else if (json_object_get(request, members[i]))
            json_object_del(record, members[i]);
    }
    if (!json_object_get(request, "webhook"))
        return;
    json_object_del(record, "sealed_webhook");
    json_object_del(record, "origin");
    if (url_read_origin(json_text_of(request, "webhook"), &o))
        json_object_set_new(record, "origin",
                            json_sprintf("%s://%s%s%s:%u", o.scheme, o.is_ipv6 ? "[" : "", o.host,
                                         o.is_ipv6 ? "]" : "", o.port));
}

/* A URL that the request does not name stays sealed as it is. */
WAITS static int change_receivers(struct cloud *cloud, const json_t *request, struct error *err)
{
    json_t *record = NULL;
    uint64_t revision = 0;
    struct arena arena;
    int rc = alert_record_read(cloud, RECEIVERS_KEY, &record, &revision, err);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    apply_request(record, request);
    rc = alert_member_seal(cloud, record, "webhook", "sealed_webhook", SLICE(URL_CONTEXT), &arena, err);
    if (rc == 0 && (revision || json_object_size(record)))
        rc = alert_record_write(cloud, RECEIVERS_KEY, record, revision);
    arena_done(&arena);
    json_decref(record);
    return rc;
}

int activity_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    char days[24];
    int rc = require_proxy(cloud, err);

    if (rc == 0)
        rc = check_request(request, err);
    if (rc == 0 && json_text_of(request, "syslog_cert")[0])
        rc = syslog_check_cert(cloud->env, json_text_of(request, "syslog_cert"), err);
    if (rc == 0 && (json_text_of(request, "syslog")[0] || json_text_of(request, "webhook")[0]))
        rc = rehearsal_refuse(cloud, "forwards no activity log", err);
    if (rc == 0)
        rc = txn_retry(change_receivers(cloud, request, err));
    snprintf(days, sizeof days, "%lld", json_number_of(request, "keep_days"));
    if (rc == 0 && json_object_get(request, "keep_days"))
        rc = control_put(cloud->control, SLICE(DAYS_KEY), slice_str(days), NULL);
    if (rc == 0 && json_object_get(request, "keep_days"))
        expire_now(cloud); /* The other nodes follow within EXPIRY_S, as this one does after a failure. */
    return rc ? rc : activity_call_settings(cloud, request, ret_answer, err);
}
