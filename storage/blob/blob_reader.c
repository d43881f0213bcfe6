/* storage/blob/blob_reader.c - reading, decoding and verifying blobs; see storage/blob/blob.h.
 *
 * The range is cut into segments; those within the window are asked for ahead,
 * each by a fan of its own, and delivered in order. A segment is read
 *
 *   EXACT - just the bytes that are wanted, of one copy or of the data fragments
 *           that hold them - or, when one of those fails or is late,
 *   WHOLE - k whole fragments of any kind, decoded, the segment's checksum verified.
 *
 * A whole segment that is wanted is WHOLE from the start: this node's fragments, then data fragments.
 * If it is large, the devices leave out their pass over its blocks, unless the segment's checksum has failed.
 * Devices that are slow (pace.h) are asked when the others are not enough, and a
 * call that is later than usual is hedged by another fragment or copy. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/budget.h"
#include "base/counter.h"
#include "base/log.h"
#include "base/progress.h"
#include "storage/blob/blob_cache.h"
#include "storage/blob/blob_rooms.h"
#include "storage/blob/blob.h"
#include "storage/blob/blob_resume.h"
#include "storage/device/device.h"
#include "base/hash.h"

COUNTER(blob_reads_hedged, "Chunk reads that were asked for again elsewhere because an answer was late.");
COUNTER(blob_reads_retried, "Chunk reads that failed and were asked for elsewhere.");
COUNTER(blob_reads_failed, "Segments that could not be read.");
COUNTER(blob_segments_reread, "Segments whose checksum did not match, and which were read again with the checksums of their blocks.");
COUNTER(blob_segments_corrupt, "Segments whose checksum did not match after all their blocks did.");

enum {
    SEGMENTS_AHEAD = 32,
    RUN_SEGMENTS = 16,               /* That a device is asked to read ahead, at most, ... */
    CHUNK_READ_MS = 2,               /* ... and what each adds to a hard disk's read. */
    PATIENCE_S = 120,                /* For one segment, besides blob_extra_time(). */
    SIBLING_MS = 1000,               /* On a full link, a fragment may take so much longer than ... */
    SIBLING_TIMES = 3,               /* ... this multiple of another fragment's time. */
    OTHER_ROOM_MS = 1000,            /* A late read waits so long before it asks the other room. */
    LOOK_MS = 100,                   /* Between looks at a segment that is queued. */
    SHARED_AHEAD_BYTES = 16 * 1024 * 1024,   /* Of the readers of one loop that wait for devices, ... */
    AHEAD_BYTES_MIN = 2 * 1024 * 1024,       /* ... but so much for each. */
    PLACES_MAX = 4 + 3 * RING_SET_MAX + RING_HANDOFF_MAX,
    INLINE_BYTES = 256 * 1024,       /* Smaller segments are verified on the loop. */
    ONE_PASS_BYTES = 256 * 1024,     /* Up to this size, the devices' pass costs little. */
    DEVICE_SHIFT = 8,                /* In a call's tag, above the fragment. */
    GENERATION_SHIFT = 24
};

struct segment_read {
    const Rs__Extent *extent;
    struct blob_shape shape;
    uint32_t          number, length, chunk;   /* Of the segment: its bytes, and of each fragment. */
    uint32_t          from, to;                /* Wanted of it. */
    bool              whole;                   /* WHOLE; else EXACT. */
    bool              one_pass;                /* Only the segment's checksum is verified. */
    bool              fan_open, ready;
    bool              cached;                  /* Its parts are the cache's; no device was asked. */
    bool              async;                   /* Its policy: fragments soon leave the places that the extent tells. */
    struct rpc_fan    fan;
    uint32_t          generation;
    uint32_t          ahead;                   /* Segments that the devices may read with it. 0 from the first hedge on. */
    uint32_t          wanted;                  /* EXACT: bit per fragment. */
    uint32_t          flying, good;
    uint32_t          answered;                /* As 'good', which forgets the number of a copy. */
    uint8_t           tries[POLICY_FRAGMENTS_MAX];     /* Places tried of each fragment. */
    struct buf_part   part[POLICY_FRAGMENTS_MAX];      /* Answers; for copies in [0] only. */
    uint64_t          checksum;
    bool              checksum_known;
    int64_t           asked_at, hedge_at, answered_at;
    int64_t           usual;                   /* From 'asked_at' until the first hedge is due, without any queue. */
    int64_t           remote_took;             /* The longest answer of another node; 0: none yet. */
    bool              poor;                    /* A hedge was due, and the budget spent. */
    uint32_t          late;                    /* Fragments whose device kept us waiting. */
    uint16_t          device[POLICY_FRAGMENTS_MAX];    /* Asked last. */
    uint32_t          node[POLICY_FRAGMENTS_MAX];      /* Of that device. */
    int64_t           sent_at[POLICY_FRAGMENTS_MAX];   /* The last call for each fragment. */
    int               worst;                   /* The most telling error so far. */
    bool              hope;                    /* A device that did not tell may have what is missing. */
    char              text[128];
    uint32_t          next_out;                /* Fragment to deliver next. */
    size_t            bytes;                   /* Counted into the window. */
};

struct blob_reader {
    struct blob_client  *client;
    struct blob_cache   *cache;       /* May be NULL. */
    Rs__Extent *const   *extents;     /* The caller's. */
    size_t               count;
    uint64_t             skip;        /* Of the extent at 'at'. */
    uint64_t             left;        /* Bytes not yet asked for. */
    size_t               at;
    int64_t              deadline;
    int64_t              hedge_delay, patience;
    struct segment_read *ahead[SEGMENTS_AHEAD];   /* Ring. */
    uint32_t             first, flights;
    size_t               window;      /* Bytes in flight. */
    uint64_t             waited;      /* Bytes of the segments that were not there when the caller wanted them. */
    int64_t              started_at;  /* When it last asked for a segment. */
    uint32_t             steady;      /* Segments since a pause, or since one that the cache had. It begins with a whole run. */
    bool                 reads_on;    /* Past the range, to the end of the extent. */
    int                  failed;
};

/* --- Places and calls. --- */

static uint32_t fragments(const struct segment_read *s)
{
    return shape_fragments(&s->shape);
}

/* What is asked of a fragment: all of its chunk, or the part that is wanted. */
static void span(const struct segment_read *s, uint32_t fragment, uint32_t *ret_from, uint32_t *ret_to)
{
    uint32_t begin = s->shape.erasure ? fragment * s->chunk : 0;

    *ret_from = 0;
    *ret_to = s->chunk;
    if (s->whole)
        return;
    if (s->from > begin)
        *ret_from = s->from - begin;
    if (s->to < begin + s->chunk)
        *ret_to = s->to - begin;
}

/* Asks the next place of a fragment that is in service. False: there is none left. */
static bool ask(struct blob_reader *r, struct segment_read *s, uint32_t fragment)
{
    const struct blob_directory *d = &r->client->directory;
    const struct ring           *ring = d->ring(d->ctx, (uint16_t)s->extent->policy);
    const struct ring_device    *device = NULL;
    struct rpc_message          *message;
    Rs__BlobRead                *head;
    uint8_t                     *id;
    uint16_t                     at = RING_NONE;
    uint32_t                     from, to;

    while (ring && !device && s->tries[fragment] < UINT8_MAX) {
        at = blob_search_place(d, ring, s->extent, s->async, fragment, s->tries[fragment]);
        if (at == RING_NONE)
            return false;
        s->tries[fragment]++;
        if (d->device_up(d->ctx, at))
            device = ring_device(ring, at);
        else
            s->hope = true;
    }
    if (!device)
        return false;
    message = rpc_message_new();
    head = message ? arena_new(&message->arena, Rs__BlobRead) : NULL;
    id = head ? arena_alloc(&message->arena, BLOB_ID_BYTES) : NULL;
    if (!id) {
        rpc_message_unref(message);
        return false;
    }
    span(s, fragment, &from, &to);
    memcpy(id, s->extent->blob.data, BLOB_ID_BYTES);
    rs__blob_read__init(head);
    head->device = at;
    head->blob = (ProtobufCBinaryData) { BLOB_ID_BYTES, id };
    head->fragment = fragment;
    head->segment = s->number;
    head->offset = from;
    head->size = to - from;
    head->checks_segment = s->one_pass;
    head->ahead = s->ahead;
    message->head = &head->base;
    s->flying |= UINT32_C(1) << fragment;
    s->sent_at[fragment] = env_now(r->client->env);
    s->device[fragment] = at;
    s->node[fragment] = device->node;
    s->fan.deadline = blob_call_deadline(r->client, r->deadline);
    s->fan.reply_bytes = to - from;
    rpc_fan_send(&s->fan, s->generation << GENERATION_SHIFT | (uint32_t)at << DEVICE_SHIFT | fragment, device->node, METHOD_BLOB_READ,
                 ring_epoch(ring), message);
    rpc_message_unref(message);
    return true;
}

#define HERE 0
#define FAR (INT64_MAX / 4)
#define SLOW (INT64_MAX / 2)

/* Is the fragment's first place in service, how near and how quick? Lower is better. */
static int64_t distance(struct blob_reader *r, const struct segment_read *s, uint32_t fragment)
{
    const struct blob_directory *d = &r->client->directory;
    const struct ring           *ring = d->ring(d->ctx, (uint16_t)s->extent->policy);
    uint16_t                     at = ring ? blob_search_place(d, ring, s->extent, s->async, fragment, 0) : RING_NONE;
    const struct ring_device    *device = at == RING_NONE ? NULL : ring_device(ring, at);

    if (!device || !d->device_up(d->ctx, at))
        return INT64_MAX;
    if (blob_distant(r->client, device))
        return FAR + rpc_latency(r->client->rpc, device->node) / NS_PER_MS;
    if (pace_slow(r->client->paces, at))
        return SLOW;
    return device->node == rpc_node(r->client->rpc) ? HERE : rpc_latency(r->client->rpc, device->node) / NS_PER_MS + 1;
}

/* --- Asking for a segment. --- */

/* How many answers make the segment ready. */
static bool complete(const struct segment_read *s)
{
    if (!s->shape.erasure)
        return s->good != 0;
    if (!s->whole)
        return (s->good & s->wanted) == s->wanted;
    return (uint32_t)__builtin_popcount(s->good) >= s->shape.k;
}

static bool ask_within(struct blob_reader *r, struct segment_read *s, int64_t limit)
{
    for (uint32_t f = 0; f < fragments(s); f++)
        if (s->tries[f] == 0 && !((s->flying | s->good | s->late) >> f & 1) && distance(r, s, f) < limit && ask(r, s, f))
            return true;
    return false;
}

/* One more fragment that neither flies nor is here; this node first, since decoding costs less than the network; then this region, then
 * quick devices; data before parity, untried before tried. */
static bool ask_another(struct blob_reader *r, struct segment_read *s)
{
    if (ask_within(r, s, HERE + 1) || ask_within(r, s, FAR) || ask_within(r, s, SLOW))
        return true;
    for (uint32_t tries = 0; tries < PLACES_MAX; tries++)
        for (uint32_t n = 0; n < fragments(s); n++) {
            uint32_t f = s->shape.erasure ? n : (n + s->number) % fragments(s);

            if (s->tries[f] == tries && !((s->flying | s->good) >> f & 1) && ask(r, s, f))
                return true;
        }
    return false;
}

static void forget_answers(struct segment_read *s)
{
    for (uint32_t i = 0; i < fragments(s); i++) {
        buf_unref(s->part[i].buf);
        s->part[i] = (struct buf_part) { 0 };
        s->tries[i] = 0;
    }
    s->generation++;
    s->flying = 0;
    s->good = 0;
}

static void go_whole(struct blob_reader *r, struct segment_read *s)
{
    forget_answers(s);
    s->whole = true;
    for (uint32_t i = 0; i < s->shape.k; i++)
        if (!ask_another(r, s))
            break;
}

/* Something failed or is late: asks for what may help. False: nothing is left to ask. */
static bool ask_more(struct blob_reader *r, struct segment_read *s)
{
    if (s->shape.erasure && !s->whole) {
        go_whole(r, s);
        return s->flying != 0;
    }
    return ask_another(r, s);
}

static void ask_copy(struct blob_reader *r, struct segment_read *s)
{
    uint32_t best = s->number % fragments(s);   /* Turns, so that all drives work. */
    int64_t  near = INT64_MAX;

    for (uint32_t n = 0; n < fragments(s); n++) {
        uint32_t f = (n + s->number) % fragments(s);
        int64_t  d = distance(r, s, f);

        if (d < near) {
            near = d;
            best = f;
        }
    }
    if (!ask(r, s, best))
        ask_another(r, s);
}

static void ask_first(struct blob_reader *r, struct segment_read *s)
{
    if (!s->shape.erasure) {
        ask_copy(r, s);
        return;
    }
    if (s->whole) {
        for (uint32_t i = 0; i < s->shape.k; i++)
            ask_another(r, s);
        return;
    }
    for (uint32_t f = s->from / s->chunk; f <= (s->to - 1) / s->chunk; f++)
        s->wanted |= UINT32_C(1) << f;
    for (uint32_t f = 0; f < s->shape.k && !s->whole; f++)
        if ((s->wanted >> f & 1) && (distance(r, s, f) == SLOW || !ask(r, s, f)))
            go_whole(r, s);
}

static void segment_ask(struct blob_reader *r, struct segment_read *s)
{
    const struct policy *policy = r->client->directory.policy(r->client->directory.ctx, (uint16_t)s->extent->policy);

    s->async = policy && policy->async;
    rpc_fan_open(&s->fan, r->client->rpc, r->deadline);
    s->fan_open = true;
    s->asked_at = env_now(r->client->env);
    ask_first(r, s);
    s->hedge_at = s->asked_at + r->hedge_delay + pace_patience(r->client->paces, PACE_BLOB_READ, s->device, s->flying) +
                  s->ahead * CHUNK_READ_MS * NS_PER_MS;
    s->usual = s->hedge_at - s->asked_at;
}

/* --- Answers. --- */

/* Small reads that a client waits for pass the link's queue. */
static int64_t link_extra_time(const struct blob_reader *r, const struct segment_read *s)
{
    return flow_of_transfer(task_flow(), s->bytes).flow_class == FLOW_INTERACTIVE ? 0 : blob_link_extra_time(r->client);
}

static void take(struct blob_reader *r, struct segment_read *s, const struct rpc_reply *reply)
{
    uint32_t                 f = reply->tag & ((1 << DEVICE_SHIFT) - 1), from, to;
    const Rs__BlobReadReply *head = reply->message ? (const Rs__BlobReadReply *)reply->message->head : NULL;
    int                      rc = reply->code;
    int64_t                  now = env_now(r->client->env);

    if (reply->tag >> GENERATION_SHIFT != s->generation || s->good >> f & 1 || (uint16_t)(reply->tag >> DEVICE_SHIFT) != s->device[f])
        return;   /* Of before the change to WHOLE, twice, or of a device that was given up. */
    s->flying &= ~(UINT32_C(1) << f);
    span(s, f, &from, &to);
    if (rc == 0 && (!head || head->segment_bytes != s->length || head->chunk_bytes != s->chunk ||
                    (s->checksum_known && head->segment_checksum != s->checksum)))
        rc = -E_CORRUPT;
    if (rc == 0)
        rc = blob_flatten_payload(reply->message, to - from, &s->part[f]);
    if (rc) {
        counter_inc(blob_reads_retried);
        s->hope = s->hope || (rc != -ENOENT && rc != -E_CORRUPT);
        if (s->worst == 0 || s->worst == -ENOENT) {
            s->worst = rc;
            snprintf(s->text, sizeof s->text, "%.127s", reply->text[0] ? reply->text : error_text(rc));
        }
        return;
    }
    s->checksum = head->segment_checksum;
    s->checksum_known = true;
    s->good |= UINT32_C(1) << f;
    s->answered = s->good;
    s->answered_at = reply->done_at;
    if (s->node[f] != rpc_node(r->client->rpc) && reply->done_at - s->sent_at[f] > s->remote_took)
        s->remote_took = reply->done_at - s->sent_at[f];
    /* Since this call: had the wait for a silent device before it counted too, the next hedge would come later each time. */
    blob_note_delay(r->client, s->node[f], s->sent_at[f], reply->done_at);
    if (head->was_ahead)
        return;
    if (link_extra_time(r, s) == 0)
        pace_took(r->client->paces, s->device[f], PACE_BLOB_READ, reply->done_at - s->sent_at[f], now);
    else   /* Ends the verdicts from before the queue was known. */
        pace_look(r->client->paces, s->device[f], &(struct pace_view) { 0 });
}

/* How long the link's queue may hold up the calls that fly; 0 if all are to this node. The longest recent call may be an
 * upload's, or a sick drive's. So the time of a fragment that has come from another node is the better estimate. */
static int64_t queued_time(const struct blob_reader *r, const struct segment_read *s)
{
    int64_t longest = link_extra_time(r, s), likely = SIBLING_MS * NS_PER_MS + SIBLING_TIMES * s->remote_took;

    for (uint32_t f = 0; f < fragments(s); f++)
        if (s->flying >> f & 1 && s->node[f] != rpc_node(r->client->rpc))
            return s->remote_took && likely < longest ? likely : longest;
    return 0;
}

/* Reads stay in their room: a busy drive is no reason to load the link between the rooms. */
static bool hedge_would_cross(struct blob_reader *r, const struct segment_read *s, int64_t now)
{
    if (!rooms_exist(r->client->directory.rooms) || now - s->asked_at >= OTHER_ROOM_MS * NS_PER_MS)
        return false;
    for (uint32_t f = 0; f < fragments(s); f++)
        if (s->tries[f] == 0 && distance(r, s, f) < FAR)
            return false;
    return true;
}

/* Those that fly are late: asks for as many others, unless that was done too often lately. */
static void hedge(struct blob_reader *r, struct segment_read *s)
{
    int64_t  now = env_now(r->client->env), patience = s->hedge_at - s->asked_at;
    uint32_t late = (uint32_t)__builtin_popcount(s->flying);

    if (now - s->asked_at < queued_time(r, s) + blob_readers_extra_time(r->client, s->bytes) ||   /* Another call would only lengthen the same queue. */
        hedge_would_cross(r, s, now)) {
        s->hedge_at = now + LOOK_MS * NS_PER_MS;
        return;
    }
    s->late |= s->flying;
    /* As in take(), drives are not judged beside a full link: the queue may be at their node. */
    for (uint32_t f = 0; f < fragments(s); f++)
        if (s->flying >> f & 1 && link_extra_time(r, s) == 0)
            pace_late(r->client->paces, s->device[f], PACE_BLOB_READ, now);
    if (!s->poor && !pace_may_hedge(r->client->paces)) {
        s->poor = true;
        s->hedge_at += (PACE_HEDGE_POOR_TIMES - 1) * s->usual;
        return;
    }
    counter_inc(blob_reads_hedged);
    s->ahead = 0;   /* A late fragment will serve the next segments, unlike a missing one. */
    while (late > 0 && ask_more(r, s))
        late--;
    s->hedge_at = now + patience;
}

/* A machine without power never answers. Once that is known, its fragments are asked for at their next places. */
static void give_up_absent(struct blob_reader *r, struct segment_read *s)
{
    const struct blob_directory *d = &r->client->directory;

    for (uint32_t f = 0; f < fragments(s); f++)
        if (s->flying >> f & 1 && !d->device_up(d->ctx, s->device[f]) && ask(r, s, f))
            s->hope = true;
}

/* When the wait for a segment ends, unless the queues turn out to be longer. */
static int64_t wait_limit(const struct blob_reader *r, const struct segment_read *s, int64_t wanted_at)
{
    int64_t limit = wanted_at + r->patience + blob_extra_time(r->client);

    return limit < s->fan.deadline ? limit : s->fan.deadline;
}

/* Waits until enough fragments are here. */
WAITS static int segment_wait(struct blob_reader *r, struct segment_read *s, int64_t wanted_at, struct error *err)
{
    s->fan.deadline = blob_call_deadline(r->client, r->deadline);   /* A slow caller may come long after the calls. */
    while (!complete(s)) {
        const struct rpc_reply *reply;
        uint32_t                flying = s->flying;
        int                     rc;

        if (s->flying == 0 && !ask_more(r, s)) {
            counter_inc(blob_reads_failed);
            return error_set(err, s->worst == -E_CORRUPT && !s->hope ? -E_CORRUPT : -E_UNAVAILABLE,
                             "too few fragments of segment %u can be read: %.120s", s->number,
                             s->text[0] ? s->text : "no device that may hold them is in service");
        }
        int64_t limit = wait_limit(r, s, wanted_at);
        rc = rpc_fan_next(&s->fan, s->hedge_at < limit ? s->hedge_at : limit, &reply);
        if (rc == 0) {
            take(r, s, reply);
            if (!complete(s) && (flying & ~s->flying & ~s->good))
                ask_more(r, s);   /* One failed. */
        } else if (rc == -ETIMEDOUT && env_now(r->client->env) < wait_limit(r, s, wanted_at)) {
            hedge(r, s);
            give_up_absent(r, s);
        } else if (rc == -ENOENT) {
            s->flying = 0;
        } else {
            return error_set(err, rc, "blob read: %s", error_text(rc));
        }
    }
    return 0;
}

/* --- Decoding and verifying. --- */

struct decode_job {
    struct segment_read *s;
    const struct ec     *ec;
    uint32_t             missing;   /* Data fragments to compute. */
    int                  rc;
};

static void decode_work(void *arg)
{
    struct decode_job   *job = arg;
    struct segment_read *s = job->s;
    uint8_t             *data[POLICY_FRAGMENTS_MAX] = { 0 };
    XXH3_state_t         state;
    uint32_t             left = s->length;

    for (uint32_t i = 0; i < fragments(s); i++)
        if (s->part[i].buf)
            data[i] = s->part[i].buf->data + s->part[i].offset;
    if (job->missing)
        job->rc = ec_rebuild(job->ec, data, s->good, job->missing, s->chunk);
    if (job->rc)
        return;
    XXH3_64bits_reset(&state);
    for (uint32_t i = 0; i < s->shape.k && left > 0; i++) {
        uint32_t n = left < s->chunk ? left : s->chunk;

        XXH3_64bits_update(&state, data[i], n);
        left -= n;
    }
    if (XXH3_64bits_digest(&state) != s->checksum)
        job->rc = -E_CORRUPT;
}

/* Was a data fragment left out for another reason than that a parity fragment is nearer? */
static bool is_degraded(struct blob_reader *r, const struct segment_read *s, uint32_t missing)
{
    for (uint32_t f = 0; f < s->shape.k; f++)
        if ((missing >> f & 1) && (s->tries[f] > 0 || (s->late >> f & 1) || distance(r, s, f) >= FAR))
            return true;
    return false;
}

/* -EAGAIN: a fragment is damaged, and only the devices can tell which. */
WAITS static int segment_finish(struct blob_reader *r, struct segment_read *s, struct error *err)
{
    struct decode_job job = { .s = s };
    int               rc = 0;

    if (!s->shape.erasure) {   /* The copy that answered becomes the only one. */
        uint32_t f = (uint32_t)__builtin_ctz(s->good);
        struct buf_part part = s->part[f];

        s->part[f] = (struct buf_part) { 0 };
        s->part[0] = part;
        s->good = 1;
        if (!s->whole)
            return 0;   /* Its blocks were verified where they were read. */
    } else if (!s->whole) {
        return 0;
    } else {
        job.missing = ((UINT32_C(1) << s->shape.k) - 1) & ~s->good;
    }
    if (job.missing) {
        if (is_degraded(r, s, job.missing))
            blob_count_degraded_read();
        rc = blob_ec(r->client, s->shape.k, s->shape.m, &job.ec, err);
        for (uint32_t i = 0; i < s->shape.k && rc == 0; i++)
            if (job.missing >> i & 1) {
                s->part[i] = (struct buf_part) { buf_new(s->chunk), 0, s->chunk };
                if (!s->part[i].buf)
                    rc = error_set(err, -ENOMEM, "no memory to decode");
            }
        if (rc)
            return rc;
    }
    if (s->length <= INLINE_BYTES || env_work(r->client->env, WORK_CPU, decode_work, &job))
        decode_work(&job);
    if (job.rc && s->one_pass)
        return -EAGAIN;
    if (job.rc) {
        counter_inc(blob_segments_corrupt);
        return error_set(err, job.rc, "segment %u of a blob: %s", s->number, error_text(job.rc));
    }
    return 0;
}

/* --- The cache. --- */

static struct blob_cache_key cache_key(const struct segment_read *s)
{
    struct blob_cache_key key = { .segment = s->number };

    memcpy(key.blob, s->extent->blob.data, BLOB_ID_BYTES);
    return key;
}

/* As if the data fragments had answered. */
static bool take_cached(struct blob_reader *r, struct segment_read *s)
{
    struct blob_cache_key key = cache_key(s);
    struct blob_cached    found;

    if (!r->cache || !s->whole || !blob_cache_get(r->cache, &key, &found))
        return false;
    if (found.parts != s->shape.k || found.length != s->length || found.chunk != s->chunk) {
        for (uint32_t i = 0; i < found.parts; i++)
            buf_unref(found.part[i].buf);
        return false;
    }
    memcpy(s->part, found.part, found.parts * sizeof found.part[0]);
    s->checksum = found.checksum;
    s->good = (UINT32_C(1) << found.parts) - 1;
    s->cached = true;
    return true;
}

static void offer_to_cache(struct blob_reader *r, const struct segment_read *s)
{
    if (!r->cache || !s->whole)
        return;
    struct blob_cache_key key = cache_key(s);
    struct blob_cached    value = { .checksum = s->checksum, .length = s->length, .chunk = s->chunk, .parts = s->shape.k };

    memcpy(value.part, s->part, value.parts * sizeof value.part[0]);
    blob_cache_put(r->cache, &key, &value);
}

/* True: the cached bytes are right. Else they are dropped, and the devices are asked. */
WAITS static bool verify_cached(struct blob_reader *r, struct segment_read *s)
{
    struct decode_job job = { .s = s };

    if (s->length <= INLINE_BYTES || env_work(r->client->env, WORK_CPU, decode_work, &job))
        decode_work(&job);
    if (job.rc == 0)
        return true;
    struct blob_cache_key key = cache_key(s);
    blob_cache_drop(r->cache, &key);
    for (uint32_t i = 0; i < s->shape.k; i++)
        s->part[i].buf = buf_unref(s->part[i].buf);
    s->good = 0;
    segment_ask(r, s);
    return false;
}

void blob_reader_use_cache(struct blob_reader *r)
{
    assert(r->flights == 0);
    r->cache = r->client->first->cache;
}

/* --- The window. --- */

/* Readers that wait keep the devices busy already: more ahead would only lengthen queues and touch more memory. */
static uint64_t window_limit(const struct blob_reader *r)
{
    uint64_t share = SHARED_AHEAD_BYTES / (r->client->readers_waiting + 1);
    uint64_t earned = AHEAD_BYTES_MIN + r->waited;   /* Ahead of a caller that is slower than the devices, bytes only fill memory. */

    if (share > earned)
        share = earned;
    if (share > BLOB_WINDOW_BYTES)
        share = BLOB_WINDOW_BYTES;
    return budget_window(share > AHEAD_BYTES_MIN ? share : AHEAD_BYTES_MIN);
}

WAITS static int segment_gather(struct blob_reader *r, struct segment_read *s, struct error *err)
{
    int64_t wanted_at = env_now(r->client->env);

    r->client->readers_waiting++;
    int rc = segment_wait(r, s, wanted_at, err);
    r->client->readers_waiting--;
    if (s->answered_at > wanted_at)
        r->waited += s->bytes;
    return rc ? rc : segment_finish(r, s, err);
}

/* The fragments that answered are asked first, so that the device with the damage finds it and has it repaired. */
static void ask_verified(struct blob_reader *r, struct segment_read *s)
{
    uint32_t suspects = s->answered;

    assert(s->whole && s->one_pass);
    counter_inc(blob_segments_reread);
    s->one_pass = false;
    s->ahead = 0;
    forget_answers(s);
    rpc_fan_close(&s->fan);
    rpc_fan_open(&s->fan, r->client->rpc, r->deadline);
    s->asked_at = env_now(r->client->env);
    for (uint32_t f = 0; f < fragments(s); f++)
        if (suspects >> f & 1)
            ask(r, s, f);
    s->hedge_at = s->asked_at + r->hedge_delay + pace_patience(r->client->paces, PACE_BLOB_READ, s->device, s->flying);
}

WAITS static int segment_complete(struct blob_reader *r, struct segment_read *s, struct error *err)
{
    if (s->cached && verify_cached(r, s))
        return 0;
    int rc = segment_gather(r, s, err);
    if (rc == -EAGAIN && s->one_pass) {
        ask_verified(r, s);
        rc = segment_gather(r, s, err);
    }
    if (rc)
        return rc;
    rpc_fan_close(&s->fan);
    s->fan_open = false;
    offer_to_cache(r, s);
    return 0;
}

static struct segment_read *segment_free(struct segment_read *s)
{
    if (s) {
        if (s->fan_open)
            rpc_fan_close(&s->fan);
        for (uint32_t i = 0; i < POLICY_FRAGMENTS_MAX; i++)
            buf_unref(s->part[i].buf);
        free(s);
    }
    return NULL;
}

static bool extent_good(const Rs__Extent *e)
{
    return e->blob.len == BLOB_ID_BYTES && e->k > 0 && e->k + (uint64_t)e->m <= POLICY_FRAGMENTS_MAX && e->unit > 0 &&
           e->unit <= CHUNK_BYTES_MAX && e->size > 0 && e->size <= BLOB_SIZE_MAX && e->policy <= UINT16_MAX &&
           (e->erasure ? e->m > 0 && e->unit % BLOB_ROUND_BYTES == 0 : e->k == 1);
}

/* Of the segments behind the one that was just begun. The devices would not keep chunks long enough for a slow caller. */
static uint32_t count_ahead(const struct blob_reader *r, const struct segment_read *s)
{
    uint64_t rest = s->extent->size - r->skip, whole = shape_segment(&s->shape);

    if (!s->shape.erasure || !s->one_pass)
        return 0;
    uint64_t wanted = r->left < rest && !r->reads_on ? r->left / whole : rest / whole + (rest % whole > ONE_PASS_BYTES);
    return wanted < r->steady ? (uint32_t)wanted : r->steady;
}

/* Asks for the next segment of the range. */
static int segment_start(struct blob_reader *r)
{
    const Rs__Extent    *e = r->extents[r->at];
    struct segment_read *s = calloc(1, sizeof *s);
    uint32_t             whole;
    uint64_t             begin;

    if (!s)
        return -ENOMEM;
    s->extent = e;
    s->shape = (struct blob_shape) { e->k, e->m, e->unit, e->erasure };
    whole = shape_segment(&s->shape);
    s->number = (uint32_t)(r->skip / whole);
    begin = (uint64_t)s->number * whole;
    s->length = e->size - begin < whole ? (uint32_t)(e->size - begin) : whole;
    s->chunk = shape_chunk(&s->shape, s->length);
    s->from = (uint32_t)(r->skip - begin);
    s->to = r->left < s->length - s->from ? s->from + (uint32_t)r->left : s->length;
    s->whole = s->from == 0 && s->to == s->length;
    s->one_pass = s->whole && s->length > ONE_PASS_BYTES;
    s->bytes = s->whole ? s->chunk * s->shape.k : s->to - s->from;
    r->left -= s->to - s->from;
    r->skip += s->to - s->from;
    if (env_now(r->client->env) - r->started_at > BLOB_STEADY_MS * NS_PER_MS)
        r->steady = 0;
    r->started_at = env_now(r->client->env);
    s->ahead = count_ahead(r, s);
    if (r->skip == e->size) {
        r->skip = 0;
        r->at++;
    }
    r->window += s->bytes;
    r->ahead[(r->first + r->flights++) % SEGMENTS_AHEAD] = s;
    if (!take_cached(r, s))
        segment_ask(r, s);
    r->steady = s->cached ? 0 : r->steady + (r->steady < RUN_SEGMENTS);
    return 0;
}

/* The next run of wanted bytes of a ready segment. False: all was delivered. */
static bool deliver(struct segment_read *s, struct buf_part *ret_part)
{
    for (; s->next_out < (s->shape.erasure ? s->shape.k : 1); s->next_out++) {
        uint32_t         f = s->next_out, begin = s->shape.erasure ? f * s->chunk : 0, from, to;
        struct buf_part *p = &s->part[f];

        from = s->from > begin ? s->from : begin;
        to = s->to < begin + s->chunk ? s->to : begin + s->chunk;
        if (from >= to)
            continue;
        /* An EXACT answer begins at the first wanted byte already. */
        *ret_part = (struct buf_part) { p->buf, p->offset + (s->whole ? from - begin : 0), to - from };
        p->buf = NULL;   /* The reference moves. */
        s->next_out++;
        return true;
    }
    return false;
}

/* --- The interface. --- */

WAITS int blob_reader_new(struct blob_client *client, Rs__Extent *const *extents, size_t count, uint64_t offset,
                          uint64_t size, int64_t deadline, struct blob_reader **ret_reader, struct error *err)
{
    struct blob_reader *r;
    uint64_t            total = 0;

    for (size_t i = 0; i < count; i++) {
        if (!extent_good(extents[i]))
            return error_set(err, -E_CORRUPT, "an extent that contradicts itself");
        total += extents[i]->size;
    }
    if (offset > total || size > total - offset)
        return error_set(err, -EINVAL, "a range past the end");
    r = calloc(1, sizeof *r);
    if (!r)
        return error_set(err, -ENOMEM, "no memory for a reader");
    r->client = client;
    r->extents = extents;
    r->count = count;
    r->deadline = deadline;
    r->patience = PATIENCE_S * NS_PER_S;
    r->started_at = env_now(client->env);
    r->steady = RUN_SEGMENTS;
    r->left = size;
    r->skip = offset;
    while (r->at < count && r->skip >= extents[r->at]->size)
        r->skip -= extents[r->at++]->size;
    *ret_reader = r;
    return 0;
}

void blob_reader_set_patience(struct blob_reader *r, int64_t ns)
{
    r->patience = ns;
}

void blob_reader_read_on(struct blob_reader *r)
{
    r->reads_on = true;
}

void blob_reader_delay_hedges(struct blob_reader *r, int64_t delay_ns)
{
    r->hedge_delay = delay_ns;
}

WAITS int blob_read(struct blob_reader *r, struct buf_part *ret_part, struct error *err)
{
    int rc = r->failed;

    if (rc)
        return error_set(err, rc, "the reader failed before");
    for (;;) {
        struct segment_read *s;

        while (rc == 0 && r->left > 0 && r->flights < SEGMENTS_AHEAD &&
               (r->flights == 0 || r->window < window_limit(r)))
            rc = segment_start(r);
        if (rc) {
            error_set(err, rc, "no memory to read ahead");
            break;
        }
        if (r->flights == 0) {
            *ret_part = (struct buf_part) { 0 };
            return 0;
        }
        s = r->ahead[r->first];
        if (!s->ready) {
            rc = segment_complete(r, s, err);
            if (rc)
                break;
            s->ready = true;
            progress_add_bytes(s->bytes);
        }
        if (deliver(s, ret_part))
            return 0;
        r->window -= s->bytes;
        r->first = (r->first + 1) % SEGMENTS_AHEAD;
        r->flights--;
        segment_free(s);
    }
    r->failed = rc;
    return rc;
}

bool blob_read_ready(struct blob_reader *r, struct buf_part *ret_part)
{
    return !r->failed && r->flights > 0 && r->ahead[r->first]->ready && deliver(r->ahead[r->first], ret_part);
}

WAITS struct blob_reader *blob_reader_free(struct blob_reader *r)
{
    if (!r)
        return NULL;
    for (; r->flights > 0; r->flights--) {
        segment_free(r->ahead[r->first]);
        r->first = (r->first + 1) % SEGMENTS_AHEAD;
    }
    free(r);
    return NULL;
}
