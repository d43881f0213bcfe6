/* Shares as clients see them, alone and in lists. */
#include "compute/network/private.h"
#include "compute/share/private.h"
#include "proxy/block/api/private.h"

enum { VERSION_LOCATIONS_APART = 9, VERSION_TYPE_ID = 6, VERSION_PROGRESS = 54, VERSION_SOFT_DELETE = 69 };

const char *share_status(const Rs__CinderVolume *v)
{
    const Rs__ShareSettings *share = v->share;

    if (rest_is_word("creating restoring-backup", slice_str(v->status)))
        return "creating";
    if (share_text_is(v->status, "error_extending"))
        return "extending_error";
    if (share_text_is(v->status, "error_restoring"))
        return "error";
    if (share_text_is(v->status, "error") && share_text_is(share->phase, "reverting"))
        return "reverting_error";
    if (!rest_is_word("available backing-up", slice_str(v->status)))
        return v->status;
    if (share->fault[0])
        return share->served && !share->phase[0] && share->served_size < v->size ? "extending_error"
                                                                                 : "error";
    if (share->phase[0])
        return share->phase;
    if (!share->served)
        return "creating";
    return share->served_size < v->size ? "extending" : "available";
}

/* --- Export locations. --- */

static void add_location(struct rest_call *call, json_t *locations, const Rs__CinderVolume *v, const char *ip)
{
    const char *path = rest_str(call, arena_printf(call->arena, strchr(ip, ':') ? "[%s]:/" : "%s:/", ip));
    char id[UUID_TEXT_MAX];

    neutron_id_from(rest_str(call, arena_printf(call->arena, "%s %s", v->id, ip)), id);
    json_t *location = json_pack("{s:s, s:s}", "id", id, "path", path);
    if (call->version >= 14)
        json_object_set_new(location, "preferred", json_boolean(json_array_size(locations) == 0));
    if (call->admin) {
        json_object_set_new(location, "share_instance_id", json_string(v->id));
        json_object_set_new(location, "is_admin_only", json_false());
    }
    json_array_append_new(locations, location);
}

json_t *share_locations(struct rest_call *call, const Rs__CinderVolume *v)
{
    const char *port = share_port_id(manila_of(call), v->id);
    json_t *locations = json_array();
    struct neutron_nic nic;

    if (port == NULL || neutron_nic_get(manila_of(call)->neutron, port, call->arena, &nic) != 0)
        return locations;
    for (uint32_t i = 0; i < nic.addresses; i++)
        add_location(call, locations, v, nic.address[i].ip);
    for (uint32_t i = 0; i < nic.addresses; i++)
        if (nic.address[i].floating)
            add_location(call, locations, v, nic.address[i].floating);
    return locations;
}

static void show_locations(struct rest_call *call, const Rs__CinderVolume *v, json_t *object)
{
    json_t *locations = share_locations(call, v), *paths = json_array();

    for (size_t i = 0; i < json_array_size(locations); i++)
        json_array_append(paths, json_object_get(json_array_get(locations, i), "path"));
    const char *first = json_string_value(json_array_get(paths, 0));
    json_object_set_new(object, "mount_command",
                        first ? json_sprintf("mount -t nfs4 %s /mnt", first) : json_null());
    if (call->version < VERSION_LOCATIONS_APART) {
        json_object_set_new(object, "export_location", first ? json_string(first) : json_null());
        json_object_set(object, "export_locations", paths);
    }
    json_decref(paths);
    json_decref(locations);
}

/* --- One share. --- */

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_BRIEF | REST_SORT},
    {.name = "name", REST_TEXT, REST_NULL | REST_BRIEF | REST_FILTER | REST_SORT},
    {.name = "display_name", REST_TEXT, REST_HIDDEN | REST_FILTER | REST_SORT, .at = "name"},
    {.name = "description", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "status", REST_TEXT, REST_HIDDEN | REST_SORT},
    {.name = "size", REST_NUMBER, REST_FILTER | REST_SORT},
    {.name = "availability_zone", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT},
    {.name = "created_at", REST_TIME, REST_SORT},
    {.name = "updated_at", REST_TIME, REST_HIDDEN | REST_SORT},
    {.name = "project_id", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "user_id", REST_TEXT, REST_FILTER | REST_SORT, .since = 16},
    {.name = "snapshot_id", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT},
    {.name = "metadata", REST_PAIRS, REST_FILTER},
    {.name = "share_type_id", REST_TEXT, REST_HIDDEN | REST_FILTER | REST_SORT, .at = "type_id"},
    {.name = "task_state", REST_TEXT, 0, .since = 5},
    {.name = "replication_type", REST_TEXT, 0, .since = 11},
    {.name = "share_group_id", REST_TEXT, 0, .since = 31},
    {.name = "source_share_group_snapshot_member_id", REST_TEXT, 0, .since = 31},
    {.name = "share_server_id", REST_TEXT, REST_ADMIN},
};

static const char *rules_status(const struct rest_call *call, const Rs__ShareSettings *share)
{
    for (size_t i = 0; i < share->n_rules; i++)
        if (share->rules[i]->state != RULE_STATE(ACTIVE))
            return call->version >= 28 ? "syncing" : "out_of_sync";
    return "active";
}

static void show_capabilities(struct rest_call *call, const Rs__CinderVolume *v, json_t *object)
{
    static const struct {
        const char *name;
        uint16_t since;
        bool is_possible;
    } capabilities[] = {{"snapshot_support", 2, true},
                        {"create_share_from_snapshot_support", 24, true},
                        {"revert_to_snapshot_support", 27, true},
                        {"mount_snapshot_support", 32, false},
                        {"has_replicas", 11, false},
                        {"is_public", 0, false}};

    for (uint32_t i = 0; i < REST_COUNT(capabilities); i++)
        if (call->version >= capabilities[i].since)
            json_object_set_new(object, capabilities[i].name,
                                json_boolean(capabilities[i].is_possible &&
                                             share_type_has(call->mirror, v->type_id, capabilities[i].name)));
}

static json_t *text_or_null(const char *text)
{
    return text && text[0] ? json_string(text) : json_null();
}

json_t *share_json(struct rest_call *call, const Rs__CinderVolume *v, bool brief)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &v->base, brief);
    const char *type = cinder_type_name(call->mirror, v->type_id);

    json_object_set_new(object, "links", cinder_links_json(call, "shares", v->id));
    if (brief)
        return object;
    json_object_set_new(object, "status", json_string(share_status(v)));
    if (v->share->served_size &&
        !v->share->phase[0]) /* Kubernetes' driver takes the new size for an extension's end. */
        json_object_set_new(object, "size", json_integer(v->share->served_size));
    json_object_set_new(object, "share_proto", json_string("NFS"));
    json_object_set_new(object, "share_network_id", text_or_null(v->share->share_network_id));
    json_object_set_new(object, "volume_type", json_string(type));
    json_object_set_new(object, "share_type",
                        json_string(call->version < VERSION_TYPE_ID ? type : v->type_id));
    if (call->version >= VERSION_TYPE_ID)
        json_object_set_new(object, "share_type_name", json_string(type));
    if (call->version >= 10)
        json_object_set_new(object, "access_rules_status", json_string(rules_status(call, v->share)));
    if (call->version >= VERSION_PROGRESS)
        json_object_set_new(object, "progress",
                            json_string(share_text_is(share_status(v), "creating") ? "0%" : "100%"));
    if (call->version >= VERSION_SOFT_DELETE)
        json_object_update_new(
            object, json_pack("{s:b, s:n}", "is_soft_deleted", false, "scheduled_to_be_deleted_at"));
    if (call->admin)
        json_object_set_new(object, "host", json_string(share_host(manila_of(call), v->id)));
    json_object_set_new(object, "encrypted", json_boolean(cinder_volume_encrypted(v)));
    json_object_set_new(object, "port_id", text_or_null(share_port_id(manila_of(call), v->id)));
    json_object_set_new(object, "fault", text_or_null(v->share->fault));
    show_capabilities(call, v, object);
    show_locations(call, v, object);
    return object;
}

/* --- Lists. --- */

static bool is_asked(const struct rest_call *call, const char *name, const char *value)
{
    struct slice wanted = http_query(call->rq, name);

    return wanted.size == 0 || slice_equal(wanted, slice_str(value));
}

static bool has_location(struct rest_call *call, const Rs__CinderVolume *v)
{
    if (!http_query(call->rq, "export_location_id").size &&
        !http_query(call->rq, "export_location_path").size)
        return true;
    json_t *locations = share_locations(call, v);
    bool has = false;
    for (size_t i = 0; i < json_array_size(locations); i++)
        has |= is_asked(call, "export_location_id", json_text_of(json_array_get(locations, i), "id")) &&
               is_asked(call, "export_location_path", json_text_of(json_array_get(locations, i), "path"));
    json_decref(locations);
    return has;
}

static bool is_listed(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__CinderVolume *v = (const Rs__CinderVolume *)record;
    bool wants_deleted = false;

    if (rest_bool_parse(http_query(call->rq, "is_soft_deleted"), &wants_deleted) && wants_deleted)
        return false;
    return is_asked(call, "status", share_status(v)) &&
           is_asked(call, "share_network_id", v->share->share_network_id) &&
           is_asked(call, "host", call->admin ? share_host(manila_of(call), v->id) : "") &&
           is_asked(call, "share_group_id", "") && is_asked(call, "share_server_id", "") &&
           has_location(call, v);
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    return share_json(call, (const Rs__CinderVolume *)record, !cinder_wants_detail(call));
}

int share_list(struct rest_call *call)
{
    const struct rest_list list = {
        .kind = VOLUME,
        .collection = "shares",
        .path = call->route->path + 1,
        .fields = fields,
        .field_count = REST_COUNT(fields),
        .listed = is_listed,
        .show = show,
        .ignored = "status share_network_id host share_group_id share_server_id export_location_id "
                   "export_location_path is_public is_soft_deleted"};

    return share_refuse_filters(call, "extra_specs") ?: rest_list(call, &list);
}
