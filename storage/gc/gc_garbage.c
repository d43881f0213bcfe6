/* Blobs, groups of parts and shares that a replaced value referenced (docs/design/row-protocol.md).
 *
 * An entry is judged by linearizable reads, each begun after the one before has ended:
 *
 *   its row, which must show the fence -> the row that the blob was written for -> that row's heirs
 *     -> what a cut keeps of those two -> the shares of that row -> the blob's own share
 *
 * A batch takes these steps together. Entries that a step leaves undecided, groups and shares are judged one by
 * one, by the same rules. */
#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/counter.h"
#include "base/record.h"
#include "proto/bulk.pb-c.h"
#include "storage/blob/blob_share.h"
#include "storage/device/mutant.h"
#include "storage/gc/gc_private.h"
#include "storage/row/row_bulk.h"
#include "storage/row/row_cut.h"
#include "storage/row/row_store_private.h"

COUNTER(gc_blobs_deleted, "Blobs deleted because no row names them any more.");
COUNTER(gc_blobs_kept, "Garbage entries dropped because the row names the blob again.");
COUNTER(gc_blobs_failed, "Garbage that could not be deleted now and is tried again.");
COUNTER(gc_blobs_pinned, "Times that garbage was kept for a read that is still going on.");
COUNTER(gc_blobs_judged_singly, "Garbage entries that could not be judged in bulk.");

enum {
    DELETE_MS = 2000, /* What a drive has not confirmed by then is deferred. */
    BATCH_ARENA_BYTES = 16 * 1024 * 1024
};

enum verdict {
    OPEN,    /* No read has found a reference so far. */
    SINGLY,  /* To be judged by itself. */
    IN_USE,  /* When that value goes, a new entry is made. */
    GARBAGE, /* A blob that is to be deleted. */
    GONE,
    FAILED
};

struct entry {
    uint64_t cut; /* Of its shard, or 0. */
    struct gc_item *item;
    Rs__Extent *extent;
    struct shard shard;
    struct slice owner;
    struct ballot promised; /* See row_store_close_history(). */
    enum verdict verdict;
};

struct batch {
    struct gc *gc;
    struct arena arena;
    uint32_t count;
    struct entry entry[GC_BATCH];
    struct entry *chosen[GC_BATCH]; /* For the step at hand. */
    struct row_probe probe[GC_BATCH];
    struct blob_deletion deletion[GC_BATCH];
};

/* --- One by one. --- */

WAITS static int still_named(struct gc *gc, const struct shard *shard, struct slice name,
                             const Rs__Extent *extent, struct arena *arena, bool *ret_named)
{
    struct row_state state;
    int rc;

    if (gc->o.named)
        return gc->o.named(gc->o.ctx, shard, name, extent, gc_deadline(gc), ret_named);
    rc = row_read(gc->o.rows, shard, name, ROW_META, gc_deadline(gc), arena, &state, NULL);
    if (rc == 0)
        *ret_named = extent->group ||
                     (state.exists && gc_names(state.value, slice_of(extent->blob.data, extent->blob.len)));
    return rc;
}

/* Up to where the drive's histories are to be closed for this entry. Closing them at a ballot of the future would
 * leave every row without one until then, so just this row loses its own. */
static struct ballot closing_for(struct gc *gc, const struct gc_item *item)
{
    struct row_key key;

    if (hlc_ms(item->ballot.time) <= gc_wall_ms(gc))
        return item->ballot;
    row_key_make(&key, ROW_KEY_HEAD, item->shard, item->name);
    row_history_forget(&gc->device.device->rows->history, XXH3_64bits(key.bytes, key.size));
    return (struct ballot){0};
}

/* The replaced value may never have been chosen, and its writer may be proposing it again. Afterwards a read shows whether it did. */
WAITS static int fence_writers(struct gc *gc, const struct shard *shard, const struct gc_item *item)
{
    struct ballot promised;
    int rc = row_store_close_history(gc->device.device->rows, item->shard, item->name, closing_for(gc, item),
                                     &promised);

    if (rc || ballot_is_zero(promised))
        return rc;
    return row_fence(gc->o.rows, shard, item->name, promised, gc_deadline(gc));
}

/* An entry of a share row is judged like one of the row that the blob was written for. */
static int follow_share(struct gc *gc, const Rs__Extent *extent, struct arena *arena, struct shard *io_shard,
                        struct slice *io_name)
{
    struct blob_share_owner owner;

    if (!blob_share_parse(*io_name, &owner))
        return 0;
    *io_name = blob_share_written_for(&owner, extent, arena);
    if (!io_name->data)
        return -ENOMEM;
    return gc_shard(gc, owner.shard, owner.replicas, io_shard) ? 0 : -EAGAIN;
}

/* The rows of its own name first, and then the copies. */
WAITS static int in_use(struct gc *gc, struct shard shard, struct slice name, const Rs__Extent *extent,
                        struct arena *arena, bool *ret_used)
{
    const uint8_t *entry_name = name.data;
    int rc = follow_share(gc, extent, arena, &shard, &name);

    *ret_used = false;
    if (rc == 0 && !(mutant(MUTANT_SHARE_OWNER_IGNORED) && name.data != entry_name))
        rc = still_named(gc, &shard, name, extent, arena, ret_used);
    bool shareable = !extent->group && !extent->own && (!extent->share.len || blob_is_span(extent));
    if (rc || *ret_used || !shareable || mutant(MUTANT_SHARE_COLLECTED))
        return rc;
    return gc_blob_shared(gc, gc->o.owner ? gc->o.owner(gc->o.ctx, name) : name, extent, ret_used);
}

WAITS static enum verdict judge(struct gc *gc, const struct entry *e, struct arena *arena)
{
    const Rs__Extent *extent = e->extent;
    bool used = true;

    if (!extent->group && fence_writers(gc, &e->shard, e->item))
        return FAILED;
    if (in_use(gc, e->shard, e->item->name, extent, arena, &used))
        return FAILED;
    if (used)
        return IN_USE;
    if (extent->group)
        return gc_group(gc, &e->shard, extent) ? FAILED : GONE;
    if (extent->share.len)
        return gc_holder_leaves(gc, extent) ? FAILED : GONE;
    return GARBAGE;
}

WAITS static void judge_chosen(void *arg, uint32_t at)
{
    struct batch *b = arg;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    b->chosen[at]->verdict = judge(b->gc, b->chosen[at], &arena);
    arena_done(&arena);
}

WAITS static void judge_singly(struct batch *b)
{
    uint32_t count = 0;

    for (struct entry *e = b->entry; e < b->entry + b->count; e++)
        if (e->verdict == SINGLY)
            b->chosen[count++] = e;
    counter_add(gc_blobs_judged_singly, count);
    gc_each(b->gc, count, GC_WIDTH, judge_chosen, b);
}

/* --- In bulk. --- */

static void entry_init(struct batch *b, struct entry *e, struct gc_item *item)
{
    const struct gc_options *o = &b->gc->o;
    struct blob_share_owner unused;

    *e = (struct entry){.item = item, .owner = item->name, .verdict = FAILED};
    e->extent = row_unpack(&rs__extent__descriptor, item->extent, &b->arena);
    if (!e->extent || !gc_shard(b->gc, item->shard, item->replicas, &e->shard))
        return;
    if (o->owner)
        e->owner = o->owner(o->ctx, item->name);
    bool plain = !e->extent->group && !e->extent->share.len && !blob_share_parse(item->name, &unused);
    bool described = !o->named || (o->owner && o->heirs);
    e->verdict = plain && described && item->name.size ? OPEN : SINGLY;
}

static bool note_promise(void *arg, struct slice key, struct slice value)
{
    struct entry *e = arg;
    struct row_head head;

    if (row_head_decode(key, value, &head))
        e->verdict = SINGLY;
    else if (!ballot_is_zero(head.accepted))
        e->promised = head.promised;
    return false;
}

/* One closing serves all. Once the committer has passed it, every promise that came with a history is in the
 * index. */
WAITS static int read_promises(struct batch *b)
{
    struct device *device = b->gc->device.device;
    struct kv_range *ranges = arena_array(&b->arena, struct kv_range, b->count);
    const struct gc_item *last = NULL;
    struct ballot closing = {0}, unused;
    uint32_t count = 0;

    for (struct entry *e = b->entry; ranges && e < b->entry + b->count; e++) {
        struct row_key key;

        if (e->verdict != OPEN)
            continue;
        last = e->item;
        closing = ballot_max(closing, closing_for(b->gc, e->item));
        struct slice from =
            arena_dup(&b->arena, row_key_make(&key, ROW_KEY_HEAD, e->item->shard, e->item->name));
        if (!from.data)
            return -ENOMEM;
        /* With the NUL that follows a copy, it is the next key. */
        ranges[count++] = (struct kv_range){from, slice_of(from.data, from.size + 1), e};
    }
    if (!last)
        return ranges ? 0 : -ENOMEM;
    int rc = row_store_close_history(device->rows, last->shard, last->name, closing, &unused);
    return rc ? rc : row_heads_scan_ranges(device->kv, ranges, count, note_promise);
}

enum step { OWN_ROW, OWNER_ROW, HEIRS, KEPT_OWNER, KEPT_HEIRS, OWNER_SHARES, BLOB_SHARE };

/* The steps before have brought the client's map up to date, so a shard usually costs no call. */
WAITS static void find_cuts(struct batch *b)
{
    int64_t deadline = gc_deadline(b->gc);
    const struct entry *last = NULL;

    for (struct entry *e = b->entry; e < b->entry + b->count; e++) {
        if (e->verdict != OPEN)
            continue;
        if (last && memcmp(last->shard.id, e->shard.id, SHARD_ID_BYTES) == 0)
            e->cut = last->cut;
        else if (row_cut_find(b->gc->o.rows, &e->shard, deadline, &e->cut) == 0)
            last = e;
        else
            e->verdict = SINGLY;
    }
}

static bool make_kept_probe(struct batch *b, const struct entry *e, bool heirs, struct row_probe *probe)
{
    const struct gc_options *o = &b->gc->o;
    uint8_t bytes[ROW_NAME_MAX];

    if (e->cut == 0 || !o->named)
        return false;
    struct slice name = heirs ? slice_of(bytes, o->heirs(o->ctx, e->item->name, bytes)) : e->owner;
    if (!row_cut_covers(name))
        return false;
    probe->prefix = heirs;
    probe->name = arena_dup(&b->arena, row_kept_name(bytes, e->cut, name));
    return true;
}

/* False: the step does not apply to the entry. A probe without a name stays undecided. */
static bool make_probe(struct batch *b, const struct entry *e, enum step step, struct row_probe *probe)
{
    const struct gc_options *o = &b->gc->o;
    uint8_t prefix[ROW_NAME_MAX];
    struct shard shares;
    size_t size;

    *probe =
        (struct row_probe){.shard = e->shard, .blob = pb_slice(e->extent->blob), .prefix = step >= HEIRS};
    switch (step) {
    case OWN_ROW:
        probe->name = e->item->name;
        return true;
    case OWNER_ROW:
        probe->name = e->owner;
        return o->named && !slice_equal(e->owner, e->item->name);
    case HEIRS:
        size = o->named ? o->heirs(o->ctx, e->item->name, prefix) : 0;
        if (size)
            probe->name = arena_dup(&b->arena, slice_of(prefix, size));
        return size > 0;
    case KEPT_OWNER:
    case KEPT_HEIRS:
        return make_kept_probe(b, e, step == KEPT_HEIRS, probe);
    case OWNER_SHARES:
    case BLOB_SHARE:
        if (gc_shard(b->gc, e->item->shard, blob_share_replicas(e->extent), &shares)) {
            probe->shard = blob_share_range(shares.ring, step == BLOB_SHARE ? probe->blob : e->owner, prefix);
            probe->name = arena_dup(&b->arena, slice_of(prefix, BLOB_SHARE_PREFIX_BYTES));
        }
        return !e->extent->own && !mutant(MUTANT_SHARE_COLLECTED);
    }
    return false;
}

WAITS static void take_step(struct batch *b, enum step step)
{
    uint32_t count = 0;

    if (step == KEPT_OWNER)
        find_cuts(b);
    for (struct entry *e = b->entry; e < b->entry + b->count; e++)
        if (e->verdict == OPEN && make_probe(b, e, step, &b->probe[count]))
            b->chosen[count++] = e;
    row_probe_many(b->gc->o.rows, b->probe, count, gc_deadline(b->gc));
    for (uint32_t i = 0; i < count; i++) {
        struct entry *e = b->chosen[i];
        bool fenced = step != OWN_ROW || ballot_compare(b->probe[i].ballot, e->promised) >= 0;

        if (!b->probe[i].decided || !fenced)
            e->verdict = SINGLY;
        else if (b->probe[i].references)
            e->verdict = IN_USE;
    }
}

WAITS static void judge_in_bulk(struct batch *b)
{
    int rc = read_promises(b);

    for (enum step step = OWN_ROW; rc == 0 && step <= BLOB_SHARE; step++)
        take_step(b, step);
    for (struct entry *e = b->entry; e < b->entry + b->count; e++)
        if (e->verdict == OPEN)
            e->verdict = rc ? SINGLY : GARBAGE;
}

/* --- Deleting. --- */

WAITS static void delete_blobs(struct batch *b, struct kv_batch *changes)
{
    struct gc *gc = b->gc;
    uint32_t count = 0;

    for (struct entry *e = b->entry; e < b->entry + b->count; e++)
        if (e->verdict == GARBAGE && blob_deletion_init(&b->deletion[count], gc->o.blobs, e->extent) == 0)
            b->chosen[count++] = e;
    blob_delete_many(&gc->deleter, b->deletion, count, env_now(gc->env) + DELETE_MS * NS_PER_MS);
    for (uint32_t i = 0; i < count; i++) {
        if (b->deletion[i].pinned) {
            counter_inc(gc_blobs_pinned);
        } else if (gc_defer(changes, &b->deletion[i]) == 0) {
            counter_inc(gc_blobs_deleted);
            b->chosen[i]->verdict = GONE;
        }
    }
}

/* Is the same entry of another replica settled too? A reference settles it only behind the fence: else the
 * replacing ballot may still be chosen, and the entries that it then leaves would have this key. */
static bool settles_others(const struct entry *e)
{
    return e->verdict == GONE || (e->verdict == IN_USE && !ballot_is_zero(e->promised));
}

static bool set_has(const struct ring_set *set, uint16_t device)
{
    for (uint8_t i = 0; i < set->count; i++)
        if (set->device[i] == device)
            return true;
    return false;
}

static void tell_replica(struct batch *b, const struct ring_set *sets, const struct ring_device *replica,
                         struct rpc_fan *fan)
{
    struct rpc_message *message = rpc_message_new();

    if (!message)
        return;
    Rs__ReclaimRequest *head = record_new(&message->arena, &rs__reclaim_request__descriptor);
    ProtobufCBinaryData *keys = arena_array(&message->arena, ProtobufCBinaryData, b->count);
    if (head && keys) {
        for (uint32_t i = 0; i < b->count; i++)
            if (set_has(&sets[i], replica->id))
                keys[head->n_entries++] = row_copy_bin(message, b->entry[i].item->key);
        head->device = replica->id;
        head->entries = keys;
        message->head = &head->base;
        rpc_fan_send(fan, 0, replica->node, METHOD_RECLAIM, 0, message);
    }
    rpc_message_unref(message);
}

/* Nobody waits for the answers: a replica that misses this does the work again later. */
static void tell_replicas(struct batch *b)
{
    struct gc *gc = b->gc;
    struct ring_set *sets = arena_array(&b->arena, struct ring_set, b->count);
    bool *told = arena_array(&b->arena, bool, RING_NONE);
    struct rpc_fan fan;

    if (!sets || !told)
        return;
    for (uint32_t i = 0; i < b->count; i++)
        if (settles_others(&b->entry[i]))
            ring_lookup(b->entry[i].shard.ring, shard_partition(&b->entry[i].shard), &sets[i]);
    told[gc->device.device->id] = true;
    rpc_fan_open(&fan, gc->o.rpc, gc_deadline(gc));
    for (uint32_t i = 0; i < b->count; i++) {
        for (uint8_t slot = 0; slot < sets[i].count; slot++) {
            uint16_t id = sets[i].device[slot];

            if (!gc_device_up(gc, id) || told[id] || !ring_device(b->entry[i].shard.ring, id))
                continue;
            told[id] = true;
            tell_replica(b, sets, ring_device(b->entry[i].shard.ring, id), &fan);
        }
    }
    rpc_fan_close(&fan);
}

/* The entries are only for this drive's work: they may come back after a crash, and are done again. */
WAITS static void finish(struct batch *b, struct kv_batch *changes)
{
    for (struct entry *e = b->entry; e < b->entry + b->count; e++) {
        counter_add(gc_blobs_kept, e->verdict == IN_USE);
        counter_add(gc_blobs_failed, e->verdict == FAILED);
        e->item->done =
            (e->verdict == GONE || e->verdict == IN_USE) && kv_batch_delete(changes, e->item->key) == 0;
    }
    if (kv_write(b->gc->device.device->kv, changes) == 0)
        tell_replicas(b);
}

WAITS static void collect(struct gc *gc, struct gc_item *items, uint32_t count)
{
    struct batch *b = malloc(sizeof *b);
    struct kv_batch *changes = kv_batch_new();

    assert(count <= GC_BATCH);
    if (b && changes) {
        b->gc = gc;
        b->count = count;
        arena_init(&b->arena, BATCH_ARENA_BYTES);
        for (uint32_t i = 0; i < count; i++)
            entry_init(b, &b->entry[i], &items[i]);
        judge_in_bulk(b);
        judge_singly(b);
        delete_blobs(b, changes);
        finish(b, changes);
        arena_done(&b->arena);
    }
    kv_batch_free(changes);
    free(b);
}

WAITS bool gc_garbage(struct gc *gc)
{
    return gc->o.blobs && gc_queue_step(gc, collect);
}
