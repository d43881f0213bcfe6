/* storage/repair/mend.c - life of the mending: each device's queue, and the tasks that fill it and work it off. */
#include "storage/repair/mend.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "storage/repair/mend_private.h"

COUNTER(mend_overflows, "Blobs to forward that found the queue full and wait in the backlog.");
GAUGE(mend_queued, "Blobs that wait for mending, or are worked on.");
GAUGE(mend_forwarding, "Of these, blobs that were just written here for another region, and have not been sent yet.");

enum {
    TICK_MS = 1000,
    REFILL_MS = 50,                    /* Between looks for room in a full queue. */
    CLAIM_MS = 100,
    ROOM_POLL_MS = 10,
    LATER = POLICY_FRAGMENTS_MAX,      /* Levels from here on: another device should do it. */
    FORWARD = LATER - 1,               /* The level of blobs that have all their fragments, in one region. */
    MOVING = FORWARD - 1,              /* The level of blobs that lack no redundancy. */
    LOOKS = 16,                        /* So often is looked whether it did, in the time that it has, ... */
    LOOK_GAP_MS = 1                    /* ... but not at all blobs at once. */
};

/* --- The queue. --- */

static void item_free(struct mend_device *d, uint32_t place)
{
    d->item[place - 1].next = d->free_items;
    d->free_items = place;
}

static void put(struct mend *m, struct mend_device *d, const struct mend_item *item)
{
    uint32_t place = d->free_items, level = item->level;

    assert(place);
    if (m->queued + m->working == 0) {
        estimate_begin(&m->busy, env_now(m->env));
        m->busy_bytes = m->partial_before = 0;
    }
    d->free_items = d->item[place - 1].next;
    d->item[place - 1] = *item;
    d->item[place - 1].next = 0;
    *(d->last[level] ? &d->item[d->last[level] - 1].next : &d->first[level]) = place;
    d->last[level] = place;
    m->queued++;
    gauge_set(mend_queued, m->queued + m->working);
    waitq_wake_one(&d->work_q);
}

/* Never earlier than those before: the queue's lists are in the order of time. */
static int64_t next_look(const struct mend *m, struct mend_device *d)
{
    int64_t soon = env_now(m->env) + m->o.later_ms * NS_PER_MS / LOOKS;

    d->look_at += LOOK_GAP_MS * NS_PER_MS;
    d->look_at = d->look_at > soon ? d->look_at : soon;
    return d->look_at;
}

/* Half of the queue is for what walks find, half for forwarding. */
bool mend_has_room(const struct mend_device *d)
{
    return d->queued + MEND_BATCH <= MEND_QUEUE_MAX / 2;
}

/* Receivers whose ids differ by a multiple share their workers. */
static uint8_t receiver_slot(uint32_t id)
{
    return (uint8_t)(1 + id % UINT8_MAX);
}

static void set_receiver(const struct mend *m, const struct mend_look *look, struct mend_item *item)
{
    uint32_t                  todo = mend_all(look) & ~look->have & look->reach;
    const struct ring_device *target = todo ? mend_target(m, look, (uint32_t)__builtin_ctz(todo)) : NULL;

    if (!target)
        return;
    item->drive = receiver_slot(target->id);
    item->node = receiver_slot(target->node);
}

static uint32_t level_of(const struct mend_look *look, enum mend_health health)
{
    uint32_t present = (uint32_t)__builtin_popcount(look->anywhere);

    if (health == MEND_HEALTHY)
        return MOVING;
    return present > look->kind.k && health < MEND_ENDANGERED ? present - look->kind.k : 0;
}

void mend_enqueue(struct mend *m, struct mend_device *d, const struct mend_look *look, uint32_t rank, enum mend_health counted)
{
    enum mend_health health = mend_health_of(look, d->device->id);
    struct mend_item item = { .level = (uint8_t)(level_of(look, health) + (rank ? (uint32_t)LATER : 0)), .at = env_now(m->env),
                              .counted = (uint8_t)counted, .walk = d->walk.number, .healthy = health == MEND_HEALTHY };

    if (d->queued >= MEND_QUEUE_MAX / 2) {   /* A pause ended in the middle of a batch. The backlog has it. */
        d->walk.short_of[look->policy]++;
        return;
    }
    item.due = item.at + (int64_t)rank * m->o.later_ms * NS_PER_MS;
    if (rank)
        item.at = next_look(m, d);
    memcpy(item.blob, look->blob, 16);
    set_receiver(m, look, &item);
    put(m, d, &item);
    d->queued++;
    d->walk.enqueued++;
    m->busy_bytes += look->bytes * look->kind.k;
}

WAITS int mend_note(struct mend *m, struct mend_device *d, const uint8_t blob[16], int64_t within_ms)
{
    int rc = mend_backlog_set(d, blob, true);

    mend_catch_up_within(m, d, within_ms);
    return rc;
}

WAITS int mend_forward(struct mend *m, struct mend_device *d, const uint8_t blob[16])
{
    struct mend_item item = { .level = FORWARD, .forward = true, .at = env_now(m->env) };

    if (d->forwarding >= MEND_QUEUE_MAX / 2) {
        counter_inc(mend_overflows);
        return mend_note(m, d, blob, m->o.again_ms);
    }
    memcpy(item.blob, blob, 16);
    counter_inc(mend_forwarding);
    d->forwarding++;
    put(m, d, &item);
    return 0;
}

static bool has_worker_for(const struct mend_device *d, const struct mend_item *item)
{
    return d->drive_workers[item->drive] < MEND_DRIVE_WORKERS && d->node_workers[item->node] < MEND_NODE_WORKERS;
}

/* The most endangered blob whose time has come, and whose receiver may have another worker.
 * False: there is none; '*io_at' is lowered to when there will be. */
static bool dequeue(struct mend *m, struct mend_device *d, struct mend_item *ret_item, int64_t *io_at)
{
    int64_t now = env_now(m->env);

    for (uint32_t level = 0; level < MEND_LEVELS; level++) {
        uint32_t place = d->first[level], before = 0;

        while (place && !has_worker_for(d, &d->item[place - 1])) {
            before = place;
            place = d->item[place - 1].next;
        }
        if (!place)
            continue;
        if (d->item[place - 1].at > now) {
            *io_at = d->item[place - 1].at < *io_at ? d->item[place - 1].at : *io_at;
            continue;
        }
        *ret_item = d->item[place - 1];
        *(before ? &d->item[before - 1].next : &d->first[level]) = ret_item->next;
        if (!ret_item->next)
            d->last[level] = before;
        item_free(d, place);
        m->queued--;
        return true;
    }
    return false;
}

static bool is_claimed(const struct mend *m, const uint8_t blob[16])
{
    for (uint32_t i = 0; i < m->count; i++)
        for (uint32_t w = 0; w < MEND_WORKERS; w++)
            if (m->device[i]->at_work[w] && memcmp(m->device[i]->at_work[w]->blob, blob, 16) == 0)
                return true;
    return false;
}

/* Two devices may have found the same blob: who comes second sees what the first one did. False: the task shall end. */
WAITS static bool claim(struct mend *m, struct mend_device *d, const struct mend_item *item, uint32_t *ret_place)
{
    while (is_claimed(m, item->blob))
        if (task_sleep(CLAIM_MS * NS_PER_MS))
            return false;
    for (*ret_place = 0; d->at_work[*ret_place]; ++*ret_place)
        ;
    d->at_work[*ret_place] = item;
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
    if (todo == 0 || (todo & look.here) || !mend_needed(m, d, item->blob))
        return false;
    again.at = next_look(m, d);
    put(m, d, &again);
    return true;
}

/* Written since the ring is moving: writers put such a blob where the ring goes. Where one did not yet, its old places have it, and it goes
 * home later. If these counted, a ring would move as long as somebody writes. */
bool mend_is_young(const struct mend *m, uint16_t policy, const uint8_t blob[16])
{
    return hlc_ms(blob_id_time(blob)) >= m->epoch_ms[policy] && !hlc_is_ahead(m->env, blob_id_time(blob));
}

/* What was sent stays here until the others have sent theirs, too: it is looked at again like any blob that they should do. */
WAITS static void forwarded(struct mend *m, struct mend_device *d, const struct mend_item *item, bool failed)
{
    struct mend_item again = *item;

    counter_add(mend_forwarding, -(item->level == FORWARD));
    if (!failed && item->level == FORWARD) {
        again.level += LATER;
        again.at = next_look(m, d);
        again.due = again.at + m->o.later_ms * NS_PER_MS;
        put(m, d, &again);
        return;
    }
    d->forwarding--;
    if (failed)
        mend_note(m, d, item->blob, m->o.again_ms);
}

WAITS static void worked(struct mend *m, struct mend_device *d, const struct mend_item *item, const struct mend_outcome *outcome)
{
    struct mend_walk *walk = &d->walk;

    if (outcome->complete)
        mend_backlog_set(d, item->blob, false);
    else if (outcome->unneeded)
        mend_forget(m, d, item->blob);
    if (item->walk == walk->number) {   /* Else a later walk meets it in the backlog. */
        walk->failed += outcome->failed;
        walk->yielded += outcome->yielded;
        walk->repaired = walk->repaired || outcome->wrote || outcome->complete;
        walk->short_of[outcome->policy] += outcome->joins && !mend_is_young(m, outcome->policy, item->blob);
        if (item->counted != MEND_HEALTHY && (outcome->complete || outcome->unneeded))
            walk->tally[item->counted]--;
    }
    d->queued--;
}

WAITS static void work_on(struct mend *m, struct mend_device *d, const struct mend_item *item)
{
    struct mend_outcome outcome = { .failed = true };
    uint32_t            place;

    m->working++;
    if (wait_on(m, d, item)) {
        m->working--;
        return;
    }
    if ((item->forward || mend_pace(m, MEND_BLOB_COST_BYTES) == 0) && claim(m, d, item, &place)) {   /* Forwarding has to keep up with writers. */
        if (d->device->state == DEVICE_IN_SERVICE)
            outcome = mend_blob(m, d, item->blob, item->level >= LATER);
        d->at_work[place] = NULL;
    }
    if (item->forward)
        forwarded(m, d, item, outcome.failed || outcome.yielded);
    else
        worked(m, d, item, &outcome);
    m->working--;
    estimate_add(&m->busy, !outcome.failed && (outcome.wrote || outcome.complete) ? MEND_BLOB_WORK : 0, env_now(m->env));
    gauge_set(mend_queued, m->queued + m->working);
}

/* Look-ups, claims and proofs are bulk: they have short deadlines, and must not wait behind the fragments of their own class. */
WAITS static void work(struct mend *m, struct mend_device *d, const struct mend_item *item)
{
    struct flow former = task_set_job(item->healthy || item->forward ? FLOW_JOB_REBALANCE : FLOW_JOB_REBUILD, FLOW_BULK);

    d->drive_workers[item->drive]++;
    d->node_workers[item->node]++;
    work_on(m, d, item);
    d->drive_workers[item->drive]--;
    d->node_workers[item->node]--;
    task_set_flow(former);
}

/* -EAGAIN: the operator has changed the settings. Loops learn of that one by one, and each gives up all turns of the process. */
WAITS static int sleep_until_turn(struct mend *m, int64_t turn)
{
    enum { CHECK_MS = 250 };
    uint64_t limit = m->o.bytes_per_s;

    for (int64_t left; (left = turn - env_now(m->env)) > 0;) {
        int rc = task_sleep(left < CHECK_MS * NS_PER_MS ? left : CHECK_MS * NS_PER_MS);
        if (rc)
            return rc;
        if (m->paused || m->stopping || m->o.bytes_per_s != limit || m->o.first->pace_at < turn)
            return -EAGAIN;
    }
    return 0;
}

WAITS static int take_turn(struct mend *m, uint64_t bytes)
{
    while (m->paused && !m->stopping) {
        int rc = waitq_wait(&m->pace_q, TASK_FOREVER);
        if (rc)
            return rc;
    }
    if (m->stopping)
        return -ECANCELED;
    if (!mend_has_rate_limit(m))
        return 0;
    _Atomic int64_t *pace_at = &m->o.first->pace_at;
    int64_t  now = env_now(m->env), seen = *pace_at, turn;
    double   rate = (double)m->o.bytes_per_s;

    do
        turn = seen > now ? seen : now;
    while (!atomic_compare_exchange_weak(pace_at, &seen, turn + (int64_t)((double)bytes * (double)NS_PER_S / rate)));
    return sleep_until_turn(m, turn);
}

WAITS int mend_pace(struct mend *m, uint64_t bytes)
{
    int rc;

    do
        rc = take_turn(m, bytes);
    while (rc == -EAGAIN);
    return rc;
}

/* Turns and the measured rate belong to the former settings. */
static void restart_pacing(struct mend *m)
{
    m->o.first->pace_at = 0;
    m->partial_before = m->partial;
    estimate_begin(&m->busy, env_now(m->env));
}

/* In order among this loop's workers; those of other loops are waited out. */
WAITS int mend_room_take(struct mend *m, uint64_t bytes, int64_t deadline)
{
    int rc = credit_take(&m->room, bytes, deadline);

    if (rc)
        return rc;
    while (atomic_fetch_add(&m->o.first->room_taken, bytes) + bytes > MEND_ROOM_BYTES) {
        m->o.first->room_taken -= bytes;
        rc = env_now(m->env) < deadline ? task_sleep(ROOM_POLL_MS * NS_PER_MS) : -ETIMEDOUT;
        if (rc) {
            credit_give(&m->room, bytes);
            return rc;
        }
    }
    return 0;
}

void mend_room_give(struct mend *m, uint64_t bytes)
{
    m->o.first->room_taken -= bytes;
    credit_give(&m->room, bytes);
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

/* --- The tasks of a device. --- */

static void task_ends(struct mend_device *d, uint32_t i)
{
    d->task[i] = NULL;
    d->mend->tasks--;
    if (d->mend->closer)
        task_unpark(d->mend->closer);
}

WAITS static void walk_task(void *arg)
{
    struct mend_device *d = arg;
    struct mend        *m = d->mend;
    int64_t             pause_ms = TICK_MS;

    d->task[MEND_WORKERS] = task_self();
    task_set_flow(FLOW_SYSTEM);
    while (!m->stopping && task_sleep(pause_ms * NS_PER_MS) == 0) {
        pause_ms = TICK_MS;
        if (d->device->state == DEVICE_IN_SERVICE) {
            tell_lost(m, d);
            if (mend_walk_some(m, d))
                pause_ms = mend_has_room(d) ? 1 : REFILL_MS;
        } else {
            d->drives = 0;   /* Should it return, it catches up. */
            d->surveyed_at = 0;
            mend_clear_stalls(d);
        }
        mend_count(m, &(struct mend_status) { 0 });   /* For the gauges. */
    }
    task_ends(d, MEND_WORKERS);
}

WAITS static void work_task(void *arg)
{
    struct mend_device *d = arg;
    struct mend        *m = d->mend;
    struct mend_item    item;
    uint32_t            i = 0;

    while (d->task[i])
        i++;
    d->task[i] = task_self();
    task_set_flow(FLOW_SYSTEM);
    while (!m->stopping && !task_cancelled()) {
        int64_t at = TASK_FOREVER;

        if (!m->paused && dequeue(m, d, &item, &at))
            work(m, d, &item);
        else
            waitq_wait(&d->work_q, at);
    }
    task_ends(d, i);
}

WAITS static void drain(struct mend *m, struct mend_device *d)
{
    struct mend_item item;

    while (d->queued + d->forwarding) {
        int64_t at = TASK_FOREVER;

        if (dequeue(m, d, &item, &at))
            work(m, d, &item);
        else
            task_sleep_until(at);
    }
}

WAITS void mend_run(struct mend *m)
{
    for (uint32_t i = 0; i < m->count; i++) {
        struct mend_device *d = m->device[i];

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        mend_scan_begin(m, d, true);
        while (!d->walk.walked && mend_walk_batch(m, d) == 0)
            drain(m, d);
        mend_walk_end(m, d);
    }
}

/* --- Life. --- */

int mend_new(const struct mend_options *options, struct mend **ret_mend)
{
    struct mend *m = calloc(1, sizeof *m);

    if (!m)
        return -ENOMEM;
    m->o = *options;
    m->o.first = options->first ? options->first : m;
    m->env = rpc_env(options->rpc);
    m->o.pass_ms = options->pass_ms ? options->pass_ms : MEND_PASS_MS;
    m->o.again_ms = options->again_ms ? options->again_ms : MEND_AGAIN_MS;
    m->o.later_ms = options->later_ms ? options->later_ms : MEND_LATER_MS;
    m->o.small_fragments = options->small_fragments ? options->small_fragments : MEND_SMALL_FRAGMENTS;
    credit_init(&m->room, MEND_ROOM_BYTES, MEND_WORKERS * MEND_DEVICES_MAX);
    mend_have_register(m, true);
    *ret_mend = m;
    return 0;
}

int mend_add(struct mend *m, struct device *device)
{
    struct mend_device *d = m->count < MEND_DEVICES_MAX ? calloc(1, sizeof *d) : NULL;
    int                 rc = 0;

    if (!d)
        return m->count < MEND_DEVICES_MAX ? -ENOMEM : -E_LIMIT;
    d->mend = m;
    d->device = device;
    survey_init(&d->survey);
    for (uint32_t i = MEND_QUEUE_MAX; i > 0; i--)
        item_free(d, i);
    m->device[m->count++] = d;   /* Also when a task is missing: the others end in mend_free(). */
    for (uint32_t i = 0; i < MEND_WORKERS + 1 && !m->o.manual && rc == 0; i++) {
        m->tasks++;
        rc = i == MEND_WORKERS ? env_spawn(m->env, "mend-walk", walk_task, d) : env_spawn(m->env, "mend", work_task, d);
        if (rc)
            m->tasks--;
    }
    return rc;
}

WAITS struct mend *mend_free(struct mend *m)
{
    if (!m)
        return NULL;
    m->stopping = true;
    m->closer = task_self();
    for (uint32_t i = 0; i < m->count; i++)
        for (uint32_t t = 0; t < MEND_WORKERS + 1; t++)
            if (m->device[i]->task[t])
                task_cancel(m->device[i]->task[t]);   /* Everything they do is safe to stop. */
    while (m->tasks > 0 || m->serving > 0)
        task_park_shielded();
    mend_have_register(m, false);
    for (uint32_t i = 0; i < m->count; i++)
        free(m->device[i]);
    free(m);
    return NULL;
}

/* --- What an operator, and a moving ring, want to know. --- */

void mend_pause(struct mend *m, bool pause)
{
    bool resumed = m->paused && !pause;

    m->paused = pause;
    if (resumed)
        restart_pacing(m);
    waitq_wake_all(&m->pace_q);
    for (uint32_t i = 0; i < m->count && resumed; i++) {
        mend_clear_stalls(m->device[i]);
        mend_catch_up_within(m, m->device[i], 0);
        waitq_wake_all(&m->device[i]->work_q);
    }
}

void mend_start(struct mend *m)
{
    for (uint32_t i = 0; i < m->count; i++)
        m->device[i]->scan_wanted = true;
}

void mend_limit(struct mend *m, uint64_t bytes_per_s)
{
    if (m->o.bytes_per_s == bytes_per_s)
        return;
    m->o.bytes_per_s = bytes_per_s;
    restart_pacing(m);
}

/* Of a scan, by the bytes that the device holds. */
static uint64_t left_of(const struct mend_device *d)
{
    bool              now = d->walk.active && d->walk.phase == MEND_SCAN;
    uint64_t          looked = d->scanned + (now ? d->walk.looked : 0), bytes = d->scanned_bytes + (now ? d->walk.looked_bytes : 0);
    struct blob_usage usage;

    if (!d->cursor.scanning || (now && d->walk.walked))
        return 0;
    blob_store_usage(d->device->blobs, &usage);
    if (bytes == 0 || usage.live_bytes <= bytes)
        return 0;
    return (uint64_t)((double)looked * (double)(usage.live_bytes - bytes) / (double)bytes);
}

static uint64_t looked_of(const struct mend_device *d)
{
    return (d->cursor.scanning ? d->scanned : 0) + d->walk.looked;
}

/* The share of the walk's fragments whose repairs have not ended well. Looking is quick, so it tells little about the time left. */
static uint64_t unfinished_of(const struct mend_device *d)
{
    uint64_t open = d->queued + d->walk.failed + d->walk.yielded;

    if (open == 0)
        return 0;
    return open >= d->walk.enqueued ? d->walk.looked : d->walk.looked * open / d->walk.enqueued;
}

static uint32_t seconds_stalled(const struct mend *m, const struct mend_stall *stall)
{
    int64_t seconds = (stall->failed_at - stall->since) / NS_PER_S;

    if (stall->since == 0 || m->paused || env_now(m->env) - stall->failed_at > MEND_STALLED_S * NS_PER_S)
        return 0;
    return seconds >= MEND_STALLED_S ? (uint32_t)seconds : 0;
}

bool mend_whole(struct mend *m, uint16_t policy, uint64_t epoch, struct mend_progress *ret_progress)
{
    struct mend_progress progress = { .bytes_done = m->bytes };
    bool                 whole = policy < POLICIES_MAX;

    for (uint32_t i = 0; i < m->count; i++) {
        const struct mend_device *d = m->device[i];

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        whole = whole && d->whole[policy] >= epoch;
        progress.items_done += looked_of(d) - unfinished_of(d);
        progress.items_left += left_of(d) + unfinished_of(d);
    }
    if (ret_progress)
        *ret_progress = progress;
    return whole;
}

static void note_stall(const struct mend *m, const struct mend_stall *stall, uint16_t device, struct mend_status *status)
{
    uint32_t seconds = seconds_stalled(m, stall);

    if (seconds == 0)
        return;
    status->stalled_device = device;
    if (seconds > status->seconds_stalled)
        status->seconds_stalled = seconds;
}

/* Walks and repairs run side by side, so the longest counts. */
static void note_time_left(struct mend_status *status, int64_t seconds)
{
    if (status->seconds_left >= 0 && (seconds < 0 || seconds > status->seconds_left))
        status->seconds_left = seconds;
}

/* The steps of unfinished blobs count too, because one blob can take minutes. */
static int64_t estimate_repairs(const struct mend *m, uint64_t blobs)
{
    struct estimate rate = m->busy;
    uint64_t        all = blobs * MEND_BLOB_WORK;

    if (rate.work + m->partial <= m->partial_before + rate.steps)
        return -1;
    rate.work = rate.work + m->partial - m->partial_before;
    return estimate_seconds(&rate, all > m->partial ? all - m->partial : 1, env_now(m->env));
}

void mend_status(const struct mend *m, struct mend_status *ret_status)
{
    struct mend_status s = { .paused = m->paused, .blobs_queued = m->queued + m->working, .bytes_written = m->bytes };

    mend_count(m, &s);
    for (uint32_t i = 0; i < m->count; i++) {
        const struct mend_device *d = m->device[i];
        uint64_t                  left;

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        left = left_of(d);
        s.walking = s.walking || d->walk.active || d->cursor.scanning || d->deferred_at;
        s.walks = s.devices++ && s.walks < d->scans ? s.walks : d->scans;
        s.fragments_looked += looked_of(d);
        s.fragments_left += left;
        note_time_left(&s, estimate_seconds(&d->walk.looks, left, env_now(m->env)));
        s.blobs_failed += d->failed;
        note_stall(m, &d->stall, d->device->id, &s);
    }
    for (uint32_t i = 0; i < MEND_WINDOWS; i++)
        note_stall(m, &m->window[i].stall, m->window[i].receiver, &s);
    if (s.blobs_queued)
        note_time_left(&s, estimate_repairs(m, s.blobs_queued > s.blobs_degraded ? s.blobs_queued : s.blobs_degraded));
    if (s.seconds_stalled || (m->paused && s.seconds_left))
        s.seconds_left = -1;
    *ret_status = s;
}
