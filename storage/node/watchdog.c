/* storage/node/watchdog.c - see storage/node/watchdog.h.
 *
 * A hang is not a failed write: what is stuck stays queued, and completes or fails when the drive wakes up.
 * So the state is reversible, unlike DEVICE_FAILED. */
#include "storage/node/watchdog.h"

#include <stdio.h>

#include "base/counter.h"
#include "base/schedule/io_queue.h"
#include "base/log_event.h"
#include "storage/device/kv_rocks.h"

COUNTER(device_hangs, "Times that a device was taken out of service because it did not answer.");

enum {
    HANG_TICKS = DEVICE_HANG_MS / DEVICE_CHECK_MS,
    RETURN_TICKS = DEVICE_PROBE_MS / DEVICE_CHECK_MS,
    DOUBLINGS_MAX = 6,
    FORGIVE_TICKS = 3600 * 1000 / DEVICE_CHECK_MS
};

static bool is_for_device(const void *arg, const struct rpc_request *request)
{
    const struct device *device = arg;

    return request->method != METHOD_DEVICE_STATUS && storage_request_device(request) == device->id;
}

static void take_out(struct watchdog *watchdog, struct device *device)
{
    device->state = DEVICE_HUNG;
    snprintf(device->failure, sizeof device->failure, DRIVE_HANGS ": no answer for %d seconds",
             DEVICE_HANG_MS / 1000);
    watchdog->good_ticks = 0;
    watchdog->hangs++;
    counter_inc(device_hangs);
    device_update_gauges(device);
    log_event_with(
        LOG_EVENT(LOG_ERROR, "device.hung", .kind = "device", .id = LOG_NUMBER(device->id), .failed = true),
        "path=\"%s\" waiting=%u", device->path, io_queue_waiting(device->queue));
    /* Unanswered calls hold the flow-control credit that callers need for this node's other drives. */
    if (device->rpc)
        rpc_answer_early(device->rpc, is_for_device, device, -E_DEVICE, device->failure);
}

static void bring_back(struct watchdog *watchdog, struct device *device)
{
    device->state = DEVICE_IN_SERVICE;
    device->failure[0] = '\0';
    watchdog->good_ticks = 0;
    device_update_gauges(device);
    log_warn("device.hang_over", "device=%u path=\"%s\"", device->id, device->path);
}

void watchdog_tick(struct watchdog *watchdog, struct device *device)
{
    int64_t oldest = io_queue_oldest(device->queue, false);
    bool stalled =
        (oldest != TASK_FOREVER && oldest == watchdog->oldest) || kv_rocks_is_reopening(device->kv);

    watchdog->oldest = oldest;
    watchdog->stalled_ticks = stalled ? watchdog->stalled_ticks + 1 : 0;
    watchdog->good_ticks = stalled ? 0 : watchdog->good_ticks + 1;
    if (device->state == DEVICE_HUNG) {
        uint32_t doublings = watchdog->hangs > DOUBLINGS_MAX ? DOUBLINGS_MAX : watchdog->hangs - 1;

        if (watchdog->good_ticks >= (uint32_t)RETURN_TICKS << doublings)
            bring_back(watchdog, device);
    } else if (device->state == DEVICE_IN_SERVICE && watchdog->stalled_ticks >= HANG_TICKS) {
        take_out(watchdog, device);
    } else if (watchdog->good_ticks >= FORGIVE_TICKS) {
        watchdog->hangs = 0;
    }
}
