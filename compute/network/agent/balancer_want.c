/* The namespace of a load balancer or a share: a veth for each of its ports, their addresses, and routes to clients and members.
 * The outer ends are named like taps, so that port security and QoS treat them like a server's. */
#include "compute/network/agent/interest.h"
#include "compute/network/balancer/tree.h"

/* The routes of the VIP's subnet are also those of marked packets: see put_return_path() in balancer_rules.c. */
static void route(struct want_draft *d, struct want_space *space, struct prefix to, const char *gateway,
                  bool vip)
{
    struct ip via;

    for (const struct want_route *r = space->routes; r; r = r->next)
        if (r->to.bits == to.bits && ip_equal(r->to.first, to.first))
            return;
    if (!ip_parse(gateway, &via) || via.version != to.first.version)
        return;
    want_route_add(d, space, to, via);
    struct want_route *copy = vip ? want_route_add(d, space, to, via) : NULL;
    if (copy)
        copy->marked = true;
}

/* A member may be behind a router of the subnet that it names. */
static void route_members(struct want_draft *d, struct want_space *space, const Rs__NeutronSubnet *subnet,
                          struct prefix near)
{
    struct ip address;

    MIRROR_EACH_BY(r, d->options->mirror, LB_MEMBER, "loadbalancer_id", space->id) {
        const Rs__LbMember *member = MIRROR_MESSAGE(r, Rs__LbMember);
        if (lb_is(member->subnet_id, subnet->id) && ip_parse(member->address, &address) &&
            !prefix_has(near, address))
            route(d, space, (struct prefix){address, address.version == 4 ? 32 : 128}, subnet->gateway_ip,
                  false);
    }
}

static void add_port(struct want_draft *d, struct want_space *space, const Rs__NeutronPort *port, bool vip)
{
    struct want_net *net = want_net_of(d, port->network_id);
    struct want_link **outer = d->main->last_link;
    char name[NETWORK_NIC_MAX] = "";
    struct prefix prefix, to;
    struct ip address;

    want_name(name, 't', port->id);
    struct want_link *inner = net ? want_veth_add(d, net, space, name) : NULL;
    if (!inner)
        return;
    want_mac(port->mac, inner->mac);
    (*outer)->up = port->admin_state_up && net->network->admin_state_up;
    want_limits(d, net, port, *outer);
    want_made(d, net, port, *outer);
    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = want_subnet_of(d, port->fixed_ips[i]->subnet_id);
        if (!subnet || !ip_parse(port->fixed_ips[i]->ip, &address) ||
            !prefix_parse(subnet->cidr, &prefix, NULL))
            continue;
        want_address_add(d, space, name, address, prefix.bits, true);
        for (size_t k = 0; k < subnet->n_host_routes; k++)
            if (prefix_parse(subnet->host_routes[k]->destination, &to, NULL))
                route(d, space, to, subnet->host_routes[k]->nexthop, vip);
        route(d, space, (struct prefix){.first.version = address.version}, subnet->gateway_ip, vip);
        if (!vip && port->balancer_id[0])
            route_members(d, space, subnet, prefix);
    }
}

void want_balancers(struct want_draft *d)
{
    const struct mirror *mirror = d->options->mirror;

    MIRROR_EACH_BY(r, mirror, BALANCER, "host", d->options->host) {
        const Rs__LbBalancer *lb = BALANCER_OF(r);
        const struct mirror_record *vip = mirror_get(mirror, PORT, lb->vip_port_id);
        interest_add(d, lb->id);
        struct want_space *space =
            want_carries(d, lb->host, true) ? want_space_add(d, WANT_BALANCER, lb->id) : NULL;
        if (!space || !space->id)
            continue;
        space->generation = lb->generation;
        if (!vip)
            continue;
        add_port(d, space, PORT_OF(vip), true); /* First, so that the default route is its subnet's. */
        MIRROR_EACH_BY(port, mirror, PORT, "balancer_id", lb->id)
            if (port != vip)
                add_port(d, space, PORT_OF(port), false);
    }
}

void want_shares(struct want_draft *d)
{
    MIRROR_EACH_BY(r, d->options->mirror, SHARE_SERVER, "host", d->options->host) {
        const char *id = record_text(r->message, "id");
        const struct mirror_record *port =
            mirror_get(d->options->mirror, PORT, record_text(r->message, "port_id"));
        struct want_space *space = port ? want_space_add(d, WANT_FILE_SHARE, id) : NULL;

        if (space && space->id)
            add_port(d, space, PORT_OF(port), false);
    }
}
