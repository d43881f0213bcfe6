/* admin/projects/project_records.c - see project_records.h. */
#include "admin/projects/project_records.h"

#include <stdarg.h>
#include <stdio.h>

#include "admin/services.h"
#include "base/progress.h"
#include "compute/backup/recovery.h"
#include "proto/recovery.pb-c.h"
#include "compute/network/balancer/octavia.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/network.pb-c.h"
#include "control/mirror.h"
#include "proxy/block/api/backups.h"
#include "proxy/secret/barbican.h"

enum service { NOVA, CINDER, GLANCE, NEUTRON, OCTAVIA, BARBICAN, RECOVERY, MANILA };

/* Each stage waits for the one before: nothing is pulled from under a running server. */
enum stage { FIRST, AFTER_SERVERS, LAST };

/* A request about one record. */
struct step {
    struct project_round *round;
    const struct kind *kind;
    const ProtobufCMessage *record; /* A copy. */
    const char *id;
    struct rest_call *caller;
};

struct kind {
    const char *name;
    enum service service;
    enum stage stage;
    const char *prefix; /* Of its records. */
    const char *path;
    /* These return 0 or a status. NULL: a plain DELETE; it keeps running. */
    WAITS int (*delete)(struct step *step);
    WAITS int (*stop)(struct step *step);
};

void project_obstacle(struct project_round *round, const char *format, ...)
{
    va_list args;

    if (json_array_size(round->obstacles) >= PROJECT_OBSTACLES_MAX)
        return;
    va_start(args, format);
    json_t *text = json_vsprintf(format, args);
    va_end(args);
    json_array_append_new(round->obstacles, text ? text : json_string("something cannot be deleted"));
}

bool project_round_over(struct project_round *round)
{
    bool over = round->cloud->stopping || env_now(round->cloud->env) >= round->deadline;

    round->unfinished |= over;
    return over;
}

static struct rest *rest_of(struct cloud *cloud, enum service service)
{
    struct rest *const all[] = {
        nova_rest(cloud->services->nova),         cinder_rest(cloud->services->cinder),
        glance_rest(cloud->services->glance),     neutron_rest(cloud->services->neutron),
        octavia_rest(cloud->services->octavia),   barbican_rest(cloud->services->barbican),
        recovery_rest(cloud->services->recovery), manila_rest(cloud->services->manila)};

    return all[service];
}

/* --- Requests. --- */

/* An admin of the project. NULL: no memory. */
static struct rest_call *caller_new(const struct project_round *round, struct arena *arena)
{
    static const char *const roles[] = {"admin", "member", "reader"};
    struct rest_call *caller = arena_new(arena, struct rest_call);
    struct http_request *rq = arena_new(arena, struct http_request);

    if (!caller || !rq)
        return NULL;
    *rq = (struct http_request){
        .env = round->cloud->env, .host = SLICE("localhost"), .started = env_now(round->cloud->env)};
    *caller = (struct rest_call){.rq = rq, .arena = arena, .admin = true};
    snprintf(caller->who.project_id, sizeof caller->who.project_id, "%s", round->project);
    for (size_t i = 0; i < REST_COUNT(roles); i++)
        snprintf(caller->who.roles[caller->who.role_count++], sizeof caller->who.roles[0], "%s", roles[i]);
    return caller;
}

/* 'body' is JSON, or NULL. What is gone already counts as done. */
WAITS static int ask_at(struct step *step, const char *method, const char *target, const char *body)
{
    json_t *json = body ? json_loads(body, 0, NULL) : NULL;

    step->caller->status = 0;
    int status =
        rest_ask(rest_of(step->round->cloud, step->kind->service), step->caller, method, target, json, NULL);
    json_decref(json);
    return status == 404 ? 0 : status;
}

WAITS static int ask(struct step *step, const char *method, const char *suffix, const char *body)
{
    return ask_at(step, method,
                  arena_printf(step->caller->arena, "%s/%s%s", step->kind->path, step->id, suffix), body);
}

static bool flag_of(const struct step *step, const char *field)
{
    return *(const protobuf_c_boolean *)record_field((ProtobufCMessage *)step->record, field, NULL);
}

WAITS static int delete_balancer(struct step *step)
{
    return ask(step, "DELETE", "?cascade=true", NULL);
}

/* No cascade: after a transfer, snapshots of it can be another project's. */
WAITS static int delete_volume(struct step *step)
{
    bool failed = strcmp(record_text(step->record, "status"), "error_deleting") == 0;

    return ask(step, "DELETE", failed ? "?force=true" : "", NULL);
}

/* No API shows it. As a rule it has gone with its recovery point. */
WAITS static int delete_share_backup(struct step *step)
{
    struct error err = {0};
    int rc = cinder_backup_drop(step->round->cloud->services->cinder, step->id, &err);

    if (rc == 0 || rc == -EAGAIN)
        return 0;
    return rest_fail(step->caller, rc == -EINVAL ? 400 : 503, "%s", err.text[0] ? err.text : error_text(rc));
}

WAITS static int delete_volume_group(struct step *step)
{
    return ask(step, "POST", "/action", "{\"delete\": {\"delete-volumes\": true}}");
}

static bool is_interface(const ProtobufCMessage *port)
{
    return slice_starts(slice_str(record_text(port, "device_owner")), SLICE("network:router_interface"));
}

WAITS static int remove_interface(struct step *step, const ProtobufCMessage *port)
{
    struct arena *arena = step->caller->arena;
    const char *router = record_text(port, "device_id");

    return ask_at(step, "PUT", arena_printf(arena, "/routers/%s/remove_router_interface", router),
                  arena_printf(arena, "{\"port_id\": \"%s\"}", record_text(port, "id")));
}

WAITS static int delete_port(struct step *step)
{
    return is_interface(step->record) ? remove_interface(step, step->record) : ask(step, "DELETE", "", NULL);
}

WAITS static int delete_router(struct step *step)
{
    const struct mirror *mirror = &rest_of(step->round->cloud, NEUTRON)->mirror;
    int ports = mirror_kind_of(mirror, "port/");
    int status = ask(step, "PUT", "", "{\"router\": {\"routes\": []}}");
    json_t *interfaces = json_array(), *body;
    size_t i;

    MIRROR_EACH_BY(port, mirror, ports, "device_id", step->id) {
        if (is_interface(port->message))
            json_array_append_new(interfaces,
                                  json_sprintf("{\"port_id\": \"%s\"}", record_text(port->message, "id")));
    }
    json_array_foreach(interfaces, i, body) {
        if (status == 0)
            status = ask(step, "PUT", "/remove_router_interface", json_string_value(body));
    }
    json_decref(interfaces);
    return status ? status : ask(step, "DELETE", "", NULL);
}

WAITS static int stop_balancer(struct step *step)
{
    const char *body = "{\"loadbalancer\": {\"admin_state_up\": false}}";

    return flag_of(step, "admin_state_up") ? ask(step, "PUT", "", body) : 0;
}

WAITS static int stop_tunnel(struct step *step)
{
    const char *body = "{\"ipsec_site_connection\": {\"admin_state_up\": false}}";

    return flag_of(step, "admin_state_up") ? ask(step, "PUT", "", body) : 0;
}

WAITS static int stop_floating_ip(struct step *step)
{
    const Rs__NeutronFloatingIp *ip = (const Rs__NeutronFloatingIp *)step->record;
    int status = ip->port_id[0] ? ask(step, "PUT", "", "{\"floatingip\": {\"port_id\": null}}") : 0;

    for (size_t i = 0; status == 0 && i < ip->n_forwardings; i++)
        status = ask_at(step, "DELETE",
                        arena_printf(step->caller->arena, "/floatingips/%s/port_forwardings/%s", ip->id,
                                     ip->forwardings[i]->id),
                        NULL);
    return status;
}

/* In the order of deletion. What is missing here goes with its parent. */
/* clang-format off */
#define NET(name, prefix, path) {name, NEUTRON, AFTER_SERVERS, prefix, path, NULL, NULL}
static const struct kind kinds[] = {
    {"backup schedule", RECOVERY, FIRST, "schedule/", "/backup-schedules", NULL, NULL},
    {"recovery point", RECOVERY, FIRST, "point/", "/recovery-points", NULL, NULL},
    {"load balancer", OCTAVIA, FIRST, "lb/", "/lbaas/loadbalancers", delete_balancer, stop_balancer},
    {"VPN connection", NEUTRON, FIRST, "vpn-connection/", "/vpn/ipsec-site-connections", NULL, stop_tunnel},
    {"floating IP", NEUTRON, FIRST, "floatingip/", "/floatingips", NULL, stop_floating_ip},
    {"server", NOVA, FIRST, "server/", "/servers", NULL, NULL},
    {"server group", NOVA, AFTER_SERVERS, "group/", "/os-server-groups", NULL, NULL},
    {"share backup", MANILA, AFTER_SERVERS, "backup/", NULL, delete_share_backup, NULL},
    {"share snapshot", MANILA, AFTER_SERVERS, "snapshot/", "/snapshots", NULL, NULL},
    {"share", MANILA, AFTER_SERVERS, "volume/", "/shares", NULL, NULL},
    {"share network", MANILA, AFTER_SERVERS, "share-network/", "/share-networks", NULL, NULL},
    {"volume backup", CINDER, AFTER_SERVERS, "backup/", "/backups", NULL, NULL},
    {"volume transfer", CINDER, AFTER_SERVERS, "transfer/", "/volume-transfers", NULL, NULL},
    {"volume attachment", CINDER, AFTER_SERVERS, "attachment/", "/attachments", NULL, NULL},
    {"group snapshot", CINDER, AFTER_SERVERS, "group-snapshot/", "/group_snapshots", NULL, NULL},
    {"snapshot", CINDER, AFTER_SERVERS, "snapshot/", "/snapshots", NULL, NULL},
    {"volume group", CINDER, AFTER_SERVERS, "group/", "/groups", delete_volume_group, NULL},
    {"volume", CINDER, AFTER_SERVERS, "volume/", "/volumes", delete_volume, NULL},
    {"volume message", CINDER, AFTER_SERVERS, "message/", "/messages", NULL, NULL},
    {"image", GLANCE, AFTER_SERVERS, "image/", "/images", NULL, NULL},
    NET("VPN service", "vpn-service/", "/vpn/vpnservices"),
    NET("VPN endpoint group", "vpn-endpoints/", "/vpn/endpoint-groups"),
    NET("IKE policy", "vpn-ike-policy/", "/vpn/ikepolicies"),
    NET("IPsec policy", "vpn-ipsec-policy/", "/vpn/ipsecpolicies"),
    NET("policy target", "gbp-target/", "/grouppolicy/policy_targets"),
    NET("policy target group", "gbp-group/", "/grouppolicy/policy_target_groups"),
    NET("L2 policy", "gbp-l2/", "/grouppolicy/l2_policies"),
    NET("L3 policy", "gbp-l3/", "/grouppolicy/l3_policies"),
    NET("policy rule set", "gbp-rule-set/", "/grouppolicy/policy_rule_sets"),
    NET("policy rule", "gbp-rule/", "/grouppolicy/policy_rules"),
    NET("policy classifier", "gbp-classifier/", "/grouppolicy/policy_classifiers"),
    NET("policy action", "gbp-action/", "/grouppolicy/policy_actions"),
    {"router", NEUTRON, AFTER_SERVERS, "router/", "/routers", delete_router, NULL},
    {"port", NEUTRON, AFTER_SERVERS, "port/", "/ports", delete_port, NULL},
    NET("firewall group", "firewall-group/", "/fwaas/firewall_groups"),
    NET("firewall policy", "firewall-policy/", "/fwaas/firewall_policies"),
    NET("firewall rule", "firewall-rule/", "/fwaas/firewall_rules"),
    NET("network", "network/", "/networks"),
    NET("subnet", "subnet/", "/subnets"),
    NET("subnet pool", "subnetpool/", "/subnetpools"),
    NET("address scope", "address-scope/", "/address-scopes"),
    NET("security group", "security-group/", "/security-groups"),
    NET("address group", "address-group/", "/address-groups"),
    NET("QoS policy", "qos-policy/", "/qos/policies"),
    NET("metering label", "metering-label/", "/metering/metering-labels"),
    NET("RBAC policy", "rbac/", "/rbac-policies"),
    {"secret container", BARBICAN, LAST, "container/", "/containers", NULL, NULL},
    {"secret", BARBICAN, LAST, "secret/", "/secrets", NULL, NULL},
};
/* clang-format on */

/* --- Records. --- */

static const struct mirror *mirror_of(struct cloud *cloud, const struct kind *kind)
{
    if (kind->service == MANILA)
        return &rest_of(cloud, CINDER)->mirror;
    return &rest_of(cloud, kind->service == OCTAVIA ? NEUTRON : kind->service)->mirror;
}

static const char *owner_field(const struct kind *kind)
{
    return kind->service == GLANCE ? "owner" : "project_id";
}

/* The ports of DHCP, gateways, floating IPs and shares come and go with what they serve. */
static bool is_implied(const struct kind *kind, const ProtobufCMessage *record)
{
    if (kind->delete == delete_port && record_text(record, "share_id")[0])
        return true;
    return kind->delete == delete_port && !is_interface(record) &&
           rest_is_word("network:dhcp network:router_gateway network:floatingip",
                        slice_str(record_text(record, "device_owner")));
}

/* A protected backup is the operator's, and outlives its project until its keep-until date. */
static bool is_protected_backup(const ProtobufCMessage *record)
{
    if (record->descriptor == &rs__recovery_point__descriptor)
        return ((const Rs__RecoveryPoint *)record)->protection;
    return record->descriptor == &rs__cinder_backup__descriptor &&
           ((const Rs__CinderBackup *)record)->protection;
}

/* Volumes and shares have the same kinds of records. */
static bool is_of_other_service(const struct kind *kind, const struct mirror_record *record)
{
    return (kind->service == CINDER && cinder_api.hides(record)) ||
           (kind->service == MANILA && manila_api.hides(record));
}

static const struct mirror_record *next_of(struct cloud *cloud, const struct kind *kind, const char *project,
                                           const struct mirror_record *record)
{
    const struct mirror *mirror = mirror_of(cloud, kind);
    int number = mirror_kind_of(mirror, kind->prefix);

    do
        record = mirror_by(mirror, number, owner_field(kind), project, record);
    while (record && (is_implied(kind, record->message) || is_protected_backup(record->message) ||
                      is_of_other_service(kind, record)));
    return record;
}

static const char *label_of(const ProtobufCMessage *record)
{
    const char *name = record_text(record, "name"), *address = record_text(record, "address");

    if (name[0])
        return name;
    return address[0] ? address : record_text(record, "id");
}

/* 'names' may be NULL. */
static uint64_t count_of(struct cloud *cloud, const struct kind *kind, const char *project, json_t *names)
{
    uint64_t count = 0;

    for (const struct mirror_record *r = NULL; (r = next_of(cloud, kind, project, r)); count++)
        if (names && count < PROJECT_NAMES_SHOWN)
            json_array_append_new(names, json_string(label_of(r->message)));
    return count;
}

uint64_t project_records_list(struct cloud *cloud, const char *project, json_t *owned)
{
    uint64_t sum = 0;

    for (const struct kind *kind = kinds; kind < kinds + REST_COUNT(kinds); kind++) {
        json_t *names = json_array();
        uint64_t count = count_of(cloud, kind, project, names);
        if (count)
            json_array_append_new(owned, json_pack("{s:s, s:I, s:O}", "kind", kind->name, "count",
                                                   (json_int_t)count, "names", names));
        json_decref(names);
        sum += count;
    }
    return sum;
}

void project_records_orphaned(struct cloud *cloud, json_t *owners)
{
    struct identity_project project;

    for (const struct kind *kind = kinds; kind < kinds + REST_COUNT(kinds); kind++) {
        const struct mirror *mirror = mirror_of(cloud, kind);
        for (const struct mirror_record *r = mirror->first[mirror_kind_of(mirror, kind->prefix)]; r;
             r = r->after) {
            const char *owner = record_text(r->message, owner_field(kind));
            if (owner[0] && !is_protected_backup(r->message) &&
                identity_project(cloud->services->identity, slice_str(owner), &project) != 0)
                json_object_set_new(owners, owner, json_false());
        }
    }
}

/* --- Rounds. --- */

WAITS static int delete_record(struct step *step)
{
    if (strcmp(record_text(step->record, "status"), "deleting") == 0 ||
        strcmp(record_text(step->record, "task_state"), "deleting") == 0) {
        step->round->unfinished = true;
        return 0;
    }
    int status = step->kind->delete ? step->kind->delete (step) : ask(step, "DELETE", "", NULL);
    if (status != 0)
        return status;
    progress_finish_step();
    const struct mirror *mirror = mirror_of(step->round->cloud, step->kind);
    if (mirror_get(mirror, mirror_kind_of(mirror, step->kind->prefix), step->id))
        step->round->unfinished = true;
    else
        step->round->removed++;
    return 0;
}

WAITS static void each_record(struct project_round *round, const struct kind *kind,
                              WAITS int (*act)(struct step *step))
{
    const struct mirror *mirror = mirror_of(round->cloud, kind);
    json_t *keys = json_array();
    struct arena arena;

    /* Requests wait, and no record is held across that. */
    for (const struct mirror_record *r = NULL; (r = next_of(round->cloud, kind, round->project, r));)
        json_array_append_new(keys, json_string(r->key));
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (size_t i = 0; i < json_array_size(keys) && !project_round_over(round); i++) {
        const struct mirror_record *record = mirror_find(mirror, mirror_kind_of(mirror, kind->prefix),
                                                         json_string_value(json_array_get(keys, i)));
        if (!record || strcmp(record_text(record->message, owner_field(kind)), round->project) != 0)
            continue;
        arena_reset(&arena);
        struct step step = {round, kind, record_copy(&arena, record->message), NULL,
                            caller_new(round, &arena)};
        if (!step.record || !step.caller) {
            round->unfinished = true;
            break;
        }
        step.id = record_text(step.record, "id");
        int status = act(&step);
        if (status)
            project_obstacle(round, "%s %s: %s", kind->name, step.id, step.caller->message);
        if (status >= 500)
            error_set(&round->fault, -EIO, "%s %s: %s", kind->name, step.id, step.caller->message);
        round->unfinished |= status >= 500;
    }
    arena_done(&arena);
    json_decref(keys);
}

void project_records_stop(struct project_round *round)
{
    for (const struct kind *kind = kinds; kind < kinds + REST_COUNT(kinds); kind++)
        if (kind->stop)
            each_record(round, kind, kind->stop);
}

WAITS static uint64_t delete_stage(struct project_round *round, enum stage stage)
{
    uint64_t left = 0;

    for (const struct kind *kind = kinds; kind < kinds + REST_COUNT(kinds); kind++)
        if (kind->stage == stage)
            each_record(round, kind, delete_record);
    for (const struct kind *kind = kinds; kind < kinds + REST_COUNT(kinds); kind++)
        left += kind->stage == stage ? count_of(round->cloud, kind, round->project, NULL) : 0;
    return left;
}

uint64_t project_records_delete(struct project_round *round)
{
    uint64_t left = delete_stage(round, FIRST);

    return left ? left : delete_stage(round, AFTER_SERVERS);
}

void project_records_delete_last(struct project_round *round)
{
    static const struct kind settings[] = {
        {.service = NOVA, .path = "/os-quota-sets"},   {.service = CINDER, .path = "/os-quota-sets"},
        {.service = CINDER, .path = "/default-types"}, {.service = NEUTRON, .path = "/quotas"},
        {.service = OCTAVIA, .path = "/lbaas/quotas"}, {.service = MANILA, .path = "/quota-sets"},
    };
    struct arena arena;

    delete_stage(round, LAST);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct step step = {.round = round, .id = round->project, .caller = caller_new(round, &arena)};
    for (size_t i = 0; step.caller && i < REST_COUNT(settings); i++) {
        step.kind = &settings[i];
        if (ask(&step, "DELETE", "", NULL) < 500)
            continue;
        error_set(&round->fault, -EIO, "%s: %s", step.kind->path, step.caller->message);
        round->unfinished = true;
    }
    arena_done(&arena);
}
