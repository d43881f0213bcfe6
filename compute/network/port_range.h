/* Ranges of TCP and UDP ports, as firewall rules and policy classifiers write them. Pure. */
#ifndef COMPUTE_NETWORK_PORT_RANGE_H
#define COMPUTE_NETWORK_PORT_RANGE_H

#include <stdbool.h>

struct port_range {
    int first, last;
};

/* "80" or "1024:2047", within 1 to 65535. "" is every port, from 0. */
bool port_range_parse(const char *text, struct port_range *ret);

#endif
