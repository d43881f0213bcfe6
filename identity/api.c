/* identity/api.c - what the handlers of the management API share. */
#include <stdio.h>
#include <stdlib.h>

#include "base/schedule/flow_usage.h"
#include "base/http/admission.h"
#include "base/http/forwarded.h"
#include "base/text.h"
#include "identity/api_target.h"
#include "identity/key_use.h"
#include "identity/policy.h"
#include "identity/private.h"

bool api_authenticated(struct identity *identity, struct http_request *rq, struct identity_context *ret_who)
{
    struct slice token = http_header(rq, "X-Auth-Token");

    if (token.size == 0 || identity_check_request(identity, rq, token, ret_who)) {
        reply_error(identity, rq, 401, "The request you have made requires authentication.");
        return false;
    }
    rq->user = arena_dup(&rq->arena, slice_str(ret_who->user_id));
    rq->project = arena_dup(&rq->arena, slice_str(ret_who->project_id));
    task_charge_project(rq->project);
    if (http_check_share(rq)) {
        reply_error(identity, rq, 503, "The project has too many requests in progress; try again.");
        return false;
    }
    return true;
}

/* Who acts by a trust or application credential would get all of its giver's roles by another credential of his. */
static bool is_secret(const char *action)
{
    if (strstr(action, "application_credential"))
        return !strstr(action, ":get_") && !strstr(action, ":list_");
    return strstr(action, "credential") || strcmp(action, "identity:create_trust") == 0 || strcmp(action, "identity:delete_trust") == 0 ||
           strcmp(action, "identity:delete_access_rule") == 0 || strcmp(action, "identity:authorize_request_token") == 0;
}

bool api_is_admin(struct identity *identity, const struct identity_context *who)
{
    return policy_allows(identity->policy, "admin_required", POLICY_ADMIN, who, NULL);
}

bool api_permitted(struct identity *identity, struct http_request *rq, const struct identity_context *who,
                   const char *owner)
{
    return api_may_create(identity, rq, who, owner, NULL);
}

bool api_may_create(struct identity *identity, struct http_request *rq, const struct identity_context *who, const char *owner,
                    const ProtobufCMessage *record)
{
    const struct api_target    named = { identity, rq, who, record };
    const struct policy_target target = { .user_id = owner, .attribute = api_target_attribute, .ctx = &named };

    if (who->delegated && is_secret(rq->action)) {
        reply_error(identity, rq, 403, "What was delegated to you does not include %s.", rq->action);
        return false;
    }
    if (policy_allows(identity->policy, rq->action, POLICY_NOBODY, who, &target))
        return true;
    reply_error(identity, rq, 403, "You are not authorized to perform the requested action: %s.", rq->action);
    return false;
}

bool api_allowed(struct identity *identity, struct http_request *rq, const char *owner,
                 struct identity_context *ret_who)
{
    return api_authenticated(identity, rq, ret_who) && api_permitted(identity, rq, ret_who, owner);
}

struct slice api_client_address(struct http_request *rq)
{
    char text[CONN_ADDRESS_MAX];

    http_client_address(rq, text);
    return rq->conn ? arena_dup(&rq->arena, slice_str(text)) : SLICE_NONE;
}

const char *api_param(struct http_request *rq, const struct http_params *params, uint32_t index)
{
    struct slice value = index < params->count ? params->value[index] : SLICE_NONE;

    if (value.size == 0 || value.size >= IDENTITY_ID_MAX || memchr(value.data, '/', value.size) ||
        memchr(value.data, '\0', value.size) || !http_valid_utf8(value))
        return "";
    char *text = arena_str(&rq->arena, value);
    return text ? text : "";
}

const json_t *api_body(struct identity *identity, struct http_request *rq, const char *name, json_t **ret_root)
{
    return api_body_up_to(identity, rq, name, BODY_MAX, ret_root);
}

const json_t *api_body_up_to(struct identity *identity, struct http_request *rq, const char *name, size_t limit, json_t **ret_root)
{
    struct slice body;
    struct error err;
    json_t      *root;

    int rc = http_body_all(rq, limit, &body);
    if (rc == -E_LIMIT) {
        reply_error(identity, rq, 413, "Request is too large. A body has at most %zu bytes.", limit);
        return NULL;
    }
    if (rc == 0) {
        rc = json_parse(body, limit, &root, &err);
        if (rc) {
            reply_error(identity, rq, 400, "%s.", err.text);
            return NULL;
        }
    } else {
        reply_code(identity, rq, rc, "body");
        return NULL;
    }
    const json_t *object = name ? json_object_get(root, name) : root;
    if (!json_is_object(object)) {
        json_decref(root);
        if (name)
            reply_error(identity, rq, 400, "'%s' is a required property", name);
        else
            reply_error(identity, rq, 400, "the body is no JSON object");
        return NULL;
    }
    *ret_root = root;
    return object;
}

bool api_matches(const struct http_request *rq, const char *name, const char *value)
{
    struct slice wanted = http_query(rq, name);
    return wanted.data == NULL || slice_equal(wanted, slice_str(value));
}

bool api_matches_bool(const struct http_request *rq, const char *name, bool value)
{
    struct slice wanted = http_query(rq, name);

    if (wanted.data == NULL)
        return true;
    bool no = slice_equal(wanted, SLICE("0")) || slice_equal(wanted, SLICE("false")) ||
              slice_equal(wanted, SLICE("False"));
    return value == !no;
}

void api_self(struct identity *identity, json_t *object, const char *collection, const char *id)
{
    char base[URL_MAX], url[URL_MAX + 160];

    identity_url(identity, "keystone", base, sizeof base);
    snprintf(url, sizeof url, "%s/v3/%s/%s", base, collection, id);
    json_object_set_new(object, "links", json_pack("{s:s}", "self", url));
}

bool api_time_to_come(struct identity *identity, const json_t *body, const char *name, int64_t *ret_us)
{
    bool         bad = false;
    struct slice text = json_text(body, name, &bad);
    uint64_t     us = 0;

    if (bad || (text.data && (!time_parse(text, &us) || (int64_t)us <= env_wall(identity->env) / NS_PER_US)))
        return false;
    *ret_us = (int64_t)us;
    return true;
}

bool api_flag(const struct http_request *rq, const char *name)
{
    return http_query(rq, name).data && api_matches_bool(rq, name, true);
}

WAITS static int try_edit(struct identity *identity, struct arena *arena, enum model_kind kind, const char *id, api_edit_fn edit, void *arg)
{
    const struct mirror_record *now = id[0] ? mirror_get(&identity->model, kind, id) : NULL;
    struct txn                  w;

    if (now == NULL)
        return -ENOENT;
    ProtobufCMessage *record = record_copy(arena, now->message);
    if (record == NULL)
        return -ENOMEM;
    txn_begin(&w, &identity->model, arena);
    int rc = edit(arg, &w, record);
    if (rc)
        return rc;
    txn_replace(&w, now, record);
    return txn_commit(&w);
}

int api_edit(struct identity *identity, struct arena *arena, enum model_kind kind, const char *id, api_edit_fn edit, void *arg)
{
    return txn_retry(try_edit(identity, arena, kind, id, edit, arg));
}

bool api_limit(struct slice text, uint32_t *ret_limit)
{
    uint64_t limit = 0;

    if (text.size > 10 || (text.size && !slice_u64(text, &limit)) || limit > UINT32_MAX)
        return false;
    *ret_limit = (uint32_t)limit;
    return true;
}

/* The URL of the page after the entry 'last': this request's query, with another marker. */
static const char *next_page(struct http_request *rq, const char *self, const char *last)
{
    const char *url = arena_printf(&rq->arena, "%s?", self);

    for (uint32_t i = 0; url && i < rq->query_count; i++) {
        const struct http_query *q = &rq->query[i];
        if (slice_equal(q->name, SLICE("marker")))
            continue;
        struct slice name = http_quote(&rq->arena, q->name, ""), value = http_quote(&rq->arena, q->value, "");
        url = arena_printf(&rq->arena, "%s%.*s=%.*s&", url, SLICE_ARG(name), SLICE_ARG(value));
    }
    return url ? arena_printf(&rq->arena, "%smarker=%s", url, last) : NULL;
}

void api_reply_list(struct identity *identity, struct http_request *rq, const char *names, json_t *array,
                    uint32_t limit)
{
    char         base[URL_MAX];
    size_t       count = json_array_size(array);
    struct slice path = http_quote(&rq->arena, rq->path, "/");
    const char  *next = NULL;
    int          rc = api_flag(rq, "last_use") ? key_uses_show(identity, names, array) : 0;

    if (rc) {
        json_decref(array);
        if (rc == -E_SYNTAX)
            reply_error(identity, rq, 400, "'last_use' is for lists of users, application credentials and OS-EC2 credentials.");
        else
            reply_code(identity, rq, rc, "last use");
        return;
    }
    catalog_url(identity, rq, "keystone", base, sizeof base);
    const char *url = arena_printf(&rq->arena, "%s%.*s", base, SLICE_ARG(path));
    if (url == NULL)
        url = base;
    bool full = limit == 0 && api_list_full(array);
    if (limit && count == limit)
        next = next_page(rq, url, json_string_value(json_object_get(json_array_get(array, count - 1), "id")));
    json_t *list = json_pack("{s:{s:s?, s:s, s:n}, s:o}", "links", "next", next, "self", url, "previous", names, array);
    if (full)
        json_object_set_new(list, "truncated", json_true());
    reply_json(rq, 200, list);
}

void api_reply_one(struct identity *identity, struct http_request *rq, int status, const char *name, json_t *object)
{
    (void)identity;
    reply_json(rq, status, json_pack("{s:o}", name, object));
}

bool api_valid_name(struct slice name)
{
    if (name.size == 0 || name.size > IDENTITY_NAME_MAX || !http_valid_utf8(name))
        return false;
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < 0x20 || name.data[i] == 0x7f)
            return false;
    }
    return true;
}

/* Takes a name; the transaction fails with -E_CONDITION when it is taken. */
void api_put_name(struct txn *txn, const char *id, const char *kind, const char *domain, const char *name)
{
    Rs__IdentityName record = RS__IDENTITY_NAME__INIT;

    record.id = (char *)(uintptr_t)id;
    txn_require(txn, CONTROL_IF_MISSING, 0, "name/%s/%s/%s", kind, domain, name);
    txn_put(txn, &record.base, "name/%s/%s/%s", kind, domain, name);
}
