/* storage/blob/blob_fetch.c - bytes as one device has them; see blob.h.
 *
 * One call, one read of the disk, no checksum: for callers who know each block's checksum themselves, and want one block, not
 * the 64 KiB around it that the devices' checksums cover. A short range of an absent fragment is decoded from the same range of
 * the others. Whatever else goes wrong is a blob_reader's business. */
#include <stdatomic.h>
#include <string.h>

#include "base/counter.h"
#include "base/progress.h"
#include "storage/blob/blob_rooms.h"
#include "storage/device/device.h"

COUNTER(blob_reads_degraded, "Segments and ranges that were decoded because a data fragment was missing or late.");
COUNTER(blob_fetches, "Ranges of blobs fetched for callers who verify them.");
COUNTER(blob_fetches_failed, "Of these, ranges that did not come, or not soon.");

enum {
    SEEK_BOUND_BYTES = 128 * 1024,   /* A larger range would cost the network more than it spares a hard disk. */
    BUSY_MS = 4,                     /* While small fetches usually take longer, drives of any kind count as seeking. */
    LATE_QUEUED_MS = 500,            /* In place of the next for large and background reads, which wait in queues. */
    LATE_MIN_MS = 30,                /* A device that takes longer, ... */
    LATE_TIMES_USUAL = 8             /* ... and so many times the usual, is late. */
};

/* Where a byte of a blob is. */
struct spot {
    uint32_t segment, fragment, offset, room;
};

static struct spot spot_of(const struct blob_ref *b, uint32_t offset)
{
    struct blob_shape shape = { b->k, b->m, b->erasure ? EC_UNIT_BYTES : REPLICA_CHUNK_BYTES, b->erasure };
    uint32_t          whole = shape_segment(&shape), begin = offset / whole * whole;
    uint32_t          length = b->size - begin < whole ? b->size - begin : whole, chunk = shape_chunk(&shape, length);
    struct spot       s = { .segment = offset / whole, .fragment = (offset - begin) / chunk, .offset = (offset - begin) % chunk };

    s.room = chunk - s.offset;
    if (s.room > b->size - offset)
        s.room = b->size - offset;
    return s;
}

uint32_t blob_fetch_room(const struct blob_ref *blob, uint32_t offset)
{
    return spot_of(blob, offset).room;
}

void blob_ref_extent(const struct blob_ref *blob, Rs__Extent *e)
{
    rs__extent__init(e);
    e->blob = (ProtobufCBinaryData) { BLOB_ID_BYTES, (uint8_t *)(uintptr_t)blob->id };
    e->size = blob->size;
    e->policy = blob->policy;
    e->k = blob->k;
    e->m = blob->m;
    e->erasure = blob->erasure;
    e->unit = blob->erasure ? EC_UNIT_BYTES : REPLICA_CHUNK_BYTES;
}

/* The number of the process's fetches that wait for a hard disk or a busy drive. NULL for other drives, which serve many at once. */
static _Atomic uint32_t *queue_of(struct blob_client *client, uint16_t device)
{
    const struct blob_directory *d = &client->directory;
    bool                         busy = client->fetch_ns[FLOW_INTERACTIVE] > BUSY_MS * NS_PER_MS;

    return busy || (d->hard_disk && d->hard_disk(d->ctx, device)) ? &client->first->fetching[device % BLOB_FETCHING_SLOTS] : NULL;
}

static void leave_queue(_Atomic uint32_t **io_queue)
{
    if (*io_queue)
        atomic_fetch_sub(*io_queue, 1);
    *io_queue = NULL;
}

/* 0 is best. A seek takes longer than the way to another machine of the region, so the shorter queue wins over the local drive. */
static uint32_t cost_of(struct blob_client *client, const struct ring_device *device, uint32_t size)
{
    if (pace_slow(client->paces, device->id))
        return UINT32_MAX - 1;
    if (blob_distant(client, device))
        return UINT32_MAX - 2;
    _Atomic uint32_t *queue = size <= SEEK_BOUND_BYTES ? queue_of(client, device->id) : NULL;
    return (queue ? 2 * atomic_load(queue) : 0) + (device->node != rpc_node(client->rpc));
}

/* Whom to ask: the fragment's device, or, of copies, a quick one, the nearer the better, not always the same. NULL: none is in service. */
static const struct ring_device *choose(struct blob_client *client, const struct ring *ring, const struct blob_fetch *f,
                                        uint32_t *io_fragment)
{
    const struct blob_directory *d = &client->directory;
    const struct ring_device    *best = NULL;
    struct ring_set              set;
    uint32_t                     copies = f->blob.erasure ? 1 : f->blob.k + f->blob.m, first = *io_fragment;
    uint32_t                     best_cost = UINT32_MAX;

    ring_lookup(ring, ring_partition(ring, slice_of(f->blob.id, BLOB_ID_BYTES)), &set);
    if (!f->blob.erasure)
        first = (uint32_t)((f->offset / BUF_ALIGN * UINT64_C(0x9E3779B97F4A7C15)) >> 32) % copies;
    for (uint32_t i = 0; i < copies && best_cost > 0; i++) {
        uint32_t                  slot = f->blob.erasure ? first : (first + i) % copies;
        uint16_t                  id = slot < set.count ? set.device[slot] : RING_NONE;
        const struct ring_device *device = id == RING_NONE ? NULL : ring_device(ring, id);

        if (!device || !d->device_up(d->ctx, id))
            continue;
        uint32_t cost = cost_of(client, device, f->size);
        if (cost >= best_cost)
            continue;
        best = device;
        best_cost = cost;
        *io_fragment = slot;
    }
    return best;
}

static int ask(struct blob_client *client, struct rpc_fan *fan, uint32_t tag, const struct blob_fetch *f, struct spot spot,
               _Atomic uint32_t **ret_queue)
{
    const struct ring        *ring = client->directory.ring(client->directory.ctx, f->blob.policy);
    const struct ring_device *device = ring ? choose(client, ring, f, &spot.fragment) : NULL;
    struct rpc_message       *message;
    Rs__BlobRead             *head;
    uint8_t                  *id;

    if (!device)
        return -E_UNAVAILABLE;
    if (f->blob.erasure && !blob_distant(client, device) && pace_slow(client->paces, device->id)) {
        pace_look(client->paces, device->id, &(struct pace_view) { 0 });   /* Lets the verdict end. */
        return -E_UNAVAILABLE;
    }
    if (f->size == 0 || f->size > spot.room)
        return -EINVAL;
    message = rpc_message_new();
    head = message ? arena_new(&message->arena, Rs__BlobRead) : NULL;
    id = head ? arena_alloc(&message->arena, BLOB_ID_BYTES) : NULL;
    if (!id) {
        rpc_message_unref(message);
        return -ENOMEM;
    }
    memcpy(id, f->blob.id, BLOB_ID_BYTES);
    rs__blob_read__init(head);
    head->device = device->id;
    head->blob = (ProtobufCBinaryData) { BLOB_ID_BYTES, id };
    head->fragment = spot.fragment;
    head->segment = spot.segment;
    head->offset = spot.offset;
    head->size = f->size;
    head->unverified = true;
    message->head = &head->base;
    *ret_queue = queue_of(client, device->id);
    if (*ret_queue)
        atomic_fetch_add(*ret_queue, 1);
    fan->reply_bytes = f->size;
    rpc_fan_send(fan, tag, device->node, METHOD_BLOB_READ, ring_epoch(ring), message);
    rpc_message_unref(message);
    return 0;
}

int blob_flatten_payload(const struct rpc_message *message, uint32_t size, struct buf_part *ret_part)
{
    struct buf *buf;
    uint32_t    at = 0;

    if (!message || message->payload_bytes != size)
        return -E_CORRUPT;
    if (message->parts_count == 1) {
        *ret_part = message->parts[0];
        buf_ref(ret_part->buf);
        return 0;
    }
    buf = buf_new(size);
    if (!buf)
        return -ENOMEM;
    for (uint32_t i = 0; i < message->parts_count; i++) {
        struct slice s = buf_part_slice(&message->parts[i]);

        memcpy(buf->data + at, s.data, s.size);
        at += (uint32_t)s.size;
    }
    *ret_part = (struct buf_part) { buf, 0, size };
    return 0;
}

void blob_count_degraded_read(void)
{
    counter_inc(blob_reads_degraded);
}

/* Gets the fetch's range of the other fragments, until k have come. Returns a bit for each that has. */
WAITS static uint32_t fetch_others(struct blob_client *client, const struct blob_fetch *f, int64_t late, int64_t deadline,
                                   struct buf_part parts[POLICY_FRAGMENTS_MAX])
{
    _Atomic uint32_t       *queue[POLICY_FRAGMENTS_MAX] = { 0 };
    struct spot             spot = spot_of(&f->blob, f->offset);
    uint32_t                absent = spot.fragment, fragments = f->blob.k + f->blob.m, have = 0, hoped = 0;
    const struct rpc_reply *reply;
    struct rpc_fan          fan;

    rpc_fan_open(&fan, client->rpc, deadline);
    for (spot.fragment = 0; __builtin_popcount(have) < f->blob.k;) {
        for (; hoped < f->blob.k && spot.fragment < fragments; spot.fragment++)
            hoped += spot.fragment != absent && ask(client, &fan, spot.fragment, f, spot, &queue[spot.fragment]) == 0;
        if (hoped < f->blob.k || rpc_fan_next(&fan, late, &reply) != 0)
            break;
        if (reply->code == 0 && blob_flatten_payload(reply->message, f->size, &parts[reply->tag]) == 0)
            have |= UINT32_C(1) << reply->tag;
        else
            hoped--;
    }
    rpc_fan_close(&fan);
    for (uint32_t i = 0; i < fragments; i++)
        leave_queue(&queue[i]);
    return have;
}

/* A blob_reader would fetch the whole segment, and behind the bulk work of a rebuild. */
WAITS static bool decode_range(struct blob_client *client, struct blob_fetch *f, int64_t patience, int64_t deadline)
{
    struct buf_part  parts[POLICY_FRAGMENTS_MAX] = { 0 };
    uint8_t         *data[POLICY_FRAGMENTS_MAX] = { 0 };
    int64_t          late = env_now(client->env) + patience;
    uint32_t         absent = spot_of(&f->blob, f->offset).fragment;
    uint32_t         have = fetch_others(client, f, late < deadline ? late : deadline, deadline, parts);
    const struct ec *ec;

    parts[absent] = (struct buf_part) { buf_new(f->size), 0, f->size };
    for (uint32_t i = 0; i < POLICY_FRAGMENTS_MAX; i++)
        if (parts[i].buf)
            data[i] = parts[i].buf->data + parts[i].offset;
    if (data[absent] && blob_ec(client, f->blob.k, f->blob.m, &ec, NULL) == 0 &&
        ec_rebuild(ec, data, have, UINT32_C(1) << absent, f->size) == 0) {
        f->part = parts[absent];
        f->code = 0;
        parts[absent].buf = NULL;
        blob_count_degraded_read();
    }
    for (uint32_t i = 0; i < POLICY_FRAGMENTS_MAX; i++)
        buf_unref(parts[i].buf);
    return f->code == 0;
}

/* A late device is left to the blob_reader, which judges its pace. */
static bool is_worth_decoding(const struct blob_fetch *f)
{
    return (f->code == -E_UNAVAILABLE || f->code == -ENOENT) && f->blob.erasure && f->size > 0 && f->size <= FLOW_SMALL_BYTES;
}

WAITS void blob_fetch(struct blob_client *client, struct blob_fetch *fetch, uint32_t count, int64_t deadline)
{
    const struct rpc_reply *reply;
    struct rpc_fan          fan;
    _Atomic uint32_t       *queue[BLOB_FETCH_MAX];
    enum flow_class         flow_class = task_flow().flow_class;
    int64_t                *usual = &client->fetch_ns[flow_class];
    int64_t                 begun = env_now(client->env);
    int64_t                 late = begun + (flow_class == FLOW_INTERACTIVE ? LATE_MIN_MS : LATE_QUEUED_MS) * NS_PER_MS;

    if (late < begun + LATE_TIMES_USUAL * *usual)
        late = begun + LATE_TIMES_USUAL * *usual;
    if (late > deadline)
        late = deadline;
    rpc_fan_open(&fan, client->rpc, deadline);
    for (uint32_t i = 0; i < count; i++) {
        fetch[i].part = (struct buf_part) { 0 };
        queue[i] = NULL;
        fetch[i].code = ask(client, &fan, i, &fetch[i], spot_of(&fetch[i].blob, fetch[i].offset), &queue[i]);
        if (fetch[i].code == 0)
            fetch[i].code = -ETIMEDOUT;   /* Until its answer. */
    }
    while (rpc_fan_next(&fan, late, &reply) == 0) {
        struct blob_fetch *f = &fetch[reply->tag];

        leave_queue(&queue[reply->tag]);
        f->code = reply->code ? reply->code : blob_flatten_payload(reply->message, f->size, &f->part);
        if (f->code == 0)
            *usual += (env_now(client->env) - begun - *usual) / 8;
    }
    rpc_fan_close(&fan);
    for (uint32_t i = 0; i < count; i++)
        leave_queue(&queue[i]);
    for (uint32_t i = 0; i < count; i++)
        if (is_worth_decoding(&fetch[i]) && !decode_range(client, &fetch[i], late - begun, deadline))
            break;
    counter_add(blob_fetches, count);
    for (uint32_t i = 0; i < count; i++)
        if (fetch[i].code)
            counter_inc(blob_fetches_failed);
        else
            progress_add_bytes(fetch[i].size);
}
