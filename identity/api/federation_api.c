/* identity/api/federation_api.c - /v3/OS-FEDERATION: identity providers, their protocols, and mappings. */
#include "identity/api/federation_api.h"

#include <stdlib.h>

#include "base/text.h"
#include "identity/external.h"
#include "identity/mapping.h"
#include "identity/resource.h"

enum { PROTOCOLS_MAX = 16, REMOTE_IDS_MAX = 64 };

WAITS static bool invalid(struct change *c, const char *why)
{
    reply_error(c->identity, c->rq, 400, "Invalid %s: %s.", c->resource->member, why);
    return false;
}

WAITS static bool known_members(struct change *c, const char *const *names)
{
    for (void *at = json_object_iter((json_t *)c->body); at;
         at = json_object_iter_next((json_t *)c->body, at))
        if (!slice_is_one_of(slice_str(json_object_iter_key(at)), names)) {
            reply_error(c->identity, c->rq, 400, "A %s has no property '%.64s'.", c->resource->member,
                        json_object_iter_key(at));
            return false;
        }
    return true;
}

/* The client names a new one in the path. */
WAITS static bool take_id(struct change *c)
{
    struct http_path path;

    if (c->old)
        return true;
    struct slice id = http_path_split(c->rq, &path) == 0 && path.count > 3 ? path.value[3] : SLICE_NONE;
    if (id.size == 0 || id.size >= IDENTITY_ID_MAX || !api_valid_name(id) || memchr(id.data, '/', id.size))
        return invalid(c, "its ID has 1 to 64 bytes without '/'");
    if (index_count(&c->identity->model, &(struct index_query){.kind = c->resource->kind}) >=
        EXTERNAL_SOURCES_MAX)
        return invalid(c, "the cloud has as many as it can take");
    *slice_put((uint8_t *)c->id, id) = '\0';
    return true;
}

/* --- Identity providers. --- */

static const struct field provider_fields[] = {
    {"domain_id", FIELD_FIXED, IDENTITY_ID_MAX - 1},
    {"description", FIELD_NULL, DESCRIPTION_MAX},
    {"enabled", FIELD_FILTER, 0},
};

static void show_provider(struct identity *identity, const ProtobufCMessage *record, json_t *object)
{
    const Rs__IdentityProvider *provider = (const Rs__IdentityProvider *)record;

    (void)identity;
    json_object_set_new(object, "remote_ids", json_texts(provider->remote_ids, provider->n_remote_ids));
    json_object_set_new(object, "authorization_ttl",
                        provider->authorization_ttl ? json_integer(provider->authorization_ttl)
                                                    : json_null());
}

static bool provider_listed(struct identity *identity, const struct http_request *rq,
                            const struct identity_context *who, const ProtobufCMessage *record)
{
    (void)identity;
    (void)who;
    return api_matches(rq, "id", record_text(record, "id"));
}

WAITS static bool read_remote_ids(struct change *c, Rs__IdentityProvider *provider)
{
    const json_t *ids = json_object_get(c->body, "remote_ids");

    if (!ids)
        return true;
    if ((!json_is_array(ids) && !json_is_null(ids)) || json_array_size(ids) > REMOTE_IDS_MAX)
        return invalid(c, "'remote_ids' is a list of up to 64 strings");
    provider->n_remote_ids = 0;
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const char *id = json_string_value(json_array_get(ids, i));

        if (!id || !api_valid_name(slice_str(id)) ||
            texts_add(&c->rq->arena, &provider->remote_ids, &provider->n_remote_ids, id) != 0)
            return invalid(c, "a remote ID has 1 to 255 bytes");
    }
    return true;
}

WAITS static bool accept_provider(struct change *c)
{
    static const char *const members[] = {"domain_id",  "description",       "enabled",
                                          "remote_ids", "authorization_ttl", NULL};
    Rs__IdentityProvider *provider = RECORD(c, Rs__IdentityProvider);
    const json_t *ttl = json_object_get(c->body, "authorization_ttl");

    if (!known_members(c, members) || !take_id(c) || !read_remote_ids(c, provider))
        return false;
    if (ttl && !json_is_null(ttl) &&
        (!json_is_integer(ttl) || json_integer_value(ttl) < 0 ||
         json_integer_value(ttl) > FEDERATION_TTL_MAX_MINUTES))
        return invalid(c, "'authorization_ttl' is a number of minutes, up to a year");
    if (ttl)
        provider->authorization_ttl = (uint32_t)json_integer_value(ttl);
    return c->old || !provider->domain_id[0] || resource_domain_exists(c, provider->domain_id);
}

static void write_provider(struct change *c, struct txn *txn)
{
    Rs__IdentityProvider *provider = RECORD(c, Rs__IdentityProvider);

    if (provider->domain_id[0])
        return;
    const char *domain = external_ensure(c->identity, txn, "domain", "", c->id);
    provider->domain_id = arena_str(txn->arena, slice_str(domain));
    if (provider->domain_id)
        txn_put(txn, &provider->base, "provider/%s", c->id);
    else
        txn->rc = -ENOMEM;
}

static const struct resource providers = {
    .member = "identity_provider",
    .collection = "identity_providers",
    .path = "OS-FEDERATION/identity_providers",
    .kind = MODEL_PROVIDER,
    .type = &rs__identity_provider__descriptor,
    .fields = provider_fields,
    .field_count = sizeof provider_fields / sizeof provider_fields[0],
    .show = show_provider,
    .listed = provider_listed,
    .accept = accept_provider,
    .write = write_provider,
    .remove = federation_remove_provider,
};

RESOURCE_HANDLERS(identity_provider, providers)

/* --- Mappings. --- */

static void show_mapping(struct identity *identity, const ProtobufCMessage *record, json_t *object)
{
    (void)identity;
    json_object_set_new(object, "rules", json_loads(record_text(record, "rules"), 0, NULL));
}

WAITS static bool accept_mapping(struct change *c)
{
    static const char *const members[] = {"id", "rules", "schema_version", NULL};
    const json_t *rules = json_object_get(c->body, "rules");
    struct error err = {0};

    if (!known_members(c, members) || !take_id(c))
        return false;
    if (mapping_check(rules, &c->rq->arena, &err) != 0)
        return invalid(c, err.text);
    char *text = json_dumps(rules, JSON_COMPACT);
    RECORD(c, Rs__IdentityMapping)->rules = text ? arena_str(&c->rq->arena, slice_str(text)) : NULL;
    free(text);
    return RECORD(c, Rs__IdentityMapping)->rules || invalid(c, "its rules are too large");
}

static const struct resource mappings = {
    .member = "mapping",
    .collection = "mappings",
    .path = "OS-FEDERATION/mappings",
    .kind = MODEL_MAPPING,
    .type = &rs__identity_mapping__descriptor,
    .show = show_mapping,
    .accept = accept_mapping,
};

RESOURCE_HANDLERS(mapping, mappings)

/* --- Protocols, which are part of their provider's record. --- */

static json_t *protocol_json(struct identity *identity, struct http_request *rq, const char *provider,
                             const char *id, const char *mapping_id)
{
    json_t *object = json_pack("{s:s, s:s}", "id", id, "mapping_id", mapping_id);
    const char *path = arena_printf(&rq->arena, "OS-FEDERATION/identity_providers/%s/protocols", provider);

    api_self(identity, object, path ? path : "", id);
    return object;
}

/* NULL: answered. */
WAITS static const Rs__IdentityProvider *provider_in_path(struct identity *identity, struct http_request *rq,
                                                          const struct http_params *params)
{
    struct identity_context who;

    if (!api_allowed(identity, rq, NULL, &who))
        return NULL;
    const Rs__IdentityProvider *provider = model_provider(identity, api_param(rq, params, 0));
    if (!provider)
        resource_missing(identity, rq, "identity provider", api_param(rq, params, 0));
    return provider;
}

HANDLER(protocol_list)
{
    const Rs__IdentityProvider *provider = provider_in_path(ctx, rq, params);

    if (!provider)
        return;
    json_t *list = json_array();
    for (size_t i = 0; i < provider->n_protocols; i++)
        json_array_append_new(list, protocol_json(ctx, rq, provider->id, provider->protocols[i]->id,
                                                  provider->protocols[i]->mapping_id));
    api_reply_list(ctx, rq, "protocols", list, 0);
}

HANDLER(protocol_get)
{
    const Rs__IdentityProvider *provider = provider_in_path(ctx, rq, params);
    const Rs__IdentityProtocol *protocol = federation_protocol(provider, api_param(rq, params, 1));

    if (protocol)
        api_reply_one(ctx, rq, 200, "protocol",
                      protocol_json(ctx, rq, provider->id, protocol->id, protocol->mapping_id));
    else if (provider)
        resource_missing(ctx, rq, "protocol", api_param(rq, params, 1));
}

struct protocol_edit {
    const char *id, *mapping_id; /* 'mapping_id' NULL: it is deleted. */
    bool is_new;
};

static int edit_protocols(void *arg, struct txn *txn, ProtobufCMessage *record)
{
    const struct protocol_edit *edit = arg;
    Rs__IdentityProvider *provider = (Rs__IdentityProvider *)record;
    Rs__IdentityProtocol **kept = arena_array(txn->arena, Rs__IdentityProtocol *, provider->n_protocols + 1);
    Rs__IdentityProtocol *added = record_new(txn->arena, &rs__identity_protocol__descriptor);
    size_t count = 0;

    if (!kept || !added)
        return -ENOMEM;
    if (edit->is_new != !federation_protocol(provider, edit->id))
        return edit->is_new ? -E_CONFLICT : -ENOENT;
    for (size_t i = 0; i < provider->n_protocols; i++)
        if (strcmp(provider->protocols[i]->id, edit->id) != 0)
            kept[count++] = provider->protocols[i];
    added->id = (char *)edit->id;
    added->mapping_id = (char *)edit->mapping_id;
    if (edit->mapping_id)
        kept[count++] = added;
    provider->protocols = kept;
    provider->n_protocols = count;
    return count > PROTOCOLS_MAX ? -E_LIMIT : 0;
}

WAITS static void change_protocol(struct identity *identity, struct http_request *rq,
                                  const struct http_params *params, const struct protocol_edit *edit)
{
    const char *provider = api_param(rq, params, 0);
    int rc = api_edit(identity, &rq->arena, MODEL_PROVIDER, provider, edit_protocols, (void *)edit);

    if (rc == -ENOENT)
        resource_missing(identity, rq, "protocol", edit->id);
    else if (rc)
        reply_code(identity, rq, rc, "protocol");
    else if (edit->mapping_id)
        api_reply_one(identity, rq, edit->is_new ? 201 : 200, "protocol",
                      protocol_json(identity, rq, provider, edit->id, edit->mapping_id));
    else
        reply_none(rq);
}

WAITS static void put_protocol(struct identity *identity, struct http_request *rq,
                               const struct http_params *params, bool is_new)
{
    json_t *root = NULL;
    const json_t *body =
        provider_in_path(identity, rq, params) ? api_body(identity, rq, "protocol", &root) : NULL;

    if (!body)
        return;
    const struct protocol_edit edit = {api_param(rq, params, 1), json_text_of(body, "mapping_id"), is_new};
    if (!api_valid_name(slice_str(edit.id)) || json_text_of(body, "remote_id_attribute")[0])
        reply_error(identity, rq, 400,
                    "A protocol's ID has 1 to 64 bytes, and 'remote_id_attribute' is not supported.");
    else if (!mirror_get(&identity->model, MODEL_MAPPING, edit.mapping_id))
        reply_error(identity, rq, 400, "Could not find mapping: %.64s.", edit.mapping_id);
    else
        change_protocol(identity, rq, params, &edit);
    json_decref(root);
}

HANDLER(protocol_create)
{
    put_protocol(ctx, rq, params, true);
}

HANDLER(protocol_update)
{
    put_protocol(ctx, rq, params, false);
}

HANDLER(protocol_delete)
{
    if (provider_in_path(ctx, rq, params))
        change_protocol(ctx, rq, params, &(struct protocol_edit){.id = api_param(rq, params, 1)});
}
