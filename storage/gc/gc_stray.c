/* storage/gc/gc_stray.c - hidden rows that a writer has left which died.
 *
 * Beside an object's row there may be others (row_hidden()), and a change of a few of them is not atomic. What dies
 * between two steps leaves something true, but perhaps a row that nobody needs. Each device's hidden rows are walked
 * slowly; of those that did not change for long the room above is asked, which knows what they mean. One replica asks
 * for a shard, another one in the next walk. */
#include "storage/gc/gc_private.h"

#include "base/counter.h"
#include "storage/blob/blob_share.h"
#include "storage/row/row_cut.h"

COUNTER(gc_strays_asked, "Hidden rows looked at by the walk for what writers that died have left.");
COUNTER(gc_strays_failed, "Of these, rows that could not be judged now.");

enum { LOOK_MAX = 256 /* Index entries a tick: most rows are no hidden ones, or young. */ };

struct stray {
    uint8_t       shard[SHARD_ID_BYTES];
    struct slice  name;
    struct ballot ballot;
};
struct walk {
    struct arena   arena;
    struct stray   found[GC_STRAY_BATCH];
    uint32_t       count, looked;
    uint64_t       before_ms;     /* Older ones only. */
    struct row_key next;          /* Where to go on. */
    bool           more;          /* It stopped before the end. */
};

static bool walk_row(void *arg, struct slice key, struct slice value)
{
    struct walk    *w = arg;
    struct stray   *found = &w->found[w->count];
    struct slice    name = slice_from(key, 1 + SHARD_ID_BYTES);
    struct row_head head;

    w->looked++;
    w->more = true;
    if (name.size && !row_hidden(name)) {
        (void)row_key_after(&w->next, slice_of(key.data, 1 + SHARD_ID_BYTES));   /* Hidden ones come first: the next shard. */
        return false;
    }
    memcpy(w->next.bytes, key.data, key.size);
    w->next.bytes[key.size] = 0;
    w->next.size = key.size + 1;
    if (name.size && row_head_decode(key, value, &head) == 0 && row_head_live(&head) &&
        hlc_ms(head.accepted.time) < w->before_ms) {
        *found = (struct stray) { .name = arena_dup(&w->arena, name), .ballot = head.accepted };
        memcpy(found->shard, key.data + 1, SHARD_ID_BYTES);
        w->count += found->name.data != NULL;
    }
    w->more = w->count == GC_STRAY_BATCH || w->looked == LOOK_MAX;
    return !w->more;
}

/* A writer may have kept a row just when the cut ended. */
WAITS static int judge_kept(struct gc *gc, const struct shard *root, uint64_t cut)
{
    int rc = row_cut_check(gc->o.rows, root, cut, gc_deadline(gc));

    return rc == -ESTALE || rc == -E_CONFLICT ? row_cut_sweep(gc->o.rows, root, env_now(gc->env)) : rc;
}

WAITS static void judge(struct gc *gc, struct gc_device *d, const struct stray *stray)
{
    struct shard_record record;
    struct shard        shard;
    struct blob_share_owner owner;
    int                 rc;

    if (gc_shard_record(d->device, stray->shard, &record) || record.replicas == 0 || !gc_shard(gc, stray->shard, record.replicas, &shard) ||
        gc_slot(&shard, d->device->id) != d->stray_turn % ring_width(shard.ring))
        return;
    counter_inc(gc_strays_asked);
    if (blob_share_parse(stray->name, &owner))
        rc = gc_sweep_holders(gc, &shard, stray->name);
    else if ((rc = gc_root(gc, d, stray->shard, record.replicas, &shard)) == 0 && row_kept_cut(stray->name))
        rc = judge_kept(gc, &shard, row_kept_cut(stray->name));
    else if (rc == 0)
        rc = gc->o.stray(gc->o.ctx, &shard, stray->name, stray->ballot, gc_deadline(gc));
    if (rc)
        counter_inc(gc_strays_failed);   /* The next walk meets it again. */
}

WAITS void gc_strays(struct gc *gc, struct gc_device *d)
{
    struct walk w = { .next = d->stray_next };
    uint8_t     first = ROW_KEY_HEAD, end = ROW_KEY_HEAD + 1;
    int         rc = 0;

    w.before_ms = gc_due_before(gc, gc->o.stray_age_ms);
    if (!gc->o.stray || w.before_ms == 0 || env_now(gc->env) < d->stray_at)
        return;
    if (w.next.size == 0) {
        w.next.bytes[0] = first;
        w.next.size = 1;
    }
    arena_init(&w.arena, ARENA_LIMIT_DEFAULT);
    do {
        struct row_key from = w.next;

        w.more = false;
        rc = kv_scan(d->device->kv, slice_of(from.bytes, from.size), slice_of(&end, 1), false, walk_row, &w);
    } while (rc == 0 && w.more && w.looked < LOOK_MAX && w.count < GC_STRAY_BATCH);
    for (uint32_t i = 0; rc == 0 && i < w.count && !gc->stopping; i++)
        judge(gc, d, &w.found[i]);
    arena_done(&w.arena);
    d->stray_next = w.next;
    if (rc || w.more) {
        d->stray_at = gc->o.manual ? 0 : env_now(gc->env) + GC_TICK_MS * NS_PER_MS;
        return;
    }
    d->stray_next.size = 0;
    d->stray_turn++;
    d->stray_at = env_now(gc->env) + gc->o.stray_pass_ms * NS_PER_MS;
}
