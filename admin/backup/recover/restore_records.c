/* admin/backup/recover/restore_records.c - see restore.h: what a restore changes in the records of a backup. */
#include "admin/backup/recover/restore.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/record.h"
#include "admin/backup/control/recent_changes.h"
#include "admin/backup/control/reconcile.h"
#include "admin/json_file.h"
#include "cluster/control_keys.h"
#include "cluster/drives/layout.h"
#include "proto/bin.pb-c.h"
#include "proto/cinder.pb-c.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/identity.pb-c.h"
#include "proto/image.pb-c.h"
#include "proto/protection.pb-c.h"
#include "proto/recovery.pb-c.h"
#include "proto/server.pb-c.h"
#include "proxy/backup/target/state.h"

#define USERS "identity/user/"

struct editing {
    struct restore *r;
    struct keyset *records;
    struct keyset findings; /* Apart, since adding a key moves the entries that are being walked. */
    struct arena arena;
    uint64_t as_of_us; /* For the restored cloud; see TargetRestore. */
};

static void delete_all(struct keyset *set, enum key_trait trait)
{
    for (const struct control_key *row = control_keys; row->prefix; row++)
        if (row->traits & trait)
            keyset_delete_prefix(set, slice_str(row->prefix));
}

/* --- The layout. --- */

/* The first intact copy stands in for the backup. */
WAITS static int read_adopted(struct restore *r)
{
    for (int i = 0; i < r->adopted_count; i++) {
        struct keyset copy = {0};

        if (layout_load(r->env, r->adopted[i], &copy, &r->err) != 0) {
            r->notify("%s: skipped: %s", r->adopted[i], r->err.text);
            continue;
        }
        r->notify_copy(r->adopted[i], &copy.summary);
        bool foreign = r->records.count && r->records.summary.cluster != copy.summary.cluster;
        if (r->records.count)
            keyset_done(&copy);
        else
            r->records = copy;
        if (foreign)
            return error_set(&r->err, -E_CONFLICT, "the drives belong to more than one cluster");
    }
    return r->records.count
               ? 0
               : error_set(&r->err, -ENOENT, "none of the drives has an intact " CLUSTER_COPY_NAME);
}

/* Merges this machine's copies of that cluster into 'set', and counts them. '*ret_other' is another cluster that has some. */
WAITS static uint32_t merge_copies(struct restore *r, struct keyset *set, uint64_t cluster,
                                   uint64_t *ret_other)
{
    uint32_t merged = 0;

    for (void *at = json_object_iter(r->places); at; at = json_object_iter_next(r->places, at)) {
        struct keyset copy = {0};
        struct error why = {0};
        int rc = layout_load(r->env, json_object_iter_key(at), &copy, &why);

        if (rc && rc != -ENOENT && !r->adopted_count)
            r->notify("%s/" CLUSTER_COPY_NAME ": skipped: %s", json_object_iter_key(at), why.text);
        if (rc == 0 && copy.summary.cluster != cluster && !*ret_other)
            *ret_other = copy.summary.cluster;
        if (rc == 0 && copy.summary.cluster == cluster) {
            if (set->count && layout_ahead(set, &copy))
                r->notify("%s: has newer rings or members, which are kept", json_object_iter_key(at));
            layout_merge(set, &copy);
            merged++;
        }
        keyset_done(&copy);
    }
    return merged;
}

WAITS static int keep_newest_layout(struct restore *r)
{
    uint64_t cluster = r->restored.cluster, other = 0;

    layout_drives(&r->records, 0, r->places);
    uint32_t merged = merge_copies(r, &r->records, cluster, &other);
    if (r->cluster ? r->cluster != cluster : !merged && other)
        return error_set(&r->err, -E_CONFLICT,
                         "the backup is of cluster %016" PRIx64 ", and this node of %016" PRIx64
                         "; --import restores its users, keys and records into this cluster",
                         cluster, r->cluster ? r->cluster : other);
    if (!merged)
        r->notify("warning: this machine has no " CLUSTER_COPY_NAME
                  ", so the rings are the backup's; if they have changed "
                  "since, restore again with --drive");
    return 0;
}

WAITS static int keep_own_layout(struct restore *r)
{
    struct keyset layout = {0};
    uint64_t own = r->cluster, other = 0;

    if (!own)
        merge_copies(r, &layout, 0, &own);
    if (own == r->restored.cluster)
        return error_set(&r->err, -E_CONFLICT, "the backup is of this cluster; leave out --import");
    if (!own || merge_copies(r, &layout, own, &other) == 0)
        return error_set(&r->err, -ENOENT,
                         "the new cluster has no rings yet; start all its nodes once, then stop them");
    delete_all(&r->records, KEY_OF_MACHINES);
    KEYSET_EACH(e, &layout, "")
        keyset_put(&r->records, e);
    r->records.summary.cluster = own;
    r->records.failed |= layout.failed;
    keyset_done(&layout);
    return 0;
}

/* --- Records that must not be acted on. --- */

static void add_finding(struct editing *e, const struct finding *finding)
{
    struct control_entry entry = finding_entry(&e->arena, finding);

    e->records->failed |= entry.value.size == 0;
    keyset_put(&e->findings, &entry);
}

/* 'outcome' NULL: there is nothing to report. */
static void replace(struct editing *e, struct slice key, const ProtobufCMessage *record, const char *kind,
                    const char *outcome)
{
    struct slice value = record_pack(&e->arena, record);

    e->records->failed |= !value.data;
    keyset_set(e->records, key, value);
    if (outcome)
        add_finding(e,
                    &(struct finding){kind, record_text(record, "id"), record_text(record, "name"), outcome});
}

/* A job that overwrites a disk has probably finished since, and running it again would destroy newer data. */
static void edit_volume(struct editing *e, const struct control_entry *entry)
{
    Rs__CinderVolume *v = RECORD_UNPACK(&e->arena, rs__cinder_volume, entry->value);

    if (!v || v->job == RS__CINDER_JOB__CINDER_DELETE)
        return;
    bool copies = v->job == RS__CINDER_JOB__CINDER_COPY_IMAGE ||
                  (v->job == RS__CINDER_JOB__CINDER_CREATE && v->image_id[0] && strchr(v->policy, ':'));
    if (!e->r->import && !copies && v->job != RS__CINDER_JOB__CINDER_REVERT &&
        v->job != RS__CINDER_JOB__CINDER_REIMAGE && strcmp(v->status, "restoring-backup") != 0)
        return;
    v->job = RS__CINDER_JOB__CINDER_NOTHING;
    v->status = "error";
    replace(e, entry->key, &v->base, v->share ? "share" : "volume", e->r->import ? "missing" : "interrupted");
}

/* A share that was blank then may hold files now. In another cluster, no host may mount it before its data is back. */
static void edit_share(struct editing *e, const struct control_entry *entry)
{
    Rs__CinderVolume *v = RECORD_UNPACK(&e->arena, rs__cinder_volume, entry->value);

    if (!v || !v->share)
        return;
    v->share->blank = false;
    /* A deletion waits while it is set, and so lets the share service drop the port first. */
    if ((e->r->import || e->r->recover) && v->job != RS__CINDER_JOB__CINDER_DELETE)
        v->share->served = false;
    replace(e, entry->key, &v->base, NULL, NULL);
}

/* Likewise. A new host may have the name of the lost one. */
static void edit_share_server(struct editing *e, const struct control_entry *entry)
{
    Rs__ShareServer *server = RECORD_UNPACK(&e->arena, rs__share_server, entry->value);

    if (!server)
        return;
    server->blank = false;
    server->generation++;
    if (e->r->import || e->r->recover) {
        server->host = "";
        server->stopped = true;
        server->leaving = false;
    }
    replace(e, entry->key, &server->base, NULL, NULL);
}

/* The entry may have been restored and used after the backup, so it must not expire. */
static void edit_bin_entry(struct editing *e, const struct control_entry *stored)
{
    Rs__BinEntry *entry = RECORD_UNPACK(&e->arena, rs__bin_entry, stored->value);

    if (!entry || entry->erasing)
        return;
    entry->erasing = e->r->import || e->r->recover; /* Its disks were lost with the cluster. */
    entry->expires_at = 0;
    /* The disks and the firmware state are still the server's, and the recovery may bring them back. */
    if (entry->erasing &&
        keyset_find(e->records, slice_str(arena_printf(&e->arena, "nova/server/%s", entry->id)))) {
        entry->n_disks = 0;
        entry->server = NULL;
    }
    replace(e, stored->key, &entry->base, "bin-entry", entry->erasing ? "deleted" : NULL);
}

static void edit_backup(struct editing *e, const struct control_entry *entry)
{
    Rs__CinderBackup *b = RECORD_UNPACK(&e->arena, rs__cinder_backup, entry->value);

    if (!b)
        return;
    Rs__CinderBackupJob *job = b->job ? &b->job : &b->work;
    bool lost = e->r->import && !b->target[0];
    if (*job == RS__CINDER_BACKUP_JOB__BACKUP_DELETE ||
        (!lost && *job != RS__CINDER_BACKUP_JOB__BACKUP_RESTORE))
        return;
    *job = RS__CINDER_BACKUP_JOB__BACKUP_NOTHING;
    b->restore_volume_id = "";
    b->status = lost ? "error" : "available";
    if (lost)
        b->fail_reason = "The backup was stored in the cluster that was lost.";
    replace(e, entry->key, &b->base, "volume-backup", lost ? "missing" : NULL);
}

static void edit_server(struct editing *e, const struct control_entry *entry)
{
    Rs__NovaServer *s = RECORD_UNPACK(&e->arena, rs__nova_server, entry->value);
    Rs__NovaFault fault = RS__NOVA_FAULT__INIT;
    bool import = e->r->import;

    if (!s || (!import && s->job != RS__NOVA_JOB__NOVA_REBUILD))
        return;
    fault.code = 500;
    fault.message =
        import ? "The server's disks were lost with the cluster. Restore it from a backup."
               : "The control store was restored from a backup that was made during the server's rebuild.";
    fault.created_at = env_wall(e->r->env) / NS_PER_US;
    s->fault = &fault;
    s->vm_state = "error";
    s->task_state = "";
    if (s->job != RS__NOVA_JOB__NOVA_DELETE)
        s->job = RS__NOVA_JOB__NOVA_NOTHING;
    if (import) {
        s->host = s->target_host = s->source_host = s->migration_id = s->started_on = "";
        s->power_state = 0;
        s->wants_power = false;
    }
    replace(e, entry->key, &s->base, "server", import ? "missing" : "interrupted");
}

/* The next start would delete the disk of an upload that has probably finished. The comparison adopts it instead. */
static void edit_image(struct editing *e, const struct control_entry *entry)
{
    Rs__GlanceImage *image = RECORD_UNPACK(&e->arena, rs__glance_image, entry->value);

    if (!image || !image->incoming || !image->writer[0])
        return;
    image->incoming = NULL;
    image->writer = "";
    image->status = "queued";
    replace(e, entry->key, &image->base, "image", NULL);
}

/* Going on would overwrite what was written since. Undoing changes only the disks of a restore that never ended. */
static void edit_in_place_restore(struct editing *e, const struct control_entry *entry,
                                  Rs__RecoveryRestore *restore)
{
    if (restore->step == RS__IN_PLACE_STEP__IN_PLACE_DONE ||
        restore->step == RS__IN_PLACE_STEP__IN_PLACE_RELEASING)
        return;
    restore->step = RS__IN_PLACE_STEP__IN_PLACE_UNDOING;
    restore->fail_reason = "The control store was restored from a backup that was made during this restore.";
    replace(e, entry->key, &restore->base, "restore", "interrupted");
}

/* It would fail on its interrupted volumes and delete them, although they may have been in use since. */
static void edit_point_restore(struct editing *e, const struct control_entry *entry)
{
    Rs__RecoveryRestore *restore = RECORD_UNPACK(&e->arena, rs__recovery_restore, entry->value);

    if (restore && restore->job && strcmp(restore->status, "restoring") == 0) {
        restore->status = "error"; /* Going on would bring back objects that were deleted since. */
        restore->fail_reason =
            "The control store was restored from a backup that was made during this restore.";
        replace(e, entry->key, &restore->base, "restore", "interrupted");
        return;
    }
    if (restore && restore->in_place) {
        edit_in_place_restore(e, entry, restore);
        return;
    }
    if (!restore || e->r->import ||
        (restore->stage != RS__RECOVERY_STAGE__RECOVERY_QUEUED &&
         restore->stage != RS__RECOVERY_STAGE__RECOVERY_HANDING))
        return;
    restore->stage = RS__RECOVERY_STAGE__RECOVERY_DONE;
    restore->status = "error";
    restore->fail_reason = "The control store was restored from a backup that was made during this restore.";
    replace(e, entry->key, &restore->base, "restore", "interrupted");
}

/* The container is not in this cluster, which must not pass for its deletion. */
static void edit_protected_bucket(struct editing *e, const struct control_entry *entry)
{
    Rs__ProtectedBucket *b = RECORD_UNPACK(&e->arena, rs__protected_bucket, entry->value);

    if (!b || b->gone_at)
        return;
    b->absent = true;
    replace(e, entry->key, &b->base, NULL, NULL);
}

static void edit_each(struct editing *e, const char *prefix,
                      void (*edit)(struct editing *e, const struct control_entry *entry))
{
    KEYSET_EACH(entry, e->records, prefix) {
        edit(e, entry);
        arena_reset(&e->arena);
    }
}

static void edit_jobs(struct editing *e)
{
    edit_each(e, "cinder/volume/", edit_volume);
    edit_each(e, "cinder/backup/", edit_backup);
    edit_each(e, "nova/server/", edit_server);
    edit_each(e, "glance/image/", edit_image);
    edit_each(e, "recovery/restore/", edit_point_restore);
}

/* --- Users and keys. --- */

static const char *user_name(struct editing *e, const char *id)
{
    const struct control_entry *entry =
        keyset_find(e->records, slice_str(arena_printf(&e->arena, USERS "%s", id)));
    const Rs__IdentityUser *user = entry ? RECORD_UNPACK(&e->arena, rs__identity_user, entry->value) : NULL;

    return user ? user->name : "";
}

/* Of a user, or of a credential's. */
static const char *name_of(struct editing *e, const struct control_entry *entry, const char *id)
{
    const ProtobufCMessageDescriptor *type = &rs__identity_application_credential__descriptor;

    if (slice_starts(entry->key, SLICE(USERS)))
        return user_name(e, id);
    if (slice_starts(entry->key, SLICE("identity/credential/")))
        type = &rs__identity_credential__descriptor;
    else if (!slice_starts(entry->key, SLICE("identity/application_credential/")))
        return "";
    const ProtobufCMessage *credential = record_unpack(&e->arena, type, entry->value);
    return credential ? user_name(e, record_text(credential, "user_id")) : "";
}

static void disable_user(struct editing *e, const struct control_entry *entry)
{
    Rs__IdentityUser *user = RECORD_UNPACK(&e->arena, rs__identity_user, entry->value);

    if (!user)
        return;
    user->enabled = false;
    user->tokens_after_us = env_wall(e->r->env) / NS_PER_US;
    replace(e, entry->key, &user->base, NULL, NULL);
}

/* Buckets are not restored with the records, so a key stays bound to its deleted bucket. */
static void limit_key(struct editing *e, const struct control_entry *entry, struct slice noted)
{
    Rs__IdentityCredential *key = RECORD_UNPACK(&e->arena, rs__identity_credential, entry->value);
    const Rs__IdentityCredential *limits = RECORD_UNPACK(&e->arena, rs__identity_credential, noted);

    if (!key || !limits)
        return;
    key->inactive |= limits->inactive;
    if (limits->bucket[0]) {
        key->bucket = limits->bucket;
        key->bucket_id = limits->bucket_id;
    }
    replace(e, entry->key, &key->base, NULL, NULL);
}

/* The key that reserves a credential's name, or NULL. */
static const char *name_key_of(struct editing *e, const struct control_entry *entry)
{
    if (slice_starts(entry->key, SLICE("identity/credential/"))) {
        const Rs__IdentityCredential *key = RECORD_UNPACK(&e->arena, rs__identity_credential, entry->value);
        return key ? arena_printf(&e->arena, "identity/name/access//%s", key->access_hash) : NULL;
    }
    if (!slice_starts(entry->key, SLICE("identity/application_credential/")))
        return NULL;
    const Rs__IdentityApplicationCredential *a =
        RECORD_UNPACK(&e->arena, rs__identity_application_credential, entry->value);
    return a ? arena_printf(&e->arena, "identity/name/application_credential/%s/%s", a->user_id, a->name)
             : NULL;
}

/* Other deleted records come back: data needs its projects and keys, and records refer to users and IAM's entities. */
static bool only_grants_access(struct slice key)
{
    return slice_starts(key, SLICE("identity/credential/")) ||
           slice_starts(key, SLICE("identity/application_credential/")) ||
           slice_starts(key, SLICE("identity/grant/")) || slice_starts(key, SLICE("identity/member/"));
}

/* Ends the access that the hint shows to have ended after the backup. Returns the outcome for the report. */
static const char *apply_hint(struct editing *e, const struct control_entry *stored,
                              const struct control_entry *hint)
{
    bool deleted = hint->version == 0;

    if (slice_starts(hint->key, SLICE(USERS)) && (deleted || slice_is(hint->value, RECENT_DISABLED)))
        disable_user(e, stored);
    if (slice_starts(hint->key, SLICE("identity/credential/")) && hint->value.size)
        limit_key(e, stored, hint->value);
    if (!deleted)
        return "reverted";
    if (!only_grants_access(hint->key))
        return "came-back";
    const char *name_key = name_key_of(e, stored);
    if (name_key)
        keyset_delete(e->records, slice_str(name_key));
    keyset_delete(e->records, hint->key);
    return "left-out";
}

static void compare_hint(struct editing *e, const struct recent_kind *kind, const struct control_entry *hint)
{
    const struct control_entry *stored = keyset_find(e->records, hint->key);
    const char *id = arena_str(&e->arena, slice_from(hint->key, strlen(kind->prefix)));
    bool deleted = hint->version == 0;

    if (!id || (stored ? stored->mod_revision == hint->mod_revision : deleted))
        return;
    const char *name = stored ? name_of(e, stored, id) : "";
    add_finding(e, &(struct finding){kind->word, id, name, stored ? apply_hint(e, stored, hint) : "lost"});
}

/* No API deletes a user and a project in one revision. That is a wipe of the store, and undoing it is what the
 * restore is for. Returns the revision, or 0. */
static uint64_t find_wipe(const struct keyset *hints)
{
    KEYSET_EACH(project, hints, "identity/project/") {
        if (project->version)
            continue;
        KEYSET_EACH(user, hints, USERS) {
            if (!user->version && user->mod_revision == project->mod_revision)
                return user->mod_revision;
        }
    }
    return 0;
}

WAITS static void compare_hints(struct editing *e)
{
    const struct restore *r = e->r;
    struct keyset hints = {0};

    recent_changes_load(r->env, r->data, r->restored.cluster, r->restored.time_us, &hints);
    uint64_t wipe = find_wipe(&hints);
    for (const struct recent_kind *kind = recent_kinds; kind->prefix; kind++) {
        KEYSET_EACH(hint, &hints, kind->prefix) {
            if (kind->secret && hint->mod_revision != wipe)
                compare_hint(e, kind, hint);
            arena_reset(&e->arena);
        }
    }
    keyset_done(&hints);
}

/* --- Alerts. --- */

/* A proxy's copy has the settings that were last in force. The password cannot be compared, since the store seals it. */
WAITS static void compare_alerts(struct editing *e)
{
    const struct control_entry *entry = keyset_find(e->records, SLICE(ALERT_SETTINGS_KEY));
    json_t *restored = entry ? json_loadb((const char *)entry->value.data, entry->value.size, 0, NULL) : NULL;
    json_t *last = NULL;

    json_file_load(e->r->env, e->r->data, ALERT_COPY_FILE, &last);
    json_object_del(restored, "sealed_password");
    json_object_del(last, "password");
    if (json_object_size(last) && !json_equal(last, restored))
        add_finding(e, &(struct finding){"alert-settings", "cluster", "", entry ? "reverted" : "lost"});
    json_decref(last);
    json_decref(restored);
}

/* --- All of it. --- */

static void add_state(struct restore *r)
{
    bool newest = !r->backup && !r->adopted_count && !r->import;
    char text[160];

    snprintf(text, sizeof text,
             "{\"pending\":%s,\"import\":%s,\"newest\":%s,\"backup_time\":%" PRIu64 ",\"time\":%" PRId64 "}",
             r->recover ? "false" : "true", r->import ? "true" : "false", newest ? "true" : "false",
             r->restored.time_us / 1000000, (int64_t)(env_wall(r->env) / NS_PER_S));
    keyset_set(&r->records, SLICE(RESTORE_STATE), slice_str(text));
    if (r->reset_admin)
        keyset_set(&r->records, SLICE(RESTORE_RESET_ADMIN), SLICE("1"));
}

/* A rehearsal has the real cloud's keys, so its records stay those of a rehearsal wherever they go. A recovery that was
 * under way can neither go on, which would overwrite what was written since it ended, nor pass for ended. */
static int inherit_recovery(struct editing *e)
{
    struct restore *r = e->r;
    const struct control_entry *entry = keyset_find(&r->records, SLICE(TARGET_RESTORE_KEY));
    struct arena arena;
    int rc = 0;

    if (entry == NULL)
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__TargetRestore *last = RECORD_UNPACK(&arena, rs__target_restore, entry->value);
    if (last == NULL)
        rc = error_set(&r->err, -E_CORRUPT, "the backup's record " TARGET_RESTORE_KEY " is damaged");
    else if (last->recovering)
        rc = error_set(
            &r->err, -E_CONFLICT,
            "the backup was made before 'cluster recover' had ended; name a later one (see --list), "
            "or form a new cluster and recover again");
    else if (last->rehearsal && r->recover && !r->rehearsal)
        rc = error_set(&r->err, -E_CONFLICT,
                       "the backup is of a rehearsal, which cannot become the real cloud");
    else if (last->rehearsal) {
        r->rehearsal = true;
        e->as_of_us = last->as_of;
        snprintf(r->target_name, sizeof r->target_name, "%s", last->as_of_target);
    }
    arena_done(&arena);
    return rc;
}

/* Targets may hold backups that the records lack, and belong to the cloud that made the records. */
static void store_target_restore(struct editing *e)
{
    Rs__TargetRestore restore = RS__TARGET_RESTORE__INIT;

    restore.restored_at = env_wall(e->r->env) / NS_PER_US;
    restore.from_cluster = e->r->restored.cluster;
    restore.recovering = e->r->recover;
    restore.rehearsal = e->r->rehearsal;
    restore.as_of = e->r->recover ? e->r->target->as_of_us : e->as_of_us;
    restore.as_of_target = restore.as_of ? e->r->target_name : "";
    replace(e, SLICE(TARGET_RESTORE_KEY), &restore.base, NULL, NULL);
}

int restore_prepare(struct restore *r)
{
    struct editing e = {.r = r, .records = &r->records};
    int rc = r->adopted_count ? read_adopted(r) : inherit_recovery(&e);

    if (rc)
        return rc;
    r->restored = r->records.summary;
    struct slice replaced_key = restore_replaced_key(r);
    if (r->recover) /* The running cluster keeps its own layout. */
        delete_all(&r->records, KEY_OF_MACHINES);
    else if ((rc = r->import ? keep_own_layout(r) : keep_newest_layout(r)) != 0)
        return rc;
    bool same_drives = !r->recover && !r->import && !r->adopted_count;
    if (same_drives && (rc = restore_keep_secrets(r, replaced_key, &e.findings)) != 0)
        return rc;
    /* A copy beside the real cloud must not speak for it: the copy's heartbeat would hide an outage. */
    if (r->recover ? r->rehearsal : r->import)
        keyset_delete_prefix(&r->records, SLICE("alerts/"));
    if (r->recover)
        restore_inherit_losses(r, &e.findings);
    delete_all(&r->records, KEY_TRANSIENT);
    arena_init(&e.arena, DUMP_ARENA);
    if (r->recover)
        rc = restore_want_data(r);
    else
        edit_jobs(&e);
    edit_each(&e, "cinder/volume/", edit_share);
    edit_each(&e, "neutron/share/", edit_share_server);
    edit_each(&e, "cinder/bin/", edit_bin_entry);
    if (r->import)
        edit_each(&e, "protect/bucket/", edit_protected_bucket);
    store_target_restore(&e);
    if (!r->adopted_count && !r->recover)
        compare_hints(&e);
    if (!r->recover)
        compare_alerts(&e);
    KEYSET_EACH(finding, &e.findings, "")
        keyset_set(&r->records, finding->key, finding->value);
    r->records.failed |= e.findings.failed;
    add_state(r);
    keyset_done(&e.findings);
    arena_done(&e.arena);
    return rc;
}
