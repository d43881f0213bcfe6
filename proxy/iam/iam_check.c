/* proxy/iam/iam_check.c - GetPolicyFindings, our own operation: is a document valid, and which of its actions have no effect?
 *
 * IAM stores such actions, as AWS does. But a misspelt action is most often a mistake, and in a Deny a leak. */
#include <fnmatch.h>

#include "base/json.h"
#include "proxy/iam/iam.h"

enum { ON_BUCKETS = 1, ON_OBJECTS = 2, ON_BOTH = ON_BUCKETS | ON_OBJECTS };

/* A value that may stand alone or in a list. NULL behind the last. */
static const json_t *item_at(const json_t *value, size_t i)
{
    if (json_is_array(value))
        return json_array_get(value, i);
    return i == 0 ? value : NULL;
}

static unsigned reach_of_resources(const json_t *resources)
{
    unsigned reach = resources ? 0 : ON_BOTH;

    for (size_t i = 0; item_at(resources, i); i++) {
        const char *arn = json_string_value(item_at(resources, i));

        if (strchr(arn, '/'))
            reach |= ON_OBJECTS;
        else
            reach |= strpbrk(arn, "*?$") ? ON_BOTH : ON_BUCKETS;
    }
    return reach;
}

/* 0: S3 has no action that fits. */
static unsigned reach_of_action(const char *pattern)
{
    unsigned reach = 0;

    for (int action = 0; action < S3_ACTION_COUNT; action++)
        if (fnmatch(pattern, s3_action_name(action), FNM_CASEFOLD | FNM_NOESCAPE) == 0)
            reach |= s3_action_on_object(action) ? ON_OBJECTS : ON_BUCKETS;
    return reach;
}

static bool is_service(const struct aws_call *c, struct slice name)
{
    for (size_t i = 0; c->aws->services[i]; i++)
        if (slice_is_nocase(name, c->aws->services[i]->name))
            return true;
    return memchr(name.data, '*', name.size) || memchr(name.data, '?', name.size);
}

/* NULL: the action has an effect. */
static const char *fault_of(const struct aws_call *c, const char *action, unsigned resources)
{
    struct slice name = slice_str(action), service = slice_cut(&name, ':');

    if (!slice_is_nocase(service, "s3"))
        return is_service(c, service) ? NULL : "UnknownAction";
    unsigned reach = reach_of_action((const char *)name.data);
    if (reach == 0)
        return "UnknownAction";
    if (reach & resources)
        return NULL;
    return reach == ON_OBJECTS ? "NeedsObject" : "NeedsBucket";
}

static void write_findings(const struct aws_call *c, struct text *xml, const json_t *statement, size_t number)
{
    const json_t *listed = json_object_get(statement, "Action");
    const json_t *actions = listed ? listed : json_object_get(statement, "NotAction");
    unsigned resources = listed ? reach_of_resources(json_object_get(statement, "Resource")) : ON_BOTH;

    for (size_t i = 0; item_at(actions, i); i++) {
        const char *action = json_string_value(item_at(actions, i)), *fault = fault_of(c, action, resources);

        if (!fault)
            continue;
        xml_open(xml, "member");
        xml_leaf(xml, "Code", slice_str(fault));
        xml_leaf_number(xml, "Statement", number);
        xml_leaf(xml, "Action", slice_str(action));
        xml_close(xml, "member");
    }
}

int iam_check_policy(struct aws_call *c)
{
    struct text xml = {.limit = AWS_REPLY_MAX};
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
    aws_result_begin(c, &xml);
    xml_open(&xml, "Findings");
    for (size_t i = 0; item_at(statements, i); i++)
        write_findings(c, &xml, item_at(statements, i), i + 1);
    xml_close(&xml, "Findings");
    json_decref(policy);
    return aws_result_reply(c, &xml);
}
