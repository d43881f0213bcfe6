/* base/rpc_tcp_sift.h - ends established RPC connections that would no longer be admitted. */
#ifndef BASE_RPC_TCP_SIFT_H
#define BASE_RPC_TCP_SIFT_H

#include "base/rpc_tcp.h"

/* Runs on any loop, and must not wait. */
typedef bool (*rpc_tcp_keeps)(const void *ctx, const struct conn *conn);

/* Finds one node with a connection that is not kept, on any loop. With 'ends', all such connections of that node are
 * closed, and its calls in flight fail. Streams are not seen. False: there is no such node. */
WAITS bool rpc_tcp_sift(struct rpc_tcp *tcp, rpc_tcp_keeps keeps, const void *ctx, bool ends);

#endif
