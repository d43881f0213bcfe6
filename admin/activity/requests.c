/* admin/activity/requests.c - which requests the activity log keeps, and what of them.
 *
 * Bodies, queries, headers and the sentences of errors can hold secrets, so none of them is kept. The values of an entry
 * come from the records that the request has written (changes.c). */
#include <stdio.h>

#include "admin/activity/private.h"
#include "admin/node_ask.h"
#include "base/http/forwarded.h"
#include "base/http/subject.h"

static bool begins_with_one(const char *text, const char *const *beginnings)
{
    while (*beginnings && !slice_starts(slice_str(text), slice_str(*beginnings)))
        beginnings++;
    return *beginnings != NULL;
}

static bool contains_one(const char *text, const char *const *parts)
{
    while (*parts && !strstr(text, *parts))
        parts++;
    return *parts != NULL;
}

static bool is_service(const struct http_request *rq, const char *name)
{
    return strcmp(rq->service, name) == 0;
}

static bool is_login(const struct http_request *rq)
{
    static const char *const logins[] = {"auth.v1", "identity:authenticate", "AssumeRole", "GetSessionToken",
                                         NULL};

    /* A change of one's own password checks the old password, so it can be used for guessing. */
    if (strcmp(rq->action, "identity:change_password") == 0)
        return !rq->user.size;
    return begins_with_one(rq->action, logins);
}

static bool is_change(const struct http_request *rq)
{
    static const char *const reading[] = {"GET", "HEAD", "OPTIONS", NULL};
    static const char *const of_swift[] = {"container.", "account.post", NULL};
    static const char *const of_s3[] = {"Bucket",      "PublicAccessBlock", "ObjectLockConfiguration",
                                        "TagResource", "UntagResource",     NULL};
    static const char *const aws_reads[] = {"Get",      "List",    "Describe", "Simulate",
                                            "Generate", "Encrypt", "Decrypt",  "ReEncrypt",
                                            "Sign",     "Verify",  NULL};
    static const char *const posted_reads[] = {"tokens_validate", "show_image_metadata", "console-output",
                                               "discovery", NULL};

    /* These three take any operation by either method. */
    if (is_service(rq, "iam") || is_service(rq, "sts") || is_service(rq, "kms"))
        return !begins_with_one(rq->action, aws_reads);
    if (slice_is_one_of(rq->method, reading))
        return false;
    if (is_service(rq, "swift"))
        return begins_with_one(rq->action, of_swift);
    if (is_service(rq, "s3"))
        return contains_one(rq->action, of_s3);
    return !contains_one(rq->action, posted_reads);
}

static const char *result_of(const struct http_request *rq, int status)
{
    if (status >= 500 || status == 0)
        return "failed";
    if (status >= 400)
        return "refused";
    return status == 202 && !is_service(rq, "swift") ? "accepted" : "ok";
}

static void set_caller(json_t *entry, const struct http_request *rq, int status)
{
    char address[CONN_ADDRESS_MAX];

    http_client_address(rq, address);
    activity_set(entry, "user_id", rq->user);
    activity_set(entry, "address", slice_str(address));
    activity_set(entry, "request_id", slice_str(rq->trace));
    json_object_set_new(entry, "status", json_integer(status));
}

static void set_subject(json_t *entry, struct http_request *rq, struct http_subject subject)
{
    struct slice project = subject.project ? slice_str(subject.project) : rq->project;
    char line[2 * ACTIVITY_TEXT_BYTES_MAX];

    /* Users, roles and projects belong to no project. */
    if (is_service(rq, "keystone"))
        project = SLICE_NONE;
    activity_set(entry, "project_id", project);
    if (project.size && !slice_equal(project, rq->project))
        json_object_set_new(entry, "outside", json_true());
    activity_set(entry, "subject", slice_str(subject.id));
    activity_set(entry, "name", slice_str(subject.name));
    if (is_service(rq, "s3") && rq->path.size <= 1)
        activity_set(entry, "name", rq->host); /* The host names the bucket. */
    snprintf(line, sizeof line, "%.*s %.*s", SLICE_ARG(rq->method), SLICE_ARG(rq->path));
    activity_set(entry, "request", slice_str(line));
}

/* The token's project pays, since a project can make any number of users. */
static void add(struct activity *a, json_t *entry, const struct http_request *rq)
{
    struct slice payer = rq->project.size ? rq->project : rq->user;

    if (payer.size)
        activity_add_for(a, entry, payer);
    else
        activity_add(a, entry);
}

static json_t *request_entry(struct activity *a, const struct http_request *rq, const char *kind,
                             const char *action, const char *result)
{
    json_t *entry = activity_entry(a, kind, action, result);

    set_caller(entry, rq, http_reply_status(rq));
    activity_set(entry, "service", slice_str(rq->service));
    return entry;
}

/* Swift's bulk requests name the containers that they did delete or create, whatever their status. */
static void note_bulk(struct activity *a, struct activity_scope *scope, const char *action)
{
    struct http_request *rq = scope->rq;
    struct http_subject subject = http_subject_of(rq);

    for (struct slice names = slice_str(subject.name); names.size;) {
        json_t *entry = request_entry(a, rq, "change", action, "ok");

        set_subject(entry, rq, (struct http_subject){.project = subject.project});
        activity_set(entry, "name", slice_cut(&names, '/'));
        if (!names.size)
            activity_take_changes(scope, entry);
        add(a, entry, rq);
    }
}

static void note_login(struct activity *a, struct http_request *rq)
{
    json_t *entry = request_entry(a, rq, "login", rq->action, result_of(rq, http_reply_status(rq)));

    activity_set(entry, "project_id", rq->project);
    activity_set(entry, "user_id", rq->user.size ? rq->user : slice_str(http_subject_of(rq).id));
    add(a, entry, rq);
}

static void note_change(struct activity *a, struct activity_scope *scope)
{
    struct http_request *rq = scope->rq;
    const char *kind = activity_scope_kind(scope);
    int status = http_reply_status(rq);

    /* Anybody can send a change that is refused for want of a login. */
    if (status >= 400 && !rq->user.size && !kind)
        return;
    json_t *entry = request_entry(a, rq, kind ? kind : "change", rq->action, result_of(rq, status));
    set_subject(entry, rq, http_subject_of(rq));
    activity_take_changes(scope, entry);
    add(a, entry, rq);
}

void activity_note_request(struct activity_scope *scope)
{
    struct activity *a = scope->cloud->services->activity;
    struct http_request *rq = scope->rq;

    if (!a || !rq->service || !rq->action)
        return;
    if (is_login(rq))
        note_login(a, rq);
    else if (strcmp(rq->action, "account.bulk_delete") == 0)
        note_bulk(a, scope, "container.delete");
    else if (strcmp(rq->action, "account.extract") == 0)
        note_bulk(a, scope, "container.put");
    else if (is_change(rq))
        note_change(a, scope);
    /* No list of actions decides whether a changed record is logged. */
    if (activity_scope_kind(scope))
        note_change(a, scope);
}

/* --- Admin calls. --- */

/* "device=3 on=true", of the numbers, the flags, and the other members that never hold a secret. */
static void set_members(json_t *entry, const json_t *request)
{
    /* clang-format off */
    static const char *const plain[] = {
        "name", "action", "what", "devices", "host", "path", "paths", "project", "bucket", "policy", "target", "class",
        "roles", "ring", "address", "id", "nodes", "subject", "to", "account", "lost", "every", "at", "projects",
        "grants", "user", "email", NULL};
    /* clang-format on */
    struct text text = {.limit = ACTIVITY_BATCH_BYTES};
    const char *name;
    json_t *value;

    json_object_foreach((json_t *)request, name, value) {
        char shown[128];
        bool is_plain =
            json_is_number(value) || json_is_boolean(value) || slice_is_one_of(slice_str(name), plain);
        size_t size = is_plain ? json_dumpb(value, shown, sizeof shown, JSON_COMPACT | JSON_ENCODE_ANY) : 0;

        if (!size)
            continue;
        text_add(&text, slice_str(text.size ? " " : ""));
        text_add(&text, slice_str(name));
        text_lit(&text, "=");
        text_add(&text, size <= sizeof shown ? slice_of(shown, size) : SLICE("..."));
    }
    activity_set(entry, "detail", text_slice(&text));
    text_done(&text);
}

void activity_note_call(struct activity_scope *scope, const json_t *request, const char *project, int rc)
{
    /* These only read, or are a page of a longer command. */
    static const char *const unkept[] = {
        "/projects/buckets", "/projects/owned",         "/cluster/backup", "/volume-backups/list",
        "/rings/preview",    "/healing/lost",           "/lost",           "/logins/test",
        "/targets/check",    "/projects/removal-state", "/users/keys",     NULL};
    struct cloud *cloud = scope->cloud;
    struct http_request *rq = scope->rq;
    struct activity *a = cloud->services->activity;
    int status = rc ? error_http(rc) : 200;
    char action[64];

    if (!a || (slice_is_one_of(slice_str(rq->action), unkept) && !activity_scope_kind(scope)))
        return;
    /* The command repeats this call while it waits for the nodes. */
    if (rc == 0 && strcmp(rq->action, "/cluster/secrets") == 0 && !activity_scope_kind(scope))
        return;
    /* A call has the same name by the socket and by HTTP where the paths differ only by this prefix. */
    const char *path = rq->action + (slice_starts(slice_str(rq->action), SLICE("/cluster/")) ? 9 : 1);
    snprintf(action, sizeof action, "%s:%s", project[0] ? "project" : "cluster", path);
    json_t *entry = activity_entry(a, "change", action, result_of(rq, status));
    if (rq->user.size) {
        set_caller(entry, rq, status);
    } else {
        activity_set(entry, "user", SLICE("(command line)"));
        json_object_set_new(entry, "address", json_sprintf("node %u", cloud->plan->node_id));
    }
    activity_set(entry, "project_id", slice_str(project));
    set_members(entry, request);
    activity_take_changes(scope, entry);
    activity_add_for(a, entry, project[0] ? slice_str(project) : rq->user);
}

int activity_run_passed_on(struct cloud *cloud, const struct admin_call *call, const json_t *request,
                           json_t **ret_answer, struct error *err)
{
    struct activity *a = cloud->services->activity;
    struct activity_scope scope;
    char action[64];

    activity_begin(&scope, cloud, NULL);
    int rc = call->run(cloud, request, ret_answer, err);
    if (rc == 0 && activity_scope_kind(&scope)) {
        json_t *report = json_object();

        activity_take_changes(&scope, report);
        *ret_answer = *ret_answer ? *ret_answer : json_object();
        json_object_set_new(*ret_answer, NODE_ASK_CHANGES, report);
    } else if (a && activity_scope_kind(&scope)) {
        /* A failure has no answer that could carry the changes. */
        snprintf(action, sizeof action, "cluster:%s", call->path[ADMIN_RPC]);
        json_t *entry = activity_entry(a, "change", action, "failed");
        activity_set(entry, "user", SLICE("(another node)"));
        set_members(entry, request);
        activity_take_changes(&scope, entry);
        activity_add(a, entry);
    }
    activity_end(&scope);
    return rc;
}
