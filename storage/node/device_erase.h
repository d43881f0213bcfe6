/* storage/node/device_erase.h - erases what Ringstack has stored on a drive. Other files stay. */
#ifndef STORAGE_NODE_DEVICE_ERASE_H
#define STORAGE_NODE_DEVICE_ERASE_H

#include "storage/device/device.h"

/* On the device's loop: takes it out of service for good, and ends its writing. It stays open. */
WAITS void device_retire(struct device *device);
/* Overwrites and deletes all files but device.id, so the drive is still known if this must be repeated.
 * The drive is closed or retired. */
WAITS int device_erase(struct env *env, const char *directory, struct error *err);
/* Deletes device.id. Without other files, the directory can then become a new drive. */
WAITS int device_erase_identity(struct env *env, const char *directory, struct error *err);
/* Overwrites and deletes the entry 'name' of a folder, with all below it. It follows no link. 0 also if there is none. */
WAITS int device_erase_tree(struct env *env, const char *folder, const char *name, struct error *err);

#endif
