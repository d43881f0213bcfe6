/* proxy/block/disk/service.c - the disks that one loop of a process has open. */
#include <stdlib.h>

#include "base/hex.h"
#include "base/log.h"
#include "base/uuid.h"
#include "proxy/block/disk/gather.h"
#include "proxy/block/disk/lazy/lazy_writer.h"
#include "proxy/block/disk/shared/shared_io.h"

enum {
    CLOSE_MS = 30 * 1000,
    CLOSE_LOOK_MS = 1000,   /* To find out whether the disk was taken over. */
    STOP_STALL_MS = 10 * 1000,   /* A service that is stopping waits so long for any of its closing disks. */
    STOP_LOOK_MS = 100,
    READER_TRIES = 4,
    CLOSE_INDEXES_MAX = 8            /* With so many the next open would take longer than it has to. */
};

static void cancel_chores_if_failed(struct disk *disk);

/* Closing packs the journals, which never ends once the other machines have stopped; nor does a write in progress. All that was
 * acknowledged is in those journals, and the next writer recovers it. */
WAITS static void give_up_stalled_closes(void *arg)
{
    struct disk_service *s = arg;
    uint32_t             before = 0, stalled_ms = 0;

    while (task_sleep(STOP_LOOK_MS * NS_PER_MS) == 0) {
        uint32_t all = 0, closing = 0;
        if (!s->cut_off && s->cut_off_at && env_now(s->env) >= s->cut_off_at) {
            s->cut_off = true;
            stalled_ms = 0;   /* The open disks get their full time too. */
        }
        for (struct disk *disk = s->disks; disk; disk = disk->next) {
            all++;
            bool due = disk->state == DISK_CLOSING || (s->cut_off && disk->state == DISK_OPEN);
            closing += due;
            if (!due || stalled_ms < STOP_STALL_MS || disk->failed)
                continue;
            char name[2 * DISK_ID_BYTES + 1];
            log_warn("disk.close_late", "disk=%s why=\"the node is stopping\"", disk_name(&disk->id, name));
            disk_fail(disk, -ECANCELED, "the node is stopping");
            waitq_wake_all(&disk->committed_q);
            cancel_chores_if_failed(disk);
        }
        if (stalled_ms < STOP_STALL_MS)
            stalled_ms = closing && all == before ? stalled_ms + STOP_LOOK_MS : 0;
        before = all;
    }
}

void disk_service_watch_closes(struct disk_service *s)
{
    (void)task_spawn(s->env->sched, &s->watchdog, "disk.watchdog", give_up_stalled_closes, s);   /* Without it, the stop may take longer. */
}

WAITS void disk_service_close_all(struct disk_service *s)
{
    for (struct disk *disk = s->disks; disk; disk = disk ? disk->next : s->disks)
        if (disk->before || disk->newer) {
            struct disk *newer = disk->newer;

            disk->newer = NULL;
            before_forget(disk);
            disk_close(newer);
            disk = NULL;   /* Others may be gone: from the beginning. */
        }
    while (s->disks) {
        struct disk *disk = s->disks;

        while (disk->inspected && disk->next)   /* The cleaner of another disk has it, and ends when that is closed. */
            disk = disk->next;
        disk->handles = 1;   /* Whoever has it open must not use it any more. */
        disk_close(disk);
    }
    task_group_close(&s->watchdog);
}

const char *disk_name(const struct disk_id *id, char out[2 * DISK_ID_BYTES + 1])
{
    hex_encode(out, id->bytes, DISK_ID_BYTES);
    return out;
}

/* --- Tasks of a disk: it is freed after the last. --- */

struct disk_chore {
    struct disk_chore *next;
    struct disk       *disk;
    struct task       *task;   /* NULL: it has not run yet. */
    task_fn            fn;
    void              *arg;
};

/* They may be reading what the next writer has deleted, and would go on trying for READ_MS. */
static void cancel_chores_if_failed(struct disk *disk)
{
    for (struct disk_chore *c = disk->stopping && disk->failed ? disk->chores : NULL; c; c = c->next)
        if (c->task)
            task_cancel(c->task);
}

WAITS static void chore_task(void *arg)
{
    struct disk_chore *chore = arg;

    chore->task = task_self();
    if (!chore->disk->read_only)   /* Projects share a snapshot, and each pays for its own read-ahead. */
        task_charge_like(chore->disk->payer);
    cancel_chores_if_failed(chore->disk);
    chore->fn(chore->arg);
}

int disk_task_begin(struct disk *disk, const char *name, task_fn fn, void *arg)
{
    struct disk_chore *chore = malloc(sizeof *chore);
    int                rc = chore ? env_spawn(disk->service->env, name, chore_task, chore) : -ENOMEM;

    if (rc) {
        free(chore);
        return rc;
    }
    *chore = (struct disk_chore) { .next = disk->chores, .disk = disk, .fn = fn, .arg = arg };
    disk->chores = chore;
    disk->tasks++;
    return 0;
}

int disk_task_keep(struct disk *disk, const char *name, task_fn fn, void *arg)
{
    int rc = env_spawn(disk->service->env, name, fn, arg);

    disk->tasks += rc == 0;
    disk->tasks_kept += rc == 0;
    return rc;
}

void disk_task_kept_ends(struct disk *disk)
{
    disk->tasks_kept--;
    disk_task_ends(disk);
}

void disk_task_ends(struct disk *disk)
{
    for (struct disk_chore **at = &disk->chores, *c; (c = *at) != NULL; at = &c->next)
        if (c->task == task_self()) {
            *at = c->next;
            free(c);
            break;
        }
    disk->tasks--;
    waitq_wake_all(&disk->tasks_q);
    if (disk->closer)
        task_unpark(disk->closer);
}

/* --- Opening and closing. --- */

/* An open one that may be shared. Who reads a disk without writing it has it as it was when he opened it: the next one wants it as it
 * is now. */
struct disk *disk_find_local(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot)
{
    for (struct disk *d = s->disks; d; d = d->next)
        if (memcmp(d->id.bytes, id->bytes, DISK_ID_BYTES) == 0 && d->of_snapshot == (snapshot != NULL) &&
            (!snapshot || memcmp(d->snapshot.bytes, snapshot->bytes, DISK_ID_BYTES) == 0) &&
            (snapshot || !d->read_only) && !d->failed && !d->inspected && !d->background)
            return d;
    return NULL;
}

static void disk_free(struct disk *disk)
{
    struct disk **at = &disk->service->disks;

    while (*at != disk)
        at = &(*at)->next;
    *at = disk->next;
    while (disk->draft_first)
        draft_free(disk, disk->draft_first);
    while (disk->watches)
        disk_watch(disk, NULL, disk->watches->ctx);
    gather_unref(disk, disk->move_gather);
    pressure_measure(disk->service);
    holds_free(disk);
    pins_free(disk);
    namings_free(disk);
    map_clear(&disk->map);
    table_clear(&disk->table);
    text_done(&disk->history);
    text_done(&disk->notes);
    text_done(&disk->copies);
    free(disk->senders);
    free(disk->mark);
    free(disk->index);
    free(disk->base);
    head_done(&disk->head);
    disk_shard_drop(&disk->shard);
    explicit_bzero(&disk->key, sizeof disk->key);
    free(disk);
}

static int disk_new(struct disk_service *s, const struct disk_id *id, struct disk **ret_disk, struct error *err)
{
    struct disk *disk = calloc(1, sizeof *disk);
    int          rc = disk ? disk_shard(s, id, &disk->shard, err) : error_set(err, -ENOMEM, "no memory for a disk");

    if (rc) {
        free(disk);
        return rc;
    }
    disk->service = s;
    disk->id = *id;
    disk->handles = 1;
    disk->payer = task_flow();
    disk->history.limit = HISTORY_BYTES_MAX;
    disk->notes.limit = BATCH_RECORD_BYTES;
    credit_init(&disk->head_lock, 1, UINT32_MAX);
    credit_init(&disk->checkpoint_lock, 1, UINT32_MAX);
    credit_init(&disk->clean_lock, 1, UINT32_MAX);
    credit_init(&disk->readers_lock, 1, UINT32_MAX);
    credit_init(&disk->gather_lock, 1, UINT32_MAX);
    credit_init(&disk->confirm_lock, 1, UINT32_MAX);
    credit_init(&disk->inflight, DISK_INFLIGHT_MAX, UINT32_MAX);
    disk->next = s->disks;
    s->disks = disk;
    *ret_disk = disk;
    return 0;
}

/* Those that only work in the background. */
WAITS static void stop_background(struct disk *disk)
{
    disk->closer = task_self();
    disk->stopping = true;
    while (disk->tasks > disk->tasks_kept) {
        cancel_chores_if_failed(disk);
        task_park_shielded();
    }
}

/* Ends all of the disk's tasks; its memory stays. */
WAITS static void stop_tasks(struct disk *disk)
{
    stop_background(disk);
    disk->ending = true;
    waitq_wake_all(&disk->commit_q);
    waitq_wake_all(&disk->pack_q);
    while (disk->tasks > 0)
        task_park_shielded();
    disk->closer = NULL;
}

/* Another process may have taken it over, and an idle writer does not know: what he would show is old. */
WAITS int disk_look_at_epoch(struct disk *disk, int64_t deadline, struct error *err)
{
    struct head head = { 0 };
    int         rc = disk_head_read(disk->service, &disk->shard, deadline, &head, err);

    if (rc == 0 && head.epoch != disk->head.epoch)
        disk_fail(disk, -E_FENCED, "the disk was opened elsewhere");
    head_done(&head);
    return rc;
}

/* Frees a disk that did not start. */
WAITS static int open_ends(struct disk *disk, int rc, struct disk **ret_disk)
{
    struct disk_service *s = disk->service;

    if (rc) {
        disk_fail(disk, rc == -E_FENCED ? rc : -ECANCELED, "it can't be opened");
        stop_tasks(disk);
        disk_free(disk);
    } else {
        disk->state = DISK_OPEN;
        disk->size = disk->head.view.size;
        disk->encrypted = disk->head.key.size > 0;
        *ret_disk = disk;
    }
    waitq_wake_all(&s->state_q);
    return rc;
}

WAITS int disk_open_background(struct disk_service *s, const struct disk_id *id, uint64_t epoch, int64_t deadline, struct disk **ret_disk,
                               struct error *err)
{
    struct disk *disk;
    int          rc = disk_new(s, id, &disk, err);

    if (rc)
        return rc;
    disk->background = true;
    rc = disk_head_read(s, &disk->shard, deadline, &disk->head, err);
    if (rc == 0 && disk->head.epoch != epoch)
        rc = error_set(err, -EBUSY, "the disk is in use");
    disk->read_only = disk->head.dying;
    disk->usage = disk->head.usage;
    if (rc == 0 && !disk->head.dying)
        rc = disk_start(disk, deadline, err);
    return open_ends(disk, rc, ret_disk);
}

/* A writer that closes meanwhile drops its journals, and the cleaner deletes what an older head names. */
WAITS int disk_open_reader(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct disk **ret_disk, struct error *err)
{
    for (int tries = 1;; tries++) {
        struct disk *disk;
        struct head  now = { 0 };
        int          rc = disk_new(s, id, &disk, err);

        if (rc)
            return rc;
        disk->read_only = true;
        rc = disk_start(disk, deadline, err);
        bool again = rc && rc != -ENOENT && tries < READER_TRIES && disk_head_read(s, &disk->shard, deadline, &now, NULL) == 0 &&
                     now.change != disk->head.change;
        head_done(&now);
        rc = open_ends(disk, rc, ret_disk);
        if (!again)
            return rc;
    }
}

/* A client may join a disk that was opened for another purpose, such as a clone. */
static void adopt_payer(struct disk *disk)
{
    struct flow flow = task_flow();
    char        id[UUID_TEXT_MAX];

    uuid_text(disk->id.bytes, id);
    if (flow.subject == flow_subject_key(flow.project, FLOW_SUBJECT_VOLUME, slice_str(id)))
        disk->payer = flow;
}

WAITS static int open_here(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int flags,
                           const uint64_t *unclaimed_in, int64_t deadline, struct disk **ret_disk, struct error *err)
{
    struct disk *disk;
    int          rc;

    while ((disk = disk_find_local(s, id, snapshot)) != NULL) {
        if (disk->state == DISK_OPEN) {
            disk->handles++;
            adopt_payer(disk);
            rc = snapshot ? 0 : disk_look_at_epoch(disk, deadline, err);
            if (rc == 0 && !disk->failed) {
                *ret_disk = disk;
                return 0;
            }
            disk_close(disk);
            if (rc)
                return rc;
        } else {
            disk->wanted = disk->state == DISK_CLOSING;
            rc = waitq_wait(&s->state_q, deadline);
            if (rc)
                return error_set(err, rc, "the disk is being opened or closed: %s", error_text(rc));
        }
    }
    if (!snapshot && (flags & DISK_READ_ONLY)) {
        rc = disk_open_reader(s, id, deadline, ret_disk, err);
        if (rc || (*ret_disk)->head.lazy.end == 0)
            return rc;
        *ret_disk = disk_close(*ret_disk);   /* Only a writer can fetch missing blocks. */
        return lazy_refuse(err);
    }
    rc = disk_new(s, id, &disk, err);
    if (rc)
        return rc;
    disk->read_only = disk->of_snapshot = snapshot != NULL;
    if (snapshot)
        disk->snapshot = *snapshot;
    if (unclaimed_in) {
        disk->yields = true;
        disk->head.epoch = *unclaimed_in;
    }
    return open_ends(disk, disk_start(disk, deadline, err), ret_disk);
}

WAITS int disk_open(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int flags, int64_t deadline,
                    struct disk **ret_disk, struct error *err)
{
    struct disk_service *home = disk_service_for(s, id);
    struct task_visit    visit;

    task_visit(&visit, home->env);
    int rc = open_here(home, id, snapshot, flags, NULL, deadline, ret_disk, err);
    task_visit_end(&visit);
    return rc;
}

WAITS int disk_open_unclaimed(struct disk_service *s, const struct disk_id *id, uint64_t epoch, int64_t deadline, struct disk **ret_disk,
                              struct error *err)
{
    struct disk_service *home = disk_service_for(s, id);
    struct task_visit    visit;

    task_visit(&visit, home->env);
    int rc = open_here(home, id, NULL, 0, &epoch, deadline, ret_disk, err);
    task_visit_end(&visit);
    return rc;
}

WAITS int disk_inspect(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int64_t deadline,
                       int (*look)(void *ctx, struct disk *view, int code), void *ctx)
{
    struct disk *disk;
    int          rc = disk_new(s, id, &disk, NULL);

    if (rc)
        return rc;
    disk->read_only = disk->inspected = true;
    disk->of_snapshot = snapshot != NULL;
    if (snapshot)
        disk->snapshot = *snapshot;
    rc = look(ctx, disk, disk_start(disk, deadline, NULL));
    stop_tasks(disk);
    disk_free(disk);
    return rc;
}

WAITS int disk_inspect_view(struct disk_service *s, const struct disk_id *id, const struct head *head, const struct view *view,
                            const struct table *lender,
                            int (*look)(void *ctx, struct disk *view, struct error *err), void *ctx, struct error *err)
{
    struct disk *disk;
    int          rc = disk_new(s, id, &disk, err);

    if (rc)
        return rc;
    disk->read_only = disk->inspected = disk->impatient = true;
    disk->head = (struct head) { .view = *view, .own_group = head->own_group, .cloned = head->cloned, .parent = head->parent };
    disk->table.lender = lender;
    rc = view_load(disk, view, err);
    if (rc == 0)
        rc = look(ctx, disk, err);
    stop_tasks(disk);
    disk_free(disk);
    return rc;
}

/* 'ctx': whether the journals hold nothing that is not in segments. */
static int let_go(void *ctx, bool exists, struct head *head, struct error *err)
{
    (void)exists;
    (void)err;
    head->owner = 0;
    if (*(const bool *)ctx)
        head->journals = 0;
    return 0;
}

/* So that the next one has nothing to recover. When it does not work, he recovers. */
WAITS static void finish(struct disk *disk)
{
    struct journals journals;
    int64_t         deadline;
    char            name[2 * DISK_ID_BYTES + 1];
    int             rc = 0;

    clean_before_close(disk);
    deadline = env_now(disk->service->env) + CLOSE_MS * NS_PER_MS;
    stop_background(disk);
    while (disk->batch_first && !disk->failed && rc == 0)   /* Notes, at the most: writers hold the disk. */
        rc = disk->space.journal_refused_at ? -ENOSPC : waitq_wait(&disk->committed_q, deadline);
    if (rc == 0 && disk->indexes >= CLOSE_INDEXES_MAX && (checkpoint_due(disk) || checkpoint_is_worthwhile(disk)) &&
        checkpoint_may_delay_close(disk, disk->map.now.count + disk->map.frozen.count))
        rc = disk_checkpoint(disk, NULL);   /* Of what was frozen: that may be older than the last write. */
    if (rc == 0 || (rc == -ENOSPC && !disk->batch_first))
        rc = disk_pack(disk, false);
    if (!disk->background && checkpoint_due(disk))
        disk->usage.wants_checkpoint = true;   /* Maintenance makes the checkpoint. */
    journals = disk->journals;
    bool packed = rc == 0;
    if (packed || rc == -ENOSPC)   /* On full drives the journals keep the rest, until there is room. */
        rc = own_head_update(disk, let_go, &packed, deadline, NULL);
    if (!packed)
        disk_fail(disk, -ECANCELED, "it is closed");
    if (rc == 0 && packed)
        journals_drop(disk->service, &disk->id, &disk->shard, disk->head.epoch, journals.device, journals.count);
    else if (rc && rc != -E_FENCED && rc != -ECANCELED)
        log_warn("disk.close_late", "disk=%s why=\"%s\"", disk_name(&disk->id, name), error_text(rc));
}

WAITS static void close_here(struct disk *disk)
{
    struct disk_service *s = disk->service;

    if (disk->share) {
        shared_close(disk);
        return;
    }
    if (--disk->handles > 0)
        return;
    disk->state = DISK_CLOSING;
    if (!disk->failed && !disk->read_only && disk_look_at_epoch(disk, env_now(s->env) + CLOSE_LOOK_MS * NS_PER_MS, NULL) == -ENOENT)
        disk_fail(disk, -E_FENCED, "the disk was deleted");
    if (!disk->failed && !disk->read_only)
        finish(disk);
    stop_tasks(disk);
    before_forget(disk);
    disk_close(disk->newer);
    disk_free(disk);
    waitq_wake_all(&s->state_q);
}

WAITS struct disk *disk_close(struct disk *disk)
{
    struct task_visit visit;

    if (!disk)
        return NULL;
    task_visit(&visit, disk->service->env);
    close_here(disk);
    task_visit_end(&visit);
    return NULL;
}

uint64_t disk_size(const struct disk *disk)
{
    return disk->size;
}
