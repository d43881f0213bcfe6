/* admin/backup/protection_images.c - gives each image one backup at its plan's target.
 *
 * An image's bytes are a virtual disk that never changes, so an ordinary volume backup holds them. No later backup
 * would notice its loss or extend its Object Lock, so a check does both: daily, and when a backup is asked for. */
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "admin/backup/protection_private.h"
#include "proxy/block/api/backups.h"

#define GIB (INT64_C(1) << 30)
#define RETRY_US (600 * PROTECTION_SECOND_US) /* After a backup that failed. */
#define BACKUP_OF(record) MIRROR_MESSAGE(record, Rs__CinderBackup)

enum { MAKING_MAX = 4 /* Backups of images at a time, so that those of servers get their turn. */ };

/* The backups of one image. Borrowed until the next wait. */
struct image_backups {
    const Rs__CinderBackup *whole, *making, *failed; /* At the target. */
    const Rs__CinderBackup *spare;                   /* One that can go if there is a whole one. */
};

const char *protection_image_group(const char *image_id, char ret[IMAGE_GROUP_MAX])
{
    snprintf(ret, IMAGE_GROUP_MAX, "image %.36s", image_id);
    return ret;
}

static struct image_backups backups_of(struct protection *pr, const char *image_id, const char *target)
{
    const struct mirror *mirror = &cinder_rest(pr->cloud->services->cinder)->mirror;
    struct image_backups found = {0};
    char group[IMAGE_GROUP_MAX];

    protection_image_group(image_id, group);
    MIRROR_EACH_BY(r, mirror, mirror_kind_of(mirror, "backup/"), "group_id", group) {
        const Rs__CinderBackup *b = BACKUP_OF(r);
        bool here = strcmp(b->target, target) == 0;

        if (rest_is_word("deleting error_deleting", slice_str(b->status)))
            continue;
        if (here && rest_is_word("available restoring", slice_str(b->status)))
            found.whole = b;
        else if (here && strcmp(b->status, "creating") == 0)
            found.making = b;
        else
            found.spare = b;
        if (here && found.spare == b && (!found.failed || b->created_at > found.failed->created_at))
            found.failed = b;
    }
    return found;
}

static const Rs__GlanceImage *find_image(struct protection *pr, const char *id)
{
    const struct mirror *mirror = &glance_rest(pr->cloud->services->glance)->mirror;
    const struct mirror_record *record = mirror_get(mirror, mirror_kind_of(mirror, "image/"), id);

    return record ? MIRROR_MESSAGE(record, Rs__GlanceImage) : NULL;
}

static bool owes_backup(struct protection *pr, const struct image_backups *b, const Rs__ProtectionPlan *plan)
{
    if (b->whole || b->making)
        return false;
    return !b->failed || b->failed->created_at < plan->requested_at ||
           llabs(protection_now_us(pr) - b->failed->created_at) > RETRY_US;
}

static const Rs__ProtectedImage *record_of(struct protection *pr, const char *id)
{
    static const Rs__ProtectedImage none = RS__PROTECTED_IMAGE__INIT;
    const struct mirror_record *record = mirror_get(&pr->mirror, PROTECTED_IMAGE, id);

    return record ? PROTECTED_IMAGE_OF(record) : &none;
}

static bool owes_check(struct protection *pr, const Rs__ProtectedImage *record,
                       const Rs__ProtectionPlan *plan)
{
    return record->checked_at < plan->requested_at ||
           llabs(protection_now_us(pr) - record->checked_at) >= PROTECTION_DAY_US;
}

/* --- Following the plans. --- */

struct round {
    uint32_t making;
    bool checks, failed;
    json_t *
        silent; /* The failure of each target that has not answered, which is not asked again in this round. */
    struct arena arena;
};

static bool set_image(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedImage *image = record;

    (void)pr, (void)arena;
    *image = *(const Rs__ProtectedImage *)arg;
    return true;
}

/* An image whose owner is gone is still in use if it is public, so the admin's project gets its backup. */
WAITS static int begin_backup(struct protection *pr, const Rs__GlanceImage *image, const char *target,
                              struct arena *arena, struct error *err)
{
    struct identity *identity = pr->cloud->services->identity;
    struct identity_project owner;
    char id[UUID_TEXT_MAX], group[IMAGE_GROUP_MAX];
    const char *project = identity_project(identity, slice_str(image->owner), &owner) == 0
                              ? image->owner
                              : protection_text(arena, slice_str(identity_project_id(identity, "admin")));

    uuid_new(pr->cloud->env, id);
    const struct cinder_backup_want want = {.id = id,
                                            .project = project,
                                            .user = "",
                                            .name = protection_image_group(image->id, group),
                                            .description = "Made by the operator's protection",
                                            .volume_id = image->copies[0]->disk,
                                            .target = target,
                                            .group_id = group,
                                            .protection = true,
                                            .own_disk_gib = image->size / GIB + 1};
    return cinder_backup_begin(pr->cloud->services->cinder, &want, err);
}

WAITS static int drop_backup(struct protection *pr, const Rs__CinderBackup *b)
{
    char id[UUID_TEXT_MAX];

    snprintf(id, sizeof id, "%s", b->id);
    int rc = cinder_backup_drop(pr->cloud->services->cinder, id, NULL);
    return rc == -EAGAIN ? 0 : rc;
}

WAITS static int check_backup(struct protection *pr, const Rs__CinderBackup *whole, struct round *round,
                              Rs__ProtectedImage *record)
{
    const Rs__CinderBackup *b = record_copy(&round->arena, &whole->base);
    uint64_t until_us = (uint64_t)record->locked_until;
    int64_t began = protection_now_us(pr);
    struct error err = {0};

    if (b == NULL)
        return -ENOMEM;
    const char *silence = json_text_of(round->silent, b->target);
    int rc = silence[0] ? error_set(&err, -E_UNAVAILABLE, "%s", silence)
                        : cinder_backup_keep(pr->cloud->services->cinder, b->id, &until_us, &err);
    if (rc == -ECANCELED)
        return rc;
    record->locked_until = (int64_t)until_us;
    if (rc == 0) {
        record->checked_at = began;
        record->failure = "";
        return 0;
    }
    round->failed = true;
    record->failure = protection_text(&round->arena, slice_str(err.text[0] ? err.text : error_text(rc)));
    if (rc == -E_UNAVAILABLE)
        json_object_set_new(round->silent, b->target, json_string(record->failure));
    return 0;
}

WAITS static int follow_whole(struct protection *pr, const char *id, const Rs__CinderBackup *whole,
                              const Rs__ProtectionPlan *plan, struct round *round)
{
    Rs__ProtectedImage record = *record_of(pr, id);

    if (!round->checks || !owes_check(pr, &record, plan))
        return 0;
    int rc = check_backup(pr, whole, round, &record);
    record.id = (char *)id;
    record.gone_at = 0;
    return rc ? rc : protection_edit(pr, PROTECTED_IMAGE, id, set_image, &record);
}

WAITS static int follow_image(struct protection *pr, const char *id, struct round *round)
{
    const Rs__GlanceImage *image = find_image(pr, id);
    const Rs__ProtectionPlan *plan = image && image->n_copies ? protection_plan(pr, image->owner) : NULL;
    Rs__ProtectedImage record = RS__PROTECTED_IMAGE__INIT;
    struct arena *arena = &round->arena;
    struct error err = {0};

    if (plan == NULL)
        return 0;
    struct image_backups b = backups_of(pr, id, plan->target);
    round->making += b.making != NULL;
    if (b.spare && (b.whole || (b.making && !b.spare->damaged && b.spare->stored_bytes == 0)))
        return drop_backup(pr, b.spare);
    if (b.whole)
        return follow_whole(pr, id, b.whole, plan, round);
    if (owes_backup(pr, &b, plan) && round->making < MAKING_MAX) {
        image = record_copy(arena, &image->base);
        int rc = image ? begin_backup(pr, image, protection_text(arena, slice_str(plan->target)), arena, &err)
                       : -ENOMEM;
        round->making += rc == 0;
        if (rc)
            record.failure = protection_text(arena, slice_str(err.text[0] ? err.text : error_text(rc)));
    }
    record.id = (char *)id;
    return protection_edit(pr, PROTECTED_IMAGE, id, set_image, &record);
}

WAITS static int follow_deleted(struct protection *pr, const char *id)
{
    const struct mirror_record *old = mirror_get(&pr->mirror, PROTECTED_IMAGE, id);
    Rs__ProtectedImage record = RS__PROTECTED_IMAGE__INIT;

    if (old == NULL || find_image(pr, id))
        return 0;
    int64_t gone_at = PROTECTED_IMAGE_OF(old)->gone_at;
    if (gone_at == 0) {
        record.id = (char *)id;
        record.gone_at = protection_now_us(pr);
        return protection_edit(pr, PROTECTED_IMAGE, id, set_image, &record);
    }
    if (!protection_has_expired(pr->cloud->services->targets, gone_at, pr->cloud->env))
        return 0;
    struct image_backups b = backups_of(pr, id, "");
    return b.spare ? drop_backup(pr, b.spare) : protection_delete(pr, PROTECTED_IMAGE, id);
}

int protection_follow_images(struct protection *pr, bool checks, bool *ret_failed)
{
    *ret_failed = false;
    if (pr->mirror.count == 0)
        return 0;
    json_t *images = protection_ids(&glance_rest(pr->cloud->services->glance)->mirror, "image/");
    json_t *known = protection_ids(&pr->mirror, "image/");
    struct round round = {.checks = checks, .silent = json_object()};
    int rc = images && known && round.silent ? 0 : -ENOMEM;

    arena_init(&round.arena, PROTECTION_ARENA);
    for (size_t i = 0; rc == 0 && i < json_array_size(images); i++) {
        rc = follow_image(pr, json_string_value(json_array_get(images, i)), &round);
        arena_reset(&round.arena);
    }
    for (size_t i = 0; rc == 0 && i < json_array_size(known); i++)
        rc = follow_deleted(pr, json_string_value(json_array_get(known, i)));
    *ret_failed = round.failed;
    arena_done(&round.arena);
    json_decref(round.silent);
    json_decref(images);
    json_decref(known);
    return rc;
}

/* --- What operators are told. --- */

static void visit_image(struct protection *pr, const Rs__GlanceImage *image, protection_visit visit,
                        void *ctx)
{
    const Rs__ProtectionPlan *plan = protection_plan(pr, image->owner);
    const Rs__ProtectedImage *record = record_of(pr, image->id);
    struct protected_item item = {"image", image->id, image->name, image->owner, 0, false, ""};
    struct image_backups b = plan ? backups_of(pr, image->id, plan->target) : (struct image_backups){0};

    if (b.whole) {
        item.saved_at = record->checked_at > b.whole->created_at ? record->checked_at : b.whole->created_at;
        item.working = owes_check(pr, record, plan);
        item.failure = record->failure;
    } else if (plan) {
        item.working = b.making || owes_backup(pr, &b, plan);
        item.failure = record->failure;
        if (b.making)
            item.failure = b.making->fail_reason;
        else if (!item.working)
            item.failure = b.failed->fail_reason[0] ? b.failed->fail_reason : "its backup failed";
    }
    visit(ctx, &item);
}

void protection_each_image(struct protection *pr, protection_visit visit, void *ctx)
{
    const struct mirror *mirror = &glance_rest(pr->cloud->services->glance)->mirror;

    for (const struct mirror_record *r = mirror->first[mirror_kind_of(mirror, "image/")]; r; r = r->after)
        if (MIRROR_MESSAGE(r, Rs__GlanceImage)->n_copies)
            visit_image(pr, MIRROR_MESSAGE(r, Rs__GlanceImage), visit, ctx);
}
