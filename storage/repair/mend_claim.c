/* storage/repair/mend_claim.c - one sender for each missing fragment.
 *
 * Every holder of a blob repairs it sooner or later, so behind a slow link they would all send the same fragment.
 * A sender therefore claims the fragment at the receiving device, which also tells how much has arrived already.
 * Claims only save work. They live in memory, and two senders write the same bytes. */
#include <string.h>

#include "base/counter.h"
#include "storage/blob/blob_resume.h"
#include "storage/device/mutant.h"
#include "storage/repair/mend_private.h"

COUNTER(mend_claims_refused, "Fragments that were not sent because another drive was sending them.");
COUNTER(mend_transfers_resumed, "Transfers of repair that went on where an interrupted one had stopped.");

/* --- The receiver. --- */

/* The fragment's entry. A new one takes the place of the entry that ends first. */
static struct mend_claim *find_claim(struct mend_device *d, const uint8_t blob[16], uint32_t fragment)
{
    struct mend_claim *oldest = d->claim;

    for (struct mend_claim *claim = d->claim; claim < d->claim + MEND_CLAIMS_MAX; claim++) {
        if (claim->fragment == fragment && memcmp(claim->blob, blob, BLOB_ID_BYTES) == 0)
            return claim;
        if (claim->until < oldest->until)
            oldest = claim;
    }
    *oldest = (struct mend_claim){.fragment = fragment};
    memcpy(oldest->blob, blob, BLOB_ID_BYTES);
    return oldest;
}

void mend_claim_answer(struct mend_device *d, const uint8_t blob[16], const Rs__BlobClaim *claim,
                       Rs__BlobClaimReply *ret_reply)
{
    struct mend_claim *held = find_claim(d, blob, claim->fragment);
    int64_t now = env_now(d->mend->env);

    rs__blob_claim_reply__init(ret_reply);
    ret_reply->refused =
        held->until > now && held->sender != claim->sender && !mutant(MUTANT_REPAIR_UNCLAIMED);
    if (ret_reply->refused)
        return;
    held->sender = claim->sender;
    held->until = claim->release ? 0 : now + MEND_CLAIM_MS * NS_PER_MS;
    ret_reply->chunks = blob_store_keep_unfinished(d->device->blobs, blob, (uint8_t)claim->fragment);
}

/* --- The sender. --- */

static int send_claim(const struct mend_transfer *t, struct rpc_fan *fan, uint32_t fragment, bool release)
{
    const struct ring_device *target = mend_target(t->mend, t->look, fragment);
    Rs__BlobHave *head;

    if (!target)
        return -EAGAIN;
    struct rpc_message *message = mend_have_message(target->id, 1, &head);
    Rs__BlobClaim *claim = message ? arena_new(&message->arena, Rs__BlobClaim) : NULL;
    if (!claim) {
        rpc_message_unref(message);
        return -ENOMEM;
    }
    rs__blob_claim__init(claim);
    claim->sender = t->d->device->id;
    claim->fragment = fragment;
    claim->release = release;
    head->claim = claim;
    memcpy(head->blobs.data, t->look->blob, BLOB_ID_BYTES);
    head->blobs.len = BLOB_ID_BYTES;
    head->ends[head->n_ends++] = t->look->end;
    rpc_fan_send(fan, fragment, target->node, METHOD_BLOB_HAVE, 0, message);
    rpc_message_unref(message);
    return 0;
}

static int read_answer(const struct mend_transfer *t, const struct rpc_reply *reply, uint32_t *ret_chunks)
{
    const Rs__BlobHaveReply *answer = reply->message ? (const Rs__BlobHaveReply *)reply->message->head : NULL;

    if (reply->code)
        return reply->code;
    if (!answer || answer->n_whole != 1)
        return -E_CORRUPT;
    if (answer->whole[0] >> reply->tag & 1)
        return -EEXIST;
    if (answer->claim && answer->claim->refused) {
        counter_inc(mend_claims_refused);
        return -EINPROGRESS;
    }
    *ret_chunks = answer->claim ? answer->claim->chunks : t->next;
    return 0;
}

/* -EEXIST: the fragment is whole. -EINPROGRESS: another device is sending it. */
WAITS static int claim_fragment(struct mend_transfer *t, uint32_t fragment, uint32_t *ret_chunks)
{
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    rpc_fan_open(&fan, t->mend->o.rpc, env_now(t->mend->env) + MEND_STEP_MS * NS_PER_MS);
    int rc = send_claim(t, &fan, fragment, false);
    if (rc == 0)
        rc = rpc_fan_next(&fan, fan.deadline, &reply);
    if (rc == 0)
        rc = read_answer(t, reply, ret_chunks);
    rpc_fan_close(&fan);
    if (rc != -EINPROGRESS) /* A call that failed may have been granted. */
        t->claimed |= UINT32_C(1) << fragment;
    return rc;
}

WAITS int mend_claim_renew(struct mend_transfer *t)
{
    uint32_t arrived = t->look->end - 1; /* The last segment is always sent: its step syncs. */

    if (env_now(t->mend->env) < t->renew_at)
        return 0;
    for (uint32_t left = t->want; left; left &= left - 1) {
        uint32_t fragment = (uint32_t)__builtin_ctz(left), chunks = 0;
        int64_t began = env_now(t->mend->env);
        int rc = claim_fragment(t, fragment, &chunks);

        if (rc == -ECANCELED)
            return rc;
        if (rc == 0 && t->begun && chunks < t->next) /* A receiver that has restarted has lost the chunks. */
            rc = -EAGAIN;
        if (rc == 0) {
            arrived = chunks < arrived ? chunks : arrived;
            continue;
        }
        if (rc != -EEXIST && rc != -EINPROGRESS) {
            mend_transfer_drop_target(t, fragment, began);
            if (t->want == 0)
                return rc;
            continue;
        }
        if (t->begun)
            return -EINPROGRESS;
        t->want &= ~(UINT32_C(1) << fragment);
        t->yielded = t->yielded || rc == -EINPROGRESS;
    }
    t->renew_at = env_now(t->mend->env) + MEND_CLAIM_MS / 3 * NS_PER_MS;
    if (t->begun)
        return 0;
    t->next = mutant(MUTANT_REPAIR_RESTARTS) ? 0 : arrived;
    counter_add(mend_transfers_resumed, t->want && t->next);
    return 0;
}

/* Nobody waits for the answers: a claim also ends by itself. */
void mend_claim_release(struct mend_transfer *t)
{
    struct rpc_fan fan;

    rpc_fan_open(&fan, t->mend->o.rpc, env_now(t->mend->env) + MEND_CLAIM_MS * NS_PER_MS);
    for (; t->claimed; t->claimed &= t->claimed - 1)
        send_claim(t, &fan, (uint32_t)__builtin_ctz(t->claimed), true);
    rpc_fan_close(&fan);
}
