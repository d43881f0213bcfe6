/* The filters on a traced packet's way: port security, security groups with their contracts, and firewalls. */
#include "base/text.h"
#include "compute/network/firewall/firewall.h"
#include "compute/network/rule.h"
#include "compute/network/trace/trace.h"

enum {
    ECHO_REQUEST = 8,
    ECHO_REQUEST_V6 = 128,
    DHCP_SERVER = 67,
    DHCP_CLIENT = 68,
    DHCP6_CLIENT = 546,
    DHCP6_SERVER = 547,
    NAMES_BYTES_MAX = 16 * 1024 /* Of the groups in one reason. */
};

bool trace_covers(const char *text, struct ip address)
{
    struct prefix prefix;

    return prefix_or_ip_parse(text, &prefix) && prefix_has(prefix, address);
}

bool trace_port_has(const Rs__NeutronPort *port, struct ip address, bool pairs)
{
    for (size_t i = 0; i < port->n_fixed_ips; i++)
        if (trace_covers(port->fixed_ips[i]->ip, address))
            return true;
    for (size_t i = 0; pairs && i < port->n_address_pairs; i++)
        if (trace_covers(port->address_pairs[i]->ip, address))
            return true;
    return false;
}

/* --- Security groups. --- */

static bool is_remote(const struct mirror *mirror, const Rs__NeutronRule *rule, struct ip address)
{
    if (rule->remote_group_id[0]) {
        MIRROR_EACH_BY(member, mirror, PORT, "security_groups", rule->remote_group_id)
            if (trace_port_has(PORT_OF(member), address, true))
                return true;
        return false;
    }
    if (rule->remote_address_group_id[0]) {
        const struct mirror_record *group = mirror_get(mirror, ADDRESS_GROUP, rule->remote_address_group_id);
        for (size_t i = 0; group && i < ADDRESS_GROUP_OF(group)->n_addresses; i++)
            if (trace_covers(ADDRESS_GROUP_OF(group)->addresses[i], address))
                return true;
        return false;
    }
    return !rule->remote_ip_prefix[0] || trace_covers(rule->remote_ip_prefix, address);
}

enum difference { SAME, OTHER_REMOTE, OTHER_ETHERTYPE, OTHER_PORT, OTHER_PROTOCOL, SEVERAL };

/* How far the packet's port is from the rule's. */
static int port_distance(const struct trace_packet *p, const Rs__NeutronRule *rule)
{
    if (!rule_has_ports(p->protocol) || !rule_has_ports(rule_protocol(rule->protocol)))
        return 0;
    if (rule->has_min && p->destination_port < rule->port_min)
        return (int)rule->port_min - p->destination_port;
    return rule->has_max && p->destination_port > rule->port_max ? p->destination_port - (int)rule->port_max
                                                                 : 0;
}

static bool is_of_protocol(const struct trace_packet *p, const Rs__NeutronRule *rule)
{
    int protocol = rule_protocol(rule->protocol);
    bool v6 = strcmp(rule->ethertype, "IPv6") == 0;

    if (v6 && protocol == RULE_ICMP)
        protocol = RULE_ICMPV6;
    if (protocol != p->protocol)
        return protocol == RULE_ANY;
    return (protocol != RULE_ICMP && protocol != RULE_ICMPV6) ||
           ((!rule->has_min || rule->port_min == (v6 ? ECHO_REQUEST_V6 : ECHO_REQUEST)) &&
            (!rule->has_max || rule->port_max == 0));
}

/* What keeps a rule from allowing the packet. */
static enum difference difference_of(const struct trace *t, const Rs__NeutronRule *rule, bool ingress)
{
    const struct trace_packet *p = &t->packet;
    enum difference found = SAME;

    if ((strcmp(rule->direction, "ingress") == 0) != ingress)
        return SEVERAL;
    if ((strcmp(rule->ethertype, "IPv6") == 0) != (p->source.version == 6))
        found = OTHER_ETHERTYPE;
    if (!is_of_protocol(p, rule))
        found = found ? SEVERAL : OTHER_PROTOCOL;
    if (port_distance(p, rule))
        found = found ? SEVERAL : OTHER_PORT;
    if (found != SEVERAL && !is_remote(t->call->mirror, rule, ingress ? p->source : p->destination))
        found = found ? SEVERAL : OTHER_REMOTE;
    return found;
}

/* Of the rules that differ from the packet in one thing, the one that its author most likely meant for it. */
struct nearest {
    const Rs__NeutronRule *rule;
    const char *group;
    enum difference difference;
    int rank;
};

/* A rule for the packet's port comes first, then those for the closest ports, then those that name no port. */
static void offer_rule(const struct trace *t, struct nearest *best, struct nearest rule)
{
    bool names_ports = rule.rule->has_min && rule_has_ports(t->packet.protocol) &&
                       rule_has_ports(rule_protocol(rule.rule->protocol));

    rule.rank =
        (names_ports ? port_distance(&t->packet, rule.rule) : UINT16_MAX) * SEVERAL + (int)rule.difference;
    if (rule.difference != SEVERAL && (!best->rule || rule.rank < best->rank) &&
        trace_visible(t, SECURITY_GROUP, rule.group))
        *best = rule;
}

/* Such as "IPv4 tcp 80-81 from 10.0.0.0/8". */
static const char *spell_rule(const struct trace *t, const Rs__NeutronRule *rule)
{
    struct arena *arena = t->call->arena;
    const char *ports = "", *remote = rule->remote_ip_prefix[0] ? rule->remote_ip_prefix : "anywhere";

    if (rule->has_min)
        ports = arena_printf(arena, " %d", (int)rule->port_min);
    if (rule->has_min && rule->has_max && rule->port_max != rule->port_min)
        ports =
            arena_printf(arena, " %d%s%d", (int)rule->port_min,
                         rule_has_ports(rule_protocol(rule->protocol)) ? "-" : " code ", (int)rule->port_max);
    if (rule->remote_group_id[0])
        remote =
            arena_printf(arena, "the group \"%s\"", trace_name(t, SECURITY_GROUP, rule->remote_group_id));
    if (rule->remote_address_group_id[0])
        remote = arena_printf(arena, "the address group \"%s\"",
                              trace_name(t, ADDRESS_GROUP, rule->remote_address_group_id));
    return rest_str(t->call, arena_printf(arena, "%s %s%s %s %s", rule->ethertype,
                                          rule->protocol[0] ? rule->protocol : "of any protocol",
                                          rest_str(t->call, ports),
                                          strcmp(rule->direction, "ingress") == 0 ? "from" : "to",
                                          rest_str(t->call, remote)));
}

static bool drop_by_groups(struct trace *t, const Rs__NeutronPort *port, const char *way, struct nearest near)
{
    static const char *const differences[] = {[OTHER_REMOTE] = "remote",
                                              [OTHER_ETHERTYPE] = "ethertype",
                                              [OTHER_PORT] = "port",
                                              [OTHER_PROTOCOL] = "protocol"};
    struct arena *arena = t->call->arena;
    json_t *ids = json_pack("{s:s}", "port_id", port->id), *checked = json_array();
    const char *hint = "";
    struct text names = {.limit = NAMES_BYTES_MAX};

    for (size_t i = 0; i < port->n_security_groups; i++) {
        const char *id = trace_visible(t, SECURITY_GROUP, port->security_groups[i]);
        const char *name = id ? trace_name(t, SECURITY_GROUP, id) : NULL;
        text_add(&names, slice_str(i ? ", " : ""));
        text_add(&names, slice_str(id ? rest_str(t->call, arena_printf(arena, "\"%s\"", name))
                                      : "one of another project"));
        if (id)
            json_array_append_new(checked, json_pack("{s:s, s:s}", "id", id, "name", name));
    }
    if (near.rule)
        hint = rest_str(t->call, arena_printf(arena, " The nearest, in \"%s\", allows %s: its %s differs.",
                                              trace_name(t, SECURITY_GROUP, near.group),
                                              spell_rule(t, near.rule), differences[near.difference]));
    if (port->n_security_groups == 0)
        trace_step(t, "security_group", TRACE_DROP, ids, "The port has no security group to allow %s.", way);
    else
        trace_step(
            t, "security_group", TRACE_DROP, ids, "No rule of the port's security groups (%s) allows %s.%s",
            names.failed ? "too many to name" : rest_str(t->call, arena_str(arena, text_slice(&names))), way,
            hint);
    text_done(&names);
    trace_detail(t, "security_groups", checked);
    if (near.rule)
        trace_detail(t, "nearest_rule",
                     json_pack("{s:s, s:s, s:s}", "id", near.rule->id, "security_group_id", near.group,
                               "differs", differences[near.difference]));
    return false;
}

static bool allowed_by(struct trace *t, const Rs__NeutronPort *port, const Rs__NeutronRule *rule,
                       const char *group)
{
    if (!trace_visible(t, SECURITY_GROUP, group))
        return trace_step(t, "security_group", TRACE_PASS, json_pack("{s:s}", "port_id", port->id),
                          "Another project's security group allows %s.", rule->direction);
    json_t *ids = json_pack("{s:s, s:s, s:s}", "port_id", port->id, "security_group_id", group,
                            "security_group_rule_id", rule->id);
    if (!rule->policy_rule_set_id[0])
        return trace_step(t, "security_group", TRACE_PASS, ids, "A rule of \"%s\" allows %s: %s.",
                          trace_name(t, SECURITY_GROUP, group), rule->direction, spell_rule(t, rule));
    json_object_set_new(ids, "policy_rule_set_id", json_string(rule->policy_rule_set_id));
    json_object_set_new(ids, "policy_rule_id", json_string(rule->policy_rule_id));
    return trace_step(t, "contract", TRACE_PASS, ids, "A contract between the two groups allows it.");
}

static bool is_udp(const struct trace_packet *p, int from, int to)
{
    return p->protocol == RULE_UDP && p->source_port == from && p->destination_port == to;
}

static bool check_sender(struct trace *t, const Rs__NeutronPort *port)
{
    const struct trace_packet *p = &t->packet;
    json_t *ids = json_pack("{s:s}", "port_id", port->id);

    if (!trace_port_has(port, p->source, true))
        return trace_step(t, "port_security", TRACE_DROP, ids,
                          "The source is neither a fixed IP nor an allowed address pair of the port.");
    if (p->source.version == 4 ? is_udp(p, DHCP_SERVER, DHCP_CLIENT) : is_udp(p, DHCP6_SERVER, DHCP6_CLIENT))
        return trace_step(t, "port_security", TRACE_DROP, ids, "The port may not act as a DHCP server.");
    return trace_step(t, "port_security", TRACE_PASS, ids, "The port may use the source address.");
}

bool trace_port_filters(struct trace *t, const Rs__NeutronPort *port, bool ingress)
{
    const struct trace_packet *p = &t->packet;
    const char *policy_group = NULL;
    struct nearest nearest = {0};

    if (!port->port_security)
        return trace_step(t, "port_security", TRACE_PASS, json_pack("{s:s}", "port_id", port->id),
                          "Port security is off.");
    if (!ingress && !check_sender(t, port))
        return false;
    if (port->balancer_id[0] && port->n_security_groups == 0)
        return trace_step(t, "security_group", TRACE_UNKNOWN, json_pack("{s:s}", "port_id", port->id),
                          "The port has no security group, so its load balancer's listeners decide.");
    if (ingress ? is_udp(p, DHCP_SERVER, DHCP_CLIENT) || is_udp(p, DHCP6_SERVER, DHCP6_CLIENT)
                : is_udp(p, DHCP_CLIENT, DHCP_SERVER) || is_udp(p, DHCP6_CLIENT, DHCP6_SERVER))
        return trace_step(t, "security_group", TRACE_PASS, json_pack("{s:s}", "port_id", port->id),
                          "DHCP is always allowed.");
    for (size_t g = 0; g < port->n_security_groups; g++) {
        const char *id = port->security_groups[g];
        const struct mirror_record *group = mirror_get(t->call->mirror, SECURITY_GROUP, id);
        for (size_t i = 0; group && i < SECURITY_GROUP_OF(group)->n_rules; i++) {
            const Rs__NeutronRule *rule = SECURITY_GROUP_OF(group)->rules[i];
            enum difference difference = difference_of(t, rule, ingress);
            if (difference == SAME)
                return allowed_by(t, port, rule, id);
            offer_rule(t, &nearest, (struct nearest){.rule = rule, .group = id, .difference = difference});
        }
        if (trace_visible(t, GBP_GROUP, id))
            policy_group = id;
    }
    if (!policy_group)
        return drop_by_groups(t, port, ingress ? "ingress" : "egress", nearest);
    return trace_step(t, "contract", TRACE_DROP,
                      json_pack("{s:s, s:s}", "port_id", port->id, "policy_target_group_id", policy_group),
                      "No contract of the policy target group allows it.");
}

/* --- Firewalls. --- */

static bool in_range(struct port_range range, int port)
{
    return port >= range.first && port <= range.last;
}

static bool firewall_matches(const struct firewall_match *m, const struct trace_packet *p)
{
    return (m->protocol == RULE_ANY || m->protocol == p->protocol) && prefix_has(m->source, p->source) &&
           prefix_has(m->destination, p->destination) && in_range(m->source_ports, p->source_port) &&
           in_range(m->destination_ports, p->destination_port);
}

bool trace_firewall(struct trace *t, const Rs__NeutronPort *port, bool ingress)
{
    const Rs__FirewallGroup *group = firewall_of_port(t->call->mirror, port->id);
    const char *way = ingress ? "ingress" : "egress";
    const Rs__FirewallRule *rule;
    struct firewall_match match;

    if (!group)
        return true;
    const char *policy = ingress ? group->ingress_firewall_policy_id : group->egress_firewall_policy_id;
    json_t *ids = json_pack("{s:s, s:s*, s:s*}", "port_id", port->id, "firewall_group_id",
                            trace_visible(t, FIREWALL_GROUP, group->id), "firewall_policy_id",
                            trace_visible(t, FIREWALL_POLICY, policy));
    if (!group->admin_state_up)
        return trace_step(t, "firewall", TRACE_DROP, ids, "The firewall group is administratively down.");
    for (size_t i = 0; (rule = firewall_rule_at(t->call->mirror, policy, i)) != NULL; i++) {
        if (!rule->enabled || !firewall_match_parse(rule, &match) || !firewall_matches(&match, &t->packet))
            continue;
        if (trace_visible(t, FIREWALL_RULE, rule->id))
            json_object_set_new(ids, "firewall_rule_id", json_string(rule->id));
        enum trace_verdict verdict = strcmp(rule->action, "reject") == 0 ? TRACE_REJECT : TRACE_DROP;
        return trace_step(t, "firewall", strcmp(rule->action, "allow") == 0 ? TRACE_PASS : verdict, ids,
                          "Rule %zu of the %s policy says %s.", i + 1, way, rule->action);
    }
    return trace_step(t, "firewall", TRACE_DROP, ids, "No %s rule of the firewall matches.", way);
}
