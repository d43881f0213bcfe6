/* storage/device/device_space.c - a drive's free space, and the ballast file that guarantees a little of it.
 *
 * Our own writers stop in stages inside the reserve (storage/device/device.h). Another program can still
 * fill the file system. The ballast file is then given up, so that the index can be opened and flushed. Its
 * first block always stays: rewriting it shows whether an idle drive still takes writes. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/buf.h"
#include "base/log.h"
#include "storage/device/device.h"

enum {
    RESERVE_BYTES_MAX = 256 * 1024 * 1024,
    RESERVE_BYTES_MIN = 32 * 1024 * 1024, /* An index flush and a journal segment. */
    BALLAST_BYTES_MAX = 8 * 1024 * 1024,
    SHORT_PART = 20,  /* Space is short below this fraction of the drive, or twice the reserve, ... */
    SHORT_S = 15 * 60 /* ... and for a while after, so that a wave of deletes is reclaimed to its end. */
};

uint64_t device_default_reserve(uint64_t total_bytes)
{
    uint64_t least = MIN(RESERVE_BYTES_MIN, total_bytes / 4);

    return total_bytes / 20 < least ? least : MIN(total_bytes / 20, RESERVE_BYTES_MAX);
}

uint64_t device_room(uint64_t free_bytes, uint64_t reserve_bytes)
{
    return free_bytes - MIN(free_bytes, reserve_bytes + reserve_bytes / 8);
}

static void judge_space(struct device *device)
{
    uint64_t reserve = device->reserve_bytes;

    /* Hysteresis, so that the state does not flap. */
    bool full = device->free_bytes < reserve + (device->full ? reserve / 8 : 0);
    if (full != device->full)
        log_warn(full ? "device.full" : "device.not_full", "device=%u free_bytes=%llu reserve_bytes=%llu",
                 device->id, (unsigned long long)device->free_bytes, (unsigned long long)reserve);
    device->full = full;
    device->exhausted = device->free_bytes < reserve / 4;
    if (device->free_bytes < 2 * reserve || device->free_bytes < device->total_bytes / SHORT_PART)
        device->short_until = env_now(device->env) + SHORT_S * NS_PER_S;
    device_update_gauges(device);
}

WAITS int device_space_refresh(struct device *device)
{
    uint64_t free_bytes = device->free_bytes, total_bytes = device->total_bytes;
    int rc = env_space(device->env, device->path, &free_bytes, &total_bytes);

    device->free_bytes = free_bytes;
    device->total_bytes = total_bytes;
    if (rc == 0)
        judge_space(device);
    return rc;
}

void device_space_used(struct device *device, uint64_t bytes)
{
    device->free_bytes -= MIN(bytes, device->free_bytes);
    if (device->free_bytes < device->reserve_bytes)
        judge_space(device);
}

WAITS static int ballast_open(struct device *device)
{
    char path[ENV_PATH_MAX + 16];

    if (device->ballast)
        return 0;
    snprintf(path, sizeof path, "%s/ballast", device->path);
    int rc = env_open(device->env, path, FILE_CREATE | FILE_DIRECT, &device->ballast);
    if (rc)
        return rc;
    return file_size(device->ballast, &device->ballast_bytes);
}

WAITS static int ballast_resize(struct device *device)
{
    uint64_t wanted = MIN(BALLAST_BYTES_MAX, device->reserve_bytes / 4) / BUF_ALIGN * BUF_ALIGN;
    int rc;

    if (device->free_bytes < wanted / 2 && device->ballast_bytes > BUF_ALIGN) {
        log_warn("device.ballast_released", "device=%u bytes=%llu", device->id,
                 (unsigned long long)device->ballast_bytes);
        wanted = BUF_ALIGN;
        rc = file_truncate(device->ballast, wanted);
    } else if (device->ballast_bytes < wanted && device->free_bytes > device->reserve_bytes + wanted) {
        rc = file_allocate(device->ballast, 0, wanted, false);
    } else {
        return 0;
    }
    if (rc)
        return rc;
    device->ballast_bytes = wanted;
    return device_space_refresh(device);
}

static int ignore_no_space(int rc)
{
    return rc == -ENOSPC || rc == -EDQUOT ? 0 : rc;
}

WAITS int device_space_check(struct device *device)
{
    int rc = device_space_refresh(device);

    if (rc)
        return rc;
    rc = ballast_open(device);
    if (rc)
        return ignore_no_space(rc);
    return ignore_no_space(ballast_resize(device));
}

WAITS int device_probe(struct device *device)
{
    if (!device->ballast)
        return 0;
    struct buf *block = buf_new(BUF_ALIGN);
    if (!block)
        return -ENOMEM;
    memset(block->data, 0, BUF_ALIGN);
    int rc = file_write_sync(device->ballast, &(struct iovec){block->data, BUF_ALIGN}, 1, 0);
    buf_unref(block);
    return ignore_no_space(rc);
}
