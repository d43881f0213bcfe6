/* See saved_networking.h. */
#include "compute/network/saved/saved_networking.h"

#include "compute/network/firewall/firewall.h"
#include "compute/network/name_servers.h"
#include "compute/network/router.h"

enum { RECORD_SPARE_BYTES = 16 * 1024, FIELD_BYTES = 8 /* The tag and length of a nested message. */ };

/* --- Networks as they are. --- */

Rs__RecoveryReach saved_network_reach(struct neutron *neutron, const char *network_id, int64_t until_us)
{
    const struct mirror *mirror = &neutron->rest.mirror;
    const struct mirror_record *network = mirror_get(mirror, NETWORK, network_id);
    Rs__RecoveryReach reach = REACH(ISOLATED);

    if (network && (NETWORK_OF(network)->external || NETWORK_OF(network)->physical_network[0]))
        return REACH(OUTSIDE);
    for (const struct mirror_record *r = NULL; (r = mirror_owned(mirror, PORT, network_id, r));) {
        if (strcmp(PORT_OF(r)->device_owner, ROUTER_INTERFACE) != 0 || PORT_OF(r)->created_at > until_us)
            continue;
        const struct mirror_record *router = mirror_get(mirror, ROUTER, PORT_OF(r)->device_id);
        if (router == NULL || !ROUTER_OF(router)->admin_state_up)
            continue;
        const struct mirror_record *gateway = mirror_get(mirror, PORT, ROUTER_OF(router)->gateway_port_id);
        if (gateway && PORT_OF(gateway)->created_at <= until_us)
            return REACH(OUTSIDE);
        reach = REACH(ROUTED);
    }
    return reach;
}

static bool was_behind_firewall(const Rs__RecoveryNetworking *saved, const char *network_id)
{
    bool routed = false;

    for (size_t i = 0; i < saved->n_routers; i++) {
        const Rs__RecoveryRouter *router = saved->routers[i];

        for (size_t j = 0; router->router->admin_state_up && j < router->n_interfaces; j++) {
            if (strcmp(router->interfaces[j]->network_id, network_id) != 0)
                continue;
            if (!router->filtered)
                return false;
            routed = true;
        }
    }
    return routed;
}

bool saved_network_lacks_firewall(struct neutron *neutron, const Rs__RecoveryNetworking *saved,
                                  const Rs__RecoveryPort *port, const char *network_id)
{
    const struct mirror *mirror = &neutron->rest.mirror;

    if (!was_behind_firewall(saved, port->network_id))
        return false;
    for (const struct mirror_record *r = NULL; (r = mirror_owned(mirror, PORT, network_id, r));) {
        if (strcmp(PORT_OF(r)->device_owner, ROUTER_INTERFACE) != 0)
            continue;
        const struct mirror_record *router = mirror_get(mirror, ROUTER, PORT_OF(r)->device_id);
        if (router && ROUTER_OF(router)->admin_state_up && !firewall_on_router(mirror, PORT_OF(r)->device_id))
            return true;
    }
    return false;
}

struct network_view saved_network_view(struct neutron *neutron, const char *network_id, const char *cidr)
{
    const struct mirror *mirror = &neutron->rest.mirror;
    const struct mirror_record *network = mirror_get(mirror, NETWORK, network_id);
    struct network_view view = {.project = network ? NETWORK_OF(network)->project_id : "",
                                .description = network ? NETWORK_OF(network)->description : ""};
    const Rs__NeutronSubnet *subnet = NULL;

    for (const struct mirror_record *r = NULL; (r = mirror_owned(mirror, SUBNET, network_id, r));) {
        view.has_subnets = true;
        if (strcmp(SUBNET_OF(r)->cidr, cidr) == 0)
            subnet = SUBNET_OF(r);
    }
    view.subnet_id = subnet ? subnet->id : NULL;
    for (const struct mirror_record *r = NULL; (r = mirror_owned(mirror, PORT, network_id, r));) {
        view.has_servers |= slice_starts(slice_str(PORT_OF(r)->device_owner), SLICE("compute:"));
        view.subnet_is_routed |= subnet && port_is_router(PORT_OF(r)) && port_is_in(PORT_OF(r), subnet);
    }
    return view;
}

/* --- Ports. --- */

/* NULL: no memory. */
static Rs__RecoverySubnet *describe_address(const struct mirror *mirror, const Rs__NeutronSubnet *live,
                                            char *address, struct arena *arena)
{
    const Rs__NeutronSubnet *subnet = record_copy(arena, &live->base),
                            *servers = name_servers_of(mirror, live);
    Rs__RecoverySubnet *saved = record_new(arena, &rs__recovery_subnet__descriptor);

    if (subnet == NULL || saved == NULL ||
        (servers && (servers = record_copy(arena, &servers->base)) == NULL))
        return NULL;
    saved->name = subnet->name;
    saved->cidr = subnet->cidr;
    saved->ip_version = subnet->ip_version;
    saved->gateway = subnet->gateway_ip;
    saved->dhcp = subnet->enable_dhcp;
    saved->v6_mode = subnet->ipv6_address_mode;
    saved->dns = servers ? servers->dns_nameservers : NULL;
    saved->n_dns = servers ? servers->n_dns_nameservers : 0;
    saved->pools = subnet->pools;
    saved->n_pools = subnet->n_pools;
    saved->host_routes = subnet->host_routes;
    saved->n_host_routes = subnet->n_host_routes;
    saved->address = address;
    return saved;
}

int saved_port_describe(struct neutron *neutron, const char *port_id, struct arena *arena,
                        Rs__RecoveryPort *port)
{
    const struct mirror *mirror = &neutron->rest.mirror;
    const struct mirror_record *record = mirror_get(mirror, PORT, port_id);
    const struct mirror_record *network =
        record ? mirror_get(mirror, NETWORK, PORT_OF(record)->network_id) : NULL;

    if (network == NULL)
        return -ENOENT;
    const Rs__NeutronPort *live = record_copy(arena, record->message);
    port->network_name = arena_str(arena, slice_str(NETWORK_OF(network)->name));
    port->subnets = arena_array(arena, Rs__RecoverySubnet *, SAVED_SUBNETS_MAX);
    port->security_groups = arena_array(arena, char *, PORT_OF(record)->n_security_groups + 1);
    if (live == NULL || port->network_name == NULL || port->subnets == NULL || port->security_groups == NULL)
        return -ENOMEM;
    port->network_id = live->network_id;
    port->unfiltered = !live->port_security;
    port->down = !live->admin_state_up;
    port->reach = saved_network_reach(neutron, live->network_id, INT64_MAX);
    port->group_ids = live->security_groups;
    port->n_group_ids = port->n_security_groups = live->n_security_groups;
    for (size_t i = 0; i < live->n_security_groups; i++) {
        const struct mirror_record *group = mirror_get(mirror, SECURITY_GROUP, live->security_groups[i]);

        port->security_groups[i] =
            group ? arena_str(arena, slice_str(SECURITY_GROUP_OF(group)->name)) : live->security_groups[i];
        if (port->security_groups[i] == NULL)
            return -ENOMEM;
    }
    for (size_t i = 0; i < live->n_fixed_ips && port->n_subnets < SAVED_SUBNETS_MAX; i++) {
        const struct mirror_record *subnet = mirror_get(mirror, SUBNET, live->fixed_ips[i]->subnet_id);

        if (subnet == NULL)
            continue;
        Rs__RecoverySubnet *saved =
            describe_address(mirror, SUBNET_OF(subnet), live->fixed_ips[i]->ip, arena);
        if (saved == NULL)
            return -ENOMEM;
        port->subnets[port->n_subnets++] = saved;
    }
    return 0;
}

/* --- Groups and routers. --- */

struct saving {
    struct neutron *neutron;
    const struct mirror *mirror;
    const struct saved_networking_want *want;
    struct arena *arena;
    Rs__RecoveryNetworking *saved;
    size_t bytes_left;
    bool failed;
};

enum { GROUPS_MAX = 1024, ROUTERS_MAX = 1024 };

static bool take_room(struct saving *s, const ProtobufCMessage *message, bool has_slot)
{
    size_t bytes = protobuf_c_message_get_packed_size(message) + FIELD_BYTES;

    if (!has_slot || bytes > s->bytes_left) {
        s->saved->partial = true;
        return false;
    }
    s->bytes_left -= bytes;
    return true;
}

static void save_group(struct saving *s, const char *id)
{
    const struct mirror_record *record = mirror_get(s->mirror, SECURITY_GROUP, id);

    for (size_t i = 0; record && i < s->saved->n_groups; i++)
        if (strcmp(s->saved->groups[i]->id, id) == 0)
            return;
    if (record == NULL || !take_room(s, record->message, s->saved->n_groups < GROUPS_MAX))
        return;
    Rs__NeutronSecurityGroup *copy = record_copy(s->arena, record->message);
    s->failed |= copy == NULL;
    if (copy)
        s->saved->groups[s->saved->n_groups++] = copy;
}

/* With the project's groups that their rules name. */
static void save_groups_of_ports(struct saving *s)
{
    for (size_t i = 0; i < s->want->port_count; i++)
        for (size_t j = 0; j < s->want->ports[i]->n_group_ids; j++)
            save_group(s, s->want->ports[i]->group_ids[j]);
    for (size_t i = 0; i < s->saved->n_groups; i++) {
        for (size_t j = 0; j < s->saved->groups[i]->n_rules; j++) {
            const char *id = s->saved->groups[i]->rules[j]->remote_group_id;
            const struct mirror_record *remote = mirror_get(s->mirror, SECURITY_GROUP, id);

            if (remote && strcmp(SECURITY_GROUP_OF(remote)->project_id, s->want->project) == 0)
                save_group(s, id);
        }
    }
}

static bool wants_network(const struct saved_networking_want *want, const char *network_id)
{
    for (size_t i = 0; i < want->port_count; i++)
        if (strcmp(want->ports[i]->network_id, network_id) == 0)
            return true;
    return want->whole_project;
}

static int save_router(struct saving *s, const Rs__NeutronRouter *router)
{
    Rs__RecoveryRouter *saved = record_new(s->arena, &rs__recovery_router__descriptor);
    size_t ports = 0;

    for (const struct mirror_record *r = NULL; (r = router_port(s->mirror, router->id, r));)
        ports++;
    if (saved == NULL || (saved->interfaces = arena_array(s->arena, Rs__RecoveryPort *, ports + 1)) == NULL)
        return -ENOMEM;
    for (const struct mirror_record *r = NULL; (r = router_port(s->mirror, router->id, r));) {
        if (strcmp(PORT_OF(r)->device_owner, ROUTER_INTERFACE) != 0 ||
            !wants_network(s->want, PORT_OF(r)->network_id))
            continue;
        Rs__RecoveryPort *port = record_new(s->arena, &rs__recovery_port__descriptor);
        int rc = port ? saved_port_describe(s->neutron, PORT_OF(r)->id, s->arena, port) : -ENOMEM;
        if (rc == -ENOMEM)
            return rc;
        if (rc == 0)
            saved->interfaces[saved->n_interfaces++] = port;
    }
    if (saved->n_interfaces == 0 && !s->want->whole_project)
        return 0;
    saved->filtered = firewall_on_router(s->mirror, router->id);
    saved->router = record_copy(s->arena, &router->base);
    if (saved->router == NULL)
        return -ENOMEM;
    if (take_room(s, &saved->base, s->saved->n_routers < ROUTERS_MAX))
        s->saved->routers[s->saved->n_routers++] = saved;
    return 0;
}

Rs__RecoveryNetworking *saved_networking_make(struct neutron *neutron,
                                              const struct saved_networking_want *want, struct arena *arena)
{
    struct saving s = {neutron, &neutron->rest.mirror, want, arena,
                       .saved = record_new(arena, &rs__recovery_networking__descriptor)};
    size_t used = want->other_bytes + RECORD_SPARE_BYTES;

    if (s.saved == NULL)
        return NULL;
    s.bytes_left = used < CONTROL_VALUE_MAX ? CONTROL_VALUE_MAX - used : 0;
    if (s.bytes_left > SAVED_NETWORKING_BYTES_MAX)
        s.bytes_left = SAVED_NETWORKING_BYTES_MAX;
    s.saved->project_id = arena_str(arena, slice_str(want->project));
    s.saved->saved_at = env_wall(neutron->options.env) / NS_PER_US;
    s.saved->groups = arena_array(arena, Rs__NeutronSecurityGroup *, GROUPS_MAX);
    s.saved->routers = arena_array(arena, Rs__RecoveryRouter *, ROUTERS_MAX);
    if (s.saved->project_id == NULL || s.saved->groups == NULL || s.saved->routers == NULL)
        return NULL;
    save_groups_of_ports(&s);
    MIRROR_EACH_BY(r, s.mirror, ROUTER, "project_id", want->project)
        if (s.saved->partial || (s.failed |= save_router(&s, ROUTER_OF(r)) != 0))
            break;
    if (want->whole_project)
        MIRROR_EACH_BY(r, s.mirror, SECURITY_GROUP, "project_id", want->project)
            save_group(&s, SECURITY_GROUP_OF(r)->id);
    return s.failed ? NULL : s.saved;
}
