/* proxy/backup/target/transfer.c - see transfer.h.
 *
 * The steps of one rank at one target form a lane. A lane may hold a multiple of the memory that is still free, as
 * the ports of a switch do with dynamic thresholds. So a lane whose target hangs always leaves room for others.
 * The accounts are the control loop's. */
#include "proxy/backup/target/transfer.h"

#include <assert.h>
#include <stdlib.h>

#include "base/budget.h"
#include "base/loops.h"
#include "base/progress.h"
#include "proxy/backup/target/registry.h"

enum {
    LOCAL_STEPS = 2,
    BUDGET_SHARE = 4, /* The steps take at most this fraction of a small memory budget. */
    OUTRANKED_SHARE =
        4, /* A lane keeps this fraction of its room while a higher one of its target is busy. */
    WINDOW_FIRST_BYTES = 48 * 1024 * 1024,
    WINDOW_MIN_BYTES = 8 * 1024 * 1024,
    STEP_SLOW_S = 4 /* A step that takes longer has queued on the link, so the window shrinks. */
};

struct transfer_claim {
    struct transfer_claim *next; /* In order of arrival. */
    struct transfer *transfer;
    const struct target_pool *pool; /* Stands for the job, which may have several transfers. */
    transfer_step *step;
    void *arg;
    struct target_link *link; /* NULL: the step has no target. */
    enum target_rank rank;
    uint32_t project;
    uint64_t bytes;
    int64_t granted_at;
    bool granted;
    struct credit turn;
};

/* --- Room. --- */

static struct target_lane *lane_of(const struct transfer_claim *c)
{
    return &c->link->lanes[c->rank];
}

static uint64_t measured_window(const struct target_lane *lane)
{
    uint64_t window = lane->window;

    return window ? window : WINDOW_FIRST_BYTES;
}

static uint64_t limit_of(const struct target_pool *pool)
{
    const Rs__Target *record = target_find(pool->targets, pool->name);

    return record ? record->bytes_per_s : 0;
}

/* Under a limit, more than a second's bytes in flight would only lengthen the queue that a new job meets. */
static uint64_t window_of(const struct target_lane *lane, uint64_t bytes_per_s)
{
    uint64_t window = measured_window(lane), limited = bytes_per_s + 2 * (uint64_t)TRANSFER_REQUEST_BYTES;

    return bytes_per_s && limited < window ? limited : window;
}

static void adapt_window(const struct transfer_claim *c, int64_t now)
{
    uint64_t window = measured_window(lane_of(c));

    if (now - c->granted_at > STEP_SLOW_S * NS_PER_S)
        window = window > WINDOW_MIN_BYTES + c->bytes / 2 ? window - c->bytes / 2 : WINDOW_MIN_BYTES;
    else if (window < 2 * lane_of(c)->held)
        window += c->bytes;
    lane_of(c)->window = window;
}

/* What a waiting step's project and job hold in its lane. */
struct holdings {
    uint64_t project, job;
};

static struct holdings holdings_of(const struct targets *targets, const struct transfer_claim *c)
{
    struct holdings held = {0};

    for (const struct transfer_claim *other = targets->claims; other; other = other->next) {
        if (!other->granted || lane_of(other) != lane_of(c))
            continue;
        held.project += other->project == c->project ? other->bytes : 0;
        held.job += other->pool == c->pool ? other->bytes : 0;
    }
    return held;
}

static uint64_t divisor_of(const struct transfer_claim *c)
{
    for (enum target_rank higher = RANK_RESTORE; higher < c->rank; higher++)
        if (c->link->lanes[higher].held)
            return OUTRANKED_SHARE;
    return 1;
}

static bool has_memory(const struct targets *targets, const struct transfer_claim *c)
{
    static const uint64_t percent_of_free[RANKS] = {400, 200, 150, 50};
    uint64_t memory = budget_bytes() / BUDGET_SHARE, held = targets->claimed_bytes + c->bytes;

    if (memory > TRANSFER_MEMORY_BYTES)
        memory = TRANSFER_MEMORY_BYTES;
    if (lane_of(c)->held == 0)
        return true; /* No lane starves, however many hang. */
    if (held >= memory)
        return false;
    if (holdings_of(targets, c).job == 0)
        return true; /* A job that hangs may hold its lane's whole share. */
    return lane_of(c)->held + c->bytes <= (memory - held) * percent_of_free[c->rank] / 100 / divisor_of(c);
}

/* The lane's next step: of the project, and then of the job, that holds the least. A job's only step
 * passes a full window, so that a new job starts at once on a slow link. */
static struct transfer_claim *next_of_lane(const struct targets *targets, const struct target_lane *lane)
{
    struct transfer_claim *best = NULL;
    struct holdings least = {0};

    for (struct transfer_claim *c = targets->claims; c; c = c->next) {
        if (c->granted || lane_of(c) != lane)
            continue;
        struct holdings held = holdings_of(targets, c);
        if (held.job && lane->held >= window_of(lane, limit_of(c->pool)) / divisor_of(c))
            continue;
        if (best == NULL || held.project < least.project ||
            (held.project == least.project && held.job < least.job)) {
            best = c;
            least = held;
        }
    }
    return best;
}

static void serve_lane(struct targets *targets, struct target_lane *lane)
{
    struct transfer_claim *c;

    while (lane->waiting && (c = next_of_lane(targets, lane)) != NULL && has_memory(targets, c)) {
        c->granted = true;
        c->granted_at = env_now(targets_env(targets));
        lane->waiting--;
        lane->held += c->bytes;
        targets->claimed_bytes += c->bytes;
        credit_give(&c->turn, 1);
    }
}

static void drop_claim(struct targets *targets, struct transfer_claim *c)
{
    struct transfer_claim **at = &targets->claims;

    for (; *at != c; at = &(*at)->next)
        assert(*at);
    *at = c->next;
    if (c->granted) {
        lane_of(c)->held -= c->bytes;
        targets->claimed_bytes -= c->bytes;
    } else {
        lane_of(c)->waiting--;
    }
    for (enum target_rank rank = 0; rank < RANKS; rank++)
        for (uint32_t i = 0; i < TARGETS_MAX; i++)
            serve_lane(targets, &targets->slots[i].link.lanes[rank]);
}

WAITS static int await_grant(struct targets *targets, struct transfer_claim *c)
{
    struct transfer_claim **at = &targets->claims;

    while (*at)
        at = &(*at)->next;
    *at = c;
    credit_init(&c->turn, 0, 1);
    lane_of(c)->waiting++;
    serve_lane(targets, lane_of(c));
    /* A job that waits behind its own steps stands still if they do. */
    int rc =
        holdings_of(targets, c).job ? credit_take(&c->turn, 1, TASK_FOREVER) : progress_await_turn(&c->turn);
    if (rc)
        drop_claim(targets, c);
    return rc;
}

WAITS static int claim_room(struct transfer_claim *c)
{
    const struct target_pool *pool = c->pool;
    struct task_visit visit;

    if (pool == NULL || target_find(pool->targets, pool->name) == NULL)
        return credit_take(&c->transfer->local, 1, TASK_FOREVER);
    task_visit(&visit, targets_env(pool->targets));
    c->link = target_link_of(pool->targets, pool->name);
    int rc = await_grant(pool->targets, c);
    task_visit_end(&visit);
    c->transfer->lane = lane_of(c);
    return rc;
}

WAITS static void give_room(struct transfer_claim *c, bool succeeded)
{
    struct task_visit visit;

    if (c->link == NULL) {
        credit_give(&c->transfer->local, 1);
        return;
    }
    struct targets *targets = c->pool->targets;
    task_visit(&visit, targets_env(targets));
    int64_t now = env_now(targets_env(targets));
    if (succeeded || now - c->granted_at > STEP_SLOW_S * NS_PER_S)
        adapt_window(c, now);
    drop_claim(targets, c);
    task_visit_end(&visit);
}

void transfer_expect_guests(const struct target_pool *pool)
{
    if (pool == NULL || target_find(pool->targets, pool->name) == NULL)
        return;
    struct target_lane *lane = &target_link_of(pool->targets, pool->name)->lanes[RANK_RESTORE];
    if (lane->held == 0)
        lane->window = WINDOW_MIN_BYTES;
}

/* --- Steps. --- */

void transfer_init(struct transfer *transfer, struct env *env, struct target_pool *pool)
{
    *transfer = (struct transfer){.env = env, .pool = pool};
    task_group_init(&transfer->steps, env->sched);
    credit_init(&transfer->local, LOCAL_STEPS, TASKS_MAX);
}

WAITS static void run_step(void *arg)
{
    struct transfer_claim *c = arg;
    struct transfer *transfer = c->transfer;
    struct error err = {0};
    int rc = c->step(c->arg, &err);

    if (rc && transfer->rc == 0) {
        transfer->rc = error_set(&transfer->err, rc, "%s", err.text[0] ? err.text : error_text(rc));
        task_group_cancel(&transfer->steps);
    }
    give_room(c, rc == 0);
    free(c);
}

static int first_error(const struct transfer *transfer, int rc, struct error *err)
{
    if (transfer->rc && !task_cancelled())
        return error_set(err, transfer->rc, "%s", transfer->err.text);
    return rc ? error_set(err, rc, "%s", error_text(rc)) : 0;
}

int transfer_start(struct transfer *transfer, size_t bytes, transfer_step *step, void *arg, struct error *err)
{
    if (transfer->rc || task_cancelled())
        return first_error(transfer, -ECANCELED, err);
    struct transfer_claim *c = malloc(sizeof *c);
    if (c == NULL)
        return first_error(transfer, -ENOMEM, err);
    *c = (struct transfer_claim){.transfer = transfer,
                                 .pool = transfer->pool,
                                 .step = step,
                                 .arg = arg,
                                 .rank = target_rank_of(task_flow()),
                                 .project = task_flow().project,
                                 .bytes = bytes > TRANSFER_REQUEST_BYTES ? bytes : TRANSFER_REQUEST_BYTES};
    int rc = claim_room(c);
    if (rc == 0) {
        rc = task_spawn(transfer->env->sched, &transfer->steps, "transfer", run_step, c);
        if (rc == 0)
            return 0;
        give_room(c, false);
    }
    free(c);
    return first_error(transfer, rc, err);
}

int transfer_finish(struct transfer *transfer, int rc, struct error *err)
{
    if (rc == 0) {
        rc = task_group_wait(&transfer->steps, TASK_FOREVER);
        rc = first_error(transfer, task_cancelled() ? -ECANCELED : rc, err);
    }
    task_group_close(&transfer->steps);
    assert(transfer->local.waiting == 0);
    transfer_init(transfer, transfer->env, transfer->pool);
    return rc;
}

uint32_t transfer_width(const struct transfer *transfer, size_t bytes)
{
    uint64_t window = transfer->lane ? window_of(transfer->lane, limit_of(transfer->pool)) : WINDOW_MIN_BYTES;
    uint64_t width = (bytes < window ? bytes : window) / TRANSFER_REQUEST_BYTES;

    return width ? (uint32_t)width : 1;
}
