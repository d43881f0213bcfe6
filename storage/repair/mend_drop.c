/* storage/repair/mend_drop.c - a fragment that is not in its place goes when all are in theirs; and the RPC method by which devices say
 * what they have.
 *
 * Two devices that see different rings might each take the other for the place where a fragment belongs, and both drop it. That can't
 * happen:
 *
 *   - Only a device outside of the blob's set drops, and only after every device of the set has said that its fragment is whole; that
 *     of the fragment itself has read it back from its disk and verified it.
 *   - Who is asked for such a proof under epoch e remembers e. From then on this process drops nothing under a ring older than e, and what
 *     it is just about to drop is not there any more. So whoever is relied upon under e stays until he has a proof under a newer
 *     ring himself, and that one rests on devices that are relied upon under that ring.
 *   - Who knows a newer ring than that of the question says so, and nothing is dropped.
 *
 * A process that starts reads the newest rings before it opens devices, so it may forget what it promised. */
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "storage/repair/mend_private.h"
#include "storage/device/mutant.h"

COUNTER(mend_fragments_dropped, "Fragments dropped because they belong elsewhere and all of their blob are in place.");
COUNTER(mend_drops_refused, "Fragments kept because a newer ring was met on the way.");

/* --- Answering. --- */

static bool is_dropping(const struct mend *mend, uint16_t device, const uint8_t *blob)
{
    for (uint32_t i = 0; i < MEND_DROPPING_MAX; i++)
        if (mend->dropping[i].used && mend->dropping[i].device == device && memcmp(mend->dropping[i].blob, blob, 16) == 0)
            return true;
    return false;
}

/* Every chunk of a fragment, from the disk. */
WAITS static bool reads_well(struct blob_store *store, const uint8_t *blob, uint8_t fragment, uint32_t end)
{
    struct chunk_id id = { .fragment = fragment };

    memcpy(id.blob, blob, 16);
    for (id.segment = 0; id.segment < end; id.segment++) {
        struct volume_record record;
        struct buf_part      part;

        if (blob_store_read(store, &id, 0, 0, &part, &record))
            return false;
        buf_unref(part.buf);
    }
    return true;
}

WAITS static int answer(struct mend *mend, struct device *device, const Rs__BlobHave *head, uint32_t *ret_whole)
{
    uint32_t       count = (uint32_t)(head->blobs.len / 16);
    const uint8_t (*blob)[16] = (const uint8_t (*)[16])head->blobs.data;
    bool           dropping = false;
    int            rc;

    if (head->prove) {   /* Before anything is looked at. */
        if (head->epoch > mend->seen[head->policy])
            mend->seen[head->policy] = head->epoch;
        dropping = is_dropping(mend, device->id, blob[0]);
    }
    rc = blob_store_holds(device->blobs, blob, head->ends, count, ret_whole);
    if (rc || !head->prove)
        return rc;
    for (uint8_t f = 0; f < POLICY_FRAGMENTS_MAX; f++)
        if ((head->read & ret_whole[0]) >> f & 1 && !reads_well(device->blobs, blob[0], f, head->ends[0]))
            ret_whole[0] &= ~(UINT32_C(1) << f);
    if (dropping)
        ret_whole[0] = 0;
    return 0;
}

static struct mend_device *find_device(const struct mend *mend, uint32_t id)
{
    for (uint32_t i = 0; i < mend->count; i++)
        if (mend->device[i]->device->id == id)
            return mend->device[i];
    return NULL;
}

/* Another device has lost something of these blobs. */
WAITS static void take_hints(struct mend *mend, const struct device *device, const Rs__BlobHave *head, const uint32_t *whole)
{
    struct mend_device *d = find_device(mend, device->id);

    for (uint32_t i = 0; d && i < head->n_ends; i++)
        if (whole[i])
            mend_note(mend, d, head->blobs.data + i * 16, 0);
}

WAITS static int have(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct mend        *mend = ctx;
    const Rs__BlobHave *head = (const Rs__BlobHave *)request->message->head;
    uint32_t            count = (uint32_t)(head->blobs.len / 16);
    struct device      *device = head->device < RING_NONE ? storage_service_device(mend->o.service, (uint16_t)head->device) : NULL;
    Rs__BlobHaveReply  *r = arena_new(&reply->arena, Rs__BlobHaveReply);
    const struct ring  *ring;
    int                 rc;

    if (!device || device->state != DEVICE_IN_SERVICE)
        return error_set(err, -E_DEVICE, "device %u is not here, or out of service", head->device);
    if (head->blobs.len % 16 || count != head->n_ends || count == 0 || count > MEND_BATCH * POLICY_FRAGMENTS_MAX ||
        head->policy >= POLICIES_MAX || ((head->prove || head->claim) && count != 1) ||
        (head->claim && head->claim->fragment >= POLICY_FRAGMENTS_MAX))
        return error_set(err, -E_SYNTAX, "a question that contradicts itself");
    if (!r)
        return -ENOMEM;
    rs__blob_have_reply__init(r);
    r->whole = arena_array(&reply->arena, uint32_t, count);
    if (!r->whole)
        return -ENOMEM;
    struct mend_device *claimed = head->claim ? find_device(mend, device->id) : NULL;
    if (claimed) {
        r->claim = arena_new(&reply->arena, Rs__BlobClaimReply);
        if (!r->claim)
            return -ENOMEM;
        mend_claim_answer(claimed, head->blobs.data, head->claim, r->claim);
    }
    rc = answer(mend, device, head, r->whole);
    if (rc)
        return rc;
    if (head->missed)
        take_hints(mend, device, head, r->whole);
    r->n_whole = count;
    r->full = device->full;
    ring = head->prove ? mend->o.directory.ring(mend->o.directory.ctx, (uint16_t)head->policy) : NULL;
    r->epoch = ring ? ring_epoch(ring) : 0;
    reply->head = &r->base;
    return 0;
}

WAITS static int handle_have(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct mend *mend = ctx;
    int          rc;

    if (!mend || mend->stopping)
        return error_set(err, -E_UNAVAILABLE, "this process is ending");
    mend->serving++;
    rc = have(mend, request, reply, err);
    if (--mend->serving == 0 && mend->closer)
        task_unpark(mend->closer);
    return rc;
}

WAITS static int handle_forward(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    struct mend          *mend = ctx;
    const Rs__BlobDelete *head = (const Rs__BlobDelete *)request->message->head;

    (void)reply;
    if (!head || head->blob.len != BLOB_ID_BYTES)
        return error_set(err, -E_SYNTAX, "no blob is named");
    struct mend_device *d = !mend || mend->stopping ? NULL : find_device(mend, head->device);
    if (!d)
        return error_set(err, -E_DEVICE, "device %u is not here", head->device);
    mend->serving++;
    int rc = head->incomplete ? mend_note(mend, d, head->blob.data, mend_soon_ms(mend)) : mend_forward(mend, d, head->blob.data);
    if (--mend->serving == 0 && mend->closer)
        task_unpark(mend->closer);
    return rc;
}

static void register_methods(struct rpc *rpc, rpc_handler on_forward, rpc_handler on_have, struct mend *mend)
{
    rpc_register(rpc, METHOD_BLOB_FORWARD, "blob-forward", &rs__blob_delete__descriptor, NULL, on_forward, mend);
    rpc_register(rpc, METHOD_BLOB_HAVE, "blob-have", &rs__blob_have__descriptor, &rs__blob_have_reply__descriptor, on_have, mend);
}

void mend_register_types(struct rpc *rpc)
{
    register_methods(rpc, NULL, NULL, NULL);
}

/* A method keeps its handler for as long as the RPC lives, so it is the context that goes. */
void mend_have_register(struct mend *mend, bool serve)
{
    register_methods(mend->o.rpc, handle_forward, handle_have, serve ? mend : NULL);
}

/* --- Asking for the proof. --- */

static int prove_send(struct mend *mend, struct rpc_fan *fan, const struct mend_look *look, uint32_t fragment)
{
    const struct blob_directory *d = &mend->o.directory;
    const struct ring           *ring = d->ring(d->ctx, look->policy);
    const struct ring_device    *device = ring ? ring_device(ring, look->target[fragment]) : NULL;
    Rs__BlobHave                *head;
    struct rpc_message          *message = device ? mend_have_message(device->id, 1, &head) : NULL;

    if (!message)
        return -EAGAIN;
    memcpy(head->blobs.data, look->blob, 16);
    head->blobs.len = 16;
    head->ends[head->n_ends++] = look->end;
    head->prove = true;
    head->policy = look->policy;
    head->epoch = look->epoch;
    head->read = look->strays & UINT32_C(1) << fragment;
    rpc_fan_send(fan, fragment, device->node, METHOD_BLOB_HAVE, look->epoch, message);
    rpc_message_unref(message);
    return 0;
}

WAITS static int prove(struct mend *mend, const struct mend_look *look)
{
    uint32_t                proved = 0;
    struct rpc_fan          fan;
    const struct rpc_reply *reply;
    int                     rc = 0;

    /* The proof reads a whole fragment, perhaps beside hundreds of others on a hard disk. */
    int64_t calls = (look->end + MEND_SHORT_SEGMENTS - 1) / MEND_SHORT_SEGMENTS;
    rpc_fan_open(&fan, mend->o.rpc, env_now(mend->env) + calls * MEND_CALL_MS * NS_PER_MS);
    for (uint32_t f = 0; f < look->fragments && rc == 0; f++)
        rc = prove_send(mend, &fan, look, f);
    while (rc == 0 && rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        const Rs__BlobHaveReply *r = reply->message ? (const Rs__BlobHaveReply *)reply->message->head : NULL;

        if (reply->code || !r || r->n_whole != 1)
            continue;
        if (r->epoch > look->epoch)
            rc = -E_STALE;
        proved |= r->whole[0] & UINT32_C(1) << reply->tag;
    }
    rpc_fan_close(&fan);
    return rc ? rc : proved == mend_all(look) ? 0 : -EAGAIN;
}

/* Is the ring by which the proof was made still the newest that anybody here has heard of? */
static bool newest(const struct mend *mend, const struct mend_look *look)
{
    const struct ring *ring = mend->o.directory.ring(mend->o.directory.ctx, look->policy);

    return ring && ring_epoch(ring) == look->epoch && mend->seen[look->policy] <= look->epoch;
}

WAITS int mend_drop(struct mend *mend, struct mend_device *d, const struct mend_look *look)
{
    struct mend_dropping *dropping = NULL;
    int                   rc = mutant(MUTANT_MEND_DROP_EARLY) ? 0 : prove(mend, look);

    for (uint32_t i = 0; i < MEND_DROPPING_MAX && !dropping; i++)
        if (!mend->dropping[i].used)
            dropping = &mend->dropping[i];
    if (rc || !dropping)
        return rc == -E_STALE || rc == 0 ? -EAGAIN : rc;
    /* From here to the first wait nobody can be given an answer: he hears that it is going, or it does not go. */
    if (!newest(mend, look) && !mutant(MUTANT_MEND_DROP_EARLY)) {
        counter_inc(mend_drops_refused);
        return -EAGAIN;
    }
    *dropping = (struct mend_dropping) { .used = true, .device = d->device->id };
    memcpy(dropping->blob, look->blob, 16);
    for (uint8_t f = 0; f < POLICY_FRAGMENTS_MAX && rc == 0; f++)
        if (look->strays >> f & 1) {
            rc = blob_store_drop(d->device->blobs, look->blob, f);
            if (rc == 0)
                counter_inc(mend_fragments_dropped);
        }
    dropping->used = false;
    return rc;
}
