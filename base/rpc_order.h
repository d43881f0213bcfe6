/* base/rpc_order.h - which frames may overtake which. The TCP transport and the simulator's share these rules. */
#ifndef BASE_RPC_ORDER_H
#define BASE_RPC_ORDER_H

#include "base/rpc.h"

enum {
    RPC_TINY_PAYLOAD_BYTES = 2048,
    RPC_TINY_HEAD_BYTES = 16 * 1024,
    RPC_SHORT_BYTES = 64 * 1024 /* Holds a row with its metadata and inline data. */
};
/* Bits of a ping's epoch. */
enum {
    RPC_PING_LINK_SHARED = 1, /* Asks the peer to pace its bulk frames. */
    RPC_PING_LINK_FULL = 2    /* Tells the peer why answers are late. */
};

static inline uint32_t rpc_frame_bytes(const struct rpc_frame *frame)
{
    size_t bytes = frame->head.size + sizeof frame->tail;

    for (uint32_t i = 0; i < frame->parts_count; i++)
        bytes += frame->parts[i].size;
    return (uint32_t)bytes;
}

/* Does the frame take the bulk connection? A tiny frame does not: acknowledgements and row
 * updates cost a link little, and would time out behind the data of their own class. */
static inline bool rpc_frame_is_bulk(const struct rpc_frame *frame)
{
    if (frame->flow.flow_class == FLOW_INTERACTIVE)
        return false;
    return frame->in_order || frame->head.size > RPC_TINY_HEAD_BYTES ||
           rpc_frame_bytes(frame) - frame->head.size - sizeof frame->tail > RPC_TINY_PAYLOAD_BYTES;
}

/* The flow by which the frame queues, where it shares a queue with bulk frames. */
static inline struct flow rpc_frame_turn(const struct rpc_frame *frame)
{
    struct flow turn = frame->flow;

    if (!rpc_frame_is_bulk(frame))
        turn.flow_class = FLOW_INTERACTIVE;
    else if (!frame->in_order && rpc_frame_bytes(frame) <= RPC_SHORT_BYTES)
        turn.project =
            ~turn.project; /* A turn of its own, so that a commit does not wait behind its project's data. */
    return turn;
}

#endif
