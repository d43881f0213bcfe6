/* compute/network/agent/nat.h - `ringstack dev --nat`: the machine forwards and masquerades for guests.
 *
 * want_nat() describes our own table and the DNS relay. The rest changes what belongs to the machine:
 * per-interface forwarding, and firewall chains that drop by default. An undo log in /run, which like those
 * changes does not survive a reboot, lets the next process clean up after a killed one. */
#ifndef COMPUTE_NETWORK_AGENT_NAT_H
#define COMPUTE_NETWORK_AGENT_NAT_H

#include "compute/network/agent/want.h"

/* Pure. 'net' is the external network whose gateway the machine is. */
void want_nat(struct want_draft *draft, const struct want_net *net);

/* For workers, in the machine's namespace; 'netns' identifies the cloud. nat_prepare() completes the rules
 * from the machine's state; nat_enable() follows once the rules are loaded. */
int nat_prepare(const char *netns, struct want_space *machine, struct error *err);
int nat_enable(const char *netns, const struct want_space *machine, struct error *err);
void nat_undo(const char *netns);

#endif
