/* compute/network/agent/want.c - see want.h: which networks this host needs, and how they are wired. */
#include "compute/network/agent/want.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "compute/network/agent/claim.h"
#include "compute/network/agent/interest.h"
#include "compute/network/agent/nat.h"
#include "compute/network/agent/tunnels.h"

/* --- Pieces. --- */

void want_text(struct text *text, const char *format, ...)
{
    char    line[1024];
    va_list args;

    va_start(args, format);
    int size = vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (size < 0 || (size_t)size >= sizeof line)
        text->failed = true;
    else
        text_add(text, slice_of(line, (size_t)size));
}

bool want_mac(const char *text, uint8_t ret[6])
{
    unsigned b[6];
    int      end = 0;

    if (sscanf(text, "%2x:%2x:%2x:%2x:%2x:%2x%n", &b[0], &b[1], &b[2], &b[3], &b[4], &b[5], &end) != 6 || end != 17 || text[end] != '\0')
        return false;
    for (int i = 0; i < 6; i++)
        ret[i] = (uint8_t)b[i];
    return true;
}

static void *piece(struct want_draft *d, size_t size)
{
    void *new = arena_alloc(d->arena, size);
    d->failed |= new == NULL;
    return new;
}

#define APPEND(last, item) (*(last) = (item), (last) = &(item)->next)

void want_name(char out[NETWORK_NIC_MAX], char kind, const char *id)
{
    snprintf(out, NETWORK_NIC_MAX, "rs%c-%.11s", kind, id);
}

struct want_space *want_space_add(struct want_draft *d, enum want_type type, const char *id)
{
    static const char *const words[] = { [WANT_DHCP] = "dhcp", [WANT_ROUTER] = "router", [WANT_BALANCER] = "lb", [WANT_FILE_SHARE] = "share" };
    struct want_space       *space = piece(d, sizeof *space);
    const char              *own = d->options->netns;

    if (space == NULL)
        return NULL;
    if (words[type])
        snprintf(space->name, sizeof space->name, "%s-%s-%.36s", own ? own : "rs", words[type], id);
    else if (type == WANT_MAIN && own)
        snprintf(space->name, sizeof space->name, "%s", own);
    space->type = type;
    space->id = arena_str(d->arena, slice_str(id));
    space->last_link = &space->links;
    space->last_address = &space->addresses;
    space->last_route = &space->routes;
    space->last_fdb = &space->fdb;
    struct text *const texts[] = { &space->rules, &space->conf, &space->hosts, &space->options, &space->names };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        texts[i]->limit = WANT_TEXT_MAX;
    APPEND(d->want->last_space, space);
    return space;
}

struct want_link *want_link_add(struct want_draft *d, struct want_space *space, enum want_kind kind, const char *name)
{
    struct want_link *link = piece(d, sizeof *link);

    if (link == NULL)
        return NULL;
    link->kind = kind;
    link->up = true;
    snprintf(link->name, sizeof link->name, "%s", name);
    APPEND(space->last_link, link);
    return link;
}

struct want_link *want_veth_add(struct want_draft *d, struct want_net *net, struct want_space *space, const char *name)
{
    struct want_link *outer = want_link_add(d, d->main, WANT_VETH, name), *inner = want_link_add(d, space, WANT_END, name);

    if (outer == NULL || inner == NULL)
        return NULL;
    memcpy(outer->master, net->bridge, sizeof outer->master);
    memcpy(outer->inner, space->name, sizeof outer->inner);
    memcpy(outer->inner_name, inner->name, sizeof outer->inner_name);
    outer->mtu = inner->mtu = net->mtu;
    return inner;
}

void want_address_add(struct want_draft *d, struct want_space *space, const char *link, struct ip address, int bits, bool announce)
{
    struct want_address *a = piece(d, sizeof *a);

    if (a == NULL)
        return;
    snprintf(a->link, sizeof a->link, "%s", link);
    a->address = address;
    a->bits = bits;
    a->announce = announce;
    APPEND(space->last_address, a);
}

struct want_route *want_route_add(struct want_draft *d, struct want_space *space, struct prefix to, struct ip via)
{
    struct want_route *r = piece(d, sizeof *r);

    if (r == NULL)
        return NULL;
    r->to = to;
    r->via = via;
    APPEND(space->last_route, r);
    return r;
}

static void want_fdb_add(struct want_draft *d, const char *link, const uint8_t mac[6], struct ip to)
{
    struct want_fdb *f = piece(d, sizeof *f);

    if (f == NULL)
        return;
    snprintf(f->link, sizeof f->link, "%s", link);
    memcpy(f->mac, mac, sizeof f->mac);
    f->to = to;
    APPEND(d->main->last_fdb, f);
}

/* --- Who has which port. --- */

bool want_is_router_port(const Rs__NeutronPort *port)
{
    return strncmp(port->device_owner, "network:router_", 15) == 0;
}

/* Addresses that the records keep for something else than a link of their own. */
static bool has_link(const Rs__NeutronPort *port)
{
    return strncmp(port->device_owner, "network:", 8) != 0 || want_is_router_port(port);
}

bool want_carries(const struct want_draft *d, const char *host, bool ha)
{
    return strcmp(host, d->options->host) == 0 && !(ha && d->options->fenced);
}

const char *want_port_host(const struct want_draft *d, const Rs__NeutronPort *port)
{
    if (!has_link(port) || (port->balancer_id[0] && d->options->fenced && strcmp(port->host, d->options->host) == 0))
        return "";
    if (!want_is_router_port(port))
        return port->host;
    const struct mirror_record *router = mirror_get(d->options->mirror, ROUTER, port->device_id);
    if (router == NULL || (strcmp(ROUTER_OF(router)->host, d->options->host) == 0 && !want_carries(d, d->options->host, ROUTER_OF(router)->ha)))
        return "";
    return ROUTER_OF(router)->host;
}

bool want_port_here(const struct want_draft *d, const Rs__NeutronPort *port)
{
    return strcmp(want_port_host(d, port), d->options->host) == 0 || (has_link(port) && strcmp(port->migrating_to, d->options->host) == 0);
}

/* --- The records, in an order that does not change with the history of the mirror. --- */

static int by_network(const void *a, const void *b)
{
    return strcmp(((const struct want_net *)a)->network->id, ((const struct want_net *)b)->network->id);
}

struct want_net *want_net_of(const struct want_draft *d, const char *network_id)
{
    uint32_t from = 0, to = d->net_count;

    while (from < to) {
        uint32_t middle = (from + to) / 2;
        int      order = strcmp(d->nets[middle].network->id, network_id);
        if (order == 0)
            return &d->nets[middle];
        if (order < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return NULL;
}

const Rs__NeutronSubnet *want_subnet_of(const struct want_draft *d, const char *subnet_id)
{
    const struct mirror_record *record = mirror_get(d->options->mirror, SUBNET, subnet_id);
    return record ? SUBNET_OF(record) : NULL;
}

static bool read_subnets(struct want_draft *d, struct want_net *net)
{
    const struct mirror *mirror = d->options->mirror;

    net->subnets = arena_array(d->arena, const Rs__NeutronSubnet *, mirror_count_by(mirror, SUBNET, "network_id", net->network->id) + 1);
    if (net->subnets == NULL)
        return false;
    MIRROR_EACH_BY(r, mirror, SUBNET, "network_id", net->network->id) {
        net->subnets[net->subnet_count++] = SUBNET_OF(r);
        interest_add(d, SUBNET_OF(r)->id);
    }
    return true;
}

static void read_ports(struct want_draft *d, struct want_net *net)
{
    const struct mirror *mirror = d->options->mirror;

    net->ports = &d->ports[d->port_count];
    MIRROR_EACH_BY(r, mirror, PORT, "network_id", net->network->id) {
        const Rs__NeutronPort *port = PORT_OF(r);
        bool                   here = want_port_here(d, port);
        d->ports[d->port_count++] = port;
        net->port_count++;
        net->remote = net->remote || (!here && mirror_get(mirror, NETWORK_HOST, want_port_host(d, port)));
        net->guests |= here && !want_is_router_port(port) && !port_holder(port)[0];
        interest_add(d, port->id);
        if (want_is_router_port(port))
            interest_add(d, port->device_id);
        for (size_t i = 0; here && i < port->n_security_groups; i++)
            interest_add(d, port->security_groups[i]);
    }
}

/* Adds the network of each such port that is here, perhaps once more. */
static void add_networks(struct want_draft *d, const char *field, const char *value)
{
    MIRROR_EACH_BY(r, d->options->mirror, PORT, field, value) {
        const struct mirror_record *network = mirror_get(d->options->mirror, NETWORK, PORT_OF(r)->network_id);
        interest_add(d, PORT_OF(r)->network_id);
        if (network && want_port_here(d, PORT_OF(r)))
            d->nets[d->net_count++] = (struct want_net) { .network = NETWORK_OF(network), .here = true };
    }
}

/* Only networks with a port on this host are read: the others cost it nothing. */
static bool read_networks(struct want_draft *d)
{
    const struct mirror *mirror = d->options->mirror;
    const char          *host = d->options->host;
    uint32_t             most = mirror_count_by(mirror, PORT, "host", host) + mirror_count_by(mirror, PORT, "migrating_to", host), kept = 0;

    MIRROR_EACH_BY(r, mirror, ROUTER, "host", host)
        most += mirror_count_by(mirror, PORT, "device_id", ROUTER_OF(r)->id);
    d->nets = arena_array(d->arena, struct want_net, most + 1);
    if (d->nets == NULL)
        return false;
    add_networks(d, "host", host);
    add_networks(d, "migrating_to", host);
    MIRROR_EACH_BY(r, mirror, ROUTER, "host", host) {
        interest_add(d, ROUTER_OF(r)->id);
        add_networks(d, "device_id", ROUTER_OF(r)->id);
    }
    qsort(d->nets, d->net_count, sizeof d->nets[0], by_network);
    for (uint32_t i = 0; i < d->net_count; i++)
        if (kept == 0 || d->nets[i].network != d->nets[kept - 1].network)
            d->nets[kept++] = d->nets[i];
    d->net_count = kept;
    return true;
}

static bool read_records(struct want_draft *d)
{
    const struct mirror *mirror = d->options->mirror;
    uint32_t             ports = 0;

    for (const struct mirror_record *r = mirror->first[NETWORK_HOST]; r; r = r->after)
        interest_add_host(d, NETWORK_HOST_OF(r));
    if (!read_networks(d))
        return false;
    for (uint32_t i = 0; i < d->net_count; i++)
        ports += mirror_count_by(mirror, PORT, "network_id", d->nets[i].network->id);
    d->ports = arena_array(d->arena, const Rs__NeutronPort *, ports + 1);
    if (d->ports == NULL)
        return false;
    for (uint32_t i = 0; i < d->net_count; i++) {
        read_ports(d, &d->nets[i]);
        if (!read_subnets(d, &d->nets[i]))
            return false;
    }
    return true;
}

/* --- Networks. --- */

/* Each bridge of this host tracks its connections apart, as tenants may have equal addresses. The zone comes from the network's id, so that it
 * is the same after a start; only two networks whose ids meet in one may have to change when one of them comes or goes. */
static bool give_zones(struct want_draft *d)
{
    uint8_t *taken = arena_alloc(d->arena, WANT_ZONES + 1);

    for (uint32_t i = 0; taken && i < d->net_count; i++) {
        struct want_net *net = &d->nets[i];
        if (!net->here)
            continue;
        uint32_t zone = (uint32_t)(XXH3_64bits(net->network->id, strlen(net->network->id)) % WANT_ZONES);
        for (int tries = 0; taken[zone] && tries < WANT_ZONES; tries++)
            zone = (zone + 1) % WANT_ZONES;
        taken[zone] = 1;
        net->zone = zone + 1;
    }
    return taken != NULL;
}

/* Frames for ports on other hosts, and for everybody, go to the hosts that have ports of the network. */
static void spread(struct want_draft *d, const struct want_net *net, const char *vxlan)
{
    static const uint8_t everybody[6];

    for (uint32_t i = 0; i < net->port_count; i++) {
        const Rs__NeutronPort *port = net->ports[i];
        const char            *hosts[] = { want_port_host(d, port), port->migrating_to };
        for (int k = 0; k < 2; k++) {
            const struct mirror_record *host = hosts[k][0] && strcmp(hosts[k], d->options->host) != 0 ?
                                                   mirror_get(d->options->mirror, NETWORK_HOST, hosts[k]) : NULL;
            struct ip to;
            uint8_t        mac[6];
            if (host == NULL || !tunnel_address_of(d, NETWORK_HOST_OF(host), &to))
                continue;
            if (k == 0 && want_mac(port->mac, mac) && !want_port_here(d, port))
                want_fdb_add(d, vxlan, mac, to);
            struct want_fdb *f = d->main->fdb;
            while (f && !(strcmp(f->link, vxlan) == 0 && memcmp(f->mac, everybody, 6) == 0 && ip_equal(f->to, to)))
                f = f->next;
            if (f == NULL)
                want_fdb_add(d, vxlan, everybody, to);
        }
    }
}

/* "public=eth1 storage=eth2": the interface of a physical network. */
static bool find_physical(const char *list, const char *name, char out[NETWORK_NIC_MAX])
{
    size_t size = strlen(name);

    for (const char *p = list; p && *p; p += strcspn(p, " ")) {
        p += strspn(p, " ");
        if (size > 0 && strncmp(p, name, size) == 0 && p[size] == '=') {
            size_t length = strcspn(p + size + 1, " ");
            if (length == 0 || length >= NETWORK_NIC_MAX)
                return false;
            memcpy(out, p + size + 1, length);
            out[length] = '\0';
            return true;
        }
    }
    return false;
}

/* The machine is the gateway of the network, so that it reaches floating IPs. */
static void lead_to_machine(struct want_draft *d, struct want_net *net)
{
    const char *own = d->options->netns, *id = net->network->id;
    char        name[NETWORK_NIC_MAX] = "", inner[NETWORK_NIC_MAX] = "";   /* Their tails are hashed. */

    snprintf(inner, sizeof inner, "rs%.8s.%.4s", own + (strncmp(own, "rs-", 3) == 0 ? 3 : 0), id);
    want_name(name, 'm', id);
    if (d->outer == NULL)
        d->outer = want_space_add(d, WANT_MACHINE, "");
    struct want_link *link = want_link_add(d, d->main, WANT_VETH, name), *end = d->outer ? want_link_add(d, d->outer, WANT_END, inner) : NULL;
    if (link == NULL || end == NULL)
        return;
    memcpy(link->master, net->bridge, sizeof link->master);
    memcpy(link->inner_name, inner, sizeof inner);
    memcpy(net->machine, inner, sizeof inner);
    link->mtu = end->mtu = net->mtu;
    for (uint32_t i = 0; i < net->subnet_count; i++) {
        struct ip gateway;
        struct prefix  prefix;
        if (ip_parse(net->subnets[i]->gateway_ip, &gateway) && prefix_parse(net->subnets[i]->cidr, &prefix, NULL))
            want_address_add(d, d->outer, inner, gateway, prefix.bits, true);
    }
    net->uplink = link;
    if (d->options->nat)
        want_nat(d, net);
}

/* Flat networks and VLANs of a physical one. */
static void lead_outside(struct want_draft *d, struct want_net *net)
{
    const Rs__NeutronNetwork *network = net->network;
    const char               *netns = d->options->netns;
    bool                      vlan = strcmp(network->type, "vlan") == 0;
    char                      physical[NETWORK_NIC_MAX] = "", name[NETWORK_NIC_MAX] = "";

    net->remote = true;
    if (!find_physical(d->options->physical, network->physical_network, physical)) {
        if (netns && d->options->physical == NULL && !vlan && strcmp(network->physical_network, "public") == 0)
            lead_to_machine(d, net);
        return;
    }
    want_name(name, 'm', network->id);
    struct want_link *link = want_link_add(d, d->main, vlan ? WANT_VLAN : netns ? WANT_SHARE : WANT_GIVEN, vlan || netns ? name : physical);
    if (link == NULL)
        return;
    memcpy(link->master, net->bridge, sizeof link->master);
    memcpy(link->inner_name, physical, sizeof link->inner_name);
    net->uplink = link;
    link->vni = vlan ? (uint32_t)network->segmentation_id : 0;
}

static void want_network(struct want_draft *d, struct want_net *net)
{
    const Rs__NeutronNetwork *network = net->network;
    char                      name[NETWORK_NIC_MAX] = "";
    struct want_link         *link;
    struct ip            local;

    net->mtu = network->mtu >= 68 && network->mtu <= 65535 ? (uint32_t)network->mtu : 1450;
    want_name(net->bridge, 'b', network->id);
    if ((link = want_link_add(d, d->main, WANT_BRIDGE, net->bridge)))
        link->mtu = net->mtu;
    if (strcmp(network->type, "vxlan") != 0 && !d->options->site.rehearsal) {
        lead_outside(d, net);
    } else if (d->options->tunnel_ip && ip_parse(d->options->tunnel_ip, &local)) {
        want_name(name, 'x', network->id);
        if ((link = want_link_add(d, d->main, WANT_VXLAN, name)) == NULL)
            return;
        memcpy(link->master, net->bridge, sizeof link->master);
        link->mtu = net->mtu;
        link->vni = tunnel_vni_of(d, network);
        link->local = local;
        net->uplink = link;
        spread(d, net, name);
    }
}

/* --- Ports. --- */

void want_made(struct want_draft *d, const struct want_net *net, const Rs__NeutronPort *port, const struct want_link *tap)
{
    struct want_port *made = piece(d, sizeof *made);

    if (made == NULL)
        return;
    made->id = arena_str(d->arena, slice_str(port->id));
    made->where = arena_str(d->arena, slice_str(tap ? port->network_id : port->device_id));
    made->up = port->admin_state_up && net->network->admin_state_up;
    const struct mirror_record *router = want_is_router_port(port) ? mirror_get(d->options->mirror, ROUTER, port->device_id) : NULL;
    made->up &= router == NULL || ROUTER_OF(router)->admin_state_up;
    made->shared = !has_link(port);
    made->remote = net->remote;
    made->uplink = net->uplink;
    made->link = tap;
    made->coming = has_link(port) && strcmp(want_port_host(d, port), d->options->host) != 0;
    snprintf(made->tap.name, sizeof made->tap.name, "%s", tap ? tap->name : "");
    snprintf(made->tap.mac, sizeof made->tap.mac, "%s", port->mac);
    made->tap.mtu = net->mtu;
    want_claim(d, port, made);
    APPEND(d->want->last_port, made);
    d->want->port_count++;
}

static void want_ports(struct want_draft *d, const struct want_net *net)
{
    char name[NETWORK_NIC_MAX];

    for (uint32_t i = 0; i < net->port_count; i++) {
        const Rs__NeutronPort *port = net->ports[i];
        if (!want_port_here(d, port) || port_holder(port)[0])
            continue;
        if (want_is_router_port(port)) {
            want_made(d, net, port, NULL);
            continue;
        }
        want_name(name, 't', port->id);
        struct want_link *tap = want_link_add(d, d->main, WANT_TAP, name);
        if (tap == NULL)
            return;
        memcpy(tap->master, net->bridge, sizeof tap->master);
        tap->mtu = net->mtu;
        tap->up = port->admin_state_up && net->network->admin_state_up;
        want_limits(d, net, port, tap);
        want_made(d, net, port, tap);
    }
}

/* --- All of it. --- */

#define HASH(field) XXH3_64bits_update(state, &(field), sizeof(field))

static void hash_address(XXH3_state_t *state, struct ip address)
{
    HASH(address.version);
    HASH(address.number);
}

static void hash_space(struct want_space *space, XXH3_state_t *state)
{
    XXH3_64bits_reset(state);
    for (const struct want_link *l = space->links; l; l = l->next) {
        HASH(l->name), HASH(l->master), HASH(l->kind), HASH(l->up), HASH(l->mtu), HASH(l->vni), HASH(l->mac), HASH(l->inner), HASH(l->inner_name);
        HASH(l->kbps), HASH(l->burst), HASH(l->wait);
        hash_address(state, l->local);
    }
    for (const struct want_address *a = space->addresses; a; a = a->next) {
        HASH(a->link), HASH(a->bits);
        hash_address(state, a->address);
    }
    for (const struct want_route *r = space->routes; r; r = r->next) {
        HASH(r->to.bits), HASH(r->marked);
        hash_address(state, r->to.first);
        hash_address(state, r->via);
    }
    for (const struct want_fdb *f = space->fdb; f; f = f->next) {
        HASH(f->link), HASH(f->mac);
        hash_address(state, f->to);
    }
    space->hash = XXH3_64bits_digest(state);
}

static bool finish(struct want_draft *d)
{
    XXH3_state_t *state = XXH3_createState();

    for (struct want_space *s = d->want->spaces; state && s; s = s->next) {
        hash_space(s, state);
        d->failed |= s->rules.failed || s->conf.failed || s->hosts.failed || s->options.failed || s->names.failed || s->id == NULL;
    }
    d->failed |= state == NULL || d->want->tunnel_rules.failed;
    XXH3_freeState(state);
    return !d->failed;
}

struct want *want_new(const struct want_options *options)
{
    struct want      *want = calloc(1, sizeof *want);
    struct want_draft d = { .options = options, .want = want };

    if (want == NULL)
        return NULL;
    arena_init(&want->arena, WANT_BYTES_MAX);
    want->last_space = &want->spaces;
    want->last_port = &want->ports;
    want->tunnel_rules.limit = WANT_TEXT_MAX;
    d.arena = &want->arena;
    d.main = want_space_add(&d, WANT_MAIN, "");
    if (d.main == NULL || !read_records(&d) || !give_zones(&d))
        return want_free(want);
    for (uint32_t i = 0; i < d.net_count; i++) {
        if (!d.nets[i].here)
            continue;
        want_network(&d, &d.nets[i]);
        want_ports(&d, &d.nets[i]);
        if (d.nets[i].guests && !texts_have(d.nets[i].network->without_dhcp, d.nets[i].network->n_without_dhcp, d.options->host))
            want_dhcp(&d, &d.nets[i]);
    }
    for (struct want_space *s = want->spaces; s && d.resolver.version; s = s->next)
        if (s->type == WANT_DHCP && s->id)
            want_forward_dns(&d, s);
    want_routers(&d);
    want_balancers(&d);
    want_shares(&d);
    want_filters(&d);
    tunnel_guard_machine(&d);
    interest_finish(&d);
    return finish(&d) ? want : want_free(want);
}

struct want *want_free(struct want *want)
{
    if (want == NULL)
        return NULL;
    for (struct want_space *s = want->spaces; s; s = s->next) {
        text_done(&s->rules);
        text_done(&s->conf);
        text_done(&s->hosts);
        text_done(&s->options);
        text_done(&s->names);
    }
    text_done(&want->tunnel_rules);
    free(want->interest.hash);
    arena_done(&want->arena);
    free(want);
    return NULL;
}
