/* storage/repair/mend_blob.c - making one blob whole.
 *
 * What is here already, a copy or the very fragment that is missing, is sent as it is, chunk by chunk. Other fragments of an
 * erasure-coded blob are computed: the blob is read, verified, and written again, of which only what is missing leaves. */
#include <string.h>

#include "base/counter.h"
#include "base/log.h"
#include "storage/blob/blob_resume.h"
#include "storage/repair/mend_private.h"
#include "storage/device/mutant.h"

COUNTER(mend_fragments_copied, "Copies and fragments written to the devices where they belong, as they were here.");
COUNTER(mend_fragments_rebuilt, "Fragments computed anew from the others and written where they belong.");
COUNTER(mend_bytes, "Bytes of these.");
COUNTER(mend_blobs_unnamed, "Blobs with fragments missing that were left alone because no row names them.");
COUNTER(mend_blobs_short, "Blobs that a row names, seen with too few fragments to compute the others.");
COUNTER(mend_blobs_failed, "Tries to make a blob whole that failed and are repeated.");

enum { PUSH_WINDOW = 4, ASK_WRITER_MS = 1000, HEDGE_DELAY_MS = 10000 };

static int64_t step_deadline(const struct mend *mend)
{
    return env_now(mend->env) + MEND_STEP_MS * NS_PER_MS;
}

/* --- As it is. --- */

static struct rpc_message *chunk_message(uint16_t device, const struct volume_record *r, const struct buf_part *part, bool sync)
{
    struct rpc_message *message = rpc_message_new();
    Rs__BlobWrite      *head = message ? arena_new(&message->arena, Rs__BlobWrite) : NULL;
    Rs__BlobChunk      *chunk = head ? arena_new(&message->arena, Rs__BlobChunk) : NULL;
    struct slice        blob, shard, name, checksums;

    if (!chunk || rpc_message_add(message, part->buf, part->offset, part->size))
        return rpc_message_unref(message);
    blob = arena_dup(&message->arena, slice_of(r->blob, 16));
    shard = arena_dup(&message->arena, slice_of(r->owner_shard, SHARD_ID_BYTES));
    name = arena_dup(&message->arena, r->owner_name);
    checksums = arena_dup(&message->arena, slice_of(r->checksum, chunk_blocks(r->length) * sizeof r->checksum[0]));
    if (!blob.data || !shard.data || !checksums.data || (r->owner_name.size && !name.data))
        return rpc_message_unref(message);
    rs__blob_write__init(head);
    rs__blob_chunk__init(chunk);
    head->device = device;
    head->chunk = chunk;
    head->sync = sync;
    chunk->blob = (ProtobufCBinaryData) { 16, (uint8_t *)blob.data };
    chunk->fragment = r->fragment;
    chunk->segment = r->segment;
    chunk->segment_bytes = r->segment_bytes;
    chunk->segment_checksum = r->segment_checksum;
    chunk->checksums = (uint64_t *)checksums.data;
    chunk->n_checksums = chunk_blocks(r->length);
    chunk->k = r->k;
    chunk->m = r->m;
    chunk->erasure = r->erasure;
    chunk->unit = r->unit;
    chunk->policy = r->policy;
    chunk->owner_shard = (ProtobufCBinaryData) { shard.size, (uint8_t *)shard.data };
    chunk->owner_name = (ProtobufCBinaryData) { name.size, (uint8_t *)name.data };
    message->head = &head->base;
    return message;
}

WAITS static int sync_call(struct mend *mend, const struct mend_look *look, uint32_t fragment, const struct ring_device *device)
{
    struct rpc_message *message = rpc_message_new();
    Rs__BlobSync       *head = message ? arena_new(&message->arena, Rs__BlobSync) : NULL;
    struct slice        blob = head ? arena_dup(&message->arena, slice_of(look->blob, 16)) : SLICE_NONE;
    int                 rc = blob.data ? 0 : -ENOMEM;

    if (rc == 0) {
        rs__blob_sync__init(head);
        head->device = device->id;
        head->blob = (ProtobufCBinaryData) { 16, (uint8_t *)blob.data };
        head->fragment = fragment;
        head->chunks = look->end;
        message->head = &head->base;
        rc = rpc_call(mend->o.rpc, device->node, METHOD_BLOB_SYNC, look->epoch, message, step_deadline(mend), NULL, NULL);
    }
    rpc_message_unref(message);
    return rc;
}

/* One answer. */
WAITS static int push_settle(struct rpc_fan *fan)
{
    const struct rpc_reply *reply;
    int                     rc = rpc_fan_next(fan, fan->deadline, &reply);

    if (rc)
        return rc;
    rc = reply->code;
    rpc_fan_forget(fan, reply);
    return rc;
}

/* A step of push(). The context is the number of the fragment here. */
WAITS static int push_segments(struct mend_transfer *t, uint32_t first, uint32_t end)
{
    struct mend              *mend = t->mend;
    const struct mend_look   *look = t->look;
    uint8_t                   to = (uint8_t)__builtin_ctz(t->want);
    const struct ring_device *known = mend_target(mend, look, to);
    struct ring_device        device = known ? *known : (struct ring_device) { 0 };   /* The ring may go while we wait. */
    struct chunk_id           id = { .fragment = *(const uint8_t *)t->ctx };
    struct rpc_fan            fan;
    uint32_t                  flying = 0;
    uint64_t                  bytes = 0;
    bool                      unreadable = false;
    int                       rc = known ? 0 : -EAGAIN;

    memcpy(id.blob, look->blob, 16);
    rpc_fan_open(&fan, mend->o.rpc, step_deadline(mend));
    for (id.segment = first; id.segment < end && rc == 0; id.segment++) {
        struct volume_record record;
        struct rpc_message  *message;
        struct buf_part      part;

        uint32_t ahead = look->kind.erasure ? (t->slow ? end : look->end) - id.segment - 1 : 0;
        rc = blob_store_read_on(t->d->device->blobs, &id, ahead, true, &part, &record, &(bool) { false });
        unreadable = rc != 0;
        if (unreadable)
            break;
        record.fragment = to;
        record.policy = (uint8_t)(look->policy + 1);
        record.owner_name = t->owner->name;
        bytes += part.size;
        message = chunk_message(device.id, &record, &part, look->end == 1);
        rc = message ? 0 : -ENOMEM;
        if (rc == 0 && !t->stepwise)
            rc = mend_pace(mend, part.size);
        buf_unref(part.buf);
        if (rc == 0) {
            rpc_fan_send(&fan, id.segment, device.node, METHOD_BLOB_WRITE, look->epoch, message);
            if (++flying == PUSH_WINDOW) {
                flying--;
                rc = push_settle(&fan);
            }
        }
        rpc_message_unref(message);
    }
    for (; flying > 0 && rc == 0; flying--)
        rc = push_settle(&fan);
    rpc_fan_close(&fan);
    if (rc == 0 && end == look->end && end > 1)
        rc = sync_call(mend, look, to, &device);
    if (rc && !unreadable)
        t->lost = t->want;
    if (rc == 0) {
        counter_add(mend_fragments_copied, end == look->end);
        counter_add(mend_bytes, bytes);
        mend->bytes += bytes;
    }
    return rc;
}

/* Sends fragment 'from' of this device to where fragment 'to' belongs: the same one, or another copy. */
WAITS static int push(struct mend *mend, struct mend_device *d, const struct mend_look *look, const struct blob_owner *owner,
                      uint8_t from, uint8_t to)
{
    struct mend_transfer transfer = { .mend = mend, .d = d, .look = look, .owner = owner, .want = UINT32_C(1) << to, .sources = 1,
                                      .step = push_segments, .ctx = &from };

    return mend_transfer_run(&transfer);
}

/* --- Anew. --- */

/* Who has the fragment whole: its target, else another that was asked, else this device. RING_NONE: nobody. */
static uint16_t holder_of(const struct mend_device *d, const struct mend_look *look, uint32_t fragment)
{
    if (look->have >> fragment & 1)
        return look->target[fragment];
    for (uint32_t slot = 0; slot < look->slots; slot++)
        if (look->held[slot] >> fragment & 1)
            return look->target[slot];
    return look->here >> fragment & 1 ? d->device->id : RING_NONE;
}

/* Bytes of the blob in its last segment, from any device that has a fragment. */
WAITS static int last_segment(struct mend *mend, const struct mend_device *d, const struct mend_look *look, uint32_t *ret_bytes)
{
    uint32_t                  fragment = (uint32_t)__builtin_ctz(look->have ? look->have : look->anywhere);
    const struct ring        *ring = mend->o.directory.ring(mend->o.directory.ctx, look->policy);
    const struct ring_device *device = ring ? ring_device(ring, holder_of(d, look, fragment)) : NULL;
    struct rpc_message       *message = rpc_message_new(), *reply = NULL;
    Rs__BlobRead             *head = message ? arena_new(&message->arena, Rs__BlobRead) : NULL;
    struct slice              blob = head ? arena_dup(&message->arena, slice_of(look->blob, 16)) : SLICE_NONE;
    int                       rc = !blob.data ? -ENOMEM : device ? 0 : -EAGAIN;

    if (rc == 0) {
        rs__blob_read__init(head);
        head->device = device->id;
        head->blob = (ProtobufCBinaryData) { 16, (uint8_t *)blob.data };
        head->fragment = fragment;
        head->segment = look->end - 1;
        head->size = 1;
        message->head = &head->base;
        rc = rpc_call(mend->o.rpc, device->node, METHOD_BLOB_READ, look->epoch, message,
                      env_now(mend->env) + MEND_CALL_MS * NS_PER_MS, &reply, NULL);
    }
    if (rc == 0 && (!reply || !reply->head))
        rc = -E_CORRUPT;
    if (rc == 0)
        *ret_bytes = ((const Rs__BlobReadReply *)reply->head)->segment_bytes;
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}

struct rebuild {
    struct policy       policy;
    Rs__Extent          extent;
    uint32_t            devices[POLICY_FRAGMENTS_MAX];
    struct blob_writer *writer;   /* From the first step on. */
};

/* Reads a range of the blob and gives it to the writer. */
WAITS static int pump(struct mend_transfer *t, uint64_t offset, uint64_t size)
{
    struct rebuild     *job = t->ctx;
    Rs__Extent         *extent = &job->extent;
    struct blob_reader *reader;
    struct buf_part     part;
    int rc = blob_reader_new(t->mend->o.blobs, &extent, 1, offset, size, step_deadline(t->mend), &reader, NULL);

    if (rc)
        return rc;
    if (!t->slow)
        blob_reader_read_on(reader);
    if (t->stepwise)
        blob_reader_delay_hedges(reader, HEDGE_DELAY_MS * NS_PER_MS);
    while ((rc = blob_read(reader, &part, NULL)) == 0 && part.size > 0) {
        if (!t->stepwise)
            rc = mend_pace(t->mend, part.size * (uint64_t)__builtin_popcount(t->want) / extent->k);
        if (rc == 0)
            rc = blob_write(job->writer, part.buf, part.offset, part.size, NULL);
        buf_unref(part.buf);
        if (rc)
            break;
    }
    blob_reader_free(reader);
    return rc;
}

/* The writer needs no deadline: it gives up a device that does not answer for a chunk. */
WAITS static int open_writer(struct mend_transfer *t, uint32_t segment)
{
    struct rebuild *job = t->ctx;
    struct shard    shard = { 0 };

    memcpy(shard.id, t->owner->shard, SHARD_ID_BYTES);
    int rc = blob_writer_new(t->mend->o.blobs, &job->policy, &shard, t->owner->name, TASK_FOREVER, &job->writer, NULL);
    if (rc)
        return rc;
    blob_writer_expect(job->writer, job->extent.size);
    blob_writer_mend(job->writer, t->look->blob, t->want, t->look->target);
    return segment ? blob_writer_resume(job->writer, segment) : 0;
}

/* 0: the fragments that the writer has not lost are durable. */
WAITS static int finish_writer(struct mend_transfer *t)
{
    struct rebuild *job = t->ctx;
    Rs__Extent    **written;
    struct arena    arena;
    size_t          count = 0;
    uint32_t        done = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = blob_writer_finish(job->writer, &arena, &written, &count, NULL);
    for (uint32_t f = 0; rc == 0 && count == 1 && f < t->look->fragments; f++)
        done |= (uint32_t)(written[0]->devices[f] != RING_NONE) << f;
    arena_done(&arena);
    counter_add(mend_fragments_rebuilt, __builtin_popcount(done));
    return rc == 0 && (t->want & ~done & ~blob_writer_lost(job->writer)) ? -EAGAIN : rc;
}

/* A step of rebuild(). */
WAITS static int rebuild_segments(struct mend_transfer *t, uint32_t first, uint32_t end)
{
    struct rebuild *job = t->ctx;
    bool            last = end == t->look->end;
    uint64_t        segment = (uint64_t)job->extent.k * job->extent.unit;
    uint64_t        size = (last ? job->extent.size : end * segment) - first * segment;
    uint64_t        room = size * 2 < MEND_ROOM_BYTES / 2 ? size * 2 : MEND_ROOM_BYTES / 2;
    int             rc = mend_room_take(t->mend, room, step_deadline(t->mend));

    if (rc)
        return rc;
    if (!job->writer)
        rc = open_writer(t, first);
    if (rc == 0)
        rc = pump(t, first * segment, size);
    if (rc == 0)
        rc = last ? finish_writer(t) : blob_writer_drain(job->writer);
    mend_room_give(t->mend, room);
    if (job->writer)
        t->lost = blob_writer_lost(job->writer);
    if (rc == 0) {
        uint64_t bytes = size / job->extent.k * (uint32_t)__builtin_popcount(t->want & ~t->lost);

        counter_add(mend_bytes, bytes);
        t->mend->bytes += bytes;
    }
    return rc;
}

/* Computes the fragments in 'want'; 0 when all of them are durable. */
WAITS static int rebuild(struct mend *mend, struct mend_device *d, const struct mend_look *look, const struct blob_owner *owner,
                         uint32_t want)
{
    const struct policy *known = mend->o.directory.policy(mend->o.directory.ctx, look->policy);
    struct rebuild       job = { .policy = known ? *known : (struct policy) { 0 }, .extent = RS__EXTENT__INIT };
    struct mend_transfer transfer = { .mend = mend, .d = d, .look = look, .owner = owner, .want = want, .sources = look->kind.k,
                                      .step = rebuild_segments, .ctx = &job };
    Rs__Extent          *extent = &job.extent;
    uint32_t             last = owner->segment_bytes;
    int                  rc = known && look->anywhere ? 0 : -EAGAIN;

    if (rc == 0 && owner->segment != look->end - 1)
        rc = last_segment(mend, d, look, &last);
    if (rc)
        return rc;
    job.policy.k = look->kind.k;
    extent->blob = (ProtobufCBinaryData) { 16, (uint8_t *)look->blob };
    extent->policy = look->policy;
    extent->k = look->kind.k;
    extent->m = look->kind.m;
    extent->erasure = true;
    extent->unit = policy_unit(&job.policy);
    extent->size = (uint64_t)(look->end - 1) * extent->k * extent->unit + last;
    extent->devices = job.devices;
    extent->n_devices = look->fragments;
    for (uint32_t f = 0; f < look->fragments; f++)
        job.devices[f] = holder_of(d, look, f);
    rc = mend_transfer_run(&transfer);
    blob_writer_free(job.writer);
    return rc;
}

/* --- Both. --- */

static uint32_t to_write(const struct mend_look *look, bool late)
{
    return mend_all(look) & ~look->have & look->reach & ~(late ? 0 : look->moves & ~look->here);
}

/* Writes what is missing and can be written now; 0 when all of that is durable. What another device is about to send is left to it
 * unless it had time. -ENOENT: there is nothing to do for this device. */
WAITS static int mend_fragments(struct mend *mend, struct mend_device *d, const struct mend_look *look,
                                const struct blob_owner *owner, bool late)
{
    uint32_t want = to_write(look, late);
    int      rc = want ? 0 : -ENOENT;

    for (uint8_t f = 0; f < look->fragments; f++) {
        bool as_it_is = look->kind.erasure ? look->here >> f & 1 : look->here != 0;
        int  one;

        if (!(want >> f & 1) || !as_it_is)
            continue;
        one = push(mend, d, look, owner, look->kind.erasure ? f : (uint8_t)__builtin_ctz(look->here), f);
        if (mutant(MUTANT_MEND_DROP_EARLY) && one == 0 && look->here >> f & 1)
            blob_store_drop(d->device->blobs, look->blob, f);
        rc = rc ? rc : one;
        want &= ~(UINT32_C(1) << f);
    }
    if (want && !look->kind.erasure)
        return -ENOENT;   /* What is here is not whole: others have to do it. */
    if (want && (uint32_t)__builtin_popcount(look->anywhere) < look->kind.k) {
        counter_inc(mend_blobs_short);
        return rc ? rc : -E_GONE;
    }
    if (want) {
        int one = rebuild(mend, d, look, owner, want);

        rc = rc ? rc : one;
    }
    return rc;
}

WAITS int mend_look_again(struct mend *mend, struct mend_device *d, const uint8_t blob[16],
                          struct mend_look *ret_look)
{
    int rc = mend_look_here(mend, d, blob, ret_look);

    return rc ? rc : mend_ask(mend, d, ret_look, 1);
}

WAITS static int ask_if_named(struct mend *mend, const uint8_t blob[16], const struct blob_owner *owner, bool *ret_named)
{
    *ret_named = true;
    int rc = mend->o.named ? mend->o.named(mend->o.ctx, blob, owner, ret_named) : 0;
    if (rc != -EAGAIN)
        return rc;
    *ret_named = true;   /* A device that may have the row is away: in doubt the blob is needed. If not, gc_orphan.c finds it. */
    return 0;
}

/* Does a row name it? Fills 'ret_owner'. */
WAITS static int find_owner(struct mend *mend, const struct mend_device *d, const uint8_t blob[16], struct arena *arena,
                            struct blob_owner *ret_owner, bool *ret_named)
{
    int rc = blob_store_owner(d->device->blobs, blob, arena, ret_owner);

    return rc ? rc : ask_if_named(mend, blob, ret_owner, ret_named);
}

/* Is the fragment here one run, which will probably be wanted at once? */
static bool is_worth_reading_ahead(const struct mend *mend, const struct mend_device *d, const struct mend_look *look)
{
    if (!look->kind.erasure || look->end <= MEND_SHORT_SEGMENTS || look->end > VOLUME_RUN_CHUNKS)
        return false;
    if (!look->here || __builtin_popcount(look->anywhere) < look->kind.k)
        return false;
    return blob_store_seeks(d->device->blobs) && !d->met_garbage && !mend_has_rate_limit(mend);
}

/* As find_owner(), but one seek gets both the owner and the fragment. The wait for the window comes first,
 * because the drive keeps a run only for seconds. */
WAITS static int find_owner_to_send(struct mend *mend, struct mend_device *d, struct mend_look *look, struct arena *arena,
                                    struct blob_owner *ret_owner, bool *ret_named)
{
    uint32_t             want = to_write(look, false), copied = want & look->here;
    struct mend_transfer transfer = { .mend = mend, .d = d, .look = look, .want = copied ? copied : want, .sources = copied ? 1 : look->kind.k };

    if (!want || !is_worth_reading_ahead(mend, d, look) || !mend_transfer_hold_room(&transfer))
        return find_owner(mend, d, look->blob, arena, ret_owner, ret_named);
    struct chunk_id last = { .fragment = (uint8_t)__builtin_ctz(copied ? copied : look->here), .segment = look->end - 1 };
    memcpy(last.blob, look->blob, BLOB_ID_BYTES);
    struct flow former = task_set_class(mend_transfer_class(&transfer));
    int rc = blob_store_owner_read_ahead(d->device->blobs, &last, arena, ret_owner);
    task_set_flow(former);
    look->read_ahead = true;
    mend_transfer_release_room(&transfer);   /* A row that answers late must not hold up other transfers. */
    return rc ? rc : ask_if_named(mend, look->blob, ret_owner, ret_named);
}

WAITS bool mend_needed(struct mend *mend, const struct mend_device *d, const uint8_t blob[16])
{
    struct blob_owner owner;
    struct arena      arena;
    bool              named;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = find_owner(mend, d, blob, &arena, &owner, &named);
    arena_done(&arena);
    return rc || named;
}

/* Garbage stays for minutes, and is costly to prove. The writer is asked first: an upload has no row until it ends. */
WAITS bool mend_forget(struct mend *mend, struct mend_device *d, const uint8_t blob[16])
{
    int64_t           deadline = env_now(mend->env) + ASK_WRITER_MS * NS_PER_MS;
    struct blob_floor writers;

    if (!mend->o.named || blob_id_node(blob) == 0 || blob_floor(mend->o.blobs, blob_id_node(blob), deadline, &writers, NULL))
        return false;
    if (blob_id_time(blob) >= writers.before || mend_needed(mend, d, blob))
        return false;
    return mend_backlog_set(d, blob, false) == 0;
}

WAITS enum mend_need mend_current(struct mend *mend, const struct mend_device *d, const uint8_t blob[16])
{
    struct blob_owner owner;
    struct arena      arena;
    bool              named = false;

    if (!mend->o.current)
        return mend_needed(mend, d, blob) ? MEND_NEEDED : MEND_UNNEEDED;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = blob_store_owner(d->device->blobs, blob, &arena, &owner);
    bool deleted = rc == -ENOENT;
    if (rc == 0)
        rc = mend->o.current(mend->o.ctx, blob, &owner, &named);
    arena_done(&arena);
    if (rc && !deleted)
        return MEND_NEED_UNKNOWN;
    return named ? MEND_NEEDED : MEND_UNNEEDED;
}

WAITS static int give(struct mend *mend, struct mend_device *d, struct mend_look *look, bool late, struct mend_outcome *outcome)
{
    struct blob_owner owner;
    struct arena      arena;
    bool              named;
    int               rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (late)   /* Another device may be sending it. */
        rc = find_owner(mend, d, look->blob, &arena, &owner, &named);
    else
        rc = find_owner_to_send(mend, d, look, &arena, &owner, &named);
    d->met_garbage = rc == 0 && !named;
    if (rc == 0 && !named) {
        counter_inc(mend_blobs_unnamed);
        outcome->joins = false;   /* Nobody will miss it. */
        outcome->unneeded = true;
        rc = -ENOENT;
    } else if (rc == 0) {
        rc = mend_fragments(mend, d, look, &owner, late);
        outcome->wrote = outcome->wrote || rc == 0;
        if (rc == -E_GONE) {   /* No ring can wait for it. */
            outcome->joins = false;
            rc = -ENOENT;
        }
    }
    arena_done(&arena);
    return rc;
}

WAITS struct mend_outcome mend_blob(struct mend *mend, struct mend_device *d, const uint8_t blob[16], bool late)
{
    struct mend_outcome outcome = { 0 };
    struct mend_look    look;
    int                 rc = 0;

    for (int round = 0; rc == 0; round++) {
        uint32_t missing;

        rc = mend_look_again(mend, d, blob, &look);
        outcome.unneeded = rc == -ENOENT;
        if (rc)
            break;
        missing = mend_all(&look) & ~look.have;
        outcome.joins = missing & look.joins;
        outcome.policy = look.policy;
        if (missing == 0) {
            rc = look.strays ? mend_drop(mend, d, &look) : 0;
            outcome.complete = rc == 0;
            break;
        }
        if ((missing & look.reach) == 0)
            return outcome;   /* It stays in the backlog until its device is back. */
        rc = round < 2 ? give(mend, d, &look, late, &outcome) : -EAGAIN;
        if (rc == 0 && !look.strays && missing == to_write(&look, late)) {   /* All are durable: no need to ask again. */
            outcome.joins = false;
            outcome.complete = true;
            break;
        }
    }
    outcome.yielded = rc == -EINPROGRESS;
    if (rc == 0 || rc == -ENOENT || outcome.yielded)   /* Gone meanwhile, or nothing that this device can do. */
        return outcome;
    counter_inc(mend_blobs_failed);
    log_debug("mend.blob", "device=%u code=%s", d->device->id, error_name(rc));
    outcome.failed = true;
    return outcome;
}
