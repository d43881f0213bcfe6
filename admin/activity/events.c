/* admin/activity/events.c - what the cluster does by itself: the events of base/log_event.h, and changes of health. */
#include "admin/activity/private.h"
#include "admin/health/health.h"

enum { HEALTH_MS = 5000, HEALTH_DELAY_S = 10 };

static void set_text(json_t *entry, const char *member, const char *text)
{
    activity_set(entry, member, text ? slice_str(text) : SLICE_NONE);
}

static void take_event(void *a, const struct log_event *event, const char *pairs)
{
    json_t *entry = activity_entry(a, "cluster", event->event, event->failed ? "failed" : "ok");

    set_text(entry, "subject_kind", event->kind);
    set_text(entry, "subject", event->id ? event->id : event->name);
    set_text(entry, "name", event->name);
    set_text(entry, "step", event->verb);
    set_text(entry, "project_id", event->project);
    set_text(entry, "detail", pairs);
    activity_add(a, entry);
}

static void log_finding(struct activity *a, const struct health_finding *f, const char *result,
                        const char *detail)
{
    json_t *entry = activity_entry(a, "health", f->name, result);

    set_text(entry, "subject_kind", subject_kind_names[f->subject.kind]);
    set_text(entry, "subject", f->subject.id);
    set_text(entry, "detail", detail);
    activity_add(a, entry);
}

static void log_news(struct activity *a, const struct news *news)
{
    char subject[SUBJECT_TEXT_MAX];

    for (const struct health_finding *f = news->problems.first; f; f = f->next)
        log_finding(a, f, f->level == HEALTH_ERROR ? "error" : "warning", f->cause);
    for (const struct health_finding *f = news->resolved.first; f; f = f->next)
        log_finding(a, f, "cleared", subject_format(&f->subject, subject));
}

/* Every proxy watches, so that the next one goes on where the first has failed. */
static int watch_health(void *arg)
{
    struct cloud *cloud = arg;
    struct activity *a = cloud->services->activity;
    struct health_report report;
    struct news news = {0};

    if (!cloud->ready || health_report(cloud, &report) != 0)
        return 0;
    alert_watch_update(&a->health, report, env_now(cloud->env) / NS_PER_S, HEALTH_DELAY_S);
    int rc = news_gather(&news, &a->health, &a->logged, env_wall(cloud->env) / NS_PER_S, HEALTH_DELAY_S);
    if (rc == 0 && cluster_first_proxy(cloud) == cloud->plan->node_id)
        log_news(a, &news);
    news_done(&news);
    return 0;
}

int activity_events_start(struct activity *a)
{
    a->health.ungrouped = true;
    a->tap = (struct log_tap){.take = take_event, .ctx = a};
    log_set_tap(&a->tap);
    if (!a->cloud->plan->proxy)
        return 0;
    return cloud_every(a->cloud, "activity.health", watch_health, HEALTH_MS, 0);
}
