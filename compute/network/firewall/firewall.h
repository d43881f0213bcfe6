/* What firewall records mean: shared by the API, the agent and the trace. Pure functions of the mirror. */
#ifndef COMPUTE_NETWORK_FIREWALL_FIREWALL_H
#define COMPUTE_NETWORK_FIREWALL_FIREWALL_H

#include "compute/network/port_range.h"
#include "compute/network/private.h"
#include "proto/firewall.pb-c.h"

#define FIREWALL_RULE_OF(record) MIRROR_MESSAGE(record, Rs__FirewallRule)
#define FIREWALL_POLICY_OF(record) MIRROR_MESSAGE(record, Rs__FirewallPolicy)
#define FIREWALL_GROUP_OF(record) MIRROR_MESSAGE(record, Rs__FirewallGroup)
#define FIREWALL_REPORT_OF(record) MIRROR_MESSAGE(record, Rs__FirewallReport)

/* Shared rules and policies tie projects together, so all changes of firewalls pass one gate. */
#define FIREWALL_GATE "firewalls"

enum { FIREWALL_POLICY_RULES_MAX = REST_MANY_MAX };

/* A rule as numbers. Prefixes of length 0 match every address of the rule's version. */
struct firewall_match {
    int protocol; /* RULE_ANY, or IANA's number. */
    struct prefix source, destination;
    struct port_range source_ports, destination_ports;
};
bool firewall_match_parse(const Rs__FirewallRule *rule, struct firewall_match *ret);

/* The i-th rule of a policy. NULL past the last, and where a record is missing: then the packet is dropped. */
const Rs__FirewallRule *firewall_rule_at(const struct mirror *mirror, const char *policy_id, size_t i);

/* False for a group that is up and has no policy. */
bool firewall_filters(const Rs__FirewallGroup *group);
/* The group that filters at this port; NULL: none does. */
const Rs__FirewallGroup *firewall_of_port(const struct mirror *mirror, const char *port_id);
bool firewall_on_router(const struct mirror *mirror, const char *router_id);
/* Changes with the group, its policies and their rules. */
uint64_t firewall_digest(const struct mirror *mirror, const Rs__FirewallGroup *group);

extern const struct rest_routes firewall_policy_routes, firewall_group_routes;

#endif
