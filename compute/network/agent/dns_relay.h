/* Carries the queries of a network's dnsmasq to the host's name servers.
 *
 * The relay listens in a given namespace, and asks from the host's own. So a loopback stub or a resolver on the
 * management network works, and no link joins the two namespaces.
 *
 * Each query goes to the servers in the order of resolv.conf, as the host's own do. dnsmasq cannot do that: with
 * strict-order it leaves a silent server only when the guest asks again, and over TCP it takes SERVFAIL as final. */
#ifndef COMPUTE_NETWORK_AGENT_DNS_RELAY_H
#define COMPUTE_NETWORK_AGENT_DNS_RELAY_H

#include "base/ip.h"

#define DNS_RELAY_LOOPBACK "127.0.0.1"
/* For dnsmasq, with the relay's address and port. A full dnsmasq refuses all names, so it has more room than the
 * relay, which gives up its oldest query instead. */
#define DNS_RELAY_CONF "server=%s#%d\ndns-forward-max=2048\n"

enum {
    DNS_RELAY_PORT =
        10053, /* Port 53 of the machine may belong to a resolver that listens on every address. */
    DNS_RELAY_QUERIES_MAX = 512
};

struct dns_relay;

/* For a worker in the host's namespace. 'address' is IPv4. */
int dns_relay_open(const char *space, struct ip address, struct dns_relay **ret);
/* Waits for no name server. Accepts NULL; returns NULL. */
struct dns_relay *dns_relay_close(struct dns_relay *relay);
/* Has a network room for one more query while so many are in flight? It has for its first few, whatever others do. */
bool dns_relay_admits(unsigned of_network, unsigned of_host);

#endif
