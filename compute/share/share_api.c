/* /shares. The volume service's handlers make the changes, once a request was judged in Manila's terms. */
#include <strings.h>

#include "compute/share/private.h"
#include "proxy/block/api/private.h"

static int answer_share(struct rest_call *call, const Rs__CinderVolume *share)
{
    return share ? rest_answer_one(call, "share", share_json(call, share, false)) : call->status;
}

static const Rs__CinderVolume *find_share(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, VOLUME, call->param[0], "Share");

    return record ? VOLUME_OF(record) : NULL;
}

static int check_status(struct rest_call *call, const Rs__CinderVolume *share, int status,
                        const char *allowed)
{
    if (rest_is_word(allowed, slice_str(share_status(share))))
        return 0;
    return rest_fail(call, status, "Invalid share: the status of share %s is %s, and must be one of: %s.",
                     share->id, share_status(share), allowed);
}

static int check_size(struct rest_call *call, int64_t size)
{
    return size > SHARE_GIB_MAX ? rest_fail(call, 400, "A share has up to %d GiB.", SHARE_GIB_MAX) : 0;
}

/* --- Creation. --- */

static int check_snapshot(struct rest_call *call, const Rs__ShareSettings **ret_parent)
{
    const struct mirror_record *record =
        rest_find(call, SNAPSHOT, rest_text(call, "snapshot_id"), "Snapshot");
    const struct mirror_record *parent =
        record ? mirror_get(call->mirror, VOLUME, SNAPSHOT_OF(record)->volume_id) : NULL;

    if (parent == NULL)
        return record ? rest_fail(call, 400, "The snapshot's share is being deleted.") : call->status;
    if (!share_type_has(call->mirror, SNAPSHOT_OF(record)->type_id, "create_share_from_snapshot_support"))
        return rest_fail(call, 400,
                         "The type of the snapshot's share has create_share_from_snapshot_support off.");
    if (share_text_is(VOLUME_OF(parent)->project_id, call->project))
        *ret_parent = VOLUME_OF(parent)->share;
    return 0;
}

static int choose_only_network(struct rest_call *call, Rs__ShareSettings *share)
{
    const char *ids[2];
    uint32_t count = neutron_networks_of(manila_of(call)->neutron, call, call->project, ids, REST_COUNT(ids));

    if (count == 0)
        return rest_fail(call, 400,
                         "The project has no network for the share. Create a network with a subnet first.");
    if (count > 1)
        return rest_fail(
            call, 400,
            "The project has several networks. Give share_network_id: a share network, or a network.");
    share->network_id = (char *)ids[0];
    return 0;
}

/* The ID of a network does in place of a share network's, so that a share takes one request. */
static int choose_network(struct rest_call *call, const Rs__ShareSettings *parent, Rs__ShareSettings *share)
{
    char *wanted = rest_text(call, "share_network_id");
    const struct mirror_record *record = mirror_get(call->mirror, SHARE_NETWORK, wanted);

    if (record && rest_sees(call, record)) {
        const Rs__ShareNetwork *network = MIRROR_MESSAGE(record, Rs__ShareNetwork);
        txn_require_same(call->txn, record);
        rest_pass(call, wanted);
        share->share_network_id = wanted;
        share->network_id = rest_str(call, network->neutron_net_id);
        share->subnet_id = rest_str(call, network->neutron_subnet_id);
    } else if (wanted[0]) {
        if (share_network_check(call, wanted, ""))
            return rest_fail(call, 404, "Share network %s could not be found.", wanted);
        share->share_network_id = share->network_id = wanted; /* Kubernetes' driver compares the first. */
    } else if (parent) {
        share->share_network_id = rest_str(call, parent->share_network_id);
        share->network_id = rest_str(call, parent->network_id);
        share->subnet_id = rest_str(call, parent->subnet_id);
    }
    if (!share->network_id[0] && choose_only_network(call, share))
        return call->status;
    return share_network_check(call, share->network_id, share->subnet_id);
}

static json_t *volume_body(struct rest_call *call)
{
    json_t *body = json_copy((json_t *)call->body);

    if (rest_text(call, "share_type")[0])
        json_object_set(body, "volume_type", json_object_get(call->body, "share_type"));
    return body;
}

WAITS static int create(struct rest_call *call)
{
    const Rs__ShareSettings *parent = NULL;

    if (share_check_upgraded(call))
        return call->status;
    if (rest_has(call, "share_proto") && strcasecmp(rest_text(call, "share_proto"), "NFS") != 0)
        return rest_fail(call, 400, "share_proto %s is not supported. Shares use NFS.",
                         rest_text(call, "share_proto"));
    if (share_refuse(call, "is_public share_group_id consistency_group_id scheduler_hints") ||
        check_size(call, rest_number(call, "size", 0)))
        return call->status;
    if (rest_text(call, "snapshot_id")[0] && check_snapshot(call, &parent))
        return call->status;
    int rc = share_delegate(call, cinder_volume_create, volume_body(call));
    Rs__CinderVolume *share = rc ? NULL : share_pending(call, VOLUME);
    if (share == NULL)
        return rc ? rc : call->status;
    share->share->network_id = "";
    if (share_type_check(call, share->type_id) || choose_network(call, parent, share->share))
        return call->status;
    share->share->network_granted = call->admin || (parent && parent->network_granted);
    txn_set(call->txn, VOLUME, share->id, &share->base);
    return answer_share(call, share);
}

/* --- One share. --- */

static int show(struct rest_call *call)
{
    return answer_share(call, find_share(call));
}

WAITS static int update(struct rest_call *call)
{
    if (share_refuse(call, "is_public"))
        return call->status;
    int rc = share_delegate(call, cinder_volume_update, json_incref((json_t *)call->body));
    return rc ? rc : answer_share(call, share_pending(call, VOLUME));
}

WAITS static int delete (struct rest_call *call, bool force)
{
    const Rs__CinderVolume *share = find_share(call);

    if (share == NULL)
        return call->status;
    if (cinder_snapshot_of(call->mirror, share->id, NULL))
        return rest_fail(call, 403, "Invalid share: share %s still has snapshots.", share->id);
    if (share_text_is(share->status, "deleting"))
        return 0;
    if (force || rest_is_word("creating error_deleting", slice_str(share->status)))
        return cinder_volume_force_delete(call);
    if (cinder_status_is_busy(share))
        return check_status(call, share, 403, "available error");
    return cinder_volume_delete(call);
}

WAITS static int delete_plainly(struct rest_call *call)
{
    return delete (call, false);
}

WAITS static int delete_by_force(struct rest_call *call)
{
    return delete (call, true);
}

WAITS static int extend(struct rest_call *call)
{
    const Rs__CinderVolume *share = find_share(call);

    if (share == NULL || check_status(call, share, 400, "available") || share_refuse(call, "force") ||
        check_size(call, rest_number(call, "new_size", 0)))
        return call->status;
    return cinder_volume_extend(call);
}

static bool is_revertible_to(struct rest_call *call, const Rs__CinderVolume *share,
                             const Rs__CinderSnapshot *snapshot)
{
    for (const struct mirror_record *r = NULL; (r = cinder_snapshot_of(call->mirror, share->id, r));)
        if (SNAPSHOT_OF(r)->created_at > snapshot->created_at)
            return false;
    return snapshot->size == share->size;
}

WAITS static int revert(struct rest_call *call)
{
    const Rs__CinderVolume *share = find_share(call);
    const struct mirror_record *snapshot = mirror_get(call->mirror, SNAPSHOT, rest_text(call, "snapshot_id"));

    if (share == NULL)
        return call->status;
    if (!share_type_has(call->mirror, share->type_id, "revert_to_snapshot_support"))
        return rest_fail(call, 400, "The share's type has revert_to_snapshot_support off.");
    if (snapshot == NULL || !share_text_is(SNAPSHOT_OF(snapshot)->volume_id, share->id))
        return rest_fail(call, 400, "Share %s has no snapshot %s.", share->id,
                         rest_text(call, "snapshot_id"));
    /* A share that cannot be mounted may go back too. */
    if (check_status(call, share, 409,
                     share_text_is(share->status, "available") ? "available error" : "available"))
        return call->status;
    if (!is_revertible_to(call, share, SNAPSHOT_OF(snapshot)))
        return rest_fail(call, 409,
                         "A share reverts only to its latest snapshot, and only if it has not grown since. "
                         "Make a new share from this snapshot.");
    int rc = cinder_volume_revert(call);
    Rs__CinderVolume *reverted = rc ? NULL : share_pending(call, VOLUME);
    if (reverted == NULL)
        return rc ? rc : call->status;
    reverted->share->phase = "reverting";
    reverted->share->fault = "";
    txn_set(call->txn, VOLUME, reverted->id, &reverted->base);
    return 0;
}

/* Ends the error that a failed growth or revert has left. Every other status is what the host reports. */
WAITS static int reset_status(struct rest_call *call)
{
    const Rs__CinderVolume *share = find_share(call);

    if (share == NULL)
        return call->status;
    if (share_text_is(share->status, "available") && share->share->fault[0])
        return rest_fail(call, 400, "The status of share %s cannot be reset. It ends with this fault: %s",
                         share->id, share->share->fault);
    if (!share_text_is(rest_text(call, "status"), "available") || share->share->served_size == 0 ||
        !rest_is_word("error error_extending", slice_str(share->status)))
        return rest_fail(
            call, 400, "reset_status is supported only to available, after a growth or a revert has failed.");
    int rc = share_delegate(call, cinder_volume_reset, json_pack("{s:s}", "status", "available"));
    Rs__CinderVolume *reset = rc ? NULL : share_pending(call, VOLUME);
    if (reset == NULL)
        return rc ? rc : call->status;
    reset->revert_to = "";
    reset->share->phase = "";
    txn_set(call->txn, VOLUME, reset->id, &reset->base);
    return 0;
}

static int refuse_action(struct rest_call *call)
{
    return find_share(call) ? rest_fail(call, 400, "%s is not supported.", call->route->member)
                            : call->status;
}

static int refuse_soft_delete(struct rest_call *call)
{
    if (find_share(call) == NULL)
        return call->status;
    return rest_fail(call, 400, "%s is not supported. A deleted share goes to the cloud's recycle bin.",
                     call->route->member);
}

/* --- Export locations. --- */

static int list_locations(struct rest_call *call)
{
    const Rs__CinderVolume *share = find_share(call);

    return share ? rest_answer_one(call, "export_locations", share_locations(call, share)) : call->status;
}

static int show_location(struct rest_call *call)
{
    const Rs__CinderVolume *share = find_share(call);
    json_t *locations = share ? share_locations(call, share) : NULL, *found = NULL;

    for (size_t i = 0; i < json_array_size(locations); i++)
        if (share_text_is(json_text_of(json_array_get(locations, i), "id"), call->param[1]))
            found = json_incref(json_array_get(locations, i));
    json_decref(locations);
    if (found == NULL)
        return share ? rest_fail(call, 404, "Export location %.64s could not be found.", call->param[1])
                     : call->status;
    json_object_set_new(found, "created_at", rest_time(share->created_at));
    json_object_set_new(found, "updated_at", rest_time(share->created_at));
    return rest_answer_one(call, "export_location", found);
}

/* --- Routes. --- */

#define NAMES                                                                                                \
    SHARE_TEXT("name"), SHARE_TEXT("description"), SHARE_TEXT("display_name"),                               \
        SHARE_TEXT("display_description"), SHARE_OTHER("is_public")
static const struct rest_field create_fields[] = {
    NAMES,
    SHARE_TEXT("share_proto"),
    {.name = "size", REST_NUMBER, REST_NULL, 1, INT32_MAX},
    SHARE_TEXT("share_type"),
    SHARE_TEXT("volume_type"),
    SHARE_TEXT("snapshot_id"),
    SHARE_TEXT("share_network_id"),
    SHARE_TEXT("availability_zone"),
    {.name = "metadata", REST_PAIRS, REST_NULL},
    SHARE_OTHER("share_group_id"),
    SHARE_OTHER("consistency_group_id"),
    SHARE_OTHER("scheduler_hints"),
};
static const struct rest_field update_fields[] = {NAMES};
static const struct rest_field extend_fields[] = {
    {.name = "new_size", REST_NUMBER, REST_REQUIRED, 1, INT32_MAX}, SHARE_OTHER("force")};
static const struct rest_field revert_fields[] = {{.name = "snapshot_id", REST_TEXT, REST_REQUIRED}};
static const struct rest_field reset_fields[] = {{.name = "status", REST_TEXT, REST_REQUIRED}};
static const struct rest_object reset_body = {REST_TABLE(reset_fields)};
static const struct rest_object create_body = {REST_TABLE(create_fields)},
                                update_body = {REST_TABLE(update_fields)},
                                extend_body = {REST_TABLE(extend_fields)},
                                revert_body = {REST_TABLE(revert_fields)}, pairs_body = {.pairs = true},
                                any_body = {.any = true};

static const struct rest_route routes[] = {
    {"share:get_all", "GET", "/shares", POLICY_READER, share_list, .status = 200},
    {"share:get_all", "GET", "/shares/detail", POLICY_READER, share_list, .status = 200},
    {"share:create", "POST", "/shares", POLICY_MEMBER, create, 200, "share", &create_body, 0, 0},
    {"share:get", "GET", "/shares/{id}", POLICY_READER, show, .status = 200},
    {"share:update", "PUT", "/shares/{id}", POLICY_MEMBER, update, 200, "share", &update_body, 0, 0},
    {"share:delete", "DELETE", "/shares/{id}", POLICY_MEMBER, delete_plainly, .status = 202},
    SHARE_ACTION("share:force_delete", POLICY_ADMIN, delete_by_force, 202, "force_delete", &any_body),
    SHARE_ACTION("share:extend", POLICY_MEMBER, extend, 202, "extend", &extend_body),
    SHARE_ACTION("share:shrink", POLICY_MEMBER, refuse_action, 202, "shrink", &any_body),
    SHARE_ACTION("share:unmanage", POLICY_ADMIN, refuse_action, 202, "unmanage", &any_body),
    SHARE_ACTION("share:reset_status", POLICY_ADMIN, reset_status, 202, "reset_status", &reset_body),
    {"share:soft_delete", "POST", "/shares/{id}/action", POLICY_MEMBER, refuse_soft_delete, 202,
     "soft_delete", &any_body, 69, 0},
    {"share:restore", "POST", "/shares/{id}/action", POLICY_MEMBER, refuse_soft_delete, 202, "restore",
     &any_body, 69, 0},
    {"share:revert_to_snapshot", "POST", "/shares/{id}/action", POLICY_MEMBER, revert, 202, "revert",
     &revert_body, 27, 0},
    {"share_export_location:index", "GET", "/shares/{id}/export_locations", POLICY_READER, list_locations,
     .since = 9},
    {"share_export_location:show", "GET", "/shares/{id}/export_locations/{location}", POLICY_READER,
     show_location, .since = 9},
    {"share:get_share_metadata", "GET", "/shares/{id}/metadata", POLICY_READER, cinder_metadata_get,
     .status = 200},
    {"share:get_share_metadata", "GET", "/shares/{id}/metadata/{key}", POLICY_READER,
     cinder_metadata_item_get, .status = 200},
    {"share:update_share_metadata", "POST", "/shares/{id}/metadata", POLICY_MEMBER, cinder_metadata_add, 200,
     "metadata", &pairs_body, 0, 0},
    {"share:update_share_metadata", "PUT", "/shares/{id}/metadata", POLICY_MEMBER, cinder_metadata_replace,
     200, "metadata", &pairs_body, 0, 0},
    {"share:delete_share_metadata", "DELETE", "/shares/{id}/metadata/{key}", POLICY_MEMBER,
     cinder_metadata_item_delete, .status = 200},
};
const struct rest_routes share_routes = {routes, REST_COUNT(routes)};
