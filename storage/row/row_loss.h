/* What a writer remembers from one call to the next about a write of its own blobs that was lost.
 *
 * A replica that had accepted the lost value keeps garbage entries for the blobs. It closes its history before it
 * collects them, so the blobs may be proposed again only while every replica still tells the history from the lost
 * ballot on (docs/design/row-protocol.md). The writer sets 'name', zeroes the rest, and passes it in shard.loss. */
#ifndef STORAGE_ROW_LOSS_H
#define STORAGE_ROW_LOSS_H

#include "storage/row/row.h"

struct row_loss {
    struct slice name;   /* Of the row that gets the blobs. Borrowed. */
    struct ballot since; /* The first ballot that was lost; zero: none. */
    bool stranded;       /* Other replicas have the row now. The writer needs new blobs, and a new record. */
    uint64_t replicas;   /* Identifies the replicas that it was sent to. */
};

static inline bool row_loss_happened(const struct row_loss *loss)
{
    return loss->since.time != 0;
}

#endif
