/* admin/api/calls.c - see calls.h. */
#include "admin/api/calls.h"

#include "admin/acme/acme.h"
#include "admin/activity/activity.h"
#include "admin/alerts/alerts.h"
#include "admin/alerts/project_alerts.h"
#include "admin/api/drive_lists.h"
#include "admin/health/drive_monitor.h"
#include "admin/history/history.h"
#include "admin/api/cluster_join.h"
#include "admin/api/guarded_calls.h"
#include "admin/backup/control/control_backups.h"
#include "admin/health/disk_maintenance.h"
#include "admin/policies/growth.h"
#include "admin/policies/two_rooms.h"
#include "admin/handlers.h"
#include "admin/health/health.h"
#include "admin/health/host_calls.h"
#include "admin/api/departure.h"
#include "admin/api/login_calls.h"
#include "admin/api/node_calls.h"
#include "admin/api/node_zone.h"
#include "admin/api/plain_http.h"
#include "admin/backup/recover/disaster.h"
#include "admin/backup/protect/protection.h"
#include "admin/backup/control/reconcile.h"
#include "admin/api/replication_calls.h"
#include "admin/api/secrets.h"
#include "admin/api/shutdown_calls.h"
#include "admin/api/target_calls.h"
#include "admin/projects/buckets.h"
#include "admin/projects/encryption_calls.h"
#include "admin/projects/exposure.h"
#include "admin/projects/project_calls.h"
#include "admin/projects/removal_job.h"
#include "admin/projects/user_keys.h"
#include "admin/health/traffic.h"
#include "admin/health/usage.h"
#include "admin/backup/recover/volume_backups.h"
#include "admin/top/top.h"
#include "admin/usage/metering.h"
#include "admin/usage/prices.h"
#include "admin/cloud_actions.h"
#include "cluster/drives/class_calls.h"
#include "cluster/drives/healing.h"
#include "admin/lost.h"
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
#define SEARCH      M("find", TEXT, 0), M("since", TEXT, 0), M("until", TEXT, 0), M("marker", TEXT, 0), M("limit", TEXT, 0)
#define TARGET \
    NAME, M("endpoint", TEXT, 0), M("region", TEXT, 0), M("access_key", TEXT, 0), M("secret_key", TEXT, 0), M("ca", TEXT, 0), \
    M("bucket", TEXT, 0), M("prefix", TEXT, 0), M("realm", TEXT, 0), M("projects", LIST, 0), M("all_projects", FLAG, 0), \
    M("bytes_per_s", COUNT, 0), M("verify_days", COUNT, 0), M("verify_budget", INTEGER, 0), M("check", FLAG, 0)

/* Commands also send three members that the handler does not read: 'kind' to backup, 'ring' to pace, 'what' to replace. */
const struct admin_call admin_calls[] = {
    {GET("/cluster/status", "/status", cluster_status), .early = true},
    {GET("/health", "/health", health_call), .early = true},
    {GET(NULL, "/verdict", health_verdict)},
    {GET("/usage", "/usage", usage_call), .members = {M("buckets", FLAG, ADMIN_SOCKET_ONLY)}},
    {GET("/usage/month", "/usage/month", metering_call_month), .members = {M("month", TEXT, 0), M("project", TEXT, 0), M("format", TEXT, 0)}},
    {GET("/prices", "/prices", prices_call_show), .members = {M("month", TEXT, 0)}},
    {POST("/prices", "/prices", prices_call_set), .members = {M("month", TEXT, 0), M("currency", TEXT, 0), M("prices", LIST, 0)}},
    {GET("/projects", NULL, project_call_list)},
    {ROW("POST", NULL, "/projects/buckets", ACTION_CLUSTER_REMOVE_PROJECT, buckets_call_list)},
    {ROW("POST", "/projects/owned", "/projects/owned", ACTION_CLUSTER_REMOVE_PROJECT, project_call_show),
     .members = {M("project", TEXT, ADMIN_REQUIRED)}},
    {ROW("POST", "/projects/remove", "/projects/remove", ACTION_CLUSTER_REMOVE_PROJECT, project_call_remove),
     .members = {M("project", TEXT, ADMIN_REQUIRED)}},
    {ROW("POST", NULL, "/projects/removal", ACTION_CLUSTER_REMOVE_PROJECT, removal_call_begin),
     .members = {M("project", TEXT, ADMIN_REQUIRED)}},
    {ROW("POST", NULL, "/projects/removal-state", ACTION_CLUSTER_REMOVE_PROJECT, removal_call_show),
     .members = {M("project", TEXT, ADMIN_REQUIRED)}},
    {POST("/users/keys", "/users/keys", user_keys_list), .members = {M("user", TEXT, 0), M("project", TEXT, 0), M("marker", TEXT, 0)}},
    {POST("/users/hand-over", "/users/hand-over", user_keys_hand_over),
     .members = {M("user", TEXT, ADMIN_REQUIRED), M("project", TEXT, 0), M("marker", TEXT, 0)}},
    {GET("/exposure", "/exposure", exposure_call), .members = {M("unused_days", TEXT, 0), M("objects", TEXT, 0), M("marker", TEXT, 0)}},
    {GET("/encryption", NULL, encryption_call_show)},
    {POST("/encryption", NULL, encryption_call_set), .members = {M("on", FLAG, ADMIN_REQUIRED), M("project", TEXT, 0)}},
    {GET("/top", "/top", top_call)},
    {GET(NULL, NULL, top_call_for_node), AT(NODE, "top"), .members = {M("tenants", FLAG, 0)}},
    {GET(NULL, NULL, top_call_sample), AT(NODE, "top-sample")},
    {GET(NULL, "/traffic", traffic_call), .members = {M("seconds", TEXT, 0)}},
    {GET(NULL, NULL, traffic_local), AT(NODE, "traffic"), .members = {M("step", COUNT, ADMIN_REQUIRED)}},

    {GET("/cluster/stop-obstacles", NULL, stop_obstacles), .members = {M("node", COUNT, 0), M("max_age_ms", COUNT, 0)}},
    {ROW("POST", "/cluster/token", NULL, ACTION_CLUSTER_JOIN, cluster_token), .early = true, .members = {M("roles", TEXT, 0), M("seconds", COUNT, 0)}},
    {ROW("POST", NULL, "/join-token", ACTION_CLUSTER_JOIN, guarded_call_token), .early = true,
     .members = {M("roles", TEXT, ADMIN_API_REQUIRED), M("seconds", COUNT, 0)}},
    {POST("/cluster/remove", NULL, departure_call), .early = true, .members = {M("node", COUNT, 0), M("force", FLAG, 0)}},
    {POST("/cluster/roles", NULL, cluster_set_roles),
     .members = {M("roles", TEXT, ADMIN_REQUIRED), M("token", TEXT, 0), M("check", FLAG, 0), M("force", FLAG, 0)}},
    {GET("/cluster/address-check", NULL, cluster_check_address), .members = {M("address", TEXT, ADMIN_REQUIRED)}},
    {POST("/cluster/zone", NULL, node_zone_set), AT(NODE, "set-zone"), .members = {M("zone", COUNT, ADMIN_REQUIRED), M("nodes", LIST, ADMIN_REQUIRED)}},
    {POST("/cluster/public-address", "/public-address", cluster_set_public_address), .members = {M("address", TEXT, ADMIN_REQUIRED)}},
    {GET("/cluster/plain-http", NULL, plain_http_show)},
    {POST("/cluster/plain-http", NULL, plain_http_change), .members = {M("allow", FLAG, ADMIN_REQUIRED)}},
    {GET(NULL, NULL, plain_http_show_own), AT(NODE, "plain-http")},
    {GET("/cluster/secrets", NULL, secrets_show)},
    {POST("/cluster/secrets", NULL, secrets_replace), .members = {M("begin", FLAG, 0), M("finish", FLAG, 0)}},
    {POST(NULL, NULL, secrets_step), AT(NODE, "secrets"), .members = {M("lead", FLAG, 0), M("ca_key", TEXT, 0), M("restart", FLAG, 0)}},
    {POST("/cluster/add-policy", NULL, cluster_add_policy), .members = {M("name", TEXT, ADMIN_REQUIRED)}},
    {POST("/cluster/raise-metadata", NULL, growth_raise_metadata), .members = {M("policy", TEXT, ADMIN_REQUIRED)}},
    {POST("/cluster/two-rooms", NULL, two_rooms_call), .members = {M("apply", FLAG, 0), M("keep", LIST, 0)}},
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
    {ROW("POST", "/recovery-key", NULL, ACTION_CLUSTER_JOIN, control_backups_new_key), .early = true, .members = {M("replace", FLAG, 0)}},
    {ROW("POST", NULL, "/recovery-key", ACTION_CLUSTER_JOIN, guarded_call_new_key), .early = true, .members = {M("replace", FLAG, 0)}},
    {GET("/control-backups", "/control-backups", control_backups_list)},
    {POST("/control-backups", "/control-backups", control_backups_now)},
    {GET(NULL, NULL, control_backups_here), AT(NODE, "backups")},
    {POST(NULL, NULL, control_backup_receive), AT(NODE, "store-backup"),
     .members = {M("name", TEXT, ADMIN_REQUIRED), M("size", COUNT, ADMIN_REQUIRED), M("offset", COUNT, ADMIN_REQUIRED), M("bytes", TEXT, ADMIN_REQUIRED)}},
    {GET("/restore-report", "/restore-report", restore_report)},
    {POST("/restore-report/dismiss", "/restore-report/dismiss", restore_dismiss)},
    {GET("/protection", "/protection", protection_call_status)},
    {POST("/protection/start", "/protection/start", protection_call_start),
     .members = {M("target", TEXT, ADMIN_REQUIRED), M("project", TEXT, 0), M("all", FLAG, 0), M("every", TEXT, 0), M("at", TEXT, 0),
                 M("keep_last", COUNT, 0), M("keep_hourly", COUNT, 0), M("keep_daily", COUNT, 0), M("keep_weekly", COUNT, 0),
                 M("keep_monthly", COUNT, 0), M("keep_yearly", COUNT, 0)}},
    {POST("/protection/stop", "/protection/stop", protection_call_stop), .members = {M("project", TEXT, 0), M("all", FLAG, 0)}},
    {POST("/protection/now", "/protection/now", protection_call_now)},
    {GET(NULL, NULL, protection_call_reach), AT(NODE, "target-reach")},
    {GET("/protection/erasable", NULL, protection_call_erasable), .members = {M("id", TEXT, 0), M("project", TEXT, 0), M("bucket", TEXT, 0)}},
    {POST("/protection/erase", NULL, protection_call_erase), .members = {M("id", TEXT, 0), M("project", TEXT, 0), M("bucket", TEXT, 0)}},
    {GET("/recovery", NULL, disaster_call_status), .early = true},
    {POST("/recovery/import", NULL, disaster_call_import)},
    {POST("/recovery/room", NULL, disaster_call_room), .members = {M("needs", LIST, ADMIN_REQUIRED)}},
    {POST("/recovery/take-over", NULL, disaster_call_take_over)},
    {POST("/recovery/data", NULL, disaster_call_data), .members = {M("give_up", FLAG, 0), M("no_early_start", FLAG, 0)}},
    {GET(NULL, NULL, disaster_call_held), AT(NODE, "held"), .early = true, .members = {M("node", COUNT, ADMIN_REQUIRED)}},
    {GET(NULL, NULL, disk_census_page), AT(NODE, "disks"), .members = {M("device", COUNT, ADMIN_REQUIRED), M("from", TEXT, ADMIN_REQUIRED), M("slots", LIST, 0)}},
    {GET(NULL, NULL, disk_maintenance_report), AT(NODE, "disk-totals")},
    {POST(NULL, "/nodes/reload", node_reload), AT(NODE, "reload"), .members = {M("node", COUNT, ADMIN_REQUIRED)}},

    {POST("/cluster/add-drive", "/drives/add", node_add_drive), AT(NODE, "add-drive"),
     .members = {M("node", COUNT, ADMIN_API_ONLY | ADMIN_REQUIRED), M("path", TEXT, ADMIN_API_REQUIRED),
                 M("paths", LIST, ADMIN_SOCKET_ONLY), M("weight", COUNT, ADMIN_SOCKET_ONLY), M("class", TEXT, ADMIN_SOCKET_ONLY)}},
    {POST("/cluster/fail-drive", "/drives/fail", node_fail_drive), AT(DRIVE, "fail-drive"), .members = {DEVICE}},
    {POST("/cluster/clear-errors", NULL, drive_monitor_clear_errors), .members = {DEVICE}},
    {POST("/cluster/remove-drive", "/drives/remove", cluster_remove_drive), AT(DRIVE_IF_UP, "remove-drive"), .members = {DEVICE}},
    {POST("/healing/replace", NULL, healing_replace), .members = {DEVICE, M("what", TEXT, 0), M("class", TEXT, 0), M("force", FLAG, 0)}},
    {POST(NULL, "/drives/replace", node_replace_drive), AT(DRIVE, "replace-drive"), .members = {DEVICE}},

    {GET("/rings", NULL, ring_status_with_disks), .members = {M("ring", TEXT, 0)}},
    {GET(NULL, "/rings", ring_call_status), .members = {M("ring", TEXT, 0)}},
    {GET("/rings/files", NULL, ring_call_files), .members = {RING}},
    {GET("/rings/locate", NULL, ring_call_locate), .members = {M("object", TEXT, ADMIN_REQUIRED)}},
    {POST(NULL, "/rings/preview", ring_call_preview), .members = {RING_CHANGE}},
    {POST("/rings/change", "/rings/change", ring_call_change), .members = {RING_CHANGE, M("force", FLAG, ADMIN_SOCKET_ONLY)}},
    {POST("/rings/grow", NULL, ring_call_grow), .members = {M("part_power", COUNT, ADMIN_REQUIRED), RING}},
    {POST("/rings/overload", NULL, ring_call_overload), .members = {M("overload", NUMBER, ADMIN_REQUIRED), RING}},
    {POST("/rings/disperse", NULL, ring_call_disperse), .members = {M("force", FLAG, 0), RING}},
    {POST("/rings/apply", "/rings/apply", ring_call_apply), .members = {RING}},
    {POST("/rings/discard", "/rings/discard", ring_call_discard), .members = {RING}},
    {POST("/rings/pace", "/rings/pace", ring_call_pace),
     .members = {M("paused", FLAG, 0), M("bytes_s", COUNT, 0), M("step", COUNT, ADMIN_SOCKET_ONLY), RING}},

    {GET("/alerts", "/alerts", alerts_call_show), .early = true},
    {POST("/alerts/set", "/alerts/set", alerts_call_set),
     .members = {M("mail", LIST, 0), M("smtp", TEXT, 0), M("from", TEXT, 0), M("user", TEXT, 0), M("password", TEXT, 0), M("plain", FLAG, 0),
                 M("webhook", TEXT, 0), M("heartbeat", TEXT, 0), M("ca", TEXT, 0), M("delay", COUNT, 0), M("off", FLAG, 0),
                 M("project_webhooks", TEXT, 0), M("more_webhooks", LIST, 0), M("oauth_url", TEXT, 0), M("oauth_client_id", TEXT, 0),
                 M("oauth_scope", TEXT, 0), M("format", TEXT, 0)}},
    {POST("/alerts/add", "/alerts/add", alerts_call_add),
     .members = {M("name", TEXT, ADMIN_REQUIRED), M("mail", LIST, 0), M("webhook", TEXT, 0), M("format", TEXT, 0), M("severity", TEXT, 0)}},
    {POST("/alerts/remove", "/alerts/remove", alerts_call_remove), .members = {M("name", TEXT, ADMIN_REQUIRED)}},
    {POST("/alerts/test", "/alerts/test", alerts_call_test), .early = true, .members = {M("name", TEXT, 0)}},

    {GET("/activity", "/activity", activity_call), .early = true, .members = {SEARCH, M("project", TEXT, 0)}},
    {GET(NULL, NULL, activity_call_here), AT(NODE, "activity"), .early = true,
     .members = {M("words", LIST, 0), M("project", TEXT, 0), M("tenant", FLAG, 0), M("from", TEXT, 0), M("before", TEXT, 0),
                 M("limit", COUNT, ADMIN_REQUIRED)}},
    {GET(NULL, NULL, activity_call_lines), AT(NODE, "activity-lines"), .members = {M("segment", COUNT, 0), M("offset", COUNT, 0)}},
    {GET(NULL, NULL, activity_call_unsent), AT(NODE, "activity-unsent"), .members = {M("cursors", LIST, 0)}},
    {GET("/activity-log", NULL, activity_call_settings)},
    {POST("/activity-log/set", NULL, activity_call_set),
     .members = {M("keep_days", COUNT, 0), M("syslog", TEXT, 0), M("syslog_cert", TEXT, 0), M("webhook", TEXT, 0), M("ca", TEXT, 0)}},
    {GET(NULL, "/history", history_call), .members = {M("span", TEXT, 0), M("node", TEXT, 0), M("server", TEXT, 0)}},
    {GET(NULL, NULL, history_call_here), AT(NODE, "history"), .members = {M("span", COUNT, 0), M("first", COUNT, 0), M("server", TEXT, 0)}},

    {GET("/acme", NULL, acme_call_show)},
    {POST("/acme/set", NULL, acme_call_set),
     .members = {M("name", TEXT, ADMIN_REQUIRED), M("email", TEXT, ADMIN_REQUIRED), M("server", TEXT, ADMIN_REQUIRED), M("ca", TEXT, 0),
                 M("dns", TEXT, 0), M("dns_settings", TEXT, 0), M("dns_resolver", TEXT, 0), M("more_names", LIST, 0)}},
    {POST("/acme/renew", NULL, acme_call_renew)},
    {POST("/acme/off", NULL, acme_call_off)},

    {GET("/hosts", "/hosts", host_call_status)},
    {POST("/hosts/auto-restart", "/hosts/auto-restart", host_call_auto_restart), .members = {M("on", FLAG, ADMIN_REQUIRED)}},
    {POST("/hosts/drain", "/hosts/drain", host_call_drain), .members = {M("host", TEXT, ADMIN_REQUIRED), M("on", FLAG, ADMIN_REQUIRED)}},
    {POST("/hosts/spread", NULL, host_call_spread)},
    {GET("/pci", NULL, host_call_pci)},
    {POST("/pci/offer", NULL, host_call_pci_offer), .members = {NAME, M("address", TEXT, ADMIN_REQUIRED)}},
    {POST("/pci/withdraw", NULL, host_call_pci_withdraw), .members = {M("address", TEXT, ADMIN_REQUIRED)}},
    {POST("/cluster/stop-guests", NULL, shutdown_stop_guests), .early = true, .members = {M("force", FLAG, 0)}},
    {POST("/cluster/power-off", NULL, shutdown_power_off), .early = true},
    {POST(NULL, NULL, shutdown_stop_guests_here), AT(NODE, "stop-guests"), .members = {M("force", FLAG, 0)}},
    {POST(NULL, NULL, shutdown_power_off_here), AT(NODE, "power-off"), .early = true},

    {POST("/cluster/reset-admin", NULL, cluster_reset_admin), .members = {M("revoke", FLAG, 0), M("disable_other_admins", FLAG, 0)}},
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
    {POST("/logins/remove", NULL, login_call_remove), .members = {NAME, M("force", FLAG, 0)}},

    {GET("/targets", "/targets", target_call_list)},
    {POST("/targets/add", "/targets/add", target_call_add), .members = {TARGET}},
    {POST("/targets/set", NULL, target_call_set), .members = {TARGET, M("force", FLAG, 0)}},
    {POST(NULL, "/targets/set", target_call_set_by_api), .members = {TARGET}},
    {POST("/replication/resync", "/replication/resync", replication_call_resync),
     .members = {M("project", TEXT, ADMIN_REQUIRED), M("bucket", TEXT, ADMIN_REQUIRED)}},
    {GET("/replication/failed", "/replication/failed", replication_call_failed),
     .members = {M("project", TEXT, ADMIN_REQUIRED), M("bucket", TEXT, ADMIN_REQUIRED), M("marker", TEXT, 0), M("version_marker", TEXT, 0)}},
    {POST("/targets/check", "/targets/check", target_call_check), .members = {NAME}},
    {POST("/targets/remove", "/targets/remove", target_call_remove), .members = {NAME, M("force", FLAG, ADMIN_SOCKET_ONLY)}},

    {GET("/classes", NULL, class_call_status)},
    {POST("/classes/set", NULL, class_call_set),
     .members = {M("class", TEXT, ADMIN_REQUIRED), M("devices", LIST, ADMIN_REQUIRED), M("force", FLAG, 0)}},
    {POST("/classes/bind", NULL, class_call_bind),
     .members = {M("subject", TEXT, ADMIN_REQUIRED), M("class", TEXT, ADMIN_REQUIRED), M("force", FLAG, 0)}},

    {GET("/rebuild", "/rebuild", rebuild_status)},
    {POST("/rebuild/set", "/rebuild", rebuild_set), .members = {M("after_seconds", COUNT, 0), M("max_percent", COUNT, 0)}},
    {POST("/rebuild/maintenance", "/maintenance", rebuild_maintenance),
     .members = {M("on", FLAG, ADMIN_REQUIRED), M("node", COUNT, 0), M("force", FLAG, 0), M("checked_with", LIST, ADMIN_SOCKET_ONLY),
                 M("roll", FLAG, ADMIN_SOCKET_ONLY)}},
    {GET("/healing/status", NULL, healing_status_with_disks)},
    {GET(NULL, "/repair", healing_status)},
    {POST("/healing/set", "/repair", healing_set),
     .members = {M("what", TEXT, ADMIN_REQUIRED), M("paused", FLAG, 0), M("start", FLAG, 0), M("bytes_per_s", INTEGER, 0),
                 M("strict_writes", FLAG, ADMIN_SOCKET_ONLY)}},
    {GET("/healing/recover", NULL, recover_plan)},
    {POST("/healing/recover", NULL, recover_begin), .members = {M("lost", LIST, ADMIN_REQUIRED)}},
    {ROW("POST", "/healing/lost", "/lost", ACTION_CLUSTER_LOST, lost_list), .members = {M("device", COUNT, 0), M("from", LIST, 0), M("serving", COUNT, 0),
        M("began", COUNT, 0), M("rings", COUNT, 0), M("second_pass", FLAG, 0)}},
    {0},
};

const struct admin_call project_calls[] = {
    {ROW("GET", NULL, "/activity", ACTION_PROJECT_READ, activity_call_project), .members = {SEARCH}},
    {ROW("GET", NULL, "/history", ACTION_PROJECT_READ, history_call_project), .members = {M("span", TEXT, 0), M("server", TEXT, ADMIN_REQUIRED)}},
    {ROW("GET", NULL, "/usage/month", ACTION_PROJECT_READ, metering_call_own_month), .members = {M("month", TEXT, 0), M("format", TEXT, 0)}},
    {ROW("GET", NULL, "/alerts", ACTION_PROJECT_READ, project_alerts_show)},
    {ROW("POST", NULL, "/alerts/set", ACTION_PROJECT_ALERTS, project_alerts_set),
     .members = {M("mail", LIST, 0), M("webhook", TEXT, 0), M("format", TEXT, 0), M("off", FLAG, 0)}},
    {ROW("POST", NULL, "/alerts/test", ACTION_PROJECT_ALERTS, project_alerts_test), .members = {M("name", TEXT, 0)}},
    {0},
};
/* clang-format on */
