/* proxy/block/api/lazy_wait.c - see lazy_wait.h. */
#include "proxy/block/api/lazy_wait.h"

#include <assert.h>

#include "proxy/block/api/group.h"
#include "proxy/block/api/lazy_private.h"

static const char *disk_of_volume_job(const Rs__CinderVolume *v)
{
    if (v->job == RS__CINDER_JOB__CINDER_CREATE)
        return v->source_volid;
    return v->job == RS__CINDER_JOB__CINDER_RETYPE ? v->id : "";
}

static const char *disk_of_backup_job(const Rs__CinderBackup *b)
{
    return backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE ? b->volume_id : "";
}

/* A damaged disk decides, since no wait would help. */
static int check_group(const struct cinder *cinder, const struct mirror_record *record, struct error *why)
{
    const struct mirror *mirror = &cinder->rest.mirror;
    const struct mirror_record *r = NULL;
    int result = 0;

    while (result != -E_CORRUPT) {
        r = record->kind == GROUP ? group_volume(mirror, GROUP_OF(record)->id, r)
                                  : group_snapshot_part(mirror, GROUP_SNAPSHOT_OF(record)->id, r);
        if (r == NULL)
            break;
        const char *disk_id = r->kind == VOLUME ? VOLUME_OF(r)->source_volid : SNAPSHOT_OF(r)->volume_id;
        int rc = cinder_lazy_check(cinder, disk_id, why);
        result = rc ? rc : result;
    }
    return result;
}

int lazy_check_job(const struct cinder *cinder, const struct mirror_record *record, struct error *why)
{
    if (cinder->rest.mirror.first[LAZY_RESTORE] == NULL)
        return 0;
    switch (record->kind) {
    case VOLUME:
        return cinder_lazy_check(cinder, disk_of_volume_job(VOLUME_OF(record)), why);
    case SNAPSHOT:
        if (SNAPSHOT_OF(record)->job != RS__CINDER_JOB__CINDER_CREATE)
            return 0;
        return cinder_lazy_check(cinder, SNAPSHOT_OF(record)->volume_id, why);
    case BACKUP:
        return cinder_lazy_check(cinder, disk_of_backup_job(BACKUP_OF(record)), why);
    case GROUP:
        return GROUP_OF(record)->job == RS__CINDER_GROUP_JOB__GROUP_CLONE ? check_group(cinder, record, why)
                                                                          : 0;
    default:
        assert(record->kind == GROUP_SNAPSHOT);
        if (GROUP_SNAPSHOT_OF(record)->job != RS__CINDER_GROUP_JOB__GROUP_SNAP)
            return 0;
        return check_group(cinder, record, why);
    }
}

bool lazy_job_waits(const struct cinder *cinder, const struct mirror_record *record)
{
    return lazy_check_job(cinder, record, NULL) == -EAGAIN;
}

int lazy_refuse_damaged(struct rest_call *call, const char *disk_id)
{
    if (cinder_lazy_check(cinder_of(call), disk_id, NULL) != -E_CORRUPT)
        return 0;
    return cinder_lazy_refuse(cinder_of(call), call, 400, disk_id);
}

bool lazy_is_awaited(const struct cinder *cinder, const char *volume_id)
{
    const struct mirror *mirror = &cinder->rest.mirror;

    if (cinder_lazy_check(cinder, volume_id, NULL) != -EAGAIN)
        return false;
    MIRROR_EACH_BY(r, mirror, SNAPSHOT, "volume_id", volume_id)
        if (strcmp(SNAPSHOT_OF(r)->status, "creating") == 0)
            return true;
    MIRROR_EACH_BY(r, mirror, VOLUME, "source_volid", volume_id)
        if (strcmp(VOLUME_OF(r)->status, "creating") == 0)
            return true;
    return false;
}

int lazy_refuse_awaited(struct rest_call *call, int status, const char *volume_id)
{
    if (!lazy_is_awaited(cinder_of(call), volume_id))
        return 0;
    return rest_fail(
        call, status,
        "Invalid volume: Volume %s is still being restored, and a snapshot or clone waits for it.",
        volume_id);
}

/* --- The end of a wait. --- */

static void wake_if_ended(void *ctx, const char *key)
{
    struct cinder *cinder = ctx;
    struct agent *const agents[] = {cinder->volumes,       cinder->copies,          cinder->snapshots,
                                    cinder->groups,        cinder->group_snapshots, cinder->backup_saves,
                                    cinder->sealed_backups};

    /* Without a key, each agent looks at all records by itself. */
    if (key == NULL || !slice_starts(slice_str(key), SLICE("lazy/")) ||
        cinder_lazy_check(cinder, key + strlen("lazy/"), NULL) == -EAGAIN)
        return;
    for (size_t i = 0; i < REST_COUNT(agents); i++)
        agent_look(agents[i]);
}

void lazy_wake_jobs(void *arg)
{
    struct cinder *cinder = arg;
    struct mirror_listener listener = {.changed = wake_if_ended, .ctx = cinder};
    struct event never = {0};

    mirror_listen(&cinder->rest.mirror, &listener);
    wake_if_ended(cinder, "lazy/"); /* A fill may have ended since the agents started. */
    (void)event_wait(&never, TASK_FOREVER);
    mirror_unlisten(&cinder->rest.mirror, &listener);
}
