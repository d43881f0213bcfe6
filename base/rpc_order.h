/* base/rpc_order.h - which frames may overtake which. The TCP transport and the simulator's share these rules. */
#ifndef BASE_RPC_ORDER_H
#define BASE_RPC_ORDER_H

#include "base/rpc.h"

enum { RPC_TINY_PAYLOAD_BYTES = 2048, RPC_TINY_HEAD_BYTES = 16 * 1024 };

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

#endif
