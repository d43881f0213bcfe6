/* storage/blob/blob_private.h - what the files of the blob client share. */
#ifndef STORAGE_BLOB_PRIVATE_H
#define STORAGE_BLOB_PRIVATE_H

#include <pthread.h>

#include "base/bytes.h"
#include "proto/blob.pb-c.h"
#include "storage/blob/blob.h"
#include "storage/blob/blob_delay.h"
#include "storage/blob/blob_promise.h"
#include "storage/blob/ec.h"
#include "storage/device/pace.h"
#include "storage/blob/volume_format.h"

enum {
    BLOB_TELL_MS = 30000,       /* Deadline of calls whose answer nobody waits for. */
    BLOB_FULL_SLOTS = 64,       /* Devices remembered as full... */
    BLOB_FULL_MS = 2000         /* ...for so long: no new blob is begun there. */
};

enum { BLOB_FETCHING_SLOTS = 1024 };

/* See blob_room.c. */
struct blob_room {
    _Atomic int64_t expected_until, admitted_until;
    _Atomic int64_t freeing_until[POLICIES_MAX];                         /* By the policy of the data that goes. */
    _Atomic int64_t full_since[POLICIES_MAX], forget_at[POLICIES_MAX];   /* By the writer's policy. */
};

struct blob_client {
    struct rpc            *rpc;
    struct env            *env;
    struct hlc            *hlc;
    struct blob_directory  directory;
    uint32_t               region;
    struct blob_client    *first;        /* Of the process; may be itself. The next five are used of that one only. */
    struct blob_cache     *cache;        /* May be NULL. */
    _Atomic bool           strict;       /* No degraded writes. */
    pthread_mutex_t        alive_lock;
    uint64_t               life;         /* Random: tells this process from earlier ones of the node. */
    struct blob_alive     *alive;        /* All its writers. */
    struct blob_pinner    *pinner;       /* NULL: no read has a pin. */
    struct paces          *paces;        /* Which devices are slow, and when a read is hedged. */
    struct blob_delays     delays[2];    /* [1]: of the classes that yield, whose waits say nothing about the link. */
    int64_t                fetch_ns[FLOW_CLASSES];   /* Usual time of a blob_fetch(), smoothed. */
    _Atomic uint32_t       fetching[BLOB_FETCHING_SLOTS];   /* In 'first': fetches under way, by hard disk. */
    struct blob_room       room;         /* In 'first'. */
    uint32_t               readers_waiting;   /* For devices. */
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
void blob_alive_enter(struct blob_client *client, struct blob_alive *alive, uint64_t policies);
void blob_alive_make_id(struct blob_client *client, struct blob_alive *alive, uint8_t id[BLOB_ID_BYTES]);   /* Of a blob of that writer. */
void blob_alive_leave(struct blob_client *client, struct blob_alive *alive);

void blob_make_id(struct blob_client *client, uint8_t id[BLOB_ID_BYTES]);

/* Every device that may hold a fragment: where it was written, and where the ring has it or will. Returns their number. */
enum { BLOB_DEVICES_MAX = 3 * POLICY_FRAGMENTS_MAX };
uint32_t blob_devices(const struct ring *ring, const Rs__Extent *extent, uint16_t ret_devices[BLOB_DEVICES_MAX]);

/* The n-th place where a fragment may be; RING_NONE: past the last. 'async': of the extent's policy. */
uint16_t blob_search_place(const struct blob_directory *d, const struct ring *ring, const Rs__Extent *extent, bool async, uint32_t fragment,
                           uint32_t n);

WAITS int blob_ec(struct blob_client *client, uint32_t k, uint32_t m, const struct ec **ret_ec, struct error *err);

static inline bool blob_far(const struct blob_client *client, const struct ring_device *device)
{
    return client->region && device->region != client->region;
}

/* --- Where the fragments of a new blob go (blob_place.c). --- */

enum { BLOB_SLOTS_MAX = 2 * POLICY_FRAGMENTS_MAX };

/* Slot i holds fragment i. Slots behind those hold second copies. */
struct blob_places {
    const struct blob_client *client;
    const struct ring        *ring;                      /* Borrowed. */
    const struct policy      *policy;                    /* Borrowed. */
    uint32_t                  partition;
    bool                      defers;                    /* Other regions get their fragments later, so only hosts and drives count. */
    bool                      use_reserve;               /* Full devices count too, after the others. */
    struct blob_promise       promise;                   /* The lowest since the blob was begun; see blob_places_promise(). */
    uint32_t                  zone_out;                  /* The room that was out for that promise; another verdict begins it anew. */
    uint32_t                  unsent;                    /* Bit per fragment that was left out, although its drive did not fail. */
    uint32_t                  count;
    uint64_t                  alive;                     /* Bit per slot: it has a device, and all its calls so far went well. */
    uint8_t                   fragment[BLOB_SLOTS_MAX];
    uint16_t                  device[BLOB_SLOTS_MAX];    /* RING_NONE: nowhere. */
    uint32_t                  node[BLOB_SLOTS_MAX];
    uint32_t                  failures;
    struct {
        uint16_t device;
        int      code;
    } failed[BLOB_SLOTS_MAX];                            /* Devices that did not take a fragment. */
};
enum blob_demand { BLOB_UP, BLOB_TAKES /* And is not full. */, BLOB_QUICK /* And not slow. */ };

static inline uint64_t blob_slot(uint32_t slot) { return UINT64_C(1) << slot; }

/* Was a device that failed so more than full or busy? */
static inline bool blob_means_away(int code) { return code != -ENOSPC && code != -E_OVERLOAD && code != -ENOMEM; }

/* Draws the ID's random bytes a few times, and keeps those that put the blob on the devices with the most room. */
void     blob_seek_room(const struct blob_client *client, const struct ring *ring, const struct policy *policy, uint8_t id[BLOB_ID_BYTES]);
/* With no slot alive. */
void     blob_places_init(struct blob_places *places, const struct blob_client *client, const struct ring *ring, const struct policy *policy,
                          const uint8_t id[BLOB_ID_BYTES]);
/* Gives each fragment such a device of its own, as far as there are any. Returns how many got one. */
uint32_t blob_place(struct blob_places *places, enum blob_demand demand);
/* Then: devices of this region stand in for those of others, as far as the promise allows. Returns a bit for each. */
uint32_t blob_place_near(struct blob_places *places);
/* Gives a slot that is not alive a device that has no fragment, outside of 'breach' (may be NULL). False: there is none. */
bool     blob_place_anew(struct blob_places *places, uint32_t slot, const struct blob_breach *breach);
/* Gives such a slot the drive where its fragment belongs, if that has not failed and has no other. */
bool     blob_place_home(struct blob_places *places, uint32_t slot);
/* The same with a device that has other fragments. */
bool     blob_place_shared(struct blob_places *places, uint32_t slot, const struct blob_breach *breach);
void     blob_place_at(struct blob_places *places, uint32_t slot, const struct ring_device *device);   /* NULL: nowhere. */
/* The slot's device did not take it. */
void     blob_place_failed(struct blob_places *places, uint32_t slot, int code);
bool     blob_is_full(const struct blob_client *client, uint16_t device);
void     blob_note_full(struct blob_client *client, uint16_t device);
/* Is each fragment alive on the device where the ring has it, or will, and nowhere else? */
bool     blob_places_home(const struct blob_places *places, const struct ring *ring, uint32_t partition);
uint32_t blob_places_fragments(const struct blob_places *places);   /* A bit for each that is alive in some slot. */
/* A device for each fragment, or RING_NONE: an extent's. */
void     blob_places_list(const struct blob_places *places, uint32_t *ret_devices);
enum blob_news { BLOB_ABANDONED, BLOB_DEFERRED, BLOB_INCOMPLETE };
/* To the devices of these slots (bits). It may be lost. */
void     blob_places_tell(struct blob_client *client, const struct blob_places *places, uint64_t slots, const uint8_t id[BLOB_ID_BYTES],
                          uint64_t epoch, enum blob_news news);

/* --- Keeping the promise (blob_degraded.c). --- */

/* What the blob must survive. It follows devices that go out while the blob is written, but not those that return. */
const struct blob_promise *blob_places_promise(struct blob_places *places);
/* Do the slots that are alive survive that, and are they a majority of the copies? Every acknowledgement rests on this. */
bool     blob_places_suffice(struct blob_places *places);
/* Places missing fragments, and then second copies, until they do. False: the devices in service do not allow it. */
bool     blob_places_complete(struct blob_places *places);
/* Takes away the stand-ins of a replicated blob that the promise does not need, where their drives have little room. */
void     blob_places_save_room(struct blob_places *places);

/* --- blob_recopy.c --- */
struct blob_recopy {
    struct blob_client  *client;
    struct shard         owner_shard;
    struct slice         owner_name;
    int64_t              deadline;
    Rs__Extent          *extent;    /* Gets the new devices. */
    struct blob_places  *places;    /* Its slots that are alive are durable. */
    uint32_t             refused;   /* Bit per fragment whose device was full: it needs another of its own. */
};
/* Writes what the blob lacks to be acknowledged, if anything. -ENOSPC, -E_UNAVAILABLE: there are no devices for it. */
WAITS int blob_recopy(const struct blob_recopy *job, struct error *err);
/* In blob_writer.c: the writer writes these slots of an existing blob, and updates 'places' with those that fail. */
void      blob_writer_slots(struct blob_writer *writer, const uint8_t id[BLOB_ID_BYTES], struct blob_places *places, uint64_t slots);

void blob_count_degraded_read(void);
/* In blob_fetch.c: makes the payload one part; a transport may have cut it. -E_CORRUPT: it has another size. */
int  blob_flatten_payload(const struct rpc_message *message, uint32_t size, struct buf_part *ret_part);

#endif
