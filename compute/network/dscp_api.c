/* /qos/policies/ID/dscp_marking_rules. A policy has at most one, in a field of its record that is apart from the
 * bandwidth limits, so that an agent that knows only those never takes it for one. */
#include "base/record.h"
#include "compute/network/host.h"

#define MEMBER "dscp_marking_rule"
#define RULES "/qos/policies/{id}/" MEMBER "s"
#define ALIAS "/qos/alias_" MEMBER "s/{rule}"

static const int marks[] = {0,  8,  10, 12, 14, 16, 18, 20, 22, 24, 26,
                            28, 30, 32, 34, 36, 38, 40, 44, 46, 48, 56};

static const struct rest_field fields[] = {
    {.name = "id", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "dscp_mark", REST_NUMBER, REST_FILTER | REST_SORT},
};

json_t *neutron_dscp_show(struct rest_call *call, const ProtobufCMessage *rule)
{
    return rest_show(call, fields, REST_COUNT(fields), rule, false);
}

json_t *neutron_dscp_marks(void)
{
    json_t *array = json_array();

    for (size_t i = 0; i < REST_COUNT(marks); i++)
        json_array_append_new(array, json_integer(marks[i]));
    return array;
}

static bool is_alias(const struct rest_call *call)
{
    return strcmp(call->route->path, ALIAS) == 0;
}

static int answer(struct rest_call *call, const Rs__NeutronDscpRule *rule)
{
    return rest_answer_one(call, is_alias(call) ? "alias_" MEMBER : MEMBER,
                           neutron_dscp_show(call, &rule->base));
}

/* The policy that has the path's rule. NULL: the call failed. */
static const Rs__NeutronQosPolicy *find_policy(struct rest_call *call)
{
    const char *id = call->param[is_alias(call) ? 0 : 1];
    const struct mirror_record *record = mirror_by(call->mirror, QOS_POLICY, "dscp_rules.id", id, NULL);

    if (!is_alias(call) && !rest_find(call, QOS_POLICY, call->param[0], "Qos policy"))
        return NULL;
    if (record && rest_sees(call, record) &&
        (is_alias(call) || strcmp(QOS_POLICY_OF(record)->id, call->param[0]) == 0))
        return QOS_POLICY_OF(record);
    rest_fail_as(call, 404, "QosRuleNotFound",
                 "QoS rule of type dscp_marking with id %.64s could not be found.", id);
    return NULL;
}

static Rs__NeutronQosPolicy *change_policy(struct rest_call *call, const struct mirror_record **ret_old)
{
    const Rs__NeutronQosPolicy *policy = find_policy(call);

    return policy ? neutron_change(call, QOS_POLICY, policy->id, "Qos policy", ret_old) : NULL;
}

static int check_mark(struct rest_call *call, int64_t mark)
{
    for (size_t i = 0; i < REST_COUNT(marks); i++)
        if (marks[i] == mark)
            return 0;
    return rest_fail_as(
        call, 400, "InvalidInput",
        "Invalid input for dscp_mark. Reason: %lld is not 0, an even number from 8 to 40, 44, 46, 48 or 56.",
        (long long)mark);
}

static int each_rule(struct rest_call *call, int (*take)(void *arg, const ProtobufCMessage *message),
                     void *arg)
{
    const struct mirror_record *record = rest_find(call, QOS_POLICY, call->param[0], "Qos policy");

    if (record && QOS_POLICY_OF(record)->n_dscp_rules)
        take(arg, &QOS_POLICY_OF(record)->dscp_rules[0]->base);
    return call->status;
}

static int list(struct rest_call *call)
{
    const struct rest_list rules = {
        .each = each_rule,
        .type = &rs__neutron_dscp_rule__descriptor,
        .collection = MEMBER "s",
        .path = rest_str(call, arena_printf(call->arena, "qos/policies/%s/" MEMBER "s", call->param[0])),
        .fields = fields,
        .field_count = REST_COUNT(fields),
        .show = neutron_dscp_show};

    return rest_select(call, &rules);
}

static int get(struct rest_call *call)
{
    const Rs__NeutronQosPolicy *policy = find_policy(call);

    return policy ? answer(call, policy->dscp_rules[0]) : call->status;
}

static int create(struct rest_call *call)
{
    const struct mirror_record *old;
    Rs__NeutronQosPolicy *policy = neutron_change(call, QOS_POLICY, call->param[0], "Qos policy", &old);
    Rs__NeutronDscpRule rule = RS__NEUTRON_DSCP_RULE__INIT, *rules[] = {&rule};

    if (!policy || neutron_new(call, &rule.base, NULL) || check_mark(call, rule.dscp_mark))
        return call->status;
    if (policy->n_dscp_rules || call->item > 0)
        return rest_fail_as(call, 409, "QoSRulesConflict", "QoS policy %s already has a dscp_marking rule.",
                            policy->id);
    policy->dscp_rules = rules;
    policy->n_dscp_rules = 1;
    neutron_save(call, old, &policy->base);
    return answer(call, &rule);
}

static int update(struct rest_call *call)
{
    const struct mirror_record *old;
    Rs__NeutronQosPolicy *policy = change_policy(call, &old);

    if (!policy)
        return call->status;
    rest_fill(call, call->route->body, &policy->dscp_rules[0]->base);
    if (check_mark(call, policy->dscp_rules[0]->dscp_mark))
        return call->status;
    neutron_save(call, old, &policy->base);
    return answer(call, policy->dscp_rules[0]);
}

static int delete (struct rest_call *call)
{
    const struct mirror_record *old;
    Rs__NeutronQosPolicy *policy = change_policy(call, &old);

    if (!policy)
        return call->status;
    policy->n_dscp_rules = 0;
    neutron_save(call, old, &policy->base);
    return 0;
}

static const struct rest_field create_fields[] = {NEUTRON_NEW,
                                                  {.name = "dscp_mark", REST_NUMBER, REST_REQUIRED}};
static const struct rest_object create_body = {REST_TABLE(create_fields)};
static const struct rest_field update_fields[] = {{.name = "dscp_mark", REST_NUMBER, 0}};
static const struct rest_object update_body = {REST_TABLE(update_fields)};

static const struct rest_route routes[] = {
    {"get_policy_" MEMBER, "GET", RULES, POLICY_READER, list, .status = 200},
    {"create_policy_" MEMBER, "POST", RULES, POLICY_ADMIN, create, 201, MEMBER, &create_body, 0, 0},
    {"get_policy_" MEMBER, "GET", RULES "/{rule}", POLICY_READER, get, .status = 200},
    {"update_policy_" MEMBER, "PUT", RULES "/{rule}", POLICY_ADMIN, update, 200, MEMBER, &update_body, 0, 0},
    {"delete_policy_" MEMBER, "DELETE", RULES "/{rule}", POLICY_ADMIN, delete, .status = 204},
    {"get_alias_" MEMBER, "GET", ALIAS, POLICY_READER, get, .status = 200},
    {"update_alias_" MEMBER, "PUT", ALIAS, POLICY_ADMIN, update, 200, "alias_" MEMBER, &update_body, 0, 0},
    {"delete_alias_" MEMBER, "DELETE", ALIAS, POLICY_ADMIN, delete, .status = 204},
};
const struct rest_routes neutron_dscp_routes = {routes, REST_COUNT(routes)};
