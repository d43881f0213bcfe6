/* proxy/aws/handle.c - from a POST to the operation that answers: body, service, signature, operation. */
#include <fnmatch.h>
#include <strings.h>

#include "base/counter.h"
#include "base/schedule/flow_usage.h"
#include "base/http/subject.h"
#include "base/log.h"
#include "identity/key_use.h"
#include "identity/names.h"
#include "proxy/aws/call.h"
#include "proxy/aws/account.h"
#include "proxy/aws/auth.h"

COUNTER(aws_requests, "Requests to AWS services other than S3.");
COUNTER(aws_failures, "Requests to AWS services other than S3 that were answered with a 5xx status, but 501.");

static bool is_form(const struct http_request *rq)
{
    static const char type[] = "application/x-www-form-urlencoded";
    struct slice      sent = http_header(rq, "Content-Type");

    return sent.size >= sizeof type - 1 && strncasecmp((const char *)sent.data, type, sizeof type - 1) == 0;
}

/* MinIO's clients send the calls that need no signature as a query, without a body. */
static bool is_login_query(const struct http_request *rq)
{
    return slice_starts(http_query(rq, "Action"), SLICE("AssumeRoleWith"));
}

bool aws_claims(const struct http_request *rq)
{
    return slice_equal(rq->method, SLICE("POST")) && slice_equal(rq->path, SLICE("/")) &&
           (http_header(rq, "X-Amz-Target").data || is_form(rq) || is_login_query(rq));
}

struct slice aws_field(const struct aws_call *c, const char *name)
{
    for (uint32_t i = 0; i < c->field_count; i++)
        if (slice_equal(c->fields[i].name, slice_str(name)))
            return c->fields[i].value;
    return SLICE_NONE;
}

/* --- The service. --- */

static int find_by_target(struct aws_call *c, struct slice target, struct slice *ret_name)
{
    for (int i = 0; c->aws->services[i]; i++) {
        struct slice prefix = slice_str(c->aws->services[i]->target);

        if (prefix.size && slice_starts(target, prefix)) {
            c->service = c->aws->services[i];
            *ret_name = slice_from(target, prefix.size);
            return 0;
        }
    }
    return aws_error(c, 400, "UnknownOperationException", "No service here has the target of this request.");
}

static int find_by_form(struct aws_call *c, struct slice *ret_name)
{
    struct slice form = c->body.size == 0 && is_login_query(c->rq) ? c->rq->raw_query : c->body;
    int          rc = http_form_parse(c->arena, form, AWS_FIELDS_MAX, &c->fields, &c->field_count);
    struct slice version;

    if (rc == -ENOMEM)
        return rc;
    if (rc)
        return aws_error(c, 400, "MalformedQueryString", "The form is malformed or has more than %d fields.",
                         AWS_FIELDS_MAX);
    version = aws_field(c, "Version");
    *ret_name = aws_field(c, "Action");
    if (ret_name->size == 0)
        return aws_error(c, 400, "MissingAction", "The request has no Action.");
    for (int i = 0; c->aws->services[i]; i++)
        if (c->aws->services[i]->version && slice_equal(version, slice_str(c->aws->services[i]->version))) {
            c->service = c->aws->services[i];
            return 0;
        }
    return aws_error(c, 400, "InvalidAction", "No service here has actions of this Version.");
}

/* NULL: unknown. */
static const struct aws_operation *find_operation(const struct aws_service *service, struct slice name)
{
    for (size_t i = 0; i < service->operation_count; i++)
        if (slice_equal(name, slice_str(service->operations[i].name)))
            return &service->operations[i];
    return NULL;
}

/* --- Who asks. --- */

/* As in S3, a project's Keystone token stands for its user's access key; the dashboard has nothing else. A delegated one may not
 * make credentials. */
static const struct identity_context *by_token(struct aws_call *c)
{
    bool                           present;
    const struct identity_context *who = identity_of_request(c->aws->identity, c->rq, &present);

    return who && who->project_id[0] && !who->delegated && !who->limited && strcmp(c->service->name, "iam") == 0 ? who : NULL;
}

static int identify(struct aws_call *c)
{
    struct s3_key_source   source = { .identity = c->aws->identity, .arena = c->arena, .token = s3_session_token(c->rq) };
    struct s3_auth_options options = {
        .keys = s3_keys_of(&source), .region = slice_str(c->aws->region),
        .now_s = env_wall(c->rq->env) / NS_PER_S, .service = slice_str(c->service->name), .body = &c->body,
    };
    struct s3_auth          *auth = arena_new(c->arena, struct s3_auth);
    struct identity_context *who = arena_new(c->arena, struct identity_context);
    int                      rc;

    if (!auth || !who)
        return -ENOMEM;
    rc = s3_authenticate(&options, c->rq, auth, &c->err);
    if (rc)
        return rc > 0 ? aws_signature_error(c, rc) : rc;
    const struct identity_context *proved = auth->who ? auth->who : by_token(c);
    if (!proved)
        return c->op && c->op->anonymous ? 0 : aws_signature_error(c, S3_MISSING_SECURITY_HEADER);
    *who = *proved;   /* The original may go with the next wait. */
    c->who = who;
    key_use_note(c->aws->identity, auth->who ? who->via_id : "", options.now_s);
    c->rq->user = slice_str(who->user_id);
    identity_name_caller(c->rq, who);
    c->rq->project = slice_str(who->project_id);
    task_charge_project(c->rq->project);
    return 0;
}

/* --- The call. --- */

WAITS static int read_body(struct aws_call *c)
{
    int rc = http_body_all(c->rq, AWS_BODY_MAX, &c->body);

    return rc == -E_LIMIT ? aws_error(c, 413, "RequestEntityTooLarge", "The request has more than %d bytes.", AWS_BODY_MAX)
                          : rc;
}

/* Before anything is authorized, so that policies see one spelling of each ARN. */
static int resolve_accounts(struct aws_call *c)
{
    const struct accounts accounts = { .identity = c->aws->identity };

    for (uint32_t i = 0; i < c->field_count; i++) {
        struct http_query *field = &c->fields[i];
        bool is_arn = field->name.size >= 3 && slice_is_nocase(slice_from(field->name, field->name.size - 3), "arn");
        if (!field->value.size || (!is_arn && !slice_is(field->name, "PermissionsBoundary")))
            continue;
        field->value = account_in_arn(&accounts, c->arena, field->value);
        if (!field->value.data)
            return -ENOMEM;
    }
    return 0;
}

/* A field counts only for the operations that read it, so that a stray one cannot mislead the activity log. */
struct logged_field {
    const char *name, *operations;   /* A pattern for fnmatch(). */
};

static const char *first_logged(struct aws_call *c, const struct logged_field *fields)
{
    for (; fields->name; fields++)
        if (aws_field(c, fields->name).size && fnmatch(fields->operations, c->op->name, FNM_EXTMATCH) == 0)
            return arena_str(c->arena, aws_field(c, fields->name));
    return NULL;
}

/* For the activity log. A change to a part of the subject has the name "SUBJECT: PART". */
static void note_subject(struct aws_call *c)
{
    static const struct logged_field subjects[] = {
        { "UserName", "*@(User|AccessKey|LoginProfile)*" }, { "RoleName", "*Role*" }, { "GroupName", "*Group*" },
        { "PolicyName", "CreatePolicy" }, { "PolicyArn", "*Policy*" }, { "Url", "Create*Provider" },
        { "OpenIDConnectProviderArn", "*Provider*" }, { 0 },
    };
    static const struct logged_field parts[] = {
        { "GroupName", "*User*Group" }, { "PolicyName", "@(Put|Delete)?*Policy" }, { "PolicyArn", "@(Attach|Detach)*" },
        { "PermissionsBoundary", "Put*Boundary" }, { "AccessKeyId", "@(Update|Delete)AccessKey" }, { 0 },
    };
    const char *id = first_logged(c, subjects), *part = first_logged(c, parts);

    http_subject_set(c->rq, (struct http_subject) { .id = id, .name = id && part ? arena_printf(c->arena, "%s: %s", id, part) : part });
}

WAITS static int serve(struct aws_call *c)
{
    struct slice target = http_header(c->rq, "X-Amz-Target"), name = SLICE_NONE;
    int          rc = read_body(c);

    if (rc == 0)
        rc = target.data ? find_by_target(c, target, &name) : find_by_form(c, &name);
    if (rc)
        return rc;
    c->rq->service = c->service->name;
    c->op = find_operation(c->service, name);
    rc = identify(c);
    if (rc)
        return rc;
    if (!c->op && c->service->operation_count)
        return aws_error(c, 400, c->service->target ? "UnknownOperationException" : "InvalidAction",
                         "There is no such operation.");
    if (!c->op || !c->op->fn)
        return aws_error(c, 501, c->service->target ? "UnsupportedOperationException" : "NotImplemented",
                         "%.*s is not implemented.", SLICE_ARG(name));
    c->rq->action = c->op->name;
    note_subject(c);
    rc = resolve_accounts(c);
    return rc ? rc : c->op->fn(c);
}

void aws_handle(void *ctx, struct http_request *rq)
{
    struct aws_call c = { .aws = ctx, .rq = rq, .arena = &rq->arena };
    int             rc;

    rq->service = "aws";
    counter_inc(aws_requests);
    rc = serve(&c);
    if (rc == 0)
        return;
    if (rc < 0 && rc != -ECANCELED && error_http(rc) >= 500) {
        counter_inc(aws_failures);
        log_warn("aws.failed", "service=%s action=%s cause=%s why=\"%s\"", rq->service, rq->action ? rq->action : "",
                 error_name(rc), c.err.text);
    }
    if (http_reply_begun(rq))
        http_reply_abort(rq);
    else
        aws_reply_error(&c, rc);
}
