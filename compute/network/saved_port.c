/* See saved_port.h. */
#include "compute/network/saved_port.h"

#include "base/text.h"
#include "compute/network/port.h"

int saved_port_fill(struct neutron *neutron, const char *port_id, const char *server_id, struct arena *arena,
                    Rs__BinPort *saved)
{
    const struct mirror *mirror = &neutron->rest.mirror;
    const struct mirror_record *record = mirror_get(mirror, PORT, port_id);

    if (record == NULL || strcmp(PORT_OF(record)->device_id, server_id) != 0)
        return -ENOENT;
    saved->port = record_copy(arena, record->message);
    saved->floating_ips = arena_array(arena, Rs__NeutronFloatingIp *,
                                      mirror_count_by(mirror, FLOATING_IP, "port_id", port_id) + 1);
    if (saved->port == NULL || saved->floating_ips == NULL)
        return -ENOMEM;
    MIRROR_EACH_BY(r, mirror, FLOATING_IP, "port_id", port_id) {
        Rs__NeutronFloatingIp *ip = record_copy(arena, r->message);

        if (ip == NULL)
            return -ENOMEM;
        saved->floating_ips[saved->n_floating_ips++] = ip;
    }
    return 0;
}

bool saved_port_may_associate(struct neutron *neutron, const char *floating_ip_id, const char *project)
{
    const struct mirror_record *record = mirror_get(&neutron->rest.mirror, FLOATING_IP, floating_ip_id);
    const Rs__NeutronFloatingIp *ip = record ? MIRROR_MESSAGE(record, Rs__NeutronFloatingIp) : NULL;

    return ip && strcmp(ip->project_id, project) == 0 && !ip->port_id[0] && !ip->n_forwardings;
}

static bool is_claimed(const struct mirror *mirror, const char *network_id, const char *address)
{
    char key[MIRROR_KEY_MAX];

    return mirror_key(key, "%s/%s", network_id, address) != 0 || mirror_get(mirror, CLAIM, key);
}

/* NULL: the network has no such subnet, or its addresses follow from the MAC. */
static const Rs__NeutronSubnet *find_subnet(const struct mirror *mirror, const char *network_id,
                                            const char *address)
{
    struct prefix prefix;
    struct ip ip;

    if (!ip_parse(address, &ip))
        return NULL;
    MIRROR_EACH_BY(r, mirror, SUBNET, "network_id", network_id)
        if (prefix_parse(SUBNET_OF(r)->cidr, &prefix, NULL) && prefix_has(prefix, ip))
            return subnet_is_auto(SUBNET_OF(r)) ? NULL : SUBNET_OF(r);
    return NULL;
}

static int take_addresses(struct rest_call *call, Rs__NeutronPort *port)
{
    struct ip_want wants[PORT_IPS_MAX];
    uint32_t count = 0;

    /* The free addresses come first, so that no substitute takes one of them. */
    for (int taken = 0; taken <= 1; taken++) {
        for (size_t i = 0; i < port->n_fixed_ips && count < PORT_IPS_MAX; i++) {
            const char *ip = port->fixed_ips[i]->ip;
            const Rs__NeutronSubnet *subnet = find_subnet(call->mirror, port->network_id, ip);

            if (subnet && is_claimed(call->mirror, port->network_id, ip) == taken)
                wants[count++] = (struct ip_want){.subnet_id = subnet->id, .ip = taken ? NULL : ip};
        }
    }
    port->n_fixed_ips = 0;
    if (is_claimed(call->mirror, port->network_id, port->mac))
        port->mac = "";
    if (port_take_mac(call, port))
        return call->status;
    return port_address(call, port, count ? wants : NULL, count);
}

static int take_groups(struct rest_call *call, const Rs__BinPort *saved, Rs__NeutronPort *port)
{
    const Rs__RecoveryPort *named = saved->description;
    size_t count = port->n_security_groups;
    char **ids = arena_array(call->arena, char *, count + 1);
    struct neutron_nic_want want = {.project = port->project_id, .groups = (const char *const *)ids};

    if (ids == NULL)
        return rest_no_memory(call);
    for (size_t i = 0; i < count; i++) {
        char *group = port->security_groups[i];

        if (!neutron_group_check(call->ctx, port->project_id, group) && named->n_security_groups == count)
            group = named->security_groups[i];
        if (neutron_group_check(call->ctx, port->project_id, group) &&
            !texts_have(ids, want.group_count, group))
            ids[want.group_count++] = group;
    }
    port->n_security_groups = 0;
    return count && port->port_security ? port_set_groups(call, &want, port) : 0;
}

static int create_port(struct rest_call *call)
{
    const struct saved_port_want *want = call->inside->arg;
    const struct mirror_record *network = mirror_get(call->mirror, NETWORK, want->network_id);
    Rs__NeutronPort *port = record_copy(call->arena, &want->saved->port->base);

    if (mirror_get(call->mirror, PORT, want->id))
        return 0;
    if (port == NULL)
        return rest_no_memory(call);
    if (network == NULL)
        return rest_fail(call, 409, "Network %s was deleted during the restore.", want->network_id);
    /* Only the owner of a network decides these for its ports. */
    if (strcmp(port->network_id, want->network_id) != 0 &&
        strcmp(NETWORK_OF(network)->project_id, want->project) != 0) {
        port->mac = "";
        port->n_fixed_ips = port->n_address_pairs = 0;
        port->port_security = NETWORK_OF(network)->port_security;
    }
    if (!mirror_get(call->mirror, QOS_POLICY, port->qos_policy_id))
        port->qos_policy_id = "";
    port->id = rest_str(call, want->id);
    port->project_id = rest_str(call, want->project);
    port->network_id = rest_str(call, want->network_id);
    port->device_id = port->device_owner = port->host = port->migrating_to = "";
    port->status = "DOWN";
    port->updated_at = rest_now_us(call);
    port->revision++;
    if (neutron_claim(call, want->project, "port", 1) || take_addresses(call, port))
        return call->status;
    int rc = take_groups(call, want->saved, port);
    txn_set(call->txn, PORT, port->id, &port->base);
    return rc;
}

int saved_port_create(struct neutron *neutron, const struct saved_port_want *want, struct error *err)
{
    return rest_inside(&neutron->rest, &(struct rest_inside){.project = want->project, .arg = want},
                       create_port, err);
}
