/* compute/network/neutron.h - the network service: OpenStack's networking API (Neutron v2.0), and what servers need of it.
 *
 * Requests change records (proto/network.proto); the agents of hosts make them so (agent/agent.h). README.md says what belongs where. */
#ifndef COMPUTE_NETWORK_NEUTRON_H
#define COMPUTE_NETWORK_NEUTRON_H

#include "base/ip.h"
#include "identity/identity.h"
#include "proxy/rest/rest.h"

enum { NEUTRON_MTU = 1500, NEUTRON_PHYSICAL_MTU_MIN = 1280, NEUTRON_PHYSICAL_MTU_MAX = 65000 };   /* Default and limits of the physical MTU. */

struct crypt_keys;
struct neutron;
struct neutron_options {
    struct env      *env;
    struct control  *control;
    struct identity *identity;
    struct crypt_keys *keys;           /* The master keys, borrowed; NULL: it stores no secrets. */
    bool             external;         /* Makes the external network "public" with a subnet when there is no network yet (dev). */
    struct prefix    subnet;           /* That subnet, of IPv4; none: 172.24.4.0/24. Its first address is the default gateway. */
    struct ip        gateway, pool_first, pool_last;   /* Of that subnet; version 0: the default. */
    uint32_t         external_mtu;     /* Of "public"; 0: the physical MTU. */
    uint32_t         physical_mtu;     /* 0: NEUTRON_MTU. */
    bool             ipv6_tunnels;     /* Their headers are longer. */
    bool             records_only;     /* For the agent of a host that is no proxy: it answers no requests and has no identity. */
    bool             starter;          /* With "public" come the network "private" and a router: starter.h. */
};
WAITS int  neutron_start(const struct neutron_options *options, struct neutron **ret_neutron, struct error *err);
WAITS struct neutron *neutron_stop(struct neutron *neutron);   /* After the last request. Accepts NULL; returns NULL. */
WAITS void neutron_handle(void *neutron, struct http_request *rq);   /* An http_handler. */
const struct rest_api *neutron_api(void);
/* Its records, for the agent of this process; kinds are those of private.h. */
struct mirror *neutron_mirror(struct neutron *neutron);
/* For who asks it in a client's name, as Nova did for old clients (the server service's proxies of networks). */
struct rest *neutron_rest(struct neutron *neutron);

/* --- For servers. All calls of a server's are idempotent: repeated after a crash they finish what was begun. --- */
struct neutron_nic_want {
    const char        *port_id;         /* A port that is there, or the id of the one to be made. */
    const char        *network_id;      /* Of one to be made. */
    const char        *fixed_ip;        /* NULL or "": any. */
    const char        *project, *user, *server_id, *zone;
    const char *const *groups;          /* Security groups of a port to be made, by id or name; none: "default". */
    uint32_t           group_count;
    const char        *dns_name;        /* The server's host name. */
    bool               restores;        /* More servers may come back with their addresses, so a new DHCP port takes a high one. */
};
/* Judges at the time of a request what a server of the caller's project wants; the port when 'port_id' is set, else the network. 0 and the
 * network's id; else the call failed with Nova's status and words (400, 404, 409 when the port is another's). */
int neutron_nic_check(struct neutron *neutron, struct rest_call *call, const struct neutron_nic_want *want, const char **ret_network);
/* Networks that a server gets when it names none: the project's, and shared ones. In the call's arena; at most 'max'. */
uint32_t neutron_networks_of(struct neutron *neutron, struct rest_call *call, const char *project, const char **ret_ids, uint32_t max);
/* Does this security group exist for the project? By id or name. */
bool neutron_group_check(struct neutron *neutron, const char *project, const char *name);
/* The record of a server, whose text field "host" the caller has judged by. A change of its port is committed only while that field is so,
 * however long the caller stalls. Otherwise the call returns -E_STALE. A guard of NULL asks for nothing. */
struct neutron_nic_guard {
    struct mirror *mirror;
    int            kind;
    const char    *id, *host;
};
/* The port is there, is the server's, and is bound to 'host'. -E_LIMIT: no address, or quota. -ENOENT: network or port are gone. */
WAITS int neutron_nic_take(struct neutron *neutron, const struct neutron_nic_guard *guard, const struct neutron_nic_want *want, const char *host, struct error *err);
/* Moves it to another host; "": to none (the server is off for long). 'coming': only announced, for a live migration. */
WAITS int neutron_nic_bind(struct neutron *neutron, const struct neutron_nic_guard *guard, const char *port_id, const char *host, bool coming, struct error *err);
/* The server gives it up; 'own': it goes. 0 when it is gone already. */
WAITS int neutron_nic_leave(struct neutron *neutron, const struct neutron_nic_guard *guard, const char *port_id, const char *server_id, bool own, struct error *err);

struct neutron_address {
    const char *ip;
    int         version;                /* 4, 6 */
    const char *floating;               /* NULL: none. */
    const char *subnet_id, *cidr, *gateway;   /* gateway "": none. */
    bool        dhcp;
    const char *v6_mode;                /* "slaac", "dhcpv6-stateful", "dhcpv6-stateless"; "": none. */
    const char *const *dns;             /* Ended by NULL. */
    const char *const *routes;          /* The subnet's host routes: destination, next hop, ..., NULL. */
};
struct neutron_nic {                    /* All in the arena. */
    const char *port_id, *network_id, *network, *project, *mac, *status, *server_id, *dns_domain;
    const char *const *groups;          /* Names of its security groups, ended by NULL. */
    int64_t     mtu;
    struct neutron_address *address;
    uint32_t    addresses;
};
/* How a port is now, for a server's "addresses", its metadata and its network_data.json. -ENOENT. Must not wait. */
int neutron_nic_get(struct neutron *neutron, const char *port_id, struct arena *arena, struct neutron_nic *ret);
/* Is a router on the port's network, and on that host? */
bool neutron_nic_routed_by(struct neutron *neutron, const char *port_id, const char *host);

#endif
