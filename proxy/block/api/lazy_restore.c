/* proxy/block/api/lazy_restore.c - the records of lazy restores, and what they tell; see lazy_restore.h. */
#include <assert.h>

#include "proxy/block/api/backups.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/block/api/lazy_wait.h"

enum {
    FILLS_AT_ONCE = 256, /* Most only wait, for their lock or their turn. */
    RENOTE_TRIES = 8,    /* A change of the record ends the agent's pause, so not each failure makes one. */
    READ_RENOTE_US = 30 * 1000 * 1000,
    READ_SHOWN_US = 180 * 1000 * 1000, /* A reader that has gone does not take its note back. */
    TROUBLES_SHOWN = 1000
};

static const Rs__CinderLazyRestore *find_lazy(const struct cinder *cinder, const char *disk_id)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, LAZY_RESTORE, disk_id);

    return record ? LAZY_OF(record) : NULL;
}

int cinder_lazy_check(const struct cinder *cinder, const char *disk_id, struct error *why)
{
    const Rs__CinderLazyRestore *lazy = find_lazy(cinder, disk_id);

    if (lazy == NULL)
        return 0;
    if (lazy->damaged)
        return error_set(why, -E_CORRUPT, "Disk %s lacks blocks that are damaged in backup %s.", disk_id,
                         lazy->backup_id);
    return error_set(why, -EAGAIN, "Disk %s is still being restored from backup %s.", disk_id,
                     lazy->backup_id);
}

int cinder_lazy_refuse(const struct cinder *cinder, struct rest_call *call, int status, const char *disk_id)
{
    struct error why = {0};

    return cinder_lazy_check(cinder, disk_id, &why) ? rest_fail(call, status, "%s", why.text) : 0;
}

/* --- New records. --- */

/* The backup's record is written too, so that a deletion that has not seen the new record loses. */
static int put_lazy(struct rest_call *call, const struct mirror_record *backup,
                    const Rs__CinderLazyRestore *lazy)
{
    assert(backup || !lazy->makes_volume);
    assert(!backup || strcmp(BACKUP_OF(backup)->id, lazy->backup_id) == 0);
    if (backup)
        txn_replace(call->txn, backup, backup->message);
    txn_put(call->txn, &lazy->base, "lazy/%s", lazy->id);
    return 0;
}

int lazy_restore_begin(struct rest_call *call, const struct mirror_record *backup,
                       const Rs__CinderVolume *volume)
{
    Rs__CinderLazyRestore lazy = RS__CINDER_LAZY_RESTORE__INIT;

    assert(BACKUP_OF(backup)->sealed);
    lazy.id = volume->id;
    lazy.backup_id = BACKUP_OF(backup)->id;
    lazy.project_id = volume->project_id;
    lazy.makes_volume = true;
    return put_lazy(call, backup, &lazy);
}

static int put_adopted(struct rest_call *call)
{
    Rs__CinderLazyRestore lazy = RS__CINDER_LAZY_RESTORE__INIT;
    const struct mirror_record *backup = mirror_get(call->mirror, BACKUP, call->inside->arg);

    lazy.id = rest_str(call, call->param[0]);
    lazy.backup_id = rest_str(call, call->inside->arg);
    lazy.project_id = backup ? BACKUP_OF(backup)->project_id : "";
    if (call->status)
        return call->status;
    return put_lazy(call, backup, &lazy);
}

int cinder_lazy_adopt(struct cinder *cinder, const char *disk_id, struct error *err)
{
    struct disk_id id = disk_id_of(disk_id);
    struct disk_filler *filler;
    struct disk_pending pending;
    char backup_id[UUID_TEXT_MAX];
    int rc = disk_filler_open(cinder->options.disks, &id, &filler, &pending, err);

    if (rc)
        return rc == -E_GONE ? 0 : rc;
    disk_filler_close(filler);
    uuid_text(pending.source.bytes, backup_id);
    return rest_inside(&cinder->rest, &(struct rest_inside){.param = disk_id, .arg = backup_id}, put_adopted,
                       err);
}

int lazy_disk_create(struct cinder *cinder, const char *disk_id, const struct disk_shape *shape,
                     const char *backup_id, const struct backup_info *info, struct error *err)
{
    struct disk_id id = disk_id_of(disk_id), source = disk_id_of(backup_id);

    return disk_create_lazy(cinder->options.disks, &id, shape, &source, info->data_end,
                            env_now(cinder->options.env) + CINDER_JOB_MS * NS_PER_MS, err);
}

/* --- Notes. --- */

struct record_change {
    void (*change)(Rs__CinderLazyRestore *record, void *arg);
    void *arg;
};

static int put_changed(struct rest_call *call)
{
    const struct record_change *c = call->inside->arg;
    const struct mirror_record *record = mirror_get(call->mirror, LAZY_RESTORE, call->param[0]);
    Rs__CinderLazyRestore *lazy = record ? rest_copy(call, record) : NULL;

    if (lazy == NULL)
        return call->status;
    c->change(lazy, c->arg);
    /* A note neither frees the backup nor hands the record to another agent. */
    assert(strcmp(lazy->backup_id, LAZY_OF(record)->backup_id) == 0 &&
           lazy->makes_volume == LAZY_OF(record)->makes_volume);
    txn_replace(call->txn, record, &lazy->base);
    return 0;
}

int lazy_record_change(struct cinder *cinder, const char *disk_id,
                       void (*change)(Rs__CinderLazyRestore *record, void *arg), void *arg)
{
    const struct record_change c = {change, arg};

    return rest_inside(&cinder->rest, &(struct rest_inside){.param = disk_id, .arg = &c}, put_changed, NULL);
}

struct failure {
    struct error why;
    int64_t at;
};

/* A target may have sent any bytes, and JSON takes only UTF-8. */
static struct failure failure_of(const struct cinder *cinder, int rc, const struct error *why)
{
    struct failure f = {.at = backup_now_us(cinder)};

    error_set(&f.why, rc, "%s", why->text[0] ? why->text : error_text(rc));
    for (char *c = f.why.text; *c; c++)
        if (*c & 0x80)
            *c = '?';
    return f;
}

static void set_failure(Rs__CinderLazyRestore *lazy, void *arg)
{
    struct failure *f = arg;

    lazy->fail_reason = f->why.text;
    lazy->damaged |= f->why.code == -E_CORRUPT;
    lazy->no_room = f->why.code == -ENOSPC;
}

void lazy_store_failure(struct cinder *cinder, const char *disk_id, uint32_t tries, int rc,
                        const struct error *why)
{
    const Rs__CinderLazyRestore *lazy = find_lazy(cinder, disk_id);
    struct failure f = failure_of(cinder, rc, why);

    if (lazy == NULL || rc == -ECANCELED || rc == -EAGAIN || strcmp(lazy->fail_reason, f.why.text) == 0)
        return;
    if (lazy->fail_reason[0] == '\0' || tries % RENOTE_TRIES == 0 || (rc == -E_CORRUPT && !lazy->damaged) ||
        (rc == -ENOSPC) != lazy->no_room)
        (void)lazy_record_change(cinder, disk_id, set_failure, &f);
}

static void set_read_failure(Rs__CinderLazyRestore *lazy, void *arg)
{
    struct failure *f = arg;

    lazy->read_failure = f->why.text;
    lazy->read_failed_at = f->at;
}

void lazy_store_read(struct cinder *cinder, const char *disk_id, int rc, const struct error *why)
{
    const Rs__CinderLazyRestore *lazy = find_lazy(cinder, disk_id);
    struct failure f = rc ? failure_of(cinder, rc, why) : (struct failure){0};

    if (lazy == NULL || rc == -ECANCELED || cinder->lazy_noting ||
        llabs(f.at - lazy->read_failed_at) < READ_RENOTE_US)
        return;
    cinder->lazy_noting = true; /* At most one read waits for the control store. */
    (void)lazy_record_change(cinder, disk_id, set_read_failure, &f);
    cinder->lazy_noting = false;
}

/* --- Health. --- */

static json_t *describe_trouble(const struct cinder *cinder, const Rs__CinderLazyRestore *lazy)
{
    const char *what = "waits for", *why = lazy->fail_reason;
    const char *fix = "make the backup readable again ('ringstack target check NAME'); the restore and "
                      "waiting reads then go on";

    if (lazy->read_failure[0] && llabs(backup_now_us(cinder) - lazy->read_failed_at) < READ_SHOWN_US) {
        what = "has reads that wait for";
        why = lazy->read_failure;
    } else if (lazy->no_room) {
        what = "has no room for the rest of";
        fix = "delete data or add drives; the restore then goes on";
    } else if (lazy->damaged) {
        what = "lacks blocks that are damaged in";
        fix = "put the backup's objects back; or restore an older backup, copy the new data to it, and "
              "delete this disk, also from the recycle bin; until then its server gets no backups";
    }
    if (why[0] == '\0')
        return NULL;
    return json_pack("{s:i, s:s, s:s, s:o, s:s}", "kind", BACKUP_RESTORE_BLOCKED, "subject_kind", "disk",
                     "subject_id", lazy->id, "cause",
                     json_sprintf("disk %s %s backup %s: %s", lazy->id, what, lazy->backup_id, why), "fix",
                     fix);
}

void lazy_add_troubles(const struct cinder *cinder, json_t *troubles)
{
    const struct mirror_record *r = cinder->rest.mirror.first[LAZY_RESTORE];

    for (uint32_t shown = 0; r && shown < TROUBLES_SHOWN; r = r->after)
        shown += json_array_append_new(troubles, describe_trouble(cinder, LAZY_OF(r))) == 0;
}

/* --- Beginning and end. A new volume has its own agent, so that it waits for no fill. --- */

static bool wants_volume(void *cinder, const struct mirror_record *record)
{
    (void)cinder;
    return LAZY_OF(record)->makes_volume;
}

static bool wants_fill(void *cinder, const struct mirror_record *record)
{
    return !wants_volume(cinder, record);
}

int lazy_restores_start(struct cinder *cinder)
{
    struct agent_options volumes = {.mirror = &cinder->rest.mirror,
                                    .name = "lazy-volumes",
                                    .kind = LAZY_RESTORE,
                                    .alone = true,
                                    .may_resign = true,
                                    .wants = wants_volume,
                                    .make = lazy_make_volume,
                                    .ctx = cinder};
    struct agent_options fills = volumes;

    fills.name = "lazy-fills";
    fills.alone = false;
    fills.at_once = FILLS_AT_ONCE;
    fills.wants = wants_fill;
    fills.make = lazy_fill;
    int rc = agent_start(&volumes, &cinder->lazy_volumes);
    if (rc)
        return rc;
    disk_service_set_source(cinder->options.disks, lazy_source_fetch, cinder);
    rc = agent_start(&fills, &cinder->lazy_fills);
    if (rc == 0)
        rc = task_spawn(cinder->options.env->sched, &cinder->backup_watchers, "backup.waits", lazy_wake_jobs,
                        cinder);
    return rc ? rc
              : task_spawn(cinder->options.env->sched, &cinder->backup_watchers, "backup.sources",
                           lazy_sources_sweep, cinder);
}

void lazy_restores_stop(struct cinder *cinder)
{
    if (cinder->lazy_volumes == NULL)
        return;
    cinder->lazy_volumes = agent_stop(cinder->lazy_volumes);
    cinder->lazy_fills = agent_stop(cinder->lazy_fills);
    disk_service_set_source(cinder->options.disks, NULL, NULL);
    lazy_sources_close(cinder);
}
