/* /vpn/vpnservices, and the guards that keep routers and subnets in place beneath a VPN. */
#include "compute/network/crud.h"
#include "compute/network/router.h"
#include "compute/network/vpn/vpn.h"

/* --- Guards. --- */

int vpn_check_router_free(struct rest_call *call, const char *router_id, const char *subnet_id)
{
    MIRROR_EACH_BY(r, call->mirror, VPN_SERVICE, "router_id", router_id) {
        const Rs__VpnService *service = VPN_SERVICE_OF(r);
        if (!subnet_id)
            return rest_fail_as(call, 409, "RouterInUse", "Router %s is used by VPN service %s", router_id,
                                service->id);
        if (strcmp(service->subnet_id, subnet_id) == 0)
            return rest_fail_as(call, 409, "SubnetInUseByVPNService", "Subnet %s is used by VPNService %s",
                                subnet_id, service->id);
    }
    if (!subnet_id)
        return 0;
    MIRROR_EACH_BY(group, call->mirror, VPN_ENDPOINTS, "endpoints", subnet_id) {
        const struct mirror_record *user =
            mirror_by_both(call->mirror, VPN_CONNECTION, "router_id", router_id, "local_ep_group_id",
                           VPN_ENDPOINTS_OF(group)->id, NULL);
        if (user)
            return rest_fail_as(call, 409, "SubnetInUseByIPsecSiteConnection",
                                "Subnet %s is used by ipsec site connection %s", subnet_id,
                                VPN_CONNECTION_OF(user)->id);
    }
    return 0;
}

int vpn_check_subnet_free(struct rest_call *call, const char *subnet_id)
{
    const struct mirror_record *group = mirror_by(call->mirror, VPN_ENDPOINTS, "endpoints", subnet_id, NULL);

    if (!group)
        return 0;
    return rest_fail_as(call, 409, "SubnetInUseByEndpointGroup", "Subnet %s is used by endpoint group %s",
                        subnet_id, VPN_ENDPOINTS_OF(group)->id);
}

int vpn_check_interface(struct rest_call *call, const char *router_id, const Rs__NeutronPort *port)
{
    struct vpn_side peer;
    struct prefix prefix;

    rest_gate(call, router_id);
    MIRROR_EACH_BY(r, call->mirror, VPN_CONNECTION, "router_id", router_id) {
        vpn_peer_side(call->mirror, VPN_CONNECTION_OF(r), &peer);
        for (size_t i = 0; i < port->n_fixed_ips; i++) {
            const struct mirror_record *subnet =
                mirror_get(call->mirror, SUBNET, port->fixed_ips[i]->subnet_id);
            if (subnet && prefix_parse(SUBNET_OF(subnet)->cidr, &prefix, NULL) &&
                vpn_side_overlaps(&peer, prefix))
                return rest_fail_as(call, 400, "BadRequest",
                                    "Bad router request: %s overlaps a peer CIDR of site connection %s.",
                                    SUBNET_OF(subnet)->cidr, VPN_CONNECTION_OF(r)->id);
        }
    }
    return 0;
}

int vpn_check_attached(struct rest_call *call, const char *router_id, const char *subnet_id)
{
    for (const struct mirror_record *r = NULL; (r = router_port(call->mirror, router_id, r)) != NULL;) {
        const Rs__NeutronPort *port = PORT_OF(r);
        for (size_t i = 0; strcmp(port->device_owner, ROUTER_GATEWAY) != 0 && i < port->n_fixed_ips; i++)
            if (strcmp(port->fixed_ips[i]->subnet_id, subnet_id) == 0)
                return 0;
    }
    return rest_fail_as(call, 400, "SubnetIsNotConnectedToRouter", "Subnet %s is not connected to Router %s",
                        subnet_id, router_id);
}

/* --- Services. --- */

static int service_check(struct rest_call *call, void *record, const void *old)
{
    const Rs__VpnService *service = record;

    if (old)
        return 0;
    if (rest_has(call, "flavor_id"))
        return rest_fail_as(call, 404, "FlavorsPluginNotLoaded",
                            "VPN flavors (flavor_id) are not supported.");
    const struct mirror_record *router = rest_find(call, ROUTER, service->router_id, "Router");
    if (!router)
        return call->status;
    rest_pass(call, service->router_id);
    if (!ROUTER_OF(router)->gateway_port_id[0])
        return rest_fail_as(call, 400, "RouterIsNotExternal", "Router %s has no external network gateway set",
                            service->router_id);
    return service->subnet_id[0] ? vpn_check_attached(call, service->router_id, service->subnet_id) : 0;
}

static int service_remove(struct rest_call *call, const void *record)
{
    const char *id = ((const Rs__VpnService *)record)->id;

    if (mirror_count_by(call->mirror, VPN_CONNECTION, "vpnservice_id", id))
        return rest_fail_as(call, 409, "VPNServiceInUse", "VPNService %s is still in use", id);
    return 0;
}

static struct vpn_status service_status(struct rest_call *call, const Rs__VpnService *service)
{
    struct vpn_status status = {"DOWN", "It has no active connection."};

    MIRROR_EACH_BY(r, call->mirror, VPN_CONNECTION, "vpnservice_id", service->id) {
        struct vpn_status one = vpn_connection_status(call, VPN_CONNECTION_OF(r));
        if (strcmp(one.status, "ERROR") == 0)
            return one;
        if (strcmp(one.status, "ACTIVE") == 0)
            status = one;
    }
    return status;
}

static void service_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__VpnService *service = record;
    struct vpn_status status = service_status(call, service);

    json_object_update_new(
        object,
        json_pack("{s:s, s:s?, s:s?, s:s?, s:n}", "status", status.status, "status_reason", status.reason,
                  "external_v4_ip", vpn_external_address(call->mirror, service->router_id, 4),
                  "external_v6_ip", vpn_external_address(call->mirror, service->router_id, 6), "flavor_id"));
}

static void service_defaults(void *record)
{
    ((Rs__VpnService *)record)->admin_state_up = true;
}

static const struct rest_field service_fields[] = {
    VPN_FIELDS,
    {.name = "router_id", REST_TEXT, REST_FILTER | REST_SORT},
    {.name = "subnet_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "admin_state_up", REST_BOOL, REST_FILTER},
};
static const struct crud services = {.kind = VPN_SERVICE,
                                     .path = "vpn/vpnservices",
                                     .collection = "vpnservices",
                                     .member = "vpnservice",
                                     .noun = "VPNService",
                                     .gate = VPN_GATE,
                                     REST_TABLE(service_fields),
                                     .defaults = service_defaults,
                                     .check = service_check,
                                     .remove = service_remove,
                                     .decorate = service_decorate};
CRUD_BODIES(services, 3, {.name = "router_id", REST_UUID, REST_REQUIRED},
            {.name = "subnet_id", REST_UUID, REST_NULL}, {.name = "flavor_id", REST_TEXT, REST_NULL},
            {.name = "admin_state_up", REST_BOOL, 0});
CRUD_HANDLERS(services)

static const struct rest_route routes[] = {CRUD_ROUTES(services, "/vpn/vpnservices", "vpnservice")};
const struct rest_routes vpn_service_routes = {routes, REST_COUNT(routes)};
