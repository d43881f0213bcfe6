/* cmd/node/own_address.h - by which address others reach this machine. No packet is sent. */
#ifndef CMD_NODE_OWN_ADDRESS_H
#define CMD_NODE_OWN_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>

/* The first IPv4 address of an interface that is up and no loopback. */
bool own_address_first(char ret[INET_ADDRSTRLEN]);
/* The address from which this machine reaches "HOST:PORT". Blocks if HOST is a name. */
bool own_address_towards(const char *to, char ret[INET6_ADDRSTRLEN]);

#endif
