/* proxy/block/api/volume_action.c - /volumes/ID/action: what can be done to a volume beside its fields. */
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/api/private.h"
#include "proxy/block/disk/reclaim.h"

enum { CLOSE_WAIT_MS = 4000, CLOSE_LOOK_MS = 100 };   /* For a client that has just disconnected. */

/* A volume that is in use grows, too, for clients that know it (3.42). */
int cinder_volume_extend(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);
    int64_t                     size = rest_number(call, "new_size", 0), limit;

    if (volume == NULL || cinder_service_check_frozen(call))
        return call->status;
    if (size <= volume->size)
        return rest_fail(call, 400, "Invalid input received: New size for extend must be greater than current size. (current: %lld, extended: "
                         "%lld).", (long long)volume->size, (long long)size);
    if (size > CINDER_SIZE_MAX)
        return rest_fail(call, 400, "Invalid input received: a volume has up to %d GB", CINDER_SIZE_MAX);
    if (!rest_is_word(call->version >= 42 ? "available in-use" : "available", slice_str(volume->status)))
        return rest_fail(call, 400, "Invalid volume: Volume %s status must be 'available' to extend, currently %s.", volume->id, volume->status);
    if (lazy_refuse_awaited(call, 400, volume->id))
        return call->status;
    limit = rest_limit(call, volume->project_id, "per_volume_gigabytes");
    if (limit >= 0 && size > limit)
        return rest_fail(call, 413, "Requested volume size %lldG is larger than maximum allowed limit %lldG.", (long long)size, (long long)limit);
    if (cinder_quota_claim(call, volume->project_id, volume->type_id, 0, 0, size - volume->size))
        return call->status;
    cinder_status_begin(volume, "extending");
    volume->job = RS__CINDER_JOB__CINDER_EXTEND;
    volume->request_id = rest_str(call, call->rq->trace);
    volume->new_size = size;
    return cinder_volume_put(call, record, volume);
}

int cinder_volume_readonly(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);

    if (volume == NULL)
        return call->status;
    if (strcmp(volume->status, "available") != 0)
        return rest_fail(call, 400, "Invalid volume: Volume %s status must be available to update readonly flag, but current status is: %s.",
                         volume->id, volume->status);
    if (rest_bool(call, "readonly", false) && cinder_lazy_refuse(cinder_of(call), call, 400, volume->id))
        return call->status;
    volume->readonly = rest_bool(call, "readonly", false) ? "True" : "False";
    return cinder_volume_put(call, record, volume);
}

int cinder_volume_bootable(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);

    if (volume == NULL)
        return call->status;
    volume->bootable = rest_bool(call, "bootable", false);
    return cinder_volume_put(call, record, volume);
}

/* Only the word changes, as an admin says who knows better; what was to be done about the volume is left. */
int cinder_volume_reset(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);
    char                       *status = rest_text(call, "status");

    if (volume == NULL)
        return call->status;
    if (rest_is_word("deleting error_deleting detaching", slice_str(status)))
        return rest_fail(call, 400, "Cannot reset-state to %s", status);
    if (strcmp(rest_text(call, "attach_status"), "detached") == 0)
        cinder_volume_detach(call, volume);
    if (strcmp(status, "in-use") == 0 && volume->n_attachments == 0)
        return rest_fail(call, 400, "Cannot reset-state to in-use because volume does not have any attachments.");
    if (rest_has(call, "migration_status"))
        volume->migration_status = strcmp(rest_text(call, "migration_status"), "none") == 0 ? "" : rest_text(call, "migration_status");
    if (status[0]) {
        cinder_retype_end(volume, false);
        volume->status = status;
        volume->new_size = 0;
        volume->job = RS__CINDER_JOB__CINDER_NOTHING;
    }
    return cinder_volume_put(call, record, volume);
}

/* A client needs no attachment to have a volume open. A share's host closes the disk for the job. Other errors are left to the job. */
WAITS static int refuse_open(struct rest_call *call)
{
    const struct mirror_record *record;
    const Rs__CinderVolume     *volume = cinder_volume_copy(call, &record);
    int64_t                     deadline = env_now(call->rest->env) + CLOSE_WAIT_MS * NS_PER_MS;

    if (volume == NULL || volume->share || strcmp(volume->status, "available") != 0)
        return call->status;
    struct disk_id disk = disk_id_of(volume->id);
    while (disk_check_closed(cinder_of(call)->options.disks, &disk, deadline + NS_PER_S, &(struct error) { 0 }) == -EBUSY)
        if (env_now(call->rest->env) >= deadline || task_sleep(CLOSE_LOOK_MS * NS_PER_MS))
            return rest_fail(call, 409, "Can't revert volume %s while an NBD client has it open. Disconnect the client first.", volume->id);
    return 0;
}

/* To the latest snapshot (3.40). */
WAITS int cinder_volume_revert(struct rest_call *call)
{
    const struct mirror_record *record, *latest = NULL, *r = NULL;
    Rs__CinderVolume           *volume = refuse_open(call) ? NULL : cinder_volume_copy(call, &record);
    const char                 *wanted = rest_text(call, "snapshot_id");

    if (volume == NULL)
        return call->status;
    while ((r = cinder_snapshot_of(call->mirror, volume->id, r)) != NULL)
        if (latest == NULL || SNAPSHOT_OF(r)->created_at > SNAPSHOT_OF(latest)->created_at)
            latest = r;
    if (latest == NULL)
        return rest_fail(call, 400, "Volume %s doesn't have any snapshots.", volume->id);
    if (strcmp(SNAPSHOT_OF(latest)->id, wanted) != 0)
        return rest_fail(call, 400, "Specified snapshot %s is None or not the latest one of volume %s.", wanted, volume->id);
    if (SNAPSHOT_OF(latest)->size != volume->size)
        return rest_fail(call, 400, "Can't revert volume %s to its latest snapshot %s. The volume size must be equal to the snapshot size.",
                         volume->id, wanted);
    if (strcmp(volume->status, "available") != 0 || strcmp(SNAPSHOT_OF(latest)->status, "available") != 0)
        return rest_fail(call, 409, "Can't revert volume %s to its latest snapshot %s. Volume's status must be 'available'.", volume->id, wanted);
    Rs__CinderSnapshot *snapshot = rest_copy(call, latest);
    if (snapshot == NULL)
        return call->status;
    rest_gate(call, volume->project_id);
    snapshot->status = "restoring";
    rest_put(call, latest, &snapshot->base);
    cinder_status_begin(volume, "reverting");
    volume->job = RS__CINDER_JOB__CINDER_REVERT;
    volume->request_id = rest_str(call, call->rq->trace);
    volume->revert_to = snapshot->id;
    return cinder_volume_put(call, record, volume);
}
