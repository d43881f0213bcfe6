/* proxy/block/api/backup_work.c - the jobs that make, restore and delete backups. backup_agents.c hands them out.
 *
 * A backup is made of a snapshot that the disk gets for it, with the backup's id. After an incremental one its map stays, so that
 * the next one need only read what changed since; it goes with that next one, with the backup or with the volume. A full backup keeps
 * none: who never makes incremental ones pays nothing for them. backup_sealed.c makes and deletes the sealed ones.
 *
 * Every job can be begun again (proxy/backup/volume/backup.h). Progress is written into the record now and then, and on that occasion it
 * shows whether the job is still wanted. */
#include "base/schedule/flow_usage.h"
#include "base/log_event.h"
#include "base/progress.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/api/message.h"
#include "proxy/backup/target/pool.h"

enum {
    TRIES_MAX = 20,                /* About a quarter of an hour. */
    BRIEF_TRIES_MAX = 4,           /* A few seconds: after a target's or a quota's refusal, and for a verification. */
    OUTAGE_S = 24 * 3600,          /* Without progress at a target, */
    TROUBLE_S = 15 * 60,           /* and with a sealed backup in the cluster. */
    SAY_MS = 3000                  /* Between notes of the progress. */
};

static struct backups tools(const struct backup_job *j)
{
    return (struct backups) { j->cinder->options.env, j->cinder->options.disks, j->cinder->options.objects, NULL, false, NULL };
}

static struct backup_place place_of(const Rs__CinderBackup *b)
{
    return (struct backup_place) { slice_str(b->account), slice_str(b->container), slice_str(b->prefix), NULL };
}

/* --- Progress. --- */

/* A restore may have been reset and followed by another. Each has a new volume or a new undo snapshot. */
static bool is_same_job(const struct backup_job *j, const struct mirror_record *record)
{
    const Rs__CinderBackup *b = record ? BACKUP_OF(record) : NULL;

    return b && backup_job_of(b) == backup_job_of(j->b) && strcmp(b->restore_volume_id, j->b->restore_volume_id) == 0 &&
           strcmp(b->undo_snapshot_id, j->b->undo_snapshot_id) == 0;
}

/* A copy of the record as it is now, in a new transaction; NULL: the job is not wanted any more, or *ret_rc. */
static Rs__CinderBackup *reopen(struct backup_job *j, struct txn *txn, const struct mirror_record **ret_record, int *ret_rc)
{
    *ret_record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);
    *ret_rc = 0;
    if (!is_same_job(j, *ret_record))
        return NULL;
    Rs__CinderBackup *copy = record_copy(txn->arena, (*ret_record)->message);
    *ret_rc = copy ? 0 : -ENOMEM;
    txn_begin(txn, &j->cinder->rest.mirror, txn->arena);
    backup_job_fence(j, txn);
    return copy;
}

WAITS static int try_change(struct backup_job *j, int (*change)(struct backup_job *j, struct txn *txn, Rs__CinderBackup *b, const void *arg),
                            const void *arg, struct arena *arena)
{
    const struct mirror_record *record;
    struct txn                  txn = { .arena = arena };
    int                         rc;
    Rs__CinderBackup           *b = reopen(j, &txn, &record, &rc);

    if (b == NULL)
        return rc ? rc : -E_GONE;
    rc = change(j, &txn, b, arg);
    txn_replace(&txn, record, &b->base);
    return rc ? rc : txn_commit(&txn);
}

int backup_job_change(struct backup_job *j, int (*change)(struct backup_job *j, struct txn *txn, Rs__CinderBackup *b, const void *arg),
                      const void *arg)
{
    struct arena arena;

    arena_init(&arena, BACKUP_JOB_ARENA);
    int rc = txn_retry_in(&arena, try_change(j, change, arg, &arena));
    arena_done(&arena);
    return rc;
}

static int note_progress(struct backup_job *j, struct txn *txn, Rs__CinderBackup *b, const void *arg)
{
    (void)txn, (void)arg;
    if (backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE) {
        b->object_count = j->progress.objects;
        b->stored_bytes = (int64_t)j->progress.stored_bytes;
    }
    if (b->work == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE)
        b->settled_parts = j->progress.settled;
    if (b->failing_since)
        b->fail_reason = "";
    b->failing_since = 0;
    b->done_bytes = (int64_t)j->progress.done;
    return 0;
}

bool backup_job_is_wanted(void *job)
{
    struct backup_job *j = job;

    return is_same_job(j, mirror_find(&j->cinder->rest.mirror, BACKUP, j->key));
}

/* -E_GONE: nobody wants it any more. */
int backup_job_moved(void *job, const struct backup_progress *progress)
{
    struct backup_job          *j = job;
    int64_t                     now = env_now(j->cinder->options.env);
    const struct mirror_record *record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);

    j->progress = *progress;
    progress_reach(progress->done);
    if (!is_same_job(j, record))
        return -E_GONE;
    if (now - j->said < SAY_MS * NS_PER_MS || (int64_t)progress->done <= BACKUP_OF(record)->done_bytes)   /* A retry is catching up. */
        return 0;
    j->said = now;
    int rc = backup_job_change(j, note_progress, NULL);   /* If it fails, the next time will do. */
    return rc == -ECANCELED ? rc : 0;
}

/* The job will be retried, perhaps for hours. Its snapshot is taken, so the volume need not wait. */
static int note_trouble(struct backup_job *j, struct txn *txn, Rs__CinderBackup *b, const void *why)
{
    bool has_snapshot = b->work == RS__CINDER_BACKUP_JOB__BACKUP_CREATE && b->snapshot_id[0] == '\0' && (b->prefix[0] || j->disk.size);

    b->fail_reason = arena_printf(txn->arena, "Retrying: %s", (const char *)why);
    b->updated_at = env_wall(j->cinder->options.env) / NS_PER_US;
    if (b->failing_since == 0)
        b->failing_since = b->updated_at;
    if (b->fail_reason == NULL)
        return -ENOMEM;
    if (!has_snapshot || b->detached)
        return 0;
    b->detached = true;
    return backup_let_go(txn, b, false, SLICE_NONE);
}

/* --- The jobs. --- */

WAITS static int save_in_turn(struct backup_job *j, const struct backup_request *r, struct error *err)
{
    struct target_turn turn;
    struct backups     t = tools(j);
    int                rc = backup_await_saving(j, r, &turn);

    t.turn = &turn;
    if (rc == 0)
        rc = backup_make(&t, r, &j->progress, err);
    target_turn_end(&turn);
    return rc;
}

WAITS static int save(struct backup_job *j, struct error *err)
{
    const struct mirror        *mirror = &j->cinder->rest.mirror;
    const Rs__CinderBackup     *b = j->b, *parent = NULL;
    const struct mirror_record *volume = mirror_get(mirror, VOLUME, b->volume_id), *p = mirror_get(mirror, BACKUP, b->parent_id);
    struct disk_service        *disks = j->cinder->options.disks;
    struct disk_id              disk = disk_id_of(b->volume_id), own = disk_id_of(b->id), since;
    struct backup_place         before;
    struct backup_request       r = { .place = place_of(b), .disk = disk, .snapshot = b->snapshot_id[0] ? disk_id_of(b->snapshot_id) : own,
                                      .compress = true, .time_us = (uint64_t)b->data_timestamp, .watch = { backup_job_moved, j, 0 },
                                      .is_wanted = backup_job_is_wanted };

    if (volume == NULL || (b->parent_id[0] && p == NULL))
        return error_set(err, -ENOENT, volume ? "the backup that this one was to be based on is gone" : "the volume is gone");
    r.about = backup_describe(j->cinder, b, VOLUME_OF(volume), j->arena);
    if (r.about.data == NULL)
        return -ENOMEM;
    if (p) {
        parent = record_copy(j->arena, p->message);
        if (parent == NULL)
            return -ENOMEM;
        before = place_of(parent);
        r.parent = &before;
        since = disk_id_of(parent->basis);
        r.since = parent->basis[0] ? &since : NULL;
    }
    memcpy(r.id, own.bytes, UUID_BYTES);
    int rc = disk_info(disks, &disk, backup_job_soon(j), &j->disk, err);
    if (rc == 0 && b->snapshot_id[0] == '\0') {
        cinder_reclaim(j->cinder, &disk);
        rc = disk_snapshot(disks, &disk, &own, 1, backup_job_soon(j), err);
    }
    if (rc == 0)
        rc = save_in_turn(j, &r, err);
    if (rc)
        return rc;
    /* From here on the backup needs no snapshot. */
    if (b->snapshot_id[0] == '\0' && parent == NULL)
        rc = disk_snapshot_delete(disks, &disk, &own, backup_job_soon(j), err);
    else if (r.since && strcmp(parent->basis, parent->id) == 0)
        rc = disk_snapshot_delete(disks, &disk, &since, backup_job_soon(j), err);
    return rc == -ENOENT ? 0 : rc;
}

/* A volume that existed keeps its old contents in a snapshot until the new ones are complete. free_restored() goes back to it. */
WAITS static int fill_volume(struct backup_job *j, const struct backup_access *access, const struct backup_watch *watch, struct error *err)
{
    const Rs__CinderBackup *b = j->b;
    struct disk_service    *disks = j->cinder->options.disks;
    struct disk_id          disk = disk_id_of(b->restore_volume_id), undo = disk_id_of(b->undo_snapshot_id);
    bool                    existed = !b->restore_new && b->undo_snapshot_id[0];
    int                     rc = backup_job_moved(j, &j->progress);   /* The wait for a turn may have been long. */

    if (rc == 0 && existed) {
        cinder_reclaim(j->cinder, &disk);
        rc = disk_snapshot(disks, &disk, &undo, 1, backup_job_soon(j), err);
    }
    if (rc == 0)
        rc = backup_restore(&access->tools, &access->place, slice_of(b->wrapped_key.data, b->wrapped_key.len), &disk, watch, err);
    if (rc || !existed)
        return rc;
    rc = disk_snapshot_delete(disks, &disk, &undo, backup_job_soon(j), err);
    return rc == -ENOENT ? 0 : rc;
}

/* 'volume' NULL: only checks it. The manifest is read first, so that a target that does not answer holds no turn. */
WAITS static int read_back(struct backup_job *j, const Rs__CinderVolume *volume, struct error *err)
{
    const Rs__CinderBackup *b = j->b;
    struct backup_watch     watch = { backup_job_moved, j, b->job ? 0 : b->settled_parts };
    struct backup_access    access;
    struct backup_info      info;
    struct target_turn      turn;
    uint32_t                part = 0;
    int                     rc = backup_access_open(j->cinder, b, &access, err);

    access.tools.rereads = volume != NULL;
    if (rc == 0 && volume && b->restore_new)
        rc = cinder_disk_create(j->cinder, volume, backup_job_soon(j), err);
    if (rc == 0)
        rc = backup_look(&access.tools, &access.place, j->arena, &info, err);
    if (rc == 0) {
        target_pool_close_idle(access.tools.target);   /* Thousands of jobs may wait. */
        rc = backup_await_reading(j->cinder, b, &info, &turn);
        access.tools.turn = &turn;
        j->about = info.about;
        if (rc == 0 && volume)
            rc = fill_volume(j, &access, &watch, err);
        else if (rc == 0)
            rc = backup_check(&access.tools, &access.place, &(struct backup_check) { .watch = watch }, &part, err);
        target_turn_end(&turn);
    }
    backup_access_close(&access);
    if (volume == NULL && backup_shows_damage(rc))
        backup_trace_damage(j->cinder, b, part);
    return rc;
}

WAITS static int restore(struct backup_job *j, struct error *err)
{
    const struct mirror_record *record = mirror_get(&j->cinder->rest.mirror, VOLUME, j->b->restore_volume_id);
    const Rs__CinderVolume     *volume = record ? record_copy(j->arena, record->message) : NULL;

    if (volume == NULL)
        return record ? -ENOMEM : error_set(err, -ENOENT, "the volume is gone");
    return read_back(j, volume, err);
}

/* An imported record may name objects that another one has, too. */
static bool is_shared(const struct mirror *mirror, const Rs__CinderBackup *b)
{
    for (const struct mirror_record *r = mirror->first[BACKUP]; r; r = r->after) {
        const Rs__CinderBackup *other = BACKUP_OF(r);
        if (strcmp(other->id, b->id) != 0 && strcmp(other->account, b->account) == 0 && strcmp(other->container, b->container) == 0 &&
            strcmp(other->prefix, b->prefix) == 0)
            return true;
    }
    return false;
}

WAITS static int erase(struct backup_job *j, struct error *err)
{
    struct disk_id      disk = disk_id_of(j->b->volume_id), own = disk_id_of(j->b->id);
    struct backup_place place = place_of(j->b);
    struct backups      t = tools(j);
    int                 rc = 0;

    if (j->b->sealed)
        rc = backup_sealed_erase(j, err);
    else if (!is_shared(&j->cinder->rest.mirror, j->b))
        rc = backup_delete(&t, &place, err);
    if (rc == 0)
        rc = disk_snapshot_delete(j->cinder->options.disks, &disk, &own, backup_job_soon(j), err);
    return rc == -ENOENT ? 0 : rc;
}

/* The objects are in the account that the record names, or, in another cluster, in that of the project. */
WAITS static int look(struct backup_job *j, struct error *err)
{
    struct backup_place place = place_of(j->b);
    struct backup_info  info;
    struct backups      t = tools(j);
    int                 rc = place.account.size ? backup_look(&t, &place, j->arena, &info, err) : -ENOENT;

    if (rc == -ENOENT) {
        place.account = slice_str(arena_printf(j->arena, "AUTH_%s", j->b->project_id));
        rc = place.account.data ? backup_look(&t, &place, j->arena, &info, err) : -ENOMEM;
    }
    if (rc)
        return rc;
    if (info.size > (uint64_t)j->b->size * GIB)
        return error_set(err, -EINVAL, "the record says %lld GiB, and the backup is larger", (long long)j->b->size);
    ((Rs__CinderBackup *)(uintptr_t)j->b)->account = (char *)(uintptr_t)place.account.data;
    j->progress = (struct backup_progress) { .objects = info.objects, .stored_bytes = info.stored_bytes };
    return 0;
}

/* --- What became of it. --- */

/* Is another backup being made of the same volume or snapshot? */
static bool is_held(const struct mirror *mirror, const Rs__CinderBackup *b)
{
    for (const struct mirror_record *r = mirror->first[BACKUP]; r; r = r->after) {
        const Rs__CinderBackup *other = BACKUP_OF(r);
        if (backup_job_of(other) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE && !other->detached && strcmp(other->id, b->id) != 0 &&
            strcmp(other->volume_id, b->volume_id) == 0 && strcmp(other->snapshot_id, b->snapshot_id) == 0)
            return true;
    }
    return false;
}

static int free_restored(struct txn *txn, const Rs__CinderBackup *b, bool restored, struct slice about)
{
    const struct mirror_record *record = mirror_get(txn->mirror, VOLUME, b->restore_volume_id);
    Rs__CinderVolume           *v;

    if (record == NULL || !rest_is_word("restoring-backup creating", slice_str(VOLUME_OF(record)->status)))
        return 0;
    v = record_copy(txn->arena, record->message);
    if (v == NULL || (restored && backup_take_about(txn->arena, about, v, b->restore_new)))
        return -ENOMEM;
    if (!restored && !b->restore_new && b->undo_snapshot_id[0]) {
        v->job = RS__CINDER_JOB__CINDER_REVERT;
        v->revert_to = b->undo_snapshot_id;
        v->previous_status = "error_restoring";
    } else {
        v->status = restored ? "available" : strcmp(v->status, "creating") == 0 ? "error" : "error_restoring";
    }
    txn_replace(txn, record, &v->base);
    return 0;
}

int backup_let_go(struct txn *txn, const Rs__CinderBackup *b, bool restored, struct slice about)
{
    const struct mirror_record *volume = mirror_get(txn->mirror, VOLUME, b->volume_id), *snapshot = mirror_get(txn->mirror, SNAPSHOT, b->snapshot_id);

    if (b->restore_volume_id[0] && free_restored(txn, b, restored, about))
        return -ENOMEM;
    if (is_held(txn->mirror, b))
        return 0;
    if (snapshot && strcmp(SNAPSHOT_OF(snapshot)->status, "backing-up") == 0) {
        Rs__CinderSnapshot *s = record_copy(txn->arena, snapshot->message);
        if (s == NULL)
            return -ENOMEM;
        s->status = "available";
        txn_replace(txn, snapshot, &s->base);
    } else if (b->snapshot_id[0] == '\0' && volume && strcmp(VOLUME_OF(volume)->status, "backing-up") == 0) {
        Rs__CinderVolume *v = record_copy(txn->arena, volume->message);
        if (v == NULL)
            return -ENOMEM;
        cinder_status_end(txn->mirror, v);
        txn_replace(txn, volume, &v->base);
    }
    return 0;
}

static void settle_verified(struct txn *txn, Rs__CinderBackup *b, int result, struct backup_news *news)
{
    bool unasked = b->verified_unasked;

    if (result == 0)
        backup_set_intact(b, b->updated_at);
    else if (backup_shows_damage(result))
        backup_set_damaged(txn, b, news);
    b->verified_unasked = unasked;
}

/* True: damage was found in what it builds on while it was being made. */
static bool settle_made(const struct backup_job *j, const struct txn *txn, Rs__CinderBackup *b)
{
    const struct mirror_record *parent = mirror_get(txn->mirror, BACKUP, b->parent_id);
    bool                        suspect = b->closed || (parent && BACKUP_OF(parent)->damaged);

    if (b->parent_id[0] == '\0')
        b->checked_at = b->created_at;
    else if (parent)
        backup_inherit_checks(b, BACKUP_OF(parent));
    b->needed_bytes = (int64_t)j->progress.needed_bytes;
    b->finished_at = backup_now_us(j->cinder);
    if (b->keep_span)
        b->keep_until = backup_now_us(j->cinder) + b->keep_span;
    b->locked_until = (int64_t)j->locked_until_us;
    b->lock_failure = (char *)(uintptr_t)(j->lock_failure ? j->lock_failure : "");
    b->closed |= j->ends_series;
    return suspect;
}

static void settle(struct backup_job *j, struct txn *txn, Rs__CinderBackup *b, int result, const struct error *err, struct backup_news *news)
{
    Rs__CinderBackupJob job = backup_job_of(b);
    bool                made = job == RS__CINDER_BACKUP_JOB__BACKUP_CREATE, imported = job == RS__CINDER_BACKUP_JOB__BACKUP_IMPORT;
    bool                suspect = result == 0 && made && settle_made(j, txn, b);

    b->updated_at = env_wall(j->cinder->options.env) / NS_PER_US;
    if (result == 0 && made && b->sealed)
        b->encrypted = j->encrypted;
    else if (result == 0 && made)
        b->wrapped_key = (ProtobufCBinaryData) { j->disk.key.size, j->disk.key.bytes };
    if (result == 0 && (made || imported)) {
        b->object_count = j->progress.objects;
        b->stored_bytes = (int64_t)j->progress.stored_bytes;
        b->account = j->b->account;
        b->basis = made && b->snapshot_id[0] ? b->snapshot_id : made && (b->parent_id[0] || b->sealed) ? b->id : "";
    }
    if (job == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE && result == -E_CORRUPT)
        backup_sealed_close_series(txn, b);
    if (job == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY)
        settle_verified(txn, b, result, news);
    else
        b->status = job == RS__CINDER_BACKUP_JOB__BACKUP_DELETE ? "error_deleting" : result && (made || imported) ? "error" : "available";
    b->fail_reason = result ? (char *)(uintptr_t)(err->text[0] ? err->text : error_text(result)) : "";
    backup_set_job(b, RS__CINDER_BACKUP_JOB__BACKUP_NOTHING);
    b->restore_volume_id = b->undo_snapshot_id = "";
    /* The fault may be the volume's, so a verification decides whether the backup stays available. */
    if (suspect || (job == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE && backup_shows_damage(result))) {
        backup_set_job(b, RS__CINDER_BACKUP_JOB__BACKUP_VERIFY);
        b->verified_unasked |= b->verified_at == 0;
        b->done_bytes = b->verified_at = 0;
    }
}

static void explain(struct backup_job *j, struct txn *txn)
{
    static const struct { enum message_action action; enum message_detail detail; } words[] = {
        [RS__CINDER_BACKUP_JOB__BACKUP_CREATE] = { MESSAGE_BACKUP_CREATE, DETAIL_BACKUP_CREATE },
        [RS__CINDER_BACKUP_JOB__BACKUP_RESTORE] = { MESSAGE_BACKUP_RESTORE, DETAIL_BACKUP_RESTORE },
        [RS__CINDER_BACKUP_JOB__BACKUP_DELETE] = { MESSAGE_BACKUP_DELETE, DETAIL_BACKUP_DELETE },
        [RS__CINDER_BACKUP_JOB__BACKUP_IMPORT] = { MESSAGE_BACKUP_CREATE, DETAIL_BACKUP_CREATE },
    };
    Rs__CinderBackupJob job = backup_job_of(j->b);

    if (job == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY)
        return;
    cinder_message_add(txn, &(struct cinder_message) { j->b->project_id, j->b->request_id, "VOLUME_BACKUP", j->b->id, words[job].action,
                                                       words[job].detail });
}

WAITS static int try_report(struct backup_job *j, int result, const struct error *err)
{
    const struct mirror_record *record;
    struct txn                  txn = { .arena = j->arena };
    int                         rc;
    Rs__CinderBackup           *b = reopen(j, &txn, &record, &rc);

    if (b == NULL)
        return rc;   /* Who changed the job has taken care of the volume, or will. */
    bool gone = result == 0 && backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_DELETE;
    rc = backup_let_go(&txn, b, result == 0 && backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE, j->about);
    struct backup_news news = { 0 };
    settle(j, &txn, b, result, err, &news);
    txn_replace(&txn, record, gone ? NULL : &b->base);
    if (result)
        explain(j, &txn);
    if (rc == 0)
        rc = txn_commit(&txn);
    backup_tell(j->b->id, &news, rc);
    return rc;
}

WAITS static int report(struct backup_job *j, int result, const struct error *err)
{
    return txn_retry(try_report(j, result, err));
}

static const char *name_job(Rs__CinderBackupJob job)
{
    static const char *const verbs[] = { [RS__CINDER_BACKUP_JOB__BACKUP_CREATE] = "create", [RS__CINDER_BACKUP_JOB__BACKUP_RESTORE] = "restore",
                                         [RS__CINDER_BACKUP_JOB__BACKUP_DELETE] = "delete", [RS__CINDER_BACKUP_JOB__BACKUP_IMPORT] = "import",
                                         [RS__CINDER_BACKUP_JOB__BACKUP_VERIFY] = "verify" };

    return (size_t)job < sizeof verbs / sizeof *verbs ? verbs[job] : NULL;
}

int backup_give_up(struct cinder *cinder, const char *id, int code, const struct error *why)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);
    struct arena                arena;
    struct backup_job           j = { .cinder = cinder, .agent = cinder->sealed_backups, .arena = &arena };

    if (record == NULL || backup_job_of(BACKUP_OF(record)) != RS__CINDER_BACKUP_JOB__BACKUP_CREATE)
        return 0;
    arena_init(&arena, BACKUP_JOB_ARENA);
    j.key = arena_str(&arena, slice_str(record->key));
    j.b = record_copy(&arena, record->message);
    int rc = j.key && j.b ? report(&j, code, why) : -ENOMEM;
    if (rc == 0) {
        log_event_with(LOG_EVENT(LOG_WARN, "backup.failed", .kind = "backup", .id = id, .name = j.b->name, .verb = name_job(backup_job_of(j.b)),
                                 .project = j.b->project_id, .failed = true, .why = why->text),
                       "job=%d error=%s", (int)backup_job_of(j.b), error_name(code));
        backup_sealed_wake(&j);
    }
    arena_done(&arena);
    return rc;
}

/* --- One attempt. --- */

static void set_flow(const struct backup_job *j)
{
    const char *volume = j->b->volume_id;

    if (backup_job_of(j->b) == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE) {
        task_set_job(FLOW_JOB_RESTORE, FLOW_BULK);
        volume = j->b->restore_volume_id;
    } else if (backup_job_of(j->b) == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY) {
        task_set_job(FLOW_JOB_VERIFICATION, FLOW_BULK);   /* A user has asked for it. */
    } else {
        task_set_job(FLOW_JOB_BACKUP, FLOW_BACKGROUND);
    }
    task_charge_volume(j->cinder->options.env, j->b->project_id, volume);
}

WAITS static int do_job(struct backup_job *j, struct error *err)
{
    const struct mirror_record *record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);
    int                         lacking = record ? lazy_check_job(j->cinder, record, err) : 0;

    if (lacking)   /* The damage is another backup's. */
        return lacking == -E_CORRUPT ? -EINVAL : lacking;
    set_flow(j);
    switch (backup_job_of(j->b)) {
    case RS__CINDER_BACKUP_JOB__BACKUP_CREATE: return j->b->sealed ? backup_sealed_save(j, err) : save(j, err);
    case RS__CINDER_BACKUP_JOB__BACKUP_RESTORE: return restore(j, err);
    case RS__CINDER_BACKUP_JOB__BACKUP_VERIFY: return read_back(j, NULL, err);
    case RS__CINDER_BACKUP_JOB__BACKUP_DELETE: return erase(j, err);
    default: return look(j, err);
    }
}

static bool is_worth_retrying(const struct backup_job *j, const Rs__CinderBackup *now, int rc, uint32_t tries)
{
    if (!cinder_may_pass(rc) || rc == -ENODEV)
        return false;
    if (now->job)
        return tries < (rc == -EDQUOT ? BRIEF_TRIES_MAX : TRIES_MAX);
    if (rc == -E_FORBIDDEN || rc == -E_SYNTAX || rc == -E_TOO_NEW || now->work == RS__CINDER_BACKUP_JOB__BACKUP_VERIFY)
        return tries < BRIEF_TRIES_MAX;
    int64_t failing_us = now->failing_since ? env_wall(j->cinder->options.env) / NS_PER_US - now->failing_since : 0;
    return failing_us / 1000000 < (now->target[0] ? OUTAGE_S : TROUBLE_S);
}

static void watch_job(const struct backup_job *j)
{
    struct env *env = j->cinder->options.env;

    switch (backup_job_of(j->b)) {
    case RS__CINDER_BACKUP_JOB__BACKUP_CREATE: progress_begin(env, "backup", "volume %s (backup %s)", j->b->volume_id, j->b->id); break;
    case RS__CINDER_BACKUP_JOB__BACKUP_RESTORE: progress_begin(env, "restore", "backup %s", j->b->id); break;
    case RS__CINDER_BACKUP_JOB__BACKUP_VERIFY: progress_begin(env, "verification", "backup %s", j->b->id); break;
    default: break;
    }
}

/* No backup builds on one that gave way. What fails here goes when its record is deleted. */
WAITS static void free_if_gave_way(struct backup_job *j)
{
    const struct mirror_record *record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);
    struct backup_access        access;
    struct error                err;

    if (record == NULL || backup_job_of(j->b) != RS__CINDER_BACKUP_JOB__BACKUP_CREATE || j->b->target[0] || j->b->prefix[0] == '\0' ||
        strcmp(BACKUP_OF(record)->status, "error") != 0 || !slice_starts(slice_str(BACKUP_OF(record)->fail_reason), SLICE(BACKUP_GAVE_WAY)))
        return;
    if (backup_access_open(j->cinder, j->b, &access, &err) == 0)
        (void)backup_delete(&access.tools, &access.place, &err);
    backup_access_close(&access);
}

WAITS static int run_job(struct backup_job *j, uint32_t tries, struct error *err)
{
    watch_job(j);
    int64_t began = env_now(j->cinder->options.env);
    int     job = (int)backup_job_of(j->b), rc = do_job(j, err);

    if (rc == -ECANCELED || rc == -EAGAIN)
        return rc;
    const struct mirror_record *record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);
    if (rc == -E_GONE || !is_same_job(j, record))
        return 0;
    if (rc && is_worth_retrying(j, BACKUP_OF(record), rc, tries)) {
        /* A change of the record ends the agent's pause, so it is not made after every attempt. */
        if (j->b->job == RS__CINDER_BACKUP_JOB__BACKUP_NOTHING && (BACKUP_OF(record)->failing_since == 0 || tries % 8 == 0))
            backup_job_change(j, note_trouble, err->text[0] ? err->text : error_text(rc));
        return rc;
    }
    int64_t ms = (env_now(j->cinder->options.env) - began) / NS_PER_MS;
    if (rc)
        log_event_with(LOG_EVENT(LOG_WARN, "backup.failed", .kind = "backup", .id = j->b->id, .name = j->b->name, .verb = name_job(job),
                                 .project = j->b->project_id, .failed = true, .why = err->text),
                       "job=%d error=%s", job, error_name(rc));
    else
        log_event_with(LOG_EVENT(LOG_INFO, "backup.done", .kind = "backup", .id = j->b->id, .name = j->b->name, .verb = name_job(job), .project = j->b->project_id),
                       "job=%d ms=%lld disk_bytes=%llu stored_bytes=%llu objects=%u", job, (long long)ms,
                       (unsigned long long)j->progress.done, (unsigned long long)j->progress.stored_bytes, j->progress.objects);
    rc = report(j, rc, err);
    if (rc == 0 && job == RS__CINDER_BACKUP_JOB__BACKUP_CREATE)
        (void)backup_unpin(j->cinder, j->b->id);   /* backup_space_run() tries again. */
    return rc;
}

int backup_job_run(struct backup_job *j, uint32_t tries, struct error *err)
{
    int rc = run_job(j, tries, err);

    if (rc == 0)
        free_if_gave_way(j);
    return rc;
}

int cinder_backups_connect(struct cinder *cinder, struct kms *kms, struct targets *targets, struct error *err)
{
    cinder->kms = kms;
    cinder->targets = targets;
    int rc = backup_agents_start(cinder);
    task_group_init(&cinder->backup_watchers, cinder->options.env->sched);
    if (rc == 0)
        rc = task_spawn(cinder->options.env->sched, &cinder->backup_watchers, "backup.verify", backup_verify_run, cinder);
    if (rc == 0)
        rc = task_spawn(cinder->options.env->sched, &cinder->backup_watchers, "backup.audit", backup_audit_run, cinder);
    if (rc == 0)
        rc = task_spawn(cinder->options.env->sched, &cinder->backup_watchers, "backup.presence", backup_presence_run, cinder);
    if (rc == 0)
        rc = task_spawn(cinder->options.env->sched, &cinder->backup_watchers, "backup.space", backup_space_run, cinder);
    if (rc == 0)
        rc = task_spawn(cinder->options.env->sched, &cinder->backup_watchers, "backup.writers", backup_space_hold_writers, cinder);
    if (rc == 0)
        rc = lazy_restores_start(cinder);
    return rc ? error_set(err, rc, "the agents of backups cannot start: %s", error_text(rc)) : 0;
}
