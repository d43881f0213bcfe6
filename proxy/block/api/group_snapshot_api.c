/* proxy/block/api/group_snapshot_api.c - /group_snapshots (3.14): a snapshot of each volume of a group, all of one moment. */
#include "proxy/block/api/group.h"
#include "proxy/block/api/lazy_wait.h"

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_SORT },
    { .name = "name", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "group_id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "group_type_id", REST_TEXT, 0 },
    { .name = "status", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "created_at", REST_TIME, REST_SORT },
    { .name = "description", REST_TEXT, REST_NULL },
    { .name = "project_id", REST_TEXT, REST_ADMIN | REST_FILTER_ADMIN, .since = 58 },
};
const struct cinder_resource cinder_group_snapshot_resource = { "group_snapshot", fields, REST_COUNT(fields) };

const struct mirror_record *group_snapshot_part(const struct mirror *mirror, const char *id, const struct mirror_record *after)
{
    const struct mirror_record *r = after ? after->after : mirror->first[SNAPSHOT];

    while (r && strcmp(SNAPSHOT_OF(r)->group_snapshot_id, id) != 0)
        r = r->after;
    return r;
}

static json_t *show_brief(struct rest_call *call, const ProtobufCMessage *record)
{
    return rest_show(call, fields, REST_COUNT(fields), record, true);
}

static json_t *show_full(struct rest_call *call, const ProtobufCMessage *record)
{
    return rest_show(call, fields, REST_COUNT(fields), record, false);
}

static int list(struct rest_call *call)
{
    const struct rest_list l = { .kind = GROUP_SNAPSHOT, .collection = "group_snapshots", .path = call->route->path + 1, .fields = fields,
                                 .field_count = REST_COUNT(fields), .show = cinder_wants_detail(call) ? show_full : show_brief };
    return rest_list(call, &l);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, GROUP_SNAPSHOT, call->param[0], "GroupSnapshot");
    return record ? rest_answer_one(call, "group_snapshot", show_full(call, record->message)) : call->status;
}

static int add_part(struct rest_call *call, const Rs__CinderGroupSnapshot *group, const struct mirror_record *volume)
{
    const Rs__CinderVolume *v = VOLUME_OF(volume);
    Rs__CinderSnapshot      s = RS__CINDER_SNAPSHOT__INIT;

    txn_require_same(call->txn, volume);
    s.id = rest_new_id(call);
    s.project_id = group->project_id;
    s.user_id = group->user_id;
    s.volume_id = rest_str(call, v->id);
    s.type_id = rest_str(call, v->type_id);
    s.name = group->name;
    s.description = group->description;
    s.size = v->size;
    s.group_snapshot_id = group->id;
    s.status = "creating";
    s.progress = "0%";
    s.created_at = group->created_at;
    txn_put(call->txn, &s.base, "snapshot/%s", s.id);   /* The group's job makes them all. */
    return 0;
}

static int create(struct rest_call *call)
{
    const struct mirror_record **volumes = arena_array(call->arena, const struct mirror_record *, GROUP_VOLUMES_MAX), *r = NULL;
    const struct mirror_record  *group = rest_find(call, GROUP, rest_text(call, "group_id"), "Group");
    Rs__CinderGroupSnapshot      snapshot = RS__CINDER_GROUP_SNAPSHOT__INIT;
    uint32_t                     count = 0;

    if (group == NULL || volumes == NULL)
        return group ? rest_no_memory(call) : call->status;
    while ((r = group_volume(call->mirror, GROUP_OF(group)->id, r)) != NULL && count < GROUP_VOLUMES_MAX) {
        if (!rest_is_word("available in-use", slice_str(VOLUME_OF(r)->status)))
            return rest_fail(call, 400, "Invalid volume: Volume %s status must be available or in-use, but current status is: %s.", VOLUME_OF(r)->id,
                             VOLUME_OF(r)->status);
        if (lazy_refuse_damaged(call, VOLUME_OF(r)->id))
            return call->status;
        volumes[count++] = r;
    }
    if (count == 0)
        return rest_fail(call, 400, "Invalid group: Group %s has no volumes.", GROUP_OF(group)->id);
    if (cinder_service_check_frozen(call) || group_claim(call, "snapshots", volumes, count))
        return call->status;
    txn_require_same(call->txn, group);
    snapshot.id = rest_new_id(call);
    snapshot.project_id = rest_str(call, GROUP_OF(group)->project_id);
    snapshot.user_id = rest_str(call, call->who.user_id);
    snapshot.group_id = rest_str(call, GROUP_OF(group)->id);
    snapshot.group_type_id = rest_str(call, GROUP_OF(group)->group_type_id);
    snapshot.name = rest_text(call, "name");
    snapshot.description = rest_text(call, "description");
    snapshot.created_at = rest_now_us(call);
    snapshot.status = "creating";
    snapshot.job = RS__CINDER_GROUP_JOB__GROUP_SNAP;
    for (uint32_t i = 0; i < count; i++)
        add_part(call, &snapshot, volumes[i]);
    txn_put(call->txn, &snapshot.base, "group-snapshot/%s", snapshot.id);
    json_t *answer = show_brief(call, &snapshot.base);
    json_object_set_new(answer, "group_type_id", json_string(snapshot.group_type_id));
    return rest_answer_one(call, "group_snapshot", answer);
}

/* --- One of them. --- */

static Rs__CinderGroupSnapshot *copy(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = rest_find(call, GROUP_SNAPSHOT, call->param[0], "GroupSnapshot");
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record, *r = NULL;
    Rs__CinderGroupSnapshot    *snapshot = copy(call, &record);

    if (snapshot == NULL || cinder_service_check_frozen(call))
        return call->status;
    bool used = false;
    for (const struct mirror_record *g = call->mirror->first[GROUP]; g; g = g->after)
        used |= GROUP_OF(g)->job != RS__CINDER_GROUP_JOB__GROUP_NOTHING && strcmp(GROUP_OF(g)->group_snapshot_id, snapshot->id) == 0;
    if (used || !(rest_is_word("available error", slice_str(snapshot->status)) || lazy_job_waits(cinder_of(call), record)))
        return rest_fail(call, 400, "Invalid GroupSnapshot: GroupSnapshot status must be available or error, and no Group can be currently using it as "
                         "source for its creation.");
    while ((r = group_snapshot_part(call->mirror, snapshot->id, r)) != NULL) {
        Rs__CinderSnapshot *part = rest_copy(call, r);
        if (part == NULL)
            return call->status;
        part->status = "deleting";
        rest_put(call, r, &part->base);
    }
    rest_gate(call, snapshot->project_id);
    snapshot->status = "deleting";
    snapshot->job = RS__CINDER_GROUP_JOB__GROUP_DELETE;
    return rest_put(call, record, &snapshot->base);
}

static int reset(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderGroupSnapshot    *snapshot = copy(call, &record);

    if (snapshot == NULL)
        return call->status;
    snapshot->status = rest_text(call, "status");
    snapshot->job = RS__CINDER_GROUP_JOB__GROUP_NOTHING;
    return rest_put(call, record, &snapshot->base);
}

static const struct rest_field create_fields[] = {
    { .name = "group_id", REST_UUID, REST_REQUIRED }, { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  reset_fields[] = {
    { .name = "status", REST_TEXT, REST_REQUIRED | REST_LOWER, .words = "error available creating deleting deleted updating error_deleting" },
};
static const struct rest_object reset_body = { REST_TABLE(reset_fields) };

static const struct rest_route routes[] = {
    { "group_snapshot:get_all", "GET", "/group_snapshots", POLICY_READER, list, .since = 14 },
    { "group_snapshot:get_all", "GET", "/group_snapshots/detail", POLICY_READER, list, .since = 14 },
    { "group_snapshot:create", "POST", "/group_snapshots", POLICY_MEMBER, create, 202, "group_snapshot", &create_body, 14, 0 },
    { "group_snapshot:get", "GET", "/group_snapshots/{id}", POLICY_READER, get, .since = 14 },
    { "group_snapshot:delete", "DELETE", "/group_snapshots/{id}", POLICY_MEMBER, delete, .status = 202, .since = 14 },
    { "group_snapshot:reset_status", "POST", "/group_snapshots/{id}/action", POLICY_ADMIN, reset, 202, "reset_status", &reset_body, 19, 0 },
};
const struct rest_routes cinder_group_snapshot_routes = { routes, REST_COUNT(routes) };
