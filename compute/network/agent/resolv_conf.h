/* The name servers of this machine. */
#ifndef COMPUTE_NETWORK_AGENT_RESOLV_CONF_H
#define COMPUTE_NETWORK_AGENT_RESOLV_CONF_H

enum { RESOLV_SERVERS_MAX = 8, RESOLV_ADDRESS_MAX = 64 };

struct resolv_conf {
    char servers[RESOLV_SERVERS_MAX][RESOLV_ADDRESS_MAX]; /* Numeric, perhaps with a scope: fe80::1%eth0. */
    unsigned count;                                       /* At least 1. */
};

/* Blocks. */
struct resolv_conf resolv_conf_read(void);

#endif
