/* admin/backup/recover/disaster_early.c - starts the servers that were running, on lazy disks, before anything else comes back. */
#include "admin/backup/recover/disaster_private.h"
#include "base/schedule/flow.h"
#include "compute/server/server.h"
#include "proto/cinder.pb-c.h"
#include "proto/cinder_backup.pb-c.h"
#include "proxy/block/api/lazy_restore.h"

/* '*ret' is NULL if the volume is no longer wanted. */
WAITS static int read_wanted(struct returning *r, const char *id, Rs__CinderVolume **ret,
                             struct stored_record *ret_stored)
{
    return disaster_read(r, DISASTER_WANTED "volume/", id, &rs__cinder_volume__descriptor, ret, ret_stored);
}

/* -ENOTSUP: the disk has to be whole first. A CD-ROM needs its image, and only a disk's one writer waits for blocks. */
WAITS static int check_lazy(struct returning *r, const Rs__NovaDisk *disk)
{
    Rs__CinderVolume *v = NULL;
    struct stored_record stored;

    if (disk->volume_id[0] == '\0')
        return strcmp(disk->kind, "iso") == 0 ? -ENOTSUP : 0;
    int rc = read_wanted(r, disk->volume_id, &v, &stored);
    return v && (v->multiattach || strcmp(v->readonly, "True") == 0) ? -ENOTSUP : rc;
}

WAITS static int return_volume(struct returning *server, const char *id)
{
    Rs__CinderVolume *v = NULL;
    struct stored_record wanted;
    int rc = read_wanted(server, id, &v, &wanted);

    if (rc || v == NULL)
        return rc;
    struct returning r = *server;
    arena_init(&r.arena, PROTECTION_ARENA);
    r.kind = "volume";
    r.id = id;
    r.saved = record_pack(&r.arena, &v->base);
    rc = r.saved.data ? disaster_volume(&r) : -ENOMEM;
    server->err = r.err;
    arena_done(&r.arena);
    return rc ? rc : disaster_write(server, &wanted, NULL);
}

bool disaster_boots(const Rs__NovaServer *saved)
{
    return saved->wants_power && !rest_is_word("paused suspended rescued", slice_str(saved->vm_state));
}

int disaster_start_early(struct returning *r)
{
    const Rs__NovaServer *saved = RECORD_UNPACK(&r->arena, rs__nova_server, r->saved);
    Rs__NovaServer *server = NULL;
    struct stored_record stored;

    if (saved == NULL)
        return -ENOMEM;
    if (!disaster_boots(saved) || r->gives_up)
        return 0;
    int rc = disaster_read(r, "nova/server/", r->id, &rs__nova_server__descriptor, &server, &stored);
    if (rc || server == NULL || server->job || server->fault == NULL ||
        strcmp(server->fault->message, DISASTER_SERVER_FAULT) != 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < saved->n_disks; i++)
        rc = check_lazy(r, saved->disks[i]);
    if (rc)
        return rc == -ENOTSUP ? 0 : rc;
    r->lazy = true;
    struct flow former = task_set_class(FLOW_INTERACTIVE); /* Ahead of the fills of earlier servers. */
    for (size_t i = 0; rc == 0 && i < saved->n_disks; i++)
        rc = saved->disks[i]->volume_id[0] ? return_volume(r, saved->disks[i]->volume_id) : 0;
    if (rc == 0)
        rc = disaster_server(r);
    task_set_flow(former);
    return rc;
}

/* No older backup stands in, since the guest may have written to the disk. The older ones stay for its owner. */
WAITS static int report_incomplete(struct returning *r, const char *name, const Rs__CinderLazyRestore *lazy)
{
    const char *why =
        arena_printf(&r->arena, "it lacks blocks of backup %s: %s", lazy->backup_id, lazy->fail_reason);
    int rc = why ? recovery_keep_points(r->cloud->services->recovery, lazy->id) : -ENOMEM;

    return rc ? rc
              : disaster_report(r, &(struct finding){"disk-of-server", lazy->id, name, "incomplete"}, why);
}

WAITS static int await_fill(struct returning *r, const char *name, const char *disk_id)
{
    Rs__CinderLazyRestore *lazy = NULL;
    struct stored_record stored;
    int rc =
        disaster_read(r, CINDER_LAZY_PREFIX, disk_id, &rs__cinder_lazy_restore__descriptor, &lazy, &stored);

    if (rc || lazy == NULL || (rc = disaster_count_fill(r, disk_id, lazy->done_bytes)) != 0)
        return rc;
    if (lazy->fail_reason[0] == '\0')
        return -EAGAIN;
    if (lazy->damaged || r->gives_up)
        return report_incomplete(r, name, lazy);
    return error_set(&r->err, lazy->no_room ? -ENOSPC : -E_UNAVAILABLE, "%s", lazy->fail_reason);
}

int disaster_await_fills(struct returning *r)
{
    const Rs__NovaServer *saved = RECORD_UNPACK(&r->arena, rs__nova_server, r->saved);
    int result = saved ? 0 : -ENOMEM;

    for (size_t i = 0; (result == 0 || result == -EAGAIN) && i < saved->n_disks; i++) {
        const Rs__NovaDisk *disk = saved->disks[i];
        int rc = await_fill(r, saved->name, disk->volume_id[0] ? disk->volume_id : disk->disk_id);

        result = rc ? rc : result;
    }
    return result;
}

bool disaster_starts_early(const json_t *state)
{
    return !json_is_true(json_object_get(state, "no_early_start"));
}
