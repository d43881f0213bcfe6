/* storage/row/row_verify.h - verifies the checksums of a drive's rows, for the scrub. */
#ifndef STORAGE_ROW_VERIFY_H
#define STORAGE_ROW_VERIFY_H

#include "storage/device/device.h"
#include "storage/row/row_record.h"

enum { ROW_VERIFY_BATCH = 64 };             /* Rows of one call: at most 1 MiB of inline data. */
enum { ROW_PROMISE_KEEP_MS = 3600 * 1000 }; /* Far longer than any write waits between its two phases. */

struct row_verified {
    uint32_t rows;
    uint64_t bytes;
};

void row_verify_begin(struct row_key *ret_cursor);
/* Verifies the next rows in the index, bypassing the row cache, and moves the cursor on; its size is 0 after the last.
 * A damaged record is restored (row_damage.h). If the index itself can't be read, the drive leaves service.
 * It also removes rows that have only an old promise, which a refused conditional write to a missing row leaves. */
WAITS int row_verify(struct device *device, struct row_key *cursor, struct row_verified *ret_done);

#endif
