/* Taking a row's turn from its coordinator, and the coordinator's side of that. */
#include "storage/row/row_turn.h"

#include <assert.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/counter.h"
#include "storage/row/row_client_private.h"

COUNTER(row_turns, "Turns that writers got from a row's coordinator.");
COUNTER(row_turns_waited, "Of these, turns that waited for a writer in another process.");
COUNTER(row_turns_skipped, "Writers that went ahead without a turn because no coordinator answered.");

/* --- The coordinator. --- */

WAITS static int on_turn(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                         struct error *err)
{
    struct row_coordinator *coordinator = ctx;
    const Rs__RowTurnRequest *head = (const Rs__RowTurnRequest *)request->message->head;
    Rs__RowTurnReply *answer = arena_new(&reply->arena, Rs__RowTurnReply);
    struct env *env = rpc_env(request->rpc);

    if (!head || head->ticket == 0)
        return error_set(err, -E_LIMIT, "malformed request for a turn");
    if (head->release) {
        (void)hlc_observe(coordinator->hlc, head->time);
        row_queue_leave(&coordinator->queues, env, head->key, head->ticket);
        return 0;
    }
    if (!answer)
        return -E_OVERLOAD;
    int64_t poll_end = env_now(env) + ROW_TURN_POLL_MS * NS_PER_MS;
    int rc = row_queue_enter(&coordinator->queues, env, head->key, head->ticket, head->urgent,
                             poll_end < request->deadline ? poll_end : request->deadline);
    if (rc < 0)
        return rc == -ETIMEDOUT ? -E_CONFLICT : rc;
    rs__row_turn_reply__init(answer);
    answer->waited = rc == 1;
    answer->time = hlc_next(coordinator->hlc);
    reply->head = &answer->base;
    return 0;
}

void row_coordinator_serve(struct row_coordinator *coordinator, struct rpc *rpc, struct hlc *hlc)
{
    coordinator->hlc = hlc;
    rpc_register(rpc, METHOD_ROW_TURN, "row.turn", &rs__row_turn_request__descriptor,
                 &rs__row_turn_reply__descriptor, on_turn, coordinator);
}

/* --- The writer. --- */

/* The same in whichever shard of its container the row is. */
static uint64_t key_of(const struct shard *shard, struct slice name)
{
    return XXH3_64bits_withSeed(name.data, name.size,
                                XXH3_64bits(shard->piece ? shard->root : shard->id, SHARD_ID_BYTES));
}

bool row_turn_contended(const struct row_client *client, const struct shard *shard, struct slice name)
{
    return row_contention_has(&client->turns.contention, client->env, key_of(shard, name));
}

void row_turn_note_contention(struct row_client *client, const struct shard *shard, struct slice name)
{
    row_contention_note(&client->turns.contention, client->env, key_of(shard, name));
}

void row_turns_ignore(struct row_client *client)
{
    client->turns.ignored = true;
}

static struct rpc_message *request_new(const struct row_turn *turn, bool urgent, bool release)
{
    struct rpc_message *message = rpc_message_new();
    Rs__RowTurnRequest *head = message ? arena_new(&message->arena, Rs__RowTurnRequest) : NULL;

    if (!head)
        return rpc_message_unref(message);
    rs__row_turn_request__init(head);
    head->key = turn->key;
    head->ticket = turn->ticket;
    head->urgent = urgent;
    head->release = release;
    head->time = release ? hlc_next(turn->client->hlc) : 0;
    message->head = &head->base;
    return message;
}

/* Does not wait for the answer. If the message is lost, the lease runs out. */
static void send_release(const struct row_turn *turn, uint32_t node)
{
    struct rpc_message *message = request_new(turn, false, true);
    struct rpc_fan fan;

    if (!message)
        return;
    rpc_fan_open(&fan, turn->client->rpc, env_now(turn->client->env) + ROW_TURN_LEASE_MS * NS_PER_MS);
    rpc_fan_send(&fan, 0, node, METHOD_ROW_TURN, 0, message);
    rpc_fan_close(&fan);
    rpc_message_unref(message);
}

WAITS static int ask_once(const struct row_turn *turn, uint32_t node, bool urgent, int64_t deadline,
                          bool *io_waited)
{
    struct row_client *client = turn->client;
    struct rpc_message *message = request_new(turn, urgent, false), *reply = NULL;
    int64_t silent = env_now(client->env) + ROW_TURN_SILENT_MS * NS_PER_MS;

    if (!message)
        return -ENOMEM;
    int rc = rpc_call(client->rpc, node, METHOD_ROW_TURN, 0, message, silent < deadline ? silent : deadline,
                      &reply, NULL);
    if (rc == 0 && reply && reply->head) {
        const Rs__RowTurnReply *answer = (const Rs__RowTurnReply *)reply->head;
        (void)hlc_observe(client->hlc, answer->time);
        *io_waited |= answer->waited;
    }
    rpc_message_unref(message);
    rpc_message_unref(reply);
    return rc;
}

WAITS static int ask(struct row_turn *turn, uint32_t node, bool urgent, int64_t deadline)
{
    struct row_client *client = turn->client;
    bool waited = false;
    int rc;

    while ((rc = ask_once(turn, node, urgent || waited, deadline, &waited)) == -E_CONFLICT &&
           env_now(client->env) < deadline)
        waited = true;
    if (rc) {
        send_release(turn, node); /* It may have been granted unheard. */
        return rc;
    }
    turn->coordinator = node;
    counter_inc(row_turns);
    if (waited) {
        counter_inc(row_turns_waited);
        row_contention_note(&client->turns.contention, client->env, turn->key);
    }
    return 0;
}

static bool may_coordinate(const struct row_client *client, uint16_t device, uint32_t node)
{
    if (device == RING_NONE || (client->device_up && !client->device_up(client->device_ctx, device)))
        return false;
    return client->turns.shunned[node % ROW_TURN_SHUNNED].node != node ||
           client->turns.shunned[node % ROW_TURN_SHUNNED].until <= env_now(client->env);
}

/* Candidates are tried in ring order, not by latency, so that all processes choose the same one. */
WAITS static int take_in_cluster(struct row_turn *turn, const struct ring *ring, bool urgent,
                                 int64_t deadline)
{
    struct row_client *client = turn->client;
    struct shard place = {.ring = ring};
    struct row_target candidates;

    turn->asked = true;
    put_u64be(place.id, turn->key);
    if (row_target_init(&candidates, client, &place, SLICE_NONE, NULL))
        return 0;
    for (uint8_t i = 0; i < candidates.members.count; i++) {
        uint32_t node = candidates.node[i];
        bool is_witness = rooms_exist(client->rooms) && !((candidates.room[0] | candidates.room[1]) >> i & 1);
        if (is_witness || !may_coordinate(client, candidates.device[i], node))
            continue;
        int rc = ask(turn, node, urgent, deadline);
        if (rc == 0 || rc == -ECANCELED)
            return rc;
        int64_t now = env_now(client->env);
        if (now >= deadline)
            return -E_UNAVAILABLE;
        client->turns.shunned[node % ROW_TURN_SHUNNED].node = node;
        client->turns.shunned[node % ROW_TURN_SHUNNED].until = now + ROW_TURN_SHUN_MS * NS_PER_MS;
        if (rc == -ETIMEDOUT)
            break; /* It has waited long enough. */
    }
    counter_inc(row_turns_skipped);
    return 0;
}

static struct row_turn *held_by_this_task(struct row_turns *turns, uint64_t key)
{
    for (struct row_turn *turn = LIST_FIRST(&turns->held[key % ROW_QUEUE_BUCKETS]); turn;
         turn = LIST_NEXT(turn, link))
        if (turn->key == key && turn->task == task_self())
            return turn;
    return NULL;
}

WAITS static int take_in_process(struct row_turn *turn, struct row_client *client, uint64_t key, bool urgent,
                                 int64_t deadline)
{
    struct row_turns *turns = &client->turns;
    uint64_t ticket = (uint64_t)client->node << 32 | (uint32_t)++turns->last_ticket | UINT64_C(1) << 63;
    int rc = row_queue_enter(&turns->queues, client->env, key, ticket, urgent, deadline);

    if (rc == -ETIMEDOUT || rc == -ECANCELED)
        return rc == -ETIMEDOUT ? -E_UNAVAILABLE : rc;
    *turn = (struct row_turn){.client = client, .task = task_self(), .key = key, .ticket = ticket};
    LIST_INSERT_HEAD(&turns->held[key % ROW_QUEUE_BUCKETS], turn, link);
    return 0;
}

WAITS int row_turn_take(struct row_turn *turn, struct row_client *client, const struct shard *shard,
                        struct slice name, enum row_turn_scope scope, int64_t deadline)
{
    uint64_t key = key_of(shard, name);
    struct row_turn *held = held_by_this_task(&client->turns, key);

    assert(!turn->client || turn == held);
    if (client->turns.ignored)
        return 0;
    if (!held) {
        int rc = take_in_process(turn, client, key, scope == ROW_TURN_URGENT, deadline);
        if (rc)
            return rc;
        held = turn;
    }
    if (held->asked ||
        (scope == ROW_TURN_PROCESS && !row_contention_has(&client->turns.contention, client->env, key)))
        return 0;
    return take_in_cluster(held, shard->ring, scope == ROW_TURN_URGENT, deadline);
}

void row_turn_release(struct row_turn *turn)
{
    if (!turn->client)
        return;
    if (turn->coordinator)
        send_release(turn, turn->coordinator);
    LIST_REMOVE(turn, link);
    row_queue_leave(&turn->client->turns.queues, turn->client->env, turn->key, turn->ticket);
    turn->client = NULL;
}

WAITS int row_target_turn(const struct row_target *target, struct row_turn *turn, enum row_turn_scope scope,
                          int64_t deadline)
{
    if (!target->asked && target->name.size)
        return 0;
    return row_turn_take(turn, target->client, target->shard, target->name, scope, deadline);
}
