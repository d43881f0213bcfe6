/* Erases entries, also those that have expired, and turns the bin of an upgraded cloud on.
 *
 * An entry is marked first, in a transaction that excludes a restore. Its disks go next, and its record last. */
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "base/loops.h"
#include "base/progress.h"
#include "compute/recycle/private.h"
#include "compute/server/life/life.h"
#include "proxy/block/disk/reclaim.h"

enum { UPKEEP_MS = 250, EXPIRIES_AT_ONCE = 16 };

static const struct index_query oldest_first = {.kind = BIN_ENTRY, .order = INDEX_BY_AGE};

/* --- Erasing. --- */

int bin_begin_erasure(struct recycle_bin *bin, const struct mirror_record *record, enum erasure_reason reason)
{
    static const char *const reasons[] = {
        [ERASURE_BY_ADMIN] = "admin", [ERASURE_AT_EXPIRY] = "expired", [ERASURE_FOR_SPACE] = "space"};
    struct arena arena;
    struct txn txn;
    int rc = -ENOMEM;

    assert(task_loop() == 0);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    Rs__BinEntry *entry = record_copy(&arena, record->message);
    if (entry) {
        entry->erasing = true;
        entry->evicted_at = reason == ERASURE_FOR_SPACE ? env_wall(bin->rest.env) / NS_PER_US : 0;
        txn_begin(&txn, bin->mirror, &arena);
        txn_replace(&txn, record, &entry->base);
        txn.mirror = txn.also = &bin->nova->rest.mirror;
        txn_require(&txn, CONTROL_IF_MISSING, 0, "server/%s", entry->id);
        txn.mirror = bin->mirror;
        rc = txn_commit(&txn);
    }
    if (rc == 0)
        log_info("bin.erasing", "%s=%s project=%s reason=%s", entry->type, entry->id, entry->project_id,
                 reasons[reason]);
    arena_done(&arena);
    return rc;
}

static bool is_erasing(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return BIN_ENTRY_OF(record)->erasing && !bin_entry_is_notice(BIN_ENTRY_OF(record));
}

/* An entry that was erased early stays as a notice for its project and for health. */
static void drop_entry(struct txn *txn, const struct mirror_record *record)
{
    const Rs__BinEntry *entry = BIN_ENTRY_OF(record);
    Rs__BinEntry notice = *entry;

    notice.n_disks = notice.n_ports = 0;
    notice.volume = NULL;
    notice.server = NULL;
    notice.networking = NULL;
    txn_replace(txn, record, entry->evicted_at ? &notice.base : NULL);
}

WAITS static int finish_erasure(void *ctx, const char *key, uint32_t tries, struct arena *arena,
                                struct error *err)
{
    struct recycle_bin *bin = ctx;
    const struct mirror_record *record = mirror_find(bin->mirror, BIN_ENTRY, key);
    struct txn txn;

    (void)tries;
    if (record == NULL || !is_erasing(bin, record))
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
    record = mirror_find(bin->mirror, BIN_ENTRY, key);
    if (record == NULL || !is_erasing(bin, record))
        return 0;
    if (env_wall_certain(bin->rest.env) / NS_PER_US < entry->expires_at)
        bin->evicted_at = env_now(bin->rest.env);
    txn_begin(&txn, bin->mirror, arena);
    drop_entry(&txn, record);
    MIRROR_EACH_BY(snapshot, bin->mirror, BIN_SNAPSHOT, "volume_id", entry->id)
        txn_replace(&txn, snapshot, NULL);
    rc = entry->server ? life_firmware_drop(&txn, entry->id) : 0;
    return rc ? rc : txn_commit(&txn);
}

/* --- Expiry. --- */

static bool may_erase(const struct recycle_bin *bin, const Rs__BinEntry *entry)
{
    return (!entry->erasing || bin_entry_is_notice(entry)) && entry->expires_at &&
           !bin_entry_is_pending(bin, entry);
}

WAITS static void expire_entries(struct recycle_bin *bin)
{
    for (int i = 0; i < EXPIRIES_AT_ONCE; i++) {
        const struct mirror_record *r = index_next(bin->mirror, &oldest_first, NULL);

        while (r && !may_erase(bin, BIN_ENTRY_OF(r)))
            r = index_next(bin->mirror, &oldest_first, r);
        if (!r || env_wall_certain(bin->rest.env) / NS_PER_US < BIN_ENTRY_OF(r)->expires_at ||
            bin_begin_erasure(bin, r, ERASURE_AT_EXPIRY))
            return;
    }
}

/* --- Start and stop. --- */

/* Only a cloud that release 0.4 or an earlier one formed lacks the setting. 'bin off' stores one, which stays. */
WAITS static void enable_by_default(struct recycle_bin *bin)
{
    struct arena arena;
    struct txn txn;

    if (mirror_find(bin->mirror, BIN_SETTINGS, BIN_SETTINGS_KEY) ||
        !bin->options.all_upgraded(bin->options.ctx))
        return;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, bin->mirror, &arena);
    txn_require(&txn, CONTROL_IF_MISSING, 0, BIN_SETTINGS_KEY);
    bin_put_enabled(&txn, true);
    if (txn_commit(&txn) == 0)
        log_info("bin.enabled", "reason=upgrade");
    arena_done(&arena);
}

WAITS static void run_upkeep(void *arg)
{
    struct recycle_bin *bin = arg;

    while (task_sleep(UPKEEP_MS * NS_PER_MS) == 0) {
        enable_by_default(bin);
        if (bin->mirror->first[BIN_ENTRY] == NULL)
            continue;
        bin_hold_writers(bin);
        if (!agent_works(bin->eraser))
            continue;
        bin_evict_entries(bin);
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
    bin->sizes = json_object();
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
    json_decref(bin->sizes);
    free(bin);
    return NULL;
}
