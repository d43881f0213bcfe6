/* storage/row/row_write.c - writes of one row: in one round, and conditional ones by
 * prepare and accept. */
#include <stdlib.h>

#include "base/counter.h"
#include "storage/row/row_pieces.h"

COUNTER(row_writes, "Rows written unconditionally.");
COUNTER(row_write_outbid, "Writes that took another ballot since every replica refused the first.");
COUNTER(row_write_unsure, "Writes whose outcome the writer could not learn.");
COUNTER(row_write_moved, "Writes that were sent again since the ring changed under them.");
COUNTER(row_updates, "Conditional writes.");
COUNTER(row_update_contended, "Rounds of conditional writes that lost against another ballot.");
COUNTER(row_update_unsure, "Conditional writes whose outcome the writer could not learn.");

enum { REPAIRS_MAX = 6 /* Configuration repairs of one round of votes. */ };

/* --- Votes. --- */

/* Which refusal to report when nobody accepted: what the caller can act on first. */
static int telling(int a, int b)
{
    static const int order[] = { -E_EPOCH, -E_STALE, -E_GONE, -ENOSPC, -E_LIMIT, -E_FENCED, -E_OVERLOAD };

    for (size_t i = 0; i < sizeof order / sizeof *order; i++)
        if (a == order[i] || b == order[i])
            return order[i];
    return 0;
}

static void vote_unsent(struct row_vote *vote, uint8_t replica)
{
    if (vote->fsm.now == ROW_VOTE_ASKING)
        row_vote_step(vote, replica, ROW_ANSWER_UNSENT, (struct ballot) { 0 }, false);
}

/* A replica that lags behind the configuration is brought up to it and gets the same ballot again. */
WAITS static int vote_behind(struct row_target *target, const struct row_proposal *proposal, struct rpc_fan *fan,
                             uint8_t replica, int64_t deadline)
{
    int rc = row_repair_config(target, replica, deadline);

    if (rc == 0)
        rc = row_send_accept(fan, target, replica, proposal) ? 0 : -ENOMEM;
    return rc;
}

static int vote_result(const struct row_vote *vote, int refusal)
{
    switch (vote->fsm.now) {
    case ROW_VOTE_COMMITTED: return 0;
    case ROW_VOTE_OUTBID: return refusal == -E_STALE || refusal == -E_EPOCH ? refusal : -E_OUTBID;
    case ROW_VOTE_REFUSED:
        /* A duplicate may find the device back. After these two the caller would take another ballot. */
        if (vote->not_now && (!refusal || refusal == -E_STALE || refusal == -E_EPOCH))
            return -E_UNSURE;
        return refusal ? refusal : -E_UNAVAILABLE;
    default: return -E_UNSURE;
    }
}

WAITS int row_vote_collect(struct row_target *target, const struct row_proposal *proposal, uint32_t held,
                           int64_t deadline, struct ballot *ret_highest, bool *ret_existed)
{
    const struct rpc_reply *reply;
    struct row_vote         vote;
    struct rpc_fan          fan;
    uint32_t                repairs = 0, out = row_target_out(target);
    int64_t                 patience = deadline;
    int                     refusal = 0;

    row_vote_init(&vote, &target->members, held);
    vote.asked &= ~target->skip;
    rpc_fan_open(&fan, target->client->rpc, deadline);
    for (uint8_t i = 0; i < target->members.count; i++)
        if ((vote.asked & (UINT32_C(1) << i)) && (out >> i & 1 || !row_send_accept(&fan, target, i, proposal)))
            vote_unsent(&vote, i);
    while (vote.fsm.now == ROW_VOTE_ASKING) {
        const Rs__RowAcceptReply *body;
        struct ballot             highest = { 0 };
        uint8_t                   replica;

        if (rpc_fan_next(&fan, patience, &reply)) {
            row_vote_deadline(&vote);   /* Or cancelled: as unknown. */
            break;
        }
        replica = (uint8_t)reply->tag;
        body = reply->message ? (const Rs__RowAcceptReply *)reply->message->head : NULL;
        if (body)
            highest = (struct ballot) { body->highest_time, body->highest_node };
        if (reply->code == -E_BEHIND && repairs++ < REPAIRS_MAX) {
            int rc = vote_behind(target, proposal, &fan, replica, deadline);
            if (rc == 0)
                continue;
            refusal = telling(refusal, rc);
            target->stale = target->stale || rc == -E_STALE;   /* Else nothing makes the client read the new map. */
        } else if (reply->code) {
            refusal = telling(refusal, reply->code);
        }
        if (reply->code == -ENODEV || !reply->sent)
            row_target_failed(target, replica);
        if (reply->code == -E_FENCED)
            hlc_refused(target->client->hlc);
        target->stale = target->stale || reply->code == -E_STALE;
        if (reply->code == -E_EPOCH && !target->moved) {
            int64_t soon = env_now(target->client->env) + ROW_MOVED_MS * NS_PER_MS;
            target->moved = true;
            patience = soon < deadline ? soon : deadline;
        }
        row_vote_step(&vote, replica, row_answer_of(reply->code, reply->sent), highest, body && body->existed);
    }
    rpc_fan_close(&fan);
    if (ret_highest)
        *ret_highest = vote.highest;
    if (ret_existed)
        *ret_existed = vote.existed;
    return vote_result(&vote, refusal);
}

/* As row_vote_collect(). When some refused since only the places of the shard's rows changed, and others may have accepted: the same ballot
 * again, if this row stayed where it is. */
WAITS static int vote(struct row_target *target, const struct row_proposal *proposal, int64_t deadline, struct ballot *ret_highest,
                      bool *ret_existed)
{
    int rc = row_vote_collect(target, proposal, 0, deadline, ret_highest, ret_existed);

    for (int tries = 0; rc == -E_UNSURE && tries < ROW_TRIES_MAX && row_target_refresh(target, deadline); tries++)
        rc = row_vote_collect(target, proposal, 0, deadline, NULL, NULL) ? -E_UNSURE : 0;
    return rc;
}

/* --- Unconditional writes. --- */

/* Some replicas may have accepted before the ring changed: the same ballot again, under the new ring, counting only what is
 * answered there, and never another one. Who is still being filled is left out: it does not know yet which old ballots
 * were purged. */
WAITS static int write_again(struct row_target *target, const struct row_proposal *proposal, int64_t deadline, bool *existed)
{
    int rc = -E_UNSURE;

    for (int tries = 0; rc && target->moved && tries < ROW_TRIES_MAX; tries++) {
        if (row_target_renew(target, deadline))
            break;
        target->skip = target->joining;
        counter_inc(row_write_moved);
        rc = row_vote_collect(target, proposal, 0, deadline, NULL, existed);
    }
    return rc ? -E_UNSURE : 0;
}

/* Where the row is now. */
WAITS static int write_there(struct row_target *target, struct row_proposal *proposal, int64_t deadline, bool *ret_existed)
{
    struct ballot highest = { 0 };
    int           rc = -E_OUTBID;

    for (int tries = 0; rc == -E_OUTBID && tries < ROW_TRIES_MAX; tries++) {
        if (tries)
            counter_inc(row_write_outbid);
        proposal->ballot = row_next_ballot(target->client, highest);
        rc = vote(target, proposal, deadline, &highest, ret_existed);
        if (rc == -E_EPOCH) {
            rc = row_target_renew(target, deadline);
            rc = rc ? rc : -E_OUTBID;
        }
    }
    return rc == -E_UNSURE && target->moved ? write_again(target, proposal, deadline, ret_existed) : rc;
}

WAITS int row_write(struct row_client *client, const struct shard *shard, struct slice name,
                    const Rs__RowValue *value, int64_t deadline, struct ballot *ret_ballot, bool *ret_existed,
                    struct error *err)
{
    struct row_target   target;
    struct row_proposal proposal;
    struct shard        place;
    bool                existed = false;
    uint32_t            tries = 0;
    int                 rc = row_proposal_pack(&proposal, value, err);

    if (rc)
        return rc;
    counter_inc(row_writes);
    do {
        rc = row_target_find(&target, client, shard, name, &place, deadline, err);
        rc = rc ? rc : write_there(&target, &proposal, deadline, &existed);
    } while (row_division_again(client, shard, rc, &tries, deadline));
    row_proposal_done(&proposal);
    if (rc == -E_UNSURE)
        counter_inc(row_write_unsure);
    if (rc)
        return error_set(err, rc == -E_OUTBID ? -E_UNAVAILABLE : rc, "row write: %s", error_text(rc));
    if (ret_ballot)
        *ret_ballot = proposal.ballot;
    if (ret_existed)
        *ret_existed = existed;
    return 0;
}

/* --- Conditional writes. --- */

/* One round of prepares: 0 with a filled 'prepare' and the highest value's reply (owned by 'fan');
 * -E_OUTBID: refused, try a higher ballot. */
WAITS static int promise(struct row_target *target, struct rpc_fan *fan, struct ballot ballot, int64_t deadline,
                         struct row_prepare *prepare, const Rs__RowReadReply **ret_value)
{
    const Rs__RowReadReply *value[ROW_REPLICAS_MAX] = { NULL };
    const struct rpc_reply *reply;
    int64_t                 patience = deadline;
    uint32_t                repairs = 0;
    int                     trouble = 0;

    row_prepare_init(prepare, &target->members);
    for (uint8_t i = 0; i < target->members.count; i++)
        if (!row_send_prepare(fan, target, i, ballot) && prepare->fsm.now == ROW_PREPARE_ASKING)
            row_prepare_no(prepare, i, (struct ballot) { 0 });
    while (prepare->fsm.now == ROW_PREPARE_ASKING) {
        const Rs__RowReadReply *body;
        uint8_t                 replica;
        int                     rc = rpc_fan_next(fan, patience, &reply);

        if (rc == -ETIMEDOUT && patience < deadline)
            return -E_OUTBID;   /* Outbid by one and another is silent: a higher ballot gets further. */
        if (rc)
            return rc == -ECANCELED ? rc : -E_UNAVAILABLE;
        replica = (uint8_t)reply->tag;
        body = reply->message ? (const Rs__RowReadReply *)reply->message->head : NULL;
        if (reply->code == -E_STALE || reply->code == -E_EPOCH)
            return reply->code;
        if (reply->code == -E_BEHIND && repairs++ < REPAIRS_MAX) {
            rc = row_repair_config(target, replica, deadline);
            if (rc == -E_STALE || rc == -E_EPOCH)
                return rc;
            if (rc == 0 && row_send_prepare(fan, target, replica, ballot))
                continue;
        }
        if (reply->code == 0 && body && row_reply_verified(body, ROW_FULL)) {
            struct row_seen seen = row_seen_of(body);
            value[replica] = body;
            row_prepare_yes(prepare, replica, &seen);
            continue;
        }
        if (reply->code == -ENODEV || !reply->sent)
            row_target_failed(target, replica);
        if (reply->code == -E_FENCED)
            hlc_refused(target->client->hlc);
        if (reply->code != -E_OUTBID)
            trouble = telling(trouble, reply->code ? reply->code : -E_CORRUPT);
        row_prepare_no(prepare, replica,
                       body ? (struct ballot) { body->highest_time, body->highest_node } : (struct ballot) { 0 });
        if (reply->code == -E_OUTBID && patience == deadline)
            patience = env_now(target->client->env) + ROW_HEDGE_MS * NS_PER_MS;
        patience = patience < deadline ? patience : deadline;
    }
    if (prepare->fsm.now == ROW_PREPARE_CORRUPT)
        return -E_CORRUPT;
    if (prepare->fsm.now == ROW_PREPARE_REFUSED) {
        if (!ballot_is_zero(prepare->outbid))
            return -E_OUTBID;
        return trouble == -E_FENCED || trouble == -E_OVERLOAD ? trouble : -E_UNAVAILABLE;
    }
    *ret_value = prepare->source < ROW_REPLICAS_MAX ? value[prepare->source] : NULL;
    return 0;
}

/* What a round of promises leads to. */
struct decision {
    int                 code;        /* The caller's refusal, or 0. */
    bool                again;       /* What was there is accepted again. */
    struct row_proposal proposal;
};

/* Who changes a configuration needs to know nothing of the shard's pieces: they stay. */
static void keep_pieces(const struct row_target *target, const struct row_state *now, Rs__RowValue *next)
{
    if (target->name.size || !next || next->pieces || !now->exists || !now->value->pieces)
        return;
    next->pieces = now->value->pieces;
    next->pieces->since_time = next->pieces->since_node = 0;
}

static int decide_value(struct row_target *target, row_decide decide, void *ctx, const struct row_state *now,
                        const Rs__RowReadReply *value, struct arena *arena, struct decision *d, struct error *err)
{
    Rs__RowValue *next = NULL;

    *d = (struct decision) { .again = decide == NULL };
    if (decide) {
        d->code = decide(ctx, now, arena, &next, err);
        d->again = d->code != 0;
        keep_pieces(target, now, d->again ? NULL : next);
    }
    if (!d->again)
        return next ? row_proposal_pack(&d->proposal, next, err) : error_set(err, -EINVAL, "nothing was decided");
    return value ? row_proposal_copy(&d->proposal, value, arena) : 0;
}

/* One ballot: prepare, decide, accept. -E_OUTBID: lost without a trace, or settling failed; try again. */
WAITS static int propose_once(struct row_target *target, row_decide decide, void *ctx, struct ballot ballot,
                              int64_t deadline, struct arena *arena, struct ballot *highest,
                              struct row_state *ret_before, struct row_state *ret_after, struct error *err)
{
    const Rs__RowReadReply *value = NULL;
    struct row_prepare      prepare;
    struct row_state        before = { 0 };
    struct decision         d = { 0 };
    struct rpc_fan          fan;
    int                     rc;

    rpc_fan_open(&fan, target->client->rpc, deadline);
    rc = promise(target, &fan, ballot, deadline, &prepare, &value);
    *highest = ballot_max(*highest, prepare.outbid);
    if (rc == 0 && value)
        rc = row_state_of(value, ROW_FULL, arena, &before);
    if (rc == 0)
        rc = decide_value(target, decide, ctx, &before, value, arena, &d, err);
    rpc_fan_close(&fan);
    if (rc)
        return rc;
    *ret_before = before;
    if (d.again && (!value || (!target->lift && row_quorum(&target->members, prepare.holders)))) {
        row_proposal_done(&d.proposal);   /* What was judged is on a quorum. */
        if (ret_after)
            *ret_after = before;
        return d.code;
    }
    d.proposal.ballot = ballot;
    rc = vote(target, &d.proposal, deadline, highest, NULL);
    row_proposal_done(&d.proposal);
    if (rc == 0 && ret_after)
        *ret_after = (struct row_state) { .exists = before.exists, .ballot = ballot, .value = before.value };
    if (rc == 0)
        return d.code;
    if (d.again && rc != -E_STALE && rc != -E_EPOCH && rc != -ECANCELED)
        return -E_OUTBID;   /* What was there is there, whatever became of this: settling it may be tried again. */
    return rc;
}

WAITS static int back_off(struct row_client *client, int tries, int64_t deadline)
{
    uint64_t range = UINT64_C(1) << (tries < 6 ? tries : 6), ms;
    int64_t  until;

    if (range > ROW_BACKOFF_MS_MAX)
        range = ROW_BACKOFF_MS_MAX;
    ms = env_random64(client->env) % (range * 1000) * NS_PER_US;
    until = env_now(client->env) + (int64_t)ms;
    return until >= deadline ? -E_UNAVAILABLE : task_sleep_until(until);
}

WAITS int row_propose(struct row_target *target, row_decide decide, void *ctx, struct ballot above, int64_t deadline,
                      struct arena *arena, struct row_state *ret_before, struct row_state *ret_after,
                      struct error *err)
{
    struct row_state before = { 0 }, after = { 0 };
    int              rc = -E_OUTBID;

    for (int tries = 0; rc == -E_OUTBID && tries < ROW_TRIES_MAX; tries++) {
        struct ballot ballot;

        if (tries) {
            counter_inc(row_update_contended);
            rc = back_off(target->client, tries, deadline);
            if (rc)
                return rc;
        }
        ballot = row_next_ballot(target->client, above);
        above = ballot;
        rc = propose_once(target, decide, ctx, ballot, deadline, arena, &above, &before, &after, err);
        if (rc == -E_EPOCH) {   /* Nobody accepted. Promises of the old epoch count for nothing in the new one. */
            rc = row_target_renew(target, deadline);
            rc = rc ? rc : -E_OUTBID;
        }
        if (rc == 0 && decide)
            after = (struct row_state) { .ballot = ballot };
    }
    if (rc == -E_OUTBID)
        rc = -E_UNAVAILABLE;
    if (ret_before)
        *ret_before = before;
    if (rc == 0 && ret_after)
        *ret_after = after;
    return rc;
}

WAITS int row_update(struct row_client *client, const struct shard *shard, struct slice name, row_decide decide,
                     void *ctx, int64_t deadline, struct arena *arena, struct row_state *ret_before,
                     struct ballot *ret_ballot, struct error *err)
{
    struct row_target target;
    struct row_state  before = { 0 }, after;
    struct shard      place;
    uint32_t          tries = 0;
    int               rc;

    counter_inc(row_updates);
    do {
        if (err)
            err->code = 0;
        rc = row_target_find(&target, client, shard, name, &place, deadline, err);
        rc = rc ? rc : row_propose(&target, decide, ctx, (struct ballot) { 0 }, deadline, arena, &before, &after, err);
    } while (row_division_again(client, shard, rc, &tries, deadline));
    if (rc == 0 && name.size == 0 && before.exists && before.value->pieces && row_division_announce(client, shard, deadline))
        rc = -E_UNSURE;
    if (ret_before)
        *ret_before = before;
    if (rc == -E_UNSURE)
        counter_inc(row_update_unsure);
    if (rc && err && !err->code)
        error_set(err, rc, "row update: %s", error_text(rc));
    if (rc == 0 && ret_ballot)
        *ret_ballot = after.ballot;
    return rc;
}

/* --- Repair of one row. --- */

WAITS int row_repair(struct row_target *target, uint64_t lift_before_ms, int64_t deadline)
{
    struct row_proposal     value = { .buf = NULL };
    const struct rpc_reply *reply;
    struct row_state        state;
    struct rpc_fan          fan;
    struct arena            arena;
    uint32_t                sent = 0;
    bool                    outbid = false;
    int                     rc, worst = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = row_get(target, ROW_FULL, deadline, &arena, &state, &value, NULL);
    if (rc == 0 && value.buf && !ballot_is_zero(state.ballot)) {
        rpc_fan_open(&fan, target->client->rpc, deadline);
        for (uint8_t i = 0; i < target->members.count; i++)
            sent += row_send_accept(&fan, target, i, &value);
        while (sent-- && (rc = rpc_fan_next(&fan, deadline, &reply)) == 0) {
            worst = reply->code ? reply->code : worst;
            outbid = outbid || reply->code == -E_OUTBID;
        }
        rpc_fan_close(&fan);
        rc = rc ? rc : worst;
        if (outbid && !(value.flags & ROW_FLAG_COPY) && hlc_ms(state.ballot.time) < lift_before_ms) {
            struct row_state before;
            target->lift = target->name.size > 0;   /* A configuration's new ballot would make every client stale. */
            rc = row_propose(target, NULL, NULL, state.ballot, deadline, &arena, &before, &state, NULL);
            target->lift = false;
        }
    }
    row_proposal_done(&value);
    arena_done(&arena);
    return rc;
}
