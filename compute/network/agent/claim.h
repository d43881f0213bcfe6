/* Stops the old copy of a router or load balancer whose host has no running node, and which looked switched off.
 *
 * The new host sends a claim for each port on a physical network. The old host's kernel needs no process to act on it:
 * a rule there disconnects all ports of the copy when a claim proves a later revision. docs/design/fencing.md has the frame. */
#ifndef COMPUTE_NETWORK_AGENT_CLAIM_H
#define COMPUTE_NETWORK_AGENT_CLAIM_H

#include "compute/network/agent/want.h"

enum { CLAIM_EVERY_MS = 250 };

/* claim_rules.c, for want_new(). */
void want_claim(struct want_draft *draft, const Rs__NeutronPort *port, struct want_port *made);
void want_claim_rules(struct want_draft *draft); /* Pieces of the table "bridge rs". */
uint64_t claim_newest(const struct want *want);  /* The highest revision of its ports. Accepts NULL. */
#define CLAIM_SET "yielded"

/* claim.c */
WAITS void network_claims_run(void *agent);    /* A task: repeats claims until all hosts know of the move. */
WAITS void network_claims_review(void *agent); /* A task: reconnects the ports that this host still has. */

#endif
