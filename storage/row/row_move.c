/* storage/row/row_move.c - a device follows the index rings: its tasks, and how it gives up what others hold now. */
#include "storage/row/row_move_private.h"

#include <stdlib.h>

#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/log.h"
#include "storage/device/mutant.h"

COUNTER(row_move_adopted, "Epochs of index rings that devices here have adopted.");
COUNTER(row_move_kept, "Shards that a device still keeps though they are others', since not all of those have all rows.");

bool row_move_over(const struct row_mover *m, const struct row_view *view)
{
    return m->stopping || task_cancelled() || m->store->view[view->replicas] != view;
}

bool row_joins(const struct row_view *view, uint32_t partition, uint16_t device)
{
    struct ring_set set;

    ring_lookup(view->ring, partition, &set);
    for (uint8_t i = 0; i < set.count; i++)
        if (set.joining[i] == device)
            return true;
    return false;
}

static bool joins_any(const struct row_view *view, uint16_t device)
{
    for (uint32_t p = 0; ring_moving(view->ring) && p < ring_partitions(view->ring); p++)
        if (row_joins(view, p, device))
            return true;
    return false;
}

/* --- Leaving. --- */

/* Members, and this device as one more that is asked and does not count. */
static bool add_self(struct row_target *target, const struct row_mover *m, uint8_t *ret_me)
{
    uint8_t me = target->members.count;

    if (me == ROW_REPLICAS_MAX)
        return false;
    target->device[me] = m->o.device->id;
    target->node[me] = rpc_node(target->client->rpc);
    target->members.count++;
    *ret_me = me;
    return true;
}

/* What is here was acknowledged only if a quorum of the members has it, too; then all of them shall. What none of them has was
 * never acknowledged, or was purged. */
static bool held_by_all(const struct row_walk *w, uint32_t members, uint8_t me)
{
    uint32_t others = (UINT32_C(1) << me) - 1, holders = 0;

    if (!(members >> me & 1))
        return true;
    for (uint32_t left = members & others; left; left &= left - 1)
        if (ballot_compare(w->entry[__builtin_ctz(left)].ballot, w->entry[me].ballot) >= 0)
            holders |= left & -left;
    return holders == 0 || holders == others;
}

WAITS static bool proved_page(struct row_mover *m, struct row_walk *w, const struct row_target *members, uint8_t me)
{
    struct slice name = SLICE_NONE;
    uint32_t     who;
    bool         proved = row_walk_page(w, row_move_deadline(m)) == 0 && w->got == (UINT32_C(2) << me) - 1;

    while (proved && row_walk_next(w, &who, &name) == 0 && who)
        if (!held_by_all(w, who, me)) {
            struct row_target one = *members;

            one.name = name;
            one.placed = false;   /* In a piece it may be a row that has moved on: that is left to gc_repair.c. */
            row_repair(&one, UINT64_MAX, row_move_deadline(m));
            proved = false;
        }
    return proved;
}

/* Has every member of the shard all that is here? */
WAITS static bool proved_elsewhere(struct row_mover *m, const struct row_view *view, const uint8_t *id)
{
    struct shard      shard = { .ring = view->ring };
    struct row_walk  *w = malloc(sizeof *w);
    struct row_target members = { 0 }, all;
    uint8_t           me;
    bool              more = true, proved;

    memcpy(shard.id, id, SHARD_ID_BYTES);
    proved = w && row_target_init(&members, m->o.rows, &shard, SLICE_NONE, NULL) == 0 && members.epoch == view->epoch;
    all = members;
    proved = proved && add_self(&all, m, &me) && row_repair(&members, UINT64_MAX, row_move_deadline(m)) == 0;
    if (proved)
        row_walk_init(w, &all);
    while (proved && more) {
        proved = proved_page(m, w, &members, me);
        more = row_walk_end(w);
        proved = proved && !row_move_over(m, view);
    }
    free(w);
    return proved;
}

struct stray {
    const struct row_view *view;
    uint16_t               device;
    uint8_t                shard[SHARD_ID_BYTES];
    bool                   found, damaged;
};

static bool find_stray(void *arg, struct slice key, struct slice value)
{
    struct stray       *s = arg;
    struct shard_record record;
    struct ring_set     set;

    if (key.size != 1 + SHARD_ID_BYTES)
        return true;
    s->damaged = shard_record_decode(key, value, &record) != 0;
    if (!s->damaged && record.replicas != s->view->replicas)
        return true;
    ring_lookup(s->view->ring, ring_partition(s->view->ring, slice_from(key, 1)), &set);
    for (uint8_t i = 0; i < set.count; i++)
        if (set.device[i] == s->device || set.joining[i] == s->device)
            return true;
    memcpy(s->shard, key.data + 1, SHARD_ID_BYTES);
    s->found = true;
    return false;
}

/* Gives up the shards of partitions that the device is no member of. 0: there are none any more. */
WAITS static int leave(struct row_mover *m, const struct row_view *view)
{
    struct stray   s = { .view = view, .device = m->o.device->id };
    struct row_key from;
    uint8_t        first = ROW_KEY_SHARD, end = ROW_KEY_SHARD + 1;
    struct slice   next = slice_of(&first, 1);
    bool           kept = false;
    int            rc;

    do {
        s.found = false;
        rc = kv_scan(m->o.device->kv, next, slice_of(&end, 1), false, find_stray, &s);
        if (rc || !s.found)
            break;
        /* Rows under a damaged record can't be compared. The ring has settled, so a majority of the members has them. */
        bool leftover = false;
        int  told = s.damaged ? row_damage_is_leftover(m->store, s.shard, view->replicas, &leftover) : 0;
        if (s.damaged ? told == 0 && leftover : proved_elsewhere(m, view, s.shard)) {
            rc = row_store_forget(m->store, s.shard);
        } else if (!s.damaged || told) {
            counter_inc(row_move_kept);
            kept = true;
        }
        next = row_key_make(&from, ROW_KEY_SHARD, s.shard, SLICE_NONE);
        from.bytes[from.size++] = 0;
        next.size++;
    } while (rc == 0 && !row_move_over(m, view));
    return rc ? rc : kept ? -EAGAIN : 0;
}

/* --- Tasks. --- */

WAITS static void work(struct row_mover *m, struct row_view *view, bool *again)
{
    uint32_t r = view->replicas;
    int      rc = 0;

    if (m->whole[r] < view->epoch && joins_any(view, m->o.device->id))
        rc = row_fill(m, view);
    if (rc == 0)
        m->whole[r] = view->epoch;
    *again = *again || rc;
    if (m->left[r] < view->epoch) {
        rc = leave(m, view);
        if (rc == 0)
            m->left[r] = view->epoch;
        *again = *again || rc;
    }
}

static bool has_work(const struct row_mover *m)
{
    for (uint32_t r = 1; r <= RING_SET_MAX; r++)
        if (m->store->view[r] && (m->whole[r] < m->store->view[r]->epoch || m->left[r] < m->store->view[r]->epoch))
            return true;
    return false;
}

/* A page may need minutes at a small share of a slow link, and would time out again and again. */
static void adjust_time_out(struct row_mover *m, bool failed, int64_t first_deadline)
{
    enum { DOUBLINGS_MAX = 4 };

    if (!failed)
        m->doublings = 0;
    else if (env_now(m->env) >= first_deadline && m->doublings < DOUBLINGS_MAX)
        m->doublings++;
}

static void ended(struct row_mover *m, uint32_t which)
{
    m->task[which] = NULL;
    m->running--;
    if (m->closer)
        task_unpark(m->closer);
}

WAITS static void work_task(void *arg)
{
    struct row_mover *m = arg;

    m->task[0] = task_self();
    task_set_flow((struct flow) { .job = FLOW_JOB_REBALANCE, .flow_class = FLOW_BACKGROUND });
    while (!m->stopping && m->o.device->state != DEVICE_FAILED) {
        bool    again = false;
        int64_t first_deadline = row_move_deadline(m);

        for (uint32_t r = 1; r <= RING_SET_MAX && !m->stopping; r++)
            if (m->store->view[r]) {
                struct row_view *view = row_view_ref(m->store->view[r]);
                work(m, view, &again);
                row_view_unref(view);
            }
        task_set_class(again ? FLOW_BULK : FLOW_BACKGROUND);   /* Its share may have been too small for its deadlines. */
        adjust_time_out(m, again, first_deadline);
        int64_t until = again ? env_now(m->env) + ROW_MOVE_RETRY_MS * NS_PER_MS : TASK_FOREVER;
        if ((again || !has_work(m)) && waitq_wait(&m->store->adopted, until) == -ECANCELED)
            break;
    }
    ended(m, 0);
}

/* Adopting goes on while shards are copied: others wait for it. */
WAITS static void adopt_task(void *arg)
{
    struct row_mover *m = arg;
    uint64_t          seen = 0;

    m->task[1] = task_self();
    while (!m->stopping && m->o.device->state != DEVICE_FAILED) {
        int64_t until = TASK_FOREVER;

        for (uint32_t r = 1; r <= RING_SET_MAX; r++) {
            struct row_view *view = row_rings_view(m->o.device->rings, r);
            int              rc;

            if (!view || view == m->store->view[r])
                continue;
            row_view_ref(view);
            rc = row_store_adopt(m->store, view);
            if (rc) {
                log_warn("rows.not_adopted", "device=%u replicas=%u epoch=%llu code=%s", m->o.device->id, r,
                         (unsigned long long)view->epoch, error_name(rc));
                until = env_now(m->env) + ROW_MOVE_RETRY_MS * NS_PER_MS;
            } else {
                counter_inc(row_move_adopted);
            }
            row_view_unref(view);
        }
        if (row_rings_changed(m->o.device->rings, &seen, until) == -ECANCELED)
            break;
    }
    ended(m, 1);
}

int row_mover_new(const struct row_mover_options *options, struct row_mover **ret_mover)
{
    struct row_mover *m = calloc(1, sizeof *m);
    int               rc = m ? 0 : -ENOMEM;

    if (rc)
        return rc;
    m->o = *options;
    m->env = options->device->env;
    m->store = options->device->rows;
    m->running = 2;
    rc = env_spawn(m->env, "rows.adopt", adopt_task, m);
    if (rc) {
        free(m);
        return rc;
    }
    if (env_spawn(m->env, "rows.move", work_task, m))
        m->running--;   /* Adopting is what others wait for; what moves, moves after the next start. */
    *ret_mover = m;
    return 0;
}

WAITS struct row_mover *row_mover_free(struct row_mover *m)
{
    if (!m)
        return NULL;
    m->stopping = true;
    m->closer = task_self();
    for (int i = 0; i < 2; i++)
        if (m->task[i])
            task_cancel(m->task[i]);   /* Whatever it waits for ends; everything it does may stop anywhere. */
    while (m->running)
        task_park_shielded();
    free(m);
    return NULL;
}
