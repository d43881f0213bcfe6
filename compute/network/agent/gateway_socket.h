/* Sends ARP requests for a gateway from one of the machine's interfaces, and reads what comes back. It needs neither
 * an address nor a bridge there. */
#ifndef COMPUTE_NETWORK_AGENT_GATEWAY_SOCKET_H
#define COMPUTE_NETWORK_AGENT_GATEWAY_SOCKET_H

#include "compute/network/agent/gateway_watch.h"

struct gateway_target {
    const char *interface;
    uint32_t vlan;    /* 0: untagged. */
    uint32_t address; /* IPv4, in host order like the next. */
    uint32_t subnet;  /* Its first address, which no machine has. */
};

struct gateway_socket {
    struct gateway_target target;
    int fd;             /* -1: closed. */
    bool attentive;     /* It also reads what leaves, and samples other traffic. */
    uint8_t own_mac[6]; /* Of the last probe. */
    uint8_t gateway_mac[6];
};

/* These two block, and are for workers. Opening brings the interface up. */
int gateway_socket_open(struct gateway_socket *s);
void gateway_socket_close(struct gateway_socket *s);

bool gateway_socket_is_bound(const struct gateway_socket *s); /* False once its interface is deleted. */
/* False: the probe has not left this machine. */
bool gateway_socket_send(struct gateway_socket *s, const struct gateway_watch *watch);
/* Sets 'answered', 'seen', 'local' and 'busy' by the frames since the last call. */
void gateway_socket_read(struct gateway_socket *s, struct gateway_signs *signs);

#endif
