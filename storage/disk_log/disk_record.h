/* storage/disk_log/disk_record.h - what the journal of virtual disks holds (docs/formats/disk-log.md). Pure; shared by the log, its
 * fuzzer and `ringstack inspect`. */
#ifndef STORAGE_DISK_RECORD_H
#define STORAGE_DISK_RECORD_H

#include "storage/disk_log/disk_log.h"

enum { DISK_RECORD_HEADER_BYTES = 64 };

enum disk_record_kind {
    DISK_RECORD_BATCH = 1,   /* (first, last], directly behind what was there. */
    DISK_RECORD_ANEW,        /* The same, and what was there before is given up. */
    DISK_RECORD_COPY,        /* The same batch again, so that the older record is not needed any more. */
    DISK_RECORD_STATE,       /* The disk keeps (first, last]; its epoch began behind 'mark'. */
    DISK_RECORD_DROP,        /* The disk has no log here any more. */
    DISK_RECORD_END_
};

struct disk_record {
    enum disk_record_kind kind;
    uint64_t              applied;       /* lsn up to which no record of the journal is needed any more. */
    const uint8_t        *disk;          /* DISK_ID_BYTES. */
    uint64_t              epoch;
    uint64_t              first, last;
    uint64_t              mark;          /* STATE: see there. Else: trimmed up to here. */
    struct slice          payload;       /* Of the three kinds of batches. */
};

/* Without the payload. */
void disk_record_encode(uint8_t out[DISK_RECORD_HEADER_BYTES], const struct disk_record *record);
/* Points into 'in'. -E_CORRUPT, -E_TOO_NEW. */
int  disk_record_decode(struct slice in, struct disk_record *ret_record);

#endif
