/* admin/backup/control/reconcile.c - see reconcile.h.
 *
 * The cloud serves meanwhile. A record is written before its disk is made, and deleted after it. So a disk that was
 * found before the records were read, is in none of them, and still exists, has lost its record. */
#include "admin/backup/control/reconcile.h"

#include <stdlib.h>

#include "base/json.h"
#include "base/log.h"
#include "base/record.h"
#include "admin/backup/control/control_backups.h"
#include "admin/backup/control/recent_changes.h"
#include "admin/json_record.h"
#include "admin/services.h"
#include "control/pages.h"
#include "proto/bin.pb-c.h"
#include "proto/cinder.pb-c.h"
#include "proto/image.pb-c.h"
#include "proto/server.pb-c.h"
#include "proxy/block/api/lazy_restore.h"
#include "proxy/block/disk/survey.h"

#define VOLUMES "cinder/volume/"
#define SNAPSHOTS "cinder/snapshot/"
#define BIN_ENTRIES "cinder/bin/"
#define TYPES "cinder/type/"
#define IMAGES "glance/image/"
#define SERVERS "nova/server/"
#define PROJECTS "identity/project/"
#define ENCRYPTED "encrypted:" /* Before the policy in a volume's record. */
#define GIB (UINT64_C(1) << 30)

enum { AGAIN_MS = 2000, CALL_MS = 30000, UUID_CHARS = UUID_TEXT_MAX - 1, STEP_BYTES_MAX = 64 * 1024 * 1024 };

struct pass {
    struct cloud *cloud;
    struct keyset records; /* Of the services that have disks, and the projects. */
    struct keyset hints;   /* recent_changes.h */
    json_t *disks;         /* Keys: what the drives have. */
    json_t *mentioned;     /* Keys: every UUID in any record. */
    struct arena arena;    /* Of one step. */
    struct error err;
    struct error failure; /* Of the first step that was passed over. */
};

/* --- Reading the records. --- */

static int collect_uuids(json_t *set, struct slice bytes)
{
    uint8_t id[UUID_BYTES];
    char text[UUID_TEXT_MAX];

    for (size_t at = 0; at + UUID_CHARS <= bytes.size; at++) {
        if (bytes.data[at + 8] != '-' || !uuid_parse(slice_of(bytes.data + at, UUID_CHARS), id))
            continue;
        uuid_text(id, text);
        if (json_object_set_new(set, text, json_null()) != 0)
            return -ENOMEM;
    }
    return 0;
}

static int take_record(struct pass *p, const struct control_entry *entry)
{
    static const char *const kept[] = {VOLUMES, SNAPSHOTS, TYPES, IMAGES, SERVERS, PROJECTS, BIN_ENTRIES};

    if (slice_starts(entry->key, SLICE(RESTORE_PREFIX)))
        return 0;
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        if (slice_starts(entry->key, slice_str(kept[i])))
            keyset_put(&p->records, entry);
    if (p->records.failed || collect_uuids(p->mentioned, entry->key) ||
        collect_uuids(p->mentioned, entry->value))
        return -ENOMEM;
    return 0;
}

WAITS static int read_records(struct pass *p)
{
    struct control_pages pages = {.control = p->cloud->control, .arena = &p->arena};
    int rc = 0;

    while (rc == 0 && control_next_page(&pages, &rc))
        for (uint32_t i = 0; rc == 0 && i < pages.count; i++)
            rc = take_record(p, &pages.entries[i]);
    return rc;
}

static const struct control_entry *find(struct pass *p, const struct keyset *set, const char *prefix,
                                        const char *id)
{
    return keyset_find(set, slice_str(arena_printf(&p->arena, "%s%s", prefix, id)));
}

/* What this proxy last saw of a record that the backup does not have; NULL: nothing. */
static void *hint(struct pass *p, const ProtobufCMessageDescriptor *type, const char *prefix, const char *id)
{
    const struct control_entry *entry = find(p, &p->hints, prefix, id);

    return entry && entry->value.size ? record_unpack(&p->arena, type, entry->value) : NULL;
}

/* --- Steps. --- */

static int64_t now_us(const struct pass *p)
{
    return env_wall(p->cloud->env) / NS_PER_US;
}

static int64_t gibibytes(uint64_t size)
{
    return (int64_t)((size + GIB - 1) / GIB);
}

WAITS static int survey(struct pass *p, const char *uuid, struct disk_survey *ret)
{
    struct disk_id id = disk_id_of(uuid);

    return disk_survey(p->cloud->services->disks, &id, cloud_deadline(p->cloud, CALL_MS), &p->arena, ret,
                       &p->err);
}

/* Stores the record, if it is as it was read, with the finding. */
WAITS static int commit(struct pass *p, const char *prefix, const ProtobufCMessage *record, const char *kind,
                        const char *outcome)
{
    const struct finding f = {kind, record_text(record, "id"), record_text(record, "name"), outcome};
    const struct control_entry *old = find(p, &p->records, prefix, f.id);
    struct control_entry finding = finding_entry(&p->arena, &f);
    struct control_op ops[] = {{.kind = CONTROL_PUT,
                                .key = slice_str(arena_printf(&p->arena, "%s%s", prefix, f.id)),
                                .value = record_pack(&p->arena, record)},
                               {.kind = CONTROL_PUT, .key = finding.key, .value = finding.value}};
    struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = ops[0].key, .revision = old ? old->mod_revision : 0};

    if (!ops[0].key.size || !ops[0].value.data || !finding.value.size)
        return -ENOMEM;
    int rc = control_txn(p->cloud->control, &same, 1, ops, 2, NULL, NULL);
    if (rc == 0)
        log_info("restore.finding", "kind=%s id=%s outcome=%s", kind, f.id, outcome);
    return rc;
}

static char *project_or_admin(struct pass *p, char *project)
{
    if (project[0] && find(p, &p->records, PROJECTS, project))
        return project;
    return arena_str(&p->arena, slice_str(identity_project_id(p->cloud->services->identity, "admin")));
}

static char *stored_policy(struct pass *p, const struct disk_survey *disk)
{
    return arena_printf(&p->arena, "%s%s", disk->key.size ? ENCRYPTED : "",
                        p->cloud->plan->policies[disk->policy % POLICIES_MAX].name);
}

/* --- Records whose data is gone or has changed. --- */

WAITS static int adopt_snapshots(struct pass *p, const Rs__CinderVolume *volume,
                                 const struct disk_survey *disk)
{
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < disk->snapshots; i++) {
        Rs__CinderSnapshot blank = RS__CINDER_SNAPSHOT__INIT;
        char id[UUID_TEXT_MAX];

        uuid_text(disk->snapshot[i].id.bytes, id);
        /* One with the ID of a disk is an image's own, or what a clone was made from. */
        if (json_object_get(p->mentioned, id) || json_object_get(p->disks, id))
            continue;
        Rs__CinderSnapshot *s = hint(p, &rs__cinder_snapshot__descriptor, SNAPSHOTS, id);
        if (!s) {
            s = &blank;
            s->name = arena_printf(&p->arena, "recovered-%s", id);
            s->user_id = volume->user_id;
            s->created_at = (int64_t)disk->snapshot[i].created_us;
        }
        s->id = id;
        s->project_id = volume->project_id;
        s->volume_id = volume->id;
        s->type_id = volume->type_id;
        s->of_share = volume->share != NULL;
        s->size = gibibytes(disk->snapshot[i].size);
        s->status = "available";
        s->progress = "100%";
        s->group_snapshot_id = "";
        s->job = RS__CINDER_JOB__CINDER_NOTHING;
        s->updated_at = now_us(p);
        rc = commit(p, SNAPSHOTS, &s->base, "snapshot", "adopted");
    }
    return rc;
}

/* A record with a job is its agent's, who finds out for itself. */
WAITS static int check_volume(struct pass *p, const struct control_entry *entry)
{
    Rs__CinderVolume *v = RECORD_UNPACK(&p->arena, rs__cinder_volume, entry->value);
    struct disk_survey disk;

    if (!v || v->job != RS__CINDER_JOB__CINDER_NOTHING || strcmp(v->status, "creating") == 0)
        return 0;
    int rc = survey(p, v->id, &disk);
    v->updated_at = now_us(p);
    if (rc == -ENOENT && (strcmp(v->status, "error") == 0 || strcmp(v->status, "restoring-backup") == 0))
        return 0;
    if (rc == -ENOENT) {
        v->status = "error";
        return commit(p, VOLUMES, &v->base, v->share ? "share" : "volume", "missing");
    }
    if (rc == 0 && gibibytes(disk.size) > v->size) {
        v->size = gibibytes(disk.size);
        rc = commit(p, VOLUMES, &v->base, v->share ? "share" : "volume", "resized");
    }
    return rc ? rc : adopt_snapshots(p, v, &disk);
}

WAITS static int check_snapshot(struct pass *p, const struct control_entry *entry)
{
    Rs__CinderSnapshot *s = RECORD_UNPACK(&p->arena, rs__cinder_snapshot, entry->value);
    struct disk_survey disk;

    if (!s || s->job != RS__CINDER_JOB__CINDER_NOTHING || strcmp(s->status, "available") != 0)
        return 0;
    int rc = survey(p, s->volume_id, &disk);
    if (rc != -ENOENT && (rc || disk_survey_has_snapshot(&disk, s->id)))
        return rc;
    s->status = "error";
    s->updated_at = now_us(p);
    return commit(p, SNAPSHOTS, &s->base, "snapshot", "missing");
}

/* Takes the copies that are gone out of the record. */
WAITS static int keep_stored_copies(struct pass *p, Rs__GlanceImage *image, bool *ret_changed)
{
    struct disk_survey disk;
    size_t kept = 0;

    for (size_t i = 0; i < image->n_copies; i++) {
        int rc = survey(p, image->copies[i]->disk, &disk);

        if (rc == 0)
            image->copies[kept++] = image->copies[i];
        else if (rc != -ENOENT)
            return rc;
    }
    *ret_changed = kept < image->n_copies;
    image->n_copies = kept;
    if (kept == 0) {
        image->view = NULL;
        image->viewed = false;
    }
    return 0;
}

WAITS static int check_image(struct pass *p, const struct control_entry *entry)
{
    Rs__GlanceImage *image = RECORD_UNPACK(&p->arena, rs__glance_image, entry->value);
    bool changed = false;
    int rc = image ? keep_stored_copies(p, image, &changed) : 0;

    if (rc || !changed)
        return rc;
    if (image->n_copies == 0)
        image->status = "killed";
    image->updated_at = now_us(p);
    return commit(p, IMAGES, &image->base, "image", image->n_copies ? "copy-missing" : "missing");
}

WAITS static int check_server(struct pass *p, const struct control_entry *entry)
{
    Rs__NovaServer *s = RECORD_UNPACK(&p->arena, rs__nova_server, entry->value);
    Rs__NovaFault fault = RS__NOVA_FAULT__INIT;
    struct disk_survey disk;
    int rc = 0;

    if (!s || strcmp(s->vm_state, "error") == 0 || !s->host[0] || s->job == RS__NOVA_JOB__NOVA_DELETE)
        return 0;
    for (size_t i = 0; rc == 0 && i < s->n_disks; i++)
        if (s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_ATTACHED && s->disks[i]->boot_index == 0)
            rc = survey(p, s->disks[i]->disk_id, &disk);
    if (rc != -ENOENT)
        return rc;
    fault.code = 500;
    fault.message =
        "The server was deleted or rebuilt after the backup from which the control store was restored.";
    fault.created_at = s->updated_at = now_us(p);
    s->fault = &fault;
    s->vm_state = "error";
    s->task_state = "";
    s->job = RS__NOVA_JOB__NOVA_NOTHING;
    s->wants_power = false;
    return commit(p, SERVERS, &s->base, "server", "missing");
}

/* The entries of the backup are held, unless their disks were erased after it. */
WAITS static int check_bin_entry(struct pass *p, const struct control_entry *stored)
{
    Rs__BinEntry *entry = RECORD_UNPACK(&p->arena, rs__bin_entry, stored->value);
    struct disk_survey disk;

    if (!entry || entry->erasing || entry->expires_at || find(p, &p->records, SERVERS, entry->id))
        return 0;
    int rc = entry->n_disks ? -ENOENT : 0;
    for (size_t i = 0; rc == -ENOENT && i < entry->n_disks; i++)
        rc = survey(p, entry->disks[i]->id, &disk);
    if (rc && rc != -ENOENT)
        return rc;
    entry->erasing = rc == -ENOENT;
    return commit(p, BIN_ENTRIES, &entry->base, "bin-entry", entry->erasing ? "missing" : "held");
}

/* --- Data without a record. --- */

static int mention(struct pass *p, const ProtobufCMessage *copy)
{
    return collect_uuids(p->mentioned, slice_str(record_text(copy, "disk")));
}

/* The entry is a hint. An image that the backup has without data counts too. */
WAITS static int adopt_image(struct pass *p, const struct control_entry *entry)
{
    const struct control_entry *old = keyset_find(&p->records, entry->key);
    const Rs__GlanceImage *known = old ? RECORD_UNPACK(&p->arena, rs__glance_image, old->value) : NULL;
    Rs__GlanceImage *image = RECORD_UNPACK(&p->arena, rs__glance_image, entry->value);
    bool changed;

    if (!image || (old && (!known || strcmp(known->status, "queued") != 0)))
        return 0;
    int rc = keep_stored_copies(p, image, &changed);
    if (rc || image->n_copies == 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < image->n_copies; i++)
        rc = mention(p, &image->copies[i]->base);
    if (rc == 0 && image->view)
        rc = mention(p, &image->view->base);
    image->owner = project_or_admin(p, image->owner);
    return rc ? rc : commit(p, IMAGES, &image->base, "image", "adopted");
}

static char *fitting_type(struct pass *p, char *wanted, bool encrypted, bool for_share)
{
    char *best = "";

    if (wanted[0] && find(p, &p->records, TYPES, wanted))
        return wanted;
    KEYSET_EACH(e, &p->records, TYPES) {
        const Rs__CinderType *type = RECORD_UNPACK(&p->arena, rs__cinder_type, e->value);

        if (type && type->for_shares == for_share && (for_share || (type->encryption != NULL) == encrypted) &&
            (!best[0] || strcmp(type->name, "__DEFAULT__") == 0))
            best = type->id;
    }
    return best;
}

/* An encrypted disk is unreadable if the key that wraps its own is newer than the backup. */
WAITS static int can_decrypt(struct pass *p, const struct disk_survey *disk, bool *ret)
{
    struct disk_key key;
    int rc = disk->key.size ? disk_key_unwrap(p->cloud->services->disks,
                                              slice_of(disk->key.bytes, disk->key.size), &key, &p->err)
                            : 0;

    explicit_bzero(&key, sizeof key);
    *ret = rc == 0;
    return rc == -E_FORBIDDEN ? 0 : rc;
}

/* The disks of servers, and of images without a hint, become volumes too. */
WAITS static int adopt_volume(struct pass *p, const char *id)
{
    Rs__CinderVolume blank = RS__CINDER_VOLUME__INIT,
                     *v = hint(p, &rs__cinder_volume__descriptor, VOLUMES, id);
    struct disk_id disk_id = disk_id_of(id);
    struct disk_survey disk;
    bool readable = false;
    int rc = survey(p, id, &disk);

    if (rc == 0)
        rc = can_decrypt(p, &disk, &readable);
    if (rc == 0 && readable)
        rc = cinder_lazy_adopt(p->cloud->services->cinder, id, &p->err);
    if (rc == 0 && readable && disk.size % GIB)
        rc = disk_resize(p->cloud->services->disks, &disk_id, (uint64_t)gibibytes(disk.size) * GIB,
                         cloud_deadline(p->cloud, CALL_MS), &p->err);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    if (!v) {
        v = &blank;
        v->id = arena_str(&p->arena, slice_str(id));
        v->name = arena_printf(&p->arena, "recovered-%s", id);
        v->description = disk_survey_has_snapshot(&disk, id)
                             ? "The data of an image that is newer than the restored backup."
                             : "A volume or server disk that is newer than the restored backup.";
        v->availability_zone = "nova";
        v->created_at = now_us(p);
    }
    v->project_id = project_or_admin(p, v->project_id);
    v->type_id = fitting_type(p, v->type_id, disk.key.size, v->share != NULL);
    v->policy = stored_policy(p, &disk);
    v->compress = disk.compress;
    v->size = gibibytes(disk.size);
    v->status = readable ? "available" : "error";
    v->job = RS__CINDER_JOB__CINDER_NOTHING;
    v->previous_status = v->revert_to = v->group_id = "";
    v->n_attachments = 0;
    v->upload = NULL;
    v->retype = NULL;
    if (v->share) /* The hint may be older than its files. */
        v->share->blank = false;
    v->updated_at = now_us(p);
    rc = commit(p, VOLUMES, &v->base, v->share ? "share" : "volume", readable ? "adopted" : "key-lost");
    return rc ? rc : adopt_snapshots(p, v, &disk);
}

/* --- Backups. --- */

/* The newest backup on a machine that was down is not the cluster's newest. */
WAITS static int report_newer_backup(struct pass *p, const json_t *state)
{
    uint64_t from_s = (uint64_t)json_number_of(state, "backup_time");
    uint64_t to_s = (uint64_t)json_number_of(state, "time");
    struct sealed_dumps list = {0};
    int rc = control_backups_at(p->cloud, NULL, &list, &p->err);

    for (uint32_t i = 0; rc == 0 && i < list.count; i++) {
        const struct sealed_dump *d = &list.item[i];
        uint64_t time_s = d->time_us / 1000000;

        if (d->cluster != p->cloud->cluster_id || time_s <= from_s || time_s > to_s)
            continue;
        struct control_entry finding =
            finding_entry(&p->arena, &(struct finding){"control-backup", d->name, "", "newer"});
        rc = finding.value.size ? control_put(p->cloud->control, finding.key, finding.value, NULL) : -ENOMEM;
        break;
    }
    free(list.item);
    return rc;
}

/* --- A pass. --- */

/* Trouble with one record or disk is left for the next pass, and does not hold up the others. */
static int end_step(struct pass *p, const char *subject, int rc)
{
    bool own = rc == -E_CONDITION || rc == -E_CORRUPT || rc == -E_TOO_NEW || rc == -EINVAL || rc == -EBUSY;

    if (own && !p->failure.code)
        error_set(&p->failure, rc, "%.100s: %s", subject, error_text(rc));
    arena_reset(&p->arena);
    if (p->cloud->stopping)
        return -ECANCELED;
    return own ? 0 : rc;
}

WAITS static int each(struct pass *p, const struct keyset *set, const char *prefix,
                      WAITS int (*step)(struct pass *p, const struct control_entry *entry))
{
    int rc = 0;

    for (const struct control_entry *e = NULL; rc == 0 && (e = keyset_next(set, prefix, e));)
        rc = end_step(p, (const char *)e->key.data, step(p, e));
    return rc;
}

WAITS static int compare(struct pass *p)
{
    int rc = disk_census(p->cloud, p->disks, &p->err);

    if (rc)
        return rc;
    p->err.text[0] = '\0';
    rc = read_records(p);
    if (rc == 0)
        rc = each(p, &p->hints, IMAGES, adopt_image);
    /* The disks of an image that was passed over must not become volumes. */
    bool adopting = !p->failure.code;
    for (void *at = json_object_iter(p->disks); rc == 0 && at; at = json_object_iter_next(p->disks, at)) {
        const char *id = json_object_iter_key(at);

        if (adopting && !json_object_get(p->mentioned, id))
            rc = end_step(p, id, adopt_volume(p, id));
    }
    if (rc == 0)
        rc = each(p, &p->records, VOLUMES, check_volume);
    if (rc == 0)
        rc = each(p, &p->records, SNAPSHOTS, check_snapshot);
    if (rc == 0)
        rc = each(p, &p->records, IMAGES, check_image);
    if (rc == 0)
        rc = each(p, &p->records, SERVERS, check_server);
    if (rc == 0)
        rc = each(p, &p->records, BIN_ENTRIES, check_bin_entry);
    if (rc)
        return rc;
    p->err = p->failure;
    return p->failure.code;
}

WAITS static int run_pass(struct cloud *cloud, json_t *state, uint64_t revision)
{
    struct pass p = {.cloud = cloud, .disks = json_object(), .mentioned = json_object()};

    arena_init(&p.arena, STEP_BYTES_MAX);
    recent_changes_load(cloud->env, cloud->plan->data, cloud->cluster_id, 0, &p.hints);
    int rc = p.disks && p.mentioned ? compare(&p) : -ENOMEM;
    if (rc == 0 && json_is_true(json_object_get(state, "newest")))
        rc = report_newer_backup(&p, state);
    const char *obstacle = "";
    if (rc)
        obstacle = p.err.code == rc && p.err.text[0] ? p.err.text : error_text(rc);
    if (rc != -E_CONDITION && !cloud->stopping &&
        (rc == 0 || strcmp(obstacle, json_text_of(state, "obstacle")) != 0)) {
        json_object_set_new(state, "pending", json_boolean(rc != 0));
        json_object_set_new(state, "obstacle", json_string(obstacle));
        const struct control_compare same = {
            .kind = CONTROL_IF_MOD_REVISION, .key = SLICE(RESTORE_STATE), .revision = revision};
        int written = json_record_put(cloud->control, same.key, state, &same);
        rc = rc ? rc : written;
    }
    arena_done(&p.arena);
    keyset_done(&p.records);
    keyset_done(&p.hints);
    json_decref(p.disks);
    json_decref(p.mentioned);
    return rc;
}

void reconcile_run(struct cloud *cloud)
{
    int rc;

    do {
        json_t *state = NULL;
        uint64_t revision;

        rc = json_record_get(cloud->control, SLICE(RESTORE_STATE), &state, &revision);
        if (rc == 0 && json_is_true(json_object_get(state, "pending")))
            rc = cloud->ready ? run_pass(cloud, state, revision) : -EAGAIN;
        json_decref(state);
    } while (rc && !cloud->stopping && task_sleep(AGAIN_MS * NS_PER_MS) == 0);
}
