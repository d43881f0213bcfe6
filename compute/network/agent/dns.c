/* See dns.h. */
#include "compute/network/agent/dns.h"

#include <assert.h>
#include <ctype.h>
#include <strings.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "compute/network/agent/interest.h"
#include "compute/network/firewall/firewall.h"
#include "compute/network/host.h"
#include "compute/network/name_servers.h"
#include "compute/network/router.h"

enum {
    NAME_AT = 20, /* After the headers of UDP and DNS. */
    NAME_BYTES_MAX = 255,
    MATCH_BYTES_MAX = 16,      /* Of one comparison by nftables. */
    RULE_BYTES = 80,           /* A rule has at most this, ... */
    RULE_BYTES_PER_LETTER = 6, /* ... and this. */
    SLAAC_BITS = 64,
    PREFIX6_BITS_MAX = 126,
    CASE_BIT = 0x20,
    TYPE_A = 1,
    TYPE_AAAA = 28,
    ANSWER_BYTES =
        512 - 12 - 4 - 11, /* For the name and its records: without header, type, class and EDNS. */
    A_BYTES = 16,
    AAAA_BYTES = 28,
    TALLY_SLOTS = 256
};

struct dns_name {
    struct dns_name *next;
    const char *project;
    struct slice wire; /* As in a question. */
};

struct dns_tally {
    struct dns_tally *next;
    const char *label;
    size_t bytes[2]; /* Of its A and AAAA records, in all domains. */
};

struct dns_account {
    struct dns_account *next;
    const char *project;
    size_t bytes;
};

/* --- Neighbours. --- */

static bool is_guest(const Rs__NeutronPort *port)
{
    return port->host[0] && !port_holder(port)[0] &&
           !slice_starts(slice_str(port->device_owner), SLICE("network:"));
}

static bool is_interface(const Rs__NeutronPort *port)
{
    return want_is_router_port(port) && strcmp(port->device_owner, "network:router_gateway") != 0;
}

static void add_peer(struct want_draft *d, const struct want_net *net, const char *id,
                     const Rs__NeutronNetwork **peers, uint32_t *count)
{
    const struct mirror_record *record = mirror_get(d->options->mirror, NETWORK, id);

    if (!record || NETWORK_OF(record) == net->network || *count == DNS_PEERS_MAX ||
        strcmp(NETWORK_OF(record)->project_id, net->network->project_id) != 0)
        return;
    for (uint32_t i = 0; i < *count; i++)
        if (peers[i] == NETWORK_OF(record))
            return;
    peers[(*count)++] = NETWORK_OF(record);
    interest_add(d, id);
    MIRROR_EACH_BY(r, d->options->mirror, PORT, "network_id", id)
        interest_add(d, PORT_OF(r)->id);
}

uint32_t dns_peers(struct want_draft *d, const struct want_net *net,
                   const Rs__NeutronNetwork *ret_peers[DNS_PEERS_MAX])
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < net->port_count; i++)
        if (is_guest(net->ports[i]) && strcmp(net->ports[i]->project_id, net->network->project_id) != 0)
            return 0;
    for (uint32_t i = 0; i < net->port_count; i++) {
        if (!is_interface(net->ports[i]))
            continue;
        MIRROR_EACH_BY(r, d->options->mirror, PORT, "device_id", net->ports[i]->device_id)
            if (is_interface(PORT_OF(r)))
                add_peer(d, net, PORT_OF(r)->network_id, ret_peers, &count);
    }
    return count;
}

/* --- Name servers. --- */

const Rs__NeutronSubnet *dns_servers_of(struct want_draft *d, const Rs__NeutronSubnet *subnet)
{
    const Rs__NeutronPort *gateway = name_servers_gateway(d->options->mirror, subnet);

    for (size_t i = 0; gateway && i < gateway->n_fixed_ips; i++)
        interest_add(d, gateway->fixed_ips[i]->subnet_id);
    return name_servers_of(d->options->mirror, subnet);
}

/* On a host without an uplink, an external network ends at the machine. nat.h forwards for that one.
 * An interest in the network would start a round for each of its ports, so the periodic round notices its changes. */
static bool leads_outside(const struct want_draft *d, const char *network_id, const char *host_name)
{
    const struct mirror *mirror = d->options->mirror;
    const struct mirror_record *record = mirror_get(mirror, NETWORK, network_id);
    const struct mirror_record *host = mirror_get(mirror, NETWORK_HOST, host_name);

    if (!record || !host || !host_has_feature(NETWORK_HOST_OF(host), DNS_UPLINK_FEATURE) ||
        !host_reaches(mirror, NETWORK_HOST_OF(host), network_id))
        return false;
    const Rs__NeutronNetwork *network = NETWORK_OF(record);
    return network->external && network->admin_state_up && network->physical_network[0];
}

/* Relayed queries do not pass the router, so they would evade a firewall. */
static bool is_open(struct want_draft *d, const Rs__NeutronPort *port)
{
    interest_add(d, port->id);
    const Rs__FirewallGroup *group = firewall_of_port(d->options->mirror, port->id);
    if (group)
        interest_add(d, group->id);
    return port->admin_state_up && !group;
}

/* Name servers on the gateway's subnets say that the operator wants those used instead of the host's. */
static bool router_allows_relay(struct want_draft *d, const char *id)
{
    const struct mirror *mirror = d->options->mirror;
    const struct mirror_record *router = mirror_get(mirror, ROUTER, id);
    const struct mirror_record *port =
        mirror_by_both(mirror, PORT, "device_id", id, "device_owner", ROUTER_GATEWAY, NULL);

    if (!router || !port)
        return false;
    const Rs__NeutronPort *gateway = PORT_OF(port);
    for (size_t i = 0; i < gateway->n_fixed_ips; i++) {
        const struct mirror_record *subnet = mirror_get(mirror, SUBNET, gateway->fixed_ips[i]->subnet_id);

        interest_add(d, gateway->fixed_ips[i]->subnet_id);
        if (!subnet || SUBNET_OF(subnet)->n_dns_nameservers)
            return false;
    }
    return ROUTER_OF(router)->admin_state_up && ROUTER_OF(router)->enable_snat && is_open(d, gateway) &&
           leads_outside(d, gateway->network_id, ROUTER_OF(router)->host);
}

static bool has_way_out(struct want_draft *d, const struct want_net *net, const Rs__NeutronSubnet *subnet)
{
    for (uint32_t i = 0; i < net->port_count; i++) {
        const Rs__NeutronPort *port = net->ports[i];

        for (size_t j = 0; is_interface(port) && j < port->n_fixed_ips; j++)
            if (strcmp(port->fixed_ips[j]->ip, subnet->gateway_ip) == 0)
                return is_open(d, port) && router_allows_relay(d, port->device_id);
    }
    return subnet->gateway_ip[0] && leads_outside(d, subnet->network_id, d->options->host);
}

/* One dnsmasq serves the whole network, so every subnet must have a way out. */
bool dns_uses_host(struct want_draft *d, const struct want_net *net)
{
    bool needed = false;

    for (uint32_t i = 0; i < net->subnet_count; i++) {
        const Rs__NeutronSubnet *subnet = net->subnets[i];

        if (!has_way_out(d, net, subnet))
            return false;
        needed |= subnet->ip_version == 4 && subnet->enable_dhcp && !subnet->n_dns_nameservers;
    }
    return needed;
}

static bool has_ipv6_server(const Rs__NeutronSubnet *subnet)
{
    for (size_t i = 0; i < subnet->n_dns_nameservers; i++)
        if (strchr(subnet->dns_nameservers[i], ':'))
            return true;
    return false;
}

/* The DHCP port has no IPv6 addresses, so dnsmasq takes one that SLAAC would give it. A longer prefix has no room
 * for that, but its first address is never a port's. False: the subnet has no IPv6 queries to divert. */
static bool own_ipv6(const Rs__NeutronSubnet *subnet, const uint8_t mac[6], struct prefix *ret_prefix,
                     struct ip *ret)
{
    const uint8_t id[8] = {mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5]};

    if (subnet->ip_version != 6 || !subnet->enable_dhcp || !has_ipv6_server(subnet) ||
        !prefix_parse(subnet->cidr, ret_prefix, NULL) || ret_prefix->bits > PREFIX6_BITS_MAX)
        return false;
    *ret = ret_prefix->first;
    if (ret_prefix->bits <= SLAAC_BITS)
        ret->number |= get_u64be(id);
    return true;
}

/* Writes a rule for each name server: the condition, then 'action', or without one the DNAT to dnsmasq. */
static void put_servers(struct text *out, struct prefix prefix, const Rs__NeutronSubnet *servers,
                        struct ip own, const char *action)
{
    const char *family = own.version == 4 ? "ip" : "ip6";
    char from[PREFIX_TEXT_MAX], to[IP_TEXT_MAX];
    struct ip other;

    for (size_t i = 0; i < servers->n_dns_nameservers; i++) {
        if (!ip_parse(servers->dns_nameservers[i], &other) || other.version != own.version ||
            ip_equal(other, own))
            continue;
        want_text(out, "  %s saddr %s %s daddr %s udp dport 53 ", family, prefix_text(prefix, from), family,
                  ip_text(other, to));
        if (action)
            want_text(out, "%s\n", action);
        else
            want_text(out, "dnat %s to %s\n", family, ip_text(own, to));
    }
}

static void put_queries(struct want_draft *d, const struct want_net *net, const Rs__NeutronPort *server,
                        struct text *out, const char *action)
{
    uint8_t mac[6] = {0};
    struct prefix prefix;
    struct ip own;

    for (size_t i = 0; i < server->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = want_subnet_of(d, server->fixed_ips[i]->subnet_id);

        if (subnet && subnet->enable_dhcp && prefix_parse(subnet->cidr, &prefix, NULL) &&
            ip_parse(server->fixed_ips[i]->ip, &own) && own.version == 4)
            put_servers(out, prefix, dns_servers_of(d, subnet), own, action);
    }
    want_mac(server->mac, mac);
    for (uint32_t i = 0; i < net->subnet_count; i++)
        if (own_ipv6(net->subnets[i], mac, &prefix, &own))
            put_servers(out, prefix, net->subnets[i], own, action);
}

const Rs__NeutronPort *dns_stand_in(const struct want_net *net)
{
    static const Rs__NeutronPort port = {.id = "", .mac = "fe:16:3e:00:00:53"};

    for (uint32_t i = 0; i < net->subnet_count; i++)
        if (net->subnets[i]->ip_version == 6 && net->subnets[i]->enable_dhcp &&
            has_ipv6_server(net->subnets[i]))
            return &port;
    return NULL;
}

void dns_receive(struct want_draft *d, struct want_net *net, struct want_space *space, const char *link,
                 const Rs__NeutronPort *server)
{
    struct text *out = &space->rules;
    char text[IP_TEXT_MAX];
    uint8_t mac[6] = {0};
    struct prefix prefix;
    struct ip own;

    assert(space->type == WANT_DHCP && out->size == 0);
    want_text(
        out, "table inet rs\ndelete table inet rs\ntable inet rs {\n chain dns {\n  type nat hook prerouting "
             "priority -100\n");
    size_t empty = out->size;
    put_queries(d, net, server, out, NULL);
    if (out->size == empty) { /* An earlier table may stay: nothing is sent to it. */
        out->size = 0;
        return;
    }
    want_text(out, " }\n}\n");
    net->diverted_to = server;
    want_mac(server->mac, mac);
    for (uint32_t i = 0; i < net->subnet_count; i++) {
        if (!own_ipv6(net->subnets[i], mac, &prefix, &own))
            continue;
        want_address_add(d, space, link, own, prefix.bits, false);
        /* dnsmasq binds only when it starts, which a change of this file makes it do. */
        want_text(&space->conf, "# %s\n", ip_text(own, text));
    }
}

/* --- Names. --- */

static bool is_label(const char *name, struct slice label)
{
    return strncasecmp(name, (const char *)label.data, label.size) == 0 && !name[label.size];
}

bool dns_spend(struct want_draft *d, const char *project, size_t bytes)
{
    struct dns_account **at = &d->dns_accounts;

    while (*at && strcmp((*at)->project, project) != 0)
        at = &(*at)->next;
    if (!*at)
        *at = arena_new(d->arena, struct dns_account);
    if (!*at)
        return false;
    (*at)->project = project;
    if ((*at)->bytes + bytes > DNS_PROJECT_BYTES_MAX || d->dns_bytes + bytes > DNS_HOST_BYTES_MAX)
        return false;
    (*at)->bytes += bytes;
    d->dns_bytes += bytes;
    return true;
}

static struct dns_tally *tally_of(struct want_draft *d, struct want_net *net, struct slice label)
{
    uint32_t hash = 0;

    if (!net->tallies)
        net->tallies = arena_array(d->arena, struct dns_tally *, TALLY_SLOTS);
    if (!net->tallies)
        return NULL;
    for (size_t i = 0; i < label.size; i++)
        hash = hash * 31 + (label.data[i] | CASE_BIT);
    struct dns_tally **at = &net->tallies[hash % TALLY_SLOTS];
    while (*at && !is_label((*at)->label, label))
        at = &(*at)->next;
    if (*at)
        return *at;
    const char *copy = arena_str(d->arena, label);
    *at = copy ? arena_new(d->arena, struct dns_tally) : NULL;
    if (*at)
        (*at)->label = copy;
    return *at;
}

bool dns_fits(struct want_draft *d, struct want_net *net, struct slice label, const char *domain, int version)
{
    size_t name = label.size + strlen(domain) + 3, record = version == 4 ? A_BYTES : AAAA_BYTES;

    if (!net->diverted_to)
        return true;
    struct dns_tally *tally = tally_of(d, net, label);
    d->failed |= !tally;
    /* dnsmasq may add the address of a lease. */
    if (!tally || name + tally->bytes[version == 6] + 2 * record > ANSWER_BYTES)
        return false;
    tally->bytes[version == 6] += record;
    return true;
}

/* dnsmasq would answer with the other project's address as well. */
static bool is_contested(const struct want_net *net, const char *project, struct slice label)
{
    for (uint32_t i = 0; i < net->port_count; i++)
        if (is_label(net->ports[i]->dns_name, label) && strcmp(net->ports[i]->project_id, project) != 0)
            return true;
    return false;
}

/* 'dotted' begins with a dot. Each dot becomes the length of the label after it. */
static void add_wire(struct want_draft *d, struct want_net *net, const char *project, char *dotted)
{
    struct dns_name *name = dotted ? arena_new(d->arena, struct dns_name) : NULL;

    d->failed |= !name;
    if (!name || strlen(dotted) >= NAME_BYTES_MAX)
        return;
    *name = (struct dns_name){net->names, project, slice_of(dotted, strlen(dotted) + 1)};
    net->names = name;
    for (size_t size; *dotted; dotted += size + 1) {
        size = strcspn(dotted + 1, ".");
        *dotted = (char)size;
    }
}

void dns_add_name(struct want_draft *d, struct want_net *net, const Rs__NeutronPort *port, struct slice label,
                  const char *domain)
{
    size_t bytes =
        2 * (RULE_BYTES + RULE_BYTES_PER_LETTER * label.size) + RULE_BYTES_PER_LETTER * strlen(domain);

    if (!net->diverted_to || (!is_guest(port) && !port->dns_name[0]) ||
        !dns_spend(d, port->project_id, bytes) || is_contested(net, port->project_id, label))
        return;
    add_wire(d, net, port->project_id, arena_printf(d->arena, ".%.*s", SLICE_ARG(label)));
    add_wire(d, net, port->project_id, arena_printf(d->arena, ".%.*s.%s", SLICE_ARG(label), domain));
}

static void put_match(struct text *out, struct slice wire)
{
    for (size_t at = 0; at < wire.size; at += MATCH_BYTES_MAX) {
        size_t size = wire.size - at < MATCH_BYTES_MAX ? wire.size - at : MATCH_BYTES_MAX;
        uint8_t mask[MATCH_BYTES_MAX], value[MATCH_BYTES_MAX];
        char mask_hex[2 * MATCH_BYTES_MAX + 1] = "", value_hex[2 * MATCH_BYTES_MAX + 1] = "";

        for (size_t i = 0; i < size; i++) {
            mask[i] = isalpha(wire.data[at + i]) ? UINT8_MAX - CASE_BIT : UINT8_MAX;
            value[i] = wire.data[at + i] & mask[i];
        }
        hex_encode(mask_hex, mask, size);
        hex_encode(value_hex, value, size);
        want_text(out, " @th,%zu,%zu & 0x%s == 0x%s", 8 * (NAME_AT + at), 8 * size, mask_hex, value_hex);
    }
}

/* "n-PORT-SIZE" has the names of one size, after which "n-PORT" finds the type. "q-PORT" picks the queries. Only
 * the port's own project counts: nobody else may take names away from its name servers. */
static void put_names(struct want_draft *d, const struct want_net *net, const Rs__NeutronPort *port)
{
    struct text *out = &d->main->rules;
    bool sizes[NAME_BYTES_MAX + 1] = {0};
    uint8_t mac[6] = {0};

    want_mac(net->diverted_to->mac, mac);
    for (const struct dns_name *name = net->names; name; name = name->next)
        sizes[name->wire.size] |= strcmp(name->project, port->project_id) == 0;
    for (size_t size = 0; size <= NAME_BYTES_MAX; size++) {
        if (!sizes[size])
            continue;
        want_text(out, " chain n-%.11s-%zu {\n", port->id, size);
        for (const struct dns_name *name = net->names; name; name = name->next) {
            if (name->wire.size != size || strcmp(name->project, port->project_id) != 0)
                continue;
            want_text(out, " ");
            put_match(out, name->wire);
            want_text(out, " ether daddr set %02x:%02x:%02x:%02x:%02x:%02x accept\n", mac[0], mac[1], mac[2],
                      mac[3], mac[4], mac[5]);
        }
        want_text(out, " }\n");
    }
    want_text(out, " chain n-%.11s {\n", port->id);
    for (size_t size = 0; size <= NAME_BYTES_MAX; size++)
        for (int v6 = 0; sizes[size] && v6 < 2; v6++)
            want_text(out, "  @th,%zu,16 %d jump n-%.11s-%zu\n", 8 * (NAME_AT + size),
                      v6 ? TYPE_AAAA : TYPE_A, port->id, size);
    want_text(out, " }\n chain q-%.11s {\n", port->id);
    const char *action = arena_printf(d->arena, "goto n-%.11s", port->id);
    d->failed |= !action;
    put_queries(d, net, net->diverted_to, out, action);
    want_text(out, " }\n");
}

/* The ports of a project on this host share the chains of the first one. NULL: its queries are not diverted. */
static const Rs__NeutronPort *first_of_project(const struct want_draft *d, const struct want_net *net,
                                               const Rs__NeutronPort *port)
{
    if (!net->diverted_to || !is_guest(port) || !want_port_here(d, port))
        return NULL;
    for (const Rs__NeutronPort **first = net->ports;; first++)
        if (is_guest(*first) && want_port_here(d, *first) &&
            strcmp((*first)->project_id, port->project_id) == 0)
            return *first;
}

void dns_divert(struct want_draft *d)
{
    struct text *out = &d->main->rules, taps = {.limit = WANT_TEXT_MAX};
    char tap[NETWORK_NIC_MAX];

    for (const struct want_net *net = d->nets; net < d->nets + d->net_count; net++) {
        for (uint32_t i = 0; i < net->port_count; i++) {
            const Rs__NeutronPort *first = first_of_project(d, net, net->ports[i]);

            if (!first)
                continue;
            if (first == net->ports[i])
                put_names(d, net, first);
            want_name(tap, 't', net->ports[i]->id);
            want_text(&taps, "%s\"%s\" : goto q-%.11s", taps.size ? ", " : "", tap, first->id);
        }
    }
    if (taps.size) {
        want_text(
            out, " chain dns {\n  type filter hook prerouting priority -340\n  udp dport 53 iifname vmap { ");
        text_add(out, text_slice(&taps));
        want_text(out, " }\n }\n");
    }
    d->failed |= taps.failed;
    text_done(&taps);
}
