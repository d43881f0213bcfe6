/* proxy/rest/rest.c - a request from its path to its answer; see rest.h. */
#include "proxy/rest/rest.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/http/admission.h"
#include "base/http/failure.h"
#include "base/log.h"
#include "proxy/rest/authorize.h"
#include "proxy/rest/body_limit.h"
#include "proxy/rest/over_quota.h"
#include "proxy/rest/subject.h"

COUNTER(rest_repeated, "Requests that were judged again, because what they had seen was changed meanwhile.");

/* --- Failing and answering. --- */

int rest_fail(struct rest_call *call, int status, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(call->message, sizeof call->message, format, args);
    va_end(args);
    /* What came from a client may have been cut in the middle of a character. */
    if (!http_valid_utf8(slice_str(call->message)))
        snprintf(call->message, sizeof call->message, "%s", http_status_text(status));
    return call->status = status;
}

int rest_no_memory(struct rest_call *call)
{
    return rest_fail(call, 503, "%s", error_text(-ENOMEM));
}

int rest_fail_as(struct rest_call *call, int status, const char *type, const char *format, ...)
{
    char    text[REST_MESSAGE_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    call->type = type;
    return rest_fail(call, status, "%s", text);
}

static int fail_code(struct rest_call *call, int code)
{
    int status = code == -E_CONDITION ? 503 : error_http(code);

    if (call->rq)
        http_failure_cause(call->rq, code);
    if (code == -E_LIMIT && call->txn && call->txn->limit)
        return rest_fail(call, 413, "%s", call->txn->limit);
    if (status == 500)
        log_error("rest.failed", "service=%s action=%s error=%s", call->rest->api->name, call->route ? call->route->name : "-",
                  error_name(code));
    return rest_fail(call, status, "%s", code == -E_CONDITION ? "It is being changed by others all the time." : error_text(code));
}

int rest_answer(struct rest_call *call, json_t *answer)
{
    json_decref(call->answer);
    call->answer = answer;
    return answer ? 0 : fail_code(call, -ENOMEM);
}

int rest_answer_one(struct rest_call *call, const char *name, json_t *value)
{
    return rest_answer(call, json_pack("{s:o}", name, value));
}

const char *rest_dump(struct rest_call *call, json_t *value)
{
    char       *text = json_dumps(value, JSON_COMPACT);
    const char *copy = text ? arena_str(call->arena, slice_str(text)) : NULL;

    free(text);
    json_decref(value);
    return copy;
}

void rest_header(struct rest_call *call, const char *name, const char *value)
{
    assert(call->headers < REST_HEADERS_MAX);
    call->header[call->headers].name = name;
    call->header[call->headers++].value = value;
}

static json_t *fault(int status, const char *message)
{
    static const struct { int status; const char *name; } names[] = {
        { 400, "badRequest" }, { 401, "unauthorized" }, { 403, "forbidden" }, { 404, "itemNotFound" }, { 405, "badMethod" },
        { 409, "conflictingRequest" }, { 413, "overLimit" }, { 415, "badMediaType" }, { 501, "notImplemented" },
        { 503, "serviceUnavailable" },
    };
    const char *name = "computeFault";

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (names[i].status == status)
            name = names[i].name;
    return json_pack("{s:{s:i, s:s}}", name, "code", status, "message", message);
}

/* NULL: no quota has refused the call. */
static const char *quota_figures(const struct rest_call *call)
{
    bool refused = call->status == 403 || call->status == 409 || call->status == 413;

    return refused && call->headers && strcmp(call->header[0].name, OVER_QUOTA_HEADER) == 0 ? call->header[0].value : NULL;
}

WAITS static void reply(struct rest_call *call)
{
    struct http_request   *rq = call->rq;
    const struct rest_api *api = call->rest->api;
    char                   url[256];
    bool                   own = call->status && api->fault;   /* The service's own form of errors. */
    json_t                *body = own ? NULL : call->status ? fault(call->status, call->message) : call->answer;
    char                  *text = body ? json_dumps(body, JSON_COMPACT | JSON_ENCODE_ANY) : NULL;
    const char            *type = "application/json", *shown = own ? api->fault(call, &type) : text;

    http_reply_begin(rq, body && !text ? 503 : call->status ? call->status : call->code);
    if (call->status == 401) {
        identity_url(call->rest->identity, "keystone", url, sizeof url);
        http_reply_headerf(rq, "WWW-Authenticate", "Keystone uri=\"%s/v3\"", url);
    }
    if (call->status == 503)
        http_reply_header(rq, "Retry-After", SLICE("1"));
    if (call->status == 405 && call->allow)
        http_reply_header(rq, "Allow", slice_str(call->allow));
    if (api->type && call->status != 406) {
        http_reply_headerf(rq, "OpenStack-API-Version", "%s %u.%u", api->type, api->major, call->version);
        http_reply_header(rq, "Vary", SLICE("OpenStack-API-Version"));
        if (api->old_header) {
            http_reply_headerf(rq, api->old_header, "%u.%u", api->major, call->version);
            http_reply_header(rq, "Vary", slice_str(api->old_header));
        }
    }
    if (call->etag && call->status == 0)
        http_reply_headerf(rq, "ETag", "\"%s\"", call->etag);
    for (uint32_t i = 0; i < call->headers && call->status == 0; i++)
        http_reply_header(rq, call->header[i].name, slice_str(call->header[i].value));
    if (quota_figures(call))
        http_reply_header(rq, OVER_QUOTA_HEADER, slice_str(quota_figures(call)));
    http_reply_header(rq, "X-Compute-Request-Id", slice_str(rq->trace));
    if (shown)
        http_reply_body(rq, type, slice_str(shown));
    else
        http_reply_empty(rq);
    free(text);
    if (call->status)
        json_decref(body);
}

/* --- Who asks. --- */

static int authenticate(struct rest_call *call)
{
    struct slice token = http_header(call->rq, "X-Auth-Token");

    if (token.size == 0 || identity_check_request(call->rest->identity, call->rq, token, &call->who))
        return rest_fail(call, 401, "The request you have made requires authentication.");
    call->admin = rest_may(call, "context_is_admin", POLICY_ADMIN);
    call->project = call->who.project_id;
    call->rq->user = slice_str(call->who.user_id);   /* The call lives in the request's arena. */
    call->rq->project = slice_str(call->who.project_id);
    task_charge_project(call->rq->project);
    if (http_check_share(call->rq))
        return rest_fail(call, 503, "The project has too many requests in progress; try again.");
    return 0;
}

/* --- The path. --- */

/* Drops empty segments: clients put slashes together from two sides. One at the end names something else than none. */
static int split(struct rest_call *call, struct http_path *path)
{
    struct slice raw = call->rq->raw_path;
    uint32_t     kept = 0;

    if (http_path_split(call->rq, path))
        return rest_fail(call, 404, "The resource could not be found.");
    for (uint32_t i = 0; i < path->count; i++)
        if (path->value[i].size)
            path->value[kept++] = path->value[i];
    path->count = kept;
    struct slice *last = kept ? &path->value[kept - 1] : NULL;
    if (last && call->rest->api->suffixes && last->size > 5 && memcmp(last->data + last->size - 5, ".json", 5) == 0)
        last->size -= 5;
    if (kept > 1 && raw.data[raw.size - 1] == '/')
        return rest_fail(call, 404, "The resource could not be found.");
    return 0;
}

static void drop_first(struct http_path *path)
{
    path->count--;
    memmove(path->value, path->value + 1, path->count * sizeof path->value[0]);
}

static bool is_project(struct slice segment)
{
    for (size_t i = 0; i < segment.size; i++) {
        uint8_t c = segment.data[i];
        if (!((c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || c == '-'))
            return false;
    }
    return segment.size > 0;
}

/* "/v3" and, if it is there, the project. */
static int enter(struct rest_call *call, struct http_path *path)
{
    if (call->rest->api->path[0])
        drop_first(path);
    if (!call->rest->api->project_in_path || path->count == 0 || !is_project(path->value[0]))
        return 0;
    if (!slice_equal(path->value[0], slice_str(call->project)))
        return rest_fail(call, 400, "Malformed request url");
    drop_first(path);
    return 0;
}

static bool is_action(const struct rest_route *route)
{
    size_t size = strlen(route->path);
    return route->member && size > 7 && strcmp(route->path + size - 7, "/action") == 0;
}

WAITS static int read_body(struct rest_call *call)
{
    struct slice type = http_header(call->rq, "Content-Type"), body;
    struct error err;

    if (call->root)   /* Another service's: rest_ask(). */
        return 0;
    size_t limit = rest_body_limit(call->rest->api, call->rq);
    int    rc = http_body_all(call->rq, limit, &body);
    if (rc)
        return rc == -E_LIMIT ? rest_fail(call, 413, "Request is too large. A body has at most %zu bytes.", limit) : fail_code(call, rc);
    if (body.size > REST_BODY_MAX)
        call->arena->limit = REST_MANY_ARENA_MAX;
    if (call->rest->api->strict && rest_strict_type(call, type, body))
        return call->status;
    bool vendor = slice_starts(type, SLICE("application/vnd.openstack.compute+json")) || slice_starts(type, SLICE("application/vnd.openstack.volume+json"));
    if (body.size && type.size && !vendor && !slice_starts(type, SLICE("application/json")))
        return rest_fail(call, 415, "Unsupported Content-Type");
    bool any = call->route && call->route->body && call->route->body->any;
    if (json_parse(body, limit, &call->root, &err) || (!json_is_object(call->root) && !any))
        return rest_fail(call, 400, "Malformed request body");
    return 0;
}

static bool in_version(const struct rest_call *call, const struct rest_route *route)
{
    return call->version >= route->since && (route->until == 0 || call->version <= route->until);
}

const struct rest_route *rest_route_at(const struct rest_api *api, uint32_t i)
{
    if (i < api->route_count)
        return &api->routes[i];
    i -= api->route_count;
    for (const struct rest_routes *const *more = api->more_routes; more && *more; i -= (*more++)->count)
        if (i < (*more)->count)
            return &(*more)->routes[i];
    return NULL;
}

/* The row of the request. Several have one path: of different versions, or of different actions. */
WAITS static int find_route(struct rest_call *call, const struct http_path *path)
{
    const struct rest_route *route;
    struct slice             method = call->rq->head ? SLICE("GET") : call->rq->method;
    struct http_params       params;
    bool                     action = false;

    for (uint32_t i = 0; (route = rest_route_at(call->rest->api, i)) != NULL; i++) {
        if (!slice_equal(method, slice_str(route->method)) || !http_path_match(route->path, path, &params) || !in_version(call, route))
            continue;
        if (is_action(route)) {
            if (!action && read_body(call))
                return call->status;
            action = true;
            if (json_object_get(call->root, route->member) == NULL)
                continue;
        }
        call->route = route;
        call->rq->action = route->name;
        for (uint32_t k = 0; k < HTTP_PARAMS_MAX; k++)
            call->param[k] = k < params.count ? rest_str(call, arena_str(call->arena, params.value[k])) : "";
        return 0;
    }
    if (action) {
        const char *name = json_object_iter_key(json_object_iter(call->root));
        return rest_fail(call, 400, "There is no such action: %.100s. Verify the request body and Content-Type header and try again.",
                         name ? name : "None");
    }
    if (call->rest->api->strict && rest_strict_methods(call, path))
        return call->status;
    return rest_fail(call, 404, "The resource could not be found.");
}

/* --- The body. --- */

/* {"security_groups": [...]} of POST /security-groups, when the service makes many at once. */
static const json_t *many_items(struct rest_call *call)
{
    const char *path = call->route->path;
    char        name[64];
    size_t      size = 0;

    if (!call->rest->api->many || strcmp(call->route->method, "POST") != 0 || strchr(path, '{'))
        return NULL;
    for (path = strrchr(path, '/') + 1; *path && size + 1 < sizeof name; path++)
        name[size++] = *path == '-' ? '_' : *path;
    name[size] = '\0';
    const json_t *items = json_object_get(call->root, name);
    return json_is_array(items) && json_object_size(call->root) == 1 ? items : NULL;
}

/* One of them; some clients wrap each: {"ports": [{"port": {...}}]}. */
static const json_t *item_at(const struct rest_call *call, size_t i)
{
    const json_t *item = json_array_get(call->items, i), *inner = json_object_get(item, call->route->member);
    return inner && json_object_size(item) == 1 ? inner : item;
}

static int check_items(struct rest_call *call)
{
    if (json_array_size(call->items) == 0 || json_array_size(call->items) > REST_MANY_MAX)
        return rest_fail(call, 400, "One request makes 1 to %d things.", REST_MANY_MAX);
    call->arena->limit = REST_MANY_ARENA_MAX;
    for (size_t i = 0; i < json_array_size(call->items); i++) {
        call->body = item_at(call, i);
        if (rest_authorize(call) || rest_check(call, call->route->body, call->body, call->route->member))
            return call->status;
    }
    return 0;
}

WAITS static int check_body(struct rest_call *call)
{
    const struct rest_route *route = call->route;

    if (route->member == NULL && route->body == NULL)
        return 0;
    if (call->root == NULL && read_body(call))
        return call->status;
    call->items = route->member && route->body ? many_items(call) : NULL;
    if (call->items)
        return check_items(call);
    call->body = route->member ? json_object_get(call->root, route->member) : call->root;
    if (route->member) {
        const char *name, *beside = route->body ? route->body->beside : NULL;
        json_t     *value;
        if (call->body == NULL)
            return rest_fail(call, 400, "'%s' is a required property", route->member);
        json_object_foreach (call->root, name, value)
            if (strcmp(name, route->member) != 0 && !rest_is_word(beside, slice_str(name)))
                return rest_fail(call, 400, "Additional properties are not allowed ('%.100s' was unexpected)", name);
    }
    return route->body ? rest_check(call, route->body, call->body, route->member) : 0;
}

/* --- The pipeline. --- */

/* Calls the handler; of a request that makes many, for each, and the answers become one: {"networks": [...]}. */
WAITS static int call_handler(struct rest_call *call)
{
    if (call->items == NULL)
        return call->route->handler(call);
    json_t *all = json_array();
    int     rc = 0;
    for (call->item = 0; rc == 0 && call->txn->rc == 0 && call->item < json_array_size(call->items); call->item++) {
        call->body = item_at(call, call->item);
        rc = call->route->handler(call);
        if (rc == 0)
            rc = call->status;
        json_array_append(all, json_object_iter_value(json_object_iter(call->answer)));
    }
    const char *name = json_object_iter_key(json_object_iter(call->root));
    int         bad = rest_answer_one(call, name, all);
    return rc ? rc : bad;
}

static void pick_members(const struct rest_call *call, json_t *object)
{
    const char *name;
    json_t     *value;
    void       *next;

    json_object_foreach_safe (object, next, name, value) {
        bool wanted = false;
        for (uint32_t i = 0; i < call->rq->query_count && !wanted; i++)
            wanted = slice_equal(call->rq->query[i].name, SLICE("fields")) && slice_equal(call->rq->query[i].value, slice_str(name));
        if (!wanted)
            json_object_del(object, name);
    }
}

/* {"network": {...}} and {"networks": [{...}], "networks_links": [...]} with only the members that ?fields names. */
static void pick(const struct rest_call *call)
{
    json_t *first = json_object_iter_value(json_object_iter(call->answer));

    if (!call->rest->api->picks || http_query(call->rq, "fields").size == 0 || strcmp(call->route->method, "GET") != 0)
        return;
    if (json_is_object(first))
        pick_members(call, first);
    for (size_t i = 0; i < json_array_size(first); i++)
        pick_members(call, json_array_get(first, i));
}

/* Runs the handler anew, from nothing. */
WAITS static int judge(struct rest_call *call)
{
    json_decref(call->answer);
    call->answer = NULL;
    call->headers = 0;
    call->turn = NULL;
    call->drafts = NULL;
    call->code = call->route->status ? call->route->status : 200;
    txn_begin(call->txn, call->mirror, call->arena);
    int rc = call_handler(call);
    return rc ? rc : call->status;   /* What a helper could not do. */
}

/* Who has to wait for others at a gate judges again when they are through: something has changed. */
WAITS static int take_turn(struct rest_call *call, struct credit **turn)
{
    if (call->turn == NULL || call->has_turn)
        return 0;
    if (credit_try(call->turn, 1)) {
        *turn = call->turn;
        call->has_turn = true;
        return 0;
    }
    struct credit *wanted = call->turn;
    int            rc = credit_take(wanted, 1, env_now(call->rest->env) + REST_TURN_MS * NS_PER_MS);
    if (rc)
        return rc == -ETIMEDOUT ? -E_OVERLOAD : rc;
    *turn = wanted;
    call->has_turn = true;
    return judge(call);
}

/* A large change that has lost twice would go on losing to small ones, which take less time to judge. */
WAITS static int attempt(struct rest_call *call, int try, struct credit **turn)
{
    struct large_reservation reservation = { .size = 0 };
    struct mirror           *mirror = call->mirror;

    if (try >= 2 && call->txn->ops > CONTROL_TXN_OPS_MAX)
        txn_reserve(mirror, &reservation);
    int rc = judge(call);
    if (rc == 0)
        rc = take_turn(call, turn);
    call->txn->reservation = &reservation;
    if (rc == 0 && (call->txn->ops || call->txn->rc))
        rc = txn_commit(call->txn);
    call->txn->reservation = NULL;
    large_txn_release(mirror->control, mirror->prefix, &reservation);
    return rc;
}

/* 0, the status of a failure that was said, or a code of ours. */
WAITS static int handle(struct rest_call *call)
{
    struct credit *turn = NULL;
    int64_t        deadline = env_now(call->rest->env) + REST_TURN_MS * NS_PER_MS;
    int            rc = -E_CONDITION;

    call->txn = arena_new(call->arena, struct txn);
    if (call->txn == NULL)
        return -ENOMEM;
    for (int try = 0; try < TXN_TRIES_MAX && rc == -E_CONDITION; try++) {
        if (try > 1 && env_now(call->rest->env) > deadline)
            break;
        if (try > 0)
            counter_inc(rest_repeated);
        rc = attempt(call, try, &turn);
    }
    if (turn)
        credit_give(turn, 1);
    return rc;
}

WAITS static int run(struct rest_call *call)
{
    int rc = handle(call);
    if (rc == 0)
        pick(call);
    return rc < 0 ? fail_code(call, rc) : rc;
}

int rest_inside(struct rest *rest, const struct rest_inside *inside, rest_handler handler, struct error *err)
{
    static const struct { int status, code; } codes[] = {
        { 400, -EINVAL }, { 403, -E_LIMIT }, { 404, -ENOENT }, { 409, -E_CONFLICT }, { 413, -E_LIMIT },
    };
    const struct rest_route route = { .name = "inside", .method = "", .path = "", .handler = handler };
    struct arena            arena;
    int                     rc = -ENOMEM;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct http_request *rq = arena_new(&arena, struct http_request);
    struct rest_call    *call = arena_new(&arena, struct rest_call);
    if (rq && call) {
        snprintf(rq->trace, sizeof rq->trace, "%s", inside->trace ? inside->trace : "");
        *call = (struct rest_call) { .rest = rest, .ctx = rest->ctx, .rq = rq, .arena = &arena, .route = &route,
                                     .mirror = rest->borrowed ? rest->borrowed : &rest->mirror,
                                     .version = rest->api->newest, .body = inside->body, .inside = inside };
        snprintf(call->who.project_id, sizeof call->who.project_id, "%s", inside->project ? inside->project : "");
        snprintf(call->who.user_id, sizeof call->who.user_id, "%s", inside->user ? inside->user : "");
        call->project = call->who.project_id;
        for (uint32_t i = 0; i < HTTP_PARAMS_MAX; i++)
            call->param[i] = i == 0 && inside->param ? inside->param : "";
        int status = handle(call);
        rc = status > 0 ? -E_UNAVAILABLE : status;
        for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
            rc = status == codes[i].status ? codes[i].code : rc;
        if (rc)
            error_set(err, rc, "%s", status > 0 ? call->message : error_text(rc));
        json_decref(call->answer);
    }
    arena_done(&arena);
    return rc;
}

int rest_ask(struct rest *rest, struct rest_call *caller, const char *method, const char *target, json_t *body, json_t **ret_answer)
{
    return rest_ask_as(rest, caller, method, target, "application/json", body, ret_answer);
}

int rest_ask_as(struct rest *rest, struct rest_call *caller, const char *method, const char *target, const char *type, json_t *body, json_t **ret_answer)
{
    struct http_header   header = { SLICE("Content-Type"), slice_str(type) };
    struct rest_call    *call = arena_new(caller->arena, struct rest_call);
    struct http_request *rq = arena_new(caller->arena, struct http_request);
    struct slice         all = slice_str(target ? target : "");
    const uint8_t       *mark = memchr(all.data, '?', all.size);
    struct http_path     path;

    if (call == NULL || rq == NULL || target == NULL)
        return rest_fail(caller, 503, "%s", error_text(-ENOMEM));
    *rq = (struct http_request) { .env = caller->rq->env, .conn = caller->rq->conn, .method = slice_str(method), .host = caller->rq->host,
                                  .started = caller->rq->started, .target = all, .raw_path = slice_of(all.data, mark ? (size_t)(mark - all.data) : all.size) };
    rq->headers = &header;
    rq->header_count = body ? 1 : 0;
    snprintf(rq->trace, sizeof rq->trace, "%s", caller->rq->trace);
    arena_init(&rq->arena, ARENA_LIMIT_DEFAULT);
    *call = (struct rest_call) { .rest = rest, .ctx = rest->ctx, .rq = rq, .arena = &rq->arena, .who = caller->who,
                                 .mirror = rest->borrowed ? rest->borrowed : &rest->mirror,
                                 .admin = caller->admin, .version = rest->api->newest, .root = json_incref(body),
                                 .has_turn = caller->has_turn && caller->rest == rest };
    call->project = call->who.project_id;
    if (mark)
        http_form_parse(&rq->arena, slice_from(all, rq->raw_path.size + 1), HTTP_QUERY_MAX, &rq->query, &rq->query_count);
    if (split(call, &path) == 0 && find_route(call, &path) == 0) {
        if (rest_authorize(call) == 0 && check_body(call) == 0)
            run(call);
    }
    const char *figures = quota_figures(call) ? arena_str(caller->arena, slice_str(quota_figures(call))) : NULL;
    if (figures) {
        caller->headers = 0;
        rest_header(caller, OVER_QUOTA_HEADER, figures);
    }
    if (call->status)
        rest_fail(caller, call->status, "%s", call->message);
    else if (ret_answer)
        *ret_answer = json_incref(call->answer);
    json_decref(call->answer);
    json_decref(call->root);
    arena_done(&rq->arena);
    return call->status;
}

WAITS static int serve(struct rest_call *call)
{
    const struct rest_api *api = call->rest->api;
    struct http_path       path;

    if (split(call, &path))
        return call->status;
    bool old = path.count && api->old_path && slice_equal(path.value[0], slice_str(api->old_path + 1));
    bool bare = api->path[0] == '\0', known = old || bare || (path.count && slice_equal(path.value[0], slice_str(api->path + 1)));
    if (path.count == 0 || (path.count == 1 && known && !bare)) {
        call->rq->action = "discovery";   /* Whatever version is asked for: clients ask because they do not know. */
        call->code = 200;
        return api->discover(call, path.count == 0);
    }
    if (!known)
        return rest_fail(call, 404, "The resource could not be found.");
    call->version = api->oldest;
    if ((!old && rest_version_read(call)) || authenticate(call) || enter(call, &path) || find_route(call, &path) ||
        (api->strict && rest_strict_accept(call)))
        return call->status;
    /* An operator's rule may ask what the body says. */
    bool has_body = call->route->member || call->route->body;
    if (has_body && policy_has_given(identity_policy(call->rest->identity)) && read_body(call))
        return call->status;
    bool itemized = call->root && call->route->member && call->route->body && many_items(call);   /* check_items() asks for each. */
    if ((!itemized && rest_authorize(call)) || check_body(call))
        return call->status;
    return run(call);
}

bool rest_claims(const struct rest_api *api, const struct http_request *rq)
{
    size_t size = strlen(api->root);

    return slice_starts(rq->raw_path, slice_str(api->root)) && (rq->raw_path.size == size || rq->raw_path.data[size] == '/');
}

void rest_handle(void *ctx, struct http_request *rq)
{
    struct rest      *rest = ctx;
    struct rest_call *call = arena_new(&rq->arena, struct rest_call);

    rq->service = rest->api->name;
    if (call == NULL)
        return;   /* Without a reply it is a 500. */
    call->rest = rest;
    call->ctx = rest->ctx;
    call->rq = rq;
    call->arena = &rq->arena;
    call->mirror = rest->borrowed ? rest->borrowed : &rest->mirror;
    call->project = "";
    struct slice whole = rq->raw_path;
    if (rest->api->root)
        rq->raw_path = whole.size > strlen(rest->api->root) ? slice_from(whole, strlen(rest->api->root)) : SLICE("/");
    serve(call);
    rest_subject_answered(call);
    if (!http_reply_begun(rq))
        reply(call);
    rq->raw_path = whole;
    json_decref(call->answer);
    json_decref(call->root);
}

/* --- Beginning and end. --- */

WAITS static void follow(void *arg)
{
    mirror_follow(arg);
}

int rest_start(struct rest *rest, const struct rest_api *api, struct env *env, struct control *control, struct identity *identity,
               void *ctx, struct error *err)
{
    *rest = (struct rest) { .api = api, .env = env, .identity = identity, .ctx = ctx };
    task_group_init(&rest->tasks, env->sched);
    for (int i = 0; i < REST_TURNS; i++)
        credit_init(&rest->turn[i], 1, HTTP_REQUESTS_MAX);
    int rc = mirror_init(&rest->mirror, env, control, api->records, api->kinds, api->kind_count);
    if (rc == 0)
        rc = mirror_load(&rest->mirror);
    if (rc == 0)
        rc = task_spawn(env->sched, &rest->tasks, api->name, follow, &rest->mirror);
    if (rc) {
        mirror_done(&rest->mirror);
        rest->api = NULL;
        return error_set(err, rc, "%s cannot read its records: %s", api->name, error_text(rc));
    }
    return 0;
}

void rest_borrow(struct rest *rest, const struct rest_api *api, struct rest *owner)
{
    *rest = (struct rest) { .api = api, .env = owner->env, .identity = owner->identity, .borrowed = &owner->mirror, .ctx = owner->ctx };
    for (int i = 0; i < REST_TURNS; i++)
        credit_init(&rest->turn[i], 1, HTTP_REQUESTS_MAX);
}

void rest_stop(struct rest *rest)
{
    if (rest->api == NULL)
        return;
    task_group_close(&rest->tasks);
    mirror_done(&rest->mirror);
    rest->api = NULL;
}
