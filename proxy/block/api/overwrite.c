/* See overwrite.h. */
#include "proxy/block/api/overwrite.h"

#include "base/schedule/flow_usage.h"
#include "base/uuid.h"
#include "base/progress.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"

#define HELD "restoring-backup"

enum { RECORD_ARENA_BYTES = 4 * 1024 * 1024 };

/* --- Holds. --- */

bool cinder_volume_is_held(struct cinder *cinder, const char *id, const char *holder)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, id);

    return record && strcmp(VOLUME_OF(record)->status, HELD) == 0 &&
           strcmp(VOLUME_OF(record)->request_id, holder) == 0;
}

static int hold_volume(struct rest_call *call)
{
    const char *id = call->param[0], *holder = call->inside->trace;
    const struct mirror_record *record = mirror_get(call->mirror, VOLUME, id);

    if (record == NULL)
        return rest_fail(call, 404, "Volume %s could not be found.", id);
    if (VOLUME_OF(record)->share)
        return rest_fail(call, 400, "Share %s cannot be restored in place.", id);
    if (cinder_volume_is_held(cinder_of(call), id, holder))
        return 0;
    Rs__CinderVolume *v = rest_copy(call, record);
    if (v == NULL)
        return call->status;
    /* A restore of the control store turns a hold into "error". The holder still has writes to undo. */
    bool was_held = strcmp(v->status, "error") == 0 && strcmp(v->request_id, holder) == 0;
    if (v->job != RS__CINDER_JOB__CINDER_NOTHING ||
        !(was_held || rest_is_word("available in-use error_restoring", slice_str(v->status)))) {
        bool lasts = strncmp(v->status, "error", 5) == 0 ||
                     rest_is_word("deleting awaiting-transfer", slice_str(v->status));
        return rest_fail(call, lasts ? 400 : 409, "Volume %s has the status %s.", id, v->status);
    }
    /* A snapshot or clone that is still to be taken would get half-written contents. */
    rest_gate(call, v->project_id);
    for (const struct mirror_record *r = NULL; (r = cinder_snapshot_of(call->mirror, id, r));)
        if (SNAPSHOT_OF(r)->job == RS__CINDER_JOB__CINDER_CREATE)
            return rest_fail(call, 409, "A snapshot of volume %s is being made.", id);
    if (cinder_is_source(call->mirror, id))
        return rest_fail(call, 409, "A clone of volume %s is being made.", id);
    cinder_status_begin(v, HELD);
    v->request_id = rest_str(call, holder);
    return cinder_volume_put(call, record, v);
}

int cinder_volume_hold(struct cinder *cinder, const char *id, const char *holder, struct error *err)
{
    int rc =
        rest_inside(&cinder->rest, &(struct rest_inside){.trace = holder, .param = id}, hold_volume, err);

    return rc == -E_CONFLICT ? -EAGAIN : rc;
}

static int release_volume(struct rest_call *call)
{
    const bool *restored = call->inside->arg;

    if (!cinder_volume_is_held(cinder_of(call), call->param[0], call->inside->trace))
        return 0;
    const struct mirror_record *record = mirror_get(call->mirror, VOLUME, call->param[0]);
    Rs__CinderVolume *v = rest_copy(call, record);
    if (v == NULL)
        return call->status;
    if (*restored) /* An earlier restore's failure no longer matters. */
        v->previous_status = "";
    cinder_status_end(call->mirror, v);
    return cinder_volume_put(call, record, v);
}

int cinder_volume_release(struct cinder *cinder, const char *id, const char *holder, bool restored,
                          struct error *err)
{
    const struct rest_inside inside = {.trace = holder, .param = id, .arg = &restored};

    return rest_inside(&cinder->rest, &inside, release_volume, err);
}

/* --- Contents. --- */

WAITS static int zero_from(struct cinder *cinder, const struct disk_id *id, uint64_t offset,
                           struct error *err)
{
    int64_t deadline = env_now(cinder->options.env) + CINDER_JOB_MS * NS_PER_MS;
    struct disk *disk;
    int rc = disk_open(cinder->options.disks, id, NULL, 0, deadline, &disk, err);

    if (rc)
        return rc;
    if (disk_size(disk) > offset)
        rc = disk_zero(disk, offset, disk_size(disk) - offset, false, err);
    disk_close(disk);
    return rc;
}

WAITS static int write_backup(struct cinder *cinder, const Rs__CinderBackup *b, const struct disk_id *disk,
                              const struct backup_watch *watch, struct arena *arena, struct error *err)
{
    struct backup_access access;
    struct backup_info info;
    struct target_turn turn;
    char id[UUID_TEXT_MAX];
    struct flow former = task_set_job(FLOW_JOB_RESTORE, FLOW_BULK);

    uuid_text(disk->bytes, id);
    task_charge_volume(cinder->options.env, b->project_id, id);
    int rc = backup_access_open(cinder, b, &access, err);
    access.tools.rereads = true;
    if (rc == 0)
        rc = backup_look(&access.tools, &access.place, arena, &info, err);
    if (rc == 0) {
        rc = backup_await_reading(cinder, b, &info, &turn);
        access.tools.turn = &turn;
        /* The wait may have been long, so the watch is asked before the first write. */
        if (rc == 0)
            rc = watch->moved(watch->ctx, &(struct backup_progress){.settled = watch->settled});
        if (rc == 0)
            rc = backup_restore(&access.tools, &access.place,
                                slice_of(b->wrapped_key.data, b->wrapped_key.len), disk, watch, err);
        target_turn_end(&turn);
    }
    backup_access_close(&access);
    if (rc == 0)
        rc = zero_from(cinder, disk, info.size, err);
    task_set_flow(former);
    return rc;
}

int cinder_disk_take_backup(struct cinder *cinder, const char *disk_id, const char *backup_id,
                            const struct backup_watch *watch, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, backup_id);
    struct disk_id disk = disk_id_of(disk_id);
    struct arena arena;

    if (record == NULL || !backup_is_whole(BACKUP_OF(record)))
        return error_set(err, -ENOENT, "backup %s is gone or damaged", backup_id);
    arena_init(&arena, RECORD_ARENA_BYTES);
    const Rs__CinderBackup *b = record_copy(&arena, record->message);
    int rc = b ? write_backup(cinder, b, &disk, watch, &arena, err) : -ENOMEM;
    arena_done(&arena);
    /* The fault may be the disk's, so a verification decides whether the backup stays available. */
    if (backup_shows_damage(rc))
        (void)cinder_backup_verify(cinder, backup_id, &(struct error){0});
    return rc;
}
