/* storage/repair/mend.c - life of the mending: each device's walk, the queue of what it finds, and the tasks that do it. */
#include "storage/repair/mend.h"

#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/log.h"
#include "storage/repair/mend_private.h"

COUNTER(mend_walks, "Walks of a device that looked for fragments missing elsewhere, with all that they found done.");
COUNTER(mend_overflows, "Blobs that found no place in the queue and are left to the next walk.");
GAUGE(mend_queued, "Blobs that wait for mending, or are worked on.");
GAUGE(mend_forwarding, "Of these, blobs that were just written here for another region, and have not been sent yet.");
GAUGE(mend_endangered, "Of those that wait, blobs with no fragment to spare: one more loss, and they can't be read.");

enum {
    TICK_MS = 1000,
    CLAIM_MS = 100,
    LATER = POLICY_FRAGMENTS_MAX,      /* Levels from here on: another device should do it. */
    FORWARD = LATER - 1,               /* The level of blobs that have all their fragments, in one region. */
    LOOKS = 16,                        /* So often is looked whether it did, in the time that it has, ... */
    LOOK_GAP_MS = 1                    /* ... but not at all blobs at once. */
};

/* --- The queue. --- */

static void unlink_first(struct mend *m, uint32_t level)
{
    struct mend_item *item = &m->item[m->first[level] - 1];

    m->first[level] = item->next;
    if (!item->next)
        m->last[level] = 0;
    if (level == 0)
        counter_add(mend_endangered, -1);
}

static void item_free(struct mend *m, uint32_t place)
{
    m->item[place - 1].next = m->free_items;
    m->free_items = place;
}

/* What could not be forwarded is left to a walk, soon. */
static void owe_walk(struct mend *m, struct mend_device *d)
{
    if (d->owed_at == 0)
        d->owed_at = env_now(m->env) + m->o.again_ms * NS_PER_MS;
}

/* Makes room by giving up the least endangered one, if that is less urgent than 'level'. */
static bool make_room(struct mend *m, uint32_t level)
{
    for (uint32_t worst = MEND_LEVELS - 1; worst > level; worst--) {
        uint32_t            place = m->first[worst];
        struct mend_device *d;

        if (!place)
            continue;
        d = &m->device[m->item[place - 1].device];
        unlink_first(m, worst);
        item_free(m, place);
        if (m->item[place - 1].forward) {
            counter_add(mend_forwarding, -(worst == FORWARD));
            owe_walk(m, d);
        } else {
            d->queued--;
            d->overflowed = true;
        }
        m->queued--;
        return true;
    }
    return false;
}

static void put(struct mend *m, const struct mend_item *item)
{
    uint32_t place = m->free_items, level = item->level;

    if (m->queued + m->working == 0) {
        m->busy_since = env_now(m->env);
        m->busy_done = 0;
    }
    m->free_items = m->item[place - 1].next;
    m->item[place - 1] = *item;
    m->item[place - 1].next = 0;
    *(m->last[level] ? &m->item[m->last[level] - 1].next : &m->first[level]) = place;
    m->last[level] = place;
    if (level == 0)
        counter_inc(mend_endangered);
    m->queued++;
    gauge_set(mend_queued, m->queued + m->working);
    waitq_wake_one(&m->work_q);
}

/* Never earlier than those before: the queue's lists are in the order of time. */
static int64_t next_look(struct mend *m)
{
    int64_t soon = env_now(m->env) + m->o.later_ms * NS_PER_MS / LOOKS;

    m->look_at += LOOK_GAP_MS * NS_PER_MS;
    m->look_at = m->look_at > soon ? m->look_at : soon;
    return m->look_at;
}

static void enqueue(struct mend *m, struct mend_device *d, const struct mend_look *look, uint32_t rank)
{
    uint32_t present = (uint32_t)__builtin_popcount(look->have | look->here), k = look->kind.k;
    uint32_t level = (present > k ? present - k : 0) + (rank ? (uint32_t)LATER : 0);
    struct mend_item item = { .device = (uint16_t)(d - m->device), .level = (uint8_t)level, .at = env_now(m->env) };

    if (!m->free_items && !make_room(m, level)) {
        d->overflowed = true;
        counter_inc(mend_overflows);
        return;
    }
    item.due = item.at + (int64_t)rank * m->o.later_ms * NS_PER_MS;
    if (rank)
        item.at = next_look(m);
    memcpy(item.blob, look->blob, 16);
    put(m, &item);
    d->queued++;
}

/* Half of the queue is kept for what walks find. */
void mend_forward(struct mend *m, struct mend_device *d, const uint8_t blob[16])
{
    struct mend_item item = { .device = (uint16_t)(d - m->device), .level = FORWARD, .forward = true, .at = env_now(m->env) };

    if (m->queued >= MEND_QUEUE_MAX / 2) {
        counter_inc(mend_overflows);
        owe_walk(m, d);
        return;
    }
    memcpy(item.blob, blob, 16);
    counter_inc(mend_forwarding);
    put(m, &item);
}

/* The most endangered blob whose time has come. False: there is none; '*io_at' is lowered to when there will be. */
static bool dequeue(struct mend *m, struct mend_item *ret_item, int64_t *io_at)
{
    int64_t now = env_now(m->env);

    for (uint32_t level = 0; level < MEND_LEVELS; level++) {
        uint32_t place = m->first[level];

        if (!place)
            continue;
        if (m->item[place - 1].at > now) {
            *io_at = m->item[place - 1].at < *io_at ? m->item[place - 1].at : *io_at;
            continue;
        }
        *ret_item = m->item[place - 1];
        unlink_first(m, level);
        item_free(m, place);
        m->queued--;
        return true;
    }
    return false;
}

/* Two devices may have found the same blob: who comes second sees what the first one did. False: the task shall end. */
WAITS static bool claim(struct mend *m, const struct mend_item *item, uint32_t *ret_place)
{
    for (;;) {
        bool busy = false;

        for (uint32_t i = 0; i < MEND_WORKERS; i++)
            if (!m->at_work[i])
                *ret_place = i;
            else if (memcmp(m->at_work[i]->blob, item->blob, 16) == 0)
                busy = true;
        if (!busy)
            break;
        if (task_sleep(CLAIM_MS * NS_PER_MS))
            return false;
    }
    m->at_work[*ret_place] = item;
    return true;
}

/* Who should do it still has time, and has not done it. All is asked anew each time: nobody mends a blob that has become garbage, and under a
 * newer ring it may be this device's own fragment that has to go. */
WAITS static bool wait_on(struct mend *m, struct mend_device *d, const struct mend_item *item)
{
    struct mend_item again = *item;
    struct mend_look look;
    uint32_t         todo;

    if (env_now(m->env) >= item->due || d->device->state != DEVICE_IN_SERVICE || mend_look_again(m, d, item->blob, &look))
        return false;
    todo = mend_all(&look) & ~look.have & look.reach;
    if (todo == 0 || (todo & look.here) || !mend_needed(m, d, item->blob) || !m->free_items)
        return false;
    again.at = next_look(m);
    put(m, &again);
    return true;
}

/* Written since the ring is moving: writers put such a blob where the ring goes. Where one did not yet, its old places have it, and it goes
 * home later. If these counted, a ring would move as long as somebody writes. */
static bool is_young(const struct mend *m, uint16_t policy, const uint8_t blob[16])
{
    return hlc_ms(blob_id_time(blob)) >= m->epoch_ms[policy];
}

/* What was sent stays here until the others have sent theirs, too: it is looked at again like any blob that they should do. */
static void forwarded(struct mend *m, struct mend_device *d, const struct mend_item *item, bool failed)
{
    struct mend_item again = *item;

    counter_add(mend_forwarding, -(item->level == FORWARD));
    if (failed || !m->free_items) {
        owe_walk(m, d);
    } else if (item->level == FORWARD) {
        again.level += LATER;
        again.at = next_look(m);
        again.due = again.at + m->o.later_ms * NS_PER_MS;
        put(m, &again);
    }
}

WAITS static void work(struct mend *m, const struct mend_item *item)
{
    struct mend_device *d = &m->device[item->device];
    bool                joins = false, failed = true;
    uint16_t            policy = 0;
    uint32_t            place;

    m->working++;
    if (wait_on(m, d, item)) {
        m->working--;
        return;
    }
    if ((item->forward || mend_pace(m, MEND_BLOB_COST_BYTES) == 0) && claim(m, item, &place)) {   /* Forwarding has to keep up with writers. */
        failed = d->device->state == DEVICE_IN_SERVICE && mend_blob(m, d, item->blob, item->level >= LATER, &joins, &policy) == MEND_FAILED;
        m->at_work[place] = NULL;
    }
    m->working--;
    m->busy_done++;
    if (item->forward) {
        forwarded(m, d, item, failed);
    } else {
        d->failed += failed;
        d->short_of[policy] += joins && !is_young(m, policy, item->blob);
        d->queued--;
    }
    gauge_set(mend_queued, m->queued + m->working);
}

WAITS int mend_pace(struct mend *m, uint64_t bytes)
{
    int64_t now = env_now(m->env), turn;

    while (m->paused && !m->stopping) {
        int rc = waitq_wait(&m->pace_q, TASK_FOREVER);
        if (rc)
            return rc;
    }
    if (m->stopping)
        return -ECANCELED;
    if (m->o.bytes_per_s == UINT64_MAX)
        return 0;
    turn = m->pace_at > now ? m->pace_at : now;
    m->pace_at = turn + (int64_t)((double)bytes * (double)NS_PER_S / (double)m->o.bytes_per_s);
    return turn > now ? task_sleep_until(turn) : 0;
}

/* --- Walks. --- */

/* Changes when a ring or a device does. */
static uint64_t state_of(struct mend *m, uint64_t epoch[POLICIES_MAX])
{
    const struct blob_directory *d = &m->o.directory;
    uint64_t                     state = 1;

    for (uint16_t i = 0; i < POLICIES_MAX; i++) {
        const struct ring *ring = d->policy(d->ctx, i) ? d->ring(d->ctx, i) : NULL;

        epoch[i] = ring ? ring_epoch(ring) : 0;
        state = (state ^ epoch[i]) * UINT64_C(0x9E3779B97F4A7C15);
        if (epoch[i] != m->epoch[i]) {
            m->epoch[i] = epoch[i];
            m->epoch_ms[i] = (uint64_t)(env_wall(m->env) / NS_PER_MS);
        }
        for (uint32_t id = 0; ring && id < ring_device_end(ring); id++)
            if (ring_device(ring, (uint16_t)id))
                state = (state ^ (d->device_up(d->ctx, (uint16_t)id) + 1)) * UINT64_C(0x9E3779B97F4A7C15);
    }
    return state;
}

static void walk_begin(struct mend *m, struct mend_device *d, uint64_t state)
{
    d->walking = true;
    d->walked = d->overflowed = false;
    d->all = state != d->state || d->failed_before;
    d->state = state;
    d->owed_at = 0;
    d->looked_before = d->looked;
    d->looked = d->looked_bytes = d->failed = 0;
    memset(d->next, 0, sizeof d->next);
    memset(d->short_of, 0, sizeof d->short_of);
    state_of(m, d->epoch);
}

/* What can't be done now is tried again soon, and then less and less often. */
static int64_t pause_ms(const struct mend *m, const struct mend_device *d)
{
    int64_t ms = d->tries ? (int64_t)m->o.again_ms << (d->tries - 1) : m->o.pass_ms;

    return ms < m->o.pass_ms ? ms : m->o.pass_ms;
}

/* All that it found was done, well or not. */
static void walk_end(struct mend *m, struct mend_device *d)
{
    uint64_t epoch[POLICIES_MAX], state = state_of(m, epoch);
    bool     moving = false;

    for (uint16_t i = 0; i < POLICIES_MAX; i++) {
        const struct ring *ring = epoch[i] ? m->o.directory.ring(m->o.directory.ctx, i) : NULL;

        if (d->all && !d->overflowed && epoch[i] == d->epoch[i] && d->short_of[i] == 0)
            d->whole[i] = epoch[i];
        else if (ring && ring_moving(ring))
            log_debug("mend.short", "device=%u policy=%u epoch=%llu blobs=%u all=%u overflowed=%u", d->device->id, i, (unsigned long long)epoch[i],
                      d->short_of[i], d->all, d->overflowed);
        moving = moving || (ring && ring_moving(ring) && d->whole[i] != epoch[i]);
    }
    d->walking = false;
    d->turn++;
    d->failed_before = d->failed + d->overflowed;
    d->tries = d->failed_before || moving ? d->tries + (d->tries < 16) : 0;
    d->at = env_now(m->env) + pause_ms(m, d) * NS_PER_MS;
    if (state != d->state)
        d->at = env_now(m->env);
    if (moving)
        d->state = 0;   /* The next one looks at everything, too. */
    counter_inc(mend_walks);
    if (d->failed || d->overflowed)
        log_info("mend.walk", "device=%u fragments=%llu blobs_failed=%llu queue_overflowed=%s", d->device->id,
                 (unsigned long long)d->looked, (unsigned long long)d->failed, d->overflowed ? "yes" : "no");
}

/* What must be done about a blob, and how soon by this device. */
static void judge(struct mend *m, struct mend_device *d, const struct mend_look *look)
{
    uint32_t missing = mend_all(look) & ~look->have, todo = missing & look->reach, turn = d->all ? 0 : d->turn;

    if (todo && (look->here || look->kind.erasure)) {
        bool mine = todo & look->here, others = todo & ~look->here & ~look->moves;

        enqueue(m, d, look, mine ? 0 : mend_rank(look, d->device->id, turn) + !others);
    } else if (missing) {
        d->short_of[look->policy] += (missing & look->joins) != 0 && !is_young(m, look->policy, look->blob);
    } else if (look->strays) {
        enqueue(m, d, look, 0);
    }
}

/* In a walk that doesn't look at all, a blob is its first device's business that is in service, from another slot on each time. */
static bool is_ours(const struct mend *m, const struct mend_device *d, const struct mend_look *look)
{
    const struct blob_directory *directory = &m->o.directory;

    if (d->all || look->strays || look->here == 0)
        return true;
    for (uint32_t i = 0; i < look->fragments; i++) {
        uint16_t target = look->target[(i + d->turn) % look->fragments];

        if (target == d->device->id)
            return true;
        if (target != RING_NONE && directory->device_up(directory->ctx, target))
            return false;
    }
    return true;
}

/* The next fragments of a walk. */
WAITS static int walk_batch(struct mend *m, struct mend_device *d)
{
    struct blob_held *held = malloc(MEND_BATCH * sizeof *held);
    struct mend_look *look = malloc(MEND_BATCH * sizeof *look);
    uint32_t          count = 0, looks = 0;
    bool              more = false;
    int rc = held && look ? blob_store_survey(d->device->blobs, d->next, MEND_BATCH, held, &count, &more) : -ENOMEM;

    for (uint32_t i = 0, n; i < count && rc == 0; i += n) {
        for (n = 1; i + n < count && memcmp(held[i].blob, held[i + n].blob, 16) == 0; n++)
            ;
        for (uint32_t j = 0; j < n; j++)
            d->looked_bytes += held[i + j].bytes;
        if (mend_look_init(m, d, &held[i], n, &look[looks]) && is_ours(m, d, &look[looks]))
            looks++;
    }
    if (rc == 0 && looks)
        rc = mend_ask(m, d, look, looks);
    for (uint32_t i = 0; i < looks && rc == 0; i++)
        judge(m, d, &look[i]);
    if (rc == 0) {
        d->looked += count;
        d->walked = !more;
    }
    if (rc == 0 && count) {
        memcpy(d->next, held[count - 1].blob, 16);
        for (int i = 15; i >= 0 && ++d->next[i] == 0; i--)
            ;
    }
    free(held);
    free(look);
    return rc;
}

/* --- Between walks: what was found rotten. --- */

/* This device has lost fragments: it can't say which row named them, but others can. */
WAITS static void tell_lost(struct mend *m, struct mend_device *d)
{
    struct blob_lost lost;

    while (!m->stopping && d->device->state == DEVICE_IN_SERVICE && blob_store_lost(d->device->blobs, &lost)) {
        struct blob_held held = { .kind = lost.kind, .end = 1 };
        struct mend_look look;

        memcpy(held.blob, lost.blob, 16);
        if (!mend_look_init(m, d, &held, 1, &look))
            continue;   /* The walks of others find it. */
        look.missed = true;
        mend_ask(m, d, &look, 1);
    }
}

WAITS static void take_hints(struct mend *m)
{
    while (m->hints > 0 && !m->stopping) {
        struct mend_hint    hint = m->hint[--m->hints];
        struct mend_device *d = &m->device[hint.device];
        struct mend_look    look;

        if (d->device->state == DEVICE_IN_SERVICE && mend_look_again(m, d, hint.blob, &look) == 0)
            judge(m, d, &look);
    }
}

/* --- The tasks. --- */

WAITS static void walk_some(struct mend *m, struct mend_device *d, uint64_t state)
{
    uint64_t looked;

    if (d->device->state != DEVICE_IN_SERVICE) {
        d->walking = d->walking && d->queued;
        return;
    }
    if (!d->walking && (env_now(m->env) >= d->at || (d->owed_at && env_now(m->env) >= d->owed_at) || state != d->state) && d->queued == 0)
        walk_begin(m, d, state);
    looked = d->looked;
    while (d->walking && !d->walked && !m->stopping && !m->paused && d->looked - looked < MEND_BLOBS_PER_S)
        if (walk_batch(m, d))
            break;   /* Again at the next tick. */
    if (d->walking && d->walked && d->queued == 0)
        walk_end(m, d);
}

static void task_ends(struct mend *m, uint32_t i)
{
    m->task[i] = NULL;
    m->tasks--;
    if (m->closer)
        task_unpark(m->closer);
}

WAITS static void walk_task(void *arg)
{
    struct mend *m = arg;
    uint64_t     epoch[POLICIES_MAX];

    m->task[MEND_WORKERS] = task_self();
    while (!m->stopping && task_sleep(TICK_MS * NS_PER_MS) == 0) {
        uint64_t state = state_of(m, epoch);

        for (uint32_t i = 0; i < m->count && !m->stopping; i++) {
            tell_lost(m, &m->device[i]);
            walk_some(m, &m->device[i], state);
        }
        take_hints(m);
    }
    task_ends(m, MEND_WORKERS);
}

WAITS static void work_task(void *arg)
{
    struct mend     *m = arg;
    struct mend_item item;
    uint32_t         i = 0;

    while (m->task[i])
        i++;
    m->task[i] = task_self();
    while (!m->stopping && !task_cancelled()) {
        int64_t at = TASK_FOREVER;

        if (!m->paused && dequeue(m, &item, &at))
            work(m, &item);
        else
            waitq_wait(&m->work_q, at);
    }
    task_ends(m, i);
}

WAITS void mend_run(struct mend *m)
{
    struct mend_item item;

    for (uint32_t i = 0; i < m->count; i++) {
        struct mend_device *d = &m->device[i];
        uint64_t            epoch[POLICIES_MAX];

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        d->state = 0;
        walk_begin(m, d, state_of(m, epoch));
        while (!d->walked && walk_batch(m, d) == 0)
            ;
        while (m->queued) {
            int64_t at = TASK_FOREVER;

            if (dequeue(m, &item, &at))
                work(m, &item);
            else
                task_sleep_until(at);
        }
        walk_end(m, d);
    }
}

/* --- Life. --- */

int mend_new(const struct mend_options *options, struct mend **ret_mend)
{
    struct mend *m = calloc(1, sizeof *m);
    int          rc = m ? 0 : -ENOMEM;

    if (rc)
        return rc;
    m->o = *options;
    m->env = rpc_env(options->rpc);
    m->o.bytes_per_s = options->bytes_per_s ? options->bytes_per_s : MEND_BYTES_PER_S;
    m->o.pass_ms = options->pass_ms ? options->pass_ms : MEND_PASS_MS;
    m->o.again_ms = options->again_ms ? options->again_ms : MEND_AGAIN_MS;
    m->o.later_ms = options->later_ms ? options->later_ms : MEND_LATER_MS;
    credit_init(&m->room, MEND_ROOM_BYTES, MEND_WORKERS);
    for (uint32_t i = MEND_QUEUE_MAX; i > 0; i--)
        item_free(m, i);
    mend_have_register(m, true);
    for (uint32_t i = 0; i < MEND_WORKERS + 1 && !options->manual && rc == 0; i++) {
        m->tasks++;
        rc = i == MEND_WORKERS ? env_spawn(m->env, "mend-walk", walk_task, m) : env_spawn(m->env, "mend", work_task, m);
        if (rc)
            m->tasks--;
    }
    *ret_mend = m;   /* Also when a task is missing: the others end in mend_free(). */
    return rc;
}

int mend_add(struct mend *m, struct device *device)
{
    if (m->count == MEND_DEVICES_MAX)
        return -E_LIMIT;
    m->device[m->count++].device = device;
    return 0;
}

WAITS struct mend *mend_free(struct mend *m)
{
    if (!m)
        return NULL;
    m->stopping = true;
    m->closer = task_self();
    for (uint32_t i = 0; i < MEND_WORKERS + 1; i++)
        if (m->task[i])
            task_cancel(m->task[i]);   /* Everything they do is safe to stop. */
    while (m->tasks > 0 || m->serving > 0)
        task_park_shielded();
    mend_have_register(m, false);
    free(m);
    return NULL;
}

/* --- What an operator, and a moving ring, want to know. --- */

void mend_pause(struct mend *m, bool pause)
{
    m->paused = pause;
    waitq_wake_all(&m->pace_q);
    waitq_wake_all(&m->work_q);
}

void mend_start(struct mend *m)
{
    for (uint32_t i = 0; i < m->count; i++)
        m->device[i].state = 0;   /* As if something had changed: when a walk is at hand, another follows. */
}

void mend_limit(struct mend *m, uint64_t bytes_per_s)
{
    m->o.bytes_per_s = bytes_per_s;
    m->pace_at = 0;
}

/* By what the walk before saw, or by the bytes that the device holds. */
static uint64_t left_of(const struct mend_device *d)
{
    struct blob_usage usage;

    if (!d->walking || d->walked)
        return 0;
    if (d->looked_before > d->looked)
        return d->looked_before - d->looked;
    blob_store_usage(d->device->blobs, &usage);
    if (d->looked_bytes == 0 || usage.live_bytes <= d->looked_bytes)
        return 0;
    return (uint64_t)((double)d->looked * (double)(usage.live_bytes - d->looked_bytes) / (double)d->looked_bytes);
}

bool mend_whole(struct mend *m, uint16_t policy, uint64_t epoch, struct mend_progress *ret_progress)
{
    struct mend_progress progress = { .bytes_done = m->bytes };
    bool                 whole = policy < POLICIES_MAX;

    for (uint32_t i = 0; i < m->count; i++) {
        const struct mend_device *d = &m->device[i];

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        whole = whole && d->whole[policy] >= epoch;
        progress.items_done += d->looked;
        progress.items_left += left_of(d);
    }
    if (ret_progress)
        *ret_progress = progress;
    return whole;
}

void mend_status(const struct mend *m, struct mend_status *ret_status)
{
    struct mend_status s = { .paused = m->paused, .bytes_per_s = m->o.bytes_per_s, .blobs_queued = m->queued + m->working,
                             .bytes_written = m->bytes };

    bool any = false;

    for (uint32_t place = m->first[0]; place; place = m->item[place - 1].next)
        s.blobs_endangered++;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct mend_device *d = &m->device[i];

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        s.walking = s.walking || d->walking;
        s.walks = any && s.walks < d->turn ? s.walks : d->turn;
        any = true;
        s.fragments_looked += d->looked;
        s.fragments_left += left_of(d);
        s.blobs_failed += d->walking ? d->failed_before : d->failed;
    }
    s.seconds_left = (int64_t)(s.fragments_left / MEND_BLOBS_PER_S);
    if (s.blobs_queued && m->busy_done == 0)
        s.seconds_left = -1;
    else if (s.blobs_queued)
        s.seconds_left += (int64_t)((double)s.blobs_queued * (double)(env_now(m->env) - m->busy_since) / (double)m->busy_done / (double)NS_PER_S);
    *ret_status = s;
}
