/* The load balancer resource and its ports: one for the VIP, and one in each other subnet that has members. */
#include "compute/network/balancer/private.h"
#include "compute/network/handover.h"
#include "compute/network/host.h"
#include "compute/network/ipam.h"

#define PORT_OWNER "Octavia"

/* --- Ports. --- */

static Rs__NeutronPort *make_port(struct lb_draft *draft, const char *network_id, const struct ip_want *ip)
{
    struct rest_call *call = draft->call;
    const struct mirror_record *network = rest_find(call, NETWORK, network_id, "Network");

    if (!network)
        return NULL;
    if (!call->admin && !neutron_may_use(call, NETWORK_OF(network), draft->lb->project_id)) {
        rest_fail(call, 403, "Project %s may not make ports on network %s.", draft->lb->project_id,
                  network_id);
        return NULL;
    }
    if (ip->ip && ip->ip[0] && !neutron_owns(call, network)) {
        rest_fail(call, 403, "Only the owner of the network may choose the vip_address.");
        return NULL;
    }
    const struct port_want want = {.network_id = network_id,
                                   .project = draft->lb->project_id,
                                   .name = arena_printf(call->arena, "octavia-lb-%s", draft->lb->id),
                                   .device_owner = PORT_OWNER,
                                   .ips = ip,
                                   .ip_count = 1};
    return port_make(call, &want);
}

static void put_port(struct lb_draft *draft, Rs__NeutronPort *port)
{
    port->balancer_id = draft->lb->id;
    port->device_owner = PORT_OWNER;
    port->device_id = rest_str(draft->call, arena_printf(draft->call->arena, "lb-%s", draft->lb->id));
    if (!lb_is(port->host, draft->lb->host))
        port->status = "DOWN";
    port->host = draft->lb->host;
    txn_set(draft->call->txn, PORT, port->id, &port->base);
}

static int plug(struct lb_draft *draft, const char *subnet_id)
{
    const struct mirror_record *subnet = rest_find(draft->call, SUBNET, subnet_id, "Subnet");
    const struct mirror_record *host = mirror_get(draft->call->mirror, NETWORK_HOST, draft->lb->host);

    if (!subnet)
        return draft->call->status;
    if (host && !host_reaches(draft->call->mirror, NETWORK_HOST_OF(host), SUBNET_OF(subnet)->network_id))
        return lb_invalid(draft->call,
                          "The load balancer's host does not reach the physical network of subnet %s.",
                          subnet_id);
    Rs__NeutronPort *port =
        make_port(draft, SUBNET_OF(subnet)->network_id, &(struct ip_want){.subnet_id = subnet_id});
    if (port)
        put_port(draft, port);
    return draft->call->status;
}

static uint32_t index_of(const char *const *ids, uint32_t count, const char *id)
{
    uint32_t i = 0;

    while (i < count && !lb_is(ids[i], id))
        i++;
    return i;
}

int lb_sync_ports(struct lb_draft *draft)
{
    struct rest_call *call = draft->call;
    const char *subnets[LB_MEMBER_SUBNETS_MAX];
    uint32_t count = 0;

    LB_EACH(Rs__LbMember, member, draft->tree, LB_MEMBER, NULL) {
        if (!member->subnet_id[0] || lb_is(member->subnet_id, draft->lb->vip_subnet_id) ||
            index_of(subnets, count, member->subnet_id) < count)
            continue;
        if (count == LB_MEMBER_SUBNETS_MAX)
            return lb_invalid(call, "A load balancer has members in at most %d other subnets.",
                              LB_MEMBER_SUBNETS_MAX);
        subnets[count++] = member->subnet_id;
    }
    MIRROR_EACH_BY(r, call->mirror, PORT, "balancer_id", draft->lb->id) {
        const Rs__NeutronPort *port = PORT_OF(r);
        uint32_t i = port->n_fixed_ips ? index_of(subnets, count, port->fixed_ips[0]->subnet_id) : count;
        bool vip = lb_is(port->id, draft->lb->vip_port_id);
        if (!vip && i == count) {
            port_drop(call, r);
            continue;
        }
        if (!vip)
            subnets[i] = subnets[--count];
        Rs__NeutronPort *moved = lb_is(port->host, draft->lb->host) ? NULL : rest_copy(call, r);
        if (moved)
            put_port(draft, moved);
    }
    while (count > 0 && call->status == 0)
        plug(draft, subnets[--count]);
    if (draft->vip_port)
        put_port(draft, draft->vip_port);
    return call->status;
}

static int removing(struct lb_draft *draft, const void *node)
{
    struct rest_call *call = draft->call;

    (void)node;
    MIRROR_EACH_BY(r, call->mirror, PORT, "balancer_id", draft->lb->id) {
        if (!draft->lb->port_given || !lb_is(PORT_OF(r)->id, draft->lb->vip_port_id)) {
            port_drop(call, r);
            continue;
        }
        Rs__NeutronPort *port = rest_copy(call, r);
        if (!port)
            return call->status;
        port->balancer_id = port->device_id = port->device_owner = port->host = "";
        port->status = "DOWN";
        neutron_save(call, r, &port->base);
    }
    txn_drop(call->txn, CONTROL_DELETE, "%s%s", neutron_kinds[LB_REPORT].prefix, draft->lb->id);
    txn_replace(call->txn, draft->record, NULL);
    return call->status;
}

/* --- The VIP. --- */

static Rs__NeutronPort *take_port(struct lb_draft *draft)
{
    struct rest_call *call = draft->call;
    const struct mirror_record *record = rest_find(call, PORT, draft->lb->vip_port_id, "Port");
    Rs__NeutronPort *port = record ? rest_copy(call, record) : NULL;

    if (!port)
        return NULL;
    if (!lb_is(port->project_id, draft->lb->project_id) || port->device_id[0] || port->host[0] ||
        slice_starts(slice_str(port->device_owner), SLICE("network:"))) {
        rest_fail(call, 409, "Port %s is in use, or belongs to another project.", port->id);
        return NULL;
    }
    /* A new port gets the default group unasked, which would keep every client out. */
    const struct mirror_record *group =
        port->n_security_groups == 1 ? mirror_get(call->mirror, SECURITY_GROUP, port->security_groups[0])
                                     : NULL;
    if (group && lb_is(SECURITY_GROUP_OF(group)->name, "default"))
        port->n_security_groups = 0;
    port->admin_state_up = true;
    port->revision++;
    draft->lb->port_given = true;
    return port;
}

static Rs__NeutronPort *new_port(struct lb_draft *draft)
{
    const Rs__LbBalancer *lb = draft->lb;
    struct ip_want want = {.subnet_id = lb->vip_subnet_id, .ip = lb->vip_address, .version = 6};
    const char *network_id = lb->vip_network_id;

    if (lb->vip_subnet_id[0]) {
        const struct mirror_record *subnet = rest_find(draft->call, SUBNET, lb->vip_subnet_id, "Subnet");
        if (!subnet)
            return NULL;
        network_id = SUBNET_OF(subnet)->network_id;
    }
    MIRROR_EACH_BY(r, draft->call->mirror, SUBNET, "network_id", network_id)
        if (SUBNET_OF(r)->ip_version == 4)
            want.version = 4;
    Rs__NeutronPort *port = make_port(draft, network_id, &want);
    if (port)
        port->port_security = true; /* So that it can be given security groups. */
    return port;
}

static int read_vip(struct lb_draft *draft)
{
    struct rest_call *call = draft->call;
    Rs__LbBalancer *lb = draft->lb;
    const Rs__NeutronFixedIp *vip = NULL;
    char address[IP_TEXT_MAX] = "";
    struct ip ip;

    if (!lb->vip_port_id[0] && !lb->vip_subnet_id[0] && !lb->vip_network_id[0])
        return lb_invalid(call, "VIP must contain one of: vip_port_id, vip_network_id, vip_subnet_id.");
    if (lb->vip_address[0] && !ip_parse(lb->vip_address, &ip))
        return lb_invalid(call, "vip_address is not an IPv4 or IPv6 address.");
    if (lb->vip_address[0])
        ip_text(ip, address);
    Rs__NeutronPort *port = lb->vip_port_id[0] ? take_port(draft) : new_port(draft);
    if (!port)
        return call->status = call->status == 404 ? 400 : call->status;
    for (size_t i = 0; i < port->n_fixed_ips && !vip; i++)
        if ((!address[0] || lb_is(address, port->fixed_ips[i]->ip)) &&
            (!lb->vip_subnet_id[0] || lb_is(lb->vip_subnet_id, port->fixed_ips[i]->subnet_id)))
            vip = port->fixed_ips[i];
    if (!vip || (lb->vip_network_id[0] && !lb_is(lb->vip_network_id, port->network_id)))
        return lb_invalid(call, "vip_port_id, vip_network_id, vip_subnet_id and vip_address do not agree.");
    lb->vip_port_id = port->id;
    lb->vip_network_id = port->network_id;
    lb->vip_subnet_id = vip->subnet_id;
    lb->vip_address = vip->ip;
    lb->host = rest_str(call, handover_hold(call->txn, lb_choose_host(neutron_of(call), lb, "")));
    draft->vip_port = port;
    return 0;
}

static int read_qos(struct lb_draft *draft, const char *old_policy)
{
    if (lb_is(old_policy, draft->lb->vip_qos_policy_id) ||
        neutron_use_qos(draft->call, old_policy, draft->lb->vip_qos_policy_id))
        return draft->call->status;
    if (!draft->vip_port)
        draft->vip_port = txn_edit(draft->call->txn, PORT, draft->lb->vip_port_id);
    if (draft->vip_port)
        draft->vip_port->qos_policy_id = draft->lb->vip_qos_policy_id;
    return 0;
}

static int read_balancer(struct lb_draft *draft, void *node, const void *old)
{
    Rs__LbBalancer *lb = node;

    if (old)
        return read_qos(draft, ((const Rs__LbBalancer *)old)->vip_qos_policy_id);
    if (!lb->provider[0])
        lb->provider = "ringstack";
    if (!rest_is_word("ringstack amphora octavia", slice_str(lb->provider)))
        return rest_fail(draft->call, 400, "Provider '%s' is not enabled.", lb->provider);
    if (read_vip(draft) || read_qos(draft, "") || lb_draft_add_all(draft, LB_POOL, lb->id, "pools"))
        return draft->call->status;
    return lb_draft_add_all(draft, LB_LISTENER, lb->id, "listeners");
}

static void show(const struct lb_tree *tree, const void *node, json_t *object)
{
    (void)node;
    json_object_set_new(object, "listeners", lb_ids(tree, LB_LISTENER, NULL));
    json_object_set_new(object, "pools", lb_ids(tree, LB_POOL, NULL));
    json_object_set_new(object, "additional_vips", json_array());
}

static const struct rest_field fields[] = {
    LB_FIELDS,
    LB_TEXT("name"),
    LB_TEXT("description"),
    LB_TEXT("provider"),
    LB_TEXT("vip_address"),
    LB_TEXT("vip_port_id"),
    LB_TEXT("vip_subnet_id"),
    LB_TEXT("vip_network_id"),
    LB_OPTIONAL("vip_qos_policy_id"),
    {.name = "flavor_id", REST_TEXT, REST_FILTER},
    {.name = "availability_zone", REST_TEXT, REST_FILTER},
    {.name = "host", REST_TEXT, REST_ADMIN | REST_FILTER_ADMIN},
};

#define CHANGEABLE                                                                                           \
    LB_CHANGEABLE, LB_OPTIONAL("name"), LB_OPTIONAL("description"), LB_OPTIONAL("vip_qos_policy_id")
static const struct rest_field update_fields[] = {CHANGEABLE};
static const struct rest_field create_fields[] = {
    CHANGEABLE,
    NEUTRON_NEW,
    LB_OPTIONAL("provider"),
    LB_OPTIONAL("vip_address"),
    LB_OPTIONAL("vip_port_id"),
    LB_OPTIONAL("vip_subnet_id"),
    LB_OPTIONAL("vip_network_id"),
    LB_OTHER("listeners"),
    LB_OTHER("pools"),
    LB_OTHER("flavor_id"),
    LB_OTHER("availability_zone"),
    LB_OTHER("additional_vips"),
    LB_OTHER("vip_sg_ids"),
};

const struct resource lb_balancers = {
    .member = "loadbalancer",
    .collection = "loadbalancers",
    .noun = "Load Balancer",
    .most = 1,
    .fields = fields,
    .field_count = REST_COUNT(fields),
    .create = {REST_TABLE(create_fields)},
    .update = {REST_TABLE(update_fields)},
    .unsupported = "flavor_id availability_zone additional_vips vip_sg_ids",
    .read = read_balancer,
    .removing = removing,
    .show = show,
};
