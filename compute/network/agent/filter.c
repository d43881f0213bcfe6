/* compute/network/agent/filter.c - what the taps of this host may send and get: anti-spoofing and security groups, as rules for nft.
 *
 * The kernel tracks no connections in the bridge family, so two tables work together. Bridged frames also pass the inet hooks (br_netfilter),
 * where connections are known but not the port that a frame came by; a mark on the packet takes what is known there to the bridge table:
 *
 *   bridge prerouting   spoof: is the frame's sender this port?             before the bridge learns the address
 *   inet forward        state: REPLY, RELATED or INVALID in the mark
 *   bridge forward 10   from: may this port send it?    f-PORT -> e-GROUP; a reply: ri-GROUP
 *   bridge forward 11   to:   may that port get it?     t-PORT -> i-GROUP; a reply: re-GROUP
 *
 * Every packet is judged by the rules: a reply by the mirror image of those that admitted its connection. So a rule that is removed ends its
 * connections at once, in both directions, and the others notice nothing. */
#include "compute/network/agent/claim.h"
#include "compute/network/agent/dns.h"
#include "compute/network/agent/dns_relay.h"
#include "compute/network/agent/gate.h"
#include "compute/network/agent/interest.h"
#include "compute/network/agent/tunnels.h"
#include "compute/network/rule.h"

#define MARK_REPLY "0x10000"
#define MARK_INVALID "0x20000"
#define MARK_RELATED "0x40000"
#define RESET_KEY "%s saddr . %s daddr . tcp sport . tcp dport"
/* What IPv6 needs on a link. */
#define ND_OUT "{ 130, 131, 132, 133, 135, 136, 143 }"
#define ND_IN "{ 130, 131, 132, 134, 135, 136, 143 }"

enum { PAIRS_MAX = 64 };   /* MAC addresses of a port. */

/* --- Security groups. --- */

struct names {                /* Ids of what rules name, each once. */
    struct names *next;
    const char   *id;
};

static void names_add(struct want_draft *d, struct names **names, const char *id)
{
    while (*names && strcmp((*names)->id, id) != 0)
        names = &(*names)->next;
    if (*names)
        return;
    *names = arena_new(d->arena, struct names);
    if (*names)
        (*names)->id = id;
    else
        d->failed = true;
}

/* A prefix as elements of an interval set, which has no place for "everything". */
static void put_prefix(struct text *out, struct prefix prefix)
{
    char text[PREFIX_TEXT_MAX];

    if (prefix.bits > 0)
        want_text(out, "%s, ", prefix_text(prefix, text));
    else
        want_text(out, prefix.first.version == 4 ? "0.0.0.0/1, 128.0.0.0/1, " : "::/1, 8000::/1, ");
}

static void put_element(struct text *out, const char *text, int version)
{
    struct prefix prefix;

    if (prefix_or_ip_parse(text, &prefix) && prefix.first.version == version)
        put_prefix(out, prefix);
}

static void begin_set(struct text *out, char kind, int version, const char *id)
{
    want_text(out, " set %c%d-%.36s {\n  type %s\n  flags interval\n  auto-merge\n  elements = { ", kind, version, id,
              version == 4 ? "ipv4_addr" : "ipv6_addr");
}

/* An empty list of elements is a syntax error, so each has one that is never a sender. */
static void end_set(struct text *out, int version)
{
    want_text(out, "%s }\n }\n", version == 4 ? "0.0.0.0" : "::");
}

/* The addresses of a group's ports, on all hosts. */
static void put_members(struct want_draft *d, const char *group, int version)
{
    struct text *out = &d->main->rules;

    begin_set(out, 'm', version, group);
    interest_add(d, group);
    MIRROR_EACH_BY(member, d->options->mirror, PORT, "security_groups", group) {
        const Rs__NeutronPort *port = PORT_OF(member);
        interest_add(d, port->id);
        for (size_t k = 0; k < port->n_fixed_ips; k++)
            put_element(out, port->fixed_ips[k]->ip, version);
        for (size_t k = 0; k < port->n_address_pairs; k++)
            put_element(out, port->address_pairs[k]->ip, version);
    }
    end_set(out, version);
}

static void put_address_group(struct want_draft *d, const char *id, int version)
{
    const struct mirror_record *record = mirror_get(d->options->mirror, ADDRESS_GROUP, id);
    struct text                *out = &d->main->rules;

    begin_set(out, 'a', version, id);
    for (size_t i = 0; record && i < ADDRESS_GROUP_OF(record)->n_addresses; i++)
        put_element(out, ADDRESS_GROUP_OF(record)->addresses[i], version);
    end_set(out, version);
}

/* The type that answers a request. Conntrack knows no reply to the types that are not requests. */
static int icmp_reply_type(int protocol, int type)
{
    enum { ECHO_REPLY = 0, ECHO = 8, TIMESTAMP = 13, INFORMATION = 15, ADDRESS_MASK = 17, ECHO6 = 128, NODE_INFORMATION6 = 139 };

    if (protocol == RULE_ICMPV6)
        return type == ECHO6 || type == NODE_INFORMATION6 ? type + 1 : -1;
    if (type == ECHO)
        return ECHO_REPLY;
    return type == TIMESTAMP || type == INFORMATION || type == ADDRESS_MASK ? type + 1 : -1;
}

static void put_protocol(struct text *out, const Rs__NeutronRule *rule, int protocol, bool reply)
{
    const char *icmp = protocol == RULE_ICMP ? "icmp" : protocol == RULE_ICMPV6 ? "icmpv6" : NULL;
    int64_t     last = rule->has_max ? rule->port_max : 65535;

    if (protocol != RULE_ANY)
        want_text(out, "meta l4proto %d ", protocol);
    if (icmp && rule->has_min)
        want_text(out, "%s type %d ", icmp, reply ? icmp_reply_type(protocol, (int)rule->port_min) : (int)rule->port_min);
    if (icmp && rule->has_max)
        want_text(out, "%s code %d ", icmp, (int)rule->port_max);
    if (rule_has_ports(protocol) && (rule->has_min || rule->has_max))
        want_text(out, "th %s %d-%d ", reply ? "sport" : "dport", rule->has_min ? (int)rule->port_min : 0, (int)last);
}

static void put_rule(struct text *out, const Rs__NeutronRule *rule, bool in, bool reply)
{
    int           version = strcmp(rule->ethertype, "IPv6") == 0 ? 6 : 4, protocol = rule_protocol(rule->protocol);
    const char   *ip = version == 4 ? "ip" : "ip6", *side = in != reply ? "saddr" : "daddr";
    char          text[PREFIX_TEXT_MAX];
    struct prefix prefix;

    if (protocol < 0 || (rule->remote_ip_prefix[0] && (!prefix_or_ip_parse(rule->remote_ip_prefix, &prefix) || prefix.first.version != version)))
        return;   /* Lets nothing through rather than too much. */
    if (version == 6 && protocol == RULE_ICMP)
        protocol = RULE_ICMPV6;
    if (reply && (protocol == RULE_ICMP || protocol == RULE_ICMPV6) && rule->has_min && icmp_reply_type(protocol, (int)rule->port_min) < 0)
        return;
    want_text(out, "  ether type %s ", ip);
    if (rule->remote_group_id[0])
        want_text(out, "%s %s @m%d-%.36s ", ip, side, version, rule->remote_group_id);
    else if (rule->remote_address_group_id[0])
        want_text(out, "%s %s @a%d-%.36s ", ip, side, version, rule->remote_address_group_id);
    else if (rule->remote_ip_prefix[0] && prefix.bits > 0)
        want_text(out, "%s %s %s ", ip, side, prefix_text(prefix, text));
    put_protocol(out, rule, protocol, reply);
    want_text(out, "accept\n");
}

static void put_group(struct want_draft *d, const char *id, bool in, bool reply)
{
    const struct mirror_record *record = mirror_get(d->options->mirror, SECURITY_GROUP, id);
    struct text                *out = &d->main->rules;

    want_text(out, " chain %s%c-%.36s {\n", reply ? "r" : "", in ? 'i' : 'e', id);
    for (size_t i = 0; record && i < SECURITY_GROUP_OF(record)->n_rules; i++)
        if ((strcmp(SECURITY_GROUP_OF(record)->rules[i]->direction, "ingress") == 0) == in)
            put_rule(out, SECURITY_GROUP_OF(record)->rules[i], in, reply);
    want_text(out, " }\n");
}

static void put_groups(struct want_draft *d, const struct names *groups)
{
    struct names *members = NULL, *addresses = NULL;

    for (const struct names *g = groups; g; g = g->next) {
        const struct mirror_record *record = mirror_get(d->options->mirror, SECURITY_GROUP, g->id);
        for (size_t i = 0; record && i < SECURITY_GROUP_OF(record)->n_rules; i++) {
            const Rs__NeutronRule *rule = SECURITY_GROUP_OF(record)->rules[i];
            if (rule->remote_group_id[0])
                names_add(d, &members, rule->remote_group_id);
            if (rule->remote_address_group_id[0])
                names_add(d, &addresses, rule->remote_address_group_id);
        }
    }
    for (const struct names *m = members; m; m = m->next)
        put_members(d, m->id, 4), put_members(d, m->id, 6);
    for (const struct names *a = addresses; a; a = a->next)
        put_address_group(d, a->id, 4), put_address_group(d, a->id, 6);
    for (const struct names *g = groups; g; g = g->next) {
        for (int in = 0; in < 2; in++) {
            put_group(d, g->id, in, false);
            put_group(d, g->id, in, true);
        }
    }
}

/* --- Ports. --- */

/* The address that a guest gives itself on its link (RFC 4291, appendix A). */
static struct ip link_local(const uint8_t mac[6])
{
    const uint8_t  id[8] = { mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5] };
    struct ip address = { .version = 6, .number = (unsigned __int128)0xfe80 << 112 };

    for (int i = 0; i < 8; i++)
        address.number |= (unsigned __int128)id[i] << (56 - 8 * i);
    return address;
}

static void allow_address(struct text *out, struct prefix prefix)
{
    const char *hex = "%s0x%016llx%016llx";
    char        text[PREFIX_TEXT_MAX];

    prefix_text(prefix, text);
    if (prefix.first.version == 4) {
        if (prefix.bits == 0)
            want_text(out, "  ether type arp accept\n  ether type ip accept\n");
        else
            want_text(out, "  arp saddr ip %s accept\n  ip saddr %s accept\n", text, text);
        return;
    }
    /* Who answers for an address (neighbour advertisement, its target is 8 bytes behind the header) must have it as well. */
    unsigned __int128 first = prefix.first.number, last = prefix_last(prefix).number;
    want_text(out, "  icmpv6 type 136 @th,64,128 ");
    want_text(out, hex, "", (unsigned long long)(first >> 64), (unsigned long long)first);
    if (first != last)
        want_text(out, hex, "-", (unsigned long long)(last >> 64), (unsigned long long)last);
    want_text(out, " accept\n  icmpv6 type != 136 %s%s accept\n", prefix.bits ? "ip6 saddr " : "", prefix.bits ? text : "");
    want_text(out, "  meta l4proto != 58 %s%s accept\n", prefix.bits ? "ip6 saddr " : "ether type ip6", prefix.bits ? text : "");
}

/* What may come from the port with this MAC address. DHCP servers and routers are the network's alone. */
static void put_sender(struct text *out, const Rs__NeutronPort *port, const char *name, int number, const uint8_t mac[6])
{
    struct prefix prefix = { .first = link_local(mac), .bits = 128 };
    uint8_t       other[6];

    /* Of tagged frames the rules see what is inside, and other guests what is outside. */
    want_text(out, " chain s-%s-%d {\n  ether type { 0x8100, 0x88a8 } drop\n", name, number);
    want_text(out, "  ether type arp arp saddr ether != %02x:%02x:%02x:%02x:%02x:%02x drop\n", mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
    want_text(out, "  arp saddr ip 0.0.0.0 accept\n"
                   "  ether type ip udp sport 67 udp dport 68 drop\n"
                   "  ether type ip6 udp sport 547 udp dport 546 drop\n"
                   "  icmpv6 type { 134, 137 } drop\n"
                   "  ip saddr 0.0.0.0 udp sport 68 udp dport 67 accept\n"
                   "  ip6 saddr :: icmpv6 type { 131, 132, 133, 135, 143 } accept\n");
    allow_address(out, prefix);
    for (size_t i = 0; i < port->n_fixed_ips; i++)
        if (want_mac(port->mac, other) && memcmp(other, mac, 6) == 0 && prefix_or_ip_parse(port->fixed_ips[i]->ip, &prefix))
            allow_address(out, prefix);
    for (size_t i = 0; i < port->n_address_pairs; i++) {
        const char *own = port->address_pairs[i]->mac[0] ? port->address_pairs[i]->mac : port->mac;
        if (want_mac(own, other) && memcmp(other, mac, 6) == 0 && prefix_or_ip_parse(port->address_pairs[i]->ip, &prefix))
            allow_address(out, prefix);
    }
    want_text(out, "  drop\n }\n");
}

static void put_spoof(struct text *out, const Rs__NeutronPort *port, const char *name)
{
    uint8_t macs[PAIRS_MAX][6];
    int     count = want_mac(port->mac, macs[0]) ? 1 : 0;

    for (size_t i = 0; i < port->n_address_pairs && count < PAIRS_MAX; i++) {
        int k = 0;
        if (!want_mac(port->address_pairs[i]->mac, macs[count]))
            continue;
        while (memcmp(macs[k], macs[count], 6) != 0)
            k++;
        count += k == count;
    }
    for (int i = 0; i < count; i++)
        put_sender(out, port, name, i, macs[i]);
    want_text(out, " chain s-%s {\n", name);
    for (int i = 0; i < count; i++)
        want_text(out, "  ether saddr %02x:%02x:%02x:%02x:%02x:%02x goto s-%s-%d\n", macs[i][0], macs[i][1], macs[i][2], macs[i][3], macs[i][4], macs[i][5], name, i);
    want_text(out, "  drop\n }\n");
}

static bool tracks(const struct want_draft *d, const Rs__NeutronPort *port)
{
    for (size_t i = 0; i < port->n_security_groups; i++) {
        const struct mirror_record *group = mirror_get(d->options->mirror, SECURITY_GROUP, port->security_groups[i]);
        if (group && !SECURITY_GROUP_OF(group)->stateful)
            return false;
    }
    return true;
}

static void put_jumps(struct want_draft *d, const Rs__NeutronPort *port, const char *condition, const char *chain)
{
    for (size_t i = 0; i < port->n_security_groups; i++)
        if (mirror_get(d->options->mirror, SECURITY_GROUP, port->security_groups[i]))
            want_text(&d->main->rules, "  %sjump %s-%.36s\n", condition, chain, port->security_groups[i]);
}

static void put_judges(struct want_draft *d, const Rs__NeutronPort *port, const char *name)
{
    static const char *const always[] = {
        "  udp sport 68 udp dport 67 accept\n  udp sport 546 udp dport 547 accept\n  icmpv6 type " ND_OUT " accept\n",
        "  udp sport 67 udp dport 68 accept\n  udp sport 547 udp dport 546 accept\n  icmpv6 type " ND_IN " accept\n",
    };
    struct text *out = &d->main->rules;

    for (int in = 0; in < 2; in++) {
        want_text(out, " chain %c-%s {\n  ether type arp accept\n", in ? 't' : 'f', name);
        if (port->balancer_id[0] && port->n_security_groups == 0)   /* Its listeners decide. */
            want_text(out, "  accept\n");
        if (tracks(d, port))
            want_text(out, "  meta mark & " MARK_RELATED " != 0 accept\n  meta mark & " MARK_INVALID " != 0 drop\n");
        want_text(out, "%s", always[in]);
        if (in && tunnel_is_narrow(d, port->network_id))   /* The kernel says so itself, and conntrack does not relate that. */
            want_text(out, "  iifname \"rsx-*\" icmp type 3 icmp code 4 accept\n  iifname \"rsx-*\" icmpv6 type 2 accept\n");
        if (tracks(d, port))
            put_jumps(d, port, "meta mark & " MARK_REPLY " != 0 ", in ? "re" : "ri");
        if (tracks(d, port) && !in)   /* The usual rule for all egress would keep every stream going. */
            want_text(out, "  meta mark & " MARK_REPLY " != 0 drop\n");
        put_jumps(d, port, "", in ? "i" : "e");
        want_text(out, "  drop\n }\n");
    }
}

/* A guarded port of this host; its tap's name in 'name'. */
static bool is_guarded(const struct want_draft *d, const Rs__NeutronPort *port, char name[NETWORK_NIC_MAX])
{
    want_name(name, 't', port->id);
    return port->port_security && !want_is_router_port(port) && want_port_here(d, port);
}

/* Sends frames by the name of their port to its chain. */
static void put_gate(struct want_draft *d, const char *chain, const char *hook, int priority, const char *side, char to)
{
    struct text *out = &d->main->rules;
    char         name[NETWORK_NIC_MAX];
    bool         any = false;

    want_text(out, " chain %s {\n  type filter hook %s priority %d\n", chain, hook, priority);
    for (uint32_t i = 0; i < d->port_count; i++) {
        if (!is_guarded(d, d->ports[i], name))
            continue;
        if (!any)
            want_text(out, "  %s vmap { ", side);
        want_text(out, "%s\"%s\" : goto %c-%s", any ? ", " : "", name, to, name);
        any = true;
    }
    want_text(out, "%s }\n", any ? " }\n" : "");
}

/* --- Both tables. --- */

/* A connection over an extra route crosses its network twice. Conntrack forgets a refused connection at the first sight of the
 * reset, so the reset would be invalid on its way from the router. These sets remember it for that long. Each network has
 * its own, so that a port scan fills no other tenant's. */
static void put_network_resets(struct text *out, const char *bridge)
{
    enum { RESETS_MAX = 4096 };

    for (int version = 4; version <= 6; version += 2)
        want_text(out, " set resets%d-%s {\n  type ipv%d_addr . ipv%d_addr . inet_service . inet_service\n"
                       "  size %d\n  flags dynamic,timeout\n  timeout 1s\n }\n", version, bridge, version, version, RESETS_MAX);
    want_text(out, " chain refusal-%s {\n", bridge);
    for (int version = 4; version <= 6; version += 2) {
        const char *ip = version == 4 ? "ip" : "ip6";
        want_text(out, "  ct direction reply ct status & assured == 0 update @resets%d-%s { " RESET_KEY " }\n", version, bridge, ip, ip);
        want_text(out, "  ct state invalid " RESET_KEY " @resets%d-%s meta mark set meta mark | " MARK_REPLY " accept\n", ip, ip, version, bridge);
    }
    want_text(out, " }\n");
}

static void put_resets(struct want_draft *d)
{
    struct text *out = &d->main->rules;

    for (uint32_t i = 0; i < d->net_count; i++)
        if (d->nets[i].here)
            put_network_resets(out, d->nets[i].bridge);
    want_text(out, " chain refusal {\n");
    for (uint32_t i = 0; i < d->net_count; i++)
        if (d->nets[i].here)
            want_text(out, "  iifname \"%s\" goto refusal-%s\n", d->nets[i].bridge, d->nets[i].bridge);
    want_text(out, " }\n");
}

static void put_states(struct want_draft *d)
{
    struct text *out = &d->main->rules;

    want_text(out, "table inet rs\ndelete table inet rs\ntable inet rs {\n chain zone {\n  type filter hook prerouting priority -300\n");
    for (uint32_t i = 0; i < d->net_count; i++)
        if (d->nets[i].here)
            want_text(out, "  iifname \"%s\" ct zone set %u\n", d->nets[i].bridge, d->nets[i].zone);
    want_text(out, " }\n");
    if (!d->options->netns)
        tunnel_put_guard(d, out);
    put_resets(d);
    want_text(out, " chain state {\n  type filter hook forward priority 0\n  iifname != \"rsb-*\" accept\n"
                   "  meta mark set meta mark & 0xfff8ffff\n"
                   "  tcp flags & rst != 0 jump refusal\n"
                   "  ct direction reply ct state established meta mark set meta mark | " MARK_REPLY " accept\n"
                   "  ct state related meta mark set meta mark | " MARK_RELATED " accept\n"
                   "  ct state invalid meta mark set meta mark | " MARK_INVALID "\n }\n}\n");
}

/* Nothing in a tenant network talks to this machine by its bridge, not even by ARP. */
static void put_host_guards(struct want_draft *d)
{
    struct text *out = &d->main->rules;

    want_text(out, " chain input {\n  type filter hook input priority 0\n  iifname \"rst-*\" drop\n  iifname \"rsx-*\" drop\n  iifname \"rsd-*\" drop\n");
    for (uint32_t i = 0; i < d->port_count; i++)
        if (want_is_router_port(d->ports[i]) && want_port_here(d, d->ports[i]) && strcmp(d->ports[i]->device_owner, "network:router_gateway") != 0)
            want_text(out, "  iifname \"rsr-%.11s\" drop\n", d->ports[i]->id);
    want_text(out, " }\n");
    /* Guests reach a machine that is their gateway; its VXLAN port would lead them into any network. */
    if (d->outer && d->options->tunnel_ip)
        want_text(out, " chain tunnels {\n  type filter hook forward priority 8\n  oifname \"rsm-*\" udp dport %d drop\n }\n", WANT_VXLAN_PORT);
}

/* Each host has a DHCP server of its own with one and the same address, for its own guests alone. */
static void put_dhcp(struct want_draft *d)
{
    struct text *out = &d->main->rules;
    char         text[IP_TEXT_MAX];

    want_text(out, " chain dhcp {\n  type filter hook forward priority 9\n");
    if (d->resolver.version) {   /* There is one host, and its servers ask the relay. */
        ip_text(d->resolver, text);
        want_text(out, "  ether type arp accept\n  ip daddr %s meta l4proto { tcp, udp } th dport %d accept\n"
                       "  ip saddr %s meta l4proto { tcp, udp } th sport %d accept\n", text, DNS_RELAY_PORT, text, DNS_RELAY_PORT);
    }
    want_text(out, "  iifname \"rsd-*\" oifname != \"rst-*\" drop\n  oifname \"rsd-*\" iifname != \"rst-*\" drop\n }\n");
}

void want_filters(struct want_draft *d)
{
    struct text  *out = &d->main->rules;
    struct names *groups = NULL;
    char          name[NETWORK_NIC_MAX];

    if (d->main->links == NULL)
        return;
    put_states(d);
    want_text(out, "table bridge rs\ndelete table bridge rs\ntable bridge rs {\n");
    for (uint32_t i = 0; i < d->port_count; i++)
        for (size_t k = 0; is_guarded(d, d->ports[i], name) && k < d->ports[i]->n_security_groups; k++)
            if (mirror_get(d->options->mirror, SECURITY_GROUP, d->ports[i]->security_groups[k]))
                names_add(d, &groups, d->ports[i]->security_groups[k]);
    put_groups(d, groups);
    for (uint32_t i = 0; i < d->port_count; i++)
        if (is_guarded(d, d->ports[i], name)) {
            put_spoof(out, d->ports[i], name);
            put_judges(d, d->ports[i], name);
        }
    put_gate(d, "spoof", "prerouting", -350, "iifname", 's');
    put_gate(d, "from", "forward", 10, "iifname", 'f');
    put_gate(d, "to", "forward", 11, "oifname", 't');
    /* After the rules for claims: a gate that has closed may open again before the node knows that a router has moved. */
    want_text(out, " chain fence {\n  type filter hook forward priority -397\n  meta mark " GATE_MARK " drop\n }\n");
    want_text(out, " chain forged {\n  type filter hook forward priority -399\n");
    /* No guest sends a claim, with or without port security. QEMU's announcements have zeros in place of the revision. */
    want_text(out, "  iifname \"rst-*\" vlan type 0x8035 drop\n");
    want_text(out, "  iifname \"rst-*\" ether type 0x8035 @nh,256,64 != 0 drop\n }\n");
    want_claim_rules(d);
    put_host_guards(d);
    put_dhcp(d);
    dns_divert(d);
    want_dscp(d);
    want_text(out, "}\n");
}
