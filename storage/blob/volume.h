/* storage/blob/volume.h - one append-only file of chunks.
 *
 * Positions are handed out in order; the records themselves are written in
 * parallel, so a crash may leave holes. Space is reserved in steps ahead of the
 * writers. One sync at a time serves everybody whose writes ended before it began.
 *
 * A volume is reference-counted: compaction unlinks its file while readers
 * still hold it. Failed writes and syncs are final for the volume and for the
 * caller to report; nothing is retried. */
#ifndef STORAGE_VOLUME_H
#define STORAGE_VOLUME_H

#include "base/buf.h"
#include "base/env.h"
#include "storage/blob/volume_format.h"

enum {
    VOLUME_STEP_BYTES = 64 * 1024 * 1024,   /* Reserved ahead, at most. */
    VOLUME_UNREADABLE_MAX = 256,            /* Blocks of one volume that a walk passes over: 1 MiB. */
    VOLUME_RUN_CHUNKS = 16,                 /* Records that one read or write takes, ... */
    VOLUME_RUN_GAP_BYTES = 128 * 1024,      /* ... and what a read passes over between two of them. */
    VOLUME_PARTS_MAX = 32                   /* Of one payload. */
};

struct volume {
    struct env          *env;
    struct volume       *next;              /* The store's list, by number. */
    struct volume_header header;            /* Only the number, until the file was first opened. */
    struct file         *file;              /* NULL: closed. See volume_files.h, also for the next two. */
    struct volume_files *files;
    struct volume       *older, *newer;
    uint32_t             refs;
    uint32_t             pins;              /* Chunks in it that the index does not name yet. */
    uint64_t             position;          /* Where the next record goes. */
    uint64_t             allocated;         /* Bytes of the file. */
    uint64_t             written, synced;   /* Writes that ended; of these, durable. */
    uint64_t             live;              /* Bytes of records that the index names. */
    uint64_t             punched;           /* Bytes of holes before 'position'. */
    bool                 syncing, failed;
    bool                 damaged;           /* Live chunks in it can't be read: it is never compacted. */
    struct waitq         sync_q;
    struct volume_commit *commit_first, *commit_last;   /* Durable writes that wait, by position: volume_commit.c. */
    char                 path[ENV_PATH_MAX];
};

/* Files are "DIR/<number>.vol". A new one is durable, with its name, on return. */
WAITS int volume_create(struct env *env, const char *dir, const struct volume_header *header,
                        struct volume **ret_volume);
/* For a file of that size, which is not opened yet. */
int volume_new(struct env *env, const char *dir, uint32_t number, uint64_t size, struct volume **ret_volume);
/* -E_CORRUPT, -E_TOO_NEW: the header. */
WAITS int volume_open(struct env *env, const char *dir, uint32_t number, struct volume **ret_volume);
struct volume *volume_ref(struct volume *volume);
struct volume *volume_unref(struct volume *volume);
WAITS int volume_unlink(struct volume *volume, const char *dir);

/* The place of a record. -E_LIMIT: the volume is full; -EAGAIN: it must be extended first. */
int volume_reserve(struct volume *volume, uint32_t bytes, uint64_t *ret_position);
/* Preallocates so many bytes behind the last record (-ENOSPC), or gives them back. One caller at a time for both. */
WAITS int volume_extend(struct volume *volume, uint64_t bytes);
WAITS int volume_trim(struct volume *volume);
/* Writes the record at a reserved place; not durable yet. The payload's parts are borrowed. */
WAITS int volume_write(struct volume *volume, uint64_t position, const struct volume_record *record,
                       const struct buf_part *parts, uint32_t count);
/* The same, and makes the record durable. Records that wait meanwhile go out in one write. */
WAITS int volume_write_durable(struct volume *volume, uint64_t position, const struct volume_record *record,
                               const struct buf_part *parts, uint32_t count);
WAITS int volume_commit(struct volume *volume, uint64_t position, const struct iovec *iov, int count);   /* For that. */
/* Everything written before the call is durable on return. */
WAITS int volume_sync(struct volume *volume);

/* Reads bytes [offset, offset + size) of the payload (size 0: to its end) of the record
 * at 'position', verified. '*ret_part' gets a reference; '*ret_record' loses its name.
 * -E_CORRUPT: a checksum, or it is another chunk than 'blob', 'fragment', 'segment' say. */
struct chunk_id {
    uint8_t  blob[16];
    uint8_t  fragment;
    uint32_t segment;
};
WAITS int volume_read(struct volume *volume, uint64_t position, uint32_t bytes, const struct chunk_id *id,
                      uint32_t offset, uint32_t size, struct buf_part *ret_part, struct volume_record *ret_record);
/* As volume_read(). Without 'verify_blocks', only the header of a large record is verified. */
WAITS int volume_read_as(struct volume *volume, uint64_t position, uint32_t bytes, const struct chunk_id *id, uint32_t offset,
                         uint32_t size, bool verify_blocks, struct buf_part *ret_part, struct volume_record *ret_record);

/* One record of a run, which is ordered by position. */
struct volume_chunk {
    uint64_t             position;
    uint32_t             bytes;
    struct chunk_id      id;       /* For a read. */
    struct volume_record record;
    struct buf_part      part;     /* The payload. */
};
/* As volume_write(), for records without gaps between them. */
WAITS int volume_write_run(struct volume *volume, struct volume_chunk *const *chunks, uint32_t count);
/* Reads large records, and verifies only their headers. Each that is intact so far gets 'record' and a reference in 'part'. */
WAITS void volume_read_run(struct volume *volume, struct volume_chunk *chunks, uint32_t count);
/* As volume_read_run(), but the records keep their owners' names. Returns the buffer of those names, or NULL. */
WAITS struct buf *volume_read_run_with_headers(struct volume *volume, struct volume_chunk *chunks,
                                               uint32_t count);

/* Reads those bytes of the payload (size not 0) of the record that is expected at 'position', and looks neither at its header nor at
 * a checksum. The least that can be read: blocks of VOLUME_ALIGN around the range. -EINVAL: it reaches out of the record. */
WAITS int volume_peek(struct volume *volume, uint64_t position, uint32_t bytes, uint32_t offset, uint32_t size,
                      struct buf_part *ret_part);

/* Walks the intact records at or after 'from', resynchronising behind damage. 'part' is the payload, verified,
 * borrowed for the call; NULL for a record whose header is intact and whose payload is not. A visit's non-zero
 * return ends the walk. Blocks that can't be read (-EIO) are passed over, up to VOLUME_UNREADABLE_MAX of them:
 * more, and the drive is not to be trusted. */
typedef WAITS int (*volume_visit)(void *ctx, struct volume *volume, uint64_t position,
                                  const struct volume_record *record, const struct buf_part *part);
struct volume_walk {
    uint64_t end;          /* Behind the last intact record or unreadable block. */
    uint64_t damaged;      /* Records with a good header and a bad payload. */
    uint64_t unreadable;   /* Blocks of VOLUME_ALIGN. */
};
WAITS int volume_scan(struct volume *volume, uint64_t from, volume_visit visit, void *ctx,
                      struct volume_walk *ret_walk /* May be NULL. */);

#endif
