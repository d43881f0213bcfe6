/* storage/blob/blob_delay.c - see blob_delay.h. */
#include "storage/blob/blob_delay.h"

#include "base/rpc_congestion.h"
#include "storage/blob/blob_private.h"

enum {
    QUEUED_MS = 250, /* A quicker call has met no queue that matters. */
    RECENT_S = 2,    /* A call counts for this long, plus the extra time that it gives. */
    EXTRA_TIMES = 3
};

void blob_note_delay(struct blob_client *client, uint32_t node, int64_t sent_at, int64_t done_at)
{
    struct blob_delays *all = &client->delays[pace_task_yields()];
    struct blob_delay *delay = &all->node[node % BLOB_DELAY_SLOTS];
    int64_t took = done_at - sent_at, until = done_at + RECENT_S * NS_PER_S + EXTRA_TIMES * took;

    if (until > delay->until)
        *delay = (struct blob_delay){.longest = took, .until = until};
    if (until > all->any.until)
        all->any = *delay;
    pace_note_full_link(client->paces, rpc_congested_until(client->rpc));
    if (!pace_task_yields() && took >= QUEUED_MS * NS_PER_MS && blob_link_extra_time(client))
        pace_note_full_link(client->paces, done_at + RECENT_S * NS_PER_S);
}

static int64_t extra_time_for(int64_t took)
{
    return took >= QUEUED_MS * NS_PER_MS ? EXTRA_TIMES * took : 0;
}

int64_t blob_extra_time(const struct blob_client *client)
{
    const struct blob_delay *delay = &client->delays[pace_task_yields()].any;
    int64_t extra = extra_time_for(delay->longest);

    return extra && env_now(client->env) < delay->until ? extra : 0;
}

int64_t blob_link_extra_time(const struct blob_client *client)
{
    if (blob_extra_time(client) == 0)
        return 0;
    int64_t now = env_now(client->env), shortest = INT64_MAX;
    uint32_t own = rpc_node(client->rpc) % BLOB_DELAY_SLOTS, nodes = 0;

    if (now < rpc_congested_until(client->rpc))
        return blob_extra_time(client);
    for (uint32_t i = 0; i < BLOB_DELAY_SLOTS; i++) {
        const struct blob_delay *delay = &client->delays[pace_task_yields()].node[i];

        if (i == own || now >= delay->until)
            continue;
        nodes++;
        if (delay->longest < shortest)
            shortest = delay->longest;
    }
    /* One slow node says nothing about this node's link. */
    return nodes > 1 && extra_time_for(shortest) ? blob_extra_time(client) : 0;
}

int64_t blob_readers_extra_time(const struct blob_client *client, size_t bytes)
{
    enum {
        SMALL_BYTES = 256 * 1024,
        READER_QUEUE_MS = 40, /* What a hard disk needs for one reader's least read-ahead. */
        QUEUED_READERS_MAX = 25
    };
    int64_t others = client->readers_waiting - 1;

    if (bytes <= SMALL_BYTES)
        return 0;
    return (others < QUEUED_READERS_MAX ? others : QUEUED_READERS_MAX) * READER_QUEUE_MS * NS_PER_MS;
}

int64_t blob_call_deadline(const struct blob_client *client, int64_t deadline)
{
    int64_t limit = env_now(client->env) + BLOB_CALL_MAX_S * NS_PER_S;

    return limit < deadline ? limit : deadline;
}
