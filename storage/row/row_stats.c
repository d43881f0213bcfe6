/* storage/row/row_stats.c - the sums of a shard, over all its pieces. */
#include "storage/row/row_pieces.h"

WAITS static int stats_once(struct row_target *target, int64_t deadline, struct shard_stats *ret_stats)
{
    struct shard_stats      best = { 0 };
    const struct rpc_reply *reply;
    struct rpc_fan          fan;
    uint32_t                got = 0, busiest = 0;
    int                     rc = 0;

    rpc_fan_open(&fan, target->client->rpc, deadline);
    for (uint8_t i = 0; i < target->members.count; i++)
        row_send_stats(&fan, target, i);
    while (rc == 0 && !row_quorum(&target->members, got)) {
        const Rs__ShardStatsReply *r;

        rc = rpc_fan_next(&fan, deadline, &reply);
        if (rc || reply->code == -E_STALE || reply->code == -E_EPOCH) {
            rc = rc ? (rc == -ECANCELED ? rc : -E_UNAVAILABLE) : reply->code;
            break;
        }
        r = reply->message ? (const Rs__ShardStatsReply *)reply->message->head : NULL;
        if (reply->code == -E_BEHIND) {
            int repaired = row_repair_config(target, (uint8_t)reply->tag, deadline);

            if (repaired == 0)
                row_send_stats(&fan, target, (uint8_t)reply->tag);
            rc = repaired == -E_STALE || repaired == -E_EPOCH ? repaired : 0;
        }
        if (reply->code || !r)
            continue;
        struct ballot newest = { r->newest_time, r->newest_node };
        if (!got || ballot_compare(newest, best.newest) > 0)
            best = (struct shard_stats) { .count = r->count, .bytes = r->bytes, .newest = newest, .uncounted = r->uncounted };
        busiest = r->requests_s > busiest ? r->requests_s : busiest;
        got |= UINT32_C(1) << reply->tag;
    }
    rpc_fan_close(&fan);
    best.requests_s = busiest;
    if (rc == 0)
        *ret_stats = best;
    return rc;
}

WAITS static int stats_place(struct row_target *target, int64_t deadline, struct shard_stats *ret_stats)
{
    int rc;

    for (int tries = 0; (rc = stats_once(target, deadline, ret_stats)) == -E_EPOCH && tries < ROW_TRIES_MAX; tries++)
        if ((rc = row_target_renew(target, deadline)))
            break;
    return rc;
}

struct summing {
    struct row_client   *client;
    const struct shard  *shard;
    struct row_division *division;
    int64_t              deadline;
    uint32_t             next;
    int                  rc;
    struct shard_stats   sum;
};

WAITS static void sum_task(void *arg)
{
    struct summing *s = arg;

    while (s->rc == 0 && s->next < s->division->map->n_pieces) {
        struct shard_stats one;
        struct row_target  target;
        struct shard       place;
        int                rc = row_target_piece(&target, s->client, s->shard, s->division, s->next++, &place, NULL);

        rc = rc ? rc : stats_place(&target, s->deadline, &one);
        if (rc == 0)
            s->sum = (struct shard_stats) { s->sum.count + one.count, s->sum.bytes + one.bytes, ballot_max(s->sum.newest, one.newest),
                                            s->sum.requests_s > one.requests_s ? s->sum.requests_s : one.requests_s, s->sum.uncounted + one.uncounted };
        s->rc = s->rc ? s->rc : rc;
    }
}

/* What a piece has not forgotten yet after rows moved away counts twice for that moment. */
WAITS static int stats_all(struct row_client *client, const struct shard *shard, int64_t deadline, struct shard_stats *ret_stats)
{
    struct summing    s = { .client = client, .shard = shard, .deadline = deadline };
    struct row_target target;
    uint32_t          pieces;
    int               rc = row_division_get(client, shard, &s.division);

    if (rc)
        return rc;
    if (!s.division) {
        rc = row_target_init(&target, client, shard, SLICE_NONE, NULL);
        target.placed = shard->piece;
        return rc ? rc : stats_place(&target, deadline, ret_stats);
    }
    pieces = (uint32_t)s.division->map->n_pieces;
    env_parallel(client->env, "rows.sum", pieces < ROW_PIECES_SUMMED ? pieces : ROW_PIECES_SUMMED, sum_task, &s);
    row_division_unref(s.division);
    if (s.rc == 0)
        *ret_stats = s.sum;
    return s.rc;
}

WAITS int shard_stats(struct row_client *client, const struct shard *shard, int64_t deadline,
                      struct shard_stats *ret_stats, struct error *err)
{
    uint32_t tries = 0;
    int      rc;

    do {
        rc = stats_all(client, shard, deadline, ret_stats);
    } while (row_division_again(client, shard, rc, &tries, deadline));
    return rc ? error_set(err, rc, "shard: %s", error_text(rc)) : 0;
}
