/* Site-to-site VPNs: what the API and the agent share. The records are in proto/vpn.proto. */
#ifndef COMPUTE_NETWORK_VPN_VPN_H
#define COMPUTE_NETWORK_VPN_VPN_H

#include "base/ip.h"
#include "compute/network/private.h"
#include "proto/vpn.pb-c.h"

#define VPN_SERVICE_OF(record) MIRROR_MESSAGE(record, Rs__VpnService)
#define VPN_POLICY_OF(record) MIRROR_MESSAGE(record, Rs__VpnPolicy)
#define VPN_ENDPOINTS_OF(record) MIRROR_MESSAGE(record, Rs__VpnEndpointGroup)
#define VPN_CONNECTION_OF(record) MIRROR_MESSAGE(record, Rs__VpnConnection)
#define VPN_REPORT_OF(record) MIRROR_MESSAGE(record, Rs__VpnReport)

#define VPN_GATE "vpn" /* One for all, because admins may combine the resources of several projects. */
#define VPN_FEATURE "strongswan"
#define VPN_PROGRAM "/usr/sbin/charon-systemd"

enum {
    VPN_ENDPOINTS_MAX = REST_TEXTS_MAX, /* On each side of a connection. */
    VPN_PAIRS_MAX = 256,                /* IKEv1 negotiates each pair of endpoints separately. */
    VPN_CONNECTIONS_MAX = 256,          /* Of one router. */
    VPN_PSK_MAX = 1024,                 /* Bytes. */
    VPN_DPD_MAX_S = 3600,
    VPN_PROPOSAL_MAX = 64
};

/* --- vpn.c: pure functions of the records. --- */
struct vpn_side {
    struct prefix prefix[VPN_ENDPOINTS_MAX];
    uint32_t count;
};
/* What a connection joins. Endpoints that no longer exist are left out. */
void vpn_local_side(const struct mirror *mirror, const Rs__VpnConnection *connection, struct vpn_side *ret);
void vpn_peer_side(const struct mirror *mirror, const Rs__VpnConnection *connection, struct vpn_side *ret);
bool vpn_side_overlaps(const struct vpn_side *side, struct prefix prefix);
bool vpn_side_has(const struct vpn_side *side, struct ip address);
/* The router's external address of an IP version; NULL: it has none. */
const char *vpn_external_address(const struct mirror *mirror, const char *router_id, int version);
/* A policy in strongSwan's notation. Returns NULL, or the name of the field whose value is not supported. */
const char *vpn_proposal(const Rs__VpnPolicy *policy, char out[VPN_PROPOSAL_MAX]);
bool vpn_on_router(const struct mirror *mirror, const char *router_id);
/* Does a connection of the router claim the traffic between two addresses, in either direction? */
bool vpn_claims(const struct mirror *mirror, const char *router_id, struct ip a, struct ip b);

/* --- vpn_service_api.c: guards for other resources. Each returns 0 or fails the call. --- */
/* The router is to lose its interface in a subnet, or (NULL) its gateway. */
int vpn_check_router_free(struct rest_call *call, const char *router_id, const char *subnet_id);
int vpn_check_subnet_free(struct rest_call *call, const char *subnet_id);
/* The router is to get an interface, whose traffic a tunnel must not capture. */
int vpn_check_interface(struct rest_call *call, const char *router_id, const Rs__NeutronPort *port);
int vpn_check_attached(struct rest_call *call, const char *router_id, const char *subnet_id);

/* --- vpn_connection_api.c --- */
struct vpn_status {
    const char *status, *reason; /* The reason may be NULL. */
};
struct vpn_status vpn_connection_status(struct rest_call *call, const Rs__VpnConnection *connection);

/* --- vpn_policy_api.c --- */
/* rest_fill() from an object within the body. */
void vpn_fill_nested(struct rest_call *call, const char *name, const struct rest_object *object,
                     void *record);
/* Reads a member that is a list of texts, or one text. It leaves the list alone if the member is absent. */
int vpn_read_list(struct rest_call *call, const char *name, char ***list, size_t *count);

extern const struct rest_routes vpn_policy_routes, vpn_service_routes, vpn_connection_routes;

// clang-format off
#define VPN_FIELDS                                                                                           \
    {.name = "id", REST_TEXT, REST_FILTER | REST_SORT},                                                      \
    {.name = "tenant_id", REST_TEXT, REST_FILTER | REST_SORT, .at = "project_id"},                           \
    {.name = "project_id", REST_TEXT, REST_FILTER | REST_SORT},                                              \
    {.name = "name", REST_TEXT, REST_FILTER | REST_SORT},                                                    \
    {.name = "description", REST_TEXT, REST_FILTER}
// clang-format on

#endif
