/* base/conn_members.h - the open TLS connections of this process to other nodes: RPC, disks, consoles and migrations.
 *
 * TLS judges a certificate only in the handshake. These functions end the connections whose certificate has become void
 * since. Any thread, unless WAITS. */
#ifndef BASE_CONN_MEMBERS_H
#define BASE_CONN_MEMBERS_H

#include "base/conn.h"

/* Says that the connection carries RPC, where each call is checked. Does nothing for other than members' connections. */
void conn_members_note_rpc(struct conn *conn);

/* Must not wait, nor open or close a connection. */
typedef bool (*conn_members_keeps)(const void *ctx, struct x509_st *peer, bool is_rpc);
/* Shuts down the sockets that are not kept, and counts them. Their owners see the peer hang up. */
uint32_t conn_members_sift(conn_members_keeps keeps, const void *ctx);

/* Waits for the handshakes that have begun, which may go by earlier CAs and are not sifted yet. -ETIMEDOUT. */
WAITS int conn_members_await_handshakes(struct env *env, int64_t deadline);

#endif
