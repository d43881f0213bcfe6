/* Erases the entries that have expired or whose space is needed.
 *
 * An entry is marked first, in a transaction that excludes a restore. Its disks go next, and its record last. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/flow.h"
#include "base/log_event.h"
#include "base/loops.h"
#include "base/progress.h"
#include "compute/recycle/private.h"
#include "compute/server/life/life.h"
#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/reclaim.h"
#include "proxy/block/disk/usage.h"

COUNTER(bin_entries_evicted, "Entries of the recycle bin that were erased early because space ran short.");

enum {
    UPKEEP_MS = 250,
    EXPIRIES_AT_ONCE = 16,
    EVICTIONS_AT_ONCE = 256,
    UNREADABLE_MAX = 4,        /* Entries that one round passes over. */
    STALL_MS = 10 * 60 * 1000, /* An erasure that takes longer holds up no further eviction. */
    STALL_URGENT_MS = 30 * 1000,
    MEASURE_MS = 2000,      /* To read the size of a disk. */
    SETTLE_MS = 15 * 1000,  /* The drives show what an eviction has freed within this time. */
    SETTLE_URGENT_MS = 1500 /* The wait for that when half of the margin is used up. */
};

static const struct index_query oldest_first = {.kind = BIN_ENTRY, .order = INDEX_BY_AGE};

/* --- Erasing. --- */

int bin_begin_erasure(struct recycle_bin *bin, const struct mirror_record *record, const char *reason)
{
    struct arena arena;
    struct txn txn;
    int rc = -ENOMEM;

    assert(task_loop() == 0);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    Rs__BinEntry *entry = record_copy(&arena, record->message);
    if (entry) {
        entry->erasing = true;
        txn_begin(&txn, bin->mirror, &arena);
        txn_replace(&txn, record, &entry->base);
        txn.mirror = txn.also = &bin->nova->rest.mirror;
        txn_require(&txn, CONTROL_IF_MISSING, 0, "server/%s", entry->id);
        txn.mirror = bin->mirror;
        rc = txn_commit(&txn);
    }
    if (rc == 0)
        log_info("bin.erasing", "%s=%s project=%s reason=%s", entry->type, entry->id, entry->project_id,
                 reason);
    arena_done(&arena);
    return rc;
}

static bool is_erasing(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return BIN_ENTRY_OF(record)->erasing;
}

WAITS static int finish_erasure(void *ctx, const char *key, uint32_t tries, struct arena *arena,
                                struct error *err)
{
    struct recycle_bin *bin = ctx;
    const struct mirror_record *record = mirror_find(bin->mirror, BIN_ENTRY, key);
    struct txn txn;

    (void)tries;
    if (record == NULL || !BIN_ENTRY_OF(record)->erasing)
        return 0;
    task_set_job(FLOW_JOB_GARBAGE_COLLECTION, FLOW_BULK);
    const Rs__BinEntry *entry = record_copy(arena, record->message);
    int rc = entry ? 0 : -ENOMEM;
    for (size_t i = 0; rc == 0 && i < entry->n_disks; i++) {
        struct disk_id id = disk_id_of(entry->disks[i]->id);

        progress_begin(bin->rest.env, "erasure", "disk %s in the recycle bin", entry->disks[i]->id);
        rc = disk_purge(bin->nova->options.disks, &id, env_now(bin->rest.env) + STEP_MS * NS_PER_MS, err);
        progress_end(rc, err, PROGRESS_RETRY_S);
    }
    if (rc)
        return rc;
    if (env_wall_certain(bin->rest.env) / NS_PER_US < entry->expires_at)
        bin->evicted_at = env_now(bin->rest.env);
    txn_begin(&txn, bin->mirror, arena);
    txn_set(&txn, BIN_ENTRY, entry->id, NULL);
    MIRROR_EACH_BY(snapshot, bin->mirror, BIN_SNAPSHOT, "volume_id", entry->id)
        txn_replace(&txn, snapshot, NULL);
    rc = entry->server ? life_firmware_drop(&txn, entry->id) : 0;
    return rc ? rc : txn_commit(&txn);
}

/* --- Expiry. --- */

static bool may_erase(const struct recycle_bin *bin, const Rs__BinEntry *entry)
{
    return !entry->erasing && entry->expires_at && !bin_entry_is_pending(bin, entry);
}

WAITS static void expire_entries(struct recycle_bin *bin)
{
    for (int i = 0; i < EXPIRIES_AT_ONCE; i++) {
        const struct mirror_record *r = index_next(bin->mirror, &oldest_first, NULL);

        while (r && !may_erase(bin, BIN_ENTRY_OF(r)))
            r = index_next(bin->mirror, &oldest_first, r);
        if (!r || env_wall_certain(bin->rest.env) / NS_PER_US < BIN_ENTRY_OF(r)->expires_at ||
            bin_begin_erasure(bin, r, "expired"))
            return;
    }
}

/* --- Eviction. --- */

static const char *quota_of(const Rs__BinEntry *entry)
{
    return entry->server ? "instances" : "gigabytes";
}

static void count_entry(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__BinEntry *entry = (const Rs__BinEntry *)record;

    if (entry->erasing)
        mirror_add(adder, 1, "erasing");
    else
        mirror_add(adder, entry->server ? 1 : entry->size, "%s %s", quota_of(entry), entry->project_id);
    if (!entry->erasing && !entry->expires_at) /* A held entry keeps its space. */
        return;
    for (size_t i = 0; i < entry->n_disks; i++)
        mirror_add(adder, 1, "yielding %u", entry->disks[i]->policy % POLICIES_MAX);
}

static const struct mirror_counter entry_sums = {BIN_ENTRY, count_entry};

static int64_t resource_created_at(const Rs__BinEntry *entry)
{
    if (entry->server)
        return entry->server->created_at;
    return entry->volume ? entry->volume->created_at : 0;
}

/* A deletion frees the quota, so a member could create, fill and delete until all older entries are pushed out. Such
 * entries are short-lived, and add up to more than the quota. */
static bool is_churn(const struct recycle_bin *bin, const Rs__BinEntry *entry)
{
    struct rest *service = entry->server ? &bin->nova->rest : cinder_rest(bin->nova->options.cinder);

    if (entry->created_at - resource_created_at(entry) >= BIN_KEEP_US)
        return false;
    int64_t limit = rest_limit(&(struct rest_call){.rest = service, .mirror = &service->mirror},
                               entry->project_id, quota_of(entry));
    return limit >= 0 &&
           mirror_sum(bin->mirror, &entry_sums, "%s %s", quota_of(entry), entry->project_id) > limit;
}

struct eviction_round {
    struct disk_shortage shortages[POLICIES_MAX];
    uint64_t unreadable[UNREADABLE_MAX]; /* The creation revisions of entries that could not be evicted. */
    size_t unreadable_count;
};

static bool is_passed_over(const struct eviction_round *round, const struct mirror_record *record)
{
    for (size_t i = 0; i < round->unreadable_count; i++)
        if (round->unreadable[i] == record->create_revision)
            return true;
    return false;
}

static bool is_on_short_drives(const Rs__BinEntry *entry, const struct disk_shortage *shortages)
{
    for (size_t i = 0; i < entry->n_disks; i++)
        if (shortages[entry->disks[i]->policy % POLICIES_MAX].bytes)
            return true;
    return false;
}

/* The churn that was created last, or else the oldest entry. */
static const struct mirror_record *choose_victim(const struct recycle_bin *bin,
                                                 const struct eviction_round *round)
{
    const struct mirror_record *oldest = NULL, *churn = NULL;

    for (const struct mirror_record *r = NULL; (r = index_next(bin->mirror, &oldest_first, r));) {
        const Rs__BinEntry *entry = BIN_ENTRY_OF(r);

        if (!is_on_short_drives(entry, round->shortages) || !may_erase(bin, entry) ||
            is_passed_over(round, r))
            continue;
        if (oldest == NULL)
            oldest = r;
        if ((!churn || resource_created_at(entry) > resource_created_at(BIN_ENTRY_OF(churn))) &&
            is_churn(bin, entry))
            churn = r;
    }
    return churn ? churn : oldest;
}

/* May the last evictions still free space? */
static bool is_settling(const struct recycle_bin *bin, bool urgent)
{
    int64_t waited_ms = (env_now(bin->rest.env) - bin->evicted_at) / NS_PER_MS;

    if (mirror_sum(bin->mirror, &entry_sums, "erasing") > 0)
        return waited_ms < (urgent ? STALL_URGENT_MS : STALL_MS);
    return waited_ms < (urgent ? SETTLE_URGENT_MS : SETTLE_MS);
}

/* Policies mostly share their drives, so the parts of their shortages that are covered add up. */
static bool needs_eviction(struct recycle_bin *bin, struct disk_shortage ret_shortages[POLICIES_MAX])
{
    bool any = false, urgent = false;
    double covered = 0;

    for (uint32_t i = 0; i < POLICIES_MAX; i++) {
        ret_shortages[i] = disk_measure_shortage(bin->nova->options.disks, (uint16_t)i);
        if (ret_shortages[i].bytes == 0) {
            bin->evicted_bytes[i] = 0;
            continue;
        }
        any = true;
        urgent = urgent || ret_shortages[i].urgent;
        covered += (double)bin->evicted_bytes[i] / (double)ret_shortages[i].bytes;
    }
    if (is_settling(bin, urgent))
        return any && covered < 1;
    memset(bin->evicted_bytes, 0, sizeof bin->evicted_bytes);
    return any;
}

/* During an outage the sizes cannot be read, and an erasure would free nothing. Nothing is evicted then. */
WAITS static int evict_entry(struct recycle_bin *bin, const struct mirror_record *record, struct arena *arena)
{
    const Rs__BinEntry *entry = record_copy(arena, record->message);
    uint64_t revision = record->mod_revision, bytes[POLICIES_MAX] = {0};

    if (entry == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < entry->n_disks; i++) {
        struct disk_id id = disk_id_of(entry->disks[i]->id);
        struct disk_usage usage;
        int rc = disk_usage(bin->nova->options.disks, &id, env_now(bin->rest.env) + MEASURE_MS * NS_PER_MS,
                            &usage, NULL);

        if (rc == 0)
            bytes[usage.policy % POLICIES_MAX] +=
                usage.needed_bytes + usage.reclaimable_bytes + usage.changed_bytes;
        else if (attempt_may_pass(rc))
            return rc;
    }
    record = mirror_get(bin->mirror, BIN_ENTRY, entry->id);
    int rc =
        record && record->mod_revision == revision ? bin_begin_erasure(bin, record, "space") : -E_CONDITION;
    if (rc)
        return rc;
    for (size_t i = 0; i < POLICIES_MAX; i++)
        bin->evicted_bytes[i] += bytes[i];
    bin->evicted_at = env_now(bin->rest.env);
    counter_inc(bin_entries_evicted);
    log_event_with(LOG_EVENT(LOG_WARN, "bin.evicted", .kind = "entry", .id = entry->id,
                             .project = entry->project_id, .failed = true),
                   "type=%s", entry->type);
    return 0;
}

/* Uploads can use up the margin faster than evictions free it. The writers of every proxy therefore slow down and
 * wait while the bin has space to give on drives that are low. */
static void hold_writers(struct recycle_bin *bin)
{
    struct disk_service *disks = bin->nova->options.disks;

    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        if (mirror_sum(bin->mirror, &entry_sums, "yielding %u", i) > 0 &&
            disk_measure_shortage(disks, (uint16_t)i).low)
            disk_expect_room(disks);
}

WAITS static void evict_entries(struct recycle_bin *bin)
{
    struct eviction_round round = {0};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int i = 0; i < EVICTIONS_AT_ONCE && round.unreadable_count < UNREADABLE_MAX &&
                    needs_eviction(bin, round.shortages);
         i++) {
        const struct mirror_record *victim = choose_victim(bin, &round);

        if (victim == NULL)
            break;
        uint64_t revision = victim->create_revision;
        if (evict_entry(bin, victim, &arena))
            round.unreadable[round.unreadable_count++] = revision;
        arena_reset(&arena);
        hold_writers(bin); /* A round can outlast the hold. */
    }
    arena_done(&arena);
}

/* --- Start and stop. --- */

WAITS static void run_upkeep(void *arg)
{
    struct recycle_bin *bin = arg;

    while (task_sleep(UPKEEP_MS * NS_PER_MS) == 0) {
        if (bin->mirror->first[BIN_ENTRY] == NULL)
            continue;
        hold_writers(bin);
        if (!agent_works(bin->eraser))
            continue;
        evict_entries(bin);
        expire_entries(bin);
    }
}

int recycle_bin_start(const struct recycle_bin_options *options, struct recycle_bin **ret_bin,
                      struct error *err)
{
    struct recycle_bin *bin = calloc(1, sizeof *bin);

    if (bin == NULL)
        return error_set(err, -ENOMEM, "no memory");
    bin->options = *options;
    bin->nova = options->recovery->nova;
    rest_borrow(&bin->rest, &recycle_bin_api, cinder_rest(bin->nova->options.cinder));
    bin->rest.ctx = options->recovery;
    bin->mirror = bin->rest.borrowed;
    task_group_init(&bin->tasks, bin->rest.env->sched);
    const struct agent_options eraser = {.mirror = bin->mirror,
                                         .name = "recycle-bin",
                                         .kind = BIN_ENTRY,
                                         .alone = true,
                                         .wants = is_erasing,
                                         .make = finish_erasure,
                                         .ctx = bin};
    int rc = agent_start(&eraser, &bin->eraser);
    if (rc == 0)
        rc = task_spawn(bin->rest.env->sched, &bin->tasks, "bin.upkeep", run_upkeep, bin);
    if (rc) {
        recycle_bin_stop(bin);
        return error_set(err, rc, "the recycle bin cannot start: %s", error_text(rc));
    }
    *ret_bin = bin;
    return 0;
}

struct recycle_bin *recycle_bin_stop(struct recycle_bin *bin)
{
    if (bin == NULL)
        return NULL;
    task_group_close(&bin->tasks);
    agent_stop(bin->eraser);
    free(bin);
    return NULL;
}
