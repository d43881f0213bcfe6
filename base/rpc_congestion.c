/* base/rpc_congestion.c - see rpc_congestion.h. */
#include "base/rpc_congestion.h"

#include "base/rpc_private.h"

enum { CONGESTED_MS = 2000 };

void rpc_note_congestion(struct rpc *rpc)
{
    rpc->congested_until = env_now(rpc->env) + CONGESTED_MS * NS_PER_MS;
}

int64_t rpc_congested_until(const struct rpc *rpc)
{
    return rpc->congested_until;
}
