/* compute/network/host.h - the hosts of networks: which of them live, and which carries a router. */
#ifndef COMPUTE_NETWORK_HOST_H
#define COMPUTE_NETWORK_HOST_H

#include "compute/network/private.h"

enum {
    NETWORK_ALIVE_S = 30,   /* Between heartbeats. */
    NETWORK_DEAD_S = 75     /* Without one for so long, a host loses its routers. */
};

#define HOST_REHEARSAL_FEATURE "rehearsal"   /* It carries every physical network in a tunnel. */
#define HOST_SHARE_FEATURE "nfs"
#define GANESHA_VFS "/usr/lib/x86_64-linux-gnu/ganesha/libfsalvfs.so"   /* Its package depends on the server's. */
#define HOST_L3 "L3 agent"
#define HOST_DHCP "DHCP agent"
#define HOST_L2 "Linux bridge agent"

bool host_alive(const Rs__NeutronHost *host, int64_t now_us);
/* At least half of the live hosts cannot reach it, and it is one that fences itself. */
bool host_unreachable(const struct mirror *mirror, const Rs__NeutronHost *host);
/* It is unreachable by the others' heartbeats from 'since_us' on, and so by its own count too, or its gate is closed. */
bool host_is_cut_off(const struct neutron *neutron, const Rs__NeutronHost *host, int64_t since_us);
bool host_is_late(const struct neutron *neutron, const Rs__NeutronHost *host);   /* See HOST_LEASE_LATE. */
bool host_takes_more(const struct neutron *neutron, const Rs__NeutronHost *host);   /* Routers and load balancers. */
/* Must what it carries move to another? 'ha': also when it is cut off. */
bool host_failed(const struct neutron *neutron, const Rs__NeutronHost *host, bool ha);
/* Can its agent run this? */
bool host_has_feature(const Rs__NeutronHost *host, const char *feature);
/* What admins said of one of its agents; NULL: nothing. */
const Rs__NeutronAgent *host_agent(const Rs__NeutronHost *host, const char *type);
bool host_reaches(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id);   /* Its physical network, if it has one. */
enum { HOST_LINK_REPORT_MS = 1000 };   /* Between the heartbeats of a host that has lost a link. */
bool host_has_link(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id);    /* A steady one, as far as it says. */
bool host_lost_link(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id);   /* As it has just said. */
/* Of those that live, take new ones, are in the router's zones and reach its external network, the host with the fewest routers; "" when there is none. */
const char *host_for_router(const struct neutron *neutron, const Rs__NeutronRouter *router);

/* Gives routers a host, and another one when theirs has failed. Every proxy does, so that a failover waits for no lock. */
WAITS int  host_work_start(struct neutron *neutron, struct error *err);
WAITS void host_work_stop(struct neutron *neutron);

#endif
