/* proxy/block/api/backup_api.c - /backups: requests change records, backup_work.c does the work. */
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backup_progress.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/block/api/lazy_wait.h"

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_SORT },
    { .name = "name", REST_TEXT, REST_NULL | REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "status", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "size", REST_NUMBER, REST_SORT },
    { .name = "object_count", REST_NUMBER, 0 },
    { .name = "availability_zone", REST_TEXT, REST_NULL },
    { .name = "container", REST_TEXT, REST_NULL | REST_SORT },
    { .name = "created_at", REST_TIME, REST_SORT },
    { .name = "updated_at", REST_TIME, REST_SORT },
    { .name = "description", REST_TEXT, REST_NULL },
    { .name = "fail_reason", REST_TEXT, REST_NULL },
    { .name = "volume_id", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "snapshot_id", REST_TEXT, REST_NULL },
    { .name = "data_timestamp", REST_TIME, REST_SORT },
    { .name = "metadata", REST_PAIRS, 0, .since = 43 },
    { .name = "os-backup-project-attr:project_id", REST_TEXT, REST_ADMIN, .at = "project_id", .since = 18 },
    { .name = "os-backup-project-attr:user_id", REST_TEXT, REST_ADMIN, .at = "user_id", .since = 56 },
    { .name = "project_id", REST_TEXT, REST_HIDDEN | REST_FILTER_ADMIN },
};
const struct cinder_resource cinder_backup_resource = { "backup", fields, REST_COUNT(fields) };

/* Has another backup been made on top of it? Sealed ones do not depend on each other's records. */
static bool backup_has_children(const struct mirror *mirror, const Rs__CinderBackup *backup)
{
    return !backup->sealed && mirror_count_by(mirror, BACKUP, "parent_id", backup->id) > 0;
}

/* Strict clients refuse unknown fields, so those need the use of an extension. */
static bool shows_checks(const struct rest_call *call, const Rs__CinderBackup *backup)
{
    if (backup->target[0] || (backup->verified_at && !backup->verified_unasked))
        return true;
    return call->rq && slice_is(http_header(call->rq, "X-Ringstack-Checks"), "true");
}

json_t *backup_json(struct rest_call *call, const Rs__CinderBackup *backup, bool brief)
{
    json_t *object = rest_show(call, fields, REST_COUNT(fields), &backup->base, brief);

    json_object_set_new(object, "links", cinder_links_json(call, "backups", backup->id));
    if (!brief) {
        json_object_set_new(object, "is_incremental", json_boolean(backup->parent_id[0] || (backup->wants_parent && !backup->prefix[0])));
        json_object_set_new(object, "has_dependent_backups", json_boolean(backup_has_children(call->mirror, backup)));
    }
    if (!brief && backup->target[0])
        json_object_set_new(object, "ringstack:target", json_string(backup->target));
    if (!brief && shows_checks(call, backup) && backup->verified_at)
        json_object_set_new(object, "ringstack:verified_at", rest_time(backup->verified_at));
    if (!brief && shows_checks(call, backup) && backup_checked_at(backup))
        json_object_set_new(object, "ringstack:checked_at", rest_time(backup_checked_at(backup)));
    if (!brief && shows_checks(call, backup) && backup->own_disk)
        json_object_set_new(object, "ringstack:own_disk", json_true());
    if (!brief && backup->keep_until)
        json_object_set_new(object, "ringstack:keep_until", rest_time(backup->keep_until));
    if (!brief && backup->lock_failure[0])
        json_object_set_new(object, "ringstack:lock_failure", json_string(backup->lock_failure));
    if (!brief && backup_job_of(backup) == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY)
        json_object_set_new(object, "ringstack:verifying", json_true());
    return object;
}

static json_t *show_brief(struct rest_call *call, const ProtobufCMessage *r) { return backup_json(call, (const Rs__CinderBackup *)r, true); }
static json_t *show_full(struct rest_call *call, const ProtobufCMessage *r) { return backup_json(call, (const Rs__CinderBackup *)r, false); }

/* Other services still reach a hidden backup, since its recovery point restores from it. */
static const struct mirror_record *find_backup(struct rest_call *call, const char *id)
{
    const struct mirror_record *record = rest_find(call, BACKUP, id, "Backup");

    if (record == NULL || call->inside || !BACKUP_OF(record)->hidden)
        return record;
    call->noun = "Backup";
    rest_fail(call, 404, "Backup %s could not be found.", id);
    return NULL;
}

static bool is_listed(struct rest_call *call, const ProtobufCMessage *record)
{
    (void)call;
    return !((const Rs__CinderBackup *)record)->hidden;
}

static int list(struct rest_call *call)
{
    const struct rest_list l = { .kind = BACKUP, .collection = "backups", .path = call->route->path + 1, .fields = fields,
                                 .field_count = REST_COUNT(fields), .listed = is_listed, .show = cinder_wants_detail(call) ? show_full : show_brief };
    return rest_list(call, &l);
}

static int show(struct rest_call *call)
{
    const struct mirror_record *record = find_backup(call, call->param[0]);
    return record ? rest_answer_one(call, "backup", backup_json(call, BACKUP_OF(record), false)) : call->status;
}

/* A copy of the path's backup to change; NULL: call->status is set. */
static Rs__CinderBackup *copy(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = find_backup(call, call->param[0]);
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

/* --- Making one. --- */

int backup_claim(struct rest_call *call, int64_t gigabytes)
{
    const struct rest_need  needs[] = { { "backups", 1 }, { "backup_gigabytes", gigabytes } };
    const struct rest_need *failed = rest_claim(call, call->project, needs, 2);

    if (failed == NULL)
        return 0;
    long long limit = (long long)rest_limit(call, call->project, failed->quota), have = (long long)rest_used(call, call->project, failed->quota);
    if (failed == needs)
        return rest_fail(call, 413, "BackupLimitExceeded: Maximum number of backups allowed (%lld) exceeded", limit);
    return rest_fail(call, 413, "VolumeBackupSizeExceedsAvailableQuota: Requested backup exceeds allowed Backup gigabytes quota. Requested %lldG, "
                     "quota is %lldG and %lldG has been consumed.", (long long)gigabytes, limit, have);
}

/* The latest one whose data are older than those of this. */
static const struct mirror_record *find_parent(struct rest_call *call, const char *volume_id, int64_t before)
{
    const struct mirror_record *best = NULL, *r = NULL;

    while ((r = mirror_owned(call->mirror, BACKUP, call->project, r)) != NULL) {
        const Rs__CinderBackup *b = BACKUP_OF(r);
        if (!b->sealed && strcmp(b->volume_id, volume_id) == 0 && strcmp(b->status, "available") == 0 && b->data_timestamp < before &&
            (best == NULL || b->data_timestamp > BACKUP_OF(best)->data_timestamp))
            best = r;
    }
    return best;
}

/* After damage an incremental backup is made as a full one, so that a script that asks for one every night goes on working. */
static bool has_damaged_backup(struct rest_call *call, const char *volume_id)
{
    for (const struct mirror_record *r = NULL; (r = mirror_owned(call->mirror, BACKUP, call->project, r)) != NULL;)
        if (!BACKUP_OF(r)->sealed && strcmp(BACKUP_OF(r)->volume_id, volume_id) == 0 && backup_is_damaged(BACKUP_OF(r)))
            return true;
    return false;
}

/* What is saved gets its new status here. */
static int hold_source(struct rest_call *call, Rs__CinderVolume *volume, const struct mirror_record *volume_record, Rs__CinderBackup *backup)
{
    const char *snapshot_id = rest_text(call, "snapshot_id");

    if (snapshot_id[0] == '\0') {
        if (!rest_is_word("available in-use", slice_str(volume->status)))
            return rest_fail(call, 400, "Invalid volume: Volume to be backed up must be available or in-use, but the current status is \"%s\".",
                             volume->status);
        if (strcmp(volume->status, "in-use") == 0 && !rest_bool(call, "force", false))
            return rest_fail(call, 400, "Invalid volume: Backing up an in-use volume must use the force flag.");
        if (lazy_refuse_damaged(call, volume->id))
            return call->status;
        backup->data_timestamp = backup->created_at;
        cinder_status_begin(volume, "backing-up");
        return cinder_volume_put(call, volume_record, volume);
    }
    const struct mirror_record *record = rest_find(call, SNAPSHOT, snapshot_id, "Snapshot");
    Rs__CinderSnapshot         *snapshot = record ? rest_copy(call, record) : NULL;
    if (snapshot == NULL)
        return call->status;
    if (strcmp(snapshot->volume_id, volume->id) != 0)
        return rest_fail(call, 400, "Invalid volume: Volume %s does not match with snapshot.volume_id %s.", volume->id, snapshot->volume_id);
    if (strcmp(snapshot->status, "available") != 0)
        return rest_fail(call, 400, "Invalid snapshot: Snapshot to be backed up must be available, but the current status is \"%s\".",
                         snapshot->status);
    backup->snapshot_id = snapshot->id;
    backup->data_timestamp = snapshot->created_at;
    snapshot->status = "backing-up";
    return rest_put(call, record, &snapshot->base);
}

void backup_init(struct rest_call *call, Rs__CinderBackup *backup, const Rs__CinderVolume *volume, const char *target)
{
    backup->id = rest_new_id(call);
    backup->created_at = rest_now_us(call);
    backup->project_id = rest_str(call, call->project);
    backup->user_id = rest_str(call, call->who.user_id);
    backup->name = rest_text(call, "name");
    backup->description = rest_text(call, "description");
    if (volume) {
        backup->volume_id = volume->id;
        backup->size = volume->size;
        backup->type_id = volume->type_id;
        backup->type_name = rest_str(call, cinder_type_name(call->mirror, volume->type_id));
        backup->encrypted = cinder_volume_encrypted(volume);
        backup->of_share = volume->share != NULL;
        backup->share_network = volume->share ? volume->share->network_id : "";
    }
    backup->target = rest_str(call, target);
    backup->availability_zone = target[0] ? backup->target : CINDER_ZONE;
    if (target[0] == '\0') {
        backup->account = rest_str(call, arena_printf(call->arena, "AUTH_%s", call->project));
        backup->container = BACKUP_CONTAINER;
    }
    backup->request_id = rest_str(call, call->rq->trace);
    backup->status = "creating";
}

/* A backup's availability zone is one of the cluster's, or the name of a target. A target wins over an aggregate's zone. */
WAITS static int read_target(struct rest_call *call, const char **ret_target)
{
    const char  *zone = rest_text(call, "availability_zone");
    struct error err = { 0 };

    bool local = cinder_zone_exists(cinder_of(call), zone) && target_find(cinder_of(call)->targets, zone) == NULL;
    *ret_target = local || strcmp(zone, CINDER_ZONE) == 0 ? "" : zone;
    if ((*ret_target)[0] == '\0')
        return 0;
    int rc = backup_check_target(cinder_of(call), zone, call->project, NULL, &err);
    if (rc)
        return rest_fail(call, rc == -EINVAL ? 400 : 503, "Availability zone '%s' is invalid: %s.", zone, err.text);
    if (rest_text(call, "container")[0])
        return rest_fail(call, 400, "Invalid input for field/attribute container. A backup at a target has none.");
    return 0;
}

WAITS static int create(struct rest_call *call)
{
    const char *target;

    if (read_target(call, &target))
        return call->status;
    const struct mirror_record *record = rest_find(call, VOLUME, rest_text(call, "volume_id"), "Volume"), *parent = NULL;
    Rs__CinderVolume           *volume = record ? rest_copy(call, record) : NULL;
    Rs__CinderBackup            backup = RS__CINDER_BACKUP__INIT;
    char                       *container = rest_text(call, "container");
    struct rest_pairs           metadata;

    if (volume == NULL || rest_pairs_merge(call, (struct rest_pairs) { 0 }, json_object_get(call->body, "metadata"), &metadata))
        return call->status;
    if (strchr(container, '/') || strlen(container) > CONTAINER_NAME_MAX)
        return rest_fail(call, 400, "Invalid input for field/attribute container. It has up to %d bytes and no '/'.", CONTAINER_NAME_MAX);
    SET_PAIRS(&backup, metadata, metadata);
    backup_init(call, &backup, volume, target);
    backup.sealed = target[0] != '\0';
    if (!backup.sealed && cinder_zone_read(call, volume->availability_zone, &backup.availability_zone))
        return call->status;
    if (cinder_service_check_backup(call) || hold_source(call, volume, record, &backup) || backup_claim(call, volume->size))
        return call->status;
    if (rest_bool(call, "incremental", false)) {
        parent = backup.sealed ? backup_sealed_before(call->mirror, &backup) : find_parent(call, volume->id, backup.data_timestamp);
        if (parent && !backup.sealed && BACKUP_OF(parent)->closed)
            parent = NULL;
        else if (parent == NULL && (backup.sealed || !has_damaged_backup(call, volume->id)))
            return rest_fail(call, 400, "Invalid backup: No backups available to do an incremental backup.");
        backup.wants_parent = backup.sealed;
    }
    if (parent && !backup.sealed) {
        txn_require_same(call->txn, parent);
        backup.parent_id = rest_str(call, BACKUP_OF(parent)->id);
        backup.container = rest_str(call, BACKUP_OF(parent)->container);
    }
    if (container[0])
        backup.container = container;
    if (!backup.sealed)
        backup.prefix = rest_str(call, arena_printf(call->arena, "volume_%s/%s", volume->id, backup.id));
    backup_set_job(&backup, RS__CINDER_BACKUP_JOB__BACKUP_CREATE);
    txn_put(call->txn, &backup.base, "backup/%s", backup.id);
    return rest_answer_one(call, "backup", backup_json(call, &backup, true));
}

/* --- Changing and deleting. --- */

static int update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderBackup           *backup = copy(call, &record);
    struct rest_pairs           metadata;

    if (backup == NULL)
        return call->status;
    if (json_object_size(call->body) == 0)
        return rest_fail(call, 400, "Missing required element 'backup' in request body.");
    if (json_object_get(call->body, "name"))
        backup->name = rest_text(call, "name");
    if (json_object_get(call->body, "description"))
        backup->description = rest_text(call, "description");
    if (rest_has(call, "metadata")) {
        if (rest_pairs_merge(call, (struct rest_pairs) { 0 }, json_object_get(call->body, "metadata"), &metadata))
            return call->status;
        SET_PAIRS(backup, metadata, metadata);
    }
    rest_put(call, record, &backup->base);
    return rest_answer_one(call, "backup", backup_json(call, backup, true));
}

static int erase(struct rest_call *call, bool force)
{
    const struct mirror_record *record;
    Rs__CinderBackup           *backup = copy(call, &record);

    if (backup == NULL)
        return call->status;
    if (backup->protection) {   /* A refusal would stop cleanup tools, so the backup only leaves this API. */
        backup->hidden = true;
        return rest_put(call, record, &backup->base);
    }
    if (part_guard_check(&cinder_of(call)->part_guard, call, "Backup", backup->id))
        return call->status;
    if (!force && !cinder_backup_is_stuck(cinder_of(call), record) && !rest_is_word("available error", slice_str(backup->status)))
        return rest_fail(call, 400, "Invalid backup: Backup status must be available or error");
    if (backup_has_children(call->mirror, backup))
        return rest_fail(call, 400, "Invalid backup: Incremental backups exist for this backup.");
    return backup_begin_deletion(call, record, backup);
}

int backup_begin_deletion(struct rest_call *call, const struct mirror_record *record, Rs__CinderBackup *backup)
{
    const struct mirror_record *lazy = mirror_by(call->mirror, LAZY_RESTORE, "backup_id", backup->id, NULL);

    if (lazy)
        return rest_fail(call, 409, "Backup %s is being restored to disk %s. If that disk is in the recycle bin, erase it there first.",
                         backup->id, LAZY_OF(lazy)->id);
    /* The job only reads a snapshot, so the volume need not wait until the job has stopped. */
    if (backup_job_of(backup) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE && !backup->detached && backup_let_go(call->txn, backup, false, SLICE_NONE))
        return rest_no_memory(call);
    rest_gate(call, backup->project_id);   /* An incremental one may just be begun. */
    backup->status = "deleting";
    backup->fail_reason = "";
    backup_set_job(backup, RS__CINDER_BACKUP_JOB__BACKUP_DELETE);
    backup->request_id = rest_str(call, call->rq->trace);
    return rest_put(call, record, &backup->base);
}

static int delete(struct rest_call *call) { return erase(call, false); }
static int force_delete(struct rest_call *call) { return erase(call, true); }

/* The transaction depends on the record, so a backup that ends meanwhile stays. */
static int cancel(struct rest_call *call)
{
    const struct mirror_record *record;
    const Rs__CinderBackup     *backup = copy(call, &record);

    if (backup == NULL)
        return call->status;
    if (!cinder_backup_is_stuck(cinder_of(call), record))
        return rest_fail(call, 409, "Only a backup that waits for its target or for the restore of its volume can be cancelled. This one does not wait, and has the status %s.", backup->status);
    if (backup->protection)
        return rest_fail(call, 409, "A backup of the operator's protection cannot be cancelled.");
    return erase(call, false);
}

int backup_api_verify(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderBackup           *backup = copy(call, &record);

    if (backup == NULL || backup_job_of(backup) == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY)
        return call->status;
    if (strcmp(backup->status, "available") != 0 && !backup_is_damaged(backup))
        return rest_fail(call, 400, "Invalid backup: Backup status must be available");
    backup_set_job(backup, RS__CINDER_BACKUP_JOB__BACKUP_VERIFY);
    backup->damaged |= backup_is_missing(backup);
    backup->done_bytes = 0;
    backup->verified_unasked = false;
    backup->verified_at = 0;   /* So that an interrupted verification does not look like one that passed. */
    backup->request_id = rest_str(call, call->rq->trace);
    return rest_put(call, record, &backup->base);
}

/* As an admin says who knows better; what was going on is ended. */
static int reset(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderBackup           *backup = copy(call, &record);

    if (backup == NULL)
        return call->status;
    if (backup->protection && backup_is_whole(backup) != (strcmp(rest_text(call, "status"), "available") == 0))
        return rest_fail(call, 400, "Invalid backup: Only a verification changes whether a protected backup can be restored.");
    if (backup_job_of(backup) != RS__CINDER_BACKUP_JOB__BACKUP_NOTHING && backup_let_go(call->txn, backup, false, SLICE_NONE))
        return rest_no_memory(call);
    backup->status = rest_text(call, "status");
    backup_set_job(backup, RS__CINDER_BACKUP_JOB__BACKUP_NOTHING);
    backup->restore_volume_id = backup->undo_snapshot_id = "";
    return rest_put(call, record, &backup->base);
}

/* --- Restoring. --- */

/* Into the backup's record: the agent will fill the volume. */
static int begin_restore(struct rest_call *call, const struct mirror_record *record, const Rs__CinderVolume *volume, bool new_volume)
{
    Rs__CinderBackup *backup = rest_copy(call, record);

    if (backup == NULL)
        return call->status;
    if (backup_is_encrypted(backup) && !cinder_volume_encrypted(volume))
        return rest_fail(call, 400, "Invalid backup: The backup is encrypted, so it needs a volume of an encrypted type.");
    backup->status = "restoring";
    backup->fail_reason = "";
    backup_set_job(backup, RS__CINDER_BACKUP_JOB__BACKUP_RESTORE);
    backup->done_bytes = 0;
    backup->restore_volume_id = rest_str(call, volume->id);
    backup->restore_new = new_volume;
    backup->undo_snapshot_id = new_volume ? "" : rest_new_id(call);
    backup->request_id = rest_str(call, call->rq->trace);
    return rest_put(call, record, &backup->base);
}

const struct mirror_record *cinder_backup_source(struct rest_call *call, const char *id, int64_t *ret_size)
{
    /* cinder_backup_restore() names the backup in the path, and may restore it into another project. */
    const struct mirror_record *record = call->inside && strcmp(id, call->param[0]) == 0 ? mirror_get(call->mirror, BACKUP, id) : NULL;

    if (record == NULL)
        record = find_backup(call, id);
    if (record == NULL || cinder_service_check_backup(call))
        return NULL;
    if (strcmp(BACKUP_OF(record)->status, "available") != 0) {
        rest_fail(call, 400, "Invalid backup: Backup status must be available");
        return NULL;
    }
    *ret_size = BACKUP_OF(record)->size;
    return record;
}

static const char *restored_zone(const Rs__CinderBackup *backup)
{
    return backup->target[0] ? CINDER_ZONE : backup->availability_zone;
}

const char *cinder_backup_zone(const struct mirror_record *backup)
{
    return restored_zone(BACKUP_OF(backup));
}

int cinder_backup_fill(struct rest_call *call, const struct mirror_record *backup, const Rs__CinderVolume *volume)
{
    return begin_restore(call, backup, volume, true);
}

/* The saved volume's type, which in another cloud has only its name; or any that is encrypted as it was; or the default. */
static const struct mirror_record *restored_type(struct rest_call *call, const Rs__CinderBackup *backup)
{
    const struct mirror_record *named = NULL, *encrypted = NULL;

    for (const struct mirror_record *r = call->mirror->first[TYPE]; r; r = r->after) {
        const Rs__CinderType *type = TYPE_OF(r);
        bool                  compress;
        bool                  own = strcmp(type->id, backup->type_id) == 0;

        if (!cinder_type_usable(call, type) || type->for_shares != backup->of_share || cinder_type_place(cinder_of(call), type, &compress) == NULL ||
            (cinder_type_encrypts(type) != backup_is_encrypted(backup) && !(own && backup_is_encrypted(backup))))
            continue;
        if (own)
            return r;
        if (strcmp(type->name, backup->type_name) == 0)
            named = r;
        if (cinder_type_encrypts(type) && encrypted == NULL)
            encrypted = r;
    }
    if (named)
        return named;
    if (encrypted || !backup->of_share)
        return encrypted ? encrypted : cinder_type_find(call, "");
    const struct mirror_record *standard = cinder_type_named(call->mirror, SHARE_DEFAULT_TYPE, true);
    if (standard == NULL)
        rest_fail(call, 404, "Default share type can not be found.");
    return standard;
}

/* A volume as large as the backup. */
static int new_volume(struct rest_call *call, const Rs__CinderBackup *backup, Rs__CinderVolume *volume)
{
    const struct mirror_record *type = restored_type(call, backup);
    const char                 *name = rest_text(call, "name");

    if (type == NULL || cinder_quota_claim(call, call->project, TYPE_OF(type)->id, 1, 0, backup->size))
        return call->status;
    volume->id = rest_new_id(call);
    volume->project_id = rest_str(call, call->project);
    volume->user_id = rest_str(call, call->who.user_id);
    volume->name = rest_str(call, name[0] ? name : arena_printf(call->arena, "restore_backup_%s", backup->id));
    volume->description = BACKUP_RESTORED_TEXT;
    volume->size = backup->size;
    cinder_type_apply(call, type, volume);
    if (backup->of_share && cinder_share_begin(call, volume, backup->share_network, false))
        return call->status;
    if (backup_is_encrypted(backup))   /* Also with a plain type: a new cloud has no other, and a project's setting needs none. */
        volume->policy = rest_str(call, cinder_stored_policy(call->arena, cinder_volume_policy(volume), true));
    volume->availability_zone = rest_str(call, restored_zone(backup));
    volume->status = "restoring-backup";
    volume->created_at = rest_now_us(call);
    cinder_volume_add(call, volume);
    return 0;
}

int backup_restore_volume(struct rest_call *call, bool lazy)
{
    int64_t                     size;
    const struct mirror_record *record = cinder_backup_source(call, call->param[0], &size), *r;
    const char                 *id = rest_text(call, "volume_id");
    Rs__CinderVolume            made = RS__CINDER_VOLUME__INIT, *volume = &made;

    if (record == NULL || (id[0] == '\0' && new_volume(call, BACKUP_OF(record), volume)))
        return call->status;
    if (id[0]) {
        r = rest_find(call, VOLUME, id, "Volume");
        volume = r ? rest_copy(call, r) : NULL;
        if (volume == NULL)
            return call->status;
        if (strcmp(volume->status, "available") != 0)
            return rest_fail(call, 400, "Invalid volume: Volume to be restored to must be available");
        if (size > volume->size)
            return rest_fail(call, 400, "Invalid volume: volume size %lld is too small to restore backup of size %lld.", (long long)volume->size,
                             (long long)size);
        if (cinder_lazy_refuse(cinder_of(call), call, 400, volume->id))
            return call->status;
        volume->status = "restoring-backup";
        cinder_volume_put(call, r, volume);
    }
    lazy = lazy && id[0] == '\0' && BACKUP_OF(record)->sealed;
    if (lazy ? lazy_restore_begin(call, record, volume) : begin_restore(call, record, volume, id[0] == '\0'))
        return call->status;
    return rest_answer_one(call, "restore", json_pack("{s:s, s:s, s:s}", "backup_id", BACKUP_OF(record)->id, "volume_id", volume->id,
                                                      "volume_name", volume->name));
}

static int backup_api_restore(struct rest_call *call) { return backup_restore_volume(call, false); }

/* --- Routes. --- */

#define BODY(name, ...)                                                                            \
    static const struct rest_field  name##_fields[] = { __VA_ARGS__ };                             \
    static const struct rest_object name = { REST_TABLE(name##_fields) }

BODY(create_body, { .name = "volume_id", REST_UUID, REST_REQUIRED }, { .name = "container", REST_TEXT, REST_NULL },
     { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL }, { .name = "incremental", REST_BOOL, 0 },
     { .name = "force", REST_BOOL, 0 }, { .name = "snapshot_id", REST_UUID, REST_NULL },
     { .name = "metadata", REST_PAIRS, REST_NULL, .since = 43 }, { .name = "availability_zone", REST_TEXT, REST_NULL, .since = 51 });
BODY(update_body, { .name = "name", REST_TEXT, REST_NULL }, { .name = "description", REST_TEXT, REST_NULL },
     { .name = "metadata", REST_PAIRS, 0, .since = 43 });
static const struct rest_field  restore_fields[] = { { .name = "name", REST_TEXT, REST_NULL }, { .name = "volume_id", REST_UUID, REST_NULL } };
static const struct rest_object restore_body = { REST_TABLE(restore_fields), .null = true };
BODY(reset_body, { .name = "status", REST_TEXT, REST_REQUIRED | REST_LOWER, .words = "available error" });
BODY(import_body, { .name = "backup_service", REST_TEXT, REST_REQUIRED, 1, 255 },
     { .name = "backup_url", REST_TEXT, REST_REQUIRED, 1, REST_BODY_MAX });

static const struct rest_route routes[] = {
    { "backup:get_all", "GET", "/backups", POLICY_READER, list, .status = 200 },
    { "backup:get_all", "GET", "/backups/detail", POLICY_READER, list, .status = 200 },
    { "backup:create", "POST", "/backups", POLICY_MEMBER, create, 202, "backup", &create_body, 0, 0 },
    { "backup:import", "POST", "/backups/import_record", POLICY_ADMIN, backup_import, 201, "backup-record", &import_body, 0, 0 },
    { "backup:get", "GET", "/backups/{id}", POLICY_READER, show, .status = 200 },
    { "backup:update", "PUT", "/backups/{id}", POLICY_MEMBER, update, 200, "backup", &update_body, 9, 0 },
    { "backup:delete", "DELETE", "/backups/{id}", POLICY_MEMBER, delete, .status = 202 },
    { "backup:restore", "POST", "/backups/{id}/restore", POLICY_MEMBER, backup_api_restore, 202, "restore", &restore_body, 0, 0 },
    { "backup:export", "GET", "/backups/{id}/export_record", POLICY_ADMIN, backup_export, .status = 200 },
    { "backup:reset_status", "POST", "/backups/{id}/action", POLICY_ADMIN, reset, 202, "os-reset_status", &reset_body, 0, 0 },
    { "backup:force_delete", "POST", "/backups/{id}/action", POLICY_ADMIN, force_delete, 202, "os-force_delete", NULL, 0, 0 },
    { "backup:delete", "POST", "/backups/{id}/action", POLICY_MEMBER, cancel, 202, "ringstack-cancel", NULL, 0, 0 },
    { "backup:verify", "POST", "/backups/{id}/action", POLICY_MEMBER, backup_api_verify, 202, "ringstack-verify", NULL, 0, 0 },
    { "backup:get_targets", "GET", "/backup-targets", POLICY_READER, backup_target_list, .status = 200 },
};
const struct rest_routes cinder_backup_routes = { routes, REST_COUNT(routes) };
