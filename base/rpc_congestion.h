/* base/rpc_congestion.h - whether calls may be late because a link is full: this node's, or that of a node it calls. */
#ifndef BASE_RPC_CONGESTION_H
#define BASE_RPC_CONGESTION_H

#include "base/rpc.h"

void rpc_note_congestion(struct rpc *rpc); /* By the transport. */
int64_t rpc_congested_until(const struct rpc *rpc);

#endif
