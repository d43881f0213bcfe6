/* See row_notice.h. */
#include "storage/row/row_notice.h"

#include <stdlib.h>

#include "base/record.h"
#include "proto/bulk.pb-c.h"
#include "storage/row/row_heads.h"

enum { NOTICE_DEADLINE_MS = 5000 };

struct batch {
    struct row_target target; /* Of the last row. Its pointers are not followed. */
    uint32_t count;
    Rs__RowAtBallot row[ROW_NOTICE_ROWS]; /* The names are malloc'd. */
};

struct row_notices {
    uint8_t shard[ROW_NOTICE_SHARDS][SHARD_ID_BYTES];
    struct batch *batch[ROW_NOTICE_SHARDS];
    uint32_t used, evicted;
};

static bool fill_request(struct rpc_message *message, const uint8_t *shard, const struct batch *batch,
                         uint16_t device)
{
    Rs__RowStepRequest *request = record_new(&message->arena, &rs__row_step_request__descriptor);
    Rs__RowPlace *place = record_new(&message->arena, &rs__row_place__descriptor);
    Rs__RowAtBallot **list = arena_array(&message->arena, Rs__RowAtBallot *, batch->count);
    Rs__RowAtBallot *rows = arena_array(&message->arena, Rs__RowAtBallot, batch->count);

    if (!request || !place || !list || !rows)
        return false;
    for (uint32_t i = 0; i < batch->count; i++) {
        list[i] = &rows[i];
        rows[i] = batch->row[i];
        rows[i].name = row_copy_bin(message, pb_slice(batch->row[i].name));
        if (!rows[i].name.data)
            return false;
    }
    place->shard = row_copy_bin(message, slice_of(shard, SHARD_ID_BYTES));
    place->replicas = batch->target.replicas;
    place->epoch = batch->target.epoch;
    request->device = device;
    request->place = place;
    request->step = RS__ROW_STEP_REQUEST__STEP__SHELVE;
    request->rows = list;
    request->n_rows = batch->count;
    message->head = &request->base;
    return place->shard.data != NULL;
}

static void clear_batch(struct batch *batch)
{
    while (batch->count)
        free(batch->row[--batch->count].name.data);
}

static void send_batch(struct row_client *client, const uint8_t *shard, struct batch *batch)
{
    const struct row_target *target = &batch->target;
    struct rpc_fan fan;

    if (batch->count == 0)
        return;
    rpc_fan_open(&fan, client->rpc, env_now(client->env) + NOTICE_DEADLINE_MS * NS_PER_MS);
    for (uint8_t i = 0; i < target->members.count; i++) {
        struct rpc_message *message = target->device[i] != RING_NONE ? rpc_message_new() : NULL;

        if (message && fill_request(message, shard, batch, target->device[i]))
            rpc_fan_send(&fan, i, target->node[i], METHOD_ROW_STEP, target->epoch, message);
        rpc_message_unref(message);
    }
    rpc_fan_close(&fan);
    clear_batch(batch);
}

/* NULL: no memory. */
static struct batch *find_batch(struct row_client *client, const uint8_t *shard)
{
    if (!client->notices && !(client->notices = calloc(1, sizeof *client->notices)))
        return NULL;
    struct row_notices *n = client->notices;
    uint32_t at = 0;

    while (at < n->used && memcmp(n->shard[at], shard, SHARD_ID_BYTES) != 0)
        at++;
    if (at == ROW_NOTICE_SHARDS) {
        at = n->evicted++ % ROW_NOTICE_SHARDS;
        send_batch(client, n->shard[at], n->batch[at]);
    } else if (at == n->used) {
        if (!(n->batch[at] = calloc(1, sizeof *n->batch[at])))
            return NULL;
        n->used++;
    }
    memcpy(n->shard[at], shard, SHARD_ID_BYTES);
    return n->batch[at];
}

void row_notice_chosen(const struct row_target *target, struct slice name, struct ballot ballot,
                       const struct row_proposal *proposal)
{
    /* An only replica needs no notice. */
    if (target->members.count == 1 ||
        row_shelf_for(name, proposal->flags, proposal->meta_size, proposal->data_size) == ROW_SHELF_NONE)
        return;
    struct batch *batch = find_batch(target->client, target->shard->id);
    uint8_t *copy = batch ? malloc(name.size) : NULL;
    if (!copy)
        return;
    batch->target = *target;
    /* Without the newest row, whose notice could overtake its value on the way to the slowest replica. */
    if (batch->count == ROW_NOTICE_ROWS)
        send_batch(target->client, target->shard->id, batch);
    Rs__RowAtBallot *row = &batch->row[batch->count++];
    rs__row_at_ballot__init(row);
    row->name = (ProtobufCBinaryData){.len = name.size, .data = memcpy(copy, name.data, name.size)};
    row->time = ballot.time;
    row->node = ballot.node;
}

void row_notices_free(struct row_notices *notices)
{
    for (uint32_t i = 0; notices && i < notices->used; i++) {
        clear_batch(notices->batch[i]);
        free(notices->batch[i]);
    }
    free(notices);
}
