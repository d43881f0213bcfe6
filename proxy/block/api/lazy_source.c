/* proxy/block/api/lazy_source.c - the open backups from which lazy disks get the blocks that clients wait for. */
#include <assert.h>
#include <stdlib.h>

#include "base/schedule/flow.h"
#include "proxy/block/api/lazy_private.h"
#include "proxy/backup/target/pool.h"

enum {
    SOURCES_KEPT = 64 /* Beyond it, a source lives only while it has users. */,
    SWEEP_S = 60,
    SLOW_READ_S = 15
};

static void close_stale(struct cinder *cinder)
{
    uint32_t kept = 0;

    for (struct lazy_source **at = &cinder->lazy_sources, *source; (source = *at) != NULL;) {
        if (source->users || (!source->stale && kept++ < SOURCES_KEPT)) {
            at = &source->next;
            continue;
        }
        *at = source->next;
        backup_reader_close(source->reader);
        backup_access_close(&source->access);
        arena_done(&source->arena);
        free(source);
    }
}

void lazy_sources_sweep(void *arg)
{
    struct cinder *cinder = arg;

    while (task_sleep(SWEEP_S * NS_PER_S) == 0) {
        for (struct lazy_source *source = cinder->lazy_sources; source; source = source->next) {
            source->stale |= !source->used;
            source->used = source->users > 0;
        }
        close_stale(cinder);
    }
}

void lazy_sources_close(struct cinder *cinder)
{
    for (struct lazy_source *source = cinder->lazy_sources; source; source = source->next)
        source->stale = true;
    close_stale(cinder);
    assert(cinder->lazy_sources == NULL);
}

static struct lazy_source *find_or_add(struct cinder *cinder, const Rs__CinderBackup *b)
{
    struct lazy_source *source = cinder->lazy_sources;

    while (source && (source->stale || strcmp(source->record->id, b->id) != 0))
        source = source->next;
    if (source || (source = calloc(1, sizeof *source)) == NULL)
        return source;
    arena_init(&source->arena, LAZY_ARENA_BYTES);
    credit_init(&source->open_lock, 1, UINT32_MAX);
    source->record = record_copy(&source->arena, &b->base);
    source->stale = source->record == NULL;
    source->next = cinder->lazy_sources;
    cinder->lazy_sources = source;
    return source->record ? source : NULL;
}

int lazy_source_take(struct cinder *cinder, const char *backup_id, struct lazy_source **ret,
                     struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, backup_id);
    struct lazy_source *source = *ret = record ? find_or_add(cinder, BACKUP_OF(record)) : NULL;

    if (source == NULL) {
        error_set(err, -ENOENT, "%s", record ? "no memory to open the backup" : "the backup has no record");
        return record ? -ENOMEM : -ENOENT;
    }
    source->users++;
    source->used = true;
    int rc = credit_take(&source->open_lock, 1, TASK_FOREVER);
    if (rc)
        return rc;
    struct flow former = task_set_class(FLOW_INTERACTIVE); /* A client may wait for the lock. */
    if (source->reader == NULL) {
        backup_access_close(&source->access);
        rc = backup_access_open(cinder, source->record, &source->access, err);
        if (rc == 0)
            rc = backup_reader_open(&source->access.tools, &source->access.place, &source->reader,
                                    &source->size, err);
    }
    task_set_flow(former);
    credit_give(&source->open_lock, 1);
    return rc;
}

void lazy_source_give(struct cinder *cinder, struct lazy_source *source, int rc)
{
    if (source == NULL)
        return;
    source->users--;
    source->stale |= rc != 0;
    close_stale(cinder);
}

WAITS static int read_once(struct lazy_source *source, uint64_t offset, uint32_t size, uint8_t *to,
                           struct error *err)
{
    uint64_t left = offset < source->size ? source->size - offset : 0;
    uint32_t saved = left < size ? (uint32_t)left : size;

    memset(to + saved, 0, size - saved);
    return saved ? backup_reader_read(source->reader, offset, saved, to, err) : 0;
}

/* Damage counts only if it stays, and the manifest is there. Without that, the target may be the wrong one. */
int lazy_source_read(struct lazy_source *source, uint64_t offset, uint32_t size, uint8_t *to,
                     struct error *err)
{
    const struct backup_access *access = &source->access;
    struct arena arena;
    int64_t until = 0;
    int rc;

    do
        rc = read_once(source, offset, size, to, err);
    while (backup_shows_damage(rc) && access->tools.target &&
           target_pool_await_reread(access->tools.target, &until));
    if (!backup_shows_damage(rc))
        return rc;
    arena_init(&arena, LAZY_ARENA_BYTES);
    rc = backup_look(&access->tools, &access->place, &arena, &(struct backup_info){0}, err);
    arena_done(&arena);
    if (rc)
        return -E_UNAVAILABLE;
    rc = read_once(source, offset, size, to, err); /* The target may have returned just now. */
    return backup_shows_damage(rc) ? -E_CORRUPT : rc;
}

struct slow_read {
    struct cinder *cinder;
    const char *disk_id;
};

/* A target that hangs or trickles fails a read only after minutes, or never, and the guest waits all the while. */
WAITS static void report_slow_read(void *arg)
{
    const struct slow_read *read = arg;
    struct error why = {0};

    error_set(&why, -ETIMEDOUT, "the target has taken over %d seconds for a read", SLOW_READ_S);
    while (task_sleep(SLOW_READ_S * NS_PER_S) == 0)
        lazy_store_read(read->cinder, read->disk_id, -ETIMEDOUT, &why);
}

int lazy_source_fetch(void *ctx, const struct disk_fetch *fetch, struct error *err)
{
    struct cinder *cinder = ctx;
    struct flow former = task_set_job(FLOW_JOB_RESTORE, FLOW_INTERACTIVE);
    char disk_id[UUID_TEXT_MAX], backup_id[UUID_TEXT_MAX];
    struct lazy_source *source;
    struct slow_read slow = {cinder, disk_id};
    struct task_group watcher;
    struct error why = {0};

    uuid_text(fetch->disk.bytes, disk_id);
    uuid_text(fetch->source.bytes, backup_id);
    task_group_init(&watcher, task_sched());
    (void)task_spawn(task_sched(), &watcher, "backup.slow", report_slow_read, &slow);
    int rc = lazy_source_take(cinder, backup_id, &source, &why);
    rc = rc ? -E_UNAVAILABLE : lazy_source_read(source, fetch->offset, fetch->size, fetch->to, &why);
    task_group_close(&watcher);
    lazy_source_give(cinder, source, rc);
    task_set_flow(former);
    if (task_cancelled())
        return -ECANCELED;
    lazy_store_read(cinder, disk_id, rc == -E_CORRUPT ? 0 : rc, &why);
    return rc ? error_set(err, rc, "%s", why.text) : 0;
}
