/* See saved_port.h. */
#include "compute/network/saved/saved_port.h"

#include "base/text.h"
#include "compute/network/gbp/gbp.h"
#include "compute/network/port.h"
#include "compute/network/router.h"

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
    const struct mirror_record *target = mirror_by(mirror, GBP_TARGET, "port_id", port_id, NULL);
    saved->target = target ? record_copy(arena, target->message) : NULL;
    return target && saved->target == NULL ? -ENOMEM : 0;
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

/* No group means no traffic, never the group "default". */
static int take_groups(struct rest_call *call, const Rs__RecoveryPort *planned, Rs__NeutronPort *port)
{
    const struct neutron_nic_want want = {.project = port->project_id,
                                          .groups = (const char *const *)planned->security_groups,
                                          .group_count = (uint32_t)planned->n_security_groups};

    port->n_security_groups = 0;
    return want.group_count && port->port_security ? port_set_groups(call, &want, port) : 0;
}

static bool has_planned_groups(const Rs__NeutronPort *port, const Rs__RecoveryPort *planned)
{
    for (size_t i = 0; i < port->n_security_groups; i++)
        if (!texts_have(planned->security_groups, planned->n_security_groups, port->security_groups[i]))
            return false;
    return port->n_security_groups == planned->n_security_groups;
}

static bool has_pair(const Rs__NeutronPort *port, const Rs__NeutronAddressPair *pair)
{
    for (size_t i = 0; i < port->n_address_pairs; i++)
        if (strcmp(port->address_pairs[i]->ip, pair->ip) == 0 &&
            strcmp(port->address_pairs[i]->mac, pair->mac) == 0)
            return true;
    return false;
}

/* False: the port has none that the saved one lacked. */
static bool drop_new_pairs(Rs__NeutronPort *port, const Rs__NeutronPort *saved)
{
    size_t count = port->n_address_pairs;

    port->n_address_pairs = 0;
    for (size_t i = 0; i < count; i++)
        if (has_pair(saved, port->address_pairs[i]))
            port->address_pairs[port->n_address_pairs++] = port->address_pairs[i];
    return port->n_address_pairs < count;
}

static bool had_floating_ip(const Rs__BinPort *saved, const char *id)
{
    for (size_t i = 0; i < saved->n_floating_ips; i++)
        if (strcmp(saved->floating_ips[i]->id, id) == 0)
            return true;
    return false;
}

/* The project keeps those addresses. */
static void take_off_new_floating_ips(struct rest_call *call, const struct saved_port_want *want)
{
    MIRROR_EACH_BY(r, call->mirror, FLOATING_IP, "port_id", want->id) {
        Rs__NeutronFloatingIp *ip =
            had_floating_ip(want->entry, FLOATING_IP_OF(r)->id) ? NULL : rest_copy(call, r);

        if (ip == NULL)
            continue;
        ip->port_id = ip->fixed_ip = ip->router_id = "";
        neutron_save(call, r, &ip->base);
    }
}

/* A port that has outlived its server may have been opened since. */
static int close_port(struct rest_call *call, const struct mirror_record *record)
{
    const struct saved_port_want *want = call->inside->arg;
    const Rs__NeutronPort *live = PORT_OF(record);
    bool was_enabled = live->admin_state_up && !want->saved->admin_state_up;
    bool was_opened =
        want->saved->port_security && (!live->port_security || !has_planned_groups(live, want->planned));

    if (live->device_id[0])
        return 0;
    if (want->entry)
        take_off_new_floating_ips(call, want);
    Rs__NeutronPort *port = rest_copy(call, record);
    if (port == NULL || (!drop_new_pairs(port, want->saved) && !was_enabled && !was_opened))
        return call->status;
    port->admin_state_up &= want->saved->admin_state_up;
    port->port_security |= want->saved->port_security;
    int rc = was_opened ? take_groups(call, want->planned, port) : 0;
    neutron_save(call, record, &port->base);
    return rc;
}

static int create_port(struct rest_call *call)
{
    const struct saved_port_want *want = call->inside->arg;
    const char *network_id = want->planned->network_id;
    const struct mirror_record *network = mirror_get(call->mirror, NETWORK, network_id);
    const struct mirror_record *existing = mirror_get(call->mirror, PORT, want->id);
    Rs__NeutronPort *port = record_copy(call->arena, &want->saved->base);

    if (existing)
        return close_port(call, existing);
    if (port == NULL)
        return rest_no_memory(call);
    if (network == NULL)
        return rest_fail(call, 409, "Network %s was deleted during the restore.", network_id);
    /* Only the owner of a network decides these for its ports. */
    if (strcmp(port->network_id, network_id) != 0 &&
        strcmp(NETWORK_OF(network)->project_id, want->project) != 0) {
        port->mac = "";
        port->n_fixed_ips = port->n_address_pairs = 0;
        port->port_security |= NETWORK_OF(network)->port_security;
    }
    if (!mirror_get(call->mirror, QOS_POLICY, port->qos_policy_id))
        port->qos_policy_id = "";
    port->id = rest_str(call, want->id);
    port->project_id = rest_str(call, want->project);
    port->network_id = rest_str(call, network_id);
    port->device_id = port->device_owner = port->host = port->migrating_to = "";
    if (want->server_id) {
        port->device_id = rest_str(call, want->server_id);
        port->device_owner = "compute:nova";
    }
    port->status = "DOWN";
    port->updated_at = rest_now_us(call);
    port->revision++;
    if (neutron_claim(call, want->project, "port", 1) || take_addresses(call, port))
        return call->status;
    if (want->server_id && port_need_high_dhcp(call, network_id))
        return call->status;
    int rc = take_groups(call, want->planned, port);
    txn_set(call->txn, PORT, port->id, &port->base);
    return rc;
}

int saved_port_create(struct neutron *neutron, const struct saved_port_want *want, struct error *err)
{
    return rest_inside(&neutron->rest, &(struct rest_inside){.project = want->project, .arg = want},
                       create_port, err);
}

/* --- Policy targets. --- */

/* A target that has outlived its port gets the port back. */
static int create_target(struct rest_call *call)
{
    const struct saved_port_want *want = call->inside->arg;
    const Rs__GbpTarget *saved = want->entry->target;
    const struct mirror_record *port = mirror_get(call->mirror, PORT, want->id);
    const struct mirror_record *left = mirror_get(call->mirror, GBP_TARGET, saved->id);
    const struct mirror_record *same = mirror_by(call->mirror, GBP_TARGET, "port_id", want->id, NULL);

    if (port == NULL || strcmp(PORT_OF(port)->network_id, want->saved->network_id) != 0 ||
        !texts_have(PORT_OF(port)->security_groups, PORT_OF(port)->n_security_groups,
                    saved->policy_target_group_id))
        return rest_fail(call, 409, "The port has left its policy target group.");
    if (same)
        return 0;
    if (left && record_text(left->message, "port_id")[0])
        return rest_fail(call, 409, "The policy target has another port.");
    if (!gbp_find(call, GBP_GROUP, saved->policy_target_group_id, "Policy target group", want->project) ||
        (!left && neutron_claim(call, want->project, "policy_target", 1)))
        return call->status;
    Rs__GbpTarget *target = record_copy(call->arena, left ? left->message : &saved->base);
    if (target == NULL)
        return rest_no_memory(call);
    target->port_id = rest_str(call, want->id);
    target->updated_at = rest_now_us(call);
    target->revision++;
    txn_require_same(call->txn, port);
    txn_set(call->txn, GBP_TARGET, target->id, &target->base);
    return 0;
}

int saved_target_regain(struct neutron *neutron, const struct saved_port_want *want)
{
    return rest_inside(&neutron->rest, &(struct rest_inside){.project = want->project, .arg = want},
                       create_target, &(struct error){0});
}

/* --- Floating IPs. --- */

static int create_floating_ip(struct rest_call *call)
{
    Rs__NeutronFloatingIp *ip = record_copy(call->arena, call->inside->arg);

    if (ip == NULL)
        return rest_no_memory(call);
    if (mirror_get(call->mirror, FLOATING_IP, ip->id))
        return 0;
    if (!neutron_granted(call->mirror, ip->network_id, ACCESS_EXTERNAL, call->project))
        return rest_fail(call, 404, "Network %s could not be found.", ip->network_id);
    const struct ip_want address = {.subnet_id = "", .ip = ip->address, .version = 4};
    const struct port_want port = {.network_id = ip->network_id,
                                   .device_id = ip->id,
                                   .device_owner = ROUTER_FLOATING,
                                   .ips = &address,
                                   .ip_count = 1};
    const Rs__NeutronPort *own =
        neutron_claim(call, call->project, "floatingip", 1) ? NULL : port_make(call, &port);
    if (own == NULL)
        return call->status;
    ip->project_id = rest_str(call, call->project);
    ip->own_port_id = own->id;
    ip->port_id = ip->fixed_ip = ip->router_id = ip->qos_policy_id = "";
    ip->updated_at = rest_now_us(call);
    ip->revision++;
    txn_set(call->txn, FLOATING_IP, ip->id, &ip->base);
    return 0;
}

int saved_floating_ip_regain(struct neutron *neutron, const Rs__NeutronFloatingIp *saved, const char *project,
                             bool may_create)
{
    const struct rest_inside inside = {.project = project, .arg = saved};
    int rc = may_create ? rest_inside(&neutron->rest, &inside, create_floating_ip, &(struct error){0}) : 0;
    const struct mirror_record *record =
        rc ? NULL : mirror_get(&neutron->rest.mirror, FLOATING_IP, saved->id);

    if (record == NULL)
        return rc ? rc : -ENOENT;
    const Rs__NeutronFloatingIp *ip = FLOATING_IP_OF(record);
    return strcmp(ip->project_id, project) == 0 && !ip->port_id[0] && !ip->n_forwardings ? 0 : -EBUSY;
}
