/* proxy/swift/handle.c - from a path and a method to the function that answers. */
#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/http/admission.h"
#include "base/log.h"
#include "proxy/aws/subject.h"
#include "proxy/swift/bulk.h"
#include "proxy/swift/cors.h"
#include "proxy/swift/etag.h"
#include "proxy/swift/formpost.h"
#include "proxy/swift/sync.h"
#include "proxy/swift/tempurl.h"
#include "proxy/swift/versions.h"
#include "proxy/swift/web.h"

COUNTER(swift_requests, "Requests of the Swift dialect.");
COUNTER(swift_failures, "Requests of the Swift dialect that were answered with a 5xx status.");

typedef WAITS int (*method_fn)(struct call *c);

enum level { LEVEL_ACCOUNT, LEVEL_CONTAINER, LEVEL_OBJECT, LEVELS };

struct method {
    enum level  level;
    const char *method;
    method_fn   fn;
    const char *action;
};
static const struct method methods[] = {
    { LEVEL_OBJECT, "GET", object_get_call, "object.get" },
    { LEVEL_OBJECT, "PUT", object_put_call, "object.put" },
    { LEVEL_OBJECT, "HEAD", object_get_call, "object.head" },
    { LEVEL_OBJECT, "DELETE", object_delete_call, "object.delete" },
    { LEVEL_OBJECT, "POST", object_post_call, "object.post" },
    { LEVEL_OBJECT, "COPY", object_copy_call, "object.copy" },
    { LEVEL_CONTAINER, "GET", container_get_call, "container.get" },
    { LEVEL_CONTAINER, "HEAD", container_get_call, "container.head" },
    { LEVEL_CONTAINER, "PUT", container_put_call, "container.put" },
    { LEVEL_CONTAINER, "POST", container_post_call, "container.post" },
    { LEVEL_CONTAINER, "DELETE", container_delete_call, "container.delete" },
    { LEVEL_ACCOUNT, "GET", account_get_call, "account.get" },
    { LEVEL_ACCOUNT, "HEAD", account_get_call, "account.head" },
    { LEVEL_ACCOUNT, "POST", account_post_call, "account.post" },
};
static const char *const allowed[LEVELS] = {
    [LEVEL_ACCOUNT] = "GET, HEAD, OPTIONS, POST",
    [LEVEL_CONTAINER] = "DELETE, GET, HEAD, OPTIONS, POST, PUT",
    [LEVEL_OBJECT] = "COPY, DELETE, GET, HEAD, OPTIONS, POST, PUT",
};

/* "/v1/account/container/object with / and more"; 0 or a status. */
static int path_split(struct call *c, enum level *ret_level)
{
    struct slice rest = c->rq->path, part[3] = { SLICE_NONE, SLICE_NONE, SLICE_NONE };
    int          count = 0;

    if (!http_valid_utf8(rest) || memchr(rest.data, 0, rest.size)) {
        c->why = "Invalid UTF8 or contains NULL";
        return 412;
    }
    if (rest.size < 2 || rest.data[0] != '/' || rest.data[1] == '/')
        return 404;
    rest = slice_from(rest, 1);
    for (; count < 3 && rest.size; count++) {
        const uint8_t *slash = memchr(rest.data, '/', rest.size);
        part[count] = slice_of(rest.data, slash ? (size_t)(slash - rest.data) : rest.size);
        rest = slash ? slice_from(rest, part[count].size + 1) : SLICE_NONE;
        if (part[count].size == 0)
            return 404;   /* "//" where a name should be. */
    }
    if (count < 2) {
        c->why = "Bad URL";
        return 412;
    }
    if (!slice_equal(part[0], SLICE("v1")) && !slice_equal(part[0], SLICE("v1.0")))
        return 400;
    c->account = part[1];
    c->container = part[2];
    c->object = rest;
    *ret_level = count == 2 ? LEVEL_ACCOUNT : rest.size == 0 ? LEVEL_CONTAINER : LEVEL_OBJECT;
    return 0;
}

static int check_names(struct call *c)
{
    if (c->account.size > ACCOUNT_NAME_MAX) {
        c->why = arena_printf(c->arena, "Account name length of %zu longer than %d", c->account.size, ACCOUNT_NAME_MAX);
        return 400;
    }
    if (c->container.size > CONTAINER_NAME_MAX && slice_equal(c->rq->method, SLICE("PUT"))) {
        c->why = arena_printf(c->arena, "Container name length of %zu longer than %d", c->container.size,
                              CONTAINER_NAME_MAX);
        return 400;
    }
    /* Such names can't exist. */
    return c->container.size > CONTAINER_NAME_MAX ? 404 : 0;
}

static struct slice account_tenant(const struct call *c)
{
    return slice_starts(c->account, SLICE("AUTH_")) ? slice_from(c->account, 5) : c->account;
}

/* Only a token or a verified signature takes a project's turn. Accounts without a project share one, since anybody can invent them. */
WAITS static int admit(struct call *c, bool *ret_unverified)
{
    bool                           present;
    const struct identity_context *who = identity_of_request(c->swift->identity, c->rq, &present);
    struct identity_project        owner;

    task_charge_project(who ? slice_str(who->project_id) : SLICE_NONE);
    if (who && who->project_id[0])
        return http_admit(c->rq, slice_str(who->project_id));
    *ret_unverified = tempurl_asked(c->rq) || http_header(c->rq, "X-Container-Sync-Auth").data;
    return http_admit_stranger(c->rq, *ret_unverified ? HTTP_UNVERIFIED : HTTP_ANONYMOUS,
                               account_project(c, c->account, &owner) ? account_tenant(c) : SLICE_NONE);
}

WAITS static int dispatch(struct call *c)
{
    bool       unverified = false;
    enum level level;
    int        status = path_split(c, &level);

    if (status == 0)
        status = admit(c, &unverified);
    if (status == 0 && slice_equal(c->rq->method, SLICE("OPTIONS")))
        return cors_options_call(c, allowed[level]);
    if (status == 0)
        status = cors_begin(c, c->account, c->container);
    if (status == 0)
        status = check_names(c);
    if (status == 0 && http_header(c->rq, "X-Container-Sync-Auth").data)
        status = sync_check(c);
    if (status == 0 && tempurl_asked(c->rq))
        status = tempurl_check(c);
    if (status == 0 && unverified)
        status = http_admit_again(c->rq, account_tenant(c));
    if (status == 0 && !c->synced_us)
        status = check_supported(c);
    if (status == 0)
        status = versions_parse(c);
    if (status)
        return status;
    if (formpost_asked(c->rq)) {
        c->rq->action = "object.form_post";
        return formpost_call(c);
    }
    if (slice_equal(c->rq->method, SLICE("PUT")) && http_query(c->rq, "extract-archive").data) {
        c->rq->action = "account.extract";
        return extract_call(c);
    }
    if (http_query(c->rq, "bulk-delete").data && (slice_equal(c->rq->method, SLICE("POST")) || slice_equal(c->rq->method, SLICE("DELETE")))) {
        c->rq->action = "account.bulk_delete";
        return bulk_delete_call(c);
    }
    for (size_t i = 0; i < sizeof methods / sizeof *methods; i++) {
        if (methods[i].level != level || !slice_equal(c->rq->method, slice_str(methods[i].method)))
            continue;
        bool reads = c->rq->head || slice_equal(c->rq->method, SLICE("GET"));
        c->rq->action = methods[i].action;
        status = check_headers(c);
        if (status == 0 && level == LEVEL_OBJECT)
            status = etag_read_account(c);
        if (status)
            return status;
        if (reads && c->synced_us)
            return sync_head_call(c);
        return reads && level != LEVEL_ACCOUNT ? web_get_call(c, methods[i].fn) : methods[i].fn(c);
    }
    http_reply_begin(c->rq, 405);
    http_reply_header(c->rq, "Allow", slice_str(allowed[level]));
    call_reply_rest(c, 405);
    return 0;
}

WAITS static int plain_page(struct call *c)
{
    struct slice path = c->rq->path;
    bool         get = slice_equal(c->rq->method, SLICE("GET")) || c->rq->head;

    if (slice_equal(path, SLICE("/healthcheck"))) {
        if (!get)
            return 405;
        http_reply_begin(c->rq, 200);
        http_reply_body(c->rq, "text/plain", SLICE("OK"));
        return 0;
    }
    if (slice_equal(path, SLICE("/crossdomain.xml"))) {
        if (!get)
            return 405;
        http_reply_begin(c->rq, 200);
        http_reply_body(c->rq, "application/xml",
                        SLICE("<?xml version=\"1.0\"?>\n<!DOCTYPE cross-domain-policy SYSTEM \"http://www.adobe.com/xml/dtds/cross-domain-policy.dtd\" >\n"
                              "<cross-domain-policy>\n<allow-access-from domain=\"*\" secure=\"false\" />\n</cross-domain-policy>"));
        return 0;
    }
    if (slice_equal(path, SLICE("/info")))
        return info_call(c);
    return dispatch(c);
}

WAITS static void log_in(void *identity, struct http_request *rq)
{
    identity_auth_v1(identity, rq);
}

void swift_handle(void *ctx, struct http_request *rq)
{
    struct swift *swift = ctx;
    struct call   c = { .swift = swift, .os = swift->objects, .rq = rq, .arena = &rq->arena };
    int           rc;

    rq->service = "swift";
    counter_inc(swift_requests);
    rc = remap_path(&c);
    if (rc == 0 && (slice_equal(rq->path, SLICE("/auth/v1.0")) || slice_equal(rq->path, SLICE("/auth/v1")))) {
        rq->action = "auth.v1";
        http_serve_on_control(rq, log_in, swift->identity);
        return;
    }
    if (rc == 0)
        rc = plain_page(&c);
    /* Only a request that was carried out, so that a stranger cannot write into the owner's activity log. */
    if (rc >= 200 && rc < 300 && c.account.size && !c.object.size)
        subject_set_account(rq, c.account);
    if (rc == 0)
        return;
    if (http_reply_begun(rq)) {
        http_reply_abort(rq);
        return;
    }
    if (rc < 0) {
        int status = call_status_of(&c, rc);
        if (status >= 500 && rc != -ECANCELED && rc != -E_OVERLOAD) {
            counter_inc(swift_failures);
            log_warn("swift.failed", "action=%s status=%d code=%s why=\"%s\"", rq->action ? rq->action : "", status,
                     error_name(rc), c.err.text);
        }
        rc = status;
    }
    call_reply_status(&c, rc);
}
