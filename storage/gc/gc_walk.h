/* storage/gc/gc_walk.h - where the walk of gc_walk_active() goes on, and which slots of shards it takes. */
#ifndef STORAGE_GC_WALK_H
#define STORAGE_GC_WALK_H

#include "storage/row/shard_slot.h"

struct gc_focus {
    bool begun;   /* A pass is under way. */
    uint8_t pass; /* Counts on, and wraps. */
    int64_t at;   /* The next pass begins no earlier. */
    uint8_t next[SHARD_ID_BYTES];
    uint64_t opened, commits; /* Of the drive's rows, when the last pass began. */
    uint64_t rows;            /* The limit of a piece, then. */
    uint8_t due[SHARD_SLOTS / 8],
        due_next[SHARD_SLOTS / 8]; /* Bits: the slots of this pass, and of the next. */
};

#endif
