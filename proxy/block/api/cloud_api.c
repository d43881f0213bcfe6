/* proxy/block/api/cloud_api.c - what the volume service says of itself: versions, extensions, zones, limits, services, hosts, pools.
 *
 * All proxies are one volume service: there is one host, and a pool for each storage policy. */
#include <stdio.h>

#include "base/http/failure.h"
#include "proxy/block/api/private.h"
#include "storage/device/policy.h"

#define UPDATED "2026-01-01T00:00:00Z"

int cinder_discover(struct rest_call *call, bool top)
{
    call->code = top ? 300 : 200;
    return rest_answer(call, json_pack("{s:[o]}", "versions", rest_version(call, UPDATED)));
}

/* --- Extensions: those of Cinder whose calls are there. --- */

static const struct {
    const char *name, *alias, *description, *updated;
} extensions[] = {
    { "AdminActions", "os-admin-actions", "Enable admin actions.", "2012-08-25T00:00:00+00:00" },
    { "AvailabilityZones", "os-availability-zone", "Describe Availability Zones.", "2013-06-27T00:00:00+00:00" },
    { "Backups", "backups", "Backups support.", "2012-12-12T00:00:00+00:00" },
    { "Capabilities", "capabilities", "Capabilities support.", "2015-08-31T00:00:00+00:00" },
    { "ExtendedServices", "os-extended-services", "Extended services support.", "2014-01-10T00:00:00-00:00" },
    { "ExtendedSnapshotAttributes", "os-extended-snapshot-attributes", "Extended SnapshotAttributes support.", "2012-06-19T00:00:00+00:00" },
    { "Hosts", "os-hosts", "Admin-only host administration.", "2011-06-29T00:00:00+00:00" },
    { "Qos_specs_manage", "qos-specs", "QoS specs support.", "2013-08-02T00:00:00+00:00" },
    { "QuotaClasses", "os-quota-class-sets", "Quota classes management support.", "2012-03-12T00:00:00+00:00" },
    { "Quotas", "os-quota-sets", "Quota management support.", "2011-08-08T00:00:00+00:00" },
    { "Scheduler_stats", "scheduler-stats", "Scheduler stats support.", "2014-09-07T00:00:00+00:00" },
    { "Services", "os-services", "Services support.", "2012-10-28T00:00:00-00:00" },
    { "SnapshotActions", "os-snapshot-actions", "Enable snapshot manager actions.", "2013-07-16T00:00:00+00:00" },
    { "TypesExtraSpecs", "os-types-extra-specs", "Type extra specs support.", "2011-08-24T00:00:00+00:00" },
    { "TypesManage", "os-types-manage", "Types manage support.", "2011-08-24T00:00:00+00:00" },
    { "UsedLimits", "os-used-limits", "Provide data on limited resources that are being used.", "2013-10-03T00:00:00+00:00" },
    { "VolumeActions", "os-volume-actions", "Enable volume actions.", "2012-05-31T00:00:00+00:00" },
    { "VolumeEncryptionMetadata", "os-volume-encryption-metadata", "Encryption settings of volumes.", "2013-07-10T00:00:00+00:00" },
    { "VolumeHostAttribute", "os-vol-host-attr", "Expose host as an attribute of a volume.", "2011-11-03T00:00:00+00:00" },
    { "VolumeTenantAttribute", "os-vol-tenant-attr", "Expose the internal project_id as an attribute of a volume.", "2011-11-03T00:00:00+00:00" },
    { "VolumeTransfer", "os-volume-transfer", "Volume transfer management support.", "2013-05-29T00:00:00+00:00" },
    { "VolumeTypeAccess", "os-volume-type-access", "Volume type access support.", "2014-06-26T00:00:00Z" },
    { "VolumeTypeEncryption", "encryption", "Encrypted volume types.", "2013-07-01T00:00:00+00:00" },
};

static json_t *extension_json(size_t i)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:[]}", "name", extensions[i].name, "alias", extensions[i].alias, "description",
                     extensions[i].description, "updated", extensions[i].updated, "links");
}

int cinder_extension_list(struct rest_call *call)
{
    json_t *array = json_array();

    for (size_t i = 0; i < sizeof extensions / sizeof extensions[0]; i++)
        json_array_append_new(array, extension_json(i));
    return rest_answer_one(call, "extensions", array);
}

int cinder_extension_show(struct rest_call *call)
{
    for (size_t i = 0; i < sizeof extensions / sizeof extensions[0]; i++)
        if (strcmp(extensions[i].alias, call->param[0]) == 0)
            return rest_answer_one(call, "extension", extension_json(i));
    return rest_fail(call, 404, "The resource could not be found.");
}

/* --- Limits, zones, filters. --- */

/* Admins may ask about others since 3.39. */
static const char *asked_project(struct rest_call *call)
{
    struct slice project = http_query(call->rq, "project_id");

    if (project.size == 0)
        project = http_query(call->rq, "tenant_id");
    return project.size && call->admin && call->version >= 39 ? rest_str(call, arena_str(call->arena, project)) : call->project;
}

int cinder_limits_get(struct rest_call *call)
{
    static const char *const names[][3] = {
        { "volumes", "maxTotalVolumes", "totalVolumesUsed" }, { "gigabytes", "maxTotalVolumeGigabytes", "totalGigabytesUsed" },
        { "snapshots", "maxTotalSnapshots", "totalSnapshotsUsed" }, { "backups", "maxTotalBackups", "totalBackupsUsed" },
        { "backup_gigabytes", "maxTotalBackupGigabytes", "totalBackupGigabytesUsed" },
    };
    const char *project = asked_project(call);
    json_t     *absolute = json_object();

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        json_object_set_new(absolute, names[i][1], json_integer((json_int_t)rest_limit(call, project, names[i][0])));
        json_object_set_new(absolute, names[i][2], json_integer((json_int_t)rest_used(call, project, names[i][0])));
    }
    return rest_answer_one(call, "limits", json_pack("{s:[], s:o}", "rate", "absolute", absolute));
}

static json_t *filters_json(const struct rest_call *call, const struct cinder_resource *r)
{
    json_t *names = json_array();

    for (uint32_t i = 0; i < r->count; i++)
        if ((r->fields[i].flags & REST_FILTER) && strcmp(r->fields[i].name, "display_name") != 0 &&
            rest_filters_by(call, &r->fields[i]))
            json_array_append_new(names, json_string(r->fields[i].name));
    return json_pack("{s:s, s:o}", "resource", r->name, "filters", names);
}

static const struct cinder_resource *const resources[] = {
    &cinder_volume_resource, &cinder_snapshot_resource, &cinder_backup_resource, &cinder_attachment_resource, &cinder_message_resource,
    &cinder_group_resource, &cinder_group_snapshot_resource,
};

int cinder_filters_list(struct rest_call *call)
{
    struct slice wanted = http_query(call->rq, "resource");
    json_t      *array = json_array();

    for (size_t i = 0; i < sizeof resources / sizeof resources[0]; i++)
        if (wanted.size == 0 || slice_equal(wanted, slice_str(resources[i]->name)))
            json_array_append_new(array, filters_json(call, resources[i]));
    return rest_answer_one(call, "resource_filters", array);
}

/* --- Services. --- */

static const struct { const char *binary, *host; } services[] = {
    { "cinder-scheduler", "ringstack" }, { "cinder-volume", CINDER_HOST }, { "cinder-backup", "ringstack" },
};
enum { SERVICES = 3 };

static const Rs__CinderService *said_of(const struct mirror *mirror, const char *binary)
{
    static const Rs__CinderService nothing = RS__CINDER_SERVICE__INIT;
    const struct mirror_record    *record = mirror_get(mirror, SERVICE, binary);

    return record ? MIRROR_MESSAGE(record, Rs__CinderService) : &nothing;
}

bool cinder_service_takes_volumes(const struct mirror *mirror)
{
    return !said_of(mirror, "cinder-volume")->disabled && !said_of(mirror, "cinder-scheduler")->disabled;
}

int cinder_service_check_backup(struct rest_call *call)
{
    if (!said_of(call->mirror, "cinder-backup")->disabled)
        return 0;
    http_failure_excuse(call->rq);
    return rest_fail(call, 503, "Service cinder-backup could not be found.");
}

int cinder_service_check_frozen(struct rest_call *call)
{
    if (!said_of(call->mirror, "cinder-volume")->frozen)
        return 0;
    return rest_fail(call, 400, "Invalid input received: Modification is not allowed on a frozen host.");
}

/* "ringstack" is every service on that host, "ringstack@ring" the one. */
static bool on_host(const char *host, struct slice wanted)
{
    size_t size = strcspn(host, "@");
    return wanted.data == NULL || slice_equal(wanted, slice_str(host)) || slice_equal(wanted, slice_of(host, size));
}

int cinder_service_list(struct rest_call *call)
{
    struct slice host = http_query(call->rq, "host"), binary = http_query(call->rq, "binary");
    json_t      *array = json_array();

    for (int i = 0; i < SERVICES; i++) {
        const Rs__CinderService *said = said_of(call->mirror, services[i].binary);
        bool                     volume = strcmp(services[i].binary, "cinder-volume") == 0;
        if (!on_host(services[i].host, host) || (binary.data && !slice_equal(binary, slice_str(services[i].binary))))
            continue;
        /* Who answers is one of those that do the work. */
        json_t *s = json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:s?}", "binary", services[i].binary, "host", services[i].host, "zone", CINDER_ZONE,
                              "status", said->disabled ? "disabled" : "enabled", "state", "up", "updated_at", rest_time(rest_now_us(call)),
                              "disabled_reason", said->disabled_reason[0] ? said->disabled_reason : NULL);
        if (volume) {
            json_object_set_new(s, "replication_status", json_string("disabled"));
            json_object_set_new(s, "active_backend_id", json_null());
            json_object_set_new(s, "frozen", json_boolean(said->frozen));
        }
        if (call->version >= 7)
            json_object_set_new(s, "cluster", json_null());
        if (call->version >= 49 && volume)
            json_object_set_new(s, "backend_state", json_string("up"));
        json_array_append_new(array, s);
    }
    return rest_answer_one(call, "services", array);
}

/* The service that the body names; NULL: call->status is 404. */
static const char *named_service(struct rest_call *call)
{
    const char *binary = rest_text(call, rest_has(call, "binary") ? "binary" : "service"), *host = rest_text(call, "host");

    for (int i = 0; i < SERVICES; i++)
        if (strcmp(services[i].binary, binary) == 0 && strcmp(services[i].host, host) == 0)
            return services[i].binary;
    rest_fail(call, 404, "Service %s could not be found on host %s.", binary, host);
    return NULL;
}

static int say(struct rest_call *call, const char *binary, bool disabled, char *reason, bool frozen)
{
    Rs__CinderService s = RS__CINDER_SERVICE__INIT;

    s.binary = rest_str(call, binary);
    s.disabled = disabled;
    s.disabled_reason = reason;
    s.frozen = frozen;
    s.updated_at = rest_now_us(call);
    txn_put(call->txn, &s.base, "service/%s", binary);
    return 0;
}

static int switch_service(struct rest_call *call, bool disabled)
{
    bool        why = strcmp(call->route->path, "/os-services/disable-log-reason") == 0;
    char       *reason = rest_text(call, "disabled_reason");
    const char *binary = named_service(call);

    if (binary == NULL)
        return call->status;
    if (why && reason[0] == '\0')
        return rest_fail(call, 400, "Disabled reason contains invalid characters or is too long.");
    say(call, binary, disabled, reason, said_of(call->mirror, binary)->frozen);
    json_t *answer = json_pack("{s:s, s:s, s:s, s:s, s:b}", "host", rest_text(call, "host"), "service", rest_text(call, "service"), "binary",
                               rest_text(call, "binary"), "status", disabled ? "disabled" : "enabled", "disabled", disabled);
    if (why || !disabled)
        json_object_set_new(answer, "disabled_reason", reason[0] ? json_string(reason) : json_null());
    return rest_answer(call, answer);
}

int cinder_service_enable(struct rest_call *call) { return switch_service(call, false); }
int cinder_service_disable(struct rest_call *call) { return switch_service(call, true); }

/* On a frozen host nothing is deleted, extended or snapshotted; new volumes are the matter of "disabled". */
int cinder_service_freeze(struct rest_call *call)
{
    const Rs__CinderService *said = said_of(call->mirror, "cinder-volume");

    if (strcmp(rest_text(call, "host"), CINDER_HOST) != 0)
        return rest_fail(call, 400, "Invalid input received: Host %s could not be found.", rest_text(call, "host"));
    return say(call, "cinder-volume", said->disabled, rest_str(call, said->disabled_reason), strcmp(call->route->path, "/os-services/freeze") == 0);
}

/* --- Hosts. --- */

int cinder_host_list(struct rest_call *call)
{
    json_t *array = json_array();

    for (int i = 0; i < SERVICES; i++)
        json_array_append_new(array, json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "host_name", services[i].host, "service", services[i].binary,
                                               "zone", CINDER_ZONE, "service-status", "available", "service-state",
                                               said_of(call->mirror, services[i].binary)->disabled ? "disabled" : "enabled", "last-update",
                                               rest_time(rest_now_us(call))));
    return rest_answer_one(call, "hosts", array);
}

/* The numbers of one project, or of all (NULL). They are texts, as Cinder's. */
static json_t *host_row(struct rest_call *call, const char *project)
{
    int64_t volumes = 0, volume_gb = 0, snapshots = 0, snapshot_gb = 0;

    for (const struct mirror_record *r = call->mirror->first[VOLUME]; r; r = r->after) {
        bool counts = !rest_hides(call, r) && (project == NULL || strcmp(VOLUME_OF(r)->project_id, project) == 0);
        volumes += counts;
        volume_gb += counts ? VOLUME_OF(r)->size : 0;
    }
    for (const struct mirror_record *r = call->mirror->first[SNAPSHOT]; r; r = r->after) {
        bool counts = !rest_hides(call, r) && (project == NULL || strcmp(SNAPSHOT_OF(r)->project_id, project) == 0);
        snapshots += counts;
        snapshot_gb += counts ? SNAPSHOT_OF(r)->size : 0;
    }
    json_t        *row = json_pack("{s:s, s:s}", "host", CINDER_HOST, "project", project ? project : "(total)");
    const int64_t  value[] = { volumes, volume_gb, snapshots, snapshot_gb };
    static const char *const name[] = { "volume_count", "total_volume_gb", "snapshot_count", "total_snapshot_gb" };
    for (int i = 0; i < 4; i++) {
        char text[24];
        snprintf(text, sizeof text, "%lld", (long long)value[i]);
        json_object_set_new(row, name[i], json_string(text));
    }
    return json_pack("{s:o}", "resource", row);
}

int cinder_host_show(struct rest_call *call)
{
    json_t *array, *seen;

    if (strcmp(call->param[0], CINDER_HOST) != 0)
        return rest_fail(call, 404, "Host %s could not be found.", call->param[0]);
    array = json_array();
    seen = json_object();
    json_array_append_new(array, host_row(call, NULL));
    for (const struct mirror_record *r = call->mirror->first[VOLUME]; r; r = r->after) {
        const char *project = VOLUME_OF(r)->project_id;
        if (json_object_get(seen, project) == NULL && json_array_size(array) < REST_PAGE_MAX) {
            json_object_set_new(seen, project, json_true());
            json_array_append_new(array, host_row(call, project));
        }
    }
    json_decref(seen);
    return rest_answer_one(call, "host", array);
}

/* --- Pools. --- */

static const char version[] = "1.0";

int cinder_pool_list(struct rest_call *call)
{
    const struct cinder *cinder = cinder_of(call);
    struct slice         name = http_query(call->rq, "name"), type = http_query(call->rq, "volume_type");
    const struct policy *only = NULL;
    json_t              *array;
    bool                 detail = false, compress;

    if (call->version >= 35 && type.size) {   /* The pool that volumes of the type go into. */
        const struct mirror_record *record = cinder_type_find(call, rest_str(call, arena_str(call->arena, type)));
        if (record == NULL)
            return call->status;
        only = cinder_type_place(cinder, TYPE_OF(record), &compress);
    }
    array = json_array();

    rest_bool_parse(http_query(call->rq, "detail"), &detail);
    for (uint32_t i = 0; i < cinder->options.policy_count; i++) {
        if (policy_is_for_maps(&cinder->options.policies[i]))
            continue;
        const char *pool = rest_str(call, arena_printf(call->arena, CINDER_HOST "#%s", cinder->options.policies[i].name));
        bool named = call->version < 28 || name.data == NULL || slice_equal(name, slice_str(pool));
        if (!named || cinder->options.policies[i].removed || (call->version >= 35 && type.size && only != &cinder->options.policies[i]))
            continue;
        json_t *object = json_pack("{s:s}", "name", pool);
        if (detail)   /* How much room there is depends on the policy, and on what else is stored: nobody knows it in GiB. */
            json_object_set_new(object, "capabilities",
                                json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:i, s:b, s:b, s:b, s:o}", "volume_backend_name", CINDER_BACKEND,
                                          "vendor_name", CINDER_VENDOR, "storage_protocol", CINDER_PROTOCOL, "driver_version", version,
                                          "pool_name", cinder->options.policies[i].name, "total_capacity_gb", "unknown", "free_capacity_gb",
                                          "unknown", "reserved_percentage", 0, "QoS_support", 1, "thin_provisioning_support", 1,
                                          "online_extend_support", 1, "timestamp", rest_time(rest_now_us(call))));
        json_array_append_new(array, object);
    }
    return rest_answer_one(call, "pools", array);
}

int cinder_capabilities_get(struct rest_call *call)
{
    size_t size = strcspn(call->param[0], "#");

    if (!slice_equal(slice_of(call->param[0], size), SLICE(CINDER_HOST)))
        return rest_fail(call, 404, "Can't find service: %s", call->param[0]);
    return rest_answer(call, json_pack("{s:s, s:s, s:s, s:n, s:s, s:s, s:n, s:n, s:n, s:[], s:{s:{s:s, s:s, s:s}, s:{s:s, s:s, s:s}}}",
                                       "namespace", "OS::Storage::Capabilities::" CINDER_HOST, "vendor_name", CINDER_VENDOR,
                                       "volume_backend_name", CINDER_BACKEND, "pool_name", "driver_version", version, "storage_protocol",
                                       CINDER_PROTOCOL, "display_name", "description", "visibility", "replication_targets", "properties",
                                       "ringstack:storage_policy", "title", "Storage policy", "description",
                                       "How often, or by which erasure code, data is stored.", "type", "string", "ringstack:compression", "title",
                                       "Compression", "description", "Data is compressed before it is stored.", "type", "boolean"));
}
