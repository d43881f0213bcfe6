/* compute/network/private.h - what the files of the network service and its agent share; nobody else includes it.
 *
 * Records below "neutron/" are in proto/network.proto; each kind's prefix is in kinds.c. */
#ifndef COMPUTE_NETWORK_PRIVATE_H
#define COMPUTE_NETWORK_PRIVATE_H

#include "compute/network/fence.h"
#include "compute/network/machines.h"
#include "compute/network/neutron.h"
#include "control/agent.h"
#include "proto/network.pb-c.h"

enum neutron_kind {
    NETWORK = REST_KINDS, SUBNET, PORT, ROUTER, FLOATING_IP, SECURITY_GROUP, NETWORK_HOST, ADDRESS_GROUP, ADDRESS_SCOPE, RBAC, CLAIM, SUBNET_POOL,
    GBP_L3, GBP_L2, GBP_GROUP, GBP_TARGET, GBP_CLASSIFIER, GBP_ACTION, GBP_RULE, GBP_RULE_SET,
    VPN_SERVICE, VPN_IKE_POLICY, VPN_IPSEC_POLICY, VPN_ENDPOINTS, VPN_CONNECTION, VPN_REPORT,
    FIREWALL_RULE, FIREWALL_POLICY, FIREWALL_GROUP, FIREWALL_REPORT,
    QOS_POLICY, METER_LABEL, SEALED,
    BALANCER, LB_LISTENER, LB_POOL, LB_MEMBER, LB_MONITOR, LB_POLICY, LB_RULE, LB_REPORT,
    SHARE_SERVER, SHARE_REPORT,
    MACHINE,
    NEUTRON_KINDS
};
extern const struct mirror_kind neutron_kinds[NEUTRON_KINDS];

#define NETWORK_OF(record) MIRROR_MESSAGE(record, Rs__NeutronNetwork)
#define SUBNET_OF(record) MIRROR_MESSAGE(record, Rs__NeutronSubnet)
#define PORT_OF(record) MIRROR_MESSAGE(record, Rs__NeutronPort)
#define ROUTER_OF(record) MIRROR_MESSAGE(record, Rs__NeutronRouter)
#define FLOATING_IP_OF(record) MIRROR_MESSAGE(record, Rs__NeutronFloatingIp)
#define SECURITY_GROUP_OF(record) MIRROR_MESSAGE(record, Rs__NeutronSecurityGroup)
#define NETWORK_HOST_OF(record) MIRROR_MESSAGE(record, Rs__NeutronHost)
#define MACHINE_OF(record) MIRROR_MESSAGE(record, Rs__NeutronMachine)
#define ADDRESS_GROUP_OF(record) MIRROR_MESSAGE(record, Rs__NeutronAddressGroup)
#define ADDRESS_SCOPE_OF(record) MIRROR_MESSAGE(record, Rs__NeutronAddressScope)
#define RBAC_OF(record) MIRROR_MESSAGE(record, Rs__NeutronRbac)
#define METER_LABEL_OF(record) MIRROR_MESSAGE(record, Rs__NeutronMeterLabel)
#define QOS_POLICY_OF(record) MIRROR_MESSAGE(record, Rs__NeutronQosPolicy)
#define CLAIM_OF(record) MIRROR_MESSAGE(record, Rs__NeutronClaim)
#define SUBNET_POOL_OF(record) MIRROR_MESSAGE(record, Rs__NeutronSubnetPool)

enum {
    NEUTRON_VXLAN_BYTES = 50,       /* What tunnels take of the physical MTU, */
    NEUTRON_VXLAN6_BYTES = 70,      /* and over IPv6. */
    NEUTRON_METERS_MAX = 32,        /* Metering labels of one project; and shared ones. */
    NEUTRON_SUBNETS_MAX = 1000,     /* Of one network. */
    NEUTRON_POOL_SUBNETS_MAX = 16384,   /* Of one subnet pool. */
};

/* The load balancer or share in whose namespace the port is; "": none. */
static inline const char *port_holder(const Rs__NeutronPort *port) { return port->share_id[0] ? port->share_id : port->balancer_id; }

#define NEUTRON_DOMAIN "openstacklocal."   /* Of ports on networks that have none of their own. */

struct neutron {
    struct neutron_options options;
    struct rest            rest;
    struct agent          *routers;      /* Gives them hosts (host.c). */
    struct agent          *courier;      /* Seals secrets for hosts (sealed.c), */
    struct mirror_listener courier_listener;
    struct mirror_listener listener;     /* Of host.c; */
    int64_t                since;        /* so is this: since when heartbeats have come without a gap, by env_now(); */
    int64_t                heartbeat;    /* and the last one. */
    host_lease_fn          lease_of;     /* May be NULL. */
    void                  *lease_ctx;
    struct neutron_site    site;
};
static inline struct neutron *neutron_of(const struct rest_call *call) { return call->ctx; }

/* --- Who may use what another project has (grant.c). Things are seen by their owner, by admins, and by whom a policy lets. --- */
#define ACCESS_SHARED "access_as_shared"
#define ACCESS_EXTERNAL "access_as_external"
/* Does a policy let the project do that with the thing? 'project' "*": is it for everybody? */
bool neutron_granted(const struct mirror *mirror, const char *object_id, const char *action, const char *project);
/* Who makes a thing "shared" or "router:external", or no more, has the policy for everybody come or go in the same change. 'type': "network", ... */
void neutron_grant_all(struct txn *txn, const char *type, const char *object_id, const char *project, const char *action, bool granted);
void neutron_grants_drop(struct txn *txn, const char *object_id);   /* The thing goes. */

/* --- Security groups (group.c). --- */
/* The id of the project's group "default"; when there is none yet it comes with this change. In the change's arena; NULL: no memory. */
const char *neutron_default_group(struct txn *txn, const char *project);

/* A network or port is to have this QoS policy instead of the old one ("": none): may the caller, and it stays. 403: the old one is of somebody
 * whom the caller does not see; 404 (qos_api.c). */
int neutron_use_qos(struct rest_call *call, const char *old, const char *policy_id);
const char *neutron_default_qos(const struct mirror *mirror, const char *project);   /* Of new networks; "": none. */
/* dscp_api.c */
json_t *neutron_dscp_show(struct rest_call *call, const ProtobufCMessage *rule);
json_t *neutron_dscp_marks(void);   /* The valid ones. */
extern const struct rest_routes neutron_dscp_routes;

/* An id that follows from a text: who makes the thing at the same time makes the same. */
void neutron_id_from(const char *text, char ret[UUID_TEXT_MAX]);

/* --- record.c: what all resources have alike. Their records have the fields id, project_id, description, tags, created_at, updated_at, revision. --- */

/* First lines of a resource's table of fields; name is extra, since not all have one. */
#define NEUTRON_FIELDS                                                                             \
    { .name = "id", REST_TEXT, REST_FILTER | REST_SORT },                                          \
    { .name = "tenant_id", REST_TEXT, REST_FILTER | REST_SORT, .at = "project_id" },               \
    { .name = "project_id", REST_TEXT, REST_FILTER | REST_SORT },                                  \
    { .name = "description", REST_TEXT, REST_FILTER },                                             \
    { .name = "tags", REST_TEXTS, 0 },                                                             \
    { .name = "created_at", REST_TIME, 0 },                                                        \
    { .name = "updated_at", REST_TIME, 0 },                                                        \
    { .name = "revision_number", REST_NUMBER, REST_FILTER, .at = "revision" }
/* And of its bodies: of the one to create, and of both. */
#define NEUTRON_NEW                                                                                \
    { .name = "tenant_id", REST_TEXT, REST_NULL, .at = "-" },                                      \
    { .name = "project_id", REST_TEXT, REST_NULL, .at = "-" }
#define NEUTRON_NAMED                                                                              \
    { .name = "name", REST_TEXT, 0 },                                                              \
    { .name = "description", REST_TEXT, 0 }

/* Gives a new record its id, project (the body's tenant_id or project_id; the caller's) and times, and what the body says by rest_fill().
 * 'quota' is claimed ("network"); NULL: none counts it. Fails with 400, or 409 of Neutron's words. */
int neutron_new(struct rest_call *call, ProtobufCMessage *record, const char *quota);
/* Takes 'more' of a quota for a project; 409. */
int neutron_claim(struct rest_call *call, const char *project, const char *quota, int64_t more);
/* A copy of a record that the caller may change, which is as the request's If-Match says. NULL: the call failed with 404 or 412. */
void *neutron_change(struct rest_call *call, int kind, const char *id, const char *noun, const struct mirror_record **ret_record);
/* Puts the changed copy in its place, one revision on. */
void neutron_save(struct rest_call *call, const struct mirror_record *record, ProtobufCMessage *copy);
/* For more revisions than one's own: a network's grows with its subnets. */
void neutron_bump(struct rest_call *call, int kind, const char *id);
/* What only one can have: NeutronClaim. False: somebody has it, or this very request took it already. */
bool neutron_take(struct rest_call *call, const char *owner, const char *holder, const char *format, ...) PRINTF_LIKE(4, 5);
void neutron_give(struct rest_call *call, const char *format, ...) PRINTF_LIKE(2, 3);

/* --- access.c --- */
/* May the caller change it: as its project, that of its network, or as an admin? */
bool neutron_owns(const struct rest_call *call, const struct mirror_record *record);
bool neutron_sees(const struct rest_call *call, const struct mirror_record *record);
void neutron_scope(struct rest_call *call, struct rest_scan *scan);
/* May projects use the network for their ports: their own, and shared ones? */
bool neutron_may_use(const struct rest_call *call, const Rs__NeutronNetwork *network, const char *project);

/* --- extension.c: what clients may rely on. One line for each, and only for what works. --- */
int neutron_extension_list(struct rest_call *call);
int neutron_extension_show(struct rest_call *call);

/* --- service.c --- */
extern const struct rest_api neutron_rest_api;

/* Resources with tables of their own. */
extern const struct rest_routes neutron_network_routes, neutron_subnet_routes, neutron_subnet_pool_routes, neutron_port_routes, neutron_tag_routes,
    neutron_quota_routes, neutron_availability_routes, neutron_group_routes, neutron_address_routes, neutron_rbac_routes, neutron_agent_routes,
    neutron_router_routes, neutron_floating_routes, neutron_forwarding_routes, neutron_qos_routes, neutron_topology_routes, neutron_meter_routes;
json_t *neutron_router_show(struct rest_call *call, const ProtobufCMessage *record);
json_t *neutron_network_show(struct rest_call *call, const ProtobufCMessage *record);
int64_t neutron_mtu_max(const struct neutron *neutron, const char *network_type);
/* A new cloud's external network. */
WAITS int neutron_first_network(struct neutron *neutron, struct error *err);
const Rs__NeutronSubnet *neutron_subnet(struct rest_call *call, const char *id);
bool port_is_in(const Rs__NeutronPort *port, const Rs__NeutronSubnet *subnet);

#endif
