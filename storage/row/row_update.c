/* Everything that prepares before it proposes: conditional writes, settling a row, and learning the outcome of a write
 * that collided with another or with a change of the configuration (row_history.h). */
#include <assert.h>
#include <xxhash.h>

#include "base/backoff.h"
#include "base/counter.h"
#include "storage/device/mutant.h"
#include "storage/row/row_bind.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_follow.h"
#include "storage/row/row_loss.h"
#include "storage/row/row_pieces.h"

COUNTER(row_updates, "Conditional writes.");
COUNTER(row_update_contended, "Rounds of conditional writes that lost against another ballot.");
COUNTER(row_update_unsure, "Conditional writes whose outcome the writer could not learn.");
COUNTER(row_collisions_applied, "Writes that collided with another and turned out to have taken effect.");
COUNTER(row_collisions_lost,
        "Writes that collided with another, turned out to be lost, and were tried again.");

/* A replica that has lost its votes takes no part, and is told the result. */
struct absentee {
    uint16_t device;
    struct ballot fence;
    struct row_proposal value;
};

/* One operation, over all its ballots. With neither `decide` nor `plain` it settles what is there. */
struct proposer {
    struct row_target *target;
    row_decide decide;
    void *ctx;
    const struct row_proposal *plain;
    int64_t deadline;
    struct arena *arena;
    struct error *err;
    struct ballot above;
    struct row_state before, after;
    struct ballot in_doubt; /* Its own ballot that collided, until the outcome is known. */
    struct ballot settling; /* As in struct row_inquiry. */
    enum row_descent descent;
    /* Unless zero, every replica must promise and tell its history from here on. That outlasts the doubt if the lost
     * value had blobs: a replica closes its history before it collects them. */
    struct ballot history_since;
    struct row_follow follow;
    bool lost_blobs;
    bool deletes;   /* Its own value is a tombstone. */
    bool meta_only; /* Of the first ballot's promises. */
    bool same_data;
    struct absentee *absentee; /* May be NULL. */
};

/* --- Promises. --- */

static enum row_want want_of(const struct proposer *p)
{
    return p->meta_only ? ROW_META : ROW_FULL;
}

struct promises {
    struct rpc_fan fan;
    struct row_prepare prepare;
    const Rs__RowReadReply *reply[ROW_REPLICAS_MAX]; /* Owned by the fan. */
    uint32_t aside;    /* Bits: who has promised, but has a suspect value and is not counted yet. */
    uint32_t suspects; /* Those, and who was counted since. */
    uint32_t repairs;
    int trouble;
    bool busy; /* One has refused who may promise in another round. */
};

static void note_refusal(struct row_target *target, struct promises *round, const struct rpc_reply *reply)
{
    const Rs__RowReadReply *body = reply->message ? (const Rs__RowReadReply *)reply->message->head : NULL;

    if (reply->code == -ENODEV || !reply->sent)
        row_target_failed(target, (uint8_t)reply->tag);
    if (reply->code == -E_OUTBID || reply->code == -E_OVERLOAD || reply->code == -E_FENCED)
        round->busy = true;
    if (reply->code == -E_OUTBID)
        row_turn_note_contention(target->client, target->shard, target->name);
    else
        round->trouble = row_telling(round->trouble, reply->code ? reply->code : -E_CORRUPT);
    row_prepare_no(&round->prepare, (uint8_t)reply->tag,
                   body ? (struct ballot){body->highest_time, body->highest_node} : (struct ballot){0});
}

WAITS static int take_reply(struct proposer *p, struct promises *round, struct ballot ballot,
                            const struct rpc_reply *reply)
{
    const Rs__RowReadReply *body = reply->message ? (const Rs__RowReadReply *)reply->message->head : NULL;
    uint8_t replica = (uint8_t)reply->tag;

    if (reply->code == -E_STALE || reply->code == -E_EPOCH)
        return reply->code;
    if (reply->code == -E_BEHIND && round->repairs++ < ROW_REPAIRS_MAX) {
        int rc = row_repair_config(p->target, replica, p->deadline);
        if (rc == -E_STALE || rc == -E_EPOCH)
            return rc;
        if (rc == 0 &&
            row_send_prepare(&round->fan, p->target, replica, ballot, p->history_since, want_of(p)))
            return 0;
    }
    /* A piece's copy of the configuration takes no promises: the newest counts. */
    if (reply->code == -E_CONFLICT && p->absentee && row_send_read(&round->fan, p->target, replica, ROW_FULL))
        return 0;
    if (reply->code || !body || !row_reply_verified(body, want_of(p))) {
        note_refusal(p->target, round, reply);
        return 0;
    }
    struct row_seen seen = row_seen_of(body);
    round->reply[replica] = body;
    if (!round->prepare.unanimous && !(seen.flags & ROW_FLAG_COPY) &&
        row_ballot_suspect(p->target, seen.accepted, UINT32_C(1) << replica))
        round->aside |= UINT32_C(1) << replica;
    else
        row_prepare_yes(&round->prepare, replica, &seen);
    round->suspects |= round->aside;
    return 0;
}

/* Any quorum of promises is a safe one. These come first, so that their values are among those judged. */
static void count_aside(struct promises *round)
{
    struct row_prepare *prepare = &round->prepare;
    struct row_prepare before = *prepare;

    row_prepare_init(prepare, &before.members);
    prepare->no = before.no;
    prepare->outbid = before.outbid;
    for (int pass = 0; pass < 2; pass++)
        for (uint32_t left = pass == 0 ? round->aside : before.yes;
             left && prepare->fsm.now == ROW_PREPARE_ASKING; left &= left - 1) {
            uint8_t replica = (uint8_t)__builtin_ctz(left);
            struct row_seen seen = row_seen_of(round->reply[replica]);

            row_prepare_yes(prepare, replica, &seen);
        }
    round->aside = 0;
}

/* The others cannot form a quorum, or have no value that a suspect one would undo. */
static bool aside_needed(const struct proposer *p, const struct promises *round)
{
    const struct row_prepare *prepare = &round->prepare;

    if (!round->aside)
        return false;
    if (prepare->fsm.now == ROW_PREPARE_PROMISED)
        return ballot_is_zero(prepare->highest.accepted);
    /* The absentee, or who is busy, may have completed the quorum of a write that a suspect one would undo. */
    if (p->absentee && !row_quorum(&prepare->members, round->aside))
        return false;
    if (round->busy && !row_quorum(&prepare->members, round->suspects))
        return false;
    return prepare->fsm.now == ROW_PREPARE_ASKING &&
           !row_quorum(&prepare->members, ~round->aside & ~prepare->no);
}

/* No quorum has admitted a plain write. If the settings have changed, a replica that missed the change may be all that
 * took it, so its writer must not complete it. */
static bool withdraws(const struct proposer *p, const struct row_prepare *prepare)
{
    return p->plain && p->target->overruled && ballot_compare(prepare->highest.accepted, p->in_doubt) == 0 &&
           !mutant(MUTANT_STALE_RESENT);
}

/* All have promised. The histories of all count, but the value is taken from a quorum without suspects, and without
 * those who hold a write that is withdrawn. */
static void set_aside_from_all(const struct proposer *p, struct promises *round)
{
    const struct row_target *target = p->target;
    uint32_t withdrawn = withdraws(p, &round->prepare) ? round->prepare.holders : 0, aside = withdrawn;
    struct row_prepare others;

    row_prepare_init(&others, &target->members);
    for (uint8_t i = 0; i < target->members.count; i++) {
        struct row_seen seen = row_seen_of(round->reply[i]);

        if (row_ballot_suspect(target, seen.accepted, UINT32_C(1) << i))
            aside |= UINT32_C(1) << i;
        if (!(aside >> i & 1) && others.fsm.now == ROW_PREPARE_ASKING)
            row_prepare_yes(&others, i, &seen);
    }
    if (!aside || others.fsm.now != ROW_PREPARE_PROMISED)
        return;
    if (ballot_is_zero(others.highest.accepted) && aside != withdrawn)
        return;
    others.unanimous = true;
    round->prepare = others;
    round->aside = aside;
}

static int64_t within(const struct proposer *p, int64_t ms, int64_t deadline)
{
    int64_t end = env_now(p->target->client->env) + ms * NS_PER_MS;

    return end < deadline ? end : deadline;
}

/* Anew for each ballot: the ring may have changed. */
static void skip_absentee(struct row_target *target, const struct absentee *absentee)
{
    target->skip = 0;
    for (uint8_t i = 0; i < target->members.count; i++)
        if (target->device[i] == absentee->device)
            target->skip |= UINT32_C(1) << i;
}

/* -E_OUTBID: try a higher ballot. */
WAITS static int collect_promises(struct proposer *p, struct promises *round, struct ballot ballot)
{
    struct row_prepare *prepare = &round->prepare;
    bool unanimous = !ballot_is_zero(p->history_since);
    int64_t deadline = unanimous ? within(p, ROW_OUTCOME_MS, p->deadline) : p->deadline, patience = deadline;
    int64_t aside_until = TASK_FOREVER;

    row_prepare_init(prepare, &p->target->members);
    prepare->unanimous = unanimous;
    for (uint8_t i = 0; i < p->target->members.count; i++)
        if (((p->absentee && p->target->skip >> i & 1) ||
             !row_send_prepare(&round->fan, p->target, i, ballot, p->history_since, want_of(p))) &&
            prepare->fsm.now == ROW_PREPARE_ASKING)
            row_prepare_no(prepare, i, (struct ballot){0});
    while (prepare->fsm.now == ROW_PREPARE_ASKING) {
        const struct rpc_reply *reply;
        bool awaits_others = round->aside && !p->absentee && !round->busy && aside_until < patience;
        int rc = rpc_fan_next(&round->fan, awaits_others ? aside_until : patience, &reply);
        if (rc == -ETIMEDOUT && awaits_others) {
            count_aside(round);
            continue;
        }
        if (rc == -ETIMEDOUT && patience < deadline)
            return -E_OUTBID; /* Outbid by one and another is silent: a higher ballot gets further. */
        if (rc == -ENOENT && !ballot_is_zero(prepare->outbid))
            return -E_OUTBID; /* All have answered, and those set aside may be a quorum with who refused. */
        if (rc == -ENOENT && round->busy)
            return round->trouble == -E_FENCED ? -E_FENCED : -E_OUTBID;
        if (rc)
            return rc == -ECANCELED ? rc : -E_UNAVAILABLE;
        rc = take_reply(p, round, ballot, reply);
        if (rc)
            return rc;
        if (mutant(MUTANT_RESTORE_FROM_ONE) && p->absentee && prepare->yes)
            return 0;
        if (aside_needed(p, round))
            count_aside(round);
        if (aside_until == TASK_FOREVER && row_quorum(&prepare->members, round->aside | prepare->yes))
            aside_until = within(p, ROW_SUSPECT_MS, deadline);
        if (reply->code == -E_OUTBID && patience == deadline)
            patience = within(p, ROW_HEDGE_MS, deadline);
    }
    if (prepare->fsm.now == ROW_PREPARE_PROMISED && unanimous)
        set_aside_from_all(p, round);
    if (prepare->fsm.now == ROW_PREPARE_PROMISED)
        return 0;
    if (prepare->fsm.now == ROW_PREPARE_CORRUPT)
        return -E_CORRUPT;
    if (!ballot_is_zero(prepare->outbid))
        return -E_OUTBID;
    return round->trouble == -E_FENCED || round->trouble == -E_OVERLOAD ? round->trouble : -E_UNAVAILABLE;
}

/* --- What the promises lead to. --- */

struct decision {
    enum {
        PROPOSE_OWN,
        PROPOSE_AGAIN, /* What is there, so that it is chosen. */
        FINISHED
    } step;
    int code; /* The result, once that is done. */
    struct row_proposal proposal;
};

/* Who changes a configuration needs to know nothing of the shard's pieces: they stay. */
static void keep_pieces(const struct row_target *target, const struct row_state *now, Rs__RowValue *next)
{
    if (target->name.size || next->pieces || !now->exists || !now->value->pieces)
        return;
    next->pieces = now->value->pieces;
    next->pieces->since_time = next->pieces->since_node = 0;
}

/* Sets d->step to PROPOSE_OWN, unless the caller refuses or has nothing to write. */
static int own_value(struct proposer *p, struct decision *d)
{
    Rs__RowValue *next = NULL;

    if (p->plain) {
        d->step = PROPOSE_OWN;
        d->proposal = *p->plain;
        buf_ref(d->proposal.buf);
        return 0;
    }
    if (!p->decide)
        return 0;
    d->code = p->decide(p->ctx, &p->before, p->arena, &next, p->err);
    if (d->code)
        return 0;
    if (!next)
        return error_set(p->err, -EINVAL, "nothing was decided");
    keep_pieces(p->target, &p->before, next);
    if (p->target->name.size == 0)
        row_bind_keep_mark(&p->before, next);
    d->step = PROPOSE_OWN;
    int rc = row_proposal_pack(&d->proposal, next, p->err);
    d->proposal.same_data = p->same_data;
    return rc;
}

/* The value of a row that has none, to be accepted above a write that is withdrawn. */
static int pack_tombstone(struct row_proposal *proposal)
{
    Rs__RowValue value = RS__ROW_VALUE__INIT;

    value.tombstone = true;
    int rc = row_proposal_pack(proposal, &value, NULL);
    proposal->repair = true;
    return rc;
}

/* '*ret_descent' is that of the highest value. */
static enum row_outcome judge_outcome(const struct proposer *p, const struct promises *round,
                                      enum row_descent *ret_descent)
{
    struct row_inquiry inquiry = {.ballot = p->history_since};

    if (!round->prepare.unanimous)
        return ROW_OUTCOME_NOT_YET;
    if (!ballot_is_zero(p->in_doubt))
        inquiry = (struct row_inquiry){p->in_doubt, p->target->accepted, p->settling, p->descent};
    return row_history_judge(&p->target->members, round->reply, &inquiry, round->prepare.highest.accepted,
                             ret_descent);
}

/* The histories lack the ballot in doubt, and another value is chosen. 0: the writer may propose anew. */
static int end_doubt(struct proposer *p, struct ballot chosen)
{
    if (p->follow.maybe_renumbered && ballot_compare(chosen, p->in_doubt) > 0 &&
        ballot_compare(chosen, p->settling) != 0)
        return -E_UNSURE;
    counter_inc(row_collisions_lost);
    p->in_doubt = (struct ballot){0};
    if (!p->lost_blobs)
        p->history_since = (struct ballot){0};
    return p->target->overruled ? -E_STALE : 0;
}

/* The row's present replicas do not know what the former ones collect, so the lost blobs are never proposed again. */
static int strand_blobs(struct row_target *target)
{
    if (ballot_is_zero(target->asked->config))
        return -E_UNSURE; /* Such a caller does not start over. */
    target->overruled = true;
    return -E_STALE;
}

static int choose(struct proposer *p, const struct promises *round, struct ballot ballot, struct decision *d)
{
    const struct row_prepare *prepare = &round->prepare;
    const Rs__RowReadReply *value = prepare->source < ROW_REPLICAS_MAX ? round->reply[prepare->source] : NULL;
    bool empty = value == NULL;
    /* A value that is set aside stays the highest until another is accepted above it. */
    bool chosen = !round->aside && (empty || row_quorum(&p->target->members, prepare->holders));
    bool doubt = !ballot_is_zero(p->in_doubt);
    enum row_descent descent = ROW_UNDETERMINED;
    enum row_outcome outcome = judge_outcome(p, round, &descent);

    assert(!p->meta_only || (!doubt && !p->absentee));
    *d = (struct decision){.step = PROPOSE_AGAIN};
    if (outcome == ROW_OUTCOME_UNKNOWN)
        return -E_UNSURE;
    if (outcome == ROW_OUTCOME_APPLIED) {
        assert(doubt);
        counter_inc(row_collisions_applied);
        d->step = FINISHED;
        p->after = (struct row_state){.ballot = p->in_doubt};
        p->in_doubt = (struct ballot){0};
        return 0;
    }
    if (doubt && !chosen) {
        d->code = -E_OUTBID; /* The next round tells. */
        p->settling = ballot;
        p->descent = descent;
        return empty ? pack_tombstone(&d->proposal) : row_proposal_copy(&d->proposal, value, p->arena);
    }
    int rc = doubt ? end_doubt(p, prepare->highest.accepted) : 0;
    if (rc)
        return rc;
    if (p->lost_blobs && p->follow.moved)
        return strand_blobs(p->target);
    p->before = (struct row_state){0};
    rc = empty ? 0 : row_state_of(value, want_of(p), p->arena, &p->before);
    if (rc == 0)
        rc = own_value(p, d);
    if (rc || d->step == PROPOSE_OWN)
        return rc;
    bool copy = prepare->highest.flags & ROW_FLAG_COPY;
    if (!empty && !copy && (!chosen || p->target->lift))
        return p->meta_only ? -E_OUTBID : row_proposal_copy(&d->proposal, value, p->arena);
    d->step = FINISHED;
    p->after = p->before;
    return p->absentee && !empty ? row_proposal_copy(&d->proposal, value, p->arena) : 0;
}

/* --- Proposing. --- */

WAITS static int propose(struct proposer *p, const struct decision *d)
{
    struct ballot highest = {0};
    int rc = row_vote_here(p->target, &d->proposal, p->deadline, &highest, NULL);

    p->above = ballot_max(p->above, highest);
    if (rc == 0) {
        p->after = d->step == PROPOSE_OWN ? (struct row_state){0} : p->before;
        p->after.ballot = d->proposal.ballot;
        return d->code;
    }
    if (d->step == PROPOSE_AGAIN) /* What was there is there, whatever became of this. */
        return rc == -E_STALE || rc == -E_EPOCH || rc == -ECANCELED ? rc : -E_OUTBID;
    if (rc != -E_UNSURE || !row_vote_collided(p->target))
        return rc;
    p->in_doubt = d->proposal.ballot;
    p->settling = (struct ballot){0};
    p->lost_blobs |= d->proposal.blobs;
    p->deletes = d->proposal.flags & ROW_FLAG_TOMBSTONE;
    if (ballot_is_zero(p->history_since))
        p->history_since = p->in_doubt;
    return -E_OUTBID;
}

/* -E_OUTBID: go on with a higher ballot. */
WAITS static int try_ballot(struct proposer *p)
{
    struct promises round = {.repairs = 0};
    struct decision d = {.step = FINISHED};
    struct ballot ballot = row_next_ballot(p->target->client, p->above);

    if (p->absentee)
        skip_absentee(p->target, p->absentee);
    rpc_fan_open(&round.fan, p->target->client->rpc, p->deadline);
    int rc = collect_promises(p, &round, ballot);
    p->above = ballot_max(ballot, round.prepare.outbid);
    if (rc == 0)
        rc = choose(p, &round, ballot, &d);
    rpc_fan_close(&round.fan);
    if (rc)
        return rc;
    rc = d.code;
    if (d.step != FINISHED) {
        d.proposal.ballot = ballot;
        d.proposal.has_parent = true;
        d.proposal.parent = round.prepare.highest.accepted;
        rc = propose(p, &d);
    }
    if (rc == 0 && p->absentee) {
        p->absentee->fence = ballot;
        p->absentee->value = d.proposal;
        return 0;
    }
    row_proposal_done(&d.proposal);
    return rc;
}

WAITS static int back_off(struct row_client *client, int tries, int64_t deadline)
{
    int64_t range_us = backoff_after((uint32_t)tries, 1, ROW_BACKOFF_MS_MAX) * 1000;
    int64_t until = env_now(client->env) + backoff_jitter(client->env, range_us) * NS_PER_US;
    return until >= deadline ? -E_UNAVAILABLE : task_sleep_until(until);
}

/* A writer that needs the histories cannot start over, and follows the configuration instead. */
WAITS static int follow_config(struct proposer *p, struct row_turn *turn)
{
    if (!p->target->stale || ballot_is_zero(p->history_since))
        return 0;
    int rc = row_follow(&p->follow, p->target, !ballot_is_zero(p->in_doubt), p->deadline);
    if (p->follow.moved)
        row_turn_release(turn); /* Each piece has turns of its own. */
    return rc;
}

static bool must_start_over(const struct proposer *p)
{
    return p->target->overruled && ballot_is_zero(p->in_doubt);
}

WAITS static int try_ballots(struct proposer *p, struct row_turn *turn)
{
    for (int tries = 0; tries < ROW_TRIES_MAX; tries++) {
        /* A read must not outbid the writer whose turn it is, and a history does not last. */
        bool urgent = !p->decide || !ballot_is_zero(p->history_since);
        int rc = follow_config(p, turn);
        if (rc == 0)
            rc = row_target_turn(p->target, turn, urgent ? ROW_TURN_URGENT : ROW_TURN_PROCESS, p->deadline);
        if (rc == 0 && tries) {
            counter_inc(row_update_contended);
            rc = back_off(p->target->client, tries - 1, p->deadline);
        }
        if (rc)
            return rc;
        rc = try_ballot(p);
        p->meta_only = false; /* A later one may have to propose what it finds. */
        if (rc == -E_OUTBID)
            continue;
        if (rc == -E_STALE && !ballot_is_zero(p->history_since) && !must_start_over(p)) {
            p->target->stale = true;
            tries--; /* row_follow() has a limit of its own. */
            continue;
        }
        if (rc != -E_EPOCH || !ballot_is_zero(p->history_since))
            return rc;
        /* Nobody accepted. Promises of the old epoch count for nothing in the new one. */
        rc = row_target_renew(p->target, p->deadline);
        if (rc)
            return rc;
    }
    return -E_UNAVAILABLE;
}

static uint64_t identify_replicas(const struct row_target *target)
{
    return XXH3_64bits_withSeed(target->shard->id, SHARD_ID_BYTES, target->epoch);
}

WAITS static int run(struct proposer *p)
{
    struct row_target *target = p->target;
    struct row_loss *loss = p->decide || p->plain ? row_target_loss(target) : NULL;
    uint64_t replicas = loss ? identify_replicas(target) : 0;
    struct row_turn turn = {.client = NULL};

    if (loss && row_loss_happened(loss)) {
        loss->stranded |= loss->replicas != replicas;
        if (loss->stranded)
            return strand_blobs(target);
        p->history_since = loss->since;
        p->lost_blobs = true;
    }
    int rc = try_ballots(p, &turn);
    row_turn_release(&turn);
    row_follow_end(&p->follow, target);
    if (rc == 0 && target->overruled && !mutant(MUTANT_STALE_RESENT))
        return row_bind_admit(target->client, target->asked, !p->plain, p->deletes, p->deadline);
    if (loss && p->lost_blobs)
        *loss = (struct row_loss){
            .name = loss->name, .since = p->history_since, .stranded = p->follow.moved, .replicas = replicas};
    /* After any other result, the caller might propose the same blobs again, unseen by garbage collection. */
    bool final = rc == 0 || rc == -E_CONDITION || rc == -ENOENT || (rc == -E_STALE && target->overruled);
    if (ballot_is_zero(p->in_doubt) && (final || loss || !p->lost_blobs))
        return rc;
    return error_set(p->err, -E_UNSURE, "the write collided with another, and its outcome is unknown");
}

WAITS int row_propose(struct row_target *target, row_decide decide, void *ctx, struct ballot above,
                      int64_t deadline, struct arena *arena, struct row_state *ret_before,
                      struct row_state *ret_after, struct error *err)
{
    struct proposer p = {.target = target,
                         .decide = decide,
                         .ctx = ctx,
                         .deadline = deadline,
                         .arena = arena,
                         .err = err,
                         .above = above};
    int rc = run(&p);

    if (ret_before)
        *ret_before = p.before;
    if (rc == 0 && ret_after)
        *ret_after = p.after;
    return rc;
}

WAITS int row_write_resolve(struct row_target *target, struct row_proposal *proposal, struct ballot above,
                            int64_t deadline, bool *io_existed)
{
    struct arena arena;
    struct proposer p = {.target = target,
                         .plain = proposal,
                         .deadline = deadline,
                         .arena = &arena,
                         .above = ballot_max(above, proposal->ballot),
                         .before = {.exists = *io_existed},
                         .in_doubt = proposal->ballot,
                         .history_since = proposal->ballot,
                         .lost_blobs = proposal->blobs,
                         .deletes = proposal->flags & ROW_FLAG_TOMBSTONE};

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = run(&p);
    arena_done(&arena);
    if (rc)
        return rc;
    proposal->ballot = p.after.ballot;
    *io_existed = p.before.exists;
    return 0;
}

WAITS static int update(struct row_client *client, const struct shard *shard, struct slice name,
                        const struct proposer *fresh, struct row_state *ret_before, struct ballot *ret_ballot)
{
    struct error *err = fresh->err;
    struct row_target target = {.met_move = false};
    struct proposer p;
    struct shard place;
    uint32_t tries = 0;
    int rc;

    counter_inc(row_updates);
    do {
        if (err)
            err->code = 0;
        p = *fresh;
        p.target = &target;
        rc = row_target_find_writable(&target, client, shard, name, &place, p.deadline, err);
        if (rc == 0)
            rc = run(&p);
    } while (!target.overruled && row_division_again(client, shard, rc, &tries, p.deadline));
    if (rc == 0 && name.size == 0 && p.before.exists && p.before.value->pieces &&
        row_division_announce(client, shard, p.deadline))
        rc = -E_UNSURE;
    if (ret_before)
        *ret_before = p.before;
    if (rc == -E_UNSURE)
        counter_inc(row_update_unsure);
    if (rc == -E_UNSURE && target.met_move)
        error_set(err, rc, ROW_MET_MOVE_TEXT);
    if (rc && err && !err->code)
        error_set(err, rc, "row update: %s", error_text(rc));
    if (rc == 0 && ret_ballot)
        *ret_ballot = p.after.ballot;
    return rc;
}

WAITS int row_update(struct row_client *client, const struct shard *shard, struct slice name,
                     row_decide decide, void *ctx, int64_t deadline, struct arena *arena,
                     struct row_state *ret_before, struct ballot *ret_ballot, struct error *err)
{
    const struct proposer p = {
        .decide = decide, .ctx = ctx, .deadline = deadline, .arena = arena, .err = err};

    return update(client, shard, name, &p, ret_before, ret_ballot);
}

WAITS int row_replace(struct row_client *client, const struct shard *shard, struct slice name,
                      row_decide decide, void *ctx, bool same_data, int64_t deadline, struct arena *arena,
                      struct error *err)
{
    const struct proposer p = {.decide = decide,
                               .ctx = ctx,
                               .deadline = deadline,
                               .arena = arena,
                               .err = err,
                               .meta_only = true,
                               .same_data = same_data};

    return update(client, shard, name, &p, NULL, NULL);
}

/* --- Fencing and repair. --- */

WAITS static int fence_there(struct row_target *target, struct ballot ballot, int64_t deadline,
                             struct arena *arena)
{
    struct row_state state;
    int rc = row_get(target, ROW_META, deadline, arena, &state, NULL, NULL);

    if (rc || ballot_compare(state.ballot, ballot) >= 0)
        return rc;
    target->lift = true;
    rc = row_propose(target, NULL, NULL, ballot, deadline, arena, NULL, &state, NULL);
    return rc == 0 && ballot_compare(state.ballot, ballot) < 0 ? -EAGAIN : rc;
}

WAITS int row_fence(struct row_client *client, const struct shard *shard, struct slice name,
                    struct ballot ballot, int64_t deadline)
{
    struct row_target target;
    struct shard place;
    struct arena arena;
    uint32_t tries = 0;
    int rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    do {
        rc = row_target_find(&target, client, shard, name, &place, deadline, NULL);
        if (rc == 0)
            rc = fence_there(&target, ballot, deadline, &arena);
    } while (row_division_again(client, shard, rc, &tries, deadline));
    arena_done(&arena);
    return rc;
}

WAITS int row_settle_without(struct row_target *target, uint16_t device, struct ballot above,
                             int64_t deadline, struct ballot *ret_fence, struct row_proposal *ret_value)
{
    struct absentee absentee = {.device = device};
    struct arena arena;
    struct proposer p = {
        .target = target, .deadline = deadline, .arena = &arena, .above = above, .absentee = &absentee};

    /* A configuration's new ballot makes every client stale, so one that is chosen keeps its own. */
    target->lift = target->name.size > 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = run(&p);
    arena_done(&arena);
    *ret_fence = absentee.fence;
    *ret_value = absentee.value;
    return rc;
}

/* -E_OUTBID if any replica refused for that reason; the ballot that it named raises `io_highest`. */
WAITS static int send_to_all(struct row_target *target, const struct row_proposal *value, int64_t deadline,
                             struct ballot *io_highest)
{
    struct rpc_fan fan;
    uint32_t sent = 0;
    int worst = 0;

    rpc_fan_open(&fan, target->client->rpc, deadline);
    for (uint8_t i = 0; i < target->members.count; i++)
        sent += row_send_accept(&fan, target, i, value);
    for (int rc = 0; sent > 0 && rc == 0; sent--) {
        const struct rpc_reply *reply;
        rc = rpc_fan_next(&fan, deadline, &reply);
        int code = rc ? rc : reply->code;
        if (code && worst != -E_OUTBID)
            worst = code;
        if (code == -E_OUTBID && reply->message && reply->message->head) {
            const Rs__RowAcceptReply *body = (const Rs__RowAcceptReply *)reply->message->head;

            *io_highest = ballot_max(*io_highest, (struct ballot){body->highest_time, body->highest_node});
        }
    }
    rpc_fan_close(&fan);
    return worst;
}

WAITS int row_repair(struct row_target *target, uint64_t lift_before_ms, int64_t deadline)
{
    struct row_proposal value = {.buf = NULL};
    struct row_state state;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = row_get(target, ROW_FULL, deadline, &arena, &state, &value, NULL);
    if (rc == 0 && value.buf && !ballot_is_zero(state.ballot)) {
        struct ballot highest = state.ballot;

        rc = send_to_all(target, &value, deadline, &highest);
        bool old = hlc_ms(state.ballot.time) < lift_before_ms ||
                   (lift_before_ms && hlc_is_ahead(target->client->env, state.ballot.time));
        if (rc == -E_OUTBID && !(value.flags & ROW_FLAG_COPY) && old) {
            /* A configuration's new ballot makes every client stale, but so does a suspect one that stays. */
            target->lift = target->name.size > 0 || hlc_is_ahead(target->client->env, highest.time);
            rc = row_propose(target, NULL, NULL, highest, deadline, &arena, NULL, NULL, NULL);
            target->lift = false;
        }
    }
    row_proposal_done(&value);
    arena_done(&arena);
    return rc;
}
