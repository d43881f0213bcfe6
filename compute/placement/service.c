/* compute/placement/service.c - the placement service's tables, its errors, its beginning and end. */
#include <stdlib.h>

#include "compute/placement/private.h"

static const struct mirror_kind kinds[PLACEMENT_KINDS] = {
    REST_OWN_KINDS,
    [PROVIDER] = PLACEMENT_KIND_PROVIDER,
    [CONSUMER] = PLACEMENT_KIND_CONSUMER,
    [CLASS] = { "class/", &rs__placement_name__descriptor, NULL, NULL },
    [TRAIT] = { "trait/", &rs__placement_name__descriptor, NULL, NULL },
};

/* --- Answers. --- */

int placement_answer(struct rest_call *call, json_t *answer, int64_t changed_us)
{
    char date[32];

    if (call->version >= 15) {
        http_date((changed_us ? changed_us : rest_now_us(call)) / 1000000, date);
        rest_header(call, "Last-Modified", rest_str(call, date));
        rest_header(call, "Cache-Control", "no-cache");
    }
    return answer ? rest_answer(call, answer) : 0;
}

void placement_location(struct rest_call *call, const char *path)
{
    rest_header(call, "Location", rest_str(call, arena_printf(call->arena, "%s%s", rest_host_url(call), path)));
}

int placement_check_query(struct rest_call *call, const char *words)
{
    for (uint32_t i = 0; i < call->rq->query_count; i++) {
        struct slice name = call->rq->query[i].name;
        if (!rest_is_word(words, name))
            return rest_fail(call, 400, "Invalid query string parameters: Additional properties are not allowed ('%.*s' was unexpected)",
                             (int)(name.size < 100 ? name.size : 100), name.size ? (const char *)name.data : "");
    }
    return 0;
}

static int discover(struct rest_call *call, bool top)
{
    (void)top;
    if (!call->rq->head && !slice_equal(call->rq->method, SLICE("GET"))) {
        call->allow = "GET";
        return rest_fail(call, 405, "The method %.*s is not allowed for this resource.", SLICE_ARG(call->rq->method));
    }
    if (rest_version_read(call))
        return call->status;
    return placement_answer(call, json_pack("{s:[{s:s, s:s, s:s, s:s, s:[{s:s, s:s}]}]}", "versions", "id", "v1.0", "min_version", "1.0", "max_version", "1.39",
                                            "status", "CURRENT", "links", "rel", "self", "href", ""), 0);
}

static const char *fault(struct rest_call *call, const char **ret_type)
{
    /* What a table says of a body is told as the schema's word. */
    bool        table = strncmp(call->message, "Invalid input for field", 23) == 0 || strstr(call->message, "is a required property") ||
                 strncmp(call->message, "Additional properties", 21) == 0;
    const char *before = call->status != 400 || strncmp(call->message, "JSON", 4) == 0 ? "" : table ? "JSON does not validate: " :
                         strcmp(call->message, "Malformed request body") == 0 ? "Malformed JSON: " : "";
    json_t     *error = json_pack("{s:i, s:s, s:s, s:s}", "status", call->status, "title", http_status_text(call->status), "detail",
                                  rest_str(call, arena_printf(call->arena, "%s%s", before, call->message)), "request_id", call->rq->trace);

    if (call->version >= 23)
        json_object_set_new(error, "code", json_string(call->type ? call->type : "placement.undefined_code"));
    if (call->status == 406) {
        json_object_set_new(error, "min_version", json_string("1.0"));
        json_object_set_new(error, "max_version", json_string("1.39"));
    }
    *ret_type = "application/json";
    return rest_dump(call, json_pack("{s:[o]}", "errors", error));
}

static const struct rest_routes *const routes[] = {
    &placement_provider_routes, &placement_inventory_routes, &placement_allocation_routes, &placement_name_routes, &placement_candidate_routes, NULL,
};
const struct rest_api placement_api = {
    .name = "placement", .type = "placement", .records = "nova/", .path = "", .major = 1, .newest = 39, .strict = true, .more_routes = routes,
    .kinds = kinds, .kind_count = PLACEMENT_KINDS, .large_bodies = true, .discover = discover, .fault = fault,
};

/* --- Beginning and end. --- */

int placement_start(const struct placement_options *options, struct placement **ret_placement, struct error *err)
{
    struct placement *placement = calloc(1, sizeof *placement);

    if (placement == NULL)
        return error_set(err, -ENOMEM, "no memory");
    int rc = rest_start(&placement->rest, &placement_api, options->env, options->control, options->identity, placement, err);
    if (rc)
        placement_stop(placement);
    else
        *ret_placement = placement;
    return rc;
}

struct placement *placement_stop(struct placement *placement)
{
    if (placement) {
        rest_stop(&placement->rest);
        free(placement);
    }
    return NULL;
}

void placement_handle(void *ctx, struct http_request *rq)
{
    rest_handle(&((struct placement *)ctx)->rest, rq);
}
