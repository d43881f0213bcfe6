/* The secret with which compute hosts prove their claims to each other. See docs/design/fencing.md. */
#ifndef COMPUTE_NETWORK_CLAIM_SECRET_H
#define COMPUTE_NETWORK_CLAIM_SECRET_H

#include "compute/network/private.h"

#define CLAIM_SECRET_ID "secret" /* Of its record, whose kind is CLAIM. */

/* For a proxy that starts: makes the secret if there is none. */
WAITS int claim_secret_make(struct mirror *mirror, struct error *err);
/* Unless the secret was made after that revision of the control store. */
WAITS int claim_secret_replace(struct mirror *mirror, uint64_t revision);
/* Empty until a proxy has made it. Borrowed from the mirror. */
struct slice claim_secret(const struct mirror *mirror);

#endif
