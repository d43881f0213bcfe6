/* storage/row/row_write.c - votes on a ballot, and writes of one row in one round. */
#include <stdlib.h>

#include "base/counter.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_loss.h"
#include "storage/row/row_notice.h"
#include "storage/row/row_pieces.h"

COUNTER(row_writes, "Rows written unconditionally.");
COUNTER(row_write_outbid, "Writes that took another ballot since every replica refused the first.");
COUNTER(row_write_unsure, "Writes whose outcome the writer could not learn.");
COUNTER(row_write_moved, "Writes that were sent again since the ring changed under them.");

/* --- Votes. --- */

int row_telling(int a, int b)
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

/* Where only the range map has changed, the same ballot can be sent again, so a silent replica need not be awaited. After any other
 * change its refusal is needed, or the outcome is unknown. */
WAITS static int await_vote(const struct row_target *target, struct rpc_fan *fan, int64_t deadline, const struct rpc_reply **ret_reply)
{
    if (!target->stale || !target->asked)
        return rpc_fan_next(fan, deadline, ret_reply);
    int64_t soon = env_now(target->client->env) + ROW_MOVED_MS * NS_PER_MS;
    int     rc = rpc_fan_next(fan, soon < deadline ? soon : deadline, ret_reply);
    if (rc != -ETIMEDOUT || soon >= deadline)
        return rc;
    struct row_target trial = *target;
    struct shard      place;
    trial.place = &place;
    return row_target_refresh(&trial, deadline) && trial.placed ? rc : rpc_fan_next(fan, deadline, ret_reply);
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
    target->outbid = false;
    rpc_fan_open(&fan, target->client->rpc, deadline);
    for (uint8_t i = 0; i < target->members.count; i++)
        if ((vote.asked & (UINT32_C(1) << i)) && (out >> i & 1 || !row_send_accept(&fan, target, i, proposal)))
            vote_unsent(&vote, i);
    while (vote.fsm.now == ROW_VOTE_ASKING) {
        const Rs__RowAcceptReply *body;
        struct ballot             highest = { 0 };
        uint8_t                   replica;

        if (await_vote(target, &fan, patience, &reply)) {
            row_vote_deadline(&vote);   /* Or cancelled: as unknown. */
            break;
        }
        replica = (uint8_t)reply->tag;
        body = reply->message ? (const Rs__RowAcceptReply *)reply->message->head : NULL;
        if (body)
            highest = (struct ballot) { body->highest_time, body->highest_node };
        if (body && body->contended)
            row_turn_note_contention(target->client, target->shard, target->name);
        target->outbid = target->outbid || reply->code == -E_OUTBID;
        if (reply->code == -E_BEHIND && repairs++ < ROW_REPAIRS_MAX) {
            int rc = vote_behind(target, proposal, &fan, replica, deadline);
            if (rc == 0)
                continue;
            refusal = row_telling(refusal, rc);
            target->stale = target->stale || rc == -E_STALE;   /* Else nothing makes the client read the new map. */
        } else if (reply->code) {
            refusal = row_telling(refusal, reply->code);
        }
        if (reply->code == -ENODEV || !reply->sent)
            row_target_failed(target, replica);
        target->stale = target->stale || reply->code == -E_STALE;
        if (reply->code == -E_EPOCH && !target->moved) {
            int64_t soon = env_now(target->client->env) + ROW_MOVED_MS * NS_PER_MS;
            target->moved = true;
            patience = soon < deadline ? soon : deadline;
        }
        bool holds = reply->code == -E_STALE && ballot_compare(highest, proposal->ballot) == 0;
        row_vote_step(&vote, replica, holds ? ROW_ANSWER_UNKNOWN : row_answer_of(reply->code, reply->sent), highest, body && body->existed);
    }
    if (vote.fsm.now == ROW_VOTE_COMMITTED && !proposal->repair)
        row_await_rooms(target, &vote, &fan, deadline);
    rpc_fan_close(&fan);
    if (!proposal->repair)
        target->accepted |= vote.yes;
    if (vote.fsm.now == ROW_VOTE_COMMITTED)
        row_notice_chosen(target, target->name, proposal->ballot, proposal);
    if (ret_highest)
        *ret_highest = vote.highest;
    if (ret_existed)
        *ret_existed = vote.existed;
    return vote_result(&vote, refusal);
}

WAITS int row_vote_here(struct row_target *target, const struct row_proposal *proposal, int64_t deadline,
                        struct ballot *ret_highest, bool *ret_existed)
{
    if (!proposal->repair)
        target->accepted = 0;
    int rc = row_vote_collect(target, proposal, 0, deadline, ret_highest, ret_existed);
    for (int tries = 0; rc == -E_UNSURE && tries < ROW_TRIES_MAX && row_target_refresh_writable(target, deadline); tries++) {
        bool existed = false;

        rc = row_vote_collect(target, proposal, 0, deadline, NULL, &existed) ? -E_UNSURE : 0;
        if (ret_existed)
            *ret_existed |= existed;
    }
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
    const struct row_loss *loss = row_target_loss(target);
    struct ballot          highest = { 0 };
    struct row_turn        turn = { .client = NULL };
    int                    rc = -E_OUTBID;

    if (loss && row_loss_happened(loss)) {
        proposal->ballot = (struct ballot) { 0 };
        return row_write_resolve(target, proposal, highest, deadline, ret_existed);
    }
    for (int tries = 0; rc == -E_OUTBID && tries < ROW_TRIES_MAX; tries++) {
        if (tries)
            counter_inc(row_write_outbid);
        if (row_turn_contended(target->client, target->shard, target->name) &&
            (rc = row_target_turn(target, &turn, ROW_TURN_CLUSTER, deadline)))
            break;
        proposal->ballot = target->unpromised = row_next_ballot(target->client, highest);
        rc = row_vote_here(target, proposal, deadline, &highest, ret_existed);
        if (rc == -E_EPOCH) {
            rc = row_target_renew(target, deadline);
            rc = rc ? rc : -E_OUTBID;
        }
    }
    if (rc == -E_UNSURE && row_vote_collided(target))
        rc = row_write_resolve(target, proposal, highest, deadline, ret_existed);
    else if (rc == -E_UNSURE && target->moved)
        rc = write_again(target, proposal, deadline, ret_existed);
    row_turn_release(&turn);
    return rc;
}

WAITS int row_write(struct row_client *client, const struct shard *shard, struct slice name,
                    const Rs__RowValue *value, int64_t deadline, struct ballot *ret_ballot, bool *ret_existed,
                    struct error *err)
{
    struct row_target   target = { .met_move = false };
    struct row_proposal proposal;
    struct shard        place;
    bool                existed = false;
    uint32_t            tries = 0;
    int                 rc = row_proposal_pack(&proposal, value, err);

    if (rc)
        return rc;
    counter_inc(row_writes);
    do {
        rc = row_target_find_writable(&target, client, shard, name, &place, deadline, err);
        rc = rc ? rc : write_there(&target, &proposal, deadline, &existed);
    } while (!target.overruled && row_division_again(client, shard, rc, &tries, deadline));
    row_proposal_done(&proposal);
    if (rc == -E_UNSURE)
        counter_inc(row_write_unsure);
    if (rc == -E_UNSURE && target.met_move)
        return error_set(err, rc, ROW_MET_MOVE_TEXT);
    if (rc)
        return error_set(err, rc == -E_OUTBID ? -E_UNAVAILABLE : rc, "row write: %s", error_text(rc));
    if (ret_ballot)
        *ret_ballot = proposal.ballot;
    if (ret_existed)
        *ret_existed = existed;
    return 0;
}
