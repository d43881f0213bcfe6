/* compute/network/ipam.h - who has which address of a network.
 *
 * An address in use is that of a port, and a claim of its own in the store (NeutronClaim), made on the condition that there is none: so two
 * requests can never get the same one, whoever handles them. Everything here happens in the transaction of a call. */
#ifndef COMPUTE_NETWORK_IPAM_H
#define COMPUTE_NETWORK_IPAM_H

#include "base/ip.h"
#include "compute/network/private.h"

enum { PORT_IPS_MAX = 16 };                 /* Addresses of one port. */

/* What a port asks for. Empty texts (or NULL) and 0 leave it open. */
struct ip_want {
    const char *subnet_id, *ip;
    int         version;
};

/* Subnets of a network, the oldest first. */
struct subnet_set {
    const Rs__NeutronSubnet *subnet[NEUTRON_SUBNETS_MAX];
    uint32_t                 count;
};
void subnets_of(const struct mirror *mirror, const char *network_id, struct subnet_set *ret);
/* Do guests make up their address there by themselves, from the MAC (SLAAC)? */
bool subnet_is_auto(const Rs__NeutronSubnet *subnet);
/* One subnet's pools as numbers. */
struct ip_range {
    struct ip first, last;
};
enum { SUBNET_POOLS_MAX = 32 };
uint32_t subnet_pools(const Rs__NeutronSubnet *subnet, struct ip_range ret[SUBNET_POOLS_MAX]);

/* Is the address neither a port's nor one that the cluster itself uses on that network? */
bool subnet_address_is_free(struct rest_call *call, const Rs__NeutronSubnet *subnet, struct ip address);

/* Replaces the port's addresses by what is wanted; what it has and still may have, it keeps. 'wants' NULL: one of each version that the network
 * has. Addresses that guests make up themselves come along (not for routers). Needs id, network_id, mac, device_owner. Fails with 400, 404 or 409. */
int port_address(struct rest_call *call, Rs__NeutronPort *port, const struct ip_want *wants, uint32_t count);
/* One address more, in a subnet that may only just be made. */
int port_join(struct rest_call *call, Rs__NeutronPort *port, const Rs__NeutronSubnet *subnet);
/* Gives all back, and the MAC. */
void port_release(struct rest_call *call, const Rs__NeutronPort *port);
/* Its MAC, or a new one when it has none: unique in the network. 409. */
int port_take_mac(struct rest_call *call, Rs__NeutronPort *port);
/* Of a router: it has the gateway's address, and makes up none. */
bool port_is_router(const Rs__NeutronPort *port);
bool port_is_dhcp(const Rs__NeutronPort *port);

/* --- port.c: ports that the service itself needs: of routers, floating IPs, DHCP. --- */
struct port_want {
    const char           *id;               /* NULL: a new one. */
    const char           *network_id, *project, *name, *device_id, *device_owner;
    const struct ip_want *ips;              /* NULL: one of each version. */
    uint32_t              ip_count;
};
/* Comes with this call's transaction; counts against no quota. In the arena. NULL: the call failed. */
Rs__NeutronPort *port_make(struct rest_call *call, const struct port_want *want);
/* The port and its addresses go. */
void port_drop(struct rest_call *call, const struct mirror_record *record);
/* Floating IPs that lead to an address which the port no more has ('now' NULL: it goes) lead nowhere. */
void port_unlink(struct rest_call *call, const Rs__NeutronPort *port, const Rs__NeutronPort *now);

bool port_any_bound(const struct mirror *mirror, const char *network_id);   /* Is a port of the network bound to a host? */
/* A network that a guest is on has a port for its DHCP server (the same on each host): it comes with this call, unless it is there. */
int port_need_dhcp(struct rest_call *call, const char *network_id);
/* The same, but a new port takes the highest free address of each subnet's pools. Servers get low addresses first. */
int port_need_high_dhcp(struct rest_call *call, const char *network_id);
/* Ports that are there already get what a new subnet gives them: an address that they make up, or one for the DHCP server. And what a subnet that goes
 * gave them is taken away; 409 when somebody else has an address there. */
int port_follow_subnet(struct rest_call *call, const Rs__NeutronSubnet *subnet);
int port_leave_subnet(struct rest_call *call, const Rs__NeutronSubnet *subnet);

#endif
