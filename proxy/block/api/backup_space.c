/* proxy/block/api/backup_space.c - keeps the snapshots of backups from filling the drives.
 *
 * A finished backup needs only the map of its snapshot, which tells the next backup what has changed. A backup that
 * is being made needs the data too. When that data threatens the writes of others, the backup fails instead. */
#include <stdlib.h>

#include "proxy/block/api/backup_private.h"
#include "proxy/block/disk/freeing.h"
#include "proxy/block/disk/pinned.h"

enum {
    TICK_MS = 500,
    REST_TIMES = 4,     /* After a look, so many times as long as it took, ... */
    REST_MS_MAX = 5000, /* ... but no longer than this. */
    SWEEP_S = 60,
    SWEEP_BACKUPS = 64, /* In one tick. */
    CALL_S = 10,
    FOLLOWED_MAX = 256, /* Volumes. */
    FOLLOW_MS = 2000,
    FOLLOW_S_MIN = 60,      /* After its backup has ended. The snapshot's data is dropped by then. */
    FOLLOW_S_MAX = 8 * 3600 /* A scan of 16 TiB on hard disks. */
};

struct running {
    struct disk_id *id; /* Of the backups, and so of their snapshots. */
    struct disk_forecast *forecast;
    size_t count;
};

struct watcher {
    struct cinder *cinder;
    json_t *unpinned; /* By ID: true if its snapshot keeps no data; false if this sweep has failed at it. */
    int64_t sweep_at;
    struct running running;
};

static int64_t call_deadline(const struct cinder *cinder)
{
    return env_now(cinder->options.env) + CALL_S * NS_PER_S;
}

static bool is_running(const Rs__CinderBackup *b)
{
    return backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE;
}

static void count_running(const ProtobufCMessage *backup, struct mirror_adder *adder)
{
    mirror_add(adder, is_running((const Rs__CinderBackup *)backup), "running");
}

/* Where a search for running backups begins. NULL: none runs. */
static const struct mirror_record *first_if_any_runs(const struct cinder *cinder)
{
    static const struct mirror_counter counter = {BACKUP, count_running};

    return mirror_sum(&cinder->rest.mirror, &counter, "running") > 0 ? cinder->rest.mirror.first[BACKUP]
                                                                     : NULL;
}

/* --- Backups that have ended. --- */

int backup_unpin(struct cinder *cinder, const char *id)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);

    if (!record || BACKUP_OF(record)->snapshot_id[0] || BACKUP_OF(record)->foreign)
        return 0;
    if (is_running(BACKUP_OF(record)))
        return -EAGAIN;
    struct disk_id disk = disk_id_of(BACKUP_OF(record)->volume_id), snapshot = disk_id_of(id);
    int rc = disk_snapshot_drop_data(cinder->options.disks, &disk, &snapshot, call_deadline(cinder), NULL);
    return rc == -ENOENT ? 0 : rc;
}

static void end_sweep(struct watcher *w)
{
    for (void *at = json_object_iter(w->unpinned), *next; at; at = next) {
        next = json_object_iter_next(w->unpinned, at);
        if (json_is_false(json_object_iter_value(at)))
            json_object_del(w->unpinned, json_object_iter_key(at));
    }
    w->sweep_at = env_now(w->cinder->options.env) + SWEEP_S * NS_PER_S;
}

/* Frees the snapshots of ended backups that still hold data, as after a crash or a reset of a backup's status. */
WAITS static void sweep_ended(struct watcher *w)
{
    const struct mirror *mirror = &w->cinder->rest.mirror;
    char due[SWEEP_BACKUPS][UUID_TEXT_MAX];
    uint32_t count = 0, records = 0;

    for (const struct mirror_record *r = mirror->first[BACKUP]; r; r = r->after, records++)
        if (count < SWEEP_BACKUPS && !is_running(BACKUP_OF(r)) &&
            !json_object_get(w->unpinned, BACKUP_OF(r)->id))
            snprintf(due[count++], UUID_TEXT_MAX, "%s", BACKUP_OF(r)->id);
    if (json_object_size(w->unpinned) > 2 * (size_t)records) /* Most have been deleted. */
        json_object_clear(w->unpinned);
    int64_t deadline = call_deadline(w->cinder);
    for (uint32_t i = 0; i < count && env_now(w->cinder->options.env) < deadline; i++)
        json_object_set_new(w->unpinned, due[i], json_boolean(backup_unpin(w->cinder, due[i]) == 0));
    if (count == 0)
        end_sweep(w);
}

/* --- Backups that are being made. --- */

static void running_done(struct running *running)
{
    free(running->id);
    free(running->forecast);
    *running = (struct running){0};
}

static struct disk_forecast find_forecast(const struct running *running, const struct disk_id *id)
{
    for (size_t i = 0; i < running->count; i++)
        if (memcmp(&running->id[i], id, sizeof *id) == 0)
            return running->forecast[i];
    return (struct disk_forecast){0};
}

static void list_running(struct watcher *w)
{
    const struct mirror_record *first = first_if_any_runs(w->cinder);
    size_t most = 1;

    for (const struct mirror_record *r = first; r; r = r->after)
        most += is_running(BACKUP_OF(r));
    struct running next = {.id = calloc(most, sizeof *next.id),
                           .forecast = calloc(most, sizeof *next.forecast)};
    for (const struct mirror_record *r = first; r && next.id && next.forecast; r = r->after) {
        if (!is_running(BACKUP_OF(r)))
            continue;
        next.id[next.count] = disk_id_of(BACKUP_OF(r)->id);
        next.forecast[next.count] = find_forecast(&w->running, &next.id[next.count]);
        next.count++;
    }
    running_done(&w->running);
    w->running = next;
}

static uint64_t measure_allowance(struct cinder *cinder, struct disk_forecast *forecast)
{
    struct disk_service *disks = cinder->options.disks;

    disk_forecast_update(forecast, env_now(cinder->options.env), disk_measure_room(disks, forecast->policy));
    return disk_forecast_allowance(forecast, disk_measure_shortage(disks, forecast->policy).bytes > 0);
}

/* The part of the allowance that the backup takes. 0 also if that is not known. */
WAITS static double measure_share(struct watcher *w, const char *id, struct disk_forecast *forecast)
{
    const struct mirror_record *record = mirror_get(&w->cinder->rest.mirror, BACKUP, id);
    struct disk_service *disks = w->cinder->options.disks;
    struct disk_usage usage;
    uint64_t taken;

    if (!record)
        return 0;
    struct disk_pinned count = {.disk = disk_id_of(BACKUP_OF(record)->volume_id),
                                .snapshot = disk_id_of(id),
                                .expendable = w->running.id,
                                .expendable_count = w->running.count};
    if (forecast->scan_s == 0) {
        if (disk_usage(disks, &count.disk, call_deadline(w->cinder), &usage, NULL))
            return 0;
        disk_forecast_start(forecast, &usage);
    }
    count.enough_bytes = measure_allowance(w->cinder, forecast);
    if (count.enough_bytes == UINT64_MAX || disk_count_pinned(disks, &count, &taken))
        return 0;
    uint64_t allowed = measure_allowance(w->cinder, forecast); /* The count took time. */
    return (double)taken / (double)(allowed < count.enough_bytes ? allowed : count.enough_bytes);
}

WAITS static void give_up(struct watcher *w, const char *id)
{
    struct error why;
    int code =
        error_set(&why, -ENOSPC, BACKUP_GAVE_WAY "; add drives, or back up while the volume changes less");

    if (backup_give_up(w->cinder, id, code, &why) == 0 && backup_unpin(w->cinder, id) != 0)
        w->sweep_at = 0;
}

WAITS static void give_up_largest(struct watcher *w)
{
    const struct running *running = &w->running;
    char id[UUID_TEXT_MAX], largest[UUID_TEXT_MAX] = "";
    double sum = 0, most = 0;

    for (size_t i = 0; i < running->count && most < 1; i++) {
        uuid_text(running->id[i].bytes, id);
        double share = measure_share(w, id, &running->forecast[i]);
        sum += share;
        if (share > most) {
            most = share;
            memcpy(largest, id, sizeof id);
        }
    }
    if (sum >= 1)
        give_up(w, largest);
}

void backup_space_run(void *cinder)
{
    struct watcher w = {.cinder = cinder, .unpinned = json_object()};
    struct env *env = w.cinder->options.env;
    int64_t rest_ms = 0;

    while (task_sleep((TICK_MS + (rest_ms < REST_MS_MAX ? rest_ms : REST_MS_MAX)) * NS_PER_MS) == 0) {
        int64_t began = env_now(env);

        if (agent_works(w.cinder->sealed_backups)) {
            list_running(&w);
            give_up_largest(&w);
        }
        rest_ms = REST_TIMES * (env_now(env) - began) / NS_PER_MS;
        if (began >= w.sweep_at && agent_works(w.cinder->sealed_backups))
            sweep_ended(&w);
    }
    running_done(&w.running);
    json_decref(w.unpinned);
}

/* --- Writers. One proxy decides, but every proxy makes its writers wait. --- */

struct followed {
    struct {
        struct disk_freeing freeing;
        int64_t running_at; /* When a backup of it was last seen running. */
    } volume[FOLLOWED_MAX];
    uint32_t count;
};

static bool any_policy_is_short(const struct cinder *cinder)
{
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        if (disk_measure_shortage(cinder->options.disks, (uint16_t)i).bytes)
            return true;
    return false;
}

static void mark_running(struct followed *f, struct disk_id disk, int64_t now)
{
    uint32_t at = 0;

    while (at < f->count && memcmp(&f->volume[at].freeing.disk, &disk, sizeof disk) != 0)
        at++;
    if (at == FOLLOWED_MAX)
        return;
    if (at == f->count)
        f->volume[f->count++].freeing = (struct disk_freeing){.disk = disk};
    f->volume[at].running_at = now;
}

WAITS static void follow_volumes(struct cinder *cinder, struct followed *f)
{
    for (uint32_t i = f->count; i-- > 0;) {
        int64_t ended_s = (env_now(cinder->options.env) - f->volume[i].running_at) / NS_PER_S;
        bool has_more = disk_follow_freeing(cinder->options.disks, &f->volume[i].freeing);

        if (ended_s >= (has_more ? FOLLOW_S_MAX : FOLLOW_S_MIN))
            f->volume[i] = f->volume[--f->count];
    }
}

void backup_space_hold_writers(void *arg)
{
    struct cinder *cinder = arg;
    struct followed *f = calloc(1, sizeof *f);
    int64_t followed_at = 0;

    while (f && task_sleep(TICK_MS * NS_PER_MS) == 0) {
        const struct mirror_record *first = first_if_any_runs(cinder);
        bool is_short = (first || f->count) && any_policy_is_short(cinder);
        int64_t now = env_now(cinder->options.env);

        for (const struct mirror_record *r = first; r; r = r->after) {
            if (!is_running(BACKUP_OF(r)))
                continue;
            mark_running(f, disk_id_of(BACKUP_OF(r)->volume_id), now);
            if (is_short)
                disk_expect_room(cinder->options.disks);
        }
        if (now >= followed_at + (is_short ? FOLLOW_MS * NS_PER_MS : FOLLOW_S_MIN * NS_PER_S)) {
            follow_volumes(cinder, f);
            followed_at = env_now(cinder->options.env);
        }
    }
    free(f);
}
