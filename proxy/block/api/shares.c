/* The volumes that are the disks of shares; see shares.h. */
#include "proxy/block/api/shares.h"

#include "base/log.h"
#include "proxy/block/api/backup_private.h"

enum { SNAPSHOT_S = SHARE_FROZEN_S - 10 };

void cinder_set_shares(struct cinder *cinder, const struct cinder_shares *shares)
{
    cinder->shares = shares;
}

bool cinder_is_of_share(const struct mirror_record *record)
{
    switch (record->kind) {
    case VOLUME:
        return VOLUME_OF(record)->share != NULL;
    case SNAPSHOT:
        return SNAPSHOT_OF(record)->of_share;
    case BACKUP:
        return BACKUP_OF(record)->of_share;
    case TYPE:
        return TYPE_OF(record)->for_shares;
    default:
        return record->kind == SHARE_NETWORK;
    }
}

bool cinder_share_holds_up(const Rs__CinderVolume *volume)
{
    return volume->share && volume->share->served &&
           (volume->job == RS__CINDER_JOB__CINDER_DELETE || volume->job == RS__CINDER_JOB__CINDER_REVERT);
}

int cinder_share_begin(struct rest_call *call, Rs__CinderVolume *volume, const char *network_id, bool blank)
{
    Rs__ShareSettings *share = record_new(call->arena, &rs__share_settings__descriptor);

    if (share == NULL)
        return rest_no_memory(call);
    share->network_id = rest_str(call, network_id);
    share->blank = blank;
    volume->share = share;
    return call->status;
}

/* The call may be the volume service's, as for a restore. */
int cinder_share_quota_take(struct rest_call *call, const char *project, int shares, int snapshots,
                            int64_t gigabytes)
{
    const struct cinder_shares *service = cinder_of(call)->shares;
    const struct rest_need needs[] = {
        {"shares", shares},
        {"snapshots", snapshots},
        {shares == 0 && snapshots ? "snapshot_gigabytes" : "gigabytes", gigabytes}};
    struct rest *own = call->rest;

    if (service == NULL)
        return rest_fail(call, 503, "The share service is starting. Try again.");
    call->rest = service->rest;
    rest_claim(call, project, needs, REST_COUNT(needs));
    call->rest = own;
    return call->status;
}

WAITS static int freeze(const struct cinder *cinder, const char *id, bool thaw, struct error *err)
{
    if (cinder->shares == NULL)
        return error_set(err, -E_UNAVAILABLE, "the share service does not run");
    return cinder->shares->freeze(cinder->shares->ctx, id, thaw, err);
}

int cinder_share_snapshot(struct cinder *cinder, const char *id, const struct disk_id *snapshot,
                          bool *ret_frozen, struct error *err)
{
    struct disk_service *disks = cinder->options.disks;
    const struct disk_id disk = disk_id_of(id);
    struct error why = {0};
    int freeze_rc = freeze(cinder, id, false, &why), rc = 0;
    bool is_unmounted = freeze_rc == -ENOENT;

    if (freeze_rc == 0 || is_unmounted || ret_frozen)
        rc = disk_snapshot(disks, &disk, snapshot, 1, env_now(cinder->options.env) + SNAPSHOT_S * NS_PER_S,
                           err);
    if (is_unmounted)
        return rc;
    /* After a failed freeze too: its answer may have been lost. */
    int thaw_rc = freeze(cinder, id, true, freeze_rc ? &(struct error){0} : &why);
    if (rc)
        return rc;
    if (ret_frozen)
        *ret_frozen = freeze_rc == 0 && thaw_rc == 0;
    if (freeze_rc == 0 && thaw_rc == 0)
        return 0;
    log_warn("share.not_frozen", "share=%s why=\"%s\"", id, why.text);
    if (ret_frozen)
        return 0;
    /* The next attempt would keep this one. */
    rc = disk_snapshot_delete(disks, &disk, snapshot, env_now(cinder->options.env) + SNAPSHOT_S * NS_PER_S,
                              err);
    return rc && rc != -ENOENT ? rc
                               : error_set(err, -E_UNAVAILABLE, "the share was not frozen: %.180s", why.text);
}
