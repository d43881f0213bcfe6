/* Goal: each health check fires on its cause, with the status that the manual gives, and is quiet without it.
 * Method: one cause at a time in a model of a healthy cluster, on both sides of each threshold. */
#include "base/attention.h"
#include "tests/lib/test.h"

#include <stdio.h>

#include "base/record.h"
#include "admin/policies/growth.h"
#include "admin/health/health_checks.h"
#include "admin/health/told_faults.h"
#include "cluster/cluster_clock.h"
#include "cluster/cluster_survey.h"
#include "cluster/members/cluster_etcd.h"
#include "proto/identity.pb-c.h"
#include "proto/survey.pb-c.h"
#include "proxy/block/api/backups.h"
#include "ring/builder.h"
#include "tests/admin/health/checks_fixture.h"

#define HOUR_S INT64_C(3600)
#define DAY_S (24 * HOUR_S)

static int64_t now_s(struct cloud_model *m)
{
    return env_wall(m->cloud.env) / NS_PER_S;
}

/* --- The control store. --- */

static void starting__hides_all_but_the_control_store(struct cloud_model *m)
{
    quiet(m);
    m->cloud.operable = false;
    model_set_node_up(m, 2, false);
    expect(m, "starting ERROR", "node 1 has not finished starting");
    judge(m, FACTS(.control_code = -ETIMEDOUT), "starting ERROR, control_store_down ERROR", "majority");
}

static void control_store_down(struct cloud_model *m)
{
    judge(m, FACTS(.control_code = -E_UNAVAILABLE), "control_store_down ERROR", error_text(-E_UNAVAILABLE));
}

static void data_directory_full(struct cloud_model *m)
{
    struct node_view *other = &m->cloud.detector->view[1];

    other->data_total = UINT64_C(20) << 30;
    other->data_free = UINT64_C(1) << 30;
    quiet(m);
    other->data_free--;
    expect(m, "data_directory_full WARN", "node 2 has 1023 MiB free");
    other->data_free = 0;
    expect(m, "data_directory_full ERROR", "too little for the control store");
}

static void acme_failing(struct cloud_model *m)
{
    json_t *problem = m->cloud.services->acme_problem = model_json("{'cause': 'port 80 is closed'}");

    expect(m, "acme_failing WARN", "port 80 is closed");
    json_object_set_new(problem, "expired", json_true());
    expect(m, "acme_failing ERROR", "port 80 is closed");
    json_decref(problem);
    m->cloud.services->acme_problem = NULL;
}

static void alerts_failing(struct cloud_model *m)
{
    m->cloud.services->alert_errors = model_json("{'mail': 'login denied'}");
    expect(m, "alerts_failing WARN", "the mail does not go out: login denied");
    json_decref(m->cloud.services->alert_errors);
    m->cloud.services->alert_errors = model_json("{'oncall': 'status 400'}");
    expect(m, "alerts_failing WARN", "the alert to oncall does not go out: status 400");
    expect(m, "alerts_failing WARN", "ringstack alerts add");
    json_decref(m->cloud.services->alert_errors);
    m->cloud.services->alert_errors = NULL;
}

static void etcd_member_down(struct cloud_model *m)
{
    quiet_with(m, FACTS(.etcd_silent = 0));
    judge(m, FACTS(.etcd_silent = 3), "etcd_member_down WARN", "node 3");
}

static void public_address_down(struct cloud_model *m)
{
    snprintf(m->cloud.address->ip, IP_TEXT_MAX, "%s", "192.0.2.10");
    expect(m, "public_address_down ERROR", "192.0.2.10");
    m->cloud.address->vote =
        (struct public_vote){.holder = 2, .held_at = env_now(m->cloud.env), .held = "192.0.2.10"};
    quiet(m);
    m->cloud.address->vote.held_at -= PUBLIC_VOTE_MS * NS_PER_MS;
    expect(m, "public_address_down ERROR", "no proxy");
}

static void bin_evicted(struct cloud_model *m)
{
    judge(m, FACTS(.bin_evictions = 2), "bin_evicted WARN", "erased 2 of its entries");
}

static void schedule_failed_and_late(struct cloud_model *m)
{
    quiet_with(m, FACTS(.schedules = json_array()));
    judge(m, FACTS(.schedules = json_pack("[{s:b, s:s}]", "late", false, "cause", "over quota")),
          "schedule_failed WARN", "over quota");
    judge(m, FACTS(.schedules = json_pack("[{s:b, s:s}]", "late", true, "cause", "not begun")),
          "schedule_late WARN", "not begun");
}

static void unprotected(struct cloud_model *m)
{
    quiet_with(m, FACTS(.protection = json_array()));
    judge(m, FACTS(.protection = json_pack("[{s:s, s:s}]", "cause", "bucket 'photos'", "fix", "wait")),
          "unprotected WARN", "bucket 'photos'");
}

static void volume_backups_in_trouble(struct cloud_model *m)
{
    static const char *const findings[BACKUP_TROUBLES] = {
        [BACKUP_DAMAGED] = "backup_damaged WARN",     [BACKUP_UNVERIFIED] = "backup_unverified WARN",
        [BACKUP_UNLOCKED] = "backup_unlocked WARN",   [BACKUP_NOT_OWNED] = "target_not_owned WARN",
        [BACKUP_UNKNOWN] = "backups_unknown WARN",    [BACKUP_ERASED] = "backups_erased WARN",
        [BACKUP_BEHIND] = "backups_behind WARN",      [BACKUP_RESTORE_BLOCKED] = "restore_blocked WARN",
        [BACKUP_TARGET_UNSAFE] = "target_unsafe WARN"};

    quiet_with(m, FACTS(.volume_backups = json_array()));
    for (int kind = 0; kind < BACKUP_TROUBLES; kind++)
        judge(m, FACTS(.volume_backups = json_pack("[{s:i, s:s}]", "kind", kind, "cause", "of backup 7")),
              findings[kind], "of backup 7");
}

static void etcd_quota(struct cloud_model *m)
{
    uint64_t warn = cluster_etcd_quota_bytes() * 80 / 100, error = cluster_etcd_quota_bytes() * 95 / 100;

    quiet_with(m, FACTS(.etcd_bytes = warn - 1));
    judge(m, FACTS(.etcd_bytes = warn + 1), "etcd_quota WARN", "80%");
    judge(m, FACTS(.etcd_bytes = error - 1), "etcd_quota WARN", "94%");
    judge(m, FACTS(.etcd_bytes = error + 1), "etcd_quota ERROR", "95%");
}

static void backup_overdue(struct cloud_model *m)
{
    int64_t week_ago = now_s(m) - 7 * DAY_S;

    quiet_with(m, FACTS(.backup_known = true, .backup_s = week_ago + 1));
    judge(m, FACTS(.backup_known = true, .backup_s = week_ago), "backup_overdue WARN", "for 7 days");

    quiet_with(m, FACTS(.backup_known = true)); /* Without any backup, the cluster's age counts. */
    m->node[2].record.joined_ms = (uint64_t)week_ago * 1000;
    judge(m, FACTS(.backup_known = true), "backup_overdue WARN", "for 7 days");
    quiet_with(m, FACTS(.backup_known = false));
}

static json_t *backups(const char *key, const char *error)
{
    return json_pack("{s:s?, s:[{s:s, s:s?}]}", "recovery_key", key, "destinations", "name", "drives",
                     "error", error);
}

static void control_backups(struct cloud_model *m)
{
    quiet_with(m, FACTS(.control_backups = backups("0123", NULL)));
    judge(m, FACTS(.control_backups = backups(NULL, NULL)), "recovery_key_missing WARN",
          "recovery-key create");
    judge(m, FACTS(.control_backups = backups("0123", "full")), "control_backup_failing WARN",
          "drives: full");
}

static void restored(struct cloud_model *m)
{
    quiet_with(m, FACTS(.restore = json_pack("{s:b, s:b}", "pending", false, "findings", false)));
    judge(m, FACTS(.restore = json_pack("{s:b, s:s}", "pending", true, "obstacle", "drive 3")),
          "restore_report WARN", "drives: drive 3");
    judge(m, FACTS(.restore = json_pack("{s:b}", "findings", true)), "restore_report WARN", "--dismiss");
    judge(m, FACTS(.restore = json_pack("{s:[{s:i, s:s}]}", "behind", "node", 2, "file", "/copy")),
          "rings_behind ERROR", "/copy on node 2");
}

/* --- Requests. --- */

static struct told_faults *failure(uint32_t seconds, uint32_t requests)
{
    static struct told_failure one;
    static struct told_faults told = {.failures = &one};

    one = (struct told_failure){NULL, 2, seconds, requests, "swift", "no quorum"};
    return &told;
}

static void probe_failing(struct cloud_model *m)
{
    quiet_with(m, FACTS(.told = &(struct told_faults){.failures = NULL}));
    judge(m, FACTS(.told = failure(12, 0)), "probe_failing ERROR",
          "node 2 has failed for 12 s, at no quorum");
}

static void requests_failing__is_an_error_when_it_goes_on(struct cloud_model *m)
{
    judge(m, FACTS(.told = failure(1, 1)), "requests_failing WARN", "node 2 failed 1 request in");
    judge(m, FACTS(.told = failure(9, 500)), "requests_failing WARN", "500 requests");
    judge(m, FACTS(.told = failure(10, 10)), "requests_failing ERROR", "no quorum");
}

static const struct health_facts *with_webhook(struct event_report report)
{
    static struct event_report webhook;
    static struct health_facts facts = {.webhooks = &webhook, .webhook_count = 1};

    facts.webhooks[0] = report;
    snprintf(facts.webhooks[0].target, sizeof report.target, "hook");
    facts.webhooks[0].limit = 100;
    return &facts;
}

#define WEBHOOK(...) with_webhook((struct event_report){__VA_ARGS__})

static void webhook_behind_and_full(struct cloud_model *m)
{
    quiet_with(m, WEBHOOK(.served = true, .count = 99, .oldest_s = 59));
    judge(m, WEBHOOK(.served = true, .count = 1, .oldest_s = 60), "webhook_behind WARN", "hook has 1 of");
    judge(m, WEBHOOK(.served = true, .count = 1, .failure = "status 503"), "webhook_behind WARN",
          "status 503");
    judge(m, WEBHOOK(.count = 1), "webhook_behind WARN", "no running proxy has it configured");
    judge(m, WEBHOOK(.served = true, .count = 100, .oldest_s = 60), "webhook_full ERROR", "are refused");
}

static void policy_keys(struct cloud_model *m)
{
    quiet_with(m, FACTS(.policy_keys = model_json("[]")));
    judge(m, FACTS(.policy_keys = json_pack("[{s:s}]", "cause", "bucket a\033b: why")), "policy_keys WARN",
          "bucket a?b: why");
}

static void orphaned_resources(struct cloud_model *m)
{
    quiet_with(m, FACTS(.orphans = model_json("{}")));
    judge(m,
          FACTS(.orphans =
                    model_json("{'7': [{'kind': 'volume', 'count': 2}, {'kind': 'bucket', 'count': 1}]}")),
          "orphaned_resources WARN", "project 7 does not exist, but has resources (volume: 2, bucket: 1)");
}

#define CONFLICT(more) FACTS(.addresses = model_json("[{'address': '192.0.2.2', 'port': '7', " more "}]"))

static void address_conflict(struct cloud_model *m)
{
    quiet_with(m, FACTS(.addresses = model_json("[]")));
    judge(m, CONFLICT("'use': 'an address of node 2', 'project': '9'"), "address_conflict ERROR",
          "192.0.2.2 is an address of node 2, but port 7 of project 9 has it too");
    judge(m, CONFLICT("'balancer': '8'"), "address_conflict ERROR", "loadbalancer delete --cascade 8");
    judge(m, CONFLICT("'owner': 'network:router_interface', 'device': '8'"), "address_conflict ERROR",
          "router remove port 8 7");
}

#define REPLICATION(...)                                                                                     \
    FACTS(.replication_count = 1, .replication = &(struct event_report){.target = "far", __VA_ARGS__})

static void replication_behind(struct cloud_model *m)
{
    quiet_with(m, REPLICATION(.served = true, .count = 999, .oldest_s = 59));
    judge(m, REPLICATION(.served = true, .count = 2, .oldest_s = 60), "replication_behind WARN", "for 60 s");
    judge(m, REPLICATION(.served = true, .count = 1, .failure = "403"), "replication_behind WARN", "403");
    judge(m, REPLICATION(.count = 1), "replication_behind WARN", "no proxy");
    judge(m, FACTS(.uncompared = model_json("[{'cause': '31 days ago'}]")), "replicas_uncompared WARN",
          "31 days");
}

#define HOSTS(on, list) FACTS(.hosts = model_json("{'auto_restart': " on ", 'hosts': [" list "]}"))

#define SHARE_ON(state)                                                                                      \
    FACTS(.hosts = model_json("{'hosts': [{'name': 'a', 'state': '" state "'}]}"),                           \
          .shares = model_json("[{'id': '7', 'project': '9', 'host': 'a', 'why': 'w'}]"))

static void shares_unserved(struct cloud_model *m)
{
    quiet_with(m, FACTS(.shares = model_json("[]")));
    judge(m, SHARE_ON("up"), "shares_unserved WARN", "share 7 of project 9 is not served: w");
    judge(m, SHARE_ON("down"), "shares_unserved ERROR", "service set --down a nova-compute");
    judge(m, SHARE_ON("fenced"), "shares_unserved ERROR", "back, or add or reopen a compute host");
    judge(m, FACTS(.shares = model_json("[{'id': '7', 'host': ''}]")), "shares_unserved WARN",
          "give the project a network; or run 'openstack share delete 7");
}

static void servers_stranded_and_failover_capacity(struct cloud_model *m)
{
    quiet_with(m, HOSTS("true", "{'name': 'a', 'shortfall_mib': 0, 'stranded': []}"));
    quiet_with(m, HOSTS("false", "{'name': 'a', 'shortfall_mib': 512}"));
    judge(m, HOSTS("true", "{'name': 'a', 'shortfall_mib': 1}, {'name': 'b', 'shortfall_mib': 512}"),
          "failover_capacity WARN",
          "host b fails, the others have no room for 512 MiB of its servers; 2 hosts");
    judge(m,
          HOSTS("false", "{'name': 'a', 'stranded': [{'id': '7', 'vm_state': 'active', 'why': 'no room'}]}"),
          "servers_stranded ERROR", "server 7 is stranded on host a: no room");
    judge(m, HOSTS("false", "{'name': 'a', 'state': 'fenced', 'stranded': [{'vm_state': 'active'}]}"),
          "servers_stranded ERROR", "back, or run 'openstack server evacuate ID'");
    judge(m, HOSTS("false", "{'name': 'a', 'state': 'fenced', 'stranded': [{'vm_state': 'suspended'}]}"),
          "servers_stranded ERROR", "or run 'openstack server set --state error ID' and");
    judge(m,
          HOSTS("false",
                "{'name': 'a', 'state': 'fenced', 'stranded': [{'vm_state': 'error', 'launched': false}]}"),
          "servers_stranded ERROR", "or run 'openstack server delete ID'");
    judge(m, HOSTS("false", "{'name': 'a', 'stopped': true, 'stranded': [{'vm_state': 'active'}]}"),
          "servers_stranded ERROR", "run 'systemctl restart ringstack' there");
    judge(m, HOSTS("false", "{'name': 'a', 'crashed': [{'id': '7', 'why': 'it stays off'}]}"),
          "servers_crashed WARN", "server 7 on host a has crashed");
    judge(m, HOSTS("false", "{'name': 'a', 'trouble': 'libvirtd hangs'}"), "hypervisor_down ERROR",
          "libvirtd hangs");
    judge(m, HOSTS("false", "{'name': 'a', 'pci_devices': [{'trouble': ''}, {'trouble': 'no reset'}]}"),
          "pci_unusable WARN", "no reset");
    judge(m, HOSTS("false", "{'name': 'a', 'links_down': ['public']}"), "link_down WARN",
          "physical network public");
    judge(m, HOSTS("false", "{'name': 'a', 'links_blocked': [{'network': '9', 'physical_network': 'p'}]}"),
          "link_down WARN", "host a to the physical network p has a carrier, but the gateway of network 9");
    judge(m, HOSTS("false", "{'name': 'a', 'cut_off_from': ['b']}, {'name': 'b', 'cut_off_from': ['a']}"),
          "link_down WARN", "host a and host b do not reach each other");
    judge(m, HOSTS("false", "{'name': 'a', 'stranded_routers': ['8']}"), "servers_stranded ERROR",
          "router 8 is stranded on host a");
    judge(m, FACTS(.unreachable = model_json("[{'id': '7', 'host': 'a', 'why': 'no link', 'fault': 2}]")),
          "servers_unreachable WARN", "server 7 on host a may be unreachable: no link");
}

/* --- Data. --- */

static void data__by_the_drives_in_service(struct cloud_model *m)
{
    model_set_node_up(m, 3, false);
    expect(m, "data_endangered WARN, data_degraded WARN, node_down WARN", "node 3 (c) does not answer");
    model_set_node_up(m, 2, false);
    expect(m, "data_unavailable ERROR, data_degraded WARN, node_down WARN", "repair recover");
    model_set_node_up(m, 2, true);
    model_set_node_up(m, 3, true);
    quiet(m);
}

static void data__advice_fits_when_every_drive_serves(struct cloud_model *m)
{
    const char *blobs = "{'nodes': [{'blobs_degraded': 2}]}";

    judge(m, FACTS(.repair = model_json(blobs)), "data_degraded WARN", "\"wait for repair");
    judge(m, FACTS(.rebuild = model_json("{'rings': [{'name': 'r', 'held_back': [1], 'why': 'no room'}]}")),
          "rebuild_held_back WARN", "every drive is in service");
    m->cloud.detector->up[5] = false;
    expect(m, "data_endangered WARN, data_degraded WARN, drive_down WARN",
           "bring back or replace what is down");
    judge(m, FACTS(.repair = model_json(blobs)), "data_endangered WARN, data_degraded WARN, drive_down WARN",
          "bring back what is down");
    m->plan.devices[5].left = true;
    expect(m, "data_endangered WARN, data_degraded WARN", "on a drive that has left the cluster");
    expect(m, "data_endangered WARN, data_degraded WARN", "\"wait for the rebuild");
    expect(m, "data_endangered WARN, data_degraded WARN", "stop no node, and wait for the rebuild");
}

static void data__by_the_counts_of_repair(struct cloud_model *m)
{
    quiet_with(m, FACTS(.repair = model_json("{'nodes': [{'blobs_degraded': 0}, {'error': 'timed out'}]}")));
    judge(m, FACTS(.repair = model_json("{'nodes': [{'blobs_degraded': 2}, {'blobs_degraded': 3}]}")),
          "data_degraded WARN", "5 blobs");
    judge(m, FACTS(.repair = model_json("{'nodes': [{'blobs_endangered': 2}]}")), "data_endangered WARN",
          "2 blobs");
    judge(m, FACTS(.repair = model_json("{'nodes': [{}, {'blobs_lost': 4}]}")), "data_unavailable ERROR",
          "4 blobs");
}

static int tell_survey(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                       struct error *err)
{
    (void)request;
    (void)err;
    reply->head = record_new(&reply->arena, &rs__healing_status_reply__descriptor);
    return cluster_survey_pack(reply, ctx);
}

static void data__by_the_survey_of_what_is_stored(struct cloud_model *m)
{
    Rs__SurveyPolicy worst = RS__SURVEY_POLICY__INIT, *policies[] = {&worst};
    Rs__Survey survey = RS__SURVEY__INIT;

    /* The survey outlasts the test, but counts only for nodes that started at this time. */
    m->cloud.detector->view[1].started_ms--;
    model_pass(1);
    worst.regions = worst.zones = worst.hosts = worst.drives = SURVEY_UNLIMITED;
    survey.policies = policies;
    survey.n_policies = 1;
    survey.drives_in_service = m->plan.device_count;
    for (uint32_t id = 1; id <= m->plan.node_count; id++)
        rpc_register(m->node[id].rpc, METHOD_HEALING_STATUS, "healing-status",
                     &rs__healing_status__descriptor, &rs__healing_status_reply__descriptor, tell_survey,
                     &survey);
    cluster_survey_refresh(&m->cloud);
    expect(m, "data_degraded WARN", "is not known yet");
    survey.fresh = true;
    cluster_survey_refresh(&m->cloud);
    quiet(m);
    worst.hosts = 0;
    cluster_survey_refresh(&m->cloud);
    expect(m, "data_degraded WARN", "tolerates 1 drive and 0 hosts");
}

static void dispersion(struct cloud_model *m)
{
    quiet(m);
    model_make_rings(m, 0);
    expect(m, "dispersion WARN", "ringstack ring disperse");

    /* Only the index ring of a removed policy is at fault. */
    struct ring *undispersed = ring_ref(m->cloud.rings->index[0].ring);
    model_make_rings(m, BUILDER_OVERLOAD_AUTO);
    m->cloud.rings->index[1].ring = undispersed;
    m->cloud.rings->index[1].replicas = 5;
    m->cloud.rings->index_count = 2;
    quiet(m);
    m->plan.policy_count = 0;
    assert_int_equal(cloud_set_policies(&m->plan, "replicated-3 + ec-4-2", NULL, NULL), 0);
    assert_int_equal(cloud_root_replicas(&m->plan), 3);
    m->plan.policies[1].successor = &m->plan.policies[0];
    m->plan.policies[1].removed = true;
    expect(m, "dispersion WARN", "policy replicated-3");
}

static void single_copy(struct cloud_model *m)
{
    m->plan.policy_count = 0;
    assert_int_equal(cloud_set_policies(&m->plan, "ec-2-1", NULL, NULL), 0);
    quiet(m);
    m->plan.policy_count = 0;
    assert_int_equal(cloud_set_policies(&m->plan, "ec-3-1 ec-2-1", NULL, NULL), 0);
    expect(m, "single_copy WARN", "remove-policy ec-3-1 --move-to ec-2-1");
    m->plan.policies[0].is_default = false;
    m->plan.policies[1].is_default = true;
    expect(m, "single_copy WARN", "no failure of a machine");
    m->plan.policies[0].successor = &m->plan.policies[1];
    expect(m, "single_copy WARN", "cluster migrations");
    m->plan.policies[0].removed = true;
    quiet(m);
    m->plan.policy_count = 0;
    assert_int_equal(cloud_set_policies(&m->plan, "replicated-1", NULL, NULL), 0);
    expect(m, "single_copy WARN", "add-policy replicated-3");
    m->plan.policy_count = 0;
    assert_int_equal(cloud_set_policies(&m->plan, "replicated-1 replicated-3", NULL, NULL), 0);
    expect(m, "single_copy WARN", "set-default replicated-3");

    m->plan.policies[0].is_default = false;
    m->plan.policies[1].is_default = true;
    expect(m, "single_copy WARN", "remove-policy replicated-1 --move-to replicated-3");
    m->plan.policies[0].successor = &m->plan.policies[1];
    expect(m, "single_copy WARN", "cluster migrations");
    m->plan.policies[0].removed = true;
    quiet(m);
}

static void single_copy__before_the_new_drives_are_in_a_ring(struct cloud_model *m)
{
    m->plan.policy_count = 0;
    assert_int_equal(cloud_set_policies(&m->plan, "replicated-1", NULL, NULL), 0);
    m->plan.device_count = 3;
    model_make_rings(m, 1);
    m->plan.device_count = 4;
    quiet(m);
    m->plan.device_count = 5;
    expect(m, "single_copy WARN", "ringstack ring add");
}

static void repair_paused(struct cloud_model *m)
{
    quiet_with(m, FACTS(.repair = model_json("{'repair': {'paused': false}, 'scrub': {'paused': true}}")));
    judge(m, FACTS(.repair = model_json("{'repair': {'paused': true}}")), "repair_paused WARN",
          "repair resume");
}

static void repair_stalled(struct cloud_model *m)
{
    quiet_with(m, FACTS(.repair = model_json("{'nodes': [{'node': 2, 'seconds_stalled': 0}]}")));
    judge(m, FACTS(.repair = model_json("{'nodes': [{'node': 2, 'seconds_stalled': 400}]}")),
          "repair_stalled WARN", "node 2 has made no progress for 6 minutes");
    judge(m,
          FACTS(.repair = model_json("{'nodes': [{'node': 2, 'seconds_stalled': 400, 'stalled_drive': 0}]}")),
          "repair_stalled WARN", "no progress with drive 0");
}

static void job_stalled(struct cloud_model *m)
{
    struct told_faults told = {0};

    quiet_with(m, FACTS(.told = &told));
    told.jobs = &(struct told_job){NULL, 2, 960, "scrub", "drive 4", "it broke", -EIO, "", "", ""};
    judge(m, FACTS(.told = &told), "job_stalled WARN",
          "the scrub of drive 4 on node 2 has made no progress for 16 minutes: it broke");
}

static void job_stalled__names_the_bucket_of_a_split(struct cloud_model *m)
{
    struct told_job job = {NULL,       2,    960,     "sharding", "shard 7",
                           "it broke", -EIO, "split", "AUTH_p",   "photos"};
    struct told_faults told = {.jobs = &job};

    judge(m, FACTS(.told = &told), "job_stalled WARN",
          "the split of bucket photos in project p (shard 7) on node 2 has made no progress for 16 minutes: "
          "it");
    judge(m, FACTS(.told = &told), "job_stalled WARN", "bring back or replace");
    job.code = -E_LIMIT;
    judge(m, FACTS(.told = &told), "job_stalled WARN", "raise the setting shard-rows");
    job.container = "";
    judge(m, FACTS(.told = &told), "job_stalled WARN", "the split of shard 7 on node 2");
}

static void rebuild_held_back_and_maintenance(struct cloud_model *m)
{
    quiet_with(m,
               FACTS(.rebuild = model_json("{'maintenance': [], 'rings': [{'out': [1], 'held_back': []}]}")));
    judge(m, FACTS(.rebuild = model_json("{'rings': [{'name': 'r', 'held_back': [1], 'why': 'no room'}]}")),
          "rebuild_held_back WARN", "ring r is not being rebuilt: no room");
    judge(m, FACTS(.rebuild = model_json("{'maintenance': [0]}")), "maintenance WARN", "maintenance off");
}

static json_t *bound_ring(bool metadata, int replicas, int lacking)
{
    return json_pack("{s:[{s:s, s:s, s:b, s:i, s:i, s:i}]}", "rings", "name", "r", "class", "ssd", "metadata",
                     metadata, "replicas", replicas, "replicas_lacking", lacking, "percent_on_class", 50);
}

static void class_too_small(struct cloud_model *m)
{
    quiet_with(m, FACTS(.classes = bound_ring(false, 3, 0)));
    quiet_with(m, FACTS(.classes = bound_ring(true, 3, 2)));
    quiet_with(m, FACTS(.classes = bound_ring(true, 5, 2)));
    judge(m, FACTS(.classes = bound_ring(true, 3, 1)), "class_too_small WARN", "only 2 of 3 replicas");
    judge(m, FACTS(.classes = bound_ring(false, 6, 6)), "class_too_small WARN",
          "ring r borrows other drives: class ssd");
    model_fill_drive(m, 3, 90);
    judge(m, FACTS(.classes = bound_ring(true, 3, 0)), "drive_nearly_full WARN", "a drive of its class");
}

static json_t *scrubbed(json_int_t began_s, bool paused)
{
    return json_pack("{s:{s:b}, s:[{s:[{s:i, s:I}]}]}", "scrub", "paused", paused, "nodes", "scrub", "device",
                     4, "round_began", began_s);
}

static void scrub_overdue(struct cloud_model *m)
{
    int64_t due_s = now_s(m) - 37 * DAY_S;

    quiet_with(m, FACTS(.repair = scrubbed(0, false)));
    quiet_with(m, FACTS(.repair = scrubbed(due_s + 1, false)));
    judge(m, FACTS(.repair = scrubbed(due_s, false)), "scrub_overdue WARN",
          "drive 4 (/srv/drive on node 3, machine c) began 37 days ago");
    judge(m, FACTS(.repair = scrubbed(due_s, true)), "scrub_overdue WARN", "scrub resume");
}

/* --- Drives. --- */

static void drive_down(struct cloud_model *m)
{
    const char *wanted = "data_endangered WARN, data_degraded WARN, drive_down WARN";

    m->cloud.detector->up[3] = false;
    expect(m, wanted, "wait for its node to open it");
    snprintf(m->cloud.detector->out[3], sizeof m->cloud.detector->out[3], "I/O error");
    expect(m, wanted, "drive 3 (/srv/drive on node 2, machine b) is out of service: I/O error");
    expect(m, wanted, "'ringstack repair replace 3' on node 2");
    snprintf(m->cloud.detector->out[3], sizeof m->cloud.detector->out[3],
             "it is not mounted, although /etc/fstab lists it");
    expect(m, wanted, "mount it, and it returns by itself");
    snprintf(m->cloud.detector->out[3], sizeof m->cloud.detector->out[3],
             "it hangs: no answer for 10 seconds");
    expect(m, wanted, "returns by itself when it answers");
    expect(m, wanted, "'ringstack repair replace 3' on node 2");
    m->plan.devices[3].path = "/srv/\xff";
    expect(m, wanted, "drive 3 (/srv/? on node 2, machine b)");
}

static void drive_down_and_node_down__not_for_those_that_left(struct cloud_model *m)
{
    m->plan.device_count = 6;
    model_make_rings(m, BUILDER_OVERLOAD_AUTO);
    m->plan.device_count = 7;
    m->cloud.detector->up[6] = false;
    expect(m, "drive_down WARN", "drive 6");
    m->plan.devices[6].left = true;
    quiet(m);
    model_set_node_up(m, 4, false);
    attention_raise(ATTENTION_OLD_RELEASE, "4", "");
    expect(m, "node_down WARN", "is refused for its release");
    attention_clear(ATTENTION_OLD_RELEASE, "4");
    expect(m, "node_down WARN", "--replace 4");
    m->node[4].record.left = true;
    quiet(m);
}

static void drive_nearly_full_and_full(struct cloud_model *m)
{
    uint64_t reserve = device_default_reserve(MODEL_DRIVE_BYTES);

    model_fill_drive(m, 3, 84);
    quiet(m);
    model_fill_drive(m, 3, 85);
    expect(m, "drive_nearly_full WARN", "drive 3 (/srv/drive on node 2, machine b) is 85% full");
    m->cloud.detector->room[3].free_bytes = reserve;
    expect(m, "drive_nearly_full WARN", "99% full");
    m->cloud.detector->full[3] = true;
    expect(m, "drive_full ERROR", "takes no writes");
    m->cloud.detector->full[3] = false;
    m->cloud.detector->room[3].free_bytes = reserve - 1;
    expect(m, "drive_full ERROR", "takes no writes");
    m->cloud.detector->room[3].total_bytes = m->cloud.detector->room[3].free_bytes =
        0; /* It has not told yet. */
    quiet(m);
}

static void drive_full__of_this_node_goes_by_the_drive_itself(struct cloud_model *m)
{
    static struct device own = {.total_bytes = MODEL_DRIVE_BYTES};

    m->cloud.drives->device[0] = &own;
    expect(m, "drive_full ERROR", "drive 0");
}

static json_t *full_in(int seconds)
{
    return json_pack("{s:[{s:s, s:n}, {s:s, s:i, s:I, s:I}]}", "policies", "name", "idle", "full_in_seconds",
                     "name", "busy", "full_in_seconds", seconds, "free_bytes", (json_int_t)70 << 30,
                     "growth_bytes_per_day", (json_int_t)10 << 30);
}

static void outage_capacity(struct cloud_model *m)
{
    quiet_with(m, FACTS(.disks.outage = {1, 2, 85}));
    judge(m, FACTS(.disks.outage = {1, 2, 86}), "outage_capacity WARN",
          "need 86% of the drives in the machine of node 2");
}

static void drives_filling(struct cloud_model *m)
{
    quiet_with(m, FACTS(.space = full_in(7 * DAY_S + 1)));
    judge(m, FACTS(.space = full_in(7 * DAY_S)), "drives_filling WARN",
          "policy busy are full in 7.0 days: 70.0 GiB fit, and 10.0 GiB are added a day");
    model_fill_drive(m, 3, 100);
    judge(m, FACTS(.space = full_in(0)), "drive_full ERROR", "is full");
}

static void gc_backlog_growing(struct cloud_model *m)
{
    m->cloud.detector->room[2].gc_backlog = 900;
    m->cloud.detector->room[4].gc_backlog = 100;
    quiet(m);
    m->cloud.detector->room[2].gc_growing = m->cloud.detector->room[4].gc_growing = 1;
    expect(m, "gc_backlog_growing WARN",
           "on 2 drives (expired objects); drive 2 (/srv/drive on node 2, machine b) has the most, 900");
    model_set_node_up(m, 2, false);
    expect(m, "data_endangered WARN, data_degraded WARN, node_down WARN, gc_backlog_growing WARN",
           "on 1 drive (expired objects); drive 4");
}

/* --- Nodes. --- */

static void single_control_node(struct cloud_model *m)
{
    m->node[3].record.roles &= ~(uint32_t)NODE_CONTROL;
    expect(m, "single_control_node WARN", "is on 2 nodes");
    m->plan.etcd_own = false; /* The members of an operator's etcd are not known. */
    quiet(m);
    m->plan.etcd.members = NULL;
    m->plan.control_node = 1;
    expect(m, "single_control_node WARN", "is on node 1 alone");
}

static void single_proxy(struct cloud_model *m)
{
    m->node[3].record.roles &= ~(uint32_t)NODE_PROXY;
    quiet(m);
    m->node[2].record.roles &= ~(uint32_t)NODE_PROXY;
    expect(m, "single_proxy WARN", "--roles proxy");
}

static void single__not_on_one_machine(struct cloud_model *m)
{
    quiet(m);
    m->plan.etcd.members = NULL;
    quiet(m);
}

static void clock_skew(struct cloud_model *m)
{
    struct node_view *other = &m->cloud.detector->view[1];

    other->offset_ns = 499 * NS_PER_MS;
    quiet(m);
    other->clock_off = true;
    other->offset_ns = -60 * NS_PER_S;
    expect(m, "clock_skew WARN", "nodes 1 and 2 are 60000 ms apart");
    expect(m, "clock_skew WARN", "node 2 is further from cluster time");
    m->node[1].env.wall_ahead = 60 * NS_PER_S;
    expect(m, "clock_skew WARN", "node 1 is further from cluster time");
}

static void clock_skew__of_a_clock_that_lost_its_date(struct cloud_model *m)
{
    m->node[1].env.wall_ahead = -DAY_S * 3650 * NS_PER_S;
    expect(m, "clock_skew WARN", "years in the past");
}

static void clock_leap__on_one_machine(struct cloud_model *m)
{
    const int64_t settle_s = 10;

    m->cloud.detector->watching = true;
    assert_int_equal(cluster_clock_start(&m->cloud), 0);
    model_pass(settle_s);
    m->node[1].env.wall_ahead = 179 * DAY_S * NS_PER_S;
    model_pass(settle_s);
    quiet(m);
    m->node[1].env.wall_ahead += 181 * DAY_S * NS_PER_S;
    model_pass(settle_s);
    expect(m, "clock_leap WARN", "181 days");
    m->node[1].env.wall_ahead = 179 * DAY_S * NS_PER_S;
    model_pass(settle_s);
    quiet(m);
}

static void mixed_versions__once_no_node_has_started_for_an_hour(struct cloud_model *m)
{
    snprintf(m->cloud.detector->view[2].version, NODE_VERSION_MAX, "0.5.7");
    m->cloud.detector->view[1].started_ms = (now_s(m) - HOUR_S + 1) * 1000;
    quiet(m);
    model_pass(1);
    expect(m, "mixed_versions WARN", "node 3 runs 0.5.7");
    m->cloud.detector->view[2].up = false;
    expect(m, "node_down WARN", "node 3");
}

static void certificate_expiry(struct cloud_model *m)
{
    struct node_certificate *other = &m->cloud.detector->view[1].certificate;

    *other = (struct node_certificate){now_s(m) + 30 * DAY_S + 1, "node.pem"};
    quiet(m);
    other->expires_s--;
    expect(m, "certificate_expiry WARN", "node.pem on node 2 expires in 30 days");
    other->expires_s = now_s(m) + 1;
    expect(m, "certificate_expiry WARN", "node.pem on node 2");
    m->cloud.detector->certificate = (struct node_certificate){now_s(m), "own.pem"};
    expect(m, "certificate_expiry ERROR", "own.pem on node 1 has expired");
}

WAITS static void load_policy_file(struct cloud *cloud, const char *rules)
{
    struct identity_options options = {
        .public_host = "127.0.0.1", .policy = slice_str(rules), .weak_passwords = true};
    char *admin, *demo;
    struct error err;

    assert_int_equal(identity_new(cloud->env, cloud->control, &options, &cloud->services->identity,
                                  &cloud->arena, &admin, &demo, &err),
                     0);
}

static void policy_file(struct cloud_model *m)
{
    m->plan.policy_file = "policy.yaml";
    load_policy_file(&m->cloud, "\"identity:list_users\": \"role:admin\"\n");
    quiet(m);
    identity_free(m->cloud.services->identity);
    load_policy_file(&m->cloud, "\"identity:list_usres\": \"role:admin\"\n");
    expect(m, "policy_file WARN", "policy.yaml has 1 warning, first:");
    expect(m, "policy_file WARN", "list_usres");
    identity_free(m->cloud.services->identity);
}

static void directory_down(struct cloud_model *m)
{
    Rs__IdentityDirectory directory = RS__IDENTITY_DIRECTORY__INIT;
    const char *const findings[] = {NULL, "directory_down WARN", "directory_down ERROR"};

    directory.id = "default";
    directory.grace_s = 300;
    for (int step = 0; step < 3; step++) {
        directory.error = step == 1 ? "no TLS" : "";
        directory.synced_us = (now_s(m) - (step == 2 ? 301 : 60)) * 1000000;
        assert_int_equal(control_put(m->cloud.control, SLICE("identity/directory/default"),
                                     record_pack(&m->cloud.arena, &directory.base), NULL),
                         0);
        load_policy_file(&m->cloud, "");
        if (step)
            expect(m, findings[step], step == 1 ? "no TLS" : "domain Default cannot be read, so its users");
        else
            quiet(m);
        identity_free(m->cloud.services->identity);
    }
}

static void directory_shrank(struct cloud_model *m)
{
    Rs__IdentityDirectory directory = RS__IDENTITY_DIRECTORY__INIT;
    Rs__IdentityUser user = RS__IDENTITY_USER__INIT;

    directory.id = user.domain_id = "default";
    directory.grace_s = 300;
    directory.synced_us = now_s(m) * 1000000;
    user.id = user.name = "ann";
    user.directory_dn = "uid=ann";
    assert_int_equal(control_put(m->cloud.control, SLICE("identity/directory/default"),
                                 record_pack(&m->cloud.arena, &directory.base), NULL),
                     0);
    for (int lapsed = 0; lapsed < 2; lapsed++) {
        user.valid_until_us = (now_s(m) + (lapsed ? -1 : 100)) * 1000000;
        assert_int_equal(control_put(m->cloud.control, SLICE("identity/user/ann"),
                                     record_pack(&m->cloud.arena, &user.base), NULL),
                         0);
        load_policy_file(&m->cloud, "");
        expect(m, lapsed ? "directory_shrank ERROR" : "directory_shrank WARN", "no longer lists 1 user");
        identity_free(m->cloud.services->identity);
    }
}

/* The checks that are left out are in health_faults_test.c and health_zones_test.c. */
static void every_check_has_a_test_above(void **state)
{
    (void)state;
    for (int check = 0; check < HEALTH_CHECK_COUNT; check++)
        if (!has_fired[check] && (check < CHECK_DRIVE_ERRORS || check > CHECK_ACTION_NEEDED) &&
            check != CHECK_ROOM_OUT && check != CHECK_ZONE_NEEDED && check != CHECK_ZONE_CAPACITY)
            fail_msg("no test makes %s fire", health_check_names[check]);
}

#define ON_THREE_MACHINES(test) CLOUD_MODEL_TEST(test, "aabbcc")

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON_THREE_MACHINES(starting__hides_all_but_the_control_store),
        ON_THREE_MACHINES(control_store_down),
        ON_THREE_MACHINES(data_directory_full),
        ON_THREE_MACHINES(acme_failing),
        ON_THREE_MACHINES(alerts_failing),
        ON_THREE_MACHINES(etcd_member_down),
        ON_THREE_MACHINES(public_address_down),
        ON_THREE_MACHINES(bin_evicted),
        ON_THREE_MACHINES(schedule_failed_and_late),
        ON_THREE_MACHINES(unprotected),
        ON_THREE_MACHINES(volume_backups_in_trouble),
        ON_THREE_MACHINES(etcd_quota),
        ON_THREE_MACHINES(backup_overdue),
        ON_THREE_MACHINES(control_backups),
        ON_THREE_MACHINES(restored),
        ON_THREE_MACHINES(probe_failing),
        ON_THREE_MACHINES(requests_failing__is_an_error_when_it_goes_on),
        ON_THREE_MACHINES(orphaned_resources),
        ON_THREE_MACHINES(address_conflict),
        ON_THREE_MACHINES(shares_unserved),
        ON_THREE_MACHINES(policy_keys),
        ON_THREE_MACHINES(webhook_behind_and_full),
        ON_THREE_MACHINES(replication_behind),
        ON_THREE_MACHINES(servers_stranded_and_failover_capacity),
        ON_THREE_MACHINES(data__by_the_drives_in_service),
        ON_THREE_MACHINES(data__advice_fits_when_every_drive_serves),
        ON_THREE_MACHINES(data__by_the_counts_of_repair),
        ON_THREE_MACHINES(data__by_the_survey_of_what_is_stored),
        CLOUD_MODEL_TEST(single_copy, "aabbcc"),
        CLOUD_MODEL_TEST(single_copy__before_the_new_drives_are_in_a_ring, "aaabc"),
        CLOUD_MODEL_TEST(dispersion, "aaaabc"),
        ON_THREE_MACHINES(repair_paused),
        ON_THREE_MACHINES(repair_stalled),
        ON_THREE_MACHINES(job_stalled),
        ON_THREE_MACHINES(job_stalled__names_the_bucket_of_a_split),
        ON_THREE_MACHINES(rebuild_held_back_and_maintenance),
        ON_THREE_MACHINES(class_too_small),
        ON_THREE_MACHINES(scrub_overdue),
        ON_THREE_MACHINES(drive_down),
        CLOUD_MODEL_TEST(drive_down_and_node_down__not_for_those_that_left, "aabbccd"),
        ON_THREE_MACHINES(drive_nearly_full_and_full),
        ON_THREE_MACHINES(drive_full__of_this_node_goes_by_the_drive_itself),
        ON_THREE_MACHINES(drives_filling),
        ON_THREE_MACHINES(outage_capacity),
        ON_THREE_MACHINES(gc_backlog_growing),
        ON_THREE_MACHINES(single_control_node),
        ON_THREE_MACHINES(single_proxy),
        CLOUD_MODEL_TEST(single__not_on_one_machine, "aaa"),
        ON_THREE_MACHINES(clock_skew),
        ON_THREE_MACHINES(clock_skew__of_a_clock_that_lost_its_date),
        CLOUD_MODEL_TEST(clock_leap__on_one_machine, "aaa"),
        ON_THREE_MACHINES(mixed_versions__once_no_node_has_started_for_an_hour),
        ON_THREE_MACHINES(certificate_expiry),
        ON_THREE_MACHINES(policy_file),
        ON_THREE_MACHINES(directory_down),
        ON_THREE_MACHINES(directory_shrank),
        cmocka_unit_test(every_check_has_a_test_above),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
