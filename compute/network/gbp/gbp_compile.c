/* Compiles contracts into one security group for each policy target group.
 *
 * Members may send anything and receive from each other. Every rule of a contract becomes an ingress rule that names
 * the group on the other side, so members can come and go without a new compilation. */
#include "base/record.h"
#include "base/text.h"
#include "compute/network/gbp/gbp.h"
#include "compute/network/group.h"
#include "compute/network/port_range.h"

struct compiler {
    struct rest_call *call;
    const ProtobufCMessage *changed;
    const Rs__GbpGroup **groups; /* Of the project, as this request leaves them. */
    size_t group_count;
    Rs__NeutronSecurityGroup *out;
    Rs__NeutronRule **rules; /* Room for GROUP_RULES_MAX. */
};

static const void *lookup(const struct compiler *c, int kind, const char *id)
{
    if (c->changed->descriptor == neutron_kinds[kind].type && strcmp(record_text(c->changed, "id"), id) == 0)
        return c->changed;
    return gbp_get(c->call, kind, id);
}

/* Its ID follows from `key`, so an unchanged policy compiles to the same bytes. NULL: the call failed. */
static Rs__NeutronRule *add_rule(struct compiler *c, char *direction, char *remote_group, const char *key)
{
    struct rest_call *call = c->call;
    Rs__NeutronRule *rule = record_new(call->arena, &rs__neutron_rule__descriptor);
    char id[UUID_TEXT_MAX];

    if (!rule || c->out->n_rules == GROUP_RULES_MAX) {
        rest_fail_as(call, 409, "OverQuota",
                     "The contracts of policy target group %s need more than %d rules.", c->out->id,
                     GROUP_RULES_MAX);
        return NULL;
    }
    neutron_id_from(
        rest_str(call, arena_printf(call->arena, "%s/%s/%s/%s", c->out->id, direction, remote_group, key)),
        id);
    rule->id = rest_str(call, id);
    rule->project_id = c->out->project_id;
    rule->security_group_id = c->out->id;
    rule->created_at = c->out->created_at;
    rule->direction = direction;
    rule->ethertype = "IPv4";
    rule->remote_group_id = remote_group;
    c->rules[c->out->n_rules++] = rule;
    return rule;
}

static int add_contract(struct compiler *c, const Rs__GbpRuleSet *set, const Rs__GbpGroup *peer,
                        bool provides)
{
    const char *direction = provides ? "in" : "out";
    struct port_range ports;

    for (size_t i = 0; i < set->n_policy_rules; i++) {
        const Rs__GbpRule *rule = lookup(c, GBP_RULE, set->policy_rules[i]);
        const Rs__GbpClassifier *match = rule ? lookup(c, GBP_CLASSIFIER, rule->policy_classifier_id) : NULL;
        if (!match || !rule->enabled || !rule->n_policy_actions ||
            !port_range_parse(match->port_range, &ports))
            continue;
        if (strcmp(match->direction, "bi") != 0 && strcmp(match->direction, direction) != 0)
            continue;
        const char *key =
            rest_str(c->call, arena_printf(c->call->arena, "%s/%s/%s", set->id, rule->id, direction));
        Rs__NeutronRule *out = add_rule(c, "ingress", peer->id, key);
        if (!out)
            return c->call->status;
        out->protocol = match->protocol;
        out->has_min = out->has_max = ports.first > 0;
        out->port_min = ports.first;
        out->port_max = ports.first ? ports.last : 0;
        out->policy_rule_set_id = set->id;
        out->policy_rule_id = rule->id;
    }
    return 0;
}

static int add_contracts(struct compiler *c, const Rs__GbpGroup *group, bool provides)
{
    size_t count, peer_count;
    char **sets = rest_texts(&group->base, provides ? GBP_PROVIDED : GBP_CONSUMED, &count);

    for (size_t g = 0; count && g < c->group_count; g++) {
        char **theirs = rest_texts(&c->groups[g]->base, provides ? GBP_CONSUMED : GBP_PROVIDED, &peer_count);
        for (size_t i = 0; c->groups[g] != group && i < count; i++) {
            if (texts_find(theirs, peer_count, sets[i]) == peer_count)
                continue;
            const Rs__GbpRuleSet *set = lookup(c, GBP_RULE_SET, sets[i]);
            if (set && add_contract(c, set, c->groups[g], provides))
                return c->call->status;
        }
    }
    return 0;
}

/* Adds to *growth how many rules more it has. */
static int compile_group(struct compiler *c, const Rs__GbpGroup *group, int64_t *growth)
{
    struct rest_call *call = c->call;
    const Rs__NeutronSecurityGroup *old = gbp_get(call, SECURITY_GROUP, group->id);
    Rs__NeutronSecurityGroup out = RS__NEUTRON_SECURITY_GROUP__INIT;

    if (old)
        out = *old;
    out.id = group->id;
    out.project_id = group->project_id;
    out.name = rest_str(call, arena_printf(call->arena, "gbp_%s", group->id));
    out.description = "Managed by group-based policy";
    out.stateful = true;
    out.created_at = group->created_at;
    out.rules = c->rules;
    out.n_rules = 0;
    c->out = &out;
    bool failed = !add_rule(c, "egress", "", "") || !add_rule(c, "ingress", group->id, "") ||
                  add_contracts(c, group, true) || add_contracts(c, group, false);
    c->out = NULL;
    if (failed)
        return call->status;
    if (old && slice_equal(record_pack(call->arena, &old->base), record_pack(call->arena, &out.base)))
        return 0;
    *growth += (int64_t)out.n_rules - (old ? (int64_t)old->n_rules : 0);
    out.revision++;
    out.updated_at = rest_now_us(call);
    txn_set(call->txn, SECURITY_GROUP, out.id, &out.base);
    return 0;
}

int gbp_compile(struct rest_call *call, const ProtobufCMessage *changed, bool deleted)
{
    const char *project = record_text(changed, "project_id"), *id = record_text(changed, "id");
    struct compiler c = {.call = call, .changed = changed};
    bool unplaced = changed->descriptor == &rs__gbp_group__descriptor && !deleted;
    int64_t growth = 0;

    c.groups =
        arena_array(call->arena, const Rs__GbpGroup *, mirror_count(call->mirror, GBP_GROUP, project) + 1);
    c.rules = arena_array(call->arena, Rs__NeutronRule *, GROUP_RULES_MAX);
    if (!c.groups || !c.rules)
        return -ENOMEM;
    MIRROR_EACH_BY(r, call->mirror, GBP_GROUP, "project_id", project) { /* In order of ID. */
        int order = strcmp(record_text(r->message, "id"), id);
        if (unplaced && order >= 0) {
            c.groups[c.group_count++] = (const void *)changed;
            unplaced = false;
        }
        if (order != 0)
            c.groups[c.group_count++] = (const void *)r->message;
    }
    if (unplaced)
        c.groups[c.group_count++] = (const void *)changed;
    for (size_t i = 0; i < c.group_count; i++)
        if (compile_group(&c, c.groups[i], &growth))
            return call->status;
    return neutron_claim(call, project, "security_group_rule", growth);
}
