/* Keeps guests and requests away from the disks that a restore in place overwrites.
 *
 * Each server that has one of the disks is stopped, and gets a task state without a job, as in capture.c. Each volume gets a
 * status. The request ID in both records says which restore holds them. */
#include "compute/backup/private.h"
#include "proxy/block/api/lazy_restore.h"
#include "proxy/block/api/overwrite.h"

#define HOLD_TASK "restoring"

static bool has_overwritten_disk(const Rs__NovaServer *s, const Rs__RecoveryRestore *restore)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (in_place_overwrites(restore, s->disks[i]->disk_id))
            return true;
    return false;
}

static bool server_is_held(const Rs__NovaServer *s, const char *holder)
{
    return s->job == RS__NOVA_JOB__NOVA_NOTHING && text_is(s->task_state, HOLD_TASK) &&
           text_is(s->request_id, holder);
}

/* The next server that has one of the disks, after 'r'. NULL: none. */
static const struct mirror_record *next_user(const struct recovery *recovery,
                                             const Rs__RecoveryRestore *restore,
                                             const struct mirror_record *r)
{
    do
        r = mirror_by(&recovery->nova->rest.mirror, SERVER, "project_id", restore->project_id, r);
    while (r && !has_overwritten_disk(SERVER_OF(r), restore));
    return r;
}

static uint32_t count_attached(const struct recovery *recovery, const Rs__RecoveryRestore *restore,
                               const char *volume_id)
{
    uint32_t count = 0;

    for (const struct mirror_record *r = NULL; (r = next_user(recovery, restore, r));)
        for (size_t i = 0; i < SERVER_OF(r)->n_disks; i++)
            count += text_is(SERVER_OF(r)->disks[i]->volume_id, volume_id);
    return count;
}

static int check_stopped(const Rs__NovaServer *s, struct error *err)
{
    if (s->task_state[0] || s->job != RS__NOVA_JOB__NOVA_NOTHING)
        return error_set(err, -EAGAIN, "Server %s is busy: %s.", s->id, s->task_state);
    if (!text_is(s->vm_state, "stopped"))
        return error_set(err, -EINVAL,
                         "Server %s is %s. Stop it first: a restore in place overwrites its disk.", s->id,
                         s->vm_state);
    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->volume_id[0] && s->disks[i]->state != RS__NOVA_PART_STATE__NOVA_ATTACHED)
            return error_set(err, -EAGAIN, "A disk of server %s is being attached or detached.", s->id);
    return 0;
}

int in_place_check_users(const struct recovery *recovery, const Rs__RecoveryRestore *restore,
                         const char *holder, struct arena *arena, struct error *err)
{
    for (size_t i = 0; i < restore->n_disk_ids; i++)
        if (cinder_lazy_check(recovery->nova->options.cinder, restore->disk_ids[i], err))
            return -EINVAL; /* No snapshot could keep its old contents. */
    for (const struct mirror_record *r = NULL; (r = next_user(recovery, restore, r));) {
        int rc = server_is_held(SERVER_OF(r), holder) ? 0 : check_stopped(SERVER_OF(r), err);
        if (rc)
            return rc;
    }
    for (size_t i = 0; i < restore->n_volume_ids; i++) {
        struct cinder_volume volume;
        int rc = cinder_volume_get(recovery->nova->options.cinder, restore->volume_ids[i], arena, &volume);

        if (rc == -ENOENT)
            continue;
        if (rc)
            return rc;
        if (!text_is(volume.project, restore->project_id))
            return error_set(err, -EINVAL, "Volume %s belongs to another project now.", volume.id);
        if (volume.attachments > count_attached(recovery, restore, volume.id))
            return error_set(
                err, -EINVAL,
                "Volume %s is attached to something other than a server of the project. Detach it first.",
                volume.id);
    }
    return 0;
}

static const struct mirror_record *first_not_held(const struct attempt *a, const Rs__RecoveryRestore *restore)
{
    const struct mirror_record *r = next_user(a->recovery, restore, NULL);

    while (r && server_is_held(SERVER_OF(r), a->trace))
        r = next_user(a->recovery, restore, r);
    return r;
}

int in_place_hold(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    int rc = in_place_check_users(a->recovery, restore, a->trace, a->arena, a->err);

    /* Each commit waits, so the search begins anew. */
    for (const struct mirror_record *r; rc == 0 && (r = first_not_held(a, restore));) {
        rc = check_stopped(SERVER_OF(r), a->err);
        if (rc == 0)
            rc = capture_set_task(a, r, HOLD_TASK, NULL);
    }
    for (size_t i = 0; i < restore->n_volume_ids && rc == 0; i++) {
        rc = cinder_volume_hold(a->services->cinder, restore->volume_ids[i], a->trace, a->err);
        rc = rc == -ENOENT ? 0 : rc;
    }
    /* A volume may have been attached between the first check and its hold. */
    if (rc == 0)
        rc = in_place_check_users(a->recovery, restore, a->trace, a->arena, a->err);
    return rc == 0 && first_not_held(a, restore) ? -EAGAIN : rc;
}

bool in_place_is_in_use(const struct attempt *a, const Rs__RecoveryRestore *restore)
{
    for (const struct mirror_record *r = NULL; (r = next_user(a->recovery, restore, r));)
        if (!text_is(SERVER_OF(r)->vm_state, "stopped") && !text_is(SERVER_OF(r)->vm_state, "error"))
            return true;
    for (size_t i = 0; i < restore->n_volume_ids; i++) {
        struct cinder_volume volume;

        if (cinder_volume_get(a->services->cinder, restore->volume_ids[i], a->arena, &volume) == 0 &&
            (!text_is(volume.project, restore->project_id) ||
             volume.attachments > count_attached(a->recovery, restore, volume.id)))
            return true;
    }
    return false;
}

bool in_place_is_held(const struct attempt *a, const Rs__RecoveryRestore *restore)
{
    const struct mirror_record *server =
        mirror_get(&a->recovery->nova->rest.mirror, SERVER, restore->server_id);

    if (restore->server_id[0] && !(server && server_is_held(SERVER_OF(server), a->trace)))
        return false;
    for (size_t i = 0; i < restore->n_volume_ids; i++)
        if (!cinder_volume_is_held(a->services->cinder, restore->volume_ids[i], a->trace))
            return false;
    return first_not_held(a, restore) == NULL;
}

static const struct mirror_record *first_held(const struct attempt *a, const Rs__RecoveryRestore *restore)
{
    MIRROR_EACH_BY(r, &a->recovery->nova->rest.mirror, SERVER, "project_id", restore->project_id)
        if (server_is_held(SERVER_OF(r), a->trace))
            return r;
    return NULL;
}

int in_place_release(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    bool restored = restore->fail_reason[0] == '\0';
    int rc = 0;

    for (size_t i = 0; i < restore->n_volume_ids && rc == 0; i++)
        rc = cinder_volume_release(a->services->cinder, restore->volume_ids[i], a->trace, restored, a->err);
    for (const struct mirror_record *r; rc == 0 && (r = first_held(a, restore));)
        rc = capture_set_task(a, r, "", NULL);
    return rc;
}
