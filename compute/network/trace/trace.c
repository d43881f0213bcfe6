/* A traced packet's way through networks and routers. */
#include "compute/network/trace/trace.h"

#include "compute/network/router.h"
#include "compute/network/rule.h"
#include "compute/network/vpn/vpn.h"

enum { TRACE_HOPS_MAX = 16 };

/* Where the packet goes next: the machine that has `address` on a network. */
struct hop {
    const char *network_id;
    struct ip address;
};

const char *trace_verdict_name(enum trace_verdict verdict)
{
    static const char *const names[] = {"pass", "drop", "reject", "unknown"};

    return names[verdict];
}

/* The names of those of a step's resources that have one and that the caller sees. */
static json_t *names_of(const struct trace *t, const json_t *ids)
{
    static const struct {
        const char *member;
        int kind;
    } kinds[] = {{"port_id", PORT},
                 {"network_id", NETWORK},
                 {"router_id", ROUTER},
                 {"security_group_id", SECURITY_GROUP},
                 {"firewall_group_id", FIREWALL_GROUP},
                 {"firewall_policy_id", FIREWALL_POLICY},
                 {"firewall_rule_id", FIREWALL_RULE},
                 {"policy_target_group_id", GBP_GROUP},
                 {"policy_rule_set_id", GBP_RULE_SET}};
    json_t *names = json_object();

    for (size_t i = 0; i < REST_COUNT(kinds); i++) {
        const char *id = json_string_value(json_object_get(ids, kinds[i].member));
        const char *name = id ? trace_name(t, kinds[i].kind, id) : NULL;
        if (name && name != id)
            json_object_set_new(names, kinds[i].member, json_string(name));
    }
    return names;
}

bool trace_step(struct trace *t, const char *stage, enum trace_verdict verdict, json_t *ids,
                const char *format, ...)
{
    va_list args;

    va_start(args, format);
    json_t *reason = json_vsprintf(format, args);
    va_end(args);
    json_t *step =
        json_pack("{s:s, s:s, s:o, s:o, s:o}", "stage", stage, "verdict", trace_verdict_name(verdict),
                  "reason", reason, "resources", ids ? ids : json_object(), "names", names_of(t, ids));
    if (json_array_append_new(t->steps, step) != 0)
        rest_fail(t->call, 503, "%s", error_text(-ENOMEM));
    t->verdict = verdict;
    return verdict == TRACE_PASS;
}

void trace_detail(struct trace *t, const char *name, json_t *value)
{
    if (json_object_set_new(json_array_get(t->steps, json_array_size(t->steps) - 1), name, value) != 0)
        rest_no_memory(t->call);
}

const char *trace_visible(const struct trace *t, int kind, const char *id)
{
    const struct mirror_record *record = mirror_get(t->call->mirror, kind, id);

    return record && rest_sees(t->call, record) ? id : NULL;
}

const char *trace_name(const struct trace *t, int kind, const char *id)
{
    const char *name =
        trace_visible(t, kind, id) ? record_text(mirror_get(t->call->mirror, kind, id)->message, "name") : "";

    return name[0] ? name : id;
}

static const char *spell(const struct trace *t, struct ip address)
{
    char text[IP_TEXT_MAX];

    return rest_str(t->call, ip_text(address, text));
}

static bool stop_at_foreign(struct trace *t)
{
    return trace_step(t, "delivery", TRACE_UNKNOWN, NULL, "It reaches another project's port or router.");
}

static const Rs__NeutronSubnet *subnet_of(const struct trace *t, const Rs__NeutronFixedIp *ip,
                                          struct prefix *ret)
{
    const struct mirror_record *subnet = mirror_get(t->call->mirror, SUBNET, ip->subnet_id);

    return subnet && prefix_parse(SUBNET_OF(subnet)->cidr, ret, NULL) ? SUBNET_OF(subnet) : NULL;
}

static bool check_up(struct trace *t, const Rs__NeutronPort *port)
{
    const struct mirror_record *network = mirror_get(t->call->mirror, NETWORK, port->network_id);
    const char *why = NULL;

    if (!port->admin_state_up)
        why = "The port is administratively down.";
    else if (port_is_router(port))
        return true;
    else if (!network || !NETWORK_OF(network)->admin_state_up)
        why = "The port's network is administratively down.";
    else if (!port->host[0])
        why = "The port is not bound to a host.";
    else if (strcmp(port->status, "ACTIVE") != 0)
        why = "The port is not ACTIVE.";
    return !why || trace_step(t, "port", TRACE_DROP,
                              json_pack("{s:s*}", "port_id", trace_visible(t, PORT, port->id)), "%s", why);
}

static bool is_physical(const struct trace *t, const char *network_id)
{
    const struct mirror_record *network = mirror_get(t->call->mirror, NETWORK, network_id);

    return network && NETWORK_OF(network)->physical_network[0];
}

/* Takes `ids`. */
static bool drop_unrouted(struct trace *t, json_t *ids, const char *why)
{
    trace_step(t, "route", TRACE_DROP, ids, "There is no route to %s%s.", spell(t, t->packet.destination),
               why);
    trace_detail(t, "cause", json_string("no_route"));
    return false;
}

/* Networks may use the same addresses. A packet that ends on another one than the target's has missed the target. */
static bool misses_target(struct trace *t, const char *network_id)
{
    if (!t->target || !trace_port_has(t->target, t->packet.destination, false) ||
        strcmp(network_id, t->target->network_id) == 0)
        return false;
    drop_unrouted(t, json_pack("{s:s*}", "network_id", trace_visible(t, NETWORK, network_id)),
                  " on the destination's network: a nearer network uses the same addresses");
    return true;
}

/* --- Routes: the longest prefix wins. --- */

struct route {
    struct prefix to; /* bits -1: there is none. */
    struct ip via;
    const Rs__NeutronPort *port;
};

static void offer(struct route *best, struct route route, struct ip destination)
{
    if (route.to.bits > best->to.bits && prefix_has(route.to, destination))
        *best = route;
}

static void offer_listed(struct route *best, Rs__NeutronRoute *const *routes, size_t count,
                         const Rs__NeutronPort *port, struct prefix link, struct ip destination)
{
    struct route route = {.port = port};

    for (size_t i = 0; i < count; i++)
        if (prefix_parse(routes[i]->destination, &route.to, NULL) &&
            ip_parse(routes[i]->nexthop, &route.via) && prefix_has(link, route.via))
            offer(best, route, destination);
}

/* The routes through one port: a router's if `router` is given, else those that a guest learns by DHCP. */
static void offer_port(const struct trace *t, struct route *best, const Rs__NeutronPort *port,
                       const Rs__NeutronRouter *router)
{
    struct ip destination = t->packet.destination, gateway;
    struct prefix link;

    for (size_t i = 0; i < port->n_fixed_ips; i++) {
        const Rs__NeutronSubnet *subnet = subnet_of(t, port->fixed_ips[i], &link);
        if (!subnet)
            continue;
        offer(best, (struct route){link, destination, port}, destination);
        if (router)
            offer_listed(best, router->routes, router->n_routes, port, link, destination);
        else if (destination.version == 4)
            offer_listed(best, subnet->host_routes, subnet->n_host_routes, port, link, destination);
        if ((!router || strcmp(port->device_owner, ROUTER_GATEWAY) == 0) &&
            ip_parse(subnet->gateway_ip, &gateway))
            offer(best, (struct route){{.first = {.version = gateway.version}}, gateway, port}, destination);
    }
}

/* Takes `ids`. */
static bool follow(struct trace *t, const struct route *route, json_t *ids, struct hop *ret)
{
    char text[PREFIX_TEXT_MAX];

    if (!route->port)
        return drop_unrouted(t, ids, "");
    *ret = (struct hop){route->port->network_id, route->via};
    if (ip_equal(route->via, t->packet.destination))
        return trace_step(t, "route", TRACE_PASS, ids, "%s is directly connected.",
                          prefix_text(route->to, text));
    return trace_step(t, "route", TRACE_PASS, ids, "%s goes via %s.", prefix_text(route->to, text),
                      spell(t, route->via));
}

/* --- NAT. --- */

static const Rs__NeutronFloatingIp *floating_by(const struct trace *t, const Rs__NeutronRouter *router,
                                                const char *field, struct ip address)
{
    const struct mirror_record *floating =
        mirror_by_both(t->call->mirror, FLOATING_IP, "router_id", router->id, field, spell(t, address), NULL);

    return floating ? FLOATING_IP_OF(floating) : NULL;
}

static json_t *nat_ids(const struct trace *t, const Rs__NeutronRouter *router,
                       const Rs__NeutronFloatingIp *floating)
{
    return json_pack("{s:s, s:s*}", "router_id", router->id, "floatingip_id",
                     floating ? trace_visible(t, FLOATING_IP, floating->id) : NULL);
}

static bool translate_destination(struct trace *t, const Rs__NeutronRouter *router,
                                  const Rs__NeutronFloatingIp *floating)
{
    struct trace_packet *p = &t->packet;

    if (floating->port_id[0] && ip_parse(floating->fixed_ip, &p->destination))
        return trace_step(t, "nat", TRACE_PASS, nat_ids(t, router, floating), "Floating IP %s leads to %s.",
                          floating->address, floating->fixed_ip);
    for (size_t i = 0; i < floating->n_forwardings; i++) {
        const Rs__NeutronForwarding *f = floating->forwardings[i];
        if (rule_protocol(f->protocol) != p->protocol || f->external_port != p->destination_port ||
            !ip_parse(f->internal_ip, &p->destination))
            continue;
        p->destination_port = (int)f->internal_port;
        return trace_step(t, "nat", TRACE_PASS, nat_ids(t, router, floating),
                          "Port %d of %s is forwarded to %s:%d.", (int)f->external_port, floating->address,
                          f->internal_ip, p->destination_port);
    }
    return trace_step(t, "nat", TRACE_DROP, nat_ids(t, router, floating), "No port forwarding of %s matches.",
                      floating->address);
}

/* In the subnet of an interface, or behind an extra route through it. */
static bool is_behind(const Rs__NeutronRouter *router, struct prefix subnet, struct ip address)
{
    struct route route = {.to.bits = -1};

    offer_listed(&route, router->routes, router->n_routes, NULL, subnet, address);
    return route.to.bits >= 0 || prefix_has(subnet, address);
}

/* Only IPv4 from behind the router is translated: on its way out, or back in through a floating IP. */
static void translate_source(struct trace *t, const Rs__NeutronRouter *router, bool outward)
{
    const struct router_links *links = router_links(t->call, router->id);
    struct ip own = {0}, *source = &t->packet.source;
    bool inside = false;

    for (uint32_t i = 0; links && i < links->count; i++) {
        inside |= !links->link[i].gateway && is_behind(router, links->link[i].subnet, *source);
        if (links->link[i].gateway && links->link[i].own.version == 4 && !own.version)
            own = links->link[i].own;
    }
    if (!inside || source->version != 4 || !own.version)
        return;
    const Rs__NeutronFloatingIp *floating = floating_by(t, router, "fixed_ip", *source);
    if (floating && ip_parse(floating->address, source)) {
        trace_step(t, "nat", TRACE_PASS, nat_ids(t, router, floating), "The source becomes floating IP %s.",
                   floating->address);
    } else if (router->enable_snat || !outward) {
        *source = own;
        trace_step(t, "nat", TRACE_PASS, nat_ids(t, router, NULL),
                   "The source becomes the router's address %s.", spell(t, own));
    }
}

/* --- Routers. --- */

/* Does a packet from outside have a source that the router knows behind an interface? */
static bool is_spoofed(const struct trace *t, const Rs__NeutronRouter *router)
{
    struct trace back = *t;
    struct route best = {.to.bits = -1};

    back.packet.destination = t->packet.source;
    for (const struct mirror_record *r = NULL; (r = router_port(t->call->mirror, router->id, r)) != NULL;)
        offer_port(&back, &best, PORT_OF(r), router);
    return best.port && best.to.bits > 0 && t->packet.source.version == 4 &&
           strcmp(best.port->device_owner, ROUTER_GATEWAY) != 0;
}

static bool cross_router(struct trace *t, const Rs__NeutronPort *in, struct hop *ret)
{
    const struct mirror_record *record = mirror_get(t->call->mirror, ROUTER, in->device_id);
    struct route best = {.to.bits = -1};

    if (!record || !rest_sees(t->call, record))
        return stop_at_foreign(t);
    const Rs__NeutronRouter *router = ROUTER_OF(record);
    if (!router->admin_state_up || !router->host[0])
        return trace_step(t, "router", TRACE_DROP, json_pack("{s:s}", "router_id", router->id),
                          "The router %s.",
                          router->admin_state_up ? "has no host" : "is administratively down");
    const Rs__NeutronFloatingIp *floating = floating_by(t, router, "address", t->packet.destination);
    if (!check_up(t, in) || (floating && !translate_destination(t, router, floating)))
        return false;
    if (vpn_claims(t->call->mirror, router->id, t->packet.source, t->packet.destination))
        return trace_step(t, "route", TRACE_UNKNOWN, json_pack("{s:s}", "router_id", router->id),
                          "It passes only through a VPN tunnel, which is not traced.");
    bool inward = strcmp(in->device_owner, ROUTER_GATEWAY) == 0;
    bool shut_out = inward && !floating && router->enable_snat && t->packet.destination.version == 4;
    for (const struct mirror_record *r = NULL; (r = router_port(t->call->mirror, router->id, r)) != NULL;) {
        if (trace_port_has(PORT_OF(r), t->packet.destination, false) && (!shut_out || PORT_OF(r) == in)) {
            if (!misses_target(t, PORT_OF(r)->network_id))
                trace_step(t, "delivery", TRACE_PASS, json_pack("{s:s}", "router_id", router->id),
                           "It reaches the router itself.");
            return false;
        }
        if (PORT_OF(r)->admin_state_up)
            offer_port(t, &best, PORT_OF(r), router);
    }
    if (inward && is_spoofed(t, router))
        return trace_step(t, "router", TRACE_DROP, json_pack("{s:s}", "router_id", router->id),
                          "It comes from outside with a source from inside.");
    if (shut_out)
        return trace_step(t, "nat", TRACE_DROP, nat_ids(t, router, NULL),
                          "With SNAT on, the gateway admits only packets for floating IPs.");
    if (!follow(t, &best, json_pack("{s:s}", "router_id", router->id), ret) || !best.port ||
        !trace_firewall(t, in, false) || !trace_firewall(t, best.port, true))
        return false;
    bool outward = strcmp(best.port->device_owner, ROUTER_GATEWAY) == 0;
    if (!inward && (outward || floating))
        translate_source(t, router, outward);
    return true;
}

/* --- Networks. --- */

/* The port that answers ARP for the hop's address; NULL: none of ours. */
static const Rs__NeutronPort *neighbour(const struct trace *t, struct hop hop)
{
    const struct mirror *mirror = t->call->mirror;
    const char *address = spell(t, hop.address);
    const struct mirror_record *port =
        mirror_by_both(mirror, PORT, "network_id", hop.network_id, "fixed_ips.ip", address, NULL);

    if (port && strcmp(PORT_OF(port)->device_owner, ROUTER_FLOATING) == 0) {
        const struct mirror_record *floating =
            mirror_by_both(mirror, FLOATING_IP, "network_id", hop.network_id, "address", address, NULL);
        const struct mirror_record *router =
            floating ? mirror_get(mirror, ROUTER, FLOATING_IP_OF(floating)->router_id) : NULL;
        const struct mirror_record *gateway =
            router ? mirror_get(mirror, PORT, ROUTER_OF(router)->gateway_port_id) : NULL;
        return PORT_OF(gateway ? gateway : port);
    }
    if (port && (PORT_OF(port)->host[0] || PORT_OF(port)->device_owner[0]))
        return PORT_OF(port);
    /* A virtual IP is with a port that has it as an address pair. */
    const struct mirror_record *holder =
        mirror_by_both(mirror, PORT, "network_id", hop.network_id, "address_pairs.ip", address, NULL);
    if (holder)
        return PORT_OF(holder);
    return port ? PORT_OF(port) : NULL;
}

const Rs__NeutronPort *trace_open_gateway(const struct trace *t, const Rs__NeutronPort *port,
                                          struct ip *ret_address)
{
    const struct mirror *mirror = t->call->mirror;

    MIRROR_EACH_BY(r, mirror, PORT, "network_id", port->network_id) {
        const struct mirror_record *router =
            port_is_router(PORT_OF(r)) ? mirror_get(mirror, ROUTER, PORT_OF(r)->device_id) : NULL;
        const struct mirror_record *gateway =
            router ? mirror_get(mirror, PORT, ROUTER_OF(router)->gateway_port_id) : NULL;
        if (!gateway || (t->packet.destination.version == 4 && ROUTER_OF(router)->enable_snat))
            continue;
        for (size_t i = 0; i < PORT_OF(gateway)->n_fixed_ips; i++)
            if (ip_parse(PORT_OF(gateway)->fixed_ips[i]->ip, ret_address) &&
                ret_address->version == t->packet.destination.version)
                return PORT_OF(gateway);
    }
    return NULL;
}

/* The port that the packet is meant for. A machine outside may have the same address as another project's port. */
static const Rs__NeutronPort *addressee(const struct trace *t)
{
    if (t->target || !t->sender)
        return t->target;
    MIRROR_EACH_BY(r, t->call->mirror, PORT, "fixed_ips.ip", spell(t, t->packet.destination))
        if (rest_sees(t->call, r) && strcmp(PORT_OF(r)->project_id, t->sender->project_id) == 0)
            return PORT_OF(r);
    return NULL;
}

/* Leaving the cloud is success only for a packet that is meant for somebody outside. */
static void leave_cloud(struct trace *t, struct hop hop)
{
    const Rs__NeutronPort *port = addressee(t);
    bool outside = !port || is_physical(t, port->network_id);
    json_t *ids = json_pack("{s:s*}", "network_id",
                            trace_visible(t, NETWORK, outside ? hop.network_id : port->network_id));
    struct ip gateway;

    if (!port)
        trace_step(t, "delivery", TRACE_PASS, ids, "It leaves the cloud toward %s.", spell(t, hop.address));
    else if (outside)
        trace_step(t, "route", TRACE_UNKNOWN, ids,
                   "It leaves the cloud toward %s, and comes back only if the outside routes %s to the "
                   "destination's network.",
                   spell(t, hop.address), spell(t, t->packet.destination));
    else if (trace_open_gateway(t, port, &gateway))
        trace_step(t, "route", TRACE_UNKNOWN, ids,
                   "It leaves the cloud toward %s, and comes back only if the outside routes %s to the "
                   "destination's router.",
                   spell(t, hop.address), spell(t, t->packet.destination));
    else
        drop_unrouted(
            t, ids,
            ": the packet leaves the cloud, and cannot come back to a private address. Connect both "
            "subnets to one router, or send to a floating IP");
}

static void reach_nobody(struct trace *t, struct hop hop)
{
    if (is_physical(t, hop.network_id))
        leave_cloud(t, hop);
    else
        trace_step(t, "delivery", TRACE_DROP,
                   json_pack("{s:s*}", "network_id", trace_visible(t, NETWORK, hop.network_id)),
                   "No port has the address %s.", spell(t, hop.address));
}

static void reach_port(struct trace *t, const Rs__NeutronPort *port)
{
    if (strcmp(port->device_owner, ROUTER_FLOATING) == 0) {
        trace_step(t, "nat", TRACE_DROP, NULL, "The floating IP is not associated with a port.");
        return;
    }
    if (!trace_visible(t, PORT, port->id)) {
        stop_at_foreign(t);
        return;
    }
    if (port->device_owner[0] && strncmp(port->device_owner, "compute:", strlen("compute:")) != 0 &&
        !port->host[0]) {
        trace_step(t, "delivery", TRACE_UNKNOWN, json_pack("{s:s}", "port_id", port->id),
                   "It reaches a service's port, which is not traced.");
        return;
    }
    if (!check_up(t, port) || !trace_port_filters(t, port, true))
        return;
    json_t *ids = json_pack("{s:s}", "port_id", port->id);
    if (trace_port_has(port, t->packet.destination, true))
        trace_step(t, "delivery", TRACE_PASS, ids, "It reaches the port.");
    else
        trace_step(t, "delivery", TRACE_UNKNOWN, ids, "It reaches a guest that would have to forward it.");
}

static void travel(struct trace *t, struct hop hop)
{
    for (int i = 0; i < TRACE_HOPS_MAX; i++) {
        if (ip_equal(hop.address, t->packet.destination) && misses_target(t, hop.network_id))
            return;
        const Rs__NeutronPort *port = neighbour(t, hop);
        if (!port)
            reach_nobody(t, hop);
        else if (!port_is_router(port))
            reach_port(t, port);
        else if (cross_router(t, port, &hop))
            continue;
        return;
    }
    trace_step(t, "route", TRACE_DROP, NULL, "It has crossed %d routers: the routes form a loop.",
               TRACE_HOPS_MAX);
}

void trace_from_port(struct trace *t, const Rs__NeutronPort *port)
{
    struct route best = {.to.bits = -1};
    struct hop hop = {.network_id = port->network_id};

    if (trace_port_has(port, t->packet.destination, false)) {
        if (!misses_target(t, port->network_id))
            trace_step(t, "delivery", TRACE_PASS, json_pack("{s:s}", "port_id", port->id),
                       "It does not leave the guest.");
        return;
    }
    offer_port(t, &best, port, NULL);
    if (check_up(t, port) && trace_port_filters(t, port, false) &&
        follow(t, &best, json_pack("{s:s}", "port_id", port->id), &hop))
        travel(t, hop);
}

void trace_from_outside(struct trace *t, const char *network_id, struct ip next_hop)
{
    travel(t, (struct hop){network_id, next_hop});
}
