/* Follows one packet through the records as the agents' rules would treat it (agent/filter.c, router.c, firewall.c).
 * Nothing is sent. It stops where the packet reaches something that the caller may not see. */
#ifndef COMPUTE_NETWORK_TRACE_TRACE_H
#define COMPUTE_NETWORK_TRACE_TRACE_H

#include "compute/network/private.h"

enum trace_verdict { TRACE_PASS, TRACE_DROP, TRACE_REJECT, TRACE_UNKNOWN };

struct trace_packet {
    struct ip source, destination;
    int protocol; /* IANA's number. ICMP is an echo request. */
    int source_port, destination_port;
};

struct trace {
    struct rest_call *call;
    struct trace_packet packet;             /* NAT changes it on the way. */
    const Rs__NeutronPort *sender, *target; /* NULL: that end is only an address. */
    json_t *steps;
    enum trace_verdict verdict; /* Of the last step. */
};

/* --- trace.c --- */
const char *trace_verdict_name(enum trace_verdict verdict);
/* Appends a step, and takes `ids`, an object or NULL. Returns whether the packet goes on. */
bool trace_step(struct trace *trace, const char *stage, enum trace_verdict verdict, json_t *ids,
                const char *format, ...) PRINTF_LIKE(5, 6);
/* Adds a member to the last step, and takes `value`. */
void trace_detail(struct trace *trace, const char *name, json_t *value);
/* `id` if the caller sees that record, else NULL. */
const char *trace_visible(const struct trace *trace, int kind, const char *id);
/* `id` if the record has no name, or the caller does not see it. */
const char *trace_name(const struct trace *trace, int kind, const char *id);
/* The gateway of a router that lets packets from outside through to the port's own address. NULL: there is none. */
const Rs__NeutronPort *trace_open_gateway(const struct trace *trace, const Rs__NeutronPort *port,
                                          struct ip *ret_address);
void trace_from_port(struct trace *trace, const Rs__NeutronPort *port);
/* From beyond the cloud, through this external or provider network, to the machine there that has `next_hop`. */
void trace_from_outside(struct trace *trace, const char *network_id, struct ip next_hop);

/* --- trace_filter.c: each returns whether the packet goes on. --- */
bool trace_covers(const char *prefix, struct ip address);
bool trace_port_has(const Rs__NeutronPort *port, struct ip address, bool pairs);
bool trace_port_filters(struct trace *trace, const Rs__NeutronPort *port, bool ingress);
bool trace_firewall(struct trace *trace, const Rs__NeutronPort *port, bool ingress);

extern const struct rest_routes trace_routes;

#endif
