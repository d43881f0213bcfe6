/* proxy/rest/strict.c - what some services tell apart that others take as it comes: methods, types of bodies, types of answers. */
#include "proxy/rest/rest.h"

int rest_strict_accept(struct rest_call *call)
{
    struct slice accept = http_header(call->rq, "Accept");

    if (accept.size == 0 || memmem(accept.data, accept.size, "application/json", 16) || memmem(accept.data, accept.size, "*/*", 3) ||
        memmem(accept.data, accept.size, "application/*", 13))
        return 0;
    return rest_fail(call, 406, "Only application/json is provided");
}

int rest_strict_type(struct rest_call *call, struct slice type, struct slice body)
{
    if (body.size && type.size == 0)
        return rest_fail(call, 400, "content-type header required when content-length > 0");
    if (slice_starts(type, SLICE("application/json")))
        return 0;
    return rest_fail(call, 415, "The media type %.*s is not supported, use application/json", type.size ? (int)(type.size < 100 ? type.size : 100) : 4,
                     type.size ? (const char *)type.data : "None");
}

/* Methods of the path, of this microversion or ('any') of others, too. */
static const char *methods(struct rest_call *call, const struct http_path *path, bool any)
{
    const struct rest_route *route;
    struct http_params       params;
    const char              *all = "";

    for (uint32_t i = 0; (route = rest_route_at(call->rest->api, i)) != NULL; i++)
        if ((any || (call->version >= route->since && (route->until == 0 || call->version <= route->until))) && http_path_match(route->path, path, &params) &&
            strstr(all, route->method) == NULL)
            all = rest_str(call, arena_printf(call->arena, "%s%s%s", all, all[0] ? ", " : "", route->method));
    return all;
}

int rest_strict_methods(struct rest_call *call, const struct http_path *path)
{
    const char *allow = methods(call, path, false), *ever = methods(call, path, true);

    if (allow[0] == '\0' && (ever[0] == '\0' || strstr(ever, rest_str(call, arena_str(call->arena, call->rq->method)))))
        return 0;   /* There is no such path in this version. */
    if (allow[0] == '\0')
        allow = ever;
    call->allow = allow;
    return rest_fail(call, 405, "The method %.*s is not allowed for this resource.", (int)(call->rq->method.size < 20 ? call->rq->method.size : 20),
                     (const char *)call->rq->method.data);
}
