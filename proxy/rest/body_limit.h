/* How large the body of a request may be. */
#ifndef PROXY_REST_BODY_LIMIT_H
#define PROXY_REST_BODY_LIMIT_H

#include "proxy/rest/rest.h"

enum { REST_FILE_BODY_MAX = 8 * REST_MANY_BODY_MAX };

/* Before rest_handle(), for an API with 'large_bodies' whose requests carry files. The larger arena is the permission:
 * reading a chunked body takes several times its size. */
static inline void rest_allow_file_body(struct http_request *rq)
{
    rq->arena.limit = REST_MANY_ARENA_MAX;
}

static inline size_t rest_body_limit(const struct rest_api *api, const struct http_request *rq)
{
    if (api->large_bodies && rq->arena.limit == REST_MANY_ARENA_MAX)
        return REST_FILE_BODY_MAX;
    return api->many || api->large_bodies ? REST_MANY_BODY_MAX : REST_BODY_MAX;
}

#endif
