/* /fwaas/firewall_rules and /fwaas/firewall_policies. */
#include "base/text.h"
#include "compute/network/crud.h"
#include "compute/network/firewall/firewall.h"

/* --- Rules. --- */

static void rule_defaults(void *record)
{
    Rs__FirewallRule *rule = record;

    rule->enabled = true;
    rule->action = "deny";
    rule->ip_version = 4;
}

static int check_address(struct rest_call *call, const char *name, const char *text, int64_t version)
{
    struct prefix prefix;

    if (!text[0])
        return 0;
    if (!prefix_or_ip_parse(text, &prefix))
        return rest_fail_as(call, 400, "InvalidInput",
                            "Invalid input for %s. Reason: '%.64s' is neither an IP address nor a subnet.",
                            name, text);
    if (prefix.first.version != version)
        return rest_fail_as(call, 400, "FirewallIpAddressConflict",
                            "Invalid input - IP addresses do not agree with IP Version.");
    return 0;
}

/* Port 0 clears the field, as in Neutron. The OpenTofu provider relies on that. */
static bool read_ports(struct rest_call *call, const char *name, char **ports)
{
    const char *text = json_string_value(json_object_get(call->body, name));

    if (!text || strcmp(text, "0") != 0)
        return crud_read_ports(call, name, ports);
    *ports = "";
    return true;
}

static int check_protocol_and_ports(struct rest_call *call, Rs__FirewallRule *rule)
{
    if (strcmp(rule->protocol, "any") == 0)
        rule->protocol = "";
    if (rule->protocol[0] && !rest_is_word("tcp udp icmp", slice_str(rule->protocol)))
        return rest_fail_as(call, 400, "FirewallRuleInvalidProtocol",
                            "Firewall rule protocol %.64s is not supported. Use tcp, udp, icmp or null.",
                            rule->protocol);
    if (!read_ports(call, "source_port", &rule->source_port) ||
        !read_ports(call, "destination_port", &rule->destination_port))
        return rest_fail_as(call, 400, "FirewallRuleInvalidPortValue",
                            "Invalid value for port: give a number from 1 to 65535, or a range FIRST:LAST.");
    if (!rule->source_port[0] && !rule->destination_port[0])
        return 0;
    if (!rule->protocol[0])
        return rest_fail_as(call, 400, "FirewallRuleWithPortWithoutProtocolInvalid",
                            "Source/destination port requires a protocol.");
    if (strcmp(rule->protocol, "icmp") == 0)
        return rest_fail_as(call, 400, "FirewallRuleInvalidICMPParameter",
                            "Source, destination port are not allowed when protocol is set to ICMP.");
    return 0;
}

static int fail_rule_in_use(struct rest_call *call, const char *id)
{
    return rest_fail_as(call, 409, "FirewallRuleInUse", "Firewall rule %s is being used.", id);
}

/* A changed rule ends the audit of its policies. */
static int revisit_policies(struct rest_call *call, const Rs__FirewallRule *rule)
{
    MIRROR_EACH_BY(r, call->mirror, FIREWALL_POLICY, "firewall_rules", rule->id) {
        const Rs__FirewallPolicy *policy = FIREWALL_POLICY_OF(r);
        if (!rule->shared && (policy->shared || strcmp(policy->project_id, rule->project_id) != 0))
            return fail_rule_in_use(call, rule->id);
        if (!policy->audited)
            continue;
        Rs__FirewallPolicy *copy = rest_copy(call, r);
        if (!copy)
            return call->status;
        copy->audited = false;
        neutron_save(call, r, &copy->base);
    }
    return 0;
}

static int rule_check(struct rest_call *call, void *record, const void *old)
{
    Rs__FirewallRule *rule = record;

    if (rest_text(call, "source_firewall_group_id")[0] || rest_text(call, "destination_firewall_group_id")[0])
        return rest_fail(call, 501,
                         "source_firewall_group_id and destination_firewall_group_id are not supported.");
    if (rule->ip_version == 5)
        return rest_fail_as(call, 400, "InvalidInput",
                            "Invalid input for ip_version. Reason: 5 is not in [4, 6].");
    if (check_protocol_and_ports(call, rule) ||
        check_address(call, "source_ip_address", rule->source_ip_address, rule->ip_version) ||
        check_address(call, "destination_ip_address", rule->destination_ip_address, rule->ip_version))
        return call->status;
    return old ? revisit_policies(call, rule) : 0;
}

static int rule_remove(struct rest_call *call, const void *record)
{
    const Rs__FirewallRule *rule = record;

    if (mirror_count_by(call->mirror, FIREWALL_POLICY, "firewall_rules", rule->id))
        return fail_rule_in_use(call, rule->id);
    return 0;
}

static void rule_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__FirewallRule *rule = record;

    json_object_set_new(object, "firewall_policy_id",
                        crud_referrers(call, FIREWALL_POLICY, "firewall_rules", rule->id));
    json_object_set_new(object, "source_firewall_group_id", json_null());
    json_object_set_new(object, "destination_firewall_group_id", json_null());
}

static const struct rest_field rule_fields[] = {
    CRUD_FIELDS,
    {.name = "shared", REST_BOOL, REST_FILTER},
    {.name = "enabled", REST_BOOL, REST_FILTER},
    {.name = "action", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "ip_version", REST_NUMBER, REST_FILTER | REST_SORT},
    {.name = "protocol", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT},
    {.name = "source_ip_address", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "destination_ip_address", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "source_port", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "destination_port", REST_TEXT, REST_NULL | REST_FILTER},
};
static const struct crud rules = {.kind = FIREWALL_RULE,
                                  .path = "fwaas/firewall_rules",
                                  .collection = "firewall_rules",
                                  .member = "firewall_rule",
                                  .noun = "Firewall rule",
                                  .gate = FIREWALL_GATE,
                                  REST_TABLE(rule_fields),
                                  .defaults = rule_defaults,
                                  .check = rule_check,
                                  .remove = rule_remove,
                                  .decorate = rule_decorate};
CRUD_BODIES(rules, 0, {.name = "shared", REST_BOOL, REST_ADMIN}, {.name = "enabled", REST_BOOL, 0},
            {.name = "action", REST_TEXT, REST_LOWER, .words = "allow deny reject"},
            {.name = "ip_version", REST_NUMBER, 0, 4, 6},
            {.name = "protocol", REST_TEXT, REST_NULL | REST_LOWER},
            {.name = "source_ip_address", REST_TEXT, REST_NULL},
            {.name = "destination_ip_address", REST_TEXT, REST_NULL},
            {.name = "source_port", REST_ANY, REST_NULL}, {.name = "destination_port", REST_ANY, REST_NULL},
            {.name = "source_firewall_group_id", REST_TEXT, REST_NULL},
            {.name = "destination_firewall_group_id", REST_TEXT, REST_NULL});
CRUD_HANDLERS(rules)

/* --- Policies. --- */

static int check_member(struct rest_call *call, const Rs__FirewallPolicy *policy, const char *rule_id)
{
    const struct mirror_record *record = rest_find(call, FIREWALL_RULE, rule_id, "Firewall rule");

    if (!record)
        return call->status;
    if (FIREWALL_RULE_OF(record)->shared)
        return 0;
    if (policy->shared)
        return rest_fail_as(call, 409, "FirewallRuleSharingConflict",
                            "Firewall policy %s is shared but firewall rule %s is not.", policy->id, rule_id);
    if (strcmp(FIREWALL_RULE_OF(record)->project_id, policy->project_id) != 0)
        return rest_fail_as(call, 409, "FirewallRuleConflict",
                            "Firewall rule %s is not shared and belongs to another project.", rule_id);
    return 0;
}

/* `others`: only groups that depend on its being shared count. */
static int check_unused(struct rest_call *call, const Rs__FirewallPolicy *policy, bool others)
{
    static const char *const fields[] = {"ingress_firewall_policy_id", "egress_firewall_policy_id"};

    for (size_t i = 0; i < REST_COUNT(fields); i++)
        MIRROR_EACH_BY(r, call->mirror, FIREWALL_GROUP, fields[i], policy->id)
            if (!others || strcmp(FIREWALL_GROUP_OF(r)->project_id, policy->project_id) != 0)
                return rest_fail_as(call, 409, "FirewallPolicyInUse", "Firewall policy %s is being used.",
                                    policy->id);
    return 0;
}

static int policy_check(struct rest_call *call, void *record, const void *old)
{
    Rs__FirewallPolicy *policy = record;

    policy->audited = rest_bool(call, "audited", false);
    crud_unique(policy->firewall_rules, &policy->n_firewall_rules);
    for (size_t i = 0; i < policy->n_firewall_rules; i++)
        if (check_member(call, policy, policy->firewall_rules[i]))
            return call->status;
    return old && !policy->shared ? check_unused(call, policy, true) : 0;
}

static int policy_remove(struct rest_call *call, const void *record)
{
    return check_unused(call, record, false);
}

static const struct rest_field policy_fields[] = {
    CRUD_FIELDS,
    {.name = "shared", REST_BOOL, REST_FILTER},
    {.name = "audited", REST_BOOL, REST_FILTER},
    {.name = "firewall_rules", REST_TEXTS, REST_FILTER},
};
static const struct crud policies = {.kind = FIREWALL_POLICY,
                                     .path = "fwaas/firewall_policies",
                                     .collection = "firewall_policies",
                                     .member = "firewall_policy",
                                     .noun = "Firewall policy",
                                     .gate = FIREWALL_GATE,
                                     REST_TABLE(policy_fields),
                                     .check = policy_check,
                                     .remove = policy_remove};
CRUD_BODIES(policies, 0, {.name = "shared", REST_BOOL, REST_ADMIN}, {.name = "audited", REST_BOOL, 0},
            {.name = "firewall_rules", REST_TEXTS, REST_NULL | REST_LONG});
CRUD_HANDLERS(policies)

/* --- One rule at a time. --- */

static Rs__FirewallPolicy *begin_change(struct rest_call *call, const struct mirror_record **ret_old)
{
    Rs__FirewallPolicy *policy =
        neutron_change(call, FIREWALL_POLICY, call->param[0], policies.noun, ret_old);

    if (!policy)
        return NULL;
    if (!rest_has(call, "firewall_rule_id")) {
        rest_fail_as(call, 400, "FirewallRuleInfoMissing",
                     "Missing rule info argument for insert/remove rule operation.");
        return NULL;
    }
    rest_gate(call, FIREWALL_GATE);
    policy->audited = false;
    return policy;
}

static int finish_change(struct rest_call *call, const struct mirror_record *old, Rs__FirewallPolicy *policy)
{
    neutron_save(call, old, &policy->base);
    return rest_answer(call, crud_show(call, &policies, policy));
}

static int find_member(struct rest_call *call, const Rs__FirewallPolicy *policy, const char *id,
                       size_t *ret_at)
{
    if (!rest_find(call, FIREWALL_RULE, id, rules.noun))
        return call->status;
    *ret_at = texts_find(policy->firewall_rules, policy->n_firewall_rules, id);
    if (*ret_at == policy->n_firewall_rules)
        return rest_fail_as(call, 400, "FirewallRuleNotAssociatedWithPolicy",
                            "Firewall rule %s is not associated with firewall policy %s.", id, policy->id);
    return 0;
}

/* insert_before wins over insert_after; with neither the rule comes first. */
static int insert_rule(struct rest_call *call)
{
    const struct mirror_record *old;
    Rs__FirewallPolicy *policy = begin_change(call, &old);
    char *id = rest_text(call, "firewall_rule_id");
    const char *before = rest_text(call, "insert_before"), *after = rest_text(call, "insert_after");
    size_t at = 0;

    if (!policy || check_member(call, policy, id))
        return call->status;
    size_t count = policy->n_firewall_rules;
    if (texts_find(policy->firewall_rules, count, id) < count)
        return rest_fail_as(call, 409, "FirewallRuleAlreadyAssociated",
                            "Firewall rule %s is already associated with firewall policy %s.", id,
                            policy->id);
    if (count >= FIREWALL_POLICY_RULES_MAX)
        return rest_fail_as(call, 409, "OverQuota", "A firewall policy has at most %d rules.",
                            FIREWALL_POLICY_RULES_MAX);
    if ((before[0] || after[0]) && find_member(call, policy, before[0] ? before : after, &at))
        return call->status;
    at += !before[0] && after[0];

    char **ids = arena_array(call->arena, char *, count + 1);
    if (!ids)
        return -ENOMEM;
    for (size_t i = 0; i < count; i++)
        ids[i + (i >= at)] = policy->firewall_rules[i];
    ids[at] = id;
    policy->firewall_rules = ids;
    policy->n_firewall_rules++;
    return finish_change(call, old, policy);
}

static int remove_rule(struct rest_call *call)
{
    const struct mirror_record *old;
    Rs__FirewallPolicy *policy = begin_change(call, &old);
    size_t at = 0;

    if (!policy || find_member(call, policy, rest_text(call, "firewall_rule_id"), &at))
        return call->status;
    policy->n_firewall_rules--;
    for (size_t i = at; i < policy->n_firewall_rules; i++)
        policy->firewall_rules[i] = policy->firewall_rules[i + 1];
    return finish_change(call, old, policy);
}

/* Clients send all three to remove_rule as well. */
static const struct rest_field position_fields[] = {
    {.name = "firewall_rule_id", REST_TEXT, REST_NULL},
    {.name = "insert_before", REST_TEXT, REST_NULL},
    {.name = "insert_after", REST_TEXT, REST_NULL},
};
static const struct rest_object position_body = {REST_TABLE(position_fields)};

static const struct rest_route routes[] = {
    CRUD_ROUTES(rules, "/fwaas/firewall_rules", "firewall_rule"),
    CRUD_ROUTES(policies, "/fwaas/firewall_policies", "firewall_policy"),
    {"insert_rule", "PUT", "/fwaas/firewall_policies/{id}/insert_rule", POLICY_MEMBER, insert_rule, 200, NULL,
     &position_body, 0, 0},
    {"remove_rule", "PUT", "/fwaas/firewall_policies/{id}/remove_rule", POLICY_MEMBER, remove_rule, 200, NULL,
     &position_body, 0, 0},
};
const struct rest_routes firewall_policy_routes = {routes, REST_COUNT(routes)};
