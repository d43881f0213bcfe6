/* admin/backup/recover/disaster_disks.c - brings back images, volumes, shares and servers.
 *
 * Each virtual disk is made again under its old ID, from its newest backup that can be read, and then its record gets
 * its old state back. A record whose disk has no such backup is deleted. Its backups are first taken away from retention
 * and protection, which would take that deletion for the owner's. */
#include <stdio.h>

#include "base/json.h"
#include "admin/backup/recover/disaster_private.h"
#include "admin/backup/recover/kinds.h"
#include "proto/cinder.pb-c.h"
#include "compute/server/server.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/volume/format.h"
#include "proxy/block/disk/reclaim.h"
#include "proxy/block/disk/usage.h"
#include "proxy/backup/volume/restore_room.h"

#define ENCRYPTED "encrypted:" /* Before the policy in a volume's record. */
#define GIB (UINT64_C(1) << 30)
#define BACKUP_OF(record) MIRROR_MESSAGE(record, Rs__CinderBackup)

enum { NOTE_MS = 3000 /* Between notes of a disk's progress. */ };

WAITS static int await_other(struct returning *r, const char *kind, const char *id)
{
    bool wanted = false;
    int rc = disaster_is_wanted(r, kind, id, &wanted);

    return rc == 0 && wanted ? -EAGAIN : rc;
}

/* --- Other targets than the one that the command was given. --- */

int disaster_target(struct returning *r)
{
    int rc = cinder_backup_find_all(r->cloud->services->cinder, r->id, &r->err);

    for (int s = 0; rc == 0 && s < DISASTER_ADOPTING_S && recovery_is_adopting(r->cloud->services->recovery);
         s++)
        rc = task_sleep(NS_PER_S);
    if (rc == -ENODEV || !disaster_is_final(r, rc))
        return rc == -ENODEV ? 0 : rc;
    return disaster_report(r, &(struct finding){r->kind, r->id, r->id, "older"},
                           "it could not be read, so newer backups there were not used");
}

/* Until then the records may know only backups that retention has deleted since. */
WAITS static int await_target(struct returning *r, const char *project)
{
    const Rs__ProtectionPlan *plan = protection_plan(r->cloud->services->protection, project);

    return plan ? await_other(r, "target", plan->target) : 0;
}

/* --- Disks. --- */

struct disk_return {
    struct returning *r;
    const char *project, *id;
    const char *field, *value; /* Of the records of its backups. */
    struct disk_shape shape;

    Rs__RecoveredDisk *note;
    int64_t noted_at;
    uint64_t done_bytes;
    int64_t saved_at;  /* Of the backup that it came from. */
    bool newer_failed; /* It has newer backups that cannot be read. */
};

static bool is_usable(const struct disk_return *d, const Rs__CinderBackup *b)
{
    return b->target[0] && rest_is_word("available restoring", slice_str(b->status)) &&
           !texts_have(d->note->damaged, d->note->n_damaged, b->id);
}

/* Whole recovery points come first, so that the disks of a server are of one instant. NULL: none is left. */
static const Rs__CinderBackup *choose_backup(struct disk_return *d)
{
    const struct mirror *mirror = &cinder_rest(d->r->cloud->services->cinder)->mirror;
    const Rs__CinderBackup *best = NULL;
    bool best_in_point = false;
    int64_t failed_at = 0;

    MIRROR_EACH_BY(record, mirror, mirror_kind_of(mirror, "backup/"), d->field, d->value) {
        const Rs__CinderBackup *b = BACKUP_OF(record);
        bool in_point = recovery_point_is_whole(d->r->cloud->services->recovery, b->group_id);

        if (!is_usable(d, b)) {
            if (b->target[0] && b->stored_bytes && b->data_timestamp > failed_at &&
                strcmp(b->status, "deleting") != 0)
                failed_at = b->data_timestamp;
        } else if (!best || in_point > best_in_point ||
                   (in_point == best_in_point && b->data_timestamp > best->data_timestamp)) {
            best = b;
            best_in_point = in_point;
        }
    }
    d->saved_at = best ? best->data_timestamp : 0;
    d->newer_failed = failed_at > d->saved_at;
    return best;
}

WAITS static int write_note(struct disk_return *d)
{
    char key[sizeof DISASTER_DISKS + UUID_TEXT_MAX];
    struct arena arena;

    snprintf(key, sizeof key, DISASTER_DISKS "%.36s", d->id);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct slice value = record_pack(&arena, &d->note->base);
    int rc = value.data ? control_put(d->r->cloud->control, slice_str(key), value, NULL) : -ENOMEM;
    arena_done(&arena);
    return rc;
}

WAITS static int store_progress(void *ctx, uint32_t settled, uint64_t done_bytes)
{
    struct protection *pr = ((struct disk_return *)ctx)->r->cloud->services->protection;
    struct disk_return *d = ctx;
    int64_t now = env_now(d->r->cloud->env);

    if (!agent_works(pr->agent))
        return -EAGAIN;
    if (done_bytes > d->done_bytes) {
        *d->r->bytes += done_bytes - d->done_bytes;
        d->done_bytes = done_bytes;
    }
    if (now - d->noted_at < NOTE_MS * NS_PER_MS || settled <= d->note->settled_parts)
        return 0;
    d->noted_at = now;
    d->note->settled_parts = settled;
    return write_note(d) == -ECANCELED ? -ECANCELED : 0;
}

WAITS static int discard(struct returning *r, const char *disk_id)
{
    struct protection *pr = r->cloud->services->protection;
    struct disk_id id = disk_id_of(disk_id);
    struct error why = {0};
    int rc = disk_discard(r->cloud->services->disks, &id, protection_deadline(pr), &why);

    return rc && rc != -ENOENT ? error_set(&r->err, rc, "%s", why.text[0] ? why.text : error_text(rc)) : 0;
}

WAITS static int fill_from(struct disk_return *d, const Rs__CinderBackup *backup)
{
    struct protection *pr = d->r->cloud->services->protection;
    struct returning *r = d->r;
    struct disk_id id = disk_id_of(d->id);
    bool resumes = strcmp(d->note->backup_id, backup->id) == 0 && d->note->settled_parts > 0;
    bool begun = d->note->backup_id[0], lazy = r->lazy && !resumes && backup->sealed;

    if (resumes) {
        (void)disk_reclaim(r->cloud->services->disks, &id, protection_deadline(pr), &r->err);
    } else {
        d->note->backup_id = protection_text(&r->arena, slice_str(backup->id));
        d->note->point_id = protection_text(&r->arena, slice_str(backup->group_id));
        d->note->settled_parts = 0;
        int rc = begun ? discard(r, d->id) : 0;
        if (rc || (rc = write_note(d)) != 0)
            return rc;
    }
    const struct cinder_fill fill = {d->note->backup_id, d->id, d->shape, d->note->settled_parts,
                                     store_progress,     d,     lazy};
    r->err = (struct error){0};
    int rc = cinder_backup_to_disk(r->cloud->services->cinder, &fill, &r->err);
    return rc == -E_LIMIT && strstr(r->err.text, RESTORE_NO_ROOM) ? -ENOSPC : rc;
}

WAITS static int read_note(struct returning *r, const char *disk_id, Rs__RecoveredDisk **ret)
{
    struct stored_record stored;
    int rc = disaster_read(r, DISASTER_DISKS, disk_id, &rs__recovered_disk__descriptor, ret, &stored);

    if (rc == 0 && *ret == NULL)
        *ret = record_new(&r->arena, &rs__recovered_disk__descriptor);
    return rc == 0 && *ret == NULL ? -ENOMEM : rc;
}

int disaster_count_fill(struct returning *r, const char *disk_id, uint64_t done_bytes)
{
    struct disk_return d = {.r = r, .id = disk_id};
    int rc = read_note(r, disk_id, &d.note);

    if (rc || !d.note->done)
        return rc;
    d.done_bytes = d.note->settled_parts * BACKUP_PART;
    return store_progress(&d, (uint32_t)(done_bytes / BACKUP_PART), done_bytes);
}

/* A backup that was given up, and not found damaged, may hold data that exists nowhere else. No older one stands in
 * for a backup that does not fit, so that a later recovery still finds the disk lost and brings all of it back. */
WAITS static int pass_over(struct disk_return *d, int failure)
{
    int rc =
        failure == -E_CORRUPT ? 0 : recovery_keep_points(d->r->cloud->services->recovery, d->note->backup_id);

    d->note->no_space = failure == -ENOSPC;
    if (d->note->failure[0] == '\0')
        d->note->failure = protection_text(&d->r->arena, slice_str(disaster_cause(d->r, failure)));
    return rc ? rc : texts_add(&d->r->arena, &d->note->damaged, &d->note->n_damaged, d->note->backup_id);
}

/* -ENODATA, with a sentence: it cannot come back. */
WAITS static int return_disk(struct disk_return *d)
{
    struct returning *r = d->r;
    const Rs__CinderBackup *backup;
    int rc = await_target(r, d->project);

    if (rc == 0)
        rc = read_note(r, d->id, &d->note);
    while (rc == 0 && (backup = choose_backup(d)) != NULL && !d->note->done && !d->note->no_space) {
        rc = fill_from(d, backup);
        d->note->done = rc == 0;
        if (disaster_is_final(r, rc))
            rc = pass_over(d, rc);
        if (rc == 0)
            rc = write_note(d);
    }
    if (rc || d->note->done || (rc = recovery_keep_points(r->cloud->services->recovery, d->id)) != 0)
        return rc;
    if (d->note->backup_id[0] && (rc = discard(r, d->id)) != 0)
        return rc;
    if (d->note->no_space)
        return error_set(&r->err, -ENODATA, DISASTER_NO_SPACE "; its backups stay at the target");
    if (d->note->failure[0])
        return error_set(&r->err, -ENODATA, "none of its backups could be restored: %s", d->note->failure);
    return error_set(&r->err, -ENODATA, "%s",
                     d->newer_failed || d->note->n_damaged ? "none of its backups can be read"
                                                           : "it has no backup at a target");
}

const struct policy *disaster_policy(const struct cloud *cloud, const char *name)
{
    const struct policy *policy = object_service_policy(cloud->services->objects, slice_str(name));

    return policy_current(policy ? policy : object_service_policy(cloud->services->objects, SLICE_NONE));
}

WAITS static int report(struct returning *r, const char *name, const char *outcome, const char *why)
{
    return disaster_report(r, &(struct finding){r->kind, r->id, name, outcome}, why);
}

/* Why the disk is known to lack newer data; NULL: it is not. */
static const char *newer_failure(struct disk_return *d)
{
    struct returning *r = d->r;

    if (d->note->failure[0]) {
        const char *why =
            arena_printf(&r->arena, "a newer backup could not be restored: %s", d->note->failure);
        return why ? why : DISASTER_UNREADABLE;
    }
    if (d->newer_failed)
        return DISASTER_UNREADABLE;
    if (recovery_point_is_outgrown(r->cloud->services->recovery, d->note->point_id))
        return "it was filled after that backup";
    return NULL;
}

/* The records cannot tell whether an empty disk was filled in the cloud's last minutes, so each one is named. */
WAITS static int report_contents(struct disk_return *d, const char *kind, const char *name)
{
    struct returning *r = d->r;
    const struct disk_count count = {.disk = disk_id_of(d->id), .enough_bytes = 1};
    char time[TIME_ISO_MAX];
    uint64_t bytes = 0;
    int rc = disk_count_data(r->cloud->services->disks, &count,
                             protection_deadline(r->cloud->services->protection), &bytes, &r->err);

    if (rc && !disaster_is_final(r, rc))
        return rc;
    if (rc || bytes)
        return disaster_report_age(r, d->project, name, d->saved_at, newer_failure(d));
    time_iso((uint64_t)d->saved_at, time);
    const char *more = newer_failure(d);
    const char *why = arena_printf(&r->arena, "its backup of %.19sZ holds no data; %s", time,
                                   more ? more : "whatever was written later is lost");
    return why ? disaster_report(r, &(struct finding){kind, d->id, name, "empty"}, why) : -ENOMEM;
}

/* --- Images. --- */

/* '*io_count' are the copies that are there. Two stores that this cluster lacks become one. */
WAITS static int return_copy(struct returning *r, Rs__GlanceImage *saved, Rs__GlanceCopy *copy,
                             size_t *io_count, int64_t *ret_saved_at)
{
    struct protection *pr = r->cloud->services->protection;
    const struct policy *policy = disaster_policy(r->cloud, copy->store);
    struct disk_id id = disk_id_of(copy->disk);
    char group[IMAGE_GROUP_MAX];
    struct disk_return d = {r,
                            saved->owner,
                            copy->disk,
                            "group_id",
                            protection_image_group(r->id, group),
                            .shape.policy = policy->index};

    for (size_t i = 0; i < *io_count; i++)
        if (strcmp(saved->copies[i]->store, policy->name) == 0)
            return 0;
    int rc = return_disk(&d);
    if (rc == 0)
        rc = disk_snapshot(r->cloud->services->disks, &id, &id, 1, protection_deadline(pr), &r->err);
    if (rc == 0 && strcmp(copy->store, policy->name) != 0)
        rc = report(r, saved->name, "changed", "this cluster lacks its store, so it is in the default one");
    copy->store = protection_text(&r->arena, slice_str(policy->name));
    saved->copies[(*io_count)++] = copy;
    *ret_saved_at = d.saved_at;
    return rc;
}

WAITS static int disaster_image(struct returning *r)
{
    Rs__GlanceImage *saved = RECORD_UNPACK(&r->arena, rs__glance_image, r->saved), *image = NULL;
    struct stored_record stored;
    size_t count = 0;
    int64_t saved_at = 0;

    if (saved == NULL)
        return -ENOMEM;
    int rc = saved->n_copies ? 0 : error_set(&r->err, -ENODATA, "it was still being saved");
    for (size_t i = 0; rc == 0 && i < saved->n_copies; i++)
        rc = return_copy(r, saved, saved->copies[i], &count, &saved_at);
    bool lost = rc == -ENODATA;
    if (lost)
        rc = disaster_report_lost(r, saved->name, r->err.text);
    if (rc == 0 && lost)
        rc = protection_delete(r->cloud->services->protection, PROTECTED_IMAGE, r->id);
    if (rc ||
        (rc = disaster_read(r, "glance/image/", r->id, &rs__glance_image__descriptor, &image, &stored)) != 0)
        return rc;
    for (size_t i = 0; rc == 0 && (lost || image == NULL) && i < count; i++)
        rc = discard(r, saved->copies[i]->disk);
    if (rc || image == NULL || image->n_copies)
        return rc;
    if (!lost && (rc = disaster_report_returned(r, saved->name, saved_at)) != 0)
        return rc;
    image->copies = saved->copies;
    image->n_copies = count;
    image->status = strcmp(saved->status, "deactivated") == 0 ? saved->status : "active";
    return disaster_write(r, &stored, lost ? NULL : &image->base);
}

const struct disaster_step disaster_image_steps[] = {{"image", disaster_image, false}, {0}};

/* --- Volumes. --- */

/* The volume service does the deleting, which has to end before the recovery does. */
WAITS static int delete_volume(struct returning *r, Rs__CinderVolume *v, const struct stored_record *stored)
{
    int rc = 0;

    if (v->n_attachments) {
        rc = cinder_detach(r->cloud->services->cinder, v->attachments[0], &r->err);
    } else if (v->job != RS__CINDER_JOB__CINDER_DELETE) {
        v->status = "deleting";
        v->job = RS__CINDER_JOB__CINDER_DELETE;
        rc = disaster_write(r, stored, &v->base);
    }
    return rc ? rc : -EAGAIN;
}

WAITS static int revive_volume(struct disk_return *d, const Rs__CinderVolume *saved, Rs__CinderVolume *v,
                               const struct stored_record *stored, const struct policy *policy)
{
    struct protection *pr = d->r->cloud->services->protection;
    struct returning *r = d->r;
    struct disk_id id = disk_id_of(v->id);
    struct disk_info info;
    int rc = disk_info(r->cloud->services->disks, &id, protection_deadline(pr), &info, &r->err);

    if (rc || (rc = report_contents(d, r->kind, v->name)) != 0 ||
        (rc = disaster_report_returned(r, v->name, d->saved_at)) != 0)
        return rc;
    v->policy = arena_printf(&r->arena, "%s%s", info.key.size ? ENCRYPTED : "", policy->name);
    if (v->policy == NULL)
        return -ENOMEM;
    if (strcmp(v->policy, saved->policy) != 0 && saved->policy[0])
        rc =
            report(r, v->name, "changed", "this cluster lacks its storage policy, so it has the default one");
    v->size = (int64_t)((info.size + GIB - 1) / GIB);
    v->status = v->n_attachments ? "in-use" : "available";
    if (rest_is_word("reserved awaiting-transfer", slice_str(saved->status)))
        v->status = saved->status;
    return rc ? rc : disaster_write(r, stored, &v->base);
}

int disaster_volume(struct returning *r)
{
    Rs__CinderVolume *saved = RECORD_UNPACK(&r->arena, rs__cinder_volume, r->saved), *v = NULL;
    struct stored_record stored;

    if (saved == NULL)
        return -ENOMEM;
    bool encrypted = slice_starts(slice_str(saved->policy), SLICE(ENCRYPTED));
    const struct policy *policy =
        disaster_policy(r->cloud, saved->policy + (encrypted ? strlen(ENCRYPTED) : 0));
    struct disk_return d = {
        r,     saved->project_id,
        r->id, "volume_id",
        r->id, .shape = {(uint64_t)saved->size * GIB, policy->index, saved->compress, encrypted, NULL, NULL}};
    int rc = return_disk(&d);
    bool lost = rc == -ENODATA;
    if (lost)
        rc = disaster_report_lost(r, saved->name, r->err.text);
    if (rc ||
        (rc = disaster_read(r, "cinder/volume/", r->id, &rs__cinder_volume__descriptor, &v, &stored)) != 0)
        return rc;
    if (v == NULL)
        return lost ? 0 : discard(r, r->id);
    if (lost)
        return r->gives_up && strcmp(v->status, "error_deleting") == 0 ? 0 : delete_volume(r, v, &stored);
    return strcmp(v->status, "restoring-backup") == 0 ? revive_volume(&d, saved, v, &stored, policy) : 0;
}

const struct disaster_step disaster_volume_steps[] = {{"volume", disaster_volume, false}, {0}};
const struct disaster_step disaster_share_steps[] = {{"share", disaster_volume, false}, {0}};

/* --- Servers. --- */

struct server_return {
    struct returning *r;
    const Rs__NovaServer *saved;
    const char *point; /* That its first disk came from; NULL: none has yet. */
    bool mixed;        /* Another came from another. */
    int64_t saved_at;  /* Of its oldest disk; 0: none has come back. */
    bool kept[SERVER_DISKS_MAX];
    bool root_lost;
};

static void track_point(struct server_return *s, const Rs__RecoveredDisk *note)
{
    const char *point = note->point_id;
    struct cinder_backup backup;

    if (cinder_backup_get(s->r->cloud->services->cinder, note->backup_id, &s->r->arena, &backup) == 0 &&
        (s->saved_at == 0 || backup.time_us < s->saved_at))
        s->saved_at = backup.time_us;
    s->mixed |= s->point && (strcmp(s->point, point) != 0 || !point[0]);
    s->point = s->point ? s->point : point;
}

WAITS static int check_image(struct returning *r, const char *id)
{
    Rs__GlanceImage *image = NULL;
    struct stored_record stored;
    int rc = await_other(r, "image", id);

    if (rc == 0)
        rc = disaster_read(r, "glance/image/", id, &rs__glance_image__descriptor, &image, &stored);
    return rc == 0 && image == NULL ? error_set(&r->err, -ENODATA, "its image did not return") : rc;
}

WAITS static int check_volume(struct server_return *s, const char *id)
{
    Rs__RecoveredDisk *note = NULL;
    int rc = await_other(s->r, "volume", id);

    if (rc || (rc = read_note(s->r, id, &note)) != 0)
        return rc;
    if (note->no_space)
        return error_set(&s->r->err, -ENODATA, "its volume did not return; " DISASTER_NO_SPACE);
    if (!note->done)
        return error_set(&s->r->err, -ENODATA, "its volume did not return");
    track_point(s, note);
    return 0;
}

/* -ENODATA: the disk is lost. Swap, a CD-ROM and the disk of a shelved server are made again when the server starts. */
WAITS static int return_server_disk(struct server_return *s, const Rs__NovaDisk *disk)
{
    struct returning *r = s->r;
    struct disk_return d = {
        r,
        s->saved->project_id,
        disk->disk_id,
        "volume_id",
        disk->disk_id,
        .shape = {.size = (uint64_t)disk->size * GIB, .policy = disaster_policy(r->cloud, "")->index}};

    if (disk->volume_id[0])
        return check_volume(s, disk->volume_id);
    if (strcmp(disk->kind, "swap") == 0)
        return 0;
    if (strcmp(disk->kind, "iso") == 0 ||
        (s->saved->shelved_image[0] && !s->saved->host[0] && disk->state == RS__NOVA_PART_STATE__NOVA_WANTED))
        return disk->image_id[0] ? check_image(r, disk->image_id) : 0;
    int rc = return_disk(&d);
    if (rc)
        return rc;
    track_point(s, d.note);
    return report_contents(&d, "disk-of-server", s->saved->name);
}

WAITS static int return_server_disks(struct server_return *s)
{
    struct returning *r = s->r;
    const Rs__NovaDisk *root = server_root(s->saved);
    int rc = s->saved->n_disks <= SERVER_DISKS_MAX ? 0 : -E_LIMIT;

    for (size_t i = 0; rc == 0 && i < s->saved->n_disks && !s->root_lost; i++) {
        const Rs__NovaDisk *disk = s->saved->disks[i];

        rc = return_server_disk(s, disk);
        s->kept[i] = rc == 0;
        s->root_lost = rc == -ENODATA && disk == root;
        if (s->root_lost)
            rc = disaster_report_lost(r, s->saved->name, r->err.text);
        else if (rc == -ENODATA)
            rc = disaster_report(
                r, &(struct finding){"disk-of-server", disk->disk_id, s->saved->name, NOT_RETURNED},
                r->err.text);
    }
    if (rc)
        return rc;
    if (s->root_lost)
        return recovery_keep_points(r->cloud->services->recovery, r->id);
    if ((rc = disaster_report_returned(r, s->saved->name, s->saved_at ? s->saved_at : r->records_at)) != 0)
        return rc;
    if (s->mixed)
        rc = report(r, s->saved->name, "changed", "its disks are from backups of different times");
    if (rc == 0 && s->point)
        rc = recovery_put_firmware(r->cloud->services->recovery, s->point, r->id, &r->err);
    return disaster_is_final(r, rc) ? 0 : rc; /* The records have its firmware state too. */
}

/* Its volumes that did return outlive it. */
static void delete_server(Rs__NovaServer *server)
{
    for (size_t i = 0; i < server->n_disks; i++)
        server->disks[i]->delete_on_termination = false;
    server->task_state = "deleting";
    server->job = RS__NOVA_JOB__NOVA_DELETE;
}

/* An evacuation finds a host, and leaves the guest on or off as it was. */
static void revive_server(const struct server_return *s, Rs__NovaServer *server)
{
    const Rs__NovaServer *saved = s->saved;

    server->disks = saved->disks;
    server->n_disks = 0;
    for (size_t i = 0, count = saved->n_disks; i < count; i++) {
        Rs__NovaDisk *disk = saved->disks[i];

        if (disk->volume_id[0] == '\0' && rest_is_word("swap iso", slice_str(disk->kind)))
            disk->state = RS__NOVA_PART_STATE__NOVA_WANTED;
        if (s->kept[i])
            server->disks[server->n_disks++] = disk;
    }
    server->fault = NULL;
    server->task_state = server->host_wanted = server->rescue_disk = "";
    server->rescue_image = NULL;
    server->new_flavor = server->old_flavor = NULL;
    server->n_tried_hosts = server->n_abandoned = 0;
    server->step = 0;
    if (strcmp(saved->vm_state, "shelved_offloaded") == 0) {
        server->vm_state = saved->vm_state;
        server->power_state = saved->power_state;
        return;
    }
    server->wants_power = disaster_boots(saved);
    server->vm_state = server->wants_power ? "active" : "stopped";
    server->task_state = "rebuilding";
    server->job = RS__NOVA_JOB__NOVA_EVACUATE;
}

/* One that found no host keeps its disks, and can be unshelved when there is room. */
WAITS static int await_start(struct returning *r, Rs__NovaServer *server, const struct stored_record *stored)
{
    if (server->job == RS__NOVA_JOB__NOVA_EVACUATE || server->job == RS__NOVA_JOB__NOVA_DELETE)
        return r->gives_up ? report(r, server->name, "not-started", "its host has not finished") : -EAGAIN;
    if (strcmp(server->vm_state, "error") != 0)
        return 0;
    int rc = report(r, server->name, "not-started", server->fault ? server->fault->message : "");
    if (rc || server->host[0])
        return rc;
    server->vm_state = "shelved_offloaded";
    server->wants_power = false;
    return disaster_write(r, stored, &server->base);
}

int disaster_server(struct returning *r)
{
    struct server_return s = {.r = r, .saved = RECORD_UNPACK(&r->arena, rs__nova_server, r->saved)};
    Rs__NovaServer *server = NULL;
    struct stored_record stored;
    int rc = s.saved ? disaster_read(r, "nova/server/", r->id, &rs__nova_server__descriptor, &server, &stored)
                     : -ENOMEM;

    if (rc)
        return rc;
    for (size_t i = 0; rc == 0 && server == NULL && i < s.saved->n_disks; i++)
        rc = s.saved->disks[i]->volume_id[0] ? 0 : discard(r, s.saved->disks[i]->disk_id);
    if (server == NULL)
        return rc;
    if (server->job || server->fault == NULL || strcmp(server->fault->message, DISASTER_SERVER_FAULT) != 0)
        return await_start(r, server, &stored);
    if ((rc = return_server_disks(&s)) != 0)
        return rc;
    if (s.root_lost)
        delete_server(server);
    else
        revive_server(&s, server);
    rc = disaster_write(r, &stored, &server->base);
    return rc ? rc : -EAGAIN;
}

WAITS static int return_whole_server(struct returning *r)
{
    int rc = disaster_server(r);

    return rc ? rc : disaster_await_fills(r);
}

const struct disaster_step disaster_server_steps[] = {{"server", return_whole_server, false}, {0}};

/* --- Backups. --- */

WAITS static int settle_backup(struct returning *r, const char *id)
{
    const struct mirror *mirror = &cinder_rest(r->cloud->services->cinder)->mirror;
    Rs__RecoveredDisk *note = NULL;
    Rs__CinderBackup *b = NULL;
    struct stored_record stored;
    struct cinder_backup view;

    if (cinder_backup_get(r->cloud->services->cinder, id, &r->arena, &view) != 0 || !view.target[0] ||
        (!view.damaged && view.time_us <= r->records_at))
        return 0;
    int rc = disaster_read(r, "cinder/backup/", id, &rs__cinder_backup__descriptor, &b, &stored);
    if (rc || b == NULL)
        return rc;
    if (view.damaged &&
        !b->damaged) { /* The target says that it has none. If it returns, it gets a record again. */
        rc = disaster_write(r, &stored, NULL);
        return rc ? rc : mirror_refresh((struct mirror *)mirror, stored.key);
    }
    if (view.damaged || (rc = read_note(r, b->volume_id, &note)) != 0 || note->backup_id[0])
        return rc;
    struct backup_entry entry;
    const char *why = "its server, volume or image is newer than the records; restore it as a new one";
    if (backup_find(r->cloud, b->project_id, protection_image_of(b) ? id : b->group_id, &entry) == 0)
        why = arena_printf(&r->arena, "its %s is newer than the records; run 'ringstack backup restore %s'",
                           entry.kind->name, entry.id);
    return why ? disaster_report(r, &(struct finding){r->kind, id, b->name, "unrecorded"}, why) : -ENOMEM;
}

int disaster_settle_backups(struct returning *r)
{
    json_t *ids = protection_ids(&cinder_rest(r->cloud->services->cinder)->mirror, "backup/");
    int rc = ids ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < json_array_size(ids); i++) {
        rc = settle_backup(r, json_string_value(json_array_get(ids, i)));
        arena_reset(&r->arena);
    }
    json_decref(ids);
    return rc;
}
