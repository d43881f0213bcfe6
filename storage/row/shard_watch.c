/* storage/row/shard_watch.c - see shard_watch.h. storage/node/watch_service.c is the drives' side. */
#include "storage/row/shard_watch.h"

#include <stdlib.h>

#include "base/counter.h"
#include "base/record.h"
#include "proto/shard_watch.pb-c.h"
#include "storage/row/row_client_private.h"

COUNTER(shard_watch_resets,
        "Times that recurring work could not tell which shards had changed, and read all.");

enum { POLL_MS = 2000 };

struct cursor {
    uint64_t opened, commits;
};

struct shard_watch {
    struct row_client *client;
    uint64_t clock;                   /* Counts the news. Stamps and the next two fields are its values. */
    uint64_t all_changed;             /* The last doubt. */
    uint64_t changed[SHARD_SLOTS];    /* The last news of each slot. */
    int64_t trusted_until;            /* By env_now(). */
    uint64_t epoch[RING_SET_MAX + 1]; /* Of the index rings, by replicas. */
    struct cursor *cursor;            /* By device. */
    uint32_t devices;
};

enum answer { NOT_ASKED, SILENT, ANSWERED };

struct poll {
    struct shard_watch *watch;
    struct row_view *view[RING_SET_MAX + 1];
    uint8_t *answer; /* By device. */
    uint32_t devices, silent;
    struct rpc_fan fan;
};

struct shard_watch *shard_watch_new(struct row_client *client)
{
    struct shard_watch *watch = calloc(1, sizeof *watch);

    if (watch)
        watch->client = client;
    return watch;
}

void shard_watch_free(struct shard_watch *watch)
{
    if (watch)
        free(watch->cursor);
    free(watch);
}

uint64_t shard_watch_stamp(const struct shard_watch *watch)
{
    return watch ? watch->clock : 0;
}

bool shard_watch_slot_changed(const struct shard_watch *watch, uint32_t slot, uint64_t stamp)
{
    assert(slot < SHARD_SLOTS);
    return !watch || stamp == 0 || watch->all_changed > stamp || watch->changed[slot] > stamp;
}

static void reset(struct shard_watch *watch)
{
    watch->all_changed = ++watch->clock;
    watch->trusted_until = env_now(watch->client->env) + SHARD_WATCH_TRUST_S * NS_PER_S;
    counter_inc(shard_watch_resets);
}

/* False: no ring is known, or there is no memory. */
static bool take_rings(struct poll *p)
{
    struct shard_watch *watch = p->watch;

    for (uint32_t i = 0; i <= RING_SET_MAX && watch->client->rings; i++) {
        struct row_view *view = row_rings_view(watch->client->rings, i);

        p->view[i] = view ? row_view_ref(view) : NULL;
        if (view && ring_device_end(view->ring) > p->devices)
            p->devices = ring_device_end(view->ring);
    }
    if (p->devices > watch->devices) {
        free(watch->cursor);
        watch->cursor = calloc(p->devices, sizeof *watch->cursor);
        watch->devices = watch->cursor ? p->devices : 0;
    }
    p->answer = p->devices && watch->cursor ? calloc(p->devices, sizeof *p->answer) : NULL;
    return p->answer != NULL;
}

static void ask_drive(struct poll *p, const struct ring_device *drive)
{
    const struct row_client *client = p->watch->client;

    p->answer[drive->id] = SILENT;
    p->silent++;
    if (client->device_up && !client->device_up(client->device_ctx, drive->id))
        return;
    struct rpc_message *message = rpc_message_new();
    Rs__ShardWatchRequest *request =
        message ? record_new(&message->arena, &rs__shard_watch_request__descriptor) : NULL;
    if (request) {
        request->device = drive->id;
        request->opened = p->watch->cursor[drive->id].opened;
        request->commits = p->watch->cursor[drive->id].commits;
        message->head = &request->base;
        rpc_fan_send(&p->fan, drive->id, drive->node, METHOD_SHARD_WATCH, 0, message);
    }
    rpc_message_unref(message);
}

static void ask_drives(struct poll *p, const struct ring *ring)
{
    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct ring_device *drive = ring_device(ring, (uint16_t)id);

        if (drive && p->answer[id] == NOT_ASKED)
            ask_drive(p, drive);
    }
}

static void take_reply(struct poll *p, const struct rpc_reply *reply)
{
    const Rs__ShardWatchReply *news =
        reply->message ? (const Rs__ShardWatchReply *)reply->message->head : NULL;
    struct shard_watch *watch = p->watch;

    if (reply->code || !news || reply->tag >= watch->devices)
        return;
    if (news->all)
        watch->all_changed = ++watch->clock;
    watch->clock++;
    for (size_t i = 0; i < news->n_slots; i++)
        watch->changed[news->slots[i] % SHARD_SLOTS] = watch->clock;
    watch->cursor[reply->tag] = (struct cursor){news->opened, news->commits};
    p->answer[reply->tag] = ANSWERED;
    p->silent--;
}

/* While a ring is joint, a write needs a majority of the old members too. */
static bool answers_meet_every_quorum(const struct poll *p, const struct ring *ring)
{
    for (uint32_t partition = 0; p->silent && partition < ring_partitions(ring); partition++) {
        struct ring_set set;
        uint32_t answered = 0;

        ring_lookup(ring, partition, &set);
        for (uint8_t i = 0; i < ring_set_held(&set); i++)
            answered += set.device[i] < p->devices && p->answer[set.device[i]] == ANSWERED;
        if (2 * answered < ring_set_held(&set))
            return false;
    }
    return true;
}

/* Returns whether the drives have told of all writes. */
WAITS static bool gather_news(struct poll *p)
{
    struct shard_watch *watch = p->watch;
    int64_t deadline = env_now(watch->client->env) + POLL_MS * NS_PER_MS;
    const struct rpc_reply *reply;
    bool whole = true;

    rpc_fan_open(&p->fan, watch->client->rpc, deadline);
    for (uint32_t i = 0; i <= RING_SET_MAX; i++)
        if (p->view[i])
            ask_drives(p, p->view[i]->ring);
    while (rpc_fan_next(&p->fan, deadline, &reply) == 0) {
        take_reply(p, reply);
        rpc_fan_forget(&p->fan, reply);
    }
    rpc_fan_close(&p->fan);
    for (uint32_t i = 0; i <= RING_SET_MAX; i++) {
        if (!p->view[i])
            continue;
        whole =
            whole && p->view[i]->epoch == watch->epoch[i] && answers_meet_every_quorum(p, p->view[i]->ring);
        watch->epoch[i] = p->view[i]->epoch;
    }
    return whole;
}

void shard_watch_poll(struct shard_watch *watch)
{
    struct poll p = {.watch = watch};

    if (!watch)
        return;
    uint64_t began = watch->clock;
    if (!take_rings(&p) || !gather_news(&p) || watch->all_changed > began ||
        env_now(watch->client->env) >= watch->trusted_until)
        reset(watch);
    for (uint32_t i = 0; i <= RING_SET_MAX; i++)
        row_view_unref(p.view[i]);
    free(p.answer);
}
