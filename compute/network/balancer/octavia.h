/* The load balancer service: OpenStack's Octavia v2 API over the records of the network service. */
#ifndef COMPUTE_NETWORK_BALANCER_OCTAVIA_H
#define COMPUTE_NETWORK_BALANCER_OCTAVIA_H

#include "compute/network/neutron.h"

struct barbican;
struct octavia;

/* Borrows both services until it is stopped. */
int octavia_start(struct neutron *neutron, struct barbican *barbican, struct octavia **ret_octavia,
                  struct error *err);
WAITS struct octavia *octavia_stop(
    struct octavia *octavia); /* After the last request. Accepts NULL; returns NULL. */
WAITS void octavia_handle(struct octavia *octavia, struct http_request *rq);
struct rest *octavia_rest(struct octavia *octavia);
extern const struct rest_api octavia_api;

#endif
