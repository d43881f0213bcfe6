/* admin/activity/events.c - what the cluster does by itself: chosen events of the log, and changes of health. */
#include "admin/activity/private.h"
#include "admin/health/health.h"

enum { HEALTH_MS = 5000, HEALTH_DELAY_S = 10, FINDINGS_MAX = 32 /* Of one look. */ };

/* Only events that one node logs, so that none is kept once for each node. */
static const struct kept_event {
    const char *name, *result;
    const char *subject; /* The key that names it. */
    bool of_project;     /* The line has "project=" before any text from outside. */
} events[] = {
    {"acme.failed", "failed", "name", false},
    {"acme.issued", "ok", "name", false},
    {"alerts.project_failed", "failed", "channel", true},
    {"backup.damaged", "failed", "backup", false},
    {"backup.done", "ok", "backup", true},
    {"backup.failed", "failed", "backup", true},
    {"backup.missing", "failed", "backup", false},
    {"backup.unusable", "failed", "backup", true},
    {"balancer.host", "ok", "balancer", false},
    {"bin.evicted", "failed", "entry", true},
    {"certificate.renewed", "ok", NULL, false},
    {"cloud.policy_removed", "ok", "policy", false},
    {"cloud.power_off", "ok", NULL, false},
    {"cloud.stopping", "ok", NULL, false},
    {"cluster.joined", "ok", NULL, false},
    {"cluster.replaced", "ok", NULL, false},
    {"compute.leaves", "ok", NULL, false},
    {"control.backup_failed", "failed", NULL, false},
    {"device.declared_lost", "failed", NULL, false},
    {"device.failed", "failed", NULL, false},
    {"device.hung", "failed", NULL, false},
    {"device.kept_out", "failed", NULL, false},
    {"device.replaced", "ok", NULL, false},
    {"host.fenced", "failed", "host", false},
    {"host.unfenced", "ok", "host", false},
    {"kms.deleted", "ok", "key", true},
    {"migration.done", "ok", NULL, false},
    {"protection.erased", "ok", "backup", true},
    {"rebuild.held_back", "failed", "ring", false},
    {"rebuild.marked_in", "ok", "ring", false},
    {"rebuild.marked_out", "ok", "ring", false},
    {"recovery.done", "ok", NULL, false},
    {"recovery_point.failed", "failed", "point", true},
    {"restore.failed", "failed", "restore", true},
    {"router.host", "ok", "router", false},
    {"schedule.run", "ok", "schedule", false},
    {"server.crashed", "failed", "server", true},
    {"server.done", "ok", "server", true},
    {"server.failed", "failed", "server", true},
    {"server.restarts", "ok", "server", false},
    {"steward.published", "ok", "ring", false},
    {"volume.failed", "failed", "volume", true},
};

static const struct kept_event *find_event(const char *name)
{
    for (size_t i = 0; i < sizeof events / sizeof *events; i++)
        if (events[i].name[0] == name[0] && strcmp(events[i].name, name) == 0)
            return &events[i];
    return NULL;
}

static bool wants(const char *name)
{
    return find_event(name) != NULL;
}

/* Of the first pair with that key. For values without blanks. */
static struct slice value_of(const char *pairs, const char *key)
{
    for (struct slice rest = slice_str(pairs); key && rest.size;) {
        struct slice value = slice_cut(&rest, ' ');

        if (slice_is(slice_cut(&value, '='), key))
            return value;
    }
    return SLICE_NONE;
}

static void take(void *a, const char *name, const char *pairs)
{
    const struct kept_event *event = find_event(name);

    assert(event);
    json_t *entry = activity_entry(a, "cluster", name, event->result);
    activity_set(entry, "subject", value_of(pairs, event->subject));
    if (event->of_project)
        activity_set(entry, "project_id", value_of(pairs, "project"));
    if (strcmp(name, "server.done") == 0 || strcmp(name, "server.failed") == 0)
        activity_set(entry, "step", value_of(pairs, "event"));
    activity_set(entry, "detail", slice_str(pairs));
    activity_add(a, entry);
}

static void note_health(struct activity *a, const json_t *news)
{
    const json_t *problems = json_object_get(news, "problems"), *cleared = json_object_get(news, "cleared");
    const json_t *recovered = json_object_get(news, "recovered");

    for (size_t i = 0; i < json_array_size(problems) && i < FINDINGS_MAX; i++) {
        const json_t *problem = json_array_get(problems, i);
        bool error = strcmp(json_text_of(problem, "status"), "ERROR") == 0;
        json_t *entry =
            activity_entry(a, "health", json_text_of(problem, "name"), error ? "error" : "warning");

        activity_set(entry, "detail", json_slice(json_object_get(problem, "cause")));
        activity_add(a, entry);
    }
    for (size_t i = 0; i < json_array_size(cleared); i++)
        activity_add(a,
                     activity_entry(a, "health", json_string_value(json_array_get(cleared, i)), "cleared"));
    for (size_t i = 0; i < json_array_size(recovered) && i < FINDINGS_MAX; i++) {
        const json_t *one = json_array_get(recovered, i);
        json_t *entry = activity_entry(a, "health", json_text_of(one, "name"), "cleared");

        activity_set(entry, "detail", json_slice(json_object_get(one, "subject")));
        activity_add(a, entry);
    }
}

/* Every proxy watches, so that the next one goes on where the first has failed. */
static int watch_health(void *arg)
{
    struct cloud *cloud = arg;
    struct activity *a = cloud->services->activity;
    json_t *report = cloud->ready ? health_report(cloud) : NULL, *news = NULL;

    if (!report)
        return 0;
    alert_watch_note(&a->health, report, env_now(cloud->env) / NS_PER_S, HEALTH_DELAY_S);
    json_t *next =
        alert_news(&a->health, a->problems, env_wall(cloud->env) / NS_PER_S, HEALTH_DELAY_S, &news);
    json_decref(a->problems);
    a->problems = next;
    if (cluster_first_proxy(cloud) == cloud->plan->node_id)
        note_health(a, news);
    json_decref(news);
    json_decref(report);
    return 0;
}

int activity_events_start(struct activity *a)
{
    a->tap = (struct log_tap){.wants = wants, .take = take, .ctx = a};
    log_set_tap(&a->tap);
    if (!a->cloud->plan->proxy)
        return 0;
    return cloud_every(a->cloud, "activity.health", watch_health, HEALTH_MS, 0);
}
