/* identity/api/catalog_api.c - /v3/services, /v3/endpoints, /v3/regions: the program's own, and what operators add to the
 * catalog; /v3/OS-EP-FILTER/endpoint_groups; /v3/policies. */
#include "identity/resource.h"

/* --- Regions. --- */

static const struct field region_fields[] = {
    { "description", 0, DESCRIPTION_MAX },
    { "parent_region_id", FIELD_NULL | FIELD_FILTER, IDENTITY_ID_MAX - 1 },
};

static const struct resource regions;

bool catalog_has_region(struct identity *identity, const char *id)
{
    json_t *own = resource_own(&regions, identity, id);
    bool    exists = own || mirror_get(&identity->model, MODEL_REGION, id);

    json_decref(own);
    return exists;
}

WAITS static bool accept_region(struct change *c)
{
    const char  *parent = RECORD(c, Rs__IdentityRegion)->parent_region_id;
    bool         bad = false;
    struct slice id = json_text(c->body, "id", &bad);

    /* The client may name it, in the body or by PUT. */
    if (slice_equal(c->rq->method, SLICE("PUT")))
        id = slice_from(c->rq->path, sizeof "/v3/regions/" - 1);
    if (bad || (id.size && (id.size >= IDENTITY_ID_MAX || !api_valid_name(id) || memchr(id.data, '/', id.size)))) {
        reply_error(c->identity, c->rq, 400, "Invalid input for field 'id' of 'region': 1 to %d bytes without '/'.", IDENTITY_ID_MAX - 1);
        return false;
    }
    if (c->old == NULL && id.size) {
        memcpy(c->id, id.data, id.size);
        c->id[id.size] = '\0';
        if (catalog_has_region(c->identity, c->id)) {
            reply_code(c->identity, c->rq, -E_CONDITION, "region");
            return false;
        }
    }
    if (parent[0] == '\0' || (catalog_has_region(c->identity, parent) && strcmp(parent, c->id) != 0))
        return true;
    resource_missing(c->identity, c->rq, "region", parent);
    return false;
}

static const struct resource regions = {
    .member = "region", .collection = "regions", .kind = MODEL_REGION, .type = &rs__identity_region__descriptor,
    .all = catalog_regions, .fields = region_fields, .field_count = sizeof region_fields / sizeof region_fields[0],
    .accept = accept_region, .remove = remove_region, .refusal = "Cannot delete a region that has endpoints, limits or other regions.",
};

RESOURCE_HANDLERS(region, regions)

/* --- Services. --- */

static const struct field service_fields[] = {
    { "name", FIELD_FILTER, IDENTITY_NAME_MAX },
    { "type", FIELD_REQUIRED | FIELD_FILTER, IDENTITY_NAME_MAX },
    { "description", 0, DESCRIPTION_MAX },
    { "enabled", FIELD_TRUE, 0 },
};

static const struct resource services = {
    .member = "service", .collection = "services", .kind = MODEL_SERVICE, .type = &rs__identity_service__descriptor,
    .all = catalog_services, .fields = service_fields, .field_count = sizeof service_fields / sizeof service_fields[0],
    .remove = remove_service,
};

RESOURCE_HANDLERS(service, services)

bool catalog_has_service(struct identity *identity, const char *id)
{
    json_t *own = resource_own(&services, identity, id);
    bool    has = own || mirror_get(&identity->model, MODEL_SERVICE, id);

    json_decref(own);
    return has;
}

/* --- Endpoints. --- */

static const struct field endpoint_fields[] = {
    { "service_id", FIELD_REQUIRED | FIELD_FILTER, IDENTITY_ID_MAX - 1 },
    { "interface", FIELD_REQUIRED | FIELD_FILTER, 8 },
    { "region_id", FIELD_NULL | FIELD_FILTER, IDENTITY_ID_MAX - 1 },
    { "url", FIELD_REQUIRED, URL_MAX },
    { "enabled", FIELD_TRUE, 0 },
};

static void endpoint_show(struct identity *identity, const ProtobufCMessage *record, json_t *object)
{
    (void)identity;
    (void)record;
    json_object_set(object, "region", json_object_get(object, "region_id"));
}

/* "region" is its old name, and makes one that is not there yet. */
WAITS static bool accept_endpoint(struct change *c)
{
    Rs__IdentityEndpoint *endpoint = RECORD(c, Rs__IdentityEndpoint);
    bool                  bad = false;
    struct slice          old_name = json_text(c->body, "region", &bad);

    if (strcmp(endpoint->interface, "public") && strcmp(endpoint->interface, "internal") && strcmp(endpoint->interface, "admin")) {
        reply_error(c->identity, c->rq, 400, "Invalid input for field 'interface': it is public, internal or admin.");
        return false;
    }
    if (bad || old_name.size >= IDENTITY_ID_MAX || (old_name.size && (!api_valid_name(old_name) || memchr(old_name.data, '/', old_name.size)))) {
        reply_error(c->identity, c->rq, 400, "Invalid input for field 'region': 1 to %d bytes without '/'.", IDENTITY_ID_MAX - 1);
        return false;
    }
    if (!catalog_has_service(c->identity, endpoint->service_id)) {
        resource_missing(c->identity, c->rq, "service", endpoint->service_id);
        return false;
    }
    if (old_name.size) {
        endpoint->region_id = arena_str(&c->rq->arena, old_name);
        if (endpoint->region_id == NULL) {
            reply_code(c->identity, c->rq, -ENOMEM, "endpoint");
            return false;
        }
    } else if (endpoint->region_id[0] && !catalog_has_region(c->identity, endpoint->region_id)) {
        reply_error(c->identity, c->rq, 400, "There is no region %s.", endpoint->region_id);
        return false;
    }
    return true;
}

static void write_endpoint(struct change *c, struct txn *w)
{
    Rs__IdentityRegion          region = RS__IDENTITY_REGION__INIT;
    const Rs__IdentityEndpoint *endpoint = RECORD(c, Rs__IdentityEndpoint);

    if (mirror_get(&c->identity->model, MODEL_SERVICE, endpoint->service_id))
        txn_require(w, CONTROL_IF_EXISTS, 0, "service/%s", endpoint->service_id);
    if (endpoint->region_id[0] == '\0' || catalog_has_region(c->identity, endpoint->region_id))
        return;
    region.id = endpoint->region_id;
    txn_require(w, CONTROL_IF_MISSING, 0, "region/%s", region.id);
    txn_put(w, &region.base, "region/%s", region.id);
}

static const struct resource endpoints = {
    .member = "endpoint", .collection = "endpoints", .kind = MODEL_ENDPOINT, .type = &rs__identity_endpoint__descriptor,
    .all = catalog_endpoints, .fields = endpoint_fields, .field_count = sizeof endpoint_fields / sizeof endpoint_fields[0],
    .taken = (const char *const[]) { "region", NULL }, .show = endpoint_show, .accept = accept_endpoint,
    .write = write_endpoint,
};

RESOURCE_HANDLERS(endpoint, endpoints)

json_t *endpoint_json_of(struct identity *identity, const char *id)
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_ENDPOINT, id);

    return record ? resource_json(&endpoints, identity, record->message) : resource_own(&endpoints, identity, id);
}

/* --- Groups of endpoints. --- */

static const struct field group_fields[] = {
    { "name", FIELD_REQUIRED | FIELD_FILTER, IDENTITY_NAME_MAX },
    { "description", 0, DESCRIPTION_MAX },
};

static void group_show(struct identity *identity, const ProtobufCMessage *record, json_t *object)
{
    const char  *text = ((const Rs__IdentityEndpointGroup *)record)->filters;
    json_t      *filters;
    struct error err;

    (void)identity;
    if (json_parse(slice_str(text), EXTRA_MAX, &filters, &err) == 0)
        json_object_set_new(object, "filters", filters);
}

WAITS static bool accept_group(struct change *c)
{
    static const char *const names[] = { "service_id", "interface", "region_id" };
    const json_t            *filters = json_object_get(c->body, "filters");
    size_t                   known = 0;

    if (filters == NULL && c->old)
        return true;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *value = json_string_value(json_object_get(filters, names[i]));
        known += value && strlen(value) < IDENTITY_ID_MAX;
    }
    if (!json_is_object(filters) || known != json_object_size(filters)) {
        reply_error(c->identity, c->rq, 400, "'filters' is a required property, with texts for service_id, interface, region_id.");
        return false;
    }
    char *text = arena_alloc(&c->rq->arena, EXTRA_MAX);
    size_t size = text ? json_dumpb(filters, text, EXTRA_MAX - 1, JSON_COMPACT) : 0;
    if (size == 0 || size >= EXTRA_MAX) {
        reply_code(c->identity, c->rq, -ENOMEM, "endpoint_group");
        return false;
    }
    text[size] = '\0';
    RECORD(c, Rs__IdentityEndpointGroup)->filters = text;
    return true;
}

static const struct resource endpoint_groups = {
    .member = "endpoint_group", .collection = "endpoint_groups", .path = "OS-EP-FILTER/endpoint_groups", .kind = MODEL_ENDPOINT_GROUP,
    .type = &rs__identity_endpoint_group__descriptor, .fields = group_fields,
    .field_count = sizeof group_fields / sizeof group_fields[0], .show = group_show, .accept = accept_group,
};

RESOURCE_HANDLERS(endpoint_group, endpoint_groups)

json_t *endpoint_group_json(struct identity *identity, const Rs__IdentityEndpointGroup *group)
{
    return resource_json(&endpoint_groups, identity, &group->base);
}

/* --- Policies: texts for services that ask for them. --- */

static const struct field policy_fields[] = {
    { "type", FIELD_REQUIRED | FIELD_FILTER, IDENTITY_NAME_MAX },
    { "blob", FIELD_REQUIRED, POLICY_BLOB_MAX },
};

static const struct resource policies = {
    .member = "policy", .collection = "policies", .kind = MODEL_POLICY, .type = &rs__identity_policy__descriptor,
    .fields = policy_fields, .field_count = sizeof policy_fields / sizeof policy_fields[0],
};

RESOURCE_HANDLERS(policy, policies)
