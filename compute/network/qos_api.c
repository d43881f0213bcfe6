/* compute/network/qos_api.c - /qos/policies: bandwidth limits for ports and networks. Rules are in their policy's record. */
#include "base/array.h"
#include "compute/network/private.h"

/* --- What clients see. --- */

static const struct rest_field fields[] = {
    NEUTRON_FIELDS,
    { .name = "name", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "is_default", REST_BOOL, REST_FILTER }, { .name = "shared", REST_ANY, REST_FILTER },
};
static const struct rest_field rule_fields[] = {
    { .name = "id", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "max_kbps", REST_NUMBER, REST_FILTER | REST_SORT },
    { .name = "max_burst_kbps", REST_NUMBER, REST_FILTER | REST_SORT }, { .name = "direction", REST_TEXT, REST_FILTER | REST_SORT },
};
#define TYPE "bandwidth_limit"

static bool is_shared(struct rest_call *call, const char *id) { return neutron_granted(call->mirror, id, ACCESS_SHARED, call->project); }

static json_t *show_rule(struct rest_call *call, const ProtobufCMessage *rule)
{
    return rest_show(call, rule_fields, REST_COUNT(rule_fields), rule, false);
}

static json_t *show_as(struct rest_call *call, const ProtobufCMessage *record, bool shared)
{
    const Rs__NeutronQosPolicy *policy = (const void *)record;
    json_t                     *object = rest_show(call, fields, REST_COUNT(fields), record, false), *rules = json_array();

    for (size_t i = 0; i < policy->n_rules; i++) {
        json_t *rule = show_rule(call, &policy->rules[i]->base);
        json_object_set_new(rule, "type", json_string(TYPE));
        json_object_set_new(rule, "qos_policy_id", json_string(policy->id));
        json_array_append_new(rules, rule);
    }
    for (size_t i = 0; i < policy->n_dscp_rules; i++) {
        json_t *rule = neutron_dscp_show(call, &policy->dscp_rules[i]->base);
        json_object_set_new(rule, "type", json_string("dscp_marking"));
        json_object_set_new(rule, "qos_policy_id", json_string(policy->id));
        json_array_append_new(rules, rule);
    }
    json_object_set_new(object, "rules", rules);
    json_object_set_new(object, "shared", json_boolean(shared));
    return object;
}

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    return show_as(call, record, is_shared(call, record_text(record, "id")));
}

/* Only "shared" is no field of the record. */
static bool fits(struct rest_call *call, const ProtobufCMessage *record, const struct rest_field *field, struct slice value)
{
    bool yes;

    (void)field;
    return rest_bool_parse(value, &yes) && yes == is_shared(call, record_text(record, "id"));
}

static int list(struct rest_call *call)
{
    static const struct rest_list policies = { .kind = QOS_POLICY, .collection = "policies", .path = "qos/policies", .fields = fields,
                                               .field_count = REST_COUNT(fields), .show = show, .fits = fits };
    return rest_select(call, &policies);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, QOS_POLICY, call->param[0], "Qos policy");
    return record ? rest_answer_one(call, "policy", show(call, record->message)) : call->status;
}

/* --- Policies. --- */

static Rs__NeutronQosPolicy *change(struct rest_call *call, const char *id, const struct mirror_record **ret_record)
{
    return neutron_change(call, QOS_POLICY, id, "Qos policy", ret_record);
}

static int check_default(struct rest_call *call, const Rs__NeutronQosPolicy *policy)
{
    const struct mirror_record *r = NULL;

    rest_gate(call, policy->project_id);
    while (policy->is_default && (r = mirror_owned(call->mirror, QOS_POLICY, policy->project_id, r)) != NULL)
        if (QOS_POLICY_OF(r)->is_default && strcmp(QOS_POLICY_OF(r)->id, policy->id) != 0)
            return rest_fail_as(call, 409, "QosPolicyDefaultAlreadyExists", "A default QoS policy exists for project %s.", policy->project_id);
    return 0;
}

static int create(struct rest_call *call)
{
    Rs__NeutronQosPolicy policy = RS__NEUTRON_QOS_POLICY__INIT;
    bool                 shared = rest_bool(call, "shared", false);

    if (neutron_new(call, &policy.base, NULL) || check_default(call, &policy))
        return call->status;
    if (shared)
        neutron_grant_all(call->txn, "qos_policy", policy.id, policy.project_id, ACCESS_SHARED, true);
    txn_put(call->txn, &policy.base, "qos-policy/%s", policy.id);
    return rest_answer_one(call, "policy", show_as(call, &policy.base, shared));
}

/* A network or port that has it; of another project, when one is given. */
static const struct mirror_record *user_of(struct rest_call *call, const char *id, const char *without_project)
{
    static const int kinds[] = { NETWORK, PORT };

    for (size_t k = 0; k < REST_COUNT(kinds); k++)
        for (const struct mirror_record *r = call->mirror->first[kinds[k]]; r; r = r->after)
            if (strcmp(record_text(r->message, "qos_policy_id"), id) == 0 &&
                (without_project == NULL || strcmp(record_text(r->message, "project_id"), without_project) != 0))
                return r;
    return NULL;
}

static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronQosPolicy       *policy = change(call, call->param[0], &record);

    if (policy == NULL)
        return call->status;
    bool was = neutron_granted(call->mirror, policy->id, ACCESS_SHARED, "*"), shared = rest_bool(call, "shared", was);
    rest_fill(call, call->route->body, &policy->base);
    if (check_default(call, policy))
        return call->status;
    if (was && !shared) {
        rest_gate(call, policy->id);
        if (user_of(call, policy->id, policy->project_id))
            return rest_fail_as(call, 409, "QosPolicyInUse", "QoS Policy %s is used by other projects.", policy->id);
    }
    if (was != shared)
        neutron_grant_all(call->txn, "qos_policy", policy->id, policy->project_id, ACCESS_SHARED, shared);
    neutron_save(call, record, &policy->base);
    return rest_answer_one(call, "policy", show_as(call, &policy->base, shared));
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record, *user;
    Rs__NeutronQosPolicy       *policy = change(call, call->param[0], &record);

    if (policy == NULL)
        return call->status;
    rest_gate(call, policy->id);   /* Who gets it passes, too. */
    user = user_of(call, policy->id, NULL);
    if (user)
        return rest_fail_as(call, 409, "QosPolicyInUse", "QoS Policy %s is used by %.*s %s.", policy->id,
                            (int)strcspn(neutron_kinds[user->kind].prefix, "/"), neutron_kinds[user->kind].prefix, record_text(user->message, "id"));
    neutron_grants_drop(call->txn, policy->id);
    txn_replace(call->txn, record, NULL);
    return 0;
}

int neutron_use_qos(struct rest_call *call, const char *old, const char *policy_id)
{
    const struct mirror_record *limit = old[0] ? mirror_get(call->mirror, QOS_POLICY, old) : NULL, *record;

    if (strcmp(old, policy_id) == 0)
        return 0;
    if (limit && !rest_sees(call, limit))
        return rest_fail_as(call, 403, "PolicyRemoveAuthorizationError", "Failed to remove provided policy %s because you are not authorized.", old);
    record = policy_id[0] ? rest_find(call, QOS_POLICY, policy_id, "Qos policy") : NULL;
    if (record)
        rest_pass(call, policy_id);
    if (record && !txn_has(call->txn, CONTROL_IF_EXISTS, "%s", record->key))
        txn_require(call->txn, CONTROL_IF_EXISTS, 0, "%s", record->key);
    return call->status;
}

const char *neutron_default_qos(const struct mirror *mirror, const char *project)
{
    const struct mirror_record *r = NULL;

    while ((r = mirror_owned(mirror, QOS_POLICY, project, r)) != NULL)
        if (QOS_POLICY_OF(r)->is_default)
            return QOS_POLICY_OF(r)->id;
    return "";
}

/* --- Rules. --- */

static size_t find_rule(const Rs__NeutronQosPolicy *policy, const char *id)
{
    size_t i = 0;

    while (i < policy->n_rules && strcmp(policy->rules[i]->id, id) != 0)
        i++;
    return i;
}

static int fail_rule(struct rest_call *call, const char *id)
{
    return rest_fail_as(call, 404, "QosRuleNotFound", "QoS rule of type " TYPE " with id %.64s could not be found.", id);
}

/* The rule may be named without its policy: /qos/alias_bandwidth_limit_rules/ID. */
static bool is_alias(const struct rest_call *call) { return strstr(call->route->path, "/alias_") != NULL; }
static const char *member_of(const struct rest_call *call) { return is_alias(call) ? "alias_" TYPE "_rule" : TYPE "_rule"; }

/* The ids of the path's policy and rule. */
static int read_path(struct rest_call *call, const char **ret_policy, const char **ret_rule)
{
    *ret_policy = call->param[0];
    *ret_rule = call->param[1];
    if (!is_alias(call))
        return 0;
    *ret_rule = call->param[0];
    MIRROR_EACH_BY(r, call->mirror, QOS_POLICY, "rules.id", *ret_rule) {
        if (rest_sees(call, r)) {
            *ret_policy = QOS_POLICY_OF(r)->id;
            return 0;
        }
    }
    return fail_rule(call, *ret_rule);
}

static int each_rule(struct rest_call *call, int (*take)(void *arg, const ProtobufCMessage *message), void *arg)
{
    const struct mirror_record *record = rest_find(call, QOS_POLICY, call->param[0], "Qos policy");

    for (size_t i = 0; record && i < QOS_POLICY_OF(record)->n_rules; i++)
        if (take(arg, &QOS_POLICY_OF(record)->rules[i]->base))
            return call->status;
    return call->status;
}

static int rule_list(struct rest_call *call)
{
    const struct rest_list rules = { .each = each_rule, .type = &rs__neutron_qos_rule__descriptor, .collection = TYPE "_rules", .fields = rule_fields,
                                     .path = rest_str(call, arena_printf(call->arena, "qos/policies/%s/" TYPE "_rules", call->param[0])),
                                     .field_count = REST_COUNT(rule_fields), .show = show_rule };
    return rest_select(call, &rules);
}

static int rule_get(struct rest_call *call)
{
    const struct mirror_record *record;
    const char                 *policy, *rule;

    if (read_path(call, &policy, &rule) || (record = rest_find(call, QOS_POLICY, policy, "Qos policy")) == NULL)
        return call->status;
    size_t at = find_rule(QOS_POLICY_OF(record), rule);
    return at < QOS_POLICY_OF(record)->n_rules ? rest_answer_one(call, member_of(call), show_rule(call, &QOS_POLICY_OF(record)->rules[at]->base))
                                               : fail_rule(call, rule);
}

/* One each way. */
static int check_rule(struct rest_call *call, const Rs__NeutronQosPolicy *policy, const Rs__NeutronQosRule *rule)
{
    for (size_t i = 0; i < policy->n_rules; i++)
        if (strcmp(policy->rules[i]->id, rule->id) != 0 && strcmp(policy->rules[i]->direction, rule->direction) == 0)
            return rest_fail_as(call, 409, "QoSRulesConflict", "Rule " TYPE " conflicts with rule %s which already exists in QoS Policy %s.",
                                policy->rules[i]->id, policy->id);
    return 0;
}

static int rule_create(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NeutronQosPolicy       *policy = change(call, call->param[0], &record);
    Rs__NeutronQosRule          rule = RS__NEUTRON_QOS_RULE__INIT;

    if (policy == NULL)
        return call->status;
    rule.direction = "egress";
    if (neutron_new(call, &rule.base, NULL) || check_rule(call, policy, &rule))
        return call->status;
    if (ARRAY_APPEND(call->arena, policy->rules, policy->n_rules, &rule))
        return -ENOMEM;
    neutron_save(call, record, &policy->base);
    return rest_answer_one(call, member_of(call), show_rule(call, &rule.base));
}

/* A copy of the path's policy, and where the rule is in it. */
static Rs__NeutronQosPolicy *change_rule(struct rest_call *call, const struct mirror_record **ret_record, size_t *ret_at)
{
    const char           *id, *rule;
    Rs__NeutronQosPolicy *policy = read_path(call, &id, &rule) ? NULL : change(call, id, ret_record);

    if (policy && (*ret_at = find_rule(policy, rule)) == policy->n_rules) {
        fail_rule(call, rule);
        return NULL;
    }
    return policy;
}

static int rule_update(struct rest_call *call)
{
    const struct mirror_record *record;
    size_t                      at = 0;
    Rs__NeutronQosPolicy       *policy = change_rule(call, &record, &at);

    if (policy == NULL)
        return call->status;
    rest_fill(call, call->route->body, &policy->rules[at]->base);
    if (check_rule(call, policy, policy->rules[at]))
        return call->status;
    neutron_save(call, record, &policy->base);
    return rest_answer_one(call, member_of(call), show_rule(call, &policy->rules[at]->base));
}

static int rule_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    size_t                      at = 0;
    Rs__NeutronQosPolicy       *policy = change_rule(call, &record, &at);

    if (policy == NULL)
        return call->status;
    memmove(policy->rules + at, policy->rules + at + 1, (--policy->n_rules - at) * sizeof *policy->rules);
    neutron_save(call, record, &policy->base);
    return 0;
}

/* --- What rules there are. --- */

static int types(struct rest_call *call)
{
    return rest_answer(call, json_pack("{s:[{s:s}, {s:s}]}", "rule_types", "type", TYPE, "type", "dscp_marking"));
}

static json_t *parameter(const char *name, const char *type, json_t *values)
{
    return json_pack("{s:s, s:s, s:o}", "parameter_name", name, "parameter_type", type, "parameter_values", values);
}

static int type_get(struct rest_call *call)
{
    json_t *parameters = json_array();

    if (strcmp(call->param[0], "dscp_marking") == 0) {
        json_array_append_new(parameters, parameter("dscp_mark", "choices", neutron_dscp_marks()));
    } else if (strcmp(call->param[0], TYPE) == 0) {
        json_array_append_new(parameters, parameter("max_kbps", "range", json_pack("{s:i, s:i}", "start", 0, "end", INT32_MAX)));
        json_array_append_new(parameters, parameter("max_burst_kbps", "range", json_pack("{s:i, s:i}", "start", 0, "end", INT32_MAX)));
        json_array_append_new(parameters, parameter("direction", "choices", json_pack("[s, s]", "egress", "ingress")));
    } else {
        json_decref(parameters);
        return rest_fail_as(call, 404, "QosRuleTypeNotFound", "QoS rule type %.64s could not be found.", call->param[0]);
    }
    return rest_answer(call, json_pack("{s:{s:s, s:[{s:s, s:o}]}}", "rule_type", "type", call->param[0], "drivers", "name", "linuxbridge", "supported_parameters",
                                       parameters));
}

/* --- Routes. --- */

#define CHANGEABLE NEUTRON_NAMED, { .name = "shared", REST_BOOL, 0, .at = "-" }, { .name = "is_default", REST_BOOL, 0 }
static const struct rest_field  create_fields[] = { NEUTRON_NEW, CHANGEABLE };
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { CHANGEABLE };
static const struct rest_object update_body = { REST_TABLE(update_fields) };
#define RULE(needed)                                                                               \
    { .name = "max_kbps", REST_NUMBER, needed, 0, INT32_MAX }, { .name = "max_burst_kbps", REST_NUMBER, 0, 0, INT32_MAX }, \
    { .name = "direction", REST_TEXT, 0, .words = "egress ingress" }
static const struct rest_field  rule_create_fields[] = { NEUTRON_NEW, RULE(REST_REQUIRED) };
static const struct rest_object rule_create_body = { REST_TABLE(rule_create_fields) };
static const struct rest_field  rule_update_fields[] = { RULE(0) };
static const struct rest_object rule_update_body = { REST_TABLE(rule_update_fields) };

#define RULES "/qos/policies/{id}/" TYPE "_rules"
#define ALIAS "/qos/alias_" TYPE "_rules/{rule}"
/* A 404 would read as if the policy were missing. */
static int refuse_rule_type(struct rest_call *call)
{
    return rest_fail_as(call, 501, "HTTPNotImplemented", "QoS has only bandwidth_limit_rules and dscp_marking_rules, no %s.", strrchr(call->route->path, '/') + 1);
}

static const struct rest_route routes[] = {
    { "get_policy", "GET", "/qos/policies", POLICY_READER, list, .status = 200 },
    { "create_policy", "POST", "/qos/policies", POLICY_ADMIN, create, 201, "policy", &create_body, 0, 0 },
    { "get_policy", "GET", "/qos/policies/{id}", POLICY_READER, get, .status = 200 },
    { "update_policy", "PUT", "/qos/policies/{id}", POLICY_ADMIN, update, 200, "policy", &update_body, 0, 0 },
    { "delete_policy", "DELETE", "/qos/policies/{id}", POLICY_ADMIN, delete, .status = 204 },
    { "get_policy_bandwidth_limit_rule", "GET", RULES, POLICY_READER, rule_list, .status = 200 },
    { "create_policy_bandwidth_limit_rule", "POST", RULES, POLICY_ADMIN, rule_create, 201, TYPE "_rule", &rule_create_body, 0, 0 },
    { "get_policy_bandwidth_limit_rule", "GET", RULES "/{rule}", POLICY_READER, rule_get, .status = 200 },
    { "update_policy_bandwidth_limit_rule", "PUT", RULES "/{rule}", POLICY_ADMIN, rule_update, 200, TYPE "_rule", &rule_update_body, 0, 0 },
    { "delete_policy_bandwidth_limit_rule", "DELETE", RULES "/{rule}", POLICY_ADMIN, rule_delete, .status = 204 },
    { "create_policy_minimum_bandwidth_rule", "POST", "/qos/policies/{id}/minimum_bandwidth_rules", POLICY_ADMIN, refuse_rule_type, .status = 201 },
    { "get_alias_bandwidth_limit_rule", "GET", ALIAS, POLICY_READER, rule_get, .status = 200 },
    { "update_alias_bandwidth_limit_rule", "PUT", ALIAS, POLICY_ADMIN, rule_update, 200, "alias_" TYPE "_rule", &rule_update_body, 0, 0 },
    { "delete_alias_bandwidth_limit_rule", "DELETE", ALIAS, POLICY_ADMIN, rule_delete, .status = 204 },
    { "get_rule_type", "GET", "/qos/rule-types", POLICY_READER, types, .status = 200 },
    { "get_rule_type", "GET", "/qos/rule-types/{type}", POLICY_ADMIN, type_get, .status = 200 },
};
const struct rest_routes neutron_qos_routes = { routes, REST_COUNT(routes) };
