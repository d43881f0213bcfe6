/* What a restore in place needs of the volume service. Every call can be repeated. All run on the loop thread. */
#ifndef PROXY_BLOCK_API_OVERWRITE_H
#define PROXY_BLOCK_API_OVERWRITE_H

#include "proxy/block/api/cinder.h"
#include "proxy/backup/volume/backup.h"

/* Gives a volume the status "restoring-backup", in which nobody can connect to it or change it. It keeps its attachments.
 * 'holder' is a request ID. -ENOENT. -EAGAIN: the volume is busy. -EINVAL: it is in error, or is being deleted. */
WAITS int cinder_volume_hold(struct cinder *cinder, const char *id, const char *holder, struct error *err);
bool cinder_volume_is_held(struct cinder *cinder, const char *id, const char *holder);
/* 0 also if the volume is gone, or not held by this holder. 'restored': it has whole contents, so an error status ends. */
WAITS int cinder_volume_release(struct cinder *cinder, const char *id, const char *holder, bool restored,
                                struct error *err);

/* These overwrite a disk that nobody else has open. What lies behind the end of the source becomes zeros. */
WAITS int cinder_disk_take_backup(struct cinder *cinder, const char *disk_id, const char *backup_id,
                                  const struct backup_watch *watch, struct error *err);
WAITS int cinder_disk_take_image(struct cinder *cinder, const char *disk_id, const char *image_id,
                                 const char *policy, const struct backup_watch *watch, int64_t deadline,
                                 struct error *err);

#endif
