/* compute/server/host_shutdown.h - for a compute host whose machine is about to go down. */
#ifndef COMPUTE_SERVER_HOST_SHUTDOWN_H
#define COMPUTE_SERVER_HOST_SHUTDOWN_H

struct nova;

/* The next nova_host_stop() shuts guests down in spite of 'keep'. They start again with the host. */
void nova_host_expect_shutdown(struct nova *nova);

#endif
