/* storage/blob/blob_private.h - what the files of the blob client share. */
#ifndef STORAGE_BLOB_PRIVATE_H
#define STORAGE_BLOB_PRIVATE_H

#include <pthread.h>

#include "base/bytes.h"
#include "proto/blob.pb-c.h"
#include "storage/blob/blob.h"
#include "storage/blob/ec.h"
#include "storage/device/pace.h"
#include "storage/blob/volume_format.h"

enum {
    BLOB_TELL_MS = 30000,       /* Deadline of calls whose answer nobody waits for. */
    BLOB_FULL_SLOTS = 64,       /* Devices remembered as full... */
    BLOB_FULL_MS = 5000         /* ...for so long: no new blob is begun there. */
};

struct blob_client {
    struct rpc            *rpc;
    struct env            *env;
    struct hlc            *hlc;
    struct blob_directory  directory;
    uint32_t               region;
    struct blob_client    *first;        /* Of the process; may be itself. The next four are used of that one only. */
    _Atomic bool           strict;       /* No degraded writes. */
    pthread_mutex_t        alive_lock;
    uint64_t               life;         /* Random: tells this process from earlier ones of the node. */
    struct blob_alive     *alive;        /* All its writers. */
    struct blob_pinner    *pinner;       /* NULL: no read has a pin. */
    struct paces          *paces;        /* Which devices are slow, and when a read is hedged. */
    int64_t                fetch_ns;     /* Usual time of a blob_fetch(), smoothed. */
    struct { uint16_t device; int64_t until; } full[BLOB_FULL_SLOTS];
    struct ec             *ec[POLICY_FRAGMENTS_MAX][POLICY_FRAGMENTS_MAX];   /* By k and m; made and checked at first use. */
};

/* How a blob is cut; see storage/blob/blob.h. */
struct blob_shape {
    uint32_t k, m, unit;
    bool     erasure;
};
static inline uint32_t shape_fragments(const struct blob_shape *s) { return s->k + s->m; }
static inline uint32_t shape_segment(const struct blob_shape *s) { return s->k * s->unit; }
/* Bytes of each fragment of a segment that holds 'length' bytes. Copies are not padded. */
static inline uint32_t shape_chunk(const struct blob_shape *s, uint32_t length)
{
    if (!s->erasure || length == shape_segment(s))
        return s->erasure ? s->unit : length;
    return ((length + s->k - 1) / s->k + BLOB_ROUND_BYTES - 1) / BLOB_ROUND_BYTES * BLOB_ROUND_BYTES;
}

/* blob_alive.c, and in blob.h */
void blob_alive_enter(struct blob_client *client, struct blob_alive *alive);
void blob_alive_make_id(struct blob_client *client, struct blob_alive *alive, uint8_t id[BLOB_ID_BYTES]);   /* Of a blob of that writer. */
void blob_alive_leave(struct blob_client *client, struct blob_alive *alive);

void blob_make_id(struct blob_client *client, uint8_t id[BLOB_ID_BYTES]);

/* Every device that may hold a fragment: where it was written, and where the ring has it or will. Returns their number. */
enum { BLOB_DEVICES_MAX = 3 * POLICY_FRAGMENTS_MAX };
uint32_t blob_devices(const struct ring *ring, const Rs__Extent *extent, uint16_t ret_devices[BLOB_DEVICES_MAX]);

WAITS int blob_ec(struct blob_client *client, uint32_t k, uint32_t m, const struct ec **ret_ec, struct error *err);

static inline bool blob_far(const struct blob_client *client, const struct ring_device *device)
{
    return client->region && device->region != client->region;
}

/* --- Where the fragments of a new blob go (blob_place.c). --- */

/* Slot i holds fragment i. A degraded write may add slots behind them, for second copies. */
struct blob_places {
    uint32_t            count;
    uint8_t             fragment[POLICY_FRAGMENTS_MAX];
    uint32_t            failures;
    uint16_t            failed[POLICY_FRAGMENTS_MAX];   /* Devices that did not take a fragment. */
    uint16_t            device[POLICY_FRAGMENTS_MAX];   /* RING_NONE: nowhere. */
    uint32_t            node[POLICY_FRAGMENTS_MAX];
    struct ring_handoff walk;                           /* Where else they may go; borrows the ring. */
};
enum blob_demand { BLOB_UP, BLOB_TAKES /* And is not full. */, BLOB_QUICK /* And not slow. */ };

/* Returns a bit for each fragment that found such a device. */
uint32_t blob_place(const struct blob_client *client, const struct ring *ring, const uint8_t id[BLOB_ID_BYTES], uint32_t fragments,
                    enum blob_demand demand, struct blob_places *ret_places);
/* Then: devices of this region stand in for those of others, as far as there are any. Returns a bit for each. */
uint32_t blob_place_near(const struct blob_client *client, struct blob_places *places);
/* The next handoff device for one fragment. False: there is none, and it stays. */
bool     blob_place_anew(const struct blob_client *client, struct blob_places *places, uint32_t fragment);
void     blob_place_at(struct blob_places *places, uint32_t fragment, const struct ring_device *device);   /* NULL: nowhere. */
void     blob_note_full(struct blob_client *client, uint16_t device);
/* Is each fragment on the device where the ring has it, or will? */
bool     blob_places_home(const struct blob_places *places, const struct ring *ring, const uint8_t id[BLOB_ID_BYTES]);
enum blob_news { BLOB_ABANDONED, BLOB_DEFERRED, BLOB_INCOMPLETE };
/* To the devices of these fragments (bits). It may be lost. */
void     blob_places_tell(struct blob_client *client, const struct blob_places *places, uint32_t fragments, const uint8_t id[BLOB_ID_BYTES],
                          uint64_t epoch, enum blob_news news);

/* --- blob_recopy.c --- */
struct blob_recopy {
    struct blob_client  *client;
    const struct policy *policy;
    struct shard         owner_shard;
    struct slice         owner_name;
    int64_t              deadline;
    Rs__Extent          *extent;   /* Durable but for the fragment; this and 'places' get its new device. */
    struct blob_places  *places;
};
/* Writes the fragment to a handoff device. -ENOSPC: none has room. */
WAITS int blob_recopy(const struct blob_recopy *job, uint32_t fragment, struct error *err);

/* --- With too few devices for one fragment each (blob_degraded.c). 'alive' and 'placed' have a bit per slot. --- */

/* Are k different fragments left, whichever one device is lost? */
bool     blob_places_survive(const struct blob_places *places, uint32_t alive, uint32_t k);
/* Moves a slot to the least crowded device that holds another one. False: there is none. */
bool     blob_place_shared(const struct blob_client *client, struct blob_places *places, uint32_t alive, uint32_t slot);
/* Places the fragments that blob_place() could not. Returns the slots in use. */
uint32_t blob_place_degraded(const struct blob_client *client, struct blob_places *places, uint32_t placed, uint32_t k);

#endif
