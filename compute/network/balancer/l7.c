/* L7 policies and their rules. */
#include <ctype.h>

#include "base/regex.h"
#include "compute/network/balancer/private.h"

#define KEY_CHARACTERS "!#$%&*+-.^_`|~"

/* --- Policies. --- */

/* Closes the gap at 'from' and opens one at 'to' among a policy's siblings. */
static int shift(struct lb_draft *draft, const Rs__LbPolicy *policy, int64_t from, int64_t to)
{
    LB_EACH(Rs__LbPolicy, other, draft->tree, LB_POLICY, policy->parent_id) {
        int64_t position = other->position - (other->position > from);
        position += position >= to;
        Rs__LbPolicy *moved =
            other != policy && position != other->position ? lb_draft_edit(draft, LB_POLICY, other) : NULL;
        if (moved)
            moved->position = position;
    }
    return draft->call->status;
}

static bool is_url(const char *text)
{
    const char *host = strstr(text, "://");

    return lb_made_of(text, NULL) &&
           (strncmp(text, "http://", 7) == 0 || strncmp(text, "https://", 8) == 0) && host && host[3] &&
           host[3] != '/';
}

/* An action has one target. Those of an earlier action go. */
static int read_action(struct rest_call *call, Rs__LbPolicy *policy)
{
    const struct {
        char *action;
        const char *member;
        char **value;
    } targets[] = {{"REDIRECT_TO_POOL", "redirect_pool_id", &policy->redirect_pool_id},
                   {"REDIRECT_TO_URL", "redirect_url", &policy->redirect_url},
                   {"REDIRECT_PREFIX", "redirect_prefix", &policy->redirect_prefix}};

    for (uint32_t i = 0; i < REST_COUNT(targets) && !rest_has(call, "action"); i++)
        if (rest_text(call, targets[i].member)[0])
            policy->action = targets[i].action;
    for (uint32_t i = 0; i < REST_COUNT(targets); i++) {
        bool needed = lb_is(policy->action, targets[i].action);
        if (needed ? !**targets[i].value : rest_text(call, targets[i].member)[0] != '\0')
            return lb_invalid(call, "The action %s %s %s.", policy->action, needed ? "requires" : "takes no",
                              targets[i].member);
        if (!needed)
            *targets[i].value = "";
    }
    const char *url = policy->redirect_url[0] ? policy->redirect_url : policy->redirect_prefix;
    int64_t code = policy->redirect_http_code ? policy->redirect_http_code : 302;
    if (url[0] && !is_url(url))
        return rest_fail(call, 400, "Not a valid URL: %s", url);
    if (code > 303 && code < 307)
        return lb_invalid(call, "redirect_http_code must be 301, 302, 303, 307 or 308.");
    policy->redirect_http_code = url[0] ? code : 0;
    return 0;
}

static int read_policy(struct lb_draft *draft, void *node, const void *old)
{
    struct rest_call *call = draft->call;
    Rs__LbPolicy *policy = node;
    const Rs__LbListener *listener = lb_draft_find(draft, LB_LISTENER, policy->parent_id);
    int64_t count = lb_count(draft->tree, LB_POLICY, policy->parent_id);

    if (!listener)
        return call->status;
    if (!lb_speaks_http(listener))
        return lb_invalid(call, "A %s listener cannot have L7 policies.", listener->protocol);
    if (rest_has(call, "redirect_pool")) {
        const Rs__LbPool *pool = lb_inline_pool(draft, json_object_get(call->body, "redirect_pool"));
        if (!pool)
            return call->status;
        policy->redirect_pool_id = pool->id;
    }
    if (policy->position == 0 || policy->position > count)
        policy->position = count;
    if (read_action(call, policy) ||
        shift(draft, policy, old ? ((const Rs__LbPolicy *)old)->position : count, policy->position))
        return call->status;
    return lb_draft_add_all(draft, LB_RULE, policy->id, "rules");
}

static int removing_policy(struct lb_draft *draft, const void *node)
{
    const Rs__LbPolicy *policy = node;

    return lb_find(draft->tree, LB_LISTENER, policy->parent_id)
               ? shift(draft, policy, policy->position, INT64_MAX)
               : 0;
}

static void show_policy(const struct lb_tree *tree, const void *node, json_t *object)
{
    const Rs__LbPolicy *policy = node;

    json_object_set_new(object, "rules", lb_ids(tree, LB_RULE, policy->id));
    if (policy->redirect_http_code == 0)
        json_object_set_new(object, "redirect_http_code", json_null());
}

static const struct rest_field policy_fields[] = {
    LB_FIELDS,
    LB_TEXT("name"),
    LB_TEXT("description"),
    LB_TEXT("action"),
    LB_NUMBER("position"),
    LB_OPTIONAL("redirect_pool_id"),
    LB_OPTIONAL("redirect_url"),
    LB_OPTIONAL("redirect_prefix"),
    LB_NUMBER("redirect_http_code"),
    {.name = "listener_id", REST_TEXT, LB_SHOWN, .at = "parent_id"},
};
#define POLICY_CHANGEABLE(flags)                                                                             \
    LB_CHANGEABLE, LB_OPTIONAL("name"), LB_OPTIONAL("description"), LB_OPTIONAL("redirect_pool_id"),         \
        LB_OPTIONAL("redirect_url"), LB_OPTIONAL("redirect_prefix"),                                         \
        {.name = "action",                                                                                   \
         REST_TEXT,                                                                                          \
         flags,                                                                                              \
         .words = "REJECT REDIRECT_TO_POOL REDIRECT_TO_URL REDIRECT_PREFIX"},                                \
        {.name = "position", REST_NUMBER, REST_NULL, 1, INT32_MAX},                                          \
    {                                                                                                        \
        .name = "redirect_http_code", REST_NUMBER, REST_NULL, 301, 308                                       \
    }
static const struct rest_field policy_update[] = {POLICY_CHANGEABLE(0)};
static const struct rest_field policy_create[] = {
    POLICY_CHANGEABLE(REST_REQUIRED),
    NEUTRON_NEW,
    LB_OTHER("redirect_pool"),
    LB_OTHER("rules"),
    {.name = "listener_id", REST_UUID, 0, .at = "-"},
};

const struct resource lb_policies = {
    .member = "l7policy",
    .collection = "l7policies",
    .noun = "L7Policy",
    .most = LB_POLICIES_MAX,
    .parent = LB_LISTENER,
    .fields = policy_fields,
    .field_count = REST_COUNT(policy_fields),
    .create = {REST_TABLE(policy_create)},
    .update = {REST_TABLE(policy_update)},
    .read = read_policy,
    .removing = removing_policy,
    .show = show_policy,
};

/* --- Rules. --- */

static int read_rule(struct lb_draft *draft, void *node, const void *old)
{
    struct rest_call *call = draft->call;
    Rs__LbRule *rule = node;
    bool keyed = lb_is(rule->type, "HEADER") || lb_is(rule->type, "COOKIE");

    if (!old && lb_count(draft->tree, LB_RULE, rule->parent_id) > LB_POLICY_RULES_MAX)
        return rest_fail(call, 409, "An L7 policy has at most %d rules.", LB_POLICY_RULES_MAX);
    if (keyed && !lb_made_of(rule->key, KEY_CHARACTERS))
        return lb_invalid(call, "A %s rule needs a key of letters, digits and %s", rule->type,
                          KEY_CHARACTERS);
    if (!keyed && rest_text(call, "key")[0])
        return lb_invalid(call, "A %s rule takes no key.", rule->type);
    if (!keyed)
        rule->key = "";
    for (const char *c = rule->value; *c; c++)
        if (iscntrl((unsigned char)*c))
            return lb_invalid(call, "The value of a rule has no control characters.");
    if (lb_is(rule->type, "FILE_TYPE") && !rest_is_word("EQUAL_TO REGEX", slice_str(rule->compare_type)))
        return lb_invalid(call, "A FILE_TYPE rule compares by EQUAL_TO or REGEX.");
    if (lb_is(rule->compare_type, "REGEX") && !regex_compile(call->arena, slice_str(rule->value)))
        return rest_fail(call, 400, "Unable to parse regular expression: %s", rule->value);
    return 0;
}

static const struct rest_field rule_fields[] = {
    LB_FIELDS,
    LB_TEXT("type"),
    LB_TEXT("compare_type"),
    LB_OPTIONAL("key"),
    LB_TEXT("value"),
    {.name = "invert", REST_BOOL, LB_SHOWN},
    {.name = "rule_value", REST_TEXT, REST_FILTER | REST_HIDDEN, .at = "value"},
};
#define RULE_CHANGEABLE(flags)                                                                               \
    LB_CHANGEABLE, LB_OPTIONAL("key"), {.name = "invert", REST_BOOL, REST_NULL},                             \
        {.name = "type", REST_TEXT, flags, .words = "PATH HOST_NAME FILE_TYPE HEADER COOKIE"},               \
        {.name = "compare_type",                                                                             \
         REST_TEXT,                                                                                          \
         flags,                                                                                              \
         .words = "EQUAL_TO STARTS_WITH ENDS_WITH CONTAINS REGEX"},                                          \
    {                                                                                                        \
        .name = "value", REST_TEXT, flags, 1, 255                                                            \
    }
static const struct rest_field rule_update[] = {RULE_CHANGEABLE(0)};
static const struct rest_field rule_create[] = {RULE_CHANGEABLE(REST_REQUIRED), NEUTRON_NEW};

const struct resource lb_rules = {
    .member = "rule",
    .collection = "rules",
    .noun = "L7Rule",
    .most = LB_RULES_MAX,
    .parent = LB_POLICY,
    .fields = rule_fields,
    .field_count = REST_COUNT(rule_fields),
    .create = {REST_TABLE(rule_create)},
    .update = {REST_TABLE(rule_update)},
    .read = read_rule,
};
