/* proxy/block/api/group_type_api.c - /group_types and their group_specs (3.11). */
#include "proxy/block/api/group.h"

#define NAMES_GATE ".group-types"            /* Names are unique: who makes or renames one passes it. */

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_SORT },
    { .name = "name", REST_TEXT, REST_SORT | REST_FILTER_ADMIN },
    { .name = "description", REST_TEXT, REST_NULL },
    { .name = "is_public", REST_BOOL, 0 },
    { .name = "group_specs", REST_PAIRS, REST_ADMIN },
    { .name = "created_at", REST_TIME, REST_HIDDEN | REST_SORT },
};

static json_t *show_type(struct rest_call *call, const ProtobufCMessage *record)
{
    return rest_show(call, fields, REST_COUNT(fields), record, false);
}

/* ?is_public=None: all of them, for an admin. */
static bool listed(struct rest_call *call, const ProtobufCMessage *record)
{
    bool         is_public = ((const Rs__CinderGroupType *)record)->is_public, wanted = true;
    struct slice text = http_query(call->rq, "is_public");

    if (!call->admin || text.data == NULL)
        return is_public;
    return !rest_bool_parse(text, &wanted) || wanted == is_public;
}

static int list(struct rest_call *call)
{
    static const struct rest_list l = { .kind = GROUP_TYPE, .collection = "group_types", .path = "group_types", .fields = fields,
                                        .field_count = REST_COUNT(fields), .listed = listed, .show = show_type, .ignored = "is_public" };
    return rest_list(call, &l);
}

const struct mirror_record *group_type_find(struct rest_call *call, const char *name)
{
    const struct mirror_record *record = strchr(name, '/') ? NULL : mirror_get(call->mirror, GROUP_TYPE, name);

    for (const struct mirror_record *r = call->mirror->first[GROUP_TYPE]; r && record == NULL; r = r->after)
        if (strcmp(GROUP_TYPE_OF(r)->name, name) == 0)
            record = r;
    if (record && (GROUP_TYPE_OF(record)->is_public || call->admin))
        return record;
    rest_fail(call, 404, "Group type %.255s could not be found.", name);
    return NULL;
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record;

    if (strcmp(call->param[0], "default") == 0)
        return rest_fail(call, 404, "Default group type can not be found.");
    record = group_type_find(call, call->param[0]);
    return record ? rest_answer_one(call, "group_type", show_type(call, record->message)) : call->status;
}

static int take_name(struct rest_call *call, const Rs__CinderGroupType *type)
{
    for (const struct mirror_record *r = call->mirror->first[GROUP_TYPE]; r; r = r->after)
        if (strcmp(GROUP_TYPE_OF(r)->name, type->name) == 0 && strcmp(GROUP_TYPE_OF(r)->id, type->id) != 0)
            return rest_fail(call, 409, "Group Type %s already exists.", type->name);
    rest_gate(call, NAMES_GATE);
    return 0;
}

static int create(struct rest_call *call)
{
    Rs__CinderGroupType type = RS__CINDER_GROUP_TYPE__INIT;
    struct rest_pairs   specs;

    type.id = rest_new_id(call);
    type.name = rest_text(call, "name");
    type.description = rest_text(call, "description");
    type.is_public = rest_bool(call, "is_public", true);
    type.created_at = rest_now_us(call);
    if (take_name(call, &type) || rest_pairs_merge(call, (struct rest_pairs) { 0 }, json_object_get(call->body, "group_specs"), &specs))
        return call->status;
    SET_PAIRS(&type, group_specs, specs);
    txn_put(call->txn, &type.base, "group-type/%s", type.id);
    return rest_answer_one(call, "group_type", show_type(call, &type.base));
}

/* By id only: for changes. */
static Rs__CinderGroupType *copy(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = rest_find(call, GROUP_TYPE, call->param[0], "Group type");
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderGroupType        *type = copy(call, &record);

    if (type == NULL)
        return call->status;
    if (!rest_has(call, "name") && !rest_has(call, "description") && !rest_has(call, "is_public"))
        return rest_fail(call, 400, "Specify group type name, description or a combination thereof.");
    if (rest_has(call, "name")) {
        type->name = rest_text(call, "name");
        if (type->name[0] == '\0')
            return rest_fail(call, 400, "Group type name can not be empty.");
        if (take_name(call, type))
            return call->status;
    }
    if (rest_has(call, "description"))
        type->description = rest_text(call, "description");
    type->is_public = rest_bool(call, "is_public", type->is_public);
    rest_put(call, record, &type->base);
    return rest_answer_one(call, "group_type", show_type(call, &type->base));
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderGroupType        *type = copy(call, &record);

    if (type == NULL)
        return call->status;
    for (const struct mirror_record *r = call->mirror->first[GROUP]; r; r = r->after)
        if (strcmp(GROUP_OF(r)->group_type_id, type->id) == 0)
            return rest_fail(call, 400, "Target group type is still in use.");
    rest_gate(call, NAMES_GATE);   /* Who makes a group passes it as well. */
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* --- Specs. --- */

static int specs_list(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, GROUP_TYPE, call->param[0], "Group type");
    return record ? rest_answer_one(call, "group_specs", rest_pairs_json(GROUP_TYPE_OF(record)->group_specs, GROUP_TYPE_OF(record)->n_group_specs))
                  : call->status;
}

static int specs_merge(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderGroupType        *type = copy(call, &record);
    struct rest_pairs           specs;

    if (type == NULL || rest_pairs_merge(call, PAIRS(type, group_specs), call->body, &specs))
        return call->status;
    SET_PAIRS(type, group_specs, specs);
    return rest_put(call, record, &type->base);
}

static int specs_add(struct rest_call *call)
{
    return specs_merge(call) ? call->status : rest_answer_one(call, "group_specs", json_deep_copy(call->body));
}

static int specs_put(struct rest_call *call)
{
    if (json_object_get(call->body, call->param[1]) == NULL)
        return rest_fail(call, 400, "Request body and URI mismatch");
    if (json_object_size(call->body) > 1)
        return rest_fail(call, 400, "Request body contains too many items");
    return specs_merge(call) ? call->status : rest_answer(call, json_deep_copy(call->body));
}

static int missing(struct rest_call *call)
{
    return rest_fail(call, 404, "Group Type %s has no extra spec with key %s.", call->param[0], call->param[1]);
}

static int specs_get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, GROUP_TYPE, call->param[0], "Group type");

    if (record == NULL)
        return call->status;
    const char *value = rest_pair(GROUP_TYPE_OF(record)->group_specs, GROUP_TYPE_OF(record)->n_group_specs, call->param[1]);
    return value ? rest_answer_one(call, call->param[1], json_string(value)) : missing(call);
}

static int specs_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderGroupType        *type = copy(call, &record);
    struct rest_pairs           specs;

    if (type == NULL)
        return call->status;
    int rc = rest_pairs_drop(call, PAIRS(type, group_specs), call->param[1], &specs);
    if (rc)
        return rc == -ENOENT ? missing(call) : rc;
    SET_PAIRS(type, group_specs, specs);
    return rest_put(call, record, &type->base);
}

/* --- Routes. --- */

static const struct rest_field create_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 }, { .name = "description", REST_TEXT, REST_NULL }, { .name = "is_public", REST_BOOL, 0 },
    { .name = "group_specs", REST_PAIRS, REST_NULL },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = {
    { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL }, { .name = "is_public", REST_BOOL, 0 },
};
static const struct rest_object update_body = { REST_TABLE(update_fields) };
static const struct rest_object pairs_body = { .pairs = true };

#define SPECS "/group_types/{id}/group_specs"
static const struct rest_route routes[] = {
    { "group_type:get_all", "GET", "/group_types", POLICY_READER, list, .since = 11 },
    { "group_type:create", "POST", "/group_types", POLICY_ADMIN, create, 202, "group_type", &create_body, 11, 0 },
    { "group_type:get", "GET", "/group_types/{id}", POLICY_READER, get, .since = 11 },
    { "group_type:update", "PUT", "/group_types/{id}", POLICY_ADMIN, update, 200, "group_type", &update_body, 11, 0 },
    { "group_type:delete", "DELETE", "/group_types/{id}", POLICY_ADMIN, delete, .status = 202, .since = 11 },
    { "group_type:get_specs", "GET", SPECS, POLICY_ADMIN, specs_list, .since = 11 },
    { "group_type:create_specs", "POST", SPECS, POLICY_ADMIN, specs_add, 202, "group_specs", &pairs_body, 11, 0 },
    { "group_type:get_specs", "GET", SPECS "/{key}", POLICY_ADMIN, specs_get, .since = 11 },
    { "group_type:update_specs", "PUT", SPECS "/{key}", POLICY_ADMIN, specs_put, 200, NULL, &pairs_body, 11, 0 },
    { "group_type:delete_specs", "DELETE", SPECS "/{key}", POLICY_ADMIN, specs_delete, .status = 202, .since = 11 },
};
const struct rest_routes cinder_group_type_routes = { routes, REST_COUNT(routes) };
