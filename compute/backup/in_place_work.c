/* The agent of restores in place.
 *
 *   HOLDING ---> SAVING ---> WRITING ---> RELEASING ---> completed
 *      '-----------'-----------'--> UNDOING ---> RELEASING ---> error
 *
 * A disk is written only while it has a snapshot with the restore's ID, which keeps the old contents. Those snapshots go
 * when every disk has the new contents, or every disk has the old ones again, or somebody has begun to use one. */
#include "base/progress.h"
#include "compute/backup/private.h"
#include "compute/server/life/life.h"
#include "proxy/block/api/overwrite.h"
#include "proxy/block/disk/reclaim.h"

enum {
    STALLED_TRIES_MAX =
        60, /* Failures in a row. The server is off meanwhile, so it does not wait out a long outage. */
    PROGRESS_MS = 3000,
    PROGRESS_ARENA_BYTES = 1024 * 1024
};

bool in_place_wants(void *recovery, const struct mirror_record *record)
{
    (void)recovery;
    return RESTORE_OF(record)->step != IN_PLACE(DONE);
}

static int check_held(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    if (in_place_is_held(a, restore))
        return 0;
    return error_set(a->err, -EINVAL, "The server or volume was deleted, moved or reset during the restore.");
}

WAITS static int refresh_record(struct attempt *a, struct rest *service, const char *kind, const char *id)
{
    const char *key = arena_printf(a->arena, "%s%s/%s", service->mirror.prefix, kind, id);

    return key ? mirror_refresh(&service->mirror, slice_str(key)) : -ENOMEM;
}

WAITS static int refresh_holds(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    int rc =
        restore->server_id[0] ? refresh_record(a, &a->recovery->nova->rest, "server", restore->server_id) : 0;

    for (size_t i = 0; i < restore->n_volume_ids && rc == 0; i++)
        rc = refresh_record(a, cinder_rest(a->services->cinder), "volume", restore->volume_ids[i]);
    return rc;
}

/* --- The old contents. --- */

/* -ENOENT: the disk has no snapshot of this restore. */
WAITS static int find_old_contents(struct attempt *a, const Rs__RecoveryRestore *restore, size_t index,
                                   uint64_t *ret_size)
{
    struct disk_id id = disk_id_of(restore->disk_ids[index]), old = disk_id_of(restore->id);
    struct disk *disk;
    int rc = disk_open(a->services->disks, &id, &old, DISK_READ_ONLY, attempt_deadline(a), &disk, a->err);

    if (rc)
        return rc;
    *ret_size = disk_size(disk);
    disk_close(disk);
    return 0;
}

WAITS static int save_old_contents(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    struct disk_id old = disk_id_of(restore->id);
    int rc = 0;

    for (size_t i = 0; i < restore->n_disk_ids && rc == 0; i++) {
        struct disk_id id = disk_id_of(restore->disk_ids[i]);

        rc = check_held(a, restore);
        if (rc == 0)
            rc = disk_reclaim(a->services->disks, &id, attempt_deadline(a), a->err);
        if (rc == 0)
            rc = disk_snapshot(a->services->disks, &id, &old, 1, attempt_deadline(a), a->err);
    }
    return rc;
}

WAITS static int revert_disk(struct attempt *a, const char *disk_id, const char *snapshot_id)
{
    struct disk_id id = disk_id_of(disk_id), snapshot = disk_id_of(snapshot_id);
    int rc = disk_reclaim(a->services->disks, &id, attempt_deadline(a), a->err);

    return rc ? rc : disk_revert(a->services->disks, &id, &snapshot, attempt_deadline(a), a->err);
}

WAITS static int undo_writes(struct attempt *a, Rs__RecoveryRestore *restore)
{
    for (size_t i = 0; i < restore->n_disk_ids; i++) {
        uint64_t size;
        int rc = find_old_contents(a, restore, i, &size);

        /* Going back later would destroy what that user writes. The old contents were given up with the request. */
        if (rc == 0 && in_place_is_in_use(a, restore)) {
            restore->fail_reason = "A disk came into use during the restore, so the restore was not undone. "
                                   "The disks may hold a mix of old and saved contents. Restore them again.";
            return 0;
        }
        /* The holds may have been lost, and only a disk that no guest uses can go back. */
        if (rc == 0)
            rc = in_place_hold(a, restore);
        if (rc == 0)
            rc = revert_disk(a, restore->disk_ids[i], restore->id);
        if (rc && rc != -ENOENT)
            return rc;
    }
    return 0;
}

WAITS static int drop_old_contents(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    struct disk_id old = disk_id_of(restore->id);

    assert(restore->step == IN_PLACE(RELEASING));
    for (size_t i = 0; i < restore->n_disk_ids; i++) {
        struct disk_id id = disk_id_of(restore->disk_ids[i]);
        int rc = disk_snapshot_delete(a->services->disks, &id, &old, attempt_deadline(a), a->err);

        if (rc && rc != -ENOENT)
            return rc;
    }
    return 0;
}

/* --- The new contents. --- */

struct writing {
    struct attempt *a;
    Rs__RecoveryRestore *restore;
    int64_t noted_at;
    bool noting; /* Several tasks report parts. */
};

WAITS static int store_progress(void *ctx, const struct backup_progress *progress)
{
    struct writing *w = ctx;
    int64_t now = env_now(w->a->services->env);
    struct arena arena;

    if (!in_place_is_held(w->a, w->restore))
        return -E_GONE;
    progress_reach(progress->settled);
    if (w->noting || progress->settled <= w->restore->written_parts ||
        now - w->noted_at < PROGRESS_MS * NS_PER_MS)
        return 0;
    struct attempt own = *w->a; /* A large disk has more commits than the attempt's arena has room for. */
    arena_init(&arena, PROGRESS_ARENA_BYTES);
    own.arena = &arena;
    w->noting = true;
    w->restore->written_parts = progress->settled;
    int rc = attempt_commit(&own, NULL, &w->restore->base);
    w->noting = false;
    w->noted_at = now;
    w->a->revision = own.revision;
    w->a->tries = rc ? w->a->tries : 1;
    arena_done(&arena);
    return rc;
}

WAITS static int fill_disk(struct attempt *a, const Rs__RecoveryPart *part, Rs__RecoveryRestore *restore)
{
    const char *disk_id = restore->disk_ids[restore->written_disks];
    struct writing w = {.a = a, .restore = restore, .noted_at = env_now(a->services->env)};
    uint64_t size = 0;
    int rc = find_old_contents(a, restore, restore->written_disks, &size);

    if (rc == 0)
        rc = check_held(a, restore);
    if (rc)
        return rc;
    if (text_is(part->type, "image") || text_is(part->type, "backup")) {
        const struct backup_watch watch = {store_progress, &w, restore->written_parts};
        if (text_is(part->type, "image"))
            rc = cinder_disk_take_image(a->services->cinder, disk_id, part->id,
                                        life_policy(a->recovery->nova)->name, &watch, attempt_deadline(a),
                                        a->err);
        else
            rc = cinder_disk_take_backup(a->services->cinder, disk_id, part->id, &watch, a->err);
        return rc == -E_GONE ? check_held(a, restore) ?: -EAGAIN : rc;
    }
    /* Going back to a snapshot also goes back to its size, and the volume may have been extended since. */
    struct disk_id id = disk_id_of(disk_id);
    rc = revert_disk(a, disk_id, part->id);
    return rc ? rc : disk_resize(a->services->disks, &id, size, attempt_deadline(a), a->err);
}

WAITS static int write_disk(struct attempt *a, const Rs__RecoveryPart *part, Rs__RecoveryRestore *restore)
{
    progress_begin(a->services->env, "restore", "disk %s (restore %s)",
                   restore->disk_ids[restore->written_disks], restore->id);
    int rc = fill_disk(a, part, restore);
    progress_end(rc, a->err, PROGRESS_RETRY_S);
    return rc;
}

/* Disks that are sealed to the TPM open only with its state of their time, so both change in one transaction. The state
 * names no host, so the server's host replaces its files at the next start. */
WAITS static int put_saved_firmware(struct attempt *a, const Rs__RecoveryPoint *point,
                                    const Rs__RecoveryRestore *restore, struct txn *txn)
{
    Rs__RecoveryDocument *document = NULL;
    int rc = document_load(a->recovery, point, a->arena, &document, a->err);

    if (rc || document->firmware == NULL)
        return rc;
    document->firmware->host = "";
    const char *key = arena_printf(a->arena, FIRMWARE_KEY, restore->server_id);
    struct slice value = record_pack(a->arena, &document->firmware->base);
    if (key == NULL || value.data == NULL)
        return -ENOMEM;
    txn_put_foreign(txn, slice_str(key), value);
    return 0;
}

/* One disk at each call, and then the switch to the new contents. */
WAITS static int write_next(struct attempt *a, Rs__RecoveryRestore *restore)
{
    const struct mirror_record *record = mirror_get(&a->recovery->rest.mirror, POINT, restore->point_id);

    if (record == NULL || POINT_OF(record)->n_parts != restore->n_disk_ids)
        return error_set(a->err, -ENOENT, "The recovery point is gone.");
    const Rs__RecoveryPoint *point = record_copy(a->arena, record->message);
    if (point == NULL)
        return -ENOMEM;
    if (restore->written_disks < point->n_parts) {
        int rc = write_disk(a, point->parts[restore->written_disks], restore);
        if (rc)
            return rc;
        restore->written_disks++;
        restore->written_parts = 0;
        return attempt_commit(a, NULL, &restore->base);
    }
    struct txn *txn = attempt_txn(a);
    int rc = txn ? 0 : -ENOMEM;
    if (rc == 0 && restore->server_id[0])
        rc = put_saved_firmware(a, point, restore, txn);
    if (rc == 0)
        rc = check_held(a, restore);
    if (rc)
        return rc;
    restore->step = IN_PLACE(RELEASING);
    return attempt_commit(a, txn, &restore->base);
}

/* --- Steps. --- */

WAITS static int go_to(struct attempt *a, Rs__RecoveryRestore *restore, Rs__InPlaceStep step)
{
    restore->step = step;
    return attempt_commit(a, NULL, &restore->base);
}

static bool is_worth_another_try(const struct attempt *a, Rs__InPlaceStep step, int rc)
{
    if (rc == -ECANCELED || rc == -E_CONDITION)
        return true;
    if (!attempt_may_pass(rc) || rc == -ENOSPC || rc == -ENODEV)
        return false;
    return a->tries < (step == IN_PLACE(HOLDING) ? BUSY_TRIES_MAX : STALLED_TRIES_MAX);
}

WAITS static int go_forward(struct attempt *a, Rs__RecoveryRestore *restore)
{
    Rs__InPlaceStep step = restore->step;
    int rc;

    if (step == IN_PLACE(WRITING)) {
        rc = write_next(a, restore);
    } else {
        rc = step == IN_PLACE(HOLDING) ? in_place_hold(a, restore) : save_old_contents(a, restore);
        if (rc == 0)
            rc = go_to(a, restore, step == IN_PLACE(HOLDING) ? IN_PLACE(SAVING) : IN_PLACE(WRITING));
    }
    if (rc == 0 || is_worth_another_try(a, step, rc))
        return rc;
    restore->fail_reason = attempt_reason(a, rc);
    /* Before the first write, there is nothing to undo. */
    return go_to(a, restore, step == IN_PLACE(WRITING) ? IN_PLACE(UNDOING) : IN_PLACE(RELEASING));
}

WAITS static int finish_in_place(struct attempt *a, Rs__RecoveryRestore *restore)
{
    int rc = drop_old_contents(a, restore);

    if (rc == 0)
        rc = in_place_release(a, restore);
    if (rc)
        return rc;
    restore->status = restore->fail_reason[0] ? "error" : "completed";
    rc = go_to(a, restore, IN_PLACE(DONE));
    if (rc == 0)
        restore_count_end(restore);
    return rc;
}

int in_place_work(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct recovery *recovery = ctx;
    struct attempt a = {.recovery = recovery,
                        .agent = recovery->in_place,
                        .kind = RESTORE,
                        .key = key,
                        .tries = tries,
                        .arena = arena,
                        .err = err};
    Rs__RecoveryRestore *restore = attempt_open(&a);
    int rc;

    if (restore == NULL || restore->step == IN_PLACE(DONE))
        return 0;
    assert(restore->in_place && restore->written_disks <= restore->n_disk_ids);
    /* Another proxy may have made the holds a moment ago. */
    rc = in_place_is_held(&a, restore) ? 0 : refresh_holds(&a, restore);
    if (rc)
        return attempt_result(&a, rc);
    if (restore->step == IN_PLACE(RELEASING)) {
        rc = finish_in_place(&a, restore);
    } else if (restore->step == IN_PLACE(UNDOING)) {
        rc = undo_writes(&a, restore); /* No failure ends it. */
        if (rc == 0)
            rc = go_to(&a, restore, IN_PLACE(RELEASING));
    } else {
        rc = go_forward(&a, restore);
    }
    return attempt_result(&a, rc);
}
