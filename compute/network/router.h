/* compute/network/router.h - what the files of routers and floating IPs share.
 *
 * Who puts something behind a router (a floating IP) passes the gate of the router's id by rest_pass(); who takes away a way out, by rest_gate(). */
#ifndef COMPUTE_NETWORK_ROUTER_H
#define COMPUTE_NETWORK_ROUTER_H

#include "compute/network/ipam.h"
#include "compute/network/route.h"

#define ROUTER_INTERFACE "network:router_interface"
#define ROUTER_GATEWAY "network:router_gateway"
#define ROUTER_FLOATING "network:floatingip"

enum {
    ROUTER_LINKS_MAX = 256,      /* Addresses of one router. */
    ROUTER_ROUTES_MAX = 4000     /* A router is one record: these stay below CONTROL_VALUE_MAX. */
};
struct router_links {
    struct route_link link[ROUTER_LINKS_MAX];
    uint32_t          count;
};

/* --- router.c --- */
/* The router's next port behind 'port'; NULL: the first, and at the end. */
const struct mirror_record *router_port(const struct mirror *mirror, const char *router_id, const struct mirror_record *port);
/* Its addresses, in the arena; NULL: the call failed. */
struct router_links *router_links(struct rest_call *call, const char *router_id);
/* Is something in need of the router's way between this subnet (NULL: any) and outside? Fails with 409 and passes the gate. */
int router_check_free(struct rest_call *call, const Rs__NeutronRouter *router, const Rs__NeutronSubnet *subnet);
/* May the caller's project go outside there? 404, 400. */
int router_check_outside(struct rest_call *call, const char *network_id);
/* The router that leads from an address in this subnet to the network outside; NULL: none does. */
const struct mirror_record *router_between(struct rest_call *call, const Rs__NeutronPort *port, const char *subnet_id, const char *outside);
/* The body's external_gateway_info on a copy. '*ret_port': the port outside as it is then, or NULL. */
int router_set_gateway(struct rest_call *call, Rs__NeutronRouter *router, const json_t *info, const Rs__NeutronPort **ret_port);
/* Extra routes from a body, in the arena, each once; checked for their form only. */
int router_read_routes(struct rest_call *call, const json_t *array, Rs__NeutronRoute ***ret, size_t *ret_count);
int router_check_routes(struct rest_call *call, const Rs__NeutronRouter *router);

#endif
