/* Reads firewall records. */
#include "compute/network/firewall/firewall.h"

#include <xxhash.h>

#include "compute/network/rule.h"

static bool parse_address(const char *text, int version, struct prefix *ret)
{
    *ret = (struct prefix){.first = {.version = version}};
    return !text[0] || (prefix_or_ip_parse(text, ret) && ret->first.version == version);
}

bool firewall_match_parse(const Rs__FirewallRule *rule, struct firewall_match *ret)
{
    int version = rule->ip_version == 6 ? 6 : 4;

    ret->protocol = rule_protocol(rule->protocol);
    if (ret->protocol == RULE_ICMP && version == 6)
        ret->protocol = RULE_ICMPV6;
    return ret->protocol >= 0 && parse_address(rule->source_ip_address, version, &ret->source) &&
           parse_address(rule->destination_ip_address, version, &ret->destination) &&
           port_range_parse(rule->source_port, &ret->source_ports) &&
           port_range_parse(rule->destination_port, &ret->destination_ports);
}

const Rs__FirewallRule *firewall_rule_at(const struct mirror *mirror, const char *policy_id, size_t i)
{
    const struct mirror_record *policy = mirror_get(mirror, FIREWALL_POLICY, policy_id);

    if (!policy || i >= FIREWALL_POLICY_OF(policy)->n_firewall_rules)
        return NULL;
    const struct mirror_record *rule =
        mirror_get(mirror, FIREWALL_RULE, FIREWALL_POLICY_OF(policy)->firewall_rules[i]);
    return rule ? FIREWALL_RULE_OF(rule) : NULL;
}

bool firewall_filters(const Rs__FirewallGroup *group)
{
    return !group->admin_state_up || group->ingress_firewall_policy_id[0] ||
           group->egress_firewall_policy_id[0];
}

const Rs__FirewallGroup *firewall_of_port(const struct mirror *mirror, const char *port_id)
{
    const struct mirror_record *group = mirror_by(mirror, FIREWALL_GROUP, "ports", port_id, NULL);

    return group && firewall_filters(FIREWALL_GROUP_OF(group)) ? FIREWALL_GROUP_OF(group) : NULL;
}

bool firewall_on_router(const struct mirror *mirror, const char *router_id)
{
    MIRROR_EACH_BY(port, mirror, PORT, "device_id", router_id)
        if (mirror_count_by(mirror, FIREWALL_GROUP, "ports", PORT_OF(port)->id))
            return true;
    return false;
}

static uint64_t mix(uint64_t digest, const char *id, int64_t revision)
{
    return XXH3_64bits_withSeed(id, strlen(id), digest + (uint64_t)revision);
}

uint64_t firewall_digest(const struct mirror *mirror, const Rs__FirewallGroup *group)
{
    const char *const policies[] = {group->ingress_firewall_policy_id, group->egress_firewall_policy_id};
    uint64_t digest = mix(0, group->id, group->revision);
    const Rs__FirewallRule *rule;

    for (size_t p = 0; p < REST_COUNT(policies); p++) {
        digest = mix(digest, policies[p], 0);
        for (size_t i = 0; (rule = firewall_rule_at(mirror, policies[p], i)) != NULL; i++)
            digest = mix(digest, rule->id, rule->revision);
    }
    return digest;
}
