/* compute/network/name_servers.h - which name servers a subnet's guests get, by DHCP or in their metadata. */
#ifndef COMPUTE_NETWORK_NAME_SERVERS_H
#define COMPUTE_NETWORK_NAME_SERVERS_H

#include "compute/network/private.h"

/* The port by which the subnet's router reaches the outside. NULL: there is none, or the subnet inherits nothing. */
const Rs__NeutronPort *name_servers_gateway(const struct mirror *mirror, const Rs__NeutronSubnet *subnet);
/* The subnet whose name servers count: itself if it has any, else the external one of its router. */
const Rs__NeutronSubnet *name_servers_of(const struct mirror *mirror, const Rs__NeutronSubnet *subnet);

#endif
