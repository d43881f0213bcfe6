/* compute/placement/name_api.c - traits and resource classes: the standard ones, and those that users add ("CUSTOM_..."). */
#include "base/text.h"
#include "compute/placement/private.h"

static int64_t made_at(const struct rest_call *call, bool trait, const char *name)
{
    const struct mirror_record *record = strchr(name, '/') ? NULL : mirror_get(call->mirror, trait ? TRAIT : CLASS, name);
    return record ? MIRROR_MESSAGE(record, Rs__PlacementName)->created_at : 0;
}

static void make(struct rest_call *call, bool trait, const char *name)
{
    Rs__PlacementName n = RS__PLACEMENT_NAME__INIT;

    n.name = (char *)(uintptr_t)name;
    n.created_at = rest_now_us(call);
    txn_set(call->txn, trait ? TRAIT : CLASS, name, &n.base);
}

/* Whoever gives a provider the name meanwhile changed the provider: that is not seen here, and harms nobody but the name. */
static bool is_used(const struct mirror *mirror, bool trait, const char *name)
{
    for (const struct mirror_record *r = mirror->first[PROVIDER]; r; r = r->after)
        if (trait ? texts_have(PROVIDER_OF(r)->traits, PROVIDER_OF(r)->n_traits, name) : placement_inventory(PROVIDER_OF(r), name) != NULL)
            return true;
    return false;
}

/* --- Resource classes. --- */

static json_t *class_json(struct rest_call *call, const char *name)
{
    return json_pack("{s:s, s:[{s:s, s:s}]}", "name", name, "links", "rel", "self", "href", rest_str(call, arena_printf(call->arena, "/resource_classes/%s", name)));
}

/* Those without a record: see names_is_known(). */
static void add_classes_of_hosts(struct rest_call *call, json_t *array)
{
    json_t *seen = json_object();

    for (const struct mirror_record *r = call->mirror->first[PROVIDER]; r; r = r->after)
        for (size_t i = 0; i < PROVIDER_OF(r)->n_inventories; i++) {
            const char *name = PROVIDER_OF(r)->inventories[i]->resource_class;
            if (!names_is_custom(name) || mirror_get(call->mirror, CLASS, name) || json_object_get(seen, name))
                continue;
            json_object_set_new(seen, name, json_true());
            json_array_append_new(array, class_json(call, name));
        }
    json_decref(seen);
}

static int class_list(struct rest_call *call)
{
    struct names_walk walk = { 0 };
    json_t           *array = json_array();
    const char       *name;

    while ((name = names_at(call->mirror, false, &walk)) != NULL)
        json_array_append_new(array, class_json(call, name));
    add_classes_of_hosts(call, array);
    return placement_answer(call, json_pack("{s:o}", "resource_classes", array), 0);
}

static int no_class(struct rest_call *call) { return rest_fail(call, 404, "No such resource class %.255s.", call->param[0]); }

static int class_show(struct rest_call *call)
{
    return names_is_known(call->mirror, false, call->param[0]) ? placement_answer(call, class_json(call, call->param[0]), made_at(call, false, call->param[0])) : no_class(call);
}

static const struct rest_field  class_fields[] = { { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 } };
static const struct rest_object class_body = { REST_TABLE(class_fields) };

static int check_class(struct rest_call *call, const char *name)
{
    return names_is_custom(name) ? 0 : rest_fail(call, 400, "JSON does not validate: '%.255s' does not match '^CUSTOM_[A-Z0-9_]+$'", name);
}

static void locate(struct rest_call *call, const char *collection, const char *name)
{
    placement_location(call, rest_str(call, arena_printf(call->arena, "/%s/%s", collection, name)));
}

static int class_create(struct rest_call *call)
{
    const char *name = rest_text(call, "name");

    if (check_class(call, name))
        return call->status;
    if (names_is_known(call->mirror, false, name))
        return rest_fail(call, 409, "Conflicting resource class already exists: %s", name);
    make(call, false, name);
    locate(call, "resource_classes", name);
    return 0;
}

/* Until 1.6 it gets another name. */
static int class_rename(struct rest_call *call)
{
    const char                 *old = call->param[0], *name = rest_text(call, "name");
    const struct mirror_record *record = strchr(old, '/') ? NULL : mirror_get(call->mirror, CLASS, old);

    if (check_class(call, name))
        return call->status;
    if (placement_is_standard(false, old))
        return rest_fail(call, 400, "Cannot update standard resource class %s", old);
    if (record == NULL)
        return no_class(call);
    if (names_is_known(call->mirror, false, name))
        return rest_fail(call, 409, "Resource class already exists: %s", name);
    if (is_used(call->mirror, false, old))
        return rest_fail(call, 409, "Resource class %s is in use: it keeps its name.", old);
    txn_replace(call->txn, record, NULL);
    make(call, false, name);
    return placement_answer(call, class_json(call, name), 0);
}

static int class_put(struct rest_call *call)
{
    const char *name = call->param[0];

    if (check_class(call, name))
        return call->status;
    if (names_is_known(call->mirror, false, name))
        call->code = 204;
    else
        make(call, false, name);
    locate(call, "resource_classes", name);
    return 0;
}

static int name_delete(struct rest_call *call, bool trait)
{
    const char                 *name = call->param[0];
    const struct mirror_record *record = strchr(name, '/') ? NULL : mirror_get(call->mirror, trait ? TRAIT : CLASS, name);

    if (placement_is_standard(trait, name))
        return rest_fail(call, 400, trait ? "Cannot delete standard trait %s." : "Error in delete resource class: Cannot delete standard resource class %s.", name);
    if (!names_is_known(call->mirror, trait, name))
        return trait ? rest_fail(call, 404, "No such trait(s): %.255s.", name) : no_class(call);
    if (is_used(call->mirror, trait, name))
        return rest_fail(call, 409, trait ? "The trait %s is in use by a resource provider." :
                         "Error in delete resource class: Cannot delete resource class %s. Class is in use in inventory.", name);
    txn_replace(call->txn, record, NULL);
    return 0;
}

static int class_delete(struct rest_call *call) { return name_delete(call, false); }

/* --- Traits. --- */

/* "in:A,B" or "startswith:CUSTOM_" */
static bool is_wanted(struct slice filter, const char *name)
{
    struct slice text = slice_str(name);

    if (slice_starts(filter, SLICE("startswith:")))
        return slice_starts(text, slice_from(filter, strlen("startswith:")));
    if (!slice_starts(filter, SLICE("in:")))
        return true;
    for (filter = slice_from(filter, strlen("in:")); filter.size;)
        if (slice_equal(slice_cut(&filter, ','), text))
            return true;
    return false;
}

/* Those without a record: see names_is_known(). */
static void add_traits_of_hosts(struct rest_call *call, struct slice filter, json_t *array)
{
    json_t *seen = json_object();

    for (const struct mirror_record *r = call->mirror->first[PROVIDER]; r; r = r->after)
        for (size_t i = 0; i < PROVIDER_OF(r)->n_traits; i++) {
            const char *name = PROVIDER_OF(r)->traits[i];
            if (!names_is_custom(name) || !is_wanted(filter, name) || mirror_get(call->mirror, TRAIT, name) || json_object_get(seen, name))
                continue;
            json_object_set_new(seen, name, json_true());
            json_array_append_new(array, json_string(name));
        }
    json_decref(seen);
}

static int trait_list(struct rest_call *call)
{
    struct slice      filter = http_query(call->rq, "name"), associated = http_query(call->rq, "associated");
    struct names_walk walk = { 0 };
    const char       *name;
    bool              used = false;
    json_t           *array;

    if (placement_check_query(call, "name associated"))
        return call->status;
    if (filter.data && memchr(filter.data, ':', filter.size) == NULL)
        return rest_fail(call, 400, "Badly formatted name parameter. Expected name query string parameter in form: ?name=[in|startswith]:[name1,name2|prefix]. Got: \"%.*s\"",
                         (int)(filter.size < 100 ? filter.size : 100), filter.size ? (const char *)filter.data : "");
    if (associated.data && (!rest_bool_parse(associated, &used) || associated.size < 4))
        return rest_fail(call, 400, "The query parameter \"associated\" only accepts \"true\" or \"false\"");
    array = json_array();
    while ((name = names_at(call->mirror, true, &walk)) != NULL)
        if (is_wanted(filter, name) && (associated.data == NULL || is_used(call->mirror, true, name) == used))
            json_array_append_new(array, json_string(name));
    if (associated.data == NULL || used)
        add_traits_of_hosts(call, filter, array);
    return placement_answer(call, json_pack("{s:o}", "traits", array), 0);
}

static int trait_show(struct rest_call *call)
{
    if (!names_is_known(call->mirror, true, call->param[0]))
        return rest_fail(call, 404, "No such trait(s): %.255s.", call->param[0]);
    return placement_answer(call, NULL, made_at(call, true, call->param[0]));
}

static int trait_put(struct rest_call *call)
{
    const char *name = call->param[0];

    if (!names_is_custom(name))
        return rest_fail(call, 400, "The trait is invalid. A valid trait must be no longer than 255 characters, start with the prefix \"CUSTOM_\" and use following "
                         "characters: \"A\"-\"Z\", \"0\"-\"9\" and \"_\"");
    if (names_is_known(call->mirror, true, name))
        call->code = 204;
    else
        make(call, true, name);
    locate(call, "traits", name);
    return placement_answer(call, NULL, made_at(call, true, name));
}

static int trait_delete(struct rest_call *call) { return name_delete(call, true); }

#define CLASSES "placement:resource_classes:"
#define TRAITS "placement:traits:"
static const struct rest_route routes[] = {
    { CLASSES "list", "GET", "/resource_classes", POLICY_SERVICE, class_list, .status = 200, .since = 2 },
    { CLASSES "create", "POST", "/resource_classes", POLICY_SERVICE, class_create, .status = 201, .body = &class_body, .since = 2 },
    { CLASSES "show", "GET", "/resource_classes/{name}", POLICY_SERVICE, class_show, .status = 200, .since = 2 },
    { CLASSES "update", "PUT", "/resource_classes/{name}", POLICY_SERVICE, class_rename, .status = 200, .body = &class_body, .since = 2, .until = 6 },
    { CLASSES "update", "PUT", "/resource_classes/{name}", POLICY_SERVICE, class_put, .status = 201, .since = 7 },
    { CLASSES "delete", "DELETE", "/resource_classes/{name}", POLICY_SERVICE, class_delete, .status = 204, .since = 2 },
    { TRAITS "list", "GET", "/traits", POLICY_SERVICE, trait_list, .status = 200, .since = 6 },
    { TRAITS "show", "GET", "/traits/{name}", POLICY_SERVICE, trait_show, .status = 204, .since = 6 },
    { TRAITS "update", "PUT", "/traits/{name}", POLICY_SERVICE, trait_put, .status = 201, .since = 6 },
    { TRAITS "delete", "DELETE", "/traits/{name}", POLICY_SERVICE, trait_delete, .status = 204, .since = 6 },
};
const struct rest_routes placement_name_routes = { routes, REST_COUNT(routes) };
