/* compute/network/host.h - the hosts of networks: which of them live, and which carries a router. */
#ifndef COMPUTE_NETWORK_HOST_H
#define COMPUTE_NETWORK_HOST_H

#include "compute/network/private.h"

enum { NETWORK_DEAD_S = 75 };   /* Without a heartbeat for so long, a host loses its routers. */

#define HOST_L3 "L3 agent"
#define HOST_DHCP "DHCP agent"
#define HOST_L2 "Linux bridge agent"

bool host_alive(const Rs__NeutronHost *host, int64_t now_us);
/* What admins said of one of its agents; NULL: nothing. */
const Rs__NeutronAgent *host_agent(const Rs__NeutronHost *host, const char *type);
bool host_reaches(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id);   /* Its physical network, if it has one. */
/* Of those that live, take new ones, are in the router's zones and reach its external network, the host with the fewest routers; "" when there is none. */
const char *host_for_router(const struct mirror *mirror, const Rs__NeutronRouter *router);

/* Gives routers a host, and another one when theirs is dead: in one process at a time. */
WAITS int  host_work_start(struct neutron *neutron, struct error *err);
WAITS void host_work_stop(struct neutron *neutron);

#endif
