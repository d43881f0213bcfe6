/* cluster/admin/calls.c - see calls.h. */
#include "cluster/admin/calls.h"

#include <string.h>

#include "cluster/admin/cluster_join.h"
#include "cluster/admin/control_backups.h"
#include "cluster/admin/disk_maintenance.h"
#include "cluster/admin/growth.h"
#include "cluster/admin/handlers.h"
#include "cluster/admin/health.h"
#include "cluster/admin/host_calls.h"
#include "cluster/admin/login_calls.h"
#include "cluster/admin/node_calls.h"
#include "cluster/admin/reconcile.h"
#include "cluster/admin/replication_calls.h"
#include "cluster/admin/target_calls.h"
#include "cluster/admin/project_calls.h"
#include "cluster/admin/traffic.h"
#include "cluster/admin/usage.h"
#include "cluster/admin/volume_backups.h"
#include "cluster/cloud_actions.h"
#include "cluster/drives/class_calls.h"
#include "cluster/drives/healing.h"
#include "cluster/drives/rebuild.h"
#include "cluster/drives/recover.h"
#include "cluster/drives/ring_calls.h"
#include "cluster/drives/ring_direct.h"
#include "cluster/drives/ring_preview.h"
#include "cluster/drives/stop.h"

/* clang-format off */
#define ROW(method_, socket, api, action_, run_) \
    .method = (method_), .path[ADMIN_SOCKET] = (socket), .path[ADMIN_API] = (api), .action = (action_), .run = (run_)
#define GET(socket, api, run)  ROW("GET", socket, api, ACTION_CLUSTER_STATUS, run)
#define POST(socket, api, run) ROW("POST", socket, api, ACTION_CLUSTER_CHANGE, run)
#define AT(where_, name)       .where = ADMIN_AT_##where_, .path[ADMIN_RPC] = (name)
#define M(name_, kind_, flags_) {.name = (name_), .kind = ADMIN_##kind_, .flags = (flags_)}
#define DEVICE      {"device", ADMIN_COUNT, ADMIN_REQUIRED, "drive"}
#define RING        M("ring", TEXT, ADMIN_SOCKET_ONLY)
#define RING_CHANGE M("action", TEXT, ADMIN_REQUIRED), M("devices", LIST, 0), M("node", COUNT, 0), M("weight", NUMBER, 0), RING
#define NAME        M("name", TEXT, ADMIN_REQUIRED)
#define TARGET \
    NAME, M("endpoint", TEXT, 0), M("region", TEXT, 0), M("access_key", TEXT, 0), M("secret_key", TEXT, 0), M("ca", TEXT, 0), \
    M("bucket", TEXT, 0), M("prefix", TEXT, 0), M("realm", TEXT, 0), M("projects", LIST, 0), M("all_projects", FLAG, 0), \
    M("bytes_per_s", COUNT, 0), M("check", FLAG, 0)

/* Commands also send three members that the handler does not read: 'kind' to backup, 'ring' to pace, 'what' to replace. */
const struct admin_call admin_calls[] = {
    {GET("/cluster/status", "/status", cluster_status), .early = true},
    {GET("/health", "/health", health_call), .early = true},
    {GET(NULL, "/verdict", health_verdict)},
    {GET("/usage", "/usage", usage_call), .members = {M("buckets", FLAG, ADMIN_SOCKET_ONLY)}},
    {ROW("POST", "/projects/owned", "/projects/owned", ACTION_CLUSTER_REMOVE_PROJECT, project_call_show),
     .members = {M("project", TEXT, ADMIN_REQUIRED)}},
    {ROW("POST", "/projects/remove", "/projects/remove", ACTION_CLUSTER_REMOVE_PROJECT, project_call_remove),
     .members = {M("project", TEXT, ADMIN_REQUIRED)}},
    {GET(NULL, "/traffic", traffic_call), .members = {M("seconds", TEXT, 0)}},
    {GET(NULL, NULL, traffic_local), AT(NODE, "traffic"), .members = {M("step", COUNT, ADMIN_REQUIRED)}},

    {GET("/cluster/stop-obstacles", NULL, stop_obstacles), .members = {M("node", COUNT, 0), M("max_age_ms", COUNT, 0)}},
    {ROW("POST", "/cluster/token", "/join-token", ACTION_CLUSTER_JOIN, cluster_token), .early = true,
     .members = {M("roles", TEXT, ADMIN_API_REQUIRED), M("seconds", COUNT, 0)}},
    {POST("/cluster/remove", NULL, cluster_remove), .early = true, .members = {M("node", COUNT, 0)}},
    {POST("/cluster/roles", NULL, cluster_set_roles),
     .members = {M("roles", TEXT, ADMIN_REQUIRED), M("token", TEXT, 0), M("check", FLAG, 0)}},
    {POST("/cluster/public-address", "/public-address", cluster_set_public_address), .members = {M("address", TEXT, ADMIN_REQUIRED)}},
    {POST("/cluster/add-policy", NULL, cluster_add_policy), .members = {M("name", TEXT, ADMIN_REQUIRED)}},
    {POST("/cluster/raise-metadata", NULL, growth_raise_metadata), .members = {M("policy", TEXT, ADMIN_REQUIRED)}},
    {POST("/cluster/set-default", NULL, growth_set_default), .members = {M("policy", TEXT, ADMIN_REQUIRED)}},
    {POST("/cluster/remove-policy", NULL, growth_remove_policy), .members = {M("policy", TEXT, ADMIN_REQUIRED), M("to", TEXT, 0)}},
    {GET("/volume-backups", "/volume-backups", volume_backups_known), .members = {M("id", TEXT, 0), M("target", TEXT, 0)}},
    {POST("/volume-backups/verify", "/volume-backups/verify", volume_backups_verify), .members = {M("id", TEXT, ADMIN_REQUIRED)}},
    {POST("/volume-backups/list", "/volume-backups/list", volume_backups_list),
     .members = {M("target", TEXT, ADMIN_REQUIRED), M("recovery_key", TEXT, ADMIN_REQUIRED), M("marker", TEXT, 0), M("id", TEXT, 0)}},
    {POST("/volume-backups/import", "/volume-backups/import", volume_backups_import),
     .members = {M("target", TEXT, ADMIN_REQUIRED), M("recovery_key", TEXT, ADMIN_REQUIRED), M("marker", TEXT, 0), M("id", TEXT, 0),
                 M("project", TEXT, 0), M("take_over", FLAG, 0)}},
    {GET("/migrations", NULL, growth_migrations)},
    {GET("/migrations/accounts", NULL, growth_accounts)},
    {POST("/migrations", NULL, growth_migrate),
     .members = {M("policy", TEXT, ADMIN_REQUIRED), M("account", TEXT, ADMIN_REQUIRED), M("bucket", TEXT, 0), M("from", TEXT, 0),
                 M("after", TEXT, 0)}},
    {POST("/cluster/backup", NULL, cluster_backup), .early = true,
     .members = {M("from", TEXT, 0), M("keys_read", FLAG, 0), M("after", INTEGER, 0), M("until", INTEGER, 0),
                 M("records", INTEGER, 0), M("kind", COUNT, 0)}},
    {POST("/cluster/backup-written", NULL, health_note_backup), .early = true},
    {GET("/recovery-key", "/recovery-key", control_backups_key), .early = true},
    {ROW("POST", "/recovery-key", "/recovery-key", ACTION_CLUSTER_JOIN, control_backups_new_key), .early = true, .members = {M("replace", FLAG, 0)}},
    {GET("/control-backups", "/control-backups", control_backups_list)},
    {POST("/control-backups", "/control-backups", control_backups_now)},
    {GET(NULL, NULL, control_backups_here), AT(NODE, "backups")},
    {POST(NULL, NULL, control_backup_receive), AT(NODE, "store-backup"),
     .members = {M("name", TEXT, ADMIN_REQUIRED), M("size", COUNT, ADMIN_REQUIRED), M("offset", COUNT, ADMIN_REQUIRED), M("bytes", TEXT, ADMIN_REQUIRED)}},
    {GET("/restore-report", "/restore-report", restore_report)},
    {POST("/restore-report/dismiss", "/restore-report/dismiss", restore_dismiss)},
    {GET(NULL, NULL, disk_census_page), AT(NODE, "disks"), .members = {M("device", COUNT, ADMIN_REQUIRED), M("from", TEXT, ADMIN_REQUIRED)}},
    {GET(NULL, NULL, disk_maintenance_report), AT(NODE, "disk-totals")},
    {POST(NULL, "/nodes/reload", node_reload), AT(NODE, "reload"), .members = {M("node", COUNT, ADMIN_REQUIRED)}},

    {POST("/cluster/add-drive", "/drives/add", node_add_drive), AT(NODE, "add-drive"),
     .members = {M("node", COUNT, ADMIN_API_ONLY | ADMIN_REQUIRED), M("path", TEXT, ADMIN_API_REQUIRED),
                 M("paths", LIST, ADMIN_SOCKET_ONLY), M("weight", COUNT, ADMIN_SOCKET_ONLY), M("class", TEXT, ADMIN_SOCKET_ONLY)}},
    {POST("/cluster/fail-drive", "/drives/fail", node_fail_drive), AT(DRIVE, "fail-drive"), .members = {DEVICE}},
    {POST("/cluster/remove-drive", "/drives/remove", cluster_remove_drive), AT(DRIVE_IF_UP, "remove-drive"), .members = {DEVICE}},
    {POST("/healing/replace", NULL, healing_replace), .members = {DEVICE, M("what", TEXT, 0), M("class", TEXT, 0)}},
    {POST(NULL, "/drives/replace", node_replace_drive), AT(DRIVE, "replace-drive"), .members = {DEVICE}},

    {GET("/rings", "/rings", ring_call_status), .members = {M("ring", TEXT, 0)}},
    {GET("/rings/files", NULL, ring_call_files), .members = {RING}},
    {GET("/rings/locate", NULL, ring_call_locate), .members = {M("object", TEXT, ADMIN_REQUIRED)}},
    {POST(NULL, "/rings/preview", ring_call_preview), .members = {RING_CHANGE}},
    {POST("/rings/change", "/rings/change", ring_call_change), .members = {RING_CHANGE}},
    {POST("/rings/grow", NULL, ring_call_grow), .members = {M("part_power", COUNT, ADMIN_REQUIRED), RING}},
    {POST("/rings/overload", NULL, ring_call_overload), .members = {M("overload", NUMBER, ADMIN_REQUIRED), RING}},
    {POST("/rings/disperse", NULL, ring_call_disperse), .members = {M("force", FLAG, 0), RING}},
    {POST("/rings/apply", "/rings/apply", ring_call_apply), .members = {RING}},
    {POST("/rings/discard", "/rings/discard", ring_call_discard), .members = {RING}},
    {POST("/rings/pace", "/rings/pace", ring_call_pace),
     .members = {M("paused", FLAG, 0), M("bytes_s", COUNT, 0), M("step", COUNT, ADMIN_SOCKET_ONLY), RING}},

    {GET("/hosts", "/hosts", host_call_status)},
    {POST("/hosts/auto-restart", "/hosts/auto-restart", host_call_auto_restart), .members = {M("on", FLAG, ADMIN_REQUIRED)}},
    {POST("/hosts/drain", "/hosts/drain", host_call_drain), .members = {M("host", TEXT, ADMIN_REQUIRED), M("on", FLAG, ADMIN_REQUIRED)}},

    {GET("/logins", NULL, login_call_list)},
    {POST("/logins/ldap", NULL, login_call_ldap),
     .members = {NAME, M("url", TEXT, 0), M("base_dn", TEXT, 0), M("bind_dn", TEXT, 0), M("bind_password", TEXT, 0), M("ca", TEXT, 0),
                 M("user_filter", TEXT, 0), M("group_filter", TEXT, 0), M("name_attribute", TEXT, 0), M("interval_s", COUNT, 0),
                 M("grace_s", COUNT, 0), M("grants", LIST, 0), M("s3_project", TEXT, 0)}},
    {POST("/logins/oidc", NULL, login_call_oidc),
     .members = {NAME, M("issuer", TEXT, 0), M("client_id", TEXT, 0), M("client_secret", TEXT, 0), M("ca", TEXT, 0), M("scope", TEXT, 0),
                 M("groups_claim", TEXT, 0), M("audiences", LIST, 0), M("authorization_ttl", COUNT, 0), M("grants", LIST, 0),
                 M("s3_project", TEXT, 0)}},
    {POST("/logins/test", NULL, login_call_test), .members = {NAME, M("user", TEXT, 0), M("password", TEXT, 0), M("token", TEXT, 0)}},
    {POST("/logins/confirm", NULL, login_call_confirm), .members = {NAME}},
    {POST("/logins/remove", NULL, login_call_remove), .members = {NAME}},

    {GET("/targets", "/targets", target_call_list)},
    {POST("/targets/add", "/targets/add", target_call_add), .members = {TARGET}},
    {POST("/targets/set", "/targets/set", target_call_set), .members = {TARGET}},
    {POST("/replication/resync", "/replication/resync", replication_call_resync),
     .members = {M("project", TEXT, ADMIN_REQUIRED), M("bucket", TEXT, ADMIN_REQUIRED)}},
    {GET("/replication/failed", "/replication/failed", replication_call_failed),
     .members = {M("project", TEXT, ADMIN_REQUIRED), M("bucket", TEXT, ADMIN_REQUIRED), M("marker", TEXT, 0), M("version_marker", TEXT, 0)}},
    {POST("/targets/check", "/targets/check", target_call_check), .members = {NAME}},
    {POST("/targets/remove", "/targets/remove", target_call_remove), .members = {NAME}},

    {GET("/classes", NULL, class_call_status)},
    {POST("/classes/set", NULL, class_call_set),
     .members = {M("class", TEXT, ADMIN_REQUIRED), M("devices", LIST, ADMIN_REQUIRED), M("force", FLAG, 0)}},
    {POST("/classes/bind", NULL, class_call_bind),
     .members = {M("subject", TEXT, ADMIN_REQUIRED), M("class", TEXT, ADMIN_REQUIRED), M("force", FLAG, 0)}},

    {GET("/rebuild", "/rebuild", rebuild_status)},
    {POST("/rebuild/set", "/rebuild", rebuild_set), .members = {M("after_seconds", COUNT, 0), M("max_percent", COUNT, 0)}},
    {POST("/rebuild/maintenance", "/maintenance", rebuild_maintenance),
     .members = {M("on", FLAG, ADMIN_REQUIRED), M("node", COUNT, 0), M("force", FLAG, 0), M("checked_with", LIST, ADMIN_SOCKET_ONLY)}},
    {GET("/healing/status", "/repair", healing_status)},
    {POST("/healing/set", "/repair", healing_set),
     .members = {M("what", TEXT, ADMIN_REQUIRED), M("paused", FLAG, 0), M("start", FLAG, 0), M("bytes_per_s", INTEGER, 0),
                 M("strict_writes", FLAG, ADMIN_SOCKET_ONLY)}},
    {GET("/healing/recover", NULL, recover_plan)},
    {POST("/healing/recover", NULL, recover_begin), .members = {M("lost", LIST, ADMIN_REQUIRED)}},
    {ROW("POST", "/healing/lost", "/lost", ACTION_CLUSTER_LOST, lost_list), .members = {M("device", COUNT, 0), M("from", LIST, 0), M("serving", COUNT, 0)}},
    {0},
};
/* clang-format on */

const struct admin_call *admin_find(const struct admin_call *calls, enum admin_via via, struct slice method,
                                    struct slice path)
{
    const struct admin_call *found = NULL;

    for (const struct admin_call *call = calls; call->method; call++)
        if (call->path[via] && slice_equal(path, slice_str(call->path[via])) &&
            (!found || slice_equal(method, slice_str(call->method))))
            found = call;
    return found;
}

static bool has_kind(const json_t *value, enum admin_kind kind)
{
    switch (kind) {
    case ADMIN_TEXT:
        return json_is_string(value) && strlen(json_string_value(value)) == json_string_length(value);
    case ADMIN_FLAG:
        return json_is_boolean(value);
    case ADMIN_COUNT:
        return json_is_integer(value) && json_integer_value(value) >= 0;
    case ADMIN_INTEGER:
        return json_is_integer(value);
    case ADMIN_NUMBER:
        return json_is_number(value);
    case ADMIN_LIST:
        return json_is_array(value);
    }
    return false;
}

static bool is_offered(const struct admin_member *member, enum admin_via via)
{
    return !(member->flags & (via == ADMIN_SOCKET ? ADMIN_API_ONLY : ADMIN_SOCKET_ONLY));
}

static bool takes(const struct admin_call *call, enum admin_via via, const char *name)
{
    for (const struct admin_member *m = call->members; m->name; m++)
        if (strcmp(m->name, name) == 0)
            return is_offered(m, via);
    return false;
}

static int take_alias(const struct admin_member *member, json_t *request, struct error *err)
{
    json_t *value = member->alias ? json_object_get(request, member->alias) : NULL;

    if (!value)
        return 0;
    if (json_object_get(request, member->name))
        return error_set(err, -E_SYNTAX, "give '%s' or '%s', not both", member->name, member->alias);
    if (json_object_set(request, member->name, value) != 0)
        return error_set(err, -ENOMEM, "no memory");
    json_object_del(request, member->alias);
    return 0;
}

int admin_check(const struct admin_call *call, enum admin_via via, json_t *request, struct error *err)
{
    static const char *const kinds[] = {[ADMIN_TEXT] = "a string",
                                        [ADMIN_FLAG] = "true or false",
                                        [ADMIN_COUNT] = "an integer that is not negative",
                                        [ADMIN_INTEGER] = "an integer",
                                        [ADMIN_NUMBER] = "a number",
                                        [ADMIN_LIST] = "a list"};
    unsigned required = via == ADMIN_SOCKET ? ADMIN_REQUIRED : ADMIN_REQUIRED | ADMIN_API_REQUIRED;
    bool changes = strcmp(call->method, "GET") != 0;

    for (const struct admin_member *m = call->members; m->name; m++) {
        int rc = take_alias(m, request, err);
        if (rc)
            return rc;
    }
    for (void *at = json_object_iter(request); at && changes; at = json_object_iter_next(request, at))
        if (!takes(call, via, json_object_iter_key(at)))
            return error_set(err, -E_SYNTAX, "this call takes no '%s'", json_object_iter_key(at));
    for (const struct admin_member *m = call->members; m->name; m++) {
        const json_t *value = json_object_get(request, m->name);

        if (is_offered(m, via) && (value ? !has_kind(value, m->kind) : m->flags & required))
            return error_set(err, -E_SYNTAX, "'%s' must be %s", m->name, kinds[m->kind]);
    }
    return 0;
}
