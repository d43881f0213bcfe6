/* The accepts of a replica that are not known to have reached the shard's other replicas.
 *
 * The log has the ballot and name of each accept, and is written in the same batch as the rows. It is ordered by
 * slots of the ballots' time, so replicas that got the same writes have the same slots, whenever they got them.
 * Repair compares the logs instead of the rows, and trims what it has dealt with (row_sync.h).
 *
 * The invariant: a replica's value of a row is in its log, or every replica had it or a newer one, or the log is
 * marked as having a gap. Only repair reads the log. docs/formats/rows.md has the bytes. */
#ifndef STORAGE_ROW_ACCEPT_LOG_H
#define STORAGE_ROW_ACCEPT_LOG_H

#include "base/bytes.h"
#include "base/text.h"
#include "storage/row/row_record.h"

enum { METHOD_SHARD_HASHES = 27, METHOD_ACCEPT_LOG = 28 };
enum {
    ROW_KEY_ACCEPT_LOG = 'm',
    SHARD_HASHES_MAX = 8192, /* Of one call. */
    ACCEPT_LOG_SLOT_MS = 32,
    ACCEPT_LOG_PAGE_BYTES = 128 * 1024,     /* A page ends with the slot that reaches this size, ... */
    ACCEPT_LOG_PAGE_BYTES_MAX = 1024 * 1024 /* ... and is lossy if that slot does not fit. */
};
#define ACCEPT_LOG_END UINT64_MAX
#define ROW_JOURNAL_TRIM_LOG ((enum row_journal_kind)(ROW_JOURNAL_EPOCH + 1))

struct row_batch;
struct row_store;

struct accept_log_entry {
    struct ballot ballot;
    struct slice name;
};
/* The next entry of a page. False: there is none, or it is malformed. */
bool accept_log_take_entry(struct bytes_reader *reader, struct accept_log_entry *ret_entry);

/* --- For the store. --- */

/* Before the journal is replayed. If an earlier release wrote the index last, every shard gets a gap. */
WAITS int accept_log_open(struct row_store *store);
/* Adds the batch's accepts to the store's index batch. Deletes the logs of shards that are forgotten. */
WAITS int accept_log_write(struct row_batch *batch, uint64_t lsn);
WAITS int accept_log_replay_trim(struct row_store *store, struct slice journal_record);

/* --- For repair. --- */

struct accept_log_page {
    uint64_t position; /* The page has no accept after this LSN. */
    uint64_t upto;     /* It has the slots before this one. */
    uint64_t digest;
    uint32_t count;
    bool lossy, gap;
    struct text entries; /* The caller's to text_done(), also after a failure. */
};
/* Whole slots from 'from' on and before 'to', until they have 'bytes'. */
WAITS int accept_log_read(struct row_store *store, const uint8_t *shard, uint64_t from, uint64_t to,
                          size_t bytes, struct accept_log_page *ret_page);

enum accept_log_gap { ACCEPT_LOG_GAP_STAYS, ACCEPT_LOG_GAP_OPENS, ACCEPT_LOG_GAP_CLOSES };
struct accept_log_trim {
    uint64_t from, to; /* Slots. */
    uint64_t position;
    enum accept_log_gap gap;
};
/* The journal notes it, or a replay would bring back entries that the other replicas no longer have. */
WAITS int accept_log_trim(struct row_store *store, const uint8_t *shard, const struct accept_log_trim *trim);
/* Replaces the whole log by a gap, and writes nothing that release 0.5 could not replay. */
WAITS int accept_log_abandon(struct row_store *store, const uint8_t *shard);

#endif
