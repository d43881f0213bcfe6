/* compute/network/port.h - what the files of clients' ports share. */
#ifndef COMPUTE_NETWORK_PORT_H
#define COMPUTE_NETWORK_PORT_H

#include "compute/network/ipam.h"

enum { PORT_PAIRS_MAX = 64, PORT_OPTIONS_MAX = 64, PORT_PROFILE_MAX = 4095 };

/* Members of the call's body, judged; what it does not name stays. All fail with 400 and the like. */
int port_read_ips(struct rest_call *call, const struct ip_want **ret, uint32_t *ret_count);   /* NULL: it names none. */
int port_read_pairs(struct rest_call *call, Rs__NeutronPort *port);
int port_read_options(struct rest_call *call, Rs__NeutronPort *port);
/* 'fresh': the project's group "default" when none is named. Does port security suit them? */
int port_read_groups(struct rest_call *call, Rs__NeutronPort *port, bool fresh);
/* nic.c: the groups that a server's new port gets. */
int port_set_groups(struct rest_call *call, const struct neutron_nic_want *want, Rs__NeutronPort *port);

#endif
