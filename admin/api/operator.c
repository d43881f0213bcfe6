/* admin/api/operator.c - the dispatcher of admin calls: see operator.h. */
#include "admin/api/operator.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "base/attention.h"
#include "base/json.h"
#include "base/log.h"
#include "admin/activity/activity.h"
#include "admin/api/node_calls.h"
#include "admin/services.h"
#include "admin/cloud_actions.h"
#include "identity/policy.h"

enum { SOCKET_PATH_MAX = sizeof((struct sockaddr_un *)0)->sun_path };

WAITS static void answer(struct http_request *rq, int status, const json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);

    http_reply_begin(rq, text ? status : 503);
    http_reply_body(rq, "application/json", text ? slice_str(text) : SLICE("{}"));
    free(text);
}

WAITS static void answer_error(struct http_request *rq, int status, int code, const char *text)
{
    json_t *json = json_pack("{s:i, s:s}", "code", code, "error", text);

    if (!json) /* A name in it is no UTF-8, or was cut within a character. */
        json = json_pack("{s:i, s:s}", "code", code, "error", error_text(code));
    answer(rq, status, json);
    json_decref(json);
}

/* The members of the body and, as texts, those of the query. */
WAITS static int read_request(struct http_request *rq, json_t **ret_request, struct error *err)
{
    struct slice body;
    json_t *request = NULL;
    int rc = http_body_all(rq, OPERATOR_REQUEST_MAX, &body);

    if (rc)
        return error_set(err, rc, "the request's body: %s", error_text(rc));
    if (body.size)
        rc = json_parse(body, OPERATOR_REQUEST_MAX, &request, err);
    else if (!(request = json_object()))
        rc = -ENOMEM;
    if (rc == 0 && !json_is_object(request))
        rc = error_set(err, -E_SYNTAX, "the body is not a JSON object");
    for (uint32_t i = 0; rc == 0 && i < rq->query_count; i++) {
        const struct http_query *q = &rq->query[i];
        const char *name = arena_str(&rq->arena, q->name);
        if (!name ||
            json_object_set_new(request, name, json_stringn((const char *)q->value.data, q->value.size)) != 0)
            rc = error_set(err, -E_SYNTAX, "a query parameter is not UTF-8");
    }
    if (rc)
        json_decref(request);
    else
        *ret_request = request;
    return rc;
}

/* Names the request's user if the token is valid. */
static bool allows(struct cloud *cloud, struct http_request *rq, const char *action,
                   struct identity_context *ret_who)
{
    struct policy_target nothing = {0};

    if (identity_check_request(cloud->services->identity, rq, http_header(rq, "X-Auth-Token"), ret_who) != 0)
        return false;
    rq->user = arena_dup(&rq->arena, slice_str(ret_who->user_id));
    return policy_allows(identity_policy(cloud->services->identity), action, cloud_action_default(action),
                         ret_who, &nothing);
}

static void note_forbidden(struct cloud *cloud, const struct admin_call *call, struct http_request *rq,
                           const char *project)
{
    if (!call || !rq->user.size || !slice_is(rq->method, "POST") || strcmp(call->method, "POST") != 0)
        return;
    rq->service = "operator";
    rq->action = call->path[ADMIN_API];
    struct activity_scope scope;
    activity_begin(&scope, cloud, rq);
    activity_note_call(&scope, NULL, project, -EACCES);
    activity_end(&scope);
}

bool admin_api_may_read(void *ctx, struct http_request *rq)
{
    struct identity_context who;

    if (allows(ctx, rq, ACTION_CLUSTER_STATUS, &who))
        return true;
    note_forbidden(ctx, admin_find(admin_calls, ADMIN_API, rq->method, rq->path), rq, "");
    return false;
}

WAITS static int run(const struct operator_door *door, const struct admin_call *call, struct http_request *rq,
                     json_t **ret_answer, struct error *err)
{
    struct cloud *cloud = door->cloud;
    bool api = door->via == ADMIN_API;
    struct identity_context who = {0};
    json_t *request = NULL;

    if (api && !allows(cloud, rq, call->action, &who)) {
        if (!door->of_project || who.project_id[0])
            note_forbidden(cloud, call, rq, door->of_project ? who.project_id : "");
        return error_set(err, -EACCES, "the policy rule %s does not allow this", call->action);
    }
    if (door->of_project && !who.project_id[0])
        return error_set(err, -EACCES, "this call needs a token of a project");
    if (!call->early && !cloud->operable)
        return error_set(err, -E_UNAVAILABLE,
                         "the node is still waiting for other nodes or drives; see its log, and 'ringstack "
                         "cluster status'");
    int rc = read_request(rq, &request, err);
    if (rc == 0 && !door->lenient)
        rc = admin_check(call, door->via, request, err);
    if (rc == 0 && door->of_project && json_object_set_new(request, "project", json_string(who.project_id)))
        rc = -ENOMEM;
    struct activity_scope scope;
    activity_begin(&scope, cloud, rq);
    if (rc == 0 && api && call->where != ADMIN_HERE)
        rc = node_call(cloud, call, request, ret_answer, err);
    else if (rc == 0)
        rc = call->run(cloud, request, ret_answer, err);
    if (api && strcmp(call->method, "POST") == 0)
        log_info("admin.call", "path=%s user=%s code=%s", call->path[ADMIN_API], who.user_id, error_name(rc));
    if (!door->lenient && strcmp(call->method, "POST") == 0)
        activity_note_call(&scope, request, door->of_project ? who.project_id : "", rc);
    activity_end(&scope);
    json_decref(request);
    return rc;
}

void operator_handle(void *ctx, struct http_request *rq)
{
    const struct operator_door *door = ctx;
    const struct admin_call *call = admin_find(door->calls, door->via, rq->method, rq->path);
    struct error err = {0};
    json_t *result = NULL;

    rq->service = "operator";
    if (!call || !slice_equal(rq->method, slice_str(call->method))) {
        answer_error(rq, call ? 405 : 404, -ENOSYS,
                     call ? "this path does not take that method" : "this node does not support that call");
        return;
    }
    rq->action = call->path[door->via];
    int rc = run(door, call, rq, &result, &err);
    if (rc == 0 && !result && !(result = json_object()))
        rc = -ENOMEM;
    if (rc == -E_FORBIDDEN && door->cloud->certificates->credential.node && !door->cloud->plan->control)
        error_set(&err, rc, "this node's roles do not allow that; run the command on a control node");
    if (rc)
        answer_error(rq, error_http(rc), rc, err.text[0] ? err.text : error_text(rc));
    else
        answer(rq, 200, result);
    json_decref(result);
}

void admin_api_handle(void *cloud, struct http_request *rq)
{
    operator_handle(&(struct operator_door){.cloud = cloud, .calls = admin_calls, .via = ADMIN_API}, rq);
}

void project_api_handle(void *cloud, struct http_request *rq)
{
    struct operator_door door = {
        .cloud = cloud, .calls = project_calls, .via = ADMIN_API, .of_project = true};

    operator_handle(&door, rq);
}

static int socket_path(char path[SOCKET_PATH_MAX], const char *data)
{
    return (size_t)snprintf(path, SOCKET_PATH_MAX, "%s/" OPERATOR_SOCKET, data) < SOCKET_PATH_MAX
               ? 0
               : -ENAMETOOLONG;
}

int operator_start(struct cloud *cloud, struct error *err)
{
    struct http_server_options options = {.name = "operator", .access_log = true};
    char path[SOCKET_PATH_MAX], address[SOCKET_PATH_MAX + 8];
    struct operator_door *door = cloud_alloc(cloud, sizeof *door);

    if (!door)
        return error_set(err, -ENOMEM, "no memory");
    *door = (struct operator_door){.cloud = cloud, .calls = admin_calls, .via = ADMIN_SOCKET};
    if (socket_path(path, cloud->plan->data) != 0) {
        attention_raise(ATTENTION_SOCKET_PATH, "", "");
        log_warn("operator.no_socket",
                 "why=\"the name of the data directory is too long for a unix socket\"");
        return 0;
    }
    snprintf(address, sizeof address, "unix:%s", path);
    cloud->services->operator_ = http_server_new(cloud->env, &options, operator_handle, door);
    return cloud->services->operator_ ? http_server_listen(cloud->services->operator_, address, err)
                                      : error_set(err, -ENOMEM, "no memory");
}

void operator_stop(struct cloud *cloud, int64_t deadline)
{
    if (cloud->services->operator_)
        http_server_stop(cloud->services->operator_, deadline);
}
