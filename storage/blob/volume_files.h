/* storage/blob/volume_files.h - which data files of a drive are open.
 *
 * A large drive has tens of thousands. Each is opened when it is first needed, and those that were not
 * used lately are closed again. A file stays open while anybody but the store holds a reference to its
 * volume, and the newest one always does. */
#ifndef STORAGE_VOLUME_FILES_H
#define STORAGE_VOLUME_FILES_H

#include "storage/blob/volume.h"

enum { VOLUME_FILES_OPEN_MAX = 512, VOLUME_FILES_OPEN_MIN = 4 };

struct volume_files {
    const uint8_t *device; /* The UUID that every header must have. */
    uint32_t open_max, open_count;
    uint32_t newest;
    struct volume *first, *last; /* The open ones, least recently used first. */
};

void volume_files_init(struct volume_files *files, const uint8_t device[16], uint64_t volume_bytes);
/* The volume, open or not, is one of the store's from now on; or no longer, and then is not closed. */
void volume_files_add(struct volume_files *files, struct volume *volume);
void volume_files_remove(struct volume *volume);

/* Before 'file' or the header's seed is used; the caller holds a reference. The header is read only the
 * first time. -E_CORRUPT, -E_TOO_NEW: the header. -E_CONFLICT: it is another drive's. -EIO also for a
 * file that is gone; -E_OVERLOAD: there are no descriptors. */
WAITS int volume_load(struct volume *volume);
/* Reads the header if that was never done, and leaves the file closed. */
WAITS int volume_identify(struct volume *volume);
/* Reads the header again. -E_CORRUPT: it is not what it was. */
WAITS int volume_check_header(struct volume *volume);

#endif
