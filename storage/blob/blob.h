/* storage/blob/blob.h - immutable runs of bytes on the devices: the client's side.
 *
 * A blob is written once by a blob_writer, as R copies or k+m fragments on
 * distinct devices that the policy's ring names (handoff devices where one is
 * out of service). It is acknowledged when a majority of the copies, or k
 * fragments, are durable in a layout that survives the losses which the ring
 * tolerates (blob_promise.h); otherwise -E_UNAVAILABLE, and what was written is
 * garbage. While devices are out, that may take fragments that share a device and
 * second copies (blob_degraded.c); repair restores the normal layout.
 * An object longer than BLOB_SIZE_MAX is a list of blobs.
 *
 * Layout. The bytes are cut into segments of k * unit. In each segment data
 * fragment i holds bytes [i * u, (i + 1) * u), u = ceil(length / k) rounded up
 * to BLOB_ROUND_BYTES (u = unit except in the last segment). Parity by ISA-L, Cauchy.
 * Every chunk (one fragment of one segment) has a header with checksums of its
 * 64 KiB blocks and of the whole segment; one of them covers every byte on the way out.
 *
 * Where to look for fragment i: extent.devices[i], else ring primary i, else
 * the first handoffs, the ring's and the extent's other devices, and the other handoffs.
 * Of an asynchronous policy the primary first. */
#ifndef STORAGE_BLOB_H
#define STORAGE_BLOB_H

#include "base/bytes.h"
#include "ring/rooms.h"
#include "storage/device/policy.h"
#include "storage/row/row.h"

enum {
    BLOB_ID_BYTES = 16,
    BLOB_SIZE_MAX = 64 * 1024 * 1024,
    BLOB_ROUND_BYTES = 64,
    BLOB_WINDOW_BYTES = 8 * 1024 * 1024,   /* In flight per writer or reader, fragments included. */
    BLOB_EXTENTS_MAX = 1024                /* Per object row here; longer objects need a manifest. */
};

struct blob_client;
struct paces;

/* What the blob client needs to know of the cluster; asked at each blob, so it may change. */
struct blob_directory {
    void *ctx;
    const struct policy *(*policy)(void *ctx, uint16_t index);
    const struct ring *(*ring)(void *ctx, uint16_t policy_index);   /* Borrowed until the next wait; ref to keep. */
    bool (*device_up)(void *ctx, uint16_t device);                  /* In service as far as known here. */
    bool (*device_full)(void *ctx, uint16_t device);   /* May be NULL: then only refusals tell. */
    bool (*hard_disk)(void *ctx, uint16_t device);     /* May be NULL: then none is. */
    void (*device_late)(void *ctx, uint16_t device);   /* A writer waits for it. May be NULL. */
    /* Bytes that the device takes before it is full, and its size. False: not known. May be NULL. */
    bool (*device_room)(void *ctx, uint16_t device, uint64_t *ret_room, uint64_t *ret_total);
    /* News for device_room() from the answer to a write: at full speed, a nearly full drive changes between two polls. May be NULL. */
    void (*device_told_space)(void *ctx, uint16_t device, uint64_t free_bytes);
    const struct rooms *rooms;   /* May be NULL. */
};
enum { BLOB_LATE_MS = 100 };
/* For a writer that has had no answer for BLOB_LATE_MS. False: the device is out of service. */
static inline bool blob_keep_waiting(const struct blob_directory *directory, uint16_t device)
{
    if (directory->device_late)
        directory->device_late(directory->ctx, device);
    return directory->device_up(directory->ctx, device);
}
struct blob_client *blob_client_new(struct rpc *rpc, struct hlc *hlc, const struct blob_directory *directory);
struct blob_client *blob_client_free(struct blob_client *client);
/* For the client of another loop: the node's floor (blob_floor()) covers its writers too, and it follows the write rule of 'first'. */
void blob_client_join(struct blob_client *client, struct blob_client *first);
/* What rows' reads find out about devices serves blobs, too, and the other way round (storage/device/pace.h). Before the first call. */
void blob_client_follow(struct blob_client *client, struct paces *paces);
/* Where this process is: devices of the same region are read first, and take the writes of asynchronous policies. 0: all are equally near. */
void blob_client_region(struct blob_client *client, uint32_t region);
/* Strict: an erasure-coded blob of an object needs a device of its own for every fragment. Not the default. */
void blob_client_strict(struct blob_client *client, bool strict);

/* --- Writing. 'owner': the row that will name it; recorded with each chunk, so that
 * garbage collection can ask that row. The writer is kept until the row's outcome is settled or given up: what no
 * living writer holds and no row names is collected (storage/gc/gc_orphan.c). --- */
struct blob_writer;
WAITS int blob_writer_new(struct blob_client *client, const struct policy *policy, const struct shard *owner_shard,
                          struct slice owner_name, int64_t deadline, struct blob_writer **ret_writer,
                          struct error *err);
/* It is the cluster's own probe, not a client's data: blob_writes_degraded leaves it out. */
void blob_writer_probe(struct blob_writer *writer);
/* A guest waits for it: it is stored degraded where an object would be refused. */
void blob_writer_urgent(struct blob_writer *writer);
/* Space is freed once it is stored, so it prefers devices with room, and may use the reserve of full ones. Before anything is written. */
void blob_writer_use_reserve(struct blob_writer *writer);
/* The first blob gets this id instead of a new one: its row names it already. Implies urgent. Before anything is written. */
void blob_writer_id(struct blob_writer *writer, const uint8_t id[BLOB_ID_BYTES]);
/* Nobody will write that id again, so a failure may delete what was stored. */
void blob_writer_once(struct blob_writer *writer);
/* The writer gives fragments that are missing to the devices where they belong, and no others: 'want' has a bit for each, 'device' their
 * places. It ends well when one of them is durable (the extent's devices tell which), and asks nobody to forget anything. */
void blob_writer_mend(struct blob_writer *writer, const uint8_t id[BLOB_ID_BYTES], uint32_t want, const uint16_t *device);
/* Appends bytes; takes a reference to 'buf' and waits while the window is full.
 * Zero-copy when parts come as whole aligned units (REPLICA_CHUNK_BYTES or k * EC_UNIT_BYTES). */
WAITS int blob_write(struct blob_writer *writer, struct buf *buf, uint32_t offset, uint32_t size, struct error *err);
/* Waits until all is durable. The extents are in the arena. */
WAITS int blob_writer_finish(struct blob_writer *writer, struct arena *arena, Rs__Extent ***ret_extents,
                             size_t *ret_count, struct error *err);
/* Frees; without a finish before, asks the devices to forget what they got, unless the id may be written again. After one, they send on what belongs in other regions. */
WAITS struct blob_writer *blob_writer_free(struct blob_writer *writer);

/* --- Reading [offset, offset + size) of the concatenation of the extents. --- */
struct blob_reader;
WAITS int blob_reader_new(struct blob_client *client, Rs__Extent *const *extents, size_t count, uint64_t offset,
                          uint64_t size, int64_t deadline, struct blob_reader **ret_reader, struct error *err);
/* The next bytes, in order, verified; the caller unrefs the part's buffer. size 0: the end.
 * Reads ahead within the window. -E_UNAVAILABLE: too few fragments. */
WAITS int blob_read(struct blob_reader *reader, struct buf_part *ret_part, struct error *err);
/* As blob_read(), for the rest of the segment that blob_read() has begun to give. False: no rest is left. */
bool blob_read_ready(struct blob_reader *reader, struct buf_part *ret_part);
WAITS struct blob_reader *blob_reader_free(struct blob_reader *reader);

/* --- Fetching: bytes as one device has them, by one call, for a caller who knows what they must be. NOTHING OF IT IS VERIFIED: he
 * does that, and takes a blob_reader when they are not right. --- */
struct blob_ref {
    uint8_t  id[BLOB_ID_BYTES];
    uint32_t size;                         /* Bytes; for erasure codes a multiple of k * BLOB_ROUND_BYTES. */
    uint16_t policy;
    uint8_t  k, m;
    bool     erasure;
    uint64_t segment;                      /* The caller's own number for it. */
};
struct blob_fetch {
    struct blob_ref blob;
    uint32_t        offset, size;          /* Within what blob_fetch_room() allows. */
    struct buf_part part;                  /* The answer: the caller's reference, ... */
    int             code;                  /* ... or why there is none. A device that is late counts as -ETIMEDOUT soon. */
};
/* So many bytes from 'offset' on lie together on one device. */
uint32_t blob_fetch_room(const struct blob_ref *blob, uint32_t offset);
/* All at once, BLOB_FETCH_MAX at the most. */
enum { BLOB_FETCH_MAX = 256 };
WAITS void blob_fetch(struct blob_client *client, struct blob_fetch *fetch, uint32_t count, int64_t deadline);
/* The same blob for a blob_reader, or for a row. Borrows the id; where its fragments are is not told. */
void blob_ref_extent(const struct blob_ref *blob, Rs__Extent *ret_extent);

/* --- Which blobs have no writer any more (blob_alive.c). A blob's id tells its node and a time of that node's
 * clock, which grows from blob to blob in one life of the node. --- */
static inline uint64_t blob_id_time(const uint8_t id[BLOB_ID_BYTES]) { return get_u64be(id); }
static inline uint32_t blob_id_node(const uint8_t id[BLOB_ID_BYTES]) { return get_u32be(id + 8); }
/* A writer's entry in its client's list. */
struct blob_alive {
    struct blob_alive *next, *prev;
    uint64_t           first;   /* Time in the id of its first blob; UINT64_MAX: it has none yet. */
    uint64_t           policies;   /* A bit for the one that it writes to, if any. */
};
/* Has any loop of this process a writer of that policy? */
bool blob_policy_written(struct blob_client *client, uint16_t policy);
struct blob_floor {
    uint64_t life;      /* Of the node; another one after each start. */
    uint64_t before;    /* A blob that it, or a life before it, had made by now, and with a time below, has no writer. */
};
/* This process answers; on a second 'rpc' for a node id whose process has ended. */
void blob_floor_serve(struct blob_client *client, struct rpc *rpc);
/* Asks a node. */
WAITS int blob_floor(struct blob_client *client, uint32_t node, int64_t deadline, struct blob_floor *ret_floor,
                     struct error *err);

/* Forgets a blob everywhere. 0 only when every device that may hold a fragment said so. -E_CONFLICT: it is pinned (blob_pin.h). */
WAITS int blob_delete(struct blob_client *client, const Rs__Extent *extent, int64_t deadline, struct error *err);

#endif
