/* compute/server/api/service.c - the server service's tables, what it says of itself, its beginning and end. */
#include <stdlib.h>

#include "compute/server/life/life.h"

/* --- Versions and extensions. --- */

#define UPDATED "2026-01-01T00:00:00Z"

static json_t *self_link(struct rest_call *call, const char *path)
{
    return json_pack("{s:s, s:s}", "rel", "self", "href", rest_str(call, arena_printf(call->arena, "%s%s/", rest_host_url(call), path)));
}

/* "v2.0" is the same without microversions: for clients that were made before there were any. */
static json_t *version_json(struct rest_call *call, bool old, bool alone)
{
    const struct rest_api *api = call->rest->api;
    const char            *newest = rest_str(call, arena_printf(call->arena, "%u.%u", api->major, api->newest));
    json_t *version = json_pack("{s:s, s:s, s:s, s:s, s:s, s:[o]}", "id", old ? "v2.0" : "v2.1", "status", old ? "SUPPORTED" : "CURRENT",
                                "version", old ? "" : newest, "min_version", old ? "" : "2.1", "updated", UPDATED, "links",
                                self_link(call, old ? api->old_path : api->path));

    if (alone)
        json_object_set_new(version, "media-types",
                            json_pack("[{s:s, s:s}]", "base", "application/json", "type",
                                      old ? "application/vnd.openstack.compute+json;version=2" : "application/vnd.openstack.compute+json;version=2.1"));
    return version;
}

static int discover(struct rest_call *call, bool top)
{
    struct slice path = call->rq->raw_path;

    if (top)
        return rest_answer(call, json_pack("{s:[o, o]}", "versions", version_json(call, true, false), version_json(call, false, false)));
    return rest_answer_one(call, "version", version_json(call, memmem(path.data, path.size, "v2.1", 4) == NULL, true));
}

/* Those of Nova whose calls are here. Nova itself has had no others since 2.1: clients read the list to see what the cloud can do. */
static const struct { const char *name, *alias; } extensions[] = {
    { "AdminActions", "os-admin-actions" }, { "AdminPassword", "os-admin-password" }, { "Aggregates", "os-aggregates" },
    { "AttachInterfaces", "os-attach-interfaces" }, { "AvailabilityZone", "os-availability-zone" },
    { "BlockDeviceMapping", "os-block-device-mapping" }, { "ConfigDrive", "os-config-drive" }, { "ConsoleOutput", "os-console-output" },
    { "Consoles", "os-consoles" }, { "CreateBackup", "os-create-backup" }, { "DeferredDelete", "os-deferred-delete" },
    { "Evacuate", "os-evacuate" }, { "ExtendedAvailabilityZone", "os-extended-availability-zone" },
    { "ExtendedServerAttributes", "os-extended-server-attributes" }, { "ExtendedStatus", "os-extended-status" },
    { "ExtendedVolumes", "os-extended-volumes" }, { "FlavorAccess", "os-flavor-access" }, { "FlavorExtraSpecs", "os-flavor-extra-specs" },
    { "FlavorManage", "os-flavor-manage" }, { "Flavors", "flavors" }, { "FloatingIps", "os-floating-ips" },
    { "Hosts", "os-hosts" }, { "Hypervisors", "os-hypervisors" }, { "InstanceActions", "os-instance-actions" }, { "Keypairs", "os-keypairs" },
    { "Limits", "limits" }, { "LockServer", "os-lock-server" }, { "MigrateServer", "os-migrate-server" }, { "Migrations", "os-migrations" },
    { "Multinic", "os-multinic" }, { "MultipleCreate", "os-multiple-create" }, { "PauseServer", "os-pause-server" }, { "Personality", "os-personality" },
    { "QuotaClassSets", "os-quota-class-sets" }, { "Quotas", "os-quota-sets" }, { "Rescue", "os-rescue" },
    { "SchedulerHints", "OS-SCH-HNT" }, { "SecurityGroups", "os-security-groups" }, { "ServerDiagnostics", "os-server-diagnostics" },
    { "ServerGroups", "os-server-groups" }, { "ServerMetadata", "server-metadata" }, { "ServerPassword", "os-server-password" },
    { "ServerUsage", "os-server-usage" }, { "Servers", "servers" }, { "Services", "os-services" }, { "Shelve", "os-shelve" },
    { "SimpleTenantUsage", "os-simple-tenant-usage" }, { "SuspendServer", "os-suspend-server" }, { "UserData", "os-user-data" },
    { "Versions", "versions" }, { "Volumes", "os-volumes" },
};

static json_t *extension_json(size_t i)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:[]}", "name", extensions[i].name, "alias", extensions[i].alias, "description",
                     extensions[i].name, "namespace", "", "updated", "2014-12-03T00:00:00Z", "links");
}

static int extension_list(struct rest_call *call)
{
    json_t *array = json_array();

    for (size_t i = 0; i < sizeof extensions / sizeof extensions[0]; i++)
        json_array_append_new(array, extension_json(i));
    return rest_answer_one(call, "extensions", array);
}

static int extension_show(struct rest_call *call)
{
    for (size_t i = 0; i < sizeof extensions / sizeof extensions[0]; i++)
        if (strcmp(extensions[i].alias, call->param[0]) == 0)
            return rest_answer_one(call, "extension", extension_json(i));
    return rest_fail(call, 404, "The resource could not be found.");
}

/* --- Tables. --- */

/* Names of rows are those of Nova's policies, so that an operator's rules for it work here. */
static const struct rest_route routes[] = {
    { "os_compute_api:extensions", "GET", "/extensions", POLICY_ANYBODY, extension_list, .status = 200 },
    { "os_compute_api:extensions", "GET", "/extensions/{alias}", POLICY_ANYBODY, extension_show, .status = 200 },
};

/* Resources with tables of their own, each beside its handlers. */
static const struct rest_routes *const more_routes[] = {
    &nova_server_routes, &nova_action_routes, &nova_metadata_routes, &nova_image_routes, &nova_attach_routes, &nova_instance_action_routes,
    &nova_console_routes, &nova_security_routes, &nova_old_network_routes, &nova_old_volume_routes,
    &nova_flavor_routes, &nova_keypair_routes, &nova_group_routes, &nova_quota_routes, &nova_hypervisor_routes, &nova_service_routes, &nova_aggregate_routes,
    &nova_usage_routes, &nova_migration_routes,
    NULL,
};

/* Microversions: raise 'newest' only when every call here does what it should in it. */
static const struct rest_alias aliases[] = {
    { "os_compute_api:compute:server:topology:index", NULL, "compute:server:topology:index" }, { NULL, NULL, NULL }
};

static const struct rest_privilege privileges[] = {
    { "os_compute_api:servers:create:forced_host", POLICY_ADMIN },
    { "compute:servers:create:requested_destination", POLICY_ADMIN },
    { "os_compute_api:servers:create:zero_disk_flavor", POLICY_ADMIN },
    { "os_compute_api:os-lock-server:unlock:unlock_override", POLICY_ADMIN },
    { "os_compute_api:os-shelve:unshelve_to_host", POLICY_ADMIN },
    { "os_compute_api:os-extended-server-attributes", POLICY_ADMIN },
    { "os_compute_api:servers:show:host_status", POLICY_ADMIN },
    { "os_compute_api:servers:index:get_all_tenants", POLICY_ADMIN },
    { "os_compute_api:servers:detail:get_all_tenants", POLICY_ADMIN },
    { 0 }
};

const struct rest_api nova_api = {
    .name = "nova", .type = "compute", .records = "nova/", .path = "/v2.1", .old_path = "/v2", .old_header = "X-OpenStack-Nova-API-Version",
    .major = 2, .oldest = 1, .newest = 96, .project_in_path = true, .routes = routes, .route_count = REST_COUNT(routes),
    .more_routes = more_routes, .kinds = nova_kinds, .kind_count = NOVA_KINDS, .quotas = nova_quotas, .quota_count = NOVA_QUOTAS,
    .used = nova_used, .discover = discover, .nova_lists = true, .strict_filters = 75,
    .aliases = aliases, .privileges = privileges,
};

/* --- Beginning and end. --- */

int nova_start(const struct nova_options *options, struct nova **ret_nova, struct error *err)
{
    struct nova *nova = calloc(1, sizeof *nova);

    if (nova == NULL)
        return error_set(err, -ENOMEM, "no memory");
    nova->options = *options;
    int rc = rest_start(&nova->rest, &nova_api, options->env, options->control, options->identity, nova, err);
    if (rc == 0 && !options->proxy_for && (rc = nova_flavors_first(nova)) != 0)
        error_set(err, rc, "nova cannot make its first flavors: %s", error_text(rc));
    if (rc == 0)
        nova_tell_start(nova);
    if (rc == 0)
        rc = life_start(nova, err);
    if (rc == 0)
        nova_delegate_start(nova);
    if (rc == 0)
        nova_for_volumes_start(nova);
    if (rc)
        nova_stop(nova);
    else
        *ret_nova = nova;
    return rc;
}

struct nova *nova_stop(struct nova *nova)
{
    if (nova) {
        nova_for_volumes_stop(nova);
        nova_delegate_stop(nova);
        nova_tell_stop(nova);
        life_stop(nova);
        rest_stop(&nova->rest);
        free(nova);
    }
    return NULL;
}

void nova_handle(void *ctx, struct http_request *rq)
{
    rest_handle(&((struct nova *)ctx)->rest, rq);
}
