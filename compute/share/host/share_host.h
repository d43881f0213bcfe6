/* Serves the shares of this host. Each has processes of its own, which outlive the node (process.h). */
#ifndef COMPUTE_SHARE_HOST_SHARE_HOST_H
#define COMPUTE_SHARE_HOST_SHARE_HOST_H

#include "base/rpc.h"
#include "compute/network/agent/agent.h"

#define SHARE_SERVER_COMMAND "share-server" /* Only the node runs it. */
int share_server_main(int argc, char **argv);

enum { SHARE_FREEZE_WAIT_S = 20 /* For the file system's dirty data to be written. */ };

struct share_host_options {
    struct env *env;
    struct rpc *rpc;
    struct neutron *neutron;
    struct network_agent *network;
    const char *name;      /* Of this host. */
    const char *directory; /* Absolute. */
    /* Hands a new connection to the NBD server, which serves it the share's disk. Owns the connection. */
    WAITS void (*serve_disk)(void *ctx, struct conn *conn, const char *share_id);
    void *ctx;
};
struct share_host;
/* Borrows everything in the options. */
int share_host_start(const struct share_host_options *options, struct share_host **ret_host,
                     struct error *err);
/* With 'keep', the shares go on. Accepts NULL; returns NULL. */
WAITS struct share_host *share_host_stop(struct share_host *host, bool keep);
uint32_t share_host_count(
    const struct share_host *host); /* Of the shares that are placed here. Accepts NULL. */

#endif
