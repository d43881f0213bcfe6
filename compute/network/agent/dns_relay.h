/* Carries the queries of a network's dnsmasq to the host's name servers.
 *
 * The relay listens on the loopback of the DHCP namespace, and asks from the host's own namespace. So a loopback
 * stub or a resolver on the management network works, and no link joins the two namespaces. */
#ifndef COMPUTE_NETWORK_AGENT_DNS_RELAY_H
#define COMPUTE_NETWORK_AGENT_DNS_RELAY_H

#include <stdbool.h>

#define DNS_RELAY_ADDRESS "127.0.0.1"
#define DNS_RELAY_PORT "10053"
/* A namespace gets a relay if its dnsmasq has this line. */
#define DNS_RELAY_CONF "server=" DNS_RELAY_ADDRESS "#" DNS_RELAY_PORT "\n"

struct dns_relay;

/* For a worker in the host's namespace. */
int dns_relay_open(const char *space, struct dns_relay **ret);
/* Does not block. Accepts NULL; returns NULL. */
struct dns_relay *dns_relay_close(struct dns_relay *relay);
/* May a query start while so many are in flight? A network's first few always may, so others cannot starve it. */
bool dns_relay_admits(unsigned of_network, unsigned of_host);

#endif
