/* storage/node/device.c - identity, life and health of one drive; see storage/device/device.h.
 *
 * device.id is a short text with a checksum, written once, by rename. It is read
 * again every second: when the directory was removed or another drive is
 * mounted there, open files would go on working, and only this look tells. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/budget.h"
#include "base/budget_node.h"
#include "base/schedule/flow.h"
#include "base/hex.h"
#include "base/schedule/io_queue.h"
#include "base/log.h"
#include "base/progress.h"
#include "storage/blob/blob_store.h"
#include "storage/device/device_errors.h"
#include "storage/device/kv_rocks.h"
#include "storage/disk_log/disk_log.h"
#include "storage/node/watchdog.h"
#include "storage/row/row_store.h"
#include "storage/row/row_verify.h"

enum {
    IDENTITY_BYTES_MAX = 512,
    RESTORE_WAIT_S = 600,      /* Between finding damaged values and the next step of reclaiming. */
    INDEX_BUFFER_PART = 512,   /* Of the drive's size. */
    INDEX_BUFFER_MIN = 1024 * 1024,
    INDEX_BUFFER_MAX = 20 * 1024 * 1024   /* The row journal forces a flush before a larger one is full. */
};

struct device_private {
    char           identity[IDENTITY_BYTES_MAX];   /* What device.id must say. */
    uint32_t       repaired_sectors;               /* Of the index, as far as they count as errors. */
    bool           closing;
    struct waitq   close_q, compactor_q;
    struct wait_group tasks;
};

static struct device_private *private(const struct device *device)
{
    return device->private_;
}

/* --- Identity. --- */

static int identity_format(char out[IDENTITY_BYTES_MAX], uint64_t cluster_id, const uint8_t uuid[16], uint16_t id)
{
    int n = snprintf(out, IDENTITY_BYTES_MAX, "ringstack-device 1\ncluster %016" PRIx64 "\ndevice ", cluster_id);

    n += (int)hex_encode(out + n, uuid, 16);
    n += snprintf(out + n, IDENTITY_BYTES_MAX - (size_t)n, "\nid %u\n", id);
    n += snprintf(out + n, IDENTITY_BYTES_MAX - (size_t)n, "checksum %016" PRIx64 "\n",
                  (uint64_t)XXH3_64bits(out, (size_t)n));
    return n;
}

/* Reads what device.id says; the text is checked by making it again from what was read. */
static int identity_parse(const char *text, uint64_t *ret_cluster, uint8_t ret_uuid[16], unsigned *ret_id)
{
    char     again[IDENTITY_BYTES_MAX];
    char     hex[33];
    unsigned version;

    if (sscanf(text, "ringstack-device %u\n", &version) == 1 && version > 1 && version < 1000)
        return -E_TOO_NEW;
    if (sscanf(text, "ringstack-device 1\ncluster %16" SCNx64 "\ndevice %32[0-9a-f]\nid %5u\n", ret_cluster, hex,
               ret_id) != 3 ||
        !hex_decode(ret_uuid, 16, slice_str(hex)) || *ret_id >= RING_NONE)
        return -E_CORRUPT;
    identity_format(again, *ret_cluster, ret_uuid, (uint16_t)*ret_id);
    return strcmp(again, text) == 0 ? 0 : -E_CORRUPT;
}

WAITS static int read_text(struct env *env, const char *directory, char out[IDENTITY_BYTES_MAX])
{
    char         path[ENV_PATH_MAX + 32];
    struct file *file;
    size_t       size = 0;
    int          rc;

    snprintf(path, sizeof path, "%.*s/device.id", ENV_PATH_MAX, directory);
    rc = env_open(env, path, FILE_READ_ONLY, &file);
    if (rc)
        return rc;
    rc = file_read(file, out, IDENTITY_BYTES_MAX - 1, 0, &size);
    file_close(file);
    out[rc ? 0 : size] = 0;
    return rc;
}

int device_identify(struct env *env, const char *directory, uint64_t *ret_cluster, uint16_t *ret_id)
{
    char     text[IDENTITY_BYTES_MAX];
    uint64_t cluster = 0;
    uint8_t  uuid[16];
    unsigned id = 0;
    int      rc = read_text(env, directory, text);

    if (rc == 0)
        rc = identity_parse(text, &cluster, uuid, &id);
    if (rc)
        return rc;
    *ret_cluster = cluster;
    *ret_id = (uint16_t)id;
    return 0;
}

WAITS static int identity_write(struct device *device, const char *text)
{
    char         fresh[ENV_PATH_MAX + 32], final[ENV_PATH_MAX + 32];
    struct file *file;
    int          rc;

    snprintf(fresh, sizeof fresh, "%s/device.id.new", device->path);
    snprintf(final, sizeof final, "%s/device.id", device->path);
    rc = env_open(device->env, fresh, FILE_CREATE, &file);
    if (rc)
        return rc;
    rc = file_write(file, text, strlen(text), 0);
    if (rc == 0)
        rc = file_truncate(file, strlen(text));
    if (rc == 0)
        rc = file_sync(file);
    file_close(file);
    return rc ? rc : env_rename(device->env, fresh, final);   /* Durable after sync_names(). */
}

/* A directory without device.id becomes a device only when it holds nothing. */
WAITS static int directory_is_empty(struct device *device, struct error *err)
{
    struct env_entry *entries = NULL;
    uint32_t          count = 0;
    int               rc = env_list(device->env, device->path, &entries, &count);

    for (uint32_t i = 0; i < count && rc == 0; i++)
        if (strcmp(entries[i].name, "lost+found") && strcmp(entries[i].name, "device.id.new") &&
            strncmp(entries[i].name, "control-copy", strlen("control-copy")))   /* cluster/drives/cloud_copy.c; written as the drive was changed. */
            rc = error_set(err, -ENOTEMPTY, "%s has no device.id but holds other files; give an empty directory",
                           device->path);
    free(entries);
    return rc;
}

/* Makes the names of the directory and in it durable: one may have been given but not yet synced when a process was killed. */
WAITS static int sync_names(struct device *device)
{
    char  parent[ENV_PATH_MAX];
    char *slash;
    int   rc = env_sync_dir(device->env, device->path);

    memcpy(parent, device->path, sizeof parent);
    slash = strrchr(parent, '/');
    if (rc || !slash || slash == parent)
        return rc;
    *slash = 0;
    return env_sync_dir(device->env, parent);
}

WAITS static int identity_open(struct device *device, uint64_t cluster_id, struct error *err)
{
    struct device_private *p = private(device);
    uint64_t               cluster = 0;
    unsigned               id = 0;
    int                    rc = env_mkdir(device->env, device->path);

    if (rc)
        return error_set(err, rc, "%s can't be made: %s", device->path, error_text(rc));
    rc = read_text(device->env, device->path, p->identity);
    if (rc == -ENOENT) {
        rc = directory_is_empty(device, err);
        if (rc)
            return rc;
        env_random(device->env, device->uuid, sizeof device->uuid);
        identity_format(p->identity, cluster_id, device->uuid, device->id);
        rc = identity_write(device, p->identity);
        if (rc == 0)
            rc = sync_names(device);
        if (rc)
            return error_set(err, rc, "%s/device.id can't be written: %s", device->path, error_text(rc));
        log_info("device.created", "device=%u path=\"%s\"", device->id, device->path);
        return 0;
    }
    if (rc == 0)
        rc = sync_names(device);
    if (rc == 0)
        rc = identity_parse(p->identity, &cluster, device->uuid, &id);
    if (rc)
        return error_set(err, rc, "%s/device.id can't be read: %s", device->path, error_text(rc));
    if (cluster != cluster_id)
        return error_set(err, -E_CONFLICT, "%s belongs to cluster %016" PRIx64 ", not %016" PRIx64, device->path,
                         cluster, cluster_id);
    if (id != device->id)
        return error_set(err, -E_CONFLICT, "%s is device %u, not %u", device->path, id, device->id);
    return 0;
}

/* --- Health. --- */

WAITS static void look(struct device *device, bool probe)
{
    struct device_private *p = private(device);
    char                   text[IDENTITY_BYTES_MAX];
    const char            *what = "device.id can't be read";
    int                    rc = read_text(device->env, device->path, text);

    if (rc == 0 && strcmp(text, p->identity)) {
        device_fail(device, -E_CORRUPT, "device.id changed");
        return;
    }
    if (rc == 0) {
        what = "its ballast file can't be written";
        rc = device_space_check(device);
    }
    if (rc == 0 && probe)
        rc = device_probe(device);
    switch (rc) {
    case 0: case -EMFILE: case -ENFILE: case -ENOMEM: case -E_OVERLOAD: case -ECANCELED:
        return;   /* Nothing, or not the device's fault. */
    case -ENOENT: case -ENOTDIR:
        device_fail(device, rc, "its directory is gone");
        return;
    default:
        device_fail(device, rc, what);
    }
}

static bool watched(const struct device *device)
{
    return !private(device)->closing && !task_cancelled() && device->state != DEVICE_FAILED;
}

WAITS static bool next_tick(struct device *device)
{
    return waitq_wait(&private(device)->close_q, env_now(device->env) + DEVICE_CHECK_MS * NS_PER_MS) == -ETIMEDOUT;
}

static void count_repaired_sectors(struct device *device)
{
    uint32_t repaired = kv_rocks_repaired_sectors(device->kv);

    device_errors_add(device->id, DEVICE_ERROR_CHECKSUM, repaired - private(device)->repaired_sectors);
    private(device)->repaired_sectors = repaired;
}

WAITS static void watch_task(void *arg)
{
    struct device *device = arg;

    for (uint32_t tick = 1; watched(device); tick++)
        if (next_tick(device))
            look(device, tick % (DEVICE_PROBE_MS / DEVICE_CHECK_MS) == 0);
    wait_group_done(&private(device)->tasks);
}

/* A task of its own, since the one above hangs with the drive. */
WAITS static void watchdog_task(void *arg)
{
    struct device  *device = arg;
    struct watchdog watchdog = { 0 };

    while (watched(device)) {
        if (next_tick(device))
            watchdog_tick(&watchdog, device);
        count_repaired_sectors(device);
    }
    wait_group_done(&private(device)->tasks);
}

/* Has the rows with damaged values restored from their replicas. */
WAITS static void find_damaged_values(struct device *device)
{
    struct row_verified done;
    struct row_key      cursor;

    log_warn("index.value_damaged", "device=%u path=\"%s\"", device->id, device->path);
    task_set_job(FLOW_JOB_SCRUB, FLOW_REBUILD);
    for (row_verify_begin(&cursor); cursor.size && watched(device);)
        if (row_verify(device, &cursor, &done))
            return;
}

/* False: the drive closes or has failed. Listings are slow until deleted keys are compacted, so that does not wait. */
WAITS static bool compact_skipped_until(struct device *device, int64_t until)
{
    while (watched(device) && waitq_wait(&private(device)->compactor_q, until) == 0) {
        if (watched(device) && device->state == DEVICE_IN_SERVICE)
            kv_rocks_compact_skipped(device->kv, device->free_bytes);
        if (env_now(device->env) >= until)
            break;
    }
    return watched(device);
}

/* Small objects live in the index, which does not free all of their space by itself. */
WAITS static void reclaim_task(void *arg)
{
    struct device *device = arg;
    int64_t        rest = 0;

    task_set_flow((struct flow) { .flow_class = FLOW_BACKGROUND });
    kv_warm(device->kv, budget_page_cache());
    kv_rocks_set_compactor(device->kv, &private(device)->compactor_q);
    while (compact_skipped_until(device, env_now(device->env) + BLOB_TICK_MS * NS_PER_MS + rest)) {
        int64_t began = env_now(device->env);

        task_set_job(FLOW_JOB_COMPACTION, device_space_short(device) ? FLOW_BULK : FLOW_BACKGROUND);
        progress_begin(device->env, "compaction", "the index of drive %u", device->id);
        bool damaged = device->state == DEVICE_IN_SERVICE &&
                       kv_reclaim(device->kv, device_space_short(device), device->free_bytes) == -E_CORRUPT;
        progress_end(0, NULL, 0);   /* An error shows in the next write. */
        if (damaged)
            find_damaged_values(device);
        rest = env_now(device->env) - began + (damaged ? RESTORE_WAIT_S * NS_PER_S : 0);
    }
    wait_group_done(&private(device)->tasks);
}

static int start_task(struct device *device, const char *name, task_fn fn)
{
    int rc = env_spawn(device->env, name, fn, device);

    if (rc == 0)
        wait_group_add(&private(device)->tasks, 1);
    return rc;
}

/* --- Opening and closing. --- */

/* Frees what can be freed without writing, for a drive that may lack the room to open its index. If that fails, so does
 * the open that follows, and says why. */
WAITS static void make_room(struct device *device, const struct device_options *o)
{
    char path[ENV_PATH_MAX + 16];

    snprintf(path, sizeof path, "%s/index", device->path);
    if (kv_open(o->backend ? o->backend : &kv_rocks, device->env, path, &(struct kv_options) { .read_only = true }, &device->kv, NULL))
        return;
    blob_store_make_room(device);
    kv_close(device->kv);
    device->kv = NULL;
    device_space_refresh(device);
}

WAITS static int open_space(struct device *device, const struct device_options *o, struct error *err)
{
    uint64_t free_bytes = device->free_bytes, total_bytes = device->total_bytes;
    int rc = env_space(device->env, device->path, &free_bytes, &total_bytes);

    device->free_bytes = free_bytes;
    device->total_bytes = total_bytes;
    if (rc)
        return error_set(err, rc, "%s: free space can't be learnt", device->path);
    device->reserve_bytes = o->reserve_bytes ? o->reserve_bytes : device_default_reserve(device->total_bytes);
    rc = device_space_check(device);
    if (rc)
        return error_set(err, rc, "%s can't be written: %s", device->path, error_text(rc));
    if (device->exhausted)
        make_room(device, o);
    return 0;
}

/* The index's own work must fit into the reserve, which is smaller on a small drive. Each drive has two buffers. */
static size_t index_buffer_bytes(const struct device *device, uint32_t drives)
{
    uint64_t bytes = device->total_bytes / INDEX_BUFFER_PART, share = budget_share(BUDGET_INDEX_WRITES) / 2 / (drives ? drives : 1);

    if (bytes > share)
        bytes = share;
    return bytes < INDEX_BUFFER_MIN ? INDEX_BUFFER_MIN : bytes > INDEX_BUFFER_MAX ? INDEX_BUFFER_MAX : bytes;
}

/* On a full drive, the journal of virtual disks must be able to grow by two segments before a discard: see may_use_reserve() in
 * disk_log.c. 0: the default. */
static uint64_t disk_segment_bytes(const struct device *device, const struct device_options *o)
{
    enum { SMALL_RESERVE_BYTES = 80 * 1024 * 1024, SMALL_SEGMENT_BYTES = 3 * 1024 * 1024 };

    if (o->disk_segment_bytes)
        return o->disk_segment_bytes;
    return device_default_reserve(device->total_bytes) < SMALL_RESERVE_BYTES ? SMALL_SEGMENT_BYTES : 0;
}

WAITS static int open_parts(struct device *device, const struct device_options *o, struct error *err)
{
    char                   path[ENV_PATH_MAX + 16];
    struct journal_options journal = { .path = path, .segment_bytes = o->journal_segment_bytes,
                                       .segments = o->journal_segments };
    struct journal_options disks = { .path = path, .segment_bytes = disk_segment_bytes(device, o),
                                     .segments = o->disk_segments };
    struct kv_options      index = { .write_buffer_bytes = index_buffer_bytes(device, o->drives), .values_apart = true,
                                     .checked_kinds = { ROW_KEY_HEAD, ROW_KEY_GARBAGE } };
    int                    rc;

    snprintf(path, sizeof path, "%s/index", device->path);
    rc = env_mkdir(device->env, path);
    if (rc == 0)
        rc = kv_open(o->backend ? o->backend : &kv_rocks, device->env, path, &index, &device->kv, err);
    if (rc)
        return rc;
    snprintf(path, sizeof path, "%s/journal", device->path);
    device->rings = o->rings;
    rc = row_store_open(device, &journal, o->row_memory, &device->rows, err);
    if (rc == 0)
        rc = blob_store_open(device, o->volume_bytes, &device->blobs, err);
    snprintf(path, sizeof path, "%s/disks", device->path);
    if (rc == 0)
        rc = disk_log_new(device, &disks, &device->disk_log, err);
    return rc;
}

WAITS int device_open(struct env *env, struct hlc *hlc, const struct device_options *options,
                      struct device **ret_device, struct error *err)
{
    struct device         *device = calloc(1, sizeof *device);
    struct device_private *p = calloc(1, sizeof *p);
    int                    rc;

    if (!device || !p || strlen(options->path) + 32 >= sizeof device->path) {
        free(device);
        free(p);
        return error_set(err, device && p ? -ENAMETOOLONG : -ENOMEM, "device %u can't be opened", options->id);
    }
    device->env = env;
    device->hlc = hlc;
    device->id = options->id;
    device->private_ = p;
    memcpy(device->path, options->path, strlen(options->path) + 1);

    device->queue = io_queue_get(env, device->path);
    rc = device->queue ? identity_open(device, options->cluster_id, err) : -ENOMEM;
    if (rc == 0)
        rc = open_space(device, options, err);
    if (rc == 0)
        rc = open_parts(device, options, err);
    if (rc == 0 && device->state == DEVICE_FAILED)
        rc = error_set(err, -E_DEVICE, "device %u failed at once: %s", device->id, device->failure);
    if (rc == 0)
        rc = start_task(device, "device-watch", watch_task);
    if (rc == 0)
        rc = start_task(device, "device-watchdog", watchdog_task);
    if (rc == 0)
        rc = start_task(device, "device-reclaim", reclaim_task);
    if (rc) {
        if (err && !err->text[0])
            error_set(err, rc, "%s can't be opened: %s", device->path, error_text(rc));
        device_close(device);
        return rc;
    }
    device->state = DEVICE_IN_SERVICE;
    device_update_gauges(device);
    *ret_device = device;
    return 0;
}

WAITS struct device *device_close(struct device *device)
{
    struct device_private *p;

    if (!device)
        return NULL;
    p = private(device);
    p->closing = true;
    waitq_wake_all(&p->close_q);
    waitq_wake_all(&p->compactor_q);
    kv_stop(device->kv);
    wait_group_wait_shielded(&p->tasks);
    device->disk_log = disk_log_free(device->disk_log);
    device->blobs = blob_store_close(device->blobs);
    if (device->rows)
        device->rows = row_store_close(device->rows);   /* Flushes the index. */
    kv_close(device->kv);
    file_close(device->ballast);
    io_queue_unref(device->queue);
    if (device->state == DEVICE_IN_SERVICE)
        device->state = DEVICE_STARTING;   /* Leaves the gauges. */
    device->free_bytes = 0;
    device_update_gauges(device);
    free(p);
    free(device);
    return NULL;
}
