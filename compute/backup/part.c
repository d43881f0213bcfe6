/* One disk of a point, as the service that keeps it has it: a volume snapshot, an image of a server's own disk, or a
 * backup. Only what belongs to the point's project counts, since a volume takes its snapshots along in a transfer. */
#include "base/utf8.h"
#include "compute/backup/private.h"
#include "compute/image/saving.h"
#include "compute/server/life/life.h"
#include "proxy/block/api/backups.h"
#include "proxy/block/api/snapshots.h"

static enum part_state state_of(const char *status)
{
    if (rest_is_word("creating saving", slice_str(status)))
        return PART_MAKING;
    if (rest_is_word("error killed", slice_str(status)))
        return PART_FAILED;
    if (rest_is_word("deleting deleted pending_delete", slice_str(status)))
        return PART_DELETING;
    return text_is(status, "error_deleting") ? PART_UNDELETED : PART_GOOD;
}

enum part_state part_state(const struct recovery *recovery, const Rs__RecoveryPoint *point,
                           const Rs__RecoveryPart *part, struct error *why)
{
    const struct nova_options *services = &recovery->nova->options;
    const char *project = "", *status = "", *reason = "";
    struct cinder_snapshot snapshot;
    struct cinder_backup backup;
    struct glance_saving image;
    struct arena arena;
    int rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (text_is(part->type, "backup")) {
        if ((rc = cinder_backup_peek(services->cinder, part->id, &backup)) == 0) {
            project = backup.project;
            status = backup.status;
            reason = backup.fail_reason;
        }
    } else if (text_is(part->type, "snapshot")) {
        if ((rc = cinder_snapshot_get(services->cinder, part->id, &arena, &snapshot)) == 0) {
            project = snapshot.project;
            status = snapshot.status;
        }
    } else if ((rc = glance_saving_get(services->glance, part->id, &image)) == 0) {
        project = image.owner;
        status = image.status;
    }
    enum part_state state = text_is(project, point->project_id) ? state_of(status) : PART_MISSING;
    if (why)
        snprintf(why->text, sizeof why->text, "%s", reason);
    arena_done(&arena);
    return rc == -ENOMEM ? PART_MAKING : state; /* Unknown: neither counted on nor forgotten. */
}

int part_refresh(struct attempt *a, const Rs__RecoveryPart *part)
{
    struct rest *rest =
        text_is(part->type, "image") ? glance_rest(a->services->glance) : cinder_rest(a->services->cinder);
    const char *key = arena_printf(a->arena, "%s%s/%s", rest->mirror.prefix, part->type, part->id);

    return key ? mirror_refresh(&rest->mirror, slice_str(key)) : -ENOMEM;
}

/* --- Making. --- */

static const char *part_name(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__RecoveryPart *part)
{
    const char *device = strrchr(part->device, '/');

    if (device == NULL || utf8_count(slice_str(point->name)) + strlen(device) > REST_TEXT_MAX)
        return point->name;
    const char *name = arena_printf(a->arena, "%s-%s", point->name, device + 1);
    return name ? name : point->name;
}

static struct rest_pairs boot_properties(const Rs__NovaServer *s, const Rs__RecoveryPart *part)
{
    const Rs__NovaDisk *root = s ? server_root(s) : NULL;

    if (root == NULL || !text_is(root->disk_id, part->disk_id))
        return (struct rest_pairs){0};
    return (struct rest_pairs){s->image_properties, s->n_image_properties};
}

int point_part_prepare(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__RecoveryPart *part,
                       const Rs__NovaServer *server, struct disk_id *ret_snapshot)
{
    const struct cinder_images *images = glance_images(a->services->glance);
    struct glance_saving image;

    if (!text_is(part->type, "image")) {
        *ret_snapshot = disk_id_of(part->id);
        return 0;
    }
    if (!images->room(images->ctx, point->project_id))
        return error_set(a->err, -E_LIMIT, "Quota exceeded, too many images.");
    const struct cinder_upload upload = {.id = part->id,
                                         .project = point->project_id,
                                         .name = part_name(a, point, part),
                                         .container_format = "bare",
                                         .visibility = "private",
                                         .policy = life_policy(a->recovery->nova)->name,
                                         .min_disk = part->size,
                                         .properties = boot_properties(server, part)};
    int rc = images->create(images->ctx, &upload);
    if (rc)
        return rc;
    if (glance_saving_get(a->services->glance, part->id, &image) || image.snapshot_id == NULL)
        return error_set(a->err, -ENOENT, "Image %s was deleted.", part->id);
    *ret_snapshot = disk_id_of(image.snapshot_id);
    return 0;
}

WAITS static int begin_backup(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__RecoveryPart *part,
                              const Rs__RecoveryDocument *document, const char *description)
{
    struct cinder_backup_want want = {.id = part->id,
                                      .project = point->project_id,
                                      .user = point->user_id,
                                      .name = part_name(a, point, part),
                                      .description = description,
                                      .trace = a->trace,
                                      .volume_id = part->disk_id,
                                      .target = point->target,
                                      .group_id = point->id,
                                      .protection = point->protection,
                                      .time_us = point->taken_at,
                                      .own_disk_gib = part->own ? part->size : 0,
                                      .image_metadata = boot_properties(document->server, part)};

    if (part == point->parts[0]) {
        want.document = record_pack(a->arena, &document->base);
        if (want.document.data == NULL)
            return -ENOMEM;
    }
    return cinder_backup_begin(a->services->cinder, &want, a->err);
}

int point_part_begin(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__RecoveryPart *part,
                     const Rs__RecoveryDocument *document)
{
    const struct cinder_images *images = glance_images(a->services->glance);
    const char *description = arena_printf(a->arena, "Part of recovery point %s", point->id);
    struct disk_id disk = disk_id_of(part->disk_id);

    if (description == NULL)
        return -ENOMEM;
    if (text_is(part->type, "image"))
        return images->fill(images->ctx, part->id, &disk, attempt_deadline(a), a->err);
    if (text_is(part->type, "backup"))
        return begin_backup(a, point, part, document, description);
    const struct cinder_snapshot_want want = {.id = part->id,
                                              .project = point->project_id,
                                              .user = point->user_id,
                                              .name = part_name(a, point, part),
                                              .description = description,
                                              .trace = a->trace,
                                              .volume_id = part->disk_id};
    return cinder_snapshot_begin(a->services->cinder, &want, a->err);
}

/* --- Deleting. --- */

WAITS static int drop_disk_snapshot(struct attempt *a, const Rs__RecoveryPart *part, const char *snapshot_id)
{
    struct disk_id disk = disk_id_of(part->disk_id), snapshot = disk_id_of(snapshot_id);
    int rc = disk_snapshot_delete(a->services->disks, &disk, &snapshot, attempt_deadline(a), a->err);

    return rc == -ENOENT ? 0 : rc;
}

WAITS static int drop_image(struct attempt *a, const Rs__RecoveryPart *part)
{
    const struct cinder_images *images = glance_images(a->services->glance);
    struct glance_saving image;
    int rc = glance_saving_get(a->services->glance, part->id, &image);

    if (rc == 0 && image.snapshot_id)
        rc = drop_disk_snapshot(a, part, image.snapshot_id);
    return rc ? rc : images->drop(images->ctx, part->id, a->err);
}

int point_part_drop(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__RecoveryPart *part)
{
    enum part_state state = part_state(a->recovery, point, part, NULL);
    int rc;

    if (state == PART_MISSING)
        return point->handed || text_is(part->type, "image") ? 0 : drop_disk_snapshot(a, part, part->id);
    if (state == PART_DELETING)
        return -EAGAIN;
    if (text_is(part->type, "image"))
        return drop_image(a, part);
    if (point->erased) {
        rc = cinder_backup_erase(a->services->cinder, part->id, a->err);
    } else if (text_is(part->type, "backup")) {
        rc = cinder_backup_drop(a->services->cinder, part->id, a->err);
    } else {
        rc = cinder_snapshot_drop(a->services->cinder, point->project_id, part->id, a->err);
        rc = rc == -EINVAL ? 0 : rc; /* It is being made, backed up or reverted to. */
    }
    return rc && rc != -ENOENT ? rc : -EAGAIN;
}

/* --- Restoring. --- */

int point_part_restore(struct attempt *a, const Rs__RecoveryPart *part, struct cinder_volume_want *want,
                       bool lazy)
{
    struct cinder *cinder = a->services->cinder;
    struct cinder_volume volume;

    if (!text_is(part->type, "backup")) {
        *(text_is(part->type, "image") ? &want->image_id : &want->snapshot_id) = part->id;
        want->size = text_is(part->type, "image") ? part->size : 0;
        return cinder_volume_make(cinder, want, env_now(a->services->env), a->err);
    }
    int rc = cinder_backup_restore(cinder, part->id, want, lazy, a->err);
    if (rc == 0)
        rc = cinder_volume_get(cinder, want->id, a->arena, &volume);
    if (rc)
        return rc;
    if (rest_is_word("restoring-backup creating", slice_str(volume.status)))
        return -EAGAIN;
    if (strncmp(volume.status, "error", 5) != 0)
        return 0;
    struct cinder_backup backup;
    rc = cinder_backup_get(cinder, part->id, a->arena, &backup);
    return error_set(a->err, -EINVAL, "Backup %s could not be restored: %s", part->id,
                     rc ? error_text(rc) : backup.fail_reason);
}
