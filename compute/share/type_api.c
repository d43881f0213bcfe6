/* /types of shares. They are types of the volume service, which only this API shows. */
#include <strings.h>

#include "compute/share/private.h"

#include "base/text.h"
#include "proxy/block/api/private.h"

#define SPEC_SERVERS "driver_handles_share_servers"
#define SPEC_PUBLIC "share_type_access:is_public"
#define CAPABILITIES "snapshot_support create_share_from_snapshot_support revert_to_snapshot_support"

/* --- What a type asks for. --- */

/* "True", or "<is> True" as Manila's scheduler has it. */
static bool parse_spec(const char *text, bool *ret)
{
    return text && rest_bool_parse(slice_str(strncmp(text, "<is> ", 5) == 0 ? text + 5 : text), ret);
}

bool share_type_has(const struct mirror *mirror, const char *type_id, const char *capability)
{
    const struct mirror_record *record = mirror_get(mirror, TYPE, type_id);
    bool has = true;

    if (record)
        parse_spec(rest_pair(TYPE_OF(record)->extra_specs, TYPE_OF(record)->n_extra_specs, capability), &has);
    return has;
}

static bool is_met(const char *name, const char *value)
{
    bool is_wanted = true;

    if (strncmp(name, "capabilities:", strlen("capabilities:")) == 0)
        name += strlen("capabilities:");
    else if (strncmp(name, "ringstack:", strlen("ringstack:")) == 0)
        return rest_is_word("ringstack:storage_policy ringstack:compression " SHARE_SPEC_ENCRYPTED,
                            slice_str(name));
    else if (strchr(name, ':')) /* It is for another driver, unless it limits sizes. */
        return strncmp(name, "provisioning:", strlen("provisioning:")) != 0;
    if (rest_is_word(SPEC_SERVERS " " CAPABILITIES " ipv4_support ipv6_support thin_provisioning",
                     slice_str(name)))
        return true;
    if (share_text_is(name, "storage_protocol"))
        return strcasecmp(value, "NFS") == 0;
    return parse_spec(value, &is_wanted) && !is_wanted;
}

int share_type_check(struct rest_call *call, const char *type_id)
{
    const Rs__CinderType *type = TYPE_OF(mirror_get(call->mirror, TYPE, type_id));

    for (size_t i = 0; i < type->n_extra_specs; i++)
        if (!is_met(type->extra_specs[i]->name, type->extra_specs[i]->value))
            return rest_fail(call, 400, "The extra spec %s of share type %s is not supported.",
                             type->extra_specs[i]->name, type->name);
    return 0;
}

static int check_specs(struct rest_call *call, const Rs__CinderType *type)
{
    bool yes = false;

    if (rest_pair(type->extra_specs, type->n_extra_specs, SPEC_SERVERS) == NULL)
        return rest_fail(call, 400, "A share type needs the extra spec " SPEC_SERVERS ".");
    for (size_t i = 0; i < type->n_extra_specs; i++) {
        const Rs__RestPair *spec = type->extra_specs[i];

        if (rest_is_word(SPEC_SERVERS " " CAPABILITIES " mount_snapshot_support " SHARE_SPEC_ENCRYPTED,
                         slice_str(spec->name)) &&
            !parse_spec(spec->value, &yes))
            return rest_fail(call, 400, "The extra spec %s is True or False.", spec->name);
    }
    if (cinder_type_encrypts(type) &&
        parse_spec(rest_pair(type->extra_specs, type->n_extra_specs, "ringstack:compression"), &yes) && yes)
        return rest_fail(call, 400, CINDER_NO_COMPRESSION);
    return 0;
}

WAITS static int make_default(struct rest_call *call)
{
    if (cinder_type_named(call->mirror, SHARE_DEFAULT_TYPE, true))
        return 0;
    return share_delegate(call, cinder_type_create,
                          json_pack("{s:s, s:s, s:{s:s, s:s, s:s, s:s}}", "name", SHARE_DEFAULT_TYPE,
                                    "description", "NFS on the default storage policy", "extra_specs",
                                    SPEC_SERVERS, "True", "snapshot_support", "True",
                                    "create_share_from_snapshot_support", "True",
                                    "revert_to_snapshot_support", "True"));
}

/* Not before the upgrade's end: a proxy of release 0.5 would offer it as a volume type. */
int share_type_ensure_default(struct manila *manila)
{
    const struct cinder_options *options = &manila->cinder->options;

    if (cinder_type_named(manila->rest.borrowed, SHARE_DEFAULT_TYPE, true) ||
        (options->all_upgraded && !options->all_upgraded(options->ctx)))
        return 0;
    return rest_inside(&manila->rest, &(struct rest_inside){0}, make_default, &(struct error){0});
}

/* --- Types. --- */

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_SORT},
    {.name = "name", REST_TEXT, REST_SORT | REST_FILTER},
    {.name = "description", REST_TEXT, REST_NULL, .since = 41},
    {.name = "extra_specs", REST_PAIRS, REST_FILTER_ADMIN, .filtered = 43},
    {.name = "created_at", REST_TIME, REST_HIDDEN | REST_SORT},
};

/* Members see only the specs that concern them. */
static json_t *type_json(struct rest_call *call, const Rs__CinderType *type)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &type->base, false);
    json_t *specs = json_object_get(object, "extra_specs");

    for (size_t i = 0; !call->admin && i < type->n_extra_specs; i++)
        if (!rest_is_word(SPEC_SERVERS " " CAPABILITIES " mount_snapshot_support " SHARE_SPEC_ENCRYPTED,
                          slice_str(type->extra_specs[i]->name)))
            json_object_del(specs, type->extra_specs[i]->name);
    json_object_set_new(object, "required_extra_specs",
                        json_pack("{s:O?}", SPEC_SERVERS, json_object_get(specs, SPEC_SERVERS)));
    json_object_set_new(object, call->version >= 7 ? SPEC_PUBLIC : "os-share-type-access:is_public",
                        json_boolean(type->is_public));
    if (call->version >= 46)
        json_object_set_new(object, "is_default",
                            json_boolean(share_text_is(type->name, SHARE_DEFAULT_TYPE)));
    return object;
}

/* Manila answers under both names. */
static int answer_type(struct rest_call *call, const Rs__CinderType *type)
{
    json_t *object = type ? type_json(call, type) : NULL;

    return type ? rest_answer(call, json_pack("{s:O, s:o}", "share_type", object, "volume_type", object))
                : call->status;
}

static bool is_listed(struct rest_call *call, const ProtobufCMessage *record)
{
    const Rs__CinderType *type = (const Rs__CinderType *)record;
    struct slice text = http_query(call->rq, "is_public");
    bool wanted = true;

    if (!call->admin || slice_equal(text, SLICE("all")))
        return cinder_type_usable(call, type);
    rest_bool_parse(text, &wanted);
    return type->is_public == wanted ||
           (wanted && texts_have(type->projects, type->n_projects, call->project));
}

static json_t *show_listed(struct rest_call *call, const ProtobufCMessage *record)
{
    return type_json(call, (const Rs__CinderType *)record);
}

static int list(struct rest_call *call)
{
    static const struct rest_list types = {.kind = TYPE,
                                           .collection = "share_types",
                                           .path = "types",
                                           .fields = fields,
                                           .field_count = REST_COUNT(fields),
                                           .listed = is_listed,
                                           .show = show_listed,
                                           .ignored = "is_public"};
    int rc = rest_list(call, &types);

    if (rc == 0)
        json_object_set(call->answer, "volume_types", json_object_get(call->answer, "share_types"));
    return rc;
}

static int show(struct rest_call *call)
{
    const struct mirror_record *record = cinder_type_find(call, call->param[0]);

    return answer_type(call, record ? TYPE_OF(record) : NULL);
}

/* Manila's clients send booleans as extra specs, and keep them as texts. */
static json_t *spec_texts(const json_t *specs)
{
    json_t *texts = json_object();

    for (void *at = json_object_iter((json_t *)specs); at; at = json_object_iter_next((json_t *)specs, at)) {
        json_t *value = json_object_iter_value(at);

        json_object_set_new(texts, json_object_iter_key(at),
                            json_is_boolean(value) ? json_string(json_is_true(value) ? "True" : "False")
                                                   : json_incref(value));
    }
    return texts;
}

static const struct rest_object specs_object = {.pairs = true, .numbers = true};

/* Runs the handler, and gives the type as that leaves it. Takes the body, and checks 'specs' in it first. */
WAITS static const Rs__CinderType *change_type(struct rest_call *call, rest_handler handler, json_t *body,
                                               const json_t *specs)
{
    if (specs && rest_check(call, &specs_object, specs, "extra_specs")) {
        json_decref(body);
        return NULL;
    }
    if (share_delegate(call, handler, body))
        return call->status ? NULL : (rest_no_memory(call), NULL);
    const Rs__CinderType *type = share_pending(call, TYPE);
    return type && check_specs(call, type) == 0 ? type : NULL;
}

WAITS static int create(struct rest_call *call)
{
    if (share_check_upgraded(call))
        return call->status;
    json_t *specs = spec_texts(json_object_get(call->body, "extra_specs"));
    bool is_public = rest_bool(call, SPEC_PUBLIC, rest_bool(call, "os-share-type-access:is_public", true));
    json_t *body = json_pack("{s:s, s:s, s:b, s:o}", "name", rest_text(call, "name"), "description",
                             rest_text(call, "description"), "os-volume-type-access:is_public", is_public,
                             "extra_specs", specs);

    return answer_type(call, change_type(call, cinder_type_create, body, body ? specs : NULL));
}

WAITS static int update(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, TYPE, call->param[0], "Share type");

    if (record == NULL)
        return call->status;
    if (share_text_is(TYPE_OF(record)->name, SHARE_DEFAULT_TYPE) && rest_has(call, "name") &&
        !share_text_is(rest_text(call, "name"), SHARE_DEFAULT_TYPE))
        return rest_fail(call, 400, "The default share type keeps its name.");
    json_t *body = json_copy((json_t *)call->body);
    if (rest_has(call, SPEC_PUBLIC))
        json_object_set(body, "is_public", json_object_get(call->body, SPEC_PUBLIC));
    return answer_type(call, change_type(call, cinder_type_update, body, NULL));
}

WAITS static int add_specs(struct rest_call *call)
{
    json_t *specs = spec_texts(call->body);

    if (change_type(call, cinder_specs_add, json_incref(specs), specs))
        return rest_answer_one(call, "extra_specs", specs);
    json_decref(specs);
    return call->status;
}

WAITS static int delete_spec(struct rest_call *call)
{
    return change_type(call, cinder_specs_delete, json_object(), NULL) ? 0 : call->status;
}

static int list_access(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, TYPE, call->param[0], "Share type");

    if (record == NULL)
        return call->status;
    const Rs__CinderType *type = TYPE_OF(record);
    if (type->is_public)
        return rest_fail(call, 404, "Access list not available for public share types.");
    json_t *grants = json_array();
    for (size_t i = 0; i < type->n_projects; i++)
        json_array_append_new(
            grants, json_pack("{s:s, s:s}", "share_type_id", type->id, "project_id", type->projects[i]));
    return rest_answer_one(call, "share_type_access", grants);
}

static const struct rest_field create_fields[] = {
    {.name = "name", REST_TEXT, REST_REQUIRED, 1, REST_TEXT_MAX},
    SHARE_TEXT("description"),
    {.name = SPEC_PUBLIC, REST_BOOL, REST_NULL},
    {.name = "os-share-type-access:is_public", REST_BOOL, REST_NULL},
    {.name = "extra_specs", REST_OBJECT, REST_NULL},
};
static const struct rest_field update_fields[] = {
    SHARE_TEXT("name"), SHARE_TEXT("description"), {.name = SPEC_PUBLIC, REST_BOOL, REST_NULL}};
static const struct rest_field access_fields[] = {
    {.name = "project", REST_TEXT, REST_REQUIRED, 1, REST_TEXT_MAX}};
static const struct rest_object create_body = {REST_TABLE(create_fields)},
                                update_body = {REST_TABLE(update_fields)},
                                access_body = {REST_TABLE(access_fields)}, open_body = {.open = true};

static const struct rest_route routes[] = {
    {"share_type:index", "GET", "/types", POLICY_READER, list, .status = 200},
    {"share_type:create", "POST", "/types", POLICY_ADMIN, create, 200, "share_type", &create_body, 0, 0},
    {"share_type:show", "GET", "/types/{id}", POLICY_READER, show, .status = 200},
    {"share_type:update", "PUT", "/types/{id}", POLICY_ADMIN, update, 200, "share_type", &update_body, 50, 0},
    {"share_type:delete", "DELETE", "/types/{id}", POLICY_ADMIN, cinder_type_delete, .status = 202},
    {"share_type:list_project_access", "GET", "/types/{id}/share_type_access", POLICY_ADMIN, list_access,
     .status = 200},
    {"share_type:add_project_access", "POST", "/types/{id}/action", POLICY_ADMIN, cinder_type_access_add, 202,
     "addProjectAccess", &access_body, 0, 0},
    {"share_type:remove_project_access", "POST", "/types/{id}/action", POLICY_ADMIN,
     cinder_type_access_remove, 202, "removeProjectAccess", &access_body, 0, 0},
    {"share_types_extra_spec:index", "GET", "/types/{id}/extra_specs", POLICY_ADMIN, cinder_specs_list,
     .status = 200},
    {"share_types_extra_spec:show", "GET", "/types/{id}/extra_specs/{key}", POLICY_ADMIN, cinder_specs_get,
     .status = 200},
    {"share_types_extra_spec:create", "POST", "/types/{id}/extra_specs", POLICY_ADMIN, add_specs, 200,
     "extra_specs", &open_body, 0, 0},
    {"share_types_extra_spec:delete", "DELETE", "/types/{id}/extra_specs/{key}", POLICY_ADMIN, delete_spec,
     .status = 202},
};
const struct rest_routes share_type_routes = {routes, REST_COUNT(routes)};
