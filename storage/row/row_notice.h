/* Tells replicas which tombstones and delete markers are chosen, so that they can shelve them (row_heads.h).
 *
 * Notices travel in batches, and nobody waits for an answer. A lost one only leaves a loose row (row_loose.h). */
#ifndef STORAGE_ROW_NOTICE_H
#define STORAGE_ROW_NOTICE_H

#include "storage/row/row_client_private.h"

enum {
    ROW_NOTICE_ROWS = 16,   /* Of one batch. So many rows of a shard may stay loose for each client. */
    ROW_NOTICE_SHARDS = 256 /* For which a client gathers notices. */
};

/* A quorum of the target has accepted the proposal, for that name and under that ballot. Ignores other values. */
void row_notice_chosen(const struct row_target *target, struct slice name, struct ballot ballot,
                       const struct row_proposal *proposal);
void row_notices_free(struct row_notices *notices); /* Accepts NULL. */

#endif
