/* Finds the shards of a drive that need row repair (gc_repair.c).
 *
 * A pass sends each other drive the IDs of the shards that the two share, and gets their hashes: one call for
 * SHARD_HASHES_MAX shards. A shard is visited if a hash differs, or if its accept log is worth trimming. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/record.h"
#include "proto/row_sync.pb-c.h"
#include "storage/gc/gc_private.h"
#include "storage/gc/gc_restore.h"
#include "storage/row/row_store_private.h"

COUNTER(repair_shards_compared, "Shards whose replicas' hashes were compared.");
COUNTER(repair_hash_calls, "Calls for the hashes of the shards that two drives share.");

enum {
    LONG_LOG_BYTES =
        4096,         /* A trim costs each replica a sync, so a shorter log waits for its shard's turn. */
    TURN_PASSES = 64, /* Each shard has its turn in one of so many passes. */
    PAGE_ARENA_BYTES = 16 * 1024 * 1024
};

struct listed {
    uint8_t id[SHARD_ID_BYTES];
    uint64_t hash, newest_ms;
    uint32_t replicas;
    bool held, differs;
};

/* A shard that another drive is asked for. */
struct question {
    uint16_t device;
    uint32_t node, shard;
};

struct page {
    struct gc *gc;
    struct gc_device *d;
    bool has_logs;
    struct listed *shard;
    uint32_t count, limit;
    bool more;
    struct question *question; /* By device, then by shard. */
    uint32_t questions;
};

/* On a worker thread. A damaged record is left to the shard's other replicas. */
static bool list_shard(void *arg, struct slice key, struct slice value)
{
    struct page *page = arg;
    struct shard_record record;

    if (key.size != 1 + SHARD_ID_BYTES || shard_record_decode(key, value, &record))
        return true;
    struct listed *shard = &page->shard[page->count];
    *shard = (struct listed){
        .hash = record.hash, .newest_ms = hlc_ms(record.newest.time), .replicas = record.replicas};
    memcpy(shard->id, key.data + 1, SHARD_ID_BYTES);
    page->more = page->count == page->limit; /* This one begins the next page. */
    page->count += !page->more;
    return !page->more;
}

/* --- Asking. --- */

static int by_device_and_shard(const void *a, const void *b)
{
    const struct question *x = a, *y = b;

    return x->device != y->device ? x->device - y->device : (int)x->shard - (int)y->shard;
}

static void add_questions(struct page *page, uint32_t at)
{
    struct listed *listed = &page->shard[at];
    struct row_target target;
    struct shard shard;

    if (!gc_shard(page->gc, listed->id, listed->replicas, &shard) ||
        gc_slot(&shard, page->d->device->id) == ROW_REPLICAS_MAX)
        return;
    listed->held = true;
    /* If an empty replica lacks something, the others notice. */
    if (listed->hash == 0 || row_target_init(&target, page->gc->o.rows, &shard, SLICE_NONE, NULL))
        return;
    counter_inc(repair_shards_compared);
    listed->differs = !page->has_logs; /* Release 0.5 tells the hash of one shard at a time. */
    uint32_t asked = page->has_logs ? ~gc_find_limited(page->gc, &target) : 0;
    for (uint8_t i = 0; i < target.members.count; i++)
        if (asked >> i & 1 && target.device[i] != page->d->device->id &&
            gc_device_up(page->gc, target.device[i]))
            page->question[page->questions++] = (struct question){target.device[i], target.node[i], at};
}

static uint32_t count_run(const struct page *page, uint32_t first)
{
    uint32_t end = first;

    while (end < page->questions && page->question[end].device == page->question[first].device)
        end++;
    return end - first;
}

static void send_questions(const struct page *page, struct rpc_fan *fan, uint32_t first, uint32_t count)
{
    struct rpc_message *message = rpc_message_new();
    Rs__ShardHashesRequest *request =
        message ? record_new(&message->arena, &rs__shard_hashes_request__descriptor) : NULL;
    uint8_t *ids = request ? arena_calloc(&message->arena, count, SHARD_ID_BYTES) : NULL;

    if (ids) {
        for (size_t i = 0; i < count; i++)
            memcpy(ids + i * SHARD_ID_BYTES, page->shard[page->question[first + i].shard].id, SHARD_ID_BYTES);
        request->device = page->question[first].device;
        request->shards = pb_data(slice_of(ids, (size_t)count * SHARD_ID_BYTES));
        message->head = &request->base;
        rpc_fan_send(fan, first, page->question[first].node, METHOD_SHARD_HASHES, 0, message);
        counter_inc(repair_hash_calls);
    }
    rpc_message_unref(message);
}

/* A drive that does not answer is asked again in the next pass. */
WAITS static void compare_hashes(struct page *page)
{
    const struct rpc_reply *reply;
    struct rpc_fan fan;

    for (uint32_t i = 0; i < page->count; i++)
        add_questions(page, i);
    qsort(page->question, page->questions, sizeof *page->question, by_device_and_shard);
    rpc_fan_open(&fan, page->gc->o.rpc, gc_deadline(page->gc));
    for (uint32_t first = 0, count; first < page->questions; first += count) {
        count = count_run(page, first);
        send_questions(page, &fan, first, count);
    }
    while (rpc_fan_next(&fan, fan.deadline, &reply) == 0) {
        const Rs__ShardHashesReply *body =
            reply->message ? (const Rs__ShardHashesReply *)reply->message->head : NULL;

        if (reply->code || !body || body->n_hashes != count_run(page, reply->tag))
            continue;
        for (size_t i = 0; i < body->n_hashes; i++) {
            struct listed *shard = &page->shard[page->question[reply->tag + i].shard];

            shard->differs = shard->differs || body->hashes[i] != shard->hash;
        }
    }
    rpc_fan_close(&fan);
}

/* --- Visiting. --- */

static bool has_turn(const struct page *page, const struct listed *shard)
{
    const struct gc_device *d = page->d;

    /* The first pass closes the gaps that an upgrade has left. */
    return (page->has_logs && !d->compared_logs) ||
           shard->id[SHARD_ID_BYTES - 1] % TURN_PASSES == d->repair.pass % TURN_PASSES;
}

/* Until all nodes keep logs, nobody reads them, and a gap takes their place. */
WAITS static bool wants_trim(const struct page *page, const struct listed *shard, bool turn)
{
    struct row_store *store = page->d->device->rows;
    struct accept_log_page log;

    if ((!turn && shard->newest_ms < page->d->changed_ms) || !store || !row_store_enter(store))
        return false;
    int rc = accept_log_read(store, shard->id, 0, ACCEPT_LOG_END, turn ? 1 : LONG_LOG_BYTES, &log);
    bool wanted = rc == 0 && (log.lossy || log.entries.size >= (turn ? 1 : LONG_LOG_BYTES));
    text_done(&log.entries);
    if (wanted && !page->has_logs)
        (void)accept_log_abandon(store, shard->id); /* Else in a later pass. */
    row_store_leave(store);
    return page->has_logs && (wanted || (rc == 0 && turn && log.gap));
}

WAITS static void visit_shards(const struct page *page)
{
    for (const struct listed *shard = page->shard; shard < page->shard + page->count; shard++) {
        if (page->gc->stopping || page->d->device->state != DEVICE_IN_SERVICE)
            return;
        if (!shard->held)
            continue;
        bool turn = has_turn(page, shard), differs = shard->differs;
        if (((!differs || !page->has_logs) && wants_trim(page, shard, turn)) || differs)
            gc_repair_shard(page->gc, page->d, shard->id, shard->replicas, turn);
    }
}

WAITS static int compare_page(struct page *page, struct arena *arena)
{
    const uint8_t end = ROW_KEY_SHARD + 1;
    struct row_key from;

    page->shard = arena_array(arena, struct listed, page->limit + 1);
    if (!page->shard)
        return -ENOMEM;
    int rc =
        kv_scan(page->d->device->kv, row_key_make(&from, ROW_KEY_SHARD, page->d->repair.next, SLICE_NONE),
                slice_of(&end, 1), false, list_shard, page);
    if (rc || page->count == 0)
        return rc;
    page->question = arena_array(arena, struct question, (size_t)page->count * ROW_REPLICAS_MAX);
    if (!page->question)
        return -ENOMEM;
    compare_hashes(page);
    visit_shards(page);
    return 0;
}

void gc_repair(struct gc *gc, struct gc_device *d)
{
    struct page page = {.gc = gc, .d = d, .has_logs = row_sync_has_logs(gc->o.rows)};
    struct gc_walk *pass = &d->repair;
    struct arena arena;

    gc_restore(gc, d);
    if (env_now(gc->env) < pass->at)
        return;
    if (d->pass_began_ms == 0)
        d->pass_began_ms = gc_wall_ms(gc);
    page.limit = page.has_logs ? SHARD_HASHES_MAX : GC_SHARDS_A_TICK;
    arena_init(&arena, PAGE_ARENA_BYTES);
    int rc = compare_page(&page, &arena);
    if (rc == 0 && page.more)
        memcpy(pass->next, page.shard[page.count].id, SHARD_ID_BYTES);
    arena_done(&arena);
    if (rc || page.more)
        return;
    *pass = (struct gc_walk){.at = env_now(gc->env) + gc->o.repair_ms * NS_PER_MS,
                             .pass = (uint8_t)(pass->pass + 1)};
    d->compared_logs = page.has_logs;
    d->changed_ms = d->pass_began_ms;
    d->pass_began_ms = 0;
}
