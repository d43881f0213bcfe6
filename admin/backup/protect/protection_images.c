/* admin/backup/protect/protection_images.c - gives each image one backup at its plan's target.
 *
 * An image's bytes are a virtual disk that never changes, so an ordinary volume backup holds them. No later backup
 * would notice its loss or extend its Object Lock, so a check does both: daily, and when a backup is asked for. */
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "admin/backup/protect/protection_private.h"
#include "base/utf8.h"
#include "compute/backup/restore.h"
#include "proxy/block/api/backups.h"

#define GIB (INT64_C(1) << 30)
#define RETRY_US (600 * PROTECTION_SECOND_US) /* After a backup that failed. */
#define KEEP_US (PROTECTION_KEEP_DELETED_DAYS * PROTECTION_DAY_US)
#define POINT_IMAGE_WAIT_US (3600 * PROTECTION_SECOND_US)
#define IMAGE_GROUP "image "
#define BACKUP_OF(record) MIRROR_MESSAGE(record, Rs__CinderBackup)

enum { MAKING_MAX = 4 /* Backups of images at a time, so that those of servers get their turn. */ };

/* The backups of one image. Borrowed until the next wait. */
struct image_backups {
    const Rs__CinderBackup *whole, *making, *failed; /* At the target. */
    const Rs__CinderBackup *spare;                   /* One that can go if there is a whole one. */
    uint32_t count;
};

const char *protection_image_group(const char *image_id, char ret[IMAGE_GROUP_MAX])
{
    snprintf(ret, IMAGE_GROUP_MAX, IMAGE_GROUP "%.36s", image_id);
    return ret;
}

const char *protection_image_of(const Rs__CinderBackup *backup)
{
    return slice_starts(slice_str(backup->group_id), SLICE(IMAGE_GROUP))
               ? backup->group_id + strlen(IMAGE_GROUP)
               : NULL;
}

bool protection_has_point(struct protection *pr, const Rs__CinderBackup *backup)
{
    const struct mirror *mirror = &recovery_rest(pr->cloud->services->recovery)->mirror;

    return mirror_get(mirror, mirror_kind_of(mirror, "point/"), backup->group_id) != NULL;
}

static bool is_whole(const Rs__CinderBackup *b)
{
    return rest_is_word("available restoring", slice_str(b->status));
}

/* A whole backup of release 0.4, or one that was found at a target, is about to get its date. */
static bool is_kept(struct protection *pr, const Rs__CinderBackup *b)
{
    if (point_is_being_restored(&recovery_rest(pr->cloud->services->recovery)->mirror, b->id))
        return true;
    return b->keep_until ? !keep_until_has_passed(pr->cloud->env, b->keep_until) : is_whole(b);
}

static struct image_backups backups_of(struct protection *pr, const char *image_id, const char *target)
{
    const struct mirror *mirror = &cinder_rest(pr->cloud->services->cinder)->mirror;
    struct image_backups found = {0};
    char group[IMAGE_GROUP_MAX];

    protection_image_group(image_id, group);
    /* A backup that was missing can come back after it was replaced. */
    MIRROR_EACH_BY(r, mirror, mirror_kind_of(mirror, "backup/"), "group_id", group) {
        const Rs__CinderBackup *b = BACKUP_OF(r);

        if (strcmp(b->target, target) == 0 && is_whole(b) &&
            (!found.whole || b->created_at > found.whole->created_at))
            found.whole = b;
    }
    MIRROR_EACH_BY(r, mirror, mirror_kind_of(mirror, "backup/"), "group_id", group) {
        const Rs__CinderBackup *b = BACKUP_OF(r);
        bool here = strcmp(b->target, target) == 0;

        if (rest_is_word("deleting error_deleting", slice_str(b->status)))
            continue;
        found.count++;
        if (b == found.whole)
            continue;
        if (here && strcmp(b->status, "creating") == 0)
            found.making = b;
        else if (!is_kept(pr, b))
            found.spare = b;
        if (here && strcmp(b->status, "error") == 0 &&
            (!found.failed || b->created_at > found.failed->created_at))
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

static bool is_part_of_point(struct protection *pr, const Rs__GlanceImage *image)
{
    const struct mirror *mirror = &recovery_rest(pr->cloud->services->recovery)->mirror;

    return mirror_by_both(mirror, mirror_kind_of(mirror, "point/"), "parts.id", image->id, "project_id",
                          image->owner, NULL) != NULL;
}

/* A snapshot point may last only minutes, as that of a clone does. A backup of its image would send a whole disk,
 * and keep it for weeks. So such an image waits, unless a backup has been asked for since. */
static bool is_deferred(struct protection *pr, const Rs__GlanceImage *image, const Rs__ProtectionPlan *plan)
{
    return image->created_at > plan->requested_at &&
           llabs(protection_now_us(pr) - image->created_at) < POINT_IMAGE_WAIT_US &&
           is_part_of_point(pr, image);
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

/* What a restore needs besides the bytes. An import's address may hold a password. NULL: no memory. */
static Rs__GlanceImage *describe_image(const Rs__GlanceImage *image, struct arena *arena)
{
    Rs__GlanceImage description = *image;

    description.n_members = 0;
    description.import = NULL;
    return record_copy(arena, &description.base);
}

static bool set_description(struct protection *pr, void *record, const void *id, struct arena *arena)
{
    const Rs__GlanceImage *live = find_image(pr, id);
    Rs__GlanceImage *description = live && live->n_copies ? describe_image(live, arena) : NULL;
    Rs__ProtectedImage *image = record;

    image->id = (char *)id;
    if (description)
        image->description = description;
    return true;
}

static bool set_image(struct protection *pr, void *record, const void *arg, struct arena *arena)
{
    Rs__ProtectedImage *image = record;
    Rs__GlanceImage *description = image->description;

    *image = *(const Rs__ProtectedImage *)arg;
    image->description = description;
    return set_description(pr, record, image->id, arena);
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

    const char *name = arena_printf(arena, "%s (%s)", image->name, protection_image_group(image->id, group));

    if (name == NULL || !image->name[0] || utf8_count(slice_str(name)) > REST_TEXT_MAX)
        name = group;
    const Rs__GlanceImage *description = describe_image(image, arena);
    if (description == NULL)
        return -ENOMEM;
    uuid_new(pr->cloud->env, id);
    const struct cinder_backup_want want = {.id = id,
                                            .project = project,
                                            .user = "",
                                            .name = name,
                                            .description = "Made by the operator's protection",
                                            .volume_id = image->copies[0]->disk,
                                            .target = target,
                                            .group_id = group,
                                            .document = record_pack(arena, &description->base),
                                            .protection = true,
                                            .keep_span_us = KEEP_US,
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

    if (!round->checks || !owes_check(pr, &record, plan)) {
        bool current = record.description && record.description->updated_at == find_image(pr, id)->updated_at;
        return current ? 0 : protection_edit(pr, PROTECTED_IMAGE, id, set_description, id);
    }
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

    if (plan == NULL || is_deferred(pr, image, plan))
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
    if (b.spare)
        return drop_backup(pr, b.spare);
    return b.count ? 0 : protection_delete(pr, PROTECTED_IMAGE, id);
}

/* --- The dates of the protected backups that belong to no recovery point. --- */

/* The date of the backup that an image relies on moves on once a day. Returns the present date if none is due. */
static int64_t due_date(struct protection *pr, const Rs__CinderBackup *b)
{
    const char *id = protection_image_of(b);
    const Rs__GlanceImage *image = id ? find_image(pr, id) : NULL;
    const Rs__ProtectionPlan *plan = image ? protection_plan(pr, image->owner) : NULL;
    int64_t date = b->keep_until, full = protection_now_us(pr) + KEEP_US;
    bool current = plan && backups_of(pr, id, plan->target).whole == b;

    if (!is_whole(b))
        return date;
    if (date == 0 || (current && full - date > PROTECTION_DAY_US))
        date = full;
    if (id && !image && record_of(pr, id)->gone_at)
        keep_until_extend(&date, record_of(pr, id)->gone_at + KEEP_US);
    return date;
}

/* No record leads to such a backup. Its project has deleted it, or was removed. */
static bool is_abandoned(struct protection *pr, const Rs__CinderBackup *b)
{
    const char *image = protection_image_of(b);

    if (is_kept(pr, b) || !rest_is_word("available error", slice_str(b->status)) ||
        (image && (record_of(pr, image)->id[0] || find_image(pr, image))))
        return false;
    return b->hidden || protection_project_is_deleted(pr, b->project_id);
}

static bool needs_dating(struct protection *pr, const Rs__CinderBackup *b)
{
    return !b->foreign && (b->protection || protection_image_of(b)) && !protection_has_point(pr, b) &&
           (due_date(pr, b) > b->keep_until || is_abandoned(pr, b));
}

WAITS static int follow_dates(struct protection *pr)
{
    struct cinder *cinder = pr->cloud->services->cinder;
    const struct mirror *mirror = &cinder_rest(cinder)->mirror;
    int kind = mirror_kind_of(mirror, "backup/"), rc = 0;
    json_t *ids = json_array();

    for (const struct mirror_record *r = mirror->first[kind]; r; r = r->after)
        if (needs_dating(pr, BACKUP_OF(r)))
            json_array_append_new(ids, json_string(BACKUP_OF(r)->id));
    for (size_t i = 0; rc == 0 && i < json_array_size(ids); i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        const struct mirror_record *record = mirror_get(mirror, kind, id);

        if (record == NULL || !needs_dating(pr, BACKUP_OF(record)))
            continue;
        if (is_abandoned(pr, BACKUP_OF(record)))
            rc = drop_backup(pr, BACKUP_OF(record));
        else
            rc = cinder_backup_extend(cinder, id, due_date(pr, BACKUP_OF(record)));
    }
    json_decref(ids);
    return rc;
}

int protection_follow_images(struct protection *pr, bool checks, bool *ret_failed)
{
    *ret_failed = false;
    int rc = follow_dates(pr);
    if (rc || pr->mirror.count == 0)
        return rc;
    json_t *images = protection_ids(&glance_rest(pr->cloud->services->glance)->mirror, "image/");
    json_t *known = protection_ids(&pr->mirror, "image/");
    struct round round = {.checks = checks, .silent = json_object()};
    rc = images && known && round.silent ? 0 : -ENOMEM;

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

    if (plan && is_deferred(pr, image, plan))
        return;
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
