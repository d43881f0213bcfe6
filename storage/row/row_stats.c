/* storage/row/row_stats.c - the sums of a shard, over all its pieces. */
#include "storage/row/row_stats.h"

#include "storage/row/row_pieces.h"
#include "storage/row/row_sync.h"

/* --- One place. --- */

struct look {
    bool               wants_agreement;
    int64_t            repair_until;
    uint32_t           got;      /* Bits: who has answered. */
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
    look->got = got;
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

static int64_t halfway_to(struct env *env, int64_t time)
{
    int64_t now = env_now(env);

    return now + (time - now) / 2;
}

/* Among the replicas that have answered, so that none of the requests waits for a silent one. 'map' is NULL if the shard is whole.
 * Returns whether it was getting on when the time ran out. What fails shows in the next look. */
WAITS static bool repair_rows(const struct row_target *target, const struct look *look, const Rs__ShardPieces *map, int64_t until)
{
    struct row_sync sync;
    bool            has_logs = row_sync_has_logs(target->client);

    row_sync_init(&sync, target, look->got, look->got);
    sync.map = map;
    sync.recent_ms = ROW_STATS_QUIET_MS;
    sync.purge_age_ms = ROW_STATS_TOMBSTONE_MS;
    sync.until = until;
    if (!has_logs || (row_sync_logs_backwards(&sync, look->stats.newest) == 0 && sync.gap))
        row_sync_walk(&sync);
    return sync.repaired && env_now(target->client->env) >= until;
}

/* A write from the future hides the time of all others, so its shard may be busy. */
static bool is_quiet(struct env *env, struct ballot newest)
{
    return env_wall(env) / NS_PER_MS - (int64_t)hlc_ms(newest.time) >= ROW_STATS_QUIET_MS;
}

/* Keeps other calls from repairing the place, until the caller sets 'until'. NULL: it is held already, or too many are. */
static struct row_held_place *hold_place(struct row_client *client, const uint8_t *id)
{
    struct row_held_place *vacant = NULL;
    int64_t                now = env_now(client->env);

    for (struct row_held_place *held = client->held; held < client->held + ROW_HELD_PLACES; held++) {
        if (held->until <= now)
            vacant = held;
        else if (memcmp(held->id, id, SHARD_ID_BYTES) == 0)
            return NULL;
    }
    if (vacant) {
        memcpy(vacant->id, id, SHARD_ID_BYTES);
        vacant->until = INT64_MAX;
    }
    return vacant;
}

/* If the second look fails, the first one counts, and other pieces still have time for theirs. */
WAITS static int stats_place(struct row_target *target, const Rs__ShardPieces *map, int64_t deadline, struct look *look)
{
    struct env *env = target->client->env;
    int         rc = stats_look(target, deadline, look);

    if (rc || look->agreed || env_now(env) >= look->repair_until || !is_quiet(env, look->stats.newest) || (map && pieces_moving(map) && !map->copying))
        return rc;
    struct row_held_place *held = hold_place(target->client, target->shard->id);
    if (!held)
        return 0;
    bool gets_on = repair_rows(target, look, map, look->repair_until);
    rc = stats_look(target, halfway_to(env, deadline), look);
    held->until = look->agreed || gets_on ? 0 : env_now(env) + ROW_STATS_PAUSE_MS * NS_PER_MS;
    return rc == -E_UNAVAILABLE ? 0 : rc;
}

/* --- All pieces. --- */

struct summing {
    struct row_client   *client;
    const struct shard  *shard;
    struct row_division *division;
    int64_t              repair_until, deadline;
    uint32_t             next;
    int                  rc;
    struct shard_stats   sum;
    bool                 wants_agreement, agreed;
};

WAITS static void sum_task(void *arg)
{
    struct summing *s = arg;

    while (s->rc == 0 && s->next < s->division->map->n_pieces) {
        struct look        look = { .wants_agreement = s->wants_agreement, .repair_until = s->repair_until };
        struct row_target  target;
        struct shard       place;
        uint32_t           at = s->next++;
        int                rc = row_target_piece(&target, s->client, s->shard, s->division, at, &place, NULL);

        if (slice_equal(pb_slice(s->division->map->surplus), slice_of(place.id, SHARD_ID_BYTES)))
            target.end = pieces_end(s->division->map, at);
        rc = rc ? rc : stats_place(&target, s->division->map, s->deadline, &look);
        struct shard_stats one = look.stats;
        s->agreed = s->agreed && look.agreed;
        if (rc == 0)
            s->sum = (struct shard_stats) { s->sum.count + one.count, s->sum.bytes + one.bytes, ballot_max(s->sum.newest, one.newest),
                                            s->sum.requests_s > one.requests_s ? s->sum.requests_s : one.requests_s, s->sum.uncounted + one.uncounted };
        s->rc = s->rc ? s->rc : rc;
    }
}

WAITS static int stats_all(struct row_client *client, const struct shard *shard, int64_t deadline, struct look *look)
{
    struct summing    s = { .client = client, .shard = shard, .repair_until = look->repair_until, .deadline = deadline,
                            .wants_agreement = look->wants_agreement, .agreed = true };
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

WAITS int shard_stats_agreed(struct row_client *client, const struct shard *shard, int64_t repair_until, int64_t deadline,
                             struct shard_stats *ret_stats, bool *ret_agreed, struct error *err)
{
    int64_t     latest = halfway_to(client->env, deadline);
    struct look look = { .wants_agreement = true, .repair_until = repair_until < latest ? repair_until : latest };
    int         rc = stats_of(client, shard, deadline, &look, ret_stats, err);

    if (ret_agreed)
        *ret_agreed = rc == 0 && look.agreed;
    return rc;
}
