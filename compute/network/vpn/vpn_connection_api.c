/* /vpn/ipsec-site-connections. The status is not stored: it follows from what the router's host reports. */
#include <openssl/crypto.h>

#include "compute/network/crud.h"
#include "compute/network/host.h"
#include "compute/network/router.h"
#include "compute/network/sealed.h"
#include "compute/network/vpn/vpn.h"

#define MEMBER "ipsec_site_connection"

enum { MTU = 1500, MTU_MIN_V4 = 68, MTU_MIN_V6 = 1280, DPD_INTERVAL_S = 30, DPD_TIMEOUT_S = 120 };

/* --- Status. --- */

static struct vpn_status reported_status(const struct mirror *mirror, const char *host,
                                         const Rs__VpnConnection *connection)
{
    const struct mirror_record *record = mirror_get(mirror, VPN_REPORT, host);

    for (size_t i = 0; record && i < VPN_REPORT_OF(record)->n_connections; i++) {
        const Rs__VpnConnectionReport *report = VPN_REPORT_OF(record)->connections[i];
        if (strcmp(report->id, connection->id) == 0 && report->revision == connection->revision)
            return (struct vpn_status){report->status, report->reason[0] ? report->reason : NULL};
    }
    return (struct vpn_status){connection->revision == 1 ? "PENDING_CREATE" : "PENDING_UPDATE", NULL};
}

struct vpn_status vpn_connection_status(struct rest_call *call, const Rs__VpnConnection *connection)
{
    const struct mirror_record *service = mirror_get(call->mirror, VPN_SERVICE, connection->vpnservice_id);
    const struct mirror_record *router = mirror_get(call->mirror, ROUTER, connection->router_id);

    if (!connection->admin_state_up || !service || !VPN_SERVICE_OF(service)->admin_state_up)
        return (struct vpn_status){"DOWN", "The connection or its VPN service is administratively down."};
    if (!router || !ROUTER_OF(router)->admin_state_up)
        return (struct vpn_status){"DOWN", "The router is administratively down."};
    const struct mirror_record *record = mirror_get(call->mirror, NETWORK_HOST, ROUTER_OF(router)->host);
    const Rs__NeutronHost *host = record ? NETWORK_HOST_OF(record) : NULL;
    if (!host || !host_alive(host, rest_now_us(call)) || host_unreachable(call->mirror, host))
        return (struct vpn_status){"DOWN", "The router has no live host."};
    if (!host_has_feature(host, VPN_FEATURE))
        return (struct vpn_status){"ERROR", "The router's host has no strongSwan (package charon-systemd)."};
    return reported_status(call->mirror, host->name, connection);
}

static void connection_decorate(struct rest_call *call, const void *record, json_t *object)
{
    const Rs__VpnConnection *c = record;
    struct vpn_status status = vpn_connection_status(call, c);

    json_object_update_new(object,
                           json_pack("{s:s, s:s?, s:s, s:s, s:{s:s, s:I, s:I}}", "status", status.status,
                                     "status_reason", status.reason, "auth_mode", "psk", "route_mode",
                                     "static", "dpd", "action", c->dpd_action, "interval",
                                     (json_int_t)c->dpd_interval_s, "timeout", (json_int_t)c->dpd_timeout_s));
}

/* --- Validation. --- */

static const char *which_groups(bool local, bool peer)
{
    if (local && peer)
        return "groups local and peer";
    return local ? "group local" : "group peer";
}

static const Rs__VpnEndpointGroup *find_group(struct rest_call *call, const char *id, const char *type)
{
    const struct mirror_record *record = rest_find(call, VPN_ENDPOINTS, id, "VPN endpoint group");

    if (record && strcmp(VPN_ENDPOINTS_OF(record)->type, type) != 0)
        rest_fail_as(call, 400, "WrongEndpointGroupType", "Endpoint group %s type is '%s' and should be '%s'",
                     id, VPN_ENDPOINTS_OF(record)->type, type);
    return record && !call->status ? VPN_ENDPOINTS_OF(record) : NULL;
}

static int check_groups(struct rest_call *call, const Rs__VpnConnection *c)
{
    bool local = c->local_ep_group_id[0], peer = c->peer_ep_group_id[0];

    if (c->n_peer_cidrs)
        return rest_fail_as(call, 400, "PeerCidrsInvalid",
                            "Peer CIDRs cannot be specified, when using endpoint groups");
    if (!local || !peer)
        return rest_fail_as(call, 400, "MissingRequiredEndpointGroup",
                            "Missing endpoint %s for IPSec site-to-site connection",
                            which_groups(!local, !peer));
    const Rs__VpnEndpointGroup *subnets = find_group(call, c->local_ep_group_id, "subnet");
    if (!subnets || !find_group(call, c->peer_ep_group_id, "cidr"))
        return call->status;
    for (size_t i = 0; i < subnets->n_endpoints; i++)
        if (vpn_check_attached(call, c->router_id, subnets->endpoints[i]))
            return call->status;
    return 0;
}

static int check_peer_cidrs(struct rest_call *call, const Rs__VpnConnection *c)
{
    bool local = c->local_ep_group_id[0], peer = c->peer_ep_group_id[0];
    struct prefix prefix;

    if (c->n_peer_cidrs == 0)
        return rest_fail_as(call, 400, "MissingPeerCidrs",
                            "Missing peer CIDRs for IPsec site-to-site connection");
    if (local || peer)
        return rest_fail_as(call, 400, "InvalidEndpointGroup",
                            "Endpoint %s cannot be specified, when VPN Service has subnet specified",
                            which_groups(local, peer));
    for (size_t i = 0; i < c->n_peer_cidrs; i++)
        if (!prefix_parse(c->peer_cidrs[i], &prefix, NULL))
            return rest_fail_as(call, 400, "IPsecSiteConnectionPeerCidrError",
                                "ipsec_site_connection peer cidr %s is invalid CIDR", c->peer_cidrs[i]);
    return 0;
}

/* 0: they differ. */
static int version_of(const struct vpn_side *side)
{
    for (uint32_t i = 1; i < side->count; i++)
        if (side->prefix[i].first.version != side->prefix[0].first.version)
            return 0;
    return side->count ? side->prefix[0].first.version : 0;
}

/* A tunnel takes all traffic to its peer CIDRs, so they cannot cover the way to the peer or the router's own subnets. */
static int check_routing(struct rest_call *call, const Rs__VpnConnection *c, const struct vpn_side *peer)
{
    const struct router_links *links = router_links(call, c->router_id);
    char text[PREFIX_TEXT_MAX];
    struct ip address;

    if (!links)
        return call->status;
    if (!ip_parse(c->peer_address, &address) || address.number == 0)
        return rest_fail_as(call, 400, "VPNPeerAddressNotResolved",
                            "peer_address must be an IP address. Host names are not supported.");
    if (!vpn_external_address(call->mirror, c->router_id, address.version))
        return rest_fail_as(call, 400, "ExternalNetworkHasNoSubnet",
                            "Router's %s external network has no IPv%d subnet", c->router_id,
                            address.version);
    if (vpn_side_has(peer, address))
        return rest_fail(call, 400, "Peer CIDRs that contain the peer_address are not supported.");
    for (uint32_t i = 0; i < links->count; i++)
        if (vpn_side_overlaps(peer, links->link[i].subnet))
            return rest_fail(call, 400, "Peer CIDRs that overlap the router's subnet %s are not supported.",
                             prefix_text(links->link[i].subnet, text));
    return 0;
}

static int check_sides(struct rest_call *call, const Rs__VpnConnection *c)
{
    const struct mirror_record *ike = mirror_get(call->mirror, VPN_IKE_POLICY, c->ikepolicy_id);
    struct vpn_side local, peer;

    vpn_local_side(call->mirror, c, &local);
    vpn_peer_side(call->mirror, c, &peer);
    int version = version_of(&local);
    if (!version_of(&peer) && c->n_peer_cidrs)
        return rest_fail_as(call, 400, "MixedIPVersionsForPeerCidrs",
                            "Peer CIDRs do not have the same IP version.");
    if (!version || !version_of(&peer))
        return rest_fail_as(call, 400, "MixedIPVersionsForIPSecEndpoints",
                            "Endpoints in group %s do not have the same IP version.",
                            version ? c->peer_ep_group_id : c->local_ep_group_id);
    if (version != version_of(&peer))
        return rest_fail_as(call, 400, "MixedIPVersionsForIPSecConnection",
                            "IP versions are not compatible between peer and local endpoints");
    if (c->mtu < (version == 4 ? MTU_MIN_V4 : MTU_MIN_V6))
        return rest_fail_as(call, 400, "IPsecSiteConnectionMtuError",
                            "ipsec_site_connection MTU %d is too small for ipv%d", (int)c->mtu, version);
    if (ike && strcmp(VPN_POLICY_OF(ike)->ike_version, "v1") == 0 && local.count * peer.count > VPN_PAIRS_MAX)
        return rest_fail(call, 400, "IKEv1 joins at most %d pairs of endpoints. Use IKEv2.", VPN_PAIRS_MAX);
    return check_routing(call, c, &peer);
}

static int check_identity(struct rest_call *call, const char *name, const char *identity)
{
    for (const char *c = identity; *c; c++)
        if ((unsigned char)*c < ' ')
            return rest_fail(call, 400, "Invalid input for %s: it has a control character.", name);
    return 0;
}

static int check_new(struct rest_call *call, Rs__VpnConnection *c)
{
    const struct mirror_record *service = rest_find(call, VPN_SERVICE, c->vpnservice_id, "VPNService");

    if (!service || !rest_find(call, VPN_IKE_POLICY, c->ikepolicy_id, "IKEPolicy") ||
        !rest_find(call, VPN_IPSEC_POLICY, c->ipsecpolicy_id, "IPsecPolicy"))
        return call->status;
    c->router_id = rest_str(call, VPN_SERVICE_OF(service)->router_id);
    uint32_t count = mirror_count_by(call->mirror, VPN_CONNECTION, "router_id", c->router_id);
    const Rs__VpnConnection *pending;
    for (uint32_t at = 0; call->items && (pending = rest_pending(call, VPN_CONNECTION, &at)) != NULL;)
        count += strcmp(pending->router_id, c->router_id) == 0;
    if (count >= VPN_CONNECTIONS_MAX)
        return rest_fail_as(call, 409, "OverQuota", "A router has at most %d site connections.",
                            VPN_CONNECTIONS_MAX);
    return 0;
}

/* Checked here, because the usual messages quote the value. */
static int store_key(struct rest_call *call, const Rs__VpnConnection *c)
{
    const json_t *psk = json_object_get(call->body, "psk");
    size_t size = json_string_length(psk);

    if (!psk)
        return 0;
    if (size == 0 || size > VPN_PSK_MAX)
        return rest_fail(call, 400, "Invalid input for psk: it is a string of 1 to %d bytes.", VPN_PSK_MAX);
    return sealed_put(call, c->id, c->router_id, slice_of(json_string_value(psk), size));
}

static const struct rest_field dpd_fields[] = {
    {.name = "action",
     REST_TEXT,
     0,
     .words = "hold clear restart restart-by-peer disabled",
     .at = "dpd_action"},
    {.name = "interval", REST_NUMBER, 0, 0, VPN_DPD_MAX_S, .at = "dpd_interval_s"},
    {.name = "timeout", REST_NUMBER, 0, 0, VPN_DPD_MAX_S, .at = "dpd_timeout_s"},
};
static const struct rest_object dpd = {REST_TABLE(dpd_fields)};

static int connection_check(struct rest_call *call, void *record, const void *old)
{
    Rs__VpnConnection *c = record;

    if ((!old && check_new(call, c)) || vpn_read_list(call, "peer_cidrs", &c->peer_cidrs, &c->n_peer_cidrs) ||
        check_identity(call, "peer_id", c->peer_id) || check_identity(call, "local_id", c->local_id))
        return call->status;
    rest_pass(call, c->router_id);
    vpn_fill_nested(call, "dpd", &dpd, c);
    if (c->dpd_timeout_s <= c->dpd_interval_s)
        return rest_fail_as(call, 400, "IPsecSiteConnectionDpdIntervalValueError",
                            "ipsec_site_connection dpd_timeout is equal to or less than dpd_interval");
    const struct mirror_record *service = mirror_get(call->mirror, VPN_SERVICE, c->vpnservice_id);
    bool has_subnet = service && VPN_SERVICE_OF(service)->subnet_id[0];
    if ((has_subnet ? check_peer_cidrs(call, c) : check_groups(call, c)) || check_sides(call, c))
        return call->status;
    return store_key(call, c);
}

static int connection_remove(struct rest_call *call, const void *record)
{
    sealed_drop(call, ((const Rs__VpnConnection *)record)->id);
    return 0;
}

static void connection_defaults(void *record)
{
    Rs__VpnConnection *c = record;

    c->admin_state_up = true;
    c->initiator = "bi-directional";
    c->mtu = MTU;
    c->dpd_action = "hold";
    c->dpd_interval_s = DPD_INTERVAL_S;
    c->dpd_timeout_s = DPD_TIMEOUT_S;
}

static const struct rest_field connection_fields[] = {
    VPN_FIELDS,
    {.name = "vpnservice_id", REST_TEXT, REST_FILTER},
    {.name = "ikepolicy_id", REST_TEXT, REST_FILTER},
    {.name = "ipsecpolicy_id", REST_TEXT, REST_FILTER},
    {.name = "local_ep_group_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "peer_ep_group_id", REST_TEXT, REST_NULL | REST_FILTER},
    {.name = "peer_cidrs", REST_TEXTS, REST_FILTER},
    {.name = "peer_address", REST_TEXT, REST_FILTER},
    {.name = "peer_id", REST_TEXT, REST_FILTER},
    {.name = "local_id", REST_TEXT, REST_FILTER},
    {.name = "initiator", REST_TEXT, REST_FILTER},
    {.name = "mtu", REST_NUMBER, REST_FILTER},
    {.name = "admin_state_up", REST_BOOL, REST_FILTER},
};
static const struct crud connections = {.kind = VPN_CONNECTION,
                                        .path = "vpn/ipsec-site-connections",
                                        .collection = "ipsec_site_connections",
                                        .member = MEMBER,
                                        .noun = "IPsec site connection",
                                        .gate = VPN_GATE,
                                        REST_TABLE(connection_fields),
                                        .defaults = connection_defaults,
                                        .check = connection_check,
                                        .remove = connection_remove,
                                        .decorate = connection_decorate};

// clang-format off
#define CHANGEABLE(required)                                                                                 \
    NEUTRON_NAMED,                                                                                           \
    {.name = "peer_address", REST_TEXT, required},                                                           \
    {.name = "peer_id", REST_TEXT, required, 1, REST_TEXT_MAX},                                              \
    {.name = "psk", REST_ANY, required},                                                                     \
    {.name = "local_id", REST_TEXT, 0},                                                                      \
    {.name = "peer_cidrs", REST_ANY, REST_NULL},                                                             \
    {.name = "local_ep_group_id", REST_UUID, REST_NULL},                                                     \
    {.name = "peer_ep_group_id", REST_UUID, REST_NULL},                                                      \
    {.name = "mtu", REST_NUMBER, 0, 0, UINT16_MAX},                                                          \
    {.name = "initiator", REST_TEXT, 0, .words = "bi-directional response-only"},                            \
    {.name = "dpd", REST_OBJECT, REST_NULL, .object = &dpd},                                                 \
    {.name = "admin_state_up", REST_BOOL, 0}
// clang-format on
static const struct rest_field create_fields[] = {
    NEUTRON_NEW,
    {.name = "vpnservice_id", REST_UUID, REST_REQUIRED},
    {.name = "ikepolicy_id", REST_UUID, REST_REQUIRED},
    {.name = "ipsecpolicy_id", REST_UUID, REST_REQUIRED},
    CHANGEABLE(REST_REQUIRED),
};
static const struct rest_field update_fields[] = {CHANGEABLE(0)};
static const struct rest_object connections_create_body = {REST_TABLE(create_fields)};
static const struct rest_object connections_update_body = {REST_TABLE(update_fields)};

/* --- Handlers. They add the key to the finished answer, because opening it may wait. --- */

WAITS static int show_key(struct rest_call *call, json_t *object)
{
    json_t *given = json_object_get(call->body, "psk");
    struct slice psk;

    if (given)
        return json_object_set(object, "psk", given) ? -ENOMEM : 0;
    if (!rest_may(call, "get_" MEMBER ":psk", POLICY_MEMBER))
        return 0;
    int rc = sealed_get(call, json_string_value(json_object_get(object, "id")), &psk);
    if (rc)
        return rc == -ENOENT ? 0 : rc; /* The connection was deleted meanwhile. */
    rc = json_object_set_new(object, "psk", json_stringn((const char *)psk.data, psk.size));
    OPENSSL_cleanse((void *)psk.data, psk.size);
    return rc ? -ENOMEM : 0;
}

WAITS static int with_keys(struct rest_call *call, int rc)
{
    json_t *one = json_object_get(call->answer, MEMBER);
    const json_t *many = json_object_get(call->answer, connections.collection);

    if (rc == 0 && one)
        return show_key(call, one);
    for (size_t i = 0; rc == 0 && i < json_array_size(many); i++)
        rc = show_key(call, json_array_get(many, i));
    return rc;
}

WAITS static int connections_list(struct rest_call *call)
{
    return with_keys(call, crud_list(call, &connections));
}

WAITS static int connections_get(struct rest_call *call)
{
    return with_keys(call, crud_get(call, &connections));
}

WAITS static int connections_create(struct rest_call *call)
{
    return with_keys(call, crud_create(call, &connections));
}

WAITS static int connections_update(struct rest_call *call)
{
    return with_keys(call, crud_update(call, &connections));
}

CRUD_HANDLER(connections, delete)

static const struct rest_route routes[] = {CRUD_ROUTES(connections, "/vpn/ipsec-site-connections", MEMBER)};
const struct rest_routes vpn_connection_routes = {routes, REST_COUNT(routes)};
