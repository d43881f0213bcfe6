/* proxy/block/api/group_api.c - /groups (3.13): volumes that are snapshotted, cloned and deleted together.
 *
 * A group has no data of its own. What takes time is done to its volumes; group_work.c waits for them, and fixes the moment of which a
 * cloned group is. */
#include "base/text.h"
#include "proxy/block/api/group.h"
#include "proxy/block/api/lazy_wait.h"

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_SORT },
    { .name = "name", REST_TEXT, REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "status", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "availability_zone", REST_TEXT, 0 },
    { .name = "created_at", REST_TIME, REST_SORT },
    { .name = "description", REST_TEXT, REST_NULL },
    { .name = "group_type", REST_TEXT, REST_SORT, .at = "group_type_id" },
    { .name = "group_snapshot_id", REST_TEXT, REST_NULL, .since = 14 },
    { .name = "source_group_id", REST_TEXT, REST_NULL, .since = 14 },
    { .name = "project_id", REST_TEXT, REST_ADMIN | REST_FILTER_ADMIN, .since = 58 },
};
const struct cinder_resource cinder_group_resource = { "group", fields, REST_COUNT(fields) };

const struct mirror_record *group_volume(const struct mirror *mirror, const char *group_id, const struct mirror_record *after)
{
    const struct mirror_record *r = after ? after->after : mirror->first[VOLUME];

    while (r && strcmp(VOLUME_OF(r)->group_id, group_id) != 0)
        r = r->after;
    return r;
}

/* --- Views. --- */

static json_t *show_brief(struct rest_call *call, const ProtobufCMessage *record)
{
    return rest_show(call, fields, REST_COUNT(fields), record, true);
}

static json_t *show_full(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__CinderGroup      *group = (const Rs__CinderGroup *)record;
    json_t                     *object = rest_show(call, fields, REST_COUNT(fields), record, false), *types = json_texts(group->volume_types, group->n_volume_types), *volumes;
    const struct mirror_record *r = NULL;
    bool                        list_volume = false;

    json_object_set_new(object, "volume_types", types);
    rest_bool_parse(http_query(call->rq, "list_volume"), &list_volume);
    if (call->version >= 25 && list_volume) {
        volumes = json_array();
        while ((r = group_volume(call->mirror, group->id, r)) != NULL)
            json_array_append_new(volumes, json_string(VOLUME_OF(r)->id));
        json_object_set_new(object, "volumes", volumes);
    }
    if (call->version >= 38)
        json_object_set_new(object, "replication_status", json_string("disabled"));
    return object;
}

static int list(struct rest_call *call)
{
    const struct rest_list l = { .kind = GROUP, .collection = "groups", .path = call->route->path + 1, .fields = fields,
                                 .field_count = REST_COUNT(fields), .show = cinder_wants_detail(call) ? show_full : show_brief, .ignored = "list_volume" };
    return rest_list(call, &l);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, GROUP, call->param[0], "Group");
    return record ? rest_answer_one(call, "group", show_full(call, record->message)) : call->status;
}

/* A copy of the path's group to change; NULL: call->status is set. */
static Rs__CinderGroup *copy(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = rest_find(call, GROUP, call->param[0], "Group");
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

/* --- Creation. --- */

int group_claim(struct rest_call *call, const char *quota, const struct mirror_record *const *records, uint32_t count)
{
    struct rest_need *needs = arena_array(call->arena, struct rest_need, 2 * count + 2);
    uint32_t          n = 2;

    if (needs == NULL)
        return rest_no_memory(call);
    needs[0].quota = quota;
    needs[1].quota = "gigabytes";
    for (uint32_t i = 0; i < count; i++) {
        bool        volume = records[i]->kind == VOLUME;
        int64_t     size = volume ? VOLUME_OF(records[i])->size : SNAPSHOT_OF(records[i])->size;
        const char *type = cinder_type_name(call->mirror, volume ? VOLUME_OF(records[i])->type_id : SNAPSHOT_OF(records[i])->type_id);
        const char *each = rest_str(call, arena_printf(call->arena, "%s_%s", quota, type));
        uint32_t    at = 2;
        while (at < n && strcmp(needs[at].quota, each) != 0)
            at += 2;
        if (at == n) {
            needs[n++].quota = each;
            needs[n++].quota = rest_str(call, arena_printf(call->arena, "gigabytes_%s", type));
        }
        needs[0].more++;
        needs[at].more++;
        needs[1].more += size;
        needs[at + 1].more += size;
    }
    return rest_claim(call, call->project, needs, n) ? call->status : 0;
}

static int claim_group(struct rest_call *call)
{
    const struct rest_need need = { "groups", 1 };

    if (rest_claim(call, call->project, &need, 1))
        return rest_fail(call, 413, "GroupLimitExceeded: Maximum number of groups allowed (%lld) exceeded",
                         (long long)rest_limit(call, call->project, "groups"));
    return 0;
}

static int start_group(struct rest_call *call, Rs__CinderGroup *group)
{
    group->id = rest_new_id(call);
    group->project_id = rest_str(call, call->project);
    group->user_id = rest_str(call, call->who.user_id);
    group->name = rest_text(call, "name");
    group->description = rest_text(call, "description");
    group->created_at = rest_now_us(call);
    rest_gate(call, ".group-types");   /* So that its type does not go meanwhile. */
    return claim_group(call);
}

static int read_types(struct rest_call *call, Rs__CinderGroup *group)
{
    const json_t *types = json_object_get(call->body, "volume_types"), *name;
    size_t        i;

    if (!json_is_array(types) || json_array_size(types) == 0 || json_array_size(types) > GROUP_VOLUMES_MAX)
        return rest_fail(call, 400, "Invalid input for field/attribute volume_types. It is a list of 1 to %d types.", GROUP_VOLUMES_MAX);
    group->volume_types = arena_array(call->arena, char *, json_array_size(types));
    if (group->volume_types == NULL)
        return rest_no_memory(call);
    json_array_foreach (types, i, name) {
        if (!json_is_string(name) || json_string_length(name) == 0)
            return rest_fail(call, 400, "Invalid input for field/attribute volume_types. It is a list of texts.");
        const struct mirror_record *type = cinder_type_find(call, json_string_value(name));
        if (type == NULL)
            return call->status;
        group->volume_types[group->n_volume_types++] = rest_str(call, TYPE_OF(type)->id);
    }
    return 0;
}

static int create(struct rest_call *call)
{
    const struct mirror_record *type = group_type_find(call, rest_text(call, "group_type"));
    Rs__CinderGroup             group = RS__CINDER_GROUP__INIT;

    if (type == NULL || read_types(call, &group) || cinder_zone_read(call, "", &group.availability_zone))
        return call->status;
    group.group_type_id = rest_str(call, GROUP_TYPE_OF(type)->id);
    group.status = "available";
    if (start_group(call, &group))
        return call->status;
    txn_put(call->txn, &group.base, "group/%s", group.id);
    return rest_answer_one(call, "group", show_brief(call, &group.base));
}

/* --- From another group, or its snapshot. --- */

/* The records that the new volumes are made from; '*ret_source' is the group that they were of. */
static int find_sources(struct rest_call *call, const struct mirror_record **sources, uint32_t *ret_count, const struct mirror_record **ret_source)
{
    const char                 *snapshot_id = rest_text(call, "group_snapshot_id"), *group_id = rest_text(call, "source_group_id");
    const struct mirror_record *snapshot = NULL, *r = NULL;

    if ((snapshot_id[0] != '\0') == (group_id[0] != '\0'))
        return rest_fail(call, 400, "Invalid input for field/attribute create-from-src. It needs 'group_snapshot_id' or 'source_group_id'.");
    if (snapshot_id[0]) {
        snapshot = rest_find(call, GROUP_SNAPSHOT, snapshot_id, "GroupSnapshot");
        if (snapshot == NULL)
            return call->status;
        group_id = GROUP_SNAPSHOT_OF(snapshot)->group_id;
    }
    *ret_source = rest_find(call, GROUP, group_id, "Group");
    if (*ret_source == NULL)
        return call->status;
    while ((r = snapshot ? group_snapshot_part(call->mirror, snapshot_id, r) : group_volume(call->mirror, group_id, r)) != NULL) {
        if (!rest_is_word(snapshot ? "available" : "available in-use", slice_str(snapshot ? SNAPSHOT_OF(r)->status : VOLUME_OF(r)->status)))
            return rest_fail(call, 400, "Invalid group: %s %s is not available.", snapshot ? "Snapshot" : "Volume", record_text(r->message, "id"));
        if (*ret_count == GROUP_VOLUMES_MAX)
            return rest_fail(call, 400, "Invalid group: It has more than %d volumes.", GROUP_VOLUMES_MAX);
        sources[(*ret_count)++] = r;
    }
    if (*ret_count == 0)
        return rest_fail(call, 400, "Invalid group: %s is empty. No group will be created.", snapshot ? "Group snapshot" : "Source Group");
    return 0;
}

/* Of a snapshot it can be made at once; of a volume only when the moment is fixed for all of them. */
static int clone_one(struct rest_call *call, const Rs__CinderGroup *group, const struct mirror_record *source)
{
    bool                        snapshot = source->kind == SNAPSHOT;
    const struct mirror_record *from = snapshot ? mirror_get(call->mirror, VOLUME, SNAPSHOT_OF(source)->volume_id) : source;
    Rs__CinderVolume            volume = RS__CINDER_VOLUME__INIT;

    if (from == NULL)
        return rest_fail(call, 404, "Volume %s could not be found.", SNAPSHOT_OF(source)->volume_id);
    if (lazy_refuse_damaged(call, VOLUME_OF(from)->id))
        return call->status;
    txn_require_same(call->txn, source);
    volume.id = rest_new_id(call);
    volume.project_id = group->project_id;
    volume.user_id = group->user_id;
    volume.size = snapshot ? SNAPSHOT_OF(source)->size : VOLUME_OF(source)->size;
    volume.type_id = rest_str(call, snapshot ? SNAPSHOT_OF(source)->type_id : VOLUME_OF(source)->type_id);
    volume.policy = rest_str(call, VOLUME_OF(from)->policy);
    volume.compress = VOLUME_OF(from)->compress;
    volume.multiattach = VOLUME_OF(from)->multiattach;
    volume.bootable = VOLUME_OF(from)->bootable;
    volume.availability_zone = group->availability_zone;
    volume.group_id = group->id;
    volume.snapshot_id = snapshot ? rest_str(call, SNAPSHOT_OF(source)->id) : "";
    volume.source_volid = snapshot ? "" : rest_str(call, VOLUME_OF(source)->id);
    volume.status = "creating";
    volume.job = snapshot ? RS__CINDER_JOB__CINDER_CREATE : RS__CINDER_JOB__CINDER_NOTHING;
    volume.request_id = rest_str(call, call->rq->trace);
    volume.created_at = rest_now_us(call);
    cinder_volume_add(call, &volume);
    return 0;
}

static int create_from(struct rest_call *call)
{
    const struct mirror_record **sources = arena_array(call->arena, const struct mirror_record *, GROUP_VOLUMES_MAX), *source = NULL;
    Rs__CinderGroup              group = RS__CINDER_GROUP__INIT;
    uint32_t                     count = 0;

    if (sources == NULL)
        return rest_no_memory(call);
    if (find_sources(call, sources, &count, &source) || group_claim(call, "volumes", sources, count) || start_group(call, &group))
        return call->status;
    const Rs__CinderGroup *old = GROUP_OF(source);
    group.availability_zone = rest_str(call, old->availability_zone);
    group.group_type_id = rest_str(call, old->group_type_id);
    group.volume_types = arena_array(call->arena, char *, old->n_volume_types + 1);
    for (size_t i = 0; group.volume_types && i < old->n_volume_types; i++)
        group.volume_types[group.n_volume_types++] = rest_str(call, old->volume_types[i]);
    group.group_snapshot_id = rest_text(call, "group_snapshot_id");
    group.source_group_id = rest_text(call, "source_group_id");
    group.status = "creating";
    group.job = group.source_group_id[0] ? RS__CINDER_GROUP_JOB__GROUP_CLONE : RS__CINDER_GROUP_JOB__GROUP_FILL;
    for (uint32_t i = 0; i < count; i++)
        if (clone_one(call, &group, sources[i]))
            return call->status;
    txn_put(call->txn, &group.base, "group/%s", group.id);
    return rest_answer_one(call, "group", show_brief(call, &group.base));
}

/* --- Changes. --- */

/* "id,id": the next one; NULL: the end. */
static const char *next_id(struct rest_call *call, const char **list)
{
    size_t size;

    *list += strspn(*list, ", ");
    size = strcspn(*list, ", ");
    if (size == 0)
        return NULL;
    *list += size;
    return rest_str(call, arena_str(call->arena, slice_of(*list - size, size)));
}

int cinder_group_check(struct rest_call *call, const struct mirror_record *record, const char *volume_id, const char *type_id)
{
    const Rs__CinderGroup      *group = GROUP_OF(record);
    const struct mirror_record *r = NULL;
    int                         count = 0;

    if (!texts_have(group->volume_types, group->n_volume_types, type_id))
        return rest_fail(call, 400, "Invalid volume: Cannot add volume %s to group %s because volume type %s is not supported by the group.",
                         volume_id, group->id, type_id);
    while ((r = group_volume(call->mirror, group->id, r)) != NULL)
        count++;
    if (count >= GROUP_VOLUMES_MAX)
        return rest_fail(call, 400, "Invalid group: It has %d volumes already, and may have no more.", GROUP_VOLUMES_MAX);
    txn_require_same(call->txn, record);
    return 0;
}

static int add(struct rest_call *call, const struct mirror_record *group_record, const char *id)
{
    const Rs__CinderGroup      *group = GROUP_OF(group_record);
    const struct mirror_record *record = mirror_get(call->mirror, VOLUME, id);
    Rs__CinderVolume           *volume = record ? rest_copy(call, record) : NULL;

    if (volume == NULL || volume->share || strcmp(volume->project_id, group->project_id) != 0)
        return rest_fail(call, 400, "Invalid volume: Cannot add volume %s to group %s because volume cannot be found.", id, group->id);
    if (strcmp(volume->group_id, group->id) == 0)
        return 0;
    if (volume->group_id[0])
        return rest_fail(call, 400, "Invalid volume: Cannot add volume %s to group %s because it is already in group %s.", id, group->id,
                         volume->group_id);
    if (!rest_is_word("available in-use", slice_str(volume->status)))
        return rest_fail(call, 400, "Invalid volume: Cannot add volume %s to group %s because volume is in an invalid state: %s. Valid states are: "
                         "('available', 'in-use').", id, group->id, volume->status);
    if (cinder_group_check(call, group_record, id, volume->type_id))
        return call->status;
    volume->group_id = rest_str(call, group->id);
    return cinder_volume_put(call, record, volume);
}

static int take_out(struct rest_call *call, const Rs__CinderGroup *group, const char *id)
{
    const struct mirror_record *record = mirror_get(call->mirror, VOLUME, id);
    Rs__CinderVolume           *volume = record ? rest_copy(call, record) : NULL;

    if (volume == NULL || strcmp(volume->group_id, group->id) != 0)
        return rest_fail(call, 400, "Invalid volume: Cannot remove volume %s from group %s because it is not in the group.", id, group->id);
    if (!rest_is_word("available in-use error error_deleting", slice_str(volume->status)))
        return rest_fail(call, 400, "Invalid volume: Cannot remove volume %s from group %s because volume is in an invalid state: %s. Valid states "
                         "are: ('available', 'in-use', 'error', 'error_deleting').", id, group->id, volume->status);
    volume->group_id = "";
    return cinder_volume_put(call, record, volume);
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderGroup            *group = copy(call, &record);
    const char                 *more = rest_text(call, "add_volumes"), *less = rest_text(call, "remove_volumes"), *id;
    int                         changes = 0;

    if (group == NULL)
        return call->status;
    if (!rest_has(call, "name") && !rest_has(call, "description") && !more[0] && !less[0])
        return rest_fail(call, 400, "Invalid group: Cannot update group %s because no valid name, description, add_volumes, or remove_volumes were "
                         "provided.", group->id);
    if ((more[0] || less[0]) && strcmp(group->status, "available") != 0)
        return rest_fail(call, 400, "Invalid group: Group status must be available.");
    while ((id = next_id(call, &more)) != NULL)
        if (strstr(less, id))
            return rest_fail(call, 400, "Invalid volume: UUIDs ['%s'] are in both add and remove volume list.", id);
        else if (++changes > GROUP_VOLUMES_MAX || add(call, record, id))
            return call->status ? call->status : rest_fail(call, 400, "Invalid group: More than %d volumes at a time.", GROUP_VOLUMES_MAX);
    while ((id = next_id(call, &less)) != NULL)
        if (++changes > GROUP_VOLUMES_MAX || take_out(call, group, id))
            return call->status ? call->status : rest_fail(call, 400, "Invalid group: More than %d volumes at a time.", GROUP_VOLUMES_MAX);
    if (rest_has(call, "name"))
        group->name = rest_text(call, "name");
    if (rest_has(call, "description"))
        group->description = rest_text(call, "description");
    return rest_put(call, record, &group->base);
}

static int delete_volumes(struct rest_call *call, const Rs__CinderGroup *group, bool allowed, int *ret_count)
{
    const struct mirror_record *r = NULL;

    while ((r = group_volume(call->mirror, group->id, r)) != NULL) {
        Rs__CinderVolume *volume = rest_copy(call, r);
        if (volume == NULL)
            return call->status;
        if (!allowed)
            return rest_fail(call, 400, "Invalid group: Group %s still contains volumes. The delete-volumes flag is required to delete it.", group->id);
        if (volume->n_attachments)
            return rest_fail(call, 400, "Invalid group: Volume in group %s is attached. Need to detach first.", group->id);
        if (cinder_snapshot_of(call->mirror, volume->id, NULL))
            return rest_fail(call, 400, "Invalid group: Volume in group still has dependent snapshots.");
        cinder_status_begin(volume, "deleting");
        volume->job = RS__CINDER_JOB__CINDER_DELETE;
        volume->request_id = rest_str(call, call->rq->trace);
        cinder_volume_put(call, r, volume);
        ++*ret_count;
    }
    return 0;
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderGroup            *group = copy(call, &record);
    bool                        volumes = rest_bool(call, "delete-volumes", false);
    int                         count = 0;

    if (group == NULL)
        return call->status;
    if (!volumes && !rest_is_word("available error", slice_str(group->status)))
        return rest_fail(call, 400, "Invalid group: Group status must be available or error, but current status is: %s", group->status);
    for (const struct mirror_record *r = call->mirror->first[GROUP_SNAPSHOT]; r; r = r->after)
        if (strcmp(GROUP_SNAPSHOT_OF(r)->group_id, group->id) == 0)
            return rest_fail(call, 400, "Invalid group: Group has existing snapshots.");
    if (delete_volumes(call, group, volumes, &count))
        return call->status;
    rest_gate(call, group->project_id);
    if (count == 0) {
        txn_replace(call->txn, record, NULL);
        return 0;
    }
    group->status = "deleting";
    group->job = RS__CINDER_GROUP_JOB__GROUP_DELETE;
    return rest_put(call, record, &group->base);
}

static int reset(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderGroup            *group = copy(call, &record);

    if (group == NULL)
        return call->status;
    group->status = rest_text(call, "status");
    group->job = RS__CINDER_GROUP_JOB__GROUP_NOTHING;
    return rest_put(call, record, &group->base);
}

/* --- Routes. --- */

#define BODY(name, ...)                                                                            \
    static const struct rest_field  name##_fields[] = { __VA_ARGS__ };                             \
    static const struct rest_object name = { REST_TABLE(name##_fields) }

BODY(create_body, { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
     { .name = "group_type", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = "volume_types", REST_ANY, REST_REQUIRED },
     { .name = "availability_zone", REST_TEXT, REST_NULL });
BODY(from_body, { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
     { .name = "group_snapshot_id", REST_UUID, 0 }, { .name = "source_group_id", REST_UUID, 0 });
BODY(update_body, { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
     { .name = "add_volumes", REST_TEXT, REST_NULL, 0, 40 * GROUP_VOLUMES_MAX }, { .name = "remove_volumes", REST_TEXT, REST_NULL, 0, 40 * GROUP_VOLUMES_MAX });
BODY(delete_body, { .name = "delete-volumes", REST_BOOL, 0 });
BODY(reset_body, { .name = "status", REST_TEXT, REST_REQUIRED | REST_LOWER, .words = "error available creating deleting deleted updating in-use error_deleting" });

static const struct rest_route routes[] = {
    { "group:get_all", "GET", "/groups", POLICY_READER, list, .since = 13 },
    { "group:get_all", "GET", "/groups/detail", POLICY_READER, list, .since = 13 },
    { "group:create", "POST", "/groups", POLICY_MEMBER, create, 202, "group", &create_body, 13, 0 },
    { "group:create", "POST", "/groups/action", POLICY_MEMBER, create_from, 202, "create-from-src", &from_body, 14, 0 },
    { "group:get", "GET", "/groups/{id}", POLICY_READER, get, .since = 13 },
    { "group:update", "PUT", "/groups/{id}", POLICY_MEMBER, update, 202, "group", &update_body, 13, 0 },
    { "group:delete", "POST", "/groups/{id}/action", POLICY_MEMBER, delete, 202, "delete", &delete_body, 13, 0 },
    { "group:reset_status", "POST", "/groups/{id}/action", POLICY_ADMIN, reset, 202, "reset_status", &reset_body, 20, 0 },
};
const struct rest_routes cinder_group_routes = { routes, REST_COUNT(routes) };
