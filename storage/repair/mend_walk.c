/* storage/repair/mend_walk.c - how a drive finds the blobs that need repair.
 *
 *   scan       every blob of the drive: after a ring change, on request, and now and then. Resumes from a durable cursor.
 *   catch-up   the blobs written since the last one, then the backlog: when a drive comes or goes, and every minute.
 *
 * Whatever is found incomplete goes into the backlog and stays there until it is complete or garbage. So a catch-up costs what was
 * damaged, and a walk may be dropped at any moment. Blob ids begin with their time, which makes the recent ones a key range. */
#include <stdlib.h>
#include <string.h>

#include "base/counter.h"
#include "base/log.h"
#include "storage/device/mutant.h"
#include "storage/repair/mend_private.h"

COUNTER(mend_walks, "Completed scans of all blobs of a drive.");
COUNTER(mend_catch_ups, "Completed checks of a drive's recent blobs and repair backlog.");
COUNTER(mend_blobs_checked, "Blobs looked at by scans and catch-ups.");

enum {
    SETTLE_MS = 1000,     /* For a write or a deletion that was seen half done. */
    LONG_BATCH_MS = 1000, /* From then on, a batch looks whether it is still worth finishing. */
    RECENT_CHECKERS = 2,  /* Drives that check each new blob: the first may lack it. */
    CATCH_UP_REST = 4,    /* After a catch-up a drive rests at least so many times as long as it took, ... */
    SCAN_REST = 20        /* ... and after a scan. */
};
#define MIX UINT64_C(0x9E3779B97F4A7C15)

static uint64_t wall_ms(const struct mend *mend)
{
    int64_t wall = env_wall_certain(mend->env);

    return wall < 0 ? 0 : (uint64_t)(wall / NS_PER_MS);
}

/* Writers' clocks may lag, and a blob is stored some time after it got its id. */
static uint64_t recent_ms(const struct mend *mend)
{
    return wall_ms(mend) > mend->o.again_ms ? wall_ms(mend) - mend->o.again_ms : 0;
}

static void id_after(uint8_t next[BLOB_ID_BYTES], const uint8_t id[BLOB_ID_BYTES])
{
    memcpy(next, id, BLOB_ID_BYTES);
    for (int i = BLOB_ID_BYTES - 1; i >= 0 && ++next[i] == 0; i--)
        ;
}

/* Hashes of the rings' epochs, and of which of their drives are in service. */
static void cluster_state(struct mend *mend, uint64_t *ret_rings, uint64_t *ret_drives)
{
    const struct blob_directory *directory = &mend->o.directory;
    uint64_t rings = 1, drives = 1;

    for (uint16_t i = 0; i < (uint16_t)POLICIES_MAX; i++) {
        const struct ring *ring =
            directory->policy(directory->ctx, i) ? directory->ring(directory->ctx, i) : NULL;
        uint64_t epoch = ring ? ring_epoch(ring) : 0;

        rings = (rings ^ epoch) * MIX;
        rings ^= rings >> 32;
        if (epoch != mend->epoch[i]) {
            mend->epoch[i] = epoch;
            mend->epoch_ms[i] = wall_ms(mend);
        }
        for (uint32_t id = 0; ring && id < ring_device_end(ring); id++)
            if (ring_device(ring, (uint16_t)id))
                drives = (drives ^ (directory->device_up(directory->ctx, (uint16_t)id) + 1)) * MIX;
    }
    *ret_rings = rings;
    *ret_drives = drives;
}

bool mend_walk_outdated(struct mend *mend, const struct mend_device *d)
{
    uint64_t rings, drives;

    if (mend->o.manual || env_now(mend->env) - d->walk.asked_at < LONG_BATCH_MS * NS_PER_MS)
        return false;
    cluster_state(mend, &rings, &drives);
    return drives != d->drives;
}

static uint32_t drives_down(const struct mend *mend)
{
    const struct blob_directory *directory = &mend->o.directory;
    uint32_t down = 0;

    for (uint16_t i = 0; i < (uint16_t)POLICIES_MAX; i++) {
        const struct ring *ring =
            directory->policy(directory->ctx, i) ? directory->ring(directory->ctx, i) : NULL;

        for (uint32_t id = 0; ring && id < ring_device_end(ring); id++)
            down += ring_device(ring, (uint16_t)id) && !directory->device_up(directory->ctx, (uint16_t)id);
    }
    return down;
}

/* --- One blob. --- */

static bool is_complete(const struct mend_look *look)
{
    return look->have == mend_all(look) && !look->strays;
}

/* Is this drive among the first so many in service, counted from slot 'turn'? */
static bool is_among_first(const struct mend *mend, const struct mend_device *d, const struct mend_look *look,
                           uint32_t turn, uint32_t first)
{
    const struct blob_directory *directory = &mend->o.directory;

    for (uint32_t i = 0; i < look->fragments; i++) {
        uint16_t target = look->target[(i + turn) % look->fragments];

        if (target == d->device->id)
            return true;
        if (target != RING_NONE && directory->device_up(directory->ctx, target) && --first == 0)
            return false;
    }
    return true;
}

/* Routine scans take turns, so that a blob is checked once and not by all that hold it. */
static bool is_ours(const struct mend *mend, const struct mend_device *d, const struct mend_look *look)
{
    if (look->strays || look->here == 0 || (d->walk.phase == MEND_SCAN && d->cursor.all))
        return true;
    if (d->walk.phase == MEND_RECENT)
        return is_among_first(mend, d, look, 0, RECENT_CHECKERS);
    return is_among_first(mend, d, look, d->scans, 1);
}

/* A virtual disk's row names a blob while it is written and deleted, and its id does not tell when that is.
 * So unless missing drives explain it, a blob counts as lost only if it still looks so a moment later. */
WAITS static bool stays_lost(struct mend *mend, struct mend_device *d, const struct mend_look *look)
{
    int64_t wait = d->walk.asked_at + SETTLE_MS * NS_PER_MS - env_now(mend->env);
    struct mend_look again;

    if (__builtin_popcount(look->answered) < look->kind.k)
        return true;
    if (wait > 0 && task_sleep(wait))
        return false;
    return mend_look_again(mend, d, look->blob, &again) == 0 &&
           mend_health_of(&again, d->device->id) == MEND_LOST;
}

static bool is_of_removed_policy(const struct mend *mend, const struct mend_look *look)
{
    const struct policy *policy = mend->o.directory.policy(mend->o.directory.ctx, look->policy);

    return policy && policy->removed;
}

/* What this drive counts the blob as. A write or a deletion in progress is no damage. */
WAITS static enum mend_health count(struct mend *mend, struct mend_device *d, const struct mend_look *look,
                                    enum mend_health health)
{
    uint64_t written_ms = hlc_ms(blob_id_time(look->blob)), now_ms = wall_ms(mend);
    bool in_flight =
        look->answered == mend_all(look) && written_ms <= now_ms && now_ms - written_ms < mend_soon_ms(mend);

    if (health == MEND_HEALTHY || !mend_counts_it(look, d->device->id))
        return MEND_HEALTHY;
    /* It is garbage, which cannot be proved while a drive is away. What seems lost is still asked about. */
    if (health != MEND_LOST && is_of_removed_policy(mend, look))
        return MEND_HEALTHY;
    if (in_flight) {
        d->walk.unsettled = true;
        return MEND_HEALTHY;
    }
    /* Otherwise repair sorts out what nobody needs, and takes it off the count. */
    bool doubtful = health == MEND_LOST || (mend->paused && look->answered == mend_all(look));
    enum mend_need need = doubtful ? mend_current(mend, d, look->blob) : MEND_NEEDED;
    if (need == MEND_UNNEEDED)
        return MEND_HEALTHY;
    /* It may be garbage, so it is not called lost. But it stays on the count, and is asked about again soon. */
    if (need == MEND_NEED_UNKNOWN)
        d->walk.unsettled = true;
    if (need == MEND_NEED_UNKNOWN && health == MEND_LOST) {
        mend_survey_doubt(d, SURVEY_DOUBT_ROW);
        health = MEND_ENDANGERED;
    }
    if (health == MEND_LOST && !stays_lost(mend, d, look)) {
        d->walk.unsettled = true;
        return MEND_HEALTHY;
    }
    if (health == MEND_LOST)
        mend_survey_lost(d, look);
    d->walk.tally[health]++;
    return health;
}

/* Queues an incomplete blob, unless it has to wait, or another drive should go first. */
WAITS static void judge(struct mend *mend, struct mend_device *d, const struct mend_look *look)
{
    struct mend_walk *walk = &d->walk;
    enum mend_health health = mend_health_of(look, d->device->id), counted = count(mend, d, look, health);
    uint32_t missing = mend_all(look) & ~look->have, todo = missing & look->reach, rank = 0;
    bool possible = missing ? todo && (look->here || look->kind.erasure) : true;

    walk->incomplete += missing != 0;
    if (todo && !(todo & look->here)) {
        uint32_t turn = walk->phase == MEND_SCAN && !d->cursor.all ? d->scans : 0;

        rank = mend_rank(look, d->device->id, turn) + !(todo & ~look->moves);
    }
    if (possible && rank && health == MEND_LOST)
        return; /* Nobody can rebuild it, so there is nobody to watch, and no ring waits for it. */
    if (possible && rank && walk->patient) {
        if (walk->deferred++ == 0)
            memcpy(walk->first_deferred, look->blob, BLOB_ID_BYTES);
    } else if (possible && !mend->paused && (!walk->urgent || health >= MEND_ENDANGERED)) {
        mend_enqueue(mend, d, look, rank, counted);
        return;
    }
    walk->short_of[look->policy] += (missing & look->joins) && !mend_is_young(mend, look->policy, look->blob);
}

/* --- Batches. --- */

struct batch {
    struct blob_held held[MEND_BATCH];
    struct mend_look look[MEND_BATCH];
    uint8_t listed[MEND_BATCH][BLOB_ID_BYTES];
    uint32_t looks;
    struct kv_batch *backlog;
    uint8_t next[BLOB_ID_BYTES];
    bool more;
};

WAITS static int gather_index(struct mend *mend, struct mend_device *d, struct batch *b)
{
    uint32_t count = 0;
    int rc = blob_store_survey(d->device->blobs, d->walk.next, MEND_BATCH, b->held, &count, &b->more);

    if (rc)
        return rc;
    for (uint32_t i = 0, n; i < count; i += n) {
        struct mend_look *look = &b->look[b->looks];
        uint64_t bytes = 0;

        for (n = 0; i + n < count && memcmp(b->held[i].blob, b->held[i + n].blob, BLOB_ID_BYTES) == 0; n++)
            bytes += b->held[i + n].bytes;
        counter_inc(mend_blobs_checked);
        d->walk.looked_bytes += bytes;
        d->sample_bytes += bytes;
        if (!mend_look_init(mend, d, &b->held[i], n, look))
            continue;
        d->sample_blobs[look->policy]++;
        b->looks += is_ours(mend, d, look);
    }
    d->walk.looked += count;
    estimate_add(&d->walk.looks, count, env_now(d->mend->env));
    if (count)
        id_after(b->next, b->held[count - 1].blob);
    return 0;
}

WAITS static int gather_backlog(struct mend *mend, struct mend_device *d, struct batch *b)
{
    uint32_t count = 0;
    int rc = mend_backlog_list(d, d->walk.next, b->listed, &count);

    for (uint32_t i = 0; i < count && rc == 0; i++) {
        rc = mend_look_here(mend, d, b->listed[i], &b->look[b->looks]);
        if (rc == 0)
            b->looks++;
        else if (rc == -ENOENT)
            rc = mend_backlog_put(b->backlog, b->listed[i], false);
    }
    if (rc)
        return rc;
    counter_add(mend_blobs_checked, count);
    d->walk.looked += count;
    estimate_add(&d->walk.looks, count, env_now(d->mend->env));
    b->more = count == MEND_BATCH;
    if (count)
        id_after(b->next, b->listed[count - 1]);
    return 0;
}

WAITS static int update_backlog(struct mend_device *d, struct batch *b)
{
    for (uint32_t i = 0; i < b->looks; i++) {
        const struct mend_look *look = &b->look[i];
        bool listed = d->walk.phase == MEND_BACKLOG, wanted = !is_complete(look);

        /* A routine scan has no reason to doubt a drive that is away. */
        if (d->walk.phase == MEND_SCAN && !d->cursor.all && !look->strays && look->have == look->answered)
            wanted = false;
        if (mutant(MUTANT_BACKLOG_FORGETS) && !look->strays && look->have == look->answered)
            wanted = false;
        int rc = wanted == listed ? 0 : mend_backlog_put(b->backlog, look->blob, wanted);
        if (rc)
            return rc;
    }
    return kv_batch_count(b->backlog) ? kv_write(d->device->kv, b->backlog) : 0;
}

WAITS static void advance(struct mend_device *d, const struct batch *b)
{
    struct mend_walk *walk = &d->walk;

    if (b->more) {
        memcpy(walk->next, b->next, BLOB_ID_BYTES);
    } else if (walk->phase == MEND_RECENT) {
        walk->phase = MEND_BACKLOG;
        memset(walk->next, 0, BLOB_ID_BYTES);
    } else {
        walk->walked = true;
    }
    if (walk->phase == MEND_SCAN && b->more) {
        memcpy(d->cursor.next, walk->next, BLOB_ID_BYTES);
        mend_cursor_save(d);
    }
}

WAITS int mend_walk_batch(struct mend *mend, struct mend_device *d)
{
    struct batch *b = malloc(sizeof *b);
    int rc = -ENOMEM;

    if (!b)
        return rc;
    b->looks = 0;
    b->backlog = kv_batch_new();
    if (b->backlog)
        rc = d->walk.phase == MEND_BACKLOG ? gather_backlog(mend, d, b) : gather_index(mend, d, b);
    if (rc == 0 && b->looks)
        rc = mend_ask(mend, d, b->look, b->looks);
    d->walk.asked_at = env_now(mend->env);
    if (rc == 0)
        rc = update_backlog(d, b);
    if (rc == 0 && d->walk.phase != MEND_RECENT)
        b->looks = mend_survey_sift(mend, d, b->look, b->looks);
    for (uint32_t i = 0; rc == 0 && d->walk.phase != MEND_RECENT && i < b->looks; i++) {
        if (mend_walk_outdated(mend, d))
            rc = -EAGAIN;
        else if (!is_complete(&b->look[i]))
            judge(mend, d, &b->look[i]);
    }
    if (rc == 0 && d->walk.phase != MEND_RECENT)
        rc = mend_survey_batch(mend, d, b->look, b->looks);
    if (rc == 0)
        advance(d, b);
    if (rc == 0 && d->walk.walked)
        mend_survey_end(mend, d);
    kv_batch_free(b->backlog);
    free(b);
    return rc;
}

/* --- Beginning and ending. --- */

/* Drops the walk at hand. What it queued is still done. */
static void begin(struct mend *mend, struct mend_device *d, enum mend_phase phase)
{
    static const uint8_t start[BLOB_ID_BYTES];
    int64_t now = env_now(mend->env);
    struct mend_walk *walk = &d->walk;
    bool stuck = d->deferred_at && now - d->deferred_at >= mend->o.later_ms * NS_PER_MS / 4;

    *walk = (struct mend_walk){.number = walk->number + 1,
                               .active = true,
                               .phase = phase,
                               .began = now,
                               .looks.began = now,
                               .since_ms = recent_ms(mend),
                               .patient = !mend->o.manual && !stuck};
    memcpy(walk->epoch, mend->epoch, sizeof walk->epoch);
    if (phase == MEND_SCAN) {
        memcpy(walk->next, d->cursor.next, BLOB_ID_BYTES);
        walk->sees_all = d->cursor.all && memcmp(walk->next, start, BLOB_ID_BYTES) == 0;
    } else {
        put_u64be(walk->next,
                  hlc_of_ms(d->cursor.since_ms < walk->since_ms ? d->cursor.since_ms : walk->since_ms));
        walk->sees_all = true;
    }
    if (walk->sees_all)
        d->catch_up_at = now + 2 * NS_PER_MS * mend->o.again_ms;
    mend_survey_begin(d);
    mend_estimate(mend, d);
    /* The queue orders only what fits into it. So a long scan first repairs nothing but the endangered. */
    walk->urgent = !d->small && d->cursor.scanning && d->cursor.all && d->estimate[MEND_ENDANGERED] > 0;
}

WAITS void mend_scan_begin(struct mend *mend, struct mend_device *d, bool all)
{
    struct mend_cursor *cursor = &d->cursor;
    uint64_t rings;

    cluster_state(mend, &rings, &d->drives);
    cursor->covered = cursor->covered && cursor->rings == rings;
    cursor->rings = rings;
    cursor->scanning = true;
    cursor->all = all;
    if (cursor->since_ms == 0)
        cursor->since_ms = recent_ms(mend);
    memset(cursor->next, 0, BLOB_ID_BYTES);
    d->scan_wanted = false;
    d->scan_drives = d->drives;
    d->scanned = d->scanned_bytes = 0;
    begin(mend, d, MEND_SCAN);
    mend_cursor_save(d);
}

static void scan_end(struct mend *mend, struct mend_device *d)
{
    uint64_t rest_ms = (d->scanned + d->walk.looked) * SCAN_REST * 1000 / MEND_BLOBS_PER_S;

    d->cursor.scanning = false;
    d->cursor.covered = d->cursor.covered || d->cursor.all;
    d->cursor.scan_due_ms = wall_ms(mend) + (rest_ms > mend->o.pass_ms ? rest_ms : mend->o.pass_ms);
    d->exact = d->exact || (d->cursor.all && d->scan_drives == d->drives);
    d->scans++;
    counter_inc(mend_walks);
}

/* Keeps the rest before the next scan as long as it was. After a start, the cursor has a time that had been reached. */
static void follow_clock_back(const struct mend *mend, struct mend_device *d)
{
    uint64_t now_ms = wall_ms(mend), before_ms = d->chose_ms ? d->chose_ms : d->cursor.since_ms;
    uint64_t back_ms = before_ms > now_ms ? before_ms - now_ms : 0;

    d->cursor.scan_due_ms -= back_ms < d->cursor.scan_due_ms ? back_ms : d->cursor.scan_due_ms;
    d->chose_ms = now_ms;
}

/* One that is further off than any rest was planned by a wrong clock, of which the cursor has no other trace. */
static bool scan_is_due(const struct mend *mend, const struct mend_device *d)
{
    const uint64_t rest_max_ms = UINT64_C(180) * 24 * 3600 * 1000;
    uint64_t now_ms = wall_ms(mend);

    return now_ms >= d->cursor.scan_due_ms || d->cursor.scan_due_ms - now_ms > rest_max_ms;
}

/* Drives ahead of this one work in the order of ids. If the first blob left to them stays the same, they are not working. */
static void watch_deferred(struct mend *mend, struct mend_device *d)
{
    if (d->walk.deferred == 0) {
        d->deferred_at = 0;
    } else if (d->deferred_at == 0 || memcmp(d->deferred, d->walk.first_deferred, BLOB_ID_BYTES) != 0) {
        d->deferred_at = env_now(mend->env);
        memcpy(d->deferred, d->walk.first_deferred, BLOB_ID_BYTES);
    }
}

void mend_catch_up_within(struct mend *mend, struct mend_device *d, int64_t ms)
{
    int64_t at = env_now(mend->env) + ms * NS_PER_MS;

    d->catch_up_at = at < d->catch_up_at ? at : d->catch_up_at;
}

WAITS void mend_walk_end(struct mend *mend, struct mend_device *d)
{
    struct mend_walk *walk = &d->walk;

    walk->active = false;
    if (walk->phase == MEND_SCAN)
        scan_end(mend, d);
    else
        counter_inc(mend_catch_ups);
    if (walk->sees_all) {
        for (uint32_t i = 0; i < POLICIES_MAX; i++)
            if (d->cursor.covered && walk->short_of[i] == 0)
                d->whole[i] = walk->epoch[i];
        memcpy(d->counted, walk->tally, sizeof d->counted);
        d->unchecked = 0;
        d->cursor.since_ms = walk->since_ms;
        d->failed = walk->failed;
        if (walk->incomplete == 0)
            mend_clear_stalls(d);
        d->rested_at =
            env_now(mend->env) + (walk->phase == MEND_SCAN
                                      ? 0
                                      : (int64_t)walk->looked * CATCH_UP_REST * NS_PER_S / MEND_BLOBS_PER_S);
        watch_deferred(mend, d);
    }
    if (walk->repaired || walk->deferred || walk->urgent || !walk->sees_all)
        mend_catch_up_within(mend, d, 0);
    else if (walk->unsettled || walk->yielded)
        mend_catch_up_within(mend, d, mend_soon_ms(mend));
    else if (walk->failed)
        mend_catch_up_within(mend, d, mend->o.again_ms);
    if (walk->failed)
        log_info("mend.walk", "device=%u fragments=%llu blobs_failed=%llu", d->device->id,
                 (unsigned long long)walk->looked, (unsigned long long)walk->failed);
    mend_estimate(mend, d);
    mend_cursor_save(d);
}

/* --- Which walk is due. --- */

/* Sets d->small. A drive that has not walked yet also gets a sample of its blobs for estimates. */
WAITS static void measure(struct mend *mend, struct mend_device *d)
{
    struct blob_held *held = malloc(MEND_BATCH * sizeof *held);
    uint8_t next[BLOB_ID_BYTES] = {0};
    uint32_t count = 0, total = 0;
    bool more = true, sample = d->sample_bytes == 0;

    while (held && more && total < mend->o.small_fragments &&
           blob_store_survey(d->device->blobs, next, MEND_BATCH, held, &count, &more) == 0) {
        for (uint32_t i = 0; sample && i < count; i++) {
            d->sample_bytes += held[i].bytes;
            if (held[i].kind.policy && held[i].kind.policy <= POLICIES_MAX)
                d->sample_blobs[held[i].kind.policy - 1]++;
        }
        total += count;
        if (count)
            id_after(next, held[count - 1].blob);
    }
    d->small = !more && total < mend->o.small_fragments;
    free(held);
}

static void interrupt_scan(struct mend_device *d)
{
    if (!d->walk.active || d->walk.phase != MEND_SCAN)
        return;
    d->scanned += d->walk.looked;
    d->scanned_bytes += d->walk.looked_bytes;
}

/* A walk that has looked at everything, and only waits for its repairs. */
static bool gives_way(const struct mend *mend, const struct mend_device *d)
{
    if (!d->walk.walked)
        return false;
    if (mend->paused) /* It would never end, and its counts grow old. */
        return true;
    /* Its last few blobs may be left to other drives for minutes. With many, the next walk would only queue them again. */
    return d->survey_wanted && d->queued <= MEND_BATCH &&
           env_now(mend->env) - d->walk.began > mend_soon_ms(mend) * NS_PER_MS;
}

/* A drive that returns may bring what any blob lacked, so how bad they are is unknown until they are counted again. */
static void notice_drives(const struct mend *mend, struct mend_device *d, uint64_t drives, bool same_rings)
{
    uint32_t down = drives_down(mend);

    if (drives != d->drives)
        d->drives_changed_at = env_now(mend->env);
    if (same_rings && down < d->drives_down) {
        uint64_t incomplete = d->counted[MEND_DEGRADED] + d->counted[MEND_ENDANGERED] + d->counted[MEND_LOST];

        d->unchecked = incomplete > d->unchecked ? incomplete : d->unchecked;
        memset(d->counted, 0, sizeof d->counted);
    }
    d->exact = d->exact && drives == d->drives;
    d->drives = drives;
    d->drives_down = down;
}

WAITS static void choose(struct mend *mend, struct mend_device *d)
{
    struct mend_walk *walk = &d->walk;
    int64_t now = env_now(mend->env);
    bool catch_up = d->survey_wanted || (now >= d->catch_up_at && now >= d->rested_at);
    bool long_scan =
        walk->phase == MEND_SCAN && !walk->walked &&
        (now - walk->began >= mend->o.again_ms * NS_PER_MS || (d->survey_wanted && d->cursor.covered));
    uint64_t rings, drives;

    follow_clock_back(mend, d);
    cluster_state(mend, &rings, &drives);
    if (rings != d->cursor.rings || drives != d->drives || d->scan_wanted) {
        bool scan = rings != d->cursor.rings || d->scan_wanted;

        notice_drives(mend, d, drives, rings == d->cursor.rings);
        measure(mend, d);
        interrupt_scan(d);
        if (scan || d->small)
            mend_scan_begin(mend, d, true);
        else
            begin(mend, d, MEND_RECENT);
    } else if (walk->active) {
        if (catch_up && (long_scan || gives_way(mend, d))) {
            interrupt_scan(d);
            begin(mend, d, MEND_RECENT);
        }
    } else if (d->cursor.scanning && (d->cursor.all || !mend->paused)) {
        begin(mend, d, MEND_SCAN);
    } else if (!mend->paused && scan_is_due(mend, d)) {
        measure(mend, d);
        mend_scan_begin(mend, d, d->small);
    } else if (catch_up) {
        begin(mend, d, MEND_RECENT);
    }
}

/* The counts of a short walk are taken at its end, when repair has sorted out garbage. A long one shows what it has. */
static void show_progress(const struct mend *mend, struct mend_device *d)
{
    const struct mend_walk *walk = &d->walk;

    if (env_now(mend->env) - walk->began < mend_soon_ms(mend) * NS_PER_MS)
        return;
    for (int health = MEND_DEGRADED; health < MEND_HEALTHS; health++)
        if ((walk->walked && walk->sees_all) || walk->tally[health] > d->counted[health])
            d->counted[health] = walk->tally[health];
    if (walk->walked && walk->sees_all)
        d->unchecked = 0;
}

/* Only a routine scan is background work: repairs, the health report and stopping nodes wait for the other walks. */
static void set_walk_flow(const struct mend_device *d)
{
    bool routine = d->walk.phase == MEND_SCAN && !d->cursor.all;
    enum flow_job job = d->cursor.covered ? FLOW_JOB_SCRUB : FLOW_JOB_REBALANCE;

    if (d->drives_down || d->walk.tally[MEND_DEGRADED] || d->walk.tally[MEND_ENDANGERED])
        job = FLOW_JOB_REBUILD;
    task_set_job(job, routine ? FLOW_BACKGROUND : FLOW_BULK);
}

WAITS bool mend_walk_some(struct mend *mend, struct mend_device *d)
{
    struct mend_walk *walk = &d->walk;
    int rc = 0;

    if (!d->loaded)
        mend_cursor_load(d);
    d->loaded = true;
    choose(mend, d);
    if (!walk->active)
        return false;
    set_walk_flow(d);
    for (uint64_t from = walk->looked;
         !walk->walked && !mend->stopping && walk->looked - from < MEND_BLOBS_PER_S;)
        if (!(mend_has_room(d) || mend->paused) || (rc = mend_walk_batch(mend, d)) != 0)
            break; /* It goes on at the next tick. */
    if (walk->walked && d->queued == 0)
        mend_walk_end(mend, d);
    else if (!mend_walk_outdated(mend, d))
        show_progress(mend, d);
    if (rc || walk->walked || mend->paused)
        return false;
    return walk->phase == MEND_SCAN ? d->cursor.all : walk->repaired;
}
