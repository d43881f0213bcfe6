/* What a recovery point or an entry of the recycle bin knows of ports, security groups and routers, and what a restore
 * compares that with. */
#ifndef COMPUTE_NETWORK_SAVED_SAVED_NETWORKING_H
#define COMPUTE_NETWORK_SAVED_SAVED_NETWORKING_H

#include "compute/network/neutron.h"
#include "proto/recovery.pb-c.h"

#define REACH(name) RS__RECOVERY_REACH__RECOVERY_REACH_##name

enum {
    SAVED_SUBNETS_MAX = 16, /* Of one port. */
    SAVED_NETWORKING_BYTES_MAX = 192 * 1024
};

/* --- Saving (saved_networking.c). --- */

/* -ENOENT: the port does not exist. */
int saved_port_describe(struct neutron *neutron, const char *port_id, struct arena *arena,
                        Rs__RecoveryPort *port);

struct saved_networking_want {
    const char *project;
    Rs__RecoveryPort *const *ports;
    size_t port_count;
    bool whole_project; /* Also the groups and routers that the ports do not use. */
    size_t other_bytes; /* Of the record that gets the result. What does not fit is left out. */
};
/* NULL: no memory. */
Rs__RecoveryNetworking *saved_networking_make(struct neutron *neutron,
                                              const struct saved_networking_want *want, struct arena *arena);

/* Routers and gateways that came after 'until_us' do not count. */
Rs__RecoveryReach saved_network_reach(struct neutron *neutron, const char *network_id, int64_t until_us);
/* Did every router of the saved port's network have a firewall, whereas 'network_id' has a running one without? */
bool saved_network_lacks_firewall(struct neutron *neutron, const Rs__RecoveryNetworking *saved,
                                  const Rs__RecoveryPort *port, const char *network_id);

/* Borrowed until the next wait. */
struct network_view {
    const char *project, *description;
    bool has_subnets, has_servers;
    const char *subnet_id; /* Of the CIDR that was asked for; NULL: the network has none. */
    bool subnet_is_routed;
};
struct network_view saved_network_view(struct neutron *neutron, const char *network_id, const char *cidr);

/* --- Restoring security groups (saved_group.c). --- */

struct saved_groups_want {
    const Rs__RecoveryNetworking *saved;
    const char *project;
    Rs__RecoveryPort **ports; /* The 'security_groups' of each become the IDs that its new port gets. */
    size_t port_count;
    bool whole_project, may_create;
    struct arena *arena; /* Of those IDs. */
    json_t *notes;       /* An array that gets a sentence for each difference. */
};
/* Finds or makes, for each saved group, one that allows no more. Can be repeated. -E_CONFLICT: quota. */
WAITS int saved_groups_restore(struct neutron *neutron, const struct saved_groups_want *want,
                               struct error *err);

#endif
