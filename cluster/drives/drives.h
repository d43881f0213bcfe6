/* cluster/drives/drives.h - this node's drives: opened, put to work and kept in step with the rings. */
#ifndef CLUSTER_DRIVES_DRIVES_H
#define CLUSTER_DRIVES_DRIVES_H

#include "cluster/drives/drive_parts.h"

/* cloud_open.c: opens this node's drives. Those that cannot be opened have a reason in 'out'. */
WAITS int cloud_open_drives(struct cloud *cloud, struct error *err);
/* A drive that this node got while it serves. */
int cloud_devices_bring(struct cloud *cloud, uint32_t place);

/* cloud_devices.c: starts this node's devices, and tells the state of all. */
WAITS int cloud_devices_open(struct cloud *cloud, struct error *err);
WAITS bool cloud_is_device(struct env *env, const char *path); /* Has this directory a device's identity? */
WAITS void cloud_devices_close(struct cloud *cloud);
/* One that was opened while the others serve. */
WAITS int cloud_devices_serve(struct cloud *cloud, uint32_t place);
/* Waits, for a while, until so many devices are in service that every policy can be read; for a proxy whose storage is elsewhere. */
WAITS int cloud_devices_wait(struct cloud *cloud);
bool cloud_storage_seen(void *cloud); /* Has that been so since the process started? */
void cloud_directory_init(struct cloud *cloud);
/* How quick it is; zeros: not known. */
struct pace_view cloud_device_pace(const struct cloud *cloud, uint16_t device);
/* Of each device: where, in service, its room. */
void cloud_devices_metrics(void *cloud, struct text *text);

/* cloud_motion.c: this node's devices follow the index rings; some process is the steward who changes them. */
int cloud_motion_start(struct cloud *cloud, struct error *err);
WAITS int cloud_motion_add(struct cloud *cloud, uint32_t place);
WAITS void cloud_motion_stop(struct cloud *cloud);
/* Has every drive that is up had the time to tell this process? */
bool cloud_heard_all(const struct cloud *cloud);
bool cloud_ring_moves(const char *name); /* Can data follow when this ring changes? */

/* cloud_copy.c: each drive has a copy of the records that lead to the data. */
WAITS int cloud_copy_start(struct cloud *cloud);

/* give_up.c. -E_CONFLICT: data that is unreadable now may need the drive. The refusal advises 'command' with --force. */
WAITS int drive_check_give_up(struct cloud *cloud, uint16_t drive, const char *command, struct error *err);

#endif
