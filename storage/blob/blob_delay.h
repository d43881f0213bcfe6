/* storage/blob/blob_delay.h - how long chunks queue on the way to and from each node, as one loop sees it.
 *
 * Many transfers on a slow link make a queue of minutes. A call in that queue is not late while other calls
 * succeed after a similar wait. So readers and writers add the queue's delay to their time-outs. */
#ifndef STORAGE_BLOB_DELAY_H
#define STORAGE_BLOB_DELAY_H

#include "storage/blob/blob.h"

enum {
    BLOB_DELAY_SLOTS = 64,    /* Nodes whose IDs differ by a multiple of this share a slot. */
    BLOB_CALL_MAX_S = 10 * 60 /* For one chunk, however the queue moves. Less than BLOB_IDLE_MS. */
};

struct blob_delays {
    struct blob_delay {
        int64_t longest; /* Of the recent calls that succeeded. */
        int64_t until;   /* Then that call is no longer recent. */
    } node[BLOB_DELAY_SLOTS];
    struct blob_delay any; /* Of all nodes. */
};

/* A call for a chunk has succeeded. */
void blob_note_delay(struct blob_client *client, uint32_t node, int64_t sent_at, int64_t done_at);
/* What a call gets in addition to its time-out, in ns. It may queue behind the calls to any node. */
int64_t blob_extra_time(const struct blob_client *client);
/* The same if a link is full, or all other nodes answer late: then the link is to blame, and no drive. Else 0. */
int64_t blob_link_extra_time(const struct blob_client *client);
/* A large segment may wait behind those of this loop's other readers, before any answer has shown the queue. */
int64_t blob_readers_extra_time(const struct blob_client *client, size_t bytes);
/* For the RPC of a chunk that is sent now, within the transfer's deadline. */
int64_t blob_call_deadline(const struct blob_client *client, int64_t deadline);

/* How long the reader waits for one segment, besides the extra time. Two minutes by default. */
void blob_reader_set_patience(struct blob_reader *reader, int64_t ns);

#endif
