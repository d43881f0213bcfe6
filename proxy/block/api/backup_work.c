/* proxy/block/api/backup_work.c - the agent that makes, restores and deletes backups.
 *
 * A backup is made of a snapshot that the disk gets for it, with the backup's id. After an incremental one that snapshot stays, so that
 * the next one need only read what changed since; it goes with that next one, with the backup or with the volume. A full backup keeps
 * none: who never makes incremental ones pays nothing for them.
 *
 * Every job can be begun again (proxy/block/backup/backup.h). Progress is written into the record now and then, and on that occasion it
 * shows whether the job is still wanted. */
#include <stdlib.h>

#include "base/log.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/message.h"

enum {
    MOVERS_MAX = 2,                /* Volumes that are saved or restored at a time; others wait, */
    WAITERS_MAX = 64,              /* up to so many. */
    TRIES_MAX = 20,                /* About a quarter of an hour. */
    SAY_MS = 3000                  /* Between notes of the progress. */
};

struct job {
    struct cinder                *cinder;
    const char                   *key;
    const Rs__CinderBackup       *b;         /* As it was when the job began. */
    struct arena                 *arena;
    struct backup_progress        progress;
    int64_t                       said;
    struct slice                  about;     /* Of a restored volume. */
    struct disk_info              disk;      /* Of a saved one. */
};

static struct backups tools(const struct job *j)
{
    return (struct backups) { j->cinder->options.env, j->cinder->options.disks, j->cinder->options.objects };
}

static struct backup_place place_of(const Rs__CinderBackup *b)
{
    return (struct backup_place) { slice_str(b->account), slice_str(b->container), slice_str(b->prefix) };
}

static int64_t soon(const struct job *j) { return env_now(j->cinder->options.env) + CINDER_JOB_MS * NS_PER_MS; }

/* --- Progress. --- */

/* A copy of the record as it is now, in a new transaction; NULL: the job is not wanted any more, or *ret_rc. */
static Rs__CinderBackup *reopen(struct job *j, struct txn *txn, const struct mirror_record **ret_record, int *ret_rc)
{
    *ret_record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);
    *ret_rc = 0;
    if (*ret_record == NULL || BACKUP_OF(*ret_record)->job != j->b->job)
        return NULL;
    Rs__CinderBackup *copy = record_copy(txn->arena, (*ret_record)->message);
    *ret_rc = copy ? 0 : -ENOMEM;
    txn_begin(txn, &j->cinder->rest.mirror, txn->arena);
    agent_fence(j->cinder->backups, txn);
    return copy;
}

static void note(Rs__CinderBackup *b, const struct backup_progress *p)
{
    if (b->job == RS__CINDER_BACKUP_JOB__BACKUP_CREATE) {
        b->object_count = p->objects;
        b->stored_bytes = (int64_t)p->stored_bytes;
    }
    b->done_bytes = (int64_t)p->done;
}

/* A backup_watch. -E_GONE: nobody wants it any more. */
WAITS static int moved(void *ctx, const struct backup_progress *progress)
{
    struct job                 *j = ctx;
    int64_t                     now = env_now(j->cinder->options.env);
    const struct mirror_record *record = mirror_find(&j->cinder->rest.mirror, BACKUP, j->key);
    struct arena                arena;
    int                         rc = 0;

    j->progress = *progress;
    if (record == NULL || BACKUP_OF(record)->job != j->b->job)
        return -E_GONE;
    if (now - j->said < SAY_MS * NS_PER_MS)
        return 0;
    j->said = now;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    if (txn) {
        txn->arena = &arena;
        Rs__CinderBackup *b = reopen(j, txn, &record, &rc);
        if (b) {
            note(b, progress);
            txn_replace(txn, record, &b->base);
            rc = txn_commit(txn);   /* Who came between does not matter: the next time will do. */
        }
    }
    arena_done(&arena);
    return rc == -ECANCELED ? rc : 0;
}

/* --- The jobs. --- */

static struct slice describe(struct job *j, const Rs__CinderVolume *v)
{
    json_t *object = json_pack("{s:s, s:s, s:s, s:b, s:s, s:o}", "id", v->id, "name", v->name, "description", v->description, "bootable",
                               v->bootable, "volume_type", cinder_type_name(&j->cinder->rest.mirror, v->type_id), "metadata",
                               rest_pairs_json(v->metadata, v->n_metadata));
    char        *text = object ? json_dumps(object, JSON_COMPACT) : NULL;
    struct slice copy = text ? arena_dup(j->arena, slice_str(text)) : SLICE_NONE;

    free(text);
    json_decref(object);
    return copy;
}

WAITS static int save(struct job *j, struct error *err)
{
    const struct mirror        *mirror = &j->cinder->rest.mirror;
    const Rs__CinderBackup     *b = j->b, *parent = NULL;
    const struct mirror_record *volume = mirror_get(mirror, VOLUME, b->volume_id), *p = mirror_get(mirror, BACKUP, b->parent_id);
    struct disk_service        *disks = j->cinder->options.disks;
    struct disk_id              disk = disk_id_of(b->volume_id), own = disk_id_of(b->id), since;
    struct backups              t = tools(j);
    struct backup_place         before;
    struct backup_request       r = { .place = place_of(b), .disk = disk, .snapshot = b->snapshot_id[0] ? disk_id_of(b->snapshot_id) : own,
                                      .compress = true, .time_us = (uint64_t)b->data_timestamp, .watch = { moved, j } };

    if (volume == NULL || (b->parent_id[0] && p == NULL))
        return error_set(err, -ENOENT, volume ? "the backup that this one was to be based on is gone" : "the volume is gone");
    r.about = describe(j, VOLUME_OF(volume));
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
    int rc = disk_info(disks, &disk, soon(j), &j->disk, err);
    if (rc == 0 && b->snapshot_id[0] == '\0')
        rc = disk_snapshot(disks, &disk, &own, 1, soon(j), err);
    if (rc == 0)
        rc = backup_make(&t, &r, &j->progress, err);
    if (rc)
        return rc;
    /* From here on the backup needs no snapshot. */
    if (b->snapshot_id[0] == '\0' && parent == NULL)
        rc = disk_snapshot_delete(disks, &disk, &own, soon(j), err);
    else if (r.since && strcmp(parent->basis, parent->id) == 0)
        rc = disk_snapshot_delete(disks, &disk, &since, soon(j), err);
    return rc == -ENOENT ? 0 : rc;
}

WAITS static int restore(struct job *j, struct error *err)
{
    const Rs__CinderBackup     *b = j->b;
    const struct mirror_record *record = mirror_get(&j->cinder->rest.mirror, VOLUME, b->restore_volume_id);
    const Rs__CinderVolume     *volume = record ? record_copy(j->arena, record->message) : NULL;
    struct disk_id              disk = disk_id_of(b->restore_volume_id);
    struct backup_place         place = place_of(b);
    struct backup_watch         watch = { moved, j };
    struct backup_info          info;
    struct backups              t = tools(j);
    int                         rc;

    if (volume == NULL)
        return record ? -ENOMEM : error_set(err, -ENOENT, "the volume is gone");
    rc = b->restore_new ? cinder_disk_create(j->cinder, volume, soon(j), err) : 0;
    if (rc == 0)
        rc = backup_look(&t, &place, j->arena, &info, err);
    if (rc)
        return rc;
    j->about = info.about;
    return backup_restore(&t, &place, slice_of(b->wrapped_key.data, b->wrapped_key.len), &disk, &watch, err);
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

WAITS static int erase(struct job *j, struct error *err)
{
    struct disk_id      disk = disk_id_of(j->b->volume_id), own = disk_id_of(j->b->id);
    struct backup_place place = place_of(j->b);
    struct backups      t = tools(j);
    int                 rc = is_shared(&j->cinder->rest.mirror, j->b) ? 0 : backup_delete(&t, &place, err);

    if (rc == 0)
        rc = disk_snapshot_delete(j->cinder->options.disks, &disk, &own, soon(j), err);
    return rc == -ENOENT ? 0 : rc;
}

/* The objects are in the account that the record names, or, in another cluster, in that of the project. */
WAITS static int look(struct job *j, struct error *err)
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

/* What the backup knows of the volume that it was made of. */
static int take_about(struct arena *arena, struct slice text, Rs__CinderVolume *v, bool new_volume)
{
    json_t      *about = NULL, *metadata, *value;
    const char  *name;
    size_t       n = v->n_metadata;
    bool         bad = false;

    if (json_parse(text, text.size, &about, NULL))
        return 0;
    metadata = json_object_get(about, "metadata");
    Rs__RestPair **pairs = arena_array(arena, Rs__RestPair *, n + json_object_size(metadata) + 1);
    for (size_t i = 0; pairs && i < n; i++)
        pairs[i] = v->metadata[i];
    json_object_foreach (metadata, name, value) {
        Rs__RestPair *pair = arena_new(arena, Rs__RestPair);
        if (!pairs || !pair || n >= REST_PAIRS_MAX || !json_is_string(value) || rest_pair(v->metadata, v->n_metadata, name))
            continue;
        rs__rest_pair__init(pair);
        pair->name = arena_str(arena, slice_str(name));
        pair->value = arena_str(arena, slice_str(json_string_value(value)));
        if (pair->name && pair->value)
            pairs[n++] = pair;
    }
    if (pairs) {
        v->metadata = pairs;
        v->n_metadata = n;
    }
    v->bootable |= json_is_true(json_object_get(about, "bootable"));
    struct slice old = json_text(about, "name", &bad);
    if (new_volume && old.size && strncmp(v->name, "restore_backup_", 15) == 0)
        v->name = arena_str(arena, old);
    json_decref(about);
    return pairs && v->name ? 0 : -ENOMEM;
}

/* Is another backup being made of the same volume or snapshot? */
static bool is_held(const struct mirror *mirror, const Rs__CinderBackup *b)
{
    for (const struct mirror_record *r = mirror->first[BACKUP]; r; r = r->after) {
        const Rs__CinderBackup *other = BACKUP_OF(r);
        if (other->job == RS__CINDER_BACKUP_JOB__BACKUP_CREATE && strcmp(other->id, b->id) != 0 &&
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
    if (v == NULL || (restored && take_about(txn->arena, about, v, b->restore_new)))
        return -ENOMEM;
    v->status = restored ? "available" : strcmp(v->status, "creating") == 0 ? "error" : "error_restoring";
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
        v->status = v->previous_status[0] ? v->previous_status : "available";
        v->previous_status = "";
        txn_replace(txn, volume, &v->base);
    }
    return 0;
}

static void settle(struct job *j, Rs__CinderBackup *b, int result, const struct error *err)
{
    bool made = b->job == RS__CINDER_BACKUP_JOB__BACKUP_CREATE, imported = b->job == RS__CINDER_BACKUP_JOB__BACKUP_IMPORT;

    if (result == 0 && made)
        b->wrapped_key = (ProtobufCBinaryData) { j->disk.key.size, j->disk.key.bytes };
    if (result == 0 && (made || imported)) {
        b->object_count = j->progress.objects;
        b->stored_bytes = (int64_t)j->progress.stored_bytes;
        b->account = j->b->account;
        b->basis = made && b->snapshot_id[0] ? b->snapshot_id : made && b->parent_id[0] ? b->id : "";
    }
    b->status = b->job == RS__CINDER_BACKUP_JOB__BACKUP_DELETE ? "error_deleting" : result && (made || imported) ? "error" : "available";
    b->fail_reason = result ? (char *)(uintptr_t)(err->text[0] ? err->text : error_text(result)) : "";
    b->job = RS__CINDER_BACKUP_JOB__BACKUP_NOTHING;
    b->restore_volume_id = "";
    b->updated_at = env_wall(j->cinder->options.env) / NS_PER_US;
}

static void explain(struct job *j, struct txn *txn)
{
    static const struct { enum message_action action; enum message_detail detail; } words[] = {
        [RS__CINDER_BACKUP_JOB__BACKUP_CREATE] = { MESSAGE_BACKUP_CREATE, DETAIL_BACKUP_CREATE },
        [RS__CINDER_BACKUP_JOB__BACKUP_RESTORE] = { MESSAGE_BACKUP_RESTORE, DETAIL_BACKUP_RESTORE },
        [RS__CINDER_BACKUP_JOB__BACKUP_DELETE] = { MESSAGE_BACKUP_DELETE, DETAIL_BACKUP_DELETE },
        [RS__CINDER_BACKUP_JOB__BACKUP_IMPORT] = { MESSAGE_BACKUP_CREATE, DETAIL_BACKUP_CREATE },
    };
    cinder_message_add(txn, &(struct cinder_message) { j->b->project_id, j->b->request_id, "VOLUME_BACKUP", j->b->id, words[j->b->job].action,
                                                       words[j->b->job].detail });
}

WAITS static int report(struct job *j, int result, const struct error *err)
{
    struct txn                 *txn = arena_new(j->arena, struct txn);
    const struct mirror_record *record;
    int                         rc = txn ? -E_CONDITION : -ENOMEM;

    while (rc == -E_CONDITION) {
        txn->arena = j->arena;
        Rs__CinderBackup *b = reopen(j, txn, &record, &rc);
        if (b == NULL)
            return rc;   /* Who changed the job has taken care of the volume, or will. */
        bool gone = result == 0 && b->job == RS__CINDER_BACKUP_JOB__BACKUP_DELETE;
        rc = backup_let_go(txn, b, result == 0 && b->job == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE, j->about);
        settle(j, b, result, err);
        txn_replace(txn, record, gone ? NULL : &b->base);
        if (result)
            explain(j, txn);
        if (rc == 0)
            rc = txn_commit(txn);
    }
    return rc;
}

/* --- The agent. --- */

WAITS static int do_job(struct job *j, struct error *err)
{
    bool moves = j->b->job == RS__CINDER_BACKUP_JOB__BACKUP_CREATE || j->b->job == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE;
    int  rc = moves ? credit_take(&j->cinder->movers, 1, TASK_FOREVER) : 0;

    if (rc)
        return rc;
    switch (j->b->job) {
    case RS__CINDER_BACKUP_JOB__BACKUP_CREATE: rc = save(j, err); break;
    case RS__CINDER_BACKUP_JOB__BACKUP_RESTORE: rc = restore(j, err); break;
    case RS__CINDER_BACKUP_JOB__BACKUP_DELETE: rc = erase(j, err); break;
    default: rc = look(j, err);
    }
    if (moves)
        credit_give(&j->cinder->movers, 1);
    return rc;
}

WAITS static int make(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct cinder              *cinder = ctx;
    const struct mirror_record *record = mirror_find(&cinder->rest.mirror, BACKUP, key);
    struct job                  j = { .cinder = cinder, .key = key, .arena = arena, .b = record ? record_copy(arena, record->message) : NULL };
    int64_t                     began = env_now(cinder->options.env);

    if (j.b == NULL || j.b->job == RS__CINDER_BACKUP_JOB__BACKUP_NOTHING)
        return record && j.b == NULL ? -ENOMEM : 0;
    int rc = do_job(&j, err);
    if (rc == -E_GONE)
        return 0;
    if (rc && (rc == -ECANCELED || (cinder_may_pass(rc) && tries < TRIES_MAX)))
        return rc;
    int64_t ms = (env_now(cinder->options.env) - began) / NS_PER_MS;
    if (rc)
        log_warn("backup.failed", "backup=%s job=%d error=%s why=\"%s\"", j.b->id, (int)j.b->job, error_name(rc), err->text);
    else
        log_info("backup.done", "backup=%s job=%d ms=%lld disk_bytes=%llu stored_bytes=%llu objects=%u", j.b->id, (int)j.b->job, (long long)ms,
                 (unsigned long long)j.progress.done, (unsigned long long)j.progress.stored_bytes, j.progress.objects);
    return report(&j, rc, err);
}

static bool wants(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return BACKUP_OF(record)->job != RS__CINDER_BACKUP_JOB__BACKUP_NOTHING;
}

int cinder_backups_start(struct cinder *cinder, struct error *err)
{
    struct agent_options options = { .mirror = &cinder->rest.mirror, .name = "backups", .kind = BACKUP, .alone = true, .at_once = WAITERS_MAX / 2,
                                     .wants = wants, .make = make, .ctx = cinder };

    credit_init(&cinder->movers, MOVERS_MAX, WAITERS_MAX);
    int rc = agent_start(&options, &cinder->backups);
    return rc ? error_set(err, rc, "the agent of backups cannot start: %s", error_text(rc)) : 0;
}
