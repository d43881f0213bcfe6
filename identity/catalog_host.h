/* identity/catalog_host.h - the catalog of a proxy that listens on all addresses. */
#ifndef IDENTITY_CATALOG_HOST_H
#define IDENTITY_CATALOG_HOST_H

#include "identity/identity.h"

/* While 'echo', a catalog names the host that its request named: only the client knows which address it can reach. */
void identity_echo_request_host(struct identity *identity, bool echo);

#endif
