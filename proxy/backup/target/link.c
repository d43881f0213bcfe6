/* proxy/backup/target/link.c - see link.h. */
#include "proxy/backup/target/link.h"

#include <stdatomic.h>

#include "base/env.h"

enum {
    OUTRANKED_SHARE = 8, /* A rank gets this fraction of the limit while a higher one is active. */
    ACTIVE_MS = 500      /* Covers the pause between two requests. */
};

enum target_rank target_rank_of(struct flow flow)
{
    if (flow.job == FLOW_JOB_RESTORE)
        return flow.flow_class == FLOW_INTERACTIVE ? RANK_GUEST : RANK_RESTORE;
    return flow.job == FLOW_JOB_VERIFICATION ? RANK_VERIFICATION : RANK_BACKUP;
}

void target_pace_follow(struct target_pace *pace, uint64_t limit)
{
    if (pace->limit == limit || atomic_exchange(&pace->limit, limit) == limit)
        return;
    pace->free_at = 0;
    for (enum target_rank rank = 0; rank < RANKS; rank++)
        pace->rank_free_at[rank] = pace->rank_active_until[rank] = 0;
}

static int64_t book(_Atomic int64_t *free_at, int64_t cost, int64_t now)
{
    int64_t seen = *free_at, turn;

    do
        turn = seen > now ? seen : now;
    while (!atomic_compare_exchange_weak(free_at, &seen, turn + cost));
    return turn;
}

static bool is_outranked(const struct target_pace *pace, enum target_rank rank, int64_t now)
{
    for (enum target_rank higher = RANK_RESTORE; higher < rank; higher++)
        if (pace->rank_active_until[higher] > now)
            return true;
    return false;
}

int64_t target_pace_book(struct target_pace *pace, enum target_rank rank, uint64_t bytes_per_s, size_t size,
                         int64_t now)
{
    int64_t cost = (int64_t)((double)size * NS_PER_S / (double)bytes_per_s);
    int64_t turn = book(&pace->free_at, cost, now);

    /* Guests queue only behind each other. The bookings that follow pay for their bytes. */
    if (rank == RANK_GUEST)
        return book(&pace->rank_free_at[rank], cost + cost / (OUTRANKED_SHARE - 1), now);
    pace->rank_active_until[rank] = turn + cost + ACTIVE_MS * NS_PER_MS;
    if (!is_outranked(pace, rank, now))
        return turn;
    int64_t own_turn = book(&pace->rank_free_at[rank], cost * OUTRANKED_SHARE, now);
    return own_turn > turn ? own_turn : turn;
}
