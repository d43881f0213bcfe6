/* proxy/block/api/work.c - the agents that make disks what the records of volumes and snapshots say.
 *
 * A record's job says what is to be done; when it is, the job and the status change in one transaction. Calls of disks can be repeated, so
 * a process that dies in the middle is followed by one that begins the same job again. What a client changes meanwhile (a name, or the
 * job itself: "delete it") is kept: results go into the record as it is then, and only if it still wants them. */
#include "proxy/block/api/private.h"

#include "base/schedule/flow_usage.h"
#include "base/log_event.h"
#include "base/progress.h"
#include "proxy/block/api/disk_copy.h"
#include "proxy/block/api/group.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/api/message.h"
#include "proxy/block/disk/reclaim.h"

/* --- Reporting. --- */

enum { NEEDS_COPY = 1 };   /* From cinder_disk_create(). */
enum { WAIT_ENDED = CINDER_RECYCLED + 1 };   /* From upload(). */

struct result {
    Rs__CinderJob next;    /* Of a volume. */
    char *status;          /* NULL: as its attachments say. */
    bool  gone;            /* The record is deleted. */
    char *progress;
    const struct cinder_message *why;   /* It failed, and whoever asked for it is to know. NULL: it went well. */
};

static void finish_volume(const struct mirror *mirror, Rs__CinderVolume *v, const struct result *r)
{
    bool grown = v->job == RS__CINDER_JOB__CINDER_EXTEND && r->status == NULL && r->why == NULL;

    if (grown)
        v->size = v->new_size;
    if (v->job == RS__CINDER_JOB__CINDER_CREATE || v->job == RS__CINDER_JOB__CINDER_COPY_IMAGE)
        v->never_used = r->why != NULL;
    else if (v->job == RS__CINDER_JOB__CINDER_DELETE)   /* It stays, perhaps because somebody has it open. */
        v->never_used = false;
    cinder_retype_end(v, v->job == RS__CINDER_JOB__CINDER_RETYPE && r->why == NULL);
    if (v->job != RS__CINDER_JOB__CINDER_DELETE || r->status == NULL)   /* The next deletion needs the previous status too. */
        cinder_status_end(mirror, v);
    if (r->status)
        v->status = r->status;
    v->revert_to = v->copied_for = "";
    v->copied_pieces = 0;
    v->new_size = 0;
    v->upload = NULL;
    v->job = r->next;
    if (grown && v->n_attachments) {   /* status.c ends this when the guests were told. */
        v->status = "extending";
        v->new_size = v->size;
    }
}

enum { SNAPSHOTS_AT_ONCE = 100 };

/* Snapshots that a volume takes along, or that one was reverted to. */
static int finish_snapshots(struct txn *txn, const Rs__CinderVolume *volume, const struct result *result, struct arena *arena)
{
    const struct mirror_record *r = NULL;

    while ((r = cinder_snapshot_of(txn->mirror, volume->id, r)) != NULL) {
        if (result->gone) {
            if (txn->ops >= SNAPSHOTS_AT_ONCE)
                return -EAGAIN;   /* More of them next time; the volume stays till then. */
            txn_replace(txn, r, NULL);
        } else if (SNAPSHOT_OF(r)->job == RS__CINDER_JOB__CINDER_NOTHING && rest_is_word("restoring deleting", slice_str(SNAPSHOT_OF(r)->status))) {
            Rs__CinderSnapshot *snapshot = record_copy(arena, r->message);
            if (snapshot == NULL)
                return -ENOMEM;
            snapshot->status = "available";
            txn_replace(txn, r, &snapshot->base);
        }
    }
    return 0;
}

/* After an admin's reset, another request may want a job of the same kind, with another size, snapshot or image. */
static bool still_wants(const struct mirror_record *record, Rs__CinderJob job, const char *request_id)
{
    return (record->kind == VOLUME ? VOLUME_OF(record)->job : SNAPSHOT_OF(record)->job) == job &&
           strcmp(record_text(record->message, "request_id"), request_id) == 0;
}

WAITS static int report(struct cinder *cinder, struct agent *agent, const char *key, Rs__CinderJob job, const char *request_id,
                        const struct result *result, struct arena *arena)
{
    struct mirror *mirror = &cinder->rest.mirror;
    struct txn    *txn = arena_new(arena, struct txn);
    int            rc = txn ? -E_CONDITION : -ENOMEM;

    for (int tries = 0; rc == -E_CONDITION && tries < TXN_TRIES_MAX; tries++) {   /* Without the lock it never holds. */
        bool                        volume = strncmp(key, "volume/", 7) == 0;
        const struct mirror_record *record = mirror_find(mirror, volume ? VOLUME : SNAPSHOT, key);
        int                         more = 0;
        if (record == NULL || !still_wants(record, job, request_id))
            return 0;   /* Somebody wants something else now. */
        ProtobufCMessage *copy = record_copy(arena, record->message);
        if (copy == NULL)
            return -ENOMEM;
        txn_begin(txn, mirror, arena);
        agent_fence(agent, txn);
        if (volume) {
            more = finish_snapshots(txn, VOLUME_OF(record), result, arena);
            finish_volume(mirror, (Rs__CinderVolume *)copy, result);
            ((Rs__CinderVolume *)copy)->updated_at = env_wall(cinder->options.env) / NS_PER_US;
        } else {
            Rs__CinderSnapshot *s = (Rs__CinderSnapshot *)copy;
            s->status = result->status;
            s->progress = result->progress ? result->progress : s->progress;
            s->job = RS__CINDER_JOB__CINDER_NOTHING;
            s->updated_at = env_wall(cinder->options.env) / NS_PER_US;
        }
        if (result->why)
            cinder_message_add(txn, result->why);
        if (more == 0)
            txn_replace(txn, record, result->gone ? NULL : copy);
        rc = more && more != -EAGAIN ? more : txn_commit(txn);
        if (rc == 0 && more) {
            rc = -E_CONDITION;
            tries = 0;
        }
    }
    return rc;
}

/* --- Disks. --- */

/* Trouble that may pass; everything else is the record's fault. */
bool cinder_may_pass(int rc)
{
    return rc != -EINVAL && rc != -ENOENT && rc != -EEXIST && rc != -E_LIMIT && rc != -E_CORRUPT;
}

WAITS void cinder_reclaim(struct cinder *cinder, const struct disk_id *disk)
{
    char id[UUID_TEXT_MAX];

    uuid_text(disk->bytes, id);
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, id);
    if (record == NULL || VOLUME_OF(record)->n_attachments > 0 || (VOLUME_OF(record)->share && VOLUME_OF(record)->share->served))
        return;
    /* If this fails, so does the job's own call, which then is tried again. */
    (void)disk_reclaim(cinder->options.disks, disk, env_now(cinder->options.env) + CINDER_JOB_MS * NS_PER_MS, &(struct error) { 0 });
}

/* A clone of a volume is one of a snapshot of its own, which nobody sees: it has the new volume's id, and goes when nothing reads from it. */
WAITS static int clone_volume(struct cinder *cinder, const Rs__CinderVolume *v, struct disk_shape *shape, int64_t deadline, struct error *err)
{
    struct disk_service *disks = cinder->options.disks;
    struct disk_id       id = disk_id_of(v->id), source = disk_id_of(v->source_volid);
    struct disk_info     info;
    int                  rc = disk_info(disks, &id, deadline, &info, err);

    if (rc == -ENOENT) {
        shape->parent = &source;
        shape->snapshot = &id;
        cinder_reclaim(cinder, &source);
        rc = disk_snapshot(disks, &source, &id, 1, deadline, err);
        if (rc == 0)
            rc = disk_create(disks, &id, shape, deadline, err);
    }
    if (rc)
        return rc;
    rc = disk_snapshot_delete(disks, &source, &id, deadline, err);
    return rc == -ENOENT ? 0 : rc;
}

/* A clone has its parent's key or none, so an encrypted volume gets a copy of a plain source. A source volume has its hidden snapshot
 * from before the disk is made until the copy is whole. */
WAITS static int copy_plain(struct cinder *cinder, const Rs__CinderVolume *v, const struct disk_shape *shape, const struct disk_id *source,
                            int64_t deadline, struct error *err)
{
    struct disk_service *disks = cinder->options.disks;
    struct disk_id       id = disk_id_of(v->id), snapshot = v->source_volid[0] ? id : disk_id_of(v->snapshot_id);
    struct disk_info     info;
    int                  rc = disk_info(disks, &id, deadline, &info, err);

    if (rc == -ENOENT) {
        cinder_reclaim(cinder, source);
        rc = v->source_volid[0] ? disk_snapshot(disks, source, &snapshot, 1, deadline, err) : 0;
        rc = rc ?: disk_create(disks, &id, shape, deadline, err);
    }
    if (rc || !v->source_volid[0])
        return rc ?: cinder_copy_work(cinder, v, source, &snapshot, deadline, err);
    rc = disk_has_snapshot(disks, source, &snapshot, deadline, err);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    return cinder_copy_work(cinder, v, source, &snapshot, deadline, err)
               ?: disk_snapshot_delete(disks, source, &snapshot, env_now(cinder->options.env) + CINDER_JOB_MS * NS_PER_MS, err);
}

/* NULL: the volume is no clone, or one that shares its source's blocks. */
static const Rs__CinderVolume *find_plain_source(const struct mirror *mirror, const Rs__CinderVolume *v)
{
    const struct mirror_record *snapshot = mirror_get(mirror, SNAPSHOT, v->snapshot_id);
    const struct mirror_record *source = mirror_get(mirror, VOLUME, snapshot ? SNAPSHOT_OF(snapshot)->volume_id : v->source_volid);

    return source && cinder_volume_encrypted(v) && !cinder_volume_encrypted(VOLUME_OF(source)) ? VOLUME_OF(source) : NULL;
}

WAITS int cinder_disk_create(struct cinder *cinder, const Rs__CinderVolume *v, int64_t deadline, struct error *err)
{
    const struct policy        *policy = cinder_policy_named(cinder, cinder_volume_policy(v));
    const struct mirror_record *snapshot = mirror_get(&cinder->rest.mirror, SNAPSHOT, v->snapshot_id);
    struct disk_id              id = disk_id_of(v->id), parent, from;
    struct disk_shape           shape = { .size = (uint64_t)v->size * GIB, .compress = v->compress, .encrypt = cinder_volume_encrypted(v) };

    if (policy == NULL || !cinder_service_takes_volumes(&cinder->rest.mirror))
        return error_set(err, -EINVAL, "no pool takes a volume of this type");
    shape.policy = policy->index;
    const Rs__CinderVolume *plain = find_plain_source(&cinder->rest.mirror, v);
    if (plain) {
        parent = disk_id_of(plain->id);
        return copy_plain(cinder, v, &shape, &parent, deadline, err);
    }
    if (v->source_volid[0])
        return clone_volume(cinder, v, &shape, deadline, err);
    if (v->snapshot_id[0]) {
        if (snapshot == NULL)
            return error_set(err, -ENOENT, "the snapshot is gone");
        parent = disk_id_of(SNAPSHOT_OF(snapshot)->volume_id);
        from = disk_id_of(v->snapshot_id);
        shape.parent = &parent;
        shape.snapshot = &from;
    } else if (v->image_id[0] && (shape.encrypt || v->job == RS__CINDER_JOB__CINDER_COPY_IMAGE)) {   /* A clone would share the image's blocks and key. */
        return disk_create(cinder->options.disks, &id, &shape, deadline, err) ?: cinder_reimage_work(cinder, v, deadline, err);
    } else if (v->image_id[0]) {
        int rc = cinder->images ? cinder->images->disk(cinder->images->ctx, v->image_id, v->policy, &parent, err) : -EAGAIN;
        struct disk_info image, made;
        if (rc == 0)
            rc = disk_info(cinder->options.disks, &parent, deadline, &image, err);
        if (rc)
            return rc;
        if (image.policy != policy_current(policy)->index || image.key.size) {   /* A clone would not have the policy or encryption that it shows. */
            rc = disk_info(cinder->options.disks, &id, deadline, &made, err);   /* An older release may have cloned it. */
            if (rc)
                return rc == -ENOENT ? NEEDS_COPY : rc;
        }
        shape.parent = shape.snapshot = &parent;
    }
    return disk_create(cinder->options.disks, &id, &shape, deadline, err);
}

static void count_source(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderVolume *v = (const Rs__CinderVolume *)record;

    mirror_add(adder, v->job == RS__CINDER_JOB__CINDER_CREATE, "%s", v->source_volid);
    mirror_add(adder, v->job == RS__CINDER_JOB__CINDER_CREATE, "%s", v->snapshot_id);
}

/* Is a volume just being made from this volume or snapshot? */
bool cinder_is_source(const struct mirror *mirror, const char *id)
{
    static const struct mirror_counter sources = { VOLUME, count_source };

    return mirror_sum(mirror, &sources, "%s", id) > 0;
}

/* --- Volumes. --- */

static int note_wait(struct rest_call *call, bool waits)
{
    const struct mirror_record *record = mirror_get(call->mirror, VOLUME, call->param[0]);
    Rs__CinderVolume           *v = record ? rest_copy(call, record) : NULL;

    if (v == NULL || v->upload == NULL || strcmp(v->upload->image_id, call->inside->arg) != 0)
        return call->status;
    v->copied_for = waits ? v->upload->image_id : "";
    return rest_put(call, record, &v->base);
}

static int begin_wait(struct rest_call *call)
{
    return note_wait(call, true);
}

static int end_wait(struct rest_call *call)
{
    return note_wait(call, false);
}

/* An upload of a lazy disk waits. Its image is not made again meanwhile, so that the image's deletion ends the wait.
 * Each look counts as an attempt, so after the wait the job begins anew. */
WAITS static int upload(struct cinder *cinder, const Rs__CinderVolume *v, int64_t deadline, struct error *err)
{
    struct disk_id id = disk_id_of(v->id), unused;

    if (cinder->images == NULL || v->upload == NULL)
        return v->upload ? -EAGAIN : -EINVAL;
    const char *image = v->upload->image_id;
    bool        waited = strcmp(v->copied_for, image) == 0;
    int         rc = waited ? 0 : cinder_image_create(cinder, v);
    if (rc)
        return rc;
    rc = cinder_lazy_check(cinder, v->id, err);
    if (rc && rc != -EAGAIN)
        return rc;
    if (rc == 0 && !waited)
        return cinder->images->fill(cinder->images->ctx, image, &id, deadline, err);
    struct rest_inside inside = { .param = v->id, .arg = image };
    if (!waited)
        return rest_inside(&cinder->rest, &inside, begin_wait, err) ?: -EAGAIN;
    if (cinder->images->disk(cinder->images->ctx, image, "", &unused, NULL) == -ENOENT)
        return 0;
    return rc == 0 && rest_inside(&cinder->rest, &inside, end_wait, err) == 0 ? WAIT_ENDED : -EAGAIN;
}

/* After a restore that failed. The snapshot has no record, and does not exist if nothing was written. */
WAITS static int undo_restore(struct disk_service *disks, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline,
                              struct error *err)
{
    int rc = disk_revert(disks, id, snapshot, deadline, err);

    if (rc == 0)
        rc = disk_snapshot_delete(disks, id, snapshot, deadline, err);
    if (rc == 0 || rc == -ENOENT)
        return 0;
    return rc == -ECANCELED || !cinder_may_pass(rc) ? rc : -EAGAIN;   /* Giving up would leave the contents half restored. */
}

static bool is_group_being_copied(const struct mirror *mirror, const char *group_id)
{
    MIRROR_EACH_BY(r, mirror, GROUP, "source_group_id", group_id)
        if (GROUP_OF(r)->job == RS__CINDER_GROUP_JOB__GROUP_CLONE)
            return true;
    MIRROR_EACH_BY(r, mirror, GROUP_SNAPSHOT, "group_id", group_id)
        if (GROUP_SNAPSHOT_OF(r)->job == RS__CINDER_GROUP_JOB__GROUP_SNAP)
            return true;
    return false;
}

/* Clones and snapshots that were accepted before the job get the disk as it was: their records have its former size. */
static bool waits_for_copies(const struct mirror *mirror, const Rs__CinderVolume *v)
{
    if (v->job != RS__CINDER_JOB__CINDER_EXTEND && v->job != RS__CINDER_JOB__CINDER_REVERT && v->job != RS__CINDER_JOB__CINDER_REIMAGE &&
        v->job != RS__CINDER_JOB__CINDER_RETYPE)
        return false;
    for (const struct mirror_record *r = NULL; (r = cinder_snapshot_of(mirror, v->id, r)) != NULL;)
        if (SNAPSHOT_OF(r)->job == RS__CINDER_JOB__CINDER_CREATE)
            return true;
    return cinder_is_source(mirror, v->id) || (v->group_id[0] && is_group_being_copied(mirror, v->group_id));
}

WAITS static int do_volume(struct cinder *cinder, const Rs__CinderVolume *v, struct error *err)
{
    struct disk_service *disks = cinder->options.disks;
    struct disk_id       id = disk_id_of(v->id), snapshot = disk_id_of(v->revert_to);
    int64_t              deadline = env_now(cinder->options.env) + CINDER_JOB_MS * NS_PER_MS;
    int                  rc;

    cinder_reclaim(cinder, &id);
    if (v->job == RS__CINDER_JOB__CINDER_REVERT && strcmp(v->status, "restoring-backup") == 0)
        return undo_restore(disks, &id, &snapshot, deadline, err);
    if (waits_for_copies(&cinder->rest.mirror, v))
        return -EAGAIN;
    switch (v->job) {
    case RS__CINDER_JOB__CINDER_COPY_IMAGE:
    case RS__CINDER_JOB__CINDER_CREATE: return cinder_disk_create(cinder, v, deadline, err);
    case RS__CINDER_JOB__CINDER_EXTEND: return disk_resize(disks, &id, (uint64_t)v->new_size * GIB, deadline, err);
    case RS__CINDER_JOB__CINDER_REVERT: return disk_revert(disks, &id, &snapshot, deadline, err);
    case RS__CINDER_JOB__CINDER_RETYPE: return cinder_retype_work(cinder, v, false, err);
    case RS__CINDER_JOB__CINDER_UPLOAD_QCOW2:
    case RS__CINDER_JOB__CINDER_UPLOAD: return upload(cinder, v, deadline, err);
    case RS__CINDER_JOB__CINDER_REIMAGE: return cinder_reimage_work(cinder, v, deadline, err);
    default:
        if (cinder_is_source(&cinder->rest.mirror, v->id))
            return -EAGAIN;
        if (v->never_used && v->source_volid[0] && find_plain_source(&cinder->rest.mirror, v)) {   /* A copy that did not end. */
            snapshot = disk_id_of(v->source_volid);
            if ((rc = disk_snapshot_delete(disks, &snapshot, &id, deadline, err)) != 0 && rc != -ENOENT)
                return rc;
        }
        rc = cinder_volume_dispose(cinder, v, deadline, err);
        return rc == -ENOENT ? 0 : rc;
    }
}

enum lane { LANE_NONE, LANE_QUICK, LANE_COPIES, LANE_IMAGE_COPIES };

/* Jobs that take as long as the volume is large have agents of their own, so that they hold up no others. */
static enum lane lane_of(const struct mirror *mirror, const Rs__CinderVolume *v)
{
    if (v->job == RS__CINDER_JOB__CINDER_COPY_IMAGE)
        return LANE_IMAGE_COPIES;
    if (v->job == RS__CINDER_JOB__CINDER_RETYPE || v->job == RS__CINDER_JOB__CINDER_UPLOAD_QCOW2 ||
        (v->job == RS__CINDER_JOB__CINDER_CREATE && cinder_volume_encrypted(v) && (v->image_id[0] || find_plain_source(mirror, v))))
        return LANE_COPIES;
    return v->job == RS__CINDER_JOB__CINDER_NOTHING ? LANE_NONE : LANE_QUICK;
}

static const char *name_job(Rs__CinderJob job)
{
    static const char *const verbs[] = { [RS__CINDER_JOB__CINDER_CREATE] = "create", [RS__CINDER_JOB__CINDER_EXTEND] = "extend",
                                         [RS__CINDER_JOB__CINDER_DELETE] = "delete", [RS__CINDER_JOB__CINDER_REVERT] = "revert",
                                         [RS__CINDER_JOB__CINDER_UPLOAD] = "upload", [RS__CINDER_JOB__CINDER_REIMAGE] = "reimage",
                                         [RS__CINDER_JOB__CINDER_RETYPE] = "retype", [RS__CINDER_JOB__CINDER_UPLOAD_QCOW2] = "upload",
                                         [RS__CINDER_JOB__CINDER_COPY_IMAGE] = "create" };

    return (size_t)job < sizeof verbs / sizeof *verbs ? verbs[job] : NULL;
}

static void log_volume_done(const Rs__CinderVolume *v, const char *verb)
{
    log_event(LOG_EVENT(LOG_INFO, "volume.done", .kind = v->share ? "share" : "volume", .id = v->id, .name = v->name, .verb = verb, .project = v->project_id));
}

static const struct { char *good, *bad; enum message_action action; enum message_detail detail; } words[] = {
    [RS__CINDER_JOB__CINDER_CREATE] = { "available", "error", MESSAGE_CREATE, DETAIL_CREATE },
    [RS__CINDER_JOB__CINDER_COPY_IMAGE] = { "available", "error", MESSAGE_CREATE, DETAIL_CREATE },
    [RS__CINDER_JOB__CINDER_EXTEND] = { NULL, "error_extending", MESSAGE_EXTEND, DETAIL_EXTEND },
    [RS__CINDER_JOB__CINDER_DELETE] = { "deleting", "error_deleting", MESSAGE_DELETE, DETAIL_UNKNOWN },
    [RS__CINDER_JOB__CINDER_REVERT] = { NULL, "error", MESSAGE_REVERT, DETAIL_UNKNOWN },
    [RS__CINDER_JOB__CINDER_UPLOAD] = { NULL, NULL, MESSAGE_UPLOAD, DETAIL_UPLOAD },
    [RS__CINDER_JOB__CINDER_REIMAGE] = { NULL, "error", MESSAGE_REIMAGE, DETAIL_UNKNOWN },
    [RS__CINDER_JOB__CINDER_RETYPE] = { NULL, NULL, MESSAGE_RETYPE, DETAIL_UNKNOWN },
    [RS__CINDER_JOB__CINDER_UPLOAD_QCOW2] = { NULL, NULL, MESSAGE_UPLOAD, DETAIL_UPLOAD },
};

/* Somebody has the volume open without an attachment, so the volume stays as it was. */
static bool is_refused_deletion(const Rs__CinderVolume *v, int rc)
{
    return v->job == RS__CINDER_JOB__CINDER_DELETE && rc == -EBUSY;
}

/* The result of a failure points to 'why'. */
static struct result result_of(const Rs__CinderVolume *v, int rc, struct cinder_message *why)
{
    if (rc == 0)
        return (struct result) { .status = words[v->job].good, .gone = v->job == RS__CINDER_JOB__CINDER_DELETE };
    *why = (struct cinder_message) { v->project_id, v->request_id, "VOLUME", v->id, words[v->job].action, words[v->job].detail };
    if (v->job == RS__CINDER_JOB__CINDER_CREATE && rc == -EINVAL) {
        why->action = MESSAGE_SCHEDULE;
        why->detail = DETAIL_NO_BACKEND;
    }
    if (rc == -EBUSY && (v->job == RS__CINDER_JOB__CINDER_DELETE || v->job == RS__CINDER_JOB__CINDER_REVERT))
        why->detail = DETAIL_OPEN;
    return (struct result) { .status = is_refused_deletion(v, rc) ? NULL : words[v->job].bad, .why = why };
}

WAITS static int run_job(struct cinder *cinder, enum lane lane, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, VOLUME, key);
    const Rs__CinderVolume     *v = record ? record_copy(arena, record->message) : NULL;

    if (v == NULL || v->job == RS__CINDER_JOB__CINDER_NOTHING || (size_t)v->job >= sizeof words / sizeof words[0])
        return record && v == NULL ? -ENOMEM : 0;
    if (lane != LANE_QUICK || v->job == RS__CINDER_JOB__CINDER_REIMAGE || v->job == RS__CINDER_JOB__CINDER_UPLOAD)
        progress_begin(cinder->options.env, v->job == RS__CINDER_JOB__CINDER_RETYPE ? "migration" : "copy", "volume %s", v->id);
    else
        progress_begin(cinder->options.env, v->job == RS__CINDER_JOB__CINDER_DELETE ? "deletion" : "preparation", "volume %s", v->id);
    if (lane_of(&cinder->rest.mirror, v) != lane || cinder_share_holds_up(v))   /* Its job changed while it was queued. */
        return 0;
    task_charge_volume(cinder->options.env, v->project_id, v->id);
    if (v->job == RS__CINDER_JOB__CINDER_DELETE)
        task_set_job(FLOW_JOB_GARBAGE_COLLECTION, FLOW_BULK);
    else if (lane != LANE_QUICK || v->job == RS__CINDER_JOB__CINDER_REIMAGE)
        task_set_job(FLOW_JOB_VOLUME_COPY, FLOW_BULK);
    int lacking = lazy_check_job(cinder, record, err), rc = lacking ? lacking : do_volume(cinder, v, err);
    if (rc == CINDER_RECYCLED)
        log_volume_done(v, "recycle");
    if (rc == CINDER_RECYCLED || rc == WAIT_ENDED)
        return 0;
    if (rc == NEEDS_COPY)   /* Recorded first: the policies may change between attempts. */
        return report(cinder, cinder->volumes, key, v->job, v->request_id,
                      &(struct result) { .next = RS__CINDER_JOB__CINDER_COPY_IMAGE, .status = v->status }, arena);
    if (rc && (rc == -ECANCELED || rc == -EAGAIN || (cinder_may_pass(rc) && tries < (is_refused_deletion(v, rc) ? CINDER_BUSY_TRIES : CINDER_TRIES_MAX))))
        return rc;
    if (rc)
        log_event_with(LOG_EVENT(LOG_WARN, "volume.failed", .kind = v->share ? "share" : "volume", .id = v->id, .name = v->name, .verb = name_job(v->job),
                                 .project = v->project_id, .failed = true, .why = err->text),
                       "job=%d error=%s", (int)v->job, error_name(rc));
    if (rc && !lacking && v->job == RS__CINDER_JOB__CINDER_RETYPE && cinder_retype_work(cinder, v, true, err))
        log_warn("volume.retype_not_undone", "volume=%s why=\"%s\"", v->id, err->text);
    if (rc && words[v->job].action == MESSAGE_UPLOAD && v->upload)
        cinder->images->kill(cinder->images->ctx, v->upload->image_id);
    struct cinder_message why;
    struct result result = result_of(v, rc, &why);
    struct agent *agents[] = { [LANE_QUICK] = cinder->volumes, [LANE_COPIES] = cinder->copies, [LANE_IMAGE_COPIES] = cinder->image_copies };
    int reported = report(cinder, agents[lane], key, v->job, v->request_id, &result, arena);
    if (rc == 0 && reported == 0)
        log_volume_done(v, name_job(v->job));
    return reported;
}

WAITS static int make_volume(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    return run_job(ctx, LANE_QUICK, key, tries, arena, err);
}

WAITS static int make_copy(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    return run_job(ctx, LANE_COPIES, key, tries, arena, err);
}

WAITS static int make_image_copy(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    return run_job(ctx, LANE_IMAGE_COPIES, key, tries, arena, err);
}

static bool image_copy_wants(void *ctx, const struct mirror_record *record)
{
    return lane_of(&((struct cinder *)ctx)->rest.mirror, VOLUME_OF(record)) == LANE_IMAGE_COPIES;
}

static bool copy_wants(void *ctx, const struct mirror_record *record)
{
    return lane_of(&((struct cinder *)ctx)->rest.mirror, VOLUME_OF(record)) == LANE_COPIES && !lazy_job_waits(ctx, record);
}

static bool volume_wants(void *ctx, const struct mirror_record *record)
{
    return lane_of(&((struct cinder *)ctx)->rest.mirror, VOLUME_OF(record)) == LANE_QUICK && !lazy_job_waits(ctx, record) && !cinder_share_holds_up(VOLUME_OF(record));
}

/* --- Snapshots. --- */

WAITS static int make_snapshot(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct cinder              *cinder = ctx;
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, SNAPSHOT, key);
    const Rs__CinderSnapshot   *s = record ? record_copy(arena, record->message) : NULL;
    int64_t                     deadline = env_now(cinder->options.env) + CINDER_JOB_MS * NS_PER_MS;
    int                         rc;

    if (s == NULL || s->job == RS__CINDER_JOB__CINDER_NOTHING)
        return record && s == NULL ? -ENOMEM : 0;
    struct disk_id volume = disk_id_of(s->volume_id), id = disk_id_of(s->id);
    bool           creates = s->job == RS__CINDER_JOB__CINDER_CREATE;
    if (!creates && cinder_is_source(&cinder->rest.mirror, s->id))
        return -EAGAIN;
    task_charge_volume(cinder->options.env, s->project_id, s->volume_id);
    progress_begin(cinder->options.env, creates ? "creation" : "deletion", "snapshot %s", s->id);
    rc = lazy_check_job(cinder, record, err);
    if (creates && rc == 0) {
        cinder_reclaim(cinder, &volume);
        rc = s->freezes ? cinder_share_snapshot(cinder, s->volume_id, &id, NULL, err) : disk_snapshot(cinder->options.disks, &volume, &id, 1, deadline, err);
    } else if (!creates) {
        task_set_job(FLOW_JOB_GARBAGE_COLLECTION, FLOW_BULK);
        rc = disk_snapshot_delete(cinder->options.disks, &volume, &id, deadline, err);
    }
    if (!creates && rc == -ENOENT)
        rc = 0;
    if (rc && (rc == -ECANCELED || (cinder_may_pass(rc) && tries < CINDER_TRIES_MAX)))
        return rc;
    if (rc)
        log_event_with(LOG_EVENT(LOG_WARN, "snapshot.failed", .kind = "snapshot", .id = s->id, .name = s->name, .verb = name_job(s->job),
                                 .project = s->project_id, .failed = true, .why = err->text),
                       "job=%d error=%s", (int)s->job, error_name(rc));
    struct cinder_message why = { s->project_id, s->request_id, "VOLUME_SNAPSHOT", s->id, creates ? MESSAGE_SNAPSHOT_CREATE : MESSAGE_SNAPSHOT_DELETE,
                                  creates ? DETAIL_SNAPSHOT_CREATE : DETAIL_SNAPSHOT_DELETE };
    struct result result = { .status = rc == 0 ? "available" : creates ? "error" : "error_deleting", .gone = rc == 0 && !creates,
                             .progress = rc == 0 ? "100%" : NULL, .why = rc ? &why : NULL };
    int reported = report(cinder, cinder->snapshots, key, s->job, s->request_id, &result, arena);
    if (rc == 0 && reported == 0)
        log_event(LOG_EVENT(LOG_INFO, "snapshot.done", .kind = "snapshot", .id = s->id, .name = s->name, .verb = name_job(s->job),
                            .project = s->project_id));
    return reported;
}

static bool snapshot_wants(void *ctx, const struct mirror_record *record)
{
    return SNAPSHOT_OF(record)->job != RS__CINDER_JOB__CINDER_NOTHING && !lazy_job_waits(ctx, record);
}

/* --- Beginning and end. --- */

int cinder_work_start(struct cinder *cinder, struct error *err)
{
    struct agent_options volumes = { .mirror = &cinder->rest.mirror, .name = "volumes", .kind = VOLUME, .alone = true,
                                     .wants = volume_wants, .make = make_volume, .ctx = cinder };
    struct agent_options snapshots = volumes, copies = volumes, image_copies = volumes;

    copies.name = "volume-copies";
    copies.wants = copy_wants;
    copies.make = make_copy;
    image_copies.name = "volume-image-copies";
    image_copies.wants = image_copy_wants;
    image_copies.make = make_image_copy;
    snapshots.name = "snapshots";
    snapshots.kind = SNAPSHOT;
    snapshots.wants = snapshot_wants;
    snapshots.make = make_snapshot;
    int rc = agent_start(&volumes, &cinder->volumes);
    if (rc == 0)
        rc = agent_start(&snapshots, &cinder->snapshots) ?: agent_start(&copies, &cinder->copies);
    if (rc == 0)
        rc = agent_start(&image_copies, &cinder->image_copies) ?: cinder_status_start(cinder);
    if (rc == 0)
        return cinder_groups_start(cinder, err);
    return rc ? error_set(err, rc, "the agents of volumes cannot start: %s", error_text(rc)) : 0;
}

void cinder_work_stop(struct cinder *cinder)
{
    if (cinder->sealed_backups)
        task_group_close(&cinder->backup_watchers);
    lazy_restores_stop(cinder);
    cinder->volumes = agent_stop(cinder->volumes);
    cinder->statuses = agent_stop(cinder->statuses);
    cinder->copies = agent_stop(cinder->copies);
    cinder->image_copies = agent_stop(cinder->image_copies);
    cinder->snapshots = agent_stop(cinder->snapshots);
    cinder->backup_saves = agent_stop(cinder->backup_saves);
    cinder->backup_restores = agent_stop(cinder->backup_restores);
    cinder->backups = agent_stop(cinder->backups);
    cinder->sealed_backups = agent_stop(cinder->sealed_backups);
    cinder->groups = agent_stop(cinder->groups);
    cinder->group_snapshots = agent_stop(cinder->group_snapshots);
}
