/* admin/health/health.c - see health.h. */
#include "admin/health/health.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/progress.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/ring_report.h"
#include "cluster/rooms.h"
#include "cluster/cluster_survey.h"
#include "cluster/drives/class_calls.h"
#include "cluster/drives/drives.h"
#include "cluster/drives/healing.h"
#include "admin/backup/control/control_backups.h"
#include "admin/health/control_probe.h"
#include "admin/health/health_checks.h"
#include "admin/health/health_requests.h"
#include "admin/health/host_calls.h"
#include "admin/projects/orphans.h"
#include "compute/backup/recovery.h"
#include "compute/network/machines.h"
#include "compute/recycle/recycle_bin.h"
#include "proxy/block/api/backups.h"
#include "admin/health/probes.h"
#include "admin/backup/protect/protection.h"
#include "admin/backup/control/reconcile.h"
#include "admin/health/policy_keys.h"
#include "admin/services.h"
#include "admin/health/space.h"
#include "cluster/drives/rebuild.h"
#include "control/recheck.h"
#include "control/store.h"
#include "proto/cluster.pb-c.h"
#include "proxy/replication/replicator.h"
#include "storage/device/mutant.h"

#define BACKUP_KEY SLICE(BACKUP_TIME_KEY)

/* With the time-outs of its calls, this keeps the verdict less than 30 s old. */
enum { GATHER_EVERY_MS = 5000, QUEUES_TIMEOUT_MS = 1000 };
enum { MEMBER_SILENT_MS = 10000 /* Longer than an etcd member takes to restart. */ };

struct health {
    struct health_facts facts;
    struct space *space;
    struct control_history control;
    int64_t member_silent_since[CLOUD_NODES_MAX]; /* By place in the plan; 0: it answers. */
    struct periodic job;
    struct recheck backups; /* Of the next three, each of which goes through all backups. */
    json_t *schedules, *protection, *volume_backups;
};

WAITS static int read_backup_time(struct cloud *cloud, int64_t *ret_s)
{
    struct control_entry entry;
    struct arena arena;
    uint64_t seconds = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(cloud->control, BACKUP_KEY, &arena, &entry);
    if (rc == 0)
        slice_u64(entry.value, &seconds);
    arena_done(&arena);
    if (rc != 0 && rc != -ENOENT)
        return rc;
    *ret_s = (int64_t)seconds;
    return 0;
}

/* False: the node is ready, but its member of the managed etcd does not answer. */
WAITS static bool ask_member(struct cloud *cloud, uint32_t place, struct health_facts *facts)
{
    const Rs__ClusterNode *node = cloud->plan->nodes[place].record;
    bool own = cloud->plan->nodes[place].id == cloud->plan->node_id;
    struct control_etcd_space space;
    char url[CONTROL_ETCD_URL_MAX];

    if (!node || node->left || !(node->roles & NODE_CONTROL) || !(own || cloud->detector->view[place].up))
        return true;
    cluster_etcd_url(node->address, ETCD_CLIENT_PORT, url);
    if (control_etcd_space(cloud->control, url, &space) != 0)
        return !(own ? cloud->ready : cloud->detector->view[place].ready);
    if (space.file_bytes > facts->etcd_bytes)
        facts->etcd_bytes = space.file_bytes;
    return true;
}

/* Also one that has not been silent for long enough to be reported. */
static bool has_silent_member(const struct cloud *cloud)
{
    for (uint32_t i = 0; i < cloud->plan->node_count; i++)
        if (cloud->services->health->member_silent_since[i])
            return true;
    return false;
}

WAITS static void ask_members(struct cloud *cloud, struct health_facts *facts)
{
    for (uint32_t i = 0; cloud->plan->etcd_own && cloud->plan->control && i < cloud->plan->node_count; i++) {
        int64_t *since = &cloud->services->health->member_silent_since[i], asked = env_now(cloud->env);

        if (ask_member(cloud, i, facts))
            *since = 0;
        else if (*since == 0)
            *since = asked;
        else if (env_now(cloud->env) - *since >= MEMBER_SILENT_MS * NS_PER_MS)
            facts->etcd_silent = cloud->plan->nodes[i].id;
    }
}

static void release_facts(struct health_facts *f)
{
    json_t *answers[] = {f->control_backups, f->restore,    f->repair,      f->rebuild,
                         f->classes,         f->space,      f->schedules,   f->volume_backups,
                         f->protection,      f->uncompared, f->hosts,       f->unreachable,
                         f->addresses,       f->orphans,    f->policy_keys, f->shares};

    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++)
        json_decref(answers[i]);
    told_faults_free(f->told);
    free(f->webhooks);
    free(f->replication);
    *f = (struct health_facts){0};
}

struct gathering {
    struct cloud *cloud;
    struct health_facts *facts;
};

static void forget_backup_troubles(struct health *health)
{
    json_decref(health->schedules);
    json_decref(health->protection);
    json_decref(health->volume_backups);
    health->schedules = health->protection = health->volume_backups = NULL;
}

static void gather_backup_troubles(struct cloud *cloud, struct health_facts *facts)
{
    struct health *health = cloud->services->health;
    bool is_ready_proxy = cloud->ready && cloud->services->protection;

    if (!is_ready_proxy)
        health->backups = (struct recheck){0};
    if (!is_ready_proxy || recheck_is_due(&health->backups, cloud->env, protection_generation(cloud))) {
        forget_backup_troubles(health);
        health->schedules = recovery_troubles(cloud->services->recovery);
        health->protection = protection_troubles(cloud);
        health->volume_backups = cinder_backup_troubles(cloud->services->cinder);
        protection_add_backup_troubles(cloud, health->volume_backups);
        protection_add_erasures(cloud, health->volume_backups);
    }
    facts->schedules = json_incref(health->schedules);
    facts->protection = json_incref(health->protection);
    facts->volume_backups = json_incref(health->volume_backups);
}

WAITS static int gather_stored(void *arg)
{
    struct cloud *cloud = ((struct gathering *)arg)->cloud;
    struct health_facts *facts = ((struct gathering *)arg)->facts;
    struct error err;

    ask_members(cloud, facts);
    if (rooms_exist(&cloud->rooms->known)) /* Their space is compared. */
        cloud_ask_own_drives(cloud);
    facts->control_backups = control_backups_status(cloud);
    facts->restore = restore_status(cloud);
    facts->bin_evictions = recycle_bin_count_evictions(cloud->services->recycle_bin);
    gather_backup_troubles(cloud, facts);
    facts->uncompared = replication_overdue(cloud->services->s3 ? cloud->services->s3->replicator : NULL);
    facts->orphans = orphans_found(cloud);
    facts->policy_keys = policy_keys_found(cloud);
    healing_status(cloud, NULL, &facts->repair, &err);
    if (rebuild_status(cloud, NULL, &facts->rebuild, &err) == 0)
        class_call_status(cloud, NULL, &facts->classes, &err);
    return 0;
}

WAITS static void gather_webhooks(void *arg)
{
    struct cloud *cloud = ((struct gathering *)arg)->cloud;
    struct health_facts *facts = ((struct gathering *)arg)->facts;

    facts->webhooks = calloc(EVENT_QUEUES_MAX, sizeof *facts->webhooks);
    if (facts->webhooks)
        (void)event_queues_report(cloud->services->events,
                                  env_now(cloud->env) + QUEUES_TIMEOUT_MS * NS_PER_MS, facts->webhooks,
                                  &facts->webhook_count);
}

WAITS static void gather_replication(void *arg)
{
    struct cloud *cloud = ((struct gathering *)arg)->cloud;
    struct health_facts *facts = ((struct gathering *)arg)->facts;

    facts->replication = calloc(EVENT_QUEUES_MAX, sizeof *facts->replication);
    if (facts->replication)
        (void)event_queues_report_replication(cloud->services->events,
                                              env_now(cloud->env) + QUEUES_TIMEOUT_MS * NS_PER_MS,
                                              facts->replication, &facts->replication_count);
}

int health_ask_control(struct cloud *cloud, uint64_t *ret_revision)
{
    struct health *health = cloud->services->health;
    int rc = control_probe(cloud, health->control, ret_revision);

    if (rc == 0)
        health->control.answered_at = env_now(cloud->env);
    /* Only a gathering ends the outage in the verdict, because the other facts are unknown until then. */
    if (rc == -E_UNAVAILABLE)
        health->facts.control_code = rc;
    return rc;
}

/* The background job does not probe: its patient read finds a store that has come back slow. */
WAITS static void gather(struct cloud *cloud, bool is_awaited)
{
    struct health_facts facts = {0};
    struct gathering gathering = {cloud, &facts};
    struct task_group queues;
    struct error err;

    assert(cloud_on_control_loop(cloud));
    /* Without a quorum of rows each report takes all its time, so they run beside the rest. */
    task_group_init(&queues, cloud->env->sched);
    if (cloud->services->events && cloud->ready) {
        (void)task_spawn(cloud->env->sched, &queues, "health.webhooks", gather_webhooks, &gathering);
        (void)task_spawn(cloud->env->sched, &queues, "health.replication", gather_replication, &gathering);
    }
    data_directory_measure(cloud);
    if (is_awaited)
        facts.control_code = health_ask_control(cloud, NULL);
    if (facts.control_code == 0) {
        if (cloud->operable)
            cluster_survey_refresh(cloud);
        struct control_history *history = &cloud->services->health->control;
        int64_t began = env_now(cloud->env);

        facts.control_code = read_backup_time(cloud, &facts.backup_s);
        if (facts.control_code == 0)
            history->answered_at = env_now(cloud->env);
        if (facts.control_code == -E_UNAVAILABLE)
            history->silent_at = began;
    }
    facts.backup_known = facts.control_code == 0;
    cloud->rooms->members_answer = facts.control_code == 0 && !has_silent_member(cloud);
    /* These need the control store too, and would each wait for it. What fails stays unknown. */
    if (facts.control_code == 0 && cloud->operable)
        control_poll(cloud->control, gather_stored, &gathering);
    if (cloud->operable && cloud->plan->proxy) /* Only a proxy may ask. */
        (void)disk_maintenance_totals(cloud, &facts.disks, &err);
    if (cloud->operable)
        facts.told = health_requests_gather(cloud);
    if (cloud->ready && !cloud->stopping && cloud_heard_all(cloud))
        space_sample(cloud->services->health->space, cloud);
    (void)task_group_wait(&queues, TASK_FOREVER);
    task_group_close(&queues);
    if (facts.control_code == -ECANCELED) {
        release_facts(&facts);
        return;
    }
    facts.space = cloud->operable ? health_space(cloud) : NULL;
    /* Both lists are of one moment, or a server whose host is just being given up would be in neither. */
    if (facts.control_code == 0 && host_call_status(cloud, NULL, &facts.hosts, &err) == 0)
        facts.unreachable = health_reach_gather(cloud, facts.told);
    if (facts.hosts && cloud->services->manila)
        facts.shares = manila_troubles(cloud->services->manila);
    if (cloud->ready && cloud->plan->proxy && cloud->services->neutron)
        facts.addresses = neutron_address_conflicts(cloud->services->neutron);
    release_facts(&cloud->services->health->facts);
    cloud->services->health->facts = facts;
}

WAITS static int gather_in_background(void *cloud)
{
    gather(cloud, false);
    return 0;
}

int health_start(struct cloud *cloud)
{
    struct health *health = cloud_alloc(cloud, sizeof *health);

    if (!health)
        return -ENOMEM;
    health->space = space_new(cloud);
    if (!health->space)
        return -ENOMEM;
    cloud->services->health = health;
    progress_forget_failed(cloud->env);
    int rc = cloud_job(cloud, &health->job, "health", gather_in_background, cloud, GATHER_EVERY_MS, 0);
    return rc ? rc : probes_start(cloud);
}

void health_stop(struct cloud *cloud)
{
    struct health *health = cloud->services->health;

    if (!health)
        return;
    probes_stop(cloud);
    periodic_stop(&health->job);
    release_facts(&health->facts);
    forget_backup_troubles(health);
}

int health_report(struct cloud *cloud, struct health_report *ret_report)
{
    *ret_report = (struct health_report){0};
    health_judge(cloud, &cloud->services->health->facts, ret_report);
    if (mutant(MUTANT_HEALTH_MILD) && ret_report->level == HEALTH_ERROR)
        ret_report->level = HEALTH_WARN;
    if (!ret_report->findings.failed && !ret_report->near.failed)
        return 0;
    health_report_done(ret_report);
    return -ENOMEM;
}

json_t *health_describe(struct cloud *cloud)
{
    struct health_report report;
    json_t *json = health_report(cloud, &report) == 0 ? health_report_encode(&report) : NULL;

    health_report_done(&report);
    return json;
}

json_t *health_space(struct cloud *cloud)
{
    return space_report(cloud->services->health->space, cloud);
}

/* 'gauges': the names and help of the count, the limit and the age; a NULL name is left out. */
static void queue_metrics(const struct event_report *reports, uint32_t count, const char *const gauges[3][2],
                          struct text *text)
{
    char line[512];

    for (size_t k = 0; count && k < 3; k++) {
        const char *name = gauges[k][0];
        if (!name)
            continue;
        snprintf(line, sizeof line, "# HELP %s %s\n# TYPE %s gauge\n", name, gauges[k][1], name);
        text_add(text, slice_str(line));
        for (const struct event_report *r = reports; r < reports + count; r++) {
            const uint64_t values[] = {r->count, r->limit, r->oldest_s};
            snprintf(line, sizeof line, "%s{target=\"%.*s\"} %llu\n", name, EVENT_TARGET_NAME_MAX, r->target,
                     (unsigned long long)values[k]);
            text_add(text, slice_str(line));
        }
    }
}

static void backlog_metrics(const struct health_facts *facts, struct text *text)
{
    static const char *const webhooks[][2] = {
        {"ringstack_webhook_backlog", "Bucket notification events that wait for a target."},
        {"ringstack_webhook_backlog_limit",
         "The backlog at which writes that would notify a target are refused."},
        {"ringstack_webhook_oldest_seconds", "Age of the oldest event that waits for a retry."}};
    static const char *const replication[][2] = {
        {"ringstack_replication_backlog", "Changes of objects that wait for a target."},
        {NULL, NULL},
        {"ringstack_replication_oldest_seconds", "Age of the oldest change that a target lacks."}};

    queue_metrics(facts->webhooks, facts->webhook_count, webhooks, text);
    queue_metrics(facts->replication, facts->replication_count, replication, text);
}

void health_metrics(struct cloud *cloud, struct text *text)
{
    struct health_report report = {.levels_only = true};

    health_judge(cloud, &cloud->services->health->facts, &report);
    text_lit(text,
             "# HELP ringstack_health_status The verdict of 'ringstack health': 0 OK, 1 WARN, 2 ERROR.\n"
             "# TYPE ringstack_health_status gauge\n"
             "ringstack_health_status ");
    text_number(text, report.level);
    text_lit(text, "\n# HELP ringstack_health_check The result of one health check: 0 OK, 1 WARN, 2 ERROR.\n"
                   "# TYPE ringstack_health_check gauge\n");
    for (int check = 0; check < HEALTH_CHECK_COUNT; check++) {
        text_lit(text, "ringstack_health_check{check=\"");
        text_add(text, slice_str(health_check_names[check]));
        text_lit(text, "\"} ");
        text_number(text, report.by_check[check]);
        text_lit(text, "\n");
    }
    control_backups_metrics(cloud, cloud->services->health->facts.control_backups, text);
    space_metrics(cloud->services->health->facts.space, text);
    backlog_metrics(&cloud->services->health->facts, text);
}

int health_verdict(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    (void)request;
    *ret_answer = health_describe(cloud);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

int health_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    cloud->services->health->backups = (struct recheck){0};
    gather(cloud, true);
    return health_verdict(cloud, request, ret_answer, err);
}

int health_note_backup(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int64_t now_s = env_wall(cloud->env) / NS_PER_S;
    char text[24];

    (void)request;
    (void)ret_answer;
    snprintf(text, sizeof text, "%lld", (long long)now_s);
    int rc = control_put(cloud->control, BACKUP_KEY, slice_str(text), NULL);
    if (rc != 0)
        return error_set(err, rc, "the control store: %s", error_text(rc));
    cloud->services->health->facts.backup_s = now_s;
    return 0;
}
