/* storage/blob/blob_writer.c - cutting, encoding and sending a blob; see storage/blob/blob.h.
 *
 * Bytes gather in a stage (blob_segment.h). A full stage is a segment: a
 * worker computes its checksums and parity, then each fragment's chunk goes out as
 * a call; a task of its own does that for a segment, so that the next one can
 * gather meanwhile. Segments in flight are a queue, settled in order. A blob's life:
 *
 *   FILLING -- full, or the end --> CLOSED -- all chunks answered --> SYNCING -- all answered --> STORED
 *
 * so that one blob of a large object syncs while the next one fills. A blob of one
 * segment is written and synced by the same call, and while that lasts its bytes are
 * still here: a fragment whose device fails, is full or leaves service goes to another
 * device. Of a longer blob it is lost. At the end, blob_recopy() adds what a blob then lacks
 * to survive the losses that its policy tolerates. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/budget.h"
#include "base/bytes.h"
#include "base/counter.h"
#include "base/log.h"
#include "storage/blob/blob_layout.h"
#include "storage/blob/blob_lifetime.h"
#include "storage/blob/blob_resume.h"
#include "storage/blob/blob_room.h"
#include "storage/blob/blob_rooms.h"
#include "storage/blob/blob_segment.h"
#include "storage/device/device.h"
#include "storage/device/mutant.h"

COUNTER(blob_writes, "Blobs written and acknowledged.");
COUNTER(blob_write_copies_lost, "Copies or fragments dropped from a blob while it was written.");
COUNTER(blob_write_moves, "Fragments that went to another device since theirs did not take them.");
COUNTER(blob_write_deferred, "Fragments written in this region that belong in another one, and get there later.");
COUNTER(blob_writes_degraded, "Blobs acknowledged with fragments missing, sharing a drive or stored twice, for repair to complete.");
COUNTER(blob_writes_failed, "Blob writers that failed.");

enum {
    SEGMENTS_IN_FLIGHT = 32,
    RUNS_AT_ONCE = 2,                           /* Blobs of a writer that are not stored yet, besides the one filling. */
    INLINE_BYTES = 128 * 1024,                  /* Smaller segments are hashed on the loop. */
    CHUNK_WAIT_MS = 30 * 1000,                  /* A device that takes longer, besides blob_extra_time(), is given up, ... */
    LOOK_MS = BLOB_LATE_MS,                     /* ... or one that is silent, and by now known to be out of service. */
    BACKGROUND_WAIT_MS = 120 * 1000,            /* In place of CHUNK_WAIT_MS, at a small share of a busy link. */
    MOVES_MAX = 4                               /* Of a blob's fragments to other devices. */
};

enum run_state { RUN_FILLING, RUN_CLOSED, RUN_SYNCING, RUN_STORED };

/* One blob being written. */
struct run {
    struct run    *next;
    uint8_t        id[BLOB_ID_BYTES];
    enum run_state state;
    uint64_t       epoch;
    uint64_t       bytes;
    uint32_t       segments;        /* Sent. */
    uint32_t       full_segments;   /* That it is expected to get. */
    uint32_t       unsettled;       /* Of these. */
    uint32_t       deferred;        /* Bit per fragment: it belongs in another region, and gets there later. */
    uint32_t       refused;         /* Bit per fragment: its device was full. */
    struct blob_places at;
    uint8_t        moves, moved[BLOB_SLOTS_MAX];   /* In all; the number of each slot's last one. */
    struct rpc_fan fan;             /* While SYNCING. */
    int64_t        synced_at;       /* When that began. */
};

struct flight {
    struct blob_writer  *writer;
    struct run          *run;
    struct blob_segment *segment;   /* Until it is sent. */
    struct blob_segment *kept;      /* Until it is stored, when it is all of its blob. */
    struct rpc_fan       fan;
    int64_t              sent_at;
    uint64_t             asked;     /* Bit per slot, not yet answered. */
    struct blob_relay    relay;
    size_t               bytes;
};

struct blob_writer {
    struct blob_client *client;
    struct blob_alive   alive;          /* Its place among the client's writers. */
    struct policy       policy;
    struct blob_shape   shape;
    struct ring        *ring;
    const struct ec    *ec;
    uint8_t             owner_shard[SHARD_ID_BYTES];
    uint8_t            *owner_name;
    size_t              owner_name_size;
    int64_t             deadline;
    uint64_t            expected;       /* Full segments, of the blobs that have not begun. */
    int                 failed;         /* First failure; final. */
    bool                finished;
    struct error        why;
    uint8_t             given_id[BLOB_ID_BYTES];      /* For the first blob. */
    bool                id_given, once, urgent, probe, use_reserve;
    bool                strict;         /* As the client was when this began. */
    uint64_t            mends;          /* Bit per slot to write, ...; 0: all, wherever there is room. */
    uint16_t            place[POLICY_FRAGMENTS_MAX];  /* ... and where, ... */
    struct blob_places *adds_to;        /* ... unless this tells. */
    struct run         *first, *last;   /* In order; 'last' may be filling. */
    uint32_t            runs_open;      /* CLOSED or SYNCING. */
    struct flight       flight[SEGMENTS_IN_FLIGHT];   /* Ring. */
    uint32_t            flight_first, flights;
    size_t              flying;         /* Bytes. */
    uint32_t            encoding;       /* Tasks of this writer. */
    struct waitq        encoded_q;
    struct task        *closer;         /* Waits for them. */
    struct blob_stage   stage;
};

static int give_up(struct blob_writer *w, int code, const char *text)
{
    if (!w->failed) {
        w->failed = code;
        error_set(&w->why, code, "%s", text);
        if (code != -ECANCELED)
            counter_inc(blob_writes_failed);
    }
    return w->failed;
}

static int failure(const struct blob_writer *w, struct error *err)
{
    return error_set(err, w->failed, "%s", w->why.text);
}

/* --- Starting a blob. --- */

static uint32_t slots_alive(const struct run *run)
{
    return (uint32_t)__builtin_popcountll(run->at.alive);
}

static bool enough(const struct blob_writer *w, const struct blob_places *at)
{
    return w->mends ? at->alive != 0 : blob_layout_has_quorum(at);
}

/* The strict rule is for objects: a virtual disk's guest can't wait. */
static bool may_degrade(const struct blob_writer *w)
{
    return w->shape.erasure && !w->mends && (!w->strict || w->urgent);
}

void blob_make_id(struct blob_client *client, uint8_t id[BLOB_ID_BYTES])
{
    /* Ordered by time, so that the index appends; unique by clock and node; random against two lives of a node. */
    put_u64be(id, hlc_next(client->hlc));
    put_u32be(id + 8, client->env->node_id);
    env_random(client->env, id + 12, 4);
}

static int place_mended(struct blob_writer *w, struct run *run)
{
    run->at.count = w->adds_to ? w->adds_to->count : run->at.count;
    for (uint32_t i = 0; i < run->at.count; i++) {
        const uint16_t *place = w->adds_to ? w->adds_to->device : w->place;

        /* By the ring under which the slots were chosen. */
        blob_place_at(&run->at, i, w->mends >> i & 1 ? ring_device(w->adds_to ? w->adds_to->ring : w->ring, place[i]) : NULL);
        run->at.fragment[i] = w->adds_to ? w->adds_to->fragment[i] : (uint8_t)i;
    }
    return run->at.alive ? 0 : give_up(w, -E_UNAVAILABLE, "the devices where the fragments belong are not in the ring");
}

/* Virtual disks wait by themselves, and a probe reports what it finds. */
static bool waits_for_room(const struct blob_writer *w)
{
    return !w->urgent && !w->use_reserve && !w->probe;
}

WAITS static int place_or_wait(struct blob_writer *w, struct run *run)
{
    /* A blob that its row names beforehand is looked for by the ring alone, so nothing of it is deferred. */
    struct blob_layout_rules rules = { .urgent = w->urgent, .use_reserve = w->use_reserve, .may_degrade = may_degrade(w),
                                       .defers = w->policy.async && !w->id_given };
    int                      rc = blob_layout_choose(&run->at, &rules, &run->deferred);

    if (rc == -E_UNAVAILABLE && blob_await_verdict(w->client, w->deadline)) {
        blob_places_init(&run->at, w->client, w->ring, &w->policy, run->id);
        rc = blob_layout_choose(&run->at, &rules, &run->deferred);
    }
    while (rc == -ENOSPC && waits_for_room(w) && blob_await_room(w->client, &run->at, w->deadline)) {
        blob_places_init(&run->at, w->client, w->ring, &w->policy, run->id);
        rc = blob_layout_choose(&run->at, &rules, &run->deferred);
        if (rc == 0)
            blob_note_room_came(w->client, &run->at);
    }
    counter_add(blob_write_deferred, __builtin_popcount(run->deferred));
    if (rc == -E_UNAVAILABLE)
        return give_up(w, rc, "too few devices are in service for this storage policy");
    return rc == -ENOSPC ? give_up(w, rc, "too many devices are full for this storage policy") : rc;
}

WAITS static int settle_one(struct blob_writer *w);
WAITS static int sync_wait(struct blob_writer *w, struct run *run);

WAITS static int start_run(struct blob_writer *w)
{
    struct run *run;
    int         rc = 0;

    while (rc == 0 && w->runs_open >= RUNS_AT_ONCE) {
        for (run = w->first; run->state == RUN_STORED; run = run->next)
            ;
        rc = run->state == RUN_SYNCING ? sync_wait(w, run) : settle_one(w);
    }
    if (rc)
        return rc;
    run = calloc(1, sizeof *run);
    if (!run)
        return give_up(w, -ENOMEM, "no memory for a blob");
    if (!w->first && w->id_given) {
        memcpy(run->id, w->given_id, BLOB_ID_BYTES);   /* Named: nobody asks whether it has a writer. */
    } else {
        blob_alive_make_id(w->client, &w->alive, run->id);
        if (w->use_reserve)
            blob_seek_room(w->client, w->ring, &w->policy, run->id);
    }
    *(w->last ? &w->last->next : &w->first) = run;
    w->last = run;
    run->epoch = ring_epoch(w->ring);
    uint32_t fit = BLOB_SIZE_MAX / shape_segment(&w->shape);
    run->full_segments = w->expected < fit ? (uint32_t)w->expected : fit;
    w->expected -= run->full_segments;
    blob_places_init(&run->at, w->client, w->ring, &w->policy, run->id);
    return w->mends ? place_mended(w, run) : place_or_wait(w, run);
}

/* --- Answers. --- */

/* One copy will do if blob_recopy() can make a majority of it: a host that stands in for a slow one takes several with it. */
static bool can_go_on(const struct blob_writer *w, const struct run *run)
{
    if (may_degrade(w))
        return (uint32_t)__builtin_popcount(blob_places_fragments(&run->at)) >= w->shape.k;
    if (enough(w, &run->at))
        return true;
    if (w->shape.erasure || !run->at.alive || mutant(MUTANT_MINORITY_GIVES_UP))
        return false;
    if (rooms_exist(w->client->directory.rooms))   /* blob_recopy() waits for the witness's verdict. */
        return true;
    struct blob_places later = run->at;
    return blob_places_complete(&later);
}

static int lose(struct blob_writer *w, struct run *run, uint32_t slot, int code, const char *text)
{
    char why[ERROR_TEXT_MAX];

    if (!(run->at.alive >> slot & 1))
        return 0;
    blob_place_failed(&run->at, slot, code);
    if (w->adds_to)
        blob_place_failed(w->adds_to, slot, code);
    if (code == -ENOSPC && slot < shape_fragments(&w->shape) && !w->mends && (w->shape.erasure || !w->urgent))
        run->refused |= UINT32_C(1) << slot;
    counter_inc(blob_write_copies_lost);
    if (can_go_on(w, run))
        return 0;
    snprintf(why, sizeof why, "device %u: %.180s", run->at.device[slot], text[0] ? text : error_text(code));
    return give_up(w, code == -ENOSPC ? -ENOSPC : -E_UNAVAILABLE, why);
}

static struct rpc_message *chunk_message(struct blob_writer *w, struct run *run, const struct blob_segment *s, uint32_t i);

/* Sends a slot whose device failed by 'code' to a stand-in, or else beside another fragment. False: the blob is longer than this
 * segment, or there is no other device. */
static bool move(struct blob_writer *w, struct run *run, struct rpc_fan *fan, const struct blob_segment *s, uint32_t slot, int code)
{
    if (!s || run->moves == MOVES_MAX || w->failed || w->mends || slot >= shape_fragments(&w->shape) ||
        blob_places_excused(&run->at) >> slot & 1)
        return false;
    struct blob_places at = run->at;
    blob_place_failed(&at, slot, code);
    if (!blob_place_anew(&at, slot, NULL) && !(may_degrade(w) && code != -ENOSPC && blob_place_shared(&at, slot, NULL)))
        return false;
    run->at = at;
    run->moved[slot] = ++run->moves;
    struct rpc_message *message = chunk_message(w, run, s, slot);
    if (!message)
        return false;
    counter_inc(blob_write_moves);
    rpc_fan_send(fan, slot | (uint32_t)run->moves << 8, run->at.node[slot], METHOD_BLOB_WRITE, run->epoch, message);
    rpc_message_unref(message);
    return true;
}

/* Behind a slow upload a reply can lie for minutes, and the regular poll then knows better. */
static void note_space(const struct blob_client *client, uint16_t device, const struct rpc_reply *sync_reply)
{
    const struct blob_directory *d = &client->directory;
    const Rs__BlobSyncReply     *head = sync_reply->message ? (const Rs__BlobSyncReply *)sync_reply->message->head : NULL;

    if (head && head->free_bytes && d->device_told_space && env_now(client->env) < sync_reply->done_at + DEVICE_CHECK_MS * NS_PER_MS)
        d->device_told_space(d->ctx, device, head->free_bytes);
}

static bool is_overdue(const struct blob_writer *w, int64_t sent_at)
{
    int64_t wait_ms = task_flow().flow_class == FLOW_BACKGROUND && !w->mends ? BACKGROUND_WAIT_MS : CHUNK_WAIT_MS;

    return env_now(w->client->env) - sent_at >= wait_ms * NS_PER_MS + blob_extra_time(w->client);
}

/* The relay's reply has the answers of the slots behind it, in their order. */
static void take_relayed(struct blob_writer *w, struct run *run, struct blob_relay *relay, const struct rpc_reply *reply)
{
    const Rs__BlobWriteReply *head = reply->message ? (const Rs__BlobWriteReply *)reply->message->head : NULL;

    for (size_t i = 0; head && i < head->n_relayed && relay->behind; i++, relay->behind &= relay->behind - 1) {
        uint32_t slot = (uint32_t)__builtin_ctzll(relay->behind);

        if (head->relayed[i] == -ENOSPC)
            blob_note_full(w->client, run->at.device[slot]);
        if (head->relayed[i])
            lose(w, run, slot, head->relayed[i], "");
    }
}

/* The slots behind a relay that did not answer may lack a chunk, but their drives have not failed. */
static void drop_unrelayed(struct blob_writer *w, struct run *run, uint64_t slots)
{
    struct blob_places *both[] = { &run->at, w->adds_to };

    for (size_t i = 0; i < 2 && both[i]; i++) {
        both[i]->alive &= ~slots;
        both[i]->unsent |= (uint32_t)slots;
    }
    if (slots && !can_go_on(w, run))
        give_up(w, -E_UNAVAILABLE, "the other room did not take the data");
}

/* Takes all answers of a fan. 'asked': who has not answered yet; 's': all of the blob, or NULL; 'sent_at': when they were asked.
 * Only a call that makes the blob durable tells how quick a device is. */
WAITS static int collect(struct blob_writer *w, struct run *run, struct rpc_fan *fan, const struct blob_segment *s, uint64_t *asked,
                         int64_t sent_at, struct blob_relay *relay)
{
    const struct blob_directory *d = &w->client->directory;
    const struct rpc_reply      *reply;

    while (*asked) {
        int64_t look = env_now(w->client->env) + LOOK_MS * NS_PER_MS;
        bool    last = look >= fan->deadline;
        int     rc = rpc_fan_next(fan, last ? fan->deadline : look, &reply);

        if (rc == -ECANCELED)
            return give_up(w, rc, "cancelled");
        if (rc == 0) {
            uint32_t i = reply->tag & 0xff;

            if (reply->tag >> 8 != run->moved[i])
                continue;   /* Of a device that the fragment has left. */
            if (relay && i == relay->slot)
                take_relayed(w, run, relay, reply);
            if (reply->code == -ENOSPC)
                blob_note_full(w->client, run->at.device[i]);
            if (reply->code == 0 && fan == &run->fan)
                note_space(w->client, run->at.device[i], reply);
            if (reply->code == 0 && run->moved[i] == 0)
                blob_note_delay(w->client, run->at.node[i], sent_at, reply->done_at);
            if (reply->code == 0 && (s || fan == &run->fan) && run->moved[i] == 0 && blob_link_extra_time(w->client) == 0) {
                int64_t now = env_now(w->client->env);
                pace_took(w->client->paces, run->at.device[i], PACE_BLOB_WRITE, reply->done_at - sent_at, now);
            }
            if (reply->code && move(w, run, fan, s, i, reply->code))
                continue;
            *asked &= ~blob_slot(i);
            if (reply->code)
                lose(w, run, i, reply->code, reply->text);
            continue;
        }
        last = last || rc == -ENOENT;
        for (uint32_t i = 0; i < run->at.count; i++) {
            if (!(*asked >> i & 1))
                continue;
            if (!last && !is_overdue(w, sent_at) &&
                (blob_keep_waiting(d, run->at.device[i]) || move(w, run, fan, s, i, -ETIMEDOUT)))
                continue;
            *asked &= ~blob_slot(i);
            lose(w, run, i, -ETIMEDOUT, "no answer in time");
        }
    }
    return w->failed;
}

static int64_t call_deadline(const struct blob_writer *w)
{
    return blob_call_deadline(w->client, w->deadline);
}

static void *message_head(struct rpc_message *message, size_t size, const uint8_t id[BLOB_ID_BYTES],
                          uint8_t **ret_id)
{
    void *head = message ? arena_alloc(&message->arena, size) : NULL;

    *ret_id = head ? arena_alloc(&message->arena, BLOB_ID_BYTES) : NULL;
    if (*ret_id)
        memcpy(*ret_id, id, BLOB_ID_BYTES);
    return *ret_id ? head : NULL;
}

static void sync_send(struct blob_writer *w, struct run *run)
{
    run->state = RUN_SYNCING;
    run->synced_at = env_now(w->client->env);
    rpc_fan_open(&run->fan, w->client->rpc, call_deadline(w));
    for (uint32_t i = 0; i < run->at.count; i++) {
        struct rpc_message *message;
        Rs__BlobSync       *head;
        uint8_t            *id;

        if (!(run->at.alive >> i & 1))
            continue;
        message = rpc_message_new();
        head = message_head(message, sizeof *head, run->id, &id);
        if (head) {
            rs__blob_sync__init(head);
            head->device = run->at.device[i];
            head->blob = (ProtobufCBinaryData) { BLOB_ID_BYTES, id };
            head->fragment = run->at.fragment[i];
            head->chunks = run->segments;
            head->tell_space = true;
            message->head = &head->base;
            rpc_fan_send(&run->fan, i, run->at.node[i], METHOD_BLOB_SYNC, run->epoch, message);
        } else {
            lose(w, run, i, -ENOMEM, "no memory");
        }
        rpc_message_unref(message);
    }
}

static void run_stored(struct blob_writer *w, struct run *run)
{
    run->state = RUN_STORED;
    w->runs_open--;
    if (!w->failed)
        counter_inc(blob_writes);
}

WAITS static int sync_wait(struct blob_writer *w, struct run *run)
{
    uint64_t asked = run->at.alive;
    int      rc = collect(w, run, &run->fan, NULL, &asked, run->synced_at, NULL);

    rpc_fan_close(&run->fan);
    run_stored(w, run);
    return rc;
}

/* Waits for the answers of the oldest segment in flight. */
WAITS static int settle_one(struct blob_writer *w)
{
    struct flight *f = &w->flight[w->flight_first];
    struct run    *run = f->run;
    int            rc;

    assert(w->flights > 0);
    while (f->segment)
        if (waitq_wait(&w->encoded_q, TASK_FOREVER))
            return give_up(w, -ECANCELED, "cancelled");
    collect(w, run, &f->fan, f->kept, &f->asked, f->sent_at, &f->relay);
    drop_unrelayed(w, run, f->relay.behind);
    rc = w->failed;
    rpc_fan_close(&f->fan);
    f->kept = blob_segment_free(f->kept);
    w->flying -= f->bytes;
    w->flight_first = (w->flight_first + 1) % SEGMENTS_IN_FLIGHT;
    w->flights--;
    run->unsettled--;
    if (run->state == RUN_CLOSED && run->unsettled == 0) {
        if (run->segments == 1)   /* Its only write was synced. */
            run_stored(w, run);
        else if (rc == 0)
            sync_send(w, run);
    }
    return rc;
}

/* --- Sending a segment. --- */

static struct rpc_message *chunk_message(struct blob_writer *w, struct run *run, const struct blob_segment *s, uint32_t i)
{
    struct rpc_message *message = rpc_message_new();
    uint32_t            from = s->erasure ? run->at.fragment[i] : 0, blocks = chunk_blocks(s->chunk);
    uint8_t            *id;
    Rs__BlobWrite      *head = message_head(message, sizeof *head, run->id, &id);
    Rs__BlobChunk      *chunk = head ? arena_new(&message->arena, Rs__BlobChunk) : NULL;
    uint64_t           *checksums = chunk ? arena_array(&message->arena, uint64_t, blocks) : NULL;
    struct slice        owner_shard, owner_name;

    if (!checksums || rpc_message_add(message, s->part[from].buf, s->part[from].offset, s->chunk))
        return rpc_message_unref(message);
    memcpy(checksums, s->checksums[from], blocks * sizeof *checksums);
    rs__blob_write__init(head);
    rs__blob_chunk__init(chunk);
    head->device = run->at.device[i];
    head->chunk = chunk;
    head->sync = s->sync;
    head->full_chunks = run->full_segments;
    head->use_reserve = w->use_reserve;
    chunk->blob = (ProtobufCBinaryData) { BLOB_ID_BYTES, id };
    chunk->fragment = run->at.fragment[i];
    chunk->segment = s->number;
    chunk->segment_bytes = s->length;
    chunk->segment_checksum = s->checksum;
    chunk->checksums = checksums;
    chunk->n_checksums = blocks;
    chunk->k = s->k;
    chunk->m = s->m;
    chunk->erasure = s->erasure;
    chunk->unit = w->shape.unit;
    chunk->policy = w->policy.index + 1u;
    owner_shard = arena_dup(&message->arena, slice_of(w->owner_shard, SHARD_ID_BYTES));
    owner_name = arena_dup(&message->arena, slice_of(w->owner_name, w->owner_name_size));
    if (!owner_shard.data || !owner_name.data)
        return rpc_message_unref(message);
    chunk->owner_shard = (ProtobufCBinaryData) { owner_shard.size, (uint8_t *)owner_shard.data };
    chunk->owner_name = (ProtobufCBinaryData) { owner_name.size, (uint8_t *)owner_name.data };
    message->head = &head->base;
    return message;
}

/* Encodes and sends the segment of a flight. */
WAITS static void flight_launch(struct flight *f)
{
    struct blob_writer  *w = f->writer;
    struct blob_segment *s = f->segment;
    struct run          *run = f->run;

    if (s->length <= INLINE_BYTES || env_work(w->client->env, WORK_CPU, blob_segment_encode, s))
        blob_segment_encode(s);
    rpc_fan_open(&f->fan, w->client->rpc, call_deadline(w));
    f->sent_at = env_now(w->client->env);
    if (!s->sync)   /* For a blob of one segment, the second hop would cost more than the bytes. */
        f->relay = blob_relay_plan(&run->at);
    for (uint32_t i = 0; i < run->at.count && !w->failed; i++) {
        struct rpc_message *message;

        if (!((run->at.alive & ~f->relay.behind) >> i & 1))
            continue;
        message = chunk_message(w, run, s, i);
        if (message && f->relay.behind && i == f->relay.slot && blob_relay_address(&f->relay, &run->at, message))
            message = rpc_message_unref(message);
        if (!message) {
            lose(w, run, i, -ENOMEM, "no memory");
            continue;
        }
        f->asked |= blob_slot(i);
        rpc_fan_send(&f->fan, i, run->at.node[i], METHOD_BLOB_WRITE, run->epoch, message);
        rpc_message_unref(message);
    }
    f->segment = NULL;
    if (s->sync)
        f->kept = s;
    else
        blob_segment_free(s);
}

WAITS static void encode_task(void *arg)
{
    struct flight      *f = arg;
    struct blob_writer *w = f->writer;

    flight_launch(f);
    w->encoding--;
    waitq_wake_all(&w->encoded_q);
    if (w->encoding == 0 && w->closer)
        task_unpark(w->closer);
}

/* Puts a segment in flight. The last one of a blob is not worth a task. */
WAITS static void segment_fly(struct blob_writer *w, struct run *run, struct blob_segment *s, bool end)
{
    struct flight *f = &w->flight[(w->flight_first + w->flights++) % SEGMENTS_IN_FLIGHT];

    *f = (struct flight) { .writer = w, .run = run, .segment = s,
                           .bytes = (size_t)s->chunk * slots_alive(run) };
    s->number = run->segments++;
    s->sync = end && s->number == 0;
    w->flying += f->bytes;
    run->unsettled++;
    run->bytes += s->length;
    if (end) {
        run->state = RUN_CLOSED;
        w->runs_open++;
    }
    if (!end) {
        w->encoding++;
        if (env_spawn(w->client->env, "blob-encode", encode_task, f) == 0)
            return;
        w->encoding--;
    }
    flight_launch(f);
}

/* Sends what is staged. 'end': nothing follows it. */
WAITS static int segment_send(struct blob_writer *w, bool end)
{
    uint32_t             whole = shape_segment(&w->shape);
    size_t               expected = (size_t)shape_chunk(&w->shape, w->stage.bytes) * shape_fragments(&w->shape);
    struct blob_segment *s;
    struct run          *run;
    int                  rc = 0;

    if (!w->last || w->last->state != RUN_FILLING)
        rc = start_run(w);
    while (rc == 0 && w->flights > 0 &&
           (w->flights == SEGMENTS_IN_FLIGHT || w->flying + expected > budget_window(BLOB_WINDOW_BYTES)))
        rc = settle_one(w);
    if (rc)
        return rc;
    run = w->last;
    if (waits_for_room(w))
        blob_pace_write(w->client, &run->at, shape_chunk(&w->shape, w->stage.bytes), w->deadline);
    s = blob_segment_new(&w->stage, &w->shape, w->ec);
    if (!s)
        return give_up(w, -ENOMEM, "no memory for a segment");
    end = end || (run->segments + 2) * (uint64_t)whole > BLOB_SIZE_MAX;   /* No room for another one. */
    segment_fly(w, run, s, end);
    return w->failed;
}

/* --- The interface. --- */

WAITS int blob_writer_new(struct blob_client *client, const struct policy *policy, const struct shard *owner_shard,
                          struct slice owner_name, int64_t deadline, struct blob_writer **ret_writer,
                          struct error *err)
{
    const struct ring  *ring = client->directory.ring(client->directory.ctx, policy->index);
    struct blob_writer *w;
    int                 rc = 0;

    if (!ring)
        return error_set(err, -E_UNAVAILABLE, "no ring is known for storage policy %.60s", policy->name);
    if (owner_name.size > ROW_NAME_MAX)
        return error_set(err, -E_LIMIT, "a name of more than %d bytes", ROW_NAME_MAX);
    w = calloc(1, sizeof *w);
    if (!w || !(w->owner_name = malloc(owner_name.size + 1))) {
        free(w);
        return error_set(err, -ENOMEM, "no memory for a writer");
    }
    w->client = client;
    w->strict = client->first->strict;
    blob_alive_enter(client, &w->alive, UINT64_C(1) << policy->index);
    w->policy = *policy;
    w->shape = (struct blob_shape) { policy->k, policy->m, policy_unit(policy), policy->erasure };
    w->ring = ring_ref((struct ring *)ring);
    w->deadline = env_now(client->env) + BLOB_TRANSFER_MAX_S * NS_PER_S;
    if (deadline < w->deadline)
        w->deadline = deadline;
    memcpy(w->owner_shard, owner_shard->id, SHARD_ID_BYTES);
    if (owner_name.size)
        memcpy(w->owner_name, owner_name.data, owner_name.size);
    w->owner_name_size = owner_name.size;
    if (policy->erasure)
        rc = blob_ec(client, policy->k, policy->m, &w->ec, err);
    if (rc) {
        blob_writer_free(w);
        return rc;
    }
    *ret_writer = w;
    return 0;
}

void blob_writer_expect(struct blob_writer *w, uint64_t bytes)
{
    w->expected = bytes / shape_segment(&w->shape);
}

void blob_writer_probe(struct blob_writer *w)
{
    w->probe = true;
}

void blob_writer_id(struct blob_writer *w, const uint8_t id[BLOB_ID_BYTES])
{
    assert(!w->first);
    memcpy(w->given_id, id, BLOB_ID_BYTES);
    w->id_given = w->urgent = true;
}

void blob_writer_once(struct blob_writer *w)
{
    assert(!w->mends);
    w->once = true;
}

void blob_writer_urgent(struct blob_writer *w)
{
    w->urgent = true;
}

void blob_writer_use_reserve(struct blob_writer *w)
{
    w->use_reserve = true;
}

void blob_writer_mend(struct blob_writer *w, const uint8_t id[BLOB_ID_BYTES], uint32_t want, const uint16_t *device)
{
    blob_writer_id(w, id);
    w->mends = want;
    for (uint32_t i = 0; i < shape_fragments(&w->shape); i++)
        w->place[i] = want >> i & 1 ? device[i] : RING_NONE;
}

WAITS int blob_writer_resume(struct blob_writer *w, uint32_t segment)
{
    assert(w->mends && !w->first);
    int rc = start_run(w);
    if (rc == 0)
        w->last->segments = segment;
    return rc;
}

WAITS int blob_writer_drain(struct blob_writer *w)
{
    assert(w->stage.bytes == shape_segment(&w->shape));
    int rc = segment_send(w, false);
    while (rc == 0 && w->flights > 0)
        rc = settle_one(w);
    return rc;
}

uint32_t blob_writer_lost(const struct blob_writer *w)
{
    return w->last ? (uint32_t)(w->mends & ~w->last->at.alive) : 0;
}

void blob_writer_slots(struct blob_writer *w, const uint8_t id[BLOB_ID_BYTES], struct blob_places *places, uint64_t slots)
{
    blob_writer_id(w, id);
    w->mends = slots;
    w->adds_to = places;
    w->use_reserve = places->use_reserve;
}

WAITS int blob_write(struct blob_writer *w, struct buf *buf, uint32_t offset, uint32_t size, struct error *err)
{
    assert(!w->finished && offset <= buf->capacity && size <= buf->capacity - offset);
    buf_ref(buf);   /* The caller may let go of it while we wait. */
    while (size > 0 && !w->failed) {
        int n;

        /* A full stage is sent only when more comes: the last segment carries the end with it. */
        if (w->stage.bytes == shape_segment(&w->shape) && segment_send(w, false))
            break;
        n = blob_stage_add(&w->stage, w->shape.unit, buf, offset, size);
        if (n < 0) {
            give_up(w, n, "no memory for a segment");
            break;
        }
        offset += (uint32_t)n;
        size -= (uint32_t)n;
    }
    buf_unref(buf);
    return w->failed ? failure(w, err) : 0;
}

static int make_extents(const struct blob_writer *w, struct arena *arena, Rs__Extent ***ret_extents, size_t *ret_count)
{
    size_t       count = 0, i = 0;
    Rs__Extent **extents;

    for (const struct run *run = w->first; run; run = run->next)
        count++;
    extents = arena_array(arena, Rs__Extent *, count + 1);
    if (!extents)
        return -ENOMEM;
    for (const struct run *run = w->first; run; run = run->next) {
        Rs__Extent *e = arena_new(arena, Rs__Extent);
        uint32_t    n = shape_fragments(&w->shape);

        if (!e)
            return -ENOMEM;
        rs__extent__init(e);
        e->blob = (ProtobufCBinaryData) { BLOB_ID_BYTES, arena_alloc(arena, BLOB_ID_BYTES) };
        e->devices = arena_array(arena, uint32_t, n);
        if (!e->blob.data || !e->devices)
            return -ENOMEM;
        memcpy(e->blob.data, run->id, BLOB_ID_BYTES);
        e->size = run->bytes;
        e->policy = w->policy.index;
        e->k = w->shape.k;
        e->m = w->shape.m;
        e->erasure = w->shape.erasure;
        e->unit = w->shape.unit;
        e->n_devices = n;
        blob_places_list(&run->at, e->devices);
        extents[i++] = e;
    }
    *ret_extents = extents;
    *ret_count = count;
    return 0;
}

/* Fragments are missing, share a device, or have second copies. */
static bool is_degraded(const struct blob_writer *w, const struct run *run)
{
    if (run->at.count != shape_fragments(&w->shape) || slots_alive(run) != run->at.count)
        return true;
    for (uint32_t i = 0; i < run->at.count; i++)
        for (uint32_t other = 0; other < i; other++)
            if (run->at.device[other] == run->at.device[i])
                return true;
    return false;
}

/* Nothing is acknowledged without this. */
WAITS static int complete_runs(struct blob_writer *w, Rs__Extent **extents, struct error *err)
{
    struct blob_recopy job = { .client = w->client, .owner_name = slice_of(w->owner_name, w->owner_name_size), .deadline = w->deadline };

    memcpy(job.owner_shard.id, w->owner_shard, SHARD_ID_BYTES);
    for (struct run *run = w->first; run; run = run->next) {
        job.extent = *extents++;
        job.places = &run->at;
        job.refused = run->refused;
        int rc = blob_recopy(&job, err);
        if (rc)
            return rc;
        counter_add(blob_writes_degraded, !w->probe && is_degraded(w, run));
    }
    return 0;
}

WAITS int blob_writer_finish(struct blob_writer *w, struct arena *arena, Rs__Extent ***ret_extents, size_t *ret_count,
                             struct error *err)
{
    int rc = w->failed;

    if (rc == 0 && w->stage.bytes > 0)
        rc = segment_send(w, true);
    while (rc == 0 && w->flights > 0)
        rc = settle_one(w);
    for (struct run *run = w->first; run && rc == 0; run = run->next)
        if (run->state == RUN_SYNCING)
            rc = sync_wait(w, run);
    if (rc)
        return failure(w, err);
    rc = make_extents(w, arena, ret_extents, ret_count);
    if (rc)
        return error_set(err, rc, "no memory for the extents");
    rc = w->mends ? 0 : complete_runs(w, *ret_extents, err);
    w->finished = rc == 0;
    return rc;
}

/* By the newest ring: a slow upload may have begun under another. */
static bool is_home(const struct blob_writer *w, const struct run *run)
{
    const struct ring *ring = w->client->directory.ring(w->client->directory.ctx, w->policy.index);

    ring = ring ? ring : w->ring;
    return blob_places_home(&run->at, ring, ring_partition(ring, slice_of(run->id, BLOB_ID_BYTES)));
}

WAITS struct blob_writer *blob_writer_free(struct blob_writer *w)
{
    if (!w)
        return NULL;
    w->closer = task_self();
    while (w->encoding > 0)   /* They use what is freed below. */
        task_park_shielded();
    for (; w->flights > 0; w->flights--) {
        rpc_fan_close(&w->flight[w->flight_first].fan);
        blob_segment_free(w->flight[w->flight_first].kept);
        w->flight_first = (w->flight_first + 1) % SEGMENTS_IN_FLIGHT;
    }
    for (struct run *run = w->first, *next; run; run = next) {
        next = run->next;
        if (run->state == RUN_SYNCING)
            rpc_fan_close(&run->fan);
        /* A given id may be written again after a failure, and a deletion that came late would take those fragments. */
        if (!w->finished && run->segments > 0 && (!w->id_given || w->once))
            blob_places_tell(w->client, &run->at, UINT64_MAX, run->id, run->epoch, BLOB_ABANDONED);
        if (w->finished && run->deferred)   /* Only now: what no row names yet is given to nobody. */
            blob_places_tell(w->client, &run->at, run->deferred, run->id, run->epoch, BLOB_DEFERRED);
        if (w->finished && !w->mends && (is_degraded(w, run) || (!run->deferred && !is_home(w, run))))
            blob_places_tell(w->client, &run->at, run->at.alive, run->id, run->epoch, BLOB_INCOMPLETE);
        free(run);
    }
    blob_stage_clear(&w->stage);
    blob_alive_leave(w->client, &w->alive);
    ring_unref(w->ring);
    free(w->owner_name);
    free(w);
    return NULL;
}
