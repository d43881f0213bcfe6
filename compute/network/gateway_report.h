/* What the hosts' heartbeats say of the gateway of a network. See docs/design/blocked-links.md. */
#ifndef COMPUTE_NETWORK_GATEWAY_REPORT_H
#define COMPUTE_NETWORK_GATEWAY_REPORT_H

#include "compute/network/private.h"

/* NULL: the host has nothing to report, or its report does not count any more. */
const Rs__NeutronGatewayReport *gateway_report_of(const struct mirror *mirror, const Rs__NeutronHost *host,
                                                  const char *network_id);
/* Has the gateway answered some host during that silence? */
bool gateway_silence_is_refuted(const struct mirror *mirror, const char *network_id, uint64_t silence);
bool gateway_is_blocked(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id);
/* Some host's link is failing, and this host, unlike another, has not shown that its own works. */
bool gateway_is_unproven(const struct mirror *mirror, const Rs__NeutronHost *host, const char *network_id);

#endif
