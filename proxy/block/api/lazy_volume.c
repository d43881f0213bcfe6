/* proxy/block/api/lazy_volume.c - the agent that gives the new volume of a lazy restore its disk.
 *
 * A volume that cannot be lazy goes to the backup's own job, which restores it whole or says why not. */
#include "base/schedule/flow.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/block/disk/pinned.h"

enum { REFUSED_TRIES_MAX = 4 };

static const struct mirror_record *waiting_volume(const struct mirror *mirror, const char *id)
{
    const struct mirror_record *record = mirror_get(mirror, VOLUME, id);

    return record && strcmp(VOLUME_OF(record)->status, "restoring-backup") == 0 ? record : NULL;
}

static int open_volume(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, LAZY_RESTORE, call->param[0]);
    const struct mirror_record *volume = waiting_volume(call->mirror, call->param[0]);
    const struct backup_info *info = call->inside->arg;
    Rs__CinderLazyRestore *lazy = record && LAZY_OF(record)->makes_volume ? rest_copy(call, record) : NULL;

    if (lazy == NULL)
        return call->status;
    lazy->makes_volume = false;
    lazy->fail_reason = "";
    txn_replace(call->txn, record, &lazy->base);
    if (volume == NULL || info == NULL)
        return 0;
    Rs__CinderVolume *v = rest_copy(call, volume);
    if (v == NULL || backup_take_about(call->arena, info->about, v, true))
        return rest_no_memory(call);
    v->status = "available";
    return cinder_volume_put(call, volume, v);
}

static int hand_to_backup(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, LAZY_RESTORE, call->param[0]);
    const struct mirror_record *volume = waiting_volume(call->mirror, call->param[0]);

    if (record == NULL || !LAZY_OF(record)->makes_volume || volume == NULL)
        return 0;
    const struct mirror_record *backup = mirror_get(call->mirror, BACKUP, LAZY_OF(record)->backup_id);
    Rs__CinderVolume *v = rest_copy(call, volume);
    if (v == NULL)
        return call->status;
    if (backup && strcmp(BACKUP_OF(backup)->status, "restoring") == 0)
        return rest_fail(call, 409, "The backup is busy.");
    txn_replace(call->txn, record, NULL);
    if (backup && backup_is_whole(BACKUP_OF(backup)))
        return cinder_backup_fill(call, backup, v);
    v->status = "error_restoring";
    return cinder_volume_put(call, volume, v);
}

/* -EINVAL: the data would not fit. */
WAITS static int check_room(const struct backup_access *access, const struct disk_shape *shape,
                            struct error *err)
{
    uint64_t room = disk_measure_room(access->tools.disks, shape->policy), plain = 0, packed = 0;
    int rc = shape->size > room ? backup_measure(&access->tools, &access->place, &plain, &packed, err) : 0;

    return rc == 0 && (shape->compress ? packed : plain) > room ? -EINVAL : rc;
}

/* Only the record gets the disk of an earlier attempt filled, so it must stay. -E_GONE: there is no such disk. */
WAITS static int find_earlier_disk(struct cinder *cinder, const char *disk_id)
{
    struct disk_id id = disk_id_of(disk_id);
    struct disk_filler *filler = NULL;
    struct disk_pending pending;
    int rc = disk_filler_open(cinder->options.disks, &id, &filler, &pending, &(struct error){0});

    disk_filler_close(filler);
    return rc;
}

/* -EINVAL: the volume cannot be lazy. Readers and sharers of a disk do not wait for missing blocks. */
WAITS static int make_disk(struct cinder *cinder, Rs__CinderVolume *v, const struct lazy_source *source,
                           struct arena *arena, struct backup_info *ret_info, struct error *err)
{
    int rc = backup_look(&source->access.tools, &source->access.place, arena, ret_info, err);

    if (rc || (rc = backup_take_about(arena, ret_info->about, v, true)) != 0)
        return rc;
    if (find_earlier_disk(cinder, v->id) == 0)
        return 0;
    const struct policy *policy = cinder_policy_named(cinder, cinder_volume_policy(v));
    if (policy == NULL || !cinder_service_takes_volumes(&cinder->rest.mirror) || v->multiattach ||
        strcmp(v->readonly, "True") == 0 || (ret_info->encrypted && !cinder_volume_encrypted(v)))
        return -EINVAL;
    const struct disk_shape shape = {(uint64_t)v->size * GIB,    policy->index, v->compress,
                                     cinder_volume_encrypted(v), NULL,          NULL};
    rc = check_room(&source->access, &shape, err);
    return rc ? rc : lazy_disk_create(cinder, v->id, &shape, source->record->id, ret_info, err);
}

static bool is_final(int rc, uint32_t tries)
{
    if (rc == -E_FORBIDDEN || rc == -E_SYNTAX || rc == -E_TOO_NEW)
        return tries >= REFUSED_TRIES_MAX;
    return !cinder_may_pass(rc) || rc == -ENODEV;
}

WAITS static int make_volume(struct cinder *cinder, const Rs__CinderLazyRestore *lazy, uint32_t tries,
                             struct arena *arena, struct error *err)
{
    const struct mirror_record *volume = waiting_volume(&cinder->rest.mirror, lazy->id);
    struct rest_inside inside = {.param = lazy->id};
    struct lazy_source *source = NULL;
    struct backup_info info;

    if (volume == NULL) /* The fill finds out whether there is a disk. */
        return rest_inside(&cinder->rest, &inside, open_volume, err);
    Rs__CinderVolume *v = record_copy(arena, volume->message);
    int rc = v ? lazy_source_take(cinder, lazy->backup_id, &source, err) : -ENOMEM;
    if (rc == 0)
        rc = make_disk(cinder, v, source, arena, &info, err);
    lazy_source_give(cinder, source, rc);
    if (rc && (!is_final(rc, tries) || find_earlier_disk(cinder, lazy->id) != -E_GONE)) {
        lazy_store_failure(cinder, lazy->id, tries, rc, err);
        return rc;
    }
    inside.arg = &info;
    rc = rest_inside(&cinder->rest, &inside, rc ? hand_to_backup : open_volume, err);
    return rc == -E_CONFLICT ? -EAGAIN : rc;
}

int lazy_make_volume(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct cinder *cinder = ctx;
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, LAZY_RESTORE, key);
    struct arena large; /* The agent's has no room for a volume with all its metadata. */

    if (record == NULL || !LAZY_OF(record)->makes_volume)
        return 0;
    const Rs__CinderLazyRestore *lazy = record_copy(arena, record->message);
    task_set_job(FLOW_JOB_RESTORE, FLOW_INTERACTIVE);
    arena_init(&large, LAZY_ARENA_BYTES);
    int rc = lazy ? make_volume(cinder, lazy, tries, &large, err) : -ENOMEM;
    arena_done(&large);
    return rc;
}
