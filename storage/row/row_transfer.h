/* Copies a range of rows to another piece of their shard, while clients go on writing them.
 *
 * The mover takes a quorum of the source's replicas, its *members*. Each member logs the names that it changes. The
 * mover installs on a quorum of the target every row that any member has or logs, under the row's own ballot. A member
 * that fails is left out from then on. Once the range is closed and the logs are read to their ends, the target has
 * the highest ballot that a quorum of the source ever accepted, for each name.
 *
 * docs/design/row-protocol.md has the argument, and storage/node/transfer_service.c the replicas' side. */
#ifndef STORAGE_ROW_TRANSFER_H
#define STORAGE_ROW_TRANSFER_H

#include "proto/row_transfer.pb-c.h"
#include "storage/row/row_change_log.h"
#include "storage/row/row_pieces.h"

enum {
    METHOD_ROW_EXPORT = 14,
    METHOD_ROW_INSTALL = 15,
    ROW_COPIES_MAX = 1024,              /* Rows of one install, and changed rows of one export. */
    ROW_COPIES_BYTES = 2 * 1024 * 1024, /* Of the same. The last row may exceed it. */
    ROW_EXPORT_PAGE_BYTES = 1024 * 1024,
    ROW_TRANSFER_STEP_MS = 10000 /* For one round of calls. */
};

/* Not to be copied: the targets point to the places. */
struct row_transfer {
    struct row_client *client;
    const struct pieces_move *move;
    struct shard source_place, target_place;
    struct row_target source, target;
    uint32_t members;  /* Bits. */
    uint32_t laggards; /* Bits: replicas of the target that are not waited for. */
    struct ballot
        floor; /* That a quorum of the target has. It tells a writer that its row may have been purged. */
    bool scattered; /* An install may be on a minority, and its members must send it again. */
    struct row_log_position log[ROW_REPLICAS_MAX];
    uint8_t position[ROW_NAME_MAX + 1]; /* The names before it have been scanned. */
    size_t position_size;               /* 0: all. */
    bool closed;                        /* Set by the caller, together with the source's configuration. */
    bool behind;                        /* A log has more than the last round has read. */
    bool complete;                      /* The last round left nothing that was written before it began. */
    uint64_t copied;                    /* Rows. */
};

/* -EAGAIN: the ring moves the target, and who fills a replica there may propose to its rows. */
int row_transfer_init(struct row_transfer *transfer, struct row_client *client, const struct shard *root,
                      struct ballot config, const struct pieces_move *move);
/* Installs the rows that have changed, and the next page. May be repeated after -E_STALE, under the places' new
 * configuration, and after -E_OVERLOAD or -E_UNAVAILABLE. */
WAITS int row_transfer_round(struct row_transfer *transfer, int64_t deadline);

/* 0 if the replicas of a piece have no row from 'end' on: all of them, or all that answer, which must be a
 * quorum. Else -EAGAIN. */
WAITS int row_transfer_check_trimmed(struct row_client *client, const struct shard *place, struct slice end,
                                     bool all, int64_t deadline);

/* A row's share of a payload, at most. */
size_t row_copy_size(const Rs__RowCopy *row);
/* The rows as a payload: a new reference, and its size. NULL: no memory. */
struct buf *row_copies_pack(Rs__RowCopy **rows, size_t count, uint32_t *ret_size);
/* NULL: malformed, or no memory. */
Rs__RowCopies *row_copies_unpack(const struct rpc_message *message, struct arena *arena);

#endif
