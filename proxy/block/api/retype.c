/* proxy/block/api/retype.c - os-retype: gives a volume another type, and migrates its data if the type
 * stores it differently. The volume stays usable throughout.
 *
 * The record names the new type from the start, so that quotas count it and the type cannot change. Clients
 * see the old type until the data has moved. */
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/api/private.h"

/* The project's totals do not change, only its use of the new type. */
static int claim_quota(struct rest_call *call, const Rs__CinderVolume *volume, const Rs__CinderType *type)
{
    const struct rest_need needs[] = {
        {rest_str(call, arena_printf(call->arena, "volumes_%s", type->name)), 1},
        {rest_str(call, arena_printf(call->arena, "gigabytes_%s", type->name)), volume->size},
    };

    return rest_claim(call, volume->project_id, needs, REST_COUNT(needs)) ? call->status : 0;
}

static int check(struct rest_call *call, const Rs__CinderVolume *volume, const Rs__CinderType *type)
{
    if (!rest_is_word("available in-use", slice_str(volume->status)) ||
        strcmp(volume->type_id, type->id) == 0)
        return rest_fail(call, 400,
                         "Invalid volume: Retype needs volume to be in available or in-use state, and the "
                         "requested type has to be different from the volume's.");
    if (volume->multiattach != cinder_type_multiattach(type) && strcmp(volume->status, "available") != 0)
        return rest_fail(
            call, 400,
            "Invalid input received: retypes affecting multiattach are only allowed on available "
            "volumes.");
    /* A volume that its project's setting has encrypted has a plain type, and stays encrypted with another. */
    const struct mirror_record *old = mirror_get(call->mirror, TYPE, volume->type_id);
    if (type->encryption ? !cinder_volume_encrypted(volume) : old && TYPE_OF(old)->encryption)
        return rest_fail(
            call, 400,
            "Invalid input received: a retype cannot add or remove encryption. To encrypt the data, "
            "restore a backup into a volume of an encrypted type.");
    return claim_quota(call, volume, type);
}

static int begin_migration(struct rest_call *call, Rs__CinderVolume *volume, const struct policy *policy,
                           bool compress)
{
    if (strcmp(rest_text(call, "migration_policy"), "on-demand") != 0)
        return rest_fail(call, 400,
                         "Invalid input received: the new type stores data differently, so the retype needs "
                         "migration_policy 'on-demand'.");
    if (cinder_snapshot_of(call->mirror, volume->id, NULL))
        return rest_fail(call, 400, "Invalid volume: Volume must not have snapshots to be migrated.");

    Rs__CinderRetype *retype = record_new(call->arena, &rs__cinder_retype__descriptor);
    char *stored = cinder_stored_policy(call->arena, policy->name, cinder_volume_encrypted(volume));
    if (retype == NULL || stored == NULL)
        return rest_no_memory(call);
    retype->old_type_id = volume->type_id;
    retype->old_multiattach = volume->multiattach;
    retype->policy = stored;
    retype->compress = compress;
    volume->retype = retype;
    cinder_status_begin(volume, "retyping");
    volume->migration_status = "migrating";
    volume->job = RS__CINDER_JOB__CINDER_RETYPE;
    volume->request_id = rest_str(call, call->rq->trace);
    return 0;
}

int cinder_volume_retype(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume *volume = cinder_volume_copy(call, &record);
    const char *wanted = rest_text(call, "new_type");
    bool compress;

    if (volume == NULL)
        return call->status;

    const struct mirror_record *type = wanted[0] ? cinder_type_find(call, wanted) : NULL;
    if (type == NULL)
        return rest_fail(call, wanted[0] ? 404 : 400, "Volume type %s could not be found.", wanted);
    /* Sharers of a disk do not wait for its missing blocks. */
    if (cinder_type_multiattach(TYPE_OF(type)) && cinder_lazy_refuse(cinder_of(call), call, 400, volume->id))
        return call->status;
    if (lazy_refuse_damaged(call, volume->id) || check(call, volume, TYPE_OF(type)))
        return call->status;

    const struct policy *policy = cinder_type_place(cinder_of(call), TYPE_OF(type), &compress);
    if (policy == NULL)
        return rest_fail(call, 400, "Invalid input received: no pool matches the extra specs of type %s.",
                         wanted);

    compress &= !cinder_volume_encrypted(volume);
    bool moves = policy != cinder_policy_named(cinder_of(call), cinder_volume_policy(volume)) ||
                 compress != volume->compress;
    if (moves && begin_migration(call, volume, policy, compress))
        return call->status;
    txn_require_same(call->txn, type);
    volume->type_id = rest_str(call, TYPE_OF(type)->id);
    volume->multiattach = cinder_type_multiattach(TYPE_OF(type));
    return cinder_volume_put(call, record, volume);
}

/* --- The agent's part. --- */

struct watch {
    const struct mirror *mirror;
    const Rs__CinderVolume *volume;
};

static bool still_wanted(void *ctx)
{
    const struct watch *watch = ctx;
    const struct mirror_record *record = mirror_get(watch->mirror, VOLUME, watch->volume->id);

    return record && VOLUME_OF(record)->job == RS__CINDER_JOB__CINDER_RETYPE &&
           strcmp(VOLUME_OF(record)->request_id, watch->volume->request_id) == 0;
}

int cinder_retype_work(struct cinder *cinder, const Rs__CinderVolume *volume, bool undo, struct error *err)
{
    Rs__CinderVolume after = *volume;

    if (volume->retype == NULL)
        return error_set(err, -EINVAL, "the retype names no storage policy");
    if (!undo)
        cinder_retype_end(&after, true);

    const struct policy *policy = cinder_policy_named(cinder, cinder_volume_policy(&after));
    if (policy == NULL)
        return error_set(err, -E_UNAVAILABLE, "storage policy %s is not known", cinder_volume_policy(&after));

    struct disk_id disk = disk_id_of(volume->id);
    struct watch watch = {&cinder->rest.mirror, volume};
    struct disk_migration migration = {policy->index, after.compress, still_wanted, &watch};
    int rc = disk_migrate(cinder->options.disks, &disk, &migration, err);
    return rc == -E_GONE ? -EAGAIN : rc; /* The agent looks at the record again. */
}

void cinder_retype_end(Rs__CinderVolume *volume, bool done)
{
    const Rs__CinderRetype *retype = volume->retype;

    if (retype == NULL)
        return;
    if (done) {
        volume->policy = retype->policy;
        volume->compress = retype->compress;
    } else {
        volume->type_id = retype->old_type_id;
        volume->multiattach = retype->old_multiattach;
    }
    volume->migration_status = done ? "success" : "error";
    volume->retype = NULL;
}
