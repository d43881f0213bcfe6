/* proxy/block/disk/disk.h - virtual disks on the ring: what NBD and the volume service call.
 *
 * Every change is durable on three devices before the call returns; flush has nothing to do. One process at a time has a disk
 * open: opening takes the next epoch and fences whoever had it (-E_FENCED for him from then on, for good). Many connections of one
 * process may share a struct disk. Offsets and sizes are in bytes, multiples of DISK_SECTOR; whole aligned blocks of 4 KiB are cheapest.
 * A service is called by tasks of its loop, and a disk by those of any: the call goes on in the disk's own loop, and is cheapest there.
 * docs/decisions/0008-virtual-disks.md has the design. */
#ifndef PROXY_BLOCK_DISK_H
#define PROXY_BLOCK_DISK_H

#include "base/uuid.h"
#include "proxy/block/disk/cipher.h"
#include "storage/blob/blob.h"
#include "storage/disk_log/disk_log.h"

enum {
    DISK_BLOCK = 4096, DISK_SECTOR = 512,
    DISK_REQUEST_MAX = 32 * 1024 * 1024,      /* Bytes of one read or write. */
    DISK_INFLIGHT_MAX = 1024,                 /* Requests of a disk; more wait. */
};
#define DISK_SIZE_MAX (UINT64_C(64) << 40)

/* How far things of a disk grow before something is done about it. 0: as private.h says; simulations shrink them. The same for all
 * processes that may have a disk open. */
struct disk_limits {
    uint32_t batch_blocks;                    /* Of one append to the journals. */
    uint32_t draft_blocks;                    /* Of a segment that small writes fill; at least as many. */
    uint32_t direct_blocks;                   /* Writes of so many go straight into segments. */
    uint32_t map_blocks;                      /* Of a segment that has parts of the map. */
    uint32_t pending_bytes;                   /* In memory only; then writers wait. */
    uint32_t indexes, delta_bytes, fresh_blocks;   /* Since a checkpoint: indexes, memory of changes, blocks of segments; then the next one is due. */
    uint32_t dead_blocks;                     /* Garbage that is allowed however little is needed. */
    uint32_t scan_bytes;                      /* Memory of one scan for garbage. */
    uint32_t settle_ms;                       /* With few writes for so long, garbage is freed. */
    uint32_t table_page_bytes;                /* A segment table that fits one page is written whole. */
    uint64_t nodes_bytes;                     /* Of the cache of maps. */
    uint64_t buffers_bytes, changes_bytes;    /* Of all disks: data on its way into segments, and changes of maps. */
};

/* What a data loop has for its disks. */
struct disk_loop {
    struct env         *env;
    struct rpc         *rpc;
    struct row_client  *rows;
    struct blob_client *blobs;
};

struct disk_service;
struct kms;
struct disk_service_options {
    struct env         *env;
    struct rpc         *rpc;
    struct hlc         *hlc;
    struct row_client  *rows;
    struct blob_client *blobs;
    struct blob_directory directory;
    const struct ring *(*index_ring)(void *ctx, uint8_t replicas);    /* As the object service has it. */
    void               *index_ring_ctx;
    uint64_t            cache_bytes;          /* Read cache of the process; 0: its share of the budget. */
    struct disk_limits  limits;
    struct kms         *kms;                  /* NULL: encrypted disks cannot be created, read or written here. */
    uint32_t          (*node_of)(uint32_t rpc_id);   /* The node under whose id a process is called. NULL: its own. */
    const struct disk_loop *loops;            /* That get the open disks; copied. None: they stay on the loop of 'env'. */
    uint32_t            loop_count;
};
WAITS int disk_service_new(const struct disk_service_options *options, struct disk_service **ret_service, struct error *err);
WAITS struct disk_service *disk_service_free(struct disk_service *service);   /* Closes what is open. */

struct disk_id { uint8_t bytes[DISK_ID_BYTES]; };
/* The disk or snapshot of what has this UUID. */
static inline struct disk_id disk_id_of(const char *id)
{
    struct disk_id disk = { { 0 } };

    uuid_parse(slice_str(id), disk.bytes);
    return disk;
}

/* The service of the loop that has this disk whenever it is open in this process. It lives as long as 's'. Any loop. */
struct disk_service *disk_service_for(struct disk_service *s, const struct disk_id *id);
struct env          *disk_service_env(const struct disk_service *s);

/* --- Management. By any process; what needs the writer is asked of the process that has the disk open (RPC), or, when nobody has, done here. All are
 * idempotent: repeated after an unknown outcome they finish what was begun. --- */
struct disk_shape {
    uint64_t            size;       /* Bytes, a multiple of DISK_SECTOR. */
    uint16_t            policy;     /* Index of the storage policy of its segments. */
    bool                compress;
    bool                encrypt;    /* With a new key. A clone always has its parent's key; -EINVAL if this is set and there is none. */
    const struct disk_id *parent, *snapshot;   /* A clone of that snapshot; both NULL: empty. 'size' at least the snapshot's. */
};
WAITS int disk_create(struct disk_service *s, const struct disk_id *id, const struct disk_shape *shape, int64_t deadline, struct error *err);
WAITS int disk_delete(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err);       /* -EBUSY: open somewhere. -EAGAIN: partly done. */
WAITS int disk_resize(struct disk_service *s, const struct disk_id *id, uint64_t size, int64_t deadline, struct error *err);   /* Grows, online; -EINVAL: smaller. */
/* Snapshots of all of them at one moment. */
WAITS int disk_snapshot(struct disk_service *s, const struct disk_id *ids, const struct disk_id *snapshots, uint32_t count, int64_t deadline, struct error *err);
WAITS int disk_snapshot_delete(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline, struct error *err);
WAITS int disk_revert(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline, struct error *err);   /* -EBUSY: open. */
WAITS int disk_flatten(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err);
struct disk_migration {
    uint16_t policy;
    bool     compress;
    bool   (*wanted)(void *ctx);    /* Asked about once a second; may be NULL. */
    void    *ctx;
};
/* Rewrites the disk's data, but not its snapshots', while it is in use. -E_GONE: no longer wanted. -EAGAIN: its writer changed; call again. */
WAITS int disk_migrate(struct disk_service *s, const struct disk_id *id, const struct disk_migration *migration, struct error *err);
/* The caller wipes the key. -E_FORBIDDEN: this process has no key service, or the key is another cluster's. */
WAITS int disk_key_unwrap(struct disk_service *s, struct slice wrapped, struct disk_key *ret_key, struct error *err);
struct disk_info {
    uint64_t size, stored_bytes;    /* Stored: live bytes in its own segments, before copies or parity. */
    uint64_t epoch;
    uint32_t owner;                 /* Node that has it open; 0: nobody. */
    uint32_t snapshots;
    uint16_t policy;                /* Of new segments. */
    bool     cloned;                /* Still reads from a parent. */
    struct disk_wrapped_key key;
};
WAITS int disk_info(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct disk_info *ret_info, struct error *err);   /* -ENOENT. */

/* Is this the name of a row of some disk? */
bool disk_row(struct slice name);
/* Of one that names segments whether or not they exist? */
bool disk_group_row(struct slice name);
/* Of one that names segments or bundles, which the cleaner deletes? */
bool disk_cleaned_row(struct slice name);
/* The blob ID of the segment whose copy the row names, within 'name'; NULL: it is no forwarding row. */
const uint8_t *disk_forwarded_segment(struct slice name);
/* Data fragments of a segment that such a row names, which need not exist; 0: the extent is no segment of a group. */
uint8_t disk_extent_k(struct slice name, const Rs__RowValue *value, const Rs__Extent *extent);

/* Garbage collection found a row that has been the same for long (struct gc_options' 'stray'): erases it if it is one of a disk that is gone. */
WAITS int disk_stray(struct row_client *rows, const struct shard *shard, struct slice name, struct ballot ballot, int64_t deadline);

/* What the read cache and the segment tables leave of their share of the memory budget. On any loop. Accepts NULL. */
uint64_t disk_service_cache_spare(struct disk_service *s);

/* --- When rings change. --- */
WAITS void disk_service_stopping(struct disk_service *s);   /* From now on disks close without freeing garbage first. Accepts NULL. */
/* Its users are cut off at 'deadline'. Disks whose requests do not end soon after that fail, and the next writer recovers. Accepts NULL. */
WAITS void disk_service_cut_off(struct disk_service *s, int64_t deadline);
WAITS void disk_rings_changed(struct disk_service *s);   /* Journals of open disks leave the devices that are to be empty. Accepts NULL. */
/* May the journal of a disk on this device have something that is nowhere else? 'shard': the disk's id, and the widest index ring. */
WAITS int disk_needs_journal(struct row_client *rows, const struct shard *shard, uint16_t device, int64_t deadline, bool *ret_needed);
WAITS int disk_find_journals(struct row_client *rows, const struct shard *shard, int64_t deadline, struct disk_journal_set *ret_set);

/* --- Use. --- */
struct disk;
enum disk_open_flags { DISK_READ_ONLY = 1 };
/* For writing: takes it over from whoever has it. An open disk of this process is shared (counted). With 'snapshot' (read-only): as it was then. */
WAITS int disk_open(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int flags, int64_t deadline, struct disk **ret_disk, struct error *err);
WAITS struct disk *disk_close(struct disk *disk);   /* The last one packs and writes a checkpoint, so that the next open is quick. NULL. */
uint64_t disk_size(const struct disk *disk);
bool     disk_encrypted(const struct disk *disk);
/* Only on the disk's loop. Called there when the size changed (0), or the disk was taken away (-E_FENCED) or can't go on. One for each 'ctx';
 * 'changed' NULL: no more. Must be ended before the disk is closed. */
void disk_watch(struct disk *disk, void (*changed)(void *ctx, int rc), void *ctx);

/* Into 'parts' (referenced for the caller, to unref): as many as needed, zeros as parts of one shared buffer. */
WAITS int disk_read(struct disk *disk, uint64_t offset, uint32_t size, struct arena *arena, struct buf_part **ret_parts, uint32_t *ret_count, struct error *err);
/* The same without decryption. */
WAITS int disk_read_stored(struct disk *disk, uint64_t offset, uint32_t size, struct arena *arena, struct buf_part **ret_parts, uint32_t *ret_count, struct error *err);
/* Durable on return. -ENOSPC, within ten seconds: the drives are full. References the buffers; they must not change afterwards. */
WAITS int disk_write(struct disk *disk, uint64_t offset, const struct buf_part *parts, uint32_t count, struct error *err);
WAITS int disk_zero(struct disk *disk, uint64_t offset, uint64_t size, bool keep_allocated, struct error *err);   /* Trim and write-zeroes: reads as zeros. */
WAITS void disk_prefetch(struct disk *disk, uint64_t offset, uint32_t size);
/* Whoever reads the disk in order calls this before each read: scattered blocks from 'offset' on are then fetched in the order of their
 * segments. With 'since', only those that differ from that snapshot. '*io_gather' is NULL at first, and is ended before the disk is closed. */
struct disk_gather;
WAITS void disk_gather(struct disk *disk, const struct disk_id *since, uint64_t offset, struct disk_gather **io_gather);
WAITS void disk_gather_end(struct disk *disk, struct disk_gather **io_gather);
/* Runs of the same state from 'offset' on, at most 'max'; they may end before the range does. With 'since' (a snapshot of this disk): what may have changed since then is DISK_DIRTY, and the rest has no flags. */
enum disk_extent_flags { DISK_HOLE = 1, DISK_ZERO = 2, DISK_DIRTY = 4 };
struct disk_extent { uint64_t size; uint32_t flags; };
WAITS int disk_extents(struct disk *disk, const struct disk_id *since, uint64_t offset, uint64_t size, struct disk_extent *ret_extents, uint32_t max, uint32_t *ret_count, struct error *err);
enum { DISK_SAME_SUM = 128 }; /* Beside DISK_DIRTY: the checksum is as it was, as after a defragmentation. */
/* As disk_extents(), with that flag. */
WAITS int disk_changes_since(struct disk *disk, const struct disk_id *since, uint64_t offset, uint64_t size,
                             struct disk_extent *ret_extents, uint32_t max, uint32_t *ret_count,
                             struct error *err);

#endif
