/* /grouppolicy: classifiers, actions, rules and rule sets; and the refusal of what is not supported. */
#include "compute/network/gbp/gbp.h"
#include "compute/network/rule.h"

/* Only an update can change what is compiled: nothing refers to a new record, or to one that may be deleted. */
static int recompile(struct rest_call *call, const void *record, const void *old)
{
    return old ? gbp_compile(call, record, false) : 0;
}

/* --- Classifiers. --- */

static void classifier_defaults(void *record)
{
    ((Rs__GbpClassifier *)record)->direction = "bi";
}

static int classifier_check(struct rest_call *call, void *record, const void *old)
{
    Rs__GbpClassifier *classifier = record;
    const json_t *given = json_object_get(call->body, "protocol");

    if (gbp_check_supported(call))
        return call->status;
    if (json_is_integer(given))
        classifier->protocol =
            rest_str(call, arena_printf(call->arena, "%lld", (long long)json_integer_value(given)));
    else if (given)
        classifier->protocol = json_is_null(given)     ? ""
                               : json_is_string(given) ? rest_text(call, "protocol")
                                                       : "?";
    Rs__NeutronRule rule = RS__NEUTRON_RULE__INIT;
    rule.direction = "ingress";
    rule.ethertype = "IPv4";
    rule.protocol = classifier->protocol;
    if (strlen(rule.protocol) > REST_TEXT_MAX || rule_check(call->arena, &rule))
        return rest_fail_as(call, 400, "GroupPolicyInvalidProtocol",
                            "Protocol %.64s is not supported. Use tcp, udp, icmp or a number up to 255.",
                            rule.protocol);
    classifier->protocol = rule.protocol;
    if (!crud_read_ports(call, "port_range", &classifier->port_range))
        return rest_fail_as(call, 400, "GroupPolicyInvalidPortValue",
                            "Invalid value for port_range: give a number from 1 to 65535, or FIRST:LAST.");
    if (classifier->port_range[0] && !rule_has_ports(rule_protocol(classifier->protocol)))
        return rest_fail_as(call, 400, "GroupPolicyInvalidPortValue",
                            "port_range needs a protocol that has ports.");
    return recompile(call, record, old);
}

static int classifier_remove(struct rest_call *call, const void *record)
{
    const Rs__GbpClassifier *classifier = record;

    return gbp_check_unused(call, GBP_RULE, "policy_classifier_id", classifier->id, "PolicyClassifierInUse");
}

static void classifier_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__GbpClassifier *classifier = record;

    gbp_show_status(object, NULL);
    json_object_set_new(object, "policy_rules",
                        crud_referrers(call, GBP_RULE, "policy_classifier_id", classifier->id));
}

static const struct rest_field classifier_fields[] = {
    CRUD_FIELDS,
    {.name = "protocol", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "port_range", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "direction", REST_TEXT, REST_FILTER},
};
static const struct crud classifiers = {.kind = GBP_CLASSIFIER,
                                        .path = "grouppolicy/policy_classifiers",
                                        .collection = "policy_classifiers",
                                        .member = "policy_classifier",
                                        .noun = "Policy classifier",
                                        REST_TABLE(classifier_fields),
                                        .defaults = classifier_defaults,
                                        .check = classifier_check,
                                        .remove = classifier_remove,
                                        .decorate = classifier_decorate};
CRUD_BODIES(classifiers, 0, GBP_UNSUPPORTED("shared"), {.name = "protocol", REST_ANY, REST_NULL},
            {.name = "port_range", REST_ANY, REST_NULL},
            {.name = "direction", REST_TEXT, 0, .words = "in out bi"});
CRUD_HANDLERS(classifiers)

/* --- Actions. --- */

static void action_defaults(void *record)
{
    ((Rs__GbpAction *)record)->action_type = "allow";
}

static int action_check(struct rest_call *call, void *record, const void *old)
{
    const Rs__GbpAction *action = record;

    if (!old && strcmp(action->action_type, "allow") != 0)
        return rest_fail(call, 501, "The action_type redirect and service chains are not supported.");
    return gbp_check_supported(call);
}

static int action_remove(struct rest_call *call, const void *record)
{
    return gbp_check_unused(call, GBP_RULE, "policy_actions", ((const Rs__GbpAction *)record)->id,
                            "PolicyActionInUse");
}

static void action_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__GbpAction *action = record;

    gbp_show_status(object, NULL);
    json_object_set_new(object, "action_value", json_null());
    json_object_set_new(object, "policy_rules", crud_referrers(call, GBP_RULE, "policy_actions", action->id));
}

static const struct rest_field action_fields[] = {CRUD_FIELDS,
                                                  {.name = "action_type", REST_TEXT, REST_FILTER}};
static const struct crud actions = {.kind = GBP_ACTION,
                                    .path = "grouppolicy/policy_actions",
                                    .collection = "policy_actions",
                                    .member = "policy_action",
                                    .noun = "Policy action",
                                    REST_TABLE(action_fields),
                                    .defaults = action_defaults,
                                    .check = action_check,
                                    .remove = action_remove,
                                    .decorate = action_decorate};
CRUD_BODIES(actions, 1, {.name = "action_type", REST_TEXT, REST_LOWER, .words = "allow redirect"},
            GBP_UNSUPPORTED("shared"), GBP_UNSUPPORTED("action_value"));
CRUD_HANDLERS(actions)

/* --- Rules. --- */

static void rule_defaults(void *record)
{
    ((Rs__GbpRule *)record)->enabled = true;
}

static int policy_rule_check(struct rest_call *call, void *record, const void *old)
{
    Rs__GbpRule *rule = record;

    if (gbp_check_supported(call))
        return call->status;
    if (!rule->policy_classifier_id[0])
        return rest_fail(call, 400, "A policy rule needs a policy_classifier_id.");
    if (!gbp_find(call, GBP_CLASSIFIER, rule->policy_classifier_id, classifiers.noun, rule->project_id))
        return call->status;
    crud_unique(rule->policy_actions, &rule->n_policy_actions);
    for (size_t i = 0; i < rule->n_policy_actions; i++)
        if (!gbp_find(call, GBP_ACTION, rule->policy_actions[i], actions.noun, rule->project_id))
            return call->status;
    return recompile(call, record, old);
}

static int rule_remove(struct rest_call *call, const void *record)
{
    return gbp_check_unused(call, GBP_RULE_SET, "policy_rules", ((const Rs__GbpRule *)record)->id,
                            "PolicyRuleInUse");
}

static void rule_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__GbpRule *rule = record;

    gbp_show_status(object, NULL);
    json_object_set_new(object, "policy_rule_sets",
                        crud_referrers(call, GBP_RULE_SET, "policy_rules", rule->id));
}

static const struct rest_field rule_fields[] = {
    CRUD_FIELDS,
    {.name = "enabled", REST_BOOL, REST_FILTER},
    {.name = "policy_classifier_id", REST_TEXT, REST_FILTER},
    {.name = "policy_actions", REST_TEXTS, REST_FILTER},
};
static const struct crud rules = {.kind = GBP_RULE,
                                  .path = "grouppolicy/policy_rules",
                                  .collection = "policy_rules",
                                  .member = "policy_rule",
                                  .noun = "Policy rule",
                                  REST_TABLE(rule_fields),
                                  .defaults = rule_defaults,
                                  .check = policy_rule_check,
                                  .remove = rule_remove,
                                  .decorate = rule_decorate};
CRUD_BODIES(rules, 0, GBP_UNSUPPORTED("shared"), {.name = "enabled", REST_BOOL, 0},
            {.name = "policy_classifier_id", REST_TEXT, 0},
            {.name = "policy_actions", REST_TEXTS, REST_NULL});
CRUD_HANDLERS(rules)

/* --- Rule sets. --- */

static int set_check(struct rest_call *call, void *record, const void *old)
{
    Rs__GbpRuleSet *set = record;

    if (gbp_check_supported(call))
        return call->status;
    crud_unique(set->policy_rules, &set->n_policy_rules);
    for (size_t i = 0; i < set->n_policy_rules; i++)
        if (!gbp_find(call, GBP_RULE, set->policy_rules[i], rules.noun, set->project_id))
            return call->status;
    return recompile(call, record, old);
}

static int set_remove(struct rest_call *call, const void *record)
{
    const Rs__GbpRuleSet *set = record;

    if (gbp_check_unused(call, GBP_GROUP, GBP_PROVIDED, set->id, "PolicyRuleSetInUse"))
        return call->status;
    return gbp_check_unused(call, GBP_GROUP, GBP_CONSUMED, set->id, "PolicyRuleSetInUse");
}

static void set_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__GbpRuleSet *set = record;

    gbp_show_status(object, NULL);
    json_object_set_new(object, "parent_id", json_null());
    json_object_set_new(object, "child_policy_rule_sets", json_array());
    json_object_set_new(object, "providing_external_policies", json_array());
    json_object_set_new(object, "consuming_external_policies", json_array());
    json_object_set_new(object, "providing_policy_target_groups",
                        crud_referrers(call, GBP_GROUP, GBP_PROVIDED, set->id));
    json_object_set_new(object, "consuming_policy_target_groups",
                        crud_referrers(call, GBP_GROUP, GBP_CONSUMED, set->id));
}

static const struct rest_field set_fields[] = {CRUD_FIELDS,
                                               {.name = "policy_rules", REST_TEXTS, REST_FILTER}};
static const struct crud sets = {.kind = GBP_RULE_SET,
                                 .path = "grouppolicy/policy_rule_sets",
                                 .collection = "policy_rule_sets",
                                 .member = "policy_rule_set",
                                 .noun = "Policy rule set",
                                 REST_TABLE(set_fields),
                                 .check = set_check,
                                 .remove = set_remove,
                                 .decorate = set_decorate};
CRUD_BODIES(sets, 0, GBP_UNSUPPORTED("shared"), GBP_UNSUPPORTED("child_policy_rule_sets"),
            {.name = "policy_rules", REST_TEXTS, REST_NULL | REST_LONG});
CRUD_HANDLERS(sets)

static int refuse(struct rest_call *call)
{
    return rest_fail(call, 501, "Group-based policy does not support %s.",
                     strrchr(call->route->path, '/') + 1);
}

// clang-format off
#define REFUSED(path, member)                                                                                \
    {"get_" member, "GET", path, POLICY_READER, refuse, .status = 200},                                      \
    {"create_" member, "POST", path, POLICY_MEMBER, refuse, .status = 201}
// clang-format on

static const struct rest_route routes[] = {
    CRUD_ROUTES(classifiers, "/grouppolicy/policy_classifiers", "policy_classifier"),
    CRUD_ROUTES(actions, "/grouppolicy/policy_actions", "policy_action"),
    CRUD_ROUTES(rules, "/grouppolicy/policy_rules", "policy_rule"),
    CRUD_ROUTES(sets, "/grouppolicy/policy_rule_sets", "policy_rule_set"),
    REFUSED("/grouppolicy/application_policy_groups", "application_policy_group"),
    REFUSED("/grouppolicy/external_policies", "external_policy"),
    REFUSED("/grouppolicy/external_segments", "external_segment"),
    REFUSED("/grouppolicy/nat_pools", "nat_pool"),
    REFUSED("/grouppolicy/network_service_policies", "network_service_policy"),
    REFUSED("/servicechain/service_profiles", "service_profile"),
    REFUSED("/servicechain/servicechain_instances", "servicechain_instance"),
    REFUSED("/servicechain/servicechain_nodes", "servicechain_node"),
    REFUSED("/servicechain/servicechain_specs", "servicechain_spec"),
};
const struct rest_routes gbp_rule_routes = {routes, REST_COUNT(routes)};
