/* storage/device/journal.h - a write-ahead log in preallocated, recycled segments.
 *
 * Records get consecutive sequence numbers (lsn, from 1). One append of several
 * records is written and synced at once (O_DIRECT, data-synchronous, into space
 * that was zeroed before, so that no file-system metadata is touched: measured
 * three times cheaper than growing a file). Every record carries its lsn, the
 * journal's id and an XXH3-64, so that a torn or recycled tail is recognised.
 * Each append starts at a 4 KiB boundary: no synced sector is written again.
 *
 * One task appends at a time (the committer of its owner). Storage is a
 * directory of files "journal-<n>" (docs/formats/journal.md).
 *
 * Two kinds of owner: one has an index beside it, which says up to which lsn it
 * holds everything (rows). The other reads its records back from the journal,
 * and they say themselves from where on they are needed (logs of disks). */
#ifndef STORAGE_JOURNAL_H
#define STORAGE_JOURNAL_H

#include "base/buf.h"
#include "base/env.h"

enum {
    JOURNAL_RECORD_MAX = 1024 * 1024 + 4096, /* Bytes of one record. */
    JOURNAL_APPEND_MAX = 4 * 1024 * 1024,    /* Bytes of one append. */
    JOURNAL_HEAD_BYTES = 64,                 /* See 'heads_only'. */
    JOURNAL_SEGMENTS_MAX = 64,               /* Unless the options say more, ... */
    JOURNAL_SEGMENTS_TOP = 256               /* ...up to this. */
};

struct journal;

/* Where a record lies. */
struct journal_place {
    uint32_t life;      /* Of its segment: each one that is begun gets the next number. */
    uint32_t offset;    /* In it, in units of 8 bytes. */
    uint32_t bytes;     /* Of the record. */
};

struct journal_options {
    const char *path;            /* Directory; created when missing. */
    uint64_t    segment_bytes;   /* 0: 8 MiB. */
    uint32_t    segments;        /* 0: 4. More are added when nothing can be recycled, ... */
    uint32_t    segments_max;    /* ...up to so many; 0: JOURNAL_SEGMENTS_MAX. */
    uint64_t    applied_lsn;     /* Replay begins after it. */
    /* For an owner without an index: the lsn that 'record' says is applied. The highest counts. An owner of this kind
     * gives journal_trim() only what a durable record has said. */
    uint64_t  (*applied_by)(struct slice record);
    bool        heads_only;      /* Replay gets JOURNAL_HEAD_BYTES of each record, at most: then the files are read once, not twice. */
    bool        read_only;       /* For inspection: replays and writes nothing, not even what a start completes. -ENOENT. */
};

/* Called for each record in order during journal_open(). */
typedef WAITS int (*journal_replay)(void *ctx, uint64_t lsn, const struct journal_place *place, struct slice record);

/* Opens or creates, and replays. A gap, or a damaged record that is followed by
 * a valid later one, is -E_CORRUPT (something synced was lost): the device must
 * leave service. The clean end is where the next record is missing. */
WAITS int journal_open(struct env *env, const struct journal_options *options, journal_replay replay, void *ctx,
                       struct journal **ret_journal, struct error *err);
WAITS void journal_close(struct journal *journal);

/* Appends 'count' records; returns when they are durable. '*ret_lsn': of the
 * last. Any failure is final: the journal refuses everything afterwards
 * (-E_DEVICE), since the state of unsynced bytes is unknown. -ENOSPC is found
 * before anything is written and is not final. */
WAITS int journal_append(struct journal *journal, const struct slice *records, uint32_t count, uint64_t *ret_lsn);

/* The same for records in pieces, whose places are told. */
struct journal_entry {
    struct slice           head;         /* The record is this, ... */
    const struct buf_part *parts;        /* ... then these. */
    uint32_t               part_count;
    uint32_t               bytes;        /* Of all of them. */
    struct journal_place   place;        /* Result. */
};
WAITS int journal_append_entries(struct journal *journal, struct journal_entry *entries, uint32_t count,
                                 uint64_t *ret_lsn);

/* Bytes that one append takes, each record with JOURNAL_RECORD_HEADER_BYTES more and a multiple of 8. */
size_t journal_append_max(const struct journal *journal);

/* Reads records back, verified: the first, and those after it that lie close behind, in the order of their places. They
 * share a buffer that nobody else has; each part holds a reference. -E_STALE: trimmed, and its segment has another life;
 * -E_CORRUPT. */
WAITS int journal_read(struct journal *journal, const struct journal_place *places, uint32_t count,
                       struct buf_part *ret_parts, uint32_t *ret_count);

/* Records up to 'lsn' are durable elsewhere; their segments may be recycled. */
void     journal_trim(struct journal *journal, uint64_t lsn);

/* Zeroing a segment takes time, and many free ones are a waste. An owner that calls journal_resize() in a task of its own,
 * beside the appends, whenever journal_wants_resize() says so, spares them the wait: it adds one segment, or gives one back
 * to the file system. Without 'grow' none is added. -ENOSPC. */
bool      journal_wants_resize(const struct journal *journal, bool grow);
WAITS int journal_resize(struct journal *journal);
uint32_t journal_segments(const struct journal *journal);   /* Its files. */
/* How many may still be begun: free ones, and with 'grow' those that can be added. */
uint32_t journal_segments_left(const struct journal *journal, bool grow);

uint64_t journal_last(const struct journal *journal);
uint64_t journal_bytes_untrimmed(const struct journal *journal);   /* When to flush and trim. */
uint64_t journal_bytes_total(const struct journal *journal);
uint64_t journal_segment_bytes(const struct journal *journal);

/* What a journal takes on a drive that has no space for another segment. */
uint64_t journal_bytes_left(const struct journal *journal);

#endif
