/* proxy/block/disk/space.c - how much room the drives have, and what writers do when it runs out.
 *
 * Writes are admitted at a rate that would use up the room in two seconds, so they slow down smoothly to the pace at
 * which room is made, and stop before a drive is full. What is admitted stays in the journals until it can be
 * packed. After FULL_MS without room, writes fail with ENOSPC; discards, reads and the cleaner go on. */
#include <math.h>

#include "base/counter.h"
#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/private.h"
#include "proxy/block/disk/usage.h"
#include "storage/blob/blob_outage.h"
#include "storage/blob/blob_room.h"
#include "storage/device/mutant.h"

COUNTER(disk_writes_slowed, "Writes to virtual disks that were delayed because the drives have little room.");
COUNTER(disk_writes_no_space, "Writes to virtual disks that were refused because the drives are full.");

enum {
    MEASURE_MS = 50,
    FULL_CLEANING_MS = 8 * 1000,  /* In place of FULL_MS while the cleaner is making room. */
    DISCARD_WAIT_EVERY_S = 20,    /* Discards make writers wait anew at most so often, unless they grow. */
    ZEROED_PARTS_MAX = 256,       /* Blocks that a disk's discards may write while the drives are full. */
    BURST_MS = 20,                /* Shorter delays add up first. */
    GARBAGE_ROOM_TIMES = 20,      /* With less room than this fraction, disks keep less garbage, ... */
    SHARE_MIN = SHARE_WHOLE / 32, /* ... down to this. */
    UNEVEN_PART = 8,              /* One full drive makes the room count as no less than this fraction. */
    DRAFT_ROOM_PART = 8,
    SMALLEST_DRAFT_PART = 16,
    FEW_BLOCKS_PART = 4, /* Of a draft. */
    SEARCH_STEPS = 16
};
#define MARGIN_PART 0.1
#define MARGIN_PART_MAX 0.25
#define MARGIN_BYTES_MIN (4.0 * 1024 * 1024 * 1024)
#define LOW_ROOM_BYTES (6.0 * 1024 * 1024 * 1024) /* Above the room at which blob_pace_write() begins. */
#define OUTAGE_ROOM_PART 0.7 /* With more of each drive free, all data fits with its second copies. */

/* --- Measuring. --- */

struct drive_sums {
    uint64_t room, total;
    uint32_t drives, absent;
    double tightest; /* The smallest part of a drive that is room. */
};

/* Counts at most 'level' of each drive's room. False: a drive in service has not told. */
static bool sum_room(const struct blob_directory *d, const struct ring *ring, uint64_t level,
                     struct drive_sums *ret)
{
    *ret = (struct drive_sums){.tightest = 1};
    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct ring_device *device = ring_device(ring, (uint16_t)id);
        uint64_t room, total;

        if (!device || device->weight <= 0)
            continue;
        if (!d->device_room(d->ctx, (uint16_t)id, &room, &total) || total == 0) {
            if (d->device_up(d->ctx, (uint16_t)id))
                return false;
            ret->absent++;
            ret->room += level < DISK_ROOM_UNKNOWN ? level : 0; /* An outage is no lack of space. */
            continue;
        }
        ret->room += room < level ? room : level;
        ret->total += total;
        ret->drives++;
        if ((double)room / (double)total < ret->tightest)
            ret->tightest = (double)room / (double)total;
    }
    return ret->total > 0;
}

/* The most that each of so many fragments can take, when no drive gets two fragments of a blob. */
static uint64_t fragment_room(const struct blob_directory *d, const struct ring *ring, uint32_t fragments,
                              uint64_t all_room)
{
    uint64_t low = 0, high = all_room;
    struct drive_sums sums;

    for (int i = 0; i < SEARCH_STEPS && low < high; i++) {
        uint64_t middle = i == 0 ? high / fragments : low + (high - low + 1) / 2;

        if (sum_room(d, ring, middle, &sums) && sums.room >= middle * fragments)
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

static uint64_t smallest_draft(const struct disk_service *s)
{
    return (uint64_t)s->o.limits.draft_blocks * BLOCK_BYTES / SMALLEST_DRAFT_PART;
}

static void count_second_copies(struct room *room, uint32_t fragments, uint32_t with_copies)
{
    if (with_copies <= fragments)
        return;
    room->outage_fragments = with_copies;
    room->even = room->even / with_copies * fragments;
}

static struct room measure(const struct disk_service *s, uint16_t index)
{
    const struct blob_directory *d = &s->o.directory;
    const struct policy *policy = policy_current(d->policy(d->ctx, index));
    const struct ring *ring = policy && d->device_room ? d->ring(d->ctx, policy->index) : NULL;
    struct drive_sums sums;

    if (!ring || !sum_room(d, ring, DISK_ROOM_UNKNOWN, &sums))
        return (struct room){.writable = DISK_ROOM_UNKNOWN, .even = DISK_ROOM_UNKNOWN, .share = SHARE_WHOLE};

    /* A replicated disk goes on with a majority of its copies. */
    uint32_t fragments = policy_fragments(policy), fewest = policy->erasure ? fragments : fragments / 2 + 1;
    double total = (double)sums.total, part = (double)sums.room / total / UNEVEN_PART;
    if (part < sums.tightest)
        part = sums.tightest;
    /* Garbage must not take the room in which the cleaner works: one segment, and a step of a journal's growth. */
    double draft = (double)s->o.limits.draft_blocks * BLOCK_BYTES;
    double spare = part - (draft / policy->k + draft / 2) * sums.drives / total;
    double share = spare > 0 ? SHARE_WHOLE * GARBAGE_ROOM_TIMES * spare / (1 - spare) : 0;
    struct room result = {.writable = fragment_room(d, ring, fewest, sums.room) * policy->k,
                          .even = (uint64_t)(part * total) / fragments * policy->k,
                          .share = share < SHARE_WHOLE ? (uint32_t)share : SHARE_WHOLE};
    if (policy->erasure && sums.absent && sums.tightest < OUTAGE_ROOM_PART)
        count_second_copies(&result, fragments, blob_estimate_fragments(s->o.blobs, ring, policy));
    if (result.writable < smallest_draft(s))
        result.writable = 0;
    if (result.share < SHARE_MIN || result.writable == 0)
        result.share = SHARE_MIN;
    return result;
}

struct room space_room_of(struct disk_service *s, uint16_t policy)
{
    struct measured_room *m = &s->room[policy % POLICIES_MAX];
    int64_t now = env_now(s->env);

    if (m->until <= now) {
        m->room = measure(s, policy);
        m->room.near_margin = disk_measure_shortage(s, policy).near;
        m->until = now + (m->room.share < SHARE_WHOLE ? MEASURE_MS : 5 * MEASURE_MS) * NS_PER_MS;
    }
    return m->room;
}

struct room space_room(const struct disk *disk)
{
    return space_room_of(disk->service, disk->head.policy);
}

bool space_is_tight(const struct disk *disk)
{
    return disk->space.pack_refused || disk->space.journal_refused_at ||
           space_room(disk).share < SHARE_WHOLE / 4;
}

static double margin_of(uint64_t total)
{
    return fmax((double)total * MARGIN_PART, fmin((double)total * MARGIN_PART_MAX, MARGIN_BYTES_MIN));
}

struct disk_shortage disk_measure_shortage(struct disk_service *s, uint16_t index)
{
    const struct blob_directory *d = &s->o.directory;
    const struct policy *policy = policy_current(d->policy(d->ctx, index));
    const struct ring *ring = policy && d->device_room ? d->ring(d->ctx, policy->index) : NULL;
    struct disk_shortage shortage = {0};
    double weights = 0, worst = 0; /* The most bytes that a drive lacks for each unit of its weight. */

    if (!ring)
        return shortage;
    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct ring_device *device = ring_device(ring, (uint16_t)id);
        uint64_t room, total;

        if (!device || device->weight <= 0)
            continue;
        weights += device->weight;
        if (!d->device_up(d->ctx, (uint16_t)id) || !d->device_room(d->ctx, (uint16_t)id, &room, &total))
            continue;
        double margin = margin_of(total);
        worst = fmax(worst, (margin - (double)room) / device->weight);
        shortage.urgent = shortage.urgent || (double)room < margin / 2;
        shortage.near = shortage.near || (double)room < margin + margin / 2;
        shortage.low = shortage.low || (double)room < LOW_ROOM_BYTES;
    }
    shortage.bytes = (uint64_t)(worst * weights * policy->k / policy_fragments(policy));
    return shortage;
}

struct disk_lack disk_measure_lack(struct disk_service *s, uint16_t index)
{
    const struct blob_directory *d = &s->o.directory;
    const struct policy *policy = policy_current(d->policy(d->ctx, index));
    const struct ring *ring = policy && d->device_room ? d->ring(d->ctx, policy->index) : NULL;
    double weights = 0, weights_down = 0, rooms = 0, margins = 0;
    double least = INFINITY; /* The fewest bytes that a short drive lacks for each unit of its weight. */
    uint32_t roomy = 0;
    bool urgent = false;

    if (!ring)
        return (struct disk_lack){0};
    for (uint32_t id = 0; id < ring_device_end(ring); id++) {
        const struct ring_device *device = ring_device(ring, (uint16_t)id);
        uint64_t room, total;

        if (!device || device->weight <= 0)
            continue;
        if (!d->device_up(d->ctx, (uint16_t)id)) {
            weights_down += device->weight;
            continue;
        }
        if (!d->device_room(d->ctx, (uint16_t)id, &room, &total) || total == 0)
            return (struct disk_lack){0};
        double margin = margin_of(total);
        weights += device->weight;
        rooms += (double)room;
        margins += margin;
        urgent = urgent || (double)room < margin / 2;
        if ((double)room >= margin)
            roomy++;
        else
            least = fmin(least, (margin - (double)room) / device->weight);
    }
    bool critical = rooms < margins / 2;
    /* The drives that are down may return with room, so the others count alone only when writes are about to fail. */
    if (weights_down > 0 && (!critical || weights_down >= weights))
        return (struct disk_lack){0};
    double missing =
        fmax(margins - rooms, roomy < policy_fragments(policy) && isfinite(least) ? least * weights : 0);
    if (missing <= 0)
        return (struct disk_lack){0};
    return (struct disk_lack){(uint64_t)(missing * policy->k / policy_fragments(policy)), urgent, critical};
}

uint64_t disk_measure_room(struct disk_service *s, uint16_t policy)
{
    struct room room = space_room_of(s, policy);

    return room.even < room.writable ? room.even : room.writable;
}

/* --- Admitting writes. --- */

void disk_expect_room(struct disk_service *s)
{
    blob_expect_room(s->o.blobs);
}

static uint64_t unstored_bytes(const struct disk *disk)
{
    uint64_t blocks = disk->space.direct_blocks;

    for (const struct draft *draft = disk->draft_first; draft; draft = draft->next)
        blocks += draft->written ? 0 : draft->blocks;
    return blocks * BLOCK_BYTES;
}

static bool data_lacks_room(const struct disk *disk)
{
    return disk->space.pack_refused || space_room(disk).writable <= unstored_bytes(disk);
}

bool space_is_full(const struct disk *disk)
{
    return disk->space.journal_refused_at || disk->space.abandoned || data_lacks_room(disk);
}

/* The reserve is the cleaner's. But a few unstored blocks can keep long journals, and once the cleaner has freed all it
 * can, journals that wait for a segment must take discards again. */
bool space_pack_may_use_reserve(const struct disk *disk)
{
    if (!disk->space.pack_refused)
        return false;
    if (unstored_bytes(disk) <=
        (uint64_t)disk->service->o.limits.draft_blocks * BLOCK_BYTES / FEW_BLOCKS_PART)
        return true;
    return disk->pack_now && !disk->cleaning && !clean_due(disk);
}

/* Batches commit in order, and a refused one cannot be withdrawn. A discard therefore makes room only after those
 * before it are in the journals. */
bool space_journal_may_use_reserve(const struct disk *disk)
{
    const struct space *space = &disk->space;

    if (space->discards == 0 || mutant(MUTANT_DISK_DISCARD_STUCK))
        return false;
    return space->journal_refused_at || space->abandoned || space->journal_uses_reserve;
}

/* The discard may make room, so the next writes are not refused at once. Small discards must not use up that
 * effect before a large one comes. */
void space_note_discard(struct disk *disk, uint64_t bytes)
{
    struct space *space = &disk->space;
    int64_t now = env_now(disk->service->env);
    bool larger = bytes >= smallest_draft(disk->service) && bytes >= 2 * space->discarded_bytes;

    if (space->discarded_at && now < space->discarded_at + DISCARD_WAIT_EVERY_S * NS_PER_S && !larger)
        return;
    space->discarded_at = now;
    space->discarded_bytes = bytes;
}

/* Only the journals' answer shows whether they have room. */
void space_note_append(struct disk *disk, const struct batch *batch)
{
    if (disk->space.zeroed_parts && batch->blocks && !disk->space.journal_uses_reserve &&
        !space_is_full(disk))
        disk->space.zeroed_parts = 0;
}

int space_refuse(struct error *err)
{
    counter_inc(disk_writes_no_space);
    return error_set(err, -ENOSPC, "the drives are full; delete or discard data, or add drives");
}

/* The journals and the map may be on other drives than the data. */
static bool room_may_come(const struct disk *disk, int64_t began)
{
    struct disk_service *s = disk->service;
    const struct blob_directory *d = &s->o.directory;

    if (blob_room_may_come(s->o.blobs, d->ring(d->ctx, disk_policy_current(s, disk->head.policy)), began))
        return true;
    return blob_room_may_come(s->o.blobs, s->o.index_ring(s->o.index_ring_ctx, s->replicas), began) &&
           !data_lacks_room(disk);
}

static bool wait_is_over(const struct disk *disk, int64_t began)
{
    int64_t now = env_now(disk->service->env);
    bool room_comes = disk->cleaning && now < disk->cleaner.progress_at + NS_PER_S;

    if (room_may_come(disk, began) && !disk->service->stopping && !disk->stopping)
        return false;
    return now - began >= (room_comes ? FULL_CLEANING_MS : FULL_MS) * NS_PER_MS;
}

bool space_waited_enough(struct disk *disk)
{
    struct space *space = &disk->space;
    int64_t now = env_now(disk->service->env);

    if (now - space->full_seen_at > FULL_MS * NS_PER_MS || space->full_since == 0)
        space->full_since = now;
    space->full_seen_at = now;
    return wait_is_over(disk, space->full_since) && !mutant(MUTANT_DISK_FULL_HANGS);
}

int space_await_room(struct disk *disk, struct error *err)
{
    int64_t discarded_at = disk->space.discarded_at; /* Later discards must not prolong this wait. */

    while (space_is_full(disk)) {
        draft_seal(disk);
        (void)clean_tick(disk);
        if (space_waited_enough(disk) && wait_is_over(disk, discarded_at))
            return space_refuse(err);
        int rc = disk->failed ? disk->failed : task_sleep(MEASURE_MS * NS_PER_MS);
        if (rc)
            return error_set(err, rc, "the disk can't take more now: %s", error_text(rc));
    }
    disk->space.full_since = 0;
    return 0;
}

/* All disks of the process share the rate. Returns how long the write has to wait. */
static int64_t delay_for(struct disk *disk, uint64_t bytes, uint64_t room)
{
    _Atomic int64_t *clock = &disk->service->first->admitted_until[disk->head.policy % POLICIES_MAX];

    return blob_book_write(clock, env_now(disk->service->env), bytes, room) - BURST_MS * NS_PER_MS;
}

int space_admit(struct disk *disk, uint32_t blocks, struct error *err)
{
    int rc = space_await_room(disk, err);

    if (rc)
        return rc;
    struct room room = space_room(disk);
    uint64_t draft_bytes = room.even / DRAFT_ROOM_PART, unstored = unstored_bytes(disk);
    /* Small segments spread more evenly over nearly full drives, and keep the journals short. */
    if (disk->draft_last &&
        disk->draft_last->blocks * (uint64_t)BLOCK_BYTES > draft_bytes + smallest_draft(disk->service))
        draft_seal(disk);
    uint64_t left = disk_measure_room(disk->service, disk->head.policy);
    int64_t delay = delay_for(disk, (uint64_t)blocks * BLOCK_BYTES, left > unstored ? left - unstored : 0);
    if (delay > 0) {
        counter_inc(disk_writes_slowed);
        rc = task_sleep(delay);
    }
    if (rc == 0)
        rc = clean_throttle(disk, blocks);
    if (rc)
        return error_set(err, rc, "the disk can't take more now: %s", error_text(rc));
    return space_await_room(disk, err); /* Other writes may have taken it meanwhile. */
}

/* The ends of unaligned discards must not stop a guest that is making room. But they are writes, and without
 * a limit they would fill the reserve that the journals and the cleaner need. */
bool space_excuse_zeroed_part(struct disk *disk)
{
    if (disk->space.zeroed_parts == ZEROED_PARTS_MAX)
        return false;
    disk->space.zeroed_parts++;
    return true;
}
