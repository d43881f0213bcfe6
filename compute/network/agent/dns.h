/* Guests resolve each other's names whichever name servers they use.
 *
 * A query for the address of a known name is diverted to the network's dnsmasq on this host, which answers in the
 * name server's place. Every other query stays the guest's own packet, so firewalls and NAT apply to it. Pure. */
#ifndef COMPUTE_NETWORK_AGENT_DNS_H
#define COMPUTE_NETWORK_AGENT_DNS_H

#include "compute/network/agent/want.h"

enum {
    DNS_PEERS_MAX = 256,                   /* Routed networks whose names one network knows. */
    DNS_PROJECT_BYTES_MAX = 1024 * 1024,   /* Of rules and routed networks' names on one host; ... */
    DNS_HOST_BYTES_MAX = WANT_TEXT_MAX / 4 /* ... further names are left out. */
};

/* The project's other networks on the same routers. None if the network has guests of another project. */
uint32_t dns_peers(struct want_draft *draft, const struct want_net *net,
                   const Rs__NeutronNetwork *ret_peers[DNS_PEERS_MAX]);
/* name_servers_of(), and a round when its answer may change. */
const Rs__NeutronSubnet *dns_servers_of(struct want_draft *draft, const Rs__NeutronSubnet *subnet);
/* In a host's record: its physical networks are on real interfaces. */
#define DNS_UPLINK_FEATURE "uplink"
/* Does dnsmasq pass other names on to the host's name servers? Only if every subnet has a way out. */
bool dns_uses_host(struct want_draft *draft, const struct want_net *net);
/* For a network without a DHCP port, which only IPv4 needs: a port without a record. NULL: it has nothing to divert. */
const Rs__NeutronPort *dns_stand_in(const struct want_net *net);
/* dnsmasq, which has the port 'server' and runs on 'link' in 'space', takes diverted queries. Sets net->diverted_to if there can be any. */
void dns_receive(struct want_draft *draft, struct want_net *net, struct want_space *space, const char *link,
                 const Rs__NeutronPort *server);
/* False: the project or the host has no room for that much more text. */
bool dns_spend(struct want_draft *draft, const char *project, size_t bytes);
/* Counts one more address of LABEL.DOMAIN. False: the answer would be truncated, and the guest's next try, over TCP,
 * would not be diverted. */
bool dns_fits(struct want_draft *draft, struct want_net *net, struct slice label, const char *domain,
              int version);
/* dnsmasq knows the port as LABEL and as LABEL.DOMAIN. */
void dns_add_name(struct want_draft *draft, struct want_net *net, const Rs__NeutronPort *port,
                  struct slice label, const char *domain);
void dns_divert(struct want_draft *draft); /* Chains of the bridge table. */

#endif
