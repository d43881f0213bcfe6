/* compute/server/host_rights.h - what a compute host that is no proxy may change in the record of a server. Pure. */
#ifndef COMPUTE_SERVER_HOST_RIGHTS_H
#define COMPUTE_SERVER_HOST_RIGHTS_H

#include "base/arena.h"
#include "base/uuid.h"
#include "proto/server.pb-c.h"

enum { LEASE_WITNESSES_MAX = 4, LEASE_EXPIRED_MAX = 64 }; /* Entries of a NovaLease. */

/* Is it there, or on its way there? */
bool host_has_server(const char *host, const Rs__NovaServer *server);

/* For a disk or an image that a host makes for a server. Its second half is a hash of the first and of the server's
 * id, so that a host cannot claim what exists already by naming it in the record. */
void host_new_id(struct env *env, const char *server_id, char ret[UUID_TEXT_MAX]);

/* A host reports states and ends jobs. It cannot begin a job, send a server to a host that was not chosen for it,
 * or give it a volume, image or port that its user did not. */
bool host_may_change(const char *host, const Rs__NovaServer *before, const Rs__NovaServer *after,
                     struct arena *arena);

#endif
