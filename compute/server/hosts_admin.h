/* What operators see and set of compute hosts beyond Nova's API. For proxies; see docs/api/cluster.md. */
#ifndef COMPUTE_SERVER_HOSTS_ADMIN_H
#define COMPUTE_SERVER_HOSTS_ADMIN_H

#include "compute/server/nova.h"

json_t *nova_hosts_report(struct nova *nova); /* NULL: no memory. */
WAITS int nova_set_auto_restart(struct nova *nova, bool on);
WAITS int nova_set_drain(struct nova *nova, const char *name, bool on, struct error *err);
/* Begins the next migration that evens out the hosts. '*ret_move' has its server, from and to; NULL: none would.
 * -EAGAIN: another one is under way. */
WAITS int nova_spread(struct nova *nova, json_t **ret_move, struct error *err);

/* The PCI devices of this node's own host, which need not be a proxy. Repeating an offer changes nothing. */
int nova_pci_offers(struct nova *nova, json_t **ret_answer, struct error *err);
WAITS int nova_pci_offer(struct nova *nova, const char *name, const char *address, struct error *err);
/* Also withdraws a device that cannot be reset. Then 'ret_warning' says why. */
WAITS int nova_pci_withdraw(struct nova *nova, const char *address, struct error *ret_warning,
                            struct error *err);

#endif
