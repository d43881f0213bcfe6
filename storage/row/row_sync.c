/* Copies rows that some replicas lack, and walks a shard for them. See row_sync.h.
 *
 * A value that a quorum has accepted is chosen, so it is written back under its own ballot, many rows at a time.
 * Any other row is first looked at on all replicas, and is settled by row_repair() if they still differ. A row that
 * has a newer value by now needs nothing: that value has a log entry of its own. */
#include "storage/row/row_sync.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/progress.h"
#include "base/task_each.h"
#include "storage/row/row_pieces.h"
#include "storage/row/row_walk.h"

COUNTER(repair_rows, "Rows that differed between replicas and were repaired.");
COUNTER(repair_rows_failed, "Rows that differed between replicas and could not be repaired now.");
COUNTER(repair_rows_read, "Single rows that row repair asked a replica for.");
COUNTER(repair_batches, "Batches of rows that row repair worked on together.");
COUNTER(repair_walks, "Times that row repair read all rows of a shard.");

void row_sync_init(struct row_sync *sync, const struct row_target *target, uint32_t answering,
                   uint32_t present)
{
    assert((present & ~answering) == 0);
    *sync = (struct row_sync){.target = *target, .present = present, .until = TASK_FOREVER};
    for (uint8_t i = 0; i < target->members.count; i++)
        if (!(answering >> i & 1))
            sync->target.device[i] = RING_NONE;
}

void row_sync_follow_version(struct row_client *client, bool (*is_upgraded)(void *ctx), void *ctx)
{
    client->is_upgraded = is_upgraded;
    client->upgraded_ctx = ctx;
}

bool row_sync_has_logs(const struct row_client *client)
{
    return !client->is_upgraded || client->is_upgraded(client->upgraded_ctx);
}

int64_t row_sync_deadline(const struct row_sync *sync)
{
    int64_t deadline = env_now(sync->target.client->env) + ROW_SYNC_CALL_MS * NS_PER_MS;

    return deadline < sync->until ? deadline : sync->until;
}

uint64_t row_sync_now_ms(const struct row_sync *sync)
{
    int64_t wall = env_wall(sync->target.client->env);

    return wall < 0 ? 0 : (uint64_t)(wall / NS_PER_MS);
}

int row_sync_check(const struct row_sync *sync)
{
    if (task_cancelled())
        return -ECANCELED;
    if (sync->failure == -E_STALE || sync->failure == -E_EPOCH || sync->failure == -ETIMEDOUT)
        return sync->failure;
    return env_now(sync->target.client->env) < sync->until ? 0 : -ETIMEDOUT;
}

/* --- A batch. --- */

struct job {
    struct row_lack lack;
    bool done, repaired;
    int failure;
    uint32_t awaited;        /* Bits: whose answer is missing. */
    struct row_seen highest; /* Among the answers, ... */
    uint32_t holders, empty; /* ... who has that, and who has no value. */
};

struct batch {
    struct row_sync *sync;
    struct job job[ROW_SYNC_BATCH];
    uint32_t count;
};

/* Replies carry the row's index in their tag. */
static struct row_target target_of(const struct batch *b, uint32_t at)
{
    struct row_target target = b->sync->target;

    target.name = b->job[at].lack.name;
    target.mark = (uint16_t)at;
    return target;
}

static const Rs__RowReadReply *body_of(const struct rpc_reply *reply)
{
    return reply->code == 0 && reply->message ? (const Rs__RowReadReply *)reply->message->head : NULL;
}

static uint8_t find_nearest(const struct row_target *target, uint32_t replicas)
{
    uint8_t at = 0;

    assert(replicas);
    while (!(replicas >> target->order[at] & 1))
        at++;
    return target->order[at];
}

static void write_back(struct batch *b, uint32_t at, const Rs__RowReadReply *body, struct rpc_fan *accepts)
{
    struct row_target target = target_of(b, at);
    struct job *job = &b->job[at];
    struct row_proposal value = {.buf = NULL};
    struct arena arena;
    int order = ballot_compare(row_seen_of(body).accepted, job->lack.ballot);

    job->done = order > 0;
    if (order != 0 || !row_reply_verified(body, ROW_FULL))
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (row_proposal_copy(&value, body, &arena) == 0)
        job->awaited = b->sync->present & ~job->lack.holders;
    for (uint32_t left = job->awaited; left; left &= left - 1)
        row_send_accept(accepts, &target, (uint8_t)__builtin_ctz(left), &value);
    row_proposal_done(&value);
    arena_done(&arena);
}

WAITS static void copy_chosen(struct batch *b)
{
    int64_t deadline = row_sync_deadline(b->sync);
    const struct rpc_reply *reply;
    struct rpc_fan reads, accepts;

    rpc_fan_open(&reads, b->sync->target.client->rpc, deadline);
    rpc_fan_open(&accepts, b->sync->target.client->rpc, deadline);
    for (uint32_t i = 0; i < b->count; i++) {
        struct row_target target = target_of(b, i);
        uint32_t holders = b->job[i].lack.holders;

        if (row_quorum(&target.members, holders))
            counter_add(repair_rows_read,
                        row_send_read(&reads, &target, find_nearest(&target, holders), ROW_FULL));
    }
    while (rpc_fan_next(&reads, deadline, &reply) == 0)
        if (body_of(reply))
            write_back(b, reply->tag >> 16, body_of(reply), &accepts);
    rpc_fan_close(&reads);
    while (rpc_fan_next(&accepts, deadline, &reply) == 0) {
        struct job *job = &b->job[reply->tag >> 16];

        if (reply->code)
            continue;
        job->awaited &= ~(UINT32_C(1) << (uint8_t)reply->tag);
        job->done = job->repaired = job->awaited == 0;
    }
    rpc_fan_close(&accepts);
}

static void note_seen(struct job *job, uint8_t replica, struct row_seen seen)
{
    uint32_t bit = UINT32_C(1) << replica;

    job->awaited &= ~bit;
    if (ballot_is_zero(seen.accepted))
        job->empty |= bit;
    if (job->holders == 0 || ballot_compare(seen.accepted, job->highest.accepted) > 0) {
        job->highest = seen;
        job->holders = 0;
    }
    if (ballot_compare(seen.accepted, job->highest.accepted) == 0 &&
        row_digest_equal(seen.digest, job->highest.digest))
        job->holders |= bit;
}

static bool needs_nothing(const struct row_sync *sync, const struct job *job)
{
    if (job->holders == sync->present || ballot_compare(job->highest.accepted, job->lack.ballot) > 0)
        return true;
    return (job->highest.flags & ROW_FLAG_TOMBSTONE) && (job->holders | job->empty) == sync->present &&
           hlc_ms(job->highest.accepted.time) + sync->purge_age_ms <= row_sync_now_ms(sync);
}

WAITS static void look_at_rest(struct batch *b)
{
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    rpc_fan_open(&fan, b->sync->target.client->rpc, row_sync_deadline(b->sync));
    for (uint32_t i = 0; i < b->count; i++) {
        struct row_target target = target_of(b, i);

        b->job[i].awaited = b->job[i].done ? 0 : b->sync->present;
        for (uint32_t left = b->job[i].awaited; left; left &= left - 1)
            counter_add(repair_rows_read, row_send_read(&fan, &target, (uint8_t)__builtin_ctz(left), 0));
    }
    while (rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        struct job *job = &b->job[reply->tag >> 16];

        if (body_of(reply))
            note_seen(job, (uint8_t)reply->tag, row_seen_of(body_of(reply)));
        else
            job->failure = reply->code;
    }
    rpc_fan_close(&fan);
    for (struct job *job = b->job; job < b->job + b->count; job++) {
        if (job->awaited && job->failure == 0)
            job->failure = -ETIMEDOUT;
        job->done = job->done || job->failure || needs_nothing(b->sync, job);
    }
}

WAITS static void settle_row(void *arg, uint32_t at)
{
    struct batch *b = arg;
    struct job *job = &b->job[at];

    if (job->done)
        return;
    /* A read asks only the nearest majority, which may know nothing of a row that a failed write left on a minority. */
    struct row_target target = target_of(b, at);
    uint8_t holder = find_nearest(&target, job->holders);
    uint8_t *place = memchr(target.order, holder, target.members.count);
    memmove(target.order + 1, target.order, (size_t)(place - target.order));
    target.order[0] = holder;
    target.mark = 0;
    job->failure = row_repair(&target, b->sync->lift_before_ms, row_sync_deadline(b->sync));
    job->done = true;
    job->repaired = job->failure == 0;
}

static void count_results(const struct batch *b)
{
    struct row_sync *sync = b->sync;
    uint64_t repaired = 0, failed = 0;

    for (const struct job *job = b->job; job < b->job + b->count; job++) {
        repaired += job->repaired;
        failed += job->failure || !job->done;
        sync->failure = job->failure ? job->failure : sync->failure;
    }
    sync->repaired += repaired;
    sync->left += failed;
    counter_inc(repair_batches);
    counter_add(repair_rows, repaired);
    counter_add(repair_rows_failed, failed);
    if (repaired)
        progress_finish_step();
    else
        progress_add_bytes(1);
}

void row_sync_rows(struct row_sync *sync, struct row_lacks *lacks)
{
    struct batch *b = lacks->count && row_sync_check(sync) == 0 ? calloc(1, sizeof *b) : NULL;
    uint32_t unsettled = 0;

    if (!b) {
        sync->left += lacks->count;
        lacks->count = 0;
        return;
    }
    b->sync = sync;
    for (b->count = 0; b->count < lacks->count; b->count++)
        b->job[b->count].lack = lacks->row[b->count];
    copy_chosen(b);
    look_at_rest(b);
    for (uint32_t i = 0; i < b->count; i++)
        unsettled += !b->job[i].done;
    if (unsettled)
        task_each(sync->target.client->env->sched, "rows.sync", b->count,
                  unsettled < ROW_SYNC_WIDTH ? unsettled : ROW_SYNC_WIDTH, settle_row, b);
    count_results(b);
    free(b);
    lacks->count = 0;
}

void row_sync_add(struct row_sync *sync, struct row_lacks *lacks, struct row_lack lack)
{
    bool owned = !sync->map || pieces_own(sync->map, sync->target.shard->id, lack.name);

    /* The mover counts on the ballots that it copies: no new one may come up on the target, or in a closed range. */
    if (sync->map &&
        (owned ? pieces_closed(sync->map, lack.name) : pieces_in_transit(sync->map, lack.name))) {
        sync->left++;
        return;
    }
    if (!owned) /* Each replica forgets it when it hears of that. */
        return;
    lacks->row[lacks->count++] = lack;
    if (lacks->count == ROW_SYNC_BATCH)
        row_sync_rows(sync, lacks);
}

/* --- Walking. --- */

struct walking {
    struct row_target target; /* Only the replicas that are compared. */
    struct row_walk walk;
    struct row_lacks lacks;
};

static struct row_lack lack_of(const struct row_walk *walk, uint32_t members, struct slice name)
{
    struct row_lack lack = {.name = name};
    const struct row_range_entry *best = NULL;

    for (; members; members &= members - 1) {
        const struct row_range_entry *entry = &walk->entry[__builtin_ctz(members)];

        if (!best || ballot_compare(entry->ballot, best->ballot) > 0) {
            best = entry;
            lack.ballot = entry->ballot;
            lack.holders = 0;
        }
        if (ballot_compare(entry->ballot, best->ballot) == 0 && row_digest_equal(entry->digest, best->digest))
            lack.holders |= members & -members;
    }
    return lack;
}

WAITS static int walk_page(struct row_sync *sync, struct walking *w)
{
    int64_t now = env_now(sync->target.client->env);
    struct slice name = SLICE_NONE;
    uint32_t members = 0;
    /* The digests and the page itself each get the time that is given here. */
    int rc = row_walk_differing_page(&w->walk, now + (row_sync_deadline(sync) - now) / 2);

    if (rc == 0 && __builtin_popcount(w->walk.got) < 2)
        rc = -E_UNAVAILABLE;
    if (w->walk.got != sync->present) { /* The others can still be compared. */
        sync->left++;
        sync->failure = -E_UNAVAILABLE;
    }
    while (rc == 0 && (rc = row_walk_next(&w->walk, &members, &name)) == 0 && members)
        if (row_walk_differs(&w->walk, row_sync_now_ms(sync), sync->recent_ms, sync->purge_age_ms))
            row_sync_add(sync, &w->lacks, lack_of(&w->walk, members, name));
    row_sync_rows(sync, &w->lacks);
    progress_add_bytes(rc == 0);
    return rc ? rc : row_sync_check(sync);
}

int row_sync_walk(struct row_sync *sync)
{
    struct walking *w = calloc(1, sizeof *w);
    int rc;

    if (!w)
        return -ENOMEM;
    counter_inc(repair_walks);
    w->target = sync->target;
    for (uint8_t i = 0; i < w->target.members.count; i++)
        if (!(sync->present >> i & 1))
            w->target.device[i] = RING_NONE;
    row_walk_init(&w->walk, &w->target);
    do {
        rc = walk_page(sync, w);
    } while (row_walk_end(&w->walk) && rc == 0 && (rc = task_yield()) == 0);
    free(w);
    return rc;
}
