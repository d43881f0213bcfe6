/* storage/device/device_state.c - takes a device out of service, and keeps the device gauges current. */
#include <stdio.h>

#include "base/counter.h"
#include "base/log_event.h"
#include "storage/device/device.h"
#include "storage/device/device_errors.h"

COUNTER(device_failures, "Devices taken out of service because of a fault.");
GAUGE(devices_in_service, "Devices in service in this process.");
GAUGE(devices_free_bytes, "Free bytes on the file systems of devices in service.");

void device_update_gauges(struct device *device)
{
    bool in = device->state == DEVICE_IN_SERVICE;
    uint64_t free_bytes = in ? device->free_bytes : 0;

    counter_add(devices_in_service, (int64_t)in - device->counted);
    counter_add(devices_free_bytes, (int64_t)(free_bytes - device->counted_free));
    device->counted = in;
    device->counted_free = free_bytes;
}

void device_fail(struct device *device, int code, const char *why)
{
    if (device->state == DEVICE_FAILED || device->env->dead || code == -ECANCELED)
        return;
    device->state = DEVICE_FAILED;
    if (code == -E_DEVICE) /* Its text would only repeat the state. */
        snprintf(device->failure, sizeof device->failure, "%s", why);
    else
        snprintf(device->failure, sizeof device->failure, "%s: %s", why, error_text(code));
    counter_inc(device_failures);
    if (code == -EIO) {
        device_errors_add(device->id, DEVICE_ERROR_IO, 1);
        device_errors_add(device->id, DEVICE_ERROR_FATAL, 1);
    }
    device_update_gauges(device);
    log_event_with(
        LOG_EVENT(LOG_ERROR, "device.failed", .kind = "device", .id = LOG_NUMBER(device->id), .failed = true),
        "path=\"%s\" why=\"%s\" code=%s", device->path, device->failure, error_name(code));
}
