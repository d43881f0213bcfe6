/* cluster/drives/cloud_open.c - opens this node's drives.
 *
 * Each has a task of its own, and the node starts without those that fail, hang or are not mounted.
 * One that opens later joins the others then. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/schedule/io_queue.h"
#include "base/log_event.h"
#include "base/uuid.h"
#include "cluster/drives/drives.h"
#include "cluster/file_system.h"
#include "cluster/version.h"
#include "storage/node/watchdog.h"
#include "storage/row/row_store.h"

enum {
    START_WAIT_MS = 30000, /* For drives that are slow but answer. */
    RETRY_MS = 5000,
    ABSENT_RETRY_MS = 1000,
    POLL_MS = 5
};

static bool all_upgraded(void *cloud)
{
    return cluster_at_least(cloud, RELEASE_0_6);
}

static bool is_own(const struct cloud *cloud, uint32_t place)
{
    return cloud->plan->devices[place].node == cloud->plan->node_id;
}

static void keep_out(struct cloud *cloud, uint32_t place, const char *why)
{
    const struct cloud_device *d = &cloud->plan->devices[place];

    if (strcmp(cloud->detector->out[place], why) != 0)
        log_event_with(LOG_EVENT(LOG_ERROR, "device.kept_out", .kind = "device", .id = LOG_NUMBER(d->id),
                                 .failed = true, .why = why),
                       "path=\"%s\"", d->path);
    snprintf(cloud->detector->out[place], sizeof cloud->detector->out[place], "%s", why);
}

/* --- One drive --- */

WAITS static int check_identity(struct cloud *cloud, const struct device *device, struct slice key,
                                const struct control_entry *known, struct error *err)
{
    struct slice uuid = slice_of(device->uuid, UUID_BYTES);

    if (cloud->stopping) /* The others are being closed. */
        return -ECANCELED;
    if (known && !slice_equal(known->value, uuid))
        return error_set(err, -E_CONFLICT, "this is not the drive that had this id");
    int rc = known ? 0 : control_put(cloud->control, key, uuid, NULL);
    if (rc)
        return error_set(err, rc, "its identity could not be recorded in the control store");
    return cloud->stopping ? -ECANCELED : 0;
}

static bool answers(struct env *env, const char *path)
{
    const struct io_queue *queue = io_queue_find(env, path);

    return !queue || io_queue_oldest(queue, false) > env_now(env) - DEVICE_HANG_MS * NS_PER_MS;
}

/* A directory without an identity may become a drive only if that is new, and no mount is to cover it. */
WAITS static int check_blank(const struct drive_opening *opening, const char *path, struct error *err)
{
    enum mount_state mount;
    int rc = opening->cloud->upcalls->find_mount(opening->cloud->env, path, &mount);

    if (rc)
        return rc;
    if (mount == MOUNT_AWAITED)
        return error_set(err, -ENOENT, DRIVE_NOT_MOUNTED ", although /etc/fstab lists it");
    if (!opening->known)
        return 0;
    if (mount == MOUNT_PRESENT)
        return error_set(err, -ENOENT,
                         "the file system mounted there is not this drive, which held data before; to "
                         "replace it run: ringstack repair replace");
    return error_set(err, -ENOENT,
                     DRIVE_NOT_MOUNTED ", or was emptied; it held data before; mount it, or to replace it "
                                       "run: ringstack repair replace");
}

/* Is the drive at its path? This writes nothing there, so it can be asked until it is. */
WAITS static int check_present(struct drive_opening *opening, struct error *err)
{
    const struct cloud *cloud = opening->cloud;
    const struct cloud_device *d = &cloud->plan->devices[opening->place];
    uint64_t cluster;
    uint16_t id;
    int rc = device_identify(cloud->env, d->path, &cluster, &id);

    if (rc == -ENOENT || rc == -ENODEV)
        rc = check_blank(opening, d->path, err);
    else if (rc)
        rc = error_set(err, rc, "its device.id can't be read: %s", error_text(rc));
    else if (cluster != cloud->cluster_id)
        rc = error_set(err, -E_CONFLICT, "%s belongs to cluster %016" PRIx64 ", not %016" PRIx64, d->path,
                       cluster, cloud->cluster_id);
    else if (id != d->id)
        rc = error_set(err, -E_CONFLICT, "%s is device %u, not %u", d->path, id, d->id);
    /* Polling for a new drive would format the bare mount point while the wrong disk is being swapped. */
    opening->absent = rc == -ENOENT || (rc == -E_CONFLICT && opening->known);
    return rc;
}

static bool is_in_use(const struct cloud *cloud, const char *path)
{
    for (uint32_t i = 0; i < cloud->plan->device_count; i++)
        if ((cloud->drives->device[i] || cloud->drives->opening[i].opening) &&
            strcmp(cloud->plan->devices[i].path, path) == 0)
            return true;
    return false;
}

/* As follow_moves(), for a drive that is mounted late at the path of another. */
WAITS static void follow_late_move(const struct drive_opening *opening)
{
    struct cloud *cloud = opening->cloud;
    struct cloud_device *d = &cloud->growing->devices[opening->place];

    for (uint32_t i = 0; i < cloud->plan->device_count; i++) {
        const char *path = cloud->drives->opening[i].path;
        uint64_t cluster;
        uint16_t id;

        if (!path || !is_own(cloud, i) || strcmp(path, d->path) == 0 || is_in_use(cloud, path) ||
            !answers(cloud->env, path))
            continue;
        if (device_identify(cloud->env, path, &cluster, &id) != 0 || cluster != cloud->cluster_id ||
            id != d->id || !is_own(cloud, opening->place))
            continue;
        log_info("device.moved", "device=%u path=\"%s\" before=\"%s\"", d->id, path, d->path);
        d->path = path;
        return;
    }
}

/* Opens a drive unless it was known and is gone or another one now. */
WAITS static int open_device(struct cloud *cloud, uint32_t place, struct arena *arena, struct error *err)
{
    struct drive_opening *opening = &cloud->drives->opening[place];
    const struct cloud_device *d = &cloud->plan->devices[place];
    struct cloud_loop *loop = cloud->drives->loop[place];
    struct device_options options = {.id = d->id,
                                     .path = d->path,
                                     .cluster_id = cloud->cluster_id,
                                     .drives = cloud_drive_count(cloud->plan, cloud->plan->node_id),
                                     .row_memory = &loop->row_memory,
                                     .rings = loop->rings};
    struct control_entry entry;
    struct task_visit visit;
    struct device *device;
    char key[32];

    snprintf(key, sizeof key, "device/%u", d->id);
    int rc = control_get(cloud->control, slice_str(key), arena, &entry);
    if (rc && rc != -ENOENT)
        return error_set(err, rc, "its identity could not be read from the control store: %s",
                         error_text(rc));
    opening->known = rc == 0;
    rc = check_present(opening, err);
    if (rc)
        return rc;
    if (cloud->upcalls->tune_drive)
        cloud->upcalls->tune_drive(&options);
    task_visit(&visit, loop->env);
    rc = device_open(loop->env, &cloud->hlc, &options, &device, err);
    if (rc == 0)
        row_store_gate_shelves(device->rows, all_upgraded, cloud);
    task_visit_end(&visit);
    if (rc)
        return rc;
    cloud->detector->room[place].file_system = cloud->upcalls->file_system_id(cloud->env, d->path);
    snprintf(cloud->detector->room[place].detected_class, DRIVE_CLASS_BYTES, "%s",
             cloud->upcalls->detect_class(cloud->env, d->path));
    rc = check_identity(cloud, device, slice_str(key), opening->known ? &entry : NULL, err);
    if (rc || d->left) {
        task_visit(&visit, loop->env);
        device_close(device);
        task_visit_end(&visit);
        return rc ? rc : -ECANCELED;
    }
    cloud->drives->device[place] = device;
    cloud->detector->out[place][0] = '\0';
    return 0;
}

/* Full, read-only, locked by a predecessor that hangs on it, or the control store was away: the contents are
 * not in doubt. */
static bool worth_retrying(int rc)
{
    return rc == -ENOSPC || rc == -EDQUOT || rc == -EROFS || rc == -EBUSY || rc == -E_UNAVAILABLE ||
           rc == -E_UNSURE || rc == -E_OVERLOAD || rc == -ETIMEDOUT;
}

/* It may have been replaced, or carried to another machine. */
static bool is_wanted(const struct cloud *cloud, uint32_t place)
{
    return !cloud->stopping && is_own(cloud, place) && !cloud->plan->devices[place].left &&
           !cloud->drives->device[place];
}

/* After a failure: returns true when another try is due. */
WAITS static bool await_retry(struct drive_opening *opening, int rc)
{
    struct cloud *cloud = opening->cloud;

    if (!opening->absent)
        return worth_retrying(rc) && task_sleep(RETRY_MS * NS_PER_MS) == 0 &&
               is_wanted(cloud, opening->place);
    while (task_sleep(ABSENT_RETRY_MS * NS_PER_MS) == 0 && is_wanted(cloud, opening->place)) {
        struct error err = {0};

        follow_late_move(opening);
        check_present(opening, &err);
        if (!is_wanted(cloud, opening->place))
            return false;
        if (!opening->absent)
            return true;
        keep_out(cloud, opening->place, err.text);
    }
    return false;
}

WAITS static void open_task(void *arg)
{
    struct drive_opening *opening = arg;
    struct cloud *cloud = opening->cloud;
    uint32_t place = opening->place;
    struct task_visit visit;
    int rc;

    if (!cloud->drives->loop[place])
        cloud->drives->loop[place] = cloud_loop_for_drive(cloud);
    do {
        struct error err = {0};
        struct arena arena;

        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        rc = open_device(cloud, place, &arena, &err);
        arena_done(&arena);
        if (rc && rc != -ECANCELED)
            keep_out(cloud, place, err.text[0] ? err.text : error_text(rc));
        opening->opening = false;
    } while (rc && await_retry(opening, rc));
    if (rc || !opening->late)
        return;
    log_info("device.opened", "device=%u", cloud->drives->device[place]->id);
    rc = cloud_devices_serve(cloud, place);
    if (rc == 0)
        return;
    struct device *device = cloud->drives->device[place];
    task_visit(&visit, device->env);
    device_fail(device, rc, "it returns to service when the node is reloaded");
    task_visit_end(&visit);
}

int cloud_devices_bring(struct cloud *cloud, uint32_t place)
{
    const char *path = cloud->plan->devices[place].path;
    struct io_queue *queue = io_queue_get(cloud->env, path);

    io_queue_unref(cloud->drives->opening[place].queue);
    cloud->drives->opening[place] =
        (struct drive_opening){.cloud = cloud, .place = place, .path = path, .queue = queue, .late = true};
    return env_spawn(cloud->env, "device.bring", open_task, &cloud->drives->opening[place]);
}

/* --- All of them, at the start --- */

/* Is it busy on a drive that still answers? */
static bool worth_waiting(const struct drive_opening *opening, bool opens)
{
    if (!(opens ? opening->opening : opening->identifying))
        return false;
    const struct cloud *cloud = opening->cloud;
    const struct cloud_loop *loop = cloud->drives->loop[opening->place];
    const char *path = opens ? cloud->plan->devices[opening->place].path : opening->path;
    task_exclusive();
    return answers(cloud->env, path) && (!loop || answers(loop->env, path));
}

WAITS static int await_drives(struct cloud *cloud, bool opens)
{
    int64_t deadline = env_now(cloud->env) + START_WAIT_MS * NS_PER_MS;

    for (uint32_t i = 0; i < cloud->plan->device_count; i++)
        while (!cloud->drives->opening[i].late && worth_waiting(&cloud->drives->opening[i], opens) &&
               env_now(cloud->env) < deadline) {
            int rc = task_sleep(POLL_MS * NS_PER_MS);
            if (rc)
                return rc;
        }
    return 0;
}

WAITS static void identify_task(void *arg)
{
    struct drive_opening *opening = arg;
    uint64_t cluster;
    uint16_t id;

    if (device_identify(opening->cloud->env, opening->path, &cluster, &id) == 0 &&
        cluster == opening->cloud->cluster_id)
        opening->found = id;
    opening->identifying = false;
}

/* Drives may have changed places within the machine: each is opened where its identity is. */
static void follow_moves(struct cloud *cloud, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct cloud_device *d = &cloud->growing->devices[i];

        if (!is_own(cloud, i) || cloud->drives->opening[i].found == d->id)
            continue;
        for (uint32_t j = 0; j < count; j++) {
            if (cloud->drives->opening[j].found != d->id)
                continue;
            log_info("device.moved", "device=%u path=\"%s\" before=\"%s\"", d->id,
                     cloud->drives->opening[j].path, cloud->drives->opening[i].path);
            d->path = cloud->drives->opening[j].path;
        }
    }
}

WAITS static int identify_all(struct cloud *cloud, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct drive_opening *opening = &cloud->drives->opening[i];

        *opening = (struct drive_opening){
            .cloud = cloud, .place = i, .path = cloud->plan->devices[i].path, .found = RING_NONE};
        if (!is_own(cloud, i))
            continue;
        opening->queue = io_queue_get(cloud->env, opening->path);
        int rc = opening->queue ? env_spawn(cloud->env, "device.identify", identify_task, opening) : -ENOMEM;
        if (rc)
            return rc;
        opening->identifying = true;
    }
    return await_drives(cloud, false);
}

WAITS static int open_all(struct cloud *cloud, uint32_t count)
{
    int rc = identify_all(cloud, count);

    if (rc)
        return rc;
    follow_moves(cloud, count);
    for (uint32_t i = 0; i < count; i++) {
        if (!is_own(cloud, i) || cloud->plan->devices[i].left)
            continue;
        rc = env_spawn(cloud->env, "device.open", open_task, &cloud->drives->opening[i]);
        if (rc)
            return rc;
        cloud->drives->opening[i].opening = true;
    }
    return await_drives(cloud, true);
}

WAITS int cloud_open_drives(struct cloud *cloud, struct error *err)
{
    uint32_t count = cloud->plan->device_count;
    int rc = open_all(cloud, count);

    for (uint32_t i = 0; i < count; i++) {
        cloud->drives->opening[i].late = true;
        if (rc == 0 && cloud->drives->opening[i].opening)
            keep_out(cloud, i, DRIVE_HANGS " or is slow to open; it will serve when it is open");
    }
    return rc ? error_set(err, rc, "the drives can't be opened: %s", error_text(rc)) : 0;
}
