/* compute/network/starter.c - see starter.h. */
#include "compute/network/starter.h"

#include "compute/network/router.h"

#define NETWORK_NAME "private"
#define SUBNET_NAME "dev-private-subnet"
#define SUBNET_PREFIX "10.191.0." /* Just below the default subnet pool. */

enum { VNI_FIRST = 1 << 23 }; /* Far from the segmentation ids that people choose. */

static const Rs__NeutronClaim *find_claim(const struct mirror *mirror)
{
    const struct mirror_record *record = mirror_get(mirror, CLAIM, "starter");

    return record ? CLAIM_OF(record) : NULL;
}

void starter_put_network(const struct neutron *neutron, struct txn *txn, int64_t now_us)
{
    Rs__NeutronNetwork network = RS__NEUTRON_NETWORK__INIT;
    Rs__NeutronSubnet subnet = RS__NEUTRON_SUBNET__INIT;
    Rs__NeutronRange pool = RS__NEUTRON_RANGE__INIT, *pools[] = {&pool};
    Rs__NeutronClaim claim = RS__NEUTRON_CLAIM__INIT;
    char network_id[UUID_TEXT_MAX], subnet_id[UUID_TEXT_MAX];
    const char *admin = identity_project_id(neutron->options.identity, "admin");
    char *project = admin ? arena_str(txn->arena, slice_str(admin)) : NULL;

    if (!project)
        return;
    uuid_new(neutron->options.env, network_id);
    uuid_new(neutron->options.env, subnet_id);
    network.id = subnet.network_id = claim.holder = network_id;
    network.project_id = subnet.project_id = project;
    network.created_at = network.updated_at = subnet.created_at = subnet.updated_at = now_us;
    network.revision = subnet.revision = 1;
    network.name = NETWORK_NAME;
    network.type = "vxlan";
    network.segmentation_id = VNI_FIRST + (int64_t)(env_random64(neutron->options.env) % VNI_FIRST);
    network.mtu = neutron_mtu_max(neutron, network.type);
    network.admin_state_up = network.port_security = true;
    subnet.id = subnet_id;
    subnet.name = SUBNET_NAME;
    subnet.ip_version = 4;
    subnet.enable_dhcp = true;
    subnet.cidr = SUBNET_PREFIX "0/24";
    subnet.gateway_ip = SUBNET_PREFIX "1";
    pool.start = SUBNET_PREFIX "2";
    pool.end = SUBNET_PREFIX "254";
    subnet.pools = pools;
    subnet.n_pools = 1;
    txn_put(txn, &claim.base, "claim/starter");
    txn_put(txn, &claim.base, "claim/vxlan/%lld", (long long)network.segmentation_id);
    txn_put(txn, &network.base, "network/%s", network_id);
    txn_put(txn, &subnet.base, "subnet/%s", subnet_id);
}

static const Rs__NeutronSubnet *claimed_subnet(const struct mirror *mirror, const struct mirror_record *claim)
{
    const struct mirror_record *record =
        claim ? mirror_owned(mirror, SUBNET, CLAIM_OF(claim)->holder, NULL) : NULL;

    return record ? SUBNET_OF(record) : NULL;
}

static Rs__NeutronPort *add_port(struct rest_call *call, const char *router_id, const char *owner,
                                 const Rs__NeutronSubnet *subnet, const char *address)
{
    const struct ip_want ip = {.subnet_id = subnet->id, .ip = address};
    const struct port_want want = {.network_id = subnet->network_id,
                                   .project = subnet->project_id,
                                   .device_id = router_id,
                                   .device_owner = owner,
                                   .ips = &ip,
                                   .ip_count = 1};

    return port_make(call, &want);
}

static int create_router(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, CLAIM, "starter");
    const Rs__NeutronSubnet *inside = claimed_subnet(call->mirror, record);
    const Rs__NeutronSubnet *outside = claimed_subnet(call->mirror, mirror_get(call->mirror, CLAIM, "first"));
    Rs__NeutronRouter router = RS__NEUTRON_ROUTER__INIT;

    if (!inside || !outside || outside->n_pools == 0 || CLAIM_OF(record)->owner[0])
        return 0;
    router.id = rest_new_id(call);
    Rs__NeutronClaim *claim = rest_copy(call, record);
    Rs__NeutronPort *gateway = add_port(call, router.id, ROUTER_GATEWAY, outside, outside->pools[0]->end);
    if (!claim || !gateway || !add_port(call, router.id, ROUTER_INTERFACE, inside, inside->gateway_ip))
        return call->status;
    router.name = "dev-private-router";
    router.project_id = inside->project_id;
    router.status = "ACTIVE";
    router.admin_state_up = router.enable_snat = router.ha = true;
    router.gateway_network_id = outside->network_id;
    router.gateway_port_id = gateway->id;
    router.created_at = router.updated_at = rest_now_us(call);
    router.revision = 1;
    claim->owner = router.id;
    txn_put(call->txn, &router.base, "router/%s", router.id);
    txn_replace(call->txn, record, &claim->base);
    return 0;
}

WAITS int starter_finish(struct neutron *neutron, struct error *err)
{
    const Rs__NeutronClaim *claim = find_claim(&neutron->rest.mirror);

    if (!claim || claim->owner[0])
        return 0;
    return rest_inside(&neutron->rest, &(struct rest_inside){0}, create_router, err);
}

bool starter_is_network(const struct mirror *mirror, const char *network_id)
{
    const Rs__NeutronClaim *claim = find_claim(mirror);

    return claim && strcmp(claim->holder, network_id) == 0;
}

const char *starter_router(const struct mirror *mirror)
{
    const Rs__NeutronClaim *claim = find_claim(mirror);

    return claim ? claim->owner : "";
}

bool starter_router_idle(const struct mirror *mirror, const char *router_id)
{
    const struct mirror_record *port = NULL;

    if (strcmp(starter_router(mirror), router_id) != 0)
        return false;
    while ((port = router_port(mirror, router_id, port)) != NULL)
        if (port_any_bound(mirror, PORT_OF(port)->network_id))
            return false;
    return true;
}

int64_t starter_count(const struct mirror *mirror, int kind, const char *project)
{
    const Rs__NeutronClaim *claim = find_claim(mirror);
    const struct mirror_record *r = claim ? mirror_get(mirror, NETWORK, claim->holder) : NULL;

    if (!r || strcmp(NETWORK_OF(r)->project_id, project) != 0)
        return 0;
    if (kind != SUBNET && kind != PORT)
        return kind == NETWORK || (kind == ROUTER && mirror_get(mirror, ROUTER, claim->owner));
    if (kind == SUBNET)
        return mirror_by_both(mirror, SUBNET, "network_id", claim->holder, "name", SUBNET_NAME, NULL) != NULL;
    return mirror_by_both(mirror, PORT, "network_id", claim->holder, "device_id", claim->owner, NULL) != NULL;
}

void starter_yield_name(struct rest_call *call, const char *new_name)
{
    const Rs__NeutronClaim *claim = find_claim(call->mirror);
    const struct mirror_record *record = claim ? mirror_get(call->mirror, NETWORK, claim->holder) : NULL;

    if (!record || strcmp(new_name, NETWORK_NAME) != 0 || strcmp(NETWORK_OF(record)->name, NETWORK_NAME) != 0)
        return;
    if (port_any_bound(call->mirror, claim->holder) || txn_puts(call->txn, "%s", record->key))
        return;
    Rs__NeutronNetwork *network = rest_copy(call, record);
    if (!network)
        return;
    network->name = "dev-private";
    neutron_save(call, record, &network->base);
}
