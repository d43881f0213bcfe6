/* cmd/node/cloud_relay.h - the process that holds this node's NBD connections (proxy/block/nbd/relay.h). */
#ifndef CMD_NODE_CLOUD_RELAY_H
#define CMD_NODE_CLOUD_RELAY_H

#include "proxy/block/nbd/nbd.h"

#define RELAY_COMMAND "nbd-relay" /* Only the node runs it. */
int cloud_relay_main(int argc, char **argv);

struct cloud;
/* Takes a connection from a relay, of this process or an earlier one. */
typedef void (*relay_adopt)(struct cloud *cloud, struct conn *conn, const struct nbd_client *client);
int cloud_relay_start(struct cloud *cloud, relay_adopt adopt, struct error *err);
WAITS bool cloud_relay_divert(void *cloud, const struct nbd_client *client); /* As in struct nbd_options. */
/* Serves a guest's connection that this process has made, through the relay where there is one. Owns it. */
WAITS void cloud_relay_serve(struct cloud *cloud, struct conn *conn, const struct nbd_client *client);
void cloud_relay_ready(void);      /* Guests come back from their detour. */
WAITS void cloud_relay_stop(void); /* The relay ends after its last client. */

#endif
