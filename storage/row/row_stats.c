/* storage/row/row_stats.c - the sums of a shard, over all its pieces. */
#include "storage/row/row_stats.h"

#include <stdlib.h>

#include "storage/row/row_pieces.h"
#include "storage/row/row_walk.h"

/* --- One place. --- */

struct look {
    bool               wants_agreement;
    bool               agreed;   /* A quorum holds the same rows. Each acknowledged write is on one of them, and so on all. */
    struct shard_stats stats;
};

/* Those of 'got' that hold the same rows as this replica. */
static uint32_t alike(const uint64_t *hash, uint32_t got, uint32_t replica)
{
    uint32_t same = 0;

    for (uint32_t left = got; left; left &= left - 1)
        if (hash[__builtin_ctz(left)] == hash[replica])
            same |= UINT32_C(1) << __builtin_ctz(left);
    return same;
}

WAITS static int stats_once(struct row_target *target, int64_t deadline, struct look *look)
{
    struct shard_stats      best = { 0 };
    const struct rpc_reply *reply;
    struct rpc_fan          fan;
    uint64_t                hash[ROW_REPLICAS_MAX];
    uint32_t                got = 0, busiest = 0;
    bool                    agreed = false, enough = false;
    int                     rc = 0;

    rpc_fan_open(&fan, target->client->rpc, deadline);
    for (uint8_t i = 0; i < target->members.count; i++)
        row_send_stats(&fan, target, i);
    while (rc == 0 && !(look->wants_agreement ? agreed : enough)) {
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
        bool          freshest = !got || ballot_compare(newest, best.newest) > 0;
        int64_t       soon = env_now(target->client->env) + ROW_HEDGE_MS * NS_PER_MS;

        hash[reply->tag] = r->hash;
        got |= UINT32_C(1) << reply->tag;
        agreed = row_quorum(&target->members, alike(hash, got, reply->tag));
        enough = row_quorum(&target->members, got);
        if (freshest || agreed)
            best = (struct shard_stats) { .count = r->count, .bytes = r->bytes, .newest = ballot_max(newest, best.newest), .uncounted = r->uncounted };
        busiest = r->requests_s > busiest ? r->requests_s : busiest;
        if (enough && soon < deadline)
            deadline = soon;
    }
    rpc_fan_close(&fan);
    if (rc && !(enough && rc == -E_UNAVAILABLE))
        return rc;
    look->stats = best;
    look->stats.requests_s = busiest;
    look->agreed = agreed;
    return 0;
}

WAITS static int stats_look(struct row_target *target, int64_t deadline, struct look *look)
{
    int rc;

    for (int tries = 0; (rc = stats_once(target, deadline, look)) == -E_EPOCH && tries < ROW_TRIES_MAX; tries++)
        if ((rc = row_target_renew(target, deadline)))
            break;
    return rc;
}

static bool row_differs(const struct row_walk *w, uint32_t members)
{
    const struct row_range_entry *first = &w->entry[__builtin_ctz(members)];

    for (uint32_t left = members; left; left &= left - 1)
        if (ballot_compare(w->entry[__builtin_ctz(left)].ballot, first->ballot) != 0)
            return true;
    return members != w->got;
}

/* What fails shows in the next look. 'map' is NULL if the shard is whole. */
WAITS static void repair_rows(struct row_target *target, const Rs__ShardPieces *map, int64_t until)
{
    struct row_walk *w = malloc(sizeof *w);
    struct env      *env = target->client->env;

    if (!w)
        return;
    row_walk_init(w, target);
    w->enough = target->members;
    for (bool more = true; more;) {
        struct slice name = SLICE_NONE;
        uint32_t     members = 0;
        bool         goes_on = row_walk_differing_page(w, until) == 0 && row_quorum(&target->members, w->got);

        while (goes_on && row_walk_next(w, &members, &name) == 0 && members) {
            struct row_target row = *target;

            row.name = name;
            if (row_differs(w, members) && (!map || pieces_own(map, target->shard->id, name)))
                row_repair(&row, 0, until);
            goes_on = env_now(env) < until && !task_cancelled();
        }
        more = row_walk_end(w) && goes_on && env_now(env) < until;
    }
    free(w);
}

static bool is_quiet(struct env *env, struct ballot newest)
{
    return llabs(env_wall(env) / NS_PER_MS - (int64_t)hlc_ms(newest.time)) >= ROW_STATS_QUIET_MS;
}

/* Half of the time stays for the second look. If that fails, the first one counts. */
WAITS static int stats_place(struct row_target *target, const Rs__ShardPieces *map, int64_t deadline, struct look *look)
{
    struct env *env = target->client->env;
    int         rc = stats_look(target, deadline, look);

    if (rc || look->agreed || !look->wants_agreement || !is_quiet(env, look->stats.newest) || (map && pieces_moving(map)))
        return rc;
    int64_t half = (deadline - env_now(env)) / 2;
    repair_rows(target, map, env_now(env) + (half < ROW_STATS_REPAIR_MS * NS_PER_MS ? half : ROW_STATS_REPAIR_MS * NS_PER_MS));
    rc = stats_look(target, deadline, look);
    return rc == -E_UNAVAILABLE ? 0 : rc;
}

/* --- All pieces. --- */

struct summing {
    struct row_client   *client;
    const struct shard  *shard;
    struct row_division *division;
    int64_t              deadline;
    uint32_t             next;
    int                  rc;
    struct shard_stats   sum;
    bool                 wants_agreement, agreed;
};

WAITS static void sum_task(void *arg)
{
    struct summing *s = arg;

    while (s->rc == 0 && s->next < s->division->map->n_pieces) {
        struct look        look = { .wants_agreement = s->wants_agreement };
        struct row_target  target;
        struct shard       place;
        int                rc = row_target_piece(&target, s->client, s->shard, s->division, s->next++, &place, NULL);

        rc = rc ? rc : stats_place(&target, s->division->map, s->deadline, &look);
        struct shard_stats one = look.stats;
        s->agreed = s->agreed && look.agreed;
        if (rc == 0)
            s->sum = (struct shard_stats) { s->sum.count + one.count, s->sum.bytes + one.bytes, ballot_max(s->sum.newest, one.newest),
                                            s->sum.requests_s > one.requests_s ? s->sum.requests_s : one.requests_s, s->sum.uncounted + one.uncounted };
        s->rc = s->rc ? s->rc : rc;
    }
}

/* What a piece has not forgotten yet after rows moved away counts twice for that moment. */
WAITS static int stats_all(struct row_client *client, const struct shard *shard, int64_t deadline, struct look *look)
{
    struct summing    s = { .client = client, .shard = shard, .deadline = deadline, .wants_agreement = look->wants_agreement, .agreed = true };
    struct row_target target;
    uint32_t          pieces;
    int               rc = row_division_get(client, shard, &s.division);

    if (rc)
        return rc;
    if (!s.division) {
        rc = row_target_init(&target, client, shard, SLICE_NONE, NULL);
        target.placed = shard->piece;
        return rc ? rc : stats_place(&target, NULL, deadline, look);
    }
    pieces = (uint32_t)s.division->map->n_pieces;
    env_parallel(client->env, "rows.sum", pieces < ROW_PIECES_SUMMED ? pieces : ROW_PIECES_SUMMED, sum_task, &s);
    row_division_unref(s.division);
    look->stats = s.sum;
    look->agreed = s.agreed;
    return s.rc;
}

WAITS static int stats_of(struct row_client *client, const struct shard *shard, int64_t deadline, struct look *look,
                          struct shard_stats *ret_stats, struct error *err)
{
    uint32_t tries = 0;
    int      rc;

    do {
        rc = stats_all(client, shard, deadline, look);
    } while (row_division_again(client, shard, rc, &tries, deadline));
    if (rc)
        return error_set(err, rc, "shard: %s", error_text(rc));
    *ret_stats = look->stats;
    return 0;
}

WAITS int shard_stats(struct row_client *client, const struct shard *shard, int64_t deadline,
                      struct shard_stats *ret_stats, struct error *err)
{
    return stats_of(client, shard, deadline, &(struct look) { .wants_agreement = false }, ret_stats, err);
}

WAITS int shard_stats_agreed(struct row_client *client, const struct shard *shard, int64_t deadline,
                             struct shard_stats *ret_stats, bool *ret_agreed, struct error *err)
{
    struct look look = { .wants_agreement = true };
    int         rc = stats_of(client, shard, deadline, &look, ret_stats, err);

    if (ret_agreed)
        *ret_agreed = rc == 0 && look.agreed;
    return rc;
}
