/* proxy/block/api/backup_sealed.c - the jobs that make and delete sealed backups.
 *
 * The backups of one volume in one place are made in order, each on top of the one before, whose snapshot it then
 * replaces. If that one cannot be read, or its series is known to be damaged, a full backup starts a new series. */
#include "base/log.h"
#include "base/mutant.h"
#include "control/recovery_key.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/target/keep_until.h"
#include "proxy/backup/target/pool.h"
#include "proxy/backup/target/state.h"

enum { DOCUMENT_ARENA = 2 * BACKUP_DOCUMENT_MAX };

static const struct mirror *mirror_of(const struct backup_job *j)
{
    return &j->cinder->rest.mirror;
}

static bool is_sibling(const Rs__CinderBackup *a, const Rs__CinderBackup *b)
{
    return a->sealed && strcmp(a->id, b->id) != 0 && strcmp(a->volume_id, b->volume_id) == 0 &&
           strcmp(a->target, b->target) == 0;
}

static bool is_older(const Rs__CinderBackup *a, const Rs__CinderBackup *b)
{
    return a->data_timestamp != b->data_timestamp ? a->data_timestamp < b->data_timestamp
                                                  : strcmp(a->id, b->id) < 0;
}

const struct mirror_record *backup_sealed_before(const struct mirror *mirror, const Rs__CinderBackup *b)
{
    const struct mirror_record *best = NULL, *r = NULL;

    while ((r = mirror_owned(mirror, BACKUP, b->project_id, r)) != NULL) {
        const Rs__CinderBackup *other = BACKUP_OF(r);

        if (!is_sibling(other, b) || other->foreign || other->data_timestamp > b->data_timestamp ||
            !(backup_is_whole(other) || backup_is_damaged(other)))
            continue;
        if (best == NULL || is_older(BACKUP_OF(best), other))
            best = r;
    }
    return best;
}

void backup_sealed_wake(const struct backup_job *j)
{
    for (const struct mirror_record *r = mirror_of(j)->first[BACKUP]; r; r = r->after) {
        if (BACKUP_OF(r)->work && is_sibling(BACKUP_OF(r), j->b))
            agent_look_at(j->agent, r->key);
    }
}

void backup_sealed_close_series(struct txn *txn, Rs__CinderBackup *b)
{
    const struct mirror_record *r = NULL;

    b->closed = b->sealed;
    while (b->sealed && (r = mirror_owned(txn->mirror, BACKUP, b->project_id, r)) != NULL) {
        if (!is_sibling(BACKUP_OF(r), b) || BACKUP_OF(r)->closed ||
            !slice_equal(backup_series(BACKUP_OF(r)), backup_series(b)))
            continue;
        Rs__CinderBackup *other = txn_edit(txn, BACKUP, BACKUP_OF(r)->id);
        if (other == NULL)
            return; /* The transaction keeps the error. */
        other->closed = true;
        txn_set(txn, BACKUP, other->id, &other->base);
    }
}

/* --- Choosing the parent. --- */

/* -EAGAIN while an older backup is being made, or that one's trouble. */
static int wait_for_older(const struct backup_job *j, struct error *err)
{
    const struct mirror_record *r = NULL;
    int rc = 0;

    while ((r = mirror_owned(mirror_of(j), BACKUP, j->b->project_id, r)) != NULL) {
        const Rs__CinderBackup *other = BACKUP_OF(r);

        if (backup_job_of(other) != RS__CINDER_BACKUP_JOB__BACKUP_CREATE || !is_sibling(other, j->b) ||
            !is_older(other, j->b))
            continue;
        if (other->failing_since)
            return error_set(err, -E_UNAVAILABLE, "it waits for backup %s, which is being retried",
                             other->id);
        rc = -EAGAIN;
    }
    return rc;
}

struct plan {
    bool full;
    ProtobufCBinaryData key; /* For a new series. */
};

static int write_plan(struct backup_job *j, struct txn *txn, Rs__CinderBackup *b, const void *arg)
{
    const struct plan *plan = arg;
    const struct mirror_record *record = plan->full ? NULL : backup_sealed_before(mirror_of(j), b);
    const Rs__CinderBackup *parent = record && !BACKUP_OF(record)->closed ? BACKUP_OF(record) : NULL;
    struct slice series = parent ? backup_series(parent) : slice_str(b->id);

    /* The mirror lacked a plan when this attempt began. Another proxy may be writing with that plan's key. */
    if (strcmp(b->prefix, j->b->prefix) != 0)
        return -EAGAIN;
    if (parent)
        txn_require_same(txn, record);
    b->parent_id = parent ? parent->id : "";
    b->series_key = parent ? parent->series_key : plan->key;
    b->prefix = arena_printf(txn->arena, "%.*s/%s", SLICE_ARG(series), b->id);
    b->closed = false;
    b->done_bytes = 0;
    return b->prefix ? 0 : -ENOMEM;
}

WAITS static int new_series_key(struct backup_job *j, uint8_t ret_key[BACKUP_KEY_BYTES], struct error *err)
{
    struct recovery_sealer sealer;

    if (j->b->target[0] == '\0') {
        env_random(j->cinder->options.env, ret_key, BACKUP_KEY_BYTES);
        return 0;
    }
    int rc = backup_check_target(j->cinder, j->b->target, j->b->project_id, &sealer, err);
    if (rc == 0)
        rc = backup_key_derive(&sealer, slice_str(j->b->id), ret_key);
    explicit_bzero(&sealer, sizeof sealer);
    return rc;
}

WAITS static int choose_series(struct backup_job *j, bool full, struct error *err)
{
    struct plan plan = {.full = full};
    uint8_t key[BACKUP_KEY_BYTES];

    int rc = new_series_key(j, key, err);
    if (rc == 0)
        rc = backup_key_wrap(j->cinder, key, j->arena, &plan.key, err);
    explicit_bzero(key, sizeof key);
    if (rc == 0)
        rc = backup_job_change(j, write_plan, &plan);
    if (rc)
        return rc;

    const struct mirror_record *record = mirror_find(mirror_of(j), BACKUP, j->key);
    if (record == NULL || backup_job_of(BACKUP_OF(record)) != backup_job_of(j->b))
        return -E_GONE;
    const Rs__CinderBackup *planned = record_copy(j->arena, record->message);
    if (planned == NULL)
        return -ENOMEM;
    j->b = planned;
    return planned->prefix[0] && !(full && planned->parent_id[0]) ? 0 : -EAGAIN; /* The mirror may lag. */
}

/* --- Making. --- */

/* The series' key for the recovery key. Checks again that the project may use the target. */
WAITS static int seal_for_recovery(struct backup_job *j, const uint8_t *key, struct slice *ret,
                                   struct error *err)
{
    size_t size = BACKUP_KEY_BYTES + RECOVERY_SEAL_BYTES;
    uint8_t *sealed = arena_alloc(j->arena, size);
    uint8_t derived[BACKUP_KEY_BYTES];
    struct recovery_sealer sealer;
    int rc = sealed ? backup_check_target(j->cinder, j->b->target, j->b->project_id, &sealer, err) : -ENOMEM;

    if (rc == 0)
        rc = recovery_seal(&sealer, BACKUP_KEY_CONTEXT, slice_of(key, BACKUP_KEY_BYTES), sealed);
    if (rc == 0)
        rc = backup_key_derive(&sealer, backup_series(j->b), derived);
    j->ends_series = rc == 0 && j->b->parent_id[0] == '\0' && memcmp(derived, key, sizeof derived) != 0;
    explicit_bzero(derived, sizeof derived);
    explicit_bzero(&sealer, sizeof sealer);
    *ret = slice_of(sealed, size);
    return rc;
}

/* A replaced recovery key opens the key of every series that it has sealed, so those must end. -ENOENT: it does. */
WAITS static int check_same_recovery_key(struct backup_job *j, struct backup_access *access,
                                         const struct backup_request *r, struct arena *arena,
                                         struct error *err)
{
    char before[RECOVERY_ID_MAX], now[RECOVERY_ID_MAX];
    struct slice wrapped = SLICE_NONE;
    int rc = backup_wrapped_key(&access->tools, r->parent, false, arena, &wrapped, err);

    if (rc)
        return rc;
    if (recovery_sealed_id(wrapped, before) && recovery_sealed_id(r->wrapped_key, now) &&
        strcmp(before, now) == 0)
        return 0;
    j->rekeyed = true;
    return error_set(err, -ENOENT, "it was made under another recovery key");
}

WAITS static int send_disk(struct backup_job *j, struct backup_access *access, struct backup_request *r,
                           struct error *err)
{
    struct arena arena;
    struct target_turn turn;
    struct backups tools = access->tools;

    target_pool_close_idle(tools.target); /* Thousands of jobs may wait. */
    int rc = backup_await_saving(j, r, &turn);
    tools.turn = &turn;
    arena_init(&arena, DOCUMENT_ARENA);
    if (rc == 0 && j->b->target[0])
        rc = seal_for_recovery(j, access->key, &r->wrapped_key, err);
    if (rc == 0 && j->b->target[0])
        rc = target_own(j->cinder->targets, j->b->target, TARGET_TAKE_FREE, err);
    if (rc == 0 && j->b->target[0] && r->parent)
        rc = check_same_recovery_key(j, access, r, &arena, err);
    if (rc == 0 && j->b->has_document)
        rc = backup_stage_get(j->cinder, j->b, &arena, &r->document, err);
    if (rc == 0)
        rc = backup_make(&tools, r, &j->progress, err);
    arena_done(&arena);
    target_turn_end(&turn);
    return rc;
}

WAITS static int write_objects(struct backup_job *j, struct backup_access *access, struct error *err)
{
    const Rs__CinderBackup *b = j->b;
    const struct mirror_record *volume = mirror_get(mirror_of(j), VOLUME, b->volume_id);
    const struct mirror_record *parent = mirror_get(mirror_of(j), BACKUP, b->parent_id);
    struct backup_place before = access->place;
    struct disk_id since = {{0}};
    struct backup_request r = {.place = access->place,
                               .disk = disk_id_of(b->volume_id),
                               .snapshot = disk_id_of(b->snapshot_id[0] ? b->snapshot_id : b->id),
                               .compress = true,
                               .time_us = (uint64_t)b->data_timestamp,
                               .watch = {.moved = backup_job_moved, .ctx = j}};

    if (volume == NULL && !b->own_disk)
        return error_set(err, -ENOENT, "the volume is gone");
    if (b->parent_id[0] && parent == NULL)
        return error_set(err, -ENOENT, "the backup that this one was to be based on is gone");
    if (parent) {
        before.prefix = arena_dup(j->arena, slice_str(BACKUP_OF(parent)->prefix));
        since = disk_id_of(BACKUP_OF(parent)->basis);
        r.parent = &before;
        r.since = BACKUP_OF(parent)->basis[0] ? &since : NULL;
    }
    uuid_parse(slice_str(b->id), r.id);
    r.about = backup_describe(j->cinder, b, volume ? VOLUME_OF(volume) : NULL, j->arena);
    if (r.about.data == NULL || before.prefix.data == NULL)
        return -ENOMEM;
    int rc = disk_info(j->cinder->options.disks, &r.disk, backup_job_soon(j), &j->disk, err);
    j->encrypted = j->disk.key.size > 0;
    return rc ? rc : send_disk(j, access, &r, err);
}

/* A backup whose lock the target refuses is good all the same, and gets a warning. */
WAITS static int lock_objects(struct backup_job *j, struct backup_access *access, struct error *err)
{
    const struct mirror_record *parent = mirror_get(mirror_of(j), BACKUP, j->b->parent_id);
    struct slice before = parent ? arena_dup(j->arena, slice_str(BACKUP_OF(parent)->prefix)) : SLICE_NONE;

    j->locked_until_us = before.size ? (uint64_t)BACKUP_OF(parent)->locked_until : 0;
    int rc = backup_lock(&access->tools, &access->place, before, &j->locked_until_us, err);
    if (backup_shows_damage(rc))
        return error_set(err, -E_UNAVAILABLE, "the target does not give back what it has just stored");
    if (rc != -E_FORBIDDEN && rc != -E_SYNTAX && rc != -E_CONFLICT)
        return rc;
    log_warn("backup.not_locked", "backup=%s why=\"%s\"", j->b->id, err->text);
    j->lock_failure = arena_str(j->arena, slice_str(err->text));
    *err = (struct error){0};
    return j->lock_failure ? 0 : -ENOMEM;
}

/* It looks for its manifest first: a finished backup needs no volume, and a target that does not answer holds no
 * turn. */
WAITS static int save_planned(struct backup_job *j, struct error *err)
{
    struct backup_access access;
    struct backup_info info;
    int rc = backup_access_open(j->cinder, j->b, &access, err);

    if (rc == 0)
        rc = backup_look(&access.tools, &access.place, j->arena, &info, err);
    if (rc == 0) {
        j->progress = (struct backup_progress){
            .objects = info.objects, .stored_bytes = info.stored_bytes, .needed_bytes = info.needed_bytes};
        j->encrypted = info.encrypted;
    } else if (rc == -ENOENT) {
        *err = (struct error){0};
        rc = write_objects(j, &access, err);
    }
    if (rc == 0 && j->b->target[0])
        rc = lock_objects(j, &access, err);
    backup_access_close(&access);
    return rc;
}

WAITS static int take_snapshot(struct backup_job *j, struct error *err)
{
    struct disk_id disk = disk_id_of(j->b->volume_id), own = disk_id_of(j->b->id);
    struct disk_service *disks = j->cinder->options.disks;
    int rc = 0;

    if (!j->b->snapshot_id[0]) {
        cinder_reclaim(j->cinder, &disk);
        rc = disk_snapshot(disks, &disk, &own, 1, backup_job_soon(j), err);
    }
    return rc ? rc : disk_info(disks, &disk, backup_job_soon(j), &j->disk, err);
}

/* This backup's snapshot is the base from now on. */
WAITS static int drop_old_basis(struct backup_job *j, struct error *err)
{
    const struct mirror_record *before = backup_sealed_before(mirror_of(j), j->b);

    if (before == NULL || strcmp(BACKUP_OF(before)->basis, BACKUP_OF(before)->id) != 0)
        return 0;
    struct disk_id disk = disk_id_of(j->b->volume_id), basis = disk_id_of(BACKUP_OF(before)->basis);
    int rc = disk_snapshot_delete(j->cinder->options.disks, &disk, &basis, backup_job_soon(j), err);
    return rc == -ENOENT ? 0 : rc;
}

int backup_sealed_save(struct backup_job *j, struct error *err)
{
    const char *suspect = NULL;
    int rc = 0;

    if (j->b->prefix[0] == '\0') {
        rc = take_snapshot(j, err);
        if (rc == 0)
            rc = wait_for_older(j, err);
        if (rc == 0)
            rc = choose_series(j, !j->b->wants_parent, err);
        return rc ? rc : -EAGAIN; /* Any proxy goes on from here. */
    }

    rc = save_planned(j, err);
    if (rc && !backup_job_is_wanted(j)) /* Its volume may be gone, which is no fault of the parent. */
        return -E_GONE;
    if ((rc == -ENOENT || rc == -E_CORRUPT || rc == -E_FORBIDDEN /* As an archived object is. */) &&
        j->b->parent_id[0]) {
        log_warn("backup.parent_unreadable", "backup=%s parent=%s why=\"%s\"", j->b->id, j->b->parent_id,
                 err->text);
        suspect = j->rekeyed ? NULL : j->b->parent_id;
        rc = choose_series(j, true, err);
        if (rc == 0)
            rc = save_planned(j, err);
    }
    if (rc == 0 && j->b->has_document)
        rc = backup_stage_drop(j->cinder, j->b->project_id, j->b->id, j->b->protection, err);
    if (rc == 0)
        rc = drop_old_basis(j, err);
    if (suspect) /* So that it does not stay available. If this fails, a restore or the operator finds out. */
        cinder_backup_verify(j->cinder, suspect, &(struct error){0});
    return rc;
}

/* --- Deleting. --- */

/* For backup_prune(): a record that is not being deleted still has these objects. */
static bool is_recorded(void *job, struct slice prefix)
{
    struct slice id = prefix;
    char text[UUID_TEXT_MAX];

    slice_cut(&id, '/');
    snprintf(text, sizeof text, "%.*s", SLICE_ARG(id));
    const struct mirror_record *record = mirror_get(mirror_of(job), BACKUP, text);
    return record && slice_is(prefix, BACKUP_OF(record)->prefix) &&
           !rest_is_word("deleting error_deleting", slice_str(BACKUP_OF(record)->status));
}

static bool must_wait_to_prune(const struct backup_job *j)
{
    for (const struct backup_job *other = j->cinder->pruning; other; other = other->next) {
        if (slice_equal(backup_series(other->b), backup_series(j->b)))
            return true;
    }
    for (const struct mirror_record *r = mirror_of(j)->first[BACKUP]; r; r = r->after) {
        if (backup_job_of(BACKUP_OF(r)) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE &&
            strcmp(BACKUP_OF(r)->parent_id, j->b->id) == 0)
            return true;
    }
    return false;
}

static bool is_of_series(const Rs__CinderBackup *other, const Rs__CinderBackup *b)
{
    return other->sealed && strcmp(other->id, b->id) != 0 &&
           slice_equal(backup_series(other), backup_series(b));
}

static int list_series(struct backup_job *j, struct backup_records *ret)
{
    uint32_t count = 0;

    for (const struct mirror_record *r = mirror_of(j)->first[BACKUP]; r; r = r->after)
        count += is_of_series(BACKUP_OF(r), j->b);
    struct backup_recorded *series = arena_array(j->arena, struct backup_recorded, count + 1);
    if (series == NULL)
        return -ENOMEM;
    *ret = (struct backup_records){.series = series, .keeps = is_recorded, .ctx = j};
    ret->restore = target_epoch(j->cinder->targets, j->b->target);
    for (const struct mirror_record *r = mirror_of(j)->first[BACKUP]; r; r = r->after) {
        const Rs__CinderBackup *b = BACKUP_OF(r);

        if (!is_of_series(b, j->b))
            continue;
        series[ret->count] = (struct backup_recorded){arena_dup(j->arena, slice_str(b->prefix)),
                                                      backup_is_whole(b) || backup_is_damaged(b)};
        if (series[ret->count++].prefix.data == NULL)
            return -ENOMEM;
    }
    return 0;
}

/* A cloud that does not own the prefix only forgets its record. */
WAITS static int prune_at_target(struct backup_job *j, struct backup_access *access, struct error *err)
{
    struct backup_records records;
    int rc = target_own(j->cinder->targets, j->b->target, TARGET_TAKE_FREE, err);

    if (rc == 0 || named_mutant("owner-ignored"))
        rc = list_series(j, &records);
    if (rc == 0)
        rc = backup_prune_at_target(&access->tools, &access->place, &records, err);
    return rc == -EEXIST ? 0 : rc;
}

WAITS static int prune(struct backup_job *j, struct error *err)
{
    struct backup_access access;

    if (must_wait_to_prune(j))
        return -EAGAIN;
    j->next = j->cinder->pruning;
    j->cinder->pruning = j;
    int rc = backup_access_open(j->cinder, j->b, &access, err);
    if (rc == 0 && j->b->target[0])
        rc = prune_at_target(j, &access, err);
    else if (rc == 0)
        rc = backup_prune(&access.tools, &access.place, is_recorded, j, err);
    backup_access_close(&access);

    struct backup_job **at = &j->cinder->pruning;
    while (*at != j)
        at = &(*at)->next;
    *at = j->next;
    return rc == -ENODEV ? 0 : rc; /* The operator removed the target, and keeps what is there. */
}

/* An earlier attempt, as before the clock was set back, may have deleted objects. So a verification follows. */
static int call_off_deletion(struct backup_job *j, struct txn *txn, Rs__CinderBackup *b, const void *arg)
{
    (void)txn, (void)arg;
    if (b->keep_until != j->b->keep_until)
        return -EAGAIN;
    b->status = b->damaged ? "error" : "available";
    b->hidden = true;
    b->done_bytes = 0;
    backup_set_job(b, RS__CINDER_BACKUP_JOB__BACKUP_VERIFY);
    return 0;
}

/* Every deletion of a sealed backup's objects begins here, whoever has asked for it. */
int backup_sealed_erase(struct backup_job *j, struct error *err)
{
    if (!keep_until_has_passed(j->cinder->options.env, j->b->keep_until)) {
        int rc = backup_job_change(j, call_off_deletion, NULL);
        return rc ? rc : -E_GONE;
    }
    int rc = j->b->prefix[0] && !j->b->foreign ? prune(j, err) : 0;

    if (rc == 0 && j->b->has_document)
        rc = backup_stage_drop(j->cinder, j->b->project_id, j->b->id, j->b->protection, err);
    return rc;
}
