/* proxy/swift/unsupported.c - refuses requests for Swift features that are not implemented.
 *
 * Ignoring them loses data: a client that believes versions are kept overwrites and deletes freely. The
 * status is 400 rather than 501 because Swift clients retry every 5xx. */
#include <strings.h>

#include "proxy/swift/call.h"

/* Which values ask for the feature. The others turn it off, which is harmless. */
enum trigger { IF_PRESENT, IF_NOT_EMPTY, IF_TRUE };

struct option {
    const char *name; /* A trailing '-' makes a header name a prefix. */
    enum trigger trigger;
    const char *feature;
};

static const struct option write_headers[] = {
    {"X-Versions-Enabled", IF_TRUE, "object versioning"},
    {"X-Versions-Location", IF_NOT_EMPTY, "object versioning"},
    {"X-History-Location", IF_NOT_EMPTY, "object versioning"},
    {"X-Symlink-", IF_PRESENT, "symlinks"},
    {"X-Container-Sync-", IF_NOT_EMPTY, "container sync"},
    {"X-Account-Access-Control", IF_NOT_EMPTY, "account ACLs"},
    {"X-Account-Quota-", IF_NOT_EMPTY, "account quotas other than X-Account-Meta-Quota-Bytes"},
    {"X-If-Delete-At", IF_PRESENT, "deletes conditional on the expiry time"},
    {"X-Container-Meta-Access-Control-", IF_NOT_EMPTY, "CORS"},
    {"X-Container-Meta-Web-Directory-Type", IF_NOT_EMPTY, "custom directory markers"},
    {"X-Account-Rfc-Compliant-Etags", IF_TRUE, "quoted ETags"},
    {"X-Container-Rfc-Compliant-Etags", IF_TRUE, "quoted ETags"},
    {"X-Container-Sharding", IF_TRUE, "manual sharding"},
};

static const struct option parameters[] = {
    {"version-id", IF_NOT_EMPTY, "object versioning"},
    {"versions", IF_PRESENT, "object versioning"},
    {"version_marker", IF_NOT_EMPTY, "object versioning"},
    {"async", IF_TRUE, "asynchronous deletion of segments"},
    {"heartbeat", IF_TRUE, "heartbeats during manifest validation"},
    {"part-number", IF_PRESENT, "reading a large object by part"},
    {"swiftinfo_sig", IF_PRESENT, "the admin section of /info"},
};

static bool is_requested(const struct option *option, struct slice value)
{
    if (option->trigger == IF_PRESENT)
        return value.data != NULL;
    if (option->trigger == IF_TRUE)
        return header_true(value);
    return value.size > 0 && !slice_equal(value, SLICE("{}")); /* "{}" is the empty account ACL. */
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

static bool is_form_upload(const struct http_request *rq)
{
    if (!slice_equal(rq->method, SLICE("POST")) || http_body_left(rq) == 0)
        return false;
    struct slice type = http_header(rq, "Content-Type"), form = SLICE("multipart/form-data");
    return type.size >= form.size &&
           strncasecmp((const char *)type.data, (const char *)form.data, form.size) == 0;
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
    /* 401 where the feature is how the request would have been authorised. */
    if (http_query(rq, "temp_url_ip_range").size)
        return refuse(c, 401, SLICE("temp_url_ip_range"), "temporary URLs restricted by address");
    if (rq->head || slice_equal(rq->method, SLICE("GET")))
        return 0;
    if (is_form_upload(rq))
        return refuse(c, http_header(rq, "X-Auth-Token").data ? 400 : 401, SLICE("multipart/form-data"),
                      "FormPost");
    if (slice_equal(rq->method, SLICE("OPTIONS")) && http_header(rq, "Access-Control-Request-Method").data)
        return refuse(c, 401, SLICE("Access-Control-Request-Method"), "CORS");
    if (c->container.size && http_query(rq, "bulk-delete").data)
        return refuse(c, 400, SLICE("bulk-delete"), "it on a container or object URL; use the account URL");
    return check_write_headers(c);
}
