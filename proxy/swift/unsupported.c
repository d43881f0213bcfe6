/* proxy/swift/unsupported.c - refuses requests for Swift features that are not implemented.
 *
 * Ignoring them loses data: a client that believes a setting protects it relies on that. The
 * status is 400 rather than 501 because Swift clients retry every 5xx. */
#include "proxy/swift/call.h"

/* Which values ask for the feature. The others turn it off, which is harmless. */
enum trigger { IF_PRESENT, IF_NOT_EMPTY };

struct option {
    const char *name; /* A trailing '-' makes a header name a prefix. */
    enum trigger trigger;
    const char *feature;
};

static const struct option write_headers[] = {
    {"X-Account-Quota-", IF_NOT_EMPTY, "account quotas other than X-Account-Meta-Quota-Bytes"},
};

static const struct option parameters[] = {
    {"part-number", IF_PRESENT, "reading a large object by part"},
};

static bool is_requested(const struct option *option, struct slice value)
{
    if (option->trigger == IF_PRESENT)
        return value.data != NULL;
    return value.size > 0;
}

static int refuse(struct call *c, int status, struct slice name, const char *feature)
{
    c->why = arena_printf(c->arena, "%.*s is not supported: this Swift API does not implement %s.",
                          SLICE_ARG(name), feature);
    return status;
}

static int check_write_headers(struct call *c)
{
    for (size_t i = 0; i < sizeof write_headers / sizeof *write_headers; i++) {
        const struct option *option = &write_headers[i];
        struct http_header header;
        for (uint32_t at = 0; http_header_prefix(c->rq, option->name, &at, &header);) {
            size_t size = strlen(option->name);
            bool named = header.name.size == size || option->name[size - 1] == '-';
            if (named && is_requested(option, header.value))
                return refuse(c, 400, header.name, option->feature);
        }
    }
    return 0;
}

/* Headers that only one kind of request honours. */
static int check_placement(struct call *c)
{
    const struct http_request *rq = c->rq;
    bool manifest = http_query(rq, "multipart-manifest").size > 0;
    bool plain_put = slice_equal(rq->method, SLICE("PUT")) && c->object.size && !manifest &&
                     !http_header(rq, "X-Copy-From").size && !http_header(rq, "X-Object-Manifest").size &&
                     !http_query(rq, "extract-archive").data && !http_query(rq, "version-id").size;
    struct http_header header;
    uint32_t at = 0;

    if (c->object.size && slice_equal(rq->method, SLICE("POST")) &&
        http_header(rq, "X-Symlink-Target").data) {
        c->why = "A PUT request is required to set a symlink target";
        return 400;
    }
    if (c->object.size && !manifest && http_header(rq, "X-Static-Large-Object").data) {
        c->why =
            "X-Static-Large-Object is a reserved header. To create a static large object add query param "
            "multipart-manifest=put.";
        return 400;
    }
    if (http_header_prefix(rq, "X-Symlink-", &at, &header) &&
        (!plain_put || !http_header(rq, "X-Symlink-Target").data))
        return refuse(c, 400, header.name, "it except in a plain object PUT with X-Symlink-Target");
    for (at = 0; http_header_prefix(rq, "X-Container-Sync-", &at, &header);) {
        bool setting = slice_is_nocase(header.name, "X-Container-Sync-To") ||
                       slice_is_nocase(header.name, "X-Container-Sync-Key");
        if (header.value.size &&
            (!setting || c->object.size || !c->container.size || http_query(rq, "extract-archive").data))
            return refuse(c, 400, header.name, "it except as -To or -Key in the PUT or POST of a container");
    }
    if (http_header(rq, "X-If-Delete-At").data &&
        (!slice_equal(rq->method, SLICE("DELETE")) || !c->object.size || manifest))
        return refuse(c, 400, SLICE("X-If-Delete-At"), "it except in the DELETE of a single object");
    return 0;
}

int check_supported(struct call *c)
{
    const struct http_request *rq = c->rq;

    for (uint32_t i = 0; i < rq->query_count; i++) {
        const struct http_query *q = &rq->query[i];
        for (size_t k = 0; k < sizeof parameters / sizeof *parameters; k++)
            if (slice_equal(q->name, slice_str(parameters[k].name)) && is_requested(&parameters[k], q->value))
                return refuse(c, 400, q->name, parameters[k].feature);
    }
    if (rq->head || slice_equal(rq->method, SLICE("GET")))
        return 0;
    int status = check_placement(c);
    return status == 0 ? check_write_headers(c) : status;
}
