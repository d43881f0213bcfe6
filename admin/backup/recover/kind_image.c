/* admin/backup/recover/kind_image.c - images in the table of kinds.
 *
 * A restore fills a disk that has the restore's ID. The new image appears only when that disk is whole. */
#include <stdio.h>

#include "admin/backup/recover/disaster.h"
#include "admin/backup/recover/kinds.h"
#include "admin/backup/protect/protection_private.h"
#include "compute/image/saving.h"
#include "proxy/block/api/backups.h"
#include "proxy/block/disk/reclaim.h"

enum { SAVE_S = 3 /* Between notes of the progress. */ };

static const struct mirror_record *find_image(struct cloud *cloud, const char *id)
{
    const struct mirror *mirror = &glance_rest(cloud->services->glance)->mirror;

    return mirror_get(mirror, mirror_kind_of(mirror, "image/"), id);
}

static void list_image(struct cloud *cloud, const Rs__CinderBackup *b, backup_visit visit, void *ctx,
                       struct arena *arena)
{
    const char *id = protection_image_of(b);
    const struct mirror_record *known = mirror_get(&cloud->services->protection->mirror, PROTECTED_IMAGE, id);
    const struct mirror_record *live = find_image(cloud, id);
    const Rs__GlanceImage *image = live ? MIRROR_MESSAGE(live, Rs__GlanceImage) : NULL;
    struct cinder_backup view = {0};

    if (image == NULL && known)
        image = PROTECTED_IMAGE_OF(known)->description;
    (void)cinder_backup_get(cloud->services->cinder, b->id, arena, &view);
    struct backup_entry entry = {.kind = &backup_kind_image,
                                 .source_name = slice_str(image ? image->name : b->name),
                                 .project = b->project_id,
                                 .target = b->target,
                                 .status = b->status,
                                 .fail_reason = b->fail_reason,
                                 .taken_at = b->data_timestamp ? b->data_timestamp : b->created_at,
                                 .keep_until = b->keep_until,
                                 .verified_at = view.verified_at,
                                 .gone_at = known ? PROTECTED_IMAGE_OF(known)->gone_at : 0,
                                 .bytes = (uint64_t)(image ? image->size : b->size << 30),
                                 .restorable = rest_is_word("available restoring", slice_str(b->status)),
                                 .verifying = view.verifying,
                                 .record = b,
                                 .part = image};
    snprintf(entry.id, sizeof entry.id, "%s", b->id);
    snprintf(entry.source_id, sizeof entry.source_id, "%s", id);
    visit(ctx, &entry);
}

WAITS static int list_images(struct cloud *cloud, const char *project, backup_visit visit, void *ctx,
                             struct error *err)
{
    const struct mirror *mirror = &cinder_rest(cloud->services->cinder)->mirror;
    int kind = mirror_kind_of(mirror, "backup/");
    struct arena arena;

    (void)err;
    if (cloud->services->protection == NULL)
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    BACKUP_RECORDS_EACH(r, mirror, kind, project) {
        const Rs__CinderBackup *b = MIRROR_MESSAGE(r, Rs__CinderBackup);

        if (protection_image_of(b))
            list_image(cloud, b, visit, ctx, &arena);
        arena_reset(&arena);
    }
    arena_done(&arena);
    return 0;
}

static json_t *describe_image(struct rest_call *call, const struct backup_entry *entry)
{
    const Rs__GlanceImage *image = entry->part;

    (void)call;
    return json_pack("{s:s?}", "disk_format", image ? image->disk_format : NULL);
}

WAITS static int verify_image(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry)
{
    return backup_verify_disk(cloud, call, entry->id);
}

/* --- Restoring. --- */

/* The records have the image's last properties. The backup has its first ones, for a cloud without those records. */
WAITS static int load_description(struct cloud *cloud, const struct backup_entry *entry, struct arena *arena,
                                  Rs__GlanceImage **ret, struct error *err)
{
    struct slice packed = entry->part ? record_pack(arena, entry->part) : SLICE_NONE;

    if (arena->limit < PROTECTION_ARENA)
        arena->limit = PROTECTION_ARENA;
    int rc =
        packed.size ? 0 : cinder_backup_document(cloud->services->cinder, entry->id, arena, &packed, err);
    if (rc)
        return rc;
    *ret = packed.size ? RECORD_UNPACK(arena, rs__glance_image, packed) : NULL;
    if (*ret && (*ret)->n_copies)
        return 0;
    error_set(err, -E_CORRUPT,
              "nothing says what the image was; 'openstack volume backup restore' gives its bytes");
    return -E_CORRUPT;
}

WAITS static int plan_restore(struct cloud *cloud, struct rest_call *call, const struct backup_entry *entry,
                              Rs__RecoveryRestore *restore)
{
    Rs__GlanceImage *image = NULL;
    struct error err = {0};

    if (!rest_may(call, "image:create", POLICY_MEMBER) || !rest_may(call, "image:upload", POLICY_MEMBER))
        return rest_fail(call, 403, "Policy doesn't allow image:create and image:upload to be performed.");
    if (!entry->restorable)
        return rest_fail(call, 409, "The backup is %s, and only an available one can be restored.",
                         entry->status);
    int rc = load_description(cloud, entry, call->arena, &image, &err);
    if (rc)
        return backup_fail_reading(call, rc, &err);
    if (strcmp(image->status, "deactivated") == 0 && !call->admin)
        return rest_fail(call, 403, "The image was deactivated, so only an admin may restore it.");
    restore->name = rest_has(call, "name") ? rest_text(call, "name") : image->name;
    if (!rest_has(call, "name") && find_image(cloud, image->id) &&
        strlen(image->name) + strlen("-restored") <= REST_TEXT_MAX)
        restore->name = rest_str(call, arena_printf(call->arena, "%s-restored", image->name));
    restore->job->image_id = rest_new_id(call);
    rc = glance_check_room(cloud->services->glance, restore->project_id, image->size, &err);
    return rc == -E_LIMIT ? rest_fail(call, 413, "%s", err.text) : rc;
}

struct filling {
    struct attempt *attempt;
    Rs__RecoveryRestore *restore;
    int64_t saved_at;
};

WAITS static int save_progress(void *ctx, uint32_t settled, uint64_t done_bytes)
{
    struct filling *f = ctx;
    int64_t now = env_now(f->attempt->services->env);

    if (restore_job_is_interrupted(f->attempt, f->restore))
        return -E_CONDITION;
    if (now - f->saved_at < SAVE_S * NS_PER_S || settled <= f->restore->job->position)
        return 0;
    f->saved_at = now;
    f->restore->job->position = settled;
    f->restore->job->restored_bytes = done_bytes;
    return restore_job_save(f->attempt, f->restore);
}

WAITS static int fill_disk(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore,
                           const struct policy *store)
{
    struct filling filling = {a, restore, 0};
    const struct cinder_fill fill = {
        restore->point_id, restore->id, {.policy = store->index}, restore->job->position, save_progress,
        &filling,          false};
    struct disk_id disk = disk_id_of(restore->id);
    struct disk_info info;

    if (restore->job->created) /* The disk is gone if the image was made and deleted since. */
        return disk_info(cloud->services->disks, &disk, attempt_deadline(a), &info, a->err);
    (void)disk_reclaim(cloud->services->disks, &disk, attempt_deadline(a), &(struct error){0});
    int rc = cinder_backup_to_disk(cloud->services->cinder, &fill, a->err);
    if (rc == 0)
        rc = disk_snapshot(cloud->services->disks, &disk, &disk, 1, attempt_deadline(a), a->err);
    restore->job->created = rc == 0;
    return rc ? rc : restore_job_save(a, restore);
}

WAITS static int run_job(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore)
{
    struct object_service *objects = cloud->services->objects;
    Rs__GlanceImage *image = NULL;
    struct backup_entry entry;

    if (backup_find(cloud, restore->job->source_project, restore->point_id, &entry) != 0)
        return error_set(a->err, -ENOENT, "The backup is gone.");
    int rc = load_description(cloud, &entry, a->arena, &image, a->err);
    if (rc)
        return rc;
    const struct policy *store = object_service_policy(objects, slice_str(image->copies[0]->store));
    store = policy_current(store ? store : object_service_policy(objects, SLICE_NONE));
    if ((rc = fill_disk(cloud, a, restore, store)) != 0)
        return rc;
    if (rest_is_word("public community", slice_str(image->visibility)))
        restore_add_note(a->arena, restore, "The saved image was %s. The new one is private.",
                         image->visibility);
    image->id = restore->job->image_id;
    image->owner = restore->project_id;
    image->name = restore->name;
    image->copies[0]->store = (char *)store->name;
    image->copies[0]->disk = restore->id;
    rc = glance_add_restored(cloud->services->glance, image, a->err);
    restore->job->restored = rc == 0;
    restore->job->restored_bytes = (uint64_t)image->size;
    return rc;
}

/* A disk that has become an image is its owner's to delete. */
WAITS static int undo_job(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore)
{
    struct mirror *images = &glance_rest(cloud->services->glance)->mirror;
    const char *key = arena_printf(a->arena, "%simage/%s", images->prefix, restore->job->image_id);
    struct disk_id disk = disk_id_of(restore->id);
    int rc = key ? mirror_refresh(images, slice_str(key)) : -ENOMEM;

    if (rc || find_image(cloud, restore->job->image_id))
        return rc;
    if (restore->job
            ->position) { /* An attempt after a crash must not take the discarded parts for written. */
        restore->job->position = 0;
        rc = attempt_save(a, &restore->base);
    }
    restore->job->image_id = "";
    restore->job->restored_bytes = 0;
    if (rc == 0)
        rc = disk_discard(cloud->services->disks, &disk, attempt_deadline(a), a->err);
    return rc == -ENOENT ? 0 : rc;
}

const struct backup_kind backup_kind_image = {
    .name = "image",
    .of_projects = true,
    .list = list_images,
    .describe = describe_image,
    .verify = verify_image,
    .restore = plan_restore,
    .restore_options = "name to_project",
    .run_job = run_job,
    .undo_job = undo_job,
    .may_delete = backup_refuse_deletion,
    .recovery_steps = disaster_image_steps,
};
