/* proxy/block/api/backup_space.c - keeps the snapshots of backups from filling the drives.
 *
 * A finished backup needs only the map of its snapshot, which tells the next backup what has changed. A backup that
 * is being made needs the data too. When that data threatens the writes of others, the backup fails instead. */
#include <stdlib.h>

#include "proxy/block/api/backup_private.h"
#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/usage.h"

enum {
    TICK_MS = 500,
    REST_TIMES = 4,     /* After a look, so many times as long as it took, ... */
    REST_MS_MAX = 5000, /* ... but no longer than this. */
    SWEEP_S = 60,
    SWEEP_BACKUPS = 64, /* In one tick. */
    CALL_S = 10,
    ROOM_PART =
        2, /* On nearly full drives, running backups may take this fraction of the room that is left. */
    TAKEN_BYTES_MIN = 1024 * 1024 /* Less is not worth a backup. */
};

struct watcher {
    struct cinder *cinder;
    json_t *unpinned; /* By ID: true if its snapshot keeps no data; false if this sweep has failed at it. */
    int64_t sweep_at;
};

static int64_t call_deadline(const struct cinder *cinder)
{
    return env_now(cinder->options.env) + CALL_S * NS_PER_S;
}

static bool is_running(const Rs__CinderBackup *b)
{
    return backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE;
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

/* Finds what release 0.4, a crash or a reset of a backup's status has left. */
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

static bool any_policy_is_short(const struct cinder *cinder)
{
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        if (disk_measure_shortage(cinder->options.disks, (uint16_t)i).bytes)
            return true;
    return false;
}

struct running {
    struct disk_id *id; /* Of the backups, and so of their snapshots. */
    size_t count;
};

/* The part of the allowance that the backup takes. 0 also if that is not known. */
WAITS static double measure_share(struct cinder *cinder, const struct running *running, const char *id)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);
    struct disk_service *disks = cinder->options.disks;
    struct disk_usage usage;
    uint64_t taken;

    if (!record)
        return 0;
    struct disk_pinned count = {.disk = disk_id_of(BACKUP_OF(record)->volume_id),
                                .snapshot = disk_id_of(id),
                                .expendable = running->id,
                                .expendable_count = running->count};
    if (disk_usage(disks, &count.disk, call_deadline(cinder), &usage, NULL) ||
        disk_measure_shortage(disks, usage.policy).bytes == 0)
        return 0;
    count.enough_bytes = disk_measure_room(disks, usage.policy) / ROOM_PART + TAKEN_BYTES_MIN;
    return disk_count_pinned(disks, &count, &taken) ? 0 : (double)taken / (double)count.enough_bytes;
}

WAITS static void give_up(struct watcher *w, const char *id)
{
    struct error why;
    int code =
        error_set(&why, -ENOSPC, BACKUP_GAVE_WAY "; add drives, or back up while the volume changes less");

    if (backup_give_up(w->cinder, id, code, &why) == 0 && backup_unpin(w->cinder, id) != 0)
        w->sweep_at = 0;
}

WAITS static void give_up_largest(struct watcher *w, const struct running *running)
{
    char id[UUID_TEXT_MAX], largest[UUID_TEXT_MAX] = "";
    double sum = 0, most = 0;

    for (size_t i = 0; i < running->count && most < 1; i++) {
        uuid_text(running->id[i].bytes, id);
        double share = measure_share(w->cinder, running, id);
        sum += share;
        if (share > most) {
            most = share;
            memcpy(largest, id, sizeof id);
        }
    }
    if (sum >= 1)
        give_up(w, largest);
}

/* Every proxy makes its writers wait, and one decides. */
WAITS static void relieve_drives(struct watcher *w)
{
    const struct mirror_record *first = w->cinder->rest.mirror.first[BACKUP];
    size_t count = 0;

    for (const struct mirror_record *r = first; r; r = r->after)
        count += is_running(BACKUP_OF(r));
    if (count == 0)
        return;
    disk_expect_room(w->cinder->options.disks);
    if (!agent_works(w->cinder->sealed_backups))
        return;
    struct running running = {.id = calloc(count, sizeof *running.id)};
    for (const struct mirror_record *r = first; r && running.id; r = r->after)
        if (is_running(BACKUP_OF(r)))
            running.id[running.count++] = disk_id_of(BACKUP_OF(r)->id);
    give_up_largest(w, &running);
    free(running.id);
}

void backup_space_run(void *cinder)
{
    struct watcher w = {.cinder = cinder, .unpinned = json_object()};
    struct env *env = w.cinder->options.env;
    int64_t rest_ms = 0;

    while (task_sleep((TICK_MS + (rest_ms < REST_MS_MAX ? rest_ms : REST_MS_MAX)) * NS_PER_MS) == 0) {
        int64_t began = env_now(env);

        if (w.cinder->rest.mirror.first[BACKUP] && any_policy_is_short(w.cinder))
            relieve_drives(&w);
        rest_ms = REST_TIMES * (env_now(env) - began) / NS_PER_MS;
        if (began >= w.sweep_at && agent_works(w.cinder->sealed_backups))
            sweep_ended(&w);
    }
    json_decref(w.unpinned);
}
