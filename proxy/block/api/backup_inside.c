/* proxy/block/api/backup_inside.c - backups for other services of the cloud; see backups.h. */
#include <assert.h>

#include "base/schedule/flow_usage.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/backup/target/keep_until.h"
#include "proxy/backup/target/state.h"

_Static_assert((int)CINDER_DOCUMENT_MAX == (int)BACKUP_DOCUMENT_MAX,
               "the interface states the format's limit");

enum { FILL_ARENA = 32 * 1024 * 1024 };

static const char *or_empty(const char *text)
{
    return text ? text : "";
}

/* --- Looking. --- */

void backup_view(const Rs__CinderBackup *b, struct cinder_backup *ret)
{
    *ret = (struct cinder_backup){
        .id = b->id,
        .project = b->project_id,
        .name = b->name,
        .volume_id = b->volume_id,
        .target = b->target,
        .group_id = b->group_id,
        .project_name = "",
        .volume_name = "",
        .status = b->status,
        .fail_reason = b->fail_reason,
        .size = b->size,
        .time_us = b->data_timestamp,
        .stored_bytes = b->stored_bytes,
        .verified_at = b->verified_at,
        .keep_until = b->keep_until,
        .foreign = b->foreign,
        .has_document = b->has_document,
        .encrypted = backup_is_encrypted(b),
        .finished = rest_is_word("available restoring", slice_str(b->status)) ||
                    (b->damaged && !strcmp(b->status, "error")),
        .damaged = backup_is_damaged(b),
        .verifying = backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY,
    };
}

static int copy_view(const struct mirror_record *record, struct arena *arena, struct cinder_backup *ret)
{
    const Rs__CinderBackup *b = record ? record_copy(arena, record->message) : NULL;

    if (b == NULL)
        return record ? -ENOMEM : -ENOENT;
    backup_view(b, ret);
    return 0;
}

int cinder_backup_get(struct cinder *cinder, const char *id, struct arena *arena, struct cinder_backup *ret)
{
    return copy_view(mirror_get(&cinder->rest.mirror, BACKUP, id), arena, ret);
}

int cinder_backup_peek(struct cinder *cinder, const char *id, struct cinder_backup *ret)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);

    if (record == NULL)
        return -ENOENT;
    backup_view(BACKUP_OF(record), ret);
    return 0;
}

static const struct mirror_record *next_record(struct cinder *cinder, const struct mirror_record *record)
{
    return record ? record->after : cinder->rest.mirror.first[BACKUP];
}

int cinder_backup_next(struct cinder *cinder, const void **cursor, struct arena *arena,
                       struct cinder_backup *ret)
{
    *cursor = next_record(cinder, *cursor);
    return copy_view(*cursor, arena, ret);
}

int cinder_backup_next_grouped(struct cinder *cinder, const void **cursor, struct arena *arena,
                               struct cinder_backup *ret)
{
    const struct mirror_record *record = next_record(cinder, *cursor);

    while (record && BACKUP_OF(record)->group_id[0] == '\0')
        record = record->after;
    *cursor = record;
    return copy_view(record, arena, ret);
}

/* --- Making. --- */

static int create(struct rest_call *call)
{
    const struct cinder_backup_want *want = call->inside->arg;
    Rs__CinderBackup b = RS__CINDER_BACKUP__INIT;
    const Rs__CinderVolume *volume = NULL;

    if (mirror_get(call->mirror, BACKUP, want->id))
        return 0;
    if (want->own_disk_gib) {
        b.own_disk = true;
        b.volume_id = rest_str(call, want->volume_id);
        b.size = want->own_disk_gib;
        SET_PAIRS(&b, image_metadata, want->image_metadata);
    } else {
        const struct mirror_record *record = rest_find(call, VOLUME, want->volume_id, "Volume");
        volume = record ? rest_copy(call, record) : NULL;
        if (volume == NULL)
            return call->status;
        if (rest_is_word(
                "creating downloading deleting error error_deleting restoring-backup error_restoring",
                slice_str(volume->status)))
            return rest_fail(call, 400, "Volume %s cannot be backed up: its status is %s.", volume->id,
                             volume->status);
    }
    backup_init(call, &b, volume, or_empty(want->target));
    if (cinder_service_check_backup(call) || (!want->protection && backup_claim(call, b.size)))
        return call->status;

    b.sealed = b.wants_parent = b.detached = true;
    b.protection = want->protection;
    b.keep_span = want->keep_span_us;
    b.has_document = want->document.size > 0;
    b.group_id = rest_str(call, or_empty(want->group_id));
    b.data_timestamp = want->time_us ? want->time_us : b.created_at;
    backup_set_job(&b, RS__CINDER_BACKUP_JOB__BACKUP_CREATE);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "backup/%s", b.id);
    txn_put(call->txn, &b.base, "backup/%s", b.id);
    return 0;
}

int cinder_backup_begin(struct cinder *cinder, const struct cinder_backup_want *want, struct error *err)
{
    struct error own = {0};
    int rc = 0;

    err = err ? err : &own;
    if (mirror_get(&cinder->rest.mirror, BACKUP, want->id))
        return 0;
    if (strlen(or_empty(want->group_id)) > REST_TEXT_MAX)
        return error_set(err, -EINVAL, "a backup's group ID has up to %d bytes", REST_TEXT_MAX);
    if (or_empty(want->target)[0])
        rc = backup_check_target(cinder, want->target, want->project, NULL, err);
    if (rc == 0 && want->document.size)
        rc = backup_stage_put(cinder, want->project, want->id, want->protection, want->document, err);
    if (rc)
        return rc;

    json_t *body =
        json_pack("{s:s, s:s}", "name", or_empty(want->name), "description", or_empty(want->description));
    struct rest_inside inside = {.project = want->project,
                                 .user = want->user,
                                 .trace = want->trace,
                                 .body = body,
                                 .id = want->id,
                                 .arg = want};
    rc = body ? rest_inside(&cinder->rest, &inside, create, err) : -ENOMEM;
    json_decref(body);
    if (want->document.size && (rc == -ENOENT || rc == -EINVAL || rc == -E_LIMIT))
        backup_stage_drop(cinder, want->project, want->id, want->protection, NULL);
    return rc;
}

/* --- Changing. --- */

/* Runs a handler of /backups/ID in the name of the backup's project. */
WAITS static int act(struct cinder *cinder, const struct mirror_record *record, rest_handler handler,
                     const void *arg, struct error *err)
{
    char project[IDENTITY_ID_MAX], id[UUID_TEXT_MAX]; /* The record may go while this waits. */
    struct rest_inside inside = {.project = project, .param = id, .arg = arg};

    snprintf(project, sizeof project, "%s", BACKUP_OF(record)->project_id);
    snprintf(id, sizeof id, "%s", BACKUP_OF(record)->id);
    return rest_inside(&cinder->rest, &inside, handler, err);
}

static int drop(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, BACKUP, call->param[0]);
    Rs__CinderBackup *b = record ? rest_copy(call, record) : NULL;
    bool erases = *(const bool *)call->inside->arg;

    if (b == NULL || (backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_DELETE && !erases))
        return call->status;
    if (!b->sealed) /* An admin has imported a record under the ID. */
        return rest_fail(call, 400, "Backup %s belongs to no service.", b->id);
    if (backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE)
        return rest_fail(call, 409, "Backup %s is being restored.", b->id);
    if (erases)
        b->keep_until = 0;
    if (!keep_until_has_passed(call->rest->env, b->keep_until))
        return rest_fail(call, 400, "The keep-until date of backup %s has not passed.", b->id);
    return backup_begin_deletion(call, record, b);
}

WAITS static int drop_or_erase(struct cinder *cinder, const char *id, bool erases, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);
    int rc = record ? act(cinder, record, drop, &erases, err) : 0;

    return rc == -E_CONFLICT ? -EAGAIN : rc;
}

int cinder_backup_drop(struct cinder *cinder, const char *id, struct error *err)
{
    return drop_or_erase(cinder, id, false, err);
}

int cinder_backup_erase(struct cinder *cinder, const char *id, struct error *err)
{
    return drop_or_erase(cinder, id, true, err);
}

static int extend(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, BACKUP, call->param[0]);
    Rs__CinderBackup *b = record ? rest_copy(call, record) : NULL;

    if (b == NULL || rest_is_word("deleting error_deleting", slice_str(b->status)) ||
        !keep_until_extend(&b->keep_until, *(const int64_t *)call->inside->arg))
        return call->status;
    b->protection = true; /* The manifests of release 0.4 do not say so. */
    txn_replace(call->txn, record, &b->base);
    return 0;
}

int cinder_backup_extend(struct cinder *cinder, const char *id, int64_t keep_until)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);

    if (record == NULL || BACKUP_OF(record)->keep_until >= keep_until)
        return 0;
    return act(cinder, record, extend, &keep_until, NULL);
}

/* Fails with 409 if waiting would help. */
static int check_idle(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, BACKUP, call->param[0]);

    if (record && rest_is_word("creating restoring", slice_str(BACKUP_OF(record)->status)))
        return rest_fail(call, 409, "Backup %s is busy: its status is %s.", call->param[0],
                         BACKUP_OF(record)->status);
    return call->status;
}

static int verify(struct rest_call *call)
{
    return check_idle(call) ? call->status : backup_api_verify(call);
}

int cinder_backup_verify(struct cinder *cinder, const char *id, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);
    int rc = record ? act(cinder, record, verify, NULL, err)
                    : error_set(err, -ENOENT, "there is no backup %.40s", id);

    return rc == -E_CONFLICT ? -EAGAIN : rc;
}

WAITS static int keep(struct cinder *cinder, const Rs__CinderBackup *b, const struct backup_access *access,
                      uint64_t *io_until_us, struct arena *arena, struct error *err)
{
    struct backup_info info;
    int rc = target_own(cinder->targets, b->target, TARGET_TAKE_FREE, err);

    if (rc)
        return rc == -ECANCELED ? rc : -E_UNAVAILABLE;
    rc = backup_look(&access->tools, &access->place, arena, &info, err);
    if (!backup_shows_damage(rc))
        return rc ? rc : backup_lock_again(&access->tools, &access->place, io_until_us, err);
    (void)cinder_backup_verify(cinder, b->id, &(struct error){0}); /* If this fails, the next call tries. */
    return -E_CORRUPT;
}

int cinder_backup_keep(struct cinder *cinder, const char *id, uint64_t *io_until_us, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);
    struct backup_access access = {0};
    struct arena arena;

    if (record == NULL)
        return error_set(err, -ENOENT, "there is no backup %.40s", id);
    assert(BACKUP_OF(record)->target[0]);
    arena_init(&arena, FILL_ARENA);
    const Rs__CinderBackup *b = record_copy(&arena, record->message);
    int rc = b ? backup_access_open(cinder, b, &access, err) : -ENOMEM;
    if (rc == 0)
        rc = keep(cinder, b, &access, io_until_us, &arena, err);
    backup_access_close(&access);
    arena_done(&arena);
    return rc;
}

int cinder_backup_find_all(struct cinder *cinder, const char *target, struct error *err)
{
    uint32_t unknown;

    return backup_catalog_reconcile(cinder, target, true, &unknown, err);
}

WAITS static int restore_once(struct rest_call *call)
{
    if (mirror_get(call->mirror, VOLUME, call->inside->id))
        return 0;
    return check_idle(call) ? call->status : backup_restore_volume(call, *(const bool *)call->inside->arg);
}

int cinder_backup_restore(struct cinder *cinder, const char *id, const struct cinder_volume_want *want,
                          bool lazy, struct error *err)
{
    json_t *body = json_pack("{s:s}", "name", or_empty(want->name));
    struct rest_inside inside = {.project = want->project,
                                 .user = want->user,
                                 .trace = want->trace,
                                 .param = id,
                                 .body = body,
                                 .id = want->id,
                                 .arg = &lazy};
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);

    if (record && BACKUP_OF(record)->of_share && cinder->shares)
        cinder->shares->ensure_type(cinder->shares->ctx);
    int rc = body ? rest_inside(&cinder->rest, &inside, restore_once, err) : -ENOMEM;

    json_decref(body);
    return rc == -E_CONFLICT ? -EAGAIN : rc;
}

WAITS static int tell_filled(void *ctx, const struct backup_progress *progress)
{
    const struct cinder_fill *fill = ctx;

    return fill->moved(fill->ctx, progress->settled, progress->done);
}

WAITS static int fill_disk(struct cinder *cinder, const struct cinder_fill *fill, const Rs__CinderBackup *b,
                           const struct backup_access *access, struct arena *arena, struct error *err)
{
    const struct backup_watch watch = {tell_filled, (void *)fill, fill->settled};
    struct disk_id disk = disk_id_of(fill->disk_id);
    struct disk_shape shape = fill->shape;
    struct backup_info info;
    int rc = backup_look(&access->tools, &access->place, arena, &info, err);

    if (rc)
        return rc == -ENOENT ? -E_CORRUPT : rc;
    shape.size = shape.size > info.size ? shape.size : info.size;
    shape.encrypt |= info.encrypted;
    if (fill->lazy) {
        rc = lazy_disk_create(cinder, fill->disk_id, &shape, b->id, &info, err);
        return rc ? rc : cinder_lazy_adopt(cinder, fill->disk_id, err);
    }
    rc = disk_create(cinder->options.disks, &disk, &shape,
                     env_now(cinder->options.env) + CINDER_JOB_MS * NS_PER_MS, err);
    if (rc)
        return rc;
    struct flow former = task_set_job(FLOW_JOB_RESTORE, FLOW_BULK);
    task_charge_volume(cinder->options.env, b->project_id, fill->disk_id);
    rc = backup_restore(&access->tools, &access->place, pb_slice(b->wrapped_key), &disk, &watch, err);
    task_set_flow(former);
    return rc == -ENOENT ? -E_CORRUPT : rc;
}

int cinder_backup_to_disk(struct cinder *cinder, const struct cinder_fill *fill, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, fill->backup_id);
    struct backup_access access = {0};
    struct arena arena;

    if (record == NULL)
        return error_set(err, -ENOENT, "there is no backup %.40s", fill->backup_id);
    arena_init(&arena, FILL_ARENA);
    const Rs__CinderBackup *b = record_copy(&arena, record->message);
    int rc = b ? backup_access_open(cinder, b, &access, err) : -ENOMEM;
    access.tools.rereads = true;
    if (rc == 0)
        rc = fill_disk(cinder, fill, b, &access, &arena, err);
    backup_access_close(&access);
    arena_done(&arena);
    return rc;
}

int cinder_backup_document(struct cinder *cinder, const char *id, struct arena *arena, struct slice *ret,
                           struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);
    const Rs__CinderBackup *b = record ? record_copy(arena, record->message) : NULL;
    struct backup_access access;

    if (b == NULL)
        return record ? -ENOMEM : error_set(err, -ENOENT, "there is no backup %.40s", id);
    *ret = SLICE_NONE;
    if (!b->has_document)
        return 0;
    if (backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE)
        return error_set(err, -EAGAIN, "backup %s is still being made", b->id);
    int rc = backup_access_open(cinder, b, &access, err);
    access.tools.rereads = true;
    struct flow former =
        task_set_job(FLOW_JOB_RESTORE, FLOW_INTERACTIVE); /* A server's start waits for it. */
    if (rc == 0)
        rc = backup_document_read(&access.tools, &access.place, arena, ret, err);
    task_set_flow(former);
    backup_access_close(&access);
    return rc;
}
