/* See open_ports.h. The port numbers are cut into ranges wherever a rule on the way begins or ends. All numbers of a range
 * fare alike, so one packet is traced for each. */
#include "compute/network/trace/open_ports.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "compute/network/firewall/firewall.h"
#include "compute/network/ipam.h"
#include "compute/network/router.h"
#include "compute/network/rule.h"
#include "compute/network/trace/trace.h"
#include "proto/balancer.pb-c.h"

enum { NUMBERS = UINT16_MAX + 1, SOURCE_PORT = 49152, RANGES_BYTES_MAX = 32 * OPEN_PORTS_RANGES_MAX };

/* What admits both addresses of a pair is open to the world: only a very short prefix holds them. Nothing is sent to them. */
static const char *const strangers[2][2] = {{"11.0.0.1", "223.255.255.1"}, {"2400::1", "3fff::1"}};

struct search {
    struct rest_call call;
    const Rs__NeutronPort *port;
    uint8_t begins[NUMBERS / 8 + 1]; /* A bit for each number that begins a range. */
    uint32_t ranges;
    open_ports_fn found;
    void *arg;
};

/* A way in: packets for 'address' go to the machine that has 'next_hop' on an outside network. */
struct entrance {
    const char *network_id;
    struct ip address, next_hop;
};

static struct ip stranger(int version, int which)
{
    struct ip address = {0};

    ip_parse(strangers[version == 6][which], &address);
    return address;
}

bool open_to_world(const char *prefix)
{
    int version = strchr(prefix, ':') ? 6 : 4;

    return trace_covers(prefix, stranger(version, 0)) && trace_covers(prefix, stranger(version, 1));
}

/* --- Ranges. --- */

static bool begins_range(const struct search *s, int64_t number)
{
    return s->begins[number / 8] >> (number % 8) & 1;
}

static void cut(struct search *s, int64_t first, int64_t last)
{
    const int64_t numbers[] = {first, last + 1};

    for (size_t i = 0; i < REST_COUNT(numbers); i++)
        if (numbers[i] > 0 && numbers[i] <= NUMBERS && !begins_range(s, numbers[i])) {
            s->begins[numbers[i] / 8] |= (uint8_t)(1 << (numbers[i] % 8));
            s->ranges++;
        }
}

static void cut_by_groups(struct search *s, const Rs__NeutronPort *port)
{
    for (size_t g = 0; g < port->n_security_groups; g++) {
        const struct mirror_record *group =
            mirror_get(s->call.mirror, SECURITY_GROUP, port->security_groups[g]);

        for (size_t i = 0; group && i < SECURITY_GROUP_OF(group)->n_rules; i++)
            cut(s, SECURITY_GROUP_OF(group)->rules[i]->port_min,
                SECURITY_GROUP_OF(group)->rules[i]->port_max);
    }
}

static void cut_by_policy(struct search *s, const char *policy_id)
{
    const Rs__FirewallRule *rule;
    struct firewall_match match;

    for (size_t i = 0; (rule = firewall_rule_at(s->call.mirror, policy_id, i)) != NULL; i++)
        if (firewall_match_parse(rule, &match))
            cut(s, match.destination_ports.first, match.destination_ports.last);
}

static void cut_by_router(struct search *s, const char *router_id)
{
    for (const struct mirror_record *r = NULL; (r = router_port(s->call.mirror, router_id, r)) != NULL;) {
        const Rs__FirewallGroup *group = firewall_of_port(s->call.mirror, PORT_OF(r)->id);

        if (group) {
            cut_by_policy(s, group->ingress_firewall_policy_id);
            cut_by_policy(s, group->egress_firewall_policy_id);
        }
    }
}

static void cut_by_all(struct search *s)
{
    const struct mirror *mirror = s->call.mirror;
    const Rs__NeutronPort *port = s->port;

    cut(s, 1, UINT16_MAX);
    cut_by_groups(s, port);
    for (size_t i = 0; i < port->n_fixed_ips; i++) /* Another port may answer for a virtual IP. */
        MIRROR_EACH_BY(r, mirror, PORT, "address_pairs.ip", port->fixed_ips[i]->ip)
            cut_by_groups(s, PORT_OF(r));
    MIRROR_EACH_BY(r, mirror, PORT, "network_id", port->network_id)
        if (port_is_router(PORT_OF(r)))
            cut_by_router(s, PORT_OF(r)->device_id);
    MIRROR_EACH_BY(r, mirror, LB_LISTENER, "loadbalancer_id", port->balancer_id) {
        int64_t number = MIRROR_MESSAGE(r, Rs__LbListener)->protocol_port;

        cut(s, number, number);
    }
    MIRROR_EACH_BY(r, mirror, FLOATING_IP, "forwardings.port_id", port->id)
        for (size_t i = 0; i < FLOATING_IP_OF(r)->n_forwardings; i++)
            cut(s, FLOATING_IP_OF(r)->forwardings[i]->external_port,
                FLOATING_IP_OF(r)->forwardings[i]->external_port);
}

/* --- Packets. --- */

static bool listener_admits(const Rs__LbListener *listener, const struct trace_packet *p)
{
    int protocol = rest_is_word("UDP SCTP", slice_str(listener->protocol)) ? RULE_UDP : RULE_TCP;
    bool allowed = listener->n_allowed_cidrs == 0;

    for (size_t i = 0; i < listener->n_allowed_cidrs; i++)
        allowed |= trace_covers(listener->allowed_cidrs[i], p->source);
    return allowed && listener->admin_state_up && listener->connection_limit != 0 &&
           protocol == p->protocol && listener->protocol_port == p->destination_port;
}

static bool balancer_admits(const struct search *s, const struct trace_packet *packet)
{
    const struct mirror_record *record = mirror_get(s->call.mirror, BALANCER, s->port->balancer_id);
    const Rs__LbBalancer *balancer = record ? MIRROR_MESSAGE(record, Rs__LbBalancer) : NULL;

    if (!balancer || !balancer->admin_state_up || strcmp(balancer->vip_port_id, s->port->id) != 0)
        return false;
    MIRROR_EACH_BY(r, s->call.mirror, LB_LISTENER, "loadbalancer_id", s->port->balancer_id)
        if (listener_admits(MIRROR_MESSAGE(r, Rs__LbListener), packet))
            return true;
    return false;
}

/* A packet whose fate the tracer does not know counts as arrived. */
static bool arrives(struct search *s, const struct entrance *way, int from, int protocol, int number)
{
    struct trace t = {
        .call = &s->call,
        .packet = {stranger(way->address.version, from), way->address, protocol, SOURCE_PORT, number},
        .steps = json_array()};

    trace_from_outside(&t, way->network_id, way->next_hop);
    json_decref(t.steps);
    arena_reset(s->call.arena);
    if (t.verdict == TRACE_DROP || t.verdict == TRACE_REJECT ||
        !trace_port_has(s->port, t.packet.destination, false))
        return false;
    return !s->port->balancer_id[0] || balancer_admits(s, &t.packet);
}

static void add_open_ranges(struct search *s, const struct entrance *way, int protocol, struct text *ranges)
{
    char text[sizeof ", tcp 65535-65535"];

    for (int number = 1, first = 0; number <= NUMBERS; number++) {
        if (!begins_range(s, number))
            continue;
        if (number < NUMBERS && arrives(s, way, 0, protocol, number) &&
            arrives(s, way, 1, protocol, number)) {
            first = first ?: number;
            continue;
        }
        if (!first)
            continue;
        snprintf(text, sizeof text, "%s%s %hu", ranges->size ? ", " : "",
                 protocol == RULE_TCP ? "tcp" : "udp", (uint16_t)first);
        text_add(ranges, slice_str(text));
        if (number - 1 > first) {
            text_lit(ranges, "-");
            text_number(ranges, (uint64_t)number - 1);
        }
        first = 0;
    }
}

static void try_entrance(struct search *s, struct entrance way)
{
    struct text ranges = {.limit = RANGES_BYTES_MAX};
    char address[IP_TEXT_MAX];

    add_open_ranges(s, &way, RULE_TCP, &ranges);
    add_open_ranges(s, &way, RULE_UDP, &ranges);
    bool any = ranges.size > 0;
    text_add(&ranges, slice_of("", 1));
    if (ranges.failed)
        rest_no_memory(&s->call);
    else if (any)
        s->found(s->arg, s->port, ip_text(way.address, address), ranges.data);
    text_done(&ranges);
}

static void try_floating(struct search *s, const char *field)
{
    struct ip address;

    MIRROR_EACH_BY(r, s->call.mirror, FLOATING_IP, field, s->port->id)
        if (ip_parse(FLOATING_IP_OF(r)->address, &address))
            try_entrance(s, (struct entrance){FLOATING_IP_OF(r)->network_id, address, address});
}

static void try_fixed(struct search *s, struct ip address)
{
    const struct mirror_record *network = mirror_get(s->call.mirror, NETWORK, s->port->network_id);
    const struct trace t = {.call = &s->call, .packet.destination = address};
    struct ip next_hop;
    const Rs__NeutronPort *gateway = trace_open_gateway(&t, s->port, &next_hop);

    if (network && NETWORK_OF(network)->physical_network[0])
        try_entrance(s, (struct entrance){s->port->network_id, address, address});
    else if (gateway)
        try_entrance(s, (struct entrance){gateway->network_id, address, next_hop});
}

int open_ports_find(struct neutron *neutron, const Rs__NeutronPort *port, open_ports_fn found, void *arg)
{
    struct arena arena;
    struct ip address;

    if (port->share_id[0] || slice_starts(slice_str(port->device_owner), SLICE("network:")))
        return 0;
    struct search *s = calloc(1, sizeof *s);
    if (!s)
        return -ENOMEM;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    s->call = (struct rest_call){.rest = &neutron->rest,
                                 .ctx = neutron,
                                 .arena = &arena,
                                 .mirror = &neutron->rest.mirror,
                                 .admin = true,
                                 .project = ""};
    s->port = port;
    s->found = found;
    s->arg = arg;
    cut_by_all(s);
    int rc = s->ranges > OPEN_PORTS_RANGES_MAX ? -E_LIMIT : 0;
    if (rc == 0) {
        try_floating(s, "port_id");
        try_floating(s, "forwardings.port_id");
    }
    for (size_t i = 0; rc == 0 && i < port->n_fixed_ips; i++)
        if (ip_parse(port->fixed_ips[i]->ip, &address))
            try_fixed(s, address);
    rc = s->call.status ? -ENOMEM : rc;
    arena_done(&arena);
    free(s);
    return rc;
}
