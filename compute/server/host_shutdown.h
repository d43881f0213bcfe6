/* compute/server/host_shutdown.h - for a compute host whose machine is about to go down. */
#ifndef COMPUTE_SERVER_HOST_SHUTDOWN_H
#define COMPUTE_SERVER_HOST_SHUTDOWN_H

#include <stdbool.h>
#include <stdint.h>

struct nova;

/* The next nova_host_stop() shuts guests down in spite of 'keep'. They start again with the host. */
void nova_host_expect_shutdown(struct nova *nova);
/* Has the running servers migrated to other hosts. To be called again and again, until it returns false: none is left, or
 * none moves any more. 'shares' are still on this host, and leave it by the same mark. */
bool nova_host_leave(struct nova *nova, uint32_t shares);
/* Begins to shut the guests down and to stop the host, while the node serves on. -EINPROGRESS until that is done.
 * 'force' powers off the guests that are left. */
int nova_host_halt(struct nova *nova, bool force);

#endif
