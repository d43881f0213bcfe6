/* identity/api/limit_api.c - /v3/registered_limits, /v3/limits: Keystone's unified limits. A registered limit is for every project; a limit is one project's
 * own, instead of it. Both have ids that follow from what they are of, so that there is one of each, and services find theirs at once (identity_limit()). */
#include <openssl/evp.h>
#include <stdio.h>

#include "base/hex.h"
#include "identity/resource.h"

#define REGION "RegionOne"

/* Of this program's services only these ask for limits here; the others have quotas of their own. What operators added to the catalog asks for what it likes. */
static const struct { const char *service, *resources; } asked[] = {
    { "glance", " image_size_total image_stage_total image_count_total image_count_uploading " },
    { "nova", " servers class:VCPU class:MEMORY_MB class:DISK_GB " },
    { "swift", " requests_per_second mib_per_second " },
};

static void id_of(const char *project, const char *service, const char *region, const char *resource, char out[IDENTITY_ID_MAX])
{
    const char *const part[] = { project, service, region, resource };
    uint8_t           digest[EVP_MAX_MD_SIZE] = { 0 };
    EVP_MD_CTX       *sum = EVP_MD_CTX_new();
    bool              good = sum && EVP_DigestInit_ex(sum, EVP_sha256(), NULL) == 1;

    for (int i = 0; i < 4 && good; i++)
        good = EVP_DigestUpdate(sum, part[i], strlen(part[i]) + 1) == 1;
    if (good)
        EVP_DigestFinal_ex(sum, digest, NULL);
    EVP_MD_CTX_free(sum);
    hex_encode(out, digest, 16);
}

static const void *find(const struct identity *identity, enum model_kind kind, const char *project, const char *service, const char *region, const char *resource)
{
    char id[IDENTITY_ID_MAX];

    id_of(project, service, region, resource, id);
    const struct mirror_record *record = mirror_get(&identity->model, kind, id);
    return record ? record->message : NULL;
}

int64_t identity_limit(const struct identity *identity, const char *service, const char *project_id, const char *resource)
{
    static const char *const regions[] = { REGION, "" };
    char                     service_id[33];

    catalog_service_id(service, service_id);
    for (int i = 0; i < 2; i++) {
        const Rs__IdentityLimit           *own = find(identity, MODEL_LIMIT, project_id, service_id, regions[i], resource);
        const Rs__IdentityRegisteredLimit *all = find(identity, MODEL_REGISTERED_LIMIT, "", service_id, regions[i], resource);
        if (own || all)
            return own ? own->resource_limit : all->default_limit;
    }
    return -1;
}

/* --- What both have. --- */

/* False: answered. */
WAITS static bool read_number(struct change *c, const char *name, int64_t *ret)
{
    const json_t *number = json_object_get(c->body, name);

    if (number == NULL && c->old)
        return true;
    if (!json_is_integer(number) || json_integer_value(number) < -1 || json_integer_value(number) > INT32_MAX) {
        reply_error(c->identity, c->rq, 400, "Invalid input for field '%s' of '%s': it is an integer from -1 (no limit) to %d.", name, c->resource->member, INT32_MAX);
        return false;
    }
    *ret = json_integer_value(number);
    return true;
}

/* Does the service ask for it? False: answered. */
WAITS static bool accept_resource(struct change *c, const char *service_id, const char *region_id, const char *resource)
{
    const char *own = catalog_service_name(service_id), *known = own[0] ? "" : NULL;
    char        word[IDENTITY_NAME_MAX + 3];

    if (!catalog_has_service(c->identity, service_id) || (region_id[0] && !catalog_has_region(c->identity, region_id))) {
        reply_error(c->identity, c->rq, 400, "There is no service %s, or no region %s.", service_id, region_id);
        return false;
    }
    for (size_t i = 0; i < sizeof asked / sizeof asked[0]; i++)
        if (strcmp(asked[i].service, own) == 0)
            known = asked[i].resources;
    snprintf(word, sizeof word, " %s ", resource);
    if (known == NULL || strstr(known, word))
        return true;
    if (known[0])
        reply_error(c->identity, c->rq, 400, "The service %s has no limit '%s', but%s.", own, resource, known);
    else
        reply_error(c->identity, c->rq, 400, "The service %s has quotas of its own: see `openstack quota set`.", own);
    return false;
}

/* --- For all projects. --- */

static const struct field registered_fields[] = {
    { "service_id", FIELD_REQUIRED | FIELD_FIXED | FIELD_FILTER, IDENTITY_ID_MAX - 1 },
    { "region_id", FIELD_FIXED | FIELD_FILTER | FIELD_NULL, IDENTITY_ID_MAX - 1 },
    { "resource_name", FIELD_REQUIRED | FIELD_FIXED | FIELD_FILTER, IDENTITY_NAME_MAX },
    { "description", FIELD_NULL, DESCRIPTION_MAX },
};

static void show_registered(struct identity *identity, const ProtobufCMessage *record, json_t *object)
{
    (void)identity;
    json_object_set_new(object, "default_limit", json_integer(((const Rs__IdentityRegisteredLimit *)record)->default_limit));
}

WAITS static bool accept_registered(struct change *c)
{
    Rs__IdentityRegisteredLimit *limit = RECORD(c, Rs__IdentityRegisteredLimit);

    if (c->old == NULL && !accept_resource(c, limit->service_id, limit->region_id, limit->resource_name))
        return false;
    if (c->old == NULL)
        id_of("", limit->service_id, limit->region_id, limit->resource_name, c->id);
    return read_number(c, "default_limit", &limit->default_limit);
}

/* What it belongs to is there still. */
static void write_registered(struct change *c, struct txn *w)
{
    const Rs__IdentityRegisteredLimit *limit = RECORD(c, Rs__IdentityRegisteredLimit);

    if (mirror_get(&c->identity->model, MODEL_SERVICE, limit->service_id))
        txn_require(w, CONTROL_IF_EXISTS, 0, "service/%s", limit->service_id);
    if (mirror_get(&c->identity->model, MODEL_REGION, limit->region_id))
        txn_require(w, CONTROL_IF_EXISTS, 0, "region/%s", limit->region_id);
}

static const struct resource registered_limits = {
    .member = "registered_limit", .collection = "registered_limits", .kind = MODEL_REGISTERED_LIMIT, .type = &rs__identity_registered_limit__descriptor,
    .fields = registered_fields, .field_count = sizeof registered_fields / sizeof registered_fields[0],
    .show = show_registered, .accept = accept_registered, .write = write_registered, .remove = remove_registered_limit,
    .refusal = "Unable to delete a registered limit, because there are project limits associated with it.",
};

RESOURCE_READERS(registered_limit, registered_limits)
HANDLER(registered_limit_create) { (void)params; resource_create_many(&registered_limits, ctx, rq); }
HANDLER(registered_limit_update) { resource_update(&registered_limits, ctx, rq, params); }
HANDLER(registered_limit_delete) { resource_delete(&registered_limits, ctx, rq, params); }

/* --- For one. --- */

static const struct field limit_fields[] = {
    { "project_id", FIELD_REQUIRED | FIELD_FIXED | FIELD_FILTER, IDENTITY_ID_MAX - 1 },
    { "service_id", FIELD_REQUIRED | FIELD_FIXED | FIELD_FILTER, IDENTITY_ID_MAX - 1 },
    { "region_id", FIELD_FIXED | FIELD_FILTER | FIELD_NULL, IDENTITY_ID_MAX - 1 },
    { "resource_name", FIELD_REQUIRED | FIELD_FIXED | FIELD_FILTER, IDENTITY_NAME_MAX },
    { "description", FIELD_NULL, DESCRIPTION_MAX },
};

static void show_limit(struct identity *identity, const ProtobufCMessage *record, json_t *object)
{
    (void)identity;
    json_object_set_new(object, "resource_limit", json_integer(((const Rs__IdentityLimit *)record)->resource_limit));
    json_object_set_new(object, "domain_id", json_null());
}

/* A project's are shown to whoever acts in it. */
static const char *limit_owner(struct identity *identity, const struct identity_context *who, const ProtobufCMessage *record)
{
    (void)identity;
    return record && who->project_id[0] && strcmp(((const Rs__IdentityLimit *)record)->project_id, who->project_id) == 0 ? who->user_id : NULL;
}

static bool limit_listed(struct identity *identity, const struct http_request *rq, const struct identity_context *who, const ProtobufCMessage *record)
{
    (void)rq;
    return api_is_admin(identity, who) || limit_owner(identity, who, record);
}

WAITS static bool accept_limit(struct change *c)
{
    Rs__IdentityLimit *limit = RECORD(c, Rs__IdentityLimit);
    const json_t      *domain = json_object_get(c->body, "domain_id");

    if (domain && !json_is_null(domain)) {
        reply_error(c->identity, c->rq, 400, "Invalid input for field 'domain_id': domains own nothing here that could be limited.");
        return false;
    }
    if (c->old == NULL && model_project(&c->identity->model, limit->project_id) == NULL) {
        resource_missing(c->identity, c->rq, "project", limit->project_id);
        return false;
    }
    if (c->old == NULL && find(c->identity, MODEL_REGISTERED_LIMIT, "", limit->service_id, limit->region_id, limit->resource_name) == NULL) {
        reply_error(c->identity, c->rq, 403, "Unable to create a limit that has no corresponding registered limit.");
        return false;
    }
    if (c->old == NULL)
        id_of(limit->project_id, limit->service_id, limit->region_id, limit->resource_name, c->id);
    return read_number(c, "resource_limit", &limit->resource_limit);
}

static void write_limit(struct change *c, struct txn *w)
{
    const Rs__IdentityLimit *limit = RECORD(c, Rs__IdentityLimit);
    char                     id[IDENTITY_ID_MAX];

    id_of("", limit->service_id, limit->region_id, limit->resource_name, id);
    txn_require(w, CONTROL_IF_EXISTS, 0, "registered_limit/%s", id);
    txn_require(w, CONTROL_IF_EXISTS, 0, "project/%s", limit->project_id);
}

static const struct resource limits = {
    .member = "limit", .collection = "limits", .kind = MODEL_LIMIT, .type = &rs__identity_limit__descriptor, .fields = limit_fields,
    .field_count = sizeof limit_fields / sizeof limit_fields[0], .show = show_limit, .listed = limit_listed, .owner = limit_owner, .accept = accept_limit,
    .write = write_limit,
};

RESOURCE_READERS(limit, limits)
HANDLER(limit_create) { (void)params; resource_create_many(&limits, ctx, rq); }
HANDLER(limit_update) { resource_update(&limits, ctx, rq, params); }
HANDLER(limit_delete) { resource_delete(&limits, ctx, rq, params); }

HANDLER(limit_model)
{
    struct identity_context who;

    (void)params;
    if (api_allowed(ctx, rq, NULL, &who))
        api_reply_one(ctx, rq, 200, "model", json_pack("{s:s, s:s}", "name", "flat", "description", "Each project's limits are its own, whatever is above it."));
}
