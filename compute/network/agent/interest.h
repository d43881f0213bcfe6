/* Which changes of records can change what a host should have. Others, such as heartbeats and the ports of networks
 * that it does not carry, start no round. */
#ifndef COMPUTE_NETWORK_AGENT_INTEREST_H
#define COMPUTE_NETWORK_AGENT_INTEREST_H

#include "compute/network/agent/want.h"

/* The draft rests on the record with this ID, and on every record that refers to it. */
void interest_add(struct want_draft *draft, const char *id);
void interest_add_host(struct want_draft *draft, const Rs__NeutronHost *host);
void interest_finish(struct want_draft *draft);

/* `key` has just changed in the mirror. Kinds that it knows nothing about always count. */
bool interest_concerns(const struct interest *interest, const struct mirror *mirror, const char *host,
                       const char *key);

#endif
