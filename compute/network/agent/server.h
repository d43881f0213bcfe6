/* compute/network/agent/server.h - the dnsmasq of a namespace: its files, and its process. For the maker, on its worker. */
#ifndef COMPUTE_NETWORK_AGENT_SERVER_H
#define COMPUTE_NETWORK_AGENT_SERVER_H

#include "compute/network/agent/maker.h"

#define SERVER_PROGRAM "/usr/sbin/dnsmasq"

/* Called inside the namespace. One that an earlier process left is taken over. */
int  server_sync(struct maker *maker, struct made *made, const struct want_space *space, struct error *err);
void server_forget(struct maker *maker, const char *name);   /* With its files. */

#endif
