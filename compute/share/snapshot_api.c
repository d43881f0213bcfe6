/* /snapshots of shares. They are snapshots of the volume service. */
#include "compute/share/private.h"
#include "proxy/block/api/private.h"

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_BRIEF | REST_SORT},
    {.name = "name", REST_TEXT, REST_NULL | REST_BRIEF | REST_FILTER | REST_SORT},
    {.name = "display_name", REST_TEXT, REST_HIDDEN | REST_FILTER | REST_SORT, .at = "name"},
    {.name = "description", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "share_id", REST_TEXT, REST_FILTER | REST_SORT, .at = "volume_id"},
    {.name = "status", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "size", REST_NUMBER, REST_FILTER | REST_SORT},
    {.name = "share_size", REST_NUMBER, 0, .at = "size"},
    {.name = "created_at", REST_TIME, REST_SORT},
    {.name = "project_id", REST_TEXT, REST_FILTER | REST_SORT, .since = 17},
    {.name = "user_id", REST_TEXT, REST_SORT, .since = 17},
    {.name = "provider_location", REST_TEXT, REST_ADMIN, .at = "id", .since = 12},
};

static json_t *snapshot_json(struct rest_call *call, const Rs__CinderSnapshot *snapshot, bool brief)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &snapshot->base, brief);

    json_object_set_new(object, "links", cinder_links_json(call, "snapshots", snapshot->id));
    if (!brief)
        json_object_set_new(object, "share_proto", json_string("NFS"));
    return object;
}

static int answer_snapshot(struct rest_call *call, const Rs__CinderSnapshot *snapshot)
{
    return snapshot ? rest_answer_one(call, "snapshot", snapshot_json(call, snapshot, false)) : call->status;
}

static json_t *show_listed(struct rest_call *call, const ProtobufCMessage *record)
{
    return snapshot_json(call, (const Rs__CinderSnapshot *)record, !cinder_wants_detail(call));
}

static int list(struct rest_call *call)
{
    const struct rest_list snapshots = {.kind = SNAPSHOT,
                                        .collection = "snapshots",
                                        .path = call->route->path + 1,
                                        .fields = fields,
                                        .field_count = REST_COUNT(fields),
                                        .show = show_listed};

    return rest_list(call, &snapshots);
}

static int show(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, SNAPSHOT, call->param[0], "Snapshot");

    return answer_snapshot(call, record ? SNAPSHOT_OF(record) : NULL);
}

/* No snapshot can be mounted, but the client asks for its locations whenever it shows one. */
static int list_locations(struct rest_call *call)
{
    if (rest_find(call, SNAPSHOT, call->param[0], "Snapshot") == NULL)
        return call->status;
    return rest_answer_one(call, "share_snapshot_export_locations", json_array());
}

WAITS static int create(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, VOLUME, rest_text(call, "share_id"), "Share");

    if (record == NULL)
        return call->status;
    const Rs__CinderVolume *share = VOLUME_OF(record);
    if (!share_type_has(call->mirror, share->type_id, "snapshot_support"))
        return rest_fail(call, 422, "The share's type has snapshot_support off.");
    /* A share that cannot be mounted may have one, which keeps its state from before a repair. */
    if (!share_text_is(share->status, "available") || share->share->blank ||
        !rest_is_word("available error", slice_str(share_status(share))))
        return rest_fail(call, 400, "Invalid share: the status of share %s is %s, and must be available.",
                         share->id, share_status(share));
    const char *name = rest_text(call, rest_has(call, "name") ? "name" : "display_name");
    const char *text = rest_text(call, rest_has(call, "description") ? "description" : "display_description");
    int rc = share_delegate(
        call, cinder_snapshot_create,
        json_pack("{s:s, s:s, s:s}", "volume_id", share->id, "name", name, "description", text));
    return rc ? rc : answer_snapshot(call, share_pending(call, SNAPSHOT));
}

WAITS static int update(struct rest_call *call)
{
    int rc = share_delegate(call, cinder_snapshot_update, json_incref((json_t *)call->body));

    return rc ? rc : answer_snapshot(call, share_pending(call, SNAPSHOT));
}

#define NAMES                                                                                                \
    SHARE_TEXT("name"), SHARE_TEXT("description"), SHARE_TEXT("display_name"),                               \
        SHARE_TEXT("display_description")
static const struct rest_field create_fields[] = {
    NAMES, {.name = "share_id", REST_TEXT, REST_REQUIRED}, {.name = "force", REST_BOOL, REST_NULL}};
static const struct rest_field update_fields[] = {NAMES};
static const struct rest_object create_body = {REST_TABLE(create_fields)},
                                update_body = {REST_TABLE(update_fields)}, any_body = {.any = true};

static const struct rest_route routes[] = {
    {"share_snapshot:get_all_snapshots", "GET", "/snapshots", POLICY_READER, list, .status = 200},
    {"share_snapshot:get_all_snapshots", "GET", "/snapshots/detail", POLICY_READER, list, .status = 200},
    {"share:create_snapshot", "POST", "/snapshots", POLICY_MEMBER, create, 202, "snapshot", &create_body, 0,
     0},
    {"share_snapshot:get_snapshot", "GET", "/snapshots/{id}", POLICY_READER, show, .status = 200},
    {"share_snapshot_export_location:index", "GET", "/snapshots/{id}/export-locations", POLICY_READER,
     list_locations, .since = 32},
    {"share:snapshot_update", "PUT", "/snapshots/{id}", POLICY_MEMBER, update, 200, "snapshot", &update_body,
     0, 0},
    {"share:delete_snapshot", "DELETE", "/snapshots/{id}", POLICY_MEMBER, cinder_snapshot_delete,
     .status = 202},
    {"share_snapshot:force_delete", "POST", "/snapshots/{id}/action", POLICY_ADMIN,
     cinder_snapshot_force_delete, 202, "force_delete", &any_body, 0, 0},
};
const struct rest_routes share_snapshot_routes = {routes, REST_COUNT(routes)};
