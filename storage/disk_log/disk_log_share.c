/* storage/disk_log/disk_log_share.c - see disk_log_share.h. */
#include "storage/disk_log/disk_log_share.h"

#include <string.h>

#include "base/schedule/io_queue.h"

enum {
    BUSY_BYTES = 16 * 1024, /* A project with less in a commit has no use for an equal share. */
    WAIT_MIN_MS = 2,        /* The wait is as long as the last commit took, plus this, ... */
    WAIT_MAX_MS = 10,       /* ... and at most this. */
    BACKOFF_MAX = 64
};

static uint32_t slot_of(const struct dlog_op *op)
{
    return op->flow.project % DLOG_SHARE_SLOTS;
}

/* Debts count from the least one among the queued batches, so some batch is always due. */
static void settle_debts(struct disk_log *log, struct dlog_shares *shares)
{
    uint64_t least = UINT64_MAX;

    for (uint32_t slot = 0; slot < DLOG_SHARE_SLOTS; slot++)
        shares->debt[slot] += shares->bytes[slot];
    for (const struct dlog_op *op = log->op_first; op; op = op->next)
        if (shares->debt[slot_of(op)] < least)
            least = shares->debt[slot_of(op)];
    uint64_t paid = least > shares->share ? least : shares->share;
    for (uint32_t slot = 0; slot < DLOG_SHARE_SLOTS; slot++)
        shares->debt[slot] -= shares->debt[slot] < paid ? shares->debt[slot] : paid;
}

uint32_t dlog_defer_excess(struct disk_log *log, struct dlog_shares *shares)
{
    struct dlog_op *deferred = NULL, *last = NULL, **at = &log->op_first;
    uint64_t bytes[DLOG_SHARE_SLOTS] = {0};
    bool has_small[DLOG_SHARE_SLOTS] = {0};
    uint32_t kept = 0;

    settle_debts(log, shares);
    shares->share = UINT64_MAX;
    memset(shares->bytes, 0, sizeof shares->bytes);
    memset(shares->deferred, 0, sizeof shares->deferred);
    for (struct dlog_op *op; (op = *at) != NULL;) {
        uint64_t *used = &bytes[slot_of(op)];
        uint64_t share =
            op->kind == DLOG_OP_APPEND ? io_commit_share(log->device->queue, op->flow) : UINT64_MAX;

        if (share < shares->share)
            shares->share = share;
        /* A project's database must not wait for the debt of the project's other disks. */
        bool first_small = op->bytes < BUSY_BYTES && !has_small[slot_of(op)];
        if (first_small || *used + shares->debt[slot_of(op)] < share) {
            has_small[slot_of(op)] |= first_small;
            *used += op->bytes;
            kept++;
            at = &op->next;
            continue;
        }
        shares->deferred[slot_of(op)] = true;
        *at = op->next;
        op->next = NULL;
        *(last ? &last->next : &deferred) = op;
        last = op;
    }
    *at = deferred;
    shares->contended = last != NULL;
    if (last) {
        log->op_last = last;
        shares->began_at = env_now(log->env);
    }
    return kept;
}

void dlog_charge_share(struct dlog_shares *shares, const struct dlog_op *op)
{
    shares->bytes[slot_of(op)] += op->bytes;
}

static bool has_only_excess(const struct disk_log *log, const struct dlog_shares *shares)
{
    for (const struct dlog_op *op = log->op_first; op; op = op->next)
        if (op->kind != DLOG_OP_APPEND || op->bytes < BUSY_BYTES || !shares->deferred[slot_of(op)])
            return false;
    return !log->closing && !log->failed;
}

static bool expects_a_batch(const struct dlog_shares *shares)
{
    for (uint32_t slot = 0; slot < DLOG_SHARE_SLOTS; slot++)
        if (shares->bytes[slot] >= BUSY_BYTES && !shares->deferred[slot])
            return true;
    return false;
}

WAITS void dlog_anticipate_batch(struct disk_log *log, struct dlog_shares *shares)
{
    if (!shares->contended || !expects_a_batch(shares))
        return;
    if (shares->skips_left > 0) {
        shares->skips_left--;
        return;
    }
    int64_t now = env_now(log->env), wait = now - shares->began_at + WAIT_MIN_MS * NS_PER_MS;
    int rc = 0;

    if (wait > WAIT_MAX_MS * NS_PER_MS)
        wait = WAIT_MAX_MS * NS_PER_MS;
    while (rc == 0 && has_only_excess(log, shares))
        rc = waitq_wait(&log->wake, now + wait);
    if (rc == 0) {
        shares->backoff = 0;
        return;
    }
    shares->skips_left = shares->backoff / 2;
    if (shares->backoff < BACKOFF_MAX)
        shares->backoff = 2 * shares->backoff + 1;
}
