/* admin/health/health_checks.c - see health_checks.h. */
#include "admin/health/health_checks.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "admin/health/health_judging.h"
#include "admin/health/space.h"
#include "admin/health/told_faults.h"
#include "admin/services.h"
#include "base/json.h"
#include "base/log.h"
#include "cluster/members/cluster_etcd.h"
#include "identity/policy.h"
#include "proto/cluster.pb-c.h"
#include "proxy/block/api/backups.h"

enum {
    ETCD_WARN_PERCENT = 80,
    ETCD_ERROR_PERCENT = 95,
    BACKUP_OVERDUE_DAYS = 7,
    WEBHOOK_BEHIND_S = 60,
    REPLICATION_BEHIND_S = 60,
    NEAR_PERCENT = 3, /* So far below its threshold, a share has recovered. */
    FIRST_BACKUP_GRACE_S = DAY_S,
};

PRINTF_LIKE(3, 0)
static void add_finding(struct health_report *report, struct health_finding finding, const char *format,
                        va_list args)
{
    char cause[FINDING_TEXT_MAX];

    assert(finding.level != HEALTH_OK && finding.subject.kind != KIND_NONE);
    if (finding.level > report->by_check[finding.check])
        report->by_check[finding.check] = finding.level;
    if (finding.level > report->level)
        report->level = finding.level;
    if (report->levels_only)
        return;
    vsnprintf(cause, sizeof cause, format, args);
    finding.cause = cause;
    finding_list_insert(&report->findings, &finding);
}

void found(const struct judging *j, enum health_check check, enum health_level level,
           struct health_subject subject, const char *fix, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_finding(j->report, (struct health_finding){check, level, subject, .fix = fix}, format, args);
    va_end(args);
}

void found_routine(const struct judging *j, enum health_check check, uint32_t grace_s,
                   struct health_subject subject, const char *fix, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_finding(j->report, (struct health_finding){check, HEALTH_WARN, subject, fix, .grace_s = grace_s},
                format, args);
    va_end(args);
}

void found_near(const struct judging *j, enum health_check check, struct health_subject subject)
{
    if (!j->report->levels_only)
        finding_list_append(&j->report->near, &(struct health_finding){check, .subject = subject});
}

/* --- The control store --- */

/* The earliest time at which the cluster is known to have existed. */
static int64_t existed_s(const struct judging *j)
{
    int64_t ms = INT64_MAX;

    for (uint32_t i = 0; i < j->plan->node_count; i++) {
        const Rs__ClusterNode *record = j->plan->nodes[i].record;
        if (record && record->joined_ms && (int64_t)record->joined_ms < ms)
            ms = (int64_t)record->joined_ms;
    }
    /* The start was stamped by the machine's own clock. */
    return (ms == INT64_MAX ? j->cloud->detector->started_ms : ms) / 1000;
}

/* Lower modules report troubles as JSON, since they do not know health's types. */
static struct health_subject subject_of_trouble(const json_t *trouble)
{
    enum subject_kind kind = subject_kind_parse(json_text_of(trouble, "subject_kind"));

    return kind == KIND_NONE ? SUBJECT_CLUSTER
                             : subject_named(kind, "%s", json_text_of(trouble, "subject_id"));
}

static void check_control_store(const struct judging *j)
{
    const struct health_facts *facts = j->facts;
    unsigned percent = (unsigned)(facts->etcd_bytes * 100 / cluster_etcd_quota_bytes());
    int64_t days = (j->now_s - (facts->backup_s ? facts->backup_s : existed_s(j))) / DAY_S;
    bool full = health_check_data_directories(j);

    if (facts->control_code)
        found(j, CHECK_CONTROL_STORE_DOWN, HEALTH_ERROR, SUBJECT_CLUSTER,
              full ? "free space in the data directories of the control nodes"
                   : "bring back a majority of the control nodes; only if their data is lost, run 'ringstack "
                     "cluster restore FILE'",
              "the control store does not answer (%s), so users, volumes, servers and rings cannot change",
              error_text(facts->control_code));
    if (facts->etcd_silent)
        found(j, CHECK_ETCD_MEMBER_DOWN, HEALTH_WARN, subject_node(facts->etcd_silent),
              "stop no other control node; read etcd/log in that node's data directory, and restart it",
              "node %u is up, but its etcd member does not answer", facts->etcd_silent);
    if (percent >= ETCD_WARN_PERCENT)
        found(j, CHECK_ETCD_QUOTA, percent >= ETCD_ERROR_PERCENT ? HEALTH_ERROR : HEALTH_WARN,
              SUBJECT_CLUSTER,
              "delete unused servers, volumes, snapshots and ports, and empty the recycle bin",
              "etcd's database uses %u%% of its quota", percent);
    else if (percent >= ETCD_WARN_PERCENT - NEAR_PERCENT)
        found_near(j, CHECK_ETCD_QUOTA, SUBJECT_CLUSTER);
    if (facts->backup_known && days >= BACKUP_OVERDUE_DAYS)
        found(j, CHECK_BACKUP_OVERDUE, HEALTH_WARN, SUBJECT_CLUSTER, "ringstack cluster backup FILE",
              "the control store has not been backed up to a file or a target for %lld days",
              (long long)days);
}

static void check_control_backups(const struct judging *j)
{
    const json_t *status = j->facts->control_backups, *destinations = json_object_get(status, "destinations");

    if (status && !json_text_of(status, "recovery_key")[0])
        found(j, CHECK_RECOVERY_KEY_MISSING, HEALTH_WARN, SUBJECT_CLUSTER,
              "ringstack cluster recovery-key create",
              "the cluster has no recovery key, so the control store is not backed up automatically");
    for (size_t i = 0; i < json_array_size(destinations); i++) {
        const json_t *d = json_array_get(destinations, i);

        if (json_text_of(d, "error")[0])
            found(j, CHECK_CONTROL_BACKUP_FAILING, HEALTH_WARN,
                  subject_named(KIND_DESTINATION, "%s", json_text_of(d, "name")),
                  "remove the cause; 'ringstack cluster backups --now' tries again",
                  "the control store cannot be backed up to %s: %s", json_text_of(d, "name"),
                  json_text_of(d, "error"));
    }
}

static void check_alerts(const struct judging *j)
{
    const char *channel;
    json_t *error;

    json_object_foreach(j->cloud->services->alert_errors, channel, error) {
        struct slice name = slice_str(channel);
        uint64_t number;
        bool basic = slice_is_one_of(name, (const char *const[]){"mail", "webhook", "heartbeat", NULL});
        bool numbered =
            slice_starts(name, SLICE("webhook-")) && slice_u64(slice_from(name, strlen("webhook-")), &number);

        found(j, CHECK_ALERTS_FAILING, HEALTH_WARN, subject_named(KIND_DESTINATION, "%s", channel),
              !basic && !numbered
                  ? "correct the destination with 'ringstack alerts add', or its mail server with 'ringstack "
                    "alerts set', then run 'ringstack alerts test'"
                  : "correct the settings with 'ringstack alerts set', then run 'ringstack alerts test'",
              "the %s%s does not go out: %s", basic ? "" : "alert to ", channel, json_string_value(error));
    }
}

static void check_acme(const struct judging *j)
{
    const json_t *problem = j->cloud->services->acme_problem;

    if (problem)
        found(j, CHECK_ACME_FAILING,
              json_is_true(json_object_get(problem, "expired")) ? HEALTH_ERROR : HEALTH_WARN,
              subject_named(KIND_CERTIFICATE, "acme"), "remove the cause, then run 'ringstack acme renew'",
              "%s", json_text_of(problem, "cause"));
}

static void check_restore(const struct judging *j)
{
    const json_t *status = j->facts->restore, *behind = json_object_get(status, "behind");
    const char *obstacle = json_text_of(status, "obstacle");

    if (json_is_true(json_object_get(status, "pending")))
        found(j, CHECK_RESTORE_REPORT, HEALTH_WARN, SUBJECT_CLUSTER,
              "start all nodes; 'ringstack cluster restore-report' shows the progress",
              "the restored records are still being compared with the drives%s%s", obstacle[0] ? ": " : "",
              obstacle);
    else if (json_is_true(json_object_get(status, "findings")))
        found(j, CHECK_RESTORE_REPORT, HEALTH_WARN, SUBJECT_CLUSTER,
              "read 'ringstack cluster restore-report', then run it with --dismiss",
              "the restored backup was out of date: users, keys, volumes or servers differ");
    for (size_t i = 0; i < json_array_size(behind); i++)
        found(j, CHECK_RINGS_BEHIND, HEALTH_ERROR,
              subject_node((uint32_t)json_number_of(json_array_get(behind, i), "node")),
              "copy that file into a directory on a control node, and repeat 'ringstack cluster restore' "
              "with --drive DIR",
              "the control store has older rings or members than %s on node %lld",
              json_text_of(json_array_get(behind, i), "file"),
              json_number_of(json_array_get(behind, i), "node"));
}

/* One finding, since a file from another cloud has hundreds of such names. */
static void check_policy_file(const struct judging *j)
{
    const struct policy_set *set =
        j->cloud->services->identity ? identity_policy(j->cloud->services->identity) : NULL;
    uint32_t count = 0;

    while (set && policy_warning_at(set, count))
        count++;
    if (count)
        found(j, CHECK_POLICY_FILE, HEALTH_WARN, subject_named(KIND_FILE, "%s", j->plan->policy_file),
              "correct the file and reload; 'ringstack policy list --file FILE' prints every warning",
              "%s has %u warning%s, first: %s", j->plan->policy_file, count, count == 1 ? "" : "s",
              policy_warning_at(set, 0));
}

static void check_replication(const struct judging *j, const struct event_report *queue)
{
    const char *why = queue->served ? queue->failure : "no proxy works on them";

    if (*why || queue->oldest_s >= REPLICATION_BEHIND_S)
        found(j, CHECK_REPLICATION_BEHIND, HEALTH_WARN, subject_named(KIND_TARGET, "%s", queue->target),
              "check the target and the destination bucket, or remove the bucket's replication rule",
              "target %s lacks %llu change%s, the oldest for %llu s%s%s", queue->target,
              (unsigned long long)queue->count, queue->count == 1 ? "" : "s",
              (unsigned long long)queue->oldest_s, *why ? ": " : "", why);
}

static void check_webhook(const struct judging *j, const struct event_report *webhook)
{
    const char *fix = webhook->served ? "bring its receiver back, or raise its 'backlog' setting"
                                      : "add its [webhook] section to the proxies and reload them";
    const char *why = webhook->served ? webhook->failure : "no running proxy has it configured";

    if (webhook->count >= webhook->limit)
        found(j, CHECK_WEBHOOK_FULL, HEALTH_ERROR, subject_named(KIND_WEBHOOK, "%s", webhook->target), fix,
              "webhook %s has a full backlog of %llu events, so writes that would notify it are refused%s%s",
              webhook->target, (unsigned long long)webhook->count, *why ? ": " : "", why);
    else if (*why || webhook->oldest_s >= WEBHOOK_BEHIND_S)
        found(j, CHECK_WEBHOOK_BEHIND, HEALTH_WARN, subject_named(KIND_WEBHOOK, "%s", webhook->target), fix,
              "webhook %s has %llu of at most %llu events waiting%s%s", webhook->target,
              (unsigned long long)webhook->count, (unsigned long long)webhook->limit, *why ? ": " : "", why);
}

static void check_orphans(const struct judging *j)
{
    const char *project;
    json_t *owned;

    json_object_foreach(j->facts->orphans, project, owned) {
        char kinds[CAUSE_MAX / 2] = "", id[IDENTITY_ID_MAX];
        size_t size = 0;

        for (size_t i = 0; i < json_array_size(owned) && size < sizeof kinds; i++) {
            const json_t *kind = json_array_get(owned, i);
            size += (size_t)snprintf(kinds + size, sizeof kinds - size, "%s%s: %lld", i ? ", " : "",
                                     json_string_value(json_object_get(kind, "kind")),
                                     (long long)json_integer_value(json_object_get(kind, "count")));
        }
        log_escape(id, sizeof id, project, strlen(project));
        found(j, CHECK_ORPHANED_RESOURCES, HEALTH_WARN, subject_named(KIND_PROJECT, "%s", project),
              "see 'ringstack project show ID', then run 'ringstack project remove ID --yes'",
              "project %s does not exist, but has resources (%s)", id, kinds);
    }
}

static void check_filling(const struct judging *j)
{
    char cause[CAUSE_MAX];
    /* Policies share drives, and the one that fills first changes, so the subject is the cluster. */
    bool filling = space_filling(j->facts->space, SPACE_WARN_DAYS, cause, sizeof cause) != NULL;

    if (j->report->by_check[CHECK_DRIVE_FULL] == HEALTH_OK && filling)
        found(j, CHECK_DRIVES_FILLING, HEALTH_WARN, SUBJECT_CLUSTER,
              "delete data, or add a drive with 'ringstack cluster add-drive PATH'", "%s", cause);
    else if (space_filling(j->facts->space, 2 * SPACE_WARN_DAYS, cause, sizeof cause))
        found_near(j, CHECK_DRIVES_FILLING, SUBJECT_CLUSTER);
    const struct outage_room *outage = &j->facts->disks.outage;
    if (j->report->by_check[CHECK_DRIVE_FULL] == HEALTH_OK && outage->fill_percent > OUTAGE_FILL_PERCENT_MAX)
        found(j, CHECK_OUTAGE_CAPACITY, HEALTH_WARN, SUBJECT_CLUSTER,
              "add a machine, add drives with 'ringstack cluster add-drive PATH', or delete data",
              "writes can fail while the machine of node %u is away: overwriting the volumes "
              "would then need %u%% of the drives in the machine of node %u",
              outage->away_node, outage->fill_percent, outage->fullest_node);
    else if (outage->fill_percent > OUTAGE_FILL_PERCENT_MAX - NEAR_PERCENT)
        found_near(j, CHECK_OUTAGE_CAPACITY, SUBJECT_CLUSTER);
}

static void check_bin(const struct judging *j)
{
    if (j->facts->bin_evictions)
        found(
            j, CHECK_BIN_EVICTED, HEALTH_WARN, SUBJECT_CLUSTER,
            "add drives or delete data; the warning ends after a day, or when 'ringstack bin empty ID --yes' "
            "has removed the evicted entries of 'ringstack bin list --all-projects'",
            "the recycle bin has erased %u of its entries early within a day, because the drives were nearly "
            "full",
            j->facts->bin_evictions);
}

static void check_volume_backups(const struct judging *j)
{
    _Static_assert(CHECK_BACKUP_DAMAGED + BACKUP_BEHIND == CHECK_BACKUPS_BEHIND, "both have one order");
    for (size_t i = 0; i < json_array_size(j->facts->volume_backups); i++) {
        const json_t *trouble = json_array_get(j->facts->volume_backups, i);

        found(j, CHECK_BACKUP_DAMAGED + (int)json_number_of(trouble, "kind"), HEALTH_WARN,
              subject_of_trouble(trouble), json_text_of(trouble, "fix"), "%s",
              json_text_of(trouble, "cause"));
    }
}

static void check_schedules(const struct judging *j)
{
    for (size_t i = 0; i < json_array_size(j->facts->schedules); i++) {
        const json_t *trouble = json_array_get(j->facts->schedules, i);
        bool late = json_is_true(json_object_get(trouble, "late"));

        found(j, late ? CHECK_SCHEDULE_LATE : CHECK_SCHEDULE_FAILED, HEALTH_WARN, subject_of_trouble(trouble),
              late ? "find the run that has not finished in 'ringstack backup list --all-projects', and "
                     "remove what holds it up, such as a target that does not answer"
                   : "remove the cause, then 'ringstack schedule run ID'; or delete the schedule",
              "%s", json_string_value(json_object_get(trouble, "cause")));
    }
}

static void check_protection(const struct judging *j)
{
    for (size_t i = 0; i < json_array_size(j->facts->protection); i++) {
        const json_t *trouble = json_array_get(j->facts->protection, i);
        bool first = json_is_true(json_object_get(trouble, "awaits_first_backup"));

        found_routine(j, CHECK_UNPROTECTED, first ? FIRST_BACKUP_GRACE_S : 0, subject_of_trouble(trouble),
                      json_text_of(trouble, "fix"), "%s", json_text_of(trouble, "cause"));
    }
}

static void check_uncompared(const struct judging *j)
{
    for (size_t i = 0; i < json_array_size(j->facts->uncompared); i++) {
        const json_t *trouble = json_array_get(j->facts->uncompared, i);

        found(j, CHECK_REPLICAS_UNCOMPARED, HEALTH_WARN, subject_of_trouble(trouble),
              "remove the cause, or look for replication.not_compared in the log; then run 'ringstack "
              "replication resync'",
              "%s", json_text_of(trouble, "cause"));
    }
}

static void check_policy_keys(const struct judging *j)
{
    for (size_t i = 0; i < json_array_size(j->facts->policy_keys); i++) {
        const json_t *trouble = json_array_get(j->facts->policy_keys, i);

        found(j, CHECK_POLICY_KEYS, HEALTH_WARN, subject_of_trouble(trouble),
              "have the project correct the policy, since a Deny on that key does not bind", "%s",
              json_text_of(trouble, "cause"));
    }
}

void health_judge(struct cloud *cloud, const struct health_facts *facts, struct health_report *report)
{
    const struct cloud_plan *plan = cloud->plan;
    struct judging j = {cloud, plan, facts, report, env_wall(cloud->env) / NS_PER_S};

    check_control_store(&j);
    health_check_paths(&j);
    if (!cloud->operable) {
        found(&j, CHECK_STARTING, HEALTH_ERROR, subject_node(plan->node_id),
              "'journalctl -u ringstack' shows what it is waiting for",
              "node %u has not finished starting: it needs the control store and the first rings",
              plan->node_id);
        return;
    }
    health_check_policies(&j);
    check_control_backups(&j);
    check_restore(&j);
    check_alerts(&j);
    check_acme(&j);
    health_check_upkeep(&j);
    health_check_machines(&j);
    health_check_zones(&j);
    health_check_disks(&j);
    health_check_actions(&j);
    health_check_scrub(&j);
    check_filling(&j);
    health_check_gc(&j);
    check_bin(&j);
    check_schedules(&j);
    check_protection(&j);
    check_volume_backups(&j);
    health_check_servers(&j);
    health_check_reach(&j);
    health_check_addresses(&j);
    check_policy_file(&j);
    health_check_logins(&j);
    check_policy_keys(&j);
    check_orphans(&j);
    for (uint32_t i = 0; i < facts->webhook_count; i++)
        check_webhook(&j, &facts->webhooks[i]);
    for (uint32_t i = 0; i < facts->replication_count; i++)
        check_replication(&j, &facts->replication[i]);
    check_uncompared(&j);
}
