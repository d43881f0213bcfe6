/* storage/row/row_transfer.c - see row_transfer.h. */
#include "storage/row/row_transfer.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"

COUNTER(row_pieces_moved_rows, "Rows copied to another piece of their shard.");

enum {
    OPEN_PATIENCE_MS = 2000,  /* Once a quorum has answered, the other replicas are awaited so long, ... */
    CLOSED_PATIENCE_MS = 20,  /* ... or so long while clients wait for the range. */
    COPY_OVERHEAD_BYTES = 96, /* Of a packed row, besides its name and value. */
    ROUND_ARENA_BYTES = 256 * 1024 * 1024
};

/* --- Payloads. --- */

size_t row_copy_size(const Rs__RowCopy *row)
{
    return COPY_OVERHEAD_BYTES + row->name.len + row->meta.len + row->data.len;
}

struct buf *row_copies_pack(Rs__RowCopy **rows, size_t count, uint32_t *ret_size)
{
    Rs__RowCopies copies = RS__ROW_COPIES__INIT;
    size_t bound = 1;

    copies.rows = rows;
    copies.n_rows = count;
    for (size_t i = 0; i < count; i++)
        bound += row_copy_size(rows[i]);
    struct buf *buf = buf_new(bound);
    if (buf)
        *ret_size = (uint32_t)rs__row_copies__pack(&copies, buf->data);
    return buf;
}

Rs__RowCopies *row_copies_unpack(const struct rpc_message *message, struct arena *arena)
{
    struct slice bytes;

    return row_payload_of(message, arena, &bytes) ? NULL : RECORD_UNPACK(arena, rs__row_copies, bytes);
}

/* --- Calls. --- */

/* One request to several replicas of a place. */
struct calls {
    struct row_target *target;
    uint16_t method;
    bool (*fill)(const struct calls *calls, uint8_t replica, struct rpc_message *message);
    const void *ctx;
    int64_t patience_ms;
    uint32_t needless; /* Bits: who is not awaited once a quorum has answered. */
    struct rpc_fan fan;
    uint32_t open, answered, busy; /* Bits. */
    int refusal;
    const struct rpc_message *reply[ROW_REPLICAS_MAX]; /* Owned by the fan. */
};

static void send_call(struct calls *calls, uint8_t replica)
{
    const struct row_target *target = calls->target;
    struct rpc_message *message = target->device[replica] == RING_NONE ? NULL : rpc_message_new();

    if (message && calls->fill(calls, replica, message)) {
        rpc_fan_send(&calls->fan, replica, target->node[replica], calls->method, target->epoch, message);
        calls->open |= UINT32_C(1) << replica;
    }
    rpc_message_unref(message);
}

WAITS static int take_reply(struct calls *calls, const struct rpc_reply *reply, uint32_t *io_repaired)
{
    uint8_t replica = (uint8_t)reply->tag;
    uint32_t bit = UINT32_C(1) << replica;
    int code = reply->code;

    calls->open &= ~bit;
    if (code == -E_BEHIND && !(*io_repaired & bit)) {
        *io_repaired |= bit;
        code = row_repair_config(calls->target, replica, calls->fan.deadline);
        if (code == 0) {
            send_call(calls, replica);
            return 0;
        }
    }
    if (code == -E_STALE || code == -E_EPOCH || code == -ECANCELED)
        return code;
    if (code == 0) {
        calls->answered |= bit;
        calls->reply[replica] = reply->message;
    }
    if (code == -E_OVERLOAD)
        calls->busy |= bit;
    calls->refusal = row_telling(calls->refusal, code);
    return 0;
}

/* Who fails or stays silent is no error here. */
WAITS static int call_replicas(struct calls *calls, uint32_t replicas, int64_t until)
{
    uint32_t repaired = 0;
    int rc = 0;

    for (uint32_t left = replicas; left; left &= left - 1)
        send_call(calls, (uint8_t)__builtin_ctz(left));
    while (rc == 0 && calls->open) {
        const struct rpc_reply *reply;

        if (row_quorum(&calls->target->members, calls->answered)) {
            int64_t soon = env_now(calls->target->client->env) + calls->patience_ms * NS_PER_MS;

            if (!(calls->open & ~calls->needless))
                break;
            until = soon < until ? soon : until;
        }
        rc = rpc_fan_next(&calls->fan, until, &reply);
        if (rc)
            return rc == -ECANCELED ? rc : 0;
        rc = take_reply(calls, reply, &repaired);
    }
    return rc;
}

static uint32_t all_of(const struct row_target *target)
{
    return target->members.old | target->members.new_;
}

static int64_t patience_of(const struct row_transfer *t)
{
    return t->closed ? CLOSED_PATIENCE_MS : OPEN_PATIENCE_MS;
}

static bool is_logging(const struct row_transfer *t)
{
    return t->log[__builtin_ctz(t->members)].log != 0;
}

/* --- Exports. --- */

struct round {
    struct row_transfer *transfer;
    struct arena arena;
    struct calls exports;
    Rs__RowExportRequest request; /* What is the same for all who are asked at once. */
    Rs__RowCopy **rows;
    size_t count;
    struct slice next; /* Of the page that all members have sent; size 0: the end of the range. */
    struct ballot floor;
    bool incomplete;
};

static bool fill_export(const struct calls *calls, uint8_t replica, struct rpc_message *message)
{
    const struct round *round = calls->ctx;
    Rs__RowExportRequest *request = record_copy(&message->arena, &round->request.base);

    if (!request)
        return false;
    request->device = calls->target->device[replica];
    request->place = row_place_of(message, calls->target);
    request->log = round->transfer->log[replica].log;
    request->since = round->transfer->log[replica].at;
    message->head = &request->base;
    return request->place != NULL;
}

static const Rs__RowExportReply *export_of(const struct round *round, uint8_t replica)
{
    const struct rpc_message *message = round->exports.reply[replica];

    return message ? (const Rs__RowExportReply *)message->head : NULL;
}

/* One member sends the page. The others compare, and send theirs only if it differs. */
WAITS static int ask_for_page(struct round *round)
{
    struct row_transfer *t = round->transfer;
    uint8_t at = 0;

    while (!(t->members >> t->source.order[at] & 1))
        at++;
    uint8_t first = t->source.order[at];
    round->request.limit = t->move->step;
    int64_t now = env_now(t->client->env), deadline = round->exports.fan.deadline;
    int rc = call_replicas(&round->exports, UINT32_C(1) << first, now + (deadline - now) / 2);
    const Rs__RowExportReply *page = export_of(round, first);
    if (rc || round->exports.busy)
        return rc;
    if (page) {
        round->request.page_end = page->next;
        round->request.digest = page->digest;
        round->request.compare = true;
    }
    return call_replicas(&round->exports, t->members & ~(UINT32_C(1) << first), deadline);
}

WAITS static int ask_members(struct round *round)
{
    struct row_transfer *t = round->transfer;
    Rs__RowExportRequest *request = &round->request;

    rs__row_export_request__init(request);
    request->from = pb_data(t->move->from);
    request->to = pb_data(t->move->to);
    request->position = pb_data(slice_of(t->position, t->position_size));
    request->split = t->move->fresh;
    /* A log that has more goes before the next page, or writers could outrun the mover. */
    int rc = is_logging(t) && t->position_size && !t->behind
                 ? ask_for_page(round)
                 : call_replicas(&round->exports, t->members, round->exports.fan.deadline);
    if (rc)
        return rc;
    uint32_t answered = round->exports.answered;
    if (round->exports.busy && (!t->closed || !row_quorum(&t->source.members, answered)))
        return -E_OVERLOAD;
    if (!row_quorum(&t->source.members, answered))
        return -E_UNAVAILABLE;
    if (t->scattered && answered != t->members)
        return -E_UNAVAILABLE;
    t->members = answered;
    return 0;
}

static int take_export(struct round *round, uint8_t replica)
{
    const Rs__RowExportReply *reply = export_of(round, replica);
    const Rs__RowCopies *copies =
        reply ? row_copies_unpack(round->exports.reply[replica], &round->arena) : NULL;

    if (!copies || reply->log == 0 || reply->next.len > ROW_NAME_MAX + 1)
        return -E_CORRUPT;
    Rs__RowCopy **rows = arena_array(&round->arena, Rs__RowCopy *, round->count + copies->n_rows + 1);
    if (!rows)
        return -ENOMEM;
    for (size_t i = 0; i < round->count; i++)
        rows[i] = round->rows[i];
    for (size_t i = 0; i < copies->n_rows; i++)
        rows[round->count++] = copies->rows[i];
    round->rows = rows;
    round->floor = ballot_max(round->floor, (struct ballot){reply->floor_time, reply->floor_node});
    if (reply->next.len && (round->next.size == 0 || slice_compare(pb_slice(reply->next), round->next) < 0))
        round->next = pb_slice(reply->next);
    return 0;
}

static struct ballot ballot_of(const Rs__RowCopy *row)
{
    return (struct ballot){row->time, row->node};
}

static int by_name_then_newest(const void *a, const void *b)
{
    const Rs__RowCopy *x = *(Rs__RowCopy *const *)a, *y = *(Rs__RowCopy *const *)b;
    int order = slice_compare(pb_slice(x->name), pb_slice(y->name));

    return order ? order : ballot_compare(ballot_of(y), ballot_of(x));
}

static void keep_newest(struct round *round)
{
    size_t kept = 0;

    qsort(round->rows, round->count, sizeof(Rs__RowCopy *), by_name_then_newest);
    for (size_t i = 0; i < round->count; i++)
        if (kept == 0 || !slice_equal(pb_slice(round->rows[i]->name), pb_slice(round->rows[kept - 1]->name)))
            round->rows[kept++] = round->rows[i];
    round->count = kept;
}

/* A value that is ahead of the clock may be left from a write that failed long ago. The fence lifts the row's real
 * value above it, and the next round finds that in the logs. */
WAITS static int fence_suspects(struct round *round, int64_t deadline)
{
    struct row_transfer *t = round->transfer;

    for (size_t i = 0; i < round->count; i++) {
        const Rs__RowCopy *row = round->rows[i];

        if (!hlc_is_ahead(t->client->env, row->time))
            continue;
        int rc = row_fence(t->client, &t->source_place, pb_slice(row->name), ballot_of(row), deadline);
        if (rc && rc != -EAGAIN)
            return rc;
        round->incomplete = true;
    }
    return 0;
}

/* --- Installs. --- */

struct payload {
    struct buf *buf;
    uint32_t size;
    struct ballot floor;
};

static bool fill_install(const struct calls *calls, uint8_t replica, struct rpc_message *message)
{
    const struct payload *payload = calls->ctx;
    Rs__RowInstallRequest *request = record_new(&message->arena, &rs__row_install_request__descriptor);

    if (!request)
        return false;
    request->device = calls->target->device[replica];
    request->place = row_place_of(message, calls->target);
    request->floor_time = payload->floor.time;
    request->floor_node = payload->floor.node;
    message->head = &request->base;
    return request->place &&
           (payload->size == 0 || rpc_message_add(message, payload->buf, 0, payload->size) == 0);
}

/* All replicas are awaited while they keep up, since what one misses is left to repair. */
WAITS static int install_batch(const struct round *round, Rs__RowCopy **rows, size_t count, int64_t deadline)
{
    struct row_transfer *t = round->transfer;
    struct payload payload = {.floor = round->floor};
    struct calls calls = {.target = &t->target,
                          .method = METHOD_ROW_INSTALL,
                          .fill = fill_install,
                          .ctx = &payload,
                          .patience_ms = patience_of(t),
                          .needless = t->laggards};

    payload.buf = row_copies_pack(rows, count, &payload.size);
    if (!payload.buf)
        return -ENOMEM;
    rpc_fan_open(&calls.fan, t->client->rpc, deadline);
    int rc = call_replicas(&calls, all_of(&t->target), deadline);
    rpc_fan_close(&calls.fan);
    buf_unref(payload.buf);
    if (rc)
        return rc;
    t->laggards = calls.open;
    if (row_quorum(&t->target.members, calls.answered))
        return 0;
    return calls.refusal ? calls.refusal : -E_UNAVAILABLE;
}

WAITS static int install_rows(struct round *round, int64_t deadline)
{
    struct row_transfer *t = round->transfer;
    int rc = 0;

    /* The first round has no rows, and shows whether the target answers at all. */
    if (round->count == 0 && (!is_logging(t) || ballot_compare(round->floor, t->floor) > 0))
        return install_batch(round, NULL, 0, deadline);
    for (size_t at = 0; rc == 0 && at < round->count;) {
        size_t count = 0;

        for (size_t bytes = 0;
             at + count < round->count && count < ROW_COPIES_MAX && bytes < ROW_COPIES_BYTES;)
            bytes += row_copy_size(round->rows[at + count++]);
        rc = install_batch(round, round->rows + at, count, deadline);
        at += count;
    }
    t->scattered |= rc != 0;
    return rc;
}

/* --- Rounds. --- */

/* Only what has been installed counts, so a round that fails can be repeated. */
static void advance(const struct round *round)
{
    struct row_transfer *t = round->transfer;
    bool scanned = t->position_size == 0;

    assert(row_quorum(&t->source.members, t->members));
    t->behind = false;
    for (uint32_t left = t->members; left; left &= left - 1) {
        const Rs__RowExportReply *reply = export_of(round, (uint8_t)__builtin_ctz(left));

        t->log[__builtin_ctz(left)] = (struct row_log_position){reply->log, reply->since};
        t->behind |= reply->behind;
    }
    if (round->request.limit) {
        slice_put(t->position, round->next);
        t->position_size = round->next.size;
    }
    t->complete = scanned && !t->behind && !round->incomplete;
    t->scattered &= t->behind || (!scanned && round->request.limit == 0);
    t->floor = round->floor;
    t->copied += round->count;
    counter_add(row_pieces_moved_rows, round->count);
}

int row_transfer_round(struct row_transfer *t, int64_t deadline)
{
    struct round round = {.transfer = t, .floor = t->floor};

    round.exports = (struct calls){.target = &t->source,
                                   .method = METHOD_ROW_EXPORT,
                                   .fill = fill_export,
                                   .ctx = &round,
                                   .patience_ms = patience_of(t)};
    t->complete = false;
    arena_init(&round.arena, ROUND_ARENA_BYTES);
    rpc_fan_open(&round.exports.fan, t->client->rpc, deadline);
    int rc = ask_members(&round);
    round.next = pb_slice(round.request.page_end);
    for (uint32_t left = t->members; rc == 0 && left; left &= left - 1)
        rc = take_export(&round, (uint8_t)__builtin_ctz(left));
    /* A silent member may have used up the time. */
    deadline = env_now(t->client->env) + ROW_TRANSFER_STEP_MS * NS_PER_MS;
    if (rc == 0) {
        keep_newest(&round);
        rc = fence_suspects(&round, deadline);
    }
    if (rc == 0)
        rc = install_rows(&round, deadline);
    if (rc == 0)
        advance(&round);
    rpc_fan_close(&round.exports.fan);
    arena_done(&round.arena);
    return rc;
}

int row_transfer_init(struct row_transfer *t, struct row_client *client, const struct shard *root,
                      struct ballot config, const struct pieces_move *move)
{
    assert(move->from.size > 0 && move->from.size <= ROW_NAME_MAX);
    assert(move->step > 0 && move->step <= ROW_COPIES_MAX);
    *t = (struct row_transfer){.client = client,
                               .move = move,
                               .source_place = shard_piece(root->ring, root->id, config, move->source),
                               .target_place = shard_piece(root->ring, root->id, config, move->target),
                               .position_size = move->from.size};
    slice_put(t->position, move->from);
    int rc = row_target_init(&t->source, client, &t->source_place, SLICE_NONE, NULL);
    if (rc)
        return rc;
    t->members = all_of(&t->source);
    rc = row_target_init(&t->target, client, &t->target_place, SLICE_NONE, NULL);
    return rc == 0 && t->target.joining ? -EAGAIN : rc;
}

/* --- Leftovers. --- */

static bool fill_stats(const struct calls *calls, uint8_t replica, struct rpc_message *message)
{
    return row_stats_request(message, calls->target, replica);
}

int row_transfer_check_trimmed(struct row_client *client, const struct shard *place, struct slice end,
                               bool all, int64_t deadline)
{
    struct row_target target;
    struct calls calls = {
        .target = &target, .method = METHOD_SHARD_STATS, .fill = fill_stats, .patience_ms = OPEN_PATIENCE_MS};
    uint32_t trimmed = 0;
    int rc = row_target_init(&target, client, place, SLICE_NONE, NULL);

    if (rc || (all && target.joining))
        return -EAGAIN;
    target.end = end;
    rpc_fan_open(&calls.fan, client->rpc, deadline);
    rc = call_replicas(&calls, all_of(&target), deadline);
    for (uint8_t i = 0; i < target.members.count; i++)
        if (calls.reply[i] && calls.reply[i]->head &&
            !((const Rs__ShardStatsReply *)calls.reply[i]->head)->surplus)
            trimmed |= UINT32_C(1) << i;
    rpc_fan_close(&calls.fan);
    if (rc || trimmed != calls.answered || !row_quorum(&target.members, trimmed))
        return -EAGAIN;
    return all && trimmed != all_of(&target) ? -EAGAIN : 0;
}
