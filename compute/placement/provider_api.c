/* compute/placement/provider_api.c - resource providers: trees of what can give resources, with their traits and aggregates. */
#include "base/text.h"
#include "compute/placement/private.h"

#define GATE "providers"   /* Whoever makes or names one passes it, so that names are unique. */
#define NAME "placement:resource_providers:"

enum { NAME_MAX_ = 200 };

/* --- Finding and changing. --- */

const struct mirror_record *provider_named(struct rest_call *call)
{
    const struct mirror_record *record = strchr(call->param[0], '/') ? NULL : mirror_get(call->mirror, PROVIDER, call->param[0]);

    if (record == NULL)
        rest_fail(call, 404, "No resource provider with uuid %.100s found", call->param[0]);
    return record;
}

Rs__PlacementProvider *provider_change(struct rest_call *call, const struct mirror_record **ret_record, const json_t *generation)
{
    *ret_record = provider_named(call);
    if (*ret_record && generation && json_integer_value(generation) != PROVIDER_OF(*ret_record)->generation) {
        rest_fail_as(call, 409, CONCURRENT, "resource provider generation conflict: Resource provider's generation already changed. Please update the "
                     "generation and try again.");
        return NULL;
    }
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

void provider_put(struct rest_call *call, const struct mirror_record *record, Rs__PlacementProvider *provider)
{
    provider->generation++;
    rest_put(call, record, &provider->base);
}

/* --- As clients see them. --- */

static json_t *show(struct rest_call *call, const Rs__PlacementProvider *p)
{
    static const struct { const char *rel; uint16_t since; } rels[] = {
        { "inventories", 0 }, { "usages", 0 }, { "aggregates", 1 }, { "traits", 6 }, { "allocations", 11 },
    };
    const char *path = rest_str(call, arena_printf(call->arena, "/resource_providers/%s", p->id));
    json_t     *links = json_pack("[{s:s, s:s}]", "rel", "self", "href", path);
    json_t     *json = json_pack("{s:s, s:s, s:I, s:o}", "uuid", p->id, "name", p->name, "generation", (json_int_t)p->generation, "links", links);

    for (size_t i = 0; i < sizeof rels / sizeof rels[0]; i++)
        if (call->version >= rels[i].since)
            json_array_append_new(links, json_pack("{s:s, s:s}", "rel", rels[i].rel, "href", rest_str(call, arena_printf(call->arena, "%s/%s", path, rels[i].rel))));
    if (call->version >= 14) {
        json_object_set_new(json, "parent_provider_uuid", p->parent_id[0] ? json_string(p->parent_id) : json_null());
        json_object_set_new(json, "root_provider_uuid", json_string(p->root_id));
    }
    return json;
}

static int provider_show(struct rest_call *call)
{
    const struct mirror_record *record = provider_named(call);
    return record ? placement_answer(call, show(call, PROVIDER_OF(record)), PROVIDER_OF(record)->updated_at) : call->status;
}

/* --- Lists. --- */

struct filter {
    struct wish  wish;
    const char  *root;                   /* Of ?in_tree; "": there is no such tree. NULL: any. */
    struct slice name, id;
};

static int read_filter(struct rest_call *call, struct filter *f)
{
    uint32_t member_of = 0;
    uint8_t  id[UUID_BYTES];

    if (placement_check_query(call, call->version >= 18 ? "uuid name member_of resources in_tree required" : call->version >= 14 ?
                              "uuid name member_of resources in_tree" : call->version >= 4 ? "uuid name member_of resources" : call->version >= 3 ?
                              "uuid name member_of" : "uuid name"))
        return call->status;
    for (uint32_t i = 0; i < call->rq->query_count; i++) {
        struct slice name = call->rq->query[i].name, value = call->rq->query[i].value;
        if (slice_equal(name, SLICE("resources")) && wish_resources(call, &f->wish, value))
            return call->status;
        if (slice_equal(name, SLICE("required")) && wish_traits(call, &f->wish.traits, value))
            return call->status;
        if (slice_equal(name, SLICE("member_of")) && member_of++ && call->version < 24)
            return rest_fail(call, 400, "Multiple member_of parameters are not supported");
        if (slice_equal(name, SLICE("member_of")) && wish_aggregates(call, &f->wish.aggregates, value))
            return call->status;
    }
    f->name = http_query(call->rq, "name");
    f->id = http_query(call->rq, "uuid");
    struct slice tree = http_query(call->rq, "in_tree");
    if ((f->id.data && !uuid_parse(f->id, NULL)) || (tree.data && !uuid_parse(tree, id)))
        return rest_fail(call, 400, "Invalid query string parameters: it is not a 'uuid'");
    if (tree.data) {
        const struct mirror_record *record = mirror_get(call->mirror, PROVIDER, rest_str(call, arena_str(call->arena, tree)));
        f->root = record ? PROVIDER_OF(record)->root_id : "";
    }
    return 0;
}

static bool fits(const struct filter *f, const Rs__PlacementProvider *p)
{
    return (f->name.data == NULL || slice_equal(f->name, slice_str(p->name))) && (f->id.data == NULL || slice_equal(f->id, slice_str(p->id))) &&
           (f->root == NULL || strcmp(f->root, p->root_id) == 0) && placement_fits(p, f->wish.needs, f->wish.count) &&
           wish_fits(&f->wish.traits, p->traits, p->n_traits) && wish_fits(&f->wish.aggregates, p->aggregates, p->n_aggregates);
}

static int provider_list(struct rest_call *call)
{
    struct filter *f = arena_new(call->arena, struct filter);
    int64_t        changed_us = 0;

    if (f == NULL)
        return -ENOMEM;
    if (read_filter(call, f))
        return call->status;
    json_t *array = json_array();
    for (const struct mirror_record *r = call->mirror->first[PROVIDER]; r; r = r->after) {
        if (!fits(f, PROVIDER_OF(r)))
            continue;
        json_array_append_new(array, show(call, PROVIDER_OF(r)));
        changed_us = PROVIDER_OF(r)->updated_at > changed_us ? PROVIDER_OF(r)->updated_at : changed_us;
    }
    return placement_answer(call, json_pack("{s:o}", "resource_providers", array), changed_us);
}

/* --- Making, naming, moving. --- */

static const struct rest_field create_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, 0, NAME_MAX_ },
    { .name = "uuid", REST_UUID },
    { .name = "parent_provider_uuid", REST_UUID, REST_NULL, .since = 14 },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, 0, NAME_MAX_ },
    { .name = "parent_provider_uuid", REST_UUID, REST_NULL, .since = 14 },
};
static const struct rest_object update_body = { REST_TABLE(update_fields) };

static const char *id_of(struct rest_call *call, const char *member)
{
    uint8_t bytes[UUID_BYTES];
    char    text[UUID_TEXT_MAX];

    if (!uuid_parse(slice_str(rest_text(call, member)), bytes))
        return "";
    uuid_text(bytes, text);
    return rest_str(call, text);
}

static int check_name(struct rest_call *call, const char *name, const char *but)
{
    for (const struct mirror_record *r = call->mirror->first[PROVIDER]; r; r = r->after)
        if (strcmp(PROVIDER_OF(r)->name, name) == 0 && strcmp(PROVIDER_OF(r)->id, but) != 0)
            return rest_fail_as(call, 409, DUPLICATE, "Conflicting resource provider name: %s already exists.", name);
    return 0;
}

static int provider_create(struct rest_call *call)
{
    const char                 *id = id_of(call, "uuid"), *parent = id_of(call, "parent_provider_uuid");
    const struct mirror_record *above = parent[0] ? mirror_get(call->mirror, PROVIDER, parent) : NULL;
    Rs__PlacementProvider       p = RS__PLACEMENT_PROVIDER__INIT;

    p.name = rest_text(call, "name");
    p.id = id[0] ? (char *)(uintptr_t)id : rest_new_id(call);
    if (mirror_get(call->mirror, PROVIDER, p.id))
        return rest_fail_as(call, 409, DUPLICATE, "Conflicting resource provider uuid: %s already exists.", p.id);
    if (check_name(call, p.name, ""))
        return call->status;
    if (parent[0] && above == NULL)
        return rest_fail(call, 400, "Unable to create resource provider \"%s\", %s: Object action create failed because: %s", p.name, p.id,
                         strcmp(parent, p.id) == 0 ? "parent provider UUID cannot be same as UUID." : "parent provider UUID does not exist.");
    p.parent_id = (char *)(uintptr_t)parent;
    p.root_id = above ? PROVIDER_OF(above)->root_id : p.id;
    p.created_at = p.updated_at = rest_now_us(call);
    rest_gate(call, GATE);
    if (above)
        txn_require_same(call->txn, above);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "provider/%s", p.id);
    txn_put(call->txn, &p.base, "provider/%s", p.id);
    placement_location(call, rest_str(call, arena_printf(call->arena, "/resource_providers/%s", p.id)));
    if (call->version < 20) {
        call->code = 201;
        return 0;
    }
    return placement_answer(call, show(call, &p), p.updated_at);
}

static bool is_below(const struct mirror *mirror, const char *id, const char *above)
{
    while (id[0] && strcmp(id, above) != 0) {
        const struct mirror_record *record = mirror_get(mirror, PROVIDER, id);
        id = record ? PROVIDER_OF(record)->parent_id : "";
    }
    return id[0] != '\0';
}

/* The whole tree below gets its new root. */
static void plant(struct rest_call *call, const char *id, const char *root)
{
    for (const struct mirror_record *r = call->mirror->first[PROVIDER]; r; r = r->after) {
        if (strcmp(PROVIDER_OF(r)->id, id) == 0 || !is_below(call->mirror, PROVIDER_OF(r)->id, id))
            continue;
        Rs__PlacementProvider *below = rest_copy(call, r);
        if (below == NULL)
            return;
        below->root_id = (char *)(uintptr_t)root;
        txn_replace(call->txn, r, &below->base);
    }
}

static int move(struct rest_call *call, Rs__PlacementProvider *p)
{
    const char                 *parent = id_of(call, "parent_provider_uuid"), *why = NULL;
    const struct mirror_record *above = parent[0] ? mirror_get(call->mirror, PROVIDER, parent) : NULL;

    if (json_object_get(call->body, "parent_provider_uuid") == NULL || strcmp(parent, p->parent_id) == 0)
        return 0;
    if (parent[0] && above == NULL)
        why = "parent provider UUID does not exist.";
    else if (p->parent_id[0] && call->version < 37)
        why = parent[0] ? "re-parenting a provider is not currently allowed." : "un-parenting a provider is not currently allowed.";
    else if (parent[0] && is_below(call->mirror, parent, p->id))
        why = "creating loop in the provider tree is not allowed.";
    if (why)
        return rest_fail(call, 400, "Unable to save resource provider %s: Object action update failed because: %s", p->id, why);
    p->parent_id = (char *)(uintptr_t)parent;
    p->root_id = above ? PROVIDER_OF(above)->root_id : p->id;
    if (above)
        txn_require_same(call->txn, above);
    plant(call, p->id, p->root_id);
    return call->status;
}

static int provider_update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, NULL);

    if (p == NULL)
        return call->status;
    p->name = rest_text(call, "name");
    if (check_name(call, p->name, p->id) || move(call, p))
        return call->status;
    p->updated_at = rest_now_us(call);
    rest_gate(call, GATE);
    txn_replace(call->txn, record, &p->base);
    return placement_answer(call, show(call, p), p->updated_at);
}

static int provider_delete(struct rest_call *call)
{
    const struct mirror_record *record = provider_named(call);

    if (record == NULL)
        return rest_fail(call, 404, "No resource provider with uuid %.100s found for delete", call->param[0]);
    for (const struct mirror_record *r = call->mirror->first[PROVIDER]; r; r = r->after)
        if (strcmp(PROVIDER_OF(r)->parent_id, call->param[0]) == 0)
            return rest_fail_as(call, 409, "placement.resource_provider.cannot_delete_parent", "Unable to delete parent resource provider %s: It has child "
                                "resource providers.", call->param[0]);
    if (PROVIDER_OF(record)->n_used)
        return rest_fail_as(call, 409, "placement.resource_provider.inuse", "Unable to delete resource provider %s: Resource provider has allocations.",
                            call->param[0]);
    rest_gate(call, GATE);   /* Nobody is made below it meanwhile. */
    txn_replace(call->txn, record, NULL);
    return 0;
}

/* --- Aggregates and traits. --- */

/* Each of the array once. Fails with 400 when it has other things than texts, or what 'check' refuses. */
static int read_texts(struct rest_call *call, const json_t *array, bool unique, bool (*check)(struct rest_call *call, const char *text), const char *what, char ***ret,
                      size_t *ret_count)
{
    char **texts = arena_array(call->arena, char *, json_array_size(array) + 1);
    size_t count = 0;

    if (texts == NULL)
        return -ENOMEM;
    if (!json_is_array(array))
        return rest_fail(call, 400, "JSON does not validate: It is not of type 'array'");
    for (size_t i = 0; i < json_array_size(array); i++) {
        const char *text = json_string_value(json_array_get(array, i));
        if (text == NULL || !check(call, text))
            return rest_fail(call, 400, "%s %.255s", what, text ? text : "");
        if (texts_have(texts, count, text) && unique)
            return rest_fail(call, 400, "JSON does not validate: %s has non-unique elements", text);
        if (!texts_have(texts, count, text))
            texts[count++] = rest_str(call, text);
    }
    *ret = texts;
    *ret_count = count;
    return 0;
}

static json_t *aggregates_json(const struct rest_call *call, const Rs__PlacementProvider *p)
{
    json_t *json = json_pack("{s:o}", "aggregates", json_texts(p->aggregates, p->n_aggregates));

    if (call->version >= 19)
        json_object_set_new(json, "resource_provider_generation", json_integer((json_int_t)p->generation));
    return json;
}

static int aggregates_get(struct rest_call *call)
{
    const struct mirror_record *record = provider_named(call);
    return record ? placement_answer(call, aggregates_json(call, PROVIDER_OF(record)), 0) : call->status;
}

static bool is_aggregate(struct rest_call *call, const char *text) { (void)call; return uuid_parse(slice_str(text), NULL); }
static bool is_trait(struct rest_call *call, const char *text) { return names_is_known(call->mirror, true, text); }

static const struct rest_field aggregate_fields[] = {
    { .name = "aggregates", REST_ANY, REST_REQUIRED },
    { .name = "resource_provider_generation", REST_NUMBER, REST_REQUIRED },
};
static const struct rest_object aggregates_body = { REST_TABLE(aggregate_fields) };
static const struct rest_object any_body = { .any = true };

/* Until 1.18 the body is the array itself, and the generation stays. */
static int aggregates_put(struct rest_call *call)
{
    const json_t               *array = call->version < 19 ? call->body : json_object_get(call->body, "aggregates");
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, call->version < 19 ? NULL : json_object_get(call->body, "resource_provider_generation"));

    if (p == NULL || read_texts(call, array, true, is_aggregate, "JSON does not validate: It is not a 'uuid':", &p->aggregates, &p->n_aggregates))
        return call->status;
    if (call->version < 19)
        p->generation--;
    provider_put(call, record, p);
    return placement_answer(call, aggregates_json(call, p), 0);
}

static int traits_answer(struct rest_call *call, const Rs__PlacementProvider *p)
{
    return placement_answer(call, json_pack("{s:o, s:I}", "traits", json_texts(p->traits, p->n_traits), "resource_provider_generation", (json_int_t)p->generation), 0);
}

static int traits_get(struct rest_call *call)
{
    const struct mirror_record *record = provider_named(call);
    return record ? traits_answer(call, PROVIDER_OF(record)) : call->status;
}

static const struct rest_field trait_fields[] = {
    { .name = "traits", REST_ANY, REST_REQUIRED },
    { .name = "resource_provider_generation", REST_NUMBER, REST_REQUIRED },
};
static const struct rest_object traits_body = { REST_TABLE(trait_fields) };

static int traits_put(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, json_object_get(call->body, "resource_provider_generation"));

    if (p == NULL || read_texts(call, json_object_get(call->body, "traits"), false, is_trait, "No such trait", &p->traits, &p->n_traits))
        return call->status;
    provider_put(call, record, p);
    return traits_answer(call, p);
}

static int traits_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__PlacementProvider      *p = provider_change(call, &record, NULL);

    if (p) {
        p->n_traits = 0;
        provider_put(call, record, p);
    }
    return call->status;
}

#define PATH "/resource_providers"
static const struct rest_route routes[] = {
    { NAME "list", "GET", PATH, POLICY_SERVICE, provider_list, .status = 200 },
    { NAME "create", "POST", PATH, POLICY_SERVICE, provider_create, .status = 200, .body = &create_body },
    { NAME "show", "GET", PATH "/{id}", POLICY_SERVICE, provider_show, .status = 200 },
    { NAME "update", "PUT", PATH "/{id}", POLICY_SERVICE, provider_update, .status = 200, .body = &update_body },
    { NAME "delete", "DELETE", PATH "/{id}", POLICY_SERVICE, provider_delete, .status = 204 },
    { NAME "aggregates:list", "GET", PATH "/{id}/aggregates", POLICY_SERVICE, aggregates_get, .status = 200, .since = 1 },
    { NAME "aggregates:update", "PUT", PATH "/{id}/aggregates", POLICY_SERVICE, aggregates_put, .status = 200, .body = &any_body, .since = 1, .until = 18 },
    { NAME "aggregates:update", "PUT", PATH "/{id}/aggregates", POLICY_SERVICE, aggregates_put, .status = 200, .body = &aggregates_body, .since = 19 },
    { NAME "traits:list", "GET", PATH "/{id}/traits", POLICY_SERVICE, traits_get, .status = 200, .since = 6 },
    { NAME "traits:update", "PUT", PATH "/{id}/traits", POLICY_SERVICE, traits_put, .status = 200, .body = &traits_body, .since = 6 },
    { NAME "traits:delete", "DELETE", PATH "/{id}/traits", POLICY_SERVICE, traits_delete, .status = 204, .since = 6 },
};
const struct rest_routes placement_provider_routes = { routes, REST_COUNT(routes) };
