/* GET /network-trace: reads the question, finds both ends among what the caller sees, and answers with the steps. */
#include "base/text.h"
#include "compute/network/router.h"
#include "compute/network/rule.h"
#include "compute/network/trace/trace.h"

#define PARAMETERS "source destination protocol port source_port source_ip ip_version"
enum { EPHEMERAL_PORT = 49152 };

/* A port, an address, or both. */
struct end {
    const Rs__NeutronPort *port;
    struct ip address;
};

static const char *parameter(struct rest_call *call, const char *name)
{
    struct slice value = http_query(call->rq, name);

    return rest_str(call, value.size ? arena_str(call->arena, value) : "");
}

static int read_number(struct rest_call *call, const char *name, int *number)
{
    struct slice text = http_query(call->rq, name);
    uint64_t value;

    if (text.size == 0)
        return 0;
    if (!slice_u64(text, &value) || value == 0 || value > UINT16_MAX)
        return rest_fail(call, 400, "%s must be a number from 1 to 65535.", name);
    *number = (int)value;
    return 0;
}

/* The one port that the caller sees with this value. NULL: none, or the call failed. */
static const Rs__NeutronPort *only_port(struct rest_call *call, const char *field, const char *value)
{
    const Rs__NeutronPort *found = NULL;

    MIRROR_EACH_BY(r, call->mirror, PORT, field, value) {
        if (!rest_sees(call, r) || strcmp(PORT_OF(r)->device_owner, ROUTER_FLOATING) == 0)
            continue;
        if (found) {
            rest_fail(call, 409,
                      "Several ports match the source or destination, such as %s and %s. Give a port's ID.",
                      found->id, PORT_OF(r)->id);
            return NULL;
        }
        found = PORT_OF(r);
    }
    return found;
}

static int read_end(struct rest_call *call, const char *name, struct end *ret)
{
    static const char *const fields[] = {"id", "device_id", "name", "dns_name"};
    const char *text = parameter(call, name);

    if (!text[0])
        return rest_fail(call, 400, "The parameter %s is required.", name);
    if (ip_parse(text, &ret->address))
        return 0;
    ret->address = (struct ip){0};
    for (size_t i = 0; i < REST_COUNT(fields) && !ret->port && !call->status; i++)
        ret->port = only_port(call, fields[i], text);
    if (!ret->port && !call->status)
        return rest_fail_as(call, 404, "PortNotFound",
                            "The %s is no IP address, and no port or server has that ID or name.", name);
    return call->status;
}

static const Rs__NeutronFloatingIp *floating_by(struct rest_call *call, const char *field, const char *value)
{
    MIRROR_EACH_BY(r, call->mirror, FLOATING_IP, field, value)
        if (rest_sees(call, r))
            return FLOATING_IP_OF(r);
    return NULL;
}

/* A source address may be a port's fixed or floating IP. Any other is outside. */
static int find_sender(struct rest_call *call, struct end *source)
{
    char text[IP_TEXT_MAX];
    const Rs__NeutronFloatingIp *floating = floating_by(call, "address", ip_text(source->address, text));

    if (floating && floating->port_id[0] && ip_parse(floating->fixed_ip, &source->address))
        source->port = only_port(call, "id", floating->port_id);
    else
        source->port = only_port(call, "fixed_ips.ip", text);
    return call->status;
}

/* Version 0: IPv4 if the port has it. */
static int choose_address(struct rest_call *call, struct end *end, int version)
{
    struct ip address;

    if (end->address.version || !end->port)
        return 0;
    for (size_t i = 0; i < end->port->n_fixed_ips; i++)
        if (ip_parse(end->port->fixed_ips[i]->ip, &address) && (!version || address.version == version) &&
            (!end->address.version || address.version < end->address.version))
            end->address = address;
    if (!end->address.version)
        return rest_fail(call, 400, "Port %s has no address of the IP version that is needed.",
                         end->port->id);
    return 0;
}

static int read_ends(struct rest_call *call, struct end *source, struct end *destination)
{
    const char *claimed = parameter(call, "source_ip");
    int version = 0;

    if (read_end(call, "source", source) || read_end(call, "destination", destination) ||
        read_number(call, "ip_version", &version) || (!source->port && find_sender(call, source)))
        return call->status;
    if (claimed[0] && (!source->port || !ip_parse(claimed, &source->address)))
        return rest_fail(call, 400, "source_ip must be an IP address, and the source a port.");
    if (source->port && strncmp(source->port->device_owner, "network:", strlen("network:")) == 0)
        return rest_fail(
            call, 400,
            "The source is a port of the network service. Give a server's port or an outside address.");
    if (!version)
        version = source->address.version ? source->address.version : destination->address.version;
    if (choose_address(call, destination, version) ||
        choose_address(call, source, destination->address.version))
        return call->status;
    if (source->address.version != destination->address.version ||
        (version && version != source->address.version))
        return rest_fail(call, 400, "The source and the destination must be of one IP version.");
    return 0;
}

static int read_protocol(struct rest_call *call, struct trace_packet *packet)
{
    const char *name = parameter(call, "protocol");

    packet->protocol = name[0] ? rule_protocol(name) : RULE_TCP;
    if (packet->protocol < 0 || packet->protocol == RULE_ANY)
        return rest_fail(call, 400,
                         "protocol must be a name such as tcp, udp or icmp, or a number from 1 to 255.");
    if (packet->protocol == RULE_ICMP && packet->source.version == 6)
        packet->protocol = RULE_ICMPV6;
    if (read_number(call, "port", &packet->destination_port) ||
        read_number(call, "source_port", &packet->source_port))
        return call->status;
    if (!rule_has_ports(packet->protocol))
        return packet->destination_port || packet->source_port
                   ? rest_fail(call, 400, "This protocol has no ports.")
                   : 0;
    if (!packet->source_port)
        packet->source_port = EPHEMERAL_PORT;
    return packet->destination_port ? 0 : rest_fail(call, 400, "This protocol needs a port.");
}

static int enter(struct trace *t, const struct end *destination)
{
    struct rest_call *call = t->call;
    char text[IP_TEXT_MAX];
    const Rs__NeutronFloatingIp *floating =
        destination->port ? floating_by(call, "port_id", destination->port->id)
                          : floating_by(call, "address", ip_text(destination->address, text));

    if (floating && destination->address.version == 4 &&
        ip_parse(floating->address, &t->packet.destination)) {
        trace_from_outside(t, floating->network_id, t->packet.destination);
        return 0;
    }
    const Rs__NeutronPort *port = destination->port
                                      ? destination->port
                                      : only_port(call, "fixed_ips.ip", ip_text(destination->address, text));
    if (!port)
        return call->status
                   ? call->status
                   : rest_fail_as(call, 404, "PortNotFound",
                                  "Neither address belongs to a port or floating IP that you can see.");
    const struct mirror_record *network = mirror_get(call->mirror, NETWORK, port->network_id);
    struct ip address;
    const Rs__NeutronPort *gateway = trace_open_gateway(t, port, &address);
    if (network && NETWORK_OF(network)->physical_network[0])
        trace_from_outside(t, port->network_id, destination->address);
    else if (gateway)
        trace_from_outside(t, gateway->network_id, address);
    else
        trace_step(
            t, "route", TRACE_DROP, json_pack("{s:s}", "port_id", port->id),
            "The source is outside the cloud, and the port has neither a floating IP nor a routed address.");
    return 0;
}

static int get(struct rest_call *call)
{
    struct end source = {0}, destination = {0};
    struct trace t = {.call = call};
    char from[IP_TEXT_MAX], to[IP_TEXT_MAX];

    for (uint32_t i = 0; i < call->rq->query_count; i++)
        if (!rest_is_word(PARAMETERS, call->rq->query[i].name))
            return rest_fail(call, 400, "The parameters of a trace are: " PARAMETERS ".");
    if (read_ends(call, &source, &destination))
        return call->status;
    t.packet = (struct trace_packet){.source = source.address, .destination = destination.address};
    if (read_protocol(call, &t.packet))
        return call->status;
    t.sender = source.port;
    t.target = destination.port;
    t.steps = json_array();
    if (source.port)
        trace_from_port(&t, source.port);
    else
        enter(&t, &destination);
    if (call->status) {
        json_decref(t.steps);
        return call->status;
    }
    return rest_answer_one(call, "network_trace",
                           json_pack("{s:s, s:s, s:s, s:o}", "source_ip", ip_text(source.address, from),
                                     "destination_ip", ip_text(destination.address, to), "verdict",
                                     trace_verdict_name(t.verdict), "steps", t.steps));
}

static const struct rest_route routes[] = {
    {"get_network_trace", "GET", "/network-trace", POLICY_READER, get, .status = 200}};
const struct rest_routes trace_routes = {routes, REST_COUNT(routes)};
