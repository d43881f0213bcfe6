/* The agent's part of firewalls: rules in the namespaces of routers, and a report of what is in force. */
#ifndef COMPUTE_NETWORK_AGENT_FIREWALL_H
#define COMPUTE_NETWORK_AGENT_FIREWALL_H

#include "compute/network/agent/want.h"

struct want_firewall {
    struct want_firewall *next;
    char *port_id;
    uint64_t digest;
    const struct want_space *space;
};

void want_firewalls(struct want_draft *draft, struct want_space *space, const Rs__NeutronRouter *router);

/* Writes this host's FirewallReport, if the last round changed it. */
WAITS void network_firewalls_report(struct network_agent *agent, struct arena *arena);

#endif
