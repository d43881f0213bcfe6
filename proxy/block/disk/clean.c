/* proxy/block/disk/clean.c - when a disk is cleaned, and how far.
 *
 * A disk may keep garbage in proportion to the data that is needed: more under load, less at rest, and less the
 * fuller the drives are. Between two scans, each changed block is taken to have replaced one, and each deleted
 * snapshot to have freed what it retained. When that estimate
 * passes the allowance, a round scans the disk and frees garbage down to a little below it. Writers that get too
 * far ahead of a round wait for its steps. A pause of the writers starts a round early, so that their next burst has
 * the drives to itself. */
#include <assert.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/log.h"
#include "base/progress.h"
#include "proxy/block/disk/scan/scan.h"
#include "storage/device/mutant.h"

COUNTER(disk_writes_throttled, "Writes to virtual disks that waited for the cleaner to keep up.");

enum {
    GARBAGE_PERCENT = 30, /* Of the needed data, under load on drives with room. */
    REST_PERCENT = 14,    /* At rest. The cleaner then copies about 3.5 blocks for each random write. */
    REST_PART = 5,        /* At rest, this fraction of the constant part; on nearly full drives, of all. */
    SLACK_PART = 4,       /* A round frees garbage to this fraction below the allowance, ... */
    REST_SLACK_PART = 10, /* ... or to this one at rest. */
    REST_CHANGED_PART =
        16,              /* At rest, a scan is due after changes of this fraction of the needed data, ... */
    REST_DEAD_PART = 32, /* ... and this fraction of the garbage that is always allowed. */
    CALM_BLOCKS = 1024,  /* Written in one period; a guest that does nothing still writes its logs. */
    SCAN_REST_TIMES = 4, /* With room to spare, a scan's own time before the next. */
    PAUSE_MS = 500,      /* So long without a change is a pause, which starts a round ... */
    PAUSE_PART = 4,      /* ... after changes of this fraction of the allowance. */
    IGNORED_PART = 4,    /* A scan passes over blobs with this fraction of their allowed garbage. */
    RETRY_MS = 1000,
    RETRY_MS_MAX = 60 * 1000,
    THROTTLE_MS = 250, /* The longest that one write waits, ... */
    STALL_MS = 2000,   /* ... and no write or close waits for a round that has been stuck for so long. */
    LOOK_MS = 1000,    /* Between two looks for deleted snapshots, while writes wait for space. */
    FAILED_ROUNDS_MAX = 3,
    REPORT_MS = 5000,       /* A longer round on nearly full drives stores its counts at each look. */
    CLOSE_PERIOD_PART = 20, /* A close waits for a round for this fraction of a period, ... */
    CLOSE_SCAN_BLOCKS = 4 * 1024 * 1024, /* ... and only if the scan is as small as this. */
    CLOSE_SNAPSHOTS_MAX = 2
};

static int64_t now_of(const struct disk *disk)
{
    return env_now(disk->service->env);
}

/* --- The allowance. --- */

uint64_t clean_allowance_at_rest(const struct disk_service *s, uint64_t needed)
{
    return needed * REST_PERCENT / 100 + s->o.limits.dead_blocks / REST_PART;
}

static uint64_t slack_of(uint64_t allowed, uint32_t share, bool resting)
{
    uint32_t part = resting && share == SHARE_WHOLE ? REST_SLACK_PART : SLACK_PART;

    return (allowed + part - 1) / part;
}

static uint64_t allowance(const struct disk_service *s, uint32_t share, uint64_t needed, bool resting)
{
    if (resting && share == SHARE_WHOLE)
        return clean_allowance_at_rest(s, needed);
    if (resting && share > SHARE_WHOLE / REST_PART)
        share = SHARE_WHOLE / REST_PART;
    return (needed * GARBAGE_PERCENT / 100 + s->o.limits.dead_blocks) * share / SHARE_WHOLE;
}

static uint64_t allowed_under_load(const struct disk *disk)
{
    return allowance(disk->service, space_room(disk).share, disk->usage.needed, false);
}

uint64_t clean_target(const struct disk *disk, uint64_t needed)
{
    uint32_t share = space_room(disk).share;
    uint64_t allowed = allowance(disk->service, share, needed, disk->cleaner.round_rests);

    return allowed - slack_of(allowed, share, disk->cleaner.round_rests);
}

static bool scan_wanted(struct disk_service *s, const struct head *head, const struct head_usage *usage,
                        bool resting)
{
    struct room room = space_room_of(s, head->policy);
    uint64_t released = retained_count_released(head, usage), changed = usage->changed + released;
    uint64_t allowed = allowance(s, room.share, usage->needed - released, resting);
    uint64_t slack = slack_of(allowed, room.share, resting);

    if (mutant(MUTANT_DISK_PINNED_STAYS) && head->snapshot_count)
        return false;
    if (!usage->measured || usage->releases != head->releases)
        return true;
    if (resting && usage->measured && !usage->rested && !room.outage_fragments)
        return true;
    if (usage->measured && (resting ? changed : released) >
                               usage->needed / REST_CHANGED_PART + s->o.limits.dead_blocks / REST_DEAD_PART)
        return true;
    if (room.writable == 0 && changed > 0)
        return true;
    if (allowed < usage->stubborn + slack)
        allowed = usage->stubborn + slack;
    return usage->garbage + changed > allowed;
}

static bool has_unfinished_work(const struct head_usage *usage, bool resting)
{
    return usage->leftovers_from || (resting && usage->wants_checkpoint);
}

bool clean_wanted(struct disk_service *s, const struct head *head, const struct head_usage *usage,
                  bool resting)
{
    return has_unfinished_work(usage, resting) || scan_wanted(s, head, usage, resting);
}

/* --- A round. --- */

bool clean_interrupted(const struct disk *disk)
{
    if (disk->stopping || disk->failed || disk->service->stopping || disk->clean_lock.waiting)
        return true;
    if (disk->cleaner.until && now_of(disk) >= disk->cleaner.until && disk->cleaner.freed)
        return true;
    /* What a busy disk overwrites is cheaper to free than the last garbage of a resting one. */
    return disk->cleaner.round_rests &&
           disk->usage.changed > disk->cleaner.changed_before + allowed_under_load(disk);
}

/* The room that a round makes raises its target. */
bool clean_has_freed_enough(const struct disk *disk)
{
    return disk->cleaner.all_scanned && !space_is_tight(disk) &&
           disk->usage.garbage <= clean_target(disk, disk->usage.needed);
}

/* A scan that an outage has held up must not put off the next one for long: writers are not throttled meanwhile. */
static int64_t scan_rest(const struct disk *disk, int64_t took)
{
    uint32_t settle_ms = disk->service->o.limits.settle_ms;
    int64_t period = (settle_ms < SETTLE_MS ? settle_ms : SETTLE_MS) * NS_PER_MS;

    return SCAN_REST_TIMES * took < period ? SCAN_REST_TIMES * took : period;
}

void clean_record_scan(struct disk *disk, bool all)
{
    struct cleaner *c = &disk->cleaner;
    int64_t now = now_of(disk);

    c->progress_at = now;
    c->all_scanned = all;
    if (!all)
        return;
    assert(disk->usage.changed >= c->changed_before);
    if (!space_is_tight(disk))
        c->not_before = now + scan_rest(disk, now - c->scan_began);
    c->sum.changed = disk->usage.changed - c->changed_before;
    c->sum.unordered = disk->usage.unordered;
    c->sum.budget = disk->usage.budget;
    c->sum.wants_checkpoint = disk->usage.wants_checkpoint;
    c->sum.pass = disk->usage.pass;
    c->changed_before = 0;
    if (c->discarded > c->sum.changed) /* Discards during the scan still count as changes. */
        c->discarded = c->sum.changed;
    disk->usage = c->sum;
    waitq_wake_all(&c->progress_q);
}

void clean_count_freed(struct disk *disk, uint64_t blocks)
{
    struct cleaner *c = &disk->cleaner;

    disk->usage.garbage -= blocks < disk->usage.garbage ? blocks : disk->usage.garbage;
    c->sum.garbage -= blocks < c->sum.garbage ? blocks : c->sum.garbage;
    c->credit += (int64_t)(blocks * 3 / 4);
    c->freed += blocks;
    progress_finish_step();
    c->progress_at = now_of(disk);
    waitq_wake_all(&c->progress_q);
}

/* A scan resets the count of changes, but cannot see the garbage that they have made in drafts. Drives with room can
 * keep that garbage until the next scan. Full drives take no write that would start one. */
static void mark_unscanned_drafts(struct disk *disk)
{
    if (!space_is_tight(disk))
        return;
    for (struct draft *draft = disk->draft_first; draft; draft = draft->next)
        draft->unscanned = true;
}

void clean_count_stored(struct disk *disk, const struct draft *draft)
{
    if (!draft->unscanned)
        return;
    disk->usage.changed += draft->blocks;
    waitq_wake_all(&disk->commit_q); /* Its task starts the next round. */
}

WAITS static int scan_and_reclaim(struct disk *disk, struct error *err)
{
    struct cleaner *c = &disk->cleaner;
    struct retained retained = {0};
    uint64_t from = 0, end = disk->read_only ? UINT64_MAX : disk->next_group;
    int rc, failure = 0;

    /* Garbage that an outage makes too costly to free is due once the outage is over. */
    c->sum =
        (struct head_usage){.measured = true, .rested = c->round_rests && !space_room(disk).outage_fragments};
    c->changed_before = disk->usage.changed;
    mark_unscanned_drafts(disk);
    do {
        struct scan scan = {.disk = disk, .first_group = from, .retained = &retained};

        scan.ignored_ratio =
            (uint32_t)(clean_target(disk, SCAN_RATIO_WHOLE) - clean_target(disk, 0)) / IGNORED_PART;
        c->scan_began = now_of(disk);
        c->scanning = true;
        waitq_wake_all(&c->progress_q);
        rc = scan_run(&scan, err);
        if (scan.next_group >= end) /* Later groups count as changes. A round must not chase the writers. */
            scan.next_group = 0;
        if (rc == 0 && scan.next_group == 0)
            rc = retained_store(disk, &retained, err);
        c->scanning = false;
        /* Each turn scans anew. If that time counted, a disk with a long scan would get one step a turn. */
        if (c->until)
            c->until += now_of(disk) - c->scan_began;
        if (from == 0)
            c->sum.releases = scan.releases;
        int freeing = rc ? 0 : reclaim_blocks(&scan, &c->sum, err);
        if (freeing == -ECANCELED || freeing == -ENOMEM)
            rc = freeing;
        else if (freeing) /* The other groups may have garbage that is easier to free. */
            failure = freeing;
        from = scan.next_group;
        scan_done(&scan);
    } while (rc == 0 && from);
    free(retained.charge);
    rc = rc ? rc : failure;
    if (rc == 0)
        disk->usage.stubborn = c->sum.stubborn ? disk->usage.garbage : 0;
    else /* The scan stays due: its counts lack the blobs whose size no table has. */
        disk->usage.releases = disk->head.releases - 1;
    return rc;
}

WAITS static int remove_leftovers(struct disk *disk, struct error *err)
{
    int rc = credit_take(&disk->clean_lock, 1, TASK_FOREVER);

    if (rc)
        return rc;
    while (rc == 0 && disk->usage.leftovers_from) {
        struct scan scan = {.disk = disk, .kind = SCAN_LEFTOVERS, .first_group = disk->usage.leftovers_from};

        rc = scan_run(&scan, err);
        if (rc == 0)
            rc = reclaim_leftovers(&scan, err);
        if (rc == 0)
            disk->usage.leftovers_from = scan.next_group < disk->pinned_below ? scan.next_group : 0;
        scan_done(&scan);
    }
    if (rc == 0)
        release_if_postponed(disk);
    credit_give(&disk->clean_lock, 1);
    return rc ? rc : own_head_refresh(disk, err);
}

static int allow_bundles(void *ctx, bool exists, struct head *head, struct error *err)
{
    (void)ctx;
    (void)exists;
    (void)err;
    head->bundles = true;
    return 0;
}

WAITS static int bundle_round(struct disk *disk, struct error *err)
{
    int rc = credit_take(&disk->clean_lock, 1, TASK_FOREVER);

    if (rc)
        return rc;
    if (!disk->head.bundles)
        rc = own_head_update(disk, allow_bundles, NULL, disk_call_deadline(disk->service), err);
    if (rc == 0)
        release_if_postponed(disk);
    if (rc == 0)
        rc = scan_and_reclaim(disk, err);
    if (rc == 0)
        release_if_postponed(disk);
    credit_give(&disk->clean_lock, 1);
    if (rc == 0)
        rc = own_head_refresh(disk, err); /* It stores the usage. */
    return rc || !disk->head.cloned ? rc : parent_may_need_less(disk->service, &disk->head, err);
}

/* Old map nodes and indexes are garbage only after a checkpoint. Full drives have no room for one.
 * Packing is enough for the scan to see all blocks. */
WAITS static int checkpoint_at_rest(struct disk *disk, struct error *err)
{
    if (disk->read_only || (disk->marks == 0 && disk->indexes == 0 && disk->map.frozen.count == 0))
        return 0;
    bool wanted = disk->map.frozen.count || checkpoint_due(disk) || checkpoint_is_worthwhile(disk);
    struct flow former = task_set_class(FLOW_BULK); /* Snapshots and writers wait for a checkpoint. */
    int rc = wanted ? disk_checkpoint(disk, err) : disk_pack(disk, false);
    task_set_flow(former);
    return rc == -ENOSPC ? 0 : rc;
}

WAITS static int round_run(struct disk *disk, struct error *err)
{
    struct cleaner *c = &disk->cleaner;

    map_class_choose(disk);
    c->round_rests = c->resting;
    c->round_began = c->progress_at = now_of(disk);
    c->credit = 0;
    c->changed_before = disk->usage.changed;
    c->scanning = true;
    bool unfinished = has_unfinished_work(&disk->usage, c->resting);
    int rc = c->resting && space_room(disk).writable ? checkpoint_at_rest(disk, err) : 0;
    if (rc)
        return rc;
    if (c->round_rests)
        disk->usage.wants_checkpoint = false;
    if (unfinished && !scan_wanted(disk->service, &disk->head, &disk->usage, c->round_rests))
        return remove_leftovers(disk, err);
    return bundle_round(disk, err);
}

static bool round_due(const struct disk *disk)
{
    return clean_wanted(disk->service, &disk->head, &disk->usage, disk->cleaner.resting);
}

static bool defragment_due(const struct disk *disk)
{
    return disk->cleaner.resting && defragment_wanted(disk->service, &disk->head, &disk->usage);
}

bool clean_due(const struct disk *disk)
{
    return round_due(disk) || defragment_due(disk);
}

int clean_once(struct disk *disk, struct error *err)
{
    bool writers_may_wait = space_is_tight(disk) || !disk->cleaner.resting;
    struct flow former =
        task_set_job(FLOW_JOB_VOLUME_CLEANING, writers_may_wait ? FLOW_BULK : FLOW_BACKGROUND);
    char name[2 * DISK_ID_BYTES + 1];

    progress_begin(disk->service->env, "cleaning", "disk %s", disk_name(&disk->id, name));
    /* Defragmenting makes garbage of whole segments, so cleaning them to the limit at rest would be in vain. */
    bool defragments = defragment_due(disk) && !clean_wanted(disk->service, &disk->head, &disk->usage, false);
    int rc = defragments ? defragment(disk, err) : round_run(disk, err);

    if (defragments && rc && rc != -ECANCELED &&
        round_due(disk)) /* An unreadable block must not keep all garbage. */
        (void)round_run(disk, NULL);
    disk->cleaner.round_rests = disk->cleaner.scanning = false;
    disk->cleaner.round_began = 0;
    progress_end(disk->failed ? -ECANCELED : rc, err, PROGRESS_RETRY_S);
    task_set_flow(former);
    return rc;
}

/* --- In the background of an open disk. --- */

WAITS static void clean_task(void *arg)
{
    struct disk *disk = arg;
    struct cleaner *c = &disk->cleaner;
    struct error err = {0};
    char name[2 * DISK_ID_BYTES + 1];
    int rc = clean_once(disk, &err);

    if (rc && rc != -ECANCELED && !disk->failed) {
        log_warn("disk.clean_failed", "disk=%s why=\"%s\" code=%s", disk_name(&disk->id, name), err.text,
                 error_name(rc));
        c->retry_ms = space_is_tight(disk) ? RETRY_MS : backoff_next(c->retry_ms, RETRY_MS, RETRY_MS_MAX);
        c->not_before = now_of(disk) + c->retry_ms * NS_PER_MS;
        c->failed_rounds++;
    } else {
        c->retry_ms = c->failed_rounds = 0;
    }
    disk->cleaning = false;
    waitq_wake_all(&c->progress_q);
    waitq_wake_all(&disk->commit_q); /* Its task starts the next round. */
    disk_task_ends(disk);
}

static bool may_start_round(const struct disk *disk)
{
    return !disk->cleaning && !disk->failed && !disk->background && !disk->service->stopping &&
           now_of(disk) >= disk->cleaner.not_before;
}

static void start_round(struct disk *disk)
{
    assert(!disk->cleaning);
    disk->cleaning = disk_task_begin(disk, "disk-clean", clean_task, disk) == 0;
    disk->cleaner.progress_at = now_of(disk);
}

/* When a round starts if no further change comes. A disk's first round never starts early. */
static int64_t early_round_at(const struct disk *disk)
{
    if (!disk->cleaner.changed_at || !disk->head.bundles || space_room(disk).share < SHARE_WHOLE ||
        disk->usage.changed <= allowed_under_load(disk) / PAUSE_PART)
        return TASK_FOREVER;
    return disk->cleaner.changed_at + PAUSE_MS * NS_PER_MS;
}

void clean_if_due(struct disk *disk)
{
    if (disk->state != DISK_OPEN || !may_start_round(disk))
        return;
    if (clean_due(disk) || (!disk->cleaner.resting && now_of(disk) >= early_round_at(disk)))
        start_round(disk);
}

/* Writers in any process may wait for this round, and see only the head (freeing.h). Each of the round's calls has a
 * deadline, so a round that lasts is advancing, unless rounds keep failing. */
static bool owes_report(const struct disk *disk)
{
    const struct cleaner *c = &disk->cleaner;

    return c->round_began && c->failed_rounds < FAILED_ROUNDS_MAX &&
           now_of(disk) >= c->round_began + REPORT_MS * NS_PER_MS && space_is_tight(disk);
}

static bool has_new_releases(const struct disk *disk, const struct head *head)
{
    return head->releases != disk->head.releases || head->released != disk->head.released ||
           head->snapshot_count != disk->head.snapshot_count;
}

/* Any process may delete a snapshot, and tells only the head. */
WAITS static void look_task(void *arg)
{
    struct disk *disk = arg;
    struct head head = {0};

    if (disk_head_read(disk->service, &disk->shard, disk_call_deadline(disk->service), &head, NULL) == 0 &&
        head.epoch == disk->head.epoch && (has_new_releases(disk, &head) || owes_report(disk)))
        (void)own_head_refresh(disk, NULL);
    head_done(&head);
    disk->cleaner.looking = false;
    clean_if_due(disk);
    disk_task_ends(disk);
}

static void look_for_releases(struct disk *disk)
{
    struct cleaner *c = &disk->cleaner;
    bool may_release = disk->head.snapshot_count && !disk->background;

    if (c->looking || disk->state != DISK_OPEN || (!may_release && !owes_report(disk)))
        return;
    c->looking = disk_task_begin(disk, "disk-look", look_task, disk) == 0;
    c->looked_at = now_of(disk);
}

int64_t clean_tick(struct disk *disk)
{
    struct cleaner *c = &disk->cleaner;
    int64_t now = now_of(disk), soon = now + LOOK_MS * NS_PER_MS;
    bool tight = space_is_tight(disk);

    if (now >= c->period_ends) {
        c->resting = disk->background || (c->period_ends != 0 && c->period_blocks <= CALM_BLOCKS);
        c->period_ends = now + disk->service->o.limits.settle_ms * NS_PER_MS;
        c->period_blocks = 0;
        pressure_tick(disk);
        map_class_tick(disk);
        look_for_releases(disk);
    } else if (tight && now >= c->looked_at + LOOK_MS * NS_PER_MS) {
        look_for_releases(disk);
    }
    clean_if_due(disk);
    int64_t next = (tight || c->not_before > now) && soon < c->period_ends ? soon : c->period_ends;
    int64_t early = early_round_at(disk);
    return early > now && early < next ? early : next;
}

static bool is_stalled(const struct disk *disk)
{
    return now_of(disk) >= disk->cleaner.progress_at + STALL_MS * NS_PER_MS;
}

void clean_before_close(struct disk *disk)
{
    struct disk_service *s = disk->service;
    int64_t deadline = now_of(disk) + NS_PER_MS * s->o.limits.settle_ms / CLOSE_PERIOD_PART;

    disk->cleaner.resting = false;
    if (disk->usage.needed > CLOSE_SCAN_BLOCKS || disk->head.snapshot_count > CLOSE_SNAPSHOTS_MAX)
        return;
    if (!disk->wanted && may_start_round(disk) && early_round_at(disk) != TASK_FOREVER)
        start_round(disk);
    while (disk->cleaning && !disk->cleaner.round_rests && !disk->failed && !disk->wanted && !s->stopping &&
           now_of(disk) < deadline && !is_stalled(disk))
        if (waitq_wait(&disk->cleaner.progress_q, now_of(disk) + THROTTLE_MS * NS_PER_MS) == -ECANCELED)
            return;
}

/* --- Writers. --- */

static bool awaits_pause(const struct disk *disk)
{
    int64_t at = early_round_at(disk);

    return at != TASK_FOREVER && at > now_of(disk);
}

void clean_count_change(struct disk *disk, uint64_t blocks, bool written)
{
    struct cleaner *c = &disk->cleaner;
    bool awaited = awaits_pause(disk);

    c->changed_at = now_of(disk);
    c->period_blocks += blocks;
    if (c->period_blocks > CALM_BLOCKS)
        c->resting = false;
    if (!written && disk->usage.measured && blocks > disk->usage.needed) /* Discarding holes frees nothing. */
        blocks = disk->usage.needed;
    disk->usage.changed += blocks;
    if (!written && disk->head.bundles)
        c->discarded += blocks;
    if (!awaited && awaits_pause(disk))
        waitq_wake_all(&disk->commit_q); /* The commit task set its timer before this change counted. */
    if (!written) /* After a discard no write need follow that would start the cleaner. */
        clean_if_due(disk);
}

/* The head may not have counted the batches that were only in the journals. */
void clean_count_replayed(struct disk *disk, struct slice records)
{
    struct bytes_reader reader;
    struct record r;

    bytes_reader_init(&reader, records);
    while (record_next(&reader, &r) == 1)
        if (r.kind == RECORD_AT)
            disk->usage.changed += r.count;
        else if (r.kind == RECORD_ZERO)
            disk->usage.changed += r.count < disk->usage.needed ? r.count : disk->usage.needed;
}

/* On drives with room, no writer waits for a scan, or because of a discard. */
static bool too_far_ahead(const struct disk *disk)
{
    if (disk->cleaner.scanning && space_room(disk).share == SHARE_WHOLE)
        return false;
    uint64_t excused =
        disk->cleaner.discarded && space_room(disk).share == SHARE_WHOLE ? disk->cleaner.discarded : 0;

    return disk->cleaning && !is_stalled(disk) &&
           disk->usage.garbage + disk->usage.changed >
               excused + disk->usage.stubborn + allowed_under_load(disk) * 5 / 4;
}

int clean_throttle(struct disk *disk, uint32_t blocks)
{
    struct cleaner *c = &disk->cleaner;

    if (!too_far_ahead(disk))
        return 0;
    int64_t deadline = now_of(disk) + THROTTLE_MS * NS_PER_MS;
    counter_add(disk_writes_throttled, c->credit <= 0);
    while (c->credit <= 0 && too_far_ahead(disk)) {
        int rc = waitq_wait(&c->progress_q, deadline);

        if (rc)
            return rc == -ETIMEDOUT ? 0 : rc;
    }
    c->credit -= blocks;
    return 0;
}
