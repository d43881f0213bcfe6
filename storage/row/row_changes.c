/* storage/row/row_changes.c - see row_changes.h. docs/formats/protection.md has the bytes of a bookmark. */
#include "storage/row/row_changes.h"

#include "base/bytes.h"
#include "base/text.h"
#include "proto/row_changes.pb-c.h"
#include "storage/row/row_change_log.h"
#include "storage/row/row_pieces.h"

enum { CALL_MS = 5000, PAIR_BYTES = 16 };

struct asking {
    struct slice bookmark;                      /* What is left of it. */
    int (*visit)(void *ctx, struct slice name); /* NULL: a bookmark is made. */
    void *ctx;
    struct text bytes; /* The new bookmark, or names that were not visited yet. */
};

static void add_pair(struct text *bookmark, struct row_log_position pair)
{
    uint8_t bytes[PAIR_BYTES];

    put_u64be(bytes, pair.log);
    put_u64be(bytes + 8, pair.at);
    text_add(bookmark, slice_of(bytes, sizeof bytes));
}

static bool take_pair(struct slice *bookmark, struct row_log_position *ret)
{
    if (bookmark->size < PAIR_BYTES)
        return false;
    *ret = (struct row_log_position){get_u64be(bookmark->data), get_u64be(bookmark->data + 8)};
    *bookmark = slice_from(*bookmark, PAIR_BYTES);
    return true;
}

/* Appends the names of the reply to 'names'. */
WAITS static int call_replica(const struct row_target *target, uint8_t replica, struct row_log_position since,
                              uint64_t from, struct text *names, struct row_log_position *ret_end)
{
    int64_t deadline = env_now(target->client->env) + CALL_MS * NS_PER_MS;
    struct rpc_message *message = rpc_message_new();
    Rs__RowChangesRequest *q =
        message ? record_new(&message->arena, &rs__row_changes_request__descriptor) : NULL;
    const struct rpc_reply *reply = NULL;
    struct rpc_fan fan;

    if (q == NULL) {
        rpc_message_unref(message);
        return -ENOMEM;
    }
    q->device = target->device[replica];
    q->shard = row_copy_bin(message, slice_of(target->shard->id, SHARD_ID_BYTES));
    q->replicas = target->replicas;
    q->log = since.log;
    q->since = since.at;
    q->from = from;
    message->head = &q->base;
    rpc_fan_open(&fan, target->client->rpc, deadline);
    rpc_fan_send(&fan, 0, target->node[replica], METHOD_ROW_CHANGES, target->epoch, message);
    rpc_message_unref(message);
    int rc = rpc_fan_next(&fan, deadline, &reply);
    if (rc == 0 && (reply->code || !reply->message || !reply->message->head))
        rc = -ENODATA;
    if (rc == 0) {
        const Rs__RowChangesReply *r = (const Rs__RowChangesReply *)reply->message->head;

        *ret_end = (struct row_log_position){r->log, r->end};
        text_add(names, pb_slice(r->names));
    }
    rpc_fan_close(&fan);
    return names->failed ? -ENOMEM : rc;
}

/* Leaves a name that is incomplete. */
static int visit_names(struct asking *a)
{
    struct slice rest = text_slice(&a->bytes);
    int rc = 0;

    while (rc == 0 && rest.size >= 2 && rest.size - 2 >= get_u16be(rest.data)) {
        struct slice name = slice_of(rest.data + 2, get_u16be(rest.data));

        rc = a->visit(a->ctx, name);
        rest = slice_from(rest, 2 + name.size);
    }
    if (rest.size)
        memmove(a->bytes.data, rest.data, rest.size);
    a->bytes.size = rest.size;
    return rc;
}

/* Up to the end that the first reply gives, since writers go on. */
WAITS static int read_replica(struct asking *a, const struct row_target *target, uint8_t replica)
{
    struct row_log_position since, end = {0};

    if (!take_pair(&a->bookmark, &since))
        return -ENODATA;
    a->bytes.size = 0;
    uint64_t from = since.at, until = UINT64_MAX;
    do {
        size_t had = a->bytes.size;
        int rc = call_replica(target, replica, since, from, &a->bytes, &end);

        if (rc)
            return rc;
        until = end.at < until ? end.at : until;
        if (end.log != since.log || (a->bytes.size == had && from != until))
            return -ENODATA;
        from += a->bytes.size - had;
        if ((rc = visit_names(a)) != 0)
            return rc;
    } while (from < until);
    return 0;
}

WAITS static int mark_replica(struct asking *a, const struct row_target *target, uint8_t replica)
{
    struct row_log_position end = {0};
    int rc = call_replica(target, replica, end, 0, &a->bytes, &end);

    add_pair(&a->bytes, end);
    return rc;
}

/* Rows that have been elsewhere meanwhile may have changed there, so the ring and the range map must be the same. */
WAITS static int ask_piece(struct asking *a, const struct row_target *target, uint64_t moves)
{
    struct row_log_position layout = {target->epoch, moves};
    int rc = 0;

    if (a->visit == NULL)
        add_pair(&a->bytes, layout);
    else if (!take_pair(&a->bookmark, &layout) || layout.log != target->epoch || layout.at != moves)
        return -ENODATA;
    for (uint8_t i = 0; rc == 0 && i < target->members.count; i++)
        if (target->device[i] != RING_NONE)
            rc = a->visit ? read_replica(a, target, i) : mark_replica(a, target, i);
    return rc;
}

WAITS static int ask_pieces(struct asking *a, struct row_client *client, const struct shard *root)
{
    struct row_division *division = NULL;
    struct row_target target;
    struct shard place;
    int rc = row_division_read(client, root, env_now(client->env) + CALL_MS * NS_PER_MS, &division);

    if (rc == -ENOENT) {
        rc = row_target_init(&target, client, root, SLICE_NONE, NULL);
        return rc ? rc : ask_piece(a, &target, 0);
    }
    if (rc == 0 && pieces_moving(division->map))
        rc = -ENODATA;
    for (uint32_t i = 0; rc == 0 && i < division->map->n_pieces; i++) {
        rc = row_target_piece(&target, client, root, division, i, &place, NULL);
        if (rc == 0)
            rc = ask_piece(a, &target, division->map->moves);
    }
    row_division_unref(division);
    return rc;
}

int row_changes_bookmark(struct row_client *client, const struct shard *root, struct arena *arena,
                         struct slice *ret_bookmark)
{
    struct asking a = {.bytes.limit = RPC_HEAD_MAX};
    int rc = ask_pieces(&a, client, root);

    *ret_bookmark = rc || a.bytes.failed ? SLICE_NONE : arena_dup(arena, text_slice(&a.bytes));
    text_done(&a.bytes);
    return rc == 0 && ret_bookmark->data == NULL ? -ENOMEM : rc;
}

int row_changes_since(struct row_client *client, const struct shard *root, struct slice bookmark,
                      int (*visit)(void *ctx, struct slice name), void *ctx)
{
    struct asking a = {.bookmark = bookmark, .visit = visit, .ctx = ctx, .bytes.limit = RPC_HEAD_MAX};
    int rc = ask_pieces(&a, client, root);

    text_done(&a.bytes);
    return rc == 0 && a.bookmark.size ? -ENODATA : rc;
}
