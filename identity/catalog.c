/* identity/catalog.c - the services of this cloud and where they are.
 *
 * A table, since the services and their ports are the program's: ports.c
 * has the ports. Only what exists is listed; operators add their own by the API. */
#include <ctype.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <strings.h>

#include "base/hex.h"
#include "base/http/plain.h"
#include "base/text.h"
#include "identity/identity.h"
#include "base/ports.h"
#include "identity/resource.h"

static const struct service {
    const char *name, *type, *description;
    unsigned    rank;
    const char *path;
    bool        per_project;     /* The project's id follows the path. */
} services[] = {
    { "keystone", "identity", "Identity", RANK_IDENTITY, "/v3", false },
    { "swift", "object-store", "Object storage", RANK_OBJECT, "/v1/AUTH_", true },
    { "s3", "s3", "Object storage, S3 API", RANK_OBJECT, "", false },
    { "glance", "image", "Images", RANK_IMAGE, "", false },
    { "cinderv3", "volumev3", "Block storage", RANK_VOLUME, "/v3/", true },
    { "cinder", "block-storage", "Block storage", RANK_VOLUME, "/v3/", true },
    { "manilav2", "sharev2", "Shared file systems", RANK_VOLUME, "/share/v2", false },
    { "manila", "shared-file-system", "Shared file systems", RANK_VOLUME, "/share/v2", false },
    { "neutron", "network", "Networks", RANK_NETWORK, "", false },
    { "nova", "compute", "Servers", RANK_COMPUTE, "/v2.1", false },
    { "placement", "placement", "Resources of hosts", RANK_PLACEMENT, "", false },
    { "octavia", "load-balancer", "Load balancers", RANK_BALANCER, "", false },
    { "barbican", "key-manager", "Secrets", RANK_BALANCER, "/key-manager", false },
};
static const char *const interfaces[] = { "public", "internal", "admin" };

enum { SERVICES = sizeof services / sizeof services[0], INTERFACES = 3 };

#define REGION "RegionOne"

/* Ids that never change, without a record of them. */
static void stable_id(const char *what, const char *name, char out[33])
{
    uint8_t  digest[EVP_MAX_MD_SIZE];
    char     text[128];
    unsigned size = 0;

    snprintf(text, sizeof text, "ringstack/%s/%s", what, name);
    if (EVP_Digest(text, strlen(text), digest, &size, EVP_sha256(), NULL) != 1)
        memset(digest, 0, 16);
    hex_encode(out, digest, 16);
}

void catalog_service_id(const char *name, char out[33])
{
    stable_id("service", name, out);
}

const char *catalog_service_name(const char *id)
{
    char own[33];

    for (int i = 0; i < SERVICES; i++) {
        catalog_service_id(services[i].name, own);
        if (strcmp(own, id) == 0)
            return services[i].name;
    }
    return "";
}

void identity_set_public_names(struct identity *identity, const json_t *names)
{
    task_exclusive();
    identity->public_name_count = 0;
    for (size_t i = 0; i < json_array_size(names) && i < PUBLIC_NAMES_MAX; i++) {
        const char *name = json_string_value(json_array_get(names, i));

        if (name)
            snprintf(identity->public_names[identity->public_name_count++], sizeof identity->public_names[0], "%s", name);
    }
}

static bool name_covers(const char *name, struct slice host)
{
    size_t label = 0;

    if (name[0] != '*')
        return slice_is_nocase(host, name);
    while (label < host.size && (isalnum(host.data[label]) || host.data[label] == '-'))
        label++;
    return label > 0 && slice_is_nocase(slice_from(host, label), name + 1);
}

void identity_echo_request_host(struct identity *identity, bool echo)
{
    task_exclusive();
    identity->echoes_host = echo;
}

/* A Host header without its port. Empty unless the rest is a plain name, or the address of one machine. */
static struct slice plain_host(struct slice header)
{
    bool         v6 = header.size > 0 && header.data[0] == '[';
    struct slice rest = slice_from(header, v6), host = slice_cut(&rest, v6 ? ']' : ':');

    for (size_t i = 0; i < host.size; i++)
        if (!isalnum(host.data[i]) && !memchr(".-_:", host.data[i], 4))
            return SLICE_NONE;
    return slice_is(host, "0.0.0.0") || slice_is(host, "::") ? SLICE_NONE : host;
}

static void choose_host(const struct identity *identity, const struct http_request *rq, char *out, size_t capacity)
{
    struct slice rest = rq ? rq->host : SLICE_NONE, host = slice_cut(&rest, ':');

    snprintf(out, capacity, "%s", identity->public_host);
    struct slice asked = identity->echoes_host && host.size > 0 ? plain_host(rq->host) : SLICE_NONE;
    if (asked.size > 0 && asked.size < capacity)
        snprintf(out, capacity, "%.*s", SLICE_ARG(asked));
    for (uint32_t i = 0; i < identity->public_name_count && host.size < capacity; i++) {
        if (!name_covers(identity->public_names[i], host))
            continue;
        for (size_t at = 0; at < host.size; at++)
            out[at] = (char)tolower(host.data[at]);
        out[host.size] = '\0';
        return;
    }
}

/* Where both are served, a client stays with the scheme that it came by. */
static bool names_https(const struct identity *identity, const struct http_request *rq)
{
    if (rq && rq->conn && (conn_is_tls(rq->conn) || identity->echoes_host))
        return conn_is_tls(rq->conn);
    return identity->tls && !http_plain_is_usual();
}

static void url_of(struct identity *identity, const struct http_request *rq, const struct service *service, char *out, size_t capacity)
{
    char host[sizeof identity->public_host];

    choose_host(identity, rq, host, sizeof host);
    bool     v6 = strchr(host, ':') && host[0] != '[';
    unsigned port = service_port_at(identity->port_base, service->rank);
    const char *given = identity->public_url ? identity->public_url(identity->public_url_ctx, service->rank) : NULL;

    if (given) {
        snprintf(out, capacity, "%s", given);
        return;
    }
    snprintf(out, capacity, "%s://%s%s%s:%u", names_https(identity, rq) ? "https" : "http", v6 ? "[" : "",
             host, v6 ? "]" : "", port);
}

void identity_url(struct identity *identity, const char *name, char *out, size_t capacity)
{
    catalog_url(identity, NULL, name, out, capacity);
}

void catalog_url(struct identity *identity, const struct http_request *rq, const char *name, char *out, size_t capacity)
{
    out[0] = '\0';
    for (int i = 0; i < SERVICES; i++) {
        if (strcmp(services[i].name, name) == 0)
            url_of(identity, rq, &services[i], out, capacity);
    }
}

bool catalog_serves(const char *name, const char *type)
{
    for (int i = 0; i < SERVICES; i++) {
        if (strncmp(services[i].name, name, strlen(name)) == 0 && strcmp(services[i].type, type) == 0)
            return true;
    }
    return false;
}

static void endpoint_id(const struct service *service, const char *interface, char out[33])
{
    char text[64];

    snprintf(text, sizeof text, "%s/%s", service->name, interface);
    stable_id("endpoint", text, out);
}

static json_t *endpoint_json(const char *id, const char *interface, const char *region, const char *url)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s}", "id", id, "interface", interface, "region_id", region, "url", url, "region", region);
}

/* The program's own services. */
static json_t *own_catalog(struct identity *identity, const struct http_request *rq, const char *project_id)
{
    json_t *catalog = json_array();

    for (int i = 0; i < SERVICES; i++) {
        const struct service *s = &services[i];
        json_t               *endpoints = json_array();
        char                  base[URL_MAX], url[URL_MAX + IDENTITY_ID_MAX + 32], id[33];
        url_of(identity, rq, s, base, sizeof base);
        snprintf(url, sizeof url, "%s%s%s", base, s->path, s->per_project ? project_id : "");
        for (int k = 0; k < INTERFACES && (!s->per_project || project_id[0]); k++) {
            endpoint_id(s, interfaces[k], id);
            json_array_append_new(endpoints, endpoint_json(id, interfaces[k], REGION, url));
        }
        catalog_service_id(s->name, id);
        json_array_append_new(catalog, json_pack("{s:o, s:s, s:s, s:s}", "endpoints", endpoints, "id", id, "type",
                                                 s->type, "name", s->name));
    }
    return catalog;
}

/* "$(project_id)s" and the like filled in. False: it needs what there is not. */
static bool fill_url(const char *from, const struct identity_context *who, char *out, size_t capacity)
{
    const struct {
        const char *name, *value;
    } words[] = { { "(project_id)s", who->project_id }, { "(tenant_id)s", who->project_id }, { "(user_id)s", who->user_id } };
    size_t n = 0;

    while (*from) {
        const char *value = NULL;
        for (size_t i = 0; (*from == '$' || *from == '%') && i < sizeof words / sizeof words[0] && value == NULL; i++) {
            if (strncmp(from + 1, words[i].name, strlen(words[i].name)) == 0) {
                value = words[i].value;
                from += 1 + strlen(words[i].name);
            }
        }
        size_t size = value ? strlen(value) : 1;
        if (size == 0 || n + size >= capacity)
            return false;
        memcpy(out + n, value ? value : from, size);
        from += value == NULL;
        n += size;
    }
    out[n] = '\0';
    return true;
}

/* Endpoints that were added to a service. */
static void add_endpoints(struct identity *identity, const char *service_id, const struct identity_context *who, json_t *array)
{
    char url[2 * URL_MAX];

    for (const struct mirror_record *o = NULL; (o = mirror_owned(&identity->model, MODEL_ENDPOINT, service_id, o)) != NULL;) {
        const Rs__IdentityEndpoint *e = MIRROR_MESSAGE(o, Rs__IdentityEndpoint);
        if (e->enabled && fill_url(e->url, who, url, sizeof url))
            json_array_append_new(array, endpoint_json(e->id, e->interface, e->region_id, url));
    }
}

json_t *catalog_json(struct identity *identity, const struct http_request *rq, const struct identity_context *who)
{
    json_t *catalog = own_catalog(identity, rq, who->project_id), *service;
    size_t  i;

    json_array_foreach (catalog, i, service)
        add_endpoints(identity, json_string_value(json_object_get(service, "id")), who, json_object_get(service, "endpoints"));
    for (const struct mirror_record *o = identity->model.first[MODEL_SERVICE]; o && !api_list_full(catalog); o = o->after) {
        const Rs__IdentityService *s = MIRROR_MESSAGE(o, Rs__IdentityService);
        if (!s->enabled)
            continue;
        json_t *endpoints = json_array();
        add_endpoints(identity, s->id, who, endpoints);
        json_array_append_new(catalog, json_pack("{s:o, s:s, s:s, s:s}", "endpoints", endpoints, "id", s->id, "type", s->type,
                                                 "name", s->name));
    }
    if (who->project_id[0])
        catalog_filter(identity, who->project_id, catalog);
    return catalog;
}

json_t *catalog_regions(struct identity *identity)
{
    json_t *region = json_pack("{s:s, s:s, s:n}", "id", REGION, "description", "", "parent_region_id");

    api_self(identity, region, "regions", REGION);
    return json_pack("[o]", region);
}

json_t *catalog_services(struct identity *identity)
{
    json_t *array = json_array();
    char    id[33];

    for (int i = 0; i < SERVICES; i++) {
        catalog_service_id(services[i].name, id);
        json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:b}", "id", id, "name", services[i].name, "type",
                                   services[i].type, "description", services[i].description, "enabled", 1);
        api_self(identity, object, "services", id);
        json_array_append_new(array, object);
    }
    return array;
}

json_t *catalog_endpoints(struct identity *identity)
{
    json_t *array = json_array();

    for (int i = 0; i < SERVICES; i++) {
        const struct service *s = &services[i];
        char                  base[URL_MAX], url[URL_MAX + 64], id[33], service_id[33];
        url_of(identity, NULL, s, base, sizeof base);
        snprintf(url, sizeof url, "%s%s%s", base, s->path, s->per_project ? "%(project_id)s" : "");
        catalog_service_id(s->name, service_id);
        for (int k = 0; k < INTERFACES; k++) {
            endpoint_id(s, interfaces[k], id);
            json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:b}", "id", id, "interface", interfaces[k],
                                       "service_id", service_id, "region_id", REGION, "region", REGION, "url", url,
                                       "enabled", 1);
            api_self(identity, object, "endpoints", id);
            json_array_append_new(array, object);
        }
    }
    return array;
}

/* --- Endpoint filters. --- */

const Rs__IdentityEndpointFilter *model_endpoint_filter(struct identity *identity, const char *project)
{
    const struct mirror_record *record = mirror_get(&identity->model, MODEL_ENDPOINT_FILTER, project);
    return record ? MIRROR_MESSAGE(record, Rs__IdentityEndpointFilter) : NULL;
}

const Rs__IdentityEndpointGroup *model_endpoint_group(struct identity *identity, const char *id)
{
    const struct mirror_record *record = id[0] ? mirror_get(&identity->model, MODEL_ENDPOINT_GROUP, id) : NULL;
    return record ? MIRROR_MESSAGE(record, Rs__IdentityEndpointGroup) : NULL;
}

bool endpoint_group_has(const Rs__IdentityEndpointGroup *group, const char *service_id, const json_t *endpoint)
{
    const char  *name;
    json_t      *filters, *value;
    struct error err;
    bool         has = true;

    if (json_parse(slice_str(group->filters), EXTRA_MAX, &filters, &err))
        return false;
    json_object_foreach (filters, name, value)
        has &= strcmp(json_string_value(value), strcmp(name, "service_id") ? json_string_value(json_object_get(endpoint, name)) ?: "" : service_id) == 0;
    json_decref(filters);
    return has;
}

static bool shows(struct identity *identity, const Rs__IdentityEndpointFilter *filter, const char *service, const json_t *endpoint)
{
    if (texts_have(filter->endpoint_ids, filter->n_endpoint_ids, json_string_value(json_object_get(endpoint, "id"))))
        return true;
    for (size_t i = 0; i < filter->n_group_ids; i++) {
        const Rs__IdentityEndpointGroup *group = model_endpoint_group(identity, filter->group_ids[i]);
        if (group && endpoint_group_has(group, service, endpoint))
            return true;
    }
    return false;
}

void catalog_filter(struct identity *identity, const char *project_id, json_t *catalog)
{
    const Rs__IdentityEndpointFilter *filter = model_endpoint_filter(identity, project_id);

    for (size_t i = filter ? json_array_size(catalog) : 0; i > 0; i--) {
        json_t     *service = json_array_get(catalog, i - 1), *endpoints = json_object_get(service, "endpoints");
        const char *id = json_string_value(json_object_get(service, "id"));
        for (size_t k = json_array_size(endpoints); k > 0; k--) {
            if (!shows(identity, filter, id, json_array_get(endpoints, k - 1)))
                json_array_remove(endpoints, k - 1);
        }
        if (json_array_size(endpoints) == 0)
            json_array_remove(catalog, i - 1);
    }
}
