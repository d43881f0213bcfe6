/* proxy/block/api/service.c - the volume service's tables: routes, bodies, quotas; its beginning and end. */
#include <stdlib.h>

#include "proto/bin.pb-c.h"
#include "proxy/block/api/attachment.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/group.h"
#include "proxy/block/api/message.h"
#include "proxy/block/api/private.h"

/* --- Quotas. --- */

static const struct rest_quota quotas[] = {
    { "volumes", 10 }, { "snapshots", 10 }, { "gigabytes", 1000 }, { "per_volume_gigabytes", -1 }, { "backups", 10 },
    { "backup_gigabytes", 1000 }, { "groups", 10 },
};

/* "volumes", or "volumes_TYPE"; '*ret_type' is then the type's name. */
static bool quota_is(const char *quota, const char *name, const char **ret_type)
{
    size_t size = strlen(name);
    bool   is = strncmp(quota, name, size) == 0 && (quota[size] == '\0' || quota[size] == '_');

    *ret_type = is && quota[size] ? quota + size + 1 : NULL;
    return is;
}

/* Keys are "QUOTA PROJECT TYPE_ID"; without a type, of all types. */
static void count_typed(struct mirror_adder *adder, const char *quota, const char *project, const char *type_id, int64_t size)
{
    for (int typed = 0; typed <= (type_id[0] != '\0'); typed++) {
        mirror_add(adder, 1, "%s %s %s", quota, project, typed ? type_id : "");
        mirror_add(adder, size, "gigabytes %s %s", project, typed ? type_id : "");
    }
}

static void count_volume(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderVolume *v = (const Rs__CinderVolume *)record;

    if (v->share == NULL)
        count_typed(adder, "volumes", v->project_id, v->type_id, v->new_size > v->size ? v->new_size : v->size);
}

static void count_snapshot(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderSnapshot *s = (const Rs__CinderSnapshot *)record;

    if (!s->of_share)
        count_typed(adder, "snapshots", s->project_id, s->type_id, s->size);
}

static void count_backup(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderBackup *b = (const Rs__CinderBackup *)record;

    if (b->protection)
        mirror_add(adder, 1, "exempt %s", b->project_id);
    else
        mirror_add(adder, b->size, "%s", b->project_id);
}

static int64_t used(struct rest_call *call, const char *project, const char *quota)
{
    static const struct mirror_counter volumes = { VOLUME, count_volume }, snapshots = { SNAPSHOT, count_snapshot }, backups = { BACKUP, count_backup };
    static const char *const           typed[] = { "volumes", "snapshots", "gigabytes" };
    const char                        *name;

    if (strcmp(quota, "backup_gigabytes") == 0)
        return mirror_sum(call->mirror, &backups, "%s", project);
    if (strcmp(quota, "backups") == 0)
        return mirror_count(call->mirror, BACKUP, project) - mirror_sum(call->mirror, &backups, "exempt %s", project);
    if (strcmp(quota, "groups") == 0)
        return mirror_count(call->mirror, GROUP, project);
    for (uint32_t i = 0; i < REST_COUNT(typed); i++) {
        if (!quota_is(quota, typed[i], &name))
            continue;
        const struct mirror_record *type = name ? cinder_type_named(call->mirror, name, false) : NULL;
        const char                 *id = type ? TYPE_OF(type)->id : "";
        if (name && type == NULL)
            return 0;
        return mirror_sum(call->mirror, &volumes, "%s %s %s", typed[i], project, id) + mirror_sum(call->mirror, &snapshots, "%s %s %s", typed[i], project, id);
    }
    return 0;
}

static void more_quotas(struct rest_call *call, void (*add)(void *arg, const char *quota), void *arg)
{
    static const char *const kinds[] = { "volumes", "snapshots", "gigabytes" };

    for (const struct mirror_record *r = call->mirror->first[TYPE]; r; r = r->after)
        for (int i = 0; i < 3 && !TYPE_OF(r)->for_shares; i++)
            add(arg, rest_str(call, arena_printf(call->arena, "%s_%s", kinds[i], TYPE_OF(r)->name)));
}

int cinder_quota_claim(struct rest_call *call, const char *project, const char *type_id, int volumes, int snapshots, int64_t gigabytes)
{
    if (volumes > 0 && bin_check_limits(call->mirror, call, project))
        return call->status;
    return cinder_quota_take(call, project, type_id, volumes, snapshots, gigabytes);
}

int cinder_quota_take(struct rest_call *call, const char *project, const char *type_id, int volumes, int snapshots, int64_t gigabytes)
{
    const struct mirror_record *record = mirror_get(call->mirror, TYPE, type_id);
    if (record && TYPE_OF(record)->for_shares)
        return cinder_share_quota_take(call, project, volumes, snapshots, gigabytes);
    const char            *type = cinder_type_name(call->mirror, type_id);
    const struct rest_need needs[] = {
        { "volumes", volumes }, { "snapshots", snapshots }, { "gigabytes", gigabytes },
        { rest_str(call, arena_printf(call->arena, "volumes_%s", type)), volumes },
        { rest_str(call, arena_printf(call->arena, "snapshots_%s", type)), snapshots },
        { rest_str(call, arena_printf(call->arena, "gigabytes_%s", type)), gigabytes },
    };
    const struct rest_need *failed = rest_claim(call, project, needs, 6);

    if (failed == NULL)
        return 0;
    long long limit = (long long)rest_limit(call, project, failed->quota), have = (long long)rest_used(call, project, failed->quota);
    switch ((failed - needs) % 3) {
    case 0: return rest_fail(call, 413, "VolumeLimitExceeded: Maximum number of volumes allowed (%lld) exceeded for quota '%s'.", limit, failed->quota);
    case 1: return rest_fail(call, 413, "SnapshotLimitExceeded: Maximum number of snapshots allowed (%lld) exceeded for quota '%s'.", limit, failed->quota);
    default:
        return rest_fail(call, 413, "VolumeSizeExceedsAvailableQuota: Requested volume or snapshot exceeds allowed %s quota. Requested %lldG, quota "
                         "is %lldG and %lldG has been consumed.", failed->quota, (long long)gigabytes, limit, have);
    }
}

/* --- Bodies. --- */

#define BODY(name, ...)                                                                            \
    static const struct rest_field  name##_fields[] = { __VA_ARGS__ };                             \
    static const struct rest_object name = { REST_TABLE(name##_fields) }

static const struct rest_field volume_create_fields[] = {
    { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
    { .name = "display_name", REST_TEXT, REST_NULL }, { .name = "display_description", REST_TEXT, REST_NULL },
    { .name = "volume_type", REST_TEXT, REST_NULL }, { .name = "metadata", REST_PAIRS, REST_NULL },
    { .name = "snapshot_id", REST_UUID, REST_NULL }, { .name = "source_volid", REST_UUID, REST_NULL },
    { .name = "consistencygroup_id", REST_UUID, REST_NULL }, { .name = "size", REST_NUMBER, REST_NULL, 1, INT32_MAX },
    { .name = "availability_zone", REST_TEXT, REST_NULL, 1, 255 }, { .name = "multiattach", REST_BOOL, REST_NULL },
    { .name = "image_id", REST_TEXT, REST_NULL }, { .name = "imageRef", REST_TEXT, REST_NULL },
    { .name = "group_id", REST_TEXT, REST_NULL, .since = 13 }, { .name = "backup_id", REST_UUID, REST_NULL, .since = 47 },
};
static const struct rest_object volume_body = { REST_TABLE(volume_create_fields), .open = true, .closed = 53,
                                                .beside = "OS-SCH-HNT:scheduler_hints" };
BODY(volume_update_body, { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
     { .name = "display_name", REST_TEXT, REST_NULL }, { .name = "display_description", REST_TEXT, REST_NULL },
     { .name = "metadata", REST_PAIRS, 0 });
BODY(extend_body, { .name = "new_size", REST_NUMBER, REST_REQUIRED, 1, INT32_MAX });
BODY(readonly_body, { .name = "readonly", REST_BOOL, REST_REQUIRED });
BODY(bootable_body, { .name = "bootable", REST_BOOL, REST_REQUIRED });
BODY(retype_body, { .name = "new_type", REST_TEXT, REST_REQUIRED },
     { .name = "migration_policy", REST_TEXT, REST_NULL, .words = "on-demand never" });
BODY(revert_body, { .name = "snapshot_id", REST_TEXT, REST_NULL });
BODY(reimage_body, { .name = "image_id", REST_UUID, REST_REQUIRED }, { .name = "reimage_reserved", REST_BOOL, 0 });
BODY(volume_reset_body,
     { .name = "status", REST_TEXT, REST_NULL | REST_LOWER, .words = "available creating deleting error error_deleting error_extending error_managing "
                                                        "error_restoring in-use attaching detaching maintenance reserved awaiting-transfer "
                                                        "backing-up restoring-backup uploading downloading extending retyping" },
     { .name = "attach_status", REST_TEXT, REST_NULL | REST_LOWER, .words = "attached detached" },
     { .name = "migration_status", REST_TEXT, REST_NULL | REST_LOWER, .words = "migrating error success completing none starting" });
BODY(snapshot_body, { .name = "volume_id", REST_UUID, REST_REQUIRED | REST_NULL }, { .name = "name", REST_TEXT, REST_NULL },
     { .name = "display_name", REST_TEXT, REST_NULL },
     { .name = "description", REST_TEXT, REST_NULL }, { .name = "force", REST_BOOL, REST_NULL }, { .name = "metadata", REST_PAIRS, REST_NULL });
BODY(snapshot_update_body, { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
     { .name = "display_name", REST_TEXT, REST_NULL }, { .name = "display_description", REST_TEXT, REST_NULL });
BODY(snapshot_reset_body,
     { .name = "status", REST_TEXT, REST_REQUIRED | REST_LOWER, .words = "available backing-up creating deleted deleting error error_deleting restoring" });
BODY(snapshot_status_body, { .name = "status", REST_TEXT, REST_REQUIRED }, { .name = "progress", REST_TEXT, REST_NULL });
static const struct rest_object pairs_body = { .pairs = true }, qos_body = { .pairs = true, .numbers = true };
BODY(type_body, { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = "description", REST_TEXT, REST_NULL },
     { .name = "extra_specs", REST_PAIRS, REST_NULL }, { .name = "os-volume-type-access:is_public", REST_BOOL, 0 });
BODY(type_update_body, { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
     { .name = "is_public", REST_BOOL, REST_NULL });
BODY(access_body, { .name = "project", REST_TEXT, REST_REQUIRED, 1, 64 });
BODY(default_type_body, { .name = "volume_type", REST_TEXT, REST_REQUIRED, 1, 255 });
BODY(service_body, { .name = "host", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = "binary", REST_TEXT, REST_NULL },
     { .name = "service", REST_TEXT, REST_NULL }, { .name = "disabled_reason", REST_TEXT, REST_NULL });

/* --- Routes. --- */

#define METADATA(noun, path)                                                                       \
    { noun ":get_metadata", "GET", path "/{id}/metadata", POLICY_READER, cinder_metadata_get, .status = 200 },                       \
    { noun ":create_metadata", "POST", path "/{id}/metadata", POLICY_MEMBER, cinder_metadata_add, 200, "metadata", &pairs_body, 0, 0 }, \
    { noun ":update_metadata", "PUT", path "/{id}/metadata", POLICY_MEMBER, cinder_metadata_replace, 200, "metadata", &pairs_body, 0, 0 }, \
    { noun ":get_metadata", "GET", path "/{id}/metadata/{key}", POLICY_READER, cinder_metadata_item_get, .status = 200 },            \
    { noun ":update_metadata", "PUT", path "/{id}/metadata/{key}", POLICY_MEMBER, cinder_metadata_item_put, 200, "meta", &pairs_body, 0, 0 }, \
    { noun ":delete_metadata", "DELETE", path "/{id}/metadata/{key}", POLICY_MEMBER, cinder_metadata_item_delete, .status = 200 }

static const struct rest_route routes[] = {
    { "volume:get_all", "GET", "/volumes", POLICY_READER, cinder_volume_list, .status = 200 },
    { "volume:get_all", "GET", "/volumes/detail", POLICY_READER, cinder_volume_list, .status = 200 },
    { "volume:get_all", "GET", "/volumes/summary", POLICY_READER, cinder_volume_summary, .since = 12 },
    { "volume:create", "POST", "/volumes", POLICY_MEMBER, cinder_volume_create, 202, "volume", &volume_body, 0, 0 },
    { "volume:get", "GET", "/volumes/{id}", POLICY_READER, cinder_volume_show, .status = 200 },
    { "volume:update", "PUT", "/volumes/{id}", POLICY_MEMBER, cinder_volume_update, 200, "volume", &volume_update_body, 0, 0 },
    { "volume:delete", "DELETE", "/volumes/{id}", POLICY_MEMBER, cinder_volume_delete, .status = 202 },
    { "volume:extend", "POST", "/volumes/{id}/action", POLICY_MEMBER, cinder_volume_extend, 202, "os-extend", &extend_body, 0, 0 },
    { "volume:update_readonly_flag", "POST", "/volumes/{id}/action", POLICY_MEMBER, cinder_volume_readonly, 202, "os-update_readonly_flag", &readonly_body, 0, 0 },
    { "volume:set_bootable", "POST", "/volumes/{id}/action", POLICY_MEMBER, cinder_volume_bootable, 200, "os-set_bootable", &bootable_body, 0, 0 },
    { "volume:retype", "POST", "/volumes/{id}/action", POLICY_MEMBER, cinder_volume_retype, 202, "os-retype", &retype_body, 0, 0 },
    { "volume:revert_to_snapshot", "POST", "/volumes/{id}/action", POLICY_MEMBER, cinder_volume_revert, 202, "revert", &revert_body, 40, 0 },
    { "volume:reimage", "POST", "/volumes/{id}/action", POLICY_MEMBER, cinder_volume_reimage, 202, "os-reimage", &reimage_body, 68, 0 },
    { "volume:reset_status", "POST", "/volumes/{id}/action", POLICY_ADMIN, cinder_volume_reset, 202, "os-reset_status", &volume_reset_body, 0, 0 },
    { "volume:force_delete", "POST", "/volumes/{id}/action", POLICY_ADMIN, cinder_volume_force_delete, 202, "os-force_delete", NULL, 0, 0 },
    METADATA("volume", "/volumes"),
    { "snapshot:get_all", "GET", "/snapshots", POLICY_READER, cinder_snapshot_list, .status = 200 },
    { "snapshot:get_all", "GET", "/snapshots/detail", POLICY_READER, cinder_snapshot_list, .status = 200 },
    { "snapshot:create", "POST", "/snapshots", POLICY_MEMBER, cinder_snapshot_create, 202, "snapshot", &snapshot_body, 0, 0 },
    { "snapshot:get", "GET", "/snapshots/{id}", POLICY_READER, cinder_snapshot_show, .status = 200 },
    { "snapshot:update", "PUT", "/snapshots/{id}", POLICY_MEMBER, cinder_snapshot_update, 200, "snapshot", &snapshot_update_body, 0, 0 },
    { "snapshot:delete", "DELETE", "/snapshots/{id}", POLICY_MEMBER, cinder_snapshot_delete, .status = 202 },
    { "snapshot:reset_status", "POST", "/snapshots/{id}/action", POLICY_ADMIN, cinder_snapshot_reset, 202, "os-reset_status", &snapshot_reset_body, 0, 0 },
    { "snapshot:update_status", "POST", "/snapshots/{id}/action", POLICY_MEMBER, cinder_snapshot_set_status, 202, "os-update_snapshot_status", &snapshot_status_body, 0, 0 },
    { "snapshot:force_delete", "POST", "/snapshots/{id}/action", POLICY_ADMIN, cinder_snapshot_force_delete, 202, "os-force_delete", NULL, 0, 0 },
    METADATA("snapshot", "/snapshots"),
    { "type:get_all", "GET", "/types", POLICY_READER, cinder_type_list, .status = 200 },
    { "type:create", "POST", "/types", POLICY_ADMIN, cinder_type_create, 200, "volume_type", &type_body, 0, 0 },
    { "type:get", "GET", "/types/{id}", POLICY_READER, cinder_type_show, .status = 200 },
    { "type:update", "PUT", "/types/{id}", POLICY_ADMIN, cinder_type_update, 200, "volume_type", &type_update_body, 0, 0 },
    { "type:delete", "DELETE", "/types/{id}", POLICY_ADMIN, cinder_type_delete, .status = 202 },
    { "type:get_access", "GET", "/types/{id}/os-volume-type-access", POLICY_ADMIN, cinder_type_access, .status = 200 },
    { "type:add_access", "POST", "/types/{id}/action", POLICY_ADMIN, cinder_type_access_add, 202, "addProjectAccess", &access_body, 0, 0 },
    { "type:remove_access", "POST", "/types/{id}/action", POLICY_ADMIN, cinder_type_access_remove, 202, "removeProjectAccess", &access_body, 0, 0 },
    { "type:get_extra_specs", "GET", "/types/{id}/extra_specs", POLICY_READER, cinder_specs_list, .status = 200 },
    { "type:create_extra_specs", "POST", "/types/{id}/extra_specs", POLICY_ADMIN, cinder_specs_add, 200, "extra_specs", &pairs_body, 0, 0 },
    { "type:get_extra_specs", "GET", "/types/{id}/extra_specs/{key}", POLICY_READER, cinder_specs_get, .status = 200 },
    { "type:update_extra_specs", "PUT", "/types/{id}/extra_specs/{key}", POLICY_ADMIN, cinder_specs_put, 200, NULL, &pairs_body, 0, 0 },
    { "type:delete_extra_specs", "DELETE", "/types/{id}/extra_specs/{key}", POLICY_ADMIN, cinder_specs_delete, .status = 202 },
    { "default_type:get_all", "GET", "/default-types", POLICY_ADMIN, cinder_default_type_list, .since = 62 },
    { "default_type:get", "GET", "/default-types/{project}", POLICY_ADMIN, cinder_default_type_get, .since = 62 },
    { "default_type:set", "PUT", "/default-types/{project}", POLICY_ADMIN, cinder_default_type_put, 200, "default_type", &default_type_body, 62, 0 },
    { "default_type:unset", "DELETE", "/default-types/{project}", POLICY_ADMIN, cinder_default_type_delete, .status = 204, .since = 62 },
    { "qos:get_all", "GET", "/qos-specs", POLICY_ADMIN, cinder_qos_list, .status = 200 },
    { "qos:create", "POST", "/qos-specs", POLICY_ADMIN, cinder_qos_create, 200, "qos_specs", &qos_body, 0, 0 },
    { "qos:get", "GET", "/qos-specs/{id}", POLICY_ADMIN, cinder_qos_show, .status = 200 },
    { "qos:update", "PUT", "/qos-specs/{id}", POLICY_ADMIN, cinder_qos_update, 200, "qos_specs", &qos_body, 0, 0 },
    { "qos:delete", "DELETE", "/qos-specs/{id}", POLICY_ADMIN, cinder_qos_delete, .status = 202 },
    { "qos:delete_keys", "PUT", "/qos-specs/{id}/delete_keys", POLICY_ADMIN, cinder_qos_delete_keys, 202, "keys", NULL, 0, 0 },
    { "qos:get_associations", "GET", "/qos-specs/{id}/associations", POLICY_ADMIN, cinder_qos_associations, .status = 200 },
    { "qos:associate", "GET", "/qos-specs/{id}/associate", POLICY_ADMIN, cinder_qos_associate, .status = 202 },
    { "qos:disassociate", "GET", "/qos-specs/{id}/disassociate", POLICY_ADMIN, cinder_qos_disassociate, .status = 202 },
    { "qos:disassociate", "GET", "/qos-specs/{id}/disassociate_all", POLICY_ADMIN, cinder_qos_disassociate_all, .status = 202 },
    { "quota:get", "GET", "/os-quota-sets/{project}", POLICY_READER, rest_quota_get, .status = 200 },
    { "quota:get", "GET", "/os-quota-sets/{project}/defaults", POLICY_READER, rest_quota_defaults, .status = 200 },
    { "quota:update", "PUT", "/os-quota-sets/{project}", POLICY_ADMIN, rest_quota_put, .member = "quota_set" },
    { "quota:delete", "DELETE", "/os-quota-sets/{project}", POLICY_ADMIN, rest_quota_delete, .status = 200 },
    { "quota_class:get", "GET", "/os-quota-class-sets/{class}", POLICY_ADMIN, rest_quota_class_get, .status = 200 },
    { "quota_class:update", "PUT", "/os-quota-class-sets/{class}", POLICY_ADMIN, rest_quota_class_put, .member = "quota_class_set" },
    { "limits:get", "GET", "/limits", POLICY_READER, cinder_limits_get, .status = 200 },
    { "zone:get_all", "GET", "/os-availability-zone", POLICY_READER, cinder_zone_list, .status = 200 },
    { "extension:get_all", "GET", "/extensions", POLICY_READER, cinder_extension_list, .status = 200 },
    { "extension:get", "GET", "/extensions/{alias}", POLICY_READER, cinder_extension_show, .status = 200 },
    { "filters:get_all", "GET", "/resource_filters", POLICY_READER, cinder_filters_list, .since = 33 },
    { "service:get_all", "GET", "/os-services", POLICY_ADMIN, cinder_service_list, .status = 200 },
    { "service:update", "PUT", "/os-services/enable", POLICY_ADMIN, cinder_service_enable, .body = &service_body },
    { "service:update", "PUT", "/os-services/disable", POLICY_ADMIN, cinder_service_disable, .body = &service_body },
    { "service:update", "PUT", "/os-services/disable-log-reason", POLICY_ADMIN, cinder_service_disable, .body = &service_body },
    { "service:freeze", "PUT", "/os-services/freeze", POLICY_ADMIN, cinder_service_freeze, .body = &service_body },
    { "service:thaw", "PUT", "/os-services/thaw", POLICY_ADMIN, cinder_service_freeze, .body = &service_body },
    { "host:get_all", "GET", "/os-hosts", POLICY_ADMIN, cinder_host_list, .status = 200 },
    { "host:get", "GET", "/os-hosts/{host}", POLICY_ADMIN, cinder_host_show, .status = 200 },
    { "pool:get_all", "GET", "/scheduler-stats/get_pools", POLICY_ADMIN, cinder_pool_list, .status = 200 },
    { "capabilities:get", "GET", "/capabilities/{host}", POLICY_ADMIN, cinder_capabilities_get, .status = 200 },
};

static const struct mirror_kind kinds[CINDER_KINDS] = {
    REST_OWN_KINDS,
    [BIN_ENTRY] = { "bin/", &rs__bin_entry__descriptor, "project_id", NULL },
    [BIN_SNAPSHOT] = { "bin-snapshot/", &rs__cinder_snapshot__descriptor, "project_id", NULL },
    [BIN_SETTINGS] = { "bin-settings/", &rs__bin_settings__descriptor, NULL, NULL },
    [VOLUME] = { "volume/", &rs__cinder_volume__descriptor, "project_id", NULL },
    [SNAPSHOT] = { "snapshot/", &rs__cinder_snapshot__descriptor, "project_id", NULL },
    [TYPE] = { "type/", &rs__cinder_type__descriptor, NULL, NULL },
    [QOS] = { "qos/", &rs__cinder_qos__descriptor, NULL, NULL },
    [DEFAULT_TYPE] = { "default-type/", &rs__cinder_default_type__descriptor, NULL, NULL },
    [SERVICE] = { "service/", &rs__cinder_service__descriptor, NULL, NULL },
    [ATTACHMENT] = { "attachment/", &rs__cinder_attachment__descriptor, "project_id", NULL },
    [TRANSFER] = { "transfer/", &rs__cinder_transfer__descriptor, "project_id", NULL },
    [MESSAGE] = { "message/", &rs__cinder_message__descriptor, "project_id", NULL },
    [BACKUP] = { "backup/", &rs__cinder_backup__descriptor, "project_id", NULL },
    [GROUP_TYPE] = { "group-type/", &rs__cinder_group_type__descriptor, NULL, NULL },
    [GROUP] = { "group/", &rs__cinder_group__descriptor, "project_id", NULL },
    [GROUP_SNAPSHOT] = { "group-snapshot/", &rs__cinder_group_snapshot__descriptor, "project_id", NULL },
    [LAZY_RESTORE] = { "lazy/", &rs__cinder_lazy_restore__descriptor, NULL, NULL },
    [SHARE_NETWORK] = { "share-network/", &rs__share_network__descriptor, "project_id", NULL },
};

/* Resources with tables of their own. */
static const struct rest_routes *const more_routes[] = {
    &cinder_attachment_routes, &cinder_attach_routes, &cinder_transfer_routes, &cinder_message_routes, &cinder_backup_routes,
    &cinder_group_type_routes, &cinder_group_routes, &cinder_group_snapshot_routes, &cinder_image_routes,
    &cinder_encryption_routes, NULL,
};

static const struct rest_privilege privileges[] = {
    { "volume_extension:volume_actions:upload_public", POLICY_ADMIN },
    { CINDER_CONNECT_ACTION, POLICY_MEMBER },
    { 0 }
};

const struct rest_api cinder_api = {
    .name = "cinder", .type = "volume", .other_types = "volumev3 block-storage", .records = "cinder/", .path = "/v3", .major = 3, .newest = 68, .project_in_path = true,
    .strict_filters = 31, .like_filters = 34, .counted_lists = 45, .routes = routes, .route_count = REST_COUNT(routes),
    .more_routes = more_routes, .kinds = kinds, .kind_count = CINDER_KINDS, .quotas = quotas, .quota_count = REST_COUNT(quotas),
    .used = used, .more_quotas = more_quotas, .discover = cinder_discover, .hides = cinder_is_of_share,
    .aliases = cinder_aliases, .privileges = privileges,
};

/* --- Beginning and end. --- */

/* Every volume has a type: the first process makes one. */
WAITS static int make_default_type(struct cinder *cinder)
{
    struct mirror *mirror = &cinder->rest.mirror;
    Rs__CinderType type = RS__CINDER_TYPE__INIT;
    char           id[UUID_TEXT_MAX];
    struct arena   arena;

    if (mirror->first[TYPE])
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    uuid_new(cinder->options.env, id);
    type.id = id;
    type.name = CINDER_DEFAULT_TYPE;
    type.description = "Default Volume Type";
    type.is_public = true;
    type.created_at = env_wall(cinder->options.env) / NS_PER_US;
    int rc = -ENOMEM;
    if (txn) {
        Rs__RestGate gate = RS__REST_GATE__INIT;
        txn_begin(txn, mirror, &arena);
        txn_require(txn, CONTROL_IF_MISSING, 0, "gate/.types");   /* As who makes a type: one process is the first. */
        txn_put(txn, &gate.base, "gate/.types");
        txn_put(txn, &type.base, "type/%s", id);
        bin_put_enabled(txn, true);   /* Only a new cloud comes here. */
        rc = txn_commit(txn);
    }
    arena_done(&arena);
    return rc == -E_CONDITION ? 0 : rc;
}

int cinder_start(const struct cinder_options *options, struct cinder **ret_cinder, struct error *err)
{
    struct cinder *cinder = calloc(1, sizeof *cinder);

    if (cinder == NULL)
        return error_set(err, -ENOMEM, "no memory");
    cinder->options = *options;
    int rc = rest_start(&cinder->rest, &cinder_api, options->env, options->control, options->identity, cinder, err);
    if (rc == 0) {
        rc = make_default_type(cinder);
        if (rc)
            error_set(err, rc, "the default volume type cannot be made: %s", error_text(rc));
    }
    if (rc == 0)
        rc = cinder_work_start(cinder, err);
    if (rc)
        cinder_stop(cinder);
    else
        *ret_cinder = cinder;
    return rc;
}

struct cinder *cinder_stop(struct cinder *cinder)
{
    if (cinder) {
        cinder_work_stop(cinder);
        rest_stop(&cinder->rest);
        free(cinder);
    }
    return NULL;
}

void cinder_set_images(struct cinder *cinder, const struct cinder_images *images) { cinder->images = images; }
void cinder_set_part_guard(struct cinder *cinder, struct part_guard guard) { cinder->part_guard = guard; }

void cinder_handle(void *ctx, struct http_request *rq)
{
    rest_handle(&((struct cinder *)ctx)->rest, rq);
}

struct rest *cinder_rest(struct cinder *cinder) { return &cinder->rest; }
