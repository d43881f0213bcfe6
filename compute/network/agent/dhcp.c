/* compute/network/agent/dhcp.c - configurations of dnsmasq.
 *
 * A network's own server knows exactly its ports, and answers nobody else. Each host with guests of a network has one, with the same address: no
 * guest depends on another host for it. Routers advertise themselves in IPv6 networks, and are the DHCPv6 server there.
 *
 * What users may write (options of ports, names) is only in files that dnsmasq reads leniently: a line that it does not understand is logged
 * there and costs its port that line. No such text has a line end or a control character. */
#include <ctype.h>
#include <stdio.h>

#include "compute/network/agent/dns.h"
#include "compute/network/agent/dns_relay.h"
#include "compute/network/agent/nat.h"
#include "compute/network/agent/want.h"

enum { LEASE_S = 86400, OPTION_MAX = 512, ADVERTISE_S = 30 };
#define DOMAIN "openstacklocal"

/* Letters, digits, dashes, and those in 'more'. */
static bool is_name(const char *text, const char *more, size_t size_max)
{
    size_t size = 0;

    while (text[size] && (isalnum((unsigned char)text[size]) || text[size] == '-' || strchr(more, text[size])))
        size++;
    return size > 0 && size < size_max && text[size] == '\0';
}

static bool is_line(const char *text)
{
    size_t size = 0;

    while (text[size] && !iscntrl((unsigned char)text[size]))
        size++;
    return size < OPTION_MAX && text[size] == '\0';
}

/* "example.org." without the dot at its end. */
static void domain_of(const Rs__NeutronNetwork *network, char out[256])
{
    bool own = is_name(network->dns_domain, ".", 254);

    for (const char *label = network->dns_domain; own && *label; label += *label == '.') {
        size_t letters = strcspn(label, ".");
        own = letters > 0 && letters < 64;
        label += letters;
    }
    snprintf(out, 256, "%s", own ? network->dns_domain : DOMAIN);
    size_t size = strlen(out);
    if (size > 1 && out[size - 1] == '.')
        out[size - 1] = '\0';
}

static void put_host_name(struct text *out, const Rs__NeutronPort *port, const char *ip)
{
    char name[IP_TEXT_MAX];

    if (is_name(port->dns_name, "", 64)) {
        want_text(out, "%s", port->dns_name);
        return;
    }
    snprintf(name, sizeof name, "%s", ip);
    for (char *c = name; *c; c++)
        *c = *c == '.' || *c == ':' ? '-' : *c;
    want_text(out, "host-%s", name);
}

static void put_names(struct want_draft *d, struct want_net *net, struct want_space *space, const Rs__NeutronPort *port, const char *domain)
{
    struct text label = { .limit = OPTION_MAX };
    char        text[IP_TEXT_MAX];

    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = want_subnet_of(d, port->fixed_ips[i]->subnet_id);
        struct ip                ip;
        if (subnet == NULL || !subnet->enable_dhcp || !ip_parse(port->fixed_ips[i]->ip, &ip))
            continue;
        bool repeated = label.size && port->dns_name[0];
        label.size = 0;
        put_host_name(&label, port, ip_text(ip, text));
        if (label.failed)
            break;
        struct slice name = text_slice(&label);
        if (strcmp(port->network_id, net->network->id) != 0 && !dns_spend(d, port->project_id, IP_TEXT_MAX + 2 * name.size + strlen(domain)))
            break;
        if (!port->dns_name[0] || dns_fits(d, net, name, domain, ip.version))
            want_text(&space->names, "%s %.*s.%s %.*s\n", text, SLICE_ARG(name), domain, SLICE_ARG(name));
        if (!repeated)
            dns_add_name(d, net, port, name, domain);
    }
    d->failed |= label.failed;
    text_done(&label);
}

static void put_peer_names(struct want_draft *d, struct want_net *net, struct want_space *space, const char *own_domain)
{
    const Rs__NeutronNetwork *peers[DNS_PEERS_MAX];
    char                      domain[256];

    for (uint32_t i = 0, count = dns_peers(d, net, peers); i < count; i++) {
        domain_of(peers[i], domain);
        if (strcmp(domain, own_domain) != 0)
            want_text(&space->conf, "local=/%s/\n", domain);
        MIRROR_EACH_BY(r, d->options->mirror, PORT, "network_id", peers[i]->id)
            if (strcmp(PORT_OF(r)->project_id, net->network->project_id) == 0)
                put_names(d, net, space, PORT_OF(r), domain);
    }
}

/* One port: its lease in 'version', its options. */
static void put_port(struct want_draft *d, struct want_space *space, const Rs__NeutronPort *port, int version)
{
    uint8_t mac[6];
    char    text[IP_TEXT_MAX];

    for (size_t i = 0; i < port->n_fixed_ips && want_mac(port->mac, mac); i++) {
        const Rs__NeutronSubnet *subnet = want_subnet_of(d, port->fixed_ips[i]->subnet_id);
        struct ip           ip;
        if (subnet == NULL || !subnet->enable_dhcp || !ip_parse(port->fixed_ips[i]->ip, &ip))
            continue;
        ip_text(ip, text);
        if (ip.version != version)
            continue;
        want_text(&space->hosts, "%02x:%02x:%02x:%02x:%02x:%02x,", mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
        if (port->n_dhcp_options)
            want_text(&space->hosts, "set:p-%.11s,", port->id);
        put_host_name(&space->hosts, port, text);
        want_text(&space->hosts, version == 4 ? ",%s\n" : ",[%s]\n", text);
    }
    for (size_t i = 0; i < port->n_dhcp_options; i++) {
        const Rs__NeutronDhcpOption *option = port->dhcp_options[i];
        if ((option->ip_version == 6) != (version == 6) || !is_name(option->name, "", 64) || !is_line(option->value))
            continue;
        bool number = strspn(option->name, "0123456789") == strlen(option->name);
        want_text(&space->options, "tag:p-%.11s,%s%s,%s\n", port->id, number ? "" : version == 6 ? "option6:" : "option:", option->name, option->value);
    }
}

/* 'own': the server's address in this subnet. */
static void put_subnet(struct want_draft *d, struct want_space *space, const struct want_net *net, const Rs__NeutronSubnet *subnet, int number, struct ip own)
{
    struct text   *out = &space->options;
    struct prefix  prefix;
    struct ip address;
    char           text[PREFIX_TEXT_MAX], mask[IP_TEXT_MAX], server[IP_TEXT_MAX];

    if (!prefix_parse(subnet->cidr, &prefix, NULL))
        return;
    ip_text(own, server);
    address = (struct ip) { .version = 4, .number = prefix.bits ? 0xffffffffu << (32 - prefix.bits) & 0xffffffffu : 0 };
    want_text(&space->conf, "dhcp-range=set:s%d,%s,static,%s,%d\n", number, ip_text(prefix.first, text), ip_text(address, mask), LEASE_S);

    bool gateway = ip_parse(subnet->gateway_ip, &address);
    ip_text(address, text);
    want_text(out, gateway ? "tag:s%d,option:router,%s\n" : "tag:s%d,option:router\n", number, text);
    want_text(out, "tag:s%d,option:mtu,%u\n", number, net->mtu);
    const Rs__NeutronSubnet *servers = dns_servers_of(d, subnet);
    if (servers->n_dns_nameservers) {
        want_text(out, "tag:s%d,option:dns-server", number);
        for (size_t i = 0; i < servers->n_dns_nameservers; i++)
            if (ip_parse(servers->dns_nameservers[i], &address) && address.version == 4)
                want_text(out, ",%s", ip_text(address, mask));
        want_text(out, "\n");
    }
    /* Who reads these (the second number is Microsoft's) ignores option 3, so the default route is among them. */
    for (int i = 0; i < 2; i++) {
        want_text(out, "tag:s%d,%d," WANT_METADATA "/32,%s", number, i ? 249 : 121, server);
        for (size_t k = 0; k < subnet->n_host_routes; k++) {
            char to[PREFIX_TEXT_MAX];
            if (prefix_parse(subnet->host_routes[k]->destination, &prefix, NULL) && ip_parse(subnet->host_routes[k]->nexthop, &address) &&
                address.version == 4)
                want_text(out, ",%s,%s", prefix_text(prefix, to), ip_text(address, mask));
        }
        want_text(out, gateway ? ",0.0.0.0/0,%s\n" : "\n", text);
    }
}

/* What all of them have in common. Paths are of files that server.c writes. */
static void begin(struct want_draft *d, struct want_space *space)
{
    const char *at = d->options->directory;

    want_text(&space->conf, "user=root\ngroup=root\nno-hosts\nno-resolv\nbind-interfaces\nexcept-interface=lo\ndhcp-authoritative\n"
                            "quiet-dhcp\nquiet-dhcp6\nquiet-ra\n");
    want_text(&space->conf, "pid-file=%s/%s/pid\n", at, space->name);
    want_text(&space->conf, "dhcp-hostsfile=%s/%s/hosts\n", at, space->name);
    want_text(&space->conf, "dhcp-optsfile=%s/%s/options\n", at, space->name);
    want_text(&space->conf, "addn-hosts=%s/%s/names\n", at, space->name);
    want_text(&space->conf, "dhcp-leasefile=%s/%s/leases\n", at, space->name);
}

void want_dhcp(struct want_draft *d, struct want_net *net)
{
    const Rs__NeutronPort *port = NULL;
    struct ip         metadata, own;
    char                   name[NETWORK_NIC_MAX] = "", domain[256];
    int                    subnets = 0;

    for (uint32_t i = 0; i < net->port_count && port == NULL; i++)
        if (strcmp(net->ports[i]->device_owner, "network:dhcp") == 0 && net->ports[i]->n_fixed_ips > 0)
            port = net->ports[i];
    if (port == NULL)
        port = dns_stand_in(net);
    if (port == NULL || texts_have(net->network->without_dhcp, net->network->n_without_dhcp, d->options->host) || !ip_parse(WANT_METADATA, &metadata))
        return;
    want_name(name, 'd', net->network->id);
    struct want_space *space = want_space_add(d, WANT_DHCP, net->network->id);
    struct want_link  *link = space ? want_veth_add(d, net, space, name) : NULL;
    if (link == NULL)
        return;
    want_mac(port->mac, link->mac);
    if (port->id[0])
        want_made(d, net, port, NULL);
    want_address_add(d, space, name, metadata, 32, false);
    domain_of(net->network, domain);
    begin(d, space);
    want_text(&space->conf, "interface=%s\ndomain=%s\nlocal=/%s/\ndomain-needed\nlocalise-queries\n", name, domain, domain);
    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = want_subnet_of(d, port->fixed_ips[i]->subnet_id);
        struct prefix            prefix;
        if (subnet == NULL || !ip_parse(port->fixed_ips[i]->ip, &own) || !prefix_parse(subnet->cidr, &prefix, NULL))
            continue;
        want_address_add(d, space, name, own, prefix.bits, false);
        if (own.version == 4 && subnet->enable_dhcp)
            put_subnet(d, space, net, subnet, subnets++, own);
    }
    /* bogus-priv keeps reverse lookups from listing the operator's private networks. */
    if (dns_uses_host(d, net) && ip_parse(DNS_RELAY_LOOPBACK, &space->relay))
        want_text(&space->conf, "bogus-priv\n" DNS_RELAY_CONF, DNS_RELAY_LOOPBACK, DNS_RELAY_PORT);
    dns_receive(d, net, space, name, port);
    for (uint32_t i = 0; i < net->port_count; i++) {
        put_port(d, space, net->ports[i], 4);
        put_names(d, net, space, net->ports[i], domain);
    }
    put_peer_names(d, net, space, domain);
}

/* Queries go through the network's router, so an isolated network stays isolated. */
void want_forward_dns(struct want_draft *d, struct want_space *space)
{
    const struct want_net *net = want_net_of(d, space->id);
    char                   text[IP_TEXT_MAX];
    struct ip              router;

    for (uint32_t i = 0; i < net->port_count; i++) {
        const Rs__NeutronPort      *port = net->ports[i];
        const struct mirror_record *record = want_is_router_port(port) ? mirror_get(d->options->mirror, ROUTER, port->device_id) : NULL;
        const struct want_net      *outside = record ? want_net_of(d, ROUTER_OF(record)->gateway_network_id) : NULL;
        if (outside == NULL || outside == net || outside->machine[0] == '\0' || port->n_fixed_ips == 0)
            continue;
        const Rs__NeutronSubnet *subnet = want_subnet_of(d, port->fixed_ips[0]->subnet_id);
        if (subnet && subnet->enable_dhcp && ip_parse(port->fixed_ips[0]->ip, &router) && router.version == 4) {
            want_route_add(d, space, (struct prefix) { d->resolver, 32 }, router);
            break;
        }
    }
    if (!space->relay.version && (space->routes || net->machine[0]))
        want_text(&space->conf, DNS_RELAY_CONF, ip_text(d->resolver, text), DNS_RELAY_PORT);
}

/* --- IPv6: by routers. --- */

static void put_prefix6(struct want_draft *d, struct want_space *space, const Rs__NeutronSubnet *subnet, struct prefix prefix, int number)
{
    bool           stateful = strcmp(subnet->ipv6_ra_mode, "dhcpv6-stateful") == 0, stateless = strcmp(subnet->ipv6_ra_mode, "dhcpv6-stateless") == 0;
    char           text[IP_TEXT_MAX];
    struct ip server;
    bool           any = false;

    want_text(&space->conf, "dhcp-range=set:s%d,%s,%s,%d,%d\n", number, ip_text(prefix.first, text), stateful ? "static" : stateless ? "ra-stateless" :
              "slaac,ra-only", prefix.bits, LEASE_S);
    for (size_t i = 0; i < subnet->n_dns_nameservers; i++) {
        if (!ip_parse(subnet->dns_nameservers[i], &server) || server.version != 6)
            continue;
        if (!any)
            want_text(&space->options, "tag:s%d,option6:dns-server", number);
        want_text(&space->options, ",[%s]", ip_text(server, text));
        any = true;
    }
    if (any)
        want_text(&space->options, "\n");
    const struct want_net *net = stateful ? want_net_of(d, subnet->network_id) : NULL;
    for (uint32_t i = 0; net && i < net->port_count; i++)
        put_port(d, space, net->ports[i], 6);
}

void want_advertise(struct want_draft *d, struct want_space *space, const Rs__NeutronPort *port, const char *link, uint32_t mtu)
{
    bool any = false;

    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = want_subnet_of(d, port->fixed_ips[i]->subnet_id);
        struct prefix            prefix;
        if (subnet == NULL || subnet->ip_version != 6 || subnet->ipv6_ra_mode[0] == '\0' || !prefix_parse(subnet->cidr, &prefix, NULL))
            continue;
        if (space->conf.size == 0) {
            begin(d, space);
            want_text(&space->conf, "port=0\nenable-ra\n");
        }
        if (!any)
            want_text(&space->conf, "interface=%s\nra-param=%s,mtu:%u,%d\n", link, link, mtu, ADVERTISE_S);
        any = true;
        put_prefix6(d, space, subnet, prefix, (int)(space->advertised++));
    }
}
