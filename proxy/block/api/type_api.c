/* proxy/block/api/type_api.c - /types: volume types, their extra specs, who may use them, and default types of projects. */
#include "base/text.h"
#include "proxy/block/api/private.h"

#define TYPES_GATE ".types"   /* Names are unique: who makes or renames one passes it. */

static const struct rest_field type_fields[] = {
    { .name = "id", REST_TEXT, REST_SORT },
    { .name = "name", REST_TEXT, REST_SORT | REST_FILTER_ADMIN },
    { .name = "description", REST_TEXT, REST_NULL },
    { .name = "is_public", REST_BOOL, 0 },
    { .name = "extra_specs", REST_PAIRS, REST_FILTER_ADMIN, .filtered = 52 },
    { .name = "qos_specs_id", REST_TEXT, REST_NULL | REST_ADMIN },
    { .name = "created_at", REST_TIME, REST_HIDDEN | REST_SORT },
    { .name = "updated_at", REST_TIME, REST_HIDDEN | REST_SORT },
};

enum { CHANGED = 1 };   /* What an update answers has neither of the extensions' members. */

/* Users see of the extra specs only what concerns them. */
static json_t *specs_json(struct rest_call *call, const Rs__CinderType *type)
{
    static const char *const visible[] = { "RESKEY:availability_zones", "multiattach", "replication_enabled" };
    json_t *all = rest_pairs_json(type->extra_specs, type->n_extra_specs), *some;

    json_object_del(all, CINDER_SPEC_ENCRYPTED);
    if (call->admin)
        return all;
    some = json_object();
    for (size_t i = 0; i < sizeof visible / sizeof visible[0]; i++)
        if (json_object_get(all, visible[i]))
            json_object_set(some, visible[i], json_object_get(all, visible[i]));
    json_decref(all);
    return some;
}

static json_t *type_json(struct rest_call *call, const Rs__CinderType *type, int changed)
{
    json_t *object = rest_show(call, type_fields, REST_COUNT(type_fields), &type->base, false);

    json_object_set_new(object, "extra_specs", specs_json(call, type));
    if (changed)
        json_object_del(object, "qos_specs_id");
    else
        json_object_set_new(object, "os-volume-type-access:is_public", json_boolean(type->is_public));
    return object;
}

/* --- Types. --- */

/* ?is_public=None (or nothing, for users: public ones and those they were given). */
static bool listed(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__CinderType *type = (const Rs__CinderType *)record;
    struct slice          text = http_query(call->rq, "is_public");
    bool                  wanted = true;

    if (call->admin)
        return slice_equal(text, SLICE("None")) || slice_equal(text, SLICE("none")) ||
               (text.data ? rest_bool_parse(text, &wanted) && wanted == type->is_public : type->is_public);
    if (texts_have(type->projects, type->n_projects, call->project))
        return true;
    return type->is_public;
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    return type_json(call, (const Rs__CinderType *)record, 0);
}

int cinder_type_list(struct rest_call *call)
{
    static const struct rest_list list = { .kind = TYPE, .collection = "volume_types", .path = "types", .fields = type_fields,
                                           .field_count = REST_COUNT(type_fields), .listed = listed, .show = show, .ignored = "is_public" };
    return rest_list(call, &list);
}

int cinder_type_show(struct rest_call *call)
{
    const char                 *id = strcmp(call->param[0], "default") == 0 ? "" : call->param[0];
    const struct mirror_record *record = cinder_type_find(call, id);

    return record ? rest_answer_one(call, "volume_type", type_json(call, TYPE_OF(record), 0)) : call->status;
}

/* By id only: for changes. */
static Rs__CinderType *type_copy(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = rest_find(call, TYPE, call->param[0], cinder_call_is_for_shares(call) ? "Share type" : "Volume type");
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

static int take_name(struct rest_call *call, const Rs__CinderType *type)
{
    const struct mirror_record *named = cinder_type_named(call->mirror, type->name, type->for_shares);

    if (named && strcmp(TYPE_OF(named)->id, type->id) != 0)
        return rest_fail(call, 409, "%s Type %s already exists.", type->for_shares ? "Share" : "Volume", type->name);
    rest_gate(call, TYPES_GATE);
    return 0;
}

int cinder_type_create(struct rest_call *call)
{
    Rs__CinderType    type = RS__CINDER_TYPE__INIT;
    struct rest_pairs specs;

    type.id = rest_new_id(call);
    type.name = rest_text(call, "name");
    type.description = rest_text(call, "description");
    type.is_public = rest_bool(call, "os-volume-type-access:is_public", true);
    type.for_shares = cinder_call_is_for_shares(call);
    type.created_at = rest_now_us(call);
    if (take_name(call, &type) || cinder_type_check_specs(call, &type, json_object_get(call->body, "extra_specs")) ||
        rest_pairs_merge(call, (struct rest_pairs) { 0 }, json_object_get(call->body, "extra_specs"), &specs))
        return call->status;
    SET_PAIRS(&type, extra_specs, specs);
    txn_put(call->txn, &type.base, "type/%s", type.id);
    json_t *object = type_json(call, &type, 0);
    json_object_del(object, "qos_specs_id");
    return rest_answer_one(call, "volume_type", object);
}

int cinder_type_update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderType             *type = type_copy(call, &record);

    if (type == NULL)
        return call->status;
    if (!rest_has(call, "name") && !rest_has(call, "description") && !rest_has(call, "is_public"))
        return rest_fail(call, 400, "Specify volume type name, description, is_public or a combination thereof.");
    if (rest_has(call, "name")) {
        type->name = rest_text(call, "name");
        if (type->name[0] == '\0')
            return rest_fail(call, 400, "Volume type name can not be empty.");
        if (take_name(call, type))
            return call->status;
    }
    if (rest_has(call, "description"))
        type->description = rest_text(call, "description");
    type->is_public = rest_bool(call, "is_public", type->is_public);
    rest_put(call, record, &type->base);
    return rest_answer_one(call, "volume_type", type_json(call, type, CHANGED));
}

bool cinder_type_in_use(const struct mirror *mirror, const char *type_id)
{
    for (const struct mirror_record *r = mirror->first[VOLUME]; r; r = r->after)
        if (strcmp(VOLUME_OF(r)->type_id, type_id) == 0 || (VOLUME_OF(r)->retype && strcmp(VOLUME_OF(r)->retype->old_type_id, type_id) == 0))
            return true;
    return false;
}

/* A volume that is being made of it meanwhile keeps the id of a type that is gone, which does no harm. */
int cinder_type_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderType             *type = type_copy(call, &record);
    const Rs__CinderType       *standard = type ? cinder_type_default(call->mirror, "", type->for_shares) : NULL;

    if (type == NULL)
        return call->status;
    bool kept = standard && strcmp(standard->id, type->id) == 0;
    for (const struct mirror_record *r = call->mirror->first[DEFAULT_TYPE]; r && !kept; r = r->after)
        kept = strcmp(MIRROR_MESSAGE(r, Rs__CinderDefaultType)->type_id, type->id) == 0;
    if (kept)
        return rest_fail(call, 400, type->for_shares ? "The share type %s is the default and cannot be deleted."
                                                     : "The volume type %s is a default volume type and cannot be deleted.", type->id);
    if (cinder_type_in_use(call->mirror, type->id))
        return rest_fail(call, 400, "Target %s type is still in use.", type->for_shares ? "share" : "volume");
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* --- Who may use it. --- */

int cinder_type_access(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderType             *type = type_copy(call, &record);
    json_t                     *array;

    if (type == NULL)
        return call->status;
    if (type->is_public)
        return rest_fail(call, 404, "Access list not available for public volume types.");
    array = json_array();
    for (size_t i = 0; i < type->n_projects; i++)
        json_array_append_new(array, json_pack("{s:s, s:s}", "volume_type_id", type->id, "project_id", type->projects[i]));
    return rest_answer_one(call, "volume_type_access", array);
}

static int change_access(struct rest_call *call, bool add)
{
    const struct mirror_record *record;
    Rs__CinderType             *type = type_copy(call, &record);
    char                       *project = rest_text(call, "project");

    if (type == NULL)
        return call->status;
    if (type->is_public)
        return rest_fail(call, 400, "Invalid volume type: Type access modification is not applicable to public volume type.");
    size_t at = texts_find(type->projects, type->n_projects, project);
    if (add && at < type->n_projects)
        return rest_fail(call, 409, "Volume type access for %s / %s combination already exists.", type->id, project);
    if (!add && at == type->n_projects)
        return rest_fail(call, 404, "Volume type access not found for %s / %s combination.", type->id, project);
    if (!add)
        type->projects[at] = type->projects[--type->n_projects];
    else if (texts_add(call->arena, &type->projects, &type->n_projects, project))
        return -ENOMEM;
    return rest_put(call, record, &type->base);
}

int cinder_type_access_add(struct rest_call *call) { return change_access(call, true); }
int cinder_type_access_remove(struct rest_call *call) { return change_access(call, false); }

/* --- Extra specs. --- */

int cinder_specs_list(struct rest_call *call)
{
    const struct mirror_record *record = cinder_type_find(call, call->param[0]);
    return record ? rest_answer_one(call, "extra_specs", specs_json(call, TYPE_OF(record))) : call->status;
}

int cinder_specs_get(struct rest_call *call)
{
    const struct mirror_record *record = cinder_type_find(call, call->param[0]);

    if (record == NULL)
        return call->status;
    json_t     *specs = specs_json(call, TYPE_OF(record));
    const char *value = rest_str(call, json_string_value(json_object_get(specs, call->param[1])) ? json_string_value(json_object_get(specs, call->param[1])) : "");
    bool        found = json_object_get(specs, call->param[1]) != NULL;
    json_decref(specs);
    return found ? rest_answer_one(call, call->param[1], json_string(value))
                 : rest_fail(call, 404, "Volume Type %s has no extra specs with key %s.", call->param[0], call->param[1]);
}

static int merge_specs(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderType             *type = type_copy(call, &record);
    struct rest_pairs           specs;

    if (type == NULL)
        return call->status;
    if (cinder_type_in_use(call->mirror, type->id))
        return rest_fail(call, 400, "Volume Type is currently in use.");
    if (cinder_type_check_specs(call, type, call->body) || rest_pairs_merge(call, PAIRS(type, extra_specs), call->body, &specs))
        return call->status;
    SET_PAIRS(type, extra_specs, specs);
    return rest_put(call, record, &type->base);
}

int cinder_specs_add(struct rest_call *call)
{
    return merge_specs(call) ? call->status : rest_answer_one(call, "extra_specs", json_deep_copy(call->body));
}

int cinder_specs_put(struct rest_call *call)
{
    if (json_object_get(call->body, call->param[1]) == NULL)
        return rest_fail(call, 400, "Request body and URI mismatch");
    if (json_object_size(call->body) > 1)
        return rest_fail(call, 400, "Request body contains too many items");
    return merge_specs(call) ? call->status : rest_answer(call, json_deep_copy(call->body));
}

int cinder_specs_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderType             *type = type_copy(call, &record);
    struct rest_pairs           specs;

    if (type == NULL)
        return call->status;
    if (cinder_type_in_use(call->mirror, type->id))
        return rest_fail(call, 400, "Volume Type is currently in use.");
    int rc = strcmp(call->param[1], CINDER_SPEC_ENCRYPTED) == 0 ? -ENOENT : rest_pairs_drop(call, PAIRS(type, extra_specs), call->param[1], &specs);
    if (rc == -ENOENT)
        return rest_fail(call, 404, "Volume Type %s has no extra specs with key %s.", type->id, call->param[1]);
    SET_PAIRS(type, extra_specs, specs);
    return rc ? rc : rest_put(call, record, &type->base);
}

/* --- Default types of projects (3.62). --- */

static json_t *default_json(const struct mirror_record *record)
{
    const Rs__CinderDefaultType *d = MIRROR_MESSAGE(record, Rs__CinderDefaultType);
    return json_pack("{s:s, s:s}", "project_id", d->project_id, "volume_type_id", d->type_id);
}

int cinder_default_type_list(struct rest_call *call)
{
    json_t *array = json_array();

    for (const struct mirror_record *r = call->mirror->first[DEFAULT_TYPE]; r; r = r->after)
        json_array_append_new(array, default_json(r));
    return rest_answer_one(call, "default_types", array);
}

int cinder_default_type_get(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, DEFAULT_TYPE, call->param[0]);

    return record ? rest_answer_one(call, "default_type", default_json(record))
                  : rest_fail(call, 404, "Default type for project %s not found.", call->param[0]);
}

int cinder_default_type_put(struct rest_call *call)
{
    const struct mirror_record *type = cinder_type_find(call, rest_text(call, "volume_type"));
    Rs__CinderDefaultType       d = RS__CINDER_DEFAULT_TYPE__INIT;
    struct identity_project     project;

    if (type == NULL)
        return rest_fail(call, 400, "Volume type %s could not be found.", rest_text(call, "volume_type"));
    if (identity_project(call->rest->identity, slice_str(call->param[0]), &project))
        return rest_fail(call, 404, "Project with id %s not found.", call->param[0]);
    txn_require_same(call->txn, type);
    d.project_id = rest_str(call, project.id);
    d.type_id = rest_str(call, TYPE_OF(type)->id);
    txn_put(call->txn, &d.base, "default-type/%s", d.project_id);
    return rest_answer_one(call, "default_type", json_pack("{s:s, s:s}", "project_id", d.project_id, "volume_type_id", d.type_id));
}

int cinder_default_type_delete(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, DEFAULT_TYPE, call->param[0]);

    if (record)
        txn_replace(call->txn, record, NULL);
    return 0;
}
