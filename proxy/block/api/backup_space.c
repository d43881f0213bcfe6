/* proxy/block/api/backup_space.c - keeps the snapshots of backups from filling the drives.
 *
 * A finished backup needs only the map of its snapshot, which tells the next backup what has changed. A backup that
 * is being made needs the data too. When that data threatens the writes of others, the backup fails instead. */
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
    json_t *unpinned; /* By ID: the backups whose snapshots are known to keep no data. */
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

/* Finds what release 0.4, a crash or a reset of a backup's status has left. */
WAITS static void sweep_ended(struct watcher *w)
{
    const struct mirror *mirror = &w->cinder->rest.mirror;
    char due[SWEEP_BACKUPS][UUID_TEXT_MAX];
    uint32_t count = 0, done = 0, records = 0;

    for (const struct mirror_record *r = mirror->first[BACKUP]; r; r = r->after, records++)
        if (count < SWEEP_BACKUPS && !is_running(BACKUP_OF(r)) &&
            !json_object_get(w->unpinned, BACKUP_OF(r)->id))
            snprintf(due[count++], UUID_TEXT_MAX, "%s", BACKUP_OF(r)->id);
    if (json_object_size(w->unpinned) > 2 * (size_t)records) /* Most have been deleted. */
        json_object_clear(w->unpinned);
    int64_t deadline = call_deadline(w->cinder);
    for (uint32_t i = 0; i < count && env_now(w->cinder->options.env) < deadline; i++)
        if (backup_unpin(w->cinder, due[i]) == 0)
            done += json_object_set_new(w->unpinned, due[i], json_true()) == 0;
    if (done == 0)
        w->sweep_at = env_now(w->cinder->options.env) + SWEEP_S * NS_PER_S;
}

/* --- Backups that are being made. --- */

static bool any_policy_is_short(const struct cinder *cinder)
{
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        if (disk_measure_shortage(cinder->options.disks, (uint16_t)i).bytes)
            return true;
    return false;
}

/* The part of the allowance that the backup takes. 0 also if that is not known. */
WAITS static double measure_share(struct cinder *cinder, const char *id)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, BACKUP, id);
    struct disk_service *disks = cinder->options.disks;
    struct disk_usage usage;

    if (!record)
        return 0;
    struct disk_id disk = disk_id_of(BACKUP_OF(record)->volume_id), snapshot = disk_id_of(id);
    uint64_t stored_here = BACKUP_OF(record)->target[0] ? 0 : (uint64_t)BACKUP_OF(record)->stored_bytes;
    if (disk_usage(disks, &disk, call_deadline(cinder), &usage, NULL))
        return 0;
    struct disk_shortage shortage = disk_measure_shortage(disks, usage.policy);
    if (shortage.bytes == 0)
        return 0;
    uint64_t allowed = disk_measure_room(disks, usage.policy) / ROOM_PART + TAKEN_BYTES_MIN, taken = 0;
    int rc = disk_count_pinned(disks, &disk, &snapshot, allowed, &taken);
    if (rc && rc != -ENOENT && shortage.urgent) /* The cleaner of a busy disk can outrun the count. */
        taken = usage.snapshot_bytes;
    if (shortage.urgent)
        taken += stored_here;
    return (double)taken / (double)allowed;
}

WAITS static void give_up(struct watcher *w, const char *id)
{
    struct error why;
    int code =
        error_set(&why, -ENOSPC,
                  "the drives are nearly full, so the backup was stopped to leave its space to writes; "
                  "add drives, or back up while the volume changes less");

    if (backup_give_up(w->cinder, id, code, &why) == 0 && backup_unpin(w->cinder, id) != 0)
        w->sweep_at = 0;
}

WAITS static void give_up_largest(struct watcher *w, const json_t *running)
{
    const char *largest = NULL;
    double sum = 0, most = 0;

    for (size_t i = 0; i < json_array_size(running) && most < 1; i++) {
        const char *id = json_string_value(json_array_get(running, i));
        double share = measure_share(w->cinder, id);

        sum += share;
        if (share > most) {
            most = share;
            largest = id;
        }
    }
    if (sum >= 1)
        give_up(w, largest);
}

/* Every proxy makes its writers wait, and one decides. */
WAITS static void relieve_drives(struct watcher *w)
{
    json_t *running = json_array();

    for (const struct mirror_record *r = w->cinder->rest.mirror.first[BACKUP]; r; r = r->after)
        if (is_running(BACKUP_OF(r)))
            json_array_append_new(running, json_string(BACKUP_OF(r)->id));
    if (json_array_size(running))
        disk_expect_room(w->cinder->options.disks);
    if (agent_works(w->cinder->sealed_backups))
        give_up_largest(w, running);
    json_decref(running);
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
