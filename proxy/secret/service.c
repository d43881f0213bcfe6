/* The key manager's tables, errors and lists, its beginning and end. */
#include <stdlib.h>

#include "base/text.h"
#include "proxy/secret/private.h"

enum { PAGE_DEFAULT = 10, PAGE_MAX = 100 };

const char *barbican_ref(struct rest_call *call, const char *collection, const char *id)
{
    return rest_str(call, arena_printf(call->arena, "%s" BARBICAN_PATH "/v1/%s%s%s", rest_host_url(call),
                                       collection, id[0] ? "/" : "", id));
}

static bool is_visible(const struct rest_call *call, const struct mirror_record *record)
{
    int64_t expiration = record->kind == SECRET ? SECRET_OF(record)->expiration : 0;
    bool removes_project = call->admin && !call->who.user_id[0]; /* No user asks, but the cloud itself. */

    return strcmp(record_text(record->message, "project_id"), call->project) == 0 &&
           (!expiration || removes_project || expiration > rest_now_us(call));
}

const struct mirror_record *barbican_get(const struct barbican *barbican, const struct rest_call *call,
                                         int kind, const char *id)
{
    const struct mirror_record *record = mirror_get(&barbican->rest.mirror, kind, id);

    return record && is_visible(call, record) ? record : NULL;
}

const struct mirror_record *barbican_find(struct rest_call *call, int kind)
{
    const struct mirror_record *record = barbican_get(call->ctx, call, kind, call->param[0]);

    if (!record)
        rest_fail(call, 404, "%s not found.", kind == SECRET ? "Secret" : "Container");
    return record;
}

/* --- Lists. --- */

static const struct rest_field *filter_of(const struct barbican_list *list, struct slice name)
{
    for (uint32_t i = 0; i < list->filter_count; i++)
        if (slice_equal(name, slice_str(list->filters[i].name)))
            return &list->filters[i];
    return NULL;
}

static bool fits(const struct rest_call *call, const struct barbican_list *list,
                 const struct mirror_record *record)
{
    for (const struct http_query *q = call->rq->query; q < call->rq->query + call->rq->query_count; q++) {
        const struct rest_field *filter = filter_of(list, q->name);
        uint64_t number;
        if (!filter || q->value.size == 0)
            continue;
        if (filter->kind == REST_TEXT
                ? !slice_equal(q->value, slice_str(record_text(record->message, filter->at)))
                : !slice_u64(q->value, &number) ||
                      number != *(const uint64_t *)record_field(record->message, filter->at, NULL))
            return false;
    }
    return is_visible(call, record);
}

static json_t *page_url(struct rest_call *call, const struct barbican_list *list, uint64_t limit,
                        uint64_t offset)
{
    const char *url =
        arena_printf(call->arena, "%s?limit=%ju&offset=%ju", barbican_ref(call, list->collection, ""),
                     (uintmax_t)limit, (uintmax_t)offset);

    for (const struct http_query *q = call->rq->query; url && q < call->rq->query + call->rq->query_count;
         q++) {
        struct slice value = http_quote(call->arena, q->value, "");
        if (filter_of(list, q->name))
            url = arena_printf(call->arena, "%s&%.*s=%.*s", url, SLICE_ARG(q->name), SLICE_ARG(value));
    }
    return json_string(rest_str(call, url));
}

int barbican_list(struct rest_call *call, const struct barbican_list *list)
{
    const struct index_query query = {
        .kind = list->kind, .field = "project_id", .value = call->project, .order = INDEX_BY_AGE};
    uint64_t limit = 0, offset = 0, total = 0;

    for (const struct http_query *q = call->rq->query; q < call->rq->query + call->rq->query_count; q++)
        if (!filter_of(list, q->name) && !rest_is_word("limit offset", q->name))
            return rest_fail(call, 400, "The parameter '%.*s' is not supported.", SLICE_ARG(q->name));
    slice_u64(http_query(call->rq, "limit"), &limit);
    slice_u64(http_query(call->rq, "offset"), &offset);
    limit = limit == 0 ? PAGE_DEFAULT : limit < PAGE_MAX ? limit : PAGE_MAX;
    json_t *array = json_array();
    for (const struct mirror_record *r = NULL; (r = index_next(call->mirror, &query, r));)
        if (fits(call, list, r) && total++ >= offset && json_array_size(array) < limit)
            json_array_append_new(array, list->show(call, r));
    json_t *answer = json_pack("{s:o, s:I}", list->collection, array, "total", (json_int_t)total);
    if (offset < total && total - offset > limit)
        json_object_set_new(answer, "next", page_url(call, list, limit, offset + limit));
    if (offset)
        json_object_set_new(answer, "previous",
                            page_url(call, list, limit, offset > limit ? offset - limit : 0));
    return rest_answer(call, answer);
}

/* --- The service. --- */

static int kind_of(const struct rest_call *call)
{
    return strstr(call->route->path, "secrets") ? SECRET : CONTAINER;
}

static int get_acl(struct rest_call *call)
{
    if (!barbican_find(call, kind_of(call)))
        return call->status;
    return rest_answer(call, json_pack("{s:{s:b}}", "read", "project-access", 1));
}

/* Only the default ACL exists. OpenTofu sets it with every change of a secret. */
static int set_acl(struct rest_call *call)
{
    const json_t *read = json_object_get(call->body, "read"),
                 *access = json_object_get(read, "project-access");

    if (!barbican_find(call, kind_of(call)))
        return call->status;
    if (json_array_size(json_object_get(read, "users")) || (access && !json_is_true(access)))
        return rest_fail(
            call, 501,
            "ACLs are not supported. A listener uses the secrets of its creator's project without one.");
    const char *ref = barbican_ref(call, kind_of(call) == SECRET ? "secrets" : "containers", call->param[0]);
    return rest_answer_one(call, "acl_ref", json_sprintf("%s/acl", ref));
}

static int order(struct rest_call *call)
{
    return rest_fail(call, 501, "Orders are not supported.");
}

static int discover(struct rest_call *call, bool top)
{
    json_t *version = json_pack("{s:s, s:s, s:[{s:s, s:s}]}", "id", "v1", "status", "stable", "links", "rel",
                                "self", "href", barbican_ref(call, "", ""));

    return top ? rest_answer_one(call, "versions", json_pack("{s:[o]}", "values", version))
               : rest_answer_one(call, "version", version);
}

static const char *fault(struct rest_call *call, const char **ret_type)
{
    json_t *body = json_pack("{s:i, s:s, s:s}", "code", call->status, "title", http_status_text(call->status),
                             "description", call->message);

    *ret_type = "application/json";
    return rest_dump(call, body);
}

static const struct rest_field read_fields[] = {{.name = "users", REST_TEXTS, 0},
                                                {.name = "project-access", REST_BOOL, 0}};
static const struct rest_object read_acl = {REST_TABLE(read_fields)};
static const struct rest_field acl_fields[] = {{.name = "read", REST_OBJECT, 0, .object = &read_acl}};
static const struct rest_object acl = {REST_TABLE(acl_fields)};

static const struct rest_route routes[] = {
    {"secret_acls:get", "GET", "/secrets/{id}/acl", POLICY_READER, get_acl, .status = 200},
    {"secret_acls:put_patch", "PUT", "/secrets/{id}/acl", POLICY_MEMBER, set_acl, 200, .body = &acl},
    {"secret_acls:put_patch", "PATCH", "/secrets/{id}/acl", POLICY_MEMBER, set_acl, 200, .body = &acl},
    {"container_acls:get", "GET", "/containers/{id}/acl", POLICY_READER, get_acl, .status = 200},
    {"container_acls:put_patch", "PUT", "/containers/{id}/acl", POLICY_MEMBER, set_acl, 200, .body = &acl},
    {"container_acls:put_patch", "PATCH", "/containers/{id}/acl", POLICY_MEMBER, set_acl, 200, .body = &acl},
    {"orders:post", "POST", "/orders", POLICY_MEMBER, order, .status = 202},
};
static const struct rest_routes *const more_routes[] = {&secret_routes, &container_routes, NULL};
static const struct mirror_kind kinds[BARBICAN_KINDS] = {
    REST_OWN_KINDS,
    [SECRET] = {"secret/", &rs__secret__descriptor, "project_id", NULL},
    [CONTAINER] = {"container/", &rs__secret_container__descriptor, "project_id", NULL},
};
const struct rest_api barbican_api = {
    .name = "barbican",
    .records = "barbican/",
    .path = "/v1",
    .major = 1,
    .routes = routes,
    .route_count = REST_COUNT(routes),
    .more_routes = more_routes,
    .kinds = kinds,
    .kind_count = BARBICAN_KINDS,
    .discover = discover,
    .fault = fault,
};

int barbican_start(struct env *env, struct control *control, struct identity *identity, struct kms *kms,
                   struct barbican **ret_barbican, struct error *err)
{
    struct barbican *barbican = calloc(1, sizeof *barbican);

    if (!barbican)
        return error_set(err, -ENOMEM, "no memory");
    barbican->kms = kms;
    int rc = rest_start(&barbican->rest, &barbican_api, env, control, identity, barbican, err);
    if (rc)
        barbican_stop(barbican);
    else
        *ret_barbican = barbican;
    return rc;
}

struct barbican *barbican_stop(struct barbican *barbican)
{
    if (barbican)
        rest_stop(&barbican->rest);
    free(barbican);
    return NULL;
}

bool barbican_claims(const struct http_request *rq)
{
    return slice_equal(rq->raw_path, SLICE(BARBICAN_PATH)) ||
           slice_starts(rq->raw_path, SLICE(BARBICAN_PATH "/"));
}

void barbican_handle(struct barbican *barbican, struct http_request *rq)
{
    struct slice whole = rq->raw_path, path = slice_from(whole, strlen(BARBICAN_PATH));

    if (path.data && path.size &&
        path.data[path.size - 1] == '/') /* Its own client posts to "/v1/secrets/". */
        path.size--;
    rq->raw_path = path.size ? path : SLICE("/");
    rest_handle(&barbican->rest, rq);
    rq->raw_path = whole;
}

struct rest *barbican_rest(struct barbican *barbican)
{
    return &barbican->rest;
}
