/* Brings a change of a shard's settings to all replicas, or marks that it could not. See row_bind.h. */
#include "storage/row/row_bind.h"

#include "base/counter.h"
#include "base/task_each.h"
#include "storage/row/row_pieces.h"

COUNTER(row_config_missed,
        "Changes of a shard's settings that a replica had missed when they were acknowledged.");

enum {
    BIND_WIDTH = 16, /* Pieces at a time. */
    SEALED_POLL_MS = 20
};

/* The mark of a row whose own settings a replica has missed. The next change makes a ballot's time of it. */
#define MISSED_THESE UINT64_MAX

/* --- The change. --- */

struct spreading {
    struct row_client *client;
    const struct shard *root;
    struct row_state config;
    struct row_proposal value;
    int64_t deadline;
    int rc; /* -EAGAIN: the configuration or the ring has changed again. */
};

static void note_failure(struct spreading *s, int rc)
{
    if (s->rc == 0 || s->rc == -EAGAIN)
        s->rc = rc;
}

WAITS static void spread_to_piece(void *arg, uint32_t at)
{
    struct spreading *s = arg;
    const Rs__ShardPieces *map = s->config.value->pieces;
    struct shard place = shard_piece(s->root->ring, s->root->id, s->config.ballot,
                                     at ? map->pieces[at]->id.data : s->root->id);
    struct row_proposal value = s->value;
    struct row_target target;
    struct rpc_fan fan;
    uint32_t open = 0;

    if (row_target_init(&target, s->client, &place, SLICE_NONE, NULL)) {
        note_failure(s, -E_UNAVAILABLE);
        return;
    }
    value.flags |= at ? ROW_FLAG_COPY : 0;
    rpc_fan_open(&fan, s->client->rpc, s->deadline);
    for (uint8_t i = 0; i < target.members.count; i++) {
        if (row_send_accept(&fan, &target, i, &value))
            open++;
        else if (target.device[i] != RING_NONE)
            note_failure(s, -ENOMEM);
    }
    for (; open > 0; open--) {
        const struct rpc_reply *reply;
        int rc = rpc_fan_next(&fan, s->deadline, &reply);

        rc = rc ? rc : reply->code;
        if (rc == -E_OUTBID && at) /* A copy takes no promises, so it has a newer one. */
            continue;
        if (rc)
            note_failure(s, rc == -E_OUTBID || rc == -E_EPOCH ? -EAGAIN : rc);
    }
    rpc_fan_close(&fan);
}

/* -EALREADY: the row has the mark. */
WAITS static int spread_once(struct spreading *s, struct arena *arena)
{
    struct row_target target;
    int rc = row_target_init(&target, s->client, s->root, SLICE_NONE, NULL);

    rc = rc ? rc : row_get(&target, ROW_FULL, s->deadline, arena, &s->config, &s->value, NULL);
    if (rc)
        return rc;
    if (!s->config.exists)
        return -E_CORRUPT;
    if (s->config.value->missed_before == MISSED_THESE)
        return -EALREADY;
    const Rs__ShardPieces *map = s->config.value->pieces;
    if (map && !pieces_valid(map))
        return -E_CORRUPT;
    task_each(s->client->env->sched, "rows.bind", map ? (uint32_t)map->n_pieces : 1, BIND_WIDTH,
              spread_to_piece, s);
    return task_cancelled() ? -ECANCELED : s->rc;
}

WAITS static int spread(struct row_client *client, const struct shard *root, int64_t deadline)
{
    int rc = -EAGAIN;

    for (int tries = 0; rc == -EAGAIN && tries < ROW_TRIES_MAX; tries++) {
        struct spreading s = {.client = client, .root = root, .deadline = deadline};
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = spread_once(&s, &arena);
        row_proposal_done(&s.value);
        arena_done(&arena);
    }
    return rc;
}

static int decide_mark(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                       struct error *err)
{
    (void)ctx;
    (void)err;
    if (!now->exists)
        return -E_CORRUPT;
    if (now->value->missed_before == MISSED_THESE)
        return -EALREADY;
    Rs__RowValue *value = now->value->pieces ? pieces_config(now, now->value->pieces, arena) : now->value;
    if (!value)
        return -ENOMEM;
    value->missed_before = MISSED_THESE;
    *ret_value = value;
    return 0;
}

WAITS int row_bind(struct row_client *client, const struct shard *root, int64_t deadline, struct error *err)
{
    int64_t now = env_now(client->env), wait = ROW_BIND_MS * NS_PER_MS;
    struct arena arena;
    int rc = spread(client, root, now + (wait < (deadline - now) / 2 ? wait : (deadline - now) / 2));

    if (rc && rc != -EALREADY) {
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = row_update(client, root, SLICE_NONE, decide_mark, NULL, deadline, &arena, NULL, NULL, NULL);
        arena_done(&arena);
        counter_add(row_config_missed, rc == 0);
    }
    if (rc == -EALREADY) /* Whoever wrote the mark may have died before the pieces had it. */
        rc = row_division_announce(client, root, deadline);
    if (rc && rc != -ENOENT)
        return error_set(err, -E_UNSURE, "the change has not reached enough replicas");
    return 0;
}

void row_bind_keep_mark(const struct row_state *now, Rs__RowValue *next)
{
    if (!now->exists || next->missed_before)
        return;
    uint64_t mark = now->value->missed_before;
    next->missed_before = mark == MISSED_THESE ? now->ballot.time : mark;
}

/* --- A write that the change has overtaken. --- */

/* -EAGAIN: whoever sealed the shard may have found it empty, and deletes it. */
WAITS static int admit_once(struct row_client *client, const struct shard *root, bool admitted, bool deletes,
                            int64_t deadline, struct arena *arena)
{
    struct row_state config;

    if (row_read(client, root, SLICE_NONE, ROW_META, deadline, arena, &config, NULL) || !config.exists)
        return -E_UNSURE;
    /* A node of release 0.5 changes settings without the mark. */
    bool marked = !client->is_upgraded || client->is_upgraded(client->upgraded_ctx);
    if (!admitted && (!marked || root->config.time < config.value->missed_before))
        return -E_UNSURE;
    return config.value->size && !deletes ? -EAGAIN : 0;
}

WAITS int row_bind_admit(struct row_client *client, const struct shard *root, bool admitted, bool deletes,
                         int64_t deadline)
{
    int64_t until = env_now(client->env) + ROW_OUTCOME_MS * NS_PER_MS;

    for (;;) {
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = admit_once(client, root, admitted, deletes, deadline, &arena);
        arena_done(&arena);
        if (rc != -EAGAIN)
            return rc;
        if (env_now(client->env) >= until || task_sleep(SEALED_POLL_MS * NS_PER_MS))
            return -E_UNSURE;
    }
}
