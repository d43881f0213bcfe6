/* proxy/block/api/lazy_fill.c - the agent that fills lazy disks. It never gives up, since a disk may hold new data.
 *
 * After damage it goes on with the rest of the backup, but the pending range keeps beginning at the damaged part. */
#include <assert.h>

#include "base/schedule/flow_usage.h"
#include "base/progress.h"
#include "base/task_each.h"
#include "proxy/block/api/backups.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/backup/volume/format.h"
#include "proxy/backup/volume/restore_room.h"
#include "proxy/block/disk/usage.h"
#include "proxy/backup/target/transfer.h"

enum {
    NOTE_MS = 3000,
    RECOVERED_S = 30, /* An attempt that still stores data by then has got past the last one's failure. */
    LOCK_KIND = -1,   /* None of the backups' own. */
    SALVAGE_AT_ONCE = 16,
    SALVAGE_FAILURES_MAX =
        64 /* Damaged chunks of a part. Its other chunks then come only when a client reads them. */
};

struct fill {
    struct cinder *cinder;
    const char *key;
    const Rs__CinderLazyRestore *lazy; /* As the attempt found it. */
    struct lazy_source *source;
    struct disk_filler *filler;
    struct disk_pending pending;
    struct restore_room room;
    uint32_t part; /* All before it were tried. */
    int64_t began, noted_at;
    struct error damage; /* The first. Nothing is settled after it. */

    uint32_t failures_left; /* Of the part that is salvaged. */
    struct error failure;
};

static void set_progress(Rs__CinderLazyRestore *lazy, void *arg)
{
    const struct fill *f = arg;

    /* An attempt begins again at the first damaged part, and what earlier ones stored behind that part stays. */
    if (lazy->done_bytes < f->part * BACKUP_PART)
        lazy->done_bytes = f->part * BACKUP_PART;
    lazy->fail_reason = f->damage.code ? "some blocks are damaged; the others are still being restored" : "";
    lazy->no_room = lazy->damaged = false;
}

WAITS static int settle_parts(struct fill *f, struct error *err)
{
    uint64_t offset = f->part * BACKUP_PART;

    if (f->damage.code || offset <= f->pending.offset)
        return 0;
    /* Settling past a failed chunk would turn its blocks into zeros. */
    assert(f->failure.code == 0);
    int rc = disk_filler_settle(f->filler, offset, err);
    if (rc == 0 && offset > f->pending.offset)
        f->pending.offset = offset;
    return rc;
}

WAITS static int store(void *ctx, uint64_t offset, const struct buf_part *bytes, struct error *err)
{
    struct fill *f = ctx;
    int rc = restore_room_take(&f->room, bytes->size, err);

    if (rc)
        return rc == -E_LIMIT ? -ENOSPC : rc;
    rc = disk_filler_write(f->filler, offset, *bytes, err);
    int64_t now = env_now(f->cinder->options.env);
    if (rc == 0 && f->lazy->fail_reason[0] && f->noted_at == 0 && now - f->began > RECOVERED_S * NS_PER_S) {
        f->noted_at = now;
        (void)lazy_record_change(f->cinder, f->lazy->id, set_progress, f);
    }
    return rc;
}

WAITS static int store_progress(void *ctx, const struct backup_progress *progress)
{
    struct fill *f = ctx;
    int64_t now = env_now(f->cinder->options.env);

    progress_reach(progress->done);
    if (progress->settled <= f->part)
        return 0;
    f->part = progress->settled;
    if (now - f->noted_at < NOTE_MS * NS_PER_MS)
        return 0;
    f->noted_at = now;
    int rc = settle_parts(f, NULL);
    if (rc == 0)
        (void)lazy_record_change(f->cinder, f->lazy->id, set_progress, f);
    return rc;
}

/* --- Damage. --- */

WAITS static int fill_chunk(struct fill *f, uint64_t offset, struct error *err)
{
    int rc = disk_filler_check(f->filler, offset, BACKUP_CHUNK, err);

    if (rc != -ENODATA)
        return rc;
    struct buf *buf = buf_new(BACKUP_CHUNK);
    if (buf == NULL)
        return -ENOMEM;
    rc = lazy_source_read(f->source, offset, BACKUP_CHUNK, buf->data, err);
    if (rc == 0 && (buf->data[0] || memcmp(buf->data, buf->data + 1, BACKUP_CHUNK - 1) != 0))
        rc = store(f, offset, &(struct buf_part){buf, 0, BACKUP_CHUNK}, err);
    buf_unref(buf);
    return rc;
}

WAITS static void salvage_chunk(void *arg, uint32_t chunk)
{
    struct fill *f = arg;
    struct error why = {0};

    if (f->failures_left == 0 || f->failure.code)
        return;
    int rc = fill_chunk(f, f->part * BACKUP_PART + (uint64_t)chunk * BACKUP_CHUNK, &why);
    if (rc == 0)
        return;
    struct error *first = rc == -E_CORRUPT ? &f->damage : &f->failure;
    if (first->code == 0)
        error_set(first, rc, "%s", why.text[0] ? why.text : error_text(rc));
    f->failures_left -= f->failures_left > 0;
}

/* Takes the next part chunk by chunk. A damaged chunk does not count once a client has overwritten it. */
WAITS static int salvage_part(struct fill *f, uint32_t failures_max, struct error *err)
{
    int rc = settle_parts(f, err);

    if (rc)
        return rc;
    f->failures_left = failures_max;
    task_each(f->cinder->options.env->sched, "restore.salvage", BACKUP_PART_CHUNKS, SALVAGE_AT_ONCE,
              salvage_chunk, f);
    if (task_cancelled())
        return -ECANCELED;
    if (f->failure.code)
        return error_set(err, f->failure.code, "%s", f->failure.text);
    f->part++;
    return 0;
}

/* Tells health at once, and skips what earlier attempts have tried. That is safe because nothing settles any more. */
WAITS static void pass_damage(struct fill *f)
{
    uint32_t tried = (uint32_t)(f->lazy->done_bytes / BACKUP_PART);

    assert(f->damage.code == -E_CORRUPT);
    if (f->part <= tried)
        f->part = tried;
    else
        (void)lazy_record_change(f->cinder, f->lazy->id, set_progress, f);
}

/* --- An attempt. --- */

WAITS static int fill_parts(struct fill *f, struct target_turn *turn, struct error *err)
{
    const struct backup_sink sink = {.write = store, .ctx = f};
    struct backups tools = f->source->access.tools;
    uint32_t parts = backup_parts(f->pending.end);
    int rc = f->lazy->damaged ? salvage_part(f, 1, err) : 0;
    bool still_damaged = f->damage.code != 0;

    tools.rereads = true;
    tools.turn = turn;
    transfer_expect_guests(tools.target);
    while (rc == 0 && f->part < parts && !still_damaged) {
        rc = backup_restore_to(&tools, &f->source->access.place, &sink,
                               &(struct backup_watch){store_progress, f, f->part}, err);
        if (rc == 0)
            f->part = parts;
        else if (backup_shows_damage(rc))
            rc = salvage_part(f, SALVAGE_FAILURES_MAX, err);
        if (rc == 0 && f->damage.code && f->part < parts)
            pass_damage(f);
    }
    assert(rc || f->damage.code || f->part >= parts); /* Success means that the disk needs no backup. */
    if (rc || f->damage.code == 0)
        return rc ? rc : settle_parts(f, err);
    if (!still_damaged)
        (void)cinder_backup_verify(f->cinder, f->lazy->backup_id, &(struct error){0});
    return error_set(err, -E_CORRUPT, "%s", f->damage.text);
}

WAITS static int fill_in_turn(struct fill *f, struct error *err)
{
    struct target_turn turn;
    int rc = target_turn_take(&turn, f->cinder->targets, f->source->record->target,
                              f->pending.end - f->pending.offset);

    f->began = env_now(f->cinder->options.env);
    if (rc == 0)
        rc = fill_parts(f, &turn, err);
    target_turn_end(&turn);
    return rc;
}

WAITS static int fill_disk(struct fill *f, const struct disk_id *disk, struct error *err)
{
    struct disk_service *disks = f->cinder->options.disks;
    char backup_id[UUID_TEXT_MAX];

    assert(f->pending.offset < f->pending.end && !f->lazy->makes_volume);
    /* Each attempt would take most of the room that the last one has left. */
    if (f->lazy->no_room && disk_measure_shortage(disks, f->pending.policy).urgent)
        return -EAGAIN;
    f->room = (struct restore_room){.disks = disks, .policy = f->pending.policy};
    f->part = (uint32_t)(f->pending.offset / BACKUP_PART);
    cinder_reclaim(f->cinder, disk);
    uuid_text(f->pending.source.bytes, backup_id);
    int rc = lazy_source_take(f->cinder, backup_id, &f->source, err) ? -E_UNAVAILABLE : fill_in_turn(f, err);
    lazy_source_give(f->cinder, f->source, rc);
    return task_cancelled() ? -ECANCELED : rc;
}

/* A record that was written after the look at the disk may be that of a new disk. */
static int drop_if_unchanged(struct rest_call *call)
{
    const struct mirror_record *record = mirror_get(call->mirror, LAZY_RESTORE, call->param[0]);

    if (record && record->mod_revision == *(const uint64_t *)call->inside->arg)
        txn_replace(call->txn, record, NULL);
    return 0;
}

static const struct mirror_record *find_record(const struct fill *f)
{
    const struct mirror_record *record = mirror_find(&f->cinder->rest.mirror, LAZY_RESTORE, f->key);

    return record && !LAZY_OF(record)->makes_volume ? record : NULL;
}

WAITS static int run_attempt(struct fill *f, uint32_t tries, struct arena *arena, struct error *err)
{
    const struct mirror_record *record = find_record(f);

    if (record == NULL)
        return 0;
    f->lazy = record_copy(arena, record->message);
    if (f->lazy == NULL)
        return -ENOMEM;
    uint64_t revision = record->mod_revision;
    struct disk_id disk = disk_id_of(f->lazy->id);
    task_set_job(FLOW_JOB_RESTORE, FLOW_BULK);
    task_charge_volume(f->cinder->options.env, f->lazy->project_id, f->lazy->id);
    progress_begin(f->cinder->options.env, "restore", "disk %s (backup %s)", f->lazy->id, f->lazy->backup_id);
    int rc = disk_filler_open(f->cinder->options.disks, &disk, &f->filler, &f->pending, err);
    if (rc == -E_GONE)
        return rest_inside(&f->cinder->rest, &(struct rest_inside){.param = f->lazy->id, .arg = &revision},
                           drop_if_unchanged, err);
    rc = rc ? -E_UNAVAILABLE : fill_disk(f, &disk, err);
    disk_filler_close(f->filler);
    if (rc == 0 || rc == -E_GONE) /* The change begins the attempt that drops the record. */
        return lazy_record_change(f->cinder, f->lazy->id, set_progress, f);
    lazy_store_failure(f->cinder, f->lazy->id, tries, rc, err);
    return rc;
}

/* --- Which proxy fills. Two at once would only waste work. --- */

static bool is_wanted(void *fill)
{
    return find_record(fill) != NULL;
}

/* As in backup_agents.c, retries and targets with a limit stay on the leader. */
static bool may_run_here(void *fill)
{
    const struct cinder *cinder = ((struct fill *)fill)->cinder;
    const struct mirror_record *record = find_record(fill);

    if (record == NULL || agent_works(cinder->sealed_backups))
        return true;
    const struct mirror_record *backup = mirror_get(&cinder->rest.mirror, BACKUP, LAZY_OF(record)->backup_id);
    const Rs__Target *target = backup ? target_find(cinder->targets, BACKUP_OF(backup)->target) : NULL;
    return LAZY_OF(record)->fail_reason[0] == '\0' && !(target && target->bytes_per_s);
}

int lazy_fill(void *cinder, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct fill f = {.cinder = cinder, .key = key};
    struct job_lock lock = {
        &f.cinder->backup_locks, key + strlen("lazy/"), LOCK_KIND, is_wanted, may_run_here, .ctx = &f};
    int rc = job_lock_take(&lock);

    if (rc)
        return rc == -E_GONE ? 0 : rc;
    rc = run_attempt(&f, tries, arena, err);
    job_lock_release(&lock);
    return rc;
}
