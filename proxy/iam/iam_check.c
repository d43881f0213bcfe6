/* proxy/iam/iam_check.c - GetPolicyFindings, our own operation: is a document valid, and which of its parts have no effect?
 *
 * IAM stores such parts, as AWS does. But each is most often a mistake, and in a Deny a leak. */
#include <fnmatch.h>
#include <stdlib.h>

#include "base/json.h"
#include "proxy/iam/iam.h"
#include "proxy/object/object.h"

#define WITH_VARIABLES "2012-10-17" /* The version of the language that has them. */

enum { ON_BUCKETS = 1, ON_OBJECTS = 2, ON_ACCOUNT = 4, ON_ALL = ON_BUCKETS | ON_OBJECTS | ON_ACCOUNT };
enum { OPEN_MS = 20000 };

struct check {
    struct aws_call *c;
    struct text xml;
    size_t statement; /* From 1. */
    int64_t deadline;
};

static void report(struct check *check, const char *code, struct slice text)
{
    xml_open(&check->xml, "member");
    xml_leaf(&check->xml, "Code", slice_str(code));
    xml_leaf_number(&check->xml, "Statement", check->statement);
    xml_leaf(&check->xml, "Text", text);
    xml_close(&check->xml, "member");
}

/* A value that may stand alone or in a list. NULL behind the last. */
static const json_t *item_at(const json_t *value, size_t i)
{
    if (json_is_array(value))
        return json_array_get(value, i);
    return i == 0 ? value : NULL;
}

static bool has_wildcard(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '*' || text.data[i] == '?' || text.data[i] == '$')
            return true;
    return false;
}

/* An error counts as "it exists". */
WAITS static bool lacks_bucket(struct check *check, struct slice name)
{
    struct aws_call *c = check->c;
    struct slice account = slice_str(arena_printf(c->arena, "AUTH_%s", c->who->project_id));
    struct container *bucket = NULL;

    if (by_policies(c->who) || !account.data) /* A principal's policies may hide the buckets from it. */
        return false;
    if (name.size == 0 || name.size > CONTAINER_NAME_MAX)
        return true;
    int rc = container_open(c->aws->objects, account, name, false, check->deadline, &bucket, NULL);
    container_unref(bucket);
    return rc == -ENOENT;
}

/* Returns which of S3's actions can apply to the resource. */
WAITS static unsigned check_resource(struct check *check, struct slice arn)
{
    struct slice path = arn, part[5]; /* arn:PARTITION:SERVICE:REGION:ACCOUNT: */

    for (size_t i = 0; i < sizeof part / sizeof part[0]; i++)
        part[i] = slice_cut(&path, ':');
    if (!slice_is(part[2], "s3"))
        return slice_is(arn, "*") || has_wildcard(part[2]) ? ON_ALL : 0;
    if ((part[3].size && !slice_is(part[3], "*")) || (part[4].size && !slice_is(part[4], "*"))) {
        report(check, "RegionInResource", arn);
        return ON_ALL; /* One finding is enough. */
    }
    if (slice_is(path, "*"))
        return ON_ALL;
    bool of_objects = path.size && memchr(path.data, '/', path.size);
    struct slice bucket = slice_cut(&path, '/');
    bool wild = has_wildcard(bucket);
    if (!wild && lacks_bucket(check, bucket))
        report(check, "UnknownBucket", bucket);
    if (of_objects)
        return ON_OBJECTS;
    return wild ? ON_BUCKETS | ON_OBJECTS : ON_BUCKETS;
}

static unsigned reach_of(enum s3_action action)
{
    if (action == S3_DO_LIST_ALL_MY_BUCKETS)
        return ON_ACCOUNT;
    return s3_action_on_object(action) ? ON_OBJECTS : ON_BUCKETS;
}

static bool is_service(const struct aws_call *c, struct slice name)
{
    for (size_t i = 0; c->aws->services[i]; i++)
        if (slice_is_nocase(name, c->aws->services[i]->name))
            return true;
    return has_wildcard(name);
}

static bool looks_at_prefix(const json_t *statement)
{
    const char *name;
    json_t *keys;

    json_object_foreach(json_object_get(statement, "Condition"), name, keys) {
        if (json_object_get(keys, "s3:prefix"))
            return true;
    }
    return false;
}

/* NULL: the action has an effect. */
static const char *fault_of(const struct aws_call *c, const json_t *statement, const char *action,
                            unsigned resources)
{
    struct slice name = slice_str(action), service = slice_cut(&name, ':');
    unsigned reach = 0;

    if (!slice_is_nocase(service, "s3"))
        return is_service(c, service) ? NULL : "UnknownAction";
    for (int i = 0; i < S3_ACTION_COUNT; i++)
        if (fnmatch((const char *)name.data, s3_action_name(i), FNM_CASEFOLD | FNM_NOESCAPE) == 0)
            reach |= reach_of(i);
    if (reach == 0)
        return "UnknownAction";
    if (json_object_get(statement, "NotAction"))
        return NULL;
    if (reach & resources)
        return (reach & resources) == ON_OBJECTS && looks_at_prefix(statement) ? "PrefixOfObject" : NULL;
    if (reach == ON_ACCOUNT)
        return "NeedsAll";
    return reach == ON_OBJECTS ? "NeedsObject" : "NeedsBucket";
}

WAITS static void check_statement(struct check *check, const json_t *statement, bool has_variables)
{
    const json_t *listed = json_object_get(statement, "Action"),
                 *arns = json_object_get(statement, "Resource");
    const json_t *actions = listed ? listed : json_object_get(statement, "NotAction");
    unsigned resources = arns ? 0 : ON_ALL;

    for (size_t i = 0; item_at(arns, i); i++)
        resources |= check_resource(check, json_slice(item_at(arns, i)));
    for (size_t i = 0; item_at(actions, i); i++) {
        const char *action = json_string_value(item_at(actions, i));
        const char *fault = fault_of(check->c, statement, action, resources);

        if (fault)
            report(check, fault, slice_str(action));
    }
    char *text = has_variables ? NULL : json_dumps(statement, JSON_COMPACT);
    if (text && strstr(text, "${"))
        report(check, "NeedsVersion", SLICE(WITH_VARIABLES));
    free(text);
}

int iam_check_policy(struct aws_call *c)
{
    struct check check = {
        .c = c, .xml.limit = AWS_REPLY_MAX, .deadline = env_now(c->rq->env) + OPEN_MS * NS_PER_MS};
    const char *document;
    json_t *policy;
    int rc = iam_may(c, "*", NULL);

    if (rc == 0)
        rc = iam_policy_text(c, "PolicyDocument", POLICY_OF_PRINCIPAL, IAM_MANAGED_CHARS_MAX, &document);
    if (rc == 0)
        rc = json_parse(slice_str(document), S3_POLICY_BYTES_MAX, &policy, &c->err);
    if (rc)
        return rc;
    const json_t *statements = json_object_get(policy, "Statement");
    aws_result_begin(c, &check.xml);
    xml_open(&check.xml, "Findings");
    for (check.statement = 1; item_at(statements, check.statement - 1); check.statement++)
        check_statement(&check, item_at(statements, check.statement - 1),
                        strcmp(json_text_of(policy, "Version"), WITH_VARIABLES) == 0);
    xml_close(&check.xml, "Findings");
    json_decref(policy);
    return aws_result_reply(c, &check.xml);
}
