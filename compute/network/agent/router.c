/* compute/network/agent/router.c - routers: a namespace with a veth into each of its networks. IPv4 is translated at the gateway, IPv6 is not.
 *
 * Floating IPs are addresses of the gateway's link. A guest that calls another by its floating IP is translated on both sides, so that answers
 * come back through the router. */
#include <netinet/in.h>
#include <stdlib.h>

#include "compute/network/agent/firewall.h"
#include "compute/network/agent/interest.h"
#include "compute/network/agent/vpn.h"

struct router {
    const Rs__NeutronRouter      *router;
    struct want_space            *space;
    const Rs__NeutronFloatingIp **floating;   /* Its, sorted by id. */
    uint32_t                      floating_count;
    char                          gateway[NETWORK_NIC_MAX];   /* The link; "": none. */
};

void want_prefix_add(struct want_draft *d, struct want_prefix **list, struct prefix prefix)
{
    struct want_prefix *entry = arena_new(d->arena, struct want_prefix);

    d->failed |= entry == NULL;
    if (entry == NULL)
        return;
    *entry = (struct want_prefix) { .next = *list, .prefix = prefix };
    *list = entry;
}

bool want_prefix_has(const struct want_prefix *list, struct ip address)
{
    while (list && !prefix_has(list->prefix, address))
        list = list->next;
    return list != NULL;
}

static bool read_floating(struct want_draft *d, struct router *r)
{
    const struct mirror *mirror = d->options->mirror;

    r->floating = arena_array(d->arena, const Rs__NeutronFloatingIp *, mirror_count_by(mirror, FLOATING_IP, "router_id", r->router->id) + 1);
    if (r->floating == NULL)
        return false;
    MIRROR_EACH_BY(f, mirror, FLOATING_IP, "router_id", r->router->id) {
        r->floating[r->floating_count++] = FLOATING_IP_OF(f);
        interest_add(d, FLOATING_IP_OF(f)->id);
    }
    return true;
}

/* --- Links. --- */

static void add_port(struct want_draft *d, struct router *r, struct want_net *net, const Rs__NeutronPort *port)
{
    bool           gateway = strcmp(port->device_owner, "network:router_gateway") == 0;
    char           name[NETWORK_NIC_MAX] = "";
    struct ip address;
    struct prefix  prefix;

    if (r->space == NULL)
        r->space = want_space_add(d, WANT_ROUTER, r->router->id);
    want_name(name, 'r', port->id);
    struct want_link *link = r->space ? want_veth_add(d, net, r->space, name) : NULL;
    if (link == NULL)
        return;
    want_mac(port->mac, link->mac);
    link->up = port->admin_state_up;
    if (gateway)
        memcpy(r->gateway, name, sizeof name);
    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = want_subnet_of(d, port->fixed_ips[i]->subnet_id);
        if (subnet == NULL || !ip_parse(port->fixed_ips[i]->ip, &address) || !prefix_parse(subnet->cidr, &prefix, NULL))
            continue;
        want_address_add(d, r->space, name, address, prefix.bits, true);
        if (gateway && address.version == 4 && r->space->source.version == 0)
            r->space->source = address;
        if (address.version == 4)
            want_prefix_add(d, gateway ? &r->space->external : &r->space->inside, prefix);
        if (gateway && ip_parse(subnet->gateway_ip, &address))
            want_route_add(d, r->space, (struct prefix) { .first = { .version = address.version } }, address);
    }
    if (!gateway)
        want_advertise(d, r->space, port, name, net->mtu);
}

/* --- Translation. --- */

static void add_nat(struct want_draft *d, struct router *r, struct want_nat wanted)
{
    struct want_nat *nat = arena_new(d->arena, struct want_nat);

    d->failed |= nat == NULL;
    if (nat == NULL)
        return;
    *nat = wanted;
    nat->next = r->space->nat;
    r->space->nat = nat;
}

static void put_forwardings(struct want_draft *d, struct router *r, const Rs__NeutronFloatingIp *floating, struct ip outer)
{
    char           out[IP_TEXT_MAX], in[IP_TEXT_MAX];
    struct ip inner;

    for (size_t i = 0; i < floating->n_forwardings; i++) {
        const Rs__NeutronForwarding *f = floating->forwardings[i];
        bool                         tcp = strcmp(f->protocol, "tcp") == 0;
        if (!ip_parse(f->internal_ip, &inner) || inner.version != 4 || (!tcp && strcmp(f->protocol, "udp") != 0))
            continue;
        want_text(&r->space->rules, "  ip daddr %s %s dport %u dnat to %s:%u\n", ip_text(outer, out), tcp ? "tcp" : "udp",
                  (unsigned)f->external_port & 0xffff, ip_text(inner, in), (unsigned)f->internal_port & 0xffff);
        add_nat(d, r, (struct want_nat) { .outer = outer, .inner = inner, .protocol = tcp ? IPPROTO_TCP : IPPROTO_UDP,
                                          .outer_port = (uint16_t)f->external_port, .inner_port = (uint16_t)f->internal_port });
    }
}

/* Floating IPs as elements of a map; 'out': from the inner address to the outer one. A key that is there twice would spoil it all. */
static void put_map(struct router *r, bool out)
{
    char a[IP_TEXT_MAX], b[IP_TEXT_MAX];
    int  count = 0;

    for (const struct want_nat *n = r->space->nat, *m; n; n = n->next) {
        for (m = r->space->nat; !ip_equal(out ? m->inner : m->outer, out ? n->inner : n->outer); m = m->next) { }
        if (m != n)
            continue;
        want_text(&r->space->rules, "%s%s : %s", count++ ? ", " : "", ip_text(out ? n->inner : n->outer, a), ip_text(out ? n->outer : n->inner, b));
    }
}

/* Whoever shares the external network could otherwise use the gateway as a next hop to private addresses. */
static void put_border(struct want_draft *d, struct router *r)
{
    want_text(&r->space->rules, " chain border {\n  type filter hook forward priority -20\n  iifname != \"%s\" accept\n"
                                "  ct status & (snat | dnat) != 0 accept\n%s  drop\n }\n",
              r->gateway, vpn_on_router(d->options->mirror, r->router->id) ? "  meta ipsec exists accept\n" : "");
}

/* Only guests ask for metadata, or have an address from inside, which security groups may trust. */
static void put_guard(struct want_draft *d, struct router *r)
{
    struct text *out = &r->space->rules;
    char         text[PREFIX_TEXT_MAX];

    want_text(out, " chain guard {\n  type filter hook prerouting priority -300\n  iifname != \"%s\" accept\n  ip daddr " WANT_METADATA " drop\n", r->gateway);
    if (vpn_on_router(d->options->mirror, r->router->id))
        want_text(out, "  meta ipsec exists accept\n");
    for (const struct want_prefix *p = r->space->inside; p; p = p->next)
        if (p->prefix.bits > 0)   /* A wide route may cover the external network, hence the look-up. */
            want_text(out, "  ip saddr %s fib saddr . iif oif missing drop\n", prefix_text(p->prefix, text));
    /* The border sees only what is forwarded, and the router has private addresses of its own. */
    for (const struct want_address *a = r->space->addresses; a && r->space->snat; a = a->next)
        if (a->address.version == 4 && strcmp(a->link, r->gateway) != 0)
            want_text(out, "  ip daddr %s drop\n", ip_text(a->address, text));
    want_text(out, " }\n");
}

static void put_rules(struct want_draft *d, struct router *r)
{
    struct text   *out = &r->space->rules;
    struct ip outer, inner;
    char           source[IP_TEXT_MAX], text[PREFIX_TEXT_MAX];

    want_text(out, "table ip rs\ndelete table ip rs\ntable ip rs {\n");
    r->space->snat = r->router->enable_snat;
    if (r->gateway[0] && r->space->snat)
        put_border(d, r);
    if (r->gateway[0] == '\0' || r->space->source.version != 4) {
        want_text(out, "}\n");
        return;
    }
    for (uint32_t i = 0; i < r->floating_count; i++) {
        const Rs__NeutronFloatingIp *f = r->floating[i];
        if (!ip_parse(f->address, &outer) || outer.version != 4)
            continue;
        want_address_add(d, r->space, r->gateway, outer, 32, true);
        if (f->port_id[0] && ip_parse(f->fixed_ip, &inner) && inner.version == 4)
            add_nat(d, r, (struct want_nat) { .outer = outer, .inner = inner });
    }
    put_guard(d, r);
    const struct want_nat *floating = r->space->nat;
    ip_text(r->space->source, source);
    want_text(out, " chain source {\n");
    if (floating) {
        want_text(out, "  snat to ip saddr map { ");
        put_map(r, true);
        want_text(out, " }\n");
    }
    /* Without SNAT only they get out; between guests it is needed all the same. */
    if (r->router->enable_snat)
        want_text(out, "  snat to %s\n", source);
    else
        want_text(out, "  oifname != \"%s\" snat to %s\n", r->gateway, source);
    want_text(out, " }\n chain out {\n  type nat hook postrouting priority 100\n  iifname { \"%s\", \"" VPN_TUN "\" } accept\n"
                   "  oifname != \"%s\" ct status & dnat == 0 accept\n", r->gateway, r->gateway);
    for (const struct want_prefix *p = r->space->inside; p; p = p->next)
        want_text(out, "  ip saddr %s goto source\n", prefix_text(p->prefix, text));
    want_text(out, " }\n chain in {\n  type nat hook prerouting priority -100\n");
    if (floating) {
        want_text(out, "  dnat to ip daddr map { ");
        put_map(r, false);
        want_text(out, " }\n");
    }
    for (uint32_t i = 0; i < r->floating_count; i++)
        if (r->floating[i]->port_id[0] == '\0' && ip_parse(r->floating[i]->address, &outer) && outer.version == 4)
            put_forwardings(d, r, r->floating[i], outer);
    want_text(out, " }\n}\n");
}

/* --- All of them. --- */

static void want_router(struct want_draft *d, const Rs__NeutronRouter *router)
{
    struct router  r = { .router = router };
    struct ip metadata, via;
    struct prefix  to;

    for (uint32_t i = 0; i < d->net_count; i++)
        for (uint32_t k = 0; d->nets[i].here && k < d->nets[i].port_count; k++)
            if (want_is_router_port(d->nets[i].ports[k]) && strcmp(d->nets[i].ports[k]->device_id, router->id) == 0)
                add_port(d, &r, &d->nets[i], d->nets[i].ports[k]);
    if (r.space == NULL)
        return;
    const struct want_prefix *connected = r.space->inside;
    for (size_t i = 0; i < router->n_routes; i++) {
        if (!prefix_parse(router->routes[i]->destination, &to, NULL) || !ip_parse(router->routes[i]->nexthop, &via))
            continue;
        want_route_add(d, r.space, to, via);
        if (to.first.version == 4 && want_prefix_has(connected, via))
            want_prefix_add(d, &r.space->inside, to);
    }
    if (ip_parse(WANT_METADATA, &metadata))
        want_address_add(d, r.space, "lo", metadata, 32, false);
    d->failed |= !read_floating(d, &r);
    if (!d->failed)
        put_rules(d, &r);
    want_firewalls(d, r.space, router);
    want_vpns(d, r.space, router);
    want_meters(d, r.space, router, r.gateway);
}

void want_routers(struct want_draft *d)
{
    MIRROR_EACH_BY(r, d->options->mirror, ROUTER, "host", d->options->host)
        if (ROUTER_OF(r)->admin_state_up && want_carries(d, ROUTER_OF(r)->host, ROUTER_OF(r)->ha))
            want_router(d, ROUTER_OF(r));
}
