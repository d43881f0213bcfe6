/* storage/row/row_epoch.c - under which epoch of each index ring a replica serves.
 *
 * A request names the epoch of the ring by which it was sent. One from before the
 * last change of its partition is refused: its sender counts another set of
 * replicas. One from a newer epoch than was adopted here waits until this
 * replica has adopted it too. An epoch is adopted through the committer: what was
 * accepted under the older one is in the index before the first answer under the
 * new one. docs/design/row-protocol.md ("Moving") has the whole picture. */
#include "base/bytes.h"
#include "base/counter.h"
#include "storage/device/mutant.h"
#include "storage/row/row_store_private.h"

COUNTER(row_epoch_refused, "Row requests refused because the ring had changed.");
COUNTER(row_shards_forgotten, "Shards whose rows went because other devices hold them now.");

int row_epoch_check(const struct row_view *view, const uint8_t *shard, uint64_t epoch)
{
    if (!view)
        return -ENODEV;
    if (epoch >= row_view_since(view, shard))
        return 0;
    counter_inc(row_epoch_refused);
    return -E_EPOCH;
}

int row_epoch_left(const struct row_store *store, uint32_t replicas, const uint8_t *shard, uint64_t epoch)
{
    return store->device->rings ? row_epoch_check(store->view[replicas], shard, epoch) : 0;
}

WAITS static int wait_adopted(struct row_store *store, uint32_t replicas, uint64_t epoch, int64_t deadline)
{
    int64_t patience = env_now(store->env) + ROW_ADOPT_WAIT_MS * NS_PER_MS;

    if (replicas == 0 || replicas > RING_SET_MAX)
        return -E_LIMIT;
    while (!store->view[replicas] || (store->view[replicas]->epoch < epoch && !mutant(MUTANT_COPY_UNDATED))) {
        int rc = waitq_wait(&store->adopted, deadline < patience ? deadline : patience);
        if (rc)
            return rc == -ECANCELED ? rc : -ENODEV;
    }
    return 0;
}

WAITS int row_epoch_admit(struct row_store *store, uint32_t replicas, const uint8_t *shard, uint64_t epoch, int64_t deadline)
{
    int rc = store->device->rings ? wait_adopted(store, replicas, epoch, deadline) : 0;

    return rc || !store->device->rings ? rc : row_epoch_check(store->view[replicas], shard, epoch);
}

WAITS int row_epoch_exact(struct row_store *store, uint32_t replicas, uint64_t epoch, int64_t deadline)
{
    int rc = store->device->rings ? wait_adopted(store, replicas, epoch, deadline) : -ENODEV;

    return rc ? rc : store->view[replicas]->epoch == epoch || mutant(MUTANT_COPY_UNDATED) ? 0 : -E_EPOCH;
}

static bool read_epoch(void *arg, struct slice key, struct slice value)
{
    struct row_store *store = arg;

    if (key.size == 2 && key.data[1] <= RING_SET_MAX && value.size == 8)
        store->epoch[key.data[1]] = get_u64le(value.data);
    return true;
}

WAITS int row_epochs_read(struct row_store *store)
{
    uint8_t first = ROW_KEY_EPOCH, end = ROW_KEY_EPOCH + 1;

    return kv_scan(store->device->kv, slice_of(&first, 1), slice_of(&end, 1), false, read_epoch, store);
}

/* --- Forgetting. --- */

struct names {
    struct arena arena;
    struct slice name[ROW_FORGET_OPS];
    uint32_t     count;
    bool         failed;
};

static bool add_name(void *arg, struct slice key, struct slice value)
{
    struct names *n = arg;

    (void)value;
    n->name[n->count] = arena_dup(&n->arena, slice_from(key, 1 + SHARD_ID_BYTES));
    n->failed = !n->name[n->count].data;
    return !n->failed && ++n->count < ROW_FORGET_OPS;
}

/* The shard's rows with keys in [from, to). Each batch begins behind the last, or it would step over all that was forgotten before. */
WAITS static int forget_range(struct row_store *store, const uint8_t *shard, struct slice from, struct slice to, struct ballot config)
{
    struct names   names = { .count = ROW_FORGET_OPS };
    struct row_key next;
    int            rc = 0;

    arena_init(&names.arena, ARENA_LIMIT_DEFAULT);
    while (rc == 0 && names.count == ROW_FORGET_OPS) {
        arena_reset(&names.arena);
        names.count = 0;
        rc = store->closing ? -E_CLOSED : row_heads_scan(store->device->kv, from, to, add_name, &names);
        struct row_op *ops = arena_array(&names.arena, struct row_op, ROW_FORGET_OPS);
        if (rc == 0 && (names.failed || !ops))
            rc = -ENOMEM;
        if (rc || names.count == 0)
            break;
        for (uint32_t i = 0; i < names.count; i++)
            ops[i] = (struct row_op) { .kind = ROW_OP_FORGET, .shard = shard, .name = names.name[i], .config = config };
        rc = row_store_submit_all(store, ops, names.count);
        from = row_key_make(&next, ROW_KEY_HEAD, shard, names.name[names.count - 1]);
    }
    arena_done(&names.arena);
    return rc;
}

WAITS int row_store_trim(struct row_store *store, const uint8_t *shard, struct slice from, struct slice to, struct ballot config)
{
    struct row_key first, last;
    struct slice   begin = row_key_make(&first, ROW_KEY_HEAD, shard, from), end = row_key_make(&last, ROW_KEY_HEAD, shard, to);

    if (to.size == 0)
        end = row_key_after(&last, end);
    return forget_range(store, shard, begin, end, config);
}

enum { FORGET_ROUNDS = 16 };   /* Past them the shard's sum is wrong: it counts rows, and none is left. */

WAITS int row_store_forget(struct row_store *store, const uint8_t *shard)
{
    struct row_op  last = { .kind = ROW_OP_FORGET_SHARD, .shard = shard };
    struct row_key from, to;
    struct slice   first = row_key_make(&from, ROW_KEY_HEAD, shard, SLICE_NONE), end = row_key_after(&to, first);
    bool           left = true;
    int            rc = 0;

    for (int round = 1; rc == 0 && left; round++) {
        rc = forget_range(store, shard, first, end, (struct ballot) { 0 });
        last.repair = round >= FORGET_ROUNDS;
        if (rc == 0)
            rc = row_store_submit(store, &last);
        left = rc == -EAGAIN;
        rc = left ? 0 : rc;
    }
    if (rc == 0)
        counter_inc(row_shards_forgotten);
    return rc;
}

static bool any_shard(void *arg, struct slice key, struct slice value)
{
    (void)key;
    (void)value;
    *(bool *)arg = true;
    return false;
}

WAITS int row_store_holds(struct row_store *store, bool *ret_any)
{
    uint8_t first = ROW_KEY_SHARD, end = ROW_KEY_SHARD + 1;

    *ret_any = false;
    return kv_scan(store->device->kv, slice_of(&first, 1), slice_of(&end, 1), false, any_shard, ret_any);
}

/* --- Adopting. --- */

struct left_behind {
    const struct row_view *view;
    uint64_t               adopted;
    uint16_t               device;
    uint8_t                shard[SHARD_ID_BYTES];
    bool                   found, damaged;
};

static bool joins(const struct left_behind *l, const uint8_t *shard)
{
    uint32_t        partition = ring_partition(l->view->ring, slice_of(shard, SHARD_ID_BYTES));
    struct ring_set set;

    if (l->view->since[partition] <= l->adopted)
        return false;
    ring_lookup(l->view->ring, partition, &set);
    for (uint8_t i = 0; i < set.count; i++)
        if (set.joining[i] == l->device)
            return true;
    return false;
}

static bool find_left(void *arg, struct slice key, struct slice value)
{
    struct left_behind *l = arg;
    struct shard_record record;

    if (key.size != 1 + SHARD_ID_BYTES)
        return true;
    l->damaged = shard_record_decode(key, value, &record) != 0;
    if ((!l->damaged && record.replicas != l->view->replicas) || !joins(l, key.data + 1))
        return true;
    memcpy(l->shard, key.data + 1, SHARD_ID_BYTES);
    l->found = true;
    return false;
}

/* A device that comes back to a partition may hold rows from an earlier time there, of which the others purged the
 * tombstones since: what was deleted would come back. It joins empty. */
WAITS static int clean(struct row_store *store, const struct row_view *view)
{
    struct left_behind l = { .view = view, .adopted = store->epoch[view->replicas], .device = store->device->id };
    struct row_key     from;
    uint8_t            first = ROW_KEY_SHARD, end = ROW_KEY_SHARD + 1;
    struct slice       next = slice_of(&first, 1);
    int                rc;

    do {
        l.found = false;
        rc = kv_scan(store->device->kv, next, slice_of(&end, 1), false, find_left, &l);
        bool goes = l.found;
        if (rc == 0 && l.found && l.damaged)
            rc = row_damage_is_leftover(store, l.shard, view->replicas, &goes);
        if (rc == -E_UNSURE)   /* To keep them might bring deleted rows back, and to drop them might lose votes. */
            device_fail(store->device, -E_CORRUPT, "a damaged shard record does not tell whether its rows are outdated");
        if (rc == 0 && goes)
            rc = row_store_forget(store, l.shard);
        next = row_key_make(&from, ROW_KEY_SHARD, l.shard, goes ? SLICE_NONE : SLICE("\0"));
    } while (rc == 0 && l.found);
    return rc;
}

WAITS int row_store_adopt(struct row_store *store, struct row_view *view)
{
    struct row_op op = { .kind = ROW_OP_ADOPT, .view = view };
    int           rc;

    if (!row_store_enter(store))
        return -E_CLOSED;
    rc = view->epoch > store->epoch[view->replicas] ? clean(store, view) : 0;
    if (rc == 0)
        rc = row_store_submit(store, &op);
    row_store_leave(store);
    return rc;
}
