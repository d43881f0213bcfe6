/* proxy/rest/version.c - microversions, and the document that says which there are. */
#include <stdio.h>
#include <strings.h>

#include "base/text.h"
#include "base/words.h"
#include "proxy/rest/rest.h"

static int choose(struct rest_call *call, struct slice text)
{
    const struct rest_api *api = call->rest->api;
    const uint8_t         *dot = text.size ? memchr(text.data, '.', text.size) : NULL;
    uint64_t               major, minor;

    if (slice_equal(text, SLICE("latest"))) {
        call->version = api->newest;
        return 0;
    }
    if (dot == NULL || !slice_u64(slice_of(text.data, (size_t)(dot - text.data)), &major) ||
        !slice_u64(slice_from(text, (size_t)(dot - text.data) + 1), &minor))
        return rest_fail(call, 400, "API Version String %.*s is of invalid format. Must be of format MajorNum.MinorNum.",
                         (int)(text.size < 50 ? text.size : 50), text.size ? (const char *)text.data : "");
    if (major != api->major || minor > api->newest || minor < api->oldest)
        return rest_fail(call, 406, "Version %.*s is not supported by the API. Minimum is %u.%u and maximum is %u.%u.",
                         (int)(text.size < 50 ? text.size : 50), (const char *)text.data, api->major, api->oldest, api->major, api->newest);
    call->version = (uint16_t)minor;
    return 0;
}

/* "volume 3.55", alone or in a list with other services' versions; or the older header, which has "2.60" alone. */
int rest_version_read(struct rest_call *call)
{
    struct http_header header;
    uint32_t           at = 0;

    call->version = call->rest->api->oldest;
    while (call->rest->api->type && http_header_prefix(call->rq, "OpenStack-API-Version", &at, &header)) {
        if (header.name.size != strlen("OpenStack-API-Version"))
            continue;
        while (header.value.size) {
            struct slice one = slice_next_word(&header.value, ",");
            struct slice service = slice_next_word(&one, " \t");
            bool own = service.size == strlen(call->rest->api->type) && strncasecmp((const char *)service.data, call->rest->api->type, service.size) == 0;
            if (own || rest_is_word(call->rest->api->other_types, service))
                return choose(call, slice_next_word(&one, " \t"));
        }
    }
    struct slice old = call->rest->api->old_header ? slice_trim(http_header(call->rq, call->rest->api->old_header)) : SLICE_NONE;
    return old.size ? choose(call, old) : 0;
}

json_t *rest_version(struct rest_call *call, const char *updated)
{
    const struct rest_api *api = call->rest->api;
    char                   id[16], newest[16], oldest[16], type[80];

    snprintf(id, sizeof id, "v%u.0", api->major);
    snprintf(oldest, sizeof oldest, "%u.%u", api->major, api->oldest);
    snprintf(newest, sizeof newest, "%u.%u", api->major, api->newest);
    snprintf(type, sizeof type, "application/vnd.openstack.%s+json;version=%u", api->type, api->major);
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:[{s:s, s:s}], s:[{s:s, s:s}]}", "id", id, "status", "CURRENT", "version", newest,
                     "min_version", oldest, "updated", updated, "links", "rel", "self", "href",
                     rest_str(call, arena_printf(call->arena, "%s%s/", rest_host_url(call), api->path)), "media-types", "base",
                     "application/json", "type", type);
}
