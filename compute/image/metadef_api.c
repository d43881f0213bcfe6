/* compute/image/metadef_api.c - /metadefs: a catalogue of what properties mean, which dashboards offer to people. Namespaces have objects,
 * properties, tags, and types of resources that they are for; all four are definitions with a name, and have the same calls. */
#include <stdlib.h>

#include "base/array.h"
#include "compute/image/metadef.h"

enum { DEFINITIONS_MAX = 1000, NAMESPACE_BYTES_MAX = 256 * 1024 };

#define NAMESPACE_OF(record) MIRROR_MESSAGE(record, Rs__GlanceNamespace)

/* --- What each kind may have. --- */

#define NAME { .name = "name", REST_TEXT, REST_REQUIRED, 1, 80 }
static const struct rest_field object_fields[] = {
    NAME, { .name = "description", REST_TEXT, REST_NULL, 0, 16000 }, { .name = "required", REST_ANY, 0 }, { .name = "properties", REST_OBJECT, 0 },
};
static const struct rest_field property_fields[] = {
    NAME, { .name = "title", REST_TEXT, REST_REQUIRED }, { .name = "type", REST_TEXT, REST_REQUIRED, .words = "array boolean integer number object string null" },
    { .name = "description", REST_TEXT, REST_NULL, 0, 16000 }, { .name = "operators", REST_ANY, 0 }, { .name = "required", REST_ANY, 0 },
    { .name = "minimum", REST_ANY, 0 }, { .name = "maximum", REST_ANY, 0 }, { .name = "maxLength", REST_NUMBER, 0 }, { .name = "minLength", REST_NUMBER, 0 },
    { .name = "pattern", REST_TEXT, 0 }, { .name = "enum", REST_ANY, 0 }, { .name = "readonly", REST_BOOL, 0 }, { .name = "default", REST_ANY, 0 },
    { .name = "items", REST_OBJECT, 0 }, { .name = "maxItems", REST_NUMBER, 0 }, { .name = "minItems", REST_NUMBER, 0 }, { .name = "uniqueItems", REST_BOOL, 0 },
    { .name = "additionalItems", REST_BOOL, 0 },
};
static const struct rest_field tag_fields[] = { NAME };
static const struct rest_field type_fields[] = {
    NAME, { .name = "prefix", REST_TEXT, REST_NULL, 0, 80 }, { .name = "properties_target", REST_TEXT, REST_NULL, 0, 80 },
};

/* Their places are in records. */
static const struct kind {
    const char        *path, *collection;
    struct rest_object body;
} kinds[] = {
    { "objects", "objects", { REST_TABLE(object_fields) } },
    { "properties", "properties", { REST_TABLE(property_fields) } },
    { "tags", "tags", { REST_TABLE(tag_fields) } },
    { "resource_types", "resource_type_associations", { REST_TABLE(type_fields) } },
};
enum { OBJECT, PROPERTY, TAG, TYPE, KINDS };

/* "/metadefs/namespaces/{namespace}/KIND..." */
static uint32_t kind_of(const struct rest_call *call)
{
    const char *at = strstr(call->route->path, "}/") + 2;
    uint32_t    kind = 0;

    while (kind < KINDS - 1 && strncmp(at, kinds[kind].path, strlen(kinds[kind].path)) != 0)
        kind++;
    return kind;
}

/* --- Records. --- */

static const struct mirror_record *find_namespace(struct rest_call *call)
{
    const struct mirror_record *r = mirror_get(call->mirror, METADEF, call->param[0]);

    if (r && (call->admin || strcmp(NAMESPACE_OF(r)->visibility, "public") == 0 || strcmp(NAMESPACE_OF(r)->owner, call->project) == 0))
        return r;
    rest_fail(call, 404, "Metadata definition namespace=%.100s was not found.", call->param[0]);
    return NULL;
}

static Rs__GlanceNamespace *copy_namespace(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = find_namespace(call);
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

static int put_namespace(struct rest_call *call, const struct mirror_record *record, Rs__GlanceNamespace *n)
{
    if (n->n_definitions > DEFINITIONS_MAX || protobuf_c_message_get_packed_size(&n->base) > NAMESPACE_BYTES_MAX)
        return rest_fail(call, 413, "A namespace has up to %d definitions and %d bytes.", DEFINITIONS_MAX, NAMESPACE_BYTES_MAX);
    return rest_put(call, record, &n->base);
}

static Rs__GlanceDefinition *find(const Rs__GlanceNamespace *n, uint32_t kind, const char *name)
{
    for (size_t i = 0; i < n->n_definitions; i++)
        if (n->definitions[i]->kind == kind && strcmp(n->definitions[i]->name, name) == 0)
            return n->definitions[i];
    return NULL;
}

static Rs__GlanceDefinition *need(struct rest_call *call, const Rs__GlanceNamespace *n, uint32_t kind)
{
    Rs__GlanceDefinition *d = find(n, kind, call->param[1]);

    if (d == NULL)
        rest_fail(call, 404, "Metadata definition %s with name=%.100s was not found in namespace=%s.", kinds[kind].path, call->param[1], n->name);
    return d;
}

/* Its members from what a client sent; another name than before must be free. */
static int fill(struct rest_call *call, const Rs__GlanceNamespace *n, Rs__GlanceDefinition *d, json_t *value)
{
    if (rest_check(call, &kinds[d->kind].body, value, NULL))
        return call->status;
    const char           *name = json_string_value(json_object_get(value, "name"));
    Rs__GlanceDefinition *other = find(n, d->kind, name);
    if (other && other != d)
        return rest_fail(call, 409, "A metadata definition with name=%s already exists in namespace=%s.", name, n->name);
    json_t *rest = json_copy(value);
    json_object_del(rest, "name");
    char *text = json_dumps(rest, JSON_COMPACT);
    json_decref(rest);
    d->name = rest_str(call, name);
    d->json = rest_str(call, text);
    d->updated_at = rest_now_us(call);
    free(text);
    return 0;
}

static Rs__GlanceDefinition *add(struct rest_call *call, Rs__GlanceNamespace *n, uint32_t kind, json_t *value)
{
    Rs__GlanceDefinition  *d = arena_new(call->arena, Rs__GlanceDefinition);

    if (d == NULL) {
        rest_no_memory(call);
        return NULL;
    }
    rs__glance_definition__init(d);
    d->kind = kind;
    d->created_at = rest_now_us(call);
    if (fill(call, n, d, value))
        return NULL;
    if (ARRAY_APPEND(call->arena, n->definitions, n->n_definitions, d)) {
        rest_no_memory(call);
        return NULL;
    }
    return d;
}

static void drop(Rs__GlanceNamespace *n, uint32_t kind, const Rs__GlanceDefinition *one)   /* NULL: all of the kind. */
{
    size_t kept = 0;

    for (size_t i = 0; i < n->n_definitions; i++)
        if (n->definitions[i]->kind != kind || (one && n->definitions[i] != one))
            n->definitions[kept++] = n->definitions[i];
    n->n_definitions = kept;
}

/* --- Views. --- */

static json_t *definition_json(struct rest_call *call, const Rs__GlanceNamespace *n, const Rs__GlanceDefinition *d)
{
    json_t *object = NULL;

    json_parse(slice_str(d->json), NAMESPACE_BYTES_MAX, &object, NULL);
    object = object ? object : json_object();
    json_object_set_new(object, "name", json_string(d->name));
    if (d->kind == PROPERTY)
        return object;
    json_object_set_new(object, "created_at", rest_short_time(d->created_at));
    json_object_set_new(object, "updated_at", rest_short_time(d->updated_at));
    if (d->kind != OBJECT)
        return object;
    json_object_set_new(object, "schema", json_string("/v2/schemas/metadefs/object"));
    json_object_set_new(object, "self", json_string(rest_str(call, arena_printf(call->arena, "/v2/metadefs/namespaces/%s/objects/%s", n->name, d->name))));
    return object;
}

/* Properties are an object of objects; the others are arrays. */
static json_t *definitions_json(struct rest_call *call, const Rs__GlanceNamespace *n, uint32_t kind)
{
    json_t *all = kind == PROPERTY ? json_object() : json_array();

    for (size_t i = 0; i < n->n_definitions; i++) {
        const Rs__GlanceDefinition *d = n->definitions[i];
        if (d->kind == kind && kind == PROPERTY)
            json_object_set_new(all, d->name, definition_json(call, n, d));
        else if (d->kind == kind)
            json_array_append_new(all, definition_json(call, n, d));
    }
    return all;
}

static json_t *namespace_json(struct rest_call *call, const Rs__GlanceNamespace *n, bool whole)
{
    json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:b, s:s, s:o, s:o, s:s, s:s}", "namespace", n->name, "display_name", n->display_name, "description",
                               n->description, "visibility", n->visibility, "protected", n->protected_, "owner", n->owner, "created_at",
                               rest_short_time(n->created_at), "updated_at", rest_short_time(n->updated_at), "schema", "/v2/schemas/metadefs/namespace",
                               "self", rest_str(call, arena_printf(call->arena, "/v2/metadefs/namespaces/%s", n->name)));

    for (uint32_t kind = 0; kind < KINDS; kind++)
        if (whole || kind == TYPE)
            json_object_set_new(object, kinds[kind].collection, definitions_json(call, n, kind));
    return object;
}

/* --- Namespaces. --- */

static int list_namespaces(struct rest_call *call)
{
    json_t      *all = json_array();
    struct slice visibility = http_query(call->rq, "visibility");

    for (const struct mirror_record *r = call->mirror->first[METADEF]; r; r = r->after) {
        const Rs__GlanceNamespace *n = NAMESPACE_OF(r);
        bool seen = call->admin || strcmp(n->visibility, "public") == 0 || strcmp(n->owner, call->project) == 0;
        if (seen && (visibility.size == 0 || slice_equal(visibility, slice_str(n->visibility))))
            json_array_append_new(all, namespace_json(call, n, false));
    }
    return rest_answer(call, json_pack("{s:o, s:s, s:s}", "namespaces", all, "first", "/v2/metadefs/namespaces", "schema",
                                       "/v2/schemas/metadefs/namespaces"));
}

static void set_namespace(struct rest_call *call, Rs__GlanceNamespace *n)
{
    char *visibility = rest_text(call, "visibility"), *owner = rest_text(call, "owner");

    n->name = rest_text(call, "namespace");
    n->display_name = rest_text(call, "display_name");
    n->description = rest_text(call, "description");
    n->visibility = visibility[0] ? visibility : "private";
    n->protected_ = rest_bool(call, "protected", false);
    n->owner = owner[0] ? owner : rest_str(call, call->project);
}

static int create_namespace(struct rest_call *call)
{
    Rs__GlanceNamespace n = RS__GLANCE_NAMESPACE__INIT;
    json_t             *value;
    const char         *name;
    size_t              i;

    set_namespace(call, &n);
    if (mirror_get(call->mirror, METADEF, n.name))
        return rest_fail(call, 409, "The metadata definition namespace=%s already exists.", n.name);
    for (uint32_t kind = 0; kind < KINDS; kind++) {
        json_t *all = json_object_get(call->body, kinds[kind].collection);
        json_array_foreach (all, i, value)
            if (add(call, &n, kind, value) == NULL)
                return call->status;
        if (kind == PROPERTY && json_is_object(all))
            json_object_foreach (all, name, value) {
                json_object_set_new(value, "name", json_string(name));
                if (add(call, &n, kind, value) == NULL)
                    return call->status;
            }
    }
    if (protobuf_c_message_get_packed_size(&n.base) > NAMESPACE_BYTES_MAX)
        return rest_fail(call, 413, "A namespace has up to %d bytes.", NAMESPACE_BYTES_MAX);
    n.created_at = n.updated_at = rest_now_us(call);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "metadef/%s", n.name);
    txn_put(call->txn, &n.base, "metadef/%s", n.name);
    rest_header(call, "Location", rest_str(call, arena_printf(call->arena, "%s/v2/metadefs/namespaces/%s", rest_host_url(call), n.name)));
    return rest_answer(call, namespace_json(call, &n, true));
}

static int show_namespace(struct rest_call *call)
{
    const struct mirror_record *record = find_namespace(call);
    return record ? rest_answer(call, namespace_json(call, NAMESPACE_OF(record), true)) : call->status;
}

static int update_namespace(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceNamespace        *n = copy_namespace(call, &record);

    if (n == NULL)
        return call->status;
    set_namespace(call, n);
    if (strcmp(n->name, NAMESPACE_OF(record)->name) == 0) {
        put_namespace(call, record, n);
    } else if (mirror_get(call->mirror, METADEF, n->name)) {
        return rest_fail(call, 409, "The metadata definition namespace=%s already exists.", n->name);
    } else {   /* The name is its key. */
        txn_require(call->txn, CONTROL_IF_MISSING, 0, "metadef/%s", n->name);
        txn_put(call->txn, &n->base, "metadef/%s", n->name);
        txn_replace(call->txn, record, NULL);
    }
    return call->status ? call->status : rest_answer(call, namespace_json(call, n, false));
}

static int delete_namespace(struct rest_call *call)
{
    const struct mirror_record *record = find_namespace(call);

    if (record == NULL)
        return call->status;
    if (NAMESPACE_OF(record)->protected_)
        return rest_fail(call, 403, "Metadata definition namespace %s is protected and cannot be deleted.", NAMESPACE_OF(record)->name);
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* --- Definitions. --- */

static int list_definitions(struct rest_call *call)
{
    const struct mirror_record *record = find_namespace(call);
    uint32_t                    kind = kind_of(call);

    return record ? rest_answer_one(call, kinds[kind].collection, definitions_json(call, NAMESPACE_OF(record), kind)) : call->status;
}

static int create_definition(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceNamespace        *n = copy_namespace(call, &record);
    Rs__GlanceDefinition       *d = n ? add(call, n, kind_of(call), call->root) : NULL;

    return d == NULL || put_namespace(call, record, n) ? call->status : rest_answer(call, definition_json(call, n, d));
}

static int show_definition(struct rest_call *call)
{
    const struct mirror_record *record = find_namespace(call);
    const Rs__GlanceDefinition *d = record ? need(call, NAMESPACE_OF(record), kind_of(call)) : NULL;

    return d ? rest_answer(call, definition_json(call, NAMESPACE_OF(record), d)) : call->status;
}

static int update_definition(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceNamespace        *n = copy_namespace(call, &record);
    Rs__GlanceDefinition       *d = n ? need(call, n, kind_of(call)) : NULL;

    return d == NULL || fill(call, n, d, call->root) || put_namespace(call, record, n) ? call->status : rest_answer(call, definition_json(call, n, d));
}

static int delete_definition(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceNamespace        *n = copy_namespace(call, &record);
    const Rs__GlanceDefinition *d = n ? need(call, n, kind_of(call)) : NULL;

    if (d == NULL)
        return call->status;
    drop(n, d->kind, d);
    return put_namespace(call, record, n);
}

static int delete_definitions(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceNamespace        *n = copy_namespace(call, &record);

    if (n == NULL)
        return call->status;
    drop(n, kind_of(call), NULL);
    return put_namespace(call, record, n);
}

/* All tags at once, in place of those before, or beside them (X-Openstack-Append). */
static int replace_tags(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceNamespace        *n = copy_namespace(call, &record);
    json_t                     *tags = json_object_get(call->root, "tags"), *tag;
    bool                        append = false;
    size_t                      i;

    if (n == NULL)
        return call->status;
    if (!json_is_array(tags))
        return rest_fail(call, 400, "'tags' is a required property, and an array");
    rest_bool_parse(http_header(call->rq, "X-Openstack-Append"), &append);
    if (!append)
        drop(n, TAG, NULL);
    json_array_foreach (tags, i, tag)
        if (add(call, n, TAG, tag) == NULL)
            return call->status;
    return put_namespace(call, record, n) ? call->status : rest_answer_one(call, "tags", definitions_json(call, n, TAG));
}

static int create_tag(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceNamespace        *n = copy_namespace(call, &record);
    json_t                     *tag = json_pack("{s:s}", "name", call->param[1]);
    Rs__GlanceDefinition       *d = n ? add(call, n, TAG, tag) : NULL;

    json_decref(tag);
    return d == NULL || put_namespace(call, record, n) ? call->status : rest_answer(call, definition_json(call, n, d));
}

/* What this cloud has that properties can be given to. */
static int list_types(struct rest_call *call)
{
    static const char *const types[] = { "OS::Glance::Image", "OS::Cinder::Volume", "OS::Nova::Flavor", "OS::Nova::Aggregate", "OS::Nova::Server" };
    json_t                  *all = json_array();

    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        json_array_append_new(all, json_pack("{s:s}", "name", types[i]));
    return rest_answer_one(call, "resource_types", all);
}

/* --- Routes. --- */

static const struct rest_field namespace_fields[] = {
    { .name = "namespace", REST_TEXT, REST_REQUIRED, 1, 80 }, { .name = "display_name", REST_TEXT, REST_NULL, 0, 80 },
    { .name = "description", REST_TEXT, REST_NULL, 0, 500 }, { .name = "visibility", REST_TEXT, 0, .words = "public private" },
    { .name = "protected", REST_BOOL, 0 }, { .name = "owner", REST_TEXT, REST_NULL }, { .name = "objects", REST_ANY, 0 },
    { .name = "properties", REST_ANY, 0 }, { .name = "tags", REST_ANY, 0 }, { .name = "resource_type_associations", REST_ANY, 0 },
    { .name = "created_at", REST_ANY, 0 }, { .name = "updated_at", REST_ANY, 0 }, { .name = "self", REST_ANY, 0 }, { .name = "schema", REST_ANY, 0 },
};
static const struct rest_object namespace_body = { REST_TABLE(namespace_fields) };
static const struct rest_object any_body = { .open = true };   /* The handler checks it by its kind. */

#define ONE "/metadefs/namespaces/{namespace}"
#define DEFINITIONS(path)                                                                          \
    { "metadef:list", "GET", ONE path, POLICY_READER, list_definitions, .status = 200 },           \
    { "metadef:delete", "DELETE", ONE path, POLICY_ADMIN, delete_definitions, .status = 204 },     \
    { "metadef:get", "GET", ONE path "/{name}", POLICY_READER, show_definition, .status = 200 },   \
    { "metadef:update", "PUT", ONE path "/{name}", POLICY_ADMIN, update_definition, 200, NULL, &any_body, 0, 0 },   \
    { "metadef:delete", "DELETE", ONE path "/{name}", POLICY_ADMIN, delete_definition, .status = 204 }

static const struct rest_route routes[] = {
    { "metadef:resource_types", "GET", "/metadefs/resource_types", POLICY_READER, list_types, .status = 200 },
    { "metadef:get_namespaces", "GET", "/metadefs/namespaces", POLICY_READER, list_namespaces, .status = 200 },
    { "metadef:add_namespace", "POST", "/metadefs/namespaces", POLICY_ADMIN, create_namespace, 201, NULL, &namespace_body, 0, 0 },
    { "metadef:get_namespace", "GET", ONE, POLICY_READER, show_namespace, .status = 200 },
    { "metadef:modify_namespace", "PUT", ONE, POLICY_ADMIN, update_namespace, 200, NULL, &namespace_body, 0, 0 },
    { "metadef:delete_namespace", "DELETE", ONE, POLICY_ADMIN, delete_namespace, .status = 204 },
    { "metadef:add", "POST", ONE "/objects", POLICY_ADMIN, create_definition, 201, NULL, &any_body, 0, 0 },
    { "metadef:add", "POST", ONE "/properties", POLICY_ADMIN, create_definition, 201, NULL, &any_body, 0, 0 },
    { "metadef:add", "POST", ONE "/resource_types", POLICY_ADMIN, create_definition, 201, NULL, &any_body, 0, 0 },
    { "metadef:add", "POST", ONE "/tags", POLICY_ADMIN, replace_tags, 201, NULL, &any_body, 0, 0 },
    { "metadef:add", "POST", ONE "/tags/{name}", POLICY_ADMIN, create_tag, .status = 201 },
    DEFINITIONS("/objects"), DEFINITIONS("/properties"), DEFINITIONS("/tags"),
    { "metadef:list", "GET", ONE "/resource_types", POLICY_READER, list_definitions, .status = 200 },
    { "metadef:delete", "DELETE", ONE "/resource_types/{name}", POLICY_ADMIN, delete_definition, .status = 204 },
};
const struct rest_routes glance_metadef_routes = { routes, REST_COUNT(routes) };

/* For /schemas/metadefs/NAME: the members of one of them; a list has those of its items. */
const struct rest_object *metadef_schema(const char *name, const char **ret_name, bool *ret_list)
{
    static const struct { const char *one, *many, *name; const struct rest_object *members; } all[] = {
        { "namespace", "namespaces", "namespace", &namespace_body }, { "object", "objects", "object", &kinds[OBJECT].body },
        { "property", "properties", "property", &kinds[PROPERTY].body }, { "tag", "tags", "tag", &kinds[TAG].body },
        { "resource_type", "resource_types", "resource_type_association", &kinds[TYPE].body },
    };

    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        *ret_list = strcmp(name, all[i].many) == 0;
        *ret_name = all[i].name;
        if (*ret_list || strcmp(name, all[i].one) == 0)
            return all[i].members;
    }
    return NULL;
}
