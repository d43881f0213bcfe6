/* storage/blob/blob_store.h - the chunks of blobs on one device.
 *
 * A chunk is written to a volume file, made durable by a sync, and then named in
 * the index, in this order:
 *
 *   (none) -- write --> OPEN -- sync --> durable -- index --> STORED -- delete --> (dead space)
 *
 * The index (device->kv) is not journaled: what it may lack after a crash is
 * found again by scanning the volumes from a checkpoint that is in every batch of
 * the index. OPEN chunks live in memory only; when their writer does not come
 * back they become dead space. Dead space is won back by punching holes
 * (storage/blob/blob_reclaim.c) and by compaction (storage/blob/blob_compact.c).
 *
 * Every call answers -E_DEVICE when the device is out of service, and takes it
 * out of service on failed I/O. A chunk that can't be read, or whose checksum does
 * not match, is quarantined instead: it is missing here from then on, and what is
 * missing is written again (storage/repair/mend.h). Many of them condemn the device. */
#ifndef STORAGE_BLOB_STORE_H
#define STORAGE_BLOB_STORE_H

#include "storage/device/device.h"
#include "storage/blob/volume.h"

enum {
    BLOB_OPEN_MAX = 4096,              /* Fragments being written to one device. */
    BLOB_CHUNKS_MAX = 1024,            /* Of one fragment: 64 MiB in segments of one or more units of 64 KiB. */
    BLOB_IDLE_MS = 15 * 60 * 1000,     /* A writer that is silent for so long is gone. */
    BLOB_FLUSH_BYTES = 128 * 1024 * 1024,   /* The index is flushed after so much: what a start may have to scan. */
    BLOB_TICK_MS = 5000,               /* How often compaction and idle writers are looked at. */
    COMPACT_BATCH_BYTES = 8 * 1024 * 1024,
    QUARANTINE_MAX = 1024,             /* So many rotten chunks in one life of the process take the drive out of service. */
    LOST_MAX = 256                     /* Remembered for blob_store_lost(). */
};

struct blob_store;

/* What a blob is stored as; kept beside the place of each chunk. 'k' 0: an early version wrote it, look at a chunk's header. */
struct blob_kind {
    uint8_t policy;   /* Index of its storage policy, and 1; 0: not known. */
    uint8_t k, m;
    bool    erasure;
};

/* Opens the volumes, scans what the index may lack, makes it durable. -E_CORRUPT. */
WAITS int blob_store_open(struct device *device, uint64_t volume_bytes, struct blob_store **ret_store,
                          struct error *err);
WAITS struct blob_store *blob_store_close(struct blob_store *store);   /* No call may be in progress. NULL. */

/* The record's name is borrowed for the call. Idempotent. With 'sync' as blob_store_sync() afterwards,
 * for all chunks up to this one. -E_LIMIT, -EINVAL (payload and record differ), -ENOSPC, -E_OVERLOAD. */
WAITS int blob_store_write(struct blob_store *store, const struct volume_record *record,
                           const struct buf_part *parts, uint32_t count, bool sync);
/* Deletions may make room within that time. Meanwhile a rebuild that is not urgent leaves the last room to clients.
 * Repeated calls prolong the wait to 'longest' at most. The rebuild then goes on for as long, whatever is expected. */
void blob_store_expect_garbage(struct blob_store *store, int64_t within, int64_t longest);
/* -ENOENT: not all chunks [0, chunks) were written to this device since it started. */
WAITS int blob_store_sync(struct blob_store *store, const uint8_t blob[16], uint8_t fragment, uint32_t chunks);
/* -ENOENT, -E_CORRUPT, -EINVAL (range). The part's reference is the caller's. */
WAITS int blob_store_read(struct blob_store *store, const struct chunk_id *id, uint32_t offset, uint32_t size,
                          struct buf_part *ret_part, struct volume_record *ret_record);
/* Without 'verify_blocks' the caller must verify the segment, and read again with it if that fails: only then is the damage repaired. */
WAITS int blob_store_read_as(struct blob_store *store, const struct chunk_id *id, uint32_t offset, uint32_t size,
                             bool verify_blocks, struct buf_part *ret_part, struct volume_record *ret_record);
/* The same of a whole chunk, for a caller that will soon want the next 'ahead' chunks too. '*ret_was_ahead': it was in memory. */
WAITS int blob_store_read_on(struct blob_store *store, const struct chunk_id *id, uint32_t ahead, bool verify_blocks,
                             struct buf_part *ret_part, struct volume_record *ret_record, bool *ret_was_ahead);
/* The same bytes without verifying them, or whose they are: for callers who know what they must be. */
WAITS int blob_store_peek(struct blob_store *store, const struct chunk_id *id, uint32_t offset, uint32_t size,
                          struct buf_part *ret_part);
WAITS int blob_store_delete(struct blob_store *store, const uint8_t blob[16], uint32_t *ret_chunks);
/* Ids of 16 bytes each. 'ret_pinned' gets a byte for each: 1 if it stays. '*ret_found' (may be NULL): how many of the others were here. */
enum { BLOB_DELETE_MAX = 256 };
WAITS int blob_store_delete_many(struct blob_store *store, const uint8_t *blobs, uint32_t count, uint8_t *ret_pinned, uint32_t *ret_found);

/* What is stored of a blob, by fragment. */
struct blob_stat {
    uint32_t chunks[POLICY_FRAGMENTS_MAX];
    uint64_t bytes[POLICY_FRAGMENTS_MAX];
};
WAITS int blob_store_stat(struct blob_store *store, const uint8_t blob[16], struct blob_stat *ret_stat);

/* Ids of blobs of which something is stored here, from 'from' on, in their order; fewer than 'limit': the last. */
WAITS int blob_store_walk(struct blob_store *store, const uint8_t from[16], uint32_t limit, uint8_t (*ret_blobs)[16],
                          uint32_t *ret_count);

/* What is stored of each fragment of the blobs from 'from' on, in the order of their ids; '*ret_more': there are others behind.
 * 'limit' is more than POLICY_FRAGMENTS_MAX. */
struct blob_held {
    uint8_t          blob[16];
    uint8_t          fragment;
    struct blob_kind kind;
    uint32_t         chunks, end;   /* How many, and behind the last one: when they differ, some are missing between. */
    uint64_t         bytes;         /* On disk. */
};
WAITS int blob_store_survey(struct blob_store *store, const uint8_t from[16], uint32_t limit, struct blob_held *ret_held,
                            uint32_t *ret_count, bool *ret_more);
/* Of each blob a bit for every fragment of which all chunks [0, end) are stored here, and none is missing behind. The blobs are
 * different ones. */
WAITS int blob_store_holds(struct blob_store *store, const uint8_t (*blob)[16], const uint32_t *end, uint32_t count,
                           uint32_t *ret_mask);
/* Forgets one fragment; the others of the blob stay. */
WAITS int blob_store_drop(struct blob_store *store, const uint8_t blob[16], uint8_t fragment);

/* Chunks in the order of the index, from behind 'after' on; fewer than 'limit': those were the last. */
WAITS int blob_store_list(struct blob_store *store, const struct chunk_id *after, uint32_t limit, struct chunk_id *ret_ids,
                          uint32_t *ret_count);
/* Takes one blob of which a chunk was quarantined since; false: there is none. */
struct blob_lost {
    uint8_t          blob[16];
    struct blob_kind kind;
};
bool blob_store_lost(struct blob_store *store, struct blob_lost *ret_lost);

/* For a while, blob_store_delete() answers -E_CONFLICT (blob_pin.h). -E_LIMIT. */
int blob_store_pin(struct blob_store *store, const uint8_t blob[16]);

/* The row that was to name the blob, and its shape, as its chunks say. The name is in the arena, empty when
 * the chunk at hand does not tell (written by an early version). -ENOENT: nothing of it is stored here. */
struct blob_owner {
    uint8_t          shard[SHARD_ID_BYTES];
    struct slice     name;
    struct blob_kind kind;
    uint32_t         segment, segment_bytes;   /* Of the chunk that told. That is usually the last, which also gives the blob's size. */
};
WAITS int blob_store_owner(struct blob_store *store, const uint8_t blob[16], struct arena *arena,
                           struct blob_owner *ret_owner);

struct blob_usage {
    uint64_t live_bytes, dead_bytes;
    uint32_t volumes, open;
    uint32_t quarantined;          /* Chunks since the process started. */
};
void blob_store_usage(const struct blob_store *store, struct blob_usage *ret_usage);

/* Compacts one volume now, if one deserves it; '*ret_done' tells. For the store's own task, and tests. */
WAITS int blob_store_compact(struct blob_store *store, bool *ret_done);
/* Punches holes where chunks were deleted. For the same callers. */
WAITS int blob_store_reclaim(struct blob_store *store);
/* Before the store is opened, with the index open read-only: frees what it can without writing anything. */
WAITS void blob_store_make_room(struct device *device);

bool blob_store_seeks(const struct blob_store *store); /* As a hard disk does. */

#endif
