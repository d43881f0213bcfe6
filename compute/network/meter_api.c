/* compute/network/meter_api.c - /metering: labels under which hosts count what a project's routers send and get, by the address outside. Rules are in their
 * label's record. The counts are metrics of the hosts (agent/meter.c). */
#include "base/array.h"
#include "base/ip.h"
#include "compute/network/private.h"

enum { METER_RULES_MAX = 100 };   /* Of one label. */

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "tenant_id", REST_TEXT, REST_FILTER | REST_SORT, .at = "project_id" },
    { .name = "project_id", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "name", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "description", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "shared", REST_BOOL, REST_FILTER | REST_SORT },
};
static const struct rest_field rule_fields[] = {
    { .name = "id", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "metering_label_id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "direction", REST_TEXT, REST_FILTER | REST_SORT }, { .name = "remote_ip_prefix", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "excluded", REST_BOOL, REST_FILTER | REST_SORT },
};

static json_t *show(struct rest_call *call, const ProtobufCMessage *record) { return rest_show(call, fields, REST_COUNT(fields), record, false); }
static json_t *show_rule(struct rest_call *call, const ProtobufCMessage *rule) { return rest_show(call, rule_fields, REST_COUNT(rule_fields), rule, false); }

/* --- Labels. --- */

static int list(struct rest_call *call)
{
    static const struct rest_list labels = { .kind = METER_LABEL, .collection = "metering_labels", .path = "metering/metering-labels", .fields = fields,
                                             .field_count = REST_COUNT(fields), .show = show };
    return rest_select(call, &labels);
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, METER_LABEL, call->param[0], "Metering label");
    return record ? rest_answer_one(call, "metering_label", show(call, record->message)) : call->status;
}

/* A router counts for its project's labels, and for shared ones. */
static bool has_room(struct rest_call *call, const Rs__NeutronMeterLabel *label)
{
    uint32_t count = 0;

    rest_gate(call, label->shared ? ".meters" : label->project_id);
    for (const struct mirror_record *r = call->mirror->first[METER_LABEL]; r; r = r->after)
        count += label->shared ? METER_LABEL_OF(r)->shared : !METER_LABEL_OF(r)->shared && strcmp(METER_LABEL_OF(r)->project_id, label->project_id) == 0;
    return count < NEUTRON_METERS_MAX;
}

static int create(struct rest_call *call)
{
    Rs__NeutronMeterLabel label = RS__NEUTRON_METER_LABEL__INIT;

    if (neutron_new(call, &label.base, NULL))
        return call->status;
    if (!has_room(call, &label))
        return rest_fail_as(call, 409, "OverQuota", "There are at most %d metering labels of a project, and as many shared ones.", NEUTRON_METERS_MAX);
    txn_put(call->txn, &label.base, "metering-label/%s", label.id);
    return rest_answer_one(call, "metering_label", show(call, &label.base));
}

static int delete(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, METER_LABEL, call->param[0], "Metering label");

    if (record)
        txn_replace(call->txn, record, NULL);
    return call->status;
}

/* --- Rules. --- */

static int each_rule(struct rest_call *call, int (*take)(void *arg, const ProtobufCMessage *message), void *arg)
{
    for (const struct mirror_record *r = call->mirror->first[METER_LABEL]; r; r = r->after)
        for (size_t i = 0; i < METER_LABEL_OF(r)->n_rules && rest_sees(call, r); i++)
            if (take(arg, &METER_LABEL_OF(r)->rules[i]->base))
                return call->status;
    return 0;
}

static int rule_list(struct rest_call *call)
{
    static const struct rest_list rules = { .each = each_rule, .type = &rs__neutron_meter_rule__descriptor, .collection = "metering_label_rules",
                                            .path = "metering/metering-label-rules", .fields = rule_fields, .field_count = REST_COUNT(rule_fields),
                                            .show = show_rule };
    return rest_select(call, &rules);
}

/* The label that has the path's rule, and where in it. */
static const struct mirror_record *find_rule(struct rest_call *call, size_t *ret_at)
{
    for (const struct mirror_record *r = call->mirror->first[METER_LABEL]; r; r = r->after)
        for (*ret_at = 0; *ret_at < METER_LABEL_OF(r)->n_rules; ++*ret_at)
            if (strcmp(METER_LABEL_OF(r)->rules[*ret_at]->id, call->param[0]) == 0)
                return r;
    rest_fail_as(call, 404, "MeteringLabelRuleNotFound", "Metering label rule %.100s does not exist", call->param[0]);
    return NULL;
}

static int rule_get(struct rest_call *call)
{
    size_t                      at;
    const struct mirror_record *r = find_rule(call, &at);

    return r ? rest_answer_one(call, "metering_label_rule", show_rule(call, &METER_LABEL_OF(r)->rules[at]->base)) : call->status;
}

static int check_rule(struct rest_call *call, const Rs__NeutronMeterLabel *label, Rs__NeutronMeterRule *rule)
{
    struct prefix prefix, other;
    char          text[PREFIX_TEXT_MAX];

    if (!prefix_parse(rule->remote_ip_prefix, &prefix, NULL))
        return rest_fail_as(call, 400, "InvalidInput", "Invalid input for remote_ip_prefix. Reason: '%.60s' is not a valid IP subnet.", rule->remote_ip_prefix);
    rule->remote_ip_prefix = rest_str(call, prefix_text(prefix, text));
    for (size_t i = 0; i < label->n_rules; i++)   /* One of them counts; what is excluded from it is within it. */
        if (strcmp(label->rules[i]->direction, rule->direction) == 0 && label->rules[i]->excluded == rule->excluded &&
            prefix_parse(label->rules[i]->remote_ip_prefix, &other, NULL) && prefixes_overlap(prefix, other))
            return rest_fail_as(call, 409, "MeteringLabelRuleOverlaps", "Label rule with remote_ip_prefix '%s' overlaps another.", rule->remote_ip_prefix);
    if (label->n_rules >= METER_RULES_MAX)
        return rest_fail_as(call, 409, "OverQuota", "A metering label has at most %d rules.", METER_RULES_MAX);
    return 0;
}

static int rule_create(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, METER_LABEL, rest_text(call, "metering_label_id"), "Metering label");
    Rs__NeutronMeterLabel      *label = record ? rest_copy(call, record) : NULL;
    Rs__NeutronMeterRule        rule = RS__NEUTRON_METER_RULE__INIT;

    if (label == NULL)
        return call->status;
    rule.direction = "ingress";
    if (neutron_new(call, &rule.base, NULL) || check_rule(call, label, &rule))
        return call->status;
    if (ARRAY_APPEND(call->arena, label->rules, label->n_rules, &rule))
        return -ENOMEM;
    txn_replace(call->txn, record, &label->base);
    return rest_answer_one(call, "metering_label_rule", show_rule(call, &rule.base));
}

static int rule_delete(struct rest_call *call)
{
    size_t                      at;
    const struct mirror_record *record = find_rule(call, &at);
    Rs__NeutronMeterLabel      *label = record ? rest_copy(call, record) : NULL;

    if (label == NULL)
        return call->status;
    memmove(label->rules + at, label->rules + at + 1, (--label->n_rules - at) * sizeof *label->rules);
    txn_replace(call->txn, record, &label->base);
    return 0;
}

/* --- Routes. --- */

static const struct rest_field  create_fields[] = { NEUTRON_NEW, NEUTRON_NAMED, { .name = "shared", REST_BOOL, 0 } };
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  rule_create_fields[] = {
    NEUTRON_NEW, { .name = "metering_label_id", REST_UUID, REST_REQUIRED }, { .name = "remote_ip_prefix", REST_TEXT, REST_REQUIRED },
    { .name = "direction", REST_TEXT, 0, .words = "ingress egress" }, { .name = "excluded", REST_BOOL, 0 },
};
static const struct rest_object rule_create_body = { REST_TABLE(rule_create_fields) };

#define LABELS "/metering/metering-labels"
#define RULES "/metering/metering-label-rules"
static const struct rest_route routes[] = {
    { "get_metering_label", "GET", LABELS, POLICY_ADMIN, list, .status = 200 },
    { "create_metering_label", "POST", LABELS, POLICY_ADMIN, create, 201, "metering_label", &create_body, 0, 0 },
    { "get_metering_label", "GET", LABELS "/{id}", POLICY_ADMIN, get, .status = 200 },
    { "delete_metering_label", "DELETE", LABELS "/{id}", POLICY_ADMIN, delete, .status = 204 },
    { "get_metering_label_rule", "GET", RULES, POLICY_ADMIN, rule_list, .status = 200 },
    { "create_metering_label_rule", "POST", RULES, POLICY_ADMIN, rule_create, 201, "metering_label_rule", &rule_create_body, 0, 0 },
    { "get_metering_label_rule", "GET", RULES "/{id}", POLICY_ADMIN, rule_get, .status = 200 },
    { "delete_metering_label_rule", "DELETE", RULES "/{id}", POLICY_ADMIN, rule_delete, .status = 204 },
};
const struct rest_routes neutron_meter_routes = { routes, REST_COUNT(routes) };
