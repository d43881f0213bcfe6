/* storage/gc/gc_purge.c - old tombstones go, when every replica holds them.
 *
 * Driven by the first replica of a shard; by the next one when the tombstone stays, since the first may
 * have dropped it while another's promise kept it there. All replicas are looked
 * at, then each raises its floor, then each drops the row if nothing newer came
 * (row_fsm.h: row_purge). One that lacks the tombstone is given it first, and
 * the purge is tried again later. Most take these steps in bulk (row_bulk.h). */
#include "storage/gc/gc_private.h"

#include "base/counter.h"
#include "storage/device/mutant.h"
#include "storage/gc/gc_shelve.h"
#include "storage/row/row_bulk.h"
#include "storage/row/row_pieces.h"

COUNTER(purge_done, "Tombstones that every replica dropped.");
COUNTER(purge_given_up, "Purges put off because a replica was away or held something else.");

static bool send_purge(struct rpc_fan *fan, struct row_target *target, uint8_t replica, struct ballot tombstone,
                       bool drop)
{
    struct rpc_message  *message = rpc_message_new();
    Rs__RowPurgeRequest *q = message && target->device[replica] != RING_NONE ?
                                 arena_new(&message->arena, Rs__RowPurgeRequest) : NULL;

    if (q) {
        rs__row_purge_request__init(q);
        q->device = target->device[replica];
        q->shard = row_copy_bin(message, slice_of(target->shard->id, SHARD_ID_BYTES));
        q->name = row_copy_bin(message, target->name);
        q->time = tombstone.time;
        q->node = tombstone.node;
        q->drop = drop;
        q->replicas = target->replicas;
        message->head = &q->base;
        rpc_fan_send(fan, replica, target->node[replica], METHOD_ROW_PURGE, target->epoch, message);
    }
    rpc_message_unref(message);
    return q != NULL;
}

/* One step at every replica. */
WAITS static void step(struct row_purge *purge, struct row_target *target, int64_t deadline)
{
    int                     state = purge->fsm.now;
    const struct rpc_reply *reply;
    struct rpc_fan          fan;
    bool                    sent = true;

    rpc_fan_open(&fan, target->client->rpc, deadline);
    for (uint8_t i = 0; i < target->members.count && sent; i++)
        sent = state == ROW_PURGE_LOOKING ? row_send_read(&fan, target, i, 0)
                                          : send_purge(&fan, target, i, purge->tombstone, state == ROW_PURGE_DROPPING);
    if (!sent && !mutant(MUTANT_PURGE_EARLY))
        row_purge_failed(purge);
    while (purge->fsm.now == state) {
        uint8_t replica;

        if (rpc_fan_next(&fan, deadline, &reply)) {
            row_purge_failed(purge);
            break;
        }
        replica = (uint8_t)(reply->tag & 0xff);
        if (reply->code && !mutant(MUTANT_PURGE_EARLY))
            row_purge_failed(purge);
        else if (state != ROW_PURGE_LOOKING)
            row_purge_done(purge, replica);
        else if (reply->message && reply->message->head) {
            struct row_seen seen = row_seen_of((const Rs__RowReadReply *)reply->message->head);
            row_purge_saw(purge, replica, &seen);
        } else {
            row_purge_saw(purge, replica, &(struct row_seen) { 0 });   /* Only the mutant gets here. */
        }
    }
    rpc_fan_close(&fan);
}

/* Is it gone? */
WAITS static bool purge_row(struct gc *gc, const struct shard *shard, struct slice name, struct ballot tombstone)
{
    struct row_target target;
    struct row_purge  purge;
    int64_t           deadline = gc_deadline(gc);

    if (row_target_init(&target, gc->o.rows, shard, name, NULL))
        return false;
    target.placed = shard->piece;   /* This replica may not have heard yet that there are pieces. */
    row_purge_init(&purge, target.members.count, tombstone);
    while (purge.fsm.now < ROW_PURGE_DONE)
        step(&purge, &target, deadline);
    if (purge.fsm.now == ROW_PURGE_DONE) {
        counter_inc(purge_done);
        return true;
    }
    counter_inc(purge_given_up);
    row_repair(&target, UINT64_MAX, deadline);
    return false;
}

/* Rows that are another piece's by now are forgotten here soon. A tombstone in transit may still have to replace a copy of its row. */
static bool is_here(const struct row_division *division, const struct shard *place, struct slice name)
{
    return !division ||
           (pieces_own(division->map, place->id, name) && (!pieces_in_transit(division->map, name) || mutant(MUTANT_PIECE_PURGED)));
}

WAITS static void purge_singly(struct gc *gc, struct gc_item *item)
{
    struct row_division *division;
    struct shard         place;

    if (gc_place(gc, &gc->device, item->shard, item->replicas, false, &place, &division))
        return;
    item->done = is_here(division, &place, item->name) && purge_row(gc, &place, item->name, item->ballot);
    row_division_unref(division);
}

WAITS static void purge_in_bulk(struct gc *gc, struct gc_item *items, uint32_t count)
{
    struct row_at        rows[GC_BATCH];
    struct gc_item      *item_of[GC_BATCH];
    struct row_division *division;
    struct shard         place;
    uint32_t             here = 0;

    if (gc_place(gc, &gc->device, items->shard, items->replicas, false, &place, &division))
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (items[i].name.size == 0 || !is_here(division, &place, items[i].name))
            continue;
        item_of[here] = &items[i];
        rows[here++] = (struct row_at) { .name = items[i].name, .ballot = items[i].ballot };
    }
    row_division_unref(division);
    row_purge_many(gc->o.rows, &place, rows, here, gc_deadline(gc));
    for (uint32_t i = 0; i < here; i++) {
        item_of[i]->done = rows[i].done;
        counter_add(purge_done, rows[i].done);
    }
}

WAITS static void purge_batch(struct gc *gc, struct gc_item *items, uint32_t count)
{
    gc_by_shard(gc, items, count, purge_in_bulk);
    gc_singly(gc, items, count, purge_singly);
}

WAITS bool gc_purge(struct gc *gc)
{
    bool swept = gc_shelve(gc);

    return gc_queue_step(gc, purge_batch) || swept;
}
