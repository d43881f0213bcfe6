/* compute/image/service.c - the image service's tables, what it says about itself, its beginning and end. */
#include <stdio.h>
#include <stdlib.h>

#include "compute/image/import.h"
#include "compute/image/metadef.h"

/* --- Bodies and routes. --- */

static const struct rest_field  member_fields[] = { { .name = "member", REST_TEXT, REST_REQUIRED, 1, 255 } };
static const struct rest_object member_body = { REST_TABLE(member_fields), .open = true };
static const struct rest_field  status_fields[] = { { .name = "status", REST_TEXT, REST_REQUIRED, .words = "pending accepted rejected" } };
static const struct rest_object status_body = { REST_TABLE(status_fields), .open = true };

static const struct rest_route routes[] = {
    { "image:get_all", "GET", "/images", POLICY_READER, glance_image_list, .status = 200 },
    { "image:create", "POST", "/images", POLICY_MEMBER, glance_image_create, 201, NULL, &glance_image_body, 0, 0 },
    { "image:get", "GET", "/images/{id}", POLICY_READER, glance_image_show, .status = 200 },
    { "image:update", "PATCH", "/images/{id}", POLICY_MEMBER, glance_image_patch, .status = 200 },
    { "image:delete", "DELETE", "/images/{id}", POLICY_MEMBER, glance_image_delete, .status = 204 },
    { "image:download", "GET", "/images/{id}/file", POLICY_MEMBER, glance_download, .status = 200 },
    { "image:upload", "PUT", "/images/{id}/file", POLICY_MEMBER, glance_upload, .status = 204 },
    { "image:upload", "PUT", "/images/{id}/encoded/file", POLICY_MEMBER, glance_upload_encoded, .status = 204 },
    { "image:deactivate", "POST", "/images/{id}/actions/deactivate", POLICY_MEMBER, glance_image_deactivate, .status = 204 },
    { "image:reactivate", "POST", "/images/{id}/actions/reactivate", POLICY_MEMBER, glance_image_reactivate, .status = 204 },
    { "image:add_tag", "PUT", "/images/{id}/tags/{tag}", POLICY_MEMBER, glance_tag_add, .status = 204 },
    { "image:delete_tag", "DELETE", "/images/{id}/tags/{tag}", POLICY_MEMBER, glance_tag_delete, .status = 204 },
    { "member:get_all", "GET", "/images/{id}/members", POLICY_READER, glance_member_list, .status = 200 },
    { "member:add", "POST", "/images/{id}/members", POLICY_MEMBER, glance_member_add, 200, NULL, &member_body, 0, 0 },
    { "member:get", "GET", "/images/{id}/members/{member}", POLICY_READER, glance_member_show, .status = 200 },
    { "member:update", "PUT", "/images/{id}/members/{member}", POLICY_MEMBER, glance_member_update, 200, NULL, &status_body, 0, 0 },
    { "member:delete", "DELETE", "/images/{id}/members/{member}", POLICY_MEMBER, glance_member_delete, .status = 204 },
    { "schema:get", "GET", "/schemas/{name}", POLICY_ANYBODY, glance_schema_show, .status = 200 },
    { "schema:get", "GET", "/schemas/metadefs/{name}", POLICY_ANYBODY, glance_schema_metadef, .status = 200 },
    { "info:usage", "GET", "/info/usage", POLICY_READER, glance_info_usage, .status = 200 },
    { "info:stores", "GET", "/info/stores", POLICY_ANYBODY, glance_info_stores, .status = 200 },
};

static const struct mirror_kind kinds[GLANCE_KINDS] = {
    REST_OWN_KINDS,
    [IMAGE] = { "image/", &rs__glance_image__descriptor, "owner", NULL },
    [TRASH] = { "trash/", &rs__glance_trash__descriptor, NULL, NULL },
    [TASK] = { "task/", &rs__glance_task__descriptor, NULL, NULL },
    [METADEF] = { "metadef/", &rs__glance_namespace__descriptor, NULL, NULL },
};

/* Resources with tables of their own. */
static const struct rest_routes *const more_routes[] = { &glance_import_routes, &glance_metadef_routes, NULL };

static const struct rest_privilege privileges[] = {
    { "publicize_image", POLICY_ADMIN },
    { "communitize_image", POLICY_ANYBODY },
    { "copy_image", POLICY_ADMIN },
    { 0 }
};

const struct rest_api glance_api = {
    .name = "glance", .records = "glance/", .path = "/v2", .major = 2, .routes = routes, .route_count = REST_COUNT(routes), .kinds = kinds,
    .kind_count = GLANCE_KINDS, .more_routes = more_routes, .discover = glance_discover, .fault = glance_fault,
    .owner_field = "owner", .aliases = glance_aliases, .privileges = privileges,
};

/* --- What there is. --- */

/* Each of them is what images could do at some time; all are at the same place. */
int glance_discover(struct rest_call *call, bool top)
{
    static const char *const versions[] = { "v2.13", "v2.12", "v2.11", "v2.10", "v2.9", "v2.8", "v2.7", "v2.6", "v2.5", "v2.4", "v2.3", "v2.2", "v2.1", "v2.0" };
    const char *href = rest_str(call, arena_printf(call->arena, "%s/v2/", rest_host_url(call)));
    json_t     *array = json_array();

    (void)top;
    for (size_t i = 0; i < sizeof versions / sizeof versions[0]; i++)
        json_array_append_new(array, json_pack("{s:s, s:s, s:[{s:s, s:s}]}", "id", versions[i], "status", i ? "SUPPORTED" : "CURRENT", "links",
                                               "rel", "self", "href", href));
    call->code = 300;
    return rest_answer_one(call, "versions", array);
}

int glance_info_stores(struct rest_call *call)
{
    const struct glance *g = glance_of(call);
    const struct policy *standard = glance_store_default(g);
    json_t              *stores = json_array();

    for (uint32_t i = 0; i < g->options.policy_count; i++) {
        if (g->options.policies[i].removed || (g->options.policies[i].deprecated && !g->options.policies[i].successor))
            continue;
        json_t *store = json_pack("{s:s}", "id", g->options.policies[i].name);
        if (&g->options.policies[i] == standard)
            json_object_set_new(store, "default", json_string("true"));
        json_array_append_new(stores, store);
    }
    return rest_answer_one(call, "stores", stores);
}

/* --- Beginning and end. --- */

int glance_start(const struct glance_options *options, struct glance **ret_glance, struct error *err)
{
    struct glance *g = calloc(1, sizeof *g);

    if (g == NULL)
        return error_set(err, -ENOMEM, "no memory");
    g->options = *options;
    snprintf(g->life, sizeof g->life, "%u/%016llx", options->env->node_id, (unsigned long long)env_random64(options->env));
    if (options->socket)
        snprintf(g->socket, sizeof g->socket, "%s", options->socket);
    glance_volumes_init(g);
    int rc = rest_start(&g->rest, &glance_api, options->env, options->control, options->identity, g, err);
    if (rc == 0) {
        rc = glance_recover(g);
        if (rc)
            error_set(err, rc, "uploads that a crash has cut off cannot be put back: %s", error_text(rc));
    }
    if (rc == 0)
        rc = glance_agents_start(g, err);
    if (rc)
        glance_stop(g);
    else
        *ret_glance = g;
    return rc;
}

void glance_set_policy_count(struct glance *g, uint32_t count)
{
    g->options.policy_count = count;
}

struct glance *glance_stop(struct glance *g)
{
    if (g) {
        glance_agents_stop(g);
        rest_stop(&g->rest);
        free(g);
    }
    return NULL;
}

const struct cinder_images *glance_images(struct glance *g) { return &g->volumes; }

void glance_handle(void *ctx, struct http_request *rq)
{
    rest_handle(&((struct glance *)ctx)->rest, rq);
}

struct rest *glance_rest(struct glance *glance) { return &glance->rest; }
