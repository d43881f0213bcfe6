/* storage/row/shard_slot.h - a fixed number of slots that shards share, by the first bits of their IDs.
 *
 * A table by slot has a fixed size however many shards there are, and a slot's shards are neighbours in the index. */
#ifndef STORAGE_ROW_SHARD_SLOT_H
#define STORAGE_ROW_SHARD_SLOT_H

#include "storage/row/row.h"

enum { SHARD_SLOT_BITS = 14, SHARD_SLOTS = 1 << SHARD_SLOT_BITS };

static inline uint32_t shard_slot(const uint8_t *id)
{
    return ((uint32_t)id[0] << 8 | id[1]) >> (16 - SHARD_SLOT_BITS);
}

static inline void shard_slot_first_id(uint32_t slot, uint8_t ret_id[SHARD_ID_BYTES])
{
    uint32_t prefix = slot << (16 - SHARD_SLOT_BITS);

    memset(ret_id, 0, SHARD_ID_BYTES);
    ret_id[0] = (uint8_t)(prefix >> 8);
    ret_id[1] = (uint8_t)prefix;
}

#endif
