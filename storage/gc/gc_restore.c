/* storage/gc/gc_restore.c - a damaged row comes back from the other replicas.
 *
 * A plain read would not do: a vote that this replica has forgotten may still be on its way to a quorum. So a
 * quorum of the *others* settles the row under a ballot above every vote of this drive. After that nothing that it
 * forgot can be chosen. It stores only a chosen value: any other would be a new vote below its lost promise. */
#include "storage/gc/gc_restore.h"

#include "base/counter.h"
#include "base/log.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_store_private.h"

COUNTER(row_restored, "Damaged metadata records that were restored from their replicas.");

enum { FENCE_MS = 2000, ROUND_MS = 10000 };

struct restoring {
    struct row_store *store;
    struct row_target target;
    struct row_op examined;
};

/* An empty value: the row has none. */
WAITS static int install(struct restoring *r, struct ballot fence, const struct row_proposal *value)
{
    struct row_op op = {.kind = ROW_OP_RESTORE,
                        .shard = r->examined.shard,
                        .name = r->examined.name,
                        .replicas = r->target.replicas,
                        .epoch = r->target.epoch,
                        .harm = r->examined.harm,
                        .since = fence,
                        .ballot = value->ballot,
                        .digest = value->digest,
                        .flags = value->flags,
                        .size = value->size,
                        .expires_s = value->expires_s};
    if (value->buf) {
        op.meta = slice_of(value->buf->data, value->meta_size);
        op.data = slice_of(value->buf->data + value->meta_size, value->data_size);
    }
    int rc = row_store_submit(r->store, &op);
    if (rc == 0 && op.harm != ROW_HARM_NONE) {
        counter_inc(row_restored);
        log_info("row.restored", "device=%u", r->store->device->id);
    }
    return rc;
}

WAITS static int settle_and_install(struct gc *gc, struct restoring *r, struct shard *shard)
{
    int64_t deadline = env_now(gc->env) + FENCE_MS * NS_PER_MS;
    struct slice name = r->examined.name;
    struct row_proposal value = {.buf = NULL};
    struct ballot fence = r->examined.highest;
    struct row_division *division = NULL;
    bool owned = true, placed = name.size == 0;

    /* Accepts go by the shard's map, or they could bring back a row that has moved to another piece. */
    int rc = name.size ? row_division_read(gc->o.rows, shard, deadline, &division) : -ENOENT;
    if (rc && rc != -ENOENT)
        return rc;
    if (division) {
        *shard = shard_piece(shard->ring, division->map->root.data, division->ballot, r->examined.shard);
        owned = pieces_own(division->map, shard->id, name);
        placed = true;
        /* An installed row can be neither settled nor given up until its move has ended. */
        bool awaited = !owned && pieces_in_transit(division->map, name);
        row_division_unref(division);
        if (awaited)
            return -EAGAIN;
    }
    rc = row_target_init(&r->target, gc->o.rows, shard, name, NULL);
    r->target.placed = placed;
    if (rc == 0 && owned)
        rc = row_settle_without(&r->target, r->store->device->id, fence, deadline, &fence, &value);
    if (rc == 0)
        rc = install(r, fence, &value);
    row_proposal_done(&value);
    return rc;
}

/* The ring that the shard's other replicas name, or 0. '*ret_all': every one of them has answered. */
WAITS static uint32_t ask_peers(struct gc *gc, const struct shard *shard, bool *ret_all)
{
    const struct rpc_reply *reply;
    struct row_target target;
    struct rpc_fan fan;
    uint32_t told = 0, missing = 0;

    *ret_all = false;
    if (row_target_init(&target, gc->o.rows, shard, SLICE_NONE, NULL))
        return 0;
    rpc_fan_open(&fan, gc->o.rpc, env_now(gc->env) + FENCE_MS * NS_PER_MS);
    for (uint8_t i = 0; i < target.members.count; i++) {
        if (target.device[i] == gc->device.device->id)
            continue;
        missing++;
        row_send_stats(&fan, &target, i);
    }
    while (told == 0 && rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        if (reply->code || !reply->message || !reply->message->head)
            continue;
        missing--;
        told = ((const Rs__ShardStatsReply *)reply->message->head)->replicas;
    }
    rpc_fan_close(&fan);
    *ret_all = missing == 0;
    return told;
}

/* Which index ring the shard is on, by whoever else has it; 0: nobody tells. If all have answered and none has it,
 * nothing was ever chosen in it, as in the target of a split that failed at once. Then any ring of this drive will do. */
WAITS static uint32_t ask_ring(struct gc *gc, const uint8_t *id)
{
    uint32_t told = 0, own = 0;
    bool unknown = true;

    for (uint32_t replicas = 1; replicas <= ROW_REPLICAS_MAX && told == 0; replicas++) {
        struct shard shard;
        bool all = false;

        if (!gc_shard(gc, id, replicas, &shard)) {
            /* The drive has served a ring that the node does not know now. */
            unknown = unknown && (replicas > RING_SET_MAX || gc->device.device->rows->epoch[replicas] == 0);
            continue;
        }
        bool here = gc_slot(&shard, gc->device.device->id) != ROW_REPLICAS_MAX;
        /* An only replica has no peer, and would take the question for the answer. */
        if (ring_held_width(shard.ring) > 1)
            told = ask_peers(gc, &shard, &all);
        unknown = unknown && (all || !here);
        own = here ? replicas : own;
    }
    if (told == 0 && unknown)
        return own;
    return told <= ROW_REPLICAS_MAX ? told : 0;
}

/* 0 when the row is found whole. */
WAITS static int restore(struct gc *gc, struct row_store *store, const struct row_damaged *entry)
{
    struct restoring r = {.store = store,
                          .examined = {.kind = ROW_OP_EXAMINE,
                                       .shard = entry->shard,
                                       .name = slice_of(entry->name, entry->name_size)}};
    struct shard shard;
    int rc = row_store_submit(store, &r.examined);

    if (rc == -ENODEV &&
        (r.examined.replicas = ask_ring(gc, entry->shard)) != 0) /* Its shard's record too. */
        rc = row_store_submit(store, &r.examined);
    if (rc || r.examined.harm == ROW_HARM_NONE)
        return rc;
    if (!gc_shard(gc, entry->shard, r.examined.replicas, &shard))
        return -EAGAIN;
    struct ring *held = ring_ref((struct ring *)shard.ring);
    /* Also on a former member, which must compare its rows before it may drop them. */
    rc = settle_and_install(gc, &r, &shard);
    ring_unref(held);
    if (rc == 0)
        rc = row_store_submit(store, &r.examined);
    return rc == 0 && r.examined.harm != ROW_HARM_NONE ? -EAGAIN : rc;
}

WAITS void gc_restore(struct gc *gc, struct gc_device *d)
{
    struct row_store *store = d->device->rows;
    int64_t until = env_now(gc->env) + ROUND_MS * NS_PER_MS;

    if (!store || !store->damage.first || !row_store_enter(store))
        return;
    for (struct row_damaged *entry = store->damage.first;
         entry && !gc->stopping && env_now(gc->env) < until;) {
        bool whole = restore(gc, store, entry) == 0 && row_damage_tidy(store, entry) == 0;
        struct row_damaged *next = entry->next;

        if (whole)
            row_damage_forget(store, entry);
        entry = next;
    }
    row_store_leave(store);
}
